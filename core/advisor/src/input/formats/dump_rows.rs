//! Reads the rows in the INSERT and COPY statements of a dump.
//!
//! The statements are scanned, not run. Only literals yield values, and an INSERT with placeholders
//! such as `$1` is not treated as data.

use crate::input::rows::{RowSets, RowSource};
use crate::input::scanner::{Class, Scanner, Syntax, scan, unescape};
use crate::input::statement::table_name;
use crate::model::Cell;
use alloc::format;
use alloc::vec::Vec;
use core::mem::take;

/// Reads a table's name and its optional list of columns.
fn row_source(tokens: &mut Scanner<'_>) -> Option<RowSource> {
    let table = table_name(tokens)?;
    let columns = tokens.list().unwrap_or_default().into_iter().map(|it| scan(it).next()?.name());
    Some(RowSource {
        schema: table.schema,
        table: Some(table.name),
        columns: columns.collect::<Option<_>>()?,
    })
}

/// A `COPY … FROM stdin` statement whose data lines are being read.
pub(super) struct CopyIn {
    source: RowSource,
    is_csv: bool,
    expects_header: bool,
}

impl CopyIn {
    /// Recognizes COPY FROM stdin.
    pub(super) fn parse(sql: &str) -> Option<Self> {
        let mut tokens = scan(sql);
        tokens.eat("copy").then_some(())?;
        let source =
            row_source(&mut tokens).filter(|_| tokens.eat("from") && tokens.eat("stdin"))?;
        let has = |word| tokens.clone().any(|it| it.is(word));
        Some(Self { source, is_csv: has("csv"), expects_header: has("header") })
    }

    /// Adds one data line, in COPY's text format or in CSV, to `rows`.
    pub(super) fn read(&mut self, line: &str, rows: &mut RowSets) {
        if take(&mut self.expects_header) {
            return;
        }
        rows.add(&self.source, || {
            if self.is_csv {
                let cells = shardlab_base::text::csv::headers(line.as_bytes());
                cells.into_iter().map(|it| (!it.is_empty()).then_some(it)).collect()
            } else {
                line.split('\t').map(|it| (it != "\\N").then(|| unescape(it))).collect()
            }
        });
    }
}

/// Adds the rows of INSERT … VALUES and returns their number; `None` for any other statement.
pub(super) fn read_insert(sql: &str, syntax: Syntax, rows: &mut RowSets) -> Option<u64> {
    let mut tokens = syntax.scan(sql);
    tokens.next().filter(|it| it.is_any(&["insert", "replace"]))?;
    tokens.eat("ignore");
    tokens.eat("into");
    let source = row_source(&mut tokens)?;
    tokens
        .find(|it| !it.is_any(&["overriding", "system", "value"]))
        .filter(|it| it.is("values"))?;
    let mut count = 0;
    while let Some(values) = tokens.list() {
        if values
            .iter()
            .any(|it| matches!(it.as_bytes(), [b'?' | b':' | b'%', ..] | [b'$', b'0'..=b'9', ..]))
        {
            return None;
        }
        rows.add(&source, || values.iter().map(|it| cell(it, syntax)).collect());
        count += 1;
        tokens.eat(",");
    }
    Some(count)
}

/// The value of a literal, which may have a type. Other expressions are read as NULL.
fn cell(sql: &str, syntax: Syntax) -> Cell {
    let mut scanner = syntax.scan(sql);
    let tokens: Vec<_> = scanner.by_ref().take_while(|token| token.text != "::").collect();
    // An operator after the cast, as in `'x'::text || 'y'`, makes this an expression.
    if scanner.any(|token| {
        token.class == Class::Symbol && token.nesting() == 0 && !token.is_any(&[",", ".", "::"])
    }) {
        return None;
    }
    match tokens[..] {
        [value] | [_, value] if value.class == Class::Text => Some(value.value(syntax)),
        [value] if value.class == Class::Number => Some(value.text.replace("0x", "\\x")),
        [sign, value] if sign.text == "-" => Some(format!("-{}", value.text)),
        [value] if value.is_any(&["true", "false"]) => Some(value.text[..1].to_lowercase()),
        _ => None,
    }
}
