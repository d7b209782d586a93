//! Binds `operator ANY (…)` and `operator ALL (…)`.
//!
//! The right side is always made an array, if necessary by aggregating a subquery, and the executor
//! applies the operator to each element. Where the elements are known, `= ANY` becomes IN and
//! `<> ALL` becomes NOT IN. For example, `id = ANY ('{1,2}')` becomes `id IN (1, 2)`, which the
//! planner can use to prune shards and to choose an index.

use super::array::{composite_call, literal_value};
use super::call_collector::CallCollector;
use super::{Binder, CteScope, Scope};
use crate::functions::BOOL;
use crate::plan::size::expr_bytes;
use crate::plan::{ColumnInfo, CompositeOp, ElementTest, Expr, Function, PlanExpr};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ExprKind, QuantifiedOperator};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// The elements of a constant array or a one-dimensional constructor.
fn listed_elements(array: &PlanExpr) -> Option<Vec<PlanExpr>> {
    match array {
        Expr::Call(Function::Composite(CompositeOp::Array(item)), items) if !item.is_array() => {
            Some(items.clone())
        }
        _ => {
            let value = literal_value(array)?;
            Some(value.as_array()?.elements.iter().cloned().map(Expr::Literal).collect())
        }
    }
}

impl Binder<'_> {
    /// Binds the right operand, collecting a subquery into an array.
    pub(super) fn bind_quantified_set(
        &mut self,
        set: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let ExprKind::Subquery(query) = &set.kind else {
            return self.bind_expr(set, scope, ctes, calls);
        };
        let plan = self.bind_single_column_query(query, set.span, scope, ctes)?;
        if self.infer_type(&Expr::Column(plan.columns[0])).is_some_and(Type::is_array) {
            return Err(
                unsupported("ANY or ALL over a subquery that returns arrays").with_span(set.span)
            );
        }
        Ok(self.collect_into_array(*plan))
    }

    /// Builds `left operator ANY (array)`, or the same with ALL if `all` is set.
    pub(super) fn bind_quantified(
        &mut self,
        left: PlanExpr,
        operator: QuantifiedOperator,
        all: bool,
        array: PlanExpr,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        let not_array = || {
            SqlError::at(
                SqlState::WrongObjectType,
                span,
                "op ANY/ALL (array) requires array on right side",
            )
        };
        // The type of the elements. An untyped array that is compared takes it from `left`.
        let data_type = match (self.infer_type(&array), operator) {
            (Some(array_type), _) => Some(array_type.element().ok_or_else(not_array)?),
            (None, QuantifiedOperator::Compare(_)) => {
                self.infer_type(&left).map(Type::without_precision)
            }
            (None, _) => None,
        };
        // Resolving the operator against a stand-in column reveals the cast that the elements need.
        let element =
            self.add_column(ColumnInfo { name: "element".into(), data_type, source: None });
        let mut operands = [left, Expr::Column(element)];
        let test = self.resolve_element_test(operator, &mut operands, span)?;
        let [left, element] = operands;
        let array_type = self.infer_type(&element).unwrap_or(Type::Text).array_of();
        let array = self.convert(array, array_type.ok_or_else(not_array)?, span)?;
        // Shard pruning and index selection understand IN.
        let membership = if all { Comparison::NotEqual } else { Comparison::Equal };
        if test == ElementTest::Compare(membership)
            && let Some(list) = listed_elements(&array)
        {
            self.memory.charge(list.iter().map(expr_bytes).sum())?;
            return Ok(Expr::In { operand: left.into(), list, negated: all });
        }
        Ok(composite_call(CompositeOp::Quantified { test, all }, vec![left, array]))
    }

    /// Resolves the operator for the left side and one element, and coerces those two `operands`.
    fn resolve_element_test(
        &self,
        operator: QuantifiedOperator,
        operands: &mut [PlanExpr; 2],
        span: Span,
    ) -> SqlResult<ElementTest> {
        match operator {
            QuantifiedOperator::Compare(comparison) => {
                let [left, right] = operands;
                self.coerce_comparison(left, right, span)?;
                Ok(ElementTest::Compare(comparison))
            }
            QuantifiedOperator::Like(options) => {
                let is_text = |found: Type| found.is_string() && !matches!(found, Type::Char(_));
                if !operands.iter().all(|operand| self.infer_type(operand).is_none_or(is_text)) {
                    return Err(
                        unsupported("LIKE ANY or ALL on a type other than text").with_span(span)
                    );
                }
                Ok(ElementTest::Like(options))
            }
            QuantifiedOperator::Builtin(symbol) => {
                let builtin = self.resolve_builtin(symbol, operands, span)?;
                if builtin.result != BOOL {
                    let message = "op ANY/ALL (array) requires operator to yield boolean";
                    return Err(SqlError::at(SqlState::WrongObjectType, span, message));
                }
                Ok(ElementTest::Builtin(builtin))
            }
        }
    }
}
