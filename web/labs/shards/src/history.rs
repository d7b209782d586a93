//! Lists shard configurations, newest first, with their reasons and migrations.
//!
//! A configuration assigns shards to replica groups, and is numbered by its epoch. A scenario may
//! run several stores side by side to compare their migration strategies.

use leptos::prelude::*;
use shardlab_lab_shards::inspect::{MigrationView, ShardedStoreView};
use shardlab_lab_shards::view_model;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::focus::focus;

use super::labels;

#[component]
pub(crate) fn ConfigurationHistory(player: Player) -> impl IntoView {
    let stores = player.watch(view_model::stores);
    let store_epochs = Memo::new(move |_| {
        let stores = stores.read();
        let keys = stores.iter().enumerate().flat_map(|(index, store)| {
            store.configurations.iter().map(move |it| (index, it.epoch))
        });
        keys.collect::<Vec<_>>()
    });
    view! {
        {move || labels::compare_strategies(&stores.read()).map(|text| view! { <p data-role="shards-best">{text}</p> })}
        <ol id="configurations" tabindex="-1" class="configurations" data-role="configurations">
            <For each=move || store_epochs.get() key=|key| *key let((store, epoch))>
                <Configuration player stores store epoch />
            </For>
        </ol>
    }
}

/// One configuration of the sharded store at index `store` in `stores`.
#[component]
fn Configuration(
    player: Player,
    stores: Memo<Vec<ShardedStoreView>>,
    store: usize,
    epoch: u32,
) -> impl IntoView {
    let entry = Memo::new(move |_| {
        let stores = stores.read();
        let store = stores.get(store)?;
        let configuration = store.configurations.iter().find(|it| it.epoch == epoch)?;
        Some((store.name.clone(), configuration.clone()))
    });
    let heading = move || {
        let (store_name, configuration) = entry.get()?;
        let at = configuration.at.0;
        let seek = move |_| {
            player.pause();
            player.seek(at);
        };
        Some(view! {
            <b>{labels::with_store_prefix(&store_name, &epoch.to_string())}</b>": "{configuration.reason}" at "
            <button type="button" class="link" on:click=seek>{unit::timestamp(at)}</button>
        })
    };
    let moves = move || {
        let (store_name, configuration) = entry.get()?;
        Some(
            configuration
                .moves
                .iter()
                .map(|it| migration_row(player, &store_name, it))
                .collect_view(),
        )
    };
    view! {
        <li data-role="configuration">
            <p>{heading}</p>
            <Show when=move || entry.read().as_ref().is_some_and(|(_, it)| !it.moves.is_empty())>
                <Tables title="Migrations">
                    <table class="metrics">
                        <thead><tr>
                            <th scope="col">"Shard"</th><th scope="col">"From → to"</th><th scope="col">"Size"</th>
                            <th scope="col" title="How long the shard was unavailable">"Downtime"</th>
                            <th scope="col" title="Keys that a client had to wait for, and the longest wait">"Blocked keys"</th>
                        </tr></thead>
                        <tbody>{moves}</tbody>
                    </table>
                </Tables>
            </Show>
        </li>
    }
}

fn migration_row(
    player: Player,
    store_name: &str,
    migration: &MigrationView,
) -> impl IntoView + use<> {
    // Only a running or paused migration has commands (pause, resume, cancel).
    let is_unfinished = !labels::migration_commands(migration).is_empty();
    let class = if is_unfinished { "waiting" } else { "" };
    let revert = migration
        .can_revert
        .then(|| (format!("move {} to {}", migration.shard, migration.from), "Revert"));
    let commands = labels::migration_commands(migration)
        .iter()
        .map(|(command, label)| (format!("{command} {}", migration.shard), *label));
    let commands = commands.chain(revert).map(|(command, label)| {
        let command = labels::with_store_prefix(store_name, &command);
        let on_click = move |_| {
            // Move focus first, because this button is about to be removed.
            focus("configurations");
            player.inject_statement(&command);
        };
        let accessible_label = format!("{label} migration of {}", migration.shard);
        view! { " "<button type="button" class="button small" data-role="move-command" aria-label=accessible_label on:click=on_click>{label}</button> }
    });
    view! {
        <tr class=class data-role="shard-move">
            <th scope="row">{migration.shard.clone()}</th>
            <td>{format!("{} → {}", migration.from, migration.to)}</td>
            <td>
                {labels::migration_summary(migration)}
                {labels::progress(migration).map(|progress| view! { " "<small data-role="move-progress">{progress}</small> })}
                {commands.collect_view()}
            </td>
            <td>{unit::time(migration.downtime.0 as f64)}</td>
            <td>{labels::key_waits_summary(migration)}</td>
        </tr>
    }
}
