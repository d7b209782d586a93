//! View models and editor suggestions.

use super::*;
use shardlab::LABS;

#[test]
fn a_mark_of_a_cut_says_who_is_cut_off() {
    let cuts = "at 4s cut n1\nat 4.1s cut n1 n2 | n3\nat 4.2s cut n1 -> n3\nat 4.3s heal\n";
    let marks = whole(&format!("{TEXT}{cuts}")).lanes().faults;
    let texts: Vec<&str> = marks.iter().rev().take(4).map(|mark| &*mark.text).collect();
    let wanted = ["cut off: n1", "cut apart: n1 n2 | n3", "cut: nothing from n1 to n3"];
    assert_eq!(texts[1..].iter().rev().copied().collect::<Vec<_>>(), wanted);
    assert_eq!(texts[0], "the network is whole again");
}

#[test]
fn what_ails_a_machine_is_told_and_passes() {
    let text = "seed 3\nend 6s\nraft 3 nodes\nload 20 keys \"k:{n}\", values 1kB
traffic c: 50/s, 100% put, values 1kB\ndisk n2 size 30kB\ndisk n3 lie 40ms
at 1s node n3 slow 10x\nat 3s node n3 slow none\nat 3s disk n3 lie none\nat 4s disk n2 size none\nat 4s restart n2\n";
    let mut session = whole(text);
    let mut ails = |at| {
        session.seek(Time(at));
        let nodes = session.snapshot().nodes;
        nodes
            .into_iter()
            .filter(|node| !node.ails.is_empty())
            .map(|node| (node.name, node.ails))
            .collect::<Vec<_>>()
    };
    let told =
        |name: &str, ails: &[&str]| (name.into(), ails.iter().map(|ail| (*ail).into()).collect());
    assert_eq!(ails(100_000), [told("n3", &["disk lies"])]);
    assert_eq!(
        ails(2_900_000),
        [told("n2", &["disk full"]), told("n3", &["disk lies", "slow 10×"])]
    );
    assert_eq!(ails(5_000_000), []);
}

#[test]
fn slow_links_ail_a_node_until_they_are_as_before() {
    let text = "end 4s\nring 3 nodes\nat 1s slow n3 10x\nat 2s slow n3 none\nat 3s slow n2 2.5x\nat 3.5s slow 1x\n";
    let mut session = whole(text);
    let mut ails = |at| {
        session.seek(Time(at));
        let ails: Vec<_> = session.snapshot().nodes.into_iter().map(|node| node.ails).collect();
        ails.concat()
    };
    assert_eq!(ails(1_500_000), ["links slow 10×"]);
    assert!(ails(2_500_000).is_empty());
    assert_eq!(ails(3_200_000), ["links slow 2.50×"]);
    assert!(ails(3_800_000).is_empty());
}

#[test]
fn a_statement_at_the_end_of_a_run_gets_time_to_show_what_comes_of_it() {
    let text = "end 2s\nraft 3 nodes\nexpect agreement\n";
    let mut session = whole(text);
    session.seek(session.end());
    session.act("slow n3 10x");
    assert_eq!(session.end(), Time(7_000_000));
    assert!(session.text().starts_with("end      7s\n"), "{}", session.text());
    assert_eq!(session.diagnostics(), []);
    session.undo();
    assert_eq!(session.text(), text);
    // Placement analyses apply changes instantly and need no extra time.
    let mut paper = whole("end 2s\nplace ring, 4 nodes\nload 100 keys\n");
    paper.seek(paper.end());
    paper.act("join n5");
    assert_eq!(paper.end(), Time(2_000_000));
}

#[test]
fn what_is_proposed_to_expect_can_be_expected_of_what_runs() {
    for text in
        ["ring 3 nodes", "raft 3 nodes", "place a: jump, 4 nodes", "ids ulid, 2 nodes, 50/s each"]
    {
        let text = format!("end 1s\n{text}\nload 300 keys\ntraffic c: 50/s\n");
        let claim = Session::open(LABS, &text).scenario().claim().expect("something runs");
        let session = whole(&format!("{text}{claim}\n"));
        let verdicts = session.verdicts();
        assert_eq!(verdicts.len(), 1, "{claim}: {:?}", session.diagnostics());
        assert_eq!(verdicts[0].holds, Some(true), "{claim}: {verdicts:?}");
    }
    assert_eq!(Session::open(LABS, "title nothing").scenario().claim(), None);
}

#[test]
fn the_ways_of_one_store_are_not_offered_to_another() {
    let offered = |text: &str| -> Vec<String> {
        let all = shardlab::scenario::complete(LABS, text, text.len() as u32);
        all.into_iter().map(|one| one.word).collect()
    };
    let has = |text: &str, word: &str| offered(text).iter().any(|offered| offered == word);
    assert!(has("raft 3 nodes, reads ", "index") && !has("raft 3 nodes, reads ", "QUORUM"));
    // An operation may target either cluster.
    let by = "raft a: 3 nodes\nquorum b: 3 nodes\nc1: get x by ";
    assert!(has(by, "index") && has(by, "QUORUM"));
}

#[test]
fn the_points_that_a_cluster_is_said_to_have_are_there() {
    for text in ["end 1s\nring 3 nodes, 20 vnodes\n", "end 1s\nquorum 5 nodes\n"] {
        let snapshot = whole(text).snapshot();
        let (cluster, nodes) = (&snapshot.clusters[0], &snapshot.nodes);
        let holders = nodes.iter().filter(|node| node.role == Role::Storage).count();
        assert_eq!(cluster.points.len(), holders * cluster.vnodes as usize, "{text}");
    }
}

#[test]
fn disks_and_cards_have_lines_of_their_own() {
    let of = |node: &str, claims: &str| {
        let text =
            format!("raft 3 nodes\n{node}traffic c: 200/s, 100% put, 20 clients\nend 3s\n{claims}");
        let session = whole(&text);
        assert!(session.diagnostics().is_empty(), "{:?}", session.diagnostics());
        session.verdicts()
    };
    let claims = "expect disk queue > 3\nexpect disk-queue(n1) > 0\nexpect card queue > 3\n";
    let slow = of("disk sync 40ms, single\nnode n1 n2 n3 card 20kB/s\n", claims);
    assert!(slow.iter().all(|verdict| verdict.holds == Some(true)), "{slow:?}");
    let plain = of("", claims);
    assert_eq!(plain[2].holds, Some(false));
    assert!(plain[2].reason.contains("No network card here has a limit"), "{}", plain[2].reason);
}

#[test]
fn a_read_under_a_map_takes_two_messages_however_many_are_open() {
    let text = "seed 1\nend 1s\nnetwork latency 1ms\nring a: 1 nodes\n\
                traffic c: 20000/s, 100% get, keys uniform of 5, 4 clients\n";
    let session = whole(text);
    let all = session.final_metrics();
    let each = all.iter().find(|metric| metric.name == "messages-per-read").map(|it| it.value);
    assert!(each.is_some_and(|each| (1_990_000..2_020_000).contains(&each)), "{each:?}");
}
