//! Picks the trace events that deserve a [marker](crate::session) on the page's timeline.
//!
//! A run has up to a million events, and nearly all are messages and timers. The timeline shows
//! only faults, captions and the protocol events that a lab considers notable, such as an election.
//! Each marker remembers its event's sequence number, so that it can be discarded along with that
//! event.

use crate::lab::{Process, ScriptEvent, TraceEvent};
use crate::session::describe::{
    NORMAL_SPEED_PERCENT, event_view, format_link_rule, format_partition,
};
use crate::session::run::Run;
use crate::session::terms::LeaderTerms;
use crate::session::view_model::{EventView, MarkerView, TimelineLane};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::TimelineMarker;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Event, Fault, LinkChange, SimEventKind};

/// Limit per lane; the timeline could not show more distinctly.
const MAX_MARKERS: usize = 4_000;

/// The markers of all events so far. Each list is in trace order.
#[derive(Clone, Debug, Default)]
pub(super) struct Markers {
    /// The sequence number of each node's first start.
    first_starts: BTreeMap<NodeId, u32>,
    pub(super) faults: Vec<MarkerView>,
    pub(super) protocol_events: Vec<MarkerView>,
    /// Narration from the scenario's `caption` statements.
    pub(super) captions: Vec<MarkerView>,
    /// Rejected administrative commands.
    pub(super) rejections: Vec<MarkerView>,
    /// Descriptions of network events, by sequence number. The events carry only a partition or
    /// rule ID, which cannot be resolved after it is removed.
    network_descriptions: BTreeMap<u32, String>,
    pub(super) terms: LeaderTerms,
}

impl Markers {
    /// Adds a marker for `event` if it deserves one. `run` is the state just after the event.
    #[inline(never)]
    pub(super) fn record_event(&mut self, event: &Event<Process>, run: &Run) {
        let lost_leadership = self.terms.record_event(event, &run.nodes);
        if let Some(text) = describe_network_change(event, run)
            && self.network_descriptions.len() < MAX_MARKERS
        {
            self.network_descriptions.insert(event.seq, text);
        }
        if matches!(event.kind, SimEventKind::Fault(Fault::Started)) {
            self.first_starts.entry(event.node).or_insert(event.seq);
        }
        if !self.is_notable(event, lost_leadership) {
            return;
        }
        let view = event_view(event, &run.nodes);
        let view_lane = view.lane;
        let marker = MarkerView {
            at: event.at,
            seq: Some(event.seq),
            text: self.label(event, view, run, lost_leadership),
            is_recovery: is_recovery(event, run),
        };
        if let SimEventKind::Traced(traced) = &event.kind
            && traced.marker() == TimelineMarker::RejectedCommand
            && self.rejections.len() < MAX_MARKERS
        {
            self.rejections.push(marker.clone());
        }
        let lane = match (&event.kind, view_lane) {
            (SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Caption(_))), _) => {
                &mut self.captions
            }
            (_, TimelineLane::Fault) => &mut self.faults,
            _ => &mut self.protocol_events,
        };
        if lane.len() < MAX_MARKERS {
            lane.push(marker);
        }
    }

    /// `lost_leadership` says that the event ends its node's term as a leader.
    fn is_notable(&self, event: &Event<Process>, lost_leadership: bool) -> bool {
        match &event.kind {
            // Initial settings are not faults.
            SimEventKind::Fault(
                Fault::LinkRuleAdded { .. }
                | Fault::DiskChanged { .. }
                | Fault::NodeCostChanged { .. },
            ) => event.at > Time::ZERO,
            // Only restarts are marked. A first start is a join, which has its own trace event.
            SimEventKind::Fault(Fault::Started) => {
                self.first_starts.get(&event.node) != Some(&event.seq)
            }
            SimEventKind::Fault(_) => true,
            SimEventKind::Traced(traced) => match traced.marker() {
                TimelineMarker::Hidden => false,
                TimelineMarker::Plain
                | TimelineMarker::LabelledWithNode
                | TimelineMarker::RejectedCommand => true,
                TimelineMarker::IfLostLeadership => lost_leadership,
            },
            SimEventKind::Sent { .. }
            | SimEventKind::Delivered { .. }
            | SimEventKind::Lost { .. }
            | SimEventKind::TimerFired(_)
            | SimEventKind::WriteCompleted { .. }
            | SimEventKind::Requested { .. }
            | SimEventKind::Replied { .. } => false,
        }
    }

    /// The marker's text. Unlike a row of the event log, it may have to name its own node.
    fn label(
        &self,
        event: &Event<Process>,
        view: EventView,
        run: &Run,
        lost_leadership: bool,
    ) -> String {
        let EventView { lane, node_name, text, .. } = view;
        match (lane, &event.kind) {
            (TimelineLane::Fault, _) if event.node == NodeId::WORLD => {
                self.network_description(event.seq).map_or(text, String::from)
            }
            (TimelineLane::Fault, _) => format!("{node_name} {text}"),
            (_, SimEventKind::Traced(traced)) => match traced.marker() {
                TimelineMarker::LabelledWithNode
                | TimelineMarker::RejectedCommand
                | TimelineMarker::IfLostLeadership => {
                    let prefix = if lost_leadership { "steps down: " } else { "" };
                    format!("{node_name} {prefix}{text}")
                }
                TimelineMarker::Hidden | TimelineMarker::Plain => {
                    traced.describe(&run.nodes).marker_label.unwrap_or(text)
                }
            },
            _ => text,
        }
    }

    /// The saved description of network event `seq`.
    pub(super) fn network_description(&self, seq: u32) -> Option<&str> {
        self.network_descriptions.get(&seq).map(String::as_str)
    }

    /// Keeps only what the first `len` events have recorded.
    pub(super) fn truncate(&mut self, len: u32) {
        self.first_starts.retain(|_, seq| *seq < len);
        self.network_descriptions.retain(|seq, _| *seq < len);
        let Self { faults, protocol_events, captions, rejections, .. } = self;
        for lane in [faults, protocol_events, captions, rejections] {
            lane.retain(|marker| marker.seq.is_some_and(|seq| seq < len));
        }
        self.terms.truncate(len);
    }
}

