//! Test vectors for ketama, jump hash, Maglev and Redis Cluster slots.
//!
//! A `TestVector` wraps a JSON object of inputs and expected outputs. Each function recomputes the
//! outputs and returns them under the vector's field names, for comparison.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use shardlab::base::hash::md5;
use shardlab::placement::jump::jump as bucket;
use shardlab::placement::maglev::populate;
use shardlab::placement::preset::ketama_points;
use shardlab::placement::slots::redis_slot;

use super::ComputedFields;
use super::vector::{TestVector, VectorError, encode_hex, parse_number};

/// Bounds the time spent filling a table.
const MAX_MAGLEV_SIZE: u64 = 10_000_000;
/// The reference jump hash takes the bucket count as an `i32`.
const MAX_BUCKETS: u64 = (1 << 31) - 1;
/// Bounds the number of bucket counts that one vector may list.
const MAX_BUCKET_RANGE: u64 = 100_000;
/// The weight of every Maglev backend.
const EQUAL_WEIGHT: u32 = 100;

pub(crate) fn redis(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    Ok(vec![("slot".to_owned(), json!(redis_slot(&vector.input()?)))])
}

/// The key's bucket for one bucket count, or for each count in a range.
pub(crate) fn jump(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let key = vector.number("key")?;
    let bucket_for = |count: u64| match count {
        1..=MAX_BUCKETS => Ok(bucket(key, count as u32)),
        _ => Err(VectorError::field("buckets", "a positive 32-bit signed integer")),
    };
    let computed = match vector.0["buckets"].as_str().and_then(|text| text.split_once("..")) {
        Some((low, high)) => {
            let (Ok(low), Ok(high)) = (low.parse::<u64>(), high.trim_start_matches('=').parse())
            else {
                return Err(VectorError::field("buckets", "a range"));
            };
            if high > low.saturating_add(MAX_BUCKET_RANGE) {
                return Err(VectorError::field("buckets", "a shorter range"));
            }
            json!((low..=high).map(bucket_for).collect::<Result<Vec<_>, _>>()?)
        }
        None => json!(bucket_for(vector.number("buckets")?)?),
    };
    Ok(vec![("expect".to_owned(), computed)])
}

/// Field names follow the Maglev paper: `M` is the table size, and `B0`, `B1`, ... are backends.
/// `table_all` is the lookup table with every backend present.
pub(crate) fn maglev(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let size = vector.number("M")?;
    if !(2..=MAX_MAGLEV_SIZE).contains(&size)
        || (2..).take_while(|divisor| divisor * divisor <= size).any(|divisor| size % divisor == 0)
    {
        return Err(VectorError::field("M", "a prime"));
    }
    let parse_offset_skip = |value: &Value| -> Option<(u32, u32)> {
        let (offset, skip) = (parse_number(&value[0])?, parse_number(&value[1])?);
        // A skip that is a multiple of the table size would probe one slot forever.
        (1..size).contains(&skip).then_some(((offset % size) as u32, skip as u32))
    };
    let offset_skips: Option<Vec<(u32, u32)>> =
        vector.list("offset_skip")?.iter().map(parse_offset_skip).collect();
    let offset_skips = offset_skips
        .ok_or_else(|| VectorError::field("offset_skip", "pairs with a skip below M"))?;
    let permutation = |(offset, skip): &(u32, u32)| {
        (0..size).map(|step| (u64::from(*offset) + step * u64::from(*skip)) % size).collect()
    };
    let permutations: Vec<Vec<u64>> = offset_skips.iter().map(permutation).collect();
    let mut computed = vec![
        ("permutation".to_owned(), json!(permutations)),
        (
            "table_all".to_owned(),
            json!(populate(size as u32, &offset_skips, &vec![EQUAL_WEIGHT; offset_skips.len()])),
        ),
    ];
    for removed in 0..offset_skips.len() {
        // The remaining backends keep their original indices.
        let mut remaining = offset_skips.clone();
        remaining.remove(removed);
        let table = populate(size as u32, &remaining, &vec![EQUAL_WEIGHT; remaining.len()]);
        let original_index = |index: u32| index + u32::from(index as usize >= removed);
        let table: Vec<u32> = table.into_iter().map(original_index).collect();
        computed.push((format!("table_without_B{removed}"), json!(table)));
    }
    Ok(computed)
}

/// Summarizes ketama's *continuum*, the sorted points of its ring, and looks up the vector's keys.
pub(crate) fn ketama(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let servers = vector.0["servers"]
        .as_object()
        .ok_or_else(|| VectorError::field("servers", "an object"))?;
    let weights: Option<Vec<(&str, u64)>> =
        servers.iter().map(|(name, weight)| Some((name.as_str(), parse_number(weight)?))).collect();
    let servers = weights.ok_or_else(|| VectorError::field("servers", "numeric weights"))?;
    let points: Vec<(u32, &str)> = ketama_points(&servers)
        .into_iter()
        .map(|(point, index)| (point, servers[index].0))
        .collect();
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    let mut lines = String::new();
    for (point, name) in &points {
        *counts.entry(name).or_default() += 1;
        lines.push_str(&format!("{point} {name}\n"));
    }
    let listed_point_count =
        |field: &str| vector.0[field].as_array().map_or(0, Vec::len).min(points.len());
    let lookup = |key: &str| {
        let digest = md5(key.as_bytes());
        let hash = u32::from_le_bytes([digest[0], digest[1], digest[2], digest[3]]);
        let index = points.partition_point(|(point, _)| *point < hash);
        points.get(index).or(points.first()).map(|(_, name)| *name)
    };
    let lookup_keys = vector.0["lookups"].as_object();
    let lookups: BTreeMap<&String, Option<&str>> =
        lookup_keys.into_iter().flatten().map(|(key, _)| (key, lookup(key))).collect();
    Ok(vec![
        ("points".to_owned(), json!(points.len())),
        ("points_per_server".to_owned(), json!(counts)),
        ("first_points".to_owned(), json!(points[..listed_point_count("first_points")])),
        (
            "last_points".to_owned(),
            json!(points[points.len() - listed_point_count("last_points")..]),
        ),
        ("continuum_md5".to_owned(), json!(encode_hex(&md5(lines.as_bytes())))),
        ("lookups".to_owned(), json!(lookups)),
    ])
}
