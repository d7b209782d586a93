//! Every gallery scenario meets its expectations and has a pinned, reproducible trace.
//!
//! The *gallery* is the set of example scenarios, with one directory per lab (simulated system).
//! `scale::step(quick, full)` returns the sampling stride `quick` in a quick test run and `full` in
//! a full one.
//! A *verdict* is the result of one `expect` line. `run_headless` runs a scenario to its end
//! without keeping the checkpoints that seeking needs.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Write as _;

use harness::quickjs;
use shardlab::LABS;
use shardlab::base::Time;
use shardlab::scenario;
use shardlab::session::comparison::{Comparison, Effect};
use shardlab::session::{Session, WhatIf, decode_link, encode_link, with_seed};
use shardlab_testkit::files::ScenarioFile;
use shardlab_testkit::{assert_holds, bugs, events, files, run_headless, scale};

use crate::golden::format_event;

/// Declares one test per directory of the gallery.
macro_rules! lab_tests {
    ($($lab:ident),*) => {
        const DIRECTORIES: &[&str] = &[$(stringify!($lab)),*];

        mod verdicts_and_traces {
            $(#[test]
            fn $lab() {
                super::check_lab(stringify!($lab));
            })*
        }
    };
}

lab_tests!(commit, ids, placement, program, quorum, raft, ring, shards, sql, storage, transactions);

/// The name and text of every scenario that can run, which programs cannot without QuickJS.
pub(crate) fn gallery() -> Vec<ScenarioFile> {
    let all = DIRECTORIES.iter().flat_map(|lab| files::gallery(lab));
    all.filter(|file| quickjs::can_run(&file.text)).collect()
}

fn trace_hash(text: &str) -> u64 {
    run_headless(LABS, text).trace_hash()
}

/// Runs each scenario of a lab once, and checks its verdicts, descriptions, evidence and trace.
fn check_lab(lab: &str) {
    let scenarios = files::gallery(lab);
    if !scenarios.iter().all(|file| quickjs::can_run(&file.text)) {
        return;
    }
    let rows = scale::par_map(&scenarios, |ScenarioFile { name, text }| {
        let mut session = run_headless(LABS, text);
        assert_holds(&session);
        assert_described(name, &session);
        assert_eq!(crate::evidence::flaws(&mut session), [""; 0], "the evidence of {name}");
        if let Some(what_if) = WhatIf::read(LABS, text) {
            check_what_if(name, &what_if, &session);
        }
        format!("{name:<32} {:016x} {:>8} events\n", session.trace_hash(), session.event_count())
    });
    insta::assert_snapshot!(format!("{lab}_traces"), rows.concat());
}

/// The earlier run meets its expectations too, and the sentence states a difference in a claim.
fn check_what_if(name: &str, what_if: &WhatIf, changed: &Session) {
    let earlier = run_headless(LABS, &what_if.before);
    assert_holds(&earlier);
    let trial = [earlier.run_summary(), changed.run_summary()];
    let Comparison { sentence, fairness, caveats, figures, .. } =
        Comparison::new(LABS, what_if, &[trial]).expect(name);
    assert_eq!(figures[0].effect, Effect::Different, "{name}: {sentence}");
    assert!(!fairness.contains("differs"), "{name}: {fairness}");
    assert_eq!(caveats, [""; 0], "{name}");
}

/// Events and metrics have display text, and verdicts have consistent reasons. A quick test run
/// checks only every 20th chunk of events.
fn assert_described(name: &str, session: &Session) {
    const CHUNK: u32 = 1_000;
    for from in (0..session.event_count()).step_by(CHUNK as usize * scale::step(20, 1)) {
        for event in session.events(from, CHUNK) {
            assert!(!event.text.is_empty() && !event.kind.is_empty(), "{name}: {event:?}");
        }
    }
    for metric in session.final_metrics() {
        assert!(!metric.formatted.is_empty(), "{name}: {}", metric.name);
    }
    for verdict in session.verdicts() {
        // The abbreviated reason, if any, is a suffix of the full one.
        assert!(
            verdict.short_reason.iter().all(|short| verdict.reason.ends_with(short)),
            "{name}: {verdict:?}"
        );
    }
}

/// The caption at `time` in a gallery scenario with an extra statement.
fn caption_at(name: &str, statement: &str, time: Time) -> String {
    let ScenarioFile { text, .. } =
        gallery().into_iter().find(|file| file.name == name).expect(name);
    let mut session = Session::open(LABS, &format!("{text}{statement}\n"));
    while !session.compute(10_000) {}
    session.seek(time);
    session.snapshot().caption.map_or_default(|caption| caption.text)
}

