//! Application state in the URL: the page or the scenario, the time, the selection and the view.
//!
//! The page has no server, so a link carries everything needed to reproduce a view. The application
//! writes that as a *fragment*: a *route*, followed by parameters. For example,
//! `#gallery=one-order&at=1200000&sel=n3` opens a bundled scenario at 1.2 s with `n3` selected.
//!
//! In a build with recorded pages, a route that has a page goes into the path instead, where search
//! engines and chats can find it. The example is then at `examples/one-order/#at=1200000&sel=n3`.
//! [`href`] and [`fragment`] translate between the two forms. A route in the fragment always works,
//! and takes precedence over the path.

use std::sync::LazyLock;

use leptos::prelude::window;
use wasm_bindgen::JsValue;
use web_sys::{Event, Url};

use crate::player::{SelectedItem, StageMode};
use crate::shell;

/// The state that a link reproduces.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UrlState {
    /// The encoded scenario, `gallery=NAME` or a page's route; empty for the start page.
    pub encoded_scenario: String,
    /// Simulated time, in microseconds.
    pub time_micros: Option<u64>,
    /// At most two selected items, such as nodes or messages.
    pub selection: Vec<SelectedItem>,
    /// Overrides the scenario's default mode.
    pub stage_mode: Option<StageMode>,
    /// For embedding in another site: shows only the stage, paused.
    pub embed: bool,
    /// Opens as a playground, which plays in real time from the linked moment. The script
    /// starts closed.
    pub builder: bool,
}

impl UrlState {
    /// Reads the URL's fragment (`hash`) and query string. Invalid parameters are ignored.
    #[must_use]
    pub fn parse(hash: &str, query: &str) -> Self {
        let embed = query.trim_start_matches('?').split('&').any(|part| part == "embed=1");
        let mut state = Self { embed, ..Self::default() };
        for part in hash.trim_start_matches('#').split('&') {
            if let Some(value) = part.strip_prefix("at=") {
                state.time_micros = value.parse().ok();
            } else if let Some(value) = part.strip_prefix("sel=") {
                state.selection =
                    value.split('+').filter_map(SelectedItem::decode).take(2).collect();
            } else if let Some(value) = part.strip_prefix("view=") {
                state.stage_mode = StageMode::decode(value);
            } else if part == "embed=1" {
                state.embed = true;
            } else if part == "build=1" {
                state.builder = true;
            } else if state.encoded_scenario.is_empty() {
                state.encoded_scenario = part.to_owned();
            }
        }
        state
    }

    /// The link that opens this state.
    #[must_use]
    pub fn href(&self) -> String {
        href(&self.to_fragment())
    }

    #[must_use]
    pub fn to_fragment(&self) -> String {
        let mut text = format!("#{}", self.encoded_scenario);
        if let Some(micros) = self.time_micros.filter(|micros| *micros > 0) {
            text.push_str(&format!("&at={micros}"));
        }
        if !self.selection.is_empty() {
            let names: Vec<String> = self.selection.iter().map(SelectedItem::encode).collect();
            text.push_str(&format!("&sel={}", names.join("+")));
        }
        if let Some(mode) = self.stage_mode {
            text.push_str(&format!("&view={}", mode.encode()));
        }
        if self.builder {
            text.push_str("&build=1");
        }
        if self.embed {
            text.push_str("&embed=1");
        }
        text
    }
}

/// The route of the Playground page.
pub const NEW_ROUTE: &str = "new";

/// The first segment of the course's routes.
pub const LEARN_ROUTE: &str = "learn";

/// The first segment of the advisor's routes.
pub const ADVISOR_ROUTE: &str = "advisor";

/// The route of the capacity planner, which appends its inputs as parameters.
pub const PLANNER_ROUTE: &str = "planner";

/// The route of the list of all examples.
pub const EXAMPLES_ROUTE: &str = "examples";

const GALLERY_PREFIX: &str = "gallery=";
const PLAYGROUND_PATH: &str = "playground";

/// The path of the site's directory, if the build has recorded pages.
static PAGES_ROOT: LazyLock<Option<String>> =
    LazyLock::new(|| shell::site_attribute("paths").and(shell::site_attribute("root")));

