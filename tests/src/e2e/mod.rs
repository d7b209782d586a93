//! End-to-end tests in real browsers.

mod accessibility;
mod editing;
mod escaping;
mod export;
mod gallery;
mod guidance;
mod history;
mod lab;
mod link;
mod loading;
mod overlap;
pub mod package;
mod placement;
mod playback;
mod raft;
mod report;
mod results;
mod robustness;
pub mod runner;
mod sql;
mod startup;
mod sweep;
mod transactions;
mod transfers;
pub mod vectors;

use crate::static_server::BLANK;
use crate::webdriver::Window;

/// A named test that drives the page as a user would.
type Flow = (&'static str, fn(&mut TestContext<'_>) -> Result<(), String>);

/// This flow counts frames, so no other browser may run concurrently.
const EXCLUSIVE_FLOW: &str = "who asks for less motion sees steps";

/// Flows that `cargo xtask test` runs in Chromium.
const MAIN_FLOWS: &[Flow] = &[
    ("the page starts in a folder of a host", startup::starts),
    ("the static start page matches the mounted one", startup::static_page_matches_the_mounted_one),
    ("the start page runs and its buttons work", gallery::hero_works),
    ("a card of the gallery opens in the lab and back", gallery::card_opens),
    ("every lab opens and plays", loading::every_lab_plays),
    ("a run goes to any moment by mouse and keys", playback::seeks),
    ("a click crashes a node and undo takes it back", editing::crashes_by_click),
    ("a broken script is told in its place and mended", editing::shows_diagnostics),
    ("a shared run survives a reload", link::shares_and_survives_a_reload),
    ("a leader falls by a click and another is elected", raft::elects),
    ("SQL is asked over shards, by keys alone, and clean under axe-core", sql::runs_queries),
    ("Shards are moved and machines drained by keys", transfers::moves),
    ("many seeds are mapped, and what fails is made short", sweep::maps_and_shrinks),
    ("a script on the page has the engine", robustness::exposes_script_api),
    ("a fall of the engine leaves the text", robustness::panic_preserves_scenario),
    (
        "the page starts without a connection, and is renewed with one",
        loading::starts_without_a_connection,
    ),
    ("the page obeys its own policy", loading::enforces_csp),
];

/// Flows that `cargo xtask test --full` adds.
const OTHER_FLOWS: &[Flow] = &[
    ("the page starts each time", loading::starts_each_time),
    ("an engine that does not come is told in words", startup::reports_missing_wasm),
    ("the start page runs without the labs file", startup::start_page_runs_without_the_labs_file),
    ("links of the static start page work while loading", startup::links_work_while_loading),
    ("gallery cards work without previews", gallery::cards_work_without_previews),
    ("themes of the gallery are gone to, and the judge is found", gallery::navigates_by_theme),
    ("the gallery is searched, and a path leads on", guidance::searches_gallery_and_follows_path),
    ("a table of one's own gets its shard key", guidance::chooses_a_key),
    ("every scenario has the same trace here as natively", gallery::hashes_are_native),
    ("a link opens at its moment", link::opens_at_linked_time),
    ("a run plays and pauses", playback::plays_and_pauses),
    ("a run steps by events and messages", playback::steps),
    ("a run goes on until something happens", playback::runs_until),
    ("a verdict is asked why and leads to what made it so", playback::explains_verdicts),
    ("a run is taken along as text and picture", export::exports),
    ("a word of the language is looked up and written", editing::searches_reference),
    ("a text turns from one kind of cluster into any other", editing::switches_between_labs),
    ("a what-if is kept and compared", editing::forks),
    ("a damaged link is told in words", link::reports_damaged_link),
    ("an embedded run shows only its stage", link::embeds),
    ("markup, script and words from right to left stay text", escaping::stays_text),
    ("a node is dragged onto the ring and off it", placement::drags),
    ("two fingers look closer at a ring and one drags a node off", placement::supports_touch),
    ("a long change is waited for no longer than it takes", placement::rewind_cancels_pending_seek),
    ("strategies are compared, sorted and taken along", placement::compares),
    ("a key is followed to its node", placement::follows_a_key),
    ("a file of keys is read and stays in the browser", placement::reads_a_file),
    (
        "another column of a file can be chosen, and what varies has its keys",
        placement::takes_another_column,
    ),
    ("the card of ids is whole on a phone", placement::id_card_is_whole),
    ("keys on paper are changed by keys alone", placement::works_by_keys),
    ("an id is read bit by bit", placement::reads_an_id),
    ("what clients saw is drawn with its violation", history::shows_violation),
    ("what clients saw elsewhere is judged beside the page", history::checks_imported_history),
    ("a store's logs and its story are walked by keys alone", raft::works_by_keys),
    ("a store is asked, grows, and is taken over", raft::sends_requests),
    ("two ways to read stand in a table, the better one marked", raft::ranks),
    ("a story is walked to its end, and told aloud", raft::announces_events),
    ("a store is taken along as a picture with its logs", export::exports_logs),
    ("the results answer in words and charts, by keys, too", results::shows_summary_and_charts),
    (
        "the best is marked once other seeds show that it is no luck",
        results::marks_best_after_more_seeds,
    ),
    ("a kept branch is laid over the charts", results::overlays_branch),
    (
        "another seed is laid over the charts, which are clean under axe-core",
        results::overlays_seed,
    ),
    ("verdicts wait for the end of a story, and a notice moves nothing", results::defers_verdicts),
    ("a read names its version, and all orders and levels are run by keys", transactions::explains),
    ("databases and storage engines fit a phone", transactions::fit_a_phone),
    ("what varies has a curve and a law", results::plots_parameter_sweep),
    (
        "SQL is completed, run again under another key and a forced plan, and compared",
        sql::compares,
    ),
    ("an answer of a million rows scrolls to its end, and a pasted schema is read", sql::scrolls),
    ("a long statement shows its progress, and is cancelled", sql::cancels_long_statement),
    (
        "a link with a long statement waits before it, and a worker runs the text",
        sql::defers_long_statement_in_link,
    ),
    (
        "Shards without a coordinator are in doubt, and clean under axe-core",
        transfers::shows_in_doubt_participants,
    ),
    ("A node is killed at a message", transfers::crashes_node_at_message),
    ("A scatter raises an alert, and the gauges are clean under axe-core", transfers::alerts),
    ("trouble is chosen and taken back", sweep::selects_nemesis),
    ("everything works by keys alone", accessibility::works_by_keys_alone),
    ("a rush is painted, and a pause brings its marks back", playback::uses_canvas_under_load),
    ("the lab works at a zoom of 400 %", accessibility::works_zoomed),
    ("the page fits a narrow screen", accessibility::fits_a_narrow_screen),
    ("no text lies over another in any scenario", overlap::no_text_covers_another),
    (
        "no control is too small for a finger on a phone",
        accessibility::touch_targets_are_large_enough,
    ),
    ("forced colours leave states apart", accessibility::supports_forced_colors),
    ("a run is printed on one sheet", robustness::prints),
    (EXCLUSIVE_FLOW, robustness::respects_reduced_motion),
    ("the start page is clean under axe-core", accessibility::start_page_is_clean),
    ("the choice of a key is clean under axe-core", accessibility::key_advisor_is_clean),
    ("the lab is clean under axe-core", accessibility::lab_is_clean),
    ("keys on paper are clean under axe-core", accessibility::placement_is_clean),
    ("what clients saw is clean under axe-core", accessibility::history_is_clean),
    ("a replicated store is clean under axe-core", accessibility::raft_is_clean),
    ("many seeds are clean under axe-core", sweep::is_clean),
    ("a stalled download shows its progress and resumes", loading::shows_progress),
    (
        "what is wrong with the engine is told, and a link gives its text",
        loading::reports_load_errors,
    ),
    ("memory comes back when a large run is left", loading::releases_memory),
];

