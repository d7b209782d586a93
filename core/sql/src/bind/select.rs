//! Binds a single SELECT and its ORDER BY.

use super::expression::Calls;
use super::scope::How;
use super::source::split;
use super::{Binder, Bound, Scope, With};
use crate::limit;
use crate::parse::ast::{self, ExprKind, Item, Name, Order, Select};
use crate::plan::{ColumnId, Expr, Ids, Operation, Plan, PlanExpr, SortKey};
use crate::problem::{Outcome, Problem, Span};
use crate::value::Value;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

type Outputs = Vec<(PlanExpr, Span)>;

impl Binder<'_> {
    pub(super) fn select(
        &mut self,
        select: &Select,
        order: &[Order],
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        let (mut plan, sources) = self.from(&select.from, up, with)?;
        let scope = Scope { sources, up: Some(up) };
        if let Some(filter) = &select.filter {
            let condition = self.expression(filter, &scope, with, &mut Calls::none("in WHERE"))?;
            self.needs_truth(&condition, filter.span)?;
            let mut conditions = Vec::new();
            split(condition, &mut conditions);
            plan = Plan {
                columns: plan.columns.clone(),
                operation: Operation::Filter(plan.into(), conditions),
            };
        }
        let mut calls = Calls::any(&select.windows);
        let (mut outputs, mut names) =
            self.items(&select.items, &scope, with, &mut calls, select.span)?;
        let visible = outputs.len();
        let keys = self.group_keys(&select.group, &outputs, &names, &scope, with)?;
        no_aggregate(&keys, &calls, &select.group)?;
        let mut sorts = Vec::with_capacity(order.len());
        for key in order {
            let at = self.output(&key.by, &mut outputs, &names, &scope, with, &mut calls)?;
            if at >= visible && select.distinct {
                let message = "with DISTINCT rows can only be put in order by what is selected";
                return Err(Problem::at(key.by.span, message));
            }
            sorts.push(at);
        }
        let mut firsts = Vec::with_capacity(select.first_of.len());
        for expr in &select.first_of {
            firsts.push(self.output(expr, &mut outputs, &names, &scope, with, &mut calls)?);
        }
        let other = sorts.iter().position(|at| !firsts.contains(at)).unwrap_or(sorts.len());
        if firsts.iter().any(|at| other < sorts.len() && !sorts[..other].contains(at)) {
            let message = "ORDER BY begins with what DISTINCT ON names, and has the rest behind it";
            return Err(Problem::at(order[other].by.span, message));
        }
        let mut having = Vec::new();
        if let Some(condition) = &select.having {
            let bound = self.expression(condition, &scope, with, &mut calls)?;
            self.needs_truth(&bound, condition.span)?;
            having.push((bound, condition.span));
        }
        let mut windows = calls.windows.unwrap_or_default();
        if !keys.is_empty() || !calls.found.is_empty() || !having.is_empty() {
            let count = outputs.len();
            outputs.append(&mut having);
            let having_end = outputs.len();
            let asked = windows.iter().flat_map(|(call, _)| call.exprs());
            outputs.extend(asked.map(|it| (it.clone(), select.span)));
            plan = self.grouped(plan, keys, calls.found, &mut outputs)?;
            // Put the rewritten window expressions back; their order is unchanged.
            let mut asked = outputs.split_off(having_end).into_iter();
            for place in windows.iter_mut().flat_map(|(call, _)| call.exprs_mut()) {
                if let Some((expr, _)) = asked.next() {
                    *place = expr;
                }
            }
            having = outputs.split_off(count);
        }
        for (condition, _) in having {
            let mut conditions = Vec::new();
            split(condition, &mut conditions);
            plan = Plan {
                columns: plan.columns.clone(),
                operation: Operation::Filter(plan.into(), conditions),
            };
        }
        if !windows.is_empty() {
            let (calls, ids): (Vec<_>, Vec<_>) = windows.into_iter().unzip();
            let columns = plan.columns.iter().copied().chain(ids).collect();
            plan = Plan { operation: Operation::Window(plan.into(), calls), columns };
        }
        names.resize(outputs.len(), "order".to_string());
        let (exprs, columns) = self.columns_of(outputs, &names, &plan.columns);
        if plan.columns != columns {
            plan = Plan {
                operation: Operation::Project(plan.into(), exprs),
                columns: columns.clone(),
            };
        }
        if select.distinct {
            plan = Plan { columns: columns.clone(), operation: Operation::Distinct(plan.into()) };
        }
        if !order.is_empty() {
            let keys = order.iter().zip(sorts).map(|(key, at)| self.key_of(key, columns[at]));
            let keys = keys.collect();
            plan = Plan { columns: columns.clone(), operation: Operation::Sort(plan.into(), keys) };
        }
        if !firsts.is_empty() {
            let keys = firsts.iter().map(|at| columns[*at]).collect();
            plan =
                Plan { columns: columns.clone(), operation: Operation::First(plan.into(), keys) };
        }
        if !firsts.is_empty() && columns.len() > visible {
            let columns = columns[..visible].to_vec();
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            plan = Plan { operation: Operation::Project(plan.into(), exprs), columns };
        }
        names.truncate(visible);
        Ok(Bound { plan, names })
    }

    /// Returns the position of `expr` in `outputs`, appending it if necessary.
    fn output(
        &mut self,
        expr: &ast::Expr,
        outputs: &mut Outputs,
        names: &[String],
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<usize> {
        if let Some(at) = place(expr, names, names.len())? {
            return Ok(at);
        }
        let bound = self.expression(expr, scope, with, calls)?;
        let known = outputs.iter().position(|(output, _)| *output == bound);
        Ok(known.unwrap_or_else(|| {
            outputs.push((bound, expr.span));
            outputs.len() - 1
        }))
    }

    pub(super) fn key_of(&self, order: &Order, column: ColumnId) -> SortKey {
        // NULL sorts lowest in SQLite and highest in PostgreSQL.
        let usual = self.dialect.is_sqlite() != order.descending;
        SortKey {
            column,
            descending: order.descending,
            nulls_first: order.nulls_first.unwrap_or(usual),
        }
    }

    /// Input columns keep their IDs; other expressions get new ones. So do outer references, whose
    /// copies may be NULL-extended independently.
    fn columns_of(
        &mut self,
        outputs: Vec<(PlanExpr, Span)>,
        names: &[String],
        own: &[ColumnId],
    ) -> (Vec<PlanExpr>, Vec<ColumnId>) {
        let own = Ids::of(own);
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for ((expr, _), name) in outputs.into_iter().zip(names) {
            columns.push(match expr {
                Expr::Column(id) if own.has(id) => id,
                _ => self.made(name, &expr),
            });
            exprs.push(expr);
        }
        (exprs, columns)
    }

    /// Returns the output expressions and their names, with wildcards expanded.
    pub(super) fn items(
        &mut self,
        items: &[Item],
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
        span: Span,
    ) -> Outcome<(Outputs, Vec<String>)> {
        let (mut outputs, mut names) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                Item::Star(table, span) => {
                    let before = outputs.len();
                    for source in &scope.sources {
                        let is_meant =
                            table.as_ref().is_none_or(|it| source.name.as_ref() == Some(&it.text));
                        let is_shown =
                            |how| how == How::Plainly || table.is_some() && how == How::Qualified;
                        if !is_meant {
                            continue;
                        }
                        for column in source.columns.iter().filter(|it| is_shown(it.how)) {
                            outputs.push((Expr::Column(column.id), *span));
                            names.push(column.name.clone());
                        }
                    }
                    if outputs.len() == before {
                        return Err(nothing_shown(table.as_ref(), *span, scope));
                    }
                }
                Item::Expr(expr, name) => {
                    let bound = self.expression(expr, scope, with, calls)?;
                    names.push(name.as_ref().map_or_else(|| named(expr), |it| it.text.clone()));
                    outputs.push((bound, expr.span));
                }
            }
        }
        if outputs.len() > limit::COLUMNS {
            let message = format!("{} columns are more than {}", outputs.len(), limit::COLUMNS);
            return Err(Problem::at(span, message));
        }
        Ok((outputs, names))
    }

    fn group_keys(
        &mut self,
        group: &[ast::Expr],
        outputs: &[(PlanExpr, Span)],
        names: &[String],
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Vec<PlanExpr>> {
        let mut keys: Vec<PlanExpr> = Vec::with_capacity(group.len());
        for expr in group {
            let is_column = match &expr.kind {
                ExprKind::Column(None, name) => scope.find_here(None, name)?.is_some(),
                _ => false,
            };
            let at = if is_column { None } else { place(expr, names, outputs.len())? };
            let key = match at {
                Some(at) => outputs[at].0.clone(),
                None => self.expression(expr, scope, with, &mut Calls::none("in GROUP BY"))?,
            };
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        Ok(keys)
    }
}

fn no_aggregate(keys: &[PlanExpr], calls: &Calls, group: &[ast::Expr]) -> Outcome<()> {
    let windows = calls.windows.iter().flatten().map(|it| it.1);
    let made: Vec<ColumnId> = calls.found.iter().map(|it| it.1).chain(windows).collect();
    if made.is_empty() || !keys.iter().any(|key| Ids::named(key).has_any(&made)) {
        return Ok(());
    }
    let span = group.first().map_or_else(Span::default, |first| first.span);
    let span = group.last().map_or(span, |last| span.upto(last.span));
    Err(Problem::at(span, "GROUP BY names what is known of groups alone")
        .hint("an aggregate cannot decide to which group a row belongs"))
}

/// Resolves an ordinal or output name in ORDER BY or GROUP BY.
pub(super) fn place(expr: &ast::Expr, names: &[String], count: usize) -> Outcome<Option<usize>> {
    match &expr.kind {
        ExprKind::Literal(Value::Integer(number)) => {
            let at = usize::try_from(*number).ok().and_then(|it| it.checked_sub(1));
            match at.filter(|at| *at < count) {
                Some(at) => Ok(Some(at)),
                None => {
                    let message = format!("there is no column {number}: {count} are selected");
                    Err(Problem::at(expr.span, message))
                }
            }
        }
        ExprKind::Column(None, name) => {
            Ok(names.iter().take(count).position(|it| *it == name.text))
        }
        _ => Ok(None),
    }
}

fn named(expr: &ast::Expr) -> String {
    match &expr.kind {
        ExprKind::Column(_, name) => name.text.clone(),
        ExprKind::Call(call) => call.name.text.clone(),
        ExprKind::Cast(inner, _) => named(inner),
        ExprKind::Case(..) => "case".into(),
        ExprKind::Exists(_) => "exists".into(),
        _ => "?column?".into(),
    }
}

fn nothing_shown(table: Option<&Name>, span: Span, scope: &Scope<'_>) -> Problem {
    match table {
        Some(table) => {
            let names = scope.sources.iter().filter_map(|it| it.name.as_deref());
            let message = format!("there is no table {} in this query", table.text);
            Problem::at(table.span, message).meant(shardlab_base::text::nearest(&table.text, names))
        }
        None => Problem::at(span, "* means all columns, but there is no FROM"),
    }
}
