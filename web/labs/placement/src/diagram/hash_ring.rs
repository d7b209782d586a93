//! The diagram of consistent hashing: a ring whose arcs are colored by the node that owns them.
//!
//! A token owns the hash positions between its predecessor and itself. Consecutive tokens of one
//! node form a *slice*, which is drawn as one arc. Inside the ring, each key is a dot at its hash
//! position, or a density plot stands in for the keys if there are too many.
//!
//! A ring can have many thousands of tokens, so the detail depends on the zoom: tick marks, token
//! labels and dots appear once they can be told apart. The crate root defines the other terms.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view_model::{self, AnalysisView};
use shardlab_layout::point::{Circle, Point, format_px, ring_angle};
use shardlab_layout::ring::{self, RingSlice};
use shardlab_layout::ring_layout::RingGeometry;
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;
use web_sys::{PointerEvent, WheelEvent};

use super::flows::key_flows;
use super::zoom::{TouchPhase, track_pinch, zoom_on_wheel};
use super::{BASELINE_OFFSET, drop_target, hue_path, node_path};
use crate::geometry::{Geometry, index_of, node_hue};
use crate::{StageState, key, svg_label};

/// Above this count, keys are drawn as a density plot. A zoomed ring shows only a part of the
/// keys, so it samples this many per unit of zoom, up to `MAX_SAMPLED_KEYS`.
const MAX_KEY_DOTS: usize = 500;
const MAX_SAMPLED_KEYS: usize = 200_000;
/// The distance of the dots from the ring's inner edge.
const DOT_INSET: f64 = 9.0;
/// A ring with a smaller radius gets finer dots.
const SMALL_RING_RADIUS: f64 = 80.0;
/// How far the density plot reaches inward, as a fraction of the radius.
const DENSITY_DEPTH: f64 = 0.22;
const MIN_MERGED_ARC_LENGTH: f64 = 1.0;
/// Above this many slices, arcs are styled as dense unless the ring is zoomed in enough.
const DENSE_SLICE_COUNT: usize = 300;
const ZOOM_FOR_SEPARATE_ARCS: f64 = 4.0;
/// Above this many slices, some arcs are too thin to see, and a backdrop fills the gaps.
const THIN_SLICE_COUNT: usize = 4_000;
/// Above this many tokens, their tick marks are drawn only if the ring is zoomed in enough.
const MAX_TOKEN_TICKS: usize = 400;
const ZOOM_FOR_TICKS: f64 = 3.0;
/// How far a tick mark sticks out on each side of the ring.
const TICK_OVERHANG: f64 = 2.0;
const MAX_TOKEN_LABELS: usize = 60;
/// The distance of a token's label from the ring's outer edge.
const TOKEN_LABEL_GAP: f64 = 14.0;
/// A zoomed ring is clipped by these margins, so that it does not cover the title or the metrics.
const CLIP_TOP: f64 = 42.0;
const CLIP_BOTTOM: f64 = 70.0;

/// The band in which the arcs are drawn, after zooming.
#[derive(Clone, Copy)]
struct Band {
    center: Point,
    /// The radius halfway between the band's edges.
    radius: f64,
    width: f64,
}

impl Band {
    fn new(center: Point, radius: f64, width: f64) -> Self {
        Self { center, radius, width }
    }

    fn inner_radius(self) -> f64 {
        self.radius - self.width / 2.0
    }

    fn outer_radius(self) -> f64 {
        self.radius + self.width / 2.0
    }

    /// Appends the part of the band between two angles to `path`.
    fn push_sector(self, path: &mut String, start: f64, end: f64) {
        ring::push_sector(path, self.center, self.inner_radius(), self.outer_radius(), start, end);
    }
}

