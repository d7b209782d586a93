//! Builds the in-process cluster on which a design is simulated.
//!
//! `Database` creates the design's tables and loads a dataset. It uses the hash function of the
//! target, the product that the design is meant for, wherever the engine has that function. It also
//! keeps the statements that it ran, so that a scenario can rebuild the same database.
//!
//! A real schema often uses features that the engine lacks, and one of them should not prevent the
//! simulation. An unknown type therefore becomes `text`, a refused table is tried again without its
//! defaults, and a definition that still fails is left out. Each of these changes is counted, and
//! `notes` reports them to the user. Only a table that is left out ends the simulation, because its
//! rows cannot be loaded.
//!
//! NOT NULL and CHECK constraints are left out, because they never change the shards of a call.

use super::definitions::{Indexes, identifiers, vendor_hash};
use super::scope::Scope;
use super::used_names::UsedNames;
use super::{Dataset, SESSION, comma_separated, describe_failure};
use crate::export::migrated_schema;
use crate::model::{Column, Design, Placement, Schema, Table, TableDesign, Target};
use alloc::{format, string::String, vec::Vec};
use shardlab_base::number::pluralize;
use shardlab_sql::quote_identifier;
use shardlab_sql::{Cluster, Settings};
use shardlab_sql_datagen::InsertHead;

/// The most rows that a statement may process on one node. Generated values can make a join
/// explode.
const WORK_LIMIT: u64 = 50_000;
const ROWS_PER_INSERT: usize = 500;

/// A cluster that holds one design, and the script that reproduces it.
pub(super) struct Database {
    pub(super) cluster: Cluster,
    /// The user's schema with the backfilled keys added, and without refused generation
    /// expressions.
    pub(super) schema: Schema,
    /// The statements that have succeeded.
    pub(super) script: Vec<String>,
    /// The tables that fell back to Shardlab's hash, because the target's was refused for their
    /// key.
    tables_with_own_hash: usize,
    refused_definitions: usize,
    /// The tables that were accepted only with `Defaults::Omitted`.
    tables_without_defaults: usize,
    columns_stored_as_text: usize,
    /// The defaults left out one by one, because the engine cannot evaluate them.
    dropped_defaults: usize,
}

/// Whether column definitions include their defaults, identities and generation expressions.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Defaults {
    Kept,
    Omitted,
}

/// The IDs of the rows that will be loaded, which sequences must not yield again.
#[derive(Clone, Copy)]
pub(super) enum UsedIds<'d> {
    /// The same range, from 1 to this ID, in every column.
    UpTo(i64),
    In(&'d Dataset),
}

impl UsedIds<'_> {
    /// For each column of the table at `position`, the first ID that is free. Only those of serial
    /// columns are meaningful.
    fn first_free(self, position: usize, table: &Table) -> Vec<i64> {
        let last_id = |column: usize| match self {
            Self::UpTo(last) => last,
            Self::In(_) if !table.columns[column].is_serial => 0,
            Self::In(dataset) => {
                let cells = dataset.rows[position].iter().filter_map(|row| row[column].as_ref());
                cells.filter_map(|cell| cell.parse().ok()).fold(0, i64::max)
            }
        };
        (0..table.columns.len()).map(|column| last_id(column).saturating_add(1)).collect()
    }
}

/// The design that shards nothing.
pub(super) fn unsharded(schema: &Schema) -> Design {
    let table = |table: &Table| TableDesign { table: table.name.clone(), ..TableDesign::default() };
    Design { tables: schema.tables.iter().map(table).collect() }
}

impl Database {
    /// Creates the empty tables of `scope`, with sequences that start after `used_ids`.
    pub(super) fn create(
        scope: &Scope<'_>,
        design: &Design,
        shards: usize,
        used_ids: UsedIds<'_>,
    ) -> Self {
        let mut schema = migrated_schema(&scope.advisor.input.schema, design);
        let mut database = Self {
            cluster: Cluster::new(Settings {
                shards,
                work_limit: WORK_LIMIT,
                ..Settings::default()
            }),
            // Filled in at the end, because the schema is borrowed while the database changes.
            schema: Schema::default(),
            script: Vec::new(),
            tables_with_own_hash: 0,
            refused_definitions: 0,
            tables_without_defaults: 0,
            columns_stored_as_text: 0,
            dropped_defaults: 0,
        };
        let target = scope.advisor.options.target;
        let mut used = UsedNames::new(scope);
        // Views are created last but selected first, because they may use further types.
        let views = used.select_definitions(&schema.views);
        for sql in used.select_definitions(&schema.prerequisites) {
            database.define(sql);
        }
        for &position in &scope.tables {
            let (table, design) = (&mut schema.tables[position], &design.tables[position]);
            let indexes = Indexes::new(table, design, target, &used);
            let first_ids = used_ids.first_free(position, table);
            database.add_table(table, design, target, &indexes, &first_ids);
            indexes.statements.iter().for_each(|sql| database.define(sql));
        }
        views.into_iter().for_each(|sql| database.define(sql));
        Self { schema, ..database }
    }

