//! The steps of the runbook that are particular to the online migration.

use super::estimate::Estimate;
use crate::migration::runbook::{Step, commands, markdown_table, switch_step};
use crate::plan::Plan;
use alloc::{format, string::String};
use shardlab_base::number::pluralize;

const BACKFILL: &str = "This step first checks the source, and changes nothing if it finds a \
    problem. It then adds columns and triggers, and fills the older rows in short transactions, \
    without firing your own triggers. `BATCH_PAGES` (50) and `BATCH_DELAY_MS` (10) set the pace. \
    A statement that needs a lock gives way after 300 ms and tries again.\n\n\
    Only the exported tables of the schema `public` move. The step refuses any other table, also \
    one of an extension, and large objects. Move such a table to `public` and export again, or \
    export `LEAVE_BEHIND` with the schemas and tables that are to stay, as in \
    `audit public.spatial_ref_sys pg_largeobject`. These remain writable on the source, and must \
    have no foreign key to or from a table that moves. Each handover repeats the check.\n\n\
    The checksums compare only rows, so the step also searches the source's catalog for whatever \
    changes behavior and is not in the export: row-level security, policies, triggers, rules, \
    functions, extensions, views, constraints, defaults, collations, sequences, publications and \
    the database's settings. It prints a name for each, such as `trigger.orders.audit`, and \
    refuses until `REVIEWED` lists that name or its beginning, as in `trigger.orders function`. \
    The search is not repeated, so create no such object from now on. Review them as follows:\n\n\
    - **If the dump was old or partial,** export again from a new one. A share link also lacks \
    some constraints and the options of sequences.\n\
    - **To keep an object,** add it to the export before you create the target. Extensions and \
    sequences belong in `types.sql`; functions, triggers and policies in `coordinator.sql`; and \
    constraints in each `shard-N.sql`. An unsharded table is a foreign table, which can have no \
    policies on the coordinator.\n\
    - **A lost constraint can block the way back.** The target then accepts a row that the source \
    refuses, such as a booking that overlaps another. To rule that out, drop the constraint on the \
    source too.\n\
    - **An unknown type,** such as `citext` or `geometry`, is declared as text, and named as in \
    `type.citext`. To keep it, restore it in `coordinator.sql`, in each `shard-N.sql` and, for a \
    shard key or a lookup table, in the `key_types` of `migration-plan.sql`.\n\n\
    From now until the clean-up, the source differs in these ways:\n\n\
    - TRUNCATE and changes to tables and types are refused, because replication would not carry \
    them. For a change that adds no table or partition and leaves the columns alone, first run \
    `SET shardlab.allow_ddl = on`.\n\
    - Triggers fill the backfilled keys, and pass a parent's new key on to its children. Only the \
    source has them, so the application must supply the keys itself before the switch. Index the \
    children's references if such keys change. The change is refused above READ COMMITTED.\n\
    - Each lookup table also exists on the source.\n\
    - A table without a primary key has the column `shardlab_row_id`. A table whose shard key has \
    a user-defined type, such as an enum, has the column `shardlab_shard`. Check that the \
    application tolerates new columns in `SELECT *` and in COPY without a list of columns.\n\
    - A table that is partitioned by range or list, and has no default partition, gets one that \
    refuses every row. Create the partitions that the application will need before this step.\n\
    - A role that runs `pg_dump` needs `pg_read_all_data`, because of the migration's own tables.\n\
    - Sharded tables have `REPLICA IDENTITY FULL`, so that a row whose key changes can move to its \
    new shard. So do partitioned tables without a primary key, also on the target. Their updates \
    and deletes write more WAL.";

const UNKNOWN_SKEW: &str = "**The table assumes that the rows spread evenly,** because the input \
    does not show how they divide among the keys. The copy lasts as long as the fullest shard \
    needs, so give the advisor the columns' statistics if one tenant may be large.";

