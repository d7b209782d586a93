//! Binds parameters such as `$1`, and infers their types.
//!
//! When a statement is executed, each parameter has a value and becomes a literal. Before that, a
//! client may ask to have the statement *described*, to learn the types of its parameters. A
//! parameter then becomes a *placeholder*: a string literal, which like any other takes its type
//! from the context. Coercing the placeholder records that type. For example, binding `id = $1`
//! coerces the right side to the type of `id`, and so reveals the type of `$1`.

use super::{Binder, Scope};
use crate::plan::unknown_value;
use crate::plan::{Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::ToString;
use shardlab_sql_syntax::ast::{self, Parameter};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, cast};

/// One occurrence of a parameter without a value.
#[derive(Debug)]
pub(super) struct Placeholder {
    /// The text of the literal, which is the index in `Binder::placeholders`. Its address tells the
    /// placeholder from a real literal with the same text.
    text: Rc<str>,
    parameter: Rc<Parameter>,
}

fn typed_null(data_type: Type) -> PlanExpr {
    Expr::Cast(Expr::Literal(Value::Null).into(), data_type)
}

impl Binder<'_> {
    /// Whether an expression bound so far has a parameter without a value.
    pub fn has_placeholders(&self) -> bool {
        !self.placeholders.is_empty()
    }

    /// Lets the clock be a parameter from here on, if a generic plan is being made. The caller must
    /// put all that it binds afterwards into that plan.
    pub fn begin_plan(&mut self) {
        if let Some(arguments) = &self.catalog.arguments {
            self.clock = arguments.clock();
        }
    }

    /// Notes that what is being bound holds only for this execution of the statement.
    pub(super) fn forbid_generic_plan(&self) {
        if let Some(arguments) = &self.catalog.arguments {
            arguments.is_plan_specific.set(true);
        }
    }

    pub(super) fn bind_parameter(
        &mut self,
        parameter: &Rc<Parameter>,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        // SQLite has no static types, so there a parameter is only a value.
        let data_type = if self.dialect.is_sqlite() { None } else { parameter.data_type.get() };
        let mut literal = match (&parameter.value, parameter.slot) {
            (Some(value), _) => Expr::Literal(value.clone()),
            // Without arguments, a template must not pass for a statement that is being described.
            (None, Some(slot)) => {
                self.catalog.arguments.as_ref().ok_or_else(unknown_value)?.parameter(slot)
            }
            (None, None) => {
                let text: Rc<str> = self.placeholders.len().to_string().into();
                let placeholder = Expr::Literal(Value::Text(Rc::clone(&text)));
                self.placeholders.push(Placeholder { text, parameter: Rc::clone(parameter) });
                return Ok(data_type.map_or(placeholder, typed_null));
            }
        };
        let Some(data_type) = data_type else { return Ok(literal) };
        self.coerce_literal(&mut literal, data_type, span)?;
        let has_type = self.infer_type(&literal) == Some(data_type);
        Ok(if has_type { literal } else { Expr::Cast(literal.into(), data_type) })
    }

    /// Records the type of `expr` if it is a placeholder, and returns whether it is one.
    pub(super) fn infer_placeholder(&self, expr: &PlanExpr, data_type: Type) -> bool {
        let Expr::Literal(Value::Text(text)) = expr else { return false };
        let placeholder = text.parse().ok().and_then(|index: usize| self.placeholders.get(index));
        match placeholder {
            Some(placeholder) if Rc::ptr_eq(&placeholder.text, text) => {
                placeholder.parameter.infer(data_type);
                true
            }
            _ => false,
        }
    }

    /// Records the types of the placeholders in the select list of `plan`.
    pub(super) fn infer_output_placeholders(&self, plan: &LogicalPlan, types: &[Option<Type>]) {
        let LogicalOp::Project(_, exprs) = &plan.operation else { return };
        for (expr, data_type) in exprs.iter().zip(types) {
            if let Some(data_type) = data_type {
                self.infer_placeholder(expr, *data_type);
            }
        }
    }

    /// Replaces a placeholder with a NULL of `data_type`; leaves other expressions unchanged.
    pub(super) fn coerce_placeholder(&self, expr: &mut PlanExpr, data_type: Type) {
        if self.infer_placeholder(expr, data_type) {
            *expr = typed_null(data_type.without_precision());
        }
    }

    /// Evaluates an argument of EXECUTE for a parameter of type `expected`.
    pub fn eval_argument(
        &mut self,
        argument: &ast::Expr,
        expected: Option<Type>,
    ) -> SqlResult<Value> {
        let value = self.eval_constant(argument)?;
        if self.dialect.is_sqlite() {
            return Ok(value);
        }
        let bound = self.bind_scalar(argument, &Scope::default())?;
        match (self.infer_type(&bound), expected.unwrap_or(Type::Text)) {
            (_, expected) if expected.is_string() => cast(&value, Type::Text, self.dialect),
            (Some(actual), expected) if !actual.is_comparable_with(expected) => {
                let (actual, expected) = (actual.name(), expected.name());
                let message = format!("parameter of type {actual} cannot be coerced to {expected}");
                Err(SqlError::at(SqlState::DatatypeMismatch, argument.span, message))
            }
            _ => Ok(value),
        }
    }
}
