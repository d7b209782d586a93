//! Constant propagation: `a.k = b.k AND b.k = 5` implies `a.k = 5`, which prunes the shards of both
//! tables.

use crate::operator::Comparison;
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use crate::value::Value;
use alloc::vec::Vec;

pub(super) fn propagate_constants(conditions: &mut Vec<PlanExpr>) {
    let (mut equalities, mut constant_columns) = (Vec::new(), ColumnSet::default());
    let mut worklist: Vec<(ColumnId, Value)> = Vec::new();
    for condition in conditions.iter() {
        let Expr::Compare(Comparison::Equal, operands) = condition else { continue };
        match &**operands {
            (Expr::Column(left), Expr::Column(right)) => {
                equalities.extend([(*left, *right), (*right, *left)]);
            }
            // Equality through an inexact type is not transitive: two different integers can
            // equal the same double.
            (Expr::Column(id), Expr::Literal(value)) | (Expr::Literal(value), Expr::Column(id))
                if !matches!(value, Value::Float4(_) | Value::Real(_) | Value::Numeric(_)) =>
            {
                constant_columns.insert(*id);
                worklist.push((*id, value.clone()));
            }
            _ => {}
        }
    }
    while let Some((id, value)) = worklist.pop() {
        for (left, right) in &equalities {
            if *left == id && !constant_columns.contains(*right) {
                constant_columns.insert(*right);
                worklist.push((*right, value.clone()));
                let operands = (Expr::Column(*right), Expr::Literal(value.clone()));
                conditions.push(Expr::Compare(Comparison::Equal, operands.into()));
            }
        }
    }
}
