use shardlab::LABS;
use shardlab::scenario::When;
use shardlab::scenario::nemesis::*;
use shardlab::scenario::{Command, Scenario, parse};

const TEXT: &str = "seed 3\nraft 5 nodes\nnemesis crash pause partition one-way lose slow skew transfer members snapshot mix, every 100ms..1s, until 20s\nend 30s\n";

#[test]
fn expansion_parses_to_same_statements() {
    let (original, diagnostics) = parse(LABS, TEXT);
    // Raft replicas never read the wall clock.
    let marked: Vec<&str> =
        diagnostics.iter().map(|it| &TEXT[it.start as usize..it.end as usize]).collect();
    assert_eq!(marked, ["skew"], "{diagnostics:?}");
    let out = expand_source(LABS, TEXT).expect("scenario should have a nemesis");
    let (expanded, diagnostics) = parse(LABS, &out);
    assert!(diagnostics.is_empty(), "{diagnostics:?}\n{out}");
    let timed = |scenario: &Scenario| -> Vec<(When, Command)> {
        let statements = scenario.statements.iter().filter(|s| s.when != When::Start);
        statements.map(|s| (s.when.clone(), s.command.clone())).collect()
    };
    assert!(timed(&expanded).len() > 20);
    assert_eq!(timed(&original), timed(&expanded));
    assert_eq!(expand_source(LABS, &out), None);
}

#[test]
fn full_disk_regains_original_capacity() {
    let text = "seed 3\ndisk n2 size 64kB\nring 2 nodes\nnemesis full, every 1s\nend 30s\n";
    let out = expand_source(LABS, text).expect("scenario should have a nemesis");
    let count = |word: &str| out.lines().filter(|line| line.ends_with(word)).count();
    assert!(count("disk n1 full") > 0 && count("disk n2 full") > 0, "{out}");
    assert_eq!(count("disk n1 full"), count("disk n1 size none"));
    assert_eq!(count("disk n2 full"), count("disk n2 size 64000B"));
    let (_, diagnostics) = parse(LABS, &out);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}

#[test]
fn schedule_depends_on_seed() {
    let one = expand_source(LABS, TEXT);
    let two = expand_source(LABS, &TEXT.replace("seed 3", "seed 4"));
    assert_ne!(one, two);
}

#[test]
fn every_fault_is_healed() {
    let out = expand_source(LABS, TEXT).expect("scenario should have a nemesis");
    let count = |word: &str| out.lines().filter(|line| line.contains(word)).count();
    let crashes = [" crash ", " wipe ", " corrupt ", " full"].map(count).iter().sum::<usize>();
    assert_eq!(crashes, count(" restart "));
    assert_eq!(count(" lie "), count(" honest"));
    assert_eq!(count(" full"), count(" size none"));
    assert_eq!(count(" pause "), count(" resume "));
    assert_eq!(count(" partition "), count(" heal"));
    assert!(out.trim_end().lines().filter(|l| l.starts_with("at ")).all(|line| {
        let at = line.split_whitespace().nth(1).and_then(|at| at.strip_suffix("ms"));
        at.and_then(|at| at.parse::<u64>().ok()).is_some_and(|at| at <= 20_000)
    }));
}
