//! Binds aggregate calls.

use super::domain::array_of_domain;
use super::expression::{CallCollector, ScalarContext, argument_count_error};
use super::json::reject_json_comparison;
use super::{Binder, CteScope, Scope};
use crate::plan::{Aggregate, AggregateCall, ColumnInfo, ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::FunctionCall;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{ElementType, SqlError, SqlResult, SqlState, Type, Value};

impl Binder<'_> {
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
        let (bound, data_type) = self.bind_aggregate_call(function, call, span, scope, ctes)?;
        let (name, mut referenced) = (&call.name.text, ColumnSet::default());
        bound.exprs().for_each(|it| referenced.add_expr(it));
        if !self.dialect.is_sqlite() && scope.has_only_outer_references(&referenced) {
            let message =
                format!("aggregate {name} over only outer query columns is not supported");
            return Err(SqlError::at(SqlState::FeatureNotSupported, span, message)
                .hint("compute the aggregate in the outer query and refer to it by an alias"));
        }
        if let Some((_, id)) = calls.aggregates.iter().find(|(existing, _)| *existing == bound) {
            return Ok(Expr::Column(*id));
        }
        let id = self.add_column(ColumnInfo { name: name.clone(), data_type, source: None });
        if let (Aggregate::ArrayAgg(_), Some(item)) = (bound.function, &bound.argument) {
            self.set_domain(id, self.domain_of(item).and_then(array_of_domain));
        }
        calls.aggregates.push((bound, id));
        Ok(Expr::Column(id))
    }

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
        let (min_args, max_args) = function.arity(self.dialect);
        let found = call.arguments.len() + if call.within_group { call.order_by.len() } else { 0 };
        if !(min_args..=max_args).contains(&found) || call.within_group && call.order_by.len() > 1 {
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

    /// Returns the call and its result type.
    fn bind_aggregate_call(
        &mut self,
        function: Aggregate,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<(AggregateCall, Option<Type>)> {
        let inner = &mut CallCollector::forbidden(ScalarContext::AggregateArgument);
        let args = call.arguments.iter().map(|it| self.bind_expr(it, scope, ctes, inner));
        let mut args = args.collect::<SqlResult<Vec<_>>>()?;
        let filter =
            call.filter.as_ref().map(|it| self.bind_expr(it, scope, ctes, inner)).transpose()?;
        filter.iter().try_for_each(|it| self.require_boolean(it, span))?;
        let mut order_by = Vec::new();
        for key in &call.order_by {
            let sort = self.sort_key(key, /* column */ 0);
            order_by.push((
                self.bind_expr(&key.expr, scope, ctes, inner)?,
                sort.descending,
                sort.nulls_first,
            ));
        }
        if call.within_group {
            if args.iter().any(|it| ColumnSet::from_expr(it) != ColumnSet::default()) {
                return Err(unsupported("a percentile that is not a constant").with_span(span));
            }
            args.insert(0, order_by[0].0.clone());
        }
        if call.distinct && !self.dialect.is_sqlite() {
            args.iter().try_for_each(|arg| reject_json_comparison(self.infer_type(arg)))?;
            sort_by_arguments(&mut order_by, &args, span)?;
        }
        if !function.is_buffered() {
            order_by.clear();
        }
        let (function, data_type) = self.resolve_aggregate(function, &mut args, span)?;
        let mut args = args.into_iter();
        let (argument, second_argument, distinct) = (args.next(), args.next(), call.distinct);
        Ok((
            AggregateCall { function, argument, second_argument, distinct, filter, order_by },
            data_type,
        ))
    }

    /// Converts the arguments, and returns the overload for their types with its result type.
    pub(super) fn resolve_aggregate(
        &self,
        function: Aggregate,
        args: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<(Aggregate, Option<Type>)> {
        let types: Vec<_> = args.iter().map(|it| self.infer_type(it)).collect();
        let (input, second) = (types.first().copied().flatten(), types.get(1).copied().flatten());
        let is_valid = input.is_none_or(|it| accepts(function, it));
        if !is_valid && !self.dialect.is_sqlite() {
            let names: Vec<_> = types.iter().map(|it| it.map_or("unknown", Type::name)).collect();
            let message =
                format!("function {}({}) does not exist", function.name(), names.join(", "));
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
        }
        let input = input.unwrap_or(Type::Text);
        let mut convert = |targets: [Type; 2]| -> SqlResult<()> {
            for (arg, target) in args.iter_mut().zip(targets) {
                *arg = self.convert(arg.clone(), target, span)?;
            }
            Ok(())
        };
        Ok(match function {
            Aggregate::ArrayAgg(_) => {
                (Aggregate::ArrayAgg(input), input.array_of().or(Some(input)))
            }
            Aggregate::Percentile { continuous, .. } => {
                let input = if continuous && input != Type::Interval { Type::Real } else { input };
                let is_list = second.is_some_and(Type::is_array);
                convert([
                    input,
                    if is_list { Type::Array(ElementType::Real) } else { Type::Real },
                ])?;
                let result = input.array_of().filter(|_| is_list).or(Some(input));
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
            Aggregate::StringAgg if types.contains(&Some(Type::Char(None))) => {
                convert([Type::Text; 2])?;
                (function, Some(Type::Text))
            }
            Aggregate::JsonAgg { result, .. } => {
                self.convert_to_json(args, span)?;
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
        })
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

/// PostgreSQL implements DISTINCT by sorting, which shows in the result of `array_agg`.
fn sort_by_arguments(
    order_by: &mut Vec<(PlanExpr, bool, bool)>,
    args: &[PlanExpr],
    span: Span,
) -> SqlResult<()> {
    if !order_by.iter().all(|(key, ..)| args.contains(key)) {
        let message =
            "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list";
        return Err(SqlError::at(SqlState::InvalidColumnReference, span, message));
    }
    order_by.extend(args.iter().map(|it| (it.clone(), false, false)));
    Ok(())
}
