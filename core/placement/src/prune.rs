//! Partition pruning: finds the partitions that a query can skip, for the `explain` command.
//!
//! Under [composite partitioning](super::layered), each *level* subdivides the partitions of the
//! previous one by a column. A query's conditions are joined by `and`, so each level can be pruned
//! by itself: a partition remains only if, for every condition on the level's column, it may hold a
//! matching value. The query must read every combination of the remaining partitions.
//!
//! For example, 4 regions with 8 hash partitions by user make 32 partitions. `region = eu` leaves
//! eight of them, and adding `user = 17` leaves one. `user >= 5` excludes nothing, because hashing
//! destroys order. All values are compared as strings.

mod parse;

use super::layered::{PartitionLevel, PartitionMethod};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

pub use parse::parse_conditions;

/// A rendered plan names at most this many partitions per level.
const MAX_RENDERED_NAMES: usize = 6;

/// A test of one column's value. Every comparison operator is reduced to one of these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ColumnPredicate {
    In(Rc<[Rc<str>]>),
    AtLeast(Rc<str>),
    Below(Rc<str>),
    NotIn(Rc<[Rc<str>]>),
}

// Implements a stable `Hash`; the numbers tag the variants.
tagged!(ColumnPredicate {
    0 In(values),
    1 AtLeast(min),
    2 Below(limit),
    3 NotIn(values),
});

/// One conjunct of a query's filter, such as `region = eu`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition {
    pub column: Rc<str>,
    pub predicate: ColumnPredicate,
}

/// A partition of one level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedPartition {
    /// The index among the level's partitions.
    pub index: u32,
    pub name: String,
}

/// The result of pruning one level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrunedLevel {
    pub column: Rc<str>,
    /// The number of partitions at this level before pruning.
    pub total_partitions: u32,
    /// The partitions that may contain a match.
    pub remaining: Vec<NamedPartition>,
    /// Why the column's conditions did or did not exclude partitions, for display.
    pub reason: String,
}

/// The partitions that a query must read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PruningPlan {
    /// The levels, the outermost first.
    pub levels: Vec<PrunedLevel>,
    /// Number of innermost partitions that must be read, out of `total_partitions`.
    pub scanned_partitions: u32,
    pub total_partitions: u32,
}

/// Finds the partitions of each level that may hold a row which satisfies all `conditions`.
#[must_use]
pub fn prune(levels: &[PartitionLevel], conditions: &[Condition]) -> PruningPlan {
    let levels: Vec<PrunedLevel> =
        levels.iter().map(|level| prune_level(level, conditions)).collect();
    let scanned_partitions =
        levels.iter().map(|level| level.remaining.len() as u32).fold(1, u32::saturating_mul);
    let total_partitions =
        levels.iter().map(|level| level.total_partitions).fold(1, u32::saturating_mul);
    PruningPlan { levels, scanned_partitions, total_partitions }
}

fn prune_level(level: &PartitionLevel, conditions: &[Condition]) -> PrunedLevel {
    let mut remaining: Vec<u32> = (0..level.len()).collect();
    let mut reason = "no predicate on this column";
    let applicable = conditions.iter().filter(|condition| condition.column == level.column);
    for Condition { predicate, .. } in applicable {
        remaining.retain(|partition| may_match(level, *partition, predicate));
        let is_equality = matches!(predicate, ColumnPredicate::In(_));
        reason = if remaining.len() < level.len() as usize {
            "only these can match"
        } else if matches!(level.method, PartitionMethod::Hash(_)) && !is_equality {
            "hash partitions are pruned only by equality"
        } else {
            "the predicate excludes no partition"
        };
    }
    let with_name = |index| NamedPartition { index, name: partition_name(level, index) };
    PrunedLevel {
        column: level.column.clone(),
        total_partitions: level.len(),
        remaining: remaining.into_iter().map(with_name).collect(),
        reason: String::from(reason),
    }
}

/// Returns false only if no value in the partition can satisfy the predicate.
fn may_match(level: &PartitionLevel, partition: u32, predicate: &ColumnPredicate) -> bool {
    match (&level.method, predicate) {
        (_, ColumnPredicate::In(values)) => {
            values.iter().any(|value| level.partition_of(value.as_bytes()) == partition)
        }
        (PartitionMethod::Hash(_), _) => true,
        (PartitionMethod::List(values), predicate) => match values.get(partition as usize) {
            Some(value) => satisfies(value, predicate),
            // The default partition holds all unlisted values.
            None => true,
        },
        (PartitionMethod::Range(starts), predicate) => {
            // Partition 0 lies below `starts[0]`, so partition `n` is `starts[n - 1]..starts[n]`.
            let from = partition.checked_sub(1).and_then(|before| starts.get(before as usize));
            let to = starts.get(partition as usize);
            match predicate {
                ColumnPredicate::AtLeast(min) => to.is_none_or(|to| to > min),
                ColumnPredicate::Below(limit) => from.is_none_or(|from| from < limit),
                ColumnPredicate::In(_) | ColumnPredicate::NotIn(_) => true,
            }
        }
    }
}

