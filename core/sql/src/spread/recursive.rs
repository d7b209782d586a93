//! Recursive CTEs, planned as a loop over stages.

use super::{Place, Placed, Planner, Ship, Stage, Work};
use crate::plan::{ColumnId, Ids, Operation, Plan, Recursive};
use crate::problem::{Outcome, Problem};
use crate::step::Step;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug)]
pub(super) struct Open {
    number: u32,
    /// Stage that holds the work table.
    stage: usize,
    rows: u64,
}

impl Planner<'_> {
    pub(super) fn recursive(&mut self, plan: &Plan, recursive: &Recursive) -> Outcome<Placed> {
        // The CTE is uncorrelated, so it is computed up front.
        let frames = core::mem::take(&mut self.frames);
        let was_inside = core::mem::replace(&mut self.inside, false);
        let mut base = self.whole(&recursive.base)?;
        if !recursive.all {
            base = self.once(base);
        }
        let (rows, first) = (base.rows, base.note);
        self.stages.push(Stage { work: Work::Compute(base.step), is_set: false });
        let from = self.stages.len() - 1;
        self.open.push(Open { number: recursive.number, stage: from, rows });
        let next = self.whole(&recursive.next)?;
        self.open.pop();
        let fixed = self.fixed(from);
        let Recursive { all, most, .. } = *recursive;
        let work = Work::Repeat { step: next.step, from, fixed, all, most };
        self.stages.push(Stage { work, is_set: false });
        self.frames = frames;
        self.inside = was_inside;
        let again = self
            .note(|| "and from each round's rows, until there are none:".into(), vec![next.note]);
        let note = self.note(|| "rows that follow from others".into(), vec![first, again]);
        Ok(self.of_stage(self.stages.len() - 1, &plan.columns, rows.saturating_mul(10), note))
    }

    pub(super) fn round(&mut self, plan: &Plan, number: u32) -> Outcome<Placed> {
        let Some(open) = self.open.iter().rev().find(|it| it.number == number).copied() else {
            return Err(Problem::new("the planner has lost a recursive query"));
        };
        let note = self.note(|| "the rows of the last round".into(), Vec::new());
        Ok(self.of_stage(open.stage, &plan.columns, open.rows, note))
    }

    fn of_stage(&self, stage: usize, columns: &[ColumnId], rows: u64, note: super::Note) -> Placed {
        // A subquery on a shard needs the rows broadcast.
        let (place, ships) = if self.inside {
            (Place::Free, vec![Ship { stage, split: None }])
        } else {
            (Place::Gateway, Vec::new())
        };
        Placed { step: Step::Given(stage), columns: columns.to_vec(), place, rows, ships, note }
    }

    fn whole(&mut self, plan: &Plan) -> Outcome<Placed> {
        let needed = Ids::of(&plan.columns);
        let placed = self.place(plan, &needed)?;
        Ok(self.gather(Self::aligned(placed, &plan.columns), &needed))
    }

    /// Remote stages after `from` that do not depend on it.
    fn fixed(&self, from: usize) -> Vec<usize> {
        let mut fixed = Vec::new();
        for (at, stage) in self.stages.iter().enumerate().skip(from + 1) {
            if let Work::Ask { ships, .. } = &stage.work
                && ships.iter().all(|it| it.stage < from || fixed.contains(&it.stage))
            {
                fixed.push(at);
            }
        }
        fixed
    }
}

/// Returns `None` unless `plan` is a recursive CTE, possibly under projections.
pub(super) fn capped(plan: &Plan, most: u64) -> Option<Plan> {
    let operation = match &plan.operation {
        Operation::Project(input, exprs) => {
            Operation::Project(capped(input, most)?.into(), exprs.clone())
        }
        Operation::Recursive(recursive) => {
            let most = recursive.most.map_or(most, |it| it.min(most));
            Operation::Recursive(Recursive { most: Some(most), ..(**recursive).clone() }.into())
        }
        _ => return None,
    };
    Some(Plan { operation, columns: plan.columns.clone() })
}
