//! The invariants of a database: one for each isolation level, and one for durability. They are
//! checked against the observed history, regardless of the configured level. The crate root defines
//! the terms.
//!
//! `DatabaseMetrics` records violations as they occur, and the runtime calls this module to turn
//! them into verdicts. An invariant is reported as untested if nothing in the run could have
//! violated it. For example, transactions that share no row are serializable at every level, and so
//! prove nothing.

use super::history::{TransactionStatus, TxnRecord};
use super::history_cut::Unchecked;
use super::metrics::DatabaseMetrics;
use super::verdict::{AnomalyFinding, has_conflict};
use crate::Process;
use crate::language::keywords::{DURABILITY_INVARIANT, INVARIANTS, STRICT_SERIALIZABLE};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::CheckInput;
pub use shardlab_runtime::lab::NoMonitor;
use shardlab_runtime::lab::{Coverage, Invariant, InvariantKind};

/// An isolation level or durability, identified by its index in `keywords::INVARIANTS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatabaseInvariant(usize);

/// What was recorded about one database. This lab needs no monitor, because its metrics do the
/// checking.
type Observed<'p> = CheckInput<'p, NoMonitor, DatabaseMetrics>;

impl DatabaseInvariant {
    fn scenario_keyword(self) -> &'static str {
        INVARIANTS[self.0].keyword
    }

    /// Whether this is the durability invariant; all others are isolation levels.
    fn is_durability(self) -> bool {
        self.scenario_keyword() == DURABILITY_INVARIANT
    }

    /// The sequence number of the trace event that revealed a violation.
    fn violated_at(self, observed: Observed<'_>) -> Option<u32> {
        let keyword = self.scenario_keyword();
        observed.metrics.violation_of(keyword).map(|violation| violation.seq)
    }
}

fn durability_untested_reason(metrics: &DatabaseMetrics) -> Option<&'static str> {
    if metrics.is_down {
        Some("the database has not recovered from its crash or the loss of its leader")
    } else if metrics.lacks_intact_majority() {
        Some(
            "at least half of the disks are damaged, and no restart has tried to recover from them",
        )
    } else if metrics.history.epoch_count < 2 {
        // The first boot starts one epoch, and every restart or failover starts another.
        Some("the database never restarted or failed over")
    } else {
        (!metrics.has_reopened_after_write)
            .then_some("no write was committed before a restart or failover")
    }
}

/// Why the absence of anomalies does not show that `level` holds; `None` if it does.
fn isolation_untested_reason(
    level: &'static str,
    metrics: &DatabaseMetrics,
) -> Option<&'static str> {
    let transactions = metrics.history.transactions.iter();
    let committed = transactions.filter(|txn| txn.status == TransactionStatus::Committed);
    let first_commit_step = committed.clone().filter_map(|txn| txn.end_step).min();
    let mut forgotten_sessions = metrics.history.forgotten.sessions.values();
    let has_forgotten_commit = forgotten_sessions.any(|session| session.commits > 0);
    let begins_after_commit = |txn: &TxnRecord| {
        has_forgotten_commit || first_commit_step.is_some_and(|step| txn.answered_at_start > step)
    };
    if first_commit_step.is_none() && !has_forgotten_commit && metrics.workload.committed == 0 {
        Some("no transaction was committed")
    } else if metrics.has_workload && level == STRICT_SERIALIZABLE {
        Some("real-time order is checked only for scripted sessions, not for workload clients")
    } else if let Some(reason) = metrics.incomplete_check_reason(level) {
        Some(reason)
    } else if metrics.has_workload {
        (!metrics.checker.has_dependency).then_some("no committed transaction depended on another")
    } else if level == STRICT_SERIALIZABLE && !committed.clone().any(begins_after_commit) {
        Some("no transaction began after another had committed")
    } else {
        (!has_conflict(&metrics.history)).then_some(
            "no committed transaction shared a row with another where at least one of them wrote \
             it; a transaction that did not commit counts only if it had to wait, lost a conflict \
             or wrote the row first",
        )
    }
}

