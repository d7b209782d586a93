//! Makes the shards check their deferred constraints before any of them commits.
//!
//! postgres_fdw commits on one shard after another, without two-phase commit, and a shard checks a
//! deferred constraint only during its own COMMIT. For example, `DELETE FROM kinds WHERE id = 1`
//! removes the row from both copies of a reference table. Shard 0 commits, and shard 1 then finds
//! that one of its rows still refers to that kind. The client gets an error, but the copies differ.
//!
//! The coordinator runs its own deferred triggers before the first shard commits, so one of them
//! can ask the shards to check. Every server has an empty table `shardlab_deferred_checks`:
//!
//! 1. A foreign table cannot have a deferred trigger. The first write of a transaction therefore
//!    inserts a row into the coordinator's empty table, which has one, and deletes the row again.
//! 2. At COMMIT, that trigger sends a DELETE to the empty table of each shard that the transaction
//!    has written. It finds those shards by its own locks. A row trigger could record them too, but
//!    would keep postgres_fdw from sending an UPDATE or a DELETE to the shard as one statement.
//! 3. The DELETE fires a trigger on the shard, which runs `SET CONSTRAINTS ALL IMMEDIATE` in the
//!    open transaction. A violation now aborts the transaction on all servers.
//!
//! A check that has passed stays valid until the commit, because it locks the rows that it relies
//! on. The functions run as the caller, since postgres_fdw has a separate connection and
//! transaction for each user mapping.

use super::{INTERNAL_SCHEMA, foreign_table};
use crate::plan::{Plan, has_deferred_constraints};
use crate::quote::{dollar_quoted, identifier};
use alloc::{format, string::String, vec, vec::Vec};

/// The name of the empty table, and the beginning of the names of its functions.
const CHECKS: &str = "shardlab_deferred_checks";

/// A setting that is `on` while the coordinator's deferred trigger is waiting to fire.
const IS_PENDING: &str = "shardlab.is_check_pending";

/// Creates a trigger function. `settings` are further SET clauses.
fn function(suffix: &str, settings: &str, body: &str) -> String {
    format!(
        "CREATE FUNCTION {INTERNAL_SCHEMA}.{CHECKS}_{suffix}() RETURNS trigger\n    \
         LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp{settings} AS {}",
        dollar_quoted(body)
    )
}

/// The statements for a shard, or none if no constraint is deferred.
pub(super) fn shard_statements(plan: &Plan) -> Vec<String> {
    if !has_deferred_constraints(plan) {
        return Vec::new();
    }
    // The transaction goes on if the application has asked for the check with SET CONSTRAINTS.
    let check = "BEGIN
    SET CONSTRAINTS ALL IMMEDIATE;
    SET CONSTRAINTS ALL DEFERRED;
    RETURN NULL;
END";
    vec![
        format!("CREATE UNLOGGED TABLE {CHECKS} ()"),
        format!("GRANT SELECT, DELETE ON {CHECKS} TO PUBLIC"),
        function("run", /* settings */ "", check),
        format!(
            "CREATE TRIGGER run_checks BEFORE DELETE ON {CHECKS}\n    \
             EXECUTE FUNCTION {INTERNAL_SCHEMA}.{CHECKS}_run()"
        ),
    ]
}

/// The statements for the coordinator, or none if no constraint is deferred. Every table gets the
/// trigger, because a cascade can lead from any of them to a deferred constraint.
pub(super) fn coordinator_statements(plan: &Plan, shards: usize) -> Vec<String> {
    if !has_deferred_constraints(plan) {
        return Vec::new();
    }
    let mut statements = vec![
        format!("CREATE UNLOGGED TABLE {CHECKS} ()"),
        format!("GRANT SELECT, INSERT, DELETE ON {CHECKS} TO PUBLIC"),
        request_function(),
        run_function(),
        format!(
            "CREATE CONSTRAINT TRIGGER run_checks AFTER INSERT ON {CHECKS} INITIALLY DEFERRED\n    \
             FOR EACH ROW EXECUTE FUNCTION {INTERNAL_SCHEMA}.{CHECKS}_run()"
        ),
    ];
    for shard in 0..shards {
        let name = format!("shard_{shard}.{CHECKS}");
        statements.extend([
            foreign_table(&name, "()", shard),
            format!("ALTER FOREIGN TABLE {name} OPTIONS (use_remote_estimate 'false')"),
            format!("GRANT DELETE ON {name} TO PUBLIC"),
        ]);
    }
    statements.extend(plan.with_lookups().map(|table| {
        format!(
            "CREATE TRIGGER request_checks AFTER INSERT OR UPDATE OR DELETE ON {}\n    \
             EXECUTE FUNCTION {INTERNAL_SCHEMA}.{CHECKS}_request()",
            identifier(&table.name)
        )
    }));
    statements
}

/// Step 1. A sequential scan would make all SERIALIZABLE transactions conflict with each other.
fn request_function() -> String {
    let body = format!(
        "DECLARE
    request tid;
BEGIN
    IF current_setting('{IS_PENDING}', true) IS DISTINCT FROM 'on' THEN
        PERFORM set_config('{IS_PENDING}', 'on', true);
        INSERT INTO public.{CHECKS} DEFAULT VALUES RETURNING ctid INTO request;
        DELETE FROM public.{CHECKS} WHERE ctid = request;
    END IF;
    RETURN NULL;
END"
    );
    function("request", " SET enable_seqscan = off", &body)
}

/// Step 2. The catalog supplies the servers, so that one which is added later is checked too.
fn run_function() -> String {
    let body = format!(
        "DECLARE
    checks regclass;
BEGIN
    PERFORM set_config('{IS_PENDING}', 'off', true);
    FOR checks IN
        SELECT ftrelid FROM pg_foreign_table JOIN pg_class ON oid = ftrelid
        WHERE relname = '{CHECKS}' AND ftserver = ANY (ARRAY(
            SELECT (SELECT ftserver FROM pg_foreign_table WHERE ftrelid = relation) FROM pg_locks
            WHERE pid = pg_backend_pid() AND mode = 'RowExclusiveLock'))
        ORDER BY ftserver
    LOOP
        EXECUTE format('DELETE FROM %s', checks);
    END LOOP;
    RETURN NULL;
END"
    );
    function("run", /* settings */ "", &body)
}
