//! Runs a shard, coordinator or timestamp oracle as a Raft group. The leader hosts the `BankNode`,
//! which implements the commit protocols, with the Raft log as its WAL. A group is addressed by the
//! node ID of its first replica (`BankSettings::group_address`).
//!
//! Effects that follow a WAL record are deferred until it commits. A fence (a wait for earlier
//! writes) becomes an empty entry. A deposed leader cannot commit that entry, so it cannot answer
//! from stale state, for example with a presumed abort. To the commit protocols, failover looks
//! like a restart, so all of them run unchanged. The *incarnation*, which distinguishes the runs of
//! a restarted node, is derived from the term.
//!
//! The oracle's leader holds a lease, as in TiDB's Placement Driver. No other leader can exist
//! during the lease, so a fence waits only for the entries already proposed.

use super::machine::{DiskWrite, Process};
use super::message::{AttemptId, BankEvent, BankEventKind, Message, Takeover, Timer};
use super::node::{BankNode, Ctx};
use super::routing::LeaderRouter;
use super::settings::BankSettings;
use super::wal::{DurableState, WalEntry, WalRecord};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::{Context, Effect, Input};
use shardlab_base::{Duration, Time};
use shardlab_raft::{self as raft, App, Index, Membership, Payload, Replica, Role, Term};

const COMPACTION_THRESHOLD_BYTES: u64 = 4 << 10;
const MAX_BUFFERED_INPUTS: usize = 256;
/// Leaves a margin for clock drift below the minimum election timeout of 150 ms.
const ORACLE_LEASE: Duration = Duration::millis(120);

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

type RaftCtx<'a> = Context<'a, raft::Node<ReplicatedWal>>;

#[derive(Clone, Debug)]
pub struct GroupMember {
    settings: Rc<BankSettings>,
    pub(super) replica: Replica<ReplicatedWal>,
    /// The term and the hosted node, while this replica leads.
    pub(super) hosted_node: Option<(Term, BankNode)>,
    /// Each effect waits for the given log index to commit.
    deferred_effects: VecDeque<(Index, Effect<Process>)>,
    /// Messages received while no leader is ready.
    buffered_inputs: Vec<Input<Process>>,
    /// Emits the hosted node's effects, and sends each message to its target group's leader.
    router: LeaderRouter,
}

