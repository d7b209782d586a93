//! The picture beside a step's prose, which reuses the lab's stage and playback controls.
//! `learn-step.css` hides the editors on it.
//!
//! The picture is *held* while a question is unanswered, so that it cannot give the answer away,
//! and *live* afterwards.

use leptos::prelude::*;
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
use shardlab_course::Section;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::live_region::LiveRegion;
use web_sys::KeyboardEvent;

use super::run::Run;
use super::{Questions, is_interview};
use crate::model::library::Step;

/// The lab's shortcuts that apply while the picture has the focus.
const PLAYBACK_KEYS: [&str; 9] = [" ", ",", ".", "m", "[", "]", "Home", "End", "Escape"];

pub(super) fn picture(step: Step, run: Run, questions: Questions) -> AnyView {
    let on_keydown = move |event: KeyboardEvent| {
        if PLAYBACK_KEYS.contains(&event.key().as_str()) && !untrack(|| questions.are_pending()) {
            shortcuts::handle_key(run.player, &event);
        }
    };
    let held_picture = move || untrack(|| held(step, run.player));
    view! {
        <section class="lab learn-picture stage-side" id="stage" tabindex="-1"
            aria-label="Simulation" on:keydown=on_keydown>
            <h2 class="visually-hidden">"Simulation"</h2>
            <Show when=move || !questions.are_pending() fallback=held_picture>
                {untrack(|| live(run))}
            </Show>
        </section>
    }
    .into_any()
}

/// Scrolls to the picture and focuses it. The results view is replaced by the nodes, so that the
/// run is shown at its current time.
pub(super) fn bring_into_view(player: Player) {
    if player.stage_mode.get_untracked() == StageMode::Results {
        player.stage_mode.set(StageMode::Nodes);
    }
    let Some(stage) = document().get_element_by_id("stage") else { return };
    let height =
        window().inner_height().ok().and_then(|height| height.as_f64()).unwrap_or_default();
    // Do not scroll if the picture already starts in the top third of the window.
    if !(0.0..height / 3.0).contains(&stage.get_bounding_client_rect().top()) {
        stage.scroll_into_view();
    }
    focus("stage");
}

/// The picture while a question is unanswered. It shows only the starting state, because the
/// timeline and the other stage modes show the future. Even that state is hidden for an interview
/// question, or if it would reveal the answer.
fn held(step: Step, player: Player) -> AnyView {
    let is_shown = Memo::new(move |_| {
        player.revision.track();
        // While the player is still placing keys, `reveals_answer` cannot tell yet.
        !is_interview(step)
            && player.progress.get().is_none()
            && !player.read(|session| reveals_answer(session, step.section()))
    });
    let note = if is_interview(step) {
        "The run appears with the answer."
    } else {
        "The run starts when you have made your prediction."
    };
    view! {
        <Show when=move || is_shown.get()>
            <div class="stage-view" inert=true><div class="stages"><Stage player /></div></div>
        </Show>
        <p class="learn-held" data-role="held">{note}</p>
    }
    .into_any()
}

/// Whether a predicted metric has a value before the run, as the imbalance of a ring does. The
/// predicted metrics are the words of the correct choices' expectations, such as `moved` in
/// `moved(a) < 30%`.
fn reveals_answer(session: &Session, section: &Section) -> bool {
    let choices = section.predictions().flat_map(|prediction| &prediction.choices);
    let expectations = choices.filter_map(|choice| choice.expect.as_ref());
    let words = Vec::from_iter(expectations.flat_map(|text| text.split([' ', '('])));
    // The picture shows each node's `share`, which the list of metrics omits.
    words.contains(&"share")
        || session
            .metrics()
            .iter()
            .any(|metric| metric.value != 0 && words.contains(&metric.keyword))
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
        {stage(player)}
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

fn stage(player: Player) -> AnyView {
    let mode = player.stage_mode;
    let variance = SeedVariance::new(player);
    let has_machines = player.watch_text(|session| {
        session.scenario().key_holding_clusters().any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    view! {
        <div class="stage-view">
            <Show when=move || mode.get() == StageMode::Nodes>
                <div class="stages"><Stage player /></div>
            </Show>
            <Show when=move || mode.get() == StageMode::Messages><SpaceTime player /></Show>
            <Show when=move || mode.get() == StageMode::History><HistoryView player /></Show>
            <Show when=move || mode.get() == StageMode::Results><Results player variance /></Show>
            <HaltNotice player />
            <div class="stage-tools">
                <StageSwitch player has_machines />
            </div>
        </div>
    }
    .into_any()
}
