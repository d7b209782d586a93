//! Placement diagrams: hash ring, slot map, range bars and node bars.
//!
//! Nodes cycle through a small palette of hues. If a placement has too many nodes to draw
//! individually, the shapes of each hue are merged into one SVG path.
//!
//! Each diagram shows an `AnalysisView`: where one strategy places the keys. The stage is the page
//! area that holds the diagrams. Lengths are in pixels, and node shares in parts per million.
//! A *token* (an element of `placement.ring_tokens`) is a position on the hash ring that a node owns.
//! A *flow* is the set of keys that moved from one node to another.
//! A *slot* is one of a fixed number of hash buckets, each assigned to a node. `cluster` is the
//! placement's index among the scenario's clusters.

use leptos::either::{Either, EitherOf5};
use leptos::prelude::*;
use shardlab_layout::ring_layout::RingGeometry;
use shardlab_ui::cluster::pointer_position;
use web_sys::{PointerEvent, WheelEvent};

use super::geometry::{DiagramKind, Geometry, index_of, node_color};
use super::{StageState, Touch, svg_label};
use shardlab_lab_placement::view_model::{self, AnalysisView};
use shardlab_layout::chord::Chord;
use shardlab_layout::point::{Circle, Point, Rect, format_px, ring_angle};
use shardlab_layout::{placement_analysis as placement_layout, ring, unit};
use shardlab_ui::player::session::NodeId;

/// Above this count, keys are drawn as a density plot.
const MAX_KEY_DOTS: usize = 500;
const MAX_FLOW_LABELS: usize = 5;
/// The number of paths, and so of hues, into which a crowded ring's arcs are merged. The other
/// diagrams use the whole palette of `ring::HUES`.
const MERGED_RING_HUES: usize = 8;
/// Above this many slices, arcs are styled as dense unless the ring is zoomed in.
const DENSE_SLICE_COUNT: usize = 300;
/// Above this many tokens, their tick marks are drawn only if the ring is zoomed in.
const MAX_TOKEN_TICKS: usize = 400;
const MAX_SAMPLED_KEYS: usize = 200_000;
/// In a slot map, the owner index of a slot that belongs to no listed node. It is not drawn.
const NO_OWNER: usize = usize::MAX;
const MAX_FLOWS: usize = 60;
const MAX_TOKEN_LABELS: usize = 60;
/// Approximate width of one character in a range's start key and in a node's name.
const KEY_CHAR_WIDTH: f64 = 6.6;
const NAME_CHAR_WIDTH: f64 = 7.4;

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
            EitherOf5::E((drop_target(geometry.frame), buckets))
        }
        // A bar diagram consists only of its nodes.
        DiagramKind::Bars => EitherOf5::D(drop_target(geometry.frame)),
    }
}

/// The background of a diagram, which receives pointer gestures and dragged nodes.
fn drop_target(frame: Rect) -> impl IntoView {
    view! {
        <rect class="placement-background" data-role="placement-background" x=format_px(frame.x + 8.0) y=format_px(frame.y + 4.0)
            width=format_px((frame.width - 16.0).max(0.0)) height=format_px((frame.height - 8.0).max(0.0))></rect>
    }
}

fn node_path(class: &'static str, node: NodeId, path: String, title: String) -> impl IntoView {
    view! {
        <path class=class d=path style=("--hue", node_color(node))><title>{title}</title></path>
    }
}

