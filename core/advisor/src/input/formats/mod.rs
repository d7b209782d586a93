//! Recognizes file formats by content, and parses them.
//!
//! `detect` offers the start of a file to each format in turn, and the first that recognizes it
//! supplies a parser. `postgres`, `mysql`, `vtgate` and `proxy` read query logs, `script` reads SQL
//! files, and `csv` reads tables of rows and, with `reports`, of statistics. Every parser fills the
//! same `Contents`, so later stages need not know the format.

mod copy_format;
mod csv;
mod dump_rows;
mod mysql;
mod postgres;
pub(super) mod proxy;
mod reports;
mod script;
mod splitter;
#[cfg(test)]
mod tests;
mod vtgate;

use super::recorder::Recorder;
use super::rows::RowSets;
use super::{Result, count, truncated};
use crate::model::{ColumnStats, Source};
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_import::reader::QualifiedName;

/// The limit on anything that must be in memory as a whole: a line, a statement or the schema.
pub(super) const MAX_RECORD_BYTES: usize = 32 << 20;
/// The number of lines in which a log must show its format.
const HEAD_LINES: usize = 200;
/// The length of a date in ISO 8601.
pub(super) const DATE_BYTES: usize = "YYYY-MM-DD".len();
/// Larger numbers in a file are refused, which keeps their sums from overflowing.
const MAX_QUANTITY: f64 = 1e15;
const MS_PER_SECOND: f64 = 1e3;
const UNRECOGNIZED: &str = "unrecognized format; expected a schema dump, SQL statements, a \
    PostgreSQL or MySQL log, or CSV with a header (pg_stat_statements, pg_stats, table sizes or \
    rows)";
const ALIGNED_TABLE: &str =
    "this table is formatted for a terminal; export it with `psql --csv` or `mysql --batch`";

/// A streaming parser for one file format.
pub(super) trait Format {
    /// Parses the next batch, which consists of whole lines. An entry may continue in the next
    /// batch.
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()>;
    /// Handles the end of the file, and fails if the file is visibly truncated.
    fn finish(&mut self, contents: &mut Contents) -> Result<()>;
}

/// The format of a file.
pub(super) struct Detected {
    /// The name that the user sees, such as `MySQL slow log`.
    pub(super) name: &'static str,
    pub(super) parser: Box<dyn Format>,
}

/// Everything that is kept of a file.
#[derive(Default)]
pub(super) struct Contents {
    /// The file's name, with the summary and the warnings that the user will see.
    pub(super) source: Source,
    /// A hash of the file's decompressed bytes.
    pub(super) digest: u64,
    /// Whether the file lacks a final line break, which may mean that it was truncated.
    pub(super) ends_mid_line: bool,
    /// The file's schema definitions, with each statement on its original line.
    pub(super) ddl: String,
    /// The statements that create or drop triggers, policies and the like, in their order.
    pub(super) unexported: Vec<super::unexported::Change>,
    /// Whether a SQL file is a log or a list of queries, rather than a schema or a migration.
    pub(super) is_query_log: bool,
    pub(super) recorder: Recorder,
    pub(super) rows: RowSets,
    pub(super) sizes: Vec<TableSize>,
    pub(super) stats: Vec<ReportedStats>,
}

/// One record of `pg_stats`.
pub(super) struct ReportedStats {
    pub(super) table: QualifiedName,
    pub(super) column: String,
    /// Its `distinct` may still be negative, which `pg_stats` uses for a share of the rows.
    pub(super) stats: ColumnStats,
}

/// The size of one table or partition, as a report of table sizes gives it.
pub(super) struct TableSize {
    pub(super) table: QualifiedName,
    pub(super) rows: Option<u64>,
    pub(super) bytes: Option<u64>,
}

impl Contents {
    /// Appends a phrase to the file's one-line summary.
    pub(super) fn summarize(&mut self, part: &str) {
        let summary = &mut self.source.summary;
        if !summary.is_empty() {
            summary.push_str(", ");
        }
        summary.push_str(part);
    }

    /// Adds a warning, unless the file already has the same one.
    pub(super) fn warn(&mut self, warning: &str) {
        if !self.source.warnings.iter().any(|known| known == warning) {
            self.source.warnings.push(warning.into());
        }
    }

    /// Completes the summary, and fails if the file had nothing that the advisor can use.
    pub(super) fn finish(mut self) -> Result<Self> {
        self.recorder.close_sessions();
        let calls = self.recorder.recording.calls();
        let templates = self.recorder.recording.templates.len() as u64;
        if calls > 0 {
            self.summarize(&format!(
                "{} of {}",
                count(calls, "call"),
                count(templates, "statement")
            ));
        } else if self.recorder.recording.is_traced {
            self.summarize("no queries");
        } else if self.ddl.is_empty()
            && self.rows.is_empty()
            && self.sizes.is_empty()
            && self.stats.is_empty()
        {
            return Err(format!(
                "read as {}, but it has no tables, rows or queries on the application's tables",
                self.source.format
            ));
        }
        Ok(self)
    }

    /// Marks the file as a log. Servers end every entry with a line break, so a log without a final
    /// one is truncated.
    fn finish_log(&mut self) -> Result<()> {
        self.recorder.recording.is_traced = true;
        if self.ends_mid_line { truncated("its last line is incomplete") } else { Ok(()) }
    }
}

/// Chooses the parser for a file from `head`, its first batch of lines.
pub(super) fn detect(head: &str) -> Result<Detected> {
    if head.trim().is_empty() {
        return Err("the file is empty".into());
    }
    // The order matters. A stderr log needs only one marker, which another file might quote, and
    // almost any line with a comma can pass for the header of rows.
    let detectors = [
        proxy::detect,
        csv::detect_report,
        vtgate::detect,
        mysql::detect,
        script::detect,
        postgres::detect,
        csv::detect_rows,
    ];
    detectors.iter().find_map(|detect| detect(head)).ok_or_else(|| {
        // `psql` and `mysql` draw a rule such as `---+---` below the header.
        let is_aligned = head.lines().take(3).any(|line| line.contains("-+-"));
        String::from(if is_aligned { ALIGNED_TABLE } else { UNRECOGNIZED })
    })
}

/// Decodes UTF-8, replacing any invalid bytes.
pub(super) fn decode(bytes: &[u8]) -> Cow<'_, str> {
    // Strict validation is much faster on valid text.
    core::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

pub(super) fn too_long(subject: &str) -> Result<()> {
    Err(format!("{subject} is longer than {} MB", MAX_RECORD_BYTES >> 20))
}

/// Continues a log entry that spans several lines.
fn append_line(entry: &mut String, line: &str) -> Result<()> {
    entry.extend(["\n", line]);
    if entry.len() > MAX_RECORD_BYTES { too_long("a log entry") } else { Ok(()) }
}

/// Parses a counter or a duration. Returns `None` if it is negative or absurdly large.
fn quantity(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|number| (0.0..MAX_QUANTITY).contains(number))
}

/// Whether the text starts with digits in the pattern `YYYY-MM-DD`.
pub(super) fn starts_with_date(text: &str) -> bool {
    let matches = |(byte, pattern): (u8, u8)| {
        if pattern == b'0' { byte.is_ascii_digit() } else { byte == pattern }
    };
    text.len() >= DATE_BYTES && text.bytes().zip(*b"0000-00-00").all(matches)
}
