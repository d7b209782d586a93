//! SQL cursors: DECLARE, FETCH, MOVE and CLOSE. DECLARE runs its query to completion, and the
//! session holds the rows at the gateway. FETCH and MOVE only change a position in those rows, so
//! the shards keep no state for a cursor.
//!
//! A cursor closes when its transaction ends, unless it was declared WITH HOLD and the transaction
//! commits. Django, for example, iterates over such a cursor in autocommit mode.

use super::describe::{ColumnDescription, ColumnLists};
use super::session::Session;
use crate::gateway::Reply;
use crate::gateway::transactions::control::no_transaction_error;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::cursor::{CursorCommand, FetchDirection};
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::limits::MAX_CURSORS;
use shardlab_sql_value::memory::{MemoryBudget, row_bytes};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState};

/// The cursors of one session, by name.
#[derive(Clone, Debug, Default)]
pub(crate) struct Cursors {
    open: BTreeMap<String, Cursor>,
    pending: Option<PendingCursor>,
}

/// A declared cursor whose query is still running.
#[derive(Clone, Debug)]
struct PendingCursor {
    name: String,
    cursor: Cursor,
}

/// The complete result of a query, and the client's position in it.
#[derive(Clone, Debug, Default)]
struct Cursor {
    result: Rc<Reply>,
    /// The memory of `result`.
    bytes: u64,
    /// The current row, counting from 1. The cursor can also be just before the first row or just
    /// after the last.
    position: i64,
    can_scroll: bool,
    lifetime: Lifetime,
    /// The number of savepoints that precede the declaration.
    savepoint_count: usize,
}

/// The event that closes a cursor, unless the client closes it earlier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Lifetime {
    /// The end of the running transaction.
    #[default]
    Transaction,
    /// A rollback of the running transaction, which has declared the cursor WITH HOLD.
    UntilRollback,
    /// The end of the session, because the transaction of a cursor WITH HOLD has committed.
    Session,
}

fn tagged(command_tag: &str) -> Reply {
    Reply { command_tag: command_tag.into(), ..Reply::default() }
}

fn unknown_cursor(name: &Ident) -> SqlError {
    let message = format!("cursor \"{}\" does not exist", name.text);
    SqlError::at(SqlState::InvalidCursorName, name.span, message)
}

impl Cursor {
    /// Moves the cursor. Returns all rows passed for `Forward`, whose count is negative when going
    /// backward, and only the row at the new position otherwise.
    fn fetch(&mut self, direction: FetchDirection) -> SqlResult<Vec<Row>> {
        let (start, end) = (self.position, self.result.rows.len() as i64 + 1);
        let target = match direction {
            FetchDirection::Forward(count) | FetchDirection::Relative(count) => {
                start.saturating_add(count)
            }
            // A negative position counts from the end.
            FetchDirection::Absolute(position @ ..0) => end + position,
            FetchDirection::Absolute(position) => position,
        };
        if target <= start && !self.can_scroll {
            return Err(SqlError::new(
                SqlState::ObjectNotInPrerequisiteState,
                "cursor can only scan forward",
            ));
        }
        self.position = target.clamp(0, end);
        let row =
            |position: i64| self.result.rows.get(usize::try_from(position - 1).ok()?).cloned();
        Ok(match direction {
            FetchDirection::Forward(0..) => (start + 1..=self.position).filter_map(row).collect(),
            FetchDirection::Forward(_) => (self.position..start).rev().filter_map(row).collect(),
            _ => row(self.position).into_iter().collect(),
        })
    }
}

