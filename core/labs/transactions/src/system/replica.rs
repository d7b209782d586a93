//! A replica of the database, under primary-backup replication ([`shardlab_raft::primary_backup`]).
//! The crate root defines the terms.
//!
//! Only the leader runs the `Database` and its isolation engine, so locks and open transactions are
//! never replicated. Each commit becomes one log entry, and its response waits until that entry
//! commits. A deposed leader drops its open transactions, as in a crash. The next leader opens the
//! database from the applied state and reports the commits that it finds in the log.
//!
//! For example, the leader replicates t1's commit and crashes before acknowledging it. The session
//! resends the step to the new leader, which finds its sequence number in the replicated table and
//! acknowledges it without running it again.
//!
//! **Invariant:** no response, not even to a read, depends on an uncommitted log entry.
//!
//! `Replica::step` handles any input of the simulator, and is unrelated to a session's step.

use super::database::{Ctx, Database};
use super::log::{CommitRecord, CommitStep, ReplicatedTable, TableApp};
use super::machine::{CommitBatch, DatabaseConfig, DatabaseDisk, DatabaseWrite, Process};
use super::message::{
    ConflictDetail, DatabaseEvent, Epoch, Message, StepRequest, StepResult, Timer, WorkloadReply,
    WorkloadRequest, WorkloadResponse,
};
use super::step::SessionCommand;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::Embeds;
use shardlab_base::machine::{Admission, Context, Effect, Input};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft as raft;
use shardlab_raft::primary_backup::{PrimaryBackup, PrimaryEffect, RaftProcess, capture_effects};
use shardlab_runtime::client::NodeEvent;

/// The settings that all replicas of one database share.
#[derive(Clone, Debug)]
pub struct Config {
    pub raft: Rc<raft::Config>,
    pub db_config: Rc<DatabaseConfig>,
}

/// The size of the Raft log above which a replica compacts it into a snapshot.
const SNAPSHOT_THRESHOLD_BYTES: u64 = 256 << 10;
/// The threshold from `LONG_RUN_START` on. A slow workload would take many minutes to reach the
/// initial one, and its memory would grow for all that time.
const LONG_RUN_SNAPSHOT_THRESHOLD_BYTES: u64 = 16 << 10;
const LONG_RUN_START: Time = Time(Duration::seconds(60).0);

/// One member of a replicated database.
#[derive(Clone, Debug)]
pub struct Replica {
    db_config: Rc<DatabaseConfig>,
    replication: PrimaryBackup<TableApp, Process, Primary>,
}

/// The state that only the serving leader has.
#[derive(Clone, Debug)]
struct Primary {
    database: Database,
    /// Keyed by session name; used to recognize retransmitted steps.
    latest_steps: BTreeMap<Arc<str>, LatestStep>,
}

/// The most recent step received from a session.
#[derive(Clone, Debug)]
struct LatestStep {
    sender: NodeId,
    seq: u32,
    is_acknowledged: bool,
}

impl From<raft::Message<TableApp>> for Message {
    fn from(message: raft::Message<TableApp>) -> Self {
        Self::Raft(Rc::new(message))
    }
}

impl From<raft::Timer> for Timer {
    fn from(timer: raft::Timer) -> Self {
        Self::Raft(timer)
    }
}

impl From<raft::Write<TableApp>> for DatabaseWrite {
    fn from(write: raft::Write<TableApp>) -> Self {
        Self::Log(write)
    }
}

impl Embeds<raft::Node<TableApp>> for crate::Process {
    fn lift_trace_event(event: raft::RaftEvent<TableApp>) -> NodeEvent<DatabaseEvent> {
        NodeEvent::Lab(DatabaseEvent::Raft(event))
    }

    /// Never called, because the embedded Raft node receives no requests to reply to.
    fn lift_reply(_: raft::machine::Reply) -> Self::Reply {
        Self::Reply::Accepted
    }
}

impl RaftProcess<TableApp> for Process {
    fn with_raft<T>(
        ctx: &mut Context<'_, Self>,
        run: impl FnOnce(&mut Context<'_, raft::Node<TableApp>>) -> T,
    ) -> T {
        ctx.run_embedded(run)
    }
}

impl Replica {
    pub(crate) fn boot(config: &Config, durable: &DatabaseDisk, ctx: Ctx<'_, '_>) -> Self {
        let empty_table = Rc::<ReplicatedTable>::default();
        let replication = PrimaryBackup::boot(&config.raft, &durable.log, empty_table, ctx);
        let mut replica = Self { db_config: config.db_config.clone(), replication };
        replica.finish_step(ctx);
        replica
    }