/// `ring_geometry` describes the ring before zooming, and `geometry` has its zoomed position.
pub(super) fn ring_diagram(
    stage_state: StageState,
    cluster: usize,
    placement: &AnalysisView,
    ring_geometry: &RingGeometry,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let Circle { center, radius } = geometry.ring;
    let band_width = ring_geometry.band_width;
    let (inner_radius, outer_radius) = (radius - band_width / 2.0, radius + band_width / 2.0);
    let zoomed = geometry.zoom > 1.0;

    // The arcs, and a tick mark at each token.
    let tokens: Vec<ring::Token> = placement
        .ring_tokens
        .iter()
        .filter_map(|token| {
            Some(ring::Token { position: token.position, owner: index_of(placement, token.node)? })
        })
        .collect();
    let slices = ring::token_slices(&tokens);
    // Arcs need a path per node only if the nodes are drawn individually.
    let merge_by_hue = geometry.node_bounds.is_empty() || stage_state.has_too_many_nodes(placement);
    let has_thin_arcs = slices.len() > THIN_SLICE_COUNT;
    let positions: Vec<u64> = placement.ring_tokens.iter().map(|token| token.position).collect();
    let has_ticks = positions.len() <= MAX_TOKEN_TICKS || geometry.zoom > ZOOM_FOR_TICKS;

    // The keys.
    let has_many_keys = placement.keys as usize > MAX_KEY_DOTS;
    let has_density_plot = has_many_keys && !zoomed;
    let dots = if stage_state.is_thumbnail || has_density_plot {
        Vec::new()
    } else {
        let dots_factor = if has_many_keys { geometry.zoom } else { 1.0 };
        let sample_count = ((MAX_KEY_DOTS as f64 * dots_factor) as usize).min(MAX_SAMPLED_KEYS);
        stage_state.player.read(|session| view_model::sample_keys(session, cluster, sample_count))
    };
    let densities: Vec<f64> =
        placement.hash_histogram.iter().map(|count| f64::from(*count)).collect();
    let max_density = densities.iter().copied().fold(0.0, f64::max);

    // A zoomed ring is larger than its frame.
    let clip_id = format!("lens-{cluster}");
    let clip_url = format!("url(#{clip_id})");
    let frame = geometry.frame;
    let (top_margin, bottom_margin) =
        if geometry.has_labels { (CLIP_TOP, CLIP_BOTTOM) } else { (0.0, 0.0) };
    view! {
        {zoomed.then(|| view! {
            <clipPath id=clip_id><rect x=format_px(frame.x + 4.0) y=format_px(frame.y + top_margin) width=format_px(frame.width - 8.0) height=format_px((frame.height - top_margin - bottom_margin).max(1.0))></rect></clipPath>
        })}
        <g clip-path=zoomed.then_some(clip_url)
            on:pointermove=move |event: PointerEvent| if !stage_state.is_thumbnail {
                track_pinch(stage_state, center, &event, TouchPhase::Pressed);
                key::select_nearest(stage_state, cluster, center, &event);
            }
            on:pointerdown=move |event: PointerEvent| track_pinch(stage_state, center, &event, TouchPhase::Pressed)
            on:pointerup=move |event: PointerEvent| track_pinch(stage_state, center, &event, TouchPhase::Released)
            on:pointercancel=move |event: PointerEvent| track_pinch(stage_state, center, &event, TouchPhase::Released)
            on:pointerleave=move |event: PointerEvent| track_pinch(stage_state, center, &event, TouchPhase::Released)
            on:wheel=move |event: WheelEvent| if !stage_state.is_thumbnail { zoom_on_wheel(stage_state, center, &event) }
        >
            // A zoomed ring fills its frame, so a pinch may start anywhere in it.
            {zoomed.then(|| drop_target(frame))}
            <circle class="placement-background" data-role="placement-background" cx=format_px(center.x) cy=format_px(center.y)
                r=format_px(radius + band_width + ring_geometry.node_radius)></circle>
            {has_thin_arcs.then(|| view! {
                <circle class="placement-thin-arcs" cx=format_px(center.x) cy=format_px(center.y) r=format_px(radius) stroke-width=format_px(band_width)></circle>
            })}
            {arcs(placement, geometry, &slices, band_width, merge_by_hue)}
            {has_ticks.then(|| view! {
                <path class="arc-ticks" d=ring::ticks_path(&positions, center, inner_radius - TICK_OVERHANG, outer_radius + TICK_OVERHANG)></path>
            })}
            {has_density_plot.then(|| view! {
                <path class="placement-density" d=ring::density_path(&densities, center, inner_radius - TICK_OVERHANG, radius * DENSITY_DEPTH, max_density)></path>
            })}
            {key_dots(&dots, geometry, band_width)}
            {zoomed.then(|| token_labels(placement, geometry, outer_radius + TOKEN_LABEL_GAP))}
        </g>
        {(!zoomed).then(|| key_flows(placement, geometry, ring_geometry.center))}
    }
}

