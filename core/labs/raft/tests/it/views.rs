//! View models of Raft replicas and the timeline, checked against real runs.
//!
//! A `Session` simulates the whole run with `compute`; `seek` then moves the playback position that
//! most views describe. `lanes` returns the timeline's markers. `Time` is in microseconds.

use shardlab_lab_raft::view::view_model::{clients, entry_history, replicas};
use shardlab_runtime::session::{Session, Time};

use crate::LABS;

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert_eq!(session.diagnostics(), []);
    while !session.compute(/* max_events */ 1_000) {}
    session
}

const CRASH_SCENARIO: &str = "\
seed 7
end 4s
raft 5 nodes
at 1s c1: put x 1
at 2s caption \"two nodes crash\"
at 2s crash n1 n2
at 3s restart n1 n2
when leader caption \"a leader is elected\"
";

#[test]
fn entry_history_covers_proposal_to_apply() {
    let mut session = run_to_end(CRASH_SCENARIO);
    session.seek(Time(1_900_000));
    let replica_views = replicas(&session);
    let leader = replica_views
        .iter()
        .find(|replica| replica.is_leader())
        .expect("a leader should be elected");
    let entry = leader
        .entries
        .iter()
        .find(|entry| entry.text == "put x 1")
        .expect("the write should be in the log");
    let cluster = 0;
    let steps = entry_history(&session, cluster, entry.index, entry.term);
    let position = |prefix: &str| steps.iter().position(|step| step.text.starts_with(prefix));
    let proposed = position("proposes the entry").expect("missing proposal step");
    let committed = position("commits the entry").expect("missing commit step");
    assert_eq!(proposed, 0);
    assert_eq!(steps[proposed].node, leader.id);
    let acks = steps[..committed]
        .iter()
        .filter(|step| step.text.starts_with("receives an acknowledgement"));
    // Two acknowledgements plus the leader are exactly a majority of five.
    assert_eq!(acks.count(), 2);
    let applied = steps.iter().filter(|step| step.text == "applies the entry").count();
    assert_eq!(applied, 5);
    assert_eq!(entry_history(&session, cluster, entry.index, entry.term + 1), []);
}

#[test]
fn stale_read_explanation_names_missed_write() {
    // A read `by local` uses one replica's state without checking that it is current.
    let text = "seed 3\nend 3s\nraft 3 nodes\nat 500ms c1: put x 1\nat 1s partition n1 | n2 n3\n\
                at 1100ms c1: put x 2\nevery 20ms from 2s until 2300ms c2: get x by local\n\
                every 20ms from 2s until 2300ms c3: get x by local\n\
                every 20ms from 2s until 2300ms c4: get x by local\n";
    let session = run_to_end(text);
    let replies = session.events(0, session.event_count());
    let replies = replies.iter().filter(|event| event.kind == "completed");
    let (mut stale, mut not_stale) = (0, 0);
    for reply in replies {
        let steps = session.explain_event(reply.seq);
        match reply.text.as_str() {
            "x = 1" if reply.at > Time(2_000_000) => {
                stale += 1;
                assert!(steps.iter().any(|step| step.text.contains("acknowledgement of x = 2")));
                assert!(steps.last().is_some_and(|step| step.at >= reply.at));
            }
            _ => {
                not_stale += 1;
                assert_eq!(steps, []);
            }
        }
    }
    assert!(stale > 0 && not_stale > 0, "{stale} stale, {not_stale} fresh");
}

#[test]
fn leader_terms_are_ordered_and_end_when_leader_crashes() {
    let mut session = run_to_end(CRASH_SCENARIO);
    let terms = session.lanes().terms;
    assert!(!terms.is_empty());
    for pair in terms.windows(2) {
        assert!(pair[0].term < pair[1].term && pair[0].from < pair[1].from, "{terms:?}");
    }
    let leader = terms[0].leader_name.clone();
    session.seek(Time(1_500_000));
    session.insert_statement(&format!("crash {leader}"));
    while !session.compute(/* max_events */ 1_000) {}
    let after = session.lanes().terms;
    assert_eq!(after[0].until, Some(Time(1_500_000)));
    assert!(after.len() > 1 && after[1].leader_name != leader, "{after:?}");
    session.undo();
    while !session.compute(/* max_events */ 1_000) {}
    assert_eq!(session.lanes().terms, terms);
}

