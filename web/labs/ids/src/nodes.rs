//! A card for each generator, with its latest ID and its faults. Pressing a card selects the node,
//! or applies the armed fault to it.

use leptos::prelude::*;
use shardlab_lab_ids::view_model::GeneratorsView;
use shardlab_ui::player::session::{NodeSnapshot, PowerState, Role};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::{fault_suffix, short_name, status_label};

const MAX_CARDS: usize = 8;

#[component]
pub(crate) fn NodeCards(
    player: Player,
    cluster: usize,
    ids: Memo<Option<GeneratorsView>>,
) -> impl IntoView {
    let names = player.watch_snapshot(move |snapshot| {
        let is_generator = |node: &&NodeSnapshot| {
            node.role == Role::IdGenerator && node.cluster as usize == cluster
        };
        let generators = snapshot.nodes.iter().filter(is_generator).take(MAX_CARDS);
        generators.map(|node| node.name.clone()).collect::<Vec<_>>()
    });
    view! {
        <ul class="latest" aria-label="Generators and their latest IDs">
            <For each=move || names.get() key=String::clone let:name>{card(player, name, ids)}</For>
        </ul>
    }
}

fn card(player: Player, name: String, ids: Memo<Option<GeneratorsView>>) -> impl IntoView {
    let label = short_name(&name).to_owned();
    let name = StoredValue::new(name);
    let trouble = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().find(|node| node.name == *name.read_value()).and_then(trouble)
    });
    let latest_id = move || {
        let (ids, name) = (ids.read(), name.get_value());
        let mut all = ids.iter().flat_map(|ids| &ids.last_ids);
        let own = all.find(|last| short_name(&last.node_name) == short_name(&name));
        own.map_or_else(|| "–".to_owned(), |last| last.id.clone())
    };
    let item = move || SelectedItem::Node(name.get_value());
    view! {
        <li>
            <button type="button" data-node=name.get_value()
                class:troubled=move || trouble.read().is_some()
                aria-pressed=move || player.selection.read().contains(&item()).to_string()
                on:click=move |_| player.toggle_selection(item(), /* extend */ false)>
                <b>{label}</b>
                <span>{move || trouble.get().unwrap_or_else(|| "latest ID".to_owned())}</span>
                <code>{latest_id}</code>
            </button>
        </li>
    }
}

/// Returns `None` for a healthy node.
fn trouble(node: &NodeSnapshot) -> Option<String> {
    match node.power {
        PowerState::Up => fault_suffix(node).strip_prefix(", ").map(str::to_owned),
        PowerState::Down | PowerState::Paused => Some(status_label(node).to_owned()),
    }
}
