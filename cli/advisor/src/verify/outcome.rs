//! The result of `shardlab verify`: predictions beside observations, and the rule for passing.
//!
//! These types are also the output of `--json`. The parent module explains the experiment.

use serde::Serialize;
use shardlab_advisor::model::{Route, TableDesign};
use shardlab_advisor::simulate::Change;
use std::collections::{BTreeMap, BTreeSet};

/// The share of the understood calls that a run must cover in order to pass.
const MIN_COVERAGE: f64 = 0.5;
/// A share with a wider tolerance would accept more than half of all possible values.
const MAX_DECISIVE_TOLERANCE: f64 = 0.25;

/// The comparison of one design on real servers with the advisor's report.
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
    pub figures: Vec<FigureCheck>,
    /// `None` if the input does not show transactions.
    pub transactions: Option<TransactionCounts>,
    /// An example, if the share of cross-shard transactions differs from the observed one.
    pub differing_transaction: Option<DifferingTransaction>,
    /// The share of the understood calls whose templates have a compared call.
    pub coverage: f64,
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

/// The calls of one template, beside what the report says about it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct StatementCheck {
    pub sql: String,
    /// The template's share of the understood calls, by which the figures weight it.
    pub share: f64,
    /// `None` if the analysis does not understand the template.
    pub reported_route: Option<Route>,
    /// Whether the report counts the template as refused until it is changed. `reported_route` is
    /// then the route after that change.
    pub must_change: bool,
    /// The mean number of shards that the report expects of a call.
    pub reported_shards: f64,
    /// The numbers of compared calls, by their routes on the real servers.
    pub observed_routes: BTreeMap<Route, u64>,
    /// The numbers of compared calls, by the number of shards that they used. Calls that were
    /// refused, or whose shards depend on the generated rows, are left out.
    pub observed_shards: BTreeMap<usize, u64>,
    /// The compared calls that contradict the report.
    pub different: Calls,
    /// The numbers of calls that departed from their route for a known reason.
    pub exceptions: BTreeMap<Exception, u64>,
    /// The calls that were not sent, or that failed for a reason other than sharding.
    pub not_compared: Calls,
    /// The changes with which the calls were run. The observations are those of the changed calls.
    pub changes: BTreeSet<Change>,
}

/// The replayed transactions, by whether they count in the share of cross-shard transactions.
#[derive(Clone, Debug, Default, Serialize)]
pub struct TransactionCounts {
    pub compared: u64,
    /// By the reason for the first call whose shards were not observed.
    pub left_out: BTreeMap<Omission, u64>,
}

/// A replayed transaction that contradicts the report. It omits the arguments, because they are the
/// user's data.
#[derive(Clone, Debug, Serialize)]
pub struct DifferingTransaction {
    /// Its distinct templates in the order of their first calls, as positions in
    /// `Verification::statements`.
    pub templates: Vec<usize>,
    /// The probability of spanning shards that the analysis gives to the transaction.
    pub expected_probability: f64,
    pub observed_shards: usize,
}

/// A reason for which the replay does not show the shards that a transaction would use.
/// `description` explains each variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Omission {
    Refused,
    AddedKey,
    GeneratedKey,
    DependsOnRows,
    CallNotCompared,
}

/// A number of calls, with a reason for the first. The reason omits the arguments, because they
/// are the user's data.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Calls {
    pub calls: u64,
    pub first_reason: Option<String>,
}

/// A reason for which a call may depart from its route, and which the statement's text cannot show.
/// `description` explains each variant.
///
/// Invariant: the variants with which a call needs more shards than its route says come last, from
/// `DifferentKeys` on. `is_worse_than_route` relies on that order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Exception {
    NoIndexEntry,
    NoRow,
    Contradiction,
    OptionalFilter,
    DifferentKeys,
    RepeatedKeyPart,
    MovedKey,
}

/// One figure of the report, beside its observed value.
#[derive(Clone, Debug, Serialize)]
pub struct FigureCheck {
    pub name: &'static str,
    pub unit: Unit,
    /// The figure as the report shows it.
    pub reported: f64,
    /// The share of the understood calls, or of the sampled transactions, that was compared.
    pub coverage: f64,
    /// The figure that the report's analysis gives to the compared part.
    pub expected: f64,
    pub observed: f64,
    /// The greatest accepted difference between `expected` and `observed`.
    pub tolerance: f64,
}

/// The quantity that a figure measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Unit {
    /// A fraction from 0 to 1.
    Share,
    Shards,
}

