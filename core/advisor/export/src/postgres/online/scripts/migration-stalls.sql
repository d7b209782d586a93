-- Finds the subscriptions of this database that make no progress, and the reason for each.
--
-- After an error, PostgreSQL restarts a subscription's worker every few seconds, and keeps only a
-- count of the errors. A subscription is therefore considered stopped if none of its workers
-- survives a short observation, or if it has not passed the transaction at which it last failed.
--
-- A healthy subscription has no worker at first either, as happens after a switch. PostgreSQL's
-- launcher starts workers once per `wal_retrieve_retry_interval`, and a request that comes too
-- early makes it sleep for another whole interval. Unless there is a sign of failure, the
-- observation therefore lasts two such intervals longer.
--
-- migration-conflicts.sql records a violated constraint on the source. Any other error exists only
-- in the server's log, so the end of that is searched, if it is a text file in English.
--
-- For example, if a shard's table has lost a column, `status` prints that its subscription is
-- STOPPED, because of the error `logical replication target relation ... is missing replicated
-- column`.

-- The last lines of the server's log; none if it cannot be read. Without the logging collector,
-- the log is the server's standard error, which Linux offers as a file.
CREATE FUNCTION shardlab.log_tail() RETURNS TABLE (line text, line_number bigint)
LANGUAGE plpgsql AS $$
DECLARE
    tail_bytes constant integer := 1000000;
    path text := coalesce(pg_current_logfile('stderr'), '/proc/self/fd/2');
    size bigint;
BEGIN
    size := (pg_stat_file(path)).size;
    -- A pipe or a terminal has no size, and reading it would block.
    IF size > 0 THEN
        -- The log mixes the encodings of all databases, so other bytes than ASCII are escaped.
        RETURN QUERY SELECT * FROM string_to_table(
            encode(pg_read_binary_file(path, greatest(size - tail_bytes, 0), tail_bytes), 'escape'),
            E'\n') WITH ORDINALITY;
    END IF;
EXCEPTION WHEN OTHERS THEN
    RETURN;
END $$;

-- The last error of a subscription's workers, which are recognized by their process IDs, and the
-- publisher's position of the last transaction that failed. Either is NULL if the log has none.
CREATE FUNCTION shardlab.logged_error(s shardlab.subscriptions, OUT message text,
    OUT failed_lsn pg_lsn) LANGUAGE sql AS $$
    WITH log AS MATERIALIZED (
        SELECT *, substring(line FROM '\[(\d+)[]-]') AS process FROM shardlab.log_tail()
        WHERE line LIKE '%ERROR:  %' OR line LIKE '% replication %')
    SELECT (SELECT substring(line FROM 'ERROR:  (.*)') FROM log
            WHERE line LIKE '%ERROR:  %' AND process IN (SELECT process FROM log
                WHERE strpos(line, format('worker for subscription "%s"', s.name)) > 0)
            ORDER BY line_number DESC LIMIT 1),
        (SELECT substring(line FROM 'finished at ([0-9A-F]{1,8}/[0-9A-F]{1,8})')::pg_lsn FROM log
            WHERE strpos(line, format('for replication origin "%s"', s.origin)) > 0
            ORDER BY line_number DESC LIMIT 1)
$$;

-- The reason why a subscription that makes no progress has stopped, as far as it is known.
CREATE FUNCTION shardlab.stall_reason(s shardlab.subscriptions) RETURNS text LANGUAGE sql AS $$
    SELECT coalesce(
        (SELECT description FROM shardlab.conflicts WHERE stream = s.name),
        CASE WHEN NOT s.is_enabled THEN 'it is disabled' END,
        'it waits for a lock of process ' || s.blocker,
        'of this error: ' || message || CASE WHEN failed_lsn >= s.applied_lsn
            THEN format(' (in the transaction with the LSN %s)', failed_lsn) ELSE '' END,
        'its worker cannot start, connect or continue; see the log of this server')
    FROM shardlab.logged_error(s)
$$;

-- Whether a subscription without a lasting worker may only be waiting for the launcher.
CREATE FUNCTION shardlab.may_be_starting(s shardlab.subscriptions, earlier_errors bigint)
RETURNS boolean LANGUAGE sql AS $$
    SELECT s.is_enabled AND s.blocker IS NULL AND s.errors IS NOT DISTINCT FROM earlier_errors
        AND NOT EXISTS (SELECT FROM shardlab.conflicts WHERE stream = s.name)
$$;

-- The stopped subscriptions. The function returns as soon as all of them have a lasting worker.
CREATE FUNCTION shardlab.stalls() RETURNS TABLE (stream text, reason text) LANGUAGE plpgsql AS $$
DECLARE
    -- The reverse subscriptions are disabled for as long as the source takes writes.
    suspects shardlab.subscriptions[] := ARRAY(SELECT s FROM shardlab.subscriptions s
        WHERE name ^@ 'shardlab_' AND (is_enabled OR to_regclass('shardlab.closed') IS NOT NULL));
    first_states constant shardlab.subscriptions[] := suspects;
    short_deadline constant timestamptz := clock_timestamp() + interval '3s';
    launch_delay constant interval := 2 * current_setting('wal_retrieve_retry_interval')::interval;
    is_announced boolean := false;
BEGIN
    LOOP
        suspects := ARRAY(
            SELECT s FROM shardlab.subscriptions s JOIN unnest(suspects) earlier USING (name)
            WHERE s.tables_to_copy = earlier.tables_to_copy
                AND NOT (s.is_running AND s.blocker IS NULL));
        EXIT WHEN cardinality(suspects) = 0 OR clock_timestamp() > short_deadline + launch_delay;
        IF clock_timestamp() > short_deadline THEN
            EXIT WHEN NOT EXISTS (
                SELECT FROM unnest(suspects) s JOIN unnest(first_states) earlier USING (name)
                WHERE shardlab.may_be_starting(s, earlier.errors));
            IF NOT is_announced THEN
                RAISE INFO 'A subscription may be starting; waiting up to % more seconds for it',
                    ceil(extract(epoch FROM launch_delay));
                is_announced := true;
            END IF;
        END IF;
        PERFORM pg_sleep(0.1), pg_stat_clear_snapshot();
    END LOOP;
    -- A worker may spend a long time in a transaction before it fails again.
    RETURN QUERY SELECT s.name::text, shardlab.stall_reason(s) FROM shardlab.subscriptions s
        WHERE s.name IN (SELECT name FROM unnest(suspects))
            OR s.name IN (SELECT conflicts.stream FROM shardlab.conflicts)
            OR s.name ^@ 'shardlab_' AND s.errors > 0
                AND (shardlab.logged_error(s)).failed_lsn >= s.applied_lsn;
END $$;
