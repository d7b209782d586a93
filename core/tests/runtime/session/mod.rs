//! Tests of `Session`: seeking, editing, metrics and verdicts.

use shardlab::LABS;
use shardlab::base::Role;
use shardlab::session::*;

mod cliffs;
mod disks;
mod edits;
mod facts;
mod family;
mod figures;
mod halves;
mod history;
mod leader;
mod name;
mod names;
mod orders;
mod overload;
mod reads;
mod remarks;
mod scans;
mod shrink;
mod shrink_mend;
mod study;
mod stumbles;
mod timeline;
mod verdicts;

const TEXT: &str = "\
title    A small ring
seed     5
end      6s
network  latency 1ms..3ms, bandwidth 300kB/s
ring     3 nodes, 16 vnodes, 2 replicas
load     600 keys \"user:{n}\", values 1kB
traffic  c: 60/s, 70% get 30% put, keys uniform, 4 clients
at 1s    join n4
at 2s    crash n2
at 3s    restart n2
when n4 joined  say \"n4 is in\"
expect   durable
expect   lost = 0
";

fn whole(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(1_000) {}
    session
}

/// The UI state at the cursor, excluding the revision.
fn look(session: &Session) -> (Snapshot, Vec<MetricFact>) {
    (session.snapshot(), session.metrics())
}

#[test]
fn a_moment_looks_the_same_however_one_gets_there() {
    let mut straight = Session::open(LABS, TEXT);
    straight.seek(Time(2_500_000));
    let mut about = whole(TEXT);
    for moment in [5_000_000, 100, 2_499_999, 6_000_000, 0, 2_500_000] {
        about.seek(Time(moment));
    }
    assert_eq!(look(&straight), look(&about));
    let mut slowly = Session::open(LABS, TEXT);
    for _ in 0..250 {
        slowly.advance(Span::millis(10));
    }
    assert_eq!(look(&straight), look(&slowly));
}

#[test]
fn an_edit_of_the_past_gives_the_run_that_a_new_start_gives() {
    for at in [1_500_000, 2_000_000, 4_000_000] {
        let mut session = whole(TEXT);
        session.seek(Time(at));
        session.act("crash n3");
        while !session.compute(1_000) {}
        assert_eq!(session.hash(), whole(session.text()).hash(), "at {at}");
        assert_eq!(session.verdicts(), whole(session.text()).verdicts());
        assert_eq!(session.lanes(), whole(session.text()).lanes());
        assert_eq!(session.now(), Time(at), "the moment looked at stays");
        session.undo();
        while !session.compute(1_000) {}
        assert_eq!(session.hash(), whole(TEXT).hash());
        session.redo();
        assert!(session.text().contains("crash n3"));
    }
}

#[test]
fn an_act_stands_before_the_expectations_at_its_time() {
    let mut session = whole(TEXT);
    session.seek(Time(2_345_600));
    session.act("pause n1");
    let lines: Vec<&str> = session.text().lines().collect();
    let at = lines.iter().position(|line| *line == "at 2.3456s pause n1");
    assert_eq!(at.map(|at| lines[at + 1]), Some("expect   durable"), "{}", session.text());
    assert!(session.diagnostics().is_empty());
}

#[test]
fn a_step_back_takes_back_a_step() {
    let mut session = whole(TEXT);
    session.seek(Time(1_400_000));
    let mut looks = vec![look(&session)];
    for _ in 0..5 {
        session.step_event();
        looks.push(look(&session));
    }
    for wanted in looks.iter().rev().skip(1).take(4) {
        session.step_back();
        let (snapshot, _) = look(&session);
        assert_eq!(snapshot.nodes, wanted.0.nodes);
        assert_eq!(snapshot.flights.len(), wanted.0.flights.len());
    }
    let before = session.now();
    session.step_message();
    assert!(session.now() > before);
}

#[test]
fn every_event_has_a_chain_of_causes_that_goes_back_in_time() {
    let session = whole(TEXT);
    let mut longest = 0;
    for seq in (0..session.event_count()).step_by(17) {
        let chain = session.why(seq);
        longest = longest.max(chain.len());
        assert_eq!(chain.last().map(|fact| fact.seq), Some(seq));
        assert!(chain.windows(2).all(|pair| pair[0].at <= pair[1].at));
        assert!(chain[0].cause.is_none() || chain.len() > 100);
    }
    assert!(longest > 5);
}

/// Runs a comparison to completion in small slices.
fn compared(session: &Session, text: &str) -> Compared {
    let mut comparison = Comparison::new(session, text);
    let mut slices = (0..100_000).map(|_| comparison.step(session, 50));
    slices.find(|it| !matches!(it, Compared::SoFar(_))).expect("it comes to an end")
}

