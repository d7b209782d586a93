//! Application state in the URL fragment: scenario, time, selection and stage mode.

use leptos::prelude::window;

use crate::player::{Chosen, StageMode};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Address {
    /// The encoded scenario; empty for the start page.
    pub link: String,
    /// Simulated time, in microseconds.
    pub at: Option<u64>,
    pub chosen: Vec<Chosen>,
    /// Overrides the scenario's default mode.
    pub sight: Option<StageMode>,
    /// Shows only the stage, paused.
    pub embed: bool,
}

impl Address {
    #[must_use]
    pub fn read(hash: &str, query: &str) -> Self {
        let mut address = Self { embed: query.contains("embed=1"), ..Self::default() };
        for part in hash.trim_start_matches('#').split('&') {
            if let Some(value) = part.strip_prefix("at=") {
                address.at = value.parse().ok();
            } else if let Some(value) = part.strip_prefix("sel=") {
                address.chosen = value.split('+').filter_map(Chosen::read).take(2).collect();
            } else if let Some(value) = part.strip_prefix("view=") {
                address.sight = StageMode::read(value);
            } else if part == "embed=1" {
                address.embed = true;
            } else if address.link.is_empty() {
                address.link = part.to_owned();
            }
        }
        address
    }

    #[must_use]
    pub fn write(&self) -> String {
        let mut text = format!("#{}", self.link);
        if let Some(at) = self.at.filter(|at| *at > 0) {
            text.push_str(&format!("&at={at}"));
        }
        if !self.chosen.is_empty() {
            let names: Vec<String> = self.chosen.iter().map(Chosen::write).collect();
            text.push_str(&format!("&sel={}", names.join("+")));
        }
        if let Some(mode) = self.sight {
            text.push_str(&format!("&view={}", mode.write()));
        }
        if self.embed {
            text.push_str("&embed=1");
        }
        text
    }
}

pub const CHOOSE: &str = "choose-key";

const GALLERY: &str = "gallery=";

/// The fragment of a gallery scenario. Once opened, it is replaced by a link with the full text.
#[must_use]
pub fn gallery(name: &str) -> String {
    format!("#{GALLERY}{name}")
}

#[must_use]
pub fn in_gallery(link: &str) -> Option<&str> {
    link.strip_prefix(GALLERY)
}

#[must_use]
pub fn present() -> Address {
    let location = window().location();
    Address::read(&location.hash().unwrap_or_default(), &location.search().unwrap_or_default())
}

/// Replaces the current history entry.
pub fn replace(address: &Address) {
    if let Ok(history) = window().history() {
        let _ = history.replace_state_with_url(
            &wasm_bindgen::JsValue::NULL,
            "",
            Some(&address.write()),
        );
    }
}

/// Adds a history entry.
pub fn push(address: &Address) {
    if let Ok(history) = window().history() {
        let _ =
            history.push_state_with_url(&wasm_bindgen::JsValue::NULL, "", Some(&address.write()));
    }
}

#[must_use]
pub fn whole(address: &Address) -> String {
    let location = window().location();
    let base = location.href().unwrap_or_default();
    let base = base.split(['#', '?']).next().unwrap_or_default();
    format!("{base}{}", address.write())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_gives_back_what_it_was_given() {
        let address = Address {
            link: "1.abc-_".to_owned(),
            at: Some(1_200_000),
            chosen: vec![Chosen::Node("a.n3".to_owned()), Chosen::Flight(9)],
            sight: Some(StageMode::History),
            embed: true,
        };
        assert_eq!(Address::read(&address.write(), ""), address);
    }

    #[test]
    fn an_address_can_name_a_scenario() {
        let address = Address::read(&format!("{}&view=history", gallery("one-order")), "");
        assert_eq!(in_gallery(&address.link), Some("one-order"));
        assert_eq!(address.sight, Some(StageMode::History));
        assert_eq!(in_gallery("1.abc"), None);
    }

    #[test]
    fn an_empty_address_is_the_start_page() {
        assert_eq!(Address::read("", ""), Address::default());
        assert!(Address::read("#", "?embed=1").embed);
        assert_eq!(Address::read("#x&at=nonsense", "").at, None);
        assert_eq!(Address::read("#x&view=nonsense", "").sight, None);
    }
}
