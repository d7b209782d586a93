//! The invariants of a bank: money is conserved, transfers are atomic and isolated, and clients are
//! told the truth. The crate root defines the terms.
//!
//! The runtime calls this module to turn the findings of the [`BankMonitor`] into verdicts. An
//! invariant is reported as untested if nothing in the run could have violated it. A bank that
//! aborts every transfer, for example, would trivially be atomic.

use super::metrics::BankMetrics;
pub use super::monitor::BankMonitor;
use crate::Process;
use crate::language::keywords;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeTable, Time};
use shardlab_runtime::lab::{
    CheckInput, ClusterView, Coverage, Invariant, InvariantKind, Unsettled,
};

/// A breach of an invariant. Earlier violations sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Violation {
    /// The trace event that revealed it.
    pub(crate) seq: u32,
    pub(crate) description: String,
}

/// The first violation of an invariant; `None` as long as the invariant holds.
pub(crate) type FirstViolation = Option<Violation>;

/// A lock counts as leaked if it is older than this, and if recovery has also had enough time to
/// release it.
const MAX_LOCK_AGE: Duration = Duration::seconds(1);

/// A property that a scenario can expect of a bank. `keywords::INVARIANTS` has the help texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BankInvariant {
    /// No money and no account appears or vanishes.
    TotalConserved,
    /// A transfer takes effect on all of its shards or on none.
    Atomic,
    /// The outcome reported to a client is the actual outcome.
    TruthfulResponses,
    NoOverdraft,
    /// No lock is stuck at the end of the run.
    LocksReleased,
    /// Every audit sees a consistent snapshot.
    ConsistentAudits,
    /// Every audit sees the commits that completed before it began.
    FreshAudits,
    Serializable,
}

/// In the order of `keywords::INVARIANTS`.
const ALL: [BankInvariant; 8] = [
    BankInvariant::TotalConserved,
    BankInvariant::Atomic,
    BankInvariant::TruthfulResponses,
    BankInvariant::NoOverdraft,
    BankInvariant::LocksReleased,
    BankInvariant::ConsistentAudits,
    BankInvariant::FreshAudits,
    BankInvariant::Serializable,
];

type BankCheckInput<'p> = CheckInput<'p, BankMonitor, BankMetrics>;

/// The age of a lock, if there is one and its age exceeds `MAX_LOCK_AGE`.
fn excessive_lock_age(acquired_at: Option<Time>, now: Time) -> Option<Duration> {
    let lock_age = now.since(acquired_at?);
    (lock_age > MAX_LOCK_AGE).then_some(lock_age)
}

impl BankInvariant {
    fn violation(self, input: BankCheckInput<'_>) -> FirstViolation {
        let monitor = input.monitor;
        match self {
            Self::TotalConserved => monitor.wrong_total(),
            Self::Atomic => monitor.atomicity.partial_commit.clone(),
            Self::TruthfulResponses => monitor.atomicity.false_response.clone(),
            Self::NoOverdraft => monitor.overdrawn.clone(),
            Self::ConsistentAudits => monitor.audits.fractured_audit.clone(),
            Self::FreshAudits => monitor.audits.stale_audit.clone(),
            Self::Serializable => {
                let violations = [
                    &monitor.serializability.anomaly,
                    &monitor.atomicity.partial_commit,
                    // A serial execution contains exactly the transfers that clients saw commit.
                    &monitor.atomicity.false_response,
                    &monitor.audits.fractured_audit,
                    &monitor.audits.misordered_audit,
                ];
                let earliest = violations.into_iter().flatten().min().cloned();
                // No serial execution changes the total.
                earliest.or_else(|| monitor.lasting_imbalance.clone())
            }
            Self::LocksReleased => {
                let acquired_at = monitor.oldest_overdue_lock_since(input.now);
                let lock_age = excessive_lock_age(acquired_at, input.now)?;
                let description = format!("a lock has been held for {lock_age}");
                Some(Violation { seq: monitor.last_event, description })
            }
        }
    }

