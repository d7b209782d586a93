//! Draws the keys that the last membership change moved, as curves across a ring.
//!
//! A *flow* is the set of keys that moved from one node to another. The more keys it has, the
//! thicker its curve is.

use std::cmp::Reverse;

use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::{AnalysisView, NamedMove};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Point, Size, format_px};
use shardlab_layout::unit;

use super::BASELINE_OFFSET;
use crate::geometry::Geometry;
use crate::svg_label;

/// Only the largest flows are drawn, and only the largest of those are labelled.
const MAX_FLOWS: usize = 60;
const MAX_FLOW_LABELS: usize = 5;
/// With more flows than this, or on a ring with no larger radius than this, none is labelled.
const MAX_FLOWS_WITH_LABELS: usize = 15;
const MIN_RADIUS_FOR_LABELS: f64 = 90.0;
/// The distance that a label keeps from the center of every node.
const LABEL_CLEARANCE: f64 = 28.0;
/// The room that a label such as "12,345 → n51" takes. Of two that collide, the larger flow's stays.
const LABEL_SIZE: Size = Size { width: 88.0, height: 14.0 };
/// A stroke is as wide as the base, plus a share of the extra width that the largest flow gets.
const BASE_STROKE_WIDTH: f64 = 1.0;
const EXTRA_STROKE_WIDTH: f64 = 7.0;
/// Curves bend toward the center, which keeps the labels between neighbors off the arcs.
const BEND: f64 = -0.8;

fn labels_collide(first: Point, second: Point) -> bool {
    (first.x - second.x).abs() < LABEL_SIZE.width && (first.y - second.y).abs() < LABEL_SIZE.height
}

/// Draws the flows of the unzoomed ring around `center`.
pub(super) fn key_flows(
    placement: &AnalysisView,
    geometry: &Geometry,
    center: Point,
) -> impl IntoView + use<> {
    let mut flows: Vec<_> = placement.moves.iter().collect();
    flows.sort_by_key(|flow| Reverse(flow.keys));
    flows.truncate(MAX_FLOWS);
    let max_count = flows.first().map_or(0, |flow| flow.keys).max(1);
    let has_labels = geometry.has_labels
        && flows.len() <= MAX_FLOWS_WITH_LABELS
        && geometry.ring.radius > MIN_RADIUS_FOR_LABELS;

    let node_center = |name: &str| {
        let index = placement.nodes.iter().position(|node| node.name == name)?;
        geometry.node_bounds.get(index).map(|bounds| bounds.center())
    };
    let clears_nodes = |point: Point| {
        geometry.node_bounds.iter().all(|bounds| bounds.center().distance(point) > LABEL_CLEARANCE)
    };
    let mut label_centers: Vec<Point> = Vec::new();
    flows
        .into_iter()
        .enumerate()
        .filter_map(|(rank, NamedMove { from, to, keys: count })| {
            // The keys of a removed node start at the center.
            let start = node_center(from).unwrap_or(center);
            let end = node_center(to).unwrap_or(center);
            if start == end {
                return None;
            }
            let (start_radius, end_radius, sideways_shift) = (12.0, 14.0, 3.0);
            let chord = Chord::between(start, start_radius, end, end_radius, sideways_shift);
            let width =
                BASE_STROKE_WIDTH + EXTRA_STROKE_WIDTH * f64::from(*count) / f64::from(max_count);
            // A quadratic curve gets halfway to its control point.
            let middle = center.lerp(chord.at(0.5), 1.0 + BEND / 2.0);
            let has_label = has_labels
                && rank < MAX_FLOW_LABELS
                && clears_nodes(middle)
                && !label_centers.iter().any(|other| labels_collide(*other, middle));
            if has_label {
                label_centers.push(middle);
            }
            let title =
                format!("{} from {from} to {to}", unit::quantity(u64::from(*count), "keys"));
            Some(view! {
                <g class="placement-stream" data-role="placement-stream" data-count=*count>
                    <path class="stream-track" d=chord.curved_path(center, BEND)
                        stroke-width=format_px(width)
                    >
                        <title>{title}</title>
                    </path>
                    {has_label.then(|| {
                        svg_label(
                            "placement-count",
                            middle.x,
                            middle.y + BASELINE_OFFSET,
                            format!("{} → {to}", unit::count(f64::from(*count))),
                        )
                    })}
                </g>
            })
        })
        .collect_view()
}
