//! Registering a lab from outside the engine is enough for parsing, autocompletion, the keyword
//! reference, simulation and checking to support it.
//!
//! A lab is a plug-in that simulates one kind of system. The toy lab's nodes pass a token in a
//! circle, and its `one-token` invariant says that at most one node holds the token.
//!
//! A verdict is the result of an `expect` line. Its basis is `Measured` if the checker decided it
//! from observations, as opposed to, say, a run in which nothing relevant happened.

use shardlab::lab::Registry;
use shardlab::labs::{ids, quorum, raft, ring};
use shardlab::scenario::complete;
use shardlab::session::{EventView, Session, VerdictBasis, search_reference};
use shardlab_runtime::lab::Field;

static LABS: Registry =
    Registry::new(&[&shardlab_lab_toy::LAB, &ring::LAB, &raft::LAB, &quorum::LAB, &ids::LAB]);

const THREE_NODES: &str = "seed 7\ntoy a: 3 nodes, every 100ms\nend 1s\nexpect one-token";

fn run(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    assert_eq!(session.diagnostics(), [], "{text}");
    session.run_to_end();
    session
}

fn events(session: &Session, kind: &str) -> Vec<EventView> {
    let mut events = session.events(0, session.event_count());
    events.retain(|event| event.kind == kind);
    events
}

#[test]
fn keywords_are_autocompleted() {
    for (prefix, keyword) in [
        ("to", "toy"),
        ("toy a: 3 nodes, ev", "every"),
        ("bug double", "double-token"),
        ("toy 3 nodes\nwhen pas", "passed"),
        ("toy 3 nodes\nat 1s ho", "hold"),
        ("toy 3 nodes\nexpect one-", "one-token"),
        ("toy 3 nodes\nexpect pass", "passes"),
    ] {
        let completions = complete(LABS, prefix, /* cursor */ prefix.len() as u32);
        assert!(
            completions.iter().any(|completion| completion.word == keyword),
            "{prefix}: {completions:?}"
        );
    }
}

#[test]
fn keywords_are_in_the_reference_with_valid_examples() {
    for (keyword, title) in [
        ("toy", "Clusters"),
        ("double-token", "Planted bugs"),
        ("passed", "Trigger events"),
        ("hold", "Lab-specific commands"),
        ("one-token", "Invariants"),
        ("passes", "Metrics"),
    ] {
        let section = search_reference(LABS, keyword)
            .into_iter()
            .find(|section| section.title == title)
            .expect(title);
        let entry = section.entries.iter().find(|entry| entry.keyword == keyword).expect(keyword);
        assert!(!entry.description.is_empty());
        let cluster = if keyword == "toy" { "" } else { "toy a: 3 nodes, every 100ms\n" };
        run(&format!("{cluster}{}\nend 1s", entry.example));
    }
}

#[test]
fn printing_round_trips() {
    let first = run("toy   a: 3   nodes,every 100 ms\nend 1s");
    assert_eq!(first.canonical_text().trim_end(), "toy      a: 3 nodes, every 100 ms\nend      1s");
    let second = run(&first.canonical_text());
    assert_eq!(
        (first.canonical_text(), first.trace_hash()),
        (second.canonical_text(), second.trace_hash())
    );
}

#[test]
fn invalid_statements_are_reported() {
    // Each scenario is paired with a fragment of its diagnostic.
    for (text, expected) in [
        ("toy 0 nodes", "2 to"),
        ("toy 3 apples", "nodes"),
        ("toy 3 nodes, every 0ms", "1ms"),
        ("toy 3 nodes, every", "found end of line"),
        ("at 1s toy 3 nodes", "is a declaration"),
        ("toy 3 nodes\nat 1s hold", "expected a node name"),
        ("toy 3 nodes\nat 1s hold n2 x", "a hold time"),
        ("ring 3 nodes\nat 1s hold n2 1s", "this command requires a"),
    ] {
        let diagnostics = Session::open(LABS, text).diagnostics();
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{text}: {diagnostics:?}"
        );
    }
}

