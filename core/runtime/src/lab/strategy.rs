//! Parses placement strategies and their options, for the labs that let a scenario choose one.
//!
//! A strategy decides which node owns a key; `shardlab_placement` implements them. In the statement
//! `ring 10 nodes, 150 vnodes, hash murmur3`, the keyword selects a strategy with its default
//! parameters, and each comma-separated option then changes one of them. An option starts either
//! with a number or with a word, and which options are valid depends on the strategy.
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
use core::ops::RangeInclusive;
use shardlab_base::hash::HashFunction;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_placement::layered::{MAX_PARTITIONS, PartitionLevel, PartitionMethod};
use shardlab_placement::list::ConfiguredValue;
use shardlab_placement::manual_ring::ConfiguredPoint;
use shardlab_placement::ring::HashSpace;
use shardlab_placement::slots::SlotHash;
use shardlab_placement::{Maglev, Strategy};

/// These limits keep the browser responsive.
const MAX_VNODES: u64 = 10_000;
const MAX_RING_POINTS: u64 = 500_000;
const MAX_SLOTS: u64 = 65_536;
/// Maximum number of explicit ring points, split points or list values.
const MAX_VALUES: usize = 1_000;
const PPM_PER_PERCENT: u32 = 10_000;

/// The keyword and description of each strategy.
pub const STRATEGIES: &[KeywordDoc] = &[
    KeywordDoc::new(
        "ring",
        "consistent hashing; a key belongs to the next node clockwise on the ring",
    ),
    KeywordDoc::new("modulo", "the key's hash modulo the node count"),
    KeywordDoc::new(
        "rendezvous",
        "rendezvous hashing; a key belongs to the node with the highest score",
    ),
    KeywordDoc::new("skeleton", "hierarchical rendezvous hashing over a tree of nodes"),
    KeywordDoc::new("jump", "jump consistent hashing"),
    KeywordDoc::new("maglev", "Maglev hashing, with a lookup table that nodes fill round-robin"),
    KeywordDoc::new(
        "multiprobe",
        "multi-probe consistent hashing; the token closest to any probe wins",
    ),
    KeywordDoc::new("bounded", "consistent hashing with bounded loads; placement analyses only"),
    KeywordDoc::new("anchor", "AnchorHash, over a fixed-capacity set of buckets"),
    KeywordDoc::new("slots", "16,384 CRC16 hash slots with {tags}, as in Redis Cluster"),
    KeywordDoc::new("logical", "a fixed number of logical shards, mapped to nodes"),
    KeywordDoc::new("range", "range partitioning at split points"),
    KeywordDoc::new("list", "list partitioning on the first component of the key"),
    KeywordDoc::new("layered", "multi-level partitioning by list, range or hash"),
    KeywordDoc::new("directory", "a lookup table with one entry per tenant"),
    KeywordDoc::new("ketama", "the Ketama ring used by memcached clients"),
    KeywordDoc::new("cassandra", "evenly spaced Murmur3 tokens"),
    KeywordDoc::new("md5ring", "a 32-bit MD5 ring with tokens hashed from node:0, node:1 …"),
];

/// The restrictions that a lab puts on the options of a strategy.
#[derive(Clone, Copy, Debug)]
pub struct OptionLimits {
    /// The size of the largest Maglev table, which must be a prime.
    pub max_maglev_size: u64,
    /// The error for the option `replicas`; `None` if the lab supports it.
    pub replicas_error: Option<&'static str>,
}

