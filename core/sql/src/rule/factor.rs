//! What all branches of an OR have in common is a condition of its own: `(a AND b) OR (a AND c)` implies `a`.
//!
//! Without this a join whose key stands in each branch, as in TPC-H's query 19, would pair all rows with all.

use crate::plan::{Expr, PlanExpr};
use alloc::vec::Vec;

/// The first branch is compared with all others, so only so many of its terms are tried.
const TERMS: usize = 32;

fn terms(branch: &PlanExpr) -> &[PlanExpr] {
    if let Expr::All(terms) = branch { terms } else { core::slice::from_ref(branch) }
}

/// Whether a term cannot fail, so that it may be asked of rows that an earlier term would have kept from it.
fn is_safe(term: &PlanExpr) -> bool {
    let mut is_safe = matches!(term, Expr::Compare(..) | Expr::In(..) | Expr::Between(..));
    term.parts(&mut |it| is_safe &= matches!(it, Expr::Column(_) | Expr::Literal(_)));
    is_safe
}

/// Adds the terms that all branches of a condition have.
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
