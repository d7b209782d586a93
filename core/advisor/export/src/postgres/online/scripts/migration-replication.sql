-- The parts of logical replication that run on a single server.
--
-- A *stream* is a publication, a slot and a subscription of the same name. Each target server has
-- a forward stream from the source, and after the switch a reverse stream to it.
--
-- The forward stream of a shard has a row filter that computes the coordinator's hash, so rows go
-- straight to their shard. Reference tables go to every server, and unsharded tables to shard 0.
-- On the way back, each row comes from one server: reference tables from the coordinator and the
-- others from the shards. Lookup tables do not go back.

-- Every stream carries this table. Transactions are applied in commit order, so a subscriber that
-- has a marker also has everything that committed before it.
CREATE TABLE shardlab.markers (token uuid PRIMARY KEY);

CREATE FUNCTION shardlab.row_filter(t shardlab.tables, shard integer) RETURNS text LANGUAGE sql
RETURN CASE
    WHEN t.placement <> 'sharded' THEN ''
    WHEN shardlab.needs_shard_column(t) THEN format(' WHERE (shardlab_shard = %s)', shard)
    ELSE format(' WHERE (%s AND %s)',
        -- A lookup table only holds complete entries.
        CASE WHEN t.owner IS NULL THEN shardlab.is_complete(t, '') ELSE 'true' END,
        shardlab.hashes_to(t, shard::text, shardlab.list('%I', ', ', t.shard_key)))
END;

-- Whether a target server stores rows of a table. The coordinator's shard number is NULL.
CREATE FUNCTION shardlab.is_stored(t shardlab.tables, shard integer) RETURNS boolean LANGUAGE sql
RETURN t.placement = 'reference' OR shard IS NOT NULL AND (t.placement = 'sharded' OR shard = 0);

-- Whether a target server's reverse stream carries a table.
CREATE FUNCTION shardlab.is_sent_back(t shardlab.tables, shard integer) RETURNS boolean LANGUAGE sql
RETURN shardlab.is_stored(t, shard) AND t.owner IS NULL
    AND (t.placement <> 'reference' OR shard IS NULL);

CREATE PROCEDURE shardlab.publish(stream text, direction text, shard integer)
LANGUAGE plpgsql AS $$
DECLARE
    members text := (
        SELECT string_agg(', ' || shardlab.qualified(t) ||
            CASE direction WHEN 'forward' THEN shardlab.row_filter(t, shard) ELSE '' END, '')
        FROM shardlab.tables t
        WHERE CASE direction WHEN 'forward' THEN shardlab.is_stored(t, shard)
            ELSE shardlab.is_sent_back(t, shard) END);
BEGIN
    IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = stream) THEN
        EXECUTE format('CREATE PUBLICATION %I FOR TABLE shardlab.markers%s
            WITH (publish = ''insert, update, delete'', publish_via_partition_root)',
            stream, members);
    END IF;
END $$;

-- The table through which the columns of a target table are altered. On a shard, a sharded table
-- is a partition of a table in the schema `sharding`.
CREATE FUNCTION shardlab.root(t shardlab.tables) RETURNS regclass LANGUAGE sql
RETURN coalesce(pg_partition_root(to_regclass(shardlab.qualified(t))),
    to_regclass(shardlab.qualified(t)));

-- Gives the empty tables of a target server the source's helper columns, and an index by which to
-- find a replicated row. The coordinator's foreign tables hide these columns. The arrays hold
-- the IDs of tables; migration-partitions.sql explains the second.
CREATE PROCEDURE shardlab.add_helpers(shard integer, with_shard_column integer[],
    routed_by_whole_row integer[])
LANGUAGE plpgsql AS $$
DECLARE
    t shardlab.tables;
BEGIN
    IF shardlab.is_done('helpers') THEN
        RETURN;
    END IF;
    FOR t IN SELECT * FROM shardlab.tables WHERE shardlab.is_stored(tables, shard) LOOP
        IF t.id = ANY (with_shard_column) THEN
            EXECUTE format('ALTER TABLE %s ADD COLUMN shardlab_shard integer', shardlab.root(t));
        END IF;
        IF t.primary_key = '{}' THEN
            EXECUTE format('ALTER TABLE %s ADD COLUMN shardlab_row_id uuid NOT NULL
                DEFAULT gen_random_uuid()', shardlab.root(t));
        END IF;
        IF t.id = ANY (routed_by_whole_row) THEN
            -- Under this identity, a subscriber uses no other index than the primary key.
            EXECUTE format('ALTER TABLE %1$s ADD PRIMARY KEY (shardlab_row_id),
                    REPLICA IDENTITY FULL;
                INSERT INTO shardlab.old_identities VALUES (%1$L, ''DEFAULT'')',
                shardlab.qualified(t));
        ELSIF NOT shardlab.has_primary_key(shardlab.qualified(t)::regclass) THEN
            EXECUTE format('CREATE UNIQUE INDEX %2$I ON %1$s (%3$s);
                ALTER TABLE %1$s REPLICA IDENTITY USING INDEX %2$I', shardlab.qualified(t),
                'shardlab_identity_' || t.id, shardlab.list('%I', ', ', shardlab.row_identity(t)));
        END IF;
    END LOOP;
    CALL shardlab.record('helpers');
END $$;

CREATE PROCEDURE shardlab.analyze_tables() LANGUAGE plpgsql AS $$
DECLARE
    leaf regclass;
BEGIN
    FOR leaf IN SELECT shardlab.leaves(t) FROM shardlab.tables t LOOP
        EXECUTE format('ANALYZE %s', leaf);
    END LOOP;
END $$;

-- The subscriptions of this database, which may share its server with others.
CREATE VIEW shardlab.subscriptions AS
SELECT subname AS name, 'pg_' || s.oid AS origin, subenabled AS is_enabled, tables_to_copy,
    (SELECT remote_lsn FROM pg_replication_origin_status WHERE external_id = 'pg_' || s.oid)
        AS applied_lsn,
    (SELECT min(process) FROM pg_stat_subscription, unnest(pg_blocking_pids(pid)) AS process
        WHERE subid = s.oid) AS blocker,
    (SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats
        WHERE subid = s.oid) AS errors,
    -- A worker that fails at its start is replaced again and again, and some errors go uncounted.
    EXISTS (SELECT FROM pg_stat_subscription JOIN pg_stat_activity USING (pid)
        WHERE subid = s.oid AND backend_start < clock_timestamp() - interval '2s'
            AND wait_event IS DISTINCT FROM 'LibPQWalReceiverConnect'
            AND (relid IS NOT NULL OR tables_to_copy = 0)) AS is_running,
    -- PostgreSQL names the slots of the initial copy after these two numbers.
    s.oid || '_' || (SELECT system_identifier FROM pg_control_system()) AS copy_slot_tag
FROM pg_subscription s, LATERAL (SELECT count(*) AS tables_to_copy FROM pg_subscription_rel
    WHERE srsubid = s.oid AND srsubstate <> 'r') progress
WHERE subdbid = (SELECT oid FROM pg_database WHERE datname = current_database());
