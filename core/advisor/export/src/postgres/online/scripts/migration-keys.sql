-- Adds the backfilled shard keys to the source, with the triggers that keep them up to date.
--
-- A row filter sees only the row itself, so a child needs a copy of its parent's shard key. One
-- trigger copies the key whenever a child is written, and another passes a parent's new key on by
-- setting that of its children to NULL, which makes the first trigger copy it again.
--
-- For example, if an order moves to another customer, its items get that customer too, and
-- replication moves them all to the new shard.

-- A condition that the row `p` is the parent of the row with this prefix.
CREATE FUNCTION shardlab.is_parent(t shardlab.tables, prefix text) RETURNS text LANGUAGE sql
RETURN shardlab.matches(
    shardlab.table_named(t.parent), 'p.', t.parent_columns, t, prefix, t.child_columns);

-- The statement that raises a flag until the end of the transaction, and the condition that it is
-- raised. A BEFORE trigger uses a flag to enable an AFTER trigger that is rarely needed.
CREATE FUNCTION shardlab.raise_flag(flag text) RETURNS text LANGUAGE sql
RETURN format('PERFORM set_config(%L, ''on'', true)', 'shardlab.' || flag);

CREATE FUNCTION shardlab.is_raised(flag text) RETURNS text LANGUAGE sql
RETURN format('current_setting(%L, true) = ''on''', 'shardlab.' || flag);

-- The FROM and WHERE clauses that select the parent `p` of the row with this prefix.
CREATE FUNCTION shardlab.parent_rows(t shardlab.tables, prefix text) RETURNS text LANGUAGE sql
RETURN format('FROM public.%I p WHERE %s', t.parent, shardlab.is_parent(t, prefix));

-- Copies the key from the parent row, and notes if the application should have supplied that value.
-- The shared lock on the parent row makes a change of its key wait.
CREATE PROCEDURE shardlab.copy_key(t shardlab.tables, parent shardlab.tables)
LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.create_trigger('copy_key_' || t.id, shardlab.before_write(t), format(
        'DECLARE
            supplied_key text := ROW(%1$s)::text;
            is_from_application boolean := TG_OP = ''INSERT'' OR num_nulls(%1$s) = 0 AND %6$s;
        BEGIN
            IF TG_OP = ''INSERT'' OR num_nulls(%1$s) > 0 OR %2$s THEN
                PERFORM %3$s FOR KEY SHARE;
                IF FOUND THEN SELECT %4$s INTO %1$s %3$s; ELSE %7$s; END IF;
            END IF;
            IF is_from_application AND num_nonnulls(%1$s) > 0 AND ROW(%1$s)::text <> supplied_key
            THEN %5$s; END IF;
        END;',
        shardlab.list('NEW.%I', ', ', t.shard_key),
        shardlab.has_changed(t.child_columns || t.shard_key), shardlab.parent_rows(t, 'NEW.'),
        shardlab.list('p.%I', ', ', parent.shard_key), shardlab.note_missing_key(t),
        shardlab.has_changed(t.shard_key), shardlab.raise_flag('lacked_parent_' || t.id)));
END $$;

-- Under a deferred foreign key, the parent may be inserted later in the transaction, so the key is
-- copied again at the commit. A row that still has none passes no row filter, which the switch must
-- know.
CREATE PROCEDURE shardlab.copy_key_at_commit(t shardlab.tables) LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.create_trigger('late_key_' || t.id,
        format('AFTER INSERT OR UPDATE ON %s INITIALLY DEFERRED FOR EACH ROW
            WHEN (num_nulls(%s) > 0 OR %s)', shardlab.qualified(t),
            shardlab.list('NEW.%I', ', ', t.shard_key),
            shardlab.is_raised('lacked_parent_' || t.id)),
        format('UPDATE %1$s c SET %2$I = NULL WHERE %3$s AND EXISTS (SELECT %4$s AND %5$s);
            IF FOUND AND TG_OP = ''INSERT'' THEN %8$s; END IF;
            INSERT INTO shardlab.unverified_writes SELECT %6$L FROM %1$s c
            WHERE %3$s AND NOT (%7$s) AND NOT EXISTS (SELECT %4$s);',
            shardlab.qualified(t), t.shard_key[1], shardlab.is_same_row(t, 'NEW.'),
            shardlab.parent_rows(t, 'c.'), shardlab.differs_from_parent(t),
            format('a row of %I had no parent', t.name), shardlab.is_complete(t, 'c.'),
            shardlab.note_missing_key(t)),
        'CONSTRAINT');
END $$;

-- Adds a backfilled key.
CREATE PROCEDURE shardlab.add_key(t shardlab.tables) LANGUAGE plpgsql AS $$
DECLARE
    parent shardlab.tables := shardlab.table_named(t.parent);
BEGIN
    FOR n IN 1..cardinality(t.shard_key) LOOP
        EXECUTE format('ALTER TABLE %1$s ADD COLUMN IF NOT EXISTS %2$I %3$s;
            COMMENT ON COLUMN %1$s.%2$I IS %4$L', shardlab.qualified(t), t.shard_key[n],
            shardlab.column_type(shardlab.qualified(parent)::regclass, parent.shard_key[n]),
            shardlab.key_comment());
    END LOOP;
    EXECUTE format('CREATE SEQUENCE %s MINVALUE 0', shardlab.missing_key_clock(t));
    CALL shardlab.copy_key(t, parent);
    CALL shardlab.copy_key_at_commit(t);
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
    update_children text := format('UPDATE %s c SET %I = NULL WHERE %s', shardlab.qualified(t),
        t.shard_key[1],
        shardlab.matches(t, 'c.', t.child_columns, parent, 'NEW.', t.parent_columns));
BEGIN
    CALL shardlab.create_trigger('lock_parent_' || t.id, 'BEFORE ' || on_update, format(
        'IF %s AND current_setting(''transaction_isolation'') <> ''read committed'' THEN
            RAISE feature_not_supported USING MESSAGE =
                ''during the migration, this shard key can change only under READ COMMITTED'';
        END IF;
        PERFORM FROM %s p WHERE %s FOR UPDATE;
        IF %s THEN %s; END IF;',
        had_key, shardlab.qualified(parent),
        shardlab.matches(parent, 'p.', t.parent_columns, parent, 'OLD.', t.parent_columns),
        is_change, shardlab.raise_flag('changed_key_' || t.id)));
    CALL shardlab.create_trigger('propagate_key_' || t.id, 'AFTER ' || on_update,
        format('IF %s THEN %s; END IF;', is_change, update_children));
    -- An UPDATE that moves a row to another partition fires AFTER INSERT instead of AFTER UPDATE.
    IF shardlab.is_partitioned(parent) THEN
        CALL shardlab.create_trigger('propagate_moved_key_' || t.id,
            format('AFTER INSERT ON %s FOR EACH ROW WHEN (%s)', shardlab.qualified(parent),
                shardlab.is_raised('changed_key_' || t.id)),
            update_children || ';');
    END IF;
END $$;
