//! Parses placement strategies and their options, for simulated clusters and placement analyses.
//!
//! A placement analysis only computes which node owns each key; it simulates no nodes or messages.
//!
//! `reader.accept` consumes a token if it is next. The string passed to `word`, `text`, `count` or
//! `fraction` describes the expected value for error messages. `count` also takes the allowed
//! minimum and maximum, and `fraction` returns parts per million.

use super::MAX_NODES;
use super::setup::CommonConfig;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::HashFunction;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_placement::layered::{MAX_PARTITIONS, PartitionLevel, PartitionMethod};
use shardlab_placement::ring::HashSpace;
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{Maglev, Strategy};

/// These limits keep the browser responsive.
const MAX_VNODES: u64 = 10_000;
const MAX_RING_POINTS: u64 = 500_000;
const MAX_SLOTS: u64 = 65_536;
const MAX_MAGLEV_SIZE: u64 = 5_000_011;
/// Lower, because a simulated cluster rebuilds the table whenever its topology changes.
const MAX_SIMULATED_MAGLEV_SIZE: u64 = 655_373;
/// Maximum number of explicit ring points, split points or list values.
const MAX_VALUES: usize = 1_000;

pub const STRATEGIES: &[KeywordDoc] = &[
    ("ring", "consistent hashing; a key belongs to the next node clockwise on the ring"),
    ("modulo", "the key's hash modulo the node count"),
    ("rendezvous", "rendezvous hashing; a key belongs to the node with the highest score"),
    ("skeleton", "hierarchical rendezvous hashing over a tree of nodes"),
    ("jump", "jump consistent hashing"),
    ("maglev", "Maglev hashing, with a lookup table that nodes fill round-robin"),
    ("multiprobe", "multi-probe consistent hashing; the token closest to any probe wins"),
    ("bounded", "consistent hashing with bounded loads; placement analyses only"),
    ("anchor", "AnchorHash, over a fixed-capacity set of buckets"),
    ("slots", "16,384 CRC16 hash slots with {tags}, as in Redis Cluster"),
    ("logical", "a fixed number of logical shards, mapped to nodes"),
    ("range", "range partitioning at split points"),
    ("list", "list partitioning on the first component of the key"),
    ("layered", "multi-level partitioning by list, range or hash"),
    ("directory", "a lookup table with one entry per tenant"),
    ("ketama", "the Ketama ring used by memcached clients"),
    ("cassandra", "evenly spaced Murmur3 tokens"),
    ("md5ring", "a 32-bit MD5 ring with tokens hashed from node:0, node:1 …"),
];

/// Parses node and strategy options. `parse_lab_option` is tried first and returns whether it
/// consumed one. Only simulated clusters have replicas.
pub fn parse_options(
    reader: &mut Reader<'_, '_>,
    common: &mut CommonConfig,
    is_simulated: bool,
    mut parse_lab_option: impl FnMut(&mut Reader<'_, '_>, &mut CommonConfig) -> ParseResult<bool>,
) -> ParseResult<()> {
    while reader.peek().is_some() {
        if !parse_lab_option(reader, common)? && !parse_keyword_option(reader, common)? {
            parse_numeric_option(reader, common, is_simulated)?;
        }
        if !reader.accept(",") {
            break;
        }
    }
    common.extend_deadline_to_timeout();
    finalize(reader, common)
}

/// The named strategy with its default parameters.
#[must_use]
pub fn from_keyword(keyword: &str) -> Option<Strategy> {
    Some(match keyword {
        "modulo" => Strategy::Modulo,
        "rendezvous" => Strategy::Rendezvous,
        "skeleton" => Strategy::Skeleton { fanout: 4 },
        "jump" => Strategy::Jump,
        "maglev" => Strategy::Maglev { size: Maglev::DEFAULT_SIZE },
        "multiprobe" => Strategy::MultiProbe { probes: 21 },
        "bounded" => Strategy::Bounded { vnodes: 128, slack_percent: 25 },
        // `finalize` derives the capacity from the node count.
        "anchor" => Strategy::Anchor { capacity: 0 },
        "slots" => Strategy::Slots { count: 16_384, slot_hash: SlotHash::Redis },
        "logical" => Strategy::Slots { count: 1_000, slot_hash: SlotHash::Even },
        "range" => {
            Strategy::Range { splits: Rc::from([]), ranges_per_node: 1, split_threshold: None }
        }
        "list" => Strategy::List { values: Rc::from([]) },
        "layered" => Strategy::Layered { levels: Rc::from([]) },
        "directory" => Strategy::Directory,
        "ketama" => Strategy::Ring { vnodes: 160, space: HashSpace::Ketama },
        "cassandra" => Strategy::Ring { vnodes: 1, space: HashSpace::Cassandra },
        "md5ring" => Strategy::Ring { vnodes: 128, space: HashSpace::Md5 },
        "ring" => Strategy::ring(128),
        _ => return None,
    })
}

