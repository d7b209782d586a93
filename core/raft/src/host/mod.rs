//! Multi-Raft: many groups on one machine.
//!
//! Run independently, thousands of groups would each sync the disk and send heartbeats. A `Host`
//! batches their effects per step into one write, one timer, and up to two envelopes per peer: one
//! sent immediately, one after the write is durable. Heartbeats are aligned to multiples of the
//! interval so that they share envelopes, and idle groups send none (see `quiescence`).
//!
//! Batching is crash-safe: a torn batch leaves a prefix of the groups' writes, at most one of them
//! torn, which each group could also experience alone.
//!
//! Each group's RNG is derived from the host seed, the group id and the start time, so adding a
//! group changes no other group's draws. Timing may still change, because groups share the disk and
//! the network.
//!
//! A destroyed replica leaves a tombstone, which tells the leader that its log is gone. If the
//! group returns, it gets a new replica id (see `readmit`).
//!
//! CockroachDB's range quiescence and TiKV's region hibernation are similar. Instead of a shared
//! liveness record, hosts here compare digests of their quiesced groups.
//!
//! Invariant: a group behaves like a standalone node, except that heartbeats may be up to one
//! interval early and quorum checks up to one interval late.

mod alarm;
mod disk;
mod label;
mod machine;
mod message;
mod outbox;
mod quiet;
#[cfg(test)]
mod tests;

pub use disk::{Change, Durable, Tombstone, Write};
pub use label::Label;
pub use message::{Envelope, Item, Note, Pulse, Reply, Request, Timer, Waking};

pub use super::app::App;
use super::app::Replica;
use super::config::Config as RaftConfig;
use super::entry_id::EntryId;
use super::machine::Reply as RaftReply;
use super::membership::ReplicaId;
use super::node::{Node, NodeTurn};
use super::{Durable as RaftDurable, Membership};
use alarm::Alarms;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use outbox::Outbox;
use quiet::Peers;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::mix;
use shardlab_base::machine::{Effect, RequestId, Turn};
use shardlab_base::{NodeId, Rng, Span, Time};

/// Cluster-wide id of a Raft group.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct GroupId(pub u32);

#[derive(Clone, Debug)]
pub struct Config {
    /// Initial groups and their members.
    pub groups: Vec<(GroupId, Rc<Membership>)>,
    /// Shared by all groups; its `members` is ignored.
    pub raft: RaftConfig,
    /// Seeds the groups' RNGs; specific to the run and the host.
    pub chance: u64,
    /// How long to batch writes and messages; zero flushes after every step.
    pub linger: Span,
    /// Idle heartbeats before a group quiesces; zero disables quiescence.
    pub quiet_after: u32,
    /// Log size that triggers compaction.
    pub log_bytes: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            groups: Vec::new(),
            raft: RaftConfig::default(),
            chance: 0,
            linger: Span::ZERO,
            quiet_after: 8,
            log_bytes: 1 << 20,
        }
    }
}

/// One group's replica on this machine.
// Laid out like `Node`: what a heartbeat needs comes first.
#[derive(Clone, Debug)]
#[repr(C)]
pub struct Member<A: App> {
    quiet: bool,
    /// Distinguishes this replica from earlier ones of the same group on this host.
    birth: u32,
    /// Consecutive idle heartbeats. `last` is the end of the log at the latest one.
    idle: u32,
    last: EntryId,
    replica: Replica<A>,
    rng: Rng,
}

impl<A: App> Member<A> {
    #[must_use]
    pub fn node(&self) -> &Node<A> {
        self.replica.node()
    }

    #[must_use]
    pub fn state(&self) -> &A::State {
        self.replica.state()
    }

    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.quiet
    }
}

/// Runs the replicas of many Raft groups.
#[derive(Clone, Debug)]
pub struct Host<A: App> {
    config: Rc<Config>,
    /// Changes on every restart.
    life: u64,
    members: BTreeMap<GroupId, Box<Member<A>>>,
    tombstones: BTreeMap<GroupId, Tombstone>,
    /// The disk was erased, so an absent group may have existed before.
    emptied: bool,
    births: u32,
    alarms: Alarms,
    peers: Peers,
    outbox: Outbox<A>,
    /// Outputs of the commands applied in this step, in order.
    applied: VecDeque<(GroupId, EntryId, A::Output)>,
    /// Groups with the same initial members share one config, for cache locality.
    setups: Vec<Rc<RaftConfig>>,
}

