//! Metrics of a run, updated incrementally from its events.

use super::caused::Caused;
use super::{Folds, Laws, Note, Process, ScriptNote, Spec};
use crate::client;
use crate::client::measure::Ended;
use crate::metric::{Common, Peaks, Series};
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, NodeTable, Span, Time};
use shardlab_sim::{Event, Fault, Kind, World};

/// Collects the lab-specific metrics of one cluster.
pub trait Measure: Default {
    type Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Self::Note, common: &mut Common);

    /// Aggregates a metric over at least one cluster; `None` if the lab has no such metric.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number>
    where
        Self: 'm;

    fn ended(&mut self, _: &Ended, _: Time) {}

    /// Alerts raised up to the given time, in order.
    fn alerts(&self, _: Time) -> Vec<Alert> {
        Vec::new()
    }

    fn lead(_: &Self::Note) -> Option<Lead> {
        None
    }

    fn tried(_: &Self::Note) -> Option<Tried> {
        None
    }

    /// Sequence number of the event that best explains the named metric.
    fn evidence(&self, _: &str, _: &Common) -> Option<u32> {
        None
    }

    /// The reason why the named metric has no samples, if it has none.
    fn nothing(&self, _: &str) -> Option<&'static str> {
        None
    }

    fn of_node(&self, _: &str, _: NodeId) -> Option<Number> {
        None
    }

    /// A metric (first argument) of a named object that is not a node (second argument).
    fn of_name(&self, _: &str, _: &str) -> Option<Number> {
        None
    }
}

/// A monitored value crossed its threshold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    pub at: Time,
    pub text: alloc::string::String,
    pub is_over: bool,
}

/// The result of one attempt by a lab's built-in client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tried {
    /// Carries the latency since the first attempt.
    Done(Span),
    Failed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lead {
    /// Carries the term.
    Begins(u32),
    /// Also reported by nodes that were not leading.
    Ends,
}

#[derive(Clone, Debug)]
pub struct ClusterMeasures {
    /// Key accounting and time series.
    pub common: Common,
    pub client: client::measure::Measures,
    pub caused: Caused,
    pub tenants: Folds,
    /// Messages sent.
    pub messages: u64,
    pub sent_bytes: u64,
    pub lost_messages: u64,
    /// Partitions read by the last explained query, and the total.
    pub touched: Option<(u32, u32)>,
}

#[derive(Clone, Debug, Default)]
pub struct Measures {
    clusters: Vec<ClusterMeasures>,
    changes: u64,
    /// Peak message queue lengths at nodes with processing costs.
    pub lines: Peaks,
}

impl Measures {
    #[must_use]
    pub fn new<'s>(clusters: impl Iterator<Item = &'s Spec>, end: Time) -> Self {
        let one = |spec: &Spec| ClusterMeasures {
            common: Common { series: Series::new(end), ..Common::default() },
            client: client::measure::Measures::default(),
            caused: Caused::default(),
            tenants: spec.new_metrics(),
            messages: 0,
            sent_bytes: 0,
            lost_messages: 0,
            touched: None,
        };
        Self { clusters: clusters.map(one).collect(), changes: 0, lines: Peaks::new(end) }
    }

    #[must_use]
    pub fn clusters(&self) -> &[ClusterMeasures] {
        &self.clusters
    }

    /// Increases whenever a metric other than a message count may have changed.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Passes an event to a cluster's monitor. Returns whether it violated an invariant.
    pub fn watch(
        &mut self,
        laws: &mut Laws,
        event: &Event<Process>,
        (world, nodes, cluster): (&World<Process>, &NodeTable, usize),
    ) -> bool {
        let Some(measures) = self.clusters.get_mut(cluster) else { return false };
        let change =
            laws.read(event, world, nodes, cluster, &mut measures.common, &mut measures.tenants);
        self.changes += u64::from(change.counted);
        change.broken
    }

    /// Records a message delivery to a storage node.
    pub fn arrived(&mut self, cluster: usize, from: NodeId) {
        if let Some(measures) = self.clusters.get_mut(cluster) {
            measures.client.arrived(from);
        }
    }

    /// Records the time that a storage node spent on a message.
    pub fn worked(&mut self, cluster: usize, (message, took): (&super::Message, Span), at: Time) {
        if let Some(measures) = self.clusters.get_mut(cluster) {
            measures.tenants.worked(message, took, at);
        }
    }

    pub fn read(&mut self, cluster: usize, event: &Event<Process>) {
        let Some(measures) = self.clusters.get_mut(cluster) else { return };
        if measures.read(event) {
            self.changes += 1;
        }
    }
}

