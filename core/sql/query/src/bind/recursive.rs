//! Binds WITH RECURSIVE.
//!
//! A recursive query has the form `base UNION [ALL] recursive-term`. The base runs once. The
//! recursive term then runs repeatedly until it returns nothing, and its one reference to the CTE
//! scans the *working table*, which holds the rows of the previous iteration. For example, `WITH
//! RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3)` yields 1, 2 and 3, one
//! in each iteration.
//!
//! The base is bound first, because it gives the working table its column names and types. The
//! recursive term is then bound with the CTE's name in scope.

use super::from_clause::apply_column_aliases;
use super::query::span_of;
use super::subquery::is_correlated;
use super::{Binder, BoundQuery, CteScope, ResultColumn};
use crate::plan::{
    Aggregate, ColumnId, ColumnInfo, LogicalOp, LogicalPlan, PlanExpr, RecursiveCte,
};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use shardlab_sql_syntax::ast::{Cte, Query, SetKind, SetOperation};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// The table that a self-reference scans. It has the columns of the base.
#[derive(Debug)]
struct WorkingTable {
    cte_id: u32,
    columns: Vec<ResultColumn>,
}

/// A recursive CTE while its body is being bound.
#[derive(Debug)]
pub(super) struct RecursiveReference {
    pub(super) name: String,
    /// `None` outside the recursive term, where references are errors.
    working_table: Option<WorkingTable>,
    /// The place of the self-reference, once it is found. A count would not do, because an inner
    /// CTE that contains the reference may be inlined several times.
    reference: Cell<Option<Span>>,
}

/// A recursive term whose output has been cast to the types of the base.
struct MatchedTerm {
    plan: LogicalPlan,
    /// The output columns of the whole CTE.
    cte_columns: Vec<ColumnId>,
}

