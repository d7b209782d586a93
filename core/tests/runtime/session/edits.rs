//! Editing a scenario mid-run must be equivalent to running the new text from the start.
//!
//! A session holds two instances of the simulation, and both must match: `playback_run` at the
//! displayed time and the *frontier*, the furthest state computed. `compute(n)` advances the
//! frontier by about `n` events and returns true at the end. `lanes` holds the UI timeline's marks.
//!
//! After an edit, the session resumes from a checkpoint taken before the *divergence time*, at
//! which the old and new scenarios first differ. A *trigger* is a `when` statement, which reacts to
//! an event, or an `after` statement that follows it with a delay. `trigger_state` returns the
//! triggers that are waiting out a delay and those that have fired. `verdicts` are the results of
//! the `expect` lines.

use shardlab::LABS;
use shardlab::base::Rng;
use shardlab::scenario;
use shardlab::session::script::Script;
use shardlab::session::*;

/// Number of leading `LINE_TEMPLATES` that are timed or triggered statements.
const TIMED_TEMPLATE_COUNT: u64 = 19;
/// Lines of a random scenario that precede its first timed statement.
const HEADER_LINES: usize = 6;
/// A probability of 50 %, in parts per million.
const HALF_PPM: u32 = 500_000;

/// `{t}` is a random time, `{d}` a random delay and `{n}` a number from 1 to 3.
/// A `when` trigger with `again` fires on every matching event. `nemesis` injects the listed faults
/// at random; `lose` is message loss. `caption` only shows a text, and `c7` to `c9` are clients.
const LINE_TEMPLATES: [&str; 26] = [
    "at {t} crash n{n}",
    "at {t} restart n{n}",
    "at {t} pause n{n}",
    "at {t} resume n{n}",
    "at {t} partition n{n}",
    "at {t} heal",
    "at {t} slow n{n} 4x",
    "at {t} caption \"at {t}\"",
    "at {t} c9: put \"user:{n}\" {n}",
    "every 400ms from {t} until {t} caption \"tick {n}\"",
    "every 900ms from {t} caption \"tock {n}\"",
    "every 700ms from {t} until {t} c8: get \"user:{n}\"",
    "when n{n} crashed caption \"down {n}\"",
    "when crashed again caption \"node crashed\"\nafter {d} restart n{n}",
    "when n{n} crashed caption \"first\"\nafter {d} caption \"second\"\nafter {d} caption \"third\"",
    "when started again caption \"node restarted\"\nafter {d} caption \"still up\"",
    "when crashed again pause n{n}\nafter {d} resume n{n}",
    "when n{n} started c7: put \"user:{n}\" 7",
    "at {t} caption \"before\"\nafter {d} caption \"later\"",
    "disk n{n} sync 2ms",
    "skew n{n} 20ms",
    "# comment",
    "summary  Edited summary",
    "nemesis  crash pause, every 200ms..900ms, lasting 100ms..700ms, from {t}, until 4s",
    "nemesis  partition lose, every 300ms..1s, lasting 100ms..700ms, until 3s",
    "expect   failed < {n}",
];

fn random_line(rng: &mut Rng) -> String {
    // Prefer timed statements, whose edits let the session reuse a prefix of the run.
    let index = match rng.below(4) {
        0 => rng.below(LINE_TEMPLATES.len() as u64),
        _ => rng.below(TIMED_TEMPLATE_COUNT),
    };
    let mut text = String::from(LINE_TEMPLATES[index as usize]);
    while let Some((before, rest)) = text.split_once('{') {
        let replacement = match rest.as_bytes().first() {
            // Round times often coincide with other statements; the 37 ms offset avoids that.
            Some(b't') => format!("{}ms", rng.between(1, 48) * 100 + rng.below(2) * 37),
            Some(b'd') => format!("{}ms", rng.between(1, 30) * 100),
            _ => format!("{}", rng.between(1, 3)),
        };
        text = format!("{before}{replacement}{}", &rest[2..]);
    }
    text
}

fn random_scenario(rng: &mut Rng) -> Vec<String> {
    let cluster = match rng.below(3) {
        0 => "raft 3 nodes",
        1 => "ring 4 nodes, 8 vnodes, 2 copies",
        _ => "ring 3 nodes, 8 vnodes, 3 copies",
    };
    let header = format!(
        "title Edits\nseed {}\nend 5s\n{cluster}\nload 40 keys \"user:{{n}}\", values 20B\n\
         traffic c: 500/s, 70% get 30% put, 3 clients\nat 4.9s caption \"late\"",
        rng.below(1_000)
    );
    let mut lines: Vec<String> = header.lines().map(String::from).collect();
    let common_lines =
        ["when crashed again caption \"down\"", "after 900ms restart n2", "at 2s crash n2"];
    lines.extend(common_lines.map(String::from));
    for _ in 0..rng.between(3, 10) {
        lines.push(random_line(rng));
    }
    lines.push(String::from("expect always lost = 0"));
    lines.push(String::from("expect available"));
    lines
}

fn random_edit(rng: &mut Rng, lines: &[String]) -> Vec<String> {
    let mut lines = lines.to_vec();
    // Leave the header alone: changing it would discard the whole run.
    let position =
        |rng: &mut Rng, len: usize| HEADER_LINES + rng.below((len - HEADER_LINES) as u64) as usize;
    for _ in 0..rng.between(1, 2) {
        let index = position(rng, lines.len());
        match rng.below(4) {
            0 => lines.insert(index, random_line(rng)),
            1 if lines.len() > HEADER_LINES + 1 => drop(lines.remove(index)),
            2 => lines[index] = random_line(rng),
            _ => {
                let other = position(rng, lines.len());
                lines.swap(index, other);
            }
        }
    }
    lines
}

