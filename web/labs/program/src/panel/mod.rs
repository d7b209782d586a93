//! The lab page's Program panel: an editor for each block of the scenario, above the console.

mod draft;
mod state;

use leptos::prelude::*;
use shardlab_lab_program::Position;
use shardlab_lab_program::view::view_model::ProgramError;
use shardlab_ui::export::{download_text, file_stem};
use shardlab_ui::lab::{CodeLocation, RequestedCodeLocation};
use shardlab_ui::player::Player;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::code_editor;

use crate::{CodeEditor, Console};
use state::{OpenBlock, PanelState};

pub(crate) fn program_panel(player: Player) -> AnyView {
    let state = PanelState::new(player);
    if let Some(RequestedCodeLocation(requested)) = use_context() {
        Effect::new(move || {
            let Some(CodeLocation { block, line, column }) = requested.get() else { return };
            // The page reacts to the same request, and a hidden editor could not take the focus.
            request_animation_frame(move || {
                if !state.blocks.is_disposed() {
                    requested.set(None);
                    state.show(block, Some(Position { line, column }));
                }
            });
        });
    }
    let block_count = Memo::new(move |_| state.blocks.read().len());
    view! {
        <div class="program-panel" data-role="program-panel">
            <div class="program-toolbar">
                <div class="switch" role="group" aria-label="Programs">
                    <For each=move || 0..block_count.get() key=|block| *block
                        children=move |block| block_button(state, block) />
                </div>
                <Button label="Download" icon="export" icon_only=true class="plain"
                    data_role="download-program" on_press=move |()| download(state) />
                <Button label="Run" icon="play" class="main" shortcut="Ctrl+Enter"
                    data_role="run-program" on_press=move |()| state.run() />
            </div>
            <For each=move || 0..block_count.get() key=|block| *block
                children=move |block| block_editor(state, block) />
            <StatusLine state />
            <h2 class="program-console-title">"Console"</h2>
            <Console player />
        </div>
    }
    .into_any()
}

/// Reads a block, or gives the default if an edit has just removed it. Reactive.
fn read_block<T: Default>(state: PanelState, block: usize, read: fn(&OpenBlock) -> T) -> T {
    state.blocks.read().get(block).map_or_default(read)
}

fn block_button(state: PanelState, block: usize) -> AnyView {
    view! {
        <button type="button" aria-pressed=move || (state.shown() == block).to_string()
            on:click=move |_| state.show(block, None)>
            {move || read_block(state, block, |open| open.block.title.clone())}
            <span role="img" aria-label="edited"
                hidden=move || !read_block(state, block, OpenBlock::is_edited)>" •"</span>
        </button>
    }
    .into_any()
}

/// Each block has an editor of its own, so that undoing in one cannot bring back the text of another.
fn block_editor(state: PanelState, block: usize) -> AnyView {
    let is_shown = Memo::new(move |_| state.shown() == block);
    let text = Memo::new(move |_| read_block(state, block, |open| open.text.clone()));
    let errors = Memo::new(move |_| state.code_errors(block));
    let go_to = RwSignal::new(None);
    Effect::new(move || {
        if let Some(position) = state.cursor.get().filter(|_| is_shown.get()) {
            state.cursor.set(None);
            go_to.set(Some(code_editor::Position { line: position.line, column: position.column }));
        }
    });
    let title = untrack(|| read_block(state, block, |open| open.block.title.clone()));
    view! {
        <div class="program-editor" hidden=move || !is_shown.get()>
            <CodeEditor text language=crate::JAVASCRIPT label=format!("Program: {title}") errors go_to
                on_change=move |text| state.edit(block, text) on_run=move |()| state.run() />
        </div>
    }
    .into_any()
}

/// Reports the first error, and whether the editor is ahead of the run.
#[component]
fn StatusLine(state: PanelState) -> impl IntoView {
    let has_edits = Memo::new(move |_| state.blocks.read().iter().any(OpenBlock::is_edited));
    let is_shown_edited = move || read_block(state, state.shown(), OpenBlock::is_edited);
    let edits = move || match (has_edits.get(), state.is_draft_saved.get()) {
        (false, _) => "The run uses this code.",
        (true, true) => "Your edits have not been run yet.",
        (true, false) => "Your edits have not been run yet, and this browser cannot save them.",
    };
    let first_error = Memo::new(move |_| state.error());
    let error = move || {
        let ProgramError { block, position, text } = first_error.get()?;
        Some(view! {
            <button type="button" class="program-error" data-role="program-error"
                title="Show the code" on:click=move |_| state.show(block, position)>
                <bdi>{text}</bdi>
            </button>
        })
    };
    view! {
        <div role="status">{error}</div>
        <div class="program-status" class:edited=has_edits>
            <p role="status" data-role="program-status">{edits}</p>
            <Show when=is_shown_edited>
                <Button label="Discard" class="plain small" data_role="discard-edits"
                    on_press=move |()| state.discard_edits(untrack(|| state.shown())) />
            </Show>
        </div>
    }
}

/// Saves the text in the shown editor, including edits that have not been run.
fn download(state: PanelState) {
    let blocks = state.blocks.read_untracked();
    if let Some(OpenBlock { block, text }) = blocks.get(untrack(|| state.shown())) {
        download_text(&format!("{}.js", file_stem(&block.title)), "text/javascript", text);
    }
}
