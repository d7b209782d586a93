//! Swarm testing: a Raft cluster whose settings and fault schedule are derived from a seed.
//!
//! Probabilities are in parts per million. A replica ID identifies a node together with its disk: a
//! node that loses its disk takes a new one, and no longer counts as the voter that it was.
//! `world` is the simulator, and `world.next_event_seq()` is the number of its events so far.

mod faults;

use std::collections::BTreeMap;
use std::rc::Rc;

use shardlab_base::machine::RequestId;
use shardlab_base::{DelayDistribution, Duration, NodeId, Rng, Time};
use shardlab_raft::bug::Bugs;
use shardlab_raft::invariants::{RaftChecker, RaftCoverage};
use shardlab_raft::machine::{Reply, Request};
use shardlab_raft::{Body, Config, Index, Membership, Message, Role};
use shardlab_sim::{DiskProfile, Event, Fault, LinkProfile, PowerState, SimEventKind, World};

use super::replica::{Checksum, Replica, TestCommand, TestPayload};

pub(crate) const LIVENESS_TIMEOUT: Duration = Duration::seconds(5);

/// More events indicate a message storm; a normal run has a few thousand.
const MAX_EVENTS: u32 = 300_000;

/// The violations of a run, and counts of the situations that it exercised.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) violations: Vec<String>,
    pub(crate) coverage: RaftCoverage,
    pub(crate) reads: u32,
    pub(crate) follower_reads: u32,
    pub(crate) torn_writes: u32,
    pub(crate) full_disks: u32,
    pub(crate) wiped_disks: u32,
    pub(crate) corrupted_disks: u32,
    /// More disks were lost than Raft tolerates.
    pub(crate) quorum_lost: bool,
    pub(crate) isolated_leaders: u32,
    /// Faults injected while a snapshot was being transferred.
    pub(crate) interrupted_snapshots: u32,
    /// Snapshot chunks that were duplicated and delayed.
    pub(crate) delayed_chunks: u32,
    /// Nodes that were crashed again while they recovered from a corrupted disk.
    pub(crate) recovery_crash_faults: u32,
    /// Nodes crashed by `check_minority_outage`.
    pub(crate) minority_outage_nodes: u32,
    pub(crate) event_count: u32,
    pub(crate) trace_hash: u64,
}

/// One simulated group under random faults, with the checks that watch it.
pub(crate) struct SwarmRun {
    world: World<Replica>,
    rng: Rng,
    checker: RaftChecker,
    /// Simulator events that `process_events` has not checked yet.
    events: Vec<Event<Replica>>,
    /// The first node to reach each applied index and its state's checksum, which all must match.
    checksums: BTreeMap<Index, (NodeId, Checksum)>,
    /// The highest index committed by any node.
    committed: Index,
    /// Pending reads and the commit index when each was issued.
    pending_reads: BTreeMap<RequestId, Index>,
    /// A node whose disk reports syncs before they are durable, and which therefore must not crash.
    lying_disk: Option<NodeId>,
    leases_enabled: bool,
    /// Faults may destroy more disks than Raft tolerates.
    unlimited_disk_loss: bool,
    full_disks: Vec<NodeId>,
    max_request_gap_ms: u64,
    message_storm_reported: bool,
    outcome: Outcome,
}

