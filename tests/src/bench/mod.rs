//! The browser benchmarks, which `cargo xtask bench` runs on the release page.
//!
//! This program only drives the browser, so it need not be optimized itself. A benchmark prints its
//! results in the format of `shardlab_bench_report`, and returns an error if the page does not show
//! what it should. `docs/benchmarks.md` explains the methods.

mod browser;
mod designs;
mod frames;
mod live;
mod page_load;
mod stage;
mod tpcc;

use std::path::Path;

use serde_json::Value;
use shardlab_bench_report::Measurement;

/// The target of 60 frames a second, with an allowance for the browser's own jitter.
const MIN_FRAME_RATE: f64 = 58.0;
/// Simulated seconds per real second.
const SPEED_UNIT: &str = "× real time";

/// Runs one benchmark. `dist` holds the release page.
pub fn run(name: &str, dist: &Path) -> Result<(), String> {
    match name {
        "wasm" => browser::wasm(dist),
        "designs" => designs::designs(dist),
        "tpcc" => tpcc::tpcc(dist),
        "live" => live::live(dist),
        // The stage is the page's drawing of the clusters.
        "stage" => stage::stage(dist).and_then(|()| frames::frames(dist)),
        "page-load" => page_load::page_load(dist),
        _ => Err(format!("unknown benchmark `{name}`")),
    }
}

/// A number that a script has returned.
fn number(value: &Value) -> Result<f64, String> {
    value.as_f64().ok_or_else(|| format!("expected a number from the page, found {value:.300}"))
}

/// An array of numbers that a script has returned.
fn numbers(array: &Value) -> Result<Vec<f64>, String> {
    array.as_array().ok_or("expected an array from the page")?.iter().map(number).collect()
}

fn longest(times_ms: &[f64]) -> f64 {
    times_ms.iter().copied().fold(0.0, f64::max)
}

/// Browsers report only the tasks that exceed 50 ms. If there are none, the duration of the longest
/// task is unknown, so their number is reported instead.
fn report_long_tasks(label: &str, tasks_ms: &[f64], limit_ms: f64) {
    if tasks_ms.is_empty() {
        Measurement::new(format!("{label}: main-thread tasks over 50 ms"), 0.0, "").report();
    } else {
        Measurement::new(format!("{label}: longest main-thread task"), longest(tasks_ms), "ms")
            .at_most(limit_ms)
            .report();
    }
}
