//! Row locking for UPDATE, DELETE and `SELECT ... FOR UPDATE`.
//!
//! A statement reads its rows at a snapshot and locks them afterwards, so another transaction may
//! have changed a row in between. READ COMMITTED then *rechecks* the row: it reruns the query
//! against the latest version, like PostgreSQL's EvalPlanQual. Stricter levels raise a
//! serialization failure (first updater wins).
//!
//! For example, `UPDATE t SET n = n + 1 WHERE n < 10` reads n = 5, and waits for the lock while
//! another transaction commits n = 8. The recheck sees 8, so the statement writes 9 rather than 6.
//! Had the other transaction written 10, the row would no longer match and would be left alone.
//!
//! Locks are requested in parallel batches, but accepted in order. When one is blocked, the later
//! locks of its batch are rolled back, so the statement waits as if it had locked row by row.
//!
//! A client learns that its transaction has ended before all shards have released its locks. NOWAIT
//! and SKIP LOCKED therefore do not give up on a row at once if its holder may have ended: they
//! find out which transactions are running (see `survey`), and poll for the release.

use super::plan::{Continuation, as_row_id};
use crate::gateway::queries::read::QueryExecution;
use crate::gateway::state::JobState;
use crate::gateway::transactions::lock_wait::{LockAddress, LockBatch, LockResult};
use crate::gateway::{Gateway, SessionContext};
use crate::metadata::MetadataRequest;
use crate::shard::{ConcurrentChange, LockTarget, ShardResponse};
use crate::txn::{LiveTxns, RecheckRows, TxnRef};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_mvcc::LockMode;
use shardlab_sql_query::bind::RowLockTarget;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::constraints::references;
use shardlab_sql_syntax::ast::{LockStrength, LockWaitPolicy};
use shardlab_sql_value::{Row, SqlError, SqlResult, SqlState, Value};

/// The number of times that NOWAIT and SKIP LOCKED poll for the release of an ended transaction's
/// locks, pausing in `JobState::Sleep` between polls. Locks that remain longer are stuck behind an
/// unavailable shard, and count as held.
const MAX_RELEASE_POLLS: u32 = 45;

/// The stored row that a lock is for, as indexes into `RowLocker::rows` and `RowLocker::targets`.
#[derive(Clone, Copy, Debug)]
struct RowLockPurpose {
    row: usize,
    target: usize,
}

/// The meaning of a shard's answer to one lock request. A row of a join has a lock for each target,
/// and the outcome that is listed last here decides what becomes of the row.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LockOutcome {
    /// The row is locked, and is still as the query read it.
    Unchanged,
    /// The row is locked, but has a newer version that must be rechecked.
    Updated,
    Deleted,
    /// SKIP LOCKED leaves the row to the holder of the lock.
    Skipped,
    /// The lock must be requested again, after a wait or on the shard that the row has moved to.
    Retry,
}

/// Resumable state of locking the rows that a statement has read.
#[derive(Clone, Debug)]
pub(crate) struct RowLocker {
    /// The rest of the statement, which receives the rows once they are locked.
    pub(super) continuation: Continuation,
    /// An unstarted copy of the statement's query, which is run again for each recheck.
    recheck_query: Box<QueryExecution>,
    /// The tables to lock. A row of a join holds a row ID for each of them.
    targets: Vec<RowLockTarget>,
    wait_policy: LockWaitPolicy,
    /// The transactions that were running during the statement; `None` until a conflict needs them.
    running: Option<LiveTxns>,
    /// How often NOWAIT or SKIP LOCKED has paused for the locks of an ended transaction.
    release_polls: u32,
    /// The outstanding lock requests.
    batch: LockBatch<RowLockPurpose>,
    /// The index of the first row after the batch.
    batch_end: usize,
    /// The new shards of rows that concurrent updates have moved.
    moved: BTreeMap<LockTarget, usize>,
    /// Locking stops after this many rows: LIMIT plus OFFSET.
    limit: Option<u64>,
    /// Lock in row ID order, so that behavior does not depend on row placement.
    sort_by_row_id: bool,
    /// The input: the rows that the statement's query has returned.
    rows: Vec<Row>,
    /// Index of the next row to lock.
    next: usize,
    /// Output rows for each input row processed so far. An entry is empty while its recheck is
    /// pending, or if the row's latest version no longer matches the query.
    locked: Vec<Vec<Row>>,
    /// The input rows that other transactions have updated, and whose latest versions must be read.
    /// Maps the `row_ids` of each to the position in `locked` that receives the result.
    pending_rechecks: BTreeMap<Vec<i64>, usize>,
    /// The result of the last recheck, until `upgrade_locks` has seen it.
    rechecked: Vec<Row>,
}

