//! Mirrors the server's state for one connection: its prepared statements and its portals.
//!
//! In the extended protocol, a statement's text arrives in Parse, its values in Bind, and the
//! command to run it in Execute. Parse creates a *prepared statement*, and Bind creates a *portal*,
//! which is a prepared statement together with its values. This module keeps both, to put a call
//! together when the server reports the result of Execute.
//!
//! A client can fetch a portal's rows with several Execute messages. The first one removes the
//! portal here, so the query counts once. Likewise, DECLARE counts as a call and FETCH does not.
//!
//! The tracker passes a request here only after the server has answered it.

use super::action::{Action, arguments, split_statements};
use super::event_log::{EventLog, held_bytes, ungrouped_call};
use super::fields::Fields;
use super::framer::{Message, OutOfStep};
use super::names::NameTable;
use super::outcome::Outcome;
use super::quotes::may_be_misread;
use crate::{Event, UnanalyzedReason};
use shardlab_server::grouping::{TransactionMode, Transactions};
use std::sync::Arc;

/// In Close and Describe, this marks the name of a statement and not of a portal.
const STATEMENT_KIND: u8 = b'S';

struct PreparedStatement {
    /// The text, for SQL's EXECUTE.
    sql: Result<String, UnanalyzedReason>,
    action: Arc<Action>,
    /// The types of the parameters, as far as the client or the server has named them.
    type_oids: Vec<u32>,
}

struct Portal {
    action: Arc<Action>,
    /// SQL literals.
    parameters: Vec<String>,
}

impl Portal {
    fn unanalyzed(reason: UnanalyzedReason) -> Self {
        Self { action: Arc::new(Action::Unanalyzed(reason)), parameters: Vec::new() }
    }
}

/// The tracker's copy of the server's state for one connection, with the events that it has caused.
pub(super) struct Session {
    statements: NameTable<PreparedStatement>,
    /// The portals that have not been executed yet.
    portals: NameTable<Portal>,
    /// The statements of the current Query that have no result yet.
    query: Result<std::vec::IntoIter<String>, UnanalyzedReason>,
    /// The setting `standard_conforming_strings`.
    has_standard_strings: bool,
    transactions: Transactions<EventLog>,
}

impl Session {
    pub(super) fn new(mode: TransactionMode) -> Self {
        Self {
            statements: NameTable::new(),
            portals: NameTable::new(),
            query: Ok(Vec::new().into_iter()),
            has_standard_strings: true,
            transactions: Transactions::new(mode, EventLog::default()),
        }
    }

    /// The events that have yet to be consumed.
    pub(super) fn events(&mut self) -> &mut Vec<Event> {
        &mut self.transactions.sink.events
    }

    /// Counts a statement as unanalyzed.
    pub(super) fn skip(&mut self, reason: UnanalyzedReason) {
        self.events().push(Event::Unanalyzed(reason));
    }

    pub(super) fn on_setting(&mut self, mut fields: Fields<'_>) {
        if fields.string() == Some(b"standard_conforming_strings") {
            self.has_standard_strings = fields.string() == Some(b"on");
        }
    }

    /// Adopts the server's own account of whether a block is open. This also ends the transaction
    /// of statements that ran outside a block, and the portals, which do not outlive a transaction.
    pub(super) fn on_ready(&mut self, is_in_block: bool) {
        if is_in_block {
            self.transactions.begin();
        } else {
            self.transactions.end(/* is_commit */ false);
            self.portals = NameTable::new();
        }
    }

    pub(super) fn on_parse(&mut self, parse: &Message) -> Result<(), OutOfStep> {
        let mut fields = Fields(&parse.body);
        let name = fields.string().ok_or(OutOfStep)?;
        // The text may end with a semicolon.
        let sql = self.read_sql(parse, &mut fields).map(|sql| match split_statements(sql) {
            Some(mut statements) if statements.len() == 1 => statements.remove(0),
            _ => sql.into(),
        });
        self.prepare(name, sql, fields.type_oids().unwrap_or_default());
        Ok(())
    }

