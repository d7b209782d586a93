//! Runs one scenario to its end, and reports the result as text or JSON.
//!
//! A `Session` is one simulation of a scenario. Each `expect` line of the scenario gets a
//! *verdict*. Besides holding or failing, a verdict can be undecided or untested. For example,
//! `expect durable` is untested in a run without writes.
//!
//! A report has the verdicts, warnings, the main events and the final metrics. *Static* warnings
//! are found before the run, and the others during it. `shardlab run` prints the report, and
//! `shardlab sweep` collects one for each seed.
//!
//! The crate root defines *scenario*, *verdict*, *undecided* and *untested*.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use shardlab::base::number::pluralize;
use shardlab::session::{Diagnostic, Limits, MetricView, Session, Verdict};

use super::ScenarioError;
use super::load::open;
use crate::scenario::diagnostic::{Severity, SourceDiagnostic};
use crate::terminal::{self, format_table};

/// The text report lists only the first entries of the timeline.
const MAX_TIMELINE_ENTRIES: usize = 24;

/// A fault, an alert or a caption (the scenario's narration).
#[derive(Debug, Clone)]
pub struct TimelineEntry {
    /// Simulated time in microseconds.
    pub time_us: u64,
    pub message: String,
}

/// A part of a composite invariant, such as Raft's `agreement`, that the run never exercised.
#[derive(Debug, Clone)]
pub struct UnexercisedInvariant {
    pub name: &'static str,
    pub reason: &'static str,
}

/// Everything that the CLI reports about a finished run.
#[derive(Debug, Clone)]
pub struct RunReport {
    pub title: String,
    pub seed: u64,
    /// A hash of all events. Two runs with the same hash behaved identically.
    pub hash: u64,
    /// The number of events.
    pub events: u32,
    /// Simulated end time.
    pub end_us: u64,
    /// Why the run stopped early, if it did.
    pub early_stop_reason: Option<String>,
    /// Whether the run completed and all expectations hold.
    pub holds: bool,
    pub verdicts: Vec<Verdict>,
    /// One list for each of the `verdicts`.
    pub unexercised_invariants: Vec<Vec<UnexercisedInvariant>>,
    pub metrics: Vec<MetricView>,
    /// Sorted by time.
    pub timeline: Vec<TimelineEntry>,
    /// Static warnings, followed by run-time ones: statements that had no effect, and commands that
    /// the cluster rejected or had not completed by the end.
    pub warnings: Vec<Diagnostic>,
    /// Length of the static prefix of `warnings`.
    static_warning_count: usize,
    /// Wall-clock time.
    pub elapsed: Duration,
}

/// Opens a simulation session, failing with rendered diagnostics if the scenario has errors.
pub fn open_validated(file: &str, text: &str) -> Result<Session, ScenarioError> {
    let session = open(file, text)?;
    let errors = render_diagnostics(file, text, &session, Severity::Error);
    if !errors.is_empty() {
        return Err(ScenarioError::Invalid { diagnostics: errors });
    }
    // A scenario without a cluster would pass vacuously. The exception is one that declares
    // objects, such as vertically partitioned tables, which are analyzed without a cluster.
    let scenario = session.scenario();
    if scenario.clusters.is_empty() && scenario.declared_names().next().is_none() {
        return Err(ScenarioError::NoCluster { file: file.into() });
    }
    Ok(session)
}

/// Validates a scenario and runs it to completion, within the event budget of a batch run.
pub fn run_scenario(file: &str, text: &str) -> Result<RunReport, ScenarioError> {
    run_with_limits(file, text, Limits::BATCH)
}

/// Like [`run_scenario`], with another event budget.
pub fn run_with_limits(file: &str, text: &str, limits: Limits) -> Result<RunReport, ScenarioError> {
    let started = Instant::now();
    let mut session = open_validated(file, text)?.with_limits(limits);
    session.run_to_end();
    Ok(report_of(&session, started))
}

/// Collects the results of a finished run.
pub(super) fn report_of(session: &Session, started: Instant) -> RunReport {
    let mut warnings = session.diagnostics();
    let static_warning_count = warnings.len();
    warnings.extend(session.runtime_warnings());
    RunReport {
        title: session.title(),
        seed: session.scenario().seed,
        hash: session.trace_hash(),
        events: session.event_count(),
        end_us: session.end().0,
        early_stop_reason: session.truncation().map(|truncation| truncation.message()),
        holds: session.all_expectations_hold(),
        unexercised_invariants: (0..session.verdicts().len())
            .map(|index| unexercised_invariants(session, index))
            .collect(),
        verdicts: session.verdicts(),
        metrics: session.final_metrics(),
        timeline: timeline(session),
        warnings,
        static_warning_count,
        elapsed: started.elapsed(),
    }
}

