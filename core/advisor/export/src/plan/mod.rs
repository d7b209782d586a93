//! Adapts a schema to a design and a target.
//!
//! A schema that works on one server has constraints that a sharded database refuses or silently
//! stops enforcing. `Plan::new` repairs them in a fixed order: `keys` makes the shard keys
//! acceptable, `foreign_keys` keeps, widens or drops each foreign key, `features` handles sequences
//! and expressions, `lookups` builds the global indexes, and `unique` adds the shard key to unique
//! constraints.
//!
//! Each repair is recorded where it is applied, so the report and the exported files cannot
//! disagree.

mod actions;
mod features;
mod foreign_keys;
mod keys;
mod lookups;
mod unique;

use crate::checked::{VIEWS, checked_schema};
use crate::quote::{MAX_NAME_BYTES, is_word_character, restricted};
use crate::{backfills, migrated_schema};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec::Vec};
use core::ops::{Deref, DerefMut};
use shardlab_advisor_model::{
    Column, Design, Evidence, Index, Placement, RefusedConstraint, Relation, Schema, Table,
    TableDesign, Target,
};

/// A schema after all repairs for one design and target, from which the export is rendered.
pub(crate) struct Plan {
    pub target: Target,
    /// The statements that create types and sequences, which must run before the tables are
    /// created.
    pub prerequisites: Vec<String>,
    pub tables: Vec<PlannedTable>,
    pub views: Vec<String>,
    /// The checked schema with the backfilled keys, before any repair.
    pub source: Schema,
    /// A repair that applies to many tables alike and is reported only once.
    refused_everywhere: Option<RefusedConstraint>,
}

/// A table as the target stores it. It dereferences to its definition.
#[derive(Default)]
pub(crate) struct PlannedTable {
    pub definition: Table,
    pub design: TableDesign,
    /// The lookup tables that implement this table's global indexes.
    pub lookups: Vec<Lookup>,
    /// Sequence names by column.
    pub sequences: BTreeMap<String, String>,
    /// A column added for lack of a primary key.
    pub surrogate_key: Option<String>,
    /// Foreign keys that are suggested to the user instead of being exported. They include the
    /// shard key, and so hold only if related rows share that key.
    pub optional_foreign_keys: Vec<Relation>,
    /// The repairs that were applied to this table.
    pub refused: Vec<RefusedConstraint>,
}

/// A global index: one entry for each row whose `column` is not NULL, sharded by that column.
pub(crate) struct Lookup {
    pub column: String,
    pub is_unique: bool,
    /// Has the indexed column, followed by the shard key and primary key of the indexed table.
    pub table: PlannedTable,
}

/// A primary key, divided as Cassandra and DynamoDB divide it.
pub(crate) struct SplitKey<'a> {
    /// The leading columns, which decide where a row is stored.
    pub partition: &'a [String],
    /// The other columns, which order the rows of a partition.
    pub sort: &'a [String],
}

impl Plan {
    pub(crate) fn new(schema: &Schema, design: &Design, target: Target) -> Self {
        let mut source = migrated_schema(&checked_schema(schema), design);
        // The other targets get no views in any case.
        source.omitted.retain(|omission| speaks_postgres(target) || omission.table != VIEWS);
        let Schema { prerequisites, tables, views, .. } = source.clone();
        let mut names = Names::new(tables.iter().map(|table| &table.name));
        let tables = tables.into_iter().zip(design.tables.iter().cloned());
        let tables = tables
            .map(|(definition, design)| PlannedTable { definition, design, ..Default::default() })
            .collect();
        let mut plan =
            Self { target, prerequisites, tables, views, source, refused_everywhere: None };
        plan.derive_not_null(design);
        keys::repair(&mut plan);
        foreign_keys::repair(&mut plan);
        for table in &mut plan.tables {
            features::repair(table, target, &mut names);
            unique::ensure_primary_key(table, target);
            lookups::add(table, target, &mut names);
            unique::repair(table, target);
            table.name_indexes(&mut names);
        }
        unique::report_upserts(&mut plan);
        plan
    }

    /// A backfilled key is never NULL if every row is guaranteed a parent that has a key.
    fn derive_not_null(&mut self, design: &Design) {
        for step in backfills(design) {
            if let Ok([table, parent]) = self.tables.get_disjoint_mut([step.table, step.parent])
                && step.relation.evidence == Evidence::Declared
                && !table.is_nullable(&step.relation.columns)
                && !parent.is_nullable(parent.key())
            {
                table.key_columns_mut().for_each(|column| column.not_null = true);
            }
        }
    }

    /// Each table, followed by its lookup tables.
    pub(crate) fn with_lookups(&self) -> impl Iterator<Item = &PlannedTable> {
        self.tables.iter().flat_map(|table| {
            let lookup_tables = table.lookups.iter().map(|lookup| &lookup.table);
            [table].into_iter().chain(lookup_tables)
        })
    }

    /// Every omission and repair, as the report and the runbook list them.
    pub(crate) fn refused(&self) -> impl Iterator<Item = &RefusedConstraint> {
        let repairs = self.tables.iter().flat_map(|table| &table.refused);
        self.source.omitted.iter().chain(&self.refused_everywhere).chain(repairs)
    }
}

