//! Finds the outer joins that are inner joins in effect.
//!
//! An outer join *pads* a row that has no partner with NULLs, so its condition cannot filter the
//! side whose rows it keeps. But a later condition may discard every padded row anyway:
//!
//! ```text
//! SELECT * FROM users u LEFT JOIN orders o ON o.user_id = u.id WHERE o.user_id = $1
//! ```
//!
//! A comparison with NULL is never true, so only users with an order remain. The join is then
//! *reduced* to an inner join, through which the value reaches `users` too. Planners do the same;
//! PostgreSQL calls it `reduce_outer_joins`.
//!
//! The walk meets such a condition only after the join, so it notes the reduction, and the
//! statement is walked again. That repeats until no further join is reduced, because the condition
//! of a reduced join may discard the padded rows of an earlier one.

use super::classes::{EqualTerms, TermId};
use super::expression::operands;
use super::walker::{Result, Walker};
use alloc::{collections::BTreeSet, vec::Vec};
use core::mem::{replace, take};
use core::ops::Range;
use shardlab_sql_syntax::ast::{Expr, ExprKind, Join, JoinKind};
use shardlab_sql_value::operator::BinaryOp;

/// Common functions whose result is NULL if an argument is.
const STRICT_FUNCTIONS: [&str; 4] = ["abs", "length", "lower", "upper"];

/// Positions in `OuterJoins::padded`.
type Sides = BTreeSet<usize>;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Side {
    Left,
    Right,
}

/// Identifies one side of a join in every walk of the same syntax tree.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct JoinSide {
    /// The address of the join's node.
    join: usize,
    /// A view or a CTE is walked for each reference, and each may be filtered differently.
    references: Vec<usize>,
    side: Side,
}

/// A side of an outer join that is NULL in the padded rows.
struct PaddedSide {
    id: JoinSide,
    /// The terms that were made while the side was walked, which include all its columns.
    terms: Range<TermId>,
    /// The first access of either side. Only a condition that filters it is outside the join.
    join_start: usize,
    /// Whether the join is in a subquery that no filter can enter, such as one with a LIMIT.
    is_fenced: bool,
}

/// The state of one walk.
#[derive(Default)]
pub(super) struct OuterJoins {
    /// The addresses of the references to views and CTEs that are being expanded.
    pub references: Vec<usize>,
    /// The sides whose padded rows are discarded, as earlier walks have found.
    known: BTreeSet<JoinSide>,
    /// The further such sides that this walk has found.
    found: BTreeSet<JoinSide>,
    padded: Vec<PaddedSide>,
    /// The sides before this position are outside the current subquery, whose conditions a planner
    /// does not apply to them.
    first_reducible: usize,
}

impl OuterJoins {
    /// The state for a further walk, if this one has found reductions that it could not apply.
    pub(super) fn for_next_walk(&mut self) -> Option<Self> {
        if self.found.is_empty() {
            return None;
        }
        self.found.append(&mut self.known);
        Some(Self { known: take(&mut self.found), ..Self::default() })
    }

    /// The kind of a join after the reductions that earlier walks have found.
    pub(super) fn reduced_kind(&self, join: &Join) -> JoinKind {
        let is_reduced = |side| self.known.contains(&self.identify(join, side));
        match join.kind {
            JoinKind::Left if is_reduced(Side::Right) => JoinKind::Inner,
            JoinKind::Right if is_reduced(Side::Left) => JoinKind::Inner,
            JoinKind::Full if is_reduced(Side::Left) && is_reduced(Side::Right) => JoinKind::Inner,
            JoinKind::Full if is_reduced(Side::Left) => JoinKind::Left,
            JoinKind::Full if is_reduced(Side::Right) => JoinKind::Right,
            kind => kind,
        }
    }

    /// Notes that a join, whose first access is `join_start`, pads the `terms` of one side.
    pub(super) fn add_padded(
        &mut self,
        join: &Join,
        side: Side,
        terms: Range<TermId>,
        join_start: usize,
    ) {
        let id = self.identify(join, side);
        self.padded.push(PaddedSide { id, terms, join_start, is_fenced: false });
    }

    /// Keeps later conditions from reducing the joins that have padded `term` so far.
    pub(super) fn fence(&mut self, term: TermId) {
        for side in &mut self.padded {
            side.is_fenced |= side.terms.contains(&term);
        }
    }

    /// Whether a NULL in the term may come from a join, and not from the table.
    pub(super) fn is_padded(&self, term: TermId) -> bool {
        self.padded.iter().any(|side| side.terms.contains(&term))
    }

