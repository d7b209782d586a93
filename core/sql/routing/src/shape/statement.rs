//! Walks a whole statement, and in particular INSERT, UPDATE and DELETE, to find the tables that it
//! uses and the values that it gives to their columns. These decide which shards it needs.
//!
//! A write is described in the same way as a query. It consists of accesses and of terms (see the
//! parent module). An INSERT equates each column with the value that it receives, so
//! `INSERT INTO t (a) VALUES ($1)` fixes `a` just as `WHERE a = $1` would. An UPDATE or an upsert
//! also notes which columns it may change, because changing a shard key moves the row.
//!
//! The method for each kind of write returns the columns of its RETURNING clause, which a
//! data-modifying CTE exposes to the rest of its statement.
//!
//! The crate root defines *access*.

use super::classes::{EqualTerms, TermId};
use super::expression::{is_volatile, outputs_call, returns_set};
use super::walker::{Columns, NamedTerm, Result, Walker, column_terms, find_column, not_in_schema};
use super::{AccessColumn, Assigned, Binding, Operation};
use crate::ColumnDefault;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{Expr, ExprKind, Ident, QueryTerm, SelectItem};
use shardlab_sql_syntax::statement::{
    Assignment, ConflictResolution, ConflictTarget, Delete, DoUpdate, Insert, OnConflictClause,
    Statement, Update,
};

/// The term of a column that a write names as its target.
fn target_column(columns: &[NamedTerm], name: &Ident) -> Result<TermId> {
    find_column(columns, &name.text).ok_or_else(|| not_in_schema("column", name))
}

/// Removes a call of MySQL's `LAST_INSERT_ID(x)`, which returns `x`, from around an expression.
fn without_last_insert_id(expr: &Expr) -> &Expr {
    match &expr.kind {
        ExprKind::Call(call) if call.name.text.eq_ignore_ascii_case("last_insert_id") => {
            call.arguments.first().unwrap_or(expr)
        }
        _ => expr,
    }
}

/// Whether `expr` is the given column of an upsert's old or new row, as in `excluded.id`. MySQL's
/// `VALUES(id)` is parsed as such a column.
fn restates_column(expr: &Expr, column: &Ident) -> bool {
    match &without_last_insert_id(expr).kind {
        ExprKind::Column { name, .. } => name.text.eq_ignore_ascii_case(&column.text),
        ExprKind::Cast(operand, _) => restates_column(operand, column),
        _ => false,
    }
}

/// Whether an INSERT may have more than one row. A SELECT without FROM has exactly one, unless it
/// calls a function such as `unnest`.
fn has_several_rows(insert: &Insert) -> bool {
    let Some(query) = &insert.rows else { return insert.csv.is_some() };
    let is_one_row = match &query.first {
        QueryTerm::Values(rows, _) => rows.len() == 1,
        QueryTerm::Select(select) => select.from.is_empty() && !outputs_call(select, returns_set),
        QueryTerm::Query(_) => false,
    };
    !is_one_row || !query.set_operations.is_empty()
}

/// Whether the rows of an INSERT come from a query with a `*`.
fn selects_star(insert: &Insert) -> bool {
    let Some(QueryTerm::Select(select)) = insert.rows.as_ref().map(|query| &query.first) else {
        return false;
    };
    select.items.iter().any(|item| matches!(item, SelectItem::Star(..)))
}

