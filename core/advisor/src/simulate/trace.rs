//! Samples a log, and derives rows from the values in its statements.
//!
//! A logged call names real values, which a small generated table would rarely contain. The rows
//! are therefore made to fit the calls: `WHERE id = 4711` adds a row with that ID. If the sample
//! also inserts row 4711, the row is only reserved and not loaded, so that the INSERT does not fail
//! on a duplicate key.

use super::rewrite::is_upsert;
use super::sample::{Limits, SampledCall};
use super::scope::Scope;
use crate::access::{Access, Binding, Operation, Shape};
use crate::model::Call;
use alloc::collections::BTreeMap;
use alloc::{string::String, vec, vec::Vec};
use core::mem::swap;
use shardlab_base::Rng;
use shardlab_sql::Value;
use shardlab_sql::value::{Array, Type};
use shardlab_sql_datagen::population::{PartialRow, Population, State};

const MAX_TRANSACTION_CALLS: usize = 500;
const MAX_ROWS_PER_READ: usize = 8;
const MAX_ROWS_PER_INSERT: usize = 200;

/// Draws about `limits.calls` calls of the templates in scope, uniformly and in log order.
pub(super) fn draw(scope: &Scope<'_>, limits: Limits) -> Vec<Vec<SampledCall>> {
    let log = &scope.advisor.input.workload.sample;
    let in_scope = |call: &&Call| scope.templates.contains_key(&call.template);
    let total = log.iter().flatten().filter(in_scope).count() as u64;
    let length = if limits.has_transactions { MAX_TRANSACTION_CALLS } else { 1 };
    let mut rng = Rng::derive(0, 1);
    let sampled = |call: &Call| SampledCall { call: call.clone(), ..SampledCall::default() };
    log.iter()
        .flat_map(|it| it.chunks(length))
        .filter(|_| rng.below(total) < limits.calls as u64)
        .map(|calls| Vec::from_iter(calls.iter().filter(in_scope).map(sampled)))
        .filter(|calls| !calls.is_empty())
        .collect()
}

/// Adds the rows that the calls ask for. Inserts come first and parents before children, so that
/// no row is loaded that the log itself creates.
pub(super) fn add_rows(
    scope: &Scope<'_>,
    population: &mut Population<'_>,
    transactions: &mut [Vec<SampledCall>],
) {
    let ranks: BTreeMap<usize, usize> = scope.tables.iter().copied().zip(0..).collect();
    let mut steps = Vec::new();
    for (transaction, calls) in transactions.iter().enumerate() {
        for (position, SampledCall { call, .. }) in calls.iter().enumerate() {
            for access in &scope.templates[&call.template].accesses {
                let creates =
                    access.operation == Operation::Insert && !is_upsert(scope.sql(call.template));
                steps.push((creates, access, transaction, position));
            }
        }
    }
    steps.sort_by_key(|(creates, access, ..)| (!creates, ranks[&access.table]));
    // The steps interleave the transactions, so each keeps its own recently used rows.
    let mut recent = vec![BTreeMap::new(); transactions.len()];
    for (creates, access, transaction, position) in steps {
        let sampled = &mut transactions[transaction][position];
        let shape = scope.templates[&sampled.call.template];
        swap(&mut population.recent, &mut recent[transaction]);
        for known in named_rows(population, shape, access, &sampled.call.arguments) {
            add_row(population, access, &known, creates, sampled);
        }
        swap(&mut population.recent, &mut recent[transaction]);
    }
}

fn add_row(
    population: &mut Population<'_>,
    access: &Access,
    known: &PartialRow,
    creates: bool,
    sampled: &mut SampledCall,
) {
    let table = access.table;
    if creates {
        let existing = population.conflict(table, known);
        sampled.may_conflict |= existing.is_some();
        let row = existing.or_else(|| population.add(table, known, State::Inserted));
        sampled.inserted.extend(row.map(|it| (table, it)));
    } else if access.operation == Operation::Insert {
        sampled.inserted.extend(population.find_or_add(table, known).map(|it| (table, it)));
    } else if !known.is_empty()
        && population.find(table, known).is_none()
        && !population.is_full(table)
    {
        population.add(table, known, State::Loaded);
    }
}

/// The values that a call gives for each row of an access.
fn named_rows(
    population: &mut Population<'_>,
    shape: &Shape,
    access: &Access,
    arguments: &[String],
) -> Vec<PartialRow> {
    let mut columns = Vec::new();
    for &(column, class) in &access.equalities {
        let mut argument = |at: &usize| population.values.parse(arguments.get(*at)?);
        let values = match &shape.classes[class] {
            Binding::Parameter(at) => Vec::from_iter(argument(at)),
            Binding::List(list) => list.iter().filter_map(argument).collect(),
            Binding::Array(at) => argument(at).and_then(|it| elements(&it)).unwrap_or_default(),
            _ => Vec::new(),
        };
        columns.extend((!values.is_empty()).then_some((column, values)));
    }
    let limit =
        if access.operation == Operation::Insert { MAX_ROWS_PER_INSERT } else { MAX_ROWS_PER_READ };
    let count = columns.iter().map(|it| it.1.len()).max().unwrap_or(1).min(limit);
    let cell = |row: usize, (column, values): &(usize, Vec<Value>)| {
        Some((*column, population.cast(access.table, *column, &values[row % values.len()])?))
    };
    (0..count).map(|row| columns.iter().filter_map(|it| cell(row, it)).collect()).collect()
}

fn elements(value: &Value) -> Option<Vec<Value>> {
    match value {
        Value::Text(text) => Some(Array::parse(text, Type::Text).ok()?.elements),
        _ => Some(value.as_array()?.elements.clone()),
    }
}
