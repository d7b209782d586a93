//! Adapts a schema to a design and a target.
//!
//! A schema that works on one server has constraints that a sharded database refuses or silently
//! stops enforcing. For example, if `users` is sharded by `tenant_id`, no shard can enforce
//! `UNIQUE (email)`, so the repair replaces it with `UNIQUE (tenant_id, email)`.
//!
//! `Plan::new` applies the repairs in passes, whose order matters:
//!
//! 1. `keys` makes the shard keys acceptable. It may shorten a key or change its type or its
//!    co-location group, and all later passes depend on these.
//! 2. `foreign_keys` keeps, widens or drops each foreign key. It must see the parents' unique
//!    constraints as they were declared, before step 6 widens them.
//! 3. `sequences`, `exclusions` and `timing` handle serial columns, exclusion constraints and
//!    DEFERRABLE. `features` handles expressions, and shortens the columns of the foreign keys that
//!    step 2 has kept if they are too long for the target.
//! 4. `unique::ensure_primary_key` adds a primary key where the target needs one.
//! 5. `lookups` builds the global indexes. Their entries hold the primary key from step 4, and a
//!    lookup table is unique if its column is still unique on its own.
//! 6. `unique::repair` adds the shard key to unique constraints, and reports whether a sequence or
//!    a lookup table keeps the old guarantee.
//! 7. The indexes get their names, now that no more are added.
//!
//! Each repair is recorded where it is applied, so the report and the exported files cannot
//! disagree.

mod actions;
mod duplicates;
mod exclusions;
mod features;
mod foreign_keys;
mod keys;
mod lookups;
mod sequences;
mod timing;
mod unexported;
mod unique;

pub use actions::Actions;
pub(crate) use exclusions::{BTREE_GIST, KeptExclusion, needs_btree_gist};
pub(crate) use sequences::Progression;
pub(crate) use timing::has_deferred_constraints;

use crate::checked::checked_for;
use crate::quote::{MAX_NAME_BYTES, is_word_character, restricted};
use crate::types::defined_by;
use crate::{backfills, migrated_schema};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec::Vec};
use foreign_keys::SuggestedForeignKey;
use shardlab_advisor_model::{
    Column, Design, Evidence, Index, Placement, RefusedConstraint, Relation, Schema, Table,
    TableDesign, Target,
};

/// A schema after all repairs for one design and target, from which the export is rendered.
pub(crate) struct Plan {
    pub target: Target,
    /// The fullest shard's share of all but the reference tables, if the advisor knows it.
    pub fullest_shard_share: Option<f64>,
    /// The statements that create extensions, types and sequences, which must run before the tables
    /// are created.
    pub prerequisites: Vec<String>,
    /// The sequences that the prerequisites create.
    pub sequences: sequences::Sequences,
    pub tables: Vec<PlannedTable>,
    pub views: Vec<String>,
    /// The checked schema with the backfilled keys, before any repair.
    pub source: Schema,
    /// The repairs that do not belong to a single table.
    common_repairs: Vec<RefusedConstraint>,
}

