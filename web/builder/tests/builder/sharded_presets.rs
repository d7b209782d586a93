//! Checks that each trouble hurts the SQL and key-value presets, and that only its cure helps.

use shardlab::LABS;
use shardlab_base::Duration;
use shardlab_builder::presets::{PRODUCTS, SYSTEMS};
use shardlab_runtime::session::Session;

use crate::quick::{choose, offered_cure};

const PRESETS: [&str; 7] = ["sql", "shards", "citus", "vitess", "dynamodb", "mongodb", "tikv"];
const WINDOW_SECONDS: u64 = 3;
/// The typical p99 is below this in a healthy cluster, and above it in an overloaded one.
const SLOW: Duration = Duration::millis(450);

/// The requests of a few seconds.
#[derive(Debug)]
struct Service {
    per_second: u64,
    failed: u64,
    /// The median of the p99 latencies of the strip's buckets.
    p99: Duration,
}

/// Lets the run settle for some seconds, and then measures it.
fn measure_after(session: &mut Session, seconds: u64) -> Service {
    let from = session.now() + Duration::seconds(seconds);
    let until = from + Duration::seconds(WINDOW_SECONDS);
    session.seek(until);
    let mut buckets = session.activity(/* cluster */ 0, from, until).buckets;
    buckets.retain(|bucket| (from..until).contains(&bucket.from));
    let mut latencies: Vec<_> = buckets.iter().filter_map(|bucket| bucket.p99).collect();
    latencies.sort_unstable();
    Service {
        per_second: buckets.iter().map(|bucket| bucket.completed).sum::<u64>() / WINDOW_SECONDS,
        failed: buckets.iter().map(|bucket| bucket.failed).sum(),
        p99: latencies[latencies.len() / 2],
    }
}

#[track_caller]
fn assert_serves(session: &mut Session, after_seconds: u64, load: u64) {
    let service = measure_after(session, after_seconds);
    let is_healthy =
        service.per_second * 10 >= load * 9 && service.failed == 0 && service.p99 < SLOW;
    assert!(is_healthy, "{service:?} in:\n{}", session.text());
}

#[track_caller]
fn assert_overloaded(session: &mut Session, after_seconds: u64) {
    let service = measure_after(session, after_seconds);
    assert!(service.p99 > SLOW, "{service:?} in:\n{}", session.text());
}

fn add_machine(session: &mut Session) {
    session.insert_statement(&format!("join {}", session.next_node_name(/* cluster */ None)));
}

/// Runs `check` on each preset and seed, once the cluster has proved calm at its default load.
fn for_each_run(check: fn(&str, &mut Session)) {
    for id in &PRESETS[..shardlab_test_scale::count(2, 7).min(7) as usize] {
        let preset = SYSTEMS.iter().chain(PRODUCTS).find(|preset| preset.id == *id).unwrap();
        shardlab_test_scale::par_map(&shardlab_test_scale::seeds(1, 1..=10), |seed| {
            let mut session = Session::open(LABS, &format!("seed {seed}\n{}", preset.scenario()));
            assert_serves(&mut session, /* after_seconds */ 1, /* load */ 50);
            check(id, &mut session);
        });
    }
}

#[test]
fn the_highest_load_saturates_until_machines_are_added() {
    for_each_run(|id, session| {
        choose(session, "Load", "120");
        assert_overloaded(session, /* after_seconds */ 3);
        let new_machines = if id == "citus" { 3 } else { 1 };
        for _ in 0..new_machines {
            add_machine(session);
        }
        assert_serves(session, /* after_seconds */ 10, /* load */ 120);
    });
}

#[test]
fn a_hot_key_hurts_despite_another_machine_until_it_is_cured() {
    for_each_run(|_, session| {
        choose(session, "Hot key", "90");
        assert_overloaded(session, /* after_seconds */ 3);
        add_machine(session);
        assert_overloaded(session, /* after_seconds */ 6);
        session.insert_statement(&offered_cure(session).unwrap().statement);
        assert_serves(session, /* after_seconds */ 3, /* load */ 50);
    });
}

#[test]
fn the_successor_of_the_busiest_machine_catches_up() {
    for_each_run(|id, session| {
        if ["sql", "shards"].contains(&id) {
            session.insert_statement("crash n1");
            assert_serves(session, /* after_seconds */ 13, /* load */ 50);
        }
    });
}

#[test]
fn a_restarted_machine_takes_its_leadership_back() {
    for (option, expected) in [("", false), (", preferred-leaders", true)] {
        let text =
            format!("sql 1 shard, 3 replicas{option}\nat 1s crash n1\nat 2s restart n1\nend 4s\n");
        let mut session = Session::open(LABS, &text);
        session.seek(session.end());
        let leads = session.snapshot().nodes.iter().any(|node| node.name == "n1" && node.is_leader);
        assert_eq!(leads, expected, "{text}");
    }
}

#[test]
fn a_machine_serves_one_request_per_request_time_and_the_rest_is_shed() {
    for cluster in [
        "sql 1 shard, request 20ms\nworkload \"select * from t\", setup \"create table t (k int)\",",
        "shards 3 machines, 1 group, request 20ms\ntraffic",
    ] {
        let text = format!("{cluster} 100/s, steady, 4 clients, backlog 1\nend never\n");
        let service = measure_after(&mut Session::open(LABS, &text), /* seconds */ 2);
        assert!((47..=50).contains(&service.per_second), "{service:?} in:\n{text}");
        assert!((145..=162).contains(&service.failed), "{service:?} in:\n{text}");
    }
}
