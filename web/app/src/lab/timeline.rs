//! The timeline, which shows the run on one time axis and lets the user seek in it.
//!
//! A run with traffic has the [strip](super::strip) above its axis. Actions and violations are
//! marked on top of both. Expanding the timeline adds horizontal *lanes*: faults, protocol events
//! and captions, and verdicts. A lab may add a lane for each of its clusters, as Raft does for its
//! terms; the style sheet names all such lanes after terms. The crate's documentation defines the
//! other terms.
//!
//! An endless run shows the half minute around the playhead, unless the user asks for all of it.
//!
//! This file arranges the parts and handles seeking and zooming. Its submodules draw the marks.

pub mod actions;
pub mod markers;
pub mod verdict_markers;
pub mod violations;

use std::ops::Range;

use leptos::html;
use leptos::prelude::*;
use web_sys::WheelEvent;

use self::actions::{Axis, Outages};
use self::markers::{Marks, annotation_markers};
use self::verdict_markers::VerdictMarks;
use self::violations::ViolationMarks;
use super::strip::{Strip, StripLegend, StripTitle, StripValues, Traffic, WhatIfKey};
use shardlab_layout::point::{Size, format_px};
use shardlab_layout::timeline::{TimeScale, following_window, growing_axis_end};
use shardlab_layout::unit;
use shardlab_ui::lab::{Labs, TimelineLane};
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::scrubber::{ScrubAction, Scrubber, ScrubberTimes};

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
    for lab_ui in labs.views() {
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

/// The time of the playhead. During playback, the caller reruns only a few times a second.
#[must_use]
pub fn coarse_time(player: Player) -> u64 {
    player.run_revision.track();
    if !player.playing.get() {
        player.clock.track();
    } else if !player.read(Session::is_endless) {
        // Only an endless run keeps changing `run_revision` as it plays.
        player.coarse_revision.track();
    }
    player.clock.get_untracked()
}

/// The part of an endless run that is shown by default; `None` for a run that ends.
fn watch_window(player: Player, size: Memo<Size>) -> Memo<Option<Range<u64>>> {
    Memo::new(move |previous: Option<&Option<Range<u64>>>| {
        let start = previous.and_then(Option::as_ref).map_or(0, |window| window.start);
        let (now, width) = (coarse_time(player), size.get().width);
        player.read(|session| {
            // A seek replays from an earlier checkpoint, which must not drag the window along.
            let playhead = now.max(session.seek_target().min(session.frontier_time()).0);
            session.is_endless().then(|| following_window(start, playhead, session.end().0, width))
        })
    })
}

#[component]
pub fn Timeline(
    player: Player,
    /// Whether the lanes are shown.
    #[prop(into, optional)]
    is_expanded: Signal<bool>,
    /// Opens the list of verdicts, which has the proof of a broken invariant.
    #[prop(optional)]
    on_verdicts: Option<Callback<()>>,
) -> impl IntoView {
    let lanes_element = NodeRef::<html::Div>::new();
    let size = use_element_size(lanes_element);
    let end = player.watch_whole_run(axis_end);
    // `None` shows the default range, even if an edit changes the length of the run.
    let zoom_range = RwSignal::new(None::<ZoomRange>);
    let window = watch_window(player, size);
    let shows_whole_run = RwSignal::new(false);
    let scale = Memo::new(move |_| {
        let zoomed = zoom_range.get().map(|range| range.start..range.end);
        let window = window.get().filter(|_| !shows_whole_run.get());
        let range = zoomed.or(window).unwrap_or(0..end.get());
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
    let traffic = Traffic::watch(player, scale);
    view! {
        <section class="timeline" aria-label="Timeline" data-role="timeline"
            class:has-strip=move || traffic.exists()>
            <Show when=move || traffic.exists()><StripTitle player /></Show>
            <Show when=move || traffic.is_comparison()><StripLegend traffic /></Show>
            <WhatIfKey traffic />
            <div class="timeline-names">
                <Show when=move || is_expanded.get()><LaneNames player /></Show>
                <Show when=move || traffic.exists()><StripValues player traffic /></Show>
            </div>
            <div class="lanes" node_ref=lanes_element on:wheel=zoom_on_wheel>
                <Scrubber fraction=playhead_fraction time_label=time_label times=scrubber_times
                    on_scrub=scrub>
                    <Show when=move || is_expanded.get()><Lanes player scale /></Show>
                    <div class="timeline-plot">
                        <Show when=move || traffic.exists()><Strip traffic /></Show>
                        <Outages player scale />
                        <Axis player scale />
                        <ViolationMarks player scale on_verdicts />
                    </div>
                    <UncomputedShade player scale />
                </Scrubber>
            </div>
        </section>
        <RangeButtons player window zoom_range shows_whole_run />
    }
}

/// The buttons that change the visible range of time.
#[component]
fn RangeButtons(
    player: Player,
    window: Memo<Option<Range<u64>>>,
    zoom_range: RwSignal<Option<ZoomRange>>,
    shows_whole_run: RwSignal<bool>,
) -> impl IntoView {
    let live_edge = player.watch_whole_run(|session| session.end().0);
    let exceeds_window = Memo::new(move |_| {
        window.get().is_some_and(|window| window.start > 0 || window.end < live_edge.get())
    });
    let toggle_whole_run = move |()| {
        zoom_range.set(None);
        shows_whole_run.update(|is_shown| *is_shown = !*is_shown);
    };
    view! {
        <div class="timeline-range">
            <span class="timeline-hint">"Drag the chart to rewind"</span>
            <Show when=move || zoom_range.get().is_some()>
                <Button label="Reset zoom" class="small" on_press=move |()| zoom_range.set(None) />
            </Show>
            <Show when=move || exceeds_window.get() || shows_whole_run.get()>
                <Button label="Show whole run" class="small" data_role="whole-run"
                    pressed=shows_whole_run on_press=toggle_whole_run />
            </Show>
        </div>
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

/// The lanes, from top to bottom. `LaneNames` must list them in the same order.
#[component]
fn Lanes(player: Player, scale: Memo<TimeScale>) -> impl IntoView {
    let computed_until = player.watch_whole_run(|session| session.frontier_time().0);
    let lane_clusters = player.watch_text(move |session| {
        let lanes = cluster_lanes(player.labs, session);
        lanes.into_iter().map(|lane| lane.cluster).collect::<Vec<_>>()
    });
    let has_many_lanes = move || lane_clusters.with(Vec::len) > MAX_FULL_HEIGHT_LANES;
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
        <div class:many-lanes=has_many_lanes>
            <Marks player=player scale=scale class="fault" marks=faults />
            <Marks player=player scale=scale class="note" marks=annotations />
            <For each=move || lane_clusters.get() key=|index| *index children=cluster_lane />
            <VerdictMarks player=player scale=scale lanes=lane_data />
        </div>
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
    view! {
        <ul class="lane-names" aria-hidden="true">
            <li>"Faults"</li>
            <li>"Events"</li>
            {cluster_lane_names}
            <li>"Verdicts"</li>
        </ul>
    }
}

/// Covers the part of a finite run that has not been simulated yet.
#[component]
fn UncomputedShade(player: Player, scale: Memo<TimeScale>) -> impl IntoView {
    let uncomputed_from = player.watch_whole_run(|session| {
        let frontier = session.frontier_time();
        (!session.is_endless() && frontier < session.end()).then_some(frontier.0)
    });
    let left = move || {
        let scale = scale.get();
        pixels(scale.x(uncomputed_from.get().unwrap_or(0)).clamp(0.0, scale.width))
    };
    view! { <div class="unknown" hidden=move || uncomputed_from.get().is_none() style:left=left></div> }
}

/// A length for a style property.
fn pixels(length: f64) -> String {
    format!("{}px", format_px(length))
}

/// Pauses at a marker's time, and selects its event if it has one.
pub fn jump_to(player: Player, micros: u64, seq: Option<u32>) {
    player.pause();
    player.seek(micros);
    if let Some(seq) = seq {
        player.selection.set(vec![SelectedItem::Event(seq)]);
    }
}
