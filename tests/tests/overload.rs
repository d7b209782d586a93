//! Every lab with traffic recovers from overload.
//!
//! Each cluster is about half busy when its load rises tenfold for two seconds. Twenty seconds later,
//! `service-restored` requires its earlier throughput, and at most twice its earlier p99. A second
//! test leaves the bursts to the nemesis, and adds slow machines and crashes.

use shardlab::LABS;
use shardlab::base::{Duration, NodeId, Time};
use shardlab::session::{Outcome, Session};
use shardlab_testkit::{assert_holds, metric_millionths, open, run_headless, scale, violations};

/// A burst that reaches the servers raises the p99 of the whole run at least this far.
const MIN_BURST_P99_MICROS: i64 = 100_000;

/// A cluster with enough clients for a burst to reach its servers.
struct Cluster {
    /// `RATE` stands for the requests per second.
    scenario: String,
    /// The command that changes the rate.
    change: &'static str,
    /// The rate at which the cluster is about half busy.
    rate: u64,
}

fn key_value(cluster: &str, message_cost: &str, rate: u64) -> Cluster {
    let scenario = format!(
        "{cluster}\nnode message {message_cost}\nload 100 keys \"user:{{n}}\"\n\
         traffic web: RATE/s, 256 clients, 50% get 50% put"
    );
    Cluster { scenario, change: "change-traffic web:", rate }
}

/// A cluster that declares its own clients.
fn with_own_clients(cluster: &str, message_cost: &str, rate: u64) -> Cluster {
    let scenario = format!("{cluster}\nnode message {message_cost}\nat 0s change-rate RATE/s");
    Cluster { scenario, change: "change-rate", rate }
}

fn bank(options: &str, message_cost: &str, rate: u64) -> Cluster {
    let cluster = format!("transfers 3 shards, 2000 accounts = 1000, 200 clients, {options}");
    with_own_clients(&cluster, message_cost, rate)
}

fn sql(cluster: &str, message_cost: &str, workload: &str, rate: u64) -> Cluster {
    let scenario = format!(
        "sql {cluster}\nat 2s node message {message_cost}\n\
         workload {workload}, RATE/s, 256 clients, from 3s"
    );
    Cluster { scenario, change: "change-workload", rate }
}

fn clusters() -> Vec<Cluster> {
    let database = "database like locking, 500 rows = 10, 500 clients add";
    let replicated_database = "database like locking, 3 replicas, 500 rows = 10, 500 clients add";
    let engine = "engine lsm levelled, 10000 keys, 64 workers, reads 50%\ndisk sync 4ms, single";
    vec![
        key_value("raft 3 nodes", "1ms", 125),
        key_value("ring 4 nodes, 3 replicas", "4ms", 120),
        key_value("quorum 5 nodes, 3 replicas, read 2, write 2", "4ms", 105),
        key_value("quorum 5 nodes, 3 replicas, read 2, write 2, sloppy", "4ms", 105),
        key_value("shards 5 machines, 3 groups, 10 shards, 3 replicas", "1ms", 160),
        bank("two-phase", "2ms", 50),
        bank("two-phase, 3 replicas", "1ms", 45),
        bank("percolator", "2ms", 42),
        bank("calvin", "2ms", 62),
        bank("saga", "2ms", 83),
        with_own_clients(database, "4ms", 62),
        with_own_clients(replicated_database, "2ms", 44),
        with_own_clients(engine, "1ms", 260),
        sql("2 shards", "2ms", "ycsb-a", 75),
        sql("2 shards, 3 replicas", "1ms", "ycsb-a", 150),
        sql("2 shards, 3 replicas", "1ms", "bank, 1000 accounts", 45),
        sql("2 shards, 3 replicas, request 10ms", "20us", "ycsb-a", 95),
    ]
}

impl Cluster {
    fn with_faults(&self, seed: u64, faults: &str) -> String {
        let cluster = self.scenario.replace("RATE", &self.rate.to_string());
        format!("seed {seed}\n{cluster}\n{faults}\nexpect service-restored")
    }
}

