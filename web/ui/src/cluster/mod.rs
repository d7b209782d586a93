//! Cluster drawing shared by the labs: the ring, nodes, clients, messages and partitions.
//!
//! [`RingView`] stacks the layers of one cluster, each from its own submodule, and all of them take
//! their positions from one [`ClusterLayout`]. The Raft lab assembles some of the same layers
//! around a replica group.
//!
//! A *token* is a node's position on a hash ring. A *partition* of the key space is a fixed part of
//! it, used by strategies without tokens; the `partitions` module is about network partitions
//! instead. The *band* is the colored ring that shows ownership, and a *slice* is an arc of it with
//! one owner. The crate root defines the other terms.

pub mod arcs;
pub mod buckets;
pub mod clients;
pub mod guide;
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

use crate::lab::{PlottedMetric, StageContext, StageLayers};
use crate::player::Player;
use layout::{COMPACT_HEIGHT, ClusterLayout};
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_layout::unit;
use trails::TrailCanvas;

/// The charts of the labs that place keys on a ring.
pub const TIME_SERIES_METRICS: &[PlottedMetric] = &[
    PlottedMetric { keyword: "unavailable", title: "Unavailable keys" },
    PlottedMetric { keyword: "moved-bytes", title: "Data moved so far" },
];

/// Approximate width of a title character, in pixels.
const CHAR_WIDTH: f64 = 8.0;

/// A narrower frame gets an abbreviated subtitle.
const NARROW_WIDTH: f64 = 300.0;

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
                <RingView player cluster frame=ctx.frame(cluster) thumbnail overlay />
            </For>
        }
        .into_any(),
        ..StageLayers::default()
    }
}

/// One background canvas per cluster for the fading trails of messages.
pub fn trail_canvases(ctx: StageContext) -> impl IntoView {
    let StageContext { player, thumbnail, clusters, .. } = ctx;
    view! {
        <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
            <TrailCanvas player cluster frame=ctx.frame(cluster) thumbnail />
        </For>
    }
}

/// A strategy's keyword as a heading, such as "Hash ring" for `ring`.
#[must_use]
pub fn strategy_heading(keyword: &str) -> String {
    if matches!(keyword, "ring" | "quorum") {
        return "Hash ring".to_owned();
    }
    let mut heading = keyword.to_owned();
    if let Some(initial) = heading.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    heading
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

impl RingTitle {
    /// The most detailed title that fits in `width` pixels, or else the shortest.
    fn text(self, width: f64) -> String {
        let Self { name, strategy, vnodes, replicas, activity } = self;
        let vnode_suffix =
            if vnodes > 1 { format!(", {vnodes} virtual nodes") } else { String::new() };
        let replica_suffix =
            if replicas > 1 { format!(", {replicas} replicas") } else { String::new() };
        let is_named = !name.is_empty() && name != strategy;
        let heading =
            if is_named { format!("{name} · {strategy}") } else { strategy_heading(&strategy) };
        let full = format!("{heading}{vnode_suffix}{replica_suffix}");
        let abbreviated = full.replace("virtual nodes", "vnodes");
        let shortest = if name.is_empty() { strategy } else { name };
        // Reserve space for the activity label and the two spaces before it.
        let reserved_chars = activity.map_or(0, |activity| activity.len() + 2);
        let max_chars = ((width / CHAR_WIDTH) as usize).saturating_sub(reserved_chars);
        [full, abbreviated, heading]
            .into_iter()
            .find(|text| text.len() <= max_chars)
            .unwrap_or(shortest)
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
struct KeyCounts {
    live: u64,
    replicas: u32,
    moved: u64,
    unavailable: u64,
    lost: u64,
}

/// A part of the subtitle, with the CSS class that colors it.
struct SubtitleSpan {
    class: &'static str,
    text: String,
}

impl KeyCounts {
    /// The key count followed by the other nonzero counts, such as "1,000 keys · 200 moved".
    fn subtitle(self, is_narrow: bool) -> Vec<SubtitleSpan> {
        let total = unit::format_value(self.live as f64, "keys");
        let mut spans = vec![SubtitleSpan { class: "neutral", text: total }];
        let mut push_count = |count: u64, class: &'static str, label: &str| {
            if count > 0 {
                let text = format!(" · {} {label}", unit::count(count as f64));
                spans.push(SubtitleSpan { class, text });
            }
        };
        // A replicated key counts as moved even if its other copies stay where they are.
        let has_room = !is_narrow && self.unavailable == 0 && self.lost == 0;
        let moved_label = if self.replicas > 1 && has_room {
            format!("moved a copy (of {})", self.replicas)
        } else {
            "moved".to_owned()
        };
        push_count(self.moved, "moved", &moved_label);
        push_count(self.unavailable, "waiting", if is_narrow { "unavail." } else { "unavailable" });
        push_count(self.lost, "fault", "lost");
        // When space is short, drop the total key count and the separator that follows it.
        if is_narrow && spans.len() > 2 {
            spans.remove(0);
            spans[0].text = spans[0].text.replace(" · ", "");
        }
        spans
    }
}

/// The two lines of text above a cluster. A short frame has room only for the first.
#[derive(Clone, Copy)]
struct Heading {
    title: Memo<Option<RingTitle>>,
    key_counts: Memo<Option<KeyCounts>>,
    frame: Memo<Rect>,
    is_short: Memo<bool>,
    is_narrow: Memo<bool>,
}

impl Heading {
    fn watch(player: Player, cluster: usize, frame: Memo<Rect>) -> Self {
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
            snapshot.clusters.get(cluster).map(|state| KeyCounts {
                live: state.live_keys,
                replicas: state.replicas,
                moved: state.moved_keys,
                unavailable: state.unavailable_keys,
                lost: state.lost_keys,
            })
        });
        let is_short = Memo::new(move |_| frame.get().height < COMPACT_HEIGHT);
        let is_narrow = Memo::new(move |_| frame.get().width < NARROW_WIDTH);
        Self { title, key_counts, frame, is_short, is_narrow }
    }

    fn title_line(self, layout: Memo<ClusterLayout>) -> impl IntoView {
        let Self { title, frame, is_short, .. } = self;
        let title_text =
            move || title.get().map_or_else(String::new, |title| title.text(frame.get().width));
        let activity = move || title.get().and_then(|title| title.activity);
        let height_above_drawing = move || if is_short.get() { 8.0 } else { 28.0 };
        view! {
            <text
                class="ring-title"
                x=move || format_px(layout.read().geometry.center.x)
                y=move || format_px(layout.read().geometry.top - height_above_drawing())
                text-anchor="middle"
            >
                {title_text}
                <tspan class="ring-activity" class:busy=move || activity().is_some()>
                    {move || activity().map(|activity| format!("  {activity}"))}
                </tspan>
            </text>
        }
    }

    fn subtitle_line(self, layout: Memo<ClusterLayout>) -> impl IntoView {
        let Self { key_counts, is_short, is_narrow, .. } = self;
        let spans = move || {
            let spans = key_counts.get().unwrap_or_default().subtitle(is_narrow.get());
            let tspan = |span: SubtitleSpan| view! { <tspan class=span.class>{span.text}</tspan> };
            spans.into_iter().map(tspan).collect_view()
        };
        view! {
            <text
                class="ring-subtitle"
                display=move || is_short.get().then_some("none")
                x=move || format_px(layout.read().geometry.center.x)
                y=move || format_px(layout.read().geometry.top - 10.0)
                text-anchor="middle"
            >
                {spans}
            </text>
        }
    }
}

