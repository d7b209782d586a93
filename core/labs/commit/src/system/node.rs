//! The state machine of participants, coordinators and the timestamp oracle. The crate root defines
//! the terms.
//!
//! This module dispatches each message and timer to the protocol in use, whose own module adds the
//! handlers to `BankNode`. It also holds what the protocols share: logging, counting their cost,
//! and the voting phase, in which the coordinator splits a transfer into branches, sends each shard
//! a `Prepare` and collects the votes.
//!
//! Handlers never wait for the disk. They emit effects in order, and the simulator holds back
//! whatever follows a write until that write is durable. For example, `log_forced` followed by
//! `send` means that the message leaves only once the record is on disk.

use super::bugs::Bug;
use super::clock::NO_TIMESTAMP;
use super::coordinator::{ActiveTransfer, CoordinatorPhase, Participant, Vote};
use super::expiry::Expiry;
use super::lock_wait::{LockPolicy, LockWaiter};
use super::machine::{DiskWrite, Process};
use super::message::{
    AttemptId, BankEvent, BankEventKind, Message, Request, Timer, TimestampPurpose, Transfer,
    TransferOutcome, TxnBranch,
};
use super::participant::Decision;
use super::protocol::Protocol;
use super::sequencer::SequencedTransfer;
use super::settings::BankSettings;
use super::snapshot::PendingRead;
use super::wal::{DurableState, WalEntry, WalRecord};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Input};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::RetransmissionPolicy;

/// A shard, coordinator or timestamp oracle. One node can play several of these roles at once.
#[derive(Clone, Debug)]
pub struct BankNode {
    pub(crate) settings: Rc<BankSettings>,
    /// The in-memory copy of the durable state, which includes the writes still in flight.
    pub(crate) state: DurableState,
    /// Transfers that this node coordinates.
    pub(crate) active_transfers: BTreeMap<AttemptId, ActiveTransfer>,
    /// Distinguishes this run of the node from earlier ones: its boot time, on a clock that is
    /// monotonic across crashes. If the node is replicated by Raft, a failover acts as a restart,
    /// and this is not a time but the leader's term, counted from zero.
    pub(crate) incarnation: Time,
    /// Highest timestamp that this node has issued or seen in a vote; lost in a crash. It restarts
    /// from `state.max_timestamp`, a logged upper bound that the oracle raises in batches.
    pub(crate) last_timestamp: u64,
    /// Reads blocked on locks, by auditor.
    pub(crate) pending_reads: BTreeMap<u32, PendingRead>,
    /// Branches that wait for account locks on this shard.
    pub(crate) waiters: Vec<LockWaiter>,
    /// Calvin: transfers received out of order, by their predecessor's sequence number.
    pub(crate) reorder_buffer: BTreeMap<u64, Rc<SequencedTransfer>>,
    /// Calvin: whether each debited shard has sufficient funds.
    pub(crate) funds_checks: BTreeMap<AttemptId, BTreeMap<NodeId, bool>>,
    /// Calvin: for each shard, the overdue transfers that await its budget, by sequence number.
    pub(crate) overdue: BTreeMap<NodeId, BTreeMap<u64, Rc<SequencedTransfer>>>,
    pub(crate) expiry: Expiry,
    /// Limits the requests that timers repeat. Their timeout is a setting of the protocol, because
    /// it also decides when a transfer aborts.
    pub(crate) retransmission: RetransmissionPolicy,
    /// The current step handles a timeout, so any request that it sends has been sent before.
    is_retransmitting: bool,
    /// Records collected since `begin_batch`.
    batch: Option<Vec<WalRecord>>,
    /// Parallel commits: prepare timestamps collected from other participants while in doubt.
    pub(crate) recovery_votes: BTreeMap<AttemptId, BTreeMap<NodeId, u64>>,
    /// Messages to other nodes, except for client traffic, since the last trace event.
    unreported_messages: u32,
    /// Forced writes since the last trace event.
    unreported_writes: u32,
}

/// The context through which a handler reads the clocks and emits its effects.
pub(crate) type Ctx<'t, 'a> = &'t mut Context<'a, Process>;

/// Timestamps that the oracle reserves per log write.
const TIMESTAMP_BATCH: u64 = 1_000;
/// Time from a restart until the timeouts of unfinished transfers fire, which resumes them.
const RECOVERY_DELAY: Duration = Duration::millis(1);

