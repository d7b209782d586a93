//! Puts the difference between two scenarios into words, without knowing what any option means.
//!
//! A statement that has replaced one with the same keyword is compared option by option. For
//! example, `raft 3 nodes, reads index` and `raft 5 nodes, reads index` differ in their first
//! option, which gives "With 5 nodes instead of 3". Quoted SQL is the exception. It is too long to
//! repeat, so the two decisions of a design, a table's placement and an index, have phrases of their own.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::token::{TokenKind, tokenize};

use super::is_timed;
use crate::scenario::print::join_tokens;

/// More phrases than this are only counted.
const MAX_PHRASES: usize = 3;
/// A longer option, such as one with SQL, is cut down to the words that differ.
const MAX_WORDS: usize = 8;
/// Pairing statements or options takes quadratic time, so no more than these are examined.
const MAX_PAIRED: usize = 40;
const UNSPECIFIED: &str = "With the changed script";

/// A statement's keyword, and its comma-separated options.
struct Options<'t> {
    keyword: &'t str,
    options: Vec<String>,
}

impl<'t> Options<'t> {
    fn of(source: &'t str) -> Self {
        let tokens = tokenize(source).into_iter().next().map_or_default(|line| line.tokens);
        let keyword = tokens.first().map_or("", |keyword| keyword.raw);
        let body = tokens.get(1..).unwrap_or_default();
        Self {
            keyword,
            options: body
                .split(|token| token.raw == ",")
                .take(MAX_PAIRED)
                .map(join_tokens)
                .collect(),
        }
    }

    /// The options that `other` lacks.
    fn beyond(&self, other: &Self) -> Vec<&str> {
        let own = self.options.iter().filter(|option| !other.options.contains(option));
        own.map(String::as_str).collect()
    }
}

