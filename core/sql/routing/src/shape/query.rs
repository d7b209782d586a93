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
//! Clauses such as ORDER BY and HAVING are walked only to find their subqueries.
//!
//! The crate root defines *access*.

use super::classes::{Classes, EqualTerms, TermId};
use super::propagation::Planning;
use super::subquery::planning;
use super::walker::{Columns, NamedTerm, Result, Source, Walker, find_column};
use super::{Binding, Operation};
use alloc::{collections::BTreeSet, format, vec, vec::Vec};
use core::mem::take;
use shardlab_sql_syntax::ast::{
    Expr, ExprKind, Ident, Join, JoinConstraint, JoinKind, JsonRecords, OrderByExpr, Query,
    QueryTerm, Select, SelectItem, SetKind, SetOperation, TableRef, TableRefKind, TableWithJoins,
};
use shardlab_sql_syntax::statement::CreateView;

/// The name of an output column that has no alias; empty if the expression suggests none.
fn output_name(expr: &Expr) -> &str {
    match &expr.kind {
        ExprKind::Column { name, .. } => &name.text,
        ExprKind::Call(call) => &call.name.text,
        ExprKind::Cast(operand, _) => output_name(operand),
        _ => "",
    }
}

/// Applies a list of column aliases, as in `AS s (a, b)`. Further columns keep their names.
pub(super) fn renamed(mut columns: Columns, aliases: &[Ident]) -> Columns {
    for (column, alias) in columns.iter_mut().zip(aliases) {
        column.name.clone_from(&alias.text);
    }
    columns
}

