//! Binds a whole query: its WITH clause, set operations, VALUES, ORDER BY and LIMIT.
//!
//! A query consists of *terms*, each a SELECT, a VALUES list or a parenthesized query, that are
//! combined by UNION, INTERSECT and EXCEPT. The terms are bound one by one, and their columns are
//! cast to common types. For example, `SELECT 1 UNION SELECT 2.5` has a NUMERIC column. A lone
//! SELECT binds its ORDER BY itself, because that may then use columns that are not selected.

use super::call_collector::{CallCollector, ScalarContext};
use super::coercion::{type_beside_untyped, wider_type, without_scale};
use super::scope::{ColumnVisibility, RowPresence, ScopeColumn, ScopeRelation};
use super::select::resolve_output_ref;
use super::set_function::expand_set_calls;
use super::subquery::select_columns;
use super::substatement::ReadQuery;
use super::{
    Binder, BoundQuery, CteScope, LockingQuery, Scope, SubstatementMode, with_same_columns,
};
use crate::plan::size::{column_bytes, plan_bytes};
use crate::plan::{ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan, PlanExpr, SortKey};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_syntax::ast::{self, OrderByExpr, Query, QueryTerm, SetKind, SetOperator};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type, Value};

/// Bounds plan depth. Consecutive uses of one set operator share a level; a different one adds one.
const MAX_SET_OP_DEPTH: u16 = 60;

