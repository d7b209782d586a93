//! View models, editor suggestions and resource metrics of a session.
//!
//! A session is one simulated run of a scenario, and its `snapshot` is the state at the playback
//! position. A *badge* is a fault label shown on a node. A *verdict* is the outcome of an `expect`
//! statement. `Time` is in microseconds.
//!
//! `SCENARIO` is a three-node hash ring under client traffic.

use super::*;
use shardlab::LABS;

#[test]
fn partition_markers_name_both_sides() {
    let partitions = "at 4s partition n1\nat 4.1s partition n1 n2 | n3\nat 4.2s partition n1 -> n3\nat 4.3s heal\n";
    // Take the last four markers of the timeline's fault lane, newest first.
    let markers = run_to_end(&format!("{SCENARIO}{partitions}")).lanes().faults;
    let texts: Vec<&str> = markers.iter().rev().take(4).map(|marker| &*marker.text).collect();
    let expected =
        ["isolated: n1", "partition: n1 n2 | n3", "one-way partition: n1 cannot reach n3"];
    assert_eq!(texts[1..].iter().rev().copied().collect::<Vec<_>>(), expected);
    assert_eq!(texts[0], "network healed");
}

#[test]
fn end_of_message_loss_is_marked_as_a_recovery() {
    let markers = run_to_end("ring 3 nodes\nat 1s lose 1%\nat 2s lose 0%\n").lanes().faults;
    let recoveries: Vec<bool> = markers.iter().map(|marker| marker.is_recovery).collect();
    assert_eq!(recoveries, [false, true]);
}

#[test]
fn negated_expectation_gives_no_expected_range() {
    let range = |expectation: &str| {
        let session = Session::open(LABS, &format!("ring 3 nodes\nexpect {expectation}\n"));
        session.expected_duration_range("p99", /* subject */ None)
    };
    assert!(range("p99 < 5ms").is_some() && range("not p99 < 5ms").is_none());
}

#[test]
fn fault_badges_appear_and_clear() {
    // `lie 40ms` makes fsync return 40 ms before the data is durable. `none` resets a setting.
    let text = "seed 3\nend 6s\nraft 3 nodes\nload 20 keys \"k:{n}\", values 1kB
traffic c: 50/s, 100% put, values 1kB\ndisk n2 size 30kB\ndisk n3 lie 40ms
at 1s node n3 slow 10x\nat 3s node n3 slow none\nat 3s disk n3 lie none\nat 4s disk n2 size none\nat 4s restart n2\n";
    let mut session = run_to_end(text);
    let mut badges = |micros| {
        session.seek(Time(micros));
        let nodes = session.snapshot().nodes;
        nodes
            .into_iter()
            .filter(|node| !node.faults.is_empty())
            .map(|node| (node.name.clone(), node.fault_labels()))
            .collect::<Vec<_>>()
    };
    let node_badges = |name: &str, badges: &[&str]| {
        (name.into(), badges.iter().map(|badge| (*badge).into()).collect())
    };
    assert_eq!(badges(100_000), [node_badges("n3", &["fsync lies"])]);
    assert_eq!(
        badges(2_900_000),
        [node_badges("n2", &["disk full"]), node_badges("n3", &["fsync lies", "slow 10×"])]
    );
    assert_eq!(badges(5_000_000), []);
}

#[test]
fn slow_link_badge_clears_on_reset() {
    // `slow` multiplies the latency of a node's links, or of all links if it names no node.
    let text = "end 4s\nring 3 nodes\nat 1s slow n3 10x\nat 2s slow n3 none\nat 3s slow n2 2.5x\nat 3.5s slow 1x\n";
    let mut session = run_to_end(text);
    let mut badges = |micros| {
        session.seek(Time(micros));
        let badges: Vec<_> =
            session.snapshot().nodes.into_iter().map(|node| node.fault_labels()).collect();
        badges.concat()
    };
    assert_eq!(badges(1_500_000), ["links slow 10×"]);
    assert!(badges(2_500_000).is_empty());
    assert_eq!(badges(3_200_000), ["links slow 2.50×"]);
    assert!(badges(3_800_000).is_empty());
}

#[test]
fn statement_inserted_at_end_extends_run() {
    let text = "end 2s\nraft 3 nodes\nexpect agreement\n";
    let mut session = run_to_end(text);
    session.seek(session.end());
    session.insert_statement("slow n3 10x");
    // The run is extended by 5 s, so that the effect of the new statement can be seen.
    assert_eq!(session.end(), Time(7_000_000));
    assert!(session.text().starts_with("end      7s\n"), "{}", session.text());
    assert_eq!(session.diagnostics(), []);
    session.undo();
    assert_eq!(session.text(), text);
    // `place` only computes key ownership. Changes apply instantly and need no extra time.
    let mut placement_session = run_to_end("end 2s\nplace ring, 4 nodes\nload 100 keys\n");
    placement_session.seek(placement_session.end());
    placement_session.insert_statement("join n5");
    assert_eq!(placement_session.end(), Time(2_000_000));
}

