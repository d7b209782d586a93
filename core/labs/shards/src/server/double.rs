//! Dual writes and the pre-cutover write pause.
//!
//! With `dual-write`, a write is acknowledged only after the target commits it too, so writes stall
//! while the target is down. Once the source stops serving, unacknowledged writes travel with the
//! final chunk and their clients are answered.
//!
//! With `atomic-slot`, writes pause while the stream drains; reads continue.

use super::{AGAIN, Server, Work};
use crate::app::Happened;
use crate::bugs::Bug;
use crate::configuration::ShardId;
use crate::copy::{Mark, Piece};
use crate::data::{Call, Data};
use crate::machine::ProcessTurn;
use crate::message::{Message, Note};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Outcome;
use shardlab_storage::Item;

/// After this long, writes resume and the cutover is postponed.
const PAUSE: Span = Span::millis(200);
/// Minimum time between the starts of two pauses.
const AGAIN_PAUSED: Span = Span::millis(600);

#[derive(Clone, Debug)]
pub(super) struct Doubled {
    piece: Rc<Piece>,
    client: Option<(NodeId, u32)>,
    outcome: Outcome,
    sent: Time,
}

#[derive(Clone, Debug)]
pub(super) struct Still {
    client: NodeId,
    group: GroupId,
    shard: ShardId,
    call: Rc<Call>,
}

impl Doubled {
    fn version(&self) -> u64 {
        self.piece.items.first().map_or(0, |item| item.version.0)
    }
}

impl Server {
    /// Streams or dual-writes a write to a migrating shard. Returns true if the response must wait.
    pub(super) fn follow_write(
        &mut self,
        group: GroupId,
        client: Option<(NodeId, u32)>,
        what: &Happened,
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        let Happened::Done { shard, again, outcome: Outcome::Written(item) } = what else {
            return false;
        };
        let way = self.config.way.migration();
        if self.copies.is_empty() || !way.streams() && !way.doubles() {
            return false;
        }
        let Some(member) = self.led(group) else { return false };
        let store = &member.state().store;
        let (number, data) = (store.number() + 1, store.shard(*shard).map(|it| it.data.clone()));
        let (Some(data), true) = (data, self.copies.contains_key(&(*shard, number))) else {
            return false;
        };
        if way.streams() && !again {
            self.streams.entry((*shard, number)).or_default().push(item);
            return false;
        }
        way.doubles() && self.double((group, *shard, number), client, (item, &data), turn)
    }

    /// A retried request waits for the same acknowledgement.
    fn double(
        &mut self,
        (from, shard, number): (GroupId, ShardId, u32),
        client: Option<(NodeId, u32)>,
        (item, data): (&Rc<Item>, &Data),
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        let next = self.known.get(number as usize - 1);
        let Some(to) = next.and_then(|next| next.owner(shard)) else { return false };
        let (after, upto, items) = (Mark::default(), Mark::default(), [(**item).clone()].into());
        let piece = Rc::new(Piece {
            shard,
            number,
            from,
            to,
            after,
            upto,
            items,
            backdated: data.backdated(core::slice::from_ref(item)),
            clients: None,
            ending: None,
            whole: false,
            wanted: None,
            keys: data.keys(),
            doubled: true,
            sum: None,
        });
        if let Some(target) = self.target(to, turn.id) {
            self.post(target, Message::Piece(piece.clone()), turn);
        }
        if self.config.bugs.has(Bug::EarlyDouble) {
            return false;
        }
        let outcome = Outcome::Written(item.clone());
        self.doubled.push(Doubled { piece, client, outcome, sent: turn.now });
        true
    }

    pub(super) fn first_doubled(&self, key: (ShardId, u32)) -> Option<u64> {
        if self.config.bugs.has(Bug::EarlyDouble) {
            return Some(0);
        }
        let own = self.doubled.iter().filter(|it| (it.piece.shard, it.piece.number) == key);
        own.map(Doubled::version).min()
    }

    pub(super) fn has_doubled(
        &mut self,
        key: (ShardId, u32),
        (version, mark): (u64, Mark),
        turn: &mut ProcessTurn<'_>,
    ) {
        self.answer_doubled(turn, |it| {
            (it.piece.shard, it.piece.number) == key && it.version() == version
        });
        let Some(copy) = self.copies.get_mut(&key) else { return };
        copy.learn(mark);
    }

