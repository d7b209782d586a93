//! The timeline, which shows the whole run on one time axis and lets the user seek in it.
//!
//! It consists of horizontal *lanes*: faults, protocol events and captions, client operations, one
//! metric, and verdicts. A lab may add a lane for each of its clusters, as Raft does for its terms;
//! the style sheet names all such lanes after terms. The part of the run beyond the frontier is
//! shaded. The crate's documentation defines the other terms.
//!
//! The axis of an endless run grows in steps, and can be narrowed to the last minute.
//!
//! This file arranges the lanes and handles seeking and zooming. Its submodules draw the lanes.

pub mod markers;
pub mod operations;
pub mod verdict_markers;

use leptos::html;
use leptos::prelude::*;
use web_sys::WheelEvent;

use self::markers::{Marks, annotation_markers};
use self::operations::Operations;
use self::verdict_markers::VerdictMarks;
use super::series::{SeriesChart, default_series, points, series_label, series_names};
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::{TimeScale, growing_axis_end, last_minute, ticks};
use shardlab_layout::unit;
use shardlab_ui::lab::{Labs, TimelineLane};
use shardlab_ui::player::session::{SeriesView, Session};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::scrubber::{ScrubAction, Scrubber, ScrubberTimes};

/// This and all other lengths here are in pixels.
const SERIES_HEIGHT: f64 = 40.0;
/// Minimum distance between axis ticks, in pixels.
const MIN_TICK_GAP: f64 = 92.0;
/// A tick label this close to the right edge is aligned to the left of its tick.
const LAST_TICK_MARGIN: f64 = 40.0;
/// With more lab-specific lanes than this, each is drawn thinner.
const MAX_FULL_HEIGHT_LANES: usize = 3;
/// The wheel distance that zooms by a factor of e.
const WHEEL_DELTA_PER_ZOOM: f64 = 400.0;

/// The first and last time shown, in microseconds.
#[derive(Clone, Copy)]
struct ZoomRange {
    start: u64,
    end: u64,
}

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

/// The last time on the axis of the whole run, in microseconds.
#[must_use]
pub fn axis_end(session: &Session) -> u64 {
    if session.is_endless() {
        growing_axis_end(session.end().max(session.seek_target()).0)
    } else {
        session.end().0
    }
}

#[component]
pub fn Timeline(
    player: Player,
    /// The name of the metric to draw.
    selected_series: RwSignal<String>,
) -> impl IntoView {
    let lanes_element = NodeRef::<html::Div>::new();
    let size = use_element_size(lanes_element);
    let end = player.watch_whole_run(axis_end);
    let computed_until = player.watch_whole_run(|session| session.frontier_time().0);
    let series = Memo::new(move |_| {
        player.run_revision.track();
        player.read(|session| session.series(&selected_series.get()).unwrap_or_default())
    });
    // `None` shows the whole run, even if an edit changes its length.
    let zoom_range = RwSignal::new(None::<ZoomRange>);
    // `None` unless the run is endless and has outgrown its first minute.
    let recent_range = player.watch_whole_run(|session| {
        Some(last_minute(session.end().0)).filter(|range| session.is_endless() && range.start > 0)
    });
    let shows_last_minute = RwSignal::new(false);
    let toggle_last_minute = move |()| {
        zoom_range.set(None);
        shows_last_minute.update(|is_shown| *is_shown = !*is_shown);
    };
    let scale = Memo::new(move |_| {
        let zoomed = zoom_range.get().map(|range| range.start..range.end);
        let recent = recent_range.get().filter(|_| shows_last_minute.get());
        let range = zoomed.or(recent).unwrap_or(0..end.get());
        TimeScale::new(range.start, range.end, size.get().width)
    });
    let playhead_fraction =
        Memo::new(move |_| scale.get().x(player.render_time()) / scale.get().width);
    let time_label = Memo::new(move |_| unit::precise_timestamp(player.render_time()));
    let scrubber_times = Memo::new(move |_| ScrubberTimes {
        now_ms: player.render_time() as f64 / 1e3,
        end_ms: end.get() as f64 / 1e3,
    });
    let scrub = move |action: ScrubAction| seek(player, action, scale.get_untracked());
    let zoom_on_wheel = move |event: WheelEvent| {
        // Without a modifier key, the wheel scrolls the page as usual.
        if event.ctrl_key() || event.meta_key() || event.shift_key() {
            event.prevent_default();
            let (scale, run_end) = (scale.get_untracked(), end.get_untracked());
            zoom_range.set(zoom(&event, lanes_element, scale, run_end));
        }
    };
    let lane_clusters = player.watch_text(move |session| {
        let lanes = cluster_lanes(player.labs, session);
        lanes.into_iter().map(|lane| lane.cluster).collect::<Vec<_>>()
    });
    let has_many_lanes = move || lane_clusters.with(Vec::len) > MAX_FULL_HEIGHT_LANES;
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
                    <Lanes player scale lane_clusters computed_until series />
                    <UncomputedShade scale computed_until end />
                </Scrubber>
            </div>
            <Show when=move || recent_range.with(Option::is_some)>
                <Button label="Last minute" class="small timeline-range" data_role="last-minute"
                    pressed=shows_last_minute on_press=toggle_last_minute />
            </Show>
            <Show when=move || zoom_range.get().is_some()>
                <button type="button" class="button small timeline-reset-zoom"
                    on:click=move |_| zoom_range.set(None)>"Reset zoom"</button>
            </Show>
            <p class="visually-hidden">{current_value}</p>
        </section>
    }
}

