//! Draws data transfers between nodes as ribbons whose width shows the rate.
//!
//! A ribbon has three paths: a wide invisible click target, a translucent band and moving dashes.

use std::collections::BTreeSet;

use leptos::prelude::*;
use web_sys::{KeyboardEvent, MouseEvent};

use super::layout::ClusterLayout;
use crate::player::session::Snapshot;
use crate::player::{Player, SelectedItem};
use crate::subscriptions::unsubscribe_on_cleanup;
use crate::widgets::keyboard::consume_press;
use crate::widgets::transient_list::transient_list;
use shardlab_layout::chord::stream_width;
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

/// The two ends of a stream, as node IDs or names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Link<T> {
    from: T,
    to: T,
}

/// The progress of one stream, and the rate against which its ribbon's width is scaled.
#[derive(Clone, Copy, PartialEq)]
struct StreamProgress {
    transferred_keys: f64,
    unsent_keys: f64,
    bytes_per_second: f64,
    /// The rate of the fastest stream in any cluster, so that clusters can be compared.
    max_bytes_per_second: f64,
}

impl StreamProgress {
    /// `None` if there is no stream between these node IDs.
    fn find(snapshot: &Snapshot, from: u32, to: u32) -> Option<Self> {
        let streams = || snapshot.streams.iter();
        let stream = streams().find(|stream| stream.from.0 == from && stream.to.0 == to)?;
        let max_rate = streams().map(|stream| stream.bytes_per_second).max().unwrap_or(0);
        Some(Self {
            transferred_keys: stream.keys as f64,
            unsent_keys: stream.unsent_keys as f64,
            bytes_per_second: stream.bytes_per_second as f64,
            max_bytes_per_second: max_rate as f64,
        })
    }

    fn describe(self, Link { from, to }: Link<String>) -> String {
        format!(
            "{from} streams keys to {to}: {} transferred, {} remaining, {}/s",
            unit::count(self.transferred_keys),
            unit::count(self.unsent_keys),
            unit::bytes(self.bytes_per_second)
        )
    }
}

/// The drawing of one stream.
#[derive(Clone, PartialEq)]
struct Ribbon {
    names: Link<String>,
    path: String,
    progress: StreamProgress,
}

/// One ribbon for each pair of the cluster's nodes that has a stream.
fn lay_out_ribbons(snapshot: &Snapshot, layout: &ClusterLayout) -> Vec<Ribbon> {
    let name = |id: u32| {
        let node = snapshot.nodes.iter().find(|node| node.id.0 == id);
        node.map(|node| node.name.clone()).unwrap_or_default()
    };
    let bend = if layout.bucket_row.is_some() { ROW_RIBBON_BEND } else { RIBBON_BEND };
    let ribbon = |Link { from, to }: Link<u32>| {
        let chord = layout.chord(from, to, NO_SIDEWAYS_SHIFT)?;
        Some(Ribbon {
            names: Link { from: name(from), to: name(to) },
            path: chord.curved_path(layout.geometry.center, bend),
            progress: StreamProgress::find(snapshot, from, to)?,
        })
    };
    let links: BTreeSet<Link<u32>> = snapshot
        .streams
        .iter()
        .map(|stream| Link { from: stream.from.0, to: stream.to.0 })
        .collect();
    links
        .into_iter()
        .filter(|link| layout.has_link(link.from, link.to))
        .filter_map(ribbon)
        .collect()
}

#[component]
pub fn Streams(player: Player, layout: Memo<ClusterLayout>, thumbnail: bool) -> impl IntoView {
    let ribbons = player
        .watch_snapshot(move |snapshot| layout.with(|layout| lay_out_ribbons(snapshot, layout)));
    let key = |ribbon: &Ribbon| ribbon.names.clone();
    let marks = transient_list(
        move || ribbons.get(),
        key,
        move |ribbon| stream_mark(player, ribbon, thumbnail),
    );
    view! { <g class="streams">{marks}</g> }
}

/// Draws a ribbon, whose width is relative to the fastest stream.
fn stream_mark(player: Player, ribbon: ReadSignal<Ribbon>, thumbnail: bool) -> AnyView {
    let names = move || ribbon.read_untracked().names.clone();
    let path = move || ribbon.read().path.clone();
    let width = move || {
        let progress = ribbon.read().progress;
        stream_width(progress.bytes_per_second, progress.max_bytes_per_second)
    };
    let flow_width = move || (width() * 0.45).clamp(1.5, 3.5);
    let flow_offset = move || {
        unsubscribe_on_cleanup();
        dash_offset(player.clock.get())
    };
    let description = move || {
        let progress = ribbon.read().progress;
        progress.describe(names())
    };
    let selection = move || {
        let Link { from, to } = names();
        SelectedItem::Link { from, to }
    };
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        player.toggle_selection(selection(), event.shift_key());
    };
    let on_keydown = move |event: KeyboardEvent| {
        if consume_press(&event) {
            player.toggle_selection(selection(), event.shift_key());
        }
    };
    view! {
        <g
            class="stream"
            data-role="stream"
            data-link=format!("{}~{}", names().from, names().to)
            role=(!thumbnail).then_some("button")
            tabindex=(!thumbnail).then_some("0")
            aria-label=move || (!thumbnail).then(description)
            on:click=on_click
            on:keydown=on_keydown
        >
            <title>{description}</title>
            <path class="stream-hit-area" d=path></path>
            <path class="stream-track" d=path
                style:stroke-width=move || format!("{}px", format_px(width()))></path>
            <path class="stream-flow" d=path
                style:stroke-width=move || format!("{}px", format_px(flow_width()))
                style:stroke-dashoffset=flow_offset></path>
        </g>
    }
    .into_any()
}

/// The position of the dashes. It follows simulated time, so that they stop when playback does.
fn dash_offset(now_micros: u64) -> String {
    let seconds = (now_micros % DASH_CYCLE_MICROS) as f64 / 1e6;
    format_px(-seconds * DASH_SPEED_PX_PER_SECOND)
}
