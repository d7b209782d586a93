//! Draws calls for templates whose values are unknown, with arguments from the sample's rows.
//!
//! Counters such as `pg_stat_statements` say how often a template ran, but not with which values.
//! Arbitrary values would match no rows, so each call picks a row for every table reference and
//! takes its arguments from there. An INSERT gets a newly generated row.
//!
//! For example, for `orders JOIN customers ON customer_id = customers.id WHERE orders.id = $1`, the
//! binder picks an order, uses its ID as `$1`, and then picks the customer of that order. A
//! parameter that belongs to no column, such as a LIMIT, gets a fallback from `parameters`.
//!
//! The crate's documentation defines templates, shapes, accesses and classes.

use super::parameters::{ARRAY_LENGTH, Parameter, array, parameters};
use super::sample::{RowPosition, SampledCall};
use super::scope::Scope;
use crate::access::{Access, Binding, ColumnId, Equality, Operation, Shape};
use crate::model::Call;
use alloc::collections::BTreeMap;
use alloc::{string::String, vec, vec::Vec};
use shardlab_lab_sql::parts::shape::literal;
use shardlab_sql::Value;
use shardlab_sql_datagen::population::{PartialRow, State};
use shardlab_sql_datagen::{Population, to_cell};

/// The mean number of calls per template, unless the total would exceed `MAX_CALLS`.
const CALLS_PER_TEMPLATE: usize = 120;
const MAX_CALLS: usize = 2_000;
/// A longer argument of an example is not used, because every call would hold a copy of it.
const MAX_EXAMPLE_BYTES: usize = 8 << 10;

/// A call with the values that decide its place in the workload.
struct DrawnCall {
    deletes: bool,
    shuffle_key: u64,
    call: SampledCall,
}

/// Draws at most `limit` calls in random order, each as a transaction of its own.
///
/// Each template gets its share of the calls to within one call, because the running total is
/// rounded and not each share. Templates that deserve 1.4, 1.4 and 1.2 calls reach totals of 1.4,
/// 2.8 and 4, which round to 1, 3 and 4. They get 1, 2 and 1 calls.
pub(super) fn draw(
    scope: &Scope<'_>,
    population: &mut Population<'_>,
    limit: usize,
) -> Vec<Vec<SampledCall>> {
    // Some counters come with an example call, whose arguments make the best fallbacks.
    let examples = scope.advisor.input.workload.sample.iter().flatten();
    let examples: BTreeMap<_, _> = examples.map(|call| (call.template, &call.arguments)).collect();
    let count = (scope.templates.len() * CALLS_PER_TEMPLATE).min(limit).min(MAX_CALLS);
    let total: f64 = scope.templates.keys().map(|template| scope.calls(*template) as f64).sum();
    let mut calls = Vec::new();
    // The number of calls that the templates so far deserve. Starting at one half rounds it.
    let mut due = 0.5;
    for (&template, shape) in &scope.templates {
        due += scope.calls(template) as f64 / total * count as f64;
        if calls.len() >= due as usize {
            continue;
        }
        let mut parameters = parameters(scope.sql(template), &mut population.values);
        let example = examples.get(&template).copied().into_iter().flatten();
        for (parameter, literal) in parameters.iter_mut().zip(example) {
            if !parameter.is_array && literal.len() <= MAX_EXAMPLE_BYTES {
                parameter.fallback.clone_from(literal);
            }
        }
        let deletes = shape.accesses.iter().any(|access| access.operation == Operation::Delete);
        while calls.len() < due as usize {
            let shuffle_key = population.rng.next_u64();
            let call = Binder::bind(population, template, shape, &parameters);
            calls.push(DrawnCall { deletes, shuffle_key, call });
        }
    }
    // Deletes run last, so that the other calls find their rows.
    calls.sort_by_key(|drawn| (drawn.deletes, drawn.shuffle_key));
    calls.into_iter().map(|drawn| vec![drawn.call]).collect()
}

/// Chooses the arguments of one call.
struct Binder<'b, 'a> {
    population: &'b mut Population<'a>,
    shape: &'b Shape,
    /// The values chosen so far, by parameter.
    arguments: BTreeMap<usize, Value>,
    /// The value of each class of equated columns, so that joins find rows.
    classes: BTreeMap<usize, Value>,
    /// The first row chosen from each table.
    rows: BTreeMap<usize, usize>,
    sampled: SampledCall,
}