/// Whether an UPDATE changes a column of a unique index. `row` holds the old values, the row ID and
/// then a new value for each column in `assigned_columns`.
pub(super) fn changes_unique_key(table: &Table, assigned_columns: &[usize], row: &[Value]) -> bool {
    let new = row.get(table.columns.len() + 1..).unwrap_or_default();
    let mut changed =
        assigned_columns.iter().zip(new).filter(|(position, new)| row[**position] != **new);
    changed.any(|(position, _)| {
        table.indexes.iter().any(|index| index.unique && index.references_column(*position))
    })
}

/// Whether a change of `column` can change a key of the row, directly or through a generated
/// column. Locks do not follow a row to another shard, so the shard key counts too, as moving a row
/// between partitions does in PostgreSQL.
pub(super) fn affects_key(gateway: &Gateway, table: &Table, column: usize) -> bool {
    let may_move = gateway.settings.shards > 1 && table.sharding.rule.has_key();
    let is_key = |position: usize| {
        table.indexes.iter().any(|index| index.unique && index.references_column(position))
            || (may_move && table.sharding.columns.contains(&position))
    };
    let is_derived = |position: &usize| {
        table.columns[*position].generated.as_ref().is_some_and(|expr| references(expr, column))
    };
    is_key(column) || (0..table.columns.len()).filter(is_derived).any(is_key)
}

/// Runs `read`, and locks its rows if `continuation` needs that.
pub(super) fn with_row_locks(read: Box<QueryExecution>, continuation: Continuation) -> JobState {
    // The row ID follows the columns that were read: all of them, or only the shard key.
    let target = |table: &Rc<Table>, has_full_rows: bool, strength| {
        let key = &table.sharding.columns;
        let (key_positions, row_id_position) = if has_full_rows {
            (key.clone(), table.columns.len())
        } else {
            ((0..key.len()).collect(), key.len())
        };
        vec![RowLockTarget { table: Rc::clone(table), key_positions, row_id_position, strength }]
    };
    let (targets, select) = match &continuation {
        Continuation::Update { table, .. } => {
            (target(table, /* has_full_rows */ true, LockStrength::NoKeyUpdate), None)
        }
        Continuation::Delete(table, options) => {
            (target(table, options.reads_full_rows, LockStrength::Update), None)
        }
        Continuation::LockingSelect(select) => (select.targets.clone(), Some(select)),
        _ => return JobState::Read(read, continuation),
    };
    let locker = RowLocker {
        recheck_query: read.clone(),
        targets,
        wait_policy: select.map_or(LockWaitPolicy::Wait, |select| select.wait_policy),
        running: None,
        release_polls: 0,
        limit: select.and_then(|select| Some(select.limit?.saturating_add(select.offset))),
        sort_by_row_id: select.is_none_or(|select| select.sort_by_row_id),
        continuation,
        batch: LockBatch::default(),
        batch_end: 0,
        moved: BTreeMap::new(),
        rows: Vec::new(),
        next: 0,
        locked: Vec::new(),
        pending_rechecks: BTreeMap::new(),
        rechecked: Vec::new(),
    };
    JobState::Read(read, Continuation::LockRows(Box::new(locker)))
}

