//! CSV in the format of PostgreSQL's COPY.
//!
//! Unlike the lenient reader in `shardlab_base`, this one distinguishes an empty field (NULL) from
//! `""` (the empty string) and rejects unterminated quotes.

use super::dialect::Dialect;
use super::problem::{Outcome, Problem};
use super::value::Value;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Calls `visit` on each record. Errors name the line on which the record starts.
pub fn read(text: &str, see: &mut dyn FnMut(&[Value]) -> Outcome<()>) -> Outcome<()> {
    let mut letters = text.trim_start_matches('\u{feff}').chars().peekable();
    let (mut line, mut cells, mut cell) = (0_u64, Vec::new(), String::new());
    while letters.peek().is_some() {
        line += 1;
        let at_line = move |it: Problem| it.about(&format!("line {line} of the CSV"));
        let (mut is_open, mut had_quotes) = (false, false);
        cells.clear();
        loop {
            match letters.next() {
                None if is_open => return Err(at_line(Problem::new("a quote is not closed"))),
                Some('"') if is_open && letters.next_if_eq(&'"').is_some() => cell.push('"'),
                Some('"') => (is_open, had_quotes) = (!is_open, true),
                Some('\r') if !is_open && letters.peek() == Some(&'\n') => {}
                Some(letter) if is_open || !matches!(letter, ',' | '\n') => {
                    line += u64::from(letter == '\n');
                    cell.push(letter);
                }
                end => {
                    let is_null = !core::mem::take(&mut had_quotes) && cell.is_empty();
                    cells.push(if is_null { Value::Null } else { Value::text(&cell) });
                    cell.clear();
                    if end != Some(',') {
                        break;
                    }
                }
            }
        }
        see(&cells).map_err(at_line)?;
    }
    Ok(())
}

/// Formats one record, including the newline.
#[must_use]
pub fn record(values: &[Value], dialect: Dialect) -> String {
    let cell = |value: &Value| {
        let text = value.shown(dialect);
        let is_plain =
            value.is_null() || !text.is_empty() && !text.contains([',', '"', '\n', '\r']);
        if is_plain { text } else { format!("\"{}\"", text.replace('"', "\"\"")) }
    };
    values.iter().map(cell).collect::<Vec<_>>().join(",") + "\n"
}
