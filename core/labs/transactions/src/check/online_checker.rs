//! Checks the isolation of a workload's transactions while they run. The crate root defines the
//! terms.
//!
//! A history is serializable if the dependencies between its transactions form no cycle. A workload
//! commits far too many transactions to search for cycles after each, but a search is rarely
//! needed. A new transaction can close a cycle only if it must be serialized before one that has
//! already committed, which is then its *successor*.
//!
//! The checker therefore works in two stages. First, `serial_order` tries to fit the transaction
//! into a serial order of the earlier ones, which is cheap and usually succeeds. A transaction that
//! does not fit, or that takes part in a dirty read, is a *suspect*. Only a suspect triggers the
//! second stage, an exact check of the transactions that its cycle could contain.
//!
//! Two limits bound the work: the checker retains only a sliding [`Window`] of transactions, and
//! examines `CHECK_BUDGET` in each `BUDGET_PERIOD`. If either keeps it from clearing a suspect, the
//! levels that the suspect could have violated are untested, but the checker goes on. It forgets
//! the versions that were replaced before the window, unless an open transaction may need them.
//!
//! For example, two clients read x = 10 and both write 11. The first fits at the end of the order.
//! The second must both precede and follow it, so the transactions since the first are checked
//! exactly (`exact_check`), which finds the lost update.
//!
//! The checker relies on a row's newer versions having greater IDs, and keeps one finding for each
//! phenomenon. A read also depends on the rows that it did not find, which `row_catalog` supplies,
//! so phantoms are found too.

use super::exact_check::{WorkloadTxn, check_window};
use super::row_catalog::{BEFORE_INSERT, RowCatalog};
use super::serial_order::{SerialOrder, Suspect, Suspicion};
use super::verdict::{AnomalyFinding, IsolationVerdict};
use crate::system::message::{AccessLog, DatabaseEvent, EndedTxn};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_check::isolation::{Level, Window};
use shardlab_isolation::{AccessKind, TransactionId, VersionId, VersionRef};

/// An open transaction holds back pruning until this many others have finished.
const MAX_PRUNING_LAG: u64 = 65_536;
/// The number of transactions that exact checks may examine in one `BUDGET_PERIOD`.
const CHECK_BUDGET: u64 = 512_000;
const BUDGET_PERIOD: Duration = Duration::seconds(30);

/// The levels that forbid cycles with several anti-dependencies. Such a cycle may reach further
/// back than the direct successors of its last transaction.
const LONG_CYCLE_LEVELS: [Level; 2] = ["snapshot-isolation", "serializable"];

/// Finds the anomalies among the transactions of a database that has workload clients.
#[derive(Clone, Debug, Default)]
pub struct OnlineChecker {
    catalog: RowCatalog,
    order: SerialOrder,
    /// Versions whose writer is still open, each with the number of its first committed reader.
    dirty_reads: BTreeMap<VersionId, u64>,
    open_txns: BTreeMap<TransactionId, WorkloadTxn>,
    /// The latest finished transactions, of which the last has the number `finished_count`.
    pub(crate) window: Window<Rc<WorkloadTxn>>,
    finished_count: u64,
    /// The part of `CHECK_BUDGET` that is used up.
    examined_count: u64,
    budget_renewed_at: Time,
    /// The gravest reason for which a suspect could not be examined.
    unexamined: Option<Suspicion>,
    /// Some suspect was examined only as far back as its direct successors.
    may_have_missed_long_cycle: bool,
    /// Commits of scripted sessions whose accesses have yet to arrive with a workload commit.
    pending_session_commits: u64,
    /// The accesses of a session's commit never arrived, because the database restarted first.
    pub(crate) has_lost_session_commit: bool,
    /// The database restarted before the checker learned how the writer of a dirty read ended.
    has_unresolved_dirty_read: bool,
    /// Whether some committed transaction has depended on another. Otherwise no level was tested.
    pub(crate) has_dependency: bool,
    findings: Vec<AnomalyFinding>,
    violated_levels: Vec<Level>,
}

