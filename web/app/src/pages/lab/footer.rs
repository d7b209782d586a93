//! The bottom of the lab page.

use leptos::prelude::*;

use super::state::PageState;
use crate::lab::live::MemoryPauseBanner;
use crate::lab::playback_controls::PlaybackControls;
use crate::lab::timeline::Timeline;
use crate::lab::what_if::bar::WhatIfBar;
use crate::panels::what_happened::LatestAction;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::deferred::Deferred;

/// The playback controls and the timeline. If `explains_action`, the latest action's sentence
/// follows, so that it is in view whichever tab is open.
#[component]
pub(super) fn Footer(page: PageState, explains_action: Memo<bool>) -> impl IntoView {
    let PageState { player, timeline, what_if, .. } = page;
    let on_verdicts = Callback::new(move |()| page.show_verdicts());
    view! {
        <footer class="lab-footer" class:collapsed=move || !timeline.is_open.get()>
            <MemoryPauseBanner player />
            <Show when=move || what_if.is_open()><WhatIfBar state=what_if /></Show>
            <Show when=move || explains_action.get()>
                <div class="footer-story">
                    <LatestAction player />
                    <p>"Break or change something, and its measured effect appears here."</p>
                </div>
            </Show>
            <PlaybackControls player />
            <Deferred><Timeline player is_expanded=timeline.is_open on_verdicts /></Deferred>
            <Button label="Expand timeline" icon="down" icon_only=true class="plain timeline-toggle"
                data_role="toggle-timeline" pressed=timeline.is_open
                on_press=move |()| timeline.toggle() />
        </footer>
    }
}
