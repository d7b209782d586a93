//! Binds a single SELECT and its ORDER BY.

use super::expression::{CallCollector, ScalarContext};
use super::from_clause::split_conjuncts;
use super::grouping_sets::reject_equal_aliases;
use super::scope::ColumnVisibility;
use super::set_function::{
    expand_set_calls, reject_postponed_calls, reject_set_calls, take_grouped_calls,
};
use super::{Binder, BoundQuery, CteScope, Scope};
use crate::plan::{ColumnId, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr, SortKey};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ExprKind, Ident, OrderByExpr, Select, SelectItem};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

/// The select list, followed by any extra expressions that ORDER BY or DISTINCT ON needs.
type Outputs = Vec<(PlanExpr, Span)>;

impl Binder<'_> {
    pub(super) fn bind_select(
        &mut self,
        select: &Select,
        order: &[OrderByExpr],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        let earlier_table_refs = self.table_ref_count;
        let (mut plan, relations) = self.bind_from(&select.from, outer_scope, ctes)?;
        let scope = Scope { relations, parent: Some(outer_scope) };
        if let Some(filter) = &select.filter {
            let condition = self.bind_expr(
                filter,
                &scope,
                ctes,
                &mut CallCollector::forbidden(ScalarContext::Where),
            )?;
            self.require_boolean(&condition, filter.span)?;
            let mut conditions = Vec::new();
            split_conjuncts(condition, &mut conditions);
            plan = LogicalPlan {
                columns: plan.columns.clone(),
                operation: LogicalOp::Filter(plan.into(), conditions),
            };
        }
        // Collects the aggregate and window calls, each with the ID of its result column.
        let mut calls = CallCollector::allowed(&select.windows);
        let (mut outputs, mut output_names) =
            self.bind_select_items(&select.items, &scope, ctes, &mut calls, select.span)?;
        let select_list_len = outputs.len();
        let group_keys =
            self.bind_group_keys(&select.group_by, &outputs, &output_names, &scope, ctes)?;
        super::grouping_sets::reject_repeated_keys(select, &group_keys, &outputs)?;
        reject_aggregate_keys(&group_keys, &calls, &select.group_by)?;
        reject_equal_aliases(select, &group_keys, &output_names)?;
        let mut sort_positions = Vec::with_capacity(order.len());
        for key in order {
            let position = self.find_or_add_output(
                &key.expr,
                &mut outputs,
                &output_names,
                &scope,
                ctes,
                &mut calls,
            )?;
            if position >= select_list_len && select.distinct {
                let message =
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                return Err(SqlError::at(SqlState::InvalidColumnReference, key.expr.span, message));
            }
            sort_positions.push(position);
        }
        let mut distinct_positions = Vec::with_capacity(select.distinct_on.len());
        for expr in &select.distinct_on {
            distinct_positions.push(self.find_or_add_output(
                expr,
                &mut outputs,
                &output_names,
                &scope,
                ctes,
                &mut calls,
            )?);
        }
        // Rows with equal DISTINCT ON values must sort together, so ORDER BY may use another
        // expression only after it has listed all DISTINCT ON expressions.
        let leading_distinct_keys = sort_positions
            .iter()
            .position(|position| !distinct_positions.contains(position))
            .unwrap_or(sort_positions.len());
        if distinct_positions.iter().any(|position| {
            leading_distinct_keys < sort_positions.len()
                && !sort_positions[..leading_distinct_keys].contains(position)
        }) {
            let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
            return Err(SqlError::at(
                SqlState::InvalidColumnReference,
                order[leading_distinct_keys].expr.span,
                message,
            ));
        }
        // Leaving `calls.windows` as `None` makes the collector reject window calls in HAVING.
        let mut windows = calls.windows.take().unwrap_or_default();
        let mut set_calls = calls.set_calls.take().unwrap_or_default();
        plan = expand_set_calls(plan, take_grouped_calls(&mut set_calls, &group_keys));
        for expr in windows.iter().flat_map(|(call, _)| call.exprs()) {
            reject_set_calls(expr, &set_calls, "a window function", select.span)?;
        }
        let mut having = Vec::new();
        if let Some(condition) = &select.having {
            let bound = self.bind_expr(condition, &scope, ctes, &mut calls)?;
            self.require_boolean(&bound, condition.span)?;
            having.push((bound, condition.span));
        }
        if !group_keys.is_empty()
            || !select.grouping_sets.is_empty()
            || !calls.groupings.is_empty()
            || !calls.aggregates.is_empty()
            || !having.is_empty()
        {
            // `bind_group_by` rewrites `outputs` in terms of the grouped columns. HAVING and window
            // expressions need the same rewrite, so they are appended temporarily.
            let having_start = outputs.len();
            outputs.append(&mut having);
            let having_end = outputs.len();
            let window_exprs = windows.iter().flat_map(|(call, _)| call.exprs());
            let window_exprs = window_exprs.chain(set_calls.iter().map(|it| &it.expr));
            outputs.extend(window_exprs.map(|it| (it.clone(), select.span)));
            plan = self.bind_group_by(
                plan,
                &group_keys,
                calls.aggregates,
                &mut outputs,
                having_start,
            )?;
            if !select.grouping_sets.is_empty() || !calls.groupings.is_empty() {
                // Every set gets a copy of the input.
                self.table_ref_count +=
                    (1 + self.table_ref_count - earlier_table_refs) * select.grouping_sets.len();
                self.count_table_ref()?;
                plan = self.expand_grouping_sets(
                    plan,
                    &group_keys,
                    &select.grouping_sets,
                    &calls.groupings,
                )?;
            }
            // Put the rewritten window expressions back; their order is unchanged.
            let mut window_exprs = outputs.split_off(having_end).into_iter();
            let slots = windows.iter_mut().flat_map(|(call, _)| call.exprs_mut());
            for slot in slots.chain(set_calls.iter_mut().map(|it| &mut it.expr)) {
                if let Some((expr, _)) = window_exprs.next() {
                    *slot = expr;
                }
            }
            having = outputs.split_off(having_start);
        }
        for (condition, _) in having {
            let mut conditions = Vec::new();
            split_conjuncts(condition, &mut conditions);
            plan = LogicalPlan {
                columns: plan.columns.clone(),
                operation: LogicalOp::Filter(plan.into(), conditions),
            };
        }
        if !windows.is_empty() {
            let (calls, ids): (Vec<_>, Vec<_>) = windows.into_iter().unzip();
            let columns = plan.columns.iter().copied().chain(ids).collect();
            plan = LogicalPlan { operation: LogicalOp::Window(plan.into(), calls), columns };
        }
        if !distinct_positions.is_empty() && !order.is_empty() {
            let keys = sort_positions.iter().chain(&distinct_positions).map(|it| &outputs[*it].0);
            reject_postponed_calls(keys, &set_calls, select.span)?;
        }
        plan = expand_set_calls(plan, set_calls);
        // The extra outputs get a placeholder name.
        output_names.resize(outputs.len(), "order".to_string());
        let (exprs, columns) = self.assign_output_columns(outputs, &output_names, &plan.columns);
        if plan.columns != columns {
            plan = LogicalPlan {
                operation: LogicalOp::Project(plan.into(), exprs),
                columns: columns.clone(),
            };
        }
        if select.distinct {
            plan = LogicalPlan {
                columns: columns.clone(),
                operation: LogicalOp::Distinct(plan.into()),
            };
        }
        if !order.is_empty() {
            let keys = order
                .iter()
                .zip(sort_positions)
                .map(|(key, position)| self.sort_key(key, columns[position]));
            let keys = keys.collect();
            plan = LogicalPlan {
                columns: columns.clone(),
                operation: LogicalOp::Sort(plan.into(), keys),
            };
        }
        if !distinct_positions.is_empty() {
            let keys = distinct_positions.iter().map(|position| columns[*position]).collect();
            plan = LogicalPlan {
                columns: columns.clone(),
                operation: LogicalOp::DistinctOn(plan.into(), keys),
            };
        }
        // Drop the extra outputs. Without DISTINCT ON, the caller drops them later.
        if !distinct_positions.is_empty() && columns.len() > select_list_len {
            let columns = columns[..select_list_len].to_vec();
            let exprs = columns.iter().map(|id| Expr::Column(*id)).collect();
            plan = LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns };
        }
        output_names.truncate(select_list_len);
        Ok(BoundQuery { plan, output_names })
    }

    /// Returns the position of `expr` in `outputs`, appending it if necessary.
    fn find_or_add_output(
        &mut self,
        expr: &ast::Expr,
        outputs: &mut Outputs,
        names: &[String],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<usize> {
        self.reject_constant_key(expr)?;
        if let Some(position) = resolve_output_ref(expr, names, names.len())? {
            let is_rival = |(name, (output, _)): (&String, &(PlanExpr, Span))| {
                *name == names[position] && *output != outputs[position].0
            };
            if matches!(expr.kind, ExprKind::Column { .. })
                && !self.dialect.is_sqlite()
                && names.iter().zip(&*outputs).any(is_rival)
            {
                let message = format!("ORDER BY \"{}\" is ambiguous", names[position]);
                return Err(SqlError::at(SqlState::AmbiguousColumn, expr.span, message));
            }
            return Ok(position);
        }
        let bound = self.bind_expr(expr, scope, ctes, calls)?;
        let existing = outputs.iter().position(|(output, _)| *output == bound);
        Ok(existing.unwrap_or_else(|| {
            outputs.push((bound, expr.span));
            outputs.len() - 1
        }))
    }

    /// A key such as `ORDER BY 'name'` would do nothing, and is usually a misquoted column. NULL is
    /// allowed, because MySQL applications write `ORDER BY NULL` to ask for no order.
    fn reject_constant_key(&self, key: &ast::Expr) -> SqlResult<()> {
        let is_constant = matches!(
            key.kind,
            ExprKind::Literal(Value::Text(_) | Value::Numeric(_) | Value::Boolean(_))
        );
        if !is_constant || self.dialect.is_sqlite() {
            return Ok(());
        }
        let message = "non-integer constant in ORDER BY, GROUP BY or DISTINCT ON";
        Err(SqlError::at(SqlState::SyntaxError, key.span, message)
            .hint("a column name takes double quotes or none"))
    }

    pub(super) fn sort_key(&self, order: &OrderByExpr, column: ColumnId) -> SortKey {
        // NULL sorts lowest in SQLite and highest in PostgreSQL.
        let default_nulls_first = self.dialect.is_sqlite() != order.descending;
        SortKey {
            column,
            descending: order.descending,
            nulls_first: order.nulls_first.unwrap_or(default_nulls_first),
        }
    }

    /// Gives each output a column ID. An input column keeps its ID; any other expression gets a new
    /// one. A correlated reference to an enclosing query's column also gets a new ID, because an
    /// outer join may set this query's copy to NULL, which must not affect the original.
    fn assign_output_columns(
        &mut self,
        outputs: Vec<(PlanExpr, Span)>,
        names: &[String],
        input_columns: &[ColumnId],
    ) -> (Vec<PlanExpr>, Vec<ColumnId>) {
        let input_columns = ColumnSet::from_columns(input_columns);
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for ((expr, _), name) in outputs.into_iter().zip(names) {
            columns.push(match expr {
                Expr::Column(id) if input_columns.contains(id) => id,
                _ => self.add_computed_column(name, &expr),
            });
            exprs.push(expr);
        }
        (exprs, columns)
    }

    /// Returns the output expressions and their names, with wildcards expanded.
    pub(super) fn bind_select_items(
        &mut self,
        items: &[SelectItem],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
        span: Span,
    ) -> SqlResult<(Outputs, Vec<String>)> {
        let (mut outputs, mut names) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                SelectItem::Star(table, span) => {
                    let previous_len = outputs.len();
                    for relation in &table.as_ref().map_or(scope, |it| scope.level_of(it)).relations
                    {
                        let matches_table = table
                            .as_ref()
                            .is_none_or(|it| relation.name.as_ref() == Some(&it.text));
                        // A column that USING merged appears in `t.*`, but not again in `*`.
                        let is_expanded = |visibility| {
                            visibility == ColumnVisibility::Normal
                                || table.is_some() && visibility == ColumnVisibility::QualifiedOnly
                        };
                        if !matches_table {
                            continue;
                        }
                        for column in
                            relation.columns.iter().filter(|it| is_expanded(it.visibility))
                        {
                            outputs.push((Expr::Column(column.id), *span));
                            names.push(column.name.clone());
                        }
                    }
                    if outputs.len() == previous_len {
                        return Err(empty_wildcard_error(table.as_ref(), *span, scope));
                    }
                }
                SelectItem::Expr(expr, name) => {
                    if let Some(fields) = self.expand_record_star(expr, scope, ctes, calls)? {
                        for (name, field) in fields {
                            names.push(name);
                            outputs.push((field, expr.span));
                        }
                        continue;
                    }
                    let bound = self.bind_expr(expr, scope, ctes, calls)?;
                    names.push(
                        name.as_ref()
                            .map_or_else(|| self.default_column_name(expr), |it| it.text.clone()),
                    );
                    outputs.push((bound, expr.span));
                }
            }
        }
        if outputs.len() > limits::MAX_COLUMNS {
            let message = format!(
                "select list has {} entries; the limit is {}",
                outputs.len(),
                limits::MAX_COLUMNS
            );
            return Err(SqlError::at(SqlState::TooManyColumns, span, message));
        }
        Ok((outputs, names))
    }

    fn bind_group_keys(
        &mut self,
        group: &[ast::Expr],
        outputs: &[(PlanExpr, Span)],
        names: &[String],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<Vec<PlanExpr>> {
        let mut keys: Vec<PlanExpr> = Vec::with_capacity(group.len());
        for expr in group {
            self.reject_constant_key(expr)?;
            // In GROUP BY, an input column takes precedence over an output of the same name.
            let is_column = match &expr.kind {
                ExprKind::Column { table: None, name } => {
                    scope.resolve_local(/* table */ None, name)?.is_some()
                }
                _ => false,
            };
            let position =
                if is_column { None } else { resolve_output_ref(expr, names, outputs.len())? };
            let key = match position {
                Some(position) => outputs[position].0.clone(),
                None => self.bind_expr(
                    expr,
                    scope,
                    ctes,
                    &mut CallCollector::forbidden(ScalarContext::GroupBy),
                )?,
            };
            keys.push(key);
        }
        Ok(keys)
    }
}

