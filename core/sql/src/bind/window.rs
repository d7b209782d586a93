//! Binds window functions and their frames.

use super::expression::Calls;
use super::{Binder, Scope, With};
use crate::parse::ast::{self, Call, Edge, Expr as Written, FrameUnit, Name, Order, Window};
use crate::plan::{Aggregate, Expr, Frame, Known, PlanExpr, WindowCall, WindowFunction};
use crate::problem::{Outcome, Problem, Span};
use crate::value::{Type, Value};
use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

impl Binder<'_> {
    pub(super) fn over_window(
        &mut self,
        call: &Call,
        over: &Window,
        span: Span,
        scope: &Scope<'_>,
        with: Option<&With<'_>>,
        calls: &mut Calls,
    ) -> Outcome<PlanExpr> {
        let name = &call.name.text;
        let Some(windows) = calls.windows.take() else {
            let message =
                "a window function stands in SELECT or ORDER BY, and not within another one";
            return Err(
                Problem::at(span, message).hint("a query round this one can ask for its value")
            );
        };
        let count = call.arguments.len();
        let (function, aggregate) = match WindowFunction::named(name) {
            Some((function, least, most)) => {
                if count < least || count > most || call.star || call.distinct {
                    let message = format!("{name} takes {least} to {most} values, not {count}");
                    return Err(Problem::at(span, message));
                }
                (function, None)
            }
            None => {
                let Some(function) = Aggregate::named(name, self.dialect) else {
                    return Err(Problem::at(
                        call.name.span,
                        format!("there is no window function {name}"),
                    ));
                };
                let most = if function == Aggregate::Join { 2 } else { 1 };
                if count > most || count == 0 && function != Aggregate::Count {
                    return Err(Problem::at(span, format!("{name} takes one value, not {count}")));
                }
                (WindowFunction::Aggregate, Some((function, call.distinct)))
            }
        };
        if call.distinct {
            return Err(Problem::at(span, "a window function takes no DISTINCT")
                .hint("a query round this one can count different values"));
        }
        let over = whole(over, &calls.named)?;
        let mut given = Vec::with_capacity(count);
        for expr in &call.arguments {
            given.push(self.expression(expr, scope, with, calls)?);
        }
        if let (WindowFunction::Lag | WindowFunction::Lead, [value, _, default]) =
            (function, &mut given[..])
        {
            // The default must have the type of the value.
            self.alike(&mut [value, default], span)?;
        }
        let mut filter = None;
        if let Some(condition) = &call.filter {
            if aggregate.is_none() {
                let message = format!("{name} takes no FILTER, as it is no aggregate");
                return Err(Problem::at(condition.span, message));
            }
            let bound = self.expression(condition, scope, with, calls)?;
            self.needs_truth(&bound, condition.span)?;
            filter = Some(bound);
        }
        let mut partition = Vec::with_capacity(over.partition.len());
        for expr in &over.partition {
            partition.push(self.expression(expr, scope, with, calls)?);
        }
        let mut order = Vec::with_capacity(over.order.len());
        for key in &over.order {
            let by = self.expression(&key.by, scope, with, calls)?;
            let sort = self.key_of(key, 0);
            order.push((by, sort.descending, sort.nulls_first));
        }
        let frame = match &over.frame {
            Some(frame) => self.frame(frame, &order)?,
            None => Frame::default(),
        };
        let aggregate = aggregate.map(|(it, distinct)| (self.summed(it, given.first()), distinct));
        let kind = match (function, aggregate) {
            (_, Some((aggregate, _))) => self.aggregate_kind(aggregate, given.first()),
            (
                WindowFunction::Lag
                | WindowFunction::Lead
                | WindowFunction::FirstValue
                | WindowFunction::LastValue
                | WindowFunction::NthValue,
                None,
            ) => given.first().and_then(|it| self.kind(it)),
            (WindowFunction::PercentRank | WindowFunction::CumeDist, None) => Some(Type::Real),
            _ => Some(Type::BigInt),
        };
        let id = self.column(Known { name: name.clone(), kind, source: None });
        let mut windows = windows;
        windows
            .push((WindowCall { function, aggregate, given, filter, partition, order, frame }, id));
        calls.windows = Some(windows);
        Ok(Expr::Column(id))
    }
    fn frame(&mut self, frame: &ast::Frame, order: &[(PlanExpr, bool, bool)]) -> Outcome<Frame> {
        let refuse = |message: &str| Err(Problem::at(frame.span, message));
        match (&frame.from, &frame.to) {
            (Edge::Last, _) => return refuse("a frame cannot begin with UNBOUNDED FOLLOWING"),
            (_, Edge::First) => return refuse("a frame cannot end with UNBOUNDED PRECEDING"),
            (Edge::Here | Edge::After(_), Edge::Before(_)) | (Edge::After(_), Edge::Here) => {
                return refuse("this frame ends before it begins");
            }
            _ => {}
        }
        let is_far = |edge: &Edge<Written>| matches!(edge, Edge::Before(_) | Edge::After(_));
        if frame.unit == FrameUnit::Groups && order.is_empty() {
            return refuse("GROUPS needs ORDER BY: groups are equal in it");
        }
        let mut kind = Some(Type::BigInt);
        if frame.unit == FrameUnit::Range && (is_far(&frame.from) || is_far(&frame.to)) {
            let [(by, ..)] = order else {
                return refuse("RANGE with a distance needs ORDER BY with one key");
            };
            kind = self.kind(by);
            if kind.is_none_or(|it| !it.is_number()) && !self.dialect.is_sqlite() {
                return refuse("RANGE with a distance needs rows in the order of numbers");
            }
        }
        Ok(Frame {
            unit: frame.unit,
            from: self.edge(&frame.from, kind)?,
            to: self.edge(&frame.to, kind)?,
            without: frame.without,
        })
    }

    fn edge(&mut self, edge: &Edge<Written>, kind: Option<Type>) -> Outcome<Edge<Value>> {
        let mut distance = |by: &Written| match self.value(by)? {
            Value::Integer(by) if by >= 0 => Ok(Value::Integer(by)),
            Value::Real(by) if by >= 0.0 && !kind.is_some_and(Type::is_whole) => {
                Ok(Value::Real(by))
            }
            Value::Numeric(by) if !by.is_negative() && !kind.is_some_and(Type::is_whole) => {
                Ok(Value::Numeric(by))
            }
            _ => {
                let whole = if kind.is_some_and(Type::is_whole) { "whole " } else { "" };
                Err(Problem::at(by.span, format!("a {whole}number is expected here, 0 or more")))
            }
        };
        Ok(match edge {
            Edge::First => Edge::First,
            Edge::Before(by) => Edge::Before(distance(by)?),
            Edge::Here => Edge::Here,
            Edge::After(by) => Edge::After(distance(by)?),
            Edge::Last => Edge::Last,
        })
    }
}

