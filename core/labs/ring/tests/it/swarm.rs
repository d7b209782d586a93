//! Random faults lose no key while fewer nodes are down than the key has replicas.
//!
//! `wipe` crashes a node and erases its disk. The metric `lost` counts acknowledged keys with no
//! copy left, and `durable` requires that each key's highest acknowledged version is still stored.
//! `scale::seeds(n, range)` yields `n` seeds in a quick test run and more of the range in longer ones.
//!
//! `CrashSchedule` only crashes and wipes nodes. `RingFaultSchedule` mixes all `FAULT_KINDS`, and
//! its `DiskLossMode` says how many disks may be lost at once: none, fewer than a key has replicas
//! (`BoundedDiskLoss`), or any number.

mod faults;

use std::fmt::Write as _;

use faults::{DiskLossMode, FAULT_KINDS, RingFaultSchedule};
use shardlab_base::Rng;
use shardlab_runtime::session::{Diagnostic, Session};
use shardlab_testkit::{assert_holds, scale};

use crate::LABS;

/// Number of crash schedules at full scale.
const SEEDS: u64 = 192;

/// Placement strategies, each written as the start of a scenario line that declares a cluster.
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
struct CrashSchedule {
    seed: u64,
    nodes: u64,
    replicas: u64,
    /// Whether the first fault is a wipe rather than a plain crash.
    wipes: bool,
}

impl CrashSchedule {
    fn from_seed(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 1);
        let replicas = rng.between(2, 4);
        Self { seed, nodes: replicas + rng.between(1, 4), replicas, wipes: seed.is_multiple_of(3) }
    }

    /// Random crashes and restarts, with fewer than `replicas` nodes down at once.
    fn scenario(self) -> String {
        let Self { seed, nodes, replicas, wipes } = self;
        let mut rng = Rng::derive(seed, /* stream */ 2);
        let strategy = STRATEGIES[(seed % STRATEGIES.len() as u64) as usize];
        let mut scenario = format!(
            "title Random crashes\nseed {seed}\nend 16s\n\
             {strategy} {nodes} nodes, {replicas} replicas\n\
             load 300 keys \"k{{n}}\"\n\
             traffic c: 60/s, 70% get 30% put\n"
        );
        let (mut down, mut wiped, mut time_ms) = (Vec::new(), 0, 500);
        while time_ms < 12_000 {
            let node = rng.between(1, nodes);
            if down.contains(&node) {
                down.retain(|other| *other != node);
                let _ = writeln!(scenario, "at {time_ms}ms restart n{node}");
            } else if (down.len() as u64) + wiped + 1 < replicas {
                // A wiped disk counts as a missing replica for the whole run, even once repaired.
                let verb = if wipes && wiped == 0 { "wipe" } else { "crash" };
                wiped += u64::from(verb == "wipe");
                down.push(node);
                let _ = writeln!(scenario, "at {time_ms}ms {verb} n{node}");
            }
            time_ms += rng.between(100, 1_500);
        }
        scenario + "expect lost = 0\nexpect durable\n"
    }
}

fn run(scenario: &str) -> Session {
    let mut session = Session::open(LABS, scenario);
    // Schedules may set weights that a strategy ignores; no other diagnostic is allowed.
    let is_weight_warning = |diagnostic: &Diagnostic| {
        diagnostic.is_warning && diagnostic.message.contains("ignores weights")
    };
    let diagnostics = session.diagnostics();
    assert!(diagnostics.iter().all(is_weight_warning), "{diagnostics:?}\n{scenario}");
    session.run_to_end();
    session
}

/// A metric's final value, converted from millionths to whole units.
fn metric(session: &Session, name: &str) -> i64 {
    let metrics = session.final_metrics();
    metrics.iter().find(|metric| metric.name == name).map_or(0, |metric| metric.value / 1_000_000)
}

#[test]
fn no_key_is_lost_while_fewer_nodes_are_down_than_it_has_copies() {
    let seeds = scale::seeds(STRATEGIES.len(), 1..=SEEDS);
    scale::par_map(&seeds, |seed| assert_holds(&run(&CrashSchedule::from_seed(*seed).scenario())));
}

/// Negative control: shows that the `lost` metric can detect a loss.
#[test]
fn wipe_loses_keys_with_one_replica() {
    let scenario = "title Single replica\nend 5s\nring 3 nodes, 32 vnodes, 1 replicas\n\
                load 300 keys \"k{n}\"\nat 1s wipe n2\n";
    assert!(metric(&run(scenario), "lost") > 0);
}

#[test]
fn crash_schedules_contain_faults() {
    let scenarios = (1..=SEEDS).map(|seed| CrashSchedule::from_seed(seed).scenario());
    let count = |verb: &str| scenarios.clone().filter(|scenario| scenario.contains(verb)).count();
    assert!(count(" crash ") > 60 && count(" restart ") > 60 && count(" wipe ") > 20);
    assert!(metric(&run(&CrashSchedule::from_seed(1).scenario()), "operations") > 100);
}

#[derive(Debug, Default)]
struct RunResult {
    violations: Vec<String>,
    operations: i64,
    moved_keys: i64,
}

fn run_schedule(schedule: &RingFaultSchedule) -> RunResult {
    let session = run(&schedule.scenario());
    let mut violations: Vec<String> = session
        .verdicts()
        .iter()
        .filter(|verdict| verdict.holds != Some(true))
        .map(|verdict| format!("{} ({})", verdict.text, verdict.measured))
        .collect();
    // All faults have healed, so every key must be available, unless the schedule was free to
    // destroy all copies of a key.
    if metric(&session, "unavailable-now") > 0
        && schedule.disk_loss_mode != DiskLossMode::Unconstrained
    {
        violations.push(String::from("keys are still unavailable after all faults healed"));
    }
    RunResult {
        violations,
        operations: metric(&session, "operations"),
        moved_keys: metric(&session, "moved-keys"),
    }
}

