//! A database node: maps scripted sessions and named rows onto the isolation engine.
//!
//! A session executes *steps*, the statements written in a scenario. Requests from the *workload*
//! (generated clients) are handled in `serve`.
//!
//! Rows have names, which are mapped to the engine's integer keys. A restart discards all sessions.

use super::level::DatabaseProduct;
use super::machine::{CommitBatch, DatabaseConfig, DatabaseDisk, DatabaseWrite, Process};
use super::message::{
    AccessLog, DatabaseEvent, ExecutionTime, NamedRow, SavepointRollback, StepError, StepOutcome,
    StepResult, WoundedTxn, WrittenVersion,
};
use super::serve::ClientConnection;
use super::spec::{MAX_NAMED_ROWS, MAX_ROWS};
use super::step::{RowPredicate, SessionCommand, SessionStep, SnapshotChoice};
use super::workload::MAX_INSERTS;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Context;
use shardlab_isolation::Statement;
use shardlab_isolation::{
    self as isolation, Engine, Filter, IsolationLevel, Key, KeySet, SavepointName, SavepointOp,
    StatementOutput, TxnError,
};
use shardlab_isolation::{AccessKind, ReadOnlyMode, Timestamp, TransactionId};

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

#[derive(Clone, Debug)]
pub struct Database {
    /// The modeled database, such as PostgreSQL, which determines what level names mean.
    product: DatabaseProduct,
    /// The default isolation level.
    pub(super) level: IsolationLevel,
    pub(super) engine: Engine,
    /// Indexed by key.
    row_names: Vec<Arc<str>>,
    /// Indexed by the engine's numeric `SavepointName`.
    savepoint_names: Vec<Arc<str>>,
    sessions: Vec<Session>,
    /// The session of each transaction.
    session_names: BTreeMap<TransactionId, Arc<str>>,
    /// Workload clients by node and client ID.
    pub(super) clients: BTreeMap<(NodeId, u32), ClientConnection>,
    /// The workload client of each transaction that the engine still tracks.
    pub(super) client_ids: BTreeMap<TransactionId, u32>,
    /// Reads and writes since the last workload commit, whose trace event passes them to the
    /// isolation checker. `None` without a workload; each step then reports its own accesses.
    pub(super) access_log: Option<AccessLog>,
    /// Planted bug: acknowledge commits before they are durable.
    pub(super) early_ack: bool,
    /// Write a commit record even for read-only transactions. Set under Raft, where the record
    /// proves that the leader had not been deposed.
    pub(super) log_read_only_commits: bool,
    /// If set, an unknown session is assumed to have lost its connection in the restart, so its
    /// first step fails unless it begins a transaction.
    has_restarted: bool,
    /// Timestamps come from a hybrid logical clock instead of a commit counter.
    hybrid_clock: bool,
    /// The number of commit groups issued to the disk of an unreplicated database.
    pub(super) group_count: u64,
}

pub(super) type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

impl Database {
    pub(super) fn boot(
        db_config: &DatabaseConfig,
        durable: &DatabaseDisk,
        ctx: Ctx<'_, '_>,
    ) -> Self {
        let stored = durable.rows.iter().map(|(name, value)| (name.clone(), *value));
        let rows: Vec<(Arc<str>, i64)> = if durable.initialized {
            stored.collect()
        } else {
            db_config.rows.iter().cloned().collect()
        };
        let mut engine = Engine::new((0..).zip(&rows).map(|(key, (_, value))| (key, *value)));
        engine.enable_conflict_reports();
        engine.set_bugs(db_config.bugs);
        engine.set_deadlock_policy(db_config.deadlock_policy);
        if db_config.hybrid_clock && durable.initialized {
            // Only the newest versions were persisted. Advance the engine's clock and its GC
            // watermark to the present, so that it rejects earlier snapshots.
            engine.advance_clock_to(Timestamp::from_wall_micros(ctx.wall.0));
            engine.collect_garbage();
        }
        if !durable.initialized {
            let rows = rows.iter().map(|(name, value)| (name.clone(), Some(*value)));
            ctx.persist(DatabaseWrite::Rows(CommitBatch(rows.collect())));
        }
        let names: Vec<Arc<str>> = rows.into_iter().map(|(name, _)| name).collect();
        let DatabaseConfig { product, level, early_ack, replicate_read_only, .. } = *db_config;
        let (sessions, session_names, clients) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        let (has_restarted, access_log) =
            (durable.initialized, db_config.has_workload.then(AccessLog::default));
        let savepoint_names = Vec::new();
        let database = Self {
            product,
            level,
            engine,
            row_names: names,
            savepoint_names,
            sessions,
            session_names,
            clients,
            client_ids: BTreeMap::new(),
            access_log,
            early_ack,
            log_read_only_commits: replicate_read_only,
            has_restarted,
            hybrid_clock: db_config.hybrid_clock,
            group_count: durable.group_count,
        };
        let versions = database.engine.latest_committed_versions().into_iter();
        let written = versions.map(|(key, version, value)| WrittenVersion {
            row: database.row_name(key),
            version,
            value: Some(value),
        });
        ctx.trace(DatabaseEvent::Opened(written.collect()));
        database
    }