/// Parses node and strategy options. `parse_lab_option` is tried first and returns whether it
/// consumed one.
pub fn parse_options(
    reader: &mut Reader<'_, '_>,
    common: &mut CommonConfig,
    limits: OptionLimits,
    mut parse_lab_option: impl FnMut(&mut Reader<'_, '_>, &mut CommonConfig) -> ParseResult<bool>,
) -> ParseResult<()> {
    while reader.peek().is_some() {
        if !parse_lab_option(reader, common)? && !parse_keyword_option(reader, common)? {
            parse_numeric_option(reader, common, limits)?;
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
            let position = ring_position(reader.fraction("a ring position")?);
            let point = ConfiguredPoint { node_name: name, position };
            *points = append_limited(reader, points, point, "ring points")?;
        }
        (
            strategy @ (Strategy::Ring {
                space: HashSpace::Hash64(_) | HashSpace::Hash32(_), ..
            }
            | Strategy::ManualRing { .. }),
            "hash",
        ) => {
            reader.next_token();
            // A ring with explicit points accepts the option and ignores it, so that the order of
            // the options does not matter.
            let hash_function = parse_hash_function(reader)?;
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
            if !splits.is_empty() {
                return reader.fail(String::from(
                    "list all split points in one option, as in `split at \"g\" \"p\"`",
                ));
            }
            *splits = parse_split_points(reader)?;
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
            let listed = ConfiguredValue { value, node_name: node };
            *values = append_limited(reader, values, listed, "list values")?;
        }
        (Strategy::Layered { levels }, _) if !starts_with_digit(reader) => {
            *levels = append_level(reader, levels)?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// A copy of `list` with one more entry; fails beyond `MAX_VALUES`. `plural` names the entries.
fn append_limited<T: Clone>(
    reader: &mut Reader<'_, '_>,
    list: &[T],
    entry: T,
    plural: &str,
) -> ParseResult<Rc<[T]>> {
    if list.len() >= MAX_VALUES {
        return reader.fail(format!("too many {plural}; the limit is {MAX_VALUES}"));
    }
    Ok(list.iter().cloned().chain([entry]).collect())
}

/// Parses `split at "g" "p"` after its first word.
fn parse_split_points(reader: &mut Reader<'_, '_>) -> ParseResult<Rc<[Rc<str>]>> {
    reader.accept("at");
    let mut parsed: Vec<Rc<str>> = Vec::new();
    while reader.peek().is_some_and(|token| token.raw != ",") {
        parsed.push(reader.text("a key, such as \"m\"")?.into());
        if parsed.len() > MAX_VALUES {
            return reader.fail(format!("too many split points; the limit is {MAX_VALUES}"));
        }
    }
    Ok(parsed.into())
}

/// Parses a partitioning level, and returns `levels` with the new one below them.
fn append_level(
    reader: &mut Reader<'_, '_>,
    levels: &[PartitionLevel],
) -> ParseResult<Rc<[PartitionLevel]>> {
    // A level on the whole key uses up none of its components.
    let used_key_parts = levels.iter().filter(|level| level.key_part_index.is_some()).count();
    let level = parse_level(reader, used_key_parts as u32)?;
    let mut updated = levels.to_vec();
    updated.push(level);
    // Each level divides every partition of the level above, so the counts multiply.
    let count = updated.iter().fold(1_u32, |count, level| count.saturating_mul(level.len()));
    if count > MAX_PARTITIONS {
        return reader
            .fail(format!("too many partitions across all levels; the limit is {MAX_PARTITIONS}"));
    }
    Ok(updated.into())
}

/// Scales a position from parts per million to the 64-bit hash space. 100 % is its last point.
fn ring_position(position_ppm: u32) -> u64 {
    let position = (u128::from(position_ppm) << 64) / 1_000_000;
    u64::try_from(position).unwrap_or(u64::MAX)
}

fn parse_hash_function(reader: &mut Reader<'_, '_>) -> ParseResult<HashFunction> {
    let Some(token) = reader.next_token() else {
        return reader.expected_next("a hash function, such as `murmur3`");
    };
    if let Some(hash_function) = HashFunction::from_name(token.raw) {
        return Ok(hash_function);
    }
    // The error message takes keywords with descriptions, but these have none.
    let known: Vec<KeywordDoc> = HashFunction::ALL
        .iter()
        .map(|hash_function| KeywordDoc::new(hash_function.name(), ""))
        .collect();
    reader.fail_unknown_keyword("hash function", token, &known)
}

/// Whether the next option starts with a number. A quoted value such as `"1"` does not.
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

/// Parses `25% over`, which is how far a node's load may exceed the mean under bounded loads.
fn parse_load_bound(reader: &mut Reader<'_, '_>, strategy: &mut Strategy) -> ParseResult<()> {
    let slack_ppm = reader.fraction("the allowed load above the mean")?;
    if reader.accept("over")
        && let Strategy::Bounded { slack_percent, .. } = strategy
    {
        if slack_ppm == 0 || !slack_ppm.is_multiple_of(PPM_PER_PERCENT) {
            return reader.fail(String::from("the load bound must be a whole percentage above 0%"));
        }
        *slack_percent = slack_ppm / PPM_PER_PERCENT;
        return Ok(());
    }
    reader.fail(String::from(
        "a percentage is only valid as the load bound of `bounded`, as in `25% over`",
    ))
}

/// Effectively unbounded: each option checks its own range.
const MAX_COUNT: u64 = 1 << 40;

/// Parses an option that starts with a number, such as `10 nodes` or `150 vnodes`.
fn parse_numeric_option(
    reader: &mut Reader<'_, '_>,
    config: &mut CommonConfig,
    limits: OptionLimits,
) -> ParseResult<()> {
    if reader.peek_text().ends_with('%') {
        return parse_load_bound(reader, &mut config.strategy);
    }
    let count = reader.count("a number of nodes, vnodes or replicas", 0, MAX_COUNT)?;
    let option = reader.peek_text();
    // Stores the count in `setting` if it is within the option's range.
    let set = |setting: &mut u32, allowed: RangeInclusive<u64>| {
        if !allowed.contains(&count) {
            let (low, high) = allowed.into_inner();
            return Err(format!("expected {low} to {high} {option}, found {count}"));
        }
        *setting = count as u32;
        Ok(())
    };
    let result = match (option, &mut config.strategy) {
        ("nodes" | "node", _) => set(&mut config.nodes, 1..=MAX_NODES),
        ("replicas" | "replica" | "copies", _) => match limits.replicas_error {
            Some(message) => Err(String::from(message)),
            None => set(&mut config.replicas, 1..=8),
        },
        (
            "vnodes" | "vnode",
            Strategy::Ring {
                vnodes,
                space: HashSpace::Hash64(_) | HashSpace::Hash32(_) | HashSpace::Md5,
            }
            | Strategy::Bounded { vnodes, .. },
        ) => set(vnodes, 1..=MAX_VNODES),
        (
            "bits",
            Strategy::Ring {
                space: hash_space @ (HashSpace::Hash64(_) | HashSpace::Hash32(_)),
                ..
            },
        ) => match with_hash_width(*hash_space, count) {
            Some(resized) => {
                *hash_space = resized;
                Ok(())
            }
            None => return reader.fail(format!("expected 32 or 64 bits, found {count}")),
        },
        // Explicit points override the options for hashed ones, whichever is written first.
        ("vnodes" | "vnode", Strategy::ManualRing { .. }) => {
            let mut ignored_vnodes = 0;
            set(&mut ignored_vnodes, 1..=MAX_VNODES)
        }
        ("bits", Strategy::ManualRing { .. }) if count == 64 => Ok(()),
        ("slots", Strategy::Maglev { size }) => set(size, 7..=limits.max_maglev_size),
        ("slots" | "shards", Strategy::Slots { count, .. }) => set(count, 1..=MAX_SLOTS),
        ("probes", Strategy::MultiProbe { probes }) => set(probes, 1..=1_000),
        ("children", Strategy::Skeleton { fanout }) => set(fanout, 2..=64),
        ("buckets", Strategy::Anchor { capacity }) => set(capacity, 1..=65_536),
        ("ranges", Strategy::Range { ranges_per_node, .. }) => {
            let result = set(ranges_per_node, 1..=1_000);
            // In `4 ranges each`, skip `ranges` here; the last word is consumed after the match.
            if reader.peek_second().is_some_and(|token| token.raw == "each") {
                reader.next_token();
            }
            result
        }
        (_, strategy) => Err(inapplicable_option_message(option, strategy, limits)),
    };
    // Consume the option's word first, so that an error points at it.
    reader.next_token();
    match result {
        Ok(()) => Ok(()),
        Err(message) => reader.fail(message),
    }
}

/// The same hash function with a width of `bits`; `None` unless that is 32 or 64.
fn with_hash_width(space: HashSpace, bits: u64) -> Option<HashSpace> {
    match (bits, space) {
        (32, HashSpace::Hash64(hash_function)) => Some(HashSpace::Hash32(hash_function)),
        (64, HashSpace::Hash32(hash_function)) => Some(HashSpace::Hash64(hash_function)),
        (32 | 64, _) => Some(space),
        _ => None,
    }
}

/// The error for a numeric option that this cluster does not have.
fn inapplicable_option_message(option: &str, strategy: &Strategy, limits: OptionLimits) -> String {
    match option {
        "vnodes" | "vnode" => {
            String::from("`vnodes` applies only to `ring`, `md5ring` and `bounded`")
        }
        _ => format!(
            "unknown `{}` option `{option}`; expected one of: {}",
            strategy.keyword(),
            option_hint(strategy, limits),
        ),
    }
}

/// A strategy's options, for error messages.
fn option_hint(strategy: &Strategy, limits: OptionLimits) -> String {
    let options = match strategy {
        Strategy::Ring { space: HashSpace::Hash64(_) | HashSpace::Hash32(_), .. } => {
            "nodes, vnodes, 32 bits, hash murmur3"
        }
        Strategy::Ring { space: HashSpace::Md5, .. } => "nodes, vnodes",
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
    let lists_replicas = limits.replicas_error.is_none()
        && !matches!(strategy, Strategy::Bounded { .. } | Strategy::Layered { .. });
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
        for KeywordDoc { keyword, .. } in STRATEGIES {
            let strategy = from_keyword(keyword);
            assert!(strategy.is_some(), "{keyword}");
            assert_eq!(strategy == Some(Strategy::ring(128)), *keyword == "ring", "{keyword}");
        }
        for keyword in ["", "rings", "raft", "ids", "place"] {
            assert_eq!(from_keyword(keyword), None, "{keyword}");
        }
    }
}
