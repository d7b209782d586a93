//! Finds a sharding design for a schema and a query log; see `docs/design/advisor.md`.
//!
//! Running every possible design would take too long. The advisor therefore compares designs on a
//! cost model, which prices the routes that `shardlab_routing` finds for the target. `Advisor`
//! drives these stages:
//!
//! - `input` reads the user's files into a schema and a workload.
//! - `access` finds the tables, filters and joins of each statement.
//! - `sizing` compares the load with the user's servers, and recommends the number of shards.
//! - `search` ranks designs on the cost model. It asks `risks` which columns would make poor keys.
//! - `simulate` places sample rows with the target's hash, and prepares the playground's scenario.
//! - `answer` explains the result, and `export` renders it. `saved` keeps the design in a file.
//!
//! `shardlab_routing` defines *template*, *call*, *shape*, *access*, *class*, *design*, *target*
//! and the kinds of tables. The modules here share these further terms:
//!
//! - A workload is *traced* if it comes from a log of individual calls, and so shows their values
//!   and transactions. Counters such as `pg_stat_statements` are not traced.
//! - A design gives each table a *placement*, which the routing analysis calls a layout.
//! - A *co-location group* is a set of shard keys that hold the same identifier, so that rows with
//!   equal values share a shard. One such value is a *tenant*.
//! - To *isolate* a tenant is to move its rows from their hashed shard to a server of their own.
//! - A *pin* is the user's constraint on the placement, key or global indexes of one table.
//! - The *finalists* are the designs that are simulated and reported. They are compared with the
//!   *baseline*, which shards each table by the first column of its primary key.
#![no_std]

extern crate alloc;

pub mod access;
pub mod answer;
#[cfg(test)]
mod fixtures;
pub mod input;
pub mod risks;
mod saved;
pub mod search;
pub mod simulate;
mod sizing;

pub use saved::SavedDesign;
pub use shardlab_advisor_export as export;
pub use shardlab_advisor_model as model;

use access::Analysis;
use alloc::{string::String, vec::Vec};
use model::{Export, Input, Options, Report, Schema};
use search::Ranking;
use sizing::{Assumptions, Load};

/// A ranking of designs, whose finalists can be simulated one at a time.
pub struct Advisor {
    /// The user's schema and workload. The schema has passed `export::checked_schema`. Tables,
    /// constraints and templates are sorted, so their positions differ from those in the files.
    pub input: Input,
    /// The user's options, with the recommended number of shards if they left it open.
    pub options: Options,
    /// The shape of each template, and the relations between the tables.
    pub analysis: Analysis,
    /// The finalists, best first.
    pub ranking: Ranking,
    load: Load,
    /// The views that the analysis has read, including those that cannot be exported.
    all_views: Vec<String>,
}

impl Advisor {
    /// Ranks designs on the cost model. Fails if the input is inconsistent or has a name that
    /// cannot be exported, or if the options do not fit the schema.
    pub fn new(mut input: Input, options: Options) -> Result<Self, String> {
        input::validate(&input)?;
        let assumptions = Assumptions::new(&options)?;
        input::sort(&mut input);
        // The export's check drops the definitions that it could not write safely.
        let checked = export::checked_schema(&input.schema);
        // The analysis only reads SQL, so it can also use the views that cannot be exported.
        input.schema = Schema { views: input.schema.views, ..checked };
        let analysis = access::analyze(&input);
        let all_views = core::mem::replace(&mut input.schema.views, checked.views);
        analysis.check_workload()?;
        let load = Load::new(&input, &analysis, assumptions);
        let options = options.or_shards(load.recommended_shards());
        let ranking = search::rank(&input, &analysis, &options, &load)?;
        Ok(Self { input, options, analysis, ranking, load, all_views })
    }

    /// Simulates the next finalist. Returns false if none was left.
    pub fn simulate_next(&mut self) -> bool {
        let candidates = &self.ranking.candidates;
        let Some(next) = candidates.iter().position(|candidate| candidate.simulated.is_none())
        else {
            return false;
        };
        self.ranking.candidates[next].simulated =
            Some(simulate::measure(self, &candidates[next].design));
        true
    }

    /// Explains the ranking, with the simulations that have been run so far.
    #[must_use]
    pub fn report(&self) -> Report {
        answer::report(self)
    }

    /// The definitions and the migration for the design that this advisor's `report` recommends.
    #[must_use]
    pub fn export(&self, report: &Report) -> Export {
        export::export_recommendation(&self.input.schema, report, self.fullest_shard_share())
    }

    /// The largest share that the report gives for one shard of the recommended design. A large
    /// tenant counts, because the migration copies it to a shared shard before it can be isolated.
    fn fullest_shard_share(&self) -> Option<f64> {
        let (best, shards) = (&self.ranking.candidates[0], self.options.shards);
        let simulated_skew = best.simulated.as_ref().and_then(|run| run.data_skew);
        let skews = best.estimated.data_skew.into_iter().chain(simulated_skew);
        let large_tenant = self.ranking.evaluations[0].large_tenant;
        let tenant_shard_share = large_tenant.map(|tenant| tenant.load.shard.data);
        skews.map(|skew| skew / shards as f64).chain(tenant_shard_share).reduce(f64::max)
    }
}
