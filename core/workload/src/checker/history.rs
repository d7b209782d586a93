//! Decides the invariant `isolated-transactions`, by recording a history and checking it.
//!
//! A client cannot see the order in which a database has run its transactions. Each write of a
//! built-in workload therefore stores its attempt's number in the row as a *version*, so that a
//! read reveals whose write it saw. From those reads and writes, `shardlab_check` derives the
//! dependencies between transactions and searches them for anomalies. For example, if T5 and T6
//! both replace version 3 of a row and commit, one update is lost. Each dataset has its own
//! history.
//!
//! Above READ COMMITTED, the history must also respect *real-time order*: a transaction sees every
//! commit that ended before it began. Two kinds of read promise less, and are recorded as if they
//! had begun earlier (see `freshness`). A follower read moves back by its staleness bound. A read
//! that a cache has answered moves to the start of the run, unless the level is SERIALIZABLE.
//!
//! Some wrong results leave no trace in the versions. The sum of a large bank does not say which
//! versions it added up, and a row that was lost reads as version 0, just like an unchanged one.
//! The client recognizes these *wrong reads* itself, and they are kept beside the history.
//!
//! Successive workloads may use one dataset at different isolation levels, each in its own *phase*.
//! The whole history need only satisfy the weakest level. Each stronger phase is also checked on
//! its own (see `projection`), so that a few READ COMMITTED transactions cannot excuse an anomaly
//! among serializable ones.
//!
//! A long history is checked in overlapping `windows`, and only a `summary` of the rest is kept.
//!
//! The crate root defines *dataset*.

mod analysis;
mod summary;
mod windows;

use super::foreign_writes::ForeignWrites;
use super::freshness::{Exemptions, Freshness, Horizon};
use super::projection::Projection;
use super::{EvidenceGap, Violation};
use crate::{Access, Effects, Isolation, Outcome, RequestCost, TrafficEvent, Unhashed};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::{format, rc::Rc, vec, vec::Vec};
use analysis::{analyze, checker_level, first_violation};
use core::cell::OnceCell;
use shardlab_base::{Duration, Time, number::pluralize};
use shardlab_check::isolation::{Level, TxnOutcome};
use windows::Windows;

/// A period in which the workloads used one dataset at one level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Phase {
    dataset: &'static str,
    level: Isolation,
}

/// One attempt at a request. The sequence numbers of its events serve as its times.
#[derive(Clone, Debug)]
struct Attempt {
    /// A position in `Histories::phases`.
    phase: usize,
    txn: u64,
    begin_seq: u32,
    /// The earliest event that was within the staleness bound when the attempt began.
    horizon_seq: u32,
    freshness: Freshness,
    end_seq: Option<u32>,
    outcome: TxnOutcome,
    effects: Rc<Effects>,
    /// Describes a result that fits no committed state, if the client has seen one.
    wrong_result: Option<Rc<str>>,
}

/// A result that fits no snapshot, although the recorded accesses may not show that.
#[derive(Clone, Debug)]
struct WrongRead {
    seq: u32,
    description: Rc<str>,
}

/// The result of checking all histories.
#[derive(Clone, Debug, Default)]
pub(super) struct Verdict {
    pub(super) violation: Option<Violation>,
    /// Describes each history that was tested and has no violation, and what was left unchecked.
    pub(super) passed: Vec<String>,
    pub(super) gap: Option<EvidenceGap>,
    /// Reads of versions that had left the window and its summary.
    unchecked_reads: u64,
}

impl Verdict {
    /// Records a wrong read. One that follows a foreign write need not be the database's fault, and
    /// only leaves a gap.
    fn report_wrong_read(&mut self, violation: Violation, dataset: &str, foreign: &ForeignWrites) {
        let earlier_write = foreign
            .first(dataset)
            .filter(|write| violation.evidence.iter().any(|seq| write.seq < *seq));
        if let Some(write) = earlier_write {
            self.gap.get_or_insert_with(|| write.excuse(&violation.description));
        } else {
            self.violation.get_or_insert(violation);
        }
    }
}

