//! Binds calls of the functions and operators in the `functions` registry.
//!
//! A call selects an overload by the types of its arguments, and casts the arguments to match.
//! For example, `repeat('a', 2::smallint)` selects `repeat(text, integer)`. The ranking of the
//! overloads is in `functions::resolve`.

use super::Binder;
use super::cast::strip_literal_cast;
use crate::functions::{self, Builtin, Param};
use crate::optimizer::fold_constants;
use crate::plan::{Expr, Function, PlanExpr};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::nearest;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value};

impl Binder<'_> {
    fn argument_types(&self, args: &[PlanExpr]) -> Vec<Option<Type>> {
        args.iter().map(|arg| self.infer_type(arg)).collect()
    }

    /// Whether a call of `name` goes to the registry. SQLite takes only `generate_series` from
    /// there.
    pub(super) fn is_builtin(&self, name: &str) -> bool {
        (!self.dialect.is_sqlite() || name == "generate_series")
            && (functions::is_operator(name) || functions::overloads(name).next().is_some())
    }

    pub(super) fn has_overload(&self, name: &str, args: &[PlanExpr]) -> bool {
        self.is_builtin(name) && functions::resolve(name, &self.argument_types(args)).is_some()
    }

    pub(super) fn unknown_function_error(&self, Ident { text: name, span }: &Ident) -> SqlError {
        if !self.dialect.is_sqlite() && functions::is_postgres_function(name) {
            return unsupported(format_args!("function {name}")).with_span(*span);
        }
        let names = Function::names().filter(|known| !functions::is_operator(known));
        SqlError::at(SqlState::UndefinedFunction, *span, format!("function {name} does not exist"))
            .hint("stored functions are not supported, and an import skips CREATE FUNCTION")
            .with_suggestion(nearest(name, names))
    }

    /// Selects an overload and casts `args` to its parameter types.
    pub(super) fn resolve_builtin(
        &self,
        name: &str,
        args: &mut [PlanExpr],
        span: Span,
    ) -> SqlResult<&'static Builtin> {
        let types = self.argument_types(args);
        let builtin = functions::resolve(name, &types)
            .ok_or_else(|| no_overload_error(name, &types).with_span(span))?;
        let element = Some(builtin.element_type(&types));
        for (position, (arg, actual)) in args.iter_mut().zip(types).enumerate() {
            let param = builtin.param(position);
            // `Param::Any` has no concrete type, and takes its argument as it is.
            let Some(expected) = param.instantiate(element) else { continue };
            // An untyped argument is held as text, so it needs no cast to a string type.
            let needs_cast = !actual.unwrap_or(Type::Text).has_same_representation(expected);
            if needs_cast {
                self.coerce_literal(arg, expected, span)?;
                let operand = core::mem::replace(arg, Expr::Literal(Value::Null));
                // A cast from CHAR(n) may forget the length, so trailing spaces are added first.
                let operand = self.padded_for(operand, expected);
                *arg = fold_constants(Expr::Cast(operand.into(), expected), self.dialect);
            } else if param == functions::TEXT {
                // Without the needless cast, the call can match a group key or an index.
                strip_literal_cast(arg);
            }
        }
        Ok(builtin)
    }

    /// Builds the call of the overload of `name` that suits `args`.
    pub(super) fn bind_builtin(
        &self,
        name: &str,
        mut args: Vec<PlanExpr>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let builtin = self.resolve_builtin(name, &mut args, span)?;
        let call = Expr::Call(Function::Builtin(builtin), args);
        // A non-strict body may get a NULL array, as in `array_append(NULL, 1)`, and then cannot
        // know the element type of its result. A cast supplies it.
        if builtin.result == Param::AnyArray
            && !builtin.is_strict
            && let Some(result) = self.infer_type(&call)
        {
            return Ok(Expr::Cast(fold_constants(call, self.dialect).into(), result));
        }
        Ok(call)
    }

    /// The concrete type of a result or output column that `builtin` declares.
    pub(super) fn builtin_type(
        &self,
        builtin: &Builtin,
        declared: Param,
        args: &[PlanExpr],
    ) -> Option<Type> {
        let is_polymorphic = matches!(declared, Param::AnyElement | Param::AnyArray);
        declared
            .instantiate(is_polymorphic.then(|| builtin.element_type(&self.argument_types(args))))
    }
}

fn no_overload_error(name: &str, types: &[Option<Type>]) -> SqlError {
    // A function gets here only if `is_builtin` knows it, so an unknown name is an operator.
    if functions::overloads(name).next().is_none() {
        return unsupported(format_args!("operator {name}"));
    }
    let types: Vec<_> = types.iter().map(|found| found.map_or("unknown", Type::name)).collect();
    let message = match (functions::is_operator(name), &types[..]) {
        (true, [left, right]) => format!("operator does not exist: {left} {name} {right}"),
        (true, [operand]) => format!("operator does not exist: {name} {operand}"),
        _ => format!("function {name}({}) does not exist", types.join(", ")),
    };
    let hint = match (name, &types[..]) {
        ("round" | "trunc", [_, "integer"]) => {
            format!("cast the argument, as in {name}(x::numeric, 2)")
        }
        _ => "you might need to add explicit type casts".into(),
    };
    SqlError::new(SqlState::UndefinedFunction, message).hint(hint)
}
