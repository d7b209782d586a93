//! Cluster drawing shared by the labs: the ring, nodes, clients, messages and partitions.
//!
//! The *stage* is the page's main drawing area, and a `frame` is one cluster's rectangle in it.
//! The `Player` supplies the simulation state at the playback position. `Arcs` draws the ring's
//! ownership, `Streams` the key transfers between nodes, and `InnerNodes` the nodes inside the
//! ring, such as clients.

pub mod arcs;
pub mod buckets;
pub mod clients;
pub mod keys;
pub mod layout;
pub mod load_bars;
pub mod messages;
pub mod node;
pub mod partitions;
pub mod streams;
pub mod trails;

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::MouseEvent;

use crate::lab::{StageContext, StageLayers};
use crate::player::Player;
use layout::{COMPACT_HEIGHT, ClusterLayout};
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_layout::unit;
use trails::TrailCanvas;

/// Approximate width of a title character, in pixels.
const CHAR_WIDTH: f64 = 8.0;

/// Metrics that ring-based labs plot over time.
pub const TIME_SERIES_METRICS: [&str; 5] =
    ["latency", "throughput", "failed", "unavailable", "moved-bytes"];

/// A lab-specific drawing, layered between the keys and the nodes. Takes the cluster index.
pub type RingOverlay = fn(Player, usize, Memo<ClusterLayout>) -> AnyView;

/// Draws each of a lab's clusters as a ring.
#[must_use]
pub fn ring_layers(ctx: StageContext, overlay: RingOverlay) -> StageLayers {
    let StageContext { player, thumbnail, clusters, .. } = ctx;
    StageLayers {
        background: trail_canvases(ctx).into_any(),
        drawing: view! {
            <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
                <RingView player=player cluster=cluster frame=ctx.frame(cluster) thumbnail=thumbnail overlay=overlay />
            </For>
        }.into_any(),
        ..StageLayers::default()
    }
}

/// One background canvas per cluster for the fading trails of messages.
pub fn trail_canvases(ctx: StageContext) -> impl IntoView {
    let StageContext { player, thumbnail, clusters, .. } = ctx;
    view! {
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <TrailCanvas player=player cluster=cluster frame=ctx.frame(cluster) thumbnail=thumbnail />
        </For>
    }
}

#[derive(Clone, PartialEq)]
struct RingTitle {
    name: String,
    strategy: String,
    vnodes: u32,
    replicas: u32,
    /// The change in progress, such as `joining n5`; `None` in steady state.
    activity: Option<String>,
}

