//! Applies commands to a shard: locks, writes, and the participant's side of atomic commit.
//!
//! A transaction becomes *active* on a shard with its first command. Its writes stay apart from the
//! table as write intents, under the protection of its locks. A commit moves them into the table,
//! and an abort discards them. Either way, the shard releases the locks and keeps a transaction
//! record with the outcome. The crate root defines these terms.
//!
//! Gateways retransmit across leader changes and migrations, so a command may arrive twice or late.
//! The shard therefore remembers the sequence number and response of each active transaction's
//! latest command, and answers for an ended transaction from its record.
//!
//! For example, a transaction sends a write with sequence number 3, and the response is lost. The
//! second copy gets the stored response and writes nothing. A third copy that arrives after command
//! 4 is refused, and one that arrives after the commit is told the outcome.

use super::intents::{LastCommand, LatestWrite, ShardTxn};
use super::partition::report_write_progress;
use super::store::TxnRecord;
use super::{
    Change, KeyValues, LockRequest, LockStatus, LockTarget, Receipt, SchemaOp, ShardRequest,
    ShardResponse, ShardStore, SharedChange, TableWrite,
};
use crate::txn::{Outcome, Timestamp, TxnContext, TxnId, TxnRef, restart_error};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_mvcc::LockMode;
use shardlab_sql_query::catalog::Key;
use shardlab_sql_query::statistics::{RowCounts, TableRowCount};
use shardlab_sql_query::storage::row_id;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};
use smallvec::SmallVec;

/// The side effects of a command, for cost accounting and checkers.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct Effects {
    pub rows_processed: u64,
    /// Set if the command ended a transaction that was active on the shard.
    pub ended: Option<Outcome>,
    /// The writes that the command committed.
    pub changes: Vec<SharedChange>,
    /// The rows that a pushed-down UPDATE computed and left uncommitted. No request contains them.
    pub uncommitted_rows: SmallVec<Row, 1>,
    /// The row locks that the command was granted.
    pub locks: SmallVec<RowLock, 1>,
    /// Leaves the three lists empty, so that a caller without checkers does not pay for them.
    pub(super) skips_lists: bool,
}

impl Effects {
    /// For a caller that needs only the cost of a command.
    pub(crate) fn without_lists() -> Self {
        Self { skips_lists: true, ..Self::default() }
    }

    pub(super) fn reserve_locks(&mut self, count: usize) {
        if !self.skips_lists {
            self.locks.reserve(count);
        }
    }
}

/// A row lock that a command was granted, as reported in `Effects`.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct RowLock {
    pub table: Rc<str>,
    pub row_id: i64,
    pub mode: LockMode,
    /// Rolling back this sequence number releases the lock.
    pub seq: u32,
}

/// The result of `ShardStore::apply`.
#[derive(Clone, Debug)]
pub struct AppliedCommand {
    pub response: ShardResponse,
    pub effects: Effects,
}

impl ShardStore {
    /// Applies a command for which `must_wait` is false.
    pub fn apply(&mut self, context: &TxnContext, request: &ShardRequest) -> AppliedCommand {
        let mut effects = Effects::default();
        let response = self.apply_into(context, request, &mut effects);
        AppliedCommand { response, effects }
    }

    /// Like `apply`, but records into the caller's `effects`.
    pub(crate) fn apply_into(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
        effects: &mut Effects,
    ) -> ShardResponse {
        self.state.applied_commands += 1;
        // The command may read at its snapshot, so no later commit may fall into it.
        self.close(context.snapshot);
        let context = &*self.resolve_snapshot(context);
        self.apply_once(context, request, effects).unwrap_or_else(ShardResponse::Failed)
    }

