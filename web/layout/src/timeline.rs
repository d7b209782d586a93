//! The time axis that the playback timeline and the diagrams share: its mapping to pixels, its
//! ticks, and the grouping of marks that are too dense to draw separately.
//!
//! A *mark* is an event drawn on the axis. Times are in microseconds.

use std::ops::Range;

use super::{point, unit};

/// The shortest time range that zooming can reach.
const MIN_SPAN_MICROS: f64 = 50.0;
const MAX_TICK_INTERVALS: u64 = 200;
const SECOND: u64 = 1_000_000;
const MINUTE: u64 = 60 * SECOND;
/// The length of the visible part of an endless run, in which a second is wide enough to notice.
pub const WINDOW_MICROS: u64 = 30 * SECOND;
/// Replaces `WINDOW_MICROS` on an axis below `NARROW_AXIS` pixels.
const SHORT_WINDOW_MICROS: u64 = 15 * SECOND;
/// The window of a new run, which then grows in steps.
const FIRST_WINDOW_MICROS: u64 = 10 * SECOND;
const GROWTH_STEP: u64 = 2 * SECOND;
const NARROW_AXIS: f64 = 450.0;
const WINDOW_STEP: u64 = 5 * SECOND;
/// The width of a round mark that can be pressed, with its margin.
const BUTTON_WIDTH: f64 = 26.0;
/// The successive lengths of a growing axis, in minutes.
const AXIS_MINUTES: [u64; 14] = [1, 2, 3, 5, 10, 15, 30, 60, 120, 180, 300, 480, 720, 1_440];
/// A growing axis moves this long before the playhead would leave it.
const AXIS_HEADROOM: u64 = SECOND;
/// Intervals between ticks that are round on a clock, in seconds.
const CLOCK_STEPS: [u64; 13] =
    [10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 21_600, 43_200];

/// The end of the axis of an endless run that has reached `live_edge`. The axis grows in rare
/// steps, because marks that drift all the time are hard to read and to click.
#[must_use]
pub fn growing_axis_end(live_edge: u64) -> u64 {
    let mut lengths = AXIS_MINUTES.into_iter().map(|minutes| minutes * MINUTE);
    lengths.find(|length| live_edge + AXIS_HEADROOM <= *length).unwrap_or(live_edge)
}

/// The visible part of an endless run, which began at `start` until now. It moves in steps, and
/// only to keep `playhead` in view, so that it stays still under a pointer that drags or aims.
#[must_use]
pub fn following_window(start: u64, playhead: u64, live_edge: u64, width: f64) -> Range<u64> {
    // The width is zero until it is measured.
    let is_narrow = (1.0..NARROW_AXIS).contains(&width);
    let length = if is_narrow { SHORT_WINDOW_MICROS } else { WINDOW_MICROS };
    // A young run would leave most of a full window empty.
    let elapsed = (live_edge.max(playhead) + AXIS_HEADROOM / 2).next_multiple_of(GROWTH_STEP);
    if elapsed < length {
        return 0..elapsed.max(FIRST_WINDOW_MICROS);
    }
    let headroom = if playhead >= live_edge { AXIS_HEADROOM / 2 } else { 0 };
    let earliest = (playhead + headroom).next_multiple_of(WINDOW_STEP).saturating_sub(length);
    let latest = playhead - playhead % WINDOW_STEP;
    let start = start.clamp(earliest, latest);
    start..start + length
}

/// Maps `start..=end`, in microseconds, onto `width` pixels.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct TimeScale {
    pub start: f64,
    pub end: f64,
    pub width: f64,
}

impl TimeScale {
    /// Widens the scale to at least one microsecond and one pixel.
    #[must_use]
    pub fn new(start: u64, end: u64, width: f64) -> Self {
        let start = start as f64;
        Self { start, end: (end as f64).max(start + 1.0), width: width.max(1.0) }
    }

    #[must_use]
    pub fn x(self, time: u64) -> f64 {
        (time as f64 - self.start) / (self.end - self.start) * self.width
    }

    /// The time at pixel `x`, clamped to the scale's range.
    #[must_use]
    pub fn time(self, x: f64) -> u64 {
        let fraction = (x / self.width).clamp(0.0, 1.0);
        (self.start + fraction * (self.end - self.start)).round() as u64
    }

    #[must_use]
    pub fn contains(self, time: u64) -> bool {
        self.start <= time as f64 && time as f64 <= self.end
    }

    /// The time range after zooming by `factor` around pixel `x`, kept within `0..=limit`.
    #[must_use]
    pub fn zoom(self, x: f64, factor: f64, limit: u64) -> Range<u64> {
        let limit = limit.max(1) as f64;
        // The time under the pointer stays there, unless the range would leave the run.
        let anchor = self.start + (x / self.width).clamp(0.0, 1.0) * (self.end - self.start);
        let span = ((self.end - self.start) / factor).clamp(MIN_SPAN_MICROS.min(limit), limit);
        let start = (anchor - (x / self.width) * span).clamp(0.0, (limit - span).max(0.0));
        start.round() as u64..(start + span).round() as u64
    }
}

