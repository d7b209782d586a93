//! Generic plans: distributed plans with parameters, which can move to other shards.
//!
//! A parameter hides its value from the planner, with one exception: the values of a shard key
//! select the shards, and the plan depends on how those relate. Two tables that are read on the same
//! single shard are joined there, whereas two on different shards need an exchange. The planner
//! therefore prunes with the values of one execution, and records each such *choice* of shards.
//!
//! Another execution repeats the choices with its own values. If they come out the same apart from
//! a renaming of the shards, the plan holds with that renaming. For example, the choices {s1} and
//! {s1} match {s3} and {s3}, but not {s3} and {s0}.

use super::{DistributedPlan, Planner, StageKind, prune_shards};
use crate::catalog::{Catalog, Table};
use crate::executor::{ColumnSlot, PhysicalExpr};
use crate::optimizer::compile_scalar;
use crate::plan::{Arguments, ColumnId, ColumnSet, PlanExpr};
use alloc::rc::Rc;
use alloc::vec::Vec;
use smallvec::SmallVec;

/// The shards that the planner has selected for one scan, and what they follow from.
#[derive(Clone, Debug)]
pub(super) struct ShardChoice {
    table: Rc<Table>,
    /// The scan's conditions on the shard key, for rows of `table`.
    conditions: Vec<PhysicalExpr>,
    shards: Vec<usize>,
}

impl ShardChoice {
    /// The shards that these arguments select. `None` if they do not suit their parameters.
    fn repeat(&self, arguments: &Arguments, catalog: &Catalog) -> Option<Vec<usize>> {
        let mut conditions = self.conditions.clone();
        for condition in &mut conditions {
            arguments.fill_expr(condition, catalog).ok()?;
        }
        let (sharding, shard_count) = (&self.table.sharding, catalog.layout.shard_count());
        let key: SmallVec<_, 4> = sharding.columns.iter().copied().map(ColumnSlot::Local).collect();
        let pruned = prune_shards(&sharding.rule, &key, shard_count, &conditions);
        Some(pruned.unwrap_or_else(|| sharding.rule.all_shards(shard_count)))
    }
}

impl Planner<'_> {
    /// While a generic plan is being made, prunes a scan by the present arguments and records the
    /// choice. `None` for any other plan.
    pub(super) fn choose_shards(
        &self,
        table: &Rc<Table>,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
    ) -> Option<Vec<usize>> {
        let catalog = self.catalog?;
        let arguments = catalog.arguments.as_deref()?;
        let key = table.sharding.key_column_ids(columns);
        let on_key = conditions.iter().filter(|term| ColumnSet::from_expr(term).contains_any(&key));
        // A condition that does not compile, such as one with a subquery, excludes no shard.
        let conditions = on_key.filter_map(|term| compile_scalar(term, columns).ok()).collect();
        let mut choice = ShardChoice { table: Rc::clone(table), conditions, shards: Vec::new() };
        choice.shards = choice.repeat(arguments, catalog).unwrap_or_else(|| {
            arguments.is_plan_specific.set(true);
            Vec::new()
        });
        let shards = choice.shards.clone();
        self.shard_choices.borrow_mut().push(choice);
        Some(shards)
    }
}

/// Each shard that some choice includes, with a bit for each such choice, ordered by those bits.
/// Shards with the same bits play the same part in a plan.
fn by_membership<'s>(choices: impl Iterator<Item = &'s [usize]>) -> SmallVec<(u64, usize), 4> {
    let mut members: SmallVec<(u64, usize), 4> = SmallVec::new();
    for (position, shards) in choices.enumerate() {
        for shard in shards {
            match members.binary_search_by_key(shard, |(_, member)| *member) {
                Ok(index) => members[index].0 |= 1 << position,
                Err(index) => members.insert(index, (1 << position, *shard)),
            }
        }
    }
    members.sort_unstable();
    members
}

impl DistributedPlan {
    /// The plan for these arguments, or `None` if this generic plan does not suit them.
    #[must_use]
    pub fn specialize(&self, arguments: &Arguments, catalog: &Catalog) -> Option<Self> {
        let choices = &self.shard_choices;
        if choices.len() > u64::BITS as usize {
            return None;
        }
        let repeated = choices.iter().map(|choice| choice.repeat(arguments, catalog));
        let repeated: SmallVec<Vec<usize>, 4> = repeated.collect::<Option<_>>()?;
        let old = by_membership(choices.iter().map(|choice| &choice.shards[..]));
        let new = by_membership(repeated.iter().map(Vec::as_slice));
        if !old.iter().map(|(bits, _)| bits).eq(new.iter().map(|(bits, _)| bits)) {
            return None;
        }
        let rename = |shard: &usize| Some(new[old.iter().position(|(_, old)| old == shard)?].1);
        let mut stages = self.stages.clone();
        for stage in &mut stages {
            match &mut stage.kind {
                StageKind::Remote { physical_plan, shards, any_shard, .. } => {
                    arguments.fill(Rc::make_mut(physical_plan), catalog).ok()?;
                    // A stage on all shards stays there.
                    if !*any_shard && shards.len() < catalog.layout.shard_count() {
                        for shard in shards.iter_mut() {
                            *shard = rename(shard)?;
                        }
                        shards.sort_unstable();
                    }
                }
                StageKind::Local(physical_plan) | StageKind::Iterate { physical_plan, .. } => {
                    arguments.fill(physical_plan, catalog).ok()?;
                }
            }
        }
        let mut root = self.root.clone();
        arguments.fill(&mut root, catalog).ok()?;
        Some(Self {
            stages,
            root,
            // Plans are not cached while their EXPLAIN trees are wanted.
            explain: Default::default(),
            async_indexes: self.async_indexes.clone(),
            size_bytes: self.size_bytes,
            shard_choices: Vec::new(),
            scanned_tables: Vec::new(),
        })
    }
}