const KNOWN_SKEW: &str = "The size of the fullest shard follows the report's estimate of its \
    share. The copy lasts as long as that shard needs.";

const MISSING_KEYS: &str = "The source notes each write whose key it had to fill or correct, and \
    `bash migrate.sh status` shows when each table last had one. An UPDATE that only gives a row \
    another parent is not noted, although the target will not change the key for it. The switch \
    is refused until there has been no such write for `KEYS_QUIET_SECONDS` (600). Raise that to \
    cover jobs that run rarely, or set it to 0 to switch regardless, for example if the new code \
    is deployed together with the switch.";

const COPY: &str = "Each shard copies its rows from the source, and then follows its changes. The \
    step ends when all have caught up, and the foreign keys have been added.\n\n\
    **Watch the source's disk.** It keeps all WAL that a shard has not yet applied, including \
    that written during the copy of the largest table. `bash migrate.sh status` shows the amount. \
    Set `max_slot_wal_keep_size` to what the disk can spare. If a slot exceeds it, or is lost in a \
    failover, clean up and start again with empty databases on the target.";

const COMPARE: &str = "Writes wait for a moment while every server takes a snapshot of the same \
    state. The checksums of all tables, reference copies and lookup tables are then computed in \
    these snapshots, while writes continue. VACUUM cannot remove newer dead rows meanwhile. The \
    switch is refused until a comparison has succeeded. You can also compare after the switch.\n\n\
    Two kinds of write to the source may not reach the target: one under \
    `session_replication_role = replica`, which skips the triggers, and a row whose key cannot be \
    backfilled because it has no parent. After either, the switch needs another comparison.";

const SWITCH: &str = "First create the application's roles, grants, functions and triggers on \
    the coordinator, and try its queries there. The coordinator and the shards refuse writes \
    until now. Until the clean-up, keep the `options` of the foreign servers, by which a shard \
    recognizes the coordinator.\n\n\
    The step holds back new writes, waits for the open ones and for the shards, and advances \
    the target's sequences, which skip up to 1,000 values. It then closes the source and opens \
    the target. If a long transaction or a slow shard would stretch the pause beyond \
    `PAUSE_LIMIT_MS` (1500), writes continue on the source and the step tries again, up to five \
    times. The pause ends at most 400 ms after that limit, even if the coordinator hangs. After \
    a failed attempt, the shards keep their WAL until the next one.\n\n\
    The source then refuses every write with SQLSTATE 25006, so a client that has not been \
    redirected cannot lose one. The application must retry such a write on the target. To \
    redirect it at once, set `REDIRECT` to a program that reconfigures your connection pooler. \
    It is called with the argument `target`, or `source` on the way back. Reads are not \
    refused, so a client that stays behind may read old rows.\n\n\
    If the step is interrupted between closing and opening, neither side takes writes. Run it \
    again at once.";

const GO_BACK: &str = "After the switch, the source follows the target by logical replication. \
    `bash migrate.sh go-back` returns the writes to the source with the same short pause, and \
    keeps those that the target has acknowledged, also on a shard directly. A direct write to a \
    shard's copy of a reference table does not go back, so it must be undone and followed by a \
    comparison. A new attempt needs a clean-up and an empty target. Before the switch, the \
    clean-up alone abandons the migration.\n\n\
    Replication silently skips a change whose row it does not find. Unless a comparison has \
    succeeded since the switch, `go-back` therefore begins with one, while the target still takes \
    writes. **Run `bash migrate.sh compare` once the target has taken some writes,** so that the \
    way back is quick when you need it. A comparison covers only the writes before it, so repeat \
    it before going back if you have the time.\n\n\
    Replication also checks neither foreign keys nor deferrable constraints, and runs no cascades, \
    so the source accepts the orphans and duplicates that the target has let through. Once the \
    source takes writes again, `go-back` reads the tables of all foreign keys and deferrable \
    constraints. It fails if any is violated, and prints a statement that corrects or finds \
    the rows. The clean-up is refused until you have corrected them or dropped the constraint, \
    since a dump of the source could not be restored.";