impl BankNode {
    /// Restores a node from its `durable` state. The caller must then call `recover`.
    pub(crate) fn new(
        id: NodeId,
        settings: &Rc<BankSettings>,
        durable: &DurableState,
        incarnation: Time,
    ) -> Self {
        let mut state = durable.clone();
        if settings.bugs.contains(&Bug::SkipCoordinatorRecovery) {
            // This planted bug forgets the transfers that the coordinator has yet to finish.
            state.unacked_commits.clear();
            state.sagas.clear();
            state.unacked_sequenced.clear();
        }
        Self {
            settings: settings.clone(),
            last_timestamp: state.max_timestamp,
            state,
            active_transfers: BTreeMap::new(),
            incarnation,
            pending_reads: BTreeMap::new(),
            waiters: Vec::new(),
            reorder_buffer: BTreeMap::new(),
            funds_checks: BTreeMap::new(),
            overdue: BTreeMap::new(),
            expiry: Expiry::default(),
            retransmission: RetransmissionPolicy::new(id, settings.timeout, settings.timeout),
            is_retransmitting: false,
            batch: None,
            recovery_votes: BTreeMap::new(),
            unreported_messages: 0,
            unreported_writes: 0,
        }
    }

    /// Resumes the unfinished transfers in the durable state.
    pub(crate) fn recover(&mut self, ctx: Ctx<'_, '_>) {
        let state = &self.state;
        for txn in state.prepared.keys() {
            ctx.set_timer(Timer::InDoubt(*txn), RECOVERY_DELAY);
        }
        for txn in state.unfinished_transfers() {
            ctx.set_timer(Timer::CoordinatorTimeout(txn), RECOVERY_DELAY);
        }
        self.recover_sagas();
        for sequenced in self.state.unacked_sequenced.clone().values() {
            self.track_sequenced_transfer(sequenced);
        }
        if self.settings.protocol.has_shared_account() {
            // The escrow and counter protocols divide one account among all shards. Each shard
            // gossips and traces its own share.
            self.schedule_gossip(ctx);
            self.emit_share_summary(ctx);
        }
    }

    pub(crate) fn step(&mut self, input: Input<Process>, ctx: Ctx<'_, '_>) {
        match input {
            Input::Message { from, message } => self.on_message(from, message, ctx),
            Input::Timer(timer) => self.on_timer(timer, ctx),
            Input::Request { request: Request::Resolve { commit }, .. } => {
                self.resolve_heuristically(commit, ctx);
            }
            Input::Request { .. } => {}
            Input::WriteFailed(_) => ctx.halt(),
        }
        // Any input may have released a lock for which a read is waiting.
        self.serve_reads(ctx);
        self.drive_expiry(ctx);
    }

    #[must_use]
    pub fn state(&self) -> &DurableState {
        &self.state
    }

    /// The transfers that this node is coordinating.
    pub fn active(&self) -> impl Iterator<Item = &ActiveTransfer> {
        self.active_transfers.values()
    }

    pub(crate) fn has_bug(&self, bug: Bug) -> bool {
        self.settings.bugs.contains(&bug)
    }

    /// Sends a message and counts it toward the protocol's cost.
    pub(crate) fn send(&mut self, to: NodeId, message: Message, ctx: Ctx<'_, '_>) {
        let is_copy = self.is_retransmitting && message.expects_reply(self.settings.protocol);
        if is_copy && !self.retransmission.try_retransmit(to, ctx.now) {
            return;
        }
        self.unreported_messages += u32::from(to != ctx.id && message.is_protocol_message());
        let admission = message.admission(&self.settings);
        ctx.send_with(to, message, admission);
    }

    pub(crate) fn respond(
        &mut self,
        client: NodeId,
        txn: AttemptId,
        outcome: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) {
        self.send(client, Message::Response { txn, outcome, incarnation: self.incarnation }, ctx);
    }

    /// Logs a record and counts it as a forced write. Later effects of this step wait until it is
    /// durable.
    pub(crate) fn log_forced(&mut self, record: WalRecord, ctx: Ctx<'_, '_>) {
        self.unreported_writes += 1;
        self.append_to_wal(record, ctx);
    }

    /// Logs a record that the protocol's cost metric does not count as a forced write. Only the
    /// accounting differs from `log_forced`: later effects of this step still wait for the write.
    pub(crate) fn append_to_wal(&mut self, record: WalRecord, ctx: Ctx<'_, '_>) {
        if let Some(batch) = &mut self.batch {
            self.state.apply(&record);
            return batch.push(record);
        }
        let entry = WalEntry { lsn: self.state.next_lsn, written_at: ctx.now, record };
        self.state.replay(&entry);
        ctx.persist(DiskWrite::Wal(entry));
    }

