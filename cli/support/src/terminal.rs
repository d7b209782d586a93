//! Progress indicators and formatting for the terminal.

use std::fmt::Write as _;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// A longer cell overflows its column. Padding every row to match it would multiply the output, and
/// `format!` panics on a width above 65,535.
pub const MAX_COLUMN_WIDTH: usize = 1_000;

/// A text contains a character that a terminal would obey instead of showing it.
#[derive(Debug, thiserror::Error)]
#[error("line {line} has the control character U+{:04X}", u32::from(*character))]
pub struct ControlCharacterError {
    line: usize,
    character: char,
}

/// Checks that untrusted text can be printed as it is. An escape sequence or a lone carriage return
/// could hide a part of the output, and in some terminals a sequence can write to the clipboard.
pub fn ensure_printable(text: &str) -> Result<(), ControlCharacterError> {
    for (line, content) in (1..).zip(text.lines()) {
        let is_unsafe = |character: &char| character.is_control() && *character != '\t';
        if let Some(character) = content.chars().find(is_unsafe) {
            return Err(ControlCharacterError { line, character });
        }
    }
    Ok(())
}

/// Replaces each control character other than a line feed with a space. This suits text that an
/// untrusted scenario or program has computed, which is too late to refuse.
#[must_use]
pub fn printable(text: &str) -> String {
    text.replace(|character: char| character.is_control() && character != '\n', " ")
}

/// Escapes the control characters that serialized JSON may still contain, without changing its
/// value. JSON requires escapes only below U+0020, but a terminal also obeys U+009B, for example.
#[must_use]
pub fn printable_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        if character.is_control() && character > ' ' {
            let escape = format!("\\u{:04x}", u32::from(character));
            escaped.push_str(&escape);
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// A spinner with a label; silent where standard error is not a terminal.
#[must_use]
pub fn spinner(label: &str) -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} {prefix} {elapsed} {wide_msg:.dim}");
    let bar = ProgressBar::new_spinner()
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_spinner()))
        .with_prefix(label.to_owned());
    bar.enable_steady_tick(Duration::from_millis(120));
    bar
}

/// A progress bar with `length` steps; hidden if standard error is not a terminal.
#[must_use]
pub fn progress_bar(label: &str, length: u64) -> ProgressBar {
    bar_with_template("{prefix} {bar:30} {pos}/{len} {elapsed} {wide_msg}", label, length)
}

/// Like [`progress_bar`], for steps too small to be worth counting. It disappears when dropped.
#[must_use]
pub fn percentage_bar(label: &str, length: u64) -> ProgressBar {
    bar_with_template("{prefix} {bar:20} {percent}%, {eta} left {wide_msg}", label, length)
        .with_finish(ProgressFinish::AndClear)
}

fn bar_with_template(template: &str, label: &str, length: u64) -> ProgressBar {
    let style = ProgressStyle::with_template(template);
    ProgressBar::new(length)
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
        .with_prefix(label.to_owned())
}

/// A duration in a compact form: `850ms`, `12.3s`, `6m12s`.
#[must_use]
pub fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    if seconds >= 60 {
        format!("{}m{:02}s", seconds / 60, seconds % 60)
    } else if seconds >= 1 {
        format!("{:.1}s", duration.as_secs_f64())
    } else {
        format!("{}ms", duration.as_millis())
    }
}

/// Left-aligns the first column and right-aligns the others.
#[must_use]
pub fn format_table(lines: &[Vec<String>]) -> String {
    let columns = lines.iter().map(Vec::len).max().unwrap_or_default();
    let width = |index: usize| {
        let cells = lines.iter().filter_map(|line| line.get(index));
        cells.map(|cell| cell.chars().count()).max().unwrap_or_default().min(MAX_COLUMN_WIDTH)
    };
    let widths: Vec<usize> = (0..columns).map(width).collect();
    let mut text = String::new();
    for line in lines {
        let mut row = String::from(" ");
        for (index, (cell, width)) in line.iter().zip(&widths).enumerate() {
            let _ = match index {
                0 => write!(row, " {cell:<width$}"),
                _ => write!(row, "  {cell:>width$}"),
            };
        }
        let _ = writeln!(text, "{}", row.trim_end());
    }
    text
}