impl SwarmRun {
    pub(crate) fn new(seed: u64, bugs: Bugs) -> Self {
        let mut rng = Rng::derive(seed, /* stream */ 77);
        let voters = [3, 5, 7][rng.below(3) as usize];
        // Spare nodes start outside the membership and may be added later.
        let spares = rng.below(3) as u32;
        let check_quorum = rng.bernoulli(700_000);
        let leases_enabled = check_quorum && rng.bernoulli(500_000);
        let mut config = Config {
            initial_members: Rc::new(Membership::from_voters((0..voters).map(NodeId))),
            pre_vote: rng.bernoulli(700_000),
            check_quorum,
            lease: leases_enabled.then_some(Duration::millis(120)),
            piggybacks_commits: seed % 2 == 0,
            max_inflight_appends: rng.between(1, 8) as u32,
            max_inflight_bytes: rng.between(100, 2_000),
            max_append_bytes: rng.between(20, 400),
            snapshot_chunk_bytes: if rng.bernoulli(500_000) { 100 } else { rng.between(50, 2_000) },
            retained_entries: rng.below(20),
            bugs,
            ..Config::default()
        };
        if rng.bernoulli(200_000) {
            config.max_uncommitted_bytes = 100;
        }
        assert_eq!(config.validate(), Ok(()));
        let voter_config = Rc::new(config);
        let spare_config =
            Rc::new(Config { initial_members: Rc::default(), ..(*voter_config).clone() });
        let mut world = World::new(seed, LinkProfile::default());
        let mut events = Vec::new();
        for node in 0..voters + spares {
            let config = if node < voters { &voter_config } else { &spare_config };
            world.add_node(u64::from(node), config.clone(), DiskProfile::default());
        }
        for node in 0..voters + spares {
            world.start(NodeId(node), &mut events);
        }
        let lying_disk =
            rng.bernoulli(150_000).then(|| NodeId(rng.below(u64::from(voters)) as u32));
        if let Some(lying_disk) = lying_disk {
            let durability_lag = Some(Duration::millis(50));
            world.set_disk(
                lying_disk,
                DiskProfile { durability_lag, ..DiskProfile::default() },
                &mut events,
            );
        }
        let unlimited_disk_loss = rng.bernoulli(150_000);
        let max_request_gap_ms = if rng.bernoulli(300_000) { 15 } else { 120 };
        if rng.bernoulli(200_000) {
            // One disk is slow from the first election on.
            let slow = NodeId(rng.below(u64::from(voters)) as u32);
            let sync_latency =
                DelayDistribution::Constant(Duration::millis(rng.between(50, 2_000)));
            let durability_lag = world.disk(slow).durability_lag;
            world.set_disk(
                slow,
                DiskProfile { sync_latency, durability_lag, ..DiskProfile::default() },
                &mut events,
            );
        }
        Self {
            world,
            rng,
            checker: RaftChecker::new(),
            events,
            checksums: BTreeMap::new(),
            committed: Index(0),
            pending_reads: BTreeMap::new(),
            lying_disk,
            leases_enabled,
            unlimited_disk_loss,
            full_disks: Vec::new(),
            max_request_gap_ms,
            message_storm_reported: false,
            outcome: Outcome::default(),
        }
    }

    fn node_count(&self) -> u32 {
        self.world.len() as u32
    }

    fn random_node(&mut self) -> NodeId {
        NodeId(self.rng.below(u64::from(self.node_count())) as u32)
    }

    fn random_nodes(&mut self) -> Vec<NodeId> {
        (0..self.node_count()).map(NodeId).filter(|_| self.rng.bernoulli(400_000)).collect()
    }

    /// Memory and disk must agree on the log's bounds, the term and the replica ID when no write is
    /// in flight or held back, except on `lying_disk`.
    fn check_disk(&mut self, node: NodeId) {
        if self.lying_disk == Some(node) || self.world.non_durable_writes(node) > 0 {
            return;
        }
        let (Some(replica), Some(disk)) = (self.world.machine(node), self.world.durable(node))
        else {
            return;
        };
        let (memory, raft) = (replica.node.log(), &replica.node);
        if raft.has_write_barrier() {
            // The node is persisting its ID or recovered state, and holds back all other writes.
            return;
        }
        if (memory.base(), memory.last()) != (disk.log.base(), disk.log.last())
            || disk.hard_state.term != raft.term()
            || disk.replica != Some(raft.replica_id())
        {
            let (in_memory, on_disk) = (memory.last(), disk.log.last());
            self.outcome.violations.push(format!(
                "{node}: the log ends at {in_memory} in memory, but at {on_disk} on disk"
            ));
        }
    }

