-- Finds the objects of the source that change its behavior, and that the export does not carry.
--
-- The checksums compare only rows. They agree even if the target lacks a trigger, shows every row
-- to every tenant, or no longer ignores the case of a `citext` column. The export cannot vouch for
-- itself either, since it may come from an old or partial dump. The source's catalog is therefore
-- compared with what migration-plan.sql says is exported, and the migration is refused until
-- REVIEWED names each difference.
--
-- An object is identified by a *path*, such as `trigger.orders.audit`, which begins with its kind.
-- An entry of REVIEWED accepts all paths that begin with it, so `trigger.orders` accepts all
-- triggers of that table. The export does not keep the names of all constraints. Those of the kinds
-- `check`, `unique` and `foreign_key` therefore share one path for each table, and are counted.

-- The consequence of losing an object of each kind.
CREATE VIEW shardlab.loss_effects (kind, effect) AS VALUES
    ('row_security', 'every role with a grant could read and write all rows'),
    ('policy', 'it would no longer restrict the rows'),
    ('trigger', 'it would no longer fire'),
    ('event_trigger', 'it would no longer fire'),
    ('rule', 'it would no longer rewrite statements'),
    ('function', 'its calls would fail'),
    ('extension', 'its types and functions would be missing'),
    ('view', 'its queries would fail'),
    ('materialized_view', 'it would be missing, or an ordinary view'),
    ('foreign_table', 'its queries would fail'),
    ('publication', 'its subscribers would get no changes from the target'),
    ('setting', 'sessions would have the target''s own default'),
    ('default', 'an INSERT without the column would store NULL, or fail'),
    ('identity', 'GENERATED ALWAYS would no longer refuse explicit values'),
    ('collation', 'the column would compare and sort by the default collation'),
    ('foreign_key', 'the target would accept orphans');

-- The source goes on enforcing these constraints for the rows that the target sends back.
CREATE VIEW shardlab.blocking_kinds (kind) AS
VALUES ('exclusion'), ('check'), ('unique'), ('nulls_not_distinct');

-- Whether PostgreSQL or an extension has created an object as a part of another.
CREATE FUNCTION shardlab.is_part(catalog regclass, object oid) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM pg_depend
    WHERE classid = catalog AND objid = object AND deptype IN ('e', 'i'));

-- The tables that move and their partitions, each with the name of the whole table.
CREATE VIEW shardlab.moved_relations AS
SELECT relation, t.name AS table_name FROM shardlab.tables t, shardlab.relations(t)
WHERE t.owner IS NULL;

-- The triggers, rules and policies. An object that a partition inherits is not listed again.
CREATE VIEW shardlab.table_hooks (relation, kind, name) AS
SELECT tgrelid, 'trigger', tgname FROM pg_trigger
WHERE NOT tgisinternal AND tgparentid = 0 AND tgname !~ '^(zz_)?shardlab_'
UNION ALL SELECT ev_class, 'rule', rulename FROM pg_rewrite WHERE rulename <> '_RETURN'
UNION ALL SELECT polrelid, 'policy', polname FROM pg_policy
UNION ALL SELECT oid, 'row_security', NULL FROM pg_class WHERE relrowsecurity;

CREATE VIEW shardlab.table_constraints (relation, kind, name) AS
SELECT conrelid,
    CASE contype WHEN 'c' THEN 'check' WHEN 'f' THEN 'foreign_key' ELSE 'exclusion' END,
    CASE contype WHEN 'x' THEN conname END
FROM pg_constraint WHERE contype IN ('c', 'f', 'x') AND coninhcount = 0 AND conparentid = 0
UNION ALL
SELECT indrelid, kind, name FROM pg_index JOIN pg_class ON oid = indexrelid,
LATERAL (SELECT 'unique', NULL::name UNION ALL
    SELECT 'nulls_not_distinct', relname WHERE indnullsnotdistinct) aspects (kind, name)
WHERE indisunique AND NOT relispartition;

CREATE VIEW shardlab.column_features (relation, kind, name) AS
SELECT attrelid, kind, attname
FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
JOIN pg_class ON pg_class.oid = attrelid AND NOT relispartition
LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum),
LATERAL (VALUES
    ('default', attgenerated = '' AND pg_get_expr(adbin, adrelid) !~ '^NULL(::|$)'),
    ('identity', attidentity = 'a'),
    -- The export creates a domain without its collation.
    ('collation', attcollation NOT IN (0, 'default'::regcollation::oid) AND typname <> 'name')
) features (kind, is_present)
WHERE attnum > 0 AND is_present;

-- The schemas whose objects the application expects on the target.
CREATE FUNCTION shardlab.moved_schemas(leave_behind text)
RETURNS TABLE (namespace oid, prefix text[]) LANGUAGE sql STABLE AS $$
    SELECT oid, array_remove(ARRAY[nspname::text], 'public') FROM pg_namespace
    WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'shardlab')
        AND (nspname = 'public'
            OR ARRAY[nspname::text] NOT IN (SELECT name FROM shardlab.parse_names(leave_behind)))
$$;

