//! Draws a small directed graph of transactions, in which an arrow means "must come before" or
//! "waits for".
//!
//! The graphs have few vertices and are mostly cycles, so the vertices stand in a circle, where a
//! cycle looks like a ring. Lengths are in the units of the drawing's `viewBox`.

use std::f64::consts::TAU;

use leptos::prelude::*;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_layout::palette::hue_color;
use shardlab_layout::point::{Point, Size};
use shardlab_layout::unit;

/// The distance from the center of a vertex to the end of an arrow.
const CLEARANCE: f64 = 32.0;
/// The distance between neighbors on a circle, which leaves room for an arrow's label.
const VERTEX_PITCH: f64 = 160.0;
const MAX_NAME_CHARS: f64 = 7.0;
const MAX_LABEL_CHARS: f64 = 16.0;

/// A transaction, which is filled once it has committed.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Vertex {
    pub name: String,
    /// The index of the session, which selects the color.
    pub session: usize,
    /// `None` if the session has not begun a transaction.
    pub status: Option<TransactionStatus>,
    pub is_stressed: bool,
    /// The transaction has a read-write dependency both coming in and going out.
    pub is_pivot: bool,
}

#[derive(Default)]
pub(crate) struct Arrow {
    /// Indexes of the source and the target among the vertices.
    pub ends: [usize; 2],
    pub label: String,
    /// The target has read a write of the source.
    pub is_seen_write: bool,
    /// A rollback has cancelled the dependency.
    pub is_void: bool,
    pub is_in_cycle: bool,
}

pub(crate) fn draw(vertices: &[Vertex], arrows: &[Arrow]) -> AnyView {
    let (centers, Size { width, height }) = lay_out(vertices.len());
    let describe = |arrow: &Arrow| {
        let [from, to] = arrow.ends.map(|index| &vertices[index].name);
        format!("{from} to {to}, {}", arrow.label)
    };
    let description = Vec::from_iter(arrows.iter().map(describe)).join("; ");
    let label = if description.is_empty() { "No dependencies".to_owned() } else { description };
    let arrows = Vec::from_iter(arrows.iter().map(|edge| arrow(edge, &centers)));
    let vertices =
        Vec::from_iter(vertices.iter().zip(&centers).map(|(txn, center)| vertex(txn, *center)));
    view! {
        <svg class="txn-graph" viewBox=format!("0 0 {width} {height}") role="img" aria-label=label data-role="cycle">
            {arrows}{vertices}
        </svg>
    }
    .into_any()
}

/// The centers of the vertices, and the size of the drawing. A pair and a triangle are flattened.
fn lay_out(count: usize) -> (Vec<Point>, Size) {
    let flat = |corners: &[[f64; 2]]| {
        (
            corners.iter().map(|&[x, y]| Point::new(x, y)).collect(),
            Size { width: 360.0, height: 180.0 },
        )
    };
    match count {
        ..=2 => flat(&[[80.0, 85.0], [280.0, 85.0]]),
        3 => flat(&[[60.0, 135.0], [180.0, 42.0], [300.0, 135.0]]),
        _ => {
            let radius = (VERTEX_PITCH / 2.0 / (TAU / 2.0 / count as f64).sin()).round();
            let side = 2.0 * (radius + CLEARANCE + 8.0);
            let center = |index: usize| {
                Point::new(side / 2.0, side / 2.0).polar(TAU * index as f64 / count as f64, radius)
            };
            ((0..count).map(center).collect(), Size { width: side, height: side })
        }
    }
}

/// The arrow is drawn along the x axis and then turned into place. It bends to its left, so that
/// opposite arrows stay apart.
fn arrow(arrow: &Arrow, centers: &[Point]) -> AnyView {
    let [from, to] = arrow.ends.map(|index| centers[index]);
    let (middle, reach) = (from.lerp(to, 0.5), from.distance(to) / 2.0 - CLEARANCE);
    let degrees = (to.y - from.y).atan2(to.x - from.x).to_degrees();
    let placement = format!("translate({:.1} {:.1}) rotate({degrees:.1})", middle.x, middle.y);
    let upright = if to.x < from.x { "translate(0 -29) rotate(180)" } else { "translate(0 -29)" };
    let Arrow { is_seen_write, is_void, is_in_cycle, .. } = *arrow;
    view! {
        <g class="txn-edge" class:seen=is_seen_write class:void=is_void class:cyclic=is_in_cycle transform=placement>
            <path d=format!("M{:.1} -8Q0 -23 {:.1} -10", -reach, reach - 9.0)></path>
            <polygon points="0,0 -13,-7 -13,7" transform=format!("translate({reach:.1} -8) rotate(14)")></polygon>
            <text transform=upright>{unit::truncate(arrow.label.clone(), MAX_LABEL_CHARS)}</text>
        </g>
    }
    .into_any()
}

fn vertex(vertex: &Vertex, Point { x, y }: Point) -> AnyView {
    let class = match vertex.status {
        None => "txn-vertex absent",
        Some(TransactionStatus::Open) => "txn-vertex",
        Some(TransactionStatus::Committed) => "txn-vertex committed",
        Some(TransactionStatus::Aborted) => "txn-vertex aborted",
    };
    let badge = vertex.is_pivot.then(|| {
        view! {
            <g class="txn-pivot">
                <rect x="-24" y="19" width="48" height="20" rx="10"></rect>
                <text y="28">"pivot"</text>
            </g>
        }
    });
    let is_stressed = vertex.is_stressed;
    view! {
        <g class=class style=("--hue", hue_color(vertex.session)) transform=format!("translate({x:.1} {y:.1})")>
            <circle class="txn-halo" class:stressed=is_stressed r="33"></circle>
            <circle r="27"></circle>
            <text>{unit::truncate(vertex.name.clone(), MAX_NAME_CHARS)}</text>
            {badge}
        </g>
    }
    .into_any()
}
