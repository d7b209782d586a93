//! Verdicts of expectations.

use super::*;

#[test]
fn what_was_so_once_says_when() {
    let session = whole(&format!("{TEXT}expect sometimes joins = 0\n"));
    let verdict = session.verdicts().pop().expect("one more than the text has");
    assert_eq!((verdict.holds, &*verdict.measured), (Some(true), "1"));
    assert_eq!(verdict.reason, "It was so at 0s. By now 1: nodes that have joined.");
}

#[test]
fn a_verdict_names_events_that_there_are() {
    let claims = "expect joins = 1\nexpect always lost = 0\nexpect linearizable\n";
    let session = whole(&format!("{TEXT}{claims}"));
    for verdict in session.verdicts() {
        let shown: Vec<_> = verdict.evidence.iter().map(|seq| session.event(*seq)).collect();
        assert!(shown.iter().all(Option::is_some), "{}: {:?}", verdict.text, verdict.evidence);
        // The absence of a violation has no evidence. A join's evidence is its completion event.
        let kinds: Vec<_> = shown.into_iter().flatten().map(|event| event.kind).collect();
        let expected: &[&str] = if verdict.text.contains("joins") { &["done"] } else { &[] };
        assert_eq!(kinds, expected, "{}", verdict.text);
    }
}

#[test]
fn what_a_cut_run_has_not_decided_stays_open() {
    let text = "seed 1\nend 10s\nring 3 nodes, 8 vnodes\nload 50 keys \"k:{n}\"
traffic c: 1000000/s, 50 clients\nexpect lost = 0\nexpect always unavailable-now = 0
expect eventually lost = 0\nexpect sometimes joins = 0\nexpect always joins > 0
expect linearizable\nexpect p99(b) > 0\n";
    let session = whole(text);
    let truncated = session.truncated().expect("a million events are not ten seconds of it");
    assert!(truncated.at < Time(1_000_000) && truncated.events >= 1_000_000, "{truncated:?}");
    assert_eq!(session.end(), truncated.at);
    // Truncation does not change the timeline's bucket width.
    assert_eq!(session.lanes().stretch, Span(10_000_000_u64.div_ceil(240)));
    let verdicts = session.verdicts();
    let holds: Vec<_> = verdicts.iter().map(|verdict| verdict.holds).collect();
    assert_eq!(holds, [None, None, None, Some(true), Some(false), None, None]);
    for verdict in verdicts.iter().filter(|verdict| verdict.holds.is_none()) {
        assert!(verdict.reason.contains("cut at"), "{verdict:?}");
        assert!(verdict.at.is_none() && verdict.measured.len() > 1 || verdict.measured == "0");
    }
    assert!(!session.holds());
    let session = whole("end 10s\nring 3 nodes\ntraffic c: 1000000/s, 50 clients\n");
    assert!(!session.holds(), "that nothing was expected of it does not make it whole");
}

#[test]
fn a_text_that_was_not_understood_does_not_hold() {
    assert!(whole(TEXT).holds());
    assert!(!whole(&format!("{TEXT}expct lost = 0\n")).holds());
}

#[test]
fn a_law_says_nothing_of_those_that_do_not_have_it() {
    let kinds =
        ["ring 3 nodes", "raft 3 nodes", "place a: jump, 4 nodes", "ids ulid, 2 nodes, 50/s each"];
    for (law, has) in [
        ("unique", [false, false, false, true]),
        ("replicated", [true, true, false, false]),
        ("durable", [true, true, false, false]),
        ("available", [true, true, false, false]),
        ("fresh", [true, true, false, false]),
        ("agreement", [false, true, false, false]),
    ] {
        for (kind, has) in kinds.iter().zip(has) {
            let text = format!(
                "end 1s\n{kind}\ntraffic c: 50/s, keys uniform of 5\nexpect {law}\nexpect not {law}\n"
            );
            let session = whole(&text);
            let verdicts = session.verdicts();
            let holds: Vec<_> =
                verdicts.iter().map(|verdict| verdict.holds == Some(true)).collect();
            assert_eq!(holds, [has, false], "{text}{verdicts:?}");
            assert_eq!(verdicts[0].ground == Ground::Missing, !has, "{text}");
            let remarked = |problem: &&Diagnostic| problem.mild && problem.message.contains(law);
            let remarks = session.diagnostics();
            assert_eq!(
                remarks.iter().filter(remarked).count(),
                2 * usize::from(!has),
                "{remarks:?}"
            );
        }
    }
}