/// The recorded attempts of all workloads of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Histories {
    /// The current phase comes last.
    phases: Vec<Phase>,
    /// The weakest level declared for each dataset.
    levels: BTreeMap<&'static str, Isolation>,
    /// The datasets that have a cache in front of one of their tables.
    pub(super) cached_datasets: BTreeSet<&'static str>,
    open: BTreeMap<u64, Attempt>,
    /// The latest attempt of each client.
    latest_attempts: BTreeMap<u32, u64>,
    windows: Windows,
    /// See `TrafficChecker::defer_to_windows`.
    pub(super) defers_to_windows: bool,
    /// Commits that recorded no access, like those of TPC-C and of templates.
    commits_without_accesses: u64,
    /// The first wrong read of each phase, by its position in `phases`.
    wrong_reads: BTreeMap<usize, WrongRead>,
    /// The staleness bound of follower reads, if the database has them.
    max_staleness: Option<Duration>,
    horizon: Horizon,
    /// The event at which the latest workload started, and by which its set-up had committed.
    started_seq: u32,
    /// A cache, because checking is expensive. Any relevant event clears it, unless the check is
    /// deferred.
    verdict: OnceCell<Verdict>,
}

impl Histories {
    pub(super) fn observe(
        &mut self,
        seq: u32,
        time: Time,
        event: &TrafficEvent,
        foreign: &ForeignWrites,
    ) {
        if let TrafficEvent::Started { max_staleness, .. } = event {
            self.max_staleness = max_staleness.0;
        }
        let mut horizon_seq = seq;
        if let Some(bound) = self.max_staleness {
            horizon_seq = self.horizon.advance(seq, time, bound);
        }
        match event {
            TrafficEvent::Started { dataset, level, .. } => {
                self.started_seq = seq;
                let phase = Phase { dataset, level: *level };
                if self.phases.last() != Some(&phase) {
                    self.phases.push(phase);
                }
                let weakest = self.levels.entry(dataset).or_insert(*level);
                *weakest = (*weakest).min(*level);
            }
            &TrafficEvent::Began { client, txn, .. } => {
                // An attempt that its client has lost in a crash never ends.
                if let Some(previous) = self.latest_attempts.insert(client, txn)
                    && let Some(lost) = self.open.remove(&previous)
                {
                    self.record(lost);
                }
                let attempt = Attempt {
                    phase: self.phases.len().saturating_sub(1),
                    txn,
                    begin_seq: seq,
                    horizon_seq,
                    freshness: Freshness::Current,
                    end_seq: None,
                    outcome: TxnOutcome::Unknown,
                    effects: Rc::default(),
                    wrong_result: None,
                };
                self.open.insert(txn, attempt);
            }
            // If the run ends before the answer, others may still have read this attempt's writes.
            TrafficEvent::Committing { txn, effects } => {
                self.open.entry(*txn).and_modify(|attempt| attempt.effects = effects.clone());
            }
            TrafficEvent::WrongResult { txn: Unhashed(Some(txn)), description } => {
                if let Some(attempt) = self.open.get_mut(txn) {
                    attempt.wrong_result = Some(Rc::clone(description));
                }
            }
            TrafficEvent::Ended { txn, outcome, effects, cost, .. } => {
                self.end(seq, *txn, outcome, effects, cost);
            }
            // No further attempt may come to close the window.
            TrafficEvent::AuditStarted { is_final: Unhashed(true) }
                if self.windows.ended.has_slid() =>
            {
                self.close_window(seq, time, horizon_seq, foreign);
            }
            _ => return,
        }
        if self.windows.ended.is_due(time) {
            self.close_window(seq, time, horizon_seq, foreign);
        } else if !self.defers_to_windows || !self.windows.ended.has_slid() {
            self.verdict.take();
        }
    }

