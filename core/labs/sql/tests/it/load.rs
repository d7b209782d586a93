//! The load picture's view models agree with the metrics of a run that has a hot key.

use crate::LABS;
use shardlab_base::Time;
use shardlab_lab_sql::view::inspect::load::{Contents, LoadView, Machine, load_charts, load_view};
use shardlab_runtime::session::Session;

/// Ann's post draws about 54 reads a second, but a machine serves only 40. The first latency sizes
/// the retransmission timer, so that queued requests are not sent again.
const HOT_KEY: &str = r#"# closeup: load keys throughput
sql      3 shards, timeout 5s, election 150ms..300ms, heartbeat 50ms
network  latency 400ms
at 0ms   network latency 1ms
at 50ms  setup: run "create table posts (author text primary key, likes int);"
         "insert into posts values ('Ann', 10), ('Bob', 3), ('Cyd', 7), ('Dan', 2)"
at 450ms node n1 n2 n3 message 23600us
workload 60/s, steady, 128 clients, from 500ms,
         90% ann "select likes from posts where author = 'Ann'",
         4% bob "select likes from posts where author = 'Bob'",
         3% cyd "select likes from posts where author = 'Cyd'",
         3% dan "select likes from posts where author = 'Dan'"
end      3s"#;

fn session_at(millis: u64) -> Session {
    let mut session = Session::open(LABS, HOT_KEY);
    session.run_to_end();
    session.seek(Time(millis * 1000));
    session
}

fn count(session: &Session, metric: &str, template: Option<&str>) -> u64 {
    session.metric(metric, template).unwrap().millionths.unsigned_abs() / 1_000_000
}

/// The requests of a template that the clients have issued so far.
fn issued(session: &Session, template: &str) -> u64 {
    count(session, "commits", Some(template))
        + count(session, "unfinished-requests", Some(template))
}

fn busiest_machine(view: &LoadView) -> &Machine {
    view.tiers.iter().flatten().max_by_key(|machine| machine.requests_per_second).unwrap()
}

#[track_caller]
fn assert_near(drawn: u64, actual: u64, tolerance: u64) {
    assert!(drawn.abs_diff(actual) <= tolerance, "the picture has {drawn}, but the run {actual}");
}

#[test]
fn the_pipes_add_up_to_the_workload() {
    let view = load_view(&session_at(2_500), 0).unwrap();
    let to_machines = view.tiers.iter().flatten().map(|machine| machine.requests_per_second).sum();
    assert_near(view.requests_per_second, 60, 1);
    assert_near(to_machines, 60, 1);
}

#[test]
fn the_busiest_key_has_the_rate_of_its_template() {
    let (before, now) = (session_at(1_500), session_at(2_500));
    let view = load_view(&now, 0).unwrap();
    let key = busiest_machine(&view).bars.iter().max_by_key(|bar| bar.per_second).unwrap();
    assert_eq!(key.label, "Ann");
    // The key's share of its shard is estimated from a sample.
    assert_near(key.per_second, issued(&now, "ann") - issued(&before, "ann"), 5);
}

#[test]
fn the_unanswered_requests_wait_at_the_hot_machine() {
    let session = session_at(2_500);
    let view = load_view(&session, 0).unwrap();
    let machine = busiest_machine(&view);
    let waiting = machine.queue.as_ref().unwrap().length;
    assert!(waiting > 20 && machine.busy_percent >= Some(95), "{machine:?}");
    // A few requests are in service or on the network, and a few messages are not requests.
    assert_near(waiting, count(&session, "unfinished-requests", None), 4);
}

#[test]
fn the_chart_ends_at_the_playhead_with_the_rates_of_the_last_second() {
    let (before, now) = (session_at(1_500), session_at(2_500));
    let charts = load_charts(&now, 0);
    let latest = |name: &str| {
        let line = charts[0].lines.iter().find(|line| line.name == name).unwrap();
        assert_eq!(line.points.last().unwrap().at, now.now());
        line.latest().unwrap().round() as u64
    };
    let answered = count(&now, "commits", None) - count(&before, "commits", None);
    assert_near(latest("new"), 60, 1);
    assert_near(latest("answered"), answered, 1);
}

#[test]
fn the_set_up_is_not_drawn_as_load() {
    let view = load_view(&session_at(400), 0).unwrap();
    assert_eq!(busiest_machine(&view).requests_per_second, 0);
}

#[test]
fn a_machine_with_several_replicas_has_one_card() {
    let mut session = Session::open(LABS, "sql 4 shards, 3 replicas, 3 machines\nend 1s");
    session.run_to_end();
    let cards = load_view(&session, 0).unwrap().tiers.concat();
    assert_eq!(Vec::from_iter(cards.iter().map(|card| card.role.as_str())), ["4 shards"; 3]);
}

