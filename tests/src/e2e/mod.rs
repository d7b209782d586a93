//! End-to-end tests in real browsers.
//!
//! The start page has a live demo (the *hero*) and a *gallery* of scenario cards. A scenario plays
//! on the *lab* screen, where a *verdict* is the result of one of its `expect` lines. A *sweep*
//! runs it under many seeds or parameter values, and a *nemesis* injects random faults. `transfers`
//! covers bank transfers and shard migrations; `vectors` checks the wasm build against test
//! vectors.
//!
//! The *stage* is the page's main drawing area.
//! *Axe* is the axe-core accessibility checker.

mod accessibility;
mod advisor;
mod builder;
mod challenges;
mod churn;
mod course;
mod editing;
mod endless;
mod escaping;
mod evidence;
mod exercises;
mod export;
mod faults;
mod gallery;
mod guidance;
mod history;
mod lab;
mod layout;
mod link;
mod live;
mod live_settings;
mod load;
mod loading;
mod long_runs;
mod mechanisms;
mod overlap;
pub mod package;
mod pages;
mod parts;
mod picture;
mod placement;
mod planner;
mod playback;
mod program;
mod raft;
mod regions;
mod report;
mod results;
mod robustness;
pub mod runner;
mod schema_jobs;
mod sql;
mod sql_heat;
mod startup;
mod statements;
mod strip;
mod sweep;
mod transactions;
mod transfers;
pub mod vectors;
mod what_if;
mod wording;

use std::path::Path;

use self::report::Outcome;
use crate::static_server::BLANK;
use crate::webdriver::Window;

/// A named test that drives the page as a user would.
type Flow = (&'static str, fn(&mut TestContext<'_>) -> Result<(), String>);

/// Builds a list of flows, each named `module::function`.
macro_rules! flows {
    ($($module:ident::$test:ident),* $(,)?) => {
        &[$((concat!(stringify!($module), "::", stringify!($test)), $module::$test)),*]
    };
}

/// This flow counts animation frames, so no other browser may compete with it for the CPU.
const EXCLUSIVE_FLOW: &str = "robustness::respects_reduced_motion";

/// Flows that `cargo xtask test` runs in Chromium: one short visit to each area of the page. The
/// development build is slow, so a flow that takes minutes there belongs to [`OTHER_FLOWS`].
const MAIN_FLOWS: &[Flow] = flows![
    startup::starts_under_a_base_path,
    gallery::card_opens_its_scenario,
    playback::seeks_by_mouse_and_keyboard,
    live::follows_and_acts_at_the_live_edge,
    editing::node_actions_support_undo,
    link::shares_and_survives_a_reload,
    course::completes_a_lesson,
    exercises::solves_an_exercise,
    raft::reelects_after_leader_crash,
    sql::runs_queries,
    robustness::panic_preserves_scenario,
    loading::enforces_csp,
];

/// A script that is true unless the page is waiting for a part of its code, such as a lab.
pub const HAS_NO_PENDING_DOWNLOAD: &str =
    "!document.querySelector('[data-role=download]:not(.failed)')";

/// A script that is true once the application has taken over from the static page.
pub const IS_LIVE: &str = "document.querySelector('#app:not([inert])')";

