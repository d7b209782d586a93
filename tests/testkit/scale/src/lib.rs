//! Controls how much work randomized tests do, and locates the [`corpora`].
//!
//! | `SHARDLAB_TEST_SCALE` | Meaning |
//! | --- | --- |
//! | unset or `quick` | A few seeds per sweep, for the edit-test loop. |
//! | `full` | Every seed and iteration that a test specifies. |
//! | a whole number | That multiple of `full`, for soak runs. |
//!
//! `SHARDLAB_TEST_SEED=7` restricts sweeps to one seed, to replay a failure.
//!
//! This crate is separate from the test kit so that foundation crates need not build the runtime.

pub mod corpora;

use std::fmt::Display;
use std::io::{self, Write as _};
use std::num::NonZero;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, panic, thread};

/// Distance between the seeds of a quick sweep.
///
/// Generators choose configurations by both `seed % n` and `seed / n`, and consecutive seeds would
/// vary only the former. This prime leaves remainder 1 for every `n` from 2 to 6, so `seed % n`
/// still takes each value in turn.
const QUICK_STRIDE: usize = 61;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scale {
    Quick,
    Full { multiple: u64 },
}

impl Scale {
    fn from_env() -> Self {
        let value = env::var("SHARDLAB_TEST_SCALE").unwrap_or_default();
        Self::parse(&value).unwrap_or_else(|| {
            panic!(
                "SHARDLAB_TEST_SCALE: expected `quick`, `full` or an integer > 0, found `{value}`"
            )
        })
    }

    fn parse(value: &str) -> Option<Self> {
        match value {
            "" | "quick" => Some(Self::Quick),
            "full" => Some(Self::Full { multiple: 1 }),
            _ => Some(Self::Full { multiple: value.parse::<NonZero<u64>>().ok()?.get() }),
        }
    }

    fn seeds(self, quick: usize, full: RangeInclusive<u64>) -> Vec<u64> {
        let (first, len) = (*full.start(), full.end() - full.start() + 1);
        match self {
            Self::Quick => {
                let stride = if len.is_multiple_of(QUICK_STRIDE as u64) { 1 } else { QUICK_STRIDE };
                full.cycle().step_by(stride).take(quick.min(len as usize)).collect()
            }
            Self::Full { multiple } => (first..first + len * multiple).collect(),
        }
    }
}

/// Reports that the current test skipped a check because its oracle or data is missing.
pub fn report_skipped(reason: impl Display) {
    let test = thread::current();
    // libtest captures `println!` and discards it when the test passes.
    let _ = writeln!(io::stdout(), "\nnote: skipped {}: {reason}", test.name().unwrap_or("a test"));
}

fn replayed_seed() -> Option<u64> {
    let value = env::var("SHARDLAB_TEST_SEED").ok()?;
    Some(value.parse().expect("SHARDLAB_TEST_SEED must be an unsigned integer"))
}

/// Whether a single seed is being replayed. Coverage assertions do not apply to a single seed.
pub fn is_replay() -> bool {
    replayed_seed().is_some()
}

/// An iteration count at the current scale.
pub fn count(quick: u64, full: u64) -> u64 {
    match Scale::from_env() {
        Scale::Quick => quick,
        Scale::Full { multiple } => full * multiple,
    }
}

/// The step for sampling an exhaustive enumeration. Soak runs divide it, down to 1.
pub fn step(quick: usize, full: usize) -> usize {
    match Scale::from_env() {
        Scale::Quick => quick,
        Scale::Full { multiple } => full.div_ceil(multiple as usize),
    }
}

/// The seeds of a sweep: `quick` seeds spread over `full`, all of `full`, or a longer range.
pub fn seeds(quick: usize, full: RangeInclusive<u64>) -> Vec<u64> {
    replayed_seed().map_or_else(|| Scale::from_env().seeds(quick, full), |seed| vec![seed])
}

/// Maps `items` on all cores, preserving their order.
///
/// Unlike a shared thread pool, scoped threads inherit the calling test's output capture.
pub fn par_map<T: Sync, R: Send>(items: &[T], map: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let process_next = || {
        let index = next.fetch_add(1, Ordering::Relaxed);
        Some((index, map(items.get(index)?)))
    };
    let run_worker = || std::iter::from_fn(process_next).collect::<Vec<_>>();
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let mut results: Vec<_> = thread::scope(|scope| {
        let workers: Vec<_> = (0..cores).map(|_| scope.spawn(run_worker)).collect();
        let joined = workers.into_iter().map(thread::ScopedJoinHandle::join);
        joined.flat_map(|part| part.unwrap_or_else(|error| panic::resume_unwind(error))).collect()
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn invalid_scales_are_rejected() {
        assert_eq!(Scale::parse("full"), Scale::parse("1"));
        assert_eq!(["0", "-1", "0.5", "ful"].map(Scale::parse), [None; 4]);
    }

    #[test]
    fn quick_seeds_are_distinct_members_of_the_full_range() {
        for last in 1..200 {
            let seeds = BTreeSet::from_iter(Scale::Quick.seeds(8, 1..=last));
            assert_eq!(seeds.len() as u64, last.min(8));
            assert!(seeds.iter().all(|seed| (1..=last).contains(seed)));
        }
    }

    #[test]
    fn scale_multiple_extends_the_seed_range() {
        assert_eq!(Scale::Full { multiple: 1 }.seeds(1, 5..=6), [5, 6]);
        assert_eq!(Scale::Full { multiple: 2 }.seeds(1, 5..=6), [5, 6, 7, 8]);
    }

    #[test]
    fn par_map_preserves_order() {
        let items = Vec::from_iter(0..1_000);
        assert_eq!(par_map(&items, |item| *item), items);
    }
}
