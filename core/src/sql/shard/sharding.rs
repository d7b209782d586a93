//! Which shard a row lies on.

use super::Product;
use crate::base::hash::{Fold, mix};
use crate::base::order;
use crate::sql::value::{Type, Value};
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Which shard the rows of a table lie on.
#[derive(Clone, Debug, PartialEq)]
pub struct Sharding {
    /// The column that decides; of no meaning for a reference table.
    pub column: usize,
    /// How it decides.
    pub rule: Rule,
}

/// How a value decides on a shard. Tables with the same rule have equal values on one shard.
#[derive(Clone, Debug, PartialEq)]
pub enum Rule {
    /// By its digest.
    Hash,
    /// As a product hashes keys of this type.
    Product(Product, Type),
    /// By consistent hashing: the points of a ring in order, each with its shard.
    Ring(Arc<[(u64, u64)]>),
    /// By how many of these bounds are not above it. NULL lies below all.
    Range(Vec<Value>),
    /// By the list that it is in; what is in none goes to the shard behind the lists.
    List(Vec<Vec<Value>>),
    /// Every shard has all rows.
    Reference,
}

/// How many points each shard has on a ring.
const POINTS: u64 = 128;

impl Rule {
    /// A ring for so many shards. One shard more takes keys from the others and moves none between them.
    #[must_use]
    pub fn ring(shards: usize) -> Self {
        let points = (0..shards as u64 * POINTS).map(|at| (mix(!at), at / POINTS));
        let mut points: Vec<(u64, u64)> = points.collect();
        order::sort(&mut points);
        Self::Ring(points.into())
    }

    /// The shard of a value; 0 for a reference table.
    #[must_use]
    pub fn shard(&self, value: &Value, shards: usize) -> usize {
        let shards = shards.max(1);
        match self {
            Self::Hash => {
                let place = (u128::from(Fold::of(value)) * shards as u128) >> 64;
                place as usize
            }
            Self::Product(product, kind) => product.shard(*kind, value, shards as u64) as usize,
            Self::Ring(points) => {
                let hash = Fold::of(value);
                let next = points.get(points.partition_point(|it| it.0 < hash));
                next.or(points.first()).map_or(0, |it| it.1 as usize % shards)
            }
            Self::Range(_) => self.piece(value) % shards,
            Self::List(lists) => {
                lists.iter().position(|it| it.contains(value)).unwrap_or(lists.len()) % shards
            }
            Self::Reference => 0,
        }
    }

    /// How many bounds are not above a value.
    fn piece(&self, value: &Value) -> usize {
        let Self::Range(bounds) = self else { return 0 };
        bounds.partition_point(|bound| bound <= value)
    }

    /// The shards of all values from one to another; all if the rule does not know an order.
    #[must_use]
    pub fn between(&self, low: Option<&Value>, high: Option<&Value>, shards: usize) -> Vec<usize> {
        let Self::Range(bounds) = self else { return (0..shards).collect() };
        let first = low.map_or(0, |it| self.piece(it));
        let last = high.map_or(bounds.len(), |it| self.piece(it));
        if first > last {
            return Vec::new();
        }
        let mut found = alloc::vec![false; shards];
        (first..=last).take(shards).for_each(|piece| found[piece % shards] = true);
        (0..shards).filter(|shard| found[*shard]).collect()
    }

    /// The shards of all values below one. The range that begins with it has none of them.
    #[must_use]
    pub fn below(&self, value: &Value, shards: usize) -> Vec<usize> {
        let Self::Range(bounds) = self else { return (0..shards).collect() };
        (0..=bounds.partition_point(|bound| bound < value)).take(shards).collect()
    }

    /// As it is written behind SHARD BY.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Self::Hash | Self::Product(..) => "HASH",
            Self::Ring(_) => "RING",
            Self::Range(_) => "RANGE",
            Self::List(_) => "LIST",
            Self::Reference => "REFERENCE",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Rule;
    use crate::sql::value::Value;
    use alloc::vec;

    #[test]
    fn a_range_has_the_shards_of_its_values() {
        let bounds = [10, 20, 30, 40].map(Value::Integer).to_vec();
        let rule = Rule::Range(bounds);
        for shards in 1..7 {
            for low in 0..50 {
                for high in low..50 {
                    let found = rule.between(
                        Some(&Value::Integer(low)),
                        Some(&Value::Integer(high)),
                        shards,
                    );
                    let each = (low..=high).map(|it| rule.shard(&Value::Integer(it), shards));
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
            assert_eq!(Rule::Hash.shard(&whole, 7), Rule::Hash.shard(&real, 7));
        }
    }
}