/// The fragment that opens a bundled example by name.
#[must_use]
pub fn gallery_fragment(name: &str) -> String {
    format!("#{GALLERY_PREFIX}{name}")
}

/// The link to a bundled example.
#[must_use]
pub fn gallery_href(name: &str) -> String {
    href(&gallery_fragment(name))
}

/// The example's name, if `link` (a fragment without its `#`) refers to one.
#[must_use]
pub fn gallery_name(link: &str) -> Option<&str> {
    link.strip_prefix(GALLERY_PREFIX)
}

/// The link that opens a fragment, whose `#` is optional.
#[must_use]
pub fn href(fragment: &str) -> String {
    let fragment = fragment.trim_start_matches('#');
    match &*PAGES_ROOT {
        Some(root) => format!("{root}{}", to_address(fragment)),
        None => format!("#{fragment}"),
    }
}

/// The link to a file in the site's directory.
#[must_use]
pub fn of_file(path: &str) -> String {
    format!("{}{path}", PAGES_ROOT.as_deref().unwrap_or_default())
}

/// The fragment that the address bar stands for, without its `#`.
#[must_use]
pub fn fragment() -> String {
    let location = window().location();
    let (path, hash) = (location.pathname().unwrap_or_default(), location.hash());
    let path = PAGES_ROOT.as_ref().and_then(|root| path.strip_prefix(root)).unwrap_or_default();
    to_fragment(path, hash.unwrap_or_default().trim_start_matches('#'))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The path of the page that has been recorded for a route, without slashes at its ends.
fn path_of(route: &str) -> Option<String> {
    let is_plain = |text: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-/".contains(&byte);
        !text.is_empty() && text.bytes().all(is_allowed)
    };
    if let Some(name) = gallery_name(route) {
        return is_plain(name).then(|| format!("{EXAMPLES_ROUTE}/{name}"));
    }
    match route {
        NEW_ROUTE => Some(PLAYGROUND_PATH.to_owned()),
        ADVISOR_ROUTE | PLANNER_ROUTE | EXAMPLES_ROUTE => Some(route.to_owned()),
        // A cited source file has a dot in its route, and no page.
        _ if route.split('/').next() == Some(LEARN_ROUTE) && is_plain(route) => Some(route.into()),
        _ => None,
    }
}

/// The address of a fragment, relative to the site's directory. The beats of a story share a page,
/// so a beat's number stays in the fragment.
fn to_address(fragment: &str) -> String {
    let (route, parameters) = fragment.split_once('&').unwrap_or((fragment, ""));
    let with_beat = route.rsplit_once('/').filter(|(_, beat)| is_number(beat));
    let (page, beat) = with_beat.unwrap_or((route, ""));
    let (path, rest) = match path_of(page) {
        Some(path) => (path + "/", format!("{beat}&{parameters}").trim_matches('&').to_owned()),
        None => (String::new(), fragment.to_owned()),
    };
    if rest.is_empty() { path } else { format!("{path}#{rest}") }
}

/// The inverse of [`to_address`].
fn to_fragment(path: &str, hash: &str) -> String {
    let path = path.trim_end_matches("index.html").trim_matches('/');
    let route = match path.split_once('/') {
        Some((EXAMPLES_ROUTE, name)) => format!("{GALLERY_PREFIX}{name}"),
        _ if path == PLAYGROUND_PATH => NEW_ROUTE.to_owned(),
        _ => path.to_owned(),
    };
    let first = hash.split('&').next().unwrap_or_default();
    let is_parameter = first.contains('=') && gallery_name(first).is_none();
    match first {
        _ if route.is_empty() => hash.to_owned(),
        "" => route + hash,
        _ if is_number(first) => format!("{route}/{hash}"),
        _ if is_parameter => format!("{route}&{hash}"),
        _ => hash.to_owned(),
    }
}

/// The state in the browser's address bar.
#[must_use]
pub fn current() -> UrlState {
    UrlState::parse(&fragment(), &window().location().search().unwrap_or_default())
}

