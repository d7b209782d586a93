//! A partitioned table answers like a plain one.

use shardlab_testkit_sql::{cluster, rows};

const PARTITIONED: &str = "partition by range (d) every 10";

fn schema(clause: &str) -> String {
    format!(
        "create table t (x int, id int, d int, primary key (id, d)) shard by hash (id) {clause};
        insert into t select 0, i, i % 70 - 20 from generate_series(1, 200) i"
    )
}

#[test]
fn pruning_loses_no_row() {
    let mut clusters = ["", PARTITIONED].map(|clause| cluster(2, &schema(clause)));
    let conditions = [
        "d = ?",
        "d < ?",
        "d <= ?",
        "? < d",
        "d >= ?",
        "d <> ?",
        "d in (?, 30)",
        "d between ? and 10",
        "d < ? or id = 60",
        "id < 50 and d > ?",
    ];
    for change in [
        "alter table t drop column x",
        "alter table t add column y int",
        "alter table t shard by hash (d)",
        "update t set d = d + 7",
        "begin; update t set d = -d where id < 99",
    ] {
        clusters.iter_mut().for_each(|cluster| drop(cluster.run(change).expect(change)));
        for bound in ["-11", "-10", "0", "9", "9.5", "10", "null", "9223372036854775807"] {
            for condition in conditions {
                let sql = format!(
                    "select count(*), sum(id) from t where {}",
                    condition.replace('?', bound)
                );
                let [plain, partitioned] = clusters.each_mut().map(|cluster| rows(cluster, &sql));
                assert_eq!(plain, partitioned, "{change}; {sql}");
            }
        }
    }
}

#[test]
fn only_whole_partitions_are_dropped_or_archived() {
    let mut cluster = cluster(2, &schema(PARTITIONED));
    cluster
        .run("alter table t drop partitions before 9; alter table t archive partitions before 25")
        .expect("both succeed");
    assert_eq!(rows(&mut cluster, "select min(d) from t"), ["0"]);
    let mut plan =
        |day| rows(&mut cluster, &format!("explain select * from t where d = {day}")).concat();
    assert!(plan(19).contains("partitions [10, 20) (reads the cold tier)"));
    assert!(!plan(20).contains("cold"));
}

#[test]
fn unsupported_definitions_and_rows_are_rejected() {
    let mut cluster = cluster(2, &schema(PARTITIONED));
    for (sql, message) in [
        ("insert into t values (0, 1, 99999)", "no partition"),
        ("insert into t values (0, 1, -19)", "duplicate key"),
        ("create unique index on t (id)", "partitioning column"),
        ("create index on t (x) global", "global index"),
        ("alter table t drop column d", "partitioned by it"),
        ("alter table t drop partitions before null", "null"),
        ("create table u (d int) partition by range (d) every 0", "width"),
        ("create table u (d date) partition by range (d) every '1 month'", "width"),
        ("create table u (d text) partition by range (d) every 1", "must be"),
    ] {
        let error = cluster.run(sql).expect_err(sql);
        assert!(error.message.contains(message), "{sql}: {error}");
    }
}
