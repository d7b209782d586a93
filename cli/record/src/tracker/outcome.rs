//! Decides from the server's error whether a statement has run.
//!
//! A statement that fails while it runs has needed its shards, so it must count as a call. But the
//! text of a statement that the server has refused must not be stored. After a mistake in quoting,
//! its words may be parts of a value, and only the server can tell that they are not names.
//!
//! The SQLSTATE alone does not separate the two cases. For example, `WHERE name::int = 1` fails
//! with 22P02 on reading a row. `WHERE id = 'x' AND secret` fails with the same code, but on
//! reading the literal, before the server has looked up `secret`. Only the second error has a
//! *position*, which points into the statement's text. The server no longer consults that text once
//! it has resolved all names, so an error that arises later has none.

use super::fields::ErrorFields;

/// The SQLSTATE classes of errors that depend on the rows or on timing, and not on the text:
/// constraint violations (23), deadlocks and serialization failures (40), unavailable locks (55),
/// cancellations (57) and raised exceptions (P0).
const RUNTIME_ERRORS: [&str; 5] = ["23", "40", "55", "57", "P0"];
/// The errors that show a statement to have run if they have no position: a subquery with several
/// rows (21), data exceptions (22), conflicts with a trigger (27), violations of a view's check
/// option (44), a full disk (53100) and the limit on temporary files (53400).
const DATA_ERRORS: [&str; 6] = ["21", "22", "27", "44", "53100", "53400"];
/// The errors that have no position even if they arise while the text is read: invalid or
/// untranslatable characters (22021 and 22P05), an invalid row count (2201W) and a lack of memory
/// (53200).
const AMBIGUOUS_ERRORS: [&str; 4] = ["22021", "22P05", "2201W", "53200"];

/// The way in which a statement ended.
#[derive(Clone, Copy)]
pub(super) enum Outcome<'m> {
    /// The command tag, such as `COMMIT`, is empty if the portal has further rows.
    Succeeded { command_tag: &'m [u8] },
    /// The statement ran and failed, so it still counts as a call.
    Failed,
    /// The statement was refused, and its text is not recorded.
    Rejected,
    /// The statement may have run or have been refused. Its text is not recorded either, but it
    /// counts as unanalyzed, so that it cannot pass a check unnoticed.
    Ambiguous,
}

impl Outcome<'_> {
    pub(super) fn of_error(error: &ErrorFields<'_>) -> Self {
        let is_any = |prefixes: &[&str]| {
            prefixes.iter().any(|prefix| error.sqlstate.starts_with(prefix.as_bytes()))
        };
        if is_any(&RUNTIME_ERRORS) {
            Self::Failed
        } else if error.has_position {
            Self::Rejected
        } else if is_any(&AMBIGUOUS_ERRORS) {
            Self::Ambiguous
        } else if is_any(&DATA_ERRORS) || error.has_context {
            Self::Failed
        } else {
            Self::Rejected
        }
    }
}
