//! Finds deadlocks for the metrics and the UI. The crate root defines the terms.
//!
//! Each shard knows only its own lock waits, so none of them can see a deadlock (`lock_wait.rs`).
//! This module combines the trace events of all shards into one *waits-for graph*, with an edge
//! from each waiting attempt to the holder of its lock. A deadlock is a cycle in that graph.
//!
//! For example, A waits for B on n2. When B then starts to wait for A on n1, a path already leads
//! from the holder A to the waiter B, so the new edge closes a cycle.

use crate::system::message::{AttemptId, BankEventKind};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// An edge of the waits-for graph.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LockWait {
    pub(crate) waiter: AttemptId,
    pub(crate) holder: AttemptId,
}

/// The global waits-for graph. Used for metrics only; no node can see it.
#[derive(Clone, Debug, Default)]
pub(crate) struct WaitsForGraph {
    /// Maps a waiter and shard to the lock holder.
    edges: BTreeMap<(AttemptId, NodeId), AttemptId>,
    /// Number of deadlocks; `None` if no transfer ever waited.
    pub(crate) deadlock_count: Option<u64>,
}

impl WaitsForGraph {
    /// Updates the graph for an event that `shard` emitted about `txn`.
    pub(crate) fn observe(&mut self, txn: AttemptId, shard: NodeId, kind: &BankEventKind) {
        match kind {
            BankEventKind::LockWait(holder) => {
                // If `txn` already waits for the holder through another shard, any deadlock between
                // them has been counted.
                let closes_cycle = self.has_path(*holder, txn) && !self.has_path(txn, *holder);
                self.edges.insert((txn, shard), *holder);
                *self.deadlock_count.get_or_insert(0) += u64::from(closes_cycle);
            }
            BankEventKind::Prepared | BankEventKind::Rejected(_) => {
                self.edges.remove(&(txn, shard));
            }
            // A decided attempt waits no longer, but holds each lock until its shard finishes it.
            BankEventKind::Decided { .. } => self.edges.retain(|(waiter, _), _| *waiter != txn),
            BankEventKind::Applied { .. } | BankEventKind::Aborted => {
                self.edges.retain(|(waiter, edge_shard), holder| {
                    let is_released = *holder == txn && *edge_shard == shard;
                    *waiter != txn && !is_released
                });
            }
            _ => {}
        }
    }

    /// Forgets the waits on a shard that has lost its queue in a crash or failover.
    pub(crate) fn remove_shard(&mut self, shard: NodeId) {
        self.edges.retain(|(_, edge_shard), _| *edge_shard != shard);
    }

    pub(crate) fn is_waiting(&self, txn: AttemptId, shard: NodeId) -> bool {
        self.edges.contains_key(&(txn, shard))
    }

    /// Whether `from` waits for `to`, directly or indirectly. This is a breadth-first search.
    fn has_path(&self, from: AttemptId, to: AttemptId) -> bool {
        let (mut reached, mut index) = (Vec::from([from]), 0);
        while let Some(next) = reached.get(index).copied() {
            for ((waiter, _), holder) in self.edges.iter() {
                if *waiter == next && !reached.contains(holder) {
                    reached.push(*holder);
                }
            }
            index += 1;
        }
        reached.contains(&to)
    }

    /// One edge of a current cycle, if there is any.
    pub(crate) fn deadlock(&self) -> Option<LockWait> {
        let mut waits =
            self.edges.iter().map(|(&(waiter, _), &holder)| LockWait { waiter, holder });
        waits.find(|wait| self.has_path(wait.holder, wait.waiter))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: AttemptId = AttemptId { client: 1, attempt: 1 };
    const B: AttemptId = AttemptId { client: 2, attempt: 1 };

    #[test]
    fn deadlock_across_three_shards_counts_once() {
        let mut graph = WaitsForGraph::default();
        graph.observe(A, NodeId(1), &BankEventKind::LockWait(B));
        graph.observe(B, NodeId(2), &BankEventKind::LockWait(A));
        graph.observe(B, NodeId(3), &BankEventKind::LockWait(A));
        assert_eq!(graph.deadlock_count, Some(1));
    }

    #[test]
    fn wait_lasts_until_its_own_shard_releases_the_lock() {
        let mut graph = WaitsForGraph::default();
        graph.observe(A, NodeId(1), &BankEventKind::LockWait(B));
        graph.observe(B, NodeId(0), &BankEventKind::Decided { commit: false });
        graph.observe(B, NodeId(2), &BankEventKind::Aborted);
        assert!(graph.is_waiting(A, NodeId(1)));
        graph.observe(B, NodeId(1), &BankEventKind::Aborted);
        assert!(!graph.is_waiting(A, NodeId(1)));
    }
}
