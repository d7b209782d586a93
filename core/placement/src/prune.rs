//! Partition pruning for a conjunction of column predicates.
//!
//! Partitioning is nested: each *level* subdivides the partitions of the previous one by a column,
//! and is pruned by the conditions on that column. Hash levels are pruned only by equality.
//! Values are compared as strings.

use super::layered::{PartitionLevel, PartitionMethod};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;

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

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition {
    pub column: Rc<str>,
    pub predicate: ColumnPredicate,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PrunedLevel {
    pub column: Rc<str>,
    /// The number of partitions at this level before pruning.
    pub total_partitions: u32,
    /// Index and name of each partition that may contain a match.
    pub remaining: Vec<(u32, String)>,
    /// Why the column's last condition did or did not exclude partitions, for display.
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PruningPlan {
    /// The levels, the outermost first.
    pub levels: Vec<PrunedLevel>,
    /// Number of innermost partitions that must be read, out of `total_partitions`.
    pub scanned_partitions: u32,
    pub total_partitions: u32,
}

#[must_use]
pub fn prune(levels: &[PartitionLevel], conditions: &[Condition]) -> PruningPlan {
    let levels: Vec<PrunedLevel> =
        levels.iter().map(|level| prune_level(level, conditions)).collect();
    let product =
        |count: &dyn Fn(&PrunedLevel) -> u32| levels.iter().map(count).fold(1, u32::saturating_mul);
    let (scanned_partitions, total_partitions) =
        (product(&|level| level.remaining.len() as u32), product(&|level| level.total_partitions));
    PruningPlan { levels, scanned_partitions, total_partitions }
}

fn prune_level(level: &PartitionLevel, conditions: &[Condition]) -> PrunedLevel {
    let mut remaining: Vec<u32> = (0..level.len()).collect();
    let mut reason = String::from("no predicate on this column");
    let applicable = conditions.iter().filter(|condition| condition.column == level.column);
    for Condition { predicate, .. } in applicable {
        let before = remaining.len();
        remaining.retain(|partition| may_match(level, *partition, predicate));
        reason = match (&level.method, remaining.len() < before) {
            (_, true) => String::from("only these can match"),
            (PartitionMethod::Hash(_), false) => {
                String::from("hash partitions are pruned only by equality")
            }
            (_, false) => String::from("the predicate excludes no partition"),
        };
    }
    let remaining = remaining
        .into_iter()
        .map(|partition| (partition, partition_name(level, partition)))
        .collect();
    PrunedLevel { column: level.column.clone(), total_partitions: level.len(), remaining, reason }
}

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

#[must_use]
pub fn partition_name(level: &PartitionLevel, partition: u32) -> String {
    match &level.method {
        PartitionMethod::List(values) => values
            .get(partition as usize)
            .map_or_else(|| String::from("others"), |v| String::from(&**v)),
        PartitionMethod::Range(starts) => match partition
            .checked_sub(1)
            .and_then(|n| starts.get(n as usize))
        {
            Some(start) => format!("from {start}"),
            None => starts.first().map_or_else(|| String::from("all"), |s| format!("before {s}")),
        },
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
            const MAX_NAMES: usize = 6;
            let names: Vec<&str> =
                level.remaining.iter().take(MAX_NAMES).map(|(_, name)| name.as_str()).collect();
            let more = if level.remaining.len() > MAX_NAMES { " …" } else { "" };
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

/// Parses conditions such as `region = eu and day >= 2026-03`.
///
/// # Errors
///
/// Returns a message describing the syntax error.
pub fn parse_conditions(text: &str) -> Result<Vec<Condition>, String> {
    let spaced = ["<=", ">=", "!=", "(", ")", ","]
        .into_iter()
        .fold(String::from(text), |text, symbol| text.replace(symbol, &format!(" {symbol} ")));
    // Split off the single-character operators.
    let mut tokens: Vec<String> = Vec::new();
    for token in spaced.split_whitespace() {
        if matches!(token, "<=" | ">=" | "!=") {
            tokens.push(token.into());
            continue;
        }
        let mut rest = token;
        while let Some(at) = rest.find(['<', '>', '=']) {
            if at > 0 {
                tokens.push(rest[..at].into());
            }
            tokens.push(rest[at..=at].into());
            rest = &rest[at + 1..];
        }
        if !rest.is_empty() {
            tokens.push(rest.into());
        }
    }
    let mut tokens = tokens.iter().map(|token| token.trim_matches(['"', '\''])).peekable();
    let mut conditions = Vec::new();
    let example = "for example, `region = eu and month >= 2026-03`";
    while let Some(column) = tokens.next() {
        let column: Rc<str> = column.into();
        let Some(operator) = tokens.next() else {
            return Err(format!(
                "expected an operator after `{column}`, found end of line; {example}"
            ));
        };
        let negated = operator == "not";
        let operator = if negated { tokens.next().unwrap_or("") } else { operator };
        if negated && operator != "in" {
            return Err(format!("expected `in` after `not`, found `{operator}`; {example}"));
        }
        let mut value = |operator: &str| {
            tokens.next().map(Rc::<str>::from).ok_or_else(|| {
                format!("expected a value after `{operator}`, found end of line; {example}")
            })
        };
        let singleton = |value: Rc<str>| -> Rc<[Rc<str>]> { Rc::from([value]) };
        let predicate = match operator {
            "=" => ColumnPredicate::In(singleton(value("=")?)),
            "!=" => ColumnPredicate::NotIn(singleton(value("!=")?)),
            ">=" => ColumnPredicate::AtLeast(value(">=")?),
            "<" => ColumnPredicate::Below(value("<")?),
            // Appending NUL gives a string's immediate successor.
            ">" => ColumnPredicate::AtLeast(format!("{}\0", value(">")?).into()),
            "<=" => ColumnPredicate::Below(format!("{}\0", value("<=")?).into()),
            "in" => {
                if tokens.next_if_eq(&"(").is_none() {
                    return Err(String::from(
                        "expected `(` after `in`; for example, `region in (eu, us)`",
                    ));
                }
                let mut values = Vec::new();
                loop {
                    match tokens.next() {
                        Some(")") => break,
                        Some(",") => {}
                        Some(value) => values.push(Rc::from(value)),
                        None => return Err(String::from("expected `)`, found end of line")),
                    }
                }
                if negated {
                    ColumnPredicate::NotIn(values.into())
                } else {
                    ColumnPredicate::In(values.into())
                }
            }
            other => {
                return Err(format!(
                    "expected one of `=`, `!=`, `<`, `<=`, `>`, `>=`, `in`, found `{other}`"
                ));
            }
        };
        conditions.push(Condition { column, predicate });
        match tokens.next() {
            None => break,
            Some("and") => {}
            Some(other) => return Err(format!("expected `and` or end of line, found `{other}`")),
        }
    }
    Ok(conditions)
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

    fn touched_and_total(text: &str) -> (u32, u32) {
        let found = prune(&levels(), &parse_conditions(text).expect("conditions should parse"));
        (found.scanned_partitions, found.total_partitions)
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
            assert_eq!(touched_and_total(text), (expected_touched, 128), "{text}");
        }
        let tree =
            prune(&levels(), &parse_conditions("region = eu").expect("conditions should parse"))
                .render();
        assert!(
            tree.starts_with("read 32 of 128 partitions\n└ region: 1 of 4 (eu), only"),
            "{tree}"
        );
    }

    #[test]
    fn invalid_conditions_are_rejected() {
        for text in [
            "region",
            "region =",
            "region in eu",
            "region in (eu",
            "a = b or c = d",
            "a ~ b",
            "a not = b",
        ] {
            assert!(parse_conditions(text).is_err(), "{text}");
        }
    }
}
