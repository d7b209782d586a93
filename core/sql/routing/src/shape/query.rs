//! Walks queries, to find the tables that they read and the columns that their conditions fix.
//!
//! Each column of an access gets a term (see the parent module), which conditions can equate with
//! others. The router later uses these equalities to tell which shards the query needs.
//!
//! Each item of FROM becomes a `Source`, which maps column names to terms, and a query returns the
//! terms of its output columns. A subquery, a CTE or a view thus exposes the very terms of the
//! tables beneath it. In `SELECT * FROM (SELECT id AS n FROM t) s WHERE n = $1`, the name `n`
//! resolves to the term of `t.id`, so the outer filter routes the access to `t`.
//!
//! This imitates an optimizer that pushes filters down. A filter cannot enter a subquery whose
//! result depends on the rows that it would remove: with `LIMIT 5` above, all shards must be read
//! to find the five rows. Such output terms are *fenced*, so values pass out of them but not in.
//! Clauses such as GROUP BY and ORDER BY are walked only to find their subqueries.
//!
//! The crate root defines *access*.

use super::classes::{Classes, TermId};
use super::expression::{is_aggregate, outputs_call};
use super::propagation::Planning;
use super::subquery::planning;
use super::walker::{Columns, NamedTerm, Result, Walker};
use super::{Binding, LockOption};
use alloc::{collections::BTreeSet, format, vec, vec::Vec};
use core::mem::take;
use shardlab_sql_syntax::ast::{
    Expr, ExprKind, Ident, LockWaitPolicy, OrderByExpr, Query, QueryTerm, Select, SelectItem,
    SetKind, SetOperation, TableWithJoins,
};

/// The name of an output column that has no alias; empty if the expression suggests none.
pub(super) fn output_name(expr: &Expr) -> &str {
    match &expr.kind {
        ExprKind::Column { name, .. } => &name.text,
        ExprKind::Call(call) => &call.name.text,
        ExprKind::Cast(operand, _) => output_name(operand),
        _ => "",
    }
}

/// Whether a query aggregates all of its rows into one, which exists even if there are none.
fn always_has_row(query: &Query) -> bool {
    let QueryTerm::Select(select) = &query.first else { return false };
    let aggregates = select.having.is_some() || outputs_call(select, is_aggregate);
    (select.group_by.is_empty() && aggregates) || select.grouping_sets.iter().any(Vec::is_empty)
}

fn lock_option(query: &Query) -> LockOption {
    if query.locks.iter().any(|lock| lock.wait_policy != LockWaitPolicy::Wait) {
        LockOption::NoWaiting
    } else if !query.locks.is_empty() && query.limit.is_some() {
        LockOption::Limit
    } else {
        LockOption::None
    }
}

/// Applies a list of column aliases, as in `AS s (a, b)`. Further columns keep their names.
pub(super) fn renamed(mut columns: Columns, aliases: &[Ident]) -> Columns {
    for (column, alias) in columns.iter_mut().zip(aliases) {
        column.name.clone_from(&alias.text);
    }
    columns
}

