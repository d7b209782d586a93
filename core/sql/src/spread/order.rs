//! Greedy left-deep join ordering, starting from the smallest input.

use super::{Placed, Planner};
use crate::operator::Comparison;
use crate::plan::{Expr, Ids, Plan, PlanExpr};
use crate::problem::Outcome;
use crate::step::Keeps;
use alloc::vec::Vec;

struct Link<'e> {
    condition: &'e PlanExpr,
    about: u128,
    is_equality: bool,
}

impl Planner<'_> {
    pub(super) fn inner(
        &mut self,
        inputs: &[Plan],
        on: &[PlanExpr],
        needed: &Ids,
        most: u64,
    ) -> Outcome<Placed> {
        let sources = self.sources(inputs, &Self::wanted(needed, on))?;
        self.in_turn(sources, inputs, on, needed, most)
    }

    /// Pairs each planned input with its bit in `input_mask`.
    pub(super) fn sources(
        &mut self,
        inputs: &[Plan],
        wanted: &Ids,
    ) -> Outcome<Vec<(u128, Placed)>> {
        let mut sources = Vec::with_capacity(inputs.len());
        for (at, input) in inputs.iter().enumerate() {
            sources.push((1_u128 << at, self.place(input, wanted)?));
        }
        Ok(sources)
    }

    pub(super) fn in_turn(
        &mut self,
        mut sources: Vec<(u128, Placed)>,
        inputs: &[Plan],
        on: &[PlanExpr],
        needed: &Ids,
        most: u64,
    ) -> Outcome<Placed> {
        let wanted = Self::wanted(needed, on);
        let mut links: Vec<Link<'_>> = on.iter().map(|it| link(it, inputs)).collect();
        let smallest = (0..sources.len()).min_by_key(|at| sources[*at].1.rows).unwrap_or(0);
        let (mut joined, mut all) = sources.remove(smallest);
        while !sources.is_empty() {
            let next = self.next(&sources, joined, all.rows, &links);
            let (bit, source) = sources.remove(next);
            joined |= bit;
            let (ready, later): (Vec<_>, Vec<_>) =
                links.into_iter().partition(|it| it.about & !joined == 0 && it.about != 0);
            links = later;
            let conditions: Vec<&PlanExpr> = ready.iter().map(|it| it.condition).collect();
            // Keep the columns of pending predicates.
            let mut kept = needed.clone();
            links.iter().for_each(|it| kept.add_named(it.condition));
            let most = if sources.is_empty() { most } else { u64::MAX };
            all = self.join(all, source, &conditions, Keeps::None, &kept, most)?;
        }
        if links.is_empty() {
            return Ok(all);
        }
        self.filtered(all, links.iter().map(|it| it.condition).collect(), &wanted)
    }

    /// Prefers inputs connected by an equality, then the smallest estimated result.
    fn next(
        &self,
        sources: &[(u128, Placed)],
        joined: u128,
        rows: u64,
        links: &[Link<'_>],
    ) -> usize {
        let rank = |at: &usize| {
            let (bit, source) = &sources[*at];
            let linked = links.iter().filter(|it| {
                it.is_equality
                    && it.about & bit != 0
                    && it.about & joined != 0
                    && it.about & !(joined | bit) == 0
            });
            match linked.map(|link| self.matches(rows, source.rows, link.condition)).min() {
                Some(rows) => (false, rows),
                None => (true, rows.saturating_mul(source.rows)),
            }
        };
        (0..sources.len()).min_by_key(rank).unwrap_or(0)
    }

    pub(super) fn matches(&self, left: u64, right: u64, condition: &PlanExpr) -> u64 {
        let pairs = left.saturating_mul(right);
        let Expr::Compare(Comparison::Equal, both) = condition else { return pairs / 3 };
        let different = |expr: &PlanExpr, rows: u64| match expr {
            Expr::Column(id) => self.different(*id, rows),
            _ => (rows / 10).max(1),
        };
        pairs / different(&both.0, left).max(different(&both.1, right)).max(1)
    }
}

fn link<'e>(condition: &'e PlanExpr, inputs: &[Plan]) -> Link<'e> {
    let named = Ids::named(condition);
    let mut about = 0_u128;
    for (at, input) in inputs.iter().enumerate() {
        if named.has_any(&input.columns) {
            about |= 1 << at;
        }
    }
    let is_equality =
        matches!(condition, Expr::Compare(Comparison::Equal, _)) && about.count_ones() > 1;
    Link { condition, about, is_equality }
}

/// Splits an equi-join predicate into its left and right key.
pub(super) fn pair<'e>(
    condition: &'e PlanExpr,
    left: &Placed,
    right: &Placed,
) -> Option<(&'e PlanExpr, &'e PlanExpr)> {
    let Expr::Compare(Comparison::Equal, both) = condition else { return None };
    if crate::rule::has_query(condition) {
        return None;
    }
    let (one, other) = (Ids::named(&both.0), Ids::named(&both.1));
    let is_of = |ids: &Ids, side: &Placed, away: &Placed| {
        ids.has_any(&side.columns) && !ids.has_any(&away.columns)
    };
    if is_of(&one, left, right) && is_of(&other, right, left) {
        Some((&both.0, &both.1))
    } else if is_of(&one, right, left) && is_of(&other, left, right) {
        Some((&both.1, &both.0))
    } else {
        None
    }
}
