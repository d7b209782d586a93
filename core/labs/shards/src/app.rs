//! The replicated state machine. The controller and the data groups share one command type so that
//! one Raft host can run both.

use super::configuration::{Configuration, ShardId};
use super::controller::{Controller, Order, Refusal};
use super::copy::{Installation, Piece};
use super::data::{Call, Done, Lock, Stamp};
use super::store::{Adoption, Founding, Parcel, Snapshot, Stepped, Store, Taken};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::{Fold, tagged};
use shardlab_raft::{App, Index, Payload};
use shardlab_runtime::client::Outcome;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    Begin(Rc<Configuration>),
    /// A controller command and its unique ID.
    Order(u64, Rc<Order>),
    Found(Rc<Founding>),
    Call(Rc<Call>),
    /// Advances a group to the next configuration.
    Adopt(Rc<Configuration>),
    Install(Rc<Piece>),
    /// Deletes the source's copy of a migrated shard, identified by shard and epoch.
    Release(ShardId, u32),
    /// Commits the target to never accepting a cancelled migration.
    Forgo(ShardId, u32),
    /// Lets the source retain the shard once the target has aborted.
    Keep(ShardId, u32),
    /// Drops versions that are invisible to reads at or after the timestamp.
    Collect(Stamp),
}

tagged!(Command {
    0 Begin(a),
    1 Order(a, b),
    2 Found(a),
    3 Call(a),
    4 Adopt(a),
    5 Install(a),
    6 Release(a, b),
    7 Forgo(a, b),
    8 Keep(a, b),
    9 Collect(a),
});

#[derive(Clone, Debug, PartialEq)]
pub enum Happened {
    /// The command was a duplicate or stale.
    Nothing,
    Configured(Rc<Configuration>),
    Refused(Rc<Order>, Refusal),
    Founded(Rc<Founding>),
    Done {
        shard: ShardId,
        /// The outcome came from the deduplication table.
        again: bool,
        outcome: Outcome,
    },
    NotServed(ShardId),
    Adopted(Rc<Adoption>),
    /// The target now serves the shard.
    Installed(Rc<Installation>),
    Copied(Rc<Piece>),
    /// The flag is set if the source was still serving the shard (planted bug).
    Released(Rc<Parcel>, bool),
    Forgone(ShardId, u32),
    /// The flag is set if the source had stopped serving and now resumes.
    Kept(ShardId, u32, bool),
    /// Verification failed on this final chunk; the copy restarts.
    Differs(Rc<Piece>),
    Read(Rc<Snapshot>),
    /// GC horizon and number of versions dropped.
    Collected(Stamp, u64),
    Stepped(Rc<Stepped>),
    /// The request was blocked by this lock.
    Locked(Rc<Lock>),
}

tagged!(Happened {
    0 Nothing,
    1 Configured(a),
    2 Refused(a, b),
    3 Founded(a),
    4 Done { shard, again, outcome },
    5 NotServed(a),
    6 Adopted(a),
    7 Installed(a),
    8 Released(a, b),
    9 Copied(a),
    10 Forgone(a, b),
    11 Kept(a, b, c),
    12 Differs(a),
    13 Read(a),
    14 Collected(a, b),
    15 Stepped(a),
    16 Locked(a),
});

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    /// Empty in data groups.
    pub controller: Controller,
    /// Empty in the controller group.
    pub store: Store,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shards;

impl Payload for Shards {
    type Command = Command;
    type State = Rc<State>;

    fn command_bytes(command: &Command) -> u64 {
        match command {
            Command::Begin(it) | Command::Adopt(it) => it.bytes(),
            Command::Order(..) => 64,
            // Preloaded data is not charged to the log.
            Command::Found(it) => it.first.bytes(),
            Command::Call(call) => 12 + call.bytes(),
            Command::Install(piece) => 16 + piece.bytes(),
            Command::Release(..) | Command::Forgo(..) | Command::Keep(..) | Command::Collect(_) => {
                8
            }
        }
    }

    fn state_bytes(state: &Rc<State>) -> u64 {
        let configurations = state.controller.after(0).iter().map(|it| it.bytes());
        state.store.bytes() + configurations.sum::<u64>()
    }

    fn state_digest(state: &Rc<State>) -> u64 {
        Fold::of(&(state.store.digest(), state.controller.after(0).len()))
    }
}

impl App for Shards {
    type Output = Happened;
    type Rules = ();

    fn fresh() -> Rc<State> {
        Rc::default()
    }

    fn apply(state: &mut Rc<State>, _: Index, command: &Command, (): &()) -> Happened {
        let State { controller, store } = Rc::make_mut(state);
        let configured = |order: &Rc<Order>, result| match result {
            Ok(next) => Happened::Configured(next),
            // Deferred, duplicate and stale automatic commands are not user errors.
            Err(Refusal::Early | Refusal::Again | Refusal::Changed) => Happened::Nothing,
            Err(why) => Happened::Refused(order.clone(), why),
        };
        match command {
            Command::Begin(first) => match controller.found(first) {
                Ok(first) => Happened::Configured(first),
                Err(_) => Happened::Nothing,
            },
            Command::Order(number, order) => configured(order, controller.order(*number, order)),
            Command::Found(founding) => match store.found(founding) {
                true => Happened::Founded(founding.clone()),
                false => Happened::Nothing,
            },
            Command::Call(call) => {
                let done = match (&call.step, call.at.filter(|_| call.what.verb.reads())) {
                    (Some(step), _) => store.step(call, step),
                    (None, Some(at)) => {
                        let read = store.read(call, at).map(Rc::new);
                        read.map_or_else(Happened::NotServed, Happened::Read)
                    }
                    (None, None) => called(store.call(call)),
                };
                store.unless_locked(call, done)
            }
            Command::Collect(horizon) => Happened::Collected(*horizon, store.collect(*horizon)),
            Command::Adopt(next) => match store.adopt(next) {
                Some(adoption) => Happened::Adopted(Rc::new(adoption)),
                None => Happened::Nothing,
            },
            Command::Install(piece) => match store.install(piece) {
                Some(Taken::Installed(it)) => Happened::Installed(Rc::new(it)),
                Some(Taken::Copied) => Happened::Copied(piece.clone()),
                Some(Taken::Differs) => Happened::Differs(piece.clone()),
                None => Happened::Nothing,
            },
            Command::Release(shard, number) => match store.release(*shard, *number) {
                Some((parcel, stops)) => Happened::Released(parcel, stops),
                None => Happened::Nothing,
            },
            Command::Forgo(shard, number) => match store.forgo(*shard, *number) {
                true => Happened::Forgone(*shard, *number),
                false => Happened::Nothing,
            },
            Command::Keep(shard, number) => match store.keep(*shard, *number) {
                Some(starts) => Happened::Kept(*shard, *number, starts),
                None => Happened::Nothing,
            },
        }
    }
}

fn called(result: Result<(ShardId, Done), ShardId>) -> Happened {
    match result {
        Ok((shard, Done::Now(outcome))) => Happened::Done { shard, again: false, outcome },
        Ok((shard, Done::Before(outcome))) => Happened::Done { shard, again: true, outcome },
        Ok((_, Done::Stale)) => Happened::Nothing,
        Ok((_, Done::Locked(lock))) => Happened::Locked(lock),
        Err(shard) => Happened::NotServed(shard),
    }
}
