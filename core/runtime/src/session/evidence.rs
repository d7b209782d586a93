//! Records the parts of a scenario's evidence that the final state of its run no longer shows.
//!
//! "Before and after" needs the value that a metric had earlier, and a mechanism is best shown by
//! the events through which it worked. Finding either afterwards would replay the run, so the run
//! notes them as it passes. For example, `evidence "Before" keys(n1) at 1s` is evaluated just before
//! the first step that is later than 1 s.
//!
//! Invariant: the record is part of each checkpoint and never affects the trace.

use super::Session;
use super::describe::event_view;
use super::metric_source::{MetricSource, Number};
use super::run::Run;
use super::script::Script;
use super::view_model::MarkerView;
use crate::lab::{Process, ScriptEvent, TraceEvent};
use crate::scenario::MetricName;
use crate::scenario::evidence::Quotation;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use shardlab_base::{Duration, Time};
use shardlab_sim::{Event, SimEventKind};

/// Formatting events is slow, so a quotation that an edit has made stale is not sought for longer.
const SEARCH_WINDOW: Duration = Duration::seconds(1);

/// The value of a metric at one time.
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The value with its unit.
    pub text: String,
    /// `None` for the result of a query that returned no number.
    pub number: Option<Number>,
}

/// The evidence that a run has passed so far.
#[derive(Clone, Debug, Default)]
pub(super) struct EvidenceRecord {
    /// By index into `EvidenceSpec::readings`; `None` if the metric had no value at that time.
    readings: BTreeMap<usize, Option<Measurement>>,
    /// By index into `EvidenceSpec::quotations`.
    events: BTreeMap<usize, MarkerView>,
}

fn measure(source: &MetricSource<'_>, metric: &MetricName) -> Option<Measurement> {
    if source.unmeasured_reason(metric).or_else(|| source.vacuous_reason(metric)).is_some() {
        return None;
    }
    let number = source.evaluate(metric);
    let text = match source.query_result(metric) {
        Some(result) => result.describe(),
        None => number?.format(),
    };
    Some(Measurement { text, number })
}

fn is_in_window(quotation: &Quotation, at: Time) -> bool {
    at >= quotation.from && at.since(quotation.from) < SEARCH_WINDOW
}

impl Run {
    /// Takes the readings that are due before `time`. No step may be due before then.
    #[inline]
    pub(super) fn take_readings_until(&mut self, script: &Script, time: Time) {
        for (index, reading) in script.scenario.evidence.readings().enumerate() {
            if reading.at >= time || self.evidence.readings.contains_key(&index) {
                continue;
            }
            let source = MetricSource {
                metrics: &self.metrics,
                monitors: &self.monitors,
                latencies: &self.time_series.clusters,
                nodes: &self.nodes,
                world: &self.world,
                scenario: &script.scenario,
                planned_operations: &script.planned_operations,
                now: reading.at,
            };
            self.evidence.readings.insert(index, measure(&source, reading.metric));
        }
    }

    /// Keeps `event` for each quotation that it is the first to match.
    #[inline]
    pub(super) fn record_if_quoted(&mut self, script: &Script, event: &Event<Process>) {
        for (index, quotation) in script.scenario.evidence.quotations.iter().enumerate() {
            let is_sought =
                is_in_window(quotation, event.at) && !self.evidence.events.contains_key(&index);
            // A caption is the author's own text, and so proves nothing.
            let is_caption = matches!(
                event.kind,
                SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Caption(_)))
            );
            if is_sought && !is_caption {
                let view = event_view(event, &self.nodes);
                let text = format!("{} {}", view.node_name, view.text);
                if text.contains(&quotation.words) {
                    let marker =
                        MarkerView { at: view.at, seq: Some(view.seq), text, is_recovery: false };
                    self.evidence.events.insert(index, marker);
                }
            }
        }
    }
}

impl Session {
    /// One metric at the frontier, with its unit. `None` if it is undefined or has no samples.
    #[must_use]
    pub fn final_measurement(&self, metric: &MetricName) -> Option<String> {
        Some(measure(&self.metric_source(self.timeline.frontier()), metric)?.text)
    }

    /// One metric at the playhead, with its unit. `None` if it is undefined or has no samples.
    #[must_use]
    pub fn current_measurement(&self, metric: &MetricName) -> Option<String> {
        Some(measure(&self.metric_source(self.playback_run()), metric)?.text)
    }

    /// One metric at an earlier time, provided that an `evidence` line asks for it.
    #[must_use]
    pub fn earlier_measurement(&self, metric: &MetricName, at: Time) -> Option<Measurement> {
        let mut readings = self.script.scenario.evidence.readings();
        let index = readings.position(|reading| reading.metric == metric && reading.at == at)?;
        self.timeline.frontier().evidence.readings.get(&index)?.clone()
    }

    /// The event or alert that matched `EvidenceSpec::quotations[index]`, if the run has had one.
    #[must_use]
    pub fn quoted_event(&self, index: usize) -> Option<MarkerView> {
        let quotation = self.script.scenario.evidence.quotations.get(index)?;
        // Alerts are derived from the metrics, and are not in the trace.
        let is_quoted = |alert: &MarkerView| {
            is_in_window(quotation, alert.at) && alert.text.contains(&quotation.words)
        };
        let recorded = self.timeline.frontier().evidence.events.get(&index).cloned();
        recorded.or_else(|| self.alerts().into_iter().find(is_quoted))
    }
}
