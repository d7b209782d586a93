//! Draws calls for templates whose values are unknown, with arguments from the sample's rows.
//!
//! Counters such as `pg_stat_statements` say how often a template ran, but not with which values.
//! Arbitrary values would match no rows, so each call picks a row for every table reference and
//! takes its arguments from there. An INSERT gets a newly generated row.
//!
//! For example, for `orders JOIN customers ON customer_id = customers.id WHERE orders.id = $1`, the
//! binder picks an order, uses its ID as `$1`, and then picks the customer of that order. A
//! parameter that belongs to no column, such as a LIMIT, gets a fallback that suits its context.

use super::sample::SampledCall;
use super::scope::Scope;
use crate::access::{Access, Binding, Operation, Shape};
use crate::model::Call;
use alloc::collections::BTreeMap;
use alloc::{string::String, vec, vec::Vec};
use shardlab_lab_sql::parts::shape::literal;
use shardlab_sql::value::{Array, Type};
use shardlab_sql::{Dialect, Value, parse::lexemes};
use shardlab_sql_datagen::population::{PartialRow, State};
use shardlab_sql_datagen::{Population, Values};

/// The assumed length of array arguments.
pub(super) const ARRAY_LENGTH: usize = 3;
const CALLS_PER_TEMPLATE: usize = 120;
const MAX_CALLS: usize = 2_000;

/// What a template's text and types reveal about one of its parameters.
pub(super) struct Parameter {
    pub(super) is_array: bool,
    /// A literal that suits the parameter's type and context.
    pub(super) fallback: String,
}

/// Describes the parameters of a template, starting with `$1`.
pub(super) fn parameters(sql: &str, values: &mut Values) -> Vec<Parameter> {
    let types =
        values.cluster.describe(0, sql, &[]).map(|it| it.parameter_types).unwrap_or_default();
    let lowercase = sql.to_ascii_lowercase();
    let tokens = lexemes(&lowercase, Dialect::Postgres).unwrap_or_default();
    let number = |token: &str| token.strip_prefix('$')?.parse::<u16>().ok()?.checked_sub(1);
    let contexts: BTreeMap<usize, &[&str]> = (0..tokens.len())
        .filter_map(|at| Some((number(tokens[at])?.into(), &tokens[..at])))
        .collect();
    let parameter = |at: usize| {
        let data_type = types.get(at).copied().flatten();
        let fallback = match (contexts.get(&at).copied().unwrap_or_default(), data_type) {
            ([.., "limit"], _) => "10".into(),
            ([.., "offset"], _) => "0".into(),
            ([.., "zone"], _) => "'UTC'".into(),
            ([.., "interval"], _) => "'1 day'".into(),
            ([.., "date" | "timestamp"], _) => "'2025-01-01'".into(),
            ([.., "date_trunc" | "date_part" | "extract", "("], _) => "'day'".into(),
            (_, Some(data_type)) => literal(&value_of_type(data_type, values)),
            (_, None) => if types.is_empty() { "'1'" } else { "1" }.into(),
        };
        Parameter { is_array: data_type.is_some_and(Type::is_array), fallback }
    };
    (0..contexts.last_key_value().map_or(0, |it| it.0 + 1)).map(parameter).collect()
}

fn value_of_type(data_type: Type, values: &mut Values) -> Value {
    let scalar = data_type.element().unwrap_or(data_type);
    let name = values.cluster.gateway().catalog().declared_type(scalar).sql_name();
    match data_type.is_array() {
        true => array((1..=ARRAY_LENGTH as u64).map(|it| values.nth(&name, it)).collect()),
        false => values.nth(&name, 1),
    }
}

fn array(elements: Vec<Value>) -> Value {
    Value::Array(Array::new(Type::Text, elements).into())
}

/// Draws calls, each as a transaction of its own. Systematic sampling gives each template its share
/// of the calls, to within one call.
pub(super) fn draw(
    scope: &Scope<'_>,
    population: &mut Population<'_>,
    limit: usize,
) -> Vec<Vec<SampledCall>> {
    let examples = scope.advisor.input.workload.sample.iter().flatten();
    let examples: BTreeMap<_, _> = examples.map(|it| (it.template, &it.arguments)).collect();
    let count = (scope.templates.len() * CALLS_PER_TEMPLATE).min(limit).min(MAX_CALLS);
    let total: f64 = scope.templates.keys().map(|it| scope.calls(*it) as f64).sum();
    let (mut calls, mut due) = (Vec::new(), 0.5);
    for (&template, shape) in &scope.templates {
        due += scope.calls(template) as f64 / total * count as f64;
        if calls.len() >= due as usize {
            continue;
        }
        let mut parameters = parameters(scope.sql(template), &mut population.values);
        let example = examples.get(&template).copied().into_iter().flatten();
        for (parameter, literal) in parameters.iter_mut().zip(example).filter(|it| !it.0.is_array) {
            parameter.fallback.clone_from(literal);
        }
        // Deletes run last, so that the other calls find their rows.
        let deletes = shape.accesses.iter().any(|it| it.operation == Operation::Delete);
        while calls.len() < due as usize {
            let order = (deletes, population.rng.next_u64());
            calls.push((order, Binder::bind(population, template, shape, &parameters)));
        }
    }
    calls.sort_by_key(|it| it.0);
    calls.into_iter().map(|it| vec![it.1]).collect()
}

