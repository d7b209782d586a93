//! On expensive scenarios, each `compute` call does bounded work (counted, not timed), and
//! incremental execution matches eager execution.

use shardlab::LABS;
use shardlab::session::*;

const SHAPES: [&str; 9] = [
    // Scores every node-key pair, initially and after each weight change.
    "place a: rendezvous, 400 nodes\nload 30000 keys \"user:{n}\"\nat 1s weight n1 2\nat 2s weight n2 3\n",
    // Repeatedly rebuilds a large lookup table.
    "end 2s\nplace a: maglev, 300 nodes, 300007 slots\nload 10 keys \"user:{n}\"\nevery 10ms from 1s until 1200ms weight n1 2\n",
    // Extremely skewed weights.
    "place a: maglev, 300 nodes, 100003 slots\nload 10 keys \"user:{n}\"\nat 1s weight n1 1000\n",
    // Nearly full nodes cause long overflow chains.
    "place a: bounded, 200 nodes, 20 vnodes, 1% over\nload 60000 keys \"user:{n}\"\nat 1s leave n3\nat 2s join n900\n",
    // Many ring points.
    "place a: ring, 1000 nodes, 400 vnodes\nload 10 keys \"user:{n}\"\nat 1s leave n3\n",
    // Many probes per key.
    "place a: multiprobe, 50 nodes, 1000 probes\nload 5000 keys \"user:{n}\"\nat 1s join n99\n",
    // Many replicas to preload.
    "end 1600ms\nring 8 nodes, 64 vnodes, 4 replicas\nload 60000 keys \"user:{n}\", values 10B\nat 1s crash n1\n",
    "end 1600ms\nrendezvous 60 nodes, 3 copies\nload 30000 keys \"user:{n}\"\nload these a b c\n",
    // One statement that affects several analyses and nodes.
    "place a: rendezvous, 200 nodes\nplace b: multiprobe, 200 nodes, 100 probes\nload 20000 keys \"user:{n}\"\nat 1s leave n1 n2 n3 n4\n",
];

/// 400 events, plus slightly more than one seek slice each for the simulation front and the view.
const MOST: u64 = 400 * 64 + 2 * 4_000_000 + 2 * 500_000;

fn spent(session: &Session) -> u64 {
    session.timeline().front().work() + session.preparing().map_or(0, |progress| progress.done)
}

#[test]
fn compute_comes_back_after_bounded_work_whatever_the_text() {
    for text in SHAPES {
        let mut steps = Session::open_in_steps(LABS, text);
        assert!(steps.diagnostics().is_empty(), "{text}{:?}", steps.diagnostics());
        assert!(steps.preparing().is_some(), "it is long: {text}");
        assert_eq!(spent(&steps), 0);
        // The UI may query the session at any time.
        let _ = (steps.snapshot(), steps.lanes(), steps.verdicts(), steps.metrics());
        let _ = (steps.keys(0, 100), steps.density(0, 10), steps.where_is("x"));
        steps.step_event();
        steps.step_back();
        steps.seek(Time(1_500_000));
        let (mut calls, mut most) = (0, 0);
        loop {
            let (before, view) = (spent(&steps), steps.view().work());
            let done = steps.compute(400);
            most = most.max(spent(&steps).saturating_sub(before));
            // The view may jump to a checkpoint; replay from there is bounded too.
            let checkpoint = steps.timeline().checkpoint_at(steps.view().now()).work();
            assert!(steps.view().work().saturating_sub(view.max(checkpoint)) <= MOST, "{text}");
            calls += 1;
            assert!(calls < 1_000_000, "{text}");
            if done {
                break;
            }
        }
        assert!(most <= MOST, "{most} steps in one call: {text}");
        assert!(calls > 20, "{calls} calls: {text}");
        assert_eq!(steps.now(), Time(1_500_000));
        let mut whole = Session::open(LABS, text);
        while !whole.compute(1_000_000) {}
        assert_eq!(steps.hash(), whole.hash(), "{text}");
        whole.seek(Time(1_500_000));
        assert_eq!(steps.view().world.hash(), whole.view().world.hash(), "{text}");
        let rows = |session: &Session| -> Vec<_> {
            session.metrics().into_iter().map(|it| (it.name, it.value)).collect()
        };
        assert_eq!(rows(&steps), rows(&whole), "{text}");
    }
}

#[test]
fn a_text_that_is_edited_while_it_works_goes_on_with_the_new_one() {
    let mut session = Session::open_in_steps(LABS, SHAPES[0]);
    for _ in 0..30 {
        session.compute(400);
    }
    let (rendezvous, smaller) = (SHAPES[0], "place a: jump, 4 nodes\nload 10 keys \"user:{n}\"\n");
    session.edit(smaller);
    assert!(session.preparing().is_none());
    while !session.compute(400) {}
    assert_eq!(session.hash(), whole_hash(smaller));
    session.edit(rendezvous);
    while session.preparing().is_some() {
        session.compute(400);
    }
    // Edit a later statement while a topology change is being computed.
    session.seek(Time(1_000_000));
    session.compute(400);
    session.edit(&rendezvous.replace("at 2s weight n2 3", "at 3s weight n4 3"));
    while !session.compute(400) {}
    assert_eq!(session.hash(), whole_hash(session.text()));
}

fn whole_hash(text: &str) -> u64 {
    let mut session = Session::open(LABS, text);
    while !session.compute(1_000_000) {}
    session.hash()
}
