//! End-to-end tests in real browsers.

mod care;
mod change;
mod choose;
mod gallery;
mod group;
mod history;
mod host;
mod lab;
mod link;
mod overlap;
pub mod package;
mod place;
mod play;
mod reach;
mod report;
mod results;
pub mod runner;
mod shell;
mod sql;
mod sweep;
mod take;
mod text;
mod transactions;
mod transfers;
pub mod vectors;

use crate::site::BLANK;
use crate::webdriver::Window;

/// A named test that drives the page as a user would.
type Flow = (&'static str, fn(&mut Visit<'_>) -> Result<(), String>);

/// This flow counts frames, so no other browser may run concurrently.
const TIMED: &str = "who asks for less motion sees steps";

/// Flows that `cargo xtask test` runs in Chromium.
const MAIN_FLOWS: &[Flow] = &[
    ("the page starts in a folder of a host", shell::starts),
    ("the static start page matches the mounted one", shell::static_page_matches_the_mounted_one),
    ("the start page runs and its buttons work", gallery::hero_works),
    ("a card of the gallery opens in the lab and back", gallery::card_opens),
    ("every lab opens and plays", host::every_lab_plays),
    ("a run goes to any moment by mouse and keys", play::seeks),
    ("a click crashes a node and undo takes it back", change::crashes_by_click),
    ("a broken script is told in its place and mended", change::writes_and_is_told_what_is_wrong),
    ("a shared run survives a reload", link::shares_and_survives_a_reload),
    ("a leader falls by a click and another is elected", group::elects),
    ("SQL is asked over shards, by keys alone, and clean under axe-core", sql::asks),
    ("Shards are moved and machines drained by keys", transfers::moves),
    ("many seeds are mapped, and what fails is made short", sweep::maps_and_shrinks),
    ("a script on the page has the engine", care::gives_the_engine_to_scripts),
    ("a fall of the engine leaves the text", care::keeps_the_text_when_it_falls),
    (
        "the page starts without a connection, and is renewed with one",
        host::starts_without_a_connection,
    ),
    ("the page obeys its own policy", host::obeys_its_policy),
];

/// Flows that `cargo xtask test --full` adds.
const OTHER_FLOWS: &[Flow] = &[
    ("the page starts each time", host::starts_each_time),
    ("an engine that does not come is told in words", shell::tells_when_its_engine_stays_away),
    ("the start page runs without the labs file", shell::start_page_runs_without_the_labs_file),
    ("links of the static start page work while loading", shell::links_work_while_loading),
    ("gallery cards work without previews", gallery::cards_work_without_previews),
    ("themes of the gallery are gone to, and the judge is found", gallery::themes_lead_on),
    ("the gallery is searched, and a path leads on", choose::is_led),
    ("a table of one's own gets its shard key", choose::chooses_a_key),
    ("every scenario has the same trace here as natively", gallery::hashes_are_native),
    ("a link opens at its moment", link::opens_at_its_moment),
    ("a run plays and pauses", play::plays_and_pauses),
    ("a run steps by events and messages", play::steps),
    ("a run goes on until something happens", play::runs_until),
    ("a verdict is asked why and leads to what made it so", play::asks_why),
    ("a run is taken along as text and picture", take::exports),
    ("a word of the language is looked up and written", change::looks_a_word_up),
    ("a text turns from one kind of cluster into any other", change::turns_into_anything),
    ("a what-if is kept and compared", change::forks),
    ("a damaged link is told in words", link::tells_a_damaged_one),
    ("an embedded run shows only its stage", link::embeds),
    ("markup, script and words from right to left stay text", text::stays_text),
    ("a node is dragged onto the ring and off it", place::drags),
    ("two fingers look closer at a ring and one drags a node off", place::obeys_fingers),
    ("a long change is waited for no longer than it takes", place::waits_no_longer_than_it_must),
    ("strategies are compared, sorted and taken along", place::compares),
    ("a key is followed to its node", place::follows_a_key),
    ("a file of keys is read and stays in the browser", place::reads_a_file),
    (
        "another column of a file can be chosen, and what varies has its keys",
        place::takes_another_column,
    ),
    ("the card of ids is whole on a phone", place::id_card_is_whole),
    ("keys on paper are changed by keys alone", place::works_by_keys),
    ("an id is read bit by bit", place::reads_an_id),
    ("what clients saw is drawn with its violation", history::shows_what_was_seen),
    ("what clients saw elsewhere is judged beside the page", history::judges_what_is_brought),
    ("a store's logs and its story are walked by keys alone", group::works_by_keys),
    ("a store is asked, grows, and is taken over", group::is_asked),
    ("two ways to read stand in a table, the better one marked", group::ranks),
    ("a story is walked to its end, and told aloud", group::is_told),
    ("a store is taken along as a picture with its logs", take::exports_logs),
    ("the results answer in words and charts, by keys, too", results::answers),
    ("the best is marked once other seeds show that it is no luck", results::marks_no_luck),
    ("a kept branch is laid over the charts", results::lays_over),
    ("another seed is laid over the charts, which are clean under axe-core", results::lays_seeds),
    ("verdicts wait for the end of a story, and a notice moves nothing", results::keep_quiet),
    ("a read names its version, and all orders and levels are run by keys", transactions::explains),
    ("databases and storage engines fit a phone", transactions::fit_a_phone),
    ("what varies has a curve and a law", results::varies),
    (
        "SQL is completed, run again under another key and a forced plan, and compared",
        sql::compares,
    ),
    ("an answer of a million rows scrolls to its end, and a pasted schema is read", sql::scrolls),
    ("a long statement shows its progress, and is cancelled", sql::waits),
    ("a link with a long statement waits before it, and a worker runs the text", sql::halts),
    ("Shards without a coordinator are in doubt, and clean under axe-core", transfers::waits),
    ("A node is killed at a message", transfers::kills),
    ("A scatter raises an alert, and the gauges are clean under axe-core", transfers::alerts),
    ("trouble is chosen and taken back", sweep::chooses_trouble),
    ("everything works by keys alone", reach::works_by_keys_alone),
    ("a rush is painted, and a pause brings its marks back", play::rushes),
    ("the lab works at a zoom of 400 %", reach::works_zoomed),
    ("the page fits a narrow screen", reach::fits_a_narrow_screen),
    ("no text lies over another in any scenario", overlap::no_text_covers_another),
    ("no control is too small for a finger on a phone", reach::suits_fingers),
    ("forced colours leave states apart", reach::bears_forced_colors),
    ("a run is printed on one sheet", care::prints),
    (TIMED, care::moves_in_steps_for_who_asks),
    ("the start page is clean under axe-core", reach::start_page_is_clean),
    ("the choice of a key is clean under axe-core", reach::choice_is_clean),
    ("the lab is clean under axe-core", reach::lab_is_clean),
    ("keys on paper are clean under axe-core", reach::paper_is_clean),
    ("what clients saw is clean under axe-core", reach::history_is_clean),
    ("a replicated store is clean under axe-core", reach::group_is_clean),
    ("many seeds are clean under axe-core", sweep::is_clean),
    ("a stalled download shows its progress and resumes", host::shows_progress),
    ("what is wrong with the engine is told, and a link gives its text", host::tells_what_is_wrong),
    ("memory comes back when a large run is left", host::gives_memory_back),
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
const RESTED: &str = "(async () => {
    await new Promise(go => setTimeout(go, 60));
    const passing = it => it.playState === 'running' && it.effect?.getComputedTiming().endTime < Infinity;
    const moving = document.getAnimations().filter(passing);
    const seen = it => it.effect.target?.checkVisibility({ contentVisibilityAuto: true }) ?? true;
    await Promise.all(moving.map(it => seen(it) ? it.finished.catch(() => {}) : it.finish()));
})()";

