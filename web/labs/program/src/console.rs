//! The console: what the programs have logged, and what has gone wrong, up to the playhead.

use leptos::html;
use leptos::prelude::*;
use shardlab_lab_program::view::view_model::{self, ConsoleLine, ConsoleLineKind};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::views::event::LoadingEvents;
use shardlab_ui::widgets::measure::use_element_size;
use shardlab_ui::widgets::transient_list::transient_list;

/// A reader who has scrolled further than this from the newest line is left where they are.
const FOLLOW_DISTANCE_PX: i32 = 24;

/// Fills its container, which must have a height, and scrolls within it. Clicking a line seeks to it.
#[component]
pub fn Console(player: Player) -> impl IntoView {
    let console = Memo::new(move |_| {
        player.text.track();
        player.coarse_revision.track();
        player.read(view_model::console)
    });
    // An edit can give a sequence number to another line.
    let key = |line: &ConsoleLine| (line.seq, line.at, line.text.clone());
    let lines =
        transient_list(move || console.get().lines, key, move |line| console_line(player, line));

    let scroller = NodeRef::<html::Div>::new();
    let follows_newest = StoredValue::new(true);
    let on_scroll = move |_| {
        let Some(element) = scroller.get_untracked() else { return };
        let distance = element.scroll_height() - element.client_height() - element.scroll_top();
        follows_newest.set_value(distance <= FOLLOW_DISTANCE_PX);
    };
    // A hidden console cannot scroll, so it catches up when it gets a size.
    let size = use_element_size(scroller);
    Effect::new(move || {
        console.track();
        if size.get().height <= 0.0 {
            return;
        }
        // The new lines have been rendered by the next frame.
        request_animation_frame(move || {
            if follows_newest.try_get_value() == Some(true)
                && let Some(element) = scroller.get_untracked()
            {
                element.set_scroll_top(element.scroll_height());
            }
        });
    });
    let remark = move || match &*console.read() {
        console if console.is_incomplete => {
            "Only the latest lines are shown. Rewind to see earlier ones."
        }
        console if console.lines.is_empty() => {
            "Nothing has been logged up to this moment. Lines from console.log appear here."
        }
        _ => "",
    };
    view! {
        <div class="program-console" node_ref=scroller data-role="console" tabindex="0"
            role="group" aria-label="Console" on:scroll=on_scroll>
            <p class="muted" hidden=move || remark().is_empty()>{remark}</p>
            <LoadingEvents player />
            <ol>{lines}</ol>
        </div>
    }
    .into_any()
}

fn console_line(player: Player, line: ReadSignal<ConsoleLine>) -> AnyView {
    let ConsoleLine { at, node, kind, text, .. } = line.get_untracked();
    let (class, prefix) = match kind {
        ConsoleLineKind::Log => ("log", ""),
        ConsoleLineKind::FailedCheck => ("fault", "Check failed: "),
        ConsoleLineKind::Halt => ("fault", "Halted: "),
    };
    let seek = move |_| {
        player.pause();
        player.seek(at.0);
    };
    view! {
        <li class=class>
            <button type="button" title="Go to this moment" on:click=seek>
                <span class="program-console-time">{unit::event_timestamp(at.0)}</span>
                <b>{node}</b>
                <span class="program-console-text">{prefix}<bdi>{text}</bdi></span>
            </button>
        </li>
    }
    .into_any()
}
