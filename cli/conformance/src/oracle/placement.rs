//! Test vectors for ketama, jump hash, Maglev and Redis Cluster slots.
//!
//! Each function handles one kind of vector, and returns our values for the fields that it may
//! have. The parent module chooses the function and does the comparison. The algorithms themselves
//! are explained in `core/placement`.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use shardlab::base::hash::md5;
use shardlab::placement::jump::jump as bucket;
use shardlab::placement::maglev::{Permutation, populate};
use shardlab::placement::preset::{KetamaServer, ketama_points};
use shardlab::placement::slots::redis_slot;

use super::vector::{TestVector, VectorError, encode_hex, parse_number};
use super::{ComputedFields, computed_field};

/// Bounds the time spent filling a table.
const MAX_MAGLEV_SIZE: u64 = 10_000_000;
/// The reference jump hash takes the bucket count as an `i32`.
const MAX_BUCKETS: u64 = (1 << 31) - 1;
/// Bounds the number of bucket counts that one vector may list.
const MAX_BUCKET_RANGE: u64 = 100_000;
/// The weight of every Maglev backend.
const EQUAL_WEIGHT: u32 = 100;

pub(super) fn redis(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    Ok(vec![computed_field("slot", json!(redis_slot(&vector.input()?)))])
}

/// The key's bucket for one bucket count, or for each count in a range.
pub(super) fn jump(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let key = vector.number("key")?;
    let bucket_for = |count: u64| match count {
        1..=MAX_BUCKETS => Ok(bucket(key, count as u32)),
        _ => Err(VectorError::field("buckets", "a positive 32-bit signed integer")),
    };
    let computed = match vector.json["buckets"].as_str().and_then(|text| text.split_once("..")) {
        Some((low, high)) => {
            let (Ok(low), Ok(high)) = (low.parse::<u64>(), high.trim_start_matches('=').parse())
            else {
                return Err(VectorError::field("buckets", "a range"));
            };
            if high < low {
                return Err(VectorError::field("buckets", "an ascending range"));
            }
            if high > low.saturating_add(MAX_BUCKET_RANGE) {
                return Err(VectorError::field("buckets", "a shorter range"));
            }
            json!((low..=high).map(bucket_for).collect::<Result<Vec<_>, _>>()?)
        }
        None => json!(bucket_for(vector.number("buckets")?)?),
    };
    Ok(vec![computed_field("expect", computed)])
}

/// Field names follow the Maglev paper: `M` is the table size, and `B0`, `B1`, ... are backends.
/// `table_all` is the lookup table with every backend present.
pub(super) fn maglev(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let size = vector.number("M")?;
    if size > MAX_MAGLEV_SIZE || !is_prime(size) {
        return Err(VectorError::field("M", "a prime"));
    }
    let parse_offset_skip = |value: &Value| -> Option<Permutation> {
        let (offset, skip) = (parse_number(&value[0])?, parse_number(&value[1])?);
        // A skip that is a multiple of the table size would probe one slot forever.
        (1..size)
            .contains(&skip)
            .then_some(Permutation { offset: (offset % size) as u32, skip: skip as u32 })
    };
    let offset_skips: Option<Vec<Permutation>> =
        vector.list("offset_skip")?.iter().map(parse_offset_skip).collect();
    let offset_skips = offset_skips
        .ok_or_else(|| VectorError::field("offset_skip", "pairs with a skip below M"))?;
    // A backend prefers the slots `offset`, `offset + skip`, ... modulo the table size.
    let permutation = |Permutation { offset, skip }: &Permutation| {
        (0..size).map(|step| (u64::from(*offset) + step * u64::from(*skip)) % size).collect()
    };
    let permutations: Vec<Vec<u64>> = offset_skips.iter().map(permutation).collect();
    let mut computed = vec![
        computed_field("permutation", json!(permutations)),
        computed_field(
            "table_all",
            json!(populate(size as u32, &offset_skips, &vec![EQUAL_WEIGHT; offset_skips.len()])),
        ),
    ];
    for removed in 0..offset_skips.len() {
        let mut remaining = offset_skips.clone();
        remaining.remove(removed);
        // Removing the only backend leaves nothing to fill a table with.
        if remaining.is_empty() {
            continue;
        }
        let table = populate(size as u32, &remaining, &vec![EQUAL_WEIGHT; remaining.len()]);
        // The vector numbers the backends as before the removal, which shifted the later ones down.
        let original_index = |index: u32| index + u32::from(index as usize >= removed);
        let table: Vec<u32> = table.into_iter().map(original_index).collect();
        computed.push(computed_field(&format!("table_without_B{removed}"), json!(table)));
    }
    Ok(computed)
}

fn is_prime(number: u64) -> bool {
    let mut divisors = (2..).take_while(|divisor| divisor * divisor <= number);
    number >= 2 && !divisors.any(|divisor| number.is_multiple_of(divisor))
}

/// Summarizes ketama's *continuum*, the sorted points of its ring, and looks up the vector's keys.
pub(super) fn ketama(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let servers = vector.json["servers"]
        .as_object()
        .ok_or_else(|| VectorError::field("servers", "an object"))?;
    let weights: Option<Vec<KetamaServer<'_>>> = servers
        .iter()
        .map(|(address, weight)| Some(KetamaServer { address, weight: parse_number(weight)? }))
        .collect();
    let servers = weights.ok_or_else(|| VectorError::field("servers", "numeric weights"))?;
    let points: Vec<(u32, &str)> = ketama_points(&servers)
        .into_iter()
        .map(|point| (point.position, servers[point.server].address))
        .collect();
    // A vector cannot list every point, so it gives counts, both ends, and a hash of all of them.
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    let mut lines = String::new();
    for (point, name) in &points {
        *counts.entry(name).or_default() += 1;
        lines.push_str(&format!("{point} {name}\n"));
    }
    let listed_point_count =
        |field: &str| vector.json[field].as_array().map_or(0, Vec::len).min(points.len());
    // A key belongs to the first point at or after its hash, wrapping around at the end.
    let lookup = |key: &str| {
        let digest = md5(key.as_bytes());
        let hash = u32::from_le_bytes([digest[0], digest[1], digest[2], digest[3]]);
        let index = points.partition_point(|(point, _)| *point < hash);
        points.get(index).or(points.first()).map(|(_, name)| *name)
    };
    let lookup_keys = vector.json["lookups"].as_object();
    let lookups: BTreeMap<&String, Option<&str>> =
        lookup_keys.into_iter().flatten().map(|(key, _)| (key, lookup(key))).collect();
    Ok(vec![
        computed_field("points", json!(points.len())),
        computed_field("points_per_server", json!(counts)),
        computed_field("first_points", json!(points[..listed_point_count("first_points")])),
        computed_field(
            "last_points",
            json!(points[points.len() - listed_point_count("last_points")..]),
        ),
        computed_field("continuum_md5", json!(encode_hex(&md5(lines.as_bytes())))),
        computed_field("lookups", json!(lookups)),
    ])
}
