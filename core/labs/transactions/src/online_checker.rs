//! Sliding-window isolation checking of the generated workload's transactions, as opposed to the
//! scripted ones that the UI displays.
//!
//! If all dependencies followed commit order, there would be no cycle. The last transaction of a
//! cycle to commit must therefore serialize before an earlier one: it read a version that the other
//! replaced, or wrote an older version. Only such transactions and dirty reads trigger a check,
//! which covers the last `WINDOW_SIZE` transactions. Checking stops after `MAX_CHECKS`.
//!
//! A row's newer versions have greater IDs. A *finding* is an anomaly; one is kept for each
//! *phenomenon*, or kind of anomaly.
//!
//! Cycles that exceed the window, and predicate anti-dependencies, are missed.

use super::message::{AccessLog, DatabaseEvent};
use super::verdict::{AnomalyFinding, IsolationVerdict, classify_anomalies};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_check::isolation::{
    Level, StatementRead, Transaction, TxnHistory, TxnOutcome, Version, check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};
use shardlab_isolation::{AccessKind, Key, TransactionId, VersionId};

pub const WINDOW_SIZE: usize = 128;
pub const MAX_CHECKS: u32 = 4_000;

#[derive(Debug)]
struct FinishedTxn {
    is_committed: bool,
    accesses: Vec<AccessKind>,
}

impl FinishedTxn {
    /// Whether a rollback to a savepoint undid the version.
    fn rolled_back(&self, version: VersionId) -> bool {
        self.accesses.iter().any(|it| matches!(it, AccessKind::Undo(_, id) if *id == version))
    }

    /// The final version written to each key.
    fn writes(&self) -> BTreeMap<Key, VersionId> {
        let mut writes = BTreeMap::new();
        for access in &self.accesses {
            if let AccessKind::Write(key, version, _) = access
                && !self.rolled_back(*version)
            {
                writes.insert(*key, *version);
            }
        }
        writes
    }

    fn has_written(&self, version: VersionId) -> bool {
        self.accesses.iter().any(|it| matches!(it, AccessKind::Write(_, id, _) if *id == version))
    }

    /// Versions read from other transactions, grouped by statement.
    fn reads(&self) -> impl Iterator<Item = impl Iterator<Item = (Key, VersionId)>> {
        let reads = self.accesses.iter().filter_map(|access| match access {
            AccessKind::Read(_, visible_versions) => Some(visible_versions),
            AccessKind::Write(..) | AccessKind::Undo(..) => None,
        });
        reads.map(|seen| seen.iter().copied().filter(|(_, version)| !self.has_written(*version)))
    }
}

#[derive(Clone, Debug, Default)]
pub struct OnlineChecker {
    /// Row names. A `Key` is a row's zero-based number, and indexes this list.
    row_names: Rc<[Arc<str>]>,
    /// The newest committed version of each row.
    newest: BTreeMap<Key, VersionId>,
    /// Versions whose reader committed before their writer finished.
    dirty_reads: BTreeSet<VersionId>,
    open_txns: BTreeMap<TransactionId, Vec<AccessKind>>,
    window: VecDeque<Rc<FinishedTxn>>,
    check_count: u32,
    findings: Vec<AnomalyFinding>,
    violated_levels: Vec<Level>,
}

impl OnlineChecker {
    /// Returns true if the event reveals a new anomaly or violated level.
    pub(super) fn record(&mut self, event: &DatabaseEvent) -> bool {
        match event {
            DatabaseEvent::Opened(rows) => {
                // The database (re)started: open transactions are lost and version IDs restart.
                self.row_names = rows.iter().map(|row| row.row.clone()).collect();
                self.newest = (0..).zip(rows.iter()).map(|(key, it)| (key, it.version)).collect();
                (self.dirty_reads, self.open_txns) = (BTreeSet::new(), BTreeMap::new());
                self.window.clear();
                false
            }
            DatabaseEvent::WorkloadCommitted(commit) => self.ingest(&commit.access_log),
            DatabaseEvent::StepExecuted(_)
            | DatabaseEvent::AttemptEnded(_)
            | DatabaseEvent::RolledBackToSavepoint(_)
            | DatabaseEvent::Raft(_)
            | DatabaseEvent::CommitStarted(_)
            | DatabaseEvent::CommitRecovered(..) => false,
        }
    }

    #[must_use]
    pub fn exceeded_max_checks(&self) -> bool {
        self.check_count > MAX_CHECKS
    }

    pub(super) fn merge_into(&self, mut verdict: IsolationVerdict) -> IsolationVerdict {
        for finding in &self.findings {
            if !verdict.findings.iter().any(|existing| existing.phenomenon == finding.phenomenon) {
                verdict.findings.push(finding.clone());
            }
        }
        verdict.findings.sort_by_key(|it| it.phenomenon);
        let new_levels =
            self.violated_levels.iter().filter(|level| !verdict.violated_levels.contains(level));
        let new_levels: Vec<Level> = new_levels.copied().collect();
        verdict.violated_levels.extend(new_levels);
        verdict
    }

