//! The advisor's answer and its exported files.
//!
//! The advisor fills these types with numbers and finished sentences, and the export crate renders
//! a `Report` as HTML or as plain text. The crate's documentation defines calls, shares, backfills
//! and the baseline.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

use crate::{Design, Options, Relation, Route, Source};

/// The complete answer for one input: whether to shard, the best designs, and what the recommended
/// one requires of the schema and the queries.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub options: Options,
    pub verdict: Verdict,
    /// The recommended design in one paragraph.
    pub summary: String,
    /// For each table, the reason for its place in the recommended design.
    pub reasons: Vec<Reason>,
    /// The questions whose answers could change the recommended design, most important first.
    pub questions: Vec<Question>,
    /// The offer to give the largest tenant its own server, if a design has such a tenant.
    pub isolation: Option<IsolationAdvice>,
    /// The recommendation, then the runner-up and the others. One of them is the baseline.
    pub candidates: Vec<Candidate>,
    /// The change that would put the runner-up first.
    pub reversal: String,
    /// The relations between the tables, both declared and inferred.
    pub relations: Vec<Relation>,
    /// The statements that should change under the recommended design, most frequent first.
    pub queries: Vec<QueryAdvice>,
    /// The parts of the schema that the target cannot keep under the recommended design.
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
    /// The deciding figure, and any caveat that the user must not miss.
    pub summary: String,
    /// A paragraph on why the best design must not be used; `None` if it is viable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub obstacle: Option<String>,
    /// All figures and assumptions, including those of the summary.
    pub explanation: String,
}

/// The reason for the placement and the key of one table.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reason {
    pub table: String,
    pub basis: Basis,
    /// Sentences that name the evidence, or the assumption that takes its place.
    pub explanation: String,
}

/// The kind of support that a choice has, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Basis {
    /// The choice rests on names, on the structure of the schema or on a near tie.
    #[default]
    Guess,
    /// The user's statements or table sizes support the choice.
    Evidence,
    /// The user has fixed the choice.
    Pinned,
}

/// A question that the input leaves open, and on which a choice depends.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Question {
    pub question: String,
    /// Sentences that say what follows from the answer, and which file would give it.
    pub consequence: String,
}

/// The case for moving a design's largest tenant from its hashed shard to a further server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct IsolationAdvice {
    /// The name of the candidate to which the advice applies.
    pub design: String,
    /// A paragraph on the tenant's size, on the gain, and on whether one server can hold it.
    pub explanation: String,
    /// The procedure on the target.
    pub steps: Vec<IsolationStep>,
}

/// One step of isolating a tenant.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct IsolationStep {
    pub instruction: String,
    /// An outline of the command, with placeholders in capitals; empty if there is none.
    pub command: String,
}

/// One of the compared designs, with its cost and its metrics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Candidate {
    /// A name made from the design's main keys, such as `By warehouse`.
    pub name: String,
    pub design: Design,
    pub is_baseline: bool,
    /// The mean cost of a call in the cost model, where a call to one shard costs 1.
    pub cost: f64,
    /// The results of the routing analysis for the target, and the cost model's predictions.
    pub estimated: Metrics,
    /// The results of the simulation, if the design was simulated.
    pub simulated: Option<Simulation>,
}

/// Measures of how well a design routes calls and spreads data. A metric is `None` if the input
/// cannot show it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Metrics {
    /// The share of the calls whose text shows that they need only one shard.
    pub single_shard_share: Option<f64>,
    /// The share of the calls that go to every shard for lack of a key.
    pub scatter_share: Option<f64>,
    /// The share of the calls with each route that occurs.
    pub routes: BTreeMap<Route, f64>,
    /// The mean number of shards that a call touches.
    pub shards_per_call: Option<f64>,
    /// The share of the transactions that touch several shards.
    pub cross_shard_share: Option<f64>,
    /// The ratio of the fullest shard's rows to the mean, not counting reference tables.
    pub data_skew: Option<f64>,
    /// The ratio of the busiest shard's calls to the mean.
    pub load_skew: Option<f64>,
    /// The share of the rows or calls, whichever is larger, that belongs to one key value.
    pub largest_tenant_share: Option<f64>,
    /// The rate of calls at which the busiest shard saturates, as a multiple of one server's. The
    /// model assumes that a call costs each of its shards as much as it costs one server today.
    pub saturation_throughput: Option<f64>,
}

