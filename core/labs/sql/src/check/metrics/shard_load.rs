//! The load on the shards from all sources, excluding the first workload's set-up.
//!
//! Requests are counted as gateways send them, so retransmissions must be left out. The calls of a
//! task have ascending IDs, which makes a call new only if it exceeds the task's latest. To bound
//! the memory for that, tasks are kept in a young and an old generation, and the old one is dropped
//! when the young one is full.
//!
//! For example, if a task sends the calls 1, 2, 1 and 3, the second 1 is a retransmission, and
//! three requests are counted.

use crate::system::message::{CallId, ShardCall, ShardReply};
use crate::system::service::AppliedCall;
use alloc::collections::BTreeMap;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_sql::shard::ShardRequest::{Modify, Probe, Run, Write};

const TASKS_PER_GENERATION: usize = 1_024;

/// Counts of the requests, written rows and memory hits of a cluster's shards.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShardLoad {
    rows_written: u64,
    /// The reads and writes of rows that each shard was sent. Locks and commits do not count.
    requests: BTreeMap<u16, u64>,
    /// The latest call of each task in the young generation, by task ID.
    young_tasks: BTreeMap<u64, CallId>,
    /// The same for the old generation.
    old_tasks: BTreeMap<u64, CallId>,
    /// Whether a workload has finished its set-up.
    has_traffic: bool,
    memory_lookups: u64,
    memory_hits: u64,
}

impl ShardLoad {
    /// Forgets the load of the set-up, which would hide the skew of the traffic.
    pub(super) fn on_traffic_started(&mut self) {
        if !self.has_traffic {
            *self = Self { has_traffic: true, ..Self::default() };
        }
    }

    pub(super) fn on_sent(&mut self, call: &ShardCall) {
        let (young, old) = (&mut self.young_tasks, &mut self.old_tasks);
        let latest = young.get(&call.id.task).or(old.get(&call.id.task)).copied();
        let is_new = latest.is_none_or(|latest| latest < call.id);
        if is_new && matches!(call.request, Run { .. } | Probe { .. } | Write { .. } | Modify(_)) {
            *self.requests.entry(call.shard.0).or_default() += 1;
        }
        young.insert(call.id.task, call.id.max(latest.unwrap_or_default()));
        if young.len() == TASKS_PER_GENERATION {
            *old = core::mem::take(young);
        }
    }

    pub(super) fn on_applied(&mut self, applied: &AppliedCall) {
        // The second phase of the set-up's last commit may end after the traffic has started.
        if !(self.has_traffic && applied.call.is_setup) {
            self.rows_written += applied.effects.changes.len() as u64;
        }
    }

    pub(super) fn on_reply(&mut self, reply: &ShardReply) {
        self.memory_lookups += u64::from(reply.memory_hit.is_some());
        self.memory_hits += u64::from(reply.memory_hit == Some(true));
    }

    pub(crate) fn memory_misses(&self) -> u64 {
        self.memory_lookups - self.memory_hits
    }

    pub(crate) fn get(&self, keyword: &str) -> Option<Number> {
        Some(match keyword {
            "rows-written" => Number::count(self.rows_written),
            "hottest-shard-share" => Number::fraction(fraction_millionths(
                *self.requests.values().max()?,
                self.requests.values().sum(),
            )),
            "memory-hit-rate" if self.memory_lookups > 0 => {
                Number::fraction(fraction_millionths(self.memory_hits, self.memory_lookups))
            }
            _ => return None,
        })
    }
}
