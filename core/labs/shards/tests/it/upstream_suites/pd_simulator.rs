//! Ports of the cases of TiKV's pd-simulator. The parent module defines the terms.

use super::*;

/// In `options`, a region splits above `split-size` or `split-load`, and `balance` selects what
/// to equalize across groups. `{n4}` pads key numbers to four digits, so they sort numerically.
fn run_regions(options: &str, script: &str, seconds: u32) -> Session {
    run_checked(&format!(
        "{RELIABLE}shards 3 machines, 3 groups, {options}\nload 600 keys \"user:{{n4}}\", values 100B\n{script}\nend {seconds}s\n\
        expect durable\nexpect one-owner\n"
    ))
}

#[test]
fn balancing_equalizes_region_counts() {
    let script: String = (0..12).map(|region| format!("at 500ms move s{region} to g1\n")).collect();
    let mut session = run_regions("12 regions, split-size 12kB, balance count", &script, 25);
    assert!(configurations(&mut session).iter().any(|counted| counted.shard_counts == [12, 0, 0]));
    assert_eq!(final_shard_counts(&mut session), [4, 4, 4]);
}

#[test]
fn split_ends_with_at_least_five_regions_in_each_group() {
    let shard_counts =
        final_shard_counts(&mut run_regions("1 region, split-size 5kB, balance count", "", 40));
    assert!(shard_counts.iter().all(|count| *count >= 5), "{shard_counts:?}");
}

#[test]
fn merge_ends_with_at_most_a_quarter_of_the_regions() {
    run_regions("16 regions, split-size 80kB, balance off", "expect region-count <= 4", 40);
}

#[test]
fn hot_regions_spread_evenly_across_groups() {
    for (mix, tolerance) in [("100% get", 1), ("100% put", 2)] {
        // The first 33% of the keys get 95% of the requests: six regions, all in one group.
        let script =
            format!("traffic c: 300/s, {mix}, keys hot 33% 95% of 600, values 100B, 10 clients");
        let mut session = run_regions(
            "18 regions, split-size 10kB, split-load 1000/s, balance load",
            &script,
            20,
        );
        let configs = configurations(&mut session);
        let hot_regions_per_group = |config: &Configuration| {
            [1, 2, 3].map(|group| {
                config.shards_in_key_order()[..6]
                    .iter()
                    .filter(|shard| {
                        config.owner(**shard).is_some_and(|group_id| group_id.0 == group)
                    })
                    .count()
            })
        };
        let (first, last) = (
            hot_regions_per_group(&configs[0].config),
            hot_regions_per_group(&configs[configs.len() - 1].config),
        );
        assert!(first.contains(&6), "{first:?}");
        assert!(
            last.iter().all(|first| last.iter().all(|second| first.abs_diff(*second) <= tolerance)),
            "{last:?}"
        );
    }
}