/// Names the rows that were lost, or else says how many commits no restart has put to the test.
fn describe_durability(clusters: &[Observed<'_>]) -> String {
    let lost = clusters.iter().flat_map(|observed| &observed.metrics.history.lost_rows);
    let lost: Vec<&str> = lost.map(|row| &**row).collect();
    let untested: u64 = clusters.iter().map(|observed| observed.metrics.commits_since_open).sum();
    match lost.as_slice() {
        [] if untested == 0 => String::from("nothing lost"),
        [] => format!(
            "nothing lost; not checked: {} since the database last opened",
            pluralize(untested, "commit")
        ),
        rows => format!("lost: {}", rows.join(", ")),
    }
}

/// What the checkers have covered, if some history did not fit into one window.
fn describe_windows(clusters: &[Observed<'_>]) -> Option<String> {
    let mut metrics = clusters.iter().map(|observed| observed.metrics);
    let coverage = metrics.find_map(|metrics| {
        metrics.history.window.coverage().or(metrics.checker.window.coverage())
    });
    coverage.map(|coverage| coverage.to_string())
}

/// What the isolation checkers have left out, if anything.
fn describe_unchecked(clusters: &[Observed<'_>]) -> Option<String> {
    let transactions = clusters.iter().flat_map(|observed| &observed.metrics.history.transactions);
    let open_count = transactions.filter(|txn| txn.status == TransactionStatus::Open).count();
    let sum = |counter: fn(Unchecked) -> usize| -> usize {
        clusters.iter().map(|observed| counter(observed.metrics.history.unchecked())).sum()
    };
    let skipping_reads = sum(|unchecked| unchecked.skipping_reads);
    let failed_inserts = sum(|unchecked| unchecked.failed_inserts);
    let surviving_commits: usize =
        clusters.iter().map(|observed| observed.metrics.history.surviving_commit_count).sum();
    let rolled_back_readers = sum(|unchecked| unchecked.rolled_back_readers);
    let split_transactions = sum(|unchecked| unchecked.split_transactions);
    let mut parts = Vec::new();
    if open_count > 0 {
        parts.push(pluralize(open_count, "open transaction"));
    }
    if failed_inserts > 0 {
        parts.push(pluralize(failed_inserts, "duplicate-key error"));
    }
    if surviving_commits > 0 {
        let commits = pluralize(surviving_commits, "commit");
        parts.push(format!("any unanswered statements of {commits} that survived a crash"));
    }
    if skipping_reads > 0 {
        parts.push(String::from("any rows that `skip locked` passed over"));
    }
    if rolled_back_readers > 0 {
        let readers = pluralize(rolled_back_readers, "rolled-back transaction");
        parts.push(format!("the reads of {readers}"));
    }
    if split_transactions > 0 {
        let transactions = pluralize(split_transactions, "transaction");
        parts.push(format!("anomalies involving {transactions} that the window split"));
    }
    (!parts.is_empty()).then(|| format!("not checked: {}", parts.join(", ")))
}

impl Invariant<Process> for DatabaseInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        INVARIANTS.iter().position(|invariant| invariant.keyword == keyword).map(Self)
    }

    fn kind(self) -> InvariantKind {
        InvariantKind::Safety
    }

    fn holds(self, observed: Observed<'_>) -> bool {
        self.violated_at(observed).is_none()
    }

    /// A violation shows that the invariant was exercised.
    fn coverage(self, observed: Observed<'_>) -> Coverage {
        Coverage::from_gap(if !self.holds(observed) {
            None
        } else if self.is_durability() {
            durability_untested_reason(observed.metrics)
        } else {
            isolation_untested_reason(self.scenario_keyword(), observed.metrics)
        })
    }

    fn describe(self, clusters: &[Observed<'_>], _: &NodeTable) -> String {
        if self.is_durability() {
            return describe_durability(clusters);
        }
        if self.scenario_keyword() == "monotonic-view"
            && let Some(row) = clusters
                .iter()
                .find_map(|observed| observed.metrics.verdict.non_monotonic_row.as_ref())
        {
            return format!("stale read of {row}");
        }
        let findings = clusters.iter().flat_map(|observed| &observed.metrics.verdict.findings);
        let mut descriptions: Vec<String> = Vec::new();
        for finding in findings.map(AnomalyFinding::text) {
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
        if descriptions.is_empty() {
            descriptions.push(String::from("no anomaly"));
        }
        if clusters.iter().all(|observed| self.holds(*observed)) {
            descriptions.extend(describe_windows(clusters));
            descriptions.extend(describe_unchecked(clusters));
        }
        descriptions.join("; ")
    }

    fn evidence(self, clusters: &[Observed<'_>]) -> Vec<u32> {
        clusters.iter().filter_map(|observed| self.violated_at(*observed)).collect()
    }
}
