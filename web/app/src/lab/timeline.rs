//! The timeline: faults, annotations, operations, a metric and verdicts on a shared time axis.
//!
//! Each is drawn in a horizontal *lane*. A verdict is the outcome of an `expect` statement. Times
//! are simulated microseconds, and `seq` is the sequence number of a trace event.
//!
//! The simulation is computed ahead of playback, up to its *frontier*. `player.watch_whole_run` and
//! `run_revision` follow that computation, `watch_text` follows scenario edits, and
//! `coarse_revision` follows playback a few times a second.
//!
//! A *lab* is a kind of cluster and may add a lane per cluster, such as Raft's terms; the CSS names
//! all such lanes after terms. A *series* is a metric's values over time. A *caption* is narration
//! that the scenario shows at a given time.

use crate::panels::verdicts;
use leptos::html;
use leptos::prelude::*;
use web_sys::WheelEvent;

use super::metrics::{SeriesChart, series_label, series_names};
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::{MarkGroup, TimeScale, group_marks, labels_fit, ticks};
use shardlab_layout::unit;
use shardlab_ui::lab::{Labs, TimelineLane};
use shardlab_ui::player::session::{
    MarkerView, OperationBar, Outcome, SeriesView, Session, TimelineLanes,
};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::scrubber::{ScrubAction, Scrubber};

const BARS_HEIGHT: f64 = 26.0;
const SERIES_HEIGHT: f64 = 40.0;
const MAX_TOOLTIP_LINES: usize = 8;
/// Minimum distance between axis ticks, in pixels.
const MIN_TICK_GAP: f64 = 92.0;
const LABEL_PADDING: f64 = 16.0;
const LABEL_CHAR_WIDTH: f64 = 6.4;
/// The wheel distance that zooms by a factor of e.
const WHEEL_DELTA_PER_ZOOM: f64 = 400.0;

/// Lab-specific lanes, each with its cluster index.
fn lab_specific_lanes(
    labs: &'static Labs,
    session: &Session,
) -> impl Iterator<Item = (usize, TimelineLane)> {
    let lanes = labs
        .views
        .iter()
        .copied()
        .filter_map(|lab_ui| Some((lab_ui.clusters, lab_ui.timeline_lane?)));
    lanes.flat_map(|(clusters_of_lab, lane)| {
        clusters_of_lab(session).into_iter().map(move |cluster| (cluster, lane))
    })
}

