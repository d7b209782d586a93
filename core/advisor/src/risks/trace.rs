//! Finds the evidence in a query log that a column would make a poor shard key.
//!
//! Three things count against a column. A *hot* value overloads its shard. A *rising* column may
//! send all current inserts to one shard. An *updated* column makes rows move between shards. To
//! find them, this module collects the values that the sampled transactions give to each column.
//!
//! The unit of observation is the transaction, because its statements tend to repeat one value. A
//! transaction that names tenant 7 in twenty statements counts once, and so does not make that
//! tenant look hot.
//!
//! A value is hot if its count is too far above the mean to be sampling noise. A column is rising
//! if nearly every inserted value that differs from the one eight inserts earlier is greater. For
//! example, 1, 2, 3, ... rises, and 1, 1, ..., 2, 2, ... rises in runs.
//!
//! The crate's documentation defines shapes and accesses.

use super::updates;
use crate::access::{Access, Analysis, Binding, Operation, Shape};
use crate::model::{Call, Input, Table};
use alloc::{collections::BTreeMap, collections::BTreeSet, vec, vec::Vec};

/// Nothing is concluded from fewer transactions.
const MIN_OBSERVATIONS: usize = 30;
/// The inverse of the probability, 1 %, with which a value may seem hot by chance.
const FALSE_ALARM_ODDS: f64 = 100.0;
/// A trend needs this many distinct values, because fewer are often in order by chance.
const MIN_TREND_VALUES: usize = 4;
/// Inserts are compared at this distance, because concurrent sessions log slightly out of order.
const TREND_LAG: usize = 8;
/// A column rises if more than this share of its changes go upwards.
const MIN_RISING_SHARE: f64 = 0.95;
/// A column rises in runs if it has at least this many inserts for each value.
const MIN_RUN_LENGTH: usize = 8;

/// The way in which a column's values develop from one insert to the next.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trend {
    Unordered,
    Rising,
    /// The values rise, but many consecutive inserts share one, as with a date.
    RisingInRuns,
}

/// The uses of one column in the workload.
#[derive(Clone, Default)]
pub(super) struct ColumnTrace<'a> {
    /// Whether a statement changes the column.
    pub is_updated: bool,
    /// Whether a statement assigns the column along with the rest of its row; see `updates`.
    pub is_written_back: bool,
    /// The number of sampled transactions that use the column's table.
    table_transactions: usize,
    /// The first value that each transaction gives to the column, in log order.
    observations: Vec<Observation<'a>>,
    /// Like `observations`, but only for the values of INSERTs.
    inserted: Vec<Observation<'a>>,
}

/// A value that a transaction gave to a column.
#[derive(Clone, Copy)]
struct Observation<'a> {
    /// The transaction's position in the sample.
    transaction: usize,
    /// The literal, without its quotes.
    value: &'a str,
}

/// Identifies a sampled transaction in two ways.
#[derive(Clone, Copy)]
struct TransactionId {
    /// The position in the sample, which is in order of time.
    position: usize,
    /// The position that the transaction would have if the sample were sorted by content.
    rank: usize,
}

/// The `TransactionId::rank` of each transaction.
fn ranks_by_content(sample: &[Vec<Call>]) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..sample.len()).collect();
    positions.sort_by_key(|&position| &sample[position]);
    let mut ranks = vec![0; sample.len()];
    for (rank, position) in positions.into_iter().enumerate() {
        ranks[position] = rank;
    }
    ranks
}

/// Returns the trace of every column, indexed by table and column.
pub(super) fn collect<'a>(input: &'a Input, analysis: &Analysis) -> Vec<Vec<ColumnTrace<'a>>> {
    let tables = input.schema.tables.iter();
    let mut traces: Vec<Vec<ColumnTrace<'a>>> =
        tables.map(|table| vec![ColumnTrace::default(); table.columns.len()]).collect();

    // Record the values of each transaction. Without a log, the sample has only one example of
    // each template, which says nothing about frequencies.
    let sample = if input.workload.is_traced { &input.workload.sample[..] } else { &[] };
    let mut calls_by_template: Vec<Vec<&Call>> = vec![Vec::new(); analysis.shapes.len()];
    for ((position, calls), rank) in sample.iter().enumerate().zip(ranks_by_content(sample)) {
        let transaction = TransactionId { position, rank };
        let mut touched_tables = BTreeSet::new();
        for call in calls {
            let Some(Ok(shape)) = analysis.shapes.get(call.template) else { continue };
            calls_by_template[call.template].push(call);
            for access in &shape.accesses {
                touched_tables.insert(access.table);
                record(&mut traces[access.table], transaction, shape, access, call);
            }
        }
        for table in touched_tables {
            for trace in &mut traces[table] {
                trace.table_transactions += 1;
            }
        }
    }

    // Keyed pseudonyms or an unknown order would make even a serial column look unordered.
    if input.workload.has_keyed_pseudonyms || input.workload.has_unknown_order {
        traces.iter_mut().flatten().for_each(|trace| trace.inserted.clear());
    }
    mark_updated_columns(&mut traces, &input.schema.tables, analysis, &calls_by_template);
    traces
}