    /// Starts collecting records into one write. A handler that logs several records must do this.
    /// Its second write would be issued only after the first had completed, so the write of a later
    /// handler could overtake it and reach the log out of order.
    pub(crate) fn begin_batch(&mut self) {
        self.batch = Some(Vec::new());
    }

    /// Writes the records collected since `begin_batch`, which are already applied in memory.
    pub(crate) fn end_batch(&mut self, ctx: Ctx<'_, '_>) {
        if let Some(records) = self.batch.take().filter(|records| !records.is_empty()) {
            let record = WalRecord::Batch(records.into());
            ctx.persist(DiskWrite::Wal(WalEntry {
                lsn: self.state.next_lsn,
                written_at: ctx.now,
                record,
            }));
            self.state.next_lsn += 1;
            self.state.applied_legs.advance_to(ctx.now);
        }
    }

    /// Emits a trace event, which also reports the messages and forced writes since the last one.
    pub(crate) fn emit(&mut self, txn: AttemptId, kind: BankEventKind, ctx: Ctx<'_, '_>) {
        let messages = core::mem::take(&mut self.unreported_messages);
        let forced_writes = core::mem::take(&mut self.unreported_writes);
        ctx.trace(BankEvent { txn, kind, messages, forced_writes });
    }

    /// Returns one participant per shard, in leg order. `decider` is the node that they ask for the
    /// outcome when in doubt; it defaults to the first shard.
    pub(crate) fn split_by_shard(
        &self,
        transfer: &Transfer,
        decider: Option<NodeId>,
        start_ts: u64,
    ) -> Vec<Participant> {
        let shards = self.settings.shards_of(&transfer.legs);
        let Some(decider) = decider.or_else(|| shards.first().copied()) else { return Vec::new() };
        let all_shards: Rc<[NodeId]> = shards.as_slice().into();
        let participant = |shard: &NodeId| {
            let local_legs =
                transfer.legs.iter().filter(|leg| self.settings.shard_of(leg.account) == *shard);
            let legs = local_legs.copied().collect();
            let branch = TxnBranch {
                txn: transfer.txn,
                legs,
                decider,
                shards: all_shards.clone(),
                start_ts,
            };
            Participant { shard: *shard, branch: Rc::new(branch), has_confirmed: false }
        };
        shards.iter().map(participant).collect()
    }

    /// Sends `Prepare` to all participants, or only to the next one under ordered locking, which
    /// takes locks in shard order.
    pub(crate) fn send_prepares(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.get_mut(&txn) else { return };
        active.phase = CoordinatorPhase::Voting;
        let mut participants = active.participants.clone();
        if self.settings.locking == LockPolicy::Ordered {
            let next = active.unconfirmed_shards().min();
            participants.retain(|participant| Some(participant.shard) == next);
        }
        for Participant { shard, branch, .. } in participants {
            self.send(shard, Message::Prepare(branch), ctx);
        }
        ctx.set_timer(Timer::CoordinatorTimeout(txn), self.settings.timeout);
    }

    fn on_vote(&mut self, from: NodeId, txn: AttemptId, vote: Vote, ctx: Ctx<'_, '_>) {
        self.last_timestamp = self.last_timestamp.max(vote.min_commit_ts);
        if self.settings.protocol == Protocol::Parallel {
            self.on_parallel_vote(from, txn, vote, ctx);
        } else if self.record_vote(from, txn, vote.outcome, ctx) {
            self.assign_commit_timestamp(txn, ctx);
        }
    }

    /// Returns true once all participants have voted yes. An `outcome` of `Committed` is a yes
    /// vote; any other is a no vote and aborts the transfer. Ignores votes outside `Voting`.
    pub(crate) fn record_vote(
        &mut self,
        from: NodeId,
        txn: AttemptId,
        outcome: TransferOutcome,
        ctx: Ctx<'_, '_>,
    ) -> bool {
        let Some(active) = self.active_transfers.get_mut(&txn) else { return false };
        if active.phase != CoordinatorPhase::Voting {
            return false;
        }
        if outcome != TransferOutcome::Committed {
            self.abort(txn, outcome, ctx);
            return false;
        }
        let is_new = active.unconfirmed_shards().any(|shard| shard == from);
        active.confirm(from);
        let all_voted = active.is_confirmed_by_all();
        // Under ordered locking, each yes vote lets the next shard prepare.
        let is_sequential = self.settings.locking == LockPolicy::Ordered;
        if is_new && !all_voted && is_sequential {
            self.send_prepares(txn, ctx);
        }
        all_voted
    }

