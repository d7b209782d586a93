//! The root component and its router.
//!
//! A route is in the URL's path or in its fragment (see `shardlab_ui::url`). The page must work in
//! any directory of a static host, and scenarios must never reach a server. `leptos_router` matches
//! only paths, which is why it is not used.
//!
//! A few routes, such as `learn`, name a page. Any other is a link to a scenario, and opens the
//! lab page. From then on the URL follows the player, so that Back undoes an edit and the address
//! bar can always be shared. The crate's documentation defines the terms.

use std::time::Duration;

use leptos::either::EitherOf6;
use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use leptos_use_interval_fn::use_interval_fn;
use shardlab_runtime::session::{LinkError, Session, decode_link};
use shardlab_ui::download::Download;
use shardlab_ui::lab::{Labs, use_labs};
use shardlab_ui::player::playback::wall_clock_ms;
use shardlab_ui::player::{Player, speed};
use shardlab_ui::shell;
use shardlab_ui::url::{self, UrlState};
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};

use crate::pages::gallery::{Gallery, GalleryState};
use crate::pages::lab::{self, Lab};
use crate::pages::planner::Planner;
use crate::pages::playground::Playground;
use crate::pages::scenarios;
use crate::pages::site_header::SiteHeader;
use crate::panels::download::after_downloads;
use crate::panels::history::OpenHistoryImport;
use crate::saved::Autosave;

/// Interval between URL updates. Browsers limit the rate of history calls.
const URL_SYNC_MS: u64 = 700;
/// A scenario that takes longer to open is rendered in a separate task, to keep the page
/// responsive.
const SLOW_OPEN_MS: f64 = 25.0;
/// Frames to wait for the gallery to grow to its previous scroll position.
const SCROLL_RETRIES: u32 = 60;
/// Wasm memory cannot shrink. Above this size, returning to the start page reloads it.
const RELOAD_ABOVE_BYTES: u32 = 128 << 20;
const SITE_TITLE: &str = "Shardlab: build, run, break and measure distributed data systems";
/// Published links to this route must keep opening.
const FORMER_ADVISOR_ROUTE: &str = "choose-key";

/// A page whose code is not part of the first download.
#[derive(Clone, Copy)]
pub struct LazyPage {
    pub download: Download,
    /// Returns `None` until the download has completed.
    pub view: fn(ReadSignal<UrlState>) -> Option<AnyView>,
}

impl LazyPage {
    fn open(self, url_state: ReadSignal<UrlState>) -> AnyView {
        after_downloads(
            move || self.download.if_missing(),
            |status| loading_page(status, /* details */ None),
            move || (self.view)(url_state).into_any(),
        )
    }
}

/// The page shown while a route's code downloads.
fn loading_page(status: AnyView, details: Option<AnyView>) -> AnyView {
    let header = (!url::current().embed).then(|| view! { <SiteHeader /> });
    view! {
        <div class="gallery-page">{header}<main class="shell-body">{status}{details}</main></div>
    }
    .into_any()
}

/// The page that a URL opens.
#[derive(Clone, Copy, PartialEq)]
enum Route {
    Learn,
    /// The start page, with the gallery.
    Start,
    Examples,
    Advisor,
    Planner,
    Playground,
    /// The page on which a scenario is open.
    Lab,
}

impl Route {
    fn of(url_state: &UrlState) -> Self {
        match url_state.encoded_scenario.as_str() {
            "" => Self::Start,
            url::EXAMPLES_ROUTE => Self::Examples,
            url::PLANNER_ROUTE => Self::Planner,
            url::NEW_ROUTE => Self::Playground,
            link if link.split('/').next() == Some(url::LEARN_ROUTE) => Self::Learn,
            link if link.split('/').next() == Some(url::ADVISOR_ROUTE) => Self::Advisor,
            FORMER_ADVISOR_ROUTE => Self::Advisor,
            _ => Self::Lab,
        }
    }
}

/// The application.
#[component]
pub fn App(labs: &'static Labs, learn_page: LazyPage, advisor_page: LazyPage) -> impl IntoView {
    provide_context(labs);
    // Setting this flag makes the next operation history view start with its import form open.
    provide_context(OpenHistoryImport(RwSignal::new(false)));
    // Changes only when the user navigates: history calls do not fire `popstate`.
    let (url_state, set_url_state) = signal(url::current());
    let route = Memo::new(move |_| url_state.with(Route::of));
    let [start, examples] = [true, false].map(GalleryState::new);
    let _ = use_event_listener(window(), ev::popstate, move |_| {
        let next = url::current();
        match (route.get_untracked(), Route::of(&next)) {
            (Route::Start, _) => start.scroll.set_value(window().scroll_y().ok()),
            (Route::Examples, _) => examples.scroll.set_value(window().scroll_y().ok()),
            (Route::Lab, Route::Start) => reload_if_memory_is_large(),
            _ => {}
        }
        set_url_state.set(next);
    });
    move || match route.get() {
        Route::Start => EitherOf6::A(gallery_page(SITE_TITLE, start)),
        Route::Examples => EitherOf6::A(gallery_page("Examples · Shardlab", examples)),
        Route::Advisor => {
            enter_page("Advisor");
            EitherOf6::B(advisor_page.open(url_state))
        }
        Route::Planner => {
            enter_page("Capacity planner");
            EitherOf6::C(view! { <Planner /> })
        }
        Route::Playground => {
            enter_page("Playground");
            EitherOf6::D(view! { <Playground /> })
        }
        Route::Learn => EitherOf6::E(learn_page.open(url_state)),
        Route::Lab => EitherOf6::F(view! { <LabRoute url_state /> }),
    }
}

