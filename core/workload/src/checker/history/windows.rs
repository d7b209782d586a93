//! Checks a history of any length, through the sliding [`Window`] of `shardlab_check`.
//!
//! Before each slide, the window is *closed*: all its attempts are checked together with the
//! retired writes that they may have read, which the `summary` remembers.
//!
//! An isolation anomaly appears as a cycle of dependencies between transactions. A window misses a
//! cycle that passes through the reads of a retired attempt. It still finds a stale read of any
//! age, because the summary knows which old versions a row may show.

use super::analysis::checker_level;
use super::summary::{RowId, Summary, VersionStatus};
use super::{Attempt, ForeignWrites, Histories, Phase, Tally, Verdict, Violation};
use crate::{Access, Isolation};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::{format, rc::Rc, string::String, vec, vec::Vec};
use shardlab_base::{Time, number::pluralize};
use shardlab_check::isolation::{TxnOutcome, Window};

/// The results of the closed windows.
#[derive(Clone, Debug, Default)]
pub(super) struct Windows {
    /// The attempts that have ended and have not been retired.
    pub(super) ended: Window<Attempt>,
    /// The event at which the last window closed.
    closed_seq: u32,
    /// No retired attempt ended after this event.
    retired_seq: u32,
    summary: Summary,
    findings: Verdict,
    /// The tallies cover the open window too.
    tallies: BTreeMap<Phase, Tally>,
    /// The latest end of any recorded attempt. One that began before it has overlapped another.
    last_end_seq: u32,
}

impl Histories {
    pub(crate) fn has_violating_window(&self) -> bool {
        self.windows.findings.violation.is_some()
    }

    /// Adds an attempt that is over to the open window.
    pub(super) fn record(&mut self, attempt: Attempt) {
        let windows = &mut self.windows;
        if let Some(phase) = self.phases.get(attempt.phase) {
            let tally = windows.tallies.entry(*phase).or_default();
            tally.commits += u64::from(attempt.outcome == TxnOutcome::Committed);
            tally.has_write |= attempt.committed_a_write();
            tally.has_overlap |= attempt.begin_seq < windows.last_end_seq;
            tally.exemptions.count(attempt.freshness);
        }
        windows.last_end_seq = windows.last_end_seq.max(attempt.last_seq());
        let (end, accesses) = (attempt.last_seq(), attempt.effects.accesses.len());
        windows.ended.push(attempt, end.into(), accesses);
    }

    /// Checks the window that ends at event `seq`, and retires the attempts that the next one does
    /// not need. `horizon_seq` is the earliest event at which a future attempt may take effect,
    /// which precedes `seq` if follower reads may return old data.
    pub(super) fn close_window(
        &mut self,
        seq: u32,
        now: Time,
        horizon_seq: u32,
        foreign: &ForeignWrites,
    ) {
        let findings = self.check_window(foreign);
        let open_since =
            self.open.values().map(|attempt| attempt.horizon_seq).fold(horizon_seq, u32::min);
        let Windows { ended, summary, retired_seq, .. } = &mut self.windows;
        ended.slide(
            now,
            |start| start.min(open_since.into()),
            |attempt| {
                let dataset = self.phases.get(attempt.phase).map_or("", |phase| phase.dataset);
                summary.retire(dataset, attempt);
                *retired_seq = attempt.last_seq().max(*retired_seq);
            },
        );
        self.windows.closed_seq = seq;
        self.verdict = self.with_coverage(findings.clone()).into();
        self.windows.findings = Verdict { passed: Vec::new(), ..findings };
    }

    /// The findings of the closed windows together with those of the open one.
    pub(super) fn check_window(&self, foreign: &ForeignWrites) -> Verdict {
        let mut verdict = self.windows.findings.clone();
        if verdict.violation.is_some() {
            return verdict;
        }
        let mut attempts: Vec<Attempt> =
            self.windows.ended.iter().chain(self.open.values()).cloned().collect();
        if self.windows.ended.has_retired() {
            let members: BTreeSet<u64> = attempts.iter().map(|attempt| attempt.txn).collect();
            let mut rows = BTreeSet::new();
            for attempt in &attempts {
                let dataset = self.dataset_of(attempt);
                rows.extend(
                    attempt.effects.accesses.iter().map(|access| RowId::of(dataset, access)),
                );
            }
            attempts.extend(self.windows.summary.writers_of(&rows));
            for attempt in &mut attempts {
                self.remove_forgotten_reads(attempt, &members, foreign, &mut verdict);
            }
        }
        // A phase that is checked on its own (see `projection`) needs to know which outcomes the
        // clients never learned, so those must not be turned into commits.
        let has_projection = self.phases.iter().any(|phase| self.is_above_weakest_level(phase));
        if self.windows.ended.has_slid() && !has_projection {
            confirm_observed_commits(&mut attempts);
        }
        self.check_attempts(&attempts, foreign, &mut verdict);
        verdict
    }

