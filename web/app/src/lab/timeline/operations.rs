//! The timeline's lane of client operations. Each time bucket has a bar of its successes, with its
//! failures stacked on top, so that an outage is visible at a glance. Lengths are in pixels.

use leptos::prelude::*;

use shardlab_layout::point::format_px;
use shardlab_layout::timeline::TimeScale;
use shardlab_ui::player::session::{Duration, Time, TimelineLanes, fill_last_bucket};

const BARS_HEIGHT: f64 = 26.0;

/// The SVG path data of all bars. One path per color is much cheaper than one element per bar.
#[derive(Default, PartialEq)]
struct OperationPaths {
    succeeded: String,
    failed: String,
}

fn operation_paths(lanes: &TimelineLanes, scale: TimeScale) -> OperationPaths {
    const HEADROOM: f64 = 2.0;
    // These keep any nonzero count visible.
    const MIN_HEIGHT: f64 = 1.5;
    const MIN_WIDTH: f64 = 0.6;
    const GAP_BETWEEN_BARS: f64 = 0.4;

    // The buckets of a long run are too wide for a view of its last minute, which has its own.
    let shows_recent = scale.start >= lanes.recent_from.0 as f64
        && lanes.recent_bucket_width < lanes.bucket_width
        && !lanes.recent_operations.is_empty();
    let (bars, start, bucket_micros) = if shows_recent {
        (&lanes.recent_operations, lanes.recent_from.0, lanes.recent_bucket_width.0)
    } else {
        (&lanes.operations, 0, lanes.bucket_width.0)
    };
    let mut succeeded: Vec<f64> = bars.iter().map(|bar| f64::from(bar.succeeded)).collect();
    // Failures are not estimated, since the bar would then show some that never happened.
    let elapsed = Time(lanes.until.0.saturating_sub(start));
    fill_last_bucket(&mut succeeded, Duration(bucket_micros), elapsed);
    let totals = bars.iter().zip(&succeeded).map(|(bar, count)| count + f64::from(bar.failed));
    let max = totals.fold(1.0, f64::max);
    let height_of = |count: f64| {
        if count > 0.0 { (count / max * (BARS_HEIGHT - HEADROOM)).max(MIN_HEIGHT) } else { 0.0 }
    };
    let mut paths = OperationPaths::default();
    for (index, bar) in bars.iter().enumerate() {
        let left = scale.x(start + index as u64 * bucket_micros);
        let right = scale.x(start + (index as u64 + 1) * bucket_micros);
        if right < 0.0 || left > scale.width || bar.succeeded + bar.failed == 0 {
            continue;
        }
        let width = (right - left - GAP_BETWEEN_BARS).max(MIN_WIDTH);
        let rectangle = |bottom: f64, height: f64| {
            let [left, bottom, width, height] = [left, bottom, width, height].map(format_px);
            format!("M{left} {bottom}v-{height}h{width}v{height}z")
        };
        let succeeded_height = height_of(succeeded[index]);
        let failed_height = height_of(f64::from(bar.failed));
        paths.succeeded.push_str(&rectangle(BARS_HEIGHT, succeeded_height));
        paths.failed.push_str(&rectangle(BARS_HEIGHT - succeeded_height, failed_height));
    }
    paths
}

/// Stacked bars of successful and failed operations per time bucket.
#[component]
pub(super) fn Operations(scale: Memo<TimeScale>, lanes: Memo<TimelineLanes>) -> impl IntoView {
    let paths = Memo::new(move |_| {
        let scale = scale.get();
        lanes.with(|lanes| operation_paths(lanes, scale))
    });
    view! {
        <div class="lane lane-operations">
            <svg width=move || format_px(scale.get().width) height=format_px(BARS_HEIGHT) role="img"
                aria-label="Successful and failed client operations over time">
                <path class="operations-good"
                    d=move || paths.with(|paths| paths.succeeded.clone())></path>
                <path class="operations-bad"
                    d=move || paths.with(|paths| paths.failed.clone())></path>
            </svg>
        </div>
    }
}
