//! Renders a sharding design for real databases, and as a runbook and a report.
//!
//! A schema may come from a stranger, and its export is run by a superuser. Text from the input
//! therefore enters a file in only two ways: names and values through `quote`, and *fragments* of
//! SQL, such as defaults and types, through `fragment`, which parses them and prints them again.
//!
//! An export has three stages. `plan` adapts the schema to the design and the target, after
//! `checked` has vetted its fragments and `backfill` has added the missing shard keys. The target's
//! module, such as `citus`, then renders the plan as files. Finally, `migration` adds the scripts
//! for the source and the runbook. Separately, `report` renders the advisor's answer.
//!
//! The *source* is the user's present database, and the *target* is the product to migrate to. A
//! *repair* is a change to the schema that the target requires, such as adding the shard key to a
//! unique constraint. A *lookup table* implements a global index as an ordinary sharded table. The
//! *runbook* lists the steps of the migration for the person who performs it. A *deployment* is the
//! part of an export that depends on the target. `shardlab_advisor_model` defines the terms of a
//! design, such as *reference table*, *co-location group* and *backfill*.
#![no_std]

extern crate alloc;

mod backfill;
mod cassandra;
mod checked;
mod citus;
mod cockroachdb;
mod ddl;
mod dynamodb;
pub mod fragment;
mod migration;
pub mod mongodb;
mod mysql;
mod plan;
pub mod postgres;
pub mod quote;
pub mod report;
mod types;
mod vitess;

pub use backfill::{Backfill, backfills, migrated_schema};
pub use checked::checked_schema;
pub use plan::Actions;

use alloc::{format, vec::Vec};
use shardlab_advisor_model::{
    Design, Export, Options, RefusedConstraint, Relation, Report, Schema, Target,
};

/// The target's definitions and the migration runbook. `schema` is the original schema, before any
/// backfill, and `design` must list its tables in the same order.
#[must_use]
pub fn export(schema: &Schema, design: &Design, options: &Options) -> Export {
    export_with_skew(schema, design, options, /* fullest_shard_share */ None)
}

fn export_with_skew(
    schema: &Schema,
    design: &Design,
    options: &Options,
    fullest_shard_share: Option<f64>,
) -> Export {
    let options = &options.clone().or_shards(Options::FALLBACK_SHARDS);
    let mut plan = plan::Plan::new(schema, design, options.target);
    plan.fullest_shard_share = fullest_shard_share;
    let deployment = match options.target {
        Target::Postgres => postgres::deployment(&plan, design, options.shards),
        Target::Citus => citus::deployment(&plan, options.shards),
        Target::Vitess => vitess::deployment(&plan, options.shards),
        Target::CockroachDb => cockroachdb::deployment(&plan, options.shards),
        Target::MongoDb => mongodb::deployment(&plan),
        Target::Cassandra => cassandra::deployment(&plan),
        Target::DynamoDb => dynamodb::deployment(&plan),
    };
    migration::assemble(design, options, &plan, deployment)
}

/// The export of a report's best design. If that design is not viable, each runbook says so first.
///
/// The runbook's sizes and durations are those of the fullest shard. `fullest_shard_share` is its
/// expected share of the data, not counting reference tables; without it, the shards count as even.
#[must_use]
pub fn export_recommendation(
    schema: &Schema,
    report: &Report,
    fullest_shard_share: Option<f64>,
) -> Export {
    let Some(best) = report.candidates.first() else { return Export::default() };
    let mut export = export_with_skew(schema, &best.design, &report.options, fullest_shard_share);
    if let Some(obstacle) = &report.verdict.obstacle {
        let warning =
            format!("> **{}.** {}\n\n", report.verdict.headline, quote::markdown(obstacle));
        for runbook in export.files.iter_mut().filter(|file| file.name.starts_with("runbook")) {
            runbook.text.insert_str(0, &warning);
        }
    }
    export
}

/// By table, the foreign keys that the export keeps. A widened one ends with its original columns.
#[must_use]
pub fn kept_foreign_keys(schema: &Schema, design: &Design, target: Target) -> Vec<Vec<Relation>> {
    let tables = plan::Plan::new(schema, design, target).tables;
    tables.into_iter().map(|table| table.foreign_keys).collect()
}

/// The constraints that the target would refuse or stop enforcing, with the export's repairs.
#[must_use]
pub fn refused_constraints(
    schema: &Schema,
    design: &Design,
    options: &Options,
) -> Vec<RefusedConstraint> {
    plan::Plan::new(schema, design, options.target).omissions_and_repairs().cloned().collect()
}
