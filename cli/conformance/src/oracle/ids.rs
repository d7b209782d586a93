//! Checks our unique ID formats (UUID, ULID, Snowflake and others) against test vectors.
//!
//! A *test vector* is a JSON object with a published input and its expected outputs. This module
//! returns our values as named fields, and the parent module compares each with the vector's field
//! of the same name, if there is one. Vectors come from third parties, so one value is returned
//! under all its known names. A numeric suffix is the field's width in bits (`sequence12`) or in
//! characters (`time_prefix10`).
//!
//! Most vectors give an ID and some of its components. For example, a vector of the kind `ulid` may
//! have the fields `ulid` and `unix_ts_ms`. We decode the ID to compute `unix_ts_ms`, and encode
//! the components again to compute `ulid`.
//!
//! Other vectors expect no value, but only that an ID is rejected or that a counter overflows. The
//! parent can only compare fields, so we report success by *echoing* one of the vector's own
//! fields, which then matches. We report failure by returning another value for that field.

use serde_json::{Value, json};
use shardlab::base::Rng;
use shardlab::ids::layout::pack;
use shardlab::ids::{
    IdComponents, IdGenerator, IdScheme, decode, snowflake, timestamp, ulid, uuid,
};

use super::vector::{TestVector, VectorError, encode_hex, parse_number};
use super::{ComputedFields, computed_field};

/// The length of a ULID in characters.
const ULID_LEN: usize = 26;

pub(super) fn evaluate(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let kind = vector.text("kind")?.to_ascii_lowercase();
    if expects_rejection(vector, &kind) {
        return check_rejection(vector);
    }
    if vector.has("prev") {
        return check_successor(vector, &kind);
    }
    if let Some(field) =
        ["prefix", "time_prefix", "time_prefix10"].into_iter().find(|field| vector.has(field))
    {
        // A ULID's timestamp lies above 80 random bits and fills the first 10 of its 26 characters.
        let text = ulid::encode(u128::from(vector.number("unix_ts_ms")?) << 80);
        return Ok(vec![computed_field(field, json!(&text[..10]))]);
    }
    let scheme = match kind.as_str() {
        "uuidv4" | "uuid4" => IdScheme::Uuid4,
        "uuidv7" | "uuid7" => IdScheme::Uuid7,
        name if name.starts_with("ulid") => IdScheme::Ulid,
        name if name.starts_with("instagram") => IdScheme::Instagram,
        name if name.starts_with("discord") => IdScheme::Discord,
        name if name.starts_with("snowflake") => match vector.number("epoch_ms") {
            Ok(snowflake::DISCORD_EPOCH) => IdScheme::Discord,
            _ => IdScheme::Snowflake,
        },
        "composite" | "pinterest" => IdScheme::Composite,
        name => return Err(VectorError::UnknownIdKind(name.into())),
    };
    decoded_fields(vector, scheme, parse_id(vector, scheme)?)
}

/// Whether the vector's ID must fail to decode. In a vector with `prev`, words such as "overflow"
/// refer to generating the successor instead.
fn expects_rejection(vector: &TestVector<'_>, kind: &str) -> bool {
    let mentions = |field: &str, words: &[&str]| {
        let value = vector.json[field].as_str().unwrap_or_default().to_ascii_lowercase();
        words.iter().any(|word| value.contains(word))
    };
    let rejection_markers = ["invalid", "reject", "error", "overflow", "refuse"];
    let is_null = |field: &str| vector.json.get(field).is_some_and(Value::is_null);
    // Some sources mark an invalid ID by giving null for its decoded form.
    let is_marked_invalid =
        vector.json["valid"] == json!(false) || is_null("bytes_hex") || is_null("unix_ts_ms");
    let outcome_fields = ["expect", "expected", "result", "error"];
    let describes_failure = outcome_fields.iter().any(|field| mentions(field, &rejection_markers))
        || rejection_markers.iter().any(|word| kind.contains(word))
        || vector.has("error");
    is_marked_invalid || (describes_failure && !vector.has("prev"))
}

