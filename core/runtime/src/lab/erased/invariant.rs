//! Type-erased invariants and the monitors that check them.
//!
//! A monitor accumulates state from the events of one cluster, and an invariant is a predicate on
//! that state. The run feeds events to a [`ClusterMonitor`], and the evaluation of `expect` asks an
//! [`InvariantRef`].
//!
//! [`super`] explains the pattern: a `handle!` wraps a trait object, which is implemented for the
//! lab's own value in a `Typed`.

use super::{LabMetrics, Process, TraceEvent, Typed};
use crate::client::invariants::ClientInvariant;
use crate::client::recovery::RecoveryWindow;
use crate::lab::{
    CheckInput, ClusterView, Coverage, ErasedCheckInput, EventMeta, Invariant, InvariantKind, Lab,
    MetricHooks, MetricInput, Monitor, MonitorResult, Observation, Observed, Unsettled,
};
use crate::metric::CommonMetrics;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, SimEventKind, World};

handle! {
    /// The invariant checker state of one cluster.
    ClusterMonitor(Box<dyn DynMonitor>) for L::Monitor
}

impl ClusterMonitor {
    /// Whether monitors observe this kind of event.
    #[inline]
    #[must_use]
    pub fn observes(event: &Event<Process>) -> bool {
        matches!(
            event.kind,
            SimEventKind::Traced(_)
                | SimEventKind::WriteCompleted { .. }
                | SimEventKind::TimerFired(_)
                | SimEventKind::Fault(_)
                | SimEventKind::Requested { .. }
        )
    }
}

impl DerefMut for ClusterMonitor {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe form of `Monitor`.
pub trait DynMonitor: Any + Debug + DynClone {
    /// Processes an event of the given cluster.
    fn observe(
        &mut self,
        event: &Event<Process>,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut CommonMetrics,
        lab_metrics: &mut LabMetrics,
    ) -> MonitorResult;

    /// See [`Monitor::finish`].
    fn finish(
        &mut self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut CommonMetrics,
    );

