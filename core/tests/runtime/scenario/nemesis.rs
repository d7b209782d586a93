//! A `nemesis` statement injects seeded random faults. `expand_source` replaces it with ordinary
//! timed statements such as `at 1204ms crash n3`.

use shardlab::LABS;
use shardlab::scenario::When;
use shardlab::scenario::nemesis::*;
use shardlab::scenario::{Command, ParsedScenario, Scenario, parse};

/// The words after `nemesis` are fault kinds. `lose` drops messages, `transfer` moves leadership,
/// `members` changes the membership, and `mix` adds a subset of all kinds chosen by the seed.
const SCENARIO: &str = "seed 3\nraft 5 nodes\nnemesis crash pause partition one-way lose slow skew transfer members snapshot mix, every 100ms..1s, until 20s\nend 30s\n";

#[test]
fn expansion_parses_to_same_statements() {
    let ParsedScenario { scenario: original, diagnostics } = parse(LABS, SCENARIO);
    // The parser flags `skew` as ineffective, because Raft replicas never read the wall clock.
    let span_texts: Vec<&str> = diagnostics
        .iter()
        .map(|diagnostic| &SCENARIO[diagnostic.start as usize..diagnostic.end as usize])
        .collect();
    assert_eq!(span_texts, ["skew"], "{diagnostics:?}");
    let expanded_source = expand_source(LABS, SCENARIO).expect("scenario should have a nemesis");
    let ParsedScenario { scenario: expanded, diagnostics } = parse(LABS, &expanded_source);
    assert!(diagnostics.is_empty(), "{diagnostics:?}\n{expanded_source}");
    let timed_commands = |scenario: &Scenario| -> Vec<(When, Command)> {
        let statements =
            scenario.statements.iter().filter(|statement| statement.when != When::Start);
        statements.map(|statement| (statement.when.clone(), statement.command.clone())).collect()
    };
    assert!(timed_commands(&expanded).len() > 20);
    assert_eq!(timed_commands(&original), timed_commands(&expanded));
    assert_eq!(expand_source(LABS, &expanded_source), None);
}

#[test]
fn nemeses_share_the_limit_on_lost_disks() {
    // The second nemesis strikes first, and three Raft nodes tolerate only one lost disk.
    let text = "raft 3 nodes\nnemesis wipe, from 1100ms, until 1400ms\nnemesis wipe, until 1400ms";
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    assert_eq!(expanded_source.matches("wipe").count(), 1, "{expanded_source}");
    assert!(expanded_source.contains("at 1000ms wipe"), "{expanded_source}");
}

/// The commands of the expanded scenario that run at this time.
fn commands_at(text: &str, millis: u32) -> Vec<String> {
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    let prefix = format!("at {millis}ms ");
    expanded_source
        .lines()
        .filter_map(|line| line.strip_prefix(&prefix))
        .map(String::from)
        .collect()
}

#[test]
fn a_slowdown_outlasts_the_recovery_from_an_earlier_one() {
    // The seeds cover slowdowns of the same node, and of two nodes that share a link.
    for seed in 1..=10 {
        let text = format!("seed {seed}\nraft 3 nodes\nnemesis slow, every 1s, lasting 1500ms");
        assert_eq!(commands_at(&text, 2_500).last(), Some(&commands_at(&text, 2_000)[0]));
        assert!(commands_at(&text, 20_000).iter().all(|command| command.ends_with(" 1x")));
    }
}

#[test]
fn recovery_restores_the_configured_links() {
    for (settings, fault, expected) in [
        ("network loss 2%", "lose", "lose 2%"),
        ("network loss 2%", "reorder", "reorder 0%"),
        ("network slow 2.5x", "slow", "slow 2.50x"),
        ("lose n1 -> n2 0.5%", "lose", "lose 0%; lose n1 -> n2 5000ppm"),
        ("at 2s lose 3%\nat 9s lose 4%", "lose", "lose 3%"),
    ] {
        let text = format!("raft 3 nodes\n{settings}\nnemesis {fault}, every 1s, lasting 500ms");
        assert_eq!(commands_at(&text, 2_500).join("; "), expected);
    }
}

#[test]
fn expansion_replaces_continuation_lines() {
    let one_line = expand_source(LABS, "raft 3 nodes\nnemesis crash, until 5s\nend 9s\n");
    let two_lines = expand_source(LABS, "raft 3 nodes\nnemesis crash,\n  until 5s\nend 9s\n");
    assert!(one_line.is_some());
    assert_eq!(two_lines, one_line);
}