/// Draws the slices, with one path for each node or, if `merge_by_hue`, for each hue.
fn arcs(
    placement: &AnalysisView,
    geometry: &Geometry,
    slices: &[RingSlice],
    band_width: f64,
    merge_by_hue: bool,
) -> impl IntoView + use<> {
    let is_dense = slices.len() > DENSE_SLICE_COUNT && geometry.zoom < ZOOM_FOR_SEPARATE_ARCS;
    let class = if is_dense { "arc dense" } else { "arc" };
    let Circle { center, radius } = geometry.ring;
    let band = Band::new(center, radius, band_width);
    if merge_by_hue {
        let node_ids: Vec<NodeId> = placement.nodes.iter().map(|owner| owner.node).collect();
        let paths = merged_arc_paths(slices, &node_ids, band).into_iter().enumerate();
        // A merged path has no single owner, so it has no tooltip.
        let arcs = paths.map(|(hue, path)| hue_path(class, hue, path, String::new()));
        return Either::Left(arcs.collect_view());
    }
    let mut paths = vec![String::new(); placement.nodes.len()];
    for slice in slices {
        band.push_sector(&mut paths[slice.owner], slice.start, slice.end);
    }
    let arcs = placement.nodes.iter().zip(paths).map(|(owner, path)| {
        let share = unit::percent(f64::from(owner.key_space_ppm) / 1e6);
        node_path(class, owner.node, path, format!("{}: {share} of the ring", owner.name))
    });
    Either::Right(arcs.collect_view())
}

/// The path data of the arcs of each hue. A slice's `owner` is an index into `node_ids`.
///
/// Slices that are too short to see are skipped until they add up to a pixel, and are then drawn as
/// one arc in the hue of the last. This relies on each slice starting where the previous one ends.
fn merged_arc_paths(slices: &[RingSlice], node_ids: &[NodeId], band: Band) -> Vec<String> {
    let mut paths = vec![String::new(); ring::HUES];
    // The angle up to which the ring has been drawn.
    let mut drawn_until = slices.first().map_or(0.0, |slice| slice.start);
    for slice in slices {
        let undrawn_length = (slice.end - drawn_until) * band.radius;
        if undrawn_length >= MIN_MERGED_ARC_LENGTH {
            let hue = node_hue(node_ids[slice.owner]);
            band.push_sector(&mut paths[hue], drawn_until, slice.end);
            drawn_until = slice.end;
        }
    }
    paths
}

/// Draws each visible key as a dot in its owner's hue, and marks those that the last change moved.
fn key_dots(
    keys: &[view_model::SampledKey],
    geometry: &Geometry,
    band_width: f64,
) -> impl IntoView + use<> {
    // One path per hue for unmoved keys, then one per hue for moved keys.
    let mut paths = vec![String::new(); 2 * ring::HUES];
    for key in keys {
        let point = geometry.ring_point(key.position, band_width / 2.0 + DOT_INSET);
        if geometry.contains(point) {
            let path_offset = if key.node == key.previous_node { 0 } else { ring::HUES };
            // A line of length zero (`h0`) is drawn as a dot.
            paths[path_offset + node_hue(key.node)] +=
                &format!("M{} {}h0", format_px(point.x), format_px(point.y));
        }
    }

    let (unmoved_class, moved_class) = if geometry.ring.radius < SMALL_RING_RADIUS {
        ("placement-dots fine", "placement-dots moved fine")
    } else {
        ("placement-dots", "placement-dots moved")
    };
    let dots = |(index, path): (usize, String)| {
        let class = if index < ring::HUES { unmoved_class } else { moved_class };
        hue_path(class, index % ring::HUES, path, String::new())
    };
    paths.into_iter().enumerate().filter(|(_, path)| !path.is_empty()).map(dots).collect_view()
}

/// Labels the visible tokens with their node, at `radius`, unless there are too many.
fn token_labels(
    placement: &AnalysisView,
    geometry: &Geometry,
    radius: f64,
) -> impl IntoView + use<> {
    let center = geometry.ring.center;
    let visible: Vec<_> = placement
        .ring_tokens
        .iter()
        .map(|token| (center.polar(ring_angle(token.position), radius), token.node))
        .filter(|(point, _)| geometry.contains(*point))
        .take(MAX_TOKEN_LABELS + 1)
        .collect();
    if visible.len() > MAX_TOKEN_LABELS {
        return Vec::new();
    }
    visible
        .into_iter()
        .filter_map(|(point, node)| {
            let name = placement.nodes.get(index_of(placement, node)?)?.name.clone();
            Some(svg_label("client-name", point.x, point.y + BASELINE_OFFSET, name))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_arc_has_the_hue_of_its_owners_keys() {
        let node_ids = [NodeId(3), NodeId(8)];
        let slices = [RingSlice { start: 0.0, end: 1.0, owner: 1 }];
        let band = Band::new(Point::default(), 100.0, 10.0);
        let paths = merged_arc_paths(&slices, &node_ids, band);
        assert_eq!(paths.iter().position(|path| !path.is_empty()), Some(node_hue(NodeId(8))));
    }
}
