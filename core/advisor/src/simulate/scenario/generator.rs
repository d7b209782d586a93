//! The rows and queries of a scenario. Each is tried on an in-process cluster first.
//!
//! A scenario cannot look rows up, so related values must agree by construction. Row `i` of every
//! table holds value number `i` in each column, which makes it refer to row `i` of its parents. A
//! column that holds a tenant has value number `i % tenants + 1` instead.
//!
//! A query computes its arguments in the same way from the workload parameter `:row_no`. With 100
//! tenants, row 205 belongs to tenant 6, and a query for that row filters on tenant 6 and ID 205.

use crate::access::{Binding, Operation, Shape};
use crate::input::instantiate;
use crate::model::{Design, Kind};
use crate::simulate::arguments::{ARRAY_LENGTH, Parameter, parameters};
use crate::simulate::comma_separated;
use crate::simulate::database::{Database, insert_head};
use crate::simulate::rewrite::Rewrite;
use crate::simulate::scope::{Scope, positions, unique_keys};
use crate::simulate::skew::distinct_keys;
use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::{format, vec::Vec};
use shardlab_sql::quote_identifier;
use shardlab_sql_datagen::{Values, with_conflict_fallback};

pub(super) const ROWS: u64 = 300;
/// Workload parameters: the number of an existing row, and that of a new one.
pub(super) const ROW: &str = ":row_no";
pub(super) const NEW_ROW: &str = ":new_no";
const MAX_TENANTS: u64 = 100;
/// Separates the rows of one INSERT. Exceeds the number of requests in a scenario.
const NEW_ROW_STRIDE: usize = 2_000;
const MAX_QUERY_BYTES: usize = 6_000;
const MIN_HOT_SHARE: f64 = 0.1;

/// One statement of the scenario's workload, with its relative frequency.
pub(super) struct Query {
    pub(super) name: String,
    pub(super) sql: String,
    pub(super) weight: f64,
}

/// Fills a design's tables with computed rows, and writes queries that find those rows.
pub(super) struct Generator<'g> {
    scope: &'g Scope<'g>,
    design: &'g Design,
    pub(super) database: Database,
    values: Values,
    /// The number of distinct values, by table and column, for the columns that hold a tenant.
    /// Other columns follow the row number.
    tenants: BTreeMap<(usize, usize), u64>,
}

impl<'g> Generator<'g> {
    pub(super) fn new(scope: &'g Scope<'g>, design: &'g Design) -> Self {
        let database =
            Database::create(scope, design, scope.advisor.options.shards, &|_, _| ROWS as i64);
        let values = Values::new(database.cluster.clone());
        let mut generator = Self { scope, design, database, values, tenants: BTreeMap::new() };
        generator.find_tenants();
        scope.tables.iter().for_each(|table| generator.fill(*table));
        generator.values.cluster = generator.database.cluster.clone();
        generator
    }

    fn key(&self, table: usize) -> Vec<usize> {
        positions(&self.database.schema.tables[table], &self.design.tables[table].key)
    }

    /// Finds the columns that hold a tenant. A group has tenants if one of its tables can repeat a
    /// key, and columns that refer to a tenant column inherit its number of values.
    fn find_tenants(&mut self) {
        let distinct = distinct_keys(self.scope, self.design);
        let mut groups = BTreeMap::new();
        for &table in &self.scope.tables {
            if !unique_keys(self.scope.table(table)).contains(&self.key(table)) {
                let count = groups.entry(&self.design.tables[table].group).or_insert(None);
                *count = distinct[table].map(|it| (it as u64).clamp(1, MAX_TENANTS)).max(*count);
            }
        }
        for &table in &self.scope.tables {
            for link in &self.scope.links[table] {
                for (column, target) in link.columns.iter().zip(&link.parent_columns) {
                    let count = self.tenants.get(&(link.parent, *target)).copied();
                    self.tenants.extend(count.map(|it| ((table, *column), it)));
                }
            }
            if let Some(count) = groups.get(&self.design.tables[table].group) {
                let key = self.key(table).into_iter();
                self.tenants.extend(key.map(|it| ((table, it), count.unwrap_or(MAX_TENANTS))));
            }
            self.limit_to_tenants(table);
        }
    }

    /// In a table with one row per tenant, every column has only that many values.
    fn limit_to_tenants(&mut self, table: usize) {
        let definition = self.scope.table(table);
        let count = |key: &Vec<usize>| {
            key.iter().map(|it| self.tenants.get(&(table, *it)).copied()).min()?
        };
        if let Some(count) = unique_keys(definition).iter().find_map(count) {
            self.tenants.extend((0..definition.columns.len()).map(|it| ((table, it), count)));
        }
    }

    /// The share of requests to direct at one hot row, so that the largest tenant gets its
    /// estimated share. Returns `None` if uniform traffic comes close enough.
    pub(super) fn hot_share(&self) -> Option<f64> {
        let mut candidates = self.scope.advisor.ranking.candidates.iter();
        let share =
            candidates.find(|it| it.design == *self.design)?.estimated.largest_tenant_share?;
        let uniform = 1.0 / *self.tenants.values().min().unwrap_or(&ROWS) as f64;
        (share > MIN_HOT_SHARE.max(2.0 * uniform)).then(|| (share - uniform) / (1.0 - uniform))
    }

