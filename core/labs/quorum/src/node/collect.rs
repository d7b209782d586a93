//! Tombstone garbage collection.
//!
//! A replica purges an expired tombstone once every replica confirms having held it for the grace
//! period, so that no older value is stored or in flight. With hints enabled, every node must also
//! confirm that it holds no hint for the key and sent none during the grace period, because an
//! `ANY` write can pass through any node. Batches rotate so that an unconfirmed tombstone cannot
//! block others. Repair never copies an expired tombstone to a node without the key. Cassandra
//! instead relies on operators repairing within the grace period; a longer outage can resurrect
//! data there.
//!
//! Tombstones accumulate while a node is down or takes longer than a GC interval to reply, since
//! stale confirmations are discarded. The grace period must exceed the maximum message delay: a
//! duplicate put that arrives after the purge is accepted and violates the invariants.

use super::Node;
use crate::machine::ProcessTurn;
use crate::message::{Message, NOBODY, Note, Timer, Why, Write};
use crate::record::{Record, is_dead};
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Bound;
use shardlab_base::{NodeId, Span};
use shardlab_storage::{Engine, Key};

const AT_ONCE: usize = 32;
const EVERY_MIN: Span = Span::millis(250);

/// A tombstone awaiting confirmations.
#[derive(Clone, Debug)]
pub(super) struct Confirming {
    record: Record,
    waiting: Vec<NodeId>,
}

impl Node {
    pub(super) fn arm_collect(&self, turn: &mut ProcessTurn<'_>) {
        let every = Span(self.config.spec.grace.0 / 4).max(EVERY_MIN);
        turn.arm(Timer::Collect, every);
    }

    /// Requests confirmations for the next batch of expired tombstones.
    pub(super) fn collect(&mut self, turn: &mut ProcessTurn<'_>) {
        self.arm_collect(turn);
        // Unconfirmed tombstones start over.
        self.confirming.clear();
        let (grace, wall) = (self.config.spec.grace, turn.wall);
        let dead = self.records.iter().filter(|record| is_dead(&record.cells));
        let places: Vec<u64> = dead.map(|record| record.key.position()).collect();
        // Records iterate in ring order, so `positions` is sorted.
        self.dead.retain(|place, _| places.binary_search(place).is_ok());
        self.sent.retain(|_, at| turn.now.since(*at) <= grace);
        for place in places {
            self.dead.entry(place).or_insert(turn.now);
        }
        let is_due = |record: &&Record| record.is_past(grace, wall) && self.is_old(record, turn);
        // Resume at the cursor and wrap around.
        let after = self.confirm_after.as_ref();
        let behind = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let before = after.map(|key| self.records.scan((Bound::Unbounded, Bound::Included(key))));
        let around = self.records.scan(behind).chain(before.into_iter().flatten());
        let past: Vec<Record> = around.filter(is_due).take(AT_ONCE).cloned().collect();
        self.confirm_after = past.last().map(|record| record.key.clone());
        for record in past {
            if !self.is_free_of_hints(&record, turn) {
                // Never purge in the step that rewrites the key's hints.
                continue;
            }
            let mut waiting: Vec<NodeId> = match self.config.spec.hints {
                true => self.config.layout.nodes().collect(),
                false => self.config.layout.preference(&record.key).homes,
            };
            waiting.retain(|home| *home != turn.id);
            let token = self.next_token();
            for &home in &waiting {
                let (record, why, nobody) = (record.clone(), Why::Confirm, NOBODY);
                let record = Box::new(record);
                turn.send(home, Message::Replicate { token, record, why, home: nobody });
            }
            let alone = waiting.is_empty();
            self.confirming.insert(token, Confirming { record, waiting });
            if alone {
                // One record write per step: a second could be overtaken by a later step's.
                self.forget(token, turn);
                return;
            }
        }
    }

    /// Whether this node has held the tombstone long enough that nothing it sent before the delete
    /// is still in flight.
    fn is_old(&self, record: &Record, turn: &ProcessTurn<'_>) -> bool {
        let since = self.dead.get(&record.key.position());
        since.is_some_and(|since| turn.now.since(*since) > self.config.spec.grace)
    }

    /// Whether a peer may purge the tombstone: this node has no hint for the key and, if a replica,
    /// has held the tombstone for the grace period or purged it.
    pub(super) fn confirms(&mut self, record: &Record, turn: &mut ProcessTurn<'_>) -> bool {
        // Rebuild pages with older values may be in flight.
        if !self.is_whole(&record.key) {
            return false;
        }
        let is_home = self.config.layout.preference(&record.key).homes.contains(&turn.id);
        // One record write per step, before any hint writes.
        if is_home && self.take_in(record, Why::Repair, turn) {
            return false;
        }
        if !self.is_free_of_hints(record, turn) {
            return false;
        }
        if !is_home {
            return true;
        }
        match self.records.get(&record.key) {
            None => record.is_past(self.config.spec.grace, turn.wall),
            // A value that survived the merge is not shadowed by the tombstone.
            Some(own) => !is_dead(&own.cells) || self.is_old(own, turn),
        }
    }

    pub(super) fn confirmed(&mut self, from: NodeId, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(confirming) = self.confirming.get_mut(&token) else { return };
        confirming.waiting.retain(|home| *home != from);
        if confirming.waiting.is_empty() {
            self.forget(token, turn);
        }
    }

    fn forget(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(Confirming { record, .. }) = self.confirming.remove(&token) else { return };
        let key: Key = record.key.clone();
        // The key may have been rewritten meanwhile.
        if self.records.get(&key) != Some(&record) {
            return;
        }
        self.records.take(&key);
        self.save(Write::Forget(Box::new(key)), turn);
        turn.note(Note::Collected(record));
    }
}
