//! The bar above the strip, which states the result of a what-if and asks what to do with it.

use leptos::prelude::*;
use shardlab_builder::what_if::{MIN_DURATION, horizon};
use shardlab_ui::player::session::comparison::{Comparison, Effect as Outcome, Figure, SEED_COUNT};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;

use super::WhatIfState;
use crate::panels::what_happened::keep_units_attached;

#[component]
pub fn WhatIfBar(state: WhatIfState) -> impl IntoView {
    let progress = Memo::new(move |_| state.progress());
    let is_running = Memo::new(move |_| progress.get().is_some());
    let result = Memo::new(move |_| state.comparison.get()?.ok());
    let change = Memo::new(move |_| state.what_if.read().as_ref()?.describe());
    let failure = move || state.runners.into_iter().find_map(|runner| runner.worker.error());
    let sentence = move || match state.comparison.get() {
        _ if let Some(error) = failure() => error.to_string(),
        Some(Ok(comparison)) => comparison.sentence,
        Some(Err(reason)) => reason,
        None if is_running.get() => match change.get() {
            Some(change) => format!("{change}: repeating the run …"),
            None => "Measuring the run so far …".to_owned(),
        },
        None => "The comparison was cancelled.".to_owned(),
    };
    let note = move || {
        if change.read().is_none() {
            return "Change a setting, or leave out an earlier action.".to_owned();
        }
        result.get().map_or_default(|comparison| comparison.fairness)
    };
    let caveats = move || result.get().map(|comparison| comparison.caveats.join(" "));
    let shows_figures = RwSignal::new(false);
    let close = move |keeps: bool| {
        // The pressed button is about to disappear.
        focus("stage");
        state.close(|what_if| if keeps { what_if.changed } else { what_if.before });
    };
    view! {
        <section class="what-if-bar" aria-label="What if" data-role="what-if">
            <p role="status">
                <strong data-role="what-if-sentence">{move || keep_units_attached(&sentence())}</strong>
                " "<span data-role="what-if-note">{note}</span>
                " "<em>{caveats}</em>
            </p>
            <div class="button-row">
                <ExtendButton state />
                <Button label="Show figures" class="small plain" data_role="what-if-figures"
                    pressed=shows_figures disabled=Signal::derive(move || result.read().is_none())
                    on_press=move |()| shows_figures.update(|is_shown| *is_shown = !*is_shown) />
                <RunButton state is_running shows_figures />
                <Button label="Discard" class="small" data_role="what-if-discard"
                    on_press=move |()| close(false) />
                <Button label="Keep" class="small main" data_role="what-if-keep"
                    on_press=move |()| close(true) />
            </div>
            <progress aria-label="Progress of the comparison" hidden=move || !is_running.get()
                value=move || progress.get().unwrap_or(0.0)></progress>
            {move || result.get().filter(|_| shows_figures.get()).map(|result| figures(state, result))}
        </section>
    }
}

/// One button starts and cancels the runs, so that it keeps the keyboard focus.
#[component]
fn RunButton(
    state: WhatIfState,
    is_running: Memo<bool>,
    shows_figures: RwSignal<bool>,
) -> impl IntoView {
    let has_result = move || state.comparison.read().is_some();
    let label = Signal::derive(move || {
        if is_running.get() {
            "Cancel".to_owned()
        } else if state.runners.iter().all(|runner| runner.summaries.read().len() == SEED_COUNT) {
            "Show the spread".to_owned()
        } else if has_result() {
            format!("Try {SEED_COUNT} seeds")
        } else {
            "Run again".to_owned()
        }
    });
    let press = move |()| {
        if is_running.get_untracked() {
            state.cancel();
        } else if untrack(has_result) {
            state.run_trials(SEED_COUNT);
            // The spread is in the table.
            shows_figures.set(true);
        } else {
            state.run_trials(1);
        }
    };
    let is_invalid = Signal::derive(move || matches!(*state.comparison.read(), Some(Err(_))));
    view! { <Button label class="small" data_role="what-if-run" disabled=is_invalid on_press=press /> }
}

/// Appears once a live run has gone on well beyond the end of the comparison.
#[component]
fn ExtendButton(state: WhatIfState) -> impl IntoView {
    let seen_until =
        state.player.watch_whole_run(|session| session.is_endless().then(|| horizon(session)));
    let is_outdated = move || {
        let until = state.what_if.read().as_ref().map(|what_if| what_if.until);
        seen_until.get().zip(until).is_some_and(|(seen, until)| seen >= until + MIN_DURATION)
    };
    let extend = move |()| {
        focus("stage");
        state.open();
    };
    view! {
        <Show when=is_outdated>
            <Button label="Compare up to now" class="small plain" data_role="what-if-extend" on_press=extend />
        </Show>
    }
}

fn figures(state: WhatIfState, comparison: Comparison) -> impl IntoView {
    let period = state.what_if.read().as_ref().map(|what_if| comparison.period(what_if));
    let row = |Figure { name, before, changed, effect, .. }| {
        view! {
            <tr>
                <th scope="row">{name}</th>
                <td>{before.format()}</td>
                <td>{changed.format()}</td>
                <td class:better=effect == Outcome::Better class:worse=effect == Outcome::Worse>
                    {effect.label()}
                </td>
            </tr>
        }
    };
    view! {
        <div class="what-if-figures" role="region" aria-label="Figures" tabindex="0">
            <table class="metrics side-by-side">
                <thead>
                    <tr>{["Figure", "Before", "What if", "Effect"].map(|name| view! { <th scope="col">{name}</th> })}</tr>
                </thead>
                <tbody>{comparison.figures.into_iter().map(row).collect_view()}</tbody>
            </table>
            <p class="muted">{period}</p>
        </div>
    }
}
