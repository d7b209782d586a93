//! Binds set operations, VALUES, ORDER BY and LIMIT.

use super::expression::{CallCollector, ScalarContext};
use super::numeric::{type_beside_untyped, wider_type};
use super::scope::{ColumnVisibility, ScopeColumn, ScopeRelation};
use super::select::resolve_output_ref;
use super::set_function::expand_set_calls;
use super::{Binder, BoundQuery, CteScope, Scope, SubstatementMode};
use crate::plan::{ColumnId, ColumnInfo, Expr, LogicalOp, LogicalPlan, SortKey};
use alloc::string::String;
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
        let local_ctes = CteScope {
            ctes: &query.with,
            recursive: None,
            parent: ctes,
            outer_scope: Some(outer_scope),
        };
        let ctes = if query.with.is_empty() { ctes } else { Some(&local_ctes) };
        if let Some(lock) = query.locks.first()
            && self.catalog.substatements.mode != SubstatementMode::Explain
        {
            return self.bind_read_substatement(
                lock.span,
                "FOR UPDATE in a subquery",
                self.bind_position(),
                |binder| {
                    let (bound, locking) = binder.bind_locking_select(query, outer_scope, ctes)?;
                    Ok((bound, Some(locking)))
                },
            );
        }
        let mut bound = match (&query.first, query.set_operations.is_empty()) {
            (QueryTerm::Select(select), true) => {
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
        let (limit, offset) = self.eval_limit_and_offset(query, outer_scope, ctes)?;
        if limit.is_some() || offset > 0 {
            let columns = bound.plan.columns.clone();
            let operation = LogicalOp::Limit { input: bound.plan.into(), offset, count: limit };
            bound.plan = LogicalPlan { operation, columns };
        }
        // Project away the trailing columns that only ORDER BY needed; they have no name.
        if bound.plan.columns.len() > bound.output_names.len() {
            let columns = bound.plan.columns[..bound.output_names.len()].to_vec();
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            bound.plan =
                LogicalPlan { operation: LogicalOp::Project(bound.plan.into(), exprs), columns };
        }
        Ok(bound)
    }

    pub(super) fn bind_set_operations(
        &mut self,
        first: &QueryTerm,
        rest: &[(SetOperator, QueryTerm)],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        let mut bound = self.bind_query_term(first, outer_scope, ctes)?;
        let mut depth = 0;
        let mut i = 0;
        while let Some((operator, term)) = rest.get(i) {
            let mut right = self.bind_query_term(term, outer_scope, ctes)?;
            i += 1;
            // In PostgreSQL INTERSECT binds tighter than the others.
            while let Some((next, term)) = rest.get(i)
                && next.kind == SetKind::Intersect
                && operator.kind != SetKind::Intersect
                && !self.dialect.is_sqlite()
            {
                let operand = self.bind_query_term(term, outer_scope, ctes)?;
                right =
                    self.combine_set_operands(*next, right, operand, span_of(term), &mut depth)?;
                i += 1;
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
        let width = rows.first().map_or(0, Vec::len);
        let mut values = Vec::with_capacity(rows.len());
        let mut types: Vec<Option<Type>> = vec![None; width];
        let mut calls = CallCollector::forbidden(ScalarContext::Values);
        // PostgreSQL treats the only row of an INSERT as a select list.
        calls.set_calls = (self.is_insert_source && rows.len() == 1).then(Vec::new);
        for row in rows {
            if row.len() != width {
                let message = format!(
                    "VALUES lists must all be the same length: expected {width}, found {}",
                    row.len()
                );
                return Err(SqlError::at(
                    SqlState::SyntaxError,
                    row.first().map_or(span, |it| it.span),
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
        for (expr, position) in values.iter().flat_map(|row| row.iter().zip(0..width)) {
            if matches!(expr, Expr::Literal(Value::Text(_))) && !self.is_insert_source {
                types[position] = types[position].map(type_beside_untyped);
            }
        }
        for row in &mut values {
            for (expr, data_type) in row.iter_mut().zip(&types) {
                self.check_alternative(expr, data_type.filter(|_| !self.is_insert_source), span)?;
                // Typed values take the column's common type. String literals have no type
                // yet (`None`) and adopt it too, except in an INSERT, where they must stay untyped
                // to take the type of the target column later.
                let should_coerce = match self.infer_type(expr) {
                    Some(actual) => actual.is_number() || !self.is_insert_source,
                    None => !self.is_insert_source && *data_type != Some(Type::Text),
                };
                if let Some(data_type) =
                    data_type.filter(|_| should_coerce && !self.dialect.is_sqlite())
                {
                    self.coerce(expr, data_type, span)?;
                }
            }
        }
        let output_names: Vec<String> = (1..=width).map(|i| format!("column{i}")).collect();
        let info = output_names.iter().zip(types).map(|(name, data_type)| ColumnInfo {
            name: name.clone(),
            data_type,
            source: None,
        });
        let columns: Vec<_> = info.map(|info| self.add_column(info)).collect();
        for (position, id) in columns.iter().enumerate() {
            self.set_domain(*id, self.common_domain(values.iter().map(|row| &row[position])));
        }
        let operation = match calls.set_calls.filter(|it| !it.is_empty()) {
            Some(set_calls) => {
                let no_from = self.bind_from(&[], outer_scope, ctes)?.0;
                LogicalOp::Project(expand_set_calls(no_from, set_calls).into(), values.concat())
            }
            None => LogicalOp::Values(values),
        };
        Ok(BoundQuery { plan: LogicalPlan { operation, columns }, output_names })
    }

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
            .map(|(left, right)| self.common_domain([&Expr::Column(*left), &Expr::Column(*right)]))
            .collect();
        left.plan = self.coerce_columns(left.plan, &types, span)?;
        let right = self.coerce_columns(right.plan, &types, span)?;
        // Flatten a run of the same operator into one node.
        if let LogicalOp::Set(left_operator, inputs) = &mut left.plan.operation
            && *left_operator == operator
        {
            inputs.push(right);
            for ((id, data_type), domain) in left.plan.columns.iter().zip(types).zip(domains) {
                self.columns[*id as usize].data_type = data_type;
                self.set_domain(*id, domain);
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
            columns.push(self.add_column(ColumnInfo {
                name: name.clone(),
                data_type,
                source: None,
            }));
        }
        columns.iter().zip(domains).for_each(|(id, domain)| self.set_domain(*id, domain));
        let operation = LogicalOp::Set(operator, vec![left.plan, right]);
        Ok(BoundQuery { plan: LogicalPlan { operation, columns }, output_names: left.output_names })
    }

    fn set_operation_types(
        &self,
        left: &BoundQuery,
        right: &BoundQuery,
        span: Span,
    ) -> SqlResult<Vec<Option<Type>>> {
        let data_type = |id: &ColumnId| self.columns[*id as usize].data_type;
        let pairs = left.plan.columns.iter().zip(&right.plan.columns).enumerate();
        let common = pairs.map(|(i, (lhs, rhs))| match (data_type(lhs), data_type(rhs)) {
            (Some(lhs), Some(rhs)) if !lhs.is_comparable_with(rhs) && !self.dialect.is_sqlite() => {
                let (i, lhs, rhs) = (i + 1, lhs.name(), rhs.name());
                let message =
                    format!("set operation types {lhs} and {rhs} cannot be matched in column {i}");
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
        let BoundQuery { mut plan, output_names } = bound;
        let columns = output_names.iter().zip(&plan.columns);
        let columns = columns.map(|(name, id)| ScopeColumn {
            name: name.clone(),
            id: *id,
            visibility: ColumnVisibility::Normal,
        });
        let source = ScopeRelation { name: None, columns: columns.collect() };
        let scope = Scope { relations: vec![source], parent: Some(outer_scope) };
        let mut keys: Vec<SortKey> = Vec::with_capacity(order.len());
        for key in order {
            let expr = match resolve_output_ref(
                &key.expr,
                &output_names,
                /* select_list_len */ output_names.len(),
            )? {
                Some(i) => Expr::Column(plan.columns[i]),
                None => self.bind_expr(
                    &key.expr,
                    &scope,
                    ctes,
                    &mut CallCollector::forbidden(ScalarContext::Other),
                )?,
            };
            let Expr::Column(id) = expr else {
                let message = "invalid UNION/INTERSECT/EXCEPT ORDER BY clause: only result \
                 columns can be used";
                return Err(SqlError::at(SqlState::FeatureNotSupported, key.expr.span, message));
            };
            keys.push(self.sort_key(key, id));
        }
        let columns = plan.columns.clone();
        plan = LogicalPlan { operation: LogicalOp::Sort(plan.into(), keys), columns };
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
