//! Lateral joins, in which a subquery in FROM refers to the rows on its left.
//!
//! The subquery's result differs for each left row, so the join is a nested loop: it runs the
//! subquery once per row. For example, `FROM users, LATERAL unnest(users.tags)` pairs each user
//! with that user's own tags.

use super::{Executor, PhysicalPlan, RowFlow, RowRef, RowSink, SubPlan};
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, Value};

impl Executor<'_> {
    /// Joins each input row with the subquery's rows. With `preserve_unmatched` (a LEFT JOIN), an
    /// input row without any is padded with `subquery_width` NULLs.
    pub(super) fn execute_lateral(
        &self,
        input: &PhysicalPlan,
        query: &SubPlan,
        subquery_width: usize,
        preserve_unmatched: bool,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut joined: Vec<Value> = Vec::new();
        self.execute(input, &mut |left| {
            let (mut has_match, mut flow) = (false, RowFlow::Continue);
            let mut emit_joined = |right: &[Value]| {
                // Count the row against the query's work limit.
                self.charge_rows(1)?;
                has_match = true;
                joined.clear();
                joined.extend_from_slice(left.values);
                joined.extend_from_slice(right);
                flow = sink(RowRef::transient(&joined))?;
                Ok(flow)
            };
            match query {
                // An uncorrelated subquery was computed once, by an earlier stage of the plan.
                SubPlan::Materialized(stage) => {
                    for row in self.stage_output(*stage)?.rows() {
                        if emit_joined(row)? == RowFlow::Stop {
                            break;
                        }
                    }
                }
                SubPlan::Correlated { plan, .. } => {
                    self.run_correlated(plan, left.values, &mut |row| emit_joined(row.values))?;
                }
            }
            if has_match || !preserve_unmatched {
                return Ok(flow);
            }
            joined.clear();
            joined.extend_from_slice(left.values);
            joined.resize(left.values.len() + subquery_width, Value::Null);
            sink(RowRef::transient(&joined))
        })
    }
}
