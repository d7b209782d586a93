//! Binds window functions and their frames.

use super::expression::CallCollector;
use super::{Binder, CteScope, Scope};
use crate::error::{Span, SqlError, SqlResult};
use crate::parse::ast::{
    self, Expr as AstExpr, FrameBound, FrameUnit, FunctionCall, Ident, OrderByExpr, WindowSpec,
};
use crate::plan::{Aggregate, ColumnInfo, Expr, PlanExpr, WindowCall, WindowFrame, WindowFunction};
use crate::value::{Type, Value};
use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

impl Binder<'_> {
    pub(super) fn bind_window_call(
        &mut self,
        call: &FunctionCall,
        over: &WindowSpec,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let name = &call.name.text;
        let Some(windows) = calls.windows.take() else {
            let message =
                "a window function stands in SELECT or ORDER BY, and not within another one";
            return Err(
                SqlError::at(span, message).hint("a query round this one can ask for its value")
            );
        };
        let count = call.arguments.len();
        let (function, aggregate) = match WindowFunction::from_name(name) {
            Some((function, min_args, max_args)) => {
                if count < min_args || count > max_args || call.star || call.distinct {
                    let message =
                        format!("{name} takes {min_args} to {max_args} values, not {count}");
                    return Err(SqlError::at(span, message));
                }
                (function, None)
            }
            None => {
                let Some(function) = Aggregate::from_name(name, self.dialect) else {
                    return Err(SqlError::at(
                        call.name.span,
                        format!("there is no window function {name}"),
                    ));
                };
                let max_args = if function == Aggregate::StringAgg { 2 } else { 1 };
                if count > max_args || count == 0 && function != Aggregate::Count {
                    return Err(SqlError::at(span, format!("{name} takes one value, not {count}")));
                }
                (WindowFunction::Aggregate, Some((function, call.distinct)))
            }
        };
        if call.distinct {
            return Err(SqlError::at(span, "a window function takes no DISTINCT")
                .hint("a query round this one can count different values"));
        }
        let over = resolve_window(over, &calls.named_windows)?;
        let mut args = Vec::with_capacity(count);
        for expr in &call.arguments {
            args.push(self.bind_expr(expr, scope, ctes, calls)?);
        }
        if let (WindowFunction::Lag | WindowFunction::Lead, [value, _, default]) =
            (function, &mut args[..])
        {
            // The default must have the type of the value.
            self.unify_types(&mut [value, default], span)?;
        }
        let mut filter = None;
        if let Some(condition) = &call.filter {
            if aggregate.is_none() {
                let message = format!("{name} takes no FILTER, as it is no aggregate");
                return Err(SqlError::at(condition.span, message));
            }
            let bound = self.bind_expr(condition, scope, ctes, calls)?;
            self.require_boolean(&bound, condition.span)?;
            filter = Some(bound);
        }
        let mut partition = Vec::with_capacity(over.partition_by.len());
        for expr in &over.partition_by {
            partition.push(self.bind_expr(expr, scope, ctes, calls)?);
        }
        let mut order = Vec::with_capacity(over.order_by.len());
        for key in &over.order_by {
            let sort_expr = self.bind_expr(&key.expr, scope, ctes, calls)?;
            let sort = self.sort_key(key, 0);
            order.push((sort_expr, sort.descending, sort.nulls_first));
        }
        let frame = match &over.frame {
            Some(frame) => self.frame(frame, &order)?,
            None => WindowFrame::default(),
        };
        let aggregate =
            aggregate.map(|(it, distinct)| (self.resolve_sum(it, args.first()), distinct));
        let data_type = match (function, aggregate) {
            (_, Some((aggregate, _))) => self.aggregate_type(aggregate, args.first()),
            (
                WindowFunction::Lag
                | WindowFunction::Lead
                | WindowFunction::FirstValue
                | WindowFunction::LastValue
                | WindowFunction::NthValue,
                None,
            ) => args.first().and_then(|it| self.infer_type(it)),
            (WindowFunction::PercentRank | WindowFunction::CumeDist, None) => Some(Type::Real),
            _ => Some(Type::BigInt),
        };
        let id = self.add_column(ColumnInfo { name: name.clone(), data_type, source: None });
        let mut windows = windows;
        windows
            .push((WindowCall { function, aggregate, args, filter, partition, order, frame }, id));
        calls.windows = Some(windows);
        Ok(Expr::Column(id))
    }
    fn frame(
        &mut self,
        frame: &ast::Frame,
        order: &[(PlanExpr, bool, bool)],
    ) -> SqlResult<WindowFrame> {
        let error = |message: &str| Err(SqlError::at(frame.span, message));
        match (&frame.start, &frame.end) {
            (FrameBound::UnboundedFollowing, _) => {
                return error("a frame cannot begin with UNBOUNDED FOLLOWING");
            }
            (_, FrameBound::UnboundedPreceding) => {
                return error("a frame cannot end with UNBOUNDED PRECEDING");
            }
            (FrameBound::CurrentRow | FrameBound::Following(_), FrameBound::Preceding(_))
            | (FrameBound::Following(_), FrameBound::CurrentRow) => {
                return error("this frame ends before it begins");
            }
            _ => {}
        }
        let has_offset = |frame_bound: &FrameBound<AstExpr>| {
            matches!(frame_bound, FrameBound::Preceding(_) | FrameBound::Following(_))
        };
        if frame.unit == FrameUnit::Groups && order.is_empty() {
            return error("GROUPS needs ORDER BY: groups are equal in it");
        }
        let mut data_type = Some(Type::BigInt);
        if frame.unit == FrameUnit::Range && (has_offset(&frame.start) || has_offset(&frame.end)) {
            let [(sort_expr, ..)] = order else {
                return error("RANGE with a distance needs ORDER BY with one key");
            };
            data_type = self.infer_type(sort_expr);
            if data_type.is_none_or(|it| !it.is_number()) && !self.dialect.is_sqlite() {
                return error("RANGE with a distance needs rows in the order of numbers");
            }
        }
        Ok(WindowFrame {
            unit: frame.unit,
            from: self.frame_bound(&frame.start, data_type)?,
            to: self.frame_bound(&frame.end, data_type)?,
            exclusion: frame.exclusion,
        })
    }

    fn frame_bound(
        &mut self,
        frame_bound: &FrameBound<AstExpr>,
        data_type: Option<Type>,
    ) -> SqlResult<FrameBound<Value>> {
        let mut eval_offset = |offset: &AstExpr| match self.eval_constant(offset)? {
            Value::Integer(offset) if offset >= 0 => Ok(Value::Integer(offset)),
            Value::Real(offset) if offset >= 0.0 && !data_type.is_some_and(Type::is_integer) => {
                Ok(Value::Real(offset))
            }
            Value::Numeric(offset)
                if !offset.is_negative() && !data_type.is_some_and(Type::is_integer) =>
            {
                Ok(Value::Numeric(offset))
            }
            _ => {
                let qualifier = if data_type.is_some_and(Type::is_integer) { "whole " } else { "" };
                Err(SqlError::at(
                    offset.span,
                    format!("a {qualifier}number is expected here, 0 or more"),
                ))
            }
        };
        Ok(match frame_bound {
            FrameBound::UnboundedPreceding => FrameBound::UnboundedPreceding,
            FrameBound::Preceding(offset) => FrameBound::Preceding(eval_offset(offset)?),
            FrameBound::CurrentRow => FrameBound::CurrentRow,
            FrameBound::Following(offset) => FrameBound::Following(eval_offset(offset)?),
            FrameBound::UnboundedFollowing => FrameBound::UnboundedFollowing,
        })
    }
}

