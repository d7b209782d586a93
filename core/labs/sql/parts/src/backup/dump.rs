//! Takes a backup on a worker, by reading every table from s0, then from s1, and so on.
//!
//! Writes continue meanwhile, so the rows fit together only if they come from one snapshot. All
//! reads therefore run in a single REPEATABLE READ transaction. With two shards, for example, the
//! worker begins that transaction, and runs one query per table with the prefix `on shard s0`, and
//! again with `on shard s1`. The query `on shard s2` then fails because there is no such shard,
//! which completes the backup. The option `per-shard` gives up consistency, by reading each shard
//! in a transaction of its own.
//!
//! Any other error aborts the transaction and loses its snapshot, so the rows read so far could not
//! be combined with later ones. If the error is transient, or a table is missing, the backup starts
//! over. Otherwise it ends with an alert. A table that stays missing also raises one.
//!
//! A transaction can outlive a schema change, so the backup also starts over if its tables get
//! other columns or the number of shards changes. Otherwise it could mix rows of two formats, or
//! miss the rows of s1 because they were merged into s0 after that had been read.

use super::{Backup, Dump, Event, has_same_row_formats, select_all};
use crate::bugs::PartBug;
use crate::padding::stored_rows;
use crate::{Part, PartContext, PartResult, is_transient};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::{Duration, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::{SqlError, SqlState};

/// The number of the only session.
const SESSION: u32 = 0;
/// Identifies the only statement and timer.
const TOKEN: u64 = 0;
/// A missing table raises no alert for this long, because the scenario may still be creating it.
const MISSING_TABLE_GRACE: Duration = Duration::seconds(1);

/// The statement that is running, or that will run when the timer fires.
#[derive(Clone, Copy, Debug)]
enum Phase {
    Begin,
    /// Reads the table at this position from the current shard.
    Read(usize),
    /// Ends the transaction, and begins another after a delay. If `has_failed` is set, the new
    /// transaction starts the backup over. Otherwise it reads the next shard of a `per-shard`
    /// backup.
    Rollback {
        has_failed: bool,
    },
    /// Ends the last transaction, after success or a permanent error.
    Finish,
}

/// The state machine that takes one backup. It runs one statement at a time.
#[derive(Clone, Debug)]
pub(super) struct Dumper {
    spec: Rc<Backup>,
    phase: Phase,
    /// The shard that is being read.
    shard: usize,
    /// The query with which a table was last read.
    last_query: Option<String>,
    dump: Dump,
    /// The catalog with which the current transaction began.
    catalog: Rc<Catalog>,
    /// The time from which a missing table raises an alert, or `None` once one has.
    alert_from: Option<Time>,
}

impl Dumper {
    pub(super) fn start(spec: Rc<Backup>, cx: &mut PartContext<'_>) -> Self {
        let mut dumper = Self {
            spec,
            phase: Phase::Begin,
            shard: 0,
            last_query: None,
            dump: Dump::new(),
            catalog: Rc::default(),
            alert_from: Some(cx.now() + MISSING_TABLE_GRACE),
        };
        dumper.enter(Phase::Begin, cx);
        dumper
    }

    /// Switches to `phase` and sends its statement.
    fn enter(&mut self, phase: Phase, cx: &mut PartContext<'_>) {
        self.phase = phase;
        // With `per-shard`, the transactions of the later shards continue the same dump.
        if matches!(phase, Phase::Begin) && self.shard == 0 {
            self.dump = vec![Vec::new(); self.spec.tables.len()];
            cx.trace(Event::Started);
        }
        let sql = match phase {
            Phase::Begin if cx.config.has_bug(PartBug::BackupReadCommitted) => "begin".into(),
            Phase::Begin => "begin isolation level repeatable read, read only".into(),
            Phase::Read(table) => {
                let query =
                    self.last_query.insert(select_all(&self.spec.tables[table], cx.catalog));
                format!("on shard s{} {query}", self.shard)
            }
            Phase::Rollback { .. } | Phase::Finish => "rollback".into(),
        };
        cx.execute(SESSION, sql, TOKEN);
    }

    /// Continues with the next table of this shard, or else with the next shard after a pause.
    fn finish_table(&mut self, table: usize, cx: &mut PartContext<'_>) {
        if table + 1 < self.spec.tables.len() {
            return self.enter(Phase::Read(table + 1), cx);
        }
        cx.trace(Event::Copied { shard: self.shard });
        self.shard += 1;
        if self.spec.per_shard {
            return self.enter(Phase::Rollback { has_failed: false }, cx);
        }
        self.phase = Phase::Read(0);
        cx.set_timer(TOKEN, self.pause_before_shard(cx));
    }

    /// The query that only confirms that no shard is left needs no pause.
    fn pause_before_shard(&self, cx: &PartContext<'_>) -> Duration {
        if self.shard < cx.catalog.layout.shard_count() {
            self.spec.stagger
        } else {
            Duration::ZERO
        }
    }

    /// Whether the schema has changed in such a way that further rows would not fit those read.
    fn is_outdated(&self, latest: &Catalog) -> bool {
        self.catalog.layout.shard_count() != latest.layout.shard_count()
            || !has_same_row_formats(&self.spec.tables, &self.catalog, latest)
    }

    fn start_over(&mut self, cx: &mut PartContext<'_>) {
        cx.trace(Event::Abandoned);
        self.shard = 0;
        self.enter(Phase::Rollback { has_failed: true }, cx);
    }

    fn on_error(&mut self, error: &SqlError, cx: &mut PartContext<'_>) {
        // Resharding changes the number of shards, so the backup reads until it runs out of them.
        // Only the first query of a shard after s0 can find that the shard does not exist.
        let is_new_shard = self.shard > 0 && matches!(self.phase, Phase::Read(0));
        if is_new_shard && error.state == SqlState::UndefinedObject {
            // The shard existed when the transaction began, so it has been merged into another.
            if self.shard < self.catalog.layout.shard_count() {
                return self.start_over(cx);
            }
            cx.trace(Event::Completed(core::mem::take(&mut self.dump), cx.config.budget));
            return self.enter(Phase::Finish, cx);
        }
        if error.state == SqlState::UndefinedTable
            && self.alert_from.is_some_and(|from| from <= cx.now())
        {
            self.alert_from = None;
            cx.report_error(format!("the backup is waiting for a table: {}", error.message));
        }
        if error.state == SqlState::UndefinedTable || is_transient(error) {
            return self.start_over(cx);
        }
        cx.trace(Event::Abandoned);
        cx.report_error(format!("the backup failed: {}", error.message));
        self.enter(Phase::Finish, cx);
    }
}

impl Part for Dumper {
    fn on_result(&mut self, _: u64, result: PartResult, cx: &mut PartContext<'_>) {
        match (self.phase, result) {
            (Phase::Finish, _) => {}
            (Phase::Rollback { has_failed }, _) => {
                self.phase = Phase::Begin;
                let pause = if has_failed { cx.config.tick } else { self.pause_before_shard(cx) };
                cx.set_timer(TOKEN, pause);
            }
            (_, Err(error)) => self.on_error(&error, cx),
            (Phase::Begin, Ok(_)) => {
                self.catalog = Rc::new(cx.catalog.clone());
                self.enter(Phase::Read(0), cx);
            }
            (Phase::Read(_), Ok(_)) if self.is_outdated(cx.catalog) => self.start_over(cx),
            // The query depends on the catalog: it needs aliases if a declared column is called
            // `rowid` and hides the row ID. If the catalog that came with this reply calls for
            // another query, the rows may lack their IDs, so the table is read again.
            (Phase::Read(table), Ok(_))
                if self.last_query != Some(select_all(&self.spec.tables[table], cx.catalog)) =>
            {
                self.enter(Phase::Read(table), cx);
            }
            (Phase::Read(table), Ok(reply)) => {
                self.dump[table].extend(stored_rows(&reply));
                self.finish_table(table, cx);
            }
        }
    }

    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_>) {
        self.enter(self.phase, cx);
    }
}
