//! Finds, reads and writes the tokens of a statement that hold a control's value.
//!
//! For example, `Field::After("read")` reads `2` from `quorum 3 nodes, read 2`. Writing a value
//! replaces just that token, or appends the option if the statement lacks it.

use shardlab_base::text::token::Token;

use crate::statement::{Splice, Statement, join, replacement, span, value_length};

/// The place in a statement where a control's value is written.
#[derive(Clone, Copy)]
pub(crate) enum Field {
    /// The statement's keyword.
    Keyword,
    /// The first option.
    First,
    /// The number before one of these singular nouns, as in `3 replicas`.
    Count(&'static [&'static str]),
    /// The noun of a count, and the number to write if the count is missing.
    Noun(&'static [&'static str], u32),
    /// The value after this word, as in `read 2` or `gossip every 100 ms`.
    After(&'static str),
    /// An option that begins with one of these words, as in `keys zipf 1.0`.
    Phrase(&'static [&'static str]),
    /// A rate, as in `100/s`.
    Rate,
    /// The operation mix of `traffic`.
    Mix,
}

impl Field {
    /// Returns the tokens that hold this field's value, or `None` if the statement omits it.
    fn find<'s, 't>(self, statement: &'s Statement<'t>) -> Option<&'s [Token<'t>]> {
        match self {
            Self::Keyword => Some(&statement.tokens[..1]),
            Self::First => statement.options().next(),
            // A repeated option overrides the earlier ones.
            _ => statement.options().filter_map(|option| self.find_in(option)).last(),
        }
    }

    /// Returns the tokens that hold this field's value, if `option` has them.
    fn find_in<'s, 't>(self, option: &'s [Token<'t>]) -> Option<&'s [Token<'t>]> {
        let first = option[0].raw;
        // In `database snapshot = 1`, the word is the key of a row.
        if option.get(1).is_some_and(|token| token.raw == "=") {
            return None;
        }
        // The token that ends with the unit, if the option begins with a quantity.
        let unit = option[value_length(option) - 1].raw;
        match self {
            Self::Keyword | Self::First => None,
            Self::Count(nouns) | Self::Noun(nouns, _) => {
                option.get(..2).filter(|pair| nouns.contains(&singular(pair[1].raw)))
            }
            Self::After(word) if first == word || first == singular(word) => {
                let rest = &option[if option.get(1)?.raw == "every" { 2 } else { 1 }..];
                rest.get(..value_length(rest))
            }
            Self::After(_) => None,
            Self::Phrase(words) => {
                // Other controls own `like mysql` before a phrase and `of 100` after it.
                let rest = if first == "like" { option.get(2..)? } else { option };
                let phrase = rest.split(|token| token.raw == "of").next()?;
                words.contains(&phrase.first()?.raw).then_some(phrase)
            }
            Self::Rate => unit.ends_with("/s").then_some(&option[..value_length(option)]),
            Self::Mix => (unit.ends_with('%') || first == "ycsb").then_some(option),
        }
    }

    /// Whether an option of another kind replaces the value in `tokens`, as in `20/s, closed`.
    fn is_overridden(self, statement: &Statement<'_>, tokens: &[Token<'_>]) -> bool {
        let word = match self {
            Self::Rate => "closed",
            Self::Phrase(["keys"]) => "ycsb",
            _ => return false,
        };
        statement.options().any(|option| option[0].raw == word && option[0].start > tokens[0].start)
    }

    /// Returns the value as written in the statement, or `None` if it is omitted or overridden.
    pub(crate) fn read(self, statement: &Statement<'_>) -> Option<String> {
        let tokens =
            self.find(statement).filter(|tokens| !self.is_overridden(statement, tokens))?;
        Some(match self {
            Self::Count(_) => tokens[0].raw.to_owned(),
            Self::Noun(..) => singular(tokens[1].raw).to_owned(),
            // The choices are written without a space before the unit.
            Self::After(_) | Self::Rate => tokens.iter().map(|token| token.raw).collect(),
            _ => join(tokens),
        })
    }

    /// Returns the splices that give the field a new value. An empty value removes the option.
    pub(crate) fn write(self, text: &str, statement: &Statement<'_>, value: &str) -> Vec<Splice> {
        let Some(tokens) = self.find(statement) else {
            return if value.is_empty() { Vec::new() } else { vec![self.insert(statement, value)] };
        };
        if value.is_empty() {
            // The word that introduces a value cannot stay without it.
            let whole_option = match self {
                Self::After(_) => statement.options().find(|option| option.contains(&tokens[0])),
                _ => None,
            };
            return statement.remove(text, whole_option.unwrap_or(tokens));
        }
        let new_text = match self {
            Self::Count(_) => counted(value, singular(tokens[1].raw)),
            Self::Noun(..) => counted(tokens[0].raw, value),
            _ => value.to_owned(),
        };
        vec![replacement(span(tokens), new_text)]
    }

    /// Adds the option to a statement that lacks it.
    fn insert(self, statement: &Statement<'_>, value: &str) -> Splice {
        match self {
            Self::Count(nouns) => statement.append(&counted(value, nouns[0])),
            Self::Noun(_, count) => statement.append(&counted(&count.to_string(), value)),
            // `like` resets the isolation level, so it must precede it.
            Self::After("like") => statement.prepend(&format!("like {value}")),
            Self::After(word) => statement.append(&format!("{word} {value}")),
            _ => statement.append(value),
        }
    }
}

/// The singular by which the controls know a noun. The language accepts `copies` for `replicas`.
fn singular(noun: &str) -> &str {
    if noun == "copies" { "replica" } else { noun.trim_suffix('s') }
}

/// Joins a number and a singular noun, as in `1 node` or `3 nodes`.
fn counted(count: &str, noun: &str) -> String {
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}
