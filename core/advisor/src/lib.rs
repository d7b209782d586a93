//! Finds a sharding design for a schema and a query log; see `docs/design/advisor.md`.
//!
//! 1. `input` reads the files.
//! 2. `access` finds the tables, filters and joins of each statement.
//! 3. `search` ranks designs on a cost model.
//! 4. `simulate` runs the finalists on the simulated database.
//! 5. `answer` explains the result, and `export` renders it.
#![no_std]

extern crate alloc;

pub mod access;
pub mod answer;
pub mod input;
pub mod risks;
pub mod search;
pub mod simulate;

pub use shardlab_advisor_export as export;
pub use shardlab_advisor_model as model;

use access::Analysis;
use alloc::string::String;
use model::{Input, Options, Report, Schema};
use search::Ranking;

/// A ranking of designs, refined by simulating one finalist at a time.
pub struct Advisor {
    /// Its schema has passed `export::checked_schema`.
    pub input: Input,
    pub options: Options,
    pub analysis: Analysis,
    pub ranking: Ranking,
}

impl Advisor {
    /// Ranks designs on the cost model. Fails if the input is inconsistent or has a name that
    /// cannot be exported, or if the options do not fit the schema.
    pub fn new(mut input: Input, options: Options) -> Result<Self, String> {
        input::validate(&input)?;
        let checked = export::checked_schema(&input.schema);
        // The analysis only reads SQL, so it can also use the views that cannot be exported.
        input.schema = Schema { views: input.schema.views, ..checked };
        let analysis = access::analyze(&input);
        input.schema.views = checked.views;
        analysis.check_workload()?;
        let ranking = search::rank(&input, &analysis, &options)?;
        Ok(Self { input, options, analysis, ranking })
    }

    /// Simulates the next finalist. Returns false if none was left.
    pub fn simulate_next(&mut self) -> bool {
        let candidates = &self.ranking.candidates;
        let Some(next) = candidates.iter().position(|it| it.measured.is_none()) else {
            return false;
        };
        self.ranking.candidates[next].measured =
            Some(simulate::measure(self, &candidates[next].design));
        search::rerank(&mut self.ranking);
        true
    }

    #[must_use]
    pub fn report(&self) -> Report {
        answer::report(self)
    }
}
