//! Walks queries and resolves the names in them.
//!
//! Each item of FROM becomes a source, which maps column names to terms, and a query returns the
//! terms of its output columns. A subquery, a CTE or a view thus exposes the very terms of the
//! tables beneath it. In `SELECT * FROM (SELECT id AS n FROM t) s WHERE n = $1`, the name `n`
//! resolves to the term of `t.id`, so the outer filter routes the access to `t`.

use super::classes::TermId;
use super::statement::{Columns, Result, Source, Walker, find_column};
use super::{Binding, Operation};
use alloc::{string::String, vec, vec::Vec};
use core::mem::take;
use shardlab_sql::parse::ast::{
    Cte, CteBody, Expr, ExprKind, Ident, Join, JoinConstraint, JoinKind, Query, QueryTerm, Select,
    SelectItem, TableRef, TableRefKind, TableWithJoins,
};

fn output_name(expr: &Expr) -> &str {
    match &expr.kind {
        ExprKind::Column { name, .. } => &name.text,
        ExprKind::Call(call) => &call.name.text,
        ExprKind::Cast(operand, _) => output_name(operand),
        _ => "",
    }
}

fn renamed(mut columns: Columns, aliases: &[Ident]) -> Columns {
    for (column, alias) in columns.iter_mut().zip(aliases) {
        column.0.clone_from(&alias.text);
    }
    columns
}

impl Source {
    /// A table of another schema is named `schema.table`, and is referred to as `table`.
    fn matches(&self, qualifier: Option<&Ident>) -> bool {
        let name = self.name.rsplit('.').next().unwrap_or_default();
        qualifier.is_none_or(|it| it.text.eq_ignore_ascii_case(name) || it.text == self.name)
    }
}

