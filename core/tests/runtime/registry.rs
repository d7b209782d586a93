//! The lab registry: keyword lookup, admin commands and the size of the shared event type.

use shardlab::LABS;
use shardlab::lab::{AdminCommand, Lab, Process, Registry};
use shardlab::labs::{ids, placement, raft, ring};
use shardlab::scenario::{ParsedScenario, keywords, parse};
use std::collections::BTreeSet;

/// A trace cache holds up to a million events, so each byte of an event can cost a megabyte.
#[test]
fn events_stay_small() {
    assert!(size_of::<shardlab::sim::Event<Process>>() <= 80);
}

#[test]
fn admin_commands_reach_only_labs_that_support_them() {
    fn supports<L: Lab>(command: &AdminCommand) -> bool {
        L::KEY_VALUE.is_some_and(|store| store.admin_request(command).is_some())
    }
    for command in [AdminCommand::Leave, AdminCommand::Weight(50), AdminCommand::SetWorkload(None)]
    {
        assert!(!supports::<ids::Process>(&command));
        assert!(!supports::<placement::Process>(&command));
        assert!(supports::<ring::Process>(&command));
    }
    assert!(supports::<raft::Process>(&AdminCommand::Leave));
    assert!(!supports::<raft::Process>(&AdminCommand::Weight(50)));
}

#[test]
fn an_unregistered_lab_is_a_parse_error() {
    static RING_ONLY: Registry = Registry::new(&[&ring::LAB]);
    let ParsedScenario { scenario, diagnostics } =
        parse(RING_ONLY, "ring a: 3 nodes\nraft b: 3 nodes");
    assert_eq!(scenario.clusters.len(), 1);
    assert!(diagnostics.iter().any(|diagnostic| diagnostic.line == 2 && !diagnostic.is_warning));
}

#[test]
fn a_shared_command_goes_to_the_lab_of_its_cluster() {
    let both = "sql a: 2 shards\nshards b: 3 machines";
    for (command, clusters, warnings) in [
        ("pause-move s0", "sql 2 shards", 0),
        ("pause-move s0", "shards 3 machines", 0),
        ("a: pause-move s0", both, 0),
        ("b: pause-move s0", both, 0),
        ("pause-move s0", both, 1),
    ] {
        let diagnostics = parse(LABS, &format!("at 1s {command}\n{clusters}")).diagnostics;
        assert!(diagnostics.iter().all(|diagnostic| diagnostic.is_warning), "{diagnostics:?}");
        assert_eq!(diagnostics.len(), warnings, "{command}: {diagnostics:?}");
    }
}

#[test]
fn bug_and_invariant_keywords_are_unique_across_labs() {
    let bugs = Vec::from_iter(LABS.bugs().map(|doc| doc.keyword));
    let invariants = Vec::from_iter(keywords::invariants(LABS).map(|invariant| invariant.keyword));
    for keywords in [bugs, invariants] {
        let mut seen = BTreeSet::new();
        for keyword in keywords {
            assert!(seen.insert(keyword), "{keyword} is defined twice");
        }
    }
}

/// A lookup by keyword finds the first definition, so a different second one would be ignored.
#[test]
fn labs_that_share_a_metric_share_its_definition() {
    for metric in LABS.keywords(|lab| lab.metrics).chain(keywords::metrics(LABS)) {
        assert_eq!(keywords::find_metric(LABS, metric.keyword), Some(&metric));
    }
}

#[test]
fn every_metric_has_a_sentence_that_states_its_value() {
    for metric in keywords::metrics(LABS) {
        let (keyword, sentence) = (metric.keyword, metric.sentence);
        assert_valid_template(keyword, sentence);
        assert!(sentence.contains("{value}") || sentence.contains("{count}"), "{keyword}");
    }
}

#[test]
fn every_invariant_has_a_sentence_for_each_outcome() {
    for invariant in keywords::invariants(LABS) {
        assert_valid_template(invariant.keyword, invariant.held);
        assert_valid_template(invariant.keyword, invariant.violated);
        assert_ne!(invariant.held, invariant.violated);
    }
}

/// Asserts that the page can turn `template` into a sentence without leaving any markup in it.
fn assert_valid_template(keyword: &str, template: &str) {
    assert!(!template.is_empty(), "`{keyword}` has no sentence");
    assert!(!template.ends_with('.'), "`{keyword}`: the page adds the full stop");
    let mut text = template.to_owned();
    for placeholder in ["{subject}", "{value}", "{count}", "{row}"] {
        text = text.replace(placeholder, "");
    }
    assert!(!text.contains(['{', '}']), "`{keyword}` has an unknown placeholder");
    let (opened, closed) = (text.matches('[').count(), text.matches(']').count());
    assert_eq!(opened, closed, "`{keyword}` has unbalanced brackets");
}

#[test]
fn only_invariant_keywords_resolve_and_known_ones_are_checked_at_end() {
    let events = LABS.keywords(|lab| lab.events).map(|doc| doc.keyword);
    let metrics = LABS.keywords(|lab| lab.metrics).map(|metric| metric.keyword);
    assert!(events.chain(metrics).all(|word| LABS.invariant(word).is_none()));
    let words = keywords::invariants(LABS).map(|invariant| invariant.keyword);
    let checked_at_end =
        words.filter(|word| LABS.invariant(word).expect(word).kind().is_checked_at_end());
    assert_eq!(
        checked_at_end.collect::<Vec<_>>(),
        [
            "replicated",
            "linearizable",
            "service-restored",
            "membership-converged",
            "converged",
            "settled",
            "bank-total",
            "no-orphaned-locks",
            "serializable-transfers",
            "isolated-transactions",
            "cleaned-up",
            "atomic-sagas",
            "safe-expiry",
            "exactly-once-effects",
            "consistent-standby",
            "columns-agree",
            "consistent-backups",
            "exact-flushes",
            "cache-freshness",
            "safe-retention",
            "accurate-detection",
            "exact-counters",
            "identical-copies",
            "reachable-users",
            "resident-data",
            "correct-charges",
            "bounded-retries",
            "bounded-connections",
            "within-capacity",
            "tests-finished",
            "isolated-history"
        ]
    );
}
