//! Binds scalar expressions.
//!
//! `bind_expr` works bottom-up. It binds the operands, coerces them to the types that the operator
//! needs, builds the node and folds it if it is constant. For example, in `id = '4' + 1` the
//! untyped `'4'` takes the type of 1, the sum is folded, and the planner sees `id = 5`.
//!
//! Calls of aggregates, window functions and set-returning functions do not stay in the expression.
//! They go to a `CallCollector`, which also knows whether the current clause allows them. See the
//! parent module for the parameters `scope`, `ctes` and `calls`.

use super::call_collector::CallCollector;
use super::group::is_constant;
use super::refinement::is_refined;
use super::subquery::as_row;
use super::{Binder, CteScope, Scope, row_comparison};
use crate::optimizer::{fold_constants, is_foldable, is_volatile};
use crate::plan::size::{expr_bytes, node_bytes};
use crate::plan::{ChainStep, Expr, LogicalPlan, PlanExpr, WhenClause};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ExprKind, LikeOptions, Query};
use shardlab_sql_value::error::{Span, unsupported};
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value, limits};

impl Binder<'_> {
    /// Binds `expr` and folds constants.
    pub(super) fn bind_expr(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let placeholder_count = self.placeholders.len();
        let bound = self.bind_unfolded(expr, scope, ctes, calls)?;
        let bound = self.extract_set_call(bound, expr.span, calls)?;
        // A placeholder has no real value, and folding would lose the chance to infer its type.
        let has_placeholder = self.placeholders.len() > placeholder_count;
        let bound = if has_placeholder { bound } else { self.fold_keeping_type(bound) };
        // The operands are already paid for, unless folding has replaced them. A subquery is
        // charged once more, because later passes copy it at each level of nesting.
        let bytes = if is_constant(&bound) { expr_bytes(&bound) } else { node_bytes(&bound) };
        self.memory.charge(bytes)?;
        Ok(bound)
    }

    /// Binds an expression that must be boolean.
    pub(super) fn bind_condition(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let condition = self.bind_expr(expr, scope, ctes, calls)?;
        self.require_boolean(&condition, expr.span)?;
        Ok(condition)
    }

    /// Folds a constant expression. The result gets a cast where a literal alone would have another
    /// type, because that would come from its context or its magnitude. For example,
    /// `1::bigint + 1` becomes `2::bigint`, and `1::numeric(5,2)` becomes `1.00::numeric(5,2)`. A
    /// cast to a refined type is not folded, since a literal cannot record the refinement.
    fn fold_keeping_type(&self, expr: PlanExpr) -> PlanExpr {
        if !is_foldable(&expr) || matches!(&expr, Expr::Convert(_, target) if is_refined(target)) {
            return expr;
        }
        let data_type = self.infer_type(&expr).unwrap_or(Type::Text);
        match fold_constants(expr, self.dialect) {
            untyped @ Expr::Literal(Value::Text(_) | Value::Null) if !self.dialect.is_sqlite() => {
                Expr::Cast(untyped.into(), data_type)
            }
            Expr::Literal(value @ Value::Integer(number))
                if data_type.is_integer()
                    && data_type != Type::of_integer_literal(number)
                    && !self.dialect.is_sqlite() =>
            {
                Expr::Cast(Expr::Literal(value).into(), data_type)
            }
            number @ Expr::Literal(Value::Numeric(_))
                if matches!(data_type, Type::Decimal(Some(_))) =>
            {
                Expr::Cast(number.into(), data_type)
            }
            folded => folded,
        }
    }

    fn bind_boxed(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<Box<PlanExpr>> {
        self.bind_expr(expr, scope, ctes, calls).map(Box::new)
    }

    /// Binds one node of the syntax tree. Its operands are folded, but the node itself is not.
    pub(super) fn bind_unfolded(
        &mut self,
        expr: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        if let Some(expanded) = row_comparison::expand_predicate(expr, &self.memory)? {
            return self.bind_row_comparison(&expanded, scope, ctes, calls);
        }
        let span = expr.span;
        match &expr.kind {
            ExprKind::Literal(value) => Ok(Expr::Literal(value.clone())),
            ExprKind::Parameter(parameter) => self.bind_parameter(parameter, span),
            ExprKind::Clock(function) => Ok(self.bind_clock(*function)),
            ExprKind::Column { table, name } => {
                self.bind_column_or_row(table.as_ref(), name, scope)
            }
            ExprKind::Chain(first, rest) if compares_row_with_subquery(first, rest) => {
                let ast::ChainLink { op, operand: subquery } = &rest[0];
                let rest = [ast::ChainLink { op: *op, operand: as_row(subquery, first) }];
                self.bind_chain(first, &rest, span, scope, ctes, calls)
            }
            ExprKind::Chain(first, rest) => self.bind_chain(first, rest, span, scope, ctes, calls),
            ExprKind::And(parts) => self.bind_predicates(parts, scope, ctes, calls).map(Expr::And),
            ExprKind::Or(parts) => self.bind_predicates(parts, scope, ctes, calls).map(Expr::Or),
            ExprKind::Not(operand) => {
                Ok(Expr::Not(self.bind_condition(operand, scope, ctes, calls)?.into()))
            }
            ExprKind::Negate(operand) => {
                let bound = self.bind_boxed(operand, scope, ctes, calls)?;
                let has_sign =
                    |data_type: Type| data_type.is_number() || data_type == Type::Interval;
                self.check_operand("operator -", &bound, has_sign, span)?;
                // The type of a negated constant depends on its value, as explained below.
                if matches!(*bound, Expr::Parameter(_)) {
                    self.forbid_generic_plan();
                }
                let negated = Expr::Negate(bound);
                // A negated literal is folded to a constant whose type follows from its value, so
                // it cannot be out of range and gets no check.
                let is_literal = matches!(operand.kind, ExprKind::Literal(_));
                Ok(if is_literal {
                    fold_constants(negated, self.dialect)
                } else {
                    self.range_checked(negated)
                })
            }
            ExprKind::BitNot(operand) => {
                let bound = self.bind_boxed(operand, scope, ctes, calls)?;
                self.check_operand("operator ~", &bound, Type::is_integer, span)?;
                Ok(Expr::BitNot(bound))
            }
            ExprKind::IsNull { operand, negated } => {
                let operand = self.bind_expr(operand, scope, ctes, calls)?;
                Ok(self.bind_null_test(operand, *negated))
            }
            ExprKind::IsTruth { operand, truth, negated } => {
                let mut operand = self.bind_boxed(operand, scope, ctes, calls)?;
                if !self.dialect.is_sqlite() {
                    self.coerce_literal(&mut operand, Type::Boolean, span)?;
                    self.require_boolean(&operand, span)?;
                }
                Ok(Expr::IsTruth { operand, truth: *truth, negated: *negated })
            }
            ExprKind::IsDistinct { left, right, negated } => {
                let mut lhs = self.bind_expr(left, scope, ctes, calls)?;
                let mut rhs = self.bind_expr(right, scope, ctes, calls)?;
                self.coerce_comparison(&mut lhs, &mut rhs, span)?;
                Ok(Expr::IsDistinct { operands: (lhs, rhs).into(), negated: *negated })
            }
            ExprKind::Between { operand, low, high, negated } => {
                let value = self.bind_expr(operand, scope, ctes, calls)?;
                let low = self.bind_expr(low, scope, ctes, calls)?;
                let high = self.bind_expr(high, scope, ctes, calls)?;
                self.bind_between([value, low, high], *negated, span)
            }
            ExprKind::Composite(expr) => self.bind_composite(expr, span, scope, ctes, calls),
            ExprKind::Row(items) if !self.dialect.is_sqlite() => {
                self.bind_row(items, scope, ctes, calls)
            }
            ExprKind::Row(_) => Err(SqlError::at(
                SqlState::FeatureNotSupported,
                span,
                "row constructors are only supported in comparisons",
            )
            .hint("for example, (a, b) = (1, 2)")),
            ExprKind::Default => Err(SqlError::at(
                SqlState::SyntaxError,
                span,
                "DEFAULT is not allowed in this context",
            )),
            ExprKind::InList { operand, list, negated }
                if matches!(operand.kind, ExprKind::Row(_)) =>
            {
                let expanded =
                    row_comparison::expand_in_list(operand, list, *negated, span, &self.memory)?;
                self.bind_row_comparison(&expanded, scope, ctes, calls)
            }
            ExprKind::InList { operand, list, negated } => {
                let mut value = self.bind_boxed(operand, scope, ctes, calls)?;
                let members = list.iter().map(|member| self.bind_expr(member, scope, ctes, calls));
                let mut members = members.collect::<SqlResult<Vec<_>>>()?;
                self.coerce_in_list(&mut value, &mut members, span)?;
                Ok(Expr::In { operand: value, list: members, negated: *negated })
            }
            ExprKind::InSubquery { operand, query, negated } => {
                self.bind_in_subquery(operand, query, *negated, scope, ctes, calls)
            }
            ExprKind::InKeys(operands, keys) => {
                let operands =
                    operands.iter().map(|operand| self.bind_expr(operand, scope, ctes, calls));
                let operands = operands.collect::<SqlResult<_>>()?;
                self.bind_key_list(operands, keys, span)
            }
            ExprKind::Like { text, pattern, escape, options } => {
                let text = self.bind_expr(text, scope, ctes, calls)?;
                let pattern = self.bind_expr(pattern, scope, ctes, calls)?;
                let escape = escape.as_ref().map(|expr| self.bind_expr(expr, scope, ctes, calls));
                self.bind_like(text, pattern, escape.transpose()?, *options, span)
            }
            ExprKind::Case { operand, arms, else_result } => {
                self.bind_case(operand.as_deref(), arms, else_result.as_deref(), scope, ctes, calls)
            }
            ExprKind::Cast(operand, data_type) => {
                let operand = self.bind_cast_operand(operand, data_type, scope, ctes, calls)?;
                self.bind_cast(operand, data_type, span)
            }
            ExprKind::Call(call) if self.is_sequence_function(&call.name.text) => {
                self.bind_sequence_call(call, scope, ctes, calls)
            }
            ExprKind::Call(call) if self.is_type_function(call) => {
                self.bind_type_function(call, span, scope, ctes, calls)
            }
            ExprKind::Call(call) if call.name.text == "grouping" => {
                self.bind_grouping_call(call, scope, ctes, calls)
            }
            ExprKind::Call(call) => self.bind_call(call, span, scope, ctes, calls),
            ExprKind::Subquery(query) => {
                self.bind_single_column_query(query, span, scope, ctes).map(Expr::ScalarSubquery)
            }
            ExprKind::SubqueryColumn { query, position, width } => {
                self.bind_subquery_column(query, *position, *width, span, scope, ctes)
            }
            ExprKind::Exists(query) => {
                let plan = self.bind_query(query, scope, ctes)?.plan;
                Ok(Expr::Exists(self.push_down_filters(plan).into()))
            }
        }
    }

    fn bind_like(
        &self,
        text: PlanExpr,
        pattern: PlanExpr,
        escape: Option<PlanExpr>,
        options: LikeOptions,
        span: Span,
    ) -> SqlResult<PlanExpr> {
        if let Some(escape) = &escape {
            let is_valid = |found: Type| found.is_string() || found == Type::Bytes;
            self.check_operand("LIKE with ESCAPE", escape, is_valid, span)?;
        }
        let types = [self.infer_type(&text), self.infer_type(&pattern)];
        let non_string = types.into_iter().flatten().find(|found| !found.is_string());
        if !self.dialect.is_sqlite()
            && let Some(data_type) = non_string
        {
            if data_type == Type::Bytes {
                return Err(unsupported("LIKE on bytea").with_span(span));
            }
            let message = format!("operator does not exist: {} LIKE text", data_type.name());
            return Err(SqlError::at(SqlState::UndefinedFunction, span, message));
        }
        Ok(Expr::Like((self.padded(text), pattern, escape).into(), options))
    }

    pub(super) fn bind_single_column_query(
        &mut self,
        query: &Query,
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<Box<LogicalPlan>> {
        self.bind_row_subquery(query, /* width */ 1, span, scope, ctes).map(Box::new)
    }

    /// Binds a row comparison, such as `(a, b) < (1, 2)`, after its expansion into scalar ones.
    /// Expansion duplicates operands, so nesting could grow exponentially without the limit.
    fn bind_row_comparison(
        &mut self,
        expanded: &ast::Expr,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        self.row_comparison_count += 1;
        if self.row_comparison_count > limits::MAX_ROW_COMPARISONS {
            let message =
                format!("statement has more than {} row comparisons", limits::MAX_ROW_COMPARISONS);
            return Err(SqlError::at(SqlState::StatementTooComplex, expanded.span, message));
        }
        self.bind_expr(expanded, scope, ctes, calls)
    }

    fn bind_predicates(
        &mut self,
        parts: &[ast::Expr],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<Vec<PlanExpr>> {
        parts.iter().map(|part| self.bind_condition(part, scope, ctes, calls)).collect()
    }

    /// Binds left-associative operators of equal precedence, such as `a + b - c`.
    fn bind_chain(
        &mut self,
        first: &ast::Expr,
        rest: &[ast::ChainLink],
        span: Span,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        if let [ast::ChainLink { op: BinaryOp::Compare(comparison), operand: right }] = rest
            && [first, right].iter().all(|side| matches!(side.kind, ExprKind::Row(_)))
        {
            let expanded =
                row_comparison::expand_comparison(*comparison, first, right, span, &self.memory)?;
            let bound = self.bind_row_comparison(&expanded, scope, ctes, calls)?;
            if repeats_volatile_member(*comparison, &bound) {
                self.reject_volatile_copy("an ordering comparison of rows", span)?;
            }
            return Ok(bound);
        }
        let mut left = self.bind_expr(first, scope, ctes, calls)?;
        if let [ast::ChainLink { op: BinaryOp::Compare(comparison), operand: right }] = rest {
            let mut right = self.bind_expr(right, scope, ctes, calls)?;
            self.coerce_comparison(&mut left, &mut right, span)?;
            return Ok(Expr::Compare(*comparison, (left, right).into()));
        }
        let mut chain = Vec::with_capacity(rest.len());
        for ast::ChainLink { op, operand } in rest {
            let operand = self.bind_expr(operand, scope, ctes, calls)?;
            chain.push(ChainStep { op: *op, operand });
        }
        self.bind_overloaded_chain(left, chain, span)
    }

    fn bind_case(
        &mut self,
        operand: Option<&ast::Expr>,
        arms: &[ast::CaseArm],
        else_result: Option<&ast::Expr>,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<PlanExpr> {
        let mut operand =
            operand.map(|expr| self.bind_boxed(expr, scope, ctes, calls)).transpose()?;
        let mut bound_arms = Vec::with_capacity(arms.len());
        for ast::CaseArm { when, then } in arms {
            let mut condition = self.bind_expr(when, scope, ctes, calls)?;
            match &mut operand {
                Some(operand) => self.coerce_comparison(operand, &mut condition, when.span)?,
                None => self.require_boolean(&condition, when.span)?,
            }
            let then = self.bind_expr(then, scope, ctes, calls)?;
            bound_arms.push(WhenClause { when: condition, then });
        }
        let mut else_result =
            else_result.map(|expr| self.bind_boxed(expr, scope, ctes, calls)).transpose()?;
        if let Some(span) = arms.first().map(|arm| arm.then.span) {
            let results = bound_arms.iter_mut().map(|arm| &mut arm.then);
            // As in PostgreSQL, ELSE comes first, which decides between the string types.
            let mut results: Vec<_> =
                else_result.as_deref_mut().into_iter().chain(results).collect();
            self.unify_types(&mut results, span)?;
        }
        Ok(Expr::Case { operand, arms: bound_arms, otherwise: else_result })
    }
}

/// Whether the expansion of a row comparison evaluates a volatile member more than once. An
/// ordering repeats every member but the last, and its leading disjuncts hold just those members.
fn repeats_volatile_member(comparison: Comparison, expansion: &PlanExpr) -> bool {
    let is_ordering = !matches!(comparison, Comparison::Equal | Comparison::NotEqual);
    let Expr::Or(disjuncts) = expansion else { return false };
    let [leading @ .., _] = &disjuncts[..] else { return false };
    is_ordering && leading.iter().any(is_volatile)
}

/// Whether the chain has the form `(a, b) < (SELECT …)`.
fn compares_row_with_subquery(first: &ast::Expr, rest: &[ast::ChainLink]) -> bool {
    let [ast::ChainLink { op: BinaryOp::Compare(_), operand: right }] = rest else { return false };
    matches!(first.kind, ExprKind::Row(_)) && matches!(right.kind, ExprKind::Subquery(_))
}
