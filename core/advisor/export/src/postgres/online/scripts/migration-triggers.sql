-- Adds to the source what replication needs, and the triggers that keep it up to date.
--
-- A publication can only filter a table's rows by their own columns. Everything that the target
-- stores must therefore exist on the source first:
--
-- - A backfilled shard key, such as the customer of an order's item, is copied from the parent row.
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

-- A condition that the row `p` is the parent of the row with this prefix.
CREATE FUNCTION shardlab.is_parent(t shardlab.tables, prefix text) RETURNS text LANGUAGE sql
RETURN shardlab.matches(
    shardlab.table_named(t.parent), 'p.', t.parent_columns, t, prefix, t.child_columns);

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

-- Adds a backfilled key. The shared lock on the parent row makes a change of its key wait.
CREATE PROCEDURE shardlab.add_key(t shardlab.tables) LANGUAGE plpgsql AS $$
DECLARE
    parent shardlab.tables := shardlab.table_named(t.parent);
    parent_rows text := format('FROM %s p WHERE %s',
        shardlab.qualified(parent), shardlab.is_parent(t, 'NEW.'));
    parent_key text := shardlab.list('p.%I', ', ', parent.shard_key);
    new_key text := shardlab.list('NEW.%I', ', ', t.shard_key);
BEGIN
    FOR n IN 1..cardinality(t.shard_key) LOOP
        EXECUTE format('ALTER TABLE %1$s ADD COLUMN IF NOT EXISTS %2$I %3$s;
            COMMENT ON COLUMN %1$s.%2$I IS %4$L', shardlab.qualified(t), t.shard_key[n],
            shardlab.column_type(shardlab.qualified(parent)::regclass, parent.shard_key[n]),
            shardlab.key_comment());
    END LOOP;
    EXECUTE format('CREATE SEQUENCE %s MINVALUE 0', shardlab.missing_key_clock(t));
    CALL shardlab.create_trigger('copy_key_' || t.id, shardlab.before_write(t), format(
        'DECLARE
            missing_columns integer := num_nulls(%1$s);
        BEGIN
            IF TG_OP = ''INSERT'' OR missing_columns > 0 OR %2$s THEN
                PERFORM %3$s FOR KEY SHARE;
                IF FOUND THEN SELECT %4$s INTO %1$s %3$s; END IF;
            END IF;
            IF TG_OP = ''INSERT'' AND num_nulls(%1$s) < missing_columns THEN %5$s; END IF;
        END;',
        new_key, shardlab.has_changed(t.child_columns || t.shard_key), parent_rows, parent_key,
        shardlab.note_missing_key(t)));
    -- Under a deferred foreign key, the parent may be inserted later in the transaction. A row
    -- that still has no parent at the commit passes no row filter, which the switch must know.
    CALL shardlab.create_trigger('late_key_' || t.id,
        format('AFTER INSERT OR UPDATE ON %s INITIALLY DEFERRED FOR EACH ROW
            WHEN (num_nulls(%s) > 0)', shardlab.qualified(t), new_key),
        format('UPDATE %1$s c SET %2$I = NULL WHERE %3$s AND EXISTS (SELECT %4$s AND %5$s);
            IF FOUND AND TG_OP = ''INSERT'' THEN %9$s; END IF;
            INSERT INTO shardlab.unverified_writes SELECT %6$L FROM %1$s c
            WHERE %3$s AND NOT (%7$s) AND NOT EXISTS (SELECT %8$s);',
            shardlab.qualified(t), t.shard_key[1], shardlab.is_same_row(t, 'NEW.'), parent_rows,
            shardlab.differs_from_parent(t), format('a row of %I had no parent', t.name),
            shardlab.is_complete(t, 'c.'), format('FROM %s p WHERE %s',
                shardlab.qualified(parent), shardlab.is_parent(t, 'c.')),
            shardlab.note_missing_key(t)),
        'CONSTRAINT');
    CALL shardlab.propagate_key(t, parent);
END $$;

-- A condition that the row `c` has another shard key than its parent `p`.
CREATE FUNCTION shardlab.differs_from_parent(t shardlab.tables) RETURNS text LANGUAGE sql
RETURN format('ROW(%s)::text <> ROW(%s)::text', shardlab.list('c.%I', ', ', t.shard_key),
    shardlab.list('p.%I', ', ', (shardlab.table_named(t.parent)).shard_key));

-- Passes a change of the parent's key on to its children.
--
-- The exclusive row lock waits for the transactions that are inserting children, so that the UPDATE
-- sees their rows. An old snapshot would not, and the change is refused then. The first filling of
-- the parent's own key is no change, since the backfill visits the children afterwards.
CREATE PROCEDURE shardlab.propagate_key(t shardlab.tables, parent shardlab.tables)
LANGUAGE plpgsql AS $$
DECLARE
    on_update text := format('UPDATE ON %s FOR EACH ROW WHEN (%s)',
        shardlab.qualified(parent), shardlab.has_changed(parent.shard_key));
    had_key text := format('num_nonnulls(%s) > 0', shardlab.list('OLD.%I', ', ', parent.shard_key));
    is_change text := format('%s OR %L OR shardlab.is_done(%L)',
        had_key, parent.parent IS NULL, 'fill keys ' || parent.id);
BEGIN
    CALL shardlab.create_trigger('lock_parent_' || t.id, 'BEFORE ' || on_update,
        format('PERFORM FROM %s p WHERE %s FOR UPDATE;', shardlab.qualified(parent),
            shardlab.matches(parent, 'p.', t.parent_columns, parent, 'OLD.', t.parent_columns)));
    CALL shardlab.create_trigger('propagate_key_' || t.id, 'AFTER ' || on_update, format(
        'IF %s AND current_setting(''transaction_isolation'') <> ''read committed'' THEN
            RAISE feature_not_supported USING MESSAGE =
                ''during the migration, this shard key can change only under READ COMMITTED'';
        ELSIF %s THEN
            UPDATE %s c SET %I = NULL WHERE %s;
        END IF;',
        had_key, is_change, shardlab.qualified(t), t.shard_key[1],
        shardlab.matches(t, 'c.', t.child_columns, parent, 'NEW.', t.parent_columns)));
END $$;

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