    pub(super) fn finish(&mut self) {
        self.defers_to_windows = false;
        self.verdict.take();
    }

    /// Moves an attempt to the window, unless it has no accesses.
    fn end(
        &mut self,
        seq: u32,
        txn: u64,
        outcome: &Outcome,
        effects: &Rc<Effects>,
        cost: &RequestCost,
    ) {
        let Some(mut attempt) = self.open.remove(&txn) else { return };
        // A miss has contacted a shard, so its answer must be as fresh as any other.
        if cost.shards.is_empty() && self.may_be_cache_hit(attempt.phase, effects) {
            attempt.freshness = Freshness::CacheHit;
        } else if effects.may_be_stale {
            attempt.freshness = Freshness::FollowerRead;
            let must_see_setup = self.started_seq < attempt.horizon_seq;
            if must_see_setup && let Some(description) = effects.missed_setup_row.0.clone() {
                self.wrong_reads.entry(attempt.phase).or_insert(WrongRead { seq, description });
            }
        }
        self.note_wrong_read(seq, &attempt, effects);
        if effects.accesses.is_empty() {
            if *outcome == Outcome::Committed {
                self.commits_without_accesses += 1;
            }
            return;
        }
        let outcome = match outcome {
            Outcome::Committed => TxnOutcome::Committed,
            Outcome::Unknown(_) => TxnOutcome::Unknown,
            _ => TxnOutcome::Aborted,
        };
        let effects = Rc::clone(effects);
        self.record(Attempt { end_seq: Some(seq), outcome, effects, ..attempt });
    }

    /// Keeps the attempt's wrong result, if it has one that its isolation level forbids.
    fn note_wrong_read(&mut self, seq: u32, attempt: &Attempt, effects: &Effects) {
        let Some(description) = attempt.wrong_result.clone() else { return };
        let is_forbidden = if effects.accesses.is_empty() {
            // Without versions, the result counts at the levels that promise one snapshot.
            self.phases
                .get(attempt.phase)
                .is_some_and(|phase| phase.level > Isolation::ReadCommitted)
        } else {
            // The recorded versions decide whether a wrong total is allowed. No level allows a
            // missing row, because the workloads that record accesses delete none.
            !effects.has_wrong_total.0
        };
        if is_forbidden {
            self.wrong_reads.entry(attempt.phase).or_insert(WrongRead { seq, description });
        }
    }

    fn may_be_cache_hit(&self, phase: usize, effects: &Effects) -> bool {
        let is_point_read =
            matches!(effects.accesses[..], [Access::Read { .. } | Access::ReadList { .. }]);
        is_point_read
            && self.phases.get(phase).is_some_and(|phase| {
                phase.level < Isolation::Serializable
                    && self.cached_datasets.contains(phase.dataset)
            })
    }

    pub(super) fn verdict(&self, foreign: &ForeignWrites) -> &Verdict {
        self.verdict.get_or_init(|| self.with_coverage(self.check_window(foreign)))
    }

    /// Checks each dataset's attempts at its weakest level, and each stronger phase on its own.
    fn check_attempts(&self, attempts: &[Attempt], foreign: &ForeignWrites, verdict: &mut Verdict) {
        let bound = self.max_staleness.unwrap_or_default();
        for (dataset, level) in &self.levels {
            let whole = Phase { dataset, level: *level };
            let members = attempts.iter().filter(|attempt| self.dataset_of(attempt) == *dataset);
            check(whole, members.collect(), bound, foreign, verdict);
        }
        for (position, phase) in self.phases.iter().enumerate() {
            if self.is_above_weakest_level(phase) {
                let members = project_phase(attempts, position);
                check(*phase, members.iter().collect(), bound, foreign, verdict);
            }
            if let Some(violation) = self.wrong_read_violation(position) {
                verdict.report_wrong_read(violation, phase.dataset, foreign);
            }
        }
    }

