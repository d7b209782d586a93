//! Decides what kind of function a call names, and binds the calls of scalar functions.
//!
//! A scalar function is either a builtin of the registry in `functions`, which `builtin` resolves,
//! or a *native* function, which is a variant of `Function` that the executor evaluates itself. A
//! name can be both, and the registry then wins if one of its overloads takes the arguments.

use super::call_collector::CallCollector;
use super::json::reject_json_comparison;
use super::{Binder, CteScope, Scope};
use crate::plan::{Aggregate, Expr, Function, PlanExpr, Signature, WindowFunction};
use crate::types::padding::observes_padding;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::FunctionCall;
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// Fails if the call of a scalar function has a clause that only an aggregate may have.
pub(super) fn reject_aggregate_clauses(call: &FunctionCall, span: Span) -> SqlResult<()> {
    let name = &call.name.text;
    if call.distinct || call.filter.is_some() || !call.order_by.is_empty() {
        let message = format!(
            "DISTINCT, ORDER BY or FILTER specified, but {name} is not an aggregate function"
        );
        return Err(SqlError::at(SqlState::WrongObjectType, span, message));
    }
    Ok(())
}

impl Binder<'_> {
    /// Binds a call of a window function, a session function, a scalar function or an aggregate,
    /// which are tried in that order.
    pub(super) fn bind_call(
        &mut self,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let name = &call.name;
        if let Some(over) = &call.over {
            return self.bind_window_call(call, over, span, scope, ctes, calls);
        }
        if let Some(value) = self.bind_session_function(call)? {
            reject_aggregate_clauses(call, span)?;
            return Ok(value);
        }
        let is_native =
            Function::from_name(&name.text, call.arguments.len(), self.dialect).is_some();
        if is_native || self.is_builtin(&name.text) {
            return self.bind_scalar_call(call, span, scope, ctes, calls);
        }
        let Some(function) = Aggregate::from_name(&name.text, self.dialect) else {
            if WindowFunction::from_name(&name.text).is_some() {
                if call.within_group {
                    return Err(unsupported("a hypothetical-set aggregate").with_span(span));
                }
                let message = format!("window function {} requires an OVER clause", name.text);
                return Err(SqlError::at(SqlState::WrongObjectType, span, message));
            }
            return Err(self.unknown_function_error(name));
        };
        // An aggregate over the columns of an outer query is valid even in this query's WHERE.
        // Binding comes before the check, so that such a call is reported as unsupported and not as
        // misplaced.
        let bound = self.bind_aggregate(function, call, span, scope, ctes, calls)?;
        match calls.forbidden_in {
            Some(context) => Err(context.aggregate_error(span)),
            None => Ok(bound),
        }
    }

    /// Binds a call of a function in the registry or, failing that, of a native one.
    fn bind_scalar_call(
        &mut self,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let (name, arg_count) = (&call.name.text, call.arguments.len());
        reject_aggregate_clauses(call, span)?;
        let mut args = Vec::with_capacity(arg_count);
        for argument in &call.arguments {
            let argument = self.bind_expr(argument, scope, ctes, calls)?;
            args.push(if observes_padding(name) { self.padded(argument) } else { argument });
        }
        let native = Function::from_name(name, arg_count, self.dialect);
        let Signature { function, min_args, max_args } = match native {
            Some(signature) if !self.has_overload(name, &args) => signature,
            _ => return self.bind_builtin(name, args, span),
        };
        if arg_count < min_args || arg_count > max_args || call.star {
            return Err(argument_count_error(name, min_args, max_args, arg_count, span));
        }
        self.coerce_native_arguments(function, &mut args, span)?;
        // `abs` overflows on the most negative value of an integer type.
        let is_abs = function == Function::Abs;
        let call = Expr::Call(function, args);
        Ok(if is_abs { self.range_checked(call) } else { call })
    }

    fn coerce_native_arguments(
        &self,
        function: Function,
        args: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<()> {
        match (function, args) {
            (Function::NullIf, [lhs, rhs]) if !self.dialect.is_sqlite() => {
                self.coerce_nullif(lhs, rhs, span)?;
            }
            (Function::Abs, [operand]) => {
                self.check_operand("function abs", operand, Type::is_number, span)?;
                // An untyped argument takes the preferred numeric type, DOUBLE PRECISION.
                if self.infer_type(operand).is_none() && !self.dialect.is_sqlite() {
                    *operand = self.convert(operand.clone(), Type::Real, span)?;
                }
            }
            (Function::Coalesce | Function::Least | Function::Greatest, args) => {
                self.unify_types(&mut args.iter_mut().collect::<Vec<_>>(), span)?;
                // LEAST and GREATEST compare their arguments.
                if function != Function::Coalesce {
                    reject_json_comparison(self.common_type(args.iter()))?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

pub(super) fn argument_count_error(
    function: &str,
    min_args: usize,
    max_args: usize,
    found: usize,
    span: Span,
) -> SqlError {
    let (qualifier, expected) = if min_args == max_args {
        ("", min_args)
    } else if found > max_args {
        ("at most ", max_args)
    } else {
        ("at least ", min_args)
    };
    let noun = if expected == 1 { "argument" } else { "arguments" };
    let message =
        format!("function {function} expects {qualifier}{expected} {noun}, found {found}");
    SqlError::at(SqlState::UndefinedFunction, span, message)
}
