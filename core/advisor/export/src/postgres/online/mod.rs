//! Exports a migration from one PostgreSQL server to the sharded cluster that keeps writes running.
//!
//! Copying terabytes takes days, and an application cannot stop for that long. The migration
//! therefore copies in the background, and lets logical replication deliver the later changes. Each
//! shard subscribes to the source with a row filter that computes the coordinator's hash. Once the
//! shards have caught up and the checksums agree, writes pause just long enough for the last
//! changes to arrive. Replication then runs the other way, so that the migration can go back.
//!
//! For example, an order that is inserted during the copy reaches its shard a moment later. One
//! that is inserted during the pause waits, is refused by the source, and is retried on the target.
//!
//! The user runs one step at a time with `migrate.sh`. The method is written in the SQL files of
//! `scripts`, each of which explains its part. They are best read in the order of the steps:
//!
//! 1. `backfill` adds the missing shard keys and lookup tables to the source, because a row filter
//!    sees only the columns of its own row. See `migration-triggers.sql`, `migration-keys.sql`,
//!    `migration-partitions.sql` and `migration-backfill.sql`. Before that,
//!    `migration-behavior.sql` names what the target would lack.
//! 2. `create` creates the target's tables, which refuse writes until the switch. See
//!    `migration-fence.sql`.
//! 3. `copy` starts replication, and waits until the shards have caught up. See
//!    `migration-replication.sql` and `migration-control.sql`.
//! 4. `compare` computes checksums in snapshots of the same state. See `migration-compare.sql`.
//! 5. `switch` hands the writes to the target, and `go-back` returns them to the source. See
//!    `migration-switch.sql`, and `migration-force.sql` for the case that a server is lost.
//!    `migration-missing-keys.sql` holds the switch back until the application is ready for it. If
//!    the source refuses a row of the target, `migration-conflicts.sql` finds the reason, and the
//!    step `repair` in `migration-repair.sql` reopens the way back. `migration-stalls.sql` explains
//!    other errors, and `migration-integrity.sql` finds the orphans that the target has sent back.
//! 6. `clean-up` ends replication and removes the helpers. See `migration-clean-up.sql`.
//!
//! Invariant: at most one side accepts writes, and a side opens only once it has every write that
//! the other has acknowledged. The exception is a forced `go-back` after the loss of a server.
//!
//! The scripts are the same for every schema. This module only describes the tables to them, as
//! rows of literals in `migration-plan.sql`, so a hostile name never reaches a shell script.

mod estimate;
mod inventory;
mod runbook;

pub(crate) use runbook::steps;

use crate::backfills;
use crate::migration::{file, psql_file};
use crate::plan::{Plan, PlannedTable};
use crate::quote::{join, postgres_literal};
use alloc::{collections::BTreeSet, format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{Column, Design, ExportFile, Kind, Placement, Table};

/// Pairs the name of each file in `scripts` with its text.
macro_rules! scripts {
    ($($name:literal),* $(,)?) => { [$(($name, include_str!(concat!("scripts/", $name)))),*] };
}

const SCRIPTS: [(&str, &str); 24] = scripts![
    "migrate.sh",
    "migration-common.sql",
    "migration-coverage.sql",
    "migration-partitions.sql",
    "migration-checks.sql",
    "migration-fence.sql",
    "migration-triggers.sql",
    "migration-keys.sql",
    "migration-backfill.sql",
    "migration-sequences.sql",
    "migration-behavior.sql",
    "migration-replication.sql",
    "migration-servers.sql",
    "migration-missing-keys.sql",
    "migration-conflicts.sql",
    "migration-stalls.sql",
    "migration-control.sql",
    "migration-switch.sql",
    "migration-compare.sql",
    "migration-repair.sql",
    "migration-force.sql",
    "migration-integrity.sql",
    "migration-clean-up.sql",
    "migration-status.sql",
];

/// The fixed scripts, and the `migration-plan.sql` that describes this design to them.
pub(super) fn files(plan: &Plan, design: &Design, shards: usize) -> Vec<ExportFile> {
    let mut statements = vec![format!(
        "CREATE FUNCTION shardlab.shard_count() RETURNS integer LANGUAGE sql IMMUTABLE \
         RETURN {shards}"
    )];
    let descriptions = parents_first(design).into_iter().flat_map(|position| {
        let table = &plan.tables[position];
        let source = &plan.source.tables[position];
        let lookups = table.lookups.iter().map(move |lookup| Description {
            table: &lookup.table,
            owner: Some(table),
            source,
        });
        [Description { table, owner: None, source }].into_iter().chain(lookups)
    });
    statements.extend(descriptions.zip(1..).map(|(description, id)| description.insert(id)));
    statements.extend(inventory::statements(plan));
    let purpose = "Describes the tables. migration-common.sql explains the columns.";
    let mut files = Vec::from(SCRIPTS.map(|(name, text)| file(name, text)));
    files.push(psql_file("migration-plan.sql", purpose, &statements));
    files
}

/// The positions of all tables, with each backfilled table after the one that it copies from.
fn parents_first(design: &Design) -> Vec<usize> {
    let backfilled: Vec<_> = backfills(design).iter().map(|backfill| backfill.table).collect();
    let deferred: BTreeSet<_> = backfilled.iter().copied().collect();
    let others = (0..design.tables.len()).filter(|position| !deferred.contains(position));
    others.chain(backfilled).collect()
}

/// The information on one table that the scripts need.
struct Description<'a> {
    table: &'a PlannedTable,
    /// For a lookup table, the table that it indexes.
    owner: Option<&'a PlannedTable>,
    /// The table or its owner, before any repair.
    source: &'a Table,
}

