//! Adapts the clauses of a foreign key that stays, or that is suggested in a wider form.
//!
//! An action such as ON DELETE CASCADE runs inside one shard, unseen by the layer that routes
//! writes. It is therefore unsafe wherever that layer would have had more to do, such as updating a
//! global index or moving a row to the shard of its new key.
//!
//! For example, if deleting a customer cascaded to `orders`, a lookup table of orders by number
//! would keep its entries for the deleted rows. The foreign key stays without the action, so the
//! delete fails until the application has deleted the orders itself.
//!
//! Widening also changes the meaning of an action: on `(clinic_id, vet_id)`, SET NULL would clear
//! the shard key too. PostgreSQL 15 can limit the action, as in `ON DELETE SET NULL (vet_id)`. It
//! has no such form for ON UPDATE, and Citus refuses it on a key with the distribution column.
//!
//! Invariant: every clause that is removed, or that no longer works as before, has a `Caveat`.

use super::PlannedTable;
use crate::fragment::clauses::{self, Clause};
use crate::quote::join;
use alloc::{string::String, vec::Vec};
use shardlab_advisor_model::{Relation, Target};
use shardlab_sql::parse::statement::ReferentialAction;

const WITHOUT_ACTION: &str = "Keep the foreign key without this action. The change to the parent \
                              fails until the application has dealt with the referencing rows.";

const DELETE_CASCADE: &str = "ON DELETE CASCADE";
const DELETE_SET_DEFAULT: &str = "ON DELETE SET DEFAULT";
/// The referential actions that can take a list of columns.
const LIMITABLE_ACTIONS: [&str; 2] = ["ON DELETE SET NULL", DELETE_SET_DEFAULT];
/// The referential actions that write to the child table.
const WRITING_ACTIONS: [&str; 6] = [
    DELETE_CASCADE,
    "ON DELETE SET NULL",
    DELETE_SET_DEFAULT,
    "ON UPDATE CASCADE",
    "ON UPDATE SET NULL",
    "ON UPDATE SET DEFAULT",
];

/// Clauses of one foreign key that the target loses or restricts. No field holds a name from the
/// schema, so a caveat is safe in a comment of any dialect.
pub(crate) struct Caveat {
    /// The keywords of the clauses.
    pub clauses: String,
    pub reason: &'static str,
    pub repair: &'static str,
}

/// The actions of a foreign key that write to the child table. Any other counts as NO ACTION.
#[derive(Clone, Copy, Debug, Default)]
pub struct Actions {
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
}

impl Actions {
    #[must_use]
    pub fn of(relation: &Relation) -> Self {
        let clauses = clauses::split(&relation.actions);
        let action = |event: &str| match clauses
            .iter()
            .find_map(|clause| clause.keywords.strip_prefix(event))
        {
            Some("CASCADE") => ReferentialAction::Cascade,
            Some("SET NULL") => ReferentialAction::SetNull,
            Some("SET DEFAULT") => ReferentialAction::SetDefault,
            _ => ReferentialAction::NoAction,
        };
        Self { on_delete: action("ON DELETE "), on_update: action("ON UPDATE ") }
    }
}

/// The keywords of the foreign key's actions that write to the child table.
pub(super) fn writing_actions(relation: &Relation) -> String {
    let clauses = clauses::split(&relation.actions);
    keywords(clauses.iter().filter(|clause| clause.is_any(&WRITING_ACTIONS)))
}

fn keywords<'a>(clauses: impl Iterator<Item = &'a Clause>) -> String {
    join(clauses, " ", |clause| clause.keywords.clone())
}

/// A foreign key with the facts that decide on its clauses.
pub(super) struct ForeignKey<'a> {
    pub table: &'a PlannedTable,
    /// The foreign key as the user declared it, before any widening.
    pub declared: &'a Relation,
    /// Whether a reference table refers to a table of another placement, which Citus calls local.
    pub is_reference_to_local: bool,
    pub target: Target,
}

/// The clauses that remain so far, and the caveats for the others.
struct Remaining {
    clauses: Vec<Clause>,
    caveats: Vec<Caveat>,
}

