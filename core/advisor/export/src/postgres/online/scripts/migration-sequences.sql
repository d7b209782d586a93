-- Carries the positions of sequences from one side to the other, which replication does not do.
--
-- The two sides may name a column's sequence differently, so a sequence is matched by the columns
-- that draw from it, and also by its name. The fence does not stop a bare nextval(). The other side
-- therefore skips up to 1,000 values, which a client might draw just before it is redirected.

-- The columns that draw from a sequence.
CREATE VIEW shardlab.serial_columns AS
SELECT sequence, relname::text AS table_name, attname::text AS name,
    format('%I.%I', relname, attname) AS label,
    atttypid = ANY ('{smallint,integer,bigint,numeric}'::regtype[]) AS is_number
FROM (
    SELECT refobjid, adrelid, adnum FROM pg_attrdef JOIN pg_depend ON objid = oid
    WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
    UNION ALL
    -- Identity columns.
    SELECT objid, refobjid, refobjsubid FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND deptype = 'i'
) used (sequence, relation, position)
JOIN pg_attribute ON attrelid = relation AND attnum = position
JOIN pg_class ON oid = relation AND relnamespace = 'public'::regnamespace;

CREATE VIEW shardlab.sequences AS
SELECT label, seqrelid::regclass AS sequence, seqincrement::numeric AS step,
    CASE WHEN seqincrement > 0 THEN seqmax ELSE seqmin END::numeric AS bound
FROM (
    SELECT oid, quote_ident(relname) FROM pg_class
    WHERE relkind = 'S' AND relnamespace = 'public'::regnamespace
    UNION
    SELECT sequence, label FROM shardlab.serial_columns
) labeled (sequence, label)
JOIN pg_sequence ON seqrelid = labeled.sequence;

CREATE FUNCTION shardlab.last_value(sequence regclass, OUT value numeric) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('SELECT last_value FROM %s', sequence) INTO value;
END $$;

-- The number of values to skip, which is at most a hundredth of those that remain.
CREATE FUNCTION shardlab.gap(s shardlab.sequences, value numeric) RETURNS numeric LANGUAGE sql
RETURN least(1000, floor((s.bound - value) / s.step / 100));

CREATE FUNCTION shardlab.sequence_positions() RETURNS jsonb LANGUAGE sql AS $$
    SELECT coalesce(jsonb_agg(jsonb_build_object(
        'label', label, 'value', value, 'gap', shardlab.gap(s, value))), '[]')
    FROM shardlab.sequences s, shardlab.last_value(sequence) AS value
$$;

CREATE FUNCTION shardlab.furthest_value(c shardlab.serial_columns, s shardlab.sequences,
    OUT value numeric) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format(CASE WHEN s.step > 0 THEN 'SELECT max(%1$I) FROM public.%2$I WHERE %1$I <= %3$s'
        ELSE 'SELECT min(%1$I) FROM public.%2$I WHERE %1$I >= %3$s' END,
        c.name, c.table_name, s.bound) INTO value;
END $$;

-- Estimates the positions from the rows, for the source of a coordinator that is lost. A column
-- without an index is scanned.
CREATE FUNCTION shardlab.positions_from_rows() RETURNS jsonb LANGUAGE sql AS $$
    SELECT coalesce(jsonb_agg(jsonb_build_object(
        'label', label, 'value', value, 'gap', shardlab.gap(s, value))), '[]')
    FROM shardlab.serial_columns c JOIN shardlab.sequences s USING (label, sequence),
    LATERAL (SELECT CASE WHEN is_number AND table_name IN (SELECT name FROM shardlab.tables)
        THEN shardlab.furthest_value(c, s) END AS value OFFSET 0) furthest
$$;

-- The sequences whose positions the rows do not show; NULL if there are none.
CREATE FUNCTION shardlab.untraceable_sequences() RETURNS text LANGUAGE sql
RETURN (SELECT string_agg(DISTINCT sequence::text, ', ') FROM shardlab.sequences
    WHERE sequence NOT IN (SELECT sequence FROM shardlab.serial_columns WHERE is_number));

-- Never moves a sequence backwards, except for a cyclic one, which may have wrapped around. One
-- that is out of range fails, before the switch commits.
CREATE PROCEDURE shardlab.advance_sequences(positions jsonb) LANGUAGE plpgsql AS $$
DECLARE
    pair record;
BEGIN
    FOR pair IN
        SELECT sequence, step, value, greatest(least(gap, shardlab.gap(s, value)), 0) AS gap
        FROM jsonb_to_recordset(positions) AS other (label text, value numeric, gap numeric)
        JOIN shardlab.sequences s USING (label)
    LOOP
        -- An earlier call may have put the sequence ahead, but by less than the whole gap.
        IF (pair.value - shardlab.last_value(pair.sequence)) / pair.step + pair.gap >= 0
            OR (SELECT seqcycle FROM pg_sequence WHERE seqrelid = pair.sequence)
        THEN
            PERFORM setval(pair.sequence, (pair.value + pair.gap * pair.step)::bigint);
        END IF;
    END LOOP;
END $$;