    /// Explains why the run did not really test the invariant; `None` if it did.
    fn vacuous_reason(self, input: BankCheckInput<'_>) -> Option<&'static str> {
        let monitor = input.monitor;
        match self {
            Self::TotalConserved if monitor.is_imbalance_in_doubt => {
                Some("a transfer that one shard committed is still in doubt on another")
            }
            Self::TotalConserved => {
                (monitor.shard_commit_count == 0).then_some("no money was moved")
            }
            Self::NoOverdraft
                if monitor.has_shared_account
                    && monitor.atomicity.has_lost_acknowledged_transfer =>
            {
                Some("a shard lost withdrawals, so the balance of the shared account is unknown")
            }
            Self::NoOverdraft => (monitor.shard_commit_count == 0).then_some("no money was moved"),
            Self::Atomic if !monitor.atomicity.has_cross_shard_commit => {
                Some("no shard committed a transfer that spans shards")
            }
            Self::Atomic => (!monitor.atomicity.has_cross_shard_outcome).then_some(
                "every transfer that one shard committed is still unfinished on another",
            ),
            Self::TruthfulResponses if monitor.response_count == 0 => {
                Some("no client received a response")
            }
            Self::TruthfulResponses => (!monitor.atomicity.has_confirmed_commit).then_some(
                "no transfer was both reported as committed and applied on all its shards",
            ),
            Self::LocksReleased if monitor.prepare_count == 0 => Some("no shard ever held a lock"),
            Self::LocksReleased if monitor.has_lock_on_down_shard => {
                Some("a shard that is down or paused still holds a lock")
            }
            Self::LocksReleased if self.doubt(input).is_some() => self.doubt(input),
            Self::LocksReleased if monitor.has_lost_lock => Some("a shard's disk lost a lock"),
            Self::LocksReleased => {
                (!monitor.atomicity.has_released_lock).then_some("no shard ever released a lock")
            }
            Self::ConsistentAudits if monitor.audits.audits_after_write == 0 => {
                Some("no audit ended after a shard had applied a transfer")
            }
            Self::FreshAudits if monitor.audits.audits_after_commit == 0 => {
                Some("no audit began after a commit")
            }
            Self::ConsistentAudits | Self::Serializable
                if monitor.audits.has_uncompared_audit && self.holds(input) =>
            {
                Some("an audit's snapshot was too old to compare with those of earlier audits")
            }
            Self::ConsistentAudits | Self::FreshAudits => monitor.audits.coverage.gap(input.now),
            Self::Serializable if monitor.has_shared_account => {
                Some("serializability does not apply to an account split into shares")
            }
            Self::Serializable if monitor.serializability.completed_transfers == 0 => {
                Some("no transfer was applied on all its shards")
            }
            Self::Serializable
                if monitor.serializability.exceeded_partial_limit && self.holds(input) =>
            {
                Some("the checker's limit on partly applied transfers was exceeded")
            }
            Self::Serializable => {
                let completed =
                    monitor.serializability.completed_transfers + monitor.audits.audits_after_write;
                (completed < 2).then_some("fewer than two transactions completed")
            }
        }
    }

    /// The reason why a state without a violation does not satisfy the invariant either.
    fn doubt(self, input: BankCheckInput<'_>) -> Option<&'static str> {
        let has_old_lock = excessive_lock_age(input.monitor.oldest_lock_since, input.now).is_some();
        (self == Self::LocksReleased && has_old_lock)
            .then_some("a lock is older than one second, but its recovery time has not passed")
    }
}

impl Invariant<Process> for BankInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        keywords::INVARIANTS
            .iter()
            .zip(ALL)
            .find(|(definition, _)| definition.keyword == keyword)
            .map(|(_, invariant)| invariant)
    }

    fn kind(self) -> InvariantKind {
        match self {
            Self::TotalConserved | Self::LocksReleased => InvariantKind::State,
            Self::Serializable => InvariantKind::History,
            Self::Atomic
            | Self::TruthfulResponses
            | Self::NoOverdraft
            | Self::ConsistentAudits
            | Self::FreshAudits => InvariantKind::Safety,
        }
    }