impl Binder<'_> {
    pub(super) fn bind_query(
        &mut self,
        query: &Query,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        let used_before = self.memory.used();
        let local_ctes = CteScope {
            ctes: &query.with,
            recursive: None,
            parent: ctes,
            outer_scope: Some(outer_scope),
        };
        let ctes = if query.with.is_empty() { ctes } else { Some(&local_ctes) };
        // A locking query that arrives here is a subquery; the outermost goes to `bind_locking`.
        // The gateway must lock its rows before they are used, so it becomes a substatement.
        // EXPLAIN locks nothing, and ignores the clause.
        if let Some(lock) = query.locks.first()
            && self.catalog.substatements.mode != SubstatementMode::Explain
        {
            return self.bind_read_substatement(
                lock.span,
                "FOR UPDATE in a subquery",
                self.bind_position(),
                |binder| {
                    let LockingQuery { query, locking } =
                        binder.bind_locking_select(query, outer_scope, ctes)?;
                    Ok(ReadQuery { query, locking: Some(locking) })
                },
            );
        }
        let mut bound = match &query.first {
            QueryTerm::Select(select) if query.set_operations.is_empty() => {
                self.bind_select(select, &query.order_by, outer_scope, ctes)?
            }
            _ => {
                let bound = self.bind_set_operations(
                    &query.first,
                    &query.set_operations,
                    outer_scope,
                    ctes,
                )?;
                self.bind_output_order(bound, &query.order_by, outer_scope, ctes)?
            }
        };
        self.reject_json_keys(&bound.plan)?;
        bound.plan = self.eval_limit_and_offset(query, outer_scope, ctes)?.apply(bound.plan);
        // Project away the trailing columns that only ORDER BY needed; they have no name.
        if bound.plan.columns.len() > bound.output_names.len() {
            let columns = bound.plan.columns[..bound.output_names.len()].to_vec();
            bound.plan = select_columns(bound.plan, columns);
        }
        // Charge the parts of the plan that nothing has paid for yet, such as implicit casts.
        let charged = self.memory.used() - used_before;
        self.memory.charge(plan_bytes(&bound.plan).saturating_sub(charged))?;
        Ok(bound)
    }

    /// Combines terms from left to right.
    pub(super) fn bind_set_operations(
        &mut self,
        first: &QueryTerm,
        rest: &[ast::SetOperation],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        let mut bound = self.bind_query_term(first, outer_scope, ctes)?;
        let mut depth = 0;
        let mut rest = rest.iter().peekable();
        while let Some(ast::SetOperation { operator, term }) = rest.next() {
            let mut right = self.bind_query_term(term, outer_scope, ctes)?;
            // In PostgreSQL INTERSECT binds tighter than the others, so in `a UNION b INTERSECT c`
            // the right operand of UNION first absorbs the intersections that follow it.
            let yields_to_intersect =
                operator.kind != SetKind::Intersect && !self.dialect.is_sqlite();
            while yields_to_intersect
                && let Some(ast::SetOperation { operator: next, term }) =
                    rest.next_if(|next| next.operator.kind == SetKind::Intersect)
            {
                let operand = self.bind_query_term(term, outer_scope, ctes)?;
                right =
                    self.combine_set_operands(*next, right, operand, span_of(term), &mut depth)?;
            }
            bound =
                self.combine_set_operands(*operator, bound, right, span_of(term), &mut depth)?;
        }
        Ok(bound)
    }

    pub(super) fn bind_query_term(
        &mut self,
        term: &QueryTerm,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        match term {
            QueryTerm::Select(select) => self.bind_select(select, &[], outer_scope, ctes),
            QueryTerm::Query(query) => self.bind_query(query, outer_scope, ctes),
            QueryTerm::Values(rows, span) => self.bind_values(rows, *span, outer_scope, ctes),
        }
    }

    fn bind_values(
        &mut self,
        rows: &[Vec<ast::Expr>],
        span: Span,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        // Clearing the flag keeps it from any VALUES in the subqueries of these rows.
        let is_insert_source = core::mem::take(&mut self.is_insert_source);
        let width = rows.first().map_or(0, Vec::len);
        let mut values = Vec::with_capacity(rows.len());
        let mut types: Vec<Option<Type>> = vec![None; width];
        let mut calls = CallCollector::forbidden(ScalarContext::Values);
        // PostgreSQL treats the only row of an INSERT as a select list, so it may call
        // set-returning functions. `Some` allows them.
        calls.set_calls = (is_insert_source && rows.len() == 1).then(Vec::new);
        for row in rows {
            if row.len() != width {
                let message = format!(
                    "VALUES lists must all be the same length: expected {width}, found {}",
                    row.len()
                );
                return Err(SqlError::at(
                    SqlState::SyntaxError,
                    row.first().map_or(span, |expr| expr.span),
                    message,
                ));
            }
            let mut bound = Vec::with_capacity(width);
            for (expr, data_type) in row.iter().zip(&mut types) {
                let expr = self.bind_expr(expr, outer_scope, ctes, &mut calls)?;
                *data_type = wider_type(*data_type, self.infer_type(&expr));
                bound.push(expr);
            }
            values.push(bound);
        }
        // The values of an INSERT need only suit the target column, not each other. A common type
        // would let a REAL in one row round the NUMERIC in another.
        if !is_insert_source {
            self.coerce_values(&mut values, &mut types, span)?;
        }

        let output_names: Vec<String> =
            (1..=width).map(|number| ["column", &number.to_string()].concat()).collect();
        let info = output_names.iter().zip(types).map(|(name, data_type)| ColumnInfo {
            name: name.clone(),
            data_type,
            source: None,
        });
        let columns: Vec<_> = info.map(|info| self.add_column(info)).collect();
        for (position, id) in columns.iter().enumerate() {
            self.set_refined_type(
                *id,
                self.common_refined_type(values.iter().map(|row| &row[position])),
            );
        }
        let operation = match calls.set_calls.filter(|set_calls| !set_calls.is_empty()) {
            Some(set_calls) => {
                let no_from = self.bind_from(&[], outer_scope, ctes)?.plan;
                LogicalOp::Project(
                    expand_set_calls(no_from, set_calls, &self.memory).into(),
                    values.concat(),
                )
            }
            None => LogicalOp::Values(values),
        };
        Ok(BoundQuery { plan: LogicalPlan { operation, columns }, output_names })
    }

    /// Coerces each column of VALUES to its type in `types`, the widest of those of its rows.
    fn coerce_values(
        &self,
        rows: &mut [Vec<PlanExpr>],
        types: &mut [Option<Type>],
        span: Span,
    ) -> SqlResult<()> {
        for row in rows.iter() {
            for (expr, data_type) in row.iter().zip(&mut *types) {
                match expr {
                    Expr::Literal(Value::Text(_)) => {
                        *data_type = data_type.map(type_beside_untyped);
                    }
                    Expr::Literal(Value::Null) => *data_type = data_type.map(without_scale),
                    _ => {}
                }
            }
        }
        if self.dialect.is_sqlite() {
            return Ok(());
        }
        for row in rows {
            for (expr, common) in row.iter_mut().zip(&*types) {
                self.check_alternative(expr, *common, span)?;
                let Some(common) = *common else { continue };
                // An untyped literal is already held as text.
                if common != Type::Text || self.infer_type(expr).is_some() {
                    self.coerce(expr, common, span)?;
                }
            }
        }
        Ok(())
    }

    /// Builds `left operator right`. `depth` counts the levels that the query's operators have
    /// added.
    fn combine_set_operands(
        &mut self,
        operator: SetOperator,
        mut left: BoundQuery,
        right: BoundQuery,
        span: Span,
        depth: &mut u16,
    ) -> SqlResult<BoundQuery> {
        let (width, right_width) = (left.output_names.len(), right.output_names.len());
        if width != right_width {
            let message = format!(
                "each query of a set operation must have the same number of columns: \
                 expected {width}, found {right_width}"
            );
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        }
        let types = self.set_operation_types(&left, &right, span)?;
        let pairs = left.plan.columns.iter().zip(&right.plan.columns);
        let domains: Vec<_> = pairs
            .map(|(left, right)| {
                self.common_refined_type([&Expr::Column(*left), &Expr::Column(*right)])
            })
            .collect();
        left.plan = self.coerce_columns(left.plan, &types, span)?;
        let right = self.coerce_columns(right.plan, &types, span)?;
        // Flatten a run of the same operator into one node. Its columns keep their IDs, but the new
        // operand may have widened their types.
        if let LogicalOp::Set(left_operator, inputs) = &mut left.plan.operation
            && *left_operator == operator
        {
            inputs.push(right);
            for ((id, data_type), domain) in left.plan.columns.iter().zip(types).zip(domains) {
                self.columns[*id as usize].data_type = data_type;
                self.set_refined_type(*id, domain);
            }
            return Ok(left);
        }
        *depth += 1;
        if *depth > MAX_SET_OP_DEPTH {
            let message =
                format!("set operations are nested more than {MAX_SET_OP_DEPTH} levels deep");
            return Err(SqlError::at(SqlState::StatementTooComplex, span, message));
        }
        let mut columns = Vec::with_capacity(width);
        for (name, data_type) in left.output_names.iter().zip(types) {
            self.memory.charge(column_bytes(name))?;
            columns.push(self.add_column(ColumnInfo {
                name: name.clone(),
                data_type,
                source: None,
            }));
        }
        columns.iter().zip(domains).for_each(|(id, domain)| self.set_refined_type(*id, domain));
        let operation = LogicalOp::Set(operator, vec![left.plan, right]);
        Ok(BoundQuery { plan: LogicalPlan { operation, columns }, output_names: left.output_names })
    }

    /// The common type of each pair of columns.
    fn set_operation_types(
        &self,
        left: &BoundQuery,
        right: &BoundQuery,
        span: Span,
    ) -> SqlResult<Vec<Option<Type>>> {
        let data_type = |id: &ColumnId| self.columns[*id as usize].data_type;
        let pairs = left.plan.columns.iter().zip(&right.plan.columns).enumerate();
        let common = pairs.map(|(index, (lhs, rhs))| match (data_type(lhs), data_type(rhs)) {
            (Some(lhs), Some(rhs)) if !lhs.is_comparable_with(rhs) && !self.dialect.is_sqlite() => {
                let (number, lhs, rhs) = (index + 1, lhs.name(), rhs.name());
                let message = format!(
                    "set operation types {lhs} and {rhs} cannot be matched in column {number}"
                );
                Err(SqlError::at(SqlState::DatatypeMismatch, span, message))
            }
            (Some(known), None) | (None, Some(known)) => Ok(Some(type_beside_untyped(known))),
            (lhs, rhs) => Ok(wider_type(lhs, rhs)),
        });
        common.collect()
    }

    /// Binds an ORDER BY that may only refer to output columns, by name or ordinal.
    fn bind_output_order(
        &mut self,
        bound: BoundQuery,
        order: &[OrderByExpr],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        if order.is_empty() {
            return Ok(bound);
        }
        let BoundQuery { plan, output_names } = bound;
        let columns = output_names.iter().zip(&plan.columns);
        let columns = columns.map(|(name, id)| ScopeColumn {
            name: name.clone(),
            id: *id,
            visibility: ColumnVisibility::Normal,
        });
        let source =
            ScopeRelation { name: None, columns: columns.collect(), presence: RowPresence::Always };
        let scope = Scope { relations: vec![source], parent: Some(outer_scope) };
        let mut keys: Vec<SortKey> = Vec::with_capacity(order.len());
        for key in order {
            // PostgreSQL rejects a name that two outputs have, whereas SQLite takes the first.
            if let ast::ExprKind::Column { table: None, name } = &key.expr.kind
                && !self.dialect.is_sqlite()
            {
                scope.resolve_local(/* table */ None, name)?;
            }
            let reference = self.unary_plus_operand(&key.expr).unwrap_or(&key.expr);
            let expr = match resolve_output_ref(reference, &output_names)? {
                Some(position) => Expr::Column(plan.columns[position]),
                None => self.bind_expr(
                    &key.expr,
                    &scope,
                    ctes,
                    &mut CallCollector::forbidden(ScalarContext::Other),
                )?,
            };
            let Some(&id) = plan.columns.iter().find(|id| expr == Expr::Column(**id)) else {
                let message = "invalid UNION/INTERSECT/EXCEPT ORDER BY clause: only result \
                    columns can be used";
                return Err(SqlError::at(SqlState::FeatureNotSupported, key.expr.span, message));
            };
            keys.push(self.sort_key(key, id));
        }
        let plan = with_same_columns(plan, |input| LogicalOp::Sort(input, keys));
        Ok(BoundQuery { plan, output_names })
    }
}

pub(super) fn span_of(term: &QueryTerm) -> Span {
    match term {
        QueryTerm::Select(select) => select.span,
        QueryTerm::Values(_, span) => *span,
        QueryTerm::Query(query) => span_of(&query.first),
    }
}
