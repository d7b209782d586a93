//! The middle of the lab page: the stage with its toolbar, and the captions.
//!
//! The *stage mode* selects what is shown there: the nodes, a diagram of their messages, the
//! history of client operations, or the results.

use leptos::prelude::*;

use super::state::PageState;
use crate::lab::closeups::{Closeups, LoadPictures, Statements, has_closeup, has_load_picture};
use crate::lab::results::Results;
use crate::lab::stage::{HaltNotice, SimulationProgress, Stage};
use crate::panels::caption::{Caption, CaptionSteps};
use crate::panels::download::DownloadAfterEdit;
use crate::panels::fault_bar::FaultBar;
use crate::panels::files::MissingFilePrompt;
use crate::panels::history::HistoryView;
use crate::panels::spacetime::SpaceTime;
use crate::panels::what_happened::LatestAction;
use shardlab_ui::lab::{Console, ConsoleOpen};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::deferred::Deferred;
use shardlab_ui::widgets::menu::Menu;

#[component]
pub(super) fn StageArea(page: PageState, has_machines: Memo<bool>, embed: bool) -> impl IntoView {
    let PageState { player, notice, variance, .. } = page;
    let mode = player.stage_mode;
    let console_open = RwSignal::new(player.read(|session| {
        console_of(player, session).is_some_and(|console| (console.starts_open)(session))
    }));
    provide_context(ConsoleOpen(console_open));
    let has_captions = player.watch_text(Session::has_captions);
    let nodes = move || view! { <div class="stages"><Deferred><Stage player /></Deferred></div> };
    let on_edit_from_here = move |()| {
        page.inform("Statements scheduled after this time were removed. Undo restores them.");
    };
    view! {
        <section class="stage-side" id="stage" tabindex="-1" aria-label="Stage"
            class:has-console=console_open>
            <h2 class="visually-hidden">"Stage"</h2>
            <Show when=move || !embed><StageToolbar page has_machines console_open /></Show>
            <Show when=move || embed><MainViews player /><ConsoleButton player console_open /></Show>
            <div class="stage-view">
                <Show when=move || mode.get() != StageMode::Nodes fallback=nodes>
                    <Show when=move || mode.get() == StageMode::Statements>
                        <Statements player />
                    </Show>
                    <Show when=move || mode.get() == StageMode::Closeup>
                        <Closeups player />
                    </Show>
                    <Show when=move || mode.get() == StageMode::Load>
                        <LoadPictures player />
                    </Show>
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
                <HaltNotice player />
                <DownloadAfterEdit player />
                <MissingFilePrompt player notice />
            </div>
            <div class="narration" hidden=move || !has_captions.get()>
                <Caption player />
                <CaptionSteps player on_edit_from_here=on_edit_from_here />
            </div>
            <Show when=move || embed><LatestAction player /></Show>
        </section>
    }
}

fn console_of(player: Player, session: &Session) -> Option<Console> {
    player.labs.used_by(session).find_map(|lab_ui| lab_ui.console)
}

/// The row above the stage. Its left part acts on the cluster, and its right part changes the view.
/// The right part is a menu, which the style sheet unfolds if the row has room for its items.
#[component]
fn StageToolbar(
    page: PageState,
    has_machines: Memo<bool>,
    console_open: RwSignal<bool>,
) -> impl IntoView {
    let PageState { player, builder_open, .. } = page;
    view! {
        <div class="stage-toolbar">
            <MainViews player />
            <FaultBar player />
            <WhatIfButton page class="small only-wide" />
            <div class="stage-views">
                <Menu label="More" icon="more" show_label=true keeps_items=true>
                    <StageSwitch player has_machines />
                    <ConsoleButton player console_open />
                    <Button label="More settings" class="small only-wide" data_role="toggle-builder"
                        pressed=builder_open
                        on_press=move |()| builder_open.update(|open| *open = !*open) />
                </Menu>
            </div>
        </div>
    }
}

/// The two main views of a database are always one press apart, even if the others are folded away.
#[component]
fn MainViews(player: Player) -> impl IntoView {
    let exists = player.watch_text(move |session| player.labs.statements_view(session).is_some());
    let button = move |role: &'static str, label: &'static str, mode: StageMode| {
        view! {
            <button type="button" data-role=role aria-pressed=move || (player.stage_mode.get() == mode).to_string()
                on:click=move |_| player.stage_mode.set(mode)>{label}</button>
        }
    };
    view! {
        <Show when=move || exists.get()>
            <div class="switch main-views" role="group" aria-label="Main view">
                {button("show-cluster", "Cluster", StageMode::Nodes)}
                {button("show-statements", "Statements", StageMode::Statements)}
            </div>
        </Show>
    }
}

/// The button that opens and closes the console, if the lab has one.
#[component]
fn ConsoleButton(player: Player, console_open: RwSignal<bool>) -> impl IntoView {
    let console_label =
        player.watch_text(move |session| console_of(player, session).map(|console| console.label));
    // The console is part of the drawing, so it counts as closed in the other stage modes.
    let shows_console =
        Memo::new(move |_| console_open.get() && player.stage_mode.get() == StageMode::Nodes);
    let toggle_console = move |()| {
        console_open.set(!shows_console.get_untracked());
        player.stage_mode.set(StageMode::Nodes);
    };
    let console_button = move |label: &'static str| {
        view! {
            <Button label class="small" data_role="toggle-console" pressed=shows_console
                on_press=toggle_console />
        }
    };
    move || console_label.get().map(console_button)
}

#[component]
pub(super) fn WhatIfButton(page: PageState, class: &'static str) -> impl IntoView {
    view! {
        <Button label="What if …" class shortcut="B" data_role="what-if-open"
            on_press=move |()| page.open_what_if() />
    }
}

/// The buttons that select the stage mode. Modes with nothing to show are hidden.
#[component]
pub fn StageSwitch(player: Player, has_machines: Memo<bool>) -> impl IntoView {
    let nodes_label = player.watch_text(move |session| {
        player.labs.used_by(session).find_map(|lab_ui| lab_ui.stage_label).unwrap_or("Cluster")
    });
    let has_messages = player
        .watch_text(move |session| player.labs.used_by(session).any(|lab_ui| lab_ui.has_messages));
    // A close-up spells out every value and message, which nobody could read under generated traffic.
    let has_closeup = player.watch_text(move |session| {
        has_closeup(player.labs, session)
            && !session.is_endless()
            && !session.scenario().declares_traffic()
    });
    let has_statements =
        player.watch_text(move |session| player.labs.statements_view(session).is_some());
    let has_load = player.watch_text(move |session| has_load_picture(player.labs, session));
    let button = move |role: &'static str, mode: StageMode| {
        let label = move || match mode {
            StageMode::Nodes => nodes_label.get(),
            StageMode::Statements => "Statements",
            StageMode::Closeup => "Close-up",
            StageMode::Load => "Load",
            StageMode::Messages => "Messages",
            StageMode::History => "History",
            StageMode::Results => "Results",
        };
        let hidden = move || match mode {
            // An old link may still ask for the close-up.
            StageMode::Closeup => !has_closeup.get() && player.stage_mode.get() != mode,
            StageMode::Statements => !has_statements.get(),
            StageMode::Load => !has_load.get(),
            StageMode::Messages => !has_machines.get() && !has_messages.get(),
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
            {button("stage-statements", StageMode::Statements)}
            {button("show-closeup", StageMode::Closeup)}
            {button("show-load", StageMode::Load)}
            {button("show-messages", StageMode::Messages)}
            {button("show-history", StageMode::History)}
            {button("show-results", StageMode::Results)}
        </div>
    }
}
