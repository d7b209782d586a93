//! The "Fill tables" button, which adds generated rows to all tables.
//!
//! The engine writes a script of `INSERT` statements that satisfy the schema. The button adds that
//! script to the scenario and plays until it has completed.

use leptos::prelude::*;
use shardlab_lab_sql::language::{command, fill};
use shardlab_lab_sql::view::view_model;

use crate::cluster::{Cluster, play_command};
use crate::editor::settle_after_write;

pub(crate) fn fill_button(cluster: Cluster) -> impl IntoView {
    let player = cluster.player;
    let warnings = RwSignal::new(Vec::new());
    let completed_at = settle_after_write(player);
    // Keys continue from the existing rows, so the previous statements must finish first.
    let is_filling = RwSignal::new(false);
    // The breakpoint that `on_click` sets disappears when it is reached or cancelled.
    Effect::new(move || {
        if player.breakpoint.read().is_none() {
            is_filling.set(false);
        }
    });
    let on_click = move |_| {
        // The script is already in the scenario, and playback may have been paused.
        if is_filling.get() {
            return player.play();
        }
        let Some(script) = player.read(|session| fill::script(session, cluster.index)) else {
            return warnings
                .set(vec!["A part of the cluster is unavailable. Try again later.".to_owned()]);
        };
        warnings.set(script.warnings);
        if script.statements.is_empty() {
            return;
        }
        let sql = script.statements.join(";\n");
        play_command(player, &command::to_scenario_line(fill::CLIENT, &sql));
        is_filling.set(true);
        player.run_until_event("tables filled", move |session, event| {
            let is_done = view_model::completes_script(session, event.seq, fill::CLIENT);
            if is_done {
                completed_at.try_set(Some(event.at.0));
            }
            is_done
        });
    };
    view! {
        <button type="button" class="button small" data-role="fill-tables"
            title="Add generated rows to every table"
            disabled=move || cluster.view.read().tables.is_empty()
            on:click=on_click
        >
            {move || if is_filling.get() { "Filling…" } else { "Fill tables" }}
        </button>
        <div role="status" data-role="fill-warnings">
            {move || {
                warnings.get().into_iter().map(|warning| view! { <p>{warning}</p> }).collect_view()
            }}
        </div>
    }
}