    /// A message's term must be durable before it is sent, except on `lying_disk`. Pre-votes are
    /// exempt, because they only propose a future term.
    fn check_term(&mut self, node: NodeId, message: &Message<TestPayload>) {
        let needs_durable_term = !matches!(
            message.body,
            Body::RequestVote { pre_vote: true, .. } | Body::Vote { pre_vote: true, .. }
        );
        let Some(disk) = self.world.durable(node) else { return };
        // A durable log entry also records its term.
        let on_disk = disk.hard_state.term.max(disk.log.last().term);
        if needs_durable_term && self.lying_disk != Some(node) && on_disk < message.term {
            let (sent_term, kind) = (message.term.0, message.kind());
            let report = format!(
                "{node} sent {kind} in term {sent_term}, but its durable term is {}",
                on_disk.0
            );
            self.outcome.violations.push(report);
        }
    }

    fn process_events(&mut self) {
        for event in std::mem::take(&mut self.events) {
            match &event.kind {
                SimEventKind::Traced(raft_event) => {
                    self.checker.observe(event.at, event.seq, event.node, raft_event);
                    if let shardlab_raft::RaftEvent::Committed { upto, .. } = raft_event {
                        self.committed = self.committed.max(*upto);
                    }
                }
                SimEventKind::Fault(Fault::Started) => self.checker.on_started(event.node),
                SimEventKind::Fault(Fault::WritesTorn { .. }) => self.outcome.torn_writes += 1,
                SimEventKind::Fault(Fault::Wiped) => {
                    self.outcome.wiped_disks += 1;
                    self.checker.on_wiped(event.node);
                }
                SimEventKind::Fault(Fault::Corrupted) => self.outcome.corrupted_disks += 1,
                SimEventKind::Replied { id, reply } => self.check_read(*id, reply, event.node),
                SimEventKind::WriteCompleted { .. } => self.check_disk(event.node),
                SimEventKind::Sent { message, .. } => self.check_term(event.node, message),
                _ => {}
            }
            if let Some(replica) = self.world.machine(event.node) {
                let actual = (event.node, replica.checksum);
                let expected =
                    *self.checksums.entry(replica.node.applied_index()).or_insert(actual);
                let (_, expected_checksum) = expected;
                if expected_checksum != replica.checksum {
                    let index = replica.node.applied_index().0;
                    self.outcome
                        .violations
                        .push(format!("states differ at {index}: {actual:?} {expected:?}"));
                }
            }
        }
    }

    fn check_read(&mut self, id: RequestId, reply: &Reply, node: NodeId) {
        let (Some(min_read_index), Reply::ReadAt(index)) = (self.pending_reads.remove(&id), reply)
        else {
            return;
        };
        self.outcome.reads += 1;
        let is_leader =
            self.world.machine(node).is_some_and(|replica| replica.node.role() == Role::Leader);
        self.outcome.follower_reads += u32::from(!is_leader);
        if *index < min_read_index {
            let report = format!(
                "stale read on {node}: read index {}, but index {} was already committed",
                index.0, min_read_index.0
            );
            self.outcome.violations.push(report);
        }
    }

    fn run_for(&mut self, duration: Duration) {
        let until = self.world.now() + duration;
        while self.world.next_due().is_some_and(|due| due <= until) {
            if self.world.next_event_seq() > MAX_EVENTS {
                self.report_storm();
                return;
            }
            self.world.step(&mut self.events);
            self.process_events();
        }
        self.world.advance_to(until);
    }

    fn report_storm(&mut self) {
        if !std::mem::replace(&mut self.message_storm_reported, true) {
            let in_flight: Vec<String> =
                self.world.in_flight().take(5).map(|message| format!("{message:?}")).collect();
            self.outcome.violations.push(format!("message storm: {in_flight:#?}"));
        }
    }

    fn leaders(&self) -> Vec<NodeId> {
        let is_leader = |node: &NodeId| {
            self.world.machine(*node).is_some_and(|replica| replica.node.role() == Role::Leader)
        };
        (0..self.node_count()).map(NodeId).filter(is_leader).collect()
    }

