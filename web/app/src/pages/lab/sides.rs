//! The two sides of the lab page. The *drawer* on the left edits the scenario, and the inspector
//! side on the right examines its run. While the inspector is closed, the *rail* stands there.
//!
//! On a narrow screen, tabs replace both sides. The contents of a tab begin at the element with the
//! ID `panel-NAME`, and the style sheet shows only those of the selected tab.

use leptos::prelude::*;

use super::stage_area::WhatIfButton;
use super::state::PageState;
use crate::lab::inspector::Inspector;
use crate::lab::metrics::Metrics;
use crate::lab::playback_controls::RunUntil;
use crate::pages::scenarios;
use crate::panels::builder::Builder;
use crate::panels::challenges::Challenges;
use crate::panels::evidence::KeyEvents;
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
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::collapsible::Collapsible;
use shardlab_ui::widgets::deferred::Deferred;
use shardlab_ui::widgets::notice::Notice;
use shardlab_ui::widgets::splitter::Splitter;
use shardlab_ui::widgets::tabs::{Tab, Tabs};

const TABS: [Tab; 6] = [
    Tab { name: "try", title: "Try to" },
    Tab { name: "effects", title: "What happened" },
    Tab { name: "build", title: "Settings" },
    Tab { name: "program", title: "Program" },
    Tab { name: "script", title: "Script" },
    Tab { name: "inspect", title: "Inspect" },
];

/// The tabs of a narrow screen. Only a preset has challenges, and only some scenarios a program.
#[component]
pub(super) fn PanelTabs(page: PageState) -> impl IntoView {
    let PageState { tab, is_preset, has_program, .. } = page;
    let is_offered = move |name: &str| match name {
        "try" => is_preset.get(),
        "program" => has_program.get(),
        _ => true,
    };
    Effect::new(move || {
        if !is_offered(tab.get()) {
            tab.set("effects");
        }
    });
    let row = move || {
        let tabs = Vec::from_iter(TABS.into_iter().filter(|tab| is_offered(tab.name)));
        view! { <Tabs label="Panels" tabs selected=tab /> }
    };
    view! { <nav class="tabs-container" aria-label="Panels">{row}</nav> }
}

/// The settings form, the Program panel and the script editor, of which one is shown at a time.
#[component]
pub(super) fn Drawer(page: PageState) -> impl IntoView {
    let PageState { player, builder_open, program_open, has_tabs, tab, .. } = page;
    let shows_builder =
        Memo::new(move |_| if has_tabs.get() { tab.get() == "build" } else { builder_open.get() });
    let shows_program =
        Memo::new(
            move |_| if has_tabs.get() { tab.get() == "program" } else { program_open.get() },
        );
    // The panel downloads its editor, so it is built when first shown. It then stays, and keeps the
    // editor's cursor and undo history.
    let has_shown_program =
        Memo::new(move |has_shown: Option<&bool>| has_shown == Some(&true) || shows_program.get());
    let program_lab = player
        .watch_text(move |_| player.labs.views().position(|lab_ui| lab_ui.program_panel.is_some()));
    let program_panel = move || {
        let panel = player.labs.view(program_lab.get()?).program_panel;
        panel.map(|panel| untrack(|| panel(player)))
    };
    view! {
        <section class="side build-side" id="panel-build" aria-label="More settings"
            hidden=move || !shows_builder.get()>
            <Show when=move || has_tabs.get() && !page.what_if.is_open()>
                <WhatIfButton page class="" />
            </Show>
            <Show when=move || page.builder_replaces_rail.get()><QuickSettings player /></Show>
            <Show when=move || shows_builder.get()><Builder player /></Show>
        </section>
        <section class="side program-side" id="panel-program" aria-label="Program"
            hidden=move || !shows_program.get()>
            <Show when=move || has_shown_program.get()>{program_panel}</Show>
        </section>
        <section class="side script-side" id="panel-script" aria-label="Script"
            hidden=move || shows_builder.get() || shows_program.get()>
            <Deferred><Script player /></Deferred>
            <Collapsible name="book" title="Language reference" open=false>
                <LanguageReference player />
            </Collapsible>
        </section>
        {move || view! { <Splitter label="Width of the drawer" width=page.drawer_width() /> }}
    }
}

/// The cards beside the stage: what the user can change, what to try, and what came of it.
#[component]
pub(super) fn Rail(page: PageState) -> impl IntoView {
    let player = page.player;
    view! {
        <section class="side rail" aria-label="Settings and effects">
            <Show when=move || !page.builder_replaces_rail.get()><QuickSettings player /></Show>
            <div id="panel-try"><Challenges player /></div>
            <div id="panel-effects">
                <KeyEvents player />
                <WhatHappened player on_verdicts=Callback::new(move |()| page.show_verdicts()) />
            </div>
        </section>
    }
}

#[component]
pub(super) fn InspectorSide(page: PageState) -> impl IntoView {
    view! {
        <Splitter label="Width of the inspector" width=page.inspector_width right=true />
        <section class="side inspector-side" aria-label="Inspector and results">
            <Button label="Close the inspector" icon="back" class="plain small only-wide"
                data_role="close-inspector" on_press=move |()| page.close_inspector() />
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
    let PageState { player, notice, inspector, has_tabs, tab, variance, .. } = page;
    let is_shown =
        Memo::new(
            move |_| if has_tabs.get() { tab.get() == "inspect" } else { inspector.is_open.get() },
        );
    let is_hidden = Memo::new(move |_| !is_shown.get());
    let verdicts_note = watch_verdicts_note(player);
    view! {
        <div id="panel-results" tabindex="-1" class="side-section">
            {lab_panels(player, notice, |lab_ui| lab_ui.result_panels)}
            <Collapsible name="verdicts" title="Verdicts" note=verdicts_note>
                <Verdicts player is_hidden />
                <NextScenario player />
            </Collapsible>
            <Collapsible name="sweep" title="Seed sweep" open=false>
                <SweepPanel player />
            </Collapsible>
            <Collapsible name="metrics" title="Metrics">
                <Show when=move || is_shown.get()>
                    <Deferred><Metrics player variance /></Deferred>
                </Show>
            </Collapsible>
        </div>
    }
}

/// The event log.
#[component]
fn LogSection(page: PageState) -> impl IntoView {
    let player = page.player;
    view! {
        <div id="panel-log" class="side-section">
            <RunUntil player narrow=true />
            <Collapsible name="log" title="Log" open=false><Trace player /></Collapsible>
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
        player.labs.views().flat_map(panels_of).find(|panel| panel.name == name)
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
                <a data-role="next-step" href=url::gallery_href(name)>{title}</a>
            </p>
        })
    }
}
