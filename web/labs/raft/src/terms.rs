//! The timeline lane that shows each term's leader.

use leptos::prelude::*;

use super::node::hue;
use shardlab_layout::point::short;
use shardlab_layout::timeline::Scale;
use shardlab_layout::unit;
use shardlab_ui::player::fact::TermFact;
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::word::short_name;

#[component]
pub fn Terms(
    player: Player,
    cluster: usize,
    scale: Memo<Scale>,
    /// The time up to which the run is computed, in microseconds.
    end: Memo<u64>,
) -> impl IntoView {
    let terms = Memo::new(move |_| {
        player.lanes.with(|lanes| {
            let mine = lanes.terms.iter().filter(|term| term.cluster as usize == cluster);
            mine.cloned().collect::<Vec<_>>()
        })
    });
    view! {
        <div class="lane marks terms" data-role="terms">
            {move || {
                let (scale, end) = (scale.get(), end.get());
                let band = |term: TermFact| band(player, &term, scale, end);
                terms.get().into_iter().filter_map(band).collect_view()
            }}
        </div>
    }
}

fn band(player: Player, term: &TermFact, scale: Scale, end: u64) -> Option<impl IntoView + use<>> {
    let until = term.until.map_or(end, |until| until.0);
    let left = scale.x(term.from.0).clamp(0.0, scale.width);
    let right = scale.x(until).clamp(0.0, scale.width);
    if right - left < 0.5 && !scale.holds(term.from.0) {
        return None;
    }
    let name = short_name(&term.name).to_owned();
    let words = format!("{name} · {}", term.term);
    let room = right - left > words.chars().count() as f64 * 7.0 + 10.0;
    let span = unit::time(until.saturating_sub(term.from.0) as f64);
    let title = format!(
        "{}: {} leads term {} for {span}",
        unit::time(term.from.0 as f64),
        term.name,
        term.term
    );
    let (at, seq) = (term.from.0, term.seq);
    let go = move |_| {
        player.pause();
        player.seek(at);
        player.chosen.set(vec![Chosen::Event(seq)]);
    };
    Some(view! {
        <button
            type="button"
            class="term-band"
            data-mark="term"
            data-at=at
            tabindex="-1"
            title=title
            style:left=format!("{}px", short(left))
            style:width=format!("{}px", short((right - left).max(2.0)))
            style=("--hue", hue(term.term))
            on:click=go
        >
            <span class=if room { "" } else { "hidden-words" }>{words}</span>
        </button>
    })
}
