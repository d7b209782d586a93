-- Goes back to the source although some servers of the target are lost.
--
-- Replication is asynchronous, so a lost server may have acknowledged writes that never reached the
-- source. The user therefore names the lost servers, reads what that may cost, and accepts it with
-- a flag. All other servers must answer, and none of their writes is lost.
--
-- A handover would wait for the open transactions, which may hang on a lost shard. The forced way
-- back instead closes the gates first, ends the transactions that remain, and then lets the source
-- catch up. Writes are refused for as long as that takes.
--
-- For example, with shard_1 lost, the source gets every write to shard_0 and to the reference
-- tables, and shard_1's writes up to a position in its WAL that the step prints.

-- The tables whose changes reach the source from a server of the target.
CREATE FUNCTION shardlab.tables_sent_by(shard integer) RETURNS text LANGUAGE sql
RETURN (SELECT string_agg(quote_ident(name), ', ' ORDER BY name) FROM shardlab.tables t
    WHERE shardlab.is_sent_back(t, shard));

CREATE FUNCTION shardlab.stream_loss(s shardlab.streams) RETURNS text LANGUAGE sql
RETURN format('Lost: whatever %s committed after its WAL position %s, in these tables: %s',
    s.publisher,
    shardlab.ask('source', 'SELECT applied_lsn FROM shardlab.subscriptions WHERE name = %L',
        s.name),
    coalesce(shardlab.tables_sent_by(s.shard), 'none'));

CREATE FUNCTION shardlab.losses() RETURNS SETOF text LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT shardlab.stream_loss(ROW(s.*)::shardlab.streams) FROM shardlab.all_streams s
        WHERE direction = 'reverse' AND shardlab.is_lost(publisher);
    RETURN NEXT 'Lost: the part that such a server had in a transaction across servers. The other '
        'parts are kept, so the step ends with a check of the foreign keys on the source';
    IF shardlab.is_lost('coordinator') THEN
        RETURN NEXT 'Lost: the positions of the sequences. Each continues after the largest value '
            'in its columns, so the ID of a deleted or lost row may be used again';
        RETURN QUERY SELECT 'Lost: the positions of these sequences, which no integer column '
            'shows, so set them by hand: ' || names
            FROM shardlab.ask('source', 'SELECT shardlab.untraceable_sequences()') names
            WHERE names IS NOT NULL;
    END IF;
    RETURN QUERY SELECT 'Not checked: no comparison since the switch has shown that the source '
        'follows the target correctly, and none is possible without all servers'
        WHERE NOT shardlab.has_done('source', shardlab.comparison_step('target'));
    RETURN QUERY SELECT 'Not checked: ' || problem
        FROM shardlab.handover_problems('target', is_paused => false) problem;
END $$;

CREATE PROCEDURE shardlab.describe_losses() LANGUAGE plpgsql AS $$
DECLARE
    loss text;
BEGIN
    CALL shardlab.require_copy();
    IF shardlab.is_open('source') THEN
        RAISE INFO 'The source takes writes already, so nothing more can be lost';
        RETURN;
    END IF;
    FOR loss IN SELECT shardlab.losses() LOOP
        RAISE INFO '%', loss;
    END LOOP;
    RAISE INFO 'Kept: all writes of the other servers';
END $$;

-- Runs on a server whose gate is closed, and ends the transactions that passed it before.
--
-- A terminated session keeps its locks for as long as postgres_fdw tries to cancel a query on a
-- silent shard. Its transaction ID is gone by then, which shows that it has nothing to commit.
CREATE PROCEDURE shardlab.end_writers() LANGUAGE plpgsql AS $$
BEGIN
    -- A transaction that is not stuck gets two seconds to finish.
    FOR attempt IN 1..20 LOOP
        PERFORM pg_sleep(0.1) WHERE EXISTS (SELECT FROM shardlab.writers);
    END LOOP;
    PERFORM pg_terminate_backend(pid) FROM shardlab.writers;
    FOR attempt IN 1..100 LOOP
        PERFORM pg_stat_clear_snapshot();
        IF NOT EXISTS (SELECT FROM shardlab.writers LEFT JOIN pg_stat_activity USING (pid)
            WHERE pid IS NULL OR backend_xid IS NOT NULL)
        THEN
            RETURN;
        END IF;
        PERFORM pg_sleep(0.1);
    END LOOP;
    CALL shardlab.fail(format('these transactions on database %s do not end: %s; end them, by a '
        'restart if necessary, and run this step again', current_database(),
        shardlab.long_writers('0s')));
END $$;

-- Stops the streams of the lost servers, so that one that returns cannot overwrite newer rows.
CREATE PROCEDURE shardlab.stop_lost_streams() LANGUAGE plpgsql AS $$
DECLARE
    stream text;
BEGIN
    FOR stream IN SELECT name FROM shardlab.all_streams
        WHERE direction = 'reverse' AND shardlab.is_lost(publisher)
    LOOP
        PERFORM shardlab.ask('source', 'ALTER SUBSCRIPTION %I DISABLE', stream);
        PERFORM shardlab.ask('source', 'SELECT pg_terminate_backend(pid, 10000)
            FROM pg_stat_subscription JOIN shardlab.subscriptions ON origin = ''pg_'' || subid
            WHERE name = %L', stream);
    END LOOP;
END $$;

CREATE PROCEDURE shardlab.force_back() LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.require_copy();
    IF NOT shardlab.is_open('source') THEN
        -- A stream that is stuck ends the step here, while the other servers still take writes.
        CALL shardlab.reverse_streams();
        CALL shardlab.catch_up('reverse');
        RAISE INFO 'Closing the servers that remain';
        PERFORM shardlab.ask('source', 'CALL shardlab.record(''forced'')');
        PERFORM shardlab.ask(name, 'CALL shardlab.close_gate()')
        FROM shardlab.servers_of('target') name;
        PERFORM shardlab.ask(name, 'CALL shardlab.end_writers()')
        FROM shardlab.servers_of('target') name;
        CALL shardlab.catch_up('reverse');
        CALL shardlab.stop_lost_streams();
        PERFORM shardlab.ask('source', 'CALL shardlab.advance_sequences(%L)',
            CASE WHEN shardlab.is_lost('coordinator')
                THEN shardlab.ask('source', 'SELECT shardlab.positions_from_rows()')
                ELSE shardlab.ask('coordinator', 'SELECT shardlab.sequence_positions()') END);
        CALL shardlab.describe_losses();
        PERFORM shardlab.ask('source', 'CALL shardlab.open_gate()');
    END IF;
    RAISE INFO 'The source takes writes';
END $$;
