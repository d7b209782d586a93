//! Splits the text after a foreign key's referenced columns into its clauses, and prints them.
//!
//! A repair removes or changes single clauses. Searching the text for them would go wrong, because
//! a clause can end with a list of columns, and a quoted column can have any name. For example,
//! `ON DELETE SET NULL (vet_id) NOT DEFERRABLE` has two clauses, and neither is `DEFERRABLE`.

use super::tokens::{Kind, Token, tokenize};
use super::{Rejection, Result};
use crate::quote::{identifiers, join};
use alloc::{format, string::String, vec::Vec};

/// One clause of a foreign key, such as a referential action or MATCH FULL.
pub(crate) struct Clause {
    /// In upper case, separated by single spaces.
    pub keywords: String,
    /// The columns to which SET NULL or SET DEFAULT is limited; empty if it sets all of them.
    pub columns: Vec<String>,
}

impl Clause {
    pub(crate) fn is_any(&self, keywords: &[&str]) -> bool {
        keywords.contains(&self.keywords.as_str())
    }
}

/// Checks and removes the lists of columns, which the engine's parser does not know. A list may
/// only follow ON DELETE SET NULL or SET DEFAULT, and holds only names.
pub(super) fn without_column_lists(tokens: Vec<Token>) -> Result<Vec<Token>> {
    let mut keywords: Vec<Token> = Vec::new();
    let mut tokens = tokens.into_iter();
    while let Some(token) = tokens.next() {
        if !token.is_any("(") {
            keywords.push(token);
            continue;
        }
        let list: Vec<_> = tokens.by_ref().take_while(|token| token.depth > 0).collect();
        let mut items = list.split(|token| token.is_any(","));
        let has_only_names = items.all(|item| matches!(item, [name] if name.name().is_some()));
        let follows_action = matches!(
            &keywords[..],
            [.., event, set, _] if event.is_any("delete") && set.is_any("set")
        );
        if !(has_only_names && follows_action) {
            return Err(Rejection::Syntax);
        }
    }
    Ok(keywords)
}

/// The clauses of a text that has passed `foreign_key_actions`.
pub(crate) fn split(actions: &str) -> Vec<Clause> {
    let mut clauses: Vec<Clause> = Vec::new();
    for token in tokenize(actions).unwrap_or_default() {
        let word = token.text.to_ascii_uppercase();
        let can_start_clause = token.is_any("on match not deferrable initially");
        match clauses.last_mut() {
            _ if token.kind == Kind::Punctuation => {}
            Some(last) if token.depth > 0 => last.columns.extend(token.name()),
            // DEFERRABLE starts a clause, unless it follows NOT.
            Some(last) if !can_start_clause || last.keywords == "NOT" => {
                last.keywords = format!("{} {word}", last.keywords);
            }
            _ => clauses.push(Clause { keywords: word, columns: Vec::new() }),
        }
    }
    clauses
}

/// The clauses as SQL, in PostgreSQL's dialect.
pub(crate) fn print(clauses: &[Clause]) -> String {
    join(clauses, " ", |Clause { keywords, columns }| {
        if columns.is_empty() {
            keywords.clone()
        } else {
            format!("{keywords} ({})", identifiers(columns))
        }
    })
}
