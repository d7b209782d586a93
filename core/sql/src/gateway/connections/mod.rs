//! The state that a connection keeps between statements: variables, cursors and prepared statements.

pub(super) mod cursors;
pub(super) mod describe;
pub(super) mod options;
pub(super) mod prepared_statement;
pub(super) mod session;
pub(super) mod session_commands;
pub(super) mod show;
