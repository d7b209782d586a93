//! Verdicts: the results of a scenario's `expect` lines.
//!
//! `holds` is `None` while a verdict is undecided, and `evidence` lists the trace events behind it.
//! An invariant is *untested* if the run never exercised it; then it fails, even when negated.
//! `Verdict::basis` is `UnknownName` if the cluster has no such invariant or metric. `measured` is the
//! final value as text. `Session::lanes` returns the rows of the UI's timeline.
//!
//! `SCENARIO` is a hash ring that one node joins. `fresh` requires that reads see acknowledged
//! writes, `replicated` that every key ends up with all its replicas, and `agreement` that Raft's
//! safety invariants hold. `unavailable-now` counts the keys that no running node holds.
//! A `place` cluster only computes key placement, and an `ids` cluster generates unique IDs.

use super::*;

#[test]
fn sometimes_reports_when_it_held() {
    let session = run_to_end(&format!("{SCENARIO}expect sometimes joins = 0\n"));
    let verdict = session.verdicts().pop().expect("appended expectation should have a verdict");
    assert_eq!((verdict.holds, &*verdict.measured), (Some(true), "1"));
    assert_eq!(verdict.reason, "Satisfied at 0s. Now 1: nodes that have joined.");
}

#[test]
fn temporal_operators_are_not_misled_by_the_start_of_a_run_or_by_other_clusters() {
    let two_rings = "ring a: 3 nodes\nring b: 3 nodes\nload 50 keys \"k{n}\"\nend 9s
at 2s join a.n4\nat 8s crash b.n1\n";
    let preloaded = "ring 3 nodes, 3 replicas\nload 10 keys \"k{n}\"\nend 2s\n";
    // The first two IDs already collide, so `unique` is true only while it is vacuous.
    let colliding = "ids auto-increment, 2 shards, 100/s each\nend 1s\n";
    for (scenario, expectation, holds) in [
        (two_rings, "eventually moved-keys(a) > 0 within 1ms", false),
        (two_rings, "eventually moved-keys(a) > 0 within 8s", true),
        (preloaded, "always replicated", true),
        (colliding, "sometimes unique", false),
    ] {
        let session = run_to_end(&format!("{scenario}expect {expectation}\n"));
        let verdict = session.verdicts().into_iter().find(|verdict| verdict.text == expectation);
        assert_eq!(verdict.and_then(|verdict| verdict.holds), Some(holds), "{expectation}");
    }
}

#[test]
fn evidence_refers_to_existing_events() {
    let expectations = "expect joins = 1\nexpect always lost = 0\nexpect linearizable\n";
    let session = run_to_end(&format!("{SCENARIO}{expectations}"));
    for verdict in session.verdicts() {
        let events: Vec<_> = verdict.evidence.iter().map(|seq| session.event(*seq)).collect();
        assert!(events.iter().all(Option::is_some), "{}: {:?}", verdict.text, verdict.evidence);
        // The absence of a violation has no evidence. A join's evidence is its completion event.
        let kinds: Vec<_> = events.into_iter().flatten().map(|event| event.kind).collect();
        let expected: &[&str] = if verdict.text.contains("joins") { &["done"] } else { &[] };
        assert_eq!(kinds, expected, "{}", verdict.text);
    }
}

#[test]
fn truncated_run_leaves_verdicts_undecided() {
    let text = "seed 1\nend 10s\nring 3 nodes, 8 vnodes\nload 50 keys \"k:{n}\"
traffic c: 1000000/s, 50 clients\nexpect lost = 0\nexpect always unavailable-now = 0
expect eventually lost = 0\nexpect sometimes joins = 0\nexpect always joins > 0
expect linearizable\nexpect p99(b) > 0\n";
    let session = run_to_end(text);
    let truncated = session.truncation().expect("run should hit the event limit");
    assert!(truncated.at < Time(1_000_000) && truncated.events >= 1_000_000, "{truncated:?}");
    assert_eq!(session.end(), truncated.at);
    // The width of the buckets follows the time simulated, not the planned 10 s.
    assert_eq!(session.lanes().bucket_width, Duration(3_125));
    let verdicts = session.verdicts();
    let holds: Vec<_> = verdicts.iter().map(|verdict| verdict.holds).collect();
    // Only the satisfied `sometimes` and the violated `always` are decided before the run ends.
    assert_eq!(holds, [None, None, None, Some(true), Some(false), None, None]);
    for verdict in verdicts.iter().filter(|verdict| verdict.holds.is_none()) {
        assert!(verdict.reason.contains("truncated at"), "{verdict:?}");
        // An undecided verdict has no decision time, but still shows what was measured so far:
        // either a count of "0" or a longer text.
        assert!(verdict.at.is_none() && verdict.measured.len() > 1 || verdict.measured == "0");
    }
    assert!(!session.all_expectations_hold());
    let session = run_to_end("end 10s\nring 3 nodes\ntraffic c: 1000000/s, 50 clients\n");
    assert!(
        !session.all_expectations_hold(),
        "a truncated run should not pass, even without expectations"
    );
}

