//! The small interactive blocks within a step's prose: predictions, the button that reveals an
//! interview answer, and switches that add a design mistake to the scenario. The first two report
//! to the step through `on_answer`, which uncovers the text that follows.

use leptos::prelude::*;
use shardlab_app::panels::verdicts::Verdicts;
use shardlab_course::{Choice, Prediction, Switch};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use web_sys::Event;

use super::run::Run;
use crate::prose::{Prose, inline};

/// A multiple-choice question about the run. Only the first click counts. The correct choice is the
/// one that has an `expect`.
pub(super) fn prediction(
    prediction: &'static Prediction,
    prose: &mut Prose,
    on_answer: Callback<()>,
) -> AnyView {
    let chosen = RwSignal::new(None::<&'static Choice>);
    let button = |choice: &'static Choice| {
        let choose = move |_| {
            if chosen.get_untracked().is_none() {
                chosen.set(Some(choice));
                on_answer.run(());
            }
        };
        // Once a choice is made, the correct one is marked, and so is the chosen one if it is
        // wrong.
        let result = move || {
            let chosen = chosen.get()?;
            let is_correct = choice.expect.is_some();
            if is_correct { Some("correct") } else { (chosen == choice).then_some("wrong") }
        };
        view! {
            <button type="button" class="learn-choice" data-result=result
                aria-disabled=move || chosen.get().map(|_| "true") on:click=choose>
                {inline(&choice.text)}
            </button>
        }
    };
    let feedback = move || {
        let choice = chosen.get()?;
        let verdict = if choice.expect.is_some() { "Correct. " } else { "Not quite. " };
        Some(view! { <strong>{verdict}</strong>{choice.why.as_deref().map(inline)} })
    };
    view! {
        <div class="learn-box" role="group" aria-label="Prediction">
            <p><strong>"Predict: "</strong>{prose.inline(&prediction.question)}</p>
            {prediction.choices.iter().map(button).collect_view()}
            <p role="status" data-role="prediction-feedback">{feedback}</p>
        </div>
    }
    .into_any()
}

/// The button that shows the answer to an interview question.
pub(super) fn reveal(on_answer: Callback<()>) -> AnyView {
    let is_revealed = RwSignal::new(false);
    let reveal = move |()| {
        is_revealed.set(true);
        on_answer.run(());
        focus("learn-heading");
    };
    view! {
        <div class="learn-box" hidden=is_revealed>
            <p>"Answer aloud first, as you would in an interview."</p>
            <p>
                <Button label="Show the answer" class="main" data_role="show-answer"
                    on_press=reveal />
            </p>
        </div>
    }
    .into_any()
}

/// A toggle that reloads the scenario with or without a mistake, above the run's verdicts.
pub(super) fn switch(switch: &'static Switch, run: Run) -> AnyView {
    let player = run.player;
    player.verdicts_revealed.set(true);
    let toggle = move |event: Event| {
        run.load(&switch.scenario(event_target_checked(&event)));
        player.play();
    };
    view! {
        <div class="learn-box">
            <label class="learn-switch">
                <input type="checkbox" role="switch" data-role="mistake" on:change=toggle />
                <span>{inline(&switch.label)}</span>
            </label>
            <small class="muted">"Over the whole run:"</small>
            <div aria-live="polite"><Verdicts player /></div>
        </div>
    }
    .into_any()
}
