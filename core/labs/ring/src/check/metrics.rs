//! Per-cluster metrics derived from trace events.
//!
//! `common.ledger` tracks which nodes hold each key, to count lost and unavailable keys.
//! `common.membership` records whether a node that joined or left is a member now.

use crate::system::map::TopologyTask;
use crate::system::message::RingEvent;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::MetricsCollector;
use shardlab_runtime::metric::CommonMetrics;
use shardlab_storage::{Item, Key};

/// The close-up names the source of each copy, but only in a small cluster.
const MAX_TRACKED_COPIES: usize = 128;

/// The two ends of a stream of keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamRoute {
    pub source: NodeId,
    pub destination: NodeId,
}

/// The data that one change of the placement has moved, over all attempts at that change.
#[derive(Clone, Debug, Default)]
pub(crate) struct Migration {
    /// The copies of keys that have arrived by each route.
    pub(crate) moved_copies: BTreeMap<StreamRoute, u64>,
    pub(crate) joiners: Vec<NodeId>,
    pub(crate) completed_at: Option<Time>,
    /// The sender of each of the first copies, by key and destination.
    sources: BTreeMap<(Key, NodeId), NodeId>,
}

impl Migration {
    fn record_batch(&mut self, route: StreamRoute, items: &[Item]) {
        *self.moved_copies.entry(route).or_default() += items.len() as u64;
        for item in items.iter().take(MAX_TRACKED_COPIES - self.sources.len()) {
            self.sources.insert((item.key.clone(), route.destination), route.source);
        }
    }

    /// The node that sent `key` to `destination`. A large change reports none, because a partial
    /// record would suggest that the other keys had stayed.
    pub(crate) fn source_of(&self, key: &Key, destination: NodeId) -> Option<NodeId> {
        let source = self.sources.get(&(key.clone(), destination))?;
        (self.sources.len() < MAX_TRACKED_COPIES).then_some(*source)
    }
}

/// The counters behind one cluster's metrics, which `keywords::METRICS` describes. The runtime
/// computes the rest of that list from the ledger.
#[derive(Clone, Debug, Default)]
pub struct RingMetrics {
    pub joins: u64,
    pub leaves: u64,
    /// Completed splits, merges and moves of partitions in the placement table.
    pub partition_edits: u64,
    /// Keys streamed, by source and destination.
    pub streamed_keys: Rc<BTreeMap<StreamRoute, u32>>,
    /// The last task to start, which tells a migration's batches from a catch-up's.
    latest_task: Option<TopologyTask>,
    pub(crate) latest_migration: Rc<Migration>,
}

impl RingMetrics {
    fn track_migration(&mut self, node: NodeId, at: Time, event: &RingEvent) {
        let is_complete = self.latest_migration.completed_at.is_some();
        let is_migrating =
            self.latest_task.as_ref().is_some_and(|task| *task != TopologyTask::CatchUp);
        match event {
            RingEvent::TaskStarted(task) if *task != TopologyTask::CatchUp => {
                if is_complete {
                    self.latest_migration = Rc::default();
                }
                if let TopologyTask::Join { node: joiner, .. } = task
                    && !self.latest_migration.joiners.contains(joiner)
                {
                    Rc::make_mut(&mut self.latest_migration).joiners.push(*joiner);
                }
            }
            RingEvent::BatchStored(batch) if is_migrating && !is_complete && batch.from != node => {
                let route = StreamRoute { source: batch.from, destination: node };
                Rc::make_mut(&mut self.latest_migration).record_batch(route, &batch.items);
            }
            RingEvent::TaskCompleted(task) if *task != TopologyTask::CatchUp => {
                Rc::make_mut(&mut self.latest_migration).completed_at = Some(at);
            }
            _ => {}
        }
    }
}

impl MetricsCollector for RingMetrics {
    type Event = RingEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &RingEvent,
        common: &mut CommonMetrics,
    ) {
        self.track_migration(node, at, event);
        match event {
            RingEvent::Stored(item) => {
                common.ledger.record_versioned_replica(node, item, at);
                common.stored_writes.push(Item::clone(item));
            }
            RingEvent::BatchStored(batch) => {
                // A catch-up only brings returning members up to date; its keys are not "moved".
                let is_migration = self.latest_task != Some(TopologyTask::CatchUp);
                for item in &batch.items {
                    common.ledger.record_transfer(node, item, is_migration, at);
                    common.stored_writes.push(Item::clone(item));
                }
                let streamed_keys = Rc::make_mut(&mut self.streamed_keys);
                let route = StreamRoute { source: batch.from, destination: node };
                let count = streamed_keys.entry(route).or_default();
                *count = count.saturating_add(batch.items.len() as u32);
                common.series.bucket_mut(at).moved_bytes += batch.bytes();
            }
            RingEvent::KeysDropped(keys) => {
                for key in keys.iter() {
                    common.ledger.drop_key(node, key, at);
                }
            }
            RingEvent::TaskStarted(task) => {
                if let TopologyTask::Join { node, .. } = task {
                    // A joining node becomes a member only when the task completes.
                    common.membership.insert(*node, false);
                }
                if *task != TopologyTask::CatchUp {
                    common.ledger.begin_rebalance();
                }
                self.latest_task = Some(task.clone());
            }
            RingEvent::TaskCompleted(task) => {
                common.last_rebalance_seq = Some(seq);
                match task {
                    TopologyTask::Join { node, weight } => {
                        self.joins += 1;
                        common.membership.insert(*node, true);
                        common.weights.insert(*node, *weight);
                    }
                    TopologyTask::Weight { node, weight } => {
                        common.weights.insert(*node, *weight);
                    }
                    TopologyTask::Leave(node) => {
                        self.leaves += 1;
                        common.membership.insert(*node, false);
                    }
                    // `node` is a failed member that was removed and its data re-replicated.
                    TopologyTask::RemoveFailed(node) => {
                        common.membership.insert(*node, false);
                    }
                    TopologyTask::Edit(_) => self.partition_edits += 1,
                    TopologyTask::CatchUp | TopologyTask::Group(_) => {}
                }
            }
            RingEvent::StreamStarted { .. }
            | RingEvent::TaskBlocked { .. }
            | RingEvent::Suspected(_)
            | RingEvent::ClusterMapLost
            | RingEvent::Recovered(_) => {}
        }
    }

    /// The sequence number of the trace event that best explains the metric `name`.
    fn evidence(&self, name: &str, common: &CommonMetrics) -> Option<u32> {
        match name {
            "lost" => common.first_lost_seq,
            "unavailable" | "unavailable-time" => common.first_unavailable_seq,
            // `load-cv` is the coefficient of variation of the nodes' load.
            "moved" | "moved-keys" | "moved-bytes" | "copied" | "joins" | "leaves" | "edits"
            | "balance" | "load-cv" => common.last_rebalance_seq,
            _ => None,
        }
    }

    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |metric: fn(&Self) -> u64| -> u64 { clusters.clone().map(metric).sum() };
        Some(match name {
            "joins" => Number::count(sum(|metrics| metrics.joins)),
            "leaves" => Number::count(sum(|metrics| metrics.leaves)),
            "edits" => Number::count(sum(|metrics| metrics.partition_edits)),
            _ => return None,
        })
    }
}
