//! Saves the scenarios that the user edits in the browser's local storage, from which the
//! playground lists them.
//!
//! Each scenario has its own key, so a corrupt entry or a failed write cannot affect the others.
//! Nothing is evicted to make room.

use std::cmp::Reverse;

use leptos::prelude::*;
use shardlab_runtime::session::Session;
use shardlab_ui::player::Player;
use web_sys::Storage;

const KEY_PREFIX: &str = "shardlab.work.";

/// One entry of the storage. Its value is the time, the name and the text, separated by newlines.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct SavedScenario {
    /// The storage key, which contains the time of the first edit and never changes.
    pub(crate) key: String,
    /// Unix time.
    pub(crate) edited_at_ms: u64,
    pub(crate) name: String,
    pub(crate) text: String,
}

/// The browser's local storage, unless it is blocked.
#[must_use]
pub fn storage() -> Option<Storage> {
    window().local_storage().ok()?
}

impl SavedScenario {
    /// The readable entries, most recently edited first.
    pub(crate) fn all() -> Vec<Self> {
        let Some(storage) = storage() else { return Vec::new() };
        let keys =
            (0..storage.length().unwrap_or(0)).filter_map(|index| storage.key(index).ok()?);
        let mut all = Vec::from_iter(
            keys.filter(|key| key.starts_with(KEY_PREFIX)).filter_map(|key| Self::load(&key)),
        );
        all.sort_by_key(|saved| Reverse(saved.edited_at_ms));
        all
    }

    pub(crate) fn load(key: &str) -> Option<Self> {
        Self::decode(key, &storage()?.get_item(key).ok()??)
    }

    /// Returns false if the storage is full or unavailable.
    pub(crate) fn store(&self) -> bool {
        storage().is_some_and(|storage| storage.set_item(&self.key, &self.encode()).is_ok())
    }

    pub(crate) fn delete(&self) -> bool {
        storage().is_some_and(|storage| storage.remove_item(&self.key).is_ok())
    }

    fn encode(&self) -> String {
        format!("{}\n{}\n{}", self.edited_at_ms, self.name.replace('\n', " "), self.text)
    }

    fn decode(key: &str, value: &str) -> Option<Self> {
        let (time, rest) = value.split_once('\n')?;
        let (name, text) = rest.split_once('\n')?;
        Some(Self {
            key: key.into(),
            edited_at_ms: time.parse().ok()?,
            name: name.into(),
            text: text.into(),
        })
    }
}

/// The title, followed by a number if one of the `others` already has that name.
fn unused_name(title: &str, others: &[SavedScenario]) -> String {
    let mut name = title.to_owned();
    let mut number = 1;
    while !title.is_empty() && others.iter().any(|other| other.name == name) {
        number += 1;
        name = format!("{title} {number}");
    }
    name
}

/// Saves a player's scenario after every edit.
#[derive(Clone, Copy)]
pub(crate) struct Autosave {
    /// The text that was last opened or saved. The next edit updates the entry that has this text.
    /// If none has, for example because another tab changed it, the edit creates an entry.
    base: StoredValue<String>,
    /// Whether the last save worked, or `None` before the first.
    succeeded: RwSignal<Option<bool>>,
}

impl Autosave {
    pub(crate) fn start(player: Player) -> Self {
        let autosave = Self {
            base: StoredValue::new(player.text.get_untracked()),
            succeeded: RwSignal::new(None),
        };
        Effect::new(move || autosave.save(player.text.get(), &player.read(Session::title)));
        autosave
    }

    /// Marks a text as opened rather than edited, so that going back in the browser's history
    /// does not overwrite later work.
    pub(crate) fn rebase(self, text: &str) {
        self.base.set_value(text.to_owned());
    }

    pub(crate) fn status(self) -> &'static str {
        match self.succeeded.get() {
            None => "Changes are saved in this browser.",
            Some(true) => "Saved in this browser.",
            Some(false) => {
                "Not saved: the browser's storage is full or blocked. Use Share to keep a link."
            }
        }
    }

    fn save(self, text: String, title: &str) {
        let base = self.base.get_value();
        if text == base || text.trim().is_empty() {
            return;
        }
        let edited_at_ms = js_sys::Date::now() as u64;
        let all = SavedScenario::all();
        let existing = all.iter().find(|saved| saved.text.trim() == base.trim()).cloned();
        let entry = match existing {
            Some(saved) => SavedScenario { edited_at_ms, text, ..saved },
            None => {
                let key = format!("{KEY_PREFIX}{edited_at_ms}");
                SavedScenario { key, edited_at_ms, name: unused_name(title, &all), text }
            }
        };
        let succeeded = entry.store();
        if succeeded {
            self.rebase(&entry.text);
        }
        self.succeeded.set(Some(succeeded));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn decodes_only_intact_entries() {
        let value = "7\nMine\nraft 3 nodes\nend 1s\n";
        assert_eq!(SavedScenario::decode("key", value).unwrap().encode(), value);
        for corrupt in ["", "{", "7\nMine", "soon\nMine\nraft"] {
            assert_eq!(SavedScenario::decode("key", corrupt), None);
        }
    }

    #[wasm_bindgen_test]
    fn repeated_titles_are_numbered() {
        let saved =
            ["7\nRaft\n", "8\nRaft 2\n"].map(|value| SavedScenario::decode("key", value).unwrap());
        assert_eq!(["Raft", "SQL"].map(|title| unused_name(title, &saved)), ["Raft 3", "SQL"]);
    }
}