    /// See [`crate::lab::KeyValueHooks::under_replicated`].
    fn under_replicated(&self, cluster: &ErasedCheckInput<'_>) -> Option<u64>;

    /// See [`crate::lab::KeyValueHooks::is_replicating`].
    fn is_replicating(&self, cluster: &ErasedCheckInput<'_>) -> bool;

    /// See [`crate::lab::KeyValueHooks::awaits_leader`].
    fn awaits_leader(&self, cluster: &ErasedCheckInput<'_>) -> bool;

    /// See [`crate::lab::KeyValueHooks::outage`].
    fn outage(&self, cluster: &ErasedCheckInput<'_>) -> Option<&'static str>;
}

dyn_clone::clone_trait_object!(DynMonitor);

impl<L: Lab> DynMonitor for Typed<L, L::Monitor> {
    fn observe(
        &mut self,
        event: &Event<Process>,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut CommonMetrics,
        lab_metrics: &mut LabMetrics,
    ) -> MonitorResult {
        let view = ClusterView::<L>::new(world, nodes, cluster);
        let Some(observed) = observation::<L>(event) else { return MonitorResult::default() };
        if let Observation::Fault(fault) | Observation::NetworkFault(fault) = observed
            && let Some(metrics) = lab_metrics.get_mut::<L>()
        {
            L::Spec::measure(
                metrics,
                MetricInput::Fault { cluster: view, node: event.node, fault },
            );
        }
        let mut result = self.0.observe(EventMeta::of(event), observed, &view, common);
        // A queued request and a network fault cause no trace event, but metrics may count them.
        result.metrics_changed |=
            matches!(observed, Observation::Request(_) | Observation::NetworkFault(_));
        let may_have_findings = match observed {
            Observation::Timer => result.metrics_changed,
            Observation::WriteCompleted | Observation::NetworkFault(_) => false,
            _ => true,
        };
        if may_have_findings && let Some(metrics) = lab_metrics.get_mut::<L>() {
            L::Spec::measure(metrics, MetricInput::Checked { monitor: &self.0, cluster: view });
        }
        result
    }

    fn finish(
        &mut self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        common: &mut CommonMetrics,
    ) {
        self.0.finish(&ClusterView::<L>::new(world, nodes, cluster), common);
    }

    fn under_replicated(&self, cluster: &ErasedCheckInput<'_>) -> Option<u64> {
        let view = cluster.view::<L>();
        L::KEY_VALUE?.under_replicated(view, &cluster.metrics.common.ledger)
    }

    fn is_replicating(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        let view = cluster.view::<L>();
        let ledger = &cluster.metrics.common.ledger;
        L::KEY_VALUE
            .is_some_and(|store| store.is_replicating(&self.0, view, ledger, cluster.replicas))
    }

    fn awaits_leader(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        let ledger = &cluster.metrics.common.ledger;
        L::KEY_VALUE.is_some_and(|store| store.awaits_leader(cluster.view::<L>(), ledger))
    }

    fn outage(&self, cluster: &ErasedCheckInput<'_>) -> Option<&'static str> {
        let view = cluster.view::<L>();
        L::KEY_VALUE?.outage(
            &self.0,
            view,
            &cluster.metrics.common.ledger,
            cluster.planned_operations,
        )
    }
}

/// The event as a monitor of lab `L` sees it; `None` if it is of no concern to such a monitor.
fn observation<L: Lab>(event: &Event<Process>) -> Option<Observation<'_, L>> {
    match &event.kind {
        SimEventKind::Traced(TraceEvent::Client(trace_event)) => {
            Some(Observation::Client(trace_event))
        }
        SimEventKind::Traced(trace_event) => trace_event.get::<L>().map(Observation::Lab),
        SimEventKind::WriteCompleted { .. } => Some(Observation::WriteCompleted),
        SimEventKind::TimerFired(_) => Some(Observation::Timer),
        SimEventKind::Requested { request, .. } => request.get::<L>().map(Observation::Request),
        SimEventKind::Fault(fault) if event.node == NodeId::WORLD => {
            Some(Observation::NetworkFault(*fault))
        }
        SimEventKind::Fault(fault) => Some(Observation::Fault(*fault)),
        _ => None,
    }
}

handle! {
    /// An invariant of any lab, or one about the key-value client that the labs share.
    InvariantRef(Rc<dyn DynInvariant>) for L::Invariant
}

impl InvariantRef {
    /// Wraps an invariant that the runtime defines for several labs.
    pub(crate) fn shared(invariant: impl DynInvariant) -> Self {
        Self(Rc::new(invariant))
    }
}

/// Object-safe form of `Invariant`.
pub trait DynInvariant: Any + Debug {
    /// See [`Invariant::kind`].
    fn kind(&self) -> InvariantKind;
    /// Whether the invariant is vacuous without client operations.
    fn requires_operations(&self) -> bool;
    /// Whether the invariant holds so far. Always true for a cluster of another lab.
    fn holds(&self, cluster: &ErasedCheckInput<'_>) -> bool;
    /// Like `holds`, but a failed operation or stale read no longer counts once a correct operation
    /// has followed it.
    fn holds_again(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        self.holds(cluster)
    }
    /// Whether the present state shows the recovery that `eventually` asks for.
    fn has_recovered(&self, cluster: &ErasedCheckInput<'_>, _window: RecoveryWindow) -> bool {
        self.holds(cluster)
    }
    /// Whether the invariant may hold again, because the only evidence against it comes from
    /// operations that began before `deadline`.
    fn may_have_recovered(&self, _cluster: &ErasedCheckInput<'_>, _deadline: Time) -> bool {
        false
    }
    /// The reason why the run could not have shown a violation at or after `time`, if any.
    fn unexercised_since(&self, _cluster: &ErasedCheckInput<'_>, _time: Time) -> Option<String> {
        None
    }
    /// See [`Unsettled::WorkInFlight`].
    fn awaits_work_in_flight(&self, cluster: &ErasedCheckInput<'_>) -> bool;
    /// See [`Unsettled::Doubtful`].
    fn doubt(&self, _cluster: &ErasedCheckInput<'_>) -> Option<&'static str> {
        None
    }
    /// Whether the run could have shown a violation.
    fn coverage(&self, cluster: &ErasedCheckInput<'_>) -> Coverage;
    /// Describes the observations behind the verdict.
    fn describe(&self, clusters: &[ErasedCheckInput<'_>], nodes: &NodeTable) -> String;
    /// Sequence numbers of the trace events that support the verdict.
    fn evidence(&self, clusters: &[ErasedCheckInput<'_>]) -> Vec<u32>;
}

impl<L: Lab> DynInvariant for Typed<L, L::Invariant> {
    fn kind(&self) -> InvariantKind {
        self.0.kind()
    }

    fn requires_operations(&self) -> bool {
        false
    }

    fn holds(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        downcast_input::<L>(cluster).is_none_or(|cluster| self.0.holds(cluster))
    }

    fn awaits_work_in_flight(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        downcast_input::<L>(cluster).is_some_and(|observed| {
            self.0.unsettled(observed, cluster.view()) == Some(Unsettled::WorkInFlight)
        })
    }

    fn doubt(&self, cluster: &ErasedCheckInput<'_>) -> Option<&'static str> {
        match self.0.unsettled(downcast_input::<L>(cluster)?, cluster.view())? {
            Unsettled::Doubtful(reason) => Some(reason),
            Unsettled::WorkInFlight => None,
        }
    }

    fn coverage(&self, cluster: &ErasedCheckInput<'_>) -> Coverage {
        downcast_input::<L>(cluster).map_or(Coverage::Exercised, |cluster| self.0.coverage(cluster))
    }

    fn describe(&self, clusters: &[ErasedCheckInput<'_>], nodes: &NodeTable) -> String {
        self.0.describe(&Vec::from_iter(clusters.iter().filter_map(downcast_input::<L>)), nodes)
    }

    fn evidence(&self, clusters: &[ErasedCheckInput<'_>]) -> Vec<u32> {
        self.0.evidence(&Vec::from_iter(clusters.iter().filter_map(downcast_input::<L>)))
    }
}

/// The cluster's monitor and metrics in the types of lab `L`; `None` if it belongs to another lab.
fn downcast_input<'a, L: Lab>(cluster: &ErasedCheckInput<'a>) -> Option<Observed<'a, L>> {
    let (monitor, metrics) = (cluster.monitor.get::<L>()?, cluster.metrics.lab.get::<L>()?);
    Some(CheckInput { monitor, metrics, now: cluster.now })
}

// `Self::…` calls the inherent methods of the same names. `client()` selects the lab-independent
// observations about the cluster's clients.
impl DynInvariant for ClientInvariant {
    fn kind(&self) -> InvariantKind {
        Self::kind(*self)
    }

    fn requires_operations(&self) -> bool {
        Self::requires_operations(*self)
    }

    fn holds(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        Self::holds(*self, &cluster.client())
    }

    fn holds_again(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        Self::holds_again(*self, &cluster.client())
    }

    fn may_have_recovered(&self, cluster: &ErasedCheckInput<'_>, deadline: Time) -> bool {
        Self::may_have_recovered(*self, &cluster.client(), deadline)
    }

    fn has_recovered(&self, cluster: &ErasedCheckInput<'_>, window: RecoveryWindow) -> bool {
        Self::has_recovered(*self, &cluster.client(), window)
    }

    fn unexercised_since(&self, cluster: &ErasedCheckInput<'_>, time: Time) -> Option<String> {
        Self::unexercised_since(*self, &cluster.client(), time)
    }

    fn awaits_work_in_flight(&self, cluster: &ErasedCheckInput<'_>) -> bool {
        *self == Self::Replicated && cluster.is_replicating()
    }

    fn coverage(&self, cluster: &ErasedCheckInput<'_>) -> Coverage {
        Coverage::from_gap(Self::vacuous_reason(*self, &cluster.client()))
    }

    fn describe(&self, clusters: &[ErasedCheckInput<'_>], _: &NodeTable) -> String {
        Self::describe(*self, &Vec::from_iter(clusters.iter().map(ErasedCheckInput::client)))
    }

    fn evidence(&self, clusters: &[ErasedCheckInput<'_>]) -> Vec<u32> {
        Self::evidence(*self, &Vec::from_iter(clusters.iter().map(ErasedCheckInput::client)))
    }
}