/// Marks the columns that some template assigns. The templates show this even without a log, and
/// the sampled calls only serve to tell whether an assignment changes anything.
fn mark_updated_columns(
    traces: &mut [Vec<ColumnTrace<'_>>],
    tables: &[Table],
    analysis: &Analysis,
    calls_by_template: &[Vec<&Call>],
) {
    for (shape, calls) in analysis.shapes.iter().zip(calls_by_template) {
        let Ok(shape) = shape else { continue };
        for access in &shape.accesses {
            let is_whole_row = updates::assigns_whole_row(&tables[access.table], access);
            for &column in &access.updated {
                let trace = &mut traces[access.table][column];
                match updates::changes_value(shape, access, column, calls) {
                    None if is_whole_row => trace.is_written_back = true,
                    None | Some(true) => trace.is_updated = true,
                    Some(false) => {}
                }
            }
        }
    }
}

/// Adds the values that one access of a call gives to the traces of its table's `columns`.
fn record<'a>(
    columns: &mut [ColumnTrace<'a>],
    transaction: TransactionId,
    shape: &Shape,
    access: &Access,
    call: &'a Call,
) {
    for equality in &access.equalities {
        let parameter = match &shape.classes[equality.class] {
            Binding::Parameter(position) => Some(position),
            // Lists are often sorted, so always taking the first element would be biased.
            Binding::List(positions) => positions.get(transaction.rank % positions.len().max(1)),
            _ => None,
        };
        let Some(literal) = parameter.and_then(|&position| call.arguments.get(position)) else {
            continue;
        };
        if literal.eq_ignore_ascii_case("null") {
            continue;
        }
        let observation =
            Observation { transaction: transaction.position, value: literal.trim_matches('\'') };
        let trace = &mut columns[equality.column];
        push_once_per_transaction(&mut trace.observations, observation);
        if access.operation == Operation::Insert {
            push_once_per_transaction(&mut trace.inserted, observation);
        }
    }
}

fn push_once_per_transaction<'a>(observations: &mut Vec<Observation<'a>>, new: Observation<'a>) {
    if observations.last().is_none_or(|last| last.transaction != new.transaction) {
        observations.push(new);
    }
}

/// Compares numbers by value, and everything else as text, which also orders ISO dates.
fn is_less(left: &str, right: &str) -> bool {
    // Integers come first, because a float cannot tell neighboring 64-bit IDs apart.
    if let (Ok(left), Ok(right)) = (left.parse::<i128>(), right.parse::<i128>()) {
        return left < right;
    }
    match (left.parse::<f64>(), right.parse::<f64>()) {
        (Ok(left), Ok(right)) => left < right,
        _ => left < right,
    }
}

/// The amount by which the largest count may exceed the `mean` count by chance, except once in
/// `FALSE_ALARM_ODDS` samples. `values` is the number of distinct values, all equally likely.
///
/// By Bernstein's inequality, one count exceeds its mean by more than
/// `sqrt(2 variance t) + 2 t / 3` with a probability of at most `exp(-t)`. Any of the values may do
/// so. The exponent `t` is thus chosen to make `values * exp(-t)` the tolerated probability.
fn sampling_noise(mean: f64, values: usize) -> f64 {
    let exponent = libm::log(FALSE_ALARM_ODDS * values as f64);
    // Each count is binomial, with a success probability of `1 / values`.
    let variance = mean * (1.0 - 1.0 / values as f64);
    libm::sqrt(2.0 * variance * exponent) + exponent * 2.0 / 3.0
}

impl ColumnTrace<'_> {
    /// The share of the table's transactions that name the busiest value; `None` if the sample is
    /// too small to resolve it.
    ///
    /// Some value always leads by chance, so a lead within the bound of `sampling_noise` is
    /// reduced to the mean. For example, 1,000 observations of 10 values have a mean count of 100
    /// and a noise of 40. A largest count of 130 is then reported as 100, and one of 150 as it is.
    pub(super) fn largest_share(&self) -> Option<f64> {
        if self.observations.len() < MIN_OBSERVATIONS {
            return None;
        }
        let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
        for observation in &self.observations {
            *counts.entry(observation.value).or_default() += 1;
        }
        let largest = f64::from(*counts.values().max()?);
        let mean = self.observations.len() as f64 / counts.len() as f64;
        let noise = sampling_noise(mean, counts.len());
        let count = if largest > mean + noise { largest } else { mean };
        // A count within the noise says nothing. If each value occurs once, for example, its real
        // share may be far smaller than one observation suggests.
        (count > noise).then(|| count / self.table_transactions as f64)
    }

    /// The trend of the inserted values; `None` if the log has too few inserts to tell.
    pub(super) fn trend(&self) -> Option<Trend> {
        let inserted = &self.inserted;
        let distinct = inserted.iter().map(|insert| insert.value).collect::<BTreeSet<_>>().len();
        // Inserts that end in the first half of the log, up to the column's last use, are a bulk
        // load. Their order says nothing about the application's own inserts.
        let is_bulk_load = inserted.last()?.transaction < self.observations.last()?.transaction / 2;
        if inserted.len() < MIN_OBSERVATIONS || distinct < MIN_TREND_VALUES || is_bulk_load {
            return None;
        }
        let (mut changes, mut rises) = (0_u32, 0_u32);
        for (earlier, later) in inserted.iter().zip(inserted.iter().skip(TREND_LAG)) {
            if earlier.value != later.value {
                changes += 1;
                rises += u32::from(is_less(earlier.value, later.value));
            }
        }
        Some(if f64::from(rises) <= MIN_RISING_SHARE * f64::from(changes) {
            Trend::Unordered
        } else if inserted.len() >= MIN_RUN_LENGTH * distinct {
            Trend::RisingInRuns
        } else {
            Trend::Rising
        })
    }
}
