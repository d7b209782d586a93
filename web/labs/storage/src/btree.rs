//! The B-tree diagram: as many pages as fit, drawn as a tree above a strip of all leaves.

use std::fmt::Write as _;

use shardlab_lab_storage::inspect::{BtreeView, PageState, PageView};
use shardlab_layout::figure::{CHAR_WIDTH, Figure, centered};
use shardlab_layout::point::{Point, Rect};
use shardlab_layout::unit;

use super::gauges;
use super::labels::bytes;

/// Pairs of CSS class and label.
pub const LEGEND: &[(&str, &str)] =
    &[("moved", "page on disk"), ("good", "cached page"), ("waiting", "dirty page")];

const PAGE_WIDTH: f64 = 64.0;
const PAGE_HEIGHT: f64 = 36.0;
/// A page and the gap beside it.
const SLOT_WIDTH: f64 = 78.0;
const LEVEL_HEIGHT: f64 = 72.0;
const STRIP_HEIGHT: f64 = 24.0;
const MAX_STRIP_BARS: usize = 160;
/// The default WAL size that triggers a checkpoint. The WAL gauge is full from this size on.
const WAL_GAUGE_BYTES: u64 = 1_000_000;

#[must_use]
pub fn diagram(tree: &BtreeView, wal_bytes: u64, width: f64) -> Figure {
    let description = format!("A B-tree with {} levels of pages", tree.levels.len());
    let mut figure = Figure { description, ..Figure::default() };
    draw_subtree(&mut figure, &tree.levels, 0, Rect { x: 0.0, y: 2.0, width, height: 0.0 }, width);
    figure.height = 2.0 + tree.levels.len() as f64 * LEVEL_HEIGHT;
    draw_leaf_strip(&mut figure, tree.levels.last().map_or(&[], Vec::as_slice), width);
    gauges(
        &mut figure,
        width,
        [
            (format!("WAL {}", bytes(wal_bytes)), Some((wal_bytes, WAL_GAUGE_BYTES))),
            (format!("cache {} pages", tree.cache.0), Some(tree.cache)),
            ("checkpoint".to_owned(), tree.checkpoint),
        ],
    );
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
    let (bottom, y) = (Point::new(area.center().x, area.y + PAGE_HEIGHT), area.y + LEVEL_HEIGHT);
    draw_page(figure, page, area);
    if below.is_empty() {
        let x = (index as f64 + 0.5) / level.len() as f64 * strip_width;
        return figure.line("guide", bottom, Point::new(x, y));
    }
    // Every remaining level gets about the same fan-out.
    let fan_out = (area.width / SLOT_WIDTH).floor().powf(1.0 / below.len() as f64).ceil() as usize;
    let children = spread(page.children.len(), fan_out.max(1));
    let width = area.width / children.len().max(1) as f64;
    for (slot, child) in children.iter().enumerate() {
        let x = area.x + slot as f64 * width;
        figure.line("wire", bottom, Point::new(x + width / 2.0, y));
        if slot > 0 && children[slot - 1] + 1 < *child {
            figure.text("small", x, y + PAGE_HEIGHT / 2.0, "…");
        }
        draw_subtree(
            figure,
            below,
            page.children.start + child,
            Rect { x, y, width, ..area },
            strip_width,
        );
    }
}

/// At most `limit` evenly spaced indexes below `count`.
fn spread(count: usize, limit: usize) -> Vec<usize> {
    let shown = count.min(limit);
    (0..shown).map(|slot| slot * (count - 1) / (shown - 1).max(1)).collect()
}

fn draw_page(figure: &mut Figure, page: &PageView, area: Rect) {
    let (x, y) = (area.center().x, area.y + PAGE_HEIGHT / 2.0);
    let width = (area.width - 20.0).clamp(PAGE_WIDTH, 120.0);
    let class = match page.state {
        PageState::Cold => "box moved",
        PageState::Cached => "box good",
        PageState::Dirty => "box waiting dashed",
    };
    let range = match page.key_range {
        (0, u64::MAX) => "root".to_owned(),
        (low, high) if high == u64::MAX || width < 84.0 => format!("≥ {low}"),
        (low, high) => format!("{low}–{high}"),
    };
    let contents = match page.children.len() {
        0 => format!("{} % full", page.fill_permille / 10),
        count => format!("{count} pages"),
    };
    figure.rect(class, centered(x, y, width, PAGE_HEIGHT), 3.0);
    figure.text("ink", x, y - 7.0, unit::truncate(range, width / CHAR_WIDTH));
    figure.text("small", x, y + 8.0, contents);
}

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
        for (slot, leaf) in
            shown.iter().map(|it| &leaves[*it]).enumerate().filter(|(_, it)| it.state == state)
        {
            let (x, height) =
                (slot as f64 * pitch, STRIP_HEIGHT * f64::from(leaf.fill_permille) / 1e3);
            let _ = write!(path, "M{x:.1} {bottom}v-{height:.1}h{:.1}V{bottom}z", pitch * 0.75);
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
