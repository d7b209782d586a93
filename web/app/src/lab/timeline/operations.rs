//! The timeline's lane of client operations. Each time bucket has a bar of its successes, with its
//! failures stacked on top, so that an outage is visible at a glance. Lengths are in pixels.

use leptos::prelude::*;

use shardlab_layout::point::format_px;
use shardlab_layout::timeline::TimeScale;
use shardlab_ui::player::session::OperationBar;

const BARS_HEIGHT: f64 = 26.0;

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
pub(super) fn Operations(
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
