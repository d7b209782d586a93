//! Samples a query log, and creates the rows that the sampled calls expect to find.
//!
//! A logged call names real values, which a small generated table would rarely contain. The rows
//! are therefore made to fit the calls: `WHERE id = 4711` adds a row with that ID to the population
//! (see `sample`).
//!
//! If the sample also inserts row 4711, loading the row would make that INSERT fail on a duplicate
//! key. The INSERTs are therefore handled before all other calls, and they only *reserve* their
//! rows. A reserved row is known to the population but is not loaded. The read of 4711 then sees
//! that its row is accounted for, and adds nothing.
//!
//! The crate's documentation defines templates, shapes, accesses and classes.

use super::rewrite::is_upsert;
use super::sample::{Limits, RowPosition, SampledCall};
use super::scope::Scope;
use crate::access::{Access, Binding, Equality, Operation, Shape};
use crate::model::{Call, Table};
use alloc::collections::BTreeMap;
use alloc::{string::String, vec, vec::Vec};
use core::mem::swap;
use shardlab_base::Rng;
use shardlab_sql::Value;
use shardlab_sql::value::{Array, Type};
use shardlab_sql_datagen::population::{PartialRow, Population, State};

/// A longer transaction, such as a batch job, is sampled in pieces of this many calls.
const MAX_TRANSACTION_CALLS: usize = 500;
/// The most rows that are added for one IN list or array.
const MAX_ROWS_PER_READ: usize = 8;
/// Further rows of an INSERT are not reserved, so the replay may find their keys taken.
const MAX_ROWS_PER_INSERT: usize = 200;

/// Draws about `limits.calls` calls of the templates in scope, uniformly and in the log's order.
pub(super) fn draw(scope: &Scope<'_>, log: &[Vec<Call>], limits: Limits) -> Vec<Vec<SampledCall>> {
    let in_scope = |call: &&Call| scope.templates.contains_key(&call.template);
    let total = log.iter().flatten().filter(in_scope).count() as u64;
    // The population's generator is stream 0 of the same fixed seed.
    let mut rng = Rng::derive(0, 1);
    let sampled = |call: &Call| SampledCall { call: call.clone(), ..SampledCall::default() };
    let mut transactions = Vec::new();
    for piece in log.iter().flat_map(|transaction| transaction.chunks(MAX_TRANSACTION_CALLS)) {
        // A piece, and so each call in it, is kept with the probability `limits.calls / total`.
        let is_kept = rng.below(total) < limits.calls as u64;
        if is_kept && piece.iter().any(|call| in_scope(&call)) {
            transactions.push(piece.iter().filter(in_scope).map(sampled).collect());
        }
    }
    transactions
}

/// One access of a sampled call, whose rows have yet to be added.
struct Step<'s> {
    access: &'s Access,
    /// Whether the access is an INSERT that fails if its row exists, unlike an upsert.
    creates: bool,
    transaction: usize,
    /// The position of the call in its transaction.
    position: usize,
}

/// Adds the rows that the calls ask for. Inserts come first and parents before children, so that
/// no row is loaded that the log itself creates.
pub(super) fn add_rows(
    scope: &Scope<'_>,
    population: &mut Population<'_>,
    transactions: &mut [Vec<SampledCall>],
) {
    // The place of each table in the scope's order, in which parents precede their children.
    let ranks: BTreeMap<usize, usize> = scope.tables.iter().copied().zip(0..).collect();
    let mut steps = Vec::new();
    for (transaction, calls) in transactions.iter().enumerate() {
        for (position, SampledCall { call, .. }) in calls.iter().enumerate() {
            for access in &scope.templates[&call.template].accesses {
                let creates =
                    access.operation == Operation::Insert && !is_upsert(scope.sql(call.template));
                steps.push(Step { access, creates, transaction, position });
            }
        }
    }
    steps.sort_by_key(|step| (!step.creates, ranks[&step.access.table]));
    // A call may not name the parent of a new row. The population then takes the parent from
    // `population.recent`, which makes the rows of one transaction share their parents. The sorted
    // steps interleave the transactions, so each transaction keeps its own `recent`, and swaps it
    // in for the duration of a step.
    let mut recent = vec![BTreeMap::new(); transactions.len()];
    for step in steps {
        let sampled = &mut transactions[step.transaction][step.position];
        let shape = scope.templates[&sampled.call.template];
        swap(&mut population.recent, &mut recent[step.transaction]);
        for known in named_rows(population, shape, step.access, &sampled.call.arguments) {
            add_row(scope, population, &step, &known, sampled);
        }
        swap(&mut population.recent, &mut recent[step.transaction]);
    }
}

