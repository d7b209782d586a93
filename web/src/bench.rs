//! Exports for the browser benchmarks and end-to-end tests.

use shardlab::session::{Session, Time, benchmark};
use shardlab_ui::player::memory;
use wasm_bindgen::prelude::*;

use crate::labs::engines;
use crate::parts::load_from;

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
pub async fn bench_sql(rounds: u32) -> Result<Vec<f64>, String> {
    Ok(load_from!(sql, fn(u32) -> Vec<f64>, time_sql).await?(rounds))
}

fn time_sql(rounds: u32) -> Vec<f64> {
    const SHARDS: usize = 1;
    const QUERY_COUNT: usize = 4;
    let now = wall_clock();
    let mut orders = shardlab::sql::benchmark::OrdersBenchmark::new(SHARDS);
    let mut best_ms = vec![f64::MAX; QUERY_COUNT];
    for _ in 0..rounds {
        for (query, best) in best_ms.iter_mut().enumerate() {
            let started_ms = now();
            let has_rows = orders.run_query(query);
            if has_rows {
                *best = best.min(now() - started_ms);
            }
        }
    }
    best_ms
}

/// Returns a function that reads the browser's clock, in milliseconds.
fn wall_clock() -> impl Fn() -> f64 {
    let clock = web_sys::window().and_then(|window| window.performance());
    move || clock.as_ref().map_or(0.0, web_sys::Performance::now)
}

/// Runs a scenario for at least `events` events, then seeks to each of `fractions`, given as
/// fractions of the run. Returns the event count, the wasm memory size in bytes, and each seek time
/// in milliseconds.
#[wasm_bindgen]
#[must_use]
pub fn bench_seek(text: &str, events: u32, fractions: &[f64]) -> Vec<f64> {
    let mut session = benchmark::run_events(engines(), text, events);
    let event_count = f64::from(session.event_count());
    let now = wall_clock();
    let simulated_micros = session.frontier_time().0 as f64;
    let mut seek_times_ms = Vec::new();
    for fraction in fractions {
        let started_ms = now();
        session.seek(Time((simulated_micros * fraction) as u64));
        seek_times_ms.push(now() - started_ms);
    }
    [event_count, f64::from(memory_bytes())].into_iter().chain(seek_times_ms).collect()
}

/// The bytes that are allocated now. The memory readout shows them as of the run's last change.
#[wasm_bindgen]
#[must_use]
pub fn heap_bytes() -> usize {
    memory::bytes_in_use()
}

/// Discards the page's run, and returns the bytes that its SQL tables held, or zero without a run.
#[wasm_bindgen]
pub async fn take_table_bytes() -> Result<usize, String> {
    let measure = load_from!(sql, fn(Session) -> usize, table_bytes).await?;
    Ok(memory::take_measured_session().map_or(0, measure))
}

/// Frees everything but the tables, and then asks the allocator how much freeing those returns.
/// Unlike a sum of sizes, this counts a row only once if several replicas share it.
fn table_bytes(session: Session) -> usize {
    use shardlab::labs::sql::Process;
    use shardlab::labs::sql::view::inspect;

    #[expect(
        clippy::disallowed_methods,
        reason = "a view model would copy the rows to be measured"
    )]
    let tables: Vec<_> = session.lab_views::<Process>().map(inspect::stored_partitions).collect();
    drop(session);
    let with_tables = memory::bytes_in_use();
    drop(tables);
    with_tables - memory::bytes_in_use()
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
