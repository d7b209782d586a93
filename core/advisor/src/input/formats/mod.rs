//! Recognizes file formats by content, and parses them.
//!
//! `detect` offers the start of a file to each format in turn, and the first that recognizes it
//! supplies a parser. `postgres`, `mysql` and `vtgate` read query logs, `script` reads SQL files,
//! and `csv` reads tables of rows and, with `reports`, of statistics. Every parser fills the same
//! `Contents`, so later stages need not know the format.

mod csv;
mod dump_rows;
mod mysql;
mod postgres;
mod reports;
mod script;
mod splitter;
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

pub(super) const MAX_RECORD_BYTES: usize = 32 << 20;
/// The number of lines in which a log must show its format.
const HEAD_LINES: usize = 200;
const UNRECOGNIZED: &str = "unrecognized format; expected a schema dump, SQL statements, a PostgreSQL or MySQL log, \
    or CSV with a header (pg_stat_statements, pg_stats, table sizes or rows)";

/// A streaming parser for one file format.
pub(super) trait Format {
    /// Parses the next batch, which consists of whole lines. An entry may continue in the next
    /// batch.
    fn push(&mut self, text: &str, contents: &mut Contents) -> Result<()>;
    /// Handles the end of the file, and fails if the file is visibly truncated.
    fn finish(&mut self, contents: &mut Contents) -> Result<()>;
}

/// The name of a format and its parser.
type Detected = (&'static str, Box<dyn Format>);

/// Everything that is kept of a file.
#[derive(Default)]
pub(super) struct Contents {
    pub(super) source: Source,
    /// A hash of the file's decompressed bytes.
    pub(super) digest: u64,
    /// Whether the file lacks a final line break, which may mean that it was truncated.
    pub(super) ends_mid_line: bool,
    /// The file's schema definitions, with each statement on its original line.
    pub(super) ddl: String,
    pub(super) recorder: Recorder,
    pub(super) rows: RowSets,
    pub(super) sizes: Vec<TableSize>,
    /// By table and column. As in `pg_stats`, a negative `distinct` is a share of the rows.
    pub(super) stats: Vec<(QualifiedName, String, ColumnStats)>,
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
        summary.extend([if summary.is_empty() { "" } else { ", " }, part]);
    }

    pub(super) fn warn(&mut self, warning: &str) {
        if !self.source.warnings.iter().any(|it| it == warning) {
            self.source.warnings.push(warning.into());
        }
    }

    /// Completes the summary, and fails if the file had nothing that the advisor can use.
    pub(super) fn finish(mut self) -> Result<Self> {
        self.recorder.close_sessions();
        let (calls, templates) =
            (self.recorder.recording.calls(), self.recorder.recording.templates.len());
        if calls > 0 {
            self.summarize(&format!(
                "{} of {}",
                count(calls, "call"),
                count(templates as u64, "statement")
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
    let detectors = [
        csv::detect_report,
        vtgate::detect,
        mysql::detect,
        script::detect,
        postgres::detect,
        csv::detect_rows,
    ];
    detectors.iter().find_map(|detect| detect(head)).ok_or_else(|| {
        let is_aligned = head.lines().take(3).any(|it| it.contains("-+-"));
        if is_aligned {
            "this table is formatted for a terminal; export it with `psql --csv` or `mysql --batch`"
        } else {
            UNRECOGNIZED
        }
        .into()
    })
}

pub(super) fn decode(bytes: &[u8]) -> Cow<'_, str> {
    // Strict validation is much faster on valid text.
    core::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
}

pub(super) fn too_long(subject: &str) -> Result<()> {
    Err(format!("{subject} is longer than {} MB", MAX_RECORD_BYTES >> 20))
}

fn append_line(entry: &mut String, line: &str) -> Result<()> {
    entry.extend(["\n", line]);
    if entry.len() > MAX_RECORD_BYTES { too_long("a log entry") } else { Ok(()) }
}

/// Parses a counter or duration. The upper bound keeps sums from overflowing.
fn quantity(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|it| (0.0..1e15).contains(it))
}

pub(super) fn starts_with_date(text: &str) -> bool {
    let matches =
        |(byte, pattern): (u8, u8)| byte == pattern || pattern == b'0' && byte.is_ascii_digit();
    text.len() >= 10 && text.bytes().zip(*b"0000-00-00").all(matches)
}