#[component]
pub fn Timeline(
    player: Player,
    /// The name of the metric to draw.
    selected_series: RwSignal<String>,
) -> impl IntoView {
    let lanes_element = NodeRef::<html::Div>::new();
    let size = use_element_size(lanes_element);
    // The data of the built-in lanes, whereas a `TimelineLane` draws a lab-specific one.
    let lane_data = player.timeline_lanes;
    let end = player.watch_whole_run(|session| session.end().0);
    let computed_until = player.watch_whole_run(|session| session.frontier_time().0);
    let metric_names = player.watch_text(move |session| series_names(player.labs, session));
    let series = Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| session.series(&selected_series.get()).unwrap_or_default())
    });
    let zoom_range = RwSignal::new(None::<(u64, u64)>);
    let scale = Memo::new(move |_| {
        let (start, range_end) = zoom_range.get().unwrap_or((0, end.get()));
        let (width, _) = size.get();
        TimeScale::new(start, range_end, width)
    });
    let playhead_fraction =
        Memo::new(move |_| scale.get().x(player.render_time()) / scale.get().width);
    let time_label = Memo::new(move |_| unit::precise_timestamp(player.render_time()));
    let now_and_end_ms =
        Memo::new(move |_| (player.render_time() as f64 / 1e3, end.get() as f64 / 1e3));
    let scrub = move |action: ScrubAction| {
        let scale = scale.get_untracked();
        let now = player.clock.get_untracked() as f64;
        match action {
            ScrubAction::SeekTo(fraction) => player.seek(scale.time(fraction * scale.width)),
            ScrubAction::SeekBy(fraction) => {
                player.seek((now + fraction * (scale.end - scale.start)).max(0.0) as u64);
            }
            ScrubAction::SeekToStart => player.seek(0),
            ScrubAction::SeekToEnd => player.seek(end.get_untracked()),
            ScrubAction::EndDrag => {}
        }
    };
    let zoom_on_wheel = move |event: WheelEvent| {
        if !(event.ctrl_key() || event.meta_key() || event.shift_key()) {
            return;
        }
        event.prevent_default();
        let current_scale = scale.get_untracked();
        let delta = if event.delta_y() == 0.0 { event.delta_x() } else { event.delta_y() };
        let x = lanes_element.get_untracked().map_or(0.0, |element| {
            f64::from(event.client_x()) - element.get_bounding_client_rect().left()
        });
        let run_end = end.get_untracked();
        let (start, range_end) =
            current_scale.zoom(x, f64::exp(-delta / WHEEL_DELTA_PER_ZOOM), run_end);
        zoom_range.set(if start == 0 && range_end >= run_end {
            None
        } else {
            Some((start, range_end))
        });
    };
    let lane_clusters = player.watch_text(move |session| {
        lab_specific_lanes(player.labs, session).map(|(cluster, _)| cluster).collect::<Vec<_>>()
    });
    // A single lab-specific lane uses the lab's title; several use their clusters' names.
    let titles = player.watch_text(move |session| {
        let clusters = &session.scenario().clusters;
        let name = |cluster: usize| {
            clusters.get(cluster).map_or_else(String::new, |cluster| cluster.name.clone())
        };
        let is_single_lane = lab_specific_lanes(player.labs, session).count() == 1;
        let title = |(cluster, lane): (usize, TimelineLane)| match is_single_lane {
            true => lane.title.to_owned(),
            false => name(cluster),
        };
        lab_specific_lanes(player.labs, session).map(title).collect::<Vec<String>>()
    });
    let failed_count =
        move || lane_data.with(|lanes| lanes.operations.iter().map(|bar| bar.failed).sum::<u32>());
    view! {
        <section class="timeline" aria-label="Timeline" data-role="timeline" class:many=move || { lane_clusters.with(Vec::len) > 3 } style=("--term-lane-count", move || lane_clusters.with(Vec::len).to_string())>
            <ul class="lane-names" aria-hidden="true">
                <li class="lane-axis"></li>
                <li>"Faults"</li>
                <li>"Events"</li>
                {move || titles.get().into_iter().map(|name| view! { <li class="lane-terms">{name}</li> }).collect_view()}
                <li class="lane-operations" title=move || format!("{} failed", unit::count(f64::from(failed_count())))>"Operations"</li>
                <li class="lane-series">" "</li>
                <li>"Verdicts"</li>
            </ul>
            <label class="series-picker" hidden=move || metric_names.with(Vec::is_empty)>
                <span class="visually-hidden">"Metric to plot"</span>
                <select
                    data-role="series"
                    on:change=move |event| selected_series.set(event_target_value(&event))
                    on:keydown=|event| event.stop_propagation()
                >
                    {move || {
                        metric_names
                            .get()
                            .into_iter()
                            .map(|name| {
                                let selected = name == selected_series.get();
                                view! { <option value=name.clone() prop:selected=selected>{series_label(&name)}</option> }
                            })
                            .collect_view()
                    }}
                </select>
            </label>
            <div class="lanes" node_ref=lanes_element on:wheel=zoom_on_wheel>
                <Scrubber fraction=playhead_fraction time_label=time_label times_ms=now_and_end_ms on_scrub=scrub>
                    <Axis scale=scale />
                    <Marks player=player scale=scale class="fault" marks=Memo::new(move |_| lane_data.with(|lanes| lanes.faults.clone())) />
                    <Marks player=player scale=scale class="note" marks=Memo::new(move |_| lane_data.with(annotation_markers)) />
                    <For each=move || lane_clusters.get() key=|index| *index let:cluster>
                        {player.read(|session| lab_specific_lanes(player.labs, session).find(|(index, _)| *index == cluster)).map(|(_, lane)| {
                            untrack(|| (lane.view)(player, cluster, scale, computed_until))
                        })}
                    </For>
                    <Operations scale=scale bucket_micros=Memo::new(move |_| lane_data.with(|lanes| lanes.bucket_width.0)) bars=Memo::new(move |_| lane_data.with(|lanes| lanes.operations.clone())) />
                    <div class="lane lane-series"><SeriesChart series=series scale=scale height=SERIES_HEIGHT /></div>
                    <VerdictMarks player=player scale=scale lanes=lane_data />
                    <div
                        class="unknown"
                        aria-hidden="true"
                        title="Not computed yet"
                        style:left=move || format!("{}px", format_px(scale.get().x(computed_until.get()).clamp(0.0, scale.get().width)))
                        style:display=move || if computed_until.get() < end.get() { "block" } else { "none" }
                    ></div>
                </Scrubber>
            </div>
            <Show when=move || zoom_range.get().is_some()>
                <button type="button" class="button small timeline-reset-zoom" on:click=move |_| zoom_range.set(None)>"Reset zoom"</button>
            </Show>
            <p class="visually-hidden">{move || { player.coarse_revision.track(); series.with(|series| describe_value(series, player.clock.get_untracked())) }}</p>
        </section>
    }
}

