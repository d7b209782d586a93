//! Views of the sharding lab: replica groups, machines and configuration history.
//!
//! A cluster is rendered as a *sheet*, an HTML panel, with one *tile* per shard of each group.
//! A *store* is one sharded cluster, and a *configuration* assigns its shards to groups. The
//! `Player` controls playback of the simulation. Buttons act through `Player::inject_statement`,
//! which adds a scenario statement at the current time. With `is_thumbnail`, a sheet is drawn in a
//! compact form without controls.

pub mod heat;
pub mod history;
pub mod labels;
pub mod monitor;
pub mod network;
pub mod selection;

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_shards::inspect::{ShardGroupView, ShardMachineView, ShardTile, ShardedStoreView};
use shardlab_lab_shards::{Process, view_model};
use shardlab_layout::comparison_spec::{ComparisonSpec, REQUEST_COMPARISON};
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::session::{MessageClass, Session};
use shardlab_ui::player::{Player, SelectedItem};

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <StorePanel player cluster is_thumbnail /> }.into_any()
    }),
    legend: &LEGEND,
    charts: |player| view! { <heat::Charts player /> }.into_any(),
    time_series_metrics: &["latency", "throughput", "failed"],
    inspector_panels: &[
        Panel {
            name: "configurations",
            title: "Configurations and migrations",
            initially_open: true,
            view: |player, _| view! { <history::ConfigurationHistory player /> }.into_any(),
        },
        Panel {
            name: "heat",
            title: "Load heat map",
            initially_open: true,
            view: |player, _| view! { <heat::HeatPanel player /> }.into_any(),
        },
        Panel {
            name: "monitor",
            title: "Monitoring and alerts",
            initially_open: true,
            view: |player, _| view! { <monitor::Monitor player /> }.into_any(),
        },
    ],
    // Events offered in the "Run until" field, which plays until a matching event occurs. A region
    // is a key-range shard, and "adopted" means that a group has applied a new configuration.
    run_until_suggestions: &[
        "configured",
        "shard-sent",
        "shard-installed",
        "shard-deleted",
        "region-split",
        "region-merged",
        "move-cancelled",
        "adopted",
        "leader",
    ],
    // "Run until" matches these terms against an event's kind instead of its text.
    run_until_event_kinds: &["leader", "candidate", "follower", "members"],
    // Metrics are read at the playback position rather than over the whole run.
    has_live_metrics: true,
    comparison: Some(&MIGRATION_METRICS),
    starter_declaration: "shards 5 machines, 3 groups, 10 shards, 3 replicas",
    ..LabUi::DEFAULT
};

/// The metrics shown when clusters are compared side by side.
const MIGRATION_METRICS: ComparisonSpec = ComparisonSpec {
    primary_metrics: &[
        // Each entry is a metric name and its label. Shard downtime is the longest time that a
        // migrating shard was unavailable; key downtime counts from a key's first blocked request.
        ("shard-downtime", "shard downtime"),
        ("key-downtime", "key downtime"),
        ("p99", "p99"),
        ("throughput", "throughput"),
        ("shard-bytes", "copied"),
        ("wrong-shard-errors", "rejected"),
    ],
    // Migrations can be compared even without client traffic.
    applies_without_workload: true,
    ..REQUEST_COMPARISON
};

const LEGEND: [(MessageClass, &str); 5] = [
    (MessageClass::Request, "request"),
    (MessageClass::Response, "response"),
    (MessageClass::Data, "entries"),
    (MessageClass::Control, "configuration"),
    (MessageClass::Bulk, "shard data"),
];

#[component]
fn StorePanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let store = player.watch(move |session| view_model::store(session, cluster));
    let selected_shard = RwSignal::new(None);
    let group_indices = move || 0..store.read().as_ref().map_or(0, |store| store.groups.len());
    let machines = Memo::new(move |_| {
        store.read().as_ref().map(|store| store.machines.clone()).unwrap_or_default()
    });
    // The page says "region" instead of "shard" under range sharding.
    let noun = Memo::new(move |_| store.read().as_ref().map_or("shard", labels::shard_noun));
    view! {
        <section class="sheet sharded" data-sheet="shards">
            {move || store.read().as_ref().map(|store| overview(player, cluster, store, is_thumbnail))}
            <ul class="shard-groups" aria-label="Groups with their shards">
                <For each=group_indices key=|index| *index let:index>
                    <Group player store index selected_shard is_thumbnail />
                </For>
            </ul>
            {(!is_thumbnail).then(|| view! {
                <h4>"Machines and their replicas"</h4>
                <ul class="hosts" aria-label="Machines with their replicas">
                    {move || machines.read().iter().map(|it| machine(player, it)).collect_view()}
                </ul>
                <p class="muted">"Filled replicas are group leaders. Select a "{noun}" to move it."</p>
                <network::NetworkDiagram player cluster />
            })}
        </section>
    }
}

