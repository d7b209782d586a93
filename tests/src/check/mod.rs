//! Histories with known verdicts.

mod known;

pub use known::KnownHistory;