/// Replaces the current history entry. A browser may refuse frequent updates. That error is
/// ignored, since it only leaves the address bar out of date.
pub fn replace(state: &UrlState) {
    if let Ok(history) = window().history() {
        let _ = history.replace_state_with_url(&JsValue::NULL, "", Some(&state.href()));
    }
}

/// Adds a history entry. A refusal by the browser is ignored, as in `replace`.
pub fn push(state: &UrlState) {
    push_href(&state.href());
}

fn push_href(href: &str) {
    if let Ok(history) = window().history() {
        let _ = history.push_state_with_url(&JsValue::NULL, "", Some(href));
    }
}

/// Follows a link, as a click would. Every navigation fires `popstate`, which the router awaits.
pub fn navigate(href: &str) {
    push_href(href);
    let _ = Event::new("popstate").and_then(|event| window().dispatch_event(&event));
}

/// A complete URL for sharing.
#[must_use]
pub fn absolute(state: &UrlState) -> String {
    let page = window().location().href().unwrap_or_default();
    let without_query = page.split(['#', '?']).next().unwrap_or_default();
    Url::new_with_base(&state.href(), without_query).map_or_default(|url| url.href())
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn fragment_round_trips() {
        let state = UrlState {
            encoded_scenario: "1.abc-_".to_owned(),
            time_micros: Some(1_200_000),
            selection: vec![SelectedItem::Node("a.n3".to_owned()), SelectedItem::Message(9)],
            stage_mode: Some(StageMode::History),
            embed: true,
            builder: true,
        };
        assert_eq!(UrlState::parse(&state.to_fragment(), ""), state);
    }

    #[wasm_bindgen_test]
    fn routes_with_a_page_move_into_the_path() {
        for (fragment, address) in [
            ("", ""),
            ("new", "playground/"),
            ("planner&writes=30M", "planner/#writes=30M"),
            ("gallery=one-order&at=5&view=history", "examples/one-order/#at=5&view=history"),
            ("learn/lessons/quorums/overlap/3&embed=1", "learn/lessons/quorums/overlap/#3&embed=1"),
            ("learn/source/core/raft/src/lib.rs", "#learn/source/core/raft/src/lib.rs"),
            ("gallery=../x", "#gallery=../x"),
            ("advisor/shop", "#advisor/shop"),
            ("1.abc&at=5", "#1.abc&at=5"),
        ] {
            assert_eq!(to_address(fragment), address);
            let (path, hash) = address.split_once('#').unwrap_or((address, ""));
            assert_eq!(to_fragment(path, hash), fragment);
        }
    }

    #[wasm_bindgen_test]
    fn a_route_in_the_fragment_overrides_the_path() {
        for fragment in ["1.abc&at=5", "gallery=one-order", "learn"] {
            assert_eq!(to_fragment("planner/index.html", fragment), fragment);
        }
    }

    #[wasm_bindgen_test]
    fn selected_names_may_contain_separators_and_accents() {
        let selection = vec![SelectedItem::Node("a+b&c~é.n1".to_owned())];
        let state = UrlState { selection, ..UrlState::default() };
        // A browser would rewrite any other characters.
        assert!(state.to_fragment().is_ascii());
        assert_eq!(UrlState::parse(&state.to_fragment(), ""), state);
    }

    #[wasm_bindgen_test]
    fn parses_gallery_link() {
        let state = UrlState::parse(&format!("{}&view=history", gallery_fragment("one-order")), "");
        assert_eq!(gallery_name(&state.encoded_scenario), Some("one-order"));
        assert_eq!(state.stage_mode, Some(StageMode::History));
        assert_eq!(gallery_name("1.abc"), None);
    }

    #[wasm_bindgen_test]
    fn missing_or_invalid_url_parameters_use_defaults() {
        assert_eq!(UrlState::parse("", ""), UrlState::default());
        assert!(UrlState::parse("#", "?embed=1").embed);
        assert!(!UrlState::parse("#", "?noembed=1").embed);
        assert_eq!(UrlState::parse("#x&at=nonsense", "").time_micros, None);
        assert_eq!(UrlState::parse("#x&view=nonsense", "").stage_mode, None);
    }
}