/// A labeled position on the time axis.
#[derive(Clone, Debug, PartialEq)]
pub struct Tick {
    pub x: f64,
    pub label: String,
}

/// Ticks at round times, at least `gap` pixels apart.
#[must_use]
pub fn ticks(scale: TimeScale, gap: f64) -> Vec<Tick> {
    let min_step = (scale.end - scale.start) / (scale.width / gap).max(1.0);
    let uses_clock = scale.end >= unit::CLOCK_FROM_MICROS as f64;
    let step = if uses_clock { clock_step(min_step) } else { round_step(min_step) };
    let first = (scale.start / step).ceil() as u64;
    let last = (scale.end / step).floor() as u64;
    // A label has enough decimals to distinguish it from the adjacent ones.
    let in_unit = |time: f64, unit_micros: f64| {
        let decimals = (0..6).find(|places| step * 10_f64.powi(*places) >= unit_micros);
        point::format_fixed(time / unit_micros, decimals.unwrap_or(6) as u32)
    };
    (first..=last.min(first + MAX_TICK_INTERVALS))
        .map(|index| {
            let time = (index as f64 * step).round();
            let label = match time {
                0.0 => "0".to_owned(),
                _ if uses_clock && step >= MINUTE as f64 => unit::timestamp_in_words(time as u64),
                _ if uses_clock && step >= SECOND as f64 => unit::clock(time as u64),
                1e3..1e6 => format!("{} ms", in_unit(time, 1e3)),
                1e6.. => format!("{} s", in_unit(time, 1e6)),
                _ => unit::time(time),
            };
            Tick { x: scale.x(time as u64), label }
        })
        .collect()
}

/// Like `round_step`, but a long step divides a minute, an hour or a day.
fn clock_step(min: f64) -> f64 {
    let decimal_step = round_step(min);
    if decimal_step <= (CLOCK_STEPS[0] * SECOND) as f64 {
        return decimal_step;
    }
    let mut steps = CLOCK_STEPS.into_iter().map(|seconds| (seconds * SECOND) as f64);
    steps.find(|step| *step >= min).unwrap_or(decimal_step)
}

/// Rounds up to 1, 2 or 5 times a power of ten, and to at least 1.
#[must_use]
pub fn round_step(min: f64) -> f64 {
    let min = min.max(1.0);
    let power = crate::floor_power_of_ten(min);
    for factor in [1.0, 2.0, 5.0, 10.0] {
        // The 0.1 % tolerance absorbs floating-point error.
        if factor * power >= min * 0.999 {
            return factor * power;
        }
    }
    power * 10.0
}

/// Consecutive marks that are too close to draw separately.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MarkGroup {
    pub x: f64,
    pub width: f64,
    /// Index of the first mark.
    pub first: usize,
    pub count: usize,
}

/// Groups marks closer than `gap` pixels, up to a width of three gaps. `times` must be sorted.
#[must_use]
pub fn group_marks(times: &[u64], scale: TimeScale, gap: f64) -> Vec<MarkGroup> {
    group_within(times, scale, gap, gap * 3.0)
}

/// Groups only those marks whose buttons would overlap. `times` must be sorted.
#[must_use]
pub fn group_buttons(times: &[u64], scale: TimeScale) -> Vec<MarkGroup> {
    group_within(times, scale, BUTTON_WIDTH, BUTTON_WIDTH)
}

/// Like [`group_buttons`], but leaves a group twice the room, for a label such as "11–13".
#[must_use]
pub fn group_numbered_buttons(times: &[u64], scale: TimeScale) -> Vec<MarkGroup> {
    let mut groups: Vec<MarkGroup> = Vec::new();
    for next in group_buttons(times, scale) {
        match groups.last_mut() {
            Some(group) if group.count > 1 && next.x - group.x < 2.0 * BUTTON_WIDTH => {
                group.width = next.x + next.width - group.x;
                group.count += next.count;
            }
            _ => groups.push(next),
        }
    }
    groups
}

fn group_within(times: &[u64], scale: TimeScale, gap: f64, max_width: f64) -> Vec<MarkGroup> {
    let mut result: Vec<MarkGroup> = Vec::new();
    for (index, &time) in times.iter().enumerate() {
        if !scale.contains(time) {
            continue;
        }
        let x = scale.x(time);
        match result.last_mut() {
            Some(group) if x - (group.x + group.width) < gap && x - group.x < max_width => {
                group.width = x - group.x;
                group.count += 1;
            }
            _ => result.push(MarkGroup { x, width: 0.0, first: index, count: 1 }),
        }
    }
    result
}

