//! Parameter sweeps: runs variants of a scenario that differ in one value.

use super::edit::with_seed;
use super::source::Files;
use super::{MetricFact, Session};
use crate::lab::Registry;
use crate::scenario::vary::variants;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::quantity::quantity;

/// Runs each variant to completion, incrementally.
#[derive(Clone, Debug)]
pub struct Family {
    labs: Registry,
    texts: Vec<(String, String)>,
    next: usize,
    running: Option<Session>,
    files: Rc<Files>,
}

/// The result of one variant.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// The parameter value as written.
    pub value: String,
    /// The value in its base unit (microseconds for durations), if numeric.
    pub amount: Option<f64>,
    /// The variant's source.
    pub text: String,
    pub figures: Vec<MetricFact>,
    /// A message, if the run was truncated.
    pub cut: Option<String>,
}

impl Family {
    /// Sweeps the scenario's `vary` parameter. Empty if there is none.
    #[must_use]
    pub fn of(labs: Registry, text: &str) -> Self {
        Self { labs, texts: variants(labs, text), next: 0, running: None, files: Rc::default() }
    }

    /// Sweeps the seeds `1..=count`.
    #[must_use]
    pub fn seeds(labs: Registry, text: &str, count: u64) -> Self {
        let seeded = |seed: u64| (seed.to_string(), with_seed(text, seed));
        Self {
            labs,
            texts: (1..=count).map(seeded).collect(),
            next: 0,
            running: None,
            files: Rc::default(),
        }
    }

    #[must_use]
    pub fn reading(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.texts.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.next == self.texts.len()
    }

    /// Simulates about `max_events` more events. Returns a point whenever a variant completes.
    pub fn step(&mut self, most: u32) -> Option<Member> {
        let (value, text) = self.texts.get(self.next)?;
        let session = self.running.get_or_insert_with(|| {
            Session::open_in_steps_with(self.labs, text, self.files.clone())
        });
        if !session.compute_onwards(most) {
            return None;
        }
        let amount = quantity(value).map(|quantity| {
            let scale =
                if quantity.unit == shardlab_base::text::quantity::Unit::Time { 1.0 } else { 1e6 };
            quantity.millionths as f64 / scale
        });
        let member = Member {
            value: value.clone(),
            amount,
            text: text.clone(),
            figures: session.final_metrics(),
            cut: session.truncated().map(|cut| cut.words()),
        };
        self.running = None;
        self.next += 1;
        Some(member)
    }
}
