//! CREATE, ALTER and DROP.

use super::Parser;
use super::ast::Name;
use super::statement::{
    Alteration, ColumnSpec, CreateIndex, CreateTable, CreateView, Drop, Dropped, ForeignKey,
    IndexScope, Orphan, ShardBy, ShardHow, Statement,
};
use crate::problem::{Outcome, Problem};
use crate::value::Type;
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

impl Parser<'_> {
    pub(super) fn create(&mut self) -> Outcome<Statement> {
        self.needs("create")?;
        let replace = self.takes_all(&["or", "replace"]);
        if !self.takes("temp") {
            self.takes("temporary");
        }
        if self.takes("view") {
            return self.create_view(replace);
        }
        if self.takes("table") {
            return self.create_table();
        }
        let unique = self.takes("unique");
        if self.takes("index") {
            return self.create_index(unique);
        }
        let what = ["trigger", "function", "sequence", "schema", "type", "extension"];
        if let Some(what) = what.into_iter().find(|it| self.is(it)) {
            let message = format!("there is no CREATE {} yet", what.to_uppercase());
            return Err(Problem::at(self.peek().span, message));
        }
        Err(self.unexpected("TABLE, VIEW or INDEX"))
    }

    fn unless_exists(&mut self) -> Outcome<bool> {
        if !self.takes("if") {
            return Ok(false);
        }
        self.needs("not")?;
        self.needs("exists")?;
        Ok(true)
    }

    fn create_view(&mut self, replace: bool) -> Outcome<Statement> {
        let unless_exists = self.unless_exists()?;
        let name = self.name("the view")?;
        let columns = if self.is_sign("(") { self.names("a column")? } else { Vec::new() };
        self.needs("as")?;
        let query = self.query()?;
        Ok(Statement::CreateView(CreateView { name, unless_exists, replace, columns, query }))
    }

    fn create_index(&mut self, unique: bool) -> Outcome<Statement> {
        let unless_exists = self.unless_exists()?;
        let name = self.takes_name();
        self.needs("on")?;
        let table = self.table()?;
        if self.takes("using") && !self.takes("hash") {
            self.needs("btree")?;
        }
        self.needs_sign("(")?;
        let columns = self.listed(|parser| {
            let column = parser.name("a column")?;
            // The direction is ignored: indexes can be scanned both ways.
            if !parser.takes("desc") {
                parser.takes("asc");
            }
            Ok(column)
        })?;
        self.needs_sign(")")?;
        let name = name.unwrap_or_else(|| {
            let parts: Vec<&str> = columns.iter().map(|it| it.text.as_str()).collect();
            Name { text: format!("{}_{}_idx", table.text, parts.join("_")), span: table.span }
        });
        let mut included = Vec::new();
        if self.takes("include") {
            self.needs_sign("(")?;
            included = self.listed(|parser| parser.name("a column"))?;
            self.needs_sign(")")?;
        }
        let filter = if self.takes("where") { Some(self.expression()?) } else { None };
        let scope = if self.takes("global") {
            if self.takes("async") { IndexScope::Async } else { IndexScope::Global }
        } else {
            self.takes("local");
            IndexScope::Local
        };
        Ok(Statement::CreateIndex(CreateIndex {
            name,
            unless_exists,
            unique,
            scope,
            table,
            columns,
            included,
            filter,
        }))
    }

    fn create_table(&mut self) -> Outcome<Statement> {
        let unless_exists = self.unless_exists()?;
        let name = self.table()?;
        let mut table = CreateTable { unless_exists, ..CreateTable::named(name) };
        if self.takes_sign("(") {
            self.listed(|parser| parser.table_part(&mut table))?;
            self.needs_sign(")")?;
        }
        if self.dialect.is_sqlite() {
            self.takes_all(&["without", "rowid"]);
        }
        // Storage parameters such as `fillfactor` are ignored.
        if !self.dialect.is_sqlite() && self.takes("with") {
            self.needs_sign("(")?;
            self.listed(|parser| {
                parser.name("a setting")?;
                parser.needs_sign("=")?;
                parser.expression()
            })?;
            self.needs_sign(")")?;
        }
        if self.is("shard") {
            table.sharding = Some(self.shard_by()?);
        }
        if self.takes("as") {
            table.query = Some(Box::new(self.query()?));
        }
        if table.columns.is_empty() && table.query.is_none() {
            return Err(self.unexpected("the columns of the table in parentheses"));
        }
        Ok(Statement::CreateTable(table))
    }

    /// Parses a column definition or a table constraint.
    fn table_part(&mut self, table: &mut CreateTable) -> Outcome<()> {
        if self.takes("constraint") {
            self.name("the constraint")?;
        }
        if self.takes_all(&["primary", "key"]) {
            let columns = self.names("a column")?;
            table.keys.push((columns, true));
        } else if self.takes("unique") {
            let columns = self.names("a column")?;
            table.keys.push((columns, false));
        } else if self.takes("check") {
            table.checks.push(self.check()?);
        } else if self.takes_all(&["foreign", "key"]) {
            let columns = self.names("a column")?;
            self.needs("references")?;
            table.foreign.push(self.references(columns)?);
        } else {
            self.column(table)?;
        }
        Ok(())
    }

    fn references(&mut self, columns: Vec<Name>) -> Outcome<ForeignKey> {
        let table = self.table()?;
        let targets = if self.is_sign("(") { self.names("a column")? } else { Vec::new() };
        let (mut on_delete, mut on_update) = (Orphan::Refuse, Orphan::Refuse);
        loop {
            if self.takes_all(&["on", "delete"]) {
                on_delete = self.orphan()?;
            } else if self.takes_all(&["on", "update"]) {
                on_update = self.orphan()?;
            } else if !self.takes_all(&["not", "deferrable"]) {
                return Ok(ForeignKey { columns, table, targets, on_delete, on_update });
            }
        }
    }

    fn orphan(&mut self) -> Outcome<Orphan> {
        if self.takes("cascade") {
            Ok(Orphan::Cascade)
        } else if self.takes_all(&["set", "null"]) {
            Ok(Orphan::Null)
        } else if self.takes_all(&["no", "action"]) || self.takes("restrict") {
            Ok(Orphan::Refuse)
        } else {
            Err(self.unexpected("NO ACTION, CASCADE or SET NULL"))
        }
    }

    fn check(&mut self) -> Outcome<super::ast::Expr> {
        self.needs_sign("(")?;
        let check = self.expression()?;
        self.needs_sign(")")?;
        Ok(check)
    }

    fn column(&mut self, table: &mut CreateTable) -> Outcome<()> {
        let name = self.name("a column")?;
        let is_integer = if self.dialect.is_sqlite() {
            self.is("integer")
        } else {
            self.is("serial") || self.is("bigserial")
        };
        let counts = is_integer && !self.dialect.is_sqlite();
        let ends = self.is_sign(",") || self.is_sign(")") || Self::is_reserved(self.word());
        let kind = if self.dialect.is_sqlite() && ends { Type::Any } else { self.kind()? };
        let mut column =
            ColumnSpec { name, kind, is_integer, counts, required: false, default: None };
        loop {
            let own = || vec![column.name.clone()];
            if self.takes("constraint") {
                self.name("the constraint")?;
            } else if self.takes_all(&["primary", "key"]) {
                table.keys.push((own(), true));
                if !self.takes("desc") {
                    self.takes("asc");
                }
                if self.dialect.is_sqlite() {
                    self.takes("autoincrement");
                }
            } else if self.takes("unique") {
                table.keys.push((own(), false));
            } else if self.takes_all(&["not", "null"]) {
                column.required = true;
            } else if self.takes("null") {
                column.required = false;
            } else if self.takes_all(&["generated", "always", "as", "identity"])
                || self.takes_all(&["generated", "by", "default", "as", "identity"])
            {
                column.counts = true;
            } else if self.takes("default") {
                if self.takes("gen_random_uuid") || self.takes("uuid_generate_v4") {
                    self.needs_sign("(")?;
                    self.needs_sign(")")?;
                    column.counts = true;
                } else {
                    column.default = Some(self.signed_operand()?);
                }
            } else if self.takes("check") {
                table.checks.push(self.check()?);
            } else if self.takes("references") {
                table.foreign.push(self.references(own())?);
            } else {
                break;
            }
        }
        table.columns.push(column);
        Ok(())
    }

    /// Parses `SHARD BY … [SUBPARTITION BY … SUBPARTITIONS n]`.
    fn shard_by(&mut self) -> Outcome<ShardBy> {
        let mut by = self.shard_level()?;
        if self.is("subpartition") {
            let inner = self.shard_level()?;
            self.needs("subpartitions")?;
            by.sub = Some(Box::new((inner, self.primary()?)));
        }
        Ok(by)
    }

    /// Parses SHARD BY or SUBPARTITION BY and one of: `HASH (a, b)`, `HASH (c) USING citus`, `RING
    /// (c)`, `RANGE (c) AT (10, 20)`, `RANGE (a, b) AT ((1, 5), (2))`, `LIST (c) IN (('a', 'b'),
    /// ('c'))`, `(c) COLOCATE WITH t`, `REFERENCE`.
    fn shard_level(&mut self) -> Outcome<ShardBy> {
        let from = self.peek().span;
        self.at += 1;
        self.needs("by")?;
        let word =
            ["reference", "hash", "ring", "range", "list"].into_iter().find(|it| self.takes(it));
        if word.is_none() && !self.is_sign("(") {
            return Err(self.unexpected("HASH, RING, RANGE, LIST or REFERENCE"));
        }
        let columns = if word == Some("reference") { Vec::new() } else { self.names("a column")? };
        let how = match word {
            Some("hash") if self.takes("using") => ShardHow::Product(self.name("a product")?),
            Some("hash") => ShardHow::Hash,
            Some("ring") => ShardHow::Ring,
            Some("range") if columns.len() == 1 => {
                self.needs("at")?;
                ShardHow::Range(self.values()?.into_iter().map(|it| vec![it]).collect())
            }
            Some("range") => ShardHow::Range(self.lists("at")?),
            Some("list") => ShardHow::List(self.lists("in")?),
            Some(_) => ShardHow::Reference,
            None => {
                self.needs("colocate")?;
                self.needs("with")?;
                ShardHow::With(self.table()?)
            }
        };
        Ok(ShardBy { span: from.upto(self.last()), columns, how, sub: None })
    }

    /// Parses `keyword ((…), (…))`.
    fn lists(&mut self, word: &str) -> Outcome<Vec<Vec<super::ast::Expr>>> {
        self.needs(word)?;
        self.needs_sign("(")?;
        let lists = self.listed(Self::values)?;
        self.needs_sign(")")?;
        Ok(lists)
    }

    fn values(&mut self) -> Outcome<Vec<super::ast::Expr>> {
        self.needs_sign("(")?;
        let values = self.listed(Self::expression)?;
        self.needs_sign(")")?;
        Ok(values)
    }

    pub(super) fn alter(&mut self) -> Outcome<Statement> {
        self.needs("alter")?;
        self.needs("table")?;
        let name = self.table()?;
        let alteration = if self.takes("add") {
            self.takes("column");
            let mut part = CreateTable::named(name.clone());
            self.table_part(&mut part)?;
            Alteration::Add(part.into())
        } else if self.takes("drop") {
            self.takes("column");
            Alteration::Drop(self.name("a column")?)
        } else if self.is("shard") {
            Alteration::Shard(self.shard_by()?)
        } else {
            return Err(self.unexpected("ADD, DROP COLUMN or SHARD BY"));
        };
        Ok(Statement::Alter(name, alteration))
    }

    pub(super) fn drop(&mut self) -> Outcome<Statement> {
        self.needs("drop")?;
        let what = if self.takes("table") {
            Dropped::Table
        } else if self.takes("view") {
            Dropped::View
        } else if self.takes("index") {
            Dropped::Index
        } else {
            return Err(self.unexpected("TABLE, VIEW or INDEX"));
        };
        let if_exists = self.takes_all(&["if", "exists"]);
        let name = self.table()?;
        if !self.takes("cascade") {
            self.takes("restrict");
        }
        Ok(Statement::Drop(Drop { what, name, if_exists }))
    }
}
