//! A database node, which runs the steps of sessions on the isolation engine. `serve.rs` does the
//! same for the workload, and the crate root defines the terms.
//!
//! The engine knows only numbered transactions and integer keys, and has no disk. This module
//! translates session and row names for it, persists each commit, and traces each result.
//!
//! The engine never waits. It reports that a statement is blocked, and later hands it back with its
//! result. For example, if t2 writes a row that t1 has locked, t2's step is traced as blocked and
//! its further steps are queued. When t1 commits, `run_unblocked_statements` traces the result of
//! t2's write and goes on with its queue.
//!
//! Only committed rows are durable, so a restart discards all sessions and their transactions.

use super::level::DatabaseProduct;
use super::log::{RowWrite, RowWrites};
use super::machine::{CommitBatch, DatabaseConfig, DatabaseDisk, DatabaseWrite, Process};
use super::message::{
    AccessLog, ConflictDetail, DatabaseEvent, EndedTxn, Epoch, ExecutionTime, NamedRow,
    NamedVersion, SavepointRollback, StepError, StepOutcome, StepResult, UNKNOWN_VERSION,
    WoundedTxn, WrittenVersion,
};
use super::serve::{ClientConnection, ClientKey};
use super::step::{RowPredicate, SessionCommand, SessionStep, SnapshotChoice};
use super::workload::MAX_INSERTS;
use crate::language::spec::{MAX_NAMED_ROWS, MAX_ROWS};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::Context;
use shardlab_isolation::{
    self as isolation, Engine, Filter, IsolationLevel, Key, KeySet, SavepointName, SavepointOp,
    StatementOutput, TxnError,
};
use shardlab_isolation::{AccessKind, ReadOnlyMode, Timestamp, TransactionId};
use shardlab_isolation::{KeyValue, ResumedStatement, Statement, WrittenKey};

/// The database's side of a scripted session.
#[derive(Clone, Debug)]
struct Session {
    name: Arc<str>,
    transaction: Option<TransactionId>,
    /// Whether `transaction` was open according to the session's latest trace event.
    is_reported_open: bool,
    /// Needed only by the planted bug that reuses an aborted transaction's timestamp.
    previous_txn: Option<TransactionId>,
    /// The first transaction since the last commit. Retries inherit its age, so that wound-wait and
    /// wait-die, which favor older transactions, cannot starve them.
    first_attempt: Option<TransactionId>,
    blocked_step: Option<SessionStep>,
    /// Steps submitted while blocked.
    queue: VecDeque<SessionStep>,
    /// The session lost its connection in a restart and has not run a step since.
    disconnected: bool,
}

/// What a session is doing, for the node inspector.
#[derive(Clone, Copy, Debug)]
pub struct SessionStatus<'d> {
    pub name: &'d str,
    pub is_in_transaction: bool,
    pub blocked_step: Option<&'d SessionStep>,
}

/// The versions that one step touched, with the names of their rows.
#[derive(Default)]
struct StepAccesses {
    /// `None` if the step did not search for rows.
    examined: Option<Vec<NamedVersion>>,
    writes: Vec<WrittenVersion>,
    /// The versions that a rollback to a savepoint undid.
    undone: Vec<NamedVersion>,
}