impl Calls {
    pub(super) fn record(&mut self, reason: String) {
        self.calls += 1;
        self.first_reason.get_or_insert(reason);
    }
}

impl Exception {
    /// Whether the call needs more than its route says, so that the report is too favorable.
    pub(super) fn is_worse_than_route(self) -> bool {
        self >= Self::DifferentKeys
    }

    /// The exception as a clause about one call.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::NoIndexEntry => "no indexed value changed, so no lookup table was written",
            Self::NoRow => "the write had no row for a shard",
            Self::Contradiction => {
                "the values rule out a table or a key, as NULL or a false condition does"
            }
            Self::OptionalFilter => "the values reduced an OR to its branch with the key",
            Self::DifferentKeys => {
                "parameters that the report takes for one key had different values"
            }
            Self::RepeatedKeyPart => {
                "the listed keys agree in one column, which keeps PostgreSQL from hashing them"
            }
            Self::MovedKey => "the new key belongs to another shard, so the update failed",
        }
    }
}

impl TransactionCounts {
    #[must_use]
    pub fn total(&self) -> u64 {
        self.compared + self.left_out.values().sum::<u64>()
    }
}

impl Omission {
    /// The reason as a clause about one transaction.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::Refused => "a statement was refused",
            Self::AddedKey => {
                "an INSERT ran with an added key, which need not match the keys of the other calls"
            }
            Self::GeneratedKey => {
                "a call may name a key that an earlier INSERT generated, and the replay generates \
                 another"
            }
            Self::DependsOnRows => "the shards of a call depend on the generated rows",
            Self::CallNotCompared => "a call had an exception or was not compared",
        }
    }
}

impl StatementCheck {
    /// Whether the application must change the statement as the replay did.
    #[must_use]
    pub fn needs_change(&self) -> bool {
        self.changes.iter().any(|change| change.is_required())
    }

    /// The number of calls that count in the figures.
    #[must_use]
    pub fn compared(&self) -> u64 {
        self.observed_routes.values().sum()
    }

    /// Whether the sample has any call of the template.
    pub(super) fn is_sampled(&self) -> bool {
        self.compared() + self.not_compared.calls > 0 || !self.exceptions.is_empty()
    }

    #[must_use]
    pub fn mean_observed_shards(&self) -> Option<f64> {
        let calls: u64 = self.observed_shards.values().sum();
        let by_count = self.observed_shards.iter();
        let shards: u64 = by_count.map(|(shards, calls)| *shards as u64 * calls).sum();
        (calls > 0).then(|| shards as f64 / calls as f64)
    }
}

impl FigureCheck {
    #[must_use]
    pub fn differs(&self) -> bool {
        (self.expected - self.observed).abs() > self.tolerance
    }

    /// Whether the figure is within a tolerance that is too wide to confirm it.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        !self.differs() && self.unit == Unit::Share && self.tolerance > MAX_DECISIVE_TOLERANCE
    }
}

impl Verification {
    /// Sums a count over the templates.
    pub fn total(&self, count: impl Fn(&StatementCheck) -> u64) -> u64 {
        self.statements.iter().map(count).sum()
    }

    /// Decides whether the run passed. A run that compared little fails, since it proves little.
    pub(super) fn conclude(&mut self) {
        let compared = self.statements.iter().filter(|check| check.compared() > 0);
        self.coverage = compared.fold(0.0, |sum, check| sum + check.share);
        let any_table = |test: fn(&TableCheck) -> bool| self.tables.iter().any(test);
        let has_sharded_rows = any_table(|table| {
            table.design.placement.has_key() && table.observed_rows.iter().any(|rows| *rows > 0)
        });
        let mut failures = Vec::new();
        if any_table(|table| table.predicted_rows != table.observed_rows) {
            failures.push("the rows per shard differ");
        }
        if self.total(|check| check.different.calls) > 0 {
            failures.push("the routes differ");
        }
        if self.figures.iter().any(FigureCheck::differs) {
            failures.push("the report's figures differ");
        }
        if any_table(|table| table.key_update == Some(KeyUpdate::Stranded)) {
            failures.push("a shard key update strands rows");
        }
        if !has_sharded_rows {
            failures.push("no rows of a sharded table were compared");
        }
        if self.coverage < MIN_COVERAGE {
            failures.push("the compared statements have less than half of the calls");
        }
        self.failures = failures.into_iter().map(String::from).collect();
        self.passed = self.failures.is_empty();
    }
}