/// A table as the target stores it: its repaired definition, and its part of the design.
#[derive(Default)]
pub(crate) struct PlannedTable {
    pub name: String,
    pub columns: Vec<Column>,
    /// The indexes, including the primary key and the unique constraints.
    pub indexes: Vec<Index>,
    pub foreign_keys: Vec<Relation>,
    /// The conditions of the CHECK constraints.
    pub checks: Vec<String>,
    pub exclusions: Vec<KeptExclusion>,
    pub design: TableDesign,
    /// The lookup tables that implement this table's global indexes.
    pub lookups: Vec<Lookup>,
    /// Sequence names by column.
    pub sequences: BTreeMap<String, String>,
    /// A column added for lack of a primary key.
    pub surrogate_key: Option<String>,
    /// The widened foreign keys that the user may add in place of dropped ones.
    pub optional_foreign_keys: Vec<SuggestedForeignKey>,
    /// The constraints that had to be repaired, each with its problem and its repair.
    pub repairs: Vec<RefusedConstraint>,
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
        let mut source = migrated_schema(&checked_for(schema, target), design);
        if !speaks_postgres(target) {
            // Such a target gets no views at all, so the omission of one is not worth reporting.
            source.omitted_views.clear();
        }
        let Schema { prerequisites, tables, views, .. } = source.clone();
        let sequences = sequences::declared(&prerequisites);
        // Views share a namespace with tables, and `users_by_email` is a likely name for either.
        let view_names: Vec<_> = views.iter().filter_map(|sql| view_name(sql)).collect();
        let sequence_names = sequences.keys().filter(|_| speaks_postgres(target));
        let table_names = tables.iter().map(|table| &table.name);
        let mut names = Names::new(table_names.chain(&view_names).chain(sequence_names));
        let tables = tables.into_iter().zip(design.tables.iter().cloned());
        let tables = tables.map(|(table, design)| PlannedTable::new(table, design)).collect();
        let mut plan = Self {
            target,
            fullest_shard_share: None,
            prerequisites,
            sequences,
            tables,
            views,
            source,
            common_repairs: Vec::new(),
        };
        plan.derive_not_null(design);
        keys::repair(&mut plan);
        foreign_keys::repair(&mut plan);
        for (table, declared) in plan.tables.iter_mut().zip(&plan.source.tables) {
            sequences::assign(table, &plan.sequences, target, &mut names);
            exclusions::repair(table, &declared.exclusions, target, &mut names);
            timing::repair(table, target);
            features::repair(table, target);
            unique::ensure_primary_key(table, target);
            lookups::add(table, target, &mut names);
            unique::repair(table, declared, target);
            table.name_indexes(&mut names);
        }
        unexported::report(&mut plan);
        sequences::report_losses(&mut plan);
        unique::report_upserts(&mut plan);
        plan.require_extensions();
        plan
    }

    /// Adds the extensions that the kept constraints need to the prerequisites.
    pub(crate) fn require_extensions(&mut self) {
        if needs_btree_gist(self) {
            self.prerequisites.insert(0, format!("CREATE EXTENSION IF NOT EXISTS {BTREE_GIST}"));
        }
    }

    /// The values of a sequence. One that the schema does not declare counts from 1.
    pub(crate) fn progression(&self, sequence: &str) -> Progression {
        self.sequences.get(sequence).copied().unwrap_or_default()
    }

    /// Marks a backfilled key NOT NULL if every row is certain to inherit a value. The row has a
    /// parent if a declared foreign key on NOT NULL columns says so, and that parent has a value if
    /// its own key is NOT NULL.
    fn derive_not_null(&mut self, design: &Design) {
        for step in backfills(design) {
            if let Ok([table, parent]) = self.tables.get_disjoint_mut([step.table, step.parent])
                && step.relation.evidence == Evidence::Declared
                && !table.is_nullable(&step.relation.columns)
                && !parent.is_nullable(parent.shard_key())
            {
                table.shard_key_columns_mut().for_each(|column| column.not_null = true);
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
    pub(crate) fn omissions_and_repairs(&self) -> impl Iterator<Item = &RefusedConstraint> {
        let repairs = self.tables.iter().flat_map(|table| &table.repairs);
        let omissions = self.source.omitted.iter().chain(&self.source.omitted_views);
        omissions.chain(&self.common_repairs).chain(repairs)
    }
}

impl PlannedTable {
    fn new(table: Table, design: TableDesign) -> Self {
        let Table { name, columns, indexes, foreign_keys, checks, .. } = table;
        Self { name, columns, indexes, foreign_keys, checks, design, ..Self::default() }
    }

    pub(crate) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// The columns of the primary key; empty if there is none.
    pub(crate) fn primary_key(&self) -> &[String] {
        self.indexes.iter().find(|index| index.is_primary).map_or(&[], |index| &index.columns)
    }

    /// The columns of the shard key; empty unless the table is sharded.
    pub(crate) fn shard_key(&self) -> &[String] {
        &self.design.key
    }

    pub(crate) fn is_sharded(&self) -> bool {
        !self.shard_key().is_empty()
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
        let partition_columns = self.shard_key().len().max(1).min(primary.len());
        let (partition, sort) = primary.split_at(partition_columns);
        SplitKey { partition, sort }
    }

    fn shard_key_columns_mut(&mut self) -> impl Iterator<Item = &mut Column> {
        self.columns.iter_mut().filter(|column| self.design.key.contains(&column.name))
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

    /// Lists a repair in the report and the runbook. The caller makes the change itself.
    fn record_repair(&mut self, constraint: &str, reason: &str, repair: &str) {
        self.repairs.push(RefusedConstraint {
            table: self.name.clone(),
            constraint: constraint.into(),
            reason: reason.into(),
            repair: repair.into(),
        });
    }

    /// Gives each index a name that is unique in the whole schema. MySQL scopes index names by
    /// table, so the source may repeat a name that PostgreSQL would refuse.
    fn name_indexes(&mut self, names: &mut Names) {
        let name = &self.name;
        for index in &mut self.indexes {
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
        // The suffix starts at a number that grows with each allocation. Starting at 1 would retry
        // all earlier suffixes whenever many tables want the same name.
        let mut number = self.taken.len();
        while !self.taken.insert(name.to_lowercase()) {
            name = restricted(&format!("{wanted}_{number}"), MAX_NAME_BYTES, is_word_character);
            number += 1;
        }
        name
    }
}

/// The name of the view that a statement creates, in lower case.
pub(crate) fn view_name(sql: &str) -> Option<String> {
    defined_by(sql, "create view").or_else(|| defined_by(sql, "create or replace view"))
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
    !target.abilities().keeps_tables_whole
}

fn contains_all(columns: &[String], wanted: &[String]) -> bool {
    wanted.iter().all(|name| columns.contains(name))
}

/// `prefix`, followed by those of `columns` that it lacks.
fn prefixed(prefix: &[String], columns: &[String]) -> Vec<String> {
    prefix.iter().chain(columns.iter().filter(|name| !prefix.contains(name))).cloned().collect()
}
