//! Makes the rows and queries of a playground scenario.
//!
//! A scenario's workload can draw random numbers, but it cannot look rows up. Rows and queries must
//! therefore agree by construction, so every value is computed from a row number.
//! `shardlab_sql_datagen` supplies the SQL for "the `i`th value" of each type, such as the integer
//! `i` or a text made from it.
//!
//! Row `i` of every table holds the `i`th value in each column, and so refers to row `i` of its
//! parents. The exception is a *tenant column*, a shard key whose values many rows share. With `n`
//! tenants, it holds value number `i % n + 1`.
//!
//! A query computes its arguments in the same way from the workload parameter `:row_no`. With 100
//! tenants, row 205 belongs to tenant 6, and a query for that row filters on tenant 6 and ID 205.
//!
//! Every statement is first tried on an in-process cluster, and is left out if it fails. The
//! crate's documentation defines co-location groups.

use crate::access::{Access, Binding, ColumnId, Operation, Shape};
use crate::input::instantiate;
use crate::model::{Design, Kind};
use crate::simulate::comma_separated;
use crate::simulate::database::{Database, UsedIds, insert_head};
use crate::simulate::parameters::{ARRAY_LENGTH, Parameter, parameters};
use crate::simulate::rewrite::Rewrite;
use crate::simulate::scope::{Scope, positions, unique_keys};
use crate::simulate::skew::distinct_keys;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::{format, vec, vec::Vec};
use shardlab_sql::parse::replace_tokens;
use shardlab_sql::quote_identifier;
use shardlab_sql_datagen::{Values, with_conflict_fallback};

/// The number of rows in each table.
pub(super) const ROWS: u64 = 300;
/// Workload parameters: the number of an existing row, and that of a new one.
pub(super) const ROW: &str = ":row_no";
pub(super) const NEW_ROW: &str = ":new_no";
const MAX_TENANTS: u64 = 100;
/// The rows of one INSERT get numbers that are this far apart. After this many requests a number
/// can recur, which is harmless because every INSERT has a conflict clause.
const NEW_ROW_STRIDE: usize = 2_000;
const MAX_QUERY_BYTES: usize = 6_000;
/// A tenant is hot if it has more than this share of the traffic, and more than `MIN_HOT_FACTOR`
/// times the share that uniform traffic would give it.
const MIN_HOT_SHARE: f64 = 0.1;
const MIN_HOT_FACTOR: f64 = 2.0;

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
    /// By table, the columns that hold a tenant, each with its number of distinct values. Other
    /// columns follow the row number.
    tenants: Vec<BTreeMap<usize, u64>>,
}

impl<'g> Generator<'g> {
    pub(super) fn new(scope: &'g Scope<'g>, design: &'g Design) -> Self {
        let used_ids = UsedIds::UpTo(ROWS as i64);
        let database = Database::create(scope, design, scope.advisor.options.shards, used_ids);
        let values = Values::new(database.cluster.clone());
        let tenants = vec![BTreeMap::new(); design.tables.len()];
        let mut generator = Self { scope, design, database, values, tenants };
        generator.find_tenants();
        for &table in &scope.tables {
            generator.fill(table);
        }
        // Queries are tried on the filled tables.
        generator.values.cluster = generator.database.cluster.clone();
        generator
    }

    /// The columns of a table's shard key.
    fn key(&self, table: usize) -> Vec<usize> {
        positions(&self.database.schema.tables[table], &self.design.tables[table].key)
    }

    /// Finds the columns that hold a tenant. A group has tenants if one of its tables can repeat a
    /// key, and columns that refer to a tenant column inherit its number of values.
    fn find_tenants(&mut self) {
        let distinct = distinct_keys(self.scope, self.design);
        // The groups that have tenants, with their numbers if statistics give them.
        let mut groups: BTreeMap<&String, Option<u64>> = BTreeMap::new();
        for &table in &self.scope.tables {
            let key = self.key(table);
            let is_key_unique = unique_keys(self.scope.table(table))
                .iter()
                .any(|unique| unique.iter().all(|column| key.contains(column)));
            if !is_key_unique {
                let table_count = distinct[table].map(|keys| (keys as u64).clamp(1, MAX_TENANTS));
                let group_count = groups.entry(&self.design.tables[table].group).or_default();
                *group_count = table_count.max(*group_count);
            }
        }
        // Parents come before their children, so one pass carries the counts down the links.
        for &table in &self.scope.tables {
            for link in &self.scope.links[table] {
                for (&column, target) in link.columns.iter().zip(&link.parent_columns) {
                    if let Some(&count) = self.tenants[link.parent].get(target) {
                        self.tenants[table].insert(column, count);
                    }
                }
            }
            if let Some(count) = groups.get(&self.design.tables[table].group) {
                for column in self.key(table) {
                    self.tenants[table].insert(column, count.unwrap_or(MAX_TENANTS));
                }
            }
            self.limit_to_tenants(table);
        }
    }

