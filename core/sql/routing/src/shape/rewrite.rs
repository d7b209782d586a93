//! Prepares a template for the parser by dropping syntax that cannot affect routing.
//!
//! Real logs contain PostgreSQL and MySQL syntax that the engine's parser does not accept. A pass
//! over the tokens removes or replaces it, so `SELECT SQL_NO_CACHE a FROM public.t` is parsed as
//! `SELECT a FROM t`. The result is only analyzed and never run, so it need not compute the same
//! values.
//!
//! `$n` becomes the string `'$n'`, because a template also has parameters where the grammar
//! requires a literal, as in `INTERVAL $1`.

use crate::schema::{DEFAULT_SCHEMA_PREFIX, Schema};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    format,
    string::String,
    vec::Vec,
};
use shardlab_sql_syntax::{
    ParsedStatement, lexemes, parse, quote_identifier, statement::Statement,
};
use shardlab_sql_value::Dialect;

/// Keywords, mostly MySQL's hints, that can be dropped wherever they occur.
const MODIFIERS: [&str; 7] = [
    "sql_big_result",
    "sql_buffer_result",
    "sql_cache",
    "sql_calc_found_rows",
    "sql_no_cache",
    "sql_small_result",
    "variadic",
];
/// Words that give the following literal a type or a character set, as in `DATE '2024-01-31'`.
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
/// The units of MySQL's `INTERVAL 3 DAY`.
const INTERVAL_UNITS: [&str; 9] =
    ["microsecond", "second", "minute", "hour", "day", "week", "month", "quarter", "year"];

/// By the lowercase name of a CTE, whether it is declared MATERIALIZED or NOT MATERIALIZED.
pub(crate) type MaterializationHints = BTreeMap<String, bool>;

/// A template's syntax tree, in which each parameter is a string such as `'$1'`.
pub(crate) struct ParsedTemplate {
    pub statement: Statement,
    /// The highest `n` of any `$n` in the template.
    pub parameter_count: usize,
    pub materialization_hints: MaterializationHints,
}

/// The clause in which a token stands. It tells what a name after a comma denotes.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Clause {
    /// No clause has begun within the innermost parentheses, as in a function's arguments.
    #[default]
    None,
    /// A list of tables.
    From,
    /// SET, or UPDATE, which the assignments follow directly in `ON DUPLICATE KEY UPDATE`.
    Assignments,
    Other,
}

/// A change to the tokens at the current position.
struct Edit {
    /// The number of tokens that are consumed.
    length: usize,
    /// The text that takes their place.
    text: String,
}

impl Edit {
    fn replace(length: usize, text: &str) -> Self {
        Self { length, text: text.into() }
    }

    fn remove(length: usize) -> Self {
        Self { length, text: String::new() }
    }
}

/// The position of a parameter among the arguments: 0 for `$1`. `None` for any other text.
pub(super) fn parameter_position(text: &str) -> Option<usize> {
    let number: u16 = text.strip_prefix('$')?.parse().ok()?;
    usize::from(number).checked_sub(1)
}

/// Rewrites and parses a template. The error is a message for the user.
pub(crate) fn parse_template(schema: &Schema, sql: &str) -> Result<ParsedTemplate, String> {
    let tokens = lexemes(sql, Dialect::Postgres).map_err(|error| error.message.clone())?;
    let last_parameter = tokens.iter().filter_map(|token| parameter_position(token)).max();
    let parameter_count = last_parameter.map_or(0, |position| position + 1);
    let text = rewrite(schema, &tokens);
    // The second attempt is for MySQL's JOIN without ON, which SQLite's grammar also has. If both
    // fail, PostgreSQL's error is the one to report.
    let statements = parse(&text, Dialect::Postgres)
        .or_else(|error| parse(&text, Dialect::Sqlite).map_err(|_| error.message.clone()))?;
    let [ParsedStatement { statement, .. }] =
        <[_; 1]>::try_from(statements).map_err(|_| "expected exactly one statement")?;
    let materialization_hints = materialization_hints(&tokens);
    Ok(ParsedTemplate { statement, parameter_count, materialization_hints })
}

