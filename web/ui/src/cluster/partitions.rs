//! Draws network partitions as broken lines between disconnected nodes, and shades the side that
//! is cut off.

use std::cmp::Ordering;

use leptos::prelude::*;

use super::layout::ClusterLayout;
use crate::player::Player;
use crate::player::session::{NetworkPartitionView, NodeId, Role, Snapshot};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Circle, format_px};

/// The number of lines grows quadratically, and more would hide the cluster.
const MAX_DRAWN_PAIRS: usize = 60;
const NODE_GAP_PX: f64 = 6.0;
const SIDEWAYS_OFFSET_PX: f64 = 0.0;
/// SVG paths for the middle of a line: an arrowhead against a bar, or two bars.
const ONE_WAY_MARK: &str = "M-4 -6L4 0L-4 6M7 -7V7";
const TWO_WAY_MARK: &str = "M-3 -7V7M3 -7V7";

/// A link between two node IDs that a partition blocks.
#[derive(Clone, Copy, PartialEq)]
struct BlockedLink {
    from: u32,
    to: u32,
    /// Whether messages still pass in the opposite direction.
    one_way: bool,
}

#[component]
pub fn PartitionLines(player: Player, layout: Memo<ClusterLayout>) -> impl IntoView {
    let links = Memo::new(move |_| {
        player
            .snapshot
            .with(|snapshot| layout.with(|layout| blocked_links(&snapshot.partitions, layout)))
    });
    let lines = move || {
        let links = links.get().into_iter();
        links.filter_map(|link| layout.with(|layout| broken_line(link, layout))).collect_view()
    };
    let cut_off = player.watch_snapshot(cut_off_nodes);
    let shading = move || {
        let layout = layout.read();
        let circle_of = |node: &NodeId| layout.node_circles.get(&node.0).copied();
        let mut circles = Vec::from_iter(cut_off.read().iter().filter_map(circle_of));
        // Grouped clients share a circle.
        circles.dedup();
        circles.into_iter().map(shaded_circle).collect_view()
    };
    view! { <g class="partitions" data-role="partitions" aria-hidden="true">{shading}{lines}</g> }
}

/// The nodes that a drawing marks as cut off.
pub(crate) fn cut_off_nodes(snapshot: &Snapshot) -> Vec<NodeId> {
    let nodes = snapshot.nodes.iter();
    let machines = nodes.filter(|node| matches!(node.role, Role::Storage | Role::Replica));
    let machines: Vec<NodeId> = machines.map(|node| node.id).collect();
    let sides = snapshot.partitions.iter().map(|partition| cut_off_side(partition, &machines));
    sides.flatten().copied().collect()
}

/// The only side that is named, or else the side with fewer machines. Clients merely break a tie,
/// because one machine with 16 clients is still a minority.
fn cut_off_side<'p>(partition: &'p NetworkPartitionView, machines: &[NodeId]) -> &'p [NodeId] {
    let weight = |side: &[NodeId]| match side {
        [] => usize::MAX,
        // Clients that lose only one machine are not cut off, so they weigh as much as it does.
        _ => side.iter().filter(|node| machines.contains(node)).count().max(1),
    };
    match weight(&partition.left).cmp(&weight(&partition.right)) {
        Ordering::Less => &partition.left,
        Ordering::Greater => &partition.right,
        Ordering::Equal => partition.smaller_side(),
    }
}

fn shaded_circle(Circle { center, radius }: Circle) -> impl IntoView {
    let [x, y, radius] = [center.x, center.y, radius * 1.45].map(format_px);
    view! { <circle class="partition-side" cx=x cy=y r=radius></circle> }
}

/// The blocked links within this cluster, up to `MAX_DRAWN_PAIRS`.
fn blocked_links(partitions: &[NetworkPartitionView], layout: &ClusterLayout) -> Vec<BlockedLink> {
    let ids = |side: &[NodeId]| side.iter().map(|id| id.0).collect::<Vec<u32>>();
    let all_except = |excluded: &[u32]| {
        let all = layout.node_circles.keys().copied();
        all.filter(|id| !excluded.contains(id)).collect::<Vec<u32>>()
    };
    let mut links = Vec::new();
    for partition in partitions {
        let (mut left, mut right) = (ids(&partition.left), ids(&partition.right));
        // An empty side stands for all nodes that are not on the other side.
        if left.is_empty() {
            left = all_except(&right);
        }
        if right.is_empty() {
            right = all_except(&left);
        }
        // If machines are on both sides, the shading says enough about the clients.
        let is_machine = |id: &u32| layout.storage_ids.contains(id);
        if left.iter().any(is_machine) && right.iter().any(is_machine) {
            left.retain(is_machine);
            right.retain(is_machine);
        }
        for &from in &left {
            for &to in &right {
                if from != to && layout.has_link(from, to) {
                    links.push(BlockedLink { from, to, one_way: partition.one_way });
                }
            }
        }
    }
    links.truncate(MAX_DRAWN_PAIRS);
    links
}

fn broken_line(link: BlockedLink, layout: &ClusterLayout) -> Option<impl IntoView + use<>> {
    let (from, to) = (layout.node_circles.get(&link.from)?, layout.node_circles.get(&link.to)?);
    let (from_radius, to_radius) = (from.radius + NODE_GAP_PX, to.radius + NODE_GAP_PX);
    let chord = Chord::between(from.center, from_radius, to.center, to_radius, SIDEWAYS_OFFSET_PX);
    let middle = chord.at(0.5);
    let [x, y, rotation] = [middle.x, middle.y, chord.angle_degrees()].map(format_px);
    let one_way = link.one_way;
    let mark = if one_way { ONE_WAY_MARK } else { TWO_WAY_MARK };
    Some(view! {
        <g class="partition" class:one-way=one_way>
            <path class="partition-line" d=chord.path()></path>
            <g transform=format!("translate({x},{y}) rotate({rotation})")>
                <path class="partition-mark" d=mark></path>
            </g>
        </g>
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_cut_off(side: &[u32], from: &[u32]) {
        let ids = |numbers: &[u32]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
        for [left, right] in [[side, from], [from, side]] {
            let partition =
                NetworkPartitionView { left: ids(left), right: ids(right), one_way: false };
            assert_eq!(cut_off_side(&partition, &ids(&[1, 2, 3])).to_vec(), ids(side));
        }
    }

    /// Nodes 1 to 3 are machines, and the others are clients.
    #[test]
    fn clients_do_not_outnumber_machines() {
        assert_cut_off(&[1, 10, 11, 12], &[2, 3]);
        assert_cut_off(&[1, 10, 11, 12], &[]);
        assert_cut_off(&[10, 11, 12, 13], &[1, 2, 3]);
        assert_cut_off(&[1], &[10, 11, 12]);
    }
}
