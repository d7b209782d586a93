-- Reopens the way back after the source has refused a row, by making its rows equal the target's.
--
-- A stream applies its changes in order. Removing a duplicate on the target therefore does not help
-- if that change queues behind the refused row, as it does when both rows are on one shard. Nor can
-- the source just skip the row: it finds rows by its own primary key, so it would apply the later
-- changes of the skipped row to the duplicate.
--
-- A repair lets the source skip the rows that it refuses, and then corrects whatever has come of
-- that. It finds the rows that differ in snapshots, as the comparison does, while writes continue.
-- During a second pause, it replaces them with the target's present rows. A comparison then checks
-- the result, and no handover is possible until one has succeeded.
--
-- For example, a shard has accepted the posts (60, ann) and (60, bob), and the user renumbers Bob's
-- to 61. The source skips his insert, and turns Ann's post into (61, bob). The repair finds that
-- the ID 60 differs, and copies Ann's post again.

-- The servers that send a table's changes to the source.
CREATE FUNCTION shardlab.senders(t shardlab.tables) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT name FROM shardlab.servers WHERE name <> 'source' AND shardlab.is_sent_back(t, shard)
$$;

-- Groups the rows `c` that satisfy `condition` by the expression `label`, and returns the labels of
-- the groups whose checksums differ between the two sides.
CREATE FUNCTION shardlab.differing_groups(t shardlab.tables, label text, condition text)
RETURNS text[] LANGUAGE sql AS $$
    SELECT ARRAY(
        SELECT key
        FROM (SELECT 'source', -1 UNION ALL SELECT shardlab.senders(t), 1) sides (server, sign),
            jsonb_each_text(shardlab.ask(server, 'SELECT jsonb_object_agg(label, hash_sum)
                FROM (SELECT (%s)::text, %s FROM %s c WHERE %s GROUP BY 1) sums (label, hash_sum)',
                label, shardlab.hash_sum(t), shardlab.qualified(t), condition)::jsonb)
        GROUP BY key HAVING sum(sign * value::numeric) <> 0)
$$;

-- The identities of the rows that differ, such as `[{"id": 60}]`; NULL if there are none. Listing
-- every row would move too much data, so a first scan narrows the search to some of 2^16 buckets.
CREATE FUNCTION shardlab.differing_rows(t shardlab.tables) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
    identity text := format('jsonb_build_object(%s)',
        shardlab.list('%1$L, c.%1$I', ', ', shardlab.row_identity(t)));
    bucket text := format('hashtextextended(%s::text COLLATE "C", 0) & 65535', identity);
    buckets text[] := shardlab.differing_groups(t, bucket, 'true');
BEGIN
    IF buckets = '{}' THEN
        RETURN NULL;
    END IF;
    RETURN (SELECT jsonb_agg(label::jsonb) FROM unnest(shardlab.differing_groups(
        t, identity, format('%s = ANY (%L)', bucket, buckets))) AS label);
END $$;

-- The types that some columns of a table have on this server.
CREATE FUNCTION shardlab.column_types(t shardlab.tables, names text[]) RETURNS text[] LANGUAGE sql
RETURN ARRAY(SELECT shardlab.column_type(shardlab.qualified(t)::regclass, name)
    FROM unnest(names) AS name);

-- A FROM item with a WHERE clause, which selects the rows `c` whose identities are in `$1`.
CREATE FUNCTION shardlab.wanted_rows(t shardlab.tables) RETURNS text LANGUAGE sql
RETURN format('jsonb_to_recordset($1) AS wanted (%s) WHERE %s',
    shardlab.list('%I %s', ', ', shardlab.row_identity(t),
        shardlab.column_types(t, shardlab.row_identity(t))),
    shardlab.is_same_row(t, 'wanted.'));

-- Runs on a server of the target. Each row becomes an object with its values as text.
CREATE FUNCTION shardlab.read_rows(table_name text, identities jsonb, OUT found_rows jsonb)
LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables := shardlab.table_named(table_name);
BEGIN
    EXECUTE format('SELECT jsonb_agg(jsonb_object(%L, ARRAY[%s])) FROM %s c, %s',
        shardlab.written_columns(t), shardlab.list('c.%I::text', ', ', shardlab.written_columns(t)),
        shardlab.qualified(t), shardlab.wanted_rows(t)) INTO found_rows USING identities;
END $$;

-- Runs on the source. Like replication, it fires neither triggers nor cascades.
CREATE PROCEDURE shardlab.replace_rows(table_name text, identities jsonb, new_rows jsonb)
LANGUAGE plpgsql SET session_replication_role = replica SET shardlab.allow_writes = on AS $$
DECLARE
    t shardlab.tables := shardlab.table_named(table_name);
    names text[] := shardlab.written_columns(t);
BEGIN
    EXECUTE format('DELETE FROM %s c USING %s', shardlab.qualified(t), shardlab.wanted_rows(t))
        USING identities;
    EXECUTE format('INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE
        SELECT %s FROM jsonb_array_elements($1) AS new_row',
        shardlab.qualified(t), shardlab.list('%I', ', ', names),
        shardlab.list('(new_row ->> %L)::%s', ', ', names, shardlab.column_types(t, names)))
        USING new_rows;
END $$;

-- Copies some rows from the target to the source again. Writes must be paused.
CREATE PROCEDURE shardlab.copy_back(t shardlab.tables, identities jsonb) LANGUAGE plpgsql AS $$
DECLARE
    new_rows text := (SELECT jsonb_agg(new_row) FROM shardlab.senders(t) AS server,
        jsonb_array_elements(shardlab.ask(server, 'SELECT shardlab.read_rows(%L, %L)',
            t.name, identities::text)::jsonb) AS new_row);
    detail text;
BEGIN
    PERFORM shardlab.ask('source', 'CALL shardlab.replace_rows(%L, %L, %L)',
        t.name, identities::text, new_rows);
    RAISE INFO 'Repaired % of the rows of %', jsonb_array_length(identities), quote_ident(t.name);
EXCEPTION WHEN integrity_constraint_violation THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RAISE INFO 'A row of % is refused: %. %', quote_ident(t.name), SQLERRM, detail;
    CALL shardlab.fail('the source still refuses a row of the target; ' || shardlab.remedy());
END $$;

CREATE PROCEDURE shardlab.repair() LANGUAGE plpgsql AS $$
DECLARE
    -- The identities of the rows that differ, by the name of their table.
    differences jsonb;
    table_name text;
BEGIN
    CALL shardlab.require_copy();
    IF shardlab.is_open('source') THEN
        CALL shardlab.fail('the source takes writes, so it must not be made equal to the target');
    END IF;
    CALL shardlab.replicate_back();
    PERFORM shardlab.ask('source', 'CALL shardlab.skip_refused_rows()');
    CALL shardlab.take_snapshots('target');
    RAISE INFO 'Writes continue; looking for rows that differ';
    SELECT jsonb_strip_nulls(jsonb_object_agg(name, shardlab.differing_rows(t))) INTO differences
    FROM shardlab.tables t WHERE owner IS NULL;
    PERFORM shardlab.ask(name, 'COMMIT') FROM shardlab.servers;
    CALL shardlab.pause_writes('target');
    PERFORM shardlab.ask('source', 'SELECT pg_advisory_unlock(shardlab.skipping_lock())');
    FOR table_name IN SELECT jsonb_object_keys(differences) LOOP
        CALL shardlab.copy_back(shardlab.table_named(table_name), differences -> table_name);
    END LOOP;
    CALL shardlab.end_pause('target', 'COMMIT');
    CALL shardlab.compare();
END $$;
