//! Checks the engine against third-party test vectors and histories, natively or as wasm.
//!
//! A request is a JSON object with `header` (fields shared by the file) and `vector`, whose fields
//! determine its kind. The response is `ok N` for N matching fields, `differs` with the first
//! mismatch, or `unknown` with a reason.

mod hash;
mod history;
mod ids;
mod place;
mod vector;

pub use history::kinds;
use serde_json::Value;
use vector::{Malformed, Vector};

/// Field names and the values that the engine computes for them.
pub(crate) type Said = Vec<(String, Value)>;

/// Checks one test vector; see the crate documentation for the protocol.
#[must_use]
#[cfg_attr(target_arch = "wasm32", wasm_bindgen::prelude::wasm_bindgen)]
pub fn answer(question: &str) -> String {
    match serde_json::from_str::<Value>(question) {
        Ok(question) => answer_to(&question["header"], &question["vector"]),
        Err(problem) => format!("unknown: invalid request: {problem}"),
    }
}

/// Checks a history in format `kind` within `budget` search steps. Returns JSON.
#[cfg(not(target_arch = "wasm32"))]
#[must_use]
pub fn judge(kind: &str, bytes: &[u8], budget: u64) -> String {
    let began = std::time::Instant::now();
    let clock = || began.elapsed().as_micros() as u64;
    history::judge(kind, bytes, budget, &clock).to_string()
}

/// Like the native version, but reports zero elapsed time.
#[cfg(target_arch = "wasm32")]
#[must_use]
#[wasm_bindgen::prelude::wasm_bindgen]
pub fn judge(kind: &str, bytes: &[u8], budget: u64) -> String {
    history::judge(kind, bytes, budget, &|| 0).to_string()
}

fn answer_to(header: &Value, vector: &Value) -> String {
    let said = match said(header, &Vector(vector)) {
        Ok(said) => said,
        Err(problem) => return format!("unknown: {problem}"),
    };
    let mut agreed = 0;
    for (field, ours) in said {
        let Some(theirs) = vector.get(&field).or_else(|| header.get(&field)) else { continue };
        if plain(theirs) != plain(&ours) {
            return format!("differs in {field}: expected {theirs}, found {ours}");
        }
        agreed += 1;
    }
    if agreed == 0 { "unknown: no fields to check".to_owned() } else { format!("ok {agreed}") }
}

/// Makes comparison ignore case and the quoting of numbers.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.to_ascii_lowercase(),
        other => other.to_string().replace('"', ""),
    }
}

fn said(header: &Value, vector: &Vector<'_>) -> Result<Said, Malformed> {
    if vector.0.is_null() {
        return hash::header(header);
    }
    let has = |field: &str| vector.0.get(field).is_some();
    match () {
        () if has("kind") => ids::said(vector),
        () if has("root") => hash::merkle(vector),
        () if has("servers") => place::ketama(vector),
        () if has("offset_skip") => place::maglev(vector),
        () if has("buckets") => place::jump(vector),
        () if has("slot") => place::redis(vector),
        () if has("algo") => hash::xxhash(vector),
        () if has("sip24") || has("sip13") => hash::siphash(vector),
        () if has("h1") || has("h2") => hash::murmur3(vector),
        () if has("fnv1a32") || has("fnv1a64") => hash::fnv(vector),
        () if has("md5") || has("mod_2_32") => hash::md5_ring(vector),
        () if has("token") => hash::token(header, vector),
        () => Err(Malformed::UnknownFields),
    }
}
