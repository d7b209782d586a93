//! Lists of trace events for the inspector, including the chain of events that caused one.

use leptos::prelude::*;

use crate::player::session::{EventView, TimelineLane};
use crate::player::{Player, SelectedItem};
use crate::widgets::transient_list::transient_list;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

/// The CSS class and symbol that mark a kind of event.
struct LaneStyle {
    class: &'static str,
    symbol: &'static str,
}

/// Matches the style of the timeline's row for this kind of event.
fn lane_style(event: &EventView) -> LaneStyle {
    match event.lane {
        TimelineLane::Fault => LaneStyle { class: "fault", symbol: "▲" },
        TimelineLane::Protocol => LaneStyle { class: "note", symbol: "●" },
        TimelineLane::Operation => LaneStyle { class: "operation", symbol: "◆" },
        TimelineLane::Network => LaneStyle { class: "wire", symbol: "·" },
    }
}

/// An event, and whether it lies ahead of the playhead.
#[derive(Clone, PartialEq)]
struct ListedEvent {
    event: EventView,
    is_upcoming: bool,
}

/// Clicking the line selects the event and seeks to it.
fn event_line(player: Player, listed: ReadSignal<ListedEvent>) -> AnyView {
    let event = listed.get_untracked().event;
    let LaneStyle { class, symbol } = lane_style(&event);
    let (seq, micros) = (event.seq, event.at.0);
    let on_click = move |_| {
        player.pause();
        player.seek(micros);
        player.selection.set(vec![SelectedItem::Event(seq)]);
    };
    let is_upcoming = move || listed.read().is_upcoming;
    view! {
        <li class=format!("event {class}") class:upcoming=is_upcoming data-event=seq>
            <button type="button" on:click=on_click>
                <span class="event-time">{unit::event_timestamp(micros)}</span>
                <span class="event-symbol" aria-hidden="true">{symbol}</span>
                <span class="event-location">{event.node_name}</span>
                <span class="event-text">{readable(&event.text)}</span>
            </button>
        </li>
    }
    .into_any()
}

/// Identifies a list row. The key includes the content, because editing the scenario can give a
/// sequence number to a different event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct RowKey {
    seq: u32,
    micros: u64,
    node_name: String,
    text: String,
}

fn row_key(event: &EventView) -> RowKey {
    RowKey {
        seq: event.seq,
        micros: event.at.0,
        node_name: event.node_name.clone(),
        text: event.text.clone(),
    }
}

#[component]
pub fn EventList(player: Player, #[prop(into)] events: Signal<Vec<EventView>>) -> impl IntoView {
    // Unlike the clock, this changes only when the playhead passes a listed event.
    let first_upcoming = Memo::new(move |_| {
        let now = player.clock.get();
        events.with(|events| events.iter().map(|event| event.at.0).filter(|at| *at > now).min())
    });
    let listed_events = move || {
        let (events, first_upcoming) = (events.get(), first_upcoming.get());
        let list = |event: EventView| {
            let is_upcoming = first_upcoming.is_some_and(|first| event.at.0 >= first);
            ListedEvent { event, is_upcoming }
        };
        events.into_iter().map(list).collect::<Vec<_>>()
    };
    let key = |listed: &ListedEvent| row_key(&listed.event);
    let lines = transient_list(listed_events, key, move |listed| event_line(player, listed));
    view! { <ol class="events">{lines}</ol> }
}

/// Says that a list of events may be incomplete, because evicted events are being replayed or do
/// not fit in memory.
#[component]
pub fn LoadingEvents(player: Player) -> impl IntoView {
    view! {
        <Show when=move || player.loading_trace.get()>
            <p class="muted" role="status" data-role="loading-events">"Loading earlier events…"</p>
        </Show>
        <Show when=move || player.is_trace_refused()>
            <p class="muted" role="status" data-role="refused-events">
                "There is not enough memory to load some earlier events. \
                 Rewind to them to see them."
            </p>
        </Show>
    }
}

/// Collapses consecutive identical events on a node into the last one, with a count.
fn collapse_repeats(chain: Vec<EventView>) -> Vec<EventView> {
    let is_repeat = |left: &EventView, right: &EventView| {
        left.node_name == right.node_name && left.text == right.text
    };
    let collapse = |repeats: &[EventView]| {
        let mut last = repeats[repeats.len() - 1].clone();
        if repeats.len() > 1 {
            last.text = format!("{}, {} times", last.text, repeats.len());
        }
        last
    };
    chain.chunk_by(is_repeat).map(collapse).collect()
}

/// The causal chain of an event, oldest first. A very long chain lacks its beginning.
#[component]
pub fn CausalChain(player: Player, #[prop(into)] seq: Signal<u32>) -> impl IntoView {
    // The event may lie ahead of the playhead, so query the whole run.
    let chain = player.watch_whole_run(move |session| session.causal_chain(seq.get()));
    let summary = move || {
        chain.with(|chain| match chain.as_slice() {
            [first, _, ..] if first.cause.is_some() => format!("last {} steps only", chain.len()),
            [first, .., last] if last.at > first.at => {
                let duration = unit::time((last.at.0 - first.at.0) as f64);
                format!("{} steps over {duration}", chain.len())
            }
            _ => String::new(),
        })
    };
    let events = Signal::derive(move || collapse_repeats(chain.get()));
    view! {
        <div class="causes" data-role="causes">
            <h3>"Causal chain " <span class="muted">{summary}</span></h3>
            <div class="chain"><EventList player=player events=events /></div>
            <LoadingEvents player=player />
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::player::session::{EventCategory, NodeId, Time};
    use wasm_bindgen_test::wasm_bindgen_test;

    fn event(seq: u32, text: &str) -> EventView {
        EventView {
            seq,
            at: Time(u64::from(seq)),
            node: NodeId(0),
            node_name: "n1".to_owned(),
            cause: None,
            lane: TimelineLane::Network,
            category: EventCategory::TimerFired,
            kind: "timer-fired",
            text: text.to_owned(),
        }
    }

    #[wasm_bindgen_test]
    fn row_key_depends_on_content() {
        assert_eq!(row_key(&event(7, "crashes")), row_key(&event(7, "crashes")));
        assert_ne!(row_key(&event(7, "crashes")), row_key(&event(7, "starts")));
    }

    #[wasm_bindgen_test]
    fn collapses_repeated_events() {
        let chain = vec![
            event(1, "starts"),
            event(2, "hello"),
            event(5, "hello"),
            event(7, "hello"),
            event(8, "joins"),
        ];
        let collapsed = collapse_repeats(chain);
        let collapsed: Vec<_> = collapsed.iter().map(|event| (event.seq, &*event.text)).collect();
        assert_eq!(collapsed, [(1, "starts"), (7, "hello, 3 times"), (8, "joins")]);
    }
}
