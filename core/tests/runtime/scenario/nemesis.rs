use shardlab::LABS;
use shardlab::scenario::When;
use shardlab::scenario::nemesis::*;
use shardlab::scenario::{Command, Scenario, parse};

const TEXT: &str = "seed 3\nraft 5 nodes\nnemesis crash pause cut one-way lose slow skew transfer members snapshot mix, every 100ms..1s, until 20s\nend 30s\n";

#[test]
fn what_it_writes_can_be_read_and_is_the_same_run() {
    let (folded, problems) = parse(LABS, TEXT);
    // Raft replicas never read the wall clock.
    let about: Vec<&str> =
        problems.iter().map(|it| &TEXT[it.start as usize..it.end as usize]).collect();
    assert_eq!(about, ["skew"], "{problems:?}");
    let out = written_out(LABS, TEXT).expect("there is a nemesis");
    let (flat, problems) = parse(LABS, &out);
    assert!(problems.is_empty(), "{problems:?}\n{out}");
    let timed = |scenario: &Scenario| -> Vec<(When, Command)> {
        let statements = scenario.statements.iter().filter(|s| s.when != When::Start);
        statements.map(|s| (s.when.clone(), s.what.clone())).collect()
    };
    assert!(timed(&flat).len() > 20);
    assert_eq!(timed(&folded), timed(&flat));
    assert_eq!(written_out(LABS, &out), None);
}

#[test]
fn a_full_disk_gets_the_room_again_that_it_had() {
    let text = "seed 3\ndisk n2 size 64kB\nring 2 nodes\nnemesis full, every 1s\nend 30s\n";
    let out = written_out(LABS, text).expect("there is a nemesis");
    let count = |word: &str| out.lines().filter(|line| line.ends_with(word)).count();
    assert!(count("disk n1 full") > 0 && count("disk n2 full") > 0, "{out}");
    assert_eq!(count("disk n1 full"), count("disk n1 size none"));
    assert_eq!(count("disk n2 full"), count("disk n2 size 64000B"));
    let (_, problems) = parse(LABS, &out);
    assert!(problems.is_empty(), "{problems:?}");
}

#[test]
fn another_seed_brings_another_day() {
    let one = written_out(LABS, TEXT);
    let two = written_out(LABS, &TEXT.replace("seed 3", "seed 4"));
    assert_ne!(one, two);
}

#[test]
fn everything_that_it_breaks_is_mended() {
    let out = written_out(LABS, TEXT).expect("there is a nemesis");
    let count = |word: &str| out.lines().filter(|line| line.contains(word)).count();
    let falls = [" crash ", " wipe ", " corrupt ", " full"].map(count).iter().sum::<usize>();
    assert_eq!(falls, count(" restart "));
    assert_eq!(count(" lie "), count(" honest"));
    assert_eq!(count(" full"), count(" size none"));
    assert_eq!(count(" pause "), count(" resume "));
    assert_eq!(count(" cut "), count(" heal"));
    assert!(out.trim_end().lines().filter(|l| l.starts_with("at ")).all(|line| {
        let at = line.split_whitespace().nth(1).and_then(|at| at.strip_suffix("ms"));
        at.and_then(|at| at.parse::<u64>().ok()).is_some_and(|at| at <= 20_000)
    }));
}
