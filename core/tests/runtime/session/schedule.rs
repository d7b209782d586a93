//! Repeated statements and nemesis faults last as long as the run, and do not depend on its end.
//! The parser expands the first minute of a long nemesis, and the run draws the later faults.

use shardlab::LABS;
use shardlab::scenario::nemesis::expand_source;
use shardlab::scenario::{Edit, apply_edit, parse};
use shardlab::session::precomputed::Precomputed;
use shardlab::session::script::Script;
use shardlab::session::{Limits, Session, Time};
use std::rc::Rc;

const FAULTY_CLUSTER: &str = "raft 3 nodes\nnetwork loss 1%\nevery 7s c1: put x 1
nemesis crash partition lose, until never\nnemesis slow, every 1s, until never\n";

fn seconds(count: u64) -> Time {
    Time(count * 1_000_000)
}

fn final_hash(mut session: Session) -> u64 {
    session.run_to_end();
    session.timeline().frontier().world.trace_hash()
}

fn divergence_time(old: &str, new: &str) -> Option<Time> {
    let files = Session::open(LABS, "").files();
    let [old, new] = [old, new].map(|text| {
        let scenario = parse(LABS, text).scenario;
        Script::new(scenario, Rc::clone(&files), Precomputed::default(), Limits::INTERACTIVE)
    });
    old.divergence_time(&new)
}

#[test]
fn a_statement_repeats_until_the_end() {
    let mut session =
        Session::open(LABS, "raft 1 nodes\nevery 1ms heal\nat 12s stop\nevery 1s heal");
    session.run_to_end();
    let counts = session.timeline().frontier().execution_counts(session.script());
    assert_eq!(Vec::from_iter(counts.iter().map(|counts| counts.executions)), [12_000, 1, 11]);
}

#[test]
fn later_faults_equal_their_expansion() {
    let text = format!("{FAULTY_CLUSTER}end 90s\n");
    assert!(parse(LABS, &text).diagnostics.is_empty());
    let expanded = expand_source(LABS, &text).expect("the scenario has a nemesis");
    assert!(expanded.contains("at 89000ms slow"), "{expanded}");
    assert_eq!(final_hash(Session::open(LABS, &text)), final_hash(Session::open(LABS, &expanded)));
}

#[test]
fn an_edit_amid_later_faults_equals_a_fresh_run() {
    let mut session = Session::open(LABS, &format!("{FAULTY_CLUSTER}end 80s\n"));
    session.seek(seconds(70));
    let edited = format!("at 75s lose 3%\n{FAULTY_CLUSTER}end 90s\n");
    session.edit(&edited);
    assert_eq!(final_hash(session), final_hash(Session::open(LABS, &edited)));
}

#[test]
fn a_timed_statement_leaves_the_past_alone() {
    let old = format!("{FAULTY_CLUSTER}end never\n");
    for command in ["crash n1", "join n4", "c9: delete x", "lose leader 5%"] {
        for new in [format!("at 600s {command}\n{old}"), format!("{old}at 600s {command}\n")] {
            assert_eq!(divergence_time(&old, &new), Some(seconds(600)), "{new}");
        }
    }
}

#[test]
fn a_new_nemesis_leaves_the_past_alone() {
    let old = "raft 3 nodes\nend never\n";
    let new = format!("{old}nemesis crash, from 600s, until never\n");
    assert_eq!(divergence_time(old, &new), Some(seconds(600)));
}

#[test]
fn runs_with_different_ends_agree_until_the_earlier_one() {
    let [old, new] = ["90s", "never"].map(|end| format!("{FAULTY_CLUSTER}end {end}\n"));
    assert_eq!(divergence_time(&old, &new), Some(Time(90_000_001)));
}

#[test]
fn a_batch_run_of_an_endless_scenario_is_finite() {
    let text = format!("{FAULTY_CLUSTER}end never\n");
    assert_eq!(Session::open(LABS, &text).finite_text(), format!("{FAULTY_CLUSTER}end      60s\n"));
    assert_eq!(Session::open(LABS, &format!("{text}at 70s heal")).end(), seconds(75));
}

#[test]
fn a_nemesis_is_as_endless_as_its_scenario() {
    let text = "raft 3 nodes\nnemesis crash, from 100s\nend never\n";
    assert!(parse(LABS, text).diagnostics.is_empty());
    let finite = Session::open(LABS, text).with_limits(Limits::INTERACTIVE).finite_text();
    assert!(finite.contains("from 100s, until never\n"), "{finite}");
    assert_eq!(divergence_time(text, &finite), Some(Time(130_000_001)));
    let diagnostics = parse(LABS, &text.replace("never", "200s")).diagnostics;
    assert!(diagnostics.iter().any(|error| error.message.contains("must be later than")));
}

#[test]
fn changing_the_faults_at_the_live_edge_recomputes_nothing() {
    let text = format!("{FAULTY_CLUSTER}end never\n");
    let open = |text: &str| Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    let mut session = open(&text);
    for (second, faults) in
        [(20, Some("pause")), (70, Some("crash")), (80, None), (90, Some("lose"))]
    {
        session.seek(seconds(second));
        let simulated = session.simulated_event_count();
        session.rewrite(&Edit::Nemesis(faults));
        assert_eq!(session.simulated_event_count(), simulated, "{}", session.text());
        assert_eq!(session.nemesis_faults().as_deref(), faults);
    }
    let mut fresh = open(session.text());
    for second in [100, 75] {
        session.seek(seconds(second));
        fresh.seek(seconds(second));
        assert_eq!(
            session.playback_run().world.trace_hash(),
            fresh.playback_run().world.trace_hash()
        );
    }
}

