//! Binds casts, assignments and the functions whose result depends on a type, such as `pg_typeof`
//! and `enum_range`. Those are evaluated here, because the executor has neither static types nor
//! the catalog.
//!
//! CHAR(n) values are held without their trailing spaces (see `types::padding`), so this module
//! also inserts the calls that restore them.

use super::call::reject_aggregate_clauses;
use super::call_collector::CallCollector;
use super::refinement::is_domain;
use super::scope::ScopeRelation;
use super::{Binder, CteScope, Scope};
use crate::catalog::Column;
use crate::executor::{PhysicalExpr, ResourceMeter, evaluate_constant};
use crate::optimizer::{bare_literal, compile_scalar};
use crate::plan::{ColumnInfo, Expr, Function, PlanExpr};
use crate::types::padding::BLANK_PAD;
use crate::types::{DeclaredType, Refinement, UserTypeKind};
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{self, FunctionCall};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{Array, CastContext, SqlError, SqlResult, SqlState, Type, Value};

/// A plain `Cast` if that suffices, and otherwise a `Convert`, which applies the refinement too.
pub(super) fn cast_expr(operand: PlanExpr, target: DeclaredType) -> PlanExpr {
    match target.refinement {
        Refinement::None => Expr::Cast(operand.into(), target.data_type),
        _ => Expr::Convert(operand.into(), target.into()),
    }
}

/// Removes the cast from a string or NUMERIC constant whose type no longer matters, so that the
/// enclosing expression can match a group key or an index that is written without it.
pub(super) fn strip_literal_cast(expr: &mut PlanExpr) {
    if let Some(value) = bare_literal(expr) {
        *expr = Expr::Literal(value.clone());
    }
}

fn casts_to_domain(expr: &PlanExpr) -> bool {
    let mut found = matches!(expr, Expr::Convert(_, target) if is_domain(target));
    expr.for_each_child(&mut |child| found |= casts_to_domain(child));
    found
}

