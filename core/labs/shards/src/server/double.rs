//! Writes that go to both owners while a shard is copied, and writes that wait for it to change hands.
//!
//! With `dual-write` a client has its answer once the new owner has the write on a majority of its disks, too. So as long
//! as that one is away, writes of the shard stand still. Once the old owner has stopped, what is not confirmed goes with
//! the last piece, and the answer waits no longer.
//!
//! With `atomic-slot` the stream is drained at the end: writes wait here, and reads go on.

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

/// Writes wait for so long at most. Then they go on, and the shard changes hands later.
const PAUSE: Span = Span::millis(200);
/// After so long since then there may be another pause.
const AGAIN_PAUSED: Span = Span::millis(600);

/// An answer that waits until the new owner has the write.
#[derive(Clone, Debug)]
pub(super) struct Doubled {
    piece: Rc<Piece>,
    client: Option<(NodeId, u32)>,
    outcome: Outcome,
    sent: Time,
}

/// A write that waits until its shard has changed hands.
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
    /// Something was written in a group. If that shard is on its way, the new owner is to have it; true if the client has
    /// to wait for that.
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

    /// Sends a write to the new owner. A client that asks again waits for the same.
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

    /// The first write of a shard that the new owner has not confirmed.
    pub(super) fn first_doubled(&self, key: (ShardId, u32)) -> Option<u64> {
        if self.config.bugs.has(Bug::EarlyDouble) {
            return Some(0);
        }
        let own = self.doubled.iter().filter(|it| (it.piece.shard, it.piece.number) == key);
        own.map(Doubled::version).min()
    }

    /// The new owner has a write, too: its client can know.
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

    /// A group has stopped to serve shards. What it has written goes with them.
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

    /// Sends again what the new owner has not confirmed. Who leads the old one no longer cannot answer.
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
            // Nobody has answered: somebody else may lead it.
            self.turn_to_next(group);
            self.double_to(group, turn);
        }
    }

    /// Sends all writes that a new owner has not confirmed to whoever leads it.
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

    /// Lets writes of a shard wait from now on, unless they have waited in vain lately.
    pub(super) fn pause_writes(&mut self, group: GroupId, shard: ShardId, now: Time) {
        self.pauses.entry((group, shard)).or_insert(now);
    }

    /// Holds a write back if its shard is about to change hands; false if it can be done.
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

    /// Writes that have waited for too long go on, and after some time there may be another pause.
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
