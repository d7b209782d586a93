//! The result of `shardlab verify`: predictions beside observations, and the rule for passing.
//!
//! These types are also the output of `--json`. The parent module explains the experiment.

use super::Shards;
use serde::Serialize;
use shardlab_advisor::model::TableDesign;

/// The comparison of one design on real servers with the simulator's predictions.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Verification {
    pub passed: bool,
    /// The reasons why the run did not pass.
    pub failures: Vec<String>,
    /// The product and its version, as the server reports it.
    pub engine: String,
    pub tables: Vec<TableCheck>,
    /// By template, including those that the sample lacks.
    pub statements: Vec<StatementCheck>,
    pub notes: Vec<String>,
}

/// The placement of one table's rows, as predicted and as observed.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TableCheck {
    #[serde(flatten)]
    pub design: TableDesign,
    /// By shard, after loading.
    pub predicted_rows: Vec<u64>,
    pub observed_rows: Vec<u64>,
    /// `None` if the table has no shard key.
    pub key_update: Option<KeyUpdate>,
}

/// The effect of giving rows a key that belongs to another shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyUpdate {
    /// The target rejected the update, so the rows stay where queries find them.
    Refused,
    /// The update succeeded, and a query by the new key finds the rows.
    Moved,
    /// The update succeeded, but a query by the new key misses the rows.
    Stranded,
    /// Only one shard had rows, or the update failed for another reason.
    NotProbed,
}

/// The calls of one template. Shard counts are sums over the compared calls.
#[derive(Clone, Debug, Default, Serialize)]
pub struct StatementCheck {
    pub sql: String,
    pub compared: u64,
    /// The compared calls whose sets of shards differ.
    pub different: u64,
    pub first_difference: Option<Difference>,
    pub predicted_shards: u64,
    pub observed_shards: u64,
    /// The shards that the simulator's own planner touched, which also uses global indexes and
    /// lookup joins. `None` if that is unknown for any of the calls.
    pub simulator_shards: Option<u64>,
    /// The calls that the real servers rejected.
    pub refused: Skipped,
    /// The calls for which there is no prediction.
    pub not_compared: Skipped,
}

/// The shards of one call. Its arguments are left out, because they are the user's data.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    pub predicted: Shards,
    pub observed: Shards,
}

/// The calls of a template that could not be compared.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Skipped {
    pub calls: u64,
    pub first_reason: Option<String>,
}

/// The shards of one request to the real cluster.
pub(super) struct Request {
    pub(super) predicted: Shards,
    pub(super) observed: Shards,
}

/// The outcome of one statement.
pub(super) enum Call {
    Compared {
        /// On MongoDB, a statement becomes one request for each table that it reads.
        requests: Vec<Request>,
        simulator_shards: Option<u64>,
    },
    Refused(String),
    NotCompared(String),
}

impl Skipped {
    fn record(&mut self, reason: String) {
        self.calls += 1;
        self.first_reason.get_or_insert(reason);
    }
}

impl StatementCheck {
    pub(super) fn record(&mut self, call: Call) {
        match call {
            Call::Compared { requests, simulator_shards } => {
                self.record_comparison(requests, simulator_shards);
            }
            Call::Refused(reason) => self.refused.record(reason),
            Call::NotCompared(reason) => self.not_compared.record(reason),
        }
    }

    fn record_comparison(&mut self, requests: Vec<Request>, simulator_shards: Option<u64>) {
        // Before the first call, `None` is only the default. Afterwards, it means that some call's
        // count was unknown, which makes the sum unknown for good.
        let sum = if self.compared == 0 { Some(0) } else { self.simulator_shards };
        self.simulator_shards = sum.zip(simulator_shards).map(|(sum, shards)| sum + shards);
        self.compared += 1;
        for request in &requests {
            self.predicted_shards += request.predicted.len() as u64;
            self.observed_shards += request.observed.len() as u64;
        }
        let mismatch = requests.into_iter().find(|request| request.predicted != request.observed);
        if let Some(Request { predicted, observed }) = mismatch {
            self.different += 1;
            self.first_difference.get_or_insert(Difference { predicted, observed });
        }
    }

    #[must_use]
    pub fn calls(&self) -> u64 {
        self.compared + self.refused.calls + self.not_compared.calls
    }
}

impl Verification {
    /// Sums a count over the templates.
    pub fn total(&self, count: impl Fn(&StatementCheck) -> u64) -> u64 {
        self.statements.iter().map(count).sum()
    }

    /// Decides whether the run passed. A run that compared nothing fails, since it proves nothing.
    pub(super) fn conclude(&mut self) {
        let any_table = |test: fn(&TableCheck) -> bool| self.tables.iter().any(test);
        let has_sharded_rows = any_table(|table| {
            table.design.placement.has_key() && table.observed_rows.iter().any(|rows| *rows > 0)
        });
        let mut failures = Vec::new();
        if any_table(|table| table.predicted_rows != table.observed_rows) {
            failures.push("the rows per shard differ");
        }
        if self.total(|check| check.different) > 0 {
            failures.push("the shards touched differ");
        }
        if any_table(|table| table.key_update == Some(KeyUpdate::Stranded)) {
            failures.push("a shard key update strands rows");
        }
        if !has_sharded_rows {
            failures.push("no rows of a sharded table were compared");
        }
        if self.total(|check| check.observed_shards) == 0 {
            failures.push("no statement that reaches a shard was compared");
        }
        self.failures = failures.into_iter().map(String::from).collect();
        self.passed = self.failures.is_empty();
    }
}