impl Description<'_> {
    /// The statement that adds the table to `shardlab.tables`.
    fn insert(&self, id: usize) -> String {
        let table = self.table;
        let placement = match table.design.placement {
            Placement::Backfill => Placement::Sharded,
            other => other,
        };
        let generated = table.columns.iter().filter(|column| column.generated.is_some());
        let backfill = table.design.backfill.as_ref();
        let or_null = |value: Option<String>| value.unwrap_or_else(|| "NULL".into());
        let fields = [
            ("id", format!("{id}")),
            ("name", postgres_literal(&table.name)),
            ("placement", postgres_literal(placement.keyword())),
            ("columns", array(table.columns.iter().map(|column| &column.name))),
            ("generated_columns", array(generated.map(|column| &column.name))),
            ("primary_key", array(self.source.primary_key())),
            ("shard_key", array(table.shard_key())),
            ("key_types", array(table.columns_named(table.shard_key()).map(hashed_type))),
            ("required_columns", array(self.required_columns())),
            ("parent", or_null(backfill.map(|relation| postgres_literal(&relation.parent)))),
            ("child_columns", or_null(backfill.map(|relation| array(&relation.columns)))),
            ("parent_columns", or_null(backfill.map(|relation| array(&relation.parent_columns)))),
            ("owner", or_null(self.owner.map(|owner| postgres_literal(&owner.name)))),
            ("text_columns", array(self.text_columns())),
        ];
        let values = join(fields, ",\n", |(name, value)| format!("    {value} AS {name}"));
        format!("INSERT INTO shardlab.tables SELECT\n{values}")
    }

    /// The columns that the export declares as text or as an array of text. The advisor also reads
    /// an unknown type as text, so the scripts check the real types of these columns on the source.
    fn text_columns(&self) -> impl Iterator<Item = &String> {
        let is_text = |column: &&Column| column.sql_type.trim_end_matches("[]") == "text";
        self.source.columns.iter().filter(is_text).map(|column| &column.name)
    }

    /// The columns that are NOT NULL on the target, but may be NULL on the source: a lookup table's
    /// indexed column, and a backfilled key until its parent row exists.
    fn required_columns(&self) -> Vec<&String> {
        let indexed = self.owner.map_or(&[][..], |_| self.table.shard_key());
        let holder = self.owner.unwrap_or(self.table);
        let backfilled = holder.design.backfill.as_ref().map_or(&[][..], |_| holder.shard_key());
        let mandatory = holder.columns_named(backfilled).filter(|column| column.not_null);
        indexed.iter().chain(mandatory.map(|column| &column.name)).collect()
    }
}

/// A type that hashes on the source as the column does on the target, where an enum is text.
fn hashed_type(column: &Column) -> &str {
    if column.kind == Kind::Enum { "text" } else { &column.sql_type }
}

fn array<S: AsRef<str>>(items: impl IntoIterator<Item = S>) -> String {
    format!("ARRAY[{}]::text[]", join(items, ", ", |item| postgres_literal(item.as_ref())))
}
