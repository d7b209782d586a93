//! Binds the FROM clause: tables, views, CTEs, subqueries and joins.

use super::expression::Calls;
use super::scope::{How, Seen, Visible};
use super::{Binder, Bound, Scope, With};
use crate::limit;
use crate::operator::Comparison;
use crate::parse::ast::{self, From, Join, JoinKind, Name, On, Source, SourceKind};
use crate::plan::{Expr, Function, Ids, Known, Lateral, Operation, Outer, Plan, PlanExpr};
use crate::problem::{Outcome, Problem, Span};
use crate::value::{Type, Value};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// A plan and the relations that it brings into scope.
pub(super) type Rows = (Plan, Vec<Visible>);

impl Binder<'_> {
    /// Cross-joins the FROM items. An empty list yields one row without columns.
    pub(super) fn from(
        &mut self,
        sources: &[From],
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Rows> {
        let (mut plans, mut visible) = (Vec::new(), Vec::new());
        for source in sources {
            let scope = Scope { sources: core::mem::take(&mut visible), up: Some(up) };
            let (plan, mut seen) = self.joined(source, &mut plans, &scope, up, with)?;
            plans.push(plan);
            visible = scope.sources;
            visible.append(&mut seen);
        }
        no_name_twice(&visible, sources)?;
        if plans.is_empty() {
            return Ok((
                Plan { operation: Operation::Values(vec![Vec::new()]), columns: Vec::new() },
                visible,
            ));
        }
        Ok((inner(plans, Vec::new()), visible))
    }

    /// `plans` and `lateral_scope` describe the preceding FROM items. A lateral reference to them
    /// moves `plans` into the result.
    fn joined(
        &mut self,
        from: &From,
        plans: &mut Vec<Plan>,
        before: &Scope<'_>,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Rows> {
        let mut rows = self.source(&from.first, before, up, with)?;
        let mut has_taken = false;
        if sees_others(&from.first) && names_any(&rows.0, plans) {
            rows.0 = lateral(inner(core::mem::take(plans), Vec::new()), rows.0, Vec::new(), false);
            has_taken = true;
        }
        for join in &from.joins {
            let is_plain = matches!(join.kind, JoinKind::Inner | JoinKind::Left);
            if !sees_others(&join.source) {
                let right = self.source(&join.source, before, up, with)?;
                if has_taken && !is_plain {
                    return Err(no_right(join));
                }
                rows = self.join(rows, right, join, false, up, with)?;
                continue;
            }
            let mut sources = before.sources.clone();
            sources.extend(rows.1.iter().cloned());
            let scope = Scope { sources, up: Some(up) };
            let right = self.source(&join.source, &scope, up, with)?;
            if names_any(&right.0, plans) {
                plans.push(rows.0);
                rows.0 = inner(core::mem::take(plans), Vec::new());
                has_taken = true;
            }
            let is_lateral = names_any(&right.0, core::slice::from_ref(&rows.0));
            if (is_lateral || has_taken) && !is_plain {
                return Err(no_right(join));
            }
            rows = self.join(rows, right, join, is_lateral, up, with)?;
        }
        Ok(rows)
    }

    fn join(
        &mut self,
        (left, mut seen): Rows,
        (right, mut right_seen): Rows,
        join: &Join,
        is_lateral: bool,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Rows> {
        let shared = match &join.on {
            On::Using(names) => names.clone(),
            On::Natural => shared(&seen, &right_seen, join.source.span),
            _ => Vec::new(),
        };
        let mut on = Vec::new();
        let mut merged = Vec::new();
        for name in &shared {
            let find = |sources: &[Visible]| {
                Scope { sources: sources.to_vec(), up: None }.find(None, name)
            };
            let (one, other) = (find(&seen)?, find(&right_seen)?);
            let (mut left, mut right) = (Expr::Column(one), Expr::Column(other));
            self.adapt(&mut left, &mut right, name.span)?;
            on.push(Expr::Compare(Comparison::Equal, (left, right).into()));
            merged.push((name.text.clone(), one, other));
        }
        seen.append(&mut right_seen);
        if let On::Condition(condition) = &join.on {
            let scope = Scope { sources: seen, up: Some(up) };
            let bound = self.expression(condition, &scope, with, &mut Calls::none("in ON"))?;
            self.needs_truth(&bound, condition.span)?;
            seen = scope.sources;
            split(bound, &mut on);
        }
        let mut plan = match join.kind {
            kind if is_lateral => lateral(left, right, on, kind == JoinKind::Left),
            JoinKind::Inner => inner(vec![left, right], on),
            JoinKind::Left => outer(left, right, false, on),
            JoinKind::Right => outer(right, left, false, on),
            JoinKind::Full => outer(left, right, true, on),
        };
        if merged.is_empty() {
            return Ok((plan, seen));
        }
        // USING and NATURAL merge each column pair, taking the side that is not NULL-extended.
        let mut columns = Vec::new();
        for (name, one, other) in merged {
            for source in &mut seen {
                let same = source.columns.iter_mut().filter(|it| it.id == one || it.id == other);
                same.filter(|it| it.name == name).for_each(|it| it.how = How::Qualified);
            }
            let (mut one, mut other) = (Expr::Column(one), Expr::Column(other));
            self.alike(&mut [&mut one, &mut other], join.source.span)?;
            let either = match join.kind {
                JoinKind::Inner | JoinKind::Left => one,
                JoinKind::Right => other,
                JoinKind::Full => Expr::Call(Function::Coalesce, vec![one, other]),
            };
            let id = if let Expr::Column(id) = either { id } else { self.made(&name, &either) };
            if either != Expr::Column(id) {
                plan = with_column(plan, either, id);
            }
            columns.push(Seen { name, id, how: How::Plainly });
        }
        seen.insert(0, Visible { name: None, columns });
        Ok((plan, seen))
    }

    fn source(
        &mut self,
        source: &Source,
        before: &Scope<'_>,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Rows> {
        let alias = source.alias.as_ref().map(|it| it.text.clone());
        let (bound, name) = match &source.kind {
            SourceKind::Joined(from) => {
                if let Some(alias) = &source.alias {
                    return Err(Problem::at(alias.span, "joins in parentheses take no name yet"));
                }
                return self.joined(from, &mut Vec::new(), before, up, with);
            }
            SourceKind::Query(query) => {
                // Without LATERAL, only enclosing queries are in scope.
                (self.query(query, if source.lateral { before } else { up }, with)?, None)
            }
            SourceKind::Function(name, given) => {
                (self.series(name, given, before, with)?, Some(name.text.clone()))
            }
            SourceKind::Named(name) => match self.named(name, with)? {
                Some(bound) => (bound, Some(name.text.clone())),
                None => {
                    let Some(table) = self.catalog.tables.get(&name.text) else {
                        return Err(self.no_table(name));
                    };
                    let table = Rc::clone(table);
                    let is_it =
                        |it: &Known| it.source.as_ref().is_some_and(|it| it.0.name == table.name);
                    let is_again = self.columns.iter().any(is_it);
                    let plan = self.scan(&table)?;
                    // Use the alias so that EXPLAIN distinguishes scans of the same table.
                    for (id, alias) in
                        plan.columns.iter().zip(alias.iter().cycle()).filter(|_| is_again)
                    {
                        let known = &mut self.columns[*id as usize].name;
                        *known = format!("{alias}{}", &known[table.name.len()..]);
                    }
                    let names = renamed(table.columns.iter().map(|it| it.name.as_str()), source)?;
                    let names = names.iter().map(String::as_str);
                    let name = alias.unwrap_or_else(|| name.text.clone());
                    let visible = Visible::new(Some(name), names, &plan.columns);
                    return Ok((plan, vec![visible]));
                }
            },
        };
        self.settle(&bound.plan);
        let names = renamed(bound.names.iter().map(String::as_str), source)?;
        // As in PostgreSQL, a function's alias also names its column.
        let names = match (&source.kind, &alias) {
            (SourceKind::Function(..), Some(alias)) if source.columns.is_empty() => {
                vec![alias.clone()]
            }
            _ => names,
        };
        let seen = names.into_iter().zip(&bound.plan.columns);
        let columns = seen.map(|(name, id)| Seen { name, id: *id, how: How::Plainly }).collect();
        Ok((bound.plan, vec![Visible { name: alias.or(name), columns }]))
    }

    fn series(
        &mut self,
        name: &Name,
        given: &[ast::Expr],
        before: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        if name.text != "generate_series" || !(2..=3).contains(&given.len()) {
            let message = format!(
                "there is no function {} that gives rows from {} values",
                name.text,
                given.len()
            );
            return Err(
                Problem::at(name.span, message).hint("there is generate_series(from, to, step)")
            );
        }
        let mut numbers = [1; 3].map(|number| Expr::Literal(Value::Integer(number)));
        for (number, expr) in numbers.iter_mut().zip(given) {
            *number = self.expression(expr, before, with, &mut Calls::none("in FROM"))?;
            let is_whole = match number {
                Expr::Literal(value) => matches!(value, Value::Integer(_) | Value::Null),
                number => self.kind(number).is_none_or(Type::is_whole),
            };
            if !is_whole {
                return Err(Problem::at(expr.span, "a whole number is expected here"));
            }
        }
        if numbers[2] == Expr::Literal(Value::Integer(0)) {
            return Err(Problem::at(given[2].span, "a step of 0 leads nowhere"));
        }
        let kind = self.widest(numbers.iter()).or(Some(Type::Integer));
        let id = self.column(Known { name: name.text.clone(), kind, source: None });
        let plan = Plan { operation: Operation::Series(numbers.into()), columns: vec![id] };
        Ok(Bound { plan, names: vec![name.text.clone()] })
    }

    /// Inlines the CTE or view called `name`, if there is one.
    fn named(&mut self, name: &Name, with: Option<&With<'_>>) -> Outcome<Option<Bound>> {
        let mut level = with;
        while let Some(here) = level {
            if let Some(own) = here.own.filter(|it| it.name == name.text) {
                return self.round(own, name.span).map(Some);
            }
            if let Some(at) = here.named.iter().rposition(|it| it.name.text == name.text) {
                let found = &here.named[at];
                // A CTE sees only earlier CTEs.
                let before = With { named: &here.named[..at], own: None, up: here.up };
                let mut bound = self.nested(name.span, |binder| {
                    if found.recursive {
                        return binder.recursive(found, &before);
                    }
                    binder.query(&found.query, &Scope::default(), Some(&before))
                })?;
                rename(&mut bound, &found.columns)?;
                return Ok(Some(bound));
            }
            level = here.up;
        }
        let catalog = self.catalog;
        let given = &catalog.with[..self.given];
        if let Some(at) = given.iter().rposition(|it| it.name.text == name.text) {
            let found = &given[at];
            let before = core::mem::replace(&mut self.given, at);
            let bound = self.nested(name.span, |binder| {
                if found.recursive {
                    return binder.recursive(found, &With { named: &[], own: None, up: None });
                }
                binder.query(&found.query, &Scope::default(), None)
            });
            self.given = before;
            let mut bound = bound?;
            rename(&mut bound, &found.columns)?;
            return Ok(Some(bound));
        }
        let Some(view) = catalog.views.get(&name.text).map(Rc::clone) else {
            return Ok(None);
        };
        // The statement's CTEs are not visible inside a view.
        let before = core::mem::take(&mut self.given);
        let bound = self.nested(name.span, |binder| {
            // Error spans refer to the view's definition; they are replaced below.
            let bound = binder.query(&view.query, &Scope::default(), None);
            bound.map_err(|it| it.about(&format!("view {}", name.text)))
        });
        self.given = before;
        let mut bound = bound.map_err(|it| it.placed(name.span))?;
        rename(&mut bound, &view.columns)?;
        Ok(Some(bound))
    }

    fn nested(
        &mut self,
        span: Span,
        bind: impl FnOnce(&mut Self) -> Outcome<Bound>,
    ) -> Outcome<Bound> {
        self.count()?;
        self.depth += 1;
        if self.depth > limit::QUERIES {
            let message =
                format!("views stand in each other deeper than {} levels", limit::QUERIES);
            return Err(Problem::at(span, message));
        }
        let bound = bind(self);
        self.depth -= 1;
        bound
    }
}

pub(super) fn rename(bound: &mut Bound, names: &[Name]) -> Outcome<()> {
    if let Some(extra) = names.get(bound.names.len()) {
        let message = format!("there are only {} columns to name", bound.names.len());
        return Err(Problem::at(extra.span, message));
    }
    for (name, new) in bound.names.iter_mut().zip(names) {
        name.clone_from(&new.text);
    }
    Ok(())
}

fn renamed<'n>(names: impl Iterator<Item = &'n str>, source: &Source) -> Outcome<Vec<String>> {
    let mut names: Vec<String> = names.map(String::from).collect();
    if let Some(extra) = source.columns.get(names.len()) {
        let message = format!("there are only {} columns to name", names.len());
        return Err(Problem::at(extra.span, message));
    }
    for (name, new) in names.iter_mut().zip(&source.columns) {
        name.clone_from(&new.text);
    }
    Ok(names)
}

