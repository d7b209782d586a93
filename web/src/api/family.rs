//! Texts that differ in one value, or in the seed, run to their ends for a worker: one slice of work a step.

use js_sys::Array;
use shardlab::LABS;
use shardlab::session::family;
use wasm_bindgen::prelude::*;

/// Events of one step.
const STEP: u32 = 50_000;

/// A family of texts.
#[wasm_bindgen(skip_typescript)]
pub struct Family(family::Family);

#[wasm_bindgen]
impl Family {
    /// The texts of what varies in a text; of so many seeds, if there are any.
    #[wasm_bindgen(constructor)]
    #[must_use]
    pub fn new(text: &str, seeds: u32) -> Self {
        let family = match seeds {
            0 => family::Family::of(LABS, text),
            count => family::Family::seeds(LABS, text, count.into()),
        };
        Self(family.reading(super::files::given()))
    }

    /// How many texts there are.
    #[must_use]
    pub fn total(&self) -> u32 {
        self.0.len() as u32
    }

    /// True once all have been run.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.0.is_done()
    }

    /// Works on; one that has come to its end as its value, the same as a number, its text, and its figures: each a
    /// name, a number and how that reads.
    pub fn step(&mut self) -> Option<Array> {
        let member = self.0.step(STEP)?;
        let figures = Array::new();
        for figure in &member.figures {
            let number = figure.value as f64 / 1e6;
            let (name, shown) = (figure.name.as_str().into(), figure.shown.as_str().into());
            figures.push(&Array::of3(&name, &number.into(), &shown));
        }
        let amount = member.amount.unwrap_or(f64::NAN);
        Some(Array::of4(&member.value.into(), &amount.into(), &member.text.into(), &figures))
    }
}
