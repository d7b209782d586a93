//! The state that the regions of the lab page share, and the actions that affect more than one of
//! them. The scenario and its playback are not here, but in the `Player`.

use std::ops::RangeInclusive;

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use wasm_bindgen::JsCast;
use web_sys::KeyboardEvent;

use super::url_state_of;
use crate::app::record_in_history;
use crate::lab::seed_variance::SeedVariance;
use crate::lab::what_if::WhatIfState;
use crate::pages::shortcuts::{self, PageCommand};
use crate::pages::side_panels::PanelState;
use crate::panels::builder;
use shardlab_base::text::token::tokenize;
use shardlab_builder::presets;
use shardlab_layout::unit;
use shardlab_ui::lab::RequestedCodeLocation;
use shardlab_ui::player::{Player, StageMode};
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::media::use_media_query;
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};
use shardlab_ui::widgets::splitter::PanelWidth;
use shardlab_ui::{export, url};

/// Default widths of the side panels, in pixels.
const SCRIPT_WIDTH: f64 = 360.0;
const PROGRAM_WIDTH: f64 = 480.0;
const INSPECTOR_WIDTH: f64 = 328.0;
/// Minimum and maximum widths of the side panels, in pixels.
const SCRIPT_WIDTHS: RangeInclusive<f64> = 240.0..=720.0;
const PROGRAM_WIDTHS: RangeInclusive<f64> = 320.0..=900.0;
const INSPECTOR_WIDTHS: RangeInclusive<f64> = 260.0..=640.0;

/// Which parts of the lab page are open, and the choices that outlive a closed part.
#[derive(Clone, Copy)]
pub struct PageState {
    pub(super) player: Player,
    /// The message in the bar below the header.
    pub(super) notice: RwSignal<Option<Notice>>,
    /// Whether the list of keyboard shortcuts is shown.
    pub(super) help_open: RwSignal<bool>,
    script_width: PanelWidth,
    program_width: PanelWidth,
    pub(super) inspector_width: PanelWidth,
    script: PanelState,
    pub(super) inspector: PanelState,
    pub(super) timeline: PanelState,
    /// While the settings form is open, it takes the script's place in the drawer.
    pub(super) builder_open: RwSignal<bool>,
    /// Whether the scenario embeds source code, and therefore has a Program panel.
    pub(super) has_program: Memo<bool>,
    /// Whether the user wants the Program panel in the script's place.
    prefers_program: RwSignal<bool>,
    /// Whether the Program panel is open and not covered by the settings form.
    pub(super) program_open: Memo<bool>,
    /// Whether the script is open and not covered by the settings form or the Program panel.
    pub(super) script_open: Memo<bool>,
    /// Whether the settings form has displaced the rail, and therefore shows the quick settings too.
    pub(super) builder_replaces_rail: Memo<bool>,
    /// Whether the screen is so narrow that the side panels become tabs.
    pub(super) has_tabs: Signal<bool>,
    /// Whether the scenario started from a preset, and therefore has challenges.
    pub(super) is_preset: Memo<bool>,
    /// The name of the selected tab, which matters only if `has_tabs`.
    pub(super) tab: RwSignal<&'static str>,
    pub(super) what_if: WhatIfState,
    pub(super) variance: SeedVariance,
}

impl PageState {
    pub(super) fn new(player: Player, initial_notice: Option<Notice>, closes_script: bool) -> Self {
        let script_width = PanelWidth::stored("width.script", SCRIPT_WIDTH, SCRIPT_WIDTHS);
        let inspector_width =
            PanelWidth::stored("width.inspector", INSPECTOR_WIDTH, INSPECTOR_WIDTHS);
        let [script, inspector, timeline] =
            ["open.script", "open.inspector", "open.timeline"].map(PanelState::stored);
        if closes_script {
            script.is_open.set(false);
        }
        inspector.open_on_selection(player);
        let builder_open = RwSignal::new(false);
        let has_program = player.watch_text(|session| has_block(session.text()));
        // The program is the subject of its scenario, so its panel is the one that starts open.
        let prefers_program =
            RwSignal::new(has_program.get_untracked() && !script.is_open.get_untracked());
        let program_open =
            Memo::new(move |_| has_program.get() && prefers_program.get() && !builder_open.get());
        let script_open =
            Memo::new(move |_| script.is_open.get() && !builder_open.get() && !program_open.get());
        let fits_one_side = use_media_query("(min-width: 801px) and (max-width: 1200px)");
        let has_tabs = use_media_query("(max-width: 800px)");
        let is_preset = player.watch_text(|session| presets::of(session.scenario()).is_some());
        let first_tab = if is_preset.get_untracked() { "try" } else { "effects" };
        let open_panels = [(script_open, "script"), (program_open, "program")];
        let open_panel = open_panels.into_iter().find(|(is_open, _)| is_open.get_untracked());
        let initial_tab = open_panel.map_or(first_tab, |(_, tab)| tab);
        Self {
            player,
            notice: RwSignal::new(initial_notice),
            help_open: RwSignal::new(false),
            script_width,
            program_width: PanelWidth::stored("width.program", PROGRAM_WIDTH, PROGRAM_WIDTHS),
            inspector_width,
            script,
            inspector,
            timeline,
            builder_open,
            has_program,
            prefers_program,
            program_open,
            script_open,
            builder_replaces_rail: Memo::new(move |_| {
                has_tabs.get() || (builder_open.get() && fits_one_side.get())
            }),
            has_tabs,
            is_preset,
            tab: RwSignal::new(initial_tab),
            what_if: WhatIfState::provide(player),
            variance: SeedVariance::new(player),
        }
    }

