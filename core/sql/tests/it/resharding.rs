//! Online resharding. An open transaction holds a resharding statement between copy and cut-over.

use shardlab_sql::gateway::Resumed;
use shardlab_sql::shard::ShardStore;
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Progress, SqlState};
use shardlab_test_scale as scale;
use shardlab_testkit_sql::typed::{SHARDINGS, StatementGenerator, TABLES};
use shardlab_testkit_sql::{cluster, reply, rows, start};

/// A cluster that is resharded, and a single shard that runs the same statements.
struct Trial {
    sharded: Cluster,
    unsharded: Cluster,
    generator: StatementGenerator,
    /// The seed and the changes of layout, for failure messages.
    log: String,
}

fn sorted_rows(cluster: &mut Cluster, sql: &str) -> Result<Vec<Row>, SqlState> {
    let mut rows = cluster.run(sql).map_err(|error| error.state)?.remove(0).rows;
    rows.sort();
    Ok(rows)
}

impl Trial {
    fn new(seed: u64, sharding: &str) -> Self {
        let mut generator = StatementGenerator::new(seed);
        let sharded = cluster(generator.choose(&[1, 2, 3, 6]), "");
        let mut trial =
            Self { sharded, unsharded: cluster(1, ""), generator, log: format!("seed {seed}") };
        for table in TABLES {
            trial.create_table(table, if table == "t3" { "reference" } else { sharding });
        }
        trial
    }

    fn create_table(&mut self, table: &str, sharding: &str) {
        let mut statements = self.generator.setup_statements(table);
        statements[0] += &format!(" shard by {sharding}");
        statements[1] += self.generator.choose(&["", " global"]);
        statements[2] += " global";
        statements[3] += " global async";
        statements.iter().for_each(|sql| self.compare(sql));
        self.refresh(table);
    }

    fn refresh(&mut self, table: &str) {
        reply(&mut self.sharded, &format!("refresh index {table}_i"));
    }

    fn compare(&mut self, sql: &str) {
        let expected = sorted_rows(&mut self.unsharded, sql);
        assert_eq!(sorted_rows(&mut self.sharded, sql), expected, "{}\n{sql}", self.log);
    }

    fn reshard_under_writes(&mut self, sql: &str) {
        self.log += &format!("; {sql}");
        start(&mut self.sharded, 1, "begin");
        for table in TABLES { start(&mut self.sharded, 1, &format!("table {table}")); }
        assert_eq!(start(&mut self.sharded, 2, sql), Progress::Blocked, "{}", self.log);
        // The last write reaches the asynchronous indexes only after the cut-over.
        for _ in 0..6 {
            TABLES.iter().for_each(|table| self.refresh(table));
            let write = self.generator.next_dml();
            self.compare(&write);
        }
        start(&mut self.sharded, 1, "commit");
        let result = self.sharded.resume_next_blocked();
        assert!(
            matches!(result, Some(Resumed { session: 2, result: Ok(_) })),
            "{}: {result:?}",
            self.log
        );
        TABLES.iter().for_each(|table| self.refresh(table));
    }

    fn compare_queries(&mut self) {
        for table in TABLES {
            self.compare(&format!("table {table}"));
            for column in ["k", "a", "b"] {
                let operator = self.generator.choose(&["=", "=", "<", "<=", ">", ">="]);
                let value = self.generator.choose(&[0, 1, 2, 3]);
                self.compare(&format!("select * from {table} where {column} {operator} {value}"));
            }
        }
        for _ in 0..6 {
            let query = self.generator.next_query();
            self.compare(&query.sql);
        }
    }
}

/// The splits that are valid for `t1` under this SHARD BY clause.
fn split_statements(sharding: &str) -> Vec<String> {
    let mut statements =
        vec!["alter cluster add shard".into(), "alter cluster split shard s0".into()];
    let Some((rule, key)) = sharding.split_once(" (") else { return statements };
    let (tenant, split_point) = match &key[..1] {
        "d" | "z" => ("'2024-02-28'", "'2024-02-29'"),
        "s" => ("'a'", "'b'"),
        _ => ("1", "2"),
    };
    statements.push(format!("alter table t1 isolate tenant {tenant}"));
    if rule == "range" && !key.contains("subpartition") {
        statements.push(format!("alter table t1 split at {split_point}"));
    }
    statements
}

#[test]
fn resharding_under_writes_preserves_results() {
    for (seed, sharding) in (0..scale::count(16, 160)).zip(SHARDINGS.iter().cycle()) {
        let (mut trial, mut splits) = (Trial::new(seed, sharding), split_statements(sharding));
        while !splits.is_empty() {
            let split = trial.generator.choose(&splits);
            splits.retain(|other| *other != split);
            trial.reshard_under_writes(&split);
            trial.compare_queries();
        }
        trial.compare("drop table t2");
        trial.create_table("t2", sharding);
        trial.compare_queries();
        for table in ["t1", "t3"] {
            let new_sharding = trial.generator.choose(&SHARDINGS);
            trial.reshard_under_writes(&format!("alter table {table} shard by {new_sharding}"));
            trial.compare_queries();
        }
        assert!(trial.sharded.is_idle(), "{}", trial.log);
    }
}

