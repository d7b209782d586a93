//! Views of the sharding lab: replica groups, machines and configuration history.

pub mod heat;
pub mod history;
pub mod labels;
pub mod monitor;
pub mod network;
pub mod selection;

use leptos::either::Either;
use leptos::prelude::*;
use shardlab_lab_shards::fact::{ShardGroupView, ShardMachineView, ShardTile, ShardedStoreView};
use shardlab_lab_shards::{Process, view_model};
use shardlab_layout::yardstick::{ComparisonSpec, REQUEST_COMPARISON};
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::fact::{MessageClass, Session};
use shardlab_ui::player::{Player, SelectedItem};

pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, small| view! { <Sheet player cluster small /> }.into_any()),
    legend: &LEGEND,
    charts: |player| view! { <heat::Charts player /> }.into_any(),
    time_series: &["latency", "throughput", "failed"],
    panels: &[
        Panel {
            name: "configurations",
            title: "Configurations and moves",
            open: true,
            view: |player, _| view! { <history::ConfigurationHistory player /> }.into_any(),
        },
        Panel {
            name: "heat",
            title: "Busy shards and keys over time",
            open: true,
            view: |player, _| view! { <heat::HeatPanel player /> }.into_any(),
        },
        Panel {
            name: "monitor",
            title: "Monitoring and alerts",
            open: true,
            view: |player, _| view! { <monitor::Monitor player /> }.into_any(),
        },
    ],
    run_until_suggestions: &[
        "configured",
        "shard-sent",
        "shard-installed",
        "shard-deleted",
        "region-cut",
        "region-joined",
        "move-cancelled",
        "adopted",
        "leader",
    ],
    event_kinds: &["leader", "candidate", "follower", "members"],
    has_live_metrics: true,
    comparison: Some(&MIGRATION_METRICS),
    starter_line: "shards 5 machines, 3 groups, 10 shards, 3 replicas",
    ..LabUi::DEFAULT
};

const MIGRATION_METRICS: ComparisonSpec = ComparisonSpec {
    primary: &[
        ("dark-time", "dark shard"),
        ("key-dark", "dark key"),
        ("p99", "p99"),
        ("throughput", "answers"),
        ("shard-bytes", "copied"),
        ("turned-away", "refused"),
    ],
    applies_without_workload: true,
    ..REQUEST_COMPARISON
};

const LEGEND: [(MessageClass, &str); 5] = [
    (MessageClass::Request, "request"),
    (MessageClass::Response, "response"),
    (MessageClass::Data, "entries"),
    (MessageClass::Control, "configuration"),
    (MessageClass::Bulk, "a shard"),
];

#[component]
fn Sheet(player: Player, cluster: usize, small: bool) -> impl IntoView {
    let store = player.watch(move |session| view_model::store(session, cluster));
    let picked = RwSignal::new(None);
    let group_indices = move || 0..store.read().as_ref().map_or(0, |store| store.groups.len());
    let machines = Memo::new(move |_| {
        store.read().as_ref().map(|store| store.machines.clone()).unwrap_or_default()
    });
    let noun = Memo::new(move |_| store.read().as_ref().map_or("shard", labels::shard_noun));
    view! {
        <section class="sheet sharded" data-sheet="shards">
            {move || store.read().as_ref().map(|store| overview(player, cluster, store, small))}
            <ul class="shard-groups" aria-label="Groups with their shards">
                <For each=group_indices key=|index| *index let:index>
                    <Group player store index picked small />
                </For>
            </ul>
            {(!small).then(|| view! {
                <h4>"Machines, each with its replicas of groups"</h4>
                <ul class="hosts" aria-label="Machines with their replicas">
                    {move || machines.read().iter().map(|it| machine(player, it)).collect_view()}
                </ul>
                <p class="quiet">"A filled mark leads its group. Choose a "{noun}" to move it."</p>
                <network::NetworkDiagram player cluster />
            })}
        </section>
    }
}

fn overview(
    player: Player,
    cluster: usize,
    store: &ShardedStoreView,
    small: bool,
) -> impl IntoView + use<> {
    let (class, status) = labels::status(store);
    view! {
        <h3>{labels::title(store)}</h3>
        <p class=format!("state {class}") data-role="shards-state">{status}</p>
        {(!small).then(|| toolbar(player, cluster, store))}
        {(!small && !store.reasons.is_empty()).then(|| view! {
            <ul class="reasons" aria-label="Why the controller leaves things as they are" data-role="shards-reasons">
                {store.reasons.iter().map(|it| view! { <li>{it.clone()}</li> }).collect_view()}
            </ul>
        })}
        {(!small).then(|| view! { <h4>{format!("Groups of replicas, each with the {}s that it serves", labels::shard_noun(store))}</h4> })}
    }
}

fn toolbar(player: Player, cluster: usize, store: &ShardedStoreView) -> impl IntoView + use<> {
    let add = move |_| {
        let name = player.read(|session| session.next_node_name(Some(cluster)));
        player.inject(&format!("join {name}"));
    };
    let (command, label) = labels::throttle(store);
    view! {
        <div class="button-row">
            <button type="button" class="button small" data-role="add-machine" on:click=add>"Add a machine with a group"</button>
            <button type="button" class="button small" data-role="throttle" on:click=move |_| player.inject(&command)>{label}</button>
        </div>
    }
}

