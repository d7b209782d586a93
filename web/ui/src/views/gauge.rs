//! Node utilization and queue depth.

use leptos::prelude::*;
use std::fmt::Write as _;

use crate::player::Player;
use shardlab_layout::point::short;

/// A utilization bar, and a stack with one line per doubling of the queue.
#[component]
pub fn Gauge(player: Player, id: u32, radius: Memo<f64>) -> impl IntoView {
    let load = player.see(move |scene| {
        let node = scene.nodes.get(id as usize)?;
        Some((node.busy / 10_000, node.queue?.checked_ilog2().map_or(0, |log| log.min(7) + 1)))
    });
    let bar = move |percent: u32| {
        let (radius, share) = (radius.get(), f64::from(percent) / 100.0);
        format!("M{} {}h{}", short(-radius / 2.0), short(radius * 0.58), short(radius * share))
    };
    let stack = move || {
        let (radius, mut path) = (radius.get(), String::new());
        for line in 0..load.get().map_or(0, |load| load.1) {
            let y = radius * 0.7 - f64::from(line) * 3.5;
            let _ = write!(path, "M{} {}h-7", short(-radius - 7.0), short(y));
        }
        path
    };
    view! {
        <Show when=move || load.with(Option::is_some)>
            <g class="node-gauge" data-role="gauge" data-busy=move || load.get().map(|load| load.0.to_string())>
                <path class="gauge-bed" d=move || bar(100)></path>
                <path class="gauge-busy" d=move || bar(load.get().map_or(0, |load| load.0))></path>
                <path class="gauge-queue" d=stack></path>
            </g>
        </Show>
    }
}
