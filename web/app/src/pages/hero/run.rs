//! Plays the start page's run, and connects it to buttons that exist before it does.

use leptos::prelude::*;
use shardlab_builder::presets;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::shell;
use shardlab_ui::url::UrlState;

use super::action::{Action, machines};
use super::view::{LatestReport, RunView};
use crate::lab::timeline::coarse_time;
use crate::pages::playground::builder_link;

/// The first moment that is shown, by which the leaders are elected and the traffic is steady.
const START: Time = Time(5_000_000);
/// An unattended run pauses after this long. That saves the battery, and keeps the run short enough
/// for the playground to replay it promptly.
const MAX_IDLE_MICROS: u64 = 90_000_000;
/// More columns would not be legible.
const MAX_MACHINES: usize = 8;

/// The state that the buttons share with the run.
#[derive(Clone, Copy)]
pub struct Controls {
    /// The actions that have yet to be performed, oldest first and without repeats.
    pub(super) requested: RwSignal<Vec<Action>>,
    /// Whether the run has reached [`START`].
    pub(super) has_started: RwSignal<bool>,
    pub(super) is_paused: RwSignal<bool>,
    /// Whether the cluster has [`MAX_MACHINES`].
    pub(super) is_full: RwSignal<bool>,
    /// The link that continues the run in the playground.
    pub(super) link: RwSignal<String>,
    is_on_screen: Memo<bool>,
}

impl Controls {
    pub(super) fn new(is_on_screen: Memo<bool>) -> Self {
        Self {
            requested: RwSignal::default(),
            has_started: RwSignal::new(false),
            is_paused: RwSignal::new(false),
            is_full: RwSignal::new(false),
            link: RwSignal::new(builder_link(&presets::START_PAGE.scenario())),
            is_on_screen,
        }
    }

    pub(super) fn request(self, action: Action) {
        self.is_paused.set(false);
        if !self.requested.read_untracked().contains(&action) {
            self.requested.write().push(action);
        }
    }

    fn should_play(self) -> bool {
        self.has_started.get()
            && self.is_on_screen.get()
            && !self.is_paused.get()
            && !shell::is_covered()
    }
}

#[component]
pub(super) fn LiveRun(labs: &'static Labs, controls: Controls) -> impl IntoView {
    let player = Player::open(labs, &presets::START_PAGE.scenario());
    player.seek(START.0);
    let has_started = Memo::new(move |_| player.clock.get() >= START.0);
    Effect::new(move || controls.has_started.set(has_started.get()));
    let is_full = player.watch_snapshot(|snapshot| machines(snapshot).count() >= MAX_MACHINES);
    Effect::new(move || controls.is_full.set(is_full.get()));
    play_while_watched(player, controls);
    perform_requests(player, controls);
    update_link(player, controls);
    view! {
        <Show when=move || controls.has_started.get()>
            <div class="hero-stage"><RunView player /></div>
        </Show>
        <LatestReport player />
    }
}

fn play_while_watched(player: Player, controls: Controls) {
    let attended_at = StoredValue::new(START.0);
    // Every press of a button sets `is_paused`, and so reruns this effect.
    Effect::new(move || {
        let should_play = controls.should_play();
        attended_at.set_value(player.clock.get_untracked());
        untrack(|| if should_play { player.play() } else { player.pause() });
    });
    Effect::new(move || {
        if player.clock.get() > attended_at.get_value() + MAX_IDLE_MICROS {
            controls.is_paused.set(true);
        }
    });
}

fn perform_requests(player: Player, controls: Controls) {
    Effect::new(move || {
        let requested = controls.requested.get();
        if requested.is_empty() || !controls.should_play() {
            return;
        }
        // An action that has to wait is tried again as the run goes on.
        player.coarse_revision.track();
        for action in requested {
            if let Some(statements) = player.read(|session| action.statements(session)) {
                controls.requested.write().retain(|waiting| *waiting != action);
                untrack(|| player.inject_statements(&statements));
            }
        }
    });
}

fn update_link(player: Player, controls: Controls) {
    let encoded_scenario = player.watch_text(Session::share_link);
    Effect::new(move || {
        let url_state = UrlState {
            time_micros: Some(coarse_time(player)),
            encoded_scenario: encoded_scenario.get(),
            builder: true,
            ..UrlState::default()
        };
        controls.link.set(url_state.href());
    });
}
