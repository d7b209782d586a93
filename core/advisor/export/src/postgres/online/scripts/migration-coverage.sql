-- Finds the data that a handover would leave behind.
--
-- Only the exported tables of the schema `public` are moved and fenced. Any other table would be
-- missing after the switch, and the user might then delete the only server that has it. The
-- migration is therefore refused until LEAVE_BEHIND names the table or its schema.
--
-- The tables of extensions get no exception. CREATE EXTENSION restores some of them, but others
-- hold the user's data, such as `cron.job`, and not every extension declares which ones do.

-- The tables with rows of their own that the migration does not move. A partitioned table stands
-- for its partitions, and `pg_largeobject` for the large objects.
CREATE VIEW shardlab.unmoved_tables AS
SELECT coalesce(pg_partition_root(oid), oid::regclass) AS relation FROM pg_class
WHERE relkind = 'r' AND relpersistence <> 't'
    AND relnamespace::regnamespace::text NOT IN ('pg_catalog', 'information_schema', 'shardlab')
    AND oid NOT IN (SELECT shardlab.leaves(t) FROM shardlab.tables t)
    -- The export's triggers use this table, which is always empty.
    AND relname <> 'shardlab_deferred_checks'
UNION
SELECT 'pg_largeobject'::regclass WHERE EXISTS (SELECT FROM pg_largeobject_metadata);

-- Whether a list names a table or its schema. The whole of `public` cannot be named, since that
-- would hide a table that is newer than the export.
CREATE FUNCTION shardlab.is_listed(relation regclass, list text) RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT
        FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace,
            shardlab.parse_names(list)
        WHERE pg_class.oid = relation AND (name = ARRAY[nspname, relname]::text[]
            OR name = ARRAY[nspname]::text[] AND nspname <> 'public'
            OR name = ARRAY[relname]::text[] AND nspname = 'pg_catalog'))
$$;

CREATE FUNCTION shardlab.unmoved_table_problem(leave_behind text) RETURNS text LANGUAGE sql AS $$
    SELECT format('these tables are not in the export, so they would be neither moved nor fenced: '
        '%s%s (move them to the schema public and export again, or name them or their schemas in '
        'LEAVE_BEHIND)', array_to_string(names[:20], ', '),
        CASE WHEN cardinality(names) > 20 THEN format(' and %s more', cardinality(names) - 20) END)
    FROM (SELECT ARRAY(SELECT relation::text FROM shardlab.unmoved_tables
        WHERE NOT shardlab.is_listed(relation, leave_behind) ORDER BY 1) AS names) unlisted
    WHERE names <> '{}'
$$;

CREATE FUNCTION shardlab.coverage_problems(leave_behind text) RETURNS SETOF text LANGUAGE sql AS $$
    WITH moved AS (SELECT relation FROM shardlab.tables t, shardlab.relations(t))
    SELECT problem FROM shardlab.unmoved_table_problem(leave_behind) problem
    WHERE problem IS NOT NULL
    UNION
    SELECT format('foreign key %I of %s links a table that moves with one that stays, so drop it',
        conname, conrelid::regclass)
    FROM pg_constraint
    WHERE contype = 'f' AND conparentid = 0
        AND (conrelid IN (TABLE moved)) <> (confrelid IN (TABLE moved))
    UNION
    -- A subscription's changes fire no statement triggers, so the gate would not see them.
    SELECT format('subscription %I writes to %s, and cannot be fenced', subname, relation)
    FROM moved JOIN pg_subscription_rel ON srrelid = relation
    JOIN pg_subscription s ON s.oid = srsubid
    WHERE NOT starts_with(subname, 'shardlab_')
$$;
