//! Parses INSERT, UPDATE and DELETE.
//!
//! Each statement's `with` list is left empty, and the caller fills it from a leading WITH clause.
//! The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{Expr, ExprKind, Ident, SelectItem};
use crate::primary::Subquery;
use crate::schema::Overriding;
use crate::statement::{
    Assignment, ConflictResolution, ConflictTarget, Delete, DoUpdate, Insert, OnConflictClause,
    Statement, Update,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl Parser<'_> {
    /// Parses INSERT, or the REPLACE of MySQL and SQLite.
    pub(crate) fn parse_insert(&mut self) -> SqlResult<Statement> {
        let mut default_resolution = self.parse_insert_verb()?;
        self.expect_keyword("into")?;
        let table = self.parse_table_name()?;
        let alias =
            if self.eat_keyword("as") { Some(self.parse_ident("the table alias")?) } else { None };
        self.note_relation(Some(&table), alias.as_ref());
        let columns = if self.at_symbol("(") && !self.at_query() {
            self.parse_insert_columns()?
        } else {
            Vec::new()
        };
        let overriding = if self.eat_phrase("overriding system value") {
            Some(Overriding::System)
        } else if self.eat_phrase("overriding user value") {
            Some(Overriding::User)
        } else {
            None
        };
        let rows = if self.eat_keywords(&["default", "values"]) {
            None
        } else {
            Some(self.parse_query()?)
        };
        let mut on_conflict = self.parse_on_duplicate_key()?;
        if on_conflict.is_none() && self.at_keyword("on") && self.is_keyword_at(1, "conflict") {
            on_conflict = self.parse_on_conflict()?;
            // A bare ON CONFLICT DO NOTHING is represented like SQLite's INSERT OR IGNORE.
            if on_conflict.is_none() {
                default_resolution = ConflictResolution::Ignore;
            }
        }
        let returning = self.parse_returning()?;
        Ok(Statement::Insert(Insert {
            overriding,
            csv: None, // Only COPY, which is also an `Insert`, carries CSV data.
            with: Vec::new(),
            table,
            alias,
            columns,
            rows,
            default_resolution,
            on_conflict,
            returning,
        }))
    }

    /// Parses the words before INTO, which say what to do if a unique key already exists.
    fn parse_insert_verb(&mut self) -> SqlResult<ConflictResolution> {
        if self.eat_keyword("replace") {
            return Ok(ConflictResolution::Replace);
        }
        self.expect_keyword("insert")?;
        if self.dialect.is_sqlite() && self.eat_keyword("or") {
            self.parse_conflict_resolution()
        } else if self.eat_keyword("ignore") {
            Ok(ConflictResolution::Ignore)
        } else {
            Ok(ConflictResolution::Fail)
        }
    }

    /// Parses the keyword after SQLite's INSERT OR and UPDATE OR.
    fn parse_conflict_resolution(&mut self) -> SqlResult<ConflictResolution> {
        // Unlike ABORT, FAIL keeps the rows written so far, and ROLLBACK ends the transaction.
        self.reject_keywords(&["fail"], "OR FAIL")?;
        self.reject_keywords(&["rollback"], "OR ROLLBACK")?;
        Ok(if self.eat_keyword("replace") {
            ConflictResolution::Replace
        } else if self.eat_keyword("ignore") {
            ConflictResolution::Ignore
        } else if self.eat_keyword("abort") {
            ConflictResolution::Fail
        } else {
            return Err(self.unexpected("REPLACE, IGNORE or ABORT"));
        })
    }

    /// Returns `None` for DO NOTHING without a conflict target.
    fn parse_on_conflict(&mut self) -> SqlResult<Option<Box<OnConflictClause>>> {
        let start = self.peek().span;
        self.pos += 2; // Skip ON CONFLICT, which the caller has matched.
        let target = if self.at_symbol("(") {
            Some(ConflictTarget::Keys(self.parse_index_keys()?))
        } else if self.eat_keywords(&["on", "constraint"]) {
            Some(ConflictTarget::Constraint(self.parse_ident("a constraint")?))
        } else {
            None
        };
        let has_index_predicate =
            matches!(target, Some(ConflictTarget::Keys(_))) && self.eat_keyword("where");
        let index_predicate = if has_index_predicate { Some(self.parse_expr()?) } else { None };
        self.expect_keyword("do")?;
        if self.eat_keyword("nothing") {
            let span = start.through(self.prev_span());
            return Ok(target.map(|target| {
                OnConflictClause { span, target, index_predicate, do_update: None }.into()
            }));
        }
        if !self.eat_keyword("update") {
            return Err(self.unexpected("NOTHING or UPDATE"));
        }
        let Some(target) = target else {
            let message =
                "ON CONFLICT DO UPDATE requires inference specification or constraint name";
            return Err(SqlError::at(
                SqlState::SyntaxError,
                start.through(self.prev_span()),
                message,
            )
            .hint("for example, ON CONFLICT (id) DO UPDATE"));
        };
        self.expect_keyword("set")?;
        let assignments = self.parse_assignments()?;
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        let span = start.through(self.prev_span());
        Ok(Some(
            OnConflictClause {
                span,
                target,
                index_predicate,
                do_update: Some(DoUpdate { assignments, filter }),
            }
            .into(),
        ))
    }

    /// Parses the list after SET, whose items are `a = 1`, `a[2] = 1` or `(a, b) = (1, 2)`.
    pub(crate) fn parse_assignments(&mut self) -> SqlResult<Vec<Assignment>> {
        let mut assignments = Vec::new();
        // Assignments to array elements are kept apart, to be merged into one for each column.
        let mut element_assignments = Vec::new();
        loop {
            if self.at_symbol("(") {
                assignments.extend(self.parse_row_assignment()?);
            } else {
                let column = self.parse_ident("a column")?;
                if self.at_symbol("[") {
                    let value = self.parse_element_assignment(&column, &mut element_assignments)?;
                    element_assignments.push(Assignment { column, value });
                } else {
                    self.expect_symbol("=")?;
                    assignments.push(Assignment { column, value: self.parse_expr_or_default()? });
                }
            }
            if !self.eat_symbol(",") {
                assignments.append(&mut element_assignments);
                return Ok(assignments);
            }
        }
    }

    /// Parses `(a, b) = (1, 2)` or `(a, b) = (query)` into one assignment for each column.
    fn parse_row_assignment(&mut self) -> SqlResult<Vec<Assignment>> {
        let columns = self.parse_ident_list("a column")?;
        self.expect_symbol("=")?;
        self.eat_keyword("row");
        let start = self.peek().span;
        if self.at_parenthesized_query() {
            return self.parse_subquery_assignment(columns);
        }
        self.expect_symbol("(")?;
        let values = self.parse_comma_separated(Self::parse_expr_or_default)?;
        self.expect_symbol(")")?;
        if values.iter().any(Expr::is_star) {
            return Err(self.refusal("\"*\" in a multiple-column assignment"));
        }
        if columns.len() != values.len() {
            let message = "number of columns does not match number of values";
            let span = start.through(self.prev_span());
            return Err(SqlError::at(SqlState::SyntaxError, span, message));
        }
        Ok(columns
            .into_iter()
            .zip(values)
            .map(|(column, value)| Assignment { column, value })
            .collect())
    }

    /// Assigns to each of `columns` its own column of the same subquery.
    fn parse_subquery_assignment(&mut self, columns: Vec<Ident>) -> SqlResult<Vec<Assignment>> {
        let start = self.peek().span;
        let width = columns.len();
        self.expect_symbol("(")?;
        let Subquery { query, height } = self.parse_subquery()?;
        self.expect_symbol(")")?;
        let query = Rc::new(*query);
        let assignments = columns.into_iter().enumerate().map(|(position, column)| {
            let kind = ExprKind::SubqueryColumn { query: Rc::clone(&query), position, width };
            Ok(Assignment { column, value: self.make_expr(kind, start, height)? })
        });
        assignments.collect()
    }

    fn parse_returning(&mut self) -> SqlResult<Vec<SelectItem>> {
        if self.eat_keyword("returning") {
            self.parse_comma_separated(Self::parse_select_item)
        } else {
            Ok(Vec::new())
        }
    }

    /// Parses the optional alias of the table that UPDATE or DELETE writes.
    fn parse_target_alias(&mut self) -> SqlResult<Option<Ident>> {
        if self.eat_keyword("as") {
            return self.parse_ident("the table alias").map(Some);
        }
        Ok(if self.at_keyword("set") { None } else { self.eat_ident() })
    }

    pub(crate) fn parse_update(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("update")?;
        let mut conflict_resolution = ConflictResolution::Fail;
        if self.dialect.is_sqlite() && self.eat_keyword("or") {
            conflict_resolution = self.parse_conflict_resolution()?;
        }
        self.reject_only()?;
        let table = self.parse_table_name()?;
        let alias = self.parse_target_alias()?;
        self.note_relation(Some(&table), alias.as_ref());
        self.expect_keyword("set")?;
        let assignments = self.parse_assignments()?;
        let from = if self.eat_keyword("from") { self.parse_from_list()? } else { Vec::new() };
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        let filter = if from.is_empty() {
            self.parse_write_limit(&table, alias.as_ref(), filter)?
        } else {
            filter
        };
        let returning = self.parse_returning()?;
        Ok(Statement::Update(Update {
            with: Vec::new(),
            table,
            alias,
            assignments,
            from,
            filter,
            conflict_resolution,
            returning,
        }))
    }

    pub(crate) fn parse_delete(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("delete")?;
        self.expect_keyword("from")?;
        self.reject_only()?;
        let table = self.parse_table_name()?;
        let alias = self.parse_target_alias()?;
        self.note_relation(Some(&table), alias.as_ref());
        let using = if self.eat_keyword("using") { self.parse_from_list()? } else { Vec::new() };
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        let filter = if using.is_empty() {
            self.parse_write_limit(&table, alias.as_ref(), filter)?
        } else {
            filter
        };
        let returning = self.parse_returning()?;
        Ok(Statement::Delete(Delete { with: Vec::new(), table, alias, using, filter, returning }))
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn fail_and_rollback_are_not_taken_for_abort() {
        for sql in ["INSERT OR FAIL INTO t VALUES (1)", "UPDATE OR ROLLBACK t SET a = 1"] {
            let error = parse(sql, Dialect::Sqlite).unwrap_err();
            assert_eq!(error.state, SqlState::FeatureNotSupported, "{sql}");
        }
    }
}
