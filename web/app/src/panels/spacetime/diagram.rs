//! Chooses the nodes, messages and events that the space-time diagram shows.
//!
//! A whole run has far too many messages, so the diagram shows a window that ends at the playhead.
//! It walks back through the trace until it has `MAX_MESSAGES`, finding each one's send event as
//! the cause of its arrival. The window starts at the earliest of those sends. Background messages,
//! such as an idle cluster's heartbeats, are left out.
//!
//! A lab can ask for labelled arrows. Labels need room, so the window then ends after a few message
//! delays, however few messages it has.

use crate::panels::caption::Direction;
use shardlab_layout::wording::readable;
use shardlab_ui::lab::MessageLabeler;
use shardlab_ui::player::session::{
    EventCategory, EventView, NodeId, Role, Session, Snapshot, TimelineLane,
};
use shardlab_ui::player::{Player, SelectedItem};

const MAX_MESSAGES: usize = 90;
/// The length of a window with labelled arrows, in multiples of its newest message's delay.
const LABELLED_SPAN_IN_DELAYS: u64 = 16;
/// How many of the latest events are searched for messages.
const LOOKBACK_EVENTS: usize = 900;
const MAX_LIFELINES: usize = 24;
/// If not all nodes fit, the clients keep at least this many lifelines.
const MIN_CLIENT_LIFELINES: usize = 8;
/// How far back the diagram reaches if no message has arrived recently.
const DEFAULT_SPAN_MICROS: u64 = 10_000;
const MIN_SPAN_MICROS: u64 = 1_000;
const MIN_MARGIN_MICROS: u64 = 100;

/// A delivered, lost or in-flight message.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct MessageArrow {
    /// Sequence number of the arrival or loss event, or of the send event while in flight.
    pub(super) seq: u32,
    pub(super) sent_micros: u64,
    pub(super) sender: NodeId,
    pub(super) arrival_micros: u64,
    pub(super) receiver: NodeId,
    pub(super) lost: bool,
    pub(super) color_class: &'static str,
    pub(super) text: String,
    /// A short name to draw on the arrow.
    pub(super) label: Option<String>,
}

/// A protocol event or fault on a lifeline.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct EventDot {
    pub(super) seq: u32,
    pub(super) micros: u64,
    pub(super) node: NodeId,
    pub(super) fault: bool,
    pub(super) text: String,
}

/// The horizontal line on which a node's messages start and end.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Lifeline {
    pub(super) node: NodeId,
    pub(super) name: String,
}

/// The contents of the diagram, before they are scaled to the screen.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Diagram {
    pub(super) lifelines: Vec<Lifeline>,
    pub(super) messages: Vec<MessageArrow>,
    pub(super) dots: Vec<EventDot>,
    /// `start..end` is the window of time shown, in microseconds.
    pub(super) start: u64,
    pub(super) end: u64,
}

impl Diagram {
    /// Builds the diagram from the events just before the playhead.
    pub(super) fn build(
        session: &Session,
        snapshot: &Snapshot,
        labeler: Option<MessageLabeler>,
    ) -> Self {
        let now = session.now().0;
        let events = session.recent_foreground_events(LOOKBACK_EVENTS);
        let mut diagram = Self { lifelines: lifelines(snapshot), ..Self::default() };
        diagram.add_finished_messages(session, &events, labeler);
        let first_send = diagram.messages.iter().map(|message| message.sent_micros).min();
        let start = first_send.unwrap_or(now.saturating_sub(DEFAULT_SPAN_MICROS));
        diagram.add_messages_in_flight(session, snapshot, labeler);
        diagram.add_dots(&events, start);
        diagram.start = start.min(now.saturating_sub(MIN_SPAN_MICROS));
        diagram.end = diagram.window_end(now);
        diagram
    }

    /// The position of the node's lifeline from the top, if it has one.
    pub(super) fn row(&self, node: NodeId) -> Option<usize> {
        self.lifelines.iter().position(|lifeline| lifeline.node == node)
    }

    fn has_lifeline(&self, node: NodeId) -> bool {
        self.row(node).is_some()
    }

    /// Adds the latest messages that were delivered or lost. `events` is sorted by sequence number.
    fn add_finished_messages(
        &mut self,
        session: &Session,
        events: &[EventView],
        labeler: Option<MessageLabeler>,
    ) {
        let by_seq = |seq: u32| {
            events.binary_search_by_key(&seq, |event| event.seq).ok().map(|index| &events[index])
        };
        for event in events.iter().rev().filter(|event| event.lane == TimelineLane::Network) {
            // An arrival or loss is caused by its send event; other network events are skipped.
            let Some(send_event) = event.cause.and_then(by_seq) else { continue };
            let EventCategory::Sent(class) = send_event.category else { continue };
            let (sender, receiver) = (send_event.node, event.node);
            if sender == receiver || !self.has_lifeline(sender) || !self.has_lifeline(receiver) {
                continue;
            }
            let label = labeler.and_then(|labeler| labeler(session, send_event.seq));
            if labeler.is_some() && label.is_none() {
                continue;
            }
            if label.is_some() && self.is_before_labelled_window(event.at.0) {
                break;
            }
            self.messages.push(MessageArrow {
                label,
                seq: event.seq,
                sent_micros: send_event.at.0,
                sender,
                arrival_micros: event.at.0,
                receiver,
                lost: event.category == EventCategory::Lost,
                color_class: class.color_group().css_class(),
                text: readable(&send_event.text),
            });
            if self.messages.len() >= MAX_MESSAGES {
                break;
            }
        }
    }

