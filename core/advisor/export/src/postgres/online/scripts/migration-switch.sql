-- Hands the writes from the source to the target, and back.
--
-- A handover locks the gates of the writable side (see migration-fence.sql), waits until the other
-- side has applied everything, and advances its sequences. It then closes the one side and opens
-- the other. None of this reads a table, so the pause does not depend on the amount of data.
--
-- Closing a gate is the commit point. An interruption before it only releases the locks, and the
-- waiting writes continue. After it, the application cannot write until the step is run again.
--
-- Invariant: while the source's gate is open, all gates of the target are closed, and the source
-- has every acknowledged write. While it is closed, the target has them all, and so does the source
-- if the target's gates are closed too.
--
-- Invariant: a handover follows a comparison that has succeeded since its direction was set up.
--
-- Invariant: the coordinator's gate opens last and closes first, so while it is open, all are.
--
-- Invariant: streams are enabled in only one direction, and a reverse stream starts after the last
-- change that came forward. No change can therefore return to the side on which it was made.

-- The name of the connection that locks a server's gate.
CREATE FUNCTION shardlab.gate_of(server text) RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'gate of ' || server;

-- Runs statements that end the transactions which lock the gates of a side.
CREATE PROCEDURE shardlab.end_pause(side text, statements text) LANGUAGE sql AS $$
    SELECT shardlab.ask(shardlab.gate_of(name), statements) FROM shardlab.servers_of(side) name
$$;

CREATE FUNCTION shardlab.milliseconds_until(deadline timestamptz) RETURNS integer LANGUAGE sql
RETURN greatest(ceil(extract(epoch FROM deadline - clock_timestamp()) * 1000), 1);