/// Finds each `name [(columns)] AS [NOT] MATERIALIZED`, which the syntax tree does not record.
fn materialization_hints(tokens: &[&str]) -> MaterializationHints {
    let is = |token: &str, keyword: &str| token.eq_ignore_ascii_case(keyword);
    let hint_at = |position: usize| {
        let (head, is_materialized) = match &tokens[..position] {
            [head @ .., last] if is(last, "as") => (head, true),
            [head @ .., previous, last] if is(previous, "as") && is(last, "not") => (head, false),
            _ => return None,
        };
        let name_end = match head {
            [.., ")"] => head.iter().rposition(|token| *token == "(")?,
            _ => head.len(),
        };
        Some((head[..name_end].last()?.trim_matches('"').to_lowercase(), is_materialized))
    };
    let keywords = (0..tokens.len()).filter(|&position| is(tokens[position], "materialized"));
    keywords.filter_map(hint_at).collect()
}

/// Applies the first matching edit at each position, and joins the resulting tokens.
fn rewrite(schema: &Schema, tokens: &[&str]) -> String {
    let lowercase: Vec<String> = tokens.iter().map(|token| token.to_lowercase()).collect();
    let words: Vec<&str> = lowercase.iter().map(String::as_str).collect();
    let cte_names = possible_cte_names(&words);
    let mut output = Vec::new();
    let mut position = 0;
    let mut clause = Clause::None;
    // The clause around each open parenthesis or bracket.
    let mut outer_clauses = Vec::new();
    while position < tokens.len() {
        let (before, rest) = words.split_at(position);
        let previous = before.last().copied().unwrap_or_default();
        // The FROM of `IS DISTINCT FROM` is followed by a value, even within a FROM clause.
        let follows_operator = before.ends_with(&["distinct", "from"]);
        let context = if follows_operator { Clause::Other } else { clause };
        let edit = unqualify(schema, context, previous, rest, &cte_names)
            .or_else(|| simplify(previous, rest))
            .unwrap_or_else(|| Edit::replace(1, tokens[position]));
        match rest[0] {
            "(" | "[" => {
                outer_clauses.push(clause);
                clause = Clause::None;
            }
            ")" | "]" => clause = outer_clauses.pop().unwrap_or_default(),
            // The FROM of `IS DISTINCT FROM` or of `extract(year FROM t)` begins no clause.
            "from" if previous == "distinct" || clause == Clause::None => {}
            "from" => clause = Clause::From,
            "update" | "set" => clause = Clause::Assignments,
            "select" | "delete" | "where" | "by" | "returning" => clause = Clause::Other,
            _ => {}
        }
        output.push(edit.text);
        position += edit.length;
    }
    output.join(" ")
}

/// The names that stand where a WITH clause would declare a CTE. A false match is harmless, since
/// it only makes a table keep its schema.
fn possible_cte_names<'w>(words: &[&'w str]) -> BTreeSet<&'w str> {
    let start = words.iter().position(|word| *word == "with").unwrap_or(words.len());
    let names = words[start..].windows(3).filter_map(|window| match *window {
        ["with" | "recursive" | ",", name, "as" | "("] => Some(name.trim_matches(['"', '`'])),
        _ => None,
    });
    names.collect()
}

/// The edit for a `qualifier.name` at the start of `words`, if it needs one. The schema of a table,
/// column, function or type is dropped, and so is the table of an assigned column. `previous` is
/// the token before.
fn unqualify(
    schema: &Schema,
    clause: Clause,
    previous: &str,
    words: &[&str],
    cte_names: &BTreeSet<&str>,
) -> Option<Edit> {
    let [qualifier, ".", name, rest @ ..] = words else { return None };
    let [qualifier, name] = [qualifier, name].map(|word| word.trim_matches(['"', '`']));
    let is_table = matches!(previous, "join" | "into" | "update" | "only" | "view" | "using")
        || (clause == Clause::From && matches!(previous, "from" | ","));

    // The schema may know a table outside `public` by its full name. The three tokens then become
    // that one name.
    let full_name = format!("{qualifier}.{name}");
    if is_table && qualifier != "public" && schema.table(&full_name).is_some() {
        return Some(Edit { length: 3, text: quote_identifier(&full_name) });
    }

    // A qualified name never denotes a CTE, so it must stay distinct from a CTE's name. The target
    // of CREATE VIEW, INSERT or UPDATE cannot be mistaken for one.
    let is_target = matches!(previous, "view" | "into" | "update");
    if is_table && !is_target && cte_names.contains(name) && !matches!(rest, ["(" | ".", ..]) {
        let text = quote_identifier(&format!("{DEFAULT_SCHEMA_PREFIX}{name}"));
        return Some(Edit { length: 3, text });
    }

    // Elsewhere the qualifier is normally a table, as in `orders.id`, and stays unless the column
    // is being assigned. It is a schema only if it is `public`, or if it comes before a table, a
    // type, a function or a name with a further part.
    let is_assigned_column = clause == Clause::Assignments && matches!(previous, "set" | ",");
    let is_type = previous == "::";
    let is_function_or_longer_name = matches!(rest, ["(" | ".", ..]);
    let has_schema = is_table || is_type || is_function_or_longer_name || qualifier == "public";
    (has_schema || is_assigned_column).then(|| Edit::remove(2))
}

