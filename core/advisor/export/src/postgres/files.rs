//! Renders the postgres_fdw setup as psql scripts for the coordinator and for each shard.
//!
//! Each server gets one script to run before the rows are copied and one to run afterwards. The
//! shards' addresses are placeholders that the user fills in.

use super::{Endpoint, setup_of};
use crate::migration::transfer::{self, PSQL, apply};
use crate::migration::{Deployment, psql_file};
use crate::plan::Plan;
use alloc::{format, vec, vec::Vec};

const VALIDATION: &str = "Validated on a real server: the test suite applies exports of other \
    schemas to PostgreSQL. `shardlab verify` does so with yours.";

const REQUIREMENTS: &str = "Create an empty database on the coordinator and on each shard \
    (PostgreSQL 15 or later). Set `TARGET` to the coordinator's URI, as a superuser, and the Bash \
    array `SHARDS` to the shards' URIs. Enter the shards' addresses and passwords at the top of \
    `coordinator.sql`. Each application role needs user mappings and grants, also on the schemas \
    `shard_N`.";

const DIFFERENCES: &[&str] = &[
    "Write only through the coordinator, which holds the sequences and the triggers.",
    "postgres_fdw has no two-phase commit and no snapshot across shards. A failure during COMMIT \
     can leave a cross-shard transaction, a reference copy or a lookup entry half applied.",
    "Remote transactions run at REPEATABLE READ: retry serialization failures. Set \
     `lock_timeout` on the shards, because deadlocks across them are not detected.",
    "`ON CONFLICT (columns)` works only on reference tables. Elsewhere, use `ON CONFLICT DO \
     NOTHING` followed by an UPDATE.",
    "A shard refuses an UPDATE that would move a row to another shard. Delete and insert instead.",
    "Joins with reference tables run on the coordinator, which has its own copy.",
];

pub(crate) fn deployment(plan: &Plan, shards: usize) -> Deployment {
    let placeholder = |shard| Endpoint {
        host: format!("shard-{shard}.example"),
        port: 5432,
        database: "app".into(),
        user: "app".into(),
        password: Some("change me".into()),
    };
    let endpoints: Vec<_> = (0..shards).map(placeholder).collect();
    let setup = setup_of(plan, &endpoints);
    let mut files = vec![
        psql_file("coordinator.sql", "Enter the shards' addresses first.", &setup.coordinator),
        psql_file(
            "after-load.sql",
            "For the coordinator, after the copy.",
            &setup.coordinator_after_load,
        ),
    ];
    for (shard, (tables, keys)) in setup.shards.iter().zip(&setup.shards_after_load).enumerate() {
        let purpose = "The parents in the schema `sharding` refuse rows of other shards.";
        files.push(psql_file(&format!("shard-{shard}.sql"), purpose, tables));
        files.push(psql_file(&format!("shard-{shard}-after-load.sql"), "Foreign keys.", keys));
    }
    files.push(transfer::to_postgres(plan));
    // A shell loop that runs `shard-N<suffix>.sql` on each shard N.
    let on_shards = |suffix| {
        let last = shards.saturating_sub(1);
        format!(
            "for n in {{0..{last}}}; do \
             {PSQL} -d \"${{SHARDS[n]}}\" -f shard-$n{suffix}.sql; done\n"
        )
    };
    Deployment {
        files,
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: on_shards("") + &apply("coordinator.sql"),
        finish: on_shards("-after-load") + &apply("after-load.sql"),
        differences: DIFFERENCES,
    }
}
