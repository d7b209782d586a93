//! Inspector panel for a node: state, recent events and actions.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{EventFact, Lane, NodeFact, Role, Time};
use shardlab_ui::views::action::{Actions, action, of_node};
use shardlab_ui::views::event::{EventList, Why};
use shardlab_ui::views::row::Rows;
use shardlab_ui::views::word;

const BACK: u32 = 600;
const WORDS: usize = 6;

#[component]
pub fn NodePanel(player: Player, name: String) -> impl IntoView {
    let wanted = name.clone();
    let fact =
        player.see(move |scene| scene.nodes.iter().find(|node| node.name == wanted).cloned());
    let figures = Memo::new(move |_| fact.with(|fact| fact.as_ref().map(rows).unwrap_or_default()));
    let state_rows = Memo::new(move |_| {
        fact.with(|fact| fact.as_ref().map(|node| node.state.clone()).unwrap_or_default())
    });
    let details = Memo::new(move |_| {
        fact.with(|fact| {
            player.labs.views.iter().find_map(|bench| (bench.node)(player, fact.as_ref()?))
        })
    });
    let actions = Memo::new(move |_| {
        let Some(node) = fact.get() else { return Vec::new() };
        let mut list = of_node(&node);
        list.extend(details.get().into_iter().flat_map(|details| details.actions));
        let owns = matches!(node.role, Role::Storage | Role::Replica);
        if owns && player.scene.with(|scene| !scene.cuts.is_empty()) {
            list.push(action("Heal", "restart", "heal".to_owned()));
        }
        list
    });
    let state = Memo::new(move |_| {
        let told = details.with(|details| details.as_ref().map(|details| details.state));
        told.or_else(|| {
            fact.with(|fact| fact.as_ref().map(|node| (word::meaning(node), word::doing(node))))
        })
        .unwrap_or(("rest", "not here at this moment"))
    });
    let asked = RwSignal::new(false);
    let last = Memo::new(move |_| {
        player.beat.track();
        let id = fact.with(|fact| fact.as_ref().map(|node| node.id));
        id.map_or_else(Vec::new, |id| {
            player.read(|session| {
                let end = session.seq_after(Time(session.now().0));
                let start = end.saturating_sub(BACK);
                let mut lines = session.events(start, end - start);
                lines.retain(|event| event.node == id);
                lines.reverse();
                lines.truncate(WORDS);
                lines
            })
        })
    });
    let explained = Memo::new(move |_| last.with(|last| newest(last)).filter(|_| asked.get()));
    view! {
        <article class="panel-part" data-role="node-panel" data-node=name.clone()>
            <header class="panel-part-head">
                <h3>{name.clone()}</h3>
                <span class=move || format!("state {}", state.get().0)>{move || state.get().1}</span>
            </header>
            <Actions player=player actions=actions />
            <Rows rows=figures />
            <Show when=move || !state_rows.with(Vec::is_empty)>
                <h4>"What it believes"</h4>
                <Rows rows=state_rows />
            </Show>
            <Show when=move || !last.with(Vec::is_empty)>
                <h4>"What it last did and heard"</h4>
                <EventList player=player events=last />
                <button type="button" class="link" data-role="why" on:click=move |_| asked.update(|asked| *asked = !*asked)>
                    {move || if asked.get() { "Close the causes" } else { "Why? The causes of the newest" }}
                </button>
                {move || explained.get().map(|seq| view! { <Why player=player seq=seq /> })}
            </Show>
        </article>
    }
}

/// The latest annotation or fault, or else the latest event. `events` is ordered newest first.
fn newest(events: &[EventFact]) -> Option<u32> {
    events
        .iter()
        .find(|event| matches!(event.lane, Lane::Note | Lane::Fault))
        .or_else(|| events.first())
        .map(|event| event.seq)
}

fn rows(node: &NodeFact) -> Vec<(String, String)> {
    let mut rows = Vec::new();
    let mut add = |label: &str, value: String| rows.push((label.to_owned(), value));
    // Nodes of the shard and SQL labs do not report key counts.
    if node.role == Role::Storage && (node.keys > 0 || node.share > 0) {
        add("Keys", unit::count(node.keys as f64));
        add("Bytes", unit::bytes(node.bytes as f64));
        add("Share of the map", unit::percent(f64::from(node.share) / 1e6));
        if node.weight != 100 {
            add("Weight", unit::digits(f64::from(node.weight) / 100.0));
        }
    }
    if node.unsafe_writes > 0 {
        add("Writes not yet on its disk", unit::count(f64::from(node.unsafe_writes)));
    }
    if let Some(queue) = node.queue {
        add("Messages in line", unit::count(f64::from(queue)));
        add("Busy so far", unit::percent(f64::from(node.busy) / 1e6));
    }
    if !node.ails.is_empty() {
        add("Its machine", node.ails.join(", "));
    }
    if node.clock_error != 0 {
        add("Clock ahead by", unit::time(node.clock_error as f64));
    }
    rows
}
