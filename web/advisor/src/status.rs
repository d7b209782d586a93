//! The bar that stays in view to show a job's progress or error, with buttons to cancel the job or
//! to undo the change that made it fail.

use leptos::prelude::*;
use shardlab_ui::widgets::button::Button;

use crate::state::State;

pub(crate) fn bar(state: State) -> AnyView {
    let is_unfinished = move || state.progress.read().is_some();
    let has_failed = move || state.failure.read().is_some();
    let fraction = move || state.progress.get().unwrap_or_default().fraction;
    let verb = move || if state.worker.is_running() { "Cancel" } else { "Run again" }.to_owned();
    let toggle = move |()| {
        if untrack(|| state.worker.is_running()) { state.worker.stop() } else { state.run() }
    };
    // The answer on show has the last options that worked. Without one, the defaults apply.
    let undo = move |()| {
        let previous = untrack(|| state.with_answer(|answer| answer.options.clone()));
        state.change_options(|options| *options = previous);
    };
    let undo_label = move || {
        if state.has_answer() { "Undo the change" } else { "Reset options and pins" }.to_owned()
    };
    view! {
        <div class="advisor-status" class:visually-hidden=move || !is_unfinished() && !has_failed()>
            <p role="status" data-role="advisor-status">{move || status(state)}</p>
            <p role="alert" class="advisor-error">{move || error(state)}</p>
            <Show when=is_unfinished>
                <progress aria-label="Progress" max="1" value=fraction></progress>
                <Button label=Signal::derive(verb) class="small" data_role="advisor-cancel"
                    on_press=toggle />
            </Show>
            <Show when=move || has_failed() && state.parsed.read().is_some()>
                <Button label=Signal::derive(undo_label) class="small" data_role="advisor-undo"
                    on_press=undo />
            </Show>
        </div>
    }
    .into_any()
}

fn status(state: State) -> String {
    // `progress` outlives a job that was stopped, and is `None` after one that ended by itself.
    match state.progress.get() {
        Some(progress) if state.worker.is_running() => progress.label,
        _ if state.is_stale() => "The answer shown is for the previous choices.".into(),
        Some(_) if state.has_answer() => "Stopped before the export was complete.".into(),
        Some(_) => "Stopped.".into(),
        None if state.has_answer() => "The answer is complete.".into(),
        None => String::new(),
    }
}

fn error(state: State) -> Option<String> {
    let Some(failure) = state.failure.get() else {
        return state.worker.error().map(|error| format!("The advisor failed: {error}"));
    };
    Some(match failure.file {
        Some(name) => format!("Remove or replace {name} to get an answer."),
        None => failure.message,
    })
}
