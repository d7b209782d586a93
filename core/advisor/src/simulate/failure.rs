//! Describes the engine's errors without the user's data.
//!
//! The engine's messages quote values, as PostgreSQL's do: `Key (email)=(jane@example.org) already
//! exists`. A value can stand anywhere in a message, with or without quotes, so no part of the
//! message is kept. The SQLSTATE and the statement's template say enough to find the cause.

use alloc::{format, string::String};
use shardlab_sql::SqlError;

/// The condition of an error, such as `unique violation (SQLSTATE 23505)`.
#[must_use]
pub fn describe_failure(error: &SqlError) -> String {
    // The words come from the state's variant name, such as `UniqueViolation`.
    let mut condition = String::new();
    for letter in format!("{:?}", error.state).chars() {
        if letter.is_ascii_uppercase() && !condition.is_empty() {
            condition.push(' ');
        }
        condition.push(letter.to_ascii_lowercase());
    }
    format!("{condition} (SQLSTATE {})", error.state.code())
}
