//! Copying a shard in small batches, interleaved with writes, garbage collection and DDL.

use std::rc::Rc;

use shardlab_base::Rng;
use shardlab_sql::shard::{ShardStore, TransferCursor};
use shardlab_sql::{Cluster, Progress};
use shardlab_test_scale as scale;
use shardlab_testkit_sql::{cluster, reply, start};

/// The feeds retain changes until they are fetched.
const SETUP: &str =
    "create table t (id int primary key, n int); create table u (id int primary key, n int);
    create changefeed t_feed for t; create changefeed u_feed for u;
    insert into t select i, 0 from generate_series(0, 19) as i; insert into u table t";

fn random_statement(rng: &mut Rng, step: u64) -> String {
    let (table, id) = (["t", "u"][rng.below(2) as usize], rng.below(30));
    match rng.below(40) {
        0 => format!("alter table {table} add column c{step} int default {id}"),
        1 => format!("create index i{step} on {table} (n)"),
        2 => "alter cluster split shard s0".into(),
        3..7 => format!("fetch changes from {table}_feed"),
        7..15 => format!("delete from {table} where id = {id}"),
        15..25 => format!("insert into {table} (id, n) values ({id}, 0) on conflict do nothing"),
        _ => format!("update {table} set n = n + 1 where id in ({id}, {id} + 1)"),
    }
}

#[derive(Default)]
struct Transfer {
    copy: ShardStore,
    cursor: TransferCursor,
    scanned_rows: usize,
}

impl Transfer {
    fn copy_batch(&mut self, source: &ShardStore) {
        let step = source.next_transfer_batch(&self.cursor, 200).expect("the source is up to date");
        self.copy.ingest(&step.batch);
        self.cursor = step.cursor;
        self.scanned_rows += step.batch.row_count();
    }

    /// Copies the rest in at most `max_batches`, and compares the result with the source.
    fn finish(&mut self, source: &ShardStore, max_batches: u32, context: &str) {
        let mut batches = 0..max_batches;
        while !source.is_transferred(&self.cursor) {
            assert!(batches.next().is_some(), "{context}: the transfer does not end");
            self.copy_batch(source);
        }
        assert_is_copy(&self.copy, source, context);
    }
}

fn assert_is_copy(copy: &ShardStore, source: &ShardStore, context: &str) {
    assert_eq!(copy.partitions().count(), source.partitions().count(), "{context}: tables");
    for (name, original) in source.partitions() {
        let copied = copy.partition(name).expect(name);
        assert!(Rc::ptr_eq(copied.table(), original.table()), "{context}: schema of {name}");
        assert!(copied.rows().eq(original.rows()), "{context}: rows of {name}");
        for position in 0..copied.table().indexes.len() {
            assert_eq!(copied.index_mismatch(position), None, "{context}: index of {name}");
        }
    }
    for change in source.changes() {
        assert!(copy.changes().any(|copied| copied == change), "{context}: {change:?}");
    }
}

#[test]
fn finished_transfer_has_all_rows_and_versions() {
    for seed in scale::seeds(40, 0..=499) {
        let (mut cluster, mut transfer) = (cluster(1, SETUP), Transfer::default());
        let mut rng = Rng::derive(seed, /* stream */ 1);
        for step in 0..rng.between(3, 40) {
            (0..rng.below(3)).for_each(|_| transfer.copy_batch(&cluster.shards()[0]));
            reply(&mut cluster, &random_statement(&mut rng, step));
        }
        transfer.finish(&cluster.shards()[0], 100, &format!("seed {seed}"));
    }
}

#[test]
fn lagging_replica_cannot_continue_a_transfer() {
    for sql in ["delete from t", "create index i on t (n)"] {
        let (mut cluster, mut transfer) = (cluster(1, SETUP), Transfer::default());
        let lagging = cluster.shards()[0].clone();
        reply(&mut cluster, sql);
        transfer.copy_batch(&cluster.shards()[0]);
        assert!(lagging.next_transfer_batch(&transfer.cursor, 200).is_none(), "{sql}");
    }
}

const SNAPSHOT_SESSION: u32 = 1;
const READER_SESSION: u32 = 2;
const DDL_SESSION: u32 = 3;

/// Opens a snapshot that keeps garbage collection from removing any later change.
fn retain_history(cluster: &mut Cluster) {
    reply(cluster, "create table pin (id int) shard by none");
    for sql in ["begin isolation level repeatable read", "table pin"] {
        assert!(matches!(start(cluster, SNAPSHOT_SESSION, sql), Progress::Done(Ok(_))), "{sql}");
    }
}

#[test]
fn only_replaced_tables_are_scanned_again() {
    let setup = "create table t as select i as id, 0 as n from generate_series(1, 20) as i;
        create table u as select * from t where id <= 7";
    for (sql, expected_rows) in [
        ("create table v (id int)", 0),
        ("update t set n = 1; alter table t add column c int default 3", 0),
        ("update t set n = 1; alter table t drop column n", 0),
        ("create index on t (n)", 0),
        ("drop table u", 0),
        ("drop table u; create table u (id int)", 0),
        ("alter table u rename to v", 7),
        ("alter table u alter column n type text", 7),
    ] {
        let (mut cluster, mut transfer) = (cluster(1, setup), Transfer::default());
        retain_history(&mut cluster);
        transfer.finish(&cluster.shards()[0], 100, sql);
        transfer.scanned_rows = 0;
        reply(&mut cluster, sql);
        transfer.finish(&cluster.shards()[0], 100, sql);
        assert_eq!(transfer.scanned_rows, expected_rows, "{sql}");
    }
}

