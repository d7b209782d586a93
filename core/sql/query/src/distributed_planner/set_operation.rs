//! Plans DISTINCT, UNION, EXCEPT and INTERSECT.
//!
//! These operators compare whole rows, and equal rows may be on different shards, so they must
//! usually finish at the gateway. For DISTINCT and UNION, each shard first drops its own
//! duplicates. For example, `SELECT DISTINCT country FROM users` sends each country at most once
//! from each shard, and the gateway removes the duplicates among those.
//!
//! The parent module defines *fragment*, *location*, *gather* and `needed`.

use super::{Fragment, Location, Planner};
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, LogicalPlan};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{SetKind, SetOperator};
use shardlab_sql_value::SqlResult;

impl Planner<'_> {
    pub(super) fn plan_distinct(&mut self, input: &LogicalPlan) -> SqlResult<Fragment> {
        let needed = ColumnSet::from_columns(&input.columns);
        let fragment = self.plan_node(input, &needed)?;
        let fragment = self.project_columns(fragment, &input.columns);
        let duplicates_share_a_shard =
            fragment.is_partitioned_by(&|id| fragment.columns.contains(&id));
        let one_pass_suffices = fragment.is_single_node() || duplicates_share_a_shard;
        let fragment = self.add_distinct(fragment);
        Ok(if one_pass_suffices {
            fragment
        } else {
            let fragment = self.gather(fragment, &needed);
            self.add_distinct(fragment)
        })
    }

    /// Removes duplicates at the fragment's present location, so on shards only within each shard.
    pub(super) fn add_distinct(&self, fragment: Fragment) -> Fragment {
        let explain = self.explain_node(|| "Unique".into(), vec![fragment.explain]);
        Fragment {
            physical_plan: PhysicalPlan::Distinct(fragment.physical_plan.into()),
            explain,
            ..fragment
        }
    }

    pub(super) fn plan_set_operation(
        &mut self,
        plan: &LogicalPlan,
        operator: SetOperator,
        inputs: &[LogicalPlan],
    ) -> SqlResult<Fragment> {
        let mut fragments = Vec::with_capacity(inputs.len());
        for input in inputs {
            let fragment = self.plan_node(input, &ColumnSet::from_columns(&input.columns))?;
            fragments.push(self.project_columns(fragment, &input.columns));
        }
        let location = match common_single_node(&fragments) {
            Some(location) => location,
            // Each shard can compute the UNION of its own rows. EXCEPT and INTERSECT must compare
            // rows across shards, so they run at the gateway.
            None if operator.kind == SetKind::Union => match common_shards(&fragments) {
                Some(shards) => Location::Shards(shards, None),
                None => Location::Gateway,
            },
            None => Location::Gateway,
        };
        if location == Location::Gateway {
            fragments = fragments
                .into_iter()
                .map(|fragment| {
                    let needed = ColumnSet::from_columns(&fragment.columns);
                    self.gather(fragment, &needed)
                })
                .collect();
        }
        let columns: Vec<ColumnId> = plan.columns.clone();
        let estimated_rows =
            fragments.iter().map(|input| input.estimated_rows).fold(0, u64::saturating_add);
        let exchanges =
            fragments.iter_mut().flat_map(|input| core::mem::take(&mut input.exchanges)).collect();
        let children =
            fragments.iter_mut().map(|input| core::mem::take(&mut input.explain)).collect();
        let label = || {
            let kind = match operator.kind {
                SetKind::Union => "Union",
                SetKind::Except => "Except",
                SetKind::Intersect => "Intersect",
            };
            if operator.all { format!("{kind} All") } else { kind.into() }
        };
        let explain = self.explain_node(label, children);
        let physical_plan = PhysicalPlan::Set(
            operator,
            fragments.into_iter().map(|input| input.physical_plan).collect(),
        );
        let fragment =
            Fragment { physical_plan, columns, location, estimated_rows, exchanges, explain };
        if fragment.is_single_node() || operator.all {
            return Ok(fragment);
        }
        // Each shard removed its own duplicates, but different shards may still return equal rows.
        let needed = ColumnSet::from_columns(&fragment.columns);
        let fragment = self.gather(fragment, &needed);
        Ok(self.add_distinct(fragment))
    }
}

/// A single node that can produce all fragments, if any. An `Anywhere` fragment can run on any
/// node, and a `Replicated` one on any shard.
fn common_single_node(fragments: &[Fragment]) -> Option<Location> {
    let mut location = Location::Anywhere;
    for fragment in fragments {
        location = match (location, &fragment.location) {
            (location, Location::Anywhere) => location,
            (Location::Anywhere, other) if fragment.is_single_node() => other.clone(),
            (Location::Gateway, Location::Gateway) => Location::Gateway,
            (Location::Replicated, Location::Replicated) => Location::Replicated,
            (Location::Replicated, Location::Shards(shards, _)) if shards.len() == 1 => {
                Location::Shards(shards.clone(), None)
            }
            (Location::Shards(shards, _), Location::Replicated) if shards.len() == 1 => {
                Location::Shards(shards, None)
            }
            (Location::Shards(shards, _), Location::Shards(other, _))
                if shards == *other && shards.len() == 1 =>
            {
                Location::Shards(shards, None)
            }
            _ => return None,
        };
    }
    // The partitioning refers to one input's columns, not to those of the combined output.
    if let Location::Shards(_, partitioning) = &mut location {
        *partitioning = None;
    }
    Some(location)
}

/// The fragments' shards, if all fragments run on exactly the same ones.
fn common_shards(fragments: &[Fragment]) -> Option<Vec<usize>> {
    let shards = |fragment: &Fragment| match &fragment.location {
        Location::Shards(shards, _) => Some(shards.clone()),
        _ => None,
    };
    let first = shards(fragments.first()?)?;
    fragments.iter().all(|fragment| shards(fragment).as_ref() == Some(&first)).then_some(first)
}
