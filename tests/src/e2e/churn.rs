//! The memory that views leave behind as they come and go during playback.
//!
//! A seek skips most of those views, so this flow plays at the live edge. The run's own caches are
//! still filling at that age and would hide a leak. Each round therefore plays the same stretch and
//! then discards the run, while the page stays mounted. After a first round has sized the page's
//! buffers, further growth is divided by the number of elements that playback has removed.

use super::lab::LabPage;
use super::live::{NOT_LIVE, open_at};
use super::long_runs::{measures_memory, steady_heap_megabytes};
use super::{TestContext, ensure};

/// A scenario in which the elements that match `selector` keep appearing and disappearing.
struct Churn {
    name: &'static str,
    text: &'static str,
    selector: &'static str,
}

const CHURNS: [Churn; 3] = [
    Churn {
        name: "ring streams",
        text: "\
ring     4 nodes
network  latency 1ms..2ms, bandwidth 50kB/s
load     1000 keys
every 3s from 1s leave n4
every 3s from 2500ms join n4
end      never
",
        selector: "[data-role=stream]",
    },
    Churn {
        name: "shard moves",
        text: "\
shards   3 machines, 2 groups, 4 shards, 3 replicas
load     20 keys
every 2s from 2s move s0 to g2
every 2s from 3s move s0 to g1
end      never
",
        selector: ".picture-replica, [data-role=configuration]",
    },
    Churn {
        name: "SQL statements",
        text: r#"sql      2 shards, 1 replica
ann: run "create table counters (id int, n int) shard by hash (id)"
ann: run "insert into counters values (1, 0), (2, 0)"
every 1400ms from 2s ann: run "select sum(n) from counters"
every 1400ms from 2700ms ann: run "update counters set n = n + 1 where id = 1"
end      never
"#,
        selector: "[data-role=sql-result], [data-role=sql-waterfall]",
    },
];

/// A round takes 16 seconds at five times real time.
const ROUND_MICROS: u64 = 80_000_000;
const MEASURED_ROUNDS: u32 = 2;
const MIN_REMOVALS: f64 = 100.0;
/// Leaves room for the panels that are rebuilt once per round, when the run starts again.
const MAX_BYTES_PER_REMOVAL: f64 = 400.0;

const SET_FIVEFOLD_SPEED: &str = "
    const speed = document.querySelector('[data-role=speed]');
    speed.value = 11;
    speed.dispatchEvent(new Event('input', { bubbles: true }));";

const COUNT_REMOVALS: &str = "
    const selector = arguments[0];
    let shown = [];
    window.removals = 0;
    window.removalObserver?.disconnect();
    window.removalObserver = new MutationObserver(() => {
        window.removals += shown.filter(element => !element.isConnected).length;
        shown = [...document.querySelectorAll(selector)];
    });
    window.removalObserver.observe(document.body, { childList: true, subtree: true });";

pub(super) fn playback_leaves_no_views_behind(ctx: &mut TestContext<'_>) -> Result<(), String> {
    if !measures_memory(ctx) {
        return Ok(());
    }
    let mut failures = Vec::new();
    for churn in &CHURNS {
        if let Err(error) = check_growth(ctx, churn) {
            failures.push(format!("{}: {error}", churn.name));
        }
    }
    ensure(failures.is_empty(), failures.join("\n"))
}

fn check_growth(ctx: &mut TestContext<'_>, churn: &Churn) -> Result<(), String> {
    let window = ctx.window;
    let lab = open_at(ctx, churn.text, 0)?;
    window.run(SET_FIVEFOLD_SPEED, &[])?;
    play_round(&lab)?;
    let before = steady_heap_megabytes(lab.ctx)?;
    window.run(COUNT_REMOVALS, &[churn.selector.into()])?;
    for _ in 0..MEASURED_ROUNDS {
        play_round(&lab)?;
    }
    let growth = (steady_heap_megabytes(lab.ctx)? - before) * 1e6;
    let removals = window.run("return window.removals", &[])?.as_f64().unwrap_or(0.0);
    let figures = format!("{growth:+.0} bytes after {removals} removals");
    ctx.notes.push(format!("{}: {figures}", churn.name));
    ensure(removals >= MIN_REMOVALS, format!("too little churn: {figures}"))?;
    ensure(growth <= removals * MAX_BYTES_PER_REMOVAL, figures)
}

/// Plays from time zero, and leaves the page there again with an unstarted run.
fn play_round(lab: &LabPage<'_, '_>) -> Result<(), String> {
    lab.ctx.window.click(NOT_LIVE)?;
    for target in [ROUND_MICROS / 2, ROUND_MICROS] {
        lab.wait_for("playback to advance", |lab| Ok(lab.time_micros()? >= target))?;
    }
    lab.rewind()?;
    // Measuring the tables discards the run.
    lab.ctx.window.run_async("await wasmBindings.take_table_bytes()", &[]).map(drop)
}
