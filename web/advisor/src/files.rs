//! The panel in which the user adds, pastes and removes input files. It also shows how each file
//! was read, and the commands that produce the files.

use leptos::prelude::*;
use shardlab_advisor_model::{COMMANDS, InputCommand};
use shardlab_ui::export::copy_to_clipboard;
use shardlab_ui::widgets::button::Button;
use wasm_bindgen::JsValue;
use web_sys::{Event, File, FileList, HtmlInputElement};

use crate::examples;
use crate::report::fold;
use crate::state::State;

/// Adds the files of a drop or of the file picker.
pub(crate) fn add(state: State, list: Option<FileList>) {
    let Some(list) = list else { return };
    state.add_files((0..list.length()).filter_map(|index| list.get(index)).collect());
}

/// Makes a file in memory. `contents` is a string or a buffer.
pub(crate) fn create(name: &str, contents: &JsValue) -> Option<File> {
    File::new_with_blob_sequence(&js_sys::Array::of1(contents), name).ok()
}

/// The whole panel, which folds into one line once there is an answer.
pub(crate) fn panel(state: State) -> AnyView {
    let needs_input = Memo::new(move |_| !state.has_answer());
    view! {
        <details class="advisor-input advice-more" prop:open=move || needs_input.get()>
            <summary hidden=move || needs_input.get()>
                "Add or change files "<span class="muted">{move || describe(state)}</span>
            </summary>
            <div class="advisor-sources">{drop_zone(state)}{examples::links()}</div>
            <Show when=move || !names(state).is_empty()>{list(state)}</Show>
            {commands()}
        </details>
    }
    .into_any()
}

/// The names to list. A share link has no files, but records the names of those it was made from.
fn names(state: State) -> Vec<String> {
    match state.files.read().as_slice() {
        [] => state.sources.read().iter().map(|source| source.name.clone()).collect(),
        files => files.iter().map(File::name).collect(),
    }
}

fn describe(state: State) -> String {
    let path = state.path.get();
    let names = names(state).join(", ");
    match examples::find(&path) {
        Some(example) => format!("{} example: {names}", example.title),
        None if path.is_empty() => names,
        None => format!("Shared link: {names}"),
    }
}

fn drop_zone(state: State) -> AnyView {
    let on_change = move |event: Event| {
        let input = event_target::<HtmlInputElement>(&event);
        add(state, input.files());
        // Otherwise, choosing the same file again would raise no event.
        input.set_value("");
    };
    let pasted = RwSignal::new(String::new());
    let add_pasted = move |()| {
        let taken = untrack(|| names(state));
        // With one more candidate than there are files, at least one name is free.
        let mut candidates = (1..=taken.len() + 1).map(|number| format!("pasted-{number}"));
        let name = candidates.find(|name| !taken.contains(name)).unwrap_or_default();
        state.add_files(create(&name, &pasted.get_untracked().into()).into_iter().collect());
        pasted.set(String::new());
    };
    view! {
        <div class="advisor-drop">
            <h2>"Drop your files here"</h2>
            <p>"A PostgreSQL or MySQL schema is enough to start. Query logs, statistics, table \
                sizes and CSV rows improve the answer. "
                <strong>"Nothing leaves your browser."</strong></p>
            <textarea class="field pasted mono" rows="3" spellcheck="false" data-role="advisor-text"
                aria-label="Pasted text"
                placeholder="Or paste CREATE TABLE statements, queries or a log"
                bind:value=pasted></textarea>
            <div class="button-row">
                <label class="button main">
                    "Choose files"
                    <input class="visually-hidden" type="file" multiple data-role="advisor-file"
                        on:change=on_change />
                </label>
                <Button label="Add pasted text" data_role="advisor-paste" on_press=add_pasted
                    disabled=Signal::derive(move || pasted.read().trim().is_empty()) />
            </div>
        </div>
    }
    .into_any()
}

fn list(state: State) -> AnyView {
    view! {
        <ul class="advisor-files" aria-label="Files">
            {move || names(state).into_iter().map(|name| row(state, name)).collect_view()}
        </ul>
        <Button label="Remove all" class="small" data_role="advisor-clear"
            on_press=move |()| state.start_over() />
    }
    .into_any()
}

fn row(state: State, name: String) -> AnyView {
    let failure = state.failure.get().filter(|failure| failure.file.as_ref() == Some(&name));
    let source = state.sources.read().iter().find(|source| source.name == name).cloned();
    let description = match (failure, source) {
        (Some(failure), _) => view! { <p class="advisor-error">{failure.message}</p> }.into_any(),
        (None, Some(source)) => view! {
            <p><span class="state neutral">{source.format}</span>" "{source.summary}</p>
        }
        .into_any(),
        (None, None) => view! { <p class="muted">"Waiting"</p> }.into_any(),
    };
    let title = name.clone();
    let label = format!("Remove {name}");
    view! {
        <li>
            <code>{title}</code>
            {description}
            <button type="button" class="button small plain" aria-label=label
                hidden=state.files.read().is_empty()
                on:click=move |_| state.remove_file(&name)>"Remove"</button>
        </li>
    }
    .into_any()
}

fn commands() -> AnyView {
    let copied = RwSignal::new(None);
    let rows = COMMANDS.iter().map(move |&InputCommand { title, command }| {
        let verb = move || if copied.get() == Some(command) { "Copied" } else { "Copy" };
        let on_done = move |is_copied: bool| copied.set(is_copied.then_some(command));
        view! {
            <li>
                <p>{title}</p>
                <pre>{command}</pre>
                <button type="button" class="button small plain"
                    aria-label=move || format!("{}: {title}", verb())
                    on:click=move |_| copy_to_clipboard(command, on_done)>
                    {verb}</button>
            </li>
        }
    });
    let content = view! {
        <p>"Replace mydb with the name of your database. Formats are recognised by content. \
            Any file may be gzipped."</p>
        <ul class="advisor-commands">{rows.collect_view()}</ul>
    };
    let section = fold(
        "commands",
        "How to get the files",
        "Commands for PostgreSQL and MySQL".into(),
        content.into_any(),
    );
    view! { <div class="advice advice-folds">{section}</div> }.into_any()
}