-- A write through the coordinator passes its gate before that of a shard, so the locks are taken in
-- the same order. If the step hangs, or waits for a server that does, each server ends its pause.
CREATE FUNCTION shardlab.lock_gates(side text, deadline timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    gate text;
BEGIN
    FOR gate IN SELECT shardlab.gate_of(name) FROM shardlab.servers_of(side) name LOOP
        PERFORM shardlab.ask(gate, 'BEGIN; SET LOCAL lock_timeout = %s;
            LOCK TABLE shardlab.gate IN EXCLUSIVE MODE',
            (1 + shardlab.milliseconds_until(deadline) / 2)::text);
        PERFORM shardlab.ask(gate, 'SET LOCAL idle_in_transaction_session_timeout = %s',
            (400 + shardlab.milliseconds_until(deadline))::text);
    END LOOP;
    RETURN true;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    CALL shardlab.end_pause(side, 'ROLLBACK');
    RETURN false;
END $$;

-- Tries to hold back the writes of a side until the other has caught up. On success, it returns
-- NULL and leaves the gates locked. Otherwise, it returns the obstacle.
CREATE FUNCTION shardlab.try_pause(writable text, wanted text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    pause_limit text := current_setting('shardlab.pause_limit_ms') || 'ms';
    long_writers text := (
        SELECT string_agg(shardlab.ask(name, 'SELECT shardlab.long_writers(%L)', pause_limit)
            || ' on ' || name, '; ')
        FROM shardlab.servers_of(writable) name);
    deadline timestamptz := clock_timestamp() + pause_limit::interval;
    markers jsonb;
    s shardlab.streams;
BEGIN
    IF long_writers IS NOT NULL THEN
        RETURN 'these processes are in long transactions: ' || long_writers;
    END IF;
    IF NOT shardlab.lock_gates(writable, deadline) THEN
        RETURN 'a transaction did not end in time';
    END IF;
    markers := shardlab.write_markers(wanted);
    FOR s IN SELECT * FROM shardlab.streams WHERE direction = wanted LOOP
        WHILE NOT shardlab.has_marker(s, markers) LOOP
            IF clock_timestamp() > deadline THEN
                CALL shardlab.end_pause(writable, 'ROLLBACK');
                RETURN s.subscriber || ' did not catch up in time';
            END IF;
            PERFORM pg_sleep(0.005);
        END LOOP;
    END LOOP;
    RETURN NULL;
END $$;

CREATE PROCEDURE shardlab.pause_writes(writable text) LANGUAGE plpgsql AS $$
DECLARE
    direction text := CASE writable WHEN 'source' THEN 'forward' ELSE 'reverse' END;
    server text;
    obstacle text;
BEGIN
    CALL shardlab.enable_streams(direction);
    FOR server IN SELECT shardlab.servers_of(writable) LOOP
        CALL shardlab.open_connection(shardlab.gate_of(server), server);
    END LOOP;
    FOR attempt IN 1..5 LOOP
        -- The second round covers the writes that arrived during the first, which may be long.
        CALL shardlab.catch_up(direction);
        CALL shardlab.catch_up(direction);
        IF writable = 'source' THEN
            CALL shardlab.skip_forwarded_changes();
        END IF;
        RAISE INFO 'Pausing writes';
        obstacle := shardlab.try_pause(writable, direction);
        IF obstacle IS NULL THEN
            RETURN;
        END IF;
        RAISE INFO 'Writes continue, because %', obstacle;
        PERFORM pg_sleep(attempt);
    END LOOP;
    CALL shardlab.fail(format('writes could not be paused, because %s; try again', obstacle));
END $$;

-- Moves the reverse slots past all that the target has received. Creating them inside the pause
-- would wait for every open transaction on the servers. A slot advances only over flushed WAL, and
-- a subscription commits asynchronously, so a commit first forces the flush.
--
-- A slot's new position is saved only at a checkpoint, so a crash would bring the skipped changes
-- back. The subscription's replication origin, which is written to WAL, therefore moves as well.
CREATE PROCEDURE shardlab.skip_forwarded_changes() LANGUAGE plpgsql AS $$
DECLARE
    s shardlab.streams;
    slot_position text;
BEGIN
    PERFORM shardlab.write_markers('reverse');
    FOR s IN SELECT * FROM shardlab.streams WHERE direction = 'reverse' LOOP
        slot_position := shardlab.ask(s.publisher, 'SELECT (pg_replication_slot_advance(slot_name,
            pg_current_wal_flush_lsn())).end_lsn FROM pg_replication_slots
            WHERE slot_name = %L AND database = current_database()', s.name);
        PERFORM shardlab.ask(s.subscriber, 'SELECT pg_replication_origin_advance(origin, %L)
            FROM shardlab.subscriptions WHERE name = %L', slot_position, s.name);
    END LOOP;
END $$;

-- The shards' catalogs are checked only before the pause, which would otherwise grow with the
-- number of shards times the number of tables.
CREATE FUNCTION shardlab.handover_problems(writable text, is_paused boolean)
RETURNS SETOF text LANGUAGE sql AS $$
    SELECT format('on %s, %s', name, problems)
    FROM shardlab.servers, shardlab.ask(name, 'SELECT shardlab.fence_problems(%L, %L)',
        (name IN (SELECT shardlab.servers_of(writable)) AND (shard IS NULL OR NOT is_paused))::text,
        current_setting('shardlab.leave_behind')) AS problems
    WHERE problems IS NOT NULL
$$;

-- Checks that nothing forbids a handover, and advances the other side's sequences.
CREATE PROCEDURE shardlab.prepare_successor(writable text, is_paused boolean) LANGUAGE plpgsql AS $$
DECLARE
    problems text :=
        array_to_string(ARRAY(SELECT shardlab.handover_problems(writable, is_paused)), '; ');
    giver text := CASE writable WHEN 'source' THEN 'source' ELSE 'coordinator' END;
    taker text := CASE writable WHEN 'source' THEN 'coordinator' ELSE 'source' END;
BEGIN
    IF problems <> '' THEN
        CALL shardlab.fail(problems);
    END IF;
    PERFORM shardlab.ask(taker, 'CALL shardlab.advance_sequences(%L)',
        shardlab.ask(giver, 'SELECT shardlab.sequence_positions()'));
END $$;

-- Leaves all gates closed, with all writes and sequence positions on both sides.
CREATE PROCEDURE shardlab.hand_over(writable text) LANGUAGE plpgsql AS $$
BEGIN
    -- A trial outside the pause reports any error early, and warms the caches.
    CALL shardlab.prepare_successor(writable, is_paused => false);
    -- A marker proves too little, since a subscriber skips a change whose row it does not find.
    IF NOT shardlab.has_done('source', shardlab.comparison_step(writable)) THEN
        RAISE INFO 'Comparing both sides first, while the % takes writes', writable;
        CALL shardlab.compare_sides(writable);
    END IF;
    CALL shardlab.pause_writes(writable);
    CALL shardlab.prepare_successor(writable, is_paused => true);
    IF writable = 'source' THEN
        CALL shardlab.require_keys();
        CALL shardlab.skip_forwarded_changes();
    ELSE
        -- The source has applied the last changes asynchronously. A commit there flushes them.
        PERFORM shardlab.write_markers('forward');
    END IF;
    CALL shardlab.end_pause(writable, 'CALL shardlab.close_gate(); COMMIT');
    RAISE INFO 'The % now refuses writes', writable;
END $$;

CREATE PROCEDURE shardlab.switch() LANGUAGE plpgsql AS $$
DECLARE
    s shardlab.streams;
BEGIN
    CALL shardlab.require_copy();
    IF shardlab.is_open('source') THEN
        IF shardlab.has_done('coordinator', 'copy is over') THEN
            CALL shardlab.fail('the migration has gone back; a new one needs an empty target');
        END IF;
        CALL shardlab.require('source', shardlab.comparison_step('source'), 'compare');
        CALL shardlab.require_keys();
        PERFORM shardlab.ask('coordinator', 'CALL shardlab.check_user_mappings()');
        RAISE INFO 'Preparing the way back';
        -- The source runs the way back itself if the coordinator is lost.
        PERFORM shardlab.ask('source', 'CALL shardlab.check_reach(%L, %L)', name, uri)
        FROM shardlab.servers;
        PERFORM shardlab.ask('source', 'CALL shardlab.watch_conflicts(%L)',
            current_setting('shardlab.source'));
        -- The slots of an earlier attempt would have much WAL to skip.
        CALL shardlab.drop_streams('reverse');
        FOR s IN SELECT * FROM shardlab.streams WHERE direction = 'reverse' LOOP
            CALL shardlab.create_stream(s);
        END LOOP;
        CALL shardlab.hand_over('source');
    END IF;
    PERFORM shardlab.ask('coordinator', 'CALL shardlab.record(''copy is over'')');
    PERFORM shardlab.ask(name, 'CALL shardlab.open_gate()') FROM shardlab.servers
    WHERE shard IS NOT NULL;
    PERFORM shardlab.ask('coordinator', 'CALL shardlab.open_gate()');
    RAISE INFO 'The target takes writes';
END $$;

-- Reverses the direction of replication. The reverse slots keep the target's writes until then.
CREATE PROCEDURE shardlab.reverse_streams() LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.drop_streams('forward');
    PERFORM shardlab.ask('source', 'CALL shardlab.record(''follows the target'')');
    CALL shardlab.enable_streams('reverse');
    RAISE INFO 'The source follows the target';
END $$;

CREATE PROCEDURE shardlab.replicate_back() LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.is_open('coordinator') THEN
        CALL shardlab.fail('neither side takes writes; run `migrate.sh switch` or `go-back`');
    END IF;
    CALL shardlab.reverse_streams();
END $$;

-- Whether the target may have writes that the source lacks. A handover closes a gate only after the
-- source has caught up, whereas the forced way back closes the gates first.
CREATE FUNCTION shardlab.is_target_ahead() RETURNS boolean LANGUAGE sql
RETURN shardlab.has_done('source', 'forced')
    OR EXISTS (SELECT FROM shardlab.servers_of('target') name WHERE shardlab.is_open(name));

CREATE PROCEDURE shardlab.go_back() LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.require_copy();
    IF NOT shardlab.is_open('source') AND shardlab.is_target_ahead() THEN
        CALL shardlab.reverse_streams();
        CALL shardlab.hand_over('target');
    END IF;
    PERFORM shardlab.ask('source', 'CALL shardlab.open_gate()');
    RAISE INFO 'The source takes writes';
END $$;

-- A gate of the target is still open only if its server was lost, and has returned.
CREATE PROCEDURE shardlab.end_way_back() LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.require_copy();
    IF shardlab.is_open('source') THEN
        PERFORM shardlab.ask(name, 'CALL shardlab.close_gate()')
        FROM shardlab.servers_of('target') name;
        CALL shardlab.drop_streams('reverse');
    END IF;
END $$;
