//! Everything that can be measured of a run, kept up event by event.

use super::caused::Caused;
use super::{Folds, Laws, Note, Process, ScriptNote, Spec};
use crate::client;
use crate::client::measure::Ended;
use crate::metric::{Common, Peaks, Series};
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, NodeTable, Span, Time};
use shardlab_sim::{Event, Fault, Kind, World};

/// What a tenant counts of one party, note by note.
pub trait Measure: Default {
    /// Trace annotations of its machines.
    type Note;

    /// Reads a note of a node.
    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Self::Note, common: &mut Common);

    /// The number of that name of all these, which are not none; nothing if nothing here has that name.
    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number>
    where
        Self: 'm;

    /// A client's operation has ended.
    fn ended(&mut self, _: &Ended, _: Time) {}

    /// What an operator was told up to a moment, in its order.
    fn alerts(&self, _: Time) -> Vec<Alert> {
        Vec::new()
    }

    /// Whether a node begins or ends to lead, if a note says so.
    fn lead(_: &Self::Note) -> Option<Lead> {
        None
    }

    /// How a try of a client ended that works by itself, if a note says so.
    fn tried(_: &Self::Note) -> Option<Tried> {
        None
    }

    /// The event that shows the number of that name best.
    fn evidence(&self, _: &str, _: &Common) -> Option<u32> {
        None
    }

    /// Why the number of that name says nothing: what it is about never happened.
    fn nothing(&self, _: &str) -> Option<&'static str> {
        None
    }

    /// A number of one node.
    fn of_node(&self, _: &str, _: NodeId) -> Option<Number> {
        None
    }

    /// A number of what has a name here and is no node of the run.
    fn of_name(&self, _: &str, _: &str) -> Option<Number> {
        None
    }
}

/// That something which is watched has crossed its threshold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alert {
    /// When that was seen.
    pub at: Time,
    /// What it is, and how much.
    pub text: alloc::string::String,
    /// It is below it again.
    pub is_over: bool,
}

/// How a try of a client ended that works by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tried {
    /// It has what it wanted, so long after it began to want it.
    Done(Span),
    /// It was for nothing.
    Failed,
}

/// That a node leads, or does not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lead {
    /// It leads from now on, in this term.
    Begins(u32),
    /// It leads no more, if it did.
    Ends,
}

/// The numbers of one cluster.
#[derive(Clone, Debug)]
pub struct ClusterMeasures {
    /// Its keys, and its numbers over time.
    pub common: Common,
    /// What became of its clients' operations.
    pub client: client::measure::Measures,
    /// The messages that reads caused.
    pub caused: Caused,
    /// What its tenant counts.
    pub tenants: Folds,
    /// Messages sent.
    pub messages: u64,
    /// Bytes sent.
    pub sent_bytes: u64,
    /// Messages that never arrived.
    pub lost_messages: u64,
    /// Partitions that the last question reads, of how many.
    pub touched: Option<(u32, u32)>,
}

/// The numbers of a run.
#[derive(Clone, Debug, Default)]
pub struct Measures {
    clusters: Vec<ClusterMeasures>,
    changes: u64,
    /// The longest lines of messages at nodes whose work takes time.
    pub lines: Peaks,
}

impl Measures {
    /// The numbers of a run with clusters that are set up so; it ends then.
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

    /// The numbers of each cluster.
    #[must_use]
    pub fn clusters(&self) -> &[ClusterMeasures] {
        &self.clusters
    }

    /// Goes up whenever a number may have changed that is not a count of messages.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Lets the laws of a cluster read an event, and what they read from disks go into its numbers; true if
    /// a law was broken by it.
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

    /// A message has come to a node of a cluster that keeps keys.
    pub fn arrived(&mut self, cluster: usize, from: NodeId) {
        if let Some(measures) = self.clusters.get_mut(cluster) {
            measures.client.arrived(from);
        }
    }

    /// Such a node has spent so long on it.
    pub fn worked(&mut self, cluster: usize, (message, took): (&super::Message, Span), at: Time) {
        if let Some(measures) = self.clusters.get_mut(cluster) {
            measures.tenants.worked(message, took, at);
        }
    }

    /// Reads one event of a node in a cluster.
    pub fn read(&mut self, cluster: usize, event: &Event<Process>) {
        let Some(measures) = self.clusters.get_mut(cluster) else { return };
        if measures.read(event) {
            self.changes += 1;
        }
    }
}

impl ClusterMeasures {
    /// The events that show the number of that name best.
    pub fn evidence(&self, word: &str) -> impl Iterator<Item = u32> + use<> {
        let of_clients = self.client.evidence(word, &self.common).into_iter();
        of_clients.chain([self.tenants.evidence(word, &self.common)]).flatten()
    }

    /// True if something changed that a law may look at.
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
