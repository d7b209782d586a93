//! Checks that a migration's two columns agree, and follows the versions of its table.
//!
//! A migration loses data if the application starts to rely on the new column while some row has a
//! missing or outdated value there. For example, if reads switch before the backfill, a row with
//! `likes = 5` and `like_count = NULL` violates `columns-agree`.
//!
//! The columns cannot be compared at the end of the run, because the old one has been dropped by
//! then. The observer therefore notes the latest commit timestamp at each `Switch`: when reads move
//! to the new column, and when writes to the old one stop. For its verdict, it reads the table at
//! those snapshots. A new column starts out as NULL, so a table whose old column is NULL in every
//! row shows nothing, and leaves the invariant untested.
//!
//! # Columns of different types
//!
//! Two columns agree if either value converts to the other. Usually the new value is the old one,
//! converted to the new type. But once reads have switched from an integer to a more precise type,
//! a dual write of 1.49 stores 1.49 in the new column and 1 in the old one, so only the opposite
//! conversion matches.
//!
//! # Later writes in a snapshot
//!
//! Timestamps normally come from a central service, the *oracle*, so a write that follows a switch
//! lies above its snapshot. A shard that assigns its own timestamps can commit such a write below
//! the snapshot, however. The write might then hide a wrong value, or change only the new column
//! and look like a violation. The observer keeps the row that the write replaced, and compares that
//! row instead.
//!
//! The parent module defines *release* and explains dual writes and the backfill.

use super::event::{Event, Released};
use super::{INVARIANT, Migration, Release, Step};
use crate::shape::literal;
use crate::{
    AppliedRequest, Observation, Observer, Status, StatusLine, TableSnapshot, Tables, Verdict,
};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::Time;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::Dialect;
use shardlab_sql::catalog::Table;
use shardlab_sql::executor::PhysicalExpr;
use shardlab_sql::shard::{Change, SchemaOp, ShardRequest, SharedChange};
use shardlab_sql::txn::{Outcome, Timestamp, TxnId};
use shardlab_sql::value::{Row, Value, cast};
use shardlab_workload::TrafficEvent;

/// A release that relies on the new column.
#[derive(Clone, Debug)]
struct Switch {
    /// The latest commit before the release.
    snapshot: Timestamp,
    /// The trace event at which the release began.
    seq: u32,
    /// By ID, the rows as they were before a later write committed below `snapshot`. `None` if that
    /// write inserted the row.
    overwritten: BTreeMap<i64, Option<Row>>,
}

impl Switch {
    /// Turns the `rows` of the snapshot into those that the table had when the release began.
    fn undo_later_writes<'r>(&'r self, mut rows: Vec<&'r Row>) -> Vec<&'r Row> {
        // A row's last value is its ID.
        rows.retain(|row| {
            !matches!(row.last(), Some(Value::Integer(id)) if self.overwritten.contains_key(id))
        });
        rows.extend(self.overwritten.values().flatten());
        rows
    }
}

/// Whether the column at position `to` holds what assigning the one at `from` to it would store.
fn is_converted(table: &Table, row: &Row, from: usize, to: usize) -> bool {
    // Storing a value may round it further, as in a TIMESTAMP(0) column.
    let expected = cast(&row[from], table.columns[to].data_type, Dialect::Postgres)
        .and_then(|value| table.column_value(to, &PhysicalExpr::Literal(value), row));
    expected.as_ref() == Ok(&row[to])
}

/// A definition of the migrated table that a shard will install if the job's `step` commits.
#[derive(Clone, Debug)]
struct StagedVersion {
    step: TxnId,
    table: Rc<Table>,
}

/// Checks `columns-agree`, and measures the progress of one migration.
#[derive(Clone, Debug, Default)]
pub(super) struct MigrationObserver {
    spec: Rc<Migration>,
    step: Option<Step>,
    release: Release,
    started_at: Option<Time>,
    finished_at: Option<Time>,
    /// The number of the table's version in the latest catalog.
    table_version: Option<u32>,
    /// The versions that await the outcome of their step, by shard.
    staged: BTreeMap<usize, Vec<StagedVersion>>,
    has_contract_begun: bool,
    /// The shards that have added the new column.
    expanded: BTreeSet<usize>,
    /// The shards that have dropped the old column.
    contracted: BTreeSet<usize>,
    backfilled_rows: u64,
    /// Whether the workload has sent a request since the migration began.
    has_requests: bool,
    /// Whether a transaction other than the backfill changed the table between the start of the
    /// migration and the end of dual writes.
    has_overlapping_write: bool,
    /// The latest transaction of the migration itself to commit.
    own_commit: Option<TxnId>,
    missing_column_errors: u64,
    retries: u64,
    /// The highest timestamp of any commit or schema change so far.
    last_commit: Timestamp,
    switches: Vec<Switch>,
}

