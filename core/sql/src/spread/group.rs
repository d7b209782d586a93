//! Distributed aggregation: shard-local if the keys cover the shard key, otherwise partial on
//! shards and final at the gateway.

use super::{Place, Placed, Planner};
use crate::plan::{
    Aggregate, AggregateCall, Expr, Group, Ids, Operation, Plan, PlanExpr, SortKey, shown,
};
use crate::problem::Outcome;
use crate::step::{self, Call, Code, Phase, Slot, Step};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

fn given(call: &AggregateCall) -> impl Iterator<Item = &PlanExpr> {
    call.argument.iter().chain(&call.separator).chain(&call.filter)
}

fn row_number(plan: &Plan) -> Option<u32> {
    match &plan.operation {
        Operation::Scan(_) => plan.columns.last().copied(),
        Operation::Filter(input, _) => row_number(input),
        _ => None,
    }
}

impl Planner<'_> {
    pub(super) fn group(&mut self, plan: &Plan, group: &Group) -> Outcome<Placed> {
        let exprs = || group.keys.iter().chain(group.calls.iter().flat_map(given));
        let mut wanted = Self::wanted(&Ids::default(), exprs());
        // `string_agg` concatenates in insertion order.
        let is_joined = group.calls.iter().any(|it| it.function == Aggregate::Join);
        let number = if is_joined { row_number(&group.input) } else { None };
        number.into_iter().for_each(|id| wanted.add(id));
        let keys: Vec<String> = group.keys.iter().map(|it| shown(it, self.known)).collect();
        let by = if keys.is_empty() { String::new() } else { format!(" by {}", keys.join(", ")) };
        if self.rewrites.eager
            && self.frames.is_empty()
            && let Some(part) = self.eager(group, &wanted)?
        {
            let rows = if group.keys.is_empty() { 1 } else { part.rows };
            return Ok(self.merged(plan, group, Placed { rows, ..part }, &by));
        }
        let is_split = group.calls.iter().all(|it| it.function.is_split() && !it.distinct);
        // With partial aggregation, a join on shards sends at most one row per group and shard.
        let mut most = if is_split { self.shards as u64 } else { u64::MAX };
        for key in &group.keys {
            let values =
                if let Expr::Column(id) = key { self.different(*id, u64::MAX) } else { u64::MAX };
            most = most.saturating_mul(values);
        }
        let mut input = match &group.input.operation {
            Operation::Inner(inputs, on) => self.inner(inputs, on, &wanted, most),
            Operation::Outer(outer) => self.outer(outer, &wanted, most),
            _ => self.place(&group.input, &wanted),
        }?;
        if !exprs().all(|it| self.is_known(it, &input)) {
            input = self.gather(input, &wanted);
        }
        let rows = if group.keys.is_empty() { 1 } else { (input.rows / 10).max(1) };
        let is_key = |id| group.keys.contains(&Expr::Column(id));
        let is_apart = input.is_apart(&is_key);
        if !input.is_whole() && !is_apart && !is_split {
            // Not decomposable: gather the input, deduplicated first if the aggregates allow it.
            let is_once = |it: &AggregateCall| {
                it.distinct && !is_joined || matches!(it.function, Aggregate::Min | Aggregate::Max)
            };
            if group.calls.iter().all(is_once) {
                let kept: Vec<u32> =
                    input.columns.iter().copied().filter(|it| wanted.has(*it)).collect();
                input = self.once(Self::aligned(input, &kept));
            }
            input = self.gather(input, &wanted);
            if let Some(column) = number {
                let key = SortKey { column, descending: false, nulls_first: false };
                input = self.sorted(input, &[key], None)?;
            }
        }
        if input.is_whole() || is_apart {
            let text = if is_apart && !input.is_whole() {
                format!("group{by} on each shard: no group lies on two")
            } else {
                format!("group{by}")
            };
            let mut placed = self.grouped(input, &group.keys, &group.calls, Phase::Whole, text)?;
            if let Place::Shards(_, Some(by)) = &mut placed.place {
                by.keep(&is_key);
            }
            return Ok(Placed { columns: plan.columns.clone(), rows, ..placed });
        }
        // Placeholder column IDs suffice: the final aggregate reads by position.
        let mut part = self.grouped(
            input,
            &group.keys,
            &group.calls,
            Phase::Sent,
            format!("group{by}, a part on each shard"),
        )?;
        let width = group.keys.len() + group.width();
        part.columns = (0..width as u32).collect();
        part.rows = rows.saturating_mul(self.shards as u64).min(part.rows);
        let all = Ids::of(&part.columns);
        let part = self.gather(part, &all);
        Ok(self.merged(plan, group, Placed { rows, ..part }, &by))
    }

    fn merged(&self, plan: &Plan, group: &Group, part: Placed, by: &str) -> Placed {
        let keys: Vec<Code> =
            (0..group.keys.len()).map(|at| Expr::Column(Slot::Here(at))).collect();
        let call = |it: &AggregateCall| Call {
            function: it.function,
            argument: None,
            separator: None,
            distinct: false,
            filter: None,
        };
        let calls = group.calls.iter().map(call).collect();
        let last = step::Group { input: part.step, keys, calls, phase: Phase::Final };
        let note =
            self.note(|| format!("put the parts of each group together{by}"), vec![part.note]);
        Placed { step: Step::Group(last.into()), columns: plan.columns.clone(), note, ..part }
    }

    pub(super) fn grouped(
        &mut self,
        mut input: Placed,
        by: &[PlanExpr],
        aggregates: &[AggregateCall],
        phase: Phase,
        text: String,
    ) -> Outcome<Placed> {
        let mut keys = Vec::with_capacity(by.len());
        for key in by {
            keys.push(self.code_at(key, &mut input)?);
        }
        let mut calls = Vec::with_capacity(aggregates.len());
        for call in aggregates {
            let mut code = |expr: &Option<PlanExpr>| {
                expr.as_ref().map(|it| self.code_at(it, &mut input)).transpose()
            };
            calls.push(Call {
                function: call.function,
                argument: code(&call.argument)?,
                separator: code(&call.separator)?,
                distinct: call.distinct,
                filter: code(&call.filter)?,
            });
        }
        let note = self.note(|| text, vec![core::mem::take(&mut input.note)]);
        let step = Step::Group(step::Group { input: input.step, keys, calls, phase }.into());
        Ok(Placed { step, note, ..input })
    }
}
