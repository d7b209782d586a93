//! The B-tree diagram: as many pages as fit, drawn as a tree above a strip of all leaves.
//!
//! A tree has far more pages than a screen can show, so each drawn page shows an evenly spaced
//! sample of its children and divides its width among them. For example, a root with 101 children
//! and room for three shows children 0, 50 and 100, with an ellipsis between them. The strip has a
//! thin bar for each leaf, and a line leads from each drawn leaf to its place there.

use std::fmt::Write as _;

use shardlab_lab_storage::inspect::{BtreeView, KeyRange, PageState, PageView, PartOfTotal};
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered};
use shardlab_layout::point::{Point, Rect};
use shardlab_layout::unit;

use super::labels::bytes;
use super::{Gauge, draw_gauges};

/// Pairs of CSS class and label.
pub const LEGEND: &[(&str, &str)] =
    &[("moved", "page on disk"), ("good", "cached page"), ("waiting", "dirty page")];

const TOP_MARGIN: f64 = 2.0;
const MIN_PAGE_WIDTH: f64 = 64.0;
const MAX_PAGE_WIDTH: f64 = 120.0;
/// A narrower page shows only the lower bound of its keys.
const MIN_WIDTH_FOR_KEY_RANGE: f64 = 84.0;
const PAGE_HEIGHT: f64 = 36.0;
/// A page and the gap beside it.
const SLOT_WIDTH: f64 = 78.0;
const LEVEL_HEIGHT: f64 = 72.0;
const STRIP_HEIGHT: f64 = 24.0;
/// The strip shows a sample of the leaves if there are more.
const MAX_STRIP_BARS: usize = 160;
/// The part of its slot in the strip that a bar fills.
const BAR_WIDTH_FRACTION: f64 = 0.75;
/// The default WAL size that triggers a checkpoint. The WAL gauge is full from this size on.
const WAL_GAUGE_BYTES: u64 = 1_000_000;

#[must_use]
pub fn diagram(tree: &BtreeView, wal_bytes: u64, width: f64) -> Figure {
    let description =
        format!("A B-tree with {} of pages", unit::quantity(tree.levels.len() as u64, "levels"));
    let mut figure = Figure { description, ..Figure::default() };
    let root_area = Rect { x: 0.0, y: TOP_MARGIN, width, height: 0.0 };
    draw_subtree(&mut figure, &tree.levels, /* index */ 0, root_area, width);
    figure.height = TOP_MARGIN + tree.levels.len() as f64 * LEVEL_HEIGHT;
    draw_leaf_strip(&mut figure, tree.levels.last().map_or(&[], Vec::as_slice), width);
    let cached_pages = tree.cache.part;
    let gauges = [
        Gauge {
            label: format!("WAL {}", bytes(wal_bytes)),
            value: Some(PartOfTotal { part: wal_bytes, total: WAL_GAUGE_BYTES }),
        },
        Gauge {
            label: format!("cache {}", unit::quantity(cached_pages, "pages")),
            value: Some(tree.cache),
        },
        Gauge { label: "checkpoint".to_owned(), value: tree.checkpoint },
    ];
    draw_gauges(&mut figure, width, gauges);
    figure
}

/// Draws page `index` of `levels[0]` at the top of `area`, and a sample of its descendants.
fn draw_subtree(
    figure: &mut Figure,
    levels: &[Vec<PageView>],
    index: usize,
    area: Rect,
    strip_width: f64,
) {
    let Some((level, below)) = levels.split_first() else { return };
    let Some(page) = level.get(index) else { return };
    let page_bottom = Point::new(area.center().x, area.y + PAGE_HEIGHT);
    // The top of the next level or, below a leaf, of the strip.
    let y = area.y + LEVEL_HEIGHT;
    draw_page(figure, page, area);
    if below.is_empty() {
        let x = (index as f64 + 0.5) / level.len() as f64 * strip_width;
        return figure.line("guide", page_bottom, Point::new(x, y));
    }
    // Every remaining level gets about the same fan-out: with room for 9 leaves two levels below,
    // it is the square root of 9.
    let leaf_slots = (area.width / SLOT_WIDTH).floor();
    let fan_out = leaf_slots.powf(1.0 / below.len() as f64).ceil() as usize;
    let children = spread(page.children.len(), fan_out.max(1));
    let width = area.width / children.len().max(1) as f64;
    for (slot, child) in children.iter().enumerate() {
        let x = area.x + slot as f64 * width;
        figure.line("wire", page_bottom, Point::new(x + width / 2.0, y));
        let follows_omitted_pages = slot > 0 && children[slot - 1] + 1 < *child;
        if follows_omitted_pages {
            figure.text("small", x, y + PAGE_HEIGHT / 2.0, "…");
        }
        let child_area = Rect { x, y, width, ..area };
        draw_subtree(figure, below, page.children.start + child, child_area, strip_width);
    }
}

