//! What the logs of a sharded store are about. The controller is a group like others and has commands of
//! its own, so that one kind of host runs them all.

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

/// An entry of a log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// To the controller: this is the first configuration.
    Begin(Rc<Configuration>),
    /// To the controller: an order, with a number that no other has.
    Order(u64, Rc<Order>),
    /// To a group: begin so.
    Found(Rc<Founding>),
    /// To a group: a client wants this.
    Call(Rc<Call>),
    /// To a group: go by this configuration.
    Adopt(Rc<Configuration>),
    /// To a group: take this piece of a shard.
    Install(Rc<Piece>),
    /// To a group: the new owner of that shard has it, so delete it.
    Release(ShardId, u32),
    /// To a new owner: the move was cancelled, so never take that shard.
    Forgo(ShardId, u32),
    /// To an old owner: the new one will never take that shard, so keep it.
    Keep(ShardId, u32),
    /// To a group: let go of the versions that no read from this moment on finds.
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

/// What a command came to.
#[derive(Clone, Debug, PartialEq)]
pub enum Happened {
    /// Nothing: it came a second time, or too late.
    Nothing,
    /// There is a new configuration.
    Configured(Rc<Configuration>),
    /// An order changes nothing.
    Refused(Rc<Order>, Refusal),
    /// A group has begun.
    Founded(Rc<Founding>),
    /// A client's call was done.
    Done {
        /// In which shard.
        shard: ShardId,
        /// It had been done before, and nothing was done now.
        again: bool,
        /// What came of it.
        outcome: Outcome,
    },
    /// A client's call is about a shard that this group does not serve.
    NotServed(ShardId),
    /// A group goes by a new configuration.
    Adopted(Rc<Adoption>),
    /// A group has taken a shard, and serves it from now on unless it did before.
    Installed(Rc<Installation>),
    /// A group has taken a piece of a shard, whether it serves that already or not.
    Copied(Rc<Piece>),
    /// A group has deleted a shard that it had given away, and served it until now if it should not.
    Released(Rc<Parcel>, bool),
    /// A new owner will never take a shard with that configuration.
    Forgone(ShardId, u32),
    /// An old owner keeps a shard that it was to give away with that configuration, and begins to serve it again if it
    /// had stopped.
    Kept(ShardId, u32, bool),
    /// With this last piece a copy is not what the old owner has: it begins again.
    Differs(Rc<Piece>),
    /// A client has read a moment.
    Read(Rc<Snapshot>),
    /// So many versions were let go, which no read from that moment on finds.
    Collected(Stamp, u64),
    /// A step of a write of two keys was done.
    Stepped(Rc<Stepped>),
    /// A call has met this lock, and was not done.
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

/// The state of a replica: that of the controller, or of a group that holds shards.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct State {
    /// Empty unless it is the controller's.
    pub controller: Controller,
    /// Empty if it is the controller's.
    pub store: Store,
}

/// The app.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Shards;

impl Payload for Shards {
    type Command = Command;
    type State = Rc<State>;

    fn command_bytes(command: &Command) -> u64 {
        match command {
            Command::Begin(it) | Command::Adopt(it) => it.bytes(),
            Command::Order(..) => 64,
            // What was there before the start costs nothing.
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
            // It is proposed again, was carried out, or is the controller's own and out of date: nobody made a slip.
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