/// Shows the gallery where the user last left it.
fn gallery_page(title: &str, state: GalleryState) -> AnyView {
    document().set_title(title);
    let offset = state.scroll.get_value().unwrap_or_default();
    request_animation_frame(move || restore_scroll(offset, SCROLL_RETRIES));
    view! { <Gallery state /> }.into_any()
}

/// Names the browser tab after a page, and scrolls to the top.
fn enter_page(name: &str) {
    document().set_title(&format!("{name} · Shardlab"));
    shell::scroll_to(0.0);
}

/// Mounts a fresh lab page for each scenario that the user navigates to.
#[component]
fn LabRoute(url_state: ReadSignal<UrlState>) -> impl IntoView {
    // `For` remounts its child when the key changes, so a new generation discards the old player.
    let generation = RwSignal::new(0_u32);
    let reopen = Callback::new(move |()| generation.update(|count| *count += 1));
    let labs = use_labs();
    let missing = move || {
        let link = &url_state.read().encoded_scenario;
        let example = url::gallery_name(link).and_then(scenarios::header);
        let text_download = example.and_then(|example| example.text().err());
        text_download.or_else(|| labs.missing_download(&resolve_link(link).text))
    };
    let frame = move |status| {
        shell::scroll_to(0.0);
        // The style sheet shows the text only if the download has failed.
        let text = move || resolve_link(&url_state.read().encoded_scenario).text;
        let details = view! {
            <label class="download-scenario" hidden=move || text().is_empty()>
                "Your scenario"
                <textarea readonly prop:value=text></textarea>
            </label>
        };
        loading_page(status, Some(details.into_any()))
    };
    let scenario = move || view! { <OpenScenario url_state on_other_scenario=reopen /> }.into_any();
    view! {
        <For each=move || [generation.get()] key=|generation| *generation
            children=move |_| after_downloads(missing, frame, scenario) />
    }
}

/// Owns the player of one scenario and keeps it in step with the URL, in both directions.
#[component]
fn OpenScenario(url_state: ReadSignal<UrlState>, on_other_scenario: Callback<()>) -> impl IntoView {
    let initial = url_state.get_untracked();
    let is_embedded = initial.embed;
    let ResolvedLink { text, notice } = resolve_link(&initial.encoded_scenario);
    let started = wall_clock_ms();
    let player = lab::open_player(use_labs(), &text, &initial);
    let autosave = Autosave::start(player);
    provide_context(autosave);
    if initial.builder {
        // Leave time to interact, instead of fitting the run into a short playback.
        player.speed_index.set(speed::REAL_TIME_INDEX);
    }
    let ready = RwSignal::new(wall_clock_ms() - started < SLOW_OPEN_MS);
    let show_lab = move || {
        // The user may have left the page in the meantime, which disposes the signal.
        ready.try_set(true);
    };
    set_timeout(show_lab, Duration::ZERO);
    shell::scroll_to(0.0);
    // A link to a moment opens paused, unless it continues a run in the playground.
    if !is_embedded && (initial.builder || initial.time_micros.is_none()) {
        shell::when_uncovered(move || player.play());
    }
    Effect::new(move || {
        player.text.track();
        document().set_title(&format!("{} · Shardlab", player.read(Session::title)));
    });
    // The link last read from or written to the URL.
    let synced_link = StoredValue::new(initial.encoded_scenario);
    // Back and Forward between revisions of this scenario keep its player. Any other scenario needs
    // a new one.
    let navigate = move |url_state: &UrlState| {
        if Route::of(url_state) != Route::Lab {
            return;
        }
        let ResolvedLink { text, notice } = resolve_link(&url_state.encoded_scenario);
        // The layout and the notice are fixed when the page is mounted, so changing either needs a
        // new page. So does a revision whose lab is missing: the player cannot seek to the link's
        // time until the download has completed.
        let needs_new_page = url_state.embed != is_embedded
            || notice.is_some()
            || text.is_empty() && url::gallery_name(&url_state.encoded_scenario).is_some()
            || player.labs.missing_download(&text).is_some();
        if !needs_new_page && same_scenario(&player.text.read_untracked(), &text) {
            autosave.rebase(&text);
            restore(player, &text, url_state);
            synced_link.set_value(url_state.encoded_scenario.clone());
        } else {
            on_other_scenario.run(());
        }
    };
    let run_immediately = false;
    Effect::watch(move || url_state.get(), move |state, _, _| navigate(state), run_immediately);
    use_interval_fn(
        move || write_url(&lab::url_state_of(player, is_embedded), synced_link),
        URL_SYNC_MS,
    );

    let placeholder = || {
        view! { <main class="shell-body" data-pending><p role="status">"Opening the lab …"</p></main> }
    };
    view! {
        <Show when=move || ready.get() fallback=placeholder>
            <Lab player=player initial_notice=notice.clone() embed=is_embedded
                closes_script=initial.builder />
        </Show>
    }
}

