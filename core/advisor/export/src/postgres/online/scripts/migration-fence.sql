-- Ensures that only one side takes writes, and refuses what logical replication would not carry.
--
-- A client that still writes to the source after the switch would get an acknowledgement for a
-- write that never reaches the target. Revoking privileges does not stop an owner, and a setting
-- does not reach open sessions. Every table therefore gets a trigger that passes a *gate*: it takes
-- a shared lock on `shardlab.gate`, and fails if the table `shardlab.closed` exists.
--
-- An exclusive lock on the gate waits for all transactions that have written, and holds back new
-- ones. With a single lock, the order in which the application locks its tables does not matter.
-- The flag is a table instead of a row, because even a transaction with an old snapshot sees the
-- current catalog.
--
-- Each shard has a gate too, since a client can connect to it directly.

CREATE TABLE shardlab.gate ();

-- Writes that may have left the two sides different. A successful comparison deletes the rows of
-- its snapshot, and a handover is refused while a server has any.
CREATE TABLE shardlab.unverified_writes (reason text NOT NULL);

CREATE FUNCTION shardlab.is_subscription_worker() RETURNS boolean LANGUAGE sql
RETURN EXISTS (SELECT FROM pg_stat_subscription WHERE pid = pg_backend_pid());

CREATE FUNCTION shardlab.pass_gate() RETURNS trigger LANGUAGE plpgsql
SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE shardlab.gate IN ROW SHARE MODE;
    IF to_regclass('shardlab.closed') IS NOT NULL THEN
        IF current_setting('shardlab.allow_writes', true) = 'on' THEN
            INSERT INTO shardlab.unverified_writes VALUES ('rows were repaired behind the fence');
        -- The initial copy of a subscription fires statement triggers too.
        ELSIF NOT shardlab.is_subscription_worker() THEN
            RAISE read_only_sql_transaction
                USING MESSAGE = 'this database takes no writes, because of a migration';
        END IF;
    -- This role skips the triggers that fill in keys, and the row filters drop a row without one.
    ELSIF current_setting('session_replication_role') = 'replica'
        AND current_setting('shardlab.is_backfill', true) IS DISTINCT FROM 'on'
    THEN
        INSERT INTO shardlab.unverified_writes
        VALUES (format('%I was written under session_replication_role = replica', TG_TABLE_NAME));
    -- Only the coordinator's copy of a reference table goes back to the source. The setting comes
    -- from mark_connections in migration-servers.sql.
    ELSIF TG_ARGV[0] = 'copy'
        AND current_setting('shardlab.is_from_coordinator', true) IS DISTINCT FROM 'on'
    THEN
        INSERT INTO shardlab.unverified_writes
        VALUES (format('a shard''s copy of %I was written directly', TG_TABLE_NAME));
    END IF;
    -- Replicating one shard's TRUNCATE to the source would also remove the other shards' rows.
    IF TG_OP = 'TRUNCATE' THEN
        RAISE feature_not_supported
            USING MESSAGE = 'TRUNCATE is refused during the migration; use DELETE';
    END IF;
    RETURN NULL;
END $$;

CREATE PROCEDURE shardlab.close_gate() LANGUAGE plpgsql AS $$
BEGIN
    CREATE TABLE IF NOT EXISTS shardlab.closed ();
END $$;

CREATE PROCEDURE shardlab.open_gate() LANGUAGE plpgsql AS $$
BEGIN
    DROP TABLE IF EXISTS shardlab.closed;
END $$;

-- The relations through which a statement can write to a table. A statement trigger fires only for
-- the one that the statement names, which may be a partition, or a shard's parent in `sharding`.
CREATE FUNCTION shardlab.entrances(t shardlab.tables) RETURNS SETOF regclass LANGUAGE sql AS $$
    SELECT relation FROM shardlab.relations(t)
    UNION SELECT relid FROM pg_partition_ancestors(to_regclass(shardlab.qualified(t)))
$$;

-- The statements that fence a table. A foreign table cannot have a trigger for TRUNCATE, but its
-- shard has one.
CREATE FUNCTION shardlab.fence_statements(t shardlab.tables, is_copy boolean = false) RETURNS text
LANGUAGE sql AS $$
    SELECT string_agg(format(
        'CREATE TRIGGER shardlab_fence BEFORE INSERT OR UPDATE OR DELETE %2$s ON %1$s
            EXECUTE FUNCTION shardlab.pass_gate(%3$s);
        ALTER TABLE %1$s ENABLE ALWAYS TRIGGER shardlab_fence', relation,
        CASE WHEN relkind <> 'f' THEN 'OR TRUNCATE' END,
        CASE WHEN is_copy THEN '''copy''' END), '; ')
    FROM shardlab.entrances(t) AS relation JOIN pg_class ON oid = relation
$$;

