//! Tests of the server through its socket.

mod clients;
mod cursors;
mod harness;
mod hostile;
mod protocol;
mod report;
mod startup_statements;
