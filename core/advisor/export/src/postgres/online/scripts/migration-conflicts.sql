-- Explains why the source refuses a change of the target. These routines run on the source.
--
-- The target enforces most unique constraints only within a shard, so two shards can accept the
-- same value. The source then refuses the second row, and that shard's subscription fails again and
-- again. PostgreSQL writes the error only to its log, which a step cannot read.
--
-- A restarted subscription begins with the transaction that failed. A trigger therefore tries out
-- each row of a worker's first transaction, in a subtransaction that it always rolls back. It
-- records an error through a connection of its own, because the worker is about to roll back too.
--
-- For example, if two shards insert a post with the ID 60, `status` and `go-back` name the
-- constraint `posts_pkey`, the key `(id)=(60)` and the shard whose row has to wait.
--
-- During a repair, the trigger tries every row, and skips those that fail, so that the stream moves
-- on. See migration-repair.sql.

CREATE TABLE shardlab.refused_rows (
    stream text PRIMARY KEY,
    -- The position up to which the stream had been applied. It moves on if the stream recovers.
    applied_lsn pg_lsn NOT NULL,
    refused_at timestamptz NOT NULL,
    description text NOT NULL
);

-- The refusals that still stop their streams.
CREATE VIEW shardlab.conflicts AS
SELECT stream, refused_at, description
FROM shardlab.refused_rows JOIN shardlab.subscriptions USING (applied_lsn) WHERE name = stream;

-- Refused rows are skipped for as long as some session holds this advisory lock. Unlike a flag in a
-- table, the lock does not outlast a step that is interrupted.
CREATE FUNCTION shardlab.skipping_lock() RETURNS bigint LANGUAGE sql IMMUTABLE
RETURN hashtextextended('shardlab skips refused rows', 0);

CREATE PROCEDURE shardlab.skip_refused_rows() LANGUAGE sql AS $$
    SELECT pg_advisory_lock(shardlab.skipping_lock())
$$;

CREATE FUNCTION shardlab.is_skipping() RETURNS boolean LANGUAGE sql
RETURN NOT pg_try_advisory_xact_lock_shared(shardlab.skipping_lock());

CREATE FUNCTION shardlab.needs_trial() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('shardlab.first_transaction', true) IS NULL THEN
        PERFORM set_config('shardlab.first_transaction', pg_current_xact_id()::text, false);
    END IF;
    RETURN (current_setting('shardlab.first_transaction') = pg_current_xact_id()::text
        OR shardlab.is_skipping()) AND shardlab.is_subscription_worker();
END $$;

CREATE PROCEDURE shardlab.record_refusal(source_uri text, description text) LANGUAGE sql AS $$
    SELECT shardlab.ask(source_uri, 'SET search_path = pg_catalog, pg_temp;
        INSERT INTO shardlab.refused_rows VALUES (%L, %L, now(), %L) ON CONFLICT (stream)
        DO UPDATE SET (applied_lsn, refused_at, description) =
            (excluded.applied_lsn, excluded.refused_at, excluded.description)',
        subname, coalesce(pg_replication_origin_session_progress(false), '0/0')::text, description)
    FROM pg_stat_subscription WHERE pid = pg_backend_pid()
$$;

-- The columns whose values a replicated row brings along.
CREATE FUNCTION shardlab.written_columns(t shardlab.tables) RETURNS text[] LANGUAGE sql
RETURN ARRAY(SELECT name FROM unnest(shardlab.entry_columns(t)) AS name
    WHERE name <> ALL (t.generated_columns));

-- The body of the trigger. An UPDATE is tried as a DELETE and an INSERT, which meet the same
-- constraints, and also work for a column that is GENERATED ALWAYS AS IDENTITY.
CREATE FUNCTION shardlab.trial(t shardlab.tables, source_uri text) RETURNS text LANGUAGE sql AS $$
    SELECT format($body$
        DECLARE
            detail text;
        BEGIN
            DELETE FROM %1$s c WHERE %2$s;
            INSERT INTO %1$s (%3$s) OVERRIDING SYSTEM VALUE VALUES (%4$s);
            RAISE 'the trial has succeeded';
        EXCEPTION WHEN integrity_constraint_violation THEN
            IF shardlab.is_skipping() THEN
                INSERT INTO shardlab.unverified_writes VALUES (%8$L);
                RETURN NULL;
            END IF;
            GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
            CALL shardlab.record_refusal(%5$L,
                concat(%6$L, ROW(%7$s), ' is refused: ', SQLERRM, '. ', detail));
        WHEN OTHERS THEN
            NULL;
        END;$body$,
        shardlab.qualified(t), shardlab.is_same_row(t, 'OLD.'),
        shardlab.list('%I', ', ', written), shardlab.list('NEW.%I', ', ', written), source_uri,
        format('the row of %I with (%s)=', t.name, shardlab.list('%I', ', ', shown)),
        shardlab.list('NEW.%I', ', ', shown), format('a refused row of %I was skipped', t.name))
    FROM (SELECT shardlab.written_columns(t) AS written,
        coalesce(nullif(t.shard_key, '{}'), shardlab.row_identity(t)) AS shown) columns
$$;

CREATE PROCEDURE shardlab.watch_table(table_id integer, source_uri text) LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables := (SELECT tables FROM shardlab.tables WHERE id = table_id);
BEGIN
    CALL shardlab.create_trigger('trial_' || t.id, shardlab.before_write(t)
        || ' WHEN (pg_trigger_depth() = 0 AND shardlab.needs_trial())',
        shardlab.trial(t, source_uri));
    EXECUTE format('ALTER TABLE %s ENABLE REPLICA TRIGGER %I',
        shardlab.qualified(t), 'zz_shardlab_trial_' || t.id);
END $$;

CREATE PROCEDURE shardlab.watch_conflicts(source_uri text) LANGUAGE plpgsql AS $$
DECLARE
    table_id integer;
BEGIN
    FOR table_id IN SELECT id FROM shardlab.tables WHERE owner IS NULL LOOP
        CALL shardlab.run_once('watch ' || table_id,
            format('CALL shardlab.watch_table(%s, %L)', table_id, source_uri));
    END LOOP;
END $$;
