//! Texts that differ in one value, each run to its end: what a curve is read from.

use super::edit::with_seed;
use super::source::Files;
use super::{MetricFact, Session};
use crate::lab::Registry;
use crate::scenario::vary::variants;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::quantity::quantity;

/// A family of texts on its way to the end of the last.
#[derive(Clone, Debug)]
pub struct Family {
    labs: Registry,
    texts: Vec<(String, String)>,
    next: usize,
    running: Option<Session>,
    files: Rc<Files>,
}

/// One text of a family, run to its end.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// What is its own.
    pub value: String,
    /// The same as a number, if it is one, in its base unit; times in microseconds.
    pub amount: Option<f64>,
    /// The text.
    pub text: String,
    /// What was measured.
    pub figures: Vec<MetricFact>,
    /// That its run was cut before its end, in words.
    pub cut: Option<String>,
}

impl Family {
    /// The texts of the quantity that varies in a text; empty if none does.
    #[must_use]
    pub fn of(labs: Registry, text: &str) -> Self {
        Self { labs, texts: variants(labs, text), next: 0, running: None, files: Rc::default() }
    }

    /// The same text with so many seeds, from one on.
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

    /// The same of a text that reads keys from files.
    #[must_use]
    pub fn reading(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    /// How many texts there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.texts.len()
    }

    /// True if there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    /// True once all have been run.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.next == self.texts.len()
    }

    /// Works on by so many events; a member once it has been run to its end.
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