const SETUPS_MAX: usize = 64;

type HostTurn<'a, A> = Turn<'a, Host<A>>;

impl<A: App> Host<A> {
    fn start(config: &Rc<Config>, durable: &Durable<A>, turn: &mut HostTurn<'_, A>) -> Self {
        let life = Rng::derive(config.chance, turn.now.0).bits();
        let mut host = Self {
            config: config.clone(),
            life,
            members: BTreeMap::new(),
            tombstones: durable.tombstones.clone(),
            emptied: durable.emptied,
            births: 0,
            alarms: Alarms::new(config.raft.heartbeat),
            peers: Peers::default(),
            outbox: Outbox::default(),
            applied: VecDeque::new(),
            setups: Vec::new(),
        };
        host.alarms.begin(turn.now);
        for (group, members) in &config.groups {
            if !durable.groups.contains_key(group) && !durable.tombstones.contains_key(group) {
                host.begin(*group, members.clone(), &durable.fresh(), turn);
            }
        }
        for (group, kept) in durable.groups.iter() {
            let founders = config.groups.iter().find(|(founded, _)| founded == group);
            let members = kept.members.as_ref().or(founders.map(|(_, members)| members));
            // A group without members is the remnant of a creation interrupted by a crash.
            if let Some(members) = members {
                host.begin(*group, members.clone(), &kept.disk, turn);
            }
        }
        host.end(turn);
        host
    }

    fn begin(
        &mut self,
        group: GroupId,
        members: Rc<Membership>,
        disk: &RaftDurable<A>,
        turn: &mut HostTurn<'_, A>,
    ) {
        let config = self.setup(members);
        let mut rng = Rng::derive(mix(self.config.chance ^ u64::from(group.0)), turn.now.0);
        self.births += 1;
        let node = {
            let (id, now, place) = (turn.id, turn.now, (group, self.births));
            let mut take = collector(place, &mut self.outbox, &mut self.alarms, turn);
            Node::start(&config, disk, &mut Turn::passing(id, now, &mut rng, &mut take))
        };
        let member = Member {
            replica: Replica::new(node, A::fresh(), A::Rules::default()),
            rng,
            birth: self.births,
            quiet: false,
            idle: 0,
            last: EntryId::default(),
        };
        self.members.insert(group, Box::new(member));
        self.run(group, turn, |_, _| {});
    }

    fn setup(&mut self, members: Rc<Membership>) -> Rc<RaftConfig> {
        if let Some(known) = self.setups.iter().find(|it| it.members == members) {
            return known.clone();
        }
        let setup = Rc::new(RaftConfig { members, ..self.config.raft.clone() });
        if self.setups.len() < SETUPS_MAX {
            self.setups.push(setup.clone());
        }
        setup
    }

    #[must_use]
    pub fn member(&self, group: GroupId) -> Option<&Member<A>> {
        self.members.get(&group).map(|member| &**member)
    }

    #[must_use]
    pub fn has_destroyed(&self, group: GroupId) -> bool {
        self.tombstones.contains_key(&group)
    }

    pub fn members(&self) -> impl Iterator<Item = (GroupId, &Member<A>)> {
        self.members.iter().map(|(group, member)| (*group, &**member))
    }

    /// Pops the output of the next command applied in the last step.
    pub fn take_applied(&mut self) -> Option<(GroupId, EntryId, A::Output)> {
        self.applied.pop_front()
    }

