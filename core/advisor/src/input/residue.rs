//! Removes the user's data that is left in templates.
//!
//! A template is a logged statement with parameters in place of its literals. Templates appear in
//! reports and share links, so they must hold no data. `template::parameterize` sees only the
//! tokens of one statement, and these do not always show what is data. This second pass also has
//! the schema and the parser, and it cleans each template in three steps.
//!
//! First, double quotes enclose a name in PostgreSQL but may enclose a string in MySQL. A quoted
//! word stays only if the schema has that name, or if the statement uses it where no string could
//! stand. Thus `email = "jane@example.org"` becomes `email = "hidden1"`.
//!
//! Second, `parameterize` keeps the numbers that look like syntax, as in `ORDER BY 1` and
//! `char(10)`. In `ORDER BY 7351090`, in `OVER (ORDER BY 42)` and in MySQL's function
//! `CHAR(74, 97)`, the numbers are data after all, so they become further parameters.
//! `syntax_numbers` finds them.
//!
//! Third, if a log was cut or its quotes were misread, the words of a string lie outside any
//! quotes. The statement then usually fails to parse. In such a statement, every word is hidden
//! unless it is known to be safe, as keywords and the schema's names are.

use super::recorder::OVERFLOW_TEMPLATE;
use super::scanner::{Class, Token, scan};
use super::syntax_numbers;
use super::template::{Parameterized, Slot, expects_sequence, rewrite};
use crate::access;
use crate::export::fragment::is_harmless_function;
use crate::model::{Schema, Workload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec::Vec};
use shardlab_sql::Dialect;
use shardlab_sql::parse::{RESERVED_KEYWORDS, STATEMENT_KEYWORDS};
use shardlab_sql::value::Type;

/// The word that replaces one that may be data.
const HIDDEN: &str = "hidden";
/// Aliases such as `o` and `t1` make a statement readable, and are too short to be secrets.
const MAX_ALIAS_BYTES: usize = 2;
/// A quoted word after one of these is a name in every dialect.
const WORDS_BEFORE_NAME: [&str; 9] =
    [".", "::", "as", "collate", "constraint", "into", "join", "update", "with"];
/// The keywords that the parser does not reserve, and those of the syntax that it lacks.
const OTHER_KEYWORDS: &str = "against boolean call collate conflict current delayed div do \
    duplicate excluded execute false first force ignore index key last lock locked match matched \
    merge mod mode next nothing nowait nulls of only partition public quick recursive regexp rows \
    separator share similar skip straight_join system tablesample ties true upsert use window xor";

/// A template whose leftover values have become further parameters.
struct Extracted {
    sql: String,
    /// The values of the new parameters, in order.
    literals: Vec<String>,
}

/// Cleans every template. A value that becomes a parameter is appended to the arguments of the
/// template's sampled calls.
pub(super) fn remove(schema: &Schema, workload: &mut Workload) {
    let names = schema_names(schema);
    let parses = access::syntax_check(schema);
    let mut added_arguments = Vec::new();
    for template in &mut workload.templates {
        let without_strings = hide_quoted_strings(&template.sql, &names);
        let Extracted { sql, literals } = extract_literals(&without_strings);
        // Parsing is not proof enough, because `#` starts a comment in MySQL but is an operator in
        // PostgreSQL. The overflow template does not parse, but is our own text.
        let is_readable =
            sql == OVERFLOW_TEMPLATE || (parses(&sql) && !has_comment_text(&sql, &names));
        template.sql = if is_readable { sql } else { hide_words(&sql, &names, &parses) };
        added_arguments.push(literals);
    }
    for call in workload.sample.iter_mut().flatten() {
        call.arguments.extend_from_slice(&added_arguments[call.template]);
    }
}

/// Applies only the second step, which needs no schema. The proxy must do so before it stores a
/// template.
#[must_use]
pub fn extract_residual_values(mut statement: Parameterized) -> Parameterized {
    if scan(&statement.template).any(|token| token.class == Class::Number) {
        let Extracted { sql, literals } = extract_literals(&statement.template);
        statement.template = sql;
        statement.slots.extend(literals.into_iter().map(Slot::Literal));
    }
    statement
}

/// The names of the tables and columns, and those in the definitions of types and views, in lower
/// case.
fn schema_names(schema: &Schema) -> BTreeSet<String> {
    let definitions = schema.prerequisites.iter().chain(&schema.views);
    let mut names: Vec<_> =
        definitions.flat_map(|sql| scan(sql)).filter_map(|token| token.name()).collect();
    for table in &schema.tables {
        names.push(table.name.clone());
        names.extend(table.columns.iter().map(|column| column.name.clone()));
    }
    names.iter().map(|name| name.to_lowercase()).collect()
}

/// Replaces each quoted word that may be a MySQL string with `"hidden1"`, `"hidden2"` and so on.
fn hide_quoted_strings(sql: &str, schema_names: &BTreeSet<String>) -> String {
    let own_names = certain_names(sql);
    let mut numbers = BTreeMap::new();
    rewrite(sql, |token| {
        if token.class != Class::QuotedName {
            return None;
        }
        let text = token.name()?;
        if own_names.contains(&text) || schema_names.contains(&text.to_lowercase()) {
            return None;
        }
        let next = numbers.len() + 1;
        Some(format!("\"{HIDDEN}{}\"", numbers.entry(text).or_insert(next)))
    })
}