    /// SQL for a column's value in the row whose number is the SQL operand `row`.
    fn value(&mut self, table: usize, column: usize, row: &str) -> String {
        let tenant =
            self.tenants.get(&(table, column)).map(|count| format!("({row} % {count} + 1)"));
        let sql_type = &self.database.schema.tables[table].columns[column].sql_type;
        self.values.expression(sql_type, tenant.as_deref().unwrap_or(row))
    }

    /// The value for the row at `offset` in an INSERT. One column of each unique key is new.
    fn inserted_value(&mut self, table: usize, column: usize, offset: usize) -> String {
        let is_reference =
            |at: &usize| self.scope.links[table].iter().any(|it| it.columns.contains(at));
        let freedom = |at: &&usize| (!self.tenants.contains_key(&(table, **at)), !is_reference(at));
        let definition = self.scope.table(table);
        if !unique_keys(definition).iter().any(|it| it.iter().max_by_key(freedom) == Some(&column))
        {
            return self.value(table, column, ROW);
        }
        self.values.expression(
            &definition.columns[column].sql_type,
            &plus(NEW_ROW, offset * NEW_ROW_STRIDE),
        )
    }

    /// Inserts the rows of a table. A table whose rows are refused stays empty.
    fn fill(&mut self, table: usize) {
        let head = insert_head(&self.database.schema.tables[table]);
        let insert = head.series(&(1..=ROWS as i64), |column| self.value(table, column, "i"));
        for sql in with_conflict_fallback(insert) {
            if self.database.run(&sql).is_ok() {
                break;
            }
        }
    }

    /// The user's templates that run, most frequent first, weighted by their shares of all calls.
    pub(super) fn logged_queries(&mut self) -> Vec<Query> {
        let templates = self.scope.templates.iter();
        let mut queries: Vec<_> = templates.map(|(at, shape)| self.query(*at, shape)).collect();
        queries.retain(|it| self.runs(&it.sql));
        queries.sort_by(|a, b| b.weight.total_cmp(&a.weight));
        queries
    }

    fn query(&mut self, template: usize, shape: &Shape) -> Query {
        let (scope, design) = (self.scope, self.design);
        let parameters = parameters(scope.sql(template), &mut self.values);
        let arguments =
            parameters.into_iter().enumerate().map(|(at, it)| self.argument(shape, at, it));
        let sql = instantiate(scope.sql(template), &Vec::from_iter(arguments));
        let key = &mut |table: usize, offset: usize, name: &str| {
            let column = self.database.schema.tables[table].position(name).unwrap_or(0);
            self.inserted_value(table, column, offset)
        };
        Query {
            name: scope.table(shape.accesses[0].table).name.clone(),
            sql: Rewrite { scope, design, ignores_conflicts: true, key }.apply(template, sql),
            weight: scope.share([template].into_iter()),
        }
    }

    fn argument(&mut self, shape: &Shape, at: usize, parameter: Parameter) -> String {
        let Some(&Some((table, column))) = shape.parameters.get(at) else {
            return parameter.fallback;
        };
        let is_insert =
            shape.accesses.iter().any(|it| it.table == table && it.operation == Operation::Insert);
        let is_list =
            parameter.is_array && self.scope.table(table).columns[column].kind != Kind::Array;
        let mut value = |offset| match is_insert {
            true => self.inserted_value(table, column, offset),
            false => self.value(table, column, &plus(ROW, offset)),
        };
        if is_list {
            return format!("(array[{}])", comma_separated((0..ARRAY_LENGTH).map(value)));
        }
        let offset = shape.classes.iter().find_map(|class| match class {
            Binding::List(list) => list.iter().position(|it| *it == at),
            _ => None,
        });
        value(offset.unwrap_or(0))
    }

    /// One lookup per table by its shard key or primary key, for use if no template runs.
    pub(super) fn key_lookups(&mut self) -> Vec<Query> {
        let mut queries = Vec::new();
        for &table in &self.scope.tables {
            let definition = self.database.schema.tables[table].clone();
            let keys = [self.key(table), positions(&definition, definition.primary_key())];
            let Some(key) = keys.into_iter().find(|it| !it.is_empty()) else { continue };
            let term = |at: usize| {
                format!(
                    "{} = {}",
                    quote_identifier(&definition.columns[at].name),
                    self.value(table, at, ROW)
                )
            };
            let filter = Vec::from_iter(key.into_iter().map(term)).join(" and ");
            let sql =
                format!("select * from {} where {filter}", quote_identifier(&definition.name));
            queries.push(Query { name: definition.name, sql, weight: 1.0 });
        }
        queries.retain(|it| self.runs(&it.sql));
        queries
    }

    /// Whether a query fits a scenario, and succeeds for the first, middle and last row.
    fn runs(&mut self, sql: &str) -> bool {
        sql.len() <= MAX_QUERY_BYTES
            && super::fits_scenario(sql)
            && [1, ROWS / 2, ROWS].into_iter().zip(ROWS + 1..).all(|(row, new_row)| {
                let sql = sql.replace(ROW, &row.to_string()).replace(NEW_ROW, &new_row.to_string());
                self.values.cluster.clone().run(&sql).is_ok()
            })
    }
}

fn plus(operand: &str, offset: usize) -> String {
    if offset == 0 { operand.into() } else { format!("({operand} + {offset})") }
}
