//! Binds a single SELECT and its ORDER BY.
//!
//! SQL evaluates the clauses in another order than they are written, and the plan stacks one
//! operator for each clause that is present. From the scans upwards, these are:
//!
//! 1. FROM, and the filter of WHERE.
//! 2. The aggregation, and the filter of HAVING.
//! 3. Window functions, and then set-returning functions.
//! 4. The projection that computes the *outputs*.
//! 5. DISTINCT, ORDER BY and DISTINCT ON.
//!
//! The outputs are the select list, followed by any other expressions that ORDER BY or DISTINCT ON
//! needs. For example, `SELECT a FROM t ORDER BY b + 1` projects `a` and `b + 1`, and sorts by the
//! second output, which the caller then drops.
//!
//! All expressions are bound before steps 2 to 5 are planned, because only that reveals the calls
//! of aggregates and window functions.

use super::call_collector::{CallCollector, CollectedCall, ScalarContext, VolatileSharing};
use super::from_clause::{BoundFrom, filter};
use super::grouping_sets::{reject_equal_aliases, reject_repeated_keys, reject_shared_columns};
use super::scope::{ColumnVisibility, ScopeColumn};
use super::set_function::{
    SetCall, expand_set_calls, reject_postponed_calls, reject_set_calls, take_grouped_calls,
};
use super::subquery::select_columns;
use super::{Binder, BoundQuery, CteScope, Scope, with_same_columns};
use crate::plan::size::{column_bytes, expr_bytes};
use crate::plan::{
    AggregateCall, ColumnId, ColumnSet, Expr, Function, LogicalOp, LogicalPlan, OrderKey, PlanExpr,
    SortKey, WindowCall,
};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{self, ExprKind, Ident, OrderByExpr, Select, SelectItem};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value, limits};

/// A bound expression, and its place in the text for error messages.
pub(super) struct Output {
    pub(super) expr: PlanExpr,
    pub(super) span: Span,
}

/// The outputs of a SELECT or of RETURNING.
pub(super) struct SelectList {
    pub(super) outputs: Vec<Output>,
    /// Names the leading outputs. Any others are only keys of ORDER BY or DISTINCT ON.
    pub(super) names: Vec<String>,
}

/// The keys of ORDER BY and DISTINCT ON, as positions in the outputs.
struct KeyPositions {
    order_by: Vec<usize>,
    distinct_on: Vec<usize>,
}

impl KeyPositions {
    /// Refuses a query with both ORDER BY and DISTINCT ON if it has set-returning calls that no
    /// key uses. PostgreSQL runs those calls after DISTINCT ON, whereas our plan runs them before.
    fn check_set_calls(
        &self,
        list: &SelectList,
        set_calls: &[SetCall],
        span: Span,
    ) -> SqlResult<()> {
        if self.distinct_on.is_empty() || self.order_by.is_empty() {
            return Ok(());
        }
        let positions = self.order_by.iter().chain(&self.distinct_on);
        let key_exprs = positions.map(|position| &list.outputs[*position].expr);
        reject_postponed_calls(key_exprs, set_calls, span)
    }
}

/// Everything that is evaluated above the aggregation, and so may refer only to its columns.
struct UpperClauses {
    list: SelectList,
    having: Option<Output>,
    windows: Vec<CollectedCall<WindowCall>>,
    set_calls: Vec<SetCall>,
}