/// Describes the partition or link rule that `event` adds, if any.
fn describe_network_change(event: &Event<Process>, run: &Run) -> Option<String> {
    let network = run.world.network();
    match &event.kind {
        SimEventKind::Fault(Fault::Partitioned { partition_index }) => {
            let partition = network.partition(*partition_index)?;
            let names = network.partition_side_names(*partition_index);
            Some(format_partition(partition, names, &run.nodes))
        }
        SimEventKind::Fault(Fault::LinkRuleAdded { rule_index }) => {
            let rule = network.rule(rule_index.0)?;
            let names = network.rule_side_names(rule_index.0);
            Some(format_link_rule(rule, names, &run.nodes))
        }
        _ => None,
    }
}

/// Whether the change is one such as `lose 0%`. A new latency or bandwidth never counts, because it
/// may improve some of its links and impair others.
fn only_ends_faults(change: &LinkChange) -> bool {
    let fault_rates = [change.loss_ppm, change.duplicate_ppm, change.reorder_ppm];
    change.latency.is_none()
        && change.bandwidth.is_none()
        && fault_rates.into_iter().flatten().all(|ppm| ppm == 0)
        && change.slowdown_percent.is_none_or(|percent| percent == NORMAL_SPEED_PERCENT)
}

/// Whether the event ends or eases a fault.
fn is_recovery(event: &Event<Process>, run: &Run) -> bool {
    match event.kind {
        SimEventKind::Fault(Fault::Started | Fault::Resumed | Fault::Healed) => true,
        // `before` and `after` are severity scores; lower is healthier.
        SimEventKind::Fault(
            Fault::NodeCostChanged { before, after } | Fault::DiskChanged { before, after },
        ) => after.0 < before.0,
        SimEventKind::Fault(Fault::LinkRuleAdded { rule_index }) => {
            let rule = run.world.network().rule(rule_index.0);
            rule.is_some_and(|rule| only_ends_faults(&rule.change))
        }
        _ => false,
    }
}