#[test]
fn what_nothing_here_counts_is_not_zero() {
    for (kind, foreign) in [
        ("ring 3 nodes", ["collisions", "elections", "fan-out"]),
        ("raft 3 nodes", ["splits", "joins", "heirs"]),
        ("place a: jump, 4 nodes", ["collisions", "elections", "p99"]),
        ("ids ulid, 2 nodes, 50/s each", ["lost", "failed", "elections"]),
    ] {
        for word in foreign {
            let session = whole(&format!("end 1s\n{kind}\nexpect {word} = 0\n"));
            let verdicts = session.verdicts();
            assert_eq!(verdicts[0].holds, Some(false), "{kind}: {verdicts:?}");
            assert_eq!(verdicts[0].ground, Ground::Missing, "{kind}: {verdicts:?}");
        }
    }
}

#[test]
fn what_must_be_so_in_time_has_its_time_from_the_start_or_from_the_last_change() {
    for (text, claim, wanted) in [
        // True from the start, although nothing happens for three seconds.
        ("at 3s c1: get \"k:1\"\n", "eventually failed = 0 within 1s", true),
        ("at 3s c1: put y 1\n", "eventually operations = 1 within 1s", false),
        // A restart resets the deadline, as a heal does.
        (
            "at 1s crash n1 n2 n3\nat 4s restart n1 n2 n3\n",
            "eventually unavailable-now = 0 within 2s",
            true,
        ),
        (
            "at 1s crash n1 n2 n3\nat 4s say \"away\"\n",
            "eventually unavailable-now = 0 within 2s",
            false,
        ),
    ] {
        let text =
            format!("ring 3 nodes\nload 10 keys \"k:{{n}}\"\nend 9s\n{text}expect {claim}\n");
        let session = whole(&text);
        assert!(session.diagnostics().is_empty(), "{text}: {:?}", session.diagnostics());
        let verdict = session.verdicts().pop().expect("one is expected");
        assert_eq!(verdict.holds, Some(wanted), "{text}: {verdict:?}");
        if text.contains("operations") {
            let told = "It is so only since 3.00";
            assert!(verdict.reason.starts_with(told), "{}", verdict.reason);
            assert!(
                verdict.reason.contains("after the start, and not within 1s"),
                "{}",
                verdict.reason
            );
        }
    }
}

#[test]
fn a_law_that_nothing_put_to_the_test_is_neither_held_nor_broken() {
    const NEVER: &str = "end 3s\n";
    const LOADED: &str = "load 10 keys \"k:{n}\"\nend 3s\n";
    const READ: &str = "load 10 keys \"k:{n}\"\nend 3s\nat 1s c1: get \"k:1\"\n";
    const ELSEWHERE: &str = "end 3s\nat 1s c1: get nowhere\n";
    for (happens, law, tested) in [
        (NEVER, "available", false),
        (NEVER, "durable", false),
        (NEVER, "replicated", false),
        (NEVER, "fresh", false),
        (NEVER, "linearizable", false),
        (NEVER, "linearizable(a)", false),
        (LOADED, "available", true),
        (LOADED, "durable", true),
        (LOADED, "replicated", true),
        (LOADED, "fresh", false),
        (READ, "fresh", true),
        (READ, "linearizable(a)", true),
        (ELSEWHERE, "fresh", false),
        (ELSEWHERE, "durable", false),
        (ELSEWHERE, "available", true),
    ] {
        for not in ["", "not "] {
            let session =
                whole(&format!("ring a: 3 nodes, 2 replicas\n{happens}expect {not}{law}\n"));
            let verdict = session.verdicts().pop().expect("one is expected");
            assert_eq!(verdict.is_untested(), !tested, "{happens}{not}{law}: {verdict:?}");
            assert_eq!(verdict.holds, Some(tested && not.is_empty()), "{happens}{not}{law}");
            assert_eq!(session.lanes().verdicts.is_empty(), !tested, "{happens}{not}{law}");
            assert_eq!(session.holds(), tested && not.is_empty());
        }
    }
    // A violation counts as tested even if another cluster was idle.
    let two = "ring a: 1 node\nring b: 1 node\nend 3s\nat 0.5s a.c1: put x 1\nat 1s wipe a.n1\n";
    let verdict = whole(&format!("{two}expect durable\n")).verdicts().pop();
    let verdict = verdict.expect("one is expected");
    assert_eq!((verdict.holds, verdict.is_untested()), (Some(false), false), "{verdict:?}");
}

#[test]
fn judge_and_measures_count_operations_alike() {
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
        let session = whole(&format!("{text}expect operations = {count}\nexpect linearizable\n"));
        let measured: Vec<String> =
            session.verdicts().into_iter().map(|one| one.measured).collect();
        let judged = format!("{count} operations in order");
        assert_eq!(measured, [format!("{count}"), judged], "{text}");
    }
}
