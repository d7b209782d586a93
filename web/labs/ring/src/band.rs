//! Draws the ring: a band whose arcs have the colors of their owners, and a sample of keys inside.
//!
//! A *token* is a machine's position on a hash ring, and the machine owns the arc that ends there. A
//! key's tick lies at its hash, and hence beside the arc that owns it. Other strategies have no
//! tokens, so their arcs show only partitions or shares. A key is then drawn within the arcs of a
//! machine that holds it, and its hash merely spreads the keys out.
//!
//! A ring can have thousands of arcs, but they change only with the placement. The snapshot is
//! therefore reduced to a `Topology`, and the paths are built again only when that has changed.

use shardlab_layout::palette::hue_class;
use std::collections::BTreeMap;
use std::f64::consts::TAU;

use leptos::prelude::*;
use shardlab_layout::picture::shape::{Shape, text_width};
use shardlab_layout::point::{format_px, ring_angle};
use shardlab_layout::ring::{self, PartitionRun, RingSlice, Token};
use shardlab_layout::ring_layout::{self, RingGeometry};
use shardlab_ui::picture::changing_elements;
use shardlab_ui::player::session::{PowerState, Snapshot};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;

use crate::areas::Areas;
use crate::model::{RingModel, storage_nodes};

const MAX_SAMPLED_KEYS: usize = 240;
/// Above this count, gaps between the arcs would hide them.
const DENSE_SLICE_COUNT: usize = 160;
/// Above this count, the machines of one color share a path.
const MAX_SEPARATE_OWNERS: usize = 150;

/// The division of the key space. An owner is an index into `storage_ids`.
#[derive(Clone, PartialEq)]
struct Topology {
    storage_ids: Vec<u32>,
    slices: Vec<RingSlice>,
    has_tokens: bool,
}

impl Topology {
    fn new(snapshot: &Snapshot, cluster: usize) -> Self {
        let storage_ids: Vec<u32> =
            storage_nodes(snapshot, cluster).map(|node| node.id.0).collect();
        let indices: BTreeMap<u32, usize> = storage_ids.iter().copied().zip(0..).collect();
        let state = snapshot.clusters.get(cluster);
        let points = state.into_iter().flat_map(|state| &state.ring_points);
        let tokens = Vec::from_iter(points.filter_map(|point| {
            Some(Token { position: point.position, owner: *indices.get(&point.node.0)? })
        }));
        let runs = state.into_iter().flat_map(|state| &state.slot_runs);
        let runs = Vec::from_iter(runs.filter_map(|run| {
            Some(PartitionRun { owner: *indices.get(&run.owner.0)?, length: run.length })
        }));
        let slices = if !tokens.is_empty() {
            ring::token_slices(&tokens)
        } else if !runs.is_empty() {
            ring::partition_slices(&runs)
        } else {
            let shares = storage_nodes(snapshot, cluster).map(|node| node.key_space_ppm);
            ring::weighted_slices(&shares.collect::<Vec<_>>())
        };
        Self { storage_ids, slices, has_tokens: !tokens.is_empty() }
    }
}

/// The ring's place on the stage, and its division among the machines.
#[derive(Clone, PartialEq)]
pub(crate) struct RingLayout {
    pub(crate) geometry: RingGeometry,
    pub(crate) storage_ids: Vec<u32>,
    slices: Vec<RingSlice>,
    has_tokens: bool,
}

impl RingLayout {
    pub(crate) fn watch(player: Player, cluster: usize, areas: Memo<Areas>) -> Memo<Self> {
        let topology = Memo::new(move |_| {
            player.text.track();
            player.coarse_revision.track();
            Topology::new(&player.snapshot.read_untracked(), cluster)
        });
        Memo::new(move |_| {
            let Topology { storage_ids, slices, has_tokens } = topology.get();
            let (areas, angles) = (areas.get(), ring::even_angles(storage_ids.len()));
            let mut geometry = ring_layout::fit(areas.ring, /* title_height */ 0.0, &angles);
            if areas.has_columns() {
                // No bars surround the ring, so it can fill its area.
                let side = areas.ring.width.min(areas.ring.height);
                geometry.center = areas.ring.center();
                geometry.band_width = (side * 0.125).min(34.0);
                geometry.radius = (side - geometry.band_width) / 2.0;
            }
            Self { geometry, storage_ids, slices, has_tokens }
        })
    }
}

