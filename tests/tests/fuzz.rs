//! Fuzzes the scenario parser and the link decoder.

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use harness::noise::Noise;
use harness::place;
use shardlab::LABS;
use shardlab::scenario::{self, link_of, text_of};
use shardlab_testkit::scale;

/// Total number of inputs, divided among the tests.
fn inputs() -> u64 {
    scale::count(10_000, 1_000_000)
}

fn examples() -> Vec<String> {
    let files = place::files(&place::root().join("static/scenarios"));
    files.iter().filter_map(|file| place::read(file).ok()).collect()
}

/// Divides `count` attempts among all cores, each with its own random stream.
fn everywhere(count: u64, attempt: impl Fn(&mut Noise<'_>) + Sync) {
    let examples = examples();
    let cores = thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    thread::scope(|scope| {
        for core in 0..cores {
            let (examples, attempt) = (&examples, &attempt);
            scope.spawn(move || {
                let mut noise = Noise::new(examples, 7 + core);
                for _ in 0..count / cores {
                    attempt(&mut noise);
                }
            });
        }
    });
}

#[test]
fn the_parser_survives_and_print_is_its_inverse() {
    let understood = AtomicU64::new(0);
    everywhere(inputs() * 6 / 10, |noise| {
        let text = noise.text();
        let (scenario, problems) = scenario::parse(LABS, &text);
        for problem in &problems {
            let (start, end) = (problem.start as usize, problem.end as usize);
            let sound = start <= end && text.get(start..end).is_some();
            assert!(sound, "{problem:?} lies outside of {text:?}");
        }
        let printed = scenario::print(&scenario);
        if problems.is_empty() {
            understood.fetch_add(1, Ordering::Relaxed);
            let (again, more) = scenario::parse(LABS, &printed);
            assert!(more.is_empty(), "{more:?} in the print of {text:?}");
            assert_eq!(scenario::print(&again), printed, "printing is not stable for {text:?}");
            assert_eq!(said(&again), said(&scenario), "printing changes {text:?}");
        }
    });
    // Coverage: enough inputs must be valid scenarios.
    assert!(understood.into_inner() > inputs() / 20);
}

/// The scenario without source positions.
fn said(scenario: &scenario::Scenario) -> String {
    let statements: Vec<_> = scenario.statements.iter().map(|it| (&it.when, &it.what)).collect();
    let expected = scenario.expectations.iter().map(|it| (it.negated, it.mood, &it.claim));
    let (title, summary, tags) = (&scenario.title, &scenario.summary, &scenario.tags);
    let (clusters, loads, groups) = (&scenario.clusters, &scenario.loads, &scenario.groups);
    let tables = &scenario.tables;
    let (seed, end, bugs) = (scenario.seed, scenario.end, &scenario.bugs);
    let expected: Vec<_> = expected.collect();
    format!(
        "{title} {summary} {tags:?} {seed} {end:?} {clusters:?} {tables:?} {groups:?} {bugs:?} {loads:?} {statements:?} {expected:?}"
    )
}

#[test]
fn the_link_decoder_survives_damage() {
    let sound: Vec<String> = examples().iter().map(|text| link_of(text)).collect();
    everywhere(inputs() * 4 / 10, |noise| {
        let text = &sound[noise.place(sound.len())];
        // Any result is acceptable except a panic or a hang.
        drop(text_of(&noise.link(text)));
    });
}
