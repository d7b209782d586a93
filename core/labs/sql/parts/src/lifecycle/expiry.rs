//! Row expiry: a worker deletes the rows that have outlived their TTL, like CockroachDB's TTL job.
//!
//! At each poll, the worker selects a batch of expired rows and deletes them by row ID. After a
//! full batch, it continues at once, because more rows may be waiting.
//!
//! The two statements are separate transactions, so the application can refresh a row in between.
//! For example, a session may be selected as expired just before its user returns and renews it.
//! The DELETE therefore also requires the time to be one of those that were selected.
//!
//! The crate root defines *worker*, *row ID* and *planted bug*.

use super::expiry_observer::ExpiryObserver;
use super::{Cutoff, SESSION, parse_age};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::shape::{identifier, literal};
use crate::{
    ClusterOptions, Footprint, Impact, ImpactKind, Observer, Part, PartContext, PartKind,
    PartResult, PartSpec, unhandled_option,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::value::Row;

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "expire",
        "a worker deletes the old rows of a table",
        "expire posts, ttl 1s"
    ),
    title: "Row expiry",
    example: "expire posts, ttl 1s",
    requires: "1 worker",
    background_work: BackgroundWork::Unmeasured,
    options: &[
        option_help!("ttl", "age at which a row expires, as a duration or in days", "ttl 1s"),
        option_help!(
            "column",
            "date, timestamp or milliseconds from which the age counts",
            "column created_at"
        ),
        option_help!("batch", "most rows deleted per transaction", "batch 100"),
        option_help!("poll", "interval between searches for expired rows", "poll 200ms"),
    ],
    metrics: &[
        MetricDoc::count(
            "expired-rows",
            "rows that row expiry deleted",
            "{subject} deleted {count} expired row[s]",
        ),
        MetricDoc::time(
            "expiry-lag",
            "longest time from a row's expiry to its deletion",
            "expired rows stayed readable for up to {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "safe-expiry",
        help: "row expiry deletes only rows that are older than their TTL",
        held: "only expired rows were deleted",
        violated: "a row was deleted before it expired ({value})",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::ExpireWithoutRecheck,
        keyword: "expire-without-recheck",
        help: "row expiry deletes the rows that it selected, even if they were refreshed meanwhile",
    }],
    parse,
};

// The tokens of the statements, which tell `on_result` how to continue. The timer uses `SELECT`.
const SELECT: u64 = 0;
const DELETE_FULL_BATCH: u64 = 1;
const DELETE_LAST_BATCH: u64 = 2;

/// The settings of an `expire` command.
#[derive(Debug)]
pub(super) struct ExpirySpec {
    pub(super) table: Rc<str>,
    /// The time column from which a row's age counts.
    pub(super) column: String,
    /// The query for the ID and the time of each row, to which a poll adds its cutoff.
    query: String,
    pub(super) ttl: Duration,
    /// The most rows that one DELETE removes.
    batch: usize,
    poll: Duration,
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut ttl = None;
    let mut column = "created_at";
    let mut batch = 100;
    let mut poll = Duration::millis(200);
    while reader.accept(",") {
        match reader.one_of(&["ttl", "column", "batch", "poll"])? {
            "ttl" => ttl = Some(parse_age(reader)?),
            "column" => column = reader.word("a column")?,
            "batch" => batch = reader.count("a batch size", 1, 1_000)? as usize,
            "poll" => poll = reader.interval("a poll interval")?,
            other => return unhandled_option(other, reader),
        }
    }
    let Some(ttl) = ttl else { return reader.expected_next("a lifetime, as in `, ttl 1s`") };
    let query = format!("select rowid, {} from {}", identifier(column), identifier(&table));
    Ok(Rc::new(ExpirySpec { table, column: column.into(), query, ttl, batch, poll }))
}

