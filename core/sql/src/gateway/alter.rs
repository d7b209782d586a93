//! Planning of UPDATE and DELETE: builds the query that finds the target rows and their new values.

use super::change::{Then, filtered, place};
use super::job::State;
use super::write::Wish;
use super::{Gateway, default};
use crate::bind::Binder;
use crate::parse::statement::{Conflict, Delete, Explain, Update};
use crate::plan::{ColumnId, Expr, Known, Operation, Plan, PlanExpr};
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

/// Deduplicates by row ID, because a join with FROM or USING can match a target row several times.
fn once(plan: Plan, number: ColumnId, is_alone: bool) -> Plan {
    if is_alone {
        return plan;
    }
    Plan { columns: plan.columns.clone(), operation: Operation::First(plan.into(), vec![number]) }
}

impl Gateway {
    pub(super) fn update(&mut self, update: &Update, explain: Option<Explain>) -> Outcome<State> {
        let table = self.table(&update.table)?;
        if let (Some(from), true) = (update.from.first(), update.conflict != Conflict::Fail) {
            let message = "UPDATE OR … takes no FROM yet";
            return Err(Problem::at(from.first.span, message));
        }
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (mut plan, scope) = binder.target(&table, update.alias.as_ref(), &update.from)?;
        let all = plan.columns.clone();
        let returning = binder.returning(&scope, &all, &update.returning)?;
        let wish = Wish { conflict: update.conflict, returning, ..Wish::default() };
        if let Some(filter) = &update.filter {
            plan = filtered(plan, binder.condition(filter, &scope)?);
        }
        let number = table.columns.len();
        plan = once(plan, all[number], update.from.is_empty());
        let mut columns = all[..=number].to_vec();
        let mut exprs: Vec<PlanExpr> = columns.iter().map(|id| Expr::Column(*id)).collect();
        let mut places = Vec::with_capacity(update.set.len());
        for (name, expr) in &update.set {
            let at = place(&table, name)?;
            if places.contains(&at) {
                let message = format!("{} is set twice", name.text);
                return Err(Problem::at(name.span, message));
            }
            places.push(at);
            exprs.push(binder.over(&default::value(expr, &table, at), &scope)?);
            columns.push(binder.columns.len() as u32);
            binder.columns.push(Known { name: name.text.clone(), kind: None, source: None });
        }
        if wish.returning.is_some() {
            let beside = &all[number + 1..];
            exprs.extend(beside.iter().map(|id| Expr::Column(*id)));
            columns.extend(beside);
        }
        let plan = Plan { operation: Operation::Project(plan.into(), exprs), columns };
        let read = self.read(plan, &binder.columns, explain.is_some())?;
        if let Some(explain) = explain {
            return Ok(State::Done(read.explained(explain, None)));
        }
        Ok(State::Read(read.into(), Then::Update(table, places, wish)))
    }

    pub(super) fn delete(&mut self, delete: &Delete, explain: Option<Explain>) -> Outcome<State> {
        let table = self.table(&delete.table)?;
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let (mut plan, scope) = binder.target(&table, delete.alias.as_ref(), &delete.from)?;
        let all = plan.columns.clone();
        let returning = binder.returning(&scope, &all, &delete.returning)?;
        let is_linked = self.is_watched() || self.catalog.is_linked(&table.name);
        let whole = returning.is_some() || is_linked || table.has_entries();
        let wish = Wish { returning, whole, ..Wish::default() };
        if let Some(filter) = &delete.filter {
            plan = filtered(plan, binder.condition(filter, &scope)?);
        }
        let number = table.columns.len();
        plan = once(plan, all[number], delete.from.is_empty());
        if !wish.whole {
            let mut columns = table.sharding.key(&all);
            columns.push(all[number]);
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            plan = Plan { operation: Operation::Project(plan.into(), exprs), columns };
        }
        let read = self.read(plan, &binder.columns, explain.is_some())?;
        if let Some(explain) = explain {
            return Ok(State::Done(read.explained(explain, None)));
        }
        Ok(State::Read(read.into(), Then::Delete(table, wish)))
    }
}
