//! Random faults lose no key while fewer nodes are down than the key has replicas.

mod faults;

use std::fmt::Write as _;

use faults::{CALAMITIES, Day, Promise};
use shardlab_base::Rng;
use shardlab_runtime::session::{Diagnostic, Session};
use shardlab_testkit::{assert_holds, scale};

use crate::LABS;

/// Number of crash schedules at full scale.
const SEEDS: u64 = 192;

const STRATEGIES: [&str; 12] = [
    "ring 32 vnodes,",
    "modulo",
    "rendezvous",
    "ring 1 vnodes,",
    "jump",
    "maglev 997 slots,",
    "slots",
    "logical 100 shards,",
    "range 2 ranges each,",
    "anchor",
    "directory",
    "multiprobe 5 probes,",
];

#[derive(Debug, Clone, Copy)]
struct Crashes {
    seed: u64,
    nodes: u64,
    copies: u64,
    wipes: bool,
}

impl Crashes {
    fn of(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, 1);
        let copies = rng.between(2, 4);
        Self { seed, nodes: copies + rng.between(1, 4), copies, wipes: seed.is_multiple_of(3) }
    }

    /// Random crashes and restarts, with fewer than `copies` nodes down at once.
    fn text(self) -> String {
        let Self { seed, nodes, copies, wipes } = self;
        let mut rng = Rng::derive(seed, 2);
        let strategy = STRATEGIES[(seed % STRATEGIES.len() as u64) as usize];
        let mut text = format!(
            "title A bad day\nseed {seed}\nend 16s\n\
             {strategy} {nodes} nodes, {copies} replicas\n\
             load 300 keys \"k{{n}}\"\n\
             traffic c: 60/s, 70% get 30% put\n"
        );
        let (mut down, mut wiped, mut at) = (Vec::new(), 0, 500);
        while at < 12_000 {
            let node = rng.between(1, nodes);
            if down.contains(&node) {
                down.retain(|it| *it != node);
                let _ = writeln!(text, "at {at}ms restart n{node}");
            } else if (down.len() as u64) + wiped + 1 < copies {
                // A wiped disk counts as a missing replica for the whole run, even once repaired.
                let verb = if wipes && wiped == 0 { "wipe" } else { "crash" };
                wiped += u64::from(verb == "wipe");
                down.push(node);
                let _ = writeln!(text, "at {at}ms {verb} n{node}");
            }
            at += rng.between(100, 1_500);
        }
        text + "expect lost = 0\nexpect durable\n"
    }
}

fn play(text: &str) -> Session {
    let mut session = Session::open(LABS, text);
    // Schedules may set weights that a strategy ignores; no other diagnostic is allowed.
    let idle = |it: &Diagnostic| it.mild && it.message.contains("whatever it weighs");
    let problems = session.diagnostics();
    assert!(problems.iter().all(idle), "{problems:?}\n{text}");
    session.run_through();
    session
}

/// The value of a metric by its name, in its base unit.
fn metric(session: &Session, name: &str) -> i64 {
    let all = session.final_metrics();
    all.iter().find(|it| it.name == name).map_or(0, |it| it.value / 1_000_000)
}

#[test]
fn no_key_is_lost_while_fewer_nodes_are_down_than_it_has_copies() {
    let seeds = scale::seeds(STRATEGIES.len(), 1..=SEEDS);
    scale::par_map(&seeds, |seed| assert_holds(&play(&Crashes::of(*seed).text())));
}

/// Negative control: shows that the `lost` metric can detect a loss.
#[test]
fn with_one_copy_an_emptied_disk_loses_keys() {
    let text = "title Alone\nend 5s\nring 3 nodes, 32 vnodes, 1 replicas\n\
                load 300 keys \"k{n}\"\nat 1s wipe n2\n";
    assert!(metric(&play(text), "lost") > 0);
}

#[test]
fn bad_days_are_bad() {
    let texts = (1..=SEEDS).map(|seed| Crashes::of(seed).text());
    let count = |verb: &str| texts.clone().filter(|text| text.contains(verb)).count();
    assert!(count(" crash ") > 60 && count(" restart ") > 60 && count(" wipe ") > 20);
    assert!(metric(&play(&Crashes::of(1).text()), "operations") > 100);
}

#[derive(Debug, Default)]
struct Came {
    broken: Vec<String>,
    operations: i64,
    moved: i64,
}

