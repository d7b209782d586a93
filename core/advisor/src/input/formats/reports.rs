//! Reads the CSV files that describe a database: statements, column statistics and table sizes.
//!
//! These files are exports of views such as `pg_stat_statements` and `pg_stats`, or of the user's
//! own queries, so the names and order of their columns vary. The reader finds each field under any
//! of several names, and infers the subject of a file from the fields that are present. For
//! example, `query` with `calls` marks statement counters, and `relname` with `reltuples` marks
//! table sizes.

use super::csv::is_column_name;
use super::{Contents, MAX_QUANTITY, ReportedStats, TableSize, decode, quantity, starts_with_date};
use crate::input::matching::bindings_of_example;
use crate::input::recorder::Event;
use crate::input::scanner::Syntax;
use crate::input::statement::{is_incomplete, is_statement};
use crate::input::statistics::array_elements;
use crate::input::{Result, truncated};
use crate::model::{ColumnStats, CommonValue};
use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::csv::column_of;
use shardlab_sql_import::reader::QualifiedName;

/// The names under which a field may appear, best first.
type Field<'a> = &'a [&'a str];

const QUERY: Field<'_> = &[
    "query",
    "query_sample_text",
    "digest_text",
    "sql",
    "raw_sql",
    "sql_text",
    "query_text",
    "statement",
    "argument",
];
const CALLS: Field<'_> = &["calls", "count_star", "exec_count", "executions", "count"];
const TOTAL_MS: Field<'_> = &["total_exec_time", "total_time", "total_ms", "duration_ms"];
const SESSION: Field<'_> =
    &["session_id", "session", "connection_id", "con_id", "thread_id", "pid"];
const TABLE: Field<'_> = &["relname", "tablename", "table_name", "table"];
const SCHEMA: Field<'_> = &["schemaname", "nspname", "table_schema", "schema"];
const ROWS: Field<'_> =
    &["reltuples", "n_live_tup", "table_rows", "rows", "row_count", "row_estimate"];
const TOTAL_BYTES: Field<'_> = &["total_bytes", "pg_total_relation_size", "bytes", "size_bytes"];
const TABLE_BYTES: Field<'_> = &["table_bytes", "data_length", "pg_table_size", "pg_relation_size"];
const INDEX_BYTES: Field<'_> = &["index_bytes", "index_length", "pg_indexes_size"];
/// The number of records in which a column must show a statement to be taken for SQL.
const PROBED_RECORDS: usize = 20;
/// The text that `pg_stat_statements` shows in place of another user's query.
const HIDDEN_QUERY: &str = "<insufficient privilege>";

/// The kind of thing that each record of a report describes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// A statement with its number of calls.
    Counters,
    /// One call of a statement.
    Log,
    /// The distribution of one column's values.
    Statistics,
    /// The size of one table.
    Sizes,
}

/// The layout of a recognized CSV file: its subject and the position of each column.
pub(super) struct Report {
    subject: Subject,
    columns: Columns,
}

/// The columns of a CSV file.
struct Columns {
    /// By the column's name in lower case.
    positions: BTreeMap<String, usize>,
}

impl Columns {
    /// The position of the column that has the best of the field's names.
    fn position(&self, field: Field<'_>) -> Option<usize> {
        self.candidates(field).next()
    }

    /// The positions of all columns that have one of the field's names, best first.
    fn candidates(&self, field: Field<'_>) -> impl Iterator<Item = usize> {
        field.iter().filter_map(|name| self.positions.get(*name).copied())
    }
}

/// One CSV record, whose cells can be looked up by field.
struct Record<'a> {
    report: &'a Report,
    cells: &'a [Vec<u8>],
}

impl Report {
    /// Recognizes a report by its header and by `head`, the start of the file.
    pub(super) fn detect(header: &[String], head: &str) -> Option<Self> {
        // A select list also has commas, but its first field, such as `SELECT a`, has a space.
        // An empty first field is allowed, since an export may start with unnamed row numbers.
        let first = header.first()?;
        let is_heading = first.is_empty() || (is_column_name(first) && !first.contains(' '));
        if !is_heading {
            return None;
        }
        let positions = header.iter().map(|name| name.to_lowercase()).zip(0..).collect();
        let columns = Columns { positions };
        let has = |field| columns.position(field).is_some();
        let holds_sql = |position: usize| {
            let mut cells = column_of(head.as_bytes(), &header[position]).take(PROBED_RECORDS);
            cells.any(|cell| is_statement(&decode(&cell)))
        };
        // A table of the application may also have a column named `query` or `statement`, so
        // the name counts only beside `calls`, or if the column really holds SQL.
        let has_queries =
            || columns.candidates(QUERY).any(|position| has(&["calls"]) || holds_sql(position));
        let subject = if has(&["attname"]) && has(&["n_distinct"]) && has(TABLE) {
            Subject::Statistics
        } else if has_queries() {
            if has(CALLS) { Subject::Counters } else { Subject::Log }
        } else if has(TABLE) && (has(ROWS) || has(TOTAL_BYTES) || has(TABLE_BYTES)) {
            Subject::Sizes
        } else {
            return None;
        };
        Some(Self { subject, columns })
    }

