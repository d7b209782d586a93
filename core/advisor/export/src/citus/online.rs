//! Writes `runbook-online.md`, which distributes the present database with Citus's own functions.
//!
//! Citus is an extension, so the source itself can become the coordinator, and no client has to be
//! redirected. `create_distributed_table_concurrently` copies a table to the workers by logical
//! replication, and blocks writes only while it switches.
//!
//! Citus refuses a table whose constraints lack the shard key. The scripts therefore first replace
//! them, without long locks. For example, `PRIMARY KEY (id)` gives way to an index on
//! `(tenant_id, id)` that is built concurrently and then becomes the primary key.

use super::distribute;
use crate::ddl;
use crate::migration::runbook::{Step, not_run, on_source};
use crate::migration::{file, psql_file};
use crate::plan::{Plan, PlannedTable};
use crate::quote::{MAX_NAME_BYTES, identifier, is_word_character, restricted};
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::{ExportFile, Index, Table};

const PREPARE: &str = "Install Citus 12 or later on the source, with `shared_preload_libraries = \
    citus` and `wal_level = logical`, which takes a restart. Run `CREATE EXTENSION citus`, \
    `citus_set_coordinator_host`, and `citus_add_node` for each worker. Then backfill the keys, \
    change the application and check the rows, as `runbook.md` says.\n\n\
    Make by hand the repairs that change the type of a key or a generated column; a new type \
    rewrites the table. Give each sharded table a primary key or a replica identity, or its \
    updates and deletes fail while it is distributed.";

const CONSTRAINTS: &str = "The script drops the foreign keys, which are not enforced until the \
    clean-up. It gives up if it cannot get a lock within a second, or finds a NULL in a shard key. \
    Continue from the statement that failed, after dropping any invalid index.";

const DISTRIBUTE: &str = "Each sharded table is copied in the background, and its writes pause \
    only at the end. A reference table blocks its writes while it is copied. After an \
    interruption, continue with the first table that the view `citus_tables` does not list.\n\n\
    Citus has no command that compares checksums. Compare a new run of `preflight.sql` with the \
    earlier one. Lookup tables start empty, so fill them once the application maintains them.";

const GO_BACK: &str = "`SELECT undistribute_table('name', cascade_via_foreign_keys => true)` moves \
    a table back to the coordinator, with all writes. Unlike the way there, it blocks the table \
    while it copies the rows.";

const CLEAN_UP: &str = "The coordinator may keep the old rows of a table, which can make the \
    validation of a foreign key fail. Remove them with \
    `SELECT truncate_local_data_after_distributing_table('name')`, and then add the foreign keys.";

pub(super) fn files(plan: &Plan, shards: usize) -> [ExportFile; 4] {
    let mut constraints = vec![String::from("SET lock_timeout = '1s'")];
    for relation in plan.source.tables.iter().flat_map(|table| &table.foreign_keys) {
        constraints.push(drop_constraint(&relation.table, &relation.name));
    }
    for (table, source) in plan.tables.iter().zip(&plan.source.tables) {
        for exclusion in source.exclusions.iter().filter(|declared| !table.keeps(declared)) {
            constraints.push(drop_constraint(&table.name, &exclusion.name));
        }
        constraints.extend(require_key(table, source));
        constraints.extend(replace_indexes(table, source));
    }
    let mut distribution = vec![format!("SET citus.shard_count = {shards}")];
    for lookup in plan.tables.iter().flat_map(|table| &table.lookups) {
        let columns = ddl::columns(&lookup.table);
        distribution.extend(ddl::create_table(&lookup.table, columns, /* key_options */ ""));
    }
    distribution.extend(distribute(plan, "create_distributed_table_concurrently"));
    [
        file("runbook-online.md", &runbook()),
        psql_file(
            "online-constraints.sql",
            "Adds the shard keys to the constraints.",
            &constraints,
        ),
        psql_file("online-distribute.sql", "Distributes the source's tables.", &distribution),
        psql_file("online-foreign-keys.sql", "Adds the foreign keys again.", &foreign_keys(plan)),
    ]
}

