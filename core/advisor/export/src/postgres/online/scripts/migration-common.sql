-- The tables and helper routines that every server of the migration has.
--
-- The routines build their statements from `shardlab.tables`, which migration-plan.sql fills. A
-- name from that table enters a statement only as an argument of format(), through %I or %L, and is
-- never part of a format string.
--
-- The sessions are a superuser's, so their search path is only `pg_catalog`. With `public` on it,
-- any role that can create objects there could define a better match for a call such as
-- format(text, text), and have its code run as the superuser.

CREATE SCHEMA shardlab;

-- The tables of the design. A table comes after its parent, and a lookup table after its owner.
CREATE TABLE shardlab.tables (
    id integer PRIMARY KEY,
    name text NOT NULL UNIQUE,
    -- One of sharded, reference and unsharded.
    placement text NOT NULL,
    columns text[] NOT NULL,
    generated_columns text[] NOT NULL,
    -- The primary key on the source, or that of the owner; empty if there is none.
    primary_key text[] NOT NULL,
    shard_key text[] NOT NULL,
    -- The types as which the target hashes the shard key.
    key_types text[] NOT NULL,
    -- A row belongs on the target only once these columns have values.
    required_columns text[] NOT NULL,
    -- A backfilled key is the shard key of the parent row whose parent_columns equal child_columns.
    parent text,
    child_columns text[],
    parent_columns text[],
    -- The table that a lookup table indexes.
    owner text,
    -- The columns that the advisor has read as text, or as an array of text.
    text_columns text[]
);

-- The objects that the export carries, by the paths that migration-behavior.sql defines.
CREATE TABLE shardlab.exported_objects (path text[] NOT NULL);

-- The sequences of the export. One that fills several columns has a row for each.
CREATE TABLE shardlab.exported_sequences (
    name text NOT NULL,
    increment bigint NOT NULL,
    is_cyclic boolean NOT NULL,
    -- The names of the table and the column; NULL if the sequence fills none.
    filled_column text[]
);

-- The parts of the migration that this server has completed.
CREATE TABLE shardlab.steps (name text PRIMARY KEY);

CREATE FUNCTION shardlab.is_done(step text) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM shardlab.steps WHERE name = step);

CREATE PROCEDURE shardlab.record(step text) LANGUAGE sql AS $$
    INSERT INTO shardlab.steps VALUES (step) ON CONFLICT DO NOTHING
$$;

CREATE PROCEDURE shardlab.fail(message text) LANGUAGE plpgsql AS $$
BEGIN
    RAISE object_not_in_prerequisite_state USING MESSAGE = message;
END $$;

-- Formats each name, or each pair of names. For example, list('a.%I = b.%I', ' AND ', '{x,y}',
-- '{v,w}') is `a.x = b.v AND a.y = b.w`.
CREATE FUNCTION shardlab.list(template text, separator text, names text[], others text[] = NULL)
RETURNS text LANGUAGE sql IMMUTABLE AS $$
    SELECT string_agg(format(template, name, other), separator ORDER BY number)
    FROM unnest(names, others) WITH ORDINALITY AS pair (name, other, number)
$$;

-- The parts of each name in a user's list, such as `audit public."Old Orders"`.
CREATE FUNCTION shardlab.parse_names(list text) RETURNS TABLE (name text[]) LANGUAGE sql AS $$
    SELECT parse_ident(entry[1]) FROM regexp_matches(list, '(?:"[^"]*"|[^"\s,])+', 'g') AS entry
$$;

CREATE FUNCTION shardlab.qualified(t shardlab.tables) RETURNS text LANGUAGE sql IMMUTABLE
RETURN format('public.%I', t.name);

CREATE FUNCTION shardlab.table_named(wanted text) RETURNS shardlab.tables LANGUAGE sql STABLE AS $$
    SELECT * FROM shardlab.tables WHERE name = wanted
$$;

-- The columns by which replication finds a row. A table without a primary key gets a row ID.
CREATE FUNCTION shardlab.row_identity(t shardlab.tables) RETURNS text[] LANGUAGE sql IMMUTABLE
RETURN coalesce(nullif(t.primary_key, '{}'), '{shardlab_row_id}');

-- A condition that a row has its required columns. The prefix is an alias such as `NEW.`, or empty.
CREATE FUNCTION shardlab.is_complete(t shardlab.tables, prefix text) RETURNS text
LANGUAGE sql IMMUTABLE
RETURN coalesce(shardlab.list(prefix || '%I IS NOT NULL', ' AND ', t.required_columns), 'true');

