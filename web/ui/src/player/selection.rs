//! The user's selection and its URL encoding.

use leptos::prelude::*;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::Player;

/// A node's name may contain the URL's separators, as in `a+b.n1`, so these characters are escaped.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

/// Something that the user has clicked, and that the inspector describes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SelectedItem {
    /// A node, by its full name.
    Node(String),
    /// Source and destination node names.
    Link { from: String, to: String },
    /// Node name and log index.
    LogEntry { node: String, index: u64 },
    /// An in-flight message, by the sequence number of its send event.
    Message(u32),
    /// A trace event, by sequence number.
    Event(u32),
}

impl SelectedItem {
    /// URL form: `n3` (node), `n1~n2` (link), `n1@7` (log entry), `!12` (message) or `.12` (event).
    #[must_use]
    pub fn encode(&self) -> String {
        let escape = |name: &str| utf8_percent_encode(name, ESCAPED).to_string();
        match self {
            Self::Node(name) => escape(name),
            Self::Link { from, to } => format!("{}~{}", escape(from), escape(to)),
            Self::LogEntry { node: name, index } => format!("{}@{index}", escape(name)),
            Self::Message(seq) => format!("!{seq}"),
            Self::Event(seq) => format!(".{seq}"),
        }
    }

    #[must_use]
    pub fn decode(text: &str) -> Option<Self> {
        let unescape = |name: &str| percent_decode_str(name).decode_utf8_lossy().into_owned();
        if let Some(seq) = text.strip_prefix('!') {
            return seq.parse().ok().map(Self::Message);
        }
        if let Some(seq) = text.strip_prefix('.') {
            return seq.parse().ok().map(Self::Event);
        }
        if let Some((name, index)) = text.split_once('@') {
            return index.parse().ok().map(|index| Self::LogEntry { node: unescape(name), index });
        }
        if let Some((from, to)) = text.split_once('~') {
            return Some(Self::Link { from: unescape(from), to: unescape(to) });
        }
        (!text.is_empty()).then(|| Self::Node(unescape(text)))
    }
}

impl Player {
    /// Deselects `item` if it is selected, and otherwise makes it the selection. With `extend`, the
    /// first selected item stays too, so that the two can be compared. While a tool waits for its
    /// target, a node goes to that tool, and the selection does not change.
    pub fn toggle_selection(self, item: SelectedItem, extend: bool) {
        if let Some(picker) = self.node_picker.get_untracked() {
            if let SelectedItem::Node(node) | SelectedItem::LogEntry { node, .. } = item {
                picker.run(node);
            }
            return;
        }
        self.selection.update(|selection| {
            if let Some(index) = selection.iter().position(|selected| *selected == item) {
                selection.remove(index);
            } else if extend && !selection.is_empty() {
                selection.truncate(1);
                selection.push(item);
            } else {
                *selection = vec![item];
            }
        });
    }

    pub fn clear_selection(self) {
        if !self.selection.with_untracked(Vec::is_empty) {
            self.selection.set(Vec::new());
        }
    }

    #[must_use]
    pub fn is_selected(self, item: &SelectedItem) -> bool {
        self.selection.with(|selection| selection.contains(item))
    }
}

#[cfg(test)]
mod tests {
    use super::SelectedItem;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn encoding_round_trips() {
        for selected in [
            SelectedItem::Node("a.n3".to_owned()),
            SelectedItem::Link { from: "n1".to_owned(), to: "n2".to_owned() },
            SelectedItem::LogEntry { node: "a.n1".to_owned(), index: 7 },
            SelectedItem::Message(7),
            SelectedItem::Event(12),
        ] {
            assert_eq!(SelectedItem::decode(&selected.encode()), Some(selected));
        }
        assert_eq!(SelectedItem::decode(""), None);
        assert_eq!(SelectedItem::decode("!x"), None);
    }
}