    /// Takes in a batch of accesses and ended transactions, which may come from many clients.
    /// Returns true on a new anomaly or violated level.
    fn ingest(&mut self, access_log: &AccessLog) -> bool {
        for access in &access_log.accesses {
            self.open_txns.entry(access.txn).or_default().push(access.kind.clone());
        }
        let mut found_new = false;
        for (id, is_committed) in &access_log.ended {
            let accesses = self.open_txns.remove(id).unwrap_or_default();
            let txn = FinishedTxn { is_committed: *is_committed, accesses };
            let is_suspect = self.record_and_test_suspect(&txn);
            self.window.push_back(Rc::new(txn));
            if self.window.len() > WINDOW_SIZE {
                self.window.pop_front();
            }
            if is_suspect && !self.exceeded_max_checks() {
                self.check_count += 1;
                found_new |= self.check_window();
            }
        }
        found_new
    }

    /// Whether the transaction must serialize before a committed one, or is part of a dirty read.
    /// A committed transaction also updates `newest` and `dirty_reads`.
    fn record_and_test_suspect(&mut self, txn: &FinishedTxn) -> bool {
        let mut is_suspect = txn.accesses.iter().any(|access| match access {
            AccessKind::Write(_, version, _) => self.dirty_reads.contains(version),
            AccessKind::Read(..) | AccessKind::Undo(..) => false,
        });
        if !txn.is_committed {
            return is_suspect;
        }
        for (key, version) in txn.reads().flatten() {
            let newest = self.newest.get(&key).copied().unwrap_or(0);
            // An older version has been replaced, and a newer one is uncommitted.
            is_suspect |= version != newest;
            if version > newest {
                self.dirty_reads.insert(version);
            }
        }
        for (key, version) in txn.writes().iter() {
            let newest = self.newest.entry(*key).or_default();
            is_suspect |= *version < *newest;
            *newest = (*newest).max(*version);
        }
        is_suspect
    }

    /// Returns true on a new anomaly or violated level.
    fn check_window(&mut self) -> bool {
        let (mut symbols, row_names) = (SymbolTable::default(), &self.row_names);
        let row_name = |key: Key| usize::try_from(key).ok().and_then(|index| row_names.get(index));
        let intern_row_name = |symbols: &mut SymbolTable, key: Key| match row_name(key) {
            Some(name) => symbols.intern(name),
            None => symbols.intern(&alloc::format!("row {}", key + 1)),
        };
        let (mut versions, mut statement_reads) = (Vec::new(), Vec::new());
        let mut known_versions: BTreeSet<VersionId> = BTreeSet::new();
        for (txn_index, txn) in (0..).zip(&self.window) {
            for access in &txn.accesses {
                let AccessKind::Write(key, version_id, value) = access else { continue };
                let (key, version_id, txn_index) =
                    (intern_row_name(&mut symbols, *key), *version_id, Some(txn_index));
                // A write without a value is a delete.
                let value = value.map_or(ABSENT, |value| symbols.intern(&value.to_string()));
                let is_retained = !txn.rolled_back(version_id);
                versions.push(Version {
                    writer: txn_index,
                    key,
                    number: version_id,
                    value,
                    is_retained,
                });
                known_versions.insert(version_id);
            }
        }
        // The checker models each read as a predicate over a set of keys. Use the keys that the
        // statement saw, and a predicate that accepts every row.
        let matches_any_row = |_: Symbol, _: Symbol| true;
        for (txn_index, txn) in (0..).zip(&self.window) {
            for statement in txn.reads() {
                let mut visible = Vec::new();
                for (key, version_id) in statement {
                    let key = intern_row_name(&mut symbols, key);
                    if known_versions.insert(version_id) {
                        // The writer is outside the window.
                        let value = symbols.intern("an older value");
                        versions.push(Version {
                            writer: None,
                            key,
                            number: version_id,
                            value,
                            is_retained: true,
                        });
                    }
                    visible.push((key, version_id));
                }
                let keys = Some(visible.iter().map(|(key, _)| *key).collect());
                statement_reads.push(StatementRead {
                    reader: txn_index,
                    keys,
                    predicate: matches_any_row,
                    visible,
                });
            }
        }
        // Dependencies come from `versions` and `statement_reads`. The client and the times are
        // placeholders: `OPEN` means "never returned", which implies no real-time order.
        let transactions = (1..).zip(&self.window).map(|(index, txn)| Transaction {
            client: ABSENT,
            call_time: index,
            return_time: OPEN,
            outcome: if txn.is_committed { TxnOutcome::Committed } else { TxnOutcome::Aborted },
            accesses: Vec::new(),
            display_id: index,
        });
        let history = TxnHistory { transactions: transactions.collect(), symbols };
        let report = check_exact(&history, &versions, &statement_reads);
        let (weakest, stronger) = report.violated_levels();
        let mut found_new = false;
        for level in weakest.into_iter().chain(stronger) {
            if !self.violated_levels.contains(&level) {
                self.violated_levels.push(level);
                found_new = true;
            }
        }
        let has_writes = |index: u32| versions.iter().any(|version| version.writer == Some(index));
        for mut finding in classify_anomalies(&has_writes, report.anomalies) {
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
