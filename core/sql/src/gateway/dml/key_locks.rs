//! Locks on unique keys, which keep concurrent writes from creating duplicates.
//!
//! Looking a key up is not enough, because two transactions could both find it absent and both
//! insert it. A write therefore locks its new keys, and then *probes* the indexes for them. It
//! waits for transactions that insert the same key or modify a row that has it. After acquiring any
//! further lock, the write probes again.
//!
//! For example, T1 has inserted the key 7 and is still open when T2 inserts 7 too. T2 waits for the
//! lock on that key. If T1 commits, T2's next probe finds the row, which is a conflict. If T1 rolls
//! back, the probe finds nothing and T2 proceeds.
//!
//! New rows are checked in order, index by index, as if inserted one at a time, so a row that
//! conflicts with a stored row does not wait for its later keys. A row that only duplicates another
//! row of the same statement may still wait.

use super::duplicates::{IndexedKey, unique_key};
use super::row_locks::affects_key;
use super::write::{Probe, WriteExecution};
use crate::gateway::state::{JobState, RoutedRequest, ShardRequests};
use crate::gateway::transactions::lock_wait::{BatchedLock, LockAddress, LockBatch, LockResult};
use crate::gateway::{Gateway, SessionContext};
use crate::shard::{
    ConcurrentChange, KeyValues, LockTarget, ProbedRow, ShardRequest, ShardResponse,
};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;
use shardlab_sql_query::storage::row_id;
use shardlab_sql_syntax::statement::ConflictResolution;
use shardlab_sql_value::{Row, SqlResult};

/// Where `locks_after_probes` goes on after it has examined one key of a new row.
enum Search {
    NextIndex,
    /// The new row has met its conflict, so its other keys do not matter.
    NextRow,
    /// Inserting row by row would wait or fail here, and never reach the later keys.
    Stop,
}

/// Identifies the key of one new row in one unique index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyPosition {
    /// Position among the inserted rows.
    row: usize,
    /// Position among the table's indexes.
    index: usize,
}

/// The locks that a write has taken but may still release, because it may have to wait or may skip
/// a row.
#[derive(Clone, Debug, Default)]
pub(crate) struct TentativeLocks {
    /// The sequence number of each granted lock. Rolling back that number releases the lock.
    held: BTreeMap<LockAddress, u32>,
    /// The sequence number of an entry in a wait queue, which keeps later writers from overtaking
    /// the retry.
    queued: Option<u32>,
}

impl TentativeLocks {
    fn record_granted(&mut self, lock: BatchedLock<KeyPosition>) {
        let address = LockAddress { shard: lock.shard, target: lock.request.target };
        self.held.entry(address).or_insert(lock.request.seq);
    }

    /// Releases the locks that `is_released` selects, and leaves any wait queue.
    fn release(&mut self, cx: &mut SessionContext<'_>, is_released: impl Fn(&LockAddress) -> bool) {
        let released =
            self.held.extract_if(.., |address, _| is_released(address)).map(|(_, seq)| seq);
        cx.roll_back(released.chain(self.queued.take()));
    }
}

/// Adds the results of `base_row_probes` to the index entries in `found`.
pub(super) fn merge_base_rows(found: &mut [Vec<ProbedRow>], base_rows: &[Vec<ProbedRow>]) {
    // The last value of both an entry and its row is the row ID.
    let by_row_id: BTreeMap<_, _> =
        base_rows.iter().flatten().map(|base| (base.row.last(), base)).collect();
    for entry in found.iter_mut().flatten() {
        if let Some(base) = by_row_id.get(&entry.row.last()) {
            entry.has_writer |= base.has_writer;
            entry.is_changed |= base.is_changed;
        }
    }
}

impl WriteExecution {
    /// The mode in which to lock an existing row that has one of the new keys.
    fn conflict_lock_mode(&self, gateway: &Gateway) -> LockMode {
        if !self.modifies_conflicting_rows() {
            // The lock serves only to wait for the row's writer.
            return LockMode::Share;
        }
        let is_key = |column: &usize| affects_key(gateway, &self.table, *column);
        // A foreign key check needs only that the row keeps its keys, and `NoKeyUpdate` lets such
        // checks through. REPLACE, or a DO UPDATE that assigns to a key, must block them.
        match &self.options.on_conflict {
            Some(clause) if !clause.assigned_columns().iter().any(is_key) => LockMode::NoKeyUpdate,
            _ => LockMode::Update,
        }
    }

    /// Whether the statement can handle a duplicate key by skipping, updating or replacing a row.
    pub(super) fn tolerates_conflict(&self) -> bool {
        self.options.on_conflict.is_some()
            || self.options.default_resolution != ConflictResolution::Fail
    }

