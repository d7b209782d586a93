//! Reads the rows in the INSERT and COPY statements of a dump.
//!
//! The rows show the sizes of the tables and the distribution of their values. A dump may be far
//! too large to run, so its statements are only scanned, and only literals yield values. For
//! example, `INSERT INTO t VALUES (1, 'a', now())` gives `1`, `a` and an unknown value.
//!
//! The data of a COPY arrives line by line. The text format, which `pg_dump` writes, escapes line
//! breaks, so each line is a row. In CSV, a row continues on the next line while a quote is open.

use super::copy_format::CopyFormat;
use crate::input::rows::{RowSets, RowSource};
use crate::input::scanner::{Class, Scanner, Syntax, scan};
use crate::input::statement::table_name;
use crate::input::template::{Slot, parameterize};
use crate::model::Cell;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;

/// Reads a table's name and its optional list of columns.
fn row_source(tokens: &mut Scanner<'_>) -> Option<RowSource> {
    let table = table_name(tokens)?;
    let items = tokens.list().unwrap_or_default();
    let names = items.into_iter().map(|item| scan(item).next()?.name());
    let columns = names.collect::<Option<_>>()?;
    Some(RowSource { schema: table.schema, table: Some(table.name), columns })
}

/// A `COPY … FROM stdin` statement whose data lines are being read.
pub(super) struct CopyIn {
    source: RowSource,
    format: CopyFormat,
    /// Whether the next line holds the names of the columns instead of a row.
    expects_header: bool,
    /// Whether the next line is the remainder of the line on which the statement ends.
    is_after_semicolon: bool,
    /// The lines so far of a CSV row that has an open quote. Empty between rows.
    unfinished_row: String,
}

impl CopyIn {
    /// Recognizes COPY FROM stdin.
    pub(super) fn parse(sql: &str) -> Option<Self> {
        let mut tokens = scan(sql);
        if !tokens.eat("copy") {
            return None;
        }
        let source = row_source(&mut tokens)?;
        if !tokens.eat("from") || !tokens.eat("stdin") {
            return None;
        }
        let format = CopyFormat::parse(tokens);
        Some(Self {
            source,
            expects_header: format.has_header,
            format,
            is_after_semicolon: true,
            unfinished_row: String::new(),
        })
    }

    /// See [`CopyFormat::unsupported_clause`].
    pub(super) fn unsupported_clause(&self) -> Option<&'static str> {
        if self.source.columns.is_empty() && self.format.names_columns() {
            return Some("FORCE_NULL or FORCE_NOT_NULL without a list of the table's columns");
        }
        self.format.unsupported_clause
    }

    /// The length of the CSV row that awaits its closing quote, or 0 between rows.
    pub(super) fn pending_bytes(&self) -> usize {
        self.unfinished_row.len()
    }

    /// Reads one data line, and adds the row that it completes, if any, to `rows`.
    pub(super) fn read(&mut self, line: &str, rows: &mut RowSets) {
        // The data begins on the next line, even if a space or a comment follows the semicolon.
        if take(&mut self.is_after_semicolon) && scan(line).next().is_none() {
            return;
        }
        let was_in_quotes = !self.unfinished_row.is_empty();
        let is_in_quotes = self.format.ends_in_quotes(line, was_in_quotes);
        if !was_in_quotes && !is_in_quotes {
            return self.read_row(line, rows);
        }
        self.unfinished_row.push_str(line);
        if is_in_quotes {
            self.unfinished_row.push('\n');
        } else {
            let row = take(&mut self.unfinished_row);
            self.read_row(&row, rows);
        }
    }

    /// Adds one whole row, in COPY's text format or in CSV, to `rows`.
    fn read_row(&mut self, line: &str, rows: &mut RowSets) {
        // An empty line is a row only if there is one column: an empty string, or NULL in CSV.
        let may_be_empty_row = self.source.columns.len() <= 1;
        if line.is_empty() && !may_be_empty_row {
            return;
        }
        if take(&mut self.expects_header) {
            return;
        }
        rows.add(&self.source, line, || self.format.cells(line, &self.source.columns));
    }
}