impl Binder<'_> {
    /// Binds an explicit cast. Fails if PostgreSQL has none between the two types.
    pub(super) fn bind_cast(
        &self,
        mut operand: PlanExpr,
        type_name: &TypeName,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let target = self.catalog.resolve_type(type_name)?;
        self.coerce_placeholder(&mut operand, target.data_type);
        if !self.dialect.is_sqlite() {
            self.check_cast(&operand, &target, span)?;
            // A string literal for an enum or a domain is parsed now, so that an invalid one is
            // reported at its place in the statement.
            if target.refinement.user_type().is_some() {
                self.coerce_literal(&mut operand, target.data_type, span)?;
            }
        }
        Ok(cast_expr(self.padded_for(operand, target.data_type), target))
    }

    /// Fails unless there is an explicit cast from the type of `operand` to `target`.
    pub(super) fn check_cast(
        &self,
        operand: &PlanExpr,
        target: &DeclaredType,
        span: Span,
    ) -> SqlResult<()> {
        if let Some(source) = self.infer_type(operand)
            && !source.can_cast_to(target.data_type, CastContext::Explicit)
        {
            let source = self.catalog.declared_type(source).name();
            let message = format!("cannot cast type {source} to {}", target.name());
            return Err(SqlError::at(SqlState::CannotCoerce, span, message));
        }
        Ok(())
    }

    /// Restores the trailing spaces if `expr` is a CHAR.
    pub(super) fn padded(&self, expr: PlanExpr) -> PlanExpr {
        let Some(Type::Char(length)) = self.infer_type(&expr) else { return expr };
        // A BPCHAR has no length. Its values carry their own spaces, which the call reveals.
        Self::pad_to(expr, length.unwrap_or(0))
    }

    /// Prepares `expr` for a cast to `target`. A cast from CHAR(n) to BPCHAR forgets the length, so
    /// the values need their trailing spaces first.
    pub(super) fn padded_for(&self, expr: PlanExpr, target: Type) -> PlanExpr {
        let scalar = |data_type: Type| data_type.element().unwrap_or(data_type);
        if scalar(target) == Type::Char(None)
            && let Some(Type::Char(Some(length))) = self.infer_type(&expr).map(scalar)
        {
            return Self::pad_to(expr, length);
        }
        expr
    }

    fn pad_to(expr: PlanExpr, length: u32) -> PlanExpr {
        Expr::Call(
            Function::Builtin(&BLANK_PAD),
            [expr, Expr::Literal(Value::Integer(length.into()))].into(),
        )
    }

    /// Casts a constant. Unlike `value::cast`, this converts enum labels.
    pub fn cast_value(&self, value: &Value, target: Type) -> SqlResult<Value> {
        self.catalog.declared_type(target).cast(
            value,
            self.dialect,
            &ResourceMeter::for_new_row(&self.memory),
        )
    }

    /// Fails unless there is an assignment cast from the type of `expr` to that of `column`.
    pub fn check_assignment(&self, expr: &PlanExpr, column: &Column, span: Span) -> SqlResult<()> {
        let source = self.infer_type(expr).unwrap_or(column.data_type);
        // The column would have to store the trailing spaces, which only a cast restores.
        if matches!((source, column.data_type), (Type::Char(Some(_)), Type::Char(None))) {
            let refusal = unsupported("storing CHAR(n) in a BPCHAR column without a length");
            return Err(refusal.with_span(span).hint("cast the expression, as in x::bpchar"));
        }
        if self.dialect.is_sqlite() || source.can_cast_to(column.data_type, CastContext::Assignment)
        {
            return Ok(());
        }
        let (target, source) =
            (column.declared_type().name(), self.catalog.declared_type(source).name());
        let message = format!(
            "column \"{}\" is of type {target} but expression is of type {source}",
            column.name
        );
        Err(SqlError::at(SqlState::DatatypeMismatch, span, message)
            .hint(format!("cast the expression, as in x::{target}")))
    }

    /// Compiles a domain's constraint for a row whose only column is VALUE.
    pub fn bind_domain_check(mut self, check: &ast::Expr, base: Type) -> SqlResult<PhysicalExpr> {
        let columns = [self.add_column(ColumnInfo {
            name: "value".into(),
            data_type: Some(base),
            source: None,
        })];
        let mut scope = Scope::default();
        scope.relations.push(ScopeRelation::new(None, ["value"].into_iter(), &columns));
        let condition = self.bind_predicate(check, &scope)?;
        // Checks that run other checks could nest without bound.
        if self.reads_clock || casts_to_domain(&condition) {
            let feature = "a domain constraint that reads the clock or casts to a domain";
            return Err(unsupported(feature).with_span(check.span));
        }
        compile_scalar(&condition, &columns).map_err(|error| error.with_span(check.span))
    }

    /// The target of a cast in function syntax, such as `int4(x)`.
    fn function_cast_target(&self, call: &FunctionCall) -> Option<TypeName> {
        let name = &call.name.text;
        // A function takes precedence over a user type of the same name.
        if self.catalog.types.contains_key(name) && Function::names().all(|known| known != name) {
            return Some(TypeName::Named { name: call.name.clone().into(), is_array: false });
        }
        // Of the built-in types, only the internal name works: `int4(x)`, but not `integer(x)`.
        Type::from_name(name, self.dialect)
            .filter(|data_type| data_type.internal_name() == name)
            .map(TypeName::from)
    }

    /// Whether `bind_type_function` binds this call.
    pub(super) fn is_type_function(&self, call: &FunctionCall) -> bool {
        match (call.name.text.as_str(), call.arguments.len()) {
            _ if self.dialect.is_sqlite() || call.over.is_some() => false,
            ("pg_typeof" | "enum_first" | "enum_last", 1) | ("enum_range", 1 | 2) => true,
            (_, count) => count == 1 && self.function_cast_target(call).is_some(),
        }
    }

    pub(super) fn bind_type_function(
        &mut self,
        call: &FunctionCall,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        reject_aggregate_clauses(call, span)?;
        if call.name.text == "pg_typeof" {
            let operand = self.bind_expr(&call.arguments[0], scope, ctes, calls)?;
            let name = self.declared_type_of(&operand).map(|declared| declared.name());
            return Ok(Expr::Literal(Value::text(name.as_deref().unwrap_or("unknown"))));
        }
        let args = call.arguments.iter().map(|arg| self.bind_expr(arg, scope, ctes, calls));
        let mut args = args.collect::<SqlResult<Vec<_>>>()?;

        match self.function_cast_target(call) {
            Some(target) => self.bind_cast(args.remove(0), &target, span),
            None => self
                .eval_enum_function(&call.name.text, &args)
                .map(Expr::Literal)
                .map_err(|error| error.with_span(span)),
        }
    }

    /// Evaluates `enum_first`, `enum_last` or `enum_range`.
    fn eval_enum_function(&self, name: &str, args: &[PlanExpr]) -> SqlResult<Value> {
        let declared =
            self.catalog.declared_type(self.common_type(args.iter()).unwrap_or(Type::Text));
        let kind = declared.refinement.user_type().map(|user_type| &user_type.kind);
        let (Type::Enum(_), Some(UserTypeKind::Enum(labels))) = (declared.data_type, kind) else {
            return Err(SqlError::new(
                SqlState::UndefinedFunction,
                format!("function {name}({}) does not exist", declared.name()),
            ));
        };
        let eval_bound = |expr: &PlanExpr| {
            let compiled = compile_scalar(expr, &[])
                .map_err(|_| unsupported("enum_range with variable bounds"))?;
            let bound = evaluate_constant(&compiled, self.dialect, &self.memory)?;
            declared.cast(&bound, self.dialect, &ResourceMeter::for_new_row(&self.memory))
        };
        // NULL means no bound. As a lower bound it needs no special case, because it sorts first.
        let (low, high) = if let [low, high] = args {
            (eval_bound(low)?, eval_bound(high)?)
        } else {
            (Value::Null, Value::Null)
        };
        let mut values = labels
            .values
            .iter()
            .cloned()
            .map(Value::Enum)
            .filter(|value| *value >= low && (high.is_null() || *value <= high));
        let empty = || unsupported(format_args!("{name} of an enum without labels"));
        match name {
            "enum_first" => values.next().ok_or_else(empty),
            "enum_last" => values.next_back().ok_or_else(empty),
            _ => Ok(Array::new(declared.data_type, values.collect()).into()),
        }
    }
}
