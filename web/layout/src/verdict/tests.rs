//! Tests of how verdicts name the clusters of a scenario.

use super::subject::Clusters;

fn names(text: &str) -> [String; 2] {
    let clusters = Clusters::new(text, ["a", "b"]);
    ["a", "b"].map(|name| clusters.subject(Some(name)).actor().to_owned())
}

#[test]
fn one_letter_clusters_are_named_by_their_difference() {
    assert_eq!(names("modulo a: 4 nodes\nring b: 4 nodes"), ["modulo", "the ring"]);
    assert_eq!(names("raft a: 3 nodes\nraft b: 5 nodes # more"), ["“3 nodes”", "“5 nodes”"]);
    assert_eq!(
        names("raft a: 5 nodes\nraft b: 5 nodes, no pre-vote"),
        ["the baseline", "“no pre-vote”"]
    );
    assert_eq!(names("raft a: 5 nodes\nraft b: 5 nodes"), ["cluster a", "cluster b"]);
}

#[test]
fn the_only_cluster_is_not_named() {
    let subject = Clusters::new("database a: x = 1", ["a"]).subject(Some("a.t1.x"));
    assert_eq!((subject.full_name().as_deref(), subject.row.as_deref()), (Some("t1"), Some("x")));
}