    /// The lock that guards a new row's key. Equal keys map to the same shard, even if their rows
    /// do not. `None` for a key with NULLs, which never conflicts.
    fn key_lock(&self, gateway: &Gateway, position: KeyPosition) -> Option<LockAddress> {
        let row = &self.changes.inserted[position.row];
        let index = &self.table.indexes[position.index];
        let key = unique_key(index, row)?;
        let shard = match &index.backing_table {
            Some(index_table) => gateway.shard_of(index_table, row),
            None if self.is_shard_local_index(gateway, index) => gateway.shard_of(&self.table, row),
            None => self.table.sharding.rule.lock_shard(&key, gateway.settings.shards),
        };
        let (key, table) = (KeyValues::new(key.iter()), self.table.name.as_str().into());
        Some(LockAddress { shard, target: LockTarget::Key { key, index_id: index.id, table } })
    }

    /// Like `key_lock`, but also `None` if the write already holds the lock.
    fn missing_key_lock(&self, gateway: &Gateway, position: KeyPosition) -> Option<LockAddress> {
        self.key_lock(gateway, position).filter(|address| !self.locks.held.contains_key(address))
    }

    /// All new keys, in the order in which inserting row by row would lock them.
    fn key_positions(&self) -> impl Iterator<Item = KeyPosition> {
        (0..self.changes.inserted.len())
            .flat_map(|row| self.unique_indexes().map(move |index| KeyPosition { row, index }))
    }

    /// The requests for the locks on those new keys that the write does not hold yet.
    pub(super) fn missing_key_locks(&self, cx: &mut SessionContext<'_>) -> LockBatch<KeyPosition> {
        let mut batch = LockBatch::default();
        for position in self.key_positions() {
            if let Some(address) = self.missing_key_lock(cx.gateway, position) {
                batch.push(cx, position, address, LockMode::Update);
            }
        }
        batch
    }

    /// Records the key locks that were granted. `locks_after_probes` later decides whether the
    /// write must wait for any of the others.
    pub(super) fn accept_key_locks(
        &mut self,
        batch: LockBatch<KeyPosition>,
        responses: Vec<ShardResponse>,
    ) {
        for LockResult { lock, status } in batch.results(responses) {
            if status.blockers.is_empty() {
                self.locks.record_granted(lock);
            }
        }
    }

    /// Releases the tentative locks, except on the keys of the rows that are still to be inserted.
    pub(super) fn release_unused_locks(&mut self, cx: &mut SessionContext<'_>) {
        if !self.locks.held.is_empty() || self.locks.queued.is_some() {
            let used: BTreeSet<LockAddress> = self
                .key_positions()
                .filter_map(|position| self.key_lock(cx.gateway, position))
                .collect();
            self.locks.release(cx, |address| !used.contains(address));
        }
    }

    /// Probes the table for the rows that were found through global indexes. An index entry does
    /// not show writes to its row's other columns.
    pub(super) fn base_row_probes(
        &self,
        gateway: &Gateway,
        probes: &[Probe],
        found: &[Vec<ProbedRow>],
    ) -> ShardRequests {
        let mut keys: BTreeMap<Probe, Vec<Row>> = BTreeMap::new();
        for (probe, entries) in probes.iter().zip(found) {
            let index = &self.table.indexes[probe.index_position];
            // In these cases `send_probes` has already asked the table instead of a global index.
            if index.backing_table.is_none() || self.modifies_conflicting_rows() {
                continue;
            }
            for entry in entries {
                let shard = gateway.shard_of(&self.table, &entry.row);
                keys.entry(Probe { shard, ..*probe })
                    .or_default()
                    .push(index.key(&entry.row)[..].into());
            }
        }
        let request = |(Probe { shard, index_position: index }, keys)| {
            RoutedRequest::new(
                shard,
                ShardRequest::Probe { table: self.table.name.clone(), index, keys },
            )
        };
        keys.into_iter().map(request).collect()
    }