impl RowLocker {
    /// The IDs of the stored rows that a result row came from. They identify it across a recheck.
    fn row_ids(&self, row: &Row) -> Vec<i64> {
        let partners = match &self.continuation {
            Continuation::LockingSelect(select) => &select.partner_positions[..],
            _ => &[],
        };
        let positions = self.targets.iter().map(|target| &target.row_id_position).chain(partners);
        positions.map(|position| as_row_id(&row[*position])).collect()
    }

    /// Accepts the result of the initial read or of a recheck.
    pub(super) fn accept_rows(&mut self, cx: &SessionContext<'_>, mut rows: Vec<Row>) {
        let txn = &cx.session.txn;
        // A statement modifies each row at most once, even if it has several parts.
        rows.retain(|row| {
            !self.targets.iter().any(|target| {
                txn.statement_wrote(&target.table, as_row_id(&row[target.row_id_position]))
            })
        });
        let is_initial_read = self.pending_rechecks.is_empty();
        if is_initial_read {
            if self.sort_by_row_id {
                rows.sort_by_cached_key(|row| self.row_ids(row));
            }
            self.rows = rows;
            return;
        }
        // A recheck reruns the whole query, but only the rows that awaited it are of interest.
        for row in rows {
            if let Some(&output_position) = self.pending_rechecks.get(&self.row_ids(&row)) {
                self.rechecked.push(Rc::clone(&row));
                self.locked[output_position].push(row);
            }
        }
        self.pending_rechecks.clear();
    }

    /// The IDs of the rows that await a recheck, by table. Global indexes are included, because
    /// only a moved row's latest entry points to its new shard.
    fn recheck_rows(&self) -> Vec<RecheckRows> {
        let mut pending: Vec<_> = self.pending_rechecks.iter().collect();
        pending.sort_by_key(|(_, output_position)| **output_position);
        let mut rows = Vec::new();
        for (position, target) in self.targets.iter().enumerate() {
            let row_ids: Vec<i64> = pending.iter().map(|(row_ids, _)| row_ids[position]).collect();
            let tables = target.table.index_tables().chain([&target.table]);
            rows.extend(tables.map(|table| RecheckRows {
                table: table.name.as_str().into(),
                row_ids: row_ids.clone(),
            }));
        }
        rows
    }

