//! Commits a change of an enum type or domain that `user_types` has planned. If a domain gains a
//! constraint, the gateway first scans each table that uses it and checks the stored values. For
//! example, `ALTER DOMAIN d SET NOT NULL` fails if a column of type `d` contains a NULL.

use crate::gateway::SessionContext;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::JobState;
use crate::shard::SchemaOp;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_value::{CastContext, Row, SqlResult};

/// A planned change of a type, which commits once the affected tables have been checked.
#[derive(Clone, Debug)]
pub(crate) struct PendingTypeChange {
    /// The catalog with the change applied.
    pub(crate) catalog: Catalog,
    /// The new definitions of the tables that use the type.
    pub(crate) tables: Vec<Rc<Table>>,
    /// The tables whose rows have yet to be checked, starting with the last.
    pub(crate) unchecked: Vec<Rc<Table>>,
    pub(crate) command_tag: String,
}

impl SessionContext<'_> {
    /// Scans the next unchecked table, or commits the change if none is left.
    pub(super) fn continue_type_change(
        &mut self,
        change: Box<PendingTypeChange>,
    ) -> SqlResult<JobState> {
        if let Some(table) = change.unchecked.last() {
            return Ok(JobState::Read(
                self.plan_full_scan(table)?.into(),
                Continuation::ValidateType(change),
            ));
        }
        self.gateway.catalog = change.catalog;
        Ok(self.gateway.change_schema(
            self.gateway.schema_ops(change.tables.into_iter().map(SchemaOp::Define)),
            &change.command_tag,
        ))
    }

    /// Checks the rows of the table just scanned against its new definition, and continues.
    pub(crate) fn validate_type_change(
        &mut self,
        mut change: Box<PendingTypeChange>,
        rows: &[Row],
    ) -> SqlResult<JobState> {
        if let Some(table) = change.unchecked.pop() {
            for (value, column) in rows.iter().flat_map(|row| row.iter().zip(&table.columns)) {
                column
                    .refinement
                    .convert(value, column.data_type, CastContext::Assignment, &self.meter())
                    .map_err(|error| error.with_context(&table.name))?;
            }
        }
        self.continue_type_change(change)
    }
}
