//! The inspector panel that lists shard configurations, newest first, with their migrations.
//!
//! Each migration has buttons to pause, resume, cancel or revert it. If the scenario runs several
//! stores with different migration strategies, a sentence above the list compares them. The crate
//! root defines the terms.

use leptos::prelude::*;
use shardlab_lab_shards::view::inspect::{ConfigurationView, MigrationView};
use shardlab_lab_shards::view::view_model;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::transient_list::transient_list;

use super::labels::{self, MigrationCommand};

#[component]
pub(crate) fn ConfigurationHistory(player: Player) -> impl IntoView {
    let stores = player.watch(view_model::stores);
    let entries = move || {
        let mut entries = Vec::new();
        for store in stores.get() {
            for configuration in store.configurations {
                entries.push(HistoryEntry { store_name: store.name.clone(), configuration });
            }
        }
        entries
    };
    // Items are keyed by store and epoch, so that they stay in place when a new one is added.
    let key = |entry: &HistoryEntry| (entry.store_name.clone(), entry.configuration.epoch);
    let items = transient_list(entries, key, move |entry| configuration_item(player, entry));
    view! {
        {move || {
            labels::compare_strategies(&stores.read())
                .map(|text| view! { <p data-role="shards-best">{text}</p> })
        }}
        <ol id="configurations" tabindex="-1" class="configurations" data-role="configurations">
            {items}
        </ol>
    }
}

#[derive(Clone, PartialEq)]
struct HistoryEntry {
    store_name: String,
    configuration: ConfigurationView,
}

fn configuration_item(player: Player, entry: ReadSignal<HistoryEntry>) -> AnyView {
    let heading = move || {
        let HistoryEntry { store_name, configuration } = entry.get();
        let (epoch, at_micros) = (configuration.epoch, configuration.at.0);
        let seek = move |_| {
            player.pause();
            player.seek(at_micros);
        };
        view! {
            <b>{labels::with_store_prefix(&store_name, &epoch.to_string())}</b>": "
            {readable(&configuration.reason)}" at "
            <button type="button" class="link" on:click=seek>{unit::timestamp(at_micros)}</button>
        }
    };
    let moves = move || {
        let HistoryEntry { store_name, configuration } = entry.get();
        let row = |migration: &MigrationView| migration_row(player, &store_name, migration);
        configuration.moves.iter().map(row).collect_view()
    };
    let has_moves = move || !entry.read().configuration.moves.is_empty();
    view! {
        <li data-role="configuration">
            <p>{heading}</p>
            <Show when=has_moves>
                <Tables title="Migrations">
                    <table class="metrics">
                        <thead>
                            <tr>
                                <th scope="col">"Shard"</th>
                                <th scope="col">"From → to"</th>
                                <th scope="col">"Size"</th>
                                <th scope="col" title="How long the shard was unavailable">
                                    "Downtime"
                                </th>
                                <th scope="col"
                                    title="Keys that a client had to wait for, and the longest wait"
                                >
                                    "Blocked keys"
                                </th>
                            </tr>
                        </thead>
                        <tbody>{moves}</tbody>
                    </table>
                </Tables>
            </Show>
        </li>
    }
    .into_any()
}

fn migration_row(
    player: Player,
    store_name: &str,
    migration: &MigrationView,
) -> impl IntoView + use<> {
    // Only a running or paused migration has commands (pause, resume, cancel).
    let is_unfinished = !labels::migration_commands(migration).is_empty();
    let class = if is_unfinished { "waiting" } else { "" };
    let button = |label: &'static str, statement: &str| {
        let statement = labels::with_store_prefix(store_name, statement);
        let on_click = move |_| {
            // Move focus first, because this button is about to be removed.
            focus("configurations");
            player.inject_statement(&statement);
        };
        let accessible_label = format!("{label} migration of {}", readable(&migration.shard));
        view! {
            " "
            <button type="button" class="button small" data-role="move-command"
                aria-label=accessible_label on:click=on_click
            >
                {label}
            </button>
        }
    };
    let mut buttons = Vec::new();
    for &MigrationCommand { keyword, label } in labels::migration_commands(migration) {
        buttons.push(button(label, &format!("{keyword} {}", migration.shard)));
    }
    if migration.can_revert {
        buttons.push(button("Revert", &format!("move {} to {}", migration.shard, migration.from)));
    }
    view! {
        <tr class=class data-role="shard-move">
            <th scope="row">{readable(&migration.shard)}</th>
            <td>{readable(&format!("{} → {}", migration.from, migration.to))}</td>
            <td>
                {labels::migration_summary(migration)}
                {labels::progress(migration).map(
                    |progress| view! { " "<small data-role="move-progress">{progress}</small> },
                )}
                {buttons}
            </td>
            <td>{unit::time(migration.downtime.0 as f64)}</td>
            <td>{labels::key_waits_summary(migration)}</td>
        </tr>
    }
}
