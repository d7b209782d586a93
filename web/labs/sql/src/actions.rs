//! Commands for the selected node or shard.

use leptos::html;
use leptos::prelude::*;
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::button::Button;

use crate::cluster::{ADMIN_CLIENT, Cluster, play_command};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Target {
    Node(String),
    Shard(usize),
}

#[component]
pub(crate) fn SelectionActions(
    cluster: Cluster,
    selection: RwSignal<Option<Target>>,
) -> impl IntoView {
    // Seeking or undoing can remove the selected item.
    let target = cluster.select(move |view| {
        Some(selection.get().filter(|target| match target {
            Target::Node(name) => view.node(name).is_some(),
            Target::Shard(shard) => *shard < view.shards.len(),
        }))
    });
    let actions = move |target: Target| match target {
        Target::Node(name) => node_actions(cluster, name).into_any(),
        Target::Shard(shard) => shard_actions(cluster, shard).into_any(),
    };
    view! {
        <div class="sql-actions" data-role="sql-actions">
            <For each=move || target.get() key=Target::clone children=actions />
            <Show when=move || target.read().is_none()>
                <small>"Select a node to crash or drain it, or a shard to move or split it. ★ marks a leader."</small>
            </Show>
        </div>
    }
}

fn node_actions(cluster: Cluster, name: String) -> impl IntoView {
    let (player, title) = (cluster.player, short_name(&name).to_owned());
    let is_storage = cluster.view.read_untracked().machines().any(|it| it.name == name);
    let node = cluster.select(move |view| view.node(&name).cloned());
    let power =
        Signal::derive(move || String::from(if node.read().is_up { "Crash" } else { "Restart" }));
    let drain = Signal::derive(move || {
        String::from(if node.read().is_marked_for_drain { "Undrain" } else { "Drain" })
    });
    // Each label is also the keyword of its command.
    let command =
        move |label: Signal<String>, name: &str| format!("{} {name}", label.get().to_lowercase());
    let on_power = move |()| player.inject_statement(&command(power, &node.get().name));
    let on_drain = move |()| cluster.run_command(&command(drain, short_name(&node.get().name)));
    view! {
        <b>{title}</b>
        <Button label=power class="small" data_role="sql-power" on_press=on_power />
        {is_storage.then(|| view! { <Button label=drain class="small" data_role="sql-drain" on_press=on_drain /> })}
    }
}

fn shard_actions(cluster: Cluster, shard: usize) -> impl IntoView {
    let destinations = cluster.select(move |view| {
        let others =
            view.groups.iter().filter(|it| it.accepts_shards && !it.shards.contains(&shard));
        Some(others.map(|it| it.name.clone()).collect::<Vec<_>>())
    });
    let is_resharding = cluster.select(|view| Some(view.resharding.is_some()));
    let destination = NodeRef::<html::Select>::new();
    let on_move = move |()| {
        if let Some(group) = destination.get_untracked() {
            cluster.run_command(&format!("move s{shard} to {}", group.value()));
        }
    };
    let split =
        move |()| cluster.run_sql(ADMIN_CLIENT, &format!("alter cluster split shard s{shard}"));
    view! {
        <b>{format!("s{shard}")}</b>
        <Button label="Split" class="small" data_role="sql-split" disabled=is_resharding on_press=split />
        <Show when=move || !destinations.read().is_empty()>
            <Button label="Move to" class="small" data_role="sql-move" on_press=on_move />
            <select class="field" aria-label="Destination group" node_ref=destination>
                <For each=move || destinations.get() key=String::clone children=|name| view! { <option>{name}</option> } />
            </select>
        </Show>
    }
}

#[component]
pub(crate) fn AddMachine(cluster: Cluster) -> impl IntoView {
    let join = move |()| {
        let name = cluster.player.read(|session| session.next_node_name(Some(cluster.index)));
        play_command(cluster.player, &format!("join {name}"));
    };
    view! { <Button label="Add machine" class="small" data_role="sql-add-machine" on_press=join /> }
}
