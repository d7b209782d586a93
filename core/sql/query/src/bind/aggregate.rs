//! Binds aggregate calls.
//!
//! An aggregate cannot be evaluated inside an expression, because it needs an operator that sees
//! all the rows of a group. The call is therefore moved to the `CallCollector`, and the expression
//! keeps a new column that stands for its result. For example, `sum(x) / count(*)` becomes the
//! quotient of two columns, which `group` later defines with an `Aggregate` operator. Equal calls
//! share a column, unless they are volatile.

use super::call::argument_count_error;
use super::call_collector::{CallCollector, CollectedCall, ScalarContext, VolatileSharing};
use super::json::reject_json_comparison;
use super::refinement::array_of_domain;
use super::{Binder, CteScope, Scope};
use crate::optimizer::is_volatile;
use crate::plan::{Aggregate, AggregateCall, ColumnInfo, ColumnSet, Expr, OrderKey, PlanExpr};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::FunctionCall;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{ElementType, SqlError, SqlResult, SqlState, Type, Value};

/// An aggregate, specialized for the types of its arguments.
pub(super) struct AggregateOverload {
    pub(super) function: Aggregate,
    pub(super) result_type: Option<Type>,
}

/// A bound call, and the type of its result.
struct TypedCall {
    call: AggregateCall,
    data_type: Option<Type>,
}

