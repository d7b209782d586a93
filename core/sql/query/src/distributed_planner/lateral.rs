//! Plans LATERAL joins, whose right side is a subquery that may refer to the left row.
//!
//! For example, `users u, lateral (select * from posts where author = u.id limit 3) p` runs the
//! subquery for each user. An uncorrelated subquery runs only once.
//!
//! The join stays on the left row's shard if the subquery is co-located with that row (see
//! `compile`), and otherwise runs at the gateway. The parent module defines *fragment*, *gather*,
//! `needed` and `required`.

use super::{Fragment, Planner};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnSet, Expr, LateralJoin, PlanExpr};
use alloc::boxed::Box;
use alloc::vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Rows that a lateral subquery is assumed to return for each outer row.
const LATERAL_FANOUT: u64 = 4;

impl Planner<'_> {
    pub(super) fn plan_lateral(
        &mut self,
        lateral: &LateralJoin,
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        // Wrapping the right side in EXISTS reuses the planning of correlated subqueries. This
        // relies on the compilation of EXISTS neither limiting the rows nor pruning the columns.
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
}