-- Logical replication does not carry DDL. Temporary tables, views and grants remain allowed. A
-- partition may be in any schema, so it is recognized by its own fence or by that of its parent.
CREATE FUNCTION shardlab.refuse_ddl() RETURNS event_trigger LANGUAGE plpgsql
SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    is_affected boolean;
BEGIN
    IF TG_EVENT = 'sql_drop' THEN
        is_affected := EXISTS (SELECT FROM pg_event_trigger_dropped_objects()
            WHERE schema_name IN ('public', 'shardlab')
                AND object_type IN ('table', 'foreign table', 'table column', 'sequence')
                OR object_type = 'trigger' AND address_names[3] ~ '^(zz_)?shardlab_');
    ELSE
        is_affected := EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
            WHERE schema_name = 'public' OR classid = 'pg_class'::regclass AND EXISTS (
                SELECT FROM pg_trigger WHERE tgname = 'shardlab_fence' AND (tgrelid = objid
                    OR tgrelid IN (SELECT inhparent FROM pg_inherits WHERE inhrelid = objid))));
    END IF;
    IF is_affected AND current_setting('shardlab.allow_ddl', true) IS DISTINCT FROM 'on' THEN
        RAISE feature_not_supported USING MESSAGE = TG_TAG || ' is refused during the migration';
    END IF;
END $$;

CREATE EVENT TRIGGER shardlab_refuse_drop ON sql_drop EXECUTE FUNCTION shardlab.refuse_ddl();
ALTER EVENT TRIGGER shardlab_refuse_drop ENABLE ALWAYS;

CREATE FUNCTION shardlab.freeze_schema_statement() RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT $sql$CREATE EVENT TRIGGER shardlab_refuse_ddl ON ddl_command_end
        WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'ALTER TABLE',
            'ALTER FOREIGN TABLE', 'ALTER TYPE', 'ALTER DOMAIN', 'CREATE SEQUENCE')
        EXECUTE FUNCTION shardlab.refuse_ddl();
        ALTER EVENT TRIGGER shardlab_refuse_ddl ENABLE ALWAYS$sql$
$$;

-- The statements that fence the coordinator's foreign tables for the shards' copies of a reference
-- table. Only the trigger that repeats a write in all copies may use them unnoticed.
CREATE FUNCTION shardlab.foreign_copy_statements(t shardlab.tables) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format('CREATE TRIGGER shardlab_fence BEFORE INSERT OR UPDATE OR DELETE
        ON %I.%I WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION shardlab.pass_gate(''copy'')',
        'shard_' || shard, t.name), '; ')
    FROM generate_series(0, shardlab.shard_count() - 1) AS shard
$$;

-- Fences the new tables of the coordinator or a shard, which stay closed until the switch.
CREATE PROCEDURE shardlab.guard_target(is_shard boolean) LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
BEGIN
    FOR t IN SELECT * FROM shardlab.tables LOOP
        EXECUTE coalesce(shardlab.fence_statements(t, is_shard AND t.placement = 'reference'), '');
        IF t.placement = 'reference' AND NOT is_shard THEN
            EXECUTE shardlab.foreign_copy_statements(t);
        END IF;
    END LOOP;
    CALL shardlab.close_gate();
    EXECUTE shardlab.freeze_schema_statement();
END $$;

-- The reasons why this server forbids a handover; NULL if there are none. The function runs during
-- the pause, so it reads no table of the application. Under `shardlab.allow_ddl`, a statement such
-- as DISABLE TRIGGER ALL may have removed a fence.
CREATE FUNCTION shardlab.fence_problems(check_catalog boolean, leave_behind text) RETURNS text
LANGUAGE sql AS $$
    SELECT string_agg(problem, '; ') FROM (
        SELECT reason || ', so run `migrate.sh compare` again' FROM shardlab.unverified_writes
        UNION
        SELECT shardlab.coverage_problems(leave_behind) WHERE check_catalog
        UNION
        SELECT format('table %s needs ENABLE ALWAYS TRIGGER shardlab_fence, and then another '
            'comparison', relation)
        FROM shardlab.tables t, shardlab.entrances(t) AS relation
        WHERE check_catalog AND t.owner IS NULL AND NOT EXISTS (SELECT FROM pg_trigger
            WHERE tgrelid = relation AND tgname = 'shardlab_fence' AND tgenabled = 'A')
    ) problems (problem)
$$;

-- The open transactions that have passed the gate. A prepared transaction has no process ID.
CREATE VIEW shardlab.writers AS
SELECT pid FROM pg_locks
WHERE relation = 'shardlab.gate'::regclass AND granted
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database());

-- The process IDs of the transactions that have written and are older than `age`, if any.
CREATE FUNCTION shardlab.long_writers(age interval) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(DISTINCT coalesce(pid::text, 'a prepared transaction'), ', ')
    FROM shardlab.writers LEFT JOIN pg_stat_activity USING (pid)
    WHERE pid IS NULL OR xact_start < clock_timestamp() - age
$$;
