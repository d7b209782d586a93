//! Draws network partitions as broken lines between disconnected nodes.

use leptos::prelude::*;

use super::layout::ClusterLayout;
use crate::player::Player;
use shardlab_layout::chord::Chord;
use shardlab_layout::point::format_px;

const MAX_DRAWN_PAIRS: usize = 60;
const NODE_GAP_PX: f64 = 6.0;
const SIDEWAYS_OFFSET_PX: f64 = 0.0;
/// SVG paths for the middle of a line: an arrowhead against a bar, or two bars.
const ONE_WAY_MARK: &str = "M-4 -6L4 0L-4 6M7 -7V7";
const TWO_WAY_MARK: &str = "M-3 -7V7M3 -7V7";

/// `layout.node_circles` holds the center and radius of each drawn node, by node ID.
#[component]
pub fn PartitionLines(player: Player, layout: Memo<ClusterLayout>) -> impl IntoView {
    let pairs = Memo::new(move |_| {
        player.snapshot.with(|snapshot| {
            layout.with(|layout| {
                // Source ID, destination ID, and whether only that direction is blocked.
                let mut pairs: Vec<(u32, u32, bool)> = Vec::new();
                for partition in &snapshot.partitions {
                    let mut left: Vec<u32> = partition.left.iter().map(|id| id.0).collect();
                    let mut right: Vec<u32> = partition.right.iter().map(|id| id.0).collect();
                    // An empty side stands for all nodes that are not on the other side.
                    if left.is_empty() {
                        left = layout
                            .node_circles
                            .keys()
                            .copied()
                            .filter(|id| !right.contains(id))
                            .collect();
                    }
                    if right.is_empty() {
                        right = layout
                            .node_circles
                            .keys()
                            .copied()
                            .filter(|id| !left.contains(id))
                            .collect();
                    }
                    for &from in &left {
                        for &to in &right {
                            if from != to
                                && layout.node_circles.contains_key(&from)
                                && layout.node_circles.contains_key(&to)
                            {
                                pairs.push((from, to, partition.one_way));
                            }
                        }
                    }
                }
                pairs.truncate(MAX_DRAWN_PAIRS);
                pairs
            })
        })
    });
    view! {
        <g class="partitions" data-role="partitions" aria-hidden="true">
            {move || {
                pairs
                    .get()
                    .into_iter()
                    .filter_map(|(from, to, one_way)| {
                        layout.with(|layout| {
                            let (source, source_radius) = *layout.node_circles.get(&from)?;
                            let (target, target_radius) = *layout.node_circles.get(&to)?;
                            let chord = Chord::between(source, source_radius + NODE_GAP_PX, target, target_radius + NODE_GAP_PX, SIDEWAYS_OFFSET_PX);
                            let middle = chord.at(0.5);
                            let rotation = chord.angle_degrees();
                            Some(
                                view! {
                                    <g class="partition" class:one-way=one_way>
                                        <path class="partition-line" d=chord.path()></path>
                                        <g transform=format!("translate({},{}) rotate({})", format_px(middle.x), format_px(middle.y), format_px(rotation))>
                                            <path class="partition-mark" d=if one_way { ONE_WAY_MARK } else { TWO_WAY_MARK }></path>
                                        </g>
                                    </g>
                                },
                            )
                        })
                    })
                    .collect_view()
            }}
        </g>
    }
}
