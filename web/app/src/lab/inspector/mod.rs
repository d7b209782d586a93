//! The inspector, which shows the state, the available actions and the causes of the selected
//! items.
//!
//! An item is a node, a link, a message in flight or an event of the trace. Each kind has a generic
//! panel, which a lab can replace with its own. The crate's documentation defines the terms.

pub mod link;
pub mod message;
pub mod node;

use leptos::either::EitherOf5;
use leptos::prelude::*;
use serde::Serialize;

use shardlab_ui::player::session::{EventCategory, EventView, Session};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::action::crash_buttons;
use shardlab_ui::views::event::{CausalChain, EventList};
use shardlab_ui::widgets::button::Button;

/// Shows the selection; two selected items appear side by side.
#[component]
pub fn Inspector(player: Player) -> impl IntoView {
    // A shared URL may name the same item twice, and keys must be unique.
    let selection = move || {
        let mut selection = player.selection.get();
        selection.dedup();
        selection
    };
    view! {
        <div class="inspector" data-role="inspector">
            <Show
                when=move || !player.selection.with(Vec::is_empty)
                fallback=|| {
                    view! {
                        <p class="muted">
                            "Select a node, link or message on the stage to inspect it or inject \
                             a fault. Hold Shift to compare two."
                        </p>
                    }
                }
            >
                <div class="inspected" class:two=move || selection().len() == 2>
                    <For each=selection key=SelectedItem::encode let:item>
                        <ItemPanel player=player item=item />
                    </For>
                </div>
                <Button label="Deselect" class="plain small" shortcut="Esc"
                    on_press=move |()| player.clear_selection() />
            </Show>
        </div>
    }
}

/// The panel for a selected item: its lab's own if there is one, otherwise the generic one.
#[component]
fn ItemPanel(player: Player, item: SelectedItem) -> impl IntoView {
    if let Some(panel) = player.labs.views().find_map(|lab_ui| (lab_ui.inspect)(player, &item)) {
        return EitherOf5::A(panel);
    }
    match item {
        SelectedItem::Node(name) | SelectedItem::LogEntry { node: name, .. } => {
            EitherOf5::B(view! { <node::NodePanel player=player name=name /> })
        }
        SelectedItem::Link { from, to } => {
            EitherOf5::C(view! { <link::LinkPanel player=player from=from to=to /> })
        }
        SelectedItem::Message(seq) => {
            EitherOf5::D(view! { <message::MessagePanel player=player seq=seq /> })
        }
        SelectedItem::Event(seq) => EitherOf5::E(view! { <EventPanel player=player seq=seq /> }),
    }
}

/// The sections that labs add to the panel of a message or an event.
fn lab_details(player: Player, item: &SelectedItem) -> Vec<AnyView> {
    player.labs.views().filter_map(|lab_ui| (lab_ui.message_details)(player, item)).collect()
}

/// What the panel of an event reads from the trace.
#[derive(Clone, PartialEq, Serialize)]
struct EventDetails {
    /// `None` until the event has been simulated, or replayed after its eviction.
    event: Option<EventView>,
    /// The sending of the message that the event delivers or loses.
    send_event: Option<EventView>,
    /// Empty unless the event is the response to a stale read.
    stale_read_events: Vec<EventView>,
}

impl EventDetails {
    fn read(session: &Session, seq: u32) -> Self {
        let event = session.event(seq);
        let delivery_or_loss = event.as_ref().filter(|event| {
            matches!(event.category, EventCategory::Delivered | EventCategory::Lost)
        });
        let send_event = delivery_or_loss.and_then(|event| session.event(event.cause?));
        Self { event, send_event, stale_read_events: session.explain_event(seq) }
    }
}

/// An event and its causal chain.
#[component]
fn EventPanel(player: Player, seq: u32) -> impl IntoView {
    // A shared URL may name an event that has not been simulated yet.
    let details = player.watch_whole_run(move |session| EventDetails::read(session, seq));
    move || event_panel(player, seq, details.get())
}

fn event_panel(player: Player, seq: u32, details: EventDetails) -> impl IntoView {
    let EventDetails { event, send_event, stale_read_events } = details;
    // A single step only says that the search for a missed write was cut.
    let stale_read_heading = if stale_read_events.len() == 1 {
        "Was this read stale?"
    } else {
        "Why was this read stale?"
    };
    // An `Explained` event holds a multi-line query plan, which is shown preformatted.
    let explained = event.as_ref().filter(|event| event.category == EventCategory::Explained);
    let query_plan = explained.map(|event| {
        view! { <pre class="explain" data-role="explain" tabindex="0">{event.text.clone()}</pre> }
    });
    // Crashing a node just before or after a message or a write is how many bugs are exposed.
    let io_event = event.as_ref().filter(|event| {
        matches!(
            event.category,
            EventCategory::Sent(_) | EventCategory::Delivered | EventCategory::WriteCompleted
        )
    });
    let crash_at_event =
        io_event.map(|event| crash_buttons(player, &event.node_name, event.at.0, "this event"));
    let crash_at_send = send_event
        .filter(|event| matches!(event.category, EventCategory::Sent(_)))
        .map(|event| crash_buttons(player, &event.node_name, event.at.0, "sending"));
    view! {
        <article class="panel-section" data-role="event-panel">
            <h3>{format!("Event {seq}")}</h3>
            {query_plan}
            {(!stale_read_events.is_empty()).then(|| view! {
                <div class="causes" data-role="stale-causes">
                    <h3>{stale_read_heading}</h3>
                    <div class="chain"><EventList player=player events=stale_read_events /></div>
                </div>
            })}
            {untrack(|| lab_details(player, &SelectedItem::Event(seq)))}
            {crash_at_event}
            {crash_at_send}
            <EventList player=player events=Vec::from_iter(event.clone()) />
            <CausalChain player=player seq=seq />
        </article>
    }
}
