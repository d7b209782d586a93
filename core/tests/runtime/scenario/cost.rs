//! The parser estimates the cost of placing a scenario's keys on nodes, in probes of a node, ring
//! point or slot. It rejects and drops statements that exceed 5,000,000,000 probes.
//!
//! `place` declares a cluster that only computes key placement. Each repetition of a `weight`,
//! `join` or `restart` statement adds to the estimate.

use shardlab::LABS;
use shardlab::scenario::{ParsedScenario, parse};

#[test]
fn excessive_cost_is_rejected_at_parse_time() {
    for (text, expected_span_text) in [
        (
            "place a: maglev, 1000 nodes, 5000011 slots\nload 10 keys \"u{n}\"\nend 60s\n\
             every 5ms from 1s until 40s weight n1 2",
            "every 5ms from 1s until 40s weight n1 2",
        ),
        (
            "place a: rendezvous, 1000 nodes\nload 1000000 keys \"u{n}\"\nend 60s\n\
             every 1s from 1s until 40s join n2000",
            "every 1s from 1s until 40s join n2000",
        ),
        (
            "ring 8 nodes, 64 vnodes, 4 replicas\nload 1000000 keys \"u{n}\"\nend 60s\n\
             every 1s from 1s until 9s restart n1",
            "every 1s from 1s until 9s restart n1",
        ),
    ] {
        let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
        assert_eq!(diagnostics.len(), 1, "{diagnostics:?}");
        let diagnostic = &diagnostics[0];
        assert_eq!(&text[diagnostic.start as usize..diagnostic.end as usize], expected_span_text);
        assert!(
            !diagnostic.is_warning && diagnostic.message.contains("5,000,000,000"),
            "{diagnostic:?}"
        );
        assert!(scenario.statements.is_empty());
    }
    let text = "place a: multiprobe, 9 nodes, 1000 probes\nplace b: multiprobe, 9 nodes, 1000 probes\n\
                load 1000000 keys \"u{n}\"";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(scenario.loads.is_empty() && diagnostics.len() == 1, "{diagnostics:?}");
}

#[test]
fn high_cost_within_limit_is_accepted() {
    for text in [
        "place a: rendezvous, 1000 nodes\nload 1000000 keys \"u{n}\"\nat 1s weight n1 2\nat 2s weight n2 3",
        "place a: maglev, 1000 nodes, 5000011 slots\nload 10 keys \"u{n}\"\nevery 10ms from 1s until 1200ms weight n1 2",
        "ring 8 nodes, 64 vnodes, 4 copies\nload 1000000 keys \"u{n}\"",
        "ring 8 nodes, 64 vnodes, 3 replicas\nload 1000000 keys \"u{n}\"\nat 2s restart n1\nat 3s leave n2",
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert_eq!(diagnostics, [], "{text}");
    }
}

#[test]
fn cheap_repetitions_have_no_limit() {
    let diagnostics =
        parse(LABS, "ring 3 nodes\nend 60s\nevery 1ms from 1s until 60s caption \"x\"").diagnostics;
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}

#[test]
fn load_counts_only_against_its_own_cluster() {
    // `a` stores 1,200,000 copies. If `b` stored the keys too, the total would be over 4,000,000.
    let clusters = "ring a: 8 nodes, 3 replicas\nring b: 8 nodes, 8 replicas\n";
    let ParsedScenario { scenario, diagnostics } =
        parse(LABS, &format!("{clusters}load a: 400000 keys\n"));
    assert_eq!(scenario.loads.len(), 1, "{diagnostics:?}");
    let ParsedScenario { scenario, diagnostics } =
        parse(LABS, &format!("{clusters}load 400000 keys\n"));
    assert!(scenario.loads.is_empty(), "{diagnostics:?}");
}

#[test]
fn listed_keys_count_against_the_key_budget() {
    for (generated, accepted_loads) in [(999_998, 2), (999_999, 1)] {
        let text = format!("place a: jump, 4 nodes\nload {generated} keys\nload these ann bob\n");
        assert_eq!(parse(LABS, &text).scenario.loads.len(), accepted_loads, "{text}");
    }
}