impl Binder<'_> {
    /// Binds the CTE's name within its own body, as a scan of the working table.
    pub(super) fn bind_self_reference(
        &mut self,
        cte: &RecursiveReference,
        span: Span,
    ) -> SqlResult<BoundQuery> {
        let Some(WorkingTable { cte_id, columns }) = &cte.working_table else {
            let message = format!(
                "recursive reference to query \"{}\" must not appear within \
                 its non-recursive term",
                cte.name
            );
            return Err(SqlError::at(SqlState::InvalidRecursion, span, message)
                .hint("use the form: non-recursive-term UNION [ALL] recursive-term"));
        };
        if cte.reference.replace(Some(span)).is_some_and(|earlier| earlier != span) {
            return Err(SqlError::at(
                SqlState::InvalidRecursion,
                span,
                format!(
                    "recursive reference to query \"{}\" must not appear more than once",
                    cte.name
                ),
            ));
        }
        let output_names = columns.iter().map(|column| column.name.clone()).collect();
        let columns = columns.iter().map(|column| self.add_column(column.clone().into())).collect();
        Ok(BoundQuery {
            plan: LogicalPlan { operation: LogicalOp::WorkTable(*cte_id), columns },
            output_names,
        })
    }

    /// Binds a CTE under WITH RECURSIVE, which is an ordinary query if it does not refer to itself.
    /// `preceding` holds the other visible CTEs.
    ///
    /// A table name in the recursive term is looked up in these scopes, from the inside out. The
    /// base has only the last three.
    ///
    /// 1. `recursive_scope` resolves the CTE's name to the working table.
    /// 2. `with_scope` has the CTEs of the query's own WITH clause.
    /// 3. `forbidding_scope` makes the CTE's name an error, in the base and in those inner CTEs.
    /// 4. `preceding`.
    pub(super) fn bind_recursive_cte(
        &mut self,
        cte: &Cte,
        query: &Query,
        preceding: &CteScope<'_>,
    ) -> SqlResult<BoundQuery> {
        let outer_scope = preceding.outer_scope.cloned().unwrap_or_default();
        let first_column = self.next_column_id();
        let make_reference = |working_table| RecursiveReference {
            name: cte.name.text.clone(),
            working_table,
            reference: Cell::new(None),
        };

        // Bind the base, which is everything before the last UNION, and may not refer to the CTE.
        let forbidden_reference = make_reference(None);
        let forbidding_scope = CteScope {
            ctes: &[],
            recursive: Some(&forbidden_reference),
            parent: Some(preceding),
            ..*preceding
        };
        // In PostgreSQL INTERSECT binds tighter, so any after that UNION are part of its operand.
        let operations = &query.set_operations;
        let outermost = operations.iter().rposition(|operation| {
            operation.operator.kind != SetKind::Intersect || self.dialect.is_sqlite()
        });
        let Some(last_union) =
            outermost.filter(|position| operations[*position].operator.kind == SetKind::Union)
        else {
            // A query that does not end in a UNION has no recursive term.
            return self.bind_query(query, &outer_scope, Some(&forbidding_scope));
        };
        let SetOperation { operator, term: last_term } = &operations[last_union];
        let with_scope = CteScope {
            ctes: &query.with,
            recursive: None,
            parent: Some(&forbidding_scope),
            ..*preceding
        };
        let mut base = self.bind_set_operations(
            &query.first,
            &operations[..last_union],
            &outer_scope,
            Some(&with_scope),
        )?;
        apply_column_aliases(&mut base, &cte.column_aliases)?;
        let columns = self.result_columns(&base);

        // Bind the recursive term.
        let cte_id = self.next_recursive_cte_id;
        self.next_recursive_cte_id += 1;
        let allowed_reference =
            make_reference(Some(WorkingTable { cte_id, columns: columns.clone() }));
        // The query's own WITH clause may hide the name, but may not refer to it.
        let is_visible = query.with.iter().all(|inner| inner.name.text != cte.name.text);
        let recursive_scope = CteScope {
            recursive: is_visible.then_some(&allowed_reference),
            parent: Some(&with_scope),
            ..forbidding_scope
        };
        let recursive_term = self.bind_set_operations(
            last_term,
            &operations[last_union + 1..],
            &outer_scope,
            Some(&recursive_scope),
        )?;
        // Only binding the term reveals that it is not recursive. The whole query is then bound
        // again, as an ordinary UNION.
        if allowed_reference.reference.get().is_none() {
            return self.bind_query(query, &outer_scope, Some(&forbidding_scope));
        }

        // Refuse what the iteration cannot evaluate.
        let span = span_of(last_term);
        check_self_reference(cte, cte_id, &recursive_term.plan, span)?;
        if [&base.plan, &recursive_term.plan].iter().any(|term| is_correlated(term, first_column))
            || !query.locks.is_empty()
        {
            let message = "outer references and FOR UPDATE in a recursive query are not supported";
            return Err(SqlError::at(SqlState::FeatureNotSupported, span, message));
        }
        self.reject_order_and_limit(query)?;

        let MatchedTerm { plan: recursive_plan, cte_columns } =
            self.match_base_columns(recursive_term, columns, span)?;
        // An untyped column of the base has taken its type from the recursive term.
        let types: Vec<_> =
            cte_columns.iter().map(|id| self.columns[*id as usize].data_type).collect();
        let recursive = RecursiveCte {
            id: cte_id,
            base_term: self.coerce_columns(base.plan, &types, span)?,
            recursive_term: recursive_plan,
            union_all: operator.all,
            // Set only when the optimizer pushes a limit down.
            limit: None,
        };
        let plan =
            LogicalPlan { operation: LogicalOp::Recursive(recursive.into()), columns: cte_columns };
        let plan = self.eval_limit_and_offset(query, &outer_scope, Some(preceding))?.apply(plan);
        Ok(BoundQuery { plan, output_names: base.output_names })
    }

    /// Casts the recursive term to the types of the base, and adds the CTE's output columns.
    fn match_base_columns(
        &mut self,
        recursive_term: BoundQuery,
        base_columns: Vec<ResultColumn>,
        span: Span,
    ) -> SqlResult<MatchedTerm> {
        check_column_count(&base_columns, &recursive_term, span)?;
        let types: Vec<_> = base_columns.iter().map(|column| column.data_type).collect();
        // `add_recursive_columns` checks the original types. After coercion they would match the
        // base's, which would hide a narrowing cast.
        let uncoerced_columns = recursive_term.plan.columns.clone();
        let plan = self.coerce_columns(recursive_term.plan, &types, span)?;
        let cte_columns = self.add_recursive_columns(base_columns, &uncoerced_columns, span)?;
        Ok(MatchedTerm { plan, cte_columns })
    }

    /// Refuses ORDER BY on a recursive query. LIMIT and OFFSET are allowed only in SQLite.
    fn reject_order_and_limit(&self, query: &Query) -> SqlResult<()> {
        let limit_or_offset = query.limit.as_ref().or(query.offset.as_ref());
        let unsupported_limit = if self.dialect.is_sqlite() { None } else { limit_or_offset };
        if let Some(expr) = query.order_by.first().map(|key| &key.expr).or(unsupported_limit) {
            let message = "ORDER BY, LIMIT and OFFSET in a recursive query are not implemented";
            return Err(SqlError::at(SqlState::FeatureNotSupported, expr.span, message)
                .hint("move the clause to the outer query"));
        }
        Ok(())
    }

    /// Adds the CTE's output columns. Fails if one of the recursive term's does not fit the base's.
    fn add_recursive_columns(
        &mut self,
        base_columns: Vec<ResultColumn>,
        recursive_columns: &[ColumnId],
        span: Span,
    ) -> SqlResult<Vec<ColumnId>> {
        let mut ids = Vec::with_capacity(base_columns.len());
        for (ResultColumn { name, data_type }, id) in
            base_columns.into_iter().zip(recursive_columns)
        {
            let recursive_type = self.columns[*id as usize].data_type;
            if !self.dialect.is_sqlite()
                && let (Some(base_type), Some(recursive_type)) = (data_type, recursive_type)
                && !fits_base_type(recursive_type, base_type)
            {
                let (base_type, recursive_type) = (base_type.name(), recursive_type.name());
                let message = format!(
                    "column \"{name}\" has type {base_type} in the \
                     non-recursive term but type {recursive_type} in the recursive term"
                );
                return Err(SqlError::at(SqlState::DatatypeMismatch, span, message)
                    .hint("cast the output of the non-recursive term to the correct type"));
            }
            let data_type = data_type.or(recursive_type);
            ids.push(self.add_column(ColumnInfo { name, data_type, source: None }));
        }
        Ok(ids)
    }
}

