//! Admin commands that cannot run are rejected, or report what they wait for.

use super::*;

#[test]
fn last_voter_leave_is_rejected_once() {
    let session = run_to_end("raft 1 node\nend 5s\nat 2s leave n1\n");
    // `lanes` holds the timeline's markers, grouped by kind.
    let markers = session.lanes().protocol_events;
    let messages: Vec<_> =
        markers.iter().filter(|marker| marker.text.contains("leave no voters")).collect();
    assert_eq!(messages.len(), 1, "{markers:?}");
    assert_eq!(messages[0].text, "n1 rejects the command: the change would leave no voters");
}

#[test]
fn repeated_invalid_command_is_rejected_each_time() {
    let text = "raft 3 nodes, 1 learner\nend 5s\nat 2s transfer leader to n4\nat 3s transfer leader to n4\n";
    let markers = run_to_end(text).lanes().protocol_events;
    let messages = markers.iter().filter(|marker| marker.text.contains("the node is not a voter"));
    assert_eq!(messages.count(), 2, "{markers:?}");
}

#[test]
fn fixed_membership_labs_warn_on_join_and_leave() {
    // Quorum and ID clusters have fixed membership. A node name without a cluster prefix addresses
    // all clusters, and causes no warning if one of them can change.
    for (text, expect_warning) in [
        ("quorum 3 nodes\nat 1s leave n2\n", true),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave r.n2\n", false),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave q.n2\n", true),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave n2\n", false),
        ("ids ulid, 2 nodes\nat 1s join n3\n", true),
        ("raft 3 nodes\nat 1s leave n2\n", false),
    ] {
        let session = run_to_end(&format!("end 2s\n{text}"));
        let warned = session
            .diagnostics()
            .iter()
            .any(|diagnostic| diagnostic.message.contains("membership and weights are fixed"));
        assert_eq!(warned, expect_warning, "{text}");
    }
    let may_leave = |text: &str| -> Vec<String> {
        let nodes = run_to_end(text).snapshot().nodes;
        nodes.into_iter().filter(|node| node.may_leave).map(|node| node.name).collect()
    };
    assert_eq!(may_leave("end 1s\nring 2 nodes\n"), ["n1", "n2"]);
    assert!(may_leave("end 1s\nquorum 3 nodes\n").is_empty());
}

#[test]
fn leave_waits_for_crashed_node_unless_data_is_replicated() {
    // The metric `leaves` counts completed departures, and `lost` counts lost keys.
    let text = "ring 3 nodes\nload 60 keys\nend 12s\nat 1s crash n2\nat 2s leave n2\nat 8s restart n2\n\
                expect leaves = 1\nexpect lost = 0\n";
    let mut session = run_to_end(text);
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
    let just_before_restart = Time(7_500_000);
    session.seek(just_before_restart);
    let nodes = session.snapshot().nodes;
    let controller =
        nodes.iter().find(|node| node.name == "controller").expect("ring should have a controller");
    let next_change = controller.state.iter().find(|field| field.label == "Queued tasks");
    assert_eq!(next_change.map(|field| &*field.value), Some("n2 leaves (blocked by n2)"));
    // With replication, other replicas supply the data.
    let replicated =
        text.replace("ring 3 nodes", "ring 4 nodes, 2 replicas").replace("at 8s restart n2\n", "");
    let verdicts = run_to_end(&replicated).verdicts();
    assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{verdicts:?}");
}

#[test]
fn move_treats_number_as_shard_id() {
    // The text of the shard assignment change that the move causes, up to the shard's name.
    let move_description = |target: &str| {
        let text =
            format!("shards 3 machines, 2 groups, 4 shards\nend 3s\nat 2s move {target} to g2\n");
        let session = run_to_end(&text);
        let events = session.events(0, session.seq_after(session.end()));
        events
            .into_iter()
            .filter(|event| event.kind == "configured")
            .find_map(|event| event.text.strip_suffix(" to g2").map(String::from))
    };
    let [by_number, by_name] = [move_description("0"), move_description("s0")];
    assert!(by_number.as_ref().is_some_and(|message| message.ends_with("s0")), "{by_number:?}");
    assert_eq!(by_number, by_name);
    // Anything else is a key.
    assert_ne!(move_description("\"user:7\""), None);
}

#[test]
fn stop_traffic_spares_a_traffic_whose_name_extends_the_given_one() {
    // If both traffics stopped at 2 s, they would complete at most about 80 operations.
    let session = run_to_end(
        "raft 3 nodes\ntraffic t1: 20/s, 1 client\ntraffic t10: 20/s, 1 client\n\
         at 2s stop-traffic t1\nend 8s\nexpect operations > 120\n",
    );
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
}
