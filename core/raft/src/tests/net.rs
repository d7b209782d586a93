//! A test harness with manual control over every message, timer and write.

use super::TestPayload;
use crate::{
    Body, CompletedRead, Config, Durable, Entry, EntryData, EntryId, Index, IndexedEntry,
    Membership, Message, Node, RaftError, RaftEvent, ReplicaId, Role, Term, Timer, Write,
};
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect};
use shardlab_base::{Duration, NodeId, Rng, Time};

/// A Raft message whose commands are plain numbers.
pub(crate) type TestMessage = Message<TestPayload>;
type TestEvent = RaftEvent<TestPayload>;
type NodeContext<'a> = Context<'a, Node<TestPayload>>;

/// An in-flight write and the effects waiting for it. `None` is a fence, which writes nothing and
/// only waits for the earlier writes.
type PendingWrite = (Option<Write<TestPayload>>, Vec<Effect<Node<TestPayload>>>);

/// A node with its disk and its application, which a test drives by hand.
pub(crate) struct TestNode {
    /// `None` while the node is down.
    pub(crate) node: Option<Node<TestPayload>>,
    pub(crate) durable: Durable<TestPayload>,
    /// The state machine: the commands applied so far, which are plain numbers.
    pub(crate) applied: Vec<u32>,
    /// Completed reads: read id and read index.
    pub(crate) reads: Vec<(u64, Result<Index, RaftError>)>,
    config: Rc<Config>,
    rng: Rng,
    disk_stalled: bool,
    pending_writes: VecDeque<PendingWrite>,
}

/// A group of nodes whose messages are delivered only when a test says so.
pub(crate) struct TestNetwork {
    pub(crate) now: Time,
    pub(crate) nodes: Vec<TestNode>,
    /// Sender, receiver and message, in send order.
    pub(crate) in_flight: VecDeque<(u32, u32, TestMessage)>,
    /// Trace events, each with the node that emitted it.
    pub(crate) events: Vec<(u32, TestEvent)>,
    /// The positions in `events` at which some node booted.
    pub(crate) boot_event_positions: Vec<usize>,
    pub(crate) delivered_count: usize,
    /// Sender and receiver of each link that drops messages.
    blocked_links: Vec<(u32, u32)>,
}

pub(crate) fn entry_id(index: u64, term: u32) -> EntryId {
    EntryId::new(Index(index), Term(term))
}

pub(crate) fn ids(nodes: &[u32]) -> Vec<NodeId> {
    nodes.iter().copied().map(NodeId).collect()
}

impl TestNode {
    /// Unlike `resume_writes`, leaves pending writes incomplete.
    pub(crate) fn unstall_disk(&mut self) {
        self.disk_stalled = false;
    }
}

impl TestNetwork {
    pub(crate) fn new(count: u32) -> Self {
        Self::with_config(count, |_| {})
    }

    pub(crate) fn with_config(count: u32, configure: impl Fn(&mut Config)) -> Self {
        let members = Rc::new(Membership::from_voters((0..count).map(NodeId)));
        Self::from_logs(&alloc::vec![&[][..]; count as usize], |config| {
            config.initial_members = members.clone();
            configure(config);
        })
    }

    /// One voter per list of entry terms, each starting in its last entry's term.
    pub(crate) fn from_logs(logs: &[&[u32]], configure: impl Fn(&mut Config)) -> Self {
        let mut net = Self {
            now: Time(1_000_000),
            nodes: Vec::new(),
            in_flight: VecDeque::new(),
            events: Vec::new(),
            boot_event_positions: Vec::new(),
            delivered_count: 0,
            blocked_links: Vec::new(),
        };
        for (node, terms) in logs.iter().enumerate() {
            let initial_members =
                Rc::new(Membership::from_voters((0..logs.len() as u32).map(NodeId)));
            let mut config = Config { initial_members, ..Config::default() };
            configure(&mut config);
            let mut durable = Durable::default();
            let entry = |(position, term): (usize, &u32)| {
                // Logs that agree on an entry's term and position also get the same command.
                Entry::new(Term(*term), EntryData::Command(*term * 100 + position as u32))
            };
            let entries: Vec<_> = terms.iter().enumerate().map(entry).collect();
            durable.log.append(&entries.into());
            durable.hard_state.term = Term(terms.last().copied().unwrap_or(0));
            net.add(node as u64, config, durable);
        }
        for node in 0..net.nodes.len() as u32 {
            net.start(node);
        }
        net
    }