#[component]
pub fn RingView(
    player: Player,
    cluster: usize,
    frame: Memo<Rect>,
    /// Draws a non-interactive thumbnail.
    thumbnail: bool,
    /// Omitted in thumbnails.
    overlay: RingOverlay,
) -> impl IntoView {
    let layout = ClusterLayout::watch(player, cluster, frame, thumbnail);
    let title = player.watch_snapshot(move |snapshot| {
        snapshot.clusters.get(cluster).map(|state| RingTitle {
            name: state.name.clone(),
            strategy: state.strategy.clone(),
            vnodes: state.vnodes,
            replicas: state.replicas,
            activity: state.activity.clone(),
        })
    });
    let key_counts = player.watch_snapshot(move |snapshot| {
        snapshot.clusters.get(cluster).map(|state| {
            (state.live_keys, state.moved_keys, state.unavailable_keys, state.lost_keys)
        })
    });
    let is_short = Memo::new(move |_| frame.get().height < COMPACT_HEIGHT);
    let is_narrow = Memo::new(move |_| frame.get().width < 300.0);
    let title_text = move || {
        title.get().map_or_else(
            String::new,
            |RingTitle { name, strategy, vnodes, replicas, activity }| {
                let vnode_suffix =
                    if vnodes > 1 { format!(", {vnodes} vnodes") } else { String::new() };
                let replica_suffix =
                    if replicas > 1 { format!(", {replicas} replicas") } else { String::new() };
                let named = !name.is_empty() && name != strategy;
                let heading =
                    if named { format!("{name} · {strategy}") } else { strategy.clone() };
                // Reserve space for the activity label and the two spaces before it.
                let max_chars = (frame.get().width / CHAR_WIDTH) as usize;
                let max_chars =
                    max_chars.saturating_sub(activity.map_or(0, |activity| activity.len() + 2));
                let fits = |caption: &String| caption.len() <= max_chars;
                let short = if name.is_empty() { strategy } else { name };
                [format!("{heading}{vnode_suffix}{replica_suffix}"), heading]
                    .into_iter()
                    .find(fits)
                    .unwrap_or(short)
            },
        )
    };
    let activity = move || title.get().and_then(|title| title.activity);
    let subtitle = move || {
        let (keys, moved, unavailable, lost) = key_counts.get().unwrap_or_default();
        // Each part is a CSS class and its text.
        let mut parts = vec![("neutral", unit::format_value(keys as f64, "keys"))];
        let mut push_count = |count: u64, class: &'static str, label: &str| {
            if count > 0 {
                parts.push((class, format!(" · {} {label}", unit::count(count as f64))));
            }
        };
        push_count(moved, "moved", "moved");
        push_count(
            unavailable,
            "waiting",
            if is_narrow.get() { "unavail." } else { "unavailable" },
        );
        push_count(lost, "fault", "lost");
        // When space is short, drop the total key count and the separator that follows it.
        if is_narrow.get() && parts.len() > 2 {
            parts.remove(0);
            parts[0].1 = parts[0].1.replace(" · ", "");
        }
        parts
    };
    // With too many storage nodes to draw individually, each is reduced to a load bar.
    let use_load_bars = Memo::new(move |_| {
        layout.with(|layout| layout.storage_ids.len() > load_bars::MAX_NODE_MARKS)
    });
    let individual_nodes = move || {
        if use_load_bars.get() {
            Vec::new()
        } else {
            layout.with(|layout| layout.storage_ids.clone())
        }
    };
    view! {
        <g class="ring" data-role="ring" data-cluster=move || title.get().map(|title| title.name)>
            <Show when=move || !thumbnail>
                <text
                    class="ring-title"
                    x=move || format_px(layout.read().geometry.center.x)
                    y=move || format_px(layout.read().geometry.top - if is_short.get() { 8.0 } else { 28.0 })
                    text-anchor="middle"
                >
                    {title_text}
                    <tspan class="ring-activity" class:busy=move || activity().is_some()>
                        {move || activity().map(|activity| format!("  {activity}"))}
                    </tspan>
                </text>
                <text
                    class="ring-subtitle"
                    display=move || is_short.get().then_some("none")
                    x=move || format_px(layout.read().geometry.center.x)
                    y=move || format_px(layout.read().geometry.top - 10.0)
                    text-anchor="middle"
                >
                    {move || subtitle().into_iter().map(|(class, caption)| view! { <tspan class=class>{caption}</tspan> }).collect_view()}
                </text>
            </Show>
            <Show when=move || layout.read().bucket_row.is_none() fallback=move || view! { <buckets::Buckets player cluster layout /> }>
                <arcs::Arcs player=player cluster=cluster layout=layout />
                <keys::Keys player=player cluster=cluster layout=layout />
            </Show>
            <streams::Streams player=player layout=layout thumbnail=thumbnail />
            <Show when=move || !thumbnail>{overlay(player, cluster, layout)}</Show>
            <partitions::PartitionLines player=player layout=layout />
            <clients::InnerNodes player=player layout=layout thumbnail=thumbnail />
            <Show when=move || use_load_bars.get()><load_bars::LoadBars player=player layout=layout thumbnail=thumbnail /></Show>
            <For each=individual_nodes key=|id| *id let:id>
                <node::NodeMark player=player layout=layout id=id thumbnail=thumbnail />
            </For>
            <messages::MessageMarks player=player layout=layout thumbnail=thumbnail />
        </g>
    }
}

/// The pointer position relative to the stage's SVG.
#[must_use]
pub fn pointer_position(event: &MouseEvent) -> Option<Point> {
    let drawing =
        event.target()?.dyn_into::<web_sys::Element>().ok()?.closest(".stage-drawing").ok()??;
    let bounds = drawing.get_bounding_client_rect();
    Some(Point::new(
        f64::from(event.client_x()) - bounds.left(),
        f64::from(event.client_y()) - bounds.top(),
    ))
}
