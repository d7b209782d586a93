//! Turns long IN lists and lists of composite keys into `Expr::InKeys`, a hash set lookup.

use super::disjunctions::conjuncts;
use crate::executor::KeyInterner;
use crate::plan::{ColumnId, Expr, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// Shorter lists of single values are searched sequentially.
pub(crate) const MAX_UNHASHED_KEYS: usize = 32;

/// An `InKeys` condition that accepts the same rows as `condition`.
pub(super) fn as_key_list(condition: &PlanExpr) -> Option<PlanExpr> {
    match condition {
        Expr::In { operand, list, negated } if list.len() > MAX_UNHASHED_KEYS => {
            let mut keys = KeyInterner::default();
            for item in list {
                match item.literal()? {
                    Value::Null if *negated => return Some(Expr::Literal(Value::Null)),
                    Value::Null => {}
                    value => _ = keys.intern(core::slice::from_ref(value)),
                }
            }
            let lookup = Expr::InKeys(vec![(**operand).clone()], keys.into());
            Some(if *negated { Expr::Not(lookup.into()) } else { lookup })
        }
        Expr::Or(branches) => from_disjunction(branches),
        _ => None,
    }
}

/// Matches `(a = 1 AND b = 2) OR (a = 3 AND b = 4)`, to which a row-value IN list expands.
fn from_disjunction(branches: &[PlanExpr]) -> Option<PlanExpr> {
    let (columns, _) = equated_key(branches.first()?)?;
    if columns.len() == 1 && branches.len() <= MAX_UNHASHED_KEYS {
        return None;
    }
    let mut keys = KeyInterner::default();
    for branch in branches {
        let (_, key) = equated_key(branch).filter(|(equated, _)| *equated == columns)?;
        if !key.iter().any(Value::is_null) {
            keys.intern(&key);
        }
    }
    Some(Expr::InKeys(columns.into_iter().map(Expr::Column).collect(), keys.into()))
}

fn equated_key(branch: &PlanExpr) -> Option<(Vec<ColumnId>, Vec<Value>)> {
    let equality = |term: &PlanExpr| match term.as_column_comparison()? {
        (column, Comparison::Equal, value) => Some((*column, value.clone())),
        _ => None,
    };
    conjuncts(branch).iter().map(equality).collect()
}

/// The condition that `column` equals one of `values`.
pub(super) fn membership(column: ColumnId, values: &[Value]) -> PlanExpr {
    let column = Expr::Column(column);
    if let [value] = values {
        return Expr::Compare(Comparison::Equal, (column, Expr::Literal(value.clone())).into());
    }
    let list = values.iter().cloned().map(Expr::Literal).collect();
    let condition = Expr::In { operand: column.into(), list, negated: false };
    as_key_list(&condition).unwrap_or(condition)
}
