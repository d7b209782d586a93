//! Describes a B-tree for the picture.
//!
//! All leaves are equally wide, and every other page spans the pages to which it points. For
//! example, if the root has two children with 30 and 10 leaves, the first child takes three quarters
//! of the width. Unlike a drawing with arrows, this has room for the whole tree.

use shardlab_lab_storage::view::inspect::{BtreeView, PageState, PageView};
use shardlab_layout::unit;

use super::labels::fraction;
use super::levels::{Block, Level};
use super::picture::Structure;

/// A level with more pages shows an evenly spaced sample of them.
const MAX_BLOCKS: usize = 120;

pub(crate) fn structure(tree: &BtreeView) -> Structure {
    let dirty = tree.levels.iter().flatten().filter(|page| page.state == PageState::Dirty).count();
    let (cached, dirty) = (unit::quantity(tree.cache.part, "pages"), dirty as u64);
    Structure {
        buffer_name: "Buffer pool",
        buffer_contents: format!("{cached}, {} dirty", unit::with_commas(dirty)),
        buffer_fill: fraction(tree.cache.part, tree.cache.total),
        write_back: "checkpoint dirty pages",
        write_back_detail: ", which are amber until they are on disk",
        is_writing_back: tree.checkpoint.is_some(),
        levels: (0..tree.levels.len()).map(|depth| level(tree, depth)).collect(),
    }
}

fn level(tree: &BtreeView, depth: usize) -> Level {
    let (pages, subtree) = (&tree.levels[depth], &tree.levels[depth..]);
    let name = match depth {
        0 => "Root",
        _ if subtree.len() == 1 => "Leaves",
        _ => "Inner",
    };
    let stride = pages.len().div_ceil(MAX_BLOCKS).max(1);
    let blocks = pages.iter().enumerate().step_by(stride).map(|(index, page)| Block {
        left: left_edge(subtree, index),
        right: left_edge(subtree, index + stride),
        is_changing: page.state == PageState::Dirty,
        labels: labels(page),
    });
    let detail = unit::quantity(pages.len() as u64, "pages");
    Level { name: name.to_owned(), detail, summary: None, runs: vec![blocks.collect()] }
}

/// The fraction of all leaves that precede page `index` of `levels[0]`.
fn left_edge(levels: &[Vec<PageView>], index: usize) -> f64 {
    match levels {
        [] => 1.0,
        [leaves] => fraction(index as u64, leaves.len() as u64),
        [pages, below @ ..] => {
            pages.get(index).map_or(1.0, |page| left_edge(below, page.children.start))
        }
    }
}

fn labels(page: &PageView) -> Vec<String> {
    if page.children.is_empty() {
        let percent = page.fill_permille / 10;
        return vec![format!("{percent} % full"), format!("{percent} %")];
    }
    let children = unit::quantity(page.children.len() as u64, "pages");
    vec![format!("points to {children}"), children]
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_storage::view::inspect::KeyRange;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn page_spans_its_leaves() {
        let page = |children| PageView {
            key_range: KeyRange { first: 0, last: 0 },
            fill_permille: 0,
            state: PageState::Cold,
            children,
        };
        let levels = [vec![page(0..30), page(30..40)], vec![page(0..0); 40]];
        assert_eq!([0, 1, 2].map(|index| left_edge(&levels, index)), [0.0, 0.75, 1.0]);
    }
}
