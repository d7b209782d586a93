//! Draws in-flight messages as SVG marks that move with simulated time, and that a user can select.
//!
//! A mark travels in a straight line from the sender to the receiver. For example, a message
//! that is sent at 10 ms and due at 14 ms is a quarter of the way along at 11 ms.
//!
//! If there are too many messages, only the canvas in [`super::trails`] shows them.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::{InFlightMessageView, MessageClass};
use crate::player::{Player, SelectedItem};
use crate::views::display;
use crate::views::glyph::glyph_path;
use crate::widgets::keyboard::consume_press;
use crate::widgets::transient_list::transient_list;
use shardlab_layout::chord::{Chord, message_radius, transit_fraction};
use shardlab_layout::point::format_px;

/// Above this count, messages are painted on the canvas instead.
pub const MAX_MESSAGE_MARKS: usize = 160;

#[component]
pub fn MessageMarks(
    player: Player,
    layout: Memo<ClusterLayout>,
    /// Whether the drawing is a small preview, whose marks take no keyboard focus.
    thumbnail: bool,
) -> impl IntoView {
    let messages = Memo::new(move |_| {
        if player.rendering_throttled.get() {
            return Vec::new();
        }
        player
            .snapshot
            .with(|snapshot| layout.with(|layout| drawn_messages(&snapshot.in_flight, layout)))
    });
    let placed_messages = move || {
        // `messages` derives from `layout`, which must therefore be read first.
        let node_radius = layout.with(|layout| layout.geometry.node_radius);
        let place = |message: InFlightMessageView| PlacedMessage {
            chord: layout.with(|layout| {
                layout.chord(message.from.0, message.to.0, PATH_OFFSET_PX).unwrap_or_default()
            }),
            fraction: transit_fraction(message.sent_at.0, message.due.0, player.render_time()),
            node_radius,
            is_selected: player.is_selected(&SelectedItem::Message(message.seq)),
            is_tab_stop: !player.playing.get(),
            message,
        };
        messages.get().into_iter().map(place).collect::<Vec<_>>()
    };
    let marks = transient_list(placed_messages, message_key, move |placed| {
        message_mark(player, placed, thumbnail)
    });
    view! { <g class="messages">{marks}</g> }
}

/// A message with everything that its mark shows at the playhead.
#[derive(Clone, PartialEq)]
struct PlacedMessage {
    message: InFlightMessageView,
    chord: Chord,
    /// The part of `chord` that the message has travelled.
    fraction: f64,
    node_radius: f64,
    is_selected: bool,
    is_tab_stop: bool,
}

/// The messages within this cluster, or none if there are more than `MAX_MESSAGE_MARKS`.
fn drawn_messages(
    in_flight: &[InFlightMessageView],
    layout: &ClusterLayout,
) -> Vec<InFlightMessageView> {
    let in_cluster =
        || in_flight.iter().filter(|message| layout.has_link(message.from.0, message.to.0));
    if in_cluster().count() > MAX_MESSAGE_MARKS {
        return Vec::new();
    }
    in_cluster().cloned().collect()
}

/// Identifies a mark. The sequence number alone is not enough: a duplicate shares it with its
/// original, and editing the scenario can give it to a different message.
#[derive(Clone, PartialEq, Eq, Hash)]
struct MessageKey {
    seq: u32,
    from: u32,
    to: u32,
    sent_at: u64,
    due: u64,
    text: String,
}

fn message_key(placed: &PlacedMessage) -> MessageKey {
    let InFlightMessageView { seq, from, to, sent_at, due, text, .. } = &placed.message;
    MessageKey {
        seq: *seq,
        from: from.0,
        to: to.0,
        sent_at: sent_at.0,
        due: due.0,
        text: text.clone(),
    }
}

/// Next to smaller nodes, messages are scaled down.
const FULL_SIZE_NODE_RADIUS: f64 = 22.0;
/// Sideways offset of a message's path, which separates the two directions of a link.
const PATH_OFFSET_PX: f64 = 3.0;

fn message_mark(player: Player, placed: ReadSignal<PlacedMessage>, thumbnail: bool) -> AnyView {
    let message = placed.get_untracked().message;
    let (seq, message_class) = (message.seq, message.class);
    // `placed` changes on every frame, but these parts of it seldom do.
    let chord = Memo::new(move |_| placed.read().chord);
    let node_radius = Memo::new(move |_| placed.read().node_radius);
    let is_tab_stop = Memo::new(move |_| placed.read().is_tab_stop);
    let label = player.read(|session| {
        display::describe_message(
            &message,
            &session.node_name(message.from),
            &session.node_name(message.to),
        )
    });
    let title = label.clone();
    let select = move |extend_selection: bool| {
        player.pause();
        player.toggle_selection(SelectedItem::Message(seq), extend_selection);
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select(event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            select(event.shift_key());
        }
    };
    let translation = move || {
        let position = placed.with(|placed| placed.chord.at(placed.fraction));
        format!("translate({},{})", format_px(position.x), format_px(position.y))
    };
    view! {
        <g
            class=format!("message {}", message_class.css_class())
            class:selected=move || placed.read().is_selected
            data-message=seq
            data-kind=message.kind
            data-role="message"
            role=(!thumbnail).then_some("button")
            tabindex=move || (!thumbnail).then(|| if is_tab_stop.get() { "0" } else { "-1" })
            aria-label=(!thumbnail).then_some(label)
            transform=translation
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{title}</title>
            <circle class="message-hit-area" r="12"></circle>
            {glyph(node_radius, chord, message_class, u64::from(message.bytes))}
        </g>
    }
    .into_any()
}

/// The shape of a message of this `class` and size, which travels along `chord`.
fn glyph(
    node_radius: Memo<f64>,
    chord: Memo<Chord>,
    class: MessageClass,
    bytes: u64,
) -> impl IntoView {
    // Shrink messages along with the nodes so that they do not cover the names.
    let path = move || {
        let scale = (node_radius.get() / FULL_SIZE_NODE_RADIUS).clamp(0.6, 1.0);
        glyph_path(class, message_radius(bytes) * scale)
    };
    let points_along_path =
        matches!(class, MessageClass::Response | MessageClass::Request | MessageClass::Accept);
    let rotation = move || {
        if points_along_path {
            format!("rotate({})", format_px(chord.get().angle_degrees()))
        } else {
            String::new()
        }
    };
    view! { <path class="message-shape" d=path transform=rotation></path> }
}
