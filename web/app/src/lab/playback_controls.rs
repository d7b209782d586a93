//! The playback controls below the stage: play, step, speed and "run until".
//!
//! The input fields stop the propagation of key presses, so that typing does not trigger the page's
//! keyboard shortcuts.

use leptos::prelude::*;
use web_sys::{KeyboardEvent, SubmitEvent};

use super::live::{LiveButton, MemoryReadout};
use shardlab_layout::unit;
use shardlab_ui::player::session::Session;
use shardlab_ui::player::{Player, speed};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::icon::Icon;

/// The clock shows microseconds after a move shorter than this.
const SMALL_STEP_MICROS: u64 = 10_000;

#[component]
pub fn PlaybackControls(player: Player) -> impl IntoView {
    let end_micros = player.watch_whole_run(|session| session.end().0);
    let is_endless = player.watch_whole_run(Session::is_endless);
    // In an endless run, automatic speed only waits at captions.
    let has_captions = player.watch_text(Session::has_captions);
    let label = Memo::new(move |_| if player.playing.get() { "Pause" } else { "Play" }.to_owned());
    let icon = Memo::new(move |_| if player.playing.get() { "pause" } else { "play" }.to_owned());
    let clock_text = watch_clock_text(player);
    view! {
        <div class="playback" role="toolbar" aria-label="Playback controls" data-role="playback">
            <div class="playback-group">
                <Button label="Go to start" icon="to-start" icon_only=true class="plain"
                    shortcut="Home" data_role="to-start"
                    on_press=move |()| { player.pause(); player.seek(0); } />
                <Button label="Step back" icon="step-back" icon_only=true class="plain" shortcut=","
                    data_role="step-back"
                    on_press=move |()| player.step_back() />
                <Button label=label icon=icon icon_only=true class="main" shortcut="Space"
                    data_role="play" id="play"
                    on_press=move |()| player.toggle_playback() />
                <Button label="Step one event" icon="step" icon_only=true class="plain" shortcut="."
                    data_role="step-event"
                    on_press=move |()| player.step_event() />
                <Button label="Step one message" icon="message" icon_only=true class="plain"
                    shortcut="M" data_role="step-message"
                    on_press=move |()| player.step_message() />
            </div>
            <p class="playback-clock" data-role="clock"
                class:at-start=move || player.clock.get() == 0
                data-at=move || player.clock.get().to_string()>
                <span class="playback-time">{move || clock_text.get()}</span>
                <span class="muted wide-only" hidden=move || is_endless.get()>
                    {move || format!(" of {}", unit::time(end_micros.get() as f64))}
                </span>
            </p>
            <Show when=move || is_endless.get()><LiveButton player=player /></Show>
            <SpeedSlider player=player />
            <button type="button" class="button plain small auto-speed" data-role="auto-speed"
                hidden=move || is_endless.get() && !has_captions.get()
                title="Skip idle time, slow down at key moments and wait at captions"
                aria-pressed=move || player.auto_speed.get().to_string()
                on:click=move |_| player.auto_speed.update(|is_on| *is_on = !*is_on)>
                "Auto speed"
            </button>
            <MemoryReadout player=player />
            <RunUntil player=player />
        </div>
    }
}

/// The clock has few digits, except after a step so small that they would not show it.
fn watch_clock_text(player: Player) -> Memo<String> {
    let paused_at = StoredValue::new(None::<u64>);
    Memo::new(move |_| {
        let (now, is_paused) = (player.render_time(), !player.playing.get());
        let previous = paused_at.get_value().filter(|_| is_paused);
        paused_at.set_value(is_paused.then_some(now));
        let is_small_step = |before: u64| (1..SMALL_STEP_MICROS).contains(&before.abs_diff(now));
        if previous.is_some_and(is_small_step) {
            unit::precise_timestamp(now)
        } else {
            unit::playback_time(now)
        }
    })
}

