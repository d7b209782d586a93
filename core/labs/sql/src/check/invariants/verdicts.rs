//! Turns the checkers' findings into verdicts.
//!
//! An invariant without a violation passes only if the run could have shown one. Otherwise it is
//! untested, and has a gap. `evidence_gap` states for each invariant what the run must contain at
//! least. `mod.rs` and `lib.rs` define audits and the other terms.
//!
//! For example, `atomic-commits` finds nothing wrong in a run that only reads. That proves nothing,
//! so it is reported as untested, with the gap "no transaction committed a change to a row".
//!
//! The parent module defines *gap*.

use super::Checkers;
use super::audit::Audit;
use super::audit_scope::Scope;
use super::cleanup::Cleanup;
use crate::Process;
use crate::check::metrics::early_audits::EarlyAuditCause;
use crate::language::keywords;
use crate::parts::Verdict;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::{Coverage, Invariant, InvariantKind, Observed};
use shardlab_workload::{EvidenceGap, TrafficInvariant};

/// The invariants of parts that compare whole tables only at certain moments, such as the end of
/// the run. A difference that is overwritten before then may go unseen.
const SAMPLED_PART_INVARIANTS: [&str; 2] = ["exactly-once-effects", "consistent-standby"];

/// An invariant of the SQL lab, as `keywords::INVARIANTS` describes it.
#[derive(Clone, Copy, Debug)]
pub enum SqlInvariant {
    CorrectResults,
    AtomicCommits,
    ConsistentIndexes,
    CleanedUp,
    Workload(TrafficInvariant),
    /// The invariant of a part, by its keyword.
    Part(&'static str),
}

/// The parts' verdict on the invariant `keyword`; `None` if no deployed part has it.
fn part_verdict(keyword: &str, cluster: Observed<'_, Process>) -> Option<Verdict> {
    let known = &cluster.monitor.commits.damaged_tables;
    let damaged = cluster.monitor.audit.as_ref().map_or(known, |audit| &audit.damaged_tables);
    let repeating = cluster.monitor.logs.parts_with_repeated_writes(&cluster.monitor.commits);
    cluster.metrics.parts.verdict(
        keyword,
        &cluster.monitor.tables(cluster.now),
        damaged,
        &repeating,
    )
}

/// The alert about a refused part that has the invariant `keyword`.
fn part_refusal(keyword: &str, cluster: Observed<'_, Process>) -> Option<String> {
    cluster.metrics.parts.refusal(keyword, &cluster.monitor.tables(cluster.now)).map(String::from)
}

/// The reason why an audit on which the verdict rests was early (see `metrics::early_audits`). The
/// invariant is then untested, whether that audit passed or failed.
///
/// An `audit` must hold in every state, unlike a `final-audit`. The backlog of a part therefore
/// neither excuses its failure, nor devalues its pass on the last state that the run reached.
fn early_audit_cause(cluster: Observed<'_, Process>) -> Option<EarlyAuditCause> {
    let (workload, invariant) = (&cluster.monitor.workload, TrafficInvariant::ConsistentTables);
    let during_audit = |seq| cluster.metrics.early_audits.cause_at(seq);
    let at_end = || {
        let is_pending = workload.has_open_final_audit()
            && cluster.monitor.has_audit_backlog(&cluster.metrics.parts, cluster.now);
        is_pending.then_some(EarlyAuditCause::PartBacklog)
    };
    if workload.holds(invariant) {
        workload.closing_audits().into_iter().find_map(during_audit).or_else(at_end)
    } else if workload.fails_only_final_audit() {
        at_end()
    } else {
        let failure_seq = workload.evidence(invariant).pop()?;
        during_audit(failure_seq).filter(|cause| *cause == EarlyAuditCause::AsyncIndex)
    }
}

fn early_audit_gap(cluster: Observed<'_, Process>) -> Option<EvidenceGap> {
    let reason = match early_audit_cause(cluster)? {
        EarlyAuditCause::AsyncIndex => {
            "the deciding audit read an asynchronous index, which may lag"
        }
        EarlyAuditCause::PartBacklog => {
            "a write buffer, consumer, standby, saga, migration, row expiry or retention policy \
             had unfinished work on the audited tables during a workload's last audit"
        }
    };
    let finding = cluster.monitor.workload.describe(TrafficInvariant::ConsistentTables);
    Some(EvidenceGap::with_detail(reason, finding))
}

/// Sums the metric `keyword` over the write buffers whose tables an audit may read. An audit that
/// reads a view may read any table.
fn buffer_count(keyword: &str, cluster: Observed<'_, Process>) -> u64 {
    let workload = &cluster.monitor.workload;
    let views = &cluster.monitor.commits.history.current.catalog.views;
    let reads_view = views.keys().any(|view| workload.audit_mentions(view));
    let parts = cluster.metrics.parts.iter();
    parts
        .filter(|part| reads_view || workload.audit_mentions(&part.deployment.name))
        .filter_map(|part| part.observer.metric(keyword, cluster.now))
        .map(|count| count.millionths.unsigned_abs() / 1_000_000)
        .sum()
}

/// An audit cannot see the increments that a write buffer has acknowledged but not committed.
fn buffer_gap(cluster: Observed<'_, Process>) -> Option<EvidenceGap> {
    if buffer_count("lost-increments", cluster) > 0 {
        return Some(EvidenceGap::new("a write buffer has lost acknowledged increments"));
    }
    let unflushed = buffer_count("unflushed-writes", cluster);
    (unflushed > 0 && unflushed == buffer_count("buffered-writes", cluster))
        .then(|| EvidenceGap::new("no buffered increment reached the audited tables"))
}

/// An audit passes trivially on empty tables.
fn empty_tables_gap(cluster: Observed<'_, Process>) -> Option<EvidenceGap> {
    let reason = "the audited tables never had a row while the workload ran";
    cluster.monitor.audit_scopes.contains(Scope::OnlyEmptyTables).then(|| EvidenceGap::new(reason))
}

/// Writes that change nothing that an audit reads cannot violate its condition. Empty tables and
/// write buffers are reported first, because they may explain why nothing changed.
fn ineffective_writes_gap(cluster: Observed<'_, Process>) -> Option<EvidenceGap> {
    let reason = "the templates write, but no row changed in the audited tables as a result, \
                  or only in columns on which no audit depends";
    let scopes = &cluster.monitor.audit_scopes;
    scopes.contains(Scope::OnlyUnchangedTables).then(|| EvidenceGap::new(reason))
}

impl Checkers {
    fn describe_commits(&self) -> String {
        let audit = self.audit.clone().unwrap_or_default();
        let (commits, shards) =
            (pluralize(self.commits.count, "commit"), pluralize(audit.compared_shards, "shard"));
        let mut text = format!("{commits} checked");
        if self.audit.is_some() {
            text += &format!(", {shards} audited");
        }
        if audit.unavailable_shards > 0 {
            text += &format!(", {} unavailable", audit.unavailable_shards);
        }
        if self.prepared.checked > 0 {
            let decisions = pluralize(self.prepared.checked, "decision");
            text += &format!("; {decisions} on prepared transactions checked");
        }
        if self.commits.history.unchecked_values > 0 {
            let values = pluralize(self.commits.history.unchecked_values, "value");
            text += &format!("; {values} from schema changes unchecked");
        }
        text + &self.describe_coverage()
    }

