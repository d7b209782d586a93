//! The line below the cluster picture, which describes the selection and offers its actions. A button
//! acts by adding a statement, such as `move s0 to g2`, to the scenario at the current time.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::picture::model::Shard;
use shardlab_layout::wording::readable;

use super::Picture;
use super::faults::describe_partition;
use crate::widgets::button::Button;
use crate::widgets::transient_list::transient_list;

/// Everything below the drawing.
pub(super) fn footer(picture: Picture, is_dense: Memo<bool>, lab_controls: AnyView) -> AnyView {
    let Picture { player, nodes, model, selected_shard, .. } = picture;
    let partitions = Memo::new(move |_| {
        let (nodes, snapshot) = (nodes.read(), player.snapshot.read());
        let texts = snapshot
            .partitions
            .iter()
            .filter_map(|partition| describe_partition(partition, &nodes));
        texts.collect::<Vec<_>>().join(" ")
    });
    let summary = Memo::new(move |_| {
        let name = selected_shard.get()?;
        model.read().shard(&name).map(Shard::summary)
    });
    view! {
        <div class="picture-controls">
            {shard_menu(picture, is_dense)}
            <p class="picture-summary" hidden=move || summary.read().is_none()>
                {move || summary.get()}
            </p>
            {lab_controls}
            <p class="picture-partitions" data-role="partitions"
                hidden=move || partitions.read().is_empty()>{partitions}</p>
        </div>
    }
    .into_any()
}

/// A menu that selects a shard, shown if the rows are too low to be buttons.
fn shard_menu(
    Picture { model, chosen_shard, selected_shard, .. }: Picture,
    is_dense: Memo<bool>,
) -> AnyView {
    let names =
        Memo::new(move |_| model.read().owned_shards().map(Shard::name).collect::<Vec<_>>());
    view! {
        <select class="field" aria-label="Selected shard" data-role="shard-menu"
            hidden=move || !is_dense.get()
            prop:value=move || selected_shard.get().unwrap_or_default()
            on:change=move |event| chosen_shard.set(Some(event_target_value(&event)))>
            <option value="">"Select a shard"</option>
            {menu_options(names)}
        </select>
    }
    .into_any()
}

/// An `<option>` for each name.
#[must_use]
pub fn menu_options(names: Memo<Vec<String>>) -> impl IntoView {
    let option = |name: ReadSignal<String>| {
        let label = readable(&name.get_untracked());
        view! { <option value=name.get_untracked()>{label}</option> }.into_any()
    };
    transient_list(move || names.get(), String::clone, option)
}

/// A button and a menu of groups that move the selected shard.
#[component]
pub fn MoveShard(
    picture: Picture,
    /// The groups that accept shards.
    groups: Memo<Vec<String>>,
    /// Receives the `move` command, without a cluster prefix.
    on_move: Callback<String>,
) -> impl IntoView {
    let Picture { model, selected_shard, .. } = picture;
    let destinations = Memo::new(move |_| {
        let (shard, groups, model) = (selected_shard.get(), groups.get(), model.read());
        let owner = shard.and_then(|name| model.owner(model.shard(&name)?));
        let is_other_group = |name: &String| owner.is_some_and(|owner| owner.name != *name);
        groups.into_iter().filter(is_other_group).collect::<Vec<_>>()
    });
    let menu = NodeRef::<html::Select>::new();
    let on_press = move |()| {
        if let (Some(shard), Some(menu)) = (selected_shard.get_untracked(), menu.get_untracked()) {
            on_move.run(format!("move {shard} to {}", menu.value()));
        }
    };
    view! {
        <Show when=move || !destinations.read().is_empty()>
            <Button label="Move to" class="small" data_role="move-shard" on_press />
            <select class="field" aria-label="Destination group" node_ref=menu>
                {menu_options(destinations)}
            </select>
        </Show>
    }
}
