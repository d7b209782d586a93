//! Estimates how many rows satisfy a filter, which guides the order and the strategy of joins.
//!
//! A condition's *selectivity* is the fraction of rows that it keeps. It comes from the column's
//! distribution if the table has been analyzed, and otherwise from a fixed guess for each kind of
//! condition. Conditions on different columns count as independent, so their fractions multiply.
//!
//! Two bounds on one column are not independent. If 30% of the rows have `x < 10` and 40% have
//! `x < 20`, then `x >= 10 AND x < 20` keeps the 10% between, and not 70% of 40%. Inequalities are
//! therefore turned into ranges of quantiles, which are intersected first.

use super::Planner;
use super::cost::{DEFAULT_ROWS_PER_VALUE, INEQUALITY_REDUCTION};
use crate::plan::{ColumnComparison, ColumnId, Expr, PlanExpr};
use crate::statistics::{Distribution, row_count};
use alloc::collections::BTreeMap;
use core::ops::Range;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// Without a distribution, BETWEEN and LIKE are assumed to keep one row in this many.
const RANGE_REDUCTION: u64 = 4;
/// A condition of any kind without a guess of its own keeps one row in this many.
const DEFAULT_REDUCTION: u64 = 2;

/// The part of a sorted column that an inequality selects, in fractions of the table.
struct QuantileRange {
    column: ColumnId,
    quantiles: Range<f64>,
}

/// Rounds to the nearest count, but never concludes that no row is left.
fn scale(rows: u64, fraction: f64) -> u64 {
    ((rows as f64 * fraction + 0.5) as u64).max(1).min(rows)
}

