//! How an old owner brings its shards to their new owners, and when it stops to serve them.
//!
//! The leader sends one piece of each shard at a time, and the next one once it hears how far the copy is. What is
//! not answered is sent again, each time after twice as long, so that a slow wire is not filled with the same. What
//! is under way from a machine is bounded, as its heartbeats take the same wires. Only when the new owner has the
//! whole shard on a majority of its disks does the old one delete it.

use super::{AGAIN, Server};
use crate::app::Command;
use crate::bugs::Bug;
use crate::configuration::{Configuration, ShardId};
use crate::copy::{Mark, Piece, checksum};
use crate::machine::ProcessTurn;
use crate::message::{Message, Note};
use crate::store::{Parcel, Phase, Store};
use crate::way::{Load, PIECE, Source, Way};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;

/// So many bytes of shards are under way from a machine, unless one piece has more.
const UNDER_WAY: u64 = 64 << 10;
/// What is not answered is sent again after so long at most.
const LONGEST: Span = Span::seconds(4);
/// The smallest piece. On a slow wire a large one holds up the heartbeats, and the new owner loses its leader.
const SMALLEST: u64 = 1 << 10;
/// Where pieces are answered sooner than that, they grow again.
const QUICK: Span = Span::millis(60);

/// What an old owner's leader knows of a copy.
#[derive(Clone, Debug)]
pub(super) struct Copy {
    /// How far it is, as the new owner said.
    mark: Mark,
    /// The new owner waits for it.
    awaited: bool,
    /// When the last piece was sent, if it was not answered, and how many bytes it has.
    sent: Option<(Time, u64)>,
    /// To whom that was.
    to: Option<(GroupId, NodeId)>,
    /// Who was named as the leader since.
    named: Option<NodeId>,
    /// It is sent again after so long.
    again: Span,
    /// How many bytes a piece has.
    bytes: u64,
    /// The shortest time in which a piece was answered, since one was not.
    quickest: Span,
    /// How long it waits at first for the answer to a piece.
    patience: Span,
    /// The last piece was not answered in time.
    is_late: bool,
    /// When it asked last how far the copy is.
    asked: Option<Time>,
    /// When it first found no room under the limit for its next piece, and when last.
    in_line: Option<(Time, Time)>,
}

impl Default for Copy {
    fn default() -> Self {
        let mark = Mark::default();
        Self {
            mark,
            awaited: false,
            sent: None,
            to: None,
            named: None,
            again: AGAIN,
            bytes: PIECE,
            quickest: LONGEST,
            patience: AGAIN,
            is_late: false,
            asked: None,
            in_line: None,
        }
    }
}

impl Copy {
    /// How it goes on once the new owner has come to a mark.
    fn answered(&self, mark: Mark, now: Time) -> Self {
        let Self { mut bytes, mut quickest, mut patience, asked, .. } = *self;
        let took = self.sent.map_or(LONGEST, |(at, _)| now.since(at));
        let mut quick = QUICK;
        if self.is_late {
            // Karn's rule: nobody knows which of its sendings is answered.
            quickest = LONGEST;
            if bytes == SMALLEST {
                patience = patience.scaled(200).min(AGAIN.scaled(400));
            }
        } else if mark != self.mark {
            // Far away every answer takes long, whatever the size of its piece.
            quickest = quickest.min(took);
            quick = quickest.scaled(125).min(patience).max(QUICK);
            patience = patience.min(took.scaled(200)).max(AGAIN);
        }
        if took < quick {
            bytes = (bytes * 2).min(PIECE);
        }
        Self { mark, bytes, quickest, patience, again: patience, asked, ..Self::default() }
    }

    /// The new owner has single writes beyond what was known.
    pub(super) fn learn(&mut self, mark: Mark) {
        if mark.round == self.mark.round && mark.cursor.is_none() && mark.from > self.mark.from {
            self.mark = mark;
        }
    }
}

