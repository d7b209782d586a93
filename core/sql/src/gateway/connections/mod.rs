//! The state that a connection keeps between statements, and the commands that act on it.
//!
//! `session` defines that state. The gateway holds all of it, so these commands need no shard,
//! except to run the query of a cursor or a prepared statement.
//!
//! - `session_commands` runs SET, RESET and their relatives, on PostgreSQL's variables and on this
//!   engine's own `options`. `show` lists tables and columns.
//! - `prepared_statement` stores statements for later execution, with the parameter and result
//!   types that `describe` infers.
//! - `cursors` holds the rows of a query for FETCH.

pub(super) mod cursors;
pub(super) mod describe;
pub(super) mod options;
pub(super) mod prepared_statement;
pub(super) mod session;
pub(super) mod session_commands;
pub(super) mod show;
