//! CSV in the format of PostgreSQL's COPY.
//!
//! Unlike the lenient reader in `shardlab_base`, this one distinguishes an empty field (NULL) from
//! `""` (the empty string) and rejects unterminated quotes.

use crate::{Dialect, SqlError, SqlResult, SqlState, Value, limits, valid_text};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::iter::Peekable;
use core::str::Chars;

/// Calls `visit` on each record. Errors name the line on which the record starts.
pub fn read(text: &str, visit: &mut dyn FnMut(&[Value]) -> SqlResult<()>) -> SqlResult<()> {
    // Skip any byte order mark.
    let chars = text.trim_start_matches('\u{feff}').chars().peekable();
    let mut reader = Reader { chars, line: 0, content: String::new() };
    let mut fields = Vec::new();
    while reader.chars.peek().is_some() {
        reader.line += 1;
        let first_line = reader.line;
        let add_line_number =
            move |error: SqlError| error.with_context(&format!("CSV line {first_line}"));
        reader.read_record(&mut fields).map_err(add_line_number)?;
        visit(&fields).map_err(add_line_number)?;
    }
    Ok(())
}

struct Reader<'t> {
    chars: Peekable<Chars<'t>>,
    /// The current line, counted from 1. A quoted field can span several lines.
    line: u64,
    /// The text of the current field. All fields reuse this buffer.
    content: String,
}

impl Reader<'_> {
    /// Replaces `fields` with those of the next record, and consumes the line break after it.
    fn read_record(&mut self, fields: &mut Vec<Value>) -> SqlResult<()> {
        fields.clear();
        loop {
            fields.push(self.read_field()?);
            if self.chars.next() != Some(',') {
                return Ok(());
            }
            if fields.len() >= limits::MAX_COLUMNS {
                let message = format!("record has more than {} fields", limits::MAX_COLUMNS);
                return Err(SqlError::new(SqlState::BadCopyFileFormat, message));
            }
        }
    }

    /// Reads up to the next comma or line break outside quotes, or else to the end of the text.
    fn read_field(&mut self) -> SqlResult<Value> {
        let (mut in_quotes, mut had_quotes) = (false, false);
        self.content.clear();
        while let Some(ch) = self.chars.next_if(|ch| in_quotes || !matches!(ch, ',' | '\n')) {
            match ch {
                // Within quotes, a doubled quote stands for one.
                '"' if in_quotes && self.chars.next_if_eq(&'"').is_some() => self.content.push('"'),
                '"' => {
                    in_quotes = !in_quotes;
                    had_quotes = true;
                }
                '\r' if !in_quotes && self.chars.peek() == Some(&'\n') => {}
                _ => {
                    self.line += u64::from(ch == '\n');
                    self.content.push(ch);
                }
            }
        }
        if in_quotes {
            let message = "unterminated CSV quoted field";
            return Err(SqlError::new(SqlState::BadCopyFileFormat, message));
        }
        let is_null = !had_quotes && self.content.is_empty();
        Ok(if is_null { Value::Null } else { Value::text(valid_text(self.content.as_bytes())?) })
    }
}

/// Formats one record, including the newline.
#[must_use]
pub fn format_record(values: &[Value], dialect: Dialect) -> String {
    let format_field = |value: &Value| {
        let text = value.to_text(dialect);
        // COPY takes a line that consists of `\.` for the end of the data.
        let needs_no_quotes = value.is_null()
            || !matches!(&*text, "" | "\\.") && !text.contains([',', '"', '\n', '\r']);
        if needs_no_quotes { text } else { format!("\"{}\"", text.replace('"', "\"\"")) }
    };
    values.iter().map(format_field).collect::<Vec<_>>().join(",") + "\n"
}

#[cfg(test)]
mod tests {
    use super::{Dialect, Value, format_record, read};

    #[test]
    fn nul_is_rejected() {
        assert!(read("a\0b", &mut |_| Ok(())).is_err());
    }

    #[test]
    fn end_of_data_marker_is_quoted() {
        assert_eq!(format_record(&[Value::text("\\.")], Dialect::Postgres), "\"\\.\"\n");
    }
}