impl OnlineChecker {
    /// Returns true if the event reveals a new anomaly or violated level.
    pub(crate) fn record(&mut self, at: Time, event: &DatabaseEvent) -> bool {
        match event {
            DatabaseEvent::Opened(rows) => {
                // The database (re)started: open transactions are lost and version IDs restart.
                self.catalog = RowCatalog::new(rows.clone());
                self.has_unresolved_dirty_read |= !self.dirty_reads.is_empty();
                let initial_versions = (0..)
                    .zip(rows.iter())
                    .map(|(key, row)| VersionRef { key, version: row.version });
                self.order = SerialOrder::new(initial_versions);
                self.dirty_reads.clear();
                self.open_txns.clear();
                self.window.clear();
                self.finished_count = 0;
                self.has_lost_session_commit |= self.pending_session_commits > 0;
                false
            }
            DatabaseEvent::WorkloadCommitted(commit) => {
                self.pending_session_commits = 0;
                self.ingest(at, &commit.access_log)
            }
            DatabaseEvent::StepExecuted(outcome) => {
                self.pending_session_commits += u64::from(outcome.result.is_commit());
                false
            }
            DatabaseEvent::CommitRecovered(_, commit) => {
                self.has_lost_session_commit |= commit.session_step.is_some();
                false
            }
            DatabaseEvent::AttemptEnded(_)
            | DatabaseEvent::RolledBackToSavepoint(_)
            | DatabaseEvent::Raft(_)
            | DatabaseEvent::Wounded(_)
            | DatabaseEvent::CommitStarted(_) => false,
        }
    }

