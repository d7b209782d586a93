//! The inspector for a log entry: its command, status and replication history.
//!
//! The user selects a position in one replica's log. The entry there can change during playback,
//! when a new leader overwrites it, so the panel always describes the present one.

use leptos::prelude::*;

use super::replicas;
use shardlab_lab_raft::view::view_model::{self, ReplicaView};
use shardlab_ui::player::Player;
use shardlab_ui::views::event::EventList;
use shardlab_ui::views::row::{Field, Rows};

/// Together with an index, this identifies an entry on all replicas (Raft's Log Matching property).
#[derive(Clone, Copy, PartialEq, Eq)]
struct EntryIdentity {
    cluster: usize,
    term: u32,
}

/// The panel for the entry at `index` of one replica's log.
#[component]
pub fn EntryPanel(
    player: Player,
    /// The node whose log holds the entry.
    name: String,
    index: u64,
) -> impl IntoView {
    let replicas = replicas(player);
    let heading = format!("Entry {index} of {name}");
    let replica_index =
        Memo::new(move |_| replicas.read().iter().position(|replica| replica.name == name));
    let rows = Memo::new(move |_| {
        replicas.with(|replicas| {
            rows(replica_index.get().and_then(|position| replicas.get(position)), index)
        })
    });
    let entry_identity = move |replica: &ReplicaView| {
        let entry = replica.entry(index)?;
        Some(EntryIdentity { cluster: replica.cluster as usize, term: entry.term })
    };
    let entry = Memo::new(move |_| entry_identity(replicas.read().get(replica_index.get()?)?));
    let history = player.watch_whole_run(move |session| {
        entry.get().map_or_else(Vec::new, |EntryIdentity { cluster, term }| {
            view_model::entry_history(session, cluster, index, term)
        })
    });
    // The entry is committed if any replica that holds it knows so.
    let committed = Memo::new(move |_| {
        let entry = entry.get();
        replicas
            .read()
            .iter()
            .any(|replica| replica.commit_index >= index && entry_identity(replica) == entry)
    });
    view! {
        <article class="panel-section" data-role="entry-panel">
            <header class="panel-section-head"><h3>{heading}</h3></header>
            <Rows rows=rows />
            <Show when=move || !history.with(Vec::is_empty)>
                <div class="causes" data-role="entry-causes">
                    <h3>{move || if committed.get() { "Commit history" } else { "Replication history" }}</h3>
                    <div class="chain"><EventList player=player events=history /></div>
                </div>
            </Show>
        </article>
    }
}

/// The panel's table, as labels and values.
fn rows(replica: Option<&ReplicaView>, index: u64) -> Vec<Field> {
    let mut rows = Vec::new();
    let mut add = |label: &str, value: String| rows.push(Field::new(label, value));
    let Some(replica) = replica else { return rows };
    match replica.entry(index) {
        Some(entry) => {
            add("Command", entry.text.clone());
            add("Term", entry.term.to_string());
            let status = if index <= replica.applied_index {
                "applied"
            } else if index <= replica.commit_index {
                "committed"
            } else {
                "not known to be committed"
            };
            add("Status", status.to_owned());
        }
        None if index <= replica.snapshot_index => add("Status", "in the snapshot".to_owned()),
        // The view model has only the tail of a long log.
        None if index <= replica.last_index => {
            add("Status", "in this log, but too old to show".to_owned());
        }
        None => add("Status", "not currently in this log".to_owned()),
    }
    rows
}
