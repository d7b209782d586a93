//! Adds indexes and constraints to a table without holding back its writes (Rae et al., 2013).
//!
//! Gateways do not switch to a new version at the same instant. If one of them maintained a new
//! index while another did not know of it, the second could delete a row and leave its entry
//! behind. The index therefore passes through four states, and each begins only when the one before
//! the previous is out of use:
//!
//! 1. **Delete-only.** Writes remove entries, but add none that an older statement could orphan.
//! 2. **Write-only.** Writes maintain the index. Once all of them do, the *backfill* adds the
//!    entries of the existing rows (see `shard::backfill`).
//! 3. **Validating.** The index is complete. Once all writes have checked their keys against the
//!    complete index, the existing rows are searched for duplicates (see `validation`).
//! 4. **Public.** Queries may use the index.
//!
//! Other constraints store nothing, and so need only the last two states. For example,
//! `ADD CHECK (n > 0)` first makes new writes obey the check. It then waits for the transactions
//! that may have written n = 0 before, and only then reads the table. If it finds a violation, the job
//! rolls back.
//!
//! A rollback takes two versions. Operators cancel a job because it is stuck on a dead shard or an
//! idle transaction, so the first version waits for neither. It only changes the catalog, to make
//! writes ignore all that the job has added. That is safe beside any earlier version, because nobody
//! will rely on those indexes and constraints. The second version removes them from the shards.
//!
//! An ALTER TABLE that also changes something else does so in its last version (see `provisional`).

use super::steps::failed_phase;
use super::{Awaited, JobRunner, Plan, ScannedPage, provisional};
use crate::gateway::SessionContext;
use crate::gateway::ddl::Edit;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use crate::metadata::{JobPhase, ScanPurpose};
use crate::shard::ShardRequest;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, ForeignKeyConstraint, Index, Table};
use shardlab_sql_query::table_version::{ConstraintSet, IndexState, TableId};
use shardlab_sql_syntax::schema::{AlterTableAction as Action, ColumnAction};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::error::protocol_error;

/// One transition of an online job.
#[derive(Clone, Debug)]
pub(super) struct OnlineChange {
    pub(super) table: TableId,
    /// The constraints against which the job validates the table.
    pub(super) constraints: ConstraintSet,
    /// The phase of the job once the transition is published.
    pub(super) next_phase: JobPhase,
    /// The transition carries out the actions that had to wait for the validation, such as adding
    /// or dropping a column.
    pub(super) completes_statement: bool,
}

impl OnlineChange {
    /// Whether the transition begins a rollback, and so involves no shard.
    pub(super) fn abandons_job(&self) -> bool {
        self.next_phase == JobPhase::RollingBack
    }

    /// Whether plans for the previous version remain valid. They do unless this ends a rollback,
    /// which removes an index to which they may write, or the columns may change.
    pub(super) fn keeps_plans(&self) -> bool {
        !self.completes_statement
            && !matches!(self.next_phase, JobPhase::Failed | JobPhase::Cancelled)
    }

    /// The table, and the parents of the foreign keys that are validated.
    pub(super) fn tables(&self, catalog: &Catalog) -> Vec<TableId> {
        let keys = catalog
            .table_by_id(self.table)
            .into_iter()
            .flat_map(|table| foreign_keys_in(table, &self.constraints));
        keys.filter_map(|key| Some(catalog.tables.get(&key.referenced_table)?.created_at))
            .chain([self.table])
            .collect()
    }
}

pub(super) fn foreign_keys_in<'t>(
    table: &'t Table,
    constraints: &'t ConstraintSet,
) -> impl Iterator<Item = &'t ForeignKeyConstraint> {
    table.foreign_keys.iter().filter(|key| constraints.names.contains(&key.name))
}

pub(super) fn unfinished_indexes(table: &Table) -> impl Iterator<Item = &Index> {
    table.indexes.iter().filter(|index| !index.state.is_public())
}

pub(super) fn constraint_names(table: &Table) -> impl Iterator<Item = &String> {
    table
        .checks
        .iter()
        .map(|check| &check.name)
        .chain(table.foreign_keys.iter().map(|key| &key.name))
}

/// Whether the action only adds or validates a constraint, so that a rollback can undo it.
fn can_run_online(action: &Action) -> bool {
    match action {
        Action::Add(element) => element.columns.is_empty() && !element.skips_validation,
        _ => matches!(
            action,
            Action::ValidateConstraint(_) | Action::AlterColumn(_, ColumnAction::SetNotNull(true))
        ),
    }
}

/// Whether the statement does nothing but add or validate indexes and constraints.
pub(super) fn only_adds_constraints(statement: &Statement) -> bool {
    match statement {
        Statement::AlterTable(alter) => alter.actions.iter().all(can_run_online),
        other => matches!(other, Statement::CreateIndex(_)),
    }
}

/// Puts the indexes and constraints that `edit` has added to `catalog` into their first state.
/// `None` if there is nothing to build or validate.
pub(super) fn first_state(
    cx: &SessionContext<'_>,
    edit: &Edit,
    catalog: &mut Catalog,
) -> Option<OnlineChange> {
    let old = edit.unread.first()?;
    let table = Rc::make_mut(catalog.tables.get_mut(&old.name)?);
    let names = constraint_names(table)
        .filter(|name| constraint_names(old).all(|existing| existing != *name));
    let mut constraints = ConstraintSet { names: names.cloned().collect(), not_null: Vec::new() };
    for (position, (column, before)) in table.columns.iter_mut().zip(&old.columns).enumerate() {
        // The planner relies on NOT NULL, so the column gets it only after the validation.
        if core::mem::replace(&mut column.not_null, before.not_null) != before.not_null {
            constraints.not_null.push(position);
        }
    }
    table.version.unvalidated = constraints.clone();
    // VALIDATE CONSTRAINT names constraints that exist already, and that a rollback must keep.
    let existing = constraint_names(old).filter(|name| edit.validated.contains(name));
    constraints.names.extend(existing.cloned());
    let mut next_phase = JobPhase::Validate;
    // The new indexes are those that `plan::assign_version` has yet to number.
    for index in table.indexes.iter_mut().filter(|index| index.id == 0) {
        (index.state, next_phase) = if cx.gateway.settings.bugs.skip_delete_only {
            (IndexState::WriteOnly, JobPhase::WriteOnly)
        } else {
            (IndexState::DeleteOnly, JobPhase::DeleteOnly)
        };
    }
    Some(OnlineChange {
        table: table.created_at,
        constraints,
        next_phase,
        completes_statement: false,
    })
}