impl Binder<'_> {
    /// Adds the call to `calls.aggregates`, and returns the column of its result.
    pub(super) fn bind_aggregate(
        &mut self,
        function: Aggregate,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        self.check_aggregate_syntax(function, call, span)?;
        let TypedCall { call: bound, data_type } =
            self.bind_aggregate_call(function, call, span, scope, ctes)?;
        let name = &call.name.text;
        let mut referenced = ColumnSet::default();
        bound.exprs().for_each(|expr| referenced.add_expr(expr));
        // In PostgreSQL such a call would aggregate the rows of the outer query.
        if !self.dialect.is_sqlite() && scope.has_only_outer_references(&referenced) {
            let message =
                format!("aggregate {name} over only outer query columns is not supported");
            return Err(SqlError::at(SqlState::FeatureNotSupported, span, message)
                .hint("compute the aggregate in the outer query and refer to it by an alias"));
        }
        if let Some(existing) = calls.aggregates.iter().find(|existing| existing.call == bound) {
            if !bound.exprs().any(is_volatile) {
                return Ok(Expr::Column(existing.column));
            }
            if calls.volatile_sharing != VolatileSharing::Forbidden {
                calls.volatile_sharing = VolatileSharing::Used;
                return Ok(Expr::Column(existing.column));
            }
        }
        let id = self.add_column(ColumnInfo { name: name.clone(), data_type, source: None });
        if let (Aggregate::ArrayAgg(_), Some(item)) = (bound.function, &bound.argument) {
            self.set_refined_type(id, self.refined_type_of(item).and_then(array_of_domain));
        }
        calls.aggregates.push(CollectedCall { call: bound, column: id });
        Ok(Expr::Column(id))
    }

    /// Checks the number of arguments, and the use of `*`, DISTINCT and WITHIN GROUP.
    pub(super) fn check_aggregate_syntax(
        &self,
        function: Aggregate,
        call: &FunctionCall,
        span: Span,
    ) -> SqlResult<()> {
        let name = &call.name.text;
        if function.is_ordered_set() != call.within_group {
            let rule = if call.within_group { "not allowed" } else { "required" };
            let message = format!("WITHIN GROUP is {rule} for aggregate {name}");
            return Err(SqlError::at(SqlState::WrongObjectType, span, message));
        }
        let (min_args, max_args) = function.arity(self.dialect).into_inner();
        // The key of WITHIN GROUP counts as an argument.
        let found = call.arguments.len() + if call.within_group { call.order_by.len() } else { 0 };
        let has_extra_keys = call.within_group && call.order_by.len() > 1;
        if !(min_args..=max_args).contains(&found) || has_extra_keys {
            // Only `count(*)` goes without an argument, so the message asks for at least one.
            return Err(argument_count_error(name, min_args.max(1), max_args, found, span));
        }
        if found == 0 && !call.star && !self.dialect.is_sqlite() {
            let message = "count(*) must be used to call a parameterless aggregate function";
            return Err(SqlError::at(SqlState::WrongObjectType, span, message));
        }
        if call.distinct && found == 2 && self.dialect.is_sqlite() {
            let message = "DISTINCT aggregates must have exactly one argument";
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        }
        Ok(())
    }

    fn bind_aggregate_call(
        &mut self,
        function: Aggregate,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<TypedCall> {
        let inner = &mut CallCollector::forbidden(ScalarContext::AggregateArgument);
        let args = call.arguments.iter().map(|arg| self.bind_expr(arg, scope, ctes, inner));
        let mut args = args.collect::<SqlResult<Vec<_>>>()?;
        let filter = call
            .filter
            .as_ref()
            .map(|condition| self.bind_expr(condition, scope, ctes, inner))
            .transpose()?;
        filter.iter().try_for_each(|condition| self.require_boolean(condition, span))?;
        let mut order_by = Vec::new();
        for key in &call.order_by {
            let expr = self.bind_expr(&key.expr, scope, ctes, inner)?;
            order_by.push(self.order_key(key, expr));
        }
        // The key of WITHIN GROUP is the aggregated value, so it becomes the first argument.
        if call.within_group {
            let varies = |arg: &PlanExpr| {
                ColumnSet::from_expr(arg) != ColumnSet::default() || is_volatile(arg)
            };
            if args.iter().any(varies) {
                return Err(unsupported("a percentile that is not a constant").with_span(span));
            }
            args.insert(0, order_by[0].expr.clone());
        }
        // The executor finds duplicates by the sort keys, if there are any, in both dialects.
        if call.distinct && (!self.dialect.is_sqlite() || !order_by.is_empty()) {
            args.iter().try_for_each(|arg| reject_json_comparison(self.infer_type(arg)))?;
            sort_by_arguments(&mut order_by, &args, span)?;
        }
        // Only an aggregate that buffers its input depends on the order.
        if !function.is_buffered() {
            order_by.clear();
        }
        // The executor evaluates the arguments and the sort keys separately.
        if order_by.iter().any(|key| args.contains(&key.expr) && is_volatile(&key.expr)) {
            self.reject_volatile_copy("an argument by which an aggregate sorts", span)?;
        }
        let AggregateOverload { function, result_type } =
            self.resolve_aggregate(function, &mut args, span)?;
        let mut args = args.into_iter();
        let (argument, second_argument, distinct) = (args.next(), args.next(), call.distinct);
        let call =
            AggregateCall { function, argument, second_argument, distinct, filter, order_by };
        Ok(TypedCall { call, data_type: result_type })
    }

    /// Selects the overload for the types of `args`, and converts them to its parameter types.
    pub(super) fn resolve_aggregate(
        &self,
        function: Aggregate,
        args: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<AggregateOverload> {
        let types: Vec<_> = args.iter().map(|arg| self.infer_type(arg)).collect();
        let (input, second) = (types.first().copied().flatten(), types.get(1).copied().flatten());
        self.check_argument_types(function, &types, span)?;
        let input = input.unwrap_or(Type::Text);
        // Converts the first and the second argument, as far as the call has them.
        let mut convert = |targets: [Type; 2]| -> SqlResult<()> {
            for (arg, target) in args.iter_mut().zip(targets) {
                *arg = self.convert(arg.clone(), target, span)?;
            }
            Ok(())
        };
        let (function, result_type) = match function {
            // Aggregating arrays adds a dimension, which does not change the type.
            Aggregate::ArrayAgg(_) => {
                (Aggregate::ArrayAgg(input), input.array_of().or(Some(input)))
            }
            Aggregate::Percentile { continuous, .. } => {
                // Interpolating between two numbers needs DOUBLE PRECISION.
                let input = if continuous && input != Type::Interval { Type::Real } else { input };
                // An array of fractions asks for an array of percentiles.
                let (fraction_type, result) = if second.is_some_and(Type::is_array) {
                    (Type::Array(ElementType::Real), input.array_of().or(Some(input)))
                } else {
                    (Type::Real, Some(input))
                };
                convert([input, fraction_type])?;
                (Aggregate::Percentile { continuous, input }, result)
            }
            Aggregate::Avg | Aggregate::Variance { .. } if input == Type::Float4 => {
                convert([Type::Real; 2])?;
                (function, Some(Type::Real))
            }
            Aggregate::Regression(statistic) => {
                convert([Type::Real; 2])?;
                (function, Some(statistic.result_type()))
            }
            Aggregate::StringAgg if input == Type::Bytes && !self.dialect.is_sqlite() => {
                convert([input; 2])?;
                (function, Some(input))
            }
            // The cast to TEXT drops the trailing spaces that a BPCHAR value carries.
            Aggregate::StringAgg if types.contains(&Some(Type::Char(None))) => {
                convert([Type::Text; 2])?;
                (function, Some(Type::Text))
            }
            Aggregate::JsonAgg { result, .. } => {
                self.convert_to_json(args, span)?;
                // PostgreSQL starts a new line for each element that is an array or a record.
                let is_multiline = input.is_array() || input == Type::Record;
                (Aggregate::JsonAgg { result, is_multiline }, Some(result))
            }
            Aggregate::JsonObjectAgg(result) => {
                self.convert_to_json(args, span)?;
                (function, Some(result))
            }
            _ => {
                let function = self.resolve_sum_overload(function, args.first());
                (function, self.aggregate_type(function, args.first()))
            }
        };
        Ok(AggregateOverload { function, result_type })
    }

    /// Fails if PostgreSQL has no overload of `function` for the argument `types`.
    fn check_argument_types(
        &self,
        function: Aggregate,
        types: &[Option<Type>],
        span: Span,
    ) -> SqlResult<()> {
        let input = types.first().copied().flatten();
        let second = types.get(1).copied().flatten();
        let is_valid = input.is_none_or(|input| accepts(function, input))
            && second.is_none_or(|second| accepts_second(function, input, second));
        if !is_valid && !self.dialect.is_sqlite() {
            let names: Vec<_> =
                types.iter().map(|found| found.map_or("unknown", Type::name)).collect();
            let message =
                format!("function {}({}) does not exist", function.name(), names.join(", "));
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
        }
        Ok(())
    }

    fn convert_to_json(&self, args: &mut [PlanExpr], span: Span) -> SqlResult<()> {
        for arg in args {
            let value = core::mem::replace(arg, Expr::Literal(Value::Null));
            *arg = self.bind_builtin("to_json", vec![self.padded(value)], span)?;
        }
        Ok(())
    }
}

/// Whether PostgreSQL defines `function` for a first argument of type `input`.
fn accepts(function: Aggregate, input: Type) -> bool {
    match function {
        Aggregate::Sum | Aggregate::Avg | Aggregate::Percentile { continuous: true, .. } => {
            input.is_number() || input == Type::Interval
        }
        Aggregate::Variance { .. } | Aggregate::Regression(_) => input.is_number(),
        Aggregate::BitAnd | Aggregate::BitOr | Aggregate::BitXor => input.is_integer(),
        Aggregate::BoolAnd | Aggregate::BoolOr => input == Type::Boolean,
        Aggregate::Min | Aggregate::Max => !matches!(
            input,
            Type::Record | Type::Json | Type::Jsonb | Type::Boolean | Type::Bytes | Type::Uuid
        ),
        Aggregate::StringAgg => input.is_string() || input == Type::Bytes,
        _ => true,
    }
}

/// Whether `function` takes an argument of type `second` after one of type `first`.
fn accepts_second(function: Aggregate, first: Option<Type>, second: Type) -> bool {
    match function {
        Aggregate::Regression(_) => second.is_number(),
        Aggregate::Percentile { .. } => second.element().unwrap_or(second).is_number(),
        Aggregate::StringAgg if first == Some(Type::Bytes) => second == Type::Bytes,
        Aggregate::StringAgg => second.is_string(),
        _ => true,
    }
}

/// Appends the arguments of a DISTINCT aggregate to its sort keys.
///
/// PostgreSQL finds duplicates by sorting the arguments, so `array_agg(DISTINCT x)` returns a
/// sorted array. Sorting by any other expression could separate equal arguments, and is an error.
fn sort_by_arguments(
    order_by: &mut Vec<OrderKey<PlanExpr>>,
    args: &[PlanExpr],
    span: Span,
) -> SqlResult<()> {
    if !order_by.iter().all(|key| args.contains(&key.expr)) {
        let message =
            "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
        return Err(SqlError::at(SqlState::InvalidColumnReference, span, message));
    }
    let ascending = |expr| OrderKey { expr, descending: false, nulls_first: false };
    order_by.extend(args.iter().cloned().map(ascending));
    Ok(())
}
