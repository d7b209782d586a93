//! The space-time (Lamport) diagram: a horizontal *lifeline* for each node, and an arrow for each
//! message, from the time at which it was sent to the time at which it arrives.
//!
//! A whole run has far too many messages, so the diagram shows a window that ends at the playhead.
//! It walks back through the trace until it has `MAX_MESSAGES`, finding each one's send event as
//! the cause of its arrival. The window starts at the earliest of those sends. Background messages,
//! such as an idle cluster's heartbeats, are left out. Lengths are in pixels.

use leptos::html;
use leptos::prelude::*;

use shardlab_layout::point::format_px;
use shardlab_layout::space_time::{Endpoint, MessageSegment, lifeline_y, message_segment};
use shardlab_layout::timeline::{TimeScale, ticks};
use shardlab_ui::player::session::{
    EventCategory, EventView, NodeId, Role, Session, Snapshot, TimelineLane,
};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::measure::use_element_size;

const MAX_MESSAGES: usize = 90;
/// How many of the latest events are searched for messages.
const LOOKBACK_EVENTS: usize = 900;
const MAX_LIFELINES: usize = 24;
const LABEL_WIDTH: f64 = 96.0;
const AXIS_HEIGHT: f64 = 26.0;
const RIGHT_MARGIN: f64 = 12.0;
const BOTTOM_MARGIN: f64 = 8.0;
const MIN_PLOT_SIDE: f64 = 40.0;
/// How far back the diagram reaches if no message has arrived recently.
const DEFAULT_SPAN_MICROS: u64 = 10_000;
const MIN_SPAN_MICROS: u64 = 1_000;
const MIN_TICK_GAP: f64 = 110.0;

const TRIANGLE_PATH: &str = "M0 -6L6 5H-6Z";
const CIRCLE_PATH: &str = "M-4 0A4 4 0 1 1 4 0A4 4 0 1 1 -4 0Z";
const CROSS_PATH: &str = "M-4 -4L4 4M4 -4L-4 4";
const ARROWHEAD_PATH: &str = "M-7 -3.5L0 0L-7 3.5";

/// A delivered, lost or in-flight message.
#[derive(Clone, Debug, PartialEq)]
struct MessageArrow {
    /// Sequence number of the arrival or loss event, or of the send event while in flight.
    seq: u32,
    sent_micros: u64,
    sender: NodeId,
    arrival_micros: u64,
    receiver: NodeId,
    lost: bool,
    color_class: &'static str,
    text: String,
}

/// A protocol event or fault on a lifeline.
#[derive(Clone, Debug, PartialEq)]
struct EventDot {
    seq: u32,
    micros: u64,
    node: NodeId,
    fault: bool,
    text: String,
}

#[derive(Clone, Debug, PartialEq)]
struct Lifeline {
    node: NodeId,
    name: String,
}

/// The contents of the diagram, before they are scaled to the screen.
#[derive(Clone, Debug, Default, PartialEq)]
struct Diagram {
    lifelines: Vec<Lifeline>,
    messages: Vec<MessageArrow>,
    dots: Vec<EventDot>,
    /// `start..end` is the window of time shown, in microseconds.
    start: u64,
    end: u64,
}

impl Diagram {
    /// Builds the diagram from the events just before the playhead.
    fn build(session: &Session, snapshot: &Snapshot) -> Self {
        let now = session.now().0;
        let events = session.recent_foreground_events(LOOKBACK_EVENTS);
        let mut diagram = Self { lifelines: lifelines(snapshot), ..Self::default() };
        diagram.add_finished_messages(&events);
        let first_send = diagram.messages.iter().map(|message| message.sent_micros).min();
        let start = first_send.unwrap_or(now.saturating_sub(DEFAULT_SPAN_MICROS));
        diagram.add_messages_in_flight(session, snapshot);
        diagram.add_dots(&events, start);
        diagram.start = start.min(now.saturating_sub(MIN_SPAN_MICROS));
        diagram.end = diagram.window_end(now);
        diagram
    }

    /// The position of the node's lifeline from the top, if it has one.
    fn row(&self, node: NodeId) -> Option<usize> {
        self.lifelines.iter().position(|lifeline| lifeline.node == node)
    }

    fn has_lifeline(&self, node: NodeId) -> bool {
        self.row(node).is_some()
    }

