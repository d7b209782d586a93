//! Parses CREATE VIEW, CREATE INDEX, DROP and this engine's own clause SHARD BY. The other forms of
//! CREATE are passed on to their modules. The crate's documentation explains the conventions.

use crate::Parser;
use crate::ast::{Expr, ExprKind, Ident};
use crate::schema::{DefineSequence, DropOptions};
use crate::statement::{
    CreateIndex, CreateView, DropStatement, IndexScope, ShardBy, ShardMethod, Statement,
    SubpartitionBy,
};
use alloc::{boxed::Box, format, vec, vec::Vec};
use shardlab_sql_value::SqlResult;

impl Parser<'_> {
    /// Parses CREATE. Its modifiers precede the kind of object, and each suits only some kinds:
    ///
    /// ```text
    /// CREATE [UNIQUE] INDEX    CREATE [OR REPLACE] [TEMP] VIEW    CREATE [TEMP] TABLE | SEQUENCE
    /// ```
    pub(crate) fn parse_create(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("create")?;
        let unique = self.eat_keyword("unique");
        if unique || self.at_keyword("index") {
            self.expect_keyword("index")?;
            return self.parse_create_index(unique);
        }
        let or_replace = self.eat_keywords(&["or", "replace"]);
        let is_temporary = self.parse_persistence();
        if self.eat_keyword("view") {
            return self.parse_create_view(or_replace, is_temporary);
        }
        if or_replace {
            self.refuse_other_objects("CREATE")?;
            return Err(self.unexpected("VIEW"));
        }
        if self.eat_keyword("table") {
            return self.parse_create_table(is_temporary);
        }
        if self.eat_keyword("sequence") {
            let if_not_exists = self.parse_if_not_exists()?;
            let name = self.parse_table_name()?;
            let define =
                self.parse_sequence_definition(name, /* is_new */ true, if_not_exists)?;
            return Ok(Statement::DefineSequence(DefineSequence { is_temporary, ..define }));
        }
        self.refuse_other_objects("CREATE")?;
        if self.at_keyword("index") {
            // Only a modifier such as TEMP can have kept the index from being parsed above.
            return Err(self.unexpected("TABLE, VIEW or SEQUENCE"));
        }
        Err(self.unexpected("TABLE, VIEW, INDEX or SEQUENCE"))
    }

    pub(crate) fn parse_if_not_exists(&mut self) -> SqlResult<bool> {
        if !self.at_keyword("if") || !self.is_any_keyword_at(1, &["not", "exists"]) {
            // IF is not reserved, so by itself it is the name of the object.
            return Ok(false);
        }
        self.pos += 1;
        self.expect_keyword("not")?;
        self.expect_keyword("exists")?;
        Ok(true)
    }

    fn parse_create_view(&mut self, or_replace: bool, is_temporary: bool) -> SqlResult<Statement> {
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.parse_table_name()?;
        let column_aliases = self.parse_optional_columns()?;
        self.refuse_clauses("CREATE VIEW", &["with"])?;
        self.expect_keyword("as")?;
        let query = self.parse_query()?;
        self.refuse_clauses("CREATE VIEW", &["with check option", "with local", "with cascaded"])?;
        Ok(Statement::CreateView(CreateView {
            name,
            if_not_exists,
            or_replace,
            is_temporary,
            column_aliases,
            query,
        }))
    }

    /// Parses a key of an index. Its order and operator class are skipped, because indexes can be
    /// scanned both ways and always compare bytewise.
    fn parse_index_key(&mut self) -> SqlResult<Expr> {
        let mut key = self.parse_expr()?;
        // SQLite's `+a` is parsed as `coalesce(a)`, and has the same values to index as `a`.
        if self.dialect.is_sqlite()
            && let ExprKind::Call(call) = &key.kind
            && let ("coalesce", [operand]) = (&*call.name.text, &call.arguments[..])
        {
            key = operand.clone();
        }
        self.skip_schema("public");
        // NULLS is not reserved, so it could be mistaken for the name of an operator class.
        let operator_class = if self.at_keyword("nulls") { None } else { self.eat_ident() };
        if operator_class.is_some() && self.at_symbol("(") {
            self.skip_options()?;
        }
        self.eat_any_phrase(&["asc", "desc"]);
        self.eat_any_phrase(&["nulls first", "nulls last"]);
        Ok(key)
    }

    pub(crate) fn parse_index_keys(&mut self) -> SqlResult<Vec<Expr>> {
        self.expect_symbol("(")?;
        let keys = self.parse_comma_separated(Self::parse_index_key)?;
        self.expect_symbol(")")?;
        Ok(keys)
    }

    /// Parses the clauses after the keys of an index, and returns the INCLUDE columns.
    pub(crate) fn parse_index_parameters(&mut self) -> SqlResult<Vec<Ident>> {
        let included = if self.eat_keyword("include") {
            self.parse_ident_list("a column")?
        } else {
            Vec::new()
        };
        self.eat_keywords(&["nulls", "distinct"]);
        if self.eat_keyword("with") {
            self.skip_options()?;
        }
        self.refuse_clauses(
            "INDEX",
            &["nulls not distinct", "tablespace", "using index tablespace"],
        )?;
        Ok(included)
    }

    /// Parses an optional `USING method`, and returns whether that method supports lookups by key.
    fn parse_index_method(&mut self, unique: bool) -> SqlResult<bool> {
        if !self.eat_keyword("using") {
            return Ok(true);
        }
        match self.parse_ident("an access method")?.text.as_str() {
            "btree" | "hash" => Ok(true),
            "gin" | "gist" | "spgist" | "brin" if !unique => Ok(false),
            method => Err(self.refusal(&format!("this index with access method \"{method}\""))),
        }
    }

    fn parse_create_index(&mut self, unique: bool) -> SqlResult<Statement> {
        self.eat_keyword("concurrently");
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.eat_ident();
        self.expect_keyword("on")?;
        self.eat_keyword("only");
        let table = self.parse_table_name()?;
        let is_searchable = self.parse_index_method(unique)?;
        let keys = self.parse_index_keys()?;
        let included = self.parse_index_parameters()?;
        let filter = if self.eat_keyword("where") { Some(self.parse_expr()?) } else { None };
        // A LOCAL index is stored with the rows. A GLOBAL one is sharded by its own key, and with
        // ASYNC it is updated asynchronously.
        let scope = if self.eat_keyword("global") {
            if self.eat_keyword("async") { IndexScope::GlobalAsync } else { IndexScope::Global }
        } else {
            self.eat_keyword("local");
            IndexScope::Local
        };
        Ok(Statement::CreateIndex(CreateIndex {
            name,
            if_not_exists,
            unique,
            scope,
            table,
            keys,
            is_searchable,
            included,
            filter,
        }))
    }

    /// Parses `SHARD BY … [SUBPARTITION BY … SUBPARTITIONS n]`.
    pub(crate) fn parse_shard_by(&mut self) -> SqlResult<ShardBy> {
        let mut clause = self.parse_shard_level()?;
        if self.at_keyword("subpartition") {
            let level = self.parse_shard_level()?;
            self.expect_keyword("subpartitions")?;
            let count = self.parse_primary()?;
            clause.subpartition = Some(Box::new(SubpartitionBy { level, count }));
        }
        Ok(clause)
    }

    /// Parses SHARD BY or SUBPARTITION BY with one of these methods, which `ShardMethod` explains:
    ///
    /// ```text
    /// HASH (a, b)              HASH (c) USING citus             RING (c)
    /// RANGE (c) AT (10, 20)    RANGE (a, b) AT ((1, 5), (2))    LIST (c) IN (('a', 'b'), ('c'))
    /// (c) COLOCATE WITH t      REFERENCE                        NONE
    /// ```
    fn parse_shard_level(&mut self) -> SqlResult<ShardBy> {
        let start = self.peek().span;
        self.pos += 1; // The caller has checked that this token is SHARD or SUBPARTITION.
        self.expect_keyword("by")?;
        let keyword = self.eat_any_keyword(&["none", "reference", "hash", "ring", "range", "list"]);
        if keyword.is_none() && !self.at_symbol("(") {
            return Err(self.unexpected("HASH, RING, RANGE, LIST, REFERENCE or NONE"));
        }
        let columns = if matches!(keyword, Some("reference" | "none")) {
            Vec::new()
        } else {
            self.parse_ident_list("a column")?
        };
        let method = match keyword {
            Some("hash") if self.eat_keyword("using") => {
                ShardMethod::VendorHash(self.parse_ident("a hash function")?)
            }
            Some("hash") => ShardMethod::Hash,
            Some("ring") => ShardMethod::Ring,
            Some("range") if columns.len() == 1 => {
                self.expect_keyword("at")?;
                let split_points = self.parse_value_list()?;
                ShardMethod::Range(split_points.into_iter().map(|point| vec![point]).collect())
            }
            Some("range") => ShardMethod::Range(self.parse_value_lists("at")?),
            Some("list") => ShardMethod::List(self.parse_value_lists("in")?),
            Some("none") => ShardMethod::Unsharded,
            Some("reference") => ShardMethod::Reference,
            // Without a method, the table must adopt that of another.
            _ => {
                if !self.eat_keyword("colocate") {
                    return Err(self
                        .unexpected("COLOCATE WITH, or a method such as HASH before the columns"));
                }
                self.expect_keyword("with")?;
                ShardMethod::ColocateWith(self.parse_table_name()?)
            }
        };
        Ok(ShardBy { span: start.through(self.prev_span()), columns, method, subpartition: None })
    }

    /// Parses `keyword ((…), (…))`.
    fn parse_value_lists(&mut self, keyword: &str) -> SqlResult<Vec<Vec<Expr>>> {
        self.expect_keyword(keyword)?;
        self.expect_symbol("(")?;
        let lists = self.parse_comma_separated(Self::parse_value_list)?;
        self.expect_symbol(")")?;
        Ok(lists)
    }

    /// Parses `(a, b, …)`, where each item is an expression.
    pub(crate) fn parse_value_list(&mut self) -> SqlResult<Vec<Expr>> {
        self.expect_symbol("(")?;
        let values = self.parse_comma_separated(Self::parse_expr)?;
        self.expect_symbol(")")?;
        Ok(values)
    }

    pub(crate) fn parse_drop(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("drop")?;
        self.refuse_other_objects("DROP")?;
        let kind = self.eat_any_keyword(&["table", "view", "index", "sequence", "changefeed"]);
        let kind =
            kind.ok_or_else(|| self.unexpected("TABLE, VIEW, INDEX, SEQUENCE or CHANGEFEED"))?;
        if kind == "index" {
            self.eat_keyword("concurrently");
        }
        let if_exists = self.eat_keywords(&["if", "exists"]);
        let names = self.parse_comma_separated(Self::parse_table_name)?;
        Ok(Statement::Drop(DropStatement {
            kind,
            names,
            options: DropOptions { if_exists, cascade: self.parse_cascade() },
        }))
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn modifiers_must_suit_the_object() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        for sql in [
            "CREATE OR REPLACE TEMP VIEW v AS SELECT 1",
            "CREATE UNIQUE INDEX i ON t (a)",
            "CREATE TEMP SEQUENCE s",
            "DROP INDEX CONCURRENTLY i",
        ] {
            assert_eq!(error_state(sql), None, "{sql}");
        }
        for sql in [
            "CREATE OR REPLACE TABLE t (a int)",
            "CREATE OR REPLACE INDEX i ON t (a)",
            "CREATE TEMP INDEX i ON t (a)",
            "CREATE UNIQUE SEQUENCE s",
            "DROP TABLE CONCURRENTLY t",
        ] {
            assert_eq!(error_state(sql), Some(SqlState::SyntaxError), "{sql}");
        }
        assert_eq!(
            error_state("CREATE OR REPLACE FUNCTION f"),
            Some(SqlState::FeatureNotSupported)
        );
    }

    #[test]
    fn if_can_be_a_name() {
        assert!(parse("CREATE TABLE if (a int)", Dialect::Postgres).is_ok());
        assert!(parse("ALTER TABLE t ADD COLUMN if int", Dialect::Postgres).is_ok());
    }
}