fn satisfies(value: &Rc<str>, predicate: &ColumnPredicate) -> bool {
    match predicate {
        ColumnPredicate::In(values) => values.contains(value),
        ColumnPredicate::NotIn(values) => !values.contains(value),
        ColumnPredicate::AtLeast(min) => value >= min,
        ColumnPredicate::Below(limit) => value < limit,
    }
}

/// A partition's label in a plan, such as `eu`, `from 2025` or `3 of 8`.
#[must_use]
pub fn partition_name(level: &PartitionLevel, partition: u32) -> String {
    match &level.method {
        PartitionMethod::List(values) => match values.get(partition as usize) {
            Some(value) => String::from(&**value),
            None => String::from("others"),
        },
        PartitionMethod::Range(starts) => {
            let start = partition.checked_sub(1).and_then(|before| starts.get(before as usize));
            match (start, starts.first()) {
                (Some(start), _) => format!("from {start}"),
                (None, Some(first)) => format!("before {first}"),
                (None, None) => String::from("all"),
            }
        }
        PartitionMethod::Hash(count) => format!("{} of {count}", partition + 1),
    }
}

impl PruningPlan {
    /// Renders an EXPLAIN-style tree.
    #[must_use]
    pub fn render(&self) -> String {
        let mut text =
            format!("read {} of {} partitions\n", self.scanned_partitions, self.total_partitions);
        for (depth, level) in self.levels.iter().enumerate() {
            let named = level.remaining.iter().take(MAX_RENDERED_NAMES);
            let names: Vec<&str> = named.map(|partition| partition.name.as_str()).collect();
            let more = if level.remaining.len() > MAX_RENDERED_NAMES { " …" } else { "" };
            let indent = "  ".repeat(depth);
            text.push_str(&format!(
                "{indent}└ {}: {} of {} ({}{more}), {}\n",
                level.column,
                level.remaining.len(),
                level.total_partitions,
                names.join(", "),
                level.reason
            ));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(values: &[&str]) -> Rc<[Rc<str>]> {
        values.iter().map(|value| Rc::from(*value)).collect()
    }

    /// 128 partitions: 4 by region (with the default), times 4 by year, times 8 by user.
    /// `key_part_index` is the column's index within a composite key.
    fn levels() -> Vec<PartitionLevel> {
        alloc::vec![
            PartitionLevel {
                column: "region".into(),
                key_part_index: Some(0),
                method: PartitionMethod::List(texts(&["eu", "us", "ap"])),
            },
            PartitionLevel {
                column: "year".into(),
                key_part_index: Some(1),
                method: PartitionMethod::Range(texts(&["2024", "2025", "2026"])),
            },
            PartitionLevel {
                column: "user".into(),
                key_part_index: Some(2),
                method: PartitionMethod::Hash(8)
            },
        ]
    }

    fn plan(text: &str) -> PruningPlan {
        prune(&levels(), &parse_conditions(text).expect("conditions should parse"))
    }

    #[test]
    fn reason_covers_all_conditions_on_a_column() {
        assert_eq!(plan("year >= 2025 and year < 2030").levels[1].reason, "only these can match");
        assert_eq!(plan("user = 5 and user = 5").levels[2].reason, "only these can match");
    }

    #[test]
    fn pruning_keeps_matching_partitions() {
        for (text, expected_touched) in [
            ("", 128),
            ("region = eu", 32),
            ("region = br", 32),
            ("region in (eu, us) and user = 17", 8),
            ("region=eu and year>=2025 and year<2026 and user=5", 1),
            ("year >= 2025", 64),
            ("year < 2024", 32),
            ("year > 2025-06 and year <= 2026", 64),
            ("user >= 5", 128),
            ("region != eu", 96),
            ("region not in (eu, us, ap)", 32),
            ("region in ()", 0),
            ("color = red", 128),
        ] {
            let PruningPlan { scanned_partitions, total_partitions, .. } = plan(text);
            assert_eq!((scanned_partitions, total_partitions), (expected_touched, 128), "{text}");
        }
        let tree = plan("region = eu").render();
        assert!(
            tree.starts_with("read 32 of 128 partitions\n└ region: 1 of 4 (eu), only"),
            "{tree}"
        );
    }
}