    /// Adds the latest messages that were delivered or lost. `events` is sorted by sequence number.
    fn add_finished_messages(&mut self, events: &[EventView]) {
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
            self.messages.push(MessageArrow {
                seq: event.seq,
                sent_micros: send_event.at.0,
                sender,
                arrival_micros: event.at.0,
                receiver,
                lost: event.category == EventCategory::Lost,
                color_class: class.color_group().css_class(),
                text: send_event.text.clone(),
            });
            if self.messages.len() >= MAX_MESSAGES {
                break;
            }
        }
    }

    fn add_messages_in_flight(&mut self, session: &Session, snapshot: &Snapshot) {
        let in_flight = snapshot.in_flight.iter();
        let foreground = in_flight.filter(|message| !session.sends_background_message(message.seq));
        for message in foreground.take(MAX_MESSAGES) {
            if self.has_lifeline(message.from) && self.has_lifeline(message.to) {
                self.messages.push(MessageArrow {
                    seq: message.seq,
                    sent_micros: message.sent_at.0,
                    sender: message.from,
                    arrival_micros: message.due.0,
                    receiver: message.to,
                    lost: false,
                    color_class: message.class.color_group().css_class(),
                    text: message.text.clone(),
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
                    text: event.text.clone(),
                });
            }
        }
    }

    fn window_end(&self, now: u64) -> u64 {
        let start = self.start;
        let arrivals = self.messages.iter().map(|arrow| arrow.arrival_micros);
        let last = arrivals.chain(self.dots.iter().map(|dot| dot.micros)).max();
        // Limit trailing idle time to a quarter of the active time, so that messages stay legible.
        let end = last.map_or(now, |last| now.min(start + last.saturating_sub(start) / 4 * 5));
        // Leave a margin for in-flight messages: a twelfth of the visible span, plus 100 µs.
        end + (end - start) / 12 + 100
    }

    fn selected_message(&self, player: Player) -> Option<&MessageArrow> {
        self.messages.iter().find(|arrow| player.is_selected(&SelectedItem::Event(arrow.seq)))
    }

    /// The sequence number of the message before or after the selected one. Without a selection,
    /// this is the last or the first message.
    fn adjacent_message(&self, player: Player, is_backward: bool) -> Option<u32> {
        let current = self.selected_message(player).map(|arrow| arrow.seq);
        let seqs = self.messages.iter().map(|arrow| arrow.seq);
        if is_backward {
            seqs.filter(|seq| current.is_none_or(|current| *seq < current)).max()
        } else {
            seqs.filter(|seq| current.is_none_or(|current| *seq > current)).min()
        }
    }
}

/// The nodes to draw from top to bottom, with the clients first.
fn lifelines(snapshot: &Snapshot) -> Vec<Lifeline> {
    let mut lifelines = Vec::new();
    for role in [Role::Client, Role::Controller, Role::Storage, Role::Replica, Role::IdGenerator] {
        let nodes = snapshot.nodes.iter().filter(|node| node.role == role);
        lifelines.extend(nodes.map(|node| Lifeline { node: node.id, name: node.name.clone() }));
    }
    lifelines.truncate(MAX_LIFELINES);
    lifelines
}

/// Selects the item in place of the current selection, or deselects it if it is selected.
fn select(player: Player, item: SelectedItem) {
    player.toggle_selection(item, /* extend */ false);
}

