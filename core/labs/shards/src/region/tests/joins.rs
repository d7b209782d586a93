//! Merge policy tests.

use crate::region::merge::{Apart, Limits, Weight, merge};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Span;

const MB: u64 = 1 << 20;
/// Limits from the TiKV PD simulator.
const LIMITS: Limits =
    Limits { bytes: 144 * MB, load: 3_000, small: 20 * MB, calm: Span::seconds(60) };

fn weight(bytes: u64, load: u64) -> Weight {
    Weight { bytes, load, calm: Span::seconds(600) }
}

fn joined(mut regions: Vec<Weight>) -> Vec<Weight> {
    loop {
        let before = regions.len();
        let mut next: Vec<Weight> = Vec::new();
        let mut at = 0;
        while let Some(one) = regions.get(at) {
            at += 1;
            let other = regions.get(at).filter(|other| merge(one, other, &LIMITS).is_ok());
            at += usize::from(other.is_some());
            let more = other.copied().unwrap_or_default();
            next.push(weight(one.bytes + more.bytes, one.load + more.load));
        }
        regions = next;
        if regions.len() == before {
            return regions;
        }
    }
}

#[test]
fn small_regions_end_as_a_quarter_of_their_number() {
    // PD's region-merge case: 10 MB regions, 5% tolerance.
    let end = joined(vec![weight(10 * MB, 0); 320]);
    assert!(end.len().abs_diff(320 / 4) <= 320 / 4 / 20, "{}", end.len());
    assert_eq!(end.iter().map(|it| it.bytes).sum::<u64>(), 3_200 * MB);
}

#[test]
fn what_is_hot_or_new_stays_apart() {
    let cold = weight(MB, 100);
    assert_eq!(merge(&cold, &cold, &LIMITS), Ok(()));
    assert_eq!(merge(&cold, &weight(21 * MB, 0), &LIMITS), Err(Apart::Large));
    assert_eq!(merge(&cold, &weight(MB, 1_401), &LIMITS), Err(Apart::Hot));
    let new = Weight { calm: Span::seconds(59), ..cold };
    assert_eq!(merge(&new, &cold, &LIMITS), Err(Apart::Lately));
}

#[test]
fn what_was_joined_is_not_cut_again() {
    for (one, other) in [(1, 1), (10, 20), (20, 20)] {
        for load in [0, 700, 1_500, 2_999] {
            let (one, other) = (weight(one * MB, load), weight(other * MB, load / 2));
            if merge(&one, &other, &LIMITS).is_ok() {
                assert!((one.bytes + other.bytes) * 2 <= LIMITS.bytes);
                assert!((one.load + other.load) * 2 <= LIMITS.load);
            }
        }
    }
}
