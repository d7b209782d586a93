//! Copying a shard in small batches, interleaved with writes, garbage collection and DDL.

use std::rc::Rc;

use shardlab_base::Rng;
use shardlab_sql::Cluster;
use shardlab_sql::shard::{ShardStore, TransferCursor};
use shardlab_test_scale as scale;
use shardlab_testkit_sql::{cluster, reply};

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
}

impl Transfer {
    fn copy_batch(&mut self, cluster: &Cluster) {
        let step = cluster.shards()[0]
            .next_transfer_batch(&self.cursor, 200)
            .expect("the source is up to date");
        self.copy.ingest(&step.batch);
        self.cursor = step.cursor;
    }
}

fn assert_is_copy(copy: &ShardStore, source: &ShardStore, seed: u64) {
    for (name, original) in source.partitions() {
        let copied = copy.partition(name).expect(name);
        assert!(Rc::ptr_eq(copied.table(), original.table()), "seed {seed}: schema of {name}");
        assert!(copied.rows().eq(original.rows()), "seed {seed}: rows of {name}");
    }
    for change in source.changes() {
        assert!(copy.changes().any(|copied| copied == change), "seed {seed}: {change:?}");
    }
}

#[test]
fn finished_transfer_has_all_rows_and_versions() {
    for seed in scale::seeds(40, 0..=499) {
        let (mut cluster, mut transfer) = (cluster(1, SETUP), Transfer::default());
        let mut rng = Rng::derive(seed, /* stream */ 1);
        for step in 0..rng.between(3, 40) {
            (0..rng.below(3)).for_each(|_| transfer.copy_batch(&cluster));
            reply(&mut cluster, &random_statement(&mut rng, step));
        }
        let (source, mut batches) = (&cluster.shards()[0], 0..100);
        while !source.is_transferred(&transfer.cursor) {
            assert!(batches.next().is_some(), "seed {seed}: the transfer does not end");
            transfer.copy_batch(&cluster);
        }
        assert_is_copy(&transfer.copy, source, seed);
    }
}

#[test]
fn lagging_replica_cannot_continue_a_transfer() {
    for sql in ["delete from t", "create index i on t (n)"] {
        let (mut cluster, mut transfer) = (cluster(1, SETUP), Transfer::default());
        let lagging = cluster.shards()[0].clone();
        reply(&mut cluster, sql);
        transfer.copy_batch(&cluster);
        assert!(lagging.next_transfer_batch(&transfer.cursor, 200).is_none(), "{sql}");
    }
}