/// The part of a machine's state that its arcs show, so that traffic does not redraw them.
#[derive(Clone, PartialEq)]
struct Owner {
    label: String,
    is_down: bool,
    is_selected: bool,
    is_new: bool,
}

fn owners(snapshot: &Snapshot, model: &RingModel, selection: &[SelectedItem]) -> Vec<Owner> {
    let owners = model.machines.iter().filter_map(|machine| {
        let node = snapshot.nodes.get(machine.id as usize)?;
        Some(Owner {
            label: short_name(&node.name).to_owned(),
            is_down: node.power == PowerState::Down,
            is_selected: selection.contains(&SelectedItem::Node(node.name.clone())),
            is_new: machine.is_new,
        })
    });
    owners.collect()
}

pub(crate) fn band(
    player: Player,
    cluster: usize,
    model: Memo<RingModel>,
    layout: Memo<RingLayout>,
) -> AnyView {
    let owners = Memo::new(move |_| {
        player.coarse_revision.track();
        let model = model.get();
        owners(&player.snapshot.read_untracked(), &model, &player.selection.read())
    });
    let arcs = Memo::new(move |_| arcs(&owners.get(), &layout.read()));
    let ticks = Memo::new(move |_| {
        player.coarse_revision.track();
        key_ticks(player, cluster, &layout.read())
    });
    let example = Memo::new(move |_| {
        player.coarse_revision.track();
        example_key(player, cluster, &layout.read()).unwrap_or_default()
    });
    let px =
        move |length: fn(&RingGeometry) -> f64| move || format_px(length(&layout.read().geometry));
    view! {
        <g class="arcs" aria-hidden="true">
            <circle class="arcs-background" cx=px(|ring| ring.center.x) cy=px(|ring| ring.center.y)
                r=px(|ring| ring.radius)></circle>
            {changing_elements(move || arcs.get())}
            <path class="key-marks" d=move || ticks.get()></path>
            <g>{changing_elements(move || example.get())}</g>
        </g>
    }
    .into_any()
}

/// The arcs of the selected machines, or else of the new ones, stand out from the others.
fn arcs(owners: &[Owner], layout: &RingLayout) -> Vec<Shape> {
    let RingLayout { geometry, slices, .. } = layout;
    let (center, inner, outer) =
        (geometry.center, geometry.inner_radius(), geometry.outer_radius());
    let density = if slices.len() > DENSE_SLICE_COUNT { "dense" } else { "" };
    let arc = |index: usize, state: &str, data: String| Shape::Path {
        class: format!("arc {density} {state} {}", hue_class(index)),
        data,
    };
    if owners.len() > MAX_SEPARATE_OWNERS {
        let paths = ring::bands_by_hue(slices, center, inner, outer).into_iter().enumerate();
        return paths.map(|(index, data)| arc(index, "", data)).collect();
    }
    let has_selection = owners.iter().any(|owner| owner.is_selected);
    let stands_out = |owner: &Owner| if has_selection { owner.is_selected } else { owner.is_new };
    let dims_others = owners.iter().any(stands_out);
    let mut shapes = Vec::new();
    for (index, owner) in owners.iter().enumerate() {
        let is_dimmed = dims_others && !stands_out(owner);
        let state = if owner.is_down {
            "down"
        } else if is_dimmed {
            "faint"
        } else {
            ""
        };
        shapes.push(arc(index, state, ring::band_path(slices, index, center, inner, outer)));
        let class = if state.is_empty() { "centered inverse" } else { "centered strong" };
        shapes.extend(arc_label(layout, index, class, &owner.label));
        shapes.extend(token_label(layout, index).into_iter().flatten());
    }
    shapes
}

/// Names the longest arc of an owner, if the name fits on it.
fn arc_label(layout: &RingLayout, owner: usize, class: &str, name: &str) -> Option<Shape> {
    let geometry = &layout.geometry;
    let length = |slice: &RingSlice| (slice.end - slice.start) * geometry.radius;
    let owned = layout.slices.iter().filter(|slice| slice.owner == owner);
    let longest = owned.max_by(|left, right| length(left).total_cmp(&length(right)))?;
    // A node is named at its token, so that a key's owner is the next name clockwise.
    let middle = longest.start.midpoint(longest.end);
    let beside_token = longest.end - 0.5 * geometry.band_width / geometry.radius;
    let angle = if layout.has_tokens { beside_token.max(middle) } else { middle };
    let position = geometry.center.polar(angle, geometry.radius);
    let fits = length(longest).min(geometry.band_width) >= 10.0 * name.len() as f64;
    fits.then(|| Shape::text(class, position.x, position.y, name))
}