/// Whether each label, starting at its x, ends before the next mark or `end`.
#[must_use]
pub fn labels_fit(xs: &[f64], widths: &[f64], end: f64) -> Vec<bool> {
    let next = xs.iter().skip(1).copied().chain([end]);
    xs.iter().zip(widths).zip(next).map(|((&x, &width), next)| x + width <= next).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_of_numbers_covers_no_other_button() {
        let groups = group_numbered_buttons(&[0, 5, 30, 60, 90], TimeScale::new(0, 100, 100.0));
        assert_eq!(groups.iter().map(|group| group.count).collect::<Vec<_>>(), [3, 1, 1]);
    }

    #[test]
    fn pixel_mapping_round_trips() {
        let scale = TimeScale::new(0, 10_000_000, 500.0);
        assert_eq!(scale.x(5_000_000), 250.0);
        assert_eq!(scale.time(250.0), 5_000_000);
        assert_eq!(scale.time(-9.0), 0);
        assert_eq!(scale.time(9_999.0), 10_000_000);
    }

    #[test]
    fn ticks_are_round() {
        let labels: Vec<String> = ticks(TimeScale::new(0, 10_000_000, 600.0), 100.0)
            .into_iter()
            .map(|tick| tick.label)
            .collect();
        assert_eq!(labels, ["0", "2 s", "4 s", "6 s", "8 s", "10 s"]);
    }

    #[test]
    fn ticks_of_a_long_run_are_round_on_a_clock() {
        let labels = |start, end| {
            let ticks = ticks(TimeScale::new(start, end, 300.0), 100.0);
            ticks.into_iter().map(|tick| tick.label).collect::<Vec<_>>()
        };
        assert_eq!(labels(0, 90 * MINUTE), ["0", "30 min", "1 h", "1 h 30 min"]);
        assert_eq!(labels(59 * MINUTE, 60 * MINUTE), ["59:00", "59:30", "1:00:00"]);
    }

    #[test]
    fn an_endless_axis_moves_in_steps() {
        let minutes = [0, 58, 60, 1_200].map(|seconds| growing_axis_end(seconds * SECOND) / MINUTE);
        assert_eq!(minutes, [1, 1, 2, 30]);
    }

    #[test]
    fn the_window_moves_only_to_keep_the_playhead_in_view() {
        let start =
            |playhead| following_window(40 * SECOND, playhead * SECOND, 85 * SECOND, 900.0).start;
        let starts = [0, 39, 40, 70, 71, 85].map(|playhead| start(playhead) / SECOND);
        assert_eq!(starts, [0, 35, 40, 40, 45, 60]);
        assert_eq!(following_window(0, SECOND, SECOND, 900.0), 0..10 * SECOND);
        assert_eq!(following_window(0, 16 * SECOND, 16 * SECOND, 900.0), 0..18 * SECOND);
        assert_eq!(following_window(0, MINUTE, 2 * MINUTE, 250.0), 45 * SECOND..MINUTE);
    }

    #[test]
    fn buttons_are_grouped_only_if_they_would_overlap() {
        let groups = group_buttons(&[0, 20, 40, 70], TimeScale::new(0, 100, 100.0));
        assert_eq!(Vec::from_iter(groups.iter().map(|group| group.count)), [2, 1, 1]);
    }

    #[test]
    fn an_empty_run_has_a_scale() {
        let scale = TimeScale::new(0, 0, 0.0);
        assert!(scale.x(0).is_finite());
        assert!(!ticks(scale, 80.0).is_empty());
    }

    #[test]
    fn zoom_keeps_time_under_pointer() {
        let scale = TimeScale::new(0, 1_000_000, 100.0);
        let zoomed = scale.zoom(50.0, 2.0, 1_000_000);
        assert_eq!(zoomed, 250_000..750_000);
        let zoomed_out = TimeScale::new(zoomed.start, zoomed.end, 100.0).zoom(0.0, 0.01, 1_000_000);
        assert_eq!(zoomed_out, 0..1_000_000);
    }

    #[test]
    fn groups_nearby_marks() {
        let scale = TimeScale::new(0, 1000, 1000.0);
        let groups = group_marks(&[1, 2, 3, 500, 2000], scale, 4.0);
        assert_eq!(groups.len(), 2);
        assert_eq!((groups[0].first, groups[0].count), (0, 3));
        assert_eq!((groups[1].first, groups[1].count), (3, 1));
    }

    #[test]
    fn omits_overlapping_labels() {
        assert_eq!(labels_fit(&[0.0, 10.0, 60.0], &[40.0, 40.0, 40.0], 200.0), [false, true, true]);
    }

    #[test]
    fn zoomed_ticks_in_the_first_second_are_distinct() {
        let ticks = ticks(TimeScale::new(500_000, 500_400, 200.0), 100.0);
        let labels: Vec<String> = ticks.into_iter().map(|tick| tick.label).collect();
        assert_eq!(labels, ["500 ms", "500.2 ms", "500.4 ms"]);
    }
}
