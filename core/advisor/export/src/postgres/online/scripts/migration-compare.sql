-- Compares the checksums of both sides while the application keeps writing.
--
-- A subscriber always lags, so checksums taken at arbitrary moments would differ. The comparison
-- therefore pauses writes as the switch does, takes a snapshot on every server, and lets writes
-- continue. Only then does it scan the tables, in those snapshots.
--
-- A checksum is the number of rows and the sum of their hashes. Sums do not depend on the order of
-- the rows, and those of the shards add up to that of the source. The place of a row needs no
-- check, because a shard's partition constraint refuses the rows of other shards.

-- An expression for the sum of the hashes of the rows `c`.
CREATE FUNCTION shardlab.hash_sum(t shardlab.tables) RETURNS text LANGUAGE sql
RETURN format('coalesce(sum(hashtextextended(ROW(%s)::text COLLATE "C", 0)), 0)',
    shardlab.list('c.%I', ', ', t.columns));

-- On the source, the expected entries of a lookup table are computed from its owner.
CREATE FUNCTION shardlab.checksum_query(t shardlab.tables, server text) RETURNS text LANGUAGE sql
RETURN format('SELECT count(*), %s FROM %s', shardlab.hash_sum(t),
    CASE WHEN server = 'source' AND t.owner IS NOT NULL
        THEN format('public.%I c WHERE %s', t.owner, shardlab.is_complete(t, 'c.'))
        ELSE shardlab.qualified(t) || ' c' END);

-- The checksums of a table on all servers that store it, which compute them in parallel.
CREATE FUNCTION shardlab.checksums(t shardlab.tables)
RETURNS TABLE (server text, row_count numeric, hash_sum numeric) LANGUAGE plpgsql AS $$
DECLARE
    holders text[] := ARRAY(SELECT name FROM shardlab.servers
        WHERE name = 'source' OR shardlab.is_stored(t, shard));
    get_result text := format('SELECT * FROM %s($1) AS result (counted numeric, summed numeric)',
        shardlab.dblink_function('dblink_get_result'));
BEGIN
    FOREACH server IN ARRAY holders LOOP
        EXECUTE format('SELECT %s($1, $2)', shardlab.dblink_function('dblink_send_query'))
            USING server, shardlab.checksum_query(t, server);
    END LOOP;
    FOREACH server IN ARRAY holders LOOP
        EXECUTE get_result INTO STRICT row_count, hash_sum USING server;
        -- A connection is free again only after an empty result.
        EXECUTE get_result USING server;
        RETURN NEXT;
    END LOOP;
END $$;

-- Describes how a table differs from the source's; NULL if it does not. Each copy of a reference
-- table must be complete by itself.
CREATE FUNCTION shardlab.difference(t shardlab.tables) RETURNS text LANGUAGE sql AS $$
    WITH parts AS MATERIALIZED (
        SELECT CASE WHEN server = 'source' OR t.placement = 'reference' THEN server
            ELSE 'the shards' END AS place, sum(row_count) AS row_count, sum(hash_sum) AS hash_sum
        FROM shardlab.checksums(t) GROUP BY 1)
    SELECT string_agg(format('%I (%s rows on the source, %s on %s)',
        t.name, source.row_count, copy.row_count, copy.place), ', ')
    FROM parts source, parts copy
    WHERE source.place = 'source'
        AND (source.row_count, source.hash_sum) <> (copy.row_count, copy.hash_sum)
$$;

-- Begins a transaction on every server, such that all of them see the same writes.
CREATE PROCEDURE shardlab.take_snapshots(writable text) LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.pause_writes(writable);
    PERFORM shardlab.ask(name, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1')
    FROM shardlab.servers;
    -- This fails if the pause has timed out, in which case the snapshots may not match.
    CALL shardlab.end_pause(writable, 'COMMIT');
END $$;

CREATE PROCEDURE shardlab.compare_sides(writable text) LANGUAGE plpgsql AS $$
DECLARE
    differences text;
BEGIN
    CALL shardlab.forget_comparison(writable);
    CALL shardlab.take_snapshots(writable);
    RAISE INFO 'Writes continue; computing the checksums';
    SELECT string_agg(shardlab.difference(t), ', ') INTO differences FROM shardlab.tables t;
    IF differences IS NOT NULL THEN
        CALL shardlab.fail(concat('the checksums differ: ', differences, CASE writable
            WHEN 'target' THEN '; if the source is wrong, run `migrate.sh repair`' END));
    END IF;
    PERFORM shardlab.ask('source', 'CALL shardlab.check_keys()') WHERE writable = 'source';
    PERFORM shardlab.ask(name, 'DELETE FROM shardlab.unverified_writes') FROM shardlab.servers;
    PERFORM shardlab.ask(name, 'COMMIT') FROM shardlab.servers;
    PERFORM shardlab.ask('source', 'CALL shardlab.record(%L)', shardlab.comparison_step(writable));
    RAISE INFO 'The checksums of all tables agree';
END $$;

CREATE PROCEDURE shardlab.compare() LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.require_copy();
    IF shardlab.is_open('source') THEN
        CALL shardlab.compare_sides('source');
    ELSE
        CALL shardlab.replicate_back();
        CALL shardlab.compare_sides('target');
    END IF;
END $$;
