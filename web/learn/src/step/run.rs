//! The simulation that a step shows, and the metrics measured on it.
//!
//! The learner can change a run through the stage, for example by injecting a fault. The prose
//! describes the unchanged scenario, so a `Run` keeps that text in order to detect such changes and
//! to undo them.

use leptos::prelude::*;
use shardlab_app::pages::lab::open_player;
use shardlab_course::{Answer, Task, figure};
use shardlab_ui::lab::use_labs;
use shardlab_ui::player::{Player, StageMode, speed};
use shardlab_ui::url::UrlState;

use crate::model::library::Step;
use crate::store::PROGRESS;

/// The target length of the playback. It is shorter than in the lab, because a step shows one idea.
const PLAYBACK_SECONDS: f64 = 12.0;

/// A step's player, together with the scenario that the step loaded into it.
#[derive(Clone, Copy)]
pub(crate) struct Run {
    pub(super) player: Player,
    /// The scenario without the changes that the learner has made through the picture.
    authored: RwSignal<String>,
}

/// The settings that the learner last chose for this step's task, or an empty answer.
pub(super) fn saved_answer(step: Step) -> Answer {
    PROGRESS.read_untracked().answers.get(&step.path()).cloned().unwrap_or_default()
}

impl Run {
    /// Opens the scenario of the step's task, its switch or its `lab` block. Returns `None` if the
    /// step has none of these.
    pub(super) fn open(step: Step) -> Option<Self> {
        let section = step.section();
        let text = match (section.task(), section.switch()) {
            (Some(task), _) => task.scenario(&saved_answer(step), *Task::SEEDS.start()),
            (_, Some(switch)) => switch.scenario(/* is_on */ false),
            _ => section.scenario.clone()?,
        };
        let requested_mode = section.meta.view.as_deref().and_then(StageMode::decode);
        let default_mode = match step.id {
            "comparisons" => Some(StageMode::Results),
            _ if step.is_sequential() => Some(StageMode::Nodes),
            // The player chooses, as it does in the lab.
            _ => None,
        };
        let stage_mode = requested_mode.or(default_mode);
        let player =
            open_player(use_labs(), &text, &UrlState { stage_mode, ..UrlState::default() });
        let duration_micros = player.read(|session| session.end().0);
        player.speed_index.set(speed::for_duration(duration_micros, PLAYBACK_SECONDS));
        Some(Self { player, authored: RwSignal::new(player.text.get_untracked()) })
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
        move || value.get().unwrap_or_else(|| "…".to_owned())
    }
}
