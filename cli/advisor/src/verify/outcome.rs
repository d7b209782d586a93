//! Predictions beside observations, and the rule for passing.

use super::Shards;
use serde::Serialize;
use shardlab_advisor::model::TableDesign;

#[derive(Clone, Debug, Default, Serialize)]
pub struct Verification {
    pub passed: bool,
    pub failures: Vec<String>,
    /// The product and its version, as the server reports it.
    pub engine: String,
    pub tables: Vec<TableCheck>,
    /// By template, including those that the sample lacks.
    pub statements: Vec<StatementCheck>,
    pub notes: Vec<String>,
}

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
    Refused,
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
    /// With the simulator's own planner, which also uses global indexes and lookup joins.
    pub simulator_shards: Option<u64>,
    pub refused: Skipped,
    pub not_compared: Skipped,
}

/// The shards of one call. Its arguments are left out, because they are the user's data.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    pub predicted: Shards,
    pub observed: Shards,
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct Skipped {
    pub calls: u64,
    pub first_reason: Option<String>,
}

/// The outcome of one statement.
pub(super) enum Call {
    /// Pairs of predicted and observed shards, one for each request that the statement became.
    Compared {
        requests: Vec<(Shards, Shards)>,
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
        let (requests, simulator_shards) = match call {
            Call::Compared { requests, simulator_shards } => (requests, simulator_shards),
            Call::Refused(reason) => return self.refused.record(reason),
            Call::NotCompared(reason) => return self.not_compared.record(reason),
        };
        let sum = if self.compared == 0 { Some(0) } else { self.simulator_shards };
        self.simulator_shards = sum.zip(simulator_shards).map(|(sum, shards)| sum + shards);
        self.compared += 1;
        self.predicted_shards += requests.iter().map(|it| it.0.len() as u64).sum::<u64>();
        self.observed_shards += requests.iter().map(|it| it.1.len() as u64).sum::<u64>();
        if let Some((predicted, observed)) = requests.into_iter().find(|it| it.0 != it.1) {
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

    pub(super) fn conclude(&mut self) {
        let any_table = |test: fn(&TableCheck) -> bool| self.tables.iter().any(test);
        let has_sharded_rows = any_table(|it| {
            it.design.placement.has_key() && it.observed_rows.iter().any(|rows| *rows > 0)
        });
        let checks = [
            (any_table(|it| it.predicted_rows != it.observed_rows), "the rows per shard differ"),
            (self.total(|it| it.different) > 0, "the shards touched differ"),
            (
                any_table(|it| it.key_update == Some(KeyUpdate::Stranded)),
                "a shard key update strands rows",
            ),
            (!has_sharded_rows, "no rows of a sharded table were compared"),
            (
                self.total(|it| it.observed_shards) == 0,
                "no statement that reaches a shard was compared",
            ),
        ];
        self.failures = checks.iter().filter(|it| it.0).map(|it| it.1.into()).collect();
        self.passed = self.failures.is_empty();
    }
}
