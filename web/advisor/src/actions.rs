//! The two things that a user can take away from an answer: a running cluster, and all files.

use leptos::prelude::*;
use shardlab_ui::export::download_bytes;
use shardlab_ui::player::StageMode;
use shardlab_ui::url::UrlState;
use shardlab_ui::widgets::button::Button;

use crate::state::State;
use crate::{archive, exports};

pub(crate) fn card(state: State) -> AnyView {
    // The scenario of a stale answer would run a design that ignores the latest choices.
    let link = Memo::new(move |_| {
        let scenario = state.scenario.get()?.ok().filter(|_| !state.is_stale())?;
        let url = UrlState {
            encoded_scenario: scenario.link,
            stage_mode: Some(StageMode::Statements),
            ..UrlState::default()
        };
        Some(url.to_fragment())
    });
    let playground_note = move || match state.scenario.get() {
        Some(Err(reason)) => format!("The playground cannot run this design: {reason}."),
        _ => "See where each statement goes under this design, with generated rows.".to_owned(),
    };
    let download = move |()| {
        if let Err(error) = untrack(|| download_all(state)) {
            state.failure.set(Some(format!("The archive could not be written: {error}").into()));
        }
    };
    view! {
        <div class="advisor-card advisor-actions">
            // A link without an address cannot be followed, and looks like a disabled button.
            <a class="button main" data-role="advisor-playground" href=move || link.get()
                role="link" aria-disabled=move || link.read().is_none().to_string()>
                "Open in playground"
            </a>
            <p>{playground_note}</p>
            <Button label="Download all files" data_role="advisor-download" on_press=download
                disabled=Signal::derive(move || !state.is_export_ready()) />
            <p>"One ZIP archive with the definitions, the runbook and this report."</p>
        </div>
    }
    .into_any()
}

fn download_all(state: State) -> Result<(), rawzip::Error> {
    let name = format!("shardlab-{}", state.options.read().target.keyword());
    let now_seconds = (js_sys::Date::now() / 1000.0) as i64;
    let bytes = archive::zip(&name, &exports::files(state), now_seconds)?;
    download_bytes(&format!("{name}.zip"), "application/zip", &bytes);
    Ok(())
}
