//! Exports for the browser benchmarks and end-to-end tests.

use shardlab::session::{Time, benchmark};
use wasm_bindgen::prelude::*;

use crate::labs::{engines, loaded};

/// Runs a ping workload on the bare simulation kernel. Returns the number of events.
#[wasm_bindgen]
#[must_use]
pub fn bench_kernel(nodes: u32, events: u32) -> f64 {
    benchmark::ping(nodes, u64::from(events)).event_count as f64
}

/// Runs a scenario for at least `events` events. Returns the actual number.
#[wasm_bindgen]
#[must_use]
pub fn bench_session(text: &str, events: u32) -> f64 {
    f64::from(benchmark::run_events(engines(), text, events).event_count())
}

/// Runs four queries over a table of a million orders. Returns each best time in milliseconds.
#[wasm_bindgen]
#[must_use]
pub fn bench_sql(rounds: u32) -> Vec<f64> {
    // Calls `time_sql` below by function pointer, to keep it in the lazily loaded wasm file.
    (loaded().time_sql)(rounds)
}

pub(crate) fn time_sql(rounds: u32) -> Vec<f64> {
    const SHARDS: usize = 1;
    const QUERY_COUNT: usize = 4;
    let clock = web_sys::window().and_then(|window| window.performance());
    let now = || clock.as_ref().map_or(0.0, web_sys::Performance::now);
    let (mut orders, mut best_ms) =
        (shardlab::sql::benchmark::OrdersBenchmark::new(SHARDS), vec![f64::MAX; QUERY_COUNT]);
    for iteration in 0..QUERY_COUNT * rounds as usize {
        let started_ms = now();
        let has_rows = orders.run_query(iteration % QUERY_COUNT);
        if has_rows {
            best_ms[iteration % QUERY_COUNT] =
                best_ms[iteration % QUERY_COUNT].min(now() - started_ms);
        }
    }
    best_ms
}

/// Runs a scenario for at least `events` events, then seeks to each of `fractions`, given as
/// fractions of the run. Returns the event count, the wasm memory size in bytes, and each seek time
/// in milliseconds.
#[wasm_bindgen]
#[must_use]
pub fn bench_seek(text: &str, events: u32, fractions: &[f64]) -> Vec<f64> {
    let mut session = benchmark::run_events(engines(), text, events);
    // The memory size is filled in after the seeks.
    let mut result = vec![f64::from(session.event_count()), 0.0];
    let clock = web_sys::window().and_then(|window| window.performance());
    let now = || clock.as_ref().map_or(0.0, web_sys::Performance::now);
    let simulated_micros = session.frontier_time().0 as f64;
    for fraction in fractions {
        let started_ms = now();
        session.seek(Time((simulated_micros * fraction) as u64));
        result.push(now() - started_ms);
    }
    result[1] = shardlab_ui::shell::memory_bytes().into();
    result
}

/// The size of the wasm memory. It never shrinks, so this is also the peak.
#[wasm_bindgen]
#[must_use]
pub fn memory_bytes() -> u32 {
    shardlab_ui::shell::memory_bytes()
}

/// Panics, so that tests can check the crash screen.
#[wasm_bindgen]
pub fn trigger_panic(message: &str) {
    panic!("{message}");
}