    /// The committed rows.
    pub fn committed_rows(&self) -> impl Iterator<Item = (&Arc<str>, i64)> {
        let rows = self.engine.committed_rows().into_iter();
        rows.filter_map(|(key, value)| {
            Some((self.row_names.get(usize::try_from(key).ok()?)?, value))
        })
    }

    /// Each session's name, whether it is in a transaction, and its blocked step.
    pub fn sessions(&self) -> impl Iterator<Item = (&Arc<str>, bool, Option<&SessionStep>)> {
        self.sessions
            .iter()
            .map(|it| (&it.name, it.transaction.is_some(), it.blocked_step.as_ref()))
    }

    pub(super) fn row_name(&self, key: Key) -> Arc<str> {
        let name = usize::try_from(key).ok().and_then(|index| self.row_names.get(index));
        name.cloned().unwrap_or_default()
    }

    /// The key of a row name, allocated if new. `None` at the row limit.
    pub(super) fn intern_key(&mut self, name: &Arc<str>) -> Option<Key> {
        if let Some(index) = self.row_names.iter().position(|existing| existing == name) {
            return Some(index as Key);
        }
        // A workload gets extra room for the rows that it inserts.
        let capacity = MAX_ROWS + if self.access_log.is_some() { MAX_INSERTS } else { 0 };
        (self.row_names.len() < capacity).then(|| {
            self.row_names.push(name.clone());
            self.row_names.len() as Key - 1
        })
    }

    fn build_filter(&mut self, rows: &RowPredicate) -> Option<Filter> {
        Some(match rows {
            RowPredicate::All => Filter::All,
            RowPredicate::Value(value) => Filter::ValueEquals(*value),
            RowPredicate::MultipleOf(divisor) => Filter::MultipleOf(*divisor),
            RowPredicate::Named(names) => match names.as_slice() {
                [name] => Filter::Key(self.intern_key(name)?),
                names => {
                    let mut keys = KeySet::default();
                    for name in names {
                        // A `KeySet` can hold only keys below `MAX_NAMED_ROWS`.
                        let key =
                            self.intern_key(name).filter(|key| *key < MAX_NAMED_ROWS as Key)?;
                        keys = keys.with(key);
                    }
                    Filter::Keys(keys)
                }
            },
        })
    }

