-- Lets replication find and store the rows of a table that is partitioned on the source.
--
-- A subscriber looks for the row of an UPDATE or a DELETE in only one partition, which it chooses
-- by the old values that the publisher has sent. If the row is not there, it skips the change
-- without an error. A primary key contains the partition key, but a row ID does not. A table with a
-- row ID therefore sends its whole old row, in both directions (`REPLICA IDENTITY FULL`).
--
-- The target lacks the source's partitions, so it may also accept a row that fits none of them.
-- That row would stop the way back before any trigger could explain or skip it. Each level without
-- a default partition therefore gets an *overflow partition*, whose CHECK refuses every row. The
-- source still refuses the row, but now as the violation of a constraint, which
-- migration-conflicts.sql reports and the user can drop.
--
-- For example, if `pings` has only a partition for 2025, a ping of 2027 violates the constraint
-- `shardlab_row_fits_no_partition`. Without that constraint, it stays in the overflow partition.

CREATE FUNCTION shardlab.is_partitioned(t shardlab.tables) RETURNS boolean LANGUAGE sql STABLE
RETURN EXISTS (SELECT FROM shardlab.relations(t) WHERE kind = 'p');

-- Whether a table of the source can find a row's partition only from the whole row.
CREATE FUNCTION shardlab.is_routed_by_whole_row(t shardlab.tables) RETURNS boolean
LANGUAGE sql STABLE
RETURN t.primary_key = '{}' AND shardlab.is_partitioned(t);

-- Whether a table of the source needs REPLICA IDENTITY FULL.
--
-- When an UPDATE moves a row to another shard, the row filters turn it into a DELETE and an INSERT.
-- That INSERT is complete only if the WAL holds the whole old row, including its TOASTed values.
CREATE FUNCTION shardlab.needs_full_identity(t shardlab.tables) RETURNS boolean LANGUAGE sql STABLE
RETURN t.placement = 'sharded' OR shardlab.is_routed_by_whole_row(t);

-- A table that is partitioned by hash can have no default partition, so it must have no gap.
CREATE FUNCTION shardlab.partition_problems(t shardlab.tables) RETURNS SETOF text
LANGUAGE sql AS $$
    SELECT format('table %s lacks some of its hash partitions, so create them', relation)
    FROM shardlab.relations(t) JOIN pg_partitioned_table ON partrelid = relation,
    LATERAL (SELECT array_agg(
            substring(pg_get_expr(relpartbound, oid) FROM 'modulus (\d+)')::integer) AS moduli
        FROM pg_inherits JOIN pg_class ON oid = inhrelid WHERE inhparent = relation) partitions,
    LATERAL (SELECT max(modulus) AS largest FROM unnest(moduli) modulus) bound
    -- Every modulus divides the largest, and no two partitions overlap.
    WHERE partstrat = 'h'
        AND ((SELECT sum(largest / modulus) FROM unnest(moduli) modulus) = largest) IS NOT TRUE
$$;

CREATE PROCEDURE shardlab.add_overflow_partitions(t shardlab.tables) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE array_to_string(ARRAY(
        SELECT format('CREATE TABLE %1$s PARTITION OF %2$s
                (CONSTRAINT shardlab_row_fits_no_partition CHECK (false)) DEFAULT;
            ALTER TABLE %1$s OWNER TO %3$s',
            format('%s.shardlab_overflow_%s', relnamespace::regnamespace, oid), relation,
            relowner::regrole)
        FROM shardlab.relations(t) JOIN pg_partitioned_table ON partrelid = relation
        JOIN pg_class ON oid = relation
        WHERE partstrat <> 'h' AND partdefid = 0), '; ');
END $$;

-- The statements that remove a table's overflow partitions. One that has lost its constraint may
-- hold rows, and stays. A foreign key to the table forbids dropping a partition that is attached.
CREATE FUNCTION shardlab.overflow_removal_statements(t shardlab.tables) RETURNS SETOF text
LANGUAGE sql AS $$
    SELECT format('ALTER TABLE %s DETACH PARTITION %2$s; DROP TABLE %2$s',
        inhparent::regclass, leaf)
    FROM shardlab.leaves(t) AS leaf JOIN pg_inherits ON inhrelid = leaf
    JOIN pg_constraint ON conrelid = leaf AND conname = 'shardlab_row_fits_no_partition'
$$;