    /// Creates one table. If the engine refuses it, a second attempt omits the defaults. Generated
    /// columns then become plain ones, which INSERTs must fill, and `table` is changed to say so.
    fn add_table(
        &mut self,
        table: &mut Table,
        design: &TableDesign,
        target: Target,
        indexes: &Indexes,
        first_ids: &[i64],
    ) {
        let full_body = self.table_body(table, indexes, Defaults::Kept, first_ids);
        if self.create_table(&full_body, design, target) {
            return;
        }
        let plain_body = self.table_body(table, indexes, Defaults::Omitted, first_ids);
        if self.create_table(&plain_body, design, target) {
            self.tables_without_defaults += 1;
            for column in &mut table.columns {
                column.generated = None;
            }
        } else {
            self.refused_definitions += 1;
        }
    }

    /// Creates the tables and inserts the rows of `dataset`.
    pub(super) fn load(
        scope: &Scope<'_>,
        design: &Design,
        dataset: &Dataset,
    ) -> Result<Self, String> {
        let mut database =
            Self::create(scope, design, scope.advisor.options.shards, UsedIds::In(dataset));
        for &table in &scope.tables {
            for rows in dataset.rows[table].chunks(ROWS_PER_INSERT) {
                let sql = insert_head(&database.schema.tables[table]).values(rows);
                database
                    .run(&sql)
                    .map_err(|error| format!("loading {}: {error}", scope.table(table).name))?;
            }
        }
        Ok(database)
    }

    /// Runs a statement, and adds it to the script if it succeeds.
    pub(super) fn run(&mut self, sql: &str) -> Result<(), String> {
        self.cluster.run(sql).map_err(|error| describe_failure(&error))?;
        self.script.push(sql.into());
        Ok(())
    }

    /// Runs DDL that the simulation can do without.
    fn define(&mut self, sql: &str) {
        if self.run(sql).is_err() {
            self.refused_definitions += 1;
        }
    }

    /// Whether the engine accepts an expression. The expression is only described, not evaluated.
    fn supports(&mut self, expression: &str) -> bool {
        self.cluster.describe(SESSION, &format!("select {expression}"), &[]).is_ok()
    }

    /// The columns and constraints of a CREATE TABLE. `first_ids` has the start of each column's
    /// sequence.
    fn table_body(
        &mut self,
        table: &Table,
        indexes: &Indexes,
        defaults: Defaults,
        first_ids: &[i64],
    ) -> String {
        let mut parts = Vec::new();
        for (column, &first_id) in table.columns.iter().zip(first_ids) {
            parts.push(self.column_definition(column, defaults, first_id));
        }
        parts.extend_from_slice(&indexes.constraints);
        comma_separated(parts)
    }

    /// One column of a CREATE TABLE. Text stands in for a type that the engine lacks.
    fn column_definition(&mut self, column: &Column, defaults: Defaults, first_id: i64) -> String {
        let is_supported = self.supports(&format!("null::{}", column.sql_type));
        // A table's second attempt must not count its columns again.
        self.columns_stored_as_text += usize::from(!is_supported && defaults == Defaults::Kept);
        let sql_type = if is_supported { &column.sql_type } else { "text" };
        let default = match defaults {
            Defaults::Kept => self.default_clause(column, first_id),
            Defaults::Omitted => String::new(),
        };
        format!("{} {sql_type}{default}", quote_identifier(&column.name))
    }

    /// The column's identity, generation expression or default, with a leading space. Empty if it
    /// has none that the engine supports.
    fn default_clause(&mut self, column: &Column, first_id: i64) -> String {
        if column.is_serial {
            return format!(" generated by default as identity (start {first_id})");
        }
        if let Some(expression) = &column.generated {
            return format!(" generated always as ({expression}) stored");
        }
        match &column.default {
            Some(default) if self.supports(default) => format!(" default ({default})"),
            Some(_) => {
                self.dropped_defaults += 1;
                String::new()
            }
            None => String::new(),
        }
    }

