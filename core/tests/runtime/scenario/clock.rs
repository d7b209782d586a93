//! The warning about clock drift that lets a Raft leader's read lease outlast an election.
//!
//! `drift n1 -50%` and `clock n1 drift -50%` both run that node's clock at half speed.

use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn warns_when_drift_makes_lease_unsafe() {
    // Each case is a scenario and the one-based line of the expected warning, if any.
    for (text, warning_line) in [
        ("raft 3 nodes, reads lease\nat 1s drift n1 -50%", Some(2)),
        ("raft 3 nodes, reads lease\nat 1s drift leader -50%", Some(2)),
        ("raft 3 nodes, lease 140ms\nat 1s drift n1 -45%\nat 2s c1: get x by lease", Some(2)),
        ("raft 3 nodes, lease 140ms\nat 1s drift n1 -45%\nat 2s c1: get x", None),
        ("raft 3 nodes, reads lease\nclock n2 drift 50%", Some(2)),
        ("raft 3 nodes, reads lease\nat 1s drift n1 -30%\nat 2s drift n2 20%", Some(3)),
        ("raft a: 3 nodes, reads lease\nraft b: 3 nodes\nat 1s drift a.n1 -50%", Some(3)),
        ("raft a: 3 nodes, reads lease\nraft b: 3 nodes\nat 1s drift b.n1 -50%", None),
        ("raft 3 nodes, reads lease\nat 1s drift n1 -5%", None),
        // Only relative drift matters, and these clocks are equally slow.
        ("raft 3 nodes, reads lease\ndrift n1 n2 n3 -50%", None),
        ("raft 3 nodes, reads lease\ndrift n1 -50%\ndrift n2 n3 -50%", None),
        // An untimed statement runs first, wherever it stands.
        ("raft 3 nodes, reads lease\nat 1s drift n1 5%\ndrift n1 n2 n3 -50%", Some(2)),
        ("raft 3 nodes\nat 1s drift n1 -50%", None),
        // A scenario that expects a violation drifts on purpose.
        ("raft 3 nodes, reads lease\ndrift n1 -50%\nexpect not linearizable", None),
        ("raft 3 nodes, reads lease\ndrift n1 -50%\nexpect linearizable", Some(2)),
        ("ring 3 nodes\nat 1s drift n1 -50%", None),
    ] {
        let diagnostics = parse(LABS, &format!("{text}\n")).diagnostics;
        // The warning reads "… lease can last …ms, but a new leader can be elected after …ms".
        let warning = diagnostics.iter().find(|diagnostic| diagnostic.message.contains("can last"));
        assert_eq!(
            warning.map(|diagnostic| diagnostic.line),
            warning_line,
            "{text}: {diagnostics:?}"
        );
        assert!(
            warning.is_none_or(|diagnostic| diagnostic.is_warning),
            "excess drift should be a warning, not an error"
        );
    }
}
