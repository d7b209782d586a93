//! CSV in the format of PostgreSQL's COPY.
//!
//! Unlike the lenient reader in `shardlab_base`, this one distinguishes an empty field (NULL) from
//! `""` (the empty string) and rejects unterminated quotes.

use crate::{Dialect, SqlError, SqlResult, SqlState, Value, limits};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Calls `visit` on each record. Errors name the line on which the record starts.
pub fn read(text: &str, visit: &mut dyn FnMut(&[Value]) -> SqlResult<()>) -> SqlResult<()> {
    // Skip any byte order mark.
    let mut chars = text.trim_start_matches('\u{feff}').chars().peekable();
    let mut line = 0_u64;
    let mut fields = Vec::new();
    let mut field = String::new();
    while chars.peek().is_some() {
        line += 1;
        let add_line_number =
            move |error: SqlError| error.with_context(&format!("CSV line {line}"));
        let (mut in_quotes, mut had_quotes) = (false, false);
        fields.clear();
        loop {
            match chars.next() {
                None if in_quotes => {
                    return Err(add_line_number(SqlError::new(
                        SqlState::BadCopyFileFormat,
                        "unterminated CSV quoted field",
                    )));
                }
                // Within quotes, a doubled quote stands for one.
                Some('"') if in_quotes && chars.next_if_eq(&'"').is_some() => field.push('"'),
                Some('"') => {
                    in_quotes = !in_quotes;
                    had_quotes = true;
                }
                Some('\r') if !in_quotes && chars.peek() == Some(&'\n') => {}
                Some(ch) if in_quotes || !matches!(ch, ',' | '\n') => {
                    line += u64::from(ch == '\n');
                    field.push(ch);
                }
                // A comma ends the field. A line break or the end of the text also ends the record.
                terminator => {
                    let is_null = !had_quotes && field.is_empty();
                    fields.push(if is_null { Value::Null } else { Value::text(&field) });
                    field.clear();
                    had_quotes = false;
                    if terminator != Some(',') {
                        break;
                    }
                    if fields.len() >= limits::MAX_COLUMNS {
                        let message =
                            format!("record has more than {} fields", limits::MAX_COLUMNS);
                        return Err(add_line_number(SqlError::new(
                            SqlState::BadCopyFileFormat,
                            message,
                        )));
                    }
                }
            }
        }
        visit(&fields).map_err(add_line_number)?;
    }
    Ok(())
}

/// Formats one record, including the newline.
#[must_use]
pub fn format_record(values: &[Value], dialect: Dialect) -> String {
    let format_field = |value: &Value| {
        let text = value.to_text(dialect);
        let needs_no_quotes =
            value.is_null() || !text.is_empty() && !text.contains([',', '"', '\n', '\r']);
        if needs_no_quotes { text } else { format!("\"{}\"", text.replace('"', "\"\"")) }
    };
    values.iter().map(format_field).collect::<Vec<_>>().join(",") + "\n"
}
