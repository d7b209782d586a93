//! The timeline, which shows the whole run on one time axis and lets the user seek in it.
//!
//! It consists of horizontal *lanes*: faults, protocol events and captions, client operations, one
//! metric, and verdicts. A lab may add a lane for each of its clusters, as Raft does for its terms;
//! the style sheet names all such lanes after terms. The part of the run beyond the frontier is
//! shaded. The crate's documentation defines the other terms.

use crate::panels::verdicts::{self, OutcomeStyle};
use leptos::html;
use leptos::prelude::*;
use web_sys::WheelEvent;

use super::series::{SeriesChart, points, series_label, series_names};
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::{MarkGroup, TimeScale, group_marks, labels_fit, ticks};
use shardlab_layout::unit;
use shardlab_ui::lab::{Labs, TimelineLane};
use shardlab_ui::player::session::{
    MarkerView, OperationBar, Outcome, SeriesView, Session, TimelineLanes,
};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::scrubber::{ScrubAction, Scrubber, ScrubberTimes};

/// The height of the operations lane. This and all other lengths here are in pixels.
const BARS_HEIGHT: f64 = 26.0;
const SERIES_HEIGHT: f64 = 40.0;
const MAX_TOOLTIP_LINES: usize = 8;
/// Minimum distance between axis ticks, in pixels.
const MIN_TICK_GAP: f64 = 92.0;
/// A marker's label is not measured, but estimated from these two lengths.
const LABEL_PADDING: f64 = 16.0;
const LABEL_CHAR_WIDTH: f64 = 6.4;
/// A tick label this close to the right edge is aligned to the left of its tick.
const LAST_TICK_MARGIN: f64 = 40.0;
/// With more lab-specific lanes than this, each is drawn thinner.
const MAX_FULL_HEIGHT_LANES: usize = 3;
/// The wheel distance that zooms by a factor of e.
const WHEEL_DELTA_PER_ZOOM: f64 = 400.0;

/// A lane that a lab adds for one of its clusters.
struct ClusterLane {
    cluster: usize,
    lane: TimelineLane,
}

fn cluster_lanes(labs: &Labs, session: &Session) -> Vec<ClusterLane> {
    let mut lanes = Vec::new();
    for lab_ui in labs.views {
        let Some(lane) = lab_ui.timeline_lane else { continue };
        let clusters = (lab_ui.clusters)(session).into_iter();
        lanes.extend(clusters.map(|cluster| ClusterLane { cluster, lane }));
    }
    lanes
}

