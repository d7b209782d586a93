//! The diagram of consistent hashing: a ring whose arcs are colored by the node that owns them.
//!
//! A token owns the hash positions between its predecessor and itself. Consecutive tokens of one
//! node form a *slice*, which is drawn as one arc. Inside the ring, each key is a dot at its hash
//! position, or a density plot stands in for the keys if there are too many.
//!
//! A ring can have many thousands of tokens, so the detail depends on the zoom: tick marks, token
//! labels and dots appear once they can be told apart. Lengths are in pixels, and the crate root
//! defines the other terms.

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_placement::view::view_model::{self, AnalysisView};
use shardlab_layout::palette::HUES;
use shardlab_layout::point::{Circle, Point, Rect, format_px, ring_angle};
use shardlab_layout::ring::{self, RingSlice};
use shardlab_layout::ring_layout::RingGeometry;
use shardlab_layout::unit;
use shardlab_ui::player::session::NodeId;
use web_sys::{PointerEvent, WheelEvent};

use super::flows::key_flows;
use super::zoom::{TouchPhase, track_pinch, zoom_on_wheel};
use super::{BASELINE_OFFSET, gesture_area, hue_path, node_path};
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
/// On a ring with too many nodes to draw individually, no arc is shorter than this.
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
/// Beside cards, the density plot appears only if a bucket has this many times the mean.
const NOTABLE_DENSITY: f64 = 3.0;
/// A shorter arc has no room for its owner's name.
const MIN_NAMED_ARC_LENGTH: f64 = 26.0;
const MAX_NAMED_NEW_ARCS: usize = 10;
/// The inside of a ring needs this radius to explain how to read it.
const MIN_RADIUS_FOR_GUIDE: f64 = 125.0;
/// The style sheet's class for a small name with a halo, which the names of clients also use.
const TOKEN_LABEL_CLASS: &str = "client-name";

/// The band in which the arcs are drawn, after zooming.
#[derive(Clone, Copy)]
struct Band {
    center: Point,
    /// The radius halfway between the band's edges.
    radius: f64,
    width: f64,
}

