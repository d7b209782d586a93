//! The steps that move one tenant of a postgres_fdw cluster to a server of its own.
//!
//! A hash partition cannot single out a value, but it can be partitioned again, by list. The
//! tenant's shard becomes the default partition, and the new server gets the one value. The
//! coordinator's tables keep their triggers, views and grants, and the new server can be created
//! from the old shard's scripts, because the tenant has the same hash there.
//!
//! For example, if tenant 7 hashes to the second of two shards, `orders` ends up with the hash
//! partitions `shard_0.orders` and `sharding.orders`. The latter has the list partitions
//! `tenant.orders` for the value 7 and `shard_1.orders` for all others.
//!
//! Logical replication copies the tenant's rows while the application runs. The application then
//! stops only for changes to the catalog. The old rows are hidden by row level security at first,
//! because deleting them would prolong the stop.

use super::step;
use crate::model::IsolationStep;
use alloc::{format, vec::Vec};

/// Makes the exported trigger functions write to the new server too. The query prints each
/// function's definition, and follows each line that names `shard_0` with a copy that names
/// `tenant`. The psql command `\gexec` then runs the new definitions.
const EXTEND_TRIGGERS: &str = r"SELECT string_agg(line || CASE WHEN strpos(line, ' shard_0.') > 0
    THEN E'\n' || replace(line, ' shard_0.', ' tenant.') ELSE '' END, E'\n' ORDER BY number)
FROM pg_proc, string_to_table(pg_get_functiondef(oid), E'\n') WITH ORDINALITY AS t (line, number)
WHERE pronamespace = 'sharding'::regnamespace GROUP BY oid \gexec";

/// The whole procedure, shown for one table of the group. `table` and `key` are quoted already.
pub(super) fn steps(table: &str, key: &str, shards: usize) -> Vec<IsolationStep> {
    copy_steps(table, key, shards).into_iter().chain(switch_steps(table, key, shards)).collect()
}

/// The steps that run beside the application.
fn copy_steps(table: &str, key: &str, shards: usize) -> [IsolationStep; 5] {
    [
        step(
            "Before the migration, ask the source for the number K of the tenant's shard, called \
             shard_K below. Give that shard the server described above from the start, because \
             the migration copies the tenant to it. The key's type must not be an enum.",
            format!(
                "CREATE TEMP TABLE shardlab_probe (LIKE {table}) PARTITION BY HASH ({key});\n\
                 SELECT k FROM (VALUES ({shards})) AS cluster (shards), \
                 generate_series(0, shards - 1) AS k \
                 WHERE satisfies_hash_partition('shardlab_probe'::regclass, shards, k, \
                 (SELECT {key} FROM {table} WHERE {key} = TENANT LIMIT 1))"
            ),
        ),
        step(
            "Finish the migration, including its clean-up, since it knows only the hash \
             partitions. Then run CREATE PUBLICATION tenant on shard_K. Add each table of the \
             group as shown, and each reference table without WHERE. A table without a primary \
             key first needs REPLICA IDENTITY FULL. The filter refuses a key whose type is an \
             enum or a domain.",
            format!("ALTER PUBLICATION tenant ADD TABLE {table} WHERE ({key} = TENANT)"),
        ),
        step(
            "Create the new server's tables from the export, and let it copy the rows.",
            "psql -d NEW_URI -v ON_ERROR_STOP=1 -f types.sql -f shard-K.sql \
             -c \"CREATE SUBSCRIPTION tenant CONNECTION 'SHARD_URI' PUBLICATION tenant\"",
        ),
        step(
            "Once srsubstate is r throughout its pg_subscription_rel, add the foreign keys.",
            "psql -d NEW_URI -v ON_ERROR_STOP=1 -f shard-K-after-load.sql",
        ),
        step(
            "Register the new server on the coordinator. After the next steps, the application's \
             roles need the same user mappings and grants for it as for a shard.",
            "CREATE SERVER tenant FOREIGN DATA WRAPPER postgres_fdw \
             OPTIONS (host 'NEW_HOST', dbname 'NEW_DATABASE', use_remote_estimate 'true');\n\
             CREATE USER MAPPING FOR CURRENT_USER SERVER tenant OPTIONS (user 'NEW_USER');\n\
             CREATE SCHEMA tenant;\n\
             IMPORT FOREIGN SCHEMA public FROM SERVER tenant INTO tenant",
        ),
    ]
}

/// The steps from stopping the application on. Only the last depends on the size of the tenant.
fn switch_steps(table: &str, key: &str, shards: usize) -> [IsolationStep; 5] {
    [
        step(
            "Stop the application. When this query on shard_K returns true, run DROP SUBSCRIPTION \
             tenant on the new server, and DROP PUBLICATION tenant on shard_K.",
            "SELECT confirmed_flush_lsn >= pg_current_wal_lsn() FROM pg_replication_slots \
             WHERE slot_name = 'tenant'",
        ),
        step(
            "On the coordinator, divide the tenant's hash partition, for each table of the group.",
            format!(
                "ALTER TABLE {table} DETACH PARTITION shard_K.{table};\n\
                 CREATE TABLE sharding.{table} PARTITION OF {table} \
                 FOR VALUES WITH (MODULUS {shards}, REMAINDER K) PARTITION BY LIST ({key});\n\
                 CREATE FOREIGN TABLE tenant.{table} PARTITION OF sharding.{table} \
                 FOR VALUES IN (TENANT) SERVER tenant OPTIONS (schema_name 'public');\n\
                 ALTER TABLE sharding.{table} ATTACH PARTITION shard_K.{table} DEFAULT"
            ),
        ),
        step(
            "In psql on the coordinator, make the reference tables' triggers write to the new \
             server too.",
            EXTEND_TRIGGERS,
        ),
        step(
            "A query without the key would now find the tenant's rows twice. On shard_K, hide the \
             old ones in each table of the group, and then start the application. The role that \
             it uses there must not be a superuser or the table's owner.",
            format!(
                "CREATE POLICY moved ON {table} USING ({key} IS DISTINCT FROM TENANT);\n\
                 ALTER TABLE {table} ENABLE ROW LEVEL SECURITY"
            ),
        ),
        step(
            "On shard_K, delete the old rows as a superuser, children first and in batches if \
             they are many. Row level security can then be disabled.",
            format!("DELETE FROM {table} WHERE {key} = TENANT"),
        ),
    ]
}