/// Flows that `cargo xtask test --full` adds.
const OTHER_FLOWS: &[Flow] = flows![
    pages::lesson_is_readable_without_the_engine,
    gallery::hero_controls_work,
    loading::every_lab_plays,
    playback::stage_comes_first,
    playback::waits_at_captions,
    strip::links_an_outage_to_its_sentence,
    editing::shows_diagnostics,
    what_if::five_replicas_survive_and_the_link_shows_it,
    builder::builds_breaks_and_shares_a_sql_cluster,
    faults::kills_a_sql_leader_and_reads_the_outage,
    faults::shows_why_an_isolated_leader_cannot_commit,
    faults::leaves_a_transaction_in_doubt,
    faults::heals_by_keyboard_and_undoes_in_one_step,
    program::fixes_a_bug_and_undoes_it,
    statements::pasted_tables_have_a_slow_join_and_a_cure_with_a_price,
    sql::workload_survives_join_and_leader_crash,
    picture::adds_shard_and_injects_faults,
    transfers::moves_shards_and_drains_machines,
    sweep::sweeps_seeds_and_shrinks_failures,
    robustness::exposes_script_api,
    loading::works_offline_and_updates,
    parts::edit_brings_in_another_lab,
    pages::paths_survive_back_forward_and_reload,
    pages::search_works_by_keyboard_without_the_engine,
    loading::loads_without_csp_violations,
    loading::starts_repeatedly,
    strip::confirmation_grows_with_the_run,
    strip::window_follows_the_playhead,
    strip::stale_read_opens_its_proof,
    strip::has_a_line_per_cluster_with_traffic,
    startup::reports_missing_wasm,
    // A release build is split into parts, such as one for each lab, that load on demand.
    parts::start_page_shows_without_the_sql_engine,
    parts::link_loads_only_its_lab,
    parts::reader_does_not_wait_for_a_lab,
    parts::failed_download_is_retried,
    parts::link_opens_offline_afterwards,
    pages::takeover_keeps_the_readers_place,
    pages::takeover_moves_nothing_and_passes_axe_audit,
    pages::reader_keeps_the_text_and_the_place_without_a_connection,
    pages::remembers_a_click_while_loading,
    pages::search_finds_lessons_and_every_kind_of_page,
    pages::unknown_address_leads_back_to_the_site,
    pages::path_opens_offline,
    pages::downloads_stay_within_their_limits,
    gallery::hero_recovers_from_repeated_kills,
    wording::playgrounds_use_plain_words,
    wording::scan_finds_each_kind_of_offense,
    gallery::cards_work_without_previews,
    gallery::navigates_by_topic,
    gallery::expands_a_topic_and_opens_a_variant,
    // A path is a learning path: a suggested sequence of scenarios.
    guidance::filters_gallery_and_follows_path,
    advisor::pins_exports_and_opens_an_example,
    advisor::follows_the_settings_into_a_running_cluster,
    advisor::rejects_a_wrong_file_and_shares_without_values,
    gallery::trace_hashes_match_native,
    link::opens_at_linked_time,
    live::cancels_a_link_to_a_distant_moment,
    live::extends_a_finished_run_for_a_transaction,
    endless::pauses_at_the_memory_budget,
    endless::pauses_in_a_background_tab,
    endless::explains_an_evicted_event,
    endless::cancels_a_distant_seek,
    endless::finishes_a_seek_during_playback,
    endless::edits_the_past_and_undoes_it,
    endless::commits_at_the_live_edge,
    churn::playback_leaves_no_views_behind,
    load::saturates_the_cluster_and_adds_a_machine,
    load::makes_a_hot_key_hurt_and_cures_it,
    live_settings::changes_a_running_workload_and_cache,
    live_settings::changes_the_contention,
    live_settings::changes_the_reads_of_an_engine,
    playback::plays_and_pauses,
    playback::steps_by_event_and_message,
    playback::runs_until_matching_event,
    playback::explains_verdicts,
    export::exports_scenario_and_images,
    editing::searches_reference,
    editing::switches_between_labs,
    builder::adds_and_configures_a_part,
    builder::explains_conflicts_and_saves_work,
    course::solves_tasks_by_acting_on_the_run,
    course::records_that_the_solution_was_shown,
    course::survives_storage_and_network_failures,
    exercises::opens_a_shrunk_failure_and_retries_it,
    exercises::cancels_grading,
    exercises::keeps_the_work_of_another_tab,
    planner::runs_an_undersized_plan,
    regions::edits_a_latency_and_redraws_the_map,
    link::reports_damaged_link,
    link::embedded_view_hides_header_and_editor,
    escaping::escapes_user_text,
    placement::tools_add_and_remove_nodes,
    placement::cards_show_a_join_and_take_a_weight,
    placement::skewed_clock_puts_ids_out_of_order,
    placement::supports_touch,
    placement::rewind_cancels_pending_seek,
    placement::compares_strategies,
    placement::looks_up_key_owner,
    placement::imports_and_caches_key_file,
    placement::switches_key_column,
    // This card lists the latest IDs from an ID generator; it is not a gallery card.
    placement::id_card_is_not_clipped,
    placement::supports_keyboard,
    placement::decodes_id,
    history::shows_violation,
    history::checks_imported_history,
    program::explains_a_message,
    program::loads_the_engine_for_a_pasted_program,
    program::sweeps_in_a_worker,
    program::survives_hostile_programs,
    raft::supports_keyboard,
    raft::sends_requests,
    raft::ranks_clusters_by_metric,
    raft::announces_events,
    export::exports_logs,
    results::shows_summary_and_charts,
    results::marks_best_after_more_seeds,
    results::exports_a_chart,
    what_if::loses_an_acknowledged_write_and_prevents_it,
    what_if::a_rerun_opens_a_comparison_that_can_be_cancelled,
    results::answers_in_sentences,
    results::hides_verdicts_until_run_ends,
    transactions::explains_reads_and_anomalies,
    transactions::fits_a_narrow_screen,
    challenges::causes_and_stops_stale_reads,
    challenges::causes_and_prevents_write_skew,
    challenges::demonstrates_shares_and_undoes,
    evidence::examples_end_on_their_evidence,
    evidence::holds_shares_and_leaves_a_moment,
    mechanisms::draws_each_mechanism,
    mechanisms::runs_transactions_with_buttons,
    results::plots_parameter_sweep,
    sql::compares_shard_keys_and_plans,
    sql::pages_large_result_and_imports_schema,
    sql::follows_a_write,
    statements::an_index_helps_and_a_menu_places_a_table,
    sql::cancels_long_statement,
    schema_jobs::shows_a_lagging_gateway,
    schema_jobs::throttles_and_cancels_a_backfill,
    schema_jobs::merges_shards_without_a_throttle,
    sql_heat::leads_from_hot_cell_to_cure,
    sql::defers_long_statement_in_link,
    transfers::shows_in_doubt_participants,
    transfers::crashes_node_at_message,
    // The alert warns that too many requests fan out to several shards.
    transfers::shows_scatter_alert_and_heat_map,
    sweep::selects_nemesis,
    accessibility::supports_keyboard,
    playback::draws_ribbons_under_load,
    layout::a_phone_shows_action_and_effect_together,
    layout::menus_work_by_keyboard,
    accessibility::works_zoomed,
    accessibility::fits_a_narrow_screen,
    overlap::text_does_not_overlap,
    overlap::lesson_pictures_fit,
    accessibility::touch_targets_are_large_enough,
    accessibility::supports_forced_colors,
    robustness::prints_on_one_page,
    robustness::respects_reduced_motion,
    accessibility::start_page_passes_axe_audit,
    accessibility::advisor_passes_axe_audit,
    accessibility::playgrounds_pass_axe_audit,
    accessibility::lab_passes_axe_audit,
    accessibility::placement_passes_axe_audit,
    accessibility::history_passes_axe_audit,
    accessibility::raft_passes_axe_audit,
    sweep::passes_axe_audit,
    loading::shows_progress,
    loading::reports_load_errors,
    loading::releases_memory,
    long_runs::trace_hash_matches_native,
    long_runs::playgrounds_stop_growing,
    long_runs::bank_under_nemesis_stops_growing,
    long_runs::tpcc_needs_little_beyond_its_tables,
];

