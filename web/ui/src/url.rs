//! Application state in the URL fragment: scenario, time, selection and stage mode.
//!
//! The page has no server, so a link carries everything needed to reproduce a view. For example,
//! `#gallery=one-order&at=1200000&sel=n3` opens a bundled scenario at 1.2 s with `n3` selected.

use leptos::prelude::window;

use crate::player::{SelectedItem, StageMode};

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

/// The fragment of the Playground page.
pub const NEW_ROUTE: &str = "new";

/// The first segment of the advisor's routes.
pub const ADVISOR_ROUTE: &str = "advisor";

/// The fragment of the capacity planner, which appends its inputs as parameters.
pub const PLANNER_ROUTE: &str = "planner";

const GALLERY_PREFIX: &str = "gallery=";

/// The fragment that opens a bundled example by name. The page then replaces it with a fragment
/// that encodes the scenario's full text.
#[must_use]
pub fn gallery_fragment(name: &str) -> String {
    format!("#{GALLERY_PREFIX}{name}")
}

/// The example's name, if `link` (a fragment without its `#`) refers to one.
#[must_use]
pub fn gallery_name(link: &str) -> Option<&str> {
    link.strip_prefix(GALLERY_PREFIX)
}

/// The state in the browser's address bar.
#[must_use]
pub fn current() -> UrlState {
    let location = window().location();
    UrlState::parse(&location.hash().unwrap_or_default(), &location.search().unwrap_or_default())
}

/// Replaces the current history entry. A browser may refuse frequent updates. That error is
/// ignored, since it only leaves the address bar out of date.
pub fn replace(state: &UrlState) {
    if let Ok(history) = window().history() {
        let _ = history.replace_state_with_url(
            &wasm_bindgen::JsValue::NULL,
            "",
            Some(&state.to_fragment()),
        );
    }
}

/// Adds a history entry. A refusal by the browser is ignored, as in `replace`.
pub fn push(state: &UrlState) {
    if let Ok(history) = window().history() {
        let _ = history.push_state_with_url(
            &wasm_bindgen::JsValue::NULL,
            "",
            Some(&state.to_fragment()),
        );
    }
}

/// A complete URL for sharing.
#[must_use]
pub fn absolute(state: &UrlState) -> String {
    let location = window().location();
    let base = location.href().unwrap_or_default();
    let base = base.split(['#', '?']).next().unwrap_or_default();
    format!("{base}{}", state.to_fragment())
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
