//! Checks that a gateway's rounds to each shard could have run on `size` connections.
//!
//! A round needs a connection from its start until it is answered or times out. The checker ignores
//! the pool's own accounts, and assigns the rounds to as few connections as their overlap allows.
//!
//! For example, rounds from 0 to 5 ms and from 6 to 9 ms fit on one connection, and a third from 4
//! to 7 ms needs another. The module `limits` defines *round*.

use super::{INVARIANT, QueuedTask};
use crate::limits::LimitEvent;
use crate::{Observation, Observer, Status, StatusLine, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::{format, vec, vec::Vec};
use core::ops::Range;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;

/// Checks `bounded-connections`, and measures the open connections and the waits for them.
#[derive(Clone, Debug, Default)]
pub(super) struct PoolObserver {
    size: u64,
    /// The highest number of open connections, by shard and then by gateway.
    open: BTreeMap<u16, BTreeMap<NodeId, u64>>,
    /// For each gateway and shard, the time at which each connection of an optimal schedule became
    /// free.
    schedules: BTreeMap<(NodeId, u16), Vec<Time>>,
    served: u64,
    waits: u64,
    /// When each task that is still waiting was first seen in its queue.
    queued_since: BTreeMap<QueuedTask, Time>,
    longest_wait: Duration,
    violation: Option<Verdict>,
}

impl PoolObserver {
    pub(super) fn new(size: u64) -> Self {
        Self { size, ..Self::default() }
    }

    /// Assigns a round to the connection that became free last before its start, or to a new one.
    /// Rounds arrive in the order of their ends, for which this best fit needs the fewest
    /// connections.
    fn on_served(&mut self, meta: EventMeta, shard: u16, period: &Range<Time>) {
        self.served += 1;
        let free_at = self.schedules.entry((meta.node, shard)).or_default();
        match free_at.iter_mut().filter(|time| **time <= period.start).max() {
            Some(best_fit) => *best_fit = period.end,
            None => free_at.push(period.end),
        }
        if free_at.len() as u64 > self.size && self.violation.is_none() {
            let text = format!(
                "{} statements ran on s{shard} at once, from a pool of {}",
                free_at.len(),
                self.size
            );
            self.violation = Some(Verdict::Violated(text, meta.seq));
        }
    }

    /// The longest wait. An unfinished one counts with its age, so that a stuck pool does not seem
    /// fast.
    fn peak_wait(&self, now: Time) -> Duration {
        let ages = self.queued_since.values().map(|start| now.since(*start));
        ages.fold(self.longest_wait, Duration::max)
    }

    fn connections_by_shard(&self) -> impl Iterator<Item = u64> {
        self.open.values().map(|gateways| gateways.values().sum())
    }

    fn on_queues(&mut self, queued: &[QueuedTask], now: Time) {
        // A crash of the gateway ends its waits without an event.
        self.longest_wait = self.peak_wait(now);
        let start_of = |task| self.queued_since.get(&task).copied().unwrap_or(now);
        self.queued_since = queued.iter().map(|&task| (task, start_of(task))).collect();
    }
}

impl Observer for PoolObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        let event = match observation {
            Observation::Own(event) => event,
            Observation::Cluster(state) => return self.on_queues(state.queued_tasks, meta.at),
            _ => return,
        };
        match event.get() {
            Some(LimitEvent::Served { accesses, period }) => {
                // A round's read and write of one shard share a connection.
                let shards: BTreeSet<u16> = accesses.iter().map(|access| access.shard).collect();
                for shard in shards {
                    self.on_served(meta, shard, period);
                }
            }
            Some(LimitEvent::Connected { shard, count }) => {
                // A gateway that has restarted counts from one again.
                let peak = self.open.entry(*shard).or_default().entry(meta.node).or_default();
                *peak = (*peak).max(*count);
            }
            Some(LimitEvent::Waited(time)) => {
                self.waits += 1;
                self.longest_wait = self.longest_wait.max(*time);
            }
            _ => {}
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(match keyword {
            "pooled-connections" => Number::count(self.connections_by_shard().sum()),
            "connections-per-shard" => Number::count(self.connections_by_shard().max()?),
            "pool-wait" => Number::time(self.peak_wait(now).0),
            _ => return None,
        })
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        (keyword == INVARIANT).then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.served == 0 => Verdict::Untested("no statement used the pool"),
            // A pool that made nobody wait has not shown that it can enforce its size.
            None if self.waits == 0 => Verdict::Untested("no statement had to wait for the pool"),
            None => {
                let requests = pluralize(self.served, "shard request");
                Verdict::Holds(format!("{requests} fit in the pools"))
            }
        })
    }

    fn status(&self, now: Time) -> Status {
        vec![
            StatusLine::new("Connections", self.connections_by_shard().sum::<u64>().to_string()),
            StatusLine::new("Waits", self.waits.to_string()),
            StatusLine::new("Longest wait", Number::time(self.peak_wait(now).0).format()),
        ]
    }
}