#[test]
fn timeline_marks_leadership_changes() {
    let session = run_to_end(
        "seed 4\nend 3s\nraft 3 nodes\nat 1s transfer leader to n3\nat 2s partition n3 | n1 n2\n",
    );
    let lanes = session.lanes();
    let marker_texts: Vec<&str> =
        lanes.protocol_events.iter().map(|marker| marker.text.as_str()).collect();
    // Every marker begins with the name of its node, such as `n1`.
    assert!(marker_texts.iter().all(|text| text.starts_with('n')), "{marker_texts:?}");
    assert!(
        marker_texts.iter().any(|text| text.contains(" becomes leader in term 1")),
        "{marker_texts:?}"
    );
    assert!(
        marker_texts.iter().any(|text| text.ends_with("transfers leadership to n3")),
        "{marker_texts:?}"
    );
    assert!(
        marker_texts.iter().any(|text| text.starts_with("n3 steps down: becomes follower")),
        "{marker_texts:?}"
    );
    // Starting as a follower gets no marker.
    assert!(
        !marker_texts.iter().any(|text| text.contains("becomes follower in term 0")),
        "{marker_texts:?}"
    );
}

#[test]
fn client_history_stops_at_playback_position() {
    let mut session =
        run_to_end("seed 4\nend 3s\nraft 3 nodes\nat 1s c1: put x 1\nat 2s c1: get x\n");
    session.seek(Time(1_500_000));
    let client = clients(&session)[0].id;
    // The log lists the newest event first.
    let max_lines = 9;
    assert_eq!(
        session.client_log(client, max_lines).len(),
        2,
        "expected one request and its reply"
    );
    session.seek(Time(3_000_000));
    let log_lines = session.client_log(client, max_lines).into_iter().map(|event| event.text);
    let log_lines: Vec<String> = log_lines.collect();
    assert!(
        log_lines.len() == 4 && log_lines[0] == "x = 1" && log_lines[3].contains("put x"),
        "{log_lines:?}"
    );
}

#[test]
fn series_extend_through_idle_time() {
    let session = run_to_end("seed 4\nend 3s\nraft 3 nodes\nat 1s c1: put x 1\n");
    // The two committed entries are the leader's no-op and the put.
    for (name, final_value) in [("elections", 1.0), ("committed", 2.0), ("throughput", 0.0)] {
        let series = session.series(name).unwrap_or_default();
        let until = series.bucket_width.0 * series.values.len() as u64;
        assert!(until + series.bucket_width.0 > 3_000_000, "{name} ends at {until}");
        assert_eq!(series.values.last(), Some(&final_value), "{name}");
    }
}

#[test]
fn discarding_a_future_statement_removes_its_continuation_lines() {
    let past = "end 3s\nraft 5 nodes\nat 1s crash n1\n";
    let mut session = run_to_end(&format!("{past}at 2s crash n2\n  n3\n"));
    session.seek(Time(1_500_000));
    session.discard_future_statements();
    assert_eq!(session.text(), past);
}

#[test]
fn discarding_future_statements_keeps_past_ones_and_is_undoable() {
    let mut session = run_to_end(CRASH_SCENARIO);
    session.seek(Time(2_000_000));
    let before = String::from(session.text());
    session.discard_future_statements();
    let text = session.text();
    assert!(text.contains("crash n1 n2") && text.contains("when leader"), "{text}");
    assert!(!text.contains("restart"), "{text}");
    assert_eq!(session.now(), Time(2_000_000));
    session.undo();
    assert_eq!(session.text(), before);
}

#[test]
fn autocomplete_suggests_raft_keywords() {
    let completions = |line: &str| -> Vec<String> {
        let text = format!("raft a: 3 nodes\n{line}");
        let items = Session::open(LABS, "").complete(&text, text.len() as u32);
        items.into_iter().map(|item| item.word).collect()
    };
    assert!(completions("raft b: 3 nodes, ").contains(&"election".into()));
    assert!(completions("raft b: 3 nodes, reads ").contains(&"lease".into()));
    assert_eq!(completions("raft b: 3 nodes, no pre"), ["pre-vote"]);
    assert_eq!(completions("at 1s c1: get x by sess"), ["session"]);
    assert!(completions("bug vote").iter().all(|word| word.starts_with("vote")));
}

