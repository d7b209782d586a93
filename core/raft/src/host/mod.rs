//! Multi-Raft: the replicas of many groups on one server. See also the [crate's
//! terms](crate#terms).
//!
//! Run independently, thousands of groups would each sync the disk and send heartbeats. A [`Host`]
//! instead collects the effects that its groups produce in one step. It turns them into one disk
//! write, one timer, and up to two envelopes per peer: one sent immediately, and one after the
//! write is durable. Heartbeats are aligned to ticks so that they share envelopes, and idle groups
//! send none.
//!
//! For example, a host leads 100 groups whose followers are on two other hosts. At a tick it sends
//! two envelopes of 100 heartbeats each, rather than 200 messages.
//!
//! Batching is crash-safe: a torn batch leaves a prefix of the groups' writes, at most one of them
//! torn, which each group could also experience alone.
//!
//! Each group's RNG is derived from the host seed, the group id and the start time, so adding a
//! group changes no other group's draws. Timing may still change, because groups share the disk and
//! the network.
//!
//! Sharing a host changes only a group's timing, on which Raft's safety does not depend. Heartbeats
//! may be up to one interval early and quorum checks up to one interval late. Messages and writes
//! may wait for `Config::linger`, and a quiesced group has no timers at all.
//!
//! # Terms
//!
//! - A *host* is one server, named by a `NodeId`, and its *peers* are the other hosts. Its
//!   *incarnation* changes whenever it restarts.
//! - A *replica* is one group's [`Node`] on a host, together with the application's state.
//! - An *envelope* is one network message between two hosts. Its *items* are messages of groups.
//! - A *tick* is a multiple of the heartbeat interval.
//! - An idle group *quiesces*, which stops its timers, until something *wakes* it. Meanwhile its
//!   hosts exchange *liveness heartbeats*; see `quiescence.rs`.
//! - A *tombstone* records that a replica was destroyed, so that the host can tell the leader that
//!   its log is gone. If the group is recreated on this host, the new replica gets a new id.

mod disk;
mod machine;
mod message;
mod outbox;
mod quiescence;
mod summary;
#[cfg(test)]
mod tests;
mod timer_queue;

pub use disk::{Durable, GroupWrite, Tombstone, Write, WritePart};
pub use message::{
    Envelope, EnvelopeItem, GroupMessage, HostEvent, LivenessHeartbeat, Reply, Request, Timer,
    WakeReason,
};
pub use summary::EnvelopeSummary;

pub use super::app::App;
use super::app::{AppliedEntry, Replica};
use super::config::Config as RaftConfig;
use super::entry_id::EntryId;
use super::machine::Reply as RaftReply;
use super::membership::ReplicaId;
use super::node::{Node, NodeContext};
use super::{Durable as RaftDurable, Membership};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use outbox::{NodeWriteId, Outbox};
use quiescence::Peers;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::mix;
use shardlab_base::machine::{Context, Effect, RequestId};
use shardlab_base::{Duration, NodeId, Rng, Time};
use timer_queue::TimerQueue;

/// Cluster-wide id of a Raft group.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct GroupId(pub u32);

/// The settings of a host.
#[derive(Clone, Debug)]
pub struct Config {
    /// The groups that the host runs without having been asked to create them.
    pub groups: Vec<InitialGroup>,
    /// Shared by all groups; its `initial_members` is ignored.
    pub raft: RaftConfig,
    /// Seeds the groups' RNGs; specific to the run and the host.
    pub seed: u64,
    /// How long to batch writes and messages; zero flushes after every step.
    pub linger: Duration,
    /// A group quiesces (stops sending heartbeats) after this many idle ones; zero means never.
    pub quiesce_after_heartbeats: u32,
    /// Log size that triggers compaction.
    pub max_log_bytes: u64,
    /// Time since the last compaction after which a smaller log is compacted too. A lightly loaded
    /// group would otherwise grow for hours before it reaches `max_log_bytes`.
    pub max_log_age: Option<Duration>,
    /// Until this time only the size counts, so that a short run keeps its whole log.
    pub log_age_applies_after: Time,
}

/// A group that exists from the start, with its initial membership.
#[derive(Clone, Debug)]
pub struct InitialGroup {
    pub id: GroupId,
    pub members: Rc<Membership>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            groups: Vec::new(),
            raft: RaftConfig::default(),
            seed: 0,
            linger: Duration::ZERO,
            quiesce_after_heartbeats: 8,
            max_log_bytes: 1 << 20,
            max_log_age: None,
            log_age_applies_after: Time::ZERO,
        }
    }
}

