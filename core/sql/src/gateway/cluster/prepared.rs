//! Prepared point lookups for the in-process `Cluster`. Like Citus's fast path, they skip the
//! planner: the parameter selects the shard and probes an index there. If the column is not the
//! shard key, every shard's index is probed. The statements of SQL's PREPARE are in
//! `connections::prepared_statement`.
//!
//! For example, if `users` is sharded by `id` over eight shards, a lookup by `id` probes one index.
//! A lookup by `team_id`, an integer column with a local index, probes eight.

use super::DEFAULT_SESSION;
use crate::gateway::queries::plan_cache::PointLookup;
use crate::gateway::{Cluster, PreparedStatement};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_query::storage::{ColumnMask, ShardingRule};
use shardlab_sql_syntax::ast::{ExprKind, SelectItem};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// A query with one integer parameter, `$1`.
#[derive(Clone, Debug)]
pub struct PreparedQuery {
    statement: PreparedStatement,
    fast_path: Option<FastPath>,
}

/// The index and the columns that answer a point lookup without a plan.
#[derive(Clone, Debug)]
struct FastPath {
    /// Compared by pointer to detect schema changes.
    table: Rc<Table>,
    /// Position among the table's indexes.
    index_position: usize,
    /// Whether the parameter is the shard key.
    is_shard_key: bool,
    /// The positions of the table columns to return.
    projection: Vec<usize>,
    /// The same columns, as the set that must be decoded.
    needed: ColumnMask,
}

impl FastPath {
    /// `None` unless the lookup is on an integer column that leads a complete local index, and
    /// selects only plain columns.
    fn new(catalog: &Catalog, lookup: &PointLookup<'_>) -> Option<Self> {
        let table = catalog.tables.get(&lookup.table.text)?;
        let column = table.column_position(&lookup.column.text)?;
        // As in `FROM t AS u (a, b)`, which would change what the column names refer to.
        let has_column_aliases = !lookup.select.from[0].first.column_aliases.is_empty();
        if table.is_temporary || has_column_aliases || !table.columns[column].data_type.is_integer()
        {
            return None;
        }
        // An index with a backing table is global: its entries may be on another shard.
        let index_position = table.indexes.iter().position(|index| {
            index.columns.first() == Some(&column)
                && index.backing_table.is_none()
                && index.state.is_public()
                && index.predicate.is_none()
        })?;
        let mut projection = Vec::new();
        for item in &lookup.select.items {
            match item {
                // `*` without a table qualifier.
                SelectItem::Star(None, ..) => projection.extend(0..table.columns.len()),
                SelectItem::Star(..) => return None,
                SelectItem::Expr(expr, _) => {
                    let ExprKind::Column { table: None, name } = &expr.kind else { return None };
                    projection.push(table.column_position(&name.text)?);
                }
            }
        }
        let is_shard_key = table.sharding.columns == [column];
        let needed = projection.iter().copied().collect();
        Some(Self { table: Rc::clone(table), index_position, is_shard_key, projection, needed })
    }
}

impl Cluster {
    /// Prepares a query, which `execute` runs in session 0.
    pub fn prepare(&mut self, text: &str) -> SqlResult<PreparedQuery> {
        let statement = self.describe(DEFAULT_SESSION, text, /* declared */ &[])?;
        // Any value serves to find the form of the query.
        let Statement::Query(query) = statement.bind(&[Value::Integer(0)])? else {
            return Err(SqlError::new(
                SqlState::FeatureNotSupported,
                "only a single query can be prepared",
            ));
        };
        // A point lookup has only one operand that can be the parameter.
        let lookup = PointLookup::from_query(&query);
        let fast_path = lookup.and_then(|lookup| FastPath::new(&self.gateway.catalog, &lookup));
        Ok(PreparedQuery { statement, fast_path })
    }

    /// Runs a prepared query. Falls back to the planner inside a transaction block, if scatter is
    /// off, or if the schema has changed.
    pub fn execute(&mut self, prepared: &PreparedQuery, parameter: i64) -> SqlResult<Vec<Row>> {
        let (gateway, value) = (&self.gateway, Value::Integer(parameter));
        let session = gateway.sessions.get(&DEFAULT_SESSION);
        let needs_planner =
            session.is_some_and(|session| session.txn.in_block || session.options.rejects_scatter);
        let fast_path = prepared.fast_path.as_ref().filter(|fast_path| {
            let current = gateway.catalog.tables.get(&fast_path.table.name);
            !needs_planner && current.is_some_and(|table| Rc::ptr_eq(table, &fast_path.table))
        });
        let Some(FastPath { table, index_position, is_shard_key, projection, needed }) = fast_path
        else {
            return Ok(self.run_statement(prepared.statement.bind(&[value])?)?.rows);
        };
        let key = core::slice::from_ref(&value);
        let stores = match &table.sharding.rule {
            // Every shard has a full copy of a reference table.
            ShardingRule::Reference { .. } | ShardingRule::Unsharded => &self.shards[..1],
            rule if *is_shard_key => {
                let shard = rule.shard(key, gateway.settings.shards);
                &self.shards[shard..=shard]
            }
            _ => &self.shards[..gateway.settings.shards],
        };
        let (mut rows, mut buffer) = (Vec::new(), Vec::new());
        for partition in stores.iter().filter_map(|store| store.partition(&table.name)) {
            for (_, row) in partition.index_range(
                *index_position,
                key,
                /* low */ None,
                /* high */ None,
            )? {
                let row = row.read(*needed, &mut buffer).values;
                rows.push(projection.iter().map(|position| row[*position].clone()).collect());
            }
        }
        Ok(rows)
    }
}
