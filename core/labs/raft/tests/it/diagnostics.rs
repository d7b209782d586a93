//! Invalid scenarios produce diagnostics instead of panics.
//!
//! `c1` is a client, `members` sets the Raft membership, and `nemesis` injects random faults.
//! `expect agreement` checks all of Raft's safety invariants.

use shardlab_runtime::session::Session;

use crate::LABS;

/// Runs the scenario to completion despite errors, and returns its first diagnostic as
/// `line: message`, or an empty string if there is none.
fn first_diagnostic(text: &str) -> String {
    let mut session = Session::open(LABS, text);
    while !session.compute(/* max_events */ 100_000) {}
    let first = session.diagnostics().into_iter().next();
    first.map_or_default(|diagnostic| format!("{}: {}", diagnostic.line, diagnostic.message))
}

/// The first diagnostic or, failing that, the first warning about the run, such as an incomplete
/// command. Returns an empty string if there is neither.
fn first_warning(text: &str) -> String {
    let session = shardlab_testkit::run(LABS, text);
    let first = session.diagnostics().into_iter().chain(session.runtime_warnings()).next();
    first.map_or_default(|warning| warning.message)
}

#[test]
fn invalid_scenarios_are_diagnosed() {
    let cases = [
        ("raft 0 nodes", "1: a Raft cluster must have 1 to 25 nodes"),
        ("raft 101 nodes", "1: a Raft cluster must have 1 to 25 nodes"),
        ("raft 3 nodes, lease 900ms", "1: unsafe configuration: the lease"),
        ("raft 3 nodes, election 0ms..0ms", "1: invalid Raft configuration: the election"),
        ("raft 3 nodes, chunk 0B", "1: expected a snapshot chunk size of at least 1B"),
        ("raft 3 nodes, batch 0B", "1: expected an append size limit of at least 1B"),
        ("raft 3 nodes, heartbeat 1s", "1: invalid Raft configuration: the heartbeat"),
        (
            "raft 3 nodes, no check-quorum, reads lease",
            "1: invalid Raft configuration: a lease requires",
        ),
        ("raft 3 nodes\nat 1s members", "2: expected node names"),
        ("raft 3 nodes\nat 1s members n1 n2 n3, learners n3", "2: `n3` cannot be both"),
        ("raft 3 nodes\nat 1s members n9", "2: unknown name `n9`"),
        ("raft 3 nodes\nat 1s leave n1\nat 2s leave n3 n2", "3: cannot remove the last voter"),
        ("raft 3 nodes\nc1: get x by magic", "2: unknown read mode `magic`"),
        ("raft 3 nodes\nnemesis love", "2: unknown fault `love`"),
        (
            "raft 3 nodes\nnemesis crash, from 9s, until 2s",
            "2: `until` (2s) must be later than `from` (9s)",
        ),
    ];
    for (text, expected) in cases {
        let found = first_diagnostic(text);
        assert!(found.starts_with(expected), "{text:?}: {found:?}");
    }
}

#[test]
fn edge_case_scenarios_run() {
    for text in [
        "raft 1 nodes\nc1: put x 1\nat 5s c1: get x\nexpect linearizable\nexpect agreement",
        "raft 2 nodes\nat 1s crash n2\nat 2s c1: put x 1\nat 4s restart n2\nat 8s c1: get x\n\
         at 8500ms c1: put x 2\nat 9s c1: get x\nexpect linearizable\nexpect agreement",
        "raft 25 nodes\nc1: put x 1\nat 5s c1: get x\nexpect linearizable\nexpect agreement",
        "raft 3 nodes\nat 1s leave n1 n2\nat 5s c1: put x 1\nexpect agreement",
        "raft 3 nodes\nat 1s members n1\nat 3s members n2\nat 5s members n3\nexpect agreement",
        "raft 3 nodes\nat 1s wipe n1\nat 2s restart n1\nat 3s corrupt n2\nat 4s restart n2",
    ] {
        assert_eq!(first_diagnostic(text), "", "{text}");
        let mut session = Session::open(LABS, text);
        while !session.compute(/* max_events */ 100_000) {}
        for verdict in session.verdicts() {
            assert_eq!(verdict.holds, Some(true), "{text}: {}", verdict.reason);
        }
    }
}

#[test]
fn members_adds_back_a_node_that_left() {
    // At least one of the two is a follower, which never learns of its removal.
    for node in ["n2", "n3"] {
        let text = format!("raft 3 nodes\nat 1s leave {node}\nat 3s members n1 n2 n3\nend 6s");
        let mut session = Session::open(LABS, &text);
        while !session.compute(/* max_events */ 100_000) {}
        session.seek(session.end());
        for replica in shardlab_lab_raft::view::view_model::replicas(&session) {
            assert_eq!(replica.voters.len(), 3, "{text}");
        }
    }
}

#[test]
fn last_voter_cannot_leave() {
    let mut session = Session::open(
        LABS,
        "raft 3 nodes\nat 1s leave n1 n2 n3\nat 5s c1: put x 1\nexpect agreement",
    );
    while !session.compute(/* max_events */ 100_000) {}
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
    session.seek(session.end());
    let voter_counts: Vec<usize> = shardlab_lab_raft::view::view_model::replicas(&session)
        .iter()
        .map(|replica| replica.voters.len())
        .collect();
    assert!(voter_counts.contains(&1) && !voter_counts.contains(&0), "{voter_counts:?}");
    assert!(
        shardlab_lab_raft::view::view_model::replicas(&session)
            .into_iter()
            .any(|replica| replica.is_leader())
    );
}

#[test]
fn transfer_does_not_displace_pending_membership_change() {
    // Both commands arrive before the first election.
    let text = "raft 5 nodes\nat 10ms members n1 n2 n3\nat 20ms transfer leader to n2\nend 6s";
    let mut session = shardlab_testkit::run(LABS, text);
    session.seek(session.end());
    assert_eq!(shardlab_lab_raft::view::view_model::replicas(&session)[1].voters.len(), 3);
}

#[test]
fn leave_is_repeated_after_its_entry_is_overwritten() {
    let text = "raft 3 nodes\nat 500ms transfer leader to n1\nat 1s partition n1 | n2 n3\n\
                at 1010ms leave n1\nat 2s heal\nend 6s";
    assert_eq!(first_warning(text), "");
}

#[test]
fn join_stays_complete_after_demotion() {
    let text = "raft 3 nodes\nat 1s join n4\nat 2s members n1 n2 n3, learners n4\nend 6s";
    assert_eq!(first_warning(text), "");
}

#[test]
fn leave_is_judged_by_disks_when_all_replicas_are_down() {
    let too_late = first_warning("raft 3 nodes\nat 1s crash n1 n2 n3\nat 2s leave n3\nend 3s");
    assert!(too_late.ends_with("n3: the node is down"), "{too_late}");
    assert_eq!(first_warning("raft 3 nodes\nat 1s leave n3\nat 2s crash n1 n2 n3\nend 3s"), "");
}
