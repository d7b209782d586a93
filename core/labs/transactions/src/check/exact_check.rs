//! The exact isolation check for a database with workload clients. The crate root defines the
//! terms.
//!
//! A workload commits too many transactions to search them all for dependency cycles. When
//! `online_checker` suspects an anomaly, it therefore picks a *window*: the transactions that
//! finished last, back to the earliest one that the anomaly could involve, as far as its limits
//! allow.
//!
//! The general checker, `check_exact`, expects a whole history, so this module presents the window
//! as one. A version whose writer lies outside the window becomes an initial version. For example,
//! if T7 and T9 both read the x that T2 wrote and then overwrite it, a window from T7 to T9 treats
//! that x as initial, and still shows the lost update. Only a cycle through an older transaction
//! would be missed, and `online_checker` notes when its limits make that possible.
//!
//! The checker works on interned strings (`Symbol`), and `ABSENT` is the value of a row that does
//! not exist. `BEFORE_INSERT` is the version of a row that is yet to be inserted (`row_catalog`),
//! and `SKIPPED_VERSION` marks a row that `skip locked` passed over.

use super::classify::classify_anomalies;
use super::row_catalog::{BEFORE_INSERT, RowCatalog};
use super::undone_writes::read_uses_values;
use super::verdict::IsolationVerdict;
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::vec::Vec;
use shardlab_check::isolation::{
    StatementRead, Transaction, TxnHistory, TxnOutcome, Version, VisibleVersion, check_exact,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};
use shardlab_isolation::{
    AccessKind, Filter, Key, SKIPPED_VERSION, Statement, Value, VersionId, VersionRef, read_filter,
};

/// A transaction of a client or a scripted session, as the engine's access log describes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct WorkloadTxn {
    pub(crate) is_committed: bool,
    pub(crate) accesses: Vec<AccessKind>,
    /// The number of transactions that had finished before its first access.
    pub(crate) began_after: u64,
}

/// One statement's read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoggedRead<'t> {
    pub(crate) statement: Statement,
    pub(crate) filter: Filter,
    /// The versions that the statement examined, whether or not they matched.
    pub(crate) visible: &'t [VersionRef],
    /// The accesses since the previous read.
    preceding: &'t [AccessKind],
}

impl LoggedRead<'_> {
    /// The versions written since the previous read. An update or a delete logs its writes before
    /// its read, so the list ends with them.
    pub(crate) fn writes(&self) -> impl Iterator<Item = VersionRef> {
        self.preceding.iter().filter_map(|access| match *access {
            AccessKind::Write(key, version, _) => Some(VersionRef { key, version }),
            AccessKind::Read(..) | AccessKind::Undo(..) => None,
        })
    }

    pub(crate) fn last_write_to(&self, key: Key) -> Option<VersionId> {
        self.writes().filter(|write| write.key == key).last().map(|write| write.version)
    }
}

impl WorkloadTxn {
    /// Whether a rollback to a savepoint undid the version.
    pub(crate) fn rolled_back(&self, version: VersionId) -> bool {
        self.accesses
            .iter()
            .any(|access| matches!(access, AccessKind::Undo(_, id) if *id == version))
    }

    /// The final version written to each key.
    pub(crate) fn writes(&self) -> BTreeMap<Key, VersionId> {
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

    pub(crate) fn has_written(&self, version: VersionId) -> bool {
        self.accesses
            .iter()
            .any(|access| matches!(access, AccessKind::Write(_, id, _) if *id == version))
    }

    /// The reads of the transaction's statements, in order.
    pub(crate) fn reads(&self) -> impl Iterator<Item = LoggedRead<'_>> {
        let statements =
            self.accesses.split_inclusive(|access| matches!(access, AccessKind::Read(..)));
        statements.filter_map(|accesses| {
            let [preceding @ .., AccessKind::Read(statement, visible)] = accesses else {
                return None;
            };
            let filter = read_filter(*statement);
            Some(LoggedRead { statement: *statement, filter, visible, preceding })
        })
    }

    /// The versions of other transactions that this one examined.
    pub(crate) fn versions_read(&self) -> Vec<VersionRef> {
        let examined = self.reads().flat_map(|read| read.visible);
        examined
            .copied()
            .filter(|read| read.version != SKIPPED_VERSION && !self.has_written(read.version))
            .collect()
    }
}

/// Decides which versions a statement matched.
#[derive(Debug)]
struct ReadCondition {
    /// `None` if the statement selects rows by key, and so matches every value.
    value_filter: Option<Filter>,
    /// Rows of which the statement tells nothing.
    ignored: Vec<Symbol>,
}

impl ReadCondition {
    fn matches(&self, row: Symbol, value: Value) -> bool {
        !self.ignored.contains(&row)
            && self.value_filter.is_none_or(|filter| filter.matches(/* key */ 0, value))
    }
}

/// Translates keys and versions into the checker's symbols.
struct HistoryBuilder<'c> {
    catalog: &'c RowCatalog,
    symbols: SymbolTable,
    /// The number that each interned value stands for.
    values: BTreeMap<Symbol, Value>,
    versions: BTreeMap<(Key, VersionId), Version>,
}

