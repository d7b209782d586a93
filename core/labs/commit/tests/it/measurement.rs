//! Every role pays for its work and suffers faults, and the metrics show what clients experience.

use shardlab_base::Time;
use shardlab_sim::PowerState;
use shardlab_testkit::{assert_holds, run, run_headless};

use crate::LABS;

#[track_caller]
fn check(scenario: &str) {
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn coordinator_and_sequencer_pay_for_messages() {
    check(
        "network latency 1ms\n\
         node message 200us\n\
         transfers central: 16 shards, 2000 accounts = 1000, 64 clients, two-phase\n\
         transfers spread: 16 shards, 2000 accounts = 1000, 64 clients, two-phase, shard-coordinated\n\
         transfers calvin: 16 shards, 2000 accounts = 1000, 64 clients, calvin\n\
         end 500ms\n\
         expect throughput(central) < throughput(spread)\n\
         expect throughput(calvin) < 5000/s",
    );
}

#[test]
fn oracle_and_coordinating_client_pay_for_messages() {
    for options in ["percolator, shard-coordinated", "two-phase, client-coordinated"] {
        check(&format!(
            "node message 200us\n\
             transfers 16 shards, 2000 accounts = 1000, 64 clients, {options}\n\
             end 300ms\n\
             expect throughput < 2500/s"
        ));
    }
}

#[test]
fn outage_shows_in_client_metrics() {
    check(
        "network latency 1ms\n\
         transfers 8 shards, 800 accounts = 1000, 8 clients, two-phase\n\
         at 300ms crash n1\n\
         end 20s\n\
         expect failed > 0\n\
         expect starved-transfers = 8\n\
         expect unfinished-transfers = 8\n\
         expect p99 > 19s",
    );
}

#[test]
fn abandoned_transfers_stop_waiting() {
    check(
        "transfers 2 shards, 8 accounts = 1000, 1 client, until 2s\n\
         at 100ms crash n1\n\
         end 10s\n\
         expect unfinished-transfers = 1\n\
         expect p99 > 1s\n\
         expect p99 < 3s",
    );
}

#[test]
fn refusals_are_counted() {
    check(
        "transfers 2 shards, 4 accounts = 10\n\
         at 100ms pay 30 from 1 to 2\n\
         end 2s\n\
         expect refused-transfers = 1\n\
         expect unfinished-transfers = 0\n\
         expect failed = 0",
    );
}

#[test]
fn reserved_timestamps_need_no_consensus_round() {
    check(
        "network latency 10ms\n\
         transfers 2 shards, 2000 accounts = 1000, 1 client, percolator, 3 replicas\n\
         end 3s\n\
         expect p50 < 155ms",
    );
}

#[test]
fn deposed_oracle_issues_no_timestamp() {
    check(
        "network latency 1ms\n\
         transfers 2 shards, 4 accounts = 100, percolator, snapshot-reads, 3 replicas\n\
         at 200ms pay 1 from 1 to 2\n\
         at 300ms partition oracle c | n9 n10\n\
         at 300ms pause oracle\n\
         at 1500ms pay 1 from 1 to 2\n\
         at 2s audit\n\
         at 2010ms resume oracle\n\
         at 2500ms heal\n\
         at 4s audit\n\
         end 5s\n\
         expect transferred = 2\n\
         expect fresh-audits",
    );
}

#[test]
fn single_shard_transfer_commits_in_one_phase() {
    check(
        "network latency 1ms\n\
         transfers 4 shards, 200 accounts = 100, 8 clients, two-phase, across 1\n\
         end 1500ms\n\
         expect transfer-writes < 1.5\n\
         expect transfer-messages = 0\n\
         expect serializable-transfers",
    );
}

#[test]
fn replication_messages_are_counted() {
    check(
        "network latency 10ms\n\
         transfers 2 shards, 2000 accounts = 1000, 1 client, parallel, 3 replicas\n\
         end 3s\n\
         expect transfer-messages > 12\n\
         expect replication-messages > 15",
    );
}

#[test]
fn throughput_excludes_time_after_workload() {
    check(
        "transfers 4 shards, 200 accounts = 100, 8 clients, until 1s\n\
         end 10s\n\
         expect throughput > 900/s",
    );
}

#[test]
fn nemesis_crashes_every_role() {
    for (options, name) in [
        ("two-phase", "coordinator"),
        ("calvin", "coordinator"),
        ("percolator", "oracle"),
        ("client-coordinated", "c"),
    ] {
        let scenario = format!("transfers 2 shards, {options}\nnemesis crash, until 60s\nend 60s");
        let mut session = run(LABS, &scenario);
        let is_hit = (0..600).any(|tenths| {
            session.seek(Time(tenths * 100_000));
            session
                .snapshot()
                .nodes
                .iter()
                .any(|node| &*node.name == name && node.power == PowerState::Down)
        });
        assert!(is_hit, "{scenario}");
    }
}
