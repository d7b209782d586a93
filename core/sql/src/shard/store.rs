//! The replicated state of one shard: rows, old versions, locks and transaction records.
//!
//! The tables hold only the latest committed version of each row. Each commit also appends its
//! changes, with their before images, to the table's *history*, which serves both as an undo log
//! for reads at older snapshots and as the change feed. Garbage collection trims the history and
//! the transaction records once the metadata service reports that nobody needs them. For example,
//! if the oldest running transaction began at 10 and no feed lags, the changes up to 10 can go.
//!
//! `commands` and `reads` implement the requests, and the crate root defines the terms.
//!
//! **Invariant:** a transaction that is not yet prepared commits above the closed timestamp. A read
//! at or below that timestamp is therefore repeatable on any replica, once it has waited for the
//! prepared ones.

use super::arrivals::Arrival;
use super::intents::ShardTxn;
use super::relocation::Imports;
use super::schema::TableLimits;
use super::wire::ITEM_BYTES;
use super::{LockTarget, Receipt, SharedChange, TablePartition};
use crate::metadata::JobId;
use crate::txn::{GcHorizon, Timestamp, TxnId, TxnRef};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use shardlab_base::hash::StableHasher;
use shardlab_mvcc::{LockTable, VersionHistory};
use shardlab_sql_query::storage::RowStorage;
use shardlab_sql_query::table_version::TableId;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The recent changes of one table, by row ID.
pub(super) type TableHistory = VersionHistory<i64, Timestamp, SharedChange>;

/// One replica's copy of a shard, with that shard's part of every table.
#[derive(Clone, Debug, Default)]
pub struct ShardStore {
    /// The latest committed rows. Clones of the store share the tables that neither has changed.
    pub(super) partitions: BTreeMap<Rc<str>, Rc<TablePartition>>,
    pub(super) history: BTreeMap<Rc<str>, Rc<TableHistory>>,
    pub(super) state: TxnState,
    pub(super) row_storage: RowStorage,
    /// Disables vectorized execution, for differential tests.
    pub row_at_a_time: bool,
}

/// All state of a shard but its rows and their history. When the shard moves to another Raft group,
/// this is sent last and in one piece (see `transfer`).
#[derive(Clone, Debug, Default)]
pub struct TxnState {
    /// The transactions that have sent a command here and have not ended.
    pub(super) active: BTreeMap<TxnId, ShardTxn>,
    pub(super) locks: LockTable<LockTarget, TxnId>,
    pub(super) records: BTreeMap<TxnId, TxnRecord>,
    /// The closed timestamp, which never decreases.
    pub(super) closed: Timestamp,
    /// Earlier snapshots may have lost versions to garbage collection.
    pub(super) oldest_snapshot: Timestamp,
    /// Earlier transactions may not start here, since their records may be gone.
    pub(super) oldest_txn: TxnId,
    /// The highest ID whose record was unpinned without its gateway (see `settlement`).
    pub(super) last_settled_txn: Option<TxnId>,
    /// The number of schema changes that have committed here.
    pub(super) schema_changes: u64,
    /// By table name, the value of `schema_changes` when the table's rows or history were last
    /// replaced in a way that no `Change` records (see `transfer`).
    pub(super) generations: BTreeMap<Rc<str>, u64>,
    pub(super) table_limits: BTreeMap<TableId, TableLimits>,
    /// By the name of the table or global index.
    pub(super) arrivals: BTreeMap<Rc<str>, Arrival>,
    /// The rows that resharding jobs have copied here, but that have not taken effect.
    pub(super) imports: BTreeMap<JobId, Imports>,
    /// The `Change::seq` of the latest change.
    pub(super) last_seq: u64,
    /// The highest `Change::seq` that garbage collection has removed.
    pub(super) collected_seq: u64,
    /// The number of commands applied, by which gateways tell newer row counts from older ones.
    pub(super) applied_commands: u64,
}

/// The outcome of a transaction that has ended on this shard.
#[derive(Clone, Debug)]
pub(super) struct TxnRecord {
    pub(super) receipt: Rc<Receipt>,
    /// Other participants may still need the commit decision, so garbage collection keeps it.
    pub(super) is_pinned: bool,
}

impl TxnState {
    /// The simulated size, for the disk and network models.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let items = self.locks.keys().len() + self.records.len();
        ITEM_BYTES * items as u64
            + self.imports.values().map(Imports::bytes).sum::<u64>()
            + self.active.values().map(ShardTxn::bytes).sum::<u64>()
    }

    /// Discards the locks, for the planted bug in which a moving shard loses them.
    #[must_use]
    pub fn without_locks(self) -> Self {
        Self { locks: LockTable::default(), ..self }
    }
}

impl ShardStore {
    /// An empty store that packs its rows into tuples. The default store instead shares each row
    /// with the command that wrote it, which suits the replicas of a simulated shard.
    pub(crate) fn packed() -> Self {
        Self { row_storage: RowStorage::Packed, ..Self::default() }
    }