impl Band {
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

/// Draws the ring's layers from back to front, and lets the user zoom and point at keys.
///
/// `ring_geometry` describes the ring before zooming, and `geometry` has its zoomed position.
pub(super) fn ring_diagram(
    stage_state: StageState,
    cluster: usize,
    placement: &AnalysisView,
    ring_geometry: &RingGeometry,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let Circle { center, radius } = geometry.ring;
    let band = Band { center, radius, width: ring_geometry.band_width };
    let is_zoomed = geometry.zoom > 1.0;
    let has_density_plot = placement.keys as usize > MAX_KEY_DOTS && !is_zoomed;
    let dotted_keys = if stage_state.is_thumbnail || has_density_plot {
        Vec::new()
    } else {
        let count = key_sample_size(placement, geometry.zoom);
        stage_state.player.read(|session| view_model::sample_keys(session, cluster, count))
    };
    let slices = slices(placement);
    // Arcs need a path per node only if the nodes are drawn individually.
    let merge_by_hue = geometry.node_bounds.is_empty() || stage_state.has_too_many_nodes(placement);
    let clip_id = format!("zoom-clip-{cluster}");
    let clip_url = format!("url(#{clip_id})");

    let on_press = move |event: PointerEvent| {
        track_pinch(stage_state, center, &event, TouchPhase::Pressed);
    };
    let on_release = move |event: PointerEvent| {
        track_pinch(stage_state, center, &event, TouchPhase::Released);
    };
    let on_move = move |event: PointerEvent| {
        if !stage_state.is_thumbnail {
            track_pinch(stage_state, center, &event, TouchPhase::Pressed);
            key::select_nearest(stage_state, cluster, center, &event);
        }
    };
    let on_wheel = move |event: WheelEvent| {
        if !stage_state.is_thumbnail {
            zoom_on_wheel(stage_state, center, &event);
        }
    };
    view! {
        {is_zoomed.then(|| frame_clip(clip_id, geometry))}
        <g clip-path=is_zoomed.then_some(clip_url)
            on:pointermove=on_move on:pointerdown=on_press on:pointerup=on_release
            on:pointercancel=on_release on:pointerleave=on_release on:wheel=on_wheel
        >
            // A zoomed ring fills its frame, so a pinch may start anywhere in it.
            {is_zoomed.then(|| gesture_area(geometry.frame))}
            {background(band, ring_geometry.node_radius)}
            {(slices.len() > THIN_SLICE_COUNT).then(|| thin_arc_backdrop(band))}
            {arcs(placement, geometry, &slices, band, merge_by_hue)}
            {(is_zoomed || !geometry.has_cards()).then(|| token_ticks(placement, geometry.zoom, band))}
            {(has_density_plot && (!geometry.has_cards() || is_uneven(placement)))
                .then(|| density_plot(placement, band))}
            {key_dots(&dotted_keys, geometry, band.width)}
            {is_zoomed.then(|| token_labels(placement, geometry, band))}
        </g>
        {(!is_zoomed && !geometry.has_cards())
            .then(|| key_flows(placement, geometry, ring_geometry.center))}
        {(!is_zoomed && geometry.has_cards())
            .then(|| (arc_names(placement, &slices, band), center_text(placement, band)))}
    }
}

fn is_uneven(placement: &AnalysisView) -> bool {
    let mean = f64::from(placement.keys) / placement.hash_histogram.len() as f64;
    // The constant term allows for chance in buckets with few keys.
    placement.hash_histogram.iter().any(|keys| f64::from(*keys) > NOTABLE_DENSITY * mean + 10.0)
}

/// Whether a node's arcs recede, so that those of the nodes that have just joined stand out.
fn is_dimmed(placement: &AnalysisView, name: &String) -> bool {
    !placement.joined.is_empty() && !placement.joined.contains(name)
}

/// Names the owners of the long arcs, so that color is not the only link to the cards.
fn arc_names(placement: &AnalysisView, slices: &[RingSlice], band: Band) -> impl IntoView + use<> {
    let radius = band.outer_radius() + TOKEN_LABEL_GAP - 1.0;
    let length = |slice: &RingSlice| (slice.end - slice.start) * radius;
    let is_new = |slice: &RingSlice| placement.joined.contains(&placement.nodes[slice.owner].name);
    let anchor = |slice: &RingSlice| band.center.polar(slice.start.midpoint(slice.end), radius);
    // The arcs of a machine that has just joined are named first, from the longest down.
    let mut candidates: Vec<&RingSlice> = slices.iter().filter(|slice| is_new(slice)).collect();
    candidates.sort_by(|left, right| length(right).total_cmp(&length(left)));
    candidates.truncate(MAX_NAMED_NEW_ARCS);
    candidates.extend(slices.iter().filter(|slice| length(slice) >= MIN_NAMED_ARC_LENGTH));
    let mut named: Vec<&RingSlice> = Vec::new();
    for slice in candidates {
        if named.iter().all(|other| anchor(other).distance(anchor(slice)) >= MIN_NAMED_ARC_LENGTH) {
            named.push(slice);
        }
    }
    let label = |slice: &RingSlice| {
        let name = &placement.nodes[slice.owner].name;
        let class =
            if placement.joined.contains(name) { "placement-label" } else { "placement-note" };
        let point = anchor(slice);
        svg_label(class, point.x, point.y + BASELINE_OFFSET, name.clone())
    };
    named.into_iter().map(label).collect_view()
}

/// The share of the keys that the last change moved, and a guide to the ring if there is room.
fn center_text(placement: &AnalysisView, band: Band) -> impl IntoView + use<> {
    let moved = unit::percent(f64::from(placement.moved) / f64::from(placement.keys.max(1)));
    let (figure, caption) = match &placement.joined[..] {
        _ if placement.change_label.is_none() => {
            (unit::count(placement.ring_tokens.len() as f64), "virtual nodes".to_owned())
        }
        [only] if placement.moves.iter().all(|flow| flow.to == *only) => {
            (moved, format!("moved to {only}"))
        }
        _ => (moved, "moved".to_owned()),
    };
    let Point { x, y } = band.center;
    if band.inner_radius() < MIN_RADIUS_FOR_GUIDE {
        return vec![
            svg_label("placement-headline", x, y, figure),
            svg_label("placement-detail", x, y + 18.0, caption),
        ];
    }
    vec![
        svg_label("placement-figure", x, y - 14.0, figure),
        svg_label("placement-detail", x, y + 8.0, caption),
        svg_label("placement-note", x, y + 40.0, "A key hashes to a point on the ring".to_owned()),
        svg_label("placement-note", x, y + 56.0, "and belongs to that arc's machine.".to_owned()),
    ]
}

/// How many keys to sample for the dots.
fn key_sample_size(placement: &AnalysisView, zoom: f64) -> usize {
    if placement.keys as usize <= MAX_KEY_DOTS {
        return MAX_KEY_DOTS;
    }
    ((MAX_KEY_DOTS as f64 * zoom) as usize).min(MAX_SAMPLED_KEYS)
}

/// The ring's slices in clockwise order. Each `owner` is an index into `placement.nodes`.
fn slices(placement: &AnalysisView) -> Vec<RingSlice> {
    let tokens = placement.ring_tokens.iter().filter_map(|token| {
        Some(ring::Token { position: token.position, owner: index_of(placement, token.node)? })
    });
    ring::token_slices(&tokens.collect::<Vec<_>>())
}

/// The clip path that confines a zoomed ring, which is larger than its frame.
fn frame_clip(id: String, geometry: &Geometry) -> impl IntoView + use<> {
    let Rect { x, y, width, height } = geometry.diagram_area;
    view! {
        <clipPath id=id>
            <rect x=format_px(x) y=format_px(y) width=format_px(width) height=format_px(height)>
            </rect>
        </clipPath>
    }
}

/// The disk behind the ring, which receives pointer gestures.
fn background(band: Band, node_radius: f64) -> impl IntoView {
    view! {
        <circle class="placement-background" data-role="placement-background"
            cx=format_px(band.center.x) cy=format_px(band.center.y)
            r=format_px(band.radius + band.width + node_radius)></circle>
    }
}

fn thin_arc_backdrop(band: Band) -> impl IntoView {
    view! {
        <circle class="placement-thin-arcs" cx=format_px(band.center.x) cy=format_px(band.center.y)
            r=format_px(band.radius) stroke-width=format_px(band.width)></circle>
    }
}

/// A tick mark across the band at each token; `None` if they would be too close together.
fn token_ticks(placement: &AnalysisView, zoom: f64, band: Band) -> Option<impl IntoView + use<>> {
    if placement.ring_tokens.len() > MAX_TOKEN_TICKS && zoom <= ZOOM_FOR_TICKS {
        return None;
    }
    let positions: Vec<u64> = placement.ring_tokens.iter().map(|token| token.position).collect();
    let inner_radius = band.inner_radius() - TICK_OVERHANG;
    let outer_radius = band.outer_radius() + TICK_OVERHANG;
    let path = ring::ticks_path(&positions, band.center, inner_radius, outer_radius);
    Some(view! { <path class="arc-ticks" d=path></path> })
}

/// A histogram of the keys' hashes, whose bars point inward from the tick marks.
fn density_plot(placement: &AnalysisView, band: Band) -> impl IntoView + use<> {
    let counts: Vec<f64> = placement.hash_histogram.iter().map(|count| f64::from(*count)).collect();
    let max_count = counts.iter().copied().fold(0.0, f64::max);
    let base_radius = band.inner_radius() - TICK_OVERHANG;
    let depth = band.radius * DENSITY_DEPTH;
    let path = ring::density_path(&counts, band.center, base_radius, depth, max_count);
    view! { <path class="placement-density" d=path></path> }
}

/// Draws the slices, with one path for each node or, if `merge_by_hue`, for each hue.
fn arcs(
    placement: &AnalysisView,
    geometry: &Geometry,
    slices: &[RingSlice],
    band: Band,
    merge_by_hue: bool,
) -> impl IntoView + use<> {
    let is_dense = slices.len() > DENSE_SLICE_COUNT && geometry.zoom < ZOOM_FOR_SEPARATE_ARCS;
    let class = if is_dense { "arc dense" } else { "arc" };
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
        let recedes = geometry.has_cards() && is_dimmed(placement, &owner.name);
        let class = match (recedes, is_dense) {
            (true, true) => "arc dense placement-dimmed",
            (true, false) => "arc placement-dimmed",
            (false, _) => class,
        };
        node_path(class, owner.node, path, format!("{}: {share} of the ring", owner.name))
    });
    Either::Right(arcs.collect_view())
}

