//! Checks the engine against third-party test vectors and histories, natively or as wasm.
//!
//! Both entry points take and return text, so that a browser test can call them like a native one.
//! [`check_history`] also serves `shardlab check`.
//!
//! A request to [`check_vector`] is a JSON object with `header` (fields shared by the file) and
//! `vector`. The vector's field names determine its algorithm. We compute every output field that
//! such a vector might have, and compare those that this one has. For example, the vector
//! `{"key": "foo", "slot": 12182}` has a `slot`, so we compute the Redis Cluster slot of `foo`.
//!
//! The response is `ok N` for N matching fields, `differs` with the first mismatch, or `unknown`
//! with a reason. A vector in which nothing could be compared is unknown, so that it cannot pass.

mod hash;
mod history;
mod ids;
mod placement;
mod vector;

pub use history::history_formats;
use serde_json::Value;
use vector::{TestVector, VectorError};

/// A value that the engine computed, and the name under which a vector would give it.
struct ComputedField {
    name: String,
    value: Value,
}

/// All the fields computed for one vector. A name may occur twice, and both values must then match.
type ComputedFields = Vec<ComputedField>;

fn computed_field(name: &str, value: impl Into<Value>) -> ComputedField {
    ComputedField { name: name.to_owned(), value: value.into() }
}

/// Checks one test vector; see the module documentation for the protocol.
#[must_use]
#[cfg_attr(target_arch = "wasm32", wasm_bindgen::prelude::wasm_bindgen)]
pub fn check_vector(request: &str) -> String {
    match serde_json::from_str::<Value>(request) {
        Ok(request) => compare_fields(&request["header"], &request["vector"]),
        Err(error) => format!("unknown: invalid request: {error}"),
    }
}

/// Checks a history in format `format` within `budget` search steps. Returns JSON.
#[cfg(not(target_arch = "wasm32"))]
#[must_use]
pub fn check_history(format: &str, bytes: &[u8], budget: u64) -> String {
    let start = std::time::Instant::now();
    let clock = || start.elapsed().as_micros() as u64;
    history::check_history(format, bytes, budget, &clock).to_string()
}

/// Like the native version, but reports zero elapsed time.
#[cfg(target_arch = "wasm32")]
#[must_use]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn check_history(format: &str, bytes: &[u8], budget: u64) -> String {
    history::check_history(format, bytes, budget, &|| 0).to_string()
}

fn compare_fields(header: &Value, vector: &Value) -> String {
    let computed = match evaluate(header, &TestVector { json: vector }) {
        Ok(computed) => computed,
        Err(error) => return format!("unknown: {error}"),
    };
    let mut matched = 0;
    for ComputedField { name: field, value: actual } in computed {
        let Some(expected) = vector.get(&field).or_else(|| header.get(&field)) else { continue };
        if normalize(expected) != normalize(&actual) {
            return format!("differs in {field}: expected {expected}, found {actual}");
        }
        matched += 1;
    }
    if matched == 0 { "unknown: no fields to check".to_owned() } else { format!("ok {matched}") }
}

/// Makes comparison ignore case and the quoting of numbers.
fn normalize(value: &Value) -> String {
    match value {
        Value::String(text) => text.to_ascii_lowercase(),
        other => other.to_string().replace('"', ""),
    }
}

fn evaluate(header: &Value, vector: &TestVector<'_>) -> Result<ComputedFields, VectorError> {
    // A request without a vector checks the checksums in the file's header.
    if vector.json.is_null() {
        return Ok(hash::header_checksums());
    }
    let has = |field: &str| vector.has(field);
    // Vectors do not name their algorithm uniformly, so recognize each by a characteristic field.
    if has("kind") {
        ids::evaluate(vector)
    } else if has("root") {
        hash::merkle(vector)
    } else if has("servers") {
        placement::ketama(vector)
    } else if has("offset_skip") {
        placement::maglev(vector)
    } else if has("buckets") {
        placement::jump(vector)
    } else if has("slot") {
        placement::redis(vector)
    } else if has("algo") {
        hash::xxhash(vector)
    } else if has("sip24") || has("sip13") {
        hash::siphash(vector)
    } else if has("h1") || has("h2") {
        hash::murmur3(vector)
    } else if has("fnv1a32") || has("fnv1a64") {
        hash::fnv(vector)
    } else if has("md5") || has("mod_2_32") {
        hash::md5_ring(vector)
    } else if has("token") {
        hash::token(header, vector)
    } else {
        Err(VectorError::UnknownFields)
    }
}