/// Merges `window` with the named window that it references.
fn whole<'w>(window: &'w Window, named: &[(Name, Window)]) -> Outcome<Cow<'w, Window>> {
    let Some((name, is_alone)) = &window.base else { return Ok(Cow::Borrowed(window)) };
    let Some(at) = named.iter().position(|it| it.0.text == name.text) else {
        let names = named.iter().map(|it| it.0.text.as_str());
        let problem = Problem::at(name.span, format!("there is no window {}", name.text));
        return Err(problem.meant(shardlab_base::text::nearest(&name.text, names)));
    };
    // A window may reference only earlier windows.
    let base = whole(&named[at].1, &named[..at])?.into_owned();
    if *is_alone {
        return Ok(Cow::Owned(base));
    }
    let again = if base.frame.is_some() {
        "has a frame, so nothing can be added to it"
    } else if !window.partition.is_empty() {
        "says already what PARTITION BY is, or that there is none"
    } else if !window.order.is_empty() && !base.order.is_empty() {
        "has ORDER BY already"
    } else {
        let order: Vec<Order> =
            if base.order.is_empty() { window.order.clone() } else { base.order };
        let frame = window.frame.clone();
        return Ok(Cow::Owned(Window { base: None, partition: base.partition, order, frame }));
    };
    Err(Problem::at(name.span, format!("window {} {again}", name.text)))
}