/// The CPU time that each node has used by the time `at`.
fn busy_times(session: &mut Session, at: Time) -> Vec<Duration> {
    session.seek(at);
    let run = session.playback_run();
    let load = |index| run.world.cpu_load(NodeId(index as u32)).unwrap_or_default().busy_time;
    (0..run.nodes.all().len()).map(load).collect()
}

/// The utilization of the busiest node before the burst, in percent.
fn busy_percent(scenario: &str) -> u64 {
    let mut session = open(LABS, scenario);
    let [earlier, later] = [5_000_000, 10_000_000].map(|at| busy_times(&mut session, Time(at)));
    let used = earlier.iter().zip(later).map(|(earlier, later)| later.0 - earlier.0);
    used.max().unwrap() * 100 / 5_000_000
}

#[test]
fn every_lab_recovers_from_a_tenfold_burst() {
    scale::par_map(&clusters(), |cluster| {
        let Cluster { change, rate, .. } = cluster;
        let burst = format!("at 10s {change} {}/s\nat 12s {change} {rate}/s\nend 37s", rate * 10);
        for seed in 1..=scale::count(1, 10) {
            let scenario = cluster.with_faults(seed, &burst);
            let session = run_headless(LABS, &scenario);
            assert_holds(&session);
            assert!(
                metric_millionths(&session, "p99") >= MIN_BURST_P99_MICROS,
                "no overload in\n{scenario}"
            );
            // A storage engine uses no CPU time. Its disk limits it to 527 requests a second.
            if seed == 1 && !scenario.contains("engine") {
                let busy = busy_percent(&scenario);
                assert!((40..=60).contains(&busy), "{busy} % busy in\n{scenario}");
            }
        }
    });
}

#[test]
#[ignore = "slow: simulates 45 s of every lab"]
fn every_lab_recovers_from_random_bursts_slow_machines_and_crashes() {
    let nemesis = "nemesis burst slow-node crash, every 500ms..2s, lasting 500ms..2s, from 10s, \
                   until 15s\nend 45s";
    scale::par_map(&clusters(), |cluster| {
        for seed in 1..=scale::count(1, 5) {
            assert_holds(&run_headless(LABS, &cluster.with_faults(seed, nemesis)));
        }
    });
}

#[test]
fn clusters_recover_when_a_disk_or_the_network_is_the_bottleneck() {
    let quorum = "quorum 5 nodes, 3 replicas, read 2, write 2";
    let clusters = [
        format!("{quorum}\ndisk sync 8ms, single"),
        format!("{quorum}, lww\nnode nic 200kB/s"),
        "ring 4 nodes, 3 replicas\ndisk sync 8ms, single".into(),
        "raft 3 nodes\nnetwork bandwidth 100kB/s".into(),
        "shards 3 machines, 1 group, 4 shards, 3 replicas\nnetwork bandwidth 100kB/s".into(),
    ];
    scale::par_map(&clusters, |cluster| {
        let scenario = format!(
            "{cluster}\nload 100 keys \"user:{{n}}\"\n\
             traffic web: 70/s, 200 clients, backlog 1, 50% get 50% put, values 1kB\n\
             at 10s change-traffic web: 700/s\nat 12s change-traffic web: 70/s\n\
             end 37s\nexpect service-restored\nexpect failed > 0"
        );
        assert_holds(&run_headless(LABS, &scenario));
    });
}

