//! The two sides of the lab page. The *drawer* on the left edits the scenario, and the inspector
//! side on the right examines its run. While the inspector is closed, the *rail* stands there.
//!
//! Each side consists of sections with an ID of the form `panel-NAME`. On a narrow screen, the
//! style sheet shows only the section whose name is that of the selected tab.

use leptos::prelude::*;

use super::state::PageState;
use crate::lab::branches::Branches;
use crate::lab::inspector::Inspector;
use crate::lab::metrics::Metrics;
use crate::lab::playback_controls::RunUntil;
use crate::pages::scenarios;
use crate::panels::builder::Builder;
use crate::panels::challenges::Challenges;
use crate::panels::files::KeyImportPanel;
use crate::panels::key_lookup::KeyLookup;
use crate::panels::quick_settings::QuickSettings;
use crate::panels::reference::LanguageReference;
use crate::panels::script::Script;
use crate::panels::sweep::SweepPanel;
use crate::panels::trace::Trace;
use crate::panels::verdicts::{Verdicts, mask_unrevealed, summary};
use crate::panels::what_happened::WhatHappened;
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::Player;
use shardlab_ui::url;
use shardlab_ui::widgets::collapsible::Collapsible;
use shardlab_ui::widgets::deferred::Deferred;
use shardlab_ui::widgets::notice::Notice;
use shardlab_ui::widgets::seed::NewSeed;
use shardlab_ui::widgets::splitter::Splitter;
use shardlab_ui::widgets::tabs::{Tab, Tabs};

const TABS: [Tab; 6] = [
    Tab { name: "play", title: "Play" },
    Tab { name: "build", title: "Settings" },
    Tab { name: "script", title: "Script" },
    Tab { name: "inspect", title: "Inspect" },
    Tab { name: "results", title: "Verdicts" },
    Tab { name: "log", title: "Log" },
];

#[component]
pub(super) fn PanelTabs(selected: RwSignal<&'static str>) -> impl IntoView {
    view! {
        <nav class="tabs-container" aria-label="Panels">
            <Tabs label="Panels" tabs=TABS.to_vec() selected=selected />
        </nav>
    }
}

/// The Build form and the script editor, of which one is shown at a time.
#[component]
pub(super) fn Drawer(page: PageState) -> impl IntoView {
    let PageState { player, builder_open, has_tabs, is_phone, tab, script_width, .. } = page;
    let shows_builder =
        Memo::new(move |_| if has_tabs.get() { tab.get() == "build" } else { builder_open.get() });
    let seed = player.watch_text(|session| session.scenario().seed);
    view! {
        <section class="side build-side" id="panel-build" aria-label="More settings"
            hidden=move || !shows_builder.get()>
            <Show when=move || page.builder_replaces_rail.get()><QuickSettings player /></Show>
            <Show when=move || shows_builder.get()><Builder player /></Show>
        </section>
        <section class="side script-side" id="panel-script" aria-label="Script"
            hidden=shows_builder>
            <Deferred><Script player /></Deferred>
            <Show when=move || is_phone.get()>
                <p class="seed-row muted">"Seed "{seed}<NewSeed player /></p>
            </Show>
            <Collapsible name="book" title="Language reference" open=false>
                <LanguageReference player />
            </Collapsible>
        </section>
        <Splitter label="Width of the drawer" width=script_width />
    }
}

/// The cards beside the stage: what the user can change, what to try, and what came of it.
#[component]
pub(super) fn Rail(page: PageState) -> impl IntoView {
    let player = page.player;
    view! {
        <section class="side rail" id="panel-play" aria-label="Settings and effects">
            <Show when=move || !page.builder_replaces_rail.get()><QuickSettings player /></Show>
            <Challenges player />
            <WhatHappened player on_verdicts=Callback::new(move |()| page.show_verdicts()) />
        </section>
    }
}

#[component]
pub(super) fn InspectorSide(page: PageState) -> impl IntoView {
    view! {
        <Splitter label="Width of the inspector" width=page.inspector_width right=true />
        <section class="side inspector-side" aria-label="Inspector and results">
            <InspectSection page />
            <ResultsSection page />
            <LogSection page />
        </section>
    }
}

/// The details of the selection, and the tools for keys.
#[component]
fn InspectSection(page: PageState) -> impl IntoView {
    let PageState { player, notice, .. } = page;
    let has_key_lookup = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| lab_ui.supports_key_lookup)
    });
    view! {
        <div id="panel-inspect" class="side-section">
            <Collapsible name="inspector" title="Inspector"><Inspector player /></Collapsible>
            {lab_panels(player, notice, |lab_ui| lab_ui.inspector_panels)}
            <Show when=move || has_key_lookup.get()>
                <Collapsible name="where" title="Key lookup" open=false>
                    <KeyLookup player />
                </Collapsible>
                <Collapsible name="keys" title="Import keys" open=false>
                    <KeyImportPanel player notice />
                </Collapsible>
            </Show>
        </div>
    }
}

