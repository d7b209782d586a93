//! Draws clocks and timestamps on one time axis, with a lane for each.
//!
//! Two lines cross all lanes: the true time and the commit timestamp. A clock is within its bound if
//! its bar covers the first line. Commit wait ends once the coordinator's whole bar has passed the
//! second line, and an audit sees the transfer if its timestamp is on or beyond that line.

use std::ops::Range;

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::clocks::{ClockReading, ClocksView, Timestamp};
use shardlab_layout::precision::Precision;
use shardlab_ui::closeup::CloseupOptions;
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

pub(super) const MICROS_PER_MILLI: u64 = 1_000;
const MAX_CLOCKS: usize = 5;
const MAX_TICKS: u64 = 8;
/// The axis holds still during this last part of a run, which is where a lesson plays.
const STEADY_MICROS: u64 = 65_000;
/// The axis ends on multiples of this, so that it does not move with every event.
const AXIS_STEP_MICROS: u64 = 20_000;

/// One line of the chart. Times are in microseconds.
#[derive(Default)]
struct Lane {
    /// The name by which a lesson highlights the lane.
    part: String,
    title: String,
    class: &'static str,
    /// The position of the dot; `None` while the timestamp has not been chosen.
    time: Option<u64>,
    /// The position of a hybrid clock that has been pushed ahead of the dot.
    hybrid: Option<u64>,
    /// Whether a line shows the dot's distance from the true time.
    is_clock: bool,
    /// The extent of the bar: a clock's assumed error, or an audit's uncertainty interval.
    interval: Option<Range<u64>>,
    value: String,
    remark: String,
}

/// Whole milliseconds, unless the bound is finer or the timestamps that the protocol compares would
/// look equal.
pub(super) fn precision(clocks: &ClocksView) -> Precision {
    let compared = [
        clocks.commit.map(|commit| commit.physical),
        clocks.audit.map(|audit| audit.timestamp.physical),
        clocks.audit.and_then(|audit| audit.uncertain_until),
    ];
    let times = compared.into_iter().flatten().map(|time| time.0);
    Precision::MILLISECONDS.exact_for(clocks.max_error.0).distinguishing(times)
}

pub(super) fn format_timestamp(
    Timestamp { physical, logical }: Timestamp,
    precision: Precision,
) -> String {
    match logical {
        0 => precision.format(physical.0),
        _ => format!("{} #{logical}", precision.format(physical.0)),
    }
}

/// A clock whose real error exceeds the assumed bound is drawn as a fault.
fn clock_lane(clocks: &ClocksView, reading: &ClockReading, precision: Precision) -> Lane {
    let (wall, now, bound) = (reading.wall.0, clocks.true_time.0, clocks.max_error.0);
    let (name, error) = (short_name(&reading.node), wall.abs_diff(now));
    let is_faulty = error > bound;
    // An error beyond the bound must not be rounded down to the bound.
    let error_precision =
        if is_faulty { precision.distinguishing([error, bound]) } else { precision };
    let direction = if wall > now { "fast" } else { "slow" };
    let remark = match reading.hybrid {
        Some(hybrid) => format!("has seen {}", precision.format(hybrid.physical.0)),
        None if !is_faulty && error < MICROS_PER_MILLI / 2 => String::new(),
        None => format!("{} {direction}", error_precision.format(error)),
    };
    Lane {
        part: format!("clock {name}"),
        // Only audits use the client's clock.
        title: if name == "c" { "auditor" } else { name }.to_owned(),
        class: if is_faulty { "fault" } else { "" },
        time: Some(wall),
        hybrid: reading.hybrid.map(|hybrid| hybrid.physical.0),
        is_clock: true,
        interval: Some(wall.saturating_sub(bound)..wall.saturating_add(bound)),
        value: precision.format(wall),
        remark,
    }
}

fn timestamp_lane(
    title: &str,
    class: &'static str,
    timestamp: Option<Timestamp>,
    precision: Precision,
) -> Lane {
    Lane {
        part: title.to_lowercase(),
        title: title.to_owned(),
        class,
        time: timestamp.map(|timestamp| timestamp.physical.0),
        value: timestamp.map_or_default(|timestamp| format_timestamp(timestamp, precision)),
        ..Lane::default()
    }
}

fn lanes(clocks: &ClocksView, options: &CloseupOptions<'_>) -> Vec<Lane> {
    let precision = precision(clocks);
    let now = timestamp_lane(
        "True time",
        "",
        Some(Timestamp { physical: clocks.true_time, logical: 0 }),
        precision,
    );
    let mut commit = timestamp_lane("Commit timestamp", "good", clocks.commit, precision);
    if clocks.is_in_commit_wait {
        commit.remark = "waiting for it to pass".to_owned();
    }
    let mut audit = timestamp_lane(
        "Audit timestamp",
        "moved",
        clocks.audit.map(|audit| audit.timestamp),
        precision,
    );
    if let Some(snapshot) = clocks.audit {
        if let Some(limit) = snapshot.uncertain_until {
            audit.interval = Some(snapshot.timestamp.physical.0..limit.0);
            audit.remark = format!("uncertain to {}", precision.format(limit.0));
        } else if snapshot.has_restarted {
            audit.remark = "after a restart".to_owned();
        }
    }
    let shown = clocks.readings.iter().filter(|reading| !options.hides(short_name(&reading.node)));
    let readings = shown.take(MAX_CLOCKS).map(|reading| clock_lane(clocks, reading, precision));
    [now].into_iter().chain(readings).chain([commit, audit]).collect()
}

