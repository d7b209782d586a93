//! Checks that each trouble hurts the SQL and key-value presets, and that only its cure helps.

use shardlab::LABS;
use shardlab::labs::sql::view::statement_view::CompletionStatus;
use shardlab::labs::sql::view::view_model::statements;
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
            assert_serves(&mut session, /* after_seconds */ 1, /* load */ 200);
            check(id, &mut session);
        });
    }
}

#[test]
fn the_highest_load_saturates_until_machines_are_added() {
    for_each_run(|id, session| {
        choose(session, "Load", "480");
        assert_overloaded(session, /* after_seconds */ 3);
        let new_machines = if id == "citus" { 3 } else { 1 };
        for _ in 0..new_machines {
            add_machine(session);
        }
        assert_serves(session, /* after_seconds */ 10, /* load */ 480);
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
        assert_serves(session, /* after_seconds */ 3, /* load */ 200);
    });
}

#[test]
fn the_successor_of_the_busiest_machine_catches_up() {
    for_each_run(|id, session| {
        if ["sql", "shards"].contains(&id) {
            session.insert_statement("crash n1");
            assert_serves(session, /* after_seconds */ 13, /* load */ 200);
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

/// The median time of a query that a user repeats while the preset's workload runs.
fn median_time(session: &mut Session, query: &str) -> f64 {
    let mut times = [0.0; 5].map(|_| run(session, query));
    times.sort_by(f64::total_cmp);
    times[2]
}

/// Runs a statement to its end, and returns its latency.
fn run(session: &mut Session, sql: &str) -> f64 {
    let latest = |session: &Session| statements(session, /* cluster */ 0).pop();
    let previous = latest(session).map(|statement| statement.seq);
    session.insert_statement(&format!("ann: run \"{sql}\""));
    while latest(session).map(|statement| statement.seq) == previous {
        session.advance(Duration::millis(100));
    }
    let outcome = latest(session).unwrap();
    assert_eq!(outcome.status, CompletionStatus::Succeeded, "{sql}");
    outcome.latency.0 as f64
}

#[test]
fn the_sql_preset_rewards_good_designs() {
    let preset = SYSTEMS.iter().find(|preset| preset.id == "sql").unwrap();
    shardlab_test_scale::par_map(&shardlab_test_scale::seeds(1, 1..=10), |seed| {
        let session = &mut Session::open(LABS, &format!("seed {seed}\n{}", preset.scenario()));
        session.advance(Duration::seconds(2));

        let by_email = "select id from accounts where email = 'user7@example.com'";
        let scan = median_time(session, by_email);
        run(session, "create index on accounts (email)");
        let scatter = median_time(session, by_email);
        assert!(2.0 * scatter <= scan, "seed {seed}: index {scatter}, scan {scan}");
        let by_key = median_time(session, "select email from accounts where id = 7");
        assert!(by_key < scatter, "seed {seed}: by key {by_key}, scatter {scatter}");

        let [colocated, shipped] = [("near", "account"), ("far", "id")].map(|(table, key)| {
            run(
                session,
                &format!("create table {table} (id int, account int) shard by hash ({key})"),
            );
            let rows = "select i, 20001 - i from generate_series(1, 20000) as i";
            run(session, &format!("insert into {table} {rows}"));
            let join =
                format!("select sum(balance) from accounts a join {table} on account = a.id");
            median_time(session, &join)
        });
        assert!(colocated < shipped, "seed {seed}: co-located {colocated}, shipped {shipped}");
    });
}
