//! The claims beside the scenario's question.
//!
//! Each claim has its place from the start, so the labels tell the user what to watch, and nothing
//! moves when the results appear.

use leptos::prelude::*;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use super::claims::{MeasuredClaim, measure};
use crate::lab::variants::SweepResults;
use crate::lab::what_if::WhatIfState;
use crate::panels::verdicts::answer::watch_masked;
use crate::panels::verdicts::{Answer, outcome_style};

/// Shows the claims, or else the most informative verdicts. `on_details` opens all verdicts.
#[component]
pub fn EvidenceBar(player: Player, #[prop(into)] on_details: Callback<()>) -> impl IntoView {
    let SweepResults(variants) = use_context::<SweepResults>().unwrap_or_default();
    let what_if = use_context::<WhatIfState>();
    let claims = Memo::new(move |_| {
        player.run_revision.track();
        let earlier = what_if.and_then(|state| state.with_earlier_run(|run| run.claims.clone()));
        let earlier = earlier.unwrap_or_default();
        variants.with(|variants| player.read(|session| measure(session, variants, &earlier)))
    });
    let is_complete = player.watch_whole_run(Session::is_history_check_complete);
    let is_masked = watch_masked(player);
    let tiles = move || {
        let is_known = is_complete.get() && !is_masked.get();
        claims.get().into_iter().map(|claim| tile(claim, is_known)).collect_view()
    };
    view! {
        <Show when=move || !claims.read().is_empty()
            fallback=move || view! { <Answer player on_details /> }
        >
            <div class="evidence" data-role="answer">
                <ul class="claims" aria-label="Measured results">{tiles}</ul>
                <Status player on_details />
            </div>
        </Show>
    }
}

/// The button that leads to the evidence, and a note that says which moment the stage shows.
#[component]
fn Status(player: Player, on_details: Callback<()>) -> impl IntoView {
    let is_held = Memo::new(move |_| player.highlights.read().is_some());
    let note = move || {
        if player.wants_evidence.get() {
            return "Measuring…".to_owned();
        }
        if !is_held.get() {
            return String::new();
        }
        let (now, end) = (player.clock.get(), player.read(Session::end).0);
        if now >= end {
            return "End of the run".to_owned();
        }
        // The stage counts only up to the playhead, so its numbers may differ from the claims.
        format!("Figures: whole run\nPicture: at {}", unit::playback_time(now))
    };
    // One button serves both purposes, so that showing the result keeps the keyboard focus.
    let label = Memo::new(move |_| {
        if is_held.get() { "Show all checks" } else { "Show the result" }.to_owned()
    });
    let role = move || if is_held.get() { "answer-details" } else { "answer-reveal" };
    let press = move |_| {
        if is_held.get_untracked() {
            on_details.run(());
        } else {
            player.pause();
            player.wants_evidence.set(true);
        }
    };
    view! {
        <div class="evidence-status">
            <button type="button" class="button small" data-role=role on:click=press>{label}</button>
            <span role="status" data-role="evidence-moment">{note}</span>
        </div>
    }
}

fn tile(claim: MeasuredClaim, is_known: bool) -> AnyView {
    match claim {
        MeasuredClaim::Metric { label, value, earlier, percent, moment } => {
            let value = is_known.then(|| value.unwrap_or_else(|| "no data".to_owned()));
            let earlier = earlier.filter(|_| is_known);
            // Each value has its own counterpart, and a bar would compare it with another.
            let bar = percent.filter(|_| is_known && earlier.is_none()).map(|percent| {
                view! { <span class="claim-bar"><i style:width=format!("{percent}%")></i></span> }
            });
            view! {
                <li class="claim" data-outcome=is_known.then_some("measured")>
                    <span class="claim-label">{label}</span>
                    <b class="claim-value">
                        {earlier.map(|text| view! {
                            <span class="claim-earlier">{text}<span class="visually-hidden">" before, and then"</span>" "</span>
                        })}
                        {value.unwrap_or_else(|| "–".to_owned())}
                    </b>
                    {moment.map(|text| view! { <span class="claim-moment">{text}</span> })}
                    {bar}
                </li>
            }
            .into_any()
        }
        MeasuredClaim::Verdict { outcome, sentence, detail } if is_known => {
            let style = outcome_style(outcome);
            view! {
                <li class="claim checked" data-outcome=style.class title=detail.clone()>
                    <span class="claim-symbol" aria-hidden="true">{style.symbol}</span>
                    <p><b>{sentence}</b>" "<span>{detail.clone()}</span></p>
                </li>
            }
            .into_any()
        }
        MeasuredClaim::Verdict { .. } => view! {
            <li class="claim checked">
                <span class="claim-symbol" aria-hidden="true">"?"</span>
                <p>"The verdict follows the run."</p>
            </li>
        }
        .into_any(),
    }
}
