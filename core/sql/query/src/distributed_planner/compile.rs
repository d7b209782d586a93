//! Compiles logical expressions for the executor: resolves column IDs to positions in a row, and
//! plans the subqueries in them.
//!
//! An uncorrelated subquery becomes an earlier stage, which runs once. A correlated subquery runs
//! once for each outer row, on the node that has that row. A shard can run it only if it is
//! *co-located*, which means that the shard also has every row that the subquery reads for it.
//!
//! For example, if `users` is sharded by `id`, and `orders` in the same way by `user_id`, then
//! `EXISTS (SELECT FROM orders WHERE user_id = users.id)` is co-located with `users`. With the
//! condition `total = users.balance`, the matching orders may be on any shard. `can_evaluate_at`
//! then returns false, and the caller first gathers the users at the gateway. The parent module
//! defines *stage*, *fragment* and *gather*.

use super::partitioning::EquiKey;
use super::prune::prune_shards;
use super::{Exchange, Fragment, Location, OuterScope, Partitioning, Planner, Stage, StageKind};
use crate::catalog::Table;
use crate::executor::{ColumnSlot, PhysicalExpr, SubPlan};
use crate::optimizer::{has_subquery, has_volatile_call, is_volatile_plan};
use crate::plan::size::compiled_bytes;
use crate::plan::{
    ColumnId, ColumnSet, Expr, ExprRewriter, LogicalOp, LogicalPlan, OrderKey, PlanExpr,
};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Compiles one expression.
struct ExprCompiler<'a, 'p> {
    planner: &'a mut Planner<'p>,
    /// The layout of the input row.
    columns: &'a [ColumnId],
    /// Whether the expression is evaluated on the shards rather than at the gateway.
    on_shards: bool,
    /// Receives the exchanges that bring the results of subqueries to the shards.
    exchanges: &'a mut Vec<Exchange>,
    /// Asks for the result of the next subquery to be hashed. It is set on entering an
    /// `x IN (subquery)`. If `x` itself contains a subquery, that one comes first and uses up the
    /// request. The IN then compares the rows one by one, which is slower but still correct.
    builds_hash_set: bool,
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnSlot, SubPlan> for ExprCompiler<'_, '_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PhysicalExpr> {
        if let Some(position) = self.columns.iter().position(|id| id == column) {
            // `Local` means a column of the current row, as opposed to an enclosing query's.
            return Ok(Expr::Column(ColumnSlot::Local(position)));
        }
        for (depth, scope) in self.planner.outer_scopes.iter().rev().enumerate() {
            if let Some(offset) = scope.columns.iter().position(|id| id == column) {
                return Ok(Expr::Column(ColumnSlot::Outer { depth, offset }));
            }
        }
        let name =
            self.planner.column_info.get(*column as usize).map_or("?", |info| info.name.as_str());
        Err(SqlError::new(
            SqlState::InternalError,
            format!("column \"{name}\" not found in subplan output"),
        ))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<SubPlan> {
        let builds_hash_set = core::mem::take(&mut self.builds_hash_set);
        let planner = &mut *self.planner;
        let referenced = ColumnSet::from_plan(query);
        let is_correlated =
            referenced.contains_any(self.columns) || planner.has_outer_column(&referenced);
        if !is_correlated {
            // Uncorrelated: run once, as an earlier stage.
            let source_stage = planner.plan_uncorrelated(query, builds_hash_set)?;
            if self.on_shards {
                // Without repartitioning, every shard receives the whole result.
                self.exchanges.push(Exchange { source_stage, repartition: None });
            }
            return Ok(SubPlan::Materialized(source_stage));
        }

        // Correlated: plan the subquery with the current row as its innermost outer row.
        planner.outer_scopes.push(OuterScope { columns: self.columns.to_vec() });
        let was_in_shard_subquery =
            core::mem::replace(&mut planner.in_shard_subquery, self.on_shards);
        let mut fragment = planner.plan_at_gateway(query)?;
        planner.in_shard_subquery = was_in_shard_subquery;
        planner.outer_scopes.pop();
        self.exchanges.append(&mut fragment.exchanges);
        let explain = planner.explain_node(
            || "SubPlan (runs for each outer row)".into(),
            alloc::vec![fragment.explain],
        );
        planner.subquery_explains.push(explain);
        let outer_columns =
            (0..self.columns.len()).filter(|position| referenced.contains(self.columns[*position]));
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

    /// Compiles `expr` for rows that consist of `columns`. If it runs `on_shards`, the results of
    /// its subqueries must be sent there, and the exchanges for that are added to `exchanges`.
    pub(super) fn compile_expr(
        &mut self,
        expr: &PlanExpr,
        columns: &[ColumnId],
        on_shards: bool,
        exchanges: &mut Vec<Exchange>,
    ) -> SqlResult<PhysicalExpr> {
        self.charge(compiled_bytes(expr))?;
        expr.rewrite(&mut ExprCompiler {
            planner: self,
            columns,
            on_shards,
            exchanges,
            builds_hash_set: false,
        })
    }

    /// Compiles `expr` for the rows of `fragment`, at the fragment's location.
    pub(super) fn compile_for_fragment(
        &mut self,
        expr: &PlanExpr,
        fragment: &mut Fragment,
    ) -> SqlResult<PhysicalExpr> {
        let on_shards = self.in_shard_subquery
            || matches!(fragment.location, Location::Replicated | Location::Shards(..));
        // An `Anywhere` fragment may later be placed on every shard without another check.
        if fragment.location == Location::Anywhere && !on_shards && self.may_need_gateway(expr) {
            fragment.location = Location::Gateway;
        }
        self.compile_expr(expr, &fragment.columns, on_shards, &mut fragment.exchanges)
    }

    pub(super) fn compile_all_for_fragment<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e PlanExpr>,
        fragment: &mut Fragment,
    ) -> SqlResult<Vec<PhysicalExpr>> {
        exprs.into_iter().map(|expr| self.compile_for_fragment(expr, fragment)).collect()
    }

    pub(super) fn compile_order_keys(
        &mut self,
        keys: &[OrderKey<PlanExpr>],
        fragment: &mut Fragment,
    ) -> SqlResult<Vec<OrderKey<PhysicalExpr>>> {
        let compile = |key: &OrderKey<PlanExpr>| {
            let expr = self.compile_for_fragment(&key.expr, fragment)?;
            Ok(OrderKey { expr, descending: key.descending, nulls_first: key.nulls_first })
        };
        keys.iter().map(compile).collect()
    }

    /// Whether any of `columns` belongs to a query that encloses the one being planned.
    fn has_outer_column(&self, columns: &ColumnSet) -> bool {
        self.outer_scopes.iter().any(|scope| columns.contains_any(&scope.columns))
    }

    /// Whether `expr` is unsafe on an arbitrary shard. That shard might lack the rows of a subquery
    /// or of an enclosing query, and only the gateway makes volatile calls.
    pub(super) fn may_need_gateway(&self, expr: &PlanExpr) -> bool {
        has_subquery(expr)
            || has_volatile_call(expr)
            || (!self.outer_scopes.is_empty() && self.has_outer_column(&ColumnSet::from_expr(expr)))
    }

    /// Adds a stage that runs `query` at the gateway (`StageKind::Local`), and returns its index.
    fn plan_uncorrelated(
        &mut self,
        query: &LogicalPlan,
        builds_hash_set: bool,
    ) -> SqlResult<usize> {
        // Plan it as a top-level query, wherever it appears.
        let outer_scopes = core::mem::take(&mut self.outer_scopes);
        let was_in_shard_subquery = core::mem::replace(&mut self.in_shard_subquery, false);
        let fragment = self.plan_at_gateway(query)?;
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
        // A subquery that runs on a shard was checked as a whole before it was placed there.
        if self.in_shard_subquery
            || matches!(fragment.location, Location::Gateway | Location::Anywhere)
        {
            return true;
        }
        // The enclosing query's rows are at the gateway, so shards cannot read their columns.
        if !self.outer_scopes.is_empty() && self.has_outer_column(&ColumnSet::from_expr(expr)) {
            return false;
        }
        !has_volatile_call(expr) && self.are_correlated_subqueries_colocated(expr, fragment)
    }

    /// Uncorrelated subqueries do not matter here, because their results are broadcast.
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
                return self.is_scan_colocated(table, query, conditions, fragment);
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

    /// Whether the rows of `scan` that satisfy `conditions` are on the shard of the outer row.
    fn is_scan_colocated(
        &self,
        table: &Rc<Table>,
        scan: &LogicalPlan,
        conditions: &[PlanExpr],
        outer: &Fragment,
    ) -> bool {
        let (sharding, rule) = (&table.sharding, &table.sharding.rule);
        if self.shard_count == 1 || rule.is_reference() {
            return true;
        }
        let Location::Shards(shards, partitioning) = &outer.location else { return false };
        let key = sharding.key_column_ids(&scan.columns);
        // If all outer rows are on one shard, the scan may be pruned to that same shard.
        if shards.len() == 1
            && self
                .choose_shards(table, &scan.columns, conditions)
                .or_else(|| prune_shards(rule, &key, self.shard_count, conditions))
                .is_some_and(|pruned| pruned == *shards)
        {
            return true;
        }
        // Otherwise, the conditions must equate the scan's shard key with that of the outer rows.
        // Either may be written first, so try each equality both ways.
        let mut equi_keys = Vec::new();
        for condition in conditions {
            if let Expr::Compare(Comparison::Equal, operands) = condition {
                let (left, right) = &**operands;
                let equi_key = EquiKey { left, right };
                equi_keys.extend([equi_key, equi_key.swapped()]);
            }
        }
        partitioning.as_ref().is_some_and(|partitioning| {
            partitioning.is_colocated_with(&Partitioning::new(rule, key), &equi_keys)
        })
    }

    /// Checks an expression within a subquery that is to run on the shards. This errs on the safe
    /// side by also demanding co-location of the uncorrelated subqueries in it.
    fn are_all_subqueries_colocated(&self, expr: &PlanExpr, fragment: &Fragment) -> bool {
        let mut is_colocated =
            expr.subquery().is_none_or(|query| self.is_subquery_colocated(query, &[], fragment));
        expr.for_each_child(&mut |child| {
            is_colocated = is_colocated && self.are_all_subqueries_colocated(child, fragment);
        });
        is_colocated
    }
}
