//! The lab page: stage, timeline, script editor and inspector.
//!
//! The *stage* is the central drawing area, and the *script* is the scenario text. A *verdict* is
//! the result of an `expect` line. A *branch* is a saved version of the scenario to compare with.
//! `Player::watch_text` derives a value that is recomputed when the script changes, and
//! `Player::watch_whole_run` one that describes the whole run, whatever the playback position.
//!
//! Within this page, a *lab* is one kind of simulated system, such as Raft, and its `LabUi`
//! supplies views and panels. *Captions* are the scenario's narration. `SeedVariance` holds reruns
//! with other seeds, and `Deferred` renders its children after yielding to the event loop.

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use wasm_bindgen::JsCast;

use super::scenarios;
use super::shortcuts::{self, PageCommand};
use super::side_panels::PanelState;
use super::site_header::SiteNav;
use crate::lab::branches::{BranchStage, Branches, SavedBranch};
use crate::lab::inspector::Inspector;
use crate::lab::legend::Legend;
use crate::lab::metrics::{Metrics, default_series};
use crate::lab::playback_controls::{PlaybackControls, RunUntil};
use crate::lab::results::Results;
use crate::lab::seed_variance::SeedVariance;
use crate::lab::stage::{HaltNotice, SimulationProgress, Stage};
use crate::lab::timeline::Timeline;
use crate::panels::builder::{AddNode, Builder};
use crate::panels::caption::{Caption, CaptionSteps};
use crate::panels::files::{KeyImportPanel, MissingFilePrompt};
use crate::panels::history::HistoryView;
use crate::panels::key_lookup::KeyLookup;
use crate::panels::reference::LanguageReference;
use crate::panels::script::Script;
use crate::panels::spacetime::SpaceTime;
use crate::panels::sweep::SweepPanel;
use crate::panels::trace::Trace;
use crate::panels::verdicts::{Answer, Verdicts, announcement, findings, mask_unrevealed, summary};
use shardlab_layout::unit;
use shardlab_ui::export;
use shardlab_ui::lab::{LabUi, Labs, Panel};
use shardlab_ui::player::session::{MarkerView, Session};
use shardlab_ui::player::{Player, StageMode, speed};
use shardlab_ui::url::{self, UrlState};
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::collapsible::Collapsible;
use shardlab_ui::widgets::deferred::Deferred;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::icon::{Icon, Wordmark};
use shardlab_ui::widgets::keyboard::ShortcutHelp;
use shardlab_ui::widgets::live_region::LiveRegion;
use shardlab_ui::widgets::media::use_media_query;
use shardlab_ui::widgets::menu::Menu;
use shardlab_ui::widgets::notice::{Notice, NoticeBar, NoticeLevel};
use shardlab_ui::widgets::seed::NewSeed;
use shardlab_ui::widgets::splitter::{PanelWidth, Splitter};
use shardlab_ui::widgets::tabs::Tabs;
use shardlab_ui::widgets::theme::ThemeSwitch;

/// Minimum and maximum widths of the side panels, in pixels.
const SCRIPT_WIDTHS: (f64, f64) = (240.0, 720.0);
const INSPECTOR_WIDTHS: (f64, f64) = (260.0, 640.0);
/// The initial speed plays a whole run in about this much real time.
const TARGET_PLAYBACK_SECONDS: f64 = 24.0;

