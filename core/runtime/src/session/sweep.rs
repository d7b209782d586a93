//! Runs variants of a scenario that differ in one value, so that metrics can be plotted against it.
//!
//! The value is either a parameter that the scenario's `vary` statement lists, or the seed. Each
//! variant is a scenario text of its own, and yields one [`SweepPoint`].

use super::edit::with_seed;
use super::key_source::Files;
use super::{MetricView, Session};
use crate::lab::Registry;
use crate::scenario::parse;
use crate::scenario::vary::{Variant, variants};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};

/// Runs each variant to completion, incrementally.
#[derive(Clone, Debug)]
pub struct ParameterSweep {
    labs: Registry,
    scenarios: Vec<Variant>,
    /// The errors of the scenario as written, for which no variant's value is to blame.
    original_errors: Vec<String>,
    current_variant: usize,
    /// The session of `current_variant`, once that has been opened.
    running: Option<Session>,
    /// Contents of the input files that the scenario names.
    files: Rc<Files>,
}

/// The result of one variant.
#[derive(Clone, Debug, PartialEq)]
pub struct SweepPoint {
    /// The parameter value as written.
    pub value: String,
    /// The value in its base unit (microseconds for durations), if numeric.
    pub numeric_value: Option<f64>,
    /// The variant's scenario text.
    pub scenario_text: String,
    pub metrics: Vec<MetricView>,
    /// The error that the value causes, if any. `metrics` is then empty, because a run skips the
    /// invalid statement and thus does not measure the value.
    pub error: Option<String>,
    /// The reason why the run stopped early, if it did.
    pub truncation_reason: Option<String>,
}

fn error_messages(labs: Registry, text: &str) -> Vec<String> {
    let diagnostics = parse(labs, text).diagnostics.into_iter();
    diagnostics.filter(|diagnostic| !diagnostic.is_warning).map(|error| error.message).collect()
}

impl ParameterSweep {
    /// Sweeps the values that the scenario's `vary` statement lists. Empty if there is none.
    #[must_use]
    pub fn new(labs: Registry, text: &str) -> Self {
        Self {
            labs,
            scenarios: variants(labs, text),
            original_errors: error_messages(labs, text),
            current_variant: 0,
            running: None,
            files: Rc::default(),
        }
    }

    /// Sweeps the seeds `1..=count`.
    #[must_use]
    pub fn seeds(labs: Registry, text: &str, count: u64) -> Self {
        let seeded = |seed: u64| Variant { value: seed.to_string(), text: with_seed(text, seed) };
        Self {
            labs,
            scenarios: (1..=count).map(seeded).collect(),
            original_errors: error_messages(labs, text),
            current_variant: 0,
            running: None,
            files: Rc::default(),
        }
    }

    #[must_use]
    pub fn with_files(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.scenarios.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.scenarios.is_empty()
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.current_variant == self.scenarios.len()
    }

    /// Simulates about `max_events` more events. Returns a point whenever a variant completes.
    pub fn step(&mut self, max_events: u32) -> Option<SweepPoint> {
        let Variant { value, text } = self.scenarios.get(self.current_variant)?;
        let session = self.running.get_or_insert_with(|| {
            Session::open_incremental_with_files(self.labs, text, self.files.clone())
        });
        // A sweep never rewinds, so it needs no checkpoints.
        let is_finished = session.compute_without_checkpoints(max_events);
        if !is_finished {
            return None;
        }
        let numeric_value = parse_quantity(value).map(|quantity| {
            // Millionths of a second are already microseconds.
            let scale = if quantity.unit == Unit::Time { 1.0 } else { 1e6 };
            quantity.millionths as f64 / scale
        });
        let error = error_messages(self.labs, text)
            .into_iter()
            .find(|message| !self.original_errors.contains(message));
        let point = SweepPoint {
            value: value.clone(),
            numeric_value,
            scenario_text: text.clone(),
            metrics: if error.is_none() { session.final_metrics() } else { Vec::new() },
            error,
            truncation_reason: session.truncation().map(|truncation| truncation.message()),
        };
        self.running = None;
        self.current_variant += 1;
        Some(point)
    }
}
