//! Describes the engine's catalog to the routing analysis, as a schema and a layout.
//!
//! The analysis knows fewer kinds of sharding than the engine, because it asks only which
//! conditions narrow the shards. For example, a hash, a ring and a list all need a value for the
//! key, whereas ranges can also use bounds. Tables with equal rules are co-located.
//!
//! A partition appears as a further table with the definition of its root, since a statement may
//! name it and its rows are sharded like the root's.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_routing::shape::Operation;
use shardlab_routing::{
    self as routing, Abilities, ColumnDefault, Router, Schema, Shape, TableLayout,
};
use shardlab_sql_query::catalog::{Catalog, Column, Index, Table};
use shardlab_sql_query::constraints::references;
use shardlab_sql_query::executor::PhysicalExpr;
use shardlab_sql_query::storage::ShardingRule;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::statement::{CreateView, IndexScope};
use shardlab_sql_value::Value;
use shardlab_sql_value::error::Span;

/// One version of the catalog, in the terms of the analysis.
#[derive(Debug)]
pub(crate) struct Design {
    catalog: Rc<Catalog>,
    pub(super) schema: Schema,
    /// The layout for statements that write or lock. They neither consult nor maintain an
    /// asynchronous index.
    layout: Vec<TableLayout>,
    /// The layout for plain queries, which has the asynchronous indexes too.
    query_layout: Vec<TableLayout>,
}

/// A table, or one of its partitions.
struct Relation<'c> {
    name: &'c String,
    table: &'c Table,
}

impl Design {
    pub(super) fn new(catalog: &Rc<Catalog>) -> Self {
        let relations = relations(catalog);
        let positions: BTreeMap<&String, usize> =
            relations.iter().map(|relation| relation.name).zip(0..).collect();
        let tables = relations.iter().map(|relation| describe_table(relation, &positions));
        let mut schema = Schema::new(tables.collect());
        for (name, view) in &catalog.views {
            schema.add_view(CreateView {
                name: Ident { text: name.clone(), span: Span::default() },
                if_not_exists: false,
                or_replace: false,
                is_temporary: view.temporary_id.is_some(),
                column_aliases: view.column_aliases.clone(),
                query: view.query.clone(),
            });
        }
        Self {
            catalog: Rc::clone(catalog),
            schema,
            layout: layouts(&relations, &[IndexScope::Global]),
            query_layout: layouts(&relations, &[IndexScope::Global, IndexScope::GlobalAsync]),
        }
    }

    pub(super) fn describes(&self, catalog: &Rc<Catalog>) -> bool {
        Rc::ptr_eq(&self.catalog, catalog)
    }

    pub(super) fn router(&self, shape: &Shape) -> Router<'_> {
        let is_plain_query = !shape.locks_rows
            && shape.accesses.iter().all(|access| access.operation == Operation::Read);
        let layout = if is_plain_query { &self.query_layout } else { &self.layout };
        Router { schema: &self.schema, layout, abilities: &Abilities::SHARDLAB }
    }
}

/// Each table, followed by its partitions.
fn relations(catalog: &Catalog) -> Vec<Relation<'_>> {
    let mut relations = Vec::new();
    for (name, table) in &catalog.tables {
        let names = [name].into_iter().chain(table.partitions.partitions.keys());
        relations.extend(names.map(|name| Relation { name, table }));
    }
    relations
}

/// The layout of each relation. Only indexes with one of `global_scopes` count as global.
fn layouts(relations: &[Relation<'_>], global_scopes: &[IndexScope]) -> Vec<TableLayout> {
    // The first table of each co-location group.
    let mut leaders: Vec<&Table> = Vec::new();
    let mut layouts = Vec::new();
    for &Relation { table, .. } in relations {
        if !table.sharding.rule.has_key() {
            let is_copied = table.is_reference();
            layouts.push(if is_copied { TableLayout::Reference } else { TableLayout::Unsharded });
            continue;
        }
        let group = leaders.iter().position(|leader| are_colocated(leader, table));
        let group = group.unwrap_or_else(|| {
            leaders.push(table);
            leaders.len() - 1
        });
        layouts.push(TableLayout::Sharded(describe_sharding(table, group, global_scopes)));
    }
    layouts
}

fn are_colocated(left: &Table, right: &Table) -> bool {
    left.sharding.rule == right.sharding.rule
        && left.sharding.columns.len() == right.sharding.columns.len()
}

fn describe_sharding(
    table: &Table,
    group: usize,
    global_scopes: &[IndexScope],
) -> routing::Sharding {
    let (first_rule, partition_columns) = match table.sharding.rule.declared() {
        ShardingRule::Subpartitioned(levels) => (&levels.outer, levels.outer_column_count),
        rule => (rule, 0),
    };
    let is_global =
        |index: &&Index| global_scopes.contains(&index.scope) && !index.columns.is_empty();
    let global_indexes = table.indexes.iter().filter(is_global);
    routing::Sharding {
        key: table.sharding.columns.clone(),
        group,
        is_ordered: matches!(first_rule, ShardingRule::Range(_)),
        partition_columns,
        is_backfilled: false,
        global_indexes: global_indexes.map(|index| index.columns.clone()).collect(),
    }
}

fn describe_table(relation: &Relation<'_>, positions: &BTreeMap<&String, usize>) -> routing::Table {
    let Relation { name, table } = *relation;
    let foreign_keys = table.foreign_keys.iter().filter_map(|key| {
        Some(routing::ForeignKey {
            columns: key.columns.clone(),
            parent: *positions.get(&key.referenced_table)?,
            parent_columns: key.referenced_columns.clone(),
            on_delete: key.on_delete,
            on_update: key.on_update,
            ..routing::ForeignKey::default()
        })
    });
    routing::Table {
        name: name.clone(),
        columns: table.columns.iter().map(|column| describe_column(table, column)).collect(),
        indexes: table.indexes.iter().map(|index| describe_index(table, index)).collect(),
        foreign_keys: foreign_keys.collect(),
    }
}

fn describe_column(table: &Table, column: &Column) -> routing::Column {
    let is_row_id = table.rowid_alias.is_some_and(|alias| table.columns[alias].name == column.name);
    let default = if let Some(expr) = &column.generated {
        let inputs = (0..table.columns.len()).filter(|&input| references(expr, input));
        ColumnDefault::Generated(inputs.collect())
    } else if column.has_volatile_default || is_row_id {
        ColumnDefault::NewValue
    } else if column.default.expr == PhysicalExpr::Literal(Value::Null) {
        ColumnDefault::Null
    } else {
        ColumnDefault::SameValue
    };
    routing::Column { name: column.name.clone(), data_type: Some(column.data_type), default }
}

fn describe_index(table: &Table, index: &Index) -> routing::Index {
    let all_columns = 0..table.columns.len();
    // An index such as `(tenant, lower(email))` is described by its plain columns. It is unique on
    // one shard if they include the shard key, but they do not identify a row.
    let columns: Vec<usize> = if index.is_stored_by_exprs() {
        all_columns.clone().filter(|&column| index.key_position(column).is_some()).collect()
    } else {
        index.columns.clone()
    };
    let is_other = |column: &usize| index.references_column(*column) && !columns.contains(column);
    routing::Index {
        name: index.name.clone(),
        other_columns: all_columns.filter(is_other).collect(),
        columns,
        is_unique: index.unique,
        is_global: index.scope != IndexScope::Local,
        // An index that is still being built lacks some rows, too.
        is_partial: index.predicate.is_some()
            || !index.state.is_public()
            || (index.unique && !index.key_exprs.is_empty()),
    }
}