/// One group's replica on this machine.
// For cache locality, the fields that a heartbeat touches come first.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct GroupReplica<A: App> {
    /// The group is idle, and this replica has no timers.
    quiesced: bool,
    /// Ties in-flight disk writes to this replica rather than to an earlier one of the same group.
    /// Unlike the `ReplicaId`, which is persisted and known to peers, it exists only in memory.
    generation: u32,
    /// Consecutive heartbeats during which the group was idle.
    idle_ticks: u32,
    /// The last log entry as of the previous heartbeat.
    last_entry: EntryId,
    replica: Replica<A>,
    rng: Rng,
}

impl<A: App> GroupReplica<A> {
    #[must_use]
    pub fn node(&self) -> &Node<A> {
        self.replica.node()
    }

    #[must_use]
    pub fn state(&self) -> &A::State {
        self.replica.state()
    }

    #[must_use]
    pub fn is_quiesced(&self) -> bool {
        self.quiesced
    }
}

/// The result of a command that a group's replica has applied.
#[derive(Clone, Debug)]
pub struct AppliedCommand<Output> {
    pub group: GroupId,
    pub entry_id: EntryId,
    pub output: Output,
}

/// Runs the replicas of many Raft groups.
#[derive(Clone, Debug)]
pub struct Host<A: App> {
    config: Rc<Config>,
    /// Changes on every restart.
    incarnation: u64,
    replicas: BTreeMap<GroupId, Box<GroupReplica<A>>>,
    tombstones: BTreeMap<GroupId, Tombstone>,
    /// The disk was erased, so an absent group may have existed before.
    wiped: bool,
    /// The `GroupReplica::generation` of the replica that was started last.
    last_generation: u32,
    timers: TimerQueue,
    peers: Peers,
    outbox: Outbox<A>,
    /// Outputs of the commands applied in this step, in order.
    applied_outputs: VecDeque<AppliedCommand<A::Output>>,
    /// The number of entries that this step has applied.
    applied_count: usize,
    /// The groups with committed entries that had to wait for a later step.
    apply_backlog: BTreeSet<GroupId>,
    /// Groups with the same initial members share one config, for cache locality.
    config_cache: Vec<Rc<RaftConfig>>,
}

/// A step cannot be interrupted, and a replica that restarts may have thousands of entries to apply.
/// It continues in further steps, as a server's apply thread would work beside its message loop.
pub const MAX_APPLIED_PER_STEP: usize = 128;
/// Bounds the linear search of `Host::config_cache`.
const MAX_CACHED_CONFIGS: usize = 64;

type HostContext<'a, A> = Context<'a, Host<A>>;

impl<A: App> Host<A> {
    fn start(config: &Rc<Config>, durable: &Durable<A>, ctx: &mut HostContext<'_, A>) -> Self {
        let incarnation = Rng::derive(config.seed, ctx.now.0).next_u64();
        let mut host = Self {
            config: config.clone(),
            incarnation,
            replicas: BTreeMap::new(),
            tombstones: durable.tombstones.clone(),
            wiped: durable.wiped,
            last_generation: 0,
            timers: TimerQueue::new(config.raft.heartbeat_interval),
            peers: Peers::default(),
            outbox: Outbox::default(),
            applied_outputs: VecDeque::new(),
            applied_count: 0,
            apply_backlog: BTreeSet::new(),
            config_cache: Vec::new(),
        };
        host.timers.set_now(ctx.now);
        // Start the configured groups that have left no trace on the disk yet.
        for InitialGroup { id: group, members } in &config.groups {
            if !durable.groups.contains_key(group) && !durable.tombstones.contains_key(group) {
                host.start_group(*group, members.clone(), &durable.initial_group_state(), ctx);
            }
        }
        // Recover the groups that have.
        for (group, storage) in durable.groups.iter() {
            let initial = config.groups.iter().find(|initial| initial.id == *group);
            let members = storage.members.as_ref().or(initial.map(|initial| &initial.members));
            // A group without members is the remnant of a creation interrupted by a crash.
            if let Some(members) = members {
                host.start_group(*group, members.clone(), &storage.disk, ctx);
            }
        }
        host.finish_step(ctx);
        host
    }

    fn start_group(
        &mut self,
        group: GroupId,
        members: Rc<Membership>,
        disk: &RaftDurable<A>,
        ctx: &mut HostContext<'_, A>,
    ) {
        let config = self.group_config(members);
        let mut rng = Rng::derive(mix(self.config.seed ^ u64::from(group.0)), ctx.now.0);
        self.last_generation += 1;
        let node = {
            let (id, now, generation) = (ctx.id, ctx.now, self.last_generation);
            let mut sink = effect_sink(group, generation, &mut self.outbox, &mut self.timers, ctx);
            Node::start(&config, disk, &mut Context::with_callback(id, now, &mut rng, &mut sink))
        };
        let hosted = GroupReplica {
            replica: Replica::new(node, A::initial_state(), A::Options::default()),
            rng,
            generation: self.last_generation,
            quiesced: false,
            idle_ticks: 0,
            last_entry: EntryId::default(),
        };
        self.replicas.insert(group, Box::new(hosted));
        // An empty step applies the snapshot and committed entries that the node recovered.
        self.step_group(group, ctx, |_, _| {});
    }