fn overview(
    player: Player,
    cluster: usize,
    store: &ShardedStoreView,
    is_thumbnail: bool,
) -> impl IntoView + use<> {
    let (class, status) = labels::status(store);
    view! {
        <h3>{labels::title(store)}</h3>
        <p class=format!("state {class}") data-role="shards-state">{status}</p>
        {(!is_thumbnail).then(|| toolbar(player, cluster, store))}
        {(!is_thumbnail && !store.balancer_idle_reasons.is_empty()).then(|| view! {
            <ul class="reasons" aria-label="Reasons for not rebalancing" data-role="shards-reasons">
                {store.balancer_idle_reasons.iter().map(|it| view! { <li>{it.clone()}</li> }).collect_view()}
            </ul>
        })}
        {(!is_thumbnail).then(|| view! { <h4>{format!("Replica groups and their {}s", labels::shard_noun(store))}</h4> })}
    }
}

fn toolbar(player: Player, cluster: usize, store: &ShardedStoreView) -> impl IntoView + use<> {
    let add_machine = move |_| {
        let name = player.read(|session| session.next_node_name(Some(cluster)));
        player.inject_statement(&format!("join {name}"));
    };
    let (toggle_throttle_statement, label) = labels::throttle_toggle(store);
    view! {
        <div class="button-row">
            <button type="button" class="button small" data-role="add-machine" on:click=add_machine>"Add machine and group"</button>
            <button type="button" class="button small" data-role="throttle" on:click=move |_| player.inject_statement(&toggle_throttle_statement)>{label}</button>
        </div>
    }
}

/// The shard that is to be moved.
type SelectedShard = RwSignal<Option<String>>;

/// The action of a group's button: move the selected shard there, or remove the group. Both use
/// the same element, so that it keeps focus when the action changes.
#[derive(Clone, PartialEq)]
struct GroupAction {
    command: String,
    /// The shard to move to the group; `None` makes the group leave.
    shard: Option<String>,
}

impl GroupAction {
    fn new(
        store: &ShardedStoreView,
        group: &ShardGroupView,
        selected_shard: Option<String>,
    ) -> Option<Self> {
        // `is_member` means that the group belongs to the latest configuration.
        let shard = selected_shard
            .filter(|shard| group.is_member && group.tiles.iter().all(|tile| tile.shard != *shard));
        let command = match &shard {
            Some(shard) => {
                labels::with_store_prefix(&store.name, &format!("move {shard} to {}", group.name))
            }
            None if labels::may_leave(store, group) => {
                format!("leave {}", labels::qualified_group(store, &group.name))
            }
            None => return None,
        };
        Some(Self { command, shard })
    }

    fn button(
        self,
        player: Player,
        group: &str,
        selected_shard: SelectedShard,
    ) -> impl IntoView + use<> {
        let (data_role, text, accessible_label) = match &self.shard {
            Some(shard) => ("move-shard", format!("Move {shard} here"), None),
            None => ("group-leave", "Remove".to_owned(), Some(format!("Remove {group}"))),
        };
        let on_click = move |_| {
            if self.shard.is_some() {
                selected_shard.set(None);
            }
            player.inject_statement(&self.command);
        };
        view! { <button type="button" class="button small" data-role=data_role aria-label=accessible_label on:click=on_click>{text}</button> }
    }
}

