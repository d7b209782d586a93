//! Tables that are sharded by different hash functions.

use shardlab_sql::Value;
use shardlab_sql::shard::{ShardingRule, VendorHash};
use shardlab_sql_import::import_schema;
use shardlab_testkit_sql::{cluster, reply, rows};

#[test]
fn schema_import_keeps_hash_function_or_warns() {
    let imported = import_schema(
        r#"create table a (k uuid); select create_distributed_table('a', 'k');
        create table b (k int) partition by hash (k);
        create table b0 partition of b for values with (modulus 1, remainder 0);
        create table c (k jsonb); select create_distributed_table('c', 'k');
        create table d (k bigint);
        { "vindexes": { "x": { "type": "xxhash" } }, "tables": { "d": { "column_vindexes": [{ "column": "k", "name": "x" }] } } }"#,
    );
    let using_clauses: Vec<&str> =
        imported.sql.lines().filter_map(|line| line.strip_prefix(") shard by hash (k)")).collect();
    assert_eq!(using_clauses, [" using citus;", " using postgres;", ";", " using vitess_xxhash;"]);
    // Only table `c`, on line 4 and with a `jsonb` key, cannot keep its hash function.
    assert_eq!(imported.warnings.iter().map(|warning| warning.line).collect::<Vec<_>>(), [4]);
}

#[test]
fn join_is_colocated_only_with_the_same_hash_function() {
    for left_hash in VendorHash::ALL.map(VendorHash::keyword) {
        for right_hash in VendorHash::ALL.map(VendorHash::keyword) {
            let shard_count = 5;
            let mut cluster = cluster(shard_count, &format!("create table a (k int) shard by hash (k) using {left_hash};
                create table b (k bigint) shard by hash (k) using {right_hash};
                insert into a select * from generate_series(-20, 20); insert into b select * from a"));
            let join = "set join_strategy = repartition; select count(*) from a join b using (k)";
            assert_eq!(rows(&mut cluster, join), ["41"]);
            // With the same hash function, the join is co-located and takes one round trip.
            // Cassandra is the exception, because its token depends on the integer's width.
            let is_colocated = left_hash == right_hash && left_hash != "cassandra";
            assert_eq!(reply(&mut cluster, join).traffic.rounds == 1, is_colocated);
        }
    }
}

#[test]
fn adding_a_ring_shard_moves_keys_only_to_that_shard() {
    // Growing from 8 to 9 shards should move about a ninth of the keys, all to shard index 8.
    let (before, after) = (ShardingRule::ring(8), ShardingRule::ring(9));
    let moves = (0..9_000)
        .map(|id| [Value::Integer(id)])
        .map(|key| (before.shard(&key, 8), after.shard(&key, 9)));
    let moves: Vec<_> = moves.filter(|(from, to)| from != to).collect();
    assert!(moves.iter().all(|(_, to)| *to == 8));
    assert!((750..1_250).contains(&moves.len()), "{}", moves.len());
}
