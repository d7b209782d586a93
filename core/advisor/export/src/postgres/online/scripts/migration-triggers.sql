-- Adds to the source what replication needs, and the triggers that keep it up to date.
--
-- A publication can only filter a table's rows by their own columns. Everything that the target
-- stores must therefore exist on the source first:
--
-- - A backfilled shard key, such as the customer of an order's item, is copied from the parent row.
--   See migration-keys.sql.
-- - A lookup table has one entry for each row of its owner.
-- - `shardlab_row_id` identifies the rows of a table that has no primary key.
-- - `shardlab_shard` holds the shard number where a row filter cannot compute it. Filters refuse
--   user-defined types, such as enums and domains.
--
-- The triggers cover new writes, and migration-backfill.sql covers the older rows.

-- An empty table that is partitioned like the coordinator's, and so defines the hash of a key.
CREATE FUNCTION shardlab.router(t shardlab.tables) RETURNS text LANGUAGE sql IMMUTABLE
RETURN 'shardlab.router_' || t.id;

-- A condition that a row belongs on a shard. `key` lists expressions for the key's columns.
CREATE FUNCTION shardlab.hashes_to(t shardlab.tables, shard text, key text) RETURNS text
LANGUAGE sql STABLE
RETURN format('satisfies_hash_partition(%L::regclass, %s, %s, %s)',
    shardlab.router(t), shardlab.shard_count(), shard, key);

CREATE FUNCTION shardlab.needs_shard_column(t shardlab.tables) RETURNS boolean LANGUAGE sql AS $$
    SELECT EXISTS (SELECT FROM pg_attribute own JOIN pg_attribute hashed USING (attname)
        WHERE own.attrelid = shardlab.qualified(t)::regclass AND attname = ANY (t.shard_key)
            AND hashed.attrelid = to_regclass(shardlab.router(t))
            -- Built-in objects have OIDs below 16384.
            AND (own.atttypid <> hashed.atttypid OR own.atttypid >= 16384
                OR own.attcollation >= 16384))
$$;

-- An expression for `shardlab_shard`. The key is converted through text, as replication does it.
CREATE FUNCTION shardlab.shard_number(t shardlab.tables, prefix text) RETURNS text
LANGUAGE sql AS $$
    SELECT format('(SELECT s.n FROM generate_series(0, %s) s (n) WHERE %s AND %s)',
        shardlab.shard_count() - 1, shardlab.is_complete(t, prefix),
        shardlab.hashes_to(t, 's.n', shardlab.list(prefix || '%I::text::%s', ', ', t.shard_key,
            ARRAY(SELECT shardlab.column_type(shardlab.router(t)::regclass, name)
                FROM unnest(t.shard_key) name))))
$$;

-- A condition that an UPDATE has changed any of these columns. Some types lack an equality.
CREATE FUNCTION shardlab.has_changed(columns text[]) RETURNS text LANGUAGE sql
RETURN format('ROW(%s)::text <> ROW(%s)::text',
    shardlab.list('OLD.%I', ', ', columns), shardlab.list('NEW.%I', ', ', columns));

-- Creates a row trigger and its function. `definition` is the text between the name and EXECUTE.
-- Triggers fire in alphabetical order, and the prefix puts this one after the application's.
CREATE PROCEDURE shardlab.create_trigger(name text, definition text, body text, kind text = '')
LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE FUNCTION shardlab.%I() RETURNS trigger LANGUAGE plpgsql
        SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS %L',
        name, format(E'#variable_conflict use_column\nBEGIN %s RETURN NEW; END', body));
    EXECUTE format('CREATE %s TRIGGER %I %s EXECUTE FUNCTION shardlab.%I()',
        kind, 'zz_shardlab_' || name, definition, name);
END $$;

CREATE FUNCTION shardlab.before_write(t shardlab.tables) RETURNS text LANGUAGE sql
RETURN format('BEFORE INSERT OR UPDATE ON %s FOR EACH ROW', shardlab.qualified(t));

CREATE PROCEDURE shardlab.add_row_id(t shardlab.tables) LANGUAGE plpgsql AS $$
BEGIN
    -- A volatile default in ADD COLUMN would rewrite the table.
    EXECUTE format('ALTER TABLE %1$s ADD COLUMN shardlab_row_id uuid;
        ALTER TABLE %1$s ALTER shardlab_row_id SET DEFAULT gen_random_uuid()',
        shardlab.qualified(t));
    -- An inserted row may be a copy of another, as in INSERT ... SELECT *.
    CALL shardlab.create_trigger('row_id_' || t.id, shardlab.before_write(t),
        'NEW.shardlab_row_id := coalesce(OLD.shardlab_row_id, gen_random_uuid());');
END $$;

-- The columns of a lookup table on the source, where each entry has the identity of its row.
CREATE FUNCTION shardlab.entry_columns(t shardlab.tables) RETURNS text[] LANGUAGE sql
RETURN t.columns || CASE WHEN t.primary_key = '{}' THEN shardlab.row_identity(t) END;

