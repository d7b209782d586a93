//! The state of the storage nodes does not grow with time or with the number of faults.

use shardlab_lab_sql::Process;
use shardlab_runtime::session::Session;
use shardlab_sharding::configuration::CONTROLLER;

use crate::cases::check;

/// Totals over all replicas of the data groups at the end of a run.
#[derive(Default)]
struct Retained {
    txn_bytes: u64,
    log_entries: usize,
}

fn retained(session: &Session) -> Retained {
    let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
    let mut total = Retained::default();
    for node in view.cluster.nodes() {
        let Some(Process::Server(server)) = view.cluster.machine(node) else { continue };
        for (_, replica) in server.replicas().filter(|(group, _)| *group != CONTROLLER) {
            let store = &replica.state().store;
            let shards = store.served().filter_map(|shard| store.served_shard(shard));
            total.txn_bytes += shards.map(|shard| shard.txn_state().bytes()).sum::<u64>();
            total.log_entries += replica.node().log().len();
        }
    }
    total
}

#[test]
fn orphaned_commit_records_and_old_log_entries_are_collected() {
    let retained_at = |end: &str| {
        retained(&check(&format!(
            r#"sql 2 shards
            at 100ms ann: run "create table t (id int primary key, v int) shard by range (id) at (2)"
            at 100ms ann: run "insert into t values (1, 0), (2, 0)"
            every 100ms from 1s until 3s ann: run "update t set v = v + 1"
            at 4s crash gateway
            at 5s restart gateway
            end {end}
            expect atomic-commits"#
        )))
    };
    let (early, late) = (retained_at("8s"), retained_at("185s"));
    assert!(early.txn_bytes > 0);
    assert_eq!(late.txn_bytes, 0);
    assert!(late.log_entries < early.log_entries / 2);
}