#[component]
pub fn Lab(
    player: Player,
    /// The initial notice, for example about a damaged link.
    initial_notice: Option<Notice>,
    /// Shows only the stage and the playback controls.
    embed: bool,
    opens_builder: bool,
) -> impl IntoView {
    let notice = RwSignal::new(initial_notice);
    let help_open = RwSignal::new(false);
    let script_width = PanelWidth::stored("width.script", 360.0, SCRIPT_WIDTHS);
    let inspector_width = PanelWidth::stored("width.inspector", 340.0, INSPECTOR_WIDTHS);
    let [script, inspector, timeline] =
        ["open.script", "open.inspector", "open.timeline"].map(PanelState::stored);
    inspector.open_on_selection(player);
    // The builder takes the script's place in the drawer.
    let builder_open = RwSignal::new(opens_builder);
    let script_open = Memo::new(move |_| script.is_open.get() && !builder_open.get());
    let toggle_script = move |()| {
        if !(builder_open.get_untracked() && script.is_open.get_untracked()) {
            script.toggle();
        }
        builder_open.set(false);
    };
    let has_tabs = use_media_query("(max-width: 800px)");
    // A phone's header has no room for the seed button, which moves under the script.
    let is_phone = use_media_query("(max-width: 600px)");
    let seed = player.watch_text(|session| session.scenario().seed);
    let tab = RwSignal::new(match (builder_open.get_untracked(), script_open.get_untracked()) {
        (true, _) => "build",
        (_, true) => "script",
        _ => "results",
    });
    let shows_builder =
        Memo::new(move |_| if has_tabs.get() { tab.get() == "build" } else { builder_open.get() });
    // On a phone, selecting the log tab also expands the log.
    let is_log_tab = Memo::new(move |_| tab.get() == "log");
    let mode = player.stage_mode;
    let toggle_mode = move |to: StageMode| mode.set(to.toggled(mode.get_untracked()));
    let compared_branch = RwSignal::new(None::<SavedBranch>);
    let variance = SeedVariance::new(player);
    let selected_series =
        RwSignal::new(player.read(|session| default_series(player.labs, session)));
    let scenario_title = player.watch_text(Session::title);

    let share = move || {
        let url_state = url_state_of(player, /* embed */ false);
        let text = url::absolute(&url_state);
        url::replace(&url_state);
        if export::copy_to_clipboard(&text) {
            notice.set(Some(Notice::new(
                NoticeLevel::Success,
                format!(
                    "Link copied to the clipboard ({} characters).",
                    unit::with_commas(text.len() as u64)
                ),
            )));
        } else {
            notice.set(Some(Notice::new(
                NoticeLevel::Info,
                "The browser blocked copying. Copy the link from the address bar.",
            )));
        }
    };
    let show_verdicts = move |()| {
        inspector.is_open.set(true);
        tab.set("results");
        request_animation_frame(|| focus("panel-results"));
    };
    let focus_editor = move || {
        script.is_open.set(true);
        builder_open.set(false);
        tab.set("script");
        request_animation_frame(|| {
            if let Ok(Some(field)) = document().query_selector(".editor-field") {
                let _ = field.unchecked_into::<web_sys::HtmlElement>().focus();
            }
        });
    };
    let _ = use_event_listener(window(), ev::keydown, move |event| {
        match shortcuts::handle_key(player, &event) {
            Some(PageCommand::ToggleMessages) => toggle_mode(StageMode::Messages),
            Some(PageCommand::ToggleHistory) => toggle_mode(StageMode::History),
            Some(PageCommand::ToggleResults) => toggle_mode(StageMode::Results),
            Some(PageCommand::ToggleHelp) => help_open.update(|open| *open = !*open),
            Some(PageCommand::Share) => share(),
            Some(PageCommand::Close) => {
                help_open.set(false);
                notice.set(None);
            }
            Some(PageCommand::FocusEditor) => {
                event.prevent_default();
                focus_editor();
            }
            None => {}
        }
    });
    Effect::new(move || {
        // On a phone, a selection switches to the inspector tab.
        if !player.selection.with(Vec::is_empty) {
            tab.set("inspect");
        }
    });
    Effect::new(move || {
        // Set when "run until" reaches the end of the run without finding the requested event.
        if let Some(text) = player.unmatched_run_until.get() {
            let text = format!("No later event matches “{text}”; the run has ended.");
            notice.set(Some(Notice::new(NoticeLevel::Info, text)));
        }
    });
    // The message to show if a resource limit ended the run early.
    let truncated = player
        .watch_whole_run(|session| session.truncation().map(|truncation| truncation.message()));
    Effect::new(move || {
        if let Some(truncated) = truncated.get() {
            let text = format!("{truncated} Pending expectations remain undecided.");
            notice.set(Some(Notice::new(NoticeLevel::Info, text)));
        }
    });
    // Verdicts decided at or after this time are withheld, to avoid spoilers.
    let hidden_from = player.verdicts_hidden_from();
    let verdicts_note = Memo::new(move |_| {
        // Recompute as more of the run is simulated.
        player.run_revision.track();
        if player.hides_verdicts() {
            return String::new();
        }
        let hidden_from = hidden_from.get();
        player.read(|session| {
            let verdicts =
                session.verdicts().into_iter().map(|it| mask_unrevealed(it, hidden_from));
            let verdict_summary =
                summary(&verdicts.collect::<Vec<_>>(), session.truncation().is_some());
            // Lines with errors are not checked, so the count alone would mislead.
            let has_errors = session.diagnostics().iter().any(|diagnostic| !diagnostic.is_warning);
            if has_errors && !verdict_summary.is_empty() {
                format!("{verdict_summary}, scenario has errors")
            } else {
                verdict_summary
            }
        })
    });
    let branches_note = player.watch_whole_run(|session| match session.branches().len() {
        0 => String::new(),
        count => format!("{count} saved"),
    });
    let narration = screen_reader_announcement(player);

    let on_edit_from_here = move |()| {
        notice.set(Some(Notice::new(
            NoticeLevel::Info,
            "Statements scheduled after this time were removed. Undo restores them.",
        )));
    };
    let has_key_lookup = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| lab_ui.supports_key_lookup)
    });
    // False if no key-holding node is simulated, as when a scenario only computes key placement.
    let has_machines = player.watch_text(|session| {
        let mut clusters = session.scenario().key_holding_clusters();
        clusters.any(|spec| spec.lab_spec.lab().simulates_nodes())
    });
    let has_captions = player.watch_text(Session::has_captions);
    let panel_view = move |panel: &'static Panel| {
        view! { <Collapsible name=panel.name title=panel.title open=panel.initially_open>{(panel.view)(player, notice)}</Collapsible> }
    };
    // Keyed by name, so a panel keeps its state while its lab is in use.
    let panels = move |panels_of: fn(&LabUi) -> &'static [Panel]| {
        let active = player.watch_text(move |session| {
            let names = player.labs.used_by(session).flat_map(panels_of).map(|panel| panel.name);
            names.collect::<Vec<&'static str>>()
        });
        let panel = move |name: &'static str| {
            player.labs.views.iter().copied().flat_map(panels_of).find(|panel| panel.name == name)
        };
        view! { <For each=move || active.get() key=|name| *name let:name>{panel(name).map(panel_view)}</For> }
    };
    view! {
        <div
            class="lab"
            class:embed=embed
            class:no-machines=move || !has_machines.get()
            class:no-script=move || !script_open.get() && !builder_open.get()
            class:no-inspector=move || !inspector.is_open.get()
            data-tab=move || tab.get()
            style=("--script-width", move || format!("{}px", script_width.pixels.get() as i64))
            style=("--inspector-width", move || format!("{}px", inspector_width.pixels.get() as i64))
        >
            <Show when=move || !embed>
                <a class="skip" href="#play" on:click=|event| { event.prevent_default(); focus("play"); }>"Skip to play"</a>
                <a class="skip" href="#stage" on:click=|event| { event.prevent_default(); focus("stage"); }>"Skip to the stage"</a>
                <header class="header">
                    <a class="wordmark" href="#" title="Back to the gallery" aria-label="Shardlab, to the gallery"><Wordmark /></a>
                    <div class="header-title">
                        <h1>{move || scenario_title.get()}</h1>
                    </div>
                    <SiteNav />
                    <div class="header-tools">
                        <Button label="Undo" icon="undo" icon_only=true class="plain" shortcut="Ctrl+Z" data_role="undo"
                            disabled=player.watch_text(|session| !session.can_undo()) on_press=move |()| player.undo() />
                        <Button label="Redo" icon="redo" icon_only=true class="plain" shortcut="Ctrl+Y" data_role="redo"
                            disabled=player.watch_text(|session| !session.can_redo()) on_press=move |()| player.redo() />
                        <Show when=move || !is_phone.get()><NewSeed player=player /></Show>
                        <Menu label="Export" icon="export"><Exports player=player notice=notice /></Menu>
                        <Button label="Build" icon="plus" class="plain only-wide" data_role="toggle-builder"
                            pressed=builder_open on_press=move |()| builder_open.update(|open| *open = !*open) />
                        <Button label="Script" icon="code" class="plain only-wide" data_role="toggle-script"
                            pressed=script_open on_press=toggle_script />
                        <Button label="Inspector" icon="panel" class="plain only-wide" data_role="toggle-inspector"
                            pressed=inspector.is_open on_press=move |()| inspector.toggle() />
                        <Button label="Keyboard shortcuts" icon="keys" icon_only=true class="plain only-wide" shortcut="?" data_role="show-shortcuts"
                            on_press=move |()| help_open.update(|open| *open = !*open) />
                        <ThemeSwitch />
                        <Button label="Share" icon="share" class="main" shortcut="S" data_role="share" on_press=move |()| share() />
                    </div>
                </header>
                <section class="brief" aria-label="Question and result">
                    <Question player=player />
                    <Answer player=player on_details=show_verdicts />
                </section>
            </Show>
            <NoticeBar notice=notice />
            // The controls come first in tab order; the grid places them below the stage.
            <footer class="lab-footer" class:collapsed=move || !timeline.is_open.get()>
                <PlaybackControls player=player />
                <Deferred><Timeline player=player selected_series=selected_series /></Deferred>
                <Button label="Expand timeline" icon="down" icon_only=true class="plain timeline-toggle" data_role="toggle-timeline"
                    pressed=timeline.is_open on_press=move |()| timeline.toggle() />
            </footer>
            <main class="lab-body">
                <Show when=move || !embed>
                    <section class="side build-side" id="panel-build" aria-label="Build" hidden=move || !shows_builder.get()>
                        <Show when=move || shows_builder.get()><Builder player=player /></Show>
                    </section>
                    <section class="side script-side" id="panel-script" aria-label="Script" hidden=shows_builder>
                        <Deferred><Script player=player /></Deferred>
                        <Show when=move || is_phone.get()>
                            <p class="seed-row muted">"Seed "{seed}<NewSeed player=player /></p>
                        </Show>
                        <Collapsible name="book" title="Language reference" open=false><LanguageReference player=player /></Collapsible>
                    </section>
                    <Splitter label="Width of the drawer" width=script_width />
                </Show>
                <section class="stage-side" id="stage" tabindex="-1" aria-label="Stage">
                    <h2 class="visually-hidden">"Stage"</h2>
                    <div class="stage-view">
                        <Show when=move || mode.get() != StageMode::Nodes fallback=move || {
                            view! {
                                <div class="stages" class:two=move || compared_branch.with(Option::is_some)>
                                    <Deferred><Stage player=player /></Deferred>
                                    <For each=move || compared_branch.get() key=SavedBranch::clone let:branch>
                                        <BranchStage player=player branch=branch />
                                    </For>
                                </div>
                            }
                        }>
                            <Show when=move || mode.get() == StageMode::Messages><SpaceTime player=player /></Show>
                            <Show when=move || mode.get() == StageMode::History><HistoryView player=player /></Show>
                            <Show when=move || mode.get() == StageMode::Results><Results player=player variance=variance /></Show>
                            <SimulationProgress player=player />
                        </Show>
                        <AddNode player=player />
                        <HaltNotice player=player />
                        <div class="stage-tools">
                            <Show when=move || mode.get() == StageMode::Nodes && has_machines.get()><Legend player=player /></Show>
                            <StageSwitch player=player has_machines=has_machines />
                        </div>
                        <MissingFilePrompt player=player notice=notice />
                    </div>
                    <div class="narration" hidden=move || !has_captions.get()>
                        <Caption player=player />
                        <CaptionSteps player=player on_edit_from_here=on_edit_from_here />
                    </div>
                </section>
                <Show when=move || !embed>
                    <Splitter label="Width of the inspector" width=inspector_width right=true />
                    <section class="side inspector-side" aria-label="Inspector and results">
                        <div id="panel-inspect" class="side-section">
                            <Collapsible name="inspector" title="Inspector"><Inspector player=player /></Collapsible>
                            {panels(|lab_ui| lab_ui.inspector_panels)}
                            <Show when=move || has_key_lookup.get()>
                                <Collapsible name="where" title="Key lookup" open=false><KeyLookup player=player /></Collapsible>
                                <Collapsible name="keys" title="Import keys" open=false><KeyImportPanel player=player notice=notice /></Collapsible>
                            </Show>
                        </div>
                        <div id="panel-results" tabindex="-1" class="side-section">
                            {panels(|lab_ui| lab_ui.result_panels)}
                            <Collapsible name="verdicts" title="Verdicts" note=verdicts_note><Verdicts player=player /><NextScenario player=player /></Collapsible>
                            <Collapsible name="sweep" title="Seed sweep" open=false><SweepPanel player=player /></Collapsible>
                            <Collapsible name="metrics" title="Metrics">
                                <Show when=move || inspector.is_open.get() || has_tabs.get()><Deferred><Metrics player=player variance=variance /></Deferred></Show>
                            </Collapsible>
                        </div>
                        <div id="panel-log" class="side-section">
                            <RunUntil player=player narrow=true />
                            {move || {
                                let open = is_log_tab.get();
                                view! { <Collapsible name="log" title="Log" open=open><Trace player=player /></Collapsible> }
                            }}
                            <Collapsible name="branches" title="Branches" note=branches_note open=false><Branches player=player compared_branch=compared_branch /></Collapsible>
                        </div>
                    </section>
                </Show>
            </main>
            <Show when=move || !embed>
                <nav class="tabs-container" aria-label="Panels"><Tabs
                    label="Panels"
                    tabs=vec![("build", "Build"), ("script", "Script"), ("inspect", "Inspect"), ("results", "Verdicts"), ("log", "Log")]
                    selected=tab
                /></nav>
            </Show>
            <Show when=move || embed>
                <header><h1 class="visually-hidden">{move || scenario_title.get()}</h1><a class="embed-open" target="_blank" rel="noopener" href=move || { player.clock.track(); url::absolute(&url_state_of(player, /* embed */ false)) }>
                    <Icon name="open" />
                    "Shardlab"
                </a></header>
            </Show>
            <ShortcutHelp open=help_open shortcuts=shortcuts::help_entries() />
            <LiveRegion announcement=narration />
        </div>
    }
}

