//! Planning of LATERAL, DISTINCT ON and `generate_series`.

use super::{Place, Placed, Planner};
use crate::plan::{ColumnId, Expr, Ids, Lateral, Operation, Plan, PlanExpr, shown};
use crate::problem::{Outcome, Problem};
use crate::step::Step;
use crate::value::Value;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Planner<'_> {
    /// Runs on shards if all tables of the subquery are co-located with the outer row.
    pub(super) fn lateral(&mut self, lateral: &Lateral, needed: &Ids) -> Outcome<Placed> {
        let query: PlanExpr = Expr::Exists(Box::new(lateral.right.clone()));
        let wanted = Self::wanted(needed, [&query]);
        let mut placed = self.place(&lateral.left, &wanted)?;
        if !self.is_known(&query, &placed) {
            placed = self.gather(placed, &wanted);
        }
        let Expr::Exists(right) = self.code_at(&query, &mut placed)? else {
            return Err(Problem::new("the planner has lost a query for each row"));
        };
        let width = lateral.right.columns.len();
        placed.columns.extend(&lateral.right.columns);
        placed.rows = placed.rows.saturating_mul(4);
        let below = core::mem::take(&mut placed.note);
        placed.note = self.note(|| "each row with those of its query".into(), vec![below]);
        placed.step = Step::Lateral(placed.step.into(), right, width, lateral.outer);
        Ok(placed)
    }

    pub(super) fn first(
        &mut self,
        input: &Plan,
        keys: &[ColumnId],
        needed: &Ids,
    ) -> Outcome<Placed> {
        let mut wanted = needed.clone();
        keys.iter().for_each(|id| wanted.add(*id));
        let (input, order) = match &input.operation {
            Operation::Sort(inner, order) => (&**inner, &**order),
            _ => (input, &[][..]),
        };
        order.iter().for_each(|key| wanted.add(key.column));
        let mut placed = self.place(input, &wanted)?;
        let is_whole = placed.is_whole();
        for is_last in [false, true] {
            // The first pass deduplicates on each shard, to reduce traffic.
            if is_whole && !is_last {
                continue;
            }
            if !order.is_empty() {
                placed = self.sorted(placed, order, None)?;
            }
            let at = |id: &ColumnId| placed.columns.iter().position(|it| it == id);
            let Some(places) = keys.iter().map(at).collect::<Option<Vec<usize>>>() else {
                return Err(Problem::new("the planner has lost a column of DISTINCT ON"));
            };
            let below = core::mem::take(&mut placed.note);
            placed.note = self.note(|| "the first row of each kind".into(), vec![below]);
            placed.step = Step::First(placed.step.into(), places);
            if !is_last {
                placed = self.gather(placed, &wanted);
            }
        }
        Ok(placed)
    }

    pub(super) fn series(&mut self, plan: &Plan, parts: &[PlanExpr; 3]) -> Outcome<Placed> {
        let is_plain = parts.iter().all(|it| it.literal().is_some());
        let rows = match parts {
            [
                Expr::Literal(Value::Integer(from)),
                Expr::Literal(Value::Integer(to)),
                Expr::Literal(Value::Integer(by)),
            ] => from.abs_diff(*to) / by.unsigned_abs().max(1) + 1,
            _ => 100,
        };
        let text = || {
            let [from, to, _] = parts;
            format!("numbers from {} to {}", shown(from, self.known), shown(to, self.known))
        };
        let note = self.note(text, Vec::new());
        let mut ships = Vec::new();
        let codes = self.codes(parts, &[], self.inside, &mut ships)?;
        let place = if is_plain || self.inside { Place::Free } else { Place::Gateway };
        let (step, columns) = (Step::Series(codes), plan.columns.clone());
        Ok(Placed { step, columns, place, rows, ships, note })
    }
}
