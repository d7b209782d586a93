//! Conditions implied by an OR, without which a join on it would compare all pairs of rows.
//!
//! `(a AND b) OR (a AND c)` implies `a`, which may be a join key, as in TPC-H Q19.
//! `(x.a AND y.b) OR (x.c AND y.d)` implies `x.a OR x.c`, which filters `x` before the join.

use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;

/// Bounds the work: each conjunct of the first branch is compared with all branches.
const MAX_CONJUNCTS: usize = 32;

pub(super) fn conjuncts(branch: &PlanExpr) -> &[PlanExpr] {
    if let Expr::And(conjuncts) = branch { conjuncts } else { core::slice::from_ref(branch) }
}

/// Whether `term` only compares columns and literals, and so cannot raise an error. An extracted
/// term loses the rest of its branch, which may have guarded it, as in `b <> 0 AND a / b > 1`.
pub(super) fn is_plain_comparison(term: &PlanExpr) -> bool {
    let mut is_plain = matches!(
        term,
        Expr::Column(_)
            | Expr::Literal(_)
            | Expr::Compare(..)
            | Expr::In { .. }
            | Expr::InKeys(..)
            | Expr::Between { .. }
            | Expr::IsNull { .. }
            | Expr::Not(_)
            | Expr::And(_)
            | Expr::Or(_)
    );
    term.for_each_child(&mut |child| is_plain = is_plain && is_plain_comparison(child));
    is_plain
}

pub(super) fn reads_only(expr: &PlanExpr, columns: &[ColumnId]) -> bool {
    ColumnSet::from_expr(expr).iter().all(|id| columns.contains(&id))
}

/// The terms that all branches of an OR among `conditions` share.
pub(super) fn common_conjuncts(conditions: &[PlanExpr]) -> Vec<PlanExpr> {
    let mut common = Vec::new();
    for condition in conditions {
        let Expr::Or(branches) = condition else { continue };
        let candidates = branches.iter().take(1).flat_map(conjuncts).take(MAX_CONJUNCTS);
        for term in candidates.filter(|it| is_plain_comparison(it)) {
            if branches.iter().all(|it| conjuncts(it).contains(term)) && !conditions.contains(term)
            {
                common.push(term.clone());
            }
        }
    }
    common
}

/// A condition on `columns` alone that `condition` implies. Omits the terms in `known`.
pub(super) fn restrict_to(
    condition: &PlanExpr,
    columns: &[ColumnId],
    known: &[PlanExpr],
) -> Option<PlanExpr> {
    let restrict = |term| restrict_to(term, columns, known);
    match condition {
        Expr::Or(branches) => branches.iter().map(restrict).collect::<Option<_>>().map(Expr::Or),
        Expr::And(terms) => {
            let mut terms: Vec<PlanExpr> = terms.iter().filter_map(restrict).collect();
            if terms.len() < 2 { terms.pop() } else { Some(Expr::And(terms)) }
        }
        Expr::InKeys(operands, keys) => {
            let is_kept = |it: &PlanExpr| matches!(it, Expr::Column(id) if columns.contains(id));
            let (positions, kept): (Vec<usize>, Vec<PlanExpr>) =
                operands.iter().cloned().enumerate().filter(|(_, it)| is_kept(it)).unzip();
            (!kept.is_empty()).then(|| Expr::InKeys(kept, keys.project(&positions).into()))
        }
        term => (is_plain_comparison(term) && reads_only(term, columns) && !known.contains(term))
            .then(|| term.clone()),
    }
}