impl PartSpec for ExpirySpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0).then(|| "row expiry runs on a worker; add `1 worker`".into())
    }

    fn footprint<'a>(&'a self, name: &'a str) -> Footprint<'a> {
        Footprint {
            age_column: Some(&self.column),
            statements: vec![&self.query],
            ..Footprint::of_table(name)
        }
    }

    fn is_broken_by(&self, impact: &Impact, _: &Catalog) -> bool {
        let breaks_column =
            impact.is_on_column(&self.table, &self.column) && impact.kind.invalidates_statements();
        let hides_row_ids = impact.relation == *self.table && impact.kind == ImpactKind::HideRowIds;
        breaks_column || hides_row_ids || impact.renames_table(&self.table)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_worker() {
            return None;
        }
        cx.set_timer(SELECT, self.poll);
        Some(Box::new(Expiry { spec: self, cutoff: Cutoff::default(), casts_text: false }))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(ExpiryObserver::new(self))
    }
}

/// The expiry job on one worker. It stores no progress, so any worker can take over.
#[derive(Clone, Debug)]
struct Expiry {
    spec: Rc<ExpirySpec>,
    cutoff: Cutoff,
    /// Whether the last SELECT cast the time column from text to a timestamp. Text would compare
    /// alphabetically, whereas the cast fails on a value that is no time, which raises an alert.
    casts_text: bool,
}

impl Expiry {
    /// Looks for a batch of expired rows, or waits for the next poll if another worker is on duty.
    fn select(&mut self, cx: &mut PartContext<'_>) {
        if !cx.is_on_duty() {
            return cx.set_timer(SELECT, self.spec.poll);
        }
        self.casts_text = cx.is_text_column(&self.spec.table, &self.spec.column);
        let (query, column) = (&self.spec.query, identifier(&self.spec.column));
        let cast = if self.casts_text { "::timestamp" } else { "" };
        let (cutoff, batch) = (self.cutoff.literal(self.spec.ttl, cx.now()), self.spec.batch);
        let sql = format!("{query} where {column}{cast} < {cutoff} limit {batch}");
        cx.execute(SESSION, sql, SELECT);
    }

    /// Deletes the selected rows, each of which is a row ID and a time. Matching the time as well
    /// spares a row that was refreshed since the SELECT.
    fn delete(&self, rows: &[Row], cx: &mut PartContext<'_>) {
        let list = |index: usize| {
            Vec::from_iter(rows.iter().filter_map(|row| row.get(index)).map(literal)).join(", ")
        };
        let (row_ids, times) = (list(0), list(1));
        let (table, column) = (identifier(&self.spec.table), identifier(&self.spec.column));
        let mut sql = format!("delete from {table} where rowid in ({row_ids})");
        if !cx.config.has_bug(PartBug::ExpireWithoutRecheck) {
            sql += &format!(" and {column} in ({times})");
        }
        let is_full = rows.len() == self.spec.batch;
        cx.execute(SESSION, sql, if is_full { DELETE_FULL_BATCH } else { DELETE_LAST_BATCH });
    }
}

impl Part for Expiry {
    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_>) {
        if !cx.is_retired() {
            self.select(cx);
        }
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        // The rows that a retired job has selected may not have expired under the new TTL.
        if cx.is_retired() {
            return;
        }
        if result.is_ok() {
            self.cutoff.on_success();
        }
        match (token, result) {
            // The check follows the SELECT, because its reply brings the catalog up to date.
            (SELECT, Ok(_)) if cx.is_row_id_hidden(&self.spec.table) => cx.report_error(format!(
                "expire {}: the column `rowid` hides the row IDs that expiry needs",
                self.spec.table
            )),
            // The SELECT was written for an outdated catalog, and has compared text as text.
            (SELECT, Ok(_))
                if !self.casts_text && cx.is_text_column(&self.spec.table, &self.spec.column) =>
            {
                return self.select(cx);
            }
            (SELECT, Ok(reply)) if !reply.rows.is_empty() => return self.delete(&reply.rows, cx),
            (DELETE_FULL_BATCH, Ok(_)) => return self.select(cx),
            (_, Ok(_)) => {}
            (_, Err(error)) => {
                self.cutoff.on_error(&format!("expire {}", self.spec.table), &error, cx);
            }
        }
        cx.set_timer(SELECT, self.spec.poll);
    }
}