fn set_index_states(table: &mut Table, state: IndexState) {
    table
        .indexes
        .iter_mut()
        .filter(|index| !index.state.is_public())
        .for_each(|index| index.state = state);
}

/// Makes writes ignore all that an unfinished job has added to the table.
fn abandon(table: &mut Table) {
    let added = core::mem::take(&mut table.version.unvalidated).names;
    table.checks.retain(|check| !added.contains(&check.name));
    table.foreign_keys.retain(|key| !added.contains(&key.name));
    set_index_states(table, IndexState::Abandoned);
}

/// Whether an unfinished job has added anything that writes must obey or maintain.
fn burdens_writes(table: &Table) -> bool {
    table.version.unvalidated != ConstraintSet::default()
        || unfinished_indexes(table).any(|index| index.state != IndexState::Abandoned)
}

/// Removes all that an unfinished job has added to the table.
pub(super) fn roll_back(table: &mut Table) {
    abandon(table);
    table.indexes.retain(|index| index.state.is_public());
    for partition in Rc::make_mut(&mut table.partitions).partitions.values_mut() {
        partition.indexes.retain(|name| table.indexes.iter().any(|index| index.name == *name));
    }
}

impl JobRunner {
    /// The current definition of the job's table.
    pub(super) fn table<'c>(&self, catalog: &'c Catalog) -> SqlResult<&'c Rc<Table>> {
        self.progress.table.and_then(|id| catalog.table_by_id(id)).ok_or_else(protocol_error)
    }

    /// Plans the version that the job publishes at the end of its current phase.
    pub(super) fn plan_next_state(&self, cx: &mut SessionContext<'_>) -> SqlResult<Plan> {
        let base = Rc::clone(&cx.gateway.committed_catalog);
        let mut table = Table::clone(self.table(&base)?);
        let next_phase = match (&self.progress.error, self.progress.phase) {
            (Some(_), _) if burdens_writes(&table) => {
                abandon(&mut table);
                JobPhase::RollingBack
            }
            (Some(error), _) => {
                roll_back(&mut table);
                failed_phase(error)
            }
            (None, JobPhase::DeleteOnly) => {
                set_index_states(&mut table, IndexState::WriteOnly);
                JobPhase::WriteOnly
            }
            (None, JobPhase::WriteOnly | JobPhase::Backfill) => {
                set_index_states(&mut table, IndexState::Validating);
                JobPhase::Validate
            }
            (None, _) => {
                set_index_states(&mut table, IndexState::Public { since: cx.txn_id() });
                for position in core::mem::take(&mut table.version.unvalidated).not_null {
                    table.columns[position].not_null = true;
                }
                JobPhase::Succeeded
            }
        };
        let statement = self.job.statement.as_ref().ok_or_else(protocol_error)?;
        let change = OnlineChange {
            table: table.created_at,
            constraints: self.progress.constraints.clone(),
            next_phase,
            completes_statement: next_phase == JobPhase::Succeeded
                && !only_adds_constraints(statement),
        };
        if change.completes_statement {
            return provisional::plan_last_version(cx, statement, change);
        }
        let mut catalog = Catalog::clone(&base);
        catalog.tables.insert(table.name.clone(), Rc::new(table));
        let edit = Edit::replying(command_complete(&self.job.command_tag));
        Ok(Plan::new(base, catalog, edit, Some(change), &[].into()))
    }

    /// Chooses the next action of a job whose first state has been published.
    pub(super) fn continue_online(
        &mut self,
        cx: &mut SessionContext<'_>,
        plan: &Plan,
    ) -> SqlResult<JobState> {
        let change = plan.online.as_ref().ok_or_else(protocol_error)?;
        if change.abandons_job() {
            return Ok(self.publish(cx, plan, change.next_phase));
        }
        if let Some(wait) = self.retire_old_versions(cx, plan) {
            return Ok(wait);
        }
        let table = self.table(&plan.base)?;
        match self.progress.phase {
            JobPhase::WriteOnly => {
                self.progress.phase = JobPhase::Backfill;
                self.start_scan(cx, table, &ScanPurpose::BuildIndexes);
            }
            JobPhase::Validate => self.prepare_validation(cx, table),
            _ => {}
        }
        if self.progress.is_scanning() && self.progress.error.is_none() {
            return Ok(self.read_pages(plan));
        }
        if change.completes_statement
            && let Some(wait) = self.await_users(cx, plan)
        {
            return Ok(wait);
        }
        Ok(self.publish(cx, plan, change.next_phase))
    }

    /// Sends the entries for the rows of these pages to the shards of a global index.
    pub(super) fn backfill_pages(&mut self, pages: &[ScannedPage]) -> JobState {
        JobState::send(
            self.copies_of(pages).into_requests(ShardRequest::Backfill),
            JobState::RunJob(Awaited::StepDone),
        )
    }
}
