//! Runs a shard, coordinator or timestamp oracle as a Raft group, by primary-backup replication
//! ([`shardlab_raft::primary_backup`]). The crate root defines the terms.
//!
//! A commit protocol blocks while a node that it needs is down. Replication shortens that wait to
//! an election. The leader runs the `BankNode`, called the *primary* here, with the Raft log as its
//! WAL. A write counts as durable once its log entry commits. To the commit protocols a failover
//! looks like a restart, so all of them run unchanged.
//!
//! For example, the coordinator's leader replicates a commit record and crashes before announcing
//! it. The next leader recovers a `BankNode` from the log, finds the record and tells the shards.
//!
//! A fence becomes an empty log entry. A deposed leader cannot commit that entry, so it cannot
//! answer from stale state, for example with a presumed abort. The oracle's leader holds a lease
//! instead, as in TiDB's Placement Driver. No other leader can exist during the lease, so its
//! fences wait only for the entries already proposed.

use super::machine::{DiskWrite, Process};
use super::message::{AttemptId, BankEvent, BankEventKind, Message, Takeover, Timer};
use super::node::{BankNode, Ctx};
use super::routing::LeaderRouter;
use super::settings::BankSettings;
use super::wal::{DurableState, WalEntry, WalRecord};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::{Context, Effect, Input};
use shardlab_base::{Duration, Time};
use shardlab_raft::primary_backup::{PrimaryBackup, PrimaryEffect, RaftProcess, capture_effects};
use shardlab_raft::{self as raft, App, Index, Membership, Payload};

/// The size of the Raft log above which a replica compacts it into a snapshot.
const COMPACTION_THRESHOLD_BYTES: u64 = 4 << 10;
/// Limits the messages that wait for an election. The protocols tolerate the loss of the others.
const MAX_BUFFERED_INPUTS: usize = 256;
/// Leaves a margin for clock drift below the minimum election timeout of 150 ms.
const ORACLE_LEASE: Duration = Duration::millis(120);

/// The LSN of the empty entry that implements a fence. Replay skips that entry, because this is
/// never the next LSN expected.
const FENCE_LSN: u64 = u64::MAX;

/// The Raft application whose commands are a `BankNode`'s WAL entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReplicatedWal;

impl Payload for ReplicatedWal {
    type Command = WalEntry;
    type State = DurableState;

    fn command_bytes(entry: &WalEntry) -> u64 {
        entry.record.bytes()
    }

    fn state_bytes(state: &DurableState) -> u64 {
        state.bytes()
    }

    fn state_digest(state: &DurableState) -> u64 {
        StableHasher::of(&(state.next_lsn, state.total_balance))
    }
}

impl App for ReplicatedWal {
    type Output = ();
    type Options = ();

    fn initial_state() -> DurableState {
        DurableState::default()
    }

    fn apply(state: &mut DurableState, _: Index, entry: &WalEntry, (): &()) {
        state.replay(entry);
    }
}

/// One replica of a shard, coordinator or oracle.
#[derive(Clone, Debug)]
pub struct GroupMember {
    pub(crate) settings: Rc<BankSettings>,
    pub(crate) replication: PrimaryBackup<ReplicatedWal, Process, BankNode>,
    /// Messages received while no leader is ready.
    buffered_inputs: Vec<Input<Process>>,
    /// Emits the primary's effects, and sends each message to its target group's leader.
    router: LeaderRouter,
}

impl RaftProcess<ReplicatedWal> for Process {
    /// Runs the Raft node in a context of its own, and wraps its effects in this lab's types.
    fn with_raft<T>(
        ctx: &mut Context<'_, Self>,
        run: impl FnOnce(&mut Context<'_, raft::Node<ReplicatedWal>>) -> T,
    ) -> T {
        let mut effects = Vec::new();
        let mut inner = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
        inner.wall = ctx.wall;
        inner.completed_writes = ctx.completed_writes;
        let result = run(&mut inner);
        for effect in effects {
            match effect {
                Effect::Send { to, message, .. } => ctx.send(to, Message::Raft(Rc::new(message))),
                Effect::SetTimer { timer, after } => ctx.set_timer(Timer::Raft(timer), after),
                Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Raft(timer)),
                Effect::Notify(timer) => ctx.notify(Timer::Raft(timer)),
                Effect::Persist(write) => ctx.persist(DiskWrite::Raft(Box::new(write))),
                Effect::Fence => ctx.fence(),
                Effect::Halt => ctx.halt(),
                // This lab traces the commit protocols, and not Raft's own events.
                Effect::Trace(_) | Effect::Reply { .. } | Effect::ReadDisk { .. } => {}
            }
        }
        result
    }
}

impl GroupMember {
    pub(crate) fn boot(
        settings: &Rc<BankSettings>,
        initial_state: &DurableState,
        disk: &raft::Durable<ReplicatedWal>,
        ctx: Ctx<'_, '_>,
    ) -> Self {
        let group = settings.group_address(ctx.id);
        let members =
            Membership::from_voters(settings.replicas(ctx.id).unwrap_or_default().to_vec());
        let config = Rc::new(raft::Config {
            initial_members: Rc::new(members),
            lease: (settings.oracle == Some(group)).then_some(ORACLE_LEASE),
            ..Default::default()
        });
        let mut replication = PrimaryBackup::boot(&config, disk, initial_state.clone(), ctx);
        // Everyone first addresses a group's first replica, so it runs for leader at once.
        if ctx.id == group && ctx.now == Time::ZERO {
            replication.with_node(ctx, raft::Node::campaign);
        }
        Self {
            settings: settings.clone(),
            replication,
            buffered_inputs: Vec::new(),
            router: LeaderRouter::new(settings),
        }
    }

