//! Fills the stage (the main drawing area) with suggested first lines when the scenario is empty.

use leptos::prelude::*;

use crate::panels::reference::add_line;
use shardlab_base::text::token::BLOCK_QUOTE;
use shardlab_ui::lab::LabEntry;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;

#[component]
pub fn EmptyStage(player: Player) -> impl IntoView {
    // Re-evaluated when the scenario text changes. Declared objects, such as tables, are drawn
    // without a cluster, so they also count as content.
    let empty = player.watch_text(|session| {
        session.scenario().cluster_names().next().is_none()
            && session.scenario().declared_names().next().is_none()
    });
    let starter_button = move |lab: &&LabEntry| {
        let line = lab.starter_declaration;
        // The label leaves out a block of source code.
        let label = line.split(BLOCK_QUOTE).next().unwrap_or(line).trim_end();
        view! { <Button label class="small mono" on_press=move |()| add_line(player, line) /> }
    };
    view! {
        <Show when=move || empty.get()>
            <div class="stage-empty" data-role="stage-empty">
                <p>"The scenario defines no cluster. Start with one of these lines:"</p>
                <div class="button-row">
                    {player.labs.entries.iter().map(starter_button).collect_view()}
                </div>
            </div>
        </Show>
    }
}
