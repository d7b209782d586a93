-- Refuses a migration that could not finish, before anything has been changed.

CREATE FUNCTION shardlab.setting_problem(name text, needed integer) RETURNS text LANGUAGE sql
RETURN CASE WHEN current_setting(name)::integer < needed
    THEN format('set %s to at least %s and restart', name, needed) END;

CREATE PROCEDURE shardlab.refuse(problems text[]) LANGUAGE plpgsql AS $$
DECLARE
    message text := array_to_string(problems, '; ');
BEGIN
    IF message <> '' THEN
        CALL shardlab.fail(format('database %s is not ready: %s', current_database(), message));
    END IF;
END $$;

-- Every server publishes changes at some time: first the source, and after the switch the others.
CREATE PROCEDURE shardlab.check_server(shards integer) LANGUAGE plpgsql AS $$
DECLARE
    has_dblink boolean := EXISTS (SELECT FROM pg_available_extensions WHERE name = 'dblink');
BEGIN
    CALL shardlab.refuse(ARRAY[
        CASE WHEN current_setting('is_superuser') = 'off' THEN 'connect as a superuser' END,
        CASE WHEN current_setting('wal_level') <> 'logical'
            THEN 'set wal_level to logical and restart' END,
        CASE WHEN current_setting('synchronous_standby_names') LIKE '%*%'
            THEN 'replace the * in synchronous_standby_names, which would match subscribers' END,
        CASE WHEN NOT has_dblink THEN 'install the contrib modules, which include dblink' END,
        CASE WHEN shards <> shardlab.shard_count()
            THEN format('SHARDS must list %s URIs', shardlab.shard_count()) END]);
END $$;

-- The tables of the schema `public` that belong neither to a partitioned table nor to an extension.
CREATE VIEW shardlab.user_tables AS
SELECT oid, relname::text AS name FROM pg_class
WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition
    AND NOT EXISTS (SELECT FROM pg_depend
        WHERE classid = 'pg_class'::regclass AND objid = pg_class.oid AND deptype = 'e');

CREATE PROCEDURE shardlab.check_empty() LANGUAGE plpgsql AS $$
DECLARE
    problems text[] := ARRAY(SELECT 'it already has tables' FROM shardlab.user_tables LIMIT 1);
BEGIN
    CALL shardlab.refuse(problems);
END $$;

-- Puts `public` on the search path for this transaction, as the target's definitions need it. That
-- is safe only if no other role can have put a function or an operator there.
CREATE PROCEDURE shardlab.use_public_schema() LANGUAGE plpgsql AS $$
DECLARE
    problems text[] := ARRAY(
        SELECT format('role %I could run code as a superuser through the schema public, so until '
            'the copy has ended, it must not own that schema or a function or operator in it, nor '
            'have CREATE on it', rolname)
        FROM pg_roles, CAST('public' AS regnamespace) AS public
        WHERE NOT rolsuper AND rolname !~ '^pg_' AND (has_schema_privilege(oid, public, 'CREATE')
            OR pg_has_role(oid, (SELECT nspowner FROM pg_namespace WHERE oid = public), 'MEMBER')
            OR oid IN (SELECT proowner FROM pg_proc WHERE pronamespace = public
                UNION SELECT oprowner FROM pg_operator WHERE oprnamespace = public))
        ORDER BY rolname LIMIT 3);
BEGIN
    CALL shardlab.refuse(problems);
    SET LOCAL search_path = public, pg_temp;
END $$;

-- The comment on a backfilled key, by which a later migration recognizes the column.
CREATE FUNCTION shardlab.key_comment() RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'The shard key, copied from the parent row.';

-- The differences between a table's columns and those of the export.
CREATE FUNCTION shardlab.column_problems(t shardlab.tables) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT format('column %I.%I %s', t.name, name, problem)
    FROM (SELECT attname::text AS name, attnum, attgenerated <> '' AS is_generated,
            col_description(attrelid, attnum) AS remark
        FROM pg_attribute
        WHERE attrelid = shardlab.qualified(t)::regclass AND attnum > 0 AND NOT attisdropped) actual
    FULL JOIN unnest(t.columns) AS name USING (name),
    LATERAL (SELECT CASE
        WHEN t.parent IS NOT NULL AND name = ANY (t.shard_key) THEN
            CASE WHEN attnum IS NOT NULL AND remark IS DISTINCT FROM shardlab.key_comment()
                THEN 'would be overwritten by the backfill, so export again from a new dump' END
        WHEN attnum IS NULL OR name <> ALL (t.columns)
            THEN 'is not both here and in the export, so export again from a new dump'
        WHEN is_generated <> (name = ANY (t.generated_columns))
            OR is_generated AND name = ANY (t.primary_key)
            THEN 'is generated, which replication leaves out, so use DROP EXPRESSION'
        WHEN is_generated AND shardlab.needs_full_identity(t)
            AND current_setting('server_version_num')::integer >= 180000
            THEN 'is generated, which PostgreSQL 18 refuses under REPLICA IDENTITY FULL'
    END AS problem) diagnosis
    WHERE problem IS NOT NULL
