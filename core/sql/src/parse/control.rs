//! Transaction control statements and locking clauses.

use super::Parser;
use super::ast::{Busy, Locking, Strength};
use super::lexer::Kind;
use super::statement::{Control, Level, Modes};
use crate::problem::Outcome;
use alloc::string::String;
use alloc::vec::Vec;

impl Parser<'_> {
    /// `keyword` is the next token, in lower case.
    pub(super) fn control(&mut self, word: &str) -> Outcome<Control> {
        self.at += 1;
        match word {
            "begin" => {
                self.transaction();
                Ok(Control::Begin(self.modes()?))
            }
            "start" => {
                self.needs("transaction")?;
                Ok(Control::Begin(self.modes()?))
            }
            "set" => {
                self.needs("transaction")?;
                Ok(Control::Set(self.modes()?))
            }
            "savepoint" => Ok(Control::Mark(self.name("a savepoint")?)),
            "release" => {
                self.takes("savepoint");
                Ok(Control::Release(self.name("a savepoint")?))
            }
            "prepare" => {
                self.needs("transaction")?;
                Ok(Control::Prepare(self.identifier()?))
            }
            "commit" | "rollback" if self.takes("prepared") => {
                Ok(Control::Finish(self.identifier()?, word == "commit"))
            }
            "commit" | "end" => {
                self.transaction();
                Ok(Control::Commit)
            }
            _ => {
                self.transaction();
                if word == "rollback" && self.takes("to") {
                    self.takes("savepoint");
                    return Ok(Control::Back(self.name("a savepoint")?));
                }
                Ok(Control::Rollback)
            }
        }
    }

    /// Parses the global identifier of a prepared transaction.
    fn identifier(&mut self) -> Outcome<String> {
        let Kind::Text(name) = &self.peek().kind else {
            return Err(self.unexpected("a name in single quotes"));
        };
        let name = name.clone();
        self.at += 1;
        Ok(name)
    }

    fn transaction(&mut self) {
        if !self.takes("transaction") {
            self.takes("work");
        }
    }

    fn modes(&mut self) -> Outcome<Modes> {
        let mut modes = Modes::default();
        loop {
            if self.takes_all(&["isolation", "level"]) {
                modes.level = Some(self.level()?);
            } else if self.takes_all(&["read", "only"]) {
                modes.read_only = Some(true);
            } else if self.takes_all(&["read", "write"]) {
                modes.read_only = Some(false);
            } else if self.takes("deferrable") {
                modes.deferrable = Some(true);
            } else if self.takes_all(&["not", "deferrable"]) {
                modes.deferrable = Some(false);
            } else {
                return Ok(modes);
            }
            self.takes_sign(",");
        }
    }

    fn level(&mut self) -> Outcome<Level> {
        if self.takes("serializable") {
            Ok(Level::Serializable)
        } else if self.takes_all(&["repeatable", "read"]) {
            Ok(Level::RepeatableRead)
        // READ UNCOMMITTED behaves as READ COMMITTED, as in PostgreSQL.
        } else if self.takes_all(&["read", "committed"]) || self.takes_all(&["read", "uncommitted"])
        {
            Ok(Level::ReadCommitted)
        } else {
            Err(self.unexpected("READ COMMITTED or REPEATABLE READ"))
        }
    }

    pub(super) fn locking(&mut self) -> Outcome<Locking> {
        let span = self.peek().span;
        self.needs("for")?;
        let strength = if self.takes("update") {
            Strength::Update
        } else if self.takes_all(&["no", "key", "update"]) {
            Strength::NoKeyUpdate
        } else if self.takes_all(&["key", "share"]) {
            Strength::KeyShare
        } else if self.takes("share") {
            Strength::Share
        } else {
            return Err(self.unexpected("UPDATE or SHARE"));
        };
        let of = if self.takes("of") { self.listed(|it| it.name("a table"))? } else { Vec::new() };
        let busy = if self.takes("nowait") {
            Busy::Fail
        } else if self.takes_all(&["skip", "locked"]) {
            Busy::Skip
        } else {
            Busy::Wait
        };
        Ok(Locking { span: span.upto(self.last()), strength, of, busy })
    }
}
