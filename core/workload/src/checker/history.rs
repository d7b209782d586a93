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
//! The crate root defines *dataset*.

mod analysis;

use super::foreign_writes::ForeignWrites;
use super::freshness::{Freshness, Horizon, describe_exemptions};
use super::projection::Projection;
use super::{EvidenceGap, Violation};
use crate::{Access, Effects, Isolation, Outcome, RequestCost, TrafficEvent, Unhashed};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::{format, rc::Rc, vec, vec::Vec};
use analysis::{analyze, checker_level, first_violation};
use core::cell::OnceCell;
use shardlab_base::{Duration, Time, cow_log::CowLog, number::pluralize};
use shardlab_check::isolation::{Level, TxnOutcome};

/// Recording stops at this many accesses, to bound memory. A violation in the recorded prefix still
/// counts, but without one the invariant is untested.
const MAX_ACCESSES: usize = 2_000_000;

/// A period in which the workloads used one dataset at one level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    ended: CowLog<Attempt>,
    access_count: usize,
    /// Commits that recorded no access, like those of TPC-C and of templates.
    commits_without_accesses: u64,
    commits_beyond_limit: u64,
    /// The first wrong read of each phase, by its position in `phases`.
    wrong_reads: BTreeMap<usize, WrongRead>,
    /// The staleness bound of follower reads, if the database has them.
    max_staleness: Option<Duration>,
    horizon: Horizon,
    /// The event at which the latest workload started, and by which its set-up had committed.
    started_seq: u32,
    /// A cache, because checking is expensive. Any relevant event clears it.
    verdict: OnceCell<Verdict>,
}

impl Histories {
    pub(super) fn observe(&mut self, seq: u32, time: Time, event: &TrafficEvent) {
        if self.is_full() {
            if matches!(event, TrafficEvent::Ended { outcome: Outcome::Committed, .. }) {
                self.commits_beyond_limit += 1;
                self.verdict.take();
            }
            return;
        }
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
            &TrafficEvent::Began { txn, .. } => {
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
            _ => return,
        }
        self.verdict.take();
    }

    fn is_full(&self) -> bool {
        self.access_count >= MAX_ACCESSES
    }

    /// Moves an attempt to `ended`, unless it has no accesses.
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
        self.access_count += effects.accesses.len();
        let effects = Rc::clone(effects);
        self.ended.push(Attempt { end_seq: Some(seq), outcome, effects, ..attempt });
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

    /// Checks each dataset's whole history at its weakest level, and each stronger phase on its
    /// own.
    pub(super) fn verdict(&self, foreign: &ForeignWrites) -> &Verdict {
        self.verdict.get_or_init(|| {
            let mut verdict = Verdict::default();
            let bound = self.max_staleness.unwrap_or_default();
            for (dataset, level) in &self.levels {
                let whole = Phase { dataset, level: *level };
                check(whole, self.attempts_on(dataset).collect(), bound, foreign, &mut verdict);
            }
            for (position, phase) in self.phases.iter().enumerate() {
                if self.is_above_weakest_level(phase) {
                    let attempts = self.project_phase(position);
                    check(*phase, attempts.iter().collect(), bound, foreign, &mut verdict);
                }
                if let Some(violation) = self.wrong_read_violation(position) {
                    verdict.report_wrong_read(violation, phase.dataset, foreign);
                }
            }
            verdict.gap = verdict.gap.take().or_else(|| self.coverage_gap(&verdict));
            if (0..self.phases.len()).any(|position| self.may_hide_stale_reads(position)) {
                let note = "not checked: the freshness of rows that an earlier workload wrote";
                verdict.passed.push(note.into());
            }
            if self.commits_without_accesses > 0 {
                let count = pluralize(self.commits_without_accesses, "commit");
                verdict.passed.push(format!("not checked: {count} without a recorded history"));
            }
            verdict
        })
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

    fn coverage_gap(&self, verdict: &Verdict) -> Option<EvidenceGap> {
        if self.commits_beyond_limit > 0 {
            let detail = pluralize(self.commits_beyond_limit, "later commit") + " unchecked";
            let reason = "the history exceeded two million row accesses";
            return Some(EvidenceGap::with_detail(reason, detail));
        }
        verdict.passed.is_empty().then(|| {
            EvidenceGap::new(
                "no bank, append, SmallBank or YCSB workload committed a write and at least one \
                 other transaction",
            )
        })
    }

    fn attempts(&self) -> impl Iterator<Item = &Attempt> {
        self.ended.iter_from(0).chain(self.open.values())
    }

    fn attempts_on(&self, dataset: &'static str) -> impl Iterator<Item = &Attempt> {
        self.attempts().filter(move |attempt| {
            self.phases.get(attempt.phase).is_some_and(|phase| phase.dataset == dataset)
        })
    }

    /// The attempts of the phase at `position`, as a history that needs no other transactions.
    fn project_phase(&self, position: usize) -> Vec<Attempt> {
        let members = || self.attempts().filter(move |attempt| attempt.phase == position);
        let in_doubt = self.attempts().filter(|attempt| attempt.outcome == TxnOutcome::Unknown);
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
    // Every level allows a lone transaction, and any number of readers of unchanging rows.
    if report.committed_count > 1 && attempts.iter().any(|attempt| attempt.committed_a_write()) {
        let count = pluralize(report.committed_count, "committed transaction");
        // A serial history can reveal a stale read or a lost write, so it is evidence. It cannot
        // reveal the anomalies by which the isolation levels differ.
        let caveat = if is_serial(&attempts) { ", but none of them overlapped" } else { "" };
        // READ COMMITTED has no real-time order from which a read could be exempt.
        let has_real_time_order = phase.level > Isolation::ReadCommitted;
        let freshness = attempts.iter().map(|attempt| attempt.freshness);
        let exemptions = if has_real_time_order {
            describe_exemptions(freshness, max_staleness).unwrap_or_default()
        } else {
            String::new()
        };
        verdict
            .passed
            .push(format!("no violation of {level} in {count} of {dataset}{caveat}{exemptions}"));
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
