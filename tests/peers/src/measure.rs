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
pub(crate) fn say(what: &str, figure: &str, wanted: &str, held: bool) -> bool {
    println!("{what:<44} {figure:>16}   {} {wanted}", if held { "holds:" } else { "MISSED:" });
    held
}