    /// Notes the types that the server has inferred, without which binary values are unreadable.
    pub(super) fn on_describe(
        &mut self,
        describe: &Message,
        type_oids: Vec<u32>,
    ) -> Result<(), OutOfStep> {
        let mut fields = Fields(&describe.body);
        let _kind = fields.byte();
        if let Some(statement) = self.statements.get_mut(fields.string().ok_or(OutOfStep)?) {
            statement.type_oids = type_oids;
        }
        Ok(())
    }

    pub(super) fn on_bind(&mut self, bind: &Message) -> Result<(), OutOfStep> {
        let mut fields = Fields(&bind.body);
        let name = fields.string().ok_or(OutOfStep)?;
        let portal = match self.statements.get_mut(fields.string().ok_or(OutOfStep)?) {
            None => Portal::unanalyzed(UnanalyzedReason::UnknownPreparedStatement),
            Some(_) if bind.is_truncated => Portal::unanalyzed(UnanalyzedReason::TooLarge),
            Some(statement) => Portal {
                action: Arc::clone(&statement.action),
                parameters: fields.parameters(&statement.type_oids).ok_or(OutOfStep)?,
            },
        };
        // The portal may outlive its statement, and then keeps the template alive.
        let parameter_bytes = bind.body.len() + size_of_val(&portal.parameters[..]);
        let bytes = parameter_bytes + portal.action.call_bytes();
        if !self.portals.insert(name, portal, bytes) {
            self.skip(UnanalyzedReason::TooLarge);
        }
        Ok(())
    }

    pub(super) fn on_close(&mut self, close: &Message) -> Result<(), OutOfStep> {
        let mut fields = Fields(&close.body);
        let kind = fields.byte();
        let name = fields.string().ok_or(OutOfStep)?;
        if kind == Some(STATEMENT_KIND) {
            self.statements.remove(name);
        } else {
            self.portals.remove(name);
        }
        Ok(())
    }

    pub(super) fn on_execute(
        &mut self,
        execute: &Message,
        outcome: Outcome<'_>,
    ) -> Result<(), OutOfStep> {
        // A portal is missing if this message fetches further rows, or the rows of a cursor.
        match self.portals.remove(Fields(&execute.body).string().ok_or(OutOfStep)?) {
            Some(portal) => self.apply(&portal.action, &portal.parameters, outcome),
            None => self.apply(&Action::Ignore, &[], outcome),
        }
        Ok(())
    }

    /// Starts a Query, each of whose statements will have one result until one fails.
    pub(super) fn begin_query(&mut self, query: &Message) {
        self.query = self.read_sql(query, &mut Fields(&query.body)).and_then(|script| {
            split_statements(script).map(Vec::into_iter).ok_or(UnanalyzedReason::Unreadable)
        });
    }

    pub(super) fn on_query_result(&mut self, outcome: Outcome<'_>) {
        let action = match &mut self.query {
            // The server's limits do not bound the work of analyzing a text that it has refused.
            _ if matches!(outcome, Outcome::Rejected | Outcome::Ambiguous) => Action::Ignore,
            Ok(statements) => Action::of(&statements.next().unwrap_or_default()),
            Err(reason) => Action::Unanalyzed(*reason),
        };
        self.apply(&action, &[], outcome);
    }