const CONFLICTS: &str = "The source still has the constraints that the repairs have widened or \
    left out, so it may refuse a row that the target has accepted, such as a duplicate. The \
    changes of that row's server then wait in its WAL. Nothing is lost, but there is no way back \
    until they continue, so watch `bash migrate.sh status` for the word STOPPED. That step and \
    `go-back` name the constraint, the key and the row that waits.\n\n\
    1. Through the coordinator, change or delete rows until none violates the constraint. For a \
    duplicate, either of the two rows will do.\n\
    2. Run `bash migrate.sh repair`. It lets the source skip the refused rows, copies every row \
    that then differs from the target, and ends with a comparison. It pauses writes three times, \
    and reads all tables twice, and those that differ a third time. Until it has succeeded, the \
    source may lack rows, and `go-back` is refused.\n\n\
    Two shortcuts need no repair, and let replication continue within seconds. If the row that the \
    source already has is on another shard than the row that waits, change or delete the former \
    through the coordinator. On the same shard, that change would queue behind the refused row. \
    Or, unless the constraint is a primary key, drop it on the source under `SET \
    shardlab.allow_ddl = on`.\n\n\
    A repair needs all servers. If one is lost, save the other row with that key and delete it on \
    the source, under `SET shardlab.allow_writes = on` and `SET session_replication_role = \
    replica`, which prevents cascades. If the source has no such row, run `CALL \
    shardlab.skip_refused_rows()` there, and keep that session open during `go-back`. The refused \
    row then stays only on its shard. In both cases, the source may apply a later change to the \
    wrong one of the two rows, so check them after going back, and insert the missing one with a \
    new key.\n\n\
    A row that fits none of the source's partitions violates `shardlab_row_fits_no_partition`. If \
    you drop that constraint, the row is stored in the default partition that the message names, \
    and the clean-up keeps that partition.\n\n\
    `status` also shows a subscription as STOPPED after any other error, which it takes from the \
    server's log if that is a readable text file in English. Replication continues by itself once \
    the cause is removed. If a transaction of the target can never be applied, skip it on the \
    source with `ALTER SUBSCRIPTION ... SKIP`, and run `bash migrate.sh repair`.";

const LOST_SERVERS: &str = "If a server is gone for good, or has lost its replication slot, export \
    `LOST` with its name: `source`, `coordinator`, `shard_0` and so on, separated by spaces. Leave \
    the URIs as they are. `go-back`, `clean-up` and `status` then work with the other servers.\n\n\
    - **Before the switch,** `clean-up` abandons the migration, and nothing is lost.\n\
    - **The source, after the switch.** Run `clean-up`, or the target keeps WAL for it forever.\n\
    - **The coordinator or a shard, after the switch.** Restart it if you can, since that loses \
    nothing. Otherwise, `bash migrate.sh go-back` changes nothing, and prints what would be lost: \
    the transactions that the lost servers committed after a given WAL position, in the tables \
    that it lists. Without the coordinator, the sequences continue after the largest values in \
    their columns, which scans a column without an index. `bash migrate.sh go-back \
    --accept-data-loss` then closes the other servers, ends their open transactions, waits for \
    all their writes, and opens the source. This pause has no time limit.\n\n\
    A lost server that returns does not know of this, so keep clients away from it. Its slot \
    still has the lost changes. Before the clean-up, `go-back` without `LOST` closes that server, \
    and drops the slot.";

const CLEAN_UP: &str = "This step ends replication, and with it the way back. It removes the \
    slots, triggers and helper columns, and restores the replica identities. After a switch, it \
    first repeats the check of the source's constraints, which only warns if the target takes the \
    writes. The servers that take \
    no writes keep refusing them, until you run `DROP SCHEMA shardlab CASCADE` there under \
    `SET shardlab.allow_ddl = on`.";

