//! The "Try to" card, which lists a playground's challenges and ticks off those that the run has met.
//!
//! The card keeps no record of the ticks. They are part of the run at the playhead, so they follow
//! Undo, rewinding and shared links. To save space, only one hint is shown: that of the next
//! challenge, unless the user has asked for another. That challenge and those in progress also say
//! what the run must do next, because a tick can come seconds after the right action. They
//! do so only once the user has acted, so as not to distract from the result of the last challenge.

use leptos::prelude::*;
use shardlab_builder::challenges::{self, Challenge};
use shardlab_builder::presets;
use shardlab_ui::player::Player;

/// A demonstration whose statements have been inserted.
#[derive(Clone)]
struct Demonstration {
    index: usize,
    /// The scenario with those statements. Undo or any other edit ends the demonstration.
    text: String,
    last_statement_micros: u64,
}

/// The state that the card's items share.
#[derive(Clone, Copy)]
struct CardState {
    player: Player,
    /// For each challenge, the number of its goal's phases that have occurred.
    completed_phases: Memo<Vec<usize>>,
    ticks: Memo<Vec<bool>>,
    chosen: RwSignal<Option<usize>>,
    /// Whether the scenario has been edited since the ticks last changed.
    has_acted: Memo<bool>,
    /// The challenge whose hint is shown.
    expanded: Memo<Option<usize>>,
    demonstration: RwSignal<Option<Demonstration>>,
    /// The challenge that is being demonstrated. Another demonstration would interfere with it.
    showing: Memo<Option<usize>>,
}

impl CardState {
    fn new(player: Player, count: usize) -> Self {
        let ticks = player.watch(move |session| {
            // A sample can meet a goal while no event occurs, which changes no revision.
            player.clock.track();
            (0..count).map(|index| challenges::is_met(session, index)).collect::<Vec<_>>()
        });
        let completed_phases = player.watch(move |session| {
            player.clock.track();
            (0..count).map(|index| challenges::completed_phases(session, index)).collect::<Vec<_>>()
        });
        let chosen = RwSignal::new(None);
        let text_at_tick = RwSignal::new(player.text.get_untracked());
        let has_acted = Memo::new(move |_| player.text.get() != text_at_tick.get());
        // A new tick moves the hint on to the next challenge.
        Effect::new(move |_| {
            ticks.track();
            chosen.set(None);
            text_at_tick.set(player.text.get_untracked());
        });
        let expanded = Memo::new(move |_| {
            let next = ticks.read().iter().position(|is_met| !is_met);
            chosen.get().or(next)
        });
        let demonstration = RwSignal::new(None::<Demonstration>);
        let showing = Memo::new(move |_| {
            let demonstration = demonstration.read();
            let shown = demonstration.as_ref()?;
            let is_running = player.clock.get() <= shown.last_statement_micros;
            (is_running && *player.text.read() == shown.text).then_some(shown.index)
        });
        Self {
            player,
            completed_phases,
            ticks,
            chosen,
            has_acted,
            expanded,
            demonstration,
            showing,
        }
    }

    fn show(self, index: usize, challenge: &Challenge) {
        if self.showing.get_untracked().is_some() {
            return;
        }
        let statements = self.player.read(|session| challenge.statements(session));
        let length = statements.iter().map(|statement| statement.delay.0).max().unwrap_or(0);
        let last_statement_micros = self.player.read(|session| session.seek_target().0) + length;
        self.player.inject_statements(&statements);
        let text = self.player.text.get_untracked();
        self.demonstration.set(Some(Demonstration { index, text, last_statement_micros }));
        self.chosen.set(Some(index));
    }
}

/// Renders nothing unless the scenario is a playground.
#[component]
pub fn Challenges(player: Player) -> impl IntoView {
    let preset = Memo::new(move |_| {
        player.text.track();
        player.read(|session| presets::of(session.scenario()))
    });
    move || preset.get().map(|preset| untrack(|| card(player, preset.challenges)))
}

fn card(player: Player, challenges: &'static [Challenge]) -> impl IntoView {
    let state = CardState::new(player, challenges.len());
    let score = move || {
        let met = state.ticks.read().iter().filter(|is_met| **is_met).count();
        format!("{met} of {} done", challenges.len())
    };
    let items =
        challenges.iter().enumerate().map(|(index, challenge)| item(state, index, challenge));
    view! {
        <section class="rail-card challenges" data-role="challenges">
            <h2>"Try to"</h2>
            <span class="challenge-score" role="status">{score}</span>
            <ol>{items.collect_view()}</ol>
        </section>
    }
}

fn item(state: CardState, index: usize, challenge: &'static Challenge) -> impl IntoView {
    let is_met = move || state.ticks.read().get(index) == Some(&true);
    let is_expanded = move || state.expanded.get() == Some(index);
    let completed = move || state.completed_phases.read().get(index).copied().unwrap_or(0);
    let awaited = Memo::new(move |_| {
        let phase = challenge.goal.get(completed())?;
        let is_attempted = state.has_acted.get() && (completed() > 0 || is_expanded());
        let is_started = is_attempted || state.chosen.get() == Some(index);
        is_started.then(|| format!("Waiting for {}", phase.awaits))
    });
    let title_id = format!("challenge-{index}");
    let described_by = title_id.clone();
    let label = move || if state.showing.get() == Some(index) { "Showing" } else { "Show me" };
    view! {
        <li data-challenge=index data-met=move || is_met().to_string()>
            <svg class="challenge-tick" viewBox="0 0 18 18" role="img"
                aria-label=move || if is_met() { "Done" } else { "Not done" }
            >
                <circle cx="9" cy="9" r="8"></circle>
                <path d="M5.5 9.3l2.4 2.4 4.6-5"></path>
            </svg>
            <button type="button" class="challenge-title" id=title_id
                aria-expanded=move || is_expanded().to_string()
                on:click=move |_| state.chosen.set(Some(index))
            >
                {challenge.title}
            </button>
            <button type="button" class="challenge-show" data-role="show-me"
                aria-describedby=described_by
                aria-disabled=move || state.showing.get().is_some().to_string()
                on:click=move |_| state.show(index, challenge)
            >
                {label}
            </button>
            <p hidden=move || !is_expanded()>{challenge.hint}</p>
            <p class="challenge-awaits" data-role="awaits" hidden=move || awaited.read().is_none()>
                {move || awaited.get()}
            </p>
        </li>
    }
}
