//! Minimizes a failing scenario, in the style of delta debugging (Zeller and Hildebrandt, 2002).
//!
//! A failure found by random faults may come with hundreds of statements, of which only a few
//! matter. The shrinker repeatedly runs a smaller *candidate*, and keeps it if it still fails. It
//! expands the `nemesis` (random faults) into explicit statements, removes statements in chunks of
//! halving size, shortens the run, and finally reduces counts such as the number of nodes.
//!
//! For example, if only the sixth of eight faults matters, removing all eight loses the failure,
//! but removing the first four keeps it. Chunks of two and then of one remove the other three.
//!
//! A candidate must match the original `FailureSignature`, not merely fail the same expectation:
//! removing all clients would fail any throughput bound. Passing expectations must still pass, and
//! a recovery statement such as `restart` stays as long as its fault does (see `recovery`).
//!
//! Each call of [`Shrinker::step`] tries one reduction, so the UI can show progress and cancel.

mod failure;
mod outage;
pub mod recovery;

use super::key_source::Files;
use super::{Limits, Session};
use crate::lab::Registry;
use crate::scenario::nemesis::expand_source;
use crate::scenario::rewrite::{SourceStatement, source_statements};
use crate::scenario::{Command, Edit, When, apply_edit, parse};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use failure::FailureSignature;
use outage::OutageSeverity;
use recovery::Recovery;
use shardlab_base::Time;
use shardlab_base::text::token::tokenize;

/// The state of the search for a smaller scenario with the same failure.
#[derive(Clone, Debug)]
pub struct Shrinker {
    labs: Registry,
    /// The lines of the smallest failing scenario so far.
    best: Vec<String>,
    /// Maps each recovery line in `best` to the lines of the faults it undoes.
    recoveries: BTreeMap<usize, Vec<usize>>,
    /// The text of the failing expectation, which identifies it among a run's verdicts.
    expectation: String,
    stage: Stage,
    /// The number of candidates tried so far.
    attempts: u32,
    /// The times of the best scenario's run, if its verdict has one.
    failure_times: Option<FailureTimes>,
    /// The failure to preserve; `None` before the first run.
    failure: Option<FailureSignature>,
    /// The latest result of `holds_without_faults`. Candidates that differ only in faults share it.
    fault_free_result: Option<FaultFreeResult>,
    /// Contents of the files from which the scenario loads keys.
    files: Rc<Files>,
    limits: Limits,
    /// Whether only timed statements may be removed, and no count be reduced.
    keeps_setup: bool,
    /// Compares the measurement of the original's verdict with that of a candidate's.
    is_same_finding: fn(&str, &str) -> bool,
    /// The measurement of the original's verdict.
    finding: String,
}

#[derive(Clone, Copy, Debug)]
struct FailureTimes {
    failed_at: Time,
    ended_at: Time,
}

/// Whether the expectation `holds` in the scenario `text`, which has no faults.
#[derive(Clone, Debug)]
struct FaultFreeResult {
    text: String,
    holds: bool,
}

/// The reduction that the next step tries. The stages run in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Confirm that the original scenario fails.
    Reproduce,
    /// Remove `size` lines, starting at index `from` in the list of removable lines.
    Remove {
        size: usize,
        from: usize,
        /// Whether this pass over the lines has removed any. Passes of size 1 repeat while they do.
        removed_any: bool,
    },
    /// Shorten the run. Of the time that follows both the failure and the last `at` statement, keep
    /// this many eighths: 0, then 1, 2 and 4.
    ShortenRun {
        eighths: u64,
    },
    /// Reduce the count, if any, at this line and token index of `best`.
    ReduceCounts {
        line: usize,
        word: usize,
    },
    Done,
}

/// The search stops after this many candidates, because each costs a whole run.
const MAX_ATTEMPTS: u32 = 2_000;

/// Lines that start with these keywords are never removed or changed.
const PRESERVED_KEYWORDS: [&str; 6] = ["title", "summary", "tags", "seed", "expect", "bug"];

const TIMING_KEYWORDS: [&str; 4] = ["at", "after", "every", "when"];

impl Shrinker {
    /// Starts from a scenario in which `expectation` fails.
    #[must_use]
    pub fn new(labs: Registry, text: &str, expectation: &str) -> Self {
        let changed_run = super::WhatIf::read(labs, text).map(|what_if| {
            let [_, changed] = what_if.with_written_faults(labs);
            changed
        });
        let text = changed_run.as_deref().unwrap_or(text);
        // The time that stands in for `end never` would change with the statements.
        let scenario = parse(labs, text).scenario;
        let end = scenario.finite_end();
        let text = if scenario.is_endless() {
            apply_edit(text, &Edit::End(end), end)
        } else {
            String::from(text)
        };
        let text = expand_source(labs, &text).unwrap_or(text);
        let best = logical_lines(&text);
        let recoveries = recovery_lines(labs, &best);
        Self {
            labs,
            best,
            recoveries,
            expectation: String::from(expectation),
            stage: Stage::Reproduce,
            attempts: 0,
            failure_times: None,
            failure: None,
            fault_free_result: None,
            files: Rc::default(),
            limits: Limits::BATCH,
            keeps_setup: false,
            is_same_finding: |_, _| true,
            finding: String::new(),
        }
    }