    /// Translates a step for the engine. `None` for transaction control or at the row limit.
    fn build_statement(&mut self, step: &SessionStep) -> Option<Statement> {
        Some(match step {
            SessionStep::Read(rows, None) => Statement::Read(self.build_filter(rows)?),
            // A read with a lock wait policy is `SELECT ... FOR UPDATE`.
            SessionStep::Read(rows, Some(wait_policy)) => {
                Statement::Lock(self.build_filter(rows)?, *wait_policy)
            }
            SessionStep::Write(rows, assignment) => {
                Statement::Update(self.build_filter(rows)?, *assignment)
            }
            SessionStep::Insert { row: name, value } => {
                Statement::Insert(self.intern_key(name)?, *value)
            }
            SessionStep::Remove(rows) => Statement::Delete(self.build_filter(rows)?),
            SessionStep::Begin(_)
            | SessionStep::BeginReadOnly(..)
            | SessionStep::Commit
            | SessionStep::Abort
            | SessionStep::Savepoint(_)
            | SessionStep::RollbackTo(_)
            | SessionStep::Release(_) => return None,
        })
    }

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
        let (name, disconnected) = (name.clone(), self.has_restarted);
        let (transaction, previous_txn, blocked_step, queue) = (None, None, None, VecDeque::new());
        self.sessions.push(Session {
            name,
            transaction,
            is_reported_open: false,
            previous_txn,
            first_attempt: None,
            blocked_step,
            queue,
            disconnected,
        });
        self.sessions.len() - 1
    }

    /// A name for use in messages. Workload transactions have no session and appear as "a client".
    pub(super) fn session_name_of(&self, id: TransactionId) -> Arc<str> {
        self.session_names.get(&id).cloned().unwrap_or_else(|| "a client".into())
    }

    fn begin(&mut self, session_index: usize, level: IsolationLevel) -> TransactionId {
        let id = match self.sessions[session_index].previous_txn {
            Some(previous_txn) => self.engine.begin_after(previous_txn, level),
            None => self.engine.begin(level),
        };
        self.attach(session_index, id)
    }

    fn begin_read_only(
        &mut self,
        session_index: usize,
        level: IsolationLevel,
        snapshot: SnapshotChoice,
    ) -> Result<IsolationLevel, StepError> {
        let mode = match (snapshot, self.hybrid_clock) {
            (SnapshotChoice::Now, _) => ReadOnlyMode::Now,
            (SnapshotChoice::Deferrable, _) => ReadOnlyMode::Deferrable,
            (SnapshotChoice::AtCommit(count), false) => {
                ReadOnlyMode::AsOf(Timestamp::after_commits(count))
            }
            (SnapshotChoice::AtTime(time), true) => {
                ReadOnlyMode::AsOf(Timestamp::from_wall_micros(time))
            }
            (SnapshotChoice::AtCommit(_) | SnapshotChoice::AtTime(_), _) => {
                return Err(StepError::WrongTimestampKind);
            }
        };
        let id = self.engine.begin_read_only(level, mode).map_err(|_| StepError::NoSnapshot)?;
        self.attach(session_index, id);
        Ok(level)
    }

    pub(super) fn advance_hybrid_clock(&mut self, ctx: Ctx<'_, '_>) {
        if self.hybrid_clock {
            self.engine.advance_clock_to(Timestamp::from_wall_micros(ctx.wall.0));
        }
    }

    /// Makes `id` the session's current transaction.
    fn attach(&mut self, session_index: usize, id: TransactionId) -> TransactionId {
        self.engine.inherit_age(id, *self.sessions[session_index].first_attempt.get_or_insert(id));
        self.session_names.insert(id, self.sessions[session_index].name.clone());
        self.sessions[session_index].transaction = Some(id);
        id
    }

    /// Registers a session that is known to be new, so it cannot have lost a connection.
    pub(super) fn connect(&mut self, name: &Arc<str>) {
        let index = self.find_or_add_session(name);
        self.sessions[index].disconnected = false;
    }

    /// Queues a step, which runs as soon as its session is unblocked.
    pub(super) fn on_command(&mut self, command: &SessionCommand, ctx: Ctx<'_, '_>) {
        self.advance_hybrid_clock(ctx);
        let index = self.find_or_add_session(&command.session);
        self.sessions[index].queue.push_back(command.step.clone());
        self.run_unblocked_statements(ctx);
    }

    /// Resumes unblocked statements and runs queued steps until none can proceed.
    pub(super) fn run_unblocked_statements(&mut self, ctx: Ctx<'_, '_>) {
        loop {
            while let Some((id, result)) = self.engine.resume_next() {
                let client = self.clients.iter().find(|(_, it)| it.txn == Some(id));
                if let Some((client_key, _)) = client {
                    self.respond(*client_key, id, result, ctx);
                    continue;
                }
                let owns_txn = |it: &Session| it.transaction == Some(id);
                let Some(index) = self.sessions.iter().position(owns_txn) else { continue };
                if let Some(step) = self.sessions[index].blocked_step.take() {
                    let result = self.to_step_result(result);
                    self.report_step(index, step, result, /* begin_level */ None, ctx);
                }
            }
            self.report_wounded_sessions(ctx);
            let is_ready = |it: &Session| it.blocked_step.is_none() && !it.queue.is_empty();
            let Some(index) = self.sessions.iter().position(is_ready) else { return };
            if let Some(step) = self.sessions[index].queue.pop_front() {
                self.execute_step(index, step, ctx);
            }
        }
    }

    /// Traces the transactions that were aborted between two of their steps. The next step would not
    /// always reveal such an abort, because it may be a rollback or may never come.
    fn report_wounded_sessions(&mut self, ctx: Ctx<'_, '_>) {
        for session in self.sessions.iter_mut().filter(|session| session.is_reported_open) {
            let Some(id) = session.transaction.filter(|id| !self.engine.is_open(*id)) else {
                continue;
            };
            session.is_reported_open = false;
            if let Some(access_log) = &mut self.access_log {
                access_log.ended.push((id, /* is_committed */ false));
            }
            // The fence keeps the event behind those of earlier steps.
            if !self.early_ack {
                ctx.fence();
            }
            let victim = WoundedTxn { session: session.name.clone(), transaction: id.0 };
            ctx.trace(DatabaseEvent::Wounded(Rc::new(victim)));
        }
    }

    fn execute_step(&mut self, session_index: usize, step: SessionStep, ctx: Ctx<'_, '_>) {
        let session = &mut self.sessions[session_index];
        if core::mem::take(&mut session.disconnected)
            && !matches!(step, SessionStep::Begin(_) | SessionStep::BeginReadOnly(..))
        {
            return self.report_step(
                session_index,
                step,
                StepResult::Failed(StepError::ConnectionLost),
                /* begin_level */ None,
                ctx,
            );
        }
        let open_txn = session.transaction;
        let (result, begin_level) = match (&step, open_txn) {
            (SessionStep::Begin(_) | SessionStep::BeginReadOnly(..), Some(_)) => {
                (StepResult::Failed(StepError::AlreadyInTransaction), None)
            }
            (SessionStep::Commit | SessionStep::Abort | SessionStep::RollbackTo(_), None) => {
                (StepResult::Failed(StepError::NoTransaction), None)
            }
            (SessionStep::Begin(level), None) => {
                match level.map_or(Some(self.level), |keyword| self.product.level(keyword)) {
                    Some(level) => {
                        self.begin(session_index, level);
                        (StepResult::Begun, Some(level))
                    }
                    None => (StepResult::Failed(StepError::UnsupportedLevel), None),
                }
            }
            (SessionStep::BeginReadOnly(level, snapshot), None) => {
                let level = level.map_or(Some(self.level), |keyword| self.product.level(keyword));
                match level
                    .ok_or(StepError::UnsupportedLevel)
                    .and_then(|it| self.begin_read_only(session_index, it, *snapshot))
                {
                    Ok(level) => (StepResult::Begun, Some(level)),
                    Err(reason) => (StepResult::Failed(reason), None),
                }
            }
            (SessionStep::Commit, Some(id)) => {
                let result = self.engine.commit(id);
                (self.to_step_result(result), None)
            }
            (SessionStep::Abort, Some(id)) => {
                self.engine.abort(id);
                (StepResult::Ended { committed: false }, None)
            }
            (_, open_txn) => {
                // Any other step begins a transaction if none is open, and leaves it open.
                let (id, begin_level) = match open_txn {
                    Some(id) => (id, None),
                    None => (self.begin(session_index, self.level), Some(self.level)),
                };
                match (self.savepoint_op(&step), self.build_statement(&step)) {
                    (Some(op), _) => {
                        let result = self.engine.savepoint(id, op);
                        (self.to_step_result(result), begin_level)
                    }
                    (None, Some(statement)) => {
                        let result = self.engine.execute(id, statement);
                        (self.to_step_result(result), begin_level)
                    }
                    (None, None) => (StepResult::Failed(StepError::TooManyRows), begin_level),
                }
            }
        };
        self.report_step(session_index, step, result, begin_level, ctx);
    }

    fn to_step_result(&self, status: isolation::StatementStatus) -> StepResult {
        match status {
            isolation::StatementStatus::Done(StatementOutput::Rows(rows)) => {
                let row = |(key, value): (Key, i64)| NamedRow { name: self.row_name(key), value };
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

    /// Updates the session, persists a commit, and emits the step's result once all commits so far
    /// are durable. `begin_level` is set if the step began a transaction.
    /// With the planted bug `early_ack`, the result does not wait for durability.
    fn report_step(
        &mut self,
        session_index: usize,
        step: SessionStep,
        result: StepResult,
        begin_level: Option<IsolationLevel>,
        ctx: Ctx<'_, '_>,
    ) {
        let (mut examined_versions, mut writes, mut undone) = (None, Vec::new(), Vec::new());
        let accesses = self.engine.take_accesses();
        let session_accesses = match &mut self.access_log {
            Some(access_log) => {
                access_log.accesses.extend(accesses);
                Vec::new()
            }
            None => accesses,
        };
        for access in session_accesses {
            match access.kind {
                AccessKind::Read(_, versions) => {
                    let named =
                        versions.into_iter().map(|(key, version)| (self.row_name(key), version));
                    examined_versions = Some(named.collect());
                }
                AccessKind::Undo(key, version) => undone.push((self.row_name(key), version)),
                AccessKind::Write(key, version, value) => {
                    writes.push(WrittenVersion { row: self.row_name(key), version, value });
                }
            }
        }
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
            let committed = result == StepResult::Ended { committed: true };
            access_log.ended.push((id, committed));
        }
        // A transaction aborted by an error stays attached until the session commits or aborts.
        if ends_txn {
            session.previous_txn = session.transaction.take();
            session.first_attempt.take_if(|_| result == StepResult::Ended { committed: true });
        }
        if matches!(result, StepResult::Blocked(_)) {
            session.blocked_step = Some(step.clone());
        }
        let name = session.name.clone();
        let undone = (!undone.is_empty())
            .then(|| SavepointRollback { session: name.clone(), versions: undone });
        let rollback_event =
            undone.map(|rollback| DatabaseEvent::RolledBackToSavepoint(Rc::new(rollback)));
        let written = match (transaction, &result) {
            (Some(id), StepResult::Ended { committed: true }) => self.engine.write_set(id),
            _ => Vec::new(),
        };
        let write_set: Vec<_> =
            written.into_iter().map(|(key, value)| (self.row_name(key), value)).collect();
        if self.access_log.is_some() {
            // With a workload, the versions went to `access_log`. The step reports only the
            // committed values, with 0 as a placeholder version.
            let final_values = |(name, value): &(Arc<str>, _)| (name.clone(), *value);
            let final_values = write_set.iter().map(final_values);
            writes.extend(final_values.map(|(row, value)| WrittenVersion {
                row,
                version: 0,
                value,
            }));
        }
        let needs_write = !write_set.is_empty()
            || self.log_read_only_commits && result == StepResult::Ended { committed: true };
        let failed_txn = transaction.filter(|_| matches!(result, StepResult::Failed(_)));
        let conflict = failed_txn.and_then(|id| self.describe_conflict(id)).unwrap_or_default();
        let transaction = transaction.map(|id| id.0);
        let outcome = StepOutcome {
            session: name,
            transaction,
            begin_level,
            step,
            result,
            aborts_txn,
            examined: examined_versions,
            writes,
            conflict,
            executed_at: ExecutionTime(ctx.now),
        };
        let event = DatabaseEvent::StepExecuted(Rc::new(outcome));
        if self.early_ack {
            ctx.trace(event.clone());
            rollback_event.iter().for_each(|event| ctx.trace(event.clone()));
        }
        if needs_write {
            ctx.persist(DatabaseWrite::Rows(CommitBatch(write_set)));
        }
        if !self.early_ack {
            // The fence holds later effects until in-flight writes are durable.
            ctx.fence();
            ctx.trace(event);
            rollback_event.into_iter().for_each(|event| ctx.trace(event));
        }
    }
}