    fn latest_audit(&self) -> Option<&Audit> {
        self.audit.as_ref().or(self.pruning.last_audit.as_ref())
    }

    fn describe_leftovers(&self) -> String {
        let audit = self.latest_audit().cloned().unwrap_or_default();
        let running =
            pluralize(audit.shard_count.saturating_sub(audit.unavailable_shards), "shard");
        let Cleanup { leftovers, doubtful, in_progress, lost_commands } = &self.cleanup;
        if let Some(text) = leftovers.describe("leftover") {
            return text;
        }
        let mut text = doubtful.first().cloned().unwrap_or(format!("no leftovers on {running}"));
        if *in_progress > 0 {
            text += &format!(", {} still in progress", pluralize(*in_progress, "operation"));
        }
        for lost in lost_commands {
            text += &format!("; {lost}");
        }
        text
    }

    /// The reason why `cleaned-up` is untested, if it is.
    fn cleanup_gap(&self) -> Option<&'static str> {
        let Some(audit) = self.latest_audit() else {
            return Some("the shards have not been inspected yet");
        };
        if self.cleanup.leftovers.count > 0 {
            None
        } else if !self.progress.has_evidence() {
            Some("no transaction that wrote or locked has ended, and no shard moved")
        } else if audit.unavailable_shards > 0 {
            Some("a shard had no up-to-date replica running at the end")
        } else if self.commits.count > 0 && !audit.has_metadata {
            Some("the metadata is lost")
        } else if !self.cleanup.lost_commands.is_empty() {
            Some(
                "a command was never executed, because the controllers were down or paused, crashed \
                 before persisting it, or still had it waiting at the end",
            )
        } else if !self.cleanup.doubtful.is_empty() {
            Some("the run ended too early to tell whether unfinished work is stuck")
        } else {
            None
        }
    }
}

