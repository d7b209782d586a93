//! Draws a node's CPU utilization and queue depth on its mark. Nothing is drawn unless the scenario
//! simulates processing costs.

use leptos::prelude::*;
use std::fmt::Write as _;

use crate::player::Player;
use crate::subscriptions::unsubscribe_on_cleanup;
use shardlab_layout::point::format_px;

#[derive(Clone, Copy, PartialEq)]
struct Load {
    utilization_percent: u32,
    /// Number of lines drawn for the node's queue; grows with the logarithm of its length.
    queue_lines: u32,
}

const PPM_PER_PERCENT: u32 = 10_000;
const MAX_QUEUE_LINES: u32 = 8;

/// A utilization bar inside the node with index `id`, and beside it a stack with one line per
/// doubling of its queue length. `radius` is that of the drawn node, in pixels.
#[component]
pub fn Gauge(player: Player, id: u32, radius: Memo<f64>) -> impl IntoView {
    let load = player.watch_snapshot(move |snapshot| {
        let node = snapshot.nodes.get(id as usize)?;
        let queue_lines =
            node.cpu_queue_len?.checked_ilog2().map_or(0, |log| (log + 1).min(MAX_QUEUE_LINES));
        Some(Load { utilization_percent: node.utilization / PPM_PER_PERCENT, queue_lines })
    });
    let bar_path = move |percent: u32| {
        unsubscribe_on_cleanup();
        // A horizontal line below the node's centre, as long as the radius at 100 %.
        let (radius, fraction) = (radius.get(), f64::from(percent) / 100.0);
        format!(
            "M{} {}h{}",
            format_px(-radius / 2.0),
            format_px(radius * 0.58),
            format_px(radius * fraction)
        )
    };
    let queue_path = move || {
        unsubscribe_on_cleanup();
        let (radius, mut path) = (radius.get(), String::new());
        for line in 0..load.get().map_or(0, |load| load.queue_lines) {
            // The lines are 7 px long and stack upwards, 3.5 px apart, to the left of the node.
            let y = radius * 0.7 - f64::from(line) * 3.5;
            let _ = write!(path, "M{} {}h-7", format_px(-radius - 7.0), format_px(y));
        }
        path
    };
    let utilization = move || {
        unsubscribe_on_cleanup();
        load.get().map(|load| load.utilization_percent)
    };
    view! {
        <Show when=move || load.with(Option::is_some)>
            <g class="node-gauge" data-role="gauge"
                data-busy=move || utilization().map(|percent| percent.to_string())>
                <path class="gauge-track" d=move || bar_path(100)></path>
                <path class="gauge-busy" d=move || bar_path(utilization().unwrap_or(0))></path>
                <path class="gauge-queue" d=queue_path></path>
            </g>
        </Show>
    }
}