/// The scenario's summary, with its opening question emphasized.
#[component]
fn Question(player: Player) -> impl IntoView {
    let summary = player.watch_text(Session::summary);
    move || {
        let mut question = Some(summary.get()).filter(|it| !it.is_empty())?;
        let explanation = question.split_off(question.find('?').map_or(0, |index| index + 1));
        Some(
            view! { <p class="question" data-role="question"><strong>{question}</strong>{explanation}</p> },
        )
    }
}

/// The buttons that select the stage mode. Modes with nothing to show are hidden.
#[component]
pub fn StageSwitch(player: Player, has_machines: Memo<bool>) -> impl IntoView {
    let nodes_label = player.watch_text(move |session| {
        player.labs.used_by(session).find_map(|lab_ui| lab_ui.stage_label).unwrap_or("Nodes")
    });
    let has_message_legend = player.watch_text(move |session| {
        player.labs.used_by(session).any(|lab_ui| !lab_ui.legend.is_empty())
    });
    let button = move |role: &'static str, mode: StageMode| {
        let label = move || match mode {
            StageMode::Nodes => nodes_label.get(),
            StageMode::Messages => "Messages",
            StageMode::History => "History",
            StageMode::Results => "Results",
        };
        let hidden = move || match mode {
            StageMode::Messages => !has_machines.get() && !has_message_legend.get(),
            StageMode::History => !has_machines.get(),
            StageMode::Nodes | StageMode::Results => false,
        };
        let pressed = move || (player.stage_mode.get() == mode).to_string();
        view! {
            <button type="button" data-role=role hidden=hidden aria-pressed=pressed on:click=move |_| player.stage_mode.set(mode)>{label}</button>
        }
    };
    view! {
        <div class="switch" role="group" aria-label="Stage view">
            {button("show-ring", StageMode::Nodes)}
            {button("show-messages", StageMode::Messages)}
            {button("show-history", StageMode::History)}
            {button("show-results", StageMode::Results)}
        </div>
    }
}