    /// A table has one row per tenant if a unique key holds only tenants. Every column then has
    /// only that many values.
    fn limit_to_tenants(&mut self, table: usize) {
        let definition = self.scope.table(table);
        let tenants = &mut self.tenants[table];
        let tenant_count = |key: &Vec<usize>| {
            let counts: Option<Vec<u64>> =
                key.iter().map(|column| tenants.get(column).copied()).collect();
            counts?.into_iter().min()
        };
        if let Some(count) = unique_keys(definition).iter().find_map(tenant_count) {
            tenants.extend((0..definition.columns.len()).map(|column| (column, count)));
        }
    }

    /// The share of requests to direct at one hot row, so that the largest tenant gets its
    /// estimated share. Returns `None` if uniform traffic comes close enough.
    pub(super) fn hot_share(&self) -> Option<f64> {
        let mut candidates = self.scope.advisor.ranking.candidates.iter();
        let candidate = candidates.find(|candidate| candidate.design == *self.design)?;
        let share = candidate.estimated.largest_tenant_share?;
        let fewest_tenants = self.tenants.iter().flat_map(BTreeMap::values).min().unwrap_or(&ROWS);
        let uniform = 1.0 / *fewest_tenants as f64;
        let is_hot = share > MIN_HOT_SHARE.max(MIN_HOT_FACTOR * uniform);
        // The tenant also gets its part of the rest: share = hot + (1 - hot) * uniform.
        is_hot.then(|| (share - uniform) / (1.0 - uniform))
    }

    /// SQL for a column's value in the row whose number is the SQL operand `row`.
    fn value(&mut self, table: usize, column: usize, row: &str) -> String {
        let tenant = self.tenants[table].get(&column).map(|count| format!("({row} % {count} + 1)"));
        let sql_type = &self.database.schema.tables[table].columns[column].sql_type;
        self.values.expression(sql_type, tenant.as_deref().unwrap_or(row))
    }

    /// SQL for a column's value in the row at `offset` in an INSERT. The row repeats an existing
    /// one, so that its parents exist, except for one new value in each unique key.
    fn inserted_value(&mut self, table: usize, column: usize, offset: usize) -> String {
        let definition = self.scope.table(table);
        let is_new = unique_keys(definition)
            .iter()
            .any(|key| self.column_to_vary(table, key) == Some(column));
        if is_new {
            let number = plus(NEW_ROW, offset * NEW_ROW_STRIDE);
            self.values.expression(&definition.columns[column].sql_type, &number)
        } else {
            self.value(table, column, ROW)
        }
    }

    /// The column of a unique key that gets a new value in an inserted row. Where possible, it
    /// holds no tenant, and next best, it refers to no parent, since the new value would name one
    /// that does not exist. In `(tenant_id, order_id, line_number)`, it is `line_number`.
    fn column_to_vary(&self, table: usize, unique_key: &[usize]) -> Option<usize> {
        let links = &self.scope.links[table];
        unique_key.iter().copied().max_by_key(|column| {
            let is_tenant = self.tenants[table].contains_key(column);
            let is_reference = links.iter().any(|link| link.columns.contains(column));
            (!is_tenant, !is_reference)
        })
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
        let mut queries: Vec<_> =
            templates.map(|(template, shape)| self.query(*template, shape)).collect();
        queries.retain(|query| self.runs(&query.sql));
        queries.sort_by(|left, right| right.weight.total_cmp(&left.weight));
        queries
    }

    fn query(&mut self, template: usize, shape: &Shape) -> Query {
        let (scope, design) = (self.scope, self.design);
        let parameters = parameters(scope.sql(template), &mut self.values);
        let arguments = parameters
            .into_iter()
            .enumerate()
            .map(|(position, parameter)| self.argument(shape, position, parameter));
        // Without a space, the workload would take the `:b` of a slice `[a:b]` for a parameter.
        let sql =
            replace_tokens(scope.sql(template), |token| (token.text == ":").then(|| ": ".into()));
        let sql = instantiate(&sql, &Vec::from_iter(arguments));
        let key = &mut |table: usize, offset: usize, name: &str| {
            let column = self.database.schema.tables[table].position(name).unwrap_or(0);
            self.inserted_value(table, column, offset)
        };
        Query {
            name: scope.table(shape.accesses[0].table).name.clone(),
            sql: Rewrite { scope, design, ignores_conflicts: true, key, changes: BTreeSet::new() }
                .apply(template, sql),
            weight: scope.share([template].into_iter()),
        }
    }