    /// Adds a node without starting it.
    pub(crate) fn add(
        &mut self,
        rng_stream: u64,
        config: Config,
        durable: Durable<TestPayload>,
    ) -> u32 {
        self.nodes.push(TestNode {
            node: None,
            durable,
            applied: Vec::new(),
            reads: Vec::new(),
            config: Rc::new(config),
            rng: Rng::derive(/* seed */ 5, rng_stream),
            disk_stalled: false,
            pending_writes: VecDeque::new(),
        });
        self.nodes.len() as u32 - 1
    }

    pub(crate) fn node(&self, node: u32) -> &Node<TestPayload> {
        self.nodes[node as usize].node.as_ref().expect("the node should be running")
    }

    pub(crate) fn node_mut(&mut self, node: u32) -> &mut Node<TestPayload> {
        self.nodes[node as usize].node.as_mut().expect("the node should be running")
    }

    pub(crate) fn role(&self, node: u32) -> Role {
        self.node(node).role()
    }

    pub(crate) fn term(&self, node: u32) -> u32 {
        self.node(node).term().0
    }

    pub(crate) fn commit_index(&self, node: u32) -> u64 {
        self.node(node).commit_index().0
    }

    pub(crate) fn last_entry(&self, node: u32) -> EntryId {
        self.node(node).log().last()
    }

    pub(crate) fn log_terms(&self, node: u32) -> Vec<u32> {
        self.node(node).log().iter_from(Index(1)).map(|indexed| indexed.entry.term.0).collect()
    }

