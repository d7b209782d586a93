//! Data generators: `uniform(i, 1, 100)`, `zipf(i, 1000, 1.1)`.
//!
//! The arguments seed the RNG, so equal arguments give equal results on every node. The first,
//! typically a row number, serves no other purpose.

use shardlab_base::Rng;
use shardlab_base::fixed::{ONE, exp2, log2};
use shardlab_base::hash::StableHasher;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

fn rng(args: &[Value]) -> Rng {
    let seed = args.iter().fold(0_u64, |seed, it| StableHasher::of(&(seed, it)));
    let stream = 0;
    Rng::derive(seed, stream)
}

/// An integer in an inclusive range.
pub(super) fn uniform(args: &[Value]) -> SqlResult<Value> {
    match args {
        [_, Value::Integer(low), Value::Integer(high)] if low <= high => {
            let count = u128::from(high.abs_diff(*low)) + 1;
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
/// Uses rejection sampling with an envelope that is constant between powers of two.
/// Bucket `i` holds the ranks `2^i..2^(i + 1)`. Fixed-point math keeps results portable.
pub(super) fn zipf(args: &[Value]) -> SqlResult<Value> {
    let skew = args.get(2).map(|it| cast(it, Type::Real, Dialect::Postgres));
    let (Some(&Value::Integer(count @ 1..)), Some(Ok(Value::Real(skew @ 0.0..=4.0)))) =
        (args.get(1), skew)
    else {
        return Err(SqlError::new(
            SqlState::InvalidParameterValue,
            "zipf(seed, count, skew) requires count >= 1 and skew between 0 and 4",
        ));
    };
    let (mut rng, fixed_point_scale) = (rng(args), ONE as f64);
    // Each bucket has twice the ranks of the previous one, at 2^-skew times the envelope's height.
    let bucket_weight_ratio =
        exp2(((1.0 - skew) * fixed_point_scale) as i64) as f64 / fixed_point_scale;
    let bucket_weights = core::iter::successors(Some(1.0), |it| Some(it * bucket_weight_ratio));
    let total: f64 = bucket_weights.clone().take(count.ilog2() as usize + 1).sum();
    loop {
        let mut remaining = total * rng.below(ONE) as f64 / fixed_point_scale;
        let skipped_buckets =
            bucket_weights.clone().take(count.ilog2() as usize).take_while(|weight| {
                remaining -= weight;
                remaining >= 0.0
            });
        let bucket_start = 1_u64 << skipped_buckets.count();
        let rank = bucket_start + rng.below(bucket_start);
        // Accept with probability (bucket_start / rank)^skew, where `ONE` is fixed-point 1.0.
        let acceptance = exp2((-skew * (log2(rank) - log2(bucket_start)) as f64) as i64);
        if rank <= count as u64 && rng.below(ONE) < acceptance {
            return Ok(Value::Integer(rank as i64));
        }
    }
}
