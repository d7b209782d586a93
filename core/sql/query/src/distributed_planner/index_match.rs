//! Chooses the index through which a scan finds its rows, and the ranges of it to read.
//!
//! The conditions are matched against each index, column by column from the left. A column that is
//! fixed to one value extends the *equality prefix*. The first column that is not may still add a
//! list of values or a range, and ends the match. Each match earns a score, and the index with the
//! highest score is used.
//!
//! For example, with an index on `(a, b, c)`, the conditions `a = 1 AND b > 5 AND c = 2` scan the
//! entries with the prefix `[1]` from `b = 5` onwards. The scan may return too many rows, as it
//! does here, so the caller keeps all conditions as a filter.

use super::Planner;
use super::prune::operand_positions;
use crate::catalog::{Index, Table};
use crate::executor::{KeyInterner, PhysicalExpr};
use crate::optimizer::{MAX_UNHASHED_KEYS, compile_scalar};
use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::statistics::row_count;
use crate::storage::{AccessPath, IndexRange};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::operator::Comparison;

/// A longer IN list can use an index only if all its items are literals.
const MAX_NON_LITERAL_IN_LIST: usize = 64;
/// The highest-scoring index is used. Each key column fixed to one value adds this to the score;
/// a lower or upper bound on the next column adds 1.
const EQUALITY_SCORE: u32 = 4;
/// Index score of a key column restricted to a list of values.
const IN_LIST_SCORE: u32 = 3;
/// The rows of a correlated subquery are not prefetched if its table is more than this many times
/// as large as the outer table.
const MAX_PREFETCH_SIZE_RATIO: u64 = 16;

/// An [`IndexRange`] before its expressions are compiled.
#[derive(Default)]
struct KeyRange {
    /// The values of the columns that follow `IndexMatch::prefix`.
    values: Vec<PlanExpr>,
    low: Option<PlanExpr>,
    high: Option<PlanExpr>,
}

impl KeyRange {
    /// All entries in which `values` follow the equality prefix.
    fn equal_to(values: impl IntoIterator<Item = PlanExpr>) -> Self {
        Self { values: values.into_iter().collect(), ..Self::default() }
    }
}

/// The ranges of one index that cover a scan's conditions.
#[derive(Default)]
struct IndexMatch {
    /// Higher for narrower ranges; 0 if the conditions do not restrict the index at all.
    score: u32,
    /// The equality prefix. Each range gets its own copy only when it is compiled, and so charged.
    prefix: Vec<PlanExpr>,
    ranges: Vec<KeyRange>,
}

/// What one condition says about a column.
enum Bounds {
    /// The column equals one of these values.
    Equal(Vec<PlanExpr>),
    /// Inclusive bounds; `None` leaves that side open.
    Between { low: Option<PlanExpr>, high: Option<PlanExpr> },
}

/// What all conditions together say about a column.
#[derive(Default)]
struct CombinedBounds {
    /// The shortest list of values that the column must be in.
    values: Option<Vec<PlanExpr>>,
    low: Option<PlanExpr>,
    high: Option<PlanExpr>,
}

/// The values that a key list allows for some consecutive columns of an index.
struct ListedPrefixes {
    column_count: usize,
    prefixes: KeyInterner,
}

/// Whether the index has all rows that satisfy `conditions`. Always true unless it is partial.
pub(super) fn implies_index_predicate(
    index: &Index,
    columns: &[ColumnId],
    conditions: &[PlanExpr],
) -> bool {
    let Some(predicate) = &index.predicate else { return true };
    // A condition that does not compile, such as one with a subquery, simply proves nothing.
    let conjuncts =
        conditions.iter().filter_map(|condition| compile_scalar(condition, columns).ok());
    predicate.is_implied_by(&Expr::And(conjuncts.collect()))
}

/// If `condition` is a key list (`Expr::InKeys`), its values for as many leading columns of `key`
/// as possible. `None` if it covers none of them, or has too many keys to look up one by one.
fn listed_prefixes(
    key: &[ColumnId],
    condition: &PlanExpr,
    max_lookups: u64,
) -> Option<ListedPrefixes> {
    let Expr::InKeys(operands, keys) = condition else { return None };
    let positions = operand_positions(key, operands);
    // A short list is always worth looking up, even where the row estimate is low.
    let is_selective = keys.len() as u64 <= max_lookups.max(MAX_UNHASHED_KEYS as u64);
    (is_selective && !positions.is_empty()).then(|| ListedPrefixes {
        column_count: positions.len(),
        prefixes: keys.project(&positions),
    })
}

