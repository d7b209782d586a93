//! What-ifs: the text that describes two runs, and the comparison of those runs.

use shardlab::LABS;
use shardlab::scenario::what_if::without_invalid_actions;
use shardlab::scenario::{Edit, MetricName, parse, print};
use shardlab::session::comparison::{Comparison, Effect};
use shardlab::session::{Session, Time, WhatIf};

const RAFT: &str = "title Two crashes\nraft 3 nodes,\n  reads index  # the default\n\n\
    traffic web: 50/s, steady, 50% get 50% put, 4 clients\nat 3s crash n1\nat 4s crash n2\nend never\n";
const UNTIL: Time = Time(12_000_000);

fn what_if(before: &str, old: &str, new: &str) -> WhatIf {
    assert!(before.contains(old));
    WhatIf { before: before.into(), changed: before.replace(old, new), until: UNTIL }
}

fn run(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    session
}

/// Compares by way of the text, as the page and the command line do.
fn compare(what_if: &WhatIf, seeds: u64) -> Comparison {
    let what_if = WhatIf::read(LABS, &what_if.to_text()).unwrap();
    assert_eq!(what_if.obstacle(LABS), None);
    let trial = |index| what_if.runs(LABS, index).map(|text| run(&text).run_summary());
    Comparison::new(LABS, &what_if, &Vec::from_iter((0..seeds).map(trial))).unwrap()
}

#[test]
fn one_text_restores_both_scenarios() {
    for (old, new) in [("3 nodes", "5 nodes"), ("at 3s crash n1\n", ""), ("end", "lose 1%\nend")] {
        let original = what_if(RAFT, old, new);
        let text = original.to_text();
        assert_eq!(WhatIf::read(LABS, &text).as_ref(), Some(&original), "{text}");
        let parsed = parse(LABS, &text);
        assert_eq!(parsed.diagnostics, []);
        let formatted = WhatIf::read(LABS, &print(&parsed.scenario)).unwrap();
        assert_eq!(formatted.describe(), original.describe());
    }
}

#[test]
fn a_marked_text_plays_the_changed_run() {
    let original = what_if(&RAFT.replace("never", "5s"), "3 nodes", "5 nodes");
    assert_eq!(run(&original.to_text()).trace_hash(), run(&original.changed).trace_hash());
}

#[test]
fn claims_lead_the_sentence() {
    let claimed = format!("{RAFT}evidence \"Requests lost\" failed, \"Terms\" terms\n");
    let comparison = compare(&what_if(&claimed, "3 nodes", "5 nodes"), 1);
    let sentence = &comparison.sentence;
    assert!(
        sentence.starts_with("With 5 nodes instead of 3, “Requests lost” falls from"),
        "{sentence}"
    );
    assert_eq!(comparison.figures[0].effect, Effect::Different);
    let unchanged = compare(&what_if(&claimed, "3 nodes", "3 nodes"), 1);
    assert_eq!(unchanged.sentence, "With nothing changed, there is no difference.");
}

#[test]
fn a_claim_replaces_the_usual_figure_of_its_metric() {
    let claimed =
        format!("{RAFT}evidence \"Requests lost\" failed\n").replace("3 nodes", "5 nodes");
    let sentence = compare(&what_if(&claimed, "5 nodes", "3 nodes"), 1).sentence;
    assert!(
        sentence.contains("“Requests lost” rises") && !sentence.contains("failed requests"),
        "{sentence}"
    );
}

#[test]
fn a_client_may_be_called_before() {
    let text = "raft 3 nodes\nbefore: put x 1\n";
    assert!(WhatIf::read(LABS, text).is_none() && parse(LABS, text).scenario.statements.len() == 1);
}

#[test]
fn changes_are_named() {
    for (old, new, expected) in [
        ("3 nodes", "5 nodes", "With 5 nodes instead of 3"),
        ("raft 3", "expect durable\nat 1s caption \"Five\"\nraft 5", "With 5 nodes instead of 3"),
        ("reads index", "reads lease", "With reads lease instead of index"),
        (", steady", "", "Without steady"),
        ("at 4s crash n2\n", "", "Without “crash n2 at 4 s”"),
        ("end", "lose 1%\nend", "With “lose 1%”"),
        ("never", "9s", "With end 9s instead of never"),
        (
            "at 3s crash n1\nat 4s crash n2",
            "at 4s crash n2\nat 3s crash n1",
            "With the statements in another order",
        ),
    ] {
        let described = what_if(RAFT, old, new).describe().unwrap();
        assert_eq!(described.replace("4.00 s", "4 s"), expected);
    }
}

#[test]
fn five_replicas_survive_two_crashes() {
    let comparison = compare(&what_if(RAFT, "3 nodes", "5 nodes"), 1);
    let Comparison { sentence, fairness, .. } = &comparison;
    assert!(sentence.starts_with("With 5 nodes instead of 3, failed requests fall"), "{sentence}");
    assert!(sentence.contains(", but "), "the price is missing: {sentence}");
    assert_eq!(fairness, "Same arrivals and faults.");
}

#[test]
fn an_earlier_action_can_be_left_out_and_put_back() {
    let unchanged = what_if(RAFT, "", "");
    let actions = unchanged.earlier_actions(LABS);
    assert!(actions.len() == 2 && actions.iter().all(|action| action.is_repeated), "{actions:?}");
    let without = WhatIf { changed: unchanged.toggle_action(actions[0].index), ..unchanged };
    assert!(!without.changed.contains("crash n1") && !without.earlier_actions(LABS)[0].is_repeated);
    assert_eq!(compare(&without, 1).fairness, "Same arrivals.");
    assert_eq!(without.toggle_action(actions[0].index), RAFT);
}

