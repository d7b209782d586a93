//! A logical backup, which reads tables with ordinary queries, one shard after another.
//!
//! Writes continue during a backup, so it is consistent only if all shards are read at one
//! snapshot. By default the worker therefore holds a single REPEATABLE READ transaction, as
//! `pg_dump` does. The price is that the shards must keep old row versions until it ends.
//!
//! With `per-shard`, each shard is read in a transaction of its own. If 10 dollars move from an
//! account on s0 to one on s1 between the two reads, the backup has the credit without the debit,
//! and a restore creates money.
//!
//! `dump` takes the backup on a worker. `observer` checks it, by comparing the result of `restore`
//! with the `history` of the tables.
//!
//! The crate root defines *worker*, *observer* and *row ID*.

mod dump;
mod history;
mod observer;
mod periods;
mod restore;

pub use periods::BackupPeriods;

use super::{Deployment, Observer, Part, PartContext, PartKind, PartSpec, Payload};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, unhandled_option};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::pluralize;
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{BudgetRef, Duration, command_doc};
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::Dialect;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::parse as parse_sql;
use shardlab_sql::parse::statement::{ParsedStatement, Statement};
use shardlab_sql::value::Row;

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "backup",
        "copies a table from all shards and tests a restore",
        "backup posts"
    ),
    title: "Backup",
    example: "backup posts",
    requires: "1 worker",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("including", "further tables", "including \"users comments\""),
        option_help!("per-shard", "takes a separate snapshot of each shard"),
        option_help!("stagger", "delay between two shards", "stagger 100ms"),
        option_help!(
            "discrepancy",
            "a query that should return 0 after a restore",
            "discrepancy \"select count(*) from posts where likes < 0\""
        ),
    ],
    metrics: &[
        MetricDoc::time(
            "backup-time",
            "duration of the longest backup, including its failed attempts",
            "the backup took {value}",
        ),
        MetricDoc::count(
            "restored-rows",
            "rows restored from the last backup",
            "{count} [row was|rows were] restored",
        ),
        MetricDoc::count(
            "restore-discrepancy",
            "largest absolute result of `discrepancy` on a restored backup",
            "the restored backup was off by {value}",
        ),
        MetricDoc::count(
            "pinned-versions",
            "most old row versions that one backup snapshot kept from collection",
            "the backup pinned {count} old row version[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "a restored backup equals the committed rows at one moment during the backup",
        held: "the backup restored one moment's state",
        violated: "the backup restored a state that never existed",
    }],
    events: &[KeywordDoc::new("backup-completed", "a backup has read its last shard")],
    bugs: &[BugDoc {
        bug: PartBug::BackupReadCommitted,
        keyword: "backup-read-committed",
        help: "a backup runs at READ COMMITTED, so each statement takes a new snapshot",
    }],
    parse,
};

const INVARIANT: &str = "consistent-backups";

/// The settings of a `backup` command.
#[derive(Debug, Default)]
struct Backup {
    tables: Vec<String>,
    /// Whether each shard is read in a transaction of its own.
    per_shard: bool,
    /// The pause between two shards.
    stagger: Duration,
    /// A query whose result should be 0 on a correctly restored database.
    discrepancy: Option<Statement>,
}

#[expect(clippy::needless_pass_by_value, reason = "the signature of `PartKind::parse`")]
fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = Backup { tables: vec![(*table).into()], ..Backup::default() };
    while reader.accept(",") {
        match reader.one_of(&["including", "per-shard", "stagger", "discrepancy"])? {
            "including" => {
                let names = reader.text("table names")?.split([' ', ',']);
                spec.tables.extend(names.filter(|name| !name.is_empty()).map(String::from));
            }
            "per-shard" => spec.per_shard = true,
            "stagger" => spec.stagger = reader.duration("a delay")?,
            "discrepancy" => spec.discrepancy = Some(parse_query(reader)?),
            other => return unhandled_option(other, reader),
        }
    }
    spec.tables.sort();
    spec.tables.dedup();
    Ok(Rc::new(spec))
}

fn parse_query(reader: &mut Reader<'_, '_>) -> ParseResult<Statement> {
    match parse_sql(&shardlab_workload::read_sql(reader)?, Dialect::Postgres).as_deref() {
        Ok([ParsedStatement { statement: query @ Statement::Query(_), .. }]) => Ok(query.clone()),
        Ok(_) => reader.expected("one SELECT"),
        Err(error) => reader.fail(error.message.clone()),
    }
}

impl PartSpec for Backup {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0).then(|| "a backup runs on a worker; add `1 worker`".into())
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        let is_salted = self.tables.iter().any(|table| other.is("salt", table));
        let side_table = super::hot::Mode::Salt.side_table(&other.name)?;
        (is_salted && !self.tables.contains(&side_table))
            .then_some("the backup lacks salted increments unless it includes the `_salts` table")
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.worker() != Some(cx.node()) {
            return None;
        }
        Some(Box::new(dump::Dumper::start(self, cx)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::BackupObserver::new(self))
    }
}

/// The rows of each table in `Backup::tables`, ending in their row IDs.
type Dump = Vec<Vec<Row>>;

/// The query that reads the rows of `table` with their row IDs. A column of the table that is
/// itself called `rowid` would hide the row ID, so the columns up to that one get aliases.
fn select_all(table: &str, catalog: &Catalog) -> String {
    let query = format!("select *, rowid from {}", super::shape::identifier(table));
    let namesake = catalog.table(table).and_then(|definition| definition.column_position("rowid"));
    let Some(namesake) = namesake else { return query };
    let aliases: Vec<String> = (0..=namesake).map(|position| format!("c{position}")).collect();
    format!("{query} as renamed ({})", aliases.join(", "))
}

/// Whether the rows of each named table have the same columns under both catalogs.
fn has_same_row_formats(tables: &[String], old: &Catalog, new: &Catalog) -> bool {
    let format = |table: Rc<Table>| (table.created_at, table.version.row_format());
    tables.iter().all(|name| old.table(name).map(format) == new.table(name).map(format))
}

/// The trace events from which the observer follows a backup.
#[derive(Debug)]
enum Event {
    Started,
    /// All tables have been read from `shard`.
    Copied {
        shard: usize,
    },
    /// An error has ended this attempt, whose rows are discarded.
    Abandoned,
    /// The backup is complete. The event carries the rows, because the trace stands in for the
    /// backup storage, and the execution budget that limits the restore test.
    Completed(Dump, BudgetRef),
}

impl Payload for Event {
    fn kind(&self) -> &'static str {
        if matches!(self, Self::Completed(..)) { "backup-completed" } else { "backup" }
    }

    fn describe(&self) -> String {
        match self {
            Self::Started => "begins a backup".into(),
            Self::Copied { shard } => format!("has backed up s{shard}"),
            Self::Abandoned => "abandons the backup after an error".into(),
            Self::Completed(dump, _) => {
                format!("completes a backup of {}", pluralize(dump.iter().flatten().count(), "row"))
            }
        }
    }
}