    /// Executes a command, unless its transaction has ended or the command is a duplicate.
    fn apply_once(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        let id = context.txn.id;
        let is_finish = matches!(request, ShardRequest::Finish(_) | ShardRequest::AbortUnprepared);
        // A committed transaction is always answered from its record. An aborted one gets the
        // record only if it asks to finish. Its other commands must fail, in `check_context`.
        if let Some(record) = self.state.records.get(&id)
            && (is_finish || record.receipt.outcome != Some(Outcome::Aborted))
        {
            return Ok(ShardResponse::Receipt(Rc::clone(&record.receipt)));
        }
        if let ShardRequest::Finish(outcome) = request {
            return Ok(self.finish(id, *outcome, Receipt::default(), effects));
        }
        if matches!(request, ShardRequest::AbortUnprepared) {
            // A shard may abort on its own only while the commit still needs its vote.
            if !self.state.active.get(&id).is_some_and(ShardTxn::has_yet_to_vote) {
                return Ok(ShardResponse::Done);
            }
            return Ok(self.finish(id, Outcome::Aborted, Receipt::default(), effects));
        }
        if self.may_have_forgotten_commit(id, request) {
            let message = "the outcome is unknown because the transaction record has expired";
            return Err(SqlError::new(SqlState::StatementCompletionUnknown, message));
        }
        self.check_context(context)?;
        self.release_rolled_back(context);
        if matches!(request, ShardRequest::Release) {
            return Ok(ShardResponse::Done);
        }
        let txn = self.txn_mut(context);
        txn.was_sent_writes |= request.is_write();
        // Refuse a delayed command, and answer a retransmitted one with the stored response.
        let is_overtaken = txn.last_command.as_ref().is_some_and(|last| context.seq < last.seq);
        if is_overtaken || txn.rolled_back.contains(context.seq) {
            return Err(restart_error("the command was superseded"));
        }
        if let Some(last) = &txn.last_command
            && context.seq == last.seq
            && !context.settings.bugs.reapply_retransmissions
        {
            return Ok(last.response.clone());
        }
        let response =
            self.execute(context, request, effects).unwrap_or_else(ShardResponse::Failed);
        if let Some(txn) = self.state.active.get_mut(&id) {
            txn.last_command = Some(LastCommand { seq: context.seq, response: response.clone() });
        }
        Ok(response)
    }

    /// Whether garbage collection may have removed the record of a commit by an earlier copy of
    /// `request`. The shard then cannot claim that the transaction was aborted.
    fn may_have_forgotten_commit(&self, id: TxnId, request: &ShardRequest) -> bool {
        let state = &self.state;
        if id >= state.oldest_txn || state.active.contains_key(&id) {
            return false;
        }
        match request {
            // An abort record proves nothing here, since a late `Finish` may have created it.
            ShardRequest::Commit { one_phase: false, .. } => Some(id) <= state.last_settled_txn,
            _ => request.commits_in_one_phase() && !state.records.contains_key(&id),
        }
    }

    /// The transaction's state on this shard. A transaction that has none yet becomes active.
    pub(super) fn txn_mut(&mut self, context: &TxnContext) -> &mut ShardTxn {
        self.state
            .active
            .entry(context.txn.id)
            .or_insert_with(|| ShardTxn::new(context.txn.clone()))
    }

    /// Discards the intents and locks that the gateway has rolled back since its previous command.
    fn release_rolled_back(&mut self, context: &TxnContext) {
        let txn = self.txn_mut(context);
        // The set only grows, so a smaller one comes from a delayed command.
        if context.rolled_back.count() > txn.rolled_back.count() {
            txn.roll_back(&context.rolled_back);
            self.state.locks.release(context.txn.id, |seq| context.rolled_back.contains(seq));
        }
    }

    /// Executes a command that is neither a duplicate nor late.
    fn execute(
        &mut self,
        context: &TxnContext,
        request: &ShardRequest,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        // A rejection is stored as the command's response, so that a late copy cannot succeed after
        // the gateway has run the statement again.
        self.check_tables(context, request)?;
        self.record_leases(context);
        match request {
            ShardRequest::Lock { locks, wait } => {
                effects.rows_processed += locks.len() as u64;
                return Ok(self.lock_all(context, locks, *wait, effects));
            }
            ShardRequest::Write { writes, claim_keys, commit } => {
                return self.write_all(context, writes, *claim_keys, *commit, effects);
            }
            ShardRequest::Modify(modification) => {
                return self.modify(context, modification, effects);
            }
            ShardRequest::Prepare => return Ok(self.prepare(context)),
            ShardRequest::Commit { timestamp, one_phase, deadline, forget } => {
                forget.iter().for_each(|id| self.pin_record(*id, /* is_pinned */ false));
                return self.commit_as_primary(
                    context.txn.id,
                    *timestamp,
                    *one_phase,
                    *deadline,
                    effects,
                );
            }
            ShardRequest::Fence(versions) => return Ok(self.fence(context, versions)),
            ShardRequest::Hold(hold) => return Ok(self.place_hold(context, hold)),
            ShardRequest::BuildIndexes(page) => return self.build_indexes(page, effects),
            ShardRequest::Backfill(writes) => self.backfill(context, writes, effects),
            ShardRequest::Import(writes) => self.import(context, writes, effects)?,
            ShardRequest::StageSchema(ops) => {
                self.txn_mut(context).staged_ops.extend_from_slice(ops);
            }
            _ => return Err(protocol_error()),
        }
        Ok(ShardResponse::Done)
    }

