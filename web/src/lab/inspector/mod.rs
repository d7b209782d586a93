//! The inspector: what the chosen thing is now, what it believes, what can be done to it, and why.

pub mod flight;
pub mod link;
pub mod node;

use shardlab_view::prelude::*;

use crate::player::fact::{EventFact, What};
use crate::player::{Chosen, Player};
use crate::tenant::TENANTS;
use crate::views::action::kills;
use crate::views::event::{EventList, Why};
use crate::widgets::button::Button;

/// The inspector of what is chosen; two things stand beside each other.
#[component]
pub fn Inspector(
    /// The run.
    player: Player,
) -> View {
    view! {
        <div class="inspector" data-role="inspector">
            <Show
                when=move || !player.chosen.with(Vec::is_empty)
                fallback=|| {
                    view! {
                        <p class="quiet">
                            "Choose a node, a stream or a message on the stage to see what it knows and to act on it. Hold Shift to compare two."
                        </p>
                    }
                }
            >
                <div class="inspected" class:two=move || player.chosen.with(Vec::len) == 2>
                    <For each=move || player.chosen.get() key=Chosen::write let:thing>
                        {panel(player, thing)}
                    </For>
                </div>
                <Button label="Deselect" class="plain small" key="Esc" on_press=move |()| player.let_go() />
            </Show>
        </div>
    }
}

/// The panel of a thing: its tenant's own, or the one that all have.
fn panel(player: Player, thing: Chosen) -> View {
    let own = TENANTS.iter().find_map(|bench| (bench.inspect)(player, &thing));
    own.unwrap_or_else(|| match thing {
        Chosen::Node(name) | Chosen::Entry(name, _) => {
            view! { <node::NodePanel player=player name=name /> }
        }
        Chosen::Link(from, to) => view! { <link::LinkPanel player=player from=from to=to /> },
        Chosen::Flight(seq) => view! { <flight::FlightPanel player=player seq=seq /> },
        Chosen::Event(seq) => view! { <EventPanel player=player seq=seq /> },
    })
}

/// An event, and why it happened.
#[component]
fn EventPanel(player: Player, seq: u32) -> View {
    // A link may name an event that is not worked out yet.
    let event = player.watch_slowly(move |session| session.event(seq));
    view! { {move || event_panel(player, seq, event.get())} }
}

fn event_panel(player: Player, seq: u32, event: Option<EventFact>) -> View {
    let stale = player.read(|session| session.story_of(seq));
    let arrival = event.as_ref().filter(|it| matches!(it.what, What::Delivered | What::Lost));
    let sent = player.read(|session| session.event(arrival?.cause?));
    view! {
        <article class="panel-part" data-role="event-panel">
            <h3>{format!("Event {seq}")}</h3>
            {event.as_ref().filter(|event| event.what == What::Explained).map(|event| view! {
                <pre class="explain" data-role="explain" tabindex="0">{event.text.clone()}</pre>
            })}
            {(!stale.is_empty()).then(|| view! {
                <div class="why" data-role="stale-why">
                    <h3>"Why was this read stale?"</h3>
                    <div class="chain"><EventList player=player events=Signal::from(stale.clone()) /></div>
                </div>
            })}
            {event.as_ref().filter(|it| matches!(it.what, What::Sent(_) | What::Delivered | What::Landed)).map(|it| kills(player, &it.place, it.at.0, "this"))}
            {sent.filter(|it| matches!(it.what, What::Sent(_))).map(|it| kills(player, &it.place, it.at.0, "it leaves"))}
            <EventList player=player events=Signal::from(event.into_iter().collect::<Vec<_>>()) />
            {move || {
                player.revision.track();
                view! { <Why player=player seq=seq /> }
            }}
        </article>
    }
}
