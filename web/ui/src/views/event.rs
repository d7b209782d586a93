//! Trace event lists and causal chains.

use leptos::prelude::*;

use crate::player::fact::{EventFact, Lane};
use crate::player::{Chosen, Player};
use shardlab_layout::unit;

/// CSS class and symbol of the event's lane.
#[must_use]
pub fn lane(event: &EventFact) -> (&'static str, &'static str) {
    match event.lane {
        Lane::Fault => ("fault", "▲"),
        Lane::Note => ("note", "●"),
        Lane::Operation => ("operation", "◆"),
        Lane::Wire => ("wire", "·"),
    }
}

/// Clicking the line selects the event and seeks to it.
#[component]
pub fn EventLine(player: Player, event: EventFact) -> impl IntoView {
    let (class, sign) = lane(&event);
    let (seq, at) = (event.seq, event.at.0);
    let go = move |_| {
        player.pause();
        player.seek(at);
        player.chosen.set(vec![Chosen::Event(seq)]);
    };
    let here = move || player.clock.get() >= at;
    view! {
        <li class=format!("event {class}") class:ahead=move || !here() data-event=seq>
            <button type="button" on:click=go>
                <span class="event-at">{unit::moment(at)}</span>
                <span class="event-sign" aria-hidden="true">{sign}</span>
                <span class="event-place">{event.place}</span>
                <span class="event-text">{event.text}</span>
            </button>
        </li>
    }
}

/// Includes the content, because an edit can give a sequence number to a different event.
fn row(event: &EventFact) -> (u32, u64, String, String) {
    (event.seq, event.at.0, event.place.clone(), event.text.clone())
}

#[component]
pub fn EventList(player: Player, #[prop(into)] events: Signal<Vec<EventFact>>) -> impl IntoView {
    view! {
        <ol class="events">
            <For each=move || events.get() key=row let:event>
                <EventLine player=player event=event />
            </For>
        </ol>
    }
}

/// Collapses consecutive identical events on a node into the last one, with a count.
fn gathered(chain: Vec<EventFact>) -> Vec<EventFact> {
    let mut lines: Vec<(EventFact, usize)> = Vec::new();
    for event in chain {
        match lines.last_mut() {
            Some((line, times)) if line.place == event.place && line.text == event.text => {
                (*line, *times) = (event, *times + 1);
            }
            _ => lines.push((event, 1)),
        }
    }
    let told = |(event, times): (EventFact, usize)| match times {
        1 => event,
        _ => EventFact { text: format!("{}, {times} times", event.text), ..event },
    };
    lines.into_iter().map(told).collect()
}

/// The causal chain of an event, root cause first.
#[component]
pub fn Why(player: Player, seq: u32) -> impl IntoView {
    let chain = player.watch_slowly(move |session| session.why(seq));
    let took = move || {
        chain.with(|chain| match chain.as_slice() {
            [first, .., last] if last.at > first.at => {
                let duration = unit::time((last.at.0 - first.at.0) as f64);
                format!("{} steps over {duration}", chain.len())
            }
            _ => String::new(),
        })
    };
    view! {
        <div class="why" data-role="why">
            <h3>"Why? " <span class="quiet">{took}</span></h3>
            <div class="chain"><EventList player=player events=Signal::derive(move || gathered(chain.get())) /></div>
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::player::fact::{NodeId, Time, What};

    fn line(seq: u32, text: &str) -> EventFact {
        EventFact {
            seq,
            at: Time(u64::from(seq)),
            node: NodeId(0),
            place: "n1".to_owned(),
            cause: None,
            lane: Lane::Wire,
            what: What::Rang,
            kind: "rang",
            text: text.to_owned(),
        }
    }

    #[test]
    fn an_event_of_another_run_is_another_row_whatever_its_number() {
        assert_eq!(row(&line(7, "crashes")), row(&line(7, "crashes")));
        assert_ne!(row(&line(7, "crashes")), row(&line(7, "starts")));
    }

    #[test]
    fn what_happens_again_and_again_stands_once() {
        let chain = vec![
            line(1, "starts"),
            line(2, "hello"),
            line(5, "hello"),
            line(7, "hello"),
            line(8, "joins"),
        ];
        let told = gathered(chain);
        let told: Vec<_> = told.iter().map(|event| (event.seq, &*event.text)).collect();
        assert_eq!(told, [(1, "starts"), (7, "hello, 3 times"), (8, "joins")]);
    }
}
