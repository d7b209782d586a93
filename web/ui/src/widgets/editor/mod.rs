//! The scenario editor: a text area over a highlighted copy, with inline diagnostics.
//!
//! The editor is language-agnostic; the caller supplies highlighting, diagnostics and completions.
//! The *draft* is the text as typed. After a pause it goes to `on_edit`, and the caller passes it
//! back as the *committed* text.

pub mod completion;
pub mod highlight;

use leptos::html;
use leptos::prelude::*;
use std::ops::Range;
use std::time::Duration;
use wasm_bindgen::JsCast;
use web_sys::{Event, InputEvent, KeyboardEvent};

pub use completion::{CompletionItem, CompletionRequest};
pub use highlight::{EditorDiagnostic, HighlightSpan};

use completion::{CompletionList, Completions};
use highlight::HighlightedText;

const DEBOUNCE: Duration = Duration::from_millis(140);
/// Keeps the completion list open after a blur, so that a click on an item still registers.
const BLUR_CLOSE_DELAY: Duration = Duration::from_millis(180);

/// A move through the history of edits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryStep {
    Undo,
    Redo,
}

/// The editor's state, with a method for each thing that the user can do to it.
#[derive(Clone, Copy)]
struct EditorState {
    draft: RwSignal<String>,
    textarea: NodeRef<html::Textarea>,
    completions: RwSignal<Completions>,
    /// Counts changes of the draft, so that only the latest debounce timer submits its text.
    generation: StoredValue<u64>,
    /// The reason why the last insertion was refused.
    size_error: RwSignal<Option<String>>,
    compute_completions: Callback<CompletionRequest, Vec<CompletionItem>>,
    on_edit: Callback<String>,
    on_history_step: Callback<HistoryStep>,
}

#[component]
pub fn Editor(
    /// The committed text; a change replaces the draft.
    #[prop(into)]
    text: Signal<String>,
    /// Computes highlight spans.
    #[prop(into)]
    compute_highlights: Callback<String, Vec<HighlightSpan>>,
    /// Diagnostics for the committed text.
    #[prop(into)]
    diagnostics: Signal<Vec<EditorDiagnostic>>,
    /// Computes the completions at the caret.
    #[prop(into)]
    compute_completions: Callback<CompletionRequest, Vec<CompletionItem>>,
    /// Maximum bytes per insertion, checked before the browser lays the text out.
    max_bytes: usize,
    /// One-based line to mark as current.
    #[prop(into)]
    current_line: Signal<Option<usize>>,
    /// Called with the draft once typing has paused for `DEBOUNCE`, and before an undo or redo.
    #[prop(into)]
    on_edit: Callback<String>,
    /// Replaces the browser's own undo and redo, which know only of typed changes.
    #[prop(into)]
    on_history_step: Callback<HistoryStep>,
) -> impl IntoView {
    let editor = EditorState {
        draft: RwSignal::new(text.get_untracked()),
        textarea: NodeRef::new(),
        completions: RwSignal::new(Completions::default()),
        generation: StoredValue::new(0),
        size_error: RwSignal::new(None),
        compute_completions,
        on_edit,
        on_history_step,
    };
    let EditorState { draft, textarea: textarea_ref, completions, .. } = editor;
    Effect::new(move || editor.adopt_committed_text(text.get()));
    let popup_anchor = Memo::new(move |_| {
        let end = completions.with(|popup| popup.items.first().map(|item| item.end))?;
        draft.with(|draft| draft.get(..end).map(str::to_owned))
    });
    let accept = Callback::new(move |item: CompletionItem| editor.accept_completion(&item));
    let close_completions_later = move || {
        // The editor may be gone by then, hence `try_set`.
        let close = move || {
            completions.try_set(Completions::default());
        };
        set_timeout(close, BLUR_CLOSE_DELAY);
    };
    view! {
        <div class="editor" data-role="editor">
            <div class="editor-scroll" tabindex="-1">
                <div class="editor-content">
                    <HighlightedText draft compute_highlights diagnostics current_line />
                    <textarea
                        class="editor-field"
                        node_ref=textarea_ref
                        aria-label="Scenario text"
                        aria-describedby="editor-problems"
                        spellcheck="false"
                        autocomplete="off"
                        autocapitalize="off"
                        prop:value=move || draft.get()
                        on:beforeinput=move |event: InputEvent| editor.limit_size(&event, max_bytes)
                        on:input=move |event: Event| editor.handle_input(&event)
                        on:keydown=move |event: KeyboardEvent| editor.handle_key(&event)
                        on:blur=move |_| close_completions_later()
                    ></textarea>
                    <CompletionList completions anchor=popup_anchor on_accept=accept />
                </div>
            </div>
            <ProblemList editor diagnostics />
        </div>
    }
}

