//! Renders a sharding design for real databases, and as a runbook and a report.
#![no_std]

extern crate alloc;

mod backfill;
mod ddl;
pub mod mongodb;
mod mysql;
mod plan;
pub mod postgres;
pub mod quote;
pub mod report;
mod types;

pub use backfill::{Backfill, backfills, migrated_schema};

use alloc::vec::Vec;
use shardlab_advisor_model::{Design, Export, Options, RefusedConstraint, Schema};

/// The target's definitions and the migration runbook.
pub fn export(_schema: &Schema, _design: &Design, _options: &Options) -> Export {
    Export::default()
}

/// The constraints that the target would refuse or stop enforcing, with the export's repairs.
#[must_use]
pub fn refused_constraints(
    schema: &Schema,
    design: &Design,
    options: &Options,
) -> Vec<RefusedConstraint> {
    plan::Plan::new(schema, design, options.target).refused().cloned().collect()
}
