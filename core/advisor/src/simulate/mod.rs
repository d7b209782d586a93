//! Builds a small database and a workload that resemble the user's, under a design.
//!
//! The routes in the report come from the routing analysis and not from a run, because the
//! simulated database has a planner of its own. A simulation adds one thing to the report: it
//! places rows with the target's real hash function. Its rows and statements are also those that
//! `shardlab verify` sends to real servers.
//!
//! - `scope` selects the tables and templates that fit the limits.
//! - `sample` builds the rows and calls. The calls come from the log (`trace`) or are drawn by
//!   their counts (`arguments` and `parameters`). `population` describes the tables to the row
//!   generator, and `labels` fits the pseudonyms of a recording to enums.
//! - `dataset` adapts the sample to a design, changing its statements with `rewrite` and `editor`.
//! - `database` loads the result, with the DDL that `definitions` writes and `used_names` selects.
//! - `skew` measures the result, and `failure` describes errors.
//!
//! `scenario` is separate: it writes a playground scenario of a design, without the user's data.
//!
//! A *sample* is a small database and a workload that resemble the user's. A *dataset* is a sample
//! adapted to one design. The crate's documentation defines the other terms.
//!
//! Invariant: a `Sample` does not depend on the design, so all finalists get the same rows and
//! calls. A `Dataset` adds only the keys that its design needs.

mod arguments;
mod database;
mod dataset;
mod definitions;
mod editor;
mod failure;
mod labels;
mod parameters;
mod population;
mod rewrite;
mod sample;
mod scenario;
mod scope;
mod skew;
#[cfg(test)]
mod tests;
mod trace;
mod used_names;

pub use dataset::{Dataset, Statement};
pub use failure::describe_failure;
pub use rewrite::Change;
pub use scenario::scenario;

use crate::Advisor;
use crate::export::backfills;
use crate::model::{Design, Simulation};
use alloc::{format, string::String, vec::Vec};
use database::Database;
use sample::{Limits, Sample};
use scope::{ALL_TEMPLATES, Scope};
use shardlab_sql::Cluster;

/// The session on which `Cluster::run` executes its statements.
const SESSION: u32 = 0;
const LIMITS: Limits = Limits { tables: 200, rows: 6_000, calls: 4_000 };

/// The rows and statements on which a design is tested.
pub fn dataset(advisor: &Advisor, design: &Design) -> Result<Dataset, String> {
    check_backfills(advisor, design)?;
    Ok(Dataset::new(&mut Sample::new(advisor, LIMITS), design))
}

/// Creates the design's tables with the target's hash, and loads the rows. Of a very large schema,
/// only the tables that `dataset` fills are created.
pub fn load(advisor: &Advisor, design: &Design, dataset: &Dataset) -> Result<Cluster, String> {
    let scope = Scope::new(advisor, LIMITS.tables, ALL_TEMPLATES);
    let mut database = Database::load(&scope, design, dataset)?;
    database.add_foreign_keys(&scope, design);
    Ok(database.cluster)
}

/// Places the rows of a design. If that fails, the result has only a note with the reason.
#[must_use]
pub fn measure(advisor: &Advisor, design: &Design) -> Simulation {
    try_measure(advisor, design).unwrap_or_else(|error| Simulation {
        notes: [format!("The design could not be simulated: {error}.")].into(),
        ..Simulation::default()
    })
}

/// Refuses a backfill from a generated column. Samples and scenarios make up their values without
/// evaluating its expression, so a row would get a different key from the one that the engine
/// computes for its parent.
fn check_backfills(advisor: &Advisor, design: &Design) -> Result<(), String> {
    for backfill in backfills(design) {
        let parent = &advisor.input.schema.tables[backfill.parent];
        let mut key =
            design.tables[backfill.parent].key.iter().filter_map(|name| parent.column(name));
        if key.any(|column| column.generated.is_some()) {
            return Err(format!("a backfill copies a generated column of {}", parent.name));
        }
    }
    Ok(())
}

fn try_measure(advisor: &Advisor, design: &Design) -> Result<Simulation, String> {
    check_backfills(advisor, design)?;
    let mut sample = Sample::for_report(advisor, LIMITS);
    let dataset = Dataset::new(&mut sample, design);
    let database = Database::load(&sample.scope, design, &dataset)?;
    let mut notes = sample.notes();
    notes.extend(database.notes(advisor.options.target));
    Ok(Simulation {
        data_skew: skew::of_rows(&sample.scope, design, &dataset, &database),
        rows: dataset.rows.iter().map(|rows| rows.len() as u64).sum(),
        notes,
    })
}

fn comma_separated(items: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(items).join(", ")
}
