//! The Log panel, which lists the latest events of the trace up to the playhead. Routine events,
//! such as messages and timers, are hidden unless the user asks for them.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::player::session::{EventView, Session, Time, TimelineLane};
use shardlab_ui::views::event::{EventList, LoadingEvents};

const MAX_LINES: usize = 60;
/// The trace is scanned backwards in batches, up to a limit that bounds the work per update.
const BATCH_EVENTS: u32 = 200;
const MAX_SCANNED_EVENTS: u32 = 2_400;

/// The events up to the playhead, newest first.
fn latest_events(session: &Session, is_verbose: bool) -> Vec<EventView> {
    let mut lines = Vec::new();
    let mut end_seq = session.seq_after(Time(session.now().0));
    let oldest_seq = session.trace().recent(end_seq, MAX_SCANNED_EVENTS).start;
    while end_seq > oldest_seq && lines.len() < MAX_LINES {
        let start_seq = end_seq.saturating_sub(BATCH_EVENTS).max(oldest_seq);
        let mut batch = session.events(start_seq, end_seq - start_seq);
        // The `Network` lane holds all routine events: messages, timers and disk I/O.
        batch.retain(|event| is_verbose || event.lane != TimelineLane::Network);
        lines.extend(batch.into_iter().rev());
        end_seq = start_seq;
    }
    lines.truncate(MAX_LINES);
    lines
}

#[component]
pub fn Trace(player: Player) -> impl IntoView {
    let verbose = RwSignal::new(false);
    let lines = Memo::new(move |_| {
        // Update only a few times a second during playback, which keeps the log readable.
        player.coarse_revision.track();
        let is_verbose = verbose.get();
        player.read(|session| latest_events(session, is_verbose))
    });
    let lacks_events = move || player.loading_trace.get() || player.is_trace_refused();
    view! {
        <div class="trace" data-role="trace">
            <label class="check">
                <input
                    type="checkbox"
                    prop:checked=move || verbose.get()
                    on:change=move |event| verbose.set(event_target_checked(&event))
                />
                "Include message, timer and disk events"
            </label>
            <EventList player=player events=lines />
            <LoadingEvents player=player />
            <Show when=move || lines.with(Vec::is_empty) && !lacks_events()>
                <p class="muted">"There are no recent events."</p>
            </Show>
        </div>
    }
}
