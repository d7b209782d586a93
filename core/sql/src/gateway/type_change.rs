//! Commits a change of an enum type or domain, after checking stored values against new constraints.

use super::Gateway;
use super::dml::Continuation;
use super::state::JobState;
use crate::SqlResult;
use crate::catalog::{Catalog, Table};
use crate::shard::SchemaOp;
use crate::value::{CastContext, Row};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct PendingTypeChange {
    pub(super) catalog: Catalog,
    /// The new definitions of the tables that use the type.
    pub(super) tables: Vec<Rc<Table>>,
    /// The tables whose rows have yet to be checked, starting with the last.
    pub(super) unchecked: Vec<Rc<Table>>,
    pub(super) command_tag: String,
}

impl Gateway {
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
        self.catalog = change.catalog;
        Ok(self.change_schema(
            self.schema_ops(change.tables.into_iter().map(SchemaOp::Define)),
            &change.command_tag,
        ))
    }

    pub(super) fn validate_type_change(
        &mut self,
        mut change: Box<PendingTypeChange>,
        rows: &[Row],
    ) -> SqlResult<JobState> {
        if let Some(table) = change.unchecked.pop() {
            for (value, column) in rows.iter().flat_map(|row| row.iter().zip(&table.columns)) {
                column
                    .refinement
                    .convert(value, column.data_type, CastContext::Assignment)
                    .map_err(|it| it.with_context(&table.name))?;
            }
        }
        self.continue_type_change(change)
    }
}