impl Server {
    /// Sends what a group has given away.
    pub(super) fn send(&mut self, store: &Store, turn: &mut ProcessTurn<'_>) {
        for parcel in store.parcels() {
            // It may be too late for that, so the copy goes on.
            if self.pace.is_cancelled(parcel.shard, parcel.number) {
                self.recall((parcel.shard, parcel.number), parcel.to, turn);
            }
            self.push(parcel, true, turn);
        }
    }

    /// True if a group may stop to serve what the next configuration takes from it. If the way is to copy it
    /// before, that goes on here.
    pub(super) fn may_stop(
        &mut self,
        group: GroupId,
        store: &Store,
        next: &Configuration,
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        let Some(now) = store.configuration() else { return true };
        let moves = now.moves(next);
        let (mut may_stop, mut may_pause) = (true, true);
        for &(shard, from, to) in moves.iter().filter(|(_, from, _)| *from == Some(group)) {
            let (Some(to), Some(held)) = (to, store.shard(shard)) else { continue };
            if held.phase != Phase::Serving {
                continue;
            }
            let key = (shard, next.number);
            if store.is_cancelled(shard, next.number) {
                continue;
            }
            if self.pace.is_cancelled(shard, next.number) || self.pace.is_paused(shard) {
                (may_stop, may_pause) = (false, false);
                self.hold_copy(group, key, turn);
                if self.pace.is_cancelled(shard, next.number) {
                    self.recall(key, to, turn);
                }
                continue;
            }
            let copy = self.copies.entry(key).or_default();
            // Two groups that give to each other would wait for each other.
            let awaited = copy.awaited || moves.iter().any(|(_, from, _)| *from == Some(to));
            let (way, mark) = (self.config.way.migration(), copy.mark.clone());
            let cuts = self.cuts_off(&mark) && awaited;
            if cuts || way.may_stop(&held.data, &mark, awaited) {
                continue;
            }
            may_pause &= way.pauses(&held.data, &mark, awaited);
            may_stop = false;
            let (number, data) = (next.number, held.data.clone());
            self.push(
                &Parcel { shard, number, from: from.unwrap_or(group), to, data },
                false,
                turn,
            );
        }
        if !may_stop && may_pause {
            // All change hands together.
            for (shard, ..) in moves.iter().filter(|(_, from, _)| *from == Some(group)) {
                self.pause_writes(group, *shard, turn.now);
            }
        }
        may_stop
    }