#[test]
fn discarded_work_counts_as_rounds_in_proportion_to_its_size() {
    let setup = "create table a_small as select 1 as id;
        create table large as select i as id from generate_series(1, 1000) as i";
    let spent_rounds = |table: &str, scanned_rows: usize| {
        let (mut cluster, mut transfer) = (cluster(1, setup), Transfer::default());
        while transfer.scanned_rows < scanned_rows {
            (0..3).for_each(|_| transfer.copy_batch(&cluster.shards()[0]));
            reply(&mut cluster, &format!("alter table {table} rename to other"));
            reply(&mut cluster, &format!("alter table other rename to {table}"));
        }
        transfer.cursor.spent_rounds()
    };
    assert_eq!(spent_rounds("a_small", 800), 0);
    assert_eq!(spent_rounds("large", 2500), 2);
}

#[test]
fn unfinished_index_is_complete_at_the_destination() {
    let (mut cluster, mut transfer) = (cluster(1, SETUP), Transfer::default());
    transfer.finish(&cluster.shards()[0], 100, "before the index");
    start(&mut cluster, READER_SESSION, "begin");
    start(&mut cluster, READER_SESSION, "table t");
    assert_eq!(start(&mut cluster, DDL_SESSION, "create index on t (n)"), Progress::Blocked);
    let source = &cluster.shards()[0];
    assert!(source.partition("t").expect("t exists").index_mismatch(1).is_some());
    transfer.finish(source, 1, "during the build");
}

/// `$t` and `$u` stand for tables, `$c` for a column, `$i` for an index and `$n` for a number.
const DDL: &[&str] = &[
    "create table $t (id int, n int, a int)",
    "create table $t as select * from $u",
    "drop table $t",
    "alter table $t rename to $u",
    "alter table $t add column $c int default $n",
    "alter table $t add column $c serial",
    "alter table $t drop column $c",
    "alter table $t rename column a to b",
    "alter table $t alter column n type numeric using n + 1",
    "alter table $t add check (n < $n + 20)",
    "create index $i on $t (n) where id > $n",
    "create index $i on $t ($c)",
    "create index $i on $t (n) global",
    "create unique index $i on $t (n) global",
    "alter index $i rename to i0",
    "drop index $i",
    "alter table t2 drop partitions before $n",
    "alter table $t shard by hash (n)",
    "alter table $t shard by none",
    "alter table $t shard by reference",
    "alter cluster split shard s1",
    "alter cluster merge shard s1 into s0",
];

const WRITES: &[&str] = &[
    "insert into $t (id, n) values ($n, 0), ($n + 1, 1)",
    "update $t set n = n + 1 where id between $n and $n + 3",
    "update $t set id = id + 7 where id = $n",
    "delete from $t where id = $n",
];

const DDL_SETUP: &str = "create table t0 (id int primary key, a int, n int);
    insert into t0 select i, -i, i from generate_series(0, 23) as i;
    create table t1 as select * from t0; create index i1 on t1 (n) global;
    create table t2 (id int, a int, n int) partition by range (id) every 5;
    insert into t2 table t0";

fn choose(rng: &mut Rng, options: &[&'static str]) -> &'static str {
    options[rng.below(options.len() as u64) as usize]
}

fn instantiate(rng: &mut Rng, template: &str) -> String {
    template
        .replace("$t", &format!("t{}", rng.below(4)))
        .replace("$u", &format!("t{}", rng.below(4)))
        .replace("$i", &format!("i{}", rng.below(4)))
        .replace("$c", choose(rng, &["a", "b"]))
        .replace("$n", &rng.below(24).to_string())
}

/// Makes some writes, and copies a few batches of the first two shards. Now and then a copy
/// catches up and is compared, since later DDL could hide a difference.
fn write_and_copy(cluster: &mut Cluster, transfers: &mut [Transfer], rng: &mut Rng, log: &str) {
    for _ in 0..rng.below(4) {
        let template = choose(rng, WRITES);
        // The write may name a missing table or violate a constraint.
        drop(cluster.run(&instantiate(rng, template)));
    }
    for (transfer, source) in transfers.iter_mut().zip(cluster.shards()) {
        (0..rng.below(3)).for_each(|_| transfer.copy_batch(source));
        if rng.below(6) == 0 {
            transfer.finish(source, 1000, log);
            assert!(transfer.copy.changes().eq(source.changes()), "{log}: history");
        }
    }
}

#[test]
fn transfer_follows_every_kind_of_ddl() {
    let mut never_succeeded = DDL.to_vec();
    let seeds = scale::seeds(40, 0..=499);
    let is_replay = seeds.len() == 1;
    for seed in seeds {
        let mut cluster = cluster(2, DDL_SETUP);
        retain_history(&mut cluster);
        let mut transfers = [Transfer::default(), Transfer::default()];
        let (mut rng, mut log) = (Rng::derive(seed, /* stream */ 2), format!("seed {seed}"));
        for _ in 0..25 {
            // The reader stops a job on its table halfway, so that batches see that state too.
            start(&mut cluster, READER_SESSION, "begin");
            start(&mut cluster, READER_SESSION, &instantiate(&mut rng, "table $t"));
            let template = choose(&mut rng, DDL);
            let sql = instantiate(&mut rng, template);
            log = format!("{log}; {sql}");
            let progress = start(&mut cluster, DDL_SESSION, &sql);
            write_and_copy(&mut cluster, &mut transfers, &mut rng, &log);
            start(&mut cluster, READER_SESSION, "rollback");
            let result = match progress {
                Progress::Done(result) => result,
                Progress::Blocked => cluster.resume_next_blocked().expect(&log).result,
            };
            if result.is_ok() {
                never_succeeded.retain(|other| *other != template);
            }
        }
    }
    assert!(is_replay || never_succeeded.is_empty(), "{never_succeeded:?}");
}
