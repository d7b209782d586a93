//! The lab page, on which one scenario is played, edited and inspected.
//!
//! ```text
//! ┌───────────────────── header ─────────────────────┐
//! │ drawer:        │ stage area:   │ rail:           │
//! │ all settings   │ fault bar,    │ quick settings, │
//! │ or the script  │ drawing and   │ challenges and  │
//! │ or the program │ captions      │ what happened   │
//! └──────── live strip and playback controls ────────┘
//! ```
//!
//! `header`, `sides`, `stage_area` and `footer` render these areas, and `state` holds what they
//! share. The inspector takes the rail's place while it is open, so selecting something does not
//! move the drawing. On a narrow screen, the two sides become tabs below the stage. The *script* is
//! the scenario text; the crate's documentation defines the other terms.

pub mod footer;
pub mod header;
pub mod sides;
pub mod stage_area;
pub mod state;

use leptos::prelude::*;

use self::footer::Footer;
use self::header::{EmbedHeader, Header};
use self::sides::{Drawer, InspectorSide, PanelTabs, Rail};
use self::stage_area::StageArea;
use self::state::PageState;
use super::shortcuts;
use crate::lab::variants::SweepResults;
use crate::panels::evidence::hold_evidence;
use crate::panels::verdicts::{Announcement, announcement, findings};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::lab::Labs;
use shardlab_ui::player::session::{MarkerView, Session};
use shardlab_ui::player::{Player, StageMode, speed};
use shardlab_ui::url::UrlState;
use shardlab_ui::widgets::keyboard::ShortcutHelp;
use shardlab_ui::widgets::live_region::LiveRegion;
use shardlab_ui::widgets::notice::{Notice, NoticeBar};
use shardlab_ui::widgets::splitter::PanelWidth;

/// The initial speed plays a whole run in about this much real time.
const TARGET_PLAYBACK_SECONDS: f64 = 24.0;

#[component]
pub fn Lab(
    player: Player,
    /// The initial notice, for example about a damaged link.
    initial_notice: Option<Notice>,
    /// Shows only the stage and the playback controls.
    embed: bool,
    /// Starts with the script closed, even if the user has left it open on another scenario.
    closes_script: bool,
) -> impl IntoView {
    let page = PageState::new(player, initial_notice, closes_script);
    page.listen_for_shortcuts();
    page.show_inspector_tab_on_selection();
    page.show_requested_code();
    page.report_unmatched_run_until();
    page.report_truncation();
    hold_evidence(player);
    SweepResults::provide(player);
    let has_machines = player.watch_text(crate::simulates_servers);
    let is_endless = player.watch_text(Session::is_endless);
    // A playground is there to be operated, whereas an example is there to be read.
    let is_playground = Memo::new(move |_| !embed && (page.is_preset.get() || is_endless.get()));
    // Such an example is a starting point for the user's own design, and its view shows its claims.
    let is_workbench = player.watch_text(StageMode::is_about_statements);
    let explains_action = Memo::new(move |_| is_playground.get() && page.has_tabs.get());
    let has_drawer =
        move || page.script_open.get() || page.builder_open.get() || page.program_open.get();
    let narration = screen_reader_announcement(player);
    view! {
        <div
            class="lab"
            class:embed=embed
            class:is-playground=is_playground
            class:endless=is_endless
            class:is-workbench=is_workbench
            class:shows-statements=move || player.stage_mode.get() == StageMode::Statements
            class:no-machines=move || !has_machines.get()
            class:no-script=move || !has_drawer()
            class:no-inspector=move || !page.inspector.is_open.get()
            data-tab=move || page.tab.get()
            style=("--script-width", move || css_width(page.drawer_width()))
            style=("--inspector-width", move || css_width(page.inspector_width))
        >
            <Show when=move || !embed><Header page /></Show>
            <NoticeBar notice=page.notice />
            // The controls come first in tab order; the grid places them below the stage.
            <Footer page explains_action />
            <main class="lab-body">
                <Show when=move || !embed><Drawer page /></Show>
                <StageArea page has_machines embed />
                <Show when=move || !embed><InspectorSide page /><Rail page /></Show>
            </main>
            <Show when=move || !embed><PanelTabs page /></Show>
            <Show when=move || embed><EmbedHeader player /></Show>
            <ShortcutHelp open=page.help_open shortcuts=shortcuts::help_entries() />
            <LiveRegion announcement=narration />
        </div>
    }
}

fn css_width(width: PanelWidth) -> String {
    format!("{}px", width.pixels.get() as i64)
}

/// The URL state of the current view.
#[must_use]
pub fn url_state_of(player: Player, embed: bool) -> UrlState {
    UrlState {
        encoded_scenario: player.read(Session::share_link),
        time_micros: Some(player.read(Session::seek_target).0),
        selection: player.selection.get_untracked(),
        stage_mode: Some(player.stage_mode.get_untracked())
            .filter(|mode| *mode != player.default_stage_mode()),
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
                let reached = marks.partition_point(|mark| mark.at.0 <= now);
                let mark = marks[..reached].last()?;
                Some(Announcement { micros: mark.at.0, text: readable(&mark.text) })
            };
            let candidates = [
                newest(&lanes.faults),
                newest(&lanes.protocol_events),
                newest(&lanes.captions),
                findings.with(|all| announcement(all, now)),
            ];
            let latest = candidates.into_iter().flatten().max_by_key(|candidate| candidate.micros);
            latest.map_or_else(String::new, |Announcement { micros, text }| {
                format!("{}: {text}", unit::time(micros as f64))
            })
        })
    })
}

/// Opens a scenario at the time and with the selection given by `url_state`.
#[must_use]
pub fn open_player(labs: &'static Labs, text: &str, url_state: &UrlState) -> Player {
    let player = Player::open(labs, text);
    player.mutate_untracked(shardlab_builder::challenges::track);
    if player.read(Session::is_endless) {
        player.auto_speed.set(player.read(Session::has_captions));
    } else {
        let end = player.read(|session| session.end().0);
        player.speed_index.set(speed::for_duration(end, TARGET_PLAYBACK_SECONDS));
        player.auto_speed.set(!url_state.builder);
    }
    shardlab_ui::shell::save_scenario_for_crash(text);
    if let Some(micros) = url_state.time_micros {
        player.seek(micros);
    }
    player.selection.set(url_state.selection.clone());
    player.stage_mode.set(url_state.stage_mode.unwrap_or_else(|| player.default_stage_mode()));
    player.request_frames();
    player
}
