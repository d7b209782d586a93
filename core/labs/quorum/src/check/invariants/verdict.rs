//! Turns the state of the monitor into the verdict of an `expect` line.
//!
//! The runtime asks whether an invariant holds, and then whether that is vacuous. An invariant that
//! the end of the run left undecided answers yes to both, which makes it *untested*.

use super::{QuorumInvariant, QuorumMonitor};
use crate::Process;
use crate::check::metrics::QuorumMetrics;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::{
    CheckInput, ClusterView, Coverage, Invariant, InvariantKind, Unsettled,
};

impl QuorumInvariant {
    /// Whether this is the durability invariant, and it holds only because the checker has not yet
    /// counted the corrupt records of running nodes.
    fn is_undermined_by_corruption(
        self,
        input: CheckInput<'_, QuorumMonitor, QuorumMetrics>,
    ) -> bool {
        let checker = &input.monitor.checker;
        self == Self::Durability
            && checker.holds(self)
            && checker.coverage.excused_lost_writes == 0
            && checker.has_write_only_in_memory()
    }

    /// The reason why the run has not exercised the invariant, if it has not.
    fn vacuous_reason(
        self,
        input: CheckInput<'_, QuorumMonitor, QuorumMetrics>,
    ) -> Option<&'static str> {
        if self.is_undermined_by_corruption(input) {
            return Some("disk faults destroyed every acknowledged copy of a write");
        }
        let interruption = input.monitor.interruption(self, input.now);
        interruption.or_else(|| input.monitor.checker.untested_reason(self))
    }
}

impl Invariant<Process> for QuorumInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            "quorum-intersection" => Self::ReadsLatestWrite,
            "no-lost-writes" => Self::Durability,
            "membership-converged" => Self::MembershipConverged,
            "converged" => Self::Converged,
            "no-resurrection" => Self::NoResurrection,
            _ => return None,
        })
    }

    fn kind(self) -> InvariantKind {
        match self {
            Self::MembershipConverged | Self::Converged => InvariantKind::State,
            Self::ReadsLatestWrite | Self::Durability | Self::NoResurrection => {
                InvariantKind::Safety
            }
        }
    }

    fn holds(self, input: CheckInput<'_, QuorumMonitor, QuorumMetrics>) -> bool {
        input.monitor.checker.holds(self) || input.monitor.interruption(self, input.now).is_some()
    }

    fn unsettled(
        self,
        input: CheckInput<'_, QuorumMonitor, QuorumMetrics>,
        cluster: ClusterView<'_, Process>,
    ) -> Option<Unsettled> {
        (self == Self::Converged && input.monitor.is_converging(cluster, input.now))
            .then_some(Unsettled::WorkInFlight)
    }

    fn coverage(self, input: CheckInput<'_, QuorumMonitor, QuorumMetrics>) -> Coverage {
        Coverage::from_gap(self.vacuous_reason(input))
    }

    fn describe(
        self,
        inputs: &[CheckInput<'_, QuorumMonitor, QuorumMetrics>],
        _: &NodeTable,
    ) -> String {
        // There is one input per cluster. Describe the first that fails, or else the first of all.
        let reported = inputs.iter().find(|input| !self.holds(**input)).or(inputs.first());
        let Some(input) = reported else { return String::new() };
        if self.is_undermined_by_corruption(*input) {
            return String::from("corruption destroyed the last stored copy of a write");
        }
        input.monitor.checker.summary(self)
    }

    /// The trace sequence number of the event that exposed the first violation, if any.
    fn evidence(self, inputs: &[CheckInput<'_, QuorumMonitor, QuorumMetrics>]) -> Vec<u32> {
        let violations = inputs.iter().flat_map(|input| input.monitor.checker.violations());
        violations.filter(|found| found.invariant == self).map(|found| found.seq).take(1).collect()
    }
}
