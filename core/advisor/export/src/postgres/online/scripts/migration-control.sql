-- Starts, watches and ends the streams, through the connections of migration-servers.sql.

CREATE VIEW shardlab.all_streams AS
SELECT format('shardlab_%s_%s', direction, name) AS name, direction, publisher, subscriber, shard
FROM shardlab.all_servers, LATERAL (VALUES ('forward', 'source', name), ('reverse', name, 'source'))
    AS ends (direction, publisher, subscriber)
WHERE name <> 'source';

CREATE VIEW shardlab.streams AS
SELECT * FROM shardlab.all_streams
WHERE NOT shardlab.is_lost(publisher) AND NOT shardlab.is_lost(subscriber);

-- The state of a stream's subscription. Its name is NULL if there is none.
CREATE FUNCTION shardlab.subscription(s shardlab.streams) RETURNS shardlab.subscriptions
LANGUAGE sql
RETURN CASE WHEN shardlab.exists_on(s.subscriber, 'shardlab.subscriptions') THEN shardlab.ask(
    s.subscriber, 'SELECT s FROM shardlab.subscriptions s WHERE name = %L', s.name
)::shardlab.subscriptions END;

-- A column of the stream's row in pg_replication_slots; NULL if there is no slot.
CREATE FUNCTION shardlab.slot(s shardlab.streams, property text) RETURNS text LANGUAGE sql
RETURN shardlab.ask(s.publisher, 'SELECT %I FROM pg_replication_slots
    WHERE slot_name = %L AND database = current_database()', property, s.name);

-- Detaching the slot first lets the subscription be dropped without its publisher.
CREATE PROCEDURE shardlab.drop_subscription(s shardlab.streams) LANGUAGE plpgsql AS $$
BEGIN
    IF (shardlab.subscription(s)).name IS NOT NULL THEN
        PERFORM shardlab.ask(s.subscriber, 'ALTER SUBSCRIPTION %I DISABLE', s.name);
        PERFORM shardlab.ask(s.subscriber, 'ALTER SUBSCRIPTION %I SET (slot_name = NONE)', s.name);
        PERFORM shardlab.ask(s.subscriber, 'DROP SUBSCRIPTION %I', s.name);
    END IF;
END $$;

CREATE PROCEDURE shardlab.drop_publication(s shardlab.streams) LANGUAGE plpgsql AS $$
BEGIN
    WHILE shardlab.slot(s, 'active')::boolean LOOP
        PERFORM shardlab.ask(s.publisher, 'SELECT pg_terminate_backend(active_pid, 1000)
            FROM pg_replication_slots WHERE slot_name = %L', s.name);
    END LOOP;
    IF shardlab.slot(s, 'slot_name') IS NOT NULL THEN
        PERFORM shardlab.ask(s.publisher, 'SELECT pg_drop_replication_slot(%L)', s.name);
    END IF;
    PERFORM shardlab.ask(s.publisher, 'DROP PUBLICATION IF EXISTS %I', s.name);
END $$;

-- Removes whatever exists of a stream on the servers that are not lost.
CREATE PROCEDURE shardlab.drop_stream(s shardlab.streams) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.is_lost(s.subscriber) THEN
        CALL shardlab.drop_subscription(s);
    END IF;
    IF NOT shardlab.is_lost(s.publisher) THEN
        CALL shardlab.drop_publication(s);
    END IF;
END $$;

CREATE PROCEDURE shardlab.drop_streams(wanted text) LANGUAGE plpgsql AS $$
DECLARE
    s shardlab.streams;
BEGIN
    FOR s IN SELECT * FROM shardlab.all_streams WHERE direction = wanted LOOP
        CALL shardlab.drop_stream(s);
    END LOOP;
END $$;

-- Creates a disabled stream. The slot of an existing subscription is never replaced, since a new
-- slot would silently skip the changes in between.
CREATE PROCEDURE shardlab.create_stream(s shardlab.streams) LANGUAGE plpgsql AS $$
BEGIN
    IF (shardlab.subscription(s)).name IS NOT NULL THEN
        RETURN;
    END IF;
    CALL shardlab.drop_stream(s);
    PERFORM shardlab.ask(s.publisher, 'CALL shardlab.publish(%L, %L, %L)',
        s.name, s.direction, s.shard::text);
    PERFORM shardlab.ask(s.publisher,
        'SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', s.name);
    PERFORM shardlab.ask(s.subscriber, 'CREATE SUBSCRIPTION %1$I CONNECTION %2$L PUBLICATION %1$I
        WITH (create_slot = false, enabled = false, copy_data = %3$s)',
        s.name, uri, (s.direction = 'forward')::text)
    FROM shardlab.servers WHERE name = s.publisher;
EXCEPTION WHEN connection_failure THEN
    -- A slot without a subscriber would keep WAL until the step is run again.
    CALL shardlab.drop_stream(s);
    CALL shardlab.fail(shardlab.connection_problem(s.subscriber, s.publisher, SQLERRM));
END $$;

CREATE PROCEDURE shardlab.enable_streams(wanted text) LANGUAGE plpgsql AS $$
DECLARE
    s shardlab.streams;
BEGIN
    FOR s IN SELECT * FROM shardlab.streams WHERE direction = wanted LOOP
        IF (shardlab.subscription(s)).name IS NULL
            OR coalesce(shardlab.slot(s, 'wal_status'), 'lost') = 'lost'
        THEN
            CALL shardlab.fail(format('%s has ended or lost its slot, so %s can no longer catch up',
                s.name, s.subscriber));
        END IF;
        PERFORM shardlab.ask(s.subscriber, 'ALTER SUBSCRIPTION %I ENABLE', s.name);
    END LOOP;
END $$;

-- Writes a marker on each publisher, and returns the markers by publisher.
CREATE FUNCTION shardlab.write_markers(wanted text) RETURNS jsonb LANGUAGE sql AS $$
    SELECT jsonb_object_agg(publisher, shardlab.ask(publisher,
        'INSERT INTO shardlab.markers VALUES (gen_random_uuid()) RETURNING token'))
    FROM (SELECT DISTINCT publisher FROM shardlab.streams WHERE direction = wanted) publishers
$$;

CREATE FUNCTION shardlab.has_marker(s shardlab.streams, markers jsonb) RETURNS boolean LANGUAGE sql
RETURN shardlab.ask(s.subscriber, 'SELECT 1 FROM shardlab.markers WHERE token = %L',
    markers ->> s.publisher) IS NOT NULL;

-- The step that the source records once a comparison has succeeded while this side took the writes.
CREATE FUNCTION shardlab.comparison_step(writable text) RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'compared while writing to the ' || writable;

CREATE PROCEDURE shardlab.forget_comparison(writable text) LANGUAGE sql AS $$
    SELECT shardlab.ask('source', 'DELETE FROM shardlab.steps WHERE name = %L',
        shardlab.comparison_step(writable))
$$;

-- Fails with the reason why a stream is stuck. The user may now skip a transaction, so an earlier
-- comparison no longer counts. Values stay out of the error, which the server would log.
CREATE PROCEDURE shardlab.fail_as_stuck(s shardlab.streams) LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.forget_comparison(
        CASE s.direction WHEN 'forward' THEN 'source' ELSE 'target' END);
    RAISE INFO 'On %, % has stopped, because %', s.subscriber, s.name, shardlab.ask(s.subscriber,
        'SELECT shardlab.stall_reason(s) FROM shardlab.subscriptions s WHERE name = %L', s.name);
    CALL shardlab.fail(format('%s is stuck, and its changes wait on %s; remove the cause on %s, '
        'and run this step again%s', s.name, s.publisher, s.subscriber,
        CASE WHEN s.direction = 'reverse' AND current_setting('shardlab.lost') = '' THEN format(
            '; if a transaction can never be applied, run `ALTER SUBSCRIPTION %s SKIP (lsn = ...)` '
            'there with its LSN, and then `migrate.sh repair`', s.name) END));
END $$;

-- Waits until a subscriber has copied its tables and has the marker, and returns NULL. If the
-- source refuses a row meanwhile, the result describes it; see migration-conflicts.sql. The wait
-- may take days, so only a stream that keeps failing, or has had no worker for a minute, causes an
-- error.
CREATE FUNCTION shardlab.await_stream(s shardlab.streams, markers jsonb) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    subscriber_started text := shardlab.ask(s.subscriber, 'SELECT now()');
    conflict text;
    state shardlab.subscriptions := shardlab.subscription(s);
    earlier_errors bigint := state.errors;
    started timestamptz := clock_timestamp();
    last_running timestamptz := started;
    last_tables_to_copy bigint;
BEGIN
    WHILE NOT (state.tables_to_copy = 0 AND shardlab.has_marker(s, markers)) LOOP
        conflict := shardlab.ask(s.subscriber, 'SELECT description FROM shardlab.conflicts
            WHERE stream = %L AND refused_at > %L', s.name, subscriber_started);
        EXIT WHEN conflict IS NOT NULL;
        IF state.is_running OR state.tables_to_copy IS DISTINCT FROM last_tables_to_copy THEN
            last_running := clock_timestamp();
            last_tables_to_copy := state.tables_to_copy;
        END IF;
        IF state.errors >= earlier_errors + 3 AND clock_timestamp() > started + interval '10s'
            OR clock_timestamp() > last_running + interval '1min'
        THEN
            CALL shardlab.fail_as_stuck(s);
        END IF;
        PERFORM pg_sleep(least(0.01 + extract(epoch FROM clock_timestamp() - started) / 10, 5));
        state := shardlab.subscription(s);
    END LOOP;
    RETURN conflict;
END $$;

-- The advice for a row that the source refuses. A repair needs all servers, since it takes the
-- target's rows for the truth.
CREATE FUNCTION shardlab.remedy() RETURNS text LANGUAGE sql
RETURN CASE WHEN current_setting('shardlab.lost') = ''
    THEN 'nothing is lost; through the coordinator, change or delete rows until none violates that '
        'constraint, and then run `migrate.sh repair`'
    ELSE 'if the source has the other row with that key, save that row and delete it there, under '
        '`SET shardlab.allow_writes = on; SET session_replication_role = replica`; otherwise, run '
        '`CALL shardlab.skip_refused_rows()` there and keep that session open, which leaves the '
        'refused row only on its shard; then run this step again'
END;

-- Waits until all that has committed so far has been applied.
--
-- If a value moves between shards, the source may get the new row before the old one is deleted. A
-- conflict therefore counts only in the second round, when the other streams have caught up.
CREATE PROCEDURE shardlab.catch_up(wanted text) LANGUAGE plpgsql AS $$
DECLARE
    markers jsonb := shardlab.write_markers(wanted);
    s shardlab.streams;
    conflict text;
    is_stopped boolean := false;
BEGIN
    PERFORM shardlab.await_stream(stream, markers) FROM shardlab.streams stream
    WHERE direction = wanted;
    FOR s IN SELECT * FROM shardlab.streams WHERE direction = wanted LOOP
        conflict := shardlab.await_stream(s, markers);
        -- The values stay out of the error, which the server would log.
        IF conflict IS NOT NULL THEN
            RAISE INFO 'The changes of % wait, because %', s.publisher, conflict;
            is_stopped := true;
        END IF;
    END LOOP;
    IF is_stopped THEN
        CALL shardlab.fail('the source refuses a row of the target; ' || shardlab.remedy());
    END IF;
END $$;

CREATE PROCEDURE shardlab.copy_rows() LANGUAGE plpgsql AS $$
DECLARE
    s shardlab.streams;
    with_shard_column text;
    routed_by_whole_row text;
    tags text[] := '{}';
BEGIN
    CALL shardlab.require('source', 'backfill', 'backfill');
    IF shardlab.has_done('coordinator', 'copy is over') OR NOT shardlab.is_open('source') THEN
        CALL shardlab.fail('the copy is over; a new migration needs an empty target');
    END IF;
    CALL shardlab.pair_servers();
    with_shard_column := shardlab.ask('source',
        'SELECT ARRAY(SELECT id FROM shardlab.tables t WHERE shardlab.needs_shard_column(t))');
    routed_by_whole_row := shardlab.ask('source',
        'SELECT ARRAY(SELECT id FROM shardlab.tables t WHERE shardlab.is_routed_by_whole_row(t))');
    FOR s IN SELECT * FROM shardlab.streams WHERE direction = 'forward' LOOP
        RAISE INFO 'Subscribing % to the source', s.subscriber;
        PERFORM shardlab.ask(s.subscriber, 'CALL shardlab.add_helpers(%L, %L, %L)',
            s.shard::text, with_shard_column, routed_by_whole_row);
        IF (shardlab.subscription(s)).name IS NULL THEN
            CALL shardlab.forget_comparison('source');
        END IF;
        CALL shardlab.create_stream(s);
        -- Servers that were cloned from one image can arrive at the same slot names, and would
        -- then drop each other's slots. A new subscription gets another OID.
        WHILE (shardlab.subscription(s)).copy_slot_tag = ANY (tags) LOOP
            CALL shardlab.drop_stream(s);
            CALL shardlab.create_stream(s);
        END LOOP;
        tags := tags || (shardlab.subscription(s)).copy_slot_tag;
    END LOOP;
    CALL shardlab.enable_streams('forward');
    RAISE INFO 'Copying the rows; `migrate.sh status` shows the progress';
    CALL shardlab.catch_up('forward');
END $$;