fn check_rejection(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let field = ["ulid", "uuid", "id", "text", "input"].into_iter().find(|field| vector.has(field));
    let field = field.ok_or(VectorError::MissingId)?;
    // Echoing the input makes the comparison succeed.
    let actual = match decode(vector.text(field)?) {
        Err(_) => vector.json[field].clone(),
        Ok(_) => json!("accepted as a valid ID"),
    };
    Ok(vec![computed_field(field, actual)])
}

/// Computes the next ULID within the same millisecond.
fn check_successor(vector: &TestVector<'_>, kind: &str) -> Result<ComputedFields, VectorError> {
    if !kind.starts_with("ulid") {
        return Err(VectorError::UnknownIdKind(kind.into()));
    }
    let previous =
        ulid::parse(vector.text("prev")?).map_err(|_| VectorError::field("prev", "a ULID"))?;
    let time = IdScheme::Ulid.components(previous).time;
    let next = IdGenerator::resume_after(IdScheme::Ulid, previous)
        .generate(time, &mut Rng::derive(/* seed */ 1, /* stream */ 1));
    let expected = &vector.json["next"];
    let actual = match next {
        Ok(id) => json!(ulid::encode(id)),
        // Vectors denote overflow in various ways; accept anything but a 26-character ULID.
        Err(_) if expected.as_str().is_none_or(|text| text.len() != ULID_LEN) => expected.clone(),
        Err(_) => Value::Null,
    };
    if !vector.has("next") {
        // The vector expects overflow by omitting `next`, so `prev` is the field to echo.
        let echo = if next.is_err() { vector.json["prev"].clone() } else { json!("no overflow") };
        return Ok(vec![computed_field("prev", echo)]);
    }
    Ok(vec![computed_field("next", actual)])
}

fn parse_id(vector: &TestVector<'_>, scheme: IdScheme) -> Result<u128, VectorError> {
    match scheme {
        IdScheme::Uuid4 | IdScheme::Uuid7 if vector.has("uuid") => {
            uuid::parse(vector.text("uuid")?).ok_or_else(|| VectorError::field("uuid", "a UUID"))
        }
        IdScheme::Ulid if vector.has("ulid") => {
            ulid::parse(vector.text("ulid")?).map_err(|_| VectorError::field("ulid", "a ULID"))
        }
        _ if vector.has("id") => vector.number("id").map(u128::from),
        _ => Err(VectorError::MissingId),
    }
}

/// Takes the ID apart and puts it together again, and returns every field that results.
fn decoded_fields(
    vector: &TestVector<'_>,
    scheme: IdScheme,
    id: u128,
) -> Result<ComputedFields, VectorError> {
    let parts = scheme.components(id);
    // A custom epoch shifts the timestamp but does not change the bits.
    let epoch = parse_number(&vector.json["epoch_ms"]).or(scheme.epoch()).unwrap_or(0);
    let timestamp_ms = epoch
        .checked_add(parts.time)
        .ok_or_else(|| VectorError::field("epoch_ms", "an epoch that gives a 64-bit timestamp"))?;
    let text = reencode(vector, scheme, parts, epoch)?;
    let mut fields = vec![
        computed_field("uuid", json!(text)),
        computed_field("ulid", json!(text)),
        computed_field("id", json!(text)),
        computed_field("unix_ts_ms", json!(timestamp_ms)),
        computed_field("ms_since_epoch", json!(parts.time)),
        computed_field("bytes_hex", json!(encode_hex(&id.to_be_bytes()))),
        // UUIDv7 splits its random bits into 12 and 62.
        computed_field("rand_a", json!(format!("{:03x}", parts.random >> 62))),
        computed_field("rand_b", json!(format!("{:016x}", parts.random as u64 & ((1 << 62) - 1)))),
        // The 10-bit node ID has two 5-bit halves: datacenter and worker in Snowflake, worker and
        // process in Discord.
        computed_field("dc_or_worker5", json!(parts.node >> 5)),
        computed_field("worker_or_process5", json!(parts.node & 31)),
        computed_field("machine10", json!(parts.node)),
        computed_field("sequence12", json!(parts.sequence)),
        computed_field("seq_mod_1024", json!(parts.sequence)),
        computed_field("sequence10", json!(parts.sequence)),
        computed_field("shard", json!(parts.node)),
        computed_field("shard13", json!(parts.node)),
    ];
    // All of these are names for the timestamp in Unix seconds.
    for field in ["unix_s", "unix_ts_s", "unix_seconds", "taken_at", "known_second"] {
        fields.push(computed_field(field, json!(timestamp_ms / 1_000)));
    }
    check_instagram_inputs(vector, scheme, parts, &mut fields);
    check_dates(vector, timestamp_ms, &mut fields);
    // Format detection must recognize the ID.
    let interpretations =
        decode(&scheme.format(id)).map_err(|error| VectorError::Undecodable(error.message()))?;
    if !interpretations.iter().any(|interpretation| interpretation.scheme == Some(scheme)) {
        fields.push(computed_field("kind", json!("not recognized")));
    }
    Ok(fields)
}

