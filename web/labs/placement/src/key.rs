//! Highlights the selected key in each diagram, and selects the key nearest to the pointer.
//!
//! The highlight consists of a diamond at the key's position, a line from there to its owner,
//! outlines around the owner and the other replicas, and a caption. All placements highlight the
//! same key, which shows how differently they place it. The crate root defines the terms.

use leptos::prelude::*;
use web_sys::PointerEvent;

use super::geometry::{DiagramKind, Geometry};
use super::{StageState, svg_label};
use shardlab_lab_placement::view::view_model::{self, AnalysisView};
use shardlab_layout::placement_analysis as placement_layout;
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_ui::cluster::pointer_position;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::ClusterLocation;
use shardlab_ui::views::display::short_name;

/// Keys sampled to find the one nearest to the pointer: per unit of zoom, and at most.
const HOVER_SAMPLES_PER_ZOOM: f64 = 500.0;
const MAX_HOVER_SAMPLES: usize = 20_000;
/// Distance from the left edge of a slot's cell to the key's marker.
const SLOT_MARKER_INSET_PX: f64 = 3.0;
/// Distance from the top of the diagram to the key's caption.
const CAPTION_OFFSET_PX: f64 = 8.0;
/// The number of positions on a ring: 2^64.
pub(super) const HASH_SPACE_SIZE: f64 = (1_u128 << 64) as f64;

/// Locates `key` in a placement; `None` for the empty key.
pub(super) fn locate(player: Player, cluster: usize, key: &str) -> Option<ClusterLocation> {
    if key.is_empty() {
        return None;
    }
    let lookups = player.read(|session| session.locate_key(key));
    let mut locations = lookups.into_iter().filter_map(|lookup| lookup.location);
    locations.find(|location| location.cluster == cluster)
}

/// The point of a diagram that stands for a key. `position` is a ring position, a slot or a range
/// index, depending on the diagram. A bar chart of the nodes has no such point.
fn marker_point(placement: &AnalysisView, geometry: &Geometry, position: u64) -> Option<Point> {
    match &geometry.diagram {
        DiagramKind::Ring(_) => Some(geometry.ring_point(position, /* inset */ 0.0)),
        // The grid has one cell for every `stride` slots.
        DiagramKind::SlotMap { frame, columns, stride } => {
            let cell = position as usize / stride;
            let (row, column) = (cell / columns, cell % columns);
            let rows = placement.slot_owners.len().div_ceil(*stride).div_ceil(*columns).max(1);
            let cell_left = frame.x + column as f64 * frame.width / *columns as f64;
            let cell_middle = frame.y + (row as f64 + 0.5) * frame.height / rows as f64;
            Some(Point::new(cell_left + SLOT_MARKER_INSET_PX, cell_middle))
        }
        DiagramKind::Ranges(bars) => bars.get(position as usize).map(|bar| bar.center()),
        DiagramKind::Bars | DiagramKind::Buckets { .. } => None,
    }
}

/// Draws the highlight in one placement; `None` if no key is selected.
pub(super) fn highlight(
    player: Player,
    cluster: usize,
    placement: &AnalysisView,
    geometry: &Geometry,
) -> Option<impl IntoView + use<>> {
    let key = player.lookup_key.get();
    let location = locate(player, cluster, &key)?;
    let node_bounds = |name: &str| {
        let name = short_name(name);
        let index = placement.nodes.iter().position(|node| node.name == name)?;
        geometry.node_bounds.get(index).copied()
    };
    // A zoomed ring hides the nodes around it.
    let show_owners = geometry.zoom <= 1.0 || geometry.has_cards();
    let owner = location.owner.as_deref().filter(|_| show_owners).and_then(node_bounds);
    let key_point = marker_point(placement, geometry, location.position);
    let is_ring = matches!(geometry.diagram, DiagramKind::Ring(_));
    let outline = |class: &'static str, frame: Rect| {
        let padding = 4.0;
        // On a ring, the oversized corner radius turns the outline into a circle.
        let corner_radius = if geometry.has_cards() {
            13.0
        } else if is_ring {
            frame.width
        } else {
            3.0
        };
        view! {
            <rect class=class x=format_px(frame.x - padding) y=format_px(frame.y - padding)
                width=format_px(frame.width + padding * 2.0)
                height=format_px(frame.height + padding * 2.0) rx=format_px(corner_radius)
            ></rect>
        }
    };
    let center = geometry.diagram_area.center().x;
    let caption = match &location.owner {
        None => key,
        Some(name) if location.other_replicas.is_empty() => format!("{key} → {name}"),
        Some(name) => format!("{key} → {name}, replicas: {}", location.other_replicas.join(", ")),
    };
    let caption = super::labels::truncate_to_width(caption, geometry.frame.width);
    let caption_y = geometry.diagram_area.y + CAPTION_OFFSET_PX;
    let replica_bounds = location.other_replicas.iter().filter_map(|name| node_bounds(name));
    Some(view! {
        <g class="key-mark" data-role="key-mark"
            data-owner=location.owner.clone().unwrap_or_default()>
            {show_owners
                .then(|| replica_bounds.map(|frame| outline("key-replica", frame)).collect_view())}
            {owner.map(|frame| outline("key-owner", frame))}
            {key_point.zip(owner).filter(|_| !geometry.has_cards())
                .map(|(from, frame)| line_to_owner(from, frame, is_ring))}
            {key_point.map(diamond)}
            {geometry.has_labels.then(|| svg_label("key-label", center, caption_y, caption))}
        </g>
    })
}

/// The line ends at the center of a ring's node, or else at the top of the owner's bar.
fn line_to_owner(from: Point, owner: Rect, is_ring: bool) -> impl IntoView {
    let to = if is_ring { owner.center() } else { Point::new(owner.center().x, owner.y) };
    let [from, to] = [from, to].map(|end| format!("{} {}", format_px(end.x), format_px(end.y)));
    view! { <path class="key-path" d=format!("M{from}L{to}")></path> }
}

/// The mark at the key's position. Its corners are 5 pixels from `center`.
fn diamond(center: Point) -> impl IntoView {
    let path = format!("M{} {}l5 5l-5 5l-5 -5z", format_px(center.x), format_px(center.y - 5.0));
    view! { <path class="key-position" d=path></path> }
}

/// Selects the sampled key nearest to the pointer on the ring around `center`. More keys are
/// sampled as the zoom increases.
pub(super) fn select_nearest(
    stage_state: StageState,
    cluster: usize,
    center: Point,
    event: &PointerEvent,
) {
    let Some(pointer) = pointer_position(event) else { return };
    let player = stage_state.player;
    let ring_zoom = stage_state.ring_zoom.get_untracked();
    let ring_fraction = placement_layout::circle_fraction(pointer, center);
    let position = (ring_fraction * HASH_SPACE_SIZE) as u64;
    let sample_count = (HOVER_SAMPLES_PER_ZOOM * ring_zoom.zoom) as usize;
    let samples = player.read(|session| {
        view_model::sample_keys(session, cluster, sample_count.min(MAX_HOVER_SAMPLES))
    });
    let nearest_index =
        placement_layout::nearest(samples.iter().map(|sample| sample.position), position);
    if let Some(sample) = nearest_index.and_then(|nearest_index| samples.get(nearest_index))
        && player.lookup_key.with_untracked(|key| *key != sample.key)
    {
        player.lookup_key.set(sample.key.clone());
    }
}
