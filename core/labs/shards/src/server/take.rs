//! The target side of a migration.
//!
//! The leader proposes each chunk that continues the copy and acknowledges it with the committed
//! cursor, which any later leader can also report. Requests for missing keys block while those keys
//! are fetched.

use super::{AGAIN, Server, Work};
use crate::app::{Command, Happened};
use crate::configuration::ShardId;
use crate::copy::Piece;
use crate::data::Call;
use crate::machine::ProcessTurn;
use crate::message::{Message, Note};
use crate::store::Store;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;

/// By then the client is expected to have retried.
const PATIENCE: Span = Span::seconds(1);

#[derive(Clone, Debug)]
pub(super) struct Held {
    group: GroupId,
    shard: ShardId,
    client: NodeId,
    call: Rc<Call>,
    since: Time,
    asked: Time,
    /// If set, the request waits for the whole shard at this epoch.
    number: Option<u32>,
}

impl Server {
    pub(super) fn piece(&mut self, from: NodeId, piece: &Rc<Piece>, turn: &mut ProcessTurn<'_>) {
        let group = piece.to;
        let Some(member) = self.led(group) else {
            let leader = self.leader(group, turn.id);
            return self.post(from, Message::Elsewhere { group, leader }, turn);
        };
        let store = member.state().store.clone();
        let key = (piece.shard, piece.number);
        if piece.wanted.is_some() {
            return self.propose(group, Command::Install(piece.clone()), turn.now);
        }
        if self.known.len() < piece.number as usize {
            self.ask(turn);
        }
        let is_over = store.has_taken(key.0, key.1) || store.has_forgone(key.0, key.1);
        if piece.doubled && !is_over {
            self.doubling.push((from, piece.clone()));
            return self.propose(group, Command::Install(piece.clone()), turn.now);
        }
        let goes_on = store.goes_on(piece) && !piece.only_asks();
        if is_over || !goes_on {
            return self.tell_copied(from, piece, &store, turn);
        }
        self.arrived.insert(key, (from, piece.clone()));
        self.install(group, &store, turn.now);
    }

    /// A handoff chunk is deferred until the group has adopted its epoch.
    pub(super) fn install(&mut self, group: GroupId, store: &Store, now: Time) {
        let is_due = |piece: &Piece| {
            piece.to == group
                && (piece.ending.is_none()
                    || piece.number == store.number() && store.awaits(piece.shard))
        };
        let come = self.arrived.values().filter(|(_, piece)| is_due(piece));
        let pieces: Vec<Rc<Piece>> = come.map(|(_, piece)| piece.clone()).collect();
        for piece in pieces {
            self.propose(group, Command::Install(piece), now);
        }
    }

    pub(super) fn confirm(&mut self, group: GroupId, what: &Happened, turn: &mut ProcessTurn<'_>) {
        if self.config.manner.forwards && matches!(what, Happened::Adopted(_) | Happened::Kept(..))
        {
            self.go_on_with_held(group);
        }
        let piece = match what {
            Happened::Installed(it) => &it.piece,
            Happened::Copied(piece) | Happened::Differs(piece) => piece,
            Happened::Released(parcel, _) => {
                self.copies.remove(&(parcel.shard, parcel.number));
                self.streams.remove(&(parcel.shard, parcel.number));
                return;
            }
            Happened::Forgone(shard, number) => {
                self.arrived.remove(&(*shard, *number));
                return self.tell_forgone((*shard, *number), turn);
            }
            Happened::Adopted(it) => {
                self.count_anew(group, &it.configuration);
                return self.end_pause(group, it.configuration.number, turn);
            }
            _ => return,
        };
        if piece.doubled {
            return self.confirm_double(piece, turn);
        }
        self.go_on_with_held(piece.to);
        let key = (piece.shard, piece.number);
        if piece.wanted.is_none()
            && let Some((from, _)) = self.arrived.remove(&key)
            && let Some(member) = self.host.member(piece.to)
        {
            let store = member.state().store.clone();
            self.tell_copied(from, piece, &store, turn);
        }
    }

