//! Admin commands that cannot run are rejected, or report what they wait for.

use super::*;

#[test]
fn a_leader_that_does_not_let_the_last_voter_go_says_so_once() {
    let session = whole("raft 1 node\nend 5s\nat 2s leave n1\n");
    let notes = session.lanes().notes;
    let said: Vec<_> = notes.iter().filter(|mark| mark.text.contains("nobody would")).collect();
    assert_eq!(said.len(), 1, "{notes:?}");
    assert_eq!(said[0].text, "n1 does not do it: nobody would be left to vote");
}

#[test]
fn every_order_that_cannot_be_is_answered() {
    let text = "raft 3 nodes, 1 learner\nend 5s\nat 2s transfer leader to n4\nat 3s transfer leader to n4\n";
    let notes = whole(text).lanes().notes;
    let said = notes.iter().filter(|mark| mark.text.contains("that node has no vote"));
    assert_eq!(said.count(), 2, "{notes:?}");
}

#[test]
fn what_cannot_come_or_go_is_remarked_and_offered_no_way_out() {
    for (text, remarked) in [
        ("quorum 3 nodes\nat 1s leave n2\n", true),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave r.n2\n", false),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave q.n2\n", true),
        ("quorum q: 3 nodes\nring r: 3 nodes\nat 1s leave n2\n", false),
        ("ids ulid, 2 nodes\nat 1s join n3\n", true),
        ("raft 3 nodes\nat 1s leave n2\n", false),
    ] {
        let session = whole(&format!("end 2s\n{text}"));
        let told =
            session.diagnostics().iter().any(|it| it.message.contains("neither come nor go"));
        assert_eq!(told, remarked, "{text}");
    }
    let may_leave = |text: &str| -> Vec<String> {
        let nodes = whole(text).snapshot().nodes;
        nodes.into_iter().filter(|node| node.may_leave).map(|node| node.name).collect()
    };
    assert_eq!(may_leave("end 1s\nring 2 nodes\n"), ["n1", "n2"]);
    assert!(may_leave("end 1s\nquorum 3 nodes\n").is_empty());
}

#[test]
fn a_leave_of_a_node_that_is_off_waits_and_says_for_whom() {
    let text = "ring 3 nodes\nload 60 keys\nend 12s\nat 1s crash n2\nat 2s leave n2\nat 8s restart n2\n\
                expect leaves = 1\nexpect lost = 0\n";
    let mut session = whole(text);
    assert!(session.verdicts().iter().all(|verdict| verdict.holds == Some(true)));
    session.seek(Time(7_500_000));
    let nodes = session.snapshot().nodes;
    let controller = nodes.iter().find(|node| node.name == "controller").expect("it has one");
    let next = controller.state.iter().find(|(label, _)| label == "Next");
    assert_eq!(next.map(|(_, value)| &**value), Some("n2 leaves (waits for n2)"));
    // With replication, other replicas supply the data.
    let copies =
        text.replace("ring 3 nodes", "ring 4 nodes, 2 replicas").replace("at 8s restart n2\n", "");
    let verdicts = whole(&copies).verdicts();
    assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{verdicts:?}");
}

#[test]
fn a_number_means_the_shard_of_that_number() {
    let moved = |what: &str| {
        let text =
            format!("shards 3 machines, 2 groups, 4 shards\nend 3s\nat 2s move {what} to g2\n");
        let session = whole(&text);
        let all = session.events(0, session.seq_after(session.end()));
        all.into_iter()
            .find_map(|event| event.text.split_once(" is laid on").map(|it| String::from(it.0)))
    };
    let [by_number, by_name] = [moved("0"), moved("s0")];
    assert!(by_number.as_ref().is_some_and(|said| said.ends_with("s0")), "{by_number:?}");
    assert_eq!(by_number, by_name);
    // Anything else is a key.
    assert_ne!(moved("\"user:7\""), None);
}