/// The default test scenario: a small ring under traffic for five seconds.
const RING_SCENARIO: &str = "\
title    Four nodes
summary  A small ring under traffic.
seed     7
end      5s
ring     a: 4 nodes, 50 vnodes
load     1000 keys \"user:{n}\"
traffic  c: 100/s, 80% get 20% put
expect   lost = 0
";

/// A promise that resolves when finite animations end. Firefox never advances off-screen
/// animations, so those are finished explicitly.
const ANIMATIONS_SETTLED: &str = "(async () => {
    await new Promise(resolve => setTimeout(resolve, 60));
    const isFiniteAndRunning = animation => animation.timeline === document.timeline && animation.playState === 'running' && animation.effect?.getComputedTiming().endTime < Infinity;
    const moving = document.getAnimations().filter(isFiniteAndRunning);
    const isVisible = animation => animation.effect.target?.checkVisibility({ contentVisibilityAuto: true }) ?? true;
    await Promise.all(moving.map(animation => isVisible(animation) ? animation.finished.catch(() => {}) : animation.finish()));
})()";

/// Clears storage, service workers and page caches. Has a timeout because WebKit sometimes hangs.
const CLEAR_STORAGE: &str = "const clear = async () => {
        localStorage.clear();
        sessionStorage.clear();
        const registrations = await navigator.serviceWorker?.getRegistrations() ?? [];
        await Promise.all(registrations.map(registration => registration.unregister()));
        const cacheNames = (await globalThis.caches?.keys() ?? []).filter(name => name.startsWith('shardlab-page-'));
        await Promise.all(cacheNames.map(name => caches.delete(name)));
    };
    await Promise.race([clear(), new Promise(resolve => setTimeout(resolve, 20000))]);";

