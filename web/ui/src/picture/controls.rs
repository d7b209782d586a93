//! The fault buttons, shard menu and legend below the cluster picture. A button acts by adding a
//! statement, such as `crash n3`, to the scenario at the current time.

use leptos::html;
use leptos::prelude::*;

use super::Picture;
use super::faults::describe_partition;
use crate::views::display::short_name;
use crate::widgets::button::Button;
use crate::widgets::transient_list::transient_list;

/// Everything below the drawing, with the lab's own controls just before the legend.
pub(super) fn footer(picture: Picture, lab_controls: AnyView) -> AnyView {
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
        Some(format!("{name}: {}", model.read().shard(&name)?.summary()))
    });
    view! {
        <p class="picture-partitions" data-role="partitions"
            hidden=move || partitions.read().is_empty()>{partitions}</p>
        <div class="picture-controls">
            {shard_menu(picture)}
            {fault_buttons(picture)}
            {repair_buttons(picture)}
            {lab_controls}
            {legend(picture)}
        </div>
        <p class="picture-summary" hidden=move || summary.read().is_none()>
            {move || summary.get()}
        </p>
    }
    .into_any()
}

/// A menu that selects any shard, including those that are drawn too small to click.
fn shard_menu(Picture { model, chosen_shard, selected_shard, .. }: Picture) -> AnyView {
    let names = Memo::new(move |_| {
        model.read().owned_shards().map(|shard| shard.name.clone()).collect::<Vec<_>>()
    });
    view! {
        <select class="field" aria-label="Selected shard" data-role="shard-menu"
            prop:value=move || selected_shard.get().unwrap_or_default()
            on:change=move |event| chosen_shard.set(Some(event_target_value(&event)))>
            <option value="">"Shard…"</option>
            {menu_options(names)}
        </select>
    }
    .into_any()
}

/// An `<option>` for each name.
#[must_use]
pub fn menu_options(names: Memo<Vec<String>>) -> impl IntoView {
    let option =
        |name: ReadSignal<String>| view! { <option>{name.get_untracked()}</option> }.into_any();
    transient_list(move || names.get(), String::clone, option)
}

/// Buttons that crash a leader, crash or restart the selected node, and partition either of them.
fn fault_buttons(
    Picture { player, model, nodes, selected_shard, selected_node, .. }: Picture,
) -> AnyView {
    let leader = Memo::new(move |_| {
        let shard = selected_shard.get();
        model.read().leader_of(shard.as_deref()).cloned()
    });
    let partition_target = Memo::new(move |_| selected_node.get().or_else(|| leader.get()));
    let power_verb = Memo::new(move |_| {
        let name = selected_node.get().unwrap_or_default();
        let is_down = nodes.read().iter().any(|node| node.name == name && node.is_down);
        if is_down { "Restart" } else { "Crash" }
    });
    // Each verb is also the keyword of its statement.
    let run = move |verb: &str, node: Memo<Option<String>>| {
        if let Some(node) = node.get_untracked() {
            // Without a leader, the pressed button is disabled and would lose the focus.
            if selected_node.read_untracked().is_none() {
                crate::widgets::focus::focus("stage");
            }
            player.inject_statement(&format!("{} {node}", verb.to_lowercase()));
        }
    };
    let crash_label = Memo::new(move |_| match leader.get() {
        Some(name) => format!("Crash leader {}", short_name(&name)),
        None => "Crash leader".to_owned(),
    });
    let label = move |verb: &str| {
        format!("{verb} {}", selected_node.get().as_deref().map_or("leader", short_name))
    };
    view! {
        <Button label=crash_label icon="crash" class="small" data_role="crash-leader"
            disabled=Signal::derive(move || leader.read().is_none())
            on_press=move |()| run("Crash", leader) />
        <Show when=move || selected_node.read().is_some()>
            <Button label=Signal::derive(move || label(power_verb.get()))
                class="small" data_role="picture-power"
                on_press=move |()| run(power_verb.get_untracked(), selected_node) />
        </Show>
        <Button label=Signal::derive(move || label("Partition"))
            icon="cut" class="small" data_role="picture-partition"
            disabled=Signal::derive(move || partition_target.read().is_none())
            on_press=move |()| run("Partition", partition_target) />
    }
    .into_any()
}

/// Buttons that undo faults. Each is shown only while there is such a fault.
fn repair_buttons(Picture { player, nodes, .. }: Picture) -> AnyView {
    let repair = move |statement: &str| {
        // The pressed button is about to be removed.
        crate::widgets::focus::focus("stage");
        player.inject_statement(statement);
    };
    let restart = move |()| {
        let down = nodes.get_untracked().into_iter().filter(|node| node.is_down);
        repair(&format!("restart {}", down.map(|node| node.name).collect::<Vec<_>>().join(" ")));
    };
    view! {
        <Show when=move || nodes.read().iter().any(|node| node.is_down)>
            <Button label="Restart crashed" icon="restart" class="small"
                data_role="picture-restart" on_press=restart />
        </Show>
        <Show when=move || nodes.read().iter().any(|node| node.is_cut_off)>
            <Button label="Heal network" class="small" data_role="picture-heal"
                on_press=move |()| repair("heal") />
        </Show>
    }
    .into_any()
}

fn legend(Picture { model, .. }: Picture) -> AnyView {
    let entries = Memo::new(move |_| {
        let model = model.read();
        let is_replicated = model.groups.iter().any(|group| group.members.len() > 1);
        // An entry pairs the `data-key` that styles its swatch with its label.
        [
            Some(("box", "machine")),
            Some(("leader", if is_replicated { "★ shard leader" } else { "shard" })),
            is_replicated.then_some(("follower", "follower")),
            model
                .shards
                .iter()
                .any(|shard| shard.requests_per_second > 0)
                .then_some(("load", "load")),
            Some(("requests", "requests")),
            Some(("writes", "writes")),
        ]
    });
    let entry =
        |(key, label): (&'static str, &'static str)| view! { <li><i data-key=key></i>{label}</li> };
    view! {
        <ul class="picture-legend" aria-label="Legend">
            {move || entries.get().into_iter().flatten().map(entry).collect_view()}
        </ul>
    }
    .into_any()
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
        let owner = shard.and_then(|name| model.groups.get(model.shard(&name)?.group));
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