/// Reserves or loads the row with the `known` values, as the step requires.
fn add_row(
    scope: &Scope<'_>,
    population: &mut Population<'_>,
    step: &Step<'_>,
    known: &PartialRow,
    sampled: &mut SampledCall,
) {
    let table = step.access.table;
    let row_position = |row| RowPosition { table, row };
    if step.creates {
        let existing = population.conflict(table, known);
        sampled.may_conflict |= existing.is_some();
        let row = existing.or_else(|| population.add(table, known, State::Inserted));
        // A pseudonym may violate a CHECK constraint. The row's keys must still be reserved, or a
        // generated row could take them.
        let row = row.or_else(|| {
            population.add(table, &key_values(scope.table(table), known), State::Inserted)
        });
        sampled.inserted.extend(row.map(row_position));
    } else if step.access.operation == Operation::Insert {
        // An upsert succeeds whether or not its row is loaded.
        sampled.inserted.extend(population.find_or_add(table, known).map(row_position));
    } else {
        // A read, update or delete needs a loaded row, unless it names no values or some row, be
        // it loaded or inserted by the log, already has them.
        let lacks_row = !known.is_empty() && population.find(table, known).is_none();
        if lacks_row && !population.is_full(table) {
            population.add(table, known, State::Loaded);
        }
    }
}

/// The values of a row that belong to a unique key or a foreign key.
fn key_values(table: &Table, row: &PartialRow) -> PartialRow {
    let unique_keys =
        table.indexes.iter().filter(|index| index.is_unique).map(|index| &index.columns);
    let keys = unique_keys.chain(table.foreign_keys.iter().map(|key| &key.columns));
    let mut values = row.clone();
    values.retain(|&column, _| keys.clone().any(|key| key.contains(&table.columns[column].name)));
    values
}

/// The values that a call gives for each row of an access. Shorter lists repeat, so
/// `tenant = 1 AND id IN (5, 6)` names the rows (1, 5) and (1, 6).
fn named_rows(
    population: &mut Population<'_>,
    shape: &Shape,
    access: &Access,
    arguments: &[String],
) -> Vec<PartialRow> {
    let mut values_by_column = Vec::new();
    for &Equality { column, class } in &access.equalities {
        let mut argument = |parameter: &usize| population.values.parse(arguments.get(*parameter)?);
        // An unreadable item keeps its place, so that the lists of an INSERT stay aligned.
        let values: Vec<Option<Value>> = match &shape.classes[class] {
            Binding::Parameter(parameter) => vec![argument(parameter)],
            Binding::List(list) => list.iter().map(argument).collect(),
            Binding::Array(parameter) => {
                let items = argument(parameter).and_then(|array| elements(&array));
                items.into_iter().flatten().map(Some).collect()
            }
            _ => Vec::new(),
        };
        if values.iter().any(Option::is_some) {
            values_by_column.push((column, values));
        }
    }
    let limit =
        if access.operation == Operation::Insert { MAX_ROWS_PER_INSERT } else { MAX_ROWS_PER_READ };
    let longest = values_by_column.iter().map(|(_, values)| values.len()).max().unwrap_or(1);
    let mut rows = vec![PartialRow::new(); longest.min(limit)];
    for (column, values) in &values_by_column {
        for (row, value) in rows.iter_mut().zip(values.iter().cycle()) {
            if let Some(value) = value
                && let Some(value) = population.cast(access.table, *column, value)
            {
                row.insert(*column, value);
            }
        }
    }
    rows
}

/// The elements of an array, which a log usually gives as text such as `{1,2}`.
fn elements(value: &Value) -> Option<Vec<Value>> {
    match value {
        Value::Text(text) => Some(Array::parse(text, Type::Text).ok()?.elements),
        _ => Some(value.as_array()?.elements.clone()),
    }
}