    /// The locks that the write needs before it can trust its probes; empty if it can proceed.
    ///
    /// Goes through the new keys in order. A key without an existing row needs its key lock. An
    /// existing row needs a row lock if the write will modify it, or if another transaction is
    /// writing it and may yet remove the conflict. The search ends at the first key at which
    /// inserting row by row would wait, or fail on a stored row.
    ///
    /// If the write can proceed, this also makes its locks on the rows to modify permanent.
    pub(super) fn locks_after_probes(
        &mut self,
        cx: &mut SessionContext<'_>,
        probes: &[Probe],
        found: &[Vec<ProbedRow>],
    ) -> SqlResult<LockBatch<KeyPosition>> {
        let existing = self.existing_rows(probes, found);
        let indexes: BTreeSet<usize> = probes.iter().map(|probe| probe.index_position).collect();
        let modifies_row = self.modifies_conflicting_rows();
        let mut batch = LockBatch::default();
        let mut locks_of_modified_rows = Vec::new();
        'rows: for (row, new) in self.changes.inserted.iter().enumerate() {
            for &index in &indexes {
                let position = KeyPosition { row, index };
                let key = self.table.indexes[index].key(new);
                let search = match existing.get(&IndexedKey { index, key }) {
                    None => self.lock_absent_key(cx, position, &mut batch),
                    Some(old) => {
                        if modifies_row {
                            locks_of_modified_rows.push(self.row_lock(cx.gateway, &old.row));
                        }
                        self.lock_conflicting_row(cx, position, old, &mut batch)?
                    }
                };
                match search {
                    Search::NextIndex => {}
                    Search::NextRow => break,
                    Search::Stop => break 'rows,
                }
            }
        }
        if modifies_row {
            batch.mark_for_write();
        }
        if batch.is_empty() {
            // The write will go ahead, so these locks are no longer tentative. Forgetting them here
            // keeps `release_unused_locks` from releasing them.
            for address in &locks_of_modified_rows {
                self.locks.held.remove(address);
            }
        }
        Ok(batch)
    }

    /// Handles a key that the probes did not find. If the write lacks the key's lock, another
    /// transaction may be inserting that key, so the write must wait for the lock and probe again.
    fn lock_absent_key(
        &self,
        cx: &mut SessionContext<'_>,
        position: KeyPosition,
        batch: &mut LockBatch<KeyPosition>,
    ) -> Search {
        let Some(address) = self.missing_key_lock(cx.gateway, position) else {
            return Search::NextIndex;
        };
        batch.push(cx, position, address, LockMode::Update);
        Search::Stop
    }

    /// Handles a key that the existing row `old` has, and adds that row's lock to `batch` if the
    /// write needs it.
    fn lock_conflicting_row(
        &self,
        cx: &mut SessionContext<'_>,
        position: KeyPosition,
        old: &ProbedRow,
        batch: &mut LockBatch<KeyPosition>,
    ) -> SqlResult<Search> {
        let address = self.row_lock(cx.gateway, &old.row);
        let needs_lock = self.modifies_conflicting_rows() || old.has_writer;
        if needs_lock && !self.locks.held.contains_key(&address) {
            batch.push(cx, position, address, self.conflict_lock_mode(cx.gateway));
        }
        if !self.tolerates_conflict() {
            // The statement fails here, unless the row's writer removes the key.
            return Ok(Search::Stop);
        }
        // Above READ COMMITTED, a conflict may not be resolved against a row version that the
        // snapshot cannot see. Any locks that come before that error are still awaited first.
        if old.is_changed && !cx.session.txn.is_read_committed() {
            if batch.is_empty() {
                return Err(ConcurrentChange::Updated.error());
            }
            return Ok(Search::Stop);
        }
        // Only REPLACE goes on to displace the rows that have the new row's other keys.
        let is_replace = self.options.default_resolution == ConflictResolution::Replace;
        Ok(if is_replace { Search::NextIndex } else { Search::NextRow })
    }

    /// The lock on a stored row of the table.
    fn row_lock(&self, gateway: &Gateway, row: &Row) -> LockAddress {
        let target =
            LockTarget::Row { row_id: row_id(row), table: self.table.name.as_str().into() };
        LockAddress { shard: gateway.shard_of(&self.table, row), target }
    }

    /// The probed rows that this statement does not delete.
    fn existing_rows<'r>(
        &self,
        probes: &[Probe],
        found: &'r [Vec<ProbedRow>],
    ) -> BTreeMap<IndexedKey, &'r ProbedRow> {
        let deleted: BTreeSet<i64> =
            self.changes.deleted_locations.iter().map(|location| location.row_id).collect();
        let mut existing = BTreeMap::new();
        for (probe, rows) in probes.iter().zip(found) {
            let index = probe.index_position;
            for probed in rows.iter().filter(|probed| !deleted.contains(&row_id(&probed.row))) {
                let key = self.table.indexes[index].key(&probed.row);
                existing.insert(IndexedKey { index, key }, probed);
            }
        }
        existing
    }

    /// Handles the responses to `locks_after_probes`, and restarts the write. While it is blocked,
    /// it keeps only the locks that row-by-row insertion would hold.
    pub(super) fn restart_after_locks(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        batch: LockBatch<KeyPosition>,
        responses: Vec<ShardResponse>,
    ) -> JobState {
        for LockResult { lock, status } in batch.results(responses) {
            if status.blockers.is_empty() {
                self.locks.record_granted(lock);
                continue;
            }
            // Conflict handling may yet skip the blocked row, which then needs none of its keys.
            let first_released = if self.tolerates_conflict() {
                KeyPosition { index: 0, ..lock.purpose }
            } else {
                lock.purpose
            };
            let earlier = self.key_positions().take_while(|position| *position < first_released);
            let kept: BTreeSet<LockAddress> =
                earlier.filter_map(|position| self.key_lock(cx.gateway, position)).collect();
            let keeps_rows = self.modifies_conflicting_rows();
            // Release the batch's later locks, and then the earlier tentative ones that are not
            // kept. The blocked request itself stays, as the write's place in the queue.
            cx.roll_back_after(lock.request.seq);
            self.locks.release(cx, |address| match address.target {
                LockTarget::Row { .. } => !keeps_rows,
                _ => !kept.contains(address),
            });
            self.locks.queued = Some(lock.request.seq);
            return cx.wait_for_lock(lock.shard, status.blockers, JobState::Write(self));
        }
        JobState::Write(self)
    }
}
