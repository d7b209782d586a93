//! Collects the replicas' responses to a read, on its coordinator.
//!
//! Replicas may disagree, so a read waits for R of them and merges what they hold. A response
//! carries `Siblings`: the replica's concurrent values of the key, with their causal context. A
//! replica is *stale* if the merge of all responses would change its state, and read repair then
//! sends it that merge.
//!
//! For example, with R = 2 of three replicas, n1 answers with an old value and n2 with the value
//! that superseded it. The quorum is reached, the merge holds only the new value, and n1 is stale.
//! If n3 later answers with the old value, it is stale too.

use super::version::Siblings;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Whether enough replicas have responded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum QuorumStatus {
    Pending = 0,
    Reached = 1,
    /// Too few replicas remain to reach the quorum.
    Unreachable = 2,
}

/// Collects the responses to one request. Responses after the quorum still count for read repair.
#[derive(Clone, Debug)]
pub struct QuorumTracker<V> {
    required: usize,
    replicas: BTreeMap<NodeId, Response<V>>,
}

/// The state that one replica returned for the key.
#[derive(Debug)]
pub struct ReplicaResponse<'t, V> {
    pub node: NodeId,
    pub siblings: &'t Siblings<V>,
}

#[derive(Clone, Debug)]
enum Response<V> {
    Pending,
    Value(Siblings<V>),
    Failed,
}

impl<V: Clone> QuorumTracker<V> {
    /// Waits for `required` of `replicas`.
    #[must_use]
    pub fn new(replicas: impl IntoIterator<Item = NodeId>, required: usize) -> Self {
        let replicas = replicas.into_iter().map(|node| (node, Response::Pending)).collect();
        Self { required, replicas }
    }

    /// Ignores duplicates and responses from nodes that were not contacted.
    pub fn record_response(&mut self, node: NodeId, siblings: Siblings<V>) -> QuorumStatus {
        self.record(node, Response::Value(siblings))
    }

    /// Records that a node rejected the request or is known to be down.
    pub fn record_failure(&mut self, node: NodeId) -> QuorumStatus {
        self.record(node, Response::Failed)
    }

    fn record(&mut self, node: NodeId, response: Response<V>) -> QuorumStatus {
        if let Some(slot @ Response::Pending) = self.replicas.get_mut(&node) {
            *slot = response;
        }
        self.status()
    }

    #[must_use]
    pub fn status(&self) -> QuorumStatus {
        let successes = self.responses().count();
        let pending =
            self.replicas.values().filter(|response| matches!(response, Response::Pending)).count();
        if successes >= self.required {
            QuorumStatus::Reached
        } else if successes + pending < self.required {
            QuorumStatus::Unreachable
        } else {
            QuorumStatus::Pending
        }
    }

    /// Replicas that have not responded.
    #[must_use]
    pub fn pending(&self) -> Vec<NodeId> {
        let pending =
            self.replicas.iter().filter(|(_, response)| matches!(response, Response::Pending));
        pending.map(|(node, _)| *node).collect()
    }

    /// The merge of all responses.
    #[must_use]
    pub fn merged(&self) -> Siblings<V> {
        let mut merged = Siblings::default();
        for response in self.responses() {
            merged.merge(response.siblings);
        }
        merged
    }

    /// Responders that need read repair with `merged()`.
    #[must_use]
    pub fn stale_replicas(&self) -> Vec<NodeId> {
        let merged = self.merged();
        // `merge` returns whether it changed anything.
        let is_stale = |siblings: &Siblings<V>| siblings.clone().merge(&merged);
        let stale = self.responses().filter(|response| is_stale(response.siblings));
        stale.map(|response| response.node).collect()
    }

    /// The successful responses.
    pub fn responses(&self) -> impl Iterator<Item = ReplicaResponse<'_, V>> {
        self.replicas.iter().filter_map(|(node, response)| match response {
            Response::Value(siblings) => Some(ReplicaResponse { node: *node, siblings }),
            Response::Pending | Response::Failed => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::replication::{Actor, VersionVector};
    use alloc::collections::{BTreeMap, BTreeSet};
    use shardlab_base::Rng;

    #[test]
    fn ignores_duplicate_and_unsolicited_responses() {
        let mut status_counts = [0; 3];
        for seed in 0..2_000 {
            let mut rng = Rng::derive(seed, /* stream */ 3);
            let (nodes, required) = (rng.between(1, 5) as u32, rng.between(1, 6) as usize);
            let mut tracker: QuorumTracker<u32> =
                QuorumTracker::new((0..nodes).map(NodeId), required);
            // Whether each node's first response was a success.
            let mut model: BTreeMap<u32, bool> = BTreeMap::new();
            for _ in 0..12 {
                // Only IDs below `nodes` were contacted. 60 % (600,000 ppm) of responses succeed.
                let (node, succeeds) = (rng.below(7) as u32, rng.bernoulli(600_000));
                if node < nodes {
                    model.entry(node).or_insert(succeeds);
                }
                let status = if succeeds {
                    tracker.record_response(NodeId(node), Siblings::default())
                } else {
                    tracker.record_failure(NodeId(node))
                };
                let successes = model.values().filter(|succeeds| **succeeds).count();
                let max_successes = nodes as usize - (model.len() - successes);
                let expected = match () {
                    () if successes >= required => QuorumStatus::Reached,
                    () if max_successes < required => QuorumStatus::Unreachable,
                    () => QuorumStatus::Pending,
                };
                assert_eq!(status, expected, "seed {seed}");
                assert_eq!(tracker.pending().len(), nodes as usize - model.len());
                status_counts[status as usize] += 1;
            }
        }
        assert!(status_counts.iter().all(|count| *count > 100), "{status_counts:?}");
    }

    #[test]
    fn read_repair_converges_stale_replicas() {
        let mut repaired = 0;
        for seed in 0..500 {
            let mut rng = Rng::derive(seed, /* stream */ 4);
            let mut replicas: Vec<Siblings<u32>> = alloc::vec![Siblings::default(); 3];
            let mut received_writes: Vec<BTreeSet<u32>> = alloc::vec![BTreeSet::new(); 3];
            for write in 0..rng.below(5) as u32 {
                // Each write has its own writer and an empty causal context, so all are concurrent.
                // A write reaches each replica with a probability of 50 % (500,000 ppm).
                let mut update = Siblings::default();
                update.write(&VersionVector::default(), Actor(u64::from(write)), write);
                for index in 0..3 {
                    if rng.bernoulli(500_000) {
                        replicas[index].merge(&update);
                        received_writes[index].insert(write);
                    }
                }
            }
            let mut tracker = QuorumTracker::new((0..3).map(NodeId), 2);
            for (index, replica) in replicas.iter().enumerate() {
                tracker.record_response(NodeId(index as u32), replica.clone());
            }
            let merged: BTreeSet<u32> = received_writes.iter().flatten().copied().collect();
            assert!(merged.iter().copied().eq(tracker.merged().sorted_values()));
            let expected_stale =
                (0..3).filter(|index| received_writes[*index as usize] != merged).map(NodeId);
            assert!(expected_stale.eq(tracker.stale_replicas()), "seed {seed}");
            for node in tracker.stale_replicas() {
                assert!(replicas[node.index()].merge(&tracker.merged()));
                repaired += 1;
            }
            assert!(replicas.iter().all(|replica| *replica == replicas[0]));
        }
        assert!(repaired > 100);
    }
}