/// Link to the next scenario on the learning path.
#[component]
fn NextScenario(player: Player) -> impl IntoView {
    let next = player.watch_text(|session| {
        scenarios::next_on_path(&session.title()).map(|next| (next.name, next.title))
    });
    view! {
        {move || next.get().map(|(name, title)| view! {
            <p class="next-step">"Next on this path: "<a data-role="next-step" href=url::gallery_fragment(name)>{title}</a></p>
        })}
    }
}

#[component]
fn Exports(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    view! {
        <Button label="Scenario as text" on_press=move |()| export::download_text("scenario.lab", "text/plain", &player.text.get_untracked()) />
        <Button label="Trace as JSON" on_press=move |()| {
            let trace = player.read(export::trace_json);
            export::download_text("trace.json", "application/json", &trace);
        } />
        <Button label="Image as SVG" on_press=move |()| export::download_svg(export::capture_visible_drawing(|stage| player.labs.overlay_svg(stage)).as_ref(), /* title */ "") />
        <Button label="Image as PNG" on_press=move |()| export::download_png(export::capture_visible_drawing(|stage| player.labs.overlay_svg(stage)).as_ref(), /* title */ "") />
        <Button label="Embed code" on_press=move |()| {
            let embed_url = url::absolute(&url_state_of(player, /* embed */ true));
            let code = format!("<iframe src=\"{embed_url}\" width=\"800\" height=\"560\" title=\"Shardlab\"></iframe>");
            notice.set(Some(if export::copy_to_clipboard(&code) {
                Notice::new(NoticeLevel::Success, "Embed code copied to the clipboard.")
            } else {
                Notice::new(NoticeLevel::Info, format!("The browser blocked copying. Embed code: {code}"))
            }));
        } />
        <Button label="Print" on_press=move |()| { let _ = window().print(); } />
    }
}