/// The burst makes the controller suspect every node, so idle clients keep maps without owners.
#[test]
fn clients_with_an_outdated_ring_do_not_wait_for_a_timeout() {
    let scenario = "ring 4 nodes, 3 replicas\nnode nic 100kB/s\nload 100 keys \"user:{n}\"\n\
        traffic web: 50/s, 50% get 50% put, values 1kB, 200 clients, backlog 1\n\
        at 5s change-traffic web: 1000/s\nat 7s change-traffic web: 50/s\n\
        end 32s\nexpect service-restored";
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn a_b_tree_recovers_from_stalled_writes() {
    let scenario = "disk bandwidth 5MB/s\n\
        engine btree, 5000 keys, value 1kB, 256 workers, reads 30%, scans 5%, deletes 10%\n\
        at 0s change-rate 250/s\nat 10s change-rate 2500/s\nat 12s change-rate 250/s\n\
        end 37s\nexpect service-restored\nexpect stalls > 0";
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn service_is_not_restored_while_one_shard_of_six_is_down() {
    let scenario = "sql 6 shards\nworkload ycsb-c, 100/s, 64 clients, from 1s\n\
        at 6s crash n3\nend 15s\nexpect service-restored";
    assert_eq!(violations(&run_headless(LABS, scenario)).len(), 1);
}

#[test]
fn service_is_not_restored_while_requests_hang() {
    let scenario = r#"
        sql 2 shards, request 2ms, timeout 60s
        workload 100/s, 256 clients, k uniform of 100,
          setup "create table t (id int primary key, v int); insert into t select i, 0 from generate_series(1, 100) i",
          "update t set v = v + 1 where id = :k"
        at 5s ann: run "begin; update t set v = 1 where id <= 12"
        at 5s duplicate 1%
        end 12s
        expect service-restored"#;
    assert_eq!(violations(&run_headless(LABS, &scenario.replace("\n        ", "\n"))).len(), 1);
}

#[test]
fn an_outage_is_no_baseline() {
    for crash_time in ["0s", "1500ms"] {
        let scenario = format!(
            "sql 2 shards\nworkload ycsb-c, 100/s, 64 clients, from 1s\nat {crash_time} crash n1\n\
             at 8s duplicate 1%\nend 15s\nexpect service-restored"
        );
        let verdicts = run_headless(LABS, &scenario).verdicts();
        assert_eq!(verdicts[0].outcome(), Outcome::Untested, "crash at {crash_time}");
    }
}

#[test]
fn calvin_works_off_the_backlog_of_an_outage() {
    let shards = "n1 n2 n3 n4 n5 n6 n7 n8 n9";
    let scenario = format!(
        "network latency 20ms\nnode message 1ms\n\
         transfers 3 shards, 48 accounts = 100000, 64 clients, calvin, 3 replicas, across 3\n\
         at 0s change-rate 40/s\nat 6s crash {shards}\nat 16s restart {shards}\n\
         end 45s\nexpect service-restored"
    );
    assert_holds(&run_headless(LABS, &scenario));
}

#[test]
fn a_ring_finishes_its_changes_over_slow_cards() {
    for (keys, card, change) in [
        ("20 keys, values 200kB", "50kB/s", "at 8s crash n2\nat 20s restart n2"),
        ("300 keys, values 500B", "10kB/s", "at 8s join n6\nexpect joins = 1"),
    ] {
        let scenario = format!(
            "ring 5 nodes, 16 vnodes, 3 replicas\nload {keys}\nnode nic {card}\n\
             traffic c: 3/s, 100% put, keys uniform, values 100B, 8 clients\n{change}\n\
             end 300s\nexpect replicated"
        );
        assert_holds(&run_headless(LABS, &scenario));
    }
}

#[test]
fn the_bursts_of_a_nemesis_reach_every_load() {
    let mut scenarios =
        Vec::from_iter(clusters().iter().map(|cluster| cluster.scenario.replace("RATE", "10")));
    scenarios.push("sql a: 1 shard\nsql b: 1 shard\nb: workload ycsb-a, 10/s".into());
    scale::par_map(&scenarios, |scenario| {
        let [calm, with_bursts] =
            ["", "nemesis burst, lasting 1s, from 4s, until 6s"].map(|faults| {
                let session = run_headless(LABS, &format!("{scenario}\n{faults}\nend 6s"));
                session.trace_hash()
            });
        assert_ne!(calm, with_bursts, "{scenario}");
    });
}
