//! Typed access to the JSON fields of a test vector: a known input with its expected output.

use serde_json::Value;

/// A vector cannot be evaluated.
#[derive(Debug, thiserror::Error)]
pub(super) enum VectorError {
    #[error("`{field}`: expected {expected}")]
    Field { field: String, expected: &'static str },
    #[error("the fields match no known kind of vector")]
    UnknownFields,
    #[error("unsupported hash function `{0}`")]
    UnknownHash(String),
    #[error("unsupported kind of ID `{0}`")]
    UnknownIdKind(String),
    #[error("expected an ID field")]
    MissingId,
    #[error("the timestamp precedes the epoch")]
    BeforeEpoch,
    #[error("expected 16 random bytes, found {0}")]
    RandomLength(usize),
    #[error("cannot decode the ID: {0}")]
    Undecodable(&'static str),
}

impl VectorError {
    pub(super) fn field(field: &str, expected: &'static str) -> Self {
        Self::Field { field: field.into(), expected }
    }
}

/// One vector of a file. The accessors fail if a field is missing or has another type.
pub(super) struct TestVector<'v> {
    pub(super) json: &'v Value,
}

impl TestVector<'_> {
    pub(super) fn has(&self, field: &str) -> bool {
        self.json.get(field).is_some()
    }

    pub(super) fn text(&self, field: &str) -> Result<&str, VectorError> {
        self.json[field].as_str().ok_or_else(|| VectorError::field(field, "a string"))
    }

    pub(super) fn number(&self, field: &str) -> Result<u64, VectorError> {
        parse_number(&self.json[field])
            .ok_or_else(|| VectorError::field(field, "a non-negative integer"))
    }

    pub(super) fn list(&self, field: &str) -> Result<&Vec<Value>, VectorError> {
        self.json[field].as_array().ok_or_else(|| VectorError::field(field, "an array"))
    }

    pub(super) fn hex_field(&self, field: &str) -> Result<Vec<u8>, VectorError> {
        decode_hex(self.text(field)?).ok_or_else(|| VectorError::field(field, "hexadecimal digits"))
    }

    /// The hash input, under any of its known field names.
    pub(super) fn input(&self) -> Result<Vec<u8>, VectorError> {
        for field in ["input_hex", "key_hex", "bytes_hex"] {
            // Order matters: SipHash vectors have both an input and a key.
            if self.has(field) {
                return self.hex_field(field);
            }
        }
        let field = if self.has("input") { "input" } else { "key" };
        Ok(self.text(field)?.as_bytes().to_vec())
    }
}

/// Accepts a JSON number or a decimal string, since many JSON writers cannot hold 64 bits.
pub(super) fn parse_number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

/// Returns `None` unless the text consists of pairs of hexadecimal digits.
pub(super) fn decode_hex(text: &str) -> Option<Vec<u8>> {
    if !text.bytes().all(|byte| byte.is_ascii_hexdigit()) || !text.len().is_multiple_of(2) {
        return None;
    }
    let offsets = (0..text.len()).step_by(2);
    offsets.map(|offset| u8::from_str_radix(text.get(offset..offset + 2)?, 16).ok()).collect()
}

pub(super) fn encode_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