/// Adds the rows of INSERT … VALUES and returns their number; `None` for any other statement.
///
/// A placeholder such as `$1` shows that the INSERT is an application's query, so the result is
/// `None` then too. In that case, none of its rows are added.
pub(super) fn read_insert(sql: &str, syntax: Syntax, rows: &mut RowSets) -> Option<u64> {
    let mut tokens = syntax.scan(sql);
    if !tokens.next()?.is_any(&["insert", "replace"]) {
        return None;
    }
    tokens.eat("ignore");
    tokens.eat("into");
    let source = row_source(&mut tokens)?;
    // `pg_dump` writes OVERRIDING SYSTEM VALUE for a table with an identity column.
    if tokens.eat("overriding") {
        tokens.find(|token| token.is("value"))?;
    }
    // MySQL also accepts the singular.
    if !tokens.next()?.is_any(&["values", "value"]) {
        return None;
    }
    let mut value_lists = Vec::new();
    while let Some(values) = tokens.list() {
        if values.iter().any(|value| has_placeholder(value, syntax)) {
            return None;
        }
        value_lists.push(values);
        tokens.eat(",");
    }
    let mut unknown_positions = BTreeSet::new();
    for values in &value_lists {
        rows.add(&source, values, || {
            let mut row = Vec::new();
            for (position, value) in values.iter().enumerate() {
                let cell = cell(value, syntax);
                if cell.is_none() && !syntax.scan(value).eat("null") {
                    unknown_positions.insert(position);
                }
                row.push(cell);
            }
            row
        });
    }
    if let Some(set) = rows.by_source.get_mut(&source) {
        set.unknown_positions.extend(unknown_positions);
    }
    Some(value_lists.len() as u64)
}

/// Finds `?`, `:name`, `%s` and `$1`, even within an expression such as `lower($1)`.
fn has_placeholder(value: &str, syntax: Syntax) -> bool {
    // Nearly all values of a dump are plain literals, which need no template.
    let may_have_one = value.contains(['?', ':', '%', '$']) && syntax.scan(value).nth(1).is_some();
    let is_placeholder = |slot: &Slot| matches!(slot, Slot::Placeholder(_));
    matches!(value.as_bytes(), [b'?' | b':' | b'%', ..] | [b'$', b'0'..=b'9', ..])
        || (may_have_one && parameterize(value, syntax).slots.iter().any(is_placeholder))
}

/// The value of a literal, which may have a type. Returns `None` for NULL and for any expression.
fn cell(sql: &str, syntax: Syntax) -> Cell {
    let mut scanner = syntax.scan(sql);
    let tokens: Vec<_> = scanner.by_ref().take_while(|token| token.text != "::").collect();
    // An operator after the cast, as in `'x'::text || 'y'`, makes this an expression.
    let has_operator = scanner.any(|token| {
        let is_symbol = token.class == Class::Symbol && token.nesting() == 0;
        (is_symbol && !token.is_any(&[",", ".", "::"]))
            || token.is_any(&["at", "is", "in", "like", "and", "or"])
    });
    if has_operator {
        return None;
    }
    match tokens[..] {
        [operator, value]
            if value.class == Class::Text
                && (operator.class != Class::Word || operator.is("not")) =>
        {
            None
        }
        // A string may follow a type or a character set, as in `DATE '2025-01-31'`.
        [value] | [_, value] if value.class == Class::Text => Some(value.value(syntax)),
        // MySQL dumps binary data as `0x…`, which PostgreSQL spells `\x…`.
        [value] if value.class == Class::Number => Some(value.text.replace("0x", "\\x")),
        [sign, value] if sign.text == "-" && value.class == Class::Number => {
            Some(format!("-{}", value.text))
        }
        [value] if value.is("true") => Some("t".into()),
        [value] if value.is("false") => Some("f".into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn insert_with_a_placeholder_adds_no_rows() {
        let mut rows = RowSets::default();
        for sql in ["insert into t values (1), ($1)", "insert into t values (lower(?))"] {
            assert_eq!(read_insert(sql, Syntax::default(), &mut rows), None);
        }
        assert!(rows.is_empty());
    }

    #[test]
    fn an_operand_is_not_the_value_of_its_expression() {
        for sql in ["-'5'::int", "not 't'", "'2025-01-31'::timestamp at time zone 'CET'"] {
            assert_eq!(cell(sql, Syntax::Postgres), None, "{sql}");
        }
    }

    #[test]
    fn quoted_csv_field_may_span_lines() {
        let mut rows = RowSets::default();
        let mut copy = CopyIn::parse("copy t (a, b) from stdin csv").unwrap();
        for line in ["", "1,\"x", "", "y\"", "2,z"] {
            copy.read(line, &mut rows);
        }
        assert_eq!(rows.by_source[&copy.source].count, 2);
    }
}