/// Merges protocol events and the scenario's captions into one lane, ordered by time.
fn annotation_markers(lanes: &TimelineLanes) -> Vec<MarkerView> {
    let mut marks = lanes.protocol_events.clone();
    for mark in &lanes.captions {
        let index = marks.partition_point(|other| other.at <= mark.at);
        marks.insert(index, MarkerView { text: format!("“{}”", mark.text), ..mark.clone() });
    }
    marks
}

/// The value of the series at `now`, for screen readers.
fn describe_value(series: &SeriesView, now: u64) -> String {
    let points = super::metrics::points(series);
    shardlab_layout::series::value_at(&points, now)
        .map(|value| format!("{}: {}", series.name, unit::format_value(value, series.unit)))
        .unwrap_or_default()
}

#[component]
fn Axis(scale: Memo<TimeScale>) -> impl IntoView {
    view! {
        <div class="lane lane-axis" aria-hidden="true">
            {move || {
                let scale = scale.get();
                ticks(scale, MIN_TICK_GAP)
                    .into_iter()
                    .map(|tick| {
                        // The class `last` keeps a label near the right edge inside the lane.
                        let class = if tick.x > scale.width - 40.0 { "tick last" } else { "tick" };
                        view! { <span class=class style:left=format!("{}px", format_px(tick.x))>{tick.label}</span> }
                    })
                    .collect_view()
            }}
        </div>
    }
}

/// Minimum distance between markers in pixels; larger on narrow screens, for touch input.
fn marker_spacing(scale: TimeScale) -> f64 {
    if scale.width < 800.0 { 24.0 } else { 7.0 }
}

/// A lane of markers, labeled where there is room. Nearby markers are grouped.
#[component]
fn Marks(
    player: Player,
    scale: Memo<TimeScale>,
    /// The lane's CSS class, `fault` or `note`, which also selects the marker symbol.
    class: &'static str,
    marks: Memo<Vec<MarkerView>>,
) -> impl IntoView {
    let placed_markers = Memo::new(move |_| {
        let scale = scale.get();
        marks.with(|marks| {
            let times: Vec<u64> = marks.iter().map(|mark| mark.at.0).collect();
            let groups = group_marks(&times, scale, marker_spacing(scale));
            let labels: Vec<String> =
                groups.iter().map(|group| group_label(group, marks)).collect();
            let xs: Vec<f64> = groups.iter().map(|group| group.x).collect();
            let widths: Vec<f64> = labels
                .iter()
                .map(|label| LABEL_PADDING + label.chars().count() as f64 * LABEL_CHAR_WIDTH)
                .collect();
            let fits = labels_fit(&xs, &widths, scale.width);
            groups
                .iter()
                .enumerate()
                .map(|(index, group)| {
                    let mark = &marks[group.first];
                    let appearance =
                        (labels[index].clone(), fits[index], all_recoveries(group, marks));
                    (xs[index], appearance, mark.at.0, mark.seq, group_tooltip(group, marks))
                })
                .collect::<Vec<_>>()
        })
    });
    // Faults and recoveries differ in shape as well as color.
    let symbol = move |is_recovery: bool| match class {
        "fault" if is_recovery => "△",
        "fault" => "▲",
        _ => "●",
    };
    view! {
        <div class=format!("lane marks {class}")>
            {move || {
                placed_markers
                    .get()
                    .into_iter()
                    .map(|(x, (label, label_fits, is_recovery), at, seq, title)| {
                        let jump_to = move |_| {
                            player.pause();
                            player.seek(at);
                            if let Some(seq) = seq {
                                player.selection.set(vec![SelectedItem::Event(seq)]);
                            }
                        };
                        view! {
                            <button
                                type="button"
                                class=if is_recovery { "mark recovery" } else { "mark" }
                                data-mark=class
                                data-at=at
                                tabindex="-1"
                                title=title
                                style:left=format!("{}px", format_px(x))
                                on:click=jump_to
                            >
                                <span class="mark-symbol" aria-hidden="true">{symbol(is_recovery)}</span>
                                <span class=if label_fits { "" } else { "visually-hidden" }>{label}</span>
                            </button>
                        }
                    })
                    .collect_view()
            }}
        </div>
    }
}

