//! Checks that each verb of the fault bar hurts each lab, and that Heal all helps.
//!
//! Three runs share a seed: one is left alone, one gets the fault, and one gets the fault and is
//! healed. The faulty run must end with a clearly worse metric than both others. Replication masks
//! the loss of one machine, which the challenges cover, so these faults strike a majority.
//!
//! The placement lab simulates no machines. PostgreSQL stands for the transactions lab, whose own
//! preset has no traffic.

use shardlab::LABS;
use shardlab_base::Time;
use shardlab_builder::faults::{Fault, Tool, heal_all};
use shardlab_builder::presets::{PRODUCTS, SYSTEMS};
use shardlab_runtime::session::{Session, with_seed};

const FAULT_TIME: Time = Time(3_000_000);
const HEAL_TIME: Time = Time(6_000_000);
const END: Time = Time(12_000_000);
/// Two values differ clearly if one exceeds the other by this factor.
const MARGIN: f64 = 1.1;

/// The change that a fault must cause in the metric with this keyword.
#[derive(Clone, Copy, Debug)]
enum Effect {
    Lowers(&'static str),
    Raises(&'static str),
    /// The design tolerates the fault, and the page says so.
    Spares(&'static str),
}

/// A fault, the machines that it strikes, and its expected effect.
#[derive(Debug)]
struct Case {
    fault: Fault,
    targets: &'static str,
    effect: Effect,
}

fn case(id: &str, tool: Tool) -> Case {
    use Effect::{Lowers, Raises, Spares};
    let majority = match id {
        "ring" | "quorum" => "n1 n2 n3",
        "commit" | "storage" | "ids" => "n1",
        _ => "n1 n2",
    };
    let (fault, targets, effect) = match (tool, id) {
        (Tool::Crash, "ids") => (Fault::Crash, majority, Lowers("ids")),
        (Tool::Crash, _) => (Fault::Crash, majority, Lowers("throughput")),
        (Tool::Partition, _) => (Fault::Partition, majority, Lowers("throughput")),
        (Tool::SlowDown, "ids") => (Fault::SlowDown, majority, Raises("out-of-order")),
        (Tool::SlowDown, _) => (Fault::SlowDown, majority, Raises("latency")),
        (Tool::SkewClock, "ids") => (Fault::ClockBehind, "n1", Raises("refused")),
        (Tool::SkewClock, "quorum") => (Fault::ClockBehind, "web1", Raises("stale-reads")),
        // The engine's workers time their pauses by the machine's clock.
        (Tool::SkewClock, "storage") => (Fault::ClockAtHalfSpeed, "n1", Lowers("throughput")),
        (Tool::SkewClock, "commit") => (Fault::ClockAtHalfSpeed, "coordinator", Spares("latency")),
        (Tool::SkewClock, _) => (Fault::ClockAtHalfSpeed, "n1", Spares("latency")),
        _ => panic!("{tool:?} has no case for {id}"),
    };
    Case { fault, targets, effect }
}

fn final_value(session: &mut Session, keyword: &str) -> f64 {
    session.seek(END);
    session.metric(keyword, /* subject */ None).unwrap().millionths as f64 / 1e6
}

fn check(start: &Session, untouched: &mut Session, case: &Case) {
    let mut faulty = start.clone();
    let targets = Vec::from_iter(case.targets.split(' ').map(str::to_owned));
    faulty.insert_statements(&case.fault.statements(start, &targets));
    faulty.seek(HEAL_TIME);
    let repairs = heal_all(&faulty);
    assert!(!repairs.is_empty(), "{case:?} did not strike in:\n{}", faulty.text());
    let mut healed = faulty.clone();
    healed.insert_statements(&repairs);

    let (Effect::Lowers(keyword) | Effect::Raises(keyword) | Effect::Spares(keyword)) = case.effect;
    let with_fault = final_value(&mut faulty, keyword);
    for control in [untouched, &mut healed] {
        let without = final_value(control, keyword);
        let (is_lower, is_higher) = (with_fault * MARGIN < without, with_fault > without * MARGIN);
        let holds = match case.effect {
            Effect::Lowers(_) => is_lower,
            Effect::Raises(_) => is_higher,
            Effect::Spares(_) => !is_lower && !is_higher,
        };
        assert!(holds, "{case:?} gives {with_fault}, against {without} in:\n{}", control.text());
    }
}

#[test]
#[ignore = "slow: runs every preset twice for each fault"]
fn each_fault_hurts_and_healing_helps() {
    let systems = SYSTEMS.iter().filter(|preset| preset.id != "transactions");
    for preset in systems.chain(PRODUCTS.iter().filter(|preset| preset.id == "postgresql")) {
        shardlab_test_scale::par_map(&shardlab_test_scale::seeds(1, 1..=10), |seed| {
            let mut start = Session::open(LABS, &with_seed(&preset.scenario(), *seed));
            start.seek(FAULT_TIME);
            let (mut untouched, nodes) = (start.clone(), start.snapshot().nodes);
            for tool in Tool::FAULTS.into_iter().filter(|tool| tool.applies_to(&nodes)) {
                check(&start, &mut untouched, &case(preset.id, tool));
            }
        });
    }
}
