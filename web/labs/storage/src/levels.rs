//! Draws the part of an engine that is on disk, as one colored row for each level.
//!
//! Both engines keep their data in levels of sorted blocks: files in an LSM tree, and pages in a
//! B-tree. Keys ascend from left to right, so the blocks that lie above one another are those that
//! a read of one key may have to visit. Positions are fractions of a row, which lets the style
//! sheet give the rows whatever height the stage has left.

use leptos::prelude::*;
use shardlab_layout::figure::text_width;

/// More runs than this are too low for text.
const MAX_LABELLED_RUNS: usize = 4;
/// The pixels that a label leaves free in its block.
const LABEL_PADDING: f64 = 8.0;
/// A block of fewer pixels would vanish under the gap that separates it from its neighbors.
const MIN_SPACED_WIDTH: f64 = 10.0;

/// One level of an LSM tree or a B-tree.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Level {
    pub(crate) name: String,
    /// The level's size, or the work that is filling it.
    pub(crate) detail: String,
    /// Replaces the labels of all blocks if one of them has no room for its own.
    pub(crate) summary: Option<String>,
    /// Sequences of blocks that do not overlap, from top to bottom.
    pub(crate) runs: Vec<Vec<Block>>,
}

/// A file or a page.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Block {
    /// The left edge, as a fraction of the row's width.
    pub(crate) left: f64,
    pub(crate) right: f64,
    /// Whether a compaction or a checkpoint is going to rewrite the block.
    pub(crate) is_changing: bool,
    /// Wordings of the label, longest first.
    pub(crate) labels: Vec<String>,
}

/// `width` is the room for the blocks in pixels, which decides on their labels.
pub(crate) fn row(level: Level, width: f64) -> AnyView {
    let Level { name, detail, summary, mut runs } = level;
    let is_crowded = runs.iter().flatten().any(|block| longest_fitting(block, width).is_none());
    let summary = summary.filter(|_| is_crowded).map(|text| view! { <small>{text}</small> });
    if summary.is_some() {
        runs.iter_mut().flatten().for_each(|block| block.labels.clear());
    }
    let run_count = runs.len();
    // All blocks of a level use the same wording: the longest that suits every labelled one.
    let wording =
        runs.iter().flatten().filter_map(|block| longest_fitting(block, width)).max().unwrap_or(0);
    let blocks = runs.into_iter().enumerate().flat_map(|(run, blocks)| {
        blocks.into_iter().map(move |block| block_view(block, run, run_count, width, wording))
    });
    let blocks = blocks.collect_view();
    view! {
        <li data-runs=run_count>
            <div><b>{name}</b><small>{detail}</small></div>
            <div class="level-blocks"><svg aria-hidden="true">{blocks}</svg>{summary}</div>
        </li>
    }
    .into_any()
}

/// The index of the first label that fits into the block.
fn longest_fitting(block: &Block, row_width: f64) -> Option<usize> {
    let pixels = (block.right - block.left) * row_width;
    block.labels.iter().position(|label| text_width(label) + LABEL_PADDING < pixels)
}

fn block_view(
    block: Block,
    run: usize,
    run_count: usize,
    row_width: f64,
    wording: usize,
) -> impl IntoView {
    let percent = |fraction: f64| format!("{:.2}%", fraction * 100.0);
    let Block { left, right, is_changing, labels } = block;
    let height = 1.0 / run_count as f64;
    let (top, pixels) = (run as f64 * height, (right - left) * row_width);
    let is_thin = pixels < MIN_SPACED_WIDTH || run_count > MAX_LABELLED_RUNS;
    let fits = |label: &String| !is_thin && text_width(label) + LABEL_PADDING < pixels;
    let label = labels.into_iter().skip(wording).find(fits).map(|label| {
        view! { <text x=percent(left.midpoint(right)) y=percent(top + height / 2.0)>{label}</text> }
    });
    view! {
        <rect class:changing=is_changing class:thin=is_thin x=percent(left) y=percent(top)
            width=percent(right - left) height=percent(height) rx={if is_thin { 0 } else { 6 }}
        ></rect>
        {label}
    }
}
