//! Lets the learner spread the corrections of a clock over the gaps between requests.
//!
//! A safe generator refuses a request if its clock has lost more time since the last ID than has
//! passed. Each gap is therefore a slot as long as the time that passes, and each correction is a
//! bar as long as the time that it takes back. A click moves a bar to the next gap.
//!
//! The task's control has the binding `corrections`. Its items are the moments of the scenario's
//! backward `skew` statements, and its allowed values are evenly spaced moments, one in each gap.

use leptos::prelude::*;
use shardlab_lab_ids::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::closeup::{PictureInput, PictureInputs};
use shardlab_ui::player::Player;

/// Where a correction is drawn.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Bar {
    gap: usize,
    /// The total of the earlier corrections in the same gap.
    offset_millis: u32,
    millis: u32,
}

/// The distance between the first two of `moments`, such as `1.5s` and `2.5s`.
fn gap_millis(moments: &[String]) -> Option<f64> {
    let seconds = |index: usize| moments.get(index)?.strip_suffix('s')?.parse::<f64>().ok();
    Some((seconds(1)? - seconds(0)?) * 1e3)
}

/// Lines up the corrections of each gap. `chosen` has one of `moments` for each setback.
fn arrange(setbacks: &[u32], chosen: &[String], moments: &[String]) -> Vec<Bar> {
    let mut bars: Vec<Bar> = Vec::new();
    for (&millis, choice) in setbacks.iter().zip(chosen) {
        let gap = moments.iter().position(|moment| moment == choice).unwrap_or(0);
        let offset_millis = bars.iter().filter(|bar| bar.gap == gap).map(|bar| bar.millis).sum();
        bars.push(Bar { gap, offset_millis, millis });
    }
    bars
}

/// The gaps with their corrections; `None` unless a task offers this input.
pub(super) fn gaps(player: Player) -> Option<AnyView> {
    let input = PictureInputs::from_context().find("corrections")?.clone();
    let gap_millis = gap_millis(&input.allowed)?;
    let (items, moments) = (input.items, input.allowed.clone());
    let setbacks = player.watch_text(view_model::clock_setbacks);
    let bars = Memo::new(move |_| arrange(&setbacks.read(), &items.get(), &moments));
    let total = move || bars.read().iter().map(|bar| bar.millis).sum::<u32>().max(1).to_string();
    let slots = (1..=input.allowed.len()).map(|number| {
        let title = format!("ID {number} → ID {}", number + 1);
        let length = format!("{} passes", unit::time(gap_millis * 1e3));
        view! { <div><b>{title}</b><span>{length}</span></div> }
    });
    let buttons = (0..items.get_untracked().len()).map(|index| button(&input, bars, index));
    let gaps = view! {
        <div class="id-gaps" role="group" aria-label="The corrections between the IDs"
            style=("--gap-millis", gap_millis.to_string()) style=("--total-millis", total)>
            {slots.collect_view()}{buttons.collect_view()}
        </div>
    };
    Some(gaps.into_any())
}

/// The button outlives its moves, so it keeps the focus and can slide to its new place.
fn button(input: &PictureInput, bars: Memo<Vec<Bar>>, index: usize) -> AnyView {
    let PictureInput { allowed, items, set_items, .. } = input.clone();
    let bar = move || bars.read().get(index).copied().unwrap_or_default();
    let move_to_next_gap = move |_| {
        let mut chosen = items.get_untracked();
        let Some(choice) = chosen.get_mut(index) else { return };
        let gap = allowed.iter().position(|moment| *moment == *choice).unwrap_or(0);
        choice.clone_from(&allowed[(gap + 1) % allowed.len()]);
        set_items.run(chosen);
    };
    view! {
        <button type="button" title="Move to the next gap" on:click=move_to_next_gap
            style=("--gap-index", move || bar().gap.to_string())
            style=("--offset", move || bar().offset_millis.to_string())
            style=("--millis", move || bar().millis.to_string())>
            {move || format!("−{}", bar().millis)}<span>" ms"</span>
        </button>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn corrections_line_up_within_their_gaps() {
        let moments = ["1s", "2s"].map(str::to_owned);
        let bars = arrange(&[500, 300, 100], &["2s", "1s", "2s"].map(str::to_owned), &moments);
        assert_eq!(bars[1], Bar { gap: 0, offset_millis: 0, millis: 300 });
        assert_eq!(bars[2], Bar { gap: 1, offset_millis: 500, millis: 100 });
    }
}
