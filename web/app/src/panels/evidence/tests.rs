//! Checks frames and claims on real runs.

use shardlab::LABS;
use shardlab_runtime::scenario::evidence::Target;
use shardlab_ui::player::StageMode;
use shardlab_ui::player::session::{Session, Time};
use shardlab_worker::parameter_sweep::{Metric, VariantResult};

use super::claims::{MeasuredClaim, measure};
use super::frame::frame;
use super::key_events::quoted_events;
use wasm_bindgen_test::wasm_bindgen_test;

const STALE_APPEND: &str =
    include_str!("../../../../../static/scenarios/raft/raft-bug-stale-append.lab");
const TWO_RINGS: &str = "end 1s\nring a: 1 nodes\nring b: 1 nodes\nload a: 10 keys\n\
                         load b: 40 keys\nevidence \"Few\" keys(a), \"Many\" keys(b)\n";

fn run(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(u32::MAX) {}
    session
}

#[wasm_bindgen_test]
fn a_violation_is_held_when_and_where_it_happens() {
    let session = run(STALE_APPEND);
    let frame = frame(&session, StageMode::Nodes).unwrap();
    // The deposed leader resumes at 1,388 ms, and its append reaches n3 about 1 ms later.
    assert!((Time(1_388_000)..Time(1_395_000)).contains(&frame.at), "{frame:?}");
    assert!(frame.targets.contains(&Target::Node("n3".to_owned())), "{frame:?}");
    assert_eq!(frame.view, StageMode::Nodes);
}

#[wasm_bindgen_test]
fn a_written_moment_and_view_win_but_stay_within_the_run() {
    let session = run(&format!("{STALE_APPEND}evidence at 9s, view messages\n"));
    let frame = frame(&session, StageMode::Nodes).unwrap();
    assert_eq!((frame.at, frame.view), (session.end(), StageMode::Messages));
}

#[wasm_bindgen_test]
fn only_a_claim_with_a_chart_ends_on_the_results() {
    let view_of = |text: &str| frame(&run(text), StageMode::Results).unwrap().view;
    assert_eq!(view_of(TWO_RINGS), StageMode::Results);
    assert_eq!(view_of("end 1s\nring 1 nodes\nevidence \"Keys\" keys\n"), StageMode::Nodes);
}

#[wasm_bindgen_test]
fn claims_of_one_metric_share_a_scale() {
    let claim = |label: &str, value: &str, percent| MeasuredClaim::Metric {
        label: label.to_owned(),
        value: Some(value.to_owned()),
        earlier: None,
        percent: Some(percent),
        moment: None,
    };
    assert_eq!(
        measure(&run(TWO_RINGS), &[], &[]),
        [claim("Few", "10", 25), claim("Many", "40", 100)]
    );
}

#[wasm_bindgen_test]
fn claims_do_not_hide_a_failed_expectation() {
    assert!(measure(&run(&format!("{TWO_RINGS}expect keys(a) = 3\n")), &[], &[]).is_empty());
}

fn values(claims: Vec<MeasuredClaim>) -> Vec<String> {
    let value = |claim| match claim {
        MeasuredClaim::Metric { value, .. } => value,
        MeasuredClaim::Verdict { .. } => None,
    };
    claims.into_iter().filter_map(value).collect()
}

const FAILOVER: &str = "raft 3 nodes\nat 50ms campaign n1\nat 1s crash n1\nend 3s\n";

#[wasm_bindgen_test]
fn a_claim_can_show_an_earlier_value() {
    let claims = r#"evidence "Before" elections at 900ms, "After" elections"#;
    assert_eq!(values(measure(&run(&format!("{FAILOVER}{claims}")), &[], &[])), ["1", "2"]);
}

#[wasm_bindgen_test]
fn a_claim_about_a_variant_never_shows_the_base_run() {
    let claims = r#"evidence "Few" keys with 20, "Many" keys with 40"#;
    let session = run(&format!("ring 1 nodes\nload 10 keys\nvary keys 20 40\nend 1s\n{claims}"));
    let finished = VariantResult {
        value: "20".to_owned(),
        numeric_value: Some(20.0),
        scenario: String::new(),
        metrics: vec![Metric { name: "keys".to_owned(), value: 20.0, formatted: "20".to_owned() }],
        error: None,
        truncation_reason: None,
    };
    assert_eq!(values(measure(&session, &[finished], &[])), ["20", "…"]);
}

#[wasm_bindgen_test]
fn only_events_that_occurred_are_quoted() {
    let lines = r#"at 1s caption "n2 crashes"
evidence "Real" event "n1 crashes" from 1s, "Only narrated" event "n2 crashes" from 1s
evidence "Sought too late" event "n1 crashes" from 2s"#;
    let events = quoted_events(&run(&format!("{FAILOVER}{lines}")));
    assert_eq!(events.len(), 1, "{events:?}");
    assert_eq!((events[0].label.as_str(), events[0].micros), ("Real", 1_000_000));
}