/// Rejects GROUP BY keys that refer, by ordinal or alias, to an aggregate or window result.
fn reject_aggregate_keys(
    keys: &[PlanExpr],
    calls: &CallCollector,
    group: &[ast::Expr],
) -> SqlResult<()> {
    let windows = calls.windows.iter().flatten().map(|(_, column)| *column);
    let call_columns: Vec<ColumnId> = calls
        .aggregates
        .iter()
        .map(|(_, column)| *column)
        .chain(windows)
        .chain(calls.groupings.iter().map(|it| it.column))
        .collect();
    if call_columns.is_empty()
        || !keys.iter().any(|key| ColumnSet::from_expr(key).contains_any(&call_columns))
    {
        return Ok(());
    }
    let span = group.first().map_or_else(Span::default, |first| first.span);
    let span = group.last().map_or(span, |last| span.through(last.span));
    Err(SqlError::at(
        SqlState::GroupingError,
        span,
        "aggregate and window functions are not allowed in GROUP BY",
    )
    .hint("compute the value in a subquery to group by it"))
}

/// Resolves an ordinal or output name in ORDER BY or GROUP BY.
pub(super) fn resolve_output_ref(
    expr: &ast::Expr,
    names: &[String],
    select_list_len: usize,
) -> SqlResult<Option<usize>> {
    match &expr.kind {
        ExprKind::Literal(Value::Integer(number)) => {
            let position = usize::try_from(*number).ok().and_then(|it| it.checked_sub(1));
            match position.filter(|position| *position < select_list_len) {
                Some(position) => Ok(Some(position)),
                None => {
                    let message = format!("position {number} is not in select list");
                    Err(SqlError::at(SqlState::InvalidColumnReference, expr.span, message))
                }
            }
        }
        ExprKind::Column { table: None, name } => {
            Ok(names.iter().take(select_list_len).position(|it| *it == name.text))
        }
        _ => Ok(None),
    }
}

pub(super) fn empty_wildcard_error(
    table: Option<&Ident>,
    span: Span,
    scope: &Scope<'_>,
) -> SqlError {
    match table {
        Some(table) => {
            let names = scope.relations.iter().filter_map(|it| it.name.as_deref());
            let message = format!("missing FROM-clause entry for table \"{}\"", table.text);
            SqlError::at(SqlState::UndefinedTable, table.span, message)
                .with_suggestion(shardlab_base::text::nearest(&table.text, names))
        }
        None => SqlError::at(
            SqlState::SyntaxError,
            span,
            "SELECT * with no tables specified is not valid",
        ),
    }
}
