//! The lines that this lab draws on top of the shared ring diagram.
//!
//! A numbered line leads from the selected key's position on the ring to each node of its
//! preference list. Another kind of line leads from each node that holds hints to the replica for
//! which they are meant. The crate root defines the terms.

use leptos::prelude::*;
use serde::Serialize;

use shardlab_lab_quorum::view_model::{self, HintView};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Point, format_px, ring_angle};
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;

/// The radius of the dot that marks the key, in pixels.
const KEY_RADIUS: f64 = 4.0;
/// A negative bend curves a line toward the ring's center, and a positive one away from it.
const HINT_BEND: f64 = -0.3;
const PREFERENCE_BEND: f64 = 0.2;

/// The hints that one node holds for another.
#[derive(Clone, PartialEq, Serialize)]
struct PendingHints {
    hint: HintView,
    tooltip: String,
}

/// The selected key and the nodes that should store it.
#[derive(Clone, PartialEq, Serialize)]
struct PreferenceList {
    key: String,
    key_hash: u64,
    /// Node IDs, in order of rank.
    replica_ids: Vec<u32>,
}

/// A line from the node that holds hints to their target replica.
#[derive(Clone, Debug, PartialEq)]
struct HintLine {
    path: String,
    label_position: Point,
    count: u32,
    tooltip: String,
}

/// A line from the selected key to one of its replicas.
#[derive(Clone, Debug, PartialEq)]
struct PreferenceLine {
    path: String,
    label_position: Point,
    /// The replica's rank in the preference list, from 1.
    rank: usize,
}

/// The selected key, its position on the ring, and a line to each of its replicas.
#[derive(Clone, Debug, PartialEq)]
struct PreferenceLines {
    key: String,
    key_position: Point,
    lines: Vec<PreferenceLine>,
}

/// `None` if either node is not drawn.
fn hint_line(layout: &ClusterLayout, pending: PendingHints) -> Option<HintLine> {
    let PendingHints { hint, tooltip } = pending;
    let center = layout.geometry.center;
    let from = layout.node_circles.get(&hint.holder.0)?;
    let to = layout.node_circles.get(&hint.target.0)?;
    let chord =
        Chord::between(from.center, from.radius, to.center, to.radius, /* right_offset */ 0.0);
    // The label sits near the holder, pulled inward to follow the curve.
    let label_position = from.center.lerp(to.center, 0.3).lerp(center, 0.15);
    let path = chord.curved_path(center, HINT_BEND);
    Some(HintLine { path, label_position, count: hint.count, tooltip })
}

/// `None` if the replica `node_id` is not drawn.
fn preference_line(
    layout: &ClusterLayout,
    key_position: Point,
    node_id: u32,
    rank: usize,
) -> Option<PreferenceLine> {
    let center = layout.geometry.center;
    let to = layout.node_circles.get(&node_id)?;
    let chord =
        Chord::between(key_position, KEY_RADIUS, to.center, to.radius, /* right_offset */ 0.0);
    // The label sits halfway, pulled slightly inward.
    let label_position = key_position.lerp(to.center, 0.5).lerp(center, 0.12);
    Some(PreferenceLine { path: chord.curved_path(center, PREFERENCE_BEND), label_position, rank })
}

/// The hint lines and preference lines of one cluster.
#[component]
pub fn RingOverlay(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let pending_hints = player.watch(move |session| {
        let with_tooltip = |hint: HintView| {
            let (holder, target) = (session.node_name(hint.holder), session.node_name(hint.target));
            let noun = if hint.count == 1 { "hint" } else { "hints" };
            let tooltip = format!("{holder} stores {} {noun} for {target}", hint.count);
            PendingHints { hint, tooltip }
        };
        view_model::hints(session, cluster).into_iter().map(with_tooltip).collect::<Vec<_>>()
    });
    let hint_lines = Memo::new(move |_| {
        layout.with(|layout| {
            let line = |pending: PendingHints| hint_line(layout, pending);
            pending_hints.get().into_iter().filter_map(line).collect::<Vec<_>>()
        })
    });
    let preference_list = player.watch_text(move |session| {
        let key = player.lookup_key.get();
        if key.is_empty() {
            return None;
        }
        // `watch_text` reruns on scenario edits; this also follows playback, at a limited rate.
        player.coarse_revision.track();
        let key_state = view_model::key_replicas(session, cluster, &key)?;
        // A copy without a rank is on a node outside the key's preference list.
        let replicas = key_state.copies.iter().filter(|replica| replica.preference_rank.is_some());
        let replica_ids: Vec<u32> = replicas.map(|replica| replica.node.0).collect();
        Some(PreferenceList { key, key_hash: key_state.position, replica_ids })
    });
    let preference_lines = Memo::new(move |_| {
        let PreferenceList { key, key_hash, replica_ids } = preference_list.get()?;
        layout.with(|layout| {
            let key_position =
                layout.geometry.center.polar(ring_angle(key_hash), layout.geometry.radius);
            let line = |(rank, node_id): (usize, u32)| {
                preference_line(layout, key_position, node_id, rank)
            };
            let lines = (1..).zip(replica_ids).filter_map(line).collect();
            Some(PreferenceLines { key, key_position, lines })
        })
    });
    view! {
        <g class="quorum-lines">
            {move || hint_lines.get().into_iter().map(draw_hint_line).collect_view()}
            {move || preference_lines.get().map(draw_preference_lines)}
        </g>
    }
}

fn draw_hint_line(line: HintLine) -> impl IntoView {
    view! {
        <g class="hint" data-role="hint">
            <title>{line.tooltip}</title>
            <path class="hint-line" d=line.path></path>
            {label("hint-count", line.label_position, line.count.to_string())}
        </g>
    }
}

fn draw_preference_lines(preference_lines: PreferenceLines) -> impl IntoView {
    let PreferenceLines { key, key_position, lines } = preference_lines;
    let lines = lines.into_iter().map(|line| {
        view! {
            <path class="preference-line" d=line.path></path>
            {label("preference-rank", line.label_position, line.rank.to_string())}
        }
    });
    let Point { x, y } = key_position;
    view! {
        <g class="preference-list" data-role="preference-list">
            {lines.collect_view()}
            <circle class="preference-key" cx=format_px(x) cy=format_px(y)
                r=format_px(KEY_RADIUS)
            ></circle>
            {label("preference-rank", Point::new(x, y - 2.0 * KEY_RADIUS), key)}
        </g>
    }
}

fn label(class: &'static str, position: Point, text: String) -> impl IntoView {
    let (x, y) = (format_px(position.x), format_px(position.y));
    view! { <text class=class x=x y=y text-anchor="middle">{text}</text> }
}