fn abridged(words: &[&str]) -> String {
    let ellipsis = if words.len() > MAX_WORDS { " …" } else { "" };
    words[..words.len().min(MAX_WORDS)].join(" ") + ellipsis
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

/// A statement as a phrase. The time of an `at` clause is rounded, and goes last.
pub(super) fn action(source: &str) -> String {
    match words(source)[..] {
        ["at", time, ref command @ ..]
            if let Some(time) = parse_quantity(time)
                && time.unit == Unit::Time =>
        {
            let time = Number::time(time.millionths.unsigned_abs()).format();
            format!("{} at {time}", abridged(command))
        }
        ref statement => abridged(statement),
    }
}

/// Lists the first few items, and counts the rest.
pub(super) fn abridged_list(items: &[String]) -> String {
    let listed = items[..items.len().min(MAX_PHRASES)].join(", ");
    match items.len().saturating_sub(MAX_PHRASES) {
        0 => listed,
        rest => format!("{listed} and {rest} more"),
    }
}

/// Names the new option, and of the old one only the words that differ.
fn replaced_option(old: &str, new: &str) -> String {
    let (old, new) = (words(old), words(new));
    let prefix = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
    let from_the_end = old[prefix..].iter().rev().zip(new[prefix..].iter().rev());
    let suffix = from_the_end.take_while(|(old, new)| old == new).count();
    let differing = &old[prefix..old.len() - suffix];
    let named = if new.len() > MAX_WORDS { &new[prefix.saturating_sub(1)..] } else { &new };
    let replaced = if differing.is_empty() { &old } else { differing };
    format!("with {} instead of {}", abridged(named), abridged(replaced))
}

fn changed_options(old: &Options<'_>, new: &Options<'_>) -> Vec<String> {
    let (mut removed, mut phrases) = (old.beyond(new), Vec::new());
    let added = new.beyond(old);
    let is_one_for_one = removed.len() == 1 && added.len() == 1;
    for option in added {
        let shares_word = |old: &&str| {
            words(old).iter().take(MAX_PAIRED).any(|word| words(option).contains(word))
        };
        let predecessor = removed.iter().position(|old| is_one_for_one || shares_word(old));
        phrases.push(match predecessor {
            // A value alone, as in `lose 5%`, needs its keyword.
            Some(position) if new.options.len() == 1 && !option.contains(' ') => {
                format!("with {} {option} instead of {}", new.keyword, removed.remove(position))
            }
            Some(position) => replaced_option(removed.remove(position), option),
            None => format!("with {}", abridged(&words(option))),
        });
    }
    phrases.extend(removed.iter().map(|option| format!("without {}", abridged(&words(option)))));
    phrases
}

/// The SQL statements in the strings of `source`, in lowercase, and its other tokens.
fn split_off_sql(source: &str) -> (Vec<String>, Vec<&str>) {
    let (mut sql, mut others) = (String::new(), Vec::new());
    for token in tokenize(source).into_iter().flat_map(|line| line.tokens) {
        if token.kind == TokenKind::Quoted {
            sql += &format!("{} ", token.unquoted());
        } else {
            sql.push(';');
            others.push(token.raw);
        }
    }
    (sql.split(';').map(|statement| words(statement).join(" ").to_lowercase()).collect(), others)
}

fn sql_phrase(sql: &str) -> String {
    let table = |text: &str| {
        let name = text.trim_prefix("if not exists ").split([' ', '(']).next();
        String::from(name.unwrap_or_default())
    };
    if let Some((_, definition)) = sql.split_once(" table ")
        && let Some((_, rule)) = definition.split_once(" shard by ")
    {
        return match rule.trim_prefix("hash ").trim_prefix('(').trim_suffix(')') {
            "reference" => format!("with {} copied to every shard", table(definition)),
            key if !key.contains(['(', ')']) => {
                format!("with {} sharded by {key}", table(definition))
            }
            _ => format!("with {} sharded by {rule}", table(definition)),
        };
    }
    match sql.strip_prefix("create index on ") {
        Some(index) if index.ends_with(" global") => {
            format!("with a global index on {}", index.trim_suffix(" global"))
        }
        Some(index) => format!("with an index on {index}"),
        None => format!("with “{}”", abridged(&words(sql))),
    }
}

/// Phrases for the SQL that `new` has beyond `old`. `None` unless they differ in nothing but such SQL.
fn added_sql(old: &str, new: &str) -> Option<Vec<String>> {
    let [(old_sql, old_rest), (new_sql, new_rest)] = [old, new].map(split_off_sql);
    let known = BTreeSet::from_iter(&old_sql);
    let added = new_sql.iter().filter(|sql| !sql.is_empty() && !known.contains(sql));
    let phrases = Vec::from_iter(added.map(|sql| sql_phrase(sql)));
    (old_rest == new_rest && !phrases.is_empty()).then_some(phrases)
}

/// The opening of the sentence about a what-if in which these statements differ.
pub(super) fn change(mut removed: Vec<&str>, mut added: Vec<&str>) -> String {
    if removed.len() + added.len() > MAX_PAIRED {
        return UNSPECIFIED.into();
    }
    let moved = Vec::from_iter(added.extract_if(.., |source| removed.contains(source)));
    removed.retain(|source| !moved.contains(source));
    let mut phrases = Vec::new();
    for source in added {
        let has_sql = |old: &str| source.contains("run ") || old.contains("workload");
        let mut candidates = removed.iter().enumerate().filter(|(_, old)| has_sql(old));
        if let Some((old, sql)) =
            candidates.find_map(|(index, old)| Some((index, added_sql(old, source)?)))
        {
            removed.remove(old);
            phrases.extend(sql);
            continue;
        }
        let new = Options::of(source);
        let is_predecessor = |old: &&str| !is_timed(old) && Options::of(old).keyword == new.keyword;
        match removed.iter().position(is_predecessor) {
            Some(old) => phrases.extend(changed_options(&Options::of(removed.remove(old)), &new)),
            None => phrases.push(format!("with “{}”", action(source))),
        }
    }
    phrases.extend(removed.iter().map(|source| format!("without “{}”", action(source))));
    if !moved.is_empty() {
        phrases.push("with the statements in another order".into());
    }
    let mut opening = match &phrases[..] {
        [] => return UNSPECIFIED.into(),
        [first, rest @ ..] if phrases.len() > MAX_PHRASES => {
            format!("{first} and {} other changes", rest.len())
        }
        all => all.join(" and "),
    };
    // Every phrase begins with "with" or "without".
    opening.replace_range(..1, "W");
    opening
}