fn came(day: &Day) -> Came {
    let session = play(&day.text());
    let mut broken: Vec<String> = session
        .verdicts()
        .iter()
        .filter(|verdict| verdict.holds != Some(true))
        .map(|verdict| format!("{} ({})", verdict.text, verdict.measured))
        .collect();
    // All faults have healed, so every key must be available.
    if metric(&session, "unavailable-now") > 0 && day.promise != Promise::Nothing {
        broken.push(String::from("keys are unavailable in the calm"));
    }
    Came {
        broken,
        operations: metric(&session, "operations"),
        moved: metric(&session, "moved-keys"),
    }
}

#[test]
fn in_any_weather_what_is_promised_holds() {
    // Runs are cheap, and a lying disk is too rare for a sample to include one.
    let all = scale::par_map(&scale::seeds(160, 1..=160), |seed| {
        let day = Day::of(*seed);
        let came = came(&day);
        (day, came)
    });
    let days = all.len();
    let mut without = Vec::new();
    for kind in CALAMITIES {
        let count = all.iter().filter(|(day, _)| day.kinds.contains(&kind)).count();
        println!("{count:>6} of {days} days have {kind}");
        without.extend((count == 0).then_some(kind));
    }
    for promise in [Promise::DisksStay, Promise::FewerDisks, Promise::Nothing] {
        let of = all.iter().filter(|(day, _)| day.promise == promise).count();
        println!("{of:>6} of {days} days promise {promise:?}");
    }
    let falls: u32 = all.iter().map(|(day, _)| day.falls).sum();
    println!("{falls:>6} whole copies fell while others were lost");
    let moved = all.iter().filter(|(_, came)| came.moved > 0).count();
    let operations: i64 = all.iter().map(|(_, came)| came.operations).sum();
    println!("{moved:>6} of {days} days move keys; {operations} operations in all");
    let bad: Vec<_> = all.iter().filter(|(_, came)| !came.broken.is_empty()).collect();
    for (day, came) in &bad {
        println!("seed {} ({:?}): {}", day.seed, day.promise, came.broken.join("; "));
    }
    let first = bad.first().map_or(String::new(), |(day, _)| day.text());
    assert!(
        bad.is_empty(),
        "{} of {days} days break a promise, the first one:\n{first}",
        bad.len()
    );
    if scale::is_replay() {
        return;
    }
    assert!(without.is_empty(), "no day has {without:?}");
    assert!(falls as usize > days / 10, "{falls} of {days}");
    assert!(moved > days / 3 && operations > 300 * days as i64);
}

/// Writes are acknowledged without nodes that are down, so the nemesis must count those like lost
/// disks.
#[test]
fn a_nemesis_as_text_takes_no_more_disks_than_a_map_bears() {
    let (mut lost, mut problems) = (0, Vec::new());
    let seeds = scale::seeds(8, 1..=24);
    for &seed in &seeds {
        let text = format!(
            "seed {seed}\nend 16s\nring 5 nodes, 3 replicas\nnetwork latency 1ms..4ms\n\
             traffic c: 40/s, 50% get 50% put, keys uniform of 20, 4 clients\n\
             nemesis crash wipe, every 300ms..1s, lasting 300ms..2s, until 12s\nexpect durable\n"
        );
        let mut session = Session::open(LABS, &text);
        session.run_through();
        lost += session.lanes().faults.iter().filter(|mark| mark.text.contains("disk")).count();
        if session.verdicts()[0].holds != Some(true) {
            problems.push(seed);
        }
    }
    assert_eq!(problems, [0_u64; 0], "seeds that lost a key");
    assert!(scale::is_replay() || lost > seeds.len() / 2, "only {lost} disks were emptied");
}

/// Regression: the last serving owner lost its disk while the others were catching up, causing a
/// stale read.
#[test]
fn a_mix_as_text_makes_no_read_of_a_map_wrong() {
    let (mut checked, mut problems) = (0, Vec::new());
    for seed in 26..=50 {
        let text = format!(
            "seed {seed}\nend 16s\nring a: 5 nodes, 3 replicas\nnetwork latency 1ms..4ms\n\
             traffic c: 40/s, 50% get 50% put, keys uniform of 20, 4 clients\n\
             nemesis mix, every 300ms..1s, lasting 300ms..2s, until 12s\n\
             expect durable\nexpect fresh\nexpect lost = 0\n"
        );
        let mut session = Session::open(LABS, &text);
        session.run_through();
        checked += session.event_count();
        if session.verdicts().iter().any(|verdict| verdict.holds != Some(true)) {
            problems.push(seed);
        }
    }
    assert_eq!(problems, [0_u64; 0], "seeds with a wrong read or a lost key");
    assert!(checked > 100_000, "only {checked} events");
}
