//! CREATE, ALTER and DROP.

use super::Parser;
use super::ast::Ident;
use super::statement::{
    AlterTableAction, ColumnDef, CreateIndex, CreateTable, CreateView, DropStatement, ForeignKey,
    IndexScope, ObjectType, ReferentialAction, ShardBy, ShardMethod, Statement,
};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::value::Type;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

// Values of the flag that accompanies each column list in `CreateTable::unique_constraints`.
const PRIMARY_KEY: bool = true;
const UNIQUE_KEY: bool = false;

impl Parser<'_> {
    pub(super) fn parse_create(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("create")?;
        let or_replace = self.eat_keywords(&["or", "replace"]);
        // TEMP and TEMPORARY are accepted and ignored.
        if !self.eat_keyword("temp") {
            self.eat_keyword("temporary");
        }
        if self.eat_keyword("view") {
            return self.parse_create_view(or_replace);
        }
        if self.eat_keyword("table") {
            return self.parse_create_table();
        }
        let unique = self.eat_keyword("unique");
        if self.eat_keyword("index") {
            return self.parse_create_index(unique);
        }
        let unsupported = ["trigger", "function", "sequence", "schema", "type", "extension"];
        if let Some(object_type) = unsupported.into_iter().find(|it| self.at_keyword(it)) {
            let message = format!("CREATE {} is not supported", object_type.to_uppercase());
            return Err(SqlError::at(SqlState::FeatureNotSupported, self.peek().span, message));
        }
        Err(self.unexpected("TABLE, VIEW or INDEX"))
    }

    fn parse_if_not_exists(&mut self) -> SqlResult<bool> {
        if !self.eat_keyword("if") {
            return Ok(false);
        }
        self.expect_keyword("not")?;
        self.expect_keyword("exists")?;
        Ok(true)
    }

    fn parse_create_view(&mut self, or_replace: bool) -> SqlResult<Statement> {
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.parse_ident("the view")?;
        let column_aliases =
            if self.at_symbol("(") { self.parse_ident_list("a column")? } else { Vec::new() };
        self.expect_keyword("as")?;
        let query = self.parse_query()?;
        Ok(Statement::CreateView(CreateView {
            name,
            if_not_exists,
            or_replace,
            column_aliases,
            query,
        }))
    }

    fn parse_create_index(&mut self, unique: bool) -> SqlResult<Statement> {
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.eat_ident();
        self.expect_keyword("on")?;
        let table = self.parse_table_name()?;
        if self.eat_keyword("using") && !self.eat_keyword("hash") {
            self.expect_keyword("btree")?;
        }
        self.expect_symbol("(")?;
        let columns = self.parse_comma_separated(|parser| {
            let column = parser.parse_ident("a column")?;
            // The direction is ignored: indexes can be scanned both ways.
            if !parser.eat_keyword("desc") {
                parser.eat_keyword("asc");
            }
            Ok(column)
        })?;
        self.expect_symbol(")")?;
        let name = name.unwrap_or_else(|| {
            let parts: Vec<&str> = columns.iter().map(|it| it.text.as_str()).collect();
            Ident { text: format!("{}_{}_idx", table.text, parts.join("_")), span: table.span }
        });
        let mut included = Vec::new();
        if self.eat_keyword("include") {
            self.expect_symbol("(")?;
            included = self.parse_comma_separated(|parser| parser.parse_ident("a column"))?;
            self.expect_symbol(")")?;
        }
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
            columns,
            included,
            filter,
        }))
    }

    fn parse_create_table(&mut self) -> SqlResult<Statement> {
        let if_not_exists = self.parse_if_not_exists()?;
        let name = self.parse_table_name()?;
        let mut table = CreateTable { if_not_exists, ..CreateTable::named(name) };
        if self.eat_symbol("(") {
            self.parse_comma_separated(|parser| parser.parse_table_element(&mut table))?;
            self.expect_symbol(")")?;
        }
        if self.dialect.is_sqlite() {
            self.eat_keywords(&["without", "rowid"]);
        }
        // Storage parameters such as `fillfactor` are ignored.
        if !self.dialect.is_sqlite() && self.eat_keyword("with") {
            self.expect_symbol("(")?;
            self.parse_comma_separated(|parser| {
                parser.parse_ident("a storage parameter")?;
                parser.expect_symbol("=")?;
                parser.parse_expr()
            })?;
            self.expect_symbol(")")?;
        }
        if self.at_keyword("shard") {
            table.sharding = Some(self.parse_shard_by()?);
        }
        table.partition_by = self.parse_partition_by()?;
        if self.eat_keyword("as") {
            table.query = Some(Box::new(self.parse_query()?));
        }
        if table.columns.is_empty() && table.query.is_none() {
            return Err(self.unexpected("a parenthesized column list"));
        }
        Ok(Statement::CreateTable(table))
    }

    /// Parses a column definition or a table constraint.
    fn parse_table_element(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        if self.eat_keyword("constraint") {
            self.parse_ident("the constraint")?;
        }
        if self.eat_keywords(&["primary", "key"]) {
            let columns = self.parse_ident_list("a column")?;
            table.unique_constraints.push((columns, PRIMARY_KEY));
        } else if self.eat_keyword("unique") {
            let columns = self.parse_ident_list("a column")?;
            table.unique_constraints.push((columns, UNIQUE_KEY));
        } else if self.eat_keyword("check") {
            table.checks.push(self.parse_check()?);
        } else if self.eat_keywords(&["foreign", "key"]) {
            let columns = self.parse_ident_list("a column")?;
            self.expect_keyword("references")?;
            table.foreign_keys.push(self.parse_references(columns)?);
        } else {
            self.parse_column_def(table)?;
        }
        Ok(())
    }

    fn parse_references(&mut self, columns: Vec<Ident>) -> SqlResult<ForeignKey> {
        let referenced_table = self.parse_table_name()?;
        let referenced_columns =
            if self.at_symbol("(") { self.parse_ident_list("a column")? } else { Vec::new() };
        let (mut on_delete, mut on_update) =
            (ReferentialAction::Restrict, ReferentialAction::Restrict);
        loop {
            if self.eat_keywords(&["on", "delete"]) {
                on_delete = self.parse_referential_action()?;
            } else if self.eat_keywords(&["on", "update"]) {
                on_update = self.parse_referential_action()?;
            } else if !self.eat_keywords(&["not", "deferrable"]) {
                return Ok(ForeignKey {
                    columns,
                    referenced_table,
                    referenced_columns,
                    on_delete,
                    on_update,
                });
            }
        }
    }

    fn parse_referential_action(&mut self) -> SqlResult<ReferentialAction> {
        if self.eat_keyword("cascade") {
            Ok(ReferentialAction::Cascade)
        } else if self.eat_keywords(&["set", "null"]) {
            Ok(ReferentialAction::SetNull)
        } else if self.eat_keywords(&["no", "action"]) || self.eat_keyword("restrict") {
            Ok(ReferentialAction::Restrict)
        } else {
            Err(self.unexpected("NO ACTION, CASCADE or SET NULL"))
        }
    }

    fn parse_check(&mut self) -> SqlResult<super::ast::Expr> {
        self.expect_symbol("(")?;
        let check = self.parse_expr()?;
        self.expect_symbol(")")?;
        Ok(check)
    }

    fn parse_column_def(&mut self, table: &mut CreateTable) -> SqlResult<()> {
        let name = self.parse_ident("a column")?;
        // As the primary key, a column of one of these types doubles as the internal row ID.
        let can_alias_rowid = if self.dialect.is_sqlite() {
            self.at_keyword("integer")
        } else {
            self.at_keyword("serial") || self.at_keyword("bigserial")
        };
        let is_identity = can_alias_rowid && !self.dialect.is_sqlite();
        let is_untyped =
            self.at_symbol(",") || self.at_symbol(")") || Self::is_reserved(self.peek_word());
        let data_type = if self.dialect.is_sqlite() && is_untyped {
            Type::Any.into()
        } else {
            self.parse_data_type()?
        };
        let mut column = ColumnDef {
            name,
            data_type,
            can_alias_rowid,
            is_identity,
            not_null: false,
            default: None,
        };
        loop {
            let key_columns = || vec![column.name.clone()];
            if self.eat_keyword("constraint") {
                self.parse_ident("the constraint")?;
            } else if self.eat_keywords(&["primary", "key"]) {
                table.unique_constraints.push((key_columns(), PRIMARY_KEY));
                if !self.eat_keyword("desc") {
                    self.eat_keyword("asc");
                }
                if self.dialect.is_sqlite() {
                    self.eat_keyword("autoincrement");
                }
            } else if self.eat_keyword("unique") {
                table.unique_constraints.push((key_columns(), UNIQUE_KEY));
            } else if self.eat_keywords(&["not", "null"]) {
                column.not_null = true;
            } else if self.eat_keyword("null") {
                column.not_null = false;
            } else if self.eat_keywords(&["generated", "always", "as", "identity"])
                || self.eat_keywords(&["generated", "by", "default", "as", "identity"])
            {
                column.is_identity = true;
            } else if self.eat_keyword("default") {
                if self.eat_keyword("gen_random_uuid") || self.eat_keyword("uuid_generate_v4") {
                    self.expect_symbol("(")?;
                    self.expect_symbol(")")?;
                    // A UUID default makes this an identity column, whose values the engine
                    // generates.
                    column.is_identity = true;
                } else {
                    column.default = Some(self.parse_unary()?);
                }
            } else if self.eat_keyword("check") {
                table.checks.push(self.parse_check()?);
            } else if self.eat_keyword("references") {
                table.foreign_keys.push(self.parse_references(key_columns())?);
            } else {
                break;
            }
        }
        table.columns.push(column);
        Ok(())
    }

    /// Parses `SHARD BY … [SUBPARTITION BY … SUBPARTITIONS n]`.
    pub(super) fn parse_shard_by(&mut self) -> SqlResult<ShardBy> {
        let mut clause = self.parse_shard_level()?;
        if self.at_keyword("subpartition") {
            let inner = self.parse_shard_level()?;
            self.expect_keyword("subpartitions")?;
            // The expression is the number of subpartitions.
            clause.subpartition = Some(Box::new((inner, self.parse_primary()?)));
        }
        Ok(clause)
    }

    /// Parses SHARD BY or SUBPARTITION BY and one of: `HASH (a, b)`, `HASH (c) USING citus`, `RING
    /// (c)`, `RANGE (c) AT (10, 20)`, `RANGE (a, b) AT ((1, 5), (2))`, `LIST (c) IN (('a', 'b'),
    /// ('c'))`, `(c) COLOCATE WITH t`, `REFERENCE`.
    ///
    /// USING emulates another database's hash function, RING is consistent hashing, AT lists split
    /// points, COLOCATE places rows as table `t` does, and REFERENCE copies the table to every
    /// shard.
    fn parse_shard_level(&mut self) -> SqlResult<ShardBy> {
        let start = self.peek().span;
        self.pos += 1; // The caller has checked that this token is SHARD or SUBPARTITION.
        self.expect_keyword("by")?;
        let keyword = ["reference", "hash", "ring", "range", "list"]
            .into_iter()
            .find(|it| self.eat_keyword(it));
        if keyword.is_none() && !self.at_symbol("(") {
            return Err(self.unexpected("HASH, RING, RANGE, LIST or REFERENCE"));
        }
        let columns = if keyword == Some("reference") {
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
                ShardMethod::Range(
                    self.parse_value_list()?.into_iter().map(|it| vec![it]).collect(),
                )
            }
            Some("range") => ShardMethod::Range(self.parse_value_lists("at")?),
            Some("list") => ShardMethod::List(self.parse_value_lists("in")?),
            Some(_) => ShardMethod::Reference,
            None => {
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
    fn parse_value_lists(&mut self, keyword: &str) -> SqlResult<Vec<Vec<super::ast::Expr>>> {
        self.expect_keyword(keyword)?;
        self.expect_symbol("(")?;
        let lists = self.parse_comma_separated(Self::parse_value_list)?;
        self.expect_symbol(")")?;
        Ok(lists)
    }

    fn parse_value_list(&mut self) -> SqlResult<Vec<super::ast::Expr>> {
        self.expect_symbol("(")?;
        let values = self.parse_comma_separated(Self::parse_expr)?;
        self.expect_symbol(")")?;
        Ok(values)
    }

    pub(super) fn parse_alter_table(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("alter")?;
        self.expect_keyword("table")?;
        let name = self.parse_table_name()?;
        if let Some(action) = self.parse_partition_action()? {
            return Ok(Statement::AlterTable(name, action));
        }
        let reserves = self.eat_keyword("reserve");
        let action = if reserves || self.eat_keyword("add") {
            self.eat_keyword("column");
            // The new column or constraint is parsed into an otherwise empty table definition.
            let mut element = CreateTable::named(name.clone());
            self.parse_table_element(&mut element)?;
            if reserves && element.plain_column().is_none() {
                let message = "RESERVE takes a column without a default or constraints";
                return Err(SqlError::at(SqlState::FeatureNotSupported, self.prev_span(), message));
            }
            if reserves {
                AlterTableAction::Reserve(element.into())
            } else {
                AlterTableAction::Add(element.into())
            }
        } else if self.eat_keyword("drop") {
            self.eat_keyword("column");
            AlterTableAction::DropColumn(self.parse_ident("a column")?)
        } else {
            return self.parse_table_resharding(name).map(Statement::Reshard);
        };
        Ok(Statement::AlterTable(name, action))
    }

    pub(super) fn parse_drop(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("drop")?;
        let object_type = if self.eat_keyword("table") {
            ObjectType::Table
        } else if self.eat_keyword("view") {
            ObjectType::View
        } else if self.eat_keyword("index") {
            ObjectType::Index
        } else if self.eat_keyword("changefeed") {
            ObjectType::Feed
        } else {
            return Err(self.unexpected("TABLE, VIEW, INDEX or CHANGEFEED"));
        };
        let if_exists = self.eat_keywords(&["if", "exists"]);
        let name = self.parse_table_name()?;
        if !self.eat_keyword("cascade") {
            self.eat_keyword("restrict");
        }
        Ok(Statement::Drop(DropStatement { object_type, name, if_exists }))
    }
}