#[component]
fn SpeedSlider(player: Player) -> impl IntoView {
    // `player.speed_index` is an index into `SPEEDS`.
    let max = (speed::SPEEDS.len() - 1).to_string();
    // The page ignores shortcuts while an input has focus, so the slider handles its own.
    let on_key = move |event: KeyboardEvent| {
        event.stop_propagation();
        if event.alt_key() || event.ctrl_key() || event.meta_key() {
            return;
        }
        match event.key().as_str() {
            "[" => player.adjust_speed(-1),
            "]" => player.adjust_speed(1),
            _ => {}
        }
    };
    view! {
        <label class="speed" title="Speed ([ slower, ] faster)">
            <span class="muted">"Speed"</span>
            <input
                type="range"
                min="0"
                max=max
                step="1"
                data-role="speed"
                aria-valuetext=move || speed::label(player.speed_index.get())
                prop:value=move || player.speed_index.get().to_string()
                on:input=move |event| {
                    if let Ok(index) = event_target_value(&event).parse() {
                        player.set_speed(index);
                    }
                }
                on:keydown=on_key
            />
            <output hidden=player.auto_speed>
                {move || speed::label(player.speed_index.get())}
            </output>
        </label>
    }
}

/// Run-until suggestions that apply to every lab: a node crash and a lost message.
const COMMON_SUGGESTIONS: [&str; 2] = ["crash", "lost"];
/// The number of suggestions that fit in the empty field.
const PLACEHOLDER_EXAMPLES: usize = 3;

/// Runs until an event whose description matches the query.
#[component]
pub fn RunUntil(
    player: Player,
    /// The variant shown next to the event log on narrow screens.
    #[prop(optional)]
    narrow: bool,
) -> impl IntoView {
    let query = RwSignal::new(String::new());
    let suggestions = player.watch_text(move |session| {
        let mut distinct: Vec<&'static str> = Vec::new();
        let lab_suggestions =
            player.labs.used_by(session).flat_map(|lab_ui| lab_ui.run_until_suggestions);
        for suggestion in lab_suggestions.chain(&COMMON_SUGGESTIONS) {
            if !distinct.contains(suggestion) {
                distinct.push(suggestion);
            }
        }
        distinct
    });
    let examples = move || {
        suggestions.with(|suggestions| {
            suggestions.iter().take(PLACEHOLDER_EXAMPLES).copied().collect::<Vec<_>>().join(", ")
        })
    };
    // Both variants are on the page at once, so they need different IDs.
    let (id, list_id) = if narrow {
        ("until-log", "until-log-suggestions")
    } else {
        ("until", "until-suggestions")
    };
    let is_running = move || {
        player.playing.get()
            && player.breakpoint.get().is_some_and(|breakpoint| breakpoint.is_user_query)
    };
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        // In an endless run, a search without a match would never finish by itself.
        if untrack(is_running) {
            player.breakpoint.set(None);
            player.pause();
            return;
        }
        // A query equal to one of these must match an event's kind, not just its description.
        let event_kinds: Vec<&str> = player.read(|session| {
            let lab_uis = player.labs.used_by(session);
            lab_uis.flat_map(|lab_ui| lab_ui.run_until_event_kinds).copied().collect()
        });
        player.run_until(&query.get_untracked(), &event_kinds);
    };
    let option = |suggestion: &'static str| view! { <option value=suggestion></option> };
    view! {
        <form class="until" class:until-log=narrow on:submit=submit>
            <label class="visually-hidden" for=id>"Run until an event matches"</label>
            <input
                id=id
                class="field"
                type="text"
                list=list_id
                placeholder=move || format!("Run until … {}", examples())
                autocomplete="off"
                data-role=id
                prop:value=move || query.get()
                on:input=move |event| query.set(event_target_value(&event))
                on:keydown=|event| event.stop_propagation()
            />
            <datalist id=list_id>
                {move || suggestions.get().into_iter().map(option).collect_view()}
            </datalist>
            <button type="submit" class="button small"
                disabled=move || !is_running() && query.with(|query| query.trim().is_empty())>
                <Icon name="next" />
                <span>{move || if is_running() { "Stop" } else { "Run" }}</span>
            </button>
        </form>
    }
}