impl SqlInvariant {
    /// The reason why the run does not test this invariant, if it does not.
    fn evidence_gap(self, cluster: Observed<'_, Process>) -> Option<EvidenceGap> {
        let Checkers { commits, results, workload, workload_gap, .. } = cluster.monitor;
        match self {
            Self::CorrectResults => (!results.has_evidence()).then(|| {
                EvidenceGap::with_detail(
                    "no successful statement was checked against the shards",
                    results.describe(),
                )
            }),
            Self::AtomicCommits => (!commits.has_changed_rows())
                .then(|| EvidenceGap::new("no transaction committed a change to a row")),
            Self::ConsistentIndexes => cluster.monitor.indexes.gap().map(EvidenceGap::new),
            Self::CleanedUp => cluster.monitor.cleanup_gap().map(EvidenceGap::new),
            Self::Workload(invariant @ TrafficInvariant::ConsistentTables) => {
                // A violation needs no further evidence, and only an early audit can excuse it.
                if !workload.holds(invariant) {
                    return early_audit_gap(cluster);
                }
                let gap = workload.evidence_gap(invariant).or_else(|| workload_gap.clone());
                gap.or_else(|| empty_tables_gap(cluster))
                    .or_else(|| buffer_gap(cluster))
                    .or_else(|| ineffective_writes_gap(cluster))
                    .or_else(|| early_audit_gap(cluster))
            }
            Self::Workload(invariant) => workload.evidence_gap(invariant),
            Self::Part(keyword) => match part_verdict(keyword, cluster) {
                Some(Verdict::Untested(reason)) => {
                    let first_error = || cluster.metrics.parts.errors().next().map(String::from);
                    let detail = part_refusal(keyword, cluster).or_else(first_error);
                    Some(EvidenceGap { reason, detail })
                }
                Some(_) => None,
                None if self.is_applicable(cluster) => {
                    Some(EvidenceGap::new("the options of the deployed parts do not promise it"))
                }
                None => Some(EvidenceGap::new("no such part was deployed")),
            },
        }
    }

    /// The text of the verdict for one cluster.
    fn describe_cluster(self, cluster: Observed<'_, Process>) -> String {
        let checkers = cluster.monitor;
        let describe_gap = || self.evidence_gap(cluster).map(|gap| gap.describe());
        match self {
            Self::CorrectResults => checkers.results.describe(),
            Self::AtomicCommits => {
                let violations = checkers.commits.violations.describe("violation");
                violations.unwrap_or_else(|| checkers.describe_commits())
            }
            Self::ConsistentIndexes => checkers.indexes.describe(),
            Self::CleanedUp => checkers.describe_leftovers(),
            Self::Workload(invariant) => describe_gap().unwrap_or_else(|| {
                let text = checkers.workload.describe(invariant);
                let unflushed = buffer_count("unflushed-writes", cluster);
                let is_audit = invariant == TrafficInvariant::ConsistentTables;
                if is_audit && unflushed > 0 && checkers.workload.holds(invariant) {
                    format!("{text}; {} unchecked", pluralize(unflushed, "buffered increment"))
                } else {
                    text
                }
            }),
            Self::Part(keyword) => match part_verdict(keyword, cluster) {
                Some(Verdict::Holds(text) | Verdict::Violated(text, _)) => text,
                _ => describe_gap().unwrap_or_default(),
            },
        }
    }

    /// False for the invariant of a part that the scenario never tried to deploy in the cluster.
    fn is_applicable(self, cluster: Observed<'_, Process>) -> bool {
        let Self::Part(keyword) = self else { return true };
        let kinds = cluster.metrics.parts.iter().map(|part| part.deployment.kind());
        kinds.flat_map(|kind| kind.invariants).any(|invariant| invariant.keyword == keyword)
            || part_refusal(keyword, cluster).is_some()
    }
}

