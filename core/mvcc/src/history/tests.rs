//! Compares the version history with a flat map under random operations.

use super::{OldVersion, VersionHistory};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::Rng;

const KEYS: u64 = 6;
const TIMESTAMPS: u64 = 20;

/// The timestamp at which the version was superseded, and a unique number.
type Version = (u64, u32);
type History = VersionHistory<u64, u64, Version>;
/// Versions by key and timestamp.
type Model = BTreeMap<(u64, u64), Version>;

fn sorted(versions: impl IntoIterator<Item = Version>) -> Vec<Version> {
    let mut versions = Vec::from_iter(versions);
    versions.sort_unstable();
    versions
}

fn assert_same_reads(history: &History, model: &Model, snapshot: u64) {
    assert!(history.iter().eq(model.values()));
    assert_eq!(history.oldest(), model.keys().map(|(_, at)| *at).min());
    assert!(history.after(snapshot).is_sorted_by_key(|(at, _)| *at));
    let newer = model.values().filter(|(at, _)| *at > snapshot);
    assert_eq!(sorted(history.after(snapshot).copied()), sorted(newer.copied()));
    for key in 0..KEYS {
        let newer = model.range((key, snapshot + 1)..(key + 1, 0));
        let expected: Vec<_> = newer
            .map(|((_, at), version)| OldVersion { superseded_at: *at, version: *version })
            .collect();
        assert_eq!(history.versions_after(&key, snapshot), expected);
        assert_eq!(history.visible_at(&key, snapshot), expected.first().map(|old| &old.version));
    }
}

#[test]
fn matches_a_flat_map() {
    let mut rng = Rng::derive(1, 0);
    let (mut history, mut model) = (History::default(), Model::new());
    for step in 0..5_000 {
        let (key, at) = (rng.below(KEYS), rng.below(TIMESTAMPS));
        if rng.below(20) > 0 {
            assert_eq!(history.record(key, at, (at, step)), model.insert((key, at), (at, step)));
        } else {
            let mut removed = Vec::new();
            history.collect_garbage(at, |version| removed.push(version));
            let expired: Model;
            (expired, model) =
                model.into_iter().partition(|((_, superseded), _)| *superseded <= at);
            assert_eq!(sorted(removed), sorted(expired.into_values()));
            assert!(history.chains.by_key.values().all(|chain| !chain.is_empty()));
        }
        assert_same_reads(&history, &model, rng.below(TIMESTAMPS));
    }
}
