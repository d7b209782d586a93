//! The top of the start page: the distributed SQL playground's database, running under load.
//!
//! A button only requests its action, and the run performs it as soon as it can. A click while the
//! SQL lab is loading is therefore not lost. Each action adds statements to the scenario, so that
//! the link to the playground continues the same run.

mod action;
pub mod run;
pub mod view;

use leptos::html;
use leptos::prelude::*;
use shardlab_builder::presets;
use shardlab_ui::lab::use_labs;
use shardlab_ui::url;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_visibility;

use self::action::Action;
use self::run::{Controls, LiveRun};
use crate::panels::download::after_downloads;

/// Common questions, each with a link to the page that answers it.
const QUESTIONS: [(&str, &str); 4] = [
    ("How should I shard my database?", "#advisor"),
    ("How much moves when 8 shards become 9?", "#gallery=paper-eight-to-nine&view=results"),
    ("What does one slow node do to p99?", "#gallery=load-slow-node"),
    ("Is a lease read safe when clocks drift?", "#gallery=reads-lease-drift&view=results"),
];

#[component]
pub fn Hero() -> impl IntoView {
    let questions = QUESTIONS
        .map(|(question, route)| view! { <li><a href=url::href(route)>{question}</a></li> });
    view! {
        <section class="hero" aria-label="A running example">
            <div class="hero-text">
                <h1>"Build a distributed database, break it, and measure what happens."</h1>
                <p class="hero-tagline">
                    "This sharded SQL database is simulated in your browser, on small machines \
                     with three replicas of every row. Every number is measured live."
                </p>
                <div class="button-row hero-actions">
                    <a class="button main" href=url::href(url::NEW_ROUTE) data-role="hero-build">"Build a cluster"</a>
                    <a class="button" href=url::href(url::EXAMPLES_ROUTE)>"Browse examples"</a>
                </div>
            </div>
            <Demo />
            <nav class="hero-questions" aria-label="Common questions">
                <h2>"Common questions"</h2>
                <ul>{questions.into_iter().collect_view()}</ul>
            </nav>
        </section>
    }
}

#[component]
fn Demo() -> impl IntoView {
    let labs = use_labs();
    let demo = NodeRef::<html::Div>::new();
    let controls = Controls::new(use_visibility(demo));
    let Controls { has_started, is_paused, link, .. } = controls;
    let run = after_downloads(
        move || labs.missing_download(&presets::START_PAGE.scenario()),
        |status| view! { <div class="hero-report">{status}</div> }.into_any(),
        move || view! { <LiveRun labs controls /> }.into_any(),
    );
    let play_label =
        Signal::derive(move || if is_paused.get() { "Play" } else { "Pause" }.to_owned());
    let play_icon = Signal::derive(move || play_label.get().to_lowercase());
    view! {
        <div class="hero-demo" node_ref=demo data-live=move || has_started.get()>
            <div class="button-row hero-buttons">
                {Action::ALL.into_iter().map(|action| action_button(action, controls)).collect_view()}
                <Button label=play_label icon=play_icon icon_only=true class="plain"
                    data_role="hero-play"
                    on_press=move |()| is_paused.set(!is_paused.get_untracked()) />
            </div>
            <Show when=move || !has_started.get()>
                <div class="hero-stage" data-pending></div>
            </Show>
            {run}
            <a class="hero-open" href=move || link.get() data-role="hero-open">
                "Continue in the playground"
            </a>
        </div>
    }
}

fn action_button(action: Action, controls: Controls) -> impl IntoView {
    let is_refused = move || action == Action::AddMachine && controls.is_full.get();
    let on_click = move |_| {
        if !is_refused() {
            controls.request(action);
        }
    };
    view! {
        <button type="button" class="button" data-role=action.data_role()
            aria-busy=move || controls.requested.read().contains(&action).to_string()
            aria-disabled=move || is_refused().to_string()
            title=move || is_refused().then_some("The playground has room for more machines")
            on:click=on_click>
            {action.label()}
        </button>
    }
}
