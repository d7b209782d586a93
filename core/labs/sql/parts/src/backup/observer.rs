//! Restores each backup into an empty database, and searches the history for a state that equals
//! it.
//!
//! States are compared by a checksum that is a sum over rows, so a commit can be subtracted from
//! it. The search starts from the last rows under the backup's schema, and undoes one commit after
//! another back to the start of the backup. For example, a backup with the debit of a transfer but
//! not its credit matches neither the state after that commit nor the one before it. A state that
//! the tables reached only after the backup does not count. If the schema changed during the
//! backup, the states under each of its versions are searched.
//!
//! Commits have two orders: that of their timestamps, and that in which the shards first apply
//! them. Both yield states of the tables, with one exception. A *local* transaction skips the
//! oracle, and can get a lower timestamp than a commit that preceded it. A snapshot between these
//! two timestamps has the second commit without the first (*causal reverse*), which the tables had
//! at no moment.
//!
//! The run may end before every shard has applied a commit. The part that is known would pass for
//! the whole, so a backup that matches only a state with such a commit is untested.
//!
//! A backup is not redirected to a promoted standby. One that begins after the promotion copies the
//! abandoned source, and is untested unless it includes the standby's table too.
//!
//! The *oracle* is the service that issues timestamps. The crate root defines *untested*,
//! *standby*, *row ID* and a shard's *share* of a commit.

use super::{Backup, Dump, Event, INVARIANT, select_all};
use crate::padding::stored_rows;
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, Redirected, Status, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::num::Wrapping;
use shardlab_base::cow_log::CowLog;
use shardlab_base::hash::StableHasher;
use shardlab_base::number::{DisplayUnit, MAX_MILLIONTHS, Number, pluralize};
use shardlab_base::{BudgetRef, Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sim::Fault;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};
use shardlab_sql::value::{Row, Type, cast};
use shardlab_sql::{Cluster, Dialect, SqlError, SqlResult, SqlState, Value};

/// A sum of row hashes, from which a commit can be subtracted.
type Checksum = Wrapping<u64>;

fn checksum<'r>(table: &str, rows: impl IntoIterator<Item = &'r Row>) -> Checksum {
    rows.into_iter().map(|row| Wrapping(StableHasher::of(&(table, row)))).sum()
}

/// Gives a new row ID to each row whose ID has occurred before. A row that moves to another shard
/// between two snapshots is in the backup twice. The restore loads rows by ID, so the second would
/// otherwise replace the first and hide the duplicate.
fn renumber_duplicates(rows: &mut [Row]) {
    let row_id = |row: &Row| match row.last() {
        Some(Value::Integer(id)) => Some(*id),
        _ => None,
    };
    let mut highest_id = rows.iter().filter_map(row_id).max().unwrap_or(0);
    let mut seen = BTreeSet::new();
    for row in rows {
        if let Some(Value::Integer(id)) = Rc::make_mut(row).last_mut()
            && !seen.insert(*id)
        {
            highest_id += 1;
            *id = highest_id;
        }
    }
}

/// The effect of one committed row change on the checksum.
#[derive(Clone, Copy, Debug)]
struct ChecksumChange {
    timestamp: Timestamp,
    catalog_version: Timestamp,
    difference: Checksum,
    /// The transaction that made the change.
    txn: TxnId,
    /// The trace event at which a shard applied the change.
    seq: u32,
}

/// How the search treats a commit that some shard has yet to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UnappliedShares {
    /// The missing shares do not concern the backup's tables.
    AreIrrelevant,
    /// The missing shares change these tables in an unknown way, so no state with the commit
    /// matches.
    AreUnknown,
}

/// Whether a snapshot includes a local transaction that followed one which it excludes.
fn has_causal_reverse(included: &[ChecksumChange], excluded: &[ChecksumChange]) -> bool {
    let Some(first_excluded) = excluded.iter().map(|commit| commit.seq).min() else { return false };
    included.iter().any(|commit| commit.txn.is_local() && commit.seq > first_excluded)
}

/// Takes `state` back through `changes`, the latest first, and returns each state on the way.
fn undo_in_order(mut state: Checksum, changes: &[ChecksumChange]) -> Vec<Checksum> {
    let mut states = vec![state];
    for change in changes.iter().rev() {
        state -= change.difference;
        states.push(state);
    }
    states
}

