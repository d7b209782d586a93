//! Plans a table scan: on which shards it runs, and how each of them finds the rows.
//!
//! Three steps decide this. `prune` selects the shards, `index_match` chooses the index that each
//! of them reads, and `lookup` may then replace a scan of several shards by a lookup in a global
//! index. Each step may keep too many rows, so the caller still applies all conditions as a filter.
//!
//! For example, take a large table `users`, which is sharded by its primary key `id`. For
//! `id = 7 AND age > 30`, one shard looks up 7 in that key's index, and the filter tests the age.
//! For `age > 30` alone, every shard is read.
//!
//! The parent module defines *fragment* and *location*.

use super::memory::{SHARD_ID_BYTES, rule_bytes};
use super::prune::prune_shards;
use super::{ExplainNode, Fragment, Location, Partitioning, Planner};
use crate::catalog::Table;
use crate::executor::PhysicalPlan;
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use crate::storage::{AccessPath, ScanRole, ShardingRule};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

/// Tables up to this size are scanned sequentially.
pub const SEQ_SCAN_MAX_ROWS: u64 = 12;
/// Bounds the quadratic search for contradictory equalities.
const MAX_CONTRADICTION_CONJUNCTS: usize = 64;
/// A long key list is matched by a sequential scan unless the table has this many rows per key.
const MIN_ROWS_PER_LOOKUP: u64 = 4;

fn describe_scan(
    table: &Table,
    columns: &[ColumnId],
    conditions: &[PlanExpr],
    access: &AccessPath,
    estimated_rows: u64,
) -> String {
    let method = match access {
        AccessPath::FullScan => "Seq Scan".into(),
        AccessPath::Index { index, .. } | AccessPath::BatchedIndexLookup { index, .. } => {
            format!("Index Scan using {}", table.indexes[*index].name)
        }
    };
    let mut sharding = table.describe_sharding();
    if let Some(partitions) = &table.time_partitions {
        let visited = partitions.prune(&columns[partitions.column], conditions);
        sharding = format!("{sharding}, {}", partitions.describe(&visited));
    }
    format!("{method} on {} (rows={estimated_rows}), sharded by {sharding}", table.name)
}

/// Whether one column is equated with two different constants.
fn is_contradictory(conditions: &[PlanExpr]) -> bool {
    let mut equalities = Vec::new();
    for condition in conditions.iter().take(MAX_CONTRADICTION_CONJUNCTS) {
        if let Expr::Compare(Comparison::Equal, operands) = condition
            && let (Expr::Column(id), Expr::Literal(value)) = &**operands
        {
            if equalities
                .iter()
                .any(|(other_id, other_value)| *other_id == id && *other_value != value)
            {
                return true;
            }
            equalities.push((id, value));
        }
    }
    false
}

impl Planner<'_> {
    /// `conditions` only select shards and indexes; the caller must still apply them.
    /// `columns` are the IDs of all the table's columns, and `needed` those that the query uses.
    pub(super) fn plan_scan(
        &mut self,
        table: &Rc<Table>,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        let row_counts = self.row_counts.get(&table.name);
        let total_rows: u64 = row_counts.map_or(0, |row_counts| row_counts.iter().sum());
        let rule = &table.sharding.rule;
        self.scanned_tables.extend(self.catalog.map(|_| Rc::clone(table)));
        // A subquery that runs on a shard reads that shard's rows, wherever its parent is placed.
        let (location, estimated_rows) = if rule.is_reference() {
            let rows = row_counts.and_then(|counts| counts.first().copied()).unwrap_or(0);
            (if self.in_shard_subquery { Location::Anywhere } else { Location::Replicated }, rows)
        } else if self.in_shard_subquery {
            (Location::Anywhere, total_rows)
        } else {
            let shard_key = table.sharding.key_column_ids(columns);
            let shards = self
                .choose_shards(table, columns, conditions)
                .unwrap_or_else(|| self.select_shards(rule, &shard_key, conditions));
            if shards.is_empty() {
                let label = || format!("Empty Result (all shards of {} pruned)", table.name);
                return Ok(Fragment::empty(columns, self.explain_node(label, Vec::new())));
            }
            self.charge(SHARD_ID_BYTES * shards.len() as u64 + rule_bytes(rule))?;
            let rows = shards.iter().filter_map(|shard| row_counts?.get(*shard)).sum();
            (Location::Shards(shards, Some(Partitioning::new(rule, shard_key))), rows)
        };

        // A small table is scanned sequentially, but in two cases it may only seem small. The
        // hidden table that stores a global index has no row counts at all. And the counts omit
        // uncommitted rows, to which the key list of a foreign key check often refers. In both
        // cases the true size is unknown, so no key list counts as too long.
        let has_key_list = conditions.iter().any(|condition| matches!(condition, Expr::InKeys(..)));
        let access = if total_rows > SEQ_SCAN_MAX_ROWS {
            let max_lookups = estimated_rows / MIN_ROWS_PER_LOOKUP;
            self.choose_access_path(table, columns, conditions, max_lookups)?
        } else if row_counts.is_none() || has_key_list {
            self.choose_access_path(table, columns, conditions, /* max_lookups */ u64::MAX)?
        } else {
            AccessPath::FullScan
        };

        let label = || describe_scan(table, columns, conditions, &access, estimated_rows);
        let explain = self.explain_node(label, Vec::new());
        let physical_plan = PhysicalPlan::Scan(table.name.clone(), access, self.scan_role(columns));
        let mut scan = Fragment {
            physical_plan,
            columns: columns.to_vec(),
            location,
            estimated_rows,
            exchanges: Vec::new(),
            explain,
        };
        self.use_global_index(table, conditions, needed, &mut scan)?;
        Ok(scan)
    }

    fn select_shards(
        &self,
        rule: &ShardingRule,
        shard_key: &[ColumnId],
        conditions: &[PlanExpr],
    ) -> Vec<usize> {
        if is_contradictory(conditions) {
            return Vec::new();
        }
        let mut shards = prune_shards(rule, shard_key, self.shard_count, conditions)
            .unwrap_or_else(|| rule.all_shards(self.shard_count));
        shards.retain(|shard| self.target_shard.is_none_or(|target| target == *shard));
        shards
    }

    /// The role of the scan that produces `columns`.
    pub(super) fn scan_role(&self, columns: &[ColumnId]) -> ScanRole {
        if self.locked_scans.contains(&columns[0]) { ScanRole::Locked } else { ScanRole::Unlocked }
    }
}

impl Fragment {
    /// A fragment without rows, which any node can produce.
    fn empty(columns: &[ColumnId], explain: ExplainNode) -> Self {
        Self {
            physical_plan: PhysicalPlan::Values(Vec::new()),
            columns: columns.to_vec(),
            location: Location::Anywhere,
            estimated_rows: 0,
            exchanges: Vec::new(),
            explain,
        }
    }
}
