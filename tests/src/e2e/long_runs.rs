//! The memory and the trace of runs that last up to an hour.
//!
//! A flow opens a link to a moment, waits for the run to get there, and reads the bytes that the
//! page's allocator has handed out. That figure depends neither on the speed of the machine nor on
//! the browser, so only Chromium measures it. To measure growth, the same page then goes on to a
//! later moment, and keeps whatever it has leaked so far.

use std::time::Instant;

use serde_json::json;
use shardlab::LABS;
use shardlab::session::{BATCH_EVENT_BUDGET, Limits, Session, Time};

use super::lab::LabPage;
use super::live::{MINUTE_MICROS, open_at};
use super::{TestContext, ensure};
use crate::paths;
use crate::webdriver::Engine;

const TPCC: &str = "\
sql      4 shards, 3 replicas
workload tpcc, 4 warehouses, 200/s, 32 clients
end      never
";

const BANK_UNDER_NEMESIS: &str = "\
sql      4 shards, 3 replicas
workload bank, 100 accounts, 50/s, 8 clients
nemesis  crash partition pause, every 5s..15s, lasting 1s..3s, from 5s, until never
end      never
";

/// The presets with which the playgrounds of the labs start.
const PLAYGROUNDS: [&str; 9] =
    ["commit", "ids", "quorum", "raft", "ring", "shards", "sql", "storage", "transactions"];

const MAX_MEGABYTES_BEYOND_TABLES: f64 = 300.0;
const MAX_GROWTH_PERCENT: f64 = 10.0;
const READOUT: &str = "document.querySelector('[data-role=memory]').dataset";
/// A single wait is limited to four minutes, so each covers only this much simulated time.
const WAIT_STEP_MICROS: u64 = 10_000_000;

/// Resolves when the heap has stopped changing. An idle run reaches any moment at once, before the
/// page has mounted and laid out its panels.
const AWAIT_STEADY_HEAP: &str = "
    let before;
    do {
        before = wasmBindings.heap_bytes();
        await new Promise(resolve => setTimeout(resolve, 1000));
        await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)));
    } while (Math.abs(wasmBindings.heap_bytes() - before) > 1000);";

/// Follows a link to another moment. The event is sent at once, or the page might first write its
/// own time back to the URL.
const FOLLOW_LINK: &str = "
    history.replaceState(null, '', location.hash.split('&')[0] + '&at=' + arguments[0]);
    window.dispatchEvent(new HashChangeEvent('hashchange'));";

pub(super) fn tpcc_needs_little_beyond_its_tables(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !measures_memory(ctx) {
        return Ok(());
    }
    open_at(ctx, TPCC, 10 * MINUTE_MICROS)?;
    let heap = heap_megabytes(ctx, "TPC-C", 10)?;
    let tables = table_megabytes(ctx)?;
    let beyond = heap - tables;
    let figures = format!("{heap:.1} MB: {tables:.1} MB of tables and {beyond:.1} MB beyond them");
    ctx.notes.push(figures.clone());
    ensure(tables > 0.0 && (0.0..=MAX_MEGABYTES_BEYOND_TABLES).contains(&beyond), figures)
}

pub(super) fn bank_under_nemesis_stops_growing(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !measures_memory(ctx) {
        return Ok(());
    }
    check_growth(ctx, "bank", BANK_UNDER_NEMESIS)
}

pub(super) fn playgrounds_stop_growing(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !measures_memory(ctx) {
        return Ok(());
    }
    let mut failures = Vec::new();
    for name in PLAYGROUNDS {
        let text = paths::read(&paths::root().join(format!("web/builder/presets/{name}.lab")))?;
        failures.extend(check_growth(ctx, name, &text).err());
    }
    ensure(failures.is_empty(), failures.join("\n"))
}