$$;

-- The reasons why a table or one of its partitions cannot be replicated in both directions.
CREATE FUNCTION shardlab.leaf_problems(t shardlab.tables) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT format('table %s %s', relation, problem)
    FROM shardlab.relations(t) JOIN pg_class ON pg_class.oid = relation,
    LATERAL (SELECT ARRAY(SELECT attname::text
        FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
        WHERE conrelid = relation AND contype = 'p') AS actual_key) key,
    LATERAL (SELECT CASE
        WHEN kind = 'p' THEN NULL
        WHEN kind <> 'r' OR relpersistence <> 'p' THEN 'is foreign or unlogged'
        -- A statement on the parent would change a child's rows without passing its fence.
        WHEN EXISTS (SELECT FROM pg_inherits
            WHERE inhparent = relation OR inhrelid = relation AND NOT relispartition)
            THEN 'uses inheritance, so turn it into a partition or an independent table'
        WHEN NOT (actual_key @> t.primary_key AND actual_key <@ t.primary_key)
            THEN 'has another primary key than in the export'
        WHEN EXISTS (SELECT FROM pg_constraint
            WHERE conrelid = relation AND contype = 'p' AND condeferrable)
            THEN 'has a deferrable primary key'
    END AS problem) diagnosis
    WHERE problem IS NOT NULL
$$;

-- The application's triggers and rules that would interfere with those of the migration.
CREATE FUNCTION shardlab.trigger_problems(t shardlab.tables) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT format('%I on %s would also fire for backfilled and replicated rows, so enable it '
        'without ALWAYS or REPLICA', name, relation)
    FROM shardlab.relations(t) JOIN (SELECT tgrelid, tgname, tgenabled FROM pg_trigger
        UNION ALL SELECT ev_class, rulename, ev_enabled FROM pg_rewrite)
        AS hooks (relation, name, mode) USING (relation)
    WHERE mode IN ('A', 'R')
    UNION ALL
    -- The two lowest bits of the type mean BEFORE and FOR EACH ROW.
    SELECT format('%I on %s could change a row after its key has been copied, so give it a name '
        'that sorts before zz_shardlab', tgname, relation)
    FROM shardlab.relations(t) JOIN pg_trigger ON tgrelid = relation
    WHERE tgtype & 3 = 3 AND tgname > 'zz_shardlab' AND t.placement = 'sharded'
$$;

CREATE FUNCTION shardlab.table_problems(t shardlab.tables) RETURNS SETOF text
LANGUAGE plpgsql AS $$
DECLARE
    is_present boolean := to_regclass(shardlab.qualified(t)) IS NOT NULL;
BEGIN
    IF t.owner IS NOT NULL THEN
        RETURN QUERY SELECT format('the name %I is needed for a lookup table', t.name)
            WHERE is_present;
    ELSIF is_present THEN
        RETURN QUERY SELECT shardlab.column_problems(t) UNION ALL SELECT shardlab.leaf_problems(t)
            UNION ALL SELECT shardlab.partition_problems(t)
            UNION ALL SELECT shardlab.trigger_problems(t);
    ELSE
        RETURN NEXT format('table %I is not in the schema public, so move it there, or export '
            'again from `pg_dump --schema=public`', t.name);
    END IF;
END $$;

-- Each target server needs a slot and a sender for its changes, and two more while it copies.
CREATE PROCEDURE shardlab.check_source(leave_behind text, reviewed text)
LANGUAGE plpgsql AS $$
DECLARE
    streams integer := shardlab.shard_count() + 1;
    used_slots integer := (SELECT count(*) FROM pg_replication_slots);
    used_senders integer := (SELECT count(*) FROM pg_stat_replication);
    problems text[] := ARRAY[
        shardlab.setting_problem('max_replication_slots', used_slots + 3 * streams),
        shardlab.setting_problem('max_wal_senders', used_senders + 3 * streams),
        shardlab.setting_problem('max_logical_replication_workers', streams),
        shardlab.setting_problem('max_worker_processes', streams + 1)]
        || ARRAY(SELECT shardlab.table_problems(t) FROM shardlab.tables t)
        || ARRAY(SELECT shardlab.coverage_problems(leave_behind))
        || shardlab.report_unreviewed(leave_behind, reviewed)
        || ARRAY(SELECT format('publication %I would include the helper tables', pubname)
            FROM pg_publication WHERE puballtables);
BEGIN
    CALL shardlab.refuse(problems);
    IF current_setting('max_slot_wal_keep_size') = '-1' THEN
        RAISE WARNING 'without max_slot_wal_keep_size, a stalled shard can fill this disk with WAL';
    END IF;
END $$;