impl<'b, 'a> Binder<'b, 'a> {
    fn bind(
        population: &'b mut Population<'a>,
        template: usize,
        shape: &'b Shape,
        parameters: &[Parameter],
    ) -> SampledCall {
        // Each call is a transaction of its own, so it must not inherit the previous one's parents.
        population.recent.clear();
        let mut binder = Self {
            population,
            shape,
            arguments: BTreeMap::new(),
            classes: BTreeMap::new(),
            rows: BTreeMap::new(),
            sampled: SampledCall::default(),
        };
        for access in &shape.accesses {
            binder.bind_access(access);
        }
        let arguments = parameters.iter().enumerate();
        let arguments = arguments.map(|(position, parameter)| binder.argument(position, parameter));
        SampledCall { call: Call { template, arguments: arguments.collect() }, ..binder.sampled }
    }

    /// The literal for a parameter, once all accesses have their rows.
    fn argument(&mut self, position: usize, parameter: &Parameter) -> String {
        // A NULL would match no row, and an array parameter cannot take a column's single value.
        let fits =
            |value: &Value| !value.is_null() && (!parameter.is_array || value.as_array().is_some());
        match self.arguments.remove(&position).or_else(|| self.column_value(position)) {
            // In `id::text = $1`, the column's number must be written as text.
            Some(value) if parameter.is_text && fits(&value) => {
                literal(&Value::Text(to_cell(&value).unwrap_or_default().into()))
            }
            Some(value) if fits(&value) => literal(&value),
            _ => parameter.fallback.clone(),
        }
    }

    /// Picks as many rows as the access names, and gives their values to its parameters. A
    /// parameter keeps the first value that it gets.
    fn bind_access(&mut self, access: &Access) {
        let lengths =
            access.equalities.iter().map(|equality| match &self.shape.classes[equality.class] {
                Binding::List(list) => list.len(),
                Binding::Array(_) => ARRAY_LENGTH,
                _ => 1,
            });
        let row_count = lengths.max().unwrap_or(1);
        let rows: Vec<_> = (0..row_count).filter_map(|_| self.next_row(access)).collect();
        if rows.is_empty() {
            return;
        }
        let stored = &self.population.tables[access.table].rows.values;
        for &Equality { column, class } in &access.equalities {
            let values = rows.iter().map(|row| stored[*row][column].clone());
            let bound: Vec<_> = match &self.shape.classes[class] {
                Binding::Parameter(parameter) => [parameter].into_iter().zip(values).collect(),
                Binding::List(list) => list.iter().zip(values).collect(),
                Binding::Array(parameter) => vec![(parameter, array(values.collect()))],
                _ => Vec::new(),
            };
            for (parameter, value) in bound {
                self.arguments.entry(*parameter).or_insert(value);
            }
        }
    }

    /// Picks or, for an INSERT, generates a row that agrees with the values chosen so far. Falls
    /// back to any loaded row.
    fn next_row(&mut self, access: &Access) -> Option<usize> {
        let table = access.table;
        let population = &mut *self.population;
        let mut known = PartialRow::new();
        for &Equality { column, class } in &access.equalities {
            if let Some(chosen) = self.classes.get(&class)
                && let Some(value) = population.cast(table, column, chosen)
            {
                known.insert(column, value);
            }
        }
        let is_insert = access.operation == Operation::Insert;
        let mut new_row = None;
        if is_insert {
            new_row = population.add(table, &known, State::Inserted);
            // The INSERT may hit an existing key if no new row could be generated, or if a second
            // access suggests that its values come from a query and not from the new row.
            self.sampled.may_conflict |= new_row.is_none() || self.shape.accesses.len() > 1;
        }
        let draw = population.rng.next_u64();
        let rows = &mut population.tables[table].rows;
        let row = new_row
            .or_else(|| rows.choose(&known, draw))
            .or_else(|| rows.choose(&PartialRow::new(), draw))?;

        // Later accesses and arguments must agree with this row.
        if is_insert {
            self.sampled.inserted.push(RowPosition { table, row });
        }
        self.rows.entry(table).or_insert(row);
        for &Equality { column, class } in &access.equalities {
            // Each row of a list needs a different value, and a constant's value is not ours to
            // choose, so only the other classes are fixed.
            if matches!(self.shape.classes[class], Binding::Free | Binding::Parameter(_)) {
                self.classes.entry(class).or_insert_with(|| rows.values[row][column].clone());
            }
        }
        Some(row)
    }

    /// A value for a range or an assignment. It comes from another row, so that an update changes
    /// the column, unless that could duplicate a key.
    fn column_value(&mut self, parameter: usize) -> Option<Value> {
        let ColumnId { table, column } = (*self.shape.parameters.get(parameter)?)?;
        let state = &mut self.population.tables[table];
        let is_in_unique_key = state.unique_keys.iter().any(|key| key.contains(&column));
        let row = if is_in_unique_key {
            *self.rows.get(&table)?
        } else {
            state.rows.choose(&PartialRow::new(), self.population.rng.next_u64())?
        };
        Some(state.rows.values[row][column].clone())
    }
}
