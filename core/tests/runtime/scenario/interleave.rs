//! Interleavings of the steps of concurrent sessions (`t1`, `t2`). Each is a scenario of its own.

use shardlab::LABS;
use shardlab::scenario::interleave::*;
use shardlab::scenario::parse;
use std::collections::BTreeSet;

const SCENARIO: &str = "database x = 1\nt1: read x\nafter 0ms caption \"Now.\"\nt1: write x = 2\nt2: read x\n\
                    t1: commit\nt2: commit\nend 8s\nexpect serializable\n";

#[test]
fn enumerates_each_interleaving_once() {
    let interleavings = Interleavings::from_source(LABS, SCENARIO).expect("two sessions");
    // The two steps of `t2` can take any two of the five positions.
    assert_eq!(interleavings.total(), 10);
    // `text` takes the index of an interleaving, or, if `is_sampled`, the seed of a random one.
    let is_sampled = false;
    let texts: BTreeSet<String> =
        (0..10).map(|rank| interleavings.text(rank, is_sampled)).collect();
    assert_eq!(texts.len(), 10);
    // Captions and expectations are dropped, because they describe the original order.
    for text in texts.iter() {
        assert!(text.starts_with("database x = 1\nt") && text.ends_with("\nend 8s\n"), "{text}");
        let position = |line: &str| text.find(line).expect("every step should be present");
        assert!(
            position("t1: read x") < position("t1: write")
                && position("t1: write") < position("t1: commit")
        );
        assert!(position("t2: read x") < position("t2: commit") && !text.contains("caption"));
        let diagnostics = parse(LABS, text).diagnostics;
        assert_eq!(diagnostics, []);
    }
}

#[test]
fn sampling_covers_all_interleavings() {
    let interleavings = Interleavings::from_source(LABS, SCENARIO).expect("two sessions");
    let mut counts: std::collections::BTreeMap<String, u32> = Default::default();
    let is_sampled = true;
    (0..2_000)
        .for_each(|seed| *counts.entry(interleavings.text(seed, is_sampled)).or_default() += 1);
    assert_eq!(counts.len(), 10);
    // Uniform sampling draws each about 200 times.
    assert!(counts.values().all(|count| (120..300).contains(count)), "{counts:?}");
}

#[test]
fn a_single_session_has_no_interleavings() {
    assert!(Interleavings::from_source(LABS, "database x = 1\nt1: read x\nend 2s\n").is_none());
}

#[test]
fn a_step_keeps_its_continuation_line() {
    let source = "database x = 1\nt1: read\n  x\nt2: read x\n";
    let interleavings = Interleavings::from_source(LABS, source).expect("two sessions");
    assert_eq!(interleavings.text(0, /* is_sampled */ false), source);
}

#[test]
fn a_step_for_one_cluster_stays_in_its_session() {
    let source = "database a: x = 1\ndatabase b: x = 1\nt1: read x\na.t1: commit\nt2: read x\n";
    assert_eq!(Interleavings::from_source(LABS, source).expect("two sessions").total(), 3);
}