#[test]
fn series_match_final_metrics() {
    let session = run_to_end(CRASH_SCENARIO);
    let series_values = |name: &str| session.series(name).map_or_default(|series| series.values);
    let committed = series_values("committed");
    assert!(committed.windows(2).all(|pair| pair[0] <= pair[1]));
    let metrics = session.final_metrics();
    let metric_value = |name: &str| {
        let metric = metrics.iter().find(|item| item.name == name);
        // Metric values are in millionths.
        metric.map_or(0.0, |item| item.value as f64 / 1e6)
    };
    assert_eq!(committed.last().copied(), Some(metric_value("committed")));
    assert_eq!(series_values("elections").last().copied(), Some(metric_value("elections")));
    // The `log` metric is the peak log length on any node.
    assert_eq!(series_values("log").into_iter().fold(0.0, f64::max), metric_value("log"));
}

#[test]
fn completed_leadership_transfer_is_not_replayed() {
    // Every replica receives the transfer command. A follower that kept it would run it again on
    // being elected after the partition. Each seed should have that one election and no transfer.
    let text = "end 4s\nraft 3 nodes\nat 500ms transfer leader to n1\nat 2s partition n1 | n2 n3\n";
    let (mut elections_won, mut transfers) = (0, 0);
    for seed in ["1", "2", "3", "4", "5", "6", "7", "8"] {
        let session = run_to_end(&["seed ", seed, "\n", text].concat());
        let events = session.events(0, session.event_count());
        for event in events.iter().filter(|event| event.at > Time(2_000_000)) {
            elections_won += u32::from(event.text.starts_with("becomes leader"));
            transfers += u32::from(event.text.starts_with("transfers leadership"));
        }
    }
    assert_eq!((elections_won, transfers), (8, 0));
}

#[test]
fn wiped_replica_is_excluded_until_readmitted() {
    // `campaign` starts an election. `wipe` erases n3's disk, so after restarting, n3 may neither
    // vote nor count toward a quorum until the group readmits it.
    let text = "seed 2\nend 6s\nnetwork latency 1ms\nraft 3 nodes\nat 100ms campaign n1\n\
                at 1s c1: put x 1\nat 2s wipe n3\nat 3s restart n3\n";
    let mut session = run_to_end(text);
    let excluded_count = |session: &mut Session, at_micros: u64| {
        session.seek(Time(at_micros));
        replicas(session).iter().filter(|replica| replica.awaits_readmission).count()
    };
    assert_eq!(excluded_count(&mut session, 1_900_000), 0);
    assert_eq!(excluded_count(&mut session, 3_002_000), 1);
    assert_eq!(excluded_count(&mut session, 5_900_000), 0);
    let events = session.events(0, session.event_count());
    assert!(events.iter().any(|event| event.kind == "disk-lost" && event.node_name == "n3"));
}

#[test]
fn key_counts_exclude_deleted_keys() {
    // n1 applies the delete, whereas n3 restores its tombstone from a snapshot.
    let mut session = run_to_end(
        "raft 3 nodes\nat 1s c1: put x 1\nat 1.5s c1: put y 1\nat 2s c1: delete x\n\
         at 3s snapshot n3\nat 4s crash n3\nat 5s restart n3\nend 7s\n\
         expect keys(n1) = 1\nexpect keys(n3) = 1",
    );
    for verdict in session.verdicts() {
        assert_eq!(verdict.holds, Some(true), "{}", verdict.reason);
    }
    session.seek(session.end());
    let counts: Vec<u64> = replicas(&session).iter().map(|replica| replica.key_count).collect();
    assert_eq!(counts, [1, 1, 1]);
}

#[test]
fn read_of_deleted_key_is_not_explained_as_stale() {
    let session =
        run_to_end("raft 3 nodes\nat 1s c1: put x 1\nat 2s c1: delete x\nat 3s c1: get x\nend 4s");
    for event in session.events(0, session.event_count()) {
        assert_eq!(session.explain_event(event.seq), []);
    }
}

#[test]
fn entry_history_credits_commit_to_later_leader() {
    // The followers receive entry 2, but its leader crashes before they acknowledge it.
    let mut session = run_to_end(
        "network latency 10ms\nraft 3 nodes\nat 10ms campaign n1\nat 1s learner n4\n\
         when members crash n1\nend 3s",
    );
    let (cluster, index, term) = (0, 2, 1);
    session.seek(Time(3_000_000));
    let steps = entry_history(&session, cluster, index, term);
    let commit = steps.iter().find(|step| step.text.starts_with("commits the entry"));
    assert_ne!(commit.expect("missing commit step").node_name, "n1");
}
