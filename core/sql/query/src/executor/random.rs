//! Data generators: `uniform(i, 1, 100)`, `zipf(i, 1000, 1.1)`.
//!
//! The arguments seed the RNG, so equal arguments give equal results on every node. The first,
//! typically a row number, serves no other purpose.

use shardlab_base::Rng;
use shardlab_base::fixed::{ONE, exp2, log2};
use shardlab_base::hash::StableHasher;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

/// The largest exponent that `zipf` accepts.
const MAX_SKEW: f64 = 4.0;

fn rng(args: &[Value]) -> Rng {
    let seed = args.iter().fold(0_u64, |seed, arg| StableHasher::of(&(seed, arg)));
    let stream = 0;
    Rng::derive(seed, stream)
}

/// An integer in an inclusive range.
pub(super) fn uniform(args: &[Value]) -> SqlResult<Value> {
    match args {
        [_, Value::Integer(low), Value::Integer(high)] if low <= high => {
            let count = u128::from(high.abs_diff(*low)) + 1;
            // Multiply and shift maps 64 random bits onto `0..count`.
            let offset = (u128::from(rng(args).next_u64()) * count) >> 64;
            Ok(Value::Integer(low.wrapping_add_unsigned(offset as u64)))
        }
        _ => Err(SqlError::new(
            SqlState::InvalidParameterValue,
            "uniform(seed, low, high) requires integer bounds with low <= high",
        )),
    }
}

/// A rank in `1..=count` with probability proportional to 1 / rank^skew.
///
/// Summing the weights of all ranks would be too slow, so this uses rejection sampling. Bucket `i`
/// holds the ranks `2^i..2^(i + 1)`, and each of them is first given the weight of the bucket's
/// lowest rank, which is too high. A rank drawn that way is then accepted with the ratio of its
/// true weight to that one. With a skew of 1, for example, the rank 6 is drawn as often as 4, and
/// accepted with probability 4/6. Fixed-point logarithms make the results the same on every
/// platform.
pub(super) fn zipf(args: &[Value]) -> SqlResult<Value> {
    let skew = args.get(2).map(|skew| cast(skew, Type::Real, Dialect::Postgres));
    let (Some(&Value::Integer(count @ 1..)), Some(Ok(Value::Real(skew @ 0.0..=MAX_SKEW)))) =
        (args.get(1), skew)
    else {
        return Err(SqlError::new(
            SqlState::InvalidParameterValue,
            "zipf(seed, count, skew) requires count >= 1 and skew between 0 and 4",
        ));
    };
    let (mut rng, fixed_point_scale) = (rng(args), ONE as f64);
    // Each bucket has twice the ranks of the previous one, each with 2^-skew times the weight.
    let bucket_weight_ratio =
        exp2(((1.0 - skew) * fixed_point_scale) as i64) as f64 / fixed_point_scale;
    let bucket_weights =
        core::iter::successors(Some(1.0), |weight| Some(weight * bucket_weight_ratio));
    let last_bucket = count.ilog2() as usize;
    let total: f64 = bucket_weights.clone().take(last_bucket + 1).sum();
    loop {
        // Choose a bucket in proportion to its weight, and then one of its ranks uniformly.
        let mut remaining = total * rng.below(ONE) as f64 / fixed_point_scale;
        let mut bucket_start = 1_u64;
        for weight in bucket_weights.clone().take(last_bucket) {
            remaining -= weight;
            if remaining < 0.0 {
                break;
            }
            bucket_start *= 2;
        }
        let rank = bucket_start + rng.below(bucket_start);
        // Accept with probability (bucket_start / rank)^skew, where `ONE` is fixed-point 1.0.
        let acceptance = exp2((-skew * (log2(rank) - log2(bucket_start)) as f64) as i64);
        if rank <= count as u64 && rng.below(ONE) < acceptance {
            return Ok(Value::Integer(rank as i64));
        }
    }
}
