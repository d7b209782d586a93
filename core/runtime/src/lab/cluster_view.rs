//! Typed, read-only access to a cluster, for monitors and view models.

use super::metrics::ClusterMetrics;
use super::{ClusterSpec, Lab, Message, Process};
use core::marker::PhantomData;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{DiskProfile, World};

/// The current state of the nodes of one cluster of lab `L`.
#[derive(Debug)]
pub struct ClusterView<'w, P> {
    world: &'w World<Process>,
    nodes: &'w NodeTable,
    cluster_index: usize,
    lab: PhantomData<P>,
}

impl<P> Clone for ClusterView<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P> Copy for ClusterView<'_, P> {}

impl<'w, P: Lab> ClusterView<'w, P> {
    #[must_use]
    pub fn new(world: &'w World<Process>, nodes: &'w NodeTable, cluster_index: usize) -> Self {
        Self { world, nodes, cluster_index, lab: PhantomData }
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.world.now()
    }

    #[must_use]
    pub fn cluster_index(&self) -> usize {
        self.cluster_index
    }

    #[must_use]
    pub fn name(&self) -> &'w str {
        self.nodes.cluster_name(self.cluster_index)
    }

    pub fn in_flight(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = &'w Message> {
        let flights = self.world.in_flight();
        let on_link = flights.filter(move |(flight, _)| (flight.from, flight.to) == (from, to));
        on_link.map(|(_, message)| message)
    }

    /// All nodes of the run.
    #[must_use]
    pub fn node_table(&self) -> &'w NodeTable {
        self.nodes
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<'w, P> {
        let cluster_index = self.cluster_index;
        let members =
            (0..).zip(self.nodes.all()).filter(move |(_, entry)| entry.cluster == cluster_index);
        members.map(|(number, _)| NodeId(number))
    }

    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.get(node).is_some_and(|entry| entry.cluster == self.cluster_index)
    }

    /// Returns `None` if the node is down.
    #[must_use]
    pub fn machine(&self, node: NodeId) -> Option<&'w P> {
        self.world.machine(node)?.get::<P>()
    }

    #[must_use]
    pub fn config(&self, node: NodeId) -> Option<&'w P::Config> {
        self.world.config(node)?.get::<P>()
    }

    #[must_use]
    pub fn durable(&self, node: NodeId) -> Option<&'w P::Durable> {
        self.world.durable(node)?.get::<P>()
    }

    /// The state that a disk with a lying fsync has acknowledged; `None` if all of it is durable.
    #[must_use]
    pub fn acknowledged_durable(&self, node: NodeId) -> Option<P::Durable> {
        self.world.acknowledged_state(node)?.get::<P>().cloned()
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

    /// Whether the link is partitioned in either direction.
    #[must_use]
    pub fn are_partitioned(&self, one: NodeId, other: NodeId) -> bool {
        let network = self.world.network();
        network.is_partitioned(one, other) || network.is_partitioned(other, one)
    }

    #[must_use]
    pub fn has_partitions(&self) -> bool {
        !self.world.network().partitions().is_empty()
    }

    #[must_use]
    pub fn disk(&self, node: NodeId) -> DiskProfile {
        self.world.disk(node)
    }
}

impl<P> Clone for LabView<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P> Copy for LabView<'_, P> {}

/// A cluster's nodes with its configuration and metrics.
#[derive(Debug)]
pub struct LabView<'w, P> {
    pub cluster: ClusterView<'w, P>,
    pub spec: &'w ClusterSpec,
    pub metrics: &'w ClusterMetrics,
}

impl<'w, P: Lab> LabView<'w, P> {
    #[must_use]
    pub fn lab_metrics(&self) -> Option<&'w P::Metrics> {
        self.metrics.lab.get::<P>()
    }
}