    /// Sends the next piece of a shard, unless the last one may still be answered.
    fn push(&mut self, parcel: &Parcel, stopped: bool, turn: &mut ProcessTurn<'_>) {
        let key = (parcel.shard, parcel.number);
        let mut copy = self.copies.get(&key).cloned().unwrap_or_default();
        if let Some((at, _)) = copy.sent {
            if turn.now.since(at) < copy.again {
                return;
            }
            // Nobody has answered: somebody else may lead the new owner.
            copy.again = Span(copy.again.0 * 2).min(LONGEST);
            copy.bytes = (copy.bytes / 4).max(SMALLEST);
            (copy.sent, copy.is_late) = (None, true);
            // Once for all copies that went there: or three of them would go round three machines, each to the same as before.
            if self.target(parcel.to, turn.id) == copy.to.map(|(_, node)| node) {
                self.turn_to_next(parcel.to);
            }
        }
        let is_behind = self.config.way == Way::OnDemand && copy.mark.round > 0;
        // The last piece of a copy that went ahead is never held up. One that begins in the dark is, and the dark lasts longer.
        let is_paced = !stopped || is_behind || self.config.way.migration().copies_in_the_dark();
        let room = match is_paced {
            true if self.pace.is_paused(parcel.shard) => None,
            true => self.room_in_turn(&mut copy, turn),
            false => Some(copy.bytes),
        };
        let Some(room) = room else {
            self.copies.insert(key, copy);
            return;
        };
        let (stream, way) = (self.streams.get(&key), self.config.way.migration());
        let from = Source { data: &parcel.data, stream, doubled: self.first_doubled(key) };
        let mut load = way.next(from, &copy.mark, stopped, room);
        if let Some(load) = &mut load
            && stopped
            && self.cuts_off(&copy.mark)
        {
            *load = Load::without_keys(&parcel.data, &copy.mark);
        }
        if let Some(load) = load
            && let Some(to) = copy.named.or_else(|| self.target(parcel.to, turn.id))
        {
            let sum = (self.config.verifies && load.whole).then(|| checksum(parcel.data.all()));
            let piece = Piece { sum, ..piece(parcel, &copy.mark, load) }.within(room.max(SMALLEST));
            let (asks, bytes) = (piece.only_asks(), piece.bytes());
            let under_way = self.under_way(turn.now);
            let lately = copy.asked.is_some_and(|at| turn.now.since(at) < self.config.poll);
            if asks && lately || under_way > 0 && under_way + bytes > UNDER_WAY {
                self.copies.insert(key, copy);
                return;
            }
            copy.asked = asks.then_some(turn.now).or(copy.asked);
            (copy.sent, copy.to, copy.named) =
                (Some((turn.now, bytes)), Some((parcel.to, to)), None);
            self.copies.insert(key, copy);
            if is_paced {
                self.take_room(bytes, turn);
            }
            self.send_piece(to, piece, turn);
        } else {
            self.copies.insert(key, copy);
        }
    }

    /// Room under the limit. What was not answered lets those go first that have waited longer: it may never be answered before
    /// they have come, and would take all the room for ever.
    fn room_in_turn(&mut self, copy: &mut Copy, turn: &mut ProcessTurn<'_>) -> Option<u64> {
        let (now, lately) = (turn.now, self.config.poll.scaled(200));
        let since = copy.in_line.map_or(now, |(first, _)| first);
        let line = || self.copies.values().filter_map(|it| it.in_line);
        let yields = copy.to.is_some()
            && line().any(|(first, last)| first < since && now.since(last) <= lately);
        let room = self.room(copy.bytes, turn).filter(|_| !yields);
        copy.in_line = room.is_none().then_some((since, now));
        room
    }

    /// True if, by mistake, what has not come when the old owner stops is never sent: it was sent before, or is in the
    /// stream.
    fn cuts_off(&self, copy: &Mark) -> bool {
        let (bugs, way) = (self.config.bugs, self.config.way);
        let trusts = match way {
            Way::DualWrite => bugs.has(Bug::EarlyDouble),
            Way::AtomicSlot => bugs.has(Bug::CutStream),
            Way::StopCopy | Way::CatchUp | Way::OnDemand => false,
        };
        trusts && copy.round > 0 && copy.cursor.is_none()
    }

    /// How many bytes of shards may be on the wire. Who has not answered for long is taken to be away.
    fn under_way(&self, now: Time) -> u64 {
        let sent = self.copies.values().filter_map(|it| it.sent);
        sent.filter(|(at, _)| now.since(*at) < AGAIN).map(|(_, bytes)| bytes).sum()
    }

    fn send_piece(&mut self, to: NodeId, piece: Piece, turn: &mut ProcessTurn<'_>) {
        let piece = Rc::new(piece);
        if piece.after == Mark::default() {
            turn.note(Note::Sent(piece.clone()));
        }
        self.post(to, Message::Piece(piece.clone()), turn);
        if self.config.bugs.has(Bug::DeleteEarly) {
            let release = Command::Release(piece.shard, piece.number);
            self.propose(piece.from, release, turn.now);
        }
    }

    /// Whom it takes for the leader of a group. Its own replica of that group knows best.
    pub(super) fn target(&self, group: GroupId, own: NodeId) -> Option<NodeId> {
        if self.led(group).is_some() {
            return Some(own);
        }
        let told = || self.leaders.get(&group).copied();
        let first = || self.machines(group).first().copied();
        self.leader(group, own).or_else(told).or_else(first)
    }

