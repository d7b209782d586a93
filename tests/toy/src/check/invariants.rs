//! Checks mutual exclusion: at most one node holds the token.
//!
//! The check has two parts, as in most labs. The *monitor* counts the holders after each of the
//! lab's trace events, and remembers the first violation. The *invariant* turns that record into
//! the verdict of `expect one-token`. A crashed node counts as a holder if its disk says so,
//! because it will resume with the token.

use super::metrics::TokenMetrics;
use crate::system::machine::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{
    CheckInput, ClusterView, Coverage, EventMeta, MonitorResult, Observation,
};
use shardlab_runtime::lab::{Invariant, InvariantKind};
use shardlab_runtime::metric::CommonMetrics;

/// Watches one ring during a run.
#[derive(Clone, Debug, Default)]
pub struct TokenMonitor {
    /// Peak number of simultaneous token holders.
    max_holders: usize,
    /// Sequence number of the first trace event after which two nodes held the token.
    violation_seq: Option<u32>,
}

impl Monitor<Process> for TokenMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        cluster: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        // Check only after a `TokenEvent`, not after other observations such as timers or faults.
        let Observation::Lab(_) = observation else { return MonitorResult::default() };
        let has_token = |node: &_| match cluster.machine(*node) {
            Some(machine) => machine.has_token(),
            None => cluster.durable(*node).is_some_and(|state| state.has_token),
        };
        let count = cluster.nodes().filter(has_token).count();
        self.max_holders = self.max_holders.max(count);
        let violated = count > 1 && self.violation_seq.is_none();
        if violated {
            self.violation_seq = Some(meta.seq);
        }
        MonitorResult { violated, metrics_changed: false }
    }
}

/// A property that a scenario can `expect` of a ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TokenInvariant {
    OneToken,
}

type TokenCheckInput<'p> = CheckInput<'p, TokenMonitor, TokenMetrics>;

impl Invariant<Process> for TokenInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        (keyword == "one-token").then_some(Self::OneToken)
    }

    fn kind(self) -> InvariantKind {
        InvariantKind::Safety
    }

    fn holds(self, input: TokenCheckInput<'_>) -> bool {
        input.monitor.violation_seq.is_none()
    }

    fn coverage(self, input: TokenCheckInput<'_>) -> Coverage {
        Coverage::from_gap((input.metrics.passes == 0).then_some("the token was never passed"))
    }

    fn describe(self, inputs: &[TokenCheckInput<'_>], _: &NodeTable) -> String {
        let max_holders = inputs.iter().map(|input| input.monitor.max_holders).max().unwrap_or(0);
        format!("peak token holders: {max_holders}")
    }

    fn evidence(self, inputs: &[TokenCheckInput<'_>]) -> Vec<u32> {
        inputs.iter().filter_map(|input| input.monitor.violation_seq).collect()
    }
}