fn run_to_end(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    while !session.compute(2_000) {}
    session
}

fn assert_same(edited: &Session, fresh: &Session, text: &str) {
    assert_eq!(edited.now(), fresh.now(), "{text}");
    for (edited_run, fresh_run) in [
        (edited.playback_run(), fresh.playback_run()),
        (edited.timeline().frontier(), fresh.timeline().frontier()),
    ] {
        assert_eq!(edited_run.world.trace_hash(), fresh_run.world.trace_hash(), "{text}");
        assert_eq!(edited_run.trigger_state(), fresh_run.trigger_state(), "{text}");
    }
    assert_eq!(edited.verdicts(), fresh.verdicts(), "{text}");
    assert_eq!(edited.lanes(), fresh.lanes(), "{text}");
}

#[test]
fn random_edits_match_fresh_runs() {
    let mut rng = Rng::derive(/* seed */ 11, /* stream */ 14);
    // Coverage: edits that reused a checkpoint, had pending triggers, or had fired triggers.
    let (mut reused_checkpoints, mut with_pending_triggers, mut with_fired_triggers) = (0, 0, 0);
    for _ in 0..150 {
        let mut lines = random_scenario(&mut rng);
        let mut session = Session::open(LABS, &lines.join("\n"));
        for _ in 0..2 {
            let end_micros = 5_000_000;
            session.seek(Time(rng.below(end_micros)));
            // In half of the cases, the run is fully computed before the edit.
            if rng.bernoulli(HALF_PPM) {
                while !session.compute(2_000) {}
            }
            let edited_lines = random_edit(&mut rng, &lines);
            let (old, new) = (lines.join("\n"), edited_lines.join("\n"));
            // A `Script` is a parsed scenario with its inputs. This one serves only to find the
            // checkpoint from which the edit will resume, for the coverage counters.
            let scenario = scenario::parse(LABS, &new).scenario;
            let script = Script::new(
                scenario,
                session.script().files.clone(),
                precomputed::Precomputed::default(),
                Limits::BATCH,
            );
            if let Some(Time(divergence_micros @ 1..)) = session.script().divergence_time(&script) {
                let run = session.timeline().checkpoint_at(Time(divergence_micros - 1));
                let triggers = run.trigger_state();
                reused_checkpoints += u32::from(run.now() > Time::ZERO);
                with_pending_triggers += u32::from(!triggers.delayed.is_empty());
                with_fired_triggers += u32::from(!triggers.fired.is_empty());
            }
            session.edit(&new);
            let mut fresh = Session::open(LABS, &new);
            fresh.seek(session.now());
            let context = format!("before:\n{old}\n\nafter:\n{new}\n");
            assert_eq!(
                session.playback_run().world.trace_hash(),
                fresh.playback_run().world.trace_hash(),
                "{context}"
            );
            assert_eq!(
                session.playback_run().trigger_state(),
                fresh.playback_run().trigger_state(),
                "{context}"
            );
            while !session.compute(2_000) {}
            while !fresh.compute(2_000) {}
            assert_same(&session, &fresh, &context);
            lines = edited_lines;
        }
    }
    assert!(
        reused_checkpoints > 60 && with_pending_triggers > 20 && with_fired_triggers > 40,
        "{reused_checkpoints} {with_pending_triggers} {with_fired_triggers}"
    );
}

#[test]
fn removing_line_preserves_trigger_identity() {
    // Removing `extra_line` shifts the statement indexes of the triggers below it. At that time,
    // "A" has fired and "A, later" is pending; each caption must still appear exactly once.
    let text = |extra_line: &str| {
        format!(
            "seed 5\nend 6s\nring 3 nodes, 16 vnodes, 2 copies\nload 600 keys \"user:{{n}}\"
traffic c: 1000/s, 4 clients\nat 1s join n4\n{extra_line}when n4 joined caption \"A\"
after 4s caption \"A, later\"\nwhen n3 crashed caption \"B\"\nat 5s crash n3\nexpect lost = 0\n"
        )
    };
    let (before, after) = (text("at 4.5s caption \"late\"\n"), text(""));
    let mut session = run_to_end(&before);
    session.edit(&after);
    while !session.compute(1_000) {}
    let fresh = run_to_end(&after);
    assert_eq!(session.lanes().captions, fresh.lanes().captions);
    let captions: Vec<String> = fresh.lanes().captions.into_iter().map(|mark| mark.text).collect();
    assert_eq!(captions.len(), 3, "{captions:?}");
    assert_eq!(session.trace_hash(), fresh.trace_hash());
}

#[test]
fn discarding_future_statements_keeps_the_past_faults_of_a_nemesis() {
    let mut session = run_to_end("raft 3 nodes\nnemesis crash, until 3s\nend 4s\n");
    session.seek(Time(1_100_000));
    session.discard_future_statements();
    let text = session.text();
    assert!(text.contains("at 1000ms crash") && !text.contains("restart"), "{text}");
}

#[test]
fn inserting_at_the_end_extends_a_run_without_a_key_value_store() {
    let mut session = run_to_end("database x = 1\nt1: write x = 2\nend 4s\n");
    session.insert_statement_at(Time(4_000_000), "t1: commit");
    assert!(session.text().contains("end      9s"), "{}", session.text());
}