    /// Reads the text of Query or Parse, unless the scanner might mistake a value for a name.
    fn read_sql<'m>(
        &self,
        message: &Message,
        fields: &mut Fields<'m>,
    ) -> Result<&'m str, UnanalyzedReason> {
        if message.is_truncated {
            return Err(UnanalyzedReason::TooLarge);
        }
        let sql = fields.string().and_then(|bytes| str::from_utf8(bytes).ok());
        sql.filter(|sql| self.has_standard_strings || !sql.contains('\\'))
            .filter(|sql| !may_be_misread(sql))
            .ok_or(UnanalyzedReason::Unreadable)
    }

    /// Stores a prepared statement. Parse and SQL's PREPARE share one set of names. A statement for
    /// which there is no room is counted as unanalyzed whenever it runs.
    fn prepare(&mut self, name: &[u8], sql: Result<String, UnanalyzedReason>, type_oids: Vec<u32>) {
        let action = match &sql {
            Ok(sql) => Action::of(sql),
            Err(reason) => Action::Unanalyzed(*reason),
        };
        let text_bytes = sql.as_ref().map_or(0, String::len);
        let bytes = text_bytes + action.call_bytes() + size_of_val(&type_oids[..]);
        let statement = PreparedStatement { sql, action: Arc::new(action), type_oids };
        self.statements.insert(name, statement, bytes);
    }

    /// Records a statement that has ended. A statement that failed can still be a call, but only a
    /// successful one changes the prepared statements or the savepoints.
    fn apply(&mut self, action: &Action, parameters: &[String], outcome: Outcome<'_>) {
        match outcome {
            Outcome::Rejected => return self.events().push(Event::Rejected),
            Outcome::Ambiguous => return self.skip(UnanalyzedReason::AmbiguousError),
            Outcome::Succeeded { .. } | Outcome::Failed => {}
        }
        match action {
            Action::Call(call) => match arguments(&call.slots, parameters) {
                Some(arguments) => {
                    let call = ungrouped_call(call.template.clone(), arguments);
                    let bytes = held_bytes(&call);
                    self.transactions.add_call(call, bytes);
                }
                None => self.skip(UnanalyzedReason::Unreadable),
            },
            Action::Execute { name, arguments } => {
                let action = self.resolve_execute(name, arguments);
                return self.apply(&action, &[], outcome);
            }
            Action::Unanalyzed(reason) => self.skip(*reason),
            // A COMMIT also ends its block if it fails, for example on a deferred constraint.
            Action::Commit => self.transactions.end(/* is_commit */ true),
            _ => {}
        }
        if let Outcome::Succeeded { command_tag } = outcome {
            self.update_statements(action, command_tag);
            self.update_transaction(action, command_tag);
        }
    }

    fn resolve_execute(&mut self, name: &str, arguments: &[String]) -> Action {
        match self.statements.get_mut(name.as_bytes()).map(|statement| &statement.sql) {
            Some(Ok(query)) => Action::of_execution(query, arguments),
            Some(Err(reason)) => Action::Unanalyzed(*reason),
            None => Action::Unanalyzed(UnanalyzedReason::UnknownPreparedStatement),
        }
    }

    fn update_statements(&mut self, action: &Action, command_tag: &[u8]) {
        match (action, command_tag) {
            (Action::Prepare { name, query }, _) => {
                self.prepare(name.as_bytes(), Ok(query.clone()), Vec::new());
            }
            (Action::Deallocate(name), b"DEALLOCATE") => {
                self.statements.remove(name.as_bytes());
            }
            // After an unreadable DEALLOCATE, any name may come to mean another statement.
            (_, b"DEALLOCATE" | b"DEALLOCATE ALL" | b"DISCARD ALL") => {
                self.statements.remove_named();
            }
            _ => {}
        }
    }

    fn update_transaction(&mut self, action: &Action, command_tag: &[u8]) {
        let is_commit = matches!(command_tag, b"COMMIT" | b"PREPARE TRANSACTION");
        match action {
            // COMMIT AND CHAIN and ROLLBACK AND CHAIN end one block and start the next.
            Action::Begin if is_commit || command_tag == b"ROLLBACK" => {
                self.transactions.end(is_commit);
                self.transactions.begin();
            }
            Action::Begin => self.transactions.begin(),
            Action::Rollback => self.transactions.end(/* is_commit */ false),
            // The COMMIT may be a part of a script that is unreadable as a whole.
            Action::Unanalyzed(_) if is_commit => self.transactions.end(is_commit),
            Action::Savepoint(name) => self.transactions.open_savepoint(name),
            Action::Release(name) => self.transactions.release(name),
            Action::RollbackTo(name) => self.transactions.roll_back_to(name),
            _ => {}
        }
    }
}
