//! Checks the engine against third-party test vectors and histories, natively or as wasm.
//!
//! A request is a JSON object with `header` (fields shared by the file) and `vector`, whose fields
//! determine its kind. The response is `ok N` for N matching fields, `differs` with the first
//! mismatch, or `unknown` with a reason.

mod hash;
mod history;
mod ids;
mod placement;
mod vector;

pub use history::history_formats;
use serde_json::Value;
use vector::{TestVector, VectorError};

/// Field names and the values that the engine computes for them.
pub(crate) type ComputedFields = Vec<(String, Value)>;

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
    let computed = match evaluate(header, &TestVector(vector)) {
        Ok(computed) => computed,
        Err(error) => return format!("unknown: {error}"),
    };
    let mut matched = 0;
    for (field, actual) in computed {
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
    if vector.0.is_null() {
        return hash::header_checksums(header);
    }
    let has = |field: &str| vector.0.get(field).is_some();
    // Vectors do not name their algorithm uniformly, so recognize each by a characteristic field.
    match () {
        () if has("kind") => ids::evaluate(vector),
        () if has("root") => hash::merkle(vector),
        () if has("servers") => placement::ketama(vector),
        () if has("offset_skip") => placement::maglev(vector),
        () if has("buckets") => placement::jump(vector),
        () if has("slot") => placement::redis(vector),
        () if has("algo") => hash::xxhash(vector),
        () if has("sip24") || has("sip13") => hash::siphash(vector),
        () if has("h1") || has("h2") => hash::murmur3(vector),
        () if has("fnv1a32") || has("fnv1a64") => hash::fnv(vector),
        () if has("md5") || has("mod_2_32") => hash::md5_ring(vector),
        () if has("token") => hash::token(header, vector),
        () => Err(VectorError::UnknownFields),
    }
}
