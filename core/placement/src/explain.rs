//! Explains a key lookup step by step, for display.
//!
//! A key's `position` is its 64-bit hash; a ring's *points* are its nodes' tokens. A `Preset` is
//! a ring compatible with libketama or Cassandra. `Layered` is composite partitioning, such as by
//! region and then by hash.

use super::ring::HashSpace;
use super::slots::hash_tag;
use super::{HashedKey, PlacementMap};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// How a ring hashes keys, which may differ from `HashedKey::position`. `None` for other maps.
#[must_use]
pub fn hash_space(map: &PlacementMap) -> Option<HashSpace> {
    match map {
        PlacementMap::Ring(ring) => Some(ring.space()),
        PlacementMap::ManualRing(manual) => Some(manual.ring().space()),
        PlacementMap::Preset(preset) => Some(preset.ring().space()),
        _ => None,
    }
}

/// The key's ring position, or its slot, range or partition index.
#[must_use]
pub fn locate(map: &PlacementMap, key: HashedKey<'_>) -> u64 {
    match map {
        PlacementMap::Slots(slots) => slots.slot(key) as u64,
        PlacementMap::Maglev(maglev) => key.position % maglev.table().len().max(1) as u64,
        PlacementMap::Range(range) => range.find(key.key) as u64,
        PlacementMap::Layered(layered) => layered.partition(key.key) as u64,
        map => hash_space(map).map_or(key.position, |space| space.position(key)),
    }
}

#[must_use]
pub fn ring_steps(position: u64, points: &[(u64, NodeId)]) -> Vec<(&'static str, String)> {
    let hash = ("hash", format!("{position:016x}"));
    let mut steps = Vec::from([hash, ("ring position", percent(position))]);
    let index = points.partition_point(|(point, _)| *point < position);
    if let Some((point, _)) = points.get(index).or(points.first()) {
        steps.push(("next point", percent(*point)));
    }
    steps
}

fn percent(position: u64) -> String {
    let thousandths = (u128::from(position) * 100_000) >> 64;
    format!("{}.{:03} %", thousandths / 1_000, thousandths % 1_000)
}

/// The lookup as (label, value) pairs.
#[must_use]
pub fn lookup_steps(map: &PlacementMap, key: HashedKey<'_>) -> Vec<(&'static str, String)> {
    let mut steps = Vec::new();
    match map {
        PlacementMap::Ring(_) | PlacementMap::ManualRing(_) | PlacementMap::Preset(_) => {
            let position = hash_space(map).map_or(key.position, |space| space.position(key));
            return ring_steps(position, map.points());
        }
        PlacementMap::MultiProbe(probe) => {
            steps.push(("hash", format!("{:016x}", key.position)));
            steps.push(("nearest probe", percent(probe.best_probe(key.position))));
        }
        PlacementMap::Slots(slots) => {
            steps.push(("hashed part", String::from_utf8_lossy(hash_tag(key.key)).into_owned()));
            steps.push(("slot", format!("{} of {}", slots.slot(key), slots.slot_owners().len())));
        }
        PlacementMap::Maglev(maglev) => {
            let size = maglev.table().len().max(1) as u64;
            steps.push(("hash", format!("{:016x}", key.position)));
            steps.push(("table entry", format!("{} of {size}", key.position % size)));
        }
        PlacementMap::Range(range) => {
            let index = range.find(key.key);
            let start = range.partitions().get(index).map(|partition| &partition.start);
            let start = start.map_or_else(String::new, |s| String::from_utf8_lossy(s).into_owned());
            let range_count = range.partitions().len();
            steps.push(("range", format!("{} of {range_count}, from \"{start}\"", index + 1)));
        }
        PlacementMap::Layered(layered) => {
            let partition = layered.partition(key.key);
            steps.push((
                "partition",
                format!("{} of {}", partition + 1, layered.partition_owners().len()),
            ));
        }
        PlacementMap::List(_) | PlacementMap::Directory(_) => {
            // These strategies look up the text before the key's first colon, such as a tenant.
            let part = super::list::first_part(key.key);
            steps.push(("value", String::from_utf8_lossy(part).into_owned()));
        }
        _ => steps.push(("hash", format!("{:016x}", key.position))),
    }
    steps
}