    pub(crate) fn start(&mut self, node: u32) {
        let test_node = &mut self.nodes[node as usize];
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(node), self.now, &mut test_node.rng, &mut effects);
        test_node.node = Some(Node::start(&test_node.config, &test_node.durable, &mut ctx));
        test_node.applied = test_node
            .durable
            .snapshot
            .as_ref()
            .map_or_else(Vec::new, |snapshot| snapshot.state.clone());
        self.boot_event_positions.push(self.events.len());
        self.apply_effects(node, effects);
    }

    pub(crate) fn crash(&mut self, node: u32) {
        let test_node = &mut self.nodes[node as usize];
        test_node.node = None;
        test_node.pending_writes.clear();
    }

    pub(crate) fn restart(&mut self, node: u32) {
        self.crash(node);
        self.start(node);
    }

    pub(crate) fn stall_writes(&mut self, node: u32) {
        self.nodes[node as usize].disk_stalled = true;
    }

    /// Completes the oldest write and any fences directly after it.
    pub(crate) fn complete_write(&mut self, node: u32) {
        let Some((write, deferred_effects)) = self.nodes[node as usize].pending_writes.pop_front()
        else {
            return;
        };
        if let Some(write) = write {
            write.apply(&mut self.nodes[node as usize].durable);
        }
        self.apply_effects(node, deferred_effects);
        if self.nodes[node as usize]
            .pending_writes
            .front()
            .is_some_and(|(write, _)| write.is_none())
        {
            self.complete_write(node);
        }
    }

    /// Excludes fences.
    pub(crate) fn pending_write_count(&self, node: u32) -> usize {
        let pending_writes = &self.nodes[node as usize].pending_writes;
        pending_writes.iter().filter(|(write, _)| write.is_some()).count()
    }

    pub(crate) fn take_writes(&mut self, node: u32) -> Vec<Write<TestPayload>> {
        let pending_writes = core::mem::take(&mut self.nodes[node as usize].pending_writes);
        pending_writes.into_iter().filter_map(|(write, _)| write).collect()
    }

    pub(crate) fn resume_writes(&mut self, node: u32) {
        self.nodes[node as usize].disk_stalled = false;
        while !self.nodes[node as usize].pending_writes.is_empty() {
            self.complete_write(node);
        }
    }

    fn apply_effects(&mut self, node: u32, effects: Vec<Effect<Node<TestPayload>>>) {
        let mut stored_timer = None;
        let mut effects = effects.into_iter();
        while let Some(effect) = effects.next() {
            match effect {
                Effect::Send { to, message, .. } => {
                    if !self.blocked_links.contains(&(node, to.0)) {
                        self.in_flight.push_back((node, to.0, message));
                    }
                }
                Effect::Persist(write) if self.nodes[node as usize].disk_stalled => {
                    self.nodes[node as usize]
                        .pending_writes
                        .push_back((Some(write), effects.collect()));
                    break;
                }
                Effect::Fence if !self.nodes[node as usize].pending_writes.is_empty() => {
                    self.nodes[node as usize].pending_writes.push_back((None, effects.collect()));
                    break;
                }
                Effect::Persist(write) => write.apply(&mut self.nodes[node as usize].durable),
                // A node learns that a write is durable through this timer, so fire it right away.
                Effect::SetTimer { timer: timer @ Timer::Stored(_), .. } => {
                    stored_timer = Some(timer);
                }
                Effect::Trace(event) => self.events.push((node, event)),
                Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Notify(_) => {}
                Effect::Fence | Effect::Reply { .. } | Effect::Halt | Effect::ReadDisk { .. } => {}
            }
        }
        if let Some(timer) = stored_timer {
            self.fire_timer(node, timer);
        }
    }

    /// Runs `action` on a node, applies what it committed, collects its reads and carries out its
    /// effects.
    pub(crate) fn step<T>(
        &mut self,
        node: u32,
        action: impl FnOnce(&mut Node<TestPayload>, &mut NodeContext<'_>) -> T,
    ) -> T {
        let mut effects = Vec::new();
        let test_node = &mut self.nodes[node as usize];
        let machine = test_node.node.as_mut().expect("the node should be running");
        let mut ctx = Context::new(NodeId(node), self.now, &mut test_node.rng, &mut effects);
        let result = action(machine, &mut ctx);
        if let Some(snapshot) = machine.take_unapplied_snapshot() {
            test_node.applied.clone_from(&snapshot.state);
        }
        while let Some(IndexedEntry { entry, .. }) = machine.take_next_committed() {
            if let EntryData::Command(number) = entry.data {
                test_node.applied.push(number);
            }
        }
        while let Some(CompletedRead { read_id, result }) = machine.take_completed_read() {
            test_node.reads.push((read_id, result));
        }
        self.apply_effects(node, effects);
        result
    }

    pub(crate) fn fire_timer(&mut self, node: u32, timer: Timer) {
        self.step(node, |node, ctx| node.on_timer(timer, ctx));
    }

    /// Fires no timers.
    pub(crate) fn advance_time(&mut self, duration: Duration) {
        self.now += duration;
    }

    pub(crate) fn expire_election_timer(&mut self, node: u32) {
        self.advance_time(Duration::seconds(1));
        self.fire_timer(node, Timer::Election);
    }

    pub(crate) fn propose(&mut self, node: u32, command: u32) -> Result<EntryId, RaftError> {
        self.step(node, |node, ctx| node.propose(alloc::vec![command], ctx))
    }

    pub(crate) fn read(&mut self, node: u32, read_id: u64, use_lease: bool) {
        // Only the planted bug `ReusedReadContext` looks at this token.
        let client_token = read_id;
        self.step(node, |node, ctx| node.request_read_index(read_id, client_token, use_lease, ctx));
    }

    pub(crate) fn compact(&mut self, node: u32) {
        let state = self.nodes[node as usize].applied.clone();
        self.step(node, |node, ctx| node.compact(node.applied_index(), state, ctx));
    }

    /// Delivers a hand-made message at once, even across a partition. A `ReplicaId` is a node's
    /// incarnation; the sender is taken never to have lost its disk.
    pub(crate) fn inject(&mut self, from: u32, to: u32, term: u32, body: Body<TestPayload>) {
        let (replica, receiver) = (ReplicaId::FIRST, self.node(to).replica_id());
        let message = Message { term: Term(term), replica, to: receiver, body };
        self.step(to, |node, ctx| node.receive(NodeId(from), &message, ctx));
    }

    pub(crate) fn in_flight_between(&self, from: u32, to: u32) -> Vec<&TestMessage> {
        let matching = self
            .in_flight
            .iter()
            .filter(|(sender, receiver, _)| (*sender, *receiver) == (from, to));
        matching.map(|(_, _, message)| message).collect()
    }

    /// Removes the first in-flight message between two nodes.
    pub(crate) fn take_message(&mut self, from: u32, to: u32) -> Option<TestMessage> {
        let position = self
            .in_flight
            .iter()
            .position(|(sender, receiver, _)| (*sender, *receiver) == (from, to))?;
        self.in_flight.remove(position).map(|(_, _, message)| message)
    }

    /// Delivers the first message between two nodes, or drops it if the receiver is down.
    pub(crate) fn deliver(&mut self, from: u32, to: u32) {
        let message = self.take_message(from, to).expect("a message should be in flight");
        self.deliver_message(from, to, message);
    }

    pub(crate) fn deliver_message(&mut self, from: u32, to: u32, message: TestMessage) {
        if self.nodes.get(to as usize).is_some_and(|test_node| test_node.node.is_some()) {
            self.delivered_count += 1;
            self.step(to, move |node, ctx| node.receive(NodeId(from), &message, ctx));
        }
    }

    pub(crate) fn drop_all(&mut self) {
        self.in_flight.clear();
    }

    pub(crate) fn deliver_all(&mut self) {
        let mut deliveries_left = 10_000;
        while let Some((from, to, message)) = self.in_flight.pop_front() {
            self.deliver_message(from, to, message);
            deliveries_left -= 1;
            assert!(deliveries_left > 0, "message delivery does not terminate");
        }
    }

    pub(crate) fn partition(&mut self, left: &[u32], right: &[u32]) {
        for left_node in left {
            for right_node in right {
                self.blocked_links.extend([(*left_node, *right_node), (*right_node, *left_node)]);
            }
        }
        let blocked_links = self.blocked_links.clone();
        self.in_flight.retain(|(from, to, _)| !blocked_links.contains(&(*from, *to)));
    }

    pub(crate) fn isolate(&mut self, node: u32) {
        let others: Vec<u32> =
            (0..self.nodes.len() as u32).filter(|other| *other != node).collect();
        self.partition(&[node], &others);
    }

    pub(crate) fn heal(&mut self) {
        self.blocked_links.clear();
    }

    pub(crate) fn elect(&mut self, node: u32) {
        // The first attempt may only discover a higher term.
        for _ in 0..2 {
            if self.role(node) != Role::Leader {
                self.expire_election_timer(node);
                self.deliver_all();
            }
        }
        assert_eq!(self.role(node), Role::Leader);
    }

    /// Fires the heartbeat timer and delivers all resulting messages.
    pub(crate) fn heartbeat(&mut self, node: u32) {
        self.fire_timer(node, Timer::Heartbeat);
        self.deliver_all();
    }

    pub(crate) fn leaders(&self) -> Vec<u32> {
        let all = 0..self.nodes.len() as u32;
        let is_leader = |node: &u32| {
            let node = self.nodes[*node as usize].node.as_ref();
            node.is_some_and(|node| node.role() == Role::Leader)
        };
        all.filter(is_leader).collect()
    }
}
