//! Lets a checker find out what would happen if the run went on.
//!
//! The final state cannot show whether unfinished work is stuck or merely slow. A simulation is a
//! value, however, so a checker can copy it and let the copy run on. For example, a lock that is
//! still held at the end, but that the copy releases four seconds later, was not stuck.
//!
//! The copy executes no further statements of the scenario: its faults stay in effect and its
//! clients keep working. Its events reach neither the trace nor any metric.

use super::{ClusterView, Lab, Process};
use alloc::vec::Vec;
use core::marker::PhantomData;
use shardlab_base::{NodeTable, Time};
use shardlab_sim::World;

/// Bounds the cost of looking ahead. A busy cluster reaches this limit before the requested time.
const MAX_EVENTS: usize = 300_000;

/// A private copy of the simulation, seen from one cluster of lab `L`.
#[derive(Debug)]
pub struct Lookahead<'w, L> {
    world: World<Process>,
    nodes: &'w NodeTable,
    cluster_index: usize,
    event_count: usize,
    lab: PhantomData<L>,
}

impl<'w, L: Lab> Lookahead<'w, L> {
    pub(super) fn new(world: World<Process>, nodes: &'w NodeTable, cluster_index: usize) -> Self {
        Self { world, nodes, cluster_index, event_count: 0, lab: PhantomData }
    }

    /// Simulates up to `until`. It stops earlier once the lookahead has used up its events.
    pub fn run_until(&mut self, until: Time) {
        let mut events = Vec::new();
        while !self.is_exhausted() && self.world.next_due().is_some_and(|due| due <= until) {
            self.world.step(&mut events);
            self.event_count += events.len();
            events.clear();
        }
    }

    /// Whether the lookahead has used up its events, and so cannot advance any further.
    #[must_use]
    pub fn is_exhausted(&self) -> bool {
        self.event_count >= MAX_EVENTS
    }

    /// The state that the copy has reached.
    #[must_use]
    pub fn cluster(&self) -> ClusterView<'_, L> {
        ClusterView::new(&self.world, self.nodes, self.cluster_index)
    }
}
