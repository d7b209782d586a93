//! The B-tree diagram: WAL, cache, and the fill factor of pages on each level.

use std::fmt::Write as _;

use leptos::prelude::*;
use shardlab_lab_storage::fact::{BtreeFact, PageState};

use super::word::bytes;
use super::{ALL, LEFT, WIDTH, bar};

/// Pairs of CSS class and label.
pub const KEY: &[(&str, &str)] = &[
    ("table", "a page on the disk"),
    ("memory", "in memory, too"),
    ("merging", "changed, and not written yet"),
];

const LINE: u32 = 26;
const LEVEL: u32 = 34;
const BARS: usize = 110;

pub fn drawing(fact: &BtreeFact, log: u64) -> impl IntoView + use<> {
    let (here, room) = fact.cache;
    let checkpoint = fact.checkpoint.unwrap_or((0, 1));
    let said = fact.checkpoint.map_or_else(String::new, |(done, all)| format!("{done} of {all}"));
    let lines = vec![
        bar(2, "log", (log, log.max(1_000_000)), "table", bytes(log)),
        bar(2 + LINE, "cache", fact.cache, "memory", format!("{here} of {room} pages")),
        bar(2 + LINE * 2, "checkpoint", checkpoint, "merging", said),
    ];
    let mut at = 2 + LINE * 3;
    let mut levels = Vec::new();
    for (number, pages) in fact.levels.iter().enumerate() {
        let name = match number {
            _ if number + 1 == fact.levels.len() => "leaves",
            0 => "root",
            _ => "inner",
        };
        let said =
            if pages.len() == 1 { "1 page".to_owned() } else { format!("{} pages", pages.len()) };
        levels.push(view! {
            <text x="0" y=at + 18>{name}</text>
            <rect class="bed" x=LEFT y=at width=WIDTH height=LEVEL - 6></rect>
            {[PageState::Cold, PageState::Cached, PageState::Dirty].map(|state| {
                view! { <path class=class(state) d=bars(pages, state, at)></path> }
            }).collect_view()}
            <text class="said" x=LEFT + WIDTH + 6 y=at + 18>{said}</text>
        });
        at += LEVEL;
    }
    let label = format!("A B-tree with {} levels of pages", fact.levels.len());
    view! {
        <svg class="engine-drawing" viewBox=format!("0 0 {ALL} {at}") role="img" aria-label=label data-role="engine-drawing">
            {lines}
            {levels}
        </svg>
    }
}

fn class(state: PageState) -> &'static str {
    match state {
        PageState::Cold => "table",
        PageState::Cached => "memory",
        PageState::Dirty => "merging",
    }
}

/// The SVG path of the bars in `state`. A bar that covers several pages takes their most common
/// state.
fn bars(pages: &[(u32, PageState)], state: PageState, top: u32) -> String {
    let count = pages.len().clamp(1, BARS);
    let wide = f64::from(WIDTH) / count as f64;
    let mut path = String::new();
    for bar in 0..count {
        let own = &pages[bar * pages.len() / count..(bar + 1) * pages.len() / count];
        let has = |state| own.iter().filter(|page| page.1 == state).count();
        let all = [PageState::Dirty, PageState::Cached, PageState::Cold];
        let most = all.into_iter().max_by_key(|state| has(*state));
        if own.is_empty() || most != Some(state) {
            continue;
        }
        let fill = own.iter().map(|page| page.0).sum::<u32>() / own.len() as u32;
        let (x, high) = (f64::from(LEFT) + bar as f64 * wide, (LEVEL - 6) * fill / 1_000);
        let (bottom, gap) = (top + LEVEL - 6, if wide > 3.0 { 1.0 } else { 0.3 });
        let _ = write!(path, "M{x:.1} {bottom}v-{high}h{:.1}v{high}z", wide - gap);
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_has_a_bar_as_high_as_it_is_full() {
        let pages = [(1_000, PageState::Cold), (500, PageState::Dirty)];
        assert_eq!(bars(&pages, PageState::Cold, 0), "M62.0 28v-28h109.0v28z");
        assert_eq!(bars(&pages, PageState::Dirty, 0), "M172.0 28v-14h109.0v14z");
        assert_eq!(bars(&pages, PageState::Cached, 0), "");
    }
}
