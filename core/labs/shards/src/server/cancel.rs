//! How a move is cancelled, and how copies stand still or go slowly.
//!
//! ```text
//!      old owner                          new owner
//!      recalls the shard ───────────────▶ has it on its disks? Then it was too late, and it goes back by a move
//!      keeps it      ◀─────────────────── has it entered that it never takes it
//! ```
//!
//! Both are entries, so of the end of a copy and its recall the one counts that the new owner commits first. An old owner
//! that still serves the shard does not stop. Only copies of shards that somebody serves stand still or go slowly: nobody
//! should wait for a key longer than it takes to send it.

use super::{AGAIN, Server};
use crate::app::Command;
use crate::configuration::ShardId;
use crate::machine::ProcessTurn;
use crate::message::{Message, Timer};
use shardlab_base::{NodeId, Span};
use shardlab_raft::host::GroupId;

/// At a limit, a piece is what may be sent in so long.
const STRETCH: u64 = 100;

impl Server {
    /// Asks the new owner never to take a shard.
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

    /// A move to a group here was cancelled.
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
        // One that serves it, and still lacks keys, gets these first. Then it goes back by a move.
        if !store.has_taken(shard, number) {
            self.propose(group, Command::Forgo(shard, number), turn.now);
        }
    }

    /// Tells the old owner that it can keep a shard.
    pub(super) fn tell_forgone(&mut self, key: (ShardId, u32), turn: &mut ProcessTurn<'_>) {
        let (shard, number) = key;
        let before = (number as usize).checked_sub(2).and_then(|at| self.known.get(at));
        let Some(group) = before.and_then(|it| it.owner(shard)) else { return };
        if let Some(target) = self.target(group, turn.id) {
            self.post(target, Message::Forgone { group, shard, number }, turn);
        }
    }

    /// The new owner never takes a shard.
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

    /// Nothing of a shard goes to its new owner for now: whoever waited for that waits no longer.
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

    /// How many bytes the next piece may have, if copies are not to take all; nothing if it is too early for it.
    pub(super) fn room(&mut self, bytes: u64, turn: &mut ProcessTurn<'_>) -> Option<u64> {
        let Some(limit) = self.pace.limit else { return Some(bytes) };
        if turn.now < self.free_at {
            turn.arm(Timer::Pace, self.free_at.since(turn.now));
            return None;
        }
        Some(bytes.min((limit * STRETCH / 1_000).max(1)))
    }

    /// So much was sent under a limit.
    pub(super) fn take_room(&mut self, bytes: u64, turn: &mut ProcessTurn<'_>) {
        if let Some(limit) = self.pace.limit {
            let takes = Span(bytes.saturating_mul(1_000_000) / limit.max(1));
            self.free_at = turn.now + takes;
            turn.arm(Timer::Pace, takes);
        }
    }
}