impl Walker<'_> {
    /// The term of a column name, searching from the innermost query outwards.
    pub(super) fn resolve(&self, table: Option<&Ident>, name: &str) -> Option<TermId> {
        let sources = self.scopes.iter().rev().flatten();
        sources.filter(|it| it.matches(table)).find_map(|it| find_column(&it.columns, name))
    }

    fn sources(&self) -> &[Source] {
        self.scopes.last().map_or(&[], |it| it)
    }

    /// Declares the CTEs of a WITH clause. Each is walked once, and all references to it share its
    /// accesses.
    pub(super) fn with(&mut self, ctes: &[Cte]) -> Result<()> {
        // A recursive CTE refers to itself before its columns are known, so it is first declared
        // without any.
        for cte in ctes.iter().filter(|it| it.recursive) {
            self.has_unknown_columns = true;
            self.ctes.push(Source { name: cte.name.text.clone(), columns: Vec::new() });
        }
        for cte in ctes {
            let columns = match &cte.body {
                CteBody::Query(query) => self.query(query)?,
                CteBody::Write(statement) => self.statement(statement)?,
            };
            self.ctes.push(Source {
                name: cte.name.text.clone(),
                columns: renamed(columns, &cte.column_aliases),
            });
        }
        Ok(())
    }

    /// Walks a query and returns its output columns.
    pub(super) fn query(&mut self, query: &Query) -> Result<Columns> {
        self.scoped(|walker| {
            walker.with(&query.with)?;
            let mut columns = walker.query_term(&query.first)?;
            walker.terms(query.order_by.iter().map(|it| &it.expr).chain(&query.limit))?;
            if query.set_operations.is_empty() {
                return Ok(columns);
            }
            let mut operands = vec![columns.clone()];
            for (_, term) in &query.set_operations {
                walker.scopes.last_mut().map(take);
                operands.push(walker.query_term(term)?);
            }
            for (position, column) in columns.iter_mut().enumerate() {
                let terms = operands.iter().filter_map(|it| Some(it.get(position)?.1));
                column.1 = walker.classes.add_set_output(terms.collect());
            }
            Ok(columns)
        })
    }

    fn query_term(&mut self, term: &QueryTerm) -> Result<Columns> {
        match term {
            QueryTerm::Select(select) => self.select(select),
            QueryTerm::Query(query) => self.query(query),
            QueryTerm::Values(rows, _) => {
                let rows = rows.iter().map(|row| self.terms(row)).collect::<Result<Vec<_>>>()?;
                let names = (1..).map(|number| alloc::format!("column{number}"));
                Ok(names.zip(self.alternative_rows(&rows)).collect())
            }
        }
    }

    /// For each position, a term that equals the value of one of the rows.
    pub(super) fn alternative_rows(&mut self, rows: &[Vec<TermId>]) -> Vec<TermId> {
        let width = rows.iter().map(Vec::len).min().unwrap_or(0);
        let values = |position: usize| rows.iter().map(|row| row[position]).collect::<Vec<_>>();
        (0..width).map(|position| self.classes.add_alternatives(&values(position))).collect()
    }

    fn select(&mut self, select: &Select) -> Result<Columns> {
        select.from.iter().try_for_each(|it| self.joined_tables(it))?;
        select.filter.iter().try_for_each(|it| self.filter(it))?;
        self.terms(select.group_by.iter().chain(&select.having))?;
        self.select_list(&select.items)
    }

    pub(super) fn select_list(&mut self, items: &[SelectItem]) -> Result<Columns> {
        let mut columns = Vec::new();
        for item in items {
            match item {
                SelectItem::Star(table, _) => {
                    let sources = self.sources().iter().filter(|it| it.matches(table.as_ref()));
                    columns.extend(sources.flat_map(|it| &it.columns).cloned());
                    self.charge(columns.len())?;
                }
                SelectItem::Expr(expr, alias) => {
                    let name = alias.as_ref().map_or(output_name(expr), |it| &it.text);
                    columns.push((name.into(), self.term(expr)?));
                }
            }
        }
        Ok(columns)
    }

    pub(super) fn joined_tables(&mut self, tables: &TableWithJoins) -> Result<()> {
        let first = self.sources().len();
        self.table_ref(&tables.first)?;
        tables.joins.iter().try_for_each(|join| match join.kind {
            JoinKind::Left => self.preserving_rows(|walker| walker.join(first, join)),
            _ => self.join(first, join),
        })
    }

    /// Walks the right operand and the condition of a join. The left operand consists of the
    /// current scope's sources from `first` on.
    fn join(&mut self, first: usize, join: &Join) -> Result<()> {
        let middle = self.sources().len();
        self.table_ref(&join.source)?;
        let (left, right) = self.sources()[first..].split_at(middle - first);
        let common = |name: &String| {
            let find = |side: &[Source]| side.iter().find_map(|it| find_column(&it.columns, name));
            find(left).zip(find(right))
        };
        let pairs: Vec<_> = match &join.on {
            JoinConstraint::On(on) if matches!(join.kind, JoinKind::Right | JoinKind::Full) => {
                return self.preserving_rows(|walker| walker.filter(on));
            }
            JoinConstraint::On(on) => return self.filter(on),
            JoinConstraint::Cross => Vec::new(),
            JoinConstraint::Using(names) => {
                names.iter().filter_map(|it| common(&it.text)).collect()
            }
            JoinConstraint::Natural => {
                right.iter().flat_map(|it| &it.columns).filter_map(|it| common(&it.0)).collect()
            }
        };
        for (left, right) in pairs {
            self.classes.equate(left, right);
        }
        Ok(())
    }

    fn table_ref(&mut self, table: &TableRef) -> Result<()> {
        let alias = table.alias.as_ref().map(|it| it.text.as_str());
        let (name, columns) = match &table.kind {
            TableRefKind::Named(name) => (name.text.as_str(), self.named_relation(name)?),
            TableRefKind::Subquery(query) => ("", self.query(query)?),
            TableRefKind::NestedJoin(tables) => {
                self.has_unknown_columns |= alias.is_some();
                return self.nested(|walker| walker.joined_tables(tables));
            }
            TableRefKind::Functions { calls, .. } => {
                self.has_unknown_columns = true;
                let names = calls.iter().map(|it| String::from(alias.unwrap_or(output_name(it))));
                (
                    "",
                    names
                        .zip(calls)
                        .map(|(name, it)| Ok((name, self.table_function(it)?)))
                        .collect::<Result<_>>()?,
                )
            }
            TableRefKind::JsonRecords(records) => {
                self.term(&records.document)?;
                let names = records.columns.iter().map(|it| it.0.text.clone());
                (
                    records.alias.text.as_str(),
                    names.map(|it| (it, self.classes.add(Binding::Free))).collect(),
                )
            }
        };
        self.charge(columns.len())?;
        self.declare(alias.unwrap_or(name), renamed(columns, &table.column_aliases));
        Ok(())
    }

    /// A function in FROM may return many rows even if its arguments are constant.
    fn table_function(&mut self, call: &Expr) -> Result<TermId> {
        let term = self.term(call)?;
        let is_constant = self.classes.terms[term].binding == Binding::Constant;
        Ok(if is_constant { self.classes.add(Binding::Free) } else { term })
    }

    /// The columns of the CTE, table or view that a name in FROM denotes.
    fn named_relation(&mut self, name: &Ident) -> Result<Columns> {
        if let Some(cte) = self.ctes.iter().rfind(|it| it.matches(Some(name))) {
            return Ok(cte.columns.clone());
        }
        let catalog = self.catalog;
        match (catalog.table(&name.text), catalog.view(&name.text)) {
            (None, Some(view)) => {
                // A view's definition cannot see the names of the statement that uses it.
                let outer = (take(&mut self.scopes), take(&mut self.ctes));
                let columns = self.query(&view.query);
                (self.scopes, self.ctes) = outer;
                Ok(renamed(columns?, &view.column_aliases))
            }
            (None, None) if name.text == "dual" => Ok(Vec::new()),
            _ => self.access(name, Operation::Read),
        }
    }
}