/// Merges `window` with the named window that it references.
fn resolve_window<'w>(
    window: &'w WindowSpec,
    named: &[(Ident, WindowSpec)],
) -> SqlResult<Cow<'w, WindowSpec>> {
    let Some((name, is_bare_reference)) = &window.base else { return Ok(Cow::Borrowed(window)) };
    let Some(i) = named.iter().position(|it| it.0.text == name.text) else {
        let names = named.iter().map(|it| it.0.text.as_str());
        let error = SqlError::at(name.span, format!("there is no window {}", name.text));
        return Err(error.with_suggestion(shardlab_base::text::nearest(&name.text, names)));
    };
    // A window may reference only earlier windows.
    let base = resolve_window(&named[i].1, &named[..i])?.into_owned();
    if *is_bare_reference {
        return Ok(Cow::Owned(base));
    }
    let conflict = if base.frame.is_some() {
        "has a frame, so nothing can be added to it"
    } else if !window.partition_by.is_empty() {
        "says already what PARTITION BY is, or that there is none"
    } else if !window.order_by.is_empty() && !base.order_by.is_empty() {
        "has ORDER BY already"
    } else {
        let order: Vec<OrderByExpr> =
            if base.order_by.is_empty() { window.order_by.clone() } else { base.order_by };
        let frame = window.frame.clone();
        return Ok(Cow::Owned(WindowSpec {
            base: None,
            partition_by: base.partition_by,
            order_by: order,
            frame,
        }));
    };
    Err(SqlError::at(name.span, format!("window {} {conflict}", name.text)))
}
