//! Name resolution for nodes, groups, racks and regions, including nodes that join later.
//!
//! Groups, racks and regions are all named sets of nodes; `n1` is a server and `c1` a client.
//! Two scenarios are shown to be equivalent by comparing the hashes of their traces.

use super::*;
use shardlab::LABS;

#[test]
fn racks_and_regions_expand_to_nodes() {
    let text = "end 3s\nring 4 nodes\nregion eu: n1 n2\nrack far: n2 n3\nat 1s crash eu\nat 2s pause far\n";
    let session = run_to_end(text);
    assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
    let events = session.events(/* from */ 0, session.event_count());
    let nodes_with_event = |prefix: &str| -> Vec<String> {
        let matching = events.iter().filter(|event| event.text.starts_with(prefix));
        matching.map(|event| event.node_name.clone()).collect()
    };
    assert_eq!(nodes_with_event("crashes"), ["n1", "n2"]);
    // n2 is in the rack `far` too, but it has already crashed and so cannot pause.
    assert_eq!(nodes_with_event("pauses"), ["n3"], "{:?}", nodes_with_event("pauses"));
    // If a node and a region have the same name, the name refers to the node.
    let name_collision = run_to_end("end 2s\nring 4 nodes\nregion n3: n1 n2\nat 1s crash n3\n");
    let events = name_collision.events(/* from */ 0, name_collision.event_count());
    let crashed: Vec<_> = events.iter().filter(|event| event.text.starts_with("crashes")).collect();
    assert_eq!(crashed.len(), 1);
    assert_eq!(crashed[0].node_name, "n3");
}

#[test]
fn region_expands_in_node_lists() {
    let regions = "region us: n1 n2 n5\nregion eu: n3 n4\n";
    // `members` sets the Raft voters. n5 does not exist here, so `us` expands to n1 and n2.
    let trace_hash_with_members = |names: &str| {
        let text = format!("raft 4 nodes\n{regions}end 4s\nat 2s members {names}\n");
        run_to_end(&text).trace_hash()
    };
    assert_eq!(trace_hash_with_members("us"), trace_hash_with_members("n1 n2"));
    assert_ne!(trace_hash_with_members("us"), trace_hash_with_members("n1 n2 n3 n4"));
    // `learner` (for Raft) and `join` add nodes. Given a region, they add its nodes, not one named
    // `us`.
    for (store, keyword) in [("raft 4 nodes", "learner"), ("ring 4 nodes", "join")] {
        let run_with_join = |name: &str| {
            let text = format!("{store}\n{regions}end 4s\nat 2s {keyword} {name}\n");
            run_to_end(&text)
        };
        assert_eq!(
            run_with_join("us").trace_hash(),
            run_with_join("n1 n2 n5").trace_hash(),
            "{keyword}"
        );
        let mut session = run_with_join("us");
        session.seek(Time(4_000_000));
        let names: Vec<String> =
            session.snapshot().nodes.into_iter().map(|node| node.name).collect();
        assert!(names.iter().any(|name| name == "n5") && names.iter().all(|name| name != "us"));
    }
    // Names also resolve under `place`, which computes key placement without simulating nodes.
    let analysis_hash = |command: &str| {
        let text =
            format!("place modulo, 4 nodes\nload 500 keys\n{regions}end 2s\nat 1s {command}\n");
        run_to_end(&text).trace_hash()
    };
    assert_eq!(analysis_hash("leave eu"), analysis_hash("leave n3 n4"));
    // A single-node group can stand for its node.
    let transfer_hash = |to: &str| {
        let text =
            format!("raft 3 nodes\ngroup target: n2\nend 3s\nat 2s transfer leader to {to}\n");
        assert!(Session::open(LABS, &text).diagnostics().is_empty());
        run_to_end(&text).trace_hash()
    };
    assert_eq!(transfer_hash("target"), transfer_hash("n2"));
}

