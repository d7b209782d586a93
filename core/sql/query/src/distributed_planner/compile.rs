//! Compiles logical expressions: resolves column IDs to row offsets and plans subqueries.
//!
//! A `Fragment` is a physical subplan with the location of its output: the gateway (the
//! coordinating node), some shards, every shard (`Replicated`), or `Anywhere` if not yet decided. A
//! `Stage` is a plan step whose output later steps read, and an `Exchange` sends that output to
//! shards. A subquery is *co-located* if the outer row's shard holds all the rows that it reads.
//! `gather` moves a fragment's output to the gateway. `in_shard_subquery` is set while planning a
//! correlated subquery that runs entirely on a shard.

use super::prune::prune_shards;
use super::{Exchange, Fragment, Location, OuterScope, Partitioning, Planner, Stage, StageKind};
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::optimizer::{has_volatile_call, is_volatile_plan};
use crate::plan::{ColumnId, ColumnSet, Expr, ExprRewriter, LogicalOp, LogicalPlan, PlanExpr};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

struct ExprCompiler<'a, 'p> {
    planner: &'a mut Planner<'p>,
    /// The layout of the input row.
    columns: &'a [ColumnId],
    /// Whether the expression is evaluated on the shards rather than at the gateway.
    on_shards: bool,
    exchanges: &'a mut Vec<Exchange>,
    /// Whether the next subquery is the operand of IN, so that its result should be hashed.
    builds_hash_set: bool,
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnSlot, SubPlan> for ExprCompiler<'_, '_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PhysicalExpr> {
        if let Some(pos) = self.columns.iter().position(|it| it == column) {
            // `Local` means a column of the current row, as opposed to an enclosing query's.
            return Ok(Expr::Column(ColumnSlot::Local(pos)));
        }
        for (depth, scope) in self.planner.outer_scopes.iter().rev().enumerate() {
            if let Some(pos) = scope.columns.iter().position(|it| it == column) {
                return Ok(Expr::Column(ColumnSlot::Outer { depth, offset: pos }));
            }
        }
        let name =
            self.planner.column_info.get(*column as usize).map_or("?", |it| it.name.as_str());
        Err(SqlError::new(
            SqlState::InternalError,
            format!("column \"{name}\" not found in subplan output"),
        ))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<SubPlan> {
        let builds_hash_set = core::mem::take(&mut self.builds_hash_set);
        let planner = &mut *self.planner;
        let referenced = ColumnSet::from_plan(query);
        let is_correlated = referenced.contains_any(self.columns);
        if !is_correlated
            && !planner.outer_scopes.iter().any(|it| referenced.contains_any(&it.columns))
        {
            // Uncorrelated: run once, as an earlier stage.
            let source_stage = planner.plan_uncorrelated(query, builds_hash_set)?;
            if self.on_shards {
                // Without repartitioning, every shard receives the whole result.
                self.exchanges.push(Exchange { source_stage, repartition: None });
            }
            return Ok(SubPlan::Materialized(source_stage));
        }
        planner.outer_scopes.push(OuterScope { columns: self.columns.to_vec() });
        let was_in_shard_subquery =
            core::mem::replace(&mut planner.in_shard_subquery, self.on_shards);
        let needed = ColumnSet::from_columns(&query.columns);
        let fragment = planner.plan_node(query, &needed)?;
        let mut fragment =
            planner.gather(Planner::project_columns(fragment, &query.columns), &needed);
        planner.in_shard_subquery = was_in_shard_subquery;
        planner.outer_scopes.pop();
        self.exchanges.append(&mut fragment.exchanges);
        let explain = planner.explain_node(
            || "SubPlan (runs for each outer row)".into(),
            alloc::vec![fragment.explain],
        );
        planner.subquery_explains.push(explain);
        let outer_columns =
            (0..self.columns.len()).filter(|pos| referenced.contains(self.columns[*pos]));
        Ok(SubPlan::Correlated {
            plan: fragment.physical_plan.into(),
            outer_columns: outer_columns.collect(),
        })
    }

    /// Replaces nothing; this hook only notes an IN before its subquery is compiled.
    fn replace_subtree(&mut self, child: &PlanExpr) -> Option<PhysicalExpr> {
        self.builds_hash_set |= matches!(child, Expr::InSubquery { .. });
        None
    }
}

impl Planner<'_> {
    pub(super) fn compile_exprs(
        &mut self,
        exprs: &[PlanExpr],
        columns: &[ColumnId],
        on_shards: bool,
        exchanges: &mut Vec<Exchange>,
    ) -> SqlResult<Vec<PhysicalExpr>> {
        let mut compiled = Vec::with_capacity(exprs.len());
        for expr in exprs {
            compiled.push(self.compile_expr(expr, columns, on_shards, exchanges)?);
        }
        Ok(compiled)
    }

    pub(super) fn compile_expr(
        &mut self,
        expr: &PlanExpr,
        columns: &[ColumnId],
        on_shards: bool,
        exchanges: &mut Vec<Exchange>,
    ) -> SqlResult<PhysicalExpr> {
        expr.rewrite(&mut ExprCompiler {
            planner: self,
            columns,
            on_shards,
            exchanges,
            builds_hash_set: false,
        })
    }

