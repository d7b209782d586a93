//! Raft under random faults: invariants hold, reads are fresh and a healed cluster makes progress.

mod cluster;
mod replica;

use cluster::{Day, Outcome};
use shardlab_raft::Bug;
use shardlab_raft::bug::Bugs;
use shardlab_test_scale as scale;

const FAULTS: u32 = 60;

type Count = fn(&Outcome) -> u32;

#[test]
fn the_laws_hold_on_bad_days_and_the_cluster_goes_on_after_them() {
    // Runs are cheap, and the rarest faults need this many seeds to occur.
    let seeds = scale::seeds(100, 0..=199);
    let days = scale::par_map(&seeds, |&seed| (seed, Day::new(seed, Bugs::default()).play(FAULTS)));
    let bad: Vec<_> = days.iter().filter(|(_, day)| !day.broken.is_empty()).collect();
    let told: Vec<String> =
        bad.iter().take(5).map(|(seed, day)| format!("seed {seed}: {:#?}", day.broken)).collect();
    assert!(bad.is_empty(), "{} of {} days:\n{}", bad.len(), days.len(), told.join("\n"));
    if scale::is_replay() {
        return;
    }
    // Every coverage counter must be hit in some run.
    let most = |count: Count| days.iter().map(|(_, day)| count(day)).sum::<u32>();
    let beyond = days.iter().filter(|(_, day)| day.beyond).count();
    println!("more disks lost than can be borne: {beyond} days");
    assert!(beyond * 2 < days.len(), "{beyond} days prove no progress");
    let seen: [(&str, Count); 29] = [
        ("leaders", |day| day.sometimes.leaders),
        ("leaders fell", |day| day.sometimes.leaders.saturating_sub(1)),
        ("candidates", |day| day.sometimes.candidates),
        ("pre-candidates", |day| day.sometimes.pre_candidates),
        ("votes", |day| day.sometimes.votes),
        ("quorums lost", |day| day.sometimes.quorums_lost),
        ("appends", |day| day.sometimes.appends),
        ("logs cut off", |day| day.sometimes.truncations),
        ("commits", |day| day.sometimes.commits as u32),
        ("compactions", |day| day.sometimes.compactions),
        ("snapshots sent", |day| day.sometimes.snapshots_sent),
        ("snapshots installed", |day| day.sometimes.installs),
        ("memberships", |day| day.sometimes.memberships),
        ("joint memberships", |day| day.sometimes.joint),
        ("transfers", |day| day.sometimes.transfers),
        ("restarts", |day| day.sometimes.restarts),
        ("reads", |day| day.reads),
        ("reads on followers", |day| day.follower_reads),
        ("torn writes", |day| day.torn),
        ("disks full", |day| day.full),
        ("disks emptied", |day| day.wiped),
        ("disks damaged", |day| day.corrupted),
        ("nodes that found a loss", |day| day.sometimes.disks_lost),
        ("losses that leaders learned of", |day| day.sometimes.forgot),
        ("leaders cut off while a follower stood", |day| day.isolated),
        ("snapshots broken off", |day| day.broken_off),
        ("late doubles of a piece", |day| day.late_pieces),
        ("starts in the middle of which the power went", |day| day.fell_again),
        ("nodes that stayed away", |day| day.away),
    ];
    for (name, count) in seen {
        println!("{name}: {}", most(count));
        assert!(most(count) > 0, "{name}: never seen, so nothing is proved about them");
    }
}

#[test]
fn the_same_day_is_the_same_run() {
    for seed in scale::seeds(2, 0..=4) {
        let one = Day::new(seed, Bugs::default()).play(FAULTS);
        let two = Day::new(seed, Bugs::default()).play(FAULTS);
        assert_eq!((one.hash, one.events), (two.hash, two.events), "seed {seed}");
    }
}

/// Bugs that random search finds quickly. See `invariants::planted_bugs` for scripted cases.
const FOUND_SOON: [Bug; 8] = [
    Bug::VoteBlindly,
    Bug::AckUnsynced,
    Bug::EarlyRead,
    Bug::TruncateMatching,
    Bug::ForgetMembers,
    Bug::OneStep,
    Bug::StaleAppend,
    Bug::LearnerCounts,
];

#[test]
#[ignore = "full tier: searches seeds for bugs that the Raft lab pins"]
fn mistakes_are_found_on_days_that_are_good_without_them() {
    for bug in FOUND_SOON {
        let mut seeds = 0..1_000;
        let found = seeds.find(|seed| {
            !Day::new(*seed, Bugs::default().with(bug)).play(FAULTS).broken.is_empty()
        });
        let seed = found.unwrap_or_else(|| panic!("{bug:?} is not found in a thousand days"));
        println!("{bug:?}: day {seed}");
        let without = Day::new(seed, Bugs::default()).play(FAULTS);
        assert!(without.broken.is_empty(), "seed {seed}: {:#?}", without.broken);
    }
}
