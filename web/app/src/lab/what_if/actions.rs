//! The opening of the settings form during a what-if, which lists the earlier run's actions.

use leptos::prelude::*;
use shardlab_ui::player::session::EarlierAction;

use super::WhatIfState;

#[component]
pub fn EarlierActions(state: WhatIfState) -> impl IntoView {
    let labs = state.player.labs.simulation_registry;
    let actions = Memo::new(move |_| {
        state.what_if.get().map_or_default(|what_if| what_if.earlier_actions(labs))
    });
    let row = move |EarlierAction { index, title, .. }| {
        let is_repeated =
            move || actions.read().iter().any(|action| action.index == index && action.is_repeated);
        let toggle = move |_| {
            if let Some(what_if) = state.what_if.get_untracked() {
                state.change_to(what_if.toggle_action(index));
            }
        };
        view! {
            <label class="what-if-action">
                <input type="checkbox" prop:checked=is_repeated on:change=toggle />{title}
            </label>
        }
    };
    view! {
        <div class="builder-section what-if-intro" role="group" aria-label="Earlier actions">
            <div class="builder-heading"><h2>"What if …"</h2></div>
            <p>
                "Change any setting. The run is then repeated from its start."
                {move || (!actions.read().is_empty()).then_some(" So are these actions, unless you untick them:")}
            </p>
            <For each=move || actions.get() key=|action| (action.index, action.title.clone()) children=row />
        </div>
    }
}
