//! The source side of a migration.
//!
//! Each shard is sent stop-and-wait, with adaptive chunk sizes and exponential backoff. Bytes in
//! flight per node are bounded because heartbeats share the links. The source deletes a shard only
//! after the target has committed all of it.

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

/// Per node. A single chunk may exceed this.
const UNDER_WAY: u64 = 64 << 10;
const LONGEST: Span = Span::seconds(4);
/// Chunks shrink on slow links, where they would delay heartbeats and depose the target's leader.
const SMALLEST: u64 = 1 << 10;
/// Chunks grow again when acknowledged faster than this.
const QUICK: Span = Span::millis(60);

/// The source leader's volatile state for one migration.
#[derive(Clone, Debug)]
pub(super) struct Copy {
    /// Last acknowledged cursor.
    mark: Mark,
    /// The target has adopted the migration's epoch.
    awaited: bool,
    /// Send time and size of the unacknowledged chunk.
    sent: Option<(Time, u64)>,
    to: Option<(GroupId, NodeId)>,
    named: Option<NodeId>,
    /// Retransmission timeout; doubles on each retry.
    again: Span,
    bytes: u64,
    /// Shortest round trip since the last timeout.
    quickest: Span,
    patience: Span,
    is_late: bool,
    asked: Option<Time>,
    /// First and latest time that the throttle deferred the next chunk.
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
    fn answered(&self, mark: Mark, now: Time) -> Self {
        let Self { mut bytes, mut quickest, mut patience, asked, .. } = *self;
        let took = self.sent.map_or(LONGEST, |(at, _)| now.since(at));
        let mut quick = QUICK;
        if self.is_late {
            // Karn's algorithm: an acknowledgement after a retransmission gives no RTT sample.
            quickest = LONGEST;
            if bytes == SMALLEST {
                patience = patience.scaled(200).min(AGAIN.scaled(400));
            }
        } else if mark != self.mark {
            // Compare with the minimum RTT, since distant links are slow at any chunk size.
            quickest = quickest.min(took);
            quick = quickest.scaled(125).min(patience).max(QUICK);
            patience = patience.min(took.scaled(200)).max(AGAIN);
        }
        if took < quick {
            bytes = (bytes * 2).min(PIECE);
        }
        Self { mark, bytes, quickest, patience, again: patience, asked, ..Self::default() }
    }

    /// Accounts for acknowledged dual writes.
    pub(super) fn learn(&mut self, mark: Mark) {
        if mark.round == self.mark.round && mark.cursor.is_none() && mark.from > self.mark.from {
            self.mark = mark;
        }
    }
}

impl Server {
    pub(super) fn send(&mut self, store: &Store, turn: &mut ProcessTurn<'_>) {
        for parcel in store.parcels() {
            // The abort may come too late, so keep copying.
            if self.pace.is_cancelled(parcel.shard, parcel.number) {
                self.recall((parcel.shard, parcel.number), parcel.to, turn);
            }
            self.push(parcel, true, turn);
        }
    }

    /// Advances any pre-copy. Returns true once the group may stop serving the shards that it loses
    /// in `next`.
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
            // Avoid a deadlock between groups that exchange shards.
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
            // All shards of an epoch cut over together.
            for (shard, ..) in moves.iter().filter(|(_, from, _)| *from == Some(group)) {
                self.pause_writes(group, *shard, turn.now);
            }
        }
        may_stop
    }

    fn push(&mut self, parcel: &Parcel, stopped: bool, turn: &mut ProcessTurn<'_>) {
        let key = (parcel.shard, parcel.number);
        let mut copy = self.copies.get(&key).cloned().unwrap_or_default();
        if let Some((at, _)) = copy.sent {
            if turn.now.since(at) < copy.again {
                return;
            }
            // Timed out; the target's leader may have changed.
            copy.again = Span(copy.again.0 * 2).min(LONGEST);
            copy.bytes = (copy.bytes / 4).max(SMALLEST);
            (copy.sent, copy.is_late) = (None, true);
            // Rotate once for all transfers to that node, or three transfers over three replicas
            // would each retry the same node.
            if self.target(parcel.to, turn.id) == copy.to.map(|(_, node)| node) {
                self.turn_to_next(parcel.to);
            }
        }
        let is_behind = self.config.way == Way::OnDemand && copy.mark.round > 0;
        // The tail of a pre-copy is never throttled. Stop-and-copy is, which extends its downtime.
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

    /// Retransmissions yield to transfers that have waited longer. Their acknowledgement may depend
    /// on those transfers, which they would otherwise starve.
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

    /// Planted bugs: true if writes missing at cutover are assumed delivered and never sent.
    fn cuts_off(&self, copy: &Mark) -> bool {
        let (bugs, way) = (self.config.bugs, self.config.way);
        let trusts = match way {
            Way::DualWrite => bugs.has(Bug::EarlyDouble),
            Way::AtomicSlot => bugs.has(Bug::CutStream),
            Way::StopCopy | Way::CatchUp | Way::OnDemand => false,
        };
        trusts && copy.round > 0 && copy.cursor.is_none()
    }

    /// Chunks older than `RETRY_INTERVAL` are presumed lost.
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

    /// Prefers the local replica's knowledge to hints.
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

    /// Resends pending messages to the new leader immediately.
    pub(super) fn elsewhere(
        &mut self,
        group: GroupId,
        leader: Option<NodeId>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(leader) = leader else { return };
        // Pin the hint: while a chunk is throttled, another transfer's timeout could rotate the
        // leader away again.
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
        // Other transfers may be waiting for in-flight capacity.
        self.attend_all(turn);
    }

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
            // Suppress retransmission while the release commits.
            copy.sent = Some((turn.now, 0));
            self.attend_all(turn);
        }
    }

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