-- A statement that writes the lookup entries for the rows `c` of `rows`, which ends in a WHERE.
CREATE FUNCTION shardlab.upsert_entries(t shardlab.tables, rows text, locking text = '')
RETURNS text LANGUAGE sql AS $$
    SELECT format('INSERT INTO %s AS entry (%2$s) SELECT %3$s FROM %4$s AND %5$s %6$s
        ON CONFLICT (%7$s) DO UPDATE SET (%2$s) = ROW(%8$s)
        WHERE ROW(%9$s)::text <> ROW(%8$s)::text',
        shardlab.qualified(t), shardlab.list('%I', ', ', names), shardlab.list('c.%I', ', ', names),
        rows, shardlab.is_complete(t, 'c.'), locking,
        shardlab.list('%I', ', ', shardlab.row_identity(t)),
        shardlab.list('excluded.%I', ', ', names), shardlab.list('entry.%I', ', ', names))
    FROM shardlab.entry_columns(t) AS names
$$;

-- Creates a lookup table. The trigger reads the owner's row again, since another trigger may have
-- changed it. An old snapshot cannot see, and so cannot delete, an entry that the backfill has just
-- written. Upserting the entry first turns that case into a serialization failure.
CREATE PROCEDURE shardlab.add_lookup(t shardlab.tables) LANGUAGE plpgsql AS $$
DECLARE
    owner text := shardlab.qualified(shardlab.table_named(t.owner));
    identity text[] := shardlab.row_identity(t);
    is_old text := shardlab.is_same_row(shardlab.table_named(t.owner), 'OLD.');
    is_new text := shardlab.is_same_row(shardlab.table_named(t.owner), 'NEW.');
BEGIN
    EXECUTE format('CREATE TABLE %1$s AS SELECT %2$s FROM %3$s WITH NO DATA;
        ALTER TABLE %1$s ADD PRIMARY KEY (%4$s)', shardlab.qualified(t),
        shardlab.list('%I', ', ', shardlab.entry_columns(t)), owner,
        shardlab.list('%I', ', ', identity));
    CALL shardlab.create_trigger('lookup_' || t.id,
        format('AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW', owner), format(
        'IF TG_OP = ''UPDATE'' AND NOT %1$s AND shardlab.is_done(%2$L) THEN RETURN NULL; END IF;
        IF TG_OP <> ''INSERT'' AND NOT EXISTS (SELECT FROM %3$s c WHERE %4$s AND %5$s) THEN
            IF NOT shardlab.is_done(%2$L) THEN %6$s; END IF;
            DELETE FROM %7$s c WHERE %4$s;
        END IF;
        %8$s;',
        shardlab.has_changed(shardlab.entry_columns(t)), 'fill entries ' || t.id, owner, is_old,
        shardlab.is_complete(t, 'c.'),
        shardlab.upsert_entries(t, format('(SELECT OLD.*) c WHERE %s', is_old)),
        shardlab.qualified(t),
        shardlab.upsert_entries(t, format('%s c WHERE %s', owner, is_new))));
END $$;

CREATE PROCEDURE shardlab.add_routing(t shardlab.tables) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %s (%s) PARTITION BY HASH (%s)', shardlab.router(t),
        shardlab.list('%I %s', ', ', t.shard_key,
            ARRAY(SELECT format_type(shardlab.find_type(name), -1) FROM unnest(t.key_types) name)),
        shardlab.list('%I', ', ', t.shard_key));
    IF shardlab.needs_shard_column(t) THEN
        EXECUTE format('ALTER TABLE %s ADD COLUMN shardlab_shard integer', shardlab.qualified(t));
        CALL shardlab.create_trigger('shard_' || t.id, shardlab.before_write(t),
            format('NEW.shardlab_shard := %s;', shardlab.shard_number(t, 'NEW.')));
    END IF;
END $$;

-- Changes only the catalog, so the table is locked for a moment, whatever its size.
CREATE PROCEDURE shardlab.prepare_table(table_id integer) LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables := (SELECT tables FROM shardlab.tables WHERE id = table_id);
BEGIN
    IF t.owner IS NOT NULL THEN
        CALL shardlab.add_lookup(t);
    ELSE
        EXECUTE format('LOCK TABLE %s', shardlab.qualified(t));
        CALL shardlab.add_overflow_partitions(t);
        EXECUTE shardlab.fence_statements(t);
        IF t.primary_key = '{}' THEN
            CALL shardlab.add_row_id(t);
        END IF;
    END IF;
    IF t.parent IS NOT NULL THEN
        CALL shardlab.add_key(t);
    END IF;
    IF t.placement = 'sharded' THEN
        CALL shardlab.add_routing(t);
    END IF;
END $$;

CREATE PROCEDURE shardlab.prepare_source() LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
BEGIN
    RAISE INFO 'Adding columns and triggers';
    CALL shardlab.run_once('freeze schema', shardlab.freeze_schema_statement());
    FOR t IN SELECT * FROM shardlab.tables ORDER BY id LOOP
        CALL shardlab.run_once('prepare ' || t.id, format('CALL shardlab.prepare_table(%s)', t.id));
    END LOOP;
END $$;