impl EditorState {
    /// Replaces the draft if the text was changed from outside, for example by an undo.
    fn adopt_committed_text(self, text: String) {
        if text != self.draft.get_untracked() {
            self.generation.update_value(|count| *count += 1);
            self.draft.set(text);
            self.close_completions();
        }
    }

    fn set_draft_and_schedule_commit(self, text: String) {
        self.generation.update_value(|count| *count += 1);
        let scheduled = self.generation.get_value();
        self.draft.set(text.clone());
        let commit = move || {
            if self.generation.try_get_value() == Some(scheduled) {
                self.on_edit.run(text);
            }
        };
        set_timeout(commit, DEBOUNCE);
    }

    /// Commits the draft first. An undo just after typing would otherwise revert the previous edit
    /// too, and no redo could restore the typed text.
    fn step_history(self, step: HistoryStep) {
        self.generation.update_value(|count| *count += 1);
        self.on_edit.run(self.draft.get_untracked());
        self.on_history_step.run(step);
    }

    /// Cancels an insertion of more than `max_bytes`, and tells the user why.
    fn limit_size(self, event: &InputEvent, max_bytes: usize) {
        let bytes = event.data().map_or(0, |content| content.len());
        if bytes > max_bytes {
            event.prevent_default();
            let (size_kb, limit_kb) = (bytes.div_ceil(1024), max_bytes / 1024);
            let message =
                format!("Cannot insert {size_kb} kB: a scenario is limited to {limit_kb} kB.");
            self.size_error.set(Some(message));
        } else if self.size_error.with_untracked(Option::is_some) {
            self.size_error.set(None);
        }
    }

    fn handle_input(self, event: &Event) {
        let text = event_target_value(event);
        let caret = self.caret_offset(&text);
        let is_in_word = text[..caret].ends_with(char::is_alphanumeric);
        if is_in_word {
            self.open_completions(text.clone(), caret);
        } else {
            self.close_completions();
        }
        self.set_draft_and_schedule_commit(text);
    }

    fn handle_key(self, event: &KeyboardEvent) {
        // Keep the page's keyboard shortcuts from seeing the key.
        event.stop_propagation();
        let Completions { items, selected } = self.completions.get_untracked();
        let ctrl_or_meta = event.ctrl_key() || event.meta_key();
        match event.key().as_str() {
            "z" | "Z" if ctrl_or_meta => {
                event.prevent_default();
                let step = if event.shift_key() { HistoryStep::Redo } else { HistoryStep::Undo };
                self.step_history(step);
            }
            "y" if ctrl_or_meta => {
                event.prevent_default();
                self.step_history(HistoryStep::Redo);
            }
            " " if ctrl_or_meta => {
                event.prevent_default();
                let text = self.draft.get_untracked();
                let caret = self.caret_offset(&text);
                self.open_completions(text, caret);
            }
            "ArrowDown" if !items.is_empty() => {
                event.prevent_default();
                let next = (selected + 1) % items.len();
                self.completions.update(|popup| popup.selected = next);
            }
            "ArrowUp" if !items.is_empty() => {
                event.prevent_default();
                let previous = (selected + items.len() - 1) % items.len();
                self.completions.update(|popup| popup.selected = previous);
            }
            "Enter" | "Tab" if !items.is_empty() => {
                event.prevent_default();
                self.accept_completion(&items[selected]);
            }
            "Escape" if !items.is_empty() => self.close_completions(),
            "Escape" => {
                if let Some(textarea) =
                    event.target().and_then(|target| target.dyn_into::<web_sys::HtmlElement>().ok())
                {
                    let _ = textarea.blur();
                }
            }
            "ArrowLeft" | "ArrowRight" | "Home" | "End" => self.close_completions(),
            _ => {}
        }
    }

