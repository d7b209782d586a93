//! Draws in-flight messages as SVG marks that move with simulated time.

use std::collections::BTreeSet;

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::fact::{InFlightMessageView, MessageClass};
use crate::player::{Player, SelectedItem};
use crate::views::display;
use crate::views::glyph::glyph_path;
use shardlab_layout::chord::{Chord, message_radius, progress};
use shardlab_layout::point::format_px;

/// Above this count, messages are painted on the canvas instead.
pub const MAX_MESSAGE_MARKS: usize = 160;

#[component]
pub fn MessageMarks(
    player: Player,
    plan: Memo<ClusterLayout>,
    small: bool,
    /// There is no canvas underneath, so marks are drawn in throttled mode too.
    #[prop(optional)]
    bare: bool,
) -> impl IntoView {
    let flights = Memo::new(move |_| {
        if !bare && player.throttled.get() {
            return Vec::new();
        }
        player.snapshot.with(|snapshot| {
            plan.with(|plan| {
                let in_cluster = |flight: &&InFlightMessageView| {
                    plan.marks.contains_key(&flight.from.0) && plan.marks.contains_key(&flight.to.0)
                };
                if snapshot.in_flight.iter().filter(in_cluster).count() > MAX_MESSAGE_MARKS {
                    return Vec::new();
                }
                // A duplicated message can coincide with its original, and keys must be unique.
                let mut keys = BTreeSet::new();
                let distinct = snapshot
                    .in_flight
                    .iter()
                    .filter(in_cluster)
                    .filter(|it| keys.insert(message_key(it)));
                distinct.cloned().collect::<Vec<_>>()
            })
        })
    });
    view! {
        <g class="flights">
            <For each=move || flights.get() key=message_key let:flight>
                <MessageMark player=player plan=plan flight=flight small=small />
            </For>
        </g>
    }
}

fn message_key(flight: &InFlightMessageView) -> (u32, u32, u32, u64, u64) {
    (flight.seq, flight.from.0, flight.to.0, flight.sent_at.0, flight.due.0)
}

const FULL_SIZE_NODE_RADIUS: f64 = 22.0;

#[component]
fn MessageMark(
    player: Player,
    plan: Memo<ClusterLayout>,
    flight: InFlightMessageView,
    small: bool,
) -> impl IntoView {
    let seq = flight.seq;
    let (from, to) = (flight.from.0, flight.to.0);
    let (sent_at, due) = (flight.sent_at.0, flight.due.0);
    let chord = Memo::new(move |_| {
        plan.with(|plan| match (plan.marks.get(&from), plan.marks.get(&to)) {
            (Some(a), Some(b)) => Chord::between(a.0, a.1, b.0, b.1, 3.0),
            _ => Chord::default(),
        })
    });
    let form = flight.class;
    // Shrink messages along with the nodes so that they do not cover the names.
    let radius = move || {
        let scale =
            plan.with(|plan| (plan.geometry.node_radius / FULL_SIZE_NODE_RADIUS).clamp(0.6, 1.0));
        message_radius(u64::from(flight.bytes)) * scale
    };
    let selected = Memo::new(move |_| player.is_selected(&SelectedItem::Message(seq)));
    let label = player.read(|session| {
        display::flight(&flight, &session.name(flight.from), &session.name(flight.to))
    });
    let title = label.clone();
    let select = move |extend: bool| {
        player.pause();
        player.select(SelectedItem::Message(seq), extend);
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        select(event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            select(event.shift_key());
        }
    };
    let translation = move || {
        let at = chord.get().at(progress(sent_at, due, player.render_time()));
        format!("translate({},{})", format_px(at.x), format_px(at.y))
    };
    let rotation = move || {
        if matches!(form, MessageClass::Response | MessageClass::Request | MessageClass::Accept) {
            format!("rotate({})", format_px(chord.get().angle_degrees()))
        } else {
            String::new()
        }
    };
    view! {
        <g
            class=format!("flight {}", form.name())
            class:chosen=move || selected.get()
            data-flight=seq
            data-kind=flight.kind
            data-role="flight"
            role=(!small).then_some("button")
            tabindex=move || (!small).then(|| if player.playing.get() { "-1" } else { "0" })
            aria-label=(!small).then_some(label)
            transform=translation
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{title}</title>
            <circle class="flight-reach" r="12"></circle>
            <path class="flight-shape" d=move || glyph_path(form, radius()) transform=rotation></path>
        </g>
    }
}
