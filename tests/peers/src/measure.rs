//! Benchmark helpers. The fastest round counts, because noise only adds time.

use std::time::Instant;

const ROUNDS: u32 = 7;

/// Best throughput per second. `work` returns its operation count.
pub(crate) fn rate(mut work: impl FnMut() -> u64) -> f64 {
    let mut best = 0.0_f64;
    for _ in 0..ROUNDS {
        let started = Instant::now();
        let count = work();
        best = best.max(count as f64 / started.elapsed().as_secs_f64());
    }
    best
}

/// Prints a measurement with its target and returns `passed`.
pub(crate) fn report_target(label: &str, measured: &str, target: &str, passed: bool) -> bool {
    println!("{label:<44} {measured:>16}   {} {target}", if passed { "met:" } else { "MISSED:" });
    passed
}
