//! Ranks designs on a cost model.
//!
//! The best key of a table depends on the keys of the tables that it is used with, and there are
//! too many combinations to try. The search narrows the options and then improves designs locally:
//!
//! - `profile` summarizes the workload, and `pins` validates the user's constraints.
//! - `domains` and `cooccurrence` find the columns that hold the same identifier, and `roles`
//!   classifies the tables. `optional` finds the columns that may be NULL, and `size` the tables
//!   that are too large to copy. They use the naming hints of `names`. `writes` judges whether a
//!   table is often written.
//! - `space` gathers each table's keys from `candidate_keys`, `backfill` and `pinned_backfill`, and
//!   `choices` lists its ways to be placed.
//! - `cost` defines the objective. `statements`, `routing`, `repair` and `fanout` price the
//!   statements, `transactions` the transactions, and `table_cost` each table, with
//!   `reference_cost`, `distribution`, `hazards` and `weights`.
//! - `optimize` searches, `overload` checks that a server can hold each shard, and `isolation` adds
//!   a design for a large tenant. Both size the tenant with `traffic` and `tenant_load`.
//!   `describe`, `metrics` and `grounds` turn the results into a `ranking`.
//!
//! `rank` runs these stages. Statements are routed as the target would route them, and only
//! placements that the target offers are tried, so two targets may get different designs.
//!
//! For example, if most transactions use one customer and that customer's orders, then
//! `customers.id` and `orders.customer_id` hold the same identifier. Sharding both tables by it
//! keeps those transactions on one shard, which costs less than sharding each by its own ID.
//!
//! Tables, columns, keys and groups are identified by their positions. In addition to the terms in
//! the crate's documentation, the search uses these:
//!
//! - A *domain* is a set of columns that hold the same identifier. Its *owner* is the column that
//!   the others refer to, such as `customers.id`.
//! - A *group* is a co-location group, which consists of the candidate keys over the same domains.
//!   Its *reach* is the number of tables that it could hold.
//! - A *link* is a relation from a child table to its parent.
//! - A *lookup* table or domain only classifies rows, as countries do. An *actor* is a person who
//!   acts on rows, such as a user or an author.
//! - A *choice* is one way to place a table, and a *state* selects one choice for every table.
//! - *Assumed calls* are lookups and joins that the model adds to the workload, so that a table
//!   which the workload hardly uses is still placed sensibly.
//! - A *repair* adds an implied shard key to a statement that would otherwise scatter.
//!
//! A call touches the shards of its rows and those of the global indexes that it uses. Any shard
//! can serve a read of reference tables alone, so that read is a single-shard call and adds no
//! shard to its transaction. A write to a reference table touches every shard, but is not a
//! scatter. The largest tenant is the key value with the largest share of all calls, or of all
//! rows outside the reference tables.

mod backfill;
mod candidate_keys;
mod choices;
mod cooccurrence;
mod cost;
mod describe;
mod distribution;
mod domains;
mod fanout;
mod grounds;
mod hazards;
mod isolation;
mod metrics;
mod names;
mod optimize;
mod optional;
mod overload;
mod pinned_backfill;
mod pins;
mod profile;
mod ranking;
mod reference_cost;
mod repair;
mod roles;
mod routing;
mod size;
mod space;
mod statements;
mod table_cost;
mod tenant_load;
#[cfg(test)]
mod tests;
mod traffic;
mod transactions;
mod weights;
mod writes;

use crate::access::Analysis;
use crate::model::{Input, Options};
use crate::sizing::Load;
pub use crate::sizing::LoadShare;
use alloc::string::String;
use cost::CostModel;
use describe::{Description, Namer};
pub use fanout::cross_shard_probability;
pub(crate) use names::is_migration_history;
use profile::Profile;
pub use ranking::{
    ColumnFacts, CostPart, Evaluation, Grounds, KeyUse, LargeTenant, Measure, Overload, PricedPlan,
    Ranking, Relief, Rival, Spread, TenantLoad,
};
pub use size::Size;
use space::Space;

/// Returns up to three finalists, a design that isolates a large tenant if none of them does, and
/// the baseline. Fails if the options do not fit the schema.
pub(crate) fn rank(
    input: &Input,
    analysis: &Analysis,
    options: &Options,
    load: &Load,
) -> Result<Ranking, String> {
    let pins = pins::validate(&input.schema.tables, options)?;
    let space = Space::new(Profile::new(input, analysis, options, load.outlook()), pins);
    let mut model = CostModel::new(&space)?;
    let baseline = model.baseline();
    let mut states = model.viable_finalists(load);
    if states.iter().all(|state| model.large_tenant(state).is_none()) {
        states.extend(model.isolating_design(&states[0]));
    }
    if !states.contains(&baseline) {
        states.push(baseline.clone());
    }

    let mut ranking = Ranking::default();
    let mut namer = Namer::default();
    for state in &states {
        let Description { mut candidate, evaluation } = model.describe(state, load);
        candidate.is_baseline = *state == baseline;
        if evaluation.large_tenant.is_some() {
            candidate.name += ", largest tenant isolated";
        }
        candidate.name = namer.unique(&model.distinctive_name(&candidate, &ranking.candidates));
        let is_best_viable =
            ranking.evaluations.first().is_some_and(|best| best.overload.is_none());
        if is_best_viable && evaluation.overload.is_some() {
            candidate.name += " (not viable)";
        }
        let position = if model.is_allowed(state) {
            position_by_cost(&ranking, candidate.cost, &evaluation)
        } else {
            ranking.candidates.len()
        };
        ranking.candidates.insert(position, candidate);
        ranking.evaluations.insert(position, evaluation);
    }
    let tables = 0..input.schema.tables.len();
    ranking.keys = tables.flat_map(|table| model.key_candidates(table)).collect();
    Ok(ranking)
}

/// The position at which a design of this cost belongs. The finalists arrive in order, so only the
/// designs that were added to them can move up, and never past a viable one unless they are viable.
fn position_by_cost(ranking: &Ranking, cost: f64, evaluation: &Evaluation) -> usize {
    let mut ranked = ranking.candidates.iter().zip(&ranking.evaluations);
    let overtaken = ranked.position(|(other, other_evaluation)| {
        other.cost > cost && (evaluation.overload.is_none() || other_evaluation.overload.is_some())
    });
    overtaken.unwrap_or(ranking.candidates.len())
}