fn shared(left: &[Visible], right: &[Visible], span: Span) -> Vec<Name> {
    let plain = |sources: &[Visible]| -> Vec<String> {
        let columns = sources.iter().flat_map(|it| &it.columns);
        columns.filter(|it| it.how == How::Plainly).map(|it| it.name.clone()).collect()
    };
    let right = plain(right);
    let mut names = plain(left);
    names.retain(|name| right.contains(name));
    names.into_iter().map(|text| Name { text, span }).collect()
}

pub(super) fn no_name_twice(visible: &[Visible], sources: &[From]) -> Outcome<()> {
    for (at, source) in visible.iter().enumerate() {
        let same = visible[..at].iter().any(|it| it.name.is_some() && it.name == source.name);
        if let (true, Some(name)) = (same, &source.name) {
            let span = sources.iter().flat_map(|it| {
                core::iter::once(&it.first).chain(it.joins.iter().map(|join| &join.source))
            });
            let span = span.last().map_or_else(Span::default, |it| it.span);
            return Err(Problem::at(span, format!("two sources are called {name}"))
                .hint("AS gives one of them another name"));
        }
    }
    Ok(())
}

pub(super) fn split(condition: PlanExpr, into: &mut Vec<PlanExpr>) {
    match condition {
        Expr::All(parts) => parts.into_iter().for_each(|it| split(it, into)),
        condition => into.push(condition),
    }
}

