//! Batched index lookups, sent only to shards that own a key. Keys come from a global index or the
//! small side of a join.
//!
//! A distributed plan runs as a sequence of stages. An `Exchange` sends one stage's output to the
//! shards of a later one, where `AccessPath::BatchedIndexLookup` uses those rows as lookup keys. A `Fragment` is
//! a physical subplan together with the location of its output.

use super::scan::implies_index_predicate;
use super::{DistributedPlan, Exchange, Fragment, Location, Planner, StageKind};
use crate::catalog::{Index, Table};
use crate::executor::{JoinType, PhysicalPlan};
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use crate::storage::{AccessPath, Sharding};
use alloc::{format, vec};
use shardlab_sql_syntax::statement::IndexScope;
use shardlab_sql_value::SqlResult;

/// Whether `plan` yields nothing on a shard that receives no rows of stage `key_stage`.
fn is_empty_without_keys(plan: &PhysicalPlan, key_stage: usize) -> bool {
    match plan {
        PhysicalPlan::Scan(_, AccessPath::BatchedIndexLookup { stage, .. }, _) => {
            *stage == key_stage
        }
        PhysicalPlan::Filter(input, _)
        | PhysicalPlan::Project(input, _)
        | PhysicalPlan::Sort { input, .. }
        | PhysicalPlan::Limit { input, .. }
        | PhysicalPlan::Distinct(input) => is_empty_without_keys(input, key_stage),
        // Without GROUP BY, an aggregate yields a row even for empty input. That row can be omitted
        // if it is only a partial result, since it adds nothing to the final one.
        PhysicalPlan::Aggregate(aggregate) => {
            (aggregate.mode.is_partial() || !aggregate.keys.is_empty())
                && is_empty_without_keys(&aggregate.input, key_stage)
        }
        PhysicalPlan::Join(join) if join.join_type != JoinType::Full => {
            // A join is empty if its left input is. An empty right input also suffices for an inner
            // join, or if the left input is the key stage, of which this shard received no rows.
            let is_empty_if_right_is = join.join_type == JoinType::Inner
                || join.left == PhysicalPlan::StageOutput(key_stage);
            is_empty_without_keys(&join.left, key_stage)
                || is_empty_if_right_is && is_empty_without_keys(&join.right, key_stage)
        }
        _ => false,
    }
}

/// Whether an index-only scan suffices. Only synchronous global indexes with INCLUDE columns
/// qualify; an asynchronous one may be stale. For writes and locking reads, `needed` includes the
/// row ID column, which no index covers.
fn is_covering(table: &Table, index: &Index, columns: &[ColumnId], needed: &ColumnSet) -> bool {
    let is_in_index =
        |pos: usize| index.references_column(pos) || table.sharding.columns.contains(&pos);
    index.scope == IndexScope::Global
        && !index.included.is_empty()
        && columns.iter().enumerate().all(|(pos, id)| is_in_index(pos) || !needed.contains(*id))
}

impl Exchange {
    /// Whether shards that receive no rows can skip `plan`.
    #[must_use]
    pub fn prunes_shards(&self, plan: &PhysicalPlan) -> bool {
        self.repartition.is_some() && is_empty_without_keys(plan, self.source_stage)
    }
}

impl DistributedPlan {
    /// Whether any stage is an unconditional scatter to all of several shards.
    #[must_use]
    pub fn scatters(&self, shard_count: usize) -> bool {
        self.stages.iter().any(|stage| match &stage.kind {
            StageKind::Remote { physical_plan: plan, shards, exchanges, .. } => {
                shard_count > 1
                    && shards.len() == shard_count
                    && !exchanges.iter().any(|it| it.prunes_shards(plan))
            }
            StageKind::Local(_) | StageKind::Iterate { .. } => false,
        })
    }
}

