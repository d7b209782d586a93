//! The editor for a JavaScript program or for SQL.
//!
//! CodeMirror is a separate download, which may be slow or may fail. The component therefore begins
//! as a plain text area, in which everything but highlighting and completion works, and replaces it
//! when CodeMirror has arrived. The caller owns the text, so nothing that was typed meanwhile is lost.

mod binding;
mod errors;
mod plain;

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsValue;

use super::button::Button;
use super::editor::HighlightSpan;
use binding::Editor;
use errors::Marks;
pub use errors::{CodeError, CodeErrors};

/// A place in the text. Both numbers begin at 1, and columns count UTF-16 code units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    pub line: u32,
    pub column: u32,
}

impl Position {
    /// The place that follows `text`.
    #[must_use]
    pub fn after(text: &str) -> Self {
        plain::position_at(text, u32::MAX)
    }
}

/// The language of the text, with the sources of its highlighting and completion.
#[derive(Clone, Copy)]
pub enum Language {
    /// `api` returns the entries that `createEditor` takes.
    JavaScript { api: fn() -> JsValue },
    /// `complete` takes the text before the cursor, and returns the words that may replace its last one.
    Sql { highlight: fn(&str) -> Vec<HighlightSpan>, complete: Callback<String, Vec<String>> },
}

#[derive(Clone, Copy, PartialEq)]
enum Status {
    Loading,
    Ready,
    Failed,
}

/// Fills its container, which must have a height.
#[component]
pub fn CodeEditor(
    /// The editor follows this. Its owner must update it in `on_change`.
    #[prop(into)]
    text: Signal<String>,
    /// The accessible name.
    #[prop(into)]
    label: String,
    language: Language,
    /// Shown while the text is empty.
    #[prop(optional)]
    example: &'static str,
    /// Whether the cursor begins at the first TODO of the text instead of at its top.
    #[prop(optional)]
    opens_at_todo: bool,
    #[prop(into, optional)] errors: Signal<CodeErrors>,
    /// Setting this moves the cursor and the focus there. The editor then resets it to `None`.
    #[prop(optional)]
    go_to: RwSignal<Option<Position>>,
    /// Called after each edit by the user.
    #[prop(into, default = Callback::new(|_| ()))]
    on_change: Callback<String>,
    /// Called on Ctrl+Enter or Command+Enter.
    #[prop(into, default = Callback::new(|()| ()))]
    on_run: Callback<()>,
) -> impl IntoView {
    let (host, field) = (NodeRef::<html::Div>::new(), NodeRef::<html::Textarea>::new());
    let options =
        StoredValue::new(Options { label, language, example, opens_at_todo, on_change, on_run });
    let status = RwSignal::new(Status::Loading);
    let editor = StoredValue::new_local(None::<Editor>);
    let mount = move |module: binding::EditorModule| {
        let (host, text) = (host.get_untracked()?, text.get_untracked());
        editor.set_value(Some(Editor::mount(&module, &host, &text, options.get_value())?));
        // A user who has begun to type continues at the same place.
        if let Some(cursor) =
            field.get_untracked().and_then(|field| plain::focused_position(&field))
        {
            go_to.set(Some(cursor));
        }
        Some(Status::Ready)
    };
    let load = move || {
        status.set(Status::Loading);
        // A task of Leptos would be cancelled along with the Retry button that started it.
        wasm_bindgen_futures::spawn_local(async move {
            let module = binding::load().await;
            // The user may have left the page during the download.
            if !status.is_disposed() {
                status.set(module.and_then(mount).unwrap_or(Status::Failed));
            }
        });
    };
    // CodeMirror's styles cannot be recorded, so a recording and its takeover show the plain field.
    crate::shell::when_uncovered(load);
    let inputs = Inputs { text, errors, go_to, status };
    keep_in_step(inputs, editor, field);

    let is_ready = move || status.get() == Status::Ready;
    view! {
        <div class="code-editor" data-role="code-editor" data-ready=is_ready>
            <div class="code-editor-host" node_ref=host></div>
            <Show when=move || !is_ready()>
                {plain::editor(field, inputs, options.get_value())}
                <LoadingStatus status on_retry=Callback::new(move |()| load()) />
            </Show>
        </div>
    }
    .into_any()
}

/// The settings that never change.
#[derive(Clone)]
struct Options {
    label: String,
    language: Language,
    example: &'static str,
    opens_at_todo: bool,
    on_change: Callback<String>,
    on_run: Callback<()>,
}

/// The signals that the editor follows.
#[derive(Clone, Copy)]
struct Inputs {
    text: Signal<String>,
    errors: Signal<CodeErrors>,
    go_to: RwSignal<Option<Position>>,
    status: RwSignal<Status>,
}

/// One effect applies all inputs, because errors and positions refer to the text that comes with them.
fn keep_in_step(
    inputs: Inputs,
    editor: StoredValue<Option<Editor>, LocalStorage>,
    field: NodeRef<html::Textarea>,
) {
    let marks = StoredValue::new(Marks::default());
    Effect::new(move || {
        inputs.status.track();
        let (text, errors, target) = (inputs.text.get(), inputs.errors.get(), inputs.go_to.get());
        if let Some(editor) = &*editor.read_value() {
            editor.set_text(&text);
            if let Some(errors) = marks.write_value().update(&text, errors) {
                editor.set_errors(errors);
            }
        }
        let Some(target) = target else { return };
        match (&*editor.read_value(), field.get()) {
            (Some(editor), _) => editor.go_to(target),
            (None, Some(field)) => plain::go_to(&field, target),
            (None, None) => return,
        }
        inputs.go_to.set(None);
    });
}

#[component]
fn LoadingStatus(status: RwSignal<Status>, on_retry: Callback<()>) -> impl IntoView {
    let has_failed = move || status.get() == Status::Failed;
    let sentence = move || {
        if has_failed() {
            "The editor could not be loaded, so there is no highlighting or completion."
        } else {
            "Loading the editor …"
        }
    };
    view! {
        <div class="code-editor-status">
            <p role="status">{sentence}</p>
            <Show when=has_failed>
                <Button label="Retry" class="small" data_role="retry-editor" on_press=on_retry />
            </Show>
        </div>
    }
}
