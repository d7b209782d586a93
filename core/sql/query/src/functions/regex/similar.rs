//! Translates SIMILAR TO patterns into regular expressions, as PostgreSQL's `similar_to_escape`
//! does.
//!
//! SIMILAR TO has the wildcards of LIKE and the operators of regular expressions, and must match
//! the whole text. One pass over the pattern replaces the wildcards, and escapes the characters
//! that only regular expressions treat specially. For example, `(a|b)%.c_` becomes
//! `^(?:(?:a|b).*\.c.)$`.

use crate::functions::args::Args;
use crate::functions::text;
use alloc::string::String;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

/// Takes the pattern and an optional escape character.
pub(super) fn similar_to_escape(args: &[Value]) -> SqlResult<Value> {
    let escape = args.text(1).unwrap_or("\\");
    if escape.chars().count() > 1 {
        return Err(SqlError::new(SqlState::InvalidEscapeSequence, "invalid escape string"));
    }
    // Two escaped double quotes enclose the part that SUBSTRING returns, which becomes the only
    // capture group. `{1,1}?` makes the part before it as short as possible.
    let mut separators = ["){1,1}?(", "){1,1}(?:"].into_iter();
    let mut regex = String::from("^(?:");
    let mut chars = args.text(0)?.chars();
    // Brackets nest in `[[:alpha:]]`. `bracket_start` is the offset of the outermost in `regex`.
    let (mut bracket_depth, mut bracket_start) = (0, 0);
    while let Some(ch) = chars.next() {
        match ch {
            _ if escape.starts_with(ch) => match chars.next() {
                Some('"') if bracket_depth == 0 => {
                    regex += separators.next().ok_or_else(too_many_separators)?;
                }
                Some(next) => regex.extend(['\\', next]),
                None => {}
            },
            '\\' => regex += "\\\\",
            '[' => {
                if bracket_depth == 0 {
                    bracket_start = regex.len();
                }
                bracket_depth += 1;
                regex.push(ch);
            }
            _ if bracket_depth > 0 => {
                // A `]` is literal if it is the first member.
                let is_first_member = matches!(&regex[bracket_start..], "[" | "[^");
                if ch == ']' && !is_first_member {
                    bracket_depth -= 1;
                }
                regex.push(ch);
            }
            '%' => regex += ".*",
            '_' => regex += ".",
            '(' => regex += "(?:",
            '.' | '^' | '$' => regex.extend(['\\', ch]),
            _ => regex.push(ch),
        }
    }
    text(&(regex + ")$"))
}

fn too_many_separators() -> SqlError {
    let message = "SQL regular expression may not contain more than two escape-double-quotes";
    SqlError::new(SqlState::InvalidUseOfEscapeCharacter, message)
}
