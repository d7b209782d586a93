//! Draws a small directed graph of transactions or sessions, with a label on each edge.
//!
//! The graphs have few nodes and are mostly cycles, so one row of nodes is layout enough:
//!
//! ```text
//! ( t1 )── rw x ──▶( t2 )
//!    ▲               │
//!    └──── rw y ─────┘
//! ```
//!
//! Lengths are in pixels.

use leptos::prelude::*;
use shardlab_layout::palette::hue_color;
use shardlab_layout::unit;

const NODE_WIDTH: usize = 64;
/// The distance between the centers of adjacent nodes.
const NODE_PITCH: usize = 140;
const MAX_NAME_CHARS: f64 = 8.0;
const MAX_LABEL_CHARS: f64 = 11.0;
/// The vertical distance between the edges that detour below the nodes.
const DETOUR_SPACING: usize = 20;

// Vertical positions in a graph.
const NODE_TOP: usize = 9;
const NODE_HEIGHT: usize = 22;
const NODE_MIDDLE: usize = NODE_TOP + NODE_HEIGHT / 2;
const NODE_BOTTOM: usize = NODE_TOP + NODE_HEIGHT;
/// Relative SVG paths that draw an arrowhead at the end of a line.
const ARROWHEAD_RIGHT: &str = "m-6-4l6 4l-6 4";
const ARROWHEAD_UP: &str = "m-4 6l4-6l4 6";
/// A detour starts this far right of a node's center and ends this far left of one, so that the
/// edges that leave and enter a node do not overlap.
const DETOUR_OFFSET: usize = 8;

/// A transaction or a session.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct GraphNode<'a> {
    pub(super) name: &'a str,
    /// The index of the session, which selects the color.
    pub(super) session: usize,
}

/// `from` and `to` index the graph's nodes.
pub(super) struct Edge {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) label: String,
    pub(super) highlighted: bool,
}

/// Draws nodes in a row. An edge to the next node is straight; every other edge detours below the
/// row, at a depth of its own.
pub(super) fn graph(
    title: &'static str,
    nodes: &[GraphNode<'_>],
    edges: &[Edge],
) -> impl IntoView + use<> {
    let center_x = |index: usize| index * NODE_PITCH + NODE_WIDTH / 2 + 1;
    let boxes = nodes.iter().enumerate().map(|(index, GraphNode { name, session })| {
        view! {
            <rect class="span" style=("--hue", hue_color(*session))
                x=center_x(index) - NODE_WIDTH / 2 y=NODE_TOP width=NODE_WIDTH height=NODE_HEIGHT
                rx="11"
            ></rect>
            <text class="symbol" x=center_x(index) y="24">
                {unit::truncate((*name).to_owned(), MAX_NAME_CHARS)}
            </text>
        }
    });
    // The depth of the lowest detour so far.
    let mut detour_y = NODE_BOTTOM + 3;
    let mut description = title.to_owned();
    let mut arrows = Vec::new();
    for edge in edges {
        let (from, to) = (center_x(edge.from), center_x(edge.to));
        let (path, label_y) = if edge.to == edge.from + 1 {
            let (start_x, tip_x) = (from + NODE_WIDTH / 2, to - NODE_WIDTH / 2);
            (format!("M{start_x} {NODE_MIDDLE}H{tip_x}{ARROWHEAD_RIGHT}"), NODE_MIDDLE - 6)
        } else {
            // Down from the source, across, and up to the target.
            detour_y += DETOUR_SPACING;
            let start_x = from + DETOUR_OFFSET;
            let (tip_x, tip_y) = (to - DETOUR_OFFSET, NODE_BOTTOM + 1);
            let path = format!("M{start_x} {NODE_BOTTOM}V{detour_y}H{tip_x}V{tip_y}{ARROWHEAD_UP}");
            (path, detour_y - 5)
        };
        let (from_name, to_name) = (nodes[edge.from].name, nodes[edge.to].name);
        description += &format!("; {from_name} to {to_name}, {}", edge.label);
        let class = if edge.highlighted { "dependency highlighted" } else { "dependency" };
        let x = from.min(to) + NODE_PITCH / 2;
        let label = unit::truncate(edge.label.clone(), MAX_LABEL_CHARS);
        arrows.push(view! {
            <path class=class d=path></path>
            <text text-anchor="middle" x=x y=label_y>{label}</text>
        });
    }
    let width = nodes.len().saturating_sub(1) * NODE_PITCH + NODE_WIDTH + 2;
    view! {
        <svg width=width height=detour_y + 4 role="img" aria-label=description data-role="cycle">
            {arrows}
            {boxes.collect_view()}
        </svg>
    }
}