/// Clears storage, service workers and page caches. Has a timeout because WebKit sometimes hangs.
const FORGET: &str = "const forget = async () => {
        localStorage.clear();
        sessionStorage.clear();
        const helpers = await navigator.serviceWorker?.getRegistrations() ?? [];
        await Promise.all(helpers.map(it => it.unregister()));
        const kept = (await globalThis.caches?.keys() ?? []).filter(it => it.startsWith('shardlab-page-'));
        await Promise.all(kept.map(it => caches.delete(it)));
    };
    await Promise.race([forget(), new Promise(go => setTimeout(go, 20000))]);";

/// State of one end-to-end test.
pub struct Visit<'a> {
    pub window: &'a Window,
    /// Base URL, with a trailing slash.
    pub address: String,
    /// Printed even if the test passes.
    pub remarks: Vec<String>,
    /// Distinguishes test failures from a page that never started.
    pub alive: bool,
}

impl<'a> Visit<'a> {
    #[must_use]
    pub fn new(window: &'a Window, address: String) -> Self {
        Self { window, address, remarks: Vec::new(), alive: false }
    }

    /// Opens the page with cleared storage. `state` is appended to the base URL.
    pub fn open(&mut self, state: &str) -> Result<(), String> {
        self.leave()?;
        self.come_back(state)
    }

    fn host(&self, path: &str) -> String {
        self.address.split('/').take(3).collect::<Vec<_>>().join("/") + path
    }

    /// Navigates away and clears storage.
    fn leave(&self) -> Result<(), String> {
        self.go_blank()?;
        self.window.run_async(FORGET, &[]).map(drop)
    }

    /// Navigates to an empty page on the same host.
    fn go_blank(&self) -> Result<(), String> {
        // The lab updates its URL on a timer. WebKit's driver mistakes such an update for the end
        // of a pending navigation, and then sends the next command to a page that is unloading.
        self.window.run("history.pushState = history.replaceState = () => {}", &[])?;
        self.window.visit(&self.host(BLANK))?;
        self.window.wait_until(&format!(
            "location.pathname === '{BLANK}' && document.readyState === 'complete'"
        ))
    }

    /// Opens the page, keeping storage and caches.
    fn come_back(&mut self, state: &str) -> Result<(), String> {
        // A fragment change alone does not reload, so go through a blank page.
        self.go_blank()?;
        self.window.visit(&format!("{}{state}", self.address))?;
        self.window.wait_until("window.wasmBindings")?;
        self.alive = true;
        Ok(())
    }
}

pub fn ensure(holds: bool, sentence: impl Into<String>) -> Result<(), String> {
    if holds { Ok(()) } else { Err(sentence.into()) }
}
