//! Exports a design for CockroachDB.
//!
//! CockroachDB has no separate shard key: it splits each table into ranges of its primary key. The
//! plan therefore makes the shard key a prefix of the primary key, which keeps the rows of one key
//! value adjacent. If the two keys are equal, the primary key is also hash-sharded.

use crate::ddl;
use crate::migration::{Deployment, psql_file, transfer};
use crate::plan::Plan;
use crate::quote::identifier;
use alloc::{format, vec, vec::Vec};

const VALIDATION: &str = "Not validated on CockroachDB. The test suite only applies exports of \
    other schemas to PostgreSQL, without CockroachDB's own clauses.";

const REQUIREMENTS: &str = "Set `TARGET` to the URI of an empty database (CockroachDB 24.1 or \
    later). It lacks some of PostgreSQL's types and functions, such as ranges; replace those that \
    it refuses.";

const DIFFERENCES: &[&str] = &[
    "The rows of one key are adjacent within a table, but tables are not co-located. Expect more \
     transactions across nodes than the report shows.",
    "A primary key is hash-sharded only if it equals the shard key. Other tables are ordered by \
     the shard key, so a rising key sends new rows to one range.",
    "Every secondary index is global.",
    "Reference tables are ordinary tables, unless you apply `multi-region.sql`.",
    "Transactions are SERIALIZABLE by default: retry SQLSTATE 40001.",
    "Each sequence is a point of contention. Prefer UUIDs for tables with many inserts.",
];

pub(crate) fn deployment(plan: &Plan, shards: usize) -> Deployment {
    let hash = format!(" USING HASH WITH (bucket_count = {shards})");
    let mut statements = plan.prerequisites.clone();
    for table in &plan.tables {
        // The hash covers all columns, so it would scatter the rows of a shorter shard key.
        let options = if table.primary_key() == table.shard_key() { hash.as_str() } else { "" };
        statements.extend(ddl::create_sequences(table));
        statements.extend(ddl::create_table(table, ddl::columns(table), options));
    }
    let references = plan.tables.iter().filter(|table| table.is_reference());
    let locality_changes: Vec<_> = references
        .map(|table| format!("ALTER TABLE {} SET LOCALITY GLOBAL", identifier(&table.name)))
        .collect();
    Deployment {
        files: vec![
            psql_file("cockroachdb.sql", "Creates the tables.", &statements),
            psql_file(
                "multi-region.sql",
                "Optional; needs a database with a primary region.",
                &locality_changes,
            ),
            ddl::after_load(plan),
            transfer::to_postgres(plan),
        ],
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: transfer::apply("cockroachdb.sql"),
        finish: transfer::apply("after-load.sql"),
        differences: DIFFERENCES,
    }
}
