-- Keeps the switch from breaking an application that omits a backfilled key, or gets it wrong.
--
-- On the source, a trigger corrects such a key, so the application notices nothing. The target has
-- no such trigger, because a row is routed by its key before any trigger sees it. The source's
-- trigger therefore notes the time whenever it changes the key of an inserted row, or one that an
-- UPDATE has assigned. The switch is refused until that has not happened for KEYS_QUIET_SECONDS.
--
-- The time is kept in a sequence. A row would make the inserting transactions wait for each other,
-- whereas setval() holds no lock until the commit, and is called only about once a second.
--
-- For example, after `INSERT INTO order_items (order_id) VALUES (7)`, `status` names `order_items`,
-- and `switch` is refused for the next ten minutes.

-- The sequence with the time of a table's last such insert, in seconds since 1970, or else 0.
CREATE FUNCTION shardlab.missing_key_clock(t shardlab.tables) RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'shardlab.missing_key_clock_' || t.id;

-- The statement with which a trigger sets that time. Rounding up keeps it on the safe side.
CREATE FUNCTION shardlab.note_missing_key(t shardlab.tables) RETURNS text LANGUAGE sql
RETURN format('PERFORM setval(%1$L, %2$s) FROM %1$s WHERE last_value < %2$s',
    shardlab.missing_key_clock(t), 'ceil(extract(epoch FROM clock_timestamp()))::bigint');

-- The tables that have had such an insert, with the number of seconds since the last one.
CREATE VIEW shardlab.missing_keys AS
SELECT id, age, format('%I with a missing or wrong (%s), last seen %s s ago',
    name, shardlab.list('%I', ', ', shard_key), floor(age)) AS description
FROM shardlab.tables t, to_regclass(shardlab.missing_key_clock(t)) AS clock,
    LATERAL (SELECT CASE WHEN clock IS NOT NULL THEN shardlab.last_value(clock) END) times (seen),
    greatest(extract(epoch FROM clock_timestamp()) - seen, 0) AS age
WHERE seen > 0;

-- Runs on the coordinator, and fails if the source has had such an insert lately.
CREATE PROCEDURE shardlab.require_keys() LANGUAGE plpgsql AS $$
DECLARE
    quiet_seconds text := current_setting('shardlab.keys_quiet_seconds');
    inserts text := shardlab.ask('source', 'SELECT string_agg(description, ''; '' ORDER BY id)
        FROM shardlab.missing_keys WHERE age < %L', quiet_seconds);
BEGIN
    IF inserts IS NOT NULL THEN
        CALL shardlab.fail(format('the application still writes rows without their correct shard '
            'key, which the target does not fill: %s; deploy code that supplies it, and switch '
            'once no such row has come for %s s, or set KEYS_QUIET_SECONDS=0 to switch regardless',
            inserts, quiet_seconds));
    END IF;
END $$;