    /// The reason why a violation of `level` may have been missed, if there is one.
    pub(crate) fn incomplete_reason(&self, level: Level) -> Option<&'static str> {
        let mildest_relevant = match level {
            "read-uncommitted" => Suspicion::OlderWrite,
            "read-committed" => Suspicion::DirtyRead,
            _ => Suspicion::StaleRead,
        };
        if self.unexamined >= Some(mildest_relevant)
            || self.may_have_missed_long_cycle && LONG_CYCLE_LEVELS.contains(&level)
        {
            Some(
                "the online checker exceeded its window or budget; use `drift` to detect lost updates",
            )
        } else if self.pending_session_commits > 0 || self.has_lost_session_commit {
            Some(
                "a scripted transaction was not checked, because the checker receives its accesses \
                 only with the workload's next commit",
            )
        } else {
            let awaits_writer = self.has_unresolved_dirty_read || !self.dirty_reads.is_empty();
            (awaits_writer && level != "read-uncommitted").then_some(
                "a committed transaction read a write of a transaction whose outcome is unknown",
            )
        }
    }

    /// Adds this checker's findings and violated levels to the verdict on the sessions' history.
    pub(crate) fn merge_into(&self, mut verdict: IsolationVerdict) -> IsolationVerdict {
        for finding in &self.findings {
            if !verdict.findings.iter().any(|existing| existing.phenomenon == finding.phenomenon) {
                verdict.findings.push(finding.clone());
            }
        }
        verdict.findings.sort_by_key(|finding| finding.phenomenon);
        let new_levels =
            self.violated_levels.iter().filter(|level| !verdict.violated_levels.contains(level));
        let new_levels: Vec<Level> = new_levels.copied().collect();
        verdict.violated_levels.extend(new_levels);
        verdict
    }

    /// Takes in a batch of accesses and ended transactions, which may come from many clients.
    /// Returns true on a new anomaly or violated level.
    fn ingest(&mut self, now: Time, access_log: &AccessLog) -> bool {
        if now.since(self.budget_renewed_at) > BUDGET_PERIOD {
            self.budget_renewed_at = now;
            self.examined_count = 0;
        }
        for access in &access_log.accesses {
            if let AccessKind::Write(key, version, value) = access.kind {
                self.catalog.record_write(key, version, value);
            }
            let new_txn =
                WorkloadTxn { began_after: self.finished_count, ..WorkloadTxn::default() };
            self.open_txns.entry(access.txn).or_insert(new_txn).accesses.push(access.kind.clone());
        }
        let mut found_new = false;
        for EndedTxn { id, is_committed } in &access_log.ended {
            self.finished_count += 1;
            let mut txn = self.open_txns.remove(id).unwrap_or_default();
            txn.is_committed = *is_committed;
            if txn.is_committed && self.has_read_pruned_version(&txn) {
                // Nothing is known about that version, not even whether it was committed.
                self.unexamined = self.unexamined.max(Some(Suspicion::DirtyRead));
                txn.accesses.retain(|access| !matches!(access, AccessKind::Read(..)));
            }
            let suspect = self.place(&txn);
            let accesses = txn.accesses.len();
            self.window.push(Rc::new(txn), self.finished_count, accesses);
            if let Some(suspect) = suspect {
                found_new |= self.examine(suspect);
            }
        }
        if self.window.is_due(now) {
            let open_since = self.open_txns.values().map(|txn| txn.began_after);
            self.window.slide(now, |start| open_since.fold(start, u64::min), |_| {});
            self.prune();
        }
        found_new
    }

    fn has_read_pruned_version(&self, txn: &WorkloadTxn) -> bool {
        if !self.window.has_retired() {
            return false;
        }
        let mut missing = txn.reads().flat_map(|read| self.catalog.missing_rows(read));
        // A missing initial row is an anomaly whatever its versions were.
        let predates_pruned_insert = missing.any(|key| {
            self.catalog.initial_row(key).is_none() && self.order.is_pruned(key, BEFORE_INSERT)
        });
        predates_pruned_insert
            || txn.versions_read().iter().any(|read| self.order.is_pruned(read.key, read.version))
    }

    /// Forgets the versions that were replaced before the window and all open transactions began.
    /// The engine's own watermark plays no part, because it may be wrong.
    fn prune(&mut self) {
        let before_window = self.finished_count - self.window.len() as u64;
        let open_since = self.open_txns.values().map(|txn| txn.began_after);
        let horizon = open_since
            .fold(before_window, u64::min)
            .max(self.finished_count.saturating_sub(MAX_PRUNING_LAG));
        let mut oldest_needed = self.order.versions_as_of(horizon);
        // An exact check needs the value of every version that its transactions have used.
        for txn in self.window.iter().map(|txn| &**txn).chain(self.open_txns.values()) {
            let reads = txn.versions_read().into_iter().map(|read| (read.key, read.version));
            for (key, version) in reads.chain(txn.writes()) {
                oldest_needed.entry(key).and_modify(|oldest| *oldest = version.min(*oldest));
            }
        }
        for (key, version) in oldest_needed {
            self.order.prune(key, version);
            self.catalog.prune(key, version);
        }
        self.order.merge_ranges_before(horizon);
    }

    /// Adds the transaction that has just finished to the serial order, if it committed, and notes
    /// its part in dirty reads.
    fn place(&mut self, txn: &WorkloadTxn) -> Option<Suspect> {
        let number = self.finished_count;
        // Find the earliest transaction that committed after reading one of this one's writes.
        let written = txn.accesses.iter().filter_map(|access| match access {
            AccessKind::Write(_, version, _) => Some(version),
            AccessKind::Read(..) | AccessKind::Undo(..) => None,
        });
        let dirty_reader = written.filter_map(|version| self.dirty_reads.remove(version)).min();
        let dirty_read_since = |earliest: u64| Suspect {
            suspicion: Suspicion::DirtyRead,
            earliest_successor: earliest,
            earliest_in_cycle: earliest,
        };
        if !txn.is_committed {
            return dirty_reader.map(dirty_read_since);
        }
        let (mut reads, writes) = (txn.versions_read(), txn.writes());
        // The earliest finished transaction whose aborted or intermediate version was read.
        let mut dirty_writer: Option<u64> = None;
        for &VersionRef { key, version } in &reads {
            if self.order.is_committed(key, version) {
                continue;
            }
            if self.open_txns.values().any(|other| other.has_written(version)) {
                self.dirty_reads.entry(version).or_insert(number);
                continue;
            }
            let age = self.window.iter().rev().position(|other| other.has_written(version));
            // A writer that has left the window is at least this old.
            let age = age.unwrap_or(self.window.len()) as u64;
            let writer = number.saturating_sub(age + 1);
            dirty_writer = Some(dirty_writer.map_or(writer, |other| other.min(writer)));
        }
        // A row that a read did not find counts as a read of its version before the insert.
        for key in txn.reads().flat_map(|read| self.catalog.missing_rows(read)) {
            if self.catalog.initial_row(key).is_some() {
                // The row has vanished. Like a dirty read, this is an anomaly without a cycle.
                dirty_writer = dirty_writer.or(Some(number));
            } else {
                reads.push(VersionRef { key, version: BEFORE_INSERT });
            }
        }
        let misplaced = self.order.place(number, &reads, &writes, dirty_reader);
        self.has_dependency |= self.order.has_dependency;
        // If there are two reasons for suspicion, one check must cover both.
        let suspects = misplaced.into_iter().chain(dirty_writer.map(dirty_read_since));
        suspects.reduce(|first, second| Suspect {
            suspicion: first.suspicion.max(second.suspicion),
            earliest_successor: first.earliest_successor.min(second.earliest_successor),
            earliest_in_cycle: first.earliest_in_cycle.min(second.earliest_in_cycle),
        })
    }

    /// Checks the transactions with which the last one could form an anomaly, as far as the limits
    /// allow. Returns true on a new anomaly or violated level.
    fn examine(&mut self, suspect: Suspect) -> bool {
        let (finished_count, retained) = (self.finished_count, self.window.len() as u64);
        let count_since = |earliest: u64| finished_count + 1 - earliest.max(1);
        // These count the latest transactions back to the suspect's earliest direct successor, and
        // back to the earliest possible member of a cycle.
        let direct = count_since(suspect.earliest_successor);
        let transitive = count_since(suspect.earliest_in_cycle);
        // The longer search is pointless once the levels that it concerns are violated anyway.
        let seeks_long_cycle =
            !LONG_CYCLE_LEVELS.iter().all(|level| self.violated_levels.contains(level));
        let count = if seeks_long_cycle && transitive <= retained {
            direct.max(transitive)
        } else {
            direct.min(retained)
        };
        self.may_have_missed_long_cycle |= count < transitive;
        let is_affordable = self.examined_count + count <= CHECK_BUDGET;
        if !is_affordable || count < direct {
            self.unexamined = self.unexamined.max(Some(suspect.suspicion));
        }
        if !is_affordable {
            return false;
        }
        self.examined_count += count;
        self.check_latest(count as usize)
    }

    /// Checks the last `count` transactions. Returns true on a new anomaly or violated level.
    fn check_latest(&mut self, count: usize) -> bool {
        let latest: Vec<&WorkloadTxn> = self.window.latest(count).map(|txn| &**txn).collect();
        let verdict = check_window(&latest, &self.catalog);
        if verdict.hit_work_limit {
            self.unexamined = self.unexamined.max(Some(Suspicion::StaleRead));
        }
        let mut found_new = false;
        for level in verdict.violated_levels {
            if !self.violated_levels.contains(&level) {
                self.violated_levels.push(level);
                found_new = true;
            }
        }
        for mut finding in verdict.findings {
            if !self.findings.iter().any(|existing| existing.phenomenon == finding.phenomenon) {
                // `edges` would draw the cycle in the UI, which shows no workload transactions.
                finding.edges.clear();
                self.findings.push(finding);
                found_new = true;
            }
        }
        found_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::message::WrittenVersion;
    use shardlab_isolation::{Access, Filter, Statement};

    const LATEST: VersionId = 50_000;

    /// Commits a transaction that reads one version of the only row and writes another.
    fn update(checker: &mut OnlineChecker, now: Time, read: VersionId, written: VersionId) -> bool {
        let txn = TransactionId(written as u32);
        let seen = Vec::from([VersionRef { key: 0, version: read }]);
        let kinds = [
            AccessKind::Read(Statement::Read(Filter::Key(0)), seen),
            AccessKind::Write(0, written, Some(written as i64)),
        ];
        let accesses = kinds.map(|kind| Access { txn, kind }).to_vec();
        let ended = Vec::from([EndedTxn { id: txn, is_committed: true }]);
        checker.ingest(now, &AccessLog { accesses, ended, tracked_reads: 0 })
    }

    fn after_several_windows() -> OnlineChecker {
        let mut checker = OnlineChecker::default();
        let row = WrittenVersion { row: "x".into(), version: 1, value: Some(1) };
        checker.record(Time::ZERO, &DatabaseEvent::Opened(Rc::from([row])));
        for version in 1..LATEST {
            assert!(!update(&mut checker, Time::ZERO, version, version + 1));
        }
        checker
    }

    #[test]
    fn read_of_a_pruned_version_is_untested() {
        let mut checker = after_several_windows();
        assert_eq!(checker.catalog.value(0, LATEST / 2), None);
        assert_eq!(checker.incomplete_reason("serializable"), None);
        assert!(!update(&mut checker, Time::ZERO, LATEST / 2, LATEST + 1));
        assert!(checker.incomplete_reason("serializable").is_some());
    }

    #[test]
    fn checking_resumes_after_the_budget_ran_out() {
        let mut checker = after_several_windows();
        checker.examined_count = CHECK_BUDGET;
        let later = Time::ZERO + BUDGET_PERIOD + BUDGET_PERIOD;
        assert!(update(&mut checker, later, LATEST - 1, LATEST + 1));
    }
}
