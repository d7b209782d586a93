//! Binds WITH RECURSIVE. The term after the last UNION may reference the CTE once; that reference
//! scans the working table, which holds the previous iteration's rows.

use super::query::span_of;
use super::source::rename;
use super::{Binder, Bound, Scope, With};
use crate::parse::ast::{Named, SetKind};
use crate::plan::{Known, Operation, Plan, PlanExpr, Recursive};
use crate::problem::{Outcome, Problem, Span};
use crate::value::Type;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;

/// Name and type, if known.
type Column = (String, Option<Type>);

/// A recursive CTE while its body is being bound.
#[derive(Debug)]
pub(super) struct Own {
    pub(super) name: String,
    /// ID and columns; `None` outside the recursive term.
    round: Option<(u32, Vec<Column>)>,
    uses: Cell<u32>,
}

impl Binder<'_> {
    pub(super) fn round(&mut self, own: &Own, span: Span) -> Outcome<Bound> {
        let Some((number, columns)) = &own.round else {
            let message = format!("{} can name itself only behind its last UNION", own.name);
            return Err(Problem::at(span, message)
                .hint("WITH RECURSIVE r AS (first rows UNION ALL SELECT … FROM r)"));
        };
        own.uses.set(own.uses.get() + 1);
        if own.uses.get() > 1 {
            return Err(Problem::at(span, format!("{} names itself more than once", own.name)));
        }
        let known = |(name, kind): &Column| Known { name: name.clone(), kind: *kind, source: None };
        let names = columns.iter().map(|it| it.0.clone()).collect();
        let columns = columns.iter().map(|it| self.column(known(it))).collect();
        Ok(Bound { plan: Plan { operation: Operation::Round(*number), columns }, names })
    }

    /// Falls back to an ordinary query if there is no self-reference. `preceding` holds the other
    /// visible CTEs.
    pub(super) fn recursive(&mut self, found: &Named, before: &With<'_>) -> Outcome<Bound> {
        let (query, up) = (&found.query, Scope::default());
        let own = |round| Own { name: found.name.text.clone(), round, uses: Cell::new(0) };
        let closed = own(None);
        let outside = With { named: &[], own: Some(&closed), up: Some(before) };
        let Some(((operator, last), rest)) = query.rest.split_last() else {
            return self.query(query, &up, Some(&outside));
        };
        if operator.kind != SetKind::Union {
            return self.query(query, &up, Some(&outside));
        }
        let inside = With { named: &query.with, own: None, up: Some(&outside) };
        let mut base = self.parts(&query.first, rest, &up, Some(&inside))?;
        rename(&mut base, &found.columns)?;
        let kinds = base.plan.columns.iter().map(|id| self.columns[*id as usize].kind);
        let columns: Vec<_> = base.names.iter().cloned().zip(kinds).collect();
        let number = self.recursive;
        self.recursive += 1;
        let open = own(Some((number, columns.clone())));
        let outside_open = With { own: Some(&open), ..outside };
        let inside = With { up: Some(&outside_open), ..inside };
        let next = self.part(last, &up, Some(&inside))?;
        if open.uses.get() == 0 {
            return self.query(query, &up, Some(&outside));
        }
        let span = span_of(last);
        if let Some(why) = misplaced(&next.plan, number) {
            return Err(Problem::at(span, format!("{} cannot name itself {why}", found.name.text)));
        }
        let is_sqlite = self.dialect.is_sqlite();
        let cut = query.limit.as_ref().or(query.offset.as_ref()).filter(|_| !is_sqlite);
        if let Some(expr) = query.order.first().map(|it| &it.by).or(cut) {
            let message = "a recursive query has no order and no limit of its own";
            return Err(
                Problem::at(expr.span, message).hint("the query that reads it can have them")
            );
        }
        if next.names.len() != columns.len() {
            let (one, other) = (next.names.len(), columns.len());
            let message = format!("this query gives {one} columns, the one before it {other}");
            return Err(Problem::at(span, message));
        }
        let kinds: Vec<_> = columns.iter().map(|it| it.1).collect();
        let next_plan = self.held_as(next.plan, &kinds, span)?;
        let mut ids = Vec::with_capacity(columns.len());
        for ((name, kind), id) in columns.into_iter().zip(&next_plan.columns) {
            let more = self.columns[*id as usize].kind;
            if let (Some(one), Some(other), false) = (kind, more, is_sqlite)
                && (!one.is_like(other) || one.is_whole() && !other.is_whole())
            {
                let (one, other) = (one.word(), other.word());
                let message = format!("{name} is {one} in the first rows, but {other} in the next");
                return Err(Problem::at(span, message).hint("a cast in the first rows helps"));
            }
            ids.push(self.column(Known { name, kind: kind.or(more), source: None }));
        }
        let recursive =
            Recursive { number, base: base.plan, next: next_plan, all: operator.all, most: None };
        let mut plan = Plan { operation: Operation::Recursive(recursive.into()), columns: ids };
        let most = self.amount(query.limit.as_ref())?;
        let skip = self.amount(query.offset.as_ref())?.unwrap_or(0);
        if most.is_some() || skip > 0 {
            let columns = plan.columns.clone();
            plan = Plan { operation: Operation::Limit(plan.into(), skip, most), columns };
        }
        Ok(Bound { plan, names: base.names })
    }
}

/// Describes a self-reference in a position where evaluating one iteration at a time would be
/// wrong.
fn misplaced(plan: &Plan, number: u32) -> Option<&'static str> {
    let has = |plan: &Plan| has_round(plan, number);
    let wrong = match &plan.operation {
        Operation::Group(group) if sees_round(&group.input, number) => {
            Some("where rows are counted")
        }
        Operation::Outer(outer) if has(&outer.right) || outer.full && has(&outer.left) => {
            Some("on the side of an outer join that may have no partner")
        }
        Operation::Set(operator, inputs) => {
            let (first, others) = (inputs.first(), inputs.get(1..).unwrap_or_default());
            let is_behind = others.iter().any(has);
            let is_in = is_behind || first.is_some_and(has);
            match operator.kind {
                SetKind::Except if is_behind || operator.all && is_in => Some("in EXCEPT"),
                SetKind::Intersect if operator.all && is_in => Some("in INTERSECT ALL"),
                _ => None,
            }
        }
        _ => None,
    };
    let mut wrong = wrong;
    plan.expressions(&mut |it| {
        if asks_round(it, number) {
            wrong = wrong.or(Some("in a query within an expression"));
        }
    });
    plan.inputs(&mut |input| wrong = wrong.or_else(|| misplaced(input, number)));
    wrong
}

fn has_round(plan: &Plan, number: u32) -> bool {
    let mut has = plan.operation == Operation::Round(number);
    plan.inputs(&mut |input| has = has || has_round(input, number));
    has
}

/// Whether only joins and filters lie between `plan` and the working table.
fn sees_round(plan: &Plan, number: u32) -> bool {
    match &plan.operation {
        Operation::Round(round) => *round == number,
        Operation::Filter(input, _) => sees_round(input, number),
        Operation::Inner(inputs, _) => inputs.iter().any(|it| sees_round(it, number)),
        Operation::Outer(outer) => {
            sees_round(&outer.left, number) || sees_round(&outer.right, number)
        }
        _ => false,
    }
}

fn asks_round(expr: &PlanExpr, number: u32) -> bool {
    let mut asks = false;
    if let Some(query) = expr.own_query() {
        asks = has_round(query, number);
        query.expressions(&mut |it| asks = asks || asks_round(it, number));
    }
    expr.parts(&mut |part| asks = asks || asks_round(part, number));
    asks
}
