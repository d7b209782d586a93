//! Behaviour that involves more than one lab (a simulated system, such as `ring` or `raft`).

use shardlab::LABS;
use shardlab::labs::quorum::view::inspect::{
    hints, key_replicas, merkle_diffs, most_divergent_key,
};
use shardlab::scenario::parse;
use shardlab::session::Session;
use shardlab_testkit::{assert_holds, open, run_headless};

#[test]
fn commands_of_another_lab_are_rejected() {
    for (command, message) in [
        ("c1: cas x 1 2", "this command requires a consensus cluster"),
        ("at 1s transfer leader to n2", "this command requires a `raft` cluster"),
        ("at 1s learner n4", "this command requires a `raft` cluster"),
        ("at 1s edit n1 -> n2 term 9", "this command requires a `raft` cluster"),
    ] {
        let mut session = Session::open(LABS, &format!("ring 3 nodes\n{command}"));
        session.run_to_end();
        let first = &session.diagnostics()[0];
        assert!(first.line == 2 && first.message.starts_with(message), "{first:?}");
    }
}

/// `explain` is a command of the placement lab, but `layered` declares a cluster of the ring lab.
#[test]
fn explain_reaches_the_clusters_of_both_labs() {
    let text = "layered a: 4 nodes, user hash 4\nplace b: layered, 4 nodes, user hash 4\n\
                at 1s explain user = 17\nend 2s";
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    let metrics = session.final_metrics();
    assert_eq!(metrics.iter().filter(|metric| metric.keyword == "touched").count(), 2);
}

#[test]
fn transaction_step_on_a_ring_is_rejected() {
    let text = "ring 3 nodes\nt1: commit";
    let diagnostics = parse(LABS, text).diagnostics;
    let [diagnostic] = &diagnostics[..] else { panic!("{diagnostics:?}") };
    assert_eq!(text[diagnostic.start as usize..diagnostic.end as usize].trim_end(), "t1: commit");
    assert!(diagnostic.message.contains("requires a `database`"), "{diagnostic:?}");
}

#[test]
fn quorum_views_of_a_ring_are_empty() {
    // `cluster_nodes` takes a cluster index; the ring is the only cluster.
    let ring = open(LABS, "ring 3 nodes\n");
    assert_eq!(
        (merkle_diffs(ring.cluster_nodes(0)), key_replicas(ring.cluster_nodes(0), "x")),
        (None, None)
    );
    assert_eq!(
        (most_divergent_key(ring.cluster_nodes(0)), hints(ring.cluster_nodes(0)).len()),
        (None, 0)
    );
}

/// The leader compacts several times during one snapshot transfer. The wiped replica must catch up
/// before the next crash.
#[test]
fn a_wiped_replica_catches_up_while_writes_go_on() {
    for store in ["raft 3 nodes", "shards 3 machines, 1 group, 1 shard"] {
        assert_holds(&run_headless(
            LABS,
            &format!(
                "network latency 20ms\n{store}, snapshot every 20kB\nload 1000 keys, values 1kB\n\
             traffic c: 100/s, 100% put, values 1kB, keys uniform of 1000, 30 clients\n\
             at 2s wipe n3\nat 3s restart n3\nat 12s crash n1\nend 20s\nexpect linearizable\nexpect available > 95%"
            ),
        ));
    }
}

#[test]
fn an_invariant_of_another_lab_suggests_the_declared_labs_equivalent() {
    let diagnostics =
        Session::open(LABS, "transfers 3 shards\nexpect serializable\n").diagnostics();
    assert!(
        diagnostics[0].message.ends_with("did you mean `serializable-transfers`?"),
        "{diagnostics:?}"
    );
}