/// Calls `run` with a Raft context and forwards its effects.
fn with_raft<T>(ctx: Ctx<'_, '_>, run: impl FnOnce(&mut RaftCtx<'_>) -> T) -> T {
    let mut effects = Vec::new();
    let mut inner = Context::new(ctx.id, ctx.now, ctx.rng, &mut effects);
    (inner.wall, inner.completed_writes) = (ctx.wall, ctx.completed_writes);
    let result = run(&mut inner);
    forward_raft_effects(effects, ctx);
    result
}

fn forward_raft_effects(effects: Vec<Effect<raft::Node<ReplicatedWal>>>, ctx: Ctx<'_, '_>) {
    for effect in effects {
        match effect {
            Effect::Send { to, message } => ctx.send(to, Message::Raft(Rc::new(message))),
            Effect::SetTimer { timer, after } => ctx.set_timer(Timer::Raft(timer), after),
            Effect::CancelTimer(timer) => ctx.cancel_timer(Timer::Raft(timer)),
            Effect::Persist(write) => ctx.persist(DiskWrite::Raft(Box::new(write))),
            Effect::Fence => ctx.fence(),
            Effect::Halt => ctx.halt(),
            Effect::Trace(_) | Effect::Reply { .. } | Effect::ReadDisk { .. } => {}
        }
    }
}

impl GroupMember {
    pub(super) fn boot(
        settings: &Rc<BankSettings>,
        initial_state: &DurableState,
        disk: &raft::Durable<ReplicatedWal>,
        ctx: Ctx<'_, '_>,
    ) -> Self {
        let members =
            Membership::from_voters(settings.replicas(ctx.id).unwrap_or_default().to_vec());
        let lease =
            (settings.oracle == Some(settings.group_address(ctx.id))).then_some(ORACLE_LEASE);
        let config = Rc::new(raft::Config {
            initial_members: Rc::new(members),
            lease,
            ..Default::default()
        });
        let is_initial_leader = settings.group_address(ctx.id) == ctx.id && ctx.now == Time::ZERO;
        let raft_node = with_raft(ctx, |ctx| {
            let mut raft_node = raft::Node::start(&config, disk, ctx);
            if is_initial_leader {
                raft_node.campaign(ctx);
            }
            raft_node
        });
        Self {
            settings: settings.clone(),
            replica: Replica::new(raft_node, initial_state.clone(), ()),
            hosted_node: None,
            deferred_effects: VecDeque::new(),
            buffered_inputs: Vec::new(),
            router: LeaderRouter::new(settings),
        }
    }

    pub(super) fn step(&mut self, input: Input<Process>, ctx: Ctx<'_, '_>) {
        // Effects issued after a disk write wait for it. Batching moves Raft's writes to the end of
        // the step, so that the other effects do not wait for the local disk.
        let raft_node = self.replica.node_mut();
        raft_node.begin_batch();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                with_raft(ctx, |ctx| raft_node.receive(from, &message, ctx));
            }
            Input::Timer(Timer::Raft(timer)) => {
                with_raft(ctx, |ctx| raft_node.on_timer(timer, ctx));
            }
            Input::WriteFailed(_) => return ctx.halt(),
            Input::Message { from, message } => {
                // Remember the sender as its group's leader, and replace it by the group's address.
                let from = self.router.observe_sender(from);
                self.buffered_inputs.truncate(MAX_BUFFERED_INPUTS);
                self.buffered_inputs.push(Input::Message { from, message });
            }
            Input::Timer(_) | Input::Request { .. } => self.step_leader(Some(input), ctx),
        }
        self.apply_committed(ctx);
        let is_follower = self.replica.node().leader().is_some_and(|leader| leader != ctx.id);
        // A leader handles the buffered messages. On a follower, `step_leader` discards them.
        if self.hosted_node.is_some() || is_follower {
            for input in core::mem::take(&mut self.buffered_inputs) {
                self.step_leader(Some(input), ctx);
            }
        }
        with_raft(ctx, |ctx| {
            self.replica.maybe_compact(COMPACTION_THRESHOLD_BYTES, ctx);
            self.replica.node_mut().end_batch(ctx);
        });
    }

    /// Applies committed entries, handles leadership changes and releases deferred effects.
    fn apply_committed(&mut self, ctx: Ctx<'_, '_>) {
        self.replica.restore_from_snapshot();
        while self.replica.apply_next().is_some() {}
        let (raft_node, applied) = (self.replica.node(), self.replica.applied_index());
        let term = (raft_node.role() == Role::Leader).then(|| raft_node.term());
        if self.hosted_node.as_ref().map(|(leader_term, _)| *leader_term) != term {
            self.hosted_node = None;
            self.deferred_effects.clear();
            // Once its own first entry is applied, a leader has applied all entries of earlier
            // terms.
            if let Some(term) = term.filter(|_| applied == raft_node.log().last().index) {
                self.take_over(term, ctx);
            }
        }
        while let Some((_, effect)) =
            self.deferred_effects.pop_front_if(|(index, _)| *index <= applied)
        {
            self.router.forward_effect(effect, ctx);
        }
    }

    fn take_over(&mut self, term: Term, ctx: Ctx<'_, '_>) {
        // `BankNode` takes its incarnation as a `Time`. Here that is no clock reading, but the term
        // minus one.
        let (group, incarnation) =
            (self.settings.group_address(ctx.id), Time(term.0.saturating_sub(1).into()));
        let state = self.replica.state();
        let prepared = state.prepared.keys().copied().collect();
        let takeover = Takeover { group, term: term.0, prepared };
        // A takeover belongs to no transaction and adds nothing to the message and write counts.
        ctx.trace(BankEvent::without_cost(
            AttemptId::NONE,
            BankEventKind::BecameLeader(Rc::new(takeover)),
        ));
        // Announce every leader except the initial one: the first replica in the first term.
        if (ctx.id, incarnation) != (group, Time::ZERO) {
            let others = self.settings.groups.iter().filter(|it| !it.contains(&group)).flatten();
            for node in others.chain([&self.settings.client_node]) {
                ctx.send(*node, Message::NewLeader(incarnation));
            }
        }
        self.hosted_node = Some((term, BankNode::new(&self.settings, state, incarnation)));
        self.step_leader(None, ctx);
    }

    /// Steps the hosted node (`None` runs recovery) and proposes its writes.
    fn step_leader(&mut self, input: Option<Input<Process>>, ctx: Ctx<'_, '_>) {
        let Some((_, node)) = &mut self.hosted_node else { return };
        let (group, mut effects) = (self.settings.group_address(ctx.id), Vec::new());
        let mut inner = Context::new(group, ctx.now, ctx.rng, &mut effects);
        inner.wall = ctx.wall;
        match input {
            Some(input) => node.step(input, &mut inner),
            None => node.recover(&mut inner),
        }
        self.replicate_effects(effects, ctx);
    }

    /// Proposes the writes among `effects`, and defers the effects that follow a write or fence.
    fn replicate_effects(&mut self, effects: Vec<Effect<Process>>, ctx: Ctx<'_, '_>) {
        let has_lease = self.replica.node().lease_until().is_some_and(|until| ctx.now < until);
        let last_index = self.replica.node().log().last().index;
        let mut awaits_last_index = false;
        let (mut entries, mut deferred) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Persist(DiskWrite::Wal(entry)) => entries.push(entry),
                Effect::Fence if has_lease => {
                    awaits_last_index = last_index > self.replica.applied_index();
                }
                Effect::Fence if entries.is_empty() => {
                    // Replay skips this entry, because its LSN is never the next one expected.
                    entries
                        .push(WalEntry { lsn: u64::MAX, record: WalRecord::Batch(Rc::default()) });
                }
                _ if entries.is_empty() && awaits_last_index => {
                    self.deferred_effects.push_back((last_index, effect));
                }
                _ if entries.is_empty() => self.router.forward_effect(effect, ctx),
                Effect::Fence => {}
                _ => deferred.push(effect),
            }
        }
        if entries.is_empty() {
            return;
        }
        match with_raft(ctx, |ctx| self.replica.node_mut().propose(entries, ctx)) {
            Ok(last) => self
                .deferred_effects
                .extend(deferred.into_iter().map(|effect| (last.index, effect))),
            // The hosted node's state now includes records that the log lacks, so it must stop.
            Err(_) => ctx.halt(),
        }
    }
}
