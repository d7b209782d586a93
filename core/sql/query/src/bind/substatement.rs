//! Binds *substatements*, the parts of a statement that run on their own, exactly once: CTEs that
//! write or are volatile, locking subqueries and subqueries in LIMIT. Each is identified by a span
//! of its text.
//!
//! The binder replaces a substatement with its rows. If it has not run yet, the binder requests it
//! and goes on without rows. The gateway then discards that plan, runs the substatement and plans
//! the statement again (see `gateway::dml::substatements` in `shardlab-sql`).
//!
//! For example, `SELECT * FROM t LIMIT (SELECT n FROM config)` is bound twice. The first pass
//! requests the inner query, and the second finds its result and plans `LIMIT 10`, say.

use super::call_collector::{CallCollector, ScalarContext};
use super::cte::visible_ctes;
use super::recursive::depends_on_working_table;
use super::select::SelectList;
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

/// A substatement in the form in which the gateway runs it.
#[derive(Clone, Debug)]
pub enum Substatement {
    /// An INSERT, UPDATE or DELETE, which the gateway plans by itself.
    Write(Rc<Statement>),
    /// A bound query, with the metadata of the columns that its plan refers to.
    Read { plan: Box<LogicalPlan>, column_info: Vec<ColumnInfo>, locking: Option<LockingSelect> },
}

/// What the binder does when it finds a substatement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum SubstatementMode {
    /// Fails, because the statement cannot be planned a second time.
    #[default]
    Reject,
    /// Ignores locking clauses, and rejects other substatements.
    Explain,
    /// Uses its result, or requests it.
    Run,
}

/// A query that is to become a substatement.
pub(super) struct ReadQuery {
    pub(super) query: BoundQuery,
    /// Set if the query has FOR UPDATE or FOR SHARE.
    pub(super) locking: Option<LockingSelect>,
}

/// A substatement and the columns of its result.
struct BoundSubstatement {
    substatement: Substatement,
    outputs: Vec<ColumnInfo>,
}

/// The next IDs that a binder will assign. Anything with a smaller ID was bound earlier.
#[derive(Clone, Copy)]
pub(super) struct BindPosition {
    column: ColumnId,
    recursive_cte: u32,
}

/// The state that the gateway shares with the binders of one planning pass.
#[derive(Clone, Debug, Default)]
pub struct Substatements {
    pub mode: SubstatementMode,
    /// One for each substatement that has run.
    pub results: Vec<SubstatementResult>,
    /// The first substatement found without a result.
    pub requested: OnceCell<SubstatementRequest>,
}

/// The result of a substatement that has run.
#[derive(Clone, Debug)]
pub struct SubstatementResult {
    pub id: Span,
    pub rows: Rc<[Row]>,
}

/// A substatement that must run before its statement can be planned.
#[derive(Clone, Debug)]
pub struct SubstatementRequest {
    pub id: Span,
    pub substatement: Substatement,
}

impl Substatements {
    pub(super) fn rows(&self, id: Span) -> Option<&[Row]> {
        self.results.iter().find(|result| result.id == id).map(|result| &*result.rows)
    }
}

/// The CTE at `position` as a statement of its own, if it writes.
pub fn writing_cte(ctes: &[Cte], position: usize) -> Option<Rc<Statement>> {
    let CteBody::Write(write) = &ctes[position].body else { return None };
    Some(Rc::new((**write).clone().under_ctes(visible_ctes(ctes, position))))
}