fn drop_constraint(table: &str, name: &str) -> String {
    format!("ALTER TABLE {} DROP CONSTRAINT IF EXISTS {}", identifier(table), identifier(name))
}

/// Makes the shard key NOT NULL. A validated CHECK spares that a scan under an exclusive lock.
fn require_key(table: &PlannedTable, source: &Table) -> Vec<String> {
    let alter = format!("ALTER TABLE {}", identifier(&table.name));
    let is_nullable = |name: &&String| source.column(name).is_some_and(|column| !column.not_null);
    let statements = table.shard_key().iter().filter(is_nullable).flat_map(|name| {
        let column = identifier(name);
        [
            format!("{alter} ADD CONSTRAINT has_shard_key CHECK ({column} IS NOT NULL) NOT VALID"),
            format!("{alter} VALIDATE CONSTRAINT has_shard_key"),
            format!("{alter} ALTER {column} SET NOT NULL"),
            format!("{alter} DROP CONSTRAINT has_shard_key"),
        ]
    });
    statements.collect()
}

/// Builds the indexes that the source lacks, and then drops those that the plan has replaced.
fn replace_indexes(table: &PlannedTable, source: &Table) -> Vec<String> {
    let is_among = |index: &Index, others: &[Index]| {
        others.iter().any(|other| *other == Index { name: other.name.clone(), ..index.clone() })
    };
    let (mut builds, mut swaps) = (Vec::new(), Vec::new());
    for index in source.indexes.iter().filter(|index| !is_among(index, &table.indexes)) {
        swaps.push(drop_constraint(&table.name, &index.name));
        swaps.push(format!("DROP INDEX IF EXISTS {}", identifier(&index.name)));
    }
    for index in table.indexes.iter().filter(|index| !is_among(index, &source.indexes)) {
        let name = restricted(&format!("{}_new", index.name), MAX_NAME_BYTES, is_word_character);
        let renamed = Index { name: name.clone(), ..index.clone() };
        builds.extend(ddl::create_index(table, &renamed, "CONCURRENTLY "));
        if index.is_primary {
            let table = identifier(&table.name);
            swaps.push(format!(
                "ALTER TABLE {table} ADD PRIMARY KEY USING INDEX {}",
                identifier(&name)
            ));
        }
    }
    if builds.is_empty() && swaps.is_empty() {
        return builds;
    }
    // A concurrent build waits for older transactions without blocking any, so it needs no timeout.
    let between = ["SET lock_timeout = '1s'", "BEGIN"].map(String::from);
    [&["RESET lock_timeout".into()], &builds[..], &between, &swaps, &["COMMIT".into()]].concat()
}

/// NOT VALID adds a foreign key at once, and its validation then blocks no writes.
fn foreign_keys(plan: &Plan) -> Vec<String> {
    let relations = plan.tables.iter().flat_map(|table| &table.foreign_keys);
    let statements = relations.flat_map(|relation| {
        let (table, name) =
            (identifier(&relation.table), identifier(&ddl::constraint_name(relation)));
        [
            ddl::add_foreign_key(relation, identifier) + " NOT VALID",
            format!("ALTER TABLE {table} VALIDATE CONSTRAINT {name}"),
        ]
    });
    statements.collect()
}

fn runbook() -> String {
    let explained = |file: &str, text: &str| format!("{}\n\n{text}", on_source(file));
    not_run(
        "Citus",
        [
            Step::new("Prepare the source", PREPARE.into()),
            Step::new("Replace the constraints", explained("online-constraints.sql", CONSTRAINTS)),
            Step::new("Distribute the tables", explained("online-distribute.sql", DISTRIBUTE)),
            Step::new(
                "Clean up",
                format!("{CLEAN_UP}\n\n{}", on_source("online-foreign-keys.sql")),
            ),
            Step::new("Go back if necessary", GO_BACK.into()),
        ],
    )
}