/// Four shards with the IDs 0 to 3,999, which is more than one page of the copy per shard.
fn numbers(sharding: &str) -> Cluster {
    cluster(
        4,
        &format!(
            "create table t (id int primary key, n int) shard by {sharding};
            insert into t select i, 0 from generate_series(0, 3999) as i"
        ),
    )
}

const RANGES: &str = "range (id) at (1000, 2000, 3000)";

fn row_counts(cluster: &Cluster) -> Vec<u64> {
    cluster.shards().iter().map(ShardStore::row_count).collect()
}

#[test]
fn adding_a_fifth_shard_moves_a_fifth_of_the_rows() {
    for sharding in ["hash (id)", "ring (id)", RANGES] {
        let mut cluster = numbers(sharding);
        let traffic = reply(&mut cluster, "alter cluster add shard").traffic;
        let counts = row_counts(&cluster);
        assert!((720..880).contains(&counts[4]), "{sharding}: {counts:?}");
        assert_eq!(counts.iter().sum::<u64>(), 4_000);
        // A row travels to the gateway and on to the new shard. None moves between old shards.
        assert_eq!(traffic.rows, 2 * counts[4], "{sharding}");
    }
}

#[test]
fn predicates_prune_shards_after_splits() {
    let mut cluster = numbers(RANGES);
    reply(&mut cluster, "select n from t where id = 7");
    reply(&mut cluster, "alter table t split at 1500; alter table t isolate tenant 7");
    assert_eq!(row_counts(&cluster), [999, 500, 1_000, 1_000, 500, 1]);
    reply(&mut cluster, "alter cluster split shard s3");
    for (filter, rows, shards) in [
        ("= 7", 1, 1),
        ("= 3500", 1, 1),
        ("< 10", 10, 2),
        ("between 8 and 9", 2, 1),
        ("between 1400 and 1499", 100, 1),
        ("between 1499 and 1500", 2, 2),
        ("between 1500 and 1599", 100, 1),
        (">= 3000", 1_000, 2),
    ] {
        let result = reply(&mut cluster, &format!("select n from t where id {filter}"));
        assert_eq!((result.rows.len(), result.traffic.messages / 2), (rows, shards), "{filter}");
    }
}

#[test]
fn tables_created_before_and_after_splits_are_colocated() {
    let mut cluster = numbers("hash (id)");
    reply(
        &mut cluster,
        "create table early (id int); insert into early select id from t where id < 100;
        alter cluster add shard; alter table t isolate tenant 7; alter cluster split shard s4;
        create table late (id int) shard by (id) colocate with t; insert into late table early",
    );
    let join = "select count(*) from t join early using (id) join late using (id)";
    assert_eq!(rows(&mut cluster, join), ["100"]);
    assert_eq!(reply(&mut cluster, join).traffic.rows, 7, "one partial count per shard");
    assert_eq!(row_counts(&cluster)[5], 3, "the tenant's row of each table");
}

#[test]
fn cut_over_includes_the_writes_of_the_transaction_that_it_waited_for() {
    let mut cluster = numbers("hash (id)");
    reply(&mut cluster, "begin; update t set n = 1 where id < 100");
    assert_eq!(start(&mut cluster, 1, "alter table t shard by hash (n)"), Progress::Blocked);
    reply(
        &mut cluster,
        "delete from t where id >= 3900; update t set id = -id where id < 50; commit",
    );
    assert!(matches!(cluster.resume_next_blocked(), Some(Resumed { session: 1, result: Ok(_) })));
    assert_eq!(rows(&mut cluster, "select count(*), min(id) from t where n = 1"), ["100|-49"]);
    assert_eq!(rows(&mut cluster, "select count(*) from t"), ["3900"]);
}

#[test]
fn asynchronous_unique_index_cannot_become_local() {
    let setup = "create table t (id int primary key, n int);
        create unique index by_n on t (n) global async;
        insert into t values (1, 7); insert into t values (2, 7)";
    let mut cluster = cluster(4, setup);
    for sql in ["alter table t shard by reference", "alter table t shard by none"] {
        assert_eq!(cluster.run(sql).expect_err(sql).state, SqlState::DependentObjectsStillExist);
    }
}

#[test]
fn canceled_resharding_discards_its_copies() {
    let mut cluster = numbers(RANGES);
    reply(&mut cluster, "begin; select count(*) from t");
    assert_eq!(start(&mut cluster, 1, "alter cluster add shard"), Progress::Blocked);
    reply(&mut cluster, "commit; alter cluster cancel resharding");
    let result = cluster.resume_next_blocked().expect("the statement ends").result;
    assert_eq!(result.expect_err("canceled").state, SqlState::QueryCanceled);
    assert!(cluster.is_idle() && cluster.run("alter cluster cancel resharding").is_err());
    assert!(cluster.shards().iter().all(|shard| shard.imported_row_count() == 0));
assert_eq!(cluster.gateway().settings.shards, 4);
    reply(&mut cluster, "alter table t isolate tenant 7");
    assert_eq!(row_counts(&cluster), [999, 1_000, 1_000, 1_000, 1]);
}
