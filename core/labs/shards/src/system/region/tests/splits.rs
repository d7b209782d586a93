//! Load-based splitting at 10,000 operations per second, as in CockroachDB's simulator.
//!
//! `shardlab_sharding` defines *region*. A region is *busy* from 2,500 operations per second. A
//! `SplitFinder` then samples its requests to find a key that divides the load evenly.

use crate::system::region::size_split::{KeySize, split_key_by_size};
use crate::system::region::split::{NoSplitReason, SplitDecision, SplitFinder};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::fixed::{exp2, log2};

const KEYS: u64 = 10_000;
const OPS_PER_SECOND: usize = 10_000;
const BUSY_OPS_PER_SECOND: u64 = 2_500;
const TICKS_PER_SECOND: usize = 10;
/// How long a busy region is sampled before it may split.
const SAMPLE_SECONDS: usize = 10;
const SEED: u64 = 2;

struct Region {
    start_key: u64,
    requests_this_second: u64,
    /// While the region is busy: the second at which sampling began, and the sampled keys.
    sample: Option<(usize, SplitFinder<u64>)>,
}

impl Region {
    fn new(start_key: u64) -> Self {
        Self { start_key, requests_this_second: 0, sample: None }
    }
}

fn random_key(cumulative: &[u64], rng: &mut Rng) -> u64 {
    let position = rng.below(cumulative[cumulative.len() - 1]);
    cumulative.partition_point(|sum| *sum <= position) as u64
}

/// Uniform, or Zipf with exponent 1.1.
fn cumulative_weights(is_skewed: bool) -> Vec<u64> {
    // Computes `rank ^ -1.1` in fixed point.
    let weight = |rank: u64| match is_skewed {
        true => exp2(-((log2(rank) as i128 * 11 / 10) as i64)).max(1),
        false => 1,
    };
    let mut sum = 0;
    (1..=KEYS)
        .map(|rank| {
            sum += weight(rank);
            sum
        })
        .collect()
}

/// The result of splitting regions under a steady load.
#[derive(Debug, PartialEq)]
struct SplitOutcome {
    region_count: usize,
    last_split_second: usize,
}

/// Returns the final region count and the second of the last split. With `per_request`, the
/// `SplitFinder` sees every request. Otherwise it sees each requested key once per tick, as in
/// CockroachDB's simulator, which understates the load on hot keys.
fn simulate_splits(
    cumulative: &[u64],
    seed: u64,
    seconds: usize,
    per_request: bool,
) -> SplitOutcome {
    let mut rng = Rng::derive(seed, /* stream */ 1);
    let mut regions = vec![Region::new(0)];
    let mut last_split_second = 0;
    for second in 0..seconds {
        for _ in 0..TICKS_PER_SECOND {
            let mut counts = vec![0_u32; KEYS as usize];
            for _ in 0..OPS_PER_SECOND / TICKS_PER_SECOND {
                counts[random_key(cumulative, &mut rng) as usize] += 1;
            }
            for (key, count) in (0..).zip(counts).filter(|(_, count)| *count > 0) {
                let position = regions.partition_point(|region| region.start_key <= key) - 1;
                regions[position].requests_this_second += u64::from(count);
                if let Some((_, sample)) = &mut regions[position].sample {
                    for _ in 0..if per_request { count } else { 1 } {
                        sample.record(&key, &mut rng);
                    }
                }
            }
        }
        let mut new_regions = Vec::new();
        for region in &mut regions {
            let is_busy = core::mem::take(&mut region.requests_this_second) >= BUSY_OPS_PER_SECOND;
            match &region.sample {
                _ if !is_busy => region.sample = None,
                None => region.sample = Some((second, SplitFinder::default())),
                Some((since, sample)) if second - since > SAMPLE_SECONDS => {
                    if let SplitDecision::SplitAt(key) = sample.decision() {
                        region.sample = None;
                        new_regions.push(Region::new(key));
                        last_split_second = second;
                    }
                }
                Some(_) => {}
            }
        }
        regions.extend(new_regions);
        regions.sort_by_key(|region| region.start_key);
    }
    SplitOutcome { region_count: regions.len(), last_split_second }
}