#[test]
fn an_endless_run_warns_about_a_statement_without_effect() {
    let text = "raft 3 nodes\nat 1s crash n1\nat 2s crash n1\nend never\n";
    let mut session = Session::open(LABS, text).with_limits(Limits::INTERACTIVE);
    session.seek(seconds(3));
    assert!(session.runtime_warnings().iter().any(|warning| warning.line == 3));
}

#[test]
fn discarding_the_future_ends_an_endless_nemesis() {
    let mut session = Session::open(LABS, &format!("{FAULTY_CLUSTER}end 90s\n"));
    session.seek(seconds(70));
    let hash = session.playback_run().world.trace_hash();
    session.discard_future_statements();
    assert_eq!(session.nemesis_faults(), None);
    assert_eq!(session.playback_run().world.trace_hash(), hash);
}

#[test]
fn quorum_availability_after_an_edit_equals_that_of_a_fresh_run() {
    let base = "quorum 3 nodes\nat 100ms c1: put x 1\nat 1s crash n3\nat 2s restart n3\n\
                expect available\n";
    // The write makes the earlier crash an outage.
    let strict = "at 4s c1: put x 2 by ALL\nend 5s";
    for (old, new, holds) in [
        ("end 5s", strict, false),
        (strict, "end 5s", true),
        ("at 4s c1: put x 2 by ALL\nend 3s", strict, false),
    ] {
        let mut session = Session::open(LABS, &format!("{base}{old}"));
        session.seek(Time(2_500_000));
        session.edit(&format!("{base}{new}"));
        session.run_to_end();
        let mut fresh = Session::open(LABS, session.text());
        fresh.run_to_end();
        assert_eq!(session.verdicts(), fresh.verdicts(), "{old}");
        assert_eq!(session.verdicts()[0].holds, Some(holds), "{old}");
    }
}

#[test]
fn a_quorum_operation_leaves_the_past_of_an_endless_run_alone() {
    for (invariant, operation) in
        [("available", "put x 1"), ("available", "get x by ALL"), ("durable", "put x 1 by ALL")]
    {
        let old = format!("quorum 3 nodes\ntraffic 5/s, 100% put\nend never\nexpect {invariant}\n");
        let new = format!("{old}at 600s c9: {operation}\n");
        assert_eq!(divergence_time(&old, &new), Some(seconds(600)), "{new}");
    }
}

#[test]
fn replacing_a_finished_nemesis_of_an_endless_run_causes_no_warning() {
    let old = "raft 3 nodes\nnemesis crash, until 5s\nend never\n";
    let new = apply_edit(old, &Edit::Nemesis(Some("pause")), seconds(9));
    assert!(new.contains("until 5s, stopping 9001ms"), "{new}");
    let diagnostics = Session::open(LABS, &new).diagnostics();
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}

#[test]
fn a_nemesis_that_cannot_act_as_written_is_reported() {
    for (options, warning) in [
        ("from 200s, until never", "before this nemesis begins"),
        ("stopping 90s", "`stopping` has no effect"),
    ] {
        let text = format!("ring 3 nodes\nnemesis crash, {options}\nend 100s\n");
        let diagnostics = Session::open(LABS, &text).diagnostics();
        let is_reported = diagnostics.iter().any(|diagnostic| diagnostic.message.contains(warning));
        assert!(is_reported, "{diagnostics:?}");
    }
}

#[test]
fn a_batch_run_of_an_endless_scenario_leaves_time_for_late_statements() {
    for (line, end_seconds) in
        [("nemesis crash, from 100s", 135), ("when n1 crashed from 100s restart n1", 105)]
    {
        let session = Session::open(LABS, &format!("ring 3 nodes\n{line}\nend never\n"));
        assert_eq!(session.end(), Time(end_seconds * 1_000_000), "{line}");
    }
}

#[test]
fn an_endless_run_requires_a_quorum_only_once_it_is_requested() {
    let base = "quorum 3 nodes\nend never\nexpect available\nat 100ms c1: put x 1\n\
                at 3s crash n3\nat 4s restart n3\nat 7s c1: put x 3\nat 8s c1: get x\n";
    for (at, holds) in [("2s", false), ("6s", true)] {
        let mut session = Session::open(LABS, &format!("{base}at {at} c1: put x 2 by ALL\n"));
        session.run_to_end();
        assert_eq!(session.verdicts()[0].holds, Some(holds), "{at}");
    }
}

#[test]
fn a_new_trigger_leaves_the_past_alone() {
    let old = "raft 3 nodes\nend 6s\nat 1s crash n1\nat 2s restart n1\nat 4s crash n1\n";
    let new = format!("{old}when n1 crashed from 3s restart n1\n");
    assert_eq!(divergence_time(old, &new), Some(seconds(3)));
    assert_eq!(divergence_time(old, &new.replace("from 3s ", "")), None);
    let mut session = Session::open(LABS, old);
    session.seek(Time(2_500_000));
    session.edit(&new);
    assert_eq!(final_hash(session), final_hash(Session::open(LABS, &new)));
}