#[test]
fn scenario_with_errors_does_not_hold() {
    assert!(run_to_end(SCENARIO).all_expectations_hold());
    assert!(!run_to_end(&format!("{SCENARIO}expct lost = 0\n")).all_expectations_hold());
}

#[test]
fn unsupported_invariant_is_reported_missing() {
    let kinds =
        ["ring 3 nodes", "raft 3 nodes", "place a: jump, 4 nodes", "ids ulid, 2 nodes, 50/s each"];
    // Each array says which of `kinds` support the invariant.
    for (invariant, supported) in [
        ("unique", [false, false, false, true]),
        ("replicated", [true, true, false, false]),
        ("durable", [true, true, false, false]),
        ("available", [true, true, false, false]),
        ("fresh", [true, true, false, false]),
        ("agreement", [false, true, false, false]),
    ] {
        for (kind, supported) in kinds.iter().zip(supported) {
            let text = format!(
                "end 1s\n{kind}\ntraffic c: 50/s, keys uniform of 5\nexpect {invariant}\nexpect not {invariant}\n"
            );
            let session = run_to_end(&text);
            let verdicts = session.verdicts();
            let holds: Vec<_> =
                verdicts.iter().map(|verdict| verdict.holds == Some(true)).collect();
            assert_eq!(holds, [supported, false], "{text}{verdicts:?}");
            assert_eq!(verdicts[0].basis == VerdictBasis::UnknownName, !supported, "{text}");
            let is_warning = |diagnostic: &&Diagnostic| {
                diagnostic.is_warning && diagnostic.message.contains(invariant)
            };
            // Each of the two `expect` lines warns about an unsupported invariant.
            let diagnostics = session.diagnostics();
            assert_eq!(
                diagnostics.iter().filter(is_warning).count(),
                2 * usize::from(!supported),
                "{diagnostics:?}"
            );
        }
    }
}

#[test]
fn unsupported_metric_is_reported_missing() {
    for (kind, unsupported) in [
        ("ring 3 nodes", ["collisions", "elections", "fan-out"]),
        ("raft 3 nodes", ["splits", "joins", "receiving-nodes"]),
        ("place a: jump, 4 nodes", ["collisions", "elections", "p99"]),
        ("ids ulid, 2 nodes, 50/s each", ["lost", "failed", "elections"]),
    ] {
        for metric in unsupported {
            let session = run_to_end(&format!("end 1s\n{kind}\nexpect {metric} = 0\n"));
            let verdicts = session.verdicts();
            assert_eq!(verdicts[0].holds, Some(false), "{kind}: {verdicts:?}");
            assert_eq!(verdicts[0].basis, VerdictBasis::UnknownName, "{kind}: {verdicts:?}");
        }
    }
}

