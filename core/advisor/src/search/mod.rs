//! Ranks designs on a cost model.
//!
//! The best key of a table depends on the keys of the tables that it is used with, and there are
//! too many combinations to try. The search narrows the options and then improves designs locally:
//!
//! - `profile` summarizes the workload, and `pins` validates the user's constraints.
//! - `domains` finds the columns that hold the same identifier, and `roles` classifies the tables.
//!   Both use the naming hints of `names`.
//! - `space` and `backfill` list each table's candidate keys, and `choices` its ways to be placed.
//! - `cost` defines the objective. `statements` and `routing` price the statements, `transactions`
//!   the transactions, and `table_cost` each table, with `distribution`, `hazards` and `weights`.
//! - `optimize` searches, and `describe` and `metrics` turn its results into a `ranking`.
//!
//! Tables, columns, keys and groups are identified by their positions. Further terms are:
//!
//! - A *domain* is a set of columns that hold the same identifier. Its *owner* is the column that
//!   the others refer to, such as `customers.id`.
//! - The *reach* of a co-location group is the number of tables that it could hold.
//! - A *choice* is one way to place a table, and a *state* selects one choice for every table.
//! - *Assumed calls* are lookups and joins that the model adds to the workload, so that a table
//!   which the workload hardly uses is still placed sensibly.
//! - A *repair* adds an implied shard key to a statement that would otherwise scatter.
//!
//! Metrics count the shards that a call touches, including those of global indexes. A read of
//! reference tables alone is a single-shard call and adds no shard to its transaction. A write to
//! one touches every shard but is not a scatter. The largest tenant is the key value with the
//! largest share of all rows of sharded tables, or of all calls.

mod backfill;
mod choices;
mod cost;
mod describe;
mod distribution;
mod domains;
mod hazards;
mod metrics;
mod names;
mod optimize;
mod pins;
mod profile;
mod ranking;
mod roles;
mod routing;
mod space;
mod statements;
mod table_cost;
mod transactions;
mod weights;

use crate::access::Analysis;
use crate::model::{Candidate, Input, Metrics, Options};
use alloc::string::String;
pub use ranking::{Evaluation, Plan, Ranking, Route};

/// The simulation replays a sample, so it overrules the model only by this factor or more.
const RERANK_MARGIN: f64 = 1.1;

/// Returns up to three finalists and the baseline. Fails if the options do not fit the schema.
pub fn rank(input: &Input, analysis: &Analysis, options: &Options) -> Result<Ranking, String> {
    let pins = pins::validate(&input.schema.tables, options)?;
    let space = space::Space::new(profile::Profile::new(input, analysis, options), pins);
    let model = cost::CostModel::new(&space)?;
    let (mut states, baseline) = (model.finalists(), model.baseline());
    if !states.contains(&baseline) {
        states.push(baseline.clone());
    }
    let (mut ranking, mut namer) = (Ranking::default(), describe::Namer::default());
    for state in &states {
        let (mut candidate, evaluation) = model.describe(state);
        candidate.is_baseline = *state == baseline;
        if candidate.is_baseline && !ranking.candidates.is_empty() {
            candidate.name = describe::baseline_name(&candidate.design);
        } else if let Some(namesake) =
            ranking.candidates.iter().find(|it| it.name == candidate.name)
        {
            candidate.name += &model.main_difference(&candidate.design, &namesake.design);
        }
        candidate.name = namer.unique(&candidate.name);
        // Only the baseline can be out of order, and it never displaces the recommendation.
        let is_worse = |it: &Candidate| evaluation.obeys_pins && it.cost > candidate.cost;
        let worse = ranking.candidates.iter().skip(1).position(is_worse);
        let at = worse.map_or(ranking.candidates.len(), |it| it + 1);
        ranking.candidates.insert(at, candidate);
        ranking.evaluations.insert(at, evaluation);
    }
    ranking.keys = (0..baseline.len()).flat_map(|it| model.key_candidates(it)).collect();
    Ok(ranking)
}

/// Lets the measurements correct the order, once all finalists have one.
pub fn rerank(ranking: &mut Ranking) {
    let Ranking { candidates, evaluations, .. } = ranking;
    if candidates.iter().any(|it| it.measured.is_none()) {
        return;
    }
    for at in 1..candidates.len() {
        let costs = corrected_cost(&candidates[at]).zip(corrected_cost(&candidates[0]));
        if evaluations[at].obeys_pins
            && costs.is_some_and(|(own, first)| own * RERANK_MARGIN < first)
        {
            candidates[..=at].rotate_right(1);
            evaluations[..=at].rotate_right(1);
        }
    }
}

/// The cost plus the fan-out that the model missed; `None` if over a tenth of the calls failed.
fn corrected_cost(candidate: &Candidate) -> Option<f64> {
    let measured = candidate.measured.as_ref().filter(|it| it.failed_calls * 10 < it.calls)?;
    let missed = |figure: fn(&Metrics) -> Option<f64>| {
        Some((figure(&measured.metrics)? - figure(&candidate.estimated)?).max(0.0))
    };
    let commits = weights::TWO_PHASE_COMMIT * missed(|it| it.cross_shard_share).unwrap_or(0.0);
    Some(candidate.cost + missed(|it| it.shards_per_call)? + commits)
}