    fn is_before_labelled_window(&self, micros: u64) -> bool {
        self.messages.first().is_some_and(|newest| {
            let delay = (newest.arrival_micros - newest.sent_micros).max(MIN_SPAN_MICROS);
            micros + LABELLED_SPAN_IN_DELAYS * delay < newest.arrival_micros
        })
    }

    fn add_messages_in_flight(
        &mut self,
        session: &Session,
        snapshot: &Snapshot,
        labeler: Option<MessageLabeler>,
    ) {
        let in_flight = snapshot.in_flight.iter();
        let foreground = in_flight.filter(|message| !session.sends_background_message(message.seq));
        for message in foreground.take(MAX_MESSAGES) {
            let label = labeler.and_then(|labeler| labeler(session, message.seq));
            let is_left_out = labeler.is_some() && label.is_none();
            if !is_left_out && self.has_lifeline(message.from) && self.has_lifeline(message.to) {
                self.messages.push(MessageArrow {
                    label,
                    seq: message.seq,
                    sent_micros: message.sent_at.0,
                    sender: message.from,
                    arrival_micros: message.due.0,
                    receiver: message.to,
                    lost: false,
                    color_class: message.class.color_group().css_class(),
                    text: readable(&message.text),
                });
            }
        }
    }

    /// Adds the protocol events and faults from the time `start` on.
    fn add_dots(&mut self, events: &[EventView], start: u64) {
        for event in events {
            let is_notable = matches!(event.lane, TimelineLane::Protocol | TimelineLane::Fault);
            if is_notable && event.at.0 >= start && self.has_lifeline(event.node) {
                self.dots.push(EventDot {
                    seq: event.seq,
                    micros: event.at.0,
                    node: event.node,
                    fault: event.lane == TimelineLane::Fault,
                    text: readable(&event.text),
                });
            }
        }
    }

    /// The end of the window, which is near the playhead `now` unless the cluster has gone idle.
    fn window_end(&self, now: u64) -> u64 {
        let start = self.start;
        let arrivals = self.messages.iter().map(|arrow| arrow.arrival_micros);
        let last_activity = arrivals.chain(self.dots.iter().map(|dot| dot.micros)).max();
        // A long idle period would squeeze the messages against the left edge, so it is cut off at
        // a quarter of the active time.
        let end = last_activity.map_or(now, |last_activity| {
            let active_micros = last_activity.saturating_sub(start);
            now.min(start + active_micros / 4 * 5)
        });
        // Messages in flight end after the playhead, so they need a margin on the right.
        let margin = (end - start) / 12 + MIN_MARGIN_MICROS;
        end + margin
    }

    pub(super) fn selected_message(&self, player: Player) -> Option<&MessageArrow> {
        self.messages.iter().find(|arrow| player.is_selected(&SelectedItem::Event(arrow.seq)))
    }

    /// The sequence number of the message before or after the selected one. Without a selection,
    /// this is the last or the first message.
    pub(super) fn adjacent_message(&self, player: Player, direction: Direction) -> Option<u32> {
        let current = self.selected_message(player).map(|arrow| arrow.seq);
        let seqs = self.messages.iter().map(|arrow| arrow.seq);
        match direction {
            Direction::Backward => {
                seqs.filter(|seq| current.is_none_or(|current| *seq < current)).max()
            }
            Direction::Forward => {
                seqs.filter(|seq| current.is_none_or(|current| *seq > current)).min()
            }
        }
    }
}

/// The nodes to draw from top to bottom, with the clients first.
fn lifelines(snapshot: &Snapshot) -> Vec<Lifeline> {
    let with_role = |role: Role| snapshot.nodes.iter().filter(move |node| node.role == role);
    let server_roles = [Role::Controller, Role::Storage, Role::Replica, Role::IdGenerator];
    let servers: Vec<_> = server_roles.into_iter().flat_map(with_role).collect();
    // An arrow needs a lifeline at each end, so the clients must not crowd out the servers.
    let max_clients = MAX_LIFELINES.saturating_sub(servers.len()).max(MIN_CLIENT_LIFELINES);
    let nodes = with_role(Role::Client).take(max_clients).chain(servers).take(MAX_LIFELINES);
    nodes.map(|node| Lifeline { node: node.id, name: node.name.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn many_clients_leave_room_for_the_servers() {
        let reads: Vec<_> = (1..=30).map(|client| format!("at 1s c{client}: get x")).collect();
        let text = format!("raft 3 nodes\n{}\nend 2s", reads.join("\n"));
        let mut session = Session::open(shardlab::LABS, &text);
        while !session.compute(u32::MAX) {}
        session.seek(session.end());
        let lifelines = lifelines(&session.snapshot());
        assert_eq!(lifelines.len(), MAX_LIFELINES);
        assert!(lifelines.iter().any(|lifeline| lifeline.name == "n3"));
    }
}