/// A small run that ends after five seconds and has something to show.
const RING: &str = "\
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
    await new Promise(go => setTimeout(go, 60));
    const passing = it => it.playState === 'running' && it.effect?.getComputedTiming().endTime < Infinity;
    const moving = document.getAnimations().filter(passing);
    const seen = it => it.effect.target?.checkVisibility({ contentVisibilityAuto: true }) ?? true;
    await Promise.all(moving.map(it => seen(it) ? it.finished.catch(() => {}) : it.finish()));
})()";

/// Clears storage, service workers and page caches. Has a timeout because WebKit sometimes hangs.
const CLEAR_STORAGE: &str = "const forget = async () => {
        localStorage.clear();
        sessionStorage.clear();
        const helpers = await navigator.serviceWorker?.getRegistrations() ?? [];
        await Promise.all(helpers.map(it => it.unregister()));
        const kept = (await globalThis.caches?.keys() ?? []).filter(it => it.startsWith('shardlab-page-'));
        await Promise.all(kept.map(it => caches.delete(it)));
    };
    await Promise.race([forget(), new Promise(go => setTimeout(go, 20000))]);";

/// State of one end-to-end test.
pub struct TestContext<'a> {
    pub window: &'a Window,
    /// Base URL, with a trailing slash.
    pub address: String,
    /// Printed even if the test passes.
    pub notes: Vec<String>,
    /// Distinguishes test failures from a page that never started.
    pub page_started: bool,
}

impl<'a> TestContext<'a> {
    #[must_use]
    pub fn new(window: &'a Window, address: String) -> Self {
        Self { window, address, notes: Vec::new(), page_started: false }
    }

    /// Opens the page with cleared storage. `state` is appended to the base URL.
    pub fn open(&mut self, state: &str) -> Result<(), String> {
        self.reset()?;
        self.reopen(state)
    }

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
    fn reopen(&mut self, state: &str) -> Result<(), String> {
        // A fragment change alone does not reload, so go through a blank page.
        self.go_blank()?;
        self.window.navigate(&format!("{}{state}", self.address))?;
        self.window.wait_until("window.wasmBindings")?;
        self.page_started = true;
        Ok(())
    }
}

pub fn ensure(condition: bool, message: impl Into<String>) -> Result<(), String> {
    if condition { Ok(()) } else { Err(message.into()) }
}
