//! An entry of a log under the glass: what it says, how far it is, and why it is committed.

use shardlab_view::prelude::*;

use super::replicas;
use crate::player::Player;
use crate::views::event::EventList;
use crate::views::row::Rows;
use shardlab::labs::raft::{self, fact::ReplicaFact};

/// One entry.
#[component]
pub fn EntryPanel(
    /// The run.
    player: Player,
    /// The name of the node in whose log it stands.
    name: String,
    /// Its place.
    index: u64,
) -> View {
    let wanted = name.clone();
    let fact = Signal::memo(move || {
        replicas(player).with(|all| all.iter().find(|fact| fact.name == wanted).cloned())
    });
    let rows = Signal::memo(move || fact.with(|fact| rows(fact.as_ref(), index)));
    let story = Signal::memo(move || {
        let found = fact.with(|fact| {
            let fact = fact.as_ref()?;
            let cell = fact.cells.iter().find(|cell| cell.index == index)?;
            Some((fact.cluster, cell.term))
        });
        found.map_or_else(Vec::new, |(cluster, term)| {
            player.slow.track();
            player.read(|session| {
                session.story(|past| raft::story::entry(past, cluster as usize, index, term))
            })
        })
    });
    // Some replica of its group knows this very entry to be committed.
    let committed = Signal::memo(move || {
        let entry = |of: &ReplicaFact| {
            of.cells.iter().find(|cell| cell.index == index).map(|cell| (of.cluster, cell.term))
        };
        let own = fact.with(|fact| entry(fact.as_ref()?));
        replicas(player).with(|all| all.iter().any(|it| it.commit >= index && entry(it) == own))
    });
    view! {
        <article class="panel-part" data-role="entry-panel">
            <header class="panel-part-head"><h3>{format!("Entry {index} of {name}")}</h3></header>
            <Rows rows=rows />
            <Show when=move || !story.with(Vec::is_empty)>
                <div class="why" data-role="entry-why">
                    <h3>{move || if committed.get() { "Why is it committed?" } else { "What became of it?" }}</h3>
                    <div class="chain"><EventList player=player events=story /></div>
                </div>
            </Show>
        </article>
    }
}

fn rows(fact: Option<&ReplicaFact>, index: u64) -> Vec<(String, String)> {
    let mut rows = Vec::new();
    let mut add = |label: &str, value: String| rows.push((label.to_owned(), value));
    let Some(fact) = fact else { return rows };
    match fact.cells.iter().find(|cell| cell.index == index) {
        Some(cell) => {
            add("Says", cell.text.clone());
            add("Term", cell.term.to_string());
            let how = match () {
                () if index <= fact.applied => "applied",
                () if index <= fact.commit => "committed",
                () => "not known to be committed",
            };
            add("Here", how.to_owned());
        }
        None if index <= fact.snapshot => add("Here", "in the snapshot".to_owned()),
        None => add("Here", "not in this log at this moment".to_owned()),
    }
    rows
}
