//! Runs with enough configurations that the controller, the servers and the metrics discard some.

use shardlab_lab_shards::Process;
use shardlab_runtime::session::Session;
use shardlab_sharding::configuration::CONTROLLER;
use shardlab_testkit::{assert_holds, run_to_end, violations};

use crate::LABS;

const CLUSTER: &str = "\
shards 5 machines, 2 groups, 4 shards, snapshot every 4kB
network latency 1ms..3ms
traffic c: 20/s, 40% get 30% put 30% append, keys uniform of 12, 3 clients
expect linearizable
expect durable
expect one-owner
expect settled
";

/// Publishes 400 configurations that move nothing.
const IDLE_EPOCHS: &str = "every 25ms from 1s until 11s resume-move s3\n";

/// Runs the statements on `CLUSTER`, and checks that all histories were compacted.
fn run_compacted(statements: &str) -> Session {
    let session = run_to_end(LABS, &format!("{CLUSTER}{statements}"));
    assert_compacted(&session);
    session
}

fn assert_compacted(session: &Session) {
    let statements = session.text();
    let view = session.lab_view::<Process>(0).expect("the scenario should have a sharded store");
    let metrics = view.lab_metrics().expect("the store should have metrics");
    assert!(metrics.configurations[0].config.epoch > 50, "{statements}");
    assert!(metrics.migrations.iter().all(|record| record.epoch > 50), "{statements}");
    for node in view.cluster.nodes() {
        let Some(Process::Server(server)) = view.cluster.machine(node) else { continue };
        assert!(server.configurations().len() < 300, "{statements}");
        if let Some(replica) = server.replica(CONTROLLER) {
            assert!(replica.state().controller.history().base_epoch() > 100, "{statements}");
        }
    }
}

#[test]
fn groups_join_and_wiped_nodes_recover_after_compaction() {
    let session = run_compacted(&format!(
        "at 500ms join g3\nat 2s leave g2\n{IDLE_EPOCHS}\
         at 12s wipe n1\nat 13s restart n1\nat 15s join g4\nat 20s join g2\n\
         at 22s leave g1\nat 23s leave g3\nat 24s leave g2\nend 28s\n\
         expect configurations > 400\nexpect shard-moves >= 8\n"
    ));
    assert_eq!(violations(&session), Vec::<String>::new());
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
}

/// g2 and g3 are down before the controller first asks for their progress. Only g2 returns.
#[test]
fn groups_that_left_and_stay_down_do_not_block_compaction() {
    let scenario = format!(
        "shards 3 machines, 3 groups, 6 shards, 1 replica\n\
         traffic c: 20/s, 50% get 50% append, keys uniform of 12, 2 clients\n\
         at 200ms leave g3\nat 500ms leave g2\nat 900ms crash n2 n3\n{IDLE_EPOCHS}\
         at 12s restart n2\nat 13s join g2\nat 17s leave g1\nend 19s\n\
         expect linearizable\nexpect durable\nexpect one-owner\nexpect shard-moves = 11\n"
    );
    let session = run_to_end(LABS, &scenario);
    assert_holds(&session);
    assert_compacted(&session);
}

#[test]
fn a_group_that_stays_down_fills_the_history_and_raises_an_alert() {
    let scenario = "shards 2 machines, 2 groups, 2 shards, 1 replica, 1 controller\n\
        at 900ms crash n2\nevery 5ms from 1s until 12s resume-move s0\nend 13s\n\
        expect configurations <= 2048\n";
    let session = run_to_end(LABS, scenario);
    assert_holds(&session);
    assert!(session.alerts().iter().any(|alert| alert.text.contains("too many configurations")));
}

#[test]
fn the_last_region_id_raises_an_alert() {
    let scenario = "shards 1 machine, 1 group, 1 region, 1 replica, 1 controller\n\
        every 20ms from 500ms until 21s split \"m\"\n\
        every 20ms from 510ms until 21s merge \"m\"\nend 21s\nexpect region-splits = 999\n";
    let session = run_to_end(LABS, scenario);
    assert_holds(&session);
    let mut alerts = session.alerts();
    alerts.retain(|alert| alert.text.contains("no range can split"));
    let [alert] = &alerts[..] else { panic!("{alerts:?}") };
    assert!(alert.at.0 > 20_000_000, "{alert:?}");
}

#[test]
fn bug_that_first_acts_after_compaction_is_caught() {
    let session =
        run_compacted(&format!("bug keep-serving\n{IDLE_EPOCHS}at 13s leave g2\nend 15s\n"));
    assert!(violations(&session).iter().any(|violation| violation.contains("one-owner")));
}

#[test]
#[ignore = "slow: moves a shard hundreds of times under faults"]
fn hundreds_of_moves_under_faults_keep_histories_short() {
    let fault_mixes = ["crash pause partition lose duplicate reorder replay", "wipe crash"];
    for (seed, faults) in (1..=4).zip(fault_mixes.iter().cycle()) {
        let session = run_compacted(&format!(
            "seed {seed}\n\
             every 1s from 1s until 250s move s0 to g1\n\
             every 1s from 1500ms until 250s move s0 to g2\n\
             every 7s from 1510ms until 250s cancel-move s0\n\
             nemesis {faults}, every 3s..6s, lasting 200ms..2s, from 1s, until 230s\n\
             at 20s join g3\nat 40s leave g3\nat 180s join g4\nat 200s join g3\nend 265s\n\
             expect shard-moves > 350\n"
        ));
        assert_eq!(violations(&session), Vec::<String>::new(), "seed {seed}");
    }
}