    /// The position of the caret as a byte offset into `text`, the text area's contents.
    fn caret_offset(self, text: &str) -> usize {
        let textarea = self.textarea.get_untracked();
        let units = textarea.and_then(|textarea| textarea.selection_start().ok().flatten());
        utf16_to_byte_offset(text, units.unwrap_or(0) as usize)
    }

    fn open_completions(self, text: String, caret: usize) {
        let items = self.compute_completions.run(CompletionRequest { text, caret });
        self.completions.set(Completions { items, selected: 0 });
    }

    fn close_completions(self) {
        self.completions.set(Completions::default());
    }

    fn accept_completion(self, item: &CompletionItem) {
        self.replace_bytes(item.start..item.end, &item.text);
    }

    /// Replaces part of the draft and puts the caret after the new text. The range may come from
    /// an older version of the draft, so one that no longer fits is ignored.
    fn replace_bytes(self, bytes: Range<usize>, replacement: &str) {
        let old = self.draft.get_untracked();
        let Range { start, end } = bytes;
        if old.get(start..end).is_none() {
            return;
        }
        let text = format!("{}{replacement}{}", &old[..start], &old[end..]);
        let caret = byte_to_utf16_offset(&text, start + replacement.len());
        self.close_completions();
        if let Some(textarea) = self.textarea.get_untracked() {
            textarea.set_value(&text);
            let _ = textarea.set_selection_range(caret, caret);
            let _ = textarea.focus();
        }
        self.set_draft_and_schedule_commit(text);
    }

    fn select_bytes(self, bytes: Range<usize>) {
        let Some(textarea) = self.textarea.get_untracked() else { return };
        let text = self.draft.get_untracked();
        let start = byte_to_utf16_offset(&text, bytes.start);
        let end = byte_to_utf16_offset(&text, bytes.end);
        let _ = textarea.focus();
        let _ = textarea.set_selection_range(start, end);
    }
}

/// The errors and warnings below the text.
#[component]
fn ProblemList(editor: EditorState, diagnostics: Signal<Vec<EditorDiagnostic>>) -> impl IntoView {
    let size_error = move || {
        let message = editor.size_error.get()?;
        Some(view! { <li class="editor-problem"><span role="alert">{message}</span></li> })
    };
    let rows = move || {
        diagnostics.get().into_iter().map(|problem| problem_row(editor, problem)).collect_view()
    };
    view! {
        <ul class="editor-problems" id="editor-problems" data-role="problems">
            {size_error}
            {rows}
        </ul>
    }
}

/// One diagnostic, with buttons that select its text and apply its suggested fix.
fn problem_row(editor: EditorState, diagnostic: EditorDiagnostic) -> impl IntoView {
    let EditorDiagnostic { line, start, end, message, fix, .. } = diagnostic;
    let fix_button = fix.map(|replacement| {
        let label = format!("Replace with “{replacement}”");
        let apply = move |_| editor.replace_bytes(start..end, &replacement);
        view! {
            <button type="button" class="button small" data-role="did-you-mean" on:click=apply>
                {label}
            </button>
        }
    });
    let select = move |_| editor.select_bytes(start..end);
    view! {
        <li class="editor-problem" data-line=line>
            <button type="button" class="editor-jump" on:click=select>
                {format!("Line {line}")}
            </button>
            <span>{message}</span>
            {fix_button}
        </li>
    }
}

/// The browser counts positions in a text area in UTF-16 code units, whereas Rust counts bytes. An
/// offset inside a character or beyond the end is rounded down.
fn byte_to_utf16_offset(text: &str, byte: usize) -> u32 {
    let prefix = &text[..text.floor_char_boundary(byte)];
    u32::try_from(prefix.encode_utf16().count()).unwrap_or(0)
}

fn utf16_to_byte_offset(text: &str, units: usize) -> usize {
    let mut units_seen = 0;
    for (byte, ch) in text.char_indices() {
        if units_seen >= units {
            return byte;
        }
        units_seen += ch.len_utf16();
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn converts_offsets() {
        assert_eq!(utf16_to_byte_offset("aé𝄞b", 4), 7);
        assert_eq!(utf16_to_byte_offset("ab", 99), 2);
    }
}
