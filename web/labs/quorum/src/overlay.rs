//! Ring overlay: the selected key's preference list and pending hinted handoffs.

use leptos::prelude::*;

use shardlab_lab_quorum::view_model::{self, HintView};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Circle, Point, format_px, ring_angle};
use shardlab_ui::cluster::layout::ClusterLayout;
use shardlab_ui::player::Player;

/// A line from the node that holds hints to their target replica.
#[derive(Clone, Debug, PartialEq)]
struct HintLine {
    path: String,
    label_position: Point,
    count: u32,
    tooltip: String,
}

/// A key's ring position, and a line to each replica as (path, label position, rank).
#[derive(Clone, Debug, PartialEq)]
struct PreferenceLines {
    key: String,
    key_position: Point,
    lines: Vec<(String, Point, usize)>,
}

#[component]
pub fn RingOverlay(player: Player, cluster: usize, layout: Memo<ClusterLayout>) -> impl IntoView {
    let pending_hints = player.watch(move |session| {
        let with_title = |hint: HintView| {
            let (holder, target) = (session.node_name(hint.holder), session.node_name(hint.target));
            let title = format!("{holder} stores {} hints for {target}", hint.count);
            (hint, title)
        };
        view_model::hints(session, cluster).into_iter().map(with_title).collect::<Vec<_>>()
    });
    let hint_lines = Memo::new(move |_| {
        layout.with(|layout| {
            let line = |(hint, tooltip): (HintView, String)| {
                let Circle { center: from, radius: from_radius } =
                    *layout.node_circles.get(&hint.holder.0)?;
                let Circle { center: to, radius: to_radius } =
                    *layout.node_circles.get(&hint.target.0)?;
                let path =
                    Chord::between(from, from_radius, to, to_radius, /* right_offset */ 0.0);
                // A negative bend curves the line toward the ring's center.
                let path = path.curved_path(layout.geometry.center, -0.3);
                // The label sits near the holder, pulled inward to follow the curve.
                let label_position = from.lerp(to, 0.3).lerp(layout.geometry.center, 0.15);
                Some(HintLine { path, label_position, count: hint.count, tooltip })
            };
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
        Some((key, key_state.position, replicas.map(|replica| replica.node.0).collect::<Vec<_>>()))
    });
    let preference_lines = Memo::new(move |_| {
        let (key, position, replicas) = preference_list.get()?;
        layout.with(|layout| {
            let key_position =
                layout.geometry.center.polar(ring_angle(position), layout.geometry.radius);
            let line = |(rank, node): (usize, u32)| {
                let Circle { center: node_center, radius } = *layout.node_circles.get(&node)?;
                let (key_radius, right_offset, outward_bend) = (4.0, 0.0, 0.2);
                let path =
                    Chord::between(key_position, key_radius, node_center, radius, right_offset)
                        .curved_path(layout.geometry.center, outward_bend);
                let label_position =
                    key_position.lerp(node_center, 0.5).lerp(layout.geometry.center, 0.12);
                Some((path, label_position, rank))
            };
            let lines = (1..).zip(replicas).filter_map(line).collect();
            Some(PreferenceLines { key, key_position, lines })
        })
    });
    view! {
        <g class="quorum-lines">
            {move || hint_lines.get().into_iter().map(|line| view! {
                <g class="hint" data-role="hint">
                    <title>{line.tooltip}</title>
                    <path class="hint-line" d=line.path></path>
                    <text class="hint-count" x=format_px(line.label_position.x) y=format_px(line.label_position.y) text-anchor="middle">{line.count.to_string()}</text>
                </g>
            }).collect_view()}
            {move || preference_lines.get().map(|replicas| view! {
                <g class="preference-list" data-role="preference-list">
                    {replicas.lines.iter().map(|(path, label_position, rank)| view! {
                        <path class="preference-line" d=path.clone()></path>
                        <text class="preference-rank" x=format_px(label_position.x) y=format_px(label_position.y) text-anchor="middle">{rank.to_string()}</text>
                    }).collect_view()}
                    <circle class="preference-key" cx=format_px(replicas.key_position.x) cy=format_px(replicas.key_position.y) r="4"></circle>
                    <text class="preference-rank" x=format_px(replicas.key_position.x) y=format_px(replicas.key_position.y - 8.0) text-anchor="middle">{replicas.key.clone()}</text>
                </g>
            })}
        </g>
    }
}
