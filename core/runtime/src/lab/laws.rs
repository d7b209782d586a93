//! Inputs and results of invariant checks.

use super::{Invariant, Lab, Monitor, Observed, Site};
use crate::client;
use crate::metric::Common;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault};

/// Time, sequence number and node of a trace event.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    pub at: Time,
    pub seq: u32,
    pub node: NodeId,
}

impl Moment {
    #[must_use]
    pub fn of(event: &Event<super::Process>) -> Self {
        Self { at: event.at, seq: event.seq, node: event.node }
    }
}

/// The events that monitors observe. Messages, timers and requests are excluded.
#[derive(Debug)]
pub enum Seen<'e, N> {
    Client(&'e client::Note),
    Own(&'e N),
    Landed,
    Fault(Fault),
}

impl<N> Clone for Seen<'_, N> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<N> Copy for Seen<'_, N> {}

/// What came of an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Watched {
    /// The event violated an invariant.
    pub broken: bool,
    /// A metric derived from disk state changed, so expectations must be re-evaluated.
    pub counted: bool,
}

/// Monitor state and lab metrics of one cluster at `now`.
#[derive(Debug)]
pub struct Known<'p, L, M> {
    pub laws: &'p L,
    pub measures: &'p M,
    pub now: Time,
}

impl<L, M> Clone for Known<'_, L, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L, M> Copy for Known<'_, L, M> {}

/// Monitor state and metrics of a cluster of any lab.
#[derive(Clone, Copy, Debug)]
pub struct Party<'p> {
    pub laws: &'p super::Laws,
    pub measures: &'p super::measures::ClusterMeasures,
    /// Target replication factor.
    pub copies: usize,
    pub now: Time,
}

impl<'p> Party<'p> {
    pub(super) fn client(&self) -> client::law::Party<'p> {
        let measures = self.measures;
        client::law::Party {
            common: &measures.common,
            client: &measures.client,
            copies: self.copies,
        }
    }
}

/// For labs without invariants of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoLaw {}

/// For labs whose invariants depend only on metrics.
#[derive(Clone, Debug, Default)]
pub struct Unwatched;

impl<L: Lab> Monitor<L> for Unwatched {
    fn read(
        &mut self,
        _: Moment,
        _: Seen<'_, L::Event>,
        _: &Site<'_, L>,
        _: &mut Common,
    ) -> Watched {
        Watched::default()
    }
}

impl<L: Lab> Invariant<L> for NoLaw {
    fn named(_: &str) -> Option<Self> {
        None
    }

    fn is_at_end(self) -> bool {
        match self {}
    }

    fn holds(self, _: Observed<'_, L>) -> bool {
        match self {}
    }

    fn idle(self, _: Observed<'_, L>) -> Option<&'static str> {
        match self {}
    }

    fn measured(self, _: &[Observed<'_, L>], _: &NodeTable) -> String {
        match self {}
    }

    fn evidence(self, _: &[Observed<'_, L>]) -> Vec<u32> {
        match self {}
    }
}