-- The paths of all objects that change behavior, except for types and sequences.
CREATE FUNCTION shardlab.source_objects(leave_behind text) RETURNS SETOF text[] LANGUAGE sql AS $$
    WITH schemas AS (SELECT * FROM shardlab.moved_schemas(leave_behind)),
    others AS (SELECT oid, relkind, prefix, relname::text AS name
        FROM pg_class JOIN schemas ON namespace = relnamespace
        WHERE relkind IN ('v', 'm', 'f') AND NOT shardlab.is_part('pg_class', oid))
    SELECT array_remove(ARRAY[kind, table_name, name::text], NULL)
    FROM (TABLE shardlab.table_hooks UNION ALL TABLE shardlab.table_constraints
        UNION ALL TABLE shardlab.column_features) objects
    JOIN shardlab.moved_relations USING (relation)
    UNION ALL
    SELECT ARRAY[kind, others.name, hooks.name::text]
    FROM shardlab.table_hooks hooks JOIN others ON oid = relation
    UNION ALL
    -- The export lists its views in lower case.
    SELECT ARRAY[CASE relkind WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized_view'
        ELSE 'foreign_table' END] || prefix || lower(name) FROM others
    UNION ALL
    SELECT ARRAY['function'] || prefix || proname::text
    FROM pg_proc JOIN schemas ON namespace = pronamespace WHERE NOT shardlab.is_part('pg_proc', oid)
    UNION ALL
    SELECT ARRAY['extension', extname::text]
    FROM pg_extension JOIN schemas ON namespace = extnamespace
    UNION ALL
    SELECT ARRAY['event_trigger', evtname::text] FROM pg_event_trigger WHERE evtname !~ '^shardlab_'
    UNION ALL
    SELECT ARRAY['publication', pubname::text] FROM pg_publication
    UNION ALL
    SELECT ARRAY['setting', split_part(assignment, '=', 1)]
    FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase, unnest(setconfig) assignment
    WHERE datname = current_database()
$$;

-- The sequences that would not have exactly one counterpart with the same steps. As in
-- migration-sequences.sql, a counterpart has the same name or fills one of the same columns.
CREATE FUNCTION shardlab.changed_sequences(leave_behind text)
RETURNS TABLE (path text[], problem text) LANGUAGE sql AS $$
    WITH uses AS MATERIALIZED (
        SELECT sequence, ARRAY[table_name, name] AS filled_column FROM shardlab.serial_columns),
    pairs AS (
        SELECT sequence, e.* FROM uses JOIN shardlab.exported_sequences e USING (filled_column)
        UNION ALL
        SELECT oid, e.* FROM pg_class JOIN shardlab.exported_sequences e ON name = relname
        WHERE relnamespace = 'public'::regnamespace)
    SELECT ARRAY['sequence'] || prefix || relname::text, CASE count(DISTINCT name)
        WHEN 0 THEN 'is not in the export, so nextval() would fail'
        WHEN 1 THEN 'has another increment or cycle in the export'
        ELSE 'is split in the export, so its tables would get the same values' END
    FROM pg_sequence JOIN pg_class ON oid = seqrelid
    JOIN shardlab.moved_schemas(leave_behind) ON namespace = relnamespace
    LEFT JOIN pairs ON sequence = seqrelid
    -- A sequence stays behind with the table or the extension that owns it.
    WHERE name IS NOT NULL OR NOT EXISTS (SELECT FROM pg_depend
        WHERE classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i', 'e')
            AND refobjid NOT IN (SELECT relation FROM shardlab.moved_relations))
    GROUP BY prefix, relname
    HAVING count(DISTINCT name) <> 1 OR bool_or((increment, is_cyclic) <> (seqincrement, seqcycle))
$$;

-- The types that would become text on the target, because the advisor does not know them.
CREATE VIEW shardlab.changed_types (path, problem) AS
SELECT ARRAY['type', typname::text], format('is not in the export, so %s would change from %I to '
    'text', string_agg(format('%I.%I', t.name, attname), ', ' ORDER BY t.id, attnum), typname)
FROM shardlab.tables t
JOIN pg_attribute ON attrelid = to_regclass(shardlab.qualified(t))
    AND attname = ANY (t.text_columns)
JOIN pg_type element ON atttypid IN (element.oid, element.typarray)
    AND element.oid NOT IN (SELECT typarray FROM pg_type)
WHERE t.owner IS NULL AND typname NOT IN ('text', 'varchar')
GROUP BY typname;

CREATE FUNCTION shardlab.behavior_changes(leave_behind text)
RETURNS TABLE (path text[], problem text) LANGUAGE sql AS $$
    SELECT path, 'is not in the export, so ' || CASE WHEN path[1] IN (TABLE shardlab.blocking_kinds)
        THEN 'the target would accept rows that the source refuses, which can block the way back'
        ELSE effect END
    FROM (SELECT shardlab.source_objects(leave_behind)
        EXCEPT ALL TABLE shardlab.exported_objects) missing (path)
    LEFT JOIN shardlab.loss_effects ON kind = path[1]
    UNION SELECT * FROM shardlab.changed_sequences(leave_behind)
    UNION TABLE shardlab.changed_types
$$;

-- Prints each change that `reviewed` does not accept, and returns a summary; NULL if there is none.
CREATE FUNCTION shardlab.report_unreviewed(leave_behind text, reviewed text) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    change record;
    total integer := 0;
BEGIN
    FOR change IN
        SELECT path[1] || '.' || shardlab.list('%I', '.', path[2:]) AS label, problem
        FROM shardlab.behavior_changes(leave_behind)
        WHERE NOT EXISTS (SELECT FROM shardlab.parse_names(reviewed)
            WHERE name = path[:cardinality(name)])
        ORDER BY path
    LOOP
        RAISE WARNING '% %', change.label, change.problem;
        total := total + 1;
    END LOOP;
    RETURN CASE WHEN total > 0 THEN format('the target would behave differently (%s listed above), '
        'so see REVIEWED in runbook.md', total) END;
END $$;