pub(super) fn trace_hash_matches_native(ctx: &mut TestContext<'_>) -> Result<(), String> {
    const MINUTES: u64 = 3;
    let mut native = Session::open(LABS, BANK_UNDER_NEMESIS).with_limits(Limits::INTERACTIVE);
    native.seek(Time(MINUTES * MINUTE_MICROS));
    let (events, expected) = (native.event_count(), format!("{:016x}", native.trace_hash()));
    ensure(events > BATCH_EVENT_BUDGET, format!("the run has only {events} events"))?;

    open_at(ctx, BANK_UNDER_NEMESIS, MINUTES * MINUTE_MICROS)?;
    wait_for_minute(ctx, "bank", MINUTES)?;
    let actual = ctx.window.run(&format!("return {READOUT}.traceHash"), &[])?;
    ctx.notes.push(format!("{events} events, trace {expected}"));
    ensure(actual == expected, format!("{actual} here, {expected} natively"))
}

pub(super) fn measures_memory(ctx: &mut TestContext<'_>) -> bool {
    let is_chromium = ctx.window.engine == Engine::Chromium;
    if !is_chromium {
        ctx.skip("only Chromium measures memory");
    }
    is_chromium
}

/// Compares the memory after an hour with that after ten minutes.
fn check_growth(ctx: &mut TestContext<'_>, name: &str, text: &str) -> Result<(), String> {
    let with_name = |error: String| format!("{name}: {error}");
    open_at(ctx, text, 10 * MINUTE_MICROS).map_err(with_name)?;
    let early = heap_megabytes(ctx, name, 10).map_err(with_name)?;
    ctx.window.run(FOLLOW_LINK, &[json!(60 * MINUTE_MICROS)])?;
    let late = heap_megabytes(ctx, name, 60).map_err(with_name)?;
    let growth = (late / early - 1.0) * 100.0;
    let figures =
        format!("{name}: {early:.2} MB at minute 10, {late:.2} MB at minute 60 ({growth:+.1} %)");
    ctx.notes.push(figures.clone());
    ensure(growth <= MAX_GROWTH_PERCENT, figures)
}

/// Waits for the page's seek to arrive, and notes its wall time and the sizes of the caches.
fn wait_for_minute(ctx: &mut TestContext<'_>, name: &str, minute: u64) -> Result<(), String> {
    let (window, target, started) = (ctx.window, minute * MINUTE_MICROS, Instant::now());
    let lab = LabPage { ctx: &mut *ctx };
    let mut reached = 0;
    while reached < target {
        let next = target.min(reached + WAIT_STEP_MICROS);
        let poll = || Ok(Some(lab.time_micros()?).filter(|now| *now >= next));
        reached = window.wait(&format!("the run to reach {}", Time(next)), poll)?;
    }
    // The readout is refreshed less often than the clock.
    window.wait_until(&format!(
        "{READOUT}.frontier === '{target}' && !document.querySelector('[data-role=preparing]')"
    ))?;
    let seconds = started.elapsed().as_secs();
    let count = |field: &str| window.run(&format!("return Number({READOUT}.{field})"), &[]);
    let (checkpoints, events) = (count("checkpoints")?, count("cachedEvents")?);
    ctx.notes.push(format!(
        "{name}: minute {minute} after {seconds} s of wall time, with {checkpoints} checkpoints \
         and {events} cached events"
    ));
    Ok(())
}

fn heap_megabytes(ctx: &mut TestContext<'_>, name: &str, minute: u64) -> Result<f64, String> {
    wait_for_minute(ctx, name, minute)?;
    steady_heap_megabytes(ctx)
}

pub(super) fn steady_heap_megabytes(ctx: &TestContext<'_>) -> Result<f64, String> {
    // The closure of a removed event listener is freed only when the browser collects garbage.
    ctx.window.devtools("HeapProfiler.collectGarbage", &json!({}))?;
    ctx.window.run_async(AWAIT_STEADY_HEAP, &[])?;
    read_megabytes(ctx, "wasmBindings.heap_bytes()")
}

/// The memory of the current rows and their indexes on all replicas. Old row versions, logs,
/// snapshots and the checkers' records do not count as tables. Measuring discards the page's run.
fn table_megabytes(ctx: &TestContext<'_>) -> Result<f64, String> {
    read_megabytes(ctx, "await wasmBindings.take_table_bytes()")
}

fn read_megabytes(ctx: &TestContext<'_>, bytes_expression: &str) -> Result<f64, String> {
    let bytes = ctx.window.run_async(&format!("return {bytes_expression}"), &[])?;
    bytes.as_f64().map(|bytes| bytes / 1e6).ok_or_else(|| format!("invalid size: {bytes}"))
}