/// Fails if `recursive_term` refers to its CTE in a place where iteration cannot evaluate it.
fn check_self_reference(
    cte: &Cte,
    cte_id: u32,
    recursive_term: &LogicalPlan,
    span: Span,
) -> SqlResult<()> {
    let Some(reason) = invalid_self_reference(recursive_term, cte_id) else { return Ok(()) };
    let message =
        format!("recursive reference to query \"{}\" must not appear {reason}", cte.name.text);
    Err(SqlError::at(SqlState::InvalidRecursion, span, message))
}

fn check_column_count(
    base_columns: &[ResultColumn],
    recursive_term: &BoundQuery,
    span: Span,
) -> SqlResult<()> {
    let (found, expected) = (recursive_term.output_names.len(), base_columns.len());
    if found == expected {
        return Ok(());
    }
    let message = format!(
        "each UNION query must have the same number of columns: \
         expected {expected}, found {found}"
    );
    Err(SqlError::at(SqlState::SyntaxError, span, message))
}

/// Whether the values of a recursive term may be cast to the type of the base without narrowing.
fn fits_base_type(recursive_type: Type, base_type: Type) -> bool {
    let changes_scale = matches!(base_type, Type::Decimal(Some(_))) && base_type != recursive_type;
    let is_wider = !base_type.common_type(recursive_type).has_same_representation(base_type);
    base_type.is_comparable_with(recursive_type) && !changes_scale && !is_wider
}