impl Walker<'_> {
    /// Walks a query and returns its output columns.
    pub(super) fn query(&mut self, query: &Query) -> Result<Columns> {
        self.planned_query(query, planning(query))
    }

    /// Like `query`, for a caller that knows better how the query is planned.
    pub(super) fn planned_query(&mut self, query: &Query, planning: Planning) -> Result<Columns> {
        let walk =
            |walker: &mut Self| walker.in_unit(planning, |walker| walker.query_clauses(query));
        // An outer row may match any operand of a correlated UNION, so no one operand filters it.
        // Nor does an aggregate, which has a result even if no row matches.
        let keeps_outer_rows = !query.set_operations.is_empty() || always_has_row(query);
        if self.sees_tables() && keeps_outer_rows {
            return self.preserving_rows(walk);
        }
        walk(self)
    }

    fn query_clauses(&mut self, query: &Query) -> Result<Columns> {
        let shape = &mut self.classes.shape;
        shape.locks_rows |= !query.locks.is_empty();
        shape.lock_option = shape.lock_option.max(lock_option(query));
        self.scoped(|walker| {
            let outer_block = walker.begin_block();
            let outer_partitions = take(&mut walker.partitions);
            walker.declare_ctes(&query.with)?;
            let mut columns = if query.set_operations.is_empty() {
                walker.query_term(&query.first, &query.order_by)?
            } else {
                walker.set_operand(&query.first)?
            };
            walker.visit(query.order_by.iter().map(|key| &key.expr))?;
            walker.visit(query.limit.iter().chain(&query.offset))?;
            if !query.set_operations.is_empty() {
                columns = walker.set_operations(query, columns)?;
            }
            if query.limit.is_some() || query.offset.is_some() {
                walker.fence(&columns, /* exempt */ &[])?;
            }
            walker.partitions = outer_partitions;
            walker.block = outer_block;
            Ok(columns)
        })
    }

    /// Keeps later conditions from giving values to the current query's output `columns`, other
    /// than the `exempt` ones and those that belong to an enclosing query.
    pub(super) fn fence(&mut self, columns: &[NamedTerm], exempt: &[TermId]) -> Result<()> {
        self.charge_lookups(1)?;
        self.charge_scan(columns.len().saturating_mul(1 + self.outer_joins.padded_count()))?;
        let outer_sources = self.scopes.iter().rev().skip(1).flatten();
        let outer_columns = outer_sources.flat_map(|source| &source.columns);
        let mut open: BTreeSet<TermId> = outer_columns.map(|column| column.term).collect();
        open.extend(exempt);
        for column in columns.iter().filter(|column| !open.contains(&column.term)) {
            let term = &mut self.classes.terms[column.term];
            term.is_fenced = term.binding == Binding::Free;
            self.outer_joins.fence(column.term);
        }
        Ok(())
    }

    /// Walks the further operands of a UNION, INTERSECT or EXCEPT. The output has the names of the
    /// first operand's `columns`, and each of its values may come from any operand.
    fn set_operations(&mut self, query: &Query, mut columns: Columns) -> Result<Columns> {
        let mut operands = vec![columns.clone()];
        for SetOperation { term: operand, .. } in &query.set_operations {
            // An operand cannot see the tables of the previous one.
            if let Some(scope) = self.scopes.last_mut() {
                scope.clear();
            }
            self.begin_block();
            operands.push(self.set_operand(operand)?);
        }
        // PostgreSQL pushes no filter into an EXCEPT.
        let mut operators = query.set_operations.iter().map(|operation| operation.operator.kind);
        let accepts_filters = operators.all(|kind| kind != SetKind::Except);
        for (position, column) in columns.iter_mut().enumerate() {
            let inputs = operands.iter().filter_map(|operand| operand.get(position));
            let mut inputs: Vec<TermId> = inputs.map(|input| input.term).collect();
            // An operand such as `SELECT * FROM f()` has columns that are unknown.
            if operands.iter().any(|operand| operand.len() != operands[0].len()) {
                inputs = vec![self.classes.add(Binding::Free)];
            }
            column.term = self.classes.add_set_output(inputs.clone());
            for input in inputs.into_iter().filter(|_| accepts_filters) {
                self.classes.propagation.add_operand(column.term, input);
            }
        }
        Ok(columns)
    }

    /// Walks one operand of a set operation. Its own constants do not reach the other operands.
    fn set_operand(&mut self, operand: &QueryTerm) -> Result<Columns> {
        self.in_unit(Planning::Filtered, |walker| {
            walker.query_term(operand, /* order_by */ &[])
        })
    }

    /// Walks a SELECT, a VALUES list or a parenthesized query. The caller walks `order_by`.
    fn query_term(&mut self, term: &QueryTerm, order_by: &[OrderByExpr]) -> Result<Columns> {
        match term {
            QueryTerm::Select(select) => {
                let columns = self.select(select)?;
                self.check_grouping(select, order_by)?;
                Ok(columns)
            }
            QueryTerm::Query(query) => self.query(query),
            QueryTerm::Values(rows, _) => {
                let rows = rows.iter().map(|row| self.terms(row)).collect::<Result<Vec<_>>>()?;
                let terms =
                    self.alternative_rows(&rows, Classes::add_alternatives).into_iter().enumerate();
                let columns = terms.map(|(position, term)| NamedTerm {
                    name: format!("column{}", position + 1),
                    term,
                });
                Ok(columns.collect())
            }
        }
    }

    /// For each position, a term that equals the value of one of the rows. The rows `($1, $2)` and
    /// `($3, $4)` give one term for `$1` or `$3`, and one for `$2` or `$4`.
    pub(super) fn alternative_rows(
        &mut self,
        rows: &[Vec<TermId>],
        add_term: fn(&mut Classes, &[TermId]) -> TermId,
    ) -> Vec<TermId> {
        let width = rows.iter().map(Vec::len).min().unwrap_or(0);
        let values = |position: usize| rows.iter().map(|row| row[position]).collect::<Vec<_>>();
        (0..width).map(|position| add_term(&mut self.classes, &values(position))).collect()
    }

    fn select(&mut self, select: &Select) -> Result<Columns> {
        let first_access = self.access_count();
        self.filtered_tables(&select.from, select.filter.as_ref())?;
        for access in &mut self.classes.shape.accesses[first_access..] {
            access.is_grouped |= select.distinct || !select.group_by.is_empty();
        }
        self.visit(&select.group_by)?;
        match &select.having {
            Some(having) if !select.group_by.is_empty() && select.grouping_sets.is_empty() => {
                self.record_having(having)?;
            }
            having => self.visit(having)?,
        }
        if !select.distinct_on.is_empty() {
            let keys = self.terms(&select.distinct_on)?;
            self.partitions.push(keys);
        }
        for window in &select.windows {
            self.window(&window.spec)?;
        }
        let columns = self.select_list(&select.items)?;
        // The total of a ROLLUP needs all rows, whichever groups a later filter keeps.
        if !select.grouping_sets.is_empty() {
            self.classes.shape.iterates = true;
            self.fence(&columns, /* exempt */ &[])?;
        }
        // A filter on a partition's key removes whole partitions, and leaves the others unchanged.
        for keys in take(&mut self.partitions) {
            self.fence(&columns, &keys)?;
        }
        Ok(columns)
    }

    /// Walks a FROM clause and its WHERE condition.
    pub(super) fn filtered_tables(
        &mut self,
        from: &[TableWithJoins],
        condition: Option<&Expr>,
    ) -> Result<()> {
        for tables in from {
            self.joined_tables(tables)?;
        }
        if let Some(condition) = condition {
            self.record_condition(condition)?;
        }
        Ok(())
    }

    /// The output columns of a SELECT or of a RETURNING clause.
    pub(super) fn select_list(&mut self, items: &[SelectItem]) -> Result<Columns> {
        let mut columns = Vec::new();
        for item in items {
            match item {
                SelectItem::Star(table, _) => {
                    let sources = self.sources().iter();
                    for source in sources.filter(|source| source.matches(table.as_ref())) {
                        columns.extend_from_slice(&source.columns);
                    }
                    self.charge(columns.len())?;
                    columns.iter().try_for_each(|column| self.charge_use(column.term))?;
                }
                SelectItem::Expr(expr, alias) => {
                    let name = alias.as_ref().map_or(output_name(expr), |alias| &alias.text);
                    columns.push(NamedTerm { name: name.into(), term: self.output_term(expr)? });
                }
            }
        }
        Ok(columns)
    }
}
