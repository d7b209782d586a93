//! Compares the strip's figures and the actions' sentences with counts taken from the event log.

mod answers;
mod attribution;
mod rates;
mod scope;

use shardlab::LABS;
use shardlab::session::{ActivityBucket, EventView, Session, Time};
use shardlab_builder::action_sentence::{ActionKind, ActionReport, Tone, Voice, reports};
use shardlab_builder::presets::START_PAGE;
use shardlab_layout::unit;

const RAFT: &str = "raft 3 nodes\ntraffic c: 40/s, 50% get 50% put, 4 clients\n";
const SHARDS: &str =
    "shards 3 machines, 1 group, 2 shards, 3 replicas\ntraffic c: 20/s, 2 clients\n";
const SQL: &str = "sql 1 shard, 3 replicas\nworkload bank, 20 accounts, 10/s, 4 clients\n";
const DATABASE: &str =
    "database read-committed, 10 rows, 1 client add, 3 replicas\nnetwork latency 10ms\n";
const BANK: &str = "transfers 2 shards, 24 accounts = 1000, 1 client, two-phase";
/// One machine that can serve 100 requests per second.
const SMALL_MACHINE: &str =
    "raft 1 node\nnode message 10ms\ntraffic c: 40/s, steady, 100% get, 4 clients\n";

const fn seconds(count: u64) -> Time {
    Time(count * 1_000_000)
}

fn run(setup: &str, statements: &str) -> Session {
    let mut session = Session::open(LABS, &format!("{setup}{statements}\n"));
    assert!(
        session.diagnostics().iter().all(|diagnostic| diagnostic.is_warning),
        "{:?}",
        session.diagnostics()
    );
    while !session.compute(100_000) {}
    session.seek(session.end());
    session
}

fn events(session: &Session, from: Time, until: Time) -> Vec<EventView> {
    let mut events = session.events(0, session.event_count());
    events.retain(|event| (from..until).contains(&event.at));
    events
}

fn count(events: &[EventView], kinds: &[&str]) -> u64 {
    events.iter().filter(|event| kinds.contains(&event.kind)).count() as u64
}

fn report(session: &Session, index: usize) -> ActionReport {
    reports(session, Voice::User).remove(index)
}

fn assert_says(report: &ActionReport, words: &str) {
    assert!(report.sentence.contains(words), "expected `{words}` in {report:?}");
}

fn buckets(session: &Session, from: Time, until: Time) -> Vec<ActivityBucket> {
    session.activity(0, from, until).buckets
}

#[test]
fn right_to_left_key_is_isolated_from_its_value() {
    let session = run("raft 3 nodes\n", "at 1s c1: put \"שלום\" 12\nend 2s");
    let title = report(&session, 0).title;
    assert!(title.contains("\u{2068}שלום\u{2069} = 12"), "{title}");
}

#[test]
fn outage_lasts_from_the_fault_to_the_election() {
    let bank = format!("{BANK}, 3 replicas\nnetwork latency 10ms\n");
    for (setup, target, election, subject) in [
        (RAFT, "leader", "becomes leader", "The cluster"),
        (DATABASE, "leader", "becomes leader", "The cluster"),
        (SHARDS, "g1.leader", "leads g1", "Shards 0 and 1"),
        (SQL, "g1.leader", "leads g1", "Shard 0"),
        (&bank, "n1", "leads the group of n1", "The group of n1"),
    ] {
        for fault in ["crash", "partition", "pause"] {
            let session = run(setup, &format!("at 2s {fault} {target}\nend 4s"));
            let later = events(&session, seconds(2), Time::NEVER);
            let elected = later.iter().find(|event| event.text.contains(election)).expect(setup);
            let report = report(&session, 0);
            let outage = report.outage.as_ref().expect(setup);
            assert_eq!((outage.from, outage.until), (seconds(2), elected.at), "{fault}: {setup}");
            let length = unit::time(elected.at.since(seconds(2)).0 as f64);
            assert_says(&report, &format!("{subject} had no leader for {length}"));
            assert_says(&report, &format!("{} took over", elected.node_name));
        }
    }
}

