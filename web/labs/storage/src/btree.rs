//! The B-tree diagram: WAL, cache, and the fill factor of pages on each level.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_storage::inspect::{BtreeView, PageState};

use super::labels::bytes;
use super::{BAR_LEFT, BAR_WIDTH, DIAGRAM_WIDTH, bar};

/// Pairs of CSS class and label. The classes only set colors and are named for the LSM diagram.
pub const LEGEND: &[(&str, &str)] =
    &[("table", "page on disk"), ("memory", "cached page"), ("merging", "dirty page")];

const ROW_HEIGHT: u32 = 26;
const LEVEL_HEIGHT: u32 = 34;
/// A level with more pages than this draws several pages per bar.
const MAX_BARS: usize = 110;
/// The default WAL size that triggers a checkpoint. The WAL gauge is full from this size on.
const WAL_GAUGE_BYTES: u64 = 1_000_000;

pub fn diagram(tree: &BtreeView, wal_bytes: u64) -> impl IntoView + use<> {
    let (cached, capacity) = tree.cache;
    // Completed and total steps; an empty bar while no checkpoint is running.
    let checkpoint = tree.checkpoint.unwrap_or((0, 1));
    let label =
        tree.checkpoint.map_or_else(String::new, |(done, total)| format!("{done} of {total}"));
    // `bar` takes the top edge, a title, (value, full scale), a CSS class and a caption.
    let gauges = vec![
        bar(2, "WAL", (wal_bytes, wal_bytes.max(WAL_GAUGE_BYTES)), "table", bytes(wal_bytes)),
        bar(2 + ROW_HEIGHT, "cache", tree.cache, "memory", format!("{cached} of {capacity} pages")),
        bar(2 + ROW_HEIGHT * 2, "checkpoint", checkpoint, "merging", label),
    ];
    let mut y = 2 + ROW_HEIGHT * 3;
    let mut levels = Vec::new();
    for (depth, pages) in tree.levels.iter().enumerate() {
        let name = match depth {
            _ if depth + 1 == tree.levels.len() => "leaves",
            0 => "root",
            _ => "inner",
        };
        let label =
            if pages.len() == 1 { "1 page".to_owned() } else { format!("{} pages", pages.len()) };
        levels.push(view! {
            <text x="0" y=y + 18>{name}</text>
            <rect class="engine-track" x=BAR_LEFT y=y width=BAR_WIDTH height=LEVEL_HEIGHT - 6></rect>
            {[PageState::Cold, PageState::Cached, PageState::Dirty].map(|state| {
                view! { <path class=css_class(state) d=bars(pages, state, y)></path> }
            }).collect_view()}
            <text class="annotation" x=BAR_LEFT + BAR_WIDTH + 6 y=y + 18>{label}</text>
        });
        y += LEVEL_HEIGHT;
    }
    let label = format!("A B-tree with {} levels of pages", tree.levels.len());
    view! {
        <svg class="engine-drawing" viewBox=format!("0 0 {DIAGRAM_WIDTH} {y}") role="img" aria-label=label data-role="engine-drawing">
            {gauges}
            {levels}
        </svg>
    }
}

fn css_class(state: PageState) -> &'static str {
    match state {
        PageState::Cold => "table",
        PageState::Cached => "memory",
        PageState::Dirty => "merging",
    }
}

/// The SVG path of the bars in `state`. A bar that covers several pages takes their most common
/// state. Each page is given as (fill factor in thousandths, state).
fn bars(pages: &[(u32, PageState)], state: PageState, top: u32) -> String {
    let count = pages.len().clamp(1, MAX_BARS);
    let width = f64::from(BAR_WIDTH) / count as f64;
    let mut path = String::new();
    for bar in 0..count {
        let bucket = &pages[bar * pages.len() / count..(bar + 1) * pages.len() / count];
        let count_in_state =
            |state| bucket.iter().filter(|(_, page_state)| *page_state == state).count();
        let states = [PageState::Dirty, PageState::Cached, PageState::Cold];
        let dominant = states.into_iter().max_by_key(|state| count_in_state(*state));
        if bucket.is_empty() || dominant != Some(state) {
            continue;
        }
        let fill_permille = bucket.iter().map(|(fill, _)| *fill).sum::<u32>() / bucket.len() as u32;
        let (x, height) =
            (f64::from(BAR_LEFT) + bar as f64 * width, (LEVEL_HEIGHT - 6) * fill_permille / 1_000);
        let (bottom, gap) = (top + LEVEL_HEIGHT - 6, if width > 3.0 { 1.0 } else { 0.3 });
        let _ = write!(path, "M{x:.1} {bottom}v-{height}h{:.1}v{height}z", width - gap);
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bar_height_shows_fill_factor() {
        let pages = [(1_000, PageState::Cold), (500, PageState::Dirty)];
        assert_eq!(bars(&pages, PageState::Cold, 0), "M62.0 28v-28h109.0v28z");
        assert_eq!(bars(&pages, PageState::Dirty, 0), "M172.0 28v-14h109.0v14z");
        assert_eq!(bars(&pages, PageState::Cached, 0), "");
    }
}
