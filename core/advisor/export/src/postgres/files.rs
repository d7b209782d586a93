//! Renders the postgres_fdw setup as psql scripts for the coordinator and for each shard.
//!
//! Each server gets one script to run before the rows are copied and one to run afterwards. The
//! shards' addresses are psql variables, which `migrate.sh` sets; see `online`.

use super::{ServerOptions, online, setup_of};
use crate::migration::{Deployment, psql_file};
use crate::plan::Plan;
use alloc::{format, string::String, vec, vec::Vec};
use shardlab_advisor_model::Design;

const VALIDATION: &str = "Validated on a real server: the test suite applies exports of other \
    schemas to PostgreSQL, and migrates under concurrent writes. `shardlab verify` and `shardlab \
    verify --migrate` do so with yours.";

const REQUIREMENTS: &str = "Create an empty database on the coordinator and on each shard. All \
    servers and psql must be PostgreSQL 15 or later, with the contrib modules, such as dblink and \
    postgres_fdw. All databases must have the same encoding. Export `SOURCE`, `TARGET` \
    with the coordinator's URI, and `SHARDS` with the shards' URIs, separated by spaces. Each URI \
    must name a superuser, and must work from every server, including its own. The coordinator \
    keeps using a shard's parameters, such as `sslmode`.\n\n\
    Keep passwords out of the URIs, in the `.pgpass` files of your machine and of the account that \
    runs PostgreSQL on each server. `SHARD_PASSWORD` optionally sets the password of the \
    superuser's user mappings. Each application role needs a user mapping with a password for each \
    shard, and grants on the sequences, the lookup tables and the schemas `shard_N` and their \
    tables, as well as on its own tables. The mapped role needs grants on the shard.";

const DIFFERENCES: &[&str] = &[
    "Write through the coordinator, which holds the sequences and the triggers. A direct connection \
     to a shard may only update a sharded table, in columns that are in no key or global index.",
    "postgres_fdw has no two-phase commit and no snapshot across shards. A failure during COMMIT \
     can leave a cross-shard transaction, a reference copy or a lookup entry half applied.",
    "Remote transactions run at REPEATABLE READ: retry serialization failures. Set \
     `lock_timeout` on the shards, because deadlocks across them are not detected.",
    "`ON CONFLICT (columns)` works only on reference tables. Elsewhere, use `ON CONFLICT DO \
     NOTHING` followed by an UPDATE.",
    "`ON CONFLICT DO NOTHING` skips only duplicates with the same shard key. If a lookup table \
     keeps a column unique and the duplicate has another shard key, the INSERT fails with SQLSTATE \
     23505 and changes nothing. On such a table, insert under a savepoint and catch that error.",
    "A constraint that is INITIALLY DEFERRED stays so. The coordinator has every written shard \
     check it before the first one commits, so a violation changes nothing. That costs each \
     writing transaction a read of `pg_locks`, and a round trip to each shard that it has written. \
     The check covers the writes made with the user mapping of the role that commits, so use one \
     mapping `FOR PUBLIC` if views or functions write as another role. It is exported only if \
     the schema has such a constraint, so do not add the first one by hand.",
    "`SET CONSTRAINTS ALL IMMEDIATE` reaches the shards, but the command can neither name one of \
     their constraints nor defer one that is INITIALLY IMMEDIATE.",
    "NOWAIT and SKIP LOCKED do not reach the shards, and `xmin` reads as 0. Run a job queue on a \
     direct connection to its shard, and use a version column for optimistic locking.",
    "A shard refuses an UPDATE that would move a row to another shard. Delete and insert instead.",
    "Joins with reference tables run on the coordinator, which has its own copy.",
];

pub(crate) fn deployment(plan: &Plan, design: &Design, shards: usize) -> Deployment {
    let variables = |shard| ServerOptions {
        host: format!(":'host_{shard}'"),
        port: format!(":'port_{shard}'"),
        database: format!(":'database_{shard}'"),
        user: format!(":'user_{shard}'"),
        password: Some(":'password'".into()),
    };
    let servers: Vec<_> = (0..shards).map(variables).collect();
    let setup = setup_of(plan, &servers);
    let mut files = vec![
        psql_file("coordinator.sql", "migrate.sh sets the shards' addresses.", &setup.coordinator),
        psql_file(
            "after-load.sql",
            "For the coordinator, after the copy.",
            &setup.coordinator_after_load,
        ),
        psql_file("types.sql", "For every server of the target, before its tables.", &setup.types),
    ];
    for (shard, (tables, keys)) in setup.shards.iter().zip(&setup.shards_after_load).enumerate() {
        let purpose = "The parents in the schema `sharding` refuse rows of other shards.";
        files.push(psql_file(&format!("shard-{shard}.sql"), purpose, tables));
        files.push(psql_file(&format!("shard-{shard}-after-load.sql"), "Foreign keys.", keys));
    }
    files.extend(online::files(plan, design, shards));
    Deployment {
        files,
        validation: VALIDATION,
        requirements: REQUIREMENTS,
        create: "bash migrate.sh create".into(),
        finish: String::new(),
        differences: DIFFERENCES,
    }
}
