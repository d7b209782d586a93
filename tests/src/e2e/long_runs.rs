//! The memory and the trace of runs that last up to an hour.
//!
//! Each measurement opens a link to a moment in a new page, waits for the run to get there, and
//! reads the bytes that the page's allocator has handed out. That figure depends neither on the
//! speed of the machine nor on the browser, so only Chromium measures it.

use shardlab::LABS;
use shardlab::session::{BATCH_EVENT_BUDGET, Limits, Session, Time};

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
const PLAYGROUNDS: [&str; 10] = [
    "commit",
    "ids",
    "placement",
    "quorum",
    "raft",
    "ring",
    "shards",
    "sql",
    "storage",
    "transactions",
];

const MAX_MEGABYTES_BEYOND_TABLES: f64 = 300.0;
const MAX_GROWTH_PERCENT: f64 = 10.0;
const READOUT: &str = "document.querySelector('[data-role=memory]').dataset";

pub(super) fn tpcc_needs_little_beyond_its_tables(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !measures_memory(ctx) {
        return Ok(());
    }
    let heap = heap_megabytes(ctx, TPCC, 10)?;
    let tables = table_megabytes(ctx, TPCC, 10)?;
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

    run_to_minute(ctx, BANK_UNDER_NEMESIS, MINUTES)?;
    let actual = ctx.window.run(&format!("return {READOUT}.traceHash"), &[])?;
    ctx.notes.push(format!("{events} events, trace {expected}"));
    ensure(actual == expected, format!("{actual} here, {expected} natively"))
}

fn measures_memory(ctx: &mut TestContext<'_>) -> bool {
    let is_chromium = ctx.window.engine == Engine::Chromium;
    if !is_chromium {
        ctx.notes.push("skipped, because only Chromium measures memory".to_owned());
    }
    is_chromium
}

/// Compares the memory after an hour with that after ten minutes.
fn check_growth(ctx: &mut TestContext<'_>, name: &str, text: &str) -> Result<(), String> {
    let mut measure =
        |minutes| heap_megabytes(ctx, text, minutes).map_err(|error| format!("{name}: {error}"));
    let (early, late) = (measure(10)?, measure(60)?);
    let growth = (late / early - 1.0) * 100.0;
    let figures =
        format!("{name}: {early:.2} MB at minute 10, {late:.2} MB at minute 60 ({growth:+.1} %)");
    ctx.notes.push(figures.clone());
    ensure(growth <= MAX_GROWTH_PERCENT, figures)
}

fn run_to_minute(ctx: &mut TestContext<'_>, text: &str, minutes: u64) -> Result<(), String> {
    let (window, target) = (ctx.window, minutes * MINUTE_MICROS);
    let lab = open_at(ctx, text, target)?;
    // A single wait is limited to a few minutes, which a slow machine would exceed.
    for minute in 1..=minutes {
        let is_reached = || Ok((lab.time_micros()? >= minute * MINUTE_MICROS).then_some(()));
        window.wait(&format!("minute {minute}"), is_reached)?;
    }
    // The readout is refreshed less often than the clock.
    window.wait_until(&format!(
        "{READOUT}.frontier === '{target}' && !document.querySelector('[data-role=preparing]')"
    ))
}

fn heap_megabytes(ctx: &mut TestContext<'_>, text: &str, minutes: u64) -> Result<f64, String> {
    run_to_minute(ctx, text, minutes)?;
    read_megabytes(ctx, &format!("Number({READOUT}.heapBytes)"))
}

/// The memory of the current rows and their indexes on all replicas. Old row versions, logs,
/// snapshots and the checkers' records do not count as tables. The run is repeated in the browser,
/// because native pointers are twice as large and would flatter the result.
fn table_megabytes(ctx: &mut TestContext<'_>, text: &str, minutes: u64) -> Result<f64, String> {
    ctx.open("")?;
    let start = "window.meter = new wasmBindings.TableMeter(arguments[0])";
    ctx.window.run_async(start, &[text.into()])?;
    for second in 1..=minutes * 60 {
        ctx.window.run(&format!("meter.run_to({second})"), &[])?;
    }
    read_megabytes(ctx, "meter.into_bytes()")
}

fn read_megabytes(ctx: &TestContext<'_>, bytes_expression: &str) -> Result<f64, String> {
    let bytes = ctx.window.run(&format!("return {bytes_expression}"), &[])?;
    bytes.as_f64().map(|bytes| bytes / 1e6).ok_or_else(|| format!("invalid size: {bytes}"))
}
