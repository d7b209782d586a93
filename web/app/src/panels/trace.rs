//! The event log.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Time, TimelineLane};
use shardlab_ui::views::event::EventList;

const MAX_LINES: u32 = 60;
/// The trace is scanned backwards in batches, up to a limit that bounds the work per update.
const BATCH_EVENTS: u32 = 200;
const MAX_BATCHES: u32 = 12;

/// The events up to the playhead, newest first.
#[component]
pub fn Trace(player: Player) -> impl IntoView {
    let verbose = RwSignal::new(false);
    let lines = Memo::new(move |_| {
        // `coarse_revision` changes only a few times a second in playback, keeping the log readable.
        player.coarse_revision.track();
        let is_verbose = verbose.get();
        player.read(|session| {
            // `end`, `lower` and `upper` are event sequence numbers.
            let end = session.seq_after(Time(session.now().0));
            let mut lines = Vec::new();
            let mut upper = end;
            let mut batches = 0;
            while upper > 0 && lines.len() < MAX_LINES as usize && batches < MAX_BATCHES {
                let lower = upper.saturating_sub(BATCH_EVENTS);
                let mut batch = session.events(lower, upper - lower);
                // The `Network` lane holds all routine events: messages, timers and disk I/O.
                batch.retain(|event| is_verbose || event.lane != TimelineLane::Network);
                lines.extend(batch.into_iter().rev());
                upper = lower;
                batches += 1;
            }
            lines.truncate(MAX_LINES as usize);
            lines
        })
    });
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
            <Show when=move || lines.with(Vec::is_empty)>
                <p class="muted">"Nothing has happened yet."</p>
            </Show>
        </div>
    }
}
