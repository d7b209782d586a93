//! Binds set operations, VALUES, ORDER BY and LIMIT.

use super::expression::Calls;
use super::number::wider;
use super::scope::{How, Seen, Visible};
use super::select::place;
use super::{Binder, Bound, Scope, With};
use crate::parse::ast::{self, Order, Part, Query, SetKind, SetOperator};
use crate::plan::{ColumnId, Expr, Known, Operation, Plan, SortKey};
use crate::problem::{Outcome, Problem, Span};
use crate::value::Type;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// Bounds plan depth: each change of set operator adds a level.
const TURNS: u16 = 60;

impl Binder<'_> {
    pub(super) fn query(
        &mut self,
        query: &Query,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        if let Some(lock) = query.locks.first() {
            let message = "rows can only be locked by a whole query, not within one";
            return Err(Problem::at(lock.span, message));
        }
        let own = With { named: &query.with, own: None, up: with };
        let with = if query.with.is_empty() { with } else { Some(&own) };
        let mut bound = match (&query.first, query.rest.is_empty()) {
            (Part::Select(select), true) => self.select(select, &query.order, up, with)?,
            _ => {
                let bound = self.parts(&query.first, &query.rest, up, with)?;
                self.ordered(bound, &query.order, up, with)?
            }
        };
        let limit = self.amount(query.limit.as_ref())?;
        let skip = self.amount(query.offset.as_ref())?.unwrap_or(0);
        if limit.is_some() || skip > 0 {
            let columns = bound.plan.columns.clone();
            let operation = Operation::Limit(bound.plan.into(), skip, limit);
            bound.plan = Plan { operation, columns };
        }
        // Project away columns that only ORDER BY needed.
        if bound.plan.columns.len() > bound.names.len() {
            let columns = bound.plan.columns[..bound.names.len()].to_vec();
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            bound.plan = Plan { operation: Operation::Project(bound.plan.into(), exprs), columns };
        }
        Ok(bound)
    }

    pub(super) fn parts(
        &mut self,
        first: &Part,
        rest: &[(SetOperator, Part)],
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        let mut bound = self.part(first, up, with)?;
        let mut turns = 0;
        let mut at = 0;
        while let Some((operator, part)) = rest.get(at) {
            let mut right = self.part(part, up, with)?;
            at += 1;
            // In PostgreSQL INTERSECT binds tighter than the others.
            while let Some((next, part)) = rest.get(at)
                && next.kind == SetKind::Intersect
                && operator.kind != SetKind::Intersect
                && !self.dialect.is_sqlite()
            {
                let more = self.part(part, up, with)?;
                right = self.set(*next, right, more, span_of(part), &mut turns)?;
                at += 1;
            }
            bound = self.set(*operator, bound, right, span_of(part), &mut turns)?;
        }
        Ok(bound)
    }

    pub(super) fn part(
        &mut self,
        part: &Part,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        match part {
            Part::Select(select) => self.select(select, &[], up, with),
            Part::Query(query) => self.query(query, up, with),
            Part::Values(rows, span) => self.values(rows, *span, up, with),
        }
    }

    fn values(
        &mut self,
        rows: &[Vec<ast::Expr>],
        span: Span,
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        let width = rows.first().map_or(0, Vec::len);
        let mut values = Vec::with_capacity(rows.len());
        let mut kinds: Vec<Option<Type>> = vec![None; width];
        for row in rows {
            if row.len() != width {
                let message = format!("this row has {} values, the first has {width}", row.len());
                return Err(Problem::at(row.first().map_or(span, |it| it.span), message));
            }
            let mut bound = Vec::with_capacity(width);
            for (expr, kind) in row.iter().zip(&mut kinds) {
                let expr = self.expression(expr, up, with, &mut Calls::none("in VALUES"))?;
                *kind = wider(*kind, self.kind(&expr));
                bound.push(expr);
            }
            values.push(bound);
        }
        for row in &mut values {
            for (expr, kind) in row.iter_mut().zip(&kinds) {
                // In an INSERT, string literals take the type of the target column.
                let is_fit = match self.kind(expr) {
                    Some(own) => own.is_number(),
                    None => !self.writes && *kind != Some(Type::Text),
                };
                if let Some(kind) = kind.filter(|_| is_fit && !self.dialect.is_sqlite()) {
                    self.convert(expr, kind, span)?;
                }
            }
        }
        let names: Vec<String> = (1..=width).map(|at| format!("column{at}")).collect();
        let known = names.iter().zip(kinds).map(|(name, kind)| Known {
            name: name.clone(),
            kind,
            source: None,
        });
        let columns = known.map(|known| self.column(known)).collect();
        Ok(Bound { plan: Plan { operation: Operation::Values(values), columns }, names })
    }

    fn set(
        &mut self,
        operator: SetOperator,
        mut left: Bound,
        right: Bound,
        span: Span,
        turns: &mut u16,
    ) -> Outcome<Bound> {
        let (width, other) = (left.names.len(), right.names.len());
        if width != other {
            let message = format!("this query gives {other} columns, the one before it {width}");
            return Err(Problem::at(span, message));
        }
        let kinds = self.common(&left, &right, span)?;
        left.plan = self.held_as(left.plan, &kinds, span)?;
        let right = self.held_as(right.plan, &kinds, span)?;
        // Flatten a run of the same operator into one node.
        if let Operation::Set(known, inputs) = &mut left.plan.operation
            && *known == operator
        {
            inputs.push(right);
            for (id, kind) in left.plan.columns.iter().zip(kinds) {
                self.columns[*id as usize].kind = kind;
            }
            return Ok(left);
        }
        *turns += 1;
        if *turns > TURNS {
            let message = format!("UNION, EXCEPT and INTERSECT take turns more than {TURNS} times");
            return Err(Problem::at(span, message));
        }
        let mut columns = Vec::with_capacity(width);
        for (name, kind) in left.names.iter().zip(kinds) {
            columns.push(self.column(Known { name: name.clone(), kind, source: None }));
        }
        let operation = Operation::Set(operator, vec![left.plan, right]);
        Ok(Bound { plan: Plan { operation, columns }, names: left.names })
    }

    fn common(&self, left: &Bound, right: &Bound, span: Span) -> Outcome<Vec<Option<Type>>> {
        let kind = |id: &ColumnId| self.columns[*id as usize].kind;
        let pairs = left.plan.columns.iter().zip(&right.plan.columns).enumerate();
        let common = pairs.map(|(at, (one, other))| match (kind(one), kind(other)) {
            (Some(one), Some(other)) if !one.is_like(other) && !self.dialect.is_sqlite() => {
                let (at, one, other) = (at + 1, one.word(), other.word());
                let message = format!("column {at} is {other} here, but {one} before");
                Err(Problem::at(span, message))
            }
            (one, other) => Ok(wider(one, other)),
        });
        common.collect()
    }

    /// Binds an ORDER BY that may only refer to output columns, by name or ordinal.
    fn ordered(
        &mut self,
        bound: Bound,
        order: &[Order],
        up: &Scope<'_>,
        with: Option<&With<'_>>,
    ) -> Outcome<Bound> {
        if order.is_empty() {
            return Ok(bound);
        }
        let Bound { mut plan, names } = bound;
        let columns = names.iter().zip(&plan.columns);
        let columns =
            columns.map(|(name, id)| Seen { name: name.clone(), id: *id, how: How::Plainly });
        let source = Visible { name: None, columns: columns.collect() };
        let scope = Scope { sources: vec![source], up: Some(up) };
        let mut keys: Vec<SortKey> = Vec::with_capacity(order.len());
        for key in order {
            let by = match place(&key.by, &names, names.len())? {
                Some(at) => Expr::Column(plan.columns[at]),
                None => self.expression(&key.by, &scope, with, &mut Calls::none("here"))?,
            };
            let Expr::Column(id) = by else {
                let message = "what UNION and its like give is put in order by columns alone";
                return Err(Problem::at(key.by.span, message));
            };
            keys.push(self.key_of(key, id));
        }
        let columns = plan.columns.clone();
        plan = Plan { operation: Operation::Sort(plan.into(), keys), columns };
        Ok(Bound { plan, names })
    }
}

pub(super) fn span_of(part: &Part) -> Span {
    match part {
        Part::Select(select) => select.span,
        Part::Values(_, span) => *span,
        Part::Query(query) => span_of(&query.first),
    }
}
