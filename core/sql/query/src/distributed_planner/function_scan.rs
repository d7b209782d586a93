//! Plans the scan of set-returning functions, such as `generate_series` in a FROM clause.
//!
//! Such a scan reads no table, so it can run on whichever node consumes it, unless its arguments
//! need the gateway. The parent module defines *fragment* and *location*.

use super::{Fragment, Location, Planner};
use crate::executor::{Executor, PhysicalPlan, ResourceMeter};
use crate::plan::{LogicalPlan, PlanExpr, format_expr};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

/// Rows that a function is assumed to return if its arguments do not tell.
const DEFAULT_FUNCTION_ROWS: u64 = 100;

impl Planner<'_> {
    pub(super) fn plan_function_scan(
        &mut self,
        plan: &LogicalPlan,
        calls: &[PlanExpr],
        with_ordinality: bool,
    ) -> SqlResult<Fragment> {
        let is_constant = !calls.iter().any(|call| self.may_need_gateway(call));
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
        let meter = ResourceMeter::new(/* max_rows */ 0).with_memory(self.memory.clone());
        let row_count = |call| Executor::scalar(self.dialect, &meter).known_row_count(call);
        let estimated_rows =
            calls.iter().filter_map(row_count).max().unwrap_or(DEFAULT_FUNCTION_ROWS);
        // `in_shard_subquery` is set while planning a subquery that the shards evaluate locally.
        let location = if is_constant || self.in_shard_subquery {
            Location::Anywhere
        } else {
            Location::Gateway
        };
        let physical_plan = PhysicalPlan::FunctionScan { calls, with_ordinality };
        let columns = plan.columns.clone();
        Ok(Fragment { physical_plan, columns, location, estimated_rows, exchanges, explain })
    }
}
