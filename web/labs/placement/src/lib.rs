//! Views of the placement lab, which compares strategies by the keys that they move and their costs.
//!
//! The lab draws the shared picture of key placement, for which `overview` reads the figures.
//!
//! # Terms
//!
//! - A *placement* (`AnalysisView`) is a cluster that only computes which node owns each key under
//!   one strategy. A `place` statement declares it, and its nodes are not simulated. A parameter
//!   named `cluster` is its index among the scenario's clusters.
//! - A node's *qualified name* includes its placement, as in `a.n1`.

pub mod compare;
pub mod inspector;
pub mod moves;
mod overview;
mod tables;

use leptos::prelude::*;
use std::collections::BTreeMap;
use std::sync::Arc;

use shardlab_lab_placement as placement;
use shardlab_lab_placement::view::view_model::{self, AnalysisView};
use shardlab_layout::load_distribution;
use shardlab_ui::key_map;
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::chart::Chart;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "place a: jump, 10 nodes";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<placement::Process>,
    stage: |context| key_map::stage(context, overview::watch),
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

/// A placement's name or, if it has none, its strategy.
fn display_name(placement: &AnalysisView) -> &str {
    if placement.name.is_empty() { placement.strategy } else { &placement.name }
}

/// A node's name, qualified by its placement.
#[must_use]
pub fn qualified_node_name(placement: &AnalysisView, node: &str) -> String {
    if placement.name.is_empty() { node.to_owned() } else { format!("{}.{node}", placement.name) }
}
