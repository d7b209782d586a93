//! Derives simpler conditions from an OR.
//!
//! An OR that spans several tables can neither serve as a join key nor move below the join, so the
//! join would compare all pairs of rows. Two rules find weaker conditions that the OR implies.
//! `infer_filters` adds them to the plan, and keeps the OR itself.
//!
//! - A term that every branch has must hold: `(a AND b) OR (a AND c)` implies `a`, which may be a
//!   join key, as in TPC-H Q19.
//! - Dropping terms from a branch only weakens it: `(x.a AND y.b) OR (x.c AND y.d)` implies
//!   `x.a OR x.c`, which filters `x` before the join.

use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;

/// Bounds the work: each conjunct of the first branch is compared with all branches.
const MAX_CONJUNCTS: usize = 32;

/// The terms of an AND. Any other expression is its own single term.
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

/// Whether `expr` references no column outside `columns`.
pub(super) fn reads_only(expr: &PlanExpr, columns: &[ColumnId]) -> bool {
    ColumnSet::from_expr(expr).iter().all(|id| columns.contains(&id))
}

/// The terms that all branches of an OR among `conditions` share, except those that are already
/// conditions themselves.
pub(super) fn common_conjuncts(conditions: &[PlanExpr]) -> Vec<PlanExpr> {
    let mut common = Vec::new();
    for condition in conditions {
        let Expr::Or(branches) = condition else { continue };
        let Some(first_branch) = branches.first() else { continue };
        let candidates = conjuncts(first_branch).iter().take(MAX_CONJUNCTS);
        for term in candidates.filter(|term| is_plain_comparison(term)) {
            let is_shared = branches.iter().all(|branch| conjuncts(branch).contains(term));
            if is_shared && !conditions.contains(term) {
                common.push(term.clone());
            }
        }
    }
    common
}

/// A condition on `columns` alone that `condition` implies; `None` if none is found. Omits the
/// terms in `known`, which the caller applies anyway.
pub(super) fn restrict_to(
    condition: &PlanExpr,
    columns: &[ColumnId],
    known: &[PlanExpr],
) -> Option<PlanExpr> {
    let restrict = |term| restrict_to(term, columns, known);
    match condition {
        // If one branch says nothing about the columns, neither does the OR.
        Expr::Or(branches) => branches.iter().map(restrict).collect::<Option<_>>().map(Expr::Or),
        Expr::And(terms) => {
            let mut terms: Vec<PlanExpr> = terms.iter().filter_map(restrict).collect();
            if terms.len() < 2 { terms.pop() } else { Some(Expr::And(terms)) }
        }
        // `(x.a, y.b) IN ((1, 2), (3, 4))` implies `x.a IN (1, 3)`.
        Expr::InKeys(operands, keys) => {
            let is_kept = |position: &usize| match &operands[*position] {
                Expr::Column(id) => columns.contains(id),
                _ => false,
            };
            let positions: Vec<usize> = (0..operands.len()).filter(is_kept).collect();
            if positions.is_empty() {
                return None;
            }
            let kept = positions.iter().map(|position| operands[*position].clone()).collect();
            Some(Expr::InKeys(kept, keys.project(&positions).into()))
        }
        term => {
            let is_usable = is_plain_comparison(term) && reads_only(term, columns);
            (is_usable && !known.contains(term)).then(|| term.clone())
        }
    }
}
