//! The findings on the side effects of writes, and on what the target refuses.

use super::{Explainer, Finding};
use crate::shape::Access;
use crate::{KeyUpdates, Refusal, Route, SideEffect, SideEffectKind, TableLayout};
use alloc::{format, string::String, vec::Vec};

impl Explainer<'_> {
    pub(super) fn write_findings(&self) -> Vec<Finding> {
        let refusals = self.plan.refusals.iter().map(|&refusal| self.refusal(refusal));
        let side_effects = self.plan.side_effects.iter().map(|effect| self.side_effect(effect));
        let accesses = self.shape.accesses.iter().enumerate();
        let warnings =
            accesses.filter_map(|(position, access)| self.restated_key(position, access));
        refusals.chain(side_effects).chain(warnings).collect()
    }

    fn refusal(&self, refusal: Refusal) -> Finding {
        let (accesses, target) = (&self.shape.accesses, self.router.abilities.name);
        let (problem, change) = match refusal {
            Refusal::Join { left, right } => {
                let (left, right) = (&accesses[left], &accesses[right]);
                let problem = format!(
                    "By default, {target} refuses to join {} with {}, because their rows can be on \
                     different shards.",
                    self.name(left),
                    self.name(right)
                );
                (problem, self.join_remedy(left, right))
            }
            Refusal::Correlation { outer, access } => (
                format!(
                    "{target} refuses a correlated subquery on {}, because its rows can be on other \
                     shards than those of {}.",
                    self.name(&accesses[access]),
                    self.name(&accesses[outer])
                ),
                "Write the subquery as a join or as a plain EXISTS, or run it separately.".into(),
            ),
            Refusal::KeyUpdate { access } => (
                format!("{target} refuses to assign {}.", self.assigned_key(&accesses[access])),
                self.key_update_remedy(&accesses[access]),
            ),
            Refusal::KeylessWrite { access } => (
                format!(
                    "{target} cannot change rows without a value for {}.",
                    self.qualified_key(&accesses[access])
                ),
                "Find the keys with a query first, then write each row by its whole key.".into(),
            ),
            Refusal::Upsert { access } => (
                format!(
                    "A conflict target on {} is refused, because {target} cannot see the unique \
                     indexes of the shards.",
                    self.name(&accesses[access])
                ),
                self.upsert_remedy(&accesses[access]),
            ),
            Refusal::Grouping { access } => (
                format!(
                    "Grouping by the primary key of {} does not cover its other columns, because \
                     {target} cannot see the primary keys of the shards.",
                    self.name(&accesses[access])
                ),
                "List every column that the query uses outside an aggregate in GROUP BY.".into(),
            ),
            Refusal::NarrowKey { access } => {
                let access = &accesses[access];
                let (table, key) = (self.name(access), self.key(access));
                let clause = if access.is_upsert { "the conflict target" } else { "GROUP BY" };
                (
                    format!(
                        "On {target}, every unique key of {table} includes {key}, but {clause} lacks it."
                    ),
                    format!("Add {key} to {clause}."),
                )
            }
            Refusal::VolatileValue { access } => (
                format!(
                    "{target} refuses a volatile function in an UPDATE of {}.",
                    self.name(&accesses[access])
                ),
                "Compute the value first, and pass it as a parameter.".into(),
            ),
            Refusal::Iteration => (
                format!("{target} runs recursive CTEs and grouping sets only on one shard."),
                "Give every table the same value of the shard key, also within each CTE.".into(),
            ),
            Refusal::Lock => (
                format!("{target} locks rows only in a query that needs one shard."),
                "Lock the rows of one shard key at a time.".into(),
            ),
        };
        Finding { route: Route::Refused, problem, change }
    }

    pub(super) fn side_effect(&self, effect: &SideEffect) -> Finding {
        let access = &self.shape.accesses[effect.access];
        let table = self.name(access);
        let other = |table: &usize| &self.router.schema.tables()[*table].name;
        let is_copied = |table: &usize| *self.router.layout.table(*table) == TableLayout::Reference;
        let (problem, change) = match &effect.kind {
            SideEffectKind::WriteCopies => (
                format!("The write goes to every copy of {table}."),
                format!("Batch such writes outside busy transactions, or leave {table} unsharded."),
            ),
            SideEffectKind::MoveRow => (
                format!(
                    "Assigning {} can move the row to another shard.",
                    self.assigned_key(access)
                ),
                self.key_update_remedy(access),
            ),
            SideEffectKind::WriteIndex(columns) => (
                format!(
                    "The write also changes the global index on {table}.{}, on another shard.",
                    self.columns(access, columns)
                ),
                "Drop the index if few statements search by it.".into(),
            ),
            SideEffectKind::CheckUnique(columns) => (
                format!(
                    "Keeping {table}.{} unique takes a check on another shard.",
                    self.columns(access, columns)
                ),
                self.unique_key_remedy(access, columns),
            ),
            SideEffectKind::CheckParent(parent) if is_copied(parent) => (
                format!(
                    "The foreign key from {table} locks a row of {} on the first shard.",
                    other(parent)
                ),
                "Accept the further request, or drop the foreign key if those rows are never \
                 deleted."
                    .into(),
            ),
            SideEffectKind::CheckParent(parent) => (
                format!(
                    "The foreign key from {table} to {} is checked on another shard.",
                    other(parent)
                ),
                self.foreign_key_remedy(),
            ),
            SideEffectKind::CheckChildren(child) => (
                format!(
                    "The rows of {} that refer to {table} are sought on other shards.",
                    other(child)
                ),
                self.foreign_key_remedy(),
            ),
            SideEffectKind::Cascade(child) => (
                format!(
                    "The write cascades to {}, and changing those rows involves other shards.",
                    other(child)
                ),
                format!(
                    "Put the shard key in the keys and indexes of {} and of its children.",
                    other(child)
                ),
            ),
        };
        Finding { route: effect.kind.route(), problem, change }
    }

    fn unique_key_remedy(&self, access: &Access, columns: &[usize]) -> String {
        let key = self.key(access);
        // A constraint that included a unique shard key would forbid nothing.
        if self.router.is_key_unique(access) {
            let (table, columns) = (self.name(access), self.columns(access, columns));
            return format!("Accept the further request, or shard {table} by {columns}.");
        }
        format!(
            "Add {key} to the constraint, if it is enough for the values to differ within one \
             {key}."
        )
    }

    fn foreign_key_remedy(&self) -> String {
        if self.router.abilities.colocates_tables {
            "Co-locate the tables and put the shard key in the foreign key, or make the parent a \
             reference table."
                .into()
        } else {
            "Accept the further request, or drop the foreign key and check it in the application."
                .into()
        }
    }

    /// The problem of an assignment to the shard key that succeeds only while it changes nothing.
    fn restated_key(&self, position: usize, access: &Access) -> Option<Finding> {
        let is_tolerated = self.router.abilities.key_updates != KeyUpdates::Move
            && !self.plan.refusals.contains(&Refusal::KeyUpdate { access: position });
        let condition = if self.router.abilities.key_updates == KeyUpdates::OnlyRestated {
            "unless the value is the one in WHERE"
        } else {
            "if that would move the row to another shard"
        };
        (is_tolerated && self.router.assigns_key(access)).then(|| Finding {
            route: Route::OneShard,
            problem: format!("Assigning {} fails {condition}.", self.assigned_key(access)),
            change: self.key_update_remedy(access),
        })
    }

    /// The columns of the shard key that an access assigns.
    fn assigned_key_columns(&self, access: &Access) -> String {
        let mut assigned = self.key_columns(access).to_vec();
        assigned.retain(|column| {
            access.updated.contains(column)
                || access.assignments.iter().any(|item| item.column == *column)
        });
        self.columns(access, &assigned)
    }

    fn assigned_key(&self, access: &Access) -> String {
        format!("{}.{}", self.name(access), self.assigned_key_columns(access))
    }

    fn key_update_remedy(&self, access: &Access) -> String {
        let key = self.assigned_key_columns(access);
        format!("Remove {key} from SET. If it must change, delete the row and insert it again.")
    }
}