#[test]
fn eventually_deadline_counts_from_start_or_last_fault_or_recovery() {
    for (text, assertion, expected) in [
        // True from the start, although nothing happens for three seconds.
        ("at 3s c1: get \"k:1\"\n", "eventually failed = 0 within 1s", true),
        // A client operation does not reset the deadline, so 3 s is too late.
        ("at 3s c1: put y 1\n", "eventually operations = 1 within 1s", false),
        // A restart resets the deadline, as a heal does.
        (
            "at 1s crash n1 n2 n3\nat 4s restart n1 n2 n3\n",
            "eventually unavailable-now = 0 within 2s",
            true,
        ),
        // The nodes never restart; the caption is only narration.
        (
            "at 1s crash n1 n2 n3\nat 4s caption \"still down\"\n",
            "eventually unavailable-now = 0 within 2s",
            false,
        ),
    ] {
        let text =
            format!("ring 3 nodes\nload 10 keys \"k:{{n}}\"\nend 9s\n{text}expect {assertion}\n");
        let session = run_to_end(&text);
        assert!(session.diagnostics().is_empty(), "{text}: {:?}", session.diagnostics());
        let verdict = session.verdicts().pop().expect("scenario should have a verdict");
        assert_eq!(verdict.holds, Some(expected), "{text}: {verdict:?}");
        if text.contains("operations") {
            let prefix = "Satisfied only since 3.00";
            assert!(verdict.reason.starts_with(prefix), "{}", verdict.reason);
            assert!(
                verdict.reason.contains("after the start, and not within 1s"),
                "{}",
                verdict.reason
            );
        }
    }
}

#[test]
fn unexercised_invariant_is_untested() {
    const IDLE: &str = "end 3s\n";
    const LOADED: &str = "load 10 keys \"k:{n}\"\nend 3s\n";
    const READ: &str = "load 10 keys \"k:{n}\"\nend 3s\nat 1s c1: get \"k:1\"\n";
    const READ_MISSING: &str = "end 3s\nat 1s c1: get nowhere\n";
    for (statements, invariant, tested) in [
        (IDLE, "available", false),
        (IDLE, "durable", false),
        (IDLE, "replicated", false),
        (IDLE, "fresh", false),
        (IDLE, "linearizable", false),
        (IDLE, "linearizable(a)", false),
        (LOADED, "available", false),
        (LOADED, "durable", true),
        (LOADED, "replicated", true),
        (LOADED, "fresh", false),
        (READ, "fresh", true),
        (READ, "linearizable(a)", true),
        (READ_MISSING, "fresh", false),
        (READ_MISSING, "durable", false),
        (READ_MISSING, "available", true),
    ] {
        for negation in ["", "not "] {
            let session = run_to_end(&format!(
                "ring a: 3 nodes, 2 replicas\n{statements}expect {negation}{invariant}\n"
            ));
            let verdict = session.verdicts().pop().expect("scenario should have a verdict");
            assert_eq!(
                verdict.is_untested(),
                !tested,
                "{statements}{negation}{invariant}: {verdict:?}"
            );
            assert_eq!(
                verdict.holds,
                Some(tested && negation.is_empty()),
                "{statements}{negation}{invariant}"
            );
            // Only a tested verdict gets a marker on the timeline.
            assert_eq!(
                session.lanes().verdicts.is_empty(),
                !tested,
                "{statements}{negation}{invariant}"
            );
            assert_eq!(session.all_expectations_hold(), tested && negation.is_empty());
        }
    }
    // A violation counts as tested even if another cluster was idle.
    let two_clusters =
        "ring a: 1 node\nring b: 1 node\nend 3s\nat 0.5s a.c1: put x 1\nat 1s wipe a.n1\n";
    let verdict = run_to_end(&format!("{two_clusters}expect durable\n")).verdicts().pop();
    let verdict = verdict.expect("scenario should have a verdict");
    assert_eq!((verdict.holds, verdict.is_untested()), (Some(false), false), "{verdict:?}");
}

#[test]
fn checker_and_metrics_agree_on_operation_count() {
    for (text, count) in [
        (
            "raft 3 nodes\nend 4s\nat 1s c1: put x 1 and put y 2\nat 2s c1: get x and get y\nat 3s c1: get x\n",
            5,
        ),
        (
            "ring 3 nodes\nload 20 keys \"k:{n}\"\nend 4s\nat 1s c1: get \"k:1\"\nat 2s c2: put \"k:2\" v\n",
            2,
        ),
    ] {
        let session =
            run_to_end(&format!("{text}expect operations = {count}\nexpect linearizable\n"));
        let measured: Vec<String> =
            session.verdicts().into_iter().map(|verdict| verdict.measured).collect();
        let checker_summary = format!("{count} operations, linearizable");
        assert_eq!(measured, [format!("{count}"), checker_summary], "{text}");
    }
}