/// The URL state of the current view.
#[must_use]
pub fn url_state_of(player: Player, embed: bool) -> UrlState {
    UrlState {
        encoded_scenario: player.read(Session::share_link),
        time_micros: Some(player.read(Session::seek_target).0),
        selection: player.selection.get_untracked(),
        stage_mode: Some(player.stage_mode.get_untracked())
            .filter(|mode| *mode != player.read(StageMode::default_for)),
        embed,
        builder: false,
    }
}

/// The latest verdict, caption, fault or protocol event on the timeline, for screen readers.
pub fn screen_reader_announcement(player: Player) -> Memo<String> {
    let findings = player.watch_whole_run(findings);
    Memo::new(move |_| {
        // Update a few times a second during playback, rather than on every frame.
        player.coarse_revision.track();
        player.playing.track();
        let now = player.clock.get_untracked();
        player.timeline_lanes.with(|lanes| {
            let newest = |marks: &[MarkerView]| {
                let after = marks.partition_point(|mark| mark.at.0 <= now);
                after.checked_sub(1).map(|index| (marks[index].at.0, marks[index].text.clone()))
            };
            [
                newest(&lanes.faults),
                newest(&lanes.protocol_events),
                newest(&lanes.captions),
                findings.with(|all| announcement(all, now)),
            ]
            .into_iter()
            .flatten()
            .max_by_key(|(at, _)| *at)
            .map_or_else(String::new, |(at, text)| format!("{}: {text}", unit::time(at as f64)))
        })
    })
}

/// Opens a scenario at the time and with the selection given by `url_state`.
#[must_use]
pub fn open_player(labs: &'static Labs, text: &str, url_state: &UrlState) -> Player {
    let player = Player::open(labs, text);
    let end = player.read(|session| session.end().0);
    player.speed_index.set(speed::for_duration(end, TARGET_PLAYBACK_SECONDS));
    player.auto_speed.set(!url_state.builder);
    shardlab_ui::shell::save_scenario_for_crash(text);
    if let Some(at) = url_state.time_micros {
        player.seek(at);
    }
    player.selection.set(url_state.selection.clone());
    player
        .stage_mode
        .set(url_state.stage_mode.unwrap_or_else(|| player.read(StageMode::default_for)));
    player.request_frames();
    player
}