    /// Releases the group's pending dual writes and paused writes.
    pub(super) fn end_pause(&mut self, group: GroupId, number: u32, turn: &mut ProcessTurn<'_>) {
        self.answer_doubled(turn, |it| it.piece.from == group && it.piece.number <= number);
        self.pauses.retain(|(of, _), _| *of != group);
        self.go_on_with_still(|it| it.group == group);
    }

    fn answer_doubled(&mut self, turn: &mut ProcessTurn<'_>, is_it: impl Fn(&Doubled) -> bool) {
        if !self.doubled.iter().any(&is_it) {
            return;
        }
        let (done, kept): (Vec<Doubled>, Vec<Doubled>) =
            core::mem::take(&mut self.doubled).into_iter().partition(is_it);
        self.doubled = kept;
        for Doubled { client, outcome, .. } in done {
            if let Some((client, op)) = client {
                turn.send(client, Message::Answer { op, outcome });
            }
        }
    }

    /// Resends unacknowledged writes, or redirects their clients if leadership was lost.
    pub(super) fn double_again(&mut self, turn: &mut ProcessTurn<'_>) {
        let mut waiting = core::mem::take(&mut self.doubled);
        waiting.retain(|it| {
            let leads = self.led(it.piece.from).is_some();
            if let (false, Some((client, op))) = (leads, it.client) {
                self.turn_away(it.piece.from, client, op, turn);
            }
            leads
        });
        let now = turn.now;
        let is_late = |it: &&Doubled| now.since(it.sent) >= AGAIN;
        let mut late: Vec<GroupId> = waiting.iter().filter(is_late).map(|it| it.piece.to).collect();
        waiting.append(&mut self.doubled);
        self.doubled = waiting;
        late.sort();
        late.dedup();
        for group in late {
            // The target's leader may have changed.
            self.turn_to_next(group);
            self.double_to(group, turn);
        }
    }

    pub(super) fn double_to(&mut self, group: GroupId, turn: &mut ProcessTurn<'_>) {
        let Some(target) = self.target(group, turn.id) else { return };
        let mut pieces = Vec::new();
        for it in self.doubled.iter_mut().filter(|it| it.piece.to == group) {
            it.sent = turn.now;
            pieces.push(it.piece.clone());
        }
        for piece in pieces {
            self.post(target, Message::Piece(piece), turn);
        }
    }

    // --- Writes that wait ------------------------------------------------------------------------

    /// Has no effect within `PAUSE_INTERVAL` of the previous pause.
    pub(super) fn pause_writes(&mut self, group: GroupId, shard: ShardId, now: Time) {
        self.pauses.entry((group, shard)).or_insert(now);
    }

    /// Returns true if the request was deferred.
    pub(super) fn holds_back(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        call: &Rc<Call>,
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        let since = self.pauses.get(&(group, shard));
        let waits = since.is_some_and(|since| turn.now.since(*since) < PAUSE);
        if !waits || call.what.verb.reads() {
            return false;
        }
        if !self.still.iter().any(|it| (it.client, it.call.op) == (client, call.op)) {
            turn.note(Note::Paused { group, shard, key: call.what.key.clone() });
            self.still.push(Still { client, group, shard, call: call.clone() });
        }
        true
    }

    pub(super) fn give_up_pauses(&mut self, now: Time) {
        self.pauses.retain(|_, since| now.since(*since) < AGAIN_PAUSED);
        let over: Vec<(GroupId, ShardId)> = self
            .pauses
            .iter()
            .filter(|(_, since)| now.since(**since) >= PAUSE)
            .map(|(of, _)| *of)
            .collect();
        self.go_on_with_still(|it| over.contains(&(it.group, it.shard)));
    }

    fn go_on_with_still(&mut self, is_free: impl Fn(&Still) -> bool) {
        if self.still.is_empty() {
            return;
        }
        let (free, still): (Vec<Still>, Vec<Still>) =
            core::mem::take(&mut self.still).into_iter().partition(is_free);
        self.still = still;
        self.work.extend(free.into_iter().map(|it| Work::Call(it.client, it.group, it.call)));
    }
}
