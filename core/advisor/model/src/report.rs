//! The advisor's answer.

use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

use crate::{Design, Options, Relation, Source};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub options: Options,
    pub verdict: Verdict,
    /// The recommended design in one paragraph.
    pub summary: String,
    /// The recommendation, then the runner-up and the others. One of them is the baseline.
    pub candidates: Vec<Candidate>,
    /// The change that would put the runner-up first.
    pub reversal: String,
    /// Declared and inferred.
    pub relations: Vec<Relation>,
    pub queries: Vec<QueryAdvice>,
    pub constraints: Vec<RefusedConstraint>,
    pub warnings: Vec<KeyWarning>,
    /// The alternatives for the key of each table.
    pub columns: Vec<KeyCandidate>,
    pub coverage: Coverage,
}

/// Whether to shard at all.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Verdict {
    /// `None` if the input cannot tell.
    pub should_shard: Option<bool>,
    pub headline: String,
    pub explanation: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Candidate {
    /// For example `By warehouse`.
    pub name: String,
    pub design: Design,
    /// Shards every table by the first column of its primary key.
    pub is_baseline: bool,
    /// The cost model's objective; lower is better.
    pub cost: f64,
    pub estimated: Metrics,
    pub measured: Option<Measurement>,
}

/// A figure is `None` if the input cannot show it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metrics {
    /// Of the calls.
    pub single_shard_share: Option<f64>,
    /// The calls that go to every shard for lack of a key.
    pub scatter_share: Option<f64>,
    pub shards_per_call: Option<f64>,
    /// The share of the transactions that touch several shards.
    pub cross_shard_share: Option<f64>,
    /// Rows on the fullest shard over the mean.
    pub data_skew: Option<f64>,
    /// Calls on the busiest shard over the mean.
    pub load_skew: Option<f64>,
    /// The share of the rows or calls, whichever is larger, that belongs to one key value.
    pub largest_tenant_share: Option<f64>,
}

/// A run on the simulated database.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Measurement {
    pub metrics: Metrics,
    pub p99_ms: Option<f64>,
    pub rows: u64,
    pub calls: u64,
    pub failed_calls: u64,
    /// The conditions of the run: the hash, the origin of the rows, the offered load.
    pub notes: Vec<String>,
}

/// A statement that should change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueryAdvice {
    pub sql: String,
    pub share: f64,
    pub problem: String,
    pub change: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RefusedConstraint {
    pub table: String,
    pub constraint: String,
    pub reason: String,
    pub repair: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyWarning {
    pub table: String,
    pub column: String,
    /// For example `mutable` or `monotonic`.
    pub kind: String,
    pub message: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyCandidate {
    pub table: String,
    pub key: Vec<String>,
    pub needs_backfill: bool,
    /// The share of the calls on the table that give this key.
    pub routed_share: Option<f64>,
    pub distinct: Option<f64>,
    pub largest_value_share: Option<f64>,
    /// Kinds of `KeyWarning`.
    pub risks: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Coverage {
    pub sources: Vec<Source>,
    pub calls: u64,
    pub understood_calls: u64,
    pub not_understood: Vec<QueryAdvice>,
    /// Questions that the input cannot answer, each with the file that would.
    pub blind_spots: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Export {
    pub files: Vec<ExportFile>,
    /// How this format has been validated.
    pub validation: String,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExportFile {
    /// A fixed name, never derived from the input.
    pub name: String,
    pub text: String,
}
