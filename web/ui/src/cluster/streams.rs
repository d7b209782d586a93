//! Draws data transfers between nodes as ribbons whose width shows the rate.
//!
//! `layout.node_circles` holds the center and radius of each drawn node, by node ID. A ribbon has
//! three paths: a wide invisible click target, a translucent band and moving dashes.

use std::collections::BTreeSet;

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::{Player, SelectedItem};
use shardlab_layout::chord::{Chord, stream_width};
use shardlab_layout::point::format_px;
use shardlab_layout::unit;

/// Negative, so that ribbons curve toward the center of the cluster.
const RIBBON_BEND: f64 = -0.22;
/// Nodes in a row need a higher arch to clear those between them.
const ROW_RIBBON_BEND: f64 = -0.95;
const NO_SIDEWAYS_SHIFT: f64 = 0.0;
const DASH_SPEED_PX_PER_SECOND: f64 = 48.0;
/// The dash animation repeats with this period.
const DASH_CYCLE_MICROS: u64 = 4_000_000;

#[component]
pub fn Streams(player: Player, layout: Memo<ClusterLayout>, thumbnail: bool) -> impl IntoView {
    let pairs = Memo::new(move |_| {
        player.snapshot.with(|snapshot| {
            layout.with(|layout| {
                snapshot
                    .streams
                    .iter()
                    .filter(|stream| {
                        layout.node_circles.contains_key(&stream.from.0)
                            && layout.node_circles.contains_key(&stream.to.0)
                    })
                    .map(|stream| (stream.from.0, stream.to.0))
                    .collect::<BTreeSet<_>>()
            })
        })
    });
    view! {
        <g class="streams">
            <For each=move || pairs.get() key=|pair| *pair let:pair>
                <StreamMark player=player layout=layout pair=pair thumbnail=thumbnail />
            </For>
        </g>
    }
}

#[component]
fn StreamMark(
    player: Player,
    layout: Memo<ClusterLayout>,
    /// Source and destination node IDs.
    pair: (u32, u32),
    thumbnail: bool,
) -> impl IntoView {
    let stream_and_max_rate = player.watch_snapshot(move |snapshot| {
        let max_rate =
            snapshot.streams.iter().map(|stream| stream.bytes_per_second).max().unwrap_or(0);
        snapshot
            .streams
            .iter()
            .find(|stream| (stream.from.0, stream.to.0) == pair)
            .map(|stream| (*stream, max_rate))
    });
    let names = player.watch_snapshot(move |snapshot| {
        let name = |id: u32| {
            snapshot
                .nodes
                .iter()
                .find(|node| node.id.0 == id)
                .map(|node| node.name.clone())
                .unwrap_or_default()
        };
        (name(pair.0), name(pair.1))
    });
    let path = move || {
        layout.with(|layout| {
            match (layout.node_circles.get(&pair.0), layout.node_circles.get(&pair.1)) {
                (Some(&(source, source_radius)), Some(&(target, target_radius))) => {
                    let bend =
                        if layout.bucket_row.is_some() { ROW_RIBBON_BEND } else { RIBBON_BEND };
                    Chord::between(source, source_radius, target, target_radius, NO_SIDEWAYS_SHIFT)
                        .curved_path(layout.geometry.center, bend)
                }
                _ => String::new(),
            }
        })
    };
    let width = move || {
        stream_and_max_rate.get().map_or(1.5, |(stream, max_rate)| {
            stream_width(stream.bytes_per_second as f64, max_rate as f64)
        })
    };
    let description = move || {
        stream_and_max_rate
            .get()
            .map(|(stream, _)| {
                let (from, to) = names.get();
                format!(
                    "{from} streams keys to {to}: {} transferred, {} remaining, {}/s",
                    unit::count(stream.keys as f64),
                    unit::count(stream.unsent_keys as f64),
                    unit::bytes(stream.bytes_per_second as f64)
                )
            })
            .unwrap_or_default()
    };
    let selection =
        move || SelectedItem::Link { from: names.get_untracked().0, to: names.get_untracked().1 };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(selection(), event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if matches!(event.key().as_str(), "Enter" | " ") {
            event.prevent_default();
            event.stop_propagation();
            player.toggle_selection(selection(), event.shift_key());
        }
    };
    // Animate from simulated time, so that the dashes stop when playback does.
    let dash_offset = move || {
        let seconds = (player.clock.get() % DASH_CYCLE_MICROS) as f64 / 1e6;
        format_px(-seconds * DASH_SPEED_PX_PER_SECOND)
    };
    view! {
        <g class="stream" data-role="stream" data-link=move || format!("{}~{}", names.get().0, names.get().1) role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-label=move || (!thumbnail).then(description) on:click=on_click on:keydown=on_keydown>
            <title>{description}</title>
            <path class="stream-hit-area" d=path></path>
            <path class="stream-track" d=path style:stroke-width=move || format!("{}px", format_px(width()))></path>
            <path class="stream-flow" d=path style:stroke-width=move || format!("{}px", format_px((width() * 0.45).clamp(1.5, 3.5))) style:stroke-dashoffset=dash_offset></path>
        </g>
    }
}
