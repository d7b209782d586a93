//! Decorrelates EXISTS and NOT EXISTS into semi and anti joins: `SET semi_join = on`.
//!
//! Subquery keys are deduplicated, so the join repeats no row. An anti join is a left join that
//! keeps only unmatched rows.

use super::{Place, Placed, Planner};
use crate::operator::Comparison;
use crate::plan::{Expr, Ids, Operation, Plan, PlanExpr};
use crate::problem::Outcome;
use crate::step::{Keeps, Step};
use alloc::vec;
use alloc::vec::Vec;

/// A subquery correlated only through column equalities.
pub(super) struct Semi<'e> {
    /// The subquery without those equalities, projecting their columns.
    keys: Plan,
    on: Vec<&'e PlanExpr>,
    is_anti: bool,
}

impl<'e> Semi<'e> {
    pub(super) fn of(condition: &'e PlanExpr, outer: &Placed) -> Option<Self> {
        let (test, is_anti) =
            if let Expr::Not(it) = condition { (&**it, true) } else { (condition, false) };
        let Expr::Exists(query) = test else { return None };
        let query = if let Operation::Project(input, _) = &query.operation { input } else { query };
        let Operation::Filter(input, terms) = &query.operation else { return None };
        let (mut on, mut columns, mut rest) = (Vec::new(), Vec::new(), Vec::new());
        for term in terms {
            if !Ids::named(term).has_any(&outer.columns) {
                rest.push(term.clone());
                continue;
            }
            let Expr::Compare(Comparison::Equal, both) = term else { return None };
            let (Expr::Column(one), Expr::Column(other)) = &**both else { return None };
            columns.push(*input.columns.iter().find(|id| *id == one || *id == other)?);
            on.push(term);
        }
        let keys = Plan { operation: Operation::Filter(input.clone(), rest), columns };
        let is_free = !on.is_empty() && !Ids::of_plan(&keys).has_any(&outer.columns);
        is_free.then_some(Self { keys, on, is_anti })
    }
}

impl Planner<'_> {
    pub(super) fn semi(&mut self, left: Placed, semi: &Semi<'_>, wanted: &Ids) -> Outcome<Placed> {
        let (most, keys) = (left.rows, self.distinct(&semi.keys)?);
        let (keeps, text) = match semi.is_anti {
            true => (Keeps::Left, "anti join: the rows that found no key"),
            false => (Keeps::None, "semi join: the rows that found a key"),
        };
        let mut placed = self.join(left, keys, &semi.on, keeps, wanted, u64::MAX)?;
        if semi.is_anti {
            let lacks = Expr::IsNull(Expr::Column(semi.keys.columns[0]).into(), false);
            let code = self.code_at(&lacks, &mut placed)?;
            placed.step = Step::Filter(placed.step.into(), vec![code]);
        }
        let is_own = |id| !semi.keys.columns.contains(&id);
        if let Place::Shards(_, Some(by)) = &mut placed.place {
            by.keep(&is_own);
        }
        let mut own = placed.columns.clone();
        own.retain(|id| is_own(*id));
        placed.rows = placed.rows.min(most);
        placed.note = self.note(|| text.into(), vec![placed.note]);
        Ok(Self::aligned(placed, &own))
    }
}
