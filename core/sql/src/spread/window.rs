//! Window functions run on shards if no partition spans two, otherwise at the gateway.

use super::{Placed, Planner};
use crate::plan::{Expr, Ids, Plan, WindowCall};
use crate::problem::Outcome;
use crate::step::{Call, Step, Window};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Planner<'_> {
    pub(super) fn window(
        &mut self,
        plan: &Plan,
        input: &Plan,
        calls: &[WindowCall],
        needed: &Ids,
    ) -> Outcome<Placed> {
        let wanted = Self::wanted(needed, calls.iter().flat_map(WindowCall::exprs));
        let mut placed = self.place(input, &wanted)?;
        let is_apart = calls
            .iter()
            .all(|call| placed.is_apart(&|id| call.partition.contains(&Expr::Column(id))));
        let is_known =
            calls.iter().flat_map(WindowCall::exprs).all(|it| self.is_known(it, &placed));
        if !placed.is_whole() && !is_apart || !is_known {
            placed = self.gather(placed, &wanted);
        }
        let mut windows = Vec::with_capacity(calls.len());
        for call in calls {
            let mut given = Vec::with_capacity(call.given.len());
            for expr in &call.given {
                given.push(self.code_at(expr, &mut placed)?);
            }
            let mut partition = Vec::with_capacity(call.partition.len());
            for expr in &call.partition {
                partition.push(self.code_at(expr, &mut placed)?);
            }
            let mut order = Vec::with_capacity(call.order.len());
            for (expr, descending, nulls_first) in &call.order {
                order.push((self.code_at(expr, &mut placed)?, *descending, *nulls_first));
            }
            let filter = call.filter.as_ref();
            let filter = filter.map(|it| self.code_at(it, &mut placed)).transpose()?;
            let aggregate = call.aggregate.map(|(function, distinct)| Call {
                function,
                argument: given.first().cloned(),
                separator: given.get(1).cloned(),
                distinct,
                filter,
            });
            windows.push(Window {
                function: call.function,
                given,
                call: aggregate,
                partition,
                order,
                frame: call.frame.clone(),
            });
        }
        let added = plan.columns.len() - input.columns.len();
        placed.columns.extend(&plan.columns[plan.columns.len() - added..]);
        let where_ = if is_apart { " on each shard: no partition lies on two" } else { "" };
        let below = core::mem::take(&mut placed.note);
        placed.note = self.note(|| format!("window functions{where_}"), vec![below]);
        placed.step = Step::Window(placed.step.into(), windows);
        Ok(placed)
    }
}