/// The result of restoring one completed backup, and the period in which the backup was taken.
#[derive(Clone, Debug)]
struct Restore {
    /// The checksum of the restored rows, or the error that stopped the restore.
    checksum: SqlResult<Checksum>,
    /// A mistake in the user's query says nothing against the backup.
    discrepancy_error: Option<SqlError>,
    /// The last commit before the backup began.
    earliest: Timestamp,
    /// The last commit before the backup ended.
    latest: Timestamp,
    /// The trace event at which the backup began.
    start_seq: u32,
    /// The trace event at which the backup completed.
    seq: u32,
    /// The versions of the catalog that were current during the backup.
    catalog_versions: Vec<Timestamp>,
    rows: u64,
    /// Whether a standby outside the backup had replaced one of its tables before it began.
    reads_abandoned_source: bool,
}

/// Derives the metrics of a backup from the trace, and checks `consistent-backups`.
#[derive(Clone, Debug, Default)]
pub(super) struct BackupObserver {
    spec: Rc<Backup>,
    catalog: Rc<Catalog>,
    /// The catalogs that have been current since the backup began, oldest first.
    dump_catalogs: Vec<Rc<Catalog>>,
    /// The change of the checksum by each commit since the deployment.
    commits: CowLog<ChecksumChange>,
    last_commit: Timestamp,
    /// When the current backup began.
    started_at: Time,
    /// The last commit before the current backup began.
    last_commit_at_start: Timestamp,
    /// The trace event at which the current backup began.
    start_seq: u32,
    copied_shards: usize,
    /// The versions overwritten so far, while a snapshot is held between shards.
    pinned: Option<u64>,
    /// The highest value of `pinned`, whether or not its backup completed.
    peak_pinned: u64,
    /// The node that takes the backup.
    worker: Option<NodeId>,
    /// The duration of the longest completed backup.
    longest: Duration,
    restores: Vec<Restore>,
    restored_rows: u64,
    /// The largest absolute result of the `discrepancy` query, in millionths.
    discrepancy: Option<i64>,
    /// The first trace event at which a standby outside the backup replaced one of its tables.
    failover_seq: Option<u32>,
}

impl BackupObserver {
    pub(super) fn new(spec: Rc<Backup>) -> Self {
        Self { spec, ..Self::default() }
    }

    /// Records the effect of a committed change on the checksum, and on the pinned versions.
    fn on_change(&mut self, seq: u32, shard: usize, txn: TxnId, change: &Change) {
        let Change { timestamp, table, before, after, .. } = change;
        self.last_commit = self.last_commit.max(*timestamp);
        self.pinned = self.pinned.map(|count| count + u64::from(before.is_some()));
        self.peak_pinned = self.peak_pinned.max(self.pinned.unwrap_or(0));
        let definition = self.catalog.tables.get(&**table);
        let is_repeated =
            definition.is_some_and(|definition| is_repeated_report(definition, shard));
        if !is_repeated && self.spec.tables.iter().any(|name| **name == **table) {
            self.commits.push(ChecksumChange {
                timestamp: *timestamp,
                catalog_version: self.catalog.version,
                difference: checksum(table, after.row()) - checksum(table, before),
                txn,
                seq,
            });
        }
    }

    fn on_event(&mut self, meta: EventMeta, event: &Event) {
        self.worker = Some(meta.node);
        let pinned = self.pinned.take().unwrap_or(0);
        match event {
            Event::Started | Event::Abandoned => {
                self.started_at = meta.at;
                self.last_commit_at_start = self.last_commit;
                self.copied_shards = 0;
                self.start_seq = meta.seq;
                self.dump_catalogs = vec![Rc::clone(&self.catalog)];
            }
            Event::Copied { shard, keeps_snapshot } => {
                self.copied_shards = shard + 1;
                self.pinned = keeps_snapshot.then_some(pinned);
            }
            Event::Completed(dump, budget) => self.on_completed(meta, dump, *budget),
        }
    }

    /// Restores the dump under the latest catalog that fits it.
    fn on_completed(&mut self, meta: EventMeta, dump: &Dump, budget: BudgetRef) {
        self.longest = self.longest.max(meta.at.since(self.started_at));
        let catalogs = core::mem::take(&mut self.dump_catalogs);
        let (mut checksum, mut discrepancy_error) = (Ok(Wrapping(0)), None);
        for catalog in catalogs.iter().rev() {
            let mut database = Cluster::unsharded(catalog);
            database.set_budget(budget);
            database.set_wall_clock(meta.at);
            checksum = self.restore(dump, catalog, &mut database);
            if checksum.is_ok() {
                discrepancy_error = self.measure_discrepancy(&mut database).err();
                break;
            }
        }
        self.restores.push(Restore {
            checksum,
            discrepancy_error,
            earliest: self.last_commit_at_start,
            latest: self.last_commit,
            start_seq: self.start_seq,
            seq: meta.seq,
            catalog_versions: catalogs.iter().map(|catalog| catalog.version).collect(),
            rows: self.restored_rows,
            reads_abandoned_source: self.failover_seq.is_some_and(|seq| seq <= self.start_seq),
        });
    }

