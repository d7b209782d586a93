//! Views of the placement lab: one diagram per strategy, with moved keys and cost metrics.
//!
//! For each placement, [`geometry`] computes positions, [`diagram`] draws the strategy's picture
//! and [`nodes`] adds the nodes that the user can select. This file stacks those layers,
//! and `labels` writes the title and metrics around them. Lengths are in pixels.
//!
//! Compared placements are small, so their nodes are part of the diagram. A *lone* placement has
//! room for a headline, and for the `cards` that show each machine before and after a change.
//!
//! # Terms
//!
//! - A *placement* (`AnalysisView`) is a cluster that only computes which node owns each key under
//!   one strategy. A `place` statement declares it, and its nodes are not simulated. A parameter
//!   named `cluster` is its index among the scenario's clusters.
//! - A node's *qualified name* includes its placement, as in `a.n1`.
//! - A *token* is a position on a hash ring that a node owns, also called a virtual node or
//!   *vnode*.
//! - A *slot* is one of a fixed number of hash buckets, each of which is assigned to a node.
//! - The *selected key* is the one in the page's key lookup field (`Player::lookup_key`).
//! - The *stage* is the page's drawing area, in which each placement has a *frame*. A *compact*
//!   frame has only two labels, the name and the share of keys moved.

mod buckets;
mod cards;
pub mod compare;
pub mod diagram;
pub mod geometry;
pub mod inspector;
pub mod key;
pub mod key_navigation;
mod labels;
pub mod moves;
pub mod nodes;
mod tables;
mod toolbar;

use leptos::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use geometry::{Geometry, Prominence};
use labels::{compact_labels, headline, metric_labels, title};
use shardlab_lab_placement as placement;
use shardlab_lab_placement::view::view_model::{self, AnalysisView};
use shardlab_layout::load_distribution;
use shardlab_layout::placement_analysis::RingZoom;
use shardlab_layout::point::{Point, Rect, format_px};
use shardlab_ui::key_map;
use shardlab_ui::lab::{LabUi, Panel, StageContext, StageLayers};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::chart::Chart;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "place a: jump, 10 nodes";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<placement::Process>,
    stage,
    closeup: Some(|player, cluster| key_map::closeup(player, cluster, view_model::key_map)),
    stage_label: Some("Placement"),
    result_panels: &[
        Panel {
            name: "compare",
            title: "Compare",
            initially_open: true,
            view: |player, _| view! { <compare::Compare player=player /> }.into_any(),
        },
        Panel {
            name: "moves",
            title: "Key movement between nodes",
            initially_open: false,
            view: |player, _| view! { <moves::Moves player=player /> }.into_any(),
        },
    ],
    inspect: |player, selected| match selected {
        SelectedItem::Node(name) if inspector::is_placement_node(player, name) => Some(
            view! { <inspector::PlacementNodePanel player=player name=name.clone() /> }.into_any(),
        ),
        _ => None,
    },
    charts: |player| {
        view! { <SortedLoad player=player /><moves::FinalMoves player=player /> }.into_any()
    },
    declaration_sheets: Some(tables::sheets),
    supports_key_lookup: true,
    ..LabUi::DEFAULT
};

/// The placements at the current time, keyed by cluster index. All callers share one memo.
fn placements(player: Player) -> Memo<BTreeMap<usize, Arc<AnalysisView>>> {
    player.shared_memo(|player| {
        // Building the views is expensive, so do it only when the scenario text or a placement's
        // fingerprint (a cheap hash of its state) changes.
        let fingerprints = player.watch(view_model::fingerprints);
        player.watch_text(move |session| {
            // Reading `fingerprints` only subscribes this memo to their changes.
            let placements = fingerprints.with(|_| view_model::analyses(session));
            placements
                .into_iter()
                .map(|(cluster, placement)| (cluster, Arc::new(placement)))
                .collect()
        })
    })
}

