//! Binds the calls of window functions, such as `rank() OVER (PARTITION BY city ORDER BY age)`.
//!
//! A window function reads other rows than the current one, so it cannot be evaluated inside an
//! expression. The call moves to the `CallCollector` and leaves a column in its place, which a
//! `Window` operator later supplies. For example, `rank() OVER w + 1` becomes that column plus 1.
//!
//! Each call carries its own copy of its window, with any reference to the WINDOW clause resolved.
//! A window consists of the PARTITION BY keys, the ORDER BY keys and the *frame*. The frame selects
//! the rows around the current one that the function sees; `window_frame` binds it.

use super::aggregate::AggregateOverload;
use super::call::argument_count_error;
use super::call_collector::{CallCollector, CollectedCall};
use super::coercion::without_scale;
use super::refinement::is_domain;
use super::{Binder, CteScope, Scope};
use crate::optimizer::is_volatile;
use crate::plan::{
    Aggregate, ColumnInfo, Expr, OrderKey, PlanExpr, Signature, WindowAggregate, WindowCall,
    WindowFrame, WindowFunction,
};
use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, FunctionCall, OrderByExpr, WindowSpec};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// The function that a call with OVER names: a window function proper, or an aggregate.
struct Callee {
    function: WindowFunction,
    /// Set if `function` is `WindowFunction::Aggregate`.
    aggregate: Option<WindowAggregate>,
}

/// The bound parts of an OVER clause.
struct BoundWindow {
    partition_by: Vec<PlanExpr>,
    order_by: Vec<OrderKey<PlanExpr>>,
    frame: WindowFrame,
}

