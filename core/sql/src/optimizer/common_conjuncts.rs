//! Extracts conjuncts common to all branches of an OR: `(a AND b) OR (a AND c)` implies `a`.
//!
//! Otherwise a join whose key is repeated in each branch, as in TPC-H Q19, would be a cross join.

use crate::plan::{Expr, PlanExpr};
use alloc::vec::Vec;

/// Bounds the work: each conjunct of the first branch is compared with all branches.
const MAX_CONJUNCTS: usize = 32;

fn conjuncts(branch: &PlanExpr) -> &[PlanExpr] {
    if let Expr::And(conjuncts) = branch { conjuncts } else { core::slice::from_ref(branch) }
}

/// Whether `term` cannot raise an error. An extracted term is evaluated without the rest of its
/// branch, which may have guarded it, as in `b <> 0 AND a / b > 1`.
fn is_infallible(term: &PlanExpr) -> bool {
    let mut is_infallible =
        matches!(term, Expr::Compare(..) | Expr::In { .. } | Expr::Between { .. });
    term.for_each_child(&mut |child| {
        is_infallible &= matches!(child, Expr::Column(_) | Expr::Literal(_));
    });
    is_infallible
}

/// Appends the common conjuncts to `conditions`. The ORs themselves stay unchanged.
pub(super) fn append_common_conjuncts(conditions: &mut Vec<PlanExpr>) {
    let mut common = Vec::new();
    for condition in conditions.iter() {
        let Expr::Or(branches) = condition else { continue };
        for term in branches
            .iter()
            .take(1)
            .flat_map(conjuncts)
            .take(MAX_CONJUNCTS)
            .filter(|it| is_infallible(it))
        {
            if branches.iter().all(|it| conjuncts(it).contains(term)) && !conditions.contains(term)
            {
                common.push(term.clone());
            }
        }
    }
    conditions.append(&mut common);
}
