//! Tables that are sharded by different hash functions.

use shardlab_sql::Value;
use shardlab_sql::adopt::adopt;
use shardlab_sql::shard::{Product, Rule};
use shardlab_testkit_sql::{cluster, reply, rows};

#[test]
fn a_pasted_schema_keeps_its_hash_or_says_that_it_does_not() {
    let adopted = adopt(
        r#"create table a (k uuid); select create_distributed_table('a', 'k');
        create table b (k int) partition by hash (k);
        create table b0 partition of b for values with (modulus 1, remainder 0);
        create table c (k numeric); select create_distributed_table('c', 'k');
        create table d (k bigint);
        { "vindexes": { "x": { "type": "xxhash" } }, "tables": { "d": { "column_vindexes": [{ "column": "k", "name": "x" }] } } }"#,
    );
    let ends: Vec<&str> =
        adopted.text.lines().filter_map(|it| it.strip_prefix(") shard by hash (k)")).collect();
    assert_eq!(ends, [" using citus;", " using postgres;", ";", " using vitess_xxhash;"]);
    assert_eq!(adopted.left.iter().map(|it| it.line).collect::<Vec<_>>(), [4]);
}

#[test]
fn tables_of_different_hashes_are_joined_rightly() {
    for (one, _) in Product::ALL {
        for (other, _) in Product::ALL {
            let mut cluster = cluster(5, &format!("create table a (k int) shard by hash (k) using {one};
                create table b (k bigint) shard by hash (k) using {other};
                insert into a select * from generate_series(-20, 20); insert into b select * from a"));
            let join = "set join_strategy = repartition; select count(*) from a join b using (k)";
            assert_eq!(rows(&mut cluster, join), ["41"]);
            assert_eq!(reply(&mut cluster, join).traffic.rounds == 1, one == other);
        }
    }
}

#[test]
fn a_ring_gives_a_new_shard_its_share_and_moves_nothing_else() {
    let (before, after) = (Rule::ring(8), Rule::ring(9));
    let moves = (0..9_000)
        .map(|it| [Value::Integer(it)])
        .map(|it| (before.shard(&it, 8), after.shard(&it, 9)));
    let moves: Vec<_> = moves.filter(|(from, to)| from != to).collect();
    assert!(moves.iter().all(|(_, to)| *to == 8));
    assert!((750..1_250).contains(&moves.len()), "{}", moves.len());
}