    /// The name of the format, as the user sees it.
    pub(super) fn name(&self) -> &'static str {
        match self.subject {
            Subject::Counters
                if self.columns.position(&["queryid", "total_exec_time"]).is_some() =>
            {
                "pg_stat_statements"
            }
            Subject::Counters => "statement counts",
            Subject::Log => "CSV query log",
            Subject::Statistics => "pg_stats",
            Subject::Sizes => "table sizes",
        }
    }

    /// Adds one record to `contents`. If `may_be_cut` is set, an incomplete statement in the last
    /// cell is reported as a truncated file.
    pub(super) fn read(
        &self,
        cells: &[Vec<u8>],
        may_be_cut: bool,
        contents: &mut Contents,
    ) -> Result<()> {
        let record = Record { report: self, cells };
        if may_be_cut && cells.last().is_some_and(|cell| is_cut_statement(&decode(cell))) {
            return truncated("its last statement is incomplete");
        }
        match self.subject {
            Subject::Counters | Subject::Log => record.read_statement(contents)?,
            Subject::Statistics => contents.stats.push(ReportedStats {
                table: record.table(),
                column: record.text(&["attname"]).into(),
                stats: record.stats()?,
            }),
            Subject::Sizes => contents.sizes.push(record.size()?),
        }
        Ok(())
    }
}

fn is_null(cell: &str) -> bool {
    matches!(cell, "" | "NULL" | "\\N")
}

fn is_cut_statement(text: &str) -> bool {
    is_statement(text) && is_incomplete(text, Syntax::guess(text))
}

impl Record<'_> {
    /// The best of the field's cells that is not NULL, such as the digest of a statement that has
    /// no sample. Empty if there is none.
    fn text(&self, field: Field<'_>) -> Cow<'_, str> {
        let positions = self.report.columns.candidates(field);
        let mut cells = positions.map(|position| decode(&self.cells[position]));
        cells.find(|cell| !is_null(cell)).unwrap_or_default()
    }

    /// Returns `None` if the field is missing or NULL, and fails if it holds anything but a number.
    fn number(&self, field: Field<'_>) -> Result<Option<f64>> {
        let text = self.text(field);
        if text.is_empty() {
            return Ok(None);
        }
        let number = text.parse().ok().filter(|number: &f64| number.abs() < MAX_QUANTITY);
        // The error does not quote the cell, because the cell may hold the user's data.
        number.map(Some).ok_or_else(|| format!("expected a number for {}", field[0]))
    }

    /// Like `number`, but also `None` if negative, since PostgreSQL reports -1 for an unknown
    /// count.
    fn count(&self, field: Field<'_>) -> Result<Option<u64>> {
        Ok(self.number(field)?.filter(|number| *number >= 0.0).map(|number| number as u64))
    }

    fn table(&self) -> QualifiedName {
        QualifiedName {
            schema: Some(self.text(SCHEMA).into_owned()).filter(|schema| !schema.is_empty()),
            name: self.text(TABLE).into(),
        }
    }

    fn read_statement(&self, contents: &mut Contents) -> Result<()> {
        // The table `mysql.general_log` also lists preparations, which do not run the statement.
        if self.text(&["command_type"]) == "Prepare" {
            return Ok(());
        }
        let query = self.text(QUERY);
        let calls = self.count(CALLS)?;
        let is_log = self.report.subject == Subject::Log;
        if query == HIDDEN_QUERY {
            return Err("the query is hidden; export it as a member of pg_read_all_stats".into());
        }
        match calls {
            None if !is_log => return Err("expected a number of calls".into()),
            Some(0) => return Ok(()),
            _ => {}
        }
        // Some reports give one call with its values. If that call cannot be aligned with the
        // query, it is recorded instead, so that its values are not lost.
        let example = self.text(&["example"]);
        let bindings = bindings_of_example(&query, &example);
        let sql = if bindings.is_none() && is_statement(&example) { &example } else { &query };
        if sql.is_empty() && !is_log {
            contents.warn("Skipped the calls of records that have no statement.");
        }
        // Logs have many names for their time, so any cell that starts with a date will do.
        let mut texts = self.cells.iter().map(|cell| decode(cell));
        let time = if is_log { texts.find(|text| starts_with_date(text)) } else { None };
        let mean_ms = self.number(&["mean_exec_time", "mean_time"])?;
        contents.recorder.recording.is_traced = is_log;
        contents.recorder.record(&Event {
            sql,
            syntax: Syntax::guess(sql),
            session: &self.text(SESSION),
            time: &time.unwrap_or_default(),
            bindings: Some(&|| bindings.clone().unwrap_or_default()),
            calls,
            // Some reports give only the mean time of a call.
            total_ms: self.number(TOTAL_MS)?.or_else(|| Some(mean_ms? * calls? as f64)),
            total_rows: self.count(&["rows"])?,
            ..Event::default()
        });
        Ok(())
    }

    fn stats(&self) -> Result<ColumnStats> {
        let array = |name| array_elements(&self.text(&[name])).unwrap_or_default();
        let values = array("most_common_vals");
        let parse_share = |text: String| quantity(&text).filter(|share| *share <= 1.0);
        let shares = array("most_common_freqs").into_iter().map_while(parse_share);
        Ok(ColumnStats {
            distinct: self.number(&["n_distinct"])?.ok_or("expected a number for n_distinct")?,
            null_share: self.number(&["null_frac"])?.unwrap_or(0.0).clamp(0.0, 1.0),
            average_bytes: self.number(&["avg_width"])?.unwrap_or(0.0) as u32,
            common_values: values
                .into_iter()
                .zip(shares)
                .map(|(text, share)| CommonValue { text, share })
                .collect(),
            histogram: array("histogram_bounds"),
            correlation: self
                .number(&["correlation"])?
                .map(|correlation| correlation.clamp(-1.0, 1.0)),
        })
    }

    fn size(&self) -> Result<TableSize> {
        let index_bytes = self.count(INDEX_BYTES)?.unwrap_or(0);
        let total_bytes = self.count(TOTAL_BYTES)?;
        let table_bytes = self.count(TABLE_BYTES)?;
        let bytes = total_bytes.or(table_bytes.map(|bytes| bytes + index_bytes));
        Ok(TableSize { table: self.table(), rows: self.count(ROWS)?, bytes })
    }
}
