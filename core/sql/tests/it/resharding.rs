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
        for table in TABLES {
            start(&mut self.sharded, 1, &format!("table {table}"));
        }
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
        // A merge moves only the tables that have a shard key.
        if sharding.contains('(') {
            let added = trial.sharded.gateway().settings.shards;
            trial.reshard_under_writes("alter cluster add shard");
            trial.reshard_under_writes(&format!("alter cluster merge shard s{added} into s1"));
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
    for sharding in ["hash (id)", "ring (id)"] {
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
        (">= 3500", 500, 1),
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

fn shards_visited(cluster: &mut Cluster, sql: &str) -> usize {
    reply(cluster, sql).traffic.messages as usize / 2
}

#[test]
fn a_new_shard_takes_the_upper_half_of_the_fullest_range() {
    for sql in
        ["alter cluster add shard", "alter cluster split shard s1", "alter table t add shard"]
    {
        let mut cluster = numbers("range (id) at (500, 2500, 3000)");
        reply(&mut cluster, sql);
        assert_eq!(row_counts(&cluster), [500, 1_000, 500, 1_000, 1_000], "{sql}");
        for filter in ["id < 500", "id >= 500 and id < 1500", "id between 1500 and 2499"] {
            let query = format!("select n from t where {filter}");
            assert_eq!(shards_visited(&mut cluster, &query), 1, "{sql}: {filter}");
        }
    }
}

#[test]
fn medians_divide_lists_and_composite_keys() {
    let mut composite = numbers("range (n, id) at ((1))");
    reply(&mut composite, "delete from t where id >= 1000; alter table t add shard");
    assert_eq!(row_counts(&composite), [500, 0, 0, 0, 500]);

    // The fullest shard has a single key, so the next one is split.
    let mut listed = numbers("list (n) in ((0), (1, 2))");
    reply(&mut listed, "update t set n = 1 + id % 2 where id < 100; alter table t add shard");
    assert_eq!(row_counts(&listed), [3_900, 50, 0, 0, 50]);
    let error = listed.run("alter table t add shard").expect_err("every shard has one key");
    assert!(error.message.contains("too few keys"), "{error:?}");
}

#[test]
fn the_split_point_stays_fixed_while_the_rows_change() {
    let mut cluster = numbers(RANGES);
    reply(&mut cluster, "begin; delete from t where id >= 3600");
    assert_eq!(start(&mut cluster, 1, "alter cluster split shard s3"), Progress::Blocked);
    reply(&mut cluster, "commit");
    assert!(matches!(cluster.resume_next_blocked(), Some(Resumed { session: 1, result: Ok(_) })));
    assert_eq!(row_counts(&cluster), [1_000, 1_000, 1_000, 500, 100]);
}

#[test]
fn splitting_one_table_does_not_widen_the_scatter_of_another() {
    let mut cluster = numbers(RANGES);
    reply(&mut cluster, "create table other (id int); alter table t add shard");
    reply(&mut cluster, "alter table t isolate tenant 7; alter cluster split shard s4");
    assert_eq!(shards_visited(&mut cluster, "table t"), 7);
    assert_eq!(shards_visited(&mut cluster, "table other"), 4);
    let error = cluster.run("set scatter = off; table other").expect_err("still a scatter");
    assert_eq!(error.state, SqlState::ProhibitedSqlStatementAttempted);
}

#[test]
fn a_merged_shard_stays_empty_and_is_skipped() {
    for sharding in ["hash (id)", "ring (id)", RANGES] {
        let mut cluster = numbers(sharding);
        let before = row_counts(&cluster);
        reply(&mut cluster, "alter cluster merge shard s3 into s1");
        assert_eq!(row_counts(&cluster), [before[0], before[1] + before[3], before[2], 0]);
        assert_eq!(shards_visited(&mut cluster, "table t"), 3);
        reply(&mut cluster, "alter cluster add shard");
        assert!((900..1_100).contains(&row_counts(&cluster)[4]), "{sharding}");

        // The primary key does not determine the shard, so the INSERT locks and probes its keys.
        reply(&mut cluster, "create table late (id int primary key, n int) shard by hash (n)");
        reply(&mut cluster, "begin; insert into late select id, id from t where id < 100");
        assert_eq!(cluster.shards()[3].active_txns().count(), 0);
        let error = cluster.run("commit; insert into late values (7, 8)").expect_err("duplicate");
        assert_eq!(error.state, SqlState::UniqueViolation);
    }
}

#[test]
fn a_merged_tenant_can_be_isolated_again() {
    let (mut cluster, isolate) = (numbers(RANGES), "alter table t isolate tenant 7");
    reply(&mut cluster, isolate);
    assert!(cluster.run(isolate).is_err());
    reply(&mut cluster, "alter cluster merge shard s4 into s2");
    assert_eq!(rows(&mut cluster, "select count(*) from t where id < 10"), ["10"]);
    reply(&mut cluster, isolate);
    assert_eq!(row_counts(&cluster), [999, 1_000, 1_000, 1_000, 0, 1]);
}

#[test]
fn colocated_tables_change_their_shard_keys_together() {
    for sql in [
        "alter table a shard by hash (x), table b shard by hash (y)",
        "alter table a shard by (x) colocate with b, table b shard by range (y) at (2, 4, 6)",
    ] {
        let setup = "create table a (id int, x int); create table b (id int, y int);
            insert into a select i, i % 10 from generate_series(1, 100) as i; insert into b table a";
        let mut cluster = cluster(4, setup);
        reply(&mut cluster, "begin; delete from b where y = 0");
        assert_eq!(start(&mut cluster, 1, sql), Progress::Blocked);
        reply(&mut cluster, "commit");
        assert!(matches!(cluster.resume_next_blocked(), Some(Resumed { result: Ok(_), .. })));
        let join = "select count(*) from a join b on x = y";
        assert_eq!(rows(&mut cluster, join), ["900"]);
        assert_eq!(reply(&mut cluster, join).traffic.rows, 4, "one partial count per shard");
    }
}

#[test]
fn invalid_reshardings_are_explained_and_change_nothing() {
    let mut cluster = numbers("hash (id)");
    reply(&mut cluster, "create table u (id int); alter table u add shard int");
    reply(&mut cluster, "alter cluster merge shard s3 into s1");
    let before = row_counts(&cluster);
    for (rest, message) in [
        ("cluster merge shard s1 into s1", "into itself"),
        ("cluster merge shard s1 into s4", "s4 does not exist"),
        ("cluster merge shard s0 into s1", "cannot empty shard s0"),
        ("cluster merge shard s3 into s2", "merged into s1"),
        ("cluster merge shard s2 into s3", "merged into s1"),
        ("cluster split shard s3", "merged into s1"),
        ("table t add shard", "range or list"),
        ("table t shard by hash (n), table t shard by none", "more than once"),
        ("table t shard by hash (n), table u shard by hash (n)", "does not exist"),
        ("table t shard by (n) colocate with u, table u shard by (id) colocate with t", "cycle"),
    ] {
        let error = cluster.run(&format!("alter {rest}")).expect_err(rest);
        assert!(error.message.contains(message), "{rest}: {error:?}");
        assert_eq!(row_counts(&cluster), before, "{rest}");
    }
}
