//! Controls how much work randomized tests do, and locates the [`corpora`].
//!
//! | `SHARDLAB_TEST_SCALE` | Meaning |
//! | --- | --- |
//! | unset or `quick` | A few seeds per sweep, for the edit-test loop. |
//! | `full` | The full tier, in which a sweep runs up to eight times as many seeds. |
//! | a whole number | That multiple of every seed that a test specifies, for `cargo xtask soak`. |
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

// This dependency only selects the features of others.
use shardlab_workspace_hack as _;

/// Distance between the seeds that are sampled from a range.
///
/// Generators choose configurations by both `seed % n` and `seed / n`, and consecutive seeds would
/// vary only the former. This prime leaves remainder 1 for every `n` from 2 to 6, so `seed % n`
/// still takes each value in turn.
const SAMPLE_STRIDE: usize = 61;

/// How many seeds the full tier runs for each seed of a quick sweep. Further seeds rarely find
/// anything, and would make the tier too long to run on every release.
const FULL_SEED_FACTOR: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scale {
    Quick,
    Full,
    Soak { multiple: u64 },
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
            "full" => Some(Self::Full),
            _ => Some(Self::Soak { multiple: value.parse::<NonZero<u64>>().ok()?.get() }),
        }
    }

    fn seeds(self, quick: usize, all: RangeInclusive<u64>) -> Vec<u64> {
        let (first, len) = (*all.start(), all.end() - all.start() + 1);
        let sample_size = match self {
            Self::Quick => quick,
            Self::Full => quick * FULL_SEED_FACTOR,
            Self::Soak { multiple } => return (first..first + len * multiple).collect(),
        };
        let stride = if len.is_multiple_of(SAMPLE_STRIDE as u64) { 1 } else { SAMPLE_STRIDE };
        all.cycle().step_by(stride).take(sample_size.min(len as usize)).collect()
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
        Scale::Full => full,
        Scale::Soak { multiple } => full * multiple,
    }
}

/// The step for sampling an exhaustive enumeration. Soak runs divide it, down to 1.
pub fn step(quick: usize, full: usize) -> usize {
    match Scale::from_env() {
        Scale::Quick => quick,
        Scale::Full => full,
        Scale::Soak { multiple } => full.div_ceil(multiple as usize),
    }
}

/// The seeds of a sweep: `quick` seeds spread over `all`, a larger sample in the full tier, and all
/// of them or a longer range in a soak run.
pub fn seeds(quick: usize, all: RangeInclusive<u64>) -> Vec<u64> {
    replayed_seed().map_or_else(|| Scale::from_env().seeds(quick, all), |seed| vec![seed])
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
    fn full_seeds_begin_with_the_quick_ones() {
        let full = Scale::Full.seeds(3, 1..=100);
        assert_eq!(BTreeSet::from_iter(&full).len(), 3 * FULL_SEED_FACTOR);
        assert!(full.starts_with(&Scale::Quick.seeds(3, 1..=100)));
    }

    #[test]
    fn scale_multiple_extends_the_seed_range() {
        assert_eq!(Scale::Soak { multiple: 1 }.seeds(1, 5..=6), [5, 6]);
        assert_eq!(Scale::Soak { multiple: 2 }.seeds(1, 5..=6), [5, 6, 7, 8]);
    }

    #[test]
    fn par_map_preserves_order() {
        let items = Vec::from_iter(0..1_000);
        assert_eq!(par_map(&items, |item| *item), items);
    }
}
