//! Draws the diagram that suits a placement's strategy, and the shapes of its nodes.
//!
//! Each kind of diagram has a module of its own, and this one holds the shapes that they share.
//! Nodes cycle through a small palette of hues. If a placement has too many nodes to draw
//! individually, the shapes of each hue are merged into one SVG path, which bounds the number of
//! elements. The crate root defines the terms.

mod flows;
mod hash_ring;
mod ranges;
mod slots;
mod zoom;

use leptos::either::{Either, EitherOf5};
use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::AnalysisView;
use shardlab_layout::palette::{HUES, hue_color};
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_layout::ring_layout::RingGeometry;
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;

use self::hash_ring::ring_diagram;
use self::ranges::range_bars;
use self::slots::slot_map;
use crate::geometry::{DiagramKind, Geometry, node_hue};
use crate::{StageState, svg_label};

/// The approximate width of one character in a node's name.
const NAME_CHAR_WIDTH: f64 = 7.4;
/// A name may be this much wider than its bar, because there are gaps between the bars.
const NAME_OVERHANG: f64 = 1.2;
/// A node's bar must be wider than these to show its name and its key count.
const MIN_BAR_WIDTH_FOR_NAME: f64 = 15.0;
const MIN_BAR_WIDTH_FOR_COUNT: f64 = 30.0;
/// Lowering a label's baseline by this much centers it on a point.
const BASELINE_OFFSET: f64 = 4.0;
/// How far the halo that highlights a node extends beyond its disk or bar.
const RING_HALO_WIDTH: f64 = 6.0;
const BAR_HALO_WIDTH: f64 = 3.0;
/// The distances from a bar to the baselines of its name below and its key count above.
const BAR_NAME_OFFSET: f64 = 13.0;
const BAR_COUNT_OFFSET: f64 = 4.0;
/// The margins between a diagram's frame and its background.
const BACKGROUND_INSET_X: f64 = 8.0;
const BACKGROUND_INSET_Y: f64 = 4.0;

/// Draws a placement's diagram without its nodes, which `node_shape` draws.
pub(super) fn draw(
    stage_state: StageState,
    cluster: usize,
    placement: &AnalysisView,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    match &geometry.diagram {
        DiagramKind::Ring(ring_geometry) => {
            EitherOf5::A(ring_diagram(stage_state, cluster, placement, ring_geometry, geometry))
        }
        DiagramKind::SlotMap { frame, columns, stride } => {
            EitherOf5::B(slot_map(stage_state, placement, *frame, *columns, *stride, geometry))
        }
        DiagramKind::Ranges(bars) => {
            EitherOf5::C(range_bars(stage_state, placement, bars, geometry))
        }
        DiagramKind::Buckets { caption } => {
            let buckets = super::buckets::draw(placement, geometry, *caption);
            EitherOf5::E((gesture_area(geometry.frame), buckets))
        }
        // A bar diagram consists only of its nodes.
        DiagramKind::Bars => EitherOf5::D(gesture_area(geometry.frame)),
    }
}

/// The background of a diagram, which receives pointer gestures.
fn gesture_area(frame: Rect) -> impl IntoView {
    view! {
        <rect class="placement-background" data-role="placement-background"
            x=format_px(frame.x + BACKGROUND_INSET_X) y=format_px(frame.y + BACKGROUND_INSET_Y)
            width=format_px((frame.width - 2.0 * BACKGROUND_INSET_X).max(0.0))
            height=format_px((frame.height - 2.0 * BACKGROUND_INSET_Y).max(0.0))
        ></rect>
    }
}

/// A path in the hue of `node`, with a tooltip.
fn node_path(class: &'static str, node: NodeId, path: String, title: String) -> impl IntoView {
    hue_path(class, node_hue(node), path, title)
}

/// A path in one hue of the palette, with a tooltip.
fn hue_path(class: &'static str, hue: usize, path: String, title: String) -> impl IntoView {
    view! {
        <path class=class d=path style=("--hue", hue_color(hue))><title>{title}</title></path>
    }
}

/// Draws node `index` within `frame`: as a circle in a ring diagram, and as a bar in all others.
pub(super) fn node_shape(
    placement: &AnalysisView,
    geometry: &Geometry,
    index: usize,
    frame: Rect,
) -> impl IntoView + use<> {
    let point = frame.center();
    if let DiagramKind::Ring(ring_geometry) = &geometry.diagram {
        return Either::Left(ring_node(
            placement,
            ring_geometry,
            index,
            point,
            geometry.has_labels,
        ));
    }
    Either::Right(bar_node(placement, geometry, index, frame))
}

