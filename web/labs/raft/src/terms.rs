//! The lane of the playback timeline that shows who led a Raft group when.
//!
//! Each leadership is a bar in the color of its term, so a gap is a time without a leader. A click
//! on a bar seeks to the election and selects that event.

use leptos::prelude::*;

use super::term_class;
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::TimeScale;
use shardlab_layout::unit;
use shardlab_ui::player::session::LeaderTermView;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::display::short_name;

const CHAR_WIDTH_PX: f64 = 7.0;
const LABEL_PADDING_PX: f64 = 10.0;
const MIN_BAR_WIDTH_PX: f64 = 2.0;

#[component]
pub fn TermLane(
    player: Player,
    cluster: usize,
    scale: Memo<TimeScale>,
    /// The time up to which the run is computed, in microseconds.
    end: Memo<u64>,
) -> impl IntoView {
    let terms = Memo::new(move |_| {
        player.timeline_lanes.with(|lanes| {
            let in_cluster = lanes.terms.iter().filter(|term| term.cluster as usize == cluster);
            in_cluster.cloned().collect::<Vec<_>>()
        })
    });
    view! {
        <div class="lane marks terms" data-role="terms">
            {move || {
                let (scale, end) = (scale.get(), end.get());
                let term_bar = |term: LeaderTermView| term_bar(player, &term, scale, end);
                terms.get().into_iter().filter_map(term_bar).collect_view()
            }}
        </div>
    }
}

/// `None` if the term lies outside the visible time range. The current term extends to `end`.
fn term_bar(
    player: Player,
    term: &LeaderTermView,
    scale: TimeScale,
    end: u64,
) -> Option<impl IntoView + use<>> {
    let until = term.until.map_or(end, |until| until.0);
    let left = scale.x(term.from.0).clamp(0.0, scale.width);
    let right = scale.x(until).clamp(0.0, scale.width);
    // Clamping leaves such a term less than half a pixel wide, but so is a very short one.
    if right - left < 0.5 && !scale.contains(term.from.0) {
        return None;
    }
    let name = short_name(&term.leader_name).to_owned();
    let text = format!("{name}, term {}", term.term);
    let label_fits = right - left > text.chars().count() as f64 * CHAR_WIDTH_PX + LABEL_PADDING_PX;
    let duration = unit::time(until.saturating_sub(term.from.0) as f64);
    let title = format!(
        "{}: {} is leader of term {} for {duration}",
        unit::time(term.from.0 as f64),
        term.leader_name,
        term.term
    );
    let (elected_at, event_seq) = (term.from.0, term.seq);
    let seek = move |_| {
        player.pause();
        player.seek(elected_at);
        player.selection.set(vec![SelectedItem::Event(event_seq)]);
    };
    Some(view! {
        <button
            type="button"
            class=format!("term-band {}", term_class(term.term))
            data-mark="term"
            data-at=elected_at
            tabindex="-1"
            title=title
            style:left=format!("{}px", format_px(left))
            style:width=format!("{}px", format_px((right - left).max(MIN_BAR_WIDTH_PX)))
            on:click=seek
        >
            <span class=if label_fits { "" } else { "visually-hidden" }>{text}</span>
        </button>
    })
}