    pub(super) fn compile_for_fragment(
        &mut self,
        expr: &PlanExpr,
        fragment: &mut Fragment,
    ) -> SqlResult<PhysicalExpr> {
        let on_shards = self.in_shard_subquery
            || matches!(fragment.location, Location::Replicated | Location::Shards(..));
        // Subqueries, outer references and volatile calls pin the fragment to the gateway.
        if fragment.location == Location::Anywhere
            && !on_shards
            && (self.has_subquery_or_outer_ref(expr) || has_volatile_call(expr))
        {
            fragment.location = Location::Gateway;
        }
        let columns = core::mem::take(&mut fragment.columns);
        let compiled = self.compile_expr(expr, &columns, on_shards, &mut fragment.exchanges);
        fragment.columns = columns;
        compiled
    }

    pub(super) fn has_subquery_or_outer_ref(&self, expr: &PlanExpr) -> bool {
        let has_outer_ref = || {
            let referenced = ColumnSet::from_expr(expr);
            self.outer_scopes.iter().any(|it| referenced.contains_any(&it.columns))
        };
        crate::optimizer::has_subquery(expr) || !self.outer_scopes.is_empty() && has_outer_ref()
    }

    /// Adds a stage that runs `query` at the gateway (`StageKind::Local`), and returns its index.
    fn plan_uncorrelated(
        &mut self,
        query: &LogicalPlan,
        builds_hash_set: bool,
    ) -> SqlResult<usize> {
        let outer_scopes = core::mem::take(&mut self.outer_scopes);
        let was_in_shard_subquery = core::mem::replace(&mut self.in_shard_subquery, false);
        let needed = ColumnSet::from_columns(&query.columns);
        let fragment = self.plan_node(query, &needed)?;
        let fragment = self.gather(Self::project_columns(fragment, &query.columns), &needed);
        self.outer_scopes = outer_scopes;
        self.in_shard_subquery = was_in_shard_subquery;
        let explain =
            self.explain_node(|| "InitPlan (runs once)".into(), alloc::vec![fragment.explain]);
        self.subquery_explains.push(explain);
        self.stages.push(Stage { kind: StageKind::Local(fragment.physical_plan), builds_hash_set });
        Ok(self.stages.len() - 1)
    }

    /// Whether `expr` can be evaluated at the fragment's location, without moving its rows.
    pub(super) fn can_evaluate_at(&self, expr: &PlanExpr, fragment: &Fragment) -> bool {
        if self.in_shard_subquery
            || matches!(fragment.location, Location::Gateway | Location::Anywhere)
        {
            return true;
        }
        // The enclosing query's rows are at the gateway, so shards cannot read their columns.
        let referenced = ColumnSet::from_expr(expr);
        if self.outer_scopes.iter().any(|it| referenced.contains_any(&it.columns)) {
            return false;
        }
        !has_volatile_call(expr) && self.are_correlated_subqueries_colocated(expr, fragment)
    }

    fn are_correlated_subqueries_colocated(&self, expr: &PlanExpr, fragment: &Fragment) -> bool {
        let mut is_colocated = true;
        if let Some(query) = expr.subquery()
            && ColumnSet::from_plan(query).contains_any(&fragment.columns)
        {
            is_colocated =
                !is_volatile_plan(query) && self.is_subquery_colocated(query, &[], fragment);
        }
        expr.for_each_child(&mut |child| {
            is_colocated =
                is_colocated && self.are_correlated_subqueries_colocated(child, fragment);
        });
        is_colocated
    }

    /// Whether the outer row's shard has all rows that `query` reads. `fragment` produces the outer
    /// rows, and `conditions` are those of the filter directly above `query`.
    fn is_subquery_colocated(
        &self,
        query: &LogicalPlan,
        conditions: &[PlanExpr],
        fragment: &Fragment,
    ) -> bool {
        let mut is_colocated = true;
        match &query.operation {
            LogicalOp::Scan(table) => {
                let rule = &table.sharding.rule;
                if self.shard_count == 1 || *rule == crate::storage::ShardingRule::Reference {
                    return true;
                }
                let Location::Shards(shards, partitioning) = &fragment.location else {
                    return false;
                };
                let key = table.sharding.key_column_ids(&query.columns);
                // If all outer rows are on one shard, the scan may be pruned to that same shard.
                if shards.len() == 1
                    && prune_shards(rule, &key, self.shard_count, conditions)
                        .is_some_and(|pruned| pruned == *shards)
                {
                    return true;
                }
                // Otherwise, the conditions must equate the scan's shard key with the outer rows'.
                let mut equi_keys = Vec::new();
                for condition in conditions {
                    if let Expr::Compare(Comparison::Equal, operands) = condition {
                        equi_keys.push((&operands.0, &operands.1));
                        equi_keys.push((&operands.1, &operands.0));
                    }
                }
                return partitioning.as_ref().is_some_and(|partitioning| {
                    partitioning.is_colocated_with(&Partitioning::new(rule, key), &equi_keys)
                });
            }
            LogicalOp::Filter(input, conditions) => {
                is_colocated = self.is_subquery_colocated(input, conditions, fragment);
            }
            _ => {
                query.for_each_input(&mut |input| {
                    is_colocated = is_colocated && self.is_subquery_colocated(input, &[], fragment);
                });
            }
        }
        // Nested subqueries must be co-located too.
        query.for_each_expr(&mut |expr| {
            is_colocated = is_colocated && self.are_all_subqueries_colocated(expr, fragment);
        });
        is_colocated
    }

    fn are_all_subqueries_colocated(&self, expr: &PlanExpr, fragment: &Fragment) -> bool {
        let mut is_colocated =
            expr.subquery().is_none_or(|query| self.is_subquery_colocated(query, &[], fragment));
        expr.for_each_child(&mut |child| {
            is_colocated = is_colocated && self.are_all_subqueries_colocated(child, fragment);
        });
        is_colocated
    }
}