    /// Records write intents. With `claim_keys`, it answers `Conflict` at the first table in which
    /// a new unique key is locked or exists.
    fn write_all(
        &mut self,
        context: &TxnContext,
        writes: &[TableWrite],
        claim_keys: bool,
        commit: bool,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        for write in writes {
            effects.rows_processed += write.rows.len() as u64;
            // Charge for all rows first, so that a cancellation does not interrupt the write.
            for position in 0..write.rows.len() {
                report_write_progress(context.settings.budget, position)?;
            }
            if claim_keys && !self.claim_keys(context, write)? {
                return Ok(ShardResponse::Conflict);
            }
            self.txn_mut(context).write(write, context.seq);
        }
        Ok(self.complete_write(context, commit, Receipt::default(), effects))
    }

    /// Writes the transaction record that is the commit point. `timestamp` is exact after a prepare
    /// phase, and a lower bound for a one-phase commit.
    fn commit_as_primary(
        &mut self,
        id: TxnId,
        timestamp: Timestamp,
        one_phase: bool,
        deadline: Option<Timestamp>,
        effects: &mut Effects,
    ) -> SqlResult<ShardResponse> {
        self.close(timestamp);
        // The certifier assumes that the commit, if it happens, precedes the deadline.
        if deadline.is_some_and(|deadline| self.state.closed >= deadline) {
            return Err(restart_error("its SSI certification expired"));
        }
        // No prepare phase has made readers wait for a one-phase commit, so it must come after
        // every snapshot that the shard has served.
        let timestamp = if one_phase { self.state.closed.successor() } else { timestamp };
        let response = self.finish(id, Outcome::Committed(timestamp), Receipt::default(), effects);
        // After two phases, the other participants depend on this record.
        self.pin_record(id, /* is_pinned */ !one_phase);
        Ok(response)
    }

    /// Sets whether garbage collection must keep a transaction's record.
    fn pin_record(&mut self, id: TxnId, is_pinned: bool) {
        self.state.records.entry(id).and_modify(|record| record.is_pinned = is_pinned);
    }

    /// Attempts the locks in order. With `wait`, it stops at the first that is held, because taking
    /// later ones meanwhile would break the lock order that prevents deadlocks.
    fn lock_all(
        &mut self,
        context: &TxnContext,
        locks: &[LockRequest],
        wait: bool,
        effects: &mut Effects,
    ) -> ShardResponse {
        let mut statuses: Vec<LockStatus> = Vec::with_capacity(locks.len());
        for lock in locks {
            if wait && statuses.last().is_some_and(|status| !status.blockers.is_empty()) {
                break;
            }
            statuses.push(self.lock(context, lock, wait, effects));
        }
        ShardResponse::Locks(statuses)
    }

    /// Tries to acquire one lock, and with `wait` joins its queue if it is held. For a row, the
    /// status also tells whether the row has changed since the transaction's snapshot.
    pub(super) fn lock(
        &mut self,
        context: &TxnContext,
        lock: &LockRequest,
        wait: bool,
        effects: &mut Effects,
    ) -> LockStatus {
        let LockRequest { target, seq, is_for_write, .. } = lock;
        let blockers = self.acquire(context, lock, wait, effects);
        let change = match target {
            LockTarget::Row { row_id, table } => self.concurrent_change(context, table, *row_id),
            LockTarget::Key { .. } | LockTarget::Feed(_) => None,
        };
        // A concurrently changed row may fail its recheck, and then stays locked but unwritten.
        if *is_for_write && blockers.is_empty() && change.is_none() {
            self.txn_mut(context).write_locks.entry(target.clone()).or_insert(*seq);
        }
        LockStatus { blockers, change }
    }