/// The verdicts, the seed sweep and the metrics.
#[component]
fn ResultsSection(page: PageState) -> impl IntoView {
    let PageState { player, notice, inspector, has_tabs, variance, .. } = page;
    let verdicts_note = watch_verdicts_note(player);
    view! {
        <div id="panel-results" tabindex="-1" class="side-section">
            {lab_panels(player, notice, |lab_ui| lab_ui.result_panels)}
            <Collapsible name="verdicts" title="Verdicts" note=verdicts_note>
                <Verdicts player />
                <NextScenario player />
            </Collapsible>
            <Collapsible name="sweep" title="Seed sweep" open=false>
                <SweepPanel player />
            </Collapsible>
            <Collapsible name="metrics" title="Metrics">
                <Show when=move || inspector.is_open.get() || has_tabs.get()>
                    <Deferred><Metrics player variance /></Deferred>
                </Show>
            </Collapsible>
        </div>
    }
}

/// The event log and the saved branches.
#[component]
fn LogSection(page: PageState) -> impl IntoView {
    let PageState { player, tab, compared_branch, .. } = page;
    // On a phone, selecting the log tab also expands the log.
    let is_log_tab = Memo::new(move |_| tab.get() == "log");
    let log = move || {
        let open = is_log_tab.get();
        view! { <Collapsible name="log" title="Log" open=open><Trace player /></Collapsible> }
    };
    let branches_note = player.watch_whole_run(|session| match session.branches().len() {
        0 => String::new(),
        count => format!("{count} saved"),
    });
    view! {
        <div id="panel-log" class="side-section">
            <RunUntil player narrow=true />
            {log}
            <Collapsible name="branches" title="Branches" note=branches_note open=false>
                <Branches player compared_branch />
            </Collapsible>
        </div>
    }
}

/// The panels that the scenario's labs add to one section. `panels_of` selects the section.
fn lab_panels(
    player: Player,
    notice: RwSignal<Option<Notice>>,
    panels_of: fn(&LabUi) -> &'static [Panel],
) -> impl IntoView {
    let names = player.watch_text(move |session| {
        let names = player.labs.used_by(session).flat_map(panels_of).map(|panel| panel.name);
        names.collect::<Vec<&'static str>>()
    });
    let find_panel = move |name: &'static str| {
        player.labs.views.iter().copied().flat_map(panels_of).find(|panel| panel.name == name)
    };
    let panel_view = move |panel: &'static Panel| {
        view! {
            <Collapsible name=panel.name title=panel.title open=panel.initially_open>
                {(panel.view)(player, notice)}
            </Collapsible>
        }
    };
    // The list is keyed by name, so a panel keeps its state while its lab is in use.
    view! {
        <For each=move || names.get() key=|name| *name let:name>
            {find_panel(name).map(panel_view)}
        </For>
    }
}

/// The tally beside the heading "Verdicts". It omits the verdicts that playback has not reached,
/// so that it does not give away the outcome.
fn watch_verdicts_note(player: Player) -> Memo<String> {
    let hidden_from = player.verdicts_hidden_from();
    Memo::new(move |_| {
        player.run_revision.track();
        if player.hides_verdicts() {
            return String::new();
        }
        let hidden_from = hidden_from.get();
        player.read(|session| {
            let verdicts = session.verdicts().into_iter();
            let masked: Vec<_> =
                verdicts.map(|verdict| mask_unrevealed(verdict, hidden_from)).collect();
            let tally = summary(&masked, session.truncation().is_some());
            // Lines with errors are not checked, so the count alone would mislead.
            let has_errors = session.diagnostics().iter().any(|diagnostic| !diagnostic.is_warning);
            if has_errors && !tally.is_empty() {
                format!("{tally}, scenario has errors")
            } else {
                tally
            }
        })
    })
}

/// Link to the next scenario on the learning path.
#[component]
fn NextScenario(player: Player) -> impl IntoView {
    let next = player.watch_text(|session| {
        scenarios::next_on_path(&session.title()).map(|next| (next.name, next.title))
    });
    move || {
        let (name, title) = next.get()?;
        Some(view! {
            <p class="next-step">
                "Next on this path: "
                <a data-role="next-step" href=url::gallery_fragment(name)>{title}</a>
            </p>
        })
    }
}