fn unexercised_invariants(session: &Session, verdict_index: usize) -> Vec<UnexercisedInvariant> {
    let conjuncts = session.untested_conjuncts(verdict_index).into_iter();
    conjuncts
        .map(|conjunct| UnexercisedInvariant { name: conjunct.name, reason: conjunct.reason })
        .collect()
}

impl RunReport {
    /// Maps warnings back to the original source if overriding the seed inserted a line.
    /// `seeded` is the scenario text after that override.
    pub fn restore_line_numbers(&mut self, original: &str, seeded: &str) {
        if original.lines().count() == seeded.lines().count() {
            return;
        }
        let common_prefix = original
            .lines()
            .zip(seeded.lines())
            .take_while(|(original_line, seeded_line)| original_line == seeded_line);
        // The first line that differs is the inserted one. Lines are numbered from 1.
        let inserted_line = common_prefix.count() as u32 + 1;
        for warning in self.warnings.iter_mut().filter(|warning| warning.line > inserted_line) {
            warning.line -= 1;
        }
    }

    /// One row per metric and one column per cluster.
    fn metrics_table(&self, include_zeros: bool) -> String {
        // Rows and columns appear in the order in which the engine lists the metrics.
        let cells: Vec<MetricCell<'_>> = self.metrics.iter().map(MetricCell::new).collect();
        let clusters = distinct(cells.iter().map(|cell| cell.cluster));
        let mut lines: Vec<Vec<String>> = Vec::new();
        if clusters.iter().any(|name| !name.is_empty()) {
            lines.push([""].iter().chain(&clusters).map(|name| (*name).to_owned()).collect());
        }
        let mut hidden = 0_usize;
        for metric in distinct(cells.iter().map(|cell| cell.metric)) {
            let row: Vec<_> = cells.iter().filter(|cell| cell.metric == metric).collect();
            if !include_zeros && row.iter().all(|cell| cell.view.value == 0) {
                hidden += 1;
                continue;
            }
            let mut line = vec![metric.to_owned()];
            for cluster in &clusters {
                let cell = row.iter().find(|cell| cell.cluster == *cluster);
                line.push(cell.map_or_else(String::new, |cell| cell.view.formatted.clone()));
            }
            lines.push(line);
        }
        let mut text = format_table(&lines);
        if hidden > 0 {
            let metrics = pluralize(hidden, "zero-valued metric");
            let _ = writeln!(text, "  {metrics} hidden; --all shows them");
        }
        text
    }

    /// Formats the verdicts, warnings, timeline and metrics for a terminal.
    #[must_use]
    pub fn render(&self, include_zeros: bool) -> String {
        let mut text = format!("{}\n", self.title);
        if let Some(message) = &self.early_stop_reason {
            let _ = writeln!(text, "  TRUNCATED  {message}");
        }
        for (verdict, untested) in self.verdicts.iter().zip(&self.unexercised_invariants) {
            text += &render_verdict(verdict, untested);
        }
        for Diagnostic { line, message, .. } in &self.warnings[self.static_warning_count..] {
            let _ = writeln!(text, "  WARNING line {line}: {message}");
        }
        for TimelineEntry { time_us, message } in self.timeline.iter().take(MAX_TIMELINE_ENTRIES) {
            let _ = writeln!(text, "  {:>9.3} s  {message}", *time_us as f64 / 1e6);
        }
        if let more @ 1.. = self.timeline.len().saturating_sub(MAX_TIMELINE_ENTRIES) {
            let _ = writeln!(text, "             and {more} more; --trace FILE writes all events");
        }
        text += &self.metrics_table(include_zeros);
        let seconds = self.end_us as f64 / 1e6;
        let (events, hash, elapsed) =
            (self.events, self.hash, terminal::format_duration(self.elapsed));
        let _ = writeln!(
            text,
            "  seed {}, {events} events, {seconds} s simulated, {elapsed} elapsed; trace \
             {hash:016x}",
            self.seed
        );
        terminal::printable(&text)
    }

