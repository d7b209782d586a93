//! The JavaScript API, exported by both the package and the page.

pub mod report;

use js_sys::{RangeError, TypeError};
use serde::Serialize;
use shardlab_runtime::lab::Registry;
use shardlab_runtime::session::{Session, with_seed};
use wasm_bindgen::prelude::*;

use report::{Parsed, Report, SeedReport};

/// Seeds of one call of `sweep`, at most.
const SEEDS_MAX: u32 = 100_000;

/// A session that knows its whole run.
fn complete(labs: Registry, text: &str) -> Session {
    let mut session = Session::open(labs, text);
    session.run_through();
    session
}

/// A value as a plain object of JavaScript.
///
/// # Errors
/// When it cannot be given to JavaScript.
pub fn to_js<T: Serialize>(value: &T) -> Result<JsValue, JsValue> {
    let serializer = serde_wasm_bindgen::Serializer::json_compatible();
    value.serialize(&serializer).map_err(|error| JsValue::from_str(&error.to_string()))
}

/// The words of what should be a text. JavaScript may hand over anything, and the page must survive it.
fn words(text: &JsValue) -> Result<String, JsValue> {
    let refuse =
        || TypeError::new("A scenario is a text: a string, such as \"ring 4 nodes\".").into();
    text.as_string().ok_or_else(refuse)
}

/// Runs a text to its end and reports.
///
/// # Errors
/// When it is no text, or the report cannot be given to JavaScript.
pub fn run(labs: Registry, text: &JsValue) -> Result<JsValue, JsValue> {
    to_js(&Report::of(&complete(labs, &words(text)?)))
}

/// Reads a text and says what was understood.
///
/// # Errors
/// When it is no text, or the answer cannot be given to JavaScript.
pub fn parse(labs: Registry, text: &JsValue) -> Result<JsValue, JsValue> {
    to_js(&Parsed::of(&Session::open(labs, &words(text)?)))
}

/// Runs a text with many seeds.
///
/// # Errors
/// When it is no text or no range of seeds, or the reports cannot be given to JavaScript.
pub fn sweep(labs: Registry, text: &JsValue, from: f64, to: f64) -> Result<JsValue, JsValue> {
    let text = words(text)?;
    let is_seed =
        |number: f64| number.fract() == 0.0 && (0.0..=f64::from(u32::MAX)).contains(&number);
    if !is_seed(from) || !is_seed(to) || to < from || to - from > f64::from(SEEDS_MAX) {
        let told =
            format!("Seeds are whole numbers from one up to another, at most {SEEDS_MAX} of them.");
        return Err(RangeError::new(&told).into());
    }
    let reports: Vec<SeedReport> = (from as u64..to as u64)
        .map(|seed| SeedReport::of(seed, &complete(labs, &with_seed(&text, seed))))
        .collect();
    to_js(&reports)
}

/// The version of the engine.
#[must_use]
pub fn version() -> String {
    env!("CARGO_PKG_VERSION").to_owned()
}