fn ring_diagram(
    stage_state: StageState,
    cluster: usize,
    placement: &AnalysisView,
    ring_geometry: &RingGeometry,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let Circle { center, radius } = geometry.ring;
    let band_width = ring_geometry.band_width;
    let tokens: Vec<ring::Token> = placement
        .ring_tokens
        .iter()
        .filter_map(|(position, node)| {
            Some(ring::Token { position: *position, owner: index_of(placement, *node)? })
        })
        .collect();
    // One path per node, or per hue if there are many nodes.
    let merge_by_hue = geometry.node_bounds.is_empty() || stage_state.has_too_many_nodes(placement);
    let slices = ring::token_slices(&tokens);
    let path_count = if merge_by_hue { MERGED_RING_HUES } else { placement.nodes.len() };
    let mut arcs = vec![String::new(); path_count];
    let mut undrawn_start = slices.first().map_or(0.0, |slice| slice.start);
    for slice in &slices {
        // With many nodes, skip slices until they add up to a pixel, then draw them as one sector
        // in the hue of the last.
        if merge_by_hue && (0.0..1.0).contains(&((slice.end - undrawn_start) * radius)) {
            continue;
        }
        let start = std::mem::replace(&mut undrawn_start, slice.end);
        ring::push_sector(
            &mut arcs[slice.owner % path_count],
            center,
            radius - band_width / 2.0,
            radius + band_width / 2.0,
            if merge_by_hue { start.min(slice.start) } else { slice.start },
            slice.end,
        );
    }
    let has_dense_arcs = slices.len() > DENSE_SLICE_COUNT && geometry.zoom < 4.0;
    let show_density = placement.keys as usize > MAX_KEY_DOTS;
    let sample_count =
        if show_density { (MAX_KEY_DOTS as f64 * geometry.zoom) as usize } else { MAX_KEY_DOTS };
    let inner_radius = radius - band_width / 2.0;
    let dots = if !stage_state.is_thumbnail && (!show_density || geometry.zoom > 1.0) {
        stage_state.player.read(|session| {
            view_model::sample_keys(session, cluster, sample_count.min(MAX_SAMPLED_KEYS))
        })
    } else {
        Vec::new()
    };
    // One path per hue for unmoved keys, then one per hue for moved keys.
    let mut dot_paths = vec![String::new(); 2 * ring::HUES];
    for dot in &dots {
        let point = geometry.ring_point(dot.position, /* inset */ band_width / 2.0 + 9.0);
        if geometry.contains(point) {
            let path_offset = if dot.node == dot.previous_node { 0 } else { ring::HUES };
            // A line of length zero (`h0`) is drawn as a dot.
            dot_paths[path_offset + dot.node.0 as usize % ring::HUES] +=
                &format!("M{} {}h0", format_px(point.x), format_px(point.y));
        }
    }
    let densities: Vec<f64> =
        placement.hash_histogram.iter().map(|count| f64::from(*count)).collect();
    let max_density = densities.iter().copied().fold(0.0, f64::max);
    let positions: Vec<u64> = placement.ring_tokens.iter().map(|(position, _)| *position).collect();
    let clip_id = format!("lens-{cluster}");
    let clip_url = format!("url(#{clip_id})");
    let frame = geometry.frame;
    let zoomed = geometry.zoom > 1.0;
    let (top_margin, bottom_margin) = if geometry.has_labels { (42.0, 70.0) } else { (0.0, 0.0) };
    view! {
        {zoomed.then(|| view! {
            <clipPath id=clip_id><rect x=format_px(frame.x + 4.0) y=format_px(frame.y + top_margin) width=format_px(frame.width - 8.0) height=format_px((frame.height - top_margin - bottom_margin).max(1.0))></rect></clipPath>
        })}
        <g clip-path=zoomed.then_some(clip_url)
            on:pointermove=move |event: PointerEvent| if !stage_state.is_thumbnail {
                track_pinch(stage_state, center, &event, /* is_pressed */ true);
                super::key::select_nearest(stage_state, cluster, center, &event);
            }
            on:pointerdown=move |event: PointerEvent| track_pinch(stage_state, center, &event, /* is_pressed */ true)
            on:pointerup=move |event: PointerEvent| track_pinch(stage_state, center, &event, /* is_pressed */ false)
            on:pointercancel=move |event: PointerEvent| track_pinch(stage_state, center, &event, /* is_pressed */ false)
            on:pointerleave=move |event: PointerEvent| track_pinch(stage_state, center, &event, /* is_pressed */ false)
            on:wheel=move |event: WheelEvent| if !stage_state.is_thumbnail { zoom_on_wheel(stage_state, center, &event) }
        >
            // A zoomed ring fills its frame, so a pinch may start anywhere in it.
            {zoomed.then(|| drop_target(frame))}
            <circle class="placement-background" data-role="placement-background" cx=format_px(center.x) cy=format_px(center.y)
                r=format_px(radius + band_width + ring_geometry.node_radius)></circle>
            // A backdrop for arcs that are too thin to see.
            {(slices.len() > 4_000).then(|| view! {
                <circle class="placement-thin-arcs" cx=format_px(center.x) cy=format_px(center.y) r=format_px(radius) stroke-width=format_px(band_width)></circle>
            })}
            {arcs
                .into_iter()
                .enumerate()
                .map(|(owner, path)| {
                    let node = placement.nodes.get(owner).filter(|_| !merge_by_hue);
                    let title = node.map(|node| format!("{}: {} of the ring", node.name, unit::percent(f64::from(node.key_space_ppm) / 1e6)));
                    node_path(
                        if has_dense_arcs { "arc dense" } else { "arc" },
                        node.map_or(NodeId(owner as u32), |node| node.node),
                        path,
                        title.unwrap_or_default(),
                    )
                })
                .collect_view()}
            {(positions.len() <= MAX_TOKEN_TICKS || geometry.zoom > 3.0).then(|| view! {
                <path class="arc-ticks" d=ring::ticks_path(&positions, center, inner_radius - 2.0, radius + band_width / 2.0 + 2.0)></path>
            })}
            {(show_density && !zoomed).then(|| view! {
                <path class="placement-density" d=ring::density_path(&densities, center, inner_radius - 2.0, radius * 0.22, max_density)></path>
            })}
            {dot_paths
                .into_iter()
                .enumerate()
                .filter(|(_, path)| !path.is_empty())
                .map(|(path_index, path)| {
                    let (has_moved, is_small_ring) = (path_index >= ring::HUES, radius < 80.0);
                    let class = match (has_moved, is_small_ring) {
                        (true, false) => "placement-dots moved",
                        (false, false) => "placement-dots",
                        (true, true) => "placement-dots moved fine",
                        (false, true) => "placement-dots fine",
                    };
                    // The ID only selects the hue, modulo `HUES`; it does not name a real node.
                    node_path(class, NodeId(path_index as u32), path, String::new())
                })
                .collect_view()}
            {zoomed.then(|| token_labels(placement, geometry, radius + band_width / 2.0 + 14.0))}
        </g>
        {(!zoomed).then(|| key_flows(placement, geometry, ring_geometry.center))}
    }
}

