//! The volatile functions, which return random values.
//!
//! Only the parts of a query that run at the gateway have a random number generator. Evaluation
//! fails anywhere else, so a call is never folded into a constant, and the replicas of a shard
//! cannot disagree.

use super::binary::hex;
use super::{Body, Builtin, FLOAT8, Param};
use shardlab_base::Rng;
use shardlab_sql_value::{Dialect, SqlResult, Type, Value, cast};

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::new("random", &[], FLOAT8, Body::Volatile(random)),
    // Calls resolve to `gen_random_uuid`. This entry only adds the alias to the list of names.
    Builtin::new("uuid_generate_v4", &[], Param::Of(Type::Uuid), Body::Volatile(uuid)),
    Builtin::new("gen_random_uuid", &[], Param::Of(Type::Uuid), Body::Volatile(uuid)),
];

/// Scales 52 random bits, as many as a double's mantissa stores, into the range [0, 1).
fn random(rng: &mut Rng) -> SqlResult<Value> {
    Ok(Value::Real(libm::scalbn((rng.next_u64() >> 12) as f64, -52)))
}

fn uuid(rng: &mut Rng) -> SqlResult<Value> {
    let mut bytes = [rng.next_u64(), rng.next_u64()].map(u64::to_le_bytes).concat();
    // RFC 9562 marks a random UUID with the version 4 and the variant bits `10`.
    bytes[6] = (bytes[6] & 0x0f) | 0x40;
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    cast(&Value::text(&hex(&bytes)), Type::Uuid, Dialect::Postgres)
}
