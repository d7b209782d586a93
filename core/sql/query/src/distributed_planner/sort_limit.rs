//! Plans ORDER BY, LIMIT and OFFSET.
//!
//! These operators compare rows from different shards, so they must usually finish at the gateway.
//! But a shard can often discard rows first, by applying the same operator to its own rows. For
//! example, in `ORDER BY score LIMIT 10 OFFSET 5`, no row can be among the first 15 overall unless
//! it is among the first 15 of its shard. Each shard sends those, and the gateway merges them and
//! applies the offset.
//!
//! The parent module defines *fragment*, *location*, *gather* and `needed`.

use super::recursive::push_limit_into_cte;
use super::{Fragment, Planner};
use crate::executor::{PhysicalPlan, SortColumn};
use crate::plan::size::plan_bytes;
use crate::plan::{ColumnSet, Expr, LogicalOp, LogicalPlan, SortKey, format_expr};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl Planner<'_> {
    pub(super) fn plan_sort(
        &mut self,
        input: &LogicalPlan,
        keys: &[SortKey],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        self.plan_top_k(input, keys, /* limit */ None, needed)
    }

    /// Sorts `input` on one node, and keeps its first `limit` rows, or all of them for `None`.
    fn plan_top_k(
        &mut self,
        input: &LogicalPlan,
        keys: &[SortKey],
        limit: Option<u64>,
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let mut required = needed.clone();
        keys.iter().for_each(|key| required.insert(key.column));
        let mut fragment = self.plan_node(input, &required)?;
        if !fragment.is_single_node() {
            // Without a limit, sorting on the shards would not reduce the traffic.
            if limit.is_some() {
                fragment = self.add_sort(fragment, keys, limit)?;
            }
            fragment = self.gather(fragment, &required);
        }
        self.add_sort(fragment, keys, limit)
    }

    /// Adds a sort at the fragment's present location, so on shards it orders each shard's rows.
    pub(super) fn add_sort(
        &self,
        fragment: Fragment,
        keys: &[SortKey],
        limit: Option<u64>,
    ) -> SqlResult<Fragment> {
        let mut sort_columns = Vec::with_capacity(keys.len());
        for key in keys {
            let Some(position) = fragment.position_of(key.column) else {
                return Err(SqlError::new(
                    SqlState::InternalError,
                    "ORDER BY column not found in subplan output",
                ));
            };
            sort_columns.push(SortColumn {
                position,
                descending: key.descending,
                nulls_first: key.nulls_first,
            });
        }
        let label = || {
            let name = |key: &SortKey| {
                // A key may be repeated any number of times, so a long name is abbreviated.
                let name = format_expr(&Expr::Column(key.column), self.column_info);
                if key.descending { format!("{name} DESC") } else { name }
            };
            let keys: Vec<String> = keys.iter().map(name).collect();
            let top_n = limit.map_or_else(String::new, |limit| format!("Top-{limit} "));
            format!("{top_n}Sort by {}", keys.join(", "))
        };
        let explain = self.explain_node(label, vec![fragment.explain]);
        let count = limit.map(|limit| usize::try_from(limit).unwrap_or(usize::MAX));
        let physical_plan = PhysicalPlan::Sort {
            input: fragment.physical_plan.into(),
            keys: sort_columns,
            limit: count,
        };
        let estimated_rows =
            limit.map_or(fragment.estimated_rows, |limit| limit.min(fragment.estimated_rows));
        Ok(Fragment { physical_plan, explain, estimated_rows, ..fragment })
    }

    pub(super) fn plan_limit(
        &mut self,
        input: &LogicalPlan,
        offset: u64,
        count: Option<u64>,
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        // No shard contributes more than offset plus count rows.
        let rows_to_fetch = count.map(|count| count.saturating_add(offset));
        // If the input is a recursive CTE, it can stop iterating once it has that many rows.
        let limited_cte = rows_to_fetch.and_then(|fetch| push_limit_into_cte(input, fetch));
        self.charge(limited_cte.as_ref().map_or(0, plan_bytes))?;
        let input = limited_cte.as_ref().unwrap_or(input);
        let mut fragment = if let LogicalOp::Sort(inner, keys) = &input.operation {
            self.plan_top_k(inner, keys, rows_to_fetch, needed)?
        } else {
            let mut fragment = self.plan_node(input, needed)?;
            if !fragment.is_single_node() {
                if let Some(fetch) = rows_to_fetch {
                    fragment = self.limit_each_shard(fragment, fetch);
                }
                fragment = self.gather(fragment, needed);
            }
            fragment
        };
        fragment.physical_plan =
            PhysicalPlan::Limit { input: fragment.physical_plan.into(), offset, count };
        fragment.estimated_rows =
            fragment.estimated_rows.saturating_sub(offset).min(count.unwrap_or(u64::MAX));
        let label = || match count {
            Some(count) => format!("Limit {count} Offset {offset}"),
            None => format!("Offset {offset}"),
        };
        fragment.explain = self.explain_node(label, vec![fragment.explain]);
        Ok(fragment)
    }

    fn limit_each_shard(&self, fragment: Fragment, count: u64) -> Fragment {
        let input = fragment.physical_plan.into();
        let max_rows = count.saturating_mul(self.shard_count as u64);
        let label = || format!("Limit {count} per shard");
        Fragment {
            physical_plan: PhysicalPlan::Limit { input, offset: 0, count: Some(count) },
            estimated_rows: fragment.estimated_rows.min(max_rows),
            explain: self.explain_node(label, vec![fragment.explain]),
            ..fragment
        }
    }
}
