//! Streams the records of the CSV formats, and checks that they are complete.
//!
//! Three kinds of file are CSV: PostgreSQL's csvlog, reports such as `pg_stat_statements`, and the
//! rows of a table. The first record tells them apart and fixes the number of fields. A shorter
//! last record, or an open quote at the end, shows that the file was truncated.

use super::reports::Report;
use super::{Contents, Detected, Format, MAX_RECORD_BYTES, decode, postgres, too_long};
use crate::input::rows::RowSource;
use crate::input::{Result, truncated};
use crate::model::Cell;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use shardlab_base::text::csv::{RowReader, headers};

/// PostgreSQL's limit on the columns of a table.
const MAX_COLUMNS: usize = 1_600;
/// PostgreSQL's limit on the length of a name.
const MAX_NAME_BYTES: usize = 63;
/// A field with more words is taken for a value instead of a heading.
const MAX_NAME_WORDS: usize = 4;

/// The meaning of a CSV file's records.
enum Layout {
    /// PostgreSQL's csvlog, the only layout without a header.
    Log,
    Report(Report),
    Rows(RowSource),
}

/// The parser of all three layouts.
struct Csv {
    reader: RowReader,
    layout: Layout,
    /// The number of fields that every record must have.
    width: usize,
    /// The number of records read, including the header.
    records: u64,
}

fn detected(name: &'static str, head: &str, width: usize, layout: Layout) -> Detected {
    let parser = Csv { reader: RowReader::new(head.as_bytes()), layout, width, records: 0 };
    Detected { name, parser: Box::new(parser) }
}

/// Recognizes a csvlog by its first record, or a report by its header.
pub(super) fn detect_report(head: &str) -> Option<Detected> {
    let first = headers(head.as_bytes());
    if postgres::is_csvlog(&first) {
        return Some(detected("PostgreSQL csvlog", head, first.len(), Layout::Log));
    }
    let report = Report::detect(&first, head)?;
    Some(detected(report.name(), head, first.len(), Layout::Report(report)))
}

/// Whether a field of the first record looks like a column's name rather than a value.
pub(super) fn is_column_name(text: &str) -> bool {
    text.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && text.len() <= MAX_NAME_BYTES
        // A file without a header starts with a row, whose values must not become names.
        && !text.contains('@')
        && text.split(' ').count() <= MAX_NAME_WORDS
}

/// Recognizes a table's rows by a header of at least two distinct column names.
pub(super) fn detect_rows(head: &str) -> Option<Detected> {
    let columns = headers(head.as_bytes());
    let width = columns.len();
    let names: BTreeSet<_> = columns.iter().filter(|field| is_column_name(field)).collect();
    let is_header = names.len() == width && (2..=MAX_COLUMNS).contains(&width);
    let source = RowSource { columns, ..RowSource::default() };
    is_header.then(|| detected("CSV rows", head, width, Layout::Rows(source)))
}

/// An empty field is NULL, as are the spellings of NULL that PostgreSQL and MySQL export.
fn is_null(field: &[u8]) -> bool {
    matches!(field, b"" | b"\\N" | b"NULL")
}

fn parse_cell(field: &[u8]) -> Cell {
    (!is_null(field)).then(|| decode(field).into_owned())
}

impl Format for Csv {
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()> {
        let mut rest = text.as_bytes();
        while let Some(record) = self.reader.next(&mut rest, /* is_last_chunk */ false) {
            self.records += 1;
            if record.len() != self.width {
                let problem = format!(
                    "CSV record {} has {} of {} fields",
                    self.records,
                    record.len(),
                    self.width
                );
                let is_last = rest.trim_ascii().is_empty();
                return if is_last && record.len() < self.width {
                    truncated(&problem)
                } else {
                    Err(problem)
                };
            }
            match &self.layout {
                Layout::Log => postgres::read_csvlog(record, contents),
                // The header was read when the format was detected.
                _ if self.records == 1 => {}
                Layout::Report(report) => {
                    let may_be_cut = contents.ends_mid_line && rest.is_empty();
                    report
                        .read(record, may_be_cut, contents)
                        .map_err(|error| format!("CSV record {}: {error}", self.records))?;
                }
                Layout::Rows(source) => {
                    let row = || record.iter().map(|field| parse_cell(field)).collect();
                    contents.rows.add(source, record, row);
                    if let Some(rows) = contents.rows.by_source.get_mut(source) {
                        let nulls = (0..record.len()).filter(|field| is_null(&record[*field]));
                        rows.null_positions.extend(nulls);
                    }
                }
            }
        }
        if self.reader.pending_bytes() > MAX_RECORD_BYTES {
            too_long("a quoted field")
        } else {
            Ok(())
        }
    }

    fn finish(&mut self, contents: &mut Contents) -> Result<()> {
        if self.reader.pending_bytes() > 0 {
            return truncated(&format!("CSV record {} ends inside quotes", self.records + 1));
        }
        match self.layout {
            Layout::Log => return contents.finish_log(),
            _ if self.records < 2 => return Err("the file has a CSV header but no records".into()),
            _ if contents.ends_mid_line => {
                contents
                    .warn("The last record has no line break. Check that the file is complete.");
            }
            _ => {}
        }
        Ok(())
    }
}
