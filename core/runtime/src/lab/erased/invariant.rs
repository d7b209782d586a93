//! Erased invariants and the monitors that check them.

use super::{Folds, Note, Process, Typed};
use crate::client::law::Law as ClientLaw;
use crate::lab::{
    Invariant, Known, Lab, Moment, Monitor, Observed, Party, Seen, Setup, Site, Watched,
};
use crate::metric::Common;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::{NodeId, NodeTable};
use shardlab_sim::{Event, Kind, World};

handle! {
    /// The invariant checker state of one cluster.
    Laws(Box<dyn DynMonitor>) for L::Laws
}

impl Laws {
    /// Whether monitors observe this kind of event.
    #[inline]
    #[must_use]
    pub fn sees(event: &Event<Process>) -> bool {
        matches!(event.kind, Kind::Noted(_) | Kind::Landed { .. } | Kind::Fault(_))
    }
}

impl DerefMut for Laws {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe form of `Monitor`.
pub trait DynMonitor: Any + Debug + DynClone {
    /// Processes an event of the given cluster. Network faults only update the metrics.
    fn read(
        &mut self,
        event: &Event<Process>,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut Common,
        folds: &mut Folds,
    ) -> Watched;
}

dyn_clone::clone_trait_object!(DynMonitor);

impl<L: Lab> DynMonitor for Typed<L, L::Laws> {
    fn read(
        &mut self,
        event: &Event<Process>,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut Common,
        folds: &mut Folds,
    ) -> Watched {
        let (Some(seen), Some(counts)) = (observation::<L>(event), folds.get_mut::<L>()) else {
            return Watched::default();
        };
        let site = Site::<L>::new(world, nodes, cluster);
        if let Seen::Fault(fault) = seen {
            L::Spec::harmed(counts, &site, event.node, fault);
        }
        if event.node == NodeId::WORLD {
            return Watched { broken: false, counted: true };
        }
        let watched = self.0.read(Moment::of(event), seen, &site, common);
        if let Seen::Own(_) | Seen::Fault(_) = seen {
            L::Spec::survey(counts, &self.0, &site);
        }
        watched
    }
}

fn observation<L: Lab>(event: &Event<Process>) -> Option<Seen<'_, L::Event>> {
    match &event.kind {
        Kind::Noted(Note::Client(note)) => Some(Seen::Client(note)),
        Kind::Noted(note) => note.get::<L>().map(Seen::Own),
        Kind::Landed { .. } => Some(Seen::Landed),
        Kind::Fault(fault) => Some(Seen::Fault(*fault)),
        _ => None,
    }
}

handle! {
    /// An invariant of any lab, or of the shared client.
    Law(Rc<dyn DynInvariant>) for L::Law
}

impl Law {
    pub(crate) fn client(law: ClientLaw) -> Self {
        Self(Rc::new(law))
    }
}

/// Object-safe form of `Invariant`.
pub trait DynInvariant: Any + Debug {
    fn is_at_end(&self) -> bool;
    /// Whether the invariant is vacuous without client operations.
    fn is_about_operations(&self) -> bool;
    /// See [`Invariant::holds`]. Always true for a cluster of another lab.
    fn holds(&self, cluster: &Party<'_>) -> bool;
    fn idle(&self, cluster: &Party<'_>) -> Option<&'static str>;
    fn measured(&self, clusters: &[Party<'_>], nodes: &NodeTable) -> String;
    fn evidence(&self, clusters: &[Party<'_>]) -> Vec<u32>;
}

impl<L: Lab> DynInvariant for Typed<L, L::Law> {
    fn is_at_end(&self) -> bool {
        self.0.is_at_end()
    }

    fn is_about_operations(&self) -> bool {
        false
    }

    fn holds(&self, cluster: &Party<'_>) -> bool {
        observed::<L>(cluster).is_none_or(|cluster| self.0.holds(cluster))
    }

    fn idle(&self, cluster: &Party<'_>) -> Option<&'static str> {
        self.0.idle(observed::<L>(cluster)?)
    }

    fn measured(&self, clusters: &[Party<'_>], nodes: &NodeTable) -> String {
        self.0.measured(&Vec::from_iter(clusters.iter().filter_map(observed::<L>)), nodes)
    }

    fn evidence(&self, clusters: &[Party<'_>]) -> Vec<u32> {
        self.0.evidence(&Vec::from_iter(clusters.iter().filter_map(observed::<L>)))
    }
}

fn observed<'a, L: Lab>(cluster: &Party<'a>) -> Option<Observed<'a, L>> {
    let (laws, measures) = (cluster.laws.get::<L>()?, cluster.measures.tenants.get::<L>()?);
    Some(Known { laws, measures, now: cluster.now })
}

impl DynInvariant for ClientLaw {
    fn is_at_end(&self) -> bool {
        Self::is_at_end(*self)
    }

    fn is_about_operations(&self) -> bool {
        Self::is_about_operations(*self)
    }

    fn holds(&self, cluster: &Party<'_>) -> bool {
        Self::holds(*self, &cluster.client())
    }

    fn idle(&self, cluster: &Party<'_>) -> Option<&'static str> {
        Self::idle(*self, &cluster.client())
    }

    fn measured(&self, clusters: &[Party<'_>], _: &NodeTable) -> String {
        Self::measured(*self, &Vec::from_iter(clusters.iter().map(Party::client)))
    }

    fn evidence(&self, clusters: &[Party<'_>]) -> Vec<u32> {
        Self::evidence(*self, &Vec::from_iter(clusters.iter().map(Party::client)))
    }
}