#[test]
fn suggested_expectations_hold() {
    for text in
        ["ring 3 nodes", "raft 3 nodes", "place a: jump, 4 nodes", "ids ulid, 2 nodes, 50/s each"]
    {
        let text = format!("end 1s\n{text}\nload 300 keys\ntraffic c: 50/s\n");
        let expectation = Session::open(LABS, &text)
            .scenario()
            .suggested_expectation()
            .expect("scenario should have a cluster");
        let session = run_to_end(&format!("{text}{expectation}\n"));
        let verdicts = session.verdicts();
        assert_eq!(verdicts.len(), 1, "{expectation}: {:?}", session.diagnostics());
        assert_eq!(verdicts[0].holds, Some(true), "{expectation}: {verdicts:?}");
    }
    assert_eq!(Session::open(LABS, "title nothing").scenario().suggested_expectation(), None);
}

#[test]
fn read_mode_completions_are_per_lab() {
    let completions = |text: &str| -> Vec<String> {
        let candidates = shardlab::scenario::complete(LABS, text, text.len() as u32);
        candidates.into_iter().map(|item| item.word).collect()
    };
    let offers =
        |text: &str, word: &str| completions(text).iter().any(|candidate| candidate == word);
    assert!(offers("raft 3 nodes, reads ", "index") && !offers("raft 3 nodes, reads ", "QUORUM"));
    // `index` is Raft's ReadIndex mode, and `QUORUM` is a level of the quorum store. A client's
    // `get … by <mode>` may go to either cluster, so it is offered the modes of both.
    let mode_prefix = "raft a: 3 nodes\nquorum b: 3 nodes\nc1: get x by ";
    assert!(offers(mode_prefix, "index") && offers(mode_prefix, "QUORUM"));
}

#[test]
fn disks_and_nics_have_separate_queues() {
    let verdicts_with = |hardware_settings: &str, expectations: &str| {
        let text = format!(
            "raft 3 nodes\n{hardware_settings}traffic c: 200/s, 100% put, 20 clients\nend 3s\n{expectations}"
        );
        let session = run_to_end(&text);
        assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
        session.verdicts()
    };
    let expectations = "expect disk queue > 3\nexpect disk-queue(n1) > 0\nexpect nic queue > 3\n";
    // `single` disables group commit, so every write queues for its own fsync.
    let throttled =
        verdicts_with("disk sync 40ms, single\nnode n1 n2 n3 nic 20kB/s\n", expectations);
    assert!(throttled.iter().all(|verdict| verdict.holds == Some(true)), "{throttled:?}");
    let unthrottled = verdicts_with("", expectations);
    // The third expectation, on the NIC queue, cannot hold without a rate limit.
    assert_eq!(unthrottled[2].holds, Some(false));
    assert!(
        unthrottled[2].reason.contains("no network card has a rate limit"),
        "{}",
        unthrottled[2].reason
    );
}

#[test]
fn ring_read_costs_two_messages_under_load() {
    let text = "seed 1\nend 1s\nnetwork latency 1ms\nring a: 1 nodes\n\
                traffic c: 20000/s, 100% get, keys uniform of 5, 4 clients\n";
    let session = run_to_end(text);
    let metrics = session.final_metrics();
    // Metric values are in millionths.
    let per_read =
        metrics.iter().find(|metric| metric.name == "messages-per-read").map(|metric| metric.value);
    assert!(
        per_read.is_some_and(|per_read| (1_990_000..2_020_000).contains(&per_read)),
        "{per_read:?}"
    );
}

#[test]
fn commands_are_offered_only_directly_after_a_timing_clause() {
    let offers_command = |text: &str| {
        let candidates = shardlab::scenario::complete(LABS, text, text.len() as u32);
        candidates.iter().any(|candidate| candidate.word == "heal")
    };
    assert!(offers_command("every 1s from 2s he") && offers_command("when crashed from 2s he"));
    assert!(!offers_command("every 1s crash n1 he"));
}

#[test]
fn continued_free_text_is_not_highlighted_as_a_comment() {
    let highlights = shardlab::scenario::highlight(LABS, "summary Bug #1\n  and #2\n# why\n");
    assert_eq!(highlights.iter().filter(|part| part.class == "token-comment").count(), 1);
}
