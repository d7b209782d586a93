//! Parses the statements that control transactions and savepoints, and locking clauses such as
//! FOR UPDATE. The crate's documentation explains the parser's conventions.

use crate::Parser;
use crate::ast::{LockStrength, LockWaitPolicy, LockingClause};
use crate::lexer::TokenKind;
use crate::statement::{IsolationLevel, TransactionControl, TransactionModes};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::SqlResult;

impl Parser<'_> {
    /// `keyword` is the next token, in lower case.
    pub(crate) fn parse_transaction_control(
        &mut self,
        keyword: &str,
    ) -> SqlResult<TransactionControl> {
        self.pos += 1;
        match keyword {
            "begin" => {
                self.skip_transaction_keyword();
                Ok(TransactionControl::Begin(self.parse_transaction_modes()?))
            }
            "start" => {
                self.expect_keyword("transaction")?;
                Ok(TransactionControl::Begin(self.parse_transaction_modes()?))
            }
            "set" => {
                self.expect_keyword("transaction")?;
                Ok(TransactionControl::Set(self.parse_transaction_modes()?))
            }
            "savepoint" => Ok(TransactionControl::Savepoint(self.parse_ident("a savepoint")?)),
            "release" => {
                self.eat_keyword("savepoint");
                Ok(TransactionControl::Release(self.parse_ident("a savepoint")?))
            }
            "prepare" => {
                self.expect_keyword("transaction")?;
                Ok(TransactionControl::Prepare(self.parse_gid()?))
            }
            "commit" | "rollback" if self.eat_keyword("prepared") => {
                Ok(TransactionControl::FinishPrepared {
                    gid: self.parse_gid()?,
                    commit: keyword == "commit",
                })
            }
            "commit" | "end" => {
                self.skip_transaction_keyword();
                Ok(TransactionControl::Commit)
            }
            // ROLLBACK, or its synonym ABORT.
            _ => {
                self.skip_transaction_keyword();
                if keyword == "rollback" && self.eat_keyword("to") {
                    self.eat_keyword("savepoint");
                    return Ok(TransactionControl::RollbackTo(self.parse_ident("a savepoint")?));
                }
                Ok(TransactionControl::Rollback)
            }
        }
    }

    /// Parses the global identifier of a prepared transaction.
    fn parse_gid(&mut self) -> SqlResult<String> {
        let TokenKind::StringLiteral(name) = &self.peek().kind else {
            return Err(self.unexpected("a transaction identifier in single quotes"));
        };
        let name = name.clone();
        self.pos += 1;
        Ok(name)
    }

    fn skip_transaction_keyword(&mut self) {
        if !self.eat_keyword("transaction") {
            self.eat_keyword("work");
        }
    }

    pub(crate) fn parse_transaction_modes(&mut self) -> SqlResult<TransactionModes> {
        let mut modes = TransactionModes::default();
        loop {
            if self.eat_keywords(&["isolation", "level"]) {
                modes.level = Some(self.parse_isolation_level()?);
            } else if self.eat_keywords(&["read", "only"]) {
                modes.read_only = Some(true);
            } else if self.eat_keywords(&["read", "write"]) {
                modes.read_only = Some(false);
            } else if self.eat_keyword("deferrable") {
                modes.deferrable = Some(true);
            } else if self.eat_keywords(&["not", "deferrable"]) {
                modes.deferrable = Some(false);
            } else {
                return Ok(modes);
            }
            self.eat_symbol(",");
        }
    }

    fn parse_isolation_level(&mut self) -> SqlResult<IsolationLevel> {
        if self.eat_keyword("serializable") {
            Ok(IsolationLevel::Serializable)
        } else if self.eat_keywords(&["repeatable", "read"]) {
            Ok(IsolationLevel::RepeatableRead)
        // READ UNCOMMITTED behaves as READ COMMITTED, as in PostgreSQL.
        } else if self.eat_keywords(&["read", "committed"])
            || self.eat_keywords(&["read", "uncommitted"])
        {
            Ok(IsolationLevel::ReadCommitted)
        } else {
            Err(self.unexpected("READ COMMITTED, REPEATABLE READ or SERIALIZABLE"))
        }
    }

    pub(crate) fn parse_locking_clause(&mut self) -> SqlResult<LockingClause> {
        let span = self.peek().span;
        self.expect_keyword("for")?;
        let strength = if self.eat_keyword("update") {
            LockStrength::Update
        } else if self.eat_keywords(&["no", "key", "update"]) {
            LockStrength::NoKeyUpdate
        } else if self.eat_keywords(&["key", "share"]) {
            LockStrength::KeyShare
        } else if self.eat_keyword("share") {
            LockStrength::Share
        } else {
            return Err(self.unexpected("UPDATE or SHARE"));
        };
        let tables = if self.eat_keyword("of") {
            self.parse_comma_separated(|parser| parser.parse_ident("a table"))?
        } else {
            Vec::new()
        };
        let wait_policy = if self.eat_keyword("nowait") {
            LockWaitPolicy::NoWait
        } else if self.eat_keywords(&["skip", "locked"]) {
            LockWaitPolicy::SkipLocked
        } else {
            LockWaitPolicy::Wait
        };
        Ok(LockingClause { span: span.through(self.prev_span()), strength, tables, wait_policy })
    }
}