/// The shard that is to be moved.
type SelectedShard = RwSignal<Option<String>>;

/// A group's button. Moving and leaving share one element, which keeps focus when the action changes.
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
        picked: Option<String>,
    ) -> Option<Self> {
        let shard = picked
            .filter(|shard| group.is_member && group.tiles.iter().all(|tile| tile.shard != *shard));
        let command = match &shard {
            Some(shard) => {
                labels::scoped_statement(&store.name, &format!("move {shard} to {}", group.name))
            }
            None if labels::may_leave(store, group) => {
                format!("leave {}", labels::qualified_group(store, &group.name))
            }
            None => return None,
        };
        Some(Self { command, shard })
    }

    fn button(self, player: Player, group: &str, picked: SelectedShard) -> impl IntoView + use<> {
        let (role, text, label) = match &self.shard {
            Some(shard) => ("move-shard", format!("Move {shard} here"), None),
            None => ("group-leave", "Leave".to_owned(), Some(format!("Let {group} leave"))),
        };
        let on_click = move |_| {
            if self.shard.is_some() {
                picked.set(None);
            }
            player.inject(&self.command);
        };
        view! { <button type="button" class="button small" data-role=role aria-label=label on:click=on_click>{text}</button> }
    }
}

/// A replica group with its shards, rendered again only when that group changes.
#[component]
fn Group(
    player: Player,
    store: Memo<Option<ShardedStoreView>>,
    index: usize,
    picked: SelectedShard,
    small: bool,
) -> impl IntoView {
    let state = Memo::new(move |_| {
        let store = store.read();
        let store = store.as_ref()?;
        let group = store.groups.get(index)?;
        Some((group.clone(), GroupAction::new(store, group, picked.get()).filter(|_| !small)))
    });
    move || state.get().map(|(group, action)| group_view(player, &group, action, picked, small))
}

fn group_view(
    player: Player,
    group: &ShardGroupView,
    action: Option<GroupAction>,
    picked: SelectedShard,
    small: bool,
) -> impl IntoView + use<> {
    let button = action.map(|action| action.button(player, &group.name, picked));
    let tiles = group.tiles.iter().map(|it| tile(it, picked, small));
    view! {
        <li data-role="shard-group" data-group=group.name.clone() class:gone=!group.is_member>
            <b>{group.name.clone()}</b>
            {(!small).then(|| view! { <small>{labels::group(group)}</small> })}
            <span class="tiles">{tiles.collect_view()}{button}</span>
        </li>
    }
}

fn tile(fact: &ShardTile, picked: SelectedShard, small: bool) -> impl IntoView + use<> {
    let (class, label) = labels::tile(fact);
    let class = format!("tile {class}");
    let shard = fact.shard.clone();
    let content = view! {
        {shard.clone()}
        {labels::migration_hint(fact).map(|way| view! { <small>{way}</small> })}
        {fact.region.as_ref().filter(|_| !small).map(labels::region).map(|(keys, weight)| view! {
            <small data-role="region">{keys}<br/>{weight}</small>
        })}
        {labels::locks(fact).map(|locks| view! { <small class="locks" data-role="locks">{locks}</small> })}
        <span class="hidden-words">{label.clone()}</span>
    };
    if small {
        return Either::Left(view! { <span class=class title=label>{content}</span> });
    }
    let is_picked = picked.with(|it| it.as_ref() == Some(&shard));
    let pick = {
        let shard = shard.clone();
        move |event: web_sys::MouseEvent| {
            event.stop_propagation();
            picked.set((!is_picked).then(|| shard.clone()));
        }
    };
    Either::Right(view! {
        <button type="button" class=class data-role="shard" data-shard=shard title=label aria-pressed=is_picked.to_string() on:click=pick>{content}</button>
    })
}

fn machine(player: Player, fact: &ShardMachineView) -> impl IntoView + use<> {
    let name = fact.name.clone();
    let choose = move |event: web_sys::MouseEvent| {
        event.stop_propagation();
        player.select(SelectedItem::Node(name.clone()), false);
    };
    let replicas = fact.replicas.iter().map(|it| {
        let group = if fact.is_controller { "controller".to_owned() } else { it.group.clone() };
        view! { <span class="replica" class:leads=it.is_leader>{group}{it.is_leader.then(|| view! { <span class="hidden-words">" leads"</span> })}</span> }
    });
    let drain = fact.is_drained.map(|is_drained| {
        let (command, label) = if is_drained { ("undrain", "Undrain") } else { ("drain", "Drain") };
        let (command, said) = (format!("{command} {}", fact.name), format!("{label} {}", fact.name));
        view! { <button type="button" class="button small" data-role="drain" aria-label=said on:click=move |_| player.inject(&command)>{label}</button> }
    });
    view! {
        <li>
            <button type="button" class="machine" class:off=!fact.is_up data-role="machine" data-node=fact.name.clone()
                title=labels::machine(fact) on:click=choose>
                <b>{fact.name.clone()}</b>
                {(!fact.is_up).then(|| view! { <small>"off"</small> })}
                {(fact.is_drained == Some(true)).then(|| view! { <small>"drained"</small> })}
                {replicas.collect_view()}
            </button>
            {drain}
        </li>
    }
}
