//! The `run` command: `ann: run "select count(*) from orders"`. Adjacent string literals are
//! joined.

use super::fact::TableFact;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_sql::Dialect;
pub use shardlab_sql::adopt::{Left, adopt, is_foreign};
use shardlab_sql::parse::{BEGINNINGS, RESERVED, parse, without_quotes};
use shardlab_sql::plan::Function;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Deed {
    pub person: Rc<str>,
    /// Semicolon-separated SQL statements.
    pub text: Rc<str>,
}

/// A cheap test for anything that could belong to a schema dump. May give false positives.
#[must_use]
pub fn may_be_foreign(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["create", "{", "comment on", "lock tables", "pg_catalog"].iter().any(|it| text.contains(it))
}

/// Returns the number of statements, or an error message with its byte range.
pub fn checked(text: &str) -> Result<usize, (String, [usize; 2])> {
    match parse(text, Dialect::Postgres) {
        Ok(all) if all.is_empty() => Err((String::from("There is no statement yet."), [0, 0])),
        Ok(all) => Ok(all.len()),
        Err(problem) => {
            let place = problem.span.map(|it| [it.from as usize, it.to as usize]);
            Err((problem.shown(text), place.unwrap_or([text.len(); 2])))
        }
    }
}

/// The partial word at the end of `before` and its completions: schema names first, then keywords.
#[must_use]
pub fn completions<'t>(before: &'t str, tables: &[TableFact]) -> (&'t str, Vec<String>) {
    let rest = before.trim_end_matches(|it: char| it.is_alphanumeric() || it == '_');
    let (begun, mut words) = (&before[rest.len()..], Vec::new());
    if begun.is_empty() || rest.matches('\'').count() % 2 == 1 {
        return (begun, words);
    }
    let small = begun.to_ascii_lowercase();
    let mut offer = |word: &str| {
        let word = word.to_ascii_lowercase();
        if word.starts_with(&small) && word != small && !words.contains(&word) && words.len() < 8 {
            words.push(word);
        }
    };
    let last = rest.split_whitespace().next_back().unwrap_or(";").to_ascii_lowercase();
    if last.ends_with(';') {
        BEGINNINGS.into_iter().for_each(offer);
    } else if ["from", "join", "into", "update", "table"].contains(&&*last) {
        tables.iter().filter(|it| !it.keys.is_empty()).for_each(|it| offer(&it.name));
        offer("generate_series");
    } else {
        tables.iter().flat_map(|it| &it.keys).for_each(|it| offer(it));
        RESERVED.into_iter().chain(Function::names()).for_each(offer);
    }
    (begun, words)
}

/// The statement that reshards a table by `column`, or makes it a reference table if there is none.
/// Reuses the product hash of other tables to stay colocated with them.
#[must_use]
pub fn resharding(all: &[TableFact], table: &TableFact, column: Option<&String>) -> String {
    let product = table.product.or_else(|| all.iter().find_map(|it| it.product));
    let (table, using) = (&table.name, product.map_or("", |_| " using "));
    let hash = |it| format!("hash (\"{it}\"){using}{}", product.unwrap_or_default());
    let rule = column.map_or_else(|| String::from("reference"), hash);
    format!("alter table \"{table}\" shard by {rule}")
}

/// Formats SQL as a `run` command with one string literal per line. Double quotes are replaced, as
/// they would end a literal.
#[must_use]
pub fn written(person: &str, text: &str) -> String {
    let text = without_quotes(text);
    let lines = text.lines().map(str::trim_end).filter(|line| !line.is_empty());
    let lines: Vec<String> = lines.map(|line| format!("\"{line}\"")).collect();
    format!("{person}: run {}", lines.join(" "))
}

/// Parses the SQL after `run`, mapping error spans to scenario positions.
pub fn read(reader: &mut Reader<'_, '_>) -> Read<Deed> {
    let mut text = String::new();
    // Start offset of each literal in the SQL and in the scenario.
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
        Ok(_) => return Ok(Deed { person: Rc::default(), text: text.into() }),
        Err(problem) => problem,
    };
    let place = |at: u32| {
        let begins = |piece: &&(usize, u32)| piece.0 <= at as usize;
        let (from, start) = pieces.iter().rev().find(begins).copied().unwrap_or_default();
        start + (at - from as u32)
    };
    let span = match problem.span {
        Some(span) if span.to > span.from => (place(span.from), place(span.to - 1) + 1),
        // Unexpected end of input: mark the last character.
        _ => {
            let last = text.chars().next_back().map_or(0, char::len_utf8);
            let end = place(text.len() as u32);
            (end - last as u32, end)
        }
    };
    let hint = problem.hint.as_ref().map(|hint| format!(" ({hint})")).unwrap_or_default();
    reader.complain(span, format!("SQL: {}{hint}.", problem.message), None);
    Err(shardlab_base::text::reader::Refused)
}