/// At most `limit` evenly spaced indexes below `count`.
fn spread(count: usize, limit: usize) -> Vec<usize> {
    let shown = count.min(limit);
    (0..shown).map(|slot| slot * (count - 1) / (shown - 1).max(1)).collect()
}

/// Draws a page at the top of `area`, with its key range and its fill or number of children.
fn draw_page(figure: &mut Figure, page: &PageView, area: Rect) {
    let (x, y) = (area.center().x, area.y + PAGE_HEIGHT / 2.0);
    let width = (area.width - 20.0).clamp(MIN_PAGE_WIDTH, MAX_PAGE_WIDTH);
    let class = match page.state {
        PageState::Cold => "box moved",
        PageState::Cached => "box good",
        PageState::Dirty => "box waiting dashed",
    };
    let range = match page.key_range {
        KeyRange { first: 0, last: u64::MAX } => "root".to_owned(),
        KeyRange { first, last } if last == u64::MAX || width < MIN_WIDTH_FOR_KEY_RANGE => {
            format!("≥ {first}")
        }
        KeyRange { first, last } => format!("{first}–{last}"),
    };
    let contents = match page.children.len() {
        0 => format!("{} % full", page.fill_permille / 10),
        count => format!("{count} pages"),
    };
    figure.rect(class, centered(x, y, width, PAGE_HEIGHT), 3.0);
    figure.text("ink", x, y - 7.0, unit::truncate(range, width / CHAR_WIDTH));
    figure.text("small", x, y + 8.0, contents);
}

/// Appends a bar for each leaf, as high as the leaf is full. The bars of one color share a path.
fn draw_leaf_strip(figure: &mut Figure, leaves: &[PageView], width: f64) {
    let shown = spread(leaves.len(), MAX_STRIP_BARS);
    let (pitch, bottom) = (width / shown.len().max(1) as f64, figure.height + STRIP_HEIGHT);
    figure.rect("trough", Rect { x: 0.0, y: figure.height, width, height: STRIP_HEIGHT }, 0.0);
    for (state, class) in [
        (PageState::Cold, "solid moved"),
        (PageState::Cached, "solid good"),
        (PageState::Dirty, "solid waiting"),
    ] {
        let mut path = String::new();
        let shown_leaves = shown.iter().map(|&index| &leaves[index]);
        for (slot, leaf) in shown_leaves.enumerate().filter(|(_, leaf)| leaf.state == state) {
            let x = slot as f64 * pitch;
            let height = STRIP_HEIGHT * f64::from(leaf.fill_permille) / 1e3;
            let bar_width = pitch * BAR_WIDTH_FRACTION;
            let _ = write!(path, "M{x:.1} {bottom}v-{height:.1}h{bar_width:.1}V{bottom}z");
        }
        figure.path(class, path);
    }
    figure.text(
        "small",
        width / 2.0,
        bottom + 11.0,
        format!("Leaves in key order: {}. Height shows fill.", leaves.len()),
    );
    figure.height = bottom + 24.0;
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn sample_includes_the_first_and_last_child() {
        assert_eq!(spread(101, 3), [0, 50, 100]);
        assert_eq!(spread(2, 5), [0, 1]);
        assert_eq!(spread(9, 1), [0]);
        assert!(spread(0, 3).is_empty());
    }
}