/// Describes the position of a self-reference that is forbidden because the operator there needs
/// the CTE's complete result, whereas the working table holds only one iteration's rows.
fn invalid_self_reference(plan: &LogicalPlan, cte_id: u32) -> Option<&'static str> {
    let is_recursive = |plan: &LogicalPlan| scans_working_table(plan, cte_id);
    let mut violation = match &plan.operation {
        // GROUP BY alone only removes duplicates. `First` merely passes on an ungrouped column.
        LogicalOp::Aggregate(group)
            if group.calls.iter().any(|call| call.function != Aggregate::First)
                && scans_working_table_directly(&group.input, cte_id) =>
        {
            Some("within an aggregate query")
        }
        // Padding a row with NULLs claims that no row of that side will ever match it.
        LogicalOp::OuterJoin(outer)
            if is_recursive(&outer.right) || (outer.full && is_recursive(&outer.left)) =>
        {
            Some("within an outer join")
        }
        LogicalOp::Lateral(join) if join.preserve_unmatched && is_recursive(&join.right) => {
            Some("within an outer join")
        }
        LogicalOp::Set(operator, inputs) => {
            let (first, others) = (inputs.first(), inputs.get(1..).unwrap_or_default());
            let in_right = others.iter().any(is_recursive);
            let in_any = in_right || first.is_some_and(is_recursive);
            match operator.kind {
                // EXCEPT must know all the rows of its right side. With ALL, both operators count
                // duplicates, and so must know all the rows of either side.
                SetKind::Except if in_right || (operator.all && in_any) => Some("within EXCEPT"),
                SetKind::Intersect if operator.all && in_any => Some("within INTERSECT ALL"),
                _ => None,
            }
        }
        _ => None,
    };
    plan.for_each_expr(&mut |expr| {
        if subquery_scans_working_table(expr, cte_id) {
            violation = violation.or(Some("within a subquery"));
        }
    });
    plan.for_each_input(&mut |input| {
        violation = violation.or_else(|| invalid_self_reference(input, cte_id));
    });
    violation
}

/// Whether `plan` scans the working table outside its subqueries.
fn scans_working_table(plan: &LogicalPlan, cte_id: u32) -> bool {
    let mut found = plan.operation == LogicalOp::WorkTable(cte_id);
    plan.for_each_input(&mut |input| found = found || scans_working_table(input, cte_id));
    found
}

/// Whether only joins and filters lie between `plan` and the working table.
fn scans_working_table_directly(plan: &LogicalPlan, cte_id: u32) -> bool {
    match &plan.operation {
        LogicalOp::WorkTable(scanned_id) => *scanned_id == cte_id,
        LogicalOp::Filter(input, _) => scans_working_table_directly(input, cte_id),
        LogicalOp::InnerJoin(inputs, _) => {
            inputs.iter().any(|input| scans_working_table_directly(input, cte_id))
        }
        LogicalOp::OuterJoin(outer) => {
            scans_working_table_directly(&outer.left, cte_id)
                || scans_working_table_directly(&outer.right, cte_id)
        }
        LogicalOp::Lateral(join) => {
            scans_working_table_directly(&join.left, cte_id)
                || scans_working_table_directly(&join.right, cte_id)
        }
        _ => false,
    }
}

/// Whether `plan` reads the working table anywhere, including in subqueries at any depth.
pub(super) fn depends_on_working_table(plan: &LogicalPlan, cte_id: u32) -> bool {
    let mut found = plan.operation == LogicalOp::WorkTable(cte_id);
    plan.for_each_expr(&mut |expr| found = found || subquery_scans_working_table(expr, cte_id));
    plan.for_each_input(&mut |input| found = found || depends_on_working_table(input, cte_id));
    found
}

fn subquery_scans_working_table(expr: &PlanExpr, cte_id: u32) -> bool {
    let mut found = expr.subquery().is_some_and(|query| depends_on_working_table(query, cte_id));
    expr.for_each_child(&mut |child| found = found || subquery_scans_working_table(child, cte_id));
    found
}
