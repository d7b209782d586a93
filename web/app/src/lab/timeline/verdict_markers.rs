//! The timeline's lane of verdicts, each marked at the time at which it was decided.
//!
//! Most verdicts are decided at the end of the run, so their markers would cover each other. Those
//! with the same outcome are merged, and the rest are moved apart. For example, five passes and one
//! failure at the end become two markers side by side. Lengths are in pixels.

use leptos::prelude::*;

use super::jump_to;
use crate::panels::verdicts::{self, OutcomeStyle};
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::TimeScale;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MarkerView, Outcome, TimelineLanes, VerdictMarkerView};

const VERDICT_MARKER_WIDTH: f64 = 10.0;

/// One verdict that the user may see.
struct RevealedVerdict {
    mark: MarkerView,
    outcome: Outcome,
}

/// Stands for verdicts with the same outcome at about the same time. A click jumps to the first.
struct VerdictMarker {
    x: f64,
    outcome: Outcome,
    micros: u64,
    seq: Option<u32>,
    label: String,
}

/// Lays out verdict markers, shifting overlapping ones to the left if there is room.
fn verdict_markers(verdicts: &[RevealedVerdict], scale: TimeScale) -> Vec<VerdictMarker> {
    let mut markers: Vec<VerdictMarker> = Vec::new();
    // The input is in the order of the `expect` lines, but layout needs time order.
    let mut verdicts: Vec<_> =
        verdicts.iter().filter(|verdict| scale.contains(verdict.mark.at.0)).collect();
    verdicts.sort_by_key(|verdict| verdict.mark.at);
    for &RevealedVerdict { ref mark, outcome } in verdicts {
        let micros = mark.at.0;
        let x = scale.x(micros).min(scale.width - VERDICT_MARKER_WIDTH);
        let outcome_label = verdicts::outcome_style(outcome).label;
        let label = format!("{}: {} {outcome_label}", unit::time(micros as f64), mark.text);
        let can_merge = |marker: &&mut VerdictMarker| {
            marker.outcome == outcome && (x - marker.x).abs() < VERDICT_MARKER_WIDTH
        };
        match markers.iter_mut().find(can_merge) {
            Some(marker) => marker.label += &format!("\n{label}"),
            None => markers.push(VerdictMarker { x, outcome, micros, seq: mark.seq, label }),
        }
    }
    // Working from the right, push each marker left until it clears its neighbor.
    let mut right_neighbor_x = scale.width;
    for marker in markers.iter_mut().rev() {
        marker.x = marker.x.min(right_neighbor_x - VERDICT_MARKER_WIDTH);
        right_neighbor_x = marker.x;
    }
    // That may have pushed the first markers out of the lane, so push those back to the right.
    // If the lane is too narrow for all markers, they overlap evenly.
    let max_x = (scale.width - VERDICT_MARKER_WIDTH).max(0.0);
    let gap_count = markers.len().saturating_sub(1).max(1);
    let spacing = VERDICT_MARKER_WIDTH.min(max_x / gap_count as f64);
    let mut min_x = 0.0;
    for marker in &mut markers {
        marker.x = marker.x.max(min_x);
        min_x = marker.x + spacing;
    }
    markers
}

#[component]
pub(super) fn VerdictMarks(
    player: Player,
    scale: Memo<TimeScale>,
    lanes: Memo<TimelineLanes>,
) -> impl IntoView {
    // To avoid spoilers during playback, the player may hide the verdicts that lie ahead, or all of
    // them if the scenario is narrated by captions.
    let all_hidden = Memo::new(move |_| player.hides_verdicts());
    let hidden_from = player.verdicts_hidden_from();
    let marker_view = move |marker: VerdictMarker| {
        let OutcomeStyle { class, symbol, .. } = verdicts::outcome_style(marker.outcome);
        let class = format!("mark {class}");
        let VerdictMarker { x, micros, seq, label, .. } = marker;
        view! {
            <button type="button" class=class data-mark="verdict" data-at=micros tabindex="-1"
                title=label.clone()
                style:left=format!("{}px", format_px(x))
                on:click=move |_| jump_to(player, micros, seq)>
                <span class="mark-symbol" aria-hidden="true">{symbol}</span>
                <span class="visually-hidden">{label.clone()}</span>
            </button>
        }
    };
    let markers = move || {
        let decided = lanes.with(|lanes| lanes.verdicts.clone());
        let all_hidden = all_hidden.get();
        let hidden_from = hidden_from.get();
        let mut revealed = Vec::new();
        for VerdictMarkerView { marker: mark, outcome } in decided {
            if !all_hidden && hidden_from.is_none_or(|from| mark.at < from) {
                revealed.push(RevealedVerdict { mark, outcome });
            }
        }
        verdict_markers(&revealed, scale.get()).into_iter().map(marker_view).collect_view()
    };
    view! {
        <div class="lane marks verdict-marks">{markers}</div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::Time;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn verdict_markers_do_not_overlap() {
        let mark = |at, text: &str| MarkerView {
            at: Time(at),
            text: text.to_owned(),
            seq: None,
            is_recovery: false,
        };
        let all = [
            RevealedVerdict { mark: mark(100, "d"), outcome: Outcome::Held },
            RevealedVerdict { mark: mark(10, "a"), outcome: Outcome::Held },
            RevealedVerdict { mark: mark(90, "b"), outcome: Outcome::Held },
            RevealedVerdict { mark: mark(98, "c"), outcome: Outcome::Failed },
        ];
        // At 300 pixels, "d" stops at the right edge and pushes "c" to the left.
        let markers = verdict_markers(&all, TimeScale::new(0, 100, 300.0));
        let positions: Vec<_> =
            markers.iter().map(|marker| (marker.x, marker.outcome == Outcome::Held)).collect();
        assert_eq!(positions, [(30.0, true), (270.0, true), (280.0, false), (290.0, true)]);
        // At 100 pixels, "b" and "d" coincide and merge.
        let markers = verdict_markers(&all, TimeScale::new(0, 100, 100.0));
        assert_eq!(markers.len(), 3);
        assert!(markers[1].label.ends_with("d holds") && markers[1].label.contains("b holds"));
        assert!(markers.windows(2).all(|pair| pair[1].x - pair[0].x >= VERDICT_MARKER_WIDTH));
        // In a long run, all of them lie at the left edge, and must not be pushed beyond it.
        let markers = verdict_markers(&all, TimeScale::new(0, 1_000_000, 100.0));
        assert_eq!(Vec::from_iter(markers.iter().map(|marker| marker.x)), [0.0, 10.0]);
        // They overlap only if they would otherwise cross the right edge.
        let markers = verdict_markers(&all, TimeScale::new(0, 1_000_000, 15.0));
        assert_eq!(Vec::from_iter(markers.iter().map(|marker| marker.x)), [0.0, 5.0]);
    }
}
