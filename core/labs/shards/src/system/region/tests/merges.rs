//! Tests of the policy for merging adjacent regions (key ranges, as in TiKV).

use crate::system::region::merge::{MergeBlocker, RegionLimits, RegionStats, check_merge};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::Duration;

const MB: u64 = 1 << 20;
/// Limits from the simulator of TiKV's Placement Driver (PD). Loads are operations per second.
const LIMITS: RegionLimits = RegionLimits {
    split_bytes: 144 * MB,
    split_load: 3_000,
    merge_bytes: 20 * MB,
    cooldown: Duration::seconds(60),
};

/// A region whose last split or move is long past the cooldown.
fn stats(bytes: u64, load: u64) -> RegionStats {
    RegionStats { bytes, load, since_change: Duration::seconds(600) }
}

fn merge_all(mut regions: Vec<RegionStats>) -> Vec<RegionStats> {
    loop {
        let previous_count = regions.len();
        let mut next: Vec<RegionStats> = Vec::new();
        let mut index = 0;
        while let Some(left) = regions.get(index) {
            index += 1;
            let right =
                regions.get(index).filter(|right| check_merge(left, right, &LIMITS).is_ok());
            index += usize::from(right.is_some());
            let absorbed = right.copied().unwrap_or_default();
            next.push(stats(left.bytes + absorbed.bytes, left.load + absorbed.load));
        }
        regions = next;
        if regions.len() == previous_count {
            return regions;
        }
    }
}

#[test]
fn merging_small_regions_divides_their_count_by_four() {
    // PD's region-merge case, with its 5% tolerance. Regions of 10 MB merge pairwise into 20 MB and
    // then 40 MB, which exceeds `merge_bytes`, so a quarter as many remain.
    let merged = merge_all(vec![stats(10 * MB, 0); 320]);
    assert!(merged.len().abs_diff(320 / 4) <= 320 / 4 / 20, "{}", merged.len());
    assert_eq!(merged.iter().map(|region| region.bytes).sum::<u64>(), 3_200 * MB);
}

#[test]
fn large_hot_or_recently_changed_regions_do_not_merge() {
    let cold = stats(MB, 100);
    assert_eq!(check_merge(&cold, &cold, &LIMITS), Ok(()));
    assert_eq!(check_merge(&cold, &stats(21 * MB, 0), &LIMITS), Err(MergeBlocker::Large));
    // The combined load, 1,501, just exceeds half of `split_load`.
    assert_eq!(check_merge(&cold, &stats(MB, 1_401), &LIMITS), Err(MergeBlocker::Hot));
    let recently_changed = RegionStats { since_change: Duration::seconds(59), ..cold };
    assert_eq!(check_merge(&recently_changed, &cold, &LIMITS), Err(MergeBlocker::Cooldown));
}

#[test]
fn merged_region_is_below_split_thresholds() {
    for (left, right) in [(1, 1), (10, 20), (20, 20)] {
        for load in [0, 700, 1_500, 2_999] {
            let (left, right) = (stats(left * MB, load), stats(right * MB, load / 2));
            if check_merge(&left, &right, &LIMITS).is_ok() {
                assert!((left.bytes + right.bytes) * 2 <= LIMITS.split_bytes);
                assert!((left.load + right.load) * 2 <= LIMITS.split_load);
            }
        }
    }
}