/// Chooses the arguments of one call.
struct Binder<'b, 'a> {
    population: &'b mut Population<'a>,
    shape: &'b Shape,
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
        population.recent.clear();
        let (arguments, classes, rows, sampled) = Default::default();
        let mut binder = Self { population, shape, arguments, classes, rows, sampled };
        shape.accesses.iter().for_each(|access| binder.bind_access(access));
        let arguments = parameters.iter().enumerate().map(|(at, parameter)| {
            let value = binder.arguments.remove(&at).or_else(|| binder.column_value(at));
            let fits =
                |it: &Value| !it.is_null() && (!parameter.is_array || it.as_array().is_some());
            value.filter(fits).map_or_else(|| parameter.fallback.clone(), |it| literal(&it))
        });
        SampledCall { call: Call { template, arguments: arguments.collect() }, ..binder.sampled }
    }

    fn bind_access(&mut self, access: &Access) {
        let lengths = access.equalities.iter().map(|it| match &self.shape.classes[it.1] {
            Binding::List(list) => list.len(),
            Binding::Array(_) => ARRAY_LENGTH,
            _ => 1,
        });
        let rows: Vec<_> =
            (0..lengths.max().unwrap_or(1)).filter_map(|_| self.next_row(access)).collect();
        let stored = &self.population.tables[access.table].rows.values;
        for &(column, class) in access.equalities.iter().filter(|_| !rows.is_empty()) {
            let values = rows.iter().map(|it| stored[*it][column].clone());
            let bound: Vec<_> = match &self.shape.classes[class] {
                Binding::Parameter(at) => [at].into_iter().zip(values).collect(),
                Binding::List(list) => list.iter().zip(values).collect(),
                Binding::Array(at) => vec![(at, array(values.collect()))],
                _ => Vec::new(),
            };
            for (at, value) in bound {
                self.arguments.entry(*at).or_insert(value);
            }
        }
    }

    /// Picks or, for an INSERT, generates a row that agrees with the values chosen so far. Falls
    /// back to any loaded row.
    fn next_row(&mut self, access: &Access) -> Option<usize> {
        let (table, population) = (access.table, &mut *self.population);
        let known = access.equalities.iter().filter_map(|&(column, class)| {
            Some((column, population.cast(table, column, self.classes.get(&class)?)?))
        });
        let known: PartialRow = known.collect();
        let is_insert = access.operation == Operation::Insert;
        let new = is_insert.then(|| population.add(table, &known, State::Inserted)).flatten();
        self.sampled.may_conflict |= is_insert && (new.is_none() || self.shape.accesses.len() > 1);
        let (draw, rows) = (population.rng.next_u64(), &mut population.tables[table].rows);
        let row = new
            .or_else(|| rows.choose(&known, draw))
            .or_else(|| rows.choose(&PartialRow::new(), draw))?;
        self.sampled.inserted.extend(is_insert.then_some((table, row)));
        self.rows.entry(table).or_insert(row);
        for &(column, class) in &access.equalities {
            if matches!(self.shape.classes[class], Binding::Free | Binding::Parameter(_)) {
                self.classes.entry(class).or_insert_with(|| rows.values[row][column].clone());
            }
        }
        Some(row)
    }

    /// A value for a range or an assignment. It comes from another row, so that an update changes
    /// the column, unless that could duplicate a key.
    fn column_value(&mut self, parameter: usize) -> Option<Value> {
        let (table, column) = (*self.shape.parameters.get(parameter)?)?;
        let state = &mut self.population.tables[table];
        let row = match state.unique_keys.iter().any(|key| key.contains(&column)) {
            true => *self.rows.get(&table)?,
            false => state.rows.choose(&PartialRow::new(), self.population.rng.next_u64())?,
        };
        Some(state.rows.values[row][column].clone())
    }
}