impl Invariant<Process> for SqlInvariant {
    fn from_keyword(word: &str) -> Option<Self> {
        match word {
            keywords::CORRECT_RESULTS => Some(Self::CorrectResults),
            keywords::ATOMIC_COMMITS => Some(Self::AtomicCommits),
            keywords::CONSISTENT_INDEXES => Some(Self::ConsistentIndexes),
            keywords::CLEANED_UP => Some(Self::CleanedUp),
            _ => TrafficInvariant::from_keyword(word).map(Self::Workload).or_else(|| {
                let mut known = keywords::INVARIANTS.iter().map(|invariant| invariant.keyword);
                known.find(|keyword| *keyword == word).map(Self::Part)
            }),
        }
    }

    fn kind(self) -> InvariantKind {
        match self {
            Self::CorrectResults | Self::AtomicCommits => InvariantKind::Safety,
            Self::CleanedUp => InvariantKind::FinalState,
            Self::ConsistentIndexes | Self::Workload(TrafficInvariant::ConsistentTables) => {
                InvariantKind::AuditedSafety
            }
            Self::Part(keyword) if SAMPLED_PART_INVARIANTS.contains(&keyword) => {
                InvariantKind::AuditedHistory
            }
            Self::Workload(TrafficInvariant::IsolatedTransactions) | Self::Part(_) => {
                InvariantKind::History
            }
        }
    }

    fn holds(self, cluster: Observed<'_, Process>) -> bool {
        let Checkers { commits, results, workload, cleanup, .. } = cluster.monitor;
        match self {
            Self::CorrectResults => results.violations.count == 0,
            Self::AtomicCommits => commits.violations.count == 0,
            Self::ConsistentIndexes => cluster.monitor.indexes.violations.count == 0,
            Self::CleanedUp => cleanup.leftovers.count == 0,
            // An early audit's failure is no violation. `evidence_gap` reports it as untested.
            Self::Workload(invariant @ TrafficInvariant::ConsistentTables) => {
                workload.holds(invariant) || early_audit_cause(cluster).is_some()
            }
            Self::Workload(invariant) => workload.holds(invariant),
            Self::Part(keyword) => {
                !matches!(part_verdict(keyword, cluster), Some(Verdict::Violated(..)))
            }
        }
    }

    fn coverage(self, cluster: Observed<'_, Process>) -> Coverage {
        match self.evidence_gap(cluster) {
            None => Coverage::Exercised,
            Some(gap) if !self.is_applicable(cluster) => {
                Coverage::Inapplicable { reason: gap.reason }
            }
            Some(EvidenceGap { reason, detail }) => Coverage::Vacuous { reason, detail },
        }
    }

    /// Describes the clusters that violate the invariant, or else all to which it applies.
    fn describe(self, clusters: &[Observed<'_, Process>], _: &NodeTable) -> String {
        let all_hold = clusters.iter().all(|cluster| self.holds(*cluster));
        let applies_nowhere = !clusters.iter().any(|cluster| self.is_applicable(*cluster));
        let is_relevant = |cluster: &Observed<'_, Process>| {
            (all_hold || !self.holds(*cluster)) && (applies_nowhere || self.is_applicable(*cluster))
        };
        let relevant = clusters.iter().copied().filter(is_relevant);
        relevant.map(|cluster| self.describe_cluster(cluster)).collect::<Vec<_>>().join("; ")
    }

    fn evidence(self, clusters: &[Observed<'_, Process>]) -> Vec<u32> {
        let evidence = |cluster: &Observed<'_, Process>| match self {
            Self::CorrectResults => cluster.monitor.results.violations.evidence(),
            Self::AtomicCommits => cluster.monitor.commits.violations.evidence(),
            Self::ConsistentIndexes => cluster.monitor.indexes.violations.evidence(),
            Self::CleanedUp => Vec::new(),
            Self::Workload(invariant) => cluster.monitor.workload.evidence(invariant),
            Self::Part(keyword) => match part_verdict(keyword, *cluster) {
                Some(Verdict::Violated(_, seq)) => Vec::from([seq]),
                _ => Vec::new(),
            },
        };
        clusters.iter().flat_map(evidence).collect()
    }
}
