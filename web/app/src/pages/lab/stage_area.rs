//! The middle of the lab page: the stage with the tools that float over it, and the captions.
//!
//! The *stage mode* selects what is shown there: the nodes, a diagram of their messages, the
//! history of client operations, or the results.

use leptos::prelude::*;

use super::state::PageState;
use crate::lab::branches::{BranchStage, SavedBranch};
use crate::lab::legend::Legend;
use crate::lab::results::Results;
use crate::lab::stage::{HaltNotice, SimulationProgress, Stage};
use crate::panels::builder::AddNode;
use crate::panels::caption::{Caption, CaptionSteps};
use crate::panels::files::MissingFilePrompt;
use crate::panels::history::HistoryView;
use crate::panels::spacetime::SpaceTime;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::deferred::Deferred;

#[component]
pub(super) fn StageArea(page: PageState, has_machines: Memo<bool>) -> impl IntoView {
    let PageState { player, notice, compared_branch, variance, .. } = page;
    let mode = player.stage_mode;
    let has_captions = player.watch_text(Session::has_captions);
    let nodes = move || view! { <NodeStages player compared_branch /> };
    let on_edit_from_here = move |()| {
        page.inform("Statements scheduled after this time were removed. Undo restores them.");
    };
    view! {
        <section class="stage-side" id="stage" tabindex="-1" aria-label="Stage">
            <h2 class="visually-hidden">"Stage"</h2>
            <div class="stage-view">
                <Show when=move || mode.get() != StageMode::Nodes fallback=nodes>
                    <Show when=move || mode.get() == StageMode::Messages>
                        <SpaceTime player />
                    </Show>
                    <Show when=move || mode.get() == StageMode::History>
                        <HistoryView player />
                    </Show>
                    <Show when=move || mode.get() == StageMode::Results>
                        <Results player variance />
                    </Show>
                    <SimulationProgress player />
                </Show>
                <AddNode player />
                <HaltNotice player />
                <div class="stage-tools">
                    <Show when=move || mode.get() == StageMode::Nodes && has_machines.get()>
                        <Legend player />
                    </Show>
                    <StageSwitch player has_machines />
                </div>
                <MissingFilePrompt player notice />
            </div>
            <div class="narration" hidden=move || !has_captions.get()>
                <Caption player />
                <CaptionSteps player on_edit_from_here=on_edit_from_here />
            </div>
        </section>
    }
}

/// The drawing of the run's nodes, and beside it that of the compared branch, if there is one.
#[component]
fn NodeStages(player: Player, compared_branch: RwSignal<Option<SavedBranch>>) -> impl IntoView {
    view! {
        <div class="stages" class:two=move || compared_branch.with(Option::is_some)>
            <Deferred><Stage player /></Deferred>
            <For each=move || compared_branch.get() key=SavedBranch::clone let:branch>
                <BranchStage player=player branch=branch />
            </For>
        </div>
    }
}

/// The buttons that select the stage mode. Modes with nothing to show are hidden.
#[component]
pub fn StageSwitch(player: Player, has_machines: Memo<bool>) -> impl IntoView {
    let nodes_label = player.watch_text(move |session| {
        player.labs.used_by(session).find_map(|lab_ui| lab_ui.stage_label).unwrap_or("Nodes")
    });
    let has_message_legend = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| !lab_ui.legend.is_empty())
    });
    let button = move |role: &'static str, mode: StageMode| {
        let label = move || match mode {
            StageMode::Nodes => nodes_label.get(),
            StageMode::Messages => "Messages",
            StageMode::History => "History",
            StageMode::Results => "Results",
        };
        let hidden = move || match mode {
            StageMode::Messages => !has_machines.get() && !has_message_legend.get(),
            StageMode::History => !has_machines.get(),
            StageMode::Nodes | StageMode::Results => false,
        };
        let pressed = move || (player.stage_mode.get() == mode).to_string();
        view! {
            <button type="button" data-role=role hidden=hidden aria-pressed=pressed
                on:click=move |_| player.stage_mode.set(mode)>{label}</button>
        }
    };
    view! {
        <div class="switch" role="group" aria-label="Stage view">
            {button("show-ring", StageMode::Nodes)}
            {button("show-messages", StageMode::Messages)}
            {button("show-history", StageMode::History)}
            {button("show-results", StageMode::Results)}
        </div>
    }
}