const PRIVILEGES: &str = "`migrate.sh` keeps `public` off its search path, so that no role can \
    plant a function for the superuser to call. The target's definitions need that schema, so \
    until the copy has ended, only superusers may own it or create objects in it there. The \
    tables' owners must be trusted, because the functions in their constraints and indexes run as \
    the superuser, and those functions must qualify the names that they use. Run the other SQL \
    files, such as `preflight.sql`, as the tables' owner if `public` is open to other roles.";

/// The steps from the backfill to the clean-up. `new_keys` is a table of the backfilled keys, and
/// `preparation` holds the steps that come between the backfill and the copy.
pub(crate) fn steps(
    plan: &Plan,
    shards: usize,
    requirements: &str,
    new_keys: &str,
    preparation: [Step; 3],
) -> impl Iterator<Item = Step> {
    let command = |name: &str, text: &str| {
        format!("{}\n\n{text}", commands(&format!("bash migrate.sh {name}")))
    };
    let backfill = format!("{}\n\n{new_keys}", command("backfill", BACKFILL));
    let before = [
        Step::new("Plan the time", duration_step(plan, shards)),
        Step::new("Prepare the servers", servers_step(requirements, shards)),
        Step::new("Backfill the source", backfill.trim_end().into()),
    ];
    let mut switch = command("switch", SWITCH);
    if !new_keys.is_empty() {
        switch = format!("{MISSING_KEYS}\n\n{switch}");
    }
    let after = [
        Step::new("Copy the rows", command("copy", COPY)),
        Step::new("Compare the checksums", command("compare", COMPARE)),
        switch_step(new_keys, &switch),
        Step::new("Go back if necessary", GO_BACK.into()),
        Step::new("If the source refuses a row", CONFLICTS.into()),
        Step::new("If a server is lost", LOST_SERVERS.into()),
        Step::new("Clean up", command("clean-up", CLEAN_UP)),
    ];
    before.into_iter().chain(preparation).chain(after)
}

fn duration_step(plan: &Plan, shards: usize) -> String {
    const ONLINE: &str = "The application keeps running throughout. Every step can be interrupted \
        and run again. `shardlab verify --migrate` rehearses these scripts on temporary servers.";
    let estimate = Estimate::new(plan, shards);
    if estimate.tables_without_size == plan.tables.len() {
        return format!("{ONLINE} Give the advisor the table sizes to get an estimated duration.");
    }
    let omission = match estimate.tables_without_size {
        0 => String::new(),
        count => format!(" The estimate leaves out {} of unknown size.", pluralize(count, "table")),
    };
    let skew = if plan.fullest_shard_share.is_some() { KNOWN_SKEW } else { UNKNOWN_SKEW };
    format!(
        "{ONLINE}\n\n{}\n\nThe rates are assumptions, so time the steps on a restored backup and \
         scale the durations.{omission} It is also assumed that the source can serve all the \
         shards' scans at once. Catching up and validating the foreign keys come on top. \
         Each shard applies changes in one process, so if it needs half of its time for new \
         writes, catching up takes as long as the copy.\n\n{skew}",
        markdown_table(["Step", "Work", "Assumed rate", "Duration"], estimate.rows().into_iter())
    )
}

fn servers_step(requirements: &str, shards: usize) -> String {
    // Each shard and the coordinator subscribe to the source. A subscription needs one slot for its
    // changes, and two more while it copies tables. `migration-checks.sql` checks these numbers.
    let streams = shards + 1;
    format!(
        "{requirements}\n\nEvery server needs `wal_level = logical`. The source also needs {} free \
         `max_replication_slots` and `max_wal_senders`, and for the way back {streams} free \
         `max_logical_replication_workers` and `max_worker_processes`. Changing these settings \
         takes a restart. Materialized views are not migrated.\n\n{PRIVILEGES}",
        3 * streams
    )
}
