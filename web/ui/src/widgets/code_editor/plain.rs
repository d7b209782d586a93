//! The text area that stands in for CodeMirror while that is loading or unavailable.
//!
//! A text area addresses its text by offsets in UTF-16 code units, whereas the editor and the
//! errors use lines and columns, so this module also converts between the two.

use leptos::html;
use leptos::prelude::*;
use web_sys::{HtmlTextAreaElement, KeyboardEvent};

use super::{CodeError, Inputs, Options, Position};

pub(super) fn editor(field: NodeRef<html::Textarea>, inputs: Inputs, options: Options) -> AnyView {
    let Inputs { text, errors, .. } = inputs;
    let Options { label, example, on_change, on_run, .. } = options;
    let run_on_shortcut = move |event: KeyboardEvent| {
        if event.key() == "Enter" && (event.ctrl_key() || event.meta_key()) {
            event.prevent_default();
            on_run.run(());
        }
    };
    let error_view = |CodeError { line, message, .. }| {
        view! { <p class="code-editor-error">{format!("Line {line}: {message}")}</p> }
    };
    let current_errors = move || errors.read().within(&text.read()).to_vec();
    view! {
        <textarea class="code-editor-plain" node_ref=field aria-label=label placeholder=example
            spellcheck="false" autocapitalize="off" prop:value=move || text.get()
            on:input=move |event| on_change.run(event_target_value(&event))
            on:keydown=run_on_shortcut></textarea>
        {move || current_errors().into_iter().map(error_view).collect_view()}
    }
    .into_any()
}

/// The position of the cursor, if the field has the keyboard focus.
pub(super) fn focused_position(field: &HtmlTextAreaElement) -> Option<Position> {
    let offset = field.selection_start().ok()??;
    field.matches(":focus").ok()?.then(|| position_at(&field.value(), offset))
}

/// Moves the cursor and the keyboard focus.
pub(super) fn go_to(field: &HtmlTextAreaElement, position: Position) {
    let offset = offset_at(&field.value(), position);
    let _ = field.set_selection_range(offset, offset);
    let _ = field.focus();
}

pub(super) fn position_at(text: &str, offset: u32) -> Position {
    let mut position = Position { line: 1, column: 1 };
    for unit in text.encode_utf16().take(offset as usize) {
        position = if unit == u16::from(b'\n') {
            Position { line: position.line + 1, column: 1 }
        } else {
            Position { column: position.column + 1, ..position }
        };
    }
    position
}

/// A program can forge the position of its error, so one outside the text is moved into it.
fn offset_at(text: &str, position: Position) -> u32 {
    let length = |line: &str| line.encode_utf16().count() as u32;
    let mut lines = text.split_inclusive('\n');
    let earlier_lines = lines.by_ref().take(position.line.saturating_sub(1) as usize);
    let line_start: u32 = earlier_lines.map(length).sum();
    let line_length = lines.next().map_or(0, |line| length(line.trim_end_matches('\n')));
    line_start + position.column.saturating_sub(1).min(line_length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn offsets_count_utf16_units_and_stay_within_the_text() {
        let (text, position) = ("// 🙂\nlet x;\n", Position { line: 2, column: 5 });
        assert_eq!((offset_at(text, position), position_at(text, 10)), (10, position));
        assert_eq!(offset_at(text, Position { line: 1, column: 99 }), 5);
        assert_eq!(offset_at(text, Position { line: u32::MAX, column: 0 }), 13);
    }
}
