//! Typed, read-only access to a cluster, for invariant monitors and view models.
//!
//! The simulator's `World` stores the nodes of all labs with their types erased. A [`ClusterView`]
//! narrows it to one cluster, and recovers the types of that cluster's lab. Unlike a node, its user
//! sees everything: each node's memory, disk and clock, and the state of the network. The terms are
//! defined in the crate root.

use super::metrics::ClusterMetrics;
use super::{ClusterSpec, Lab, Lookahead, Message, Process};
use core::marker::PhantomData;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{DiskProfile, PowerState, World};

/// The loss rate of a link that delivers nothing.
const TOTAL_LOSS_PPM: u32 = 1_000_000;

/// The current state of the nodes of one cluster of lab `L`.
#[derive(Debug)]
pub struct ClusterView<'w, L> {
    world: &'w World<Process>,
    nodes: &'w NodeTable,
    cluster_index: usize,
    lab: PhantomData<L>,
}

// Deriving `Clone` and `Copy` would require them of `L` too.
impl<L> Clone for ClusterView<'_, L> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L> Copy for ClusterView<'_, L> {}

impl<'w, L: Lab> ClusterView<'w, L> {
    #[must_use]
    pub fn new(world: &'w World<Process>, nodes: &'w NodeTable, cluster_index: usize) -> Self {
        Self { world, nodes, cluster_index, lab: PhantomData }
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.world.now()
    }

    /// Copies the simulation, so that a checker can let it run on.
    #[must_use]
    pub fn look_ahead(&self) -> Lookahead<'w, L> {
        Lookahead::new(self.world.clone(), self.nodes, self.cluster_index)
    }

    /// See [`World::next_request_id`].
    #[must_use]
    pub fn next_request_id(&self) -> shardlab_base::machine::RequestId {
        self.world.next_request_id()
    }

    #[must_use]
    pub fn cluster_index(&self) -> usize {
        self.cluster_index
    }

    #[must_use]
    pub fn name(&self) -> &'w str {
        self.nodes.cluster_name(self.cluster_index)
    }

    /// The messages that are on their way from `from` to `to`.
    pub fn in_flight(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = &'w Message> {
        let flights = self.world.in_flight();
        let on_link = flights.filter(move |flight| (flight.from, flight.to) == (from, to));
        on_link.map(|flight| flight.message)
    }

    /// The messages that are on their way to `to`, from any sender.
    pub fn in_flight_to(&self, to: NodeId) -> impl Iterator<Item = &'w Message> + use<'w, L> {
        let world = self.world;
        world.in_flight().filter(move |flight| flight.to == to).map(|flight| flight.message)
    }

    /// All nodes of the run.
    #[must_use]
    pub fn node_table(&self) -> &'w NodeTable {
        self.nodes
    }

    /// The nodes of this cluster, including its clients.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<'w, L> {
        let cluster_index = self.cluster_index;
        let members =
            (0..).zip(self.nodes.all()).filter(move |(_, entry)| entry.cluster == cluster_index);
        members.map(|(number, _)| NodeId(number))
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.get(node).is_some_and(|entry| entry.cluster == self.cluster_index)
    }

    /// The node's running state machine, or `None` if the node is down. `Lab` is implemented by a
    /// lab's state machine type, so the machine is an `L`.
    #[must_use]
    pub fn machine(&self, node: NodeId) -> Option<&'w L> {
        self.world.machine(node)?.get::<L>()
    }

    /// Like `machine`, but also `None` while the node is paused.
    #[must_use]
    pub fn running_machine(&self, node: NodeId) -> Option<&'w L> {
        if self.world.power(node) == PowerState::Up { self.machine(node) } else { None }
    }

    #[must_use]
    pub fn config(&self, node: NodeId) -> Option<&'w L::Config> {
        self.world.config(node)?.get::<L>()
    }

    /// The contents of the node's disk that would survive a crash.
    #[must_use]
    pub fn durable(&self, node: NodeId) -> Option<&'w L::Durable> {
        self.world.durable(node)?.get::<L>()
    }

    /// The durable state plus the writes that a faulty disk acknowledged without syncing them;
    /// `None` if there are no such writes.
    #[must_use]
    pub fn acked_unsynced_state(&self, node: NodeId) -> Option<L::Durable> {
        self.world.state_with_unsynced_writes(node)?.get::<L>().cloned()
    }

    /// A node's monotonic clock.
    #[must_use]
    pub fn clock(&self, node: NodeId) -> Time {
        self.world.clock(node).monotonic(self.now())
    }

    #[must_use]
    pub fn wall_clock(&self, node: NodeId) -> Time {
        self.world.clock(node).wall(self.now())
    }

    /// By how many parts per million a node's clocks run fast; negative if they run slow.
    #[must_use]
    pub fn drift_ppm(&self, node: NodeId) -> i32 {
        self.world.clock(node).drift_ppm()
    }

    /// The link's current median latency, one way.
    #[must_use]
    pub fn latency(&self, from: NodeId, to: NodeId) -> shardlab_base::Duration {
        let profile = self.world.network().profile(from, to);
        profile.latency.median().scaled(profile.slowdown_percent)
    }

    /// Whether the link is partitioned in either direction.
    #[must_use]
    pub fn are_partitioned(&self, first: NodeId, second: NodeId) -> bool {
        let network = self.world.network();
        network.is_partitioned(first, second) || network.is_partitioned(second, first)
    }

    /// Whether two nodes cannot exchange messages, because of a partition or a link that loses all.
    #[must_use]
    pub fn are_disconnected(&self, first: NodeId, second: NodeId) -> bool {
        self.is_link_dead(first, second) || self.is_link_dead(second, first)
    }

    /// Like `are_disconnected`, but for the messages in one direction only.
    #[must_use]
    pub fn is_link_dead(&self, from: NodeId, to: NodeId) -> bool {
        let network = self.world.network();
        network.is_partitioned(from, to) || network.profile(from, to).loss_ppm >= TOTAL_LOSS_PPM
    }

    /// A cheap test that rules out `are_disconnected` for all pairs of nodes.
    #[must_use]
    pub fn is_fully_connected(&self) -> bool {
        !self.has_partitions() && !self.world.network().may_have_dead_links()
    }

    #[must_use]
    pub fn has_partitions(&self) -> bool {
        !self.world.network().partitions().is_empty()
    }

    #[must_use]
    pub fn disk(&self, node: NodeId) -> DiskProfile {
        self.world.disk(node)
    }

    /// The time that the node's latest disk write takes, or took, to be acknowledged.
    #[must_use]
    pub fn disk_write_latency(&self, node: NodeId) -> shardlab_base::Duration {
        self.world.disk_write_latency(node)
    }
}

/// A cluster's nodes with its settings and metrics.
#[derive(Debug)]
pub struct LabView<'w, L> {
    pub cluster: ClusterView<'w, L>,
    pub spec: &'w ClusterSpec,
    pub metrics: &'w ClusterMetrics,
}

impl<L> Clone for LabView<'_, L> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L> Copy for LabView<'_, L> {}

impl<'w, L: Lab> LabView<'w, L> {
    #[must_use]
    pub fn lab_metrics(&self) -> Option<&'w L::Metrics> {
        self.metrics.lab.get::<L>()
    }
}
