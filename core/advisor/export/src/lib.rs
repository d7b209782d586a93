//! Renders a sharding design for real databases, and as a runbook and a report.
#![no_std]

extern crate alloc;

mod backfill;
pub mod mongodb;
pub mod postgres;
pub mod quote;
pub mod report;

pub use backfill::{Backfill, backfills, migrated_schema};

use alloc::vec::Vec;
use shardlab_advisor_model::{Design, Export, Options, RefusedConstraint, Schema};

/// The target's definitions and the migration runbook.
pub fn export(_schema: &Schema, _design: &Design, _options: &Options) -> Export {
    Export::default()
}

pub fn refused_constraints(
    _schema: &Schema,
    _design: &Design,
    _options: &Options,
) -> Vec<RefusedConstraint> {
    Vec::new()
}
