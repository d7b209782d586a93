//! Keeps the edits that have not been run in the browser's local storage.
//!
//! A run's program is in the page's URL, but a draft is not, and a reload would lose it. A draft is
//! stored under a hash of the block that it began from. It therefore returns whenever that block is
//! opened again, and never appears in place of another program.

use leptos::prelude::window;
use shardlab_base::hash::StableHasher;
use shardlab_lab_program::view::view_model::Block;

fn key(block: &Block) -> String {
    format!("shardlab.draft.{:016x}", StableHasher::of(&(&block.title, &block.source)))
}

pub(super) fn load(block: &Block) -> Option<String> {
    window().local_storage().ok()??.get_item(&key(block)).ok()?
}

/// Removes the draft if `text` is the block's own. Returns false if the draft could not be kept.
pub(super) fn store(block: &Block, text: &str) -> bool {
    let is_edited = text != block.source;
    let Ok(Some(storage)) = window().local_storage() else { return !is_edited };
    if is_edited {
        storage.set_item(&key(block), text).is_ok()
    } else {
        storage.remove_item(&key(block)).is_ok()
    }
}
