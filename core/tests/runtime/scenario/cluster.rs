//! Parsing of cluster declarations.
//!
//! `ids` declares ID generators, which hold no keys; `pages of` sets the leaf size of their index
//! and `backwards` their reaction to a clock regression. `place` declares a *placement analysis*,
//! which assigns keys to nodes without simulating them. `bounded` (hashing with bounded loads) is
//! available only there.

use shardlab::LABS;
use shardlab::scenario::{ParsedScenario, parse};

#[test]
fn parses_id_generators() {
    let text = "ids a: snowflake, 3 nodes, 500/s each, 9000 ids, pages of 64, backwards wait\n\
                ids b: uuidv7";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    assert_eq!(scenario.cluster_names().collect::<Vec<_>>(), ["a", "b"]);
    // `b` has one node by default.
    assert_eq!(
        scenario.clusters.iter().map(|cluster| cluster.capabilities().nodes).sum::<u32>(),
        4
    );
}

#[test]
fn key_holding_clusters_are_numbered_first() {
    let text = "ids a: ulid\nring b: 3 nodes\nids c: ulid\nplace d: ring, 3 nodes";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    assert_eq!(scenario.cluster_names().collect::<Vec<_>>(), ["b", "d", "a", "c"]);
    assert_eq!(scenario.key_holding_clusters().count(), 2);
    assert_eq!(scenario.cluster(2).map(|spec| &*spec.name), Some("a"));
}

#[test]
fn count_after_keyword_suggests_correct_order() {
    for text in ["ring replicas 3", "ring 4 nodes, replicas 3"] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert_eq!(
            diagnostics[0].message,
            "expected a number of nodes, vnodes or replicas, found `replicas`; did you mean `3 replicas`?",
            "{text}"
        );
    }
}

#[test]
fn invalid_clusters_are_diagnosed() {
    for (text, expected) in [
        ("ids", "expected an ID scheme"),
        ("ids a: guid", "unknown ID scheme"),
        ("ids snowflak", "snowflake"),
        ("ids ulid, 0 nodes", "1 to"),
        ("ids ulid, 1001 nodes", "1000"),
        ("ids ulid, 0/s", "above 0/s"),
        ("ids ulid, pages of 0", "2 to"),
        ("ids ulid, backwards", "expected one of `refuse`, `wait`, `trust`"),
        ("ids ulid, backwards sleep", "unknown clock regression policy"),
        ("ids ulid, 7 apples", "apples"),
        ("ids ulid, 100001 ids", "100000"),
        ("ids ulid, 60000 ids\nids b: ulid, 60000 ids", "in total"),
        ("ids ulid\nids uuidv4", "need names"),
        ("ring a: 3 nodes\nids a: ulid", "already"),
        ("at 1s ids ulid", "is a declaration"),
        ("at 1s bounded 3 nodes", "is a declaration"),
        ("bounded 3 nodes", "only available as a placement analysis"),
        ("place a: raft, 3 nodes", "strategy"),
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{text}: {diagnostics:?}"
        );
    }
}

#[test]
fn load_must_name_a_declared_cluster() {
    let diagnostics = parse(LABS, "ring a: 3 nodes\nload b: 100 keys\n").diagnostics;
    let is_reported = diagnostics
        .iter()
        .any(|diagnostic| !diagnostic.is_warning && diagnostic.message == "unknown cluster `b`");
    assert!(is_reported, "{diagnostics:?}");
    // The declaration may come later.
    let diagnostics = parse(LABS, "load a: 100 keys\nring a: 3 nodes\n").diagnostics;
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}