/// The first marker's text and the number of others.
fn group_label(group: &MarkGroup, marks: &[MarkerView]) -> String {
    let first = &marks[group.first].text;
    match group.count {
        1 => first.clone(),
        count => format!("{first} (+{} nearby)", count - 1),
    }
}

fn all_recoveries(group: &MarkGroup, marks: &[MarkerView]) -> bool {
    marks[group.first..group.first + group.count].iter().all(|mark| mark.is_recovery)
}

fn group_tooltip(group: &MarkGroup, marks: &[MarkerView]) -> String {
    let members = &marks[group.first..group.first + group.count];
    let line = |mark: &MarkerView| format!("{}: {}", unit::time(mark.at.0 as f64), mark.text);
    let mut lines: Vec<String> = members.iter().take(MAX_TOOLTIP_LINES).map(line).collect();
    if members.len() > MAX_TOOLTIP_LINES {
        lines.push(format!("and {} more", members.len() - MAX_TOOLTIP_LINES));
    }
    lines.join("\n")
}

/// Stacked bars of successful and failed operations per time bucket.
#[component]
fn Operations(
    scale: Memo<TimeScale>,
    bucket_micros: Memo<u64>,
    bars: Memo<Vec<OperationBar>>,
) -> impl IntoView {
    let paths = Memo::new(move |_| {
        let scale = scale.get();
        bars.with(|bars| {
            let max = bars.iter().map(|bar| bar.succeeded + bar.failed).max().unwrap_or(0).max(1);
            let bucket_micros = bucket_micros.get();
            let (mut succeeded_path, mut failed_path) = (String::new(), String::new());
            for (index, bar) in bars.iter().enumerate() {
                let left = scale.x(index as u64 * bucket_micros);
                let right = scale.x((index as u64 + 1) * bucket_micros);
                if right < 0.0 || left > scale.width || bar.succeeded + bar.failed == 0 {
                    continue;
                }
                // Leave 2 pixels of headroom, and keep any nonzero count visible.
                let height_of = |count: u32| {
                    if count == 0 {
                        0.0
                    } else {
                        (f64::from(count) / f64::from(max) * (BARS_HEIGHT - 2.0)).max(1.5)
                    }
                };
                let (succeeded_height, failed_height) =
                    (height_of(bar.succeeded), height_of(bar.failed));
                // Leave a hairline gap between bars.
                let width = (right - left - 0.4).max(0.6);
                succeeded_path.push_str(&format!(
                    "M{} {}v-{}h{}v{}z",
                    format_px(left),
                    format_px(BARS_HEIGHT),
                    format_px(succeeded_height),
                    format_px(width),
                    format_px(succeeded_height)
                ));
                failed_path.push_str(&format!(
                    "M{} {}v-{}h{}v{}z",
                    format_px(left),
                    format_px(BARS_HEIGHT - succeeded_height),
                    format_px(failed_height),
                    format_px(width),
                    format_px(failed_height)
                ));
            }
            (succeeded_path, failed_path)
        })
    });
    view! {
        <div class="lane lane-operations">
            <svg width=move || format_px(scale.get().width) height=format_px(BARS_HEIGHT) role="img" aria-label="Successful and failed client operations over time">
                <path class="operations-good" d=move || paths.with(|(succeeded, _)| succeeded.clone())></path>
                <path class="operations-bad" d=move || paths.with(|(_, failed)| failed.clone())></path>
            </svg>
        </div>
    }
}