    /// Adds what the checks have covered to their findings.
    fn with_coverage(&self, mut verdict: Verdict) -> Verdict {
        if self.windows.ended.has_retired() {
            verdict.passed = self.describe_windows(verdict.unchecked_reads);
        }
        if verdict.passed.is_empty() {
            verdict.gap.get_or_insert(EvidenceGap::new(
                "no bank, append, SmallBank or YCSB workload committed a write and at least one \
                 other transaction",
            ));
        }
        if (0..self.phases.len()).any(|position| self.may_hide_stale_reads(position)) {
            let note = "not checked: the freshness of rows that an earlier workload wrote";
            verdict.passed.push(note.into());
        }
        if self.commits_without_accesses > 0 {
            let count = pluralize(self.commits_without_accesses, "commit");
            verdict.passed.push(format!("not checked: {count} without a recorded history"));
        }
        verdict
    }

    fn is_above_weakest_level(&self, phase: &Phase) -> bool {
        self.levels.get(phase.dataset).is_some_and(|weakest| phase.level > *weakest)
    }

    /// Whether neither check would notice that the phase at `position` read an outdated version
    /// from an earlier phase. Its projection turns all such versions into the initial one, and a
    /// whole history that is checked as READ COMMITTED has no real-time order.
    fn may_hide_stale_reads(&self, position: usize) -> bool {
        let phase = &self.phases[position];
        let has_earlier_phase =
            self.phases[..position].iter().any(|earlier| earlier.dataset == phase.dataset);
        has_earlier_phase
            && self.is_above_weakest_level(phase)
            && self.levels.get(phase.dataset) == Some(&Isolation::ReadCommitted)
    }

    /// The wrong read of the phase at `position`, if it has one.
    fn wrong_read_violation(&self, position: usize) -> Option<Violation> {
        let WrongRead { seq, description } = self.wrong_reads.get(&position)?;
        let level = checker_level(self.phases[position].level);
        Some(Violation {
            description: format!("a read that fits no snapshot violates {level}: {description}"),
            evidence: vec![*seq],
        })
    }

    fn dataset_of(&self, attempt: &Attempt) -> &'static str {
        self.phases.get(attempt.phase).map_or("", |phase| phase.dataset)
    }
}

/// The attempts of the phase at `position`, as a history that needs no other transactions.
fn project_phase(attempts: &[Attempt], position: usize) -> Vec<Attempt> {
    let members = || attempts.iter().filter(move |attempt| attempt.phase == position);
    let in_doubt = attempts.iter().filter(|attempt| attempt.outcome == TxnOutcome::Unknown);
    let projection = Projection {
        members: members().map(|attempt| attempt.txn).collect(),
        in_doubt: in_doubt.map(|attempt| attempt.txn).collect(),
    };
    members()
        .map(|attempt| Attempt {
            effects: Rc::new(projection.apply(&attempt.effects)),
            ..attempt.clone()
        })
        .collect()
}

/// Adds to `verdict` whether `attempts` satisfy the level of `phase`.
fn check(
    phase: Phase,
    mut attempts: Vec<&Attempt>,
    max_staleness: Duration,
    foreign: &ForeignWrites,
    verdict: &mut Verdict,
) {
    let (dataset, level) = (phase.dataset, checker_level(phase.level));
    attempts.sort_by_key(|attempt| attempt.call_time());
    let report = analyze(&attempts);
    if report.hit_work_limit || report.undecided.contains(&level) {
        let reason = "the isolation checker could not decide within its work limit";
        verdict.gap.get_or_insert(EvidenceGap::new(reason));
    }
    if let Some(violation) = first_violation(&report, level, &attempts) {
        // A foreign write may have caused the anomaly, so only the history before it counts.
        if let Some(write) = foreign.first(dataset) {
            if let Some(earlier) = violation_before(write.seq, level, &attempts) {
                verdict.violation.get_or_insert(earlier);
            } else {
                verdict.gap.get_or_insert_with(|| write.excuse(&violation.description));
            }
        } else {
            verdict.violation.get_or_insert(violation);
        }
    }
    if verdict.violation.is_some() {
        return;
    }
    let mut tally = Tally {
        commits: report.committed_count as u64,
        has_write: attempts.iter().any(|attempt| attempt.committed_a_write()),
        has_overlap: !is_serial(&attempts),
        exemptions: Exemptions::default(),
    };
    attempts.iter().for_each(|attempt| tally.exemptions.count(attempt.freshness));
    verdict.passed.extend(tally.describe_pass(phase, max_staleness));
}

