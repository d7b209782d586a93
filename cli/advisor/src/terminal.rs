//! Keeps terminal escape sequences in the user's files out of the output.
//!
//! Names and file names reach error messages and JSON. With escape sequences, they could rewrite
//! the screen or, on some terminals, set the clipboard.

use crate::Result;
use shardlab_advisor::export::quote::{self, single_line};

/// Removes the control characters from the message of a command's error.
pub(crate) fn with_printable_error<T>(result: Result<T>) -> Result<T> {
    result.map_err(|error| single_line(&error.to_string()).into())
}

/// Indented JSON without control characters.
pub(crate) fn printable_json(value: &impl serde::Serialize) -> Result<String> {
    Ok(quote::printable_json(&serde_json::to_string_pretty(value)?))
}
