//! Formats a grade as text for a learner, or as JSON for a teacher's scripts.

use std::fmt::Write as _;

use serde_json::{Map, Value, json};
use shardlab::base::number::pluralize;
use shardlab::scenario::link::encode_link;
use shardlab_exercises::{
    ComparisonRow, Exercise, Failure, FailureKind, Grade, Measurement, Position, SEEDS,
    comparison_rows, format_micros,
};

use super::ExerciseError;
use crate::error::format_chain;
use crate::scenario::diagnostic::{Severity, SourceDiagnostic};
use crate::terminal::{format_table, printable};

/// The grade of one file, with what is needed to present it.
pub(super) struct Report<'r> {
    pub(super) exercise: &'r Exercise,
    pub(super) file: &'r str,
    pub(super) program: &'r str,
    pub(super) grade: &'r Grade,
    pub(super) seeds: u32,
    pub(super) passed_runs: usize,
    pub(super) total_runs: usize,
    pub(super) base_url: &'r str,
}

impl Report<'_> {
    pub(super) fn to_text(&self) -> String {
        let text = match self.grade {
            Grade::Passed { measurements, reference_measurements } => {
                self.describe_pass(measurements, reference_measurements)
            }
            Grade::Failed(failure) => self.describe_failure(failure),
        };
        // A student's program must not be able to send escape sequences to the teacher's terminal.
        printable(&text)
    }

    fn describe_pass(&self, measurements: &[Measurement], reference: &[Measurement]) -> String {
        let tests = pluralize(self.exercise.tests.len(), "test");
        let runs = pluralize(self.total_runs, "run");
        let mut text = format!("{}: passed {tests} in {runs}.\n", self.file);
        if self.seeds < SEEDS && self.exercise.tests.iter().any(|test| test.is_random) {
            let _ = writeln!(text, "A full grading uses {SEEDS} seeds, not {}.", self.seeds);
        }
        let mut rows = vec![["", "This program", "Reference"].map(String::from).to_vec()];
        for ComparisonRow { label, own, reference } in comparison_rows(measurements, reference) {
            rows.push([label, own, reference].map(String::from).to_vec());
        }
        if rows.len() > 1 {
            let benchmark = &self.exercise.tests[self.exercise.benchmark].title;
            let _ = write!(text, "\nIn the test “{benchmark}”:\n{}", format_table(&rows));
        }
        text
    }

    fn describe_failure(&self, failure: &Failure) -> String {
        let test = &self.exercise.tests[failure.test];
        let seed = if test.is_random { format!(" with seed {}", failure.seed) } else { "".into() };
        let mut text = format!("{}: failed the test “{}”{seed}.\n\n", self.file, test.title);
        match failure.position {
            Some(position) => text.push_str(&self.quote_source(position, &failure.explanation)),
            None => text.extend([&failure.explanation, "\n"]),
        }
        let Some(link) = self.link(failure) else { return text };
        let run = if failure.is_shrunk { "a reduced form of the run" } else { "the run" };
        let micros = failure.at.map_or(0, |at| at.0);
        let at = if micros == 0 { "".into() } else { format!(" at {}", format_micros(micros)) };
        let action = if self.base_url.is_empty() {
            "add this to the address of a Shardlab page (`--base-url` does so)"
        } else {
            "open"
        };
        let _ = writeln!(text, "\nThe test: {}", test.description.replace('\n', " "));
        let _ = writeln!(text, "\nTo see {run}{at}, {action}:\n{link}");
        text
    }

    fn quote_source(&self, position: Position, message: &str) -> String {
        let Self { file, program: text, .. } = *self;
        let start = byte_offset(text, position);
        SourceDiagnostic { file, text, span: start..start, severity: Severity::Error, message }
            .render()
    }

    /// Opens the failing run at the offending event. `None` if there is no run to look at.
    fn link(&self, failure: &Failure) -> Option<String> {
        let has_run = failure.kind != FailureKind::SyntaxError;
        let at = failure.at.map_or_default(|at| format!("&at={}", at.0));
        has_run.then(|| format!("{}#{}{at}", self.base_url, encode_link(&failure.scenario)))
    }

    /// `docs/exercises.md` documents the fields.
    pub(super) fn to_json(&self) -> Value {
        let mut report = json!({
            "file": self.file,
            "exercise": self.exercise.id,
            "passed": matches!(self.grade, Grade::Passed { .. }),
            "seeds": self.seeds,
            "passed_runs": self.passed_runs,
            "total_runs": self.total_runs,
        });
        match self.grade {
            Grade::Passed { measurements, reference_measurements } => {
                report["measurements"] = measurements_to_json(measurements);
                report["reference_measurements"] = measurements_to_json(reference_measurements);
            }
            Grade::Failed(failure) => {
                report["failure"] = json!({
                    "test": failure.test_title,
                    "seed": failure.seed,
                    "kind": failure.kind,
                    "expectation": failure.expectation,
                    "explanation": failure.explanation,
                    "position": failure.position,
                    "at_micros": failure.at.map(|at| at.0),
                    "shrunk": failure.is_shrunk,
                    "link": self.link(failure),
                });
            }
        }
        report
    }
}

/// The line of JSON for a file that got no grade, so that a teacher's script does not overlook it.
pub(super) fn error_to_json(exercise: &Exercise, file: &str, error: &ExerciseError) -> Value {
    json!({ "file": file, "exercise": exercise.id, "passed": false, "error": format_chain(error) })
}

/// Maps each metric to its value in its base unit, such as seconds or bytes.
fn measurements_to_json(measurements: &[Measurement]) -> Value {
    let entries = measurements.iter().map(|Measurement { metric, millionths, .. }| {
        (metric.clone(), Value::from(*millionths as f64 / 1e6))
    });
    Map::from_iter(entries).into()
}

/// A column beyond the end of its line stands for that end.
fn byte_offset(text: &str, Position { line, column }: Position) -> usize {
    let earlier_lines = text.split_inclusive('\n').take(line.saturating_sub(1) as usize);
    let line_start: usize = earlier_lines.map(str::len).sum();
    let line = text[line_start..].lines().next().unwrap_or_default();
    let character = line.char_indices().nth(column.saturating_sub(1) as usize);
    line_start + character.map_or(line.len(), |(offset, _)| offset)
}