    fn holds(self, input: BankCheckInput<'_>) -> bool {
        self.violation(input).is_none()
    }

    fn unsettled(
        self,
        input: BankCheckInput<'_>,
        _: ClusterView<'_, Process>,
    ) -> Option<Unsettled> {
        self.doubt(input).map(Unsettled::Doubtful)
    }

    fn coverage(self, input: BankCheckInput<'_>) -> Coverage {
        Coverage::from_gap(self.vacuous_reason(input))
    }

    fn describe(self, clusters: &[BankCheckInput<'_>], _: &NodeTable) -> String {
        if let Some(violation) = clusters.iter().find_map(|input| self.violation(*input)) {
            return violation.description;
        }
        let sum = |counter: fn(&BankMonitor) -> u64| {
            clusters.iter().map(|input| counter(input.monitor)).sum::<u64>()
        };
        let relies_on_final_state = clusters.iter().any(|input| {
            let coverage = &input.monitor.audits.coverage;
            coverage.unaudited_commit().is_some() && coverage.gap(input.now).is_none()
        });
        let audits_checked = |count: u64| {
            let final_state = if relies_on_final_state { " and the final state" } else { "" };
            format!("{}{final_state}", pluralize(count, "audit"))
        };
        // The invariant held, so say how much evidence there is for that.
        let checked = match self {
            Self::TotalConserved => {
                let totals = clusters.iter().filter_map(|input| input.monitor.initial_totals);
                format!("total unchanged at {}", totals.map(|totals| totals.money).sum::<i64>())
            }
            Self::Atomic | Self::NoOverdraft => {
                pluralize(sum(|monitor| monitor.shard_commit_count), "shard commit")
            }
            Self::TruthfulResponses => pluralize(sum(|monitor| monitor.response_count), "response"),
            Self::LocksReleased => {
                format!("{} acquired", pluralize(sum(|monitor| monitor.prepare_count), "lock"))
            }
            Self::ConsistentAudits => {
                audits_checked(sum(|monitor| monitor.audits.audits_after_write))
            }
            Self::FreshAudits => audits_checked(sum(|monitor| monitor.audits.audits_after_commit)),
            Self::Serializable => {
                let transfers = sum(|monitor| monitor.serializability.completed_transfers);
                let audits = sum(|monitor| monitor.audits.audits_after_write);
                format!("{} checked", pluralize(transfers + audits, "transaction"))
            }
        };
        // Then list what the checkers had to leave out, each as a count and a noun.
        let unfinished = (sum(|monitor| monitor.atomicity.unfinished_count), "unfinished transfer");
        let failed_audits = (sum(|monitor| monitor.audits.failed_audits), "failed audit");
        let unanswered = (sum(|monitor| monitor.audits.unanswered_audits), "unanswered audit");
        let partly_observed = (
            sum(|monitor| monitor.serializability.partly_observed_count),
            "partly observed transfer",
        );
        let gaps: &[(u64, &str)] = match self {
            Self::TotalConserved | Self::NoOverdraft => &[],
            Self::Atomic | Self::LocksReleased => &[unfinished],
            Self::TruthfulResponses => {
                &[unfinished, (sum(|monitor| monitor.unanswered_count), "unanswered request")]
            }
            Self::ConsistentAudits | Self::FreshAudits => &[failed_audits, unanswered],
            Self::Serializable => &[unfinished, partly_observed, failed_audits, unanswered],
        };
        let gaps = gaps.iter().filter(|(count, _)| *count > 0);
        let gaps: Vec<String> = gaps.map(|(count, noun)| pluralize(*count, noun)).collect();
        if gaps.is_empty() {
            checked
        } else {
            format!("{checked}; not checked: {}", gaps.join(", "))
        }
    }

    /// The sequence numbers of the trace events that show the violations.
    fn evidence(self, clusters: &[BankCheckInput<'_>]) -> Vec<u32> {
        let violations = clusters.iter().filter_map(|input| self.violation(*input));
        violations.map(|violation| violation.seq).collect()
    }
}
