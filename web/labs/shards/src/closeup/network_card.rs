//! A chart of a slow network card: what it was sending, above how long the clients waited.
//!
//! Both lanes share one time axis, so a tall latency stands directly below the copy that caused it.

use leptos::prelude::*;
use shardlab_lab_shards::view::closeup::{
    CARD_WINDOW, CompletedRequest, NetworkCard, Transmission,
};
use shardlab_layout::unit;
use shardlab_ui::views::display::short_name;

/// The least latency at the top of its lane, in microseconds, so that fast requests look fast.
const MIN_LATENCY_SCALE: u64 = 300_000;

pub(super) fn chart(card: &NetworkCard) -> AnyView {
    let x = |micros: u64| {
        micros.saturating_sub(card.window_start.0) as f64 * 100.0 / CARD_WINDOW.0 as f64
    };
    let block = |sent: &Transmission| {
        let (left, right) = (x(sent.start.0), x(sent.end.0));
        format!("M{left:.2} 0H{right:.2}V100H{left:.2}Z")
    };
    let blocks = |is_copy: bool| -> String {
        card.transmissions.iter().filter(|sent| sent.is_copy == is_copy).map(block).collect()
    };
    let slowest = card.requests.iter().map(|request| request.latency.0).max().unwrap_or(0);
    let stem = |request: &CompletedRequest| {
        let height = request.latency.0 as f64 * 100.0 / slowest.max(MIN_LATENCY_SCALE) as f64;
        format!("M{:.2} 100v-{height:.1}", x(request.completed_at.0))
    };
    let stems: String = card.requests.iter().map(stem).collect();
    let (copy_blocks, reply_blocks) = (blocks(true), blocks(false));
    let title = format!(
        "{}'s network card, {}/s",
        short_name(&card.node),
        unit::bytes(card.bytes_per_second as f64)
    );
    let start = unit::time(card.window_start.0 as f64);
    let end = unit::time((card.window_start + CARD_WINDOW).0 as f64);
    view! {
        <div class="closeup-card kv-card-chart">
            <p><b>{title}</b><small class="kv-copy">"copy"</small><small class="kv-replies">"replies"</small></p>
            <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                <path class="kv-copy" d=copy_blocks></path>
                <path class="kv-replies" d=reply_blocks></path>
            </svg>
            <p><b>"Wait of each request"</b><span>{format!("longest: {}", unit::time(slowest as f64))}</span></p>
            <svg class="kv-latencies" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
                <path d=stems></path>
            </svg>
            <p class="closeup-label"><span>{start}</span><span>{end}</span></p>
        </div>
    }
    .into_any()
}
