//! The event log.

use leptos::prelude::*;

use shardlab_ui::player::Player;
use shardlab_ui::player::fact::{Lane, Time};
use shardlab_ui::views::event::EventList;

const LINES: u32 = 60;

/// The events up to the playhead, newest first.
#[component]
pub fn Trace(player: Player) -> impl IntoView {
    let machinery = RwSignal::new(false);
    // Throttled during playback to stay readable.
    let lines = Memo::new(move |_| {
        player.beat.track();
        let all = machinery.get();
        player.read(|session| {
            let end = session.seq_after(Time(session.now().0));
            let mut lines = Vec::new();
            let mut upper = end;
            let mut rounds = 0;
            while upper > 0 && lines.len() < LINES as usize && rounds < 12 {
                let lower = upper.saturating_sub(200);
                let mut part = session.events(lower, upper - lower);
                part.retain(|event| all || event.lane != Lane::Wire);
                lines.extend(part.into_iter().rev());
                upper = lower;
                rounds += 1;
            }
            lines.truncate(LINES as usize);
            lines
        })
    });
    view! {
        <div class="trace" data-role="trace">
            <label class="check">
                <input
                    type="checkbox"
                    prop:checked=move || machinery.get()
                    on:change=move |event| machinery.set(event_target_checked(&event))
                />
                "Messages, alarms and disks too"
            </label>
            <EventList player=player events=lines />
            <Show when=move || lines.with(Vec::is_empty)>
                <p class="quiet">"Nothing has happened yet."</p>
            </Show>
        </div>
    }
}