    /// Removes the reads whose writers are neither `members` of the window nor in the summary,
    /// because the isolation checker would report values that nobody wrote. Unless an earlier window
    /// has checked such a read, it is either a violation or counted as unchecked.
    fn remove_forgotten_reads(
        &self,
        attempt: &mut Attempt,
        members: &BTreeSet<u64>,
        foreign: &ForeignWrites,
        verdict: &mut Verdict,
    ) {
        let (dataset, txn, seq) = (self.dataset_of(attempt), attempt.txn, attempt.last_seq());
        let level = self.levels.get(dataset).copied().unwrap_or(Isolation::ReadCommitted);
        let needs_check = attempt.outcome == TxnOutcome::Committed && seq > self.windows.closed_seq;
        // Above READ COMMITTED, an attempt must see every commit that ended before it began.
        let must_see_retired_commits =
            level > Isolation::ReadCommitted && attempt.call_time() > self.windows.retired_seq;
        Rc::make_mut(&mut attempt.effects).accesses.retain(|access| {
            let Access::Read { key, version } = *access else { return true };
            // Version 0 is the row's initial value, which needs no writer.
            if version == 0 || members.contains(&version) {
                return true;
            }
            match self.windows.summary.status(RowId::of(dataset, access), version) {
                VersionStatus::Retained => return true,
                VersionStatus::Obsolete if needs_check && must_see_retired_commits => {
                    let description = format!(
                        "a stale or aborted read violates {}: T{txn} read version {version} of \
                         row {key}, which was replaced before T{txn} began, or never committed",
                        checker_level(level)
                    );
                    verdict.report_wrong_read(
                        Violation { description, evidence: vec![seq] },
                        dataset,
                        foreign,
                    );
                }
                _ => verdict.unchecked_reads += u64::from(needs_check),
            }
            false
        });
    }

    /// Describes a pass of all windows, including the open one. Empty if they prove nothing.
    pub(super) fn describe_windows(&self, unchecked_reads: u64) -> Vec<String> {
        let bound = self.max_staleness.unwrap_or_default();
        let tallies = self.windows.tallies.iter();
        let mut clauses: Vec<String> =
            tallies.filter_map(|(phase, tally)| tally.describe_pass(*phase, bound)).collect();
        if clauses.is_empty() {
            return clauses;
        }
        clauses.extend(self.windows.ended.coverage().map(|coverage| coverage.to_string()));
        if unchecked_reads > 0 {
            let reads = pluralize(unchecked_reads, "read");
            clauses.push(format!("not checked: {reads} of versions older than the window"));
        }
        clauses
    }
}

/// An attempt with an unknown outcome had committed by the end of a commit that read its version.
/// Saying so lets the isolation checker use the attempt's reads, which name the versions that it
/// replaced. It would otherwise have to search for the order of the writes after every fault.
fn confirm_observed_commits(attempts: &mut [Attempt]) {
    let in_doubt = attempts.iter().filter(|attempt| attempt.outcome == TxnOutcome::Unknown);
    let mut observed_at: BTreeMap<u64, Option<u32>> =
        in_doubt.map(|attempt| (attempt.txn, None)).collect();
    for reader in attempts.iter().filter(|attempt| attempt.outcome == TxnOutcome::Committed) {
        for access in &reader.effects.accesses {
            if let Access::Read { version, .. } = access
                && let Some(seq) = observed_at.get_mut(version)
            {
                *seq = (*seq).max(reader.end_seq);
            }
        }
    }
    for attempt in attempts {
        if let Some(&Some(seq)) = observed_at.get(&attempt.txn) {
            attempt.outcome = TxnOutcome::Committed;
            attempt.end_seq = Some(seq.max(attempt.last_seq()));
        }
    }
}