/// The equality that `USING (name)` states; `None` unless both sides have the column.
fn common_column(left: &[Source], right: &[Source], name: &str) -> Option<EqualTerms> {
    let find = |side: &[Source]| side.iter().find_map(|source| find_column(&source.columns, name));
    Some(EqualTerms::new(find(left)?, find(right)?))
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
        let sees_outer_tables = self.scopes.iter().any(|scope| !scope.is_empty());
        if sees_outer_tables && !query.set_operations.is_empty() {
            return self.preserving_rows(walk);
        }
        walk(self)
    }

    fn query_clauses(&mut self, query: &Query) -> Result<Columns> {
        self.classes.shape.locks_rows |= !query.locks.is_empty();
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
                walker.fence(&columns, /* exempt */ &[]);
            }
            walker.partitions = outer_partitions;
            walker.block = outer_block;
            Ok(columns)
        })
    }

    /// Keeps later conditions from giving values to the current query's output `columns`, other
    /// than the `exempt` ones and those that belong to an enclosing query.
    pub(super) fn fence(&mut self, columns: &[NamedTerm], exempt: &[TermId]) {
        let outer_sources = self.scopes.iter().rev().skip(1).flatten();
        let outer_columns = outer_sources.flat_map(|source| &source.columns);
        let mut open: BTreeSet<TermId> = outer_columns.map(|column| column.term).collect();
        open.extend(exempt);
        for column in columns.iter().filter(|column| !open.contains(&column.term)) {
            let term = &mut self.classes.terms[column.term];
            term.is_fenced = term.binding == Binding::Free;
        }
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
            let inputs: Vec<TermId> = inputs.map(|input| input.term).collect();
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
                self.check_grouping(select, order_by);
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
        let first_access = self.classes.shape.accesses.len();
        self.filtered_tables(&select.from, select.filter.as_ref())?;
        for access in &mut self.classes.shape.accesses[first_access..] {
            access.is_grouped |= select.distinct || !select.group_by.is_empty();
        }
        self.visit(select.group_by.iter().chain(&select.having))?;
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
            self.fence(&columns, /* exempt */ &[]);
        }
        // A filter on a partition's key removes whole partitions, and leaves the others unchanged.
        for keys in take(&mut self.partitions) {
            self.fence(&columns, &keys);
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
                    let sources =
                        self.sources().iter().filter(|source| table.is_some() || !source.is_merged);
                    for source in sources.filter(|source| source.matches(table.as_ref())) {
                        columns.extend_from_slice(&source.columns);
                    }
                    self.charge(columns.len())?;
                }
                SelectItem::Expr(expr, alias) => {
                    let name = alias.as_ref().map_or(output_name(expr), |alias| &alias.text);
                    columns.push(NamedTerm { name: name.into(), term: self.term(expr)? });
                }
            }
        }
        Ok(columns)
    }

    fn joined_tables(&mut self, tables: &TableWithJoins) -> Result<()> {
        let left_start = self.sources().len();
        self.table_ref(&tables.first)?;
        for join in &tables.joins {
            match join.kind {
                // The condition of a LEFT JOIN filters only the right side, which `join` adds.
                JoinKind::Left => self.preserving_rows(|walker| walker.join(left_start, join))?,
                _ => self.join(left_start, join)?,
            }
        }
        Ok(())
    }

    /// Walks the right operand and the condition of a join. The left operand consists of the
    /// current scope's sources from `left_start` on.
    fn join(&mut self, left_start: usize, join: &Join) -> Result<()> {
        let right_start = self.sources().len();
        self.table_ref(&join.source)?;
        if join.kind == JoinKind::Full {
            self.mark_fully_joined(left_start);
        }
        let left = &self.sources()[left_start..right_start];
        let right = &self.sources()[right_start..];
        let equalities: Vec<EqualTerms> = match &join.on {
            // The condition of a RIGHT or FULL join is taken to filter neither side.
            JoinConstraint::On(on) if matches!(join.kind, JoinKind::Right | JoinKind::Full) => {
                return self.preserving_rows(|walker| walker.record_outer_join(on));
            }
            JoinConstraint::On(on) if join.kind == JoinKind::Left => {
                return self.record_outer_join(on);
            }
            JoinConstraint::On(on) => return self.record_condition(on),
            JoinConstraint::Cross => return Ok(()),
            JoinConstraint::Using(names) => {
                names.iter().filter_map(|name| common_column(left, right, &name.text)).collect()
            }
            JoinConstraint::Natural => {
                let unmerged = left.iter().filter(|source| !source.is_merged);
                let columns = unmerged.flat_map(|source| &source.columns);
                columns.filter_map(|column| common_column(left, right, &column.name)).collect()
            }
        };
        for &equality in &equalities {
            self.equate_common_column(equality, join);
        }
        self.merge_sources(left_start, &equalities);
        Ok(())
    }

    /// Marks the unfiltered columns of the sources from `start` on as the operands of a FULL JOIN.
    fn mark_fully_joined(&mut self, start: usize) {
        let columns = self.sources()[start..].iter().flat_map(|source| &source.columns);
        let terms: Vec<TermId> = columns.map(|column| column.term).collect();
        for term in terms {
            if !self.classes.is_constrained(term) {
                self.classes.mark(term, |access| &mut access.fully_joined);
            }
        }
    }

    /// Declares the output of a USING or NATURAL join of the sources from `start` on. The `common`
    /// columns come first and only once, which matters when `*` is matched by position.
    fn merge_sources(&mut self, start: usize, common: &[EqualTerms]) {
        let operands = self.scopes.last_mut().into_iter().flatten().skip(start);
        let mut others = Columns::new();
        for source in operands.filter(|source| !source.is_merged) {
            source.is_merged = true;
            others.extend_from_slice(&source.columns);
        }
        let mut remove = |term: TermId| {
            let position = others.iter().position(|column| column.term == term)?;
            Some(others.remove(position))
        };
        let mut columns = Columns::new();
        for equality in common {
            columns.extend(remove(equality.left));
            let _duplicate = remove(equality.right);
        }
        columns.extend(others);
        self.declare("", columns);
    }

    /// Records an equality of USING or NATURAL.
    ///
    /// An unqualified common column resolves to the left side's term, so a later `WHERE k = $1`
    /// reaches the right side only through this equality. But a filter inside one operand must not
    /// reach an operand whose rows the join preserves. If there may be such a filter, the equality
    /// filters neither side.
    fn equate_common_column(&mut self, equality: EqualTerms, join: &Join) {
        let is_constrained = |term| self.classes.is_constrained(term);
        let may_leak_filter = match join.kind {
            JoinKind::Right => is_constrained(equality.left),
            JoinKind::Full => is_constrained(equality.left) || is_constrained(equality.right),
            _ => false,
        };
        if may_leak_filter {
            self.preserving_rows(|walker| walker.classes.equate(equality));
        } else {
            self.classes.equate(equality);
        }
        if join.kind != JoinKind::Inner {
            self.classes.add_outer_join_key(equality);
        }
    }

    /// Walks one item of FROM, and declares its columns in the current scope.
    fn table_ref(&mut self, table: &TableRef) -> Result<()> {
        let alias = table.alias.as_ref().map(|alias| alias.text.as_str());
        // A subquery or a function has no name of its own. Without an alias, it is declared under
        // the empty name, which no qualifier matches.
        let (name, columns) = match &table.kind {
            TableRefKind::Named(name) => (name.text.as_str(), self.named_relation(name)?),
            TableRefKind::Subquery(query) if table.lateral => {
                ("", self.expression_query(query, planning(query))?)
            }
            TableRefKind::Subquery(query) => ("", self.query(query)?),
            TableRefKind::Functions { calls, .. } => ("", self.table_functions(calls, alias)?),
            TableRefKind::JsonRecords(records) => {
                (records.alias.text.as_str(), self.json_records(records)?)
            }
            TableRefKind::NestedJoin(tables) => {
                // The inner tables declare themselves, so names under the alias will not resolve.
                self.has_unknown_columns |= alias.is_some();
                return self.nested(|walker| walker.joined_tables(tables));
            }
        };
        self.charge(columns.len())?;
        self.declare(alias.unwrap_or(name), renamed(columns, &table.column_aliases));
        Ok(())
    }

    /// One column for each function in FROM. A function may return further columns, whose names
    /// are unknown.
    fn table_functions(&mut self, calls: &[Expr], alias: Option<&str>) -> Result<Columns> {
        self.has_unknown_columns = true;
        let mut columns = Vec::new();
        for call in calls {
            let mut term = self.term(call)?;
            // The function may return many rows even if its arguments are constant.
            if self.classes.terms[term].binding == Binding::Constant {
                term = self.classes.add(Binding::Free);
            }
            columns.push(NamedTerm { name: alias.unwrap_or(output_name(call)).into(), term });
        }
        Ok(columns)
    }

    /// The columns of a function such as `json_to_recordset`. Their values are unknown.
    fn json_records(&mut self, records: &JsonRecords) -> Result<Columns> {
        self.visit([&records.document])?;
        let columns = records.columns.iter().map(|column| NamedTerm {
            name: column.name.text.clone(),
            term: self.classes.add(Binding::Free),
        });
        Ok(columns.collect())
    }

    /// The columns of the CTE, table or view that a name in FROM denotes, in that order of
    /// precedence.
    fn named_relation(&mut self, name: &Ident) -> Result<Columns> {
        if let Some(position) = self.ctes.iter().rposition(|cte| cte.source.matches(Some(name))) {
            return self.reference_cte(position, name);
        }
        let schema = self.schema;
        if schema.table(&name.text).is_none() {
            if let Some(view) = schema.view(&name.text) {
                return self.expand_view(view);
            }
            // MySQL's `FROM dual` stands for no table.
            if name.text == "dual" {
                return Ok(Vec::new());
            }
        }
        self.access(name, Operation::Read)
    }

    /// Walks the definition of a view, which cannot see the names of the statement that uses it.
    fn expand_view(&mut self, view: &CreateView) -> Result<Columns> {
        let outer_scopes = take(&mut self.scopes);
        let outer_ctes = take(&mut self.ctes);
        let columns = self.query(&view.query);
        self.scopes = outer_scopes;
        self.ctes = outer_ctes;
        Ok(renamed(columns?, &view.column_aliases))
    }
}
