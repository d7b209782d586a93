//! Batched index lookups, in which an earlier stage supplies the keys that the shards look up.
//!
//! They replace a scan of every shard in two cases:
//!
//! - **Global indexes.** If `users` is sharded by `id`, then `email = 'a@b'` says nothing about the
//!   shard. A global index on `email` is a hidden table, sharded by `email`, whose entries include
//!   the `id`. A first stage reads the entry from one shard, and a second fetches the row from the
//!   shard of that `id`.
//! - **Lookup joins.** The small side of a join is sent to the shards of the large side, which look
//!   up its keys in an index.
//!
//! When the keys are repartitioned, a shard that receives none usually has nothing to return, and
//! the gateway skips it. The parent module defines *stage*, *exchange* and *fragment*.

use super::index_match::implies_index_predicate;
use super::{
    DistributedPlan, Exchange, ExplainNode, Fragment, Location, Planner, Repartition, StageKind,
};
use crate::catalog::{Catalog, Index, Table};
use crate::executor::{JoinType, PhysicalPlan};
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use crate::storage::{AccessPath, Sharding};
use alloc::{format, vec};
use shardlab_sql_syntax::statement::IndexScope;
use shardlab_sql_value::SqlResult;

/// How one input of a join finds its matches through an index.
#[derive(Clone, Copy)]
pub(super) struct IndexLookup {
    /// The position of the index among those of its table.
    index: usize,
    /// The column of the other input whose values are looked up.
    key: ColumnId,
}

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
                || (is_empty_if_right_is && is_empty_without_keys(&join.right, key_stage))
        }
        _ => false,
    }
}

/// Whether the index holds all `needed` columns, so that the table's rows need not be fetched.
///
/// Besides its own columns, each entry holds the table's shard key. An index qualifies only if it
/// declares INCLUDE columns and is synchronous, since an asynchronous one may be stale.
///
/// The row ID never counts as covered. Writes and locking reads need it, so they always go on to
/// read the table's own row.
fn is_covering(table: &Table, index: &Index, columns: &[ColumnId], needed: &ColumnSet) -> bool {
    let is_in_index = |position: usize| {
        index.references_column(position) || table.sharding.columns.contains(&position)
    };
    index.scope == IndexScope::Global
        && !index.included.is_empty()
        && columns
            .iter()
            .enumerate()
            .all(|(position, id)| is_in_index(position) || !needed.contains(*id))
}

impl Exchange {
    /// Whether shards that receive no rows can skip `plan`.
    #[must_use]
    pub fn prunes_shards(&self, plan: &PhysicalPlan) -> bool {
        self.repartition.is_some() && is_empty_without_keys(plan, self.source_stage)
    }
}

