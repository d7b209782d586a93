//! The inputs and results of invariant checks.
//!
//! The run passes each relevant event to the cluster's monitor as an [`Observation`]. An invariant
//! then reads the monitor's state through a [`CheckInput`], which `Observed<L>` abbreviates for lab
//! `L`. The terms are defined in the crate root.

use super::{ClusterView, Invariant, Lab, Monitor, Observed};
use crate::client;
use crate::metric::CommonMetrics;
use crate::session::time_series::ClusterLatency;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, NodeTable, Role, Time};
use shardlab_sim::{Event, Fault, PowerState, World};

/// What an invariant speaks of, and how much of a run its checker sees.
///
/// The kind decides when the invariant is evaluated, and which temporal operators its checker can
/// confirm. For example, a periodic audit can refute `always`, but cannot confirm it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvariantKind {
    /// Something never happens, and the checker sees every event: `agreement`.
    Safety,
    /// Like `Safety`, but audits examine only some states: `consistent-tables`.
    AuditedSafety,
    /// The whole history is correct. An early violation still shows at the end, so one check
    /// suffices: `linearizable`.
    History,
    /// Like `History`, but a violation that is overwritten may go unseen: `consistent-standby`.
    AuditedHistory,
    /// The cluster serves its clients throughout the run, but can recover from a lapse:
    /// `available`.
    Service,
    /// The cluster is in a good state, which it may leave and reach again. Without a temporal
    /// operator, only the final state counts: `converged`.
    State,
    /// Like `State`, but only `Monitor::finish` decides it, and most earlier states are unknown:
    /// `cleaned-up`.
    FinalState,
}

impl InvariantKind {
    /// Whether an expectation without a temporal operator is checked only at the end of the run.
    #[must_use]
    pub fn is_checked_at_end(self) -> bool {
        !matches!(self, Self::Safety | Self::AuditedSafety | Self::Service)
    }

    /// Whether one check at the end of the run serves every temporal operator.
    pub(crate) fn is_checked_once(self) -> bool {
        matches!(self, Self::History | Self::AuditedHistory | Self::FinalState)
    }

    /// Whether a violation may come and go between two audits.
    pub(crate) fn is_audited(self) -> bool {
        matches!(self, Self::AuditedSafety | Self::AuditedHistory)
    }

    /// Whether the invariant can hold again after a violation.
    pub(crate) fn can_recover(self) -> bool {
        matches!(self, Self::Service | Self::State | Self::FinalState)
    }
}

/// Time, sequence number and node of a trace event.
#[derive(Clone, Copy, Debug)]
pub struct EventMeta {
    pub at: Time,
    pub seq: u32,
    pub node: NodeId,
}

impl EventMeta {
    #[must_use]
    pub fn of(event: &Event<super::Process>) -> Self {
        Self { at: event.at, seq: event.seq, node: event.node }
    }
}

/// The events that a monitor of lab `L` receives. Monitors see no messages.
pub enum Observation<'e, L: Lab> {
    Client(&'e client::ClientEvent),
    Lab(&'e L::Event),
    /// A disk write completed.
    WriteCompleted,
    /// A fault or repair of a node.
    Fault(Fault),
    /// A fault or repair of the network, which belongs to the pseudo-node `NodeId::WORLD`.
    NetworkFault(Fault),
    /// A request from the scenario, even if its node is down and never receives it.
    Request(&'e L::Request),
    /// A timer fired. This allows periodic checks in an idle cluster, which has no trace events.
    Timer,
}

impl<L: Lab> Clone for Observation<'_, L> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<L: Lab> Copy for Observation<'_, L> {}

/// The result of passing one event to a monitor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MonitorResult {
    /// The event violated an invariant.
    pub violated: bool,
    /// A metric derived from disk state changed, so expectations must be re-evaluated.
    pub metrics_changed: bool,
}

/// Monitor state and lab metrics of one cluster at `now`.
#[derive(Debug)]
pub struct CheckInput<'p, MonitorState, Metrics> {
    pub monitor: &'p MonitorState,
    pub metrics: &'p Metrics,
    pub now: Time,
}

impl<MonitorState, Metrics> Clone for CheckInput<'_, MonitorState, Metrics> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<MonitorState, Metrics> Copy for CheckInput<'_, MonitorState, Metrics> {}

/// Like `CheckInput`, with the lab's monitor and metric types erased.
#[derive(Clone, Copy, Debug)]
pub struct ErasedCheckInput<'p> {
    pub monitor: &'p super::ClusterMonitor,
    pub metrics: &'p super::metrics::ClusterMetrics,
    /// The outcomes of the cluster's requests over time; `None` before the first.
    pub latency: Option<&'p ClusterLatency>,
    pub world: &'p World<super::Process>,
    pub nodes: &'p NodeTable,
    pub cluster_index: usize,
    /// Target replication factor.
    pub replicas: usize,
    /// How long a client waits for an answer before it retries.
    pub attempt_timeout: Duration,
    pub planned_operations: &'p [super::PlannedOperation],
    pub now: Time,
}