    pub(super) fn turn_to_next(&mut self, group: GroupId) {
        let machines = self.machines(group);
        let now = self.leaders.get(&group);
        let at = machines.iter().position(|it| Some(it) == now).unwrap_or(0);
        if let Some(next) = machines.get((at + 1) % machines.len().max(1)) {
            self.leaders.insert(group, *next);
        }
    }

    /// A group is led elsewhere: what waits for it goes there at once.
    pub(super) fn elsewhere(
        &mut self,
        group: GroupId,
        leader: Option<NodeId>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(leader) = leader else { return };
        // Under a limit a piece waits. Meanwhile another one, which that leader cannot answer yet, would turn it away again.
        for copy in self.copies.values_mut().filter(|_| self.pace.limit.is_some()) {
            if copy.to.is_some_and(|(to, _)| to == group) {
                copy.named = Some(leader);
            }
        }
        if self.leaders.insert(group, leader) == Some(leader) {
            return;
        }
        for copy in self.copies.values_mut() {
            (copy.sent, copy.again) = (None, copy.patience);
        }
        self.recalled.clear();
        self.double_to(group, turn);
        self.attend_all(turn);
    }

    /// The new owner says how far a copy is.
    pub(super) fn copied(
        &mut self,
        key: (ShardId, u32),
        (mark, awaited): (Mark, bool),
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(copy) = self.copies.get_mut(&key) else { return };
        if let Some(stream) = self.streams.get_mut(&key) {
            stream.forget_before(mark.from);
        }
        *copy = Copy { awaited, ..copy.answered(mark, turn.now) };
        // Others may have waited for room on the wire.
        self.attend_all(turn);
    }

    /// The new owner has a shard: the old one deletes it.
    pub(super) fn taken(
        &mut self,
        group: GroupId,
        key: (ShardId, u32),
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.led(group).is_some() {
            self.propose(group, Command::Release(key.0, key.1), turn.now);
        }
        if let Some(copy) = self.copies.get_mut(&key) {
            // It is not sent again while that is under way.
            copy.sent = Some((turn.now, 0));
            self.attend_all(turn);
        }
    }

    /// A client of the new owner waits for a key.
    pub(super) fn fetch(
        &mut self,
        to: NodeId,
        group: GroupId,
        (shard, number): (ShardId, u32),
        key: &shardlab_storage::Key,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(member) = self.led(group) else {
            let leader = self.leader(group, turn.id);
            return self.post(to, Message::Elsewhere { group, leader }, turn);
        };
        let is_it = |it: &&Rc<Parcel>| (it.shard, it.number) == (shard, number);
        let Some(parcel) = member.state().store.parcels().find(is_it).cloned() else { return };
        let items: Vec<_> =
            parcel.data.older(key).iter().chain(parcel.data.item(key)).cloned().collect();
        let mark = Mark::default();
        let load = Load { items, upto: mark.clone(), ending: None, whole: false };
        let piece = Piece { wanted: Some(key.clone()), ..piece(&parcel, &mark, load) };
        self.post(to, Message::Piece(Rc::new(piece)), turn);
    }
}

fn piece(parcel: &Parcel, after: &Mark, load: Load) -> Piece {
    let Parcel { shard, number, from, to, ref data } = *parcel;
    let Load { items, upto, ending, whole } = load;
    let backdated = data.backdated(&items);
    let (after, items, keys) = (after.clone(), items.into(), data.keys());
    let (wanted, doubled, sum) = (None, false, None);
    Piece {
        shard,
        number,
        from,
        to,
        after,
        upto,
        items,
        backdated,
        clients: None,
        ending,
        whole,
        wanted,
        keys,
        doubled,
        sum,
    }
}
