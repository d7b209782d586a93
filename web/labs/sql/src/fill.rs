//! The button that adds generated rows to all tables.

use leptos::prelude::*;
use shardlab_lab_sql::{command, fill, view_model};

use crate::cluster::{Cluster, play_command};
use crate::editor::settle_after_write;

pub(crate) fn fill_button(cluster: Cluster) -> impl IntoView {
    let player = cluster.player;
    let (warnings, completed_at) = (RwSignal::new(Vec::new()), settle_after_write(player));
    // Keys continue from the existing rows, so the previous statements must finish first.
    let is_filling = RwSignal::new(false);
    Effect::new(move || {
        if player.breakpoint.read().is_none() {
            is_filling.set(false);
        }
    });
    let on_click = move |_| {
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
        <button type="button" class="button small" data-role="fill-tables" title="Add generated rows to every table"
            disabled=move || cluster.view.read().tables.is_empty() on:click=on_click>
            {move || if is_filling.get() { "Filling…" } else { "Fill tables" }}
        </button>
        <div role="status" data-role="fill-warnings">
            {move || warnings.get().into_iter().map(|it| view! { <p>{it}</p> }).collect_view()}
        </div>
    }
}
