//! Times every placement strategy on a million keys, including one join and one leave.

use std::time::{Duration, Instant};

use shardlab::LABS;
use shardlab::labs::placement;
use shardlab::session::Session;

use crate::measure::report_target;

/// Work budget per step, in events. Matches the web worker.
const STEP_BUDGET: u32 = 12_500;
/// Measurement rounds. The fastest is reported.
const ROUNDS: usize = 3;

/// A scenario with one cluster per placement strategy.
fn scenario() -> String {
    let mut text = String::new();
    for strategy in shardlab::labs::placement::views::STRATEGIES {
        let name = strategy.split(',').next().unwrap_or(strategy);
        text += &format!("place {name}: {strategy}, 10 nodes\n");
    }
    text + "load 1000000 keys \"{tenant}:{n}\"\n"
}

/// The time that one strategy took.
struct StrategyTime {
    strategy: String,
    time: Duration,
}

/// The measurements of one round.
struct RoundTimes {
    keygen_time: Duration,
    strategy_times: Vec<StrategyTime>,
}

/// Returns the time for key generation and for each strategy.
fn time_round(text: &str) -> RoundTimes {
    let started = Instant::now();
    let mut session = Session::open_incremental(LABS, text);
    let mut keygen_time = started.elapsed();
    let mut times = vec![Duration::ZERO; session.clusters_of::<placement::Process>().len()];
    let mut current_cluster = 0;
    while session.has_pending_work() {
        let started = Instant::now();
        session.compute(STEP_BUDGET);
        // Clusters start up one at a time: keys are generated, then placed. Charge this step to the
        // phase that it was in.
        let stage = placement::view_model::startup_stage(&session);
        let placing = stage.clusters_done > current_cluster || stage.is_placing_keys;
        let time = if placing { &mut times[current_cluster] } else { &mut keygen_time };
        *time += started.elapsed();
        current_cluster = stage.clusters_done;
    }
    let rows = session.clusters_of::<placement::Process>().into_iter().zip(times).filter_map(
        |(cluster, time)| {
            let started = Instant::now();
            // Building the strategy's row of the comparison table simulates the join and the leave.
            let row = placement::views::comparison_row(session.cluster_nodes(cluster))?;
            Some(StrategyTime { strategy: row.strategy.to_owned(), time: time + started.elapsed() })
        },
    );
    RoundTimes { keygen_time, strategy_times: rows.collect() }
}

/// Prints each strategy's time and the sum. Returns whether the sum meets the target.
pub(crate) fn bulk_placement() -> bool {
    let text = scenario();
    let sum = |RoundTimes { keygen_time, strategy_times }: &RoundTimes| {
        *keygen_time
            + strategy_times.iter().map(|StrategyTime { time, .. }| *time).sum::<Duration>()
    };
    let Some(best) = (0..ROUNDS).map(|_| time_round(&text)).min_by_key(sum) else { return false };
    let RoundTimes { keygen_time, strategy_times } = &best;
    println!("bulk placement: 1,000,000 keys on 10 nodes, then one join and one leave");
    println!("  {:<42} {:>13.1} ms", "key generation and hashing", keygen_time.as_secs_f64() * 1e3);
    for StrategyTime { strategy, time } in strategy_times {
        println!("  {strategy:<42} {:>13.1} ms", time.as_secs_f64() * 1e3);
    }
    let total = sum(&best);
    let measured = format!("{:.0} ms", total.as_secs_f64() * 1e3);
    report_target("  total, native", &measured, "2 s at most", total <= Duration::from_secs(2))
}