/// A single lab-specific lane uses the lab's title; several use their clusters' names.
fn cluster_lane_titles(labs: &Labs, session: &Session) -> Vec<String> {
    let lanes = cluster_lanes(labs, session);
    if let [only] = &lanes[..] {
        return vec![only.lane.title.to_owned()];
    }
    let name = |lane: &ClusterLane| {
        let cluster = session.scenario().clusters.get(lane.cluster);
        cluster.map_or_else(String::new, |cluster| cluster.name.clone())
    };
    lanes.iter().map(name).collect()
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
    let series = Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| session.series(&selected_series.get()).unwrap_or_default())
    });
    // The first and last time shown, or `None` for the whole run.
    let zoom_range = RwSignal::new(None::<(u64, u64)>);
    let scale = Memo::new(move |_| {
        let (start, range_end) = zoom_range.get().unwrap_or((0, end.get()));
        TimeScale::new(start, range_end, size.get().width)
    });
    let playhead_fraction =
        Memo::new(move |_| scale.get().x(player.render_time()) / scale.get().width);
    let time_label = Memo::new(move |_| unit::precise_timestamp(player.render_time()));
    let scrubber_times = Memo::new(move |_| ScrubberTimes {
        now_ms: player.render_time() as f64 / 1e3,
        end_ms: end.get() as f64 / 1e3,
    });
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
        let zoomed = current_scale.zoom(x, f64::exp(-delta / WHEEL_DELTA_PER_ZOOM), run_end);
        let shows_whole_run = zoomed.start == 0 && zoomed.end >= run_end;
        zoom_range.set((!shows_whole_run).then_some((zoomed.start, zoomed.end)));
    };
    let lane_clusters = player.watch_text(move |session| {
        let lanes = cluster_lanes(player.labs, session);
        lanes.into_iter().map(|lane| lane.cluster).collect::<Vec<_>>()
    });
    let cluster_lane = move |cluster: usize| {
        let lanes = player.read(|session| cluster_lanes(player.labs, session));
        let ClusterLane { lane, .. } = lanes.into_iter().find(|lane| lane.cluster == cluster)?;
        Some(untrack(|| (lane.view)(player, cluster, scale, computed_until)))
    };
    let has_many_lanes = move || lane_clusters.with(Vec::len) > MAX_FULL_HEIGHT_LANES;
    let faults = Memo::new(move |_| lane_data.with(|lanes| lanes.faults.clone()));
    let annotations = Memo::new(move |_| lane_data.with(annotation_markers));
    let bucket_micros = Memo::new(move |_| lane_data.with(|lanes| lanes.bucket_width.0));
    let bars = Memo::new(move |_| lane_data.with(|lanes| lanes.operations.clone()));
    let current_value = move || {
        player.coarse_revision.track();
        series.with(|series| describe_value(series, player.clock.get_untracked()))
    };
    view! {
        <section class="timeline" aria-label="Timeline" data-role="timeline"
            class:many=has_many_lanes
            style=("--term-lane-count", move || lane_clusters.with(Vec::len).to_string())>
            <LaneNames player />
            <SeriesPicker player selected_series />
            <div class="lanes" node_ref=lanes_element on:wheel=zoom_on_wheel>
                <Scrubber fraction=playhead_fraction time_label=time_label times=scrubber_times
                    on_scrub=scrub>
                    <Axis scale=scale />
                    <Marks player=player scale=scale class="fault" marks=faults />
                    <Marks player=player scale=scale class="note" marks=annotations />
                    <For each=move || lane_clusters.get() key=|index| *index children=cluster_lane />
                    <Operations scale=scale bucket_micros=bucket_micros bars=bars />
                    <div class="lane lane-series">
                        <SeriesChart series=series scale=scale height=SERIES_HEIGHT />
                    </div>
                    <VerdictMarks player=player scale=scale lanes=lane_data />
                    <UncomputedShade scale computed_until end />
                </Scrubber>
            </div>
            <Show when=move || zoom_range.get().is_some()>
                <button type="button" class="button small timeline-reset-zoom"
                    on:click=move |_| zoom_range.set(None)>"Reset zoom"</button>
            </Show>
            <p class="visually-hidden">{current_value}</p>
        </section>
    }
}

/// The column of labels to the left of the lanes.
#[component]
fn LaneNames(player: Player) -> impl IntoView {
    let titles = player.watch_text(move |session| cluster_lane_titles(player.labs, session));
    let cluster_lane_names = move || {
        let titles = titles.get().into_iter();
        titles.map(|name| view! { <li class="lane-terms">{name}</li> }).collect_view()
    };
    let failures = move || {
        let count = player
            .timeline_lanes
            .with(|lanes| lanes.operations.iter().map(|bar| bar.failed).sum::<u32>());
        format!("{} failed", unit::count(f64::from(count)))
    };
    view! {
        <ul class="lane-names" aria-hidden="true">
            <li class="lane-axis"></li>
            <li>"Faults"</li>
            <li>"Events"</li>
            {cluster_lane_names}
            <li class="lane-operations" title=failures>"Operations"</li>
            <li class="lane-series">" "</li>
            <li>"Verdicts"</li>
        </ul>
    }
}

/// The menu that selects the metric to plot, which also serves as the label of its lane.
#[component]
fn SeriesPicker(player: Player, selected_series: RwSignal<String>) -> impl IntoView {
    let metric_names = player.watch_text(move |session| series_names(player.labs, session));
    let option = move |name: String| {
        let selected = name == selected_series.get();
        let label = series_label(&name);
        view! { <option value=name prop:selected=selected>{label}</option> }
    };
    view! {
        <label class="series-picker" hidden=move || metric_names.with(Vec::is_empty)>
            <span class="visually-hidden">"Metric to plot"</span>
            <select
                data-role="series"
                on:change=move |event| selected_series.set(event_target_value(&event))
                on:keydown=|event| event.stop_propagation()
            >
                {move || metric_names.get().into_iter().map(option).collect_view()}
            </select>
        </label>
    }
}