/// Charts node loads in descending order.
#[component]
fn SortedLoad(player: Player) -> impl IntoView {
    let sorted = Memo::new(move |_| {
        placements(player).with(|all_placements| {
            let loads = all_placements.values().map(|placement| load_distribution::PlacementLoad {
                name: display_name(placement).to_owned(),
                key_counts: placement.nodes.iter().map(|node| node.keys).collect(),
                node_capacity: placement.max_keys_per_node,
            });
            load_distribution::plot(&loads.collect::<Vec<_>>())
        })
    });
    let plot = Memo::new(move |_| sorted.get().unwrap_or_default());
    view! {
        <Show when=move || sorted.with(Option::is_some)>
            <Chart player=player plot=plot />
        </Show>
    }
}

fn stage(context: StageContext) -> StageLayers {
    let StageContext { player, thumbnail: is_thumbnail, clusters, cluster_bounds } = context;
    let stage_state = StageState::new(player, is_thumbnail);
    let all_placements = placements(player);
    let first_ring = Memo::new(move |_| {
        let (all, frames) = (all_placements.get(), cluster_bounds.get());
        let (cluster, _) = all.iter().find(|(_, placement)| !placement.ring_tokens.is_empty())?;
        frames.get(*cluster).copied()
    });
    StageLayers {
        drawing: view! {
            <For each=move || clusters.get() key=|cluster| *cluster let:cluster>
                <PlacementDiagram stage_state=stage_state cluster=cluster
                    frame=context.frame(cluster) />
            </For>
        }
        .into_any(),
        overlay: view! {
            <Show when=move || !is_thumbnail && first_ring.read().is_some()>
                {toolbar::zoom_controls(stage_state.ring_zoom, first_ring)}
            </Show>
        }
        .into_any(),
    }
}

/// A placement's nodes are drawn together instead of as individual elements if they exceed this
/// limit, or the placement's equal share of `MAX_NODES_PER_STAGE`.
const MAX_NODES_PER_PLACEMENT: usize = 128;
const MAX_NODES_PER_STAGE: usize = 256;

/// A finger that is on a ring.
#[derive(Clone, Copy)]
pub struct Touch {
    pointer_id: i32,
    position: Point,
}

/// State shared by all placements on a stage.
#[derive(Clone, Copy)]
pub struct StageState {
    pub player: Player,
    pub ring_zoom: RwSignal<RingZoom>,
    /// Active touches on a ring, for pinch zoom.
    pub touches: RwSignal<Vec<Touch>>,
    /// Whether the stage is a small preview, without a toolbar or key navigation.
    pub is_thumbnail: bool,
}

impl StageState {
    #[must_use]
    pub fn new(player: Player, is_thumbnail: bool) -> Self {
        Self {
            player,
            ring_zoom: RwSignal::new(RingZoom::default()),
            touches: RwSignal::new(Vec::new()),
            is_thumbnail,
        }
    }

    /// Whether a placement has too many nodes to draw individually.
    fn has_too_many_nodes(self, placement: &AnalysisView) -> bool {
        let placement_count = placements(self.player).with_untracked(BTreeMap::len).max(1);
        placement.nodes.len() > MAX_NODES_PER_PLACEMENT.min(MAX_NODES_PER_STAGE / placement_count)
    }
}

/// A placement and its positions on the stage, from which every layer of its diagram is drawn.
#[derive(PartialEq)]
pub struct PlacementLayout {
    placement: Arc<AnalysisView>,
    geometry: Geometry,
}

/// Derives a value from the layout, or the default while there is none.
fn derive_from_layout<T: Default + PartialEq + Send + Sync + 'static>(
    layout: Memo<Option<PlacementLayout>>,
    derive: impl Fn(&AnalysisView, &Geometry) -> T + Send + Sync + 'static,
) -> Memo<T> {
    Memo::new(move |_| {
        layout
            .read()
            .as_ref()
            .map_or_default(|PlacementLayout { placement, geometry }| derive(placement, geometry))
    })
}

/// Redraws a view whenever the layout changes. Not for focusable elements, which would lose focus.
fn redraw<V: IntoView + 'static>(
    layout: Memo<Option<PlacementLayout>>,
    draw: impl Fn(&AnalysisView, &Geometry) -> V + Send + 'static,
) -> impl IntoView {
    move || {
        layout
            .read()
            .as_ref()
            .map(|PlacementLayout { placement, geometry }| draw(placement, geometry).into_any())
    }
}