#[test]
fn failures_belong_to_the_fault_and_not_to_a_probe_or_the_cure() {
    let mut session =
        run(RAFT, "at 2s crash n1\nat 2s crash n2\nat 3s ann: put x 1\nat 9s restart n1\nend 14s");
    let failed = count(&events(&session, seconds(2), seconds(9)), &["failed", "shed"]);
    assert!(failed > 10);
    let [crash, probe, restart] = &reports(&session, Voice::User)[..] else {
        panic!("not three actions")
    };
    assert_says(crash, &format!(", and {failed} requests"));
    assert_says(crash, "needs 2 of 3 replicas");
    assert_says(probe, "gave up");
    assert_says(restart, "had a leader again");
    assert_eq!((restart.number, restart.kind, restart.tone), (3, ActionKind::Cure, Tone::Help));

    session.seek(Time(2_500_000));
    assert_eq!(session.actions().len(), 1);
    assert!(report(&session, 0).is_measuring);
    assert_says(&report(&session, 0), "has had no leader for 500 ms");
}

#[test]
fn a_crash_reports_its_failures_even_if_the_cluster_was_busy() {
    for load in ["50/s", "95/s"] {
        let setup = START_PAGE.scenario().replace("50/s", load).replace("never", "8s");
        let session = run(&setup, "at 3s crash n1");
        let all = buckets(&session, Time::ZERO, Time::NEVER);
        let failed: u64 = all.iter().map(|bucket| bucket.failed).sum();
        assert!(failed > 1, "{load}");
        let crash = reports(&session, Voice::User).pop().unwrap();
        assert_says(&crash, &format!(", and {failed} requests"));
    }
}

#[test]
fn harmless_actions_give_their_reason_on_every_seed() {
    for seed in 1..=10 {
        let setup = format!("seed {seed}\n{RAFT}");
        let leader = run(&setup, "end 3s").lanes().terms.pop().unwrap().leader_name;
        let follower = if leader == "n1" { "n2" } else { "n1" };
        let session = run(
            &setup,
            &format!(
                "at 3s skew {leader} +5s\nat 5s crash {follower}\nat 7s crash {follower}\nend 8s"
            ),
        );
        assert_says(&report(&session, 0), "nothing in this configuration depends on the time");
        assert_says(&report(&session, 1), &format!("{follower} was only a follower"));
        assert_says(&report(&session, 2), "already down");
        assert_eq!(report(&session, 1).title, format!("You crashed {follower}"));
        assert_eq!(reports(&session, Voice::Narrator)[1].title, format!("{follower} crashed"));
    }
}

#[test]
fn earlier_damage_is_not_blamed_on_a_later_action() {
    let session = run(RAFT, "at 2s crash n1 n2\nat 2100ms slow n3 2x\nend 9s");
    assert!(count(&events(&session, seconds(3), Time::NEVER), &["failed"]) > 0);
    let slowdown = report(&session, 1);
    assert_says(&slowdown, "already missing");
    assert_eq!((slowdown.tone, slowdown.outage), (Tone::Neutral, None));
}

#[test]
fn coordinator_crash_leaves_a_transaction_in_doubt() {
    let session = run(
        BANK,
        "\nnetwork latency 20ms\nwhen prepared from 1s crash coordinator\nat 6s restart coordinator\nend 10s",
    );
    assert_says(&report(&session, 0), "1 transaction was left in doubt");
    assert_says(&report(&session, 1), "1 in-doubt transaction was resolved");
}

#[test]
fn overload_shows_queued_arrivals_and_the_capacity() {
    let mut session = run(SMALL_MACHINE, "at 3s change-traffic c: 160/s\nend 6s");
    let overloaded = buckets(&session, seconds(4), seconds(5));
    let offered: u64 = overloaded.iter().filter_map(|bucket| bucket.offered).sum();
    assert!(offered.abs_diff(160) <= 4, "{overloaded:?}");
    assert!(count(&events(&session, seconds(4), seconds(5)), &["invoked"]) <= 101);
    let capacity = session.activity(0, Time::ZERO, Time::NEVER).saturation_throughput.unwrap();
    assert!((capacity - 100.0).abs() < 3.0, "{capacity}");
    let bottleneck = session.activity(0, Time::ZERO, Time::NEVER).bottleneck.unwrap();
    assert_eq!(session.node_name(bottleneck), "n1");
    assert!(overloaded.iter().all(|bucket| bucket.is_saturated));
    assert!(!buckets(&session, seconds(2), seconds(3)).iter().any(|bucket| bucket.is_saturated));
    assert_says(&report(&session, 0), "saturated");
    assert!(session.snapshot().nodes[0].recent_utilization > 990_000);
    session.seek(Time(2_900_000));
    assert!(session.snapshot().nodes[0].recent_utilization.abs_diff(400_000) < 40_000);
}

