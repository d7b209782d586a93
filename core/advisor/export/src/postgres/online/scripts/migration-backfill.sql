-- Fills the columns and lookup tables of migration-triggers.sql for the rows that already exist.
--
-- One UPDATE of a whole table would lock its rows for hours. A *pass* instead visits a few pages in
-- each transaction, and records its position in the same transaction. Ranges of pages need no
-- index, and work for tables without a primary key. A row that the application inserts or moves
-- meanwhile may be missed by the pass, but the triggers have filled it.

-- The next page of each pass. VACUUM FULL gives a table a new file, so the pass then starts again.
CREATE TABLE shardlab.positions (pass text, file oid, page bigint, PRIMARY KEY (pass, file));

-- The statement of a pass for some rows. `pages` is a condition on the `ctid` of the alias `c`.
CREATE FUNCTION shardlab.batch(t shardlab.tables, subject text, leaf regclass, pages text)
RETURNS text LANGUAGE sql AS $$
    SELECT CASE subject
        WHEN 'row IDs' THEN format('UPDATE %s c SET shardlab_row_id = gen_random_uuid()
            WHERE %s AND c.shardlab_row_id IS NULL', leaf, pages)
        WHEN 'keys' THEN format('UPDATE %s c SET (%s) = (SELECT %s FROM %s p WHERE %s LIMIT 1)
            WHERE %s AND num_nonnulls(%s) = 0', leaf, shardlab.list('%I', ', ', t.shard_key),
            shardlab.list('p.%I', ', ', parent_table.shard_key), shardlab.qualified(parent_table),
            shardlab.is_parent(t, 'c.'), pages, shardlab.list('c.%I', ', ', t.shard_key))
        WHEN 'entries'
            THEN shardlab.upsert_entries(t, format('%s c WHERE %s', leaf, pages), 'FOR SHARE')
        WHEN 'shard numbers' THEN format('UPDATE %1$s c SET shardlab_shard = %2$s
            WHERE %3$s AND c.shardlab_shard IS DISTINCT FROM %2$s',
            leaf, shardlab.shard_number(t, 'c.'), pages)
    END
    FROM shardlab.table_named(t.parent) AS parent_table
$$;

CREATE PROCEDURE shardlab.fill_leaf(t shardlab.tables, subject text, leaf regclass)
LANGUAGE plpgsql AS $$
DECLARE
    this_pass text := subject || ' ' || t.id;
    this_file oid := pg_relation_filenode(leaf);
    pages bigint := pg_relation_size(leaf) / current_setting('block_size')::integer;
    batch_pages integer := greatest(current_setting('shardlab.batch_pages')::integer, 1);
    next_page bigint := coalesce(
        (SELECT page FROM shardlab.positions WHERE pass = this_pass AND file = this_file), 0);
BEGIN
    WHILE next_page < pages LOOP
        CALL shardlab.run_yielding(format('%s; INSERT INTO shardlab.positions VALUES (%L, %s, %s)
            ON CONFLICT (pass, file) DO UPDATE SET page = excluded.page',
            shardlab.batch(t, subject, leaf, format('c.ctid >= ''(%s,0)'' AND c.ctid < ''(%s,0)''',
                next_page, next_page + batch_pages)),
            this_pass, this_file, next_page + batch_pages));
        next_page := next_page + batch_pages;
        PERFORM pg_sleep(current_setting('shardlab.batch_delay_ms')::integer / 1000.0);
    END LOOP;
    IF pg_relation_filenode(leaf) <> this_file THEN
        CALL shardlab.fill_leaf(t, subject, leaf);
    END IF;
END $$;

-- A transaction that is older than a pass could still copy a key from a row that was not filled.
CREATE PROCEDURE shardlab.wait_for_older_transactions() LANGUAGE plpgsql AS $$
DECLARE
    started timestamptz := clock_timestamp();
    blocker integer;
BEGIN
    FOR round IN 1..2147483647 LOOP
        COMMIT;
        SELECT min(pid) INTO blocker FROM pg_stat_activity
        WHERE datname = current_database() AND backend_type = 'client backend'
            AND xact_start < started AND pid <> pg_backend_pid();
        EXIT WHEN blocker IS NULL;
        IF round % 200 = 0 THEN
            RAISE INFO 'Waiting for the transaction of process %', blocker;
        END IF;
        PERFORM pg_sleep(0.05);
    END LOOP;
END $$;

CREATE PROCEDURE shardlab.fill(t shardlab.tables, subject text) LANGUAGE plpgsql AS $$
DECLARE
    step text := format('fill %s %s', subject, t.id);
    scanned shardlab.tables :=
        CASE subject WHEN 'entries' THEN shardlab.table_named(t.owner) ELSE t END;
    leaf regclass;
BEGIN
    IF shardlab.is_done(step) THEN
        RETURN;
    END IF;
    RAISE INFO 'Filling the % of %', subject, quote_ident(t.name);
    CALL shardlab.wait_for_older_transactions();
    FOR leaf IN SELECT shardlab.leaves(scanned) LOOP
        CALL shardlab.fill_leaf(t, subject, leaf);
    END LOOP;
    CALL shardlab.record(step);
    COMMIT;
END $$;

CREATE PROCEDURE shardlab.fill_source() LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
BEGIN
    -- The application's triggers must not fire, or they would change columns such as updated_at.
    SET session_replication_role = replica;
    SET shardlab.is_backfill = on;
    FOR t IN SELECT * FROM shardlab.tables ORDER BY id LOOP
        IF t.owner IS NOT NULL THEN
            CALL shardlab.fill(t, 'entries');
        ELSIF t.primary_key = '{}' THEN
            CALL shardlab.fill(t, 'row IDs');
        END IF;
        IF t.parent IS NOT NULL THEN
            CALL shardlab.fill(t, 'keys');
        END IF;
        IF shardlab.needs_shard_column(t) THEN
            CALL shardlab.fill(t, 'shard numbers');
        END IF;
    END LOOP;
    RESET session_replication_role;
END $$;

CREATE VIEW shardlab.leaves_without_key AS
SELECT leaf, 'shardlab_row_id_' || leaf::oid AS index_name
FROM shardlab.tables t, shardlab.leaves(t) AS leaf WHERE NOT shardlab.has_primary_key(leaf);

-- A procedure cannot build an index concurrently, so psql runs these statements. An interrupted
-- build leaves an invalid index behind.
CREATE FUNCTION shardlab.row_id_index_statements() RETURNS SETOF text LANGUAGE sql AS $$
    SELECT unnest(ARRAY[
        (SELECT format('DROP INDEX CONCURRENTLY %s', indexrelid::regclass)
            FROM pg_index JOIN pg_class ON oid = indexrelid
            WHERE indrelid = leaf AND relname = index_name AND NOT indisvalid),
        format('CREATE UNIQUE INDEX CONCURRENTLY IF NOT EXISTS %I ON %s (shardlab_row_id)',
            index_name, leaf)])
    FROM shardlab.leaves_without_key
$$;

-- The validated CHECK spares the primary key a scan under an exclusive lock.
CREATE PROCEDURE shardlab.add_primary_key(leaf regclass, index_name text) LANGUAGE plpgsql AS $$
BEGIN
    CALL shardlab.run_once('check ' || index_name, format(
        'ALTER TABLE %s ADD CONSTRAINT shardlab_filled CHECK (shardlab_row_id IS NOT NULL)
        NOT VALID', leaf));
    CALL shardlab.run_yielding(format('ALTER TABLE %s VALIDATE CONSTRAINT shardlab_filled', leaf));
    CALL shardlab.run_yielding(
        format('ALTER TABLE %s ADD PRIMARY KEY USING INDEX %I', leaf, index_name));
END $$;

-- Fails if a backfilled key differs from the parent's, as after a write that bypassed the triggers.
CREATE PROCEDURE shardlab.check_keys() LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
    wrong bigint;
BEGIN
    FOR t IN SELECT * FROM shardlab.tables WHERE parent IS NOT NULL LOOP
        EXECUTE format('SELECT count(*) FROM %s c LEFT JOIN %s p ON %s
            WHERE NOT (%s) OR p.%I IS NOT NULL AND %s', shardlab.qualified(t),
            shardlab.qualified(shardlab.table_named(t.parent)), shardlab.is_parent(t, 'c.'),
            shardlab.is_complete(t, 'c.'), t.parent_columns[1], shardlab.differs_from_parent(t))
            INTO wrong;
        IF wrong > 0 THEN
            CALL shardlab.fail(format('%s rows of %I lack the shard key of their row in %I; set '
                'their %I to NULL, which makes a trigger copy it', wrong, t.name, t.parent,
                t.shard_key[1]));
        END IF;
    END LOOP;
END $$;

-- For each table whose replica identity was changed, the clause that restores it.
CREATE TABLE shardlab.old_identities (leaf regclass PRIMARY KEY, clause text NOT NULL);

-- Makes a table log its whole old rows, or else at least its primary key.
CREATE PROCEDURE shardlab.set_replica_identity(relation regclass, needs_full boolean)
LANGUAGE plpgsql AS $$
DECLARE
    wanted text := CASE WHEN needs_full THEN 'FULL' ELSE 'DEFAULT' END;
    present text := (SELECT CASE relreplident
        WHEN 'd' THEN 'DEFAULT' WHEN 'f' THEN 'FULL'
        ELSE coalesce((SELECT format('USING INDEX %I', index.relname)
            FROM pg_index JOIN pg_class index ON index.oid = indexrelid
            WHERE indrelid = relation AND indisreplident), 'NOTHING')
        END FROM pg_class WHERE oid = relation);
BEGIN
    IF present NOT IN (wanted, 'FULL') THEN
        CALL shardlab.run_yielding(format('ALTER TABLE %1$s REPLICA IDENTITY %2$s;
            INSERT INTO shardlab.old_identities VALUES (%1$L, %3$L)', relation, wanted, present));
    END IF;
END $$;

CREATE PROCEDURE shardlab.finish_source() LANGUAGE plpgsql AS $$
DECLARE
    found_leaf record;
BEGIN
    RAISE INFO 'Setting the replica identities and checking the keys';
    FOR found_leaf IN SELECT * FROM shardlab.leaves_without_key LOOP
        CALL shardlab.add_primary_key(found_leaf.leaf, found_leaf.index_name);
    END LOOP;
    FOR found_leaf IN SELECT relation, shardlab.needs_full_identity(t) AS needs_full
        FROM shardlab.tables t, shardlab.relations(t)
    LOOP
        CALL shardlab.set_replica_identity(found_leaf.relation, found_leaf.needs_full);
    END LOOP;
    CALL shardlab.check_keys();
    CALL shardlab.record('backfill');
END $$;
