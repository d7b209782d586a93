//! The "What happened" card, which explains each numbered mark of the timeline in a measured
//! sentence, newest first, and ends with the state of the checkers.
//!
//! A playground keeps its sentences when the user rewinds to look at an action again. An example
//! reports only what playback has reached, so as not to give away its result.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::HtmlElement;

use super::verdicts::status::CheckStatus;
use crate::lab::timeline::actions::{kind_name, voice, watch_actions};
use crate::lab::timeline::{coarse_time, jump_to};
use shardlab_builder::action_sentence::{ActionReport, reports};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::widgets::transient_list::transient_list;

/// An action as the card lists it.
#[derive(Clone, PartialEq)]
struct Entry {
    report: ActionReport,
    /// Whether playback is paused at the action.
    is_current: bool,
    /// Whether the action lies ahead of the playhead.
    is_ahead: bool,
}

/// The listed actions, newest first.
fn watch_entries(player: Player) -> Memo<Vec<Entry>> {
    let whole_run = watch_actions(player);
    Memo::new(move |_| {
        let now = coarse_time(player);
        let is_current = |report: &ActionReport| report.at.0 == now && !player.playing.get();
        let mut listed = whole_run.get();
        if player.hides_future_verdicts() && !player.read(Session::is_endless) {
            // Pressing an action's mark asks for its whole sentence.
            if listed.iter().any(is_current) {
                listed.retain(|report| report.at.0 <= now);
            } else {
                listed = player.read(|session| reports(session, voice(session)));
            }
        }
        let entry = |report: ActionReport| Entry {
            is_current: is_current(&report),
            is_ahead: report.at.0 > now,
            report,
        };
        listed.into_iter().rev().map(entry).collect()
    })
}

/// The sentence for screen readers. A sentence changes several times a second while it is measured,
/// so it is spoken when it is final. Lasting damage is never final, and gets one interim report.
fn watch_announcement(player: Player, entries: Memo<Vec<Entry>>) -> Memo<Option<String>> {
    const INTERIM_DELAY_MICROS: u64 = 10_000_000;
    let spoken = Memo::new(move |spoken: Option<&Option<ActionReport>>| {
        let (entries, now) = (entries.read(), coarse_time(player));
        let mut reached = entries.iter().filter(|entry| !entry.is_ahead).map(|entry| &entry.report);
        let newest = reached
            .find(|report| !report.is_measuring || now >= report.at.0 + INTERIM_DELAY_MICROS)?;
        let interim = spoken
            .and_then(Option::as_ref)
            .filter(|spoken| newest.is_measuring && spoken.at == newest.at);
        Some(interim.unwrap_or(newest).clone())
    });
    Memo::new(move |_| spoken.get().map(|report| format!("{}. {}", report.title, report.sentence)))
}

/// `on_verdicts` opens the full list of verdicts.
#[component]
pub fn WhatHappened(player: Player, #[prop(into)] on_verdicts: Callback<()>) -> impl IntoView {
    let entries = watch_entries(player);
    let list = NodeRef::<html::Ol>::new();
    scroll_to_current(list, entries);
    let announcement = watch_announcement(player, entries);
    let is_empty = move || entries.with(Vec::is_empty);
    let rows = transient_list(
        move || entries.get(),
        |entry: &Entry| entry.report.number,
        move |entry| row(player, entry),
    );
    view! {
        <section class="rail-card what-happened" data-role="what-happened">
            <h2>"What happened"</h2>
            <p class="happened-empty" hidden=move || !is_empty()>
                "Break or change something. Each action gets a number on the timeline, and its \
                 measured effect appears here."
            </p>
            <ol node_ref=list hidden=is_empty>{rows}</ol>
            <p class="visually-hidden" aria-live="polite" data-role="action-announcement">
                {move || announcement.get()}
            </p>
            <CheckStatus player on_verdicts />
        </section>
    }
}

/// The latest action that playback has reached, for pages without room for the card. Its space is
/// reserved from the start, so that the stage does not jump at the first action.
#[component]
pub fn LatestAction(player: Player) -> impl IntoView {
    let whole_run = watch_actions(player);
    let entries = watch_entries(player);
    let latest = Memo::new(move |_| entries.get().into_iter().find(|entry| !entry.is_ahead));
    let line = move || {
        let ActionReport { number, kind, title, sentence, hue, .. } = latest.get()?.report;
        Some(view! {
            <p data-kind=kind_name(kind) data-action-hue=hue>
                <span class="action-number">{number}</span>
                <span><strong>{title}"."</strong>" "{keep_units_attached(&sentence)}</span>
            </p>
        })
    };
    view! {
        <div class="latest-action" data-role="latest-action"
            hidden=move || whole_run.with(Vec::is_empty)>{line}</div>
    }
}

/// Prevents a line break after a number, as in "207 ms". Copied text keeps its ordinary spaces.
pub(crate) fn keep_units_attached(sentence: &str) -> AnyView {
    let word_view = |word: &str| {
        let is_number =
            word.starts_with(|first: char| first.is_ascii_digit()) && word.ends_with(' ');
        let word = word.to_owned();
        if is_number {
            view! { <span class="with-next-word">{word}</span> }.into_any()
        } else {
            word.into_any()
        }
    };
    sentence.split_inclusive([' ', '\n']).map(word_view).collect::<Vec<AnyView>>().into_any()
}

fn row(player: Player, entry: ReadSignal<Entry>) -> AnyView {
    let number = entry.get_untracked().report.number;
    view! {
        <li data-action=number data-kind=move || kind_name(entry.read().report.kind)
            data-action-hue=move || entry.read().report.hue
            data-measuring=move || entry.read().report.is_measuring.to_string()
            aria-current=move || entry.read().is_current.then_some("true")
            class:ahead=move || entry.read().is_ahead>
            <button type="button" title="Go to this moment"
                on:click=move |_| jump_to(player, entry.get_untracked().report.at.0, None)>
                <span class="action-number">{number}</span>
                <strong>{move || entry.get().report.title}</strong>
                <small>{move || unit::playback_time(entry.read().report.at.0)}</small>
            </button>
            <p>{move || keep_units_attached(&entry.get().report.sentence)}</p>
        </li>
    }
    .into_any()
}

/// Scrolls the list, but not the page, to the current action or else to a new one.
fn scroll_to_current(list: NodeRef<html::Ol>, entries: Memo<Vec<Entry>>) {
    let target = Memo::new(move |_| {
        let entries = entries.read();
        let current = entries.iter().find(|entry| entry.is_current);
        current.or(entries.first()).map(|entry| entry.report.number)
    });
    Effect::new(move || {
        let (Some(number), Some(list)) = (target.get(), list.get()) else { return };
        // A new row exists only after the next render.
        request_animation_frame(move || {
            if let Ok(Some(row)) = list.query_selector(&format!("[data-action='{number}']")) {
                list.set_scroll_top(row.unchecked_into::<HtmlElement>().offset_top());
            }
        });
    });
}
