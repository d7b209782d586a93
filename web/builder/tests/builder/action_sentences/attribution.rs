//! An action is named after what it did, and gets neither blame nor credit for anything else.

use super::{RAFT, SHARDS, SMALL_MACHINE, assert_says, count, events, report, run, seconds};
use shardlab::session::Time;
use shardlab_builder::action_sentence::{ActionKind, Voice, reports};

#[test]
fn a_command_without_effect_does_not_cut_a_measurement_short() {
    let session = run(RAFT, "at 2s crash n1 n2\nat 2100ms heal\nend 9s");
    let failed = count(&events(&session, seconds(2), Time::NEVER), &["failed", "shed"]);
    assert_says(&report(&session, 0), &format!(", and {failed} requests"));
    assert_says(&report(&session, 1), "not partitioned");
}

#[test]
fn a_measurement_ends_in_a_cluster_without_events() {
    let mut session =
        run("place ring, 4 nodes\nload 100 keys\n", "at 1s join n5\nat 50s join n6\nend 51s");
    let first = session.actions().remove(0);
    assert_eq!(first.until, seconds(9));
    session.seek(seconds(5));
    assert!(session.actions()[0].is_measuring);
    session.seek(seconds(20));
    assert!(!session.actions()[0].is_measuring);
}

#[test]
fn commands_with_one_verb_have_one_title() {
    let session = run(
        "shards 9 machines, 1 group, 9 shards, 1 replica\n",
        "at 1s join g2 g3 g4 g5\nat 1s join g6 g7 g8 g9\nat 2s heal\nat 2s crash n1\nat 2s crash n2\nend 2100ms",
    );
    assert_eq!(report(&session, 0).title, "You added 8 groups");
    assert_eq!(report(&session, 1).title, "You crashed n1 and n2");
}

#[test]
fn only_the_restart_of_a_stopped_machine_is_a_cure() {
    let session = run(
        "raft 3 nodes\n",
        "at 1s slow n1 2x\nat 2s restart n1\nat 3s crash n1\nat 4s restart n1\nend 5s",
    );
    assert_eq!(
        [1, 3].map(|index| report(&session, index).kind),
        [ActionKind::Fault, ActionKind::Cure]
    );
}

#[test]
fn an_action_gets_no_credit_for_the_end_of_the_first_election() {
    let session = run(RAFT, "at 1s change-traffic c: 41/s\nend 4s");
    let effect = session.actions().remove(0).effects.remove(0);
    assert!(effect.before.traffic.p99.unwrap().0 > 4 * effect.after.traffic.p99.unwrap().0);
    assert!(!report(&session, 0).sentence.contains("p99 fell"));
}

#[test]
fn a_takeover_is_reported_although_another_action_came_first() {
    let session = run(RAFT, "at 2s crash leader\nat 2010ms skew n1 +1s\nend 4s");
    assert_says(&report(&session, 0), "took over");
    assert_says(&report(&session, 1), "No effect");
}

#[test]
fn the_end_of_an_overload_is_reported() {
    let session =
        run(SMALL_MACHINE, "at 2s change-traffic c: 120/s\nat 5s change-traffic c: 40/s\nend 11s");
    assert_says(&report(&session, 1), "no longer saturated");
}

#[test]
fn silence_after_the_traffic_has_stopped_is_no_outage() {
    let session = run(RAFT, "at 1s crash n1\nat 3s stop-traffic c\nat 4s restart n1\nend 6s");
    assert_says(&report(&session, 2), "no traffic");
}

#[test]
fn a_short_window_still_counts_its_requests() {
    let session = run(SMALL_MACHINE, "at 2s change-traffic c: 50/s\nat 2500ms crash n1\nend 3s");
    let completed = count(&events(&session, seconds(2), Time(2_500_000)), &["completed"]);
    assert_says(&report(&session, 0), &format!("next 500 ms, {completed} requests completed"));
}

#[test]
fn a_fault_that_prevents_the_first_election_is_an_outage() {
    for fault in ["crash n1 n2", "crash n1 n2 n3", "partition n1\nat 1ms partition n2"] {
        let session = run(RAFT, &format!("at 1ms {fault}\nend 2001ms"));
        assert_says(&report(&session, 0), "no leader for 2 s");
    }
    let sharded = run(SHARDS, "at 1ms crash n1 n2\nend 2s");
    assert_says(&report(&sharded, 0), "Shards 0 and 1 have had no leader");
    assert_eq!(report(&run(RAFT, "at 1ms crash n1\nend 2s"), 0).outage, None);
}

#[test]
fn a_crash_reports_the_commit_that_its_restart_finds_missing() {
    let session = run(
        "disk sync 200ms\ndatabase read-committed, x = 100\nbug early-commit\n",
        "t1: write x = 70\nt1: commit\nat 2100ms crash n1\nat 2600ms restart n1\nend 4s",
    );
    assert_says(&report(&session, 0), "1 acknowledged write was lost");
    assert_says(&report(&session, 1), "lost to an earlier fault");
}

#[test]
fn a_p99_names_its_period() {
    let session = run(SMALL_MACHINE, "at 3s change-traffic c: 41/s\nat 6s crash n1\nend 7s");
    assert_says(&report(&session, 0), "s before 6.00 s)");
}

#[test]
fn a_cure_gets_credit_only_for_a_recovery_that_follows_it() {
    let hints = run(include_str!("../../../../../static/scenarios/quorum/quorum-hints.lab"), "");
    assert_says(&report(&hints, 1), "p99 fell");
    let lease = run(include_str!("../../../../../static/scenarios/raft/reads-lease.lab"), "");
    assert_says(&report(&lease, 2), "n1 came back as a follower");
}

#[test]
fn a_count_that_clusters_share_names_them() {
    let session =
        run(include_str!("../../../../../static/scenarios/raft/load-closed-loop.lab"), "");
    assert_says(&report(&session, 1), "open and closed alike: ");
}

#[test]
fn a_transfer_that_commits_on_a_retry_is_no_failed_request() {
    let session =
        run(include_str!("../../../../../static/scenarios/commit/commit-in-doubt.lab"), "");
    let transfer = reports(&session, Voice::Narrator).pop().unwrap();
    assert_eq!(transfer.title, "Transfer requested: 30 from account 1 to 2");
    assert_says(&transfer, "1 attempt failed, but 1 transfer committed");
}

#[test]
fn a_leader_is_not_cut_off_from_itself() {
    let title = report(&run(RAFT, "at 2s partition leader | n1 n2 n3\nend 3s"), 0).title;
    assert_eq!(["n1", "n2", "n3"].map(|node| title.matches(node).count()), [1; 3], "{title}");
}

#[test]
fn only_a_read_of_concurrent_values_mentions_siblings() {
    let session =
        run(include_str!("../../../../../static/scenarios/quorum/quorum-siblings.lab"), "");
    let mut reads = reports(&session, Voice::Narrator);
    reads.retain(|read| read.sentence.contains("siblings"));
    assert_eq!(Vec::from_iter(reads.iter().map(|read| read.at)), [seconds(8)]);
}