fn zoom_on_wheel(stage_state: StageState, center: Point, event: &WheelEvent) {
    if let Some(point) = pointer_position(event) {
        event.prevent_default();
        let angle = placement_layout::circle_fraction(point, center) * std::f64::consts::TAU;
        let factor = if event.delta_y() < 0.0 { 1.25 } else { 0.8 };
        stage_state.ring_zoom.update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(factor, angle));
    }
}

fn track_pinch(stage_state: StageState, center: Point, event: &PointerEvent, is_pressed: bool) {
    let Some(point) = pointer_position(event).filter(|_| event.pointer_type() == "touch") else {
        return;
    };
    let distance = |touches: &[Touch]| match touches {
        [first, second] => Some(first.position.distance(second.position)),
        _ => None,
    };
    let mut touches = stage_state.touches.get_untracked();
    let before = distance(&touches);
    let touch = Touch { pointer_id: event.pointer_id(), position: point };
    match touches.iter().position(|other| other.pointer_id == touch.pointer_id) {
        Some(index) if is_pressed => touches[index] = touch,
        Some(index) => drop(touches.remove(index)),
        None if is_pressed && touches.len() < 2 => touches.push(touch),
        None => {}
    }
    if let (Some(before), Some(now), [first, second]) = (before, distance(&touches), &touches[..]) {
        let middle = first.position.lerp(second.position, 0.5);
        let angle = placement_layout::circle_fraction(middle, center) * std::f64::consts::TAU;
        stage_state
            .ring_zoom
            .update(|ring_zoom| *ring_zoom = ring_zoom.zoom_by(now / before.max(1.0), angle));
    }
    stage_state.touches.set(touches);
}

