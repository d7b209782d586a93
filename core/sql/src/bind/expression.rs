//! Binds scalar expressions and aggregate calls.

use super::{Binder, Scope, With, rows};
use crate::dialect::Dialect;
use crate::limit;
use crate::operator::Infix;
use crate::parse::ast::{self, Call, ExprKind, Name, Query, Window};
use crate::plan::{
    Aggregate, AggregateCall, ColumnId, Expr, Function, Ids, Known, Plan, PlanExpr, WindowCall,
    WindowFunction,
};
use crate::problem::{Outcome, Problem, Span};
use crate::rule::{fold, push};
use crate::value::{Type, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::{Discriminant, discriminant};
use shardlab_base::text::nearest;

/// Collects the aggregate and window calls found while binding a clause.
#[derive(Debug)]
pub(super) struct Calls {
    /// If aggregates are forbidden, the location for the error message, such as "in WHERE".
    refused: Option<&'static str>,
    /// Each call with its output column.
    pub(super) found: Vec<(AggregateCall, ColumnId)>,
    /// `None` where window functions are forbidden.
    pub(super) windows: Option<Vec<(WindowCall, ColumnId)>>,
    pub(super) named: Vec<(Name, Window)>,
}

impl Calls {
    pub(super) fn any(named: &[(Name, Window)]) -> Self {
        let named = named.to_vec();
        Self { refused: None, found: Vec::new(), windows: Some(Vec::new()), named }
    }

    pub(super) fn none(place: &'static str) -> Self {
        Self { refused: Some(place), found: Vec::new(), windows: None, named: Vec::new() }
    }
}

impl Binder<'_> {
    /// Binds `expr` and folds constants.
    pub(super) fn expression(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let bound = self.bare(expr, scope, with, calls)?;
        Ok(fold(bound, self.dialect))
    }

    fn boxed(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<Box<PlanExpr>> {
        self.expression(expr, scope, with, calls).map(Box::new)
    }

    fn bare(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let span = expr.span;
        match &expr.kind {
            ExprKind::Literal(value) => Ok(Expr::Literal(value.clone())),
            ExprKind::Column(table, name) => scope.find(table.as_ref(), name).map(Expr::Column),
            ExprKind::Chain(first, rest) => self.chain(first, rest, span, scope, with, calls),
            ExprKind::All(parts) => self.conditions(parts, scope, with, calls).map(Expr::All),
            ExprKind::Any(parts) => self.conditions(parts, scope, with, calls).map(Expr::Any),
            ExprKind::Not(it) => {
                let condition = self.boxed(it, scope, with, calls)?;
                self.needs_truth(&condition, it.span)?;
                Ok(Expr::Not(condition))
            }
            ExprKind::Negate(it) => {
                let negated = Expr::Negate(self.boxed(it, scope, with, calls)?);
                // A negated literal may take a wider type, so it gets no range check.
                let is_written = matches!(it.kind, ExprKind::Literal(_));
                Ok(if is_written { negated } else { self.fitting(negated) })
            }
            ExprKind::Invert(it) => self.boxed(it, scope, with, calls).map(Expr::Invert),
            ExprKind::IsNull(it, negated) => {
                Ok(Expr::IsNull(self.boxed(it, scope, with, calls)?, *negated))
            }
            ExprKind::IsTruth(it, truth, negated) => {
                Ok(Expr::IsTruth(self.boxed(it, scope, with, calls)?, *truth, *negated))
            }
            ExprKind::Distinct(both, negated) => {
                let mut one = self.expression(&both.0, scope, with, calls)?;
                let mut other = self.expression(&both.1, scope, with, calls)?;
                self.adapt(&mut one, &mut other, span)?;
                Ok(Expr::Distinct((one, other).into(), *negated))
            }
            ExprKind::Between(all, negated) => {
                let mut value = self.expression(&all.0, scope, with, calls)?;
                let mut low = self.expression(&all.1, scope, with, calls)?;
                let mut high = self.expression(&all.2, scope, with, calls)?;
                self.adapt(&mut value, &mut low, span)?;
                self.adapt(&mut value, &mut high, span)?;
                Ok(Expr::Between((value, low, high).into(), *negated))
            }
            ExprKind::Row(_) => Err(Problem::at(span, "several values can only be compared here")
                .hint("with as many others: (a, b) = (1, 2)")),
            ExprKind::Default => {
                Err(Problem::at(span, "DEFAULT stands alone, in VALUES of an INSERT or behind SET"))
            }
            ExprKind::In(it, list, negated) if matches!(it.kind, ExprKind::Row(_)) => {
                let all = rows::is_in(it, list, *negated, span)?;
                self.written_out(&all, scope, with, calls)
            }
            ExprKind::In(it, list, negated) => {
                let mut value = self.boxed(it, scope, with, calls)?;
                let mut members = Vec::with_capacity(list.len());
                for one in list {
                    let mut one = self.expression(one, scope, with, calls)?;
                    self.adapt(&mut value, &mut one, span)?;
                    members.push(one);
                }
                Ok(Expr::In(value, members, *negated))
            }
            ExprKind::InQuery(it, query, negated) => {
                let mut value = self.boxed(it, scope, with, calls)?;
                let mut plan = self.one_column(query, span, scope, with)?;
                if !self.dialect.is_sqlite() {
                    let mut column = Expr::Column(plan.columns[0]);
                    self.adapt(&mut value, &mut column, span)?;
                    if let Expr::Cast(_, kind) = column {
                        *plan = self.held_as(*plan, &[Some(kind)], span)?;
                    }
                }
                Ok(Expr::InQuery(value, plan, *negated))
            }
            ExprKind::Like(all, how) => {
                let text = self.expression(&all.0, scope, with, calls)?;
                let pattern = self.expression(&all.1, scope, with, calls)?;
                let escape = all.2.as_ref();
                let escape =
                    escape.map(|it| self.expression(it, scope, with, calls)).transpose()?;
                let kind = self.kind(&text).filter(|it| *it != Type::Text);
                if let (Some(kind), false) = (kind, self.dialect.is_sqlite()) {
                    let message = format!("LIKE compares texts, not {}", kind.word());
                    return Err(Problem::at(span, message));
                }
                Ok(Expr::Like((text, pattern, escape).into(), *how))
            }
            ExprKind::Case(operand, arms, otherwise) => {
                self.case(operand.as_deref(), arms, otherwise.as_deref(), scope, with, calls)
            }
            ExprKind::Cast(it, kind) => Ok(Expr::Cast(self.boxed(it, scope, with, calls)?, *kind)),
            ExprKind::Call(call) => self.call(call, span, scope, with, calls),
            ExprKind::Query(query) => self.one_column(query, span, scope, with).map(Expr::Query),
            ExprKind::Exists(query) => {
                let plan = self.query(query, scope, with)?.plan;
                Ok(Expr::Exists(push(plan, Vec::new()).into()))
            }
        }
    }

    fn one_column(
        &mut self,
        query: &Query,
        span: Span,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Box<Plan>> {
        let plan = self.query(query, scope, with)?.plan;
        if plan.columns.len() != 1 {
            let message = format!("a query here gives one column, not {}", plan.columns.len());
            return Err(Problem::at(span, message));
        }
        self.settle(&plan);
        Ok(push(plan, Vec::new()).into())
    }

    /// Binds an expanded row comparison. Expansion duplicates operands, hence the limit.
    fn written_out(
        &mut self,
        all: &ast::Expr,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        self.rows += 1;
        if self.rows > limit::ROWS {
            let message = format!("a statement compares rows more than {} times", limit::ROWS);
            return Err(Problem::at(all.span, message));
        }
        self.expression(all, scope, with, calls)
    }

    fn conditions(
        &mut self,
        parts: &[ast::Expr],
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<Vec<PlanExpr>> {
        let mut conditions = Vec::with_capacity(parts.len());
        for part in parts {
            let condition = self.expression(part, scope, with, calls)?;
            self.needs_truth(&condition, part.span)?;
            conditions.push(condition);
        }
        Ok(conditions)
    }

    fn chain(
        &mut self,
        first: &ast::Expr,
        rest: &[(Infix, ast::Expr)],
        span: Span,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        if let [(Infix::Compare(how), right)] = rest
            && [first, right].iter().any(|it| matches!(it.kind, ExprKind::Row(_)))
        {
            let all = rows::compared(*how, first, right, span)?;
            return self.written_out(&all, scope, with, calls);
        }
        let mut left = self.expression(first, scope, with, calls)?;
        if let [(Infix::Compare(how), right)] = rest {
            let mut right = self.expression(right, scope, with, calls)?;
            self.adapt(&mut left, &mut right, span)?;
            return Ok(Expr::Compare(*how, (left, right).into()));
        }
        let mut chain = Vec::with_capacity(rest.len());
        for (infix, next) in rest {
            chain.push((*infix, self.expression(next, scope, with, calls)?));
        }
        if !self.dialect.is_sqlite() && self.has_times(&left, &chain) {
            return self.times(left, chain, span);
        }
        if let (Some((Infix::Concat, next)), false) = (chain.first(), self.dialect.is_sqlite())
            && let (Some(one), Some(other)) = (self.kind(&left), self.kind(next))
            && ![one, other].iter().any(|it| matches!(it, Type::Text | Type::Bytes))
        {
            let message = format!("|| joins texts, not {} and {}", one.word(), other.word());
            return Err(Problem::at(span, message).hint("a cast makes a text: x::text"));
        }
        let kind = self.reckoned(&left, &chain).filter(|it| it.is_number());
        let kind = kind.unwrap_or(Type::BigInt);
        for (infix, next) in &mut chain {
            self.needs_numbers(*infix, next, kind, span)?;
        }
        if let Some((infix, _)) = chain.first() {
            self.needs_numbers(*infix, &mut left, kind, span)?;
        }
        Ok(self.fitting_chain(left, chain))
    }

    /// Rejects non-numeric arithmetic operands, except in SQLite.
    fn needs_numbers(
        &self,
        infix: Infix,
        expr: &mut PlanExpr,
        kind: Type,
        span: Span,
    ) -> Outcome<()> {
        if self.dialect.is_sqlite() || matches!(infix, Infix::Concat | Infix::Compare(_)) {
            return Ok(());
        }
        self.become_kind(expr, kind, span)?;
        match self.kind(expr) {
            Some(kind) if !kind.is_number() => {
                let message = format!("{} takes numbers, not {}", infix.sign(), kind.word());
                Err(Problem::at(span, message).hint("|| joins texts"))
            }
            _ => Ok(()),
        }
    }

    fn case(
        &mut self,
        operand: Option<&ast::Expr>,
        arms: &[(ast::Expr, ast::Expr)],
        otherwise: Option<&ast::Expr>,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let mut operand = operand.map(|it| self.boxed(it, scope, with, calls)).transpose()?;
        let mut pairs = Vec::with_capacity(arms.len());
        for (when, then) in arms {
            let mut condition = self.expression(when, scope, with, calls)?;
            match &mut operand {
                Some(operand) => self.adapt(operand, &mut condition, when.span)?,
                None => self.needs_truth(&condition, when.span)?,
            }
            pairs.push((condition, self.expression(then, scope, with, calls)?));
        }
        let mut otherwise = otherwise.map(|it| self.boxed(it, scope, with, calls)).transpose()?;
        if let Some(span) = arms.first().map(|it| it.1.span) {
            let results = pairs.iter_mut().map(|it| &mut it.1);
            let mut results: Vec<_> = results.chain(otherwise.as_deref_mut()).collect();
            self.alike(&mut results, span)?;
        }
        Ok(Expr::Case(operand, pairs, otherwise))
    }

    fn call(
        &mut self,
        call: &Call,
        span: Span,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let name = &call.name;
        if let Some(over) = &call.over {
            return self.over_window(call, over, span, scope, with, calls);
        }
        let given = call.arguments.len();
        if let Some((function, least, most)) = Function::named(&name.text, given, self.dialect) {
            if given < least || given > most || call.star {
                let message = format!("{} takes {least} values, not {given}", name.text);
                return Err(Problem::at(span, message));
            }
            if call.distinct || call.filter.is_some() {
                let message =
                    format!("{} looks at one row, so it takes no DISTINCT or FILTER", name.text);
                return Err(Problem::at(span, message));
            }
            let mut given = Vec::with_capacity(given);
            for argument in &call.arguments {
                given.push(self.expression(argument, scope, with, calls)?);
            }
            match (function, &mut given[..]) {
                (Function::NullIf, [one, other]) if !self.dialect.is_sqlite() => {
                    // NULLIF has the type of its first argument, whose cast `coerce_comparison` may
                    // strip.
                    let kept = matches!(one, Expr::Cast(it, _) if it.literal().is_some())
                        .then(|| one.clone());
                    self.adapt(one, other, span)?;
                    if let Some(kept) = kept {
                        *one = kept;
                    }
                }
                (Function::Coalesce | Function::Least | Function::Greatest, given) => {
                    self.alike(&mut given.iter_mut().collect::<Vec<_>>(), span)?;
                }
                (Function::Round | Function::Trunc, [number, _])
                    if self.kind(number) == Some(Type::Real) && !self.dialect.is_sqlite() =>
                {
                    let message = format!(
                        "{} takes a number of digits for NUMERIC alone, not for DOUBLE PRECISION",
                        name.text
                    );
                    return Err(Problem::at(span, message)
                        .hint(format!("a cast makes it exact: {}(x::numeric, 2)", name.text)));
                }
                _ => {}
            }
            let is_abs = function == Function::Abs;
            let call = Expr::Call(function, given);
            return Ok(if is_abs { self.fitting(call) } else { call });
        }
        let Some(function) = Aggregate::named(&name.text, self.dialect) else {
            if WindowFunction::named(&name.text).is_some() {
                let message = format!("{} needs OVER (…): the rows that it looks at", name.text);
                return Err(Problem::at(span, message));
            }
            let problem = Problem::at(name.span, format!("there is no function {}", name.text));
            return Err(problem.meant(nearest(&name.text, Function::names())));
        };
        if let Some(place) = calls.refused {
            let message = format!("{} looks at many rows, so it cannot stand {place}", name.text);
            let problem = Problem::at(span, message);
            let is_where = place == "in WHERE";
            return Err(if is_where { problem.hint("HAVING can ask for it") } else { problem });
        }
        self.aggregate(function, call, span, scope, with, calls)
    }

    fn aggregate(
        &mut self,
        function: Aggregate,
        call: &Call,
        span: Span,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let name = &call.name.text;
        let most = if function == Aggregate::Join { 2 } else { 1 };
        let is_counted = function == Aggregate::Count && (call.star || call.arguments.is_empty());
        if !is_counted && (call.star || call.arguments.is_empty() || call.arguments.len() > most) {
            let message = format!("{name} takes one value, not {}", call.arguments.len());
            return Err(Problem::at(span, message));
        }
        if call.distinct && call.arguments.len() == 2 && self.dialect.is_sqlite() {
            return Err(Problem::at(span, "with DISTINCT there is only one value"));
        }
        let mut inner = Calls::none("within another one");
        let mut given = Vec::new();
        for argument in call.arguments.iter().chain(&call.filter) {
            given.push(self.expression(argument, scope, with, &mut inner)?);
        }
        let mut named = Ids::default();
        given.iter().for_each(|it| named.add_named(it));
        if !self.dialect.is_sqlite() && scope.is_outside(&named) {
            let message = format!("{name} names only columns of the query round this one");
            return Err(Problem::at(span, message).hint("work it out there, and name it with AS"));
        }
        let filter = if call.filter.is_some() { given.pop() } else { None };
        let separator = if given.len() == 2 { given.pop() } else { None };
        let argument = given.pop();
        if let (Some(kind), false) =
            (argument.as_ref().and_then(|it| self.kind(it)), self.dialect.is_sqlite())
        {
            let sums = matches!(function, Aggregate::Sum | Aggregate::Avg);
            if sums && !kind.is_number() && kind != Type::Interval {
                return Err(Problem::at(
                    span,
                    format!("{name} takes numbers, not {}", kind.word()),
                ));
            }
        }
        let function = self.summed(function, argument.as_ref());
        let made = AggregateCall { function, argument, separator, distinct: call.distinct, filter };
        // Deduplicate identical aggregates. Literals must match exactly: 1.0 equals 1.00, but the
        // results differ in scale.
        let is_same = |known: &AggregateCall| *known == made && literals(known) == literals(&made);
        if let Some((_, id)) = calls.found.iter().find(|(known, _)| is_same(known)) {
            return Ok(Expr::Column(*id));
        }
        let kind = self.aggregate_kind(function, made.argument.as_ref());
        let id = self.column(Known { name: name.clone(), kind, source: None });
        calls.found.push((made, id));
        Ok(Expr::Column(id))
    }

    /// Evaluates LIMIT or OFFSET; `None` if absent or NULL.
    pub fn amount(&mut self, expr: Option<&ast::Expr>) -> Outcome<Option<u64>> {
        let Some(expr) = expr else { return Ok(None) };
        match self.value(expr)? {
            Value::Null => Ok(None),
            Value::Integer(count) if count >= 0 => Ok(Some(count as u64)),
            // In SQLite a negative value means no limit.
            Value::Integer(_) if self.dialect.is_sqlite() => Ok(None),
            _ => Err(Problem::at(expr.span, "a number of rows is expected here, 0 or more")),
        }
    }
}

/// The type and formatted value of each literal in `call`.
fn literals(call: &AggregateCall) -> Vec<(Discriminant<Value>, String)> {
    fn of_plan(plan: &Plan, found: &mut Vec<(Discriminant<Value>, String)>) {
        plan.expressions(&mut |it| of(it, found));
        plan.inputs(&mut |it| of_plan(it, found));
    }
    fn of(expr: &PlanExpr, found: &mut Vec<(Discriminant<Value>, String)>) {
        if let Some(value) = expr.literal() {
            found.push((discriminant(value), value.shown(Dialect::Postgres)));
        }
        if let Some(query) = expr.own_query() {
            of_plan(query, found);
        }
        expr.parts(&mut |it| of(it, found));
    }
    let mut found = Vec::new();
    for expr in [&call.argument, &call.separator, &call.filter].into_iter().flatten() {
        of(expr, &mut found);
    }
    found
}
