//! Checks the wording of verdicts, and the choice of highlights, on real runs.

use shardlab::LABS;
use shardlab::session::Limits;

use super::*;
use wasm_bindgen_test::wasm_bindgen_test;

const CLUSTERS: &str = "end 1s\nmodulo a: 1 nodes\nring b: 1 nodes\nload 10 keys \"k:{n}\"";

fn run(expectations: &[&str]) -> Vec<Finding> {
    let text = format!("{CLUSTERS}\nexpect {}", expectations.join("\nexpect "));
    let mut session = Session::open(LABS, &text);
    while !session.compute(u32::MAX) {}
    findings(&session)
}

#[wasm_bindgen_test]
fn only_true_and_exercised_expectations_hold_so_far() {
    let clusters = CLUSTERS.replace("end 1s", "end never");
    let text = format!("{clusters}\nexpect keys(a) = 10\nexpect keys(a) = 3\nexpect fresh");
    let mut session = Session::open(LABS, &text).with_limits(Limits::INTERACTIVE);
    session.seek(Time(1_000_000));
    let holding = finding::holding_so_far(&session);
    let holds = |text: &str| holding.iter().any(|finding| finding.verdict.text == text);
    assert_eq!(["keys(a) = 10", "keys(a) = 3", "fresh"].map(holds), [true, false, false]);
}

#[wasm_bindgen_test]
fn sentences_report_what_happened() {
    let cases = [
        ("lost(a) = 0", "Modulo lost no keys."),
        ("keys(b.n1) = 10", "For the ring, n1 held 10 keys."),
        ("moved(a) in 5%..9%", "Modulo moved 0 % of the keys; expected between 5 % and 9 %."),
        ("keys(a) = keys(b)", "Modulo held 10 keys, the same as for the ring."),
        ("always lost(b) <= 1", "The ring lost at most 1 key throughout the run."),
        ("sometimes keys(a) > 5", "At one point modulo held more than 5 keys."),
        (
            "eventually keys(a) = 3 within 1s",
            "In the end modulo held 10 keys; expected 3 within 1 s.",
        ),
        ("not durable", "No acknowledged write was lost, but a violation was expected."),
        ("fresh", "The run did not test whether no read returned stale data."),
    ];
    for (expectation, sentence) in cases {
        assert_eq!(run(&[expectation])[0].sentence, sentence);
    }
}

#[wasm_bindgen_test]
fn design_reads_problem_cure_cost_unless_an_expectation_fails() {
    let roles = |last| {
        let all = run(&["lost = 0\ntags design", "keys(a) = 10", "keys(b) = 10", last]);
        Vec::from_iter(highlights(all).into_iter().filter_map(|finding| finding.role))
    };
    assert_eq!(roles("lost = 0"), ["Problem", "Cure", "Cost"]);
    assert!(roles("lost = 1").is_empty());
}

#[wasm_bindgen_test]
fn highlights_put_failures_first_and_skip_repetition() {
    let selected = highlights(run(&["durable", "keys(a) = 10", "keys(b) = 10", "lost = 1"]));
    let texts: Vec<_> = selected.iter().map(|finding| &finding.verdict.text).collect();
    assert_eq!(texts, ["lost = 1", "keys(a) = 10", "durable"]);
}

/// A run whose replicas are far enough apart for a read to overtake a write.
fn quorum_run(quorums: &str, expectations: &str) -> Session {
    let text = format!(
        "end 2s\nnetwork latency 1ms..40ms\nquorum 3 nodes, 3 replicas, {quorums}, lww\n\
         load 1 keys \"k:{{n}}\"\ntraffic web: 100/s, 70% get 30% put, 16 clients\n\
         link n1 | n2 n3 latency 200ms\n{expectations}"
    );
    let mut session = Session::open(LABS, &text);
    while !session.compute(u32::MAX) {}
    session
}

#[wasm_bindgen_test]
fn a_stale_read_is_one_violation_with_or_without_an_expectation() {
    let session = quorum_run("read 1, write 1", "");
    let unasked = violation::violations(&session);
    assert_eq!(unasked.first().map(|first| first.label), Some("Stale read"));
    assert_eq!(status::confirmation(&session, &[]), None);
    assert_eq!(violation::violations(&quorum_run("read 1, write 1", "expect fresh")), unasked);
}

#[wasm_bindgen_test]
fn a_missed_target_is_no_violation() {
    let session = quorum_run("read 2, write 2", "expect p99 < 1us");
    assert_eq!(violation::violations(&session), []);
    let confirmed = status::confirmation(&session, &findings(&session));
    assert!(confirmed.is_some_and(|status| status.detail.contains("reads checked")));
}

#[wasm_bindgen_test]
fn stale_reads_are_past_only_after_a_quiet_period() {
    let stale = violation::violations(&quorum_run("read 1, write 1", ""));
    assert!(!violation::have_stopped(&stale, 2_000_000));
    assert!(violation::have_stopped(&stale, 7_000_000));
}