impl Session {
    /// Directs the result of the next query into a new cursor.
    pub(crate) fn declare_cursor(
        &mut self,
        name: &Ident,
        can_scroll: bool,
        lifetime: Lifetime,
    ) -> SqlResult<()> {
        if !self.txn.in_block && lifetime == Lifetime::Transaction {
            return Err(no_transaction_error("DECLARE CURSOR"));
        }
        if self.cursors.open.contains_key(&name.text) {
            let message = format!("cursor \"{}\" already exists", name.text);
            return Err(SqlError::at(SqlState::DuplicateCursor, name.span, message));
        }
        if self.cursors.open.len() >= MAX_CURSORS {
            let message = format!("session has {MAX_CURSORS} open cursors");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        let cursor = Cursor {
            can_scroll,
            lifetime,
            savepoint_count: self.txn.savepoints.len(),
            ..Cursor::default()
        };
        self.cursors.pending = Some(PendingCursor { name: name.text.clone(), cursor });
        Ok(())
    }
}

impl Cursors {
    /// Returns the client's reply to a statement that has produced `result`. If the statement was a
    /// DECLARE, the rows go into the new cursor instead of the reply.
    ///
    /// **Invariant:** the open cursors fit into `memory_limit`. Every statement is charged for
    /// them, so not even CLOSE could run otherwise.
    pub(crate) fn capture(&mut self, result: Reply, memory_limit: u64) -> SqlResult<Reply> {
        let Some(PendingCursor { name, cursor }) = self.pending.take() else { return Ok(result) };
        let reply = Reply { traffic: result.traffic, ..tagged("DECLARE CURSOR") };
        let bytes = result.rows.iter().map(|row| row_bytes(row)).sum();
        MemoryBudget::new(memory_limit).charge(self.memory_bytes() + bytes)?;
        self.open.insert(name, Cursor { result: result.into(), bytes, ..cursor });
        Ok(reply)
    }

    /// The memory of all open cursors, which later statements cannot use.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.open.values().map(|cursor| cursor.bytes).sum()
    }

    /// Closes the cursors that do not outlive the transaction that has just ended.
    pub(crate) fn end_transaction(&mut self, is_rolled_back: bool) {
        self.pending = None;
        self.open.retain(|_, cursor| {
            if cursor.lifetime == Lifetime::UntilRollback && !is_rolled_back {
                cursor.lifetime = Lifetime::Session;
                cursor.savepoint_count = 0;
            }
            cursor.lifetime == Lifetime::Session
        });
    }

    /// Whether the running transaction has declared a cursor WITH HOLD that is still open.
    pub(crate) fn has_new_holdable(&self) -> bool {
        self.open.values().any(|cursor| cursor.lifetime == Lifetime::UntilRollback)
    }

    /// Closes a cursor, and returns whether it was open.
    pub(crate) fn close(&mut self, name: &str) -> bool {
        self.open.remove(name).is_some()
    }

    /// Closes the cursors that were declared after the savepoint at `position`, including one whose
    /// DECLARE has failed.
    pub(crate) fn roll_back_to_savepoint(&mut self, position: usize) {
        self.pending = None;
        self.open.retain(|_, cursor| cursor.savepoint_count <= position);
    }

    /// Forgets the savepoints from `position` on. The cursors that were declared after them stay
    /// open, and now precede any savepoint that takes their place.
    pub(crate) fn release_savepoint(&mut self, position: usize) {
        self.pending = None;
        for cursor in self.open.values_mut() {
            cursor.savepoint_count = cursor.savepoint_count.min(position);
        }
    }

    /// The columns of a cursor's rows, or `None` if no such cursor is open.
    pub(crate) fn columns(&self, name: &str) -> Option<Vec<ColumnDescription>> {
        let Cursor { result, .. } = self.open.get(name)?;
        Some(ColumnLists { names: &result.columns, types: &result.column_types }.to_columns())
    }

    fn get_mut(&mut self, name: &Ident) -> SqlResult<&mut Cursor> {
        self.open.get_mut(&name.text).ok_or_else(|| unknown_cursor(name))
    }

    /// Runs FETCH, MOVE or CLOSE. DECLARE goes through `declare_cursor` and `capture` instead.
    pub(crate) fn run(&mut self, command: &CursorCommand) -> SqlResult<Reply> {
        Ok(match command {
            CursorCommand::Declare { .. } => return Err(protocol_error()),
            CursorCommand::Fetch(name, direction) => {
                let rows = self.get_mut(name)?.fetch(*direction)?;
                let described = self.columns(&name.text).into_iter().flatten();
                let (columns, column_types) =
                    described.map(|column| (column.name, column.data_type)).unzip();
                let reply = tagged(&format!("FETCH {}", rows.len()));
                Reply { columns, column_types, rows, ..reply }
            }
            CursorCommand::Move(name, direction) => {
                tagged(&format!("MOVE {}", self.get_mut(name)?.fetch(*direction)?.len()))
            }
            CursorCommand::Close(Some(name)) => {
                if !self.close(&name.text) {
                    return Err(unknown_cursor(name));
                }
                tagged("CLOSE CURSOR")
            }
            CursorCommand::Close(None) => {
                self.open.clear();
                tagged("CLOSE CURSOR ALL")
            }
        })
    }
}