#[test]
fn uniform_load_yields_five_regions_and_skewed_load_nine() {
    let (uniform, skewed) =
        (cumulative_weights(/* is_skewed */ false), cumulative_weights(/* is_skewed */ true));
    let per_request = false;
    // For comparison, the last splits in CockroachDB's simulator come after 34 and 97 seconds.
    assert_eq!(
        simulate_splits(&uniform, SEED, 120, per_request),
        SplitOutcome { region_count: 5, last_split_second: 35 }
    );
    assert_eq!(
        simulate_splits(&skewed, SEED, 120, per_request),
        SplitOutcome { region_count: 9, last_split_second: 95 }
    );
}

#[test]
fn region_count_is_stable_across_seeds() {
    for (is_skewed, expected) in [(false, 5), (true, 9)] {
        let cumulative = cumulative_weights(is_skewed);
        let final_region_count = |seed| {
            let SplitOutcome { region_count: count, .. } =
                simulate_splits(&cumulative, seed, 120, /* per_request */ false);
            count
        };
        let region_counts: Vec<usize> = (1..=20).map(final_region_count).collect();
        assert!(
            region_counts.iter().all(|count| count.abs_diff(expected) <= 1),
            "{region_counts:?}"
        );
        assert!(
            region_counts.iter().filter(|count| **count == expected).count() >= 5,
            "{region_counts:?}"
        );
    }
}

#[test]
fn per_request_sampling_needs_fewer_splits() {
    let (is_skewed, per_request) = (true, true);
    let SplitOutcome { region_count: count, .. } =
        simulate_splits(&cumulative_weights(is_skewed), SEED, 60, per_request);
    // Sampling once per tick ends with nine regions under the same load.
    assert!((5..=6).contains(&count), "{count}");
}

fn decision(keys: impl Iterator<Item = u64>) -> SplitDecision<u64> {
    let (mut sample, mut rng) = (SplitFinder::default(), Rng::derive(3, 3));
    for key in keys {
        sample.record(&key, &mut rng);
    }
    sample.decision()
}

#[test]
fn reports_why_no_split_helps() {
    let mut rng = Rng::derive(5, 5);
    let mut random_below = |end: u64| rng.below(end);
    assert_eq!(decision((0..50).map(|_| random_below(100))), SplitDecision::InsufficientData);
    let SplitDecision::SplitAt(key) = decision((0..2_000).map(|_| random_below(100))) else {
        panic!()
    };
    assert!((38..=62).contains(&key), "{key}");
    let no_split =
        |hot_key, sequential| SplitDecision::NoSplit(NoSplitReason { hot_key, sequential });
    // One key gets 90% of requests.
    let hot = (0..2_000).map(|_| if random_below(10) > 0 { 50 } else { random_below(100) });
    assert_eq!(decision(hot), no_split(true, false));
    // The hot key is the region's first, so the few other requests are all on its right.
    let hot_first = (1..=2_000).map(|position| u64::from(position % 500 == 0));
    assert_eq!(decision(hot_first), no_split(true, false));
    // Ascending keys.
    assert_eq!(decision(0..2_000), no_split(false, true));
    // All requests go to key 0 and then to key 1, so the load is both hot and ascending.
    assert_eq!(decision((0..4_000).map(|position| position / 2_000)), no_split(true, true));
}

#[test]
fn size_split_picks_byte_median() {
    // The arguments are `(key, bytes)` pairs and the size above which a region splits.
    let split_key = |sizes: &[(&'static str, u64)], limit: u64| {
        let sizes: Vec<_> = sizes.iter().map(|&(key, bytes)| KeySize { key, bytes }).collect();
        split_key_by_size(&sizes, limit)
    };
    assert_eq!(split_key(&[("a", 10), ("b", 10), ("c", 10), ("d", 10)], 30), Some("c"));
    assert_eq!(split_key(&[("a", 10), ("b", 10), ("c", 70)], 30), Some("c"));
    assert_eq!(split_key(&[("a", 90), ("b", 10), ("c", 10)], 30), Some("b"));
    assert_eq!(split_key(&[("a", 10), ("b", 10)], 20), None);
    // A single key cannot be divided.
    assert_eq!(split_key(&[("a", 90)], 30), None);
}