    #[must_use]
    pub fn with_files(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    /// Replaces [`Limits::BATCH`] for the run of each candidate.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// Leaves the clusters, the network and all other untimed statements as they are, and reduces
    /// only the faults and the length of the run.
    #[must_use]
    pub fn keeping_setup(self) -> Self {
        Self { keeps_setup: true, ..self }
    }

    /// Accepts a candidate only if `is_same_finding` holds for the measurements of the original's
    /// verdict and of the candidate's. This is for invariants that can fail in unrelated ways.
    #[must_use]
    pub fn comparing_findings(self, is_same_finding: fn(&str, &str) -> bool) -> Self {
        Self { is_same_finding, ..self }
    }

    fn open(&self, text: &str) -> Session {
        Session::open_with_files(self.labs, text, self.files.clone()).with_limits(self.limits)
    }

    /// The smallest failing scenario found so far.
    #[must_use]
    pub fn text(&self) -> String {
        join_lines(&self.best)
    }

    #[must_use]
    pub fn attempts(&self) -> u32 {
        self.attempts
    }

    /// Number of statements that are still candidates for removal.
    #[must_use]
    pub fn remaining_statements(&self) -> usize {
        self.removable().len() + self.recoveries.len()
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    /// Tries the next reduction. Returns true when done.
    pub fn step(&mut self) -> bool {
        if self.attempts >= MAX_ATTEMPTS {
            self.stage = Stage::Done;
        }
        match self.stage {
            Stage::Reproduce => {
                let size = self.removable().len().next_power_of_two();
                let fails = self.reproduces_failure(&self.best.clone());
                self.stage = if fails {
                    Stage::Remove { size, from: 0, removed_any: false }
                } else {
                    Stage::Done
                };
            }
            Stage::Remove { size, from, removed_any } => self.remove(size, from, removed_any),
            Stage::ShortenRun { eighths } => self.shorten_run(eighths),
            Stage::ReduceCounts { line, word } => self.reduce_count(line, word),
            Stage::Done => {}
        }
        self.is_done()
    }

    /// Makes a failing candidate the new best.
    fn accept(&mut self, text: Vec<String>) {
        self.recoveries = recovery_lines(self.labs, &text);
        self.best = text;
    }

    /// Indexes of the removable lines. Recovery lines are removed only with their faults.
    fn removable(&self) -> Vec<usize> {
        let is_preserved = |line: &str| {
            let first = line.split_whitespace().next().unwrap_or("");
            PRESERVED_KEYWORDS.contains(&first)
                || (self.keeps_setup && !TIMING_KEYWORDS.contains(&first))
                || first.starts_with('#')
                || self.labs.declares_cluster(first)
        };
        let lines = self.best.iter().enumerate();
        let candidates = lines
            .filter(|(index, line)| !is_preserved(line) && !self.recoveries.contains_key(index));
        candidates.map(|(index, _)| index).collect()
    }

    /// Tries the scenario without one chunk of lines. At the end of a pass, starts the next one.
    fn remove(&mut self, size: usize, from: usize, removed_any: bool) {
        let removable = self.removable();
        if from >= removable.len() {
            self.stage = match size {
                0 | 1 if removed_any => Stage::Remove { size: 1, from: 0, removed_any: false },
                0 | 1 => Stage::ShortenRun { eighths: 0 },
                _ => Stage::Remove { size: size / 2, from: 0, removed_any: false },
            };
            return;
        }
        let mut removed: Vec<usize> = removable.iter().copied().skip(from).take(size).collect();
        // A recovery goes once all the faults that it undoes are gone.
        let mut orphaned_recoveries = Vec::new();
        for (recovery, faults) in &self.recoveries {
            if faults.iter().all(|fault| removed.contains(fault)) {
                orphaned_recoveries.push(*recovery);
            }
        }
        removed.extend(orphaned_recoveries);
        let lines = self.best.iter().enumerate();
        let text: Vec<String> = lines
            .filter(|(index, _)| !removed.contains(index))
            .map(|(_, line)| line.clone())
            .collect();
        let fails = self.reproduces_failure(&text);
        if fails {
            self.accept(text);
        }
        // After a removal, the next chunk has moved up to `from`.
        let from = if fails { from } else { from + size };
        self.stage = Stage::Remove { size, from, removed_any: removed_any || fails };
    }

    /// Tries ending right after the failure and the last statement, then progressively later, since
    /// other expectations may need time.
    fn shorten_run(&mut self, eighths: u64) {
        self.stage = Stage::ReduceCounts { line: 0, word: 0 };
        let Some(FailureTimes { failed_at, ended_at }) = self.failure_times else { return };
        let scenario = parse(self.labs, &join_lines(&self.best)).scenario;
        let statement_times =
            scenario.statements.iter().filter_map(|statement| match statement.when {
                When::At(at) => Some(at),
                When::Start | When::Every { .. } | When::On { .. } => None,
            });
        let earliest = statement_times.max().unwrap_or(Time::ZERO).max(failed_at);
        // For example, if the failure is at 2 s and the run ends at 10 s, the slack is 8 s. The
        // attempts then end just after 2, 3, 4 and 6 s.
        let slack = ended_at.since(earliest).0;
        // The new end is the first whole millisecond after the time that is kept.
        let end_ms = (earliest.0 + slack / 8 * eighths) / 1_000 + 1;
        if end_ms * 1_000 >= ended_at.0 {
            return;
        }
        let is_end = |line: &&String| line.split_whitespace().next() == Some("end");
        let mut text: Vec<String> =
            self.best.iter().filter(|line| !is_end(line)).cloned().collect();
        text.push(format!("end      {end_ms}ms"));
        if self.reproduces_failure(&text) {
            self.accept(text);
        } else if eighths < 4 {
            self.stage = Stage::ShortenRun { eighths: (2 * eighths).max(1) };
        }
    }

    /// Tries smaller values for counts such as `5 nodes`, `5 clients` or `keys uniform of 100`.
    fn reduce_count(&mut self, line: usize, word: usize) {
        let Some(text) = self.best.get(line).filter(|_| !self.keeps_setup).cloned() else {
            self.stage = Stage::Done;
            return;
        };
        let tokens = tokenize(&text).swap_remove(0).tokens;
        let Some(token) = tokens.get(word) else {
            self.stage = Stage::ReduceCounts { line: line + 1, word: 0 };
            return;
        };
        self.stage = Stage::ReduceCounts { line, word: word + 1 };
        let next_word = tokens.get(word + 1).map(|next| next.raw);
        let is_count = matches!(next_word, Some("nodes" | "clients" | "keys"))
            || (word > 0 && tokens[word - 1].raw == "of");
        let Ok(number) = token.raw.parse::<u32>() else { return };
        if !is_count || number <= 1 || PRESERVED_KEYWORDS.contains(&tokens[0].raw) {
            return;
        }
        let (before, after) = (&text[..token.start as usize], &text[token.end() as usize..]);
        // Try the boldest reductions first, and keep the first that still fails.
        for smaller in [1, 2, 3, number / 2, number - 1] {
            if smaller >= number {
                break;
            }
            let mut candidate = self.best.clone();
            candidate[line] = format!("{before}{smaller}{after}");
            if self.reproduces_failure(&candidate) {
                self.accept(candidate);
                break;
            }
        }
    }

    /// Whether the candidate fails like the original. The first call records the signature. If the
    /// original passes without its faults, the candidate must too: otherwise the reduction itself
    /// would have caused the failure.
    fn reproduces_failure(&mut self, lines: &[String]) -> bool {
        self.attempts += 1;
        let text = join_lines(lines);
        let mut session = self.open(&text);
        // Reject candidates with errors or new warnings.
        let original = self.failure.clone();
        let known = |message: &String| {
            original.as_ref().is_none_or(|signature| signature.diagnostics.contains(message))
        };
        let mut diagnostics = session.diagnostics().into_iter();
        if diagnostics.any(|diagnostic| !diagnostic.is_warning || !known(&diagnostic.message)) {
            return false;
        }
        // Runs the scenario to its end, noting whether a cluster ever lost its quorum or all nodes.
        let outage = OutageSeverity::worst_in_run(&mut session);
        let verdicts = session.verdicts();
        let is_target = |index: &usize| verdicts[*index].text == self.expectation;
        let Some(target_index) = (0..verdicts.len()).find(is_target) else { return false };
        if verdicts[target_index].holds != Some(false) {
            return false;
        }
        let mut failure = FailureSignature::new(&session, &verdicts, target_index, outage);
        match original {
            None => {
                failure.caused_by_faults = self.holds_without_faults(lines);
                self.failure = Some(failure);
                self.finding.clone_from(&verdicts[target_index].measured);
            }
            Some(original) => {
                if !original.is_preserved_by(&failure)
                    || !(self.is_same_finding)(&self.finding, &verdicts[target_index].measured)
                    || (original.caused_by_faults && !self.holds_without_faults(lines))
                {
                    return false;
                }
            }
        }
        self.failure_times = verdicts[target_index]
            .at
            .map(|failed_at| FailureTimes { failed_at, ended_at: session.end() });
        true
    }

    /// Whether the expectation holds once the faults and planted bugs are removed from `lines`.
    fn holds_without_faults(&mut self, lines: &[String]) -> bool {
        let text = without_faults(self.labs, lines);
        if let Some(cached) = &self.fault_free_result
            && cached.text == text
        {
            return cached.holds;
        }
        let mut session = self.open(&text);
        session.run_to_end();
        let verdicts = session.verdicts();
        let mut verdicts = verdicts.iter().filter(|verdict| verdict.text == self.expectation);
        let holds = verdicts.any(|verdict| verdict.holds == Some(true));
        self.fault_free_result = Some(FaultFreeResult { text, holds });
        holds
    }
}

/// The statements and comments of `text`. A statement includes its continuation lines, so that all
/// of it is removed together. One with a block keeps its layout, and any other becomes one line.
fn logical_lines(text: &str) -> Vec<String> {
    let logical_line = |source: SourceStatement<'_>| {
        let has_block = source.line.tokens.iter().any(|token| token.block().is_some());
        let lines = &text[source.bytes];
        if has_block { String::from(lines.trim()) } else { join_continuations(lines) }
    };
    source_statements(text).into_iter().map(logical_line).filter(|line| !line.is_empty()).collect()
}

/// A comment before a continuation is dropped, because it would swallow the continuation.
fn join_continuations(statement: &str) -> String {
    let mut joined = String::new();
    for line in statement.lines() {
        if let Some(end) = statement_end(&joined) {
            joined.truncate(end);
            joined.push(' ');
        }
        joined.push_str(line.trim());
    }
    joined
}

/// The offset at which the statement on `line` ends; `None` if the line is blank or a comment.
fn statement_end(line: &str) -> Option<usize> {
    let statement = tokenize(line).pop()?;
    Some(statement.tokens.last()?.end().max(statement.verbatim_end) as usize)
}

/// The number of the physical line on which each of the logical `lines` begins.
fn first_line_numbers(lines: &[String]) -> Vec<u32> {
    let mut numbers = Vec::new();
    let mut next_number = 1;
    for line in lines {
        numbers.push(next_number);
        next_number += line.lines().count() as u32;
    }
    numbers
}

fn join_lines(lines: &[String]) -> String {
    let mut text = lines.join("\n");
    text.push('\n');
    text
}

/// The scenario without `bug` statements, which enable deliberate bugs, and without timed faults.
/// Every timed command that is not listed below counts as a fault, even a membership change.
fn without_faults(labs: Registry, lines: &[String]) -> String {
    let scenario = parse(labs, &join_lines(lines)).scenario;
    let is_non_fault = |command: &Command| {
        command.is_report()
            || matches!(
                command,
                Command::Get { .. }
                    | Command::Put { .. }
                    | Command::Delete { .. }
                    | Command::Batch { .. }
                    | Command::Traffic(_)
                    | Command::ChangeTraffic(_)
                    | Command::ChangeRate { .. }
                    | Command::StopTraffic(_)
                    | Command::Caption(_)
                    | Command::Stop
            )
    };
    let timed = scenario.statements.iter().filter(|statement| statement.when != When::Start);
    let faults = timed.filter(|statement| !is_non_fault(&statement.command));
    let removed: Vec<u32> = faults.map(|statement| statement.line).collect();
    let retained = first_line_numbers(lines).into_iter().zip(lines).filter(|(number, line)| {
        !removed.contains(number) && line.split_whitespace().next() != Some("bug")
    });
    let retained: Vec<String> = retained.map(|(_, line)| line.clone()).collect();
    join_lines(&retained)
}

/// Maps each recovery line's index to the indexes of the faults it undoes.
fn recovery_lines(labs: Registry, lines: &[String]) -> BTreeMap<usize, Vec<usize>> {
    let scenario = parse(labs, &join_lines(lines)).scenario;
    let line_numbers = first_line_numbers(lines);
    let to_index = |line: u32| line_numbers.partition_point(|number| *number < line);
    let mut faults_by_recovery = BTreeMap::new();
    for Recovery { line, fault_lines } in recovery::recoveries(&scenario) {
        faults_by_recovery.insert(to_index(line), fault_lines.into_iter().map(to_index).collect());
    }
    faults_by_recovery
}
