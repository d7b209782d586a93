//! Compares the sketches' measured errors with their theoretical bounds, and snapshots the table.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use shardlab::base::Rng;
use shardlab::base::hash::mix;
use shardlab::base::sketch::{CountMin, HyperLogLog, SpaceSaving};
use shardlab::client::OpKind;
use shardlab::client::workload::{ClientSlot, KeyDistribution, KeyGenerator};

const STREAM_LEN: u64 = 1_000_000;
const KEY_SPACE: u32 = 100_000;

/// A fixed key stream with Zipf exponent 1.2.
fn stream() -> Vec<u64> {
    let exponent_permille = 1_200;
    let keys = KeyGenerator::new("k{n}", KEY_SPACE, KeyDistribution::Zipf(exponent_permille));
    let (seed, rng_stream) = (15, 3);
    let mut rng = Rng::derive(seed, rng_stream);
    let write_count = 0;
    (0..STREAM_LEN)
        .map(|_| keys.sample(OpKind::Get, &mut rng, write_count, ClientSlot::SOLE))
        .collect()
}

fn hyperloglog(table: &mut String) {
    const TRIALS: u64 = 60;
    const KEYS: u64 = 100_000;
    for precision in [10, 12, 14] {
        let mut squared_error_sum = 0.0;
        for trial in 0..TRIALS {
            let mut rng = Rng::derive(trial, u64::from(precision));
            let mut sketch = HyperLogLog::new(precision);
            (0..KEYS).for_each(|_| sketch.add(rng.next_u64()));
            let error = (sketch.count() as f64 - KEYS as f64) / KEYS as f64;
            squared_error_sum += error * error;
        }
        let error = (squared_error_sum / TRIALS as f64).sqrt();
        // HyperLogLog's standard error with m registers is 1.04 / √m (Flajolet et al., 2007).
        let theoretical_error = 1.04 / f64::from(1_u32 << precision).sqrt();
        // An estimate from 60 trials has a relative standard error of about 9%.
        assert!(error < theoretical_error * 1.3, "{error} is far from {theoretical_error}");
        let _ = writeln!(
            table,
            "hyperloglog p={precision:<2}  error {error:.4}  theory {theoretical_error:.4}"
        );
    }
}

fn count_min(stream: &[u64], exact_counts: &BTreeMap<u64, u64>, table: &mut String) {
    // Epsilon (the overestimate allowed, as a share of the stream length N) and delta (the
    // probability of exceeding it), both in parts per million.
    for (error_ppm, failure_ppm) in [(10_000, 50_000), (1_000, 10_000)] {
        let mut sketch = CountMin::with_error_bound(error_ppm, failure_ppm);
        stream.iter().for_each(|key| sketch.add(mix(*key), 1));
        let (width, depth) = (sketch.width(), sketch.depth());
        let (mut underestimates, mut estimates_above_bound) = (0_u64, 0_u64);
        for (key, count) in exact_counts {
            let estimate = u64::from(sketch.count(mix(*key)));
            underestimates += u64::from(estimate < *count);
            estimates_above_bound += u64::from(
                estimate.saturating_sub(*count) > STREAM_LEN * u64::from(error_ppm) / 1_000_000,
            );
        }
        let share = estimates_above_bound as f64 / exact_counts.len() as f64;
        let delta = f64::from(failure_ppm) / 1e6;
        assert!(
            underestimates == 0 && share <= delta,
            "{underestimates} too low, {share} too high"
        );
        let _ = writeln!(
            table,
            "count-min {width}x{depth}  under {underestimates}  over by more than {:.3} N: {share:.4}  theory <= {delta}",
            f64::from(error_ppm) / 1e6
        );
    }
}

fn space_saving(stream: &[u64], exact_counts: &BTreeMap<u64, u64>, table: &mut String) {
    for counters in [10, 100, 1_000] {
        let mut sketch = SpaceSaving::new(counters);
        stream.iter().for_each(|key| sketch.add(mix(*key), &key.to_string(), 1));
        let bound = STREAM_LEN / counters as u64;
        let top = sketch.top(counters);
        let count =
            |key: &str| key.parse().ok().and_then(|key: u64| exact_counts.get(&key)).copied();
        let max_overestimate =
            top.iter().map(|heavy| heavy.count - count(&heavy.key).unwrap_or(0)).max();
        let max_overestimate = max_overestimate.unwrap_or(0);
        let heavy = exact_counts.iter().filter(|(_, count)| **count > bound);
        let missing =
            heavy.filter(|(key, _)| !top.iter().any(|entry| *entry.key == key.to_string()));
        let missing = missing.count();
        assert!(
            max_overestimate <= bound && missing == 0,
            "{max_overestimate} over, {missing} missing"
        );
        let (over, bound) =
            (max_overestimate as f64 / STREAM_LEN as f64, bound as f64 / STREAM_LEN as f64);
        let _ = writeln!(
            table,
            "space-saving k={counters:<4}  over by {over:.5} N  theory <= {bound:.5}  missing {missing}"
        );
    }
}

#[test]
fn errors_are_within_theoretical_bounds() {
    let stream = stream();
    let mut exact_counts = BTreeMap::new();
    stream.iter().for_each(|key| *exact_counts.entry(*key).or_default() += 1);
    let mut table = String::new();
    hyperloglog(&mut table);
    count_min(&stream, &exact_counts, &mut table);
    space_saving(&stream, &exact_counts, &mut table);
    insta::assert_snapshot!("errors", table);
}
