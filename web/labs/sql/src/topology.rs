//! The gateways, the controllers, and each Raft group with its replicas and shards.

use leptos::prelude::*;
use shardlab_lab_sql::inspect::NodeView;
use shardlab_layout::unit;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;
use web_sys::MouseEvent;

use crate::actions::{SelectionActions, Target};
use crate::cluster::Cluster;

/// A group with more shards lists them only on request.
const MAX_LISTED_SHARDS: usize = 6;

type Selection = RwSignal<Option<Target>>;

#[component]
pub(crate) fn Topology(cluster: Cluster) -> impl IntoView {
    let selection = Selection::new(None);
    let ungrouped =
        cluster.select(|it| Some([&it.gateways[..], &it.controllers, &it.spare_machines].concat()));
    let group_count = cluster.select(|it| Some(it.groups.len()));
    view! {
        <div class="sql-topology" data-role="sql-nodes">
            <div class="sql-nodes" role="group" aria-label="Gateways, controllers and spare machines">{node_buttons(cluster.player, ungrouped, selection)}</div>
            <ul class="sql-groups" aria-label="Raft groups">
                <For each=move || 0..group_count.get() key=|index| *index children=move |index| group(cluster, index, selection) />
            </ul>
        </div>
        <SelectionActions cluster selection />
    }
}

fn group(cluster: Cluster, index: usize, selection: Selection) -> impl IntoView {
    let name = cluster.select(move |it| Some(it.groups.get(index)?.name.clone()));
    let replicas = cluster.select(move |it| Some(it.groups.get(index)?.replicas.clone()));
    let is_leaderless = move || !replicas.read().iter().any(|it| it.is_leader);
    view! {
        <li class="sql-nodes" class:leaderless=is_leaderless data-group=name>
            <b>{name}</b>
            {node_buttons(cluster.player, replicas, selection)}
            {shard_list(cluster, index, selection)}
            <Show when=is_leaderless><small>"no leader"</small></Show>
        </li>
    }
}

fn toggle(selection: Selection, target: Target) {
    selection.update(|it| *it = (it.as_ref() != Some(&target)).then_some(target));
}

fn node_buttons(player: Player, nodes: Memo<Vec<NodeView>>, selection: Selection) -> impl IntoView {
    let button = move |index: usize| {
        let node = Memo::new(move |_| nodes.read().get(index).cloned().unwrap_or_default());
        let target = move || Target::Node(node.read().name.clone());
        let select = move |event: MouseEvent| {
            toggle(selection, target());
            let item = SelectedItem::Node(node.get().name);
            if selection.read().is_some() != player.selection.read().contains(&item) {
                player.toggle_selection(item, event.shift_key());
            }
        };
        // Leadership is of no interest in a group of one.
        let is_starred = move || node.read().is_leader && nodes.read().len() > 1;
        view! {
            <button type="button" class=move || format!("state {}", node_status(&node.read()).0)
                data-machine=move || node.read().name.clone() data-leader=move || node.read().is_leader
                aria-pressed=move || (selection.get() == Some(target())).to_string() on:click=select>
                {move || node.with(|it| format!("{}{}", short_name(&it.name), node_status(it).1))}
                <Show when=is_starred><span class="sql-leader" role="img" aria-label="leader">" ★"</span></Show>
            </button>
        }
    };
    view! { <For each=move || 0..nodes.read().len() key=|index| *index children=button /> }
}

/// The CSS class and the suffix of a node's label.
fn node_status(node: &NodeView) -> (&'static str, &'static str) {
    match node {
        NodeView { is_up: false, .. } => ("fault", " is down"),
        NodeView { is_marked_for_drain: true, .. } => ("waiting", " (drain)"),
        _ => ("neutral", ""),
    }
}

fn shard_list(cluster: Cluster, group: usize, selection: Selection) -> impl IntoView {
    let shards = cluster.select(move |it| Some(it.groups.get(group)?.shards.clone()));
    let summary = cluster.select(move |it| {
        let shards = &it.groups.get(group)?.shards;
        let rows = shards.iter().map(|shard| it.shards[*shard].rows).sum();
        Some(format!("{} shards, {}", shards.len(), describe_rows(rows)))
    });
    let is_expanded = RwSignal::new(false);
    let is_long = move || shards.read().len() > MAX_LISTED_SHARDS;
    let listed = move || if is_long() && !is_expanded.get() { Vec::new() } else { shards.get() };
    view! {
        <Show when=is_long>
            <button type="button" class="link" aria-expanded=move || is_expanded.get().to_string()
                on:click=move |_| is_expanded.update(|it| *it = !*it)>{summary}</button>
        </Show>
        <For each=listed key=|shard| *shard children=move |shard| shard_button(cluster, shard, selection) />
    }
}

fn describe_rows(rows: Option<u64>) -> String {
    rows.map_or_else(|| "offline".to_owned(), unit::rows)
}

fn shard_button(cluster: Cluster, shard: usize, selection: Selection) -> impl IntoView {
    let rows = cluster.select(move |it| Some(it.shards.get(shard)?.rows));
    let is_moving = cluster.select(move |it| Some(it.moves.iter().any(|it| it.shard == shard)));
    view! {
        <button type="button" class="sql-shard" class:moving=is_moving data-shard=format!("s{shard}")
            aria-pressed=move || (selection.get() == Some(Target::Shard(shard))).to_string() on:click=move |_| toggle(selection, Target::Shard(shard))>
            <b>{format!("s{shard} ")}</b>{move || describe_rows(rows.get())}
        </button>
    }
}