/// The placement of a sample of rows by the target's hash function. The cost model treats hashing
/// as random, whereas this shows whether the largest keys happen to share a shard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Simulation {
    /// As in `Metrics`; `None` if the sample does not represent the real keys.
    pub data_skew: Option<f64>,
    /// The number of rows that were loaded.
    pub rows: u64,
    /// The conditions of the run, such as the hash and the origin of the rows.
    pub notes: Vec<String>,
}

/// A statement that should change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueryAdvice {
    pub sql: String,
    /// The statement's share of all calls.
    pub share: f64,
    /// `None` if the statement was not understood.
    pub route: Option<Route>,
    pub problem: String,
    /// Sentences that say how to solve the problem.
    pub change: String,
}

/// A part of the schema that cannot be exported as it is, with the reason and the export's repair.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RefusedConstraint {
    pub table: String,
    pub constraint: String,
    pub reason: String,
    pub repair: String,
}

/// A risk of sharding by a column, which was either chosen or passed over as a key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyWarning {
    pub table: String,
    pub column: String,
    /// One of `mutable`, `personal`, `hot`, `low-cardinality`, `monotonic` and `nullable`.
    pub kind: String,
    pub message: String,
}

/// A possible shard key for one table, with the metrics by which a user can compare it to others.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct KeyCandidate {
    pub table: String,
    pub key: Vec<String>,
    pub needs_backfill: bool,
    /// The share of the calls on the table that give this key.
    pub routed_share: Option<f64>,
    /// The number of distinct values, if known.
    pub distinct: Option<f64>,
    /// The share of the rows that have the most common value, if known.
    pub largest_value_share: Option<f64>,
    /// The risks of the key, each named as in `KeyWarning::kind`.
    pub risks: Vec<String>,
}

/// The extent to which the advisor understood the input, and the limits of that input.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Coverage {
    pub sources: Vec<Source>,
    pub calls: u64,
    /// The calls whose statements could be analyzed. The ranking rests on these alone.
    pub understood_calls: u64,
    /// The other statements, most frequent first, each with the reason.
    pub not_understood: Vec<QueryAdvice>,
    /// Questions that the input cannot answer, each with the file that would.
    pub blind_spots: Vec<String>,
}

/// The parts of a rendered report, in reading order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportPart {
    /// The verdict, the design and its routes, which are always shown.
    #[default]
    Overview,
    /// The work that the design asks of the user.
    NextSteps,
    /// The reasons, the alternatives and the limits of the input.
    Background,
}

impl ReportPart {
    /// The heading above the part's sections. The steps are not urged on a user who may not need
    /// shards; `should_shard` is that of the `Verdict`.
    #[must_use]
    pub fn title(self, should_shard: Option<bool>) -> &'static str {
        match self {
            Self::Overview => "The recommendation",
            Self::NextSteps if should_shard == Some(true) => "What to do next",
            Self::NextSteps => "What to do next, if you shard",
            Self::Background => "Behind the answer",
        }
    }
}

/// A section of a report, rendered for a web page.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HtmlSection {
    /// A fixed word such as `statements`, which identifies the section in every report.
    pub id: String,
    pub part: ReportPart,
    /// The title and a short note as HTML. Here and in `body`, all input is escaped.
    pub heading: String,
    pub body: String,
}

/// The files that create a design on a target and migrate the data to it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Export {
    pub files: Vec<ExportFile>,
    /// How this format has been validated.
    pub validation: String,
}

/// One generated file, such as a SQL script or the runbook.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExportFile {
    /// A fixed name, never derived from the input.
    pub name: String,
    pub text: String,
}
