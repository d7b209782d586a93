//! The values of EDN and JSON files. A *form* is Clojure's term for one parsed value.
//!
//! The checkers compare values by their text, so a form is printed in a canonical way: two forms
//! print alike exactly if they are equal. The number `1`, the string `"1"` and the keyword `:1`
//! stay apart, whereas `#{1 2}` and `#{2 1}` become the same. A string that cannot be mistaken for
//! anything else, such as `"apple"`, loses its quotes, which keeps counterexamples readable.

use crate::symbol::{ABSENT, Symbol};
use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// One EDN or JSON value. It borrows from the file's text where it can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Form<'t> {
    /// `nil` or `null`.
    Nil,
    /// A number, a boolean or a character, in its canonical spelling.
    Literal(Cow<'t, str>),
    /// An EDN keyword, without its colon.
    Keyword(&'t str),
    /// An EDN symbol, such as the class name in a stack trace.
    Identifier(&'t str),
    /// A quoted string, with its escapes decoded.
    Text(Cow<'t, str>),
    /// A list or a vector. Clojure considers the two equal if their elements are.
    List(Vec<Self>),
    Set(Vec<Self>),
    Map(Vec<(Self, Self)>),
    /// A value with an EDN tag, such as `#uuid "…"` or `#jepsen.history.Op{…}`.
    Tagged(&'t str, Box<Self>),
}

impl Form<'_> {
    /// The spelling of a scalar that names something, such as a field, a function or a process.
    /// EDN writes a name as a keyword and JSON as a string, so the kind of scalar is ignored.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Literal(text) | Self::Text(text) => Some(text),
            Self::Keyword(text) | Self::Identifier(text) => Some(text),
            _ => None,
        }
    }

    /// Looks up a field of a map. Clojure prints a record as a tagged map, so the tag is ignored.
    pub(super) fn field(&self, name: &str) -> Option<&Self> {
        match self {
            Self::Tagged(_, record) => record.field(name),
            Self::Map(pairs) => {
                pairs.iter().find(|(key, _)| key.name() == Some(name)).map(|(_, value)| value)
            }
            _ => None,
        }
    }

    /// A name that a map has more than once. `field` would ignore all but its first value. Like
    /// `field`, this method treats `:value` and `"value"` as the same name.
    pub(super) fn repeated_field(&self) -> Option<&str> {
        match self {
            Self::Tagged(_, record) => record.repeated_field(),
            Self::Map(pairs) => {
                let mut seen = BTreeSet::new();
                pairs.iter().filter_map(|(key, _)| key.name()).find(|name| !seen.insert(*name))
            }
            _ => None,
        }
    }

    /// The elements of a list, or none for any other form.
    pub(super) fn elements(&self) -> &[Self] {
        match self {
            Self::List(elements) => elements,
            _ => &[],
        }
    }

    /// Interns the canonical text. `Nil` stands for a missing value.
    pub(super) fn symbol(&self, intern: impl FnOnce(&str) -> Symbol) -> Symbol {
        match self {
            Self::Nil => ABSENT,
            _ => intern(&self.canonical_text()),
        }
    }

    /// The text that identifies this value. The empty string is empty here too, since it is the
    /// initial value of a key in Porcupine's histories.
    pub(super) fn canonical_text(&self) -> Cow<'_, str> {
        match self {
            Self::Literal(text) => Cow::Borrowed(text),
            Self::Text(text) if text.is_empty() || is_plain_word(text) => Cow::Borrowed(text),
            _ => Cow::Owned(self.printed()),
        }
    }

    fn printed(&self) -> String {
        match self {
            Self::Nil => String::from("null"),
            Self::Literal(text) => String::from(&**text),
            Self::Keyword(name) => format!(":{name}"),
            Self::Identifier(name) => format!("'{name}"),
            Self::Text(text) if is_plain_word(text) => String::from(&**text),
            Self::Text(text) => format!("{text:?}"),
            Self::List(elements) => {
                let elements: Vec<String> = elements.iter().map(Self::printed).collect();
                format!("[{}]", elements.join(" "))
            }
            Self::Set(members) => format!("#{{{}}}", sorted(members.iter().map(Self::printed))),
            Self::Map(pairs) => {
                let entries =
                    pairs.iter().map(|(key, value)| [key.printed(), value.printed()].join(" "));
                format!("{{{}}}", sorted(entries))
            }
            Self::Tagged(tag, value) => format!("#{tag} {}", value.printed()),
        }
    }
}

/// Joins the members of an unordered collection in an order that does not depend on the file.
fn sorted(members: impl Iterator<Item = String>) -> String {
    let mut members: Vec<String> = members.collect();
    members.sort();
    members.join(" ")
}

/// Whether a string is recognizable without quotes: no other kind of form prints like it.
fn is_plain_word(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'))
        && !matches!(text, "null" | "nil" | "true" | "false")
}
