//! Binds GROUP BY and validates references to ungrouped columns.

use super::Binder;
use crate::SqlState;
use crate::error::{Span, SqlError, SqlResult};
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, ColumnId, ColumnSet, Expr, ExprRewriter, LogicalOp,
    LogicalPlan, PlanExpr,
};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

/// Replaces each grouping expression with its output column.
struct GroupKeyRewriter<'k>(&'k [(PlanExpr, ColumnId)]);

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>> for GroupKeyRewriter<'_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        Ok(Expr::Column(*column))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        Ok(query.clone())
    }

    fn replace_subtree(&mut self, expr: &PlanExpr) -> Option<PlanExpr> {
        let (_, output_column) = self.0.iter().find(|(key, _)| key == expr)?;
        Some(Expr::Column(*output_column))
    }
}

impl Binder<'_> {
    /// Plans the aggregation and rewrites `outputs` in terms of its columns.
    pub(super) fn bind_group_by(
        &mut self,
        input: LogicalPlan,
        listed_keys: &[PlanExpr],
        aggregates: Vec<(AggregateCall, ColumnId)>,
        outputs: &mut [(PlanExpr, Span)],
    ) -> SqlResult<LogicalPlan> {
        let mut keys = Vec::new();
        for key in listed_keys {
            if !keys.contains(key) {
                keys.push(key.clone());
            }
        }
        let mut columns = Vec::with_capacity(keys.len() + aggregates.len());
        let mut computed_keys = Vec::new();
        for key in &keys {
            if let Expr::Column(id) = key {
                columns.push(*id);
            } else {
                let id = self.add_computed_column("key", key);
                columns.push(id);
                computed_keys.push((key.clone(), id));
            }
        }
        if !computed_keys.is_empty() {
            for (output, _) in &mut *outputs {
                *output = output.rewrite(&mut GroupKeyRewriter(&computed_keys))?;
            }
        }
        let mut available = ColumnSet::from_columns(&columns);
        let mut calls = Vec::with_capacity(aggregates.len());
        for (call, id) in aggregates {
            columns.push(id);
            calls.push(call);
        }
        let input_columns = ColumnSet::from_columns(&input.columns);
        for (output, span) in outputs.iter() {
            for id in ColumnSet::from_expr(output).iter().filter(|it| input_columns.contains(*it)) {
                if available.contains(id) {
                    continue;
                }
                if !self.dialect.is_sqlite() && !self.is_functionally_dependent(id, &keys) {
                    let name = &self.columns[id as usize].name;
                    let message = format!(
                        "column \"{name}\" must appear in the GROUP BY clause \
                     or be used in an aggregate function"
                    );
                    return Err(SqlError::at(SqlState::GroupingError, *span, message).hint(
                        "add the column to GROUP BY, or wrap it in an aggregate such as max()",
                    ));
                }
                // Take an ungrouped column from the group's first row.
                available.insert(id);
                columns.push(id);
                calls.push(AggregateCall::new(Aggregate::First, Expr::Column(id)));
            }
        }
        Ok(LogicalPlan {
            operation: LogicalOp::Aggregate(Aggregation { input, keys, calls }.into()),
            columns,
        })
    }

    /// Whether `keys` include the primary key of the column's table.
    pub(super) fn is_functionally_dependent(&self, id: ColumnId, keys: &[PlanExpr]) -> bool {
        let Some((table, _, first_column_id)) = &self.columns[id as usize].source else {
            return false;
        };
        // A table scan's columns have consecutive IDs, starting at `first_column_id`.
        let is_grouped = |i: &usize| keys.contains(&Expr::Column(first_column_id + *i as ColumnId));
        table.indexes.iter().any(|index| index.primary && index.columns.iter().all(is_grouped))
    }
}
