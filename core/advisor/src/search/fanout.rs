//! The number of shards that a set of key values reaches, assuming that hashing is random.
//!
//! The cost model does not know on which shard a value lands. It needs two estimates for a call:
//! the expected number of shards, and the probability that there is only one. To get them, it picks
//! any one shard and keeps two probabilities: that none of the values lands there, and that all do.
//! This form is convenient because both multiply when independent sets of values are combined.
//!
//! For example, two values on four shards miss a given shard with probability 9/16, and both hit it
//! with probability 1/16. They therefore touch 4 × 7/16 = 1.75 shards on average, and share a
//! shard with probability 4 × 1/16 = 1/4.

use shardlab_routing::Transaction;

/// The probability that a transaction spans shards, if each of its places is hashed at random.
/// `Transaction` counts the places, such as distinct key values, that may be on different shards.
#[must_use]
pub fn cross_shard_probability(transaction: &Transaction, shards: f64) -> f64 {
    match transaction.place_count() {
        Some(0 | 1) => 0.0,
        Some(places) => 1.0 - Fanout::of(places, shards).single_shard_probability(shards),
        None => 1.0,
    }
}

/// The spread of a set of hashed values, as two probabilities for one particular shard.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Fanout {
    /// The probability that none of the values lands on the shard.
    none_there: f64,
    /// The probability that all of them do.
    all_there: f64,
}

impl Fanout {
    /// The fan-out of no values, which is the neutral element of `and`.
    pub(super) const EMPTY: Self = Self { none_there: 1.0, all_there: 1.0 };
    /// The fan-out of a call that touches every shard.
    pub(super) const ALL: Self = Self { none_there: 0.0, all_there: 0.0 };

    /// The fan-out of a number of distinct values.
    pub(super) fn of(values: usize, shards: f64) -> Self {
        let one_value = Self { none_there: 1.0 - 1.0 / shards, all_there: 1.0 / shards };
        (0..values).fold(Self::EMPTY, |fanout, _| fanout.and(one_value))
    }

    /// The fan-out of a random call, given the number of values in each call of a nonempty sample.
    pub(super) fn mean(value_counts: &[usize], shards: f64) -> Self {
        let mut sum = Self { none_there: 0.0, all_there: 0.0 };
        for &values in value_counts {
            let fanout = Self::of(values, shards);
            sum.none_there += fanout.none_there;
            sum.all_there += fanout.all_there;
        }
        let calls = value_counts.len() as f64;
        Self { none_there: sum.none_there / calls, all_there: sum.all_there / calls }
    }

    /// The fan-out of the union of two independent sets of values.
    pub(super) fn and(self, other: Self) -> Self {
        Self {
            none_there: self.none_there * other.none_there,
            all_there: self.all_there * other.all_there,
        }
    }

    /// The mean number of shards. A call without key values still runs on one.
    pub(super) fn expected_shards(self, shards: f64) -> f64 {
        (shards * (1.0 - self.none_there)).max(1.0)
    }

    pub(super) fn single_shard_probability(self, shards: f64) -> f64 {
        (shards * self.all_there).min(1.0)
    }
}