    fn submit(&mut self, node: NodeId, command: TestCommand) {
        let is_read = matches!(command, TestCommand::Raft(Request::Read { .. }));
        if self.world.power(node) == PowerState::Down {
            return;
        }
        // Capture the commit index first: the reply may be immediate.
        self.process_events();
        let min_read_index = self.committed;
        let mut events = Vec::new();
        let id = self.world.request(node, command, &mut events);
        if is_read {
            self.pending_reads.insert(id, min_read_index);
        }
        self.events.append(&mut events);
        self.process_events();
    }

    fn propose_commands(&mut self) {
        for leader in self.leaders() {
            let count = self.rng.between(1, 5);
            let commands = (0..count).map(|_| self.rng.next_u64() as u32).collect();
            self.submit(leader, TestCommand::Raft(Request::Propose(commands)));
        }
    }

    pub(crate) fn run_with_faults(mut self, fault_count: u32) -> Outcome {
        self.process_events();
        self.run_for(Duration::millis(400));
        for _ in 0..fault_count {
            self.inject_random_fault();
            for _ in 0..self.rng.below(5) {
                self.propose_commands();
                if self.rng.bernoulli(600_000) {
                    let (node, lease) = (self.random_node(), self.rng.bernoulli(500_000));
                    self.submit(node, TestCommand::Raft(Request::Read { lease }));
                }
                let gap_ms = self.rng.between(1, self.max_request_gap_ms);
                self.run_for(Duration::millis(gap_ms));
            }
        }
        self.heal_all();
        self.outcome.quorum_lost = self.lacks_quorum(&[]);
        if !self.outcome.quorum_lost
            && self.is_membership_committed()
            && self.rng.bernoulli(500_000)
        {
            self.check_minority_outage();
        }
        if !self.outcome.quorum_lost {
            self.check_progress(&[]);
        }
        if !self.outcome.quorum_lost && self.outcome.violations.is_empty() {
            self.check_catch_up();
        }
        for violation in self.checker.violations() {
            self.outcome
                .violations
                .push(format!("{}: {violation:?}", violation.invariant.description()));
        }
        self.outcome.coverage = self.checker.coverage();
        self.outcome.event_count = self.world.next_event_seq();
        self.outcome.trace_hash = self.world.trace_hash();
        self.outcome
    }

    /// Whether a fault may destroy this node's disk. The margin of one keeps a quorum even if a
    /// membership change adds a voter that is unavailable. Runs with a `lying_disk` destroy none.
    fn may_lose_disk(&self, node: NodeId) -> bool {
        self.lying_disk.is_none()
            && (self.unlimited_disk_loss || !self.lacks_quorum_with_margin(&[node], 1))
    }

    /// Whether lost disks and the `down` nodes leave no quorum. Safety must then still hold, but
    /// liveness need not.
    fn lacks_quorum(&self, down: &[NodeId]) -> bool {
        self.lacks_quorum_with_margin(down, 0)
    }

    /// Whether, in any running node's membership, the available voters with intact disks are no
    /// majority. `margin` adds that many imaginary unavailable voters. During joint consensus, the
    /// old (`outgoing`) voters need a majority too.
    fn lacks_quorum_with_margin(&self, unavailable: &[NodeId], margin: usize) -> bool {
        let is_intact = |node: NodeId, replica_id| {
            !unavailable.contains(&node)
                && self.world.durable(node).is_some_and(|disk| {
                    let recovered = disk.recover();
                    !recovered.data_lost && recovered.durable.replica == Some(replica_id)
                })
        };
        let nodes = (0..self.node_count()).map(NodeId);
        nodes.filter_map(|node| self.world.machine(node)).any(|replica| {
            let members = replica.node.members();
            [&members.voters, &members.outgoing].into_iter().any(|voters| {
                let intact = voters
                    .iter()
                    .filter(|node| is_intact(**node, members.replica_of(**node)))
                    .count();
                2 * intact <= voters.len() + margin && !voters.is_empty()
            })
        })
    }