    #[must_use]
    pub fn raft(&self) -> &raft::Node<TableApp> {
        self.replication.replica().node()
    }

    /// The rows as of the last applied log entry.
    #[must_use]
    pub fn table(&self) -> &ReplicatedTable {
        self.replication.replica().state()
    }

    /// Index of the last applied log entry.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.replication.replica().applied_index().0
    }

    /// `None` unless this node is the serving leader.
    #[must_use]
    pub fn database(&self) -> Option<&Database> {
        self.replication.primary().map(|primary| &primary.database)
    }

    pub(crate) fn step(&mut self, input: Input<Process>, ctx: Ctx<'_, '_>) {
        self.replication.begin_step();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                self.replication.with_node(ctx, |node, ctx| node.receive(from, &message, ctx));
            }
            Input::Message { from, message: Message::Request(request) } => {
                self.on_request(from, &request, ctx);
            }
            Input::Message { from, message: Message::Step(request) } => {
                self.on_step(from, &request, ctx);
            }
            Input::Timer(Timer::Raft(timer)) => {
                self.replication.with_node(ctx, |node, ctx| node.on_timer(timer, ctx));
            }
            // The disk state is now unknown; only recovery can determine it.
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Message { .. } | Input::Timer(_) | Input::Request { .. } => {}
        }
        self.finish_step(ctx);
    }

    /// The leader to which a client should turn; `None` if it is unknown, or is this node and not
    /// yet serving.
    fn leader_hint(&self, self_id: NodeId) -> Option<NodeId> {
        self.raft().leader().filter(|leader| *leader != self_id)
    }

    fn on_request(&mut self, from: NodeId, request: &WorkloadRequest, ctx: Ctx<'_, '_>) {
        if self.replication.primary().is_none() {
            // Here `step` is the statement's index within the workload's transaction attempt.
            let WorkloadRequest { client, attempt, step, .. } = *request;
            let reply = WorkloadReply::Redirect(self.leader_hint(ctx.id));
            let conflict = ConflictDetail::default();
            let response =
                WorkloadResponse { client, attempt, step, reply, epoch: Epoch(None), conflict };
            return ctx.send(from, response.into());
        }
        self.with_database(ctx, |database, ctx| database.serve(from, request, ctx));
    }

    /// Runs a session's step, unless it is a retransmission or this node is not the primary.
    fn on_step(&mut self, from: NodeId, request: &StepRequest, ctx: Ctx<'_, '_>) {
        let StepRequest { session, seq, step } = request;
        // The replicated `dedup_table` holds each session's last logged commit step.
        let is_committed =
            self.table().dedup_table.get(session).is_some_and(|last_seq| last_seq >= seq);
        let leader = self.leader_hint(ctx.id);
        let Some(primary) = self.replication.primary_mut() else {
            return ctx.send(from, Message::Redirect(leader));
        };
        let duplicate = primary.latest_steps.get(session).filter(|latest| latest.seq >= *seq);
        if is_committed || duplicate.is_some_and(|latest| latest.is_acknowledged) {
            return ctx.send(from, Message::StepAck { session: session.clone(), seq: *seq });
        }
        if duplicate.is_some() {
            // The step is waiting for a lock or for replication. Confirm that this node is the
            // leader, so that the client does not try another.
            ctx.send(from, Message::Redirect(Some(ctx.id)));
        } else {
            primary.latest_steps.insert(
                session.clone(),
                LatestStep { sender: from, seq: *seq, is_acknowledged: false },
            );
            let command = SessionCommand { session: session.clone(), step: step.clone() };
            self.with_database(ctx, |database, ctx| {
                // The first step opens the session.
                if *seq == 1 {
                    database.connect(session);
                }
                database.on_command(&command, ctx);
            });
        }
    }

    /// Calls `run` on the database, if this replica has it open, and replicates its effects.
    fn with_database(&mut self, ctx: Ctx<'_, '_>, run: impl FnOnce(&mut Database, Ctx<'_, '_>)) {
        let Some(primary) = self.replication.primary_mut() else { return };
        let effects = capture_effects(ctx.id, ctx, |ctx| run(&mut primary.database, ctx));
        self.replicate(effects, ctx);
    }

    fn replicate(&mut self, effects: Vec<Effect<Process>>, ctx: Ctx<'_, '_>) {
        let Some(primary) = self.replication.primary() else { return };
        let effects = primary.classify_effects(effects);
        // If Raft refuses a commit, the database is closed. That needs no further handling, because
        // `finish_step` opens it again once the log has been applied.
        _ = self.replication.replicate(effects, ctx, Primary::emit);
    }

    /// Applies committed entries, emits the effects that waited for them, and opens or closes the
    /// database on a leader change.
    fn finish_step(&mut self, ctx: Ctx<'_, '_>) {
        self.replication.apply_committed(|index, commit| {
            ctx.trace(DatabaseEvent::CommitRecovered(index, commit));
        });
        self.replication.release_effects(|primary, effect| primary.emit(effect, ctx));
        if self.replication.needs_primary() {
            self.open_database(ctx);
        }
        let threshold = if ctx.now > LONG_RUN_START {
            LONG_RUN_SNAPSHOT_THRESHOLD_BYTES
        } else {
            SNAPSHOT_THRESHOLD_BYTES
        };
        self.replication.end_step(threshold, ctx);
    }

    /// Boots the database from the applied table, as if that were its disk.
    fn open_database(&mut self, ctx: Ctx<'_, '_>) {
        let ReplicatedTable { rows, initialized, .. } = self.table();
        let disk = DatabaseDisk {
            rows: rows.clone(),
            initialized: *initialized,
            ..DatabaseDisk::default()
        };
        let effects = capture_effects(ctx.id, ctx, |ctx| {
            let database = Database::boot(&self.db_config, &disk, ctx);
            self.replication.start_primary(Primary { database, latest_steps: BTreeMap::new() });
        });
        // The first leader's database writes the initial rows, which must go through Raft too.
        self.replicate(effects, ctx);
    }
}

