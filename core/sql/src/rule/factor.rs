//! Extracts conjuncts common to all branches of an OR: `(a AND b) OR (a AND c)` implies `a`.
//!
//! Otherwise a join whose key is repeated in each branch, as in TPC-H Q19, would be a cross join.

use crate::plan::{Expr, PlanExpr};
use alloc::vec::Vec;

/// Bounds the work: each conjunct of the first branch is compared with all branches.
const TERMS: usize = 32;

fn terms(branch: &PlanExpr) -> &[PlanExpr] {
    if let Expr::All(terms) = branch { terms } else { core::slice::from_ref(branch) }
}

/// Only infallible terms may be evaluated ahead of the terms that guard them.
fn is_safe(term: &PlanExpr) -> bool {
    let mut is_safe = matches!(term, Expr::Compare(..) | Expr::In(..) | Expr::Between(..));
    term.parts(&mut |it| is_safe &= matches!(it, Expr::Column(_) | Expr::Literal(_)));
    is_safe
}

pub(super) fn factor(conditions: &mut Vec<PlanExpr>) {
    let mut common = Vec::new();
    for condition in conditions.iter() {
        let Expr::Any(branches) = condition else { continue };
        for term in branches.iter().take(1).flat_map(terms).take(TERMS).filter(|it| is_safe(it)) {
            if branches.iter().all(|it| terms(it).contains(term)) && !conditions.contains(term) {
                common.push(term.clone());
            }
        }
    }
    conditions.append(&mut common);
}