impl MigrationObserver {
    pub(super) fn new(spec: Rc<Migration>) -> Self {
        Self { spec, ..Self::default() }
    }

    fn on_event(&mut self, meta: EventMeta, event: Event) {
        match event {
            Event::Started(step) | Event::Resumed(step, _) => {
                self.step = Some(step);
                self.has_contract_begun |= step == Step::Contract;
                self.started_at.get_or_insert(meta.at);
                if step == Step::Done {
                    self.finished_at.get_or_insert(meta.at);
                }
            }
            Event::Backfilled { rows, .. } => self.backfilled_rows += rows,
            Event::Retried => self.retries += 1,
            Event::MissingColumn => self.missing_column_errors += 1,
        }
    }

    fn on_released(&mut self, seq: u32, release: Release) {
        self.release = release;
        if release >= Release::ReadNew {
            self.switches.push(Switch {
                snapshot: self.last_commit,
                seq,
                overwritten: BTreeMap::new(),
            });
        }
    }

    /// Keeps the row that a change has replaced, if the change would otherwise show in the snapshot
    /// of an earlier switch.
    fn on_change(&mut self, change: &Change) {
        self.last_commit = self.last_commit.max(change.timestamp);
        if *change.table != *self.spec.table {
            return;
        }
        // Only a timestamp that a shard has assigned itself has a logical part. Any other that lies
        // below a snapshot was issued by the oracle before the release.
        let is_later_write = change.timestamp.logical > 0;
        for switch in &mut self.switches {
            if is_later_write && change.timestamp <= switch.snapshot {
                switch.overwritten.entry(change.row_id).or_insert_with(|| change.before.clone());
            }
        }
    }

    /// Follows the versions of the table that the database's jobs stage and install on a shard.
    fn on_applied(&mut self, applied: AppliedRequest<'_>) {
        let step = applied.context.txn.id;
        if let ShardRequest::StageSchema(operations) = applied.request
            && self.is_under_way()
        {
            for operation in operations {
                if let SchemaOp::Define(table) = operation
                    && table.name == self.spec.table
                {
                    let version = StagedVersion { step, table: Rc::clone(table) };
                    self.staged.entry(applied.shard).or_default().push(version);
                }
            }
        }
        let Some(outcome) = applied.effects.ended else { return };
        let Some(staged) = self.staged.get_mut(&applied.shard) else { return };
        let ended = staged.extract_if(.., |version| version.step == step).last();
        if let (Some(version), Outcome::Committed(_)) = (ended, outcome) {
            self.on_installed(applied.shard, &version.table);
        }
    }

    /// Counts a shard that has added the new column or dropped the old one.
    fn on_installed(&mut self, shard: usize, table: &Table) {
        if table.column_position(&self.spec.new).is_some() {
            self.expanded.insert(shard);
        }
        if self.has_contract_begun && table.column_position(&self.spec.old).is_none() {
            self.contracted.insert(shard);
        }
    }

    /// Compares the two columns in the rows as they were at `switch`. Returns `None` if they agree
    /// only because the old column is NULL in every row.
    fn compare(&self, tables: Tables<'_>, switch: &Switch) -> Option<Verdict> {
        let Migration { table, old, new, .. } = &*self.spec;
        let missing = Verdict::Untested("the table or a column was renamed or dropped meanwhile");
        let Some(TableSnapshot { table, rows }) = tables.at(table, switch.snapshot) else {
            return Some(missing);
        };
        // A later write may have replaced its row under a version with other columns.
        if switch.overwritten.values().flatten().any(|row| row.len() != table.columns.len() + 1) {
            return Some(missing);
        }
        let rows = switch.undo_later_writes(rows);
        let Some((source, target)) = table.column_position(old).zip(table.column_position(new))
        else {
            return Some(missing);
        };

        let agrees = |row: &Row| {
            is_converted(table, row, source, target) || is_converted(table, row, target, source)
        };
        let mut different = rows.iter().filter(|row| !agrees(row));
        if let Some(first) = different.next() {
            let count = pluralize(1 + different.count(), "row");
            let (expected, actual) = (literal(&first[source]), literal(&first[target]));
            let text = format!("{count} differed; first: {old} = {expected}, {new} = {actual}");
            return Some(Verdict::Violated(text, switch.seq));
        }

        let has_value = rows.iter().any(|row| !row[source].is_null());
        has_value.then(|| Verdict::Holds(self.describe_agreement(table, &rows, source, target)))
    }