/// State of one end-to-end test.
pub struct TestContext<'a> {
    pub window: &'a Window,
    /// The directory of the build under test.
    pub dist: &'a Path,
    /// Base URL, with a trailing slash.
    pub address: String,
    /// Printed even if the test passes.
    pub notes: Vec<String>,
    /// Distinguishes test failures from a page that never started.
    pub page_started: bool,
    /// The reasons why checks were left out.
    skip_reasons: Vec<String>,
}

impl<'a> TestContext<'a> {
    #[must_use]
    pub fn new(window: &'a Window, dist: &'a Path, address: String) -> Self {
        Self {
            window,
            dist,
            address,
            notes: Vec::new(),
            page_started: false,
            skip_reasons: Vec::new(),
        }
    }

    /// Records that a check cannot run in this browser or on this build.
    ///
    /// The flow may go on with its other checks and can still fail, but it no longer counts as
    /// passed. Only a missing capability justifies this call. An unexpected result is a failure.
    fn skip(&mut self, reason: impl Into<String>) {
        let reason = reason.into();
        if !self.skip_reasons.contains(&reason) {
            self.skip_reasons.push(reason);
        }
    }

    /// How the flow is counted if it has not failed.
    fn outcome(&self) -> Outcome {
        if self.skip_reasons.is_empty() {
            Outcome::Passed
        } else {
            Outcome::Skipped(self.skip_reasons.join("; "))
        }
    }

    /// Whether the browser can keep the open page for offline use. If not, this records a skip.
    fn has_service_workers(&mut self) -> Result<bool, String> {
        let is_supported = self.window.run("return 'serviceWorker' in navigator", &[])? == true;
        if !is_supported {
            self.skip("offline use needs service workers, which this browser lacks");
        }
        Ok(is_supported)
    }

    /// Presses the button that saves the whole site, and waits until it has done so.
    fn save_for_offline(&self) -> Result<(), String> {
        self.window.click("[data-role=save-offline]")?;
        self.window.wait_until("document.documentElement.dataset.offline === 'all'")
    }

    /// Opens the page with all panels expanded and no other stored state.
    /// `url_suffix` is appended to the base URL.
    pub fn open(&mut self, url_suffix: &str) -> Result<(), String> {
        self.reset()?;
        for panel in ["script", "inspector", "timeline"] {
            self.window
                .run(&format!("localStorage.setItem('shardlab.open.{panel}', 'yes')"), &[])?;
        }
        self.reopen(url_suffix)
    }

    /// Opens the page as a first-time visitor sees it.
    pub fn open_as_new_visitor(&mut self, url_suffix: &str) -> Result<(), String> {
        self.reset()?;
        self.reopen(url_suffix)
    }

    /// Appends `path` to the base URL's origin (`scheme://host`).
    fn host_url(&self, path: &str) -> String {
        self.address.split('/').take(3).collect::<Vec<_>>().join("/") + path
    }

    /// Navigates away and clears storage.
    fn reset(&self) -> Result<(), String> {
        self.go_blank()?;
        self.window.run_async(CLEAR_STORAGE, &[]).map(drop)
    }

    /// Navigates to an empty page on the same host.
    fn go_blank(&self) -> Result<(), String> {
        // The lab updates its URL on a timer. WebKit's driver mistakes such an update for the end
        // of a pending navigation, and then sends the next command to a page that is unloading.
        self.window.run("history.pushState = history.replaceState = () => {}", &[])?;
        self.window.navigate(&self.host_url(BLANK))?;
        self.window.wait_until(&format!(
            "location.pathname === '{BLANK}' && document.readyState === 'complete'"
        ))
    }

    /// Opens the page, keeping storage and caches.
    fn reopen(&mut self, url_suffix: &str) -> Result<(), String> {
        // A fragment change alone does not reload, so go through a blank page.
        self.go_blank()?;
        self.window.navigate(&format!("{}{url_suffix}", self.address))?;
        self.window.wait_until(IS_LIVE)?;
        self.window.wait_until(HAS_NO_PENDING_DOWNLOAD)?;
        self.page_started = true;
        Ok(())
    }
}

pub fn ensure(condition: bool, message: impl Into<String>) -> Result<(), String> {
    if condition { Ok(()) } else { Err(message.into()) }
}