    fn confirm_double(&mut self, piece: &Rc<Piece>, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.host.member(piece.to) else { return };
        let mark = member.state().store.mark(piece.shard, piece.number);
        let version = piece.items.first().map_or(0, |item| item.version.0);
        let is_it = |(_, other): &(NodeId, Rc<Piece>)| Rc::ptr_eq(other, piece) || other == piece;
        let (done, kept): (Vec<_>, Vec<_>) =
            core::mem::take(&mut self.doubling).into_iter().partition(is_it);
        self.doubling = kept;
        for (to, it) in done {
            let (group, shard, number) = (it.from, it.shard, it.number);
            let mark = Box::new(mark.clone());
            self.post(to, Message::Doubled { group, shard, number, version, mark }, turn);
        }
    }

    fn tell_copied(
        &mut self,
        to: NodeId,
        piece: &Piece,
        store: &Store,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Piece { shard, number, from: group, .. } = *piece;
        if store.has_forgone(shard, number) {
            return self.post(to, Message::Forgone { group, shard, number }, turn);
        }
        let message = match store.has_taken(shard, number) {
            true => Message::Taken { group, shard, number },
            false => {
                let (mark, awaited) = (store.mark(shard, number), store.number() == number);
                Message::Copied { group, shard, number, mark: Box::new(mark), awaited }
            }
        };
        self.post(to, message, turn);
    }

    /// Drops chunks made obsolete by a leader change or by progress.
    pub(super) fn forget_arrived(&mut self) {
        let mut arrived = core::mem::take(&mut self.arrived);
        arrived.retain(|(shard, number), (_, piece)| {
            let member = self.led(piece.to);
            member.is_some_and(|it| {
                let store = &it.state().store;
                !store.has_taken(*shard, *number) && store.goes_on(piece)
            })
        });
        self.arrived = arrived;
        let mut doubling = core::mem::take(&mut self.doubling);
        doubling.retain(|(_, piece)| self.led(piece.to).is_some());
        self.doubling = doubling;
    }

    // --- Blocked requests ---

    pub(super) fn hold(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        call: &Rc<Call>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let is_known = |it: &Held| (it.client, it.call.op) == (client, call.op);
        if self.held.iter().any(is_known) {
            return;
        }
        let key = call.what.key.clone();
        turn.note(Note::Held { group, shard, key });
        let (since, asked) = (turn.now, turn.now);
        let held = Held { group, shard, client, call: call.clone(), since, asked, number: None };
        self.ask_for(&held, turn);
        self.held.push(held);
    }

    pub(super) fn wait(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        call: &Rc<Call>,
        number: u32,
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.known.len() < number as usize {
            self.ask(turn);
        }
        self.held.retain(|it| (it.client, it.call.op) != (client, call.op));
        let (since, asked, number) = (turn.now, turn.now, Some(number));
        self.held.push(Held { group, shard, client, call: call.clone(), since, asked, number });
    }

    fn ask_for(&mut self, held: &Held, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.led(held.group) else { return };
        let store = &member.state().store;
        let key = held.call.what.key.clone();
        let Some(group) = store.lacks(held.shard, &key) else { return };
        let number = store.number();
        if let Some(to) = self.target(group, turn.id) {
            self.post(to, Message::Fetch { group, shard: held.shard, number, key }, turn);
        }
    }

    fn go_on_with_held(&mut self, group: GroupId) {
        if self.held.is_empty() {
            return;
        }
        let Some(member) = self.host.member(group) else { return };
        let store = &member.state().store;
        let waits = |it: &Held| match it.number {
            _ if it.group != group => true,
            Some(number) => store.number() < number || store.awaits(it.shard),
            None => store.lacks(it.shard, &it.call.what.key).is_some(),
        };
        let (held, free): (Vec<Held>, Vec<Held>) =
            core::mem::take(&mut self.held).into_iter().partition(waits);
        self.held = held;
        self.work.extend(free.into_iter().map(|it| Work::Call(it.client, it.group, it.call)));
    }

    pub(super) fn ask_again(&mut self, turn: &mut ProcessTurn<'_>) {
        let now = turn.now;
        self.held.retain(|it| now.since(it.since) < PATIENCE);
        for at in 0..self.held.len() {
            if now.since(self.held[at].asked) >= AGAIN {
                self.held[at].asked = now;
                let held = self.held[at].clone();
                self.ask_for(&held, turn);
            }
        }
    }

    pub(super) fn post(&mut self, to: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            // A redirect to self adds nothing; a later retry handles it.
            Message::Elsewhere { .. } if to == turn.id => {}
            _ if to == turn.id => self.receive(to, message, turn),
            _ => turn.send(to, message),
        }
    }
}
