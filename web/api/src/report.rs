//! The results that the JavaScript API returns, converted from the engine's view of a `Session`.
//!
//! These types are separate from the engine's own because their field names are public: they are
//! declared in `web/package/js/index.d.ts`, and must not change when the engine is refactored. An
//! *expectation* is an `expect` line of the scenario, or an invariant that its lab always checks.

use serde::Serialize;
use shardlab_runtime::session::{self, Session};

/// The outcome of one expectation.
#[derive(Clone, Debug, Serialize)]
pub struct Verdict {
    /// The expectation as written in the scenario.
    text: String,
    /// `None` if there is no result: the run ended too early, or a checker gave up.
    holds: Option<bool>,
    /// The run never exercised the invariant.
    untested: bool,
    /// The value that was observed, formatted with its unit.
    measured: String,
    /// A sentence that explains the outcome.
    reason: String,
    /// The simulated time, in microseconds, at which the expectation was decided.
    at_us: Option<u64>,
}

/// One measurement at the end of a run, such as the throughput.
#[derive(Clone, Debug, Serialize)]
pub struct Metric {
    name: String,
    /// The value with its unit, for display.
    formatted: String,
    /// In millionths of the metric's unit.
    value: i64,
    description: &'static str,
}

/// An error or warning about a scenario.
#[derive(Clone, Debug, Serialize)]
pub struct Diagnostic {
    line: u32,
    /// `start..end` is the span in the scenario text.
    start: u32,
    end: u32,
    message: String,
    suggestion: Option<String>,
    is_warning: bool,
}

/// The result of `parse`.
#[derive(Clone, Debug, Serialize)]
pub struct Parsed {
    title: String,
    summary: String,
    /// The scenario as the engine would print it.
    canonical_text: String,
    diagnostics: Vec<Diagnostic>,
    /// The scenario, encoded for a share link.
    link: String,
}

/// The result of `run`.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    title: String,
    /// Whether every expectation held.
    ok: bool,
    /// The reason why the run stopped early.
    truncated: Option<String>,
    /// The simulated time, in microseconds, at which the run ended.
    end_us: u64,
    events: u32,
    /// Hexadecimal hash of the run's event trace.
    hash: String,
    verdicts: Vec<Verdict>,
    metrics: Vec<Metric>,
    diagnostics: Vec<Diagnostic>,
    /// Problems that appeared only while the scenario ran, rather than when it was parsed.
    runtime_warnings: Vec<Diagnostic>,
}

/// The result of `sweep` for one seed.
#[derive(Clone, Debug, Serialize)]
pub struct SeedReport {
    seed: u64,
    /// Whether every expectation held.
    pub holds: bool,
    /// The failed expectations, each with the measured value.
    #[serde(rename = "failed")]
    pub failure_details: Vec<String>,
    /// The failed expectations as written in the scenario.
    pub failed_expectations: Vec<String>,
    /// The number of expectations left open because the run was truncated or the linearizability
    /// checker gave up. Any other expectation without a result counts as failed.
    pub undecided: u32,
    /// Expectations about invariants that the run never exercised.
    pub untested: Vec<String>,
    /// The reason why the run stopped early.
    pub truncated: Option<String>,
    diagnostics: Vec<Diagnostic>,
    hash: String,
}

fn diagnostics(session: &Session) -> Vec<Diagnostic> {
    convert_diagnostics(session.diagnostics())
}

fn convert_diagnostics(diagnostics: Vec<session::Diagnostic>) -> Vec<Diagnostic> {
    diagnostics
        .into_iter()
        .map(|diagnostic| Diagnostic {
            line: diagnostic.line,
            start: diagnostic.start,
            end: diagnostic.end,
            message: diagnostic.message,
            suggestion: diagnostic.suggestion,
            is_warning: diagnostic.is_warning,
        })
        .collect()
}

fn truncation_reason(session: &Session) -> Option<String> {
    session.truncation().map(|truncated| truncated.message())
}

fn hash(session: &Session) -> String {
    format!("{:016x}", session.trace_hash())
}

impl Report {
    /// Describes a session whose simulation has run to completion.
    #[must_use]
    pub fn of(session: &Session) -> Self {
        let verdicts = session.verdicts();
        Self {
            title: session.title(),
            ok: session.all_expectations_hold(),
            truncated: truncation_reason(session),
            end_us: session.end().0,
            events: session.event_count(),
            hash: hash(session),
            verdicts: verdicts
                .into_iter()
                .map(|verdict| Verdict {
                    untested: verdict.is_untested(),
                    text: verdict.text,
                    holds: verdict.holds,
                    measured: verdict.measured,
                    reason: verdict.reason,
                    at_us: verdict.at.map(|time| time.0),
                })
                .collect(),
            metrics: session
                .final_metrics()
                .into_iter()
                .map(|metric| Metric {
                    name: metric.name,
                    formatted: metric.formatted,
                    value: metric.value,
                    description: metric.description,
                })
                .collect(),
            diagnostics: diagnostics(session),
            runtime_warnings: convert_diagnostics(session.runtime_warnings()),
        }
    }
}

impl Parsed {
    #[must_use]
    pub fn of(session: &Session) -> Self {
        Self {
            title: session.title(),
            summary: session.summary(),
            canonical_text: session.canonical_text(),
            diagnostics: diagnostics(session),
            link: session.share_link(),
        }
    }
}

impl SeedReport {
    #[must_use]
    pub fn of(seed: u64, session: &Session) -> Self {
        let mut report = Self {
            seed,
            holds: session.all_expectations_hold(),
            failure_details: Vec::new(),
            failed_expectations: Vec::new(),
            undecided: 0,
            untested: Vec::new(),
            truncated: truncation_reason(session),
            diagnostics: diagnostics(session),
            hash: hash(session),
        };
        for verdict in session.verdicts() {
            match verdict.holds {
                _ if verdict.is_untested() => report.untested.push(verdict.text),
                _ if verdict.is_undecided() => report.undecided += 1,
                Some(true) => {}
                // A scenario may repeat an `expect` line, and the seed fails it only once.
                _ if report.failed_expectations.contains(&verdict.text) => {}
                Some(false) | None => {
                    report.failure_details.push(format!("{}: {}", verdict.text, verdict.measured));
                    report.failed_expectations.push(verdict.text);
                }
            }
        }
        report
    }
}
