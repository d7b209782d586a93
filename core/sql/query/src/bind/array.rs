//! Binds array constructors and subscripts, and dispatches the other expressions on *composite*
//! values, which are arrays and records.
//!
//! Each becomes a call of a `CompositeOp` whose arguments are flat. For example, `a[2]` calls
//! `Element` with `a` and 2, and `a[2:3]` calls `Slice` with `a`, 2 and 3. The assignment
//! `SET a[2] = x` becomes a call of `SetElement` that returns the whole new array.

use super::call_collector::CallCollector;
use super::{Binder, CteScope, Scope};
use crate::optimizer::fold_constants;
use crate::plan::{
    Aggregate, AggregateCall, Aggregation, CompositeOp, Expr, Function, LogicalOp, LogicalPlan,
    PlanExpr,
};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::TypeName;
use shardlab_sql_syntax::ast::{self, CompositeExpr, Subscript};
use shardlab_sql_value::array::{MAX_DIMENSIONS, too_many_dimensions};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::{Array, Dialect, SqlError, SqlResult, SqlState, Type, Value, cast};

pub(super) fn composite_call(op: CompositeOp, args: Vec<PlanExpr>) -> PlanExpr {
    Expr::Call(Function::Composite(op), args)
}

/// The value of a literal, including one that constant folding left under a cast to keep its type.
pub(super) fn literal_value(expr: &PlanExpr) -> Option<Value> {
    match expr {
        Expr::Cast(operand, target) => {
            cast(&literal_value(operand)?, *target, Dialect::Postgres).ok()
        }
        _ => expr.literal().cloned(),
    }
}

/// The items of `ARRAY[…]`.
fn array_items(expr: &ast::Expr) -> Option<&[ast::Expr]> {
    if let CompositeExpr::Array(items) = expr.as_composite()? { Some(items) } else { None }
}

/// Whether the subscripts select a slice, which they do if any of them has a colon.
fn is_slice(subscripts: &[Subscript]) -> bool {
    subscripts.iter().any(|subscript| matches!(subscript, Subscript::Slice(..)))
}