impl Binder<'_> {
    /// Plans the rows of a substatement as VALUES. `bind` runs only for the first reference to it,
    /// and `feature` names it in errors.
    fn bind_substatement(
        &mut self,
        id: Span,
        feature: &str,
        bind: impl FnOnce(&mut Self) -> SqlResult<BoundSubstatement>,
    ) -> SqlResult<BoundQuery> {
        let substatements = &self.catalog.substatements;
        if substatements.mode != SubstatementMode::Run {
            let message = format!("{feature} is not supported in DDL, EXPLAIN or ON SHARD");
            return Err(SqlError::at(SqlState::FeatureNotSupported, id, message));
        }
        let outputs = match self.substatement_outputs.iter().find(|(other, _)| *other == id) {
            Some((_, outputs)) => outputs.clone(),
            None => {
                let BoundSubstatement { substatement, outputs } = bind(self)?;
                if substatements.rows(id).is_none() {
                    substatements
                        .requested
                        .get_or_init(|| SubstatementRequest { id, substatement });
                }
                self.substatement_outputs.push((id, outputs.clone()));
                outputs
            }
        };
        let rows = substatements.rows(id).unwrap_or_default();
        self.memory.charge_rows(rows)?;
        let rows =
            rows.iter().map(|row| row.iter().cloned().map(Expr::Literal).collect()).collect();
        let output_names = outputs.iter().map(|info| info.name.clone()).collect();
        let columns = outputs.into_iter().map(|info| self.add_column(info)).collect();
        Ok(BoundQuery {
            plan: LogicalPlan { operation: LogicalOp::Values(rows), columns },
            output_names,
        })
    }

    pub(super) fn bind_position(&self) -> BindPosition {
        BindPosition { column: self.next_column_id(), recursive_cte: self.next_recursive_cte_id }
    }

    /// Makes the query that `bind` returns a substatement. It will run alone, so it may not refer
    /// to anything that was bound before `start`.
    pub(super) fn bind_read_substatement(
        &mut self,
        id: Span,
        feature: &str,
        start: BindPosition,
        bind: impl FnOnce(&mut Self) -> SqlResult<ReadQuery>,
    ) -> SqlResult<BoundQuery> {
        self.bind_substatement(id, feature, |binder| {
            let ReadQuery { query, locking } = bind(binder)?;
            if is_correlated(&query.plan, start.column)
                || (0..start.recursive_cte).any(|cte| depends_on_working_table(&query.plan, cte))
            {
                let message = format!("{feature} that refers to an outer query is not supported");
                return Err(SqlError::at(SqlState::FeatureNotSupported, id, message));
            }
            let outputs = binder.result_columns(&query).into_iter().map(ColumnInfo::from).collect();
            let column_info = binder.columns.clone();
            let substatement = Substatement::Read { plan: query.plan.into(), column_info, locking };
            Ok(BoundSubstatement { substatement, outputs })
        })
    }

    /// Binds a reference to a CTE that writes, whose rows are those of its RETURNING clause.
    pub(super) fn bind_writing_cte(
        &mut self,
        ctes: &[Cte],
        position: usize,
    ) -> SqlResult<BoundQuery> {
        let name = &ctes[position].name;
        self.bind_substatement(name.span, "a data-modifying WITH query", |binder| {
            if let Some(write) = writing_cte(ctes, position) {
                let outputs = binder.returned_columns(&write)?;
                if !outputs.is_empty() {
                    return Ok(BoundSubstatement {
                        substatement: Substatement::Write(write),
                        outputs,
                    });
                }
            }
            let message = format!("WITH query \"{}\" does not have a RETURNING clause", name.text);
            Err(SqlError::at(SqlState::FeatureNotSupported, name.span, message))
        })
    }

    /// Binds the RETURNING clause of `write`, only to learn the names and types of its columns.
    fn returned_columns(&mut self, write: &Statement) -> SqlResult<Vec<ColumnInfo>> {
        let (name, alias, from, items) = match write {
            Statement::Insert(insert) => (&insert.table, &insert.alias, &[][..], &insert.returning),
            Statement::Update(update) => {
                (&update.table, &update.alias, &update.from[..], &update.returning)
            }
            Statement::Delete(delete) => {
                (&delete.table, &delete.alias, &delete.using[..], &delete.returning)
            }
            _ => return Ok(Vec::new()),
        };
        let table =
            &self.catalog.table(&name.text).ok_or_else(|| self.unknown_table_error(name))?;
        let ctes = &CteScope { ctes: write.ctes(), ..CteScope::default() };
        let mut scope = Scope::for_table(table, alias.as_ref(), &self.bind_scan(table)?.columns);
        scope.relations.extend(self.bind_from(from, &Scope::default(), Some(ctes))?.relations);
        let calls = &mut CallCollector::forbidden(ScalarContext::Returning);
        let SelectList { outputs, names } =
            self.bind_select_items(items, &scope, Some(ctes), calls, name.span)?;
        let types = outputs.iter().map(|output| self.infer_type(&output.expr));
        Ok(names
            .into_iter()
            .zip(types)
            .map(|(name, data_type)| ColumnInfo { name, data_type, source: None })
            .collect())
    }
}
