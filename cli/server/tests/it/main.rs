//! Tests of the server through its socket.

mod clients;
mod harness;
mod hostile;
mod protocol;
