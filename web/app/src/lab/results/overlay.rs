//! Overlays: a second run, drawn in the same charts as the current one.
//!
//! The user chooses a saved branch, to see the effect of an edit, or another seed, to see how much
//! is random noise. The chosen scenario is simulated by a player of its own, which is never shown.

use leptos::prelude::*;
use serde::Serialize;

use super::stats::request_stats_by_cluster;
use shardlab_layout::summary::summarize_requests;
use shardlab_layout::unit;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{LatencyView, Session};
use shardlab_ui::widgets::button::Button;

/// Where an overlaid scenario comes from.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize)]
enum OverlaySource {
    Branch,
    /// The current scenario with this seed.
    Seed(u64),
}

impl OverlaySource {
    /// The overlay's name in a chart's legend.
    fn name(self) -> String {
        match self {
            Self::Branch => "fork".to_owned(),
            Self::Seed(seed) => format!("seed {seed}"),
        }
    }
}

/// The results of the overlaid run.
pub struct OverlayRun {
    latencies: Vec<LatencyView>,
    /// A sentence about the run's requests, or empty if there is nothing to say.
    summary: String,
    source: OverlaySource,
}

impl OverlayRun {
    /// Appends this run's clusters to those of the current run, naming each for a chart's legend.
    pub(super) fn extend_latencies(&self, latencies: &mut Vec<LatencyView>) {
        if let [only] = &mut latencies[..] {
            only.name = "this run".to_owned();
        }
        let is_single_cluster = self.latencies.len() == 1;
        for cluster in &self.latencies {
            let name = if is_single_cluster {
                self.source.name()
            } else {
                format!("{}, {}", cluster.name, self.source.name())
            };
            latencies.push(LatencyView { name, ..cluster.clone() });
        }
    }

    /// Appends this run's summary to that of the current run.
    pub(super) fn extend_summary(&self, current: String) -> String {
        let Self { summary, source, .. } = self;
        if summary.is_empty() {
            return current;
        }
        match source {
            OverlaySource::Branch => format!("{current} In the fork: {summary}"),
            OverlaySource::Seed(seed) => format!("{current} With seed {seed}: {summary}"),
        }
    }
}

/// A scenario that the user can overlay.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
struct OverlayChoice {
    source: OverlaySource,
    scenario: String,
}

/// Offers the saved branches and the next two seeds as overlays.
#[component]
pub(super) fn OverlayPicker(
    player: Player,
    overlay: RwSignal<Option<OverlayRun>>,
) -> impl IntoView {
    let branches = player.watch_whole_run(Session::branches);
    let seeds = player.watch_text(|session| {
        let seeds = [1, 2].map(|offset| session.scenario().seed.wrapping_add(offset));
        seeds.map(|seed| OverlayChoice {
            source: OverlaySource::Seed(seed),
            scenario: session.text_with_seed(seed),
        })
    });
    let selected = RwSignal::new(None::<OverlayChoice>);
    Effect::new(move || {
        // An edit changes the scenarios of the seeds, and opening a branch replaces it. A choice
        // that is no longer offered has no button with which to deselect it.
        let (branches, seeds) = (branches.get(), seeds.get());
        let is_stale = |choice: &OverlayChoice| match choice.source {
            OverlaySource::Branch => branches.iter().all(|branch| branch.source != choice.scenario),
            OverlaySource::Seed(_) => !seeds.contains(choice),
        };
        if selected.with_untracked(|choice| choice.as_ref().is_some_and(is_stale)) {
            selected.set(None);
        }
    });
    let branch_button = move |name: String, scenario: String| {
        let choice = OverlayChoice { source: OverlaySource::Branch, scenario };
        toggle_button(selected, choice, format!("Overlay {name}"), "overlay-branch")
    };
    let seed_button = move |choice: OverlayChoice| {
        let label = format!("Overlay {}", choice.source.name());
        toggle_button(selected, choice, label, "overlay-seed")
    };
    view! {
        <div class="button-row">
            <For each=move || branches.get().into_iter().enumerate() key=Clone::clone
                children=move |(_, branch)| branch_button(branch.name, branch.source) />
            <For each=move || seeds.get() key=Clone::clone children=seed_button />
        </div>
        {move || selected.get().map(|choice| view! { <Overlay player choice overlay /> })}
    }
}

/// A button that selects `choice`, or deselects it if it is already selected.
fn toggle_button(
    selected: RwSignal<Option<OverlayChoice>>,
    choice: OverlayChoice,
    label: String,
    role: &'static str,
) -> impl IntoView {
    let pressed = {
        let choice = choice.clone();
        Memo::new(move |_| selected.with(|selected| selected.as_ref() == Some(&choice)))
    };
    let press = move |()| selected.set((!pressed.get_untracked()).then(|| choice.clone()));
    view! { <Button label=label class="small" data_role=role pressed=pressed on_press=press /> }
}

/// Runs the chosen scenario and publishes its results in `overlay`. It renders nothing, and is a
/// component only so that the run ends when another one is chosen.
#[component]
fn Overlay(
    player: Player,
    choice: OverlayChoice,
    overlay: RwSignal<Option<OverlayRun>>,
) -> impl IntoView {
    let OverlayChoice { source, scenario } = choice;
    let overlay_player = player.open_with_same_files(&scenario);
    Effect::new(move || {
        overlay_player.run_revision.track();
        let latencies = overlay_player.read(Session::latencies);
        let final_metrics = overlay_player.read(Session::final_metrics);
        let mut summary = summarize_requests(&request_stats_by_cluster(&latencies, &final_metrics));
        if let Some(halt) = overlay_player.halted_at.get() {
            summary += &format!(
                " These results end at {}, where the run halted before a long-running statement.",
                unit::timestamp(halt.0)
            );
        }
        overlay.set(Some(OverlayRun { latencies, summary, source }));
    });
    // An endless run goes only as far as it is asked to, so keep it level with the current one.
    let end = player.watch_whole_run(|session| session.end().0);
    Effect::new(move || {
        if overlay_player.read(Session::is_endless) {
            overlay_player.seek(end.get());
        }
    });
    on_cleanup(move || {
        overlay.try_set(None);
    });
    // Start the animation-frame loop that computes the overlay's run.
    overlay_player.request_frames();
}
