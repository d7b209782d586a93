//! Plans three operators that need little machinery of their own: LATERAL joins, DISTINCT ON, and
//! scans of set-returning functions such as `generate_series`.
//!
//! Each runs where its input already is if that gives the right result, and otherwise at the
//! gateway. The parent module defines *fragment*, *gather*, `needed` and `required`.

use super::{Fragment, Location, Planner};
use crate::executor::{Executor, PhysicalPlan, ResourceMeter};
use crate::plan::{
    ColumnId, ColumnSet, Expr, LateralJoin, LogicalOp, LogicalPlan, PlanExpr, SortKey, format_expr,
};
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Rows that a lateral subquery is assumed to return for each outer row.
const LATERAL_FANOUT: u64 = 4;
/// Rows that a function is assumed to return if its arguments do not tell.
const DEFAULT_FUNCTION_ROWS: u64 = 100;

impl Planner<'_> {
    /// Runs where the left input is if `can_evaluate_at` allows it, else at the gateway. On shards,
    /// all tables of a correlated subquery must be co-located with the outer row.
    pub(super) fn plan_lateral(
        &mut self,
        lateral: &LateralJoin,
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        // Wrapping the right side in EXISTS reuses the planning of correlated subqueries.
        let query: PlanExpr = Expr::Exists(Box::new(lateral.right.clone()));
        let required = Self::required_columns(needed, [&query]);
        let mut fragment = self.plan_node(&lateral.left, &required)?;
        if !self.can_evaluate_at(&query, &fragment) {
            fragment = self.gather(fragment, &required);
        }
        let Expr::Exists(right) = self.compile_for_fragment(&query, &mut fragment)? else {
            return Err(SqlError::new(
                SqlState::InternalError,
                "LATERAL subquery did not compile to a subplan",
            ));
        };
        let width = lateral.right.columns.len();
        fragment.columns.extend(&lateral.right.columns);
        fragment.estimated_rows = fragment.estimated_rows.saturating_mul(LATERAL_FANOUT);
        let child = core::mem::take(&mut fragment.explain);
        fragment.explain = self.explain_node(|| "Nested Loop (lateral)".into(), vec![child]);
        fragment.physical_plan = PhysicalPlan::Lateral {
            input: fragment.physical_plan.into(),
            subquery: right,
            subquery_width: width,
            preserve_unmatched: lateral.preserve_unmatched,
        };
        Ok(fragment)
    }

    /// Keeps the first row for each value of `keys`. The first row overall is also the first on its
    /// own shard, so each shard can drop its other rows before the gateway decides.
    pub(super) fn plan_distinct_on(
        &mut self,
        input: &LogicalPlan,
        keys: &[ColumnId],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let mut required = needed.clone();
        keys.iter().for_each(|id| required.insert(*id));
        // ORDER BY defines which row is first, so the sort is repeated wherever rows are dropped.
        let (input, order) = match &input.operation {
            LogicalOp::Sort(inner, order) => (&**inner, &**order),
            _ => (input, &[][..]),
        };
        order.iter().for_each(|key| required.insert(key.column));
        let mut fragment = self.plan_node(input, &required)?;
        if !fragment.is_single_node() {
            fragment = self.add_distinct_on(fragment, keys, order)?;
            fragment = self.gather(fragment, &required);
        }
        self.add_distinct_on(fragment, keys, order)
    }

    fn add_distinct_on(
        &self,
        mut fragment: Fragment,
        keys: &[ColumnId],
        order: &[SortKey],
    ) -> SqlResult<Fragment> {
        if !order.is_empty() {
            fragment = self.add_sort(fragment, order, /* limit */ None)?;
        }
        let positions: Option<Vec<usize>> =
            keys.iter().map(|id| fragment.position_of(*id)).collect();
        let Some(positions) = positions else {
            let message = "DISTINCT ON column not found in subplan output";
            return Err(SqlError::new(SqlState::InternalError, message));
        };
        fragment.explain =
            self.explain_node(|| "Unique (DISTINCT ON)".into(), vec![fragment.explain]);
        fragment.physical_plan = PhysicalPlan::DistinctOn(fragment.physical_plan.into(), positions);
        Ok(fragment)
    }

    pub(super) fn plan_function_scan(
        &mut self,
        plan: &LogicalPlan,
        calls: &[PlanExpr],
        with_ordinality: bool,
    ) -> SqlResult<Fragment> {
        let is_constant = !calls.iter().any(|call| self.has_subquery_or_outer_ref(call));
        let label = || {
            let calls: Vec<_> =
                calls.iter().map(|call| format_expr(call, self.column_info)).collect();
            format!("Function Scan on {}", calls.join(", "))
        };
        let explain = self.explain_node(label, Vec::new());
        let mut exchanges = Vec::new();
        let calls = self.compile_exprs(
            calls,
            /* input columns */ &[],
            self.in_shard_subquery,
            &mut exchanges,
        )?;
        // Constant arguments may tell the number of rows. Asking for it generates none of them.
        let meter = ResourceMeter::new(/* max_rows */ 0);
        let row_count = |call| Executor::scalar(self.dialect, &meter).known_row_count(call);
        let estimated_rows =
            calls.iter().filter_map(row_count).max().unwrap_or(DEFAULT_FUNCTION_ROWS);
        // `in_shard_subquery` is set while planning a subquery that the shards evaluate locally.
        let location = if is_constant || self.in_shard_subquery {
            Location::Anywhere
        } else {
            Location::Gateway
        };
        let (physical_plan, columns) =
            (PhysicalPlan::FunctionScan { calls, with_ordinality }, plan.columns.clone());
        Ok(Fragment { physical_plan, columns, location, estimated_rows, exchanges, explain })
    }
}