/// Labels the visible tokens with their node, unless there are too many.
fn token_labels(
    placement: &AnalysisView,
    geometry: &Geometry,
    radius: f64,
) -> impl IntoView + use<> {
    let center = geometry.ring.center;
    let visible: Vec<_> = placement
        .ring_tokens
        .iter()
        .map(|(position, node)| (center.polar(ring_angle(*position), radius), *node))
        .filter(|(point, _)| geometry.contains(*point))
        .take(MAX_TOKEN_LABELS + 1)
        .collect();
    if visible.len() > MAX_TOKEN_LABELS {
        return Vec::new();
    }
    visible
        .into_iter()
        .filter_map(|(point, node)| {
            let node_view = placement.nodes.get(index_of(placement, node)?)?;
            Some(svg_label("client-name", point.x, point.y + 4.0, node_view.name.clone()))
        })
        .collect()
}

/// Draws the keys moved by the last change as chords between nodes.
fn key_flows(
    placement: &AnalysisView,
    geometry: &Geometry,
    center: Point,
) -> impl IntoView + use<> {
    let ring_radius = geometry.ring.radius;
    let max = placement.moves.iter().map(|(_, _, count)| *count).max().unwrap_or(0).max(1);
    let node_center = |name: &str| {
        let index = placement.nodes.iter().position(|node| node.name == name)?;
        geometry.node_bounds.get(index).map(|frame| frame.center())
    };
    let mut flows: Vec<_> = placement.moves.iter().collect();
    flows.sort_by_key(|(_, _, count)| std::cmp::Reverse(*count));
    flows.truncate(MAX_FLOWS);
    let too_many_to_label = flows.len() > MAX_FLOW_LABELS * 3;
    flows
        .into_iter()
        .enumerate()
        .filter_map(|(rank, (from, to, count))| {
            // A removed node is placed at the center.
            let (a, b) = (node_center(from).unwrap_or(center), node_center(to).unwrap_or(center));
            if a == b {
                return None;
            }
            let (from_radius, to_radius, sideways_shift) = (12.0, 14.0, 3.0);
            let chord = Chord::between(a, from_radius, b, to_radius, sideways_shift);
            let width = 1.0 + 7.0 * f64::from(*count) / f64::from(max);
            let middle = chord.at(0.5);
            // A label must not overlap a node.
            let clears_nodes = || geometry.node_bounds.iter().all(|it| it.center().distance(middle) > 28.0);
            let title = format!("{} keys from {from} to {to}", unit::with_commas(u64::from(*count)));
            Some(view! {
                <g class="placement-stream" data-role="placement-stream" data-count=*count>
                    <path class="stream-track" d=chord.curved_path(center, /* bend */ 0.16) stroke-width=format_px(width)><title>{title}</title></path>
                    {(geometry.has_labels && !too_many_to_label && rank < MAX_FLOW_LABELS && ring_radius > 90.0 && clears_nodes())
                        .then(|| svg_label("placement-count", middle.x, middle.y + 4.0, unit::count(f64::from(*count))))}
                </g>
            })
        })
        .collect_view()
}