    /// Runs `action` on a group's node, applies committed entries and collects the effects. Returns
    /// `None` for an unknown group.
    fn run<T>(
        &mut self,
        group: GroupId,
        turn: &mut HostTurn<'_, A>,
        act: impl FnOnce(&mut Node<A>, &mut NodeTurn<'_, A>) -> T,
    ) -> Option<T> {
        let Member { replica, rng, birth, .. } = &mut **self.members.get_mut(&group)?;
        let result = {
            let (id, now) = (turn.id, turn.now);
            let mut take = collector((group, *birth), &mut self.outbox, &mut self.alarms, turn);
            let inner = &mut Turn::passing(id, now, rng, &mut take);
            // Batch the action's writes with any compaction that follows.
            replica.node_mut().hold();
            let result = act(replica.node_mut(), inner);
            if replica.node().has_committed() {
                apply(group, replica, &mut self.applied);
            }
            replica.compact_beyond(self.config.log_bytes, inner);
            replica.node_mut().release(inner);
            result
        };
        while let Some((asked, index)) = replica.node_mut().next_read() {
            let reply = Reply::Group(index.map_or_else(RaftReply::Refused, RaftReply::ReadAt));
            self.outbox.reply(RequestId(asked as u32), reply);
        }
        Some(result)
    }

    #[cold]
    fn create(
        &mut self,
        group: GroupId,
        voters: Vec<NodeId>,
        returns: bool,
        turn: &mut HostTurn<'_, A>,
    ) -> Reply {
        if self.members.contains_key(&group) {
            return Reply::Exists;
        }
        let members = Rc::new(Membership::of(voters));
        let mut rng = Rng::derive(mix(self.life ^ u64::from(group.0)), turn.now.0);
        // A previous replica may have voted or acknowledged entries, so its id cannot be reused.
        let replica = match self.tombstones.remove(&group) {
            Some(tombstone) => super::readmit::another(tombstone.replica, &mut rng),
            None if returns => super::readmit::another(ReplicaId::FIRST, &mut rng),
            None => ReplicaId::FIRST,
        };
        let disk = RaftDurable { replica: Some(replica), ..RaftDurable::default() };
        self.outbox.write(group, Change::Create(members.clone(), replica));
        self.begin(group, members, &disk, turn);
        Reply::Noted
    }

    /// Returns false for an unknown group.
    #[cold]
    fn destroy(&mut self, group: GroupId, turn: &mut HostTurn<'_, A>) -> bool {
        self.forget_quiet(group);
        let Some(member) = self.members.remove(&group) else { return false };
        let tombstone = Tombstone { replica: member.node().replica() };
        self.alarms.forget(group);
        self.outbox.forget(group);
        self.tombstones.insert(group, tombstone);
        self.outbox.write(group, Change::Destroy(tombstone));
        turn.note(Note::Destroyed(group, tombstone.replica));
        true
    }

    /// Arms the host timer and flushes the outbox, unless it lingers.
    fn end(&mut self, turn: &mut HostTurn<'_, A>) {
        self.add_pulses();
        let earliest = self.earliest();
        // Arm first: effects emitted after a write wait for it to be durable.
        self.alarms.set(earliest, turn);
        if !self.outbox.holds_back(self.config.linger, turn) {
            self.outbox.release(self.life, turn);
        }
    }

    fn earliest(&mut self) -> Option<Time> {
        let members = &self.members;
        // Leader contact postpones an election without re-arming its timer.
        let stands = |group| members.get(&group).and_then(|member| member.node().stands_at());
        let alarm = self.alarms.first(stands);
        Time::earlier(alarm, self.peers.due(self.config.raft.election.0))
    }
}

/// Applies committed entries. Not inlined, because most steps are heartbeats with nothing to apply.
#[inline(never)]
fn apply<A: App>(
    group: GroupId,
    replica: &mut Replica<A>,
    applied: &mut VecDeque<(GroupId, EntryId, A::Output)>,
) {
    replica.restore();
    while let Some((mark, output)) = replica.apply() {
        if let Some(output) = output {
            applied.push_back((group, mark, output));
        }
    }
}

/// Routes a node's effects to the outbox and the timer queue. Messages that follow a write wait for
/// the batched write.
fn collector<A: App>(
    (group, birth): (GroupId, u32),
    outbox: &mut Outbox<A>,
    alarms: &mut Alarms,
    turn: &mut HostTurn<'_, A>,
) -> impl FnMut(Effect<Node<A>>) {
    let mut behind = false;
    move |effect| match effect {
        Effect::Send { to, message } => {
            outbox.send(to, group, Item::Raft(message), behind);
        }
        Effect::Save(write) => {
            outbox.write(group, Change::Raft(write));
            behind = true;
        }
        Effect::Fence => {
            outbox.fence = true;
            behind = true;
        }
        Effect::Arm { timer: super::Timer::Stored(number), .. } => {
            outbox.stored(group, birth, number);
        }
        Effect::Arm { timer, after } => alarms.arm(group, timer, after),
        Effect::Disarm(timer) => alarms.disarm(group, timer),
        Effect::Note(note) if behind => outbox.note(Note::Raft(group, note)),
        Effect::Note(note) => turn.note(Note::Raft(group, note)),
        // Nodes emit neither: the owner polls for results, and the disk is read only at startup.
        Effect::Reply { .. } | Effect::Fetch { .. } => {}
        Effect::Halt => outbox.halts = true,
    }
}