/// Draws node `index` as a bar that fills `frame`, with its name and key count if there is room.
fn bar_node(
    placement: &AnalysisView,
    geometry: &Geometry,
    index: usize,
    frame: Rect,
) -> impl IntoView + use<> {
    let point = frame.center();
    let node_view = &placement.nodes[index];
    let keys = unit::count(f64::from(node_view.keys));
    let fits_labels = geometry.has_labels && frame.width > MIN_BAR_WIDTH_FOR_NAME;
    let name_width = NAME_CHAR_WIDTH * node_view.name.chars().count() as f64;
    let fits_name = fits_labels && frame.width * NAME_OVERHANG > name_width;
    let fits_count = fits_labels && frame.width > MIN_BAR_WIDTH_FOR_COUNT;
    view! {
        <rect class="node-halo" x=format_px(frame.x - BAR_HALO_WIDTH)
            y=format_px(frame.y - BAR_HALO_WIDTH)
            width=format_px(frame.width + 2.0 * BAR_HALO_WIDTH)
            height=format_px(frame.height + 2.0 * BAR_HALO_WIDTH) rx="3"
        ></rect>
        <rect class="placement-bar" x=format_px(frame.x) y=format_px(frame.y)
            width=format_px(frame.width) height=format_px(frame.height)
        ></rect>
        {fits_name.then(|| {
            svg_label(
                "node-name placement-name",
                point.x,
                geometry.baseline + BAR_NAME_OFFSET,
                node_view.name.clone(),
            )
        })}
        {fits_count.then(|| {
            svg_label("placement-note strong", point.x, frame.y - BAR_COUNT_OFFSET, keys)
        })}
    }
}

/// Draws node `index` of a ring as a disk around `point`, labelled with its keys if there is room.
fn ring_node(
    placement: &AnalysisView,
    ring_geometry: &RingGeometry,
    index: usize,
    point: Point,
    has_labels: bool,
) -> impl IntoView + use<> {
    let node_view = &placement.nodes[index];
    let keys = unit::format_value(f64::from(node_view.keys), "keys");
    let node_position = &ring_geometry.nodes[index];
    // Lowering the baseline by 0.36 of the font size centers the name vertically.
    let name = ring_geometry.name_font_size(&node_view.name).map(|size| {
        view! {
            <text class="node-name" text-anchor="middle" x=format_px(point.x)
                y=format_px(point.y + size * 0.36) style:font-size=format!("{}px", format_px(size))
            >
                {node_view.name.clone()}
            </text>
        }
    });
    // The share has the same basis as the count above it, unless there are no keys to count.
    let share = unit::percent(match placement.keys {
        0 => f64::from(node_view.key_space_ppm) / 1e6,
        total => f64::from(node_view.keys) / f64::from(total),
    });
    let show_metrics = has_labels && ring_geometry.show_labels;
    view! {
        <circle class="node-halo" cx=format_px(point.x) cy=format_px(point.y)
            r=format_px(ring_geometry.node_radius + RING_HALO_WIDTH)
        ></circle>
        <circle class="node-disk" cx=format_px(point.x) cy=format_px(point.y)
            r=format_px(ring_geometry.node_radius)
        ></circle>
        {name}
        {show_metrics.then(|| {
            view! {
                <text class="node-metric" text-anchor=node_position.anchor
                    x=format_px(node_position.label.x) y=format_px(node_position.label.y)
                >
                    <tspan>{keys}</tspan>
                    <tspan class="node-status" x=format_px(node_position.label.x) dy="1.25em">
                        {share}
                    </tspan>
                </text>
            }
        })}
    }
}

/// SVG path data for those of `frames` whose index passes `include`.
pub(super) fn rects_path(frames: &[Rect], include: impl Fn(usize) -> bool) -> String {
    let mut path = String::new();
    for (_, bar) in frames.iter().enumerate().filter(|(index, _)| include(*index)) {
        let (x, y, width, height) =
            (format_px(bar.x), format_px(bar.y), format_px(bar.width), format_px(bar.height));
        path += &format!("M{x} {y}h{width}v{height}h-{width}z");
    }
    path
}

/// One path for each hue of the palette. `path` returns the path data for a hue's index.
pub(super) fn paths_by_hue(
    class: &'static str,
    path: &dyn Fn(usize) -> String,
) -> impl IntoView + use<> {
    let draw = |hue: usize| {
        view! { <path class=class d=path(hue) style=("--hue", hue_color(hue))></path> }
    };
    (0..HUES).map(draw).collect_view()
}