/// One cluster with its title, drawn as a hash ring or, under modulo hashing, as buckets.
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
    let heading = Heading::watch(player, cluster, frame);
    let cluster_name = move || heading.title.get().map(|title| title.name);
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
        <g class="ring" data-role="ring" data-cluster=cluster_name>
            <Show when=move || !thumbnail>
                {heading.title_line(layout)}
                {heading.subtitle_line(layout)}
            </Show>
            <Show
                when=move || layout.read().bucket_row.is_none()
                fallback=move || view! { <buckets::Buckets player cluster layout /> }
            >
                <arcs::Arcs player=player cluster=cluster layout=layout />
                <keys::Keys player=player cluster=cluster layout=layout />
            </Show>
            <streams::Streams player=player layout=layout thumbnail=thumbnail />
            <Show when=move || !thumbnail>{overlay(player, cluster, layout)}</Show>
            <partitions::PartitionLines player=player layout=layout />
            <clients::InnerNodes player=player layout=layout thumbnail=thumbnail />
            <Show when=move || use_load_bars.get()>
                <load_bars::LoadBars player=player layout=layout thumbnail=thumbnail />
            </Show>
            <For each=individual_nodes key=|id| *id let:id>
                <node::NodeMark player=player layout=layout id=id thumbnail=thumbnail />
            </For>
            <messages::MessageMarks player=player layout=layout thumbnail=thumbnail />
        </g>
    }
}

/// The CSS transform that moves a mark from the origin to `center`.
fn css_translation(center: Point) -> String {
    format!("translate({}px,{}px)", format_px(center.x), format_px(center.y))
}

/// The pointer position relative to the stage's SVG.
#[must_use]
pub fn pointer_position(event: &MouseEvent) -> Option<Point> {
    let target = event.target()?.dyn_into::<web_sys::Element>().ok()?;
    let drawing = target.closest(".stage-drawing").ok()??;
    let bounds = drawing.get_bounding_client_rect();
    Some(Point::new(
        f64::from(event.client_x()) - bounds.left(),
        f64::from(event.client_y()) - bounds.top(),
    ))
}
