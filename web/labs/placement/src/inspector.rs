//! The inspector for a node of a placement: its keys, recent movement and actions.
//!
//! The actions add `leave` and `weight` statements to the scenario. A statement that gives only the
//! node's own name applies to every placement, so that the strategies stay comparable. The crate
//! root defines the terms.

use leptos::prelude::*;
use web_sys::Event;

use super::placements;
use super::qualified_node_name;
use shardlab_lab_placement::view::view_model::NodeLoadView;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::action::{Actions, ScenarioAction, action};
use shardlab_ui::views::row::{Field, Rows};

/// The view model stores weights in hundredths.
const WEIGHT_SCALE: f64 = 100.0;

#[derive(Clone, PartialEq)]
struct NodeDetails {
    placement_name: String,
    node: NodeLoadView,
    /// Keys received in the last membership change.
    keys_gained: u64,
    /// Keys handed off in the last membership change.
    keys_handed_off: u64,
}

impl NodeDetails {
    fn weight(&self) -> f64 {
        f64::from(self.node.weight) / WEIGHT_SCALE
    }

    fn into_rows(self) -> Vec<Field> {
        let share = f64::from(self.node.key_space_ppm) / 1e6;
        let mut rows = vec![
            Field::new("Keys", unit::with_commas(u64::from(self.node.keys))),
            Field::new("Share of key space", unit::percent(share)),
            Field::new("Weight", unit::significant(self.weight())),
        ];
        if self.keys_gained + self.keys_handed_off > 0 {
            let keys = |count: u64| unit::quantity(count, "keys");
            rows.push(Field::new("Gained in last change", keys(self.keys_gained)));
            rows.push(Field::new("Lost in last change", keys(self.keys_handed_off)));
        }
        rows
    }

    /// The buttons that remove the node from all placements, or from its own only.
    fn actions(&self, has_multiple_placements: bool) -> Vec<ScenarioAction> {
        let Self { placement_name, node, .. } = self;
        let icon = "leave";
        let mut actions = vec![action("Remove", icon, format!("leave {}", node.name))];
        if has_multiple_placements && !placement_name.is_empty() {
            let text = format!("Remove from cluster “{placement_name}” only");
            actions.push(action(&text, icon, format!("leave {placement_name}.{}", node.name)));
        }
        actions
    }
}

/// `None` if the node is not a member at the playback position.
fn find_node(player: Player, qualified_name: &str) -> Option<NodeDetails> {
    placements(player).with(|placements| {
        placements.values().find_map(|placement| {
            let node = placement
                .nodes
                .iter()
                .find(|node| qualified_node_name(placement, &node.name) == qualified_name)?;
            let incoming = placement.moves.iter().filter(|flow| flow.to == node.name);
            let outgoing = placement.moves.iter().filter(|flow| flow.from == node.name);
            Some(NodeDetails {
                placement_name: placement.name.clone(),
                node: node.clone(),
                keys_gained: incoming.map(|flow| u64::from(flow.keys)).sum(),
                keys_handed_off: outgoing.map(|flow| u64::from(flow.keys)).sum(),
            })
        })
    })
}

/// Whether the name belongs to a placement, even if the node is currently absent.
#[must_use]
pub fn is_placement_node(player: Player, qualified_name: &str) -> bool {
    let cluster = qualified_name.split_once('.').map_or("", |(cluster, _)| cluster);
    placements(player)
        .with_untracked(|placements| placements.values().any(|placement| placement.name == cluster))
}

/// A node's key counts, with buttons that remove it and a slider for its weight.
#[component]
pub fn PlacementNodePanel(
    player: Player,
    /// The qualified node name.
    name: String,
) -> impl IntoView {
    let (qualified_name, heading) = (name.clone(), name.clone());
    let details = Memo::new(move |_| find_node(player, &qualified_name));
    let has_multiple_placements =
        Memo::new(move |_| placements(player).with(|placements| placements.len() > 1));
    let rows = Memo::new(move |_| details.get().map_or_default(NodeDetails::into_rows));
    let actions = Memo::new(move |_| match details.get() {
        Some(details) => details.actions(has_multiple_placements.get()),
        None => Vec::new(),
    });
    let weight = move || unit::significant(details.get().map_or(1.0, |details| details.weight()));
    let set_weight = move |event: Event| {
        if let Some(NodeDetails { node, .. }) = details.get_untracked() {
            let weight = event_target_value(&event);
            player.inject_statement(&format!("weight {} {weight}", node.name));
        }
    };
    view! {
        <article class="panel-section" data-role="placement-node-panel" data-node=name>
            <header class="panel-section-head">
                <h3>{heading}</h3>
                <span class="state neutral">
                    {move || {
                        if details.with(Option::is_some) {
                            "placement analysis"
                        } else {
                            "not currently a member"
                        }
                    }}
                </span>
            </header>
            <Actions player=player actions=actions />
            <Show when=move || details.with(Option::is_some)>
                <label class="toolbar-slider">
                    "Weight"
                    <input type="range" data-role="weight" min="0.25" max="4" step="0.25"
                        prop:value=weight on:change=set_weight />
                </label>
            </Show>
            <Rows rows=rows />
        </article>
    }
}