#[test]
fn guarantees_hold_under_random_faults() {
    // Always run all seeds: runs are cheap, and a smaller sample would miss the rare fault in which
    // a disk acknowledges writes that are not durable.
    let results = scale::par_map(&scale::seeds(160, 1..=160), |seed| {
        let schedule = RingFaultSchedule::from_seed(*seed);
        let result = run_schedule(&schedule);
        (schedule, result)
    });
    let runs = results.len();
    let mut uncovered = Vec::new();
    for kind in FAULT_KINDS {
        let count = results.iter().filter(|(schedule, _)| schedule.kinds.contains(&kind)).count();
        println!("{count:>6} of {runs} schedules include {kind}");
        uncovered.extend((count == 0).then_some(kind));
    }
    for mode in
        [DiskLossMode::NoDiskLoss, DiskLossMode::BoundedDiskLoss, DiskLossMode::Unconstrained]
    {
        let matching =
            results.iter().filter(|(schedule, _)| schedule.disk_loss_mode == mode).count();
        println!("{matching:>6} of {runs} schedules have disk loss mode {mode:?}");
    }
    let crashes_during_disk_loss: u32 =
        results.iter().map(|(schedule, _)| schedule.crashes_during_disk_loss).sum();
    println!("{crashes_during_disk_loss:>6} intact replicas crashed during a disk loss");
    let runs_with_moved_keys = results.iter().filter(|(_, result)| result.moved_keys > 0).count();
    let operations: i64 = results.iter().map(|(_, result)| result.operations).sum();
    println!(
        "{runs_with_moved_keys:>6} of {runs} schedules move keys; {operations} operations in total"
    );
    let failures: Vec<_> =
        results.iter().filter(|(_, result)| !result.violations.is_empty()).collect();
    for (schedule, result) in &failures {
        println!(
            "seed {} ({:?}): {}",
            schedule.seed,
            schedule.disk_loss_mode,
            result.violations.join("; ")
        );
    }
    let first_failure = failures.first().map_or(String::new(), |(schedule, _)| schedule.scenario());
    assert!(
        failures.is_empty(),
        "{} of {runs} schedules fail their expectations; the first is:\n{first_failure}",
        failures.len()
    );
    // The coverage checks below need the whole sweep, not a replay of selected seeds.
    if scale::is_replay() {
        return;
    }
    assert!(uncovered.is_empty(), "no schedule includes {uncovered:?}");
    assert!(crashes_during_disk_loss as usize > runs / 10, "{crashes_during_disk_loss} of {runs}");
    assert!(runs_with_moved_keys > runs / 3 && operations > 300 * runs as i64);
}

/// A write is acknowledged without the replicas that are down. Before it wipes a disk, the nemesis
/// (the random fault injector) must therefore count each such replica as a lost copy.
#[test]
fn nemesis_wipes_stay_within_fault_tolerance() {
    let (mut wiped_disks, mut failing_seeds) = (0, Vec::new());
    let seeds = scale::seeds(8, 1..=24);
    for &seed in &seeds {
        let scenario = format!(
            "seed {seed}\nend 16s\nring 5 nodes, 3 replicas\nnetwork latency 1ms..4ms\n\
             traffic c: 40/s, 50% get 50% put, keys uniform of 20, 4 clients\n\
             nemesis crash wipe, every 300ms..1s, lasting 300ms..2s, until 12s\nexpect durable\n"
        );
        let mut session = Session::open(LABS, &scenario);
        session.run_to_end();
        // Count wipes by their descriptions: of this run's faults, only a wipe mentions the disk.
        wiped_disks +=
            session.lanes().faults.iter().filter(|mark| mark.text.contains("disk")).count();
        if session.verdicts()[0].holds != Some(true) {
            failing_seeds.push(seed);
        }
    }
    assert_eq!(failing_seeds, [0_u64; 0], "seeds that lost a key");
    assert!(
        scale::is_replay() || wiped_disks > seeds.len() / 2,
        "only {wiped_disks} disks were wiped"
    );
}

/// Regression: the only replica that still served a key lost its disk while the others were
/// catching up, causing a stale read. `nemesis mix` picks fault kinds by seed, and the `fresh`
/// invariant forbids stale reads.
#[test]
fn nemesis_mix_causes_no_stale_reads() {
    let (mut event_count, mut failing_seeds) = (0, Vec::new());
    for seed in 26..=50 {
        let scenario = format!(
            "seed {seed}\nend 16s\nring a: 5 nodes, 3 replicas\nnetwork latency 1ms..4ms\n\
             traffic c: 40/s, 50% get 50% put, keys uniform of 20, 4 clients\n\
             nemesis mix, every 300ms..1s, lasting 300ms..2s, until 12s\n\
             expect durable\nexpect fresh\nexpect lost = 0\n"
        );
        let mut session = Session::open(LABS, &scenario);
        session.run_to_end();
        event_count += session.event_count();
        if session.verdicts().iter().any(|verdict| verdict.holds != Some(true)) {
            failing_seeds.push(seed);
        }
    }
    assert_eq!(failing_seeds, [0_u64; 0], "seeds with a wrong read or a lost key");
    assert!(event_count > 100_000, "only {event_count} events");
}
