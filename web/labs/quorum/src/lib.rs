//! Views of the leaderless replication lab, which simulates a store like Dynamo.
//!
//! The picture is a board with a row for each machine. A `closeup` shows every value, and the `stage`
//! follows a recent write and the read that followed it, which `story` puts into words. The
//! inspector shows what each node stores for one key, and which [`merkle`] trees differ.
//!
//! # Terms
//!
//! - A key's *preference list* is the N nodes that should store it, its *replicas*, ranked from 1.
//!   A write waits for W of them, and a read for R.
//! - The *write set* is the nodes whose acknowledgements completed a write, and the *read set*
//!   those whose answers completed a read. If R + W > N, the two must share a node.
//! - Under a *sloppy* quorum, a *fallback* node outside that list stands in for a replica that is
//!   down. It keeps the write as a *hint*, and hands it off when the replica is back.
//! - *Siblings* are concurrent values of one key. The views separate them with `|`.
//! - The *selected key* is the one in the page's key lookup field (`Player::lookup_key`).

mod closeup;
pub mod merkle;
mod stage;
mod story;

use leptos::prelude::*;
use web_sys::Event;

use shardlab_lab_quorum as quorum;
use shardlab_lab_quorum::view::view_model::{self, KeyReplicaView};
use shardlab_layout::wording::readable;
use shardlab_ui::cluster;
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::chart::Tables;

/// The cluster that is offered when a scenario has none.
pub const STARTER_DECLARATION: &str = "quorum 5 nodes, 3 replicas, read 2, write 2";

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<quorum::Process>,
    stage: |context| shardlab_ui::replica_board::stage(context, stage::describer),
    closeup: Some(closeup::closeup),
    stage_label: Some("Quorums"),
    has_messages: true,
    time_series_metrics: cluster::TIME_SERIES_METRICS,
    // Trace events offered in the "Run until" field of the playback controls.
    run_until_suggestions: &[
        "coordinated",
        "crash",
        "siblings",
        "hint",
        "repair",
        "tombstone-purged",
    ],
    inspector_panels: &[Panel {
        name: "copies",
        title: "Key replicas",
        initially_open: true,
        view: |player, _| view! { <KeyReplicas player=player /> }.into_any(),
    }],
    supports_key_lookup: true,
    ..LabUi::DEFAULT
};

/// Shows what each replica stores for the selected key. If none is selected, shows the key on which
/// the replicas diverge most.
#[component]
pub fn KeyReplicas(player: Player) -> impl IntoView {
    let key_state = player.watch_text(move |session| {
        // `watch_text` reruns when the scenario changes; this also reruns it during playback.
        player.coarse_revision.track();
        view_model::inspected_key_replicas(session, &player.lookup_key.read())
    });
    let key = Memo::new(move |_| {
        key_state
            .with(|key_state| key_state.as_ref().map_or_default(|key_state| key_state.key.clone()))
    });
    view! {
        <div class="lookup" data-role="key-replicas">
            <label class="lookup-field">
                "Key"
                <input class="field" type="text" data-role="key-replicas-input"
                    spellcheck="false" autocomplete="off" placeholder=move || key.get()
                    prop:value=move || player.lookup_key.get()
                    on:input=move |event: Event| player.lookup_key.set(event_target_value(&event)) />
            </label>
            <Show
                when=move || key_state.with(Option::is_some)
                fallback=|| view! { <p class="muted">"No keys have been written yet."</p> }
            >
                <p class="key-replicas-summary" data-role="key-replicas-summary">
                    {move || {
                        key_state.get().map(|key_state| view! {
                            <code>{key_state.key}</code>": "{readable(&key_state.summary)}
                        })
                    }}
                </p>
                <Tables title="Replicas">
                    <table class="metrics key-replicas">
                        <thead>
                            <tr>
                                <th scope="col">"Role"</th>
                                <th scope="col">"Node"</th>
                                <th scope="col">"Values"</th>
                            </tr>
                        </thead>
                        <tbody>
                            {move || {
                                let rows = key_state
                                    .get()
                                    .map_or_else(Vec::new, |key_state| key_state.copies);
                                rows.into_iter()
                                    .map(|replica| replica_row(player, replica))
                                    .collect_view()
                            }}
                        </tbody>
                    </table>
                </Tables>
            </Show>
            <merkle::MerkleDiffs player=player />
        </div>
    }
}

/// The row of one node that is a replica of the key or a fallback for it.
fn replica_row(player: Player, replica: KeyReplicaView) -> impl IntoView {
    let role = replica
        .preference_rank
        .map_or_else(|| "fallback".to_owned(), |rank| format!("replica {rank}"));
    // A fallback is not expected to have the value, so it is neither empty nor stale.
    let is_replica = replica.preference_rank.is_some();
    let is_stale = is_replica && !replica.is_up_to_date;
    let contents = if is_replica && replica.values.is_empty() {
        "no value".to_owned()
    } else {
        replica.values.join(" | ")
    };
    let mut notes = Vec::new();
    if !replica.is_up {
        notes.push("down".to_owned());
    }
    if is_stale {
        notes.push("stale".to_owned());
    }
    notes.extend(
        replica.hints.iter().map(|hint| format!("hint for {}: {}", hint.target, hint.value)),
    );
    let row_class = if !replica.is_up {
        "fault"
    } else if is_stale {
        "waiting"
    } else {
        "good"
    };
    let (name, label) = (replica.name.clone(), replica.name.clone());
    view! {
        <tr class=row_class data-role="key-replica" data-node=replica.name>
            <th scope="row">{role}</th>
            <td>
                <button type="button" class="link"
                    on:click=move |_| {
                        player.toggle_selection(
                            SelectedItem::Node(name.clone()),
                            /* extend */ false,
                        );
                    }
                >
                    {label}
                </button>
            </td>
            <td>
                <code>{contents}</code>
                {(!notes.is_empty())
                    .then(|| view! { <span class="key-replica-notes">{notes.join(", ")}</span> })}
            </td>
        </tr>
    }
}
