//! The settings form's control for the scenario's `end` statement.

use leptos::prelude::*;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Edit, Time};
use web_sys::Event;

const LENGTHS_IN_SECONDS: [u64; 4] = [10, 60, 600, 3_600];

/// A menu of common run lengths, together with the scenario's own and "Never".
#[component]
pub fn RunLength(player: Player) -> impl IntoView {
    let current =
        player.watch_text(|session| session.scenario().end.unwrap_or_else(|| session.end()).0);
    let choices = move || {
        let mut ends = LENGTHS_IN_SECONDS.map(|seconds| seconds * 1_000_000).to_vec();
        ends.extend([current.get(), Time::NEVER.0]);
        ends.sort_unstable();
        ends.dedup();
        ends
    };
    let option = move |micros: u64| {
        let label = if micros == Time::NEVER.0 {
            "Never".to_owned()
        } else {
            format!("After {}", unit::timestamp(micros))
        };
        let is_selected = move || current.get() == micros;
        view! { <option value=micros.to_string() prop:selected=is_selected>{label}</option> }
    };
    let choose = move |event: Event| {
        if let Ok(micros) = event_target_value(&event).parse() {
            player.apply_edit(&Edit::End(Time(micros)));
        }
    };
    view! {
        <div class="builder-section" role="group" aria-label="Run" data-section="Run">
            <div class="builder-heading"><h2>"Run"</h2></div>
            <div class="builder-control" data-control="Ends">
                <label for="builder-end">"Ends"</label>
                <div>
                    <select class="field" id="builder-end" on:change=choose>
                        <For each=choices key=|micros| *micros children=option />
                    </select>
                </div>
            </div>
        </div>
    }
}