#[test]
fn full_disk_regains_the_capacity_of_its_node_set() {
    let text = "ring 2 nodes\ngroup both: n1 n2\ndisk both size 64kB\nnemesis full, every 1s\n";
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    assert!(expanded_source.contains("size 64000B"), "{expanded_source}");
    // Only the controller, which is outside the set, has an unlimited disk.
    let mut unlimited = expanded_source.lines().filter(|line| line.contains("size none"));
    assert!(unlimited.all(|line| line.contains("controller")), "{expanded_source}");
}

#[test]
fn lying_disk_regains_its_original_lag() {
    let text = "raft 3 nodes\ndisk lie 5ms\nnemesis lie crash, every 1s\n";
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    assert!(expanded_source.contains("lie 5000us"), "{expanded_source}");
    assert!(!expanded_source.contains("honest"), "{expanded_source}");
}

#[test]
fn disk_regains_the_setting_of_the_latest_timed_statement() {
    for (faults, setting, restored, healthy) in [
        ("full", "at 30s disk size 64kB", "size 64000B", "size none"),
        ("full", "every 30s from 30s disk size 64kB", "size 64000B", "size none"),
        ("lie crash", "at 30s disk lie 5ms", "lie 5000us", "honest"),
    ] {
        let text =
            format!("raft 3 nodes\n{setting}\nnemesis {faults}, every 300ms, until 55s\nend 60s\n");
        let expanded = expand_source(LABS, &text).expect("scenario should have a nemesis");
        let (before, after) = expanded.split_once(restored).expect("the setting should return");
        assert!(before.contains(healthy) && !after.contains(healthy), "{expanded}");
    }
}

#[test]
fn full_disk_regains_original_capacity() {
    let text = "seed 3\ndisk n2 size 64kB\nring 2 nodes\nnemesis full, every 1s\nend 30s\n";
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    let count =
        |fragment: &str| expanded_source.lines().filter(|line| line.ends_with(fragment)).count();
    assert!(count("disk n1 full") > 0 && count("disk n2 full") > 0, "{expanded_source}");
    // A full disk is healed by restoring its size. `n1` declares no limit, hence `size none`.
    assert_eq!(count("disk n1 full"), count("disk n1 size none"));
    assert_eq!(count("disk n2 full"), count("disk n2 size 64000B"));
    let diagnostics = parse(LABS, &expanded_source).diagnostics;
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}

#[test]
fn schedule_depends_on_seed() {
    let with_seed_3 = expand_source(LABS, SCENARIO);
    let with_seed_4 = expand_source(LABS, &SCENARIO.replace("seed 3", "seed 4"));
    assert_ne!(with_seed_3, with_seed_4);
}

#[test]
fn every_fault_is_healed() {
    let expanded_source = expand_source(LABS, SCENARIO).expect("scenario should have a nemesis");
    let count =
        |fragment: &str| expanded_source.lines().filter(|line| line.contains(fragment)).count();
    // A full disk needs a restart too, because a failed write halts the node.
    let faults_needing_restart =
        [" crash ", " wipe ", " corrupt ", " full"].map(count).iter().sum::<usize>();
    assert_eq!(faults_needing_restart, count(" restart "));
    // After `lie`, a disk acknowledges writes before they are durable; `honest` ends that.
    assert_eq!(count(" lie "), count(" honest"));
    assert_eq!(count(" full"), count(" size none"));
    assert_eq!(count(" pause "), count(" resume "));
    assert_eq!(count(" partition "), count(" heal"));
    // No fault or recovery is scheduled later than `until 20s`.
    assert!(expanded_source.trim_end().lines().filter(|line| line.starts_with("at ")).all(
        |line| {
            let time = line.split_whitespace().nth(1).and_then(|time| time.strip_suffix("ms"));
            time.and_then(|time| time.parse::<u64>().ok()).is_some_and(|time| time <= 20_000)
        }
    ));
}

#[test]
fn expansion_keeps_the_times_and_order_of_later_statements() {
    let text = "raft 3 nodes\nat 400ms heal\nnemesis crash, until 5s\nafter 600ms heal\n";
    let schedule = |text: &str| -> Vec<(When, Command)> {
        let statements = parse(LABS, text).scenario.statements.into_iter();
        let timed = statements.filter(|statement| statement.when != When::Start);
        timed.map(|statement| (statement.when, statement.command)).collect()
    };
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    assert_eq!(schedule(&expanded_source), schedule(text));
}

#[test]
fn full_disk_regains_the_capacity_of_its_cluster() {
    let text = "raft a: 3 nodes\nraft b: 3 nodes\ndisk a.n1 a.n2 a.n3 size 64kB\nnemesis full\n";
    let expanded_source = expand_source(LABS, text).expect("scenario should have a nemesis");
    assert!(expanded_source.contains("size 64000B"), "{expanded_source}");
}