    fn group_config(&mut self, initial_members: Rc<Membership>) -> Rc<RaftConfig> {
        if let Some(cached) =
            self.config_cache.iter().find(|config| config.initial_members == initial_members)
        {
            return cached.clone();
        }
        let config = Rc::new(RaftConfig { initial_members, ..self.config.raft.clone() });
        if self.config_cache.len() < MAX_CACHED_CONFIGS {
            self.config_cache.push(config.clone());
        }
        config
    }

    #[must_use]
    pub fn replica(&self, group: GroupId) -> Option<&GroupReplica<A>> {
        self.replicas.get(&group).map(|replica| &**replica)
    }

    /// See [`Replica::state_mut`].
    pub fn state_mut(&mut self, group: GroupId) -> Option<&mut A::State> {
        self.replicas.get_mut(&group).map(|hosted| hosted.replica.state_mut())
    }

    /// Whether this host has a tombstone for the group.
    #[must_use]
    pub fn has_destroyed(&self, group: GroupId) -> bool {
        self.tombstones.contains_key(&group)
    }

    /// The live replicas, in order of group id.
    pub fn replicas(&self) -> impl Iterator<Item = (GroupId, &GroupReplica<A>)> {
        self.replicas.iter().map(|(group, replica)| (*group, &**replica))
    }

    /// Pops the output of the next command applied in the last step.
    pub fn take_applied(&mut self) -> Option<AppliedCommand<A::Output>> {
        self.applied_outputs.pop_front()
    }

