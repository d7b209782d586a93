//! Parses ALTER TABLE, and the forms that it shares with ALTER INDEX, VIEW and SEQUENCE.
//!
//! Actions that change only ownership or physical storage are accepted and become `NoOp`, so that
//! existing scripts run. The roles, indexes and columns that they name are not looked up. The
//! crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::schema::{
    AlterTable, AlterTableAction as Action, ColumnAction, DropOptions, SequenceOptions,
};
use crate::statement::{CreateTable, Statement};
use alloc::format;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

const UNSUPPORTED_ACTIONS: [&str; 14] = [
    "all in tablespace",
    "alter constraint",
    "depends on",
    "disable",
    "enable",
    "force row level security",
    "inherit",
    "no force",
    "no inherit",
    "not of",
    "of",
    "set access method",
    "set schema",
    "set tablespace",
];

/// Whether `action` may follow `ALTER kind`. For example, a view has no DROP COLUMN.
fn applies_to(action: &Action, kind: &str) -> bool {
    match action {
        Action::Rename(_) | Action::NoOp => true,
        Action::RenameColumn(..) | Action::AlterColumn(_, ColumnAction::SetDefault(_)) => {
            matches!(kind, "table" | "view")
        }
        _ => kind == "table",
    }
}

impl Parser<'_> {
    pub(crate) fn parse_alter_table(&mut self) -> SqlResult<Statement> {
        self.expect_keyword("alter")?;
        self.refuse_other_objects("ALTER")?;
        let kind = self.eat_any_keyword(&["index", "view", "sequence"]).unwrap_or("table");
        if kind == "table" {
            self.expect_keyword("table")?;
        }
        let if_exists = self.eat_keywords(&["if", "exists"]);
        let is_only = self.eat_keyword("only");
        let name = self.parse_table_name()?;
        if kind == "sequence" && !self.at_any_keyword(&["rename", "owner", "set"]) {
            return self
                .parse_sequence_definition(name, /* is_new */ false, if_exists)
                .map(Statement::DefineSequence);
        }
        if kind == "table" && self.at_table_resharding() {
            // Resharding reports a missing table even with IF EXISTS.
            return self.parse_table_resharding(name).map(Statement::Reshard);
        }
        let actions = self.parse_comma_separated(|parser| {
            // The index of a partitioned table already covers all partitions.
            if kind == "index" && parser.eat_keywords(&["attach", "partition"]) {
                parser.parse_table_name()?;
                return Ok(Action::NoOp);
            }
            let start = parser.peek().span;
            let action = parser.parse_alter_action(&name)?;
            if !applies_to(&action, kind) {
                let message =
                    format!("this action cannot be used in ALTER {}", kind.to_uppercase());
                return Err(SqlError::at(SqlState::WrongObjectType, start, message));
            }
            Ok(action)
        })?;
        Ok(Statement::AlterTable(AlterTable { kind, name, if_exists, is_only, actions }))
    }

    fn parse_alter_action(&mut self, table: &Ident) -> SqlResult<Action> {
        self.refuse_clauses("ALTER TABLE", &UNSUPPORTED_ACTIONS)?;
        if let Some(action) = self.parse_partition_action()? {
            Ok(action)
        } else if self.eat_any_keyword(&["add", "reserve"]).is_some() {
            // RESERVE is an older spelling of ADD, which saved links may still use.
            self.parse_add_element(table)
        } else if self.eat_keywords(&["drop", "constraint"]) {
            self.parse_drop_element("a constraint", Action::DropConstraint)
        } else if self.eat_any_phrase(&["drop column", "drop"]) {
            self.parse_drop_element("a column", Action::DropColumn)
        } else if self.eat_any_phrase(&["alter column", "alter"]) {
            self.parse_alter_column()
        } else if self.eat_keywords(&["validate", "constraint"]) {
            self.parse_ident("a constraint").map(Action::ValidateConstraint)
        } else if self.eat_keywords(&["rename", "to"]) {
            self.parse_ident("a relation").map(Action::Rename)
        } else if self.eat_keywords(&["rename", "constraint"]) {
            self.parse_rename("a constraint", Action::RenameConstraint)
        } else if self.eat_any_phrase(&["rename column", "rename"]) {
            self.parse_rename("a column", Action::RenameColumn)
        } else {
            self.skip_storage_action()?;
            Ok(Action::NoOp)
        }
    }

    /// Skips an action that no query can observe, such as OWNER TO or SET STATISTICS.
    fn skip_storage_action(&mut self) -> SqlResult<()> {
        if self.eat_any_phrase(&[
            "set logged",
            "set unlogged",
            "set without cluster",
            "set without oids",
            "replica identity default",
            "replica identity full",
            "replica identity nothing",
        ]) {
            Ok(())
        } else if self.eat_any_phrase(&[
            "owner to",
            "cluster on",
            "replica identity using index",
            "set storage",
            "set compression",
        ]) {
            self.parse_ident("an object")?;
            Ok(())
        } else if self.eat_keywords(&["set", "statistics"]) {
            self.parse_signed_integer()?;
            Ok(())
        } else if self.eat_any_phrase(&["set", "reset"]) {
            self.skip_options()
        } else {
            Err(self.unexpected("ADD, ALTER, DROP, RENAME, SHARD BY, SPLIT AT or ISOLATE TENANT"))
        }
    }

    /// Parses the column or constraint after ADD.
    fn parse_add_element(&mut self, table: &Ident) -> SqlResult<Action> {
        self.eat_keyword("column");
        let if_not_exists = self.parse_if_not_exists()?;
        let mut element = CreateTable { if_not_exists, ..CreateTable::named(table.clone()) };
        self.refuse_clauses("ADD", &["like"])?;
        self.parse_table_element(&mut element)?;
        Ok(Action::Add(element.into()))
    }

    fn parse_drop_element(
        &mut self,
        description: &str,
        action: fn(Ident, DropOptions) -> Action,
    ) -> SqlResult<Action> {
        let if_exists = self.eat_keywords(&["if", "exists"]);
        Ok(action(
            self.parse_ident(description)?,
            DropOptions { if_exists, cascade: self.parse_cascade() },
        ))
    }

    fn parse_rename(
        &mut self,
        description: &str,
        action: fn(Ident, Ident) -> Action,
    ) -> SqlResult<Action> {
        let old = self.parse_ident(description)?;
        self.expect_keyword("to")?;
        Ok(action(old, self.parse_ident(description)?))
    }

    fn parse_alter_column(&mut self) -> SqlResult<Action> {
        let column = self.parse_ident("a column")?;
        self.refuse_clauses("ALTER COLUMN", &["drop expression"])?;
        let action = if self.eat_keywords(&["set", "not", "null"]) {
            ColumnAction::SetNotNull(true)
        } else if self.eat_keywords(&["drop", "not", "null"]) {
            ColumnAction::SetNotNull(false)
        } else if self.eat_keywords(&["drop", "default"]) {
            ColumnAction::SetDefault(None)
        } else if self.eat_any_phrase(&["set default", "add generated"]) {
            // Step back, because the clause begins with DEFAULT or GENERATED, as in CREATE TABLE.
            self.pos -= 1;
            ColumnAction::SetDefault(Some(self.parse_column_default()?))
        } else if self.eat_keywords(&["drop", "identity"]) {
            ColumnAction::DropIdentity { if_exists: self.eat_keywords(&["if", "exists"]) }
        } else if self.eat_any_phrase(&["type", "set data type"]) {
            let data_type = self.parse_data_type()?;
            self.skip_bytewise_collation()?;
            let using = if self.eat_keyword("using") { Some(self.parse_expr()?) } else { None };
            ColumnAction::SetType(data_type, using)
        } else if self.peek_nth(1).kind == TokenKind::Symbol("(")
            || self.is_any_keyword_at(1, &["statistics", "storage", "compression"])
        {
            // `SET (…)`, `RESET (…)`, SET STATISTICS and the like.
            self.skip_storage_action()?;
            return Ok(Action::NoOp);
        } else {
            self.parse_alter_identity()?
        };
        Ok(Action::AlterColumn(column, action))
    }

    /// Parses any number of `SET GENERATED …`, `SET sequence_option` and `RESTART`.
    fn parse_alter_identity(&mut self) -> SqlResult<ColumnAction> {
        let mut identity = None;
        let mut options = SequenceOptions::default();
        loop {
            if self.eat_keyword("set") && self.at_keyword("generated") {
                identity = Some(self.parse_identity_kind()?);
            } else if !self.parse_sequence_option(&mut options)? {
                return Err(self.unexpected("TYPE, DEFAULT, NOT NULL or a sequence option"));
            }
            if !self.at_keyword("set") && !self.at_keyword("restart") {
                return Ok(ColumnAction::AlterIdentity(identity, options.into()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use shardlab_sql_value::{Dialect, SqlState};

    #[test]
    fn actions_must_suit_the_kind_of_relation() {
        let error_state = |sql| parse(sql, Dialect::Postgres).err().map(|error| error.state);
        assert_eq!(error_state("ALTER TABLE t DROP COLUMN a"), None);
        assert_eq!(error_state("ALTER INDEX i RENAME TO j"), None);
        assert_eq!(error_state("ALTER VIEW t DROP COLUMN a"), Some(SqlState::WrongObjectType));
        assert_eq!(error_state("ALTER INDEX t ADD COLUMN a int"), Some(SqlState::WrongObjectType));
        assert_eq!(error_state("ALTER VIEW t SHARD BY HASH (a)"), Some(SqlState::SyntaxError));
    }

    #[test]
    fn resharding_accepts_if_exists() {
        let result = parse("ALTER TABLE IF EXISTS t SHARD BY HASH (a)", Dialect::Postgres);
        assert!(result.is_ok());
    }
}
