//! The inspector's panel for a node: its state at the playhead, its recent events, and the faults
//! that can be injected into it. The node's lab may add actions and replace the status badge.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::lab::StatusBadge;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{
    EventView, NodeId, NodeSnapshot, Role, Session, Time, TimelineLane,
};
use shardlab_ui::views::action::{Actions, node_actions};
use shardlab_ui::views::display;
use shardlab_ui::views::event::{CausalChain, EventList};
use shardlab_ui::views::row::{Field, Rows};

/// How many of the latest events, of all nodes, are searched for those of the selected node.
const LOOKBACK_EVENTS: u32 = 600;
const MAX_RECENT_EVENTS: usize = 6;

#[component]
pub fn NodePanel(player: Player, name: String) -> impl IntoView {
    let node_name = name.clone();
    let node_snapshot = player.watch_snapshot(move |snapshot| {
        snapshot.nodes.iter().find(|node| node.name == node_name).cloned()
    });
    let metric_rows = Memo::new(move |_| {
        node_snapshot.with(|node_snapshot| node_snapshot.as_ref().map_or_default(node_metric_rows))
    });
    let state_rows = Memo::new(move |_| {
        node_snapshot.with(|node| node.as_ref().map_or_default(|node| node.state.clone()))
    });
    let lab_details = Memo::new(move |_| {
        node_snapshot.with(|node_snapshot| {
            let mut lab_uis = player.labs.views();
            lab_uis.find_map(|lab_ui| (lab_ui.node_details)(player, node_snapshot.as_ref()?))
        })
    });
    let actions = Memo::new(move |_| {
        let Some(node) = node_snapshot.get() else { return Vec::new() };
        let mut actions = node_actions(&node);
        actions.extend(lab_details.get().into_iter().flat_map(|details| details.actions));
        actions
    });
    let status_badge = Memo::new(move |_| {
        let lab_badge =
            lab_details.with(|details| details.as_ref().map(|details| details.status_badge));
        lab_badge.unwrap_or_else(|| node_snapshot.with(|node| generic_badge(node.as_ref())))
    });
    view! {
        <article class="panel-section" data-role="node-panel" data-node=name.clone()>
            <header class="panel-section-head">
                <h3>{name.clone()}</h3>
                <span class=move || format!("state {}", status_badge.get().class)>
                    {move || status_badge.get().label}
                </span>
            </header>
            <Actions player=player actions=actions />
            <Rows rows=metric_rows />
            <Show when=move || !state_rows.with(Vec::is_empty)>
                <h4>"Local state"</h4>
                <Rows rows=state_rows />
            </Show>
            <RecentEvents player node_snapshot />
        </article>
    }
}

/// The node's latest events, and a button that shows the causal chain of one of them.
#[component]
fn RecentEvents(player: Player, node_snapshot: Memo<Option<NodeSnapshot>>) -> impl IntoView {
    let show_causes = RwSignal::new(false);
    let toggle_causes = move |_| show_causes.update(|shown| *shown = !*shown);
    // Tracking the whole snapshot would refresh the list on every frame.
    let node_id = Memo::new(move |_| node_snapshot.with(|node| node.as_ref().map(|node| node.id)));
    let recent_events = Memo::new(move |_| {
        // Refresh only a few times a second during playback.
        player.coarse_revision.track();
        let id = node_id.get();
        id.map_or_else(Vec::new, |id| player.read(|session| recent_events_of(session, id)))
    });
    let explained_seq = Memo::new(move |_| {
        let seq = recent_events.with(|recent_events| event_to_explain(recent_events))?;
        show_causes.get().then_some(seq)
    });
    let toggle_label = move || {
        if show_causes.get() { "Hide causes" } else { "Show causes" }
    };
    // The chain follows a signal, since building it anew for each event would leak its effects.
    let seq: Signal<u32> = Signal::derive(move || explained_seq.get().unwrap_or_default());
    view! {
        <Show when=move || !recent_events.with(Vec::is_empty)>
            <h4>"Recent events"</h4>
            <EventList player=player events=recent_events />
            <button type="button" class="link" data-role="causes" on:click=toggle_causes>
                {toggle_label}
            </button>
            <Show when=move || explained_seq.get().is_some()><CausalChain player seq /></Show>
        </Show>
    }
}

/// The badge of a node whose lab supplies none. `None` is a node that has not joined yet.
fn generic_badge(node: Option<&NodeSnapshot>) -> StatusBadge {
    match node {
        Some(node) => {
            StatusBadge { class: display::status_class(node), label: display::status_label(node) }
        }
        None => StatusBadge { class: "neutral", label: "not present at this time" },
    }
}

/// The node's latest events up to the playhead, newest first.
fn recent_events_of(session: &Session, node: NodeId) -> Vec<EventView> {
    let end = session.seq_after(Time(session.now().0));
    let trace = session.trace();
    let is_on_node = |seq: &u32| trace.get(*seq).is_some_and(|event| event.node == node);
    // Describing an event formats its message, so only the listed events are described.
    let seqs = trace.recent(end, LOOKBACK_EVENTS).rev().filter(is_on_node);
    seqs.take(MAX_RECENT_EVENTS).filter_map(|seq| session.event(seq)).collect()
}

/// The latest protocol event or fault, or else the latest event. `events` is newest first.
fn event_to_explain(events: &[EventView]) -> Option<u32> {
    events
        .iter()
        .find(|event| matches!(event.lane, TimelineLane::Protocol | TimelineLane::Fault))
        .or_else(|| events.first())
        .map(|event| event.seq)
}

/// The label and value of each measurement that applies to the node.
fn node_metric_rows(node: &NodeSnapshot) -> Vec<Field> {
    let mut rows = Vec::new();
    let mut add = |label: &str, value: String| rows.push(Field::new(label, value));
    // `key_space_ppm` and `utilization` are in millionths, and `weight` is in hundredths.
    // Nodes of the shard and SQL labs do not report key counts.
    if node.role == Role::Storage && (node.keys > 0 || node.key_space_ppm > 0) {
        add("Keys", unit::count(node.keys as f64));
        add("Bytes", unit::bytes(node.bytes as f64));
        add("Key space share", unit::percent(f64::from(node.key_space_ppm) / 1e6));
        if node.weight != 100 {
            add("Weight", unit::significant(f64::from(node.weight) / 100.0));
        }
    }
    if node.role == Role::Client {
        let trouble = display::trouble_label(node.client_trouble.total);
        add("Trouble so far", trouble.unwrap_or_else(|| "none".to_owned()));
    }
    if node.unsynced_writes > 0 {
        add("Unsynced writes", unit::count(f64::from(node.unsynced_writes)));
    }
    if let Some(queue) = node.cpu_queue_len {
        add("Queued messages", unit::count(f64::from(queue)));
        add("Utilization", unit::percent(f64::from(node.utilization) / 1e6));
    }
    if !node.faults.is_empty() {
        add("Active faults", node.fault_labels().join(", "));
    }
    if node.clock_error_micros != 0 {
        add("Clock offset", unit::time(node.clock_error_micros as f64));
    }
    rows
}