    /// Runs `action` on a group's node, applies committed entries and collects the effects. Returns
    /// `None` for an unknown group.
    fn step_group<T>(
        &mut self,
        group: GroupId,
        ctx: &mut HostContext<'_, A>,
        action: impl FnOnce(&mut Node<A>, &mut NodeContext<'_, A>) -> T,
    ) -> Option<T> {
        let GroupReplica { replica, rng, generation, .. } = &mut **self.replicas.get_mut(&group)?;
        let result = {
            let (id, now) = (ctx.id, ctx.now);
            let mut sink = effect_sink(group, *generation, &mut self.outbox, &mut self.timers, ctx);
            let node_ctx = &mut Context::with_callback(id, now, rng, &mut sink);
            // Batch the action's writes with any compaction that follows.
            replica.node_mut().begin_batch();
            let result = action(replica.node_mut(), node_ctx);
            if replica.node().has_unapplied() {
                let budget = MAX_APPLIED_PER_STEP - self.applied_count;
                self.applied_count += apply(group, replica, budget, &mut self.applied_outputs);
                if replica.node().has_unapplied() {
                    self.apply_backlog.insert(group);
                }
            }
            let max_log_age =
                self.config.max_log_age.filter(|_| now > self.config.log_age_applies_after);
            replica.maybe_compact(self.config.max_log_bytes, max_log_age, node_ctx);
            replica.node_mut().end_batch(node_ctx);
            result
        };
        while let Some(read) = replica.node_mut().take_completed_read() {
            let reply =
                Reply::Group(read.result.map_or_else(RaftReply::Refused, RaftReply::ReadAt));
            self.outbox.reply(RequestId(read.read_id as u32), reply);
        }
        Some(result)
    }

    /// Creates and starts an empty replica. `may_have_existed` means that an earlier replica may
    /// have been lost with a wiped disk, which leaves no tombstone.
    #[cold]
    fn create(
        &mut self,
        group: GroupId,
        voters: Vec<NodeId>,
        may_have_existed: bool,
        ctx: &mut HostContext<'_, A>,
    ) -> Reply {
        if self.replicas.contains_key(&group) {
            return Reply::AlreadyExists;
        }
        let members = Rc::new(Membership::from_voters(voters));
        let mut rng = Rng::derive(mix(self.incarnation ^ u64::from(group.0)), ctx.now.0);
        // A previous replica may have voted or acknowledged entries, so its id cannot be reused.
        let replica_id = match self.tombstones.remove(&group) {
            Some(tombstone) => super::readmit::new_replica_id(tombstone.replica, &mut rng),
            None if may_have_existed => super::readmit::new_replica_id(ReplicaId::FIRST, &mut rng),
            None => ReplicaId::FIRST,
        };
        let disk = RaftDurable { replica: Some(replica_id), ..RaftDurable::default() };
        self.outbox.write(group, GroupWrite::Create(members.clone(), replica_id));
        self.start_group(group, members, &disk, ctx);
        Reply::Accepted
    }

    /// Replaces a replica by a tombstone. Returns false for an unknown group.
    #[cold]
    fn destroy(&mut self, group: GroupId, ctx: &mut HostContext<'_, A>) -> bool {
        // Nothing could answer the replica's open reads later.
        self.step_group(group, ctx, |node, _| {
            node.reads.fail_pending();
            node.reads.fail_forwarded();
        });
        self.untrack_quiesced(group);
        let Some(hosted) = self.replicas.remove(&group) else { return false };
        let tombstone = Tombstone { replica: hosted.node().replica_id() };
        self.timers.cancel_group(group);
        self.outbox.discard_deferred(group);
        self.tombstones.insert(group, tombstone);
        self.outbox.write(group, GroupWrite::Destroy(tombstone));
        ctx.trace(HostEvent::Destroyed(group, tombstone.replica));
        true
    }

    /// Arms the host timer and flushes the outbox, unless `Config::linger` defers the flush.
    fn finish_step(&mut self, ctx: &mut HostContext<'_, A>) {
        self.send_liveness_heartbeats();
        let next_deadline = self.next_deadline();
        // Arm first: effects emitted after a write wait for it to be durable.
        self.timers.arm_host_timer(next_deadline, ctx);
        if !self.apply_backlog.is_empty() {
            ctx.set_timer(Timer::Apply, Duration::ZERO);
        }
        if !self.outbox.defer_flush(self.config.linger, ctx) {
            self.outbox.flush(self.incarnation, ctx);
        }
    }

    /// The earliest time at which a group's timer or a liveness check is due.
    fn next_deadline(&mut self) -> Option<Time> {
        let replicas = &self.replicas;
        // Leader contact postpones an election without re-arming its timer, so the queue's entry
        // may be stale and the node must be asked for the real deadline.
        let election_deadline =
            |group| replicas.get(&group).and_then(|replica| replica.node().election_deadline());
        let deadline = self.timers.next_deadline(election_deadline);
        Time::earlier(deadline, self.peers.next_deadline(self.config.raft.min_election_timeout()))
    }
}

/// Applies up to `budget` committed entries, and returns their number. Not inlined, because most
/// steps are heartbeats with nothing to apply.
#[inline(never)]
fn apply<A: App>(
    group: GroupId,
    replica: &mut Replica<A>,
    budget: usize,
    applied: &mut VecDeque<AppliedCommand<A::Output>>,
) -> usize {
    replica.restore_from_snapshot();
    for count in 0..budget {
        let Some(AppliedEntry { entry_id, output }) = replica.apply_next() else { return count };
        applied.extend(output.map(|output| AppliedCommand { group, entry_id, output }));
    }
    budget
}

/// Routes a node's effects to the outbox and the timer queue. Messages that follow a write wait for
/// the batched write.
fn effect_sink<A: App>(
    group: GroupId,
    generation: u32,
    outbox: &mut Outbox<A>,
    timers: &mut TimerQueue,
    ctx: &mut HostContext<'_, A>,
) -> impl FnMut(Effect<Node<A>>) {
    // Whether a write or fence came earlier, so that messages and events must wait for the disk.
    let mut after_write = false;
    move |effect| match effect {
        Effect::Send { to, message, .. } => {
            outbox.send(to, group, GroupMessage::Raft(message), after_write);
        }
        Effect::Persist(write) => {
            outbox.write(group, GroupWrite::Raft(write));
            after_write = true;
        }
        // A fence makes later messages wait for writes that are already in flight.
        Effect::Fence => {
            outbox.needs_fence = true;
            after_write = true;
        }
        // `Stored` is not a timeout: it notifies the node that a write has become durable.
        Effect::SetTimer { timer: super::Timer::Stored(write_seq), .. } => {
            outbox.track_write(NodeWriteId { group, generation, write_seq });
        }
        Effect::SetTimer { timer, after } => timers.arm(group, timer, after),
        Effect::CancelTimer(timer) => timers.disarm(group, timer),
        Effect::Trace(event) if after_write => outbox.event(HostEvent::Raft(group, event)),
        Effect::Trace(event) => ctx.trace(HostEvent::Raft(group, event)),
        // Nodes emit none of these: the host polls for results, and reads the disk only at startup.
        Effect::Reply { .. } | Effect::ReadDisk { .. } | Effect::Notify(_) => {}
        Effect::Halt => outbox.halted = true,
    }
}