    /// SQL for the parameter at `position`. The members of a list or an array name different rows.
    fn argument(&mut self, shape: &Shape, position: usize, parameter: Parameter) -> String {
        let Some(&Some(ColumnId { table, column })) = shape.parameters.get(position) else {
            return parameter.fallback;
        };
        let accesses = shape.accesses.iter().filter(|access| access.table == table);
        let (inserts, others): (Vec<&Access>, Vec<&Access>) =
            accesses.partition(|access| access.operation == Operation::Insert);
        let inserted_offset = offset_among_values(shape, &inserts, column, position);
        // The filter of `INSERT INTO t SELECT … FROM t WHERE id = $1` must name an existing row.
        let only_filters = inserted_offset.is_none()
            && offset_among_values(shape, &others, column, position).is_some();
        let is_insert = !inserts.is_empty() && !only_filters;
        // An array parameter lists several values, as in `id = ANY ($1)`, unless the column itself
        // holds arrays.
        let is_list =
            parameter.is_array && self.scope.table(table).columns[column].kind != Kind::Array;
        let lists_tenants = self.tenants[table].contains_key(&column);
        let stride = if lists_tenants { 1 } else { self.list_stride(shape) };
        let mut value = |offset| {
            if is_insert {
                self.inserted_value(table, column, offset)
            } else {
                self.value(table, column, &listed_row(offset, stride))
            }
        };
        if is_list {
            return format!("(array[{}])", comma_separated((0..ARRAY_LENGTH).map(value)));
        }
        let offset = shape.classes.iter().find_map(|class| match class {
            Binding::List(list) => list.iter().position(|member| *member == position),
            _ => None,
        });
        value(inserted_offset.or(offset).unwrap_or(0))
    }

    /// The least distance between rows that agree in every tenant column that a query fixes. With
    /// 100 tenants, `tenant_id = $1 AND id IN ($2, $3)` must name rows such as 5 and 105.
    fn list_stride(&self, shape: &Shape) -> u64 {
        let mut counts = Vec::new();
        for access in shape.accesses.iter().filter(|access| access.operation != Operation::Insert) {
            for (&column, &count) in &self.tenants[access.table] {
                if shape.binding(access, column).is_one_value() {
                    counts.push(count);
                }
            }
        }
        (1..ROWS).find(|stride| counts.iter().all(|count| stride % count == 0)).unwrap_or(ROWS)
    }

    /// One lookup per table by its shard key or primary key, for use if no template runs.
    pub(super) fn key_lookups(&mut self) -> Vec<Query> {
        let mut queries = Vec::new();
        for &table in &self.scope.tables {
            let definition = self.database.schema.tables[table].clone();
            let keys = [self.key(table), positions(&definition, definition.primary_key())];
            let Some(key) = keys.into_iter().find(|key| !key.is_empty()) else { continue };
            let term = |column: usize| {
                let name = quote_identifier(&definition.columns[column].name);
                format!("{name} = {}", self.value(table, column, ROW))
            };
            let filter = Vec::from_iter(key.into_iter().map(term)).join(" and ");
            let sql =
                format!("select * from {} where {filter}", quote_identifier(&definition.name));
            queries.push(Query { name: definition.name, sql, weight: 1.0 });
        }
        queries.retain(|query| self.runs(&query.sql));
        queries
    }

    /// Whether a query fits a scenario, and succeeds for the first, middle and last row.
    fn runs(&mut self, sql: &str) -> bool {
        if sql.len() > MAX_QUERY_BYTES || !super::fits_scenario(sql) {
            return false;
        }
        let new_rows = ROWS + 1..;
        [1, ROWS / 2, ROWS].into_iter().zip(new_rows).all(|(row, new_row)| {
            let sql = sql.replace(ROW, &row.to_string()).replace(NEW_ROW, &new_row.to_string());
            // A copy keeps one query from changing the rows of the next.
            self.values.cluster.clone().run(&sql).is_ok()
        })
    }
}

/// The place of `parameter` among all parameters that the accesses equate with `column`.
fn offset_among_values(
    shape: &Shape,
    accesses: &[&Access],
    column: usize,
    parameter: usize,
) -> Option<usize> {
    let mut values = accesses.iter().flat_map(|access| match shape.binding(access, column) {
        Binding::Parameter(position) | Binding::Array(position) => core::slice::from_ref(position),
        Binding::List(list) => list.as_slice(),
        Binding::Free | Binding::Constant | Binding::Computed(_) => &[],
    });
    values.position(|&value| value == parameter)
}

/// SQL for the number of the row at `offset` in a list. The numbers wrap around at a multiple of
/// `stride`, so that the row exists and keeps its tenant.
fn listed_row(offset: usize, stride: u64) -> String {
    if offset == 0 {
        return ROW.into();
    }
    let (distance, period) = (offset as u64 * stride, ROWS - ROWS % stride);
    format!("(({ROW} + {}) % {period} + 1)", distance - 1)
}

/// SQL for `operand + offset`.
fn plus(operand: &str, offset: usize) -> String {
    if offset == 0 { operand.into() } else { format!("({operand} + {offset})") }
}