    #[must_use]
    pub fn partition(&self, table: &str) -> Option<&TablePartition> {
        self.partitions.get(table).map(Rc::as_ref)
    }

    /// The name of a table, without another allocation if the table is stored here.
    pub(super) fn shared_name(&self, table: &str) -> Rc<str> {
        self.partitions.get_key_value(table).map_or_else(|| table.into(), |(name, _)| name.clone())
    }

    /// This shard's part of each table, by table name.
    pub fn partitions(&self) -> impl Iterator<Item = (&str, &TablePartition)> {
        self.partitions.iter().map(|(name, partition)| (&**name, &**partition))
    }

    pub(crate) fn require_partition(&self, table: &str) -> SqlResult<&TablePartition> {
        self.partition(table).ok_or_else(|| unknown_table(table))
    }

    pub(super) fn partition_mut(&mut self, table: &str) -> Option<&mut TablePartition> {
        self.partitions.get_mut(table).map(Rc::make_mut)
    }

    /// The transactions that have locks or intents here.
    pub fn active_txns(&self) -> impl Iterator<Item = &TxnRef> {
        self.state.active.values().map(|active| &active.txn)
    }

    #[must_use]
    pub fn lock_count(&self) -> usize {
        self.state.locks.keys().len()
    }

    /// The retained changes of all tables.
    pub fn changes(&self) -> impl Iterator<Item = &SharedChange> {
        self.history.values().flat_map(|history| history.iter())
    }

    /// The retained changes of a table that `snapshot` does not see, oldest first.
    pub fn changes_after(
        &self,
        table: &str,
        snapshot: Timestamp,
    ) -> impl DoubleEndedIterator<Item = &SharedChange> {
        self.history.get(table).into_iter().flat_map(move |history| history.after(snapshot))
    }

    pub(super) fn record_changes(&mut self, changes: impl IntoIterator<Item = SharedChange>) {
        let mut changes = changes.into_iter().peekable();
        while let Some(table) = changes.peek().map(|change| Rc::clone(&change.table)) {
            let history = Rc::make_mut(self.history.entry(Rc::clone(&table)).or_default());
            while let Some(change) = changes.next_if(|change| Rc::ptr_eq(&change.table, &table)) {
                history.record(change.row_id, change.timestamp, change);
            }
        }
    }

    /// The `Change::seq` of the latest change to a row, even if garbage collection has removed it.
    #[must_use]
    pub fn last_change_seq(&self) -> u64 {
        self.state.last_seq
    }

    /// The newest snapshot that a follower can serve.
    #[must_use]
    pub fn closed_timestamp(&self) -> Timestamp {
        self.state.closed
    }

    /// Forces later commits above `timestamp`, which the oracle must have reached.
    pub fn close(&mut self, timestamp: Timestamp) {
        self.state.closed = self.state.closed.max(timestamp);
    }

    /// Whether `collect_garbage` would remove anything.
    #[must_use]
    pub fn has_garbage(&self, horizon: &GcHorizon) -> bool {
        let mut old_records = self.state.records.range(..horizon.oldest_snapshot);
        old_records.any(|(_, record)| !record.is_pinned)
            || self.abandoned_imports(horizon).next().is_some()
            || self.history.iter().any(|(table, history)| {
                history.oldest().is_some_and(|oldest| oldest <= horizon.for_table(table))
            })
    }

    /// Drops old versions and transaction records, and returns the number of versions dropped.
    pub fn collect_garbage(&mut self, horizon: &GcHorizon) -> u64 {
        for job in self.abandoned_imports(horizon).collect::<alloc::vec::Vec<_>>() {
            self.state.imports.remove(&job);
        }
        let state = &mut self.state;
        let mut collected = 0;
        state.oldest_snapshot = state.oldest_snapshot.max(horizon.oldest_snapshot);
        state.oldest_txn = state.oldest_txn.max(horizon.oldest_snapshot);
        state.records.retain(|id, record| record.is_pinned || *id >= horizon.oldest_snapshot);
        self.history.retain(|table, history| {
            Rc::make_mut(history).collect_garbage(horizon.for_table(table), |change| {
                state.collected_seq = state.collected_seq.max(change.seq);
                // An insert replaced no row, so removing its change drops no old version.
                collected += u64::from(change.before.is_some());
            });
            history.oldest().is_some()
        });
        collected
    }

    #[must_use]
    pub fn row_count(&self) -> u64 {
        self.partitions.values().map(|partition| partition.len() as u64).sum()
    }

    /// Simulated size on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let rows: u64 = self.partitions.values().map(|partition| partition.bytes).sum();
        rows + self.changes().map(|change| change.bytes()).sum::<u64>() + self.state.bytes()
    }

    /// A cheap fingerprint for comparing replicas.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let TxnState { closed, last_seq, applied_commands, .. } = self.state;
        StableHasher::of(&(closed, last_seq, applied_commands, self.row_count()))
    }
}

pub(super) fn unknown_table(table: &str) -> SqlError {
    SqlError::new(
        SqlState::UndefinedTable,
        format!("relation \"{table}\" does not exist on this shard"),
    )
}