/// The evidence that a history without a violation provides.
#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    commits: u64,
    has_write: bool,
    has_overlap: bool,
    exemptions: Exemptions,
}

impl Tally {
    /// `None` if the history proves nothing.
    fn describe_pass(self, phase: Phase, max_staleness: Duration) -> Option<String> {
        // Every level allows a lone transaction, and any number of readers of unchanging rows.
        if self.commits < 2 || !self.has_write {
            return None;
        }
        let (dataset, level) = (phase.dataset, checker_level(phase.level));
        let count = pluralize(self.commits, "committed transaction");
        // A serial history can reveal a stale read or a lost write, so it is evidence. It cannot
        // reveal the anomalies by which the isolation levels differ.
        let caveat = if self.has_overlap { "" } else { ", but none of them overlapped" };
        // READ COMMITTED has no real-time order from which a read could be exempt.
        let exemptions = if phase.level > Isolation::ReadCommitted {
            self.exemptions.describe(max_staleness).unwrap_or_default()
        } else {
            String::new()
        };
        Some(format!("no violation of {level} in {count} of {dataset}{caveat}{exemptions}"))
    }
}

/// A violation that the clients had seen before the event `seq`, at which a foreign write happened.
///
/// It is not enough that an anomaly's own transactions ended earlier, because the checker infers the
/// order of their writes from later reads. For example, every list that is read after a TRUNCATE
/// contradicts those that were read before it. The earlier history is therefore checked on its own.
fn violation_before(seq: u32, level: Level, attempts: &[&Attempt]) -> Option<Violation> {
    let begun = attempts.iter().filter(|attempt| attempt.begin_seq < seq);
    let earlier: Vec<Attempt> = begun.map(|attempt| attempt.without_reads_after(seq)).collect();
    let earlier: Vec<&Attempt> = earlier.iter().collect();
    first_violation(&analyze(&earlier), level, &earlier)
}

/// Whether each attempt with recorded accesses ended before the next one began.
fn is_serial(attempts: &[&Attempt]) -> bool {
    let mut by_start = attempts.to_vec();
    by_start.retain(|attempt| !attempt.effects.accesses.is_empty());
    by_start.sort_by_key(|attempt| attempt.begin_seq);
    by_start.windows(2).all(|pair| pair[0].end_seq.is_some_and(|end| end < pair[1].begin_seq))
}

fn is_write(access: &Access) -> bool {
    matches!(access, Access::Write { .. } | Access::Append { .. })
}

impl Attempt {
    /// The attempt's end, or its start if it has none.
    fn last_seq(&self) -> u32 {
        self.end_seq.unwrap_or(self.begin_seq)
    }

    fn committed_a_write(&self) -> bool {
        self.outcome == TxnOutcome::Committed && self.effects.accesses.iter().any(is_write)
    }

    /// Keeps only the writes of an attempt that was still running at the event `seq`. Others may
    /// have read those before that event.
    fn without_reads_after(&self, seq: u32) -> Self {
        let mut attempt = self.clone();
        if self.end_seq.is_none_or(|end| end > seq) {
            Rc::make_mut(&mut attempt.effects).accesses.retain(is_write);
        }
        attempt
    }

    /// The earliest event at which the attempt may take effect.
    fn call_time(&self) -> u32 {
        match self.freshness {
            Freshness::Current => self.begin_seq,
            Freshness::FollowerRead => self.horizon_seq,
            Freshness::CacheHit => 0,
        }
    }
}
