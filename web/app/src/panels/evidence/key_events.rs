//! The card that quotes the events through which an example's answer came about.
//!
//! A figure such as "0 failed requests" says that a mechanism worked, but not that it was needed or
//! what it did. The card pairs each step of the answer with the line of the event log that shows
//! it. A step whose event did not occur, for example with another seed, is left out.

use leptos::prelude::*;
use serde::Serialize;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_runtime::scenario::evidence::Quotation;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use crate::panels::verdicts::answer::watch_masked;

/// A longer line loses its middle. Such a line lists appended values, of which the last matter.
const MAX_WORDS: usize = 33;
const LEADING_WORDS: usize = 3;
const TRAILING_WORDS: usize = 10;

/// One step of the answer.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct KeyEvent {
    pub(super) micros: u64,
    /// The author's description of the step.
    pub(super) label: String,
    /// The event as the log reports it.
    pub(super) text: String,
}

/// The quoted events in the order of time. The labels tell the story of the author's run, so there
/// are none once the user has edited it.
pub(super) fn quoted_events(session: &Session) -> Vec<KeyEvent> {
    if session.can_undo() {
        return Vec::new();
    }
    let quote = |(index, quotation): (usize, &Quotation)| {
        let event = session.quoted_event(index)?;
        let text = abridge(&explain_null(&readable(&event.text)));
        Some(KeyEvent { micros: event.at.0, label: quotation.label.clone(), text })
    };
    let quotations = session.scenario().evidence.quotations.iter();
    let mut events: Vec<KeyEvent> = quotations.enumerate().filter_map(quote).collect();
    events.sort_by_key(|event| event.micros);
    events
}

/// The log reports a read of a missing key as `c2 null`, which is obscure without its request.
fn explain_null(text: &str) -> String {
    match text.split_once(' ') {
        Some((client, "null")) => format!("{client} read no value (null)"),
        _ => text.to_owned(),
    }
}

fn abridge(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    if words.len() <= MAX_WORDS {
        return words.join(" ");
    }
    let (start, end) = (&words[..LEADING_WORDS], &words[words.len() - TRAILING_WORDS..]);
    format!("{} … {}", start.join(" "), end.join(" "))
}

/// Four digits, because the steps of a protocol are often only milliseconds apart.
fn event_time(micros: u64) -> String {
    match micros {
        1_000_000..10_000_000 => format!("{:.3} s", micros as f64 / 1e6),
        10_000_000..100_000_000 => format!("{:.2} s", micros as f64 / 1e6),
        _ => unit::playback_time(micros),
    }
}

/// Appears together with the claims. A press on an event moves the playhead there.
#[component]
pub fn KeyEvents(player: Player) -> impl IntoView {
    let events = player.watch_whole_run(quoted_events);
    let is_masked = watch_masked(player);
    let row = move |KeyEvent { micros, label, text }| {
        let seek = move |_| {
            player.pause();
            player.seek(micros);
        };
        view! {
            <li>
                <button type="button" on:click=seek>
                    <b>{label}</b>
                    <span class="key-event-time">{event_time(micros)}</span>
                    <span class="key-event-text">{text}</span>
                </button>
            </li>
        }
    };
    view! {
        <Show when=move || !is_masked.get() && !events.read().is_empty()>
            <section class="rail-card key-events" data-role="key-events">
                <h2>"Evidence from the event log"</h2>
                <ol>{move || events.get().into_iter().map(row).collect_view()}</ol>
            </section>
        </Show>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_a_bare_null_is_explained() {
        assert_eq!(explain_null("c2 null"), "c2 read no value (null)");
        assert_eq!(explain_null("c2 put x null"), "c2 put x null");
    }
}