/// The edit for the syntax at the start of `words`, if it needs one. `previous` is the token
/// before.
fn simplify(previous: &str, words: &[&str]) -> Option<Edit> {
    let is_value = |word: &str| word.starts_with(['$', '\'', '?']);
    // A symbol shows that `interval` names a column, as in `SELECT interval, day`.
    let is_amount = |word: &str| is_value(word) || word.contains(char::is_alphanumeric);
    let edit = match (previous, words) {
        // MySQL's `INTERVAL $1 DAY` becomes an arbitrary constant.
        (_, ["interval", amount, unit, ..])
            if is_amount(amount) && INTERVAL_UNITS.contains(unit) =>
        {
            Edit::replace(3, "0")
        }
        // The type of a date or a timestamp decides whether a key is converted to match it.
        (_, [name @ ("date" | "timestamp" | "timestamptz"), value, ..])
            if value.starts_with('$') =>
        {
            Edit { length: 2, text: format!("'{value}'::{name}") }
        }
        // Any other typed literal loses its type.
        (_, ["timestamp", "with" | "without", "time", "zone", value, ..]) if is_value(value) => {
            Edit::remove(4)
        }
        (_, [prefix, value, ..]) if is_value(value) && LITERAL_PREFIXES.contains(prefix) => {
            Edit::remove(1)
        }
        // MySQL's `GROUP_CONCAT(a SEPARATOR ',')` loses its separator.
        (_, ["separator", value, ..]) if is_value(value) => Edit::remove(2),
        // `OPERATOR(pg_schema.=)` becomes `=`.
        (_, ["operator", "(", _, ".", symbol, ")", ..]) => Edit::replace(6, symbol),
        // Collations, the names of arguments and modifiers of a keyword are dropped.
        (_, ["collate", _, ".", _, ..]) => Edit::remove(4),
        (_, ["collate", _, ..] | [_, "=>" | ":=", ..]) => Edit::remove(2),
        ("from" | "join" | "update", ["only", ..])
        | ("select", ["straight_join", ..])
        | ("update" | "delete", ["ignore", ..])
        | ("between", ["symmetric", ..]) => Edit::remove(1),
        (_, ["high_priority" | "low_priority", next, ..]) if is_priority_hint(previous, next) => {
            Edit::remove(1)
        }
        (_, [word, ..]) if MODIFIERS.contains(word) => Edit::remove(1),
        // Other syntax is replaced with a supported form that routes in the same way.
        (_, ["straight_join", ..]) => Edit::replace(1, "join"),
        (_, ["regexp" | "rlike", value, ..]) if is_value(value) => Edit::replace(1, "like"),
        (_, ["make_interval", "(", ..]) => Edit::replace(1, "concat"),
        (_, ["current_time", ..]) => Edit::replace(1, "current_timestamp"),
        ("row" | "rows", ["with", "ties", ..]) => Edit::replace(2, "only"),
        (_, [word, ..]) if parameter_position(word).is_some() => {
            Edit { length: 1, text: format!("'{word}'") }
        }
        _ => return None,
    };
    Some(edit)
}

/// Whether a `high_priority` or `low_priority` between these tokens is MySQL's hint. PostgreSQL
/// does not reserve the words, so they may also name a column.
fn is_priority_hint(previous: &str, next: &str) -> bool {
    let opens_select_list = matches!(previous, "select" | "distinct" | "all" | "straight_join")
        || MODIFIERS.contains(&previous);
    let follows_column =
        matches!(next, "," | ")" | "::" | "=" | "and" | "as" | "from" | "is" | "or");
    matches!(previous, "insert" | "replace" | "update" | "delete")
        || (opens_select_list && !follows_column)
}

#[cfg(test)]
mod tests {
    use super::simplify;

    #[test]
    fn priority_is_dropped_only_as_a_hint() {
        assert!(simplify("select", &["high_priority", "id"]).is_some());
        assert!(simplify("update", &["low_priority", "jobs"]).is_some());
        assert!(simplify("select", &["high_priority", ","]).is_none());
        assert!(simplify("where", &["high_priority", "and"]).is_none());
    }
}
