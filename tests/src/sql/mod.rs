//! Random SQL generators and the SQLite oracle for differential tests.

pub mod oracle;
pub mod random;
pub mod typed;
