//! Reference results of scenarios: golden traces and native trace hashes.

pub mod traced;