#[test]
fn a_fault_that_cannot_apply_is_reported_and_not_kept() {
    let larger = RAFT.replace("3 nodes", "5 nodes").replace("crash n2", "crash n5");
    let smaller = what_if(&larger, "5 nodes", "3 nodes");
    let comparison = compare(&smaller, 1);
    assert!(comparison.caveats[0].starts_with("Could not be repeated: crash n5"), "{comparison:?}");
    assert!(!comparison.fairness.contains("faults"));
    assert_eq!(parse(LABS, &without_invalid_actions(LABS, &smaller.changed)).diagnostics, []);
}

#[test]
fn random_faults_are_replayed_with_every_seed() {
    let before = "raft 3 nodes\nnemesis crash partition, until 10s\nend 12s\n";
    let larger = WhatIf::read(LABS, &what_if(before, "3 nodes", "5 nodes").to_text()).unwrap();
    assert_eq!(larger.before, before);
    assert_eq!(larger.describe().unwrap(), "With 5 nodes instead of 3");
    let crashes = |text: &String| {
        let session = run(text);
        let events = session.events(0, session.event_count()).into_iter();
        let crashes = events.filter(|event| event.kind == "crashed");
        Vec::from_iter(crashes.map(|event| (event.at, event.node_name)))
    };
    let original = crashes(&before.into());
    assert!(!original.is_empty());
    assert_eq!(crashes(&larger.to_text()), original, "the page would play other faults");
    for text in [0, 1].map(|trial| larger.runs(LABS, trial)).as_flattened() {
        assert_eq!(crashes(text), original, "{text}");
    }
}

#[test]
fn a_changed_verdict_is_stated() {
    let lost_disk = "quorum 3 nodes, 3 replicas, read 1, write 1\ntraffic web: 20/s, 100% put, 1 client\n\
        at 2s partition n1 web1\nat 6s crash n1\nat 6s wipe n1\nexpect durable\n";
    let sentence = compare(&what_if(lost_disk, "write 1", "write 2"), 1).sentence;
    assert!(sentence.contains("now passes and lost writes fall"), "{sentence}");
}

#[test]
fn another_seed_makes_no_clear_difference() {
    let random = "seed 1\nraft 3 nodes\nnetwork latency 1ms..30ms\ntraffic web: 50/s, 8 clients\n";
    let comparison = compare(&what_if(random, "seed 1", "seed 100"), 10);
    assert!(comparison.figures.iter().any(|figure| figure.before.min != figure.before.max));
    assert!(comparison.figures.iter().all(|figure| figure.effect == Effect::Unclear));
    assert!(comparison.sentence.contains("no clear difference"), "{}", comparison.sentence);
}

/// The routers of these labs choose replicas at random, more often in one cluster than in another.
#[test]
fn clients_request_the_same_keys_in_any_cluster() {
    let load =
        "traffic web: 40/s, 50% get 50% put, 1 client\nat 2s crash n1\nat 3s restart n1\nend 8s\n";
    for cluster in ["raft N nodes", "quorum 5 nodes, N replicas", "shards 5 machines, N replicas"] {
        let [three, five] = ["3", "5"].map(|count| {
            let session = run(&format!("{}\n{load}", cluster.replace('N', count)));
            let events = session.events(0, session.event_count()).into_iter();
            let requests = events.filter(|event| event.kind == "invoked");
            Vec::from_iter(requests.map(|event| event.text).take(250))
        });
        assert!(three.len() == 250 && three == five, "{cluster}: {three:?} {five:?}");
    }
}

#[test]
fn a_slower_set_up_changes_no_later_request() {
    let [quick, slow] = ["1ms", "15ms"].map(|latency| {
        let session = run(&format!(
            "sql 2 shards\nnetwork latency {latency}\nworkload 50/s, 32 clients, for 4s, \
             setup \"create table t (id int primary key, k int, t bigint)\", \
             100% inserts \"insert into t values (:id, :k, :t)\", id unique, k uniform of 1000, t time\n\
             at 7s ann: run \"select sum(k * t + id) from t where t between 1500 and 3500\"\nend 9s\n"
        ));
        assert_eq!(session.diagnostics(), []);
        session.metric_source(session.timeline().frontier()).evaluate(&MetricName { keyword: "result".into(), subject: Some("ann".into()) })
    });
    assert!(quick.is_some_and(|sum| sum.millionths > 0) && quick == slow, "{quick:?} {slow:?}");
}

#[test]
fn a_fault_of_only_the_larger_cluster_is_reported() {
    let comparison = compare(&what_if(&RAFT.replace("n2", "n5"), "3 nodes", "5 nodes"), 1);
    assert!(comparison.caveats[0].starts_with("Applied only to the changed run"), "{comparison:?}");
}

#[test]
fn the_warm_up_does_not_hide_an_early_outage() {
    let early = RAFT.replace("3s crash n1", "1s crash n1 n2").replace("4s crash", "1.8s restart");
    assert!(compare(&what_if(&early, "at 1s crash n1 n2\n", ""), 1).from <= Time(1_000_000));
}

#[test]
fn edits_apply_to_the_right_runs() {
    let marked = what_if(RAFT, "end never\n", "end never\nexpect durable\n").to_text();
    let mut session = Session::open(LABS, &marked);
    session.insert_statement_at(Time(5_000_000), "crash n3");
    session.rewrite(&Edit::NumberBeforeOption { keyword: "raft", option: "nodes", value: 7 });
    let WhatIf { before, changed, .. } = WhatIf::read(LABS, session.text()).unwrap();
    assert!(
        before.contains("crash n3") && before.contains("3 nodes") && !before.contains("expect")
    );
    assert!(changed.contains("crash n3") && changed.contains("7 nodes"), "{changed}");
}
