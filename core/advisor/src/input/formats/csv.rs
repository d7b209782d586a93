//! Streams the records of the CSV formats, and checks that they are complete.
//!
//! Three kinds of file are CSV: PostgreSQL's csvlog, reports such as `pg_stat_statements`, and the
//! rows of a table. The first record tells them apart and fixes the number of fields. A shorter
//! last record, or an open quote at the end, shows that the file was truncated.

use super::reports::Report;
use super::{Contents, Detected, Format, MAX_RECORD_BYTES, decode, postgres, too_long};
use crate::input::rows::RowSource;
use crate::input::{Result, truncated};
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::csv::{RowReader, headers};

const MAX_COLUMNS: usize = 1_600;

/// The meaning of a CSV file's records.
enum Layout {
    Log,
    Report(Report),
    Rows(RowSource),
}

struct Csv {
    reader: RowReader,
    layout: Layout,
    /// The number of fields that every record must have.
    width: usize,
    records: u64,
}

fn open(head: &str, width: usize, layout: Layout) -> Box<dyn Format> {
    Box::new(Csv { reader: RowReader::new(head.as_bytes()), layout, width, records: 0 })
}

/// Recognizes a csvlog by its first record, or a report by its header.
pub(super) fn detect_report(head: &str) -> Option<Detected> {
    let first = headers(head.as_bytes());
    if postgres::is_csvlog(&first) {
        return Some(("PostgreSQL csvlog", open(head, first.len(), Layout::Log)));
    }
    let report = Report::detect(&first, head)?;
    Some((report.name(), open(head, first.len(), Layout::Report(report))))
}

/// Whether a field of the first record looks like a column's name rather than a value.
pub(super) fn is_column_name(text: &str) -> bool {
    text.starts_with(|it: char| it.is_alphabetic() || it == '_')
        && text.len() < 64
        // A file without a header starts with a row, whose values must not become names.
        && !text.contains('@')
        && text.split(' ').count() <= 4
}

/// Recognizes a table's rows by a header of at least two distinct column names.
pub(super) fn detect_rows(head: &str) -> Option<Detected> {
    let columns = headers(head.as_bytes());
    let width = columns.len();
    let names: BTreeSet<_> = columns.iter().filter(|it| is_column_name(it)).collect();
    let is_header = names.len() == width && (2..=MAX_COLUMNS).contains(&width);
    is_header.then(|| {
        ("CSV rows", open(head, width, Layout::Rows(RowSource { columns, ..RowSource::default() })))
    })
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
                return if rest.trim_ascii().is_empty() && record.len() < self.width {
                    truncated(&problem)
                } else {
                    Err(problem)
                };
            }
            match &self.layout {
                Layout::Log => postgres::read_csvlog(record, contents),
                _ if self.records == 1 => {}
                Layout::Report(report) => {
                    let may_be_cut = contents.ends_mid_line && rest.is_empty();
                    report
                        .read(record, may_be_cut, contents)
                        .map_err(|error| format!("CSV record {}: {error}", self.records))?;
                }
                Layout::Rows(source) => {
                    let cell = |it: &Vec<u8>| {
                        (!matches!(&it[..], b"" | b"\\N" | b"NULL"))
                            .then(|| decode(it).into_owned())
                    };
                    contents.rows.add(source, || record.iter().map(cell).collect());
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