#[test]
fn network_faults_apply_to_later_nodes() {
    // Expected (is partitioned, latency as a percentage of normal) for the links to n3 from n1, n4,
    // c2 and c1. The region `us` holds n1, n4 and c2, and the group `g` holds n4 and c2. n4 joins
    // after the fault, and clients appear with their first operation.
    // `a -> b` affects one direction and `a | b` both; `partition us` cuts `us` off from the rest.
    for (network, expected) in [
        ("slow us 5x", [(false, 500), (false, 500), (false, 500), (false, 100)]),
        ("link us -> n3 slow 5x", [(false, 500), (false, 500), (false, 500), (false, 100)]),
        ("link n3 | us slow 5x", [(false, 500), (false, 500), (false, 500), (false, 100)]),
        ("at 0.5s slow g 5x", [(false, 100), (false, 500), (false, 500), (false, 100)]),
        ("at 0.5s slow n4 5x", [(false, 100), (false, 500), (false, 100), (false, 100)]),
        ("at 0.5s partition us", [(true, 100), (true, 100), (true, 100), (false, 100)]),
        ("at 0.5s partition us | n2 n3", [(true, 100), (true, 100), (true, 100), (false, 100)]),
        ("at 0.5s partition us -> n3", [(true, 100), (true, 100), (true, 100), (false, 100)]),
        ("at 0.5s partition n3 -> us", [(false, 100); 4]),
        ("at 0.5s partition us\nat 0.6s heal", [(false, 100); 4]),
    ] {
        let mut session = run_to_end(&format!(
            "ring 3 nodes, 2 replicas\nload 50 keys\nregion us: n1 n4 c2\ngroup g: n4 c2\nend 4s\n\
             {network}\nat 1s join n4\nat 2s c1: put x 1\nat 2.5s c2: put y 2\n"
        ));
        assert!(session.diagnostics().is_empty(), "{network}: {:?}", session.diagnostics());
        session.seek(Time(4_000_000));
        // `playback_run()` is the simulation at the time just sought.
        let (nodes, net) = (&session.playback_run().nodes, session.playback_run().world.network());
        let cluster_index = 0;
        let id = |name: &str| nodes.find(cluster_index, name).expect(name);
        let actual = ["n1", "n4", "c2", "c1"].map(|from| {
            let (from, to) = (id(from), id("n3"));
            (net.is_partitioned(from, to), net.profile(from, to).slowdown_percent)
        });
        assert_eq!(actual, expected, "{network}");
    }
}

#[test]
fn node_joining_partitioned_region_is_partitioned() {
    let session = run_to_end(
        "ring 3 nodes, 2 replicas\nload 50 keys\nregion us: n4\nend 4s\nat 0.5s partition us\nat 1s join n4\n",
    );
    // `joins` counts completed joins, and n4 cannot reach the cluster to complete its own.
    let joined = session.metrics().into_iter().find(|metric| metric.name == "joins");
    assert_eq!(joined.expect("ring should report `joins`").formatted, "0");
}

#[test]
fn initial_clock_settings_apply_to_later_nodes() {
    // Under last write wins, c1's fast clock makes its earlier write hide that of c2.
    // The read then misses the latest acknowledged write, which violates `quorum-intersection`.
    let text = "end 3s\nquorum 3 nodes, 3 replicas, lww\nclock c1 skew 10s\nat 1s c1: put x 1\n\
                at 2s c2: put x 2\nat 2500ms c2: get x\nexpect quorum-intersection\n";
    let holds = |text: &str| run_to_end(text).verdicts()[0].holds;
    assert_eq!(holds(text), Some(false));
    assert_eq!(holds(&text.replace("clock c1 skew 10s\n", "")), Some(true));
    let clock_error = |text: &str, name: &str| {
        let mut session = run_to_end(text);
        session.seek(session.end());
        session
            .snapshot()
            .nodes
            .iter()
            .find(|node| node.name == name)
            .map(|node| node.clock_error_micros)
    };
    // Drift accumulates from the time the node joins: 10% of 2 s, in microseconds.
    let ring = "end 3s\nring 3 nodes\nclock n4 drift 10%\nat 1s join n4\n";
    assert_eq!(clock_error(ring, "n4"), Some(200_000));
    assert_eq!(clock_error(ring, "n1"), Some(0));
}