/// Moves the playhead as the scrubber asks. Its fractions are of the visible range, `scale`.
fn seek(player: Player, action: ScrubAction, scale: TimeScale) {
    // Start from the target of any unfinished seek, so that repeated key presses add up.
    let now = player.read(Session::seek_target).0 as f64;
    match action {
        ScrubAction::SeekTo(fraction) => {
            // A drag stops at the live edge, or the axis would keep growing under the pointer.
            let end = player.read(|session| session.end().max(session.seek_target()));
            player.seek(scale.time(fraction * scale.width).min(end.0));
        }
        ScrubAction::SeekBy(fraction) => {
            player.seek((now + fraction * (scale.end - scale.start)).max(0.0) as u64);
        }
        ScrubAction::SeekToStart => player.seek(0),
        ScrubAction::SeekToEnd => player.go_to_end(),
        ScrubAction::EndDrag => {}
    }
}

/// The range to show after a turn of the wheel, which zooms around the pointer. Returns `None` if
/// that range is the whole run.
fn zoom(
    event: &WheelEvent,
    lanes_element: NodeRef<html::Div>,
    scale: TimeScale,
    run_end: u64,
) -> Option<ZoomRange> {
    // Browsers report the wheel as horizontal while Shift is held.
    let delta = if event.delta_y() == 0.0 { event.delta_x() } else { event.delta_y() };
    let pointer_x = lanes_element.get_untracked().map_or(0.0, |element| {
        f64::from(event.client_x()) - element.get_bounding_client_rect().left()
    });
    let zoomed = scale.zoom(pointer_x, f64::exp(-delta / WHEEL_DELTA_PER_ZOOM), run_end);
    let shows_whole_run = zoomed.start == 0 && zoomed.end >= run_end;
    (!shows_whole_run).then_some(ZoomRange { start: zoomed.start, end: zoomed.end })
}

/// The time axis and the lanes, from top to bottom. `LaneNames` must list them in the same order.
#[component]
fn Lanes(
    player: Player,
    scale: Memo<TimeScale>,
    /// The indices of the clusters that have a lane of their own.
    lane_clusters: Memo<Vec<usize>>,
    computed_until: Memo<u64>,
    series: Memo<SeriesView>,
) -> impl IntoView {
    // The data of the built-in lanes, whereas a `TimelineLane` draws a lab-specific one.
    let lane_data = player.timeline_lanes;
    let faults = Memo::new(move |_| lane_data.with(|lanes| lanes.faults.clone()));
    let annotations = Memo::new(move |_| lane_data.with(annotation_markers));
    let cluster_lane = move |cluster: usize| {
        let lanes = player.read(|session| cluster_lanes(player.labs, session));
        let ClusterLane { lane, .. } = lanes.into_iter().find(|lane| lane.cluster == cluster)?;
        Some(untrack(|| (lane.view)(player, cluster, scale, computed_until)))
    };
    view! {
        <Axis scale=scale />
        <Marks player=player scale=scale class="fault" marks=faults />
        <Marks player=player scale=scale class="note" marks=annotations />
        <For each=move || lane_clusters.get() key=|index| *index children=cluster_lane />
        <Operations scale=scale lanes=lane_data />
        <div class="lane lane-series">
            <SeriesChart series=series scale=scale height=SERIES_HEIGHT />
        </div>
        <VerdictMarks player=player scale=scale lanes=lane_data />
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
    // An edit may remove the selected series, for example by renaming its cluster. The menu would
    // then show its first entry beside an empty lane.
    Effect::new(move || {
        if !metric_names.with(|names| names.contains(&selected_series.get_untracked())) {
            selected_series.set(player.read(|session| default_series(player.labs, session)));
        }
    });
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

/// The value of the series at `now`, for screen readers.
fn describe_value(series: &SeriesView, now: u64) -> String {
    let points = points(series);
    shardlab_layout::series::value_at(&points, now)
        .map(|value| format!("{}: {}", series.name, unit::format_value(value, series.unit)))
        .unwrap_or_default()
}

#[component]
fn Axis(scale: Memo<TimeScale>) -> impl IntoView {
    let labels = move || {
        let scale = scale.get();
        let labels = ticks(scale, MIN_TICK_GAP).into_iter().map(|tick| {
            // The class `last` keeps a label near the right edge inside the lane.
            let class = if tick.x > scale.width - LAST_TICK_MARGIN { "tick last" } else { "tick" };
            let left = format!("{}px", format_px(tick.x));
            view! { <span class=class style:left=left>{tick.label}</span> }
        });
        labels.collect_view()
    };
    view! { <div class="lane lane-axis" aria-hidden="true">{labels}</div> }
}
