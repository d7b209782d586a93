//! Estimates how many rows satisfy a filter. Different columns count as independent.

use super::Planner;
use super::cost::{DEFAULT_ROWS_PER_VALUE, INEQUALITY_REDUCTION};
use crate::plan::{ColumnId, Expr, PlanExpr};
use crate::statistics::{Distribution, row_count};
use alloc::collections::BTreeMap;
use core::ops::Range;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// Rounds to the nearest count, but never concludes that no row is left.
fn scale(rows: u64, fraction: f64) -> u64 {
    ((rows as f64 * fraction + 0.5) as u64).max(1).min(rows)
}

impl Planner<'_> {
    pub(super) fn estimate_filtered_rows<'e>(
        &self,
        mut rows: u64,
        conditions: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> u64 {
        // The bounds on one column are not independent: they select a single range.
        let mut ranges: BTreeMap<ColumnId, Range<f64>> = BTreeMap::new();
        for condition in conditions {
            if let Some((column, new)) = self.quantile_range(condition) {
                let range = ranges.entry(column).or_insert(0.0..1.0);
                *range = range.start.max(new.start)..range.end.min(new.end);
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
        let (table, column, _) = self.column_info.get(id as usize)?.source.as_ref()?;
        self.statistics.get(&table.name)?.distribution(*column)
    }

    /// The part of a sorted column that an inequality selects.
    fn quantile_range(&self, condition: &PlanExpr) -> Option<(ColumnId, Range<f64>)> {
        if let Expr::Between { operands, negated: false } = condition
            && let (Expr::Column(id), Expr::Literal(low), Expr::Literal(high)) = &**operands
        {
            let column = self.distribution(*id)?;
            let start = column.fraction_below(low, /* inclusive */ false);
            return Some((*id, start..column.fraction_below(high, /* inclusive */ true)));
        }
        let (id, op, value) = condition.as_column_comparison()?;
        let column = self.distribution(*id)?;
        let inclusive = matches!(op, Comparison::LessEqual | Comparison::Greater);
        let below = column.fraction_below(value, inclusive);
        match op {
            Comparison::Equal | Comparison::NotEqual => None,
            Comparison::Less | Comparison::LessEqual => Some((*id, 0.0..below)),
            _ => Some((*id, below..1.0 - column.null_fraction)),
        }
    }

    fn analyzed_selectivity(&self, condition: &PlanExpr) -> Option<f64> {
        let column = |expr: &PlanExpr| if let Expr::Column(id) = expr { Some(*id) } else { None };
        let boolean = |id, truth| self.list_selectivity(id, [Some(&Value::Boolean(truth))], false);
        match condition {
            Expr::Column(id) => boolean(*id, true),
            Expr::Not(operand) => boolean(column(operand)?, false),
            Expr::IsNull { operand, negated } => {
                let nulls = self.distribution(column(operand)?)?.null_fraction;
                Some(if *negated { 1.0 - nulls } else { nulls })
            }
            Expr::In { operand, list, negated } => {
                self.list_selectivity(column(operand)?, list.iter().map(Expr::literal), *negated)
            }
            Expr::InKeys(operands, keys) if operands.len() == 1 => {
                self.list_selectivity(column(&operands[0])?, keys.keys().map(<[_]>::first), false)
            }
            _ => match condition.as_column_comparison()? {
                (id, op @ (Comparison::Equal | Comparison::NotEqual), value) => {
                    self.list_selectivity(*id, [Some(value)], op == Comparison::NotEqual)
                }
                _ => None,
            },
        }
    }

    fn list_selectivity<'v>(
        &self,
        id: ColumnId,
        values: impl IntoIterator<Item = Option<&'v Value>>,
        negated: bool,
    ) -> Option<f64> {
        let (column, distinct_count) = (self.distribution(id)?, self.estimate_distinct(id, 1));
        let fractions =
            values.into_iter().map(|it| Some(column.fraction_equal(it?, distinct_count)));
        let listed = fractions.sum::<Option<f64>>()?;
        Some(if negated { 1.0 - column.null_fraction - listed } else { listed })
    }

    /// Without a distribution, selectivities follow System R (Selinger et al., 1979): 1/10 for
    /// equality (reusing `DEFAULT_ROWS_PER_VALUE`), 1/3 for an inequality and 1/4 for BETWEEN.
    fn guess_filtered_rows(&self, rows: u64, condition: &PlanExpr) -> u64 {
        let rows_per_value = |rows: u64, operand: &PlanExpr| match operand {
            Expr::Column(id) => rows / self.estimate_distinct(*id, rows),
            _ => rows / DEFAULT_ROWS_PER_VALUE,
        };
        let remaining = match condition {
            Expr::Literal(_) => rows,
            Expr::Compare(Comparison::Equal, operands) => match &**operands {
                (operand @ Expr::Column(_), _) | (_, operand) => rows_per_value(rows, operand),
            },
            Expr::Compare(Comparison::NotEqual, _) | Expr::IsNull { negated: true, .. } => rows,
            Expr::Compare(..) => rows / INEQUALITY_REDUCTION,
            Expr::Between { negated: false, .. } | Expr::Like(..) => rows / 4,
            Expr::In { list, negated: false, .. } => {
                (rows / DEFAULT_ROWS_PER_VALUE).saturating_mul(list.len() as u64)
            }
            Expr::InKeys(operands, keys) => {
                operands.iter().fold(rows, rows_per_value).max(1).saturating_mul(keys.len() as u64)
            }
            Expr::IsNull { .. } => rows / DEFAULT_ROWS_PER_VALUE,
            Expr::And(terms) => self.estimate_filtered_rows(rows, terms),
            Expr::Or(terms) => {
                let counts = terms.iter().map(|it| self.estimate_filtered_rows(rows, [it]));
                counts.fold(0, u64::saturating_add)
            }
            _ => rows / 2,
        };
        remaining.max(1).min(rows)
    }

    pub(super) fn estimate_distinct(&self, id: ColumnId, rows: u64) -> u64 {
        let source = self.column_info.get(id as usize).and_then(|it| it.source.as_ref());
        let Some((table, column, _)) = source else { return rows.max(1) };
        let total_rows = row_count(self.row_counts, table);
        if table.is_unique_column(*column) {
            return total_rows.max(1);
        }
        let sketched = self.statistics.get(&table.name).and_then(|it| it.distinct_count(*column));
        sketched.unwrap_or(total_rows / DEFAULT_ROWS_PER_VALUE).min(total_rows).max(1)
    }
}