    /// Whether every node's membership is committed. Otherwise, nodes may disagree on who votes,
    /// and a minority outage can legitimately block elections. A candidate may need votes from
    /// nodes that are down. Or it may need the vote of a node with a newer log, which refuses, but
    /// which is a learner in its own membership and so never campaigns itself.
    fn is_membership_committed(&self) -> bool {
        let nodes = (0..self.node_count()).filter_map(|node| self.world.machine(NodeId(node)));
        nodes.into_iter().all(|replica| replica.node.membership_index() <= self.committed)
    }

    /// Crashes as many nodes as Raft tolerates and checks progress.
    fn check_minority_outage(&mut self) {
        let mut down: Vec<NodeId> = Vec::new();
        let start = self.rng.below(u64::from(self.node_count())) as u32;
        for node in (0..self.node_count()).map(|node| NodeId((node + start) % self.node_count())) {
            down.push(node);
            if self.lying_disk == Some(node) || self.lacks_quorum(&down) {
                down.pop();
            }
        }
        for node in &down {
            self.world.crash(*node, &mut self.events);
        }
        self.process_events();
        self.outcome.minority_outage_nodes += down.len() as u32;
        self.check_progress(&down);
        for node in &down {
            self.world.start(*node, &mut self.events);
        }
        self.process_events();
    }

    /// A healed cluster must commit within `LIVENESS_TIMEOUT`, unless it has lost its quorum.
    fn check_progress(&mut self, down: &[NodeId]) {
        let initial_commit = self.committed;
        let until = self.world.now() + LIVENESS_TIMEOUT;
        let mut committed_at = Time::NEVER;
        while self.world.now() < until && self.world.next_event_seq() <= MAX_EVENTS {
            self.propose_commands();
            self.run_for(Duration::millis(50));
            // Require more than a new leader's no-op, so that commands commit too.
            if self.committed.0 > initial_commit.0 + 2 {
                committed_at = self.world.now();
                break;
            }
        }
        if committed_at == Time::NEVER && self.lacks_quorum(down) {
            // A late membership change made the quorum depend on a lost disk.
            self.outcome.quorum_lost = true;
        } else if committed_at == Time::NEVER {
            let (down_count, node_summaries) = (down.len(), self.node_summaries());
            let report = format!(
                "no progress after the last fault with {down_count} nodes down: {node_summaries:#?}"
            );
            self.outcome.violations.push(report);
        }
    }

    /// Every member must apply the committed log within `LIVENESS_TIMEOUT`, unless quorum is lost.
    fn check_catch_up(&mut self) {
        let committed = self.committed;
        let until = self.world.now() + LIVENESS_TIMEOUT;
        while self.world.now() < until && self.world.next_event_seq() <= MAX_EVENTS {
            self.run_for(Duration::millis(50));
            let leader = self.leaders().pop().and_then(|leader| self.world.machine(leader));
            let is_lagging = |node: NodeId| {
                self.world
                    .machine(node)
                    .is_none_or(|replica| replica.node.applied_index() < committed)
            };
            if leader.is_some_and(|replica| !replica.node.members().all_nodes().any(is_lagging)) {
                return;
            }
        }
        if self.lacks_quorum(&[]) {
            self.outcome.quorum_lost = true;
        } else {
            let node_summaries = self.node_summaries();
            self.outcome.violations.push(format!(
                "a member has not applied index {}: {node_summaries:#?}",
                committed.0
            ));
        }
    }

    fn node_summaries(&self) -> Vec<String> {
        let nodes = (0..self.node_count()).filter_map(|node| self.world.machine(NodeId(node)));
        let describe = |replica: &Replica| {
            let node = &replica.node;
            let (last, incoming) = (node.log().last(), node.incoming_snapshot());
            format!(
                "{:?} {:?} {} last {last} commit {} {:?} {incoming:?}",
                node.replica_id(),
                node.role(),
                node.term().0,
                node.commit_index().0,
                node.members()
            )
        };
        nodes.map(describe).collect()
    }
}
