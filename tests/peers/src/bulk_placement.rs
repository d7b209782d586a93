//! Times every placement strategy on a million keys, including one join and one leave.

use shardlab::LABS;
use shardlab::labs::placement;
use shardlab::labs::placement::view::views::STRATEGIES;
use shardlab::session::Session;
use shardlab_bench_report::Measurement;

use crate::measure::{Timed, time_ms};

/// Work budget per step, in events. Matches the web worker.
const STEP_BUDGET: u32 = 12_500;
/// Measurement rounds. The fastest is reported.
const ROUNDS: usize = 3;

/// A scenario with one cluster per placement strategy.
fn scenario() -> String {
    let mut text = String::new();
    for strategy in STRATEGIES {
        let name = strategy.split(',').next().unwrap_or(strategy);
        text += &format!("place {name}: {strategy}, 10 nodes\n");
    }
    text + "load 1000000 keys \"{tenant}:{n}\"\n"
}

/// The measurements of one round.
struct RoundTimes {
    keygen_ms: f64,
    /// In the order of `STRATEGIES`.
    strategy_ms: Vec<f64>,
}

impl RoundTimes {
    fn total_ms(&self) -> f64 {
        self.keygen_ms + self.strategy_ms.iter().sum::<f64>()
    }
}

/// Returns the time for key generation and for each strategy.
fn time_round(text: &str) -> RoundTimes {
    let Timed { elapsed_ms: mut keygen_ms, result: mut session } =
        time_ms(|| Session::open_incremental(LABS, text));
    let mut times_ms = vec![0.0; session.clusters_of::<placement::Process>().len()];
    let mut current_cluster = 0;
    while session.has_pending_work() {
        let step_ms = time_ms(|| session.compute(STEP_BUDGET)).elapsed_ms;
        // Clusters start up one at a time: keys are generated, then placed. Charge this step to the
        // phase that it was in.
        let stage = placement::view::view_model::startup_stage(&session);
        let placing = stage.clusters_done > current_cluster || stage.is_placing_keys;
        let phase_ms = if placing { &mut times_ms[current_cluster] } else { &mut keygen_ms };
        *phase_ms += step_ms;
        current_cluster = stage.clusters_done;
    }
    for (cluster, ms) in session.clusters_of::<placement::Process>().into_iter().zip(&mut times_ms)
    {
        // Building the strategy's row of the comparison table simulates the join and the leave.
        let row =
            time_ms(|| placement::view::views::comparison_row(session.cluster_nodes(cluster)));
        assert!(row.result.is_some(), "every strategy should have placed its keys");
        *ms += row.elapsed_ms;
    }
    RoundTimes { keygen_ms, strategy_ms: times_ms }
}

pub(crate) fn run() {
    let text = scenario();
    let best = (0..ROUNDS)
        .map(|_| time_round(&text))
        .min_by(|one, other| one.total_ms().total_cmp(&other.total_ms()))
        .expect("there are rounds");
    let part = |name: &str, ms| Measurement::new(format!("A million keys: {name}"), ms, "ms");
    part("all strategies together", best.total_ms()).at_most(2_000.0).report();
    part("generating and hashing", best.keygen_ms).report();
    for (strategy, ms) in STRATEGIES.into_iter().zip(best.strategy_ms) {
        part(strategy, ms).report();
    }
}