impl PlannedTable {
    /// The columns of the shard key; empty unless the table is sharded.
    pub(crate) fn key(&self) -> &[String] {
        &self.design.key
    }

    pub(crate) fn is_sharded(&self) -> bool {
        !self.key().is_empty()
    }

    pub(crate) fn is_reference(&self) -> bool {
        self.design.placement == Placement::Reference
    }

    pub(crate) fn columns_named<'a>(
        &'a self,
        names: &'a [String],
    ) -> impl Iterator<Item = &'a Column> {
        names.iter().filter_map(|name| self.column(name))
    }

    /// The columns that an INSERT can set.
    pub(crate) fn writable_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().filter(|column| column.generated.is_none())
    }

    /// Whether any of `columns` may be NULL.
    pub(crate) fn is_nullable(&self, columns: &[String]) -> bool {
        self.columns_named(columns)
            .any(|column| !column.not_null && !self.primary_key().contains(&column.name))
    }

    /// Divides the primary key after the shard key, which the repairs have made its prefix. A table
    /// without a shard key is partitioned by its first key column.
    pub(crate) fn split_primary_key(&self) -> SplitKey<'_> {
        let primary = self.primary_key();
        let partition_columns = self.key().len().max(1).min(primary.len());
        let (partition, sort) = primary.split_at(partition_columns);
        SplitKey { partition, sort }
    }

    fn key_columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        self.definition.columns.iter_mut().filter(|column| self.design.key.contains(&column.name))
    }

    fn is_unique(&self, columns: &[String]) -> bool {
        self.unique_index(columns).is_some()
    }

    /// An unconditional unique index on exactly these columns, in any order.
    pub(crate) fn unique_index(&self, columns: &[String]) -> Option<&Index> {
        self.indexes.iter().find(|index| {
            index.is_unique
                && index.predicate.is_none()
                && contains_all(&index.columns, columns)
                && contains_all(columns, &index.columns)
        })
    }

    /// `name`, or a similar name if a column already has it.
    pub(crate) fn unused_name(&self, name: &str) -> String {
        Names::new(self.columns.iter().map(|column| &column.name)).allocate(name)
    }

    /// Records a repair for the report. The caller makes the change itself.
    fn refuse(&mut self, constraint: &str, reason: &str, repair: &str) {
        self.refused.push(RefusedConstraint {
            table: self.definition.name.clone(),
            constraint: constraint.into(),
            reason: reason.into(),
            repair: repair.into(),
        });
    }

    /// Gives each index a name that is unique in the whole schema. MySQL scopes index names by
    /// table, so the source may repeat a name that PostgreSQL would refuse.
    fn name_indexes(&mut self, names: &mut Names) {
        let Table { name, indexes, .. } = &mut self.definition;
        for index in indexes {
            if index.name.is_empty() {
                let suffix = if index.is_primary { "pkey" } else { "idx" };
                index.name = format!("{name}_{}_{suffix}", index.columns.join("_"));
            }
            index.name = names.allocate(&index.name);
        }
        for lookup in &mut self.lookups {
            lookup.table.name_indexes(names);
        }
    }
}

impl Deref for PlannedTable {
    type Target = Table;

    fn deref(&self) -> &Table {
        &self.definition
    }
}

impl DerefMut for PlannedTable {
    fn deref_mut(&mut self) -> &mut Table {
        &mut self.definition
    }
}

/// Hands out names that differ from all others in one namespace, even if case is ignored.
struct Names {
    /// In lower case.
    taken: BTreeSet<String>,
}

impl Names {
    fn new<'a>(taken: impl Iterator<Item = &'a String>) -> Self {
        Self { taken: taken.map(|name| name.to_lowercase()).collect() }
    }
    /// Reserves a name like `wanted` that is unused and has only ASCII letters, digits and
    /// underscores.
    fn allocate(&mut self, wanted: &str) -> String {
        let mut name = restricted(wanted, MAX_NAME_BYTES, is_word_character);
        let mut number = self.taken.len();
        while !self.taken.insert(name.to_lowercase()) {
            name = restricted(&format!("{wanted}_{number}"), MAX_NAME_BYTES, is_word_character);
            number += 1;
        }
        name
    }
}

/// Whether the target accepts PostgreSQL's dialect of SQL.
pub(crate) fn speaks_postgres(target: Target) -> bool {
    matches!(target, Target::Postgres | Target::Citus | Target::CockroachDb)
}

pub(crate) fn is_relational(target: Target) -> bool {
    speaks_postgres(target) || target == Target::Vitess
}

/// Whether the target distributes every table by a prefix of its primary key.
pub(crate) fn partitions_every_table(target: Target) -> bool {
    matches!(target, Target::Cassandra | Target::DynamoDb)
}

fn contains_all(columns: &[String], wanted: &[String]) -> bool {
    wanted.iter().all(|name| columns.contains(name))
}

/// `prefix`, followed by those of `columns` that it lacks.
fn prefixed(prefix: &[String], columns: &[String]) -> Vec<String> {
    prefix.iter().chain(columns.iter().filter(|name| !prefix.contains(name))).cloned().collect()
}
