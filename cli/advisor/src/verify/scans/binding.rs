//! Binds a statement to logical plans of everything that it reads, without running it.
//!
//! A query has one such plan. An UPDATE or a DELETE has one for the rows that it selects, and one
//! for the subqueries among its new values. An INSERT has one for its query or its values.
//!
//! The parent module collects the filters on each table from these plans, to predict the shards
//! that a real database would contact. For example, `UPDATE a SET n = (SELECT max(n) FROM b) WHERE
//! id = 1` yields a filtered scan of `a`, and a second plan with the subquery on `b`. The plans are
//! never executed, so they need not describe the write itself.

use super::written_table;
use crate::Result;
use shardlab_advisor::simulate::describe_failure;
use shardlab_sql::bind::{Binder, DmlTarget, Scope};
use shardlab_sql::catalog::Table;
use shardlab_sql::optimizer::{has_subquery, push_down_filters};
use shardlab_sql::parse::ast::{self, CteBody, Query, QueryTerm};
use shardlab_sql::parse::statement::{Insert, Statement};
use shardlab_sql::plan::{ColumnInfo, LogicalOp, LogicalPlan};
use shardlab_sql::{Cluster, SqlResult};
use std::borrow::Cow;
use std::rc::Rc;

/// The plans of everything that a statement reads, before optimization.
pub(super) struct BoundStatement {
    pub(super) plans: Vec<LogicalPlan>,
    /// Describes each column ID in the plans.
    pub(super) column_info: Rc<[ColumnInfo]>,
}

pub(super) fn bind(cluster: &Cluster, statement: &Statement) -> Result<BoundStatement> {
    let ctes = statement.ctes();
    if ctes.iter().any(|cte| matches!(cte.body, CteBody::Write(_))) {
        return Err("the routing of a data-modifying WITH query is not predicted".into());
    }
    // The binder finds the WITH queries of a write in the catalog.
    let mut catalog = Cow::Borrowed(&**cluster.gateway().catalog());
    if !ctes.is_empty() && !matches!(statement, Statement::Query(_)) {
        catalog.to_mut().statement_ctes = ctes.to_vec();
    }
    let mut binder = Binder::new(&catalog, &cluster.gateway().settings);
    let plans = match (statement, written_table(cluster, statement)?) {
        (Statement::Query(query), _) => {
            // FOR UPDATE does not affect the routing.
            let unlocked = Query { locks: Vec::new(), ..query.clone() };
            binder.bind(&unlocked).map(|bound| vec![bound.plan])
        }
        (_, Some(table)) => bind_write(&mut binder, &table, statement),
        _ => return Err("only queries, INSERT, UPDATE and DELETE are replayed".into()),
    };
    let plans = plans
        .map_err(|error| format!("its routing is not predicted: {}", describe_failure(&error)))?;
    Ok(BoundStatement { plans, column_info: binder.columns.into() })
}

/// The plans of everything that a write reads.
fn bind_write(
    binder: &mut Binder<'_>,
    table: &Rc<Table>,
    statement: &Statement,
) -> SqlResult<Vec<LogicalPlan>> {
    let (alias, from, filter, assignments) = match statement {
        Statement::Update(update) => {
            (&update.alias, &update.from, &update.filter, &update.assignments[..])
        }
        Statement::Delete(delete) => (&delete.alias, &delete.using, &delete.filter, &[][..]),
        Statement::Insert(Insert { rows: Some(query), .. }) => {
            return Ok(vec![match &query.first {
                QueryTerm::Values(rows, _) => {
                    bind_values(binder, rows.iter().flatten(), &Scope::default())
                }
                _ => binder.bind(query)?.plan,
            }]);
        }
        _ => return Ok(Vec::new()),
    };
    let DmlTarget { plan, scope } = binder.bind_dml_target(table, alias.as_ref(), from)?;
    let filter =
        filter.as_ref().map(|condition| binder.bind_predicate(condition, &scope)).transpose()?;
    let values =
        bind_values(binder, assignments.iter().map(|assignment| &assignment.value), &scope);
    Ok(vec![push_down_filters(plan, Vec::from_iter(filter), &binder.columns), values])
}

/// A plan of those values that have subqueries, since only they read tables. A value that does not
/// bind, such as DEFAULT, has none.
fn bind_values<'a>(
    binder: &mut Binder<'_>,
    values: impl Iterator<Item = &'a ast::Expr>,
    scope: &Scope<'_>,
) -> LogicalPlan {
    let values =
        values.filter_map(|value| binder.bind_scalar(value, scope).ok()).filter(has_subquery);
    LogicalPlan { operation: LogicalOp::Values(vec![values.collect()]), columns: Vec::new() }
}