impl Planner<'_> {
    /// Rewrites `scan` to use a global index, if the predicates enumerate values for the index's
    /// first column.
    pub(super) fn use_global_index(
        &mut self,
        table: &Table,
        conditions: &[PlanExpr],
        needed: &ColumnSet,
        scan: &mut Fragment,
    ) -> SqlResult<()> {
        let Location::Shards(shards, _) = &scan.location else { return Ok(()) };
        for (pos, index) in table.indexes.iter().enumerate().filter(|_| shards.len() > 1) {
            let Some(index_table) = &index.backing_table else { continue };
            let key = scan.columns[index.columns[0]];
            if index.scope == IndexScope::GlobalAsync && !self.allows_stale_indexes
                || !self.has_equality_bounds(key, conditions)
                || !implies_index_predicate(index, &scan.columns, conditions)
            {
                continue;
            }
            let mut index_scan = self.plan_scan(index_table, &scan.columns, conditions, needed)?;
            // `Anywhere` means that the index scan reads no shard, so there are no keys to gather.
            if index_scan.location == Location::Anywhere {
                continue;
            }
            if index.scope == IndexScope::GlobalAsync {
                self.async_indexes.push(index.name.clone());
            }
            index_scan.estimated_rows =
                self.estimate_filtered_rows(scan.estimated_rows, conditions);
            index_scan.explain =
                self.explain_node(|| format!("Global Index Scan using {}", index.name), vec![]);
            if is_covering(table, index, &scan.columns, needed) {
                index_scan.explain.text += " (index only)";
                *scan = index_scan;
                break;
            }
            // Collect the index entries at the gateway. Column 0 is the indexed value to look up;
            // the rest is the table's shard key, which selects the shard that receives it.
            let mut required = table.sharding.key_column_ids(&scan.columns);
            required.insert(0, key);
            let index_scan = self.gather(
                Self::project_columns(index_scan, &required),
                &ColumnSet::from_columns(&required),
            );
            // `gather` has just added the stage that outputs these entries.
            let source_stage = self.stages.len() - 1;
            let (columns, rule) = ((1..required.len()).collect(), table.sharding.rule.clone());
            let repartition = Some((Sharding { columns, rule }, self.shard_count));
            scan.exchanges.push(Exchange { source_stage, repartition });
            scan.physical_plan = PhysicalPlan::Scan(
                table.name.clone(),
                AccessPath::BatchedIndexLookup {
                    index: pos,
                    stage: source_stage,
                    key_positions: vec![0],
                },
                self.scan_role(&scan.columns),
            );
            let label =
                || format!("Index Lookup on {} (shards located by {})", table.name, index.name);
            scan.explain = self.explain_node(label, vec![index_scan.explain]);
            break;
        }
        Ok(())
    }

    /// For the join condition `indexed = key`, finds an index that can replace the full scan of the
    /// join input `side`. Returns the index's position in its table and the column of `key`.
    pub(super) fn find_lookup_index(
        &self,
        side: &Fragment,
        indexed: &PlanExpr,
        key: &PlanExpr,
    ) -> Option<(usize, ColumnId)> {
        let (Expr::Column(indexed), Expr::Column(key)) = (indexed, key) else { return None };
        let (table, column, _) = self.column_info.get(*indexed as usize)?.source.as_ref()?;
        let plan = if let PhysicalPlan::Filter(input, _) = &side.physical_plan {
            input
        } else {
            &side.physical_plan
        };
        let is_scan = matches!(plan, PhysicalPlan::Scan(name, AccessPath::FullScan, _) if *name == table.name);
        let index = table
            .indexes
            .iter()
            .position(|it| it.predicate.is_none() && it.columns.first() == Some(column))?;
        (is_scan && side.columns.get(*column) == Some(indexed)).then_some((index, *key))
    }

    /// Replaces the full scan of the join input `side` by lookups of the keys from `key_source`.
    pub(super) fn use_lookup_scan(
        &self,
        side: &mut Fragment,
        key_source: &Fragment,
        (index, key): (usize, ColumnId),
    ) {
        let plan = match &mut side.physical_plan {
            PhysicalPlan::Filter(input, _) => input,
            plan => plan,
        };
        let position = key_source.columns.iter().position(|it| *it == key);
        if let (
            PhysicalPlan::Scan(table, access, _),
            PhysicalPlan::StageOutput(stage),
            Some(position),
        ) = (plan, &key_source.physical_plan, position)
        {
            *access = AccessPath::BatchedIndexLookup {
                index,
                stage: *stage,
                key_positions: vec![position],
            };
            let mut explain = &mut side.explain;
            while !explain.children.is_empty() {
                explain = &mut explain.children[0];
            }
            *explain = self
                .explain_node(|| format!("Index Lookup on {table} (batched join keys)"), vec![]);
        }
    }
}