#[test]
fn forced_commit_replaces_the_in_doubt_caption() {
    let caption = |statement| caption_at("commit-in-doubt", statement, Time(2_000_000));
    assert!(caption("").contains("remain locked"));
    assert!(caption("at 650ms resolve n1 commit").contains("forced a decision"));
}

#[test]
fn ring_finishes_its_join_before_modulo() {
    let caption = |micros| caption_at("four-to-five", "", Time(micros));
    assert!(caption(1_700_000).starts_with("The ring is done"));
    assert!(caption(3_000_000).starts_with("Modulo is done"));
}

#[test]
fn design_headlines_hold_on_ten_seeds() {
    let topics = include_str!("../../web/app/src/pages/scenarios/topics.txt");
    let is_design_topic =
        |topic: &&str| topic.starts_with("Hot keys") || topic.starts_with("System designs");
    let lines = topics.split("# ").filter(is_design_topic).flat_map(|topic| topic.lines().skip(1));
    let names: BTreeSet<_> = lines.flat_map(str::split_whitespace).collect();
    let designs =
        gallery().into_iter().filter(|ScenarioFile { name, .. }| names.contains(name.as_str()));
    let sides = designs.flat_map(|ScenarioFile { text, .. }| match WhatIf::read(LABS, &text) {
        Some(WhatIf { before, changed, .. }) => vec![before, changed],
        None => vec![text],
    });
    let runs = sides.flat_map(|text| (1..=10).map(move |seed| with_seed(&text, seed)));
    let runs: Vec<_> = runs.step_by(scale::step(97, 1)).collect();
    assert!(!runs.is_empty());
    scale::par_map(&runs, |text| assert_holds(&run_headless(LABS, text)));
}

#[test]
fn previews_are_up_to_date() {
    let outdated = harness::previews::outdated().expect("the gallery is readable");
    assert!(
        outdated.is_empty(),
        "run `cargo xtask previews` and commit static/previews; missing or stale: {outdated:?}"
    );
}

/// A lab's *pinned cases* are checked-in scenarios, each of which exposes a planted bug (a
/// deliberate protocol error). Their runs must pass `assert_described` too.
#[test]
fn planted_bug_scenarios_have_descriptions() {
    for lab in DIRECTORIES {
        let directory = files::root().join("core/labs").join(lab);
        let cases = bugs::pinned_cases(&directory.to_string_lossy());
        for case in cases.iter().step_by(scale::step(20, 1)) {
            assert_described(&case.name, &run_headless(LABS, &case.text));
        }
    }
}

/// Records the first event of each kind, and the final metrics, for one scenario per lab.
#[test]
fn sample_descriptions_match_their_snapshots() {
    let gallery = gallery();
    for sample in [
        "commit-in-doubt",
        "ids-snowflake-limit",
        "paper-jump",
        "quorum-hints",
        "raft-bug-figure-8",
        "weights",
        "region-versions",
        "sql-joins",
        "storage-bug-ack",
        "txn-deadlock",
    ] {
        let ScenarioFile { text, .. } =
            gallery.iter().find(|file| file.name == sample).expect(sample);
        let session = run_headless(LABS, text);
        let (mut kinds, mut lines) = (BTreeSet::new(), String::new());
        for event in events(&session).iter().filter(|event| kinds.insert(event.kind)) {
            let kind = format!("{:?} {}", event.lane, event.kind);
            let _ = writeln!(lines, "{kind:<24} {}", format_event(event));
        }
        let mut metrics = session.final_metrics();
        metrics.sort_by(|left, right| left.name.cmp(&right.name));
        for metric in metrics.iter().filter(|metric| metric.value != 0) {
            let _ = write!(lines, "\n{} = {}", metric.name, metric.formatted);
        }
        insta::assert_snapshot!(format!("sample_{sample}"), lines);
    }
}

#[test]
fn every_scenario_is_tested_and_has_a_unique_title() {
    let listed_count = DIRECTORIES.iter().flat_map(|lab| files::gallery(lab)).count();
    let on_disk = harness::paths::files(&files::root().join("static/scenarios"));
    assert_eq!(listed_count, on_disk.len(), "add the new directory to `lab_tests!`");
    let mut titles = BTreeSet::new();
    for ScenarioFile { name, text } in gallery() {
        let parsed = scenario::parse(LABS, &text).scenario;
        assert!(titles.insert(parsed.title), "{name} repeats a title");
    }
}