impl Walker<'_> {
    /// Walks a query or a write, and returns its output columns.
    pub(super) fn statement(&mut self, statement: &Statement) -> Result<Columns> {
        match statement {
            Statement::Query(query) => self.query(query),
            _ => self.scoped(|walker| {
                let outer_block = walker.begin_block();
                let columns = walker.write(statement);
                walker.block = outer_block;
                columns
            }),
        }
    }

    fn write(&mut self, statement: &Statement) -> Result<Columns> {
        self.declare_ctes(statement.ctes())?;
        match statement {
            Statement::Insert(insert) => self.insert(insert),
            Statement::Update(update) => self.update(update),
            Statement::Delete(delete) => self.delete(delete),
            _ => Err("only SELECT, INSERT, UPDATE and DELETE are analyzed".into()),
        }
    }

    fn update(&mut self, update: &Update) -> Result<Columns> {
        let columns = self.access(&update.table, Operation::Update)?;
        if let Some(access) = self.classes.shape.accesses.last_mut() {
            access.assigns_volatile_value =
                update.assignments.iter().any(|assignment| is_volatile(&assignment.value));
        }
        self.declare(&update.alias.as_ref().unwrap_or(&update.table).text, columns.clone());
        self.filtered_tables(&update.from, update.filter.as_ref())?;
        for Assignment { column: name, value: expr } in &update.assignments {
            let column = target_column(&columns, name)?;
            let value = self.term(expr)?;
            self.classes.assign(column, value);
            if let Some(AccessColumn { access, column }) = self.classes.terms[column].column {
                let value = self.classes.terms[value].binding.clone();
                self.classes.shape.accesses[access].assignments.push(Assigned { column, value });
            }
        }
        self.select_list(&update.returning)
    }

    fn delete(&mut self, delete: &Delete) -> Result<Columns> {
        let columns = self.access(&delete.table, Operation::Delete)?;
        self.declare(&delete.alias.as_ref().unwrap_or(&delete.table).text, columns);
        self.filtered_tables(&delete.using, delete.filter.as_ref())?;
        self.select_list(&delete.returning)
    }

    fn insert(&mut self, insert: &Insert) -> Result<Columns> {
        let columns = self.access(&insert.table, Operation::Insert)?;
        let target = insert.on_conflict.as_ref().map(|clause| &clause.target);
        let conflict_columns =
            target.filter(|target| matches!(target, ConflictTarget::Keys(_))).map(|target| {
                let is_listed =
                    |&column: &usize| self.is_conflict_column(target, columns[column].term);
                (0..columns.len()).filter(is_listed).collect()
            });
        if let Some(access) = self.classes.shape.accesses.last_mut() {
            access.conflict_columns = conflict_columns;
            access.inserts_several_rows = has_several_rows(insert);
            access.is_upsert = insert.on_conflict.is_some();
            access.ignores_conflicts = insert.default_resolution == ConflictResolution::Ignore;
        }
        let values = match &insert.rows {
            Some(query) => self.query(query)?,
            None => Vec::new(),
        };
        let targets: Vec<TermId> = match &insert.columns[..] {
            [] => column_terms(&columns),
            names => {
                names.iter().map(|name| target_column(&columns, name)).collect::<Result<_>>()?
            }
        };
        // The values of a COPY are not part of the statement. In `SELECT * FROM f()`, columns may
        // be missing at any position, so the others cannot be matched with their targets.
        let lacks_columns =
            self.has_unknown_columns && values.len() < targets.len() && selects_star(insert);
        let has_unknown_values = insert.csv.is_some() || lacks_columns;
        let mut new_row = Vec::new();
        for column in &columns {
            let position = targets.iter().position(|&target| target == column.term);
            let value = match position.and_then(|position| values.get(position)) {
                _ if position.is_some() && has_unknown_values => self.classes.add(Binding::Free),
                Some(given) => given.term,
                None => self.default_value(column.term),
            };
            if self.classes.terms[value].is_null {
                self.classes.mark(column.term, |access| &mut access.nulls);
            }
            self.classes.equate(EqualTerms::new(column.term, value));
            new_row.push(NamedTerm { name: column.name.clone(), term: value });
        }
        // The table is declared only now, because the inserted rows cannot refer to it.
        let name = &insert.alias.as_ref().unwrap_or(&insert.table).text;
        self.declare(name, columns.clone());
        if let Some(clause) = &insert.on_conflict {
            // Only this clause sees `excluded`. Unqualified names must find the old row first.
            self.scoped(|walker| {
                walker.declare(name, columns.clone());
                walker.declare("excluded", new_row);
                walker.on_conflict(clause, &columns)
            })?;
        }
        self.select_list(&insert.returning)
    }

    /// The term of the default that an INSERT gives to `column`, which counts as a constant.
    fn default_value(&mut self, column: TermId) -> TermId {
        self.classes.mark(column, |access| &mut access.defaulted);
        let origin = self.classes.origin(column);
        let definition =
            origin.map(|origin| &self.schema.tables()[origin.table].columns[origin.column]);
        if definition.is_some_and(|definition| definition.default == ColumnDefault::Null) {
            self.classes.add_null()
        } else {
            self.classes.add(Binding::Constant)
        }
    }

    /// Marks the columns that ON CONFLICT DO UPDATE may change.
    fn on_conflict(&mut self, clause: &OnConflictClause, columns: &[NamedTerm]) -> Result<()> {
        let Some(DoUpdate { assignments, filter }) = &clause.do_update else { return Ok(()) };
        for Assignment { column: name, value: expr } in assignments {
            let column = target_column(columns, name)?;
            let value = self.term(without_last_insert_id(expr))?;
            self.classes.associate(column, value);
            if self.is_conflict_column(&clause.target, column) {
                // The column may also be given the parameter that was inserted into it, which
                // `assign` recognizes as no change.
                if !restates_column(expr, name) {
                    self.classes.assign(column, value);
                }
            } else if column != value {
                // Only `SET a = t.a`, whose sides are the same term, is sure to keep the value.
                self.classes.mark(column, |access| &mut access.updated);
            }
        }
        // The clause's WHERE cannot route the INSERT, but may contain subqueries.
        self.visit(filter)
    }

    /// Whether the column is part of the unique key on which the rows conflict. The old and the new
    /// row agree on such a column, so `SET id = excluded.id` changes nothing.
    ///
    /// MySQL names no key, and the rows may conflict on any one, so the column must be in all of
    /// them. With unique keys on `id` and on `email`, `email = VALUES(email)` changes `email` after
    /// a conflict on `id`.
    fn is_conflict_column(&self, target: &ConflictTarget, term: TermId) -> bool {
        let Some(origin) = self.classes.origin(term) else { return false };
        let table = &self.schema.tables()[origin.table];
        let column = &table.columns[origin.column].name;
        match target {
            ConflictTarget::Keys(keys) => keys.iter().any(
                |key| matches!(&key.kind, ExprKind::Column { name, .. } if name.text == *column),
            ),
            ConflictTarget::Constraint(name) => table
                .indexes
                .iter()
                .any(|index| index.name == name.text && index.columns.contains(&origin.column)),
            ConflictTarget::AnyUniqueKey(_) => {
                let mut keys = table.indexes.iter().filter(|index| index.is_unique).peekable();
                keys.peek().is_some() && keys.all(|key| key.columns.contains(&origin.column))
            }
        }
    }
}