impl<'p> ErasedCheckInput<'p> {
    /// The cluster's nodes and network, in the types of lab `L`.
    pub(super) fn view<L: Lab>(&self) -> ClusterView<'p, L> {
        ClusterView::new(self.world, self.nodes, self.cluster_index)
    }

    /// The number of keys that lack an up-to-date replica.
    pub(crate) fn under_replicated(&self) -> u64 {
        let from_ledger = || self.metrics.common.ledger.under_replicated(self.replicas);
        let lacking_replicas = self.monitor.under_replicated(self).unwrap_or_else(from_ledger);
        // A lost key has no replica at all, whatever the lab counts.
        lacking_replicas.max(self.metrics.common.ledger.lost())
    }

    /// Whether keys are under-replicated only because their writes are still being replicated.
    pub(crate) fn is_replicating(&self) -> bool {
        self.metrics.common.ledger.lost() == 0 && self.monitor.is_replicating(self)
    }

    /// Whether keys are under-replicated only because the end of the run interrupted replication.
    pub(crate) fn ended_while_replicating(&self) -> bool {
        self.metrics.has_ended && self.is_replicating()
    }

    /// Whether any node of the cluster that stores keys is running.
    pub(crate) fn has_running_server(&self) -> bool {
        (0..).map(NodeId).zip(self.nodes.all()).any(|(node, entry)| {
            entry.cluster == self.cluster_index
                && matches!(entry.role, Role::Storage | Role::Replica)
                && self.world.power(node) == PowerState::Up
        })
    }

    /// The lab's reason why some live key cannot be served now.
    pub(crate) fn outage(&self) -> Option<&'static str> {
        match self.metrics.common.ledger.live_key_count() {
            0 => None,
            _ => self.monitor.outage(self),
        }
    }

    /// The inputs of the client-level invariants, which do not depend on the lab.
    pub(crate) fn client(&self) -> client::invariants::ClientObservations<'_> {
        let metrics = self.metrics;
        client::invariants::ClientObservations {
            common: &metrics.common,
            client: &metrics.client,
            input: self,
        }
    }
}

/// Whether a run has put an invariant to the test in one cluster. A bank that aborts every transfer
/// is trivially atomic, for example, so its verdict is untested.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// The run could have shown a violation.
    Exercised,
    /// The run lacked something that a violation needs.
    Vacuous {
        reason: &'static str,
        /// The particulars, such as the error that made an audit fail.
        detail: Option<String>,
    },
    /// The cluster lacks the optional component that the invariant is about. An expectation that
    /// covers several clusters ignores this one, provided that another has the component.
    Inapplicable { reason: &'static str },
}

impl Coverage {
    /// `Vacuous` if there is a reason, and otherwise `Exercised`.
    #[must_use]
    pub fn from_gap(reason: Option<&'static str>) -> Self {
        reason.map_or(Self::Exercised, |reason| Self::Vacuous { reason, detail: None })
    }

    /// The reason why the run has not exercised the invariant, if it has not.
    #[must_use]
    pub fn gap(&self) -> Option<&'static str> {
        match self {
            Self::Exercised => None,
            Self::Vacuous { reason, .. } | Self::Inapplicable { reason } => Some(*reason),
        }
    }
}

/// Why one state of a cluster counts neither for nor against an invariant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unsettled {
    /// The invariant is false only because ordinary work, such as the replication of a new write,
    /// has yet to finish. Such a state violates neither `always` nor a deadline.
    WorkInFlight,
    /// The invariant is not violated, but for the given reason it may soon be. Such a state
    /// confirms neither `always` nor a recovery.
    Doubtful(&'static str),
}

/// For labs without invariants of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoInvariant {}

/// For labs whose invariants depend only on metrics.
#[derive(Clone, Debug, Default)]
pub struct NoMonitor;

impl<L: Lab> Monitor<L> for NoMonitor {
    fn observe(
        &mut self,
        _: EventMeta,
        _: Observation<'_, L>,
        _: &ClusterView<'_, L>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        MonitorResult::default()
    }
}

impl<L: Lab> Invariant<L> for NoInvariant {
    fn from_keyword(_: &str) -> Option<Self> {
        None
    }

    fn kind(self) -> InvariantKind {
        match self {}
    }

    fn holds(self, _: Observed<'_, L>) -> bool {
        match self {}
    }

    fn coverage(self, _: Observed<'_, L>) -> Coverage {
        match self {}
    }

    fn describe(self, _: &[Observed<'_, L>], _: &NodeTable) -> String {
        match self {}
    }

    fn evidence(self, _: &[Observed<'_, L>]) -> Vec<u32> {
        match self {}
    }
}
