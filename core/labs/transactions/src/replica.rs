//! A Raft replica of the database.
//!
//! Only the leader runs the `Database` and its transaction engine. The database's disk writes
//! become log entries, and the effects that follow a write are deferred until the entry commits.
//!
//! A deposed leader drops its open transactions, as in a crash. The next leader opens the database
//! from the applied state and reports the commits that it finds in the log, so an outcome stays in
//! doubt no longer than an election takes.
//!
//! **Invariant:** no response, not even to a read, depends on an uncommitted log entry.
//!
//! There are two kinds of client input: a `WorkloadRequest` comes from a generated workload, and a
//! `StepRequest` is one statement (a "step") of a session scripted in the scenario. The latter is
//! unrelated to `Replica::step`, which handles any input.

use super::database::Database;
use super::log::{CommitRecord, ReplicatedTable, TableApp};
use super::machine::{CommitBatch, DatabaseConfig, DatabaseDisk, DatabaseWrite, Process};
use super::message::{
    ConflictDetail, DatabaseEvent, Message, StepOutcome, StepRequest, StepResult, Timer,
    WorkloadReply, WorkloadRequest, WorkloadResponse,
};
use super::step::SessionCommand;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Embeds;
use shardlab_base::machine::{Context, Effect, Input};
use shardlab_raft::{self as raft, EntryId, Index, Role, Term};
use shardlab_runtime::client::NodeEvent;

#[derive(Clone, Debug)]
pub struct Config {
    pub raft: Rc<raft::Config>,
    pub db_config: Rc<DatabaseConfig>,
}

const SNAPSHOT_THRESHOLD_BYTES: u64 = 256 << 10;

#[derive(Clone, Debug)]
pub struct Replica {
    db_config: Rc<DatabaseConfig>,
    /// The Raft node together with the table to which it applies committed entries.
    raft_replica: raft::Replica<TableApp>,
    leader_state: Option<LeaderState>,
    /// Term of the last applied log entry.
    applied_term: Term,
}

#[derive(Clone, Debug)]
struct LeaderState {
    term: Term,
    database: Database,
    last_proposed: Index,
    /// Effects to emit once the given index commits.
    deferred: VecDeque<(Index, Effect<Process>)>,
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

type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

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

impl Replica {
    pub(super) fn boot(config: &Config, durable: &DatabaseDisk, ctx: Ctx<'_, '_>) -> Self {
        let node = ctx.run_embedded(|inner| raft::Node::start(&config.raft, &durable.log, inner));
        let raft_replica =
            raft::Replica::new(node, Rc::<ReplicatedTable>::default(), /* options */ ());
        let mut replica = Self {
            db_config: config.db_config.clone(),
            raft_replica,
            leader_state: None,
            applied_term: Term(0),
        };
        replica.apply_committed(ctx);
        replica
    }

    #[must_use]
    pub fn raft(&self) -> &raft::Node<TableApp> {
        self.raft_replica.node()
    }

    #[must_use]
    pub fn table(&self) -> &ReplicatedTable {
        self.raft_replica.state()
    }

    /// Index of the last applied log entry.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.raft_replica.applied_index().0
    }

    /// `None` unless this node is the serving leader.
    #[must_use]
    pub fn database(&self) -> Option<&Database> {
        self.leader_state.as_ref().map(|leader_state| &leader_state.database)
    }

