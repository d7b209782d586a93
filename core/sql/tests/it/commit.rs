//! The choice between one-phase and two-phase commit.

use shardlab_testkit_sql::{cluster, reply, rows};

const TABLES: &str = "create table t (id int primary key, n int) shard by range (id) at (10, 20);
    create table everywhere (n int) shard by reference;
    insert into t values (1, 0), (11, 0), (21, 0)";

#[test]
fn only_cross_shard_writes_prepare() {
    for (sql, rounds, prepared_shards) in [
        ("insert into t values (2, 0), (3, 0)", 1, 0),
        ("update t set n = 1 where id = 1", 1, 0),
        ("begin; table t; commit", 0, 0),
        ("begin; table t; delete from t where id = 1; insert into t values (2, 0); commit", 1, 0),
        ("begin; delete from t where id = 1; delete from t where id = 11; commit", 2, 2),
        ("begin isolation level serializable; delete from t where id = 1; commit", 1, 0),
        ("insert into t values (2, 0), (12, 0)", 3, 2),
        ("insert into everywhere values (1)", 3, 3),
    ] {
        let mut cluster = cluster(3, TABLES);
        let traffic = reply(&mut cluster, sql).traffic;
        assert_eq!((traffic.rounds, traffic.prepared_shards), (rounds, prepared_shards), "{sql}");
        assert!(cluster.is_idle(), "{sql}");
    }
}

#[test]
fn failure_on_one_shard_rolls_back_all() {
    for sql in [
        "insert into t values (2, 1), (21, 1)",
        "insert into t values (2, 1), (1, 1)",
        "update t set n = 100 / (id - 21)",
    ] {
        let mut cluster = cluster(3, TABLES);
        assert!(cluster.run(sql).is_err() && cluster.is_idle(), "{sql}");
        assert_eq!(rows(&mut cluster, "select count(*), sum(n) from t"), ["3|0"], "{sql}");
    }
}