/// Draws every `stride`-th slot as a grid cell in its owner's hue.
fn slot_map(
    stage_state: StageState,
    placement: &AnalysisView,
    frame: Rect,
    columns: usize,
    stride: usize,
    geometry: &Geometry,
) -> impl IntoView + use<> {
    let owners: Vec<usize> = placement
        .slot_owners
        .iter()
        .step_by(stride.max(1))
        .map(|node| index_of(placement, *node).unwrap_or(NO_OWNER))
        .collect();
    let caption = if stride > 1 {
        format!(
            "{} slots, sampled 1 in {stride}, row by row",
            unit::with_commas(placement.slot_owners.len() as u64)
        )
    } else {
        format!("{} slots, row by row", unit::with_commas(placement.slot_owners.len() as u64))
    };
    let names = geometry.has_labels.then(|| slot_run_labels(placement, &owners, columns, frame));
    view! {
        {drop_target(geometry.frame)}
        {if stage_state.has_too_many_nodes(placement) {
            let hue_index = |owner: &usize| if *owner < placement.nodes.len() { owner % ring::HUES } else { *owner };
            let hues: Vec<usize> = owners.iter().map(hue_index).collect();
            Either::Left(paths_by_hue("placement-cells", &|hue| placement_layout::cells_path(&hues, hue, columns, frame)))
        } else {
            let nodes = placement.nodes.iter().enumerate();
            Either::Right(nodes.map(|(owner, node)| node_path("placement-cells", node.node, placement_layout::cells_path(&owners, owner, columns, frame), node.name.clone()))
                .collect_view())
        }}
        {names}
        {geometry.has_labels.then(|| svg_label("placement-note", frame.center().x, frame.y + frame.height + 13.0, super::truncate_to_width(caption, frame.width)))}
    }
}

/// Labels each sufficiently large run of slots that have the same owner.
fn slot_run_labels(
    placement: &AnalysisView,
    owners: &[usize],
    columns: usize,
    frame: Rect,
) -> impl IntoView + use<> {
    let columns = columns.max(1);
    let width = frame.width / columns as f64;
    let height = frame.height / owners.len().div_ceil(columns).max(1) as f64;
    let mut names = Vec::new();
    let mut run_start = 0;
    while run_start < owners.len() {
        let run_length =
            owners[run_start..].iter().take_while(|owner| **owner == owners[run_start]).count();
        let middle = run_start + run_length / 2;
        let (row, column) = (middle / columns, middle % columns);
        // Only the part of the run in its middle row can hold the label.
        let cells_in_middle_row =
            (run_start + run_length).min((row + 1) * columns) - run_start.max(row * columns);
        let run_height = height * (run_length as f64 / columns as f64).max(1.0);
        if run_height >= 12.0
            && cells_in_middle_row as f64 * width > 26.0
            && let Some(node) = placement.nodes.get(owners[run_start])
        {
            let x = frame.x + (column as f64 + 0.5) * width;
            let y = frame.y + (row as f64 + 0.5) * height + 4.0;
            names.push(svg_label("placement-label", x, y, node.name.clone()));
        }
        run_start += run_length;
    }
    names
}

fn range_bars(
    stage_state: StageState,
    placement: &AnalysisView,
    bars: &[Rect],
    geometry: &Geometry,
) -> impl IntoView + use<> {
    if stage_state.has_too_many_nodes(placement) {
        let owner_hue = |index: usize| {
            placement.ranges.get(index).map(|range| range.node.0 as usize % ring::HUES)
        };
        let cells = paths_by_hue("placement-cells", &|hue| {
            rects_path(bars, |index| owner_hue(index) == Some(hue))
        });
        return Either::Left((drop_target(geometry.frame), cells));
    }
    let range_bar = |range: &view_model::KeyRangeView, bar: &Rect| {
        let owner = index_of(placement, range.node).and_then(|index| placement.nodes.get(index));
        let name = owner.map_or("", |node| &node.name);
        let (x, fits_labels) = (bar.center().x, geometry.has_labels && bar.width > 26.0);
        let start = if range.start.is_empty() { "–" } else { &range.start };
        let title =
            format!("from {start}: {} keys on {name}", unit::with_commas(u64::from(range.keys)));
        let path = rects_path(&[*bar], /* include */ |_| true);
        let (start_chars, max_chars) =
            (start.chars().count(), (bar.width / KEY_CHAR_WIDTH) as usize);
        let tail: String =
            start.chars().skip(start_chars.saturating_sub(max_chars.saturating_sub(1))).collect();
        let short_start =
            if start_chars > max_chars { format!("…{tail}") } else { start.to_owned() };
        let label_y = bar.y + bar.height + 12.0;
        view! {
            <g data-role="range" data-start=range.start.clone()>
                {node_path("placement-cells", range.node, path, title)}
                {fits_labels.then(|| svg_label("placement-note", x, label_y, short_start))}
                {fits_labels.then(|| svg_label("placement-note strong", x, bar.y - 4.0, unit::count(f64::from(range.keys))))}
                {(fits_labels && bar.height > 18.0).then(|| svg_label("placement-label", x, bar.y + bar.height - 5.0, name.to_owned()))}
            </g>
        }
    };
    let ranges = placement.ranges.iter().zip(bars).map(|(range, bar)| range_bar(range, bar));
    Either::Right((drop_target(geometry.frame), ranges.collect_view()))
}