    /// Aborts a transfer if it is still active.
    pub(crate) fn abort(&mut self, txn: AttemptId, reason: TransferOutcome, ctx: Ctx<'_, '_>) {
        let Some(active) = self.active_transfers.remove(&txn) else { return };
        ctx.cancel_timer(Timer::CoordinatorTimeout(txn));
        for Participant { shard, .. } in active.participants {
            self.send(
                shard,
                Message::Decision { txn, commit: false, commit_ts: NO_TIMESTAMP },
                ctx,
            );
        }
        self.respond(active.client, txn, reason, ctx);
        self.emit(txn, BankEventKind::Decided { commit: false }, ctx);
    }

    /// Answers a request as the timestamp oracle. Timestamps must keep increasing across a crash,
    /// so the oracle logs an upper bound on them. It raises that bound by a batch at a time, which
    /// saves a write for most requests.
    fn issue_timestamp(
        &mut self,
        to: NodeId,
        txn: AttemptId,
        purpose: TimestampPurpose,
        ctx: Ctx<'_, '_>,
    ) {
        self.last_timestamp += 1;
        if self.last_timestamp > self.state.max_timestamp {
            self.append_to_wal(WalRecord::MaxTimestamp(self.last_timestamp + TIMESTAMP_BATCH), ctx);
        } else {
            // The reservation covering this timestamp may not be durable yet, so hold the reply
            // until all earlier writes complete.
            ctx.fence();
        }
        ctx.send(to, Message::Timestamp { txn, timestamp: self.last_timestamp, purpose });
    }

    /// Handles a client's request, which names the `incarnation` of this node that the client
    /// knows.
    ///
    /// A request for an earlier incarnation may already have run before the restart, and its votes
    /// and decisions may still be in flight. Running it again could mix those with the new ones.
    /// Most protocols therefore refuse it, and Percolator asks its primary for the outcome. Only
    /// parallel commits run it again, because their votes cannot change.
    fn on_transfer(
        &mut self,
        from: NodeId,
        transfer: Rc<Transfer>,
        incarnation: Time,
        ctx: Ctx<'_, '_>,
    ) {
        // A client knows of a later incarnation only if this node is a deposed Raft leader.
        if incarnation > self.incarnation {
            return;
        }
        let is_new_attempt = self.state.try_begin(transfer.txn);
        if !is_new_attempt {
            return;
        }
        let may_have_run_before = incarnation < self.incarnation;
        match self.settings.protocol {
            // Votes are durable and final, so collecting them again is safe.
            Protocol::Parallel => self.begin_two_phase(from, transfer, ctx),
            Protocol::Percolator if may_have_run_before => {
                self.look_up_percolator_outcome(from, transfer, ctx);
            }
            Protocol::Percolator => self.begin_percolator(from, transfer, ctx),
            // Had the earlier incarnation committed this attempt, the log would record it and
            // `try_begin` would have rejected it as a duplicate. Reporting failure is thus safe.
            _ if may_have_run_before => {
                self.respond(from, transfer.txn, TransferOutcome::CoordinatorRestarted, ctx);
            }
            Protocol::TwoPhase if self.settings.is_one_phase(&transfer) => {
                self.begin_one_phase(from, transfer, ctx);
            }
            Protocol::TwoPhase => self.begin_two_phase(from, transfer, ctx),
            // `Queued` is a saga that responds to the client after its last debit.
            Protocol::Saga | Protocol::Queued => self.begin_saga(from, transfer, ctx),
            Protocol::Calvin => self.sequence_transfer(from, transfer, ctx),
            Protocol::Escrow | Protocol::Counters => self.withdraw(from, &transfer, ctx),
        }
    }

