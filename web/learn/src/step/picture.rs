//! The picture of a step's run, which reuses the lab's views. `learn-step.css` hides their editors.
//!
//! Beats and tasks drive the run themselves, and show only the [`stage`]. A page that is read as a
//! whole, such as a comparison, shows the [`picture`] with the lab's playback controls.

use leptos::prelude::*;
use shardlab_app::lab::closeups::{Closeups, LoadPictures, Statements};
use shardlab_app::lab::inspector::Inspector;
use shardlab_app::lab::playback_controls::PlaybackControls;
use shardlab_app::lab::results::Results;
use shardlab_app::lab::seed_variance::SeedVariance;
use shardlab_app::lab::stage::{HaltNotice, Stage};
use shardlab_app::lab::timeline::Timeline;
use shardlab_app::pages::lab::screen_reader_announcement;
use shardlab_app::pages::lab::stage_area::StageSwitch;
use shardlab_app::pages::shortcuts;
use shardlab_app::panels::caption::Caption;
use shardlab_app::panels::history::HistoryView;
use shardlab_app::panels::spacetime::SpaceTime;
use shardlab_app::panels::what_happened::LatestAction;
use shardlab_course::View;
use shardlab_ui::lab::ConsoleOpen;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::live_region::LiveRegion;
use web_sys::KeyboardEvent;

use super::run::Run;

/// The lab's shortcuts that apply while the picture has the focus.
const PLAYBACK_KEYS: [&str; 9] = [" ", ",", ".", "m", "[", "]", "Home", "End", "Escape"];

/// The picture is withheld while `is_held`, since it would give away the answer to a question.
pub(super) fn picture(run: Run, is_held: RwSignal<bool>) -> AnyView {
    let on_keydown = move |event: KeyboardEvent| {
        if !is_held.get_untracked() {
            handle_playback_key(run.player, &event);
        }
    };
    let held_picture =
        || view! { <p class="learn-held" data-role="held">"The run appears with the answer."</p> };
    view! {
        <section class="lab learn-picture stage-side" id="stage" tabindex="-1"
            aria-label="Simulation" on:keydown=on_keydown>
            <h2 class="visually-hidden">"Simulation"</h2>
            <Show when=move || !is_held.get() fallback=held_picture>
                {untrack(|| live(run))}
            </Show>
        </section>
    }
    .into_any()
}

/// Applies the lab's shortcuts for playback, but none that would edit the scenario.
pub(crate) fn handle_playback_key(player: Player, event: &KeyboardEvent) {
    if PLAYBACK_KEYS.contains(&event.key().as_str()) {
        shortcuts::handle_key(player, event);
    }
}

/// Scrolls to the picture and focuses it. The results view is replaced by the nodes, so that the
/// run is shown at its current time.
pub(super) fn bring_into_view(player: Player) {
    if player.stage_mode.get_untracked() == StageMode::Results {
        player.stage_mode.set(StageMode::Nodes);
    }
    let Some(stage) = document().get_element_by_id("stage") else { return };
    // Do not scroll if the picture already starts in the top third of the window.
    if !(0.0..window_height() / 3.0).contains(&stage.get_bounding_client_rect().top()) {
        stage.scroll_into_view();
    }
    focus("stage");
}

pub(super) fn window_height() -> f64 {
    window().inner_height().ok().and_then(|height| height.as_f64()).unwrap_or_default()
}

/// The full picture: playback controls, timeline, stage, captions and inspector.
fn live(run: Run) -> AnyView {
    let player = run.player;
    let has_captions = player.watch_text(Session::has_captions);
    let first_error = player.watch_text(|session| {
        let error = session.diagnostics().into_iter().find(|diagnostic| !diagnostic.is_warning);
        error.map(|error| error.message)
    });
    view! {
        <div class="lab-footer collapsed">
            <PlaybackControls player />
            <Timeline player />
        </div>
        {move || first_error.get().map(|message| view! {
            <p class="learn-note fault">"The scenario has an error: "{message}</p>
        })}
        <Show when=move || run.is_modified()>
            <p class="learn-note" role="status">
                "You changed this run. The text and the checks refer to the original. "
                <Button label="Restore" class="small" data_role="restore"
                    on_press=move |()| { run.restore(); focus("stage"); } />
            </p>
        </Show>
        {switchable_stage(player)}
        <div class="narration" hidden=move || !has_captions.get()><Caption player /></div>
        <LatestAction player />
        <Show when=move || !player.selection.read().is_empty()>
            <div class="learn-inspector collapsible-body">
                <Button label="Close" class="small"
                    on_press=move |()| { player.clear_selection(); focus("stage"); } />
                <Inspector player />
            </div>
        </Show>
        <LiveRegion announcement=screen_reader_announcement(player) />
    }
    .into_any()
}

/// The picture without any controls, for beats and tasks.
pub(super) fn stage(run: Run) -> AnyView {
    let player = run.player;
    let console_open = RwSignal::new(run.view.get_untracked() == View::Console);
    Effect::new(move || console_open.set(run.view.get() == View::Console));
    provide_context(ConsoleOpen(console_open));
    let stage = NodeRef::new();
    super::fit::grow_to_fit(stage);
    view! {
        <div class="learn-stage stage-side" node_ref=stage class:has-console=console_open>
            <div class="stage-view">{untrack(|| drawing(player))}</div>
        </div>
    }
    .into_any()
}

/// The diagram that the player's stage mode selects.
pub(crate) fn drawing(player: Player) -> AnyView {
    let mode = player.stage_mode;
    let variance = SeedVariance::new(player);
    view! {
        <Show when=move || mode.get() == StageMode::Nodes>
            <div class="stages"><Stage player /></div>
        </Show>
        <Show when=move || mode.get() == StageMode::Statements><Statements player /></Show>
        <Show when=move || mode.get() == StageMode::Closeup><Closeups player /></Show>
        <Show when=move || mode.get() == StageMode::Load><LoadPictures player /></Show>
        <Show when=move || mode.get() == StageMode::Messages><SpaceTime player /></Show>
        <Show when=move || mode.get() == StageMode::History><HistoryView player /></Show>
        <Show when=move || mode.get() == StageMode::Results><Results player variance shows_all=true /></Show>
        <HaltNotice player />
    }
    .into_any()
}

fn switchable_stage(player: Player) -> AnyView {
    let has_machines = player.watch_text(|session| {
        session.scenario().key_holding_clusters().any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    view! {
        <div class="stage-view">
            {drawing(player)}
            <div class="stage-tools"><StageSwitch player has_machines /></div>
        </div>
    }
    .into_any()
}