#[test]
fn buckets_tile_a_long_run_and_match_the_event_log() {
    let session = run(
        "raft 1 node\ntraffic c: 10/s, 2 clients\n",
        "at 130s crash n1\nat 140s restart n1\nend 150100ms",
    );
    let (all, log) =
        (buckets(&session, Time::ZERO, Time::NEVER), events(&session, Time::ZERO, Time::NEVER));
    let mut end = Time::ZERO;
    for bucket in &all {
        assert_eq!(bucket.from, end);
        end = bucket.until;
        let index_at = |time| log.partition_point(|event| event.at < time);
        let inside = &log[index_at(bucket.from)..index_at(bucket.until)];
        assert_eq!(bucket.completed, count(inside, &["completed"]), "{bucket:?}");
        assert_eq!(bucket.failed, count(inside, &["failed", "shed"]), "{bucket:?}");
        assert_eq!(bucket.p99.is_some(), bucket.completed > 0);
    }
    assert_eq!(end, session.end());
    assert!(all.len() < 300 && all.iter().any(|bucket| bucket.failed > 0));
    assert_eq!(buckets(&session, seconds(130), seconds(131)).len(), 4);
}

#[test]
fn only_an_open_loop_has_an_offered_load() {
    let session = run(SQL, "end 4s");
    let log = events(&session, seconds(2), seconds(3));
    let began = log.iter().filter(|event| event.text.contains(" began ")).count() as u64;
    let offered =
        buckets(&session, seconds(2), seconds(3)).into_iter().map(|bucket| bucket.offered);
    assert!(began > 0);
    assert_eq!(offered.sum::<Option<u64>>(), Some(began));
    let bank = format!("{BANK}\nnetwork latency 20ms\n");
    let engine = "engine lsm levelled, 100 keys, 1 worker, think 10ms\n";
    for setup in [DATABASE, &bank, engine] {
        let all = buckets(&run(setup, "end 3s"), Time::ZERO, Time::NEVER);
        assert!(all.iter().all(|bucket| bucket.offered.is_none()), "{setup}");
        assert!(all.iter().any(|bucket| bucket.completed > 0), "{setup}");
    }
}

#[test]
fn old_actions_are_forgotten_but_keep_their_numbers() {
    let actions = run("raft 1 node\n", "every 1s from 1s restart n1\nend 100500ms").actions();
    assert_eq!((actions.len(), actions[63].number), (64, 100));
}

#[test]
fn ids_out_of_order_and_reassigned_keys_match_the_metrics() {
    let total =
        |session: &Session, name| session.metric(name, None).unwrap().millionths / 1_000_000;
    let ids = run("ids snowflake, 3 nodes, 50/s each, unlimited ids\n", "at 3s skew n1 1s\nend 6s");
    assert_says(&report(&ids, 0), &format!("so {} of", total(&ids, "out-of-order")));
    let random = run("ids uuidv4, 3 nodes, 50/s each, unlimited ids\n", "at 3s skew n1 1s\nend 6s");
    assert!(!report(&random, 0).sentence.contains("out of order"));
    let keys = run("place jump, 4 nodes\nload 1000 keys\n", "at 3s join n5\nend 6s");
    assert_says(&report(&keys, 0), &format!("{} keys (", total(&keys, "moved-keys")));
    assert_says(&report(&keys, 0), "an average of 20");
}

#[test]
fn restart_of_an_engine_reports_its_replay_and_downtime() {
    let engine = "engine btree, 100 keys, 1 worker, reads 0%, think 100ms\n";
    let session = run(engine, "at 2s crash n1\nat 4s restart n1\nend 6s");
    // No checkpoint is due yet, so the log holds every write.
    let written = count(&events(&session, Time::ZERO, seconds(2)), &["written"]);
    assert_says(&report(&session, 1), &format!("{written} writes were replayed from the log"));
    let outage = report(&session, 0).outage.expect("the engine was down");
    assert_eq!((outage.from, outage.until), (seconds(2), seconds(4)));
}
