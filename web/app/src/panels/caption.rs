//! The current caption, and controls for stepping through a narrated scenario.

use leptos::prelude::*;

use shardlab_ui::player::{Player, fact::MarkFact};
use shardlab_ui::widgets::button::Button;

#[component]
pub fn Caption(player: Player, #[prop(into, optional)] hidden: Signal<bool>) -> impl IntoView {
    let said = player.see(|scene| scene.caption.as_ref().map(|caption| caption.text.clone()));
    view! {
        <Show when=move || said.get().is_some() && !hidden.get()>
            <p class="caption" data-role="caption">{move || said.get()}</p>
        </Show>
    }
}

fn moments(marks: &[MarkFact]) -> Vec<u64> {
    let mut moments: Vec<u64> = marks.iter().map(|mark| mark.at.0).collect();
    moments.dedup();
    moments
}

/// Seeks to the next or previous caption; the end of the run follows the last one. Returns whether
/// there was a target.
pub fn step(player: Player, forward: bool) -> bool {
    let now = player.clock.get_untracked();
    let moments = player.lanes.with_untracked(|lanes| moments(&lanes.captions));
    let target = if forward {
        let end = player.read(|session| session.end().0);
        let told = !moments.is_empty();
        moments.into_iter().find(|at| *at > now).or((told && now < end).then_some(end))
    } else {
        moments.into_iter().rfind(|at| *at < now)
    };
    if let Some(at) = target {
        player.pause();
        player.seek(at);
    }
    target.is_some()
}

#[component]
pub fn Steps(
    player: Player,
    hidden: RwSignal<bool>,
    /// Called after the user chooses "Edit from here".
    #[prop(into)]
    on_taken: Callback<()>,
) -> impl IntoView {
    let all = Memo::new(move |_| player.lanes.with(|lanes| moments(&lanes.captions)));
    let done = Memo::new(move |_| {
        let now = player.clock.get();
        all.with(|all| all.partition_point(|at| *at <= now))
    });
    let count = move || all.with(Vec::len);
    let ended = Memo::new(move |_| player.clock.get() >= player.read(|session| session.end().0));
    let place = move || match done.get() {
        0 if count() == 1 => "1 step".to_owned(),
        0 => format!("{} steps", count()),
        done if done == count() && ended.get() => "The end".to_owned(),
        done => format!("{done} of {}", count()),
    };
    let take = move |()| {
        player.pause();
        player.take_over();
        on_taken.run(());
    };
    let word = Memo::new(move |_| {
        if hidden.get() { "Show the words" } else { "Hide the words" }.to_owned()
    });
    let at_end = Memo::new(move |_| done.get() == count() && ended.get());
    let at_start = Memo::new(move |_| {
        player.clock.get() == 0
            || all.with(|all| all.first().is_none_or(|at| player.clock.get() <= *at))
    });
    view! {
        <Show when=move || all.with(|all| !all.is_empty())>
            <div class="steps" role="group" aria-label="Steps of the story" data-role="steps">
                <Button label="Previous step" icon="back" bare=true class="plain small" key="<" role_name="step-previous"
                    disabled=at_start on_press=move |()| { step(player, false); } />
                <span class="steps-place" data-role="steps-place" class:quiet=move || hidden.get()>{place}</span>
                <Button label="Next step" icon="next" bare=true class="plain small" key=">" role_name="step-next"
                    disabled=at_end on_press=move |()| { step(player, true); } />
                <Button label="Edit from here" icon="branch" class="plain small" role_name="take-over" on_press=take />
                <Button label=word class="plain small" role_name="hide-steps" on_press=move |()| hidden.update(|hidden| *hidden = !*hidden) />
            </div>
        </Show>
    }
}