    /// Loads `dump` into `database`, reads the rows back, and returns their checksum.
    fn restore(
        &mut self,
        dump: &Dump,
        catalog: &Catalog,
        database: &mut Cluster,
    ) -> SqlResult<Checksum> {
        let mut sum = Wrapping(0);
        self.restored_rows = 0;
        for (table, rows) in self.spec.tables.iter().zip(dump) {
            let Some(definition) = catalog.tables.get(table) else {
                return Err(SqlError::new(SqlState::FeatureNotSupported, "not a whole table"));
            };
            let mut rows = rows.clone();
            // Every shard has all rows of a reference table, so their repetition is no error.
            if !definition.is_reference() {
                renumber_duplicates(&mut rows);
            }
            // The row ID must be the only value beyond the declared columns.
            let width = definition.columns.len();
            let writes = rows.iter().map(|row| match row.get(width..) {
                Some([Value::Integer(row_id)]) => Ok((*row_id, Some(row))),
                _ => Err(SqlError::new(SqlState::BadCopyFileFormat, "the columns have changed")),
            });
            database.overwrite_rows(table, &writes.collect::<SqlResult<Vec<_>>>()?)?;
            let reply = database.run(&select_all(table, catalog))?.pop().unwrap_or_default();
            let restored = stored_rows(&reply);
            self.restored_rows += restored.len() as u64;
            sum += checksum(table, &restored);
        }
        Ok(sum)
    }

    /// Runs the scenario's `discrepancy` query on the restored database, and keeps its largest
    /// result.
    fn measure_discrepancy(&mut self, database: &mut Cluster) -> SqlResult<()> {
        let Some(query) = self.spec.discrepancy.clone() else { return Ok(()) };
        let reply = database.run_statement(query)?;
        // The query may return one difference per account, and any of them can reveal a torn
        // backup.
        for value in reply.rows.iter().filter_map(|row| row.first()) {
            let Value::Real(amount) = cast(value, Type::Real, Dialect::Postgres)? else { continue };
            // Rounding to a whole number would hide a difference of a few cents.
            let millionths = (amount.abs() * 1e6 + 0.5) as i64;
            self.discrepancy = self.discrepancy.max(Some(millionths));
        }
        Ok(())
    }

    fn discrepancy(&self) -> Option<Number> {
        let millionths = self.discrepancy?.min(MAX_MILLIONTHS);
        // A count is displayed without decimals.
        let unit =
            if millionths % 1_000_000 == 0 { DisplayUnit::Count } else { DisplayUnit::Ratio };
        Some(Number { millionths, unit })
    }

    fn on_redirected(&mut self, seq: u32, redirected: &Redirected) {
        let includes = |name: &str| self.spec.tables.iter().any(|table| table == name);
        if includes(&redirected.from) && !includes(&redirected.to) {
            self.failover_seq.get_or_insert(seq);
        }
    }

    /// Whether the tables had the checksum `restored` at some time during the backup.
    fn existed(
        &self,
        restored: Checksum,
        restore: &Restore,
        shares: UnappliedShares,
        tables: Tables<'_>,
    ) -> bool {
        let mut versions = restore.catalog_versions.iter();
        versions.any(|version| self.existed_under(*version, restored, restore, shares, tables))
    }

    /// Searches the states that the tables had during the backup, under the catalog `version`.
    fn existed_under(
        &self,
        version: Timestamp,
        restored: Checksum,
        restore: &Restore,
        shares: UnappliedShares,
        tables: Tables<'_>,
    ) -> bool {
        let last_rows = |table: &String| checksum(table, tables.rows_under(table, version));
        let mut last_state: Checksum = self.spec.tables.iter().map(last_rows).sum();
        let mut commits = self.commits_under(version);
        for commit in &mut commits {
            if shares == UnappliedShares::AreUnknown && tables.is_in_flight(commit.txn) {
                // No rows have this hash, so it spoils exactly the states that include the commit.
                let missing_share = Wrapping(StableHasher::of(&commit.txn));
                commit.difference += missing_share;
                last_state += missing_share;
            }
        }
        let undo_all = |commits: &[ChecksumChange]| {
            last_state - commits.iter().map(|commit| commit.difference).sum::<Checksum>()
        };

        // The states during the backup, in the order in which the shards applied the commits.
        commits.sort_by_key(|commit| commit.seq);
        let start = commits.partition_point(|commit| commit.seq < restore.start_seq);
        let end = commits.partition_point(|commit| commit.seq < restore.seq);
        let states = undo_in_order(undo_all(&commits[end..]), &commits[start..end]);

        // The states that a snapshot could have seen, in the order of the commit timestamps.
        commits.sort_by_key(|commit| commit.timestamp);
        let start = commits.partition_point(|commit| commit.timestamp <= restore.earliest);
        let end = commits.partition_point(|commit| commit.timestamp <= restore.latest);
        let snapshots = undo_in_order(undo_all(&commits[end..]), &commits[start..end]);
        // Each snapshot includes the commits before `cut`.
        for (cut, snapshot) in (start..=end).rev().zip(snapshots) {
            // Looking for a causal reverse takes a pass over the commits, so only a match is
            // examined.
            if snapshot == restored && !has_causal_reverse(&commits[..cut], &commits[cut..]) {
                return true;
            }
        }
        states.contains(&restored)
    }