#[test]
fn a_comparison_waits_for_a_run_that_is_not_known_yet() {
    let (mut session, other) = (Session::open(LABS, TEXT), format!("{TEXT}\n"));
    session.compute(100);
    let mut comparison = Comparison::new(&session, &other);
    let last = (0..50).fold(Compared::Same, |_, _| comparison.step(&session, 50));
    assert_eq!(last, Compared::SoFar(session.event_count()));
    assert_eq!(compared(&whole(TEXT), &other), Compared::Same);
}

#[test]
fn a_far_moment_is_reached_in_slices_with_progress_and_cancel() {
    let far = Time(5_000_000);
    let mut session = Session::open_in_steps(LABS, measure::MILLION);
    while session.preparing().is_some() {
        session.compute(1_000);
    }
    session.seek(far);
    let progress = session.working().expect("it is on its way");
    assert!(0 < progress.done && progress.done < progress.all, "{progress:?}");
    let mut cancelled = session.clone();
    assert!(cancelled.cancel() && !cancelled.is_underway() && cancelled.now() < far);
    // Playback must not discard the pending seek target.
    while session.is_underway() {
        session.advance(Span(1));
    }
    let mut at_once = Session::open(LABS, measure::MILLION);
    at_once.seek(far);
    assert_eq!(session.snapshot(), at_once.snapshot());
}

#[test]
fn a_what_if_is_kept_and_its_first_difference_found() {
    let mut session = whole(TEXT);
    session.seek(Time(1_500_000));
    session.fork();
    assert_eq!(compared(&session, TEXT), Compared::Same);
    session.act("crash n1");
    while !session.compute(1_000) {}
    let Compared::Differs(difference) = compared(&session, TEXT) else { panic!("the runs differ") };
    assert_eq!(
        difference.here.map(|fact| (fact.kind, fact.at)),
        Some(("crashed", Time(1_500_000)))
    );
    session.switch(0);
    assert_eq!(session.text(), TEXT);
}

#[test]
fn another_seed_is_a_line_of_the_text() {
    let session = Session::open(LABS, TEXT);
    assert!(session.text_with_seed(99).contains("\nseed     99\n"));
    assert!(Session::open(LABS, "ring 3 nodes").text_with_seed(4).starts_with("seed     4\n"));
}

#[test]
fn nothing_that_a_person_can_write_stops_a_session() {
    for text in [
        "",
        "crash n1",
        "expect lost = 0",
        "ring 1000 nodes, 1 vnodes, 8 replicas\nend 1ms",
        "ring 1 node\nat 1s leave n1\nat 2s join n1 n1 n1\nat 3s wipe n1\nat 3s restart n1",
        "modulo 2 nodes\ntraffic x: 100/s\nat 0s cut n1\nevery 1ms heal\nend 50ms",
        "when crashed again  restart n1\nwhen started again  crash n1\nring 2 nodes\nat 1s crash n1",
        "ring 2 nodes\nat 1s drop n1 -> n2 9\nat 1s delay n1 -> n2 5s\nc1: put x 1\nc1: get x",
        "ring a: 2 nodes\nring b: 2 nodes\nexpect moved(c) = 1\nexpect keys(n9) = 0\nat 1s a.n1",
        "load 10 keys\ntraffic c: 1/s",
        "ring a: 9 nodes, 8 replicas\nring b: 9 nodes, 8 replicas\nload 1000000 keys\nend 1ms",
        "ring 3 nodes\nclock n1 drift 50%\nskew n2 -900s\nat 1s skew n2 9000s\nend 3s",
    ] {
        let mut session = Session::open(LABS, text);
        for _ in 0..200 {
            if session.compute(5_000) {
                break;
            }
        }
        session.seek(Time(500_000));
        session.step_event();
        session.step_back();
        let _ = (session.snapshot(), session.lanes(), session.verdicts(), session.metrics());
        session.act("crash n1");
    }
}