/// Draws a node as a circle in a ring diagram, and as a bar in all others.
pub(super) fn node_shape(
    placement: &AnalysisView,
    geometry: &Geometry,
    index: usize,
    frame: Rect,
) -> impl IntoView + use<> {
    let node_view = &placement.nodes[index];
    let keys = unit::count(f64::from(node_view.keys));
    let point = frame.center();
    if let DiagramKind::Ring(ring_geometry) = &geometry.diagram {
        let node_position = &ring_geometry.nodes[index];
        // Lowering the baseline by 0.36 of the font size centers the name vertically.
        let name = ring_geometry.name_font_size(&node_view.name).map(|size| view! {
            <text class="node-name" text-anchor="middle" x=format_px(point.x) y=format_px(point.y + size * 0.36) style:font-size=format!("{}px", format_px(size))>{node_view.name.clone()}</text>
        });
        let share = unit::percent(f64::from(node_view.key_space_ppm) / 1e6);
        let show_metrics = geometry.has_labels && ring_geometry.show_labels;
        return Either::Left(view! {
            <circle class="node-halo" cx=format_px(point.x) cy=format_px(point.y) r=format_px(ring_geometry.node_radius + 6.0)></circle>
            <circle class="node-disk" cx=format_px(point.x) cy=format_px(point.y) r=format_px(ring_geometry.node_radius)></circle>
            {name}
            {show_metrics.then(|| view! {
                <text class="node-metric" text-anchor=node_position.anchor x=format_px(node_position.label.x) y=format_px(node_position.label.y)>
                    <tspan>{format!("{keys} keys")}</tspan>
                    <tspan class="node-status" x=format_px(node_position.label.x) dy="1.25em">{share}</tspan>
                </text>
            })}
        });
    }
    let fits_labels = geometry.has_labels && frame.width > 15.0;
    let fits_name =
        fits_labels && frame.width * 1.2 > NAME_CHAR_WIDTH * node_view.name.chars().count() as f64;
    Either::Right(view! {
        <rect class="node-halo" x=format_px(frame.x - 3.0) y=format_px(frame.y - 3.0) width=format_px(frame.width + 6.0) height=format_px(frame.height + 6.0) rx="3"></rect>
        <rect class="placement-bar" x=format_px(frame.x) y=format_px(frame.y) width=format_px(frame.width) height=format_px(frame.height)></rect>
        {fits_name.then(|| svg_label("node-name placement-name", point.x, geometry.baseline + 13.0, node_view.name.clone()))}
        {(fits_labels && frame.width > 30.0).then(|| svg_label("placement-note strong", point.x, frame.y - 4.0, keys))}
    })
}

pub(super) fn rects_path(frames: &[Rect], include: impl Fn(usize) -> bool) -> String {
    let mut path = String::new();
    for (_, bar) in frames.iter().enumerate().filter(|(index, _)| include(*index)) {
        let (x, y, width, height) =
            (format_px(bar.x), format_px(bar.y), format_px(bar.width), format_px(bar.height));
        path += &format!("M{x} {y}h{width}v{height}h-{width}z");
    }
    path
}

pub(super) fn paths_by_hue(
    class: &'static str,
    path: &dyn Fn(usize) -> String,
) -> impl IntoView + use<> {
    let hue_path = |hue: usize| {
        view! { <path class=class d=path(hue) style=("--hue", format!("var(--node-{})", hue + 1))></path> }
    };
    (0..ring::HUES).map(hue_path).collect_view()
}