/// An open database: the isolation engine, and the sessions and clients that use it.
#[derive(Clone, Debug)]
pub struct Database {
    /// The modeled database, such as PostgreSQL, which determines what level names mean.
    product: DatabaseProduct,
    /// The default isolation level.
    pub(crate) level: IsolationLevel,
    pub(crate) engine: Engine,
    pub(crate) epoch: Epoch,
    /// Indexed by key.
    row_names: Vec<Arc<str>>,
    /// Indexed by the engine's numeric `SavepointName`.
    savepoint_names: Vec<Arc<str>>,
    sessions: Vec<Session>,
    /// The session of each transaction.
    session_names: BTreeMap<TransactionId, Arc<str>>,
    /// Workload clients by node and client ID.
    pub(crate) clients: BTreeMap<ClientKey, ClientConnection>,
    /// The workload client of each transaction that the engine still tracks.
    pub(crate) client_ids: BTreeMap<TransactionId, u32>,
    /// Reads and writes since the last workload commit, whose trace event passes them to the
    /// isolation checker. `None` without a workload; each step then reports its own accesses.
    pub(crate) access_log: Option<AccessLog>,
    /// Planted bug: acknowledge commits before they are durable.
    pub(crate) early_ack: bool,
    /// Write a commit record even for read-only transactions. Set under Raft, where the record
    /// proves that the leader had not been deposed.
    pub(crate) log_read_only_commits: bool,
    /// If set, an unknown session is assumed to have lost its connection in the restart, so its
    /// first step fails unless it begins a transaction.
    has_restarted: bool,
    /// Timestamps come from a hybrid logical clock instead of a commit counter.
    hybrid_clock: bool,
    /// The number of commit groups issued to the disk of an unreplicated database.
    pub(crate) group_count: u64,
}

/// The context through which a handler reads the clocks and emits its effects.
pub(crate) type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

impl Database {
    /// Opens the database with the rows on its disk, or with the initial rows if the disk is new.
    pub(crate) fn boot(
        db_config: &DatabaseConfig,
        durable: &DatabaseDisk,
        ctx: Ctx<'_, '_>,
    ) -> Self {
        let stored =
            durable.rows.iter().map(|(name, &value)| NamedRow { name: name.clone(), value });
        let mut rows: Vec<NamedRow> =
            if durable.initialized { stored.collect() } else { db_config.rows.to_vec() };
        if durable.initialized {
            // The disk orders rows by name. A script relies on the declared order, which determines
            // the gaps that a step locks and the rows that it can list. Inserted rows go last.
            let positions: BTreeMap<_, usize> =
                db_config.rows.iter().map(|row| &row.name).zip(0..).collect();
            rows.sort_by_cached_key(|row| positions.get(&row.name).copied().unwrap_or(usize::MAX));
        }
        let mut engine =
            Engine::new((0..).zip(&rows).map(|(key, row)| KeyValue::new(key, row.value)));
        engine.enable_conflict_reports();
        engine.set_bugs(db_config.bugs);
        engine.set_deadlock_policy(db_config.deadlock_policy);
        if db_config.hybrid_clock && durable.initialized {
            // Only the newest versions were persisted. Advance the engine's clock and its GC
            // watermark to the present, so that it rejects earlier snapshots.
            engine.advance_clock_to(Timestamp::from_wall_micros(ctx.wall.0));
            engine.collect_garbage();
        }
        let initial_write = (!durable.initialized).then(|| {
            let rows =
                rows.iter().map(|row| RowWrite { row: row.name.clone(), value: Some(row.value) });
            DatabaseWrite::Rows(CommitBatch(rows.collect()))
        });
        let database = Self {
            product: db_config.product,
            level: db_config.level,
            engine,
            epoch: Epoch(Some(ctx.now)),
            row_names: rows.into_iter().map(|row| row.name).collect(),
            savepoint_names: Vec::new(),
            sessions: Vec::new(),
            session_names: BTreeMap::new(),
            clients: BTreeMap::new(),
            client_ids: BTreeMap::new(),
            access_log: db_config.has_workload.then(AccessLog::default),
            early_ack: db_config.early_ack,
            log_read_only_commits: db_config.replicate_read_only,
            has_restarted: durable.initialized,
            hybrid_clock: db_config.hybrid_clock,
            group_count: durable.group_count,
        };
        let versions = database.engine.latest_committed_versions().into_iter();
        let written = versions.map(|committed| WrittenVersion {
            row: database.row_name(committed.key),
            version: committed.version,
            value: Some(committed.value),
        });
        let opened = DatabaseEvent::Opened(written.collect());
        // `Opened` must precede the events of all transactions. These normally wait for the initial
        // write, but under the planted bug they do not, so `Opened` cannot wait either.
        if database.early_ack {
            ctx.trace(opened);
            initial_write.into_iter().for_each(|write| ctx.persist(write));
        } else {
            initial_write.into_iter().for_each(|write| ctx.persist(write));
            ctx.trace(opened);
        }
        database
    }

