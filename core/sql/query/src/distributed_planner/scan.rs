//! Scan planning: shard pruning and index selection.
//!
//! A `Fragment` is a physical subplan with the `Location` of its output. `Location::Anywhere` runs
//! wherever its parent does, as in a correlated subquery that runs entirely on a shard
//! (`in_shard_subquery`). A reference table has a full copy on every shard.

use super::prune::{operand_positions, prune_shards};
use super::{Fragment, Location, Partitioning, Planner};
use crate::catalog::{Index, Table};
use crate::executor::{KeyInterner, PhysicalExpr, PhysicalPlan};
use crate::optimizer::{MAX_UNHASHED_KEYS, compile_scalar};
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use crate::storage::{AccessPath, IndexRange, ScanRole, ShardingRule};
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

/// Tables up to this size are scanned sequentially.
pub const SEQ_SCAN_MAX_ROWS: u64 = 12;
/// Bounds the quadratic search for contradictory equalities.
const MAX_CONTRADICTION_CONJUNCTS: usize = 64;
/// A longer IN list can use an index only if all its items are literals.
const MAX_NON_LITERAL_IN_LIST: usize = 64;
/// The highest-scoring index is used. Each key column fixed to one value adds this to the score;
/// a lower or upper bound on the next column adds 1.
const EQUALITY_SCORE: u32 = 4;
/// Index score of a key column restricted to a list of values.
const IN_LIST_SCORE: u32 = 3;

/// A long key list is matched by a sequential scan unless the table has this many rows per key.
const MIN_ROWS_PER_LOOKUP: u64 = 4;

/// An index range as (equality prefix, low, high).
type KeyRange = (Vec<PlanExpr>, Vec<PlanExpr>, Vec<PlanExpr>);

enum Bounds {
    /// The column equals one of these values.
    Equal(Vec<PlanExpr>),
    /// Each bound holds one expression, or none if that end is unbounded.
    Between { low: Vec<PlanExpr>, high: Vec<PlanExpr> },
}

/// Whether the index has all rows that satisfy `conditions`. Always true unless it is partial.
pub(super) fn implies_index_predicate(
    index: &Index,
    columns: &[ColumnId],
    conditions: &[PlanExpr],
) -> bool {
    let conjuncts =
        || conditions.iter().filter_map(|it| compile_scalar(it, columns).ok()).collect();
    index.predicate.as_ref().is_none_or(|it| it.is_implied_by(&Expr::And(conjuncts())))
}

fn point_range(prefix: &[PlanExpr], rest: impl IntoIterator<Item = PlanExpr>) -> KeyRange {
    (prefix.iter().cloned().chain(rest).collect(), Vec::new(), Vec::new())
}