#[component]
pub fn SpaceTime(player: Player) -> impl IntoView {
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let (width, height) = (move || size.get().width, move || size.get().height);
    let diagram = Memo::new(move |_| {
        // Rebuild a few times per second during playback, not on every frame.
        player.coarse_revision.track();
        player
            .snapshot
            .with_untracked(|snapshot| player.read(|session| Diagram::build(session, snapshot)))
    });
    let scale = Memo::new(move |_| {
        let (start, end) = diagram.with(|diagram| (diagram.start, diagram.end));
        TimeScale::new(start, end, (width() - LABEL_WIDTH - RIGHT_MARGIN).max(MIN_PLOT_SIDE))
    });
    let plot_height = move || (height() - AXIS_HEIGHT - BOTTOM_MARGIN).max(MIN_PLOT_SIDE);
    // The left and right arrows are reserved for the timeline.
    let on_keydown = move |event: web_sys::KeyboardEvent| {
        let is_backward = match event.key().as_str() {
            "ArrowUp" => true,
            "ArrowDown" => false,
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        let next = diagram.with_untracked(|diagram| diagram.adjacent_message(player, is_backward));
        if let Some(seq) = next {
            select(player, SelectedItem::Event(seq));
        }
    };
    let status = move || {
        diagram.with(|diagram| match diagram.selected_message(player) {
            Some(arrow) => arrow.text.clone(),
            None => "↑ ↓ select a message".to_owned(),
        })
    };
    let lifelines = move || diagram.with(|diagram| draw_lifelines(player, diagram, plot_height()));
    let messages = move || {
        let scale = scale.get();
        diagram.with(|diagram| draw_messages(player, diagram, scale, plot_height()))
    };
    let dots = move || {
        let scale = scale.get();
        diagram.with(|diagram| draw_dots(player, diagram, scale, plot_height()))
    };
    let playhead_x = move || format_px(LABEL_WIDTH + scale.get().x(player.clock.get()));
    view! {
        <div class="spacetime" node_ref=container data-role="spacetime" tabindex="0"
            role="application" aria-label="Messages. Use the up and down arrows to select one."
            on:keydown=on_keydown>
            <p class="spacetime-shortcuts" role="status">{status}</p>
            <svg
                width=move || format_px(width())
                height=move || format_px(height())
                role="group"
                aria-label="Messages over time"
            >
                {move || draw_time_axis(scale.get())}
                {lifelines}
                {messages}
                {dots}
                <line class="spacetime-now" x1=playhead_x x2=playhead_x y1="18" y2="100%"></line>
            </svg>
        </div>
    }
}

/// The y coordinate of a node's lifeline in a plot of this height.
fn node_y(diagram: &Diagram, node: NodeId, height: f64) -> f64 {
    AXIS_HEIGHT + lifeline_y(diagram.row(node).unwrap_or(0), diagram.lifelines.len(), height)
}

fn draw_time_axis(scale: TimeScale) -> impl IntoView {
    let views = ticks(scale, MIN_TICK_GAP).into_iter().map(|tick| {
        let x = format_px(LABEL_WIDTH + tick.x);
        view! {
            <line class="spacetime-tick" x1=x.clone() x2=x.clone() y1="20" y2="100%"></line>
            <text class="spacetime-time" x=x y="14" text-anchor="middle">{tick.label}</text>
        }
    });
    views.collect_view()
}

fn draw_lifelines(player: Player, diagram: &Diagram, height: f64) -> impl IntoView + use<> {
    let views = diagram.lifelines.iter().map(|lifeline| {
        let y = node_y(diagram, lifeline.node, height);
        let item = SelectedItem::Node(lifeline.name.clone());
        let name = lifeline.name.clone();
        view! {
            <line class="spacetime-lifeline" x1=format_px(LABEL_WIDTH) x2="100%" y1=format_px(y)
                y2=format_px(y)></line>
            <text class="spacetime-name" x=format_px(LABEL_WIDTH - 10.0) y=format_px(y + 4.0)
                text-anchor="end" on:click=move |_| select(player, item.clone())>
                {name}
            </text>
        }
    });
    views.collect_view()
}

fn draw_messages(
    player: Player,
    diagram: &Diagram,
    scale: TimeScale,
    height: f64,
) -> impl IntoView + use<> {
    let views = diagram.messages.iter().map(|message| {
        // A lost message stops short of the receiver by half a row, which equals the y of the first
        // lifeline.
        let shortfall =
            if message.lost { lifeline_y(0, diagram.lifelines.len(), height) } else { 0.0 };
        let line = message_segment(
            scale,
            Endpoint { time: message.sent_micros, y: node_y(diagram, message.sender, height) },
            Endpoint { time: message.arrival_micros, y: node_y(diagram, message.receiver, height) },
            shortfall,
        );
        let selected = player.is_selected(&SelectedItem::Event(message.seq));
        view! {
            <MessageLine line=line color_class=message.color_class lost=message.lost
                selected=selected text=message.text.clone() seq=message.seq player=player />
        }
    });
    views.collect_view()
}

fn draw_dots(
    player: Player,
    diagram: &Diagram,
    scale: TimeScale,
    height: f64,
) -> impl IntoView + use<> {
    let views = diagram.dots.iter().map(|dot| {
        let x = format_px(LABEL_WIDTH + scale.x(dot.micros));
        let y = format_px(node_y(diagram, dot.node, height));
        let class = if dot.fault { "spacetime-dot fault" } else { "spacetime-dot" };
        let shape = if dot.fault { TRIANGLE_PATH } else { CIRCLE_PATH };
        let (seq, text) = (dot.seq, dot.text.clone());
        view! {
            <g class=class transform=format!("translate({x},{y})")
                on:click=move |_| select(player, SelectedItem::Event(seq))>
                <title>{text}</title>
                <path d=shape></path>
            </g>
        }
    });
    views.collect_view()
}

/// One message's arrow, which ends in a cross if the message was lost.
#[component]
fn MessageLine(
    line: MessageSegment,
    color_class: &'static str,
    lost: bool,
    selected: bool,
    text: String,
    seq: u32,
    player: Player,
) -> impl IntoView {
    let path = format!(
        "M{} {}L{} {}",
        format_px(LABEL_WIDTH + line.x1),
        format_px(line.y1),
        format_px(LABEL_WIDTH + line.x2),
        format_px(line.y2)
    );
    let angle = f64::atan2(line.y2 - line.y1, line.x2 - line.x1).to_degrees();
    let head = format!(
        "translate({},{}) rotate({})",
        format_px(LABEL_WIDTH + line.x2),
        format_px(line.y2),
        format_px(angle)
    );
    let shape = if lost { CROSS_PATH } else { ARROWHEAD_PATH };
    let class = format!(
        "arrow {color_class}{}{}",
        if lost { " lost" } else { "" },
        if selected { " selected" } else { "" }
    );
    view! {
        <g class=class on:click=move |_| select(player, SelectedItem::Event(seq))>
            <title>{text}</title>
            <path class="arrow-hit-area" d=path.clone()></path>
            <path class="arrow-line" d=path></path>
            <path class="arrow-head" d=shape transform=head></path>
        </g>
    }
}
