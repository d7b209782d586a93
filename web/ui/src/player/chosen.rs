//! The user's selection and its URL encoding.

use leptos::prelude::*;

use super::Player;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Chosen {
    Node(String),
    /// Source and destination node names.
    Link(String, String),
    /// Node name and log index.
    Entry(String, u64),
    /// An in-flight message, by the sequence number of its send event.
    Flight(u32),
    /// A trace event, by sequence number.
    Event(u32),
}

impl Chosen {
    /// URL form: `n3` (node), `n1~n2` (link), `n1@7` (log entry), `!12` (message) or `.12` (event).
    #[must_use]
    pub fn write(&self) -> String {
        match self {
            Self::Node(name) => name.clone(),
            Self::Link(from, to) => format!("{from}~{to}"),
            Self::Entry(name, index) => format!("{name}@{index}"),
            Self::Flight(seq) => format!("!{seq}"),
            Self::Event(seq) => format!(".{seq}"),
        }
    }

    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        if let Some(seq) = text.strip_prefix('!') {
            return seq.parse().ok().map(Self::Flight);
        }
        if let Some(seq) = text.strip_prefix('.') {
            return seq.parse().ok().map(Self::Event);
        }
        if let Some((name, index)) = text.split_once('@') {
            return index.parse().ok().map(|index| Self::Entry(name.to_owned(), index));
        }
        if let Some((from, to)) = text.split_once('~') {
            return Some(Self::Link(from.to_owned(), to.to_owned()));
        }
        (!text.is_empty()).then(|| Self::Node(text.to_owned()))
    }
}

impl Player {
    /// Toggles `item`. With `extend`, the first selected item is kept for comparison.
    pub fn choose(self, thing: Chosen, beside: bool) {
        self.chosen.update(|chosen| {
            if let Some(place) = chosen.iter().position(|one| *one == thing) {
                chosen.remove(place);
            } else if beside && !chosen.is_empty() {
                chosen.truncate(1);
                chosen.push(thing);
            } else {
                *chosen = vec![thing];
            }
        });
    }

    pub fn let_go(self) {
        if !self.chosen.with_untracked(Vec::is_empty) {
            self.chosen.set(Vec::new());
        }
    }

    #[must_use]
    pub fn is_chosen(self, thing: &Chosen) -> bool {
        self.chosen.with(|chosen| chosen.contains(thing))
    }
}

#[cfg(test)]
mod tests {
    use super::Chosen;

    #[test]
    fn an_address_gives_back_what_it_was_given() {
        for one in [
            Chosen::Node("a.n3".to_owned()),
            Chosen::Link("n1".to_owned(), "n2".to_owned()),
            Chosen::Entry("a.n1".to_owned(), 7),
            Chosen::Flight(7),
            Chosen::Event(12),
        ] {
            assert_eq!(Chosen::read(&one.write()), Some(one));
        }
        assert_eq!(Chosen::read(""), None);
        assert_eq!(Chosen::read("!x"), None);
    }
}