/// The values that a key list allows for the longest possible prefix of `key`, with its length.
fn listed_prefixes(
    key: &[ColumnId],
    condition: &PlanExpr,
    max_lookups: u64,
) -> Option<(usize, KeyInterner)> {
    let Expr::InKeys(operands, keys) = condition else { return None };
    let positions = operand_positions(key, operands);
    let is_selective = keys.len() as u64 <= max_lookups.max(MAX_UNHASHED_KEYS as u64);
    (is_selective && !positions.is_empty()).then(|| (positions.len(), keys.project(&positions)))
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
        let shard_key = table.sharding.key_column_ids(columns);
        let (location, estimated_rows) = if *rule == ShardingRule::Reference {
            let rows = total_rows / self.shard_count as u64;
            (if self.in_shard_subquery { Location::Anywhere } else { Location::Replicated }, rows)
        } else if self.in_shard_subquery {
            (Location::Anywhere, total_rows)
        } else {
            let pruned = prune_shards(rule, &shard_key, self.shard_count, conditions);
            let pruned = if is_contradictory(conditions) { Some(Vec::new()) } else { pruned };
            let mut shards = pruned.unwrap_or_else(|| (0..self.shard_count).collect());
            shards.retain(|shard| self.target_shard.is_none_or(|target| target == *shard));
            let rows = shards.iter().filter_map(|it| row_counts?.get(*it)).sum();
            (Location::Shards(shards, Some(Partitioning::new(rule, shard_key))), rows)
        };
        if let Location::Shards(shards, _) = &location
            && shards.is_empty()
        {
            let explain = self.explain_node(
                || format!("Empty Result (all shards of {} pruned)", table.name),
                Vec::new(),
            );
            let (physical_plan, columns) = (PhysicalPlan::Values(Vec::new()), columns.to_vec());
            return Ok(Fragment {
                physical_plan,
                columns,
                location: Location::Anywhere,
                estimated_rows: 0,
                exchanges: Vec::new(),
                explain,
            });
        }
        // Row counts are not kept for the hidden table that stores a global index, so such a table
        // must not be mistaken for a small one. Nor do they include uncommitted rows, which the key
        // list of a foreign key check often refers to.
        let access = if total_rows > SEQ_SCAN_MAX_ROWS {
            self.choose_access_path(
                table,
                columns,
                conditions,
                estimated_rows / MIN_ROWS_PER_LOOKUP,
            )?
        } else if row_counts.is_none() || conditions.iter().any(|it| matches!(it, Expr::InKeys(..)))
        {
            self.choose_access_path(table, columns, conditions, /* max_lookups */ u64::MAX)?
        } else {
            AccessPath::FullScan
        };
        let label = || {
            let method = match &access {
                AccessPath::FullScan => "Seq Scan".into(),
                AccessPath::Index { index: pos, .. }
                | AccessPath::BatchedIndexLookup { index: pos, .. } => {
                    format!("Index Scan using {}", table.indexes[*pos].name)
                }
            };
            let mut sharding = table.describe_sharding();
            if let Some(it) = &table.time_partitions {
                sharding = format!(
                    "{sharding}, {}",
                    it.describe(&it.prune(&columns[it.column], conditions))
                );
            }
            format!("{method} on {} (rows={estimated_rows}), sharded by {sharding}", table.name)
        };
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

    pub(super) fn scan_role(&self, columns: &[ColumnId]) -> ScanRole {
        if self.locked_scans.contains(&columns[0]) { ScanRole::Locked } else { ScanRole::Unlocked }
    }

    pub(super) fn has_equality_bounds(&self, column: ColumnId, conditions: &[PlanExpr]) -> bool {
        let scanned_columns = &[];
        conditions.iter().any(|it| match it {
            Expr::InKeys(operands, _) => operands.contains(&Expr::Column(column)),
            _ => matches!(self.bounds(column, scanned_columns, it), Some(Bounds::Equal(_))),
        })
    }

    fn choose_access_path(
        &mut self,
        table: &Table,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        max_lookups: u64,
    ) -> SqlResult<AccessPath> {
        let (mut best_score, mut best_index, mut best_ranges) = (0, 0, Vec::new());
        for (pos, index) in
            table.indexes.iter().enumerate().filter(|(_, it)| it.key_exprs.is_empty())
        {
            let (score, ranges) = self.index_ranges(index, columns, conditions, max_lookups);
            // A partial index is selective even without key bounds.
            let score = score + u32::from(index.predicate.is_some());
            if score > best_score && implies_index_predicate(index, columns, conditions) {
                (best_score, best_index, best_ranges) = (score, pos, ranges);
            }
        }
        if best_score == 0 {
            return Ok(AccessPath::FullScan);
        }
        let mut compiled = Vec::with_capacity(best_ranges.len());
        for (equality_prefix, low, high) in best_ranges {
            let mut compile = |exprs: &[PlanExpr]| -> SqlResult<Vec<PhysicalExpr>> {
                // Bounds are constant during the scan: they read no input row and move no data.
                let (input_columns, mut exchanges) = (&[], Vec::new());
                self.compile_exprs(exprs, input_columns, self.in_shard_subquery, &mut exchanges)
            };
            compiled.push(IndexRange {
                prefix: compile(&equality_prefix)?,
                low: compile(&low)?,
                high: compile(&high)?,
            });
        }
        Ok(AccessPath::Index { index: best_index, ranges: compiled })
    }

    /// Returns a score (0 is useless) and the ranges to scan.
    fn index_ranges(
        &self,
        index: &Index,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        max_lookups: u64,
    ) -> (u32, Vec<KeyRange>) {
        let key: Vec<ColumnId> = index.columns.iter().map(|it| columns[*it]).collect();
        let mut equality_prefix = Vec::new();
        for (pos, column) in key.iter().enumerate() {
            let column_bounds =
                conditions.iter().filter_map(|it| self.bounds(*column, columns, it));
            let (mut lower_bound, mut upper_bound) = (Vec::new(), Vec::new());
            let mut values: Option<Vec<PlanExpr>> = None;
            for bounds in column_bounds {
                match bounds {
                    Bounds::Equal(list) => {
                        values = values.filter(|it| it.len() < list.len()).or(Some(list));
                    }
                    Bounds::Between { low, high } => {
                        lower_bound = if low.is_empty() { lower_bound } else { low };
                        upper_bound = if high.is_empty() { upper_bound } else { high };
                    }
                }
            }
            let prefix_score = EQUALITY_SCORE * pos as u32;
            let listed = |it| listed_prefixes(&key[pos..], it, max_lookups);
            if values.as_ref().is_none_or(|it| it.len() > 1)
                && let Some((width, keys)) = conditions.iter().find_map(listed)
            {
                let ranges = keys.keys().map(|key| {
                    point_range(&equality_prefix, key.iter().cloned().map(Expr::Literal))
                });
                return (prefix_score + IN_LIST_SCORE * width as u32, ranges.collect());
            }
            match values {
                Some(mut list) if list.len() == 1 => equality_prefix.append(&mut list),
                Some(list) => {
                    let ranges = list.into_iter().map(|it| point_range(&equality_prefix, [it]));
                    return (prefix_score + IN_LIST_SCORE, ranges.collect());
                }
                None if lower_bound.is_empty() && upper_bound.is_empty() => {
                    return (prefix_score, vec![(equality_prefix, Vec::new(), Vec::new())]);
                }
                None => {
                    let score = prefix_score
                        + u32::from(!lower_bound.is_empty())
                        + u32::from(!upper_bound.is_empty());
                    return (score, vec![(equality_prefix, lower_bound, upper_bound)]);
                }
            }
        }
        // Every key column is fixed. A unique index then yields at most one row, so it wins ties.
        (
            EQUALITY_SCORE * index.columns.len() as u32 + u32::from(index.unique),
            vec![(equality_prefix, Vec::new(), Vec::new())],
        )
    }

    /// Bounds on `column` that can be evaluated before the scan starts, and so refer to none of the
    /// scanned `columns`. Strict comparisons count as inclusive; the caller's filter corrects that.
    fn bounds(
        &self,
        column: ColumnId,
        columns: &[ColumnId],
        condition: &PlanExpr,
    ) -> Option<Bounds> {
        let is_column = |expr: &PlanExpr| *expr == Expr::Column(column);
        // Outer references are available only if the subquery runs on the shard.
        let is_constant = |expr: &PlanExpr| match expr {
            Expr::Literal(_) => true,
            Expr::Column(id) => {
                self.in_shard_subquery && !columns.contains(id) && self.is_outer(*id)
            }
            _ => false,
        };
        match condition {
            Expr::Compare(op, operands) => {
                let (left, right) = &**operands;
                let (op, value) = if is_column(left) && is_constant(right) {
                    (*op, right)
                } else if is_column(right) && is_constant(left) {
                    (op.commuted(), left)
                } else {
                    return None;
                };
                let value = vec![value.clone()];
                match op {
                    Comparison::Equal => Some(Bounds::Equal(value)),
                    Comparison::NotEqual => None,
                    Comparison::Less | Comparison::LessEqual => {
                        Some(Bounds::Between { low: Vec::new(), high: value })
                    }
                    _ => Some(Bounds::Between { low: value, high: Vec::new() }),
                }
            }
            // The operands are (tested value, low, high).
            Expr::Between { operands, negated: false }
                if is_column(&operands.0)
                    && is_constant(&operands.1)
                    && is_constant(&operands.2) =>
            {
                Some(Bounds::Between {
                    low: vec![operands.1.clone()],
                    high: vec![operands.2.clone()],
                })
            }
            Expr::In { operand, list, negated: false }
                if is_column(operand) && list.iter().all(is_constant) =>
            {
                // A value that is listed twice is looked up once.
                let mut unique: Vec<PlanExpr> = Vec::with_capacity(list.len());
                for value in list {
                    if list.len() > MAX_NON_LITERAL_IN_LIST && value.literal().is_none() {
                        return None;
                    }
                    if !unique.contains(value) {
                        unique.push(value.clone());
                    }
                }
                Some(Bounds::Equal(unique))
            }
            _ => None,
        }
    }

    fn is_outer(&self, id: ColumnId) -> bool {
        self.outer_scopes.iter().any(|scope| scope.columns.contains(&id))
    }

    pub(super) fn required_columns<'e>(
        needed: &ColumnSet,
        exprs: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> ColumnSet {
        let mut required = needed.clone();
        exprs.into_iter().for_each(|it| required.add_expr(it));
        required
    }
}