    /// Handles one input, and then acts on whatever Raft has committed or decided as a result.
    pub(crate) fn step(&mut self, input: Input<Process>, ctx: Ctx<'_, '_>) {
        self.replication.begin_step();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                self.replication.with_node(ctx, |node, ctx| node.receive(from, &message, ctx));
            }
            Input::Timer(Timer::Raft(timer)) => {
                self.replication.with_node(ctx, |node, ctx| node.on_timer(timer, ctx));
            }
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Message { from, message } => {
                // Remember the sender as its group's leader, and replace it by the group's address.
                let from = self.router.observe_sender(from);
                self.buffered_inputs.truncate(MAX_BUFFERED_INPUTS);
                self.buffered_inputs.push(Input::Message { from, message });
            }
            Input::Request { .. } if self.replication.primary().is_none() => {
                ctx.trace(BankEvent::without_cost(AttemptId::NONE, BankEventKind::NotLeader));
            }
            Input::Timer(_) | Input::Request { .. } => {
                self.run_primary(ctx, |node, ctx| node.step(input, ctx));
            }
        }
        // Inherited entries need no handling here, because `take_over` reports their result.
        self.replication.apply_committed(|_, ()| {});
        self.replication.release_effects(|_, effect| self.router.forward_effect(effect, ctx));
        if self.replication.needs_primary() {
            self.take_over(ctx);
        }
        let leader = self.replication.replica().node().leader();
        let is_follower = leader.is_some_and(|leader| leader != ctx.id);
        // A leader handles the buffered messages. On a follower, `run_primary` discards them.
        if self.replication.primary().is_some() || is_follower {
            for input in core::mem::take(&mut self.buffered_inputs) {
                self.run_primary(ctx, |node, ctx| node.step(input, ctx));
            }
        }
        self.replication.end_step(COMPACTION_THRESHOLD_BYTES, ctx);
    }

    /// Announces this replica as the leader, and recovers a `BankNode` from the applied state.
    fn take_over(&mut self, ctx: Ctx<'_, '_>) {
        let group = self.settings.group_address(ctx.id);
        let term = self.replication.replica().node().term();
        // `BankNode` takes its incarnation as a `Time`. Here that is no clock reading, but the term
        // minus one.
        let incarnation = Time(term.0.saturating_sub(1).into());
        let state = self.replication.replica().state();
        let prepared = state.prepared.keys().copied().collect();
        let takeover = Takeover { group, term: term.0, prepared };
        // A takeover belongs to no transaction and adds nothing to the message and write counts.
        ctx.trace(BankEvent::without_cost(
            AttemptId::NONE,
            BankEventKind::BecameLeader(Rc::new(takeover)),
        ));
        // Everyone assumes that the first replica leads the first term, so that needs no notice.
        let is_initial_leader = ctx.id == group && incarnation == Time::ZERO;
        if !is_initial_leader {
            let other_groups =
                self.settings.groups.iter().filter(|replicas| !replicas.contains(&group));
            for node in other_groups.flatten().chain([&self.settings.client_node]) {
                ctx.send(*node, Message::NewLeader(incarnation));
            }
        }
        let node = BankNode::new(ctx.id, &self.settings, state, incarnation);
        self.replication.start_primary(node);
        self.run_primary(ctx, BankNode::recover);
    }

    /// Calls `run` on the primary, if this replica has one, and replicates its effects.
    fn run_primary(&mut self, ctx: Ctx<'_, '_>, run: impl FnOnce(&mut BankNode, Ctx<'_, '_>)) {
        let Some(node) = self.replication.primary_mut() else { return };
        // The protocols know the node by its group's address, whichever replica leads.
        let group = self.settings.group_address(ctx.id);
        let effects = capture_effects(group, ctx, |ctx| run(node, ctx));
        let lease_until = self.replication.replica().node().lease_until();
        let has_lease = lease_until.is_some_and(|until| ctx.now < until);
        let effects = classify_effects(effects, has_lease);
        let result = self
            .replication
            .replicate(effects, ctx, |_, effect, ctx| self.router.forward_effect(effect, ctx));
        if result.is_err() {
            // A second primary in this term would have the same incarnation as the first.
            ctx.halt();
        }
    }
}

/// Prepares a step's effects for replication. All its WAL entries are combined into one write,
/// which takes the place of the first of them. Without a lease, a fence that follows no entry
/// becomes an empty entry, whose commit proves that this replica still leads.
fn classify_effects(
    effects: Vec<Effect<Process>>,
    has_lease: bool,
) -> Vec<PrimaryEffect<ReplicatedWal, Process>> {
    let (mut classified, mut entries) = (Vec::new(), Vec::new());
    let mut write_position = 0;
    for effect in effects {
        // The position stops advancing at the first entry.
        if entries.is_empty() {
            write_position = classified.len();
        }
        match effect {
            Effect::Persist(DiskWrite::Wal(entry)) => entries.push(entry),
            Effect::Fence if has_lease => classified.push(PrimaryEffect::Fence),
            Effect::Fence if entries.is_empty() => {
                entries.push(WalEntry {
                    lsn: FENCE_LSN,
                    written_at: Time::ZERO,
                    record: WalRecord::Batch(Rc::default()),
                });
            }
            // The step's own write already holds back the effects that follow.
            Effect::Fence => {}
            other => classified.push(PrimaryEffect::Other(other)),
        }
    }
    if !entries.is_empty() {
        classified.insert(write_position, PrimaryEffect::Write(entries));
    }
    classified
}
