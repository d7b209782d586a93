//! Merge policy tests.

use crate::region::merge::{MergeBlocker, RegionLimits, RegionStats, check_merge};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Duration;

const MB: u64 = 1 << 20;
/// Limits from the TiKV PD simulator.
const LIMITS: RegionLimits = RegionLimits {
    split_bytes: 144 * MB,
    split_load: 3_000,
    merge_bytes: 20 * MB,
    cooldown: Duration::seconds(60),
};

fn stats(bytes: u64, load: u64) -> RegionStats {
    RegionStats { bytes, load, since_change: Duration::seconds(600) }
}

fn merge_all(mut regions: Vec<RegionStats>) -> Vec<RegionStats> {
    loop {
        let before = regions.len();
        let mut next: Vec<RegionStats> = Vec::new();
        let mut at = 0;
        while let Some(one) = regions.get(at) {
            at += 1;
            let other = regions.get(at).filter(|other| check_merge(one, other, &LIMITS).is_ok());
            at += usize::from(other.is_some());
            let more = other.copied().unwrap_or_default();
            next.push(stats(one.bytes + more.bytes, one.load + more.load));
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
    let end = merge_all(vec![stats(10 * MB, 0); 320]);
    assert!(end.len().abs_diff(320 / 4) <= 320 / 4 / 20, "{}", end.len());
    assert_eq!(end.iter().map(|it| it.bytes).sum::<u64>(), 3_200 * MB);
}

#[test]
fn hot_or_recent_regions_do_not_merge() {
    let cold = stats(MB, 100);
    assert_eq!(check_merge(&cold, &cold, &LIMITS), Ok(()));
    assert_eq!(check_merge(&cold, &stats(21 * MB, 0), &LIMITS), Err(MergeBlocker::Large));
    assert_eq!(check_merge(&cold, &stats(MB, 1_401), &LIMITS), Err(MergeBlocker::Hot));
    let new = RegionStats { since_change: Duration::seconds(59), ..cold };
    assert_eq!(check_merge(&new, &cold, &LIMITS), Err(MergeBlocker::Cooldown));
}

#[test]
fn merged_region_is_below_split_thresholds() {
    for (one, other) in [(1, 1), (10, 20), (20, 20)] {
        for load in [0, 700, 1_500, 2_999] {
            let (one, other) = (stats(one * MB, load), stats(other * MB, load / 2));
            if check_merge(&one, &other, &LIMITS).is_ok() {
                assert!((one.bytes + other.bytes) * 2 <= LIMITS.split_bytes);
                assert!((one.load + other.load) * 2 <= LIMITS.split_load);
            }
        }
    }
}
