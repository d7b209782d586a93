//! The view model that shows reads, votes and entries in detail.

use crate::LABS;
use shardlab_base::Time;
use shardlab_lab_raft::view::closeup::*;
use shardlab_runtime::session::Session;

fn group_at(millis: u64, script: &str) -> GroupCloseup {
    let text = format!(
        "network latency 10ms\nraft 3 nodes, no check-quorum, timeout 100ms\n\
         at 50ms campaign n1\nat 200ms c1: put x 1\n{script}\nend 3s"
    );
    let mut session = Session::open(LABS, text.as_str());
    session.run_to_end();
    session.seek(Time(millis * 1_000));
    group(&session, 0, &Vec::from_iter(1..=8), Topic::Log)
}

#[test]
fn a_read_waits_for_its_heartbeat_round() {
    for (millis, is_waiting) in [(515, true), (535, false)] {
        let group = group_at(millis, "at 500ms c1: get x");
        let leader = group.replicas.values().next().unwrap();
        assert_eq!(leader.entries[&2].label, "x = 1");
        assert_eq!(leader.read.as_ref().unwrap().is_waiting, is_waiting);
    }
}

#[test]
fn a_read_is_stale_only_once_it_has_returned() {
    let script = "bug local-read\nat 400ms partition n1 c1 | n2 n3 c2\n\
                  at 1s c2: put x 2\nat 2s c1: get x";
    for (millis, is_stale) in [(2_005, false), (2_100, true)] {
        let group = group_at(millis, script);
        assert_eq!(group.requests.values().any(|request| request.is_stale), is_stale);
        assert_eq!(group.lost_entry, None);
    }
}

#[test]
fn an_entry_is_in_memory_until_its_sync_completes() {
    for (millis, is_synced) in [(520, false), (600, true)] {
        let group = group_at(millis, "at 400ms disk sync 50ms\nat 500ms c1: put x 2");
        let leader = group.replicas.values().next().unwrap();
        assert_eq!(leader.entries[&3].is_synced, is_synced);
    }
}

#[test]
fn a_leader_keeps_the_votes_that_it_received() {
    let group = group_at(500, "");
    assert_eq!(group.replicas.values().next().unwrap().received_votes.len(), 2);
}

#[test]
fn an_erased_entry_is_remembered() {
    let script = "at 400ms partition n1 c1 | n2 n3\nat 410ms c1: put x 2\nat 2s heal";
    let group = group_at(2_900, script);
    assert_eq!(group.replicas.values().next().unwrap().erased_entries[&3], "x = 2");
}

#[test]
fn only_a_command_changes_the_members() {
    let changes = |line: &str| {
        changes_members(&Session::open(LABS, format!("raft 3 nodes\n{line}\nend 2s").as_str()))
    };
    assert!(changes("at 1s members n1 n2"));
    assert!(!changes("# no members join here"));
}