    pub(super) fn step(&mut self, input: Input<Process>, ctx: Ctx<'_, '_>) {
        // Raft combines its disk writes until `apply_committed` ends the batch.
        self.raft_replica.node_mut().begin_batch();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                ctx.run_embedded(|inner| {
                    self.raft_replica.node_mut().receive(from, &message, inner);
                });
            }
            Input::Message { from, message: Message::Request(request) } => {
                self.on_request(from, &request, ctx);
            }
            Input::Message { from, message: Message::Step(request) } => {
                self.on_step(from, &request, ctx);
            }
            Input::Timer(Timer::Raft(timer)) => {
                ctx.run_embedded(|inner| self.raft_replica.node_mut().on_timer(timer, inner));
            }
            // The disk state is now unknown; only recovery can determine it.
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Message { .. } | Input::Timer(_) | Input::Request { .. } => {}
        }
        self.apply_committed(ctx);
    }

    fn leader_hint(&self, self_id: NodeId) -> Option<NodeId> {
        self.raft().leader().filter(|leader| *leader != self_id)
    }

    fn on_request(&mut self, from: NodeId, request: &WorkloadRequest, ctx: Ctx<'_, '_>) {
        if self.leader_state.is_none() {
            // Here `step` is the statement's index within the workload's transaction attempt.
            let WorkloadRequest { client, attempt, step, .. } = *request;
            let reply = WorkloadReply::Redirect(self.leader_hint(ctx.id));
            return ctx.send(
                from,
                WorkloadResponse {
                    client,
                    attempt,
                    step,
                    reply,
                    conflict: ConflictDetail::default(),
                }
                .into(),
            );
        }
        self.with_database(ctx, |database, ctx| database.serve(from, request, ctx));
    }

    fn on_step(&mut self, from: NodeId, request: &StepRequest, ctx: Ctx<'_, '_>) {
        let StepRequest { session, seq, step } = request;
        // The replicated `dedup_table` holds each session's last logged commit step.
        let is_committed = self
            .raft_replica
            .state()
            .dedup_table
            .get(session)
            .is_some_and(|last_seq| last_seq >= seq);
        let leader = self.leader_hint(ctx.id);
        let Some(leader_state) = &mut self.leader_state else {
            return ctx.send(from, Message::Redirect(leader));
        };
        let duplicate = leader_state.latest_steps.get(session).filter(|latest| latest.seq >= *seq);
        if is_committed || duplicate.is_some_and(|latest| latest.is_acknowledged) {
            return ctx.send(from, Message::StepAck { session: session.clone(), seq: *seq });
        }
        if duplicate.is_some() {
            // The step is waiting for a lock or for replication. Confirm that this node is the
            // leader, so that the client does not try another.
            ctx.send(from, Message::Redirect(Some(ctx.id)));
        } else {
            leader_state.latest_steps.insert(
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

    /// Runs the database, proposing its writes to Raft and deferring the effects that follow them.
    fn with_database(&mut self, ctx: Ctx<'_, '_>, run: impl FnOnce(&mut Database, Ctx<'_, '_>)) {
        let Some(mut leader_state) = self.leader_state.take() else { return };
        let mut effects = Vec::new();
        let mut inner = Context::new(ctx.id, ctx.now, &mut *ctx.rng, &mut effects);
        inner.wall = ctx.wall;
        run(&mut leader_state.database, &mut inner);
        // Whether effects must wait until Raft has committed the last proposed write.
        let mut must_defer = false;
        let mut remaining: VecDeque<Effect<Process>> = effects.into();
        while let Some(effect) = remaining.pop_front() {
            match effect {
                Effect::Persist(DatabaseWrite::Rows(CommitBatch(rows))) => {
                    // Log a session's commit step with its rows, so that a later leader can report
                    // the outcome and recognize a retransmission.
                    let session_step =
                        remaining.iter().find_map(|effect| leader_state.committed_step(effect));
                    let commit = Rc::new(CommitRecord { rows, session_step });
                    let proposed = ctx.run_embedded(|inner| {
                        self.raft_replica.node_mut().propose(Vec::from([commit]), inner)
                    });
                    // If Raft rejects the proposal, the database holds a commit that the log lacks.
                    // Returning drops `leader_state`; it is rebuilt from the applied state.
                    let Ok(EntryId { index, .. }) = proposed else { return };
                    (leader_state.last_proposed, must_defer) = (index, true);
                }
                // A fence holds back later effects until all earlier writes have committed.
                Effect::Fence => {
                    must_defer = leader_state.last_proposed > self.raft_replica.applied_index();
                }
                effect => {
                    let ack = leader_state.step_ack(&effect);
                    for effect in core::iter::once(effect).chain(ack) {
                        match must_defer {
                            true => leader_state
                                .deferred
                                .push_back((leader_state.last_proposed, effect)),
                            false => leader_state.emit(effect, ctx),
                        }
                    }
                }
            }
        }
        self.leader_state = Some(leader_state);
    }

    /// Applies committed entries, emits deferred effects, and opens or closes the database on a
    /// leader change.
    fn apply_committed(&mut self, ctx: Ctx<'_, '_>) {
        // Load a pending Raft snapshot, if any, before applying entries.
        self.raft_replica.restore_from_snapshot();
        while let Some((entry_id, commit)) = self.raft_replica.apply_next() {
            let is_leader = self.raft().role() == Role::Leader;
            self.applied_term = entry_id.term;
            // A new leader that has not opened its database yet is applying entries of earlier
            // terms, whose commits may never have been reported.
            if let Some(commit) = commit.filter(|_| is_leader && self.leader_state.is_none()) {
                ctx.trace(DatabaseEvent::CommitRecovered(entry_id.index, commit));
            }
        }
        let (term, applied) = (self.raft().term(), self.raft_replica.applied_index());
        let is_leader = self.raft().role() == Role::Leader;
        self.leader_state.take_if(|leader_state| !is_leader || leader_state.term != term);
        if let Some(leader_state) = &mut self.leader_state {
            while let Some((_, effect)) =
                leader_state.deferred.pop_front_if(|(index, _)| *index <= applied)
            {
                leader_state.emit(effect, ctx);
            }
        } else if is_leader && self.applied_term == term {
            self.open_database(ctx);
        }
        ctx.run_embedded(|inner| self.raft_replica.maybe_compact(SNAPSHOT_THRESHOLD_BYTES, inner));
        ctx.run_embedded(|inner| self.raft_replica.node_mut().end_batch(inner));
    }

    /// Requires an applied entry of the current term, so that the table contains every earlier
    /// commit.
    fn open_database(&mut self, ctx: Ctx<'_, '_>) {
        let ReplicatedTable { rows, initialized, .. } = &**self.raft_replica.state();
        let disk = DatabaseDisk {
            rows: rows.clone(),
            initialized: *initialized,
            ..DatabaseDisk::default()
        };
        let mut effects = Vec::new();
        let mut inner = Context::new(ctx.id, ctx.now, &mut *ctx.rng, &mut effects);
        inner.wall = ctx.wall;
        let database = Database::boot(&self.db_config, &disk, &mut inner);
        let (term, applied_index) = (self.raft().term(), self.raft_replica.applied_index());
        let (deferred, latest_steps) = (VecDeque::new(), BTreeMap::new());
        self.leader_state = Some(LeaderState {
            term,
            database,
            last_proposed: applied_index,
            deferred,
            latest_steps,
        });
        // Replay the effects of booting, so that a write of the initial rows goes through Raft.
        self.with_database(ctx, |_, inner| {
            for effect in effects {
                match effect {
                    Effect::Persist(write) => inner.persist(write),
                    effect => emit(effect, inner),
                }
            }
        });
    }
}

impl LeaderState {
    /// The outcome and step sequence number, if the effect reports a session's commit.
    fn committed_step(&self, effect: &Effect<Process>) -> Option<(Rc<StepOutcome>, u32)> {
        let Effect::Trace(NodeEvent::Lab(DatabaseEvent::StepExecuted(outcome))) = effect else {
            return None;
        };
        let LatestStep { seq, .. } = self.latest_steps.get(&outcome.session)?;
        (outcome.result == StepResult::Ended { committed: true }).then(|| (outcome.clone(), *seq))
    }

    /// Emits an effect, and remembers acknowledgements so that they can be repeated.
    fn emit(&mut self, effect: Effect<Process>, ctx: Ctx<'_, '_>) {
        if let Effect::Send { message: Message::StepAck { session, seq }, .. } = &effect
            && let Some(latest) = self.latest_steps.get_mut(session)
        {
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
        Some(Effect::Send { to: *sender, message })
    }
}

/// Forwards messages and trace events, the only effects left once writes are handled.
pub(super) fn emit(effect: Effect<Process>, ctx: Ctx<'_, '_>) {
    match effect {
        Effect::Send { to, message } => ctx.send(to, message),
        Effect::Trace(event) => ctx.trace(event),
        _ => {}
    }
}
