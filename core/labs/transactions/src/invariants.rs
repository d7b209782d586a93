//! Isolation and durability invariants, checked against the observed history regardless of the
//! configured level.
//!
//! Transactions come from scripted sessions, whose statements the scenario lists step by step, or
//! from workload clients, whose generated transactions an online checker examines.

use super::history::TransactionStatus;
use super::keywords::{DURABILITY_INVARIANT, INVARIANTS, STRICT_SERIALIZABLE};
use super::metrics::DatabaseMetrics;
use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::CheckInput;
use shardlab_runtime::lab::Invariant;
pub use shardlab_runtime::lab::NoMonitor;

/// An index into `keywords::INVARIANTS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatabaseInvariant(usize);

type Observed<'p> = CheckInput<'p, NoMonitor, DatabaseMetrics>;

impl DatabaseInvariant {
    fn scenario_keyword(self) -> &'static str {
        let (keyword, _help) = INVARIANTS[self.0];
        keyword
    }

    /// Whether this is the durability invariant; all others are isolation levels.
    fn is_durability(self) -> bool {
        self.scenario_keyword() == DURABILITY_INVARIANT
    }

    /// The sequence number of the trace event that revealed a violation.
    fn violated_at(self, observed: Observed<'_>) -> Option<u32> {
        let keyword = self.scenario_keyword();
        observed.metrics.violations.iter().find(|(level, _)| *level == keyword).map(|(_, seq)| *seq)
    }
}

impl Invariant<Process> for DatabaseInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        INVARIANTS.iter().position(|(name, _)| *name == keyword).map(Self)
    }

    fn is_checked_at_end(self) -> bool {
        false
    }

    fn holds(self, observed: Observed<'_>) -> bool {
        self.violated_at(observed).is_none()
    }

    /// The reason why the run has not exercised the invariant, so that a pass proves nothing.
    fn vacuous_reason(self, observed: Observed<'_>) -> Option<&'static str> {
        if self.is_durability() {
            // The first boot starts one epoch, and every restart or failover starts another.
            let reason = match observed.metrics.is_down {
                true => Some("the database has not recovered from its crash"),
                false => (observed.metrics.history.epoch_count < 2)
                    .then_some("the database never restarted or failed over"),
            };
            return reason.filter(|_| self.holds(observed));
        }
        if observed.metrics.workload.committed > 0 {
            if self.scenario_keyword() == STRICT_SERIALIZABLE && self.holds(observed) {
                return Some(
                    "real-time order is checked only for scripted sessions, not for workload \
                     clients",
                );
            }
            let is_over_budget =
                observed.metrics.checker.exceeded_max_checks() && self.holds(observed);
            // The `drift` metric compares the actual sum of all rows with the expected sum.
            return is_over_budget.then_some(
                "the online checker exhausted its budget; use `drift` to detect lost updates",
            );
        }
        let transactions = observed.metrics.history.transactions.iter();
        let committed = transactions.filter(|it| it.status == TransactionStatus::Committed);
        let Some(first_commit_step) = committed.clone().filter_map(|it| it.end_step).min() else {
            return Some("no transaction was committed");
        };
        let all_concurrent = self.scenario_keyword() == STRICT_SERIALIZABLE
            && committed.clone().all(|it| it.start_step <= first_commit_step);
        (all_concurrent && self.holds(observed))
            .then_some("no transaction began after another had committed")
    }

    fn describe(self, clusters: &[Observed<'_>], _: &NodeTable) -> String {
        if self.is_durability() {
            let lost = clusters.iter().flat_map(|observed| &observed.metrics.history.lost_rows);
            let lost: Vec<&str> = lost.map(|row| &**row).collect();
            return match lost.as_slice() {
                [] => String::from("nothing lost"),
                rows => format!("lost: {}", rows.join(", ")),
            };
        }
        let findings = clusters.iter().flat_map(|observed| &observed.metrics.verdict.findings);
        let mut descriptions: Vec<String> = Vec::new();
        for finding in findings.map(super::verdict::AnomalyFinding::text) {
            if !descriptions.contains(&finding) {
                descriptions.push(finding);
            }
        }
        if self.scenario_keyword() == STRICT_SERIALIZABLE {
            descriptions.extend(
                clusters.iter().find_map(|observed| {
                    observed.metrics.verdict.realtime_cycle_description.clone()
                }),
            );
        }
        if descriptions.is_empty() { String::from("no anomaly") } else { descriptions.join("; ") }
    }

    fn evidence(self, clusters: &[Observed<'_>]) -> Vec<u32> {
        clusters.iter().filter_map(|observed| self.violated_at(*observed)).collect()
    }
}