/// Marks an owner's token with its position, if the ring is large and each owner has one arc.
fn token_label(layout: &RingLayout, owner: usize) -> Option<[Shape; 2]> {
    let RingLayout { geometry, slices, .. } = layout;
    let (center, radius) = (geometry.center, geometry.inner_radius());
    let has_single_arcs = (2..=layout.storage_ids.len()).contains(&slices.len());
    if !layout.has_tokens || !has_single_arcs || radius < 130.0 {
        return None;
    }
    let has_room = |slice: &&RingSlice| (slice.end - slice.start) * radius >= 48.0;
    let angle = slices.iter().filter(has_room).find(|slice| slice.owner == owner)?.end;
    let mut data = String::new();
    ring::push_spoke(&mut data, center, angle, geometry.outer_radius(), radius - 14.0);
    let position = center.polar(angle, radius - 30.0);
    let label =
        Shape::text("centered", position.x, position.y, format!("{:.0}%", 100.0 * angle / TAU));
    Some([Shape::Path { class: "ring-example".to_owned(), data }, label])
}

/// Points at one key near the top of a large ring, and names the machines that hold it.
fn example_key(player: Player, cluster: usize, layout: &RingLayout) -> Option<Vec<Shape>> {
    let (center, radius) = (layout.geometry.center, layout.geometry.inner_radius());
    if !layout.has_tokens || radius < 150.0 {
        return None;
    }
    let keys = player.read(|session| session.sample_keys(cluster as u32, MAX_SAMPLED_KEYS));
    let key = keys.iter().filter(|key| !key.holders.is_empty()).min_by_key(|key| key.position)?;
    let names: Vec<String> = player.read(|session| {
        key.holders.iter().map(|id| short_name(&session.node_name(*id)).to_owned()).collect()
    });
    let label = format!("this key is on {}", names.join(", "));
    let (angle, mut data) = (ring_angle(key.position), String::new());
    ring::push_spoke(&mut data, center, angle, radius, radius - 36.0);
    let position = center.polar(angle, radius - 48.0);
    let fits = (position.x - center.x).abs() + text_width(&label) / 2.0 < radius * 0.6;
    let pointer = Shape::Path { class: "ring-example".to_owned(), data };
    fits.then(|| vec![pointer, Shape::text("centered", position.x, position.y, label)])
}

/// One path with a tick for each sampled key that some machine holds.
fn key_ticks(player: Player, cluster: usize, layout: &RingLayout) -> String {
    let geometry = &layout.geometry;
    let start = geometry.inner_radius() - 3.0;
    let end = start - (geometry.radius * 0.04).clamp(3.0, 8.0);
    let count = (geometry.radius as usize).min(MAX_SAMPLED_KEYS);
    let mut path = String::new();
    for key in player.read(|session| session.sample_keys(cluster as u32, count)) {
        let holder = key.holders.iter().find_map(|id| layout.storage_ids.binary_search(&id.0).ok());
        let Some(holder) = holder else { continue };
        let mut angle = ring_angle(key.position);
        if !layout.has_tokens {
            angle = ring::angle_within(&layout.slices, holder, angle / TAU);
        }
        ring::push_spoke(&mut path, geometry.center, angle, start, end);
    }
    path
}

#[cfg(test)]
mod tests {
    use shardlab_layout::point::Rect;
    use wasm_bindgen_test::wasm_bindgen_test;

    use super::*;

    #[wasm_bindgen_test]
    fn nodes_are_named_at_their_tokens() {
        let session = crate::tests::finished("ring 3 nodes, n1 at 10%, n2 at 30%, n3 at 80%");
        let Topology { storage_ids, slices, has_tokens } = Topology::new(&session.snapshot(), 0);
        let frame = Rect { x: 0.0, y: 0.0, width: 500.0, height: 500.0 };
        let mut geometry = ring_layout::fit(frame, 0.0, &[]);
        (geometry.radius, geometry.band_width) = (200.0, 34.0);
        let token = geometry.center.polar(0.8 * TAU, geometry.radius);
        let layout = RingLayout { geometry, storage_ids, slices, has_tokens };
        let name = arc_label(&layout, 2, "", "n3");
        assert!(
            matches!(name, Some(Shape::Text { baseline, .. }) if baseline.distance(token) < 25.0)
        );
        assert!(
            matches!(token_label(&layout, 2), Some([_, Shape::Text { content, .. }]) if content == "80%")
        );
    }
}
