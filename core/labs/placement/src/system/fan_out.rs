//! Estimates the mean number of nodes that a range query must ask.
//!
//! Hashing spreads load well but scatters neighboring keys, and this measure shows that cost. A
//! window slides over a sorted sample of the keys, and each of its positions is one query. For
//! example, a query for 1 % of the keys asks all of ten hashed nodes, but rarely more than one of
//! ten ranges.
//!
//! Results are in thousandths of a node, and `scan_fraction_ppm` is the fraction of all keys that a
//! query covers.

use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::PlacementMap;
use shardlab_placement::keys::KeySet;
use shardlab_placement::list::first_part;

/// The fan-out of queries for a range of whole keys; 0 without keys.
pub(crate) fn by_key_range(
    map: &PlacementMap,
    node_count: usize,
    keys: &KeySet,
    scan_fraction_ppm: u32,
) -> u32 {
    let ordered = keys.sorted_sample_indexes();
    if ordered.is_empty() {
        return 0;
    }
    let width = query_width(ordered.len(), scan_fraction_ppm).max(1);
    let width = width.min(ordered.len() - 1);
    // Each query runs from one sampled key to the one `width` places later in key order.
    let fan_outs = ordered.iter().zip(&ordered[width..]).map(|(from, to)| {
        nodes_asked(map, keys.key(*from as usize), keys.key(*to as usize)).unwrap_or(node_count)
    });
    mean_thousandths(fan_outs)
}

/// The number of nodes that a query for `from..to` must ask, or `None` if it must ask all.
fn nodes_asked(map: &PlacementMap, from: &[u8], to: &[u8]) -> Option<usize> {
    match map {
        PlacementMap::Range(range) => {
            let partitions = &range.partitions()[range.overlapping(from, to)];
            Some(count_distinct(partitions.iter().map(|partition| partition.node).collect()))
        }
        // These strategies store keys together that agree up to the first colon. A key without a
        // colon is an exception, because `a1:x` lies between `a` and `a:9`.
        PlacementMap::List(_) | PlacementMap::Directory(_) => {
            let has_one_first_part =
                from == to || (from.contains(&b':') && first_part(from) == first_part(to));
            has_one_first_part.then_some(1)
        }
        PlacementMap::Layered(layered) => Some(layered.nodes_in_range(from, to)),
        _ => None,
    }
}

/// The fan-out for *salted* keys, which consist of a random prefix and then a suffix that ascends
/// in load order, such as a timestamp. The queries select a range of suffixes, that is,
/// consecutively loaded keys.
///
/// `owners` holds the owner of each key. Returns `None` for other keys, or without range
/// partitioning.
pub(crate) fn by_salted_suffix(
    map: &PlacementMap,
    keys: &KeySet,
    owners: &[NodeId],
    scan_fraction_ppm: u32,
) -> Option<u32> {
    let count = owners.len().min(keys.len());
    let is_range_partitioned = matches!(map, PlacementMap::Range(_));
    if count < 2 || !is_range_partitioned || !is_salted(keys, count) {
        return None;
    }
    let width = query_width(count, scan_fraction_ppm).clamp(2, count);
    let queries = owners[..count].chunks_exact(width);
    Some(mean_thousandths(queries.map(|queried| count_distinct(queried.to_vec()))))
}

/// Whether the keys have random prefixes and, among the first `count`, ascending suffixes.
fn is_salted(keys: &KeySet, count: usize) -> bool {
    let ordered = keys.sorted_sample_indexes();
    let prefix = |index: u32| first_part(keys.key(index as usize));
    // The prefix counts as random if at most half of the sorted neighbors share it.
    let same_prefix = ordered.windows(2).filter(|pair| prefix(pair[0]) == prefix(pair[1]));
    let has_random_prefix = same_prefix.count() * 2 <= ordered.len();
    let suffix = |index: usize| {
        let key = keys.key(index);
        &key[first_part(key).len()..]
    };
    // Neighbors may share a suffix, but constant or absent suffixes do not count as ascending.
    has_random_prefix
        && (1..count).all(|index| suffix(index - 1) <= suffix(index))
        && suffix(0) < suffix(count - 1)
}

/// How many of `key_count` keys one query covers, rounded down.
fn query_width(key_count: usize, scan_fraction_ppm: u32) -> usize {
    (key_count as u64 * u64::from(scan_fraction_ppm) / 1_000_000) as usize
}

fn count_distinct(mut nodes: Vec<NodeId>) -> usize {
    nodes.sort();
    nodes.dedup();
    nodes.len()
}

/// `fan_outs` must not be empty.
fn mean_thousandths(fan_outs: impl ExactSizeIterator<Item = usize>) -> u32 {
    let query_count = fan_outs.len() as u64;
    let total: u64 = fan_outs.map(|nodes| nodes as u64).sum();
    (total * 1_000 / query_count) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_placement::Strategy;

    #[test]
    fn range_from_a_key_without_colon_may_span_tenants() {
        let map = PlacementMap::new(&Strategy::Directory);
        assert_eq!(nodes_asked(&map, b"a:1", b"a:9"), Some(1));
        assert_eq!(nodes_asked(&map, b"a", b"a:9"), None);
    }
}
