//! The scenario editor: a text area over a highlighted copy, with inline diagnostics.
//!
//! The editor is language-agnostic; the caller supplies highlighting, diagnostics and completions.
//! The *draft* is the text as typed. After a pause it goes to `on_edit`, and the caller passes it
//! back as the *committed* text.

pub mod completion;
pub mod highlight;

use leptos::html;
use leptos::prelude::*;
use std::time::Duration;
use wasm_bindgen::JsCast;
use web_sys::{Event, InputEvent, KeyboardEvent};

pub use completion::CompletionItem;
pub use highlight::{EditorDiagnostic, HighlightSpan};

use completion::CompletionList;
use highlight::HighlightedText;

const DEBOUNCE: Duration = Duration::from_millis(140);
/// Keeps the completion list open after a blur, so that a click on an item still registers.
const BLUR_CLOSE_DELAY: Duration = Duration::from_millis(180);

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
    /// Computes completions at a byte offset.
    #[prop(into)]
    compute_completions: Callback<(String, usize), Vec<CompletionItem>>,
    /// Maximum bytes per insertion, checked before the browser lays the text out.
    max_bytes: usize,
    /// One-based line to mark as current.
    #[prop(into)]
    current_line: Signal<Option<usize>>,
    /// Called with the draft once typing has paused for `DEBOUNCE`.
    #[prop(into)]
    on_edit: Callback<String>,
    /// Called with `true` for undo and `false` for redo.
    #[prop(into)]
    on_undo: Callback<bool>,
) -> impl IntoView {
    let draft = RwSignal::new(text.get_untracked());
    let textarea_ref = NodeRef::<html::Textarea>::new();
    // The completion items and the index of the selected one.
    let completions = RwSignal::new((Vec::<CompletionItem>::new(), 0_usize));
    // Counts changes, so that only the latest debounce timer submits its text.
    let generation = StoredValue::new(0_u64);
    Effect::new(move || {
        let external = text.get();
        if external != draft.get_untracked() {
            generation.update_value(|count| *count += 1);
            draft.set(external);
            completions.set((Vec::new(), 0));
        }
    });
    let set_draft_and_schedule_commit = move |value: String| {
        generation.update_value(|count| *count += 1);
        let scheduled = generation.get_value();
        draft.set(value.clone());
        set_timeout(
            move || {
                if generation.try_get_value() == Some(scheduled) {
                    on_edit.run(value);
                }
            },
            DEBOUNCE,
        );
    };
    let caret_utf16_offset = move || {
        textarea_ref
            .get_untracked()
            .and_then(|textarea| textarea.selection_start().ok().flatten())
            .unwrap_or(0) as usize
    };
    let size_error = RwSignal::new(None::<String>);
    let before_input = move |event: InputEvent| {
        let bytes = event.data().map_or(0, |content| content.len());
        let too_large = bytes > max_bytes;
        if too_large {
            event.prevent_default();
        } else if size_error.with_untracked(Option::is_none) {
            return;
        }
        size_error.set(too_large.then(|| {
            let (size_kb, limit_kb) = (bytes.div_ceil(1024), max_bytes / 1024);
            format!("Cannot insert {size_kb} kB: a scenario is limited to {limit_kb} kB.")
        }));
    };
    let on_input = move |event: Event| {
        let value = event_target_value(&event);
        let offset = utf16_to_byte_offset(&value, caret_utf16_offset());
        let in_word = value[..offset].chars().next_back().is_some_and(char::is_alphanumeric);
        completions.set((
            if in_word { compute_completions.run((value.clone(), offset)) } else { Vec::new() },
            0,
        ));
        set_draft_and_schedule_commit(value);
    };
    let apply_completion = move |completion: CompletionItem| {
        let before = draft.get_untracked();
        let (start, end) = (completion.start.min(before.len()), completion.end.min(before.len()));
        if !before.is_char_boundary(start) || !before.is_char_boundary(end) || start > end {
            return;
        }
        let value = format!("{}{}{}", &before[..start], completion.text, &before[end..]);
        let position = u32::try_from(value[..start + completion.text.len()].encode_utf16().count())
            .unwrap_or(0);
        completions.set((Vec::new(), 0));
        if let Some(textarea) = textarea_ref.get_untracked() {
            textarea.set_value(&value);
            let _ = textarea.set_selection_range(position, position);
            let _ = textarea.focus();
        }
        set_draft_and_schedule_commit(value);
    };
    let on_keydown = move |event: KeyboardEvent| {
        // Keep the page's keyboard shortcuts from seeing the key.
        event.stop_propagation();
        let (items, selected) = completions.get_untracked();
        let ctrl_or_meta = event.ctrl_key() || event.meta_key();
        match event.key().as_str() {
            "z" | "Z" if ctrl_or_meta => {
                event.prevent_default();
                on_undo.run(!event.shift_key());
            }
            "y" if ctrl_or_meta => {
                event.prevent_default();
                on_undo.run(/* is_undo */ false);
            }
            " " if ctrl_or_meta => {
                event.prevent_default();
                let value = draft.get_untracked();
                let position = utf16_to_byte_offset(&value, caret_utf16_offset());
                completions.set((compute_completions.run((value, position)), 0));
            }
            "ArrowDown" if !items.is_empty() => {
                event.prevent_default();
                completions.update(|(_, index)| *index = (selected + 1) % items.len());
            }
            "ArrowUp" if !items.is_empty() => {
                event.prevent_default();
                completions
                    .update(|(_, index)| *index = (selected + items.len() - 1) % items.len());
            }
            "Enter" | "Tab" if !items.is_empty() => {
                event.prevent_default();
                apply_completion(items[selected].clone());
            }
            "Escape" if !items.is_empty() => completions.set((Vec::new(), 0)),
            "Escape" => {
                if let Some(textarea) =
                    event.target().and_then(|target| target.dyn_into::<web_sys::HtmlElement>().ok())
                {
                    let _ = textarea.blur();
                }
            }
            "ArrowLeft" | "ArrowRight" | "Home" | "End" => completions.set((Vec::new(), 0)),
            _ => {}
        }
    };
    let popup_anchor = Memo::new(move |_| {
        completions.with(|(items, _)| {
            items
                .first()
                .and_then(|completion| draft.read().get(..completion.end).map(str::to_owned))
        })
    });
    let select_range = move |(start, end): (usize, usize)| {
        let Some(textarea) = textarea_ref.get_untracked() else { return };
        let value = draft.get_untracked();
        let to_utf16_offset = |byte: usize| {
            let byte = (0..=byte.min(value.len()))
                .rev()
                .find(|offset| value.is_char_boundary(*offset))
                .unwrap_or(0);
            u32::try_from(value[..byte].encode_utf16().count()).unwrap_or(0)
        };
        let _ = textarea.focus();
        let _ = textarea.set_selection_range(to_utf16_offset(start), to_utf16_offset(end));
    };
    view! {
        <div class="editor" data-role="editor">
            <div class="editor-scroll" tabindex="-1">
                <div class="editor-content">
                    <HighlightedText draft=draft compute_highlights=compute_highlights diagnostics=diagnostics current_line=current_line />
                    <textarea
                        class="editor-field"
                        node_ref=textarea_ref
                        aria-label="Scenario text"
                        aria-describedby="editor-problems"
                        spellcheck="false"
                        autocomplete="off"
                        autocapitalize="off"
                        prop:value=move || draft.get()
                        on:beforeinput=before_input
                        on:input=on_input
                        on:keydown=on_keydown
                        on:blur=move |_| {
                            set_timeout(move || { completions.try_set((Vec::new(), 0)); }, BLUR_CLOSE_DELAY);
                        }
                    ></textarea>
                    <CompletionList completions=completions anchor=popup_anchor on_accept=Callback::new(apply_completion) />
                </div>
            </div>
            <ul class="editor-problems" id="editor-problems" data-role="problems">
                {move || size_error.get().map(|content| view! { <li class="editor-problem"><span role="alert">{content}</span></li> })}
                {move || {
                    diagnostics
                        .get()
                        .into_iter()
                        .map(|diagnostic| {
                            let (start, end) = (diagnostic.start, diagnostic.end);
                            let fix = diagnostic.fix.clone();
                            let apply_fix = move |replacement: String| {
                                apply_completion(CompletionItem { text: replacement, detail: String::new(), start, end });
                            };
                            view! {
                                <li class="editor-problem" data-line=diagnostic.line>
                                    <button type="button" class="editor-jump" on:click=move |_| select_range((start, end))>
                                        {format!("Line {}", diagnostic.line)}
                                    </button>
                                    <span>{diagnostic.message}</span>
                                    {fix
                                        .map(|replacement| {
                                            let label = replacement.clone();
                                            view! {
                                                <button
                                                    type="button"
                                                    class="button small"
                                                    data-role="did-you-mean"
                                                    on:click=move |_| apply_fix(replacement.clone())
                                                >
                                                    {format!("Replace with “{label}”")}
                                                </button>
                                            }
                                        })}
                                </li>
                            }
                        })
                        .collect_view()
                }}
            </ul>
        </div>
    }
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

    #[test]
    fn converts_offsets() {
        assert_eq!(utf16_to_byte_offset("aé𝄞b", 4), 7);
        assert_eq!(utf16_to_byte_offset("ab", 99), 2);
    }
}
