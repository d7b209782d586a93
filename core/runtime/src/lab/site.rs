//! Typed, read-only access to a cluster, for monitors and view models.

use super::measures::ClusterMeasures;
use super::{ClusterSpec, Lab, Message, Process};
use core::marker::PhantomData;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{DiskProfile, World};

/// The current state of the nodes of one cluster of lab `P`.
#[derive(Debug)]
pub struct Site<'w, P> {
    world: &'w World<Process>,
    nodes: &'w NodeTable,
    party: usize,
    of: PhantomData<P>,
}

impl<P> Clone for Site<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P> Copy for Site<'_, P> {}

impl<'w, P: Lab> Site<'w, P> {
    #[must_use]
    pub fn new(world: &'w World<Process>, nodes: &'w NodeTable, party: usize) -> Self {
        Self { world, nodes, party, of: PhantomData }
    }

    #[must_use]
    pub fn now(&self) -> Time {
        self.world.now()
    }

    #[must_use]
    pub fn party(&self) -> usize {
        self.party
    }

    #[must_use]
    pub fn name(&self) -> &'w str {
        self.nodes.party(self.party)
    }

    pub fn flights(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = &'w Message> {
        let flights = self.world.flights();
        let these = flights.filter(move |(flight, _)| (flight.from, flight.to) == (from, to));
        these.map(|(_, message)| message)
    }

    /// All nodes of the run.
    #[must_use]
    pub fn table(&self) -> &'w NodeTable {
        self.nodes
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<'w, P> {
        let party = self.party;
        let own = (0..).zip(self.nodes.all()).filter(move |(_, entry)| entry.cluster == party);
        own.map(|(number, _)| NodeId(number))
    }

    #[must_use]
    pub fn has(&self, node: NodeId) -> bool {
        self.nodes.get(node).is_some_and(|entry| entry.cluster == self.party)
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
    pub fn claimed(&self, node: NodeId) -> Option<P::Durable> {
        self.world.claimed(node)?.get::<P>().cloned()
    }

    /// A node's monotonic clock.
    #[must_use]
    pub fn clock(&self, node: NodeId) -> Time {
        self.world.clock(node).monotonic(self.now())
    }

    #[must_use]
    pub fn wall(&self, node: NodeId) -> Time {
        self.world.clock(node).wall(self.now())
    }

    /// Whether the link is partitioned in either direction.
    #[must_use]
    pub fn are_parted(&self, one: NodeId, other: NodeId) -> bool {
        let network = self.world.network();
        network.is_cut(one, other) || network.is_cut(other, one)
    }

    #[must_use]
    pub fn has_cuts(&self) -> bool {
        !self.world.network().cuts().is_empty()
    }

    #[must_use]
    pub fn disk(&self, node: NodeId) -> DiskProfile {
        self.world.disk(node)
    }
}

impl<P> Clone for View<'_, P> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<P> Copy for View<'_, P> {}

/// A cluster's nodes with its configuration and metrics.
#[derive(Debug)]
pub struct View<'w, P> {
    pub site: Site<'w, P>,
    pub spec: &'w ClusterSpec,
    pub measures: &'w ClusterMeasures,
}

impl<'w, P: Lab> View<'w, P> {
    #[must_use]
    pub fn counts(&self) -> Option<&'w P::Counts> {
        self.measures.tenants.get::<P>()
    }
}
