//! The controls and messages of a run that goes on: the Live button, and the memory in use.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, memory};
use shardlab_ui::shell;

/// Shows whether playback follows the live edge, and returns there when pressed.
#[component]
pub fn LiveButton(player: Player) -> impl IntoView {
    let is_live = Memo::new(move |_| {
        player.playing.track();
        player.run_revision.track();
        player.is_live()
    });
    // Unlike `disabled`, `aria-disabled` keeps the keyboard focus on the pressed button.
    view! {
        <button type="button" class="button small live-button" data-role="live"
            title="Follow the latest moment of the run (End)" aria-keyshortcuts="End"
            aria-disabled=move || is_live.get().to_string()
            on:click=move |_| player.go_to_end()>
            <span class="live-dot" aria-hidden="true"></span>
            {move || if is_live.get() { "Live" } else { "Go live" }}
        </button>
    }
}

/// The memory that the page uses. End-to-end tests read the exact figures from the attributes,
/// along with the point of the run at which they were taken.
#[component]
pub fn MemoryReadout(player: Player) -> impl IntoView {
    memory::set_measured_player(player);
    let heap_bytes = Memo::new(move |_| {
        player.run_revision.track();
        memory::bytes_in_use()
    });
    let wasm_bytes = move || {
        player.run_revision.track();
        shell::memory_bytes().to_string()
    };
    let frontier = player.watch_whole_run(|session| session.frontier_time().0.to_string());
    let trace_hash = player.watch_whole_run(|session| format!("{:016x}", session.trace_hash()));
    let checkpoints = player.watch_whole_run(|session| cache_sizes(session).checkpoints);
    let cached_events = player.watch_whole_run(|session| cache_sizes(session).events);
    let budget = unit::bytes(memory::budget().total_bytes as f64);
    view! {
        <p class="memory-readout muted" data-role="memory"
            title=format!("The run pauses if it needs more than {budget}.")
            data-frontier=move || frontier.get() data-trace-hash=move || trace_hash.get()
            data-checkpoints=move || checkpoints.get().to_string()
            data-cached-events=move || cached_events.get().to_string()
            data-heap-bytes=move || heap_bytes.get().to_string() data-wasm-bytes=wasm_bytes>
            {move || format!("Memory {} MB", heap_bytes.get().div_ceil(1_000_000))}
        </p>
    }
}

/// The numbers of checkpoints and trace events that a session holds in memory.
struct CacheSizes {
    checkpoints: usize,
    events: usize,
}

#[expect(clippy::disallowed_methods, reason = "only counts leave the timeline")]
fn cache_sizes(session: &Session) -> CacheSizes {
    let timeline = session.timeline();
    CacheSizes { checkpoints: timeline.checkpoints().len(), events: timeline.cached_event_count() }
}

/// Explains why the run has stopped at its memory budget, for as long as that is so.
#[component]
pub fn MemoryPauseBanner(player: Player) -> impl IntoView {
    let banner = move || {
        let message = player.memory_pause.get()?.message();
        Some(view! {
            <div class="notice" data-role="memory-pause">
                <span class="notice-mark" aria-hidden="true">"!"</span>
                <p>{message}</p>
            </div>
        })
    };
    view! { <div class="memory-pause" aria-live="assertive">{banner}</div> }
}