/// Builds the ID again, which must yield the vector's ID. Where the vector gives the time or the
/// random bits, they replace the decoded `parts`, so that the encoder is tested on its own.
fn reencode(
    vector: &TestVector<'_>,
    scheme: IdScheme,
    parts: IdComponents,
    epoch: u64,
) -> Result<String, VectorError> {
    let time = if let Some(since_epoch_ms) = parse_number(&vector.json["ms_since_epoch"]) {
        since_epoch_ms
    } else if let Some(unix_ms) = parse_number(&vector.json["unix_ts_ms"]) {
        unix_ms.checked_sub(epoch).ok_or(VectorError::BeforeEpoch)?
    } else {
        parts.time
    };
    let random = if scheme == IdScheme::Uuid4 && vector.has("random_bytes_hex") {
        uuid4_random_bits(&vector.hex_field("random_bytes_hex")?)?
    } else {
        parts.random
    };
    let components = IdComponents { time, random, ..parts };
    Ok(scheme.format(pack(scheme.fields(), components)))
}

/// Instagram derives the shard from the user ID, and the sequence from a counter modulo 1,024.
/// Repeats those derivations for a vector that gives their inputs.
fn check_instagram_inputs(
    vector: &TestVector<'_>,
    scheme: IdScheme,
    parts: IdComponents,
    fields: &mut ComputedFields,
) {
    if let (Some(user), Some(shards @ 1..)) =
        (parse_number(&vector.json["user_id"]), parse_number(&vector.json["logical_shards"]))
    {
        fields.push(computed_field("shard", json!(user % shards)));
    }
    if scheme == IdScheme::Instagram
        && let Some(count) = parse_number(&vector.json["seq"])
    {
        fields.push(computed_field("seq_mod_1024", json!(count % 1_024)));
        let matches = count % 1_024 == parts.sequence;
        // The ID holds only the counter's low bits, so echo the vector's counter if those agree.
        fields.push(computed_field("seq", json!(if matches { count } else { parts.sequence })));
    }
}

/// Compares each ISO 8601 field with the ID's timestamp, at the field's precision.
fn check_dates(vector: &TestVector<'_>, timestamp_ms: u64, fields: &mut ComputedFields) {
    let actual = timestamp::format_timestamp(timestamp_ms);
    for (field, expected) in vector.json.as_object().into_iter().flatten() {
        let Some(expected) = expected.as_str() else { continue };
        let bytes = expected.as_bytes();
        // Recognize the shape `YYYY-MM-DDThh:mm:ss`.
        if bytes.len() >= 19 && bytes[4] == b'-' && bytes[10] == b'T' && bytes[13] == b':' {
            let digits = expected.trim_end_matches('Z');
            let matches = actual.starts_with(digits);
            fields.push(computed_field(field, json!(if matches { expected } else { &actual })));
        }
    }
}

/// Drops the version and variant bits from 16 bytes, leaving 122 random bits.
fn uuid4_random_bits(random_bytes: &[u8]) -> Result<u128, VectorError> {
    let bits = <[u8; 16]>::try_from(random_bytes)
        .map_err(|_| VectorError::RandomLength(random_bytes.len()))?;
    let bits = u128::from_be_bytes(bits);
    // From the top: 48 random bits, 4 of version, 12 random, 2 of variant and 62 random.
    let (high, middle, low) = (bits >> 80, (bits >> 64) & 0xfff, bits & ((1 << 62) - 1));
    Ok((high << (12 + 62)) | (middle << 62) | low)
}
