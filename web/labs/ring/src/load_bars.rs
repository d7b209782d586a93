//! Compact drawing of a large hash ring: one radial bar per node, whose length shows its key count.
//!
//! Hundreds of columns would be illegible and slow. The bars are instead batched into one SVG
//! path per node status, so a bar has no element that could take a click or the focus. One
//! invisible circle takes both: a click selects the node at the nearest angle, and the arrow keys
//! move between nodes.

use leptos::prelude::*;
use std::f64::consts::TAU;
use web_sys::{KeyboardEvent, MouseEvent};

use crate::band::RingLayout;
use shardlab_layout::point::{Point, format_px};
use shardlab_layout::{placement_analysis, ring};
use shardlab_ui::cluster::pointer_position;
use shardlab_ui::player::session::{NodeSnapshot, Snapshot};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display;
use shardlab_ui::widgets::keyboard::navigate_index;

/// Bar lengths are quantized so that one more key does not trigger a redraw.
const BAR_LEVELS: u64 = 24;
/// Keeps short bars easy to hit with a finger. In pixels.
const MIN_HIT_AREA_THICKNESS: f64 = 24.0;
/// The CSS classes that [`display::status_class`] returns. In order, they mean: serving; not a
/// member; paused or suspected; transferring data; down.
const STATUS_CLASSES: [&str; 5] = ["good", "neutral", "waiting", "moved", "fault"];

/// One node's bar. Bars are listed in the order of `RingLayout::storage_ids`.
#[derive(Clone, Copy, PartialEq)]
struct Bar {
    /// One of `STATUS_CLASSES`.
    status: &'static str,
    /// The key count, scaled to `0..=BAR_LEVELS`.
    level: u64,
}

/// The bars of all storage nodes in `layout`. A `thumbnail` takes no input.
pub(crate) fn load_bars(
    player: Player,
    layout: Memo<RingLayout>,
    thumbnail: bool,
) -> impl IntoView {
    // To save work, this follows `coarse_revision`, which changes only a few times a second.
    let bars = Memo::new(move |_| {
        player.coarse_revision.track();
        let ids = layout.with(|layout| layout.storage_ids.clone());
        player.snapshot.with_untracked(|snapshot| measure_bars(snapshot, &ids))
    });
    let paths = Memo::new(move |_| {
        layout.with(|layout| {
            bars.with(|bars| STATUS_CLASSES.map(|status| bars_path(layout, bars, status)))
        })
    });
    let width = move || format_px(layout.with(bar_width));
    let status_paths = STATUS_CLASSES.into_iter().enumerate().map(move |(index, status)| {
        let path = move || paths.with(|paths| paths[index].clone());
        view! { <path class=format!("load-bars {status}") d=path stroke-width=width></path> }
    });
    let node_count = move || layout.with(|layout| layout.storage_ids.len().to_string());
    let selection = BarSelection::watch(player, layout);
    view! {
        <g class="load-chart" data-role="load-chart" data-count=node_count>
            {status_paths.collect_view()}
            <path class="load-selection" d=move || selection.highlight_path()></path>
            {move || selection.label()}
            {(!thumbnail).then(|| hit_area(selection))}
        </g>
    }
}

/// The selected bar, with the means to draw and change it.
#[derive(Clone, Copy)]
struct BarSelection {
    player: Player,
    layout: Memo<RingLayout>,
    /// The index in `RingLayout::storage_ids` of the first node that is selected.
    index: Memo<Option<usize>>,
}

impl BarSelection {
    fn watch(player: Player, layout: Memo<RingLayout>) -> Self {
        let index = Memo::new(move |_| {
            let selection = player.selection.get();
            let is_selected =
                |node: &NodeSnapshot| selection.contains(&SelectedItem::Node(node.name.clone()));
            layout.with(|layout| {
                player.snapshot.with_untracked(|snapshot| {
                    let mut nodes = layout.storage_ids.iter().map(|id| node(snapshot, *id));
                    nodes.position(|node| node.is_some_and(is_selected))
                })
            })
        });
        Self { player, layout, index }
    }

    fn name_at(self, index: usize) -> Option<String> {
        let id = self.layout.with_untracked(|layout| layout.storage_ids.get(index).copied())?;
        self.player.snapshot.with_untracked(|snapshot| Some(node(snapshot, id)?.name.clone()))
    }

    fn toggle(self, index: usize, extend: bool) {
        if let Some(name) = self.name_at(index) {
            self.player.toggle_selection(SelectedItem::Node(name), extend);
        }
    }

    /// Describes the selected node for screen readers.
    fn description(self) -> Option<String> {
        self.player.coarse_revision.track();
        let index = self.index.get()?;
        let id = self.layout.with(|layout| layout.storage_ids.get(index).copied())?;
        self.player
            .snapshot
            .with_untracked(|snapshot| node(snapshot, id).map(display::describe_node))
    }

    /// A radial line through the band and the selected bar.
    fn highlight_path(self) -> Option<String> {
        let index = self.index.get()?;
        self.layout.with(|layout| {
            let geometry = &layout.geometry;
            let angle = geometry.nodes.get(index)?.angle;
            let start = geometry.radius - geometry.band_width;
            let mut path = String::new();
            ring::push_spoke(&mut path, geometry.center, angle, start, tip_radius(layout));
            Some(path)
        })
    }

