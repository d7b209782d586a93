//! A B-tree as nested lists, whose edges the style sheet draws.
//!
//! The path of the latest operation is derived from the fence keys. For example, a read of key 7
//! passes the root, which covers all keys, and then the one child whose range, such as `5–9`,
//! contains 7.

use leptos::prelude::*;
use shardlab_lab_storage::view::closeup::{EngineCloseup, TreePage};
use shardlab_lab_storage::view::inspect::PageState;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::entry_chip;

/// Draws the tree below `root`, or a notice if a crash has left no page.
pub(super) fn tree(
    player: Player,
    root: Option<&TreePage>,
    closeup: &EngineCloseup,
    is_up: bool,
) -> AnyView {
    // Without a checkpoint, recovery starts from an empty root that was never on disk.
    let root = root.filter(|root| is_up || !root.entries.is_empty() || !root.children.is_empty());
    let Some(root) = root else {
        return view! { <div class="disk-tree"><p class="disk-void" data-pictogram="bolt">"No pages are left."</p></div> }
            .into_any();
    };
    let drawing = TreeDrawing { player, closeup, root_id: root.id, is_up };
    view! { <div class="disk-tree"><ul aria-label="B-tree">{drawing.subtree(root)}</ul></div> }
        .into_any()
}

/// The inputs that all pages of one picture share.
struct TreeDrawing<'a> {
    player: Player,
    closeup: &'a EngineCloseup,
    root_id: u32,
    is_up: bool,
}

impl TreeDrawing<'_> {
    fn operation_key(&self) -> Option<u64> {
        self.closeup.operation.as_ref().map(|operation| operation.key)
    }

    fn is_on_path(&self, page: &TreePage) -> bool {
        self.operation_key().is_some_and(|key| (page.low..=page.high).contains(&key))
    }

    /// Whether the latest operation wrote to this leaf a key that the log shows it already had.
    fn has_overwritten_row(&self, page: &TreePage) -> bool {
        let write = self.closeup.operation.as_ref().filter(|operation| operation.is_write);
        write.is_some_and(|write| {
            let is_on_page = page.entries.iter().any(|entry| entry.key == write.key);
            let newest_first = self.closeup.log.iter().rev().filter(|entry| entry.key == write.key);
            let writes_since_delete = newest_first.take_while(|entry| !entry.is_tombstone).count();
            is_on_page && writes_since_delete > 1
        })
    }

    fn subtree(&self, page: &TreePage) -> AnyView {
        let children = (!page.children.is_empty()).then(|| {
            view! { <ul>{page.children.iter().map(|child| self.subtree(child)).collect_view()}</ul> }
        });
        view! { <li class:disk-path=self.is_on_path(page)>{self.page(page)}{children}</li> }
            .into_any()
    }

    /// A leaf shows its entries, and an inner page the key range of each child. A node that is down
    /// has no buffer pool, so all its pages are labelled as on disk.
    fn page(&self, page: &TreePage) -> AnyView {
        let state = match page.state {
            PageState::Dirty if self.is_up => "dirty",
            PageState::Cached if self.is_up => "clean",
            _ => "on disk",
        };
        let name = format!("page {}", page.id);
        let is_root = page.id == self.root_id;
        let is_leaf = page.children.is_empty();
        // A tree of one page is shown before a lesson has introduced roots and leaves.
        let role = if is_root && !is_leaf {
            "root"
        } else if is_leaf && !is_root {
            "leaf"
        } else {
            "page"
        };
        let medium = if state == "dirty" { "memory" } else { "disk" };
        let parts = [
            Some(name.as_str()),
            Some(state),
            is_root.then_some("root"),
            is_leaf.then_some("leaves"),
            page.is_new.then_some("split"),
            self.is_on_path(page).then_some("path"),
        ];
        let mark = parts.into_iter().flatten().any(|part| highlights_part(self.player, part));
        let entries = page
            .entries
            .iter()
            .map(|entry| entry_chip(self.player, *entry, self.operation_key() == Some(entry.key)));
        let links = page.children.iter().map(|child| {
            view! { <span class="disk-link" class:disk-touched=self.is_on_path(child)>{key_range(child)}</span> }
        });
        let tag = if page.is_new {
            Some("new")
        } else {
            self.has_overwritten_row(page).then_some("row overwritten")
        };
        view! {
            <div class="disk-page" class:disk-leaf=is_leaf data-state=state data-evidence=mark>
                <span class="closeup-label">{role}</span>
                <div>{entries.collect_view()}{links.collect_view()}</div>
                <small data-pictogram=medium>{state}</small>
                {tag.map(|tag| view! { <small class="disk-new">{tag}</small> })}
            </div>
        }
        .into_any()
    }
}

/// The page's inclusive range, such as `5–9`, or `10+` if it has no upper bound.
fn key_range(page: &TreePage) -> String {
    match page.high {
        u64::MAX => format!("{}+", page.low),
        high if high == page.low => high.to_string(),
        high => format!("{}–{high}", page.low),
    }
}
