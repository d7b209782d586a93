//! Space-time (Lamport) diagram: a horizontal lifeline per node and an arrow per message.
//!
//! Times are in microseconds, and `seq` is the sequence number of a trace event. The `false` passed
//! to `player.toggle_selection` replaces the selection instead of adding to it.

use leptos::html;
use leptos::prelude::*;

use shardlab_layout::point::format_px;
use shardlab_layout::space_time::{MessageSegment, lifeline_y, message_segment};
use shardlab_layout::timeline::{TimeScale, ticks};
use shardlab_ui::player::session::{EventCategory, NodeId, Role, Session, Snapshot, TimelineLane};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::measure::use_element_size;

const MAX_MESSAGES: usize = 90;
const LOOKBACK_EVENTS: usize = 900;
const MAX_LIFELINES: usize = 24;
const LABEL_WIDTH: f64 = 96.0;
const AXIS_HEIGHT: f64 = 26.0;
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
    at: u64,
    node: NodeId,
    fault: bool,
    text: String,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Diagram {
    lifelines: Vec<(NodeId, String)>,
    messages: Vec<MessageArrow>,
    dots: Vec<EventDot>,
    start: u64,
    end: u64,
}

/// Builds the diagram from the events just before the playhead.
fn build_diagram(session: &Session, snapshot: &Snapshot) -> Diagram {
    let now = session.now().0;
    let events = session.recent_foreground_events(LOOKBACK_EVENTS);
    // Events are sorted by sequence number.
    let by_seq = |seq: u32| {
        events.binary_search_by_key(&seq, |event| event.seq).ok().map(|index| &events[index])
    };
    let mut lifelines: Vec<(NodeId, String)> = Vec::new();
    for role in [Role::Client, Role::Controller, Role::Storage, Role::Replica, Role::IdGenerator] {
        lifelines.extend(
            snapshot
                .nodes
                .iter()
                .filter(|node| node.role == role)
                .map(|node| (node.id, node.name.clone())),
        );
    }
    lifelines.truncate(MAX_LIFELINES);
    let has_lifeline = |id: NodeId| lifelines.iter().any(|(node_id, _)| *node_id == id);
    let mut messages: Vec<MessageArrow> = Vec::new();
    for event in events.iter().rev().filter(|event| event.lane == TimelineLane::Network) {
        // An arrival or loss is caused by its send event; other network events are skipped.
        let Some(send_event) = event.cause.and_then(by_seq) else { continue };
        let EventCategory::Sent(class) = send_event.category else { continue };
        if send_event.node == event.node
            || !has_lifeline(send_event.node)
            || !has_lifeline(event.node)
        {
            continue;
        }
        let lost = event.category == EventCategory::Lost;
        messages.push(MessageArrow {
            seq: event.seq,
            sent_micros: send_event.at.0,
            sender: send_event.node,
            arrival_micros: event.at.0,
            receiver: event.node,
            lost,
            color_class: class.color_group().css_class(),
            text: send_event.text.clone(),
        });
        if messages.len() >= MAX_MESSAGES {
            break;
        }
    }
    let start = messages
        .iter()
        .map(|message| message.sent_micros)
        .min()
        .unwrap_or(now.saturating_sub(DEFAULT_SPAN_MICROS));
    let in_flight =
        snapshot.in_flight.iter().filter(|it| !session.sends_background_message(it.seq));
    for message in in_flight.take(MAX_MESSAGES) {
        if has_lifeline(message.from) && has_lifeline(message.to) {
            messages.push(MessageArrow {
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
    let dots: Vec<EventDot> = events
        .iter()
        .filter(|event| {
            matches!(event.lane, TimelineLane::Protocol | TimelineLane::Fault)
                && event.at.0 >= start
                && has_lifeline(event.node)
        })
        .map(|event| EventDot {
            seq: event.seq,
            at: event.at.0,
            node: event.node,
            fault: event.lane == TimelineLane::Fault,
            text: event.text.clone(),
        })
        .collect();
    let start = start.min(now.saturating_sub(MIN_SPAN_MICROS));
    // Limit trailing idle time to a quarter of the active time, so that messages stay legible.
    let last = messages
        .iter()
        .map(|arrow| arrow.arrival_micros)
        .chain(dots.iter().map(|dot| dot.at))
        .max();
    let visible_end = last.map_or(now, |last| now.min(start + last.saturating_sub(start) / 4 * 5));
    // Leave a margin for in-flight messages: a twelfth of the visible span, plus 100 µs.
    Diagram {
        lifelines,
        messages,
        dots,
        start,
        end: visible_end + (visible_end - start) / 12 + 100,
    }
}

#[component]
pub fn SpaceTime(player: Player) -> impl IntoView {
    let container = NodeRef::<html::Div>::new();
    // Width and height in pixels.
    let size = use_element_size(container);
    let diagram = Memo::new(move |_| {
        // Rebuild a few times per second during playback, not on every frame.
        player.coarse_revision.track();
        player
            .snapshot
            .with_untracked(|snapshot| player.read(|session| build_diagram(session, snapshot)))
    });
    let scale = Memo::new(move |_| {
        let (start, end) = diagram.with(|diagram| (diagram.start, diagram.end));
        // The plot has a right margin of 12 px, a bottom margin of 8 px and sides of 40 px or more.
        TimeScale::new(start, end, (size.get().0 - LABEL_WIDTH - 12.0).max(40.0))
    });
    let height = move || (size.get().1 - AXIS_HEIGHT - 8.0).max(40.0);
    let y_of = move |diagram: &Diagram, id: NodeId| {
        let index = diagram.lifelines.iter().position(|(node_id, _)| *node_id == id).unwrap_or(0);
        AXIS_HEIGHT + lifeline_y(index, diagram.lifelines.len(), height())
    };
    let selected_message = move |diagram: &Diagram| {
        diagram
            .messages
            .iter()
            .find(|arrow| player.is_selected(&SelectedItem::Event(arrow.seq)))
            .cloned()
    };
    // The left and right arrows are reserved for the timeline.
    let on_keydown = move |event: web_sys::KeyboardEvent| {
        let is_backward = match event.key().as_str() {
            "ArrowUp" => true,
            "ArrowDown" => false,
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        let next = diagram.with_untracked(|diagram| {
            let (current, seqs) =
                (selected_message(diagram), diagram.messages.iter().map(|arrow| arrow.seq));
            let seqs = seqs.filter(|seq| {
                current.as_ref().is_none_or(|arrow| {
                    if is_backward { *seq < arrow.seq } else { *seq > arrow.seq }
                })
            });
            if is_backward { seqs.max() } else { seqs.min() }
        });
        if let Some(seq) = next {
            player.toggle_selection(SelectedItem::Event(seq), false);
        }
    };
    view! {
        <div class="spacetime" node_ref=container data-role="spacetime" tabindex="0" role="application"
            aria-label="Messages. Use the up and down arrows to select one." on:keydown=on_keydown>
            <p class="spacetime-shortcuts" role="status">
                {move || diagram.with(selected_message).map_or_else(|| "↑ ↓ select a message".to_owned(), |arrow| arrow.text)}
            </p>
            <svg
                width=move || format_px(size.get().0)
                height=move || format_px(size.get().1)
                role="group"
                aria-label="Messages over time"
            >
                {move || {
                    ticks(scale.get(), MIN_TICK_GAP)
                        .into_iter()
                        .map(|tick| {
                            let x = format_px(LABEL_WIDTH + tick.x);
                            view! {
                                <line class="spacetime-tick" x1=x.clone() x2=x.clone() y1="20" y2="100%"></line>
                                <text class="spacetime-time" x=x y="14" text-anchor="middle">{tick.label}</text>
                            }
                        })
                        .collect_view()
                }}
                {move || {
                    diagram.with(|diagram| {
                        diagram
                            .lifelines
                            .iter()
                            .map(|(id, name)| {
                                let y = y_of(diagram, *id);
                                let item = SelectedItem::Node(name.clone());
                                view! {
                                    <line class="spacetime-lifeline" x1=format_px(LABEL_WIDTH) x2="100%" y1=format_px(y) y2=format_px(y)></line>
                                    <text class="spacetime-name" x=format_px(LABEL_WIDTH - 10.0) y=format_px(y + 4.0) text-anchor="end"
                                        on:click=move |_| player.toggle_selection(item.clone(), false)>
                                        {name.clone()}
                                    </text>
                                }
                            })
                            .collect_view()
                    })
                }}
                {move || {
                    let scale = scale.get();
                    diagram.with(|diagram| {
                        diagram
                            .messages
                            .iter()
                            .map(|message| {
                                let line = message_segment(
                                    scale,
                                    (message.sent_micros, y_of(diagram, message.sender)),
                                    (message.arrival_micros, y_of(diagram, message.receiver)),
                                    // A lost message stops short of the receiver by half a row,
                                    // which equals the y of the first lifeline.
                                    if message.lost { lifeline_y(0, diagram.lifelines.len(), height()) } else { 0.0 },
                                );
                                let selected = player.is_selected(&SelectedItem::Event(message.seq));
                                view! { <MessageLine line=line color_class=message.color_class lost=message.lost selected=selected text=message.text.clone() seq=message.seq player=player /> }
                            })
                            .collect_view()
                    })
                }}
                {move || {
                    let scale = scale.get();
                    diagram.with(|diagram| {
                        diagram
                            .dots
                            .iter()
                            .map(|dot| {
                                let (x, y) = (LABEL_WIDTH + scale.x(dot.at), y_of(diagram, dot.node));
                                let seq = dot.seq;
                                let shape = if dot.fault { TRIANGLE_PATH } else { CIRCLE_PATH };
                                view! {
                                    <g class=if dot.fault { "spacetime-dot fault" } else { "spacetime-dot" } transform=format!("translate({},{})", format_px(x), format_px(y))
                                        on:click=move |_| player.toggle_selection(SelectedItem::Event(seq), false)>
                                        <title>{dot.text.clone()}</title>
                                        <path d=shape></path>
                                    </g>
                                }
                            })
                            .collect_view()
                    })
                }}
                <line
                    class="spacetime-now"
                    x1=move || format_px(LABEL_WIDTH + scale.get().x(player.clock.get()))
                    x2=move || format_px(LABEL_WIDTH + scale.get().x(player.clock.get()))
                    y1="18"
                    y2="100%"
                ></line>
            </svg>
        </div>
    }
}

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
        <g class=class on:click=move |_| player.toggle_selection(SelectedItem::Event(seq), false)>
            <title>{text}</title>
            <path class="arrow-hit-area" d=path.clone()></path>
            <path class="arrow-line" d=path></path>
            <path class="arrow-head" d=shape transform=head></path>
        </g>
    }
}