    /// The selected node's name, drawn inside the ring.
    fn label(self) -> Option<impl IntoView> {
        let index = self.index.get()?;
        let position = self.layout.with(|layout| {
            let geometry = &layout.geometry;
            Some(geometry.center.polar(geometry.nodes.get(index)?.angle, geometry.radius * 0.78))
        })?;
        let name = self.name_at(index).map(|name| display::short_name(&name).to_owned());
        let [x, y] = [position.x, position.y].map(format_px);
        Some(view! {
            <text class="strong" text-anchor="middle" dy="0.36em" x=x y=y>{name}</text>
        })
    }
}

/// An invisible circle whose thick stroke covers the bars, and receives their clicks and keys.
fn hit_area(selection: BarSelection) -> impl IntoView {
    let BarSelection { layout, index: selected_index, .. } = selection;
    let on_click = move |event: MouseEvent| {
        event.stop_propagation();
        let Some(pointer) = pointer_position(&event) else { return };
        if let Some(nearest) = layout.with_untracked(|layout| nearest_node(layout, pointer)) {
            selection.toggle(nearest, event.shift_key() || event.ctrl_key() || event.meta_key());
        }
    };
    let on_keydown = move |event: KeyboardEvent| {
        let count = layout.with_untracked(|layout| layout.storage_ids.len());
        if let Some(index) = navigate_index(&event, selected_index.get_untracked(), count)
            && let Some(name) = selection.name_at(index)
        {
            // At either end the index stays the same, so toggling would deselect the node.
            selection.player.selection.set(vec![SelectedItem::Node(name)]);
        }
    };
    let description =
        move || selection.description().unwrap_or_else(|| "no node selected".to_owned());
    let radius = move || layout.with(|layout| (layout.geometry.radius + tip_radius(layout)) / 2.0);
    let thickness = move || {
        layout
            .with(|layout| tip_radius(layout) - layout.geometry.radius + layout.geometry.band_width)
    };
    view! {
        <circle
            class="load-hit-area"
            role="slider"
            tabindex="0"
            aria-label="Nodes"
            aria-valuemin="1"
            aria-valuemax=move || layout.with(|layout| layout.storage_ids.len().to_string())
            aria-valuenow=move || selected_index.get().map_or(0, |index| index + 1).to_string()
            aria-valuetext=description
            cx=move || layout.with(|layout| format_px(layout.geometry.center.x))
            cy=move || layout.with(|layout| format_px(layout.geometry.center.y))
            r=move || format_px(radius())
            stroke-width=move || format_px(thickness().max(MIN_HIT_AREA_THICKNESS))
            on:click=on_click
            on:keydown=on_keydown
        ></circle>
    }
}

/// The bars of the nodes with these IDs, scaled to the one with the most keys.
fn measure_bars(snapshot: &Snapshot, ids: &[u32]) -> Vec<Bar> {
    let nodes: Vec<&NodeSnapshot> = ids.iter().filter_map(|id| node(snapshot, *id)).collect();
    let max_keys = nodes.iter().map(|node| node.keys).max().unwrap_or(0).max(1);
    let bar = |node: &NodeSnapshot| Bar {
        status: display::status_class(node),
        level: node.keys * BAR_LEVELS / max_keys,
    };
    nodes.into_iter().map(bar).collect()
}

/// Most of a node's share of the circumference, which leaves a gap between neighbors.
fn bar_width(layout: &RingLayout) -> f64 {
    let spacing = layout.geometry.radius * TAU / layout.storage_ids.len().max(1) as f64;
    (spacing * 0.75).clamp(0.6, 5.0)
}

/// Snapshot nodes are indexed by ID.
fn node(snapshot: &Snapshot, id: u32) -> Option<&NodeSnapshot> {
    snapshot.nodes.get(id as usize).filter(|node| node.id.0 == id)
}

/// Distance from the center to the tip of a full bar, which ends where a node's symbol would.
fn tip_radius(layout: &RingLayout) -> f64 {
    let position = layout.geometry.nodes.first();
    position.map_or(layout.geometry.radius, |position| {
        layout.geometry.center.distance(position.center) + layout.geometry.node_radius
    })
}

/// The index of the node whose direction from the center is closest to the pointer's.
fn nearest_node(layout: &RingLayout, pointer: Point) -> Option<usize> {
    let pointer_angle = placement_analysis::circle_fraction(pointer, layout.geometry.center) * TAU;
    let distance = |angle: f64| {
        let clockwise = (angle - pointer_angle).rem_euclid(TAU);
        clockwise.min((pointer_angle - angle).rem_euclid(TAU))
    };
    let distances = layout.geometry.nodes.iter().map(|node| distance(node.angle)).enumerate();
    distances.min_by(|(_, left), (_, right)| left.total_cmp(right)).map(|(index, _)| index)
}

/// The bars of the nodes with this `status`. Nodes in an abnormal state get a full-length bar, so
/// that they stand out.
fn bars_path(layout: &RingLayout, bars: &[Bar], status: &str) -> String {
    let start = layout.geometry.outer_radius() + 3.0;
    let max_length = (tip_radius(layout) - start).max(4.0);
    let mut path = String::new();
    let placed = layout.geometry.nodes.iter().zip(bars);
    for (position, bar) in placed.filter(|(_, bar)| bar.status == status) {
        let fraction = if matches!(status, "good" | "neutral") {
            bar.level as f64 / BAR_LEVELS as f64
        } else {
            1.0
        };
        ring::push_spoke(
            &mut path,
            layout.geometry.center,
            position.angle,
            start,
            // Even a node without keys gets a short stub.
            start + max_length * fraction.max(0.08),
        );
    }
    path
}