    /// The committed rows.
    pub fn committed_rows(&self) -> impl Iterator<Item = NamedRow> {
        let rows = self.engine.committed_rows().into_iter();
        rows.filter_map(|KeyValue { key, value }| {
            let name = self.row_names.get(usize::try_from(key).ok()?)?;
            Some(NamedRow { name: name.clone(), value })
        })
    }

    /// The number of steps that wait behind blocked ones, over all sessions.
    pub(crate) fn queued_steps(&self) -> usize {
        self.sessions.iter().map(|session| session.queue.len()).sum()
    }

    /// The sessions, in the order of their first steps.
    pub fn sessions(&self) -> impl Iterator<Item = SessionStatus<'_>> {
        self.sessions.iter().map(|session| SessionStatus {
            name: &session.name,
            is_in_transaction: session.transaction.is_some(),
            blocked_step: session.blocked_step.as_ref(),
        })
    }

    /// The final value of each row that the transaction wrote.
    pub(crate) fn write_set(&self, id: TransactionId) -> RowWrites {
        let written = self.engine.write_set(id).into_iter();
        written
            .map(|WrittenKey { key, value }| RowWrite { row: self.row_name(key), value })
            .collect()
    }

    pub(crate) fn row_name(&self, key: Key) -> Arc<str> {
        let name = usize::try_from(key).ok().and_then(|index| self.row_names.get(index));
        name.cloned().unwrap_or_default()
    }

    /// The key of a row name, allocated if new. `None` at the row limit.
    pub(crate) fn intern_key(&mut self, name: &Arc<str>) -> Option<Key> {
        if let Some(index) = self.row_names.iter().position(|existing| existing == name) {
            return Some(index as Key);
        }
        // A workload gets extra room for the rows that it inserts.
        let capacity = MAX_ROWS + if self.access_log.is_some() { MAX_INSERTS } else { 0 };
        if self.row_names.len() >= capacity {
            return None;
        }
        self.row_names.push(name.clone());
        Some(self.row_names.len() as Key - 1)
    }

    /// Translates a predicate for the engine.
    fn build_filter(&mut self, rows: &RowPredicate) -> Result<Filter, StepError> {
        Ok(match rows {
            RowPredicate::All => Filter::All,
            RowPredicate::Value(value) => Filter::ValueEquals(*value),
            RowPredicate::MultipleOf(divisor) => Filter::MultipleOf(*divisor),
            RowPredicate::Named(names) => match names.as_slice() {
                [name] => Filter::Key(self.intern_key(name).ok_or(StepError::TooManyRows)?),
                names => {
                    let mut keys = KeySet::default();
                    for name in names {
                        let key = self.intern_key(name).ok_or(StepError::TooManyRows)?;
                        // A `KeySet` can hold only keys below `MAX_NAMED_ROWS`.
                        if key >= MAX_NAMED_ROWS as Key {
                            return Err(StepError::UnlistableRow(name.clone()));
                        }
                        keys = keys.with(key);
                    }
                    Filter::Keys(keys)
                }
            },
        })
    }

    /// Translates a step that accesses rows for the engine.
    fn build_statement(&mut self, step: &SessionStep) -> Result<Statement, StepError> {
        Ok(match step {
            SessionStep::Read(rows, None) => Statement::Read(self.build_filter(rows)?),
            // A read with a lock wait policy is `SELECT ... FOR UPDATE`.
            SessionStep::Read(rows, Some(wait_policy)) => {
                Statement::Lock(self.build_filter(rows)?, *wait_policy)
            }
            SessionStep::Write(rows, assignment) => {
                Statement::Update(self.build_filter(rows)?, *assignment)
            }
            SessionStep::Insert { row: name, value } => {
                Statement::Insert(self.intern_key(name).ok_or(StepError::TooManyRows)?, *value)
            }
            SessionStep::Remove(rows) => Statement::Delete(self.build_filter(rows)?),
            SessionStep::Begin(_)
            | SessionStep::BeginReadOnly(..)
            | SessionStep::Commit
            | SessionStep::Abort
            | SessionStep::Savepoint(_)
            | SessionStep::RollbackTo(_)
            | SessionStep::Release(_) => unreachable!("transaction control is handled earlier"),
        })
    }

    /// Translates a savepoint step for the engine, which numbers savepoints. `None` for other
    /// steps.
    fn savepoint_op(&mut self, step: &SessionStep) -> Option<SavepointOp> {
        let (name, make_op): (_, fn(SavepointName) -> SavepointOp) = match step {
            SessionStep::Savepoint(name) => (name, SavepointOp::Set),
            SessionStep::RollbackTo(name) => (name, SavepointOp::RollbackTo),
            SessionStep::Release(name) => (name, SavepointOp::Release),
            _ => return None,
        };
        let existing = self.savepoint_names.iter().position(|existing| existing == name);
        let index = existing.unwrap_or_else(|| {
            self.savepoint_names.push(name.clone());
            self.savepoint_names.len() - 1
        });
        Some(make_op(index as SavepointName))
    }

    fn find_or_add_session(&mut self, name: &Arc<str>) -> usize {
        if let Some(index) = self.sessions.iter().position(|session| session.name == *name) {
            return index;
        }
        self.sessions.push(Session {
            name: name.clone(),
            transaction: None,
            is_reported_open: false,
            previous_txn: None,
            first_attempt: None,
            blocked_step: None,
            queue: VecDeque::new(),
            disconnected: self.has_restarted,
        });
        self.sessions.len() - 1
    }

    /// A name for use in messages. Workload transactions have no session and appear as "a client".
    pub(crate) fn session_name_of(&self, id: TransactionId) -> Arc<str> {
        self.session_names.get(&id).cloned().unwrap_or_else(|| "a client".into())
    }

    fn begin(&mut self, session_index: usize, level: IsolationLevel) -> TransactionId {
        let id = match self.sessions[session_index].previous_txn {
            Some(previous_txn) => self.engine.begin_after(previous_txn, level),
            None => self.engine.begin(level),
        };
        self.attach(session_index, id)
    }

    /// Returns `level` on success. A past snapshot must be named in the database's own kind of
    /// timestamp: a time under a hybrid clock, and otherwise a number of commits.
    fn begin_read_only(
        &mut self,
        session_index: usize,
        level: IsolationLevel,
        snapshot: SnapshotChoice,
    ) -> Result<IsolationLevel, StepError> {
        let mode = match snapshot {
            SnapshotChoice::Now => ReadOnlyMode::Now,
            SnapshotChoice::Deferrable => ReadOnlyMode::Deferrable,
            SnapshotChoice::AtCommit(count) if !self.hybrid_clock => {
                ReadOnlyMode::AsOf(Timestamp::after_commits(count))
            }
            SnapshotChoice::AtTime(time) if self.hybrid_clock => {
                ReadOnlyMode::AsOf(Timestamp::from_wall_micros(time))
            }
            SnapshotChoice::AtCommit(_) | SnapshotChoice::AtTime(_) => {
                return Err(StepError::WrongTimestampKind);
            }
        };
        let id = self.engine.begin_read_only(level, mode).map_err(|_| StepError::NoSnapshot)?;
        self.attach(session_index, id);
        Ok(level)
    }

    pub(crate) fn advance_hybrid_clock(&mut self, ctx: Ctx<'_, '_>) {
        if self.hybrid_clock {
            self.engine.advance_clock_to(Timestamp::from_wall_micros(ctx.wall.0));
        }
    }

    /// Makes `id` the session's current transaction.
    fn attach(&mut self, session_index: usize, id: TransactionId) -> TransactionId {
        let session = &mut self.sessions[session_index];
        let first_attempt = *session.first_attempt.get_or_insert(id);
        self.engine.inherit_age(id, first_attempt);
        self.session_names.insert(id, session.name.clone());
        session.transaction = Some(id);
        id
    }

    /// Registers a session that is known to be new, so it cannot have lost a connection.
    pub(crate) fn connect(&mut self, name: &Arc<str>) {
        let index = self.find_or_add_session(name);
        self.sessions[index].disconnected = false;
    }

    /// Queues a step, which runs as soon as its session is unblocked.
    pub(crate) fn on_command(&mut self, command: &SessionCommand, ctx: Ctx<'_, '_>) {
        self.advance_hybrid_clock(ctx);
        let index = self.find_or_add_session(&command.session);
        self.sessions[index].queue.push_back(command.step.clone());
        self.run_unblocked_statements(ctx);
    }

    /// Resumes unblocked statements and runs queued steps until none can proceed.
    pub(crate) fn run_unblocked_statements(&mut self, ctx: Ctx<'_, '_>) {
        loop {
            // Blocked statements go first. Each belongs to a workload client or to a session.
            while let Some(ResumedStatement { id, status: result }) = self.engine.resume_next() {
                let client = self.clients.iter().find(|(_, connection)| connection.txn == Some(id));
                if let Some((client_key, _)) = client {
                    self.respond(*client_key, id, result, ctx);
                    continue;
                }
                let owns_txn = |session: &Session| session.transaction == Some(id);
                let Some(index) = self.sessions.iter().position(owns_txn) else { continue };
                if let Some(step) = self.sessions[index].blocked_step.take() {
                    let result = self.to_step_result(result);
                    self.report_step(index, step, result, /* begin_level */ None, ctx);
                }
            }
            self.report_wounded_sessions(ctx);
            // Run only one queued step, because it may unblock further statements.
            let is_ready =
                |session: &Session| session.blocked_step.is_none() && !session.queue.is_empty();
            let Some(index) = self.sessions.iter().position(is_ready) else { return };
            if let Some(step) = self.sessions[index].queue.pop_front() {
                self.execute_step(index, step, ctx);
            }
        }
    }

    /// Traces the transactions that were aborted between two of their steps. The next step would
    /// not always reveal such an abort, because it may be a rollback or may never come.
    fn report_wounded_sessions(&mut self, ctx: Ctx<'_, '_>) {
        for session in self.sessions.iter_mut().filter(|session| session.is_reported_open) {
            let Some(id) = session.transaction.filter(|id| !self.engine.is_open(*id)) else {
                continue;
            };
            session.is_reported_open = false;
            if let Some(access_log) = &mut self.access_log {
                access_log.ended.push(EndedTxn { id, is_committed: false });
            }
            // The fence keeps the event behind those of earlier steps.
            if !self.early_ack {
                ctx.fence();
            }
            let victim = WoundedTxn { session: session.name.clone(), transaction: id.0 };
            ctx.trace(DatabaseEvent::Wounded(Rc::new(victim)));
        }
    }

    /// Runs the next step of a session that is not blocked, and reports its result.
    fn execute_step(&mut self, session_index: usize, step: SessionStep, ctx: Ctx<'_, '_>) {
        let session = &mut self.sessions[session_index];
        let was_disconnected = core::mem::take(&mut session.disconnected);
        let begins_txn = matches!(step, SessionStep::Begin(_) | SessionStep::BeginReadOnly(..));
        if was_disconnected && !begins_txn {
            // The step may belong to a transaction that the restart discarded. Running it would
            // begin a new one, which could commit only the second half of the work.
            return self.report_step(
                session_index,
                step,
                StepResult::Failed(StepError::ConnectionLost),
                /* begin_level */ None,
                ctx,
            );
        }
        let open_txn = session.transaction;
        let mut begin_level = None;
        let result = match (&step, open_txn) {
            (SessionStep::Begin(_) | SessionStep::BeginReadOnly(..), Some(_)) => {
                StepResult::Failed(StepError::AlreadyInTransaction)
            }
            (
                SessionStep::Commit
                | SessionStep::Abort
                | SessionStep::RollbackTo(_)
                | SessionStep::Release(_),
                None,
            ) => StepResult::Failed(StepError::NoTransaction),
            (SessionStep::Begin(keyword), None) => match self.resolve_level(*keyword) {
                Ok(level) => {
                    self.begin(session_index, level);
                    begin_level = Some(level);
                    StepResult::Begun
                }
                Err(reason) => StepResult::Failed(reason),
            },
            (SessionStep::BeginReadOnly(keyword, snapshot), None) => {
                let level = self.resolve_level(*keyword);
                match level.and_then(|level| self.begin_read_only(session_index, level, *snapshot))
                {
                    Ok(level) => {
                        begin_level = Some(level);
                        StepResult::Begun
                    }
                    Err(reason) => StepResult::Failed(reason),
                }
            }
            (SessionStep::Commit, Some(id)) => {
                let status = self.engine.commit(id);
                self.to_step_result(status)
            }
            (SessionStep::Abort, Some(id)) => {
                self.engine.abort(id);
                StepResult::Ended { committed: false }
            }
            (_, Some(id)) => self.execute_in_transaction(id, &step),
            // Any other step begins a transaction if none is open, and leaves it open.
            (_, None) => {
                let id = self.begin(session_index, self.level);
                begin_level = Some(self.level);
                self.execute_in_transaction(id, &step)
            }
        };
        self.report_step(session_index, step, result, begin_level, ctx);
    }

    /// The level that a `begin` step names, or else the database's default.
    fn resolve_level(&self, keyword: Option<&str>) -> Result<IsolationLevel, StepError> {
        match keyword {
            Some(keyword) => self.product.level(keyword).ok_or(StepError::UnsupportedLevel),
            None => Ok(self.level),
        }
    }

    /// Runs a step that accesses rows or savepoints.
    fn execute_in_transaction(&mut self, id: TransactionId, step: &SessionStep) -> StepResult {
        let status = if let Some(op) = self.savepoint_op(step) {
            self.engine.savepoint(id, op)
        } else {
            match self.build_statement(step) {
                Ok(statement) => self.engine.execute(id, statement),
                Err(reason) => return StepResult::Failed(reason),
            }
        };
        self.to_step_result(status)
    }

    fn to_step_result(&self, status: isolation::StatementStatus) -> StepResult {
        match status {
            isolation::StatementStatus::Done(StatementOutput::Rows(rows)) => {
                let row = |KeyValue { key, value }| NamedRow { name: self.row_name(key), value };
                StepResult::Rows(rows.into_iter().map(row).collect())
            }
            isolation::StatementStatus::Done(StatementOutput::RowsAffected(count)) => {
                StepResult::RowsAffected(count)
            }
            isolation::StatementStatus::Done(StatementOutput::Ended { committed }) => {
                StepResult::Ended { committed }
            }
            isolation::StatementStatus::Done(StatementOutput::Savepoint) => StepResult::Savepoint,
            isolation::StatementStatus::Blocked(other) => {
                StepResult::Blocked(self.session_name_of(other))
            }
            isolation::StatementStatus::Failed(reason) => StepResult::Failed(match reason {
                TxnError::ConcurrentUpdate(other) => {
                    StepError::ConcurrentUpdate(self.session_name_of(other))
                }
                TxnError::SerializationFailure => StepError::SerializationFailure,
                TxnError::Deadlock => StepError::Deadlock,
                TxnError::Wounded(other) => StepError::Wounded(self.session_name_of(other)),
                TxnError::Died(other) => StepError::Died(self.session_name_of(other)),
                TxnError::ReadOnly => StepError::ReadOnly,
                TxnError::SnapshotUnavailable => StepError::NoSnapshot,
                TxnError::DuplicateKey => StepError::DuplicateKey,
                TxnError::Locked(other) => StepError::Locked(self.session_name_of(other)),
                TxnError::NoSavepoint => StepError::NoSavepoint,
                TxnError::Aborted | TxnError::InvalidState => StepError::AlreadyAborted,
            }),
        }
    }

    /// Takes the accesses that the engine has logged since the last call. With a workload they go
    /// to `access_log` instead, and the result is empty.
    fn take_step_accesses(&mut self) -> StepAccesses {
        let mut taken = StepAccesses::default();
        let accesses = self.engine.take_accesses();
        if let Some(access_log) = &mut self.access_log {
            access_log.accesses.extend(accesses);
            return taken;
        }
        for access in accesses {
            match access.kind {
                AccessKind::Read(_, versions) => {
                    let named = versions.into_iter().map(|seen| NamedVersion {
                        row: self.row_name(seen.key),
                        id: seen.version,
                    });
                    taken.examined = Some(named.collect());
                }
                AccessKind::Undo(key, id) => {
                    taken.undone.push(NamedVersion { row: self.row_name(key), id });
                }
                AccessKind::Write(key, version, value) => {
                    taken.writes.push(WrittenVersion { row: self.row_name(key), version, value });
                }
            }
        }
        taken
    }

    /// Updates a session after one of its steps. Returns whether the step failed and left the
    /// transaction aborted.
    fn update_session(
        &mut self,
        session_index: usize,
        step: &SessionStep,
        result: &StepResult,
    ) -> bool {
        let session = &mut self.sessions[session_index];
        let transaction = session.transaction;
        let is_open = transaction.is_some_and(|id| self.engine.is_open(id));
        session.is_reported_open = is_open;
        let ends_txn = matches!(step, SessionStep::Commit | SessionStep::Abort);
        let aborts_txn =
            matches!(result, StepResult::Failed(_)) && transaction.is_some() && !is_open;
        if let (Some(access_log), Some(id)) = (&mut self.access_log, transaction)
            && (ends_txn || aborts_txn)
        {
            access_log.ended.push(EndedTxn { id, is_committed: result.is_commit() });
        }
        // A transaction aborted by an error stays attached until the session commits or aborts.
        if ends_txn {
            session.previous_txn = session.transaction.take();
            if result.is_commit() {
                session.first_attempt = None;
            }
        }
        if matches!(result, StepResult::Blocked(_)) {
            session.blocked_step = Some(step.clone());
        }
        aborts_txn
    }

    /// Updates the session, persists a commit, and traces the step's result once all commits so far
    /// are durable. `begin_level` is set if the step began a transaction.
    fn report_step(
        &mut self,
        session_index: usize,
        step: SessionStep,
        result: StepResult,
        begin_level: Option<IsolationLevel>,
        ctx: Ctx<'_, '_>,
    ) {
        let StepAccesses { examined, mut writes, undone } = self.take_step_accesses();
        let session = self.sessions[session_index].name.clone();
        let transaction = self.sessions[session_index].transaction;
        let aborts_txn = self.update_session(session_index, &step, &result);

        // Determine what must be persisted.
        let write_set = match transaction {
            Some(id) if result.is_commit() => self.write_set(id),
            _ => Vec::new(),
        };
        let needs_write =
            !write_set.is_empty() || (self.log_read_only_commits && result.is_commit());

        // Build the events.
        if self.access_log.is_some() {
            // The versions went to `access_log`, so the step reports only the committed values.
            for RowWrite { row, value } in &write_set {
                writes.push(WrittenVersion {
                    row: row.clone(),
                    version: UNKNOWN_VERSION,
                    value: *value,
                });
            }
        }
        let rollback_event = (!undone.is_empty()).then(|| {
            let rollback = SavepointRollback { session: session.clone(), versions: undone };
            DatabaseEvent::RolledBackToSavepoint(Rc::new(rollback))
        });
        let conflict = match (&result, transaction) {
            (StepResult::Failed(_), Some(id)) => self.describe_conflict(id).unwrap_or_default(),
            _ => ConflictDetail::default(),
        };
        let event = DatabaseEvent::StepExecuted(Rc::new(StepOutcome {
            session,
            transaction: transaction.map(|id| id.0),
            begin_level,
            step,
            result,
            aborts_txn,
            examined,
            writes,
            conflict,
            executed_at: ExecutionTime(ctx.true_time),
        }));

        // The events belong after the write. The planted bug puts them before it.
        if self.early_ack {
            ctx.trace(event.clone());
            rollback_event.iter().for_each(|event| ctx.trace(event.clone()));
        }
        if needs_write {
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
        }
        if !self.early_ack {
            // Even a read must wait, because it may have seen a commit that is not durable yet.
            ctx.fence();
            ctx.trace(event);
            rollback_event.into_iter().for_each(|event| ctx.trace(event));
        }
    }
}
