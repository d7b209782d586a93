//! Migration cancellation, pausing and throttling.
//!
//! The source asks the target to abort. The target commits `AbortIncoming` and replies; the source
//! then commits `AbortOutgoing`. The target's log orders the abort against the handoff: if the
//! handoff wins, the shard returns by an ordinary migration. A source that is still serving never
//! stops.

use super::{AGAIN, Server};
use crate::app::Command;
use crate::configuration::ShardId;
use crate::machine::ProcessTurn;
use crate::message::{Message, Timer};
use shardlab_base::{NodeId, Span};
use shardlab_raft::host::GroupId;

/// A throttled chunk carries this many milliseconds' worth of bytes.
const STRETCH: u64 = 100;

impl Server {
    pub(super) fn recall(
        &mut self,
        (shard, number): (ShardId, u32),
        to: GroupId,
        turn: &mut ProcessTurn<'_>,
    ) {
        let before = self.recalled.get(&(shard, number)).copied();
        if before.is_some_and(|at| turn.now.since(at) < AGAIN) {
            return;
        }
        if before.is_some() {
            self.turn_to_next(to);
        }
        self.recalled.insert((shard, number), turn.now);
        if let Some(target) = self.target(to, turn.id) {
            self.post(target, Message::Recall { group: to, shard, number }, turn);
        }
    }

    pub(super) fn recalls(
        &mut self,
        from: NodeId,
        group: GroupId,
        (shard, number): (ShardId, u32),
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(member) = self.led(group) else {
            let leader = self.leader(group, turn.id);
            return self.post(from, Message::Elsewhere { group, leader }, turn);
        };
        let store = member.state().store.clone();
        if store.has_forgone(shard, number) {
            return self.tell_forgone((shard, number), turn);
        }
        // A target that already serves finishes fetching, then migrates the shard back.
        if !store.has_taken(shard, number) {
            self.propose(group, Command::Forgo(shard, number), turn.now);
        }
    }

    pub(super) fn tell_forgone(&mut self, key: (ShardId, u32), turn: &mut ProcessTurn<'_>) {
        let (shard, number) = key;
        let before = (number as usize).checked_sub(2).and_then(|at| self.known.get(at));
        let Some(group) = before.and_then(|it| it.owner(shard)) else { return };
        if let Some(target) = self.target(group, turn.id) {
            self.post(target, Message::Forgone { group, shard, number }, turn);
        }
    }

    pub(super) fn keeps(
        &mut self,
        from: NodeId,
        group: GroupId,
        (shard, number): (ShardId, u32),
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.led(group).is_none() {
            let leader = self.leader(group, turn.id);
            return self.post(from, Message::Elsewhere { group, leader }, turn);
        }
        self.propose(group, Command::Keep(shard, number), turn.now);
    }

    /// Drops the transfer state and releases the writes waiting on it.
    pub(super) fn hold_copy(
        &mut self,
        group: GroupId,
        key: (ShardId, u32),
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.copies.remove(&key).is_some() {
            self.streams.remove(&key);
            self.end_pause(group, key.1, turn);
        }
    }

    /// Size allowed for the next chunk; `None` if it must wait.
    pub(super) fn room(&mut self, bytes: u64, turn: &mut ProcessTurn<'_>) -> Option<u64> {
        let Some(limit) = self.pace.limit else { return Some(bytes) };
        if turn.now < self.free_at {
            turn.arm(Timer::Pace, self.free_at.since(turn.now));
            return None;
        }
        Some(bytes.min((limit * STRETCH / 1_000).max(1)))
    }

    pub(super) fn take_room(&mut self, bytes: u64, turn: &mut ProcessTurn<'_>) {
        if let Some(limit) = self.pace.limit {
            let takes = Span(bytes.saturating_mul(1_000_000) / limit.max(1));
            self.free_at = turn.now + takes;
            turn.arm(Timer::Pace, takes);
        }
    }
}