/// All layers of one placement, from back to front.
#[component]
pub fn PlacementDiagram(
    stage_state: StageState,
    cluster: usize,
    frame: Memo<Rect>,
) -> impl IntoView {
    let all_placements = placements(stage_state.player);
    let current = Memo::new(move |_| {
        all_placements.with(|all_placements| all_placements.get(&cluster).cloned())
    });
    // With many placements, draw each in its own task to keep the page responsive.
    let is_deferred = Memo::new(move |_| all_placements.with(BTreeMap::len) > MAX_SYNC_REDRAWS);
    let deferred = RwSignal::new(None::<Arc<AnalysisView>>);
    Effect::new(move || {
        let placement = match current.get() {
            Some(placement) if is_deferred.get() => Some(placement),
            _ => None,
        };
        // `try_set` does nothing if the diagram is removed before the timeout fires.
        set_timeout(move || drop(deferred.try_set(placement)), Duration::ZERO);
    });
    let prominence = Memo::new(move |_| match all_placements.with(BTreeMap::len) {
        _ if stage_state.is_thumbnail => Prominence::Thumbnail,
        1 => Prominence::Lone,
        _ => Prominence::Compared,
    });
    let layout = Memo::new(move |_| {
        let prominence = prominence.get();
        let placement = if is_deferred.get() { deferred.get()? } else { current.get()? };
        // The deferred copy lags behind, so it may belong to a placement that no longer exists.
        if current.with_untracked(Option::is_none) {
            return None;
        }
        let geometry =
            Geometry::new(&placement, frame.get(), prominence, stage_state.ring_zoom.get());
        Some(PlacementLayout { placement, geometry })
    });
    let shows_diagram = derive_from_layout(layout, |_, geometry| {
        !geometry.compact || geometry.frame.height >= MIN_DIAGRAM_HEIGHT
    });
    // Key navigation lets the user step through the placed data keys.
    let has_key_navigation = derive_from_layout(layout, move |placement, _| {
        !stage_state.is_thumbnail && placement.keys > 0
    });
    view! {
        <g class="placement" data-role="placement" data-cluster=cluster>
            {redraw(layout, |placement, geometry| {
                geometry.has_headline.then(|| headline(placement, geometry))
            })}
            {redraw(layout, |placement, geometry| {
                geometry.has_metrics().then(|| title(placement, geometry))
            })}
            {redraw(layout, |placement, geometry| {
                geometry.compact.then(|| compact_labels(placement, geometry))
            })}
            <Show when=move || shows_diagram.get()>
                <Show when=move || has_key_navigation.get()>
                    <key_navigation::KeyNavigator player=stage_state.player cluster=cluster
                        layout=layout />
                </Show>
                {redraw(layout, move |placement, geometry| {
                    diagram::draw(stage_state, cluster, placement, geometry)
                })}
                <nodes::Nodes stage_state=stage_state layout=layout />
                {cards::layer(stage_state.player, layout)}
            </Show>
            {redraw(layout, |placement, geometry| {
                geometry.has_metrics().then(|| metric_labels(placement, geometry))
            })}
            {redraw(layout, move |placement, geometry| {
                key::highlight(stage_state.player, cluster, placement, geometry)
            })}
        </g>
    }
}

/// With more placements than this, their redraws are deferred.
const MAX_SYNC_REDRAWS: usize = 6;

/// A compact placement below this height shows labels only.
const MIN_DIAGRAM_HEIGHT: f64 = 124.0;

fn svg_label(class: &'static str, x: f64, y: f64, text: String) -> impl IntoView {
    view! { <text class=class text-anchor="middle" x=format_px(x) y=format_px(y)>{text}</text> }
}

/// A placement's name or, if it has none, its strategy.
fn display_name(placement: &AnalysisView) -> &str {
    if placement.name.is_empty() { placement.strategy } else { &placement.name }
}

/// A node's name, qualified by its placement.
#[must_use]
pub fn qualified_node_name(placement: &AnalysisView, node: &str) -> String {
    if placement.name.is_empty() { node.to_owned() } else { format!("{}.{node}", placement.name) }
}
