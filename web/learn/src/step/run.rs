//! The simulation that a step shows, and the metrics measured on it.
//!
//! The learner can change a run through the stage, for example by injecting a fault. The prose
//! describes the unchanged scenario, so a `Run` keeps that text in order to detect such changes and
//! to undo them.

use leptos::prelude::*;
use shardlab_app::lab::closeups::{has_closeup, has_load_picture};
use shardlab_app::pages::lab::open_player;
use shardlab_course::{View, figure};
use shardlab_ui::closeup::IsAuthoredRun;
use shardlab_ui::lab::use_labs;
use shardlab_ui::player::{Player, StageMode, speed};
use shardlab_ui::url::UrlState;

use crate::model::library::Step;

/// The target length of the playback. It is shorter than in the lab, because a step shows one idea.
const PLAYBACK_SECONDS: f64 = 12.0;

/// A step's player, together with the scenario that the step loaded into it.
#[derive(Clone, Copy)]
pub(crate) struct Run {
    pub(super) player: Player,
    /// The scenario without the changes that the learner has made through the picture.
    authored: RwSignal<String>,
    pub(super) view: RwSignal<View>,
}

impl Run {
    pub(super) fn new(text: &str, view: View) -> Self {
        let player = open_player(use_labs(), text, &UrlState::default());
        let duration_micros = player.read(|session| session.end().0);
        player.speed_index.set(speed::for_duration(duration_micros, PLAYBACK_SECONDS));
        let authored = RwSignal::new(player.text.get_untracked());
        let run = Self { player, authored, view: RwSignal::new(view) };
        run.show(view);
        run
    }

    /// Opens the scenario of the step's switch or its `lab` block, if it has either.
    pub(super) fn open(step: Step) -> Option<Self> {
        let section = step.section();
        let text = match section.switch() {
            Some(switch) => switch.scenario(/* is_on */ false),
            None => section.scenario.clone()?,
        };
        let run = Self::new(&text, step.view());
        let is_view_unspecified = section.meta.view.is_none() && !step.is_sequential();
        if is_view_unspecified && run.player.default_stage_mode() == StageMode::Results {
            run.player.stage_mode.set(StageMode::Results);
        }
        Some(run)
    }

    pub(super) fn show(self, view: View) {
        self.view.set(view);
        let has_closeup = self.player.read(|session| has_closeup(self.player.labs, session));
        let has_load = self.player.read(|session| has_load_picture(self.player.labs, session));
        self.player.stage_mode.set(match view {
            View::Closeup if has_closeup => StageMode::Closeup,
            View::Load if has_load => StageMode::Load,
            View::Console if self.player.default_stage_mode() == StageMode::Statements => {
                StageMode::Statements
            }
            View::Closeup | View::Nodes | View::Load | View::Console => StageMode::Nodes,
            View::Messages => StageMode::Messages,
            View::History => StageMode::History,
            View::Results => StageMode::Results,
        });
    }

    /// Replaces the scenario, keeping the current time. The new text counts as authored.
    pub(super) fn load(self, text: &str) {
        self.player.clear_selection();
        self.player.replace_scenario(text);
        self.player.auto_speed.set(true);
        self.authored.set(self.player.text.get_untracked());
    }

    pub(super) fn replay(self) {
        self.player.seek(0);
        self.player.play();
    }

    pub(super) fn is_modified(self) -> bool {
        *self.player.text.read() != *self.authored.read()
    }

    /// Lets the pictures of this page look ahead, until the learner edits the scenario.
    pub(super) fn allow_look_ahead(self) {
        provide_context(IsAuthoredRun(Memo::new(move |_| !self.is_modified())));
    }

    pub(super) fn restore(self) {
        self.load(&self.authored.get_untracked());
    }

    /// Shows a metric at the end of the authored run, or an ellipsis until that is known. The first
    /// value measured is kept, so later changes to the run do not alter the prose.
    pub(crate) fn figure(self, name: String) -> impl IntoView {
        let value = Memo::new(move |known: Option<&Option<String>>| {
            if let Some(Some(value)) = known {
                return Some(value.clone());
            }
            self.player.run_revision.track();
            if self.is_modified() {
                return None;
            }
            self.player.read(|session| figure::measure(session, &name))
        });
        move || match value.get() {
            Some(value) => value.into_any(),
            None => view! { <span data-pending>"…"</span> }.into_any(),
        }
    }
}