#[test]
fn a_large_survey_is_made_ready_in_steps_and_is_the_same_then() {
    let text = "place a: jump, 4 nodes\nplace b: ring, 4 nodes\nload a: 60000 keys \"{n}\"\n\
        load b: 60000 keys \"u{n}\"\nat 1s join n5\nexpect moved(a) in 18%..22%\n";
    let mut whole = Session::open(LABS, text);
    while !whole.compute(1_000) {}
    let mut steps = Session::open_in_steps(LABS, text);
    steps.seek(Time(2_000_000));
    let mut seen = Vec::new();
    while steps.is_underway() {
        seen.extend(steps.preparing().map(|progress| progress.done));
        steps.compute(1_000);
    }
    assert!(seen.len() > 10 && seen.is_sorted());
    while !steps.compute(1_000) {}
    assert_eq!((steps.hash(), steps.now()), (whole.hash(), Time(2_000_000)));
    let number = |session: &Session, name: &str| {
        session.final_metrics().into_iter().find(|it| it.name == name).map(|it| it.value)
    };
    assert_eq!(number(&steps, "keys(b)"), Some(60_000_000_000));
    assert_eq!(number(&steps, "moved(a)"), number(&whole, "moved(a)"));
    // An edit reuses the preparation that it does not affect.
    steps.edit(&text.replace("at 1s join n5\n", "at 1s join n5\nat 2s join n6\n"));
    assert!(steps.preparing().is_none());
    while !steps.compute(1_000) {}
    assert_ne!(number(&steps, "moved(a)"), number(&whole, "moved(a)"));
}

#[test]
fn a_file_that_is_given_is_placed_however_large_it_is() {
    for (count, stepwise) in [(3, false), (3, true), (200_000, true)] {
        let text = "place a: jump, 4 nodes\nload file \"k\"\n";
        let mut session =
            if stepwise { Session::open_in_steps(LABS, text) } else { Session::open(LABS, text) };
        assert_eq!(session.missing_files(), ["k"]);
        session.give_file("k", "user\n".repeat(count).as_bytes());
        while !session.compute(5_000) {}
        assert!(session.missing_files().is_empty());
        let keys = session.final_metrics().into_iter().find(|it| it.name == "keys");
        assert_eq!(keys.map(|it| it.value), Some(count as i64 * 1_000_000));
    }
}

#[test]
fn what_a_file_brings_is_asked_for_as_often_as_it_stands_there() {
    // 90% of the rows share one user. The larger table is sampled.
    for rows in [1_000, 60_000] {
        let mut table = String::from("id,user,note\n");
        for row in 0..rows {
            let user = if row % 10 == 0 { format!("u{row}") } else { String::from("acme") };
            table.push_str(&format!(
                "{row},{user},\"some words, {row}, and more of them to read\"\n"
            ));
        }
        let text = "end 9s\nring 3 nodes\nload file \"t.csv\" column \"user\"\ntraffic c: 300/s, 100% get, 4 clients\n";
        let mut session = Session::open(LABS, text);
        session.give_file("t.csv", table.as_bytes());
        while !session.compute(5_000) {}
        let events = session.events(0, u32::MAX);
        let asked: Vec<_> = events.iter().filter(|it| it.text.starts_with("get ")).collect();
        let often = asked.iter().filter(|it| it.text.contains("acme")).count() * 100 / asked.len();
        assert!(asked.len() > 2_000 && (86..94).contains(&often), "{often} % of {}", asked.len());
        let strange = asked.iter().find(|it| !it.text.contains("acme") && !it.text.contains(" u"));
        assert_eq!(strange.map(|it| &it.text), None, "nobody asks for what is not there");
    }
}

#[test]
fn a_column_is_placed_as_the_choice_of_a_key_has_measured_it() {
    let mut table = String::from("id,tenant\n");
    for row in 0..3_000_u32 {
        let tenant = if row % 5 < 2 { 0 } else { row % 151 };
        table.push_str(&format!("{row},acme{tenant}\n"));
    }
    let mut sample = choice::Sample::new(table.as_bytes());
    sample.read(table.as_bytes(), true);
    let wish = choice::Wish { nodes: 8, then: 9, queries: Vec::new(), guessed: false };
    for (column, name) in ["id", "tenant"].into_iter().enumerate() {
        let measured = choice::measure(&sample, &choice::Key::hashed(&[column]), &wish)
            .expect("there are rows");
        let number = |text: &str, name: &str| {
            let mut session = Session::open(LABS, text);
            session.give_file("t.csv", table.as_bytes());
            while !session.compute(5_000) {}
            let found = session.final_metrics().into_iter().find(|it| it.name == name);
            found.map_or(0.0, |it| it.value as f64 / 1e6)
        };
        let text = format!("place jump, 8 nodes\nload file \"t.csv\" column \"{name}\"\n");
        let balance = number(&text, "balance");
        assert!((balance - measured.balance).abs() < 1e-3, "{balance} {}", measured.balance);
        let moved = number(&format!("{text}at 1s join n9\n"), "moved");
        assert!((moved - measured.moved).abs() < 1e-3, "{moved} {}", measured.moved);
    }
}