    /// The net change of each transaction under the catalog `version`, at its first trace event.
    fn commits_under(&self, version: Timestamp) -> Vec<ChecksumChange> {
        let mut commits = BTreeMap::<TxnId, ChecksumChange>::new();
        for change in self.commits.iter_from(0).filter(|change| change.catalog_version == version) {
            let commit = commits.entry(change.txn);
            commit.and_modify(|commit| commit.difference += change.difference).or_insert(*change);
        }
        commits.into_values().filter(|commit| commit.difference != Wrapping(0)).collect()
    }

    /// Judges one completed backup.
    fn check(&self, restore: &Restore, tables: Tables<'_>) -> Verdict {
        let violated = |text| Verdict::Violated(text, Some(restore.seq));
        match &restore.checksum {
            Err(error) if error.state == SqlState::FeatureNotSupported => {
                Verdict::Untested("a partition cannot be restored without its table")
            }
            Err(error) if error.is_interrupted() => {
                Verdict::Untested("the restore test exceeded its execution budget")
            }
            Err(error) => violated(format!("the restore test failed: {}", error.message)),
            Ok(sum) if !self.existed(*sum, restore, UnappliedShares::AreUnknown, tables) => {
                if self.existed(*sum, restore, UnappliedShares::AreIrrelevant, tables) {
                    Verdict::Untested("the backup includes a commit that a shard has yet to apply")
                } else {
                    violated("the restored rows match no snapshot".into())
                }
            }
            Ok(_) if restore.reads_abandoned_source => {
                Verdict::Untested("the backup copied a table that a standby had replaced")
            }
            Ok(_) if restore.rows == 0 => Verdict::Untested("the backup was empty"),
            Ok(_) => {
                let mut text =
                    format!("{} restored from one snapshot", pluralize(restore.rows, "row"));
                if let Some(error) = &restore.discrepancy_error {
                    text += &format!("; the `discrepancy` query failed: {}", error.message);
                }
                Verdict::Holds(text)
            }
        }
    }
}

impl Observer for BackupObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(payload) => {
                if let Some(event) = payload.get::<Event>() {
                    self.on_event(meta, event);
                }
            }
            Observation::Committed { shard, txn, changes, .. } => {
                changes.iter().for_each(|change| self.on_change(meta.seq, shard, txn, change));
            }
            Observation::Catalog(catalog) => {
                self.catalog = Rc::clone(catalog);
                self.dump_catalogs.push(Rc::clone(catalog));
            }
            // The snapshot belongs to the worker's session, which does not survive a crash.
            Observation::Fault(Fault::Crashed) if self.worker == Some(meta.node) => {
                self.pinned = None;
            }
            Observation::OtherPart(event) => {
                if let Some(redirected) = event.get::<Redirected>() {
                    self.on_redirected(meta.seq, redirected);
                }
            }
            _ => {}
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        match keyword {
            "backup-time" => (!self.restores.is_empty()).then(|| Number::time(self.longest.0)),
            "restored-rows" => Some(Number::count(self.restored_rows)),
            "restore-discrepancy" => self.discrepancy(),
            "pinned-versions" => Some(Number::count(self.peak_pinned)),
            _ => None,
        }
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        let verdicts = self.restores.iter().map(|restore| self.check(restore, tables));
        (keyword == INVARIANT)
            .then(|| verdicts.max().unwrap_or(Verdict::Untested("no backup completed")))
    }

    fn status(&self, _: Time) -> Status {
        let shards = self.catalog.layout.shard_count();
        let mut status = vec![
            ("Shards copied", format!("{} of {shards}", self.copied_shards)),
            ("Pinned versions", Number::count(self.pinned.unwrap_or(0)).format()),
            ("Restored", pluralize(self.restored_rows, "row")),
        ];
        status.extend(self.discrepancy().map(|amount| ("Discrepancy", amount.format())));
        status
    }
}