impl Binder<'_> {
    pub(super) fn bind_composite(
        &mut self,
        expr: &CompositeExpr,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        match expr {
            CompositeExpr::Array(items) => {
                self.bind_array(items, /* element_type */ None, span, scope, ctes, calls)
            }
            CompositeExpr::ArraySubquery(query) => {
                let plan = self.bind_single_column_query(query, span, scope, ctes)?;
                Ok(self.collect_into_array(*plan))
            }
            CompositeExpr::Subscript(array, subscripts) => {
                let mut args = vec![self.bind_expr(array, scope, ctes, calls)?];
                if self.infer_type(&args[0]) == Some(Type::Jsonb) {
                    return self.bind_jsonb_subscripts(
                        args.remove(0),
                        subscripts,
                        /* value */ None,
                        scope,
                        ctes,
                        calls,
                    );
                }
                let element = self.subscripted_type(&args[0], span)?;
                args.extend(self.bind_subscripts(subscripts, scope, ctes, calls)?);
                let op =
                    if is_slice(subscripts) { CompositeOp::Slice } else { CompositeOp::Element };
                Ok(composite_call(op(element), args))
            }
            CompositeExpr::Assign { column, previous, subscripts, value } => {
                // If the statement assigns to the column repeatedly, each assignment builds on the
                // one before it.
                let mut args = vec![match previous {
                    Some(previous) => self.bind_expr(previous, scope, ctes, calls)?,
                    None => Expr::Column(scope.resolve_target_column(column)?),
                }];
                if self.infer_type(&args[0]) == Some(Type::Jsonb) {
                    return self.bind_jsonb_subscripts(
                        args.remove(0),
                        subscripts,
                        Some(value),
                        scope,
                        ctes,
                        calls,
                    );
                }
                args.extend(self.bind_subscripts(subscripts, scope, ctes, calls)?);
                let value = self.bind_expr(value, scope, ctes, calls)?;
                self.assign_elements(args, value, is_slice(subscripts), span)
            }
            CompositeExpr::Quantified { left, operator, all, right } => {
                let left = self.bind_expr(left, scope, ctes, calls)?;
                let array = self.bind_quantified_set(right, scope, ctes, calls)?;
                self.bind_quantified(left, *operator, *all, array, span)
            }
            CompositeExpr::Field(record, field) => {
                let record = self.bind_expr(record, scope, ctes, calls)?;
                self.select_field(record, field.as_ref(), span)
            }
            CompositeExpr::WholeRow(table) => self.bind_whole_row(table, scope),
        }
    }

    /// Binds the operand of a cast. An array constructor takes its element type from `target`,
    /// which makes `ARRAY[]::int[]` valid.
    pub(super) fn bind_cast_operand(
        &mut self,
        operand: &ast::Expr,
        target: &TypeName,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let Some(items) = array_items(operand) else {
            return self.bind_expr(operand, scope, ctes, calls);
        };
        let element_type = self.catalog.resolve_type(target)?.data_type.element();
        self.bind_array(items, element_type, operand.span, scope, ctes, calls)
    }

    /// `element_type` comes from an enclosing cast, which applies to each item separately.
    fn bind_array(
        &mut self,
        items: &[ast::Expr],
        element_type: Option<Type>,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let mut bound = Vec::with_capacity(items.len());
        for item in items {
            bound.push(match array_items(item) {
                Some(inner) => {
                    self.bind_array(inner, element_type, item.span, scope, ctes, calls)?
                }
                None => self.bind_expr(item, scope, ctes, calls)?,
            });
        }
        let is_nested = bound.iter().any(|item| self.infer_type(item).is_some_and(Type::is_array));
        let item_type = match element_type {
            // In `ARRAY[ARRAY[1], ARRAY[2]]::int[]`, the items are themselves arrays of that type.
            Some(element) if is_nested => element.array_of().unwrap_or(element),
            Some(element) => element,
            None => self.common_item_type(&bound, span)?,
        };
        let target = self.catalog.declared_type(item_type);
        let converted = bound.into_iter().map(|item| {
            self.check_cast(&item, &target, span)?;
            let item = self.convert(item, item_type, span)?;
            Ok(literal_value(&item).map_or(item, Expr::Literal))
        });
        let array =
            composite_call(CompositeOp::Array(item_type), converted.collect::<SqlResult<_>>()?);
        Ok(fold_constants(array, self.dialect))
    }

    /// The type to which all items are converted. It keeps a precision only if all of them have it.
    fn common_item_type(&self, items: &[PlanExpr], span: Span) -> SqlResult<Type> {
        if items.is_empty() {
            let message = "cannot determine type of empty array";
            return Err(SqlError::at(SqlState::IndeterminateDatatype, span, message)
                .hint("add a cast, as in ARRAY[]::integer[]"));
        }
        let common = self.common_type(items.iter()).unwrap_or(Type::Text);
        let mut types = items.iter().filter_map(|item| self.infer_type(item));
        if let Some(other) = types.find(|found| !found.is_comparable_with(common)) {
            let message =
                format!("ARRAY types {} and {} cannot be matched", common.name(), other.name());
            return Err(SqlError::at(SqlState::DatatypeMismatch, span, message));
        }
        let is_uniform = items.iter().all(|item| self.infer_type(item) == Some(common));
        Ok(if is_uniform { common } else { common.without_precision() })
    }

    /// Builds `coalesce((SELECT array_agg(column) FROM input), '{}')`.
    pub(super) fn collect_into_array(&mut self, input: LogicalPlan) -> PlanExpr {
        let item = Expr::Column(input.columns[0]);
        let item_type = self.infer_type(&item).unwrap_or(Type::Text);
        let empty =
            Expr::Literal(Array::new(item_type.element().unwrap_or(item_type), Vec::new()).into());
        let calls = vec![AggregateCall::new(Aggregate::ArrayAgg(item_type), item)];
        let operation = LogicalOp::Aggregate(Aggregation { input, keys: Vec::new(), calls }.into());
        let plan =
            LogicalPlan { operation, columns: vec![self.add_computed_column("array", &empty)] };
        Expr::Call(Function::Coalesce, vec![Expr::ScalarSubquery(plan.into()), empty])
    }

    /// The element type of `array`. Fails if it is not an array.
    fn subscripted_type(&self, array: &PlanExpr, span: Span) -> SqlResult<Type> {
        let data_type = self.infer_type(array).unwrap_or(Type::Text);
        data_type.element().ok_or_else(|| match data_type {
            Type::Name => {
                unsupported(format_args!("subscripting {}", data_type.name())).with_span(span)
            }
            _ => SqlError::at(
                SqlState::DatatypeMismatch,
                span,
                format!("cannot subscript type {}", data_type.name()),
            ),
        })
    }

    /// Returns one argument for each subscript, or two if they select a slice.
    fn bind_subscripts(
        &mut self,
        subscripts: &[Subscript],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<Vec<PlanExpr>> {
        if subscripts.len() > MAX_DIMENSIONS {
            return Err(too_many_dimensions());
        }
        let mut bind = |expr: Option<&ast::Expr>| {
            // TRUE stands for an omitted bound, as in `[:3]`, because NULL is a possible bound.
            let Some(expr) = expr else { return Ok(Expr::Literal(Value::Boolean(true))) };
            let bound = self.bind_expr(expr, scope, ctes, calls)?;
            self.convert_for_assignment(bound, Type::Integer, "array subscript", expr.span)
        };
        let mut args = Vec::new();
        for subscript in subscripts {
            match subscript {
                Subscript::Slice(lower, upper) => {
                    args.extend([bind(lower.as_ref())?, bind(upper.as_ref())?]);
                }
                Subscript::Index(index) => {
                    // Next to a slice, `[n]` means `[1:n]`.
                    args.extend(is_slice(subscripts).then_some(Expr::Literal(Value::Integer(1))));
                    args.push(bind(Some(index))?);
                }
            }
        }
        Ok(args)
    }

    /// `args` holds the array and its subscripts.
    fn assign_elements(
        &self,
        mut args: Vec<PlanExpr>,
        value: PlanExpr,
        is_slice: bool,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let element = self.subscripted_type(&args[0], span)?.without_precision();
        let op = if is_slice {
            CompositeOp::SetSlice(element)
        } else {
            CompositeOp::SetElement(element)
        };
        let value_type = if is_slice { op.result_type() } else { element };
        args.push(self.convert_for_assignment(value, value_type, "assigned value", span)?);
        Ok(composite_call(op, args))
    }
}
