//! The red marks of violations, each of which opens its proof.
//!
//! A violation matters for the rest of the run. If all of them have scrolled out of view, the last
//! one therefore stays at the left edge, labeled with its time.

use leptos::prelude::*;

use super::pixels;
use crate::panels::verdicts::violation::{Violation, watch_violations};
use shardlab_layout::timeline::{TimeScale, group_buttons};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::widgets::transient_list::transient_list;

/// The room that a mark's label needs, in pixels.
const LABEL_WIDTH: f64 = 120.0;

/// Stands for one violation and for any that follow it too closely to be drawn.
#[derive(Clone, PartialEq)]
struct ViolationMark {
    x: f64,
    violation: Violation,
    label: String,
    /// The label's class, which places it or hides it.
    side: &'static str,
    /// Only the first mark is a tab stop, since there may be dozens.
    is_first: bool,
}

fn place_marks(violations: &[Violation], scale: TimeScale) -> Vec<ViolationMark> {
    let times: Vec<u64> = violations.iter().map(|violation| violation.micros).collect();
    let groups = group_buttons(&times, scale);
    let mut marks = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        let is_first = index == 0;
        // One label explains all marks. It goes on whichever end of them has room.
        let fits_before = groups[0].x >= LABEL_WIDTH;
        let fits_after = index + 1 == groups.len() && group.x + LABEL_WIDTH <= scale.width;
        let side = if is_first && fits_before {
            "before"
        } else if fits_after && !fits_before {
            "after"
        } else {
            "visually-hidden"
        };
        let violation = violations[group.first].clone();
        let label = violation.label.to_owned();
        marks.push(ViolationMark { x: group.x, violation, label, side, is_first });
    }
    let earlier = violations.iter().rfind(|violation| (violation.micros as f64) < scale.start);
    if let Some(violation) = earlier.filter(|_| marks.is_empty()).cloned() {
        let label =
            format!("{} earlier, at {}", violation.label, unit::time(violation.micros as f64));
        marks.push(ViolationMark { x: 0.0, violation, label, side: "after", is_first: true });
    }
    marks
}

#[component]
pub(super) fn ViolationMarks(
    player: Player,
    scale: Memo<TimeScale>,
    on_verdicts: Option<Callback<()>>,
) -> impl IntoView {
    let violations = watch_violations(player);
    let button = move |mark: ReadSignal<ViolationMark>| {
        view! {
            <button type="button" class="violation-mark" data-mark="violation"
                data-at=mark.get_untracked().violation.micros
                tabindex=move || if mark.read().is_first { "0" } else { "-1" }
                title=move || format!("{} Show the proof.", mark.read().violation.sentence)
                style:left=move || pixels(mark.read().x)
                on:click=move |_| mark.get_untracked().violation.open_counterexample(player, on_verdicts)>
                <span class=move || mark.read().side>{move || mark.get().label}</span>
            </button>
        }
        .into_any()
    };
    let marks = move || place_marks(&violations.read(), scale.get());
    transient_list(marks, |mark: &ViolationMark| mark.violation.micros, button)
}
