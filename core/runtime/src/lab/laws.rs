//! What laws of a tenant are given: the events of one party, and what became of several.

use super::{Invariant, Lab, Monitor, Observed, Site};
use crate::client;
use crate::metric::Common;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault};

/// Which event it is: when and where, and its number.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// When.
    pub at: Time,
    /// Its number.
    pub seq: u32,
    /// Where.
    pub node: NodeId,
}

impl Moment {
    /// That of an event.
    #[must_use]
    pub fn of(event: &Event<super::Process>) -> Self {
        Self { at: event.at, seq: event.seq, node: event.node }
    }
}

/// What laws read of an event. Messages, alarms and requests are left out: a law is about what machines let
/// be seen, what became of their disks, and what was done to them.
#[derive(Debug)]
pub enum Seen<'e, N> {
    /// A client let something be seen.
    Client(&'e client::Note),
    /// A machine of the tenant let something be seen.
    Own(&'e N),
    /// A write landed on the disk.
    Landed,
    /// The world was changed from outside.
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
    /// A law was broken by it.
    pub broken: bool,
    /// A number changed that is read from the disks, so that laws and measures must be looked at again.
    pub counted: bool,
}

/// What is known of one party whose tenant has a law: its watched state, and its numbers.
#[derive(Debug)]
pub struct Known<'p, L, M> {
    /// What its laws have watched.
    pub laws: &'p L,
    /// What its tenant counts.
    pub measures: &'p M,
    /// The moment of which a law is to speak.
    pub now: Time,
}

impl<L, M> Clone for Known<'_, L, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L, M> Copy for Known<'_, L, M> {}

/// One party, of whatever tenant.
#[derive(Clone, Copy, Debug)]
pub struct Party<'p> {
    /// What its laws have watched.
    pub laws: &'p super::Laws,
    /// Its numbers.
    pub measures: &'p super::measures::ClusterMeasures,
    /// Copies that a key should have there.
    pub copies: usize,
    /// The moment of which a law is to speak.
    pub now: Time,
}

impl<'p> Party<'p> {
    /// What the laws of all clients are read from.
    pub(super) fn client(&self) -> client::law::Party<'p> {
        let measures = self.measures;
        client::law::Party {
            common: &measures.common,
            client: &measures.client,
            copies: self.copies,
        }
    }
}

/// The law of a tenant that has none of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoLaw {}

/// The watch of a tenant whose laws, if it has any, are read from its measures alone.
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
