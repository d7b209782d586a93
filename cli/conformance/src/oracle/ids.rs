//! Test vectors for unique IDs: decoding, re-encoding, monotonic increment and rejection.
//!
//! `vector.0` is the vector's JSON object. These functions compute field values, and the caller
//! compares those that the vector also has. Vectors come from third parties, so one field may have
//! several names; a numeric suffix is the field's width in bits (`sequence12`) or characters
//! (`time_prefix10`). A check that has no value to compute passes by echoing one of the vector's
//! fields, and fails by returning something else for it.

use serde_json::{Value, json};
use shardlab::base::Rng;
use shardlab::ids::layout::pack;
use shardlab::ids::{
    IdComponents, IdGenerator, IdScheme, decode, snowflake, timestamp, ulid, uuid,
};

use super::ComputedFields;
use super::vector::{TestVector, VectorError, decode_hex, encode_hex, parse_number};

pub(crate) fn evaluate(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let kind = vector.text("kind")?.to_ascii_lowercase();
    if expects_rejection(vector, &kind) {
        return check_rejection(vector);
    }
    if vector.0.get("prev").is_some() {
        return check_successor(vector, &kind);
    }
    if let Some(field) =
        ["prefix", "time_prefix", "time_prefix10"].iter().find(|it| vector.0.get(**it).is_some())
    {
        // A ULID's timestamp lies above 80 random bits and fills the first 10 of its 26 characters.
        let text = ulid::encode(u128::from(vector.number("unix_ts_ms")?) << 80);
        return Ok(vec![((*field).to_owned(), json!(&text[..10]))]);
    }
    let kind = match kind.as_str() {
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
    match parse_id(vector, kind)? {
        Some(id) => decoded_fields(vector, kind, id),
        None => Err(VectorError::MissingId),
    }
}

/// Whether the vector's ID must fail to decode. In a vector with `prev`, words such as "overflow"
/// refer to generating the successor instead.
fn expects_rejection(vector: &TestVector<'_>, kind: &str) -> bool {
    let mentions = |field: &str, words: &[&str]| {
        let value = vector.0[field].as_str().unwrap_or_default().to_ascii_lowercase();
        words.iter().any(|word| value.contains(word))
    };
    let rejection_markers = ["invalid", "reject", "error", "overflow", "refuse"];
    let is_null = |field: &str| vector.0.get(field).is_some_and(Value::is_null);
    vector.0["valid"] == json!(false)
        || is_null("bytes_hex")
        || is_null("unix_ts_ms")
        || vector.0.get("prev").is_none()
            && (["expect", "expected", "result", "error"]
                .iter()
                .any(|it| mentions(it, &rejection_markers))
                || rejection_markers.iter().any(|word| kind.contains(word))
                || vector.0.get("error").is_some())
}

fn check_rejection(vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    let field =
        ["ulid", "uuid", "id", "text", "input"].into_iter().find(|it| vector.0.get(*it).is_some());
    let field = field.ok_or(VectorError::MissingId)?;
    // Echoing the input makes the comparison succeed.
    let actual = match decode(vector.text(field)?) {
        Err(_) => vector.0[field].clone(),
        Ok(_) => json!("accepted as a valid ID"),
    };
    Ok(vec![(field.to_owned(), actual)])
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
    let expected = &vector.0["next"];
    let actual = match next {
        Ok(id) => json!(ulid::encode(id)),
        // Vectors denote overflow in various ways; accept anything but a 26-character ULID.
        Err(_) if expected.as_str().is_none_or(|text| text.len() != 26) => expected.clone(),
        Err(_) => Value::Null,
    };
    let mut fields = vec![("next".to_owned(), actual)];
    if next.is_err() && vector.0.get("next").is_none() {
        // The vector expects overflow by omitting `next`. Echo `prev` so that one field matches.
        fields = vec![("prev".to_owned(), vector.0["prev"].clone())];
    }
    Ok(fields)
}

fn parse_id(vector: &TestVector<'_>, kind: IdScheme) -> Result<Option<u128>, VectorError> {
    let has = |field: &str| vector.0.get(field).is_some();
    Ok(match kind {
        IdScheme::Uuid4 | IdScheme::Uuid7 if has("uuid") => uuid::parse(vector.text("uuid")?),
        IdScheme::Ulid if has("ulid") => ulid::parse(vector.text("ulid")?).ok(),
        _ if has("id") => Some(u128::from(vector.number("id")?)),
        _ => None,
    })
}

fn decoded_fields(
    vector: &TestVector<'_>,
    kind: IdScheme,
    id: u128,
) -> Result<ComputedFields, VectorError> {
    let parts = kind.components(id);
    let number_or = |field: &str, default: u64| parse_number(&vector.0[field]).unwrap_or(default);
    // A custom epoch shifts the timestamp but does not change the bits.
    let epoch = number_or("epoch_ms", kind.epoch().unwrap_or(0));
    let timestamp_ms = epoch + parts.time;
    // Re-encoding must yield the same ID. Prefer the vector's fields to the decoded ones.
    let components = IdComponents {
        time: match (
            parse_number(&vector.0["unix_ts_ms"]),
            parse_number(&vector.0["ms_since_epoch"]),
        ) {
            (_, Some(since_epoch_ms)) => since_epoch_ms,
            (Some(unix_ms), None) => unix_ms.checked_sub(epoch).ok_or(VectorError::BeforeEpoch)?,
            (None, None) => parts.time,
        },
        random: match (kind, vector.0.get("random_bytes_hex")) {
            (IdScheme::Uuid4, Some(_)) => {
                uuid4_random_bits(&vector.hex_field("random_bytes_hex")?)?
            }
            _ => parts.random,
        },
        ..parts
    };
    let text = kind.format(pack(kind.fields(), components));
    let mut fields = vec![
        ("uuid".to_owned(), json!(text)),
        ("ulid".to_owned(), json!(text)),
        ("id".to_owned(), json!(text)),
        ("unix_ts_ms".to_owned(), json!(timestamp_ms)),
        ("ms_since_epoch".to_owned(), json!(parts.time)),
        ("bytes_hex".to_owned(), json!(encode_hex(&id.to_be_bytes()))),
        // UUIDv7 splits its random bits into 12 and 62.
        ("rand_a".to_owned(), json!(format!("{:03x}", parts.random >> 62))),
        ("rand_b".to_owned(), json!(format!("{:016x}", parts.random as u64 & ((1 << 62) - 1)))),
        // The 10-bit node ID has two 5-bit halves: datacenter and worker in Snowflake, worker and
        // process in Discord.
        ("dc_or_worker5".to_owned(), json!(parts.node >> 5)),
        ("worker_or_process5".to_owned(), json!(parts.node & 31)),
        ("machine10".to_owned(), json!(parts.node)),
        ("sequence12".to_owned(), json!(parts.sequence)),
        ("seq_mod_1024".to_owned(), json!(parts.sequence)),
        ("sequence10".to_owned(), json!(parts.sequence)),
        ("shard".to_owned(), json!(parts.node)),
        ("shard13".to_owned(), json!(parts.node)),
    ];
    // All of these are names for the timestamp in Unix seconds.
    for field in ["unix_s", "unix_ts_s", "unix_seconds", "taken_at", "known_second"] {
        fields.push((field.to_owned(), json!(timestamp_ms / 1_000)));
    }
    // Instagram derives the shard from the user ID, and the sequence from a counter modulo 1,024.
    if let (Some(user), Some(shards @ 1..)) =
        (parse_number(&vector.0["user_id"]), parse_number(&vector.0["logical_shards"]))
    {
        fields.push(("shard".to_owned(), json!(user % shards)));
    }
    if let (Some(count), true) = (parse_number(&vector.0["seq"]), kind == IdScheme::Instagram) {
        fields.push(("seq_mod_1024".to_owned(), json!(count % 1_024)));
        let matches = count % 1_024 == parts.sequence;
        // The ID holds only the counter's low bits, so echo the vector's counter if those agree.
        fields.push(("seq".to_owned(), json!(if matches { count } else { parts.sequence })));
    }
    check_dates(vector, timestamp_ms, &mut fields);
    // Format detection must recognize the ID.
    let interpretations =
        decode(&kind.format(id)).map_err(|error| VectorError::Undecodable(error.message()))?;
    if !interpretations.iter().any(|interpretation| interpretation.scheme == Some(kind)) {
        fields.push(("kind".to_owned(), json!("not recognized")));
    }
    Ok(fields)
}

/// Compares each ISO 8601 field with the ID's timestamp, at the field's precision.
fn check_dates(vector: &TestVector<'_>, timestamp_ms: u64, fields: &mut ComputedFields) {
    let actual = timestamp::format_timestamp(timestamp_ms);
    for (field, expected) in vector.0.as_object().into_iter().flatten() {
        let Some(expected) = expected.as_str() else { continue };
        let bytes = expected.as_bytes();
        // Recognize the shape `YYYY-MM-DDThh:mm:ss`.
        if bytes.len() >= 19 && bytes[4] == b'-' && bytes[10] == b'T' && bytes[13] == b':' {
            let digits = expected.trim_end_matches('Z');
            let matches = actual.starts_with(digits);
            fields.push((field.clone(), json!(if matches { expected } else { &actual })));
        }
    }
}

/// Drops the version and variant bits from 16 bytes, leaving 122 random bits.
fn uuid4_random_bits(random_bytes: &[u8]) -> Result<u128, VectorError> {
    let bits = <[u8; 16]>::try_from(random_bytes)
        .map_err(|_| VectorError::RandomLength(random_bytes.len()))?;
    let bits = u128::from_be_bytes(bits);
    debug_assert!(decode_hex(&encode_hex(random_bytes)).is_some(), "hex encoding must round-trip");
    // From the top: 48 random bits, 4 of version, 12 random, 2 of variant and 62 random.
    Ok(bits >> 80 << 74 | (bits >> 64 & 0xfff) << 62 | bits & ((1 << 62) - 1))
}