    pub(super) fn listen_for_shortcuts(self) {
        let _ = use_event_listener(window(), ev::keydown, move |event| self.handle_key(&event));
    }

    fn handle_key(self, event: &KeyboardEvent) {
        let Some(command) = shortcuts::handle_key(self.player, event) else { return };
        match command {
            PageCommand::ToggleMessages => self.toggle_mode(StageMode::Messages),
            PageCommand::ToggleHistory => self.toggle_mode(StageMode::History),
            PageCommand::ToggleResults => self.toggle_mode(StageMode::Results),
            PageCommand::ToggleHelp => self.toggle_help(),
            PageCommand::OpenWhatIf => self.open_what_if(),
            PageCommand::Share => self.share(),
            PageCommand::Close => {
                self.help_open.set(false);
                self.notice.set(None);
            }
            PageCommand::FocusEditor => {
                event.prevent_default();
                self.focus_editor();
            }
        }
    }

    pub(super) fn show_inspector_tab_on_selection(self) {
        Effect::new(move || {
            if !self.player.selection.with(Vec::is_empty) {
                self.tab.set("inspect");
            }
        });
    }

    /// Lets any view open the Program panel at a line, as the link to a message's handler does.
    pub(super) fn show_requested_code(self) {
        let location = RwSignal::new(None);
        provide_context(RequestedCodeLocation(location));
        Effect::new(move || {
            if location.read().is_some() {
                self.prefers_program.set(true);
                self.builder_open.set(false);
                self.tab.set("program");
            }
        });
    }

    /// Tells the user when "run until" reaches the end of the run without finding its event.
    pub(super) fn report_unmatched_run_until(self) {
        Effect::new(move || {
            if let Some(query) = self.player.unmatched_run_until.get() {
                self.inform(format!("No later event matches “{query}”; the run has ended."));
            }
        });
    }

    /// Tells the user when a resource limit has ended the run early.
    pub(super) fn report_truncation(self) {
        let reason = self
            .player
            .watch_whole_run(|session| session.truncation().map(|truncation| truncation.message()));
        Effect::new(move || {
            if let Some(reason) = reason.get() {
                self.inform(format!("{reason} Pending expectations remain undecided."));
            }
        });
    }

    pub(super) fn inform(self, message: impl Into<String>) {
        self.notice.set(Some(Notice::new(NoticeLevel::Info, message)));
    }

    /// Opens or closes the script. A script that another panel covers is only uncovered.
    pub(super) fn toggle_script(self) {
        let is_covered = self.script.is_open.get_untracked() && !self.script_open.get_untracked();
        if !is_covered {
            self.script.toggle();
        }
        self.builder_open.set(false);
        self.prefers_program.set(false);
    }

    /// Code needs more room than a script, so the drawer has a width for each. Reactive.
    pub(super) fn drawer_width(self) -> PanelWidth {
        if self.program_open.get() { self.program_width } else { self.script_width }
    }

    pub(super) fn toggle_program(self) {
        self.prefers_program.set(!self.program_open.get_untracked());
        self.builder_open.set(false);
    }

    /// Brings the rail back. A selection would keep the inspector open, so it is cleared.
    pub(super) fn close_inspector(self) {
        self.inspector.toggle();
        self.player.selection.set(Vec::new());
        focus("stage");
    }

    /// Opens a what-if, and the settings form in which the user makes the change.
    pub(super) fn open_what_if(self) {
        self.what_if.open();
        self.builder_open.set(true);
        self.tab.set("build");
        request_animation_frame(|| focus(builder::PANEL_ID));
    }

    pub(super) fn toggle_help(self) {
        self.help_open.update(|open| *open = !*open);
    }

    /// Switches the stage to `mode`, or back to the nodes if it is already in that mode.
    fn toggle_mode(self, mode: StageMode) {
        let current = self.player.stage_mode.get_untracked();
        self.player.stage_mode.set(mode.toggled(current));
    }

    /// Copies a link to the current moment, puts it in the address bar, and offers an image of it.
    pub(super) fn share(self) {
        let url_state = url_state_of(self.player, /* embed */ false);
        let link = url::absolute(&url_state);
        record_in_history(&url_state);
        let length = unit::with_commas(link.len() as u64);
        export::copy_to_clipboard(&link, move |is_copied| {
            let notice = if is_copied {
                let message = format!("Link copied to the clipboard ({length} characters).");
                Notice::new(NoticeLevel::Success, message)
            } else {
                let message = "The browser blocked copying. Copy the link from the address bar.";
                Notice::new(NoticeLevel::Info, message)
            };
            self.notice.set(Some(Notice { offers_image: true, ..notice }));
        });
    }

    pub(super) fn show_verdicts(self) {
        self.inspector.is_open.set(true);
        self.tab.set("inspect");
        // A hidden element cannot take the focus, so wait until the panel has been rendered.
        request_animation_frame(|| focus("panel-results"));
    }

    fn focus_editor(self) {
        self.script.is_open.set(true);
        self.builder_open.set(false);
        self.prefers_program.set(false);
        self.tab.set("script");
        request_animation_frame(|| {
            if let Ok(Some(field)) = document().query_selector(".editor-field") {
                let _ = field.unchecked_into::<web_sys::HtmlElement>().focus();
            }
        });
    }
}

/// This reads the text and not the clusters, so that an error in a `program` statement does not
/// close the panel in which the user is working.
fn has_block(scenario: &str) -> bool {
    tokenize(scenario).iter().flat_map(|line| &line.tokens).any(|token| token.block().is_some())
}