/// Applies a browser history entry of the open scenario: its text, time, selection and main view.
fn restore(player: Player, text: &str, url_state: &UrlState) {
    if player.text.get_untracked() != text {
        player.replace_scenario(text);
    }
    player.pause();
    player.seek(url_state.time_micros.unwrap_or(0));
    player.selection.set(url_state.selection.clone());
    player.stage_mode.set(url_state.stage_mode.unwrap_or_else(|| player.default_stage_mode()));
}

/// Writes the player's state to the URL. `synced_link` is the link that the URL had when it was
/// last read or written.
fn write_url(state: &UrlState, synced_link: StoredValue<String>) {
    let current = url::current();
    // If the URL has changed, the user has navigated and the `popstate` event may still be pending.
    // Writing now would undo the navigation, so skip one update.
    if current.encoded_scenario == *synced_link.read_value() && !untrack(shell::is_covered) {
        record_in_history(state);
    }
    synced_link.set_value(url::current().encoded_scenario);
}

/// Puts the lab page's state in the address bar. An edit adds a history entry, so that Back undoes
/// it. Any other change, such as a seek, overwrites the current entry.
pub(crate) fn record_in_history(state: &UrlState) {
    let current = url::current();
    let (old_link, new_link) = (&current.encoded_scenario, &state.encoded_scenario);
    // A gallery link or a damaged one differs from the player's link without any edit. If that
    // added an entry, Back would return to the old link, which would add the entry again.
    if old_link != new_link && resolve_link(old_link).text != resolve_link(new_link).text {
        return url::push(state);
    }
    // An example keeps its own address until it is edited.
    let link = if url::gallery_name(old_link).is_some() { old_link } else { new_link };
    let state = UrlState { encoded_scenario: link.clone(), ..state.clone() };
    if current != state {
        url::replace(&state);
    }
}

/// The scenario that a link stands for.
struct ResolvedLink {
    /// If the link is damaged, this is the part that could be recovered. It is empty while an
    /// example is being fetched.
    text: String,
    /// Explains why the link is damaged or unknown.
    notice: Option<Notice>,
}

fn resolve_link(link: &str) -> ResolvedLink {
    if let Some(name) = url::gallery_name(link) {
        let example = scenarios::header(name);
        let text = example.and_then(|example| example.text().ok()).unwrap_or_default().to_owned();
        let not_found = || format!("Scenario “{name}” was not found in the gallery.");
        let notice = example.is_none().then(|| Notice::new(NoticeLevel::Error, not_found()));
        return ResolvedLink { text, notice };
    }
    match decode_link(link) {
        Ok(text) => ResolvedLink { text, notice: None },
        Err(LinkError { recovered, message }) => {
            let hint = if recovered.trim().is_empty() {
                "Ask the sender for the scenario source, or open a gallery scenario."
            } else {
                "The editor shows the part that could be recovered."
            };
            let notice = Notice::new(NoticeLevel::Error, format!("{message} {hint}"));
            ResolvedLink { text: recovered, notice: Some(notice) }
        }
    }
}

/// Two texts count as revisions of one scenario if they share their first non-blank line.
fn same_scenario(open: &str, linked: &str) -> bool {
    let [open, linked] =
        [open, linked].map(|text| text.lines().find(|line| !line.trim().is_empty()));
    open == linked
}

/// Scrolls to `y`, retrying on later frames while the page is too short.
fn restore_scroll(y: f64, retries: u32) {
    shell::scroll_to(y);
    if retries > 0 && window().scroll_y().unwrap_or(y) + 1.0 < y {
        request_animation_frame(move || restore_scroll(y, retries - 1));
    }
}

fn reload_if_memory_is_large() {
    if shardlab_ui::shell::memory_bytes() > RELOAD_ABOVE_BYTES {
        let _ = window().location().reload();
    }
}
