//! What people run: `ann: run "select count(*) from orders"`. Several texts behind each other are one.

use crate::sql::Dialect;
pub use crate::sql::adopt::Left;
use crate::sql::adopt::{self, Adopted};
use crate::sql::parse::{parse, without_quotes};
use crate::text::reader::{Read, Reader};
use crate::text::token::TokenKind;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// Somebody runs SQL.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Deed {
    /// Who.
    pub person: Arc<str>,
    /// What: statements with semicolons between them.
    pub text: Arc<str>,
}

/// What is wrong with SQL, with its place; nothing if it can be run.
#[must_use]
pub fn mistake(text: &str) -> Option<String> {
    match parse(text, Dialect::Postgres) {
        Ok(statements) if statements.is_empty() => Some(String::from("There is no statement yet.")),
        Ok(_) => None,
        Err(problem) => Some(problem.shown(text)),
    }
}

/// What the schema of another database becomes; nothing if a text is none.
#[must_use]
pub fn adopted(text: &str) -> Option<Adopted> {
    adopt::is_foreign(text).then(|| adopt::adopt(text))
}

/// SQL as a text of the language runs it: each of its lines is a text of its own, so it has no double quotes.
#[must_use]
pub fn written(person: &str, text: &str) -> String {
    let text = without_quotes(text);
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    let lines: Vec<String> = lines.map(|line| format!("\"{line}\"")).collect();
    format!("{person}: run {}", lines.join(" "))
}

/// Reads the SQL behind `run`. A mistake in it is marked at its place.
pub fn read(reader: &mut Reader<'_, '_>) -> Read<Deed> {
    let mut text = String::new();
    // Where each piece begins: in the SQL, and in the scenario.
    let mut pieces: Vec<(usize, u32)> = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Text) {
        reader.take();
        if !text.is_empty() {
            text.push('\n');
        }
        pieces.push((text.len(), token.start + 1));
        text += token.said();
    }
    if pieces.is_empty() {
        let such = "SQL in quotation marks, such as: ann: run \"select 1\"";
        return reader.text(such).and_then(|_| reader.refuse(format!("Here should be {such}.")));
    }
    let problem = match parse(&text, Dialect::Postgres) {
        Ok(statements) if statements.is_empty() => {
            return reader.refuse(String::from("There is no statement in this text."));
        }
        Ok(_) => return Ok(Deed { person: Arc::default(), text: text.into() }),
        Err(problem) => problem,
    };
    let place = |at: u32| {
        let begins = |piece: &&(usize, u32)| piece.0 <= at as usize;
        let (from, start) = pieces.iter().rev().find(begins).copied().unwrap_or_default();
        start + (at - from as u32)
    };
    let span = match problem.span {
        Some(span) if span.to > span.from => (place(span.from), place(span.to - 1) + 1),
        // At the end of the text something is missing: the last letter is marked.
        _ => {
            let last = text.chars().next_back().map_or(0, char::len_utf8);
            let end = place(text.len() as u32);
            (end - last as u32, end)
        }
    };
    let hint = problem.hint.as_ref().map(|hint| format!(" ({hint})")).unwrap_or_default();
    reader.complain(span, format!("SQL: {}{hint}.", problem.message), None);
    Err(crate::text::reader::Refused)
}