/// A nonempty range that covers everything in the lanes, and the `extra_times`.
fn axis(lanes: &[Lane], extra_times: &[u64]) -> Range<u64> {
    let intervals = lanes.iter().filter_map(|lane| lane.interval.as_ref());
    let ends = intervals.flat_map(|interval| [interval.start, interval.end]);
    let dots = lanes.iter().flat_map(|lane| [lane.time, lane.hybrid]).flatten();
    let times = Vec::from_iter(ends.chain(dots).chain(extra_times.iter().copied()));
    let round_down = |time: Option<&u64>| time.map_or(0, |time| time - time % AXIS_STEP_MICROS);
    let start = round_down(times.iter().min());
    let last = times.iter().max().map_or(0, |time| time.saturating_sub(1)).max(start);
    start..round_down(Some(&last)).saturating_add(AXIS_STEP_MICROS)
}

/// The first and last readings of every clock during the steady part of the run. Empty before it.
/// They are extrapolated from the present readings, and serve only to size the axis.
fn steady_extremes(lanes: &[Lane], now: u64, run_end: u64) -> Vec<u64> {
    let remaining = run_end.saturating_sub(now);
    let Some(elapsed) = STEADY_MICROS.checked_sub(remaining) else { return Vec::new() };
    let clocks = lanes.iter().filter(|lane| lane.is_clock);
    let extents =
        clocks.filter_map(|lane| lane.interval.clone().or(lane.time.map(|time| time..time)));
    let extents = extents.chain(std::iter::once(now..now));
    extents
        .flat_map(|extent| {
            [extent.start.saturating_sub(elapsed), extent.end.saturating_add(remaining)]
        })
        .collect()
}

pub(super) fn chart(player: Player, clocks: &ClocksView) -> AnyView {
    let (mut lanes, shows_bounds) = player.text.with(|scenario| {
        let options = CloseupOptions::parse(scenario);
        (lanes(clocks, &options), !options.hides("bounds"))
    });
    if !shows_bounds {
        for lane in &mut lanes {
            lane.interval = None;
            // Without a bound, no clock can exceed it.
            if lane.is_clock {
                lane.class = "";
            }
        }
    }
    let now = clocks.true_time.0;
    let run_end = player.read(|session| session.end().0);
    let axis = axis(&lanes, &steady_extremes(&lanes, now, run_end));
    let percent =
        |micros: u64| format!("{:.2}%", micros as f64 * 100.0 / (axis.end - axis.start) as f64);
    let mark = |class: &'static str, span: Range<u64>| {
        view! { <i class=class style:left=percent(span.start - axis.start) style:width=percent(span.end - span.start)></i> }
    };
    let point = |class: &'static str, time: u64| mark(class, time..time);
    let rows = lanes.into_iter().map(|lane| {
        let is_highlighted = highlights_part(player, &lane.part);
        view! {
            <div class=format!("bank-lane {}", lane.class) data-unset=lane.time.is_none() data-evidence=is_highlighted>
                <span>{lane.title}</span>
                <div aria-hidden="true">
                    {lane.interval.map(|interval| mark("bank-interval", interval))}
                    {lane.time.filter(|_| lane.is_clock).map(|time| mark("bank-skew", time.min(now)..time.max(now)))}
                    {point("bank-now", now)}
                    {clocks.commit.map(|commit| point("bank-commit", commit.physical.0))}
                    {lane.hybrid.map(|time| point("bank-dot bank-hybrid", time))}
                    {lane.time.map(|time| point("bank-dot", time))}
                </div>
                <span><b>{lane.value}</b>" "<small>{lane.remark}</small></span>
            </div>
        }
    });
    let tick_step =
        ((axis.end - axis.start) / AXIS_STEP_MICROS).div_ceil(MAX_TICKS).max(1) * AXIS_STEP_MICROS;
    let tick_offsets = (0..=(axis.end - axis.start) / tick_step).map(|index| index * tick_step);
    let ticks = tick_offsets.map(|offset| {
        view! { <small style:left=percent(offset)>{((axis.start + offset) / MICROS_PER_MILLI).to_string()}</small> }
    });
    let legend = format!(
        "Each clock assumes that the true time is within its bar: ± {}.",
        Precision::MILLISECONDS.exact_for(clocks.max_error.0).format(clocks.max_error.0)
    );
    view! {
        <div class="closeup-card bank-clocks">
            {rows.collect_view()}
            <div class="bank-lane bank-axis" aria-hidden="true"><span></span><div>{ticks.collect_view()}</div></div>
            <p class="closeup-label">{legend}</p>
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::{Duration, Time};
    use wasm_bindgen_test::wasm_bindgen_test;

    fn clocks(reading: ClockReading) -> ClocksView {
        ClocksView {
            true_time: Time(100_000),
            max_error: Duration(400),
            readings: vec![reading],
            commit: None,
            is_in_commit_wait: false,
            audit: None,
        }
    }

    #[wasm_bindgen_test]
    fn a_clock_just_beyond_a_small_bound_states_its_error() {
        let clocks = clocks(ClockReading { node: "n1".into(), wall: Time(100_440), hybrid: None });
        let lane = &lanes(&clocks, &CloseupOptions::default())[1];
        assert_eq!((lane.class, lane.remark.as_str()), ("fault", "0.44 ms fast"));
    }

    #[wasm_bindgen_test]
    fn the_axis_covers_a_hybrid_clock() {
        let hybrid = Some(Timestamp { physical: Time(300_000), logical: 1 });
        let clocks = clocks(ClockReading { node: "n1".into(), wall: Time(100_000), hybrid });
        assert!(axis(&lanes(&clocks, &CloseupOptions::default()), &[]).end >= 300_000);
    }
}
