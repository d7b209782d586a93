//! Checks that a part of a design, such as a cache or a consumer, cannot tamper with its challenge.
//!
//! The simulator decides whether the part's options make sense. This module rules out what would be
//! valid but unfair. For example, a consumer that runs `delete from orders` would make an empty
//! ranking agree with the orders.

use std::collections::BTreeMap;

use serde::Deserialize;
use shardlab_base::text::token::{Token, TokenKind, tokenize};
use shardlab_sql_syntax::scanner::{Class, Syntax, scan, starts_with_keyword};

use super::{join, options};
use crate::task::sql::reads_clock;

/// The options that hold whole SQL statements. Other quoted text is at most a fragment of one.
const STATEMENT_OPTIONS: [&str; 5] = ["apply", "step", "undo", "probe", "discrepancy"];
/// The parts that delete or overwrite rows of the table after which they are named.
const OVERWRITING_PARTS: [&str; 4] = ["expire", "retention", "saga", "migrate-column"];

/// A kind of part that the learner may add.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PartOffer {
    /// The statement of a newly added part, such as `cache posts, ttl 10s`.
    pub start: String,
    /// Options that cannot be omitted, because their default would give the answer away.
    #[serde(default)]
    required: Vec<String>,
    /// Upper bounds on options that are whole numbers. These options cannot be omitted either.
    #[serde(default)]
    max: BTreeMap<String, u32>,
    /// Tables that this kind of part must not change, although others may. For example, no run is
    /// long enough to notice that unread messages expire after an hour.
    #[serde(default)]
    pub(super) read_only: Vec<String>,
    /// Whether the part's SQL may call functions such as `now()`. They are refused by default,
    /// because a consumer could use them to work only when an audit is due.
    #[serde(default)]
    allow_clock: bool,
}

/// A part that has passed the checks.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Part {
    pub(super) keyword: String,
    pub(super) name: String,
    /// The whole statement on one line, without comments.
    pub(super) statement: String,
}

impl Part {
    /// Refuses a name that `scenario` already uses. A second part of the same kind and name would
    /// replace the first, and the names of clients identify the results of audits.
    pub(super) fn check_is_new_in(&self, scenario: &str) -> Result<(), String> {
        let is_name = |token: &Token<'_>| token.raw.eq_ignore_ascii_case(&self.name);
        let clashes = |pair: &[Token<'_>]| {
            let is_same_part = pair[0].raw == self.keyword && is_name(&pair[1]);
            let is_client = is_name(&pair[0]) && pair[1].raw == ":";
            is_same_part || is_client
        };
        if tokenize(scenario).iter().any(|line| line.tokens.windows(2).any(clashes)) {
            return Err(format!("the name in `{} {}` is already in use", self.keyword, self.name));
        }
        Ok(())
    }
}

impl PartOffer {
    pub(super) fn keyword(&self) -> &str {
        self.start.split_whitespace().next().unwrap_or_default()
    }

    /// Reads the tokens that follow the keyword.
    pub(super) fn read(&self, body: &[Token<'_>], read_only: &[String]) -> Result<Part, String> {
        let keyword = self.keyword();
        body.iter().try_for_each(check_token)?;
        let name = match options(body).next() {
            Some([name]) if is_plain_name(name.raw) => name.raw,
            _ => {
                return Err(format!("`{keyword}` needs a name of letters, digits and underscores"));
            }
        };
        if OVERWRITING_PARTS.contains(&keyword) {
            check_writable(name, read_only)?;
        }
        for option in options(body).skip(1) {
            self.check_limit(option)?;
            check_effects(option, read_only)?;
            if !self.allow_clock && reads_clock(&quoted_sql(option)) {
                return Err(format!("in this challenge, `{keyword}` cannot read the clock"));
            }
        }
        for word in self.required.iter().chain(self.max.keys()) {
            if !options(body).skip(1).any(|option| option[0].raw == word) {
                return Err(format!("in this challenge, `{keyword}` needs `{word}`"));
            }
        }
        let statement = format!("{keyword} {}", Vec::from_iter(options(body).map(join)).join(", "));
        Ok(Part { keyword: keyword.into(), name: name.into(), statement })
    }

    fn check_limit(&self, option: &[Token<'_>]) -> Result<(), String> {
        let word = option[0].raw;
        let Some(&most) = self.max.get(word) else { return Ok(()) };
        match join(&option[1..]).parse::<u32>() {
            Ok(number) if number <= most => Ok(()),
            _ => Err(format!("`{word}` must be a whole number of at most {most}")),
        }
    }
}

fn is_plain_name(name: &str) -> bool {
    name.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
}

/// A colon would turn the keyword into a client's name, as in `cache: run "…"`. An open string
/// would swallow the tokens after it once the statement is on one line.
fn check_token(token: &Token<'_>) -> Result<(), String> {
    match token.kind {
        TokenKind::Punct if token.raw != "," => {
            Err(format!("`{}` is allowed only within quotation marks", token.raw))
        }
        TokenKind::Quoted if !token.raw[1..].ends_with('"') => {
            Err("a closing quotation mark is missing".into())
        }
        _ => Ok(()),
    }
}

/// The SQL in an option's quoted strings, joined as the simulator joins them.
fn quoted_sql(option: &[Token<'_>]) -> String {
    let strings = option.iter().filter(|token| token.kind == TokenKind::Quoted);
    Vec::from_iter(strings.map(Token::unquoted)).join("\n")
}

/// Checks that an option changes neither the schema, the cluster nor a read-only table.
fn check_effects(option: &[Token<'_>], read_only: &[String]) -> Result<(), String> {
    let word = option[0].raw;
    if word == "into" {
        return check_writable(&join(&option[1..]), read_only);
    }
    let sql = quoted_sql(option);
    if STATEMENT_OPTIONS.contains(&word) {
        let verbs = ["select", "insert", "update", "delete", "with"];
        if !Syntax::Postgres.statements(&sql).all(|text| starts_with_keyword(text, &verbs)) {
            return Err(format!("`{word}` takes only SELECT, INSERT, UPDATE and DELETE"));
        }
    } else if sql.contains(';') {
        return Err(format!("`{word}` cannot contain a semicolon"));
    }
    check_write_targets(&sql, read_only)
}

/// Checks the name after each INTO, UPDATE and DELETE FROM, including those in a WITH clause. The
/// text is scanned rather than parsed, because a saga's SQL has parameters.
fn check_write_targets(sql: &str, read_only: &[String]) -> Result<(), String> {
    let tokens = Vec::from_iter(scan(sql));
    for start in 0..tokens.len() {
        let target = match &tokens[start..] {
            [verb, from, target @ ..] if verb.is("delete") && from.is("from") => target,
            [verb, target @ ..] if verb.is_any(&["into", "update"]) => target,
            _ => continue,
        };
        match target {
            [_, dot, ..] if dot.is(".") => return Err("name the table without a schema".into()),
            // FOR UPDATE ends a query, and has no target.
            [end, ..] if end.class == Class::Symbol && end.is_any(&[";", ")"]) => {}
            [table, ..] => check_writable(table.text, read_only)?,
            [] => {}
        }
    }
    Ok(())
}

fn check_writable(table: &str, read_only: &[String]) -> Result<(), String> {
    if !is_plain_name(table) {
        return Err(format!("expected the unquoted name of a table, found {table}"));
    }
    if read_only.iter().any(|name| name.eq_ignore_ascii_case(table)) {
        return Err(format!("in this challenge, this part must not change `{table}`"));
    }
    Ok(())
}
