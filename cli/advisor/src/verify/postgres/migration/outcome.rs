//! The result of `shardlab verify --migrate`, the rule for passing, and the text that shows both.

use serde::Serialize;
use shardlab_base::number::pluralize;
use std::collections::HashSet;
use std::fmt;
use std::time::Instant;

/// A write that waits this long fails the rehearsal.
pub(super) const MAX_WAIT_MS: u64 = 2_000;
/// The text names at most this many failures, since one fault may affect every table.
const MAX_SHOWN_FAILURES: usize = 10;

/// The observations of one rehearsal.
#[derive(Debug, Default, Serialize)]
pub struct MigrationReport {
    pub engine: String,
    /// The number of rows in the source at the start.
    pub rows: u64,
    /// The way to the target and, unless that failed, the way back.
    pub phases: Vec<Phase>,
    pub notes: Vec<String>,
    /// The reasons why the rehearsal did not pass.
    pub failures: Vec<String>,
    pub passed: bool,
}

/// The result of one direction of the migration: its steps, the writes during them, and the audit
/// afterwards.
#[derive(Debug, Serialize)]
pub struct Phase {
    pub name: String,
    pub steps: Vec<StepRun>,
    pub on_source: WriteCounts,
    pub on_target: WriteCounts,
    /// Writes that found their row in another state than the last acknowledged write left it in.
    pub lost_writes: u64,
    /// Values that a sequence returned twice.
    pub repeated_ids: u64,
    /// Rows that the audit found missing or superfluous. A changed row counts as both.
    pub wrong_rows: u64,
    /// The kinds of write that failed with an error which no generated value explains.
    pub write_errors: Vec<String>,
    /// The kinds of write that worked before the handover, but never after it.
    pub unproven_writes: Vec<String>,
}

/// All runs of one step of `migrate.sh`.
#[derive(Debug, Serialize)]
pub struct StepRun {
    pub name: String,
    pub interruptions: u64,
    pub completions: u64,
    /// The longest time that a write took, including its retries on the other side.
    pub longest_wait_ms: u64,
    pub error: Option<String>,
    #[serde(skip)]
    pub(super) started: Instant,
    #[serde(skip)]
    pub(super) ended: Instant,
}

/// The writes that one side acknowledged or refused.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct WriteCounts {
    pub inserts: u64,
    pub updates: u64,
    /// Updates of a shard key or a foreign key.
    pub key_updates: u64,
    pub deletes: u64,
    /// Writes whose generated values broke a constraint. They do not fail the rehearsal.
    pub refused: u64,
    /// Writes that ended with any other error, each of which fails the rehearsal.
    pub failed: u64,
}

impl WriteCounts {
    pub(super) fn add(&mut self, other: Self) {
        self.inserts += other.inserts;
        self.updates += other.updates;
        self.key_updates += other.key_updates;
        self.deletes += other.deletes;
        self.refused += other.refused;
        self.failed += other.failed;
    }

    fn acknowledged(self) -> u64 {
        self.inserts + self.updates + self.key_updates + self.deletes
    }
}

impl StepRun {
    pub(super) fn start(name: &str) -> Self {
        let now = Instant::now();
        Self {
            name: name.into(),
            interruptions: 0,
            completions: 0,
            longest_wait_ms: 0,
            error: None,
            started: now,
            ended: now,
        }
    }
}

impl Phase {
    /// Whether every acknowledged write was found, and no ID was drawn twice.
    #[must_use]
    pub fn is_intact(&self) -> bool {
        self.lost_writes + self.wrong_rows + self.repeated_ids == 0
    }

    fn failures(&self) -> Vec<String> {
        let mut failures = Vec::new();
        if self.lost_writes + self.wrong_rows > 0 {
            failures.push(format!("acknowledged writes were lost on the way {}", self.name));
        }
        if self.repeated_ids > 0 {
            failures.push("a sequence returned a value twice".into());
        }
        for StepRun { name, error, longest_wait_ms, .. } in &self.steps {
            failures.extend(error.iter().map(|error| format!("{name} failed: {error}")));
            if *longest_wait_ms >= MAX_WAIT_MS {
                failures.push(format!("a write waited {longest_wait_ms} ms during {name}"));
            }
        }
        failures.extend(self.write_errors.iter().chain(&self.unproven_writes).cloned());
        // A handover without writes before and after it would prove nothing.
        let is_idle = self.on_source.acknowledged() == 0 || self.on_target.acknowledged() == 0;
        if is_idle && failures.is_empty() {
            failures.push(format!("one side acknowledged no write on the way {}", self.name));
        }
        failures
    }
}

impl MigrationReport {
    pub(super) fn conclude(&mut self) {
        self.failures = self.phases.iter().flat_map(Phase::failures).collect();
        // The same kind of write may fail in both directions.
        let mut seen = HashSet::new();
        self.failures.retain(|failure| seen.insert(failure.clone()));
        self.passed = self.failures.is_empty();
    }
}

impl fmt::Display for WriteCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { inserts, updates, key_updates, deletes, refused, failed } = self;
        write!(
            f,
            "{inserts} inserts, {updates} updates, {key_updates} key updates and {deletes} deletes \
             ({refused} refused for their values, {failed} failed)"
        )
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "The way {}", self.name)?;
        writeln!(f, "  Step      Interrupted  Completed  Longest wait of a write")?;
        for StepRun { name, interruptions, completions, longest_wait_ms, .. } in &self.steps {
            writeln!(f, "  {name:9} {interruptions:11} {completions:10} {longest_wait_ms:21} ms")?;
        }
        writeln!(f, "  The source acknowledged {}.", self.on_source)?;
        writeln!(f, "  The target acknowledged {}.", self.on_target)?;
        writeln!(
            f,
            "  {} missed an earlier write, and the audit found {}.",
            pluralize(self.lost_writes, "write"),
            pluralize(self.wrong_rows, "wrong row")
        )
    }
}

impl fmt::Display for MigrationReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}, with {}\n", self.engine, pluralize(self.rows, "row"))?;
        for phase in &self.phases {
            writeln!(f, "{phase}")?;
        }
        for note in &self.notes {
            writeln!(f, "{note}")?;
        }
        if !self.passed {
            let (shown, rest) = self.failures.split_at(self.failures.len().min(MAX_SHOWN_FAILURES));
            let more = (!rest.is_empty()).then(|| format!("; and {} more", rest.len()));
            return write!(f, "Failed: {}{}.", shown.join("; "), more.unwrap_or_default());
        }
        let steps = self.phases.iter().flat_map(|phase| &phase.steps);
        let longest = steps.map(|step| step.longest_wait_ms).max().unwrap_or_default();
        write!(f, "Passed: no acknowledged write was lost, and none waited over {longest} ms.")
    }
}
