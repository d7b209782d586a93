//! Prepares a template for the parser by dropping syntax that cannot affect routing.
//!
//! Real logs contain PostgreSQL and MySQL syntax that the engine's parser does not accept. A pass
//! over the tokens removes or replaces it, so `SELECT SQL_NO_CACHE a FROM public.t` is parsed as
//! `SELECT a FROM t`. The result is only analyzed and never run, so it need not compute the same
//! values.
//!
//! `$n` becomes the string `'$n'`, because normalization also puts parameters where the grammar
//! requires a literal.

use super::catalog::Catalog;
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::Dialect;
use shardlab_sql::parse::{lexemes, parse, statement::Statement};

const MODIFIERS: [&str; 9] = [
    "high_priority",
    "low_priority",
    "sql_big_result",
    "sql_buffer_result",
    "sql_cache",
    "sql_calc_found_rows",
    "sql_no_cache",
    "sql_small_result",
    "variadic",
];
const LITERAL_PREFIXES: [&str; 9] = [
    "_binary",
    "_utf8",
    "_utf8mb4",
    "binary",
    "date",
    "interval",
    "time",
    "timestamp",
    "timestamptz",
];
const INTERVAL_UNITS: [&str; 9] =
    ["microsecond", "second", "minute", "hour", "day", "week", "month", "quarter", "year"];

/// The position of a parameter such as `$1`.
pub(super) fn parameter_position(text: &str) -> Option<usize> {
    usize::from(text.strip_prefix('$')?.parse::<u16>().ok()?).checked_sub(1)
}

/// Returns the statement and its number of parameters.
pub(super) fn parse_template(
    catalog: &Catalog<'_>,
    sql: &str,
) -> Result<(Statement, usize), String> {
    let tokens = lexemes(sql, Dialect::Postgres).map_err(|it| it.message.clone())?;
    let last_parameter = tokens.iter().filter_map(|it| parameter_position(it)).max();
    let text = rewrite(catalog, &tokens);
    // SQLite's grammar shares MySQL's JOIN without ON.
    let statements = parse(&text, Dialect::Postgres)
        .or_else(|error| parse(&text, Dialect::Sqlite).map_err(|_| error.message.clone()))?;
    let [(statement, _)] =
        <[_; 1]>::try_from(statements).map_err(|_| "expected exactly one statement")?;
    Ok((statement, last_parameter.map_or(0, |it| it + 1)))
}

fn rewrite(catalog: &Catalog<'_>, tokens: &[&str]) -> String {
    let lowercase: Vec<String> = tokens.iter().map(|it| it.to_lowercase()).collect();
    let words: Vec<&str> = lowercase.iter().map(String::as_str).collect();
    let (mut output, mut position) = (Vec::new(), 0);
    // The keyword that began the current clause, for each open parenthesis.
    let (mut clause, mut outer_clauses) = ("", Vec::new());
    while position < tokens.len() {
        let (before, rest) = words.split_at(position);
        let previous = before.last().copied().unwrap_or_default();
        let edit = unqualify(catalog, clause, previous, rest).or_else(|| simplify(previous, rest));
        let (length, text) = edit.unwrap_or_else(|| (1, tokens[position].into()));
        match rest[0] {
            "(" => outer_clauses.push(core::mem::take(&mut clause)),
            ")" => clause = outer_clauses.pop().unwrap_or_default(),
            "from" if previous == "distinct" || clause.is_empty() => {}
            "select" | "delete" | "update" | "from" | "set" | "where" | "by" | "returning" => {
                clause = rest[0];
            }
            _ => {}
        }
        output.push(text);
        position += length;
    }
    output.join(" ")
}

/// A number of tokens and the text that replaces them.
type Edit = (usize, String);

/// Drops the schema of a table, column, function or type, and the table of an assigned column.
fn unqualify(catalog: &Catalog<'_>, clause: &str, previous: &str, words: &[&str]) -> Option<Edit> {
    let [qualifier, ".", name, rest @ ..] = words else { return None };
    let [qualifier, name] = [qualifier, name].map(|it| it.trim_matches(['"', '`']));
    let is_table = matches!(
        (clause, previous),
        (_, "join" | "into" | "update" | "only" | "view" | "using") | ("from", "from" | ",")
    );
    let mut full_names = [".", "_"].into_iter().map(|it| format!("{qualifier}{it}{name}"));
    if is_table && let Some(name) = full_names.find(|it| catalog.table(it).is_some()) {
        return Some((3, shardlab_sql::quote_identifier(&name)));
    }
    let is_assigned = matches!((clause, previous), ("set" | "update", "set" | ","));
    let is_schema =
        is_table || previous == "::" || matches!(rest, ["." | "(", ..]) || qualifier == "public";
    (is_schema || is_assigned).then(|| (2, String::new()))
}

/// The edit for the syntax at the start of `words`, if it needs one. `previous` is the token
/// before.
fn simplify(previous: &str, words: &[&str]) -> Option<Edit> {
    let is_value = |word: &str| word.starts_with(['$', '\'', '?']);
    let (length, text) = match (previous, words) {
        (_, ["interval", _, unit, ..]) if INTERVAL_UNITS.contains(unit) => (3, "0"),
        (_, ["timestamp", "with" | "without", "time", "zone", value, ..]) if is_value(value) => {
            (4, "")
        }
        (_, [prefix, value, ..]) if is_value(value) && LITERAL_PREFIXES.contains(prefix) => (1, ""),
        (_, ["separator", value, ..]) if is_value(value) => (2, ""),
        (_, ["operator", "(", _, ".", symbol, ")", ..]) => (6, *symbol),
        (_, ["collate", _, ".", _, ..]) => (4, ""),
        (_, ["collate", _, ..] | [_, "=>" | ":=", ..]) => (2, ""),
        ("from" | "join" | "update", ["only", ..])
        | ("select", ["straight_join", ..])
        | ("update" | "delete", ["ignore", ..])
        | ("between", ["symmetric", ..]) => (1, ""),
        (_, ["straight_join", ..]) => (1, "join"),
        (_, ["regexp" | "rlike", value, ..]) if is_value(value) => (1, "like"),
        (_, ["make_interval", "(", ..]) => (1, "concat"),
        (_, ["current_time", ..]) => (1, "current_timestamp"),
        ("row" | "rows", ["with", "ties", ..]) => (2, "only"),
        (_, [word, ..]) if MODIFIERS.contains(word) => (1, ""),
        (_, [word, ..]) if parameter_position(word).is_some() => {
            return Some((1, format!("'{word}'")));
        }
        _ => return None,
    };
    Some((length, text.into()))
}
