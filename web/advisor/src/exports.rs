//! The section of the page that lists the exported files, each with a preview and a download.

use leptos::prelude::*;
use shardlab_advisor_model::ExportFile;
use shardlab_layout::unit;
use shardlab_ui::export::download_text;

use crate::report::fold;
use crate::state::State;

const MAX_PREVIEW_CHARS: f64 = 50_000.0;
/// The runbook explains all other files, so it is listed first.
const RUNBOOK: &str = "runbook.md";
const SCENARIO_FILE: &str = "design.lab";

/// The files of the export, and the playground's scenario if there is one.
pub(crate) fn files(state: State) -> Vec<ExportFile> {
    let mut files = state.with_answer(|answer| answer.export.files.clone());
    if let Some(Ok(scenario)) = state.scenario.get() {
        files.push(ExportFile { name: SCENARIO_FILE.into(), text: scenario.text });
    }
    files.sort_by_key(|file| file.name != RUNBOOK);
    files
}

pub(crate) fn section(state: State) -> AnyView {
    let files = Memo::new(move |_| files(state));
    let names = move || Vec::from_iter(files.read().iter().map(|file| file.name.clone()));
    let note = Signal::derive(move || {
        let target = state.with_answer(|answer| answer.options.target.name());
        format!("{} for {target}", unit::quantity(files.read().len() as u64, "files"))
    });
    let content = view! {
        <p>"Start with the runbook. "
            {move || state.with_answer(|answer| answer.export.validation.clone())}</p>
        <ul class="advisor-exports">
            <For each=names key=String::clone children=move |name| row(state, files, name) />
        </ul>
        <p>"To fail a CI job when too many queries scatter under this design:"</p>
        <pre>"shardlab advise FILE... --design design.json --max-scatter 5%"</pre>
    };
    fold("export", "Migrate with the exported files", note, content.into_any())
}

fn row(state: State, files: Memo<Vec<ExportFile>>, name: String) -> AnyView {
    // The page already shows the report, and its markup would make a poor preview.
    let is_report = name.ends_with(".html");
    let [preview_label, download_label, region_label] =
        ["Preview", "Download", "Contents of"].map(|prefix| format!("{prefix} {name}"));
    let name = StoredValue::new(name);
    // A row outlives the answer from which it was made, so it looks its file up by name.
    let text = Memo::new(move |_| {
        let files = files.read();
        let file = files.iter().find(|file| file.name == name.get_value());
        file.map_or_default(|file| file.text.clone())
    });
    let is_open = RwSignal::new(false);
    let download =
        move || download_text(&name.get_value(), "application/octet-stream", &text.get());
    view! {
        <li>
            <code>{name.get_value()}</code>
            <span class="muted">{move || unit::bytes(text.read().len() as f64)}</span>
            <button type="button" class="button small plain" data-role="advisor-preview"
                hidden=is_report
                aria-label=preview_label aria-expanded=move || is_open.get().to_string()
                on:click=move |_| is_open.update(|open| *open = !*open)>"Preview"</button>
            <button type="button" class="button small plain" aria-label=download_label
                disabled=move || state.is_stale()
                on:click=move |_| download()>"Download"</button>
            <pre tabindex="0" role="region" aria-label=region_label hidden=move || !is_open.get()>
                {move || is_open.get().then(|| unit::truncate(text.get(), MAX_PREVIEW_CHARS))}
            </pre>
        </li>
    }
    .into_any()
}