/// The names that a statement uses at least once where a string could not stand.
fn certain_names(sql: &str) -> BTreeSet<String> {
    let tokens: Vec<_> = scan(sql).collect();
    let mut names = BTreeSet::new();
    // Whether the token is in the table or the column list of `INSERT INTO t (a, b)`.
    let mut is_in_insert_target = false;
    let mut depth = 0;
    for (position, token) in tokens.iter().enumerate().skip(1) {
        let (previous, next) = (tokens[position - 1], tokens.get(position + 1));
        depth += previous.nesting();
        if previous.is("into") {
            is_in_insert_target = true;
        } else if previous.is_any(&[")", "values", "value", "select", "set", "from"]) {
            is_in_insert_target = false;
        }
        // FROM also precedes values, as in `trim("x" FROM "y")` and `a IS DISTINCT FROM "b"`.
        let is_table =
            previous.is("from") && depth == 0 && !tokens[position.saturating_sub(2)].is("distinct");
        let is_unquoted = token.class == Class::Word;
        let is_qualifier_or_function = next.is_some_and(|next| next.is_any(&[".", "("]));
        let is_name = is_unquoted
            || is_in_insert_target
            || is_table
            || previous.is_any(&WORDS_BEFORE_NAME)
            || is_qualifier_or_function;
        if is_name {
            names.extend(token.name());
        }
    }
    names
}

/// Turns the numbers and strings that are data into parameters, numbered after the existing ones.
fn extract_literals(sql: &str) -> Extracted {
    let tokens: Vec<_> = scan(sql).collect();
    let parameters =
        tokens.iter().filter_map(|token| token.text.strip_prefix('$')?.parse::<usize>().ok());
    let last_parameter = parameters.max().unwrap_or(0);
    let is_syntax = syntax_numbers::find(&tokens);
    let mut literals = Vec::new();
    // `rewrite` visits the same tokens in order, so counting them gives each one's position.
    let mut visited = 0;
    let sql = rewrite(sql, |token| {
        let position = visited;
        visited += 1;
        let is_value = match token.class {
            Class::Number => !is_syntax[position],
            // A dollar-quoted string in a file that was taken for MySQL's.
            Class::Text => !expects_sequence(&sql[..token.start]),
            _ => false,
        };
        if !is_value {
            return None;
        }
        literals.push(token.text.into());
        Some(format!("${}", last_parameter.saturating_add(literals.len())))
    });
    Extracted { sql, literals }
}

/// Whether a word is safe to show: a short alias, a name in the schema, or a part of SQL itself.
fn is_known_word(word: &str, schema_names: &BTreeSet<String>) -> bool {
    let word = word.to_lowercase();
    let mut keywords =
        RESERVED_KEYWORDS.into_iter().chain(STATEMENT_KEYWORDS).chain(OTHER_KEYWORDS.split(' '));
    word.len() <= MAX_ALIAS_BYTES
        || schema_names.contains(&word)
        || keywords.any(|keyword| keyword == word)
        || Type::from_name(&word, Dialect::Postgres).is_some()
        || is_harmless_function(&word)
}

/// Whether an unknown word follows a `#`, and so may be the text of a MySQL comment. An alias or a
/// function, as in `a # t.b` or `a # f(b)`, is an operand instead.
fn has_comment_text(sql: &str, schema_names: &BTreeSet<String>) -> bool {
    let tokens: Vec<_> = scan(sql).collect();
    tokens.iter().enumerate().any(|(position, token)| {
        let is_unknown =
            |word: &Token<'_>| word.class == Class::Word && !is_known_word(word.text, schema_names);
        token.is("#")
            && tokens.get(position + 1).is_some_and(is_unknown)
            && !tokens.get(position + 2).is_some_and(|next| next.is_any(&[".", "("]))
    })
}

/// In a statement that cannot be read, hides everything but keywords, the schema's names, the
/// aliases of its tables and the name of a called procedure.
fn hide_words(sql: &str, schema_names: &BTreeSet<String>, parses: impl Fn(&str) -> bool) -> String {
    let tokens: Vec<_> = scan(sql).collect();
    let is_known =
        |token: &Token<'_>| token.name().is_some_and(|name| is_known_word(&name, schema_names));
    let mut own_names = BTreeSet::new();
    if let [command, procedure, ..] = &tokens[..]
        && command.is_any(&["call", "execute"])
    {
        own_names.insert(procedure.text);
    }
    // In `ord.total`, the known column shows that `ord` is an alias.
    for window in tokens.windows(3) {
        let [qualifier, dot, column] = window else { continue };
        if dot.is(".") && column.name().is_some_and(|name| schema_names.contains(&name)) {
            own_names.insert(qualifier.text);
        }
    }
    let replace_with = |substitute: &str| {
        rewrite(sql, |token| {
            let is_kept = match token.class {
                Class::Word | Class::QuotedName => {
                    is_known(token) || own_names.contains(token.text)
                }
                // The scanner reads the letters after a parameter as a part of it.
                Class::Parameter => token.text[1..].parse::<u16>().is_ok(),
                Class::Symbol => true,
                _ => false,
            };
            (!is_kept).then(|| substitute.into())
        })
    };
    // A word keeps the parser's complaint meaningful, but must not make the statement valid.
    let hidden = replace_with(HIDDEN);
    if parses(&hidden) { replace_with("…") } else { hidden }
}
