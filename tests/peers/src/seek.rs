//! Measures the time to seek (jump to a simulated time) in a run of a million events, and the run's
//! memory use.

use shardlab::LABS;
use shardlab::base::{Rng, Time};
use shardlab::session::Session;
use shardlab::session::benchmark::{RING_SCENARIO, run_events};
use shardlab_bench_report::{Measurement, median};

use crate::measure::{ResidentMemory, time_ms};

const EVENTS: u32 = 1_000_000;
const SEEKS: u32 = 200;

pub(crate) fn run() {
    let mut session = run_events(LABS, RING_SCENARIO, EVENTS);
    if let Some(memory) = ResidentMemory::read_or_skip() {
        Measurement::new("Resident memory", memory.current, "MB").at_most(200.0).report();
    }
    measure_seeks(&mut session);
}

/// Seeks to random times, and reports how long that takes.
pub(crate) fn measure_seeks(session: &mut Session) {
    let simulated_until = session.frontier_time();
    let mut rng = Rng::derive(7, 7);
    let seek = |_| {
        let seek_time = Time(rng.below(simulated_until.0));
        time_ms(|| session.seek(seek_time)).elapsed_ms
    };
    let times_ms: Vec<f64> = (0..SEEKS).map(seek).collect();
    let slowest = times_ms.iter().copied().fold(0.0, f64::max);
    Measurement::new(format!("Slowest of {SEEKS} seeks"), slowest, "ms").at_most(100.0).report();
    Measurement::new("Median seek", median(times_ms), "ms").report();
}
