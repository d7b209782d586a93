//! *Substatements* are the parts of a statement that run on their own, exactly once: writing CTEs,
//! locking subqueries and subqueries in LIMIT. Each is identified by a span of its text.
//!
//! The binder replaces a substatement with its rows. If it has not run yet, the binder requests it
//! and goes on without rows. The gateway discards that plan (see `gateway::substatements`).

use super::cte::visible_ctes;
use super::expression::{CallCollector, ScalarContext};
use super::recursive::scans_working_table;
use super::subquery::is_correlated;
use super::{Binder, BoundQuery, CteScope, LockingSelect, Scope};
use crate::plan::{ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::OnceCell;
use shardlab_sql_syntax::ast::{Cte, CteBody};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

#[derive(Clone, Debug)]
pub enum Substatement {
    Write(Rc<Statement>),
    Read { plan: Box<LogicalPlan>, column_info: Vec<ColumnInfo>, locking: Option<LockingSelect> },
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SubstatementMode {
    #[default]
    Reject,
    /// Ignores locking clauses, and rejects other substatements.
    Explain,
    Run,
}

/// The next IDs that a binder will assign.
#[derive(Clone, Copy)]
pub(super) struct BindPosition {
    column: ColumnId,
    recursive_cte: u32,
}

/// The state that the gateway shares with the binders of one planning pass.
#[derive(Clone, Debug, Default)]
pub struct Substatements {
    pub mode: SubstatementMode,
    pub results: Vec<(Span, Rc<[Row]>)>,
    /// The first substatement found without a result.
    pub requested: OnceCell<(Span, Substatement)>,
}

impl Substatements {
    pub(super) fn rows(&self, id: Span) -> Option<&[Row]> {
        self.results.iter().find(|(other, _)| *other == id).map(|(_, rows)| &**rows)
    }
}

/// The CTE at `position` as a statement of its own, if it writes.
pub fn writing_cte(ctes: &[Cte], position: usize) -> Option<Rc<Statement>> {
    let CteBody::Write(write) = &ctes[position].body else { return None };
    Some(Rc::new((**write).clone().under_ctes(visible_ctes(ctes, position))))
}

impl Binder<'_> {
    /// Plans the rows of a substatement. `bind` runs only for the first reference to it.
    fn bind_substatement(
        &mut self,
        id: Span,
        feature: &str,
        bind: impl FnOnce(&mut Self) -> SqlResult<(Substatement, Vec<ColumnInfo>)>,
    ) -> SqlResult<BoundQuery> {
        let substatements = &self.catalog.substatements;
        if substatements.mode != SubstatementMode::Run {
            let message = format!("{feature} is not supported in DDL, EXPLAIN or ON SHARD");
            return Err(SqlError::at(SqlState::FeatureNotSupported, id, message));
        }
        let outputs = match self.substatement_outputs.iter().find(|(other, _)| *other == id) {
            Some((_, outputs)) => outputs.clone(),
            None => {
                let (substatement, outputs) = bind(self)?;
                if substatements.rows(id).is_none() {
                    substatements.requested.get_or_init(|| (id, substatement));
                }
                self.substatement_outputs.push((id, outputs.clone()));
                outputs
            }
        };
        let rows = substatements.rows(id).unwrap_or_default().iter();
        let rows = rows.map(|row| row.iter().cloned().map(Expr::Literal).collect()).collect();
        let output_names = outputs.iter().map(|it| it.name.clone()).collect();
        let columns = outputs.into_iter().map(|it| self.add_column(it)).collect();
        Ok(BoundQuery {
            plan: LogicalPlan { operation: LogicalOp::Values(rows), columns },
            output_names,
        })
    }

    pub(super) fn bind_position(&self) -> BindPosition {
        BindPosition { column: self.next_column_id(), recursive_cte: self.next_recursive_cte_id }
    }

    /// The query may not refer to anything that was bound before `start`.
    pub(super) fn bind_read_substatement(
        &mut self,
        id: Span,
        feature: &str,
        start: BindPosition,
        bind: impl FnOnce(&mut Self) -> SqlResult<(BoundQuery, Option<LockingSelect>)>,
    ) -> SqlResult<BoundQuery> {
        self.bind_substatement(id, feature, |binder| {
            let (BoundQuery { plan, output_names }, locking) = bind(binder)?;
            if is_correlated(&plan, start.column)
                || (0..start.recursive_cte).any(|cte| scans_working_table(&plan, cte))
            {
                let message = format!("{feature} that refers to an outer query is not supported");
                return Err(SqlError::at(SqlState::FeatureNotSupported, id, message));
            }
            let types = plan.columns.iter().map(|id| binder.columns[*id as usize].data_type);
            let outputs = output_names
                .into_iter()
                .zip(types)
                .map(|(name, data_type)| ColumnInfo { name, data_type, source: None })
                .collect();
            Ok((
                Substatement::Read {
                    plan: plan.into(),
                    column_info: binder.columns.clone(),
                    locking,
                },
                outputs,
            ))
        })
    }

    pub(super) fn bind_writing_cte(
        &mut self,
        ctes: &[Cte],
        position: usize,
    ) -> SqlResult<BoundQuery> {
        let name = &ctes[position].name;
        self.bind_substatement(name.span, "a data-modifying WITH query", |binder| {
            let write = writing_cte(ctes, position);
            let outputs = write.as_ref().map(|it| binder.returned_columns(it)).transpose()?;
            write.map(Substatement::Write).zip(outputs.filter(|it| !it.is_empty())).ok_or_else(
                || {
                    let message =
                        format!("WITH query \"{}\" does not have a RETURNING clause", name.text);
                    SqlError::at(SqlState::FeatureNotSupported, name.span, message)
                },
            )
        })
    }

    fn returned_columns(&mut self, write: &Statement) -> SqlResult<Vec<ColumnInfo>> {
        let (name, alias, from, items) = match write {
            Statement::Insert(it) => (&it.table, &it.alias, &[][..], &it.returning),
            Statement::Update(it) => (&it.table, &it.alias, &it.from[..], &it.returning),
            Statement::Delete(it) => (&it.table, &it.alias, &it.using[..], &it.returning),
            _ => return Ok(Vec::new()),
        };
        let table =
            &self.catalog.table(&name.text).ok_or_else(|| self.unknown_table_error(name))?;
        let ctes = &CteScope { ctes: write.ctes(), ..CteScope::default() };
        let mut scope = Scope::for_table(table, alias.as_ref(), &self.bind_scan(table)?.columns);
        scope.relations.extend(self.bind_from(from, &Scope::default(), Some(ctes))?.1);
        let calls = &mut CallCollector::forbidden(ScalarContext::Returning);
        let (outputs, names) =
            self.bind_select_items(items, &scope, Some(ctes), calls, name.span)?;
        let types = outputs.iter().map(|(expr, _)| self.infer_type(expr));
        Ok(names
            .into_iter()
            .zip(types)
            .map(|(name, data_type)| ColumnInfo { name, data_type, source: None })
            .collect())
    }
}
