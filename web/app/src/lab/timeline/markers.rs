//! The timeline's lanes of markers: one for faults, and one for protocol events and captions.
//!
//! A run can have more markers than the lane has pixels, so nearby ones are drawn as one, such as
//! "crash n1 (+2 nearby)". Clicking it seeks to the first of them. Lengths are in pixels.

use leptos::prelude::*;
use shardlab_layout::wording::readable;

use super::jump_to;
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::{MarkGroup, TimeScale, group_marks, labels_fit};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MarkerView, TimelineLanes};

const MAX_TOOLTIP_LINES: usize = 8;
/// A marker's label is not measured, but estimated from these two lengths.
const LABEL_PADDING: f64 = 16.0;
const LABEL_CHAR_WIDTH: f64 = 6.4;

/// Merges protocol events and the scenario's captions into one lane, ordered by time.
pub(super) fn annotation_markers(lanes: &TimelineLanes) -> Vec<MarkerView> {
    let mut marks = lanes.protocol_events.clone();
    for mark in &lanes.captions {
        let index = marks.partition_point(|other| other.at <= mark.at);
        marks.insert(index, MarkerView { text: format!("“{}”", mark.text), ..mark.clone() });
    }
    marks
}

/// Minimum distance between markers in pixels; larger on narrow screens, for touch input.
fn marker_spacing(scale: TimeScale) -> f64 {
    if scale.width < 800.0 { 24.0 } else { 7.0 }
}

/// A group of nearby markers as it is drawn. Its time and event are those of its first marker.
#[derive(Clone, PartialEq)]
struct PlacedMarker {
    x: f64,
    label: String,
    /// Whether there is room to show the label.
    label_fits: bool,
    /// Whether every marker of the group ends a fault, rather than beginning one.
    is_recovery: bool,
    micros: u64,
    seq: Option<u32>,
    tooltip: String,
}

fn place_markers(marks: &[MarkerView], scale: TimeScale) -> Vec<PlacedMarker> {
    let times: Vec<u64> = marks.iter().map(|mark| mark.at.0).collect();
    let groups = group_marks(&times, scale, marker_spacing(scale));
    let labels: Vec<String> = groups.iter().map(|group| group_label(group, marks)).collect();
    let positions: Vec<f64> = groups.iter().map(|group| group.x).collect();
    let widths: Vec<f64> = labels
        .iter()
        .map(|label| LABEL_PADDING + label.chars().count() as f64 * LABEL_CHAR_WIDTH)
        .collect();
    let fits = labels_fit(&positions, &widths, scale.width);
    let place = |(index, group): (usize, &MarkGroup)| PlacedMarker {
        x: group.x,
        label: labels[index].clone(),
        label_fits: fits[index],
        is_recovery: all_recoveries(group, marks),
        micros: marks[group.first].at.0,
        seq: marks[group.first].seq,
        tooltip: group_tooltip(group, marks),
    };
    groups.iter().enumerate().map(place).collect()
}

/// A lane of markers, labeled where there is room. Nearby markers are grouped.
#[component]
pub(super) fn Marks(
    player: Player,
    scale: Memo<TimeScale>,
    /// The lane's CSS class, `fault` or `note`, which also selects the marker symbol.
    class: &'static str,
    marks: Memo<Vec<MarkerView>>,
) -> impl IntoView {
    let placed_markers = Memo::new(move |_| {
        let scale = scale.get();
        marks.with(|marks| place_markers(marks, scale))
    });
    // Faults and recoveries differ in shape as well as color.
    let symbol = move |is_recovery: bool| match class {
        "fault" if is_recovery => "△",
        "fault" => "▲",
        _ => "●",
    };
    let button = move |marker: PlacedMarker| {
        let PlacedMarker { x, label, label_fits, is_recovery, micros, seq, tooltip } = marker;
        view! {
            <button
                type="button"
                class=if is_recovery { "mark recovery" } else { "mark" }
                data-mark=class
                data-at=micros
                tabindex="-1"
                title=tooltip
                style:left=format!("{}px", format_px(x))
                on:click=move |_| jump_to(player, micros, seq)
            >
                <span class="mark-symbol" aria-hidden="true">{symbol(is_recovery)}</span>
                <span class=if label_fits { "" } else { "visually-hidden" }>{label}</span>
            </button>
        }
    };
    view! {
        <div class=format!("lane marks {class}")>
            {move || placed_markers.get().into_iter().map(button).collect_view()}
        </div>
    }
}

/// The first marker's text and the number of others.
fn group_label(group: &MarkGroup, marks: &[MarkerView]) -> String {
    let first = readable(&marks[group.first].text);
    match group.count {
        1 => first,
        count => format!("{first} (+{} nearby)", count - 1),
    }
}

fn all_recoveries(group: &MarkGroup, marks: &[MarkerView]) -> bool {
    marks[group.first..group.first + group.count].iter().all(|mark| mark.is_recovery)
}

fn group_tooltip(group: &MarkGroup, marks: &[MarkerView]) -> String {
    let members = &marks[group.first..group.first + group.count];
    let line =
        |mark: &MarkerView| format!("{}: {}", unit::timestamp(mark.at.0), readable(&mark.text));
    let mut lines: Vec<String> = members.iter().take(MAX_TOOLTIP_LINES).map(line).collect();
    if members.len() > MAX_TOOLTIP_LINES {
        lines.push(format!("and {} more", members.len() - MAX_TOOLTIP_LINES));
    }
    lines.join("\n")
}
