//! The current caption, and controls for stepping through a narrated scenario.
//!
//! A caption is a line of narration that a scenario shows at a given time. Each such time is one
//! *step*. All times are simulated microseconds.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_ui::player::{Player, session::MarkerView};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::button::Button;

#[component]
pub fn Caption(player: Player) -> impl IntoView {
    let text = player
        .watch_snapshot(|snapshot| snapshot.caption.as_ref().map(|caption| caption.text.clone()));
    let content = move || {
        unsubscribe_on_cleanup();
        text.get()
    };
    // A caption stays until the next one, and would otherwise seem to describe a later picture.
    let since =
        player.watch_snapshot(|snapshot| snapshot.caption.as_ref().map(|caption| caption.at.0));
    let is_earlier = Memo::new(move |_| {
        player.highlights.read().is_some()
            && since.get().is_some_and(|micros| micros < player.clock.get())
    });
    let time = move || {
        unsubscribe_on_cleanup();
        let time = unit::time(since.get()? as f64);
        Some(if is_earlier.get() { format!("Earlier, at {time}:") } else { time })
    };
    view! {
        <Show when=move || text.get().is_some() && player.shows_captions.get()>
            <p class="caption" data-role="caption" data-time=time>{content}</p>
        </Show>
    }
}

/// The time of each step, in ascending order.
fn caption_times(marks: &[MarkerView]) -> Vec<u64> {
    let mut times: Vec<u64> = marks.iter().map(|mark| mark.at.0).collect();
    times.dedup();
    times
}

/// A direction in simulated time.
#[derive(Clone, Copy)]
pub enum Direction {
    Forward,
    Backward,
}

/// Seeks to the next or previous caption, if there is one. The end of the run follows the last one.
pub fn seek_adjacent_caption(player: Player, direction: Direction) {
    let now = player.clock.get_untracked();
    let times = player.timeline_lanes.with_untracked(|lanes| caption_times(&lanes.captions));
    let target = match direction {
        Direction::Forward => {
            let end = player.read(|session| session.end().0);
            let has_captions = !times.is_empty();
            let next_caption = times.into_iter().find(|time| *time > now);
            next_caption.or((has_captions && now < end).then_some(end))
        }
        Direction::Backward => times.into_iter().rfind(|time| *time < now),
    };
    if let Some(time) = target {
        player.pause();
        player.seek(time);
    }
}

#[component]
pub fn CaptionSteps(
    player: Player,
    /// Called after the user chooses "Edit from here".
    #[prop(into)]
    on_edit_from_here: Callback<()>,
) -> impl IntoView {
    let times =
        Memo::new(move |_| player.timeline_lanes.with(|lanes| caption_times(&lanes.captions)));
    let steps_reached = Memo::new(move |_| {
        let now = player.clock.get();
        times.with(|times| times.partition_point(|time| *time <= now))
    });
    let count = move || times.with(Vec::len);
    let end = player.watch_whole_run(|session| (!session.is_endless()).then(|| session.end().0));
    let ended = Memo::new(move |_| end.get().is_some_and(|end| player.clock.get() >= end));
    let position = move || match steps_reached.get() {
        0 if count() == 1 => "1 step".to_owned(),
        0 => format!("{} steps", count()),
        steps_reached if steps_reached == count() && ended.get() => "The end".to_owned(),
        steps_reached => format!("{steps_reached} of {}", count()),
    };
    let edit_from_here = move |()| {
        player.pause();
        // Remove the rest of the scenario's script, so that the user can continue by hand.
        player.drop_future_statements();
        on_edit_from_here.run(());
    };
    let toggle_label = Memo::new(move |_| {
        if player.shows_captions.get() { "Hide captions" } else { "Show captions" }.to_owned()
    });
    let at_end = Memo::new(move |_| steps_reached.get() == count() && ended.get());
    let at_start = Memo::new(move |_| {
        let now = player.clock.get();
        now == 0 || times.with(|times| times.first().is_none_or(|first| now <= *first))
    });
    view! {
        <Show when=move || times.with(|times| !times.is_empty())>
            <div class="steps" role="group" aria-label="Caption steps" data-role="steps">
                <Button label="Previous step" icon="back" icon_only=true class="plain small"
                    shortcut="<" data_role="step-previous" disabled=at_start
                    on_press=move |()| seek_adjacent_caption(player, Direction::Backward) />
                <span class="steps-position" data-role="steps-position"
                    class:muted=move || !player.shows_captions.get()>
                    {position}
                </span>
                <Button label="Next step" icon="next" icon_only=true class="plain small"
                    shortcut=">" data_role="step-next" disabled=at_end
                    on_press=move |()| seek_adjacent_caption(player, Direction::Forward) />
                <Button label="Edit from here" icon="branch" class="plain small"
                    data_role="edit-from-here" on_press=edit_from_here />
                <Button label=toggle_label class="plain small" data_role="hide-steps"
                    on_press=move |()| player.shows_captions.update(|shown| *shown = !*shown) />
            </div>
        </Show>
    }
}
