//! A test vector file: a JSON object with a `vectors` array and shared header fields.
//!
//! ```text
//! { "vectors": [{ "key": "foo", "slot": 12182 }] }
//! ```
//!
//! Each vector becomes a request to the [`oracle`], which recomputes its fields. The response is
//! `ok N` for N matching fields, `differs ...` for a mismatch, or `unknown ...` if it cannot read
//! the vector. Requests and responses are text so that a test can also send them to the oracle in a
//! browser.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use shardlab_cli_support::fs;

use super::VectorError;
use crate::oracle;

/// A parsed file with at least one vector.
#[derive(Debug, Clone)]
pub struct VectorFile {
    path: PathBuf,
    /// The file without its vectors.
    header: Value,
    vectors: Vec<Value>,
}

/// The result of checking one file.
#[derive(Debug, Clone, Default)]
pub struct VectorReport {
    pub vector_count: usize,
    pub matching_fields: u64,
    /// One message per failed vector.
    pub failures: Vec<String>,
}

/// Header fields that hold a hash function's published self-test value, which is checked too.
const HEADER_CHECKSUMS: [&str; 2] = ["smhasher_verification", "crc16_check"];

impl VectorFile {
    pub fn read(path: &Path) -> Result<Self, VectorError> {
        Self::parse(path, &fs::read(path)?)
    }

    pub fn parse(path: &Path, content: &str) -> Result<Self, VectorError> {
        let mut header: Value = serde_json::from_str(content)
            .map_err(|source| VectorError::Json { path: path.into(), source })?;
        let Some(Value::Array(vectors)) = header.get_mut("vectors").map(Value::take) else {
            return Err(VectorError::NoVectors(path.into()));
        };
        if vectors.is_empty() || !vectors.iter().all(Value::is_object) {
            return Err(VectorError::NoVectors(path.into()));
        }
        Ok(Self { path: path.to_path_buf(), header, vectors })
    }

    /// The vectors, plus a `null` entry that requests a check of the header's checksums, if any.
    fn entries(&self) -> Vec<&Value> {
        let has_checksum = HEADER_CHECKSUMS.iter().any(|field| self.header.get(field).is_some());
        self.vectors.iter().chain(has_checksum.then_some(&Value::Null)).collect()
    }

    /// One input of [`oracle::check_vector`] per entry.
    #[must_use]
    pub fn requests(&self) -> Vec<String> {
        let request = |vector| json!({ "header": self.header, "vector": vector }).to_string();
        self.entries().into_iter().map(request).collect()
    }

    /// Checks every vector in this process.
    pub fn check(&self) -> Result<VectorReport, VectorError> {
        let responses: Vec<String> =
            self.requests().iter().map(|request| oracle::check_vector(request)).collect();
        self.tally(&responses)
    }

    /// Tallies the responses to [`Self::requests`]. Fails if no vector was recognized.
    pub fn tally(&self, responses: &[String]) -> Result<VectorReport, VectorError> {
        let entries = self.entries();
        let mut report =
            VectorReport { vector_count: self.vectors.len(), ..VectorReport::default() };
        let mut unknown = 0;
        for (entry, response) in entries.iter().zip(responses) {
            match response.strip_prefix("ok ").and_then(|fields| fields.parse::<u64>().ok()) {
                Some(fields) => report.matching_fields += fields,
                None => {
                    unknown += usize::from(response.starts_with("unknown"));
                    let entry = if entry.is_null() { &self.header } else { entry };
                    report.failures.push(format!("{response}\n    {entry}"));
                }
            }
        }
        if unknown == entries.len() || responses.len() != entries.len() {
            let first_response = responses.first().map_or("no response", String::as_str);
            return Err(VectorError::Unrecognized {
                path: self.path.clone(),
                first_response: first_response.into(),
            });
        }
        Ok(report)
    }

    fn name(&self) -> String {
        self.path.file_name().map_or_else(String::new, |name| name.to_string_lossy().into_owned())
    }
}

impl VectorReport {
    #[must_use]
    pub fn summary_line(&self, file: &VectorFile) -> String {
        let status = if self.failures.is_empty() { "ok" } else { "FAILED" };
        format!(
            "{:<36} {:>4} vectors, {:>4} fields  {status}",
            file.name(),
            self.vector_count,
            self.matching_fields
        )
    }

    #[must_use]
    pub fn json(&self, file: &VectorFile) -> Value {
        json!({
            "file": file.name(),
            "vectors": self.vector_count,
            "fields": self.matching_fields,
            "failed": self.failures.len(),
        })
    }
}
