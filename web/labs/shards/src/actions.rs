//! The buttons below a store's picture, which limit migrations and move shards.
//!
//! Selecting a machine adds buttons to drain it and to remove its groups. Each button adds a
//! statement to the scenario. The crate root defines the terms.

use leptos::prelude::*;
use shardlab_lab_shards::view::inspect::ShardedStoreView;
use shardlab_layout::wording::readable;
use shardlab_ui::picture::{MoveShard, Picture};
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use crate::labels::{self, ThrottleToggle};

/// A button and the scenario statement that it adds.
#[derive(Clone, PartialEq)]
struct Command {
    data_role: &'static str,
    label: String,
    statement: String,
}

#[component]
pub(crate) fn StoreActions(
    player: Player,
    store: Memo<Option<ShardedStoreView>>,
    picture: Picture,
) -> impl IntoView {
    // The groups to which a shard can be moved.
    let groups = Memo::new(move |_| {
        let store = store.read();
        let all_groups = store.iter().flat_map(|store| &store.groups);
        let members = all_groups.filter(|group| group.is_member);
        members.map(|group| group.name.clone()).collect::<Vec<_>>()
    });
    let on_move = move |command: String| {
        let name = store.read_untracked().as_ref().map_or_default(|store| store.name.clone());
        player.inject_statement(&labels::with_store_prefix(&name, &command));
    };
    let commands =
        Memo::new(move |_| store.read().as_ref().map_or_default(|store| commands(store, picture)));
    let button = move |Command { data_role, label, statement }| {
        view! {
            <button type="button" class="button small" data-role=data_role
                on:click=move |_| player.inject_statement(&statement)
            >
                {label}
            </button>
        }
    };
    view! {
        {move || commands.get().into_iter().map(button).collect_view()}
        <MoveShard picture groups on_move=Callback::new(on_move) />
    }
}

/// The throttle button, followed by those for the selected node if it is one of the machines. The
/// throttle is offered only once data moves, or a selection shows that the user may move some.
fn commands(store: &ShardedStoreView, picture: Picture) -> Vec<Command> {
    let selected_node = picture.selected_node.get();
    let selected_node = selected_node.as_deref();
    let has_selection = selected_node.is_some() || picture.selected_shard.get().is_some();
    let mut moves = store.configurations.iter().flat_map(|configuration| &configuration.moves);
    let is_migrating = moves.any(|migration| migration.phase.is_some());
    if !has_selection && !is_migrating && store.rate_limit.is_none() {
        return Vec::new();
    }
    let ThrottleToggle { statement, label } = labels::throttle_toggle(store);
    let mut commands = vec![Command { data_role: "throttle", label: label.to_owned(), statement }];
    let selected =
        store.machines.iter().find(|machine| Some(machine.name.as_str()) == selected_node);
    let Some(machine) = selected else {
        return commands;
    };
    // `None` means that the cluster cannot move replicas.
    if let Some(is_marked) = machine.is_marked_for_drain {
        let verb = if is_marked { "Undrain" } else { "Drain" };
        commands.push(Command {
            data_role: "drain",
            label: format!("{verb} {}", short_name(&machine.name)),
            statement: format!("{} {}", verb.to_lowercase(), machine.name),
        });
    }
    let hosted = store
        .groups
        .iter()
        .filter(|group| machine.replicas.iter().any(|replica| replica.group == group.name));
    let removable = hosted.filter(|group| labels::may_leave(store, group));
    commands.extend(removable.map(|group| Command {
        data_role: "group-leave",
        label: format!("Remove {}", readable(&group.name)),
        statement: format!("leave {}", labels::qualified_group(store, &group.name)),
    }));
    commands
}