/// Parses a strategy option that starts with a word. Returns whether it consumed one.
fn parse_keyword_option(
    reader: &mut Reader<'_, '_>,
    config: &mut CommonConfig,
) -> ParseResult<bool> {
    // An option such as `n1 at 25%` places a node on the ring by hand.
    let is_explicit_point = reader.peek_second().is_some_and(|token| token.raw == "at");
    if is_explicit_point
        && matches!(config.strategy, Strategy::Ring { space: HashSpace::Hash64(_), .. })
    {
        config.strategy = Strategy::ManualRing { points: Rc::from([]) };
    }
    match (&mut config.strategy, reader.peek_text()) {
        (Strategy::ManualRing { points }, _) if is_explicit_point => {
            let name = Rc::<str>::from(reader.word("a node name")?);
            reader.accept("at");
            let position_ppm = reader.fraction("a ring position")?;
            // Scale the position from parts per million to the 64-bit hash space.
            let mut updated = points.to_vec();
            updated.push((
                name,
                ((u128::from(position_ppm) << 64) / 1_000_000).min(u128::from(u64::MAX)) as u64,
            ));
            if updated.len() > MAX_VALUES {
                return reader.fail(format!("too many ring points; the limit is {MAX_VALUES}"));
            }
            *points = updated.into();
        }
        (
            strategy @ (Strategy::Ring {
                space: HashSpace::Hash64(_) | HashSpace::Hash32(_), ..
            }
            | Strategy::ManualRing { .. }),
            "hash",
        ) => {
            reader.next_token();
            // The error message takes (keyword, description) pairs; these have no description.
            let known: Vec<(&str, &str)> =
                HashFunction::ALL.iter().map(|hash_function| (hash_function.name(), "")).collect();
            let Some(token) = reader.next_token() else {
                return reader.expected_next("a hash function, such as `murmur3`");
            };
            let Some(hash_function) = HashFunction::from_name(token.raw) else {
                return reader.fail_unknown_keyword("hash function", token, &known);
            };
            if let Strategy::Ring { space, .. } = strategy {
                *space = match space {
                    HashSpace::Hash32(_) => HashSpace::Hash32(hash_function),
                    _ => HashSpace::Hash64(hash_function),
                };
            }
        }
        (Strategy::Ring { space: hash_space @ HashSpace::Cassandra, .. }, "random") => {
            reader.next_token();
            *hash_space = HashSpace::CassandraRandom;
        }
        (Strategy::Range { splits, .. }, "split") => {
            reader.next_token();
            reader.accept("at");
            let mut parsed: Vec<Rc<str>> = Vec::new();
            while reader.peek().is_some_and(|token| token.raw != ",") {
                parsed.push(reader.text("a key, such as \"m\"")?.into());
                if parsed.len() > MAX_VALUES {
                    return reader
                        .fail(format!("too many split points; the limit is {MAX_VALUES}"));
                }
            }
            *splits = parsed.into();
        }
        (Strategy::Range { split_threshold: max_keys, .. }, "at") => {
            // Parses `at most 1000 keys`, the size above which a range splits.
            reader.next_token();
            reader.accept("most");
            *max_keys = Some(reader.count("a key count", 2, 1_000_000)? as u32);
            reader.accept("keys");
        }
        (Strategy::List { values }, _) if !starts_with_digit(reader) => {
            let value = Rc::<str>::from(reader.text("a list value, such as `eu`")?);
            if !reader.accept("on") {
                return reader.expected_next("`on` and a node name, as in `eu on n1`");
            }
            let node = Rc::<str>::from(reader.word("a node name")?);
            let mut updated = values.to_vec();
            updated.push((value, node));
            if updated.len() > MAX_VALUES {
                return reader.fail(format!("too many list values; the limit is {MAX_VALUES}"));
            }
            *values = updated.into();
        }
        (Strategy::Layered { levels }, _) if !starts_with_digit(reader) => {
            let level = parse_level(reader, levels.len() as u32)?;
            let mut updated = levels.to_vec();
            updated.push(level);
            let count =
                updated.iter().fold(1_u32, |count, level| count.saturating_mul(level.len()));
            if count > MAX_PARTITIONS {
                return reader.fail(format!(
                    "too many partitions across all levels; the limit is {MAX_PARTITIONS}"
                ));
            }
            *levels = updated.into();
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn starts_with_digit(reader: &Reader<'_, '_>) -> bool {
    reader.peek_text().starts_with(|letter: char| letter.is_ascii_digit())
        && reader.peek().is_some_and(|token| token.kind == TokenKind::Word)
}

/// Parses a partitioning level, such as `region by eu us`, `month from 2026-01` or `user hash 4`.
/// `key_part_index` is the index of the key component that the level partitions on.
fn parse_level(reader: &mut Reader<'_, '_>, key_part_index: u32) -> ParseResult<PartitionLevel> {
    let column = Rc::<str>::from(reader.word("a column name")?);
    let method = reader.word("`by`, `from` or `hash`")?;
    let values = |reader: &mut Reader<'_, '_>| -> ParseResult<Rc<[Rc<str>]>> {
        let mut parsed: Vec<Rc<str>> = Vec::new();
        while reader.peek().is_some_and(|token| token.raw != ",") {
            parsed.push(reader.text("a value")?.into());
        }
        if parsed.is_empty() || parsed.len() > MAX_VALUES {
            return reader
                .fail(format!("expected 1 to {MAX_VALUES} values, found {}", parsed.len()));
        }
        Ok(parsed.into())
    };
    let method = match method {
        "by" => PartitionMethod::List(values(reader)?),
        "from" => {
            let mut sorted = values(reader)?.to_vec();
            sorted.sort();
            sorted.dedup();
            PartitionMethod::Range(sorted.into())
        }
        "hash" => {
            reader.accept("into");
            PartitionMethod::Hash(reader.count("a partition count", 1, 4_096)? as u32)
        }
        other => {
            return reader.fail_not_one_of(other, &["by", "from", "hash"]);
        }
    };
    // The reserved column name `key` partitions on the whole key instead of one component.
    let is_whole_key = &*column == "key";
    Ok(PartitionLevel { column, key_part_index: (!is_whole_key).then_some(key_part_index), method })
}

/// Effectively unbounded: each option checks its own range.
const MAX_COUNT: u64 = 1 << 40;

/// Parses an option that starts with a number, such as `10 nodes` or `150 vnodes`.
fn parse_numeric_option(
    reader: &mut Reader<'_, '_>,
    config: &mut CommonConfig,
    is_simulated: bool,
) -> ParseResult<()> {
    if reader.peek_text().ends_with('%') {
        let slack_ppm = reader.fraction("the allowed load above the mean")?;
        return match (&mut config.strategy, reader.accept("over")) {
            (Strategy::Bounded { slack_percent, .. }, true) => {
                *slack_percent = (slack_ppm / 10_000).max(1);
                Ok(())
            }
            _ => reader.fail(String::from(
                "a percentage is only valid as the load bound of `bounded`, as in `25% over`",
            )),
        };
    }
    let count = reader.count("a number of nodes, vnodes or replicas", 0, MAX_COUNT)?;
    let option = reader.peek_text();
    let check_range = |low: u64, high: u64| match count {
        n if (low..=high).contains(&n) => Ok(n as u32),
        _ => Err(format!("expected {low} to {high} {option}, found {count}")),
    };
    let result = match (option, &mut config.strategy) {
        ("nodes" | "node", _) => check_range(1, MAX_NODES).map(|n| config.nodes = n),
        ("replicas" | "replica" | "copies", _) if is_simulated => {
            check_range(1, 8).map(|n| config.replicas = n)
        }
        (
            "vnodes" | "vnode",
            Strategy::Ring {
                vnodes,
                space: HashSpace::Hash64(_) | HashSpace::Hash32(_) | HashSpace::Md5,
            }
            | Strategy::Bounded { vnodes, .. },
        ) => check_range(1, MAX_VNODES).map(|n| *vnodes = n),
        (
            "bits",
            Strategy::Ring {
                space: hash_space @ (HashSpace::Hash64(_) | HashSpace::Hash32(_)),
                ..
            },
        ) => {
            match (count, *hash_space) {
                (32, HashSpace::Hash64(hash_function)) => {
                    *hash_space = HashSpace::Hash32(hash_function);
                }
                (64, HashSpace::Hash32(hash_function)) => {
                    *hash_space = HashSpace::Hash64(hash_function);
                }
                (32 | 64, _) => {}
                _ => return reader.fail(format!("expected 32 or 64 bits, found {count}")),
            }
            Ok(())
        }
        // Explicit points override the options for hashed ones, whichever is written first.
        ("vnodes" | "vnode", Strategy::ManualRing { .. }) => check_range(1, MAX_VNODES).map(drop),
        ("bits", Strategy::ManualRing { .. }) if count == 64 => Ok(()),
        ("slots", Strategy::Maglev { size }) => {
            check_range(7, if is_simulated { MAX_SIMULATED_MAGLEV_SIZE } else { MAX_MAGLEV_SIZE })
                .map(|n| *size = n)
        }
        ("slots" | "shards", Strategy::Slots { count, .. }) => {
            check_range(1, MAX_SLOTS).map(|n| *count = n)
        }
        ("probes", Strategy::MultiProbe { probes }) => check_range(1, 1_000).map(|n| *probes = n),
        ("children", Strategy::Skeleton { fanout }) => check_range(2, 64).map(|n| *fanout = n),
        ("buckets", Strategy::Anchor { capacity }) => check_range(1, 65_536).map(|n| *capacity = n),
        ("ranges", Strategy::Range { ranges_per_node, .. }) => {
            let result = check_range(1, 1_000).map(|n| *ranges_per_node = n);
            // In `4 ranges each`, skip `ranges` here; the last word is consumed after the match.
            if reader.peek_second().is_some_and(|token| token.raw == "each") {
                reader.next_token();
            }
            result
        }
        ("vnodes" | "vnode", _) => {
            Err(String::from("`vnodes` applies only to `ring`, `md5ring` and `bounded`"))
        }
        ("replicas" | "replica" | "copies", _) => {
            let message = "`replicas` requires a simulated cluster; a placement analysis assigns \
             each key to one node";
            Err(String::from(message))
        }
        (other, strategy) => Err(format!(
            "unknown `{}` option `{other}`; expected one of: {}",
            strategy.keyword(),
            option_hint(strategy, is_simulated),
        )),
    };
    reader.next_token();
    match result {
        Ok(()) => Ok(()),
        Err(message) => reader.fail(message),
    }
}

/// A strategy's options, for error messages.
fn option_hint(strategy: &Strategy, is_simulated: bool) -> String {
    let options = match strategy {
        Strategy::Ring { space: HashSpace::Hash64(_) | HashSpace::Hash32(_), .. } => {
            "nodes, vnodes, 32 bits, hash murmur3"
        }
        Strategy::Bounded { .. } => "nodes, vnodes, 25% over",
        Strategy::Maglev { .. } => "nodes, slots",
        Strategy::MultiProbe { .. } => "nodes, probes",
        Strategy::Skeleton { .. } => "nodes, children",
        Strategy::Anchor { .. } => "nodes, buckets",
        Strategy::Slots { .. } => "nodes, slots or shards",
        Strategy::Range { .. } => "nodes, split at \"m\", ranges each, at most 1000 keys",
        Strategy::List { .. } => "nodes, eu on n1",
        Strategy::Layered { .. } => "nodes, region by eu us, month from 2026-01, user hash 4",
        _ => "nodes",
    };
    let lists_replicas =
        is_simulated && !matches!(strategy, Strategy::Bounded { .. } | Strategy::Layered { .. });
    if lists_replicas { format!("{options}, replicas") } else { options.into() }
}

/// Applies defaults and checks that depend on several options.
fn finalize(reader: &mut Reader<'_, '_>, config: &mut CommonConfig) -> ParseResult<()> {
    let points_per_node = match &mut config.strategy {
        Strategy::Ring {
            vnodes,
            space: HashSpace::Hash64(_) | HashSpace::Hash32(_) | HashSpace::Md5,
        }
        | Strategy::Bounded { vnodes, .. } => u64::from(*vnodes),
        Strategy::Anchor { capacity } => {
            // If the capacity is unset (0) or too small, leave room for the cluster to double.
            if *capacity < config.nodes {
                *capacity = config.nodes * 2;
            }
            1
        }
        Strategy::Layered { levels } if levels.is_empty() => {
            return reader.fail(String::from(
                "`layered` needs at least one partitioning level, as in `layered a: 4 nodes, \
                 region by eu us, user hash 4`",
            ));
        }
        _ => 1,
    };
    if u64::from(config.nodes) * points_per_node > MAX_RING_POINTS {
        return reader.fail(format!(
            "too many ring points across all nodes; the limit is {MAX_RING_POINTS}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_keywords_name_strategies() {
        for (keyword, _) in STRATEGIES {
            let strategy = from_keyword(keyword);
            assert!(strategy.is_some(), "{keyword}");
            assert_eq!(strategy == Some(Strategy::ring(128)), *keyword == "ring", "{keyword}");
        }
        for keyword in ["", "rings", "raft", "ids", "place"] {
            assert_eq!(from_keyword(keyword), None, "{keyword}");
        }
    }
}