const VERDICT_MARKER_WIDTH: f64 = 10.0;

/// Stands for verdicts with the same outcome at about the same time.
struct VerdictMarker {
    x: f64,
    outcome: Outcome,
    at: u64,
    seq: Option<u32>,
    label: String,
}

/// Lays out verdict markers, shifting overlapping ones to the left.
fn verdict_markers(verdicts: &[(MarkerView, Outcome)], scale: TimeScale) -> Vec<VerdictMarker> {
    let mut markers: Vec<VerdictMarker> = Vec::new();
    // The input is in the order of the `expect` lines, but layout needs time order.
    let mut verdicts: Vec<_> =
        verdicts.iter().filter(|(mark, _)| scale.contains(mark.at.0)).collect();
    verdicts.sort_by_key(|(mark, _)| mark.at);
    for (mark, outcome) in verdicts {
        let (at, outcome) = (mark.at.0, *outcome);
        let x = scale.x(at).min(scale.width - VERDICT_MARKER_WIDTH);
        let (.., outcome_label) = verdicts::outcome_style(outcome);
        let label = format!("{}: {} {outcome_label}", unit::time(at as f64), mark.text);
        let can_merge = |marker: &&mut VerdictMarker| {
            marker.outcome == outcome && (x - marker.x).abs() < VERDICT_MARKER_WIDTH
        };
        match markers.iter_mut().find(can_merge) {
            Some(marker) => marker.label += &format!("\n{label}"),
            None => markers.push(VerdictMarker { x, outcome, at, seq: mark.seq, label }),
        }
    }
    let mut right_neighbor_x = scale.width;
    for marker in markers.iter_mut().rev() {
        marker.x = marker.x.min(right_neighbor_x - VERDICT_MARKER_WIDTH);
        right_neighbor_x = marker.x;
    }
    markers
}

#[component]
fn VerdictMarks(
    player: Player,
    scale: Memo<TimeScale>,
    lanes: Memo<TimelineLanes>,
) -> impl IntoView {
    // To avoid spoilers during playback, the player may hide the verdicts that lie ahead, or all of
    // them if the scenario is narrated by captions.
    let (all_hidden, hidden_from) =
        (Memo::new(move |_| player.hides_verdicts()), player.verdicts_hidden_from());
    let marker_view = move |marker: VerdictMarker| {
        let (class, symbol, _) = verdicts::outcome_style(marker.outcome);
        let class = format!("mark {class}");
        let VerdictMarker { at, seq, label, .. } = marker;
        let jump_to = move |_| {
            player.pause();
            player.seek(at);
            if let Some(seq) = seq {
                player.selection.set(vec![SelectedItem::Event(seq)]);
            }
        };
        view! {
            <button type="button" class=class data-mark="verdict" data-at=at tabindex="-1" title=label.clone()
                style:left=format!("{}px", format_px(marker.x)) on:click=jump_to>
                <span class="mark-symbol" aria-hidden="true">{symbol}</span>
                <span class="visually-hidden">{label.clone()}</span>
            </button>
        }
    };
    view! {
        <div class="lane marks verdict-marks">
            {move || lanes.with(|lanes| {
                let (all_hidden, hidden_from) = (all_hidden.get(), hidden_from.get());
                let revealed = lanes.verdicts.iter().filter(|(marker, _)| !all_hidden && hidden_from.is_none_or(|from| marker.at < from));
                verdict_markers(&revealed.cloned().collect::<Vec<_>>(), scale.get()).into_iter().map(marker_view).collect_view()
            })}
        </div>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::Time;

    #[test]
    fn verdict_markers_do_not_overlap() {
        let mark = |at, text: &str| MarkerView {
            at: Time(at),
            text: text.to_owned(),
            seq: None,
            is_recovery: false,
        };
        let all = [
            (mark(100, "d"), Outcome::Held),
            (mark(10, "a"), Outcome::Held),
            (mark(90, "b"), Outcome::Held),
            (mark(98, "c"), Outcome::Failed),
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
    }
}