impl Planner<'_> {
    /// Estimates how many of `rows` rows satisfy all `conditions`.
    pub(super) fn estimate_filtered_rows<'e>(
        &self,
        mut rows: u64,
        conditions: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> u64 {
        let mut ranges: BTreeMap<ColumnId, Range<f64>> = BTreeMap::new();
        for condition in conditions {
            if let Some(QuantileRange { column, quantiles }) = self.quantile_range(condition) {
                let range = ranges.entry(column).or_insert(0.0..1.0);
                *range = range.start.max(quantiles.start)..range.end.min(quantiles.end);
            } else if let Some(fraction) = self.analyzed_selectivity(condition) {
                rows = scale(rows, fraction);
            } else {
                rows = self.guess_filtered_rows(rows, condition);
            }
        }
        ranges.values().fold(rows, |rows, range| scale(rows, range.end - range.start))
    }

    /// `None` unless the column belongs to a table that has been analyzed.
    pub(super) fn distribution(&self, id: ColumnId) -> Option<&Distribution> {
        let source = self.column_info.get(id as usize)?.source.as_ref()?;
        self.statistics.get(&source.table.name)?.distribution(source.position)
    }

    /// `None` unless `condition` bounds an analyzed column by literals.
    fn quantile_range(&self, condition: &PlanExpr) -> Option<QuantileRange> {
        if let Expr::Between { operands, negated: false } = condition
            && let (Expr::Column(column), Expr::Literal(low), Expr::Literal(high)) = &**operands
        {
            let distribution = self.distribution(*column)?;
            let start = distribution.fraction_below(low, /* inclusive */ false);
            let end = distribution.fraction_below(high, /* inclusive */ true);
            return Some(QuantileRange { column: *column, quantiles: start..end });
        }
        let ColumnComparison { column, op, value } = condition.as_column_comparison()?;
        let distribution = self.distribution(*column)?;
        // `x <= v` ends, and `x > v` starts, just after the rows that equal `v`.
        let inclusive = matches!(op, Comparison::LessEqual | Comparison::Greater);
        let below = distribution.fraction_below(value, inclusive);
        let quantiles = match op {
            Comparison::Equal | Comparison::NotEqual => return None,
            Comparison::Less | Comparison::LessEqual => 0.0..below,
            _ => below..1.0 - distribution.null_fraction,
        };
        Some(QuantileRange { column: *column, quantiles })
    }

    /// The selectivity of a test for NULL or for listed values; `None` for other conditions, or if
    /// the column has not been analyzed.
    fn analyzed_selectivity(&self, condition: &PlanExpr) -> Option<f64> {
        let column = |expr: &PlanExpr| if let Expr::Column(id) = expr { Some(*id) } else { None };
        let equal_to = |id, value: &Value| self.fraction_in_list(id, [Some(value)]);
        // NULL satisfies neither a comparison nor its negation.
        let complement =
            |id, fraction: f64| Some(1.0 - self.distribution(id)?.null_fraction - fraction);
        match condition {
            Expr::Column(id) => equal_to(*id, &Value::Boolean(true)),
            Expr::Not(operand) => equal_to(column(operand)?, &Value::Boolean(false)),
            Expr::IsNull { operand, negated } => {
                let nulls = self.distribution(column(operand)?)?.null_fraction;
                Some(if *negated { 1.0 - nulls } else { nulls })
            }
            Expr::In { operand, list, negated } => {
                let id = column(operand)?;
                let listed = self.fraction_in_list(id, list.iter().map(Expr::literal))?;
                if *negated { complement(id, listed) } else { Some(listed) }
            }
            Expr::InKeys(operands, keys) if operands.len() == 1 => {
                self.fraction_in_list(column(&operands[0])?, keys.keys().map(<[_]>::first))
            }
            _ => {
                let ColumnComparison { column: id, op, value } =
                    condition.as_column_comparison()?;
                match op {
                    Comparison::Equal => equal_to(*id, value),
                    Comparison::NotEqual => complement(*id, equal_to(*id, value)?),
                    _ => None,
                }
            }
        }
    }

    /// The fraction of rows that hold one of `values`. An item of `None` is not a literal, and
    /// makes the result unknown.
    fn fraction_in_list<'v>(
        &self,
        id: ColumnId,
        values: impl IntoIterator<Item = Option<&'v Value>>,
    ) -> Option<f64> {
        let distribution = self.distribution(id)?;
        // An analyzed column belongs to a table, so the number of input rows is not used.
        let distinct_count = self.estimate_distinct(id, /* input_rows */ 1);
        values
            .into_iter()
            .map(|value| Some(distribution.fraction_equal(value?, distinct_count)))
            .sum()
    }

    /// Without a distribution, selectivities follow System R (Selinger et al., 1979): one over the
    /// number of distinct values for an equality, or 1/10 if that is unknown, 1/3 for an inequality
    /// and 1/4 for BETWEEN.
    fn guess_filtered_rows(&self, rows: u64, condition: &PlanExpr) -> u64 {
        let rows_per_value = |rows: u64, operand: &PlanExpr| match operand {
            Expr::Column(id) => rows / self.estimate_distinct(*id, rows),
            _ => rows / DEFAULT_ROWS_PER_VALUE,
        };
        let remaining = match condition {
            Expr::Literal(_) => rows,
            // Use the left operand if it is a column, and otherwise the right one.
            Expr::Compare(Comparison::Equal, operands) => match &**operands {
                (operand @ Expr::Column(_), _) | (_, operand) => rows_per_value(rows, operand),
            },
            Expr::Compare(Comparison::NotEqual, _) | Expr::IsNull { negated: true, .. } => rows,
            Expr::Compare(..) => rows / INEQUALITY_REDUCTION,
            Expr::Between { negated: false, .. } | Expr::Like(..) => rows / RANGE_REDUCTION,
            Expr::In { list, negated: false, .. } => {
                (rows / DEFAULT_ROWS_PER_VALUE).saturating_mul(list.len() as u64)
            }
            Expr::InKeys(operands, keys) => {
                // The key's columns count as independent, so each divides the rows in turn.
                let rows_per_key = operands.iter().fold(rows, rows_per_value).max(1);
                rows_per_key.saturating_mul(keys.len() as u64)
            }
            Expr::IsNull { .. } => rows / DEFAULT_ROWS_PER_VALUE,
            Expr::And(terms) => self.estimate_filtered_rows(rows, terms),
            Expr::Or(terms) => {
                let counts = terms.iter().map(|term| self.estimate_filtered_rows(rows, [term]));
                counts.fold(0, u64::saturating_add)
            }
            _ => rows / DEFAULT_REDUCTION,
        };
        remaining.max(1).min(rows)
    }

    /// Estimates the number of distinct values of a column, and at least 1. A computed column is
    /// assumed to differ in each of its `input_rows`.
    pub(super) fn estimate_distinct(&self, id: ColumnId, input_rows: u64) -> u64 {
        let source = self.column_info.get(id as usize).and_then(|info| info.source.as_ref());
        let Some(source) = source else { return input_rows.max(1) };
        let total_rows = row_count(self.row_counts, &source.table);
        if source.table.is_unique_column(source.position) {
            return total_rows.max(1);
        }
        let statistics = self.statistics.get(&source.table.name);
        let sketched = statistics.and_then(|statistics| statistics.distinct_count(source.position));
        sketched.unwrap_or(total_rows / DEFAULT_ROWS_PER_VALUE).min(total_rows).max(1)
    }
}
