//! The panel of the latest run: its result in words, above its stage.

use leptos::prelude::*;
use shardlab_app::lab::stage::HaltNotice;
use shardlab_app::pages::lab::open_player;
use shardlab_app::panels::download::after_downloads;
use shardlab_ui::lab::use_labs;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::url::UrlState;
use shardlab_ui_program::{CodeError, CodeErrors};

use super::outcome::{self, Outcome};
use super::{Run, result, stage};
use crate::exercise::workbench::Workbench;

pub(in crate::exercise) fn view(bench: Workbench) -> AnyView {
    let latest = bench.runs.latest;
    // The key makes `For` discard the player of the previous run.
    view! {
        <Show when=move || latest.read().is_none()>
            <p class="learn-held">
                "Press Run to watch your nodes here. In the editor, "
                <kbd>"Ctrl"</kbd>" or "<kbd>"⌘"</kbd>" with "<kbd>"Enter"</kbd>" does the same."
            </p>
        </Show>
        <For each=move || latest.get() key=|run| run.number children=move |run| open(bench, run) />
    }
    .into_any()
}

/// Waits for the program lab and its JavaScript engine, without which the scenario would not parse.
fn open(bench: Workbench, run: Run) -> AnyView {
    let scenario = match run.scenario.clone() {
        Ok(scenario) => StoredValue::new(scenario),
        Err(reason) => return cannot_run(reason),
    };
    let labs = use_labs();
    after_downloads(
        move || labs.missing_download(&scenario.read_value()),
        |status| view! { <div class="learn-held">{status}</div> }.into_any(),
        move || simulation(bench, &run, &scenario.get_value()),
    )
}

fn cannot_run(reason: String) -> AnyView {
    view! { <p class="learn-note fault" role="alert" data-role="run-result">{reason}</p> }
        .into_any()
}

fn simulation(bench: Workbench, run: &Run, scenario: &str) -> AnyView {
    // In this mode, a player spends most of each frame on finishing its run.
    let view = UrlState { stage_mode: Some(StageMode::Results), ..UrlState::default() };
    let player = open_player(use_labs(), scenario, &view);
    player.verdicts_revealed.set(true);
    let outcome = outcome::watch(player, bench.exercise, run);
    let program = run.program.clone();
    let original = player.text.get_untracked();
    let is_modified = Memo::new(move |_| *player.text.read() != original);
    // Redrawing the views of an unfinished run would take longer than simulating it.
    let is_drawn = RwSignal::new(false);
    Effect::new(move || {
        let outcome = outcome.get();
        if outcome != Outcome::Simulating && !is_drawn.get_untracked() {
            player.stage_mode.set(StageMode::Nodes);
            is_drawn.set(true);
        }
        // The learner who has just added a fault is watching its effect, and must not be moved
        // away.
        if !is_modified.get_untracked() {
            untrack(|| present(bench, player, &outcome, &program));
        }
    });
    // Playback would slow down the grading on a machine with few cores.
    Effect::new(move || {
        if bench.grading.worker.is_running() {
            untrack(|| player.pause());
        }
    });
    view! {
        {result::view(bench, run, player, outcome)}
        <Show when=move || is_modified.get()>
            <p class="learn-note">"You have changed this run. Press Run to return to the test."</p>
        </Show>
        <Show when=move || is_drawn.get() fallback=move || view! { <HaltNotice player /> }>
            {untrack(|| (stage::view(bench, player), bench.runs.details.view(player, bench.panels)))}
        </Show>
    }
    .into_any()
}

/// Plays a run that shows no failure, or stops one that has failed at its failure.
fn present(bench: Workbench, player: Player, outcome: &Outcome, program: &str) {
    let announce_and_play = |message: &str| {
        bench.announce(message);
        if !player.reduced_motion.get() {
            player.play();
        }
    };
    match outcome {
        Outcome::Simulating => {}
        Outcome::TooLarge => bench.announce("The run was stopped."),
        Outcome::Passed => announce_and_play("The run passed."),
        Outcome::NotReproduced => announce_and_play(result::NOT_REPRODUCED),
        Outcome::Inconclusive => announce_and_play(result::INCONCLUSIVE),
        Outcome::Failed(failure) => {
            bench.announce(&format!("The run failed. {}", failure.explanation));
            let error = failure.position.map(|position| CodeError {
                line: position.line,
                column: position.column,
                message: failure.explanation.clone(),
            });
            bench
                .errors
                .set(CodeErrors { program: program.to_owned(), errors: Vec::from_iter(error) });
            outcome::show_failure(player, failure);
            bench.runs.details.mark_selection_as_automatic(player);
        }
    }
}