#[test]
fn events_metrics_and_node_state_are_reported() {
    let session = run(THREE_NODES);
    assert_eq!(session.trace_hash(), run(THREE_NODES).trace_hash());
    let passes = events(&session, "passed");
    assert_eq!((&*passes[0].node_name, &*passes[0].text), ("n1", "passes the token to n2"));
    assert_eq!((&*passes[1].node_name, &*passes[1].text), ("n2", "passes the token to n3"));
    assert!(events(&session, "sent").iter().any(|event| event.text.contains("token")));
    assert!((5..=9).contains(&passes.len()), "a pass takes a little over 100 ms");
    let count = passes.len().to_string();
    assert!(
        session
            .final_metrics()
            .iter()
            .any(|metric| metric.name == "passes" && metric.formatted == count)
    );
    let nodes = session.snapshot().nodes;
    assert!(nodes[0].state.contains(&Field::new("State", "holds the token".into())));
    assert!(nodes[1].state.contains(&Field::new("State", "no token".into())));
}

#[test]
fn invariant_holds_only_when_exercised() {
    let verdict = &run(THREE_NODES).verdicts()[0];
    assert_eq!((verdict.holds, verdict.basis), (Some(true), VerdictBasis::Measured));
    assert_eq!(verdict.measured, "peak token holders: 1");
    // This run ends before the token is first passed. An unexercised invariant counts as failed.
    let verdict = &run(&THREE_NODES.replace("1s", "50ms")).verdicts()[0];
    assert_eq!(verdict.holds, Some(false));
    assert!(verdict.reason.contains("the token was never passed"));
}

#[test]
fn planted_bug_is_caught() {
    let session = run(&format!("bug double-token\n{THREE_NODES}"));
    let verdict = &session.verdicts()[0];
    assert_eq!((verdict.holds, verdict.basis), (Some(false), VerdictBasis::Measured));
    assert_ne!(verdict.measured, "peak token holders: 1");
    // `evidence` holds the trace positions of the events that show the violation.
    assert_eq!(session.events(verdict.evidence[0], /* count */ 1)[0].kind, "acquired");
}

#[test]
fn faults_never_duplicate_the_token() {
    let crashes = "nemesis crash pause, every 100ms..300ms, lasting 50ms..200ms, until 9s\nend 10s";
    let duplicates = "network latency 1ms..50ms\nat 10ms duplicate 50%\nend 3s";
    for (seed, faults) in (0..10).flat_map(|seed| [(seed, crashes), (seed, duplicates)]) {
        let text = format!("seed {seed}\ntoy a: 4 nodes, every 20ms\nexpect one-token\n{faults}");
        let verdict = &run(&text).verdicts()[0];
        assert_eq!((verdict.holds, verdict.basis), (Some(true), VerdictBasis::Measured), "{text}");
    }
}

#[test]
fn lab_command_reaches_its_node() {
    let session = run(&format!("{THREE_NODES}\nat 150ms hold n2 600ms"));
    let trace = session.events(0, session.event_count());
    assert!(trace.iter().any(|event| event.text == "hold the token for 600ms"));
    // Holding the token for 600 ms costs at least three passes.
    assert!(events(&session, "passed").len() + 3 <= events(&run(THREE_NODES), "passed").len());
}

#[test]
fn lab_event_fires_a_trigger() {
    // When n2 emits the event `passed`, the trigger shows a caption.
    let session = run("toy 3 nodes\nwhen n2 passed caption \"Now n2.\"\nend 1s");
    assert!(events(&session, "caption")[0].text.contains("Now n2."));
}

#[test]
fn trace_hashes_do_not_depend_on_the_registry() {
    for text in [
        "ring 4 nodes\nload 100 keys \"k{n}\"\ntraffic c: 20/s, 50% get 50% put\nat 1s crash n2\nend 3s",
        "raft 3 nodes\ntraffic c: 20/s, 50% get 50% put\nat 1s crash n2\nend 3s",
        "quorum 4 nodes\ntraffic c: 20/s, 50% get 50% put\nat 1s crash n2\nend 3s",
        "ids a: ulid, 2 nodes, 100/s each, 100 ids\nend 3s",
    ] {
        // `shardlab::LABS` is the built-in registry, whereas `run` uses this file's.
        let mut session = Session::open(shardlab::LABS, text);
        session.run_to_end();
        assert_eq!(run(text).trace_hash(), session.trace_hash(), "{text}");
    }
}
