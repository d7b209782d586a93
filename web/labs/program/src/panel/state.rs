//! The state of the Program panel: the text of each block's editor, and its way into the scenario.
//!
//! Typing changes only a *draft*, because half-written code would halt every node. Run writes all
//! drafts into the scenario as one edit. If a block changes in another way, such as by Undo or in
//! the Script panel, its editor follows, and its draft stays in storage until that block returns.

use leptos::prelude::*;
use shardlab_lab_program::Position;
use shardlab_lab_program::view::view_model::{self, Block, ProgramError};
use shardlab_ui::player::Player;

use super::draft;
use crate::{CodeError, CodeErrors};

/// A block of the scenario, and the text in its editor.
#[derive(Clone, PartialEq)]
pub(super) struct OpenBlock {
    pub(super) block: Block,
    pub(super) text: String,
}

impl OpenBlock {
    pub(super) fn is_edited(&self) -> bool {
        self.text != self.block.source
    }
}

#[derive(Clone, Copy)]
pub(super) struct PanelState {
    player: Player,
    pub(super) blocks: RwSignal<Vec<OpenBlock>>,
    /// The index of the block that the user has chosen, which an edit may since have removed.
    chosen: RwSignal<usize>,
    /// A place that the editor of the shown block has yet to move to.
    pub(super) cursor: RwSignal<Option<Position>>,
    /// Why the last Run could not put the drafts into the scenario.
    refusal: RwSignal<Option<ProgramError>>,
    run_error: Memo<Option<ProgramError>>,
    pub(super) is_draft_saved: RwSignal<bool>,
}

impl PanelState {
    pub(super) fn new(player: Player) -> Self {
        let state = Self {
            player,
            blocks: RwSignal::default(),
            chosen: RwSignal::new(0),
            cursor: RwSignal::new(None),
            refusal: RwSignal::new(None),
            run_error: player.watch_whole_run(view_model::first_error),
            is_draft_saved: RwSignal::new(true),
        };
        state.follow_scenario();
        Effect::watch(move || player.text.track(), move |(), _, _| state.follow_scenario(), false);
        state
    }

    fn follow_scenario(self) {
        let known = self.blocks.get_untracked();
        let open = |block: Block| {
            // A draft that could not be stored exists only here.
            let unchanged = known.iter().find(|open| open.block == block);
            let text = unchanged.map(|open| open.text.clone()).or_else(|| draft::load(&block));
            OpenBlock { text: text.unwrap_or_else(|| block.source.clone()), block }
        };
        let blocks = view_model::blocks(&self.player.text.read_untracked());
        self.blocks.set(blocks.into_iter().map(open).collect());
    }

    /// The index of the block whose editor is shown. Reactive.
    pub(super) fn shown(self) -> usize {
        self.chosen.get().min(self.blocks.read().len().saturating_sub(1))
    }

    pub(super) fn show(self, block: usize, position: Option<Position>) {
        self.chosen.set(block);
        self.cursor.set(position);
    }

    pub(super) fn edit(self, block: usize, text: String) {
        if let Some(open) = self.blocks.write().get_mut(block) {
            self.is_draft_saved.set(draft::store(&open.block, &text));
            open.text = text;
        }
        self.refusal.set(None);
    }

    pub(super) fn discard_edits(self, block: usize) {
        let source = self.blocks.read_untracked().get(block).map(|open| open.block.source.clone());
        self.edit(block, source.unwrap_or_default());
    }

    /// The first error of the last Run, in any block. Reactive.
    pub(super) fn error(self) -> Option<ProgramError> {
        self.refusal.get().or_else(|| self.run_error.get())
    }

    /// The error that the editor of a block marks, if it has a place there. Reactive.
    pub(super) fn code_errors(self, block: usize) -> CodeErrors {
        let blocks = self.blocks.read();
        let own_error = self.error().filter(|error| error.block == block);
        let (Some(open), Some(error)) = (blocks.get(block), own_error) else {
            return CodeErrors::default();
        };
        // A refusal is about the draft, whereas a run has used the block.
        let program = if self.refusal.read().is_some() { &open.text } else { &open.block.source };
        let located = error.position.map(|Position { line, column }| CodeError {
            line,
            column,
            message: error.text,
        });
        CodeErrors { program: program.clone(), errors: Vec::from_iter(located) }
    }

    /// Puts the drafts into the scenario, and plays it from the start.
    pub(super) fn run(self) {
        let (player, blocks) = (self.player, self.blocks.get_untracked());
        let sources = Vec::from_iter(blocks.iter().map(|open| open.text.as_str()));
        let edited = view_model::with_blocks(&player.text.read_untracked(), &sources);
        let scenario = match edited {
            Ok(scenario) => scenario,
            Err(refusal) => {
                self.show(refusal.block, refusal.position);
                return self.refusal.set(Some(refusal));
            }
        };
        // The drafts are used up, and must not return when the edit is undone.
        (0..blocks.len()).for_each(|block| self.discard_edits(block));
        // An edit keeps the playback position, and would simulate the new program up to it.
        player.seek(0);
        player.clear_selection();
        player.change_design(&scenario);
        self.follow_scenario();
        player.play();
    }
}
