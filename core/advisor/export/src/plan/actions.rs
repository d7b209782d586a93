//! Removes the referential actions that the target cannot perform from the foreign keys that stay.
//!
//! An action such as ON DELETE CASCADE runs inside one shard, unseen by the layer that routes
//! writes. It is therefore unsafe wherever that layer would have had more to do, such as updating a
//! global index or moving a row to the shard of its new key.
//!
//! For example, if deleting a customer cascaded to `orders`, a lookup table of orders by number
//! would keep its entries for the deleted rows. The foreign key stays without the action, so the
//! delete fails until the application has deleted the orders itself.

use super::PlannedTable;
use super::foreign_keys::describe;
use alloc::{format, string::String, vec::Vec};
use shardlab_advisor_model::{Relation, Target};

const WITHOUT_ACTION: &str = "Keep the foreign key without this action. The change to the parent \
                              fails until the application has dealt with the referencing rows.";

/// The referential actions that write to the child table.
pub(super) const WRITING_ACTIONS: [&str; 6] = [
    "ON DELETE CASCADE",
    "ON DELETE SET NULL",
    "ON DELETE SET DEFAULT",
    "ON UPDATE CASCADE",
    "ON UPDATE SET NULL",
    "ON UPDATE SET DEFAULT",
];

/// Those of the clauses `among` that the foreign key has, separated by spaces.
pub(super) fn present_clauses(relation: &Relation, among: &[&str]) -> String {
    let present: Vec<_> =
        among.iter().copied().filter(|clause| relation.actions.contains(clause)).collect();
    present.join(" ")
}

/// Removes the referential actions that the target cannot perform safely from a kept foreign key.
/// `is_reference_to_local` says that a reference table refers to a table of another placement.
pub(super) fn repair_actions(
    table: &mut PlannedTable,
    relation: &mut Relation,
    is_reference_to_local: bool,
    target: Target,
) {
    if let Some(UnsafeActions { clauses, reason }) =
        unsafe_actions(table, relation, is_reference_to_local, target)
    {
        remove_clauses(table, relation, &clauses, reason, WITHOUT_ACTION);
    }
}

/// The actions that a foreign key must not have, with the reason that the user is given.
struct UnsafeActions {
    clauses: Vec<&'static str>,
    reason: &'static str,
}

/// Returns `None` if every action is safe. The rules that forbid all actions come first, because
/// the last rule forbids only some.
fn unsafe_actions(
    table: &PlannedTable,
    relation: &Relation,
    is_reference_to_local: bool,
    target: Target,
) -> Option<UnsafeActions> {
    let forbid_all = |reason| Some(UnsafeActions { clauses: WRITING_ACTIONS.to_vec(), reason });
    if target.abilities().checks_constraints_across_shards {
        // CockroachDB performs actions across nodes, and maintains its own global indexes.
        return None;
    }
    if target == Target::Citus && is_reference_to_local {
        return forbid_all("Citus does not cascade from a local to a reference table.");
    }
    if target == Target::Vitess && table.is_reference() {
        return forbid_all("Cascades are not in the binary log that feeds the copies.");
    }
    if !table.design.global_indexes.is_empty() {
        return forbid_all("A cascade on a shard would bypass the table's global indexes.");
    }
    if table.shard_key().iter().any(|column| relation.columns.contains(column)) {
        // ON DELETE CASCADE removes the child row, whereas the others change its columns.
        let clauses =
            WRITING_ACTIONS.into_iter().filter(|action| *action != "ON DELETE CASCADE").collect();
        let reason = "The action could change the shard key without moving the row.";
        return Some(UnsafeActions { clauses, reason });
    }
    None
}

/// Removes MATCH FULL from a foreign key that has been widened by the shard key. A row without a
/// parent still has a shard key, and the clause refuses a reference that is only partly NULL.
pub(super) fn repair_widened(table: &mut PlannedTable, relation: &mut Relation) {
    if table.is_nullable(&relation.columns) {
        remove_clauses(
            table,
            relation,
            &["MATCH FULL"],
            "The clause would refuse a row that has a shard key but no parent.",
            "Keep the foreign key without this clause. A reference with a NULL is not checked.",
        );
    }
}

/// Removes the clauses that MySQL's InnoDB does not implement from a kept foreign key.
pub(super) fn repair_for_mysql(table: &mut PlannedTable, relation: &mut Relation) {
    remove_clauses(
        table,
        relation,
        &["ON DELETE SET DEFAULT", "ON UPDATE SET DEFAULT"],
        "InnoDB does not support SET DEFAULT.",
        WITHOUT_ACTION,
    );
    remove_clauses(
        table,
        relation,
        &["DEFERRABLE", "INITIALLY DEFERRED"],
        "InnoDB checks a foreign key as each row is written.",
        "Keep the foreign key without this clause. The application must write the parent first.",
    );
    remove_clauses(
        table,
        relation,
        &["MATCH FULL"],
        "InnoDB accepts a reference in which only some columns are NULL.",
        "Keep the foreign key without this clause. The application must refuse such references.",
    );
}

/// Removes those of `clauses` that the foreign key has, and reports them as one repair.
fn remove_clauses(
    table: &mut PlannedTable,
    relation: &mut Relation,
    clauses: &[&str],
    reason: &str,
    repair: &str,
) {
    let lost = present_clauses(relation, clauses);
    if lost.is_empty() {
        return;
    }
    table.record_repair(&format!("{} {lost}", describe(relation)), reason, repair);
    let mut kept = relation.actions.clone();
    for clause in clauses {
        kept = kept.replace(clause, "");
    }
    // Closes the gaps that the clauses have left.
    relation.actions = Vec::from_iter(kept.split_whitespace()).join(" ");
}