impl Planner<'_> {
    /// Whether some condition restricts `column` to a list of values.
    pub(super) fn has_equality_bounds(&self, column: ColumnId, conditions: &[PlanExpr]) -> bool {
        let scanned_columns = &[];
        conditions.iter().any(|condition| match condition {
            Expr::InKeys(operands, _) => operands.contains(&Expr::Column(column)),
            _ => matches!(self.bounds(column, scanned_columns, condition), Some(Bounds::Equal(_))),
        })
    }

    /// Chooses the index with the highest score, or a full scan if no index helps. A key list with
    /// more than `max_lookups` keys is not worth looking up.
    pub(super) fn choose_access_path(
        &mut self,
        table: &Table,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        max_lookups: u64,
    ) -> SqlResult<AccessPath> {
        let (mut best, mut best_index) = (IndexMatch::default(), 0);
        for (position, index) in table.indexes.iter().enumerate() {
            // Conditions are matched only against bare columns, not against indexed expressions.
            if index.is_stored_by_exprs() || !index.state.is_public() {
                continue;
            }
            let mut candidate = self.match_index(index, columns, conditions, max_lookups);
            // A partial index is selective even without key bounds.
            candidate.score += u32::from(index.predicate.is_some());
            if candidate.score > best.score && implies_index_predicate(index, columns, conditions) {
                best = candidate;
                best_index = position;
            }
        }
        if best.score == 0 {
            return Ok(AccessPath::FullScan);
        }
        let mut compiled = Vec::with_capacity(best.ranges.len());
        for KeyRange { values, low, high } in best.ranges {
            let mut compile = |exprs: &[PlanExpr]| -> SqlResult<Vec<PhysicalExpr>> {
                // Bounds are constant during the scan: they read no input row and move no data.
                let input_columns = &[];
                let mut exchanges = Vec::new();
                self.compile_exprs(exprs, input_columns, self.in_shard_subquery, &mut exchanges)
            };
            compiled.push(IndexRange {
                prefix: compile(&[&best.prefix[..], &values].concat())?,
                low: compile(low.as_slice())?,
                high: compile(high.as_slice())?,
            });
        }
        let prefetch_key = self.prefetch_key(table, &table.indexes[best_index], &best.prefix);
        Ok(AccessPath::Index { index: best_index, ranges: compiled, prefetch_key })
    }

    /// The columns of `index`, if `prefix` comes from an outer row and the executor may prefetch
    /// the rows for all outer rows at once (see `executor::prefetch`). Prefetching builds column
    /// vectors for all of `table`, which does not pay off if the outer table is much smaller.
    fn prefetch_key(
        &self,
        table: &Table,
        index: &Index,
        prefix: &[PlanExpr],
    ) -> Option<Vec<usize>> {
        let Expr::Column(outer_column) = prefix.first()? else { return None };
        let outer_table = &self.column_info.get(*outer_column as usize)?.source.as_ref()?.table;
        let max_rows = row_count(self.row_counts, outer_table) * MAX_PREFETCH_SIZE_RATIO;
        // The column vectors would also yield the rows that a partial index leaves out.
        (index.predicate.is_none() && row_count(self.row_counts, table) <= max_rows)
            .then(|| index.columns.clone())
    }

    /// The ranges of `index` that contain all rows satisfying `conditions`. `columns` are the IDs
    /// of all the table's columns.
    fn match_index(
        &self,
        index: &Index,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        max_lookups: u64,
    ) -> IndexMatch {
        let key: Vec<ColumnId> = index.columns.iter().map(|position| columns[*position]).collect();
        let mut prefix = Vec::new();
        for (position, column) in key.iter().enumerate() {
            let CombinedBounds { values, low, high } =
                self.combined_bounds(*column, columns, conditions);
            let prefix_score = EQUALITY_SCORE * position as u32;

            // A key list can cover several columns at once, so it beats anything but one value.
            let key_list = |condition| listed_prefixes(&key[position..], condition, max_lookups);
            let allows_several_values = values.as_ref().is_none_or(|values| values.len() > 1);
            if allows_several_values && let Some(listed) = conditions.iter().find_map(key_list) {
                let ranges = listed
                    .prefixes
                    .keys()
                    .map(|values| KeyRange::equal_to(values.iter().cloned().map(Expr::Literal)));
                let score = prefix_score + IN_LIST_SCORE * listed.column_count as u32;
                return IndexMatch { score, prefix, ranges: ranges.collect() };
            }
            match values {
                Some(mut values) if values.len() == 1 => prefix.append(&mut values),
                Some(values) => {
                    let ranges = values.into_iter().map(|value| KeyRange::equal_to([value]));
                    let score = prefix_score + IN_LIST_SCORE;
                    return IndexMatch { score, prefix, ranges: ranges.collect() };
                }
                None => {
                    let score = prefix_score + u32::from(low.is_some()) + u32::from(high.is_some());
                    return IndexMatch {
                        score,
                        prefix,
                        ranges: vec![KeyRange { values: Vec::new(), low, high }],
                    };
                }
            }
        }
        // Every key column is fixed. A unique index then yields at most one row, so it wins ties.
        let score = EQUALITY_SCORE * key.len() as u32 + u32::from(index.unique);
        IndexMatch { score, prefix, ranges: vec![KeyRange::default()] }
    }

    /// Of several bounds on one side, the last is kept. Any of them is correct, and bounds that are
    /// outer references cannot be compared at planning time.
    fn combined_bounds(
        &self,
        column: ColumnId,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
    ) -> CombinedBounds {
        let mut combined = CombinedBounds::default();
        for condition in conditions {
            match self.bounds(column, columns, condition) {
                Some(Bounds::Equal(list)) => {
                    let shorter = combined.values.filter(|values| values.len() < list.len());
                    combined.values = shorter.or(Some(list));
                }
                Some(Bounds::Between { low, high }) => {
                    combined.low = low.or(combined.low);
                    combined.high = high.or(combined.high);
                }
                None => {}
            }
        }
        combined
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
            Expr::Literal(_) | Expr::Parameter(_) => true,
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
                let value = value.clone();
                match op {
                    Comparison::Equal => Some(Bounds::Equal(vec![value])),
                    Comparison::NotEqual => None,
                    Comparison::Less | Comparison::LessEqual => {
                        Some(Bounds::Between { low: None, high: Some(value) })
                    }
                    Comparison::Greater | Comparison::GreaterEqual => {
                        Some(Bounds::Between { low: Some(value), high: None })
                    }
                }
            }
            Expr::Between { operands, negated: false } => {
                let (tested, low, high) = &**operands;
                (is_column(tested) && is_constant(low) && is_constant(high))
                    .then(|| Bounds::Between { low: Some(low.clone()), high: Some(high.clone()) })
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
}
