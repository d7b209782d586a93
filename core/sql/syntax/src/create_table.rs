//! Parses CREATE TABLE and SELECT INTO, with their columns and constraints.
//!
//! A constraint that is written on a column is recorded as a constraint of the table on that
//! column, so later stages see only one form. The crate's documentation explains the conventions.

use crate::Parser;
use crate::ast::{Expr, Ident};
use crate::lexer::TokenKind;
use crate::schema::{
    CheckConstraint, ColumnDefault, Deferral, Identity, LikeClause, PartitionOf, SequenceOptions,
    UniqueConstraint,
};
use crate::statement::{ColumnDef, CreateTable, ForeignKey, ReferentialAction, Statement};
use alloc::boxed::Box;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

const LIKE_OPTIONS: [&str; 9] = [
    "comments",
    "compression",
    "constraints",
    "defaults",
    "generated",
    "identity",
    "indexes",
    "statistics",
    "storage",
];

impl Parser<'_> {
    pub(crate) fn parse_create_table(&mut self, is_temporary: bool) -> SqlResult<Statement> {
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.parse_table_name()?;
        let mut table = CreateTable { if_not_exists, is_temporary, ..CreateTable::named(name) };
        self.refuse_clauses("CREATE TABLE", &["of"])?;
        // In `CREATE TABLE t (a, b) AS …`, the columns have names but no types.
        let is_name_list = matches!(self.peek_nth(2).kind, TokenKind::Symbol("," | ")"));
        if self.eat_keywords(&["partition", "of"]) {
            let parent = self.parse_table_name()?;
            table.partition_of = Some(PartitionOf { parent, bound: self.parse_partition_bound()? });
        } else if self.at_symbol("(") && is_name_list && !self.dialect.is_sqlite() {
            table.column_aliases = self.parse_ident_list("a column")?;
        } else if self.eat_symbol("(") {
            if self.at_symbol(")") {
                return Err(self.refusal("a table without columns"));
            }
            self.parse_comma_separated(|parser| parser.parse_table_element(&mut table))?;
            self.expect_symbol(")")?;
        }
        self.parse_table_options(&mut table)?;
        if self.eat_keyword("as") {
            self.refuse_clauses("CREATE TABLE AS", &["execute"])?;
            table.query = Some(Box::new(self.parse_query()?));
            table.with_no_data = self.eat_keywords(&["with", "no", "data"]);
            self.eat_keywords(&["with", "data"]);
        } else if table.columns.is_empty() && table.like.is_none() && table.partition_of.is_none() {
            return Err(self.unexpected("a parenthesized column list"));
        }
        Ok(Statement::CreateTable(table.into()))
    }

    fn parse_table_options(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        loop {
            let ignored =
                ["without rowid", "without oids", "using heap", "on commit preserve rows"];
            if self.eat_keyword("with") {
                self.skip_options()?;
            } else if table.sharding.is_none() && self.at_keyword("shard") {
                table.sharding = Some(self.parse_shard_by()?);
            } else if table.partition_by.is_none()
                && table.partition_key.is_none()
                && self.eat_keywords(&["partition", "by"])
            {
                self.parse_partition_by(table)?;
            } else if !self.eat_any_phrase(&ignored) {
                return self.refuse_clauses(
                    "CREATE TABLE",
                    &["inherits", "on commit", "tablespace", "using"],
                );
            }
        }
    }

    /// Parses a SELECT statement, which creates a table if it has an INTO clause.
    pub(crate) fn parse_select_statement(&mut self) -> SqlResult<Statement> {
        let Some(offset) = self.offset_of_into() else {
            return self.parse_query().map(Statement::Query);
        };
        // Parse the INTO clause first, although it stands in the middle of the query.
        let start = self.pos;
        self.pos += offset + 1;
        let is_temporary = self.parse_persistence();
        self.eat_keyword("table");
        let name = self.parse_table_name()?;
        // Reorder the tokens from `SELECT a INTO t FROM u` to `INTO t SELECT a FROM u`, and step
        // back to SELECT. An ordinary query then remains.
        let end = self.pos;
        self.tokens[start..end].rotate_left(offset);
        self.pos -= offset;
        let query = Some(Box::new(self.parse_query()?));
        // Restore the order, since the statement's span ends with its last token, which may be the
        // table's name. If the query stopped earlier, the caller must find the offending token.
        if self.pos >= end {
            self.tokens[start..end].rotate_right(offset);
        }
        Ok(Statement::CreateTable(
            CreateTable { query, is_temporary, ..CreateTable::named(name) }.into(),
        ))
    }

    /// The number of tokens before the INTO clause of the SELECT that is next, if it has one.
    fn offset_of_into(&self) -> Option<usize> {
        let mut depth = 0;
        for offset in 1..self.tokens.len() - self.pos {
            match self.peek_nth(offset).kind {
                TokenKind::Symbol(";") => break,
                TokenKind::Symbol("(") => depth += 1,
                TokenKind::Symbol(")") => depth -= 1,
                _ if depth == 0 && self.is_keyword_at(offset, "into") => {
                    let is_name = self.is_keyword_at(offset - 1, "as")
                        || self.peek_nth(offset - 1).kind == TokenKind::Symbol(".");
                    if !is_name {
                        return Some(offset);
                    }
                }
                _ => {}
            }
        }
        None
    }

    /// Parses a column definition, a table constraint or LIKE.
    pub(crate) fn parse_table_element(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        if self.at_keyword("like") && !self.dialect.is_sqlite() {
            return self.parse_like_clause(table);
        }
        if self.parse_constraint(table, /* column */ None)? {
            return Ok(());
        }
        if self.at_keyword("exclude")
            && (self.is_keyword_at(1, "using") || self.peek_nth(1).kind == TokenKind::Symbol("("))
        {
            return Err(self.refusal("an exclusion constraint"));
        }
        self.parse_column_def(table)
    }

    fn parse_like_clause(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        if table.like.is_some() || !table.columns.is_empty() {
            return Err(self.refusal("LIKE after other columns"));
        }
        self.expect_keyword("like")?;
        let mut like = LikeClause { table: self.parse_table_name()?, including: Vec::new() };
        while let Some(verb) = self.eat_any_keyword(&["including", "excluding"]) {
            let is_named = |option: &&str| self.at_keyword(option) || self.at_keyword("all");
            if !LIKE_OPTIONS.iter().any(is_named) {
                return Err(self.unexpected("ALL, CONSTRAINTS, DEFAULTS or INDEXES"));
            }
            // A later mention of an option overrides an earlier one.
            like.including.retain(|option| !is_named(option));
            if verb == "including" {
                like.including.extend(LIKE_OPTIONS.into_iter().filter(is_named));
            }
            self.pos += 1;
        }
        table.like = Some(like);
        Ok(())
    }

    /// Parses a key or CHECK constraint of the table or of `column`, and adds it to `table`.
    ///
    /// Returns true if it did so, or if it consumed only `CONSTRAINT name` on a column. In both
    /// cases the caller continues with the next clause. Returns false if no such constraint is
    /// next.
    fn parse_constraint(
        &mut self,
        table: &mut CreateTable,
        column: Option<&Ident>,
    ) -> SqlResult<bool> {
        let is_named = self.eat_keyword("constraint");
        let name = if is_named { Some(self.parse_ident("the constraint")?) } else { None };
        let primary = self.eat_keywords(&["primary", "key"]);
        if primary || self.eat_keyword("unique") {
            self.refuse_clauses("UNIQUE", &["nulls not distinct", "using index"])?;
            self.eat_keywords(&["nulls", "distinct"]);
            let columns = self.parse_key_columns(column)?;
            let included = self.parse_index_parameters()?;
            self.eat_any_phrase(&["asc", "desc"]);
            if self.dialect.is_sqlite() {
                self.eat_keyword("autoincrement");
            }
            if self.parse_deferral()? == Deferral::InitiallyDeferred {
                return Err(self.refusal("a deferred unique constraint"));
            }
            let key = UniqueConstraint { name, columns, included, primary };
            table.unique_constraints.push(key);
        } else if self.eat_keyword("check") {
            table.checks.push(CheckConstraint { name, condition: self.parse_check()? });
            self.eat_keywords(&["no", "inherit"]);
        } else if self.at_keyword("references") || self.eat_keywords(&["foreign", "key"]) {
            let columns = self.parse_key_columns(column)?;
            table.foreign_keys.push(self.parse_references(name, columns)?);
        } else {
            // A name may also belong to a clause that the caller parses or refuses next. Only
            // SQLite allows a name that belongs to nothing.
            let continuations: &[&str] = if column.is_some() {
                &["not", "null", "default", "generated"]
            } else {
                &["exclude"]
            };
            if is_named && !self.at_any_keyword(continuations) && !self.dialect.is_sqlite() {
                return Err(self.unexpected("a constraint"));
            }
            return Ok(is_named && column.is_some());
        }
        // A column cannot have NOT VALID, which would exempt its other constraints too.
        table.skips_validation = column.is_none() && self.eat_keywords(&["not", "valid"]);
        Ok(true)
    }

    /// The columns of a key: `column` if the constraint is written on one, or else the next list.
    fn parse_key_columns(&mut self, column: Option<&Ident>) -> SqlResult<Vec<Ident>> {
        match column {
            Some(column) => Ok(vec![column.clone()]),
            None => self.parse_ident_list("a column"),
        }
    }

    /// Parses `[NOT] DEFERRABLE` and `INITIALLY …`, which may come in either order.
    fn parse_deferral(&mut self) -> SqlResult<Deferral> {
        let leading = self.parse_deferrable();
        let is_deferred =
            !self.eat_phrase("initially immediate") && self.eat_phrase("initially deferred");
        match leading.or_else(|| self.parse_deferrable()) {
            // SQLite tolerates the contradiction, and checks such a constraint immediately.
            Some(false) if is_deferred && !self.dialect.is_sqlite() => {
                let message = "constraint declared INITIALLY DEFERRED must be DEFERRABLE";
                Err(SqlError::at(SqlState::SyntaxError, self.prev_span(), message))
            }
            Some(true) | None if is_deferred => Ok(Deferral::InitiallyDeferred),
            Some(true) => Ok(Deferral::InitiallyImmediate),
            Some(false) | None => Ok(Deferral::NotDeferrable),
        }
    }

    /// Whether the constraint is declared DEFERRABLE or NOT DEFERRABLE; `None` if neither is next.
    fn parse_deferrable(&mut self) -> Option<bool> {
        if self.eat_phrase("not deferrable") {
            return Some(false);
        }
        self.eat_keyword("deferrable").then_some(true)
    }

    fn parse_references(
        &mut self,
        name: Option<Ident>,
        columns: Vec<Ident>,
    ) -> SqlResult<ForeignKey> {
        self.expect_keyword("references")?;
        let referenced_table = self.parse_table_name()?;
        let referenced_columns = self.parse_optional_columns()?;
        // The two match types differ only for composite keys.
        if !self.eat_keywords(&["match", "simple"]) && columns.len() == 1 {
            self.eat_keywords(&["match", "full"]);
        }
        self.refuse_clauses("FOREIGN KEY", &["match full", "match partial"])?;
        let mut on_delete = ReferentialAction::NoAction;
        let mut on_update = ReferentialAction::NoAction;
        loop {
            if self.eat_keywords(&["on", "delete"]) {
                on_delete = self.parse_referential_action()?;
            } else if self.eat_keywords(&["on", "update"]) {
                on_update = self.parse_referential_action()?;
            } else if self.at_symbol("(") {
                return Err(self.refusal("a referential action with a column list"));
            } else {
                let deferral = self.parse_deferral()?;
                return Ok(ForeignKey {
                    name,
                    columns,
                    referenced_table,
                    referenced_columns,
                    on_delete,
                    on_update,
                    deferral,
                });
            }
        }
    }

    fn parse_referential_action(&mut self) -> SqlResult<ReferentialAction> {
        if self.eat_phrase("no action") {
            Ok(ReferentialAction::NoAction)
        } else if self.eat_keyword("restrict") {
            Ok(ReferentialAction::Restrict)
        } else if self.eat_keyword("cascade") {
            Ok(ReferentialAction::Cascade)
        } else if self.eat_phrase("set null") {
            Ok(ReferentialAction::SetNull)
        } else if self.eat_phrase("set default") {
            Ok(ReferentialAction::SetDefault)
        } else {
            Err(self.unexpected("NO ACTION, RESTRICT, CASCADE, SET NULL or SET DEFAULT"))
        }
    }

    /// Parses an expression in parentheses, as CHECK and generated columns have.
    pub(crate) fn parse_check(&mut self) -> SqlResult<Expr> {
        self.expect_symbol("(")?;
        let check = self.parse_expr()?;
        self.expect_symbol(")")?;
        Ok(check)
    }

    /// Consumes SERIAL or one of its variants, and returns the integer type that it stands for.
    fn eat_serial_type(&mut self) -> Option<Type> {
        if self.eat_any_phrase(&["smallserial", "serial2"]) {
            Some(Type::SmallInt)
        } else if self.eat_any_phrase(&["serial", "serial4"]) {
            Some(Type::Integer)
        } else if self.eat_any_phrase(&["bigserial", "serial8"]) {
            Some(Type::BigInt)
        } else {
            None
        }
    }

    fn parse_column_def(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        let name = self.parse_ident("a column")?;
        let is_sqlite = self.dialect.is_sqlite();
        let can_alias_rowid = is_sqlite
            && self.at_keyword("integer")
            && self.peek_nth(1).kind != TokenKind::Symbol("(");
        let is_untyped = matches!(self.peek().kind, TokenKind::Symbol(_) | TokenKind::Eof)
            || self.at_any_keyword(&["collate", "constraint", "generated"])
            || Self::is_reserved(self.peek_word());
        let serial = if is_sqlite { None } else { self.eat_serial_type() };
        let data_type = match serial {
            Some(data_type) => data_type.into(),
            None if is_sqlite && is_untyped => Type::Any.into(),
            None => self.parse_data_type()?,
        };
        let default = serial.map(|_| ColumnDefault::Serial);
        let mut column =
            ColumnDef { name, data_type, can_alias_rowid, not_null: serial.is_some(), default };
        self.parse_column_constraints(table, &mut column)?;
        table.columns.push(column);
        Ok(())
    }

    fn parse_column_constraints(
        &mut self,
        table: &mut CreateTable,
        column: &mut ColumnDef,
    ) -> SqlResult<()> {
        let (mut is_nullable, mut has_two_defaults) = (false, false);
        loop {
            self.skip_bytewise_collation()?;
            if self.eat_keywords(&["not", "null"]) {
                column.not_null = true;
            } else if self.eat_keyword("null") {
                is_nullable = true;
            } else if self.at_keyword("default") || self.at_keyword("generated") {
                let default = self.parse_column_default()?;
                column.not_null |= matches!(default, ColumnDefault::Identity(..));
                has_two_defaults |= column.default.replace(default).is_some();
            } else if !self.parse_constraint(table, Some(&column.name))? {
                break;
            }
        }
        // SQLite tolerates declarations that contradict each other.
        let is_contradictory = has_two_defaults || (is_nullable && column.not_null);
        if is_contradictory && !self.dialect.is_sqlite() {
            let message = format!("conflicting declarations for column \"{}\"", column.name.text);
            return Err(SqlError::at(SqlState::SyntaxError, column.name.span, message));
        }
        self.refuse_clauses("CREATE TABLE", &["compression"])
    }

    /// Parses a DEFAULT or GENERATED clause.
    pub(crate) fn parse_column_default(&mut self) -> SqlResult<ColumnDefault> {
        if self.eat_keyword("default") {
            self.skip_schema("public");
            // In SQLite, NOT NULL is also a postfix operator, so a full expression would swallow
            // the constraint in `DEFAULT 0 NOT NULL`.
            let expr =
                if self.dialect.is_sqlite() { self.parse_unary() } else { self.parse_expr() };
            return expr.map(ColumnDefault::Expr);
        }
        let identity = self.parse_identity_kind()?;
        self.expect_keyword("as")?;
        if identity == Identity::Always && self.at_symbol("(") {
            let expr = self.parse_check()?;
            self.refuse_clauses("GENERATED", &["virtual"])?;
            self.expect_keyword("stored")?;
            return Ok(ColumnDefault::Generated(expr));
        }
        self.expect_keyword("identity")?;
        let mut options = Box::<SequenceOptions>::default();
        if self.eat_symbol("(") {
            while self.parse_sequence_option(&mut options)? {}
            self.expect_symbol(")")?;
        }
        Ok(ColumnDefault::Identity(identity, options))
    }

    pub(crate) fn parse_identity_kind(&mut self) -> SqlResult<Identity> {
        self.expect_keyword("generated")?;
        if self.eat_keyword("always") {
            Ok(Identity::Always)
        } else if self.eat_phrase("by default") {
            Ok(Identity::ByDefault)
        } else {
            Err(self.unexpected("ALWAYS or BY DEFAULT"))
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use crate::statement::Statement;
    use shardlab_sql_value::Dialect;

    #[test]
    fn the_span_of_select_into_covers_the_into_clause() {
        for sql in ["SELECT 1 AS a INTO t", "SELECT a INTO TEMP TABLE t FROM u"] {
            let span = parse(sql, Dialect::Postgres).unwrap()[0].span;
            assert_eq!(&sql[span.start as usize..span.end as usize], sql);
        }
    }

    #[test]
    fn a_constraint_name_needs_a_constraint() {
        let is_valid = |sql| parse(sql, Dialect::Postgres).is_ok();
        assert!(is_valid("CREATE TABLE t (a int CONSTRAINT c NOT NULL CONSTRAINT d DEFAULT 1)"));
        assert!(!is_valid("CREATE TABLE t (CONSTRAINT c a int)"));
        assert!(!is_valid("CREATE TABLE t (a int CONSTRAINT c)"));
    }

    #[test]
    fn into_is_a_clause_only_of_the_outermost_select() {
        assert!(parse("SELECT t.into, (t).into FROM t", Dialect::Postgres).is_ok());
        assert!(parse("SELECT (1) AS insert INTO u", Dialect::Postgres).is_ok());
        assert!(parse("SELECT (SELECT 1 INTO u)", Dialect::Postgres).is_err());
    }

    #[test]
    fn constraint_attributes_must_suit_each_other() {
        for (attributes, is_valid) in [
            ("INITIALLY DEFERRED DEFERRABLE", true),
            ("INITIALLY IMMEDIATE NOT DEFERRABLE", true),
            ("NOT DEFERRABLE INITIALLY DEFERRED", false),
            ("INITIALLY IMMEDIATE INITIALLY DEFERRED", false),
            ("CHECK (a > 0) NOT VALID", false),
        ] {
            let sql = alloc::format!("ALTER TABLE t ADD a int REFERENCES u {attributes}");
            assert_eq!(parse(&sql, Dialect::Postgres).is_ok(), is_valid, "{sql}");
        }
    }

    #[test]
    fn a_column_needs_no_type_in_sqlite() {
        let sql = "CREATE TABLE t (a CONSTRAINT c NOT NULL, b COLLATE binary); ALTER TABLE t ADD d";
        assert!(parse(sql, Dialect::Sqlite).is_ok());
    }

    #[test]
    fn only_plain_integer_can_alias_the_row_id() {
        let parsed = parse("CREATE TABLE t (a integer, b integer(5))", Dialect::Sqlite).unwrap();
        let Statement::CreateTable(table) = &parsed[0].statement else { panic!("{parsed:?}") };
        assert!(table.columns[0].can_alias_rowid && !table.columns[1].can_alias_rowid);
    }
}
