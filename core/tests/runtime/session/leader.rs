//! The name `leader` resolves to the leader at the time a statement runs.

use super::whole;

/// Crash and restart events, in order.
fn faults(text: &str) -> Vec<String> {
    let session = whole(text);
    assert!(session.diagnostics().is_empty(), "{text}: {:?}", session.diagnostics());
    let told = session.events(0, u32::MAX).into_iter();
    let faults = told.filter(|event| matches!(event.kind, "crashed" | "started") && event.at.0 > 0);
    faults.map(|event| format!("{} {}", event.place, event.kind)).collect()
}

#[test]
fn what_befell_the_leader_is_mended_where_it_befell() {
    for seed in 1..6 {
        let told = faults(&format!(
            "seed {seed}\nraft 5 nodes\nat 2s crash leader\nat 4s crash leader\nat 6s restart leader\nend 7s\n"
        ));
        let [first, second, last] = &told[..] else { panic!("{told:?}") };
        let node = |one: &String| one.split(' ').next().map(String::from);
        assert!(first.ends_with("crashed") && second.ends_with("crashed"), "{told:?}");
        assert_ne!(node(first), node(second), "another one led by then");
        assert_eq!(node(second), node(last), "{told:?}");
    }
}

#[test]
fn a_leader_is_one_of_its_own_cluster() {
    let text = "seed 3\nraft a: 3 nodes\nraft b: 3 nodes\nat 2s crash b.leader\nend 3s\n";
    let told = faults(text);
    assert!(told.len() == 1 && told[0].starts_with("b.n"), "{told:?}");
}

#[test]
fn a_nemesis_can_aim_at_the_leader_and_the_laws_hold() {
    let (mut elections, mut aimed) = (0, 0);
    for seed in 1..21 {
        let text = |aim: &str| {
            format!(
                "seed {seed}\nraft 5 nodes\ntraffic c: 40/s, keys uniform of 5, 4 clients\n\
                 nemesis crash pause cut one-way{aim}, every 500ms..1s, lasting 300ms..1s, until 12s\n\
                 end 14s\nexpect linearizable\nexpect durable\nexpect agreement\n"
            )
        };
        let count = |aim: &str| {
            let session = whole(&text(aim));
            assert!(session.verdicts().iter().all(|it| it.holds == Some(true)), "{}", text(aim));
            let all = session.final_metrics();
            all.iter().find(|it| it.name == "elections").map_or(0, |it| it.value / 1_000_000)
        };
        elections += count("");
        aimed += count(", aim leader");
    }
    assert!(aimed > elections * 5 / 4, "{aimed} elections beside {elections}");
}

#[test]
fn a_client_finds_a_store_whose_members_were_all_replaced() {
    for change in ["members n4 n5 n6", "leave n1 n2 n3"] {
        let session = whole(&format!(
            "seed 1\nraft 3 nodes\nat 1s c1: put x 1\nat 2s join n4 n5 n6\nat 3s {change}\n\
             at 6s c1: get x\nend 8s\nexpect failed = 0\nexpect linearizable\n"
        ));
        assert!(
            session.verdicts().iter().all(|it| it.holds == Some(true)),
            "{:?}",
            session.verdicts()
        );
    }
}

#[test]
fn a_leader_that_has_forgotten_everything_is_found_out_in_the_same_term() {
    for late in ["1s", "2s"] {
        let session = whole(&format!(
            "raft 3 nodes\ndisk lie {late}\nat 1s c1: put x 1\nat 1200ms crash n1 n2 n3\n\
             at 2s restart n1 n2 n3\nat 3s c2: get x\nend 4s\nexpect leader-complete\n"
        ));
        assert_eq!(session.verdicts()[0].holds, Some(false), "{late}: {:?}", session.verdicts());
    }
}
