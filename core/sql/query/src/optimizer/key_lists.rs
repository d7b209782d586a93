//! Turns long IN lists and lists of composite keys into `Expr::InKeys`, a hash set lookup.
//!
//! A foreign key check, for example, may ask for `(a, b) IN ((1, 2), (3, 4), …)` with thousands of
//! keys. The binder expands that into an OR of ANDs, which would compare each row with every key.
//! As a hash set, the list costs one lookup per row, and the planner can read the keys from it.

use super::disjunctions::conjuncts;
use crate::executor::KeyInterner;
use crate::plan::{ColumnComparison, ColumnId, Expr, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_value::Value;
use shardlab_sql_value::operator::Comparison;

/// Shorter lists of single values are searched sequentially.
pub(crate) const MAX_UNHASHED_KEYS: usize = 32;

/// An `InKeys` condition that accepts the same rows as `condition`; `None` if `condition` is not a
/// list of literal keys, or is too short to gain from hashing.
///
/// The result may exchange false and NULL, as in `5 IN (…, NULL)`. It is therefore valid only where
/// both reject the row, such as in a filter, and not under NOT or in a select list.
pub(super) fn as_key_list(condition: &PlanExpr) -> Option<PlanExpr> {
    match condition {
        Expr::In { operand, list, negated } if list.len() > MAX_UNHASHED_KEYS => {
            let mut keys = KeyInterner::default();
            for item in list {
                match item.literal()? {
                    // `x NOT IN (…, NULL)` is never true, and in IN, a NULL item matches no row.
                    Value::Null if *negated => return Some(Expr::Literal(Value::Null)),
                    Value::Null => {}
                    value => {
                        keys.intern(core::slice::from_ref(value));
                    }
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
    let columns = equated_key(branches.first()?)?.columns;
    if columns.len() == 1 && branches.len() <= MAX_UNHASHED_KEYS {
        return None;
    }
    let mut keys = KeyInterner::default();
    for branch in branches {
        let key = equated_key(branch).filter(|key| key.columns == columns)?;
        if !key.values.iter().any(Value::is_null) {
            keys.intern(&key.values);
        }
    }
    Some(Expr::InKeys(columns.into_iter().map(Expr::Column).collect(), keys.into()))
}

/// The columns and values of a condition such as `a = 1 AND b = 2`.
#[derive(Default)]
struct EquatedKey {
    columns: Vec<ColumnId>,
    values: Vec<Value>,
}

/// `None` unless every term of `branch` equates a column with a literal.
fn equated_key(branch: &PlanExpr) -> Option<EquatedKey> {
    let mut key = EquatedKey::default();
    for term in conjuncts(branch) {
        let ColumnComparison { column, op, value } = term.as_column_comparison()?;
        if op != Comparison::Equal {
            return None;
        }
        key.columns.push(*column);
        key.values.push(value.clone());
    }
    Some(key)
}

/// The condition that `column` equals one of `values`.
pub(super) fn membership(column: ColumnId, values: &[PlanExpr]) -> PlanExpr {
    let column = Expr::Column(column);
    if let [value] = values {
        return Expr::Compare(Comparison::Equal, (column, value.clone()).into());
    }
    let condition = Expr::In { operand: column.into(), list: values.to_vec(), negated: false };
    as_key_list(&condition).unwrap_or(condition)
}