/// Builds an n-ary inner join, flattening nested inner joins.
pub(super) fn inner(plans: Vec<Plan>, mut on: Vec<PlanExpr>) -> Plan {
    let columns = plans.iter().flat_map(|it| it.columns.iter().copied()).collect();
    let mut flat = Vec::with_capacity(plans.len());
    for plan in plans {
        match plan.operation {
            Operation::Inner(mut inputs, mut conditions) => {
                flat.append(&mut inputs);
                on.append(&mut conditions);
            }
            _ => flat.push(plan),
        }
    }
    if flat.len() == 1 && on.is_empty() {
        return flat.remove(0);
    }
    Plan { operation: Operation::Inner(flat, on), columns }
}

fn outer(left: Plan, right: Plan, full: bool, on: Vec<PlanExpr>) -> Plan {
    let columns = left.columns.iter().chain(&right.columns).copied().collect();
    Plan { operation: Operation::Outer(Outer { left, right, full, on }.into()), columns }
}

/// Functions in FROM are implicitly lateral.
fn sees_others(source: &Source) -> bool {
    match &source.kind {
        SourceKind::Function(..) => true,
        SourceKind::Joined(from) => {
            sees_others(&from.first) || from.joins.iter().any(|it| sees_others(&it.source))
        }
        _ => source.lateral,
    }
}

fn names_any(plan: &Plan, others: &[Plan]) -> bool {
    let named = Ids::of_plan(plan);
    others.iter().any(|it| named.has_any(&it.columns))
}

fn no_right(join: &Join) -> Problem {
    Problem::at(join.source.span, "a source that sees others stands in no RIGHT or FULL JOIN")
        .hint("write it as a LEFT JOIN")
}

/// Builds a join that evaluates `right`, filtered by `on`, for each row of `left`.
fn lateral(left: Plan, right: Plan, on: Vec<PlanExpr>, outer: bool) -> Plan {
    let columns = left.columns.iter().chain(&right.columns).copied().collect();
    let right = if on.is_empty() {
        right
    } else {
        Plan { columns: right.columns.clone(), operation: Operation::Filter(right.into(), on) }
    };
    Plan { operation: Operation::Lateral(Lateral { left, right, outer }.into()), columns }
}

fn with_column(plan: Plan, expr: PlanExpr, id: u32) -> Plan {
    let mut exprs: Vec<PlanExpr> = plan.columns.iter().map(|it| Expr::Column(*it)).collect();
    let mut columns = plan.columns.clone();
    exprs.push(expr);
    columns.push(id);
    Plan { operation: Operation::Project(plan.into(), exprs), columns }
}
