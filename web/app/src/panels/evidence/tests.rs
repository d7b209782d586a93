//! Checks frames and claims on real runs.

use shardlab::LABS;
use shardlab_runtime::scenario::evidence::Target;
use shardlab_ui::player::StageMode;
use shardlab_ui::player::session::{Session, Time};

use super::claims::{MeasuredClaim, measure};
use super::frame::frame;

const STALE_APPEND: &str =
    include_str!("../../../../../static/scenarios/raft/raft-bug-stale-append.lab");
const TWO_RINGS: &str = "end 1s\nring a: 1 nodes\nring b: 1 nodes\nload a: 10 keys\n\
                         load b: 40 keys\nevidence \"Few\" keys(a), \"Many\" keys(b)\n";

fn run(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(u32::MAX) {}
    session
}

#[test]
fn a_violation_is_held_when_and_where_it_happens() {
    let session = run(STALE_APPEND);
    let frame = frame(&session).unwrap();
    // The deposed leader resumes at 1,388 ms, and its append reaches n3 about 1 ms later.
    assert!((Time(1_388_000)..Time(1_395_000)).contains(&frame.at), "{frame:?}");
    assert!(frame.targets.contains(&Target::Node("n3".to_owned())), "{frame:?}");
    assert_eq!(frame.view, StageMode::Nodes);
}

#[test]
fn a_written_moment_and_view_win_but_stay_within_the_run() {
    let session = run(&format!("{STALE_APPEND}evidence at 9s, view messages\n"));
    let frame = frame(&session).unwrap();
    assert_eq!((frame.at, frame.view), (session.end(), StageMode::Messages));
}

#[test]
fn claims_of_one_metric_share_a_scale() {
    let claim = |label: &str, value: &str, percent| MeasuredClaim::Metric {
        label: label.to_owned(),
        value: Some(value.to_owned()),
        percent: Some(percent),
    };
    assert_eq!(measure(&run(TWO_RINGS)), [claim("Few", "10", 25), claim("Many", "40", 100)]);
}

#[test]
fn claims_do_not_hide_a_failed_expectation() {
    assert!(measure(&run(&format!("{TWO_RINGS}expect keys(a) = 3\n"))).is_empty());
}
