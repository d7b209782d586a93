//! CSV files that describe a database: statements, column statistics and table sizes.
//!
//! These files are exports of views such as `pg_stat_statements` and `pg_stats`, or of the user's
//! own queries, so the names and order of their columns vary. The reader finds each field under any
//! of several names, and infers the subject of a file from the fields that are present. For
//! example, `query` with `calls` marks statement counters, and `relname` with `reltuples` marks
//! table sizes.

use super::csv::is_column_name;
use super::{Contents, TableSize, decode, quantity, starts_with_date};
use crate::input::recorder::Event;
use crate::input::scanner::Syntax;
use crate::input::statement::{is_incomplete, is_statement};
use crate::input::statistics::array_elements;
use crate::input::template::bindings_of_example;
use crate::input::{Result, truncated};
use crate::model::ColumnStats;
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
const HIDDEN_QUERY: &str = "<insufficient privilege>";

/// The kind of thing that each record of a report describes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    /// A statement with its number of calls.
    Counters,
    /// One call of a statement.
    Log,
    Statistics,
    Sizes,
}

/// The layout of a recognized CSV file: its subject and the position of each column.
pub(super) struct Report {
    subject: Subject,
    positions: BTreeMap<String, usize>,
}

/// One CSV record, whose cells can be looked up by field.
struct Record<'a> {
    report: &'a Report,
    cells: &'a [Vec<u8>],
}

impl Report {
    /// Recognizes a report by its header and by `head`, the start of the file.
    pub(super) fn detect(header: &[String], head: &str) -> Option<Self> {
        // A select list also has commas.
        header.first().filter(|it| it.is_empty() || is_column_name(it) && !it.contains(' '))?;
        let positions = header.iter().map(|it| it.to_lowercase()).zip(0..).collect();
        let report = Self { subject: Subject::Log, positions };
        let has = |field| report.position(field).is_some();
        let holds_sql = |position: usize| {
            column_of(head.as_bytes(), &header[position])
                .take(20)
                .any(|it| is_statement(&decode(&it)))
        };
        let subject = if has(&["attname"]) && has(&["n_distinct"]) && has(TABLE) {
            Subject::Statistics
        } else if report.position(QUERY).is_some_and(|it| has(&["calls"]) || holds_sql(it)) {
            if has(CALLS) { Subject::Counters } else { Subject::Log }
        } else {
            (has(TABLE) && (has(ROWS) || has(TOTAL_BYTES) || has(TABLE_BYTES)))
                .then_some(Subject::Sizes)?
        };
        Some(Self { subject, ..report })
    }

    pub(super) fn name(&self) -> &'static str {
        match self.subject {
            Subject::Counters if self.position(&["queryid", "total_exec_time"]).is_some() => {
                "pg_stat_statements"
            }
            Subject::Counters => "statement counts",
            Subject::Log => "CSV query log",
            Subject::Statistics => "pg_stats",
            Subject::Sizes => "table sizes",
        }
    }

    fn position(&self, field: Field<'_>) -> Option<usize> {
        field.iter().find_map(|it| self.positions.get(*it).copied())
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
        let last = cells.last().map(|it| decode(it)).filter(|it| may_be_cut && is_statement(it));
        if last.is_some_and(|it| is_incomplete(&it, Syntax::guess(&it))) {
            return truncated("its last statement is incomplete");
        }
        match self.subject {
            Subject::Counters | Subject::Log => record.read_statement(contents)?,
            Subject::Statistics => contents.stats.push((
                record.table(),
                record.text(&["attname"]).into(),
                record.stats()?,
            )),
            Subject::Sizes => contents.sizes.push(record.size()?),
        }
        Ok(())
    }
}

impl Record<'_> {
    fn text(&self, field: Field<'_>) -> Cow<'_, str> {
        self.report.position(field).map(|it| decode(&self.cells[it])).unwrap_or_default()
    }

    fn number(&self, field: Field<'_>) -> Result<Option<f64>> {
        let text = self.text(field);
        if matches!(&*text, "" | "NULL" | "\\N") {
            return Ok(None);
        }
        let number = text.parse().ok().filter(|it: &f64| it.abs() < 1e15);
        // The error does not quote the cell, because the cell may hold the user's data.
        number.map(Some).ok_or_else(|| format!("expected a number for {}", field[0]))
    }

    /// PostgreSQL reports -1 for an unknown count.
    fn count(&self, field: Field<'_>) -> Result<Option<u64>> {
        Ok(self.number(field)?.filter(|it| *it >= 0.0).map(|it| it as u64))
    }

    fn table(&self) -> QualifiedName {
        QualifiedName {
            schema: Some(self.text(SCHEMA).into_owned()).filter(|it| !it.is_empty()),
            name: self.text(TABLE).into(),
        }
    }

    fn read_statement(&self, contents: &mut Contents) -> Result<()> {
        let (query, example, calls) =
            (self.text(QUERY), self.text(&["example"]), self.count(CALLS)?);
        let is_log = self.report.subject == Subject::Log;
        match calls {
            _ if query == HIDDEN_QUERY => {
                return Err(
                    "the query is hidden; export it as a member of pg_read_all_stats".into()
                );
            }
            None if !is_log => return Err("expected a number of calls".into()),
            Some(0) => return Ok(()),
            _ => {}
        }
        let bindings = bindings_of_example(&query, &example);
        let sql = if bindings.is_none() && is_statement(&example) { &example } else { &query };
        let time = self.cells.iter().map(|it| decode(it)).find(|it| is_log && starts_with_date(it));
        let mean_ms = self.number(&["mean_exec_time", "mean_time"])?;
        contents.recorder.recording.is_traced = is_log;
        contents.recorder.record(&Event {
            sql,
            syntax: Syntax::guess(sql),
            session: &self.text(SESSION),
            time: &time.unwrap_or_default(),
            bindings: Some(&|| bindings.clone().unwrap_or_default()),
            calls,
            total_ms: self.number(TOTAL_MS)?.or_else(|| Some(mean_ms? * calls? as f64)),
            total_rows: self.count(&["rows"])?,
            ..Event::default()
        });
        Ok(())
    }

    fn stats(&self) -> Result<ColumnStats> {
        let array = |name| array_elements(&self.text(&[name])).unwrap_or_default();
        let shares = array("most_common_freqs")
            .into_iter()
            .map_while(|it| quantity(&it).filter(|it| *it <= 1.0));
        let (values, shares) = (array("most_common_vals"), shares.collect::<Vec<_>>());
        Ok(ColumnStats {
            distinct: self.number(&["n_distinct"])?.ok_or("expected a number for n_distinct")?,
            null_share: self.number(&["null_frac"])?.unwrap_or(0.0).clamp(0.0, 1.0),
            average_bytes: self.number(&["avg_width"])?.unwrap_or(0.0) as u32,
            common_values: values.into_iter().zip(shares).collect(),
            histogram: array("histogram_bounds"),
            correlation: self.number(&["correlation"])?.map(|it| it.clamp(-1.0, 1.0)),
        })
    }

    fn size(&self) -> Result<TableSize> {
        let index_bytes = self.count(INDEX_BYTES)?.unwrap_or(0);
        let bytes =
            self.count(TOTAL_BYTES)?.or(self.count(TABLE_BYTES)?.map(|it| it + index_bytes));
        Ok(TableSize { table: self.table(), rows: self.count(ROWS)?, bytes })
    }
}