impl DistributedPlan {
    /// Whether some stage is sent to every shard of the cluster or of a table that it scans,
    /// whatever the data. A single shard does not count.
    #[must_use]
    pub fn scatters(&self, catalog: &Catalog) -> bool {
        let reaches_all = |plan: &PhysicalPlan, shards: &[usize]| {
            let mut is_complete = shards.len() == catalog.layout.active_shard_count();
            plan.for_each_scan(&mut |name, _| {
                is_complete = is_complete
                    || catalog.tables.get(name).is_some_and(|table| {
                        table.sharding.rule.all_shards(catalog.layout.shard_count()) == shards
                    });
            });
            is_complete
        };
        self.stages.iter().any(|stage| match &stage.kind {
            StageKind::Remote { physical_plan: plan, shards, exchanges, .. } => {
                shards.len() > 1
                    && reaches_all(plan, shards)
                    && !exchanges.iter().any(|exchange| exchange.prunes_shards(plan))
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
        if shards.len() <= 1 {
            return Ok(());
        }
        for (index_position, index) in table.indexes.iter().enumerate() {
            let Some(index_table) = &index.backing_table else { continue };
            let is_async = index.scope == IndexScope::GlobalAsync;
            let is_usable = (!is_async || self.allows_stale_indexes)
                && index.state.is_readable_at(self.snapshot)
                && self.has_equality_bounds(scan.columns[index.columns[0]], conditions)
                && implies_index_predicate(index, &scan.columns, conditions);
            if !is_usable {
                continue;
            }
            let mut index_scan = self.plan_scan(index_table, &scan.columns, conditions, needed)?;
            // `Anywhere` means that the index scan reads no shard, so there are no keys to gather.
            if index_scan.location == Location::Anywhere {
                continue;
            }
            if is_async {
                self.async_indexes.push(index.name.clone());
            }
            index_scan.estimated_rows =
                self.estimate_filtered_rows(scan.estimated_rows, conditions);
            index_scan.explain =
                self.explain_node(|| format!("Global Index Scan using {}", index.name), vec![]);
            if is_covering(table, index, &scan.columns, needed) {
                index_scan.explain.text += " (index only)";
                *scan = index_scan;
            } else {
                self.fetch_indexed_rows(table, index_position, index_scan, scan);
            }
            break;
        }
        Ok(())
    }

    /// Rewrites `scan` to fetch only the rows whose index entries `index_scan` finds.
    fn fetch_indexed_rows(
        &mut self,
        table: &Table,
        index_position: usize,
        index_scan: Fragment,
        scan: &mut Fragment,
    ) {
        let index = &table.indexes[index_position];
        // Collect the index entries at the gateway. Column 0 is the indexed value to look up; the
        // rest is the table's shard key, which selects the shard that receives it.
        let mut entry_columns = table.sharding.key_column_ids(&scan.columns);
        entry_columns.insert(0, scan.columns[index.columns[0]]);
        let entries = self.project_columns(index_scan, &entry_columns);
        let entries = self.gather(entries, &ColumnSet::from_columns(&entry_columns));
        // `gather` has just added the stage that outputs these entries.
        let source_stage = self.stages.len() - 1;

        let columns = (1..entry_columns.len()).collect();
        let sharding = Sharding { columns, rule: table.sharding.rule.clone() };
        let repartition = Some(Repartition { sharding, shard_count: self.shard_count });
        scan.exchanges.push(Exchange { source_stage, repartition });
        let access = AccessPath::BatchedIndexLookup {
            index: index_position,
            stage: source_stage,
            key_positions: vec![0],
        };
        scan.physical_plan =
            PhysicalPlan::Scan(table.name.clone(), access, self.scan_role(&scan.columns));
        let label = || format!("Index Lookup on {} (shards located by {})", table.name, index.name);
        scan.explain = self.explain_node(label, vec![entries.explain]);
    }

    /// For the join condition `indexed = key`, finds an index that can replace the full scan of the
    /// join input `side`.
    pub(super) fn find_lookup_index(
        &self,
        side: &Fragment,
        indexed: &PlanExpr,
        key: &PlanExpr,
    ) -> Option<IndexLookup> {
        let (&Expr::Column(indexed), &Expr::Column(key)) = (indexed, key) else { return None };
        let source = self.column_info.get(indexed as usize)?.source.as_ref()?;
        let plan = match &side.physical_plan {
            PhysicalPlan::Filter(input, _) => input,
            plan => plan,
        };
        let PhysicalPlan::Scan(table_name, AccessPath::FullScan, _) = plan else { return None };
        // The input must be a scan of the very table from which the column comes. Comparing IDs
        // tells apart two scans of one table, as in a self-join.
        if *table_name != source.table.name || side.columns.get(source.position) != Some(&indexed) {
            return None;
        }
        // A partial index could lack some of the matches.
        let index = source.table.indexes.iter().position(|index| {
            index.state.is_public()
                && index.predicate.is_none()
                && index.columns.first() == Some(&source.position)
        })?;
        Some(IndexLookup { index, key })
    }

    /// Replaces the full scan of the join input `side` by lookups of the keys from `key_source`.
    pub(super) fn use_lookup_scan(
        &self,
        side: &mut Fragment,
        key_source: &Fragment,
        IndexLookup { index, key }: IndexLookup,
    ) {
        let plan = match &mut side.physical_plan {
            PhysicalPlan::Filter(input, _) => input,
            plan => plan,
        };
        let PhysicalPlan::Scan(table, access, _) = plan else { return };
        let PhysicalPlan::StageOutput(stage) = key_source.physical_plan else { return };
        let Some(key_position) = key_source.position_of(key) else { return };
        *access =
            AccessPath::BatchedIndexLookup { index, stage, key_positions: vec![key_position] };
        let label = || format!("Index Lookup on {table} (batched join keys)");
        *first_leaf(&mut side.explain) = self.explain_node(label, vec![]);
    }
}

/// The node of the scan, below those of any filters.
fn first_leaf(mut node: &mut ExplainNode) -> &mut ExplainNode {
    while !node.children.is_empty() {
        node = &mut node.children[0];
    }
    node
}