impl ForeignKey<'_> {
    /// Leaves only those clauses in `exported` that the target performs safely. `exported` is the
    /// declared foreign key, or its widened form.
    pub(super) fn adapt_clauses(&self, exported: &mut Relation) -> Vec<Caveat> {
        let clauses = clauses::split(&exported.actions);
        let mut remaining = Remaining { clauses, caveats: Vec::new() };
        let is_widened = exported.columns != self.declared.columns;
        if is_widened && self.table.is_nullable(&exported.columns) {
            remaining.remove(
                |clause| clause.is_any(&["MATCH FULL"]),
                "The clause would refuse a row that has a shard key but no parent.",
                "Keep the foreign key without this clause. A reference with a NULL is not checked.",
            );
        }
        if let Some(reason) = self.reason_against_all_actions() {
            remaining.remove(|clause| clause.is_any(&WRITING_ACTIONS), reason, WITHOUT_ACTION);
        }
        // CockroachDB performs actions across nodes, so they may change any column.
        let can_move_rows = self.target.abilities().checks_constraints_across_shards;
        if !can_move_rows && self.includes_shard_key(&exported.columns) {
            self.protect_shard_key(&mut remaining, is_widened);
        }
        if matches!(self.target, Target::Vitess | Target::CockroachDb) {
            remaining.remove_column_lists(&exported.columns);
        }
        if self.target == Target::Vitess {
            remaining.remove_unknown_to_innodb();
        }
        exported.actions = clauses::print(&remaining.clauses);
        remaining.caveats
    }

    fn includes_shard_key(&self, columns: &[String]) -> bool {
        self.table.shard_key().iter().any(|column| columns.contains(column))
    }

    /// The reason why no action may write to the table, if there is one.
    fn reason_against_all_actions(&self) -> Option<&'static str> {
        match self.target {
            // CockroachDB maintains its own global indexes.
            target if target.abilities().checks_constraints_across_shards => None,
            Target::Citus if self.is_reference_to_local => {
                Some("Citus does not cascade from a local to a reference table.")
            }
            Target::Vitess if self.table.is_reference() => {
                Some("Cascades are not in the binary log that feeds the copies.")
            }
            _ if !self.table.design.global_indexes.is_empty() => {
                Some("A cascade on a shard would bypass the table's global indexes.")
            }
            _ => None,
        }
    }

    /// Limits the actions to the declared columns where the target can, and removes those that
    /// could still change the shard key.
    fn protect_shard_key(&self, remaining: &mut Remaining, is_widened: bool) {
        let can_limit =
            |clause: &Clause| self.target == Target::Postgres && clause.is_any(&LIMITABLE_ACTIONS);
        for clause in &mut remaining.clauses {
            if can_limit(clause) && clause.columns.is_empty() {
                clause.columns.clone_from(&self.declared.columns);
            }
        }
        let spares_key = |clause: &Clause| {
            // ON DELETE CASCADE removes the child row, whereas the others change its columns.
            clause.is_any(&[DELETE_CASCADE])
                || (can_limit(clause) && !self.includes_shard_key(&clause.columns))
        };
        remaining.remove(
            |clause| clause.is_any(&WRITING_ACTIONS) && !spares_key(clause),
            "The action could change the shard key without moving the row.",
            WITHOUT_ACTION,
        );
        if is_widened {
            remaining.report(
                |clause| clause.is_any(&[DELETE_SET_DEFAULT]),
                "The default can only refer to a parent with the row's own shard key.",
                "Keep the action. The delete fails unless the default is NULL or has such a \
                 parent.",
            );
        }
    }
}

impl Remaining {
    /// Adds one caveat for all clauses that are `affected`, if there are any.
    fn report(
        &mut self,
        affected: impl Fn(&Clause) -> bool,
        reason: &'static str,
        repair: &'static str,
    ) {
        let clauses = keywords(self.clauses.iter().filter(|clause| affected(clause)));
        if !clauses.is_empty() {
            self.caveats.push(Caveat { clauses, reason, repair });
        }
    }

    /// Removes the clauses for which `is_lost` holds, and adds one caveat for them.
    fn remove(
        &mut self,
        is_lost: impl Fn(&Clause) -> bool,
        reason: &'static str,
        repair: &'static str,
    ) {
        self.report(&is_lost, reason, repair);
        self.clauses.retain(|clause| !is_lost(clause));
    }

    /// Removes the actions that set only some of the foreign key's `columns`. A list of all of them
    /// is redundant, so its action stays without it.
    fn remove_column_lists(&mut self, columns: &[String]) {
        for clause in &mut self.clauses {
            if super::contains_all(&clause.columns, columns) {
                clause.columns.clear();
            }
        }
        self.remove(
            |clause| !clause.columns.is_empty(),
            "The target cannot limit an action to some of the columns.",
            WITHOUT_ACTION,
        );
    }

    /// Removes the clauses that MySQL's InnoDB does not implement.
    fn remove_unknown_to_innodb(&mut self) {
        self.remove(
            |clause| clause.is_any(&[DELETE_SET_DEFAULT, "ON UPDATE SET DEFAULT"]),
            "InnoDB does not support SET DEFAULT.",
            WITHOUT_ACTION,
        );
        self.remove(
            |clause| clause.is_any(&["DEFERRABLE", "INITIALLY DEFERRED"]),
            "InnoDB checks a foreign key as each row is written.",
            "Keep the foreign key without this clause. The application must write the parent \
             first.",
        );
        self.remove(
            |clause| clause.is_any(&["MATCH FULL"]),
            "InnoDB accepts a reference in which only some columns are NULL.",
            "Keep the foreign key without this clause. The application must refuse such \
             references.",
        );
    }
}