/// A replica group with its shards, rendered again only when that group changes.
#[component]
fn Group(
    player: Player,
    store: Memo<Option<ShardedStoreView>>,
    index: usize,
    selected_shard: SelectedShard,
    is_thumbnail: bool,
) -> impl IntoView {
    let state = Memo::new(move |_| {
        let store = store.read();
        let store = store.as_ref()?;
        let group = store.groups.get(index)?;
        Some((
            group.clone(),
            GroupAction::new(store, group, selected_shard.get()).filter(|_| !is_thumbnail),
        ))
    });
    move || {
        state
            .get()
            .map(|(group, action)| group_view(player, &group, action, selected_shard, is_thumbnail))
    }
}

fn group_view(
    player: Player,
    group: &ShardGroupView,
    action: Option<GroupAction>,
    selected_shard: SelectedShard,
    is_thumbnail: bool,
) -> impl IntoView + use<> {
    let button = action.map(|action| action.button(player, &group.name, selected_shard));
    let tiles = group.tiles.iter().map(|it| tile(it, selected_shard, is_thumbnail));
    view! {
        <li data-role="shard-group" data-group=group.name.clone() class:removed=!group.is_member>
            <b>{group.name.clone()}</b>
            {(!is_thumbnail).then(|| view! { <small>{labels::group(group)}</small> })}
            <span class="tiles">{tiles.collect_view()}{button}</span>
        </li>
    }
}

fn tile(
    tile: &ShardTile,
    selected_shard: SelectedShard,
    is_thumbnail: bool,
) -> impl IntoView + use<> {
    let (class, label) = labels::tile(tile);
    let class = format!("tile {class}");
    let shard = tile.shard.clone();
    let content = view! {
        {shard.clone()}
        {labels::migration_hint(tile).map(|hint| view! { <small>{hint}</small> })}
        // Under range sharding, `region` describes the shard's key range.
        {tile.region.as_ref().filter(|_| !is_thumbnail).map(labels::region).map(|(keys, size_and_load)| view! {
            <small data-role="region">{keys}<br/>{size_and_load}</small>
        })}
        {labels::locks(tile).map(|locks| view! { <small class="locks" data-role="locks">{locks}</small> })}
        <span class="visually-hidden">{label.clone()}</span>
    };
    if is_thumbnail {
        return Either::Left(view! { <span class=class title=label>{content}</span> });
    }
    let is_selected = selected_shard.with(|it| it.as_ref() == Some(&shard));
    let toggle_selection = {
        let shard = shard.clone();
        move |event: web_sys::MouseEvent| {
            event.stop_propagation();
            selected_shard.set((!is_selected).then(|| shard.clone()));
        }
    };
    Either::Right(view! {
        <button type="button" class=class data-role="shard" data-shard=shard title=label aria-pressed=is_selected.to_string() on:click=toggle_selection>{content}</button>
    })
}

fn machine(player: Player, machine: &ShardMachineView) -> impl IntoView + use<> {
    let name = machine.name.clone();
    let on_click = move |event: web_sys::MouseEvent| {
        event.stop_propagation();
        let extend_selection = false;
        player.toggle_selection(SelectedItem::Node(name.clone()), extend_selection);
    };
    let replicas = machine.replicas.iter().map(|replica| {
        let group = if machine.is_controller { "controller".to_owned() } else { replica.group.clone() };
        view! { <span class="replica" class:is-leader=replica.is_leader>{group}{replica.is_leader.then(|| view! { <span class="visually-hidden">" leader"</span> })}</span> }
    });
    // Draining moves all replicas off a machine. `is_marked_for_drain` is `None` if the cluster
    // does not support moving replicas, in which case there is no button.
    let drain = machine.is_marked_for_drain.map(|is_marked| {
        let (command, label) = if is_marked { ("undrain", "Undrain") } else { ("drain", "Drain") };
        let (command, accessible_label) = (format!("{command} {}", machine.name), format!("{label} {}", machine.name));
        view! { <button type="button" class="button small" data-role="drain" aria-label=accessible_label on:click=move |_| player.inject_statement(&command)>{label}</button> }
    });
    view! {
        <li>
            <button type="button" class="machine" class:off=!machine.is_up data-role="machine" data-node=machine.name.clone()
                title=labels::machine(machine) on:click=on_click>
                <b>{machine.name.clone()}</b>
                {(!machine.is_up).then(|| view! { <small>"down"</small> })}
                {(machine.is_marked_for_drain == Some(true)).then(|| view! { <small>"drained"</small> })}
                {replicas.collect_view()}
            </button>
            {drain}
        </li>
    }
}
