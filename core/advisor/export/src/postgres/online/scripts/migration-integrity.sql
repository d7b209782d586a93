-- Finds the rows that violate the source's constraints after it has followed the target.
--
-- Replication checks neither foreign keys nor deferrable constraints, and runs no cascades.
-- If the design has dropped or widened such a constraint, the source thus receives violations
-- without noticing them, and its dump can no longer be restored. A lost server can break any
-- foreign key, so all of them are checked. The check runs on the source, and holds back no write.
--
-- For example, the design drops the cascading foreign key from `documents` to `loads`, and a load
-- is deleted on the target. `go-back` then names the foreign key, and prints the DELETE that
-- removes the load's documents. `clean-up` is refused until they are gone.

-- A condition that the row `p` is the parent of the row `c`, as the foreign key compares them.
CREATE FUNCTION shardlab.reference_condition(k pg_constraint) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(format('p.%I %s c.%I%s', parent.attname,
        CASE oprnamespace WHEN 'pg_catalog'::regnamespace THEN oprname::text
            ELSE format('OPERATOR(%s.%s)', oprnamespace::regnamespace, oprname) END,
        child.attname,
        CASE WHEN parent.attcollation NOT IN (0, child.attcollation)
            THEN ' COLLATE ' || parent.attcollation::regcollation END), ' AND ')
    FROM unnest(k.conkey, k.confkey, k.conpfeqop) AS pairs (child_number, parent_number, equality)
    JOIN pg_attribute child ON (child.attrelid, child.attnum) = (k.conrelid, child_number)
    JOIN pg_attribute parent ON (parent.attrelid, parent.attnum) = (k.confrelid, parent_number)
    JOIN pg_operator ON pg_operator.oid = equality
$$;

CREATE FUNCTION shardlab.column_names(relation regclass, numbers smallint[]) RETURNS text[]
LANGUAGE sql STABLE
RETURN ARRAY(SELECT attname::text FROM pg_attribute
    WHERE attrelid = relation AND attnum = ANY (numbers) ORDER BY attnum);

-- Describes the orphans of a foreign key, with a statement that does what its ON DELETE would have
-- done, or else deletes them. The result is NULL if there are none.
CREATE FUNCTION shardlab.orphans(k pg_constraint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    child regclass := k.conrelid;
    names text[] := shardlab.column_names(child, k.conkey);
    reset_names text[] := shardlab.column_names(child, coalesce(k.confdelsetcols, k.conkey));
    -- MATCH FULL excuses a row only if all of its columns are NULL.
    is_orphan text := format('num_nonnulls(%s) >= %s AND NOT EXISTS (SELECT FROM %s p WHERE %s)',
        shardlab.list('c.%I', ', ', names),
        CASE k.confmatchtype WHEN 'f' THEN 1 ELSE cardinality(names) END,
        k.confrelid::regclass, shardlab.reference_condition(k));
    action text := CASE k.confdeltype
        WHEN 'n' THEN
            format('UPDATE %s c SET %s', child, shardlab.list('%I = NULL', ', ', reset_names))
        WHEN 'd' THEN
            format('UPDATE %s c SET %s', child, shardlab.list('%I = DEFAULT', ', ', reset_names))
        ELSE format('DELETE FROM %s c', child) END;
    total bigint;
BEGIN
    EXECUTE format('SELECT count(*) FROM %s c WHERE %s', child, is_orphan) INTO total;
    RETURN CASE WHEN total > 0 THEN format('foreign key %I is violated by %s of the rows of %s; '
        'restore or correct their references to %s, or run: %s WHERE %s',
        k.conname, total, child, k.confrelid::regclass, action, is_orphan) END;
END $$;

-- Describes the duplicates under a unique constraint; NULL if there are none.
CREATE FUNCTION shardlab.duplicates(k pg_constraint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    query text := format('SELECT %1$s FROM %2$s%3$s GROUP BY %1$s HAVING count(*) > 1',
        key, k.conrelid::regclass,
        CASE WHEN NOT indnullsnotdistinct THEN format(' WHERE num_nulls(%s) = 0', key) END)
        FROM pg_index, shardlab.list('%I', ', ', shardlab.column_names(k.conrelid, k.conkey)) key
        WHERE indexrelid = k.conindid;
    total bigint;
BEGIN
    EXECUTE format('SELECT count(*) FROM (%s) duplicates', query) INTO total;
    RETURN CASE WHEN total > 0 THEN format('unique constraint %I is violated by %s of its keys; '
        'change or delete rows until this query finds none: %s', k.conname, total, query) END;
END $$;

-- Describes the pairs of rows that an exclusion constraint forbids; NULL if there are none. Its
-- keys may be expressions, so a subquery names them key_1, key_2 and so on.
CREATE FUNCTION shardlab.overlaps(k pg_constraint) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    keys text;
    conflict text;
    keyed_rows text;
    query text;
    total bigint;
BEGIN
    SELECT string_agg(format('%s AS key_%s', pg_get_indexdef(k.conindid, n::int, false), n), ', '),
        string_agg(format('a.key_%1$s OPERATOR(%2$s.%3$s) b.key_%1$s',
            n, oprnamespace::regnamespace, oprname), ' AND ')
    INTO keys, conflict
    FROM unnest(k.conexclop) WITH ORDINALITY AS operators (operator_oid, n)
    JOIN pg_operator ON pg_operator.oid = operator_oid;
    SELECT format('SELECT tableoid, ctid, %s FROM %s%s',
        keys, k.conrelid::regclass, ' WHERE ' || pg_get_expr(indpred, indrelid))
    INTO keyed_rows FROM pg_index WHERE indexrelid = k.conindid;
    query := format('SELECT a, b FROM (%1$s) a JOIN (%1$s) b '
        'ON (a.tableoid, a.ctid) < (b.tableoid, b.ctid) AND %2$s', keyed_rows, conflict);
    EXECUTE format('SELECT count(*) FROM (%s) pairs', query) INTO total;
    RETURN CASE WHEN total > 0 THEN format('exclusion constraint %I is violated by %s of the pairs '
        'of rows; change or delete rows until this query finds no pair: %s', k.conname, total, query)
    END;
END $$;

-- Prints each violation, and fails if the source takes writes. A source that has been retired only
-- causes warnings, since nothing can be corrected behind its fence.
CREATE PROCEDURE shardlab.check_integrity() LANGUAGE plpgsql AS $$
DECLARE
    violation text;
    is_violated boolean := false;
BEGIN
    IF NOT shardlab.is_done('follows the target') OR shardlab.is_done('clean-up') THEN
        RETURN;
    END IF;
    RAISE INFO 'Checking the constraints of the source that replication does not check';
    FOR violation IN
        SELECT CASE contype WHEN 'f' THEN shardlab.orphans(k) WHEN 'x' THEN shardlab.overlaps(k)
            ELSE shardlab.duplicates(k) END
        FROM pg_constraint k JOIN shardlab.moved_relations ON relation = conrelid
        WHERE conparentid = 0 AND convalidated
            AND (contype = 'f' OR contype IN ('u', 'x') AND condeferrable)
        ORDER BY table_name, conname
    LOOP
        CONTINUE WHEN violation IS NULL;
        RAISE WARNING 'on the source, %', violation;
        is_violated := true;
    END LOOP;
    IF is_violated AND to_regclass('shardlab.closed') IS NULL THEN
        CALL shardlab.fail('the source takes writes, but the target has left rows in it that '
            'violate the constraints above, so its dump could not be restored; correct the rows '
            'there, or drop the constraints under `SET shardlab.allow_ddl = on`, and run this '
            'step again');
    END IF;
END $$;
