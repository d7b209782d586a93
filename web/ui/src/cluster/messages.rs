//! Draws in-flight messages as SVG marks that move with simulated time, and that a user can select.
//!
//! A mark travels in a straight line from the sender to the receiver. For example, a message
//! that is sent at 10 ms and due at 14 ms is a quarter of the way along at 11 ms.
//!
//! If there are too many messages, only the canvas in [`super::trails`] shows them.

use std::collections::BTreeSet;

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::{InFlightMessageView, MessageClass};
use crate::player::{Player, SelectedItem};
use crate::views::display;
use crate::views::glyph::glyph_path;
use crate::widgets::keyboard::consume_press;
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
    view! {
        <g class="messages">
            <For each=move || messages.get() key=message_key let:message>
                <MessageMark player=player layout=layout message=message thumbnail=thumbnail />
            </For>
        </g>
    }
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
    // A duplicated message can coincide with its original, and the keys of marks must be unique.
    let mut keys = BTreeSet::new();
    in_cluster().filter(|message| keys.insert(message_key(message))).cloned().collect()
}

/// Identifies a mark. The sequence number alone is not enough: a duplicate shares it with its
/// original, and editing the scenario can give it to a different message.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct MessageKey {
    seq: u32,
    from: u32,
    to: u32,
    sent_at: u64,
    due: u64,
    text: String,
}

fn message_key(message: &InFlightMessageView) -> MessageKey {
    let InFlightMessageView { seq, from, to, sent_at, due, text, .. } = message;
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

#[component]
fn MessageMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    message: InFlightMessageView,
    thumbnail: bool,
) -> impl IntoView {
    let MessageKey { seq, from, to, sent_at, due, .. } = message_key(&message);
    let chord = Memo::new(move |_| {
        layout.with(|layout| layout.chord(from, to, PATH_OFFSET_PX).unwrap_or_default())
    });
    let message_class = message.class;
    let selected = Memo::new(move |_| player.is_selected(&SelectedItem::Message(seq)));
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
        let position = chord.get().at(transit_fraction(sent_at, due, player.render_time()));
        format!("translate({},{})", format_px(position.x), format_px(position.y))
    };
    view! {
        <g
            class=format!("message {}", message_class.css_class())
            class:selected=move || selected.get()
            data-message=seq
            data-kind=message.kind
            data-role="message"
            role=(!thumbnail).then_some("button")
            tabindex=move || (!thumbnail).then(|| if player.playing.get() { "-1" } else { "0" })
            aria-label=(!thumbnail).then_some(label)
            transform=translation
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{title}</title>
            <circle class="message-hit-area" r="12"></circle>
            {glyph(layout, chord, message_class, u64::from(message.bytes))}
        </g>
    }
}

/// The shape of a message of this `class` and size, which travels along `chord`.
fn glyph(
    layout: Memo<ClusterLayout>,
    chord: Memo<Chord>,
    class: MessageClass,
    bytes: u64,
) -> impl IntoView {
    // Shrink messages along with the nodes so that they do not cover the names.
    let path = move || {
        let node_radius = layout.with(|layout| layout.geometry.node_radius);
        let scale = (node_radius / FULL_SIZE_NODE_RADIUS).clamp(0.6, 1.0);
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
