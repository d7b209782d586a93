-- Ends the migration, on whichever side takes the writes.
--
-- The other side keeps its fence, so that a forgotten client still cannot write to it. The
-- backfilled keys stay too, since the application may use them by now.

CREATE PROCEDURE shardlab.end_replication() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM shardlab.servers
        WHERE CASE WHEN shard IS NULL THEN shardlab.is_open(name) END)
    THEN
        CALL shardlab.fail('neither side takes writes; run `migrate.sh switch` or `go-back`');
    END IF;
    -- Without the streams, the shard's rows could no longer be recovered from the source.
    IF EXISTS (SELECT FROM shardlab.all_servers WHERE shard IS NOT NULL AND shardlab.is_lost(name))
        AND EXISTS (SELECT FROM shardlab.servers
            WHERE CASE name WHEN 'source' THEN NOT shardlab.is_open(name) END)
    THEN
        CALL shardlab.fail('the target has lost a shard; run `migrate.sh go-back` first');
    END IF;
    RAISE INFO 'Dropping the subscriptions, slots and publications';
    PERFORM shardlab.ask(name, 'CALL shardlab.record(''copy is over'')') FROM shardlab.servers
    WHERE name = 'coordinator';
    CALL shardlab.drop_streams('forward');
    CALL shardlab.drop_streams('reverse');
END $$;

-- The statements that remove the helpers of a table. Its triggers go together with the columns that
-- they write, and a child goes before its parent.
CREATE FUNCTION shardlab.removal_statements(t shardlab.tables) RETURNS SETOF text
LANGUAGE sql AS $$
    SELECT format('DROP FUNCTION %s CASCADE', oid::regprocedure) FROM pg_proc
    WHERE pronamespace = 'shardlab'::regnamespace AND proname ~ ('_' || t.id || '$')
    UNION ALL
    SELECT format('ALTER TABLE %s REPLICA IDENTITY %s', leaf, clause)
    FROM shardlab.relations(t) JOIN shardlab.old_identities ON leaf = relation
    UNION ALL
    SELECT format('ALTER TABLE %s REPLICA IDENTITY DEFAULT; DROP INDEX %s',
        shardlab.qualified(t), index)
    FROM to_regclass('public.shardlab_identity_' || t.id) AS index WHERE index IS NOT NULL
    UNION ALL
    SELECT format('ALTER TABLE %s DROP COLUMN %I', shardlab.root(t), name)
    FROM unnest('{shardlab_row_id,shardlab_shard}'::text[]) name
    WHERE shardlab.column_type(shardlab.root(t), name) IS NOT NULL
    UNION ALL
    -- Only the source has prepared tables, and its lookup tables served only the migration.
    SELECT format('DROP TABLE %s', shardlab.qualified(t))
    WHERE t.owner IS NOT NULL AND shardlab.is_done('prepare ' || t.id)
    UNION ALL
    SELECT format('DROP TRIGGER IF EXISTS shardlab_fence ON %s', relation)
    FROM shardlab.entrances(t) AS relation
    WHERE t.owner IS NULL AND to_regclass('shardlab.closed') IS NULL
    UNION ALL
    SELECT shardlab.overflow_removal_statements(t)
$$;

-- Runs on each server. One table is locked at a time, for a change of the catalog only.
CREATE PROCEDURE shardlab.clean_up() LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
    statements text;
BEGIN
    IF EXISTS (SELECT FROM pg_publication WHERE pubname ~ '^shardlab_(forward|reverse)_') THEN
        CALL shardlab.fail('replication has not ended; TARGET must name its coordinator');
    END IF;
    RAISE INFO 'Cleaning up database %', quote_ident(current_database());
    CALL shardlab.record('clean-up');
    DELETE FROM shardlab.steps WHERE name = 'backfill';
    COMMIT;
    FOR t IN SELECT * FROM shardlab.tables ORDER BY id DESC LOOP
        statements := array_to_string(ARRAY(SELECT shardlab.removal_statements(t)), '; ');
        CALL shardlab.run_once('clean up ' || t.id, statements);
    END LOOP;
    CALL shardlab.mark_connections(false);
    IF to_regclass('shardlab.closed') IS NULL THEN
        CALL shardlab.run_yielding('DROP EVENT TRIGGER shardlab_refuse_drop;
            DROP SCHEMA shardlab CASCADE');
    END IF;
END $$;