impl Binder<'_> {
    /// Adds the call to `calls.windows` and returns a reference to the column of its result.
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
        // `calls.windows` collects the query's window calls, and is `None` where they are
        // forbidden. It stays `None` while this call is bound, which rejects nested calls.
        let Some(mut windows) = calls.windows.take() else {
            let message =
                "window functions are only allowed in SELECT and ORDER BY, and cannot be nested";
            return Err(SqlError::at(SqlState::WindowingError, span, message)
                .hint("compute the window function in a subquery"));
        };

        let Callee { function, mut aggregate } = self.find_window_function(call, span)?;
        reject_unsupported_modifiers(call, span)?;
        let is_named = over.base.is_some();
        let over = resolve_window(over, &calls.named_windows)?;

        let mut args = Vec::with_capacity(call.arguments.len());
        for expr in &call.arguments {
            args.push(self.bind_expr(expr, scope, ctes, calls)?);
        }
        self.coerce_window_arguments(function, name, &mut args, span)?;
        let mut filter = None;
        if let Some(condition) = &call.filter {
            if aggregate.is_none() {
                let message =
                    format!("FILTER is not implemented for non-aggregate window function {name}");
                return Err(SqlError::at(SqlState::FeatureNotSupported, condition.span, message));
            }
            filter = Some(self.bind_condition(condition, scope, ctes, calls)?);
        }

        let BoundWindow { partition_by, order_by, frame } =
            self.bind_window(&over, scope, ctes, calls)?;

        // Add the column of the result.
        let data_type = match &mut aggregate {
            Some(aggregate) => {
                let AggregateOverload { function: overload, result_type } =
                    self.resolve_aggregate(aggregate.function, &mut args, span)?;
                aggregate.function = overload;
                result_type
            }
            None => self.window_result_type(function, &args),
        };
        let id = self.add_column(ColumnInfo { name: name.clone(), data_type, source: None });
        if aggregate.is_none() && function != WindowFunction::Ntile {
            // A function that passes a value on keeps its domain. In `lag(value, offset, default)`,
            // the result is either the first argument or the third.
            let alternatives = args.first().into_iter().chain(args.get(2));
            // As in PostgreSQL, the result of a function has no precision.
            self.set_refined_type(id, self.common_refined_type(alternatives).filter(is_domain));
        }
        let call = WindowCall { function, aggregate, args, filter, partition_by, order_by, frame };
        // Equal calls share a column, by which ORDER BY recognizes that it repeats an output.
        if !call.exprs().any(is_volatile)
            && let Some(existing) = windows.iter().find(|earlier| earlier.call == call)
        {
            let column = existing.column;
            calls.windows = Some(windows);
            return Ok(Expr::Column(column));
        }
        // Calls that share a window, by name or by spelling, must see the same order of rows. Each
        // evaluates its own copy of the keys, so `random()` would give each a different order.
        let may_share_keys = |earlier: &WindowCall| {
            (is_named && has_volatile_key(earlier))
                || (earlier.partition_by == call.partition_by && earlier.order_by == call.order_by)
        };
        if has_volatile_key(&call) && windows.iter().any(|earlier| may_share_keys(&earlier.call)) {
            self.reject_volatile_copy("the keys of several window calls", span)?;
        }
        windows.push(CollectedCall { call, column: id });
        calls.windows = Some(windows);
        Ok(Expr::Column(id))
    }

    /// Looks up the function that `call` names, and checks the number of its arguments.
    fn find_window_function(&self, call: &FunctionCall, span: Span) -> SqlResult<Callee> {
        let (name, arg_count) = (&call.name.text, call.arguments.len());
        if let Some(Signature { function, min_args, max_args }) = WindowFunction::from_name(name) {
            if arg_count < min_args || arg_count > max_args || call.star {
                return Err(argument_count_error(name, min_args, max_args, arg_count, span));
            }
            return Ok(Callee { function, aggregate: None });
        }
        let Some(function) = Aggregate::from_name(name, self.dialect) else {
            let message = format!("window function {name} does not exist");
            return Err(SqlError::at(SqlState::UndefinedFunction, call.name.span, message));
        };
        self.check_aggregate_syntax(function, call, span)?;
        let aggregate = Some(WindowAggregate { function, distinct: call.distinct });
        Ok(Callee { function: WindowFunction::Aggregate, aggregate })
    }

    /// Binds an OVER clause that `resolve_window` has already merged with any named window.
    fn bind_window(
        &mut self,
        over: &WindowSpec,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<BoundWindow> {
        let mut partition_by = Vec::with_capacity(over.partition_by.len());
        for expr in &over.partition_by {
            partition_by.push(self.bind_expr(expr, scope, ctes, calls)?);
        }
        let mut order_by = Vec::with_capacity(over.order_by.len());
        for key in &over.order_by {
            let expr = self.bind_expr(&key.expr, scope, ctes, calls)?;
            order_by.push(self.order_key(key, expr));
        }
        let frame = match &over.frame {
            Some(frame) => self.bind_frame(frame, &order_by)?,
            None => WindowFrame::default(),
        };
        Ok(BoundWindow { partition_by, order_by, frame })
    }

    /// The result type of a window function that is not an aggregate.
    fn window_result_type(&self, function: WindowFunction, args: &[PlanExpr]) -> Option<Type> {
        match function {
            WindowFunction::Lag
            | WindowFunction::Lead
            | WindowFunction::FirstValue
            | WindowFunction::LastValue
            | WindowFunction::NthValue => self.infer_type(args.first()?).map(without_scale),
            WindowFunction::PercentRank | WindowFunction::CumeDist => Some(Type::Real),
            WindowFunction::Ntile => Some(Type::Integer),
            // The remaining functions number or rank rows.
            _ => Some(Type::BigInt),
        }
    }

    /// Coerces the default of `lag` and `lead`, and checks the arguments that count rows or groups.
    fn coerce_window_arguments(
        &self,
        function: WindowFunction,
        name: &str,
        args: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<()> {
        if let (WindowFunction::Lag | WindowFunction::Lead, [value, _, default]) =
            (function, &mut *args)
        {
            // The default must have the type of the value.
            self.unify_types(&mut [value, default], span)?;
        }
        if let ("ntile", [count]) | ("lag" | "lead" | "nth_value", [_, count, ..]) = (name, args)
            && !self.dialect.is_sqlite()
        {
            self.coerce_literal(count, Type::Integer, span)?;
            let is_narrow = |data_type| matches!(data_type, Type::SmallInt | Type::Integer);
            if let Some(found) = self.infer_type(count).filter(|found| !is_narrow(*found)) {
                let message = format!("function {name} expects an integer, found {}", found.name());
                return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
            }
        }
        Ok(())
    }
}

fn has_volatile_key(call: &WindowCall) -> bool {
    let sort_keys = call.order_by.iter().map(|key| &key.expr);
    call.partition_by.iter().chain(sort_keys).any(is_volatile)
}

/// Like PostgreSQL, we allow neither ORDER BY nor DISTINCT inside the call of a window function.
fn reject_unsupported_modifiers(call: &FunctionCall, span: Span) -> SqlResult<()> {
    if !call.order_by.is_empty() {
        let message = "aggregate ORDER BY is not implemented for window functions";
        return Err(SqlError::at(SqlState::FeatureNotSupported, span, message));
    }
    if call.distinct {
        return Err(SqlError::at(
            SqlState::FeatureNotSupported,
            span,
            "DISTINCT is not implemented for window functions",
        )
        .hint("remove duplicates in a subquery first"));
    }
    Ok(())
}

/// Merges `window` with the named window that it references. `named` holds the definitions of the
/// WINDOW clause.
fn resolve_window<'w>(
    window: &'w WindowSpec,
    named: &[ast::NamedWindow],
) -> SqlResult<Cow<'w, WindowSpec>> {
    let Some(ast::WindowReference { name, is_bare }) = &window.base else {
        return Ok(Cow::Borrowed(window));
    };
    let Some(index) = named.iter().position(|window| window.name.text == name.text) else {
        let names = named.iter().map(|window| window.name.text.as_str());
        let error = SqlError::at(
            SqlState::UndefinedObject,
            name.span,
            format!("window \"{}\" does not exist", name.text),
        );
        return Err(error.with_suggestion(shardlab_base::text::nearest(&name.text, names)));
    };
    // A window may reference only earlier windows.
    let referenced = &named[index].spec;
    let base = resolve_window(referenced, &named[..index])?.into_owned();
    // A bare reference is `OVER w`, as opposed to `OVER (w ...)`.
    if *is_bare {
        return Ok(Cow::Owned(base));
    }
    // A window that extends another may add only a missing ORDER BY and a frame.
    let conflict = if base.frame.is_some() {
        "cannot copy the frame clause"
    } else if !window.partition_by.is_empty() {
        "cannot override PARTITION BY clause"
    } else if !window.order_by.is_empty() && !base.order_by.is_empty() {
        "cannot override ORDER BY clause"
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
    Err(SqlError::at(
        SqlState::WindowingError,
        name.span,
        format!("{conflict} of window \"{}\"", name.text),
    ))
}
