//! Which shard a row lies on.

use super::Product;
use crate::value::{Type, Value};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::Range;
use shardlab_base::hash::{Fold, mix};

/// Which shard the rows of a table lie on.
#[derive(Clone, Debug, PartialEq)]
pub struct Sharding {
    /// The columns of the shard key; of no meaning for a reference table.
    pub columns: Vec<usize>,
    /// How they decide.
    pub rule: Rule,
}

/// How a key decides on a shard. Tables with the same rule have equal keys on one shard.
#[derive(Clone, Debug, PartialEq)]
pub enum Rule {
    /// By its digest.
    Hash,
    /// As a product hashes keys of this type.
    Product(Product, Type),
    /// By consistent hashing: the points of a ring in order, each with its shard.
    Ring(Rc<[(u64, u64)]>),
    /// By how many of these bounds are not above it. NULL lies below all. A bound may leave out the last columns.
    Range(Vec<Vec<Value>>),
    /// By the list that it is in; what is in none goes to the shard behind the lists.
    List(Vec<Vec<Value>>),
    /// In two steps: a partition, then a shard of that partition.
    Sub(Rc<Sub>),
    /// Every shard has all rows.
    Reference,
}

/// Sub-partitions: the first columns of the key choose a run of shards, the others choose one shard of it.
#[derive(Clone, Debug, PartialEq)]
pub struct Sub {
    /// Chooses the partition.
    pub outer: Rule,
    /// How many columns that takes.
    pub width: usize,
    /// Chooses the shard within the partition.
    pub inner: Rule,
    /// How many shards a partition should have.
    pub count: usize,
}

impl Sub {
    /// How many runs so many shards make.
    #[must_use]
    pub fn runs(&self, shards: usize) -> usize {
        (shards / self.count.max(1)).max(1)
    }

    /// The shards of one run. Shards that are left over make some runs longer.
    #[must_use]
    pub fn run(&self, at: usize, shards: usize) -> Range<usize> {
        at * shards / self.runs(shards)..(at + 1) * shards / self.runs(shards)
    }
}

impl Sharding {
    /// By one column.
    #[must_use]
    pub fn by(column: usize, rule: Rule) -> Self {
        Self { columns: alloc::vec![column], rule }
    }

    /// The shard of a row.
    #[must_use]
    pub fn shard(&self, row: &[Value], shards: usize) -> usize {
        let value = |at: &usize| row.get(*at).cloned().unwrap_or(Value::Null);
        match &*self.columns {
            [at] => self.rule.shard(&[value(at)], shards),
            columns => self.rule.shard(&columns.iter().map(value).collect::<Vec<_>>(), shards),
        }
    }

    /// The key among the numbers that a statement gives to the table's columns.
    #[must_use]
    pub fn key(&self, ids: &[u32]) -> Vec<u32> {
        self.columns.iter().map(|at| ids[*at]).collect()
    }
}

fn digest(key: &[Value]) -> u64 {
    let mut fold = Fold::default();
    key.iter().for_each(|value| value.hash(&mut fold));
    fold.finish()
}

/// How many points each shard has on a ring.
const POINTS: u64 = 128;

impl Rule {
    /// A ring for so many shards. One shard more takes keys from the others and moves none between them.
    #[must_use]
    pub fn ring(shards: usize) -> Self {
        let points = (0..shards as u64 * POINTS).map(|at| (mix(!at), at / POINTS));
        let mut points: Vec<(u64, u64)> = points.collect();
        points.sort();
        Self::Ring(points.into())
    }

    /// The shard of a key; 0 for a reference table.
    #[must_use]
    pub fn shard(&self, key: &[Value], shards: usize) -> usize {
        let value = key.first().unwrap_or(&Value::Null);
        let shards = shards.max(1);
        match self {
            Self::Hash => {
                let place = (u128::from(digest(key)) * shards as u128) >> 64;
                place as usize
            }
            Self::Product(product, kind) => product.shard(*kind, value, shards as u64) as usize,
            Self::Ring(points) => {
                let hash = digest(key);
                let next = points.get(points.partition_point(|it| it.0 < hash));
                next.or(points.first()).map_or(0, |it| it.1 as usize % shards)
            }
            Self::Range(bounds) => bounds.partition_point(|bound| **bound <= *key) % shards,
            Self::Sub(sub) => {
                let (outer, inner) = key.split_at(sub.width.min(key.len()));
                let run = sub.run(sub.outer.shard(outer, sub.runs(shards)), shards);
                run.start + sub.inner.shard(inner, run.len())
            }
            Self::List(lists) => {
                lists.iter().position(|it| it.contains(value)).unwrap_or(lists.len()) % shards
            }
            Self::Reference => 0,
        }
    }

    /// The shards of all keys from one prefix to another; all if the rule does not know an order. An open end leaves out the
    /// keys that begin with `high`.
    #[must_use]
    pub fn between(
        &self,
        low: &[Value],
        high: &[Value],
        is_open: bool,
        shards: usize,
    ) -> Vec<usize> {
        let Self::Range(bounds) = self else { return (0..shards).collect() };
        let first = bounds.partition_point(|bound| **bound <= *low);
        let last =
            bounds.partition_point(|bound| **bound < *high || !is_open && bound.starts_with(high));
        if first > last {
            return Vec::new();
        }
        let mut found = alloc::vec![false; shards];
        (first..=last).take(shards).for_each(|piece| found[piece % shards] = true);
        (0..shards).filter(|shard| found[*shard]).collect()
    }

    /// As it is written behind SHARD BY.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Hash | Self::Product(..) => "HASH",
            Self::Ring(_) => "RING",
            Self::Range(_) => "RANGE",
            Self::List(_) => "LIST",
            Self::Sub(sub) => sub.outer.word(),
            Self::Reference => "REFERENCE",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Rule;
    use crate::value::Value;
    use alloc::vec;

    #[test]
    fn a_range_has_the_shards_of_its_values() {
        let bounds = [10, 20, 30, 40].map(|it| vec![Value::Integer(it)]).to_vec();
        let rule = Rule::Range(bounds);
        for shards in 1..7 {
            for low in 0..50 {
                for high in low..50 {
                    let found = rule.between(
                        &[Value::Integer(low)],
                        &[Value::Integer(high)],
                        false,
                        shards,
                    );
                    let each = (low..=high).map(|it| rule.shard(&[Value::Integer(it)], shards));
                    let mut each: vec::Vec<usize> = each.collect();
                    each.sort_unstable();
                    each.dedup();
                    assert_eq!(found, each, "{low}..{high} on {shards}");
                }
            }
        }
    }

    #[test]
    fn equal_values_lie_on_one_shard() {
        for number in -500..500 {
            let (whole, real) = (Value::Integer(number), Value::Real(number as f64));
            assert_eq!(Rule::Hash.shard(&[whole], 7), Rule::Hash.shard(&[real], 7));
        }
    }
}
