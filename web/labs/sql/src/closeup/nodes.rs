//! The machines behind a card, with a crown on the leader of a replicated shard.
//!
//! A shard is a set of rows, whereas faults strike machines. Each machine therefore has a button of
//! its own, which shows its fault and lets the learner choose it as the target of an action.

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::NodeView;
use shardlab_ui::closeup::marks::node_chip;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::transient_list::transient_list;

pub(super) fn buttons(
    player: Player,
    nodes: impl Fn() -> Vec<NodeView> + Send + 'static,
) -> AnyView {
    let list = transient_list(nodes, |node| node.name.clone(), move |node| button(player, node));
    view! { <span class="rows-nodes">{list}</span> }.into_any()
}

fn button(player: Player, node: ReadSignal<NodeView>) -> AnyView {
    view! {
        <span class="rows-node">
            <span class="rows-leader" role="img" aria-label="leader" title="Leader" data-pictogram="crown"
                hidden=move || !node.read().is_leader></span>
            {move || node_chip(player, &node.read().name)}
        </span>
    }
    .into_any()
}