    /// Consumes the responses to the last batch of locks, and then waits, rechecks or sends the
    /// next batch. Once all rows are processed, passes the locked ones to the continuation.
    pub(crate) fn advance(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<JobState> {
        // The first poll for a release was a survey, whose result has now arrived.
        if self.release_polls > 0 && self.running.is_none() {
            self.running = cx.session.txn.surveyed.take();
        }
        if let Some(obstacle) = self.accept_locks(cx, responses)? {
            return Ok(self.retry_lock(cx, obstacle));
        }
        // One recheck after the last lock serves all changed rows. With LIMIT it cannot wait that
        // long, because its result determines how many more rows must be locked.
        let is_recheck_due = self.limit.is_some() || self.next == self.rows.len();
        if is_recheck_due && !self.pending_rechecks.is_empty() {
            cx.session.txn.recheck_rows = self.recheck_rows();
            return Ok(JobState::Read(self.recheck_query.clone(), Continuation::LockRows(self)));
        }
        self.upgrade_locks(cx.gateway);
        // The next batch covers as many rows as the limit still allows.
        let output_rows = self.locked.iter().map(Vec::len).sum::<usize>() as u64;
        let wanted_rows = self.limit.unwrap_or(u64::MAX).saturating_sub(output_rows);
        let remaining_rows = (self.rows.len() - self.next) as u64;
        self.batch_end = self.next + wanted_rows.min(remaining_rows) as usize;
        if self.batch_end == self.next {
            return cx.continue_with_rows(
                self.continuation,
                self.locked.into_iter().flatten().collect(),
            );
        }
        self.fill_batch(cx);
        if !matches!(self.continuation, Continuation::LockingSelect(_)) {
            self.batch.mark_for_write();
        }
        Ok(JobState::send(
            self.batch.requests(self.wait_policy == LockWaitPolicy::Wait),
            JobState::LockRows(self),
        ))
    }

    /// Abandons the rest of the batch, and prepares to request a lock again that was blocked or
    /// whose row has moved.
    fn retry_lock(
        mut self: Box<Self>,
        cx: &mut SessionContext<'_>,
        LockResult { lock, status }: LockResult<RowLockPurpose>,
    ) -> JobState {
        self.batch_end = self.next;
        if status.blockers.is_empty()
            && let Some(ConcurrentChange::Moved(shard)) = status.change
        {
            // The row is now on another shard. Undo this lock too, and request it there.
            cx.roll_back_after(lock.request.seq - 1);
            self.moved.insert(lock.request.target, shard);
            return JobState::LockRows(self);
        }
        // The blocked request itself stays, since it may hold a place in the lock's queue.
        cx.roll_back_after(lock.request.seq);
        if self.wait_policy != LockWaitPolicy::Wait {
            return self.await_release();
        }
        cx.wait_for_lock(lock.shard, status.blockers, JobState::LockRows(self))
    }

    /// Whether a lock is worth requesting again, because all of its holders may have ended.
    fn expects_release(&self, gateway: &Gateway, blockers: &[TxnRef]) -> bool {
        let is_running = |blocker: &TxnRef| {
            gateway.is_running(blocker.id)
                || self.running.as_ref().is_some_and(|running| running.contains(blocker.id))
        };
        self.release_polls < MAX_RELEASE_POLLS && !blockers.iter().any(is_running)
    }

    /// Resumes locking after finding out which transactions are running, or else after a pause.
    fn await_release(mut self: Box<Self>) -> JobState {
        self.release_polls += 1;
        if self.running.is_some() {
            return JobState::Sleep(Box::new(JobState::LockRows(self)));
        }
        // A survey covers only what precedes the service's latest reply, so get a new reply first.
        JobState::ask(MetadataRequest::Timestamp, JobState::survey(JobState::LockRows(self)))
    }

    /// Restarts locking if an UPDATE changes the key of a row only in its latest version. Such a
    /// row was locked in `NoKeyUpdate` mode, but now needs the stronger `Update` mode.
    fn upgrade_locks(&mut self, gateway: &Gateway) {
        let mut rechecked = core::mem::take(&mut self.rechecked);
        rechecked.retain(|latest| self.changes_key(gateway, latest));
        if rechecked.is_empty() {
            return;
        }
        let mut input_positions = BTreeMap::new();
        for (index, row) in self.rows.iter().enumerate() {
            input_positions.entry(self.row_ids(row)).or_insert(index);
        }
        for latest in rechecked {
            if let Some(&index) = input_positions.get(&self.row_ids(&latest))
                && !self.changes_key(gateway, &self.rows[index])
            {
                self.rows[index] = latest;
                self.next = 0;
                self.locked.clear();
            }
        }
    }

    /// Adds a lock request for each target of the rows from `next` up to `batch_end`.
    fn fill_batch(&mut self, cx: &mut SessionContext<'_>) {
        for (row_index, row) in self.rows[..self.batch_end].iter().enumerate().skip(self.next) {
            let changes_key = self.changes_key(cx.gateway, row);
            for (target_index, RowLockTarget { table, key_positions, row_id_position, strength }) in
                self.targets.iter().enumerate()
            {
                // The row ID is NULL on the unmatched side of an outer join.
                let Value::Integer(row_id) = row[*row_id_position] else { continue };
                let target = LockTarget::Row { row_id, table: table.name.as_str().into() };
                let key: Vec<Value> =
                    key_positions.iter().map(|position| row[*position].clone()).collect();
                let shard =
                    self.moved.get(&target).copied().unwrap_or_else(|| {
                        table.sharding.rule.shard(&key, cx.gateway.settings.shards)
                    });
                let mode = if changes_key { LockMode::Update } else { lock_mode(*strength) };
                let purpose = RowLockPurpose { row: row_index, target: target_index };
                self.batch.push(cx, purpose, LockAddress { shard, target }, mode);
            }
        }
    }

    /// Whether the statement is an UPDATE that changes a key of the row, and so must block foreign
    /// key checks.
    fn changes_key(&self, gateway: &Gateway, row: &Row) -> bool {
        let Continuation::Update { table, positions, .. } = &self.continuation else {
            return false;
        };
        let mut assignments = positions.iter().zip(&row[table.columns.len() + 1..]);
        assignments
            .any(|(column, new)| row[*column] != *new && affects_key(gateway, table, *column))
    }

    /// Processes the batch in order. Stops at a lock that is blocked or whose row has moved, and
    /// returns it.
    fn accept_locks(
        &mut self,
        cx: &mut SessionContext<'_>,
        responses: Vec<ShardResponse>,
    ) -> SqlResult<Option<LockResult<RowLockPurpose>>> {
        let mut results = core::mem::take(&mut self.batch).results(responses).peekable();
        while self.next < self.batch_end {
            let mut row_outcome = LockOutcome::Unchanged;
            while let Some(result) = results.next_if(|result| result.lock.purpose.row == self.next)
            {
                if row_outcome == LockOutcome::Skipped {
                    // The row will not be returned, so its remaining locks are not needed.
                    cx.roll_back([result.lock.request.seq]);
                    continue;
                }
                row_outcome = row_outcome.max(self.lock_outcome(cx, &result)?);
                if row_outcome == LockOutcome::Retry {
                    return Ok(Some(result));
                }
            }
            if row_outcome == LockOutcome::Unchanged {
                self.locked.push(vec![Rc::clone(&self.rows[self.next])]);
            } else if row_outcome == LockOutcome::Updated {
                self.schedule_recheck();
            }
            self.next += 1;
        }
        Ok(None)
    }

    /// Interprets the answer to one lock request under the isolation level and the wait policy.
    fn lock_outcome(
        &self,
        cx: &SessionContext<'_>,
        LockResult { lock, status }: &LockResult<RowLockPurpose>,
    ) -> SqlResult<LockOutcome> {
        // Above READ COMMITTED the first updater wins, and no wait could undo its commit.
        if let Some(change) = status.change
            && !cx.session.txn.is_read_committed()
        {
            return Err(change.error());
        }
        if status.blockers.is_empty() {
            return Ok(match status.change {
                None => LockOutcome::Unchanged,
                Some(ConcurrentChange::Updated) => LockOutcome::Updated,
                Some(ConcurrentChange::Deleted) => LockOutcome::Deleted,
                Some(ConcurrentChange::Moved(_)) => LockOutcome::Retry,
            });
        }
        match self.wait_policy {
            LockWaitPolicy::Wait => Ok(LockOutcome::Retry),
            _ if self.expects_release(cx.gateway, &status.blockers) => Ok(LockOutcome::Retry),
            LockWaitPolicy::SkipLocked => Ok(LockOutcome::Skipped),
            LockWaitPolicy::NoWait => {
                let table = &self.targets[lock.purpose.target].table.name;
                let message = format!("could not obtain lock on row in relation \"{table}\"");
                Err(SqlError::new(SqlState::LockNotAvailable, message))
            }
        }
    }

    /// Reserves the place of the row at `next` in the output until it has been rechecked. Input
    /// rows that stem from the same stored rows share one recheck.
    fn schedule_recheck(&mut self) {
        let row_ids = self.row_ids(&self.rows[self.next]);
        if let Entry::Vacant(recheck) = self.pending_rechecks.entry(row_ids) {
            recheck.insert(self.locked.len());
            self.locked.push(Vec::new());
        }
    }
}

fn lock_mode(strength: LockStrength) -> LockMode {
    match strength {
        LockStrength::KeyShare => LockMode::KeyShare,
        LockStrength::Share => LockMode::Share,
        LockStrength::NoKeyUpdate => LockMode::NoKeyUpdate,
        LockStrength::Update => LockMode::Update,
    }
}
