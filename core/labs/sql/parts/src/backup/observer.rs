//! Checks `consistent-backups`: a restored backup equals its tables at one moment of the backup.
//!
//! When a backup completes, `restore` loads it and computes a checksum. For the verdict,
//! `history` looks for a state of the tables with that checksum. For example, a backup that has the
//! debit of a transfer without its credit matches no state, and is a violation.
//!
//! The shards apply their shares of a commit at different times, and the run may end in between.
//! The history may then hold the debit of a transfer without its credit, and a backup with the same
//! defect would match it. If a backup matches only states with such a partly applied commit, the
//! invariant is therefore untested.
//!
//! If a standby replaces one of the tables, the application writes to the standby from then on, but
//! a backup still reads the old table. A backup that begins after that may match and yet lack the
//! new writes. It is untested too, unless it includes the standby's table.
//!
//! The crate root defines *untested*, *standby* and a shard's *share* of a commit.

use super::history::{History, Moment, Period, UnappliedShares};
use super::restore::{Restore, Restorer};
use super::{Backup, Dump, Event, INVARIANT, has_same_row_formats};
use crate::pruning::{IN_DOUBT_RETENTION, RETENTION};
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, Redirected, Status, StatusLine, Tables, Verdict};
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{BudgetRef, Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sim::Fault;
use shardlab_sql::SqlState;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::shard::Change;
use shardlab_sql::txn::{Timestamp, TxnId};

/// A backup that has been restored, and that awaits its final verdict.
#[derive(Clone, Debug)]
struct CompletedBackup {
    restore: Restore,
    period: Period,
    completed_at: Time,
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
    history: History,
    /// The latest catalog that has been added to `history`.
    history_catalog: Rc<Catalog>,
    restorer: Restorer,
    /// The highest commit timestamp so far, on any table.
    last_commit: Timestamp,
    /// When the first attempt of the unfinished backup began, if there is one.
    unfinished_since: Option<Time>,
    /// When the current attempt began, relative to the commits.
    start: Moment,
    copied_shards: usize,
    /// The number of row versions that have been overwritten while the worker holds one snapshot
    /// for all shards, and that cannot be collected. `None` while it holds no such snapshot.
    pinned: Option<u64>,
    /// The highest value of `pinned`, whether or not its backup completed.
    peak_pinned: u64,
    /// The node that takes the backup.
    worker: Option<NodeId>,
    /// The duration of the longest completed backup.
    longest: Duration,
    completed: Vec<CompletedBackup>,
    /// The worst verdict on the backups that have been pruned from `completed`.
    earlier_verdict: Option<Verdict>,
    /// Whether any restore or its `discrepancy` query has failed.
    has_failed_restore: bool,
    /// Whether the attempt that began at `start` may still complete.
    is_attempt_running: bool,
    /// The first trace event at which a standby outside the backup replaced one of its tables.
    failover_seq: Option<u32>,
}

impl BackupObserver {
    pub(super) fn new(spec: Rc<Backup>) -> Self {
        Self {
            history: History::new(spec.tables.clone()),
            restorer: Restorer::new(Rc::clone(&spec)),
            spec,
            ..Self::default()
        }
    }

    /// Records a committed change in the history, and counts the row version that it overwrites.
    fn on_change(&mut self, seq: u32, shard: usize, txn: TxnId, change: &Change) {
        self.last_commit = self.last_commit.max(change.timestamp);
        // A snapshot pins the old versions of all tables, not only of those in the backup.
        if let Some(pinned) = &mut self.pinned
            && change.before.is_some()
        {
            *pinned += 1;
            self.peak_pinned = self.peak_pinned.max(*pinned);
        }
        let definition = self.catalog.tables.get(&*change.table);
        if !definition.is_some_and(|definition| is_repeated_report(definition, shard)) {
            self.history.record(change, txn, seq, self.catalog.version);
        }
    }

    fn on_event(&mut self, meta: EventMeta, event: &Event) {
        self.worker = Some(meta.node);
        match event {
            Event::Started | Event::Abandoned => {
                self.unfinished_since.get_or_insert(meta.at);
                self.start = Moment { last_commit: self.last_commit, seq: meta.seq };
                self.copied_shards = 0;
                self.is_attempt_running = matches!(event, Event::Started);
                let takes_snapshot = matches!(event, Event::Started) && !self.spec.per_shard;
                self.pinned = takes_snapshot.then_some(0);
                self.dump_catalogs = vec![Rc::clone(&self.catalog)];
            }
            Event::Copied { shard } => self.copied_shards = shard + 1,
            Event::Completed(dump, budget) => self.on_completed(meta, dump, *budget),
        }
    }

    fn on_completed(&mut self, meta: EventMeta, dump: &Dump, budget: BudgetRef) {
        self.pinned = None;
        self.is_attempt_running = false;
        self.longest = self.longest_duration(meta.at);
        self.unfinished_since = None;
        let catalogs = core::mem::take(&mut self.dump_catalogs);
        let restore = self.restorer.restore(dump, &catalogs, budget, meta.at);
        let period = Period {
            start: self.start,
            end: Moment { last_commit: self.last_commit, seq: meta.seq },
            catalog_versions: catalogs.iter().map(|catalog| catalog.version).collect(),
        };
        let reads_abandoned_source = self.failover_seq.is_some_and(|seq| seq <= self.start.seq);
        self.has_failed_restore |= restore.checksum.is_err() || restore.discrepancy_error.is_some();
        self.completed.push(CompletedBackup {
            restore,
            period,
            completed_at: meta.at,
            reads_abandoned_source,
        });
    }

    /// The duration of the longest backup with all its attempts. An unfinished one counts with its
    /// age.
    fn longest_duration(&self, now: Time) -> Duration {
        let age = self.unfinished_since.map_or(Duration::ZERO, |start| now.since(start));
        self.longest.max(age)
    }

    fn has_completed(&self) -> bool {
        !self.completed.is_empty() || self.earlier_verdict.is_some()
    }

    fn on_redirected(&mut self, seq: u32, redirected: &Redirected) {
        let includes = |name: &str| self.spec.tables.iter().any(|table| table == name);
        if includes(&redirected.from) && !includes(&redirected.to) {
            self.failover_seq.get_or_insert(seq);
        }
    }

    /// The verdict on one completed backup.
    fn check(&self, backup: &CompletedBackup, tables: Tables<'_>) -> Verdict {
        let CompletedBackup { restore, period, reads_abandoned_source, .. } = backup;
        let violated = |text| Verdict::Violated(text, period.end.seq);
        let checksum = match &restore.checksum {
            Ok(checksum) => *checksum,
            Err(error) if error.state == SqlState::FeatureNotSupported => {
                return Verdict::Untested("a partition cannot be restored without its table");
            }
            Err(error) if error.is_interrupted() => {
                return Verdict::Untested("the restore test exceeded its execution budget");
            }
            Err(error) => return violated(format!("the restore test failed: {}", error.message)),
        };

        // A match is certain if it survives the worst assumption about unapplied shares, and a
        // violation is certain if even the best assumption yields no match.
        let has_match = |shares| self.history.had_state(checksum, period, shares, tables);
        if !has_match(UnappliedShares::AreUnknown) {
            return if has_match(UnappliedShares::AreIrrelevant) {
                Verdict::Untested("the backup includes a commit that a shard has yet to apply")
            } else {
                violated("the restored rows match no snapshot".into())
            };
        }

        if *reads_abandoned_source {
            return Verdict::Untested("the backup copied a table that a standby had replaced");
        }
        if restore.rows == 0 {
            return Verdict::Untested("the backup was empty");
        }
        let mut text = format!("{} restored from one snapshot", pluralize(restore.rows, "row"));
        // Any way of copying idle tables yields a snapshot, so the pass then says less.
        if !self.history.has_write_during(period) {
            text += "; no write overlapped the backup";
        }
        if let Some(error) = &restore.discrepancy_error {
            text += &format!("; the `discrepancy` query failed: {}", error.message);
        }
        Verdict::Holds(text)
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
                self.is_attempt_running = false;
            }
            Observation::OtherPart(event) => {
                if let Some(redirected) = event.get::<Redirected>() {
                    self.on_redirected(meta.seq, redirected);
                }
            }
            _ => {}
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        let old = core::mem::replace(&mut self.history_catalog, Rc::clone(&self.catalog));
        let names = &self.spec.tables;
        let keeps_rows = has_same_row_formats(names, &old, &self.catalog)
            && !names.iter().any(|name| tables.is_rewritten_since(name, old.version));
        self.history.add_version(self.catalog.version, keeps_rows);
    }

    fn prune(&mut self, tables: Tables<'_>) {
        for backup in core::mem::take(&mut self.completed) {
            // A commit that a shard has yet to apply may leave the backup untested.
            let is_settled = backup.period.end.last_commit < tables.settled_before();
            let patience = if is_settled { RETENTION } else { IN_DOUBT_RETENTION };
            if tables.now().since(backup.completed_at) < patience {
                self.completed.push(backup);
            } else {
                let verdict = self.check(&backup, tables);
                self.earlier_verdict = self.earlier_verdict.take().max(Some(verdict));
            }
        }
        let running = self.is_attempt_running.then_some(self.start);
        let oldest_start = self.completed.first().map(|backup| backup.period.start).or(running);
        self.history.prune(oldest_start.map_or(u32::MAX, |start| start.seq), tables);
        if !self.is_attempt_running {
            self.dump_catalogs.clear();
        }
        let versions = self.completed.iter().flat_map(|backup| &backup.period.catalog_versions);
        let current = self.dump_catalogs.first().unwrap_or(&self.catalog).version;
        self.history.prune_epochs(versions.copied().min().unwrap_or(current));
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        match keyword {
            "backup-time" => {
                self.has_completed().then(|| Number::time(self.longest_duration(now).0))
            }
            "restored-rows" => Some(Number::count(self.restorer.restored_rows)),
            "restore-discrepancy" => self.restorer.discrepancy(),
            "pinned-versions" => Some(Number::count(self.peak_pinned)),
            _ => None,
        }
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        let is_unfinished = !self.has_completed() || self.unfinished_since.is_some();
        match keyword {
            "restore-discrepancy" if self.spec.discrepancy.is_none() => None,
            "restore-discrepancy" if self.has_failed_restore => {
                Some("a restore or its `discrepancy` query failed")
            }
            "restore-discrepancy" if self.restorer.discrepancy().is_none() => {
                Some("a backup was never compared")
            }
            "backup-time" if is_unfinished => Some("a backup has not completed"),
            "pinned-versions" if !self.has_completed() && self.copied_shards == 0 => {
                Some("a backup has not read a shard")
            }
            _ => None,
        }
    }

    fn relies_on_rows(&self, _: &str) -> bool {
        false
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        if keyword != INVARIANT {
            return None;
        }
        let verdicts = self.completed.iter().map(|backup| self.check(backup, tables));
        let worst = verdicts.chain(self.earlier_verdict.clone()).max();
        Some(worst.unwrap_or(Verdict::Untested("no backup completed")))
    }

    fn status(&self, _: Time) -> Status {
        let shards = self.catalog.layout.shard_count();
        let mut status = vec![
            StatusLine::new("Shards copied", format!("{} of {shards}", self.copied_shards)),
            StatusLine::new("Pinned versions", Number::count(self.pinned.unwrap_or(0)).format()),
            StatusLine::new("Restored", pluralize(self.restorer.restored_rows, "row")),
        ];
        status.extend(
            self.restorer
                .discrepancy()
                .map(|amount| StatusLine::new("Discrepancy", amount.format())),
        );
        status
    }
}