/// Legends and sentences identify a compared cluster by its name alone.
#[test]
fn compared_clusters_have_descriptive_names() {
    for ScenarioFile { name, text } in gallery() {
        let clusters = scenario::parse(LABS, &text).scenario.clusters;
        let has_placeholder = clusters.iter().any(|cluster| cluster.name.len() == 1);
        assert!(clusters.len() == 1 || !has_placeholder, "{name}");
    }
}

#[test]
fn summaries_have_question_and_answer() {
    for ScenarioFile { name, text } in gallery() {
        // `open_incremental` defers the expensive setup, which the summary line does not need.
        let summary = Session::open_incremental(LABS, &text).summary();
        assert!(summary.contains("? ") && summary.ends_with('.'), "{name}: {summary}");
    }
}

/// The trace hash after computing in small slices and seeking back and forth.
fn hash_with_seeks(text: &str) -> u64 {
    const EVENTS_PER_SLICE: u32 = 777;
    let mut session = Session::open(LABS, text);
    while !session.compute(EVENTS_PER_SLICE) {}
    let end = session.end();
    for percent in [70, 20, 90, 0, 50] {
        session.seek(Time(end.0 * percent / 100));
    }
    session.seek(end);
    while !session.compute(EVENTS_PER_SLICE) {}
    session.trace_hash()
}

fn parse_and_print(text: &str) -> String {
    let scenario::ParsedScenario { scenario, diagnostics } = scenario::parse(LABS, text);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    scenario::print(&scenario)
}

#[test]
fn trace_is_stable_under_seeking_printing_and_reordering() {
    let mut differing = Vec::new();
    for ScenarioFile { name, text } in gallery().iter().step_by(scale::step(25, 1)) {
        let expected = trace_hash(text);
        // Combine the transformations, and only try them separately to diagnose a mismatch.
        if hash_with_seeks(&reorder_timed_statements(&parse_and_print(text))) == expected {
            continue;
        }
        let variants = [
            ("incremental computation and seeking", hash_with_seeks(text)),
            ("printing", trace_hash(&parse_and_print(text))),
            ("reordering statements", trace_hash(&reorder_timed_statements(text))),
        ];
        let causes =
            variants.iter().filter(|(_, actual)| *actual != expected).map(|(cause, _)| *cause);
        differing.push(format!("{name}: {}", causes.collect::<Vec<_>>().join(", ")));
    }
    assert!(differing.is_empty(), "the trace changed under:\n{}", differing.join("\n"));
}

/// Reorders the `at <time>` statements, which must not affect the run. Each keeps its indented
/// continuation lines, and its `after` lines, whose times are relative to it.
fn reorder_timed_statements(text: &str) -> String {
    let mut blocks: Vec<String> = Vec::new();
    for line in text.lines() {
        match blocks.last_mut() {
            Some(block) if line.starts_with(' ') || line.starts_with("after") => {
                block.push('\n');
                block.push_str(line);
            }
            _ => blocks.push(line.to_owned()),
        }
    }
    let timestamp = |block: &str| {
        let mut words = block.split_whitespace();
        (words.next() == Some("at")).then(|| words.next().map(str::to_owned)).flatten()
    };
    // Statements that are due together run in the order of their lines. An `every` may be due at
    // any time, so no statement can safely move past it.
    for section in blocks.split_mut(|block| block.starts_with("every")) {
        let positions: Vec<usize> =
            (0..section.len()).filter(|index| timestamp(&section[*index]).is_some()).collect();
        let mut timed: Vec<String> =
            positions.iter().map(|index| section[*index].clone()).collect();
        // Descending text order is just an arbitrary permutation. The sort is stable, so
        // statements with the same timestamp keep their order.
        timed.sort_by_key(|block| Reverse(timestamp(block)));
        for (position, block) in positions.into_iter().zip(timed) {
            section[position] = block;
        }
    }
    blocks.join("\n") + "\n"
}

#[test]
fn links_round_trip_and_stay_short() {
    for ScenarioFile { name, text } in gallery() {
        let link = encode_link(&text);
        assert_eq!(decode_link(&link).as_deref(), Ok(text.as_str()), "{name}");
        assert!(link.len() < 2_000, "{name}: the link has {} characters", link.len());
    }
}

#[test]
fn another_seed_changes_the_trace_of_some_scenario() {
    let differs = |text: &String| {
        trace_hash(text) != trace_hash(&Session::open(LABS, text).text_with_seed(987_654))
    };
    assert!(gallery().iter().any(|ScenarioFile { text, .. }| differs(text)));
}