impl Primary {
    /// Turns each commit into a log entry, and adds an acknowledgement for each completed step.
    fn classify_effects(
        &self,
        effects: Vec<Effect<Process>>,
    ) -> Vec<PrimaryEffect<TableApp, Process>> {
        let mut classified = Vec::new();
        let mut remaining = effects.into_iter();
        while let Some(effect) = remaining.next() {
            match effect {
                Effect::Persist(DatabaseWrite::Rows(CommitBatch(rows))) => {
                    // Log a session's commit step with its rows, so that a later leader can report
                    // the outcome and recognize a retransmission. The database emits the event that
                    // reports a commit after the commit's write, so the step is among the remaining
                    // effects.
                    let session_step =
                        remaining.as_slice().iter().find_map(|later| self.committed_step(later));
                    let commit = Rc::new(CommitRecord { rows, session_step });
                    classified.push(PrimaryEffect::Write(Vec::from([commit])));
                }
                Effect::Fence => classified.push(PrimaryEffect::Fence),
                other => {
                    let ack = self.step_ack(&other);
                    classified.push(PrimaryEffect::Other(other));
                    classified.extend(ack.map(PrimaryEffect::Other));
                }
            }
        }
        classified
    }

    /// The outcome and step sequence number, if the effect reports a session's commit.
    fn committed_step(&self, effect: &Effect<Process>) -> Option<CommitStep> {
        let Effect::Trace(NodeEvent::Lab(DatabaseEvent::StepExecuted(outcome))) = effect else {
            return None;
        };
        let LatestStep { seq, .. } = self.latest_steps.get(&outcome.session)?;
        outcome.result.is_commit().then(|| CommitStep { outcome: outcome.clone(), seq: *seq })
    }

    /// Emits an effect, and remembers acknowledgements so that they can be repeated.
    fn emit(&mut self, effect: Effect<Process>, ctx: Ctx<'_, '_>) {
        if let Effect::Send { message: Message::StepAck { session, seq }, .. } = &effect
            && let Some(latest) = self.latest_steps.get_mut(session)
        {
            // An acknowledgement of an earlier step says nothing about the latest one.
            latest.is_acknowledged = latest.seq == *seq;
        }
        emit(effect, ctx);
    }

    /// The acknowledgement to send if the effect reports a completed step.
    fn step_ack(&self, effect: &Effect<Process>) -> Option<Effect<Process>> {
        let Effect::Trace(NodeEvent::Lab(DatabaseEvent::StepExecuted(outcome))) = effect else {
            return None;
        };
        if matches!(outcome.result, StepResult::Blocked(_)) {
            return None;
        }
        let LatestStep { sender, seq, .. } = self.latest_steps.get(&outcome.session)?;
        let message = Message::StepAck { session: outcome.session.clone(), seq: *seq };
        Some(Effect::Send { to: *sender, message, admission: Admission::default() })
    }
}

/// Forwards messages and trace events, the only effects left once writes are handled.
pub(crate) fn emit(effect: Effect<Process>, ctx: Ctx<'_, '_>) {
    match effect {
        Effect::Send { to, message, .. } => ctx.send(to, message),
        Effect::Trace(event) => ctx.trace(event),
        _ => {}
    }
}
