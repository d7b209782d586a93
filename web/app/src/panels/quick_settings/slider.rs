//! A slider over the choices of a setting.
//!
//! Every change becomes a statement, a numbered action and an Undo step. The slider therefore keeps
//! a *draft* position while it moves, and submits it only once it has been released and has rested.

use std::time::Duration;

use leptos::prelude::*;
use shardlab_builder::quick::{Setting, Widget};
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use web_sys::Event;

/// Key presses that follow each other within this time make one change.
const REST_TIME: Duration = Duration::from_millis(300);

pub(super) fn slider(
    player: Player,
    element_id: String,
    setting: Memo<Setting>,
    set: Callback<String>,
) -> AnyView {
    let draft = RwSignal::new(None::<usize>);
    let move_count = StoredValue::new(0_u64);
    let position = move || {
        let in_force = setting.read().position();
        draft.get().unwrap_or(in_force)
    };
    let choice = move || setting.get().control.choices.into_iter().nth(position());
    let text = move || choice().map_or_default(|choice| choice.label);
    let last_stop = move || setting.read().control.choices.len().saturating_sub(1).max(1);
    let on_move = move |event: Event| {
        move_count.update_value(|count| *count += 1);
        // A drag that ends where it began fires no `change`, and so must leave no draft.
        let stop = event_target_value(&event).parse::<usize>().ok();
        draft.set(stop.filter(|stop| *stop != setting.read_untracked().position()));
    };
    let on_release = move |_: Event| {
        let count_at_release = move_count.get_value();
        let submit = move || {
            if move_count.try_get_value() == Some(count_at_release)
                && let Some(choice) = untrack(choice)
            {
                draft.set(None);
                set.run(choice.value);
            }
        };
        set_timeout(submit, REST_TIME);
    };
    let is_load = setting.read_untracked().widget == Widget::LoadSlider;
    view! {
        <span class="quick-value" aria-hidden="true">{text}</span>
        <div class="quick-slider"
            style=("--filled", move || (position() as f64 / last_stop() as f64).to_string())>
            <input type="range" id=element_id min="0" max=move || last_stop().to_string()
                prop:value=move || position().to_string() aria-valuetext=text
                on:input=on_move on:change=on_release />
            {is_load.then(|| saturation_mark(player, setting))}
        </div>
    }
    .into_any()
}

/// The machine that was last saturated, and the cluster's throughput at the time.
#[derive(Clone, PartialEq)]
struct Saturation {
    machine: String,
    throughput: f64,
}

/// Marks the last saturation. The label names the machine, since the rate is no limit for the others.
fn saturation_mark(player: Player, setting: Memo<Setting>) -> impl IntoView {
    let saturation = Memo::new(move |_| {
        player.coarse_revision.track();
        player.read(|session| {
            let now = session.now();
            let activity = session.activity(/* cluster */ 0, now, now);
            let throughput = activity.saturation_throughput?.round();
            let machine = session.node_name(activity.bottleneck?);
            (session.scenario().clusters.len() == 1).then_some(Saturation { machine, throughput })
        })
    });
    let place =
        move || saturation.get().and_then(|last| setting.read().place_of_rate(last.throughput));
    let text = move || {
        saturation.get().map(|Saturation { machine, throughput }| {
            format!("{machine} was saturated at {}/s", unit::count(throughput))
        })
    };
    view! {
        <span class="quick-saturation" data-role="saturation" hidden=move || place().is_none()
            title="The cluster's throughput over two seconds in which this machine was saturated. \
                It may saturate at a lower rate too, and other machines may have capacity to spare."
            style=("--place", move || place().unwrap_or(0.0).to_string())>
            <span>{text}</span>
        </span>
    }
}