    /// The part of `lock` that concerns the lock table. Returns the transactions in the way.
    pub(super) fn acquire(
        &mut self,
        context: &TxnContext,
        lock: &LockRequest,
        wait: bool,
        effects: &mut Effects,
    ) -> Vec<TxnRef> {
        let (id, LockRequest { target, mode, seq, .. }) = (context.txn.id, lock);
        let blockers =
            self.state.locks.try_acquire(id, target, *mode, *seq).err().unwrap_or_default();
        if wait && !blockers.is_empty() {
            self.state.locks.enqueue(id, target, *mode, *seq);
        }
        if let LockTarget::Row { row_id, table } = target
            && blockers.is_empty()
            && !effects.skips_lists
        {
            let table = Rc::clone(table);
            effects.locks.push(RowLock { table, row_id: *row_id, mode: *mode, seq: *seq });
        }
        self.txn_refs(&blockers)
    }

    /// Locks the unique keys of the new rows. Returns false if any is locked or already exists.
    fn claim_keys(&mut self, context: &TxnContext, write: &TableWrite) -> SqlResult<bool> {
        let table = Rc::clone(self.require_partition(&write.table)?.table());
        self.cache_own_writes(context, &write.table);
        let deletions = write.rows.iter().filter(|written| written.write.row().is_none());
        let deleted: BTreeSet<i64> = deletions.map(|written| written.row_id).collect();
        let unique_indexes = table.indexes.iter().enumerate().filter(|(_, index)| index.unique);
        for (index_position, index) in unique_indexes {
            let new_rows = write.rows.iter().filter_map(|written| written.write.row());
            // A key with a NULL never conflicts.
            let mut keys: Vec<Key> = new_rows
                .map(|row| index.key(row))
                .filter(|key| !key.iter().any(Value::is_null))
                .collect();
            keys.sort();
            // Uniqueness concerns the latest rows, even those that the snapshot does not see.
            let exists = self.with_table(context, &write.table, Timestamp::MAX, |view| {
                for (count, key) in keys.iter().enumerate() {
                    report_write_progress(context.settings.budget, count)?;
                    // A row that this write deletes gives up its key.
                    let rows_with_key = view.look_up(index_position, key)?;
                    if rows_with_key.iter().any(|row| !deleted.contains(&row_id(row))) {
                        return Ok(true);
                    }
                }
                Ok(false)
            })?;
            let is_written_twice = keys.windows(2).any(|pair| pair[0] == pair[1]);
            if exists || is_written_twice {
                return Ok(false);
            }
            for key in keys {
                let key = KeyValues::new(key.iter());
                let target =
                    LockTarget::Key { key, index_id: index.id, table: Rc::clone(&write.table) };
                let locks = &mut self.state.locks;
                if locks
                    .try_acquire(context.txn.id, &target, LockMode::Update, context.seq)
                    .is_err()
                {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Builds the response to a successful write. With `commit`, the transaction also commits in
    /// one phase, just after the closed timestamp.
    pub(super) fn complete_write(
        &mut self,
        context: &TxnContext,
        commit: bool,
        receipt: Receipt,
        effects: &mut Effects,
    ) -> ShardResponse {
        if !commit {
            return ShardResponse::Receipt(Rc::new(receipt));
        }
        self.finish(
            context.txn.id,
            Outcome::Committed(self.state.closed.successor()),
            receipt,
            effects,
        )
    }

    /// Votes to commit. From now on, reads that may see the transaction's writes wait for its
    /// outcome.
    ///
    /// The reported row counts anticipate the commit, because the client's next statement may be
    /// planned before the second phase has completed.
    fn prepare(&mut self, context: &TxnContext) -> ShardResponse {
        let closed = self.state.closed;
        self.txn_mut(context).prepared_at.get_or_insert(closed);
        let txn = &self.state.active[&context.txn.id];
        let mut row_counts = self.row_counts(txn.tables());
        for TableRowCount { table, count } in &mut row_counts.tables {
            for LatestWrite { row_id, write } in txn.writes(table) {
                let exists =
                    self.partition(table).is_some_and(|partition| partition.row(row_id).is_some());
                // An insert adds one, a delete subtracts one, and an update does both.
                *count = *count + u64::from(write.row().is_some()) - u64::from(exists);
            }
        }
        ShardResponse::Receipt(Rc::new(Receipt { row_counts, ..Receipt::default() }))
    }

    /// The sizes of these tables here, which gateways use as planner statistics.
    fn row_counts<'t>(&self, tables: impl Iterator<Item = &'t Rc<str>>) -> RowCounts {
        let counts = tables.map(|table| TableRowCount {
            table: Rc::clone(table),
            count: self.partition(table).map_or(0, |partition| partition.len() as u64),
        });
        RowCounts { version: self.state.applied_commands, tables: counts.collect() }
    }

    /// Ends a transaction. Even an unknown one gets a record, which rejects its delayed commands.
    fn finish(
        &mut self,
        id: TxnId,
        outcome: Outcome,
        mut receipt: Receipt,
        effects: &mut Effects,
    ) -> ShardResponse {
        if let Some(txn) = self.state.active.remove(&id) {
            self.state.locks.release(id, |_| true);
            if let Outcome::Committed(timestamp) = outcome {
                self.close(timestamp);
                self.commit_intents(&txn, timestamp, effects);
                self.commit_schema(&txn.staged_ops, timestamp, effects);
            }
            effects.ended = Some(outcome);
            // A schema change can load, prune or unload any table, without writing intents to it.
            receipt.row_counts = if txn.staged_ops.is_empty() {
                self.row_counts(txn.tables())
            } else {
                let unloaded: Vec<Rc<str>> = txn
                    .staged_ops
                    .iter()
                    .filter_map(|op| match op {
                        SchemaOp::Unload(table) => Some(table.as_str().into()),
                        _ => None,
                    })
                    .collect();
                self.row_counts(self.partitions.keys().chain(&unloaded))
            };
        }
        let receipt = Rc::new(Receipt { outcome: Some(outcome), ..receipt });
        self.state.records.insert(id, TxnRecord { receipt: Rc::clone(&receipt), is_pinned: false });
        ShardResponse::Receipt(receipt)
    }

    /// Moves the transaction's writes into the tables, and records each in the version history.
    fn commit_intents(&mut self, txn: &ShardTxn, timestamp: Timestamp, effects: &mut Effects) {
        let mut changes = Vec::with_capacity(txn.written_row_count());
        for table in txn.tables() {
            self.commit_writes(table, txn.writes(table), timestamp, &mut changes);
        }
        let changes = SharedChange::share(changes);
        if !effects.skips_lists {
            effects.changes.extend(changes.clone());
        }
        self.record_changes(changes);
    }

    /// Applies writes to a table, and adds them to `changes`. The caller must record those.
    pub(super) fn commit_writes<'w>(
        &mut self,
        table: &Rc<str>,
        writes: impl IntoIterator<Item = LatestWrite<'w>>,
        timestamp: Timestamp,
        changes: &mut Vec<Change>,
    ) {
        let mut partition = self.partitions.get_mut(table).map(Rc::make_mut);
        let table_version =
            partition.as_ref().map_or(0, |partition| partition.table().version.number);
        for LatestWrite { row_id, write } in writes {
            let before =
                partition.as_mut().and_then(|partition| partition.replace(row_id, write.row()));
            self.state.last_seq += 1;
            let (seq, table, after) = (self.state.last_seq, Rc::clone(table), write.clone());
            changes.push(Change { seq, timestamp, table, row_id, table_version, before, after });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn granted_lock_is_listed_only_on_request() {
        let target = LockTarget::Row { row_id: 1, table: "t".into() };
        let request = LockRequest { target, mode: LockMode::Update, seq: 1, is_for_write: false };
        for (mut effects, listed) in [(Effects::default(), 1), (Effects::without_lists(), 0)] {
            let mut store = ShardStore::default();
            store.lock(&TxnContext::default(), &request, /* wait */ false, &mut effects);
            assert_eq!(store.lock_count(), 1);
            assert_eq!(effects.locks.len(), listed);
        }
    }
}