impl ClusterMeasures {
    /// Sequence numbers of the events that best explain a metric.
    pub fn evidence(&self, word: &str) -> impl Iterator<Item = u32> + use<> {
        let of_clients = self.client.evidence(word, &self.common).into_iter();
        of_clients.chain([self.tenants.evidence(word, &self.common)]).flatten()
    }

    /// Returns whether invariants must be re-evaluated.
    fn read(&mut self, event: &Event<Process>) -> bool {
        let now = event.at;
        self.caused.read(event);
        match &event.kind {
            Kind::Sent { bytes, .. } => {
                self.messages += 1;
                self.sent_bytes += u64::from(*bytes);
                return false;
            }
            Kind::Lost { .. } => {
                self.lost_messages += 1;
                return false;
            }
            Kind::Fault(fault) => self.fault(event.node, *fault, now),
            Kind::Noted(note) => self.note(event, note),
            Kind::Delivered { .. }
            | Kind::Rang(_)
            | Kind::Landed { .. }
            | Kind::Requested { .. }
            | Kind::Replied { .. } => return false,
        }
        if self.common.ledger.lost() > 0 && self.common.lost_at.is_none() {
            self.common.lost_at = Some(event.seq);
        }
        let unavailable = self.common.ledger.unavailable();
        if unavailable > 0 && self.common.unavailable_at.is_none() {
            self.common.unavailable_at = Some(event.seq);
        }
        let stretch = self.common.series.at(now);
        stretch.unavailable = unavailable.min(u64::from(u32::MAX)) as u32;
        true
    }

    fn fault(&mut self, node: NodeId, fault: Fault, now: Time) {
        match fault {
            Fault::Started | Fault::Resumed => self.common.ledger.power(node, true, now),
            Fault::Crashed | Fault::Halted | Fault::Paused => {
                self.common.ledger.power(node, false, now);
            }
            Fault::Wiped => self.common.ledger.resync(node, core::iter::empty(), now),
            _ => {}
        }
        if matches!(fault, Fault::Crashed | Fault::Halted) {
            self.client.gone(node);
            *self.common.ended.entry(node).or_default() += 1;
        }
    }

    fn note(&mut self, event: &Event<Process>, note: &Note) {
        let (node, at, seq) = (event.node, event.at, event.seq);
        match note {
            Note::Client(note) => {
                if let Some(ended) = self.client.fold(node, at, seq, note, &mut self.common) {
                    self.tenants.ended(&ended, at);
                }
            }
            Note::Script(note) => self.script(node, at, note),
            note => {
                self.tenants.fold(node, at, seq, note, &mut self.common);
                if let Some(item) = self.common.untold.take() {
                    self.client.acknowledge(&item, (at, at), &mut self.common);
                }
            }
        }
    }

    fn script(&mut self, node: NodeId, at: Time, note: &ScriptNote) {
        match note {
            ScriptNote::Loaded(batch) => {
                for item in &batch.items {
                    self.common.ledger.hold(node, item, at);
                    self.common.ledger.acknowledge(item, Time::ZERO, at);
                }
            }
            ScriptNote::Explained { touched, of, .. } => self.touched = Some((*touched, *of)),
            ScriptNote::Said(_) | ScriptNote::Stopped => {}
        }
    }
}