    /// The report for `--json`. A sweep stores this for each seed.
    #[must_use]
    pub fn json(&self) -> Value {
        let verdict = |(verdict, untested): (&Verdict, &Vec<UnexercisedInvariant>)| {
            let untested: Vec<&str> = untested.iter().map(|invariant| invariant.name).collect();
            json!({
                "text": verdict.text,
                "holds": verdict.holds,
                "outcome": outcome(verdict),
                "measured": verdict.measured,
                "reason": verdict.reason,
                "evidence": verdict.evidence,
                "untested": untested,
            })
        };
        // Metric values are stored in millionths.
        let metric = |view: &MetricView| (view.name.clone(), json!(view.value as f64 / 1e6));
        let warning =
            |warning: &Diagnostic| json!({ "line": warning.line, "message": warning.message });
        let formatted = |view: &MetricView| (view.name.clone(), json!(view.formatted));
        let verdicts = self.verdicts.iter().zip(&self.unexercised_invariants).map(verdict);
        json!({
            "title": self.title,
            "seed": self.seed,
            "holds": self.holds,
            "truncated": self.early_stop_reason,
            "hash": format!("{:016x}", self.hash),
            "events": self.events,
            "end_us": self.end_us,
            "verdicts": verdicts.collect::<Vec<_>>(),
            "warnings": self.warnings.iter().map(warning).collect::<Vec<_>>(),
            "metrics": self.metrics.iter().map(metric).collect::<serde_json::Map<_, _>>(),
            "formatted": self.metrics.iter().map(formatted).collect::<serde_json::Map<_, _>>(),
        })
    }
}

/// A verdict's line. A second line follows if the expectation does not hold, to give the reason, or
/// if it holds although the run left parts of it `untested`.
fn render_verdict(verdict: &Verdict, untested: &[UnexercisedInvariant]) -> String {
    let mut text = String::new();
    let status = match outcome(verdict) {
        // The scenario expected a violation, and the checker found one.
        HOLDS if verdict.outcome() == shardlab::session::Outcome::ExpectedViolation => {
            "caught".to_owned()
        }
        HOLDS => HOLDS.to_owned(),
        // Capitals make the problems stand out.
        other => other.to_uppercase(),
    };
    let Verdict { text: expectation, measured, .. } = verdict;
    let _ = writeln!(text, "  {status}  {expectation}  ({measured})");
    if verdict.holds != Some(true) {
        let _ = writeln!(text, "         {}", verdict.reason);
    } else if !untested.is_empty() {
        let parts: Vec<String> = untested
            .iter()
            .map(|invariant| format!("{} ({})", invariant.name, invariant.reason))
            .collect();
        let _ = writeln!(text, "         not exercised: {}", parts.join(", "));
    }
    text
}

/// A metric's value, and its place in the table of metrics.
struct MetricCell<'a> {
    metric: &'a str,
    /// Empty if the metric names no cluster.
    cluster: &'a str,
    view: &'a MetricView,
}

impl<'a> MetricCell<'a> {
    fn new(view: &'a MetricView) -> Self {
        // Names have the form `metric` or `metric(cluster)`.
        let (metric, cluster) = view.name.split_once('(').unwrap_or((&view.name, ""));
        Self { metric, cluster: cluster.trim_end_matches(')'), view }
    }
}

/// Removes duplicates, keeping the order of first occurrence.
fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = BTreeSet::new();
    names.filter(|name| seen.insert(*name)).collect()
}

fn timeline(session: &Session) -> Vec<TimelineEntry> {
    let lanes = session.lanes();
    let captions = lanes
        .captions
        .into_iter()
        .map(|mark| TimelineEntry { time_us: mark.at.0, message: format!("\"{}\"", mark.text) });
    let faults_and_alerts = lanes.faults.into_iter().chain(session.alerts());
    let mut entries: Vec<_> = faults_and_alerts
        .map(|mark| TimelineEntry { time_us: mark.at.0, message: mark.text })
        .collect();
    entries.extend(captions);
    entries.sort_by_key(|entry| entry.time_us);
    entries
}

/// The verdict's result as it is spelled in reports: one of the four constants below.
#[must_use]
pub fn outcome(verdict: &Verdict) -> &'static str {
    if verdict.is_untested() {
        UNTESTED
    } else if verdict.is_undecided() {
        UNDECIDED
    } else if verdict.holds == Some(true) {
        HOLDS
    } else {
        FAILS
    }
}

/// The expectation is met.
pub const HOLDS: &str = "holds";

/// The expectation is violated.
pub const FAILS: &str = "fails";

/// The run is unfinished or truncated, or the checker exhausted its budget.
pub const UNDECIDED: &str = "open";

/// The run never exercised the invariant.
pub const UNTESTED: &str = "untested";