/// Each admitted statement calls all three shards, so the calls outnumber the statements.
const THROTTLED_SCANS: &str = r#"# closeup: load throttle throughput
sql      3 shards
at 50ms  setup: run "create table posts (id int primary key); insert into posts values (1), (3), (4)"
at 400ms throttle quota, reads 20/s
workload 50/s, steady, 32 clients, from 500ms, "select id from posts"
end      3s"#;

#[test]
fn a_throttle_counts_statements_rather_than_shard_calls() {
    let mut session = Session::open(LABS, THROTTLED_SCANS);
    session.run_to_end();
    session.seek(Time(2_500_000));
    let gateway = &load_view(&session, 0).unwrap().tiers[0][0];
    assert_near(gateway.bars[0].per_second, 20, 2);
    assert_near(gateway.bars[1].per_second, 30, 2);
    let Some(Contents::Buckets { shown: buckets, .. }) = &gateway.contents else {
        panic!("{gateway:?}")
    };
    assert!(buckets.len() == 3 && buckets.iter().all(|bucket| bucket.tokens <= 1), "{buckets:?}");
    assert_eq!(load_charts(&session, 0)[0].lines[2].name, "refused");
}

#[test]
fn a_slow_refill_keeps_its_fraction_and_further_buckets_are_counted() {
    let scenario =
        THROTTLED_SCANS.replace("3 shards", "6 shards").replace("reads 20/s", "provisioned 4/s");
    let mut session = Session::open(LABS, &scenario);
    session.run_to_end();
    session.seek(Time(2_500_000));
    let gateway = &load_view(&session, 0).unwrap().tiers[0][0];
    let Some(Contents::Buckets { shown, omitted }) = &gateway.contents else {
        panic!("{gateway:?}")
    };
    assert_eq!((shown[0].refill.as_str(), *omitted), ("+0.67/s", 2));
}

#[test]
fn only_the_buffering_worker_and_the_flushed_shard_show_the_buffer() {
    let scenario = r#"sql 3 shards, 2 workers
at 50ms  setup: run "create table posts (id int primary key, likes int) shard by hash (id);"
         "insert into posts values (1, 0), (3, 0)"
at 400ms buffer posts, flush 100ms
workload 100/s, steady, 32 clients, from 500ms,
         90% liking "update posts set likes = likes + 1 where id = 1",
         10% reading "select likes from posts where id = 3"
end      3s"#;
    let mut session = Session::open(LABS, scenario);
    session.run_to_end();
    session.seek(Time(2_500_000));
    let machines = load_view(&session, 0).unwrap().tiers.concat();
    assert_eq!(machines.iter().filter(|machine| machine.role == "Write buffer").count(), 1);
    let batched = machines.iter().filter(|machine| machine.writes_per_request.is_some());
    assert_eq!(Vec::from_iter(batched.map(|machine| machine.role.as_str())), ["Shard 0"]);
}

#[test]
fn the_latency_has_a_gap_while_nothing_is_answered() {
    let scenario = THROTTLED_SCANS.replace("throttle throughput", "latency") + "\nat 2s crash n1";
    let mut session = Session::open(LABS, &scenario);
    session.run_to_end();
    session.seek(Time(2_800_000));
    assert_eq!(load_charts(&session, 0)[0].lines[0].latest(), None);
}

#[test]
fn the_scale_of_a_chart_holds_still() {
    let highest = |millis| load_charts(&session_at(millis), 0)[0].highest.to_bits();
    assert_eq!(highest(700), highest(2_900));
}

#[test]
fn a_retry_storm_shows_its_attempts_its_capacity_and_its_abandoned_reads() {
    let scenario = r#"# closeup: load throughput
sql      1 shard, timeout 200ms, election 150ms..300ms, heartbeat 50ms
network  latency 40ms
at 0ms   network latency 1ms
at 50ms  setup: run "create table posts (id int primary key); insert into posts values (1)"
retry    driver, attempts 4
at 450ms node n1 entry 25ms
workload 20/s, steady, 128 clients, from 500ms, "select id from posts where id = 1"
at 2s    node n1 slow 10x
at 2700ms node n1 slow 1x
end      6s"#;
    let mut session = Session::open(LABS, scenario);
    session.run_to_end();
    session.seek(Time(5_000_000));
    let charts = load_charts(&session, 0);
    let attempts = charts[0].lines.iter().find(|line| line.name == "attempts").unwrap();
    assert_near(attempts.latest().unwrap() as u64, 80, 4);
    assert_near(charts[0].capacity.unwrap() as u64, 40, 2);
    let view = load_view(&session, 0).unwrap();
    let queue = busiest_machine(&view).queue.as_ref().unwrap();
    // Only the 16 attempts of the last 200 ms have yet to time out.
    assert!(queue.abandoned > 40, "{}", queue.abandoned);
    assert_near(queue.length - queue.abandoned, 16, 4);
}
