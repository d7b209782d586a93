//! The buttons that change a cluster: add a shard, and split, merge, move or drain the
//! selected one.
//!
//! Changes to the set of shards are `ALTER CLUSTER` statements that a client runs. The others are
//! scenario commands.

use leptos::html;
use leptos::prelude::*;
use shardlab_ui::picture::{MoveShard, Picture, menu_options};
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::button::Button;

use crate::cluster::{ADMIN_CLIENT, Cluster};

/// The buttons for the machine or shard that is selected in `picture`.
#[component]
pub(crate) fn SelectionActions(cluster: Cluster, picture: Picture) -> impl IntoView {
    let groups = cluster.select(|view| {
        let accepting = view.groups.iter().filter(|group| group.accepts_shards);
        Some(accepting.map(|group| group.name.clone()).collect::<Vec<_>>())
    });
    let is_resharding = cluster.select(|view| Some(view.is_resharding()));
    let split = move |()| {
        if let Some(shard) = picture.selected_shard.get_untracked() {
            cluster.run_sql(ADMIN_CLIENT, &format!("alter cluster split shard {shard}"));
        }
    };
    let add_shard = move || {
        view! {
            <Button label="Add shard" icon="plus" class="small plain" data_role="add-shard"
                on_press=move |()| cluster.run_sql(ADMIN_CLIENT, "alter cluster add shard") />
        }
    };
    view! {
        {drain_button(cluster, picture)}
        <Show when=move || picture.selected_shard.read().is_some() fallback=add_shard>
            <Button label="Split" class="small" data_role="sql-split" disabled=is_resharding
                on_press=split />
        </Show>
        {merge_controls(cluster, picture, is_resharding)}
        <MoveShard picture groups
            on_move=Callback::new(move |command: String| cluster.run_command(&command)) />
    }
}

/// A button and a menu that move all rows of the selected shard to another one.
fn merge_controls(cluster: Cluster, picture: Picture, is_resharding: Memo<bool>) -> impl IntoView {
    let targets = cluster.select(move |view| {
        // The first shard stores the unsharded tables, so it cannot be emptied.
        let selected = picture.selected_shard.get().filter(|name| name != "s0")?;
        let active = (0..view.shards.len()).filter(|id| !view.shards[*id].is_merged);
        let mut names: Vec<String> = active.map(|id| format!("s{id}")).collect();
        let position = names.iter().position(|name| *name == selected)?;
        names.remove(position);
        Some(names)
    });
    let menu = NodeRef::<html::Select>::new();
    let on_press = move |()| {
        if let (Some(shard), Some(menu)) =
            (picture.selected_shard.get_untracked(), menu.get_untracked())
        {
            let sql = format!("alter cluster merge shard {shard} into {}", menu.value());
            cluster.run_sql(ADMIN_CLIENT, &sql);
        }
    };
    view! {
        <Show when=move || !targets.read().is_empty()>
            <Button label="Merge into" class="small" data_role="sql-merge" disabled=is_resharding
                on_press />
            <select class="field" aria-label="Shard to merge into" node_ref=menu>
                {menu_options(targets)}
            </select>
        </Show>
    }
}

fn drain_button(cluster: Cluster, picture: Picture) -> impl IntoView {
    // The label, such as "Drain n2", is also the command. It is empty if no machine is selected.
    let label = cluster.select(move |view| {
        let name = picture.selected_node.get()?;
        let machine = view.machines().find(|machine| machine.name == name)?;
        let verb = if machine.is_marked_for_drain { "Undrain" } else { "Drain" };
        Some(format!("{verb} {}", short_name(&name)))
    });
    let on_press = move |()| cluster.run_command(&label.get_untracked().to_lowercase());
    view! {
        <Show when=move || !label.read().is_empty()>
            <Button label class="small" data_role="sql-drain" on_press />
        </Show>
    }
}