/// Renders the static diagnostics of one severity. `session` must have been opened from `text`.
pub(super) fn render_diagnostics(
    file: &str,
    text: &str,
    session: &Session,
    severity: Severity,
) -> String {
    let is_warning = severity == Severity::Warning;
    let render = |diagnostic: &Diagnostic| {
        let span = diagnostic.start as usize..diagnostic.end as usize;
        SourceDiagnostic { file, text, span, severity, message: &diagnostic.message }.render()
    };
    let diagnostics = session.diagnostics();
    diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.is_warning == is_warning)
        .map(render)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;

    const HIDE_ZEROS: bool = false;
    const INCLUDE_ZEROS: bool = true;

    #[test]
    fn lists_faults_and_captions() {
        // The one-byte disk makes n1's first write fail, which halts the node.
        let text = "raft 3 nodes\nend 4s\ndisk n1 size 1B\nat 1s caption \"Look.\"\nat 2s wipe n2\nat 3s partition n3\n";
        let formatted = run_scenario("a.lab", text).unwrap().render(HIDE_ZEROS);
        for expected in
            ["1.000 s  \"Look.\"", "2.000 s  n2 crashes", "n2 disk is wiped", "isolated: n3"]
        {
            assert!(formatted.contains(expected), "{expected}: {formatted}");
        }
        assert!(formatted.contains("n1 halts"), "{formatted}");
    }

    #[test]
    fn metrics_table_hides_zeros_by_default() {
        let text = "ring a: 3 nodes\nring b: 4 nodes\nload 90 keys \"u{n}\"\nend 1s\n";
        let result = run_scenario("a.lab", text).unwrap();
        let (short, long) = (result.render(HIDE_ZEROS), result.render(INCLUDE_ZEROS));
        let row = |text: &str, metric_name: &str| -> Vec<String> {
            let line = text.lines().find(|line| line.trim_start().starts_with(metric_name));
            line.unwrap_or_default().split_whitespace().map(str::to_owned).collect()
        };
        assert_eq!(row(&short, "a "), ["a", "b"], "{short}");
        assert_eq!(row(&short, "keys "), ["keys", "90", "90"], "{short}");
        assert_eq!(row(&long, "lost "), ["lost", "0", "0"], "{long}");
        assert!(row(&short, "lost ").is_empty() && short.contains("--all shows them"), "{short}");
    }

    #[test]
    fn composite_invariant_lists_untested_parts() {
        let text = "raft 3 nodes\nend 4s\nat 2s c1: put x 1\nexpect agreement\nexpect durable\n";
        let result = run_scenario("a.lab", text).unwrap();
        assert!(result.holds, "{result:?}");
        let message = "not exercised: leader-completeness (no leader was elected after a commit)";
        assert!(result.render(HIDE_ZEROS).contains(message), "{}", result.render(HIDE_ZEROS));
        assert_eq!(result.json()["verdicts"][0]["untested"], json!(["leader-completeness"]));
        assert_eq!(result.json()["verdicts"][1]["untested"], json!([]));
    }

    #[test]
    fn untested_invariant_has_distinct_outcome() {
        let result =
            run_scenario("a.lab", "ring 3 nodes\nend 1s\nexpect durable\nexpect keys = 1\n")
                .unwrap();
        let outcomes: Vec<_> = result.verdicts.iter().map(outcome).collect();
        assert_eq!((outcomes, result.holds), (vec![UNTESTED, "fails"], false));
        assert!(
            result.render(HIDE_ZEROS).contains("  UNTESTED  durable"),
            "{}",
            result.render(HIDE_ZEROS)
        );
        assert_eq!(result.json()["verdicts"][0]["outcome"], UNTESTED);
    }

    #[test]
    fn warnings_keep_original_line_numbers() {
        // Lines 4 and 5 cause run-time warnings. Line 6 causes a static one, which is listed first:
        // it injects wall-clock jumps, which cannot affect Raft.
        let text = "raft 3 nodes\nend 9s\nat 2s members n1 n2\nat 3s drop n1 -> n3\n\
                    at 4s transfer leader to n3\nnemesis jump, until 9s\n";
        let result = run_scenario("a.lab", text).unwrap();
        for expected in [
            "WARNING line 4: statement had no effect: no message was in flight from n1 to n3",
            "WARNING line 5: command failed: n",
        ] {
            assert!(
                result.render(HIDE_ZEROS).contains(expected),
                "{expected}: {}",
                result.render(HIDE_ZEROS)
            );
        }
        let rendered =
            render_diagnostics("a.lab", text, &Session::open(LABS, text), Severity::Warning);
        assert!(
            rendered.contains("a.lab:6:") && !result.render(HIDE_ZEROS).contains("`jump`"),
            "{result:?}"
        );
        let lines = |result: &RunReport| -> Vec<Value> {
            result.json()["warnings"]
                .as_array()
                .unwrap()
                .iter()
                .map(|warning| warning["line"].clone())
                .collect()
        };
        assert_eq!(lines(&result), [6, 4, 5]);
        let seeded = Session::open(LABS, text).text_with_seed(3);
        let mut result = run_scenario("a.lab", &seeded).unwrap();
        result.restore_line_numbers(text, &seeded);
        assert_eq!(lines(&result), [6, 4, 5], "{seeded}");
    }
}
