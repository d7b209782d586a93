//! Plans filters, so that rows are discarded before they cross the network.
//!
//! Each condition runs where its input already is, if that node can evaluate it (see `compile`).
//! The others run at the gateway. For example, in `WHERE total > 900 AND random() < 0.5`, the
//! shards test the total, and the gateway makes the volatile call for the rows that remain.
//!
//! The parent module defines *fragment*, *gather*, `needed` and `required`.

use super::semi_join::SemiJoin;
use super::{Fragment, Planner};
use crate::executor::{PhysicalPlan, SubqueryProbe};
use crate::optimizer::has_volatile_call;
use crate::plan::{ColumnSet, LogicalOp, LogicalPlan, PlanExpr};
use crate::statistics::row_count;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;

impl Planner<'_> {
    pub(super) fn plan_filter(
        &mut self,
        input: &LogicalPlan,
        conditions: &[PlanExpr],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let required = Self::required_columns(needed, conditions);
        // A scan uses the conditions directly above it to select shards and indexes.
        let fragment = match &input.operation {
            LogicalOp::Scan(table) if !conditions.iter().any(has_volatile_call) => {
                self.plan_scan(table, &input.columns, conditions, &required)?
            }
            _ => self.plan_node(input, &required)?,
        };
        let input_rows = fragment.estimated_rows;
        let mut fragment = self.add_filter(fragment, conditions.iter().collect(), &required)?;
        // An analyzed table has a distribution for every column. Distributions describe the whole
        // table, so applying them to the shards that pruning has left would count a condition on
        // the shard key twice. Estimate again, starting from all rows.
        if let LogicalOp::Scan(table) = &input.operation
            && self.distribution(input.columns[0]).is_some()
        {
            let rows = self.estimate_filtered_rows(row_count(self.row_counts, table), conditions);
            fragment.estimated_rows = rows.min(input_rows);
        }
        Ok(fragment)
    }

    /// Evaluates predicates in place where possible. The rest become semi joins if that rewrite is
    /// enabled and applies, or else run after gathering. `required` must include their columns.
    pub(super) fn add_filter(
        &mut self,
        fragment: Fragment,
        conditions: Vec<&PlanExpr>,
        required: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let (in_place, mut at_gateway): (Vec<_>, Vec<_>) = conditions
            .into_iter()
            .partition(|condition| self.can_evaluate_at(condition, &fragment));
        let mut fragment = self.filter_in_place(fragment, &in_place)?;
        if self.rewrites.semi_join && self.outer_scopes.is_empty() {
            for condition in core::mem::take(&mut at_gateway) {
                match SemiJoin::from_predicate(condition, &fragment) {
                    Some(semi) => fragment = self.plan_semi_join(fragment, &semi, required)?,
                    None => at_gateway.push(condition),
                }
            }
        }
        if at_gateway.is_empty() {
            return Ok(fragment);
        }
        let fragment = self.gather(fragment, required);
        self.filter_in_place(fragment, &at_gateway)
    }

    /// Adds a filter at the fragment's present location.
    fn filter_in_place(
        &mut self,
        mut fragment: Fragment,
        conditions: &[&PlanExpr],
    ) -> SqlResult<Fragment> {
        if conditions.is_empty() {
            return Ok(fragment);
        }
        let compiled = self.compile_all_for_fragment(conditions.iter().copied(), &mut fragment)?;
        // In a correlated subquery, equalities with the outer row become a hash table lookup
        // instead of a scan per outer row. The lookup may return extra rows, so the filter stays.
        if !compiled.iter().any(has_volatile_call)
            && let Some(probe) = SubqueryProbe::from_predicates(&fragment.physical_plan, &compiled)
        {
            fragment.physical_plan = PhysicalPlan::Probe(probe.into());
            let label = || "Hash Lookup (hash table built once)".into();
            fragment.explain = self.explain_node(label, vec![fragment.explain]);
        }
        fragment.estimated_rows =
            self.estimate_filtered_rows(fragment.estimated_rows, conditions.iter().copied());
        let label = || format!("Filter: {}", self.format_conjunction(conditions));
        fragment.explain = self.explain_node(label, vec![fragment.explain]);
        fragment.physical_plan = PhysicalPlan::Filter(fragment.physical_plan.into(), compiled);
        Ok(fragment)
    }
}
