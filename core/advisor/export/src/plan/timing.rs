//! Keeps or removes the DEFERRABLE clauses of unique and exclusion constraints.
//!
//! A deferred constraint lets a transaction pass through an invalid state, for example while it
//! swaps the positions of two rows. With postgres_fdw, the shards keep the clause, and
//! `postgres::deferred` makes them check before any of them commits. The exports for other targets
//! check a unique constraint as each row is written.
//!
//! SET CONSTRAINTS does not reach a shard, so the application cannot defer a constraint that is
//! INITIALLY IMMEDIATE. That restriction is reported for foreign keys too.

use super::unique::is_plain;
use super::{Plan, PlannedTable, exclusions, unique};
use crate::fragment::clauses;
use alloc::{format, vec::Vec};
use shardlab_advisor_model::{Relation, Target, Timing};

/// Must run before the lookup tables are built, which copy the timing of their unique constraints.
pub(super) fn repair(table: &mut PlannedTable, target: Target) {
    let mut lost = Vec::new();
    for index in table.indexes.iter_mut().filter(|index| index.timing != Timing::NotDeferrable) {
        // Replication cannot identify rows by a deferrable primary key.
        if target != Target::Postgres || index.is_primary || !is_plain(index) {
            index.timing = Timing::NotDeferrable;
            lost.push(format!("{} DEFERRABLE", unique::describe(index)));
        }
    }
    for constraint in lost {
        table.record_repair(
            &constraint,
            "The export cannot defer this constraint on the target.",
            "Leave out the clause. No write may create a duplicate, even within a transaction.",
        );
    }
    if target == Target::Postgres {
        report_initially_immediate(table);
    }
}

fn report_initially_immediate(table: &mut PlannedTable) {
    let is_affected = |timing: Timing| timing == Timing::InitiallyImmediate;
    let indexes = table.indexes.iter().filter(|index| is_affected(index.timing));
    let kept = table.exclusions.iter().map(|kept| &kept.declared);
    let keys = shard_foreign_keys(table).filter(|key| is_affected(foreign_key_timing(key)));
    let mut constraints: Vec<_> = indexes.map(unique::describe).collect();
    constraints.extend(kept.filter(|kept| is_affected(kept.timing)).map(exclusions::describe));
    constraints.extend(keys.map(|key| format!("FOREIGN KEY ({})", key.columns.join(", "))));
    for constraint in constraints {
        table.record_repair(
            &format!("{constraint} DEFERRABLE"),
            "SET CONSTRAINTS cannot defer a constraint on a shard, and the coordinator may send a \
             statement's rows one at a time.",
            "Keep it, but expect a check after each row. If the application defers it, or swaps \
             values in one statement, declare it INITIALLY DEFERRED and export again.",
        );
    }
}

/// The foreign keys that the shards enforce. Those of a reference table stay on the coordinator.
fn shard_foreign_keys(table: &PlannedTable) -> impl Iterator<Item = &Relation> {
    table.foreign_keys.iter().filter(|_| !table.is_reference())
}

fn foreign_key_timing(relation: &Relation) -> Timing {
    let clauses = clauses::split(&relation.actions);
    let has = |keywords: &str| clauses.iter().any(|clause| clause.is_any(&[keywords]));
    if has("INITIALLY DEFERRED") {
        Timing::InitiallyDeferred
    } else if has("DEFERRABLE") {
        Timing::InitiallyImmediate
    } else {
        Timing::NotDeferrable
    }
}

/// Whether a shard may have a check left to do at COMMIT. The suggested foreign keys count, because
/// the user may add them later.
pub(crate) fn has_deferred_constraints(plan: &Plan) -> bool {
    plan.tables.iter().any(|table| {
        let suggested = table.optional_foreign_keys.iter().map(|key| &key.relation);
        let keys = shard_foreign_keys(table).chain(suggested).map(foreign_key_timing);
        let indexes = table.indexes.iter().map(|index| index.timing);
        let kept = table.exclusions.iter().map(|kept| kept.declared.timing);
        keys.chain(indexes).chain(kept).any(|timing| timing == Timing::InitiallyDeferred)
    })
}
