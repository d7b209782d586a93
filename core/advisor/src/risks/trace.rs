//! Collects the values that the log gives each column, to find hot values, rising values and
//! updates.
//!
//! The unit of observation is the transaction, because its statements tend to repeat one value. A
//! transaction that names tenant 7 in twenty statements counts once, and so does not make that
//! tenant look hot.

use crate::access::{Access, Analysis, Binding, Operation, Shape};
use crate::model::{Call, Input};
use alloc::{collections::BTreeMap, collections::BTreeSet, vec, vec::Vec};

const MIN_OBSERVATIONS: usize = 30;
/// Value changes needed to call a column monotonic; shorter random runs are often sorted too.
const MIN_CHANGES: usize = 3;
/// Inserts are compared at this distance, because concurrent sessions log slightly out of order.
const TREND_LAG: usize = 8;
const MIN_RISING_SHARE: f64 = 0.95;
const MIN_RUN_LENGTH: usize = 8;

/// How a column's values develop from one insert to the next.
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
    pub is_updated: bool,
    /// The number of sampled transactions that use the column's table.
    table_transactions: usize,
    /// The first value that each transaction names, with the transaction's position.
    named: Vec<(usize, &'a str)>,
    /// Like `named`, but only for the values of INSERTs.
    inserted: Vec<(usize, &'a str)>,
}

/// Returns the trace of every column, indexed by table and column.
pub(super) fn collect<'a>(input: &'a Input, analysis: &Analysis) -> Vec<Vec<ColumnTrace<'a>>> {
    let tables = &input.schema.tables;
    let mut traces: Vec<_> =
        tables.iter().map(|it| vec![ColumnTrace::default(); it.columns.len()]).collect();
    let mut calls = vec![Vec::new(); analysis.shapes.len()];
    let sample = if input.workload.is_traced { &input.workload.sample[..] } else { &[] };
    for (position, transaction) in sample.iter().enumerate() {
        let mut touched = BTreeSet::new();
        for call in transaction {
            let Some(Ok(shape)) = analysis.shapes.get(call.template) else { continue };
            calls[call.template].push(call);
            for access in &shape.accesses {
                let columns = &mut traces[access.table];
                if touched.insert(access.table) {
                    columns.iter_mut().for_each(|it| it.table_transactions += 1);
                }
                record(columns, position, shape, access, call);
            }
        }
    }
    for (shape, calls) in analysis.shapes.iter().zip(&calls) {
        let Ok(shape) = shape else { continue };
        for access in &shape.accesses {
            for column in
                access.updated.iter().filter(|it| !keeps_value(shape, access, **it, calls))
            {
                traces[access.table][*column].is_updated = true;
            }
        }
    }
    traces
}

fn record<'a>(
    columns: &mut [ColumnTrace<'a>],
    transaction: usize,
    shape: &Shape,
    access: &Access,
    call: &'a Call,
) {
    for (column, class) in &access.equalities {
        let parameter = match &shape.classes[*class] {
            Binding::Parameter(position) => Some(position),
            // Lists are often sorted, so the first element would be a biased choice.
            Binding::List(positions) => positions.get(transaction % positions.len().max(1)),
            _ => None,
        };
        let value = parameter.and_then(|it| call.arguments.get(*it));
        let Some(value) = value.filter(|it| !it.eq_ignore_ascii_case("null")) else { continue };
        let ColumnTrace { named, inserted, .. } = &mut columns[*column];
        let inserted = (access.operation == Operation::Insert).then_some(inserted);
        for values in inserted.into_iter().chain([named]) {
            if values.last().is_none_or(|it| it.0 != transaction) {
                values.push((transaction, value.trim_matches('\'')));
            }
        }
    }
}

/// Whether an UPDATE assigns the column its old value in all sampled calls. ORMs write back whole
/// rows, and `SET a = $1 WHERE a = $2` with equal arguments changes nothing.
fn keeps_value(shape: &Shape, access: &Access, column: usize, calls: &[&Call]) -> bool {
    let (Operation::Update, Binding::Parameter(old)) =
        (access.operation, shape.binding(access, column))
    else {
        return false;
    };
    let is_new = |it: &usize| it != old && shape.parameters[*it] == Some((access.table, column));
    let new = (0..shape.parameters.len()).find(is_new).filter(|_| !calls.is_empty());
    new.is_some_and(|new| calls.iter().all(|it| it.arguments.get(new) == it.arguments.get(*old)))
}

fn is_less(left: &str, right: &str) -> bool {
    match (left.parse::<i128>(), right.parse::<i128>()) {
        (Ok(left), Ok(right)) => left < right,
        _ => left < right,
    }
}

impl ColumnTrace<'_> {
    /// The share of the table's transactions that name the busiest value. Some value always leads
    /// by chance, so a lead that uniform draws would also produce is reduced to the mean. Returns
    /// `None` if the sample is too small to resolve the share.
    pub(super) fn largest_share(&self) -> Option<f64> {
        let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
        self.named.iter().for_each(|it| *counts.entry(it.1).or_default() += 1);
        let largest =
            f64::from(*counts.values().max().filter(|_| self.named.len() >= MIN_OBSERVATIONS)?);
        let mean = self.named.len() as f64 / counts.len() as f64;
        // Bernstein's inequality, with a union bound over the values, at a level of 1 %.
        let exponent = libm::log(100.0 * counts.len() as f64);
        let noise = libm::sqrt(2.0 * mean * exponent) + exponent * 2.0 / 3.0;
        let count = if largest > mean + noise { largest } else { mean };
        (count > noise).then(|| count / self.table_transactions as f64)
    }

    /// The trend of the inserted values; `None` if the log has too few inserts to tell.
    pub(super) fn trend(&self) -> Option<Trend> {
        let values = &self.inserted;
        let distinct = values.iter().map(|it| it.1).collect::<BTreeSet<_>>().len();
        // Inserts that end early in the log are a bulk load.
        let is_load = values.last()?.0 < self.named.last()?.0 / 2;
        if values.len() < MIN_OBSERVATIONS || distinct <= MIN_CHANGES || is_load {
            return None;
        }
        let changes =
            || values.iter().zip(&values[TREND_LAG..]).filter(|(old, new)| old.1 != new.1);
        let rises = changes().filter(|(old, new)| is_less(old.1, new.1)).count();
        Some(if rises as f64 <= MIN_RISING_SHARE * changes().count() as f64 {
            Trend::Unordered
        } else if values.len() >= MIN_RUN_LENGTH * distinct {
            Trend::RisingInRuns
        } else {
            Trend::Rising
        })
    }
}