/// The path data of the arcs of each hue. A slice's `owner` is an index into `node_ids`.
///
/// Slices that are too short to see are skipped until they add up to a pixel, and are then drawn as
/// one arc in the hue of the last. This relies on each slice starting where the previous one ends.
fn merged_arc_paths(slices: &[RingSlice], node_ids: &[NodeId], band: Band) -> Vec<String> {
    let mut paths = vec![String::new(); HUES];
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
    let mut paths = vec![String::new(); 2 * HUES];
    for key in keys {
        let point = geometry.ring_point(key.position, band_width / 2.0 + DOT_INSET);
        if geometry.contains(point) {
            let path_offset = if key.node == key.previous_node { 0 } else { HUES };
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
        let class = if index < HUES { unmoved_class } else { moved_class };
        hue_path(class, index % HUES, path, String::new())
    };
    paths.into_iter().enumerate().filter(|(_, path)| !path.is_empty()).map(dots).collect_view()
}

/// Labels the visible tokens with their node, outside the band, unless there are too many.
fn token_labels(
    placement: &AnalysisView,
    geometry: &Geometry,
    band: Band,
) -> impl IntoView + use<> {
    let radius = band.outer_radius() + TOKEN_LABEL_GAP;
    let visible: Vec<_> = placement
        .ring_tokens
        .iter()
        .map(|token| (band.center.polar(ring_angle(token.position), radius), token.node))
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
            Some(svg_label(TOKEN_LABEL_CLASS, point.x, point.y + BASELINE_OFFSET, name))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn merged_arc_has_the_hue_of_its_owners_keys() {
        let node_ids = [NodeId(3), NodeId(8)];
        let slices = [RingSlice { start: 0.0, end: 1.0, owner: 1 }];
        let band = Band { center: Point::default(), radius: 100.0, width: 10.0 };
        let paths = merged_arc_paths(&slices, &node_ids, band);
        assert_eq!(paths.iter().position(|path| !path.is_empty()), Some(node_hue(NodeId(8))));
    }
}