    /// Describes a successful comparison of the old column at `source` with the new one at
    /// `target`. The text counts the values that do not survive a conversion back to the old type,
    /// such as 1.49 after a migration to an integer column.
    fn describe_agreement(
        &self,
        table: &Table,
        rows: &[&Row],
        source: usize,
        target: usize,
    ) -> String {
        let Migration { old, new, .. } = &*self.spec;
        let mut text = format!("{new} matched {old} in {}", pluralize(rows.len(), "row"));
        let is_altered = |row: &Row| {
            let original = cast(&row[target], table.columns[source].data_type, Dialect::Postgres);
            original.is_ok_and(|original| original != row[source])
        };
        let altered = rows.iter().filter(|row| is_altered(row)).count();
        if altered > 0 {
            text += &format!(", but the new type changed {}", pluralize(altered, "value"));
        }
        // An idle table needs no dual writes, so the pass then says less.
        if !self.has_overlapping_write {
            text += "; no write overlapped the migration";
        }
        if self.release < Release::StopOld {
            text += "; dual writes had not ended";
        }
        text
    }

    fn is_under_way(&self) -> bool {
        self.step.is_some_and(|step| step != Step::Done)
    }
}

impl Observer for MigrationObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(payload) => {
                if let Some(event) = payload.get::<Event>() {
                    self.on_event(meta, *event);
                } else if let Some(released) = payload.get::<Released>() {
                    self.on_released(meta.seq, released.release);
                }
            }
            Observation::Committed { changes, txn, .. } => {
                let is_migrating = self.is_under_way() && self.release < Release::StopOld;
                let changes_table = changes.iter().any(|change| *change.table == *self.spec.table);
                self.has_overlapping_write |=
                    is_migrating && changes_table && self.own_commit != Some(txn);
                changes.iter().for_each(|change| self.on_change(change));
            }
            Observation::Catalog(catalog) => {
                let table = catalog.tables.get(&self.spec.table);
                self.table_version = table.map(|table| table.version.number);
                self.last_commit = self.last_commit.max(catalog.version);
            }
            Observation::Workload(TrafficEvent::Began { .. }) => {
                self.has_requests |= self.started_at.is_some();
            }
            Observation::Applied(applied) => self.on_applied(applied),
            _ => {}
        }
    }

    fn on_own_commit(&mut self, _: EventMeta, txn: TxnId, _: &[SharedChange]) {
        self.own_commit = Some(txn);
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        Some(match keyword {
            "schema-change-time" => Number::time(
                self.finished_at.unwrap_or(now).since(self.started_at.unwrap_or(now)).0,
            ),
            "expanded-shards" => Number::count(self.expanded.len() as u64),
            "contracted-shards" => Number::count(self.contracted.len() as u64),
            "backfilled-rows" => Number::count(self.backfilled_rows),
            "missing-column-errors" => Number::count(self.missing_column_errors),
            "schema-change-retries" => Number::count(self.retries),
            _ => return None,
        })
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        match keyword {
            "schema-change-time" if self.started_at.is_none() => {
                Some("a column migration never began")
            }
            "missing-column-errors" if !self.has_requests => {
                Some("no request of a workload followed the start of a column migration")
            }
            _ => None,
        }
    }

    fn has_uncounted_work(&self, _: Tables<'_>) -> bool {
        self.is_under_way()
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        let verdicts = self.switches.iter().filter_map(|switch| self.compare(tables, switch));
        let untested = Verdict::Untested("reads never switched to a new column with values");
        (keyword == INVARIANT).then(|| verdicts.max().unwrap_or(untested))
    }

    fn status(&self, _: Time) -> Status {
        let version = self.table_version.map_or("none".into(), |number| format!("v{number}"));
        vec![
            StatusLine::new("Step", self.step.map_or("waiting", Step::name).into()),
            StatusLine::new("Application", self.release.behavior().into()),
            StatusLine::new("Table version", version),
            StatusLine::new("New column added", pluralize(self.expanded.len(), "shard")),
            StatusLine::new("Old column dropped", pluralize(self.contracted.len(), "shard")),
        ]
    }
}
