//! Plans GROUP BY, and checks references to ungrouped columns.
//!
//! The select list is bound before the grouping, in terms of the input's columns. But above the
//! `Aggregate` operator only the keys and the aggregates exist, so each key is then replaced with
//! its output column wherever it occurs. For example, in `SELECT (a + b) * 2 FROM t GROUP BY a + b`
//! the output becomes `key * 2`.
//!
//! An input column that remains after this is an error, unless all the rows of a group agree on it
//! because the keys include its table's primary key. SQLite allows it in any case.

use super::Binder;
use super::call_collector::CollectedCall;
use super::select::Output;
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, ChainStep, ColumnId, ColumnSet, ColumnSource, Expr,
    ExprRewriter, LogicalOp, LogicalPlan, PlanExpr,
};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A grouping key that is not simply an input column, and the column that holds its value.
struct ComputedKey {
    expr: PlanExpr,
    column: ColumnId,
}

/// Replaces each grouping expression with its output column.
struct GroupKeyRewriter<'k> {
    keys: &'k [ComputedKey],
}

impl ExprRewriter<ColumnId, Box<LogicalPlan>, ColumnId, Box<LogicalPlan>> for GroupKeyRewriter<'_> {
    fn column(&mut self, column: &ColumnId) -> SqlResult<PlanExpr> {
        Ok(Expr::Column(*column))
    }

    fn query(&mut self, query: &Box<LogicalPlan>) -> SqlResult<Box<LogicalPlan>> {
        Ok(query.clone())
    }

    fn replace_subtree(&mut self, expr: &PlanExpr) -> Option<PlanExpr> {
        let whole = self.keys.iter().find(|key| key.expr == *expr);
        whole.map(|key| Expr::Column(key.column)).or_else(|| self.replace_prefix(expr))
    }
}

impl GroupKeyRewriter<'_> {
    /// A chain is stored flat, so the key `a + b` is not a subtree of `a + b + c`, but a prefix.
    fn replace_prefix(&mut self, expr: &PlanExpr) -> Option<PlanExpr> {
        let Expr::Chain { first, rest } = expr else { return None };
        // For each key that is a proper prefix, its number of steps and its column.
        let prefixes = self.keys.iter().filter_map(|ComputedKey { expr: key, column }| {
            // Integer arithmetic is wrapped in a `Coerce`, which checks its range.
            let unchecked = if let Expr::Coerce(chain, _) = key { chain } else { key };
            let Expr::Chain { first: key_first, rest: key_rest } = unchecked else { return None };
            let is_prefix =
                key_first == first && key_rest.len() < rest.len() && rest.starts_with(key_rest);
            is_prefix.then_some((key_rest.len(), *column))
        });
        // The longest prefix wins.
        let (prefix_steps, key_column) = prefixes.max()?;
        let steps = rest[prefix_steps..]
            .iter()
            .map(|step| Some(ChainStep { op: step.op, operand: step.operand.rewrite(self).ok()? }));
        Some(Expr::Chain {
            first: Expr::Column(key_column).into(),
            rest: steps.collect::<Option<_>>()?,
        })
    }
}

/// Whether `expr` is a literal, possibly within a cast that gives it a type.
pub(super) fn is_constant(expr: &PlanExpr) -> bool {
    match expr {
        Expr::Cast(operand, _) | Expr::Convert(operand, _) => is_constant(operand),
        _ => expr.literal().is_some(),
    }
}

impl Binder<'_> {
    /// Plans the aggregation and rewrites `outputs` in terms of its columns. The first
    /// `target_count` outputs are the select list and its ORDER BY expressions. The rest come from
    /// HAVING and from the arguments of window and set-returning functions.
    pub(super) fn bind_group_by(
        &mut self,
        input: LogicalPlan,
        listed_keys: &[PlanExpr],
        aggregates: Vec<CollectedCall<AggregateCall>>,
        outputs: &mut [Output],
        target_count: usize,
    ) -> SqlResult<LogicalPlan> {
        let mut keys = Vec::new();
        for key in listed_keys {
            if !keys.contains(key) {
                keys.push(key.clone());
            }
        }

        let mut columns = self.assign_key_columns(&keys, outputs, target_count)?;
        let mut available = ColumnSet::from_columns(&columns);
        let mut calls = Vec::with_capacity(aggregates.len());
        for CollectedCall { call, column } in aggregates {
            columns.push(column);
            calls.push(call);
        }

        // Check the input columns that the outputs still refer to.
        let input_columns = ColumnSet::from_columns(&input.columns);
        for Output { expr, span } in outputs.iter() {
            for id in ColumnSet::from_expr(expr).iter().filter(|id| input_columns.contains(*id)) {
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

    /// Gives each key a column, makes `outputs` refer to it, and returns those columns.
    fn assign_key_columns(
        &mut self,
        keys: &[PlanExpr],
        outputs: &mut [Output],
        target_count: usize,
    ) -> SqlResult<Vec<ColumnId>> {
        let mut columns = Vec::with_capacity(keys.len());
        let mut computed_keys = Vec::new();
        for key in keys {
            if let Expr::Column(id) = key {
                columns.push(*id);
            } else {
                let id = self.add_computed_column("key", key);
                columns.push(id);
                // A constant key stands only for the item that it names. A grouping set that omits
                // the key must not turn an equal literal inside another expression into NULL.
                if !is_constant(key) {
                    computed_keys.push(ComputedKey { expr: key.clone(), column: id });
                } else if let Some(target) =
                    outputs[..target_count].iter_mut().find(|target| target.expr == *key)
                {
                    target.expr = Expr::Column(id);
                }
            }
        }
        if !computed_keys.is_empty() {
            for output in outputs {
                output.expr =
                    output.expr.rewrite(&mut GroupKeyRewriter { keys: &computed_keys })?;
            }
        }
        Ok(columns)
    }

    /// Whether `keys` include the primary key of the column's table, and that key still holds.
    pub(super) fn is_functionally_dependent(&self, id: ColumnId, keys: &[PlanExpr]) -> bool {
        let Some(ColumnSource { table, first_column_id, .. }) = &self.columns[id as usize].source
        else {
            return false;
        };
        // A table scan's columns have consecutive IDs, starting at `first_column_id`.
        let is_grouped = |position: &usize| {
            keys.contains(&Expr::Column(first_column_id + *position as ColumnId))
        };
        !self.grouping_set_columns.contains(id)
            && table.indexes.iter().any(|index| {
                index.primary && index.state.is_public() && index.columns.iter().all(is_grouped)
            })
    }
}