    /// Creates a table with the target's hash, or else with Shardlab's. Returns whether either
    /// worked.
    fn create_table(&mut self, body: &str, design: &TableDesign, target: Target) -> bool {
        let rule = match design.placement {
            Placement::Unsharded => "none".into(),
            Placement::Reference => "reference".into(),
            Placement::Sharded | Placement::Backfill => {
                format!("hash ({})", identifiers(&design.key))
            }
        };
        let sql =
            format!("create table {} ({body}) shard by {rule}", quote_identifier(&design.table));
        let vendor = if design.placement.has_key() { vendor_hash(target) } else { None };
        if let Some(vendor) = vendor
            && self.run(&format!("{sql} using {vendor}")).is_ok()
        {
            return true;
        }
        let is_created = self.run(&sql).is_ok();
        self.tables_with_own_hash += usize::from(is_created && vendor.is_some());
        is_created
    }

    /// Adds the foreign keys that the target keeps unchanged. Those to reference tables are left
    /// out: the target checks its local copy, whereas the engine would lock a row on another shard.
    pub(super) fn add_foreign_keys(&mut self, scope: &Scope<'_>, design: &Design) {
        for key in scope.tables.iter().flat_map(|table| &scope.table(*table).foreign_keys) {
            let Some(resolved) = scope.resolve(key) else { continue };
            let (child, parent) =
                (&design.tables[resolved.table], &design.tables[resolved.link.parent]);
            // A row shares a shard with its parent if the foreign key equates their shard keys,
            // column by column. Two unsharded tables pass this test too, since both keys are empty.
            let is_equated =
                |pair| key.columns.iter().zip(&key.parent_columns).any(|equated| equated == pair);
            let is_local = child.placement == parent.placement
                && child.key.len() == parent.key.len()
                && child.key.iter().zip(&parent.key).all(is_equated);
            let abilities = scope.advisor.options.target.abilities();
            let is_kept = abilities.checks_constraints_across_shards
                || (is_local && abilities.colocates_tables);
            if is_kept && parent.placement != Placement::Reference {
                self.define(&format!(
                    "alter table {} add foreign key ({}) references {} ({}) {}",
                    quote_identifier(&key.table),
                    identifiers(&key.columns),
                    quote_identifier(&key.parent),
                    identifiers(&key.parent_columns),
                    key.actions
                ));
            }
        }
    }

    /// Sentences for the report on how this database differs from the target.
    pub(super) fn notes(&self, target: Target) -> Vec<String> {
        let name = target.name();
        let hash_note = match (vendor_hash(target), self.tables_with_own_hash) {
            (None, _) => format!("Shardlab's own hash placed the rows; it lacks that of {name}."),
            (_, 0) => format!("The hash of {name} placed the rows."),
            (_, count) => format!(
                "Shardlab lacks the hash of {name} for the keys of {}, and used its own there.",
                pluralize(count, "table")
            ),
        };
        let mut notes = Vec::from([hash_note]);
        if self.refused_definitions > 0 {
            let count = pluralize(self.refused_definitions, "definition");
            notes.push(format!("The run left out {count} that the simulator does not support."));
        }
        if self.columns_stored_as_text > 0 {
            let count = pluralize(self.columns_stored_as_text, "column");
            notes
                .push(format!("The run used text for {count} of a type that the simulator lacks."));
        }
        if self.dropped_defaults > 0 {
            let count = pluralize(self.dropped_defaults, "default");
            notes.push(format!("The run left out {count} that the simulator cannot evaluate."));
        }
        if self.tables_without_defaults > 0 {
            let count = pluralize(self.tables_without_defaults, "table");
            notes.push(format!(
                "The run created {count} without defaults, identities or generation expressions. \
                 Such columns may be NULL, even in a shard key."
            ));
        }
        notes
    }
}

/// The start of an INSERT into all columns of `table` that are not generated.
pub(super) fn insert_head(table: &Table) -> InsertHead {
    let names: Vec<_> = table.columns.iter().map(|column| column.name.as_str()).collect();
    let is_generated = |column: usize| table.columns[column].generated.is_some();
    InsertHead::stored_columns(&table.name, &names, is_generated)
}
