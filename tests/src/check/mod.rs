//! Recorded client histories that are known to be linearizable or not, for testing the checker.

mod known;

pub use known::KnownHistory;
