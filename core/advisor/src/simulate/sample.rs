//! The rows and calls that all designs are tested with.
//!
//! The order of construction depends on the input. With a log, the calls are sampled first and the
//! rows are made to fit their values. Without one, the rows come first and the calls take their
//! arguments from them. Either way, the aim is that a call finds the rows that it asks for.
//!
//! For example, a logged `WHERE id = 4711` adds a row with that ID. Without a log, `WHERE id = $1`
//! instead gets the ID of a row that has already been generated.
//!
//! A `Sample` has three parts. Its *scope* is the selection of tables and templates that fits the
//! limits. Its *population* holds the rows, both those that are loaded in advance and those that
//! the calls will insert. Its transactions are the calls to replay.

use super::scope::{ALL_TEMPLATES, Scope};
use super::{arguments, labels, population, trace};
use crate::Advisor;
use crate::input::inserted_bytes;
use crate::model::Call;
use alloc::{borrow::Cow, format, string::String, vec::Vec};
use shardlab_base::number::pluralize;
use shardlab_sql_datagen::Population;

/// The limit on the SQL of all calls together. The calls of a short share link can repeat a long
/// template, and a template can repeat a long argument.
const MAX_SAMPLE_BYTES: usize = 64 << 20;

/// The size of a sample.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub(super) tables: usize,
    /// The row budget, excluding the rows that calls and foreign keys ask for.
    pub(super) rows: usize,
    pub(super) calls: usize,
}

/// A row of the population, by the positions of its table and of the row in that table.
#[derive(Clone, Copy)]
pub(super) struct RowPosition {
    pub(super) table: usize,
    pub(super) row: usize,
}

/// A call with its arguments, and the rows of the population that it creates.
#[derive(Default)]
pub(super) struct SampledCall {
    pub(super) call: Call,
    /// The rows that the call inserts, in the order in which it lists them.
    pub(super) inserted: Vec<RowPosition>,
    /// Whether such a row may exist already, as when the sample lacks the DELETE before it.
    pub(super) may_conflict: bool,
}

/// Keeps the leading transactions whose SQL, with the arguments filled in, fits `MAX_SAMPLE_BYTES`.
pub(super) fn within_size_limit(
    scope: &Scope<'_>,
    transactions: Vec<Vec<SampledCall>>,
) -> Vec<Vec<SampledCall>> {
    let mut total_bytes = 0_usize;
    let mut fits = |SampledCall { call, .. }: &SampledCall| {
        let sql = scope.sql(call.template);
        let bytes = inserted_bytes(sql, &call.arguments).saturating_add(sql.len());
        total_bytes = total_bytes.saturating_add(bytes);
        total_bytes <= MAX_SAMPLE_BYTES
    };
    transactions.into_iter().take_while(|calls| calls.iter().all(&mut fits)).collect()
}

/// A small database and a workload for it, independent of any design.
pub(super) struct Sample<'a> {
    pub(super) scope: Scope<'a>,
    pub(super) population: Population<'a>,
    pub(super) transactions: Vec<Vec<SampledCall>>,
}

impl<'a> Sample<'a> {
    /// A sample whose transactions can be replayed in the order of the log.
    pub(super) fn new(advisor: &'a Advisor, limits: Limits) -> Self {
        Self::from_log(advisor, &advisor.input.workload.sample, limits)
    }

    /// A sample for the report's figures, which must not depend on the order within a file.
    pub(super) fn for_report(advisor: &'a Advisor, limits: Limits) -> Self {
        let workload = &advisor.input.workload;
        let mut log = Cow::from(&workload.sample);
        if workload.has_unknown_order {
            log.to_mut().sort_unstable();
        }
        Self::from_log(advisor, &log, limits)
    }

    fn from_log(advisor: &'a Advisor, log: &[Vec<Call>], limits: Limits) -> Self {
        let scope = Scope::new(advisor, limits.tables, ALL_TEMPLATES);
        let mut population = population::empty(&scope, limits.rows);
        let mut transactions;
        if advisor.input.workload.is_traced {
            transactions = within_size_limit(&scope, trace::draw(&scope, log, limits));
            if advisor.input.workload.has_keyed_pseudonyms {
                labels::substitute(&scope, &mut transactions);
            }
            trace::add_rows(&scope, &mut population, &mut transactions);
            population.fill();
        } else {
            population.fill();
            let drawn = arguments::draw(&scope, &mut population, limits.calls);
            transactions = within_size_limit(&scope, drawn);
            // `fill` ends by adding missing parents, but the INSERTs have since reserved more rows.
            population.settle();
        }
        Self { scope, population, transactions }
    }

    /// Sentences for the report on where the rows and calls came from.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut columns =
            self.scope.tables.iter().flat_map(|table| &self.scope.table(*table).columns);
        let rows_note = match self.population.user_rows {
            0 if columns.any(|column| column.stats.is_some()) => {
                "The rows were generated from the statistics and relations.".into()
            }
            0 => "The rows were generated from the schema, so they cannot show data skew.".into(),
            count => format!(
                "The run used {} from your files and generated any others.",
                pluralize(count, "row")
            ),
        };
        [rows_note].into_iter().chain(self.scope.note()).collect()
    }
}
