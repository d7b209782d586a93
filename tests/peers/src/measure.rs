//! The clock and the other instruments that the benchmarks share.

use rustix::time::{ClockId, clock_gettime};
use shardlab_bench_report::{Peer, report_skipped};

/// The CPU time of all threads of this process. Unlike the wall clock, it excludes the time that
/// other processes take, and includes the background work of a peer.
pub(crate) fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

/// The result of some work, and the CPU time that it took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timed<T> {
    pub(crate) elapsed_ms: f64,
    pub(crate) result: T,
}

pub(crate) fn time_ms<T>(work: impl FnOnce() -> T) -> Timed<T> {
    let started = cpu_seconds();
    let result = work();
    Timed { elapsed_ms: (cpu_seconds() - started) * 1e3, result }
}

/// The median of all rounds but the first, which warms up.
pub(crate) fn median_after_warmup(times: &[f64]) -> f64 {
    shardlab_bench_report::median(times[1..].iter().copied())
}

/// The CPU nanoseconds per event of `simulate`, which returns its number of events. The fastest
/// round counts, because noise only adds time.
pub(crate) fn best_nanos_per_event(mut simulate: impl FnMut() -> u64) -> f64 {
    const ROUNDS: u32 = 7;
    let round = |_| {
        let Timed { elapsed_ms, result: events } = time_ms(&mut simulate);
        elapsed_ms * 1e6 / events as f64
    };
    (0..ROUNDS).map(round).fold(f64::INFINITY, f64::min)
}

/// The resident set size of this process, in megabytes.
pub(crate) struct ResidentMemory {
    pub(crate) current: f64,
    pub(crate) peak: f64,
}

impl ResidentMemory {
    /// Reads the sizes on Linux. Elsewhere, reports a skipped measurement and returns `None`.
    pub(crate) fn read_or_skip() -> Option<Self> {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let megabytes = |field: &str| {
            let value = status.lines().find_map(|line| line.strip_prefix(field))?;
            let kibibytes: f64 = value.split_whitespace().next()?.parse().ok()?;
            Some(kibibytes * 1024.0 / 1e6)
        };
        let (Some(current), Some(peak)) = (megabytes("VmRSS:"), megabytes("VmHWM:")) else {
            report_skipped("Memory is measured only on Linux.");
            return None;
        };
        Some(Self { current, peak })
    }
}

/// A crate that this program is linked with, at the version in the lock file.
pub(crate) fn linked_crate(name: &str) -> Peer {
    let heading = format!("name = \"{name}\"\nversion = \"");
    let (_, entry) =
        include_str!("../Cargo.lock").split_once(&heading).expect("the crate is a dependency");
    Peer::project(name, entry.split('"').next().unwrap_or_default())
}
