//! Describes the advisor's schemas and designs to the routing analysis.
//!
//! The advisor's model refers to tables and columns by name, because it is saved and shared. The
//! analysis refers to them by position. A saved model is untrusted, so a constraint with an unknown
//! name is left out, and a design with one is an error.

use crate::export::{Actions, kept_foreign_keys, migrated_schema};
use crate::model::{self, Design, Placement, Relation, TableDesign, Target};
use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use shardlab_routing::{
    Column, ForeignKey, Index, Route, Router, Schema, Shape, Sharding, Table, TableLayout,
};

/// A schema under one design on one target, ready to route statements.
#[derive(Clone, Debug)]
pub struct RoutedDesign {
    /// The schema with its backfilled keys. They are appended to their tables, so a shape that was
    /// found in the original schema is valid here too.
    pub schema: Schema,
    layouts: Vec<TableLayout>,
    target: Target,
}

impl RoutedDesign {
    /// Fails unless the design lists the schema's tables in the same order, with existing columns.
    pub fn new(original: &model::Schema, design: &Design, target: Target) -> Result<Self, String> {
        let names = design.tables.iter().map(|placed| &placed.table);
        if !names.eq(original.tables.iter().map(|table| &table.name)) {
            return Err("the design does not list the tables of its schema".into());
        }
        let migrated = migrated_schema(original, design);
        let mut groups = BTreeMap::new();
        let mut layouts = Vec::new();
        for (table, placed) in migrated.tables.iter().zip(&design.tables) {
            let next_group = groups.len();
            let group = *groups.entry(&placed.group).or_insert(next_group);
            layouts.push(layout(table, placed, group).ok_or_else(|| {
                format!("the design of `{}` needs columns that the table lacks", table.name)
            })?);
        }
        let kept = kept_foreign_keys(original, design, target);
        let schema = schema_with_actions(&migrated, |table, declared| {
            let is_same = |exported: &&Relation| {
                exported.parent == declared.parent && exported.columns.ends_with(&declared.columns)
            };
            kept[table].iter().find(is_same).map_or_default(Actions::of)
        });
        Ok(Self { schema, layouts, target })
    }

    /// The route of a template as it is written; `None` if it is not understood.
    #[must_use]
    pub fn route(&self, template: &str) -> Option<Route> {
        Some(self.route_of(&self.schema.analyze(template).ok()?))
    }

    pub(crate) fn route_of(&self, shape: &Shape) -> Route {
        let router = self.router();
        router.explain(shape, &router.plan(shape)).route
    }

    #[must_use]
    pub fn router(&self) -> Router<'_> {
        Router { schema: &self.schema, layout: &self.layouts, abilities: self.target.abilities() }
    }
}

/// The layout of one table; `None` if a column is unknown, or if a sharded table has no key.
fn layout(table: &model::Table, placed: &TableDesign, group: usize) -> Option<TableLayout> {
    Some(match placed.placement {
        Placement::Unsharded => TableLayout::Unsharded,
        Placement::Reference => TableLayout::Reference,
        Placement::Sharded | Placement::Backfill => {
            let indexed = positions(table, &placed.global_indexes)?;
            TableLayout::Sharded(Sharding {
                key: positions(table, &placed.key).filter(|key| !key.is_empty())?,
                group,
                is_ordered: false,
                partition_columns: 0,
                is_backfilled: placed.placement == Placement::Backfill,
                global_indexes: indexed.into_iter().map(|column| [column].into()).collect(),
            })
        }
    })
}

/// The schema as it is declared.
pub(super) fn schema(source: &model::Schema) -> Schema {
    schema_with_actions(source, |_, declared| Actions::of(declared))
}

/// `performed` gives the actions that the target performs for a foreign key of a table.
fn schema_with_actions(
    source: &model::Schema,
    performed: impl Fn(usize, &Relation) -> Actions,
) -> Schema {
    let by_name: BTreeMap<&str, usize> =
        source.tables.iter().map(|table| table.name.as_str()).zip(0..).collect();
    let tables = source.tables.iter().enumerate().map(|(position, table)| {
        let foreign_keys = table.foreign_keys.iter().filter_map(|relation| {
            let parent = *by_name.get(relation.parent.as_str())?;
            let (declared, performed) = (Actions::of(relation), performed(position, relation));
            Some(ForeignKey {
                columns: positions(table, &relation.columns)?,
                parent,
                parent_columns: positions(&source.tables[parent], &relation.parent_columns)?,
                on_delete: declared.on_delete,
                on_update: declared.on_update,
                loses_on_delete: performed.on_delete != declared.on_delete,
                loses_on_update: performed.on_update != declared.on_update,
            })
        });
        let columns =
            table.columns.iter().map(|column| Column::of_type(&column.name, &column.sql_type));
        Table {
            name: table.name.clone(),
            columns: columns.collect(),
            indexes: indexes(table),
            foreign_keys: foreign_keys.collect(),
        }
    });
    let mut schema = Schema::new(tables.collect());
    for sql in &source.views {
        schema.add_view_sql(sql);
    }
    schema
}

/// A table's indexes, with the primary key first and then the shortest, as advice prefers them.
fn indexes(table: &model::Table) -> Vec<Index> {
    let mut sorted: Vec<&model::Index> = table.indexes.iter().collect();
    sorted.sort_by_key(|index| (!index.is_primary, index.columns.len()));
    let described = sorted.into_iter().filter_map(|index| {
        Some(Index {
            name: index.name.clone(),
            columns: positions(table, &index.columns)?,
            is_unique: index.is_unique || index.is_primary,
            is_partial: index.predicate.is_some(),
            ..Index::default()
        })
    });
    described.collect()
}

/// The positions of the named columns; `None` if the table lacks one.
pub(crate) fn positions(table: &model::Table, names: &[String]) -> Option<Vec<usize>> {
    names.iter().map(|name| table.position(name)).collect()
}