    pub(super) fn padded_count(&self) -> usize {
        self.padded.len()
    }

    fn identify(&self, join: &Join, side: Side) -> JoinSide {
        let join = core::ptr::from_ref(join).addr();
        JoinSide { join, references: self.references.clone(), side }
    }
}

impl Walker<'_> {
    /// Runs `walk` for a subquery that is not merged into its parent, and so cannot reduce the
    /// joins around it.
    pub(super) fn keeping_outer_joins<T>(&mut self, walk: impl FnOnce(&mut Self) -> T) -> T {
        let first = replace(&mut self.outer_joins.first_reducible, self.outer_joins.padded.len());
        let result = walk(self);
        self.outer_joins.first_reducible = first;
        result
    }

    /// Reduces the joins whose padded rows cannot satisfy `condition`.
    pub(super) fn reduce_joins_by_condition(&mut self, condition: &Expr) -> Result<()> {
        if self.outer_joins.padded.is_empty() {
            return Ok(());
        }
        let required = self.required_sides(condition, /* truth */ true)?;
        self.reduce_joins(&required);
        Ok(())
    }

    /// Reduces the joins that pad either term of an equality. An opaque one may hold for NULL.
    pub(super) fn reduce_joins_by_equality(&mut self, equality: EqualTerms) -> Result<()> {
        for term in [equality.left, equality.right].into_iter().filter(|_| !equality.is_opaque) {
            let required = self.sides_padding(term)?;
            self.reduce_joins(&required);
        }
        Ok(())
    }

    /// Reduces the joins of the `required` sides, if the current condition filters their results.
    fn reduce_joins(&mut self, required: &Sides) {
        let OuterJoins { padded, found, first_reducible, .. } = &mut self.outer_joins;
        let sides = required.range(*first_reducible..).map(|&position| &padded[position]);
        let reduced =
            sides.filter(|side| !side.is_fenced && side.join_start >= self.classes.first_filtered);
        found.extend(reduced.map(|side| side.id.clone()));
    }

    fn sides_padding(&mut self, term: TermId) -> Result<Sides> {
        self.charge(self.outer_joins.padded.len())?;
        let padded = &self.outer_joins.padded;
        Ok((0..padded.len()).filter(|&position| padded[position].terms.contains(&term)).collect())
    }

    /// The sides that cannot be padded in a row for which `condition` has the value `truth`.
    fn required_sides(&mut self, condition: &Expr, truth: bool) -> Result<Sides> {
        self.nested(|walker| match &condition.kind {
            ExprKind::And(terms) | ExprKind::Or(terms) => {
                let each = terms.iter().map(|term| walker.required_sides(term, truth));
                let each = each.collect::<Result<Vec<_>>>()?.into_iter();
                // A true AND and a false OR tell the value of every term. Otherwise, any one term
                // may decide, so a side is required only if all of them require it.
                let tells_every_term = matches!(condition.kind, ExprKind::And(_)) == truth;
                let combined = if tells_every_term {
                    each.reduce(|left, right| &left | &right)
                } else {
                    each.reduce(|left, right| &left & &right)
                };
                Ok(combined.unwrap_or_default())
            }
            ExprKind::Not(operand) => walker.required_sides(operand, !truth),
            ExprKind::IsNull { operand, negated } if *negated == truth => {
                walker.null_sources(operand)
            }
            _ => walker.null_sources(condition),
        })
    }

    /// The sides whose padding is certain to make `expr` NULL.
    fn null_sources(&mut self, expr: &Expr) -> Result<Sides> {
        let mut sides = Sides::new();
        let mut pending = Vec::from([expr]);
        while let Some(expr) = pending.pop() {
            self.charge(1)?;
            match &expr.kind {
                ExprKind::Column { table, name } => {
                    self.charge_lookups(1)?;
                    if let Some((_, term)) = self.lookup(table.as_ref(), &name.text) {
                        sides.extend(self.sides_padding(term)?);
                    }
                }
                // `||` ignores a NULL array.
                ExprKind::Chain(_, rest) if rest.iter().all(|link| link.op != BinaryOp::Concat) => {
                    pending.extend(operands(expr));
                }
                ExprKind::Cast(operand, _)
                | ExprKind::Negate(operand)
                | ExprKind::Between { operand, .. }
                | ExprKind::InList { operand, .. }
                | ExprKind::Like { text: operand, .. } => pending.push(operand),
                ExprKind::Call(call) if STRICT_FUNCTIONS.contains(&call.name.text.as_str()) => {
                    pending.extend(&call.arguments);
                }
                _ => {}
            }
        }
        Ok(sides)
    }
}
