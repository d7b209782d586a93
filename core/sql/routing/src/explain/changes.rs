//! The findings on statements that the target accepts, but does not run as one server does.
//!
//! These are more dangerous than refusals, because a test may not reveal them. For example, a job
//! queue that relies on SKIP LOCKED works on postgres_fdw as long as it has a single worker.

use super::{Explainer, Finding};
use crate::shape::{Access, LockOption, SystemColumn};
use crate::{Reach, Route};
use alloc::{format, string::String, vec::Vec};

const CATCH_DUPLICATE: &str =
    "Insert under a savepoint, and treat a unique violation (SQLSTATE 23505) as the conflict.";

impl Explainer<'_> {
    /// The problems that make a statement fail or change its meaning.
    pub(super) fn required_changes(&self) -> Vec<Finding> {
        let of_accesses = self.shape.accesses.iter().filter_map(|access| {
            self.missing_backfill(access)
                .or_else(|| self.unignored_conflict(access))
                .or_else(|| self.lost_cascade(access))
        });
        of_accesses.chain(self.dropped_wait_policy()).chain(self.local_system_column()).collect()
    }

    /// The problem of a locking query whose LIMIT stays on the coordinator. There is none if the
    /// query can match only one row anyway, as in an ORM's lookup by the primary key.
    pub(super) fn needless_locks(&self) -> Option<Finding> {
        let access = self.remotely_locked(LockOption::Limit)?;
        let is_fixed = |column| self.shape.binding(access, column).is_one_value();
        (!self.router.table(access).identifies_row(is_fixed)).then(|| Finding {
            route: Route::OneShard,
            problem: format!(
                "{} applies LIMIT after the shard has locked the rows, so it locks more of {} than \
                 it returns.",
                self.router.abilities.name,
                self.name(access)
            ),
            change: "Select the rows first, then lock them by their keys and check them again."
                .into(),
        })
    }

    /// The replacement for an upsert that the target refuses.
    pub(super) fn upsert_remedy(&self, access: &Access) -> String {
        if self.unique_lookup(access).is_some() {
            return CATCH_DUPLICATE.into();
        }
        "Use ON CONFLICT DO NOTHING without a target, followed by an UPDATE if needed.".into()
    }

    /// The problem of an INSERT that does not know yet of a backfilled key.
    fn missing_backfill(&self, access: &Access) -> Option<Finding> {
        self.router.lacks_backfilled_key(access).then(|| Finding {
            route: Route::Refused,
            problem: format!(
                "The insert lacks the new column {}, and would fail after the migration.",
                self.qualified_key(access)
            ),
            change: format!("Supply {}, with the value that the parent row has.", self.key(access)),
        })
    }

    /// The problem of ON CONFLICT DO NOTHING with a unique key that a lookup table enforces. A
    /// trigger writes that table, and cannot know that its statement wants duplicates skipped.
    fn unignored_conflict(&self, access: &Access) -> Option<Finding> {
        let is_affected = access.ignores_conflicts && !self.router.abilities.has_upserts;
        let columns = self.unique_lookup(access).filter(|_| is_affected)?;
        Some(Finding {
            route: Route::Refused,
            problem: format!(
                "ON CONFLICT DO NOTHING does not cover the global index on {}.{}, so a duplicate \
                 there raises an error.",
                self.name(access),
                self.columns(access, columns)
            ),
            change: CATCH_DUPLICATE.into(),
        })
    }

    /// The problem of a write that relies on a referential action which the design has lost.
    fn lost_cascade(&self, access: &Access) -> Option<Finding> {
        let child = &self.router.schema.tables()[self.router.lost_cascade(access)?].name;
        Some(Finding {
            route: Route::Refused,
            problem: format!(
                "Under this design, a change to {} no longer cascades to {child}, so it would fail \
                 or leave orphans.",
                self.name(access)
            ),
            change: format!(
                "Change the rows of {child} first, and then remove the action from their foreign key."
            ),
        })
    }

    fn dropped_wait_policy(&self) -> Option<Finding> {
        let access = self.remotely_locked(LockOption::NoWaiting)?;
        Some(Finding {
            route: Route::Refused,
            problem: format!(
                "{} drops NOWAIT and SKIP LOCKED, so the statement would wait for the locked rows \
                 of {}.",
                self.router.abilities.name,
                self.name(access)
            ),
            change:
                "Run its transaction on a direct connection to the shard, or claim a row by an \
                     UPDATE that checks its state."
                    .into(),
        })
    }

    /// The first access on a shard, if the statement locks with an `option` that the target drops.
    fn remotely_locked(&self, option: LockOption) -> Option<&Access> {
        if self.shape.lock_option != option || self.router.abilities.forwards_lock_options {
            return None;
        }
        self.first_remote_access()
    }

    /// The problem of a system column, whose value means something only on the row's own server.
    fn local_system_column(&self) -> Option<Finding> {
        let (table, abilities) = (self.name(self.first_remote_access()?), self.router.abilities);
        let (problem, change) = match self.shape.system_column {
            SystemColumn::Version if !abilities.reports_row_versions => (
                format!(
                    "{} reports xmin and xmax as 0, so optimistic locking on {table} would overlook \
                     every conflict.",
                    abilities.name
                ),
                "Use a version column that each UPDATE increments.",
            ),
            SystemColumn::Address if self.plan.route_of_rows() != Route::OneShard => (
                format!("Rows of {table} on different shards can have the same ctid."),
                "Identify the rows by their primary key.",
            ),
            _ => return None,
        };
        Some(Finding { route: Route::Refused, problem, change: change.into() })
    }

    /// The first access that a shard serves, as opposed to the local copy of a reference table.
    fn first_remote_access(&self) -> Option<&Access> {
        let mut steps = self.shape.accesses.iter().zip(&self.plan.steps);
        steps.find(|(_, step)| step.reach != Reach::AnyShard).map(|(access, _)| access)
    }

    /// The columns of a unique key of the access's table that a global index enforces, if any.
    fn unique_lookup(&self, access: &Access) -> Option<&[usize]> {
        let global = &self.router.sharding(access)?.global_indexes;
        let mut indexes = self.router.table(access).indexes.iter();
        let index = indexes.find(|index| index.is_unique && global.contains(&index.columns))?;
        Some(&index.columns)
    }
}
