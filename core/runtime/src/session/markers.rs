//! Picks the trace events that deserve a [marker](crate::session) on the page's timeline.
//!
//! Nearly all events of a run are messages and timers. The timeline shows only faults, captions and
//! the protocol events that a lab considers notable, such as an election. The markers are part of
//! the run, so returning to a checkpoint also discards the later ones.

mod lane;

use crate::lab::{Process, ScriptEvent, TraceEvent};
use crate::session::describe::{
    NORMAL_SPEED_PERCENT, event_view, format_link_rule, format_partition,
};
use crate::session::terms::LeaderTerms;
use crate::session::view_model::{EventView, MarkerView, TimelineLane};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use lane::Lane;
use shardlab_base::description::TimelineMarker;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_sim::{Event, Fault, LinkChange, SimEventKind, World};

/// Beyond this count, the earliest and the latest rejections are kept, in equal numbers.
const MAX_REJECTIONS: usize = 256;
/// Beyond this count, the event log describes the oldest network changes without their nodes.
const MAX_NETWORK_DESCRIPTIONS: usize = 256;

/// A list that checkpoints share. Changing it copies only the pointers to its items.
pub(super) type SharedList<T> = Rc<Vec<Rc<T>>>;

/// An administrative command that a node has rejected.
#[derive(Debug)]
pub struct Rejection {
    pub at: Time,
    pub node: NodeId,
    /// The command in the node's own words; empty if the node does not name it.
    pub command: String,
    pub reason: String,
    /// The marker's text, which has both the node's name and the reason.
    pub text: String,
}

/// The text of a network event. The event carries only a partition or rule ID, which cannot be
/// resolved after it is removed.
#[derive(Debug)]
struct NetworkDescription {
    seq: u32,
    text: String,
}

/// The markers of all events so far. Each list is in trace order.
#[derive(Clone, Debug, Default)]
pub(super) struct Markers {
    started_nodes: Rc<BTreeSet<NodeId>>,
    pub(super) faults: Lane,
    pub(super) protocol_events: Lane,
    /// Narration from the scenario's `caption` statements.
    pub(super) captions: Lane,
    pub(super) rejections: SharedList<Rejection>,
    network_descriptions: SharedList<NetworkDescription>,
    pub(super) terms: LeaderTerms,
}

impl Markers {
    /// Adds a marker for `event` if it deserves one. `world` is the state just after the event.
    #[inline(never)]
    pub(super) fn record_event(
        &mut self,
        event: &Event<Process>,
        world: &World<Process>,
        nodes: &NodeTable,
    ) {
        // Only restarts are marked. A first start is a join, which has its own trace event.
        if matches!(event.kind, SimEventKind::Fault(Fault::Started))
            && !self.started_nodes.contains(&event.node)
        {
            Rc::make_mut(&mut self.started_nodes).insert(event.node);
            return;
        }
        let lost_leadership = self.terms.record_event(event, nodes);
        if let Some(text) = describe_network_change(event, world, nodes) {
            let descriptions = Rc::make_mut(&mut self.network_descriptions);
            if descriptions.len() >= MAX_NETWORK_DESCRIPTIONS {
                descriptions.remove(0);
            }
            descriptions.push(Rc::new(NetworkDescription { seq: event.seq, text }));
        }
        if !Self::is_notable(event, lost_leadership) {
            return;
        }
        let view = event_view(event, nodes);
        let view_lane = view.lane;
        let marker = MarkerView {
            at: event.at,
            seq: Some(event.seq),
            text: self.label(event, view, nodes, lost_leadership),
            is_recovery: is_recovery(event, world),
        };
        if let SimEventKind::Traced(traced) = &event.kind
            && traced.marker() == TimelineMarker::RejectedCommand
        {
            let description = traced.describe(nodes);
            self.record_rejection(Rejection {
                at: event.at,
                node: event.node,
                command: description.rejected_command.unwrap_or_default(),
                reason: description.text,
                text: marker.text.clone(),
            });
        }
        let lane = match (&event.kind, view_lane) {
            (SimEventKind::Traced(TraceEvent::Script(ScriptEvent::Caption(_))), _) => {
                &mut self.captions
            }
            (_, TimelineLane::Fault) => &mut self.faults,
            _ => &mut self.protocol_events,
        };
        lane.push(marker);
    }

    fn record_rejection(&mut self, rejection: Rejection) {
        let rejections = Rc::make_mut(&mut self.rejections);
        if rejections.len() >= MAX_REJECTIONS {
            rejections.remove(MAX_REJECTIONS / 2);
        }
        rejections.push(Rc::new(rejection));
    }

    /// `lost_leadership` says that the event ends its node's term as a leader.
    fn is_notable(event: &Event<Process>, lost_leadership: bool) -> bool {
        match &event.kind {
            // Initial settings are not faults.
            SimEventKind::Fault(
                Fault::LinkRuleAdded { .. }
                | Fault::DiskChanged { .. }
                | Fault::NodeCostChanged { .. },
            ) => event.at > Time::ZERO,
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
        nodes: &NodeTable,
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
                    traced.describe(nodes).marker_label.unwrap_or(text)
                }
            },
            _ => text,
        }
    }

    /// The saved description of network event `seq`.
    pub(super) fn network_description(&self, seq: u32) -> Option<&str> {
        let descriptions = &self.network_descriptions;
        let index = descriptions.binary_search_by_key(&seq, |description| description.seq).ok()?;
        Some(descriptions[index].text.as_str())
    }
}

/// Describes the partition or link rule that `event` adds, if any.
fn describe_network_change(
    event: &Event<Process>,
    world: &World<Process>,
    nodes: &NodeTable,
) -> Option<String> {
    let network = world.network();
    match &event.kind {
        SimEventKind::Fault(Fault::Partitioned { partition_index }) => {
            let partition = network.partition(*partition_index)?;
            let names = network.partition_side_names(*partition_index);
            Some(format_partition(partition, names, nodes))
        }
        SimEventKind::Fault(Fault::LinkRuleAdded { rule_index }) => {
            let rule = network.rule(rule_index.0)?;
            let names = network.rule_side_names(rule_index.0);
            Some(format_link_rule(rule, names, nodes))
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
fn is_recovery(event: &Event<Process>, world: &World<Process>) -> bool {
    match event.kind {
        SimEventKind::Fault(Fault::Started | Fault::Resumed | Fault::Healed) => true,
        // `before` and `after` are severity scores; lower is healthier.
        SimEventKind::Fault(
            Fault::NodeCostChanged { before, after } | Fault::DiskChanged { before, after },
        ) => after.0 < before.0,
        SimEventKind::Fault(Fault::LinkRuleAdded { rule_index }) => {
            let rule = world.network().rule(rule_index.0);
            rule.is_some_and(|rule| only_ends_faults(&rule.change))
        }
        _ => false,
    }
}