    pub(crate) fn on_message(&mut self, from: NodeId, message: Message, ctx: Ctx<'_, '_>) {
        self.retransmission.on_answer(from);
        match message {
            Message::Transfer { transfer, incarnation } => {
                self.on_transfer(from, transfer, incarnation, ctx);
            }
            Message::Vote(txn, outcome) => {
                self.on_vote(from, txn, Vote { outcome, min_commit_ts: NO_TIMESTAMP }, ctx);
            }
            Message::TimestampedVote { txn, outcome, min_commit_ts } => {
                self.on_vote(from, txn, Vote { outcome, min_commit_ts }, ctx);
            }
            Message::Ack { txn, committed } => match self.settings.protocol {
                Protocol::Percolator => self.on_percolator_ack(from, txn, committed, ctx),
                Protocol::Calvin => self.on_calvin_ack(from, txn, committed, ctx),
                _ => self.on_commit_ack(from, txn, ctx),
            },
            Message::QueryOutcome(txn) => match self.settings.protocol {
                Protocol::Percolator => self.on_primary_query(from, txn, ctx),
                _ => self.on_outcome_query(from, txn, ctx),
            },
            Message::Prepare(branch) => self.prepare(from, &branch, ctx),
            Message::Decision { txn, commit, commit_ts } => {
                self.on_decision(from, txn, Decision { commit, commit_ts }, ctx);
            }
            Message::ExecuteStep(branch) => self.execute_step(from, &branch, ctx),
            Message::Compensate(branch) => self.compensate_step(from, &branch, ctx),
            Message::StepResult(step, outcome) => self.on_step_result(step, outcome, ctx),
            Message::Compensated(step) => self.on_compensated(step, ctx),
            Message::QueryVote(txn) => self.on_vote_query(from, txn, ctx),
            Message::GetTimestamp(txn, _) if self.settings.protocol == Protocol::Calvin => {
                // In Calvin, an audit reads each shard at a sequence number instead of a timestamp.
                self.send_read_positions(from, txn, ctx);
            }
            Message::GetTimestamp(txn, purpose) => self.issue_timestamp(from, txn, purpose, ctx),
            Message::Timestamp { txn, timestamp, purpose } => {
                // Message counts are reported in trace events. The oracle emits none, so the
                // receiver counts the oracle's reply.
                self.unreported_messages += 1;
                self.on_timestamp(txn, timestamp, purpose, ctx);
            }
            Message::Read(query) => self.on_audit_read(from, *query, ctx),
            Message::Execute(sequenced) => self.enqueue(sequenced, ctx),
            Message::ReadResult { txn, has_funds } => {
                self.on_read_result(from, txn, has_funds, ctx);
            }
            Message::QueryReadResult(txn) => self.resend_read_result(from, txn, ctx),
            Message::Counters(gossip) => self.reconcile(from, *gossip, ctx),
            Message::QueryUnfinished(query) => self.on_unfinished_query(from, &query, ctx),
            Message::Unfinished(answer) => self.on_unfinished_answer(from, &answer, ctx),
            // These are addressed to clients or to the Raft replica that hosts this node.
            Message::Response { .. }
            | Message::Sum(_)
            | Message::SnapshotTooOld(_)
            | Message::ReadPositions(..) => {}
            Message::Raft(_) | Message::NewLeader(_) => {}
        }
    }

    fn on_timer(&mut self, timer: Timer, ctx: Ctx<'_, '_>) {
        match timer {
            Timer::InDoubt(txn) => self.retransmitting(|node| node.on_in_doubt_timeout(txn, ctx)),
            Timer::CoordinatorTimeout(txn) => self.on_coordinator_timeout(txn, ctx),
            Timer::WakeWaiters => self.wake_next_waiter(ctx),
            Timer::Gossip => self.gossip(ctx),
            // The remaining timers belong to clients or to the hosting Raft replica.
            Timer::NextTransfer { .. }
            | Timer::Retry { .. }
            | Timer::ClientTimeout { .. }
            | Timer::Audit { .. } => {}
            Timer::Raft(_) => {}
        }
    }

    fn on_coordinator_timeout(&mut self, txn: AttemptId, ctx: Ctx<'_, '_>) {
        // During commit wait, this timer signals the end of the wait and not a missing reply.
        if let Some(CoordinatorPhase::CommitWait(timestamp)) =
            self.active_transfers.get(&txn).map(|active| active.phase)
        {
            return self.commit_after_wait(txn, timestamp, ctx);
        }
        let on_timeout = match self.settings.protocol {
            Protocol::TwoPhase => Self::on_two_phase_timeout,
            Protocol::Percolator => Self::on_percolator_timeout,
            Protocol::Parallel => Self::on_parallel_timeout,
            Protocol::Saga | Protocol::Queued => Self::on_saga_timeout,
            Protocol::Calvin => return self.on_sequencer_timeout(txn, ctx),
            Protocol::Escrow | Protocol::Counters => return,
        };
        self.retransmitting(|node| on_timeout(node, txn, ctx));
    }

    /// Handles a timeout, whose requests are subject to the budgets of their recipients.
    fn retransmitting(&mut self, handle: impl FnOnce(&mut Self)) {
        self.is_retransmitting = true;
        handle(self);
        self.is_retransmitting = false;
    }
}