/// Covers the part of the run that has not been simulated yet.
#[component]
fn UncomputedShade(
    scale: Memo<TimeScale>,
    computed_until: Memo<u64>,
    end: Memo<u64>,
) -> impl IntoView {
    let left = move || {
        let scale = scale.get();
        format!("{}px", format_px(scale.x(computed_until.get()).clamp(0.0, scale.width)))
    };
    let display = move || if computed_until.get() < end.get() { "block" } else { "none" };
    view! {
        <div class="unknown" aria-hidden="true" title="Not computed yet" style:left=left
            style:display=display></div>
    }
}

/// Pauses at a marker's time, and selects its event if it has one.
fn jump_to(player: Player, micros: u64, seq: Option<u32>) {
    player.pause();
    player.seek(micros);
    if let Some(seq) = seq {
        player.selection.set(vec![SelectedItem::Event(seq)]);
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
    let points = points(series);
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
                        let class = if tick.x > scale.width - LAST_TICK_MARGIN { "tick last" } else { "tick" };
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
fn Marks(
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

/// The SVG path data of all bars. One path per color is much cheaper than one element per bar.
#[derive(Default, PartialEq)]
struct OperationPaths {
    succeeded: String,
    failed: String,
}

fn operation_paths(bars: &[OperationBar], bucket_micros: u64, scale: TimeScale) -> OperationPaths {
    const HEADROOM: f64 = 2.0;
    // These keep any nonzero count visible.
    const MIN_HEIGHT: f64 = 1.5;
    const MIN_WIDTH: f64 = 0.6;
    const GAP_BETWEEN_BARS: f64 = 0.4;

    let max = bars.iter().map(|bar| bar.succeeded + bar.failed).max().unwrap_or(0).max(1);
    let height_of = |count: u32| match count {
        0 => 0.0,
        _ => (f64::from(count) / f64::from(max) * (BARS_HEIGHT - HEADROOM)).max(MIN_HEIGHT),
    };
    let mut paths = OperationPaths::default();
    for (index, bar) in bars.iter().enumerate() {
        let left = scale.x(index as u64 * bucket_micros);
        let right = scale.x((index as u64 + 1) * bucket_micros);
        if right < 0.0 || left > scale.width || bar.succeeded + bar.failed == 0 {
            continue;
        }
        let width = (right - left - GAP_BETWEEN_BARS).max(MIN_WIDTH);
        let rectangle = |bottom: f64, height: f64| {
            let [left, bottom, width, height] = [left, bottom, width, height].map(format_px);
            format!("M{left} {bottom}v-{height}h{width}v{height}z")
        };
        let succeeded_height = height_of(bar.succeeded);
        paths.succeeded.push_str(&rectangle(BARS_HEIGHT, succeeded_height));
        paths.failed.push_str(&rectangle(BARS_HEIGHT - succeeded_height, height_of(bar.failed)));
    }
    paths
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
        bars.with(|bars| operation_paths(bars, bucket_micros.get(), scale))
    });
    view! {
        <div class="lane lane-operations">
            <svg width=move || format_px(scale.get().width) height=format_px(BARS_HEIGHT) role="img" aria-label="Successful and failed client operations over time">
                <path class="operations-good" d=move || paths.with(|paths| paths.succeeded.clone())></path>
                <path class="operations-bad" d=move || paths.with(|paths| paths.failed.clone())></path>
            </svg>
        </div>
    }
}

const VERDICT_MARKER_WIDTH: f64 = 10.0;

/// Stands for verdicts with the same outcome at about the same time.
struct VerdictMarker {
    x: f64,
    outcome: Outcome,
    micros: u64,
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
        let (micros, outcome) = (mark.at.0, *outcome);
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
        let OutcomeStyle { class, symbol, .. } = verdicts::outcome_style(marker.outcome);
        let class = format!("mark {class}");
        let VerdictMarker { x, micros, seq, label, .. } = marker;
        view! {
            <button type="button" class=class data-mark="verdict" data-at=micros tabindex="-1" title=label.clone()
                style:left=format!("{}px", format_px(x)) on:click=move |_| jump_to(player, micros, seq)>
                <span class="mark-symbol" aria-hidden="true">{symbol}</span>
                <span class="visually-hidden">{label.clone()}</span>
            </button>
        }
    };
    let markers = move || {
        let mut revealed = lanes.with(|lanes| lanes.verdicts.clone());
        let (all_hidden, hidden_from) = (all_hidden.get(), hidden_from.get());
        revealed
            .retain(|(marker, _)| !all_hidden && hidden_from.is_none_or(|from| marker.at < from));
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
