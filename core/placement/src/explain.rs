//! Explains a key lookup step by step, for a user who asks where a key is stored.
//!
//! Each strategy reaches an owner by a different route. A ring, for example, reports the key's
//! hash, that hash as a percentage of the way around the ring, and the next point clockwise. The
//! crate's root defines *position* and *point*.

use super::ring::{HashSpace, Point};
use super::{HashedKey, PlacementMap, scale_hash};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// One intermediate result of a lookup, such as the `slot` with the value `5061 of 16384`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LookupStep {
    pub label: &'static str,
    pub value: String,
}

impl LookupStep {
    #[must_use]
    pub fn new(label: &'static str, value: String) -> Self {
        Self { label, value }
    }
}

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

/// The steps from a key's `position` to the next of a ring's sorted `points`.
#[must_use]
pub fn ring_steps(position: u64, points: &[Point]) -> Vec<LookupStep> {
    let hash = LookupStep::new("hash", format!("{position:016x}"));
    let mut steps = Vec::from([hash, LookupStep::new("ring position", percent(position))]);
    let index = points.partition_point(|point| point.position < position);
    if let Some(point) = points.get(index).or(points.first()) {
        steps.push(LookupStep::new("next point", percent(point.position)));
    }
    steps
}

/// Formats a position as the fraction of the ring that precedes it, with three decimals.
fn percent(position: u64) -> String {
    let thousandths = scale_hash(position, 100_000);
    format!("{}.{:03} %", thousandths / 1_000, thousandths % 1_000)
}

/// The steps by which `map` finds the key's owner.
#[must_use]
pub fn lookup_steps(map: &PlacementMap, key: HashedKey<'_>) -> Vec<LookupStep> {
    let mut steps = Vec::new();
    match map {
        PlacementMap::Ring(_) | PlacementMap::ManualRing(_) | PlacementMap::Preset(_) => {
            let position = hash_space(map).map_or(key.position, |space| space.position(key));
            return ring_steps(position, map.points());
        }
        PlacementMap::MultiProbe(probe) => {
            steps.push(LookupStep::new("hash", format!("{:016x}", key.position)));
            steps.push(LookupStep::new("nearest probe", percent(probe.best_probe(key.position))));
        }
        PlacementMap::Slots(slots) => {
            steps.push(LookupStep::new(
                "hashed part",
                String::from_utf8_lossy(slots.hashed_part(key.key)).into_owned(),
            ));
            steps.push(LookupStep::new(
                "slot",
                format!("{} of {}", slots.slot(key), slots.slot_owners().len()),
            ));
        }
        PlacementMap::Maglev(maglev) => {
            let size = maglev.table().len().max(1) as u64;
            steps.push(LookupStep::new("hash", format!("{:016x}", key.position)));
            steps
                .push(LookupStep::new("table entry", format!("{} of {size}", key.position % size)));
        }
        PlacementMap::Range(range) => {
            let index = range.find(key.key);
            let partition = range.partitions().get(index);
            let start = partition.map(|partition| String::from_utf8_lossy(&partition.start));
            let start = start.unwrap_or_default();
            let range_count = range.partitions().len();
            steps.push(LookupStep::new(
                "range",
                format!("{} of {range_count}, from \"{start}\"", index + 1),
            ));
        }
        PlacementMap::Layered(layered) => {
            let partition = layered.partition(key.key);
            steps.push(LookupStep::new(
                "partition",
                format!("{} of {}", partition + 1, layered.partition_owners().len()),
            ));
        }
        PlacementMap::List(_) | PlacementMap::Directory(_) => {
            // These strategies look up the text before the key's first colon, such as a tenant.
            let part = super::list::first_part(key.key);
            steps.push(LookupStep::new("value", String::from_utf8_lossy(part).into_owned()));
        }
        _ => steps.push(LookupStep::new("hash", format!("{:016x}", key.position))),
    }
    steps
}