-- A table and all of its partitions; nothing if this server lacks the table.
CREATE FUNCTION shardlab.relations(t shardlab.tables)
RETURNS TABLE (relation regclass, kind "char") LANGUAGE sql STABLE AS $$
    SELECT oid::regclass, relkind
    FROM pg_class, to_regclass(shardlab.qualified(t)) AS root
    WHERE oid = ANY (root || ARRAY(SELECT relid FROM pg_partition_tree(root)))
$$;

-- Those of the relations that store rows on this server.
CREATE FUNCTION shardlab.leaves(t shardlab.tables) RETURNS SETOF regclass LANGUAGE sql STABLE AS $$
    SELECT relation FROM shardlab.relations(t) WHERE kind = 'r'
$$;

CREATE FUNCTION shardlab.column_type(relation regclass, name text) RETURNS text LANGUAGE sql STABLE
RETURN (SELECT format_type(atttypid, atttypmod) FROM pg_attribute
    WHERE attrelid = relation AND attname = name AND NOT attisdropped);

-- The export's type names are unqualified. Looking one up in `public` runs none of its code.
CREATE FUNCTION shardlab.find_type(name text) RETURNS regtype LANGUAGE sql STABLE
SET search_path = public, pg_temp RETURN name::regtype;

-- The equality of a column's type, if that belongs to an extension such as citext. It is not on the
-- search path, where `=` would fail, or would compare as text and without an index.
CREATE FUNCTION shardlab.extension_equality(t shardlab.tables, name text) RETURNS text
LANGUAGE sql STABLE AS $$
    WITH RECURSIVE types (id) AS (
        SELECT atttypid FROM pg_attribute
        WHERE attrelid = shardlab.qualified(t)::regclass AND attname = name
        UNION SELECT typbasetype FROM pg_type JOIN types ON oid = id)
    SELECT format('OPERATOR(%s.%s)', oprnamespace::regnamespace, oprname)
    FROM types JOIN pg_opclass ON opcintype = id AND opcdefault
    JOIN pg_am ON pg_am.oid = opcmethod AND amname = 'btree'
    -- The third strategy of a B-tree is equality.
    JOIN pg_amop ON (amopfamily, amoplefttype, amoprighttype, amopstrategy) = (opcfamily, id, id, 3)
    JOIN pg_operator ON pg_operator.oid = amopopr AND oprnamespace <> 'pg_catalog'::regnamespace
$$;

-- A condition that two rows agree in pairs of columns. Each row is given by its table, its prefix
-- and its columns.
CREATE FUNCTION shardlab.matches(t shardlab.tables, prefix text, names text[],
    other shardlab.tables, other_prefix text, other_names text[]) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format('%s%I %s %s%I', prefix, name,
        CASE WHEN equality = shardlab.extension_equality(other, other_name)
            THEN equality ELSE '=' END, other_prefix, other_name), ' AND ')
    FROM unnest(names, other_names) AS pair (name, other_name),
        shardlab.extension_equality(t, name) AS equality
$$;

-- A condition that the row `c` is the row with this prefix.
CREATE FUNCTION shardlab.is_same_row(t shardlab.tables, prefix text) RETURNS text LANGUAGE sql
RETURN shardlab.matches(t, 'c.', shardlab.row_identity(t), t, prefix, shardlab.row_identity(t));

CREATE FUNCTION shardlab.has_primary_key(relation regclass) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM pg_index WHERE indrelid = relation AND indisprimary);

-- Runs statements in a transaction of their own, and gives way to the application.
--
-- While a statement waits for a lock, the application's statements queue up behind it. It therefore
-- waits only briefly, and tries again later. The short deadlock_timeout makes this session the
-- victim of any deadlock, and cancels an autovacuum that is in the way. A serialization failure
-- means that the application has just moved a row to another partition.
CREATE PROCEDURE shardlab.run_yielding(statements text) LANGUAGE plpgsql AS $$
BEGIN
    FOR attempt IN 1..100 LOOP
        SET LOCAL lock_timeout = '300ms';
        SET LOCAL deadlock_timeout = '100ms';
        BEGIN
            EXECUTE statements;
            statements := NULL;
        EXCEPTION WHEN lock_not_available OR deadlock_detected OR serialization_failure THEN
            PERFORM pg_sleep(least(0.1 * attempt, 2));
        END;
        COMMIT;
        IF statements IS NULL THEN
            RETURN;
        END IF;
    END LOOP;
    CALL shardlab.fail('a long transaction holds a lock; end it and run this step again');
END $$;

-- Like run_yielding, but does nothing if the statements have committed before.
CREATE PROCEDURE shardlab.run_once(step text, statements text) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT shardlab.is_done(step) THEN
        CALL shardlab.run_yielding(format('%s; CALL shardlab.record(%L)', statements, step));
    END IF;
END $$;
