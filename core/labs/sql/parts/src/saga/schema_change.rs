//! Finds the schema changes that would leave a saga half done.
//!
//! A saga's SQL is fixed when it is deployed. For example, if a trip has booked its driver and
//! `balance` is then renamed, the step that charges the rider fails for ever, and the driver is
//! never released. DDL is therefore refused if it takes away anything that this SQL names.
//!
//! The parent module defines *progress*.

use super::SagaSpec;
use crate::shape::identifier;
use crate::usage::positional_inserts;
use crate::{Impact, ImpactKind, Sql};
use alloc::format;
use shardlab_workload::substitute;

impl SagaSpec {
    /// Whether the worker could no longer find each saga's row, or trust the progress in it.
    pub(super) fn loses_progress(&self, impact: &Impact) -> bool {
        if impact.relation != *self.table {
            return false;
        }
        let Some(column) = &impact.column else { return impact.kind.invalidates_statements() };
        let is_needed = ["id", "step", "state"].contains(&column.as_str())
            || self.shard_key.as_ref() == Some(column);
        is_needed && !impact.kind.only_restricts_writes()
    }

    /// Whether the filter, a step or a compensation may be invalid after `impact`.
    pub(super) fn has_invalidated_sql(&self, impact: &Impact) -> bool {
        let is_in_step = |template: &str| self.step_uses(template, impact);
        impact.kind.invalidates_statements()
            && (self.filter_uses(impact) || self.statements().any(is_in_step))
    }

    fn filter_uses(&self, impact: &Impact) -> bool {
        let Some(filter) = &self.filter else { return false };
        let table = identifier(&self.table);
        impact.is_named_in(&format!("select 1 from {table} where {filter}").into())
    }

    fn step_uses(&self, template: &str, impact: &Impact) -> bool {
        let mut is_parameter = false;
        // Any value will do for the parameters, since only names matter here.
        let sql = Sql::from(substitute(template, |name| {
            is_parameter |= impact.is_on_column(&self.table, name);
            " 1".into()
        }));
        let filled_tables = sql.statement().map_or_default(positional_inserts);
        let is_used_by_position =
            impact.kind != ImpactKind::Rename && filled_tables.contains(&impact.relation.as_str());
        is_parameter || is_used_by_position || impact.is_named_in(&sql)
    }
}