impl Binder<'_> {
    pub(super) fn bind_select(
        &mut self,
        select: &Select,
        order: &[OrderByExpr],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundQuery> {
        let earlier_table_refs = self.table_ref_count;
        let BoundFrom { mut plan, relations } = self.bind_from(&select.from, outer_scope, ctes)?;
        let scope = Scope { relations, parent: Some(outer_scope) };
        if let Some(condition) = &select.filter {
            let calls = &mut CallCollector::forbidden(ScalarContext::Where);
            plan = filter(plan, self.bind_condition(condition, &scope, ctes, calls)?);
        }

        // Bind the remaining clauses, and collect their calls.
        let mut calls = CallCollector::allowed(&select.windows);
        let mut list =
            self.bind_select_items(&select.items, &scope, ctes, &mut calls, select.span)?;
        let group_keys = self.bind_group_keys(&select.group_by, &list, &scope, ctes)?;
        reject_repeated_keys(select, &group_keys, &list.outputs)?;
        reject_aggregate_keys(&group_keys, &calls, &select.group_by)?;
        reject_equal_aliases(select, &group_keys, &list.names)?;
        reject_shared_columns(select, &group_keys, &scope)?;
        let keys = self.bind_key_positions(select, order, &mut list, &scope, ctes, &mut calls)?;
        // Taking these lists makes the collector reject such calls in HAVING.
        let windows = calls.windows.take().unwrap_or_default();
        let mut set_calls = calls.set_calls.take().unwrap_or_default();
        // The set-returning calls in GROUP BY run before the aggregation, and the others after it.
        plan =
            expand_set_calls(plan, take_grouped_calls(&mut set_calls, &group_keys), &self.memory);
        for expr in windows.iter().flat_map(|window| window.call.exprs()) {
            reject_set_calls(expr, &set_calls, "a window function", select.span)?;
        }
        let mut upper = UpperClauses { list, having: None, windows, set_calls };
        if let Some(condition) = &select.having {
            let expr = self.bind_condition(condition, &scope, ctes, &mut calls)?;
            upper.having = Some(Output { expr, span: condition.span });
        }

        // Plan the aggregation.
        let has_grouping_sets = !select.grouping_sets.is_empty() || !calls.groupings.is_empty();
        let has_aggregation = has_grouping_sets
            || !group_keys.is_empty()
            || !calls.aggregates.is_empty()
            || upper.having.is_some();
        if has_aggregation {
            plan = self.plan_aggregation(
                plan,
                &group_keys,
                calls.aggregates,
                &mut upper,
                select.span,
            )?;
        }
        if has_grouping_sets {
            self.count_grouping_set_refs(select, self.table_ref_count - earlier_table_refs)?;
            plan = self.expand_grouping_sets(
                plan,
                &group_keys,
                &select.grouping_sets,
                &calls.groupings,
                select.span,
            )?;
        }

        // Plan the operators above the aggregation.
        let UpperClauses { list, having, windows, set_calls } = upper;
        if let Some(having) = having {
            plan = filter(plan, having.expr);
        }
        plan = with_windows(plan, windows);
        keys.check_set_calls(&list, &set_calls, select.span)?;
        plan = expand_set_calls(plan, set_calls, &self.memory);
        Ok(self.plan_result(plan, list, select, order, &keys))
    }

    /// Counts the copies of the input, one for each grouping set, against the limit on table
    /// references. `input_refs` is the number of references in one copy.
    fn count_grouping_set_refs(&mut self, select: &Select, input_refs: usize) -> SqlResult<()> {
        // The extra 1 makes a set count even if the query has no FROM clause.
        self.table_ref_count += (input_refs + 1) * select.grouping_sets.len();
        self.count_table_ref()
    }

    /// Binds the keys of ORDER BY and DISTINCT ON, and adds those that are missing to the outputs.
    fn bind_key_positions(
        &mut self,
        select: &Select,
        order: &[OrderByExpr],
        list: &mut SelectList,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<KeyPositions> {
        let mut order_by = Vec::with_capacity(order.len());
        for key in order {
            let position = self.find_or_add_output(&key.expr, list, scope, ctes, calls)?;
            if position >= list.names.len() && select.distinct {
                let message =
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list";
                return Err(SqlError::at(SqlState::InvalidColumnReference, key.expr.span, message));
            }
            order_by.push(position);
        }
        let mut distinct_on = Vec::with_capacity(select.distinct_on.len());
        for expr in &select.distinct_on {
            distinct_on.push(self.find_or_add_output(expr, list, scope, ctes, calls)?);
        }
        // Rows with equal DISTINCT ON values must sort together, so ORDER BY may use another
        // expression only after it has listed all DISTINCT ON expressions.
        let first_other = order_by.iter().position(|position| !distinct_on.contains(position));
        if let Some(first_other) = first_other
            && !distinct_on.iter().all(|position| order_by[..first_other].contains(position))
        {
            let message = "SELECT DISTINCT ON expressions must match initial ORDER BY expressions";
            let span = order[first_other].expr.span;
            return Err(SqlError::at(SqlState::InvalidColumnReference, span, message));
        }
        Ok(KeyPositions { order_by, distinct_on })
    }

    /// Plans the aggregation, and rewrites all of `upper` in terms of its columns.
    fn plan_aggregation(
        &mut self,
        input: LogicalPlan,
        keys: &[PlanExpr],
        aggregates: Vec<CollectedCall<AggregateCall>>,
        upper: &mut UpperClauses,
        span: Span,
    ) -> SqlResult<LogicalPlan> {
        // `bind_group_by` rewrites one list, so the other expressions join the outputs for a while:
        // first the HAVING condition, if any, then the operands of the windows, then the set calls.
        let UpperClauses { list: SelectList { outputs, .. }, having, windows, set_calls } = upper;
        let output_count = outputs.len();
        outputs.extend(having.take());
        let having_end = outputs.len();
        let window_exprs = windows.iter().flat_map(|window| window.call.exprs());
        let call_exprs = window_exprs.chain(set_calls.iter().map(|call| &call.expr));
        outputs.extend(call_exprs.map(|expr| Output { expr: expr.clone(), span }));

        let plan = self.bind_group_by(input, keys, aggregates, outputs, output_count)?;

        // Put them back; their order is unchanged.
        let window_slots = windows.iter_mut().flat_map(|window| window.call.exprs_mut());
        let call_slots = window_slots.chain(set_calls.iter_mut().map(|call| &mut call.expr));
        for (slot, rewritten) in call_slots.zip(outputs.split_off(having_end)) {
            *slot = rewritten.expr;
        }
        *having = outputs.split_off(output_count).pop();
        Ok(plan)
    }

    /// Plans the projection, DISTINCT, ORDER BY and DISTINCT ON.
    fn plan_result(
        &mut self,
        mut plan: LogicalPlan,
        list: SelectList,
        select: &Select,
        order: &[OrderByExpr],
        keys: &KeyPositions,
    ) -> BoundQuery {
        let SelectList { outputs, names } = list;
        plan = self.project_outputs(plan, outputs, &names);
        let columns = plan.columns.clone();
        if select.distinct {
            plan = with_same_columns(plan, LogicalOp::Distinct);
        }
        if !order.is_empty() {
            let sort_keys = order
                .iter()
                .zip(&keys.order_by)
                .map(|(key, position)| self.sort_key(key, columns[*position]))
                .collect();
            plan = with_same_columns(plan, |input| LogicalOp::Sort(input, sort_keys));
        }
        if !keys.distinct_on.is_empty() {
            let ids = keys.distinct_on.iter().map(|position| columns[*position]).collect();
            plan = with_same_columns(plan, |input| LogicalOp::DistinctOn(input, ids));
            // Drop the extra outputs. Without DISTINCT ON, the caller drops them later.
            plan = select_columns(plan, columns[..names.len()].to_vec());
        }
        BoundQuery { plan, output_names: names }
    }

    /// Returns the position of a key among the outputs, appending it if necessary.
    fn find_or_add_output(
        &mut self,
        expr: &ast::Expr,
        list: &mut SelectList,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
    ) -> SqlResult<usize> {
        self.reject_constant_key(expr)?;
        // A bare name prefers an output, but under `+` it prefers an input column.
        let plus_operand = self.unary_plus_operand(expr);
        let expr = plus_operand.unwrap_or(expr);
        let is_column = plus_operand.is_some() && names_input_column(expr, scope)?;
        if !is_column && let Some(position) = self.find_output(expr, list, "ORDER BY")? {
            return Ok(position);
        }
        let outputs = &mut list.outputs;
        calls.volatile_sharing = VolatileSharing::Allowed;
        let bound = self.bind_expr(expr, scope, ctes, calls)?;
        let sharing = core::mem::replace(&mut calls.volatile_sharing, VolatileSharing::Forbidden);
        let existing = outputs.iter().position(|output| match &output.expr {
            // The output `+a` has the value of the key `a`.
            Expr::Call(Function::Coalesce, args) if self.dialect.is_sqlite() && args.len() == 1 => {
                args[0] == bound
            }
            other => *other == bound,
        });
        // The key repeats no output after all, so its volatile calls needed values of their own.
        if existing.is_none() && sharing == VolatileSharing::Used {
            self.reject_volatile_copy("an aggregate that a sort key repeats", expr.span)?;
        }
        Ok(existing.unwrap_or_else(|| {
            outputs.push(Output { expr: bound, span: expr.span });
            outputs.len() - 1
        }))
    }

    /// The operand of SQLite's unary `+`, which the parser writes as a COALESCE of one argument.
    /// The operator only removes an affinity, which sorting and grouping do not use.
    pub(super) fn unary_plus_operand<'e>(&self, expr: &'e ast::Expr) -> Option<&'e ast::Expr> {
        let ExprKind::Call(call) = &expr.kind else { return None };
        let [operand] = &call.arguments[..] else { return None };
        (self.dialect.is_sqlite() && call.name.text == "coalesce").then_some(operand)
    }

    /// Like `resolve_output_ref`, but fails if the name is ambiguous. `clause` is for that error.
    fn find_output(
        &self,
        expr: &ast::Expr,
        SelectList { outputs, names }: &SelectList,
        clause: &str,
    ) -> SqlResult<Option<usize>> {
        let Some(position) = resolve_output_ref(expr, names)? else { return Ok(None) };
        // Two outputs may have the same name only if they are the same expression.
        let is_other_with_same_name = |(name, output): (&String, &Output)| {
            *name == names[position] && output.expr != outputs[position].expr
        };
        if matches!(expr.kind, ExprKind::Column { .. })
            && !self.dialect.is_sqlite()
            && names.iter().zip(outputs).any(is_other_with_same_name)
        {
            let message = format!("{clause} \"{}\" is ambiguous", names[position]);
            return Err(SqlError::at(SqlState::AmbiguousColumn, expr.span, message));
        }
        Ok(Some(position))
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

    /// The key of a query's ORDER BY, which sorts by `column`.
    pub(super) fn sort_key(&self, order: &OrderByExpr, column: ColumnId) -> SortKey {
        SortKey { column, descending: order.descending, nulls_first: self.nulls_first(order) }
    }

    /// The key of an ORDER BY in an aggregate or a window, which sorts by `expr`.
    pub(super) fn order_key(&self, order: &OrderByExpr, expr: PlanExpr) -> OrderKey<PlanExpr> {
        OrderKey { expr, descending: order.descending, nulls_first: self.nulls_first(order) }
    }

    /// Unless the key says otherwise, NULL sorts lowest in SQLite and highest in PostgreSQL.
    fn nulls_first(&self, order: &OrderByExpr) -> bool {
        let default = if self.dialect.is_sqlite() { !order.descending } else { order.descending };
        order.nulls_first.unwrap_or(default)
    }

    /// Computes the outputs, unless they are just the columns of `input`. An input column keeps its
    /// ID; any other expression gets a new one. A correlated reference to an enclosing query's
    /// column also gets a new ID, because an outer join may set this query's copy to NULL, which
    /// must not affect the original.
    fn project_outputs(
        &mut self,
        input: LogicalPlan,
        outputs: Vec<Output>,
        names: &[String],
    ) -> LogicalPlan {
        let input_columns = ColumnSet::from_columns(&input.columns);
        let (mut exprs, mut columns) = (Vec::new(), Vec::new());
        for (position, Output { expr, .. }) in outputs.into_iter().enumerate() {
            // The outputs that are only keys have no name of their own.
            let name = names.get(position).map_or("order", String::as_str);
            columns.push(match expr {
                Expr::Column(id) if input_columns.contains(id) => id,
                _ => self.add_computed_column(name, &expr),
            });
            exprs.push(expr);
        }
        if input.columns == columns {
            return input;
        }
        LogicalPlan { operation: LogicalOp::Project(input.into(), exprs), columns }
    }

    /// Binds a select list, with its wildcards expanded.
    pub(super) fn bind_select_items(
        &mut self,
        items: &[SelectItem],
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
        calls: &mut CallCollector,
        span: Span,
    ) -> SqlResult<SelectList> {
        let (mut outputs, mut names) = (Vec::new(), Vec::new());
        for item in items {
            let earlier_names = names.len();
            match item {
                SelectItem::Star(table, span) => {
                    for column in expand_wildcard(table.as_ref(), *span, scope)? {
                        outputs.push(Output { expr: Expr::Column(column.id), span: *span });
                        names.push(column.name.clone());
                    }
                }
                SelectItem::Expr(expr, name) => {
                    if let Some(fields) = self.expand_record_star(expr, scope, ctes, calls)? {
                        for field in fields {
                            names.push(field.name);
                            outputs.push(Output { expr: field.value, span: expr.span });
                        }
                        continue;
                    }
                    let bound = self.bind_expr(expr, scope, ctes, calls)?;
                    names.push(name.as_ref().map_or_else(
                        || self.default_column_name(expr),
                        |alias| alias.text.clone(),
                    ));
                    outputs.push(Output { expr: bound, span: expr.span });
                }
            }
            self.memory
                .charge(names[earlier_names..].iter().map(|name| column_bytes(name)).sum())?;
        }
        if outputs.len() > limits::MAX_COLUMNS {
            let message = format!(
                "select list has {} entries; the limit is {}",
                outputs.len(),
                limits::MAX_COLUMNS
            );
            return Err(SqlError::at(SqlState::TooManyColumns, span, message));
        }
        Ok(SelectList { outputs, names })
    }

    /// Binds the keys of GROUP BY, each of which may also name an output or give its number.
    fn bind_group_keys(
        &mut self,
        group: &[ast::Expr],
        list: &SelectList,
        scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<Vec<PlanExpr>> {
        let mut keys: Vec<PlanExpr> = Vec::with_capacity(group.len());
        for expr in group {
            let expr = self.unary_plus_operand(expr).unwrap_or(expr);
            self.reject_constant_key(expr)?;
            // In GROUP BY, an input column takes precedence over an output of the same name.
            let is_column = names_input_column(expr, scope)?;
            let position = if is_column { None } else { self.find_output(expr, list, "GROUP BY")? };
            let key = match position {
                Some(position) => {
                    self.memory.charge(expr_bytes(&list.outputs[position].expr))?;
                    list.outputs[position].expr.clone()
                }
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

/// Whether `expr` is the unqualified name of a column of the FROM clause.
fn names_input_column(expr: &ast::Expr, scope: &Scope<'_>) -> SqlResult<bool> {
    let ExprKind::Column { table: None, name } = &expr.kind else { return Ok(false) };
    Ok(scope.resolve_local(/* table */ None, name)?.is_some())
}

/// Appends the result of each window call to the columns of `input`.
fn with_windows(input: LogicalPlan, windows: Vec<CollectedCall<WindowCall>>) -> LogicalPlan {
    if windows.is_empty() {
        return input;
    }
    let mut columns = input.columns.clone();
    columns.extend(windows.iter().map(|window| window.column));
    let calls = windows.into_iter().map(|window| window.call).collect();
    LogicalPlan { operation: LogicalOp::Window(input.into(), calls), columns }
}

/// The columns that `*` or `table.*` stands for. Fails if there are none.
fn expand_wildcard<'s>(
    table: Option<&Ident>,
    span: Span,
    scope: &'s Scope<'_>,
) -> SqlResult<Vec<&'s ScopeColumn>> {
    // A column that USING merged appears in `t.*`, but not again in `*`.
    let is_expanded = |column: &&ScopeColumn| match column.visibility {
        ColumnVisibility::Normal => true,
        ColumnVisibility::QualifiedOnly => table.is_some(),
        ColumnVisibility::Hidden => false,
    };
    let level = table.map_or(scope, |table| scope.level_of(table));
    let mut columns = Vec::new();
    for relation in &level.relations {
        if table.is_none_or(|table| relation.name.as_ref() == Some(&table.text)) {
            columns.extend(relation.columns.iter().filter(is_expanded));
        }
    }
    if columns.is_empty() { Err(empty_wildcard_error(table, span, scope)) } else { Ok(columns) }
}

/// Rejects GROUP BY keys that refer, by ordinal or alias, to an aggregate or window result.
fn reject_aggregate_keys(
    keys: &[PlanExpr],
    calls: &CallCollector,
    group: &[ast::Expr],
) -> SqlResult<()> {
    let aggregates = calls.aggregates.iter().map(|aggregate| aggregate.column);
    let windows = calls.windows.iter().flatten().map(|window| window.column);
    let groupings = calls.groupings.iter().map(|grouping| grouping.column);
    let call_columns: Vec<ColumnId> = aggregates.chain(windows).chain(groupings).collect();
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

/// Resolves an ordinal or output name in ORDER BY or GROUP BY to the position of the output.
/// Returns `None` for any other expression.
pub(super) fn resolve_output_ref(expr: &ast::Expr, names: &[String]) -> SqlResult<Option<usize>> {
    match &expr.kind {
        ExprKind::Literal(Value::Integer(number)) => {
            let position = usize::try_from(*number).ok().and_then(|number| number.checked_sub(1));
            match position.filter(|position| *position < names.len()) {
                Some(position) => Ok(Some(position)),
                None => {
                    let message = format!("position {number} is not in select list");
                    Err(SqlError::at(SqlState::InvalidColumnReference, expr.span, message))
                }
            }
        }
        ExprKind::Column { table: None, name } => {
            Ok(names.iter().position(|output| *output == name.text))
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
            let names = scope.relations.iter().filter_map(|relation| relation.name.as_deref());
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
