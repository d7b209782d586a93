//! Constant propagation: `a.k = b.k AND b.k = 5` implies `a.k = 5`, which prunes the shards of both
//! tables.

use crate::operator::Comparison;
use crate::plan::{ColumnId, Expr, Ids, PlanExpr};
use crate::value::Value;
use alloc::vec::Vec;

pub(super) fn transitive(conditions: &mut Vec<PlanExpr>) {
    let (mut links, mut known) = (Vec::new(), Ids::default());
    let mut open: Vec<(ColumnId, Value)> = Vec::new();
    for condition in conditions.iter() {
        let Expr::Compare(Comparison::Equal, both) = condition else { continue };
        match &**both {
            (Expr::Column(one), Expr::Column(other)) => {
                links.extend([(*one, *other), (*other, *one)]);
            }
            // Two exact numbers may be equal to one double, and not to each other.
            (Expr::Column(id), Expr::Literal(value)) | (Expr::Literal(value), Expr::Column(id))
                if !matches!(value, Value::Real(_) | Value::Numeric(_)) =>
            {
                known.add(*id);
                open.push((*id, value.clone()));
            }
            _ => {}
        }
    }
    while let Some((id, value)) = open.pop() {
        for (one, other) in &links {
            if *one == id && !known.has(*other) {
                known.add(*other);
                open.push((*other, value.clone()));
                let both = (Expr::Column(*other), Expr::Literal(value.clone()));
                conditions.push(Expr::Compare(Comparison::Equal, both.into()));
            }
        }
    }
}
