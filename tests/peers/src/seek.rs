//! Measures the time to seek (jump to a simulated time) in a run of a million events, and the run's
//! memory use.

use std::time::Instant;

use shardlab::LABS;
use shardlab::base::{Rng, Time};
use shardlab::session::Session;
use shardlab::session::benchmark::{RING_SCENARIO, run_events};

use crate::measure::report_target;

const EVENTS: u32 = 1_000_000;
const SEEKS: u32 = 200;
const SEEK_MS_MAX: f64 = 100.0;
const MEMORY_MB_MAX: f64 = 200.0;

/// Runs the benchmark and returns whether it met its targets.
pub(crate) fn seek() -> bool {
    let before = resident_mb();
    let mut session = run_events(LABS, RING_SCENARIO, EVENTS);
    let memory = resident_mb() - before;
    println!("seek: {} events, ring of 8 nodes with 3 replicas", session.event_count());
    let seeks_passed = measure_seeks(&mut session);
    let target = format!("{MEMORY_MB_MAX} MB at most");
    seeks_passed
        & report_target(
            "  total memory",
            &format!("{memory:.0} MB"),
            &target,
            memory <= MEMORY_MB_MAX,
        )
}

/// Seeks to random times and returns whether all met the target.
pub(crate) fn measure_seeks(session: &mut Session) -> bool {
    let simulated_until = session.frontier_time();
    let mut rng = Rng::derive(7, 7);
    let mut times_ms: Vec<f64> = Vec::new();
    for _ in 0..SEEKS {
        let seek_time = Time(rng.below(simulated_until.0));
        let started = Instant::now();
        session.seek(seek_time);
        times_ms.push(started.elapsed().as_secs_f64() * 1e3);
    }
    times_ms.sort_by(f64::total_cmp);
    let (median, max) = (times_ms[times_ms.len() / 2], times_ms[times_ms.len() - 1]);
    let target = format!("{SEEK_MS_MAX} ms at most; the median is {median:.2} ms");
    report_target(
        "  slowest of 200 random seeks",
        &format!("{max:.2} ms"),
        &target,
        max <= SEEK_MS_MAX,
    )
}

/// Resident set size, or zero if unavailable.
fn resident_mb() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|rest| rest.split_whitespace().next()?.parse::<f64>().ok());
    kilobytes.unwrap_or_default() / 1024.0
}