impl HistoryBuilder<'_> {
    /// The checker's record of a version. A new record has no writer, like an initial version.
    fn version(&mut self, key: Key, number: VersionId) -> &mut Version {
        let Self { catalog, symbols, values, versions } = self;
        versions.entry((key, number)).or_insert_with(|| {
            let value = catalog.value(key, number).map_or(ABSENT, |value| {
                let symbol = symbols.intern(&value.to_string());
                values.insert(symbol, value);
                symbol
            });
            let key = symbols.intern(&catalog.row_name(key));
            Version { writer: None, key, number, value, is_retained: true }
        })
    }

    /// Records `txn` as the writer of its versions.
    fn add_writes(&mut self, txn_index: u32, txn: &WorkloadTxn) {
        for access in &txn.accesses {
            if let AccessKind::Write(key, number, _) = *access {
                let version = self.version(key, number);
                version.writer = Some(txn_index);
                version.is_retained = !txn.rolled_back(number);
            }
        }
    }

    /// Translates one read of `txn`, whose index in the window is `reader`.
    fn statement(
        &mut self,
        reader: u32,
        txn: &WorkloadTxn,
        read: LoggedRead<'_>,
    ) -> StatementRead<ReadCondition> {
        let catalog = self.catalog;
        let tests_values = matches!(read.filter, Filter::ValueEquals(_) | Filter::MultipleOf(_));
        let mut keys = Vec::new();
        let mut visible = Vec::new();
        let mut ignored = Vec::new();
        let mut examined = read.visible.to_vec();
        // Reading one's own write adds no dependency. A scan must list the version nonetheless,
        // because the checker takes a row that a scan omits to be absent.
        examined.retain(|seen| tests_values || !txn.has_written(seen.version));
        for key in catalog.missing_rows(read) {
            match catalog.initial_row(key) {
                // The checker reports an initial row that a read covers without seeing a version.
                Some(initial) => keys.push(self.version(key, initial.version).key),
                None => examined.push(VersionRef { key, version: BEFORE_INSERT }),
            }
        }
        for VersionRef { key, version: number } in examined {
            if number == SKIPPED_VERSION {
                ignored.push(self.symbols.intern(&catalog.row_name(key)));
                continue;
            }
            let row = self.version(key, number).key;
            keys.push(row);
            visible.push(VisibleVersion { key: row, number });
        }
        StatementRead {
            reader,
            keys: (!tests_values).then_some(keys),
            predicate: ReadCondition { value_filter: tests_values.then_some(read.filter), ignored },
            visible,
            uses_values: read_uses_values(txn, read),
        }
    }
}

/// Finds the anomalies among consecutive finished transactions.
pub(crate) fn check_window(window: &[&WorkloadTxn], catalog: &RowCatalog) -> IsolationVerdict {
    let mut builder = HistoryBuilder {
        catalog,
        symbols: SymbolTable::default(),
        values: BTreeMap::new(),
        versions: BTreeMap::new(),
    };
    let (mut transactions, mut statements) = (Vec::new(), Vec::new());
    for (txn_index, txn) in (0..).zip(window.iter().copied()) {
        builder.add_writes(txn_index, txn);
        // No level restricts the reads of an aborted transaction.
        if txn.is_committed {
            for read in txn.reads() {
                statements.push(builder.statement(txn_index, txn, read));
            }
        }
        // The client and the times are placeholders: `OPEN` means "never returned", which implies
        // no real-time order.
        transactions.push(Transaction {
            client: ABSENT,
            call_time: txn_index + 1,
            return_time: OPEN,
            outcome: if txn.is_committed { TxnOutcome::Committed } else { TxnOutcome::Aborted },
            accesses: Vec::new(),
            display_id: txn_index + 1,
        });
    }
    let HistoryBuilder { symbols, values, versions, .. } = builder;
    let values = &values;
    // The checker takes predicates as closures, which can borrow `values` only now that it is
    // complete.
    let with_closure = |statement: StatementRead<ReadCondition>| {
        let StatementRead { reader, keys, predicate: condition, visible, uses_values } = statement;
        let predicate = move |row: Symbol, value: Symbol| {
            values.get(&value).is_some_and(|value| condition.matches(row, *value))
        };
        StatementRead { reader, keys, predicate, visible, uses_values }
    };
    let statements: Vec<_> = statements.into_iter().map(with_closure).collect();
    let versions: Vec<Version> = versions.into_values().collect();
    let report = check_exact(&TxnHistory { transactions, symbols }, &versions, &statements);
    let violated = report.violated_levels();
    let has_writes = |index: u32| versions.iter().any(|version| version.writer == Some(index));
    IsolationVerdict {
        findings: classify_anomalies(&has_writes, report.anomalies),
        violated_levels: violated.weakest.into_iter().chain(violated.stronger).collect(),
        realtime_cycle_description: None,
        non_monotonic_row: None,
        hit_work_limit: report.hit_work_limit,
    }
}
