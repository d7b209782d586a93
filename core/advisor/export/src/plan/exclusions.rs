//! Keeps or drops each exclusion constraint.
//!
//! A shard compares a new row only with its own rows. That is enough if two rows can conflict only
//! when they have the same shard key. For example, with the shard key `hotel`,
//! `EXCLUDE (hotel WITH =, during WITH &&)` holds on every shard, and so in the whole cluster.
//! `EXCLUDE (during WITH &&)` does not, and is dropped.

use super::{Names, Plan, PlannedTable};
use crate::fragment::has_index_column;
use crate::quote::join;
use alloc::{format, string::String};
use shardlab_advisor_model::{Exclusion, ExclusionElement, Kind, Target};

/// The extension that lets a GiST index compare ordinary values, such as integers.
pub(crate) const BTREE_GIST: &str = "btree_gist";

/// An exclusion constraint that the target enforces.
pub(crate) struct KeptExclusion {
    /// The name on the target.
    pub name: String,
    pub declared: Exclusion,
}

impl PlannedTable {
    /// Whether the target enforces one of the table's declared exclusion constraints.
    pub(crate) fn keeps(&self, declared: &Exclusion) -> bool {
        self.exclusions.iter().any(|kept| kept.declared == *declared)
    }
}

/// Fills `table.exclusions` with those of the `declared` constraints that the target can enforce.
pub(super) fn repair(
    table: &mut PlannedTable,
    declared: &[Exclusion],
    target: Target,
    names: &mut Names,
) {
    for exclusion in declared {
        let Some(reason) = reason_to_drop(table, exclusion, target) else {
            let name = names.allocate(&exclusion.name);
            table.exclusions.push(KeptExclusion { name, declared: exclusion.clone() });
            continue;
        };
        let way_back = if target == Target::Postgres {
            " The source still refuses them, so one such row blocks the way back from a migration."
        } else {
            ""
        };
        let repair = format!("Drop it. The application must prevent conflicting rows.{way_back}");
        table.record_repair(&describe(exclusion), reason, &repair);
    }
}

pub(super) fn describe(exclusion: &Exclusion) -> String {
    let element = |element: &ExclusionElement| format!("{} WITH {}", element.key, element.operator);
    format!("EXCLUDE ({})", join(&exclusion.elements, ", ", element))
}

fn reason_to_drop(
    table: &PlannedTable,
    exclusion: &Exclusion,
    target: Target,
) -> Option<&'static str> {
    // The advisor reads an unknown type, such as `geometry`, as text.
    let is_on_text = |element: &ExclusionElement| {
        let mut texts = table.columns.iter().filter(|column| column.kind == Kind::Text);
        texts.any(|column| has_index_column(&element.key, &column.name))
    };
    let mut overlaps = exclusion.elements.iter().filter(|element| !tests_equality(element));
    if !matches!(target, Target::Postgres | Target::Citus) {
        Some("The target has no exclusion constraints.")
    } else if !conflicts_share_a_shard(table, exclusion, target) {
        Some("A shard can enforce it only if it compares the shard key with =.")
    } else if overlaps.any(is_on_text) {
        Some("The export declares one of its columns as text, which lacks the operator.")
    } else {
        None
    }
}

fn tests_equality(element: &ExclusionElement) -> bool {
    ["=", "<>", "!="].contains(&element.operator.as_str())
}

fn conflicts_share_a_shard(table: &PlannedTable, exclusion: &Exclusion, target: Target) -> bool {
    let is_compared = |column: &String| {
        let mut equalities = exclusion.elements.iter().filter(|element| element.operator == "=");
        equalities.any(|element| has_index_column(&element.key, column))
    };
    // Rows with the same parent have the same backfilled key, but Citus insists on the key itself.
    let backfill = table.design.backfill.as_ref().filter(|_| target == Target::Postgres);
    table.shard_key().iter().all(is_compared)
        || backfill.is_some_and(|path| path.columns.iter().all(is_compared))
}

/// Whether any kept constraint needs `BTREE_GIST`.
pub(crate) fn needs_btree_gist(plan: &Plan) -> bool {
    let mut kept = plan.tables.iter().flat_map(|table| &table.exclusions);
    kept.any(|KeptExclusion { declared, .. }| {
        declared.method == "gist" && declared.elements.iter().any(tests_equality)
    })
}
