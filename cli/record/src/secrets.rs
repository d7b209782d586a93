//! Finds the arguments that may be passwords, which are not stored even if the user asks for
//! values.
//!
//! Following a value through SQL is hard, as `SET password = crypt($1, gen_salt($2))` shows. The
//! rule is therefore coarse. If a name or a value in a call hints at a credential, all of its
//! arguments are suspect, except those that are plainly given to an ID column. IDs are spared
//! because the advisor must match them with the IDs in other statements.
//!
//! For example, in `UPDATE users SET name = $1, password = $2 WHERE id = $3`, only `$3` is kept.
//!
//! A column that a query only returns is no hint. An ORM selects every column of `users`, and the
//! keys in those queries would otherwise not match the same keys elsewhere.

use crate::Call;
use shardlab_sql::parse::scanner::{Class, Scanner, Syntax, Token, scan};
use std::collections::BTreeSet;

/// Fragments that hint at a credential wherever they occur in a name or a value.
const HINT_FRAGMENTS: [&str; 16] = [
    "@tcp(",
    "api_key",
    "apikey",
    "authorization",
    "conninfo",
    "credential",
    "crypt",
    "dblink",
    "passcode",
    "passphrase",
    "passw",
    "private_key",
    "privatekey",
    "pwd",
    "secret",
    "token",
];
/// Hints that count only as whole words, so that `user_pass` is suspect but `passenger` is not.
const HINT_WORDS: [&str; 6] = ["bearer", "dsn", "otp", "pass", "pin", "pw"];

/// The columns that identify a row or a tenant, besides those that are named like an ID.
const NATURAL_KEYS: [&str; 5] = ["email", "slug", "tenant", "username", "uuid"];

/// Whether each of the call's arguments may be a secret.
pub(crate) fn possible_secrets(call: &Call) -> Vec<bool> {
    let is_suspect_value: Vec<bool> =
        call.arguments.iter().map(|literal| looks_like_secret(literal)).collect();
    if !has_hint(without_output_columns(&call.template)) && !is_suspect_value.contains(&true) {
        return is_suspect_value;
    }
    let ids = id_parameters(&call.template);
    let is_id = |position: usize| ids.contains(format!("${}", position + 1).as_str());
    is_suspect_value
        .iter()
        .enumerate()
        .map(|(position, &is_suspect_value)| is_suspect_value || !is_id(position))
        .collect()
}

/// Whether a literal hints at a credential by itself, whatever its statement is. The literal is
/// decoded first, since escapes and `bytea` would hide a hint.
fn looks_like_secret(literal: &str) -> bool {
    let string = scan(literal).next().filter(|token| token.class == Class::Text);
    let Some(value) = string.map(|token| token.value(Syntax::Postgres)) else { return false };
    let text = decode_bytea(&value).unwrap_or(value);
    has_hint(&text) || has_url_password(&text)
}

fn decode_bytea(value: &str) -> Option<String> {
    let pairs = value.strip_prefix("\\x")?.as_bytes().chunks(2);
    let bytes = pairs.map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok());
    Some(String::from_utf8_lossy_owned(bytes.collect::<Option<Vec<u8>>>()?))
}

/// Skips the start of `SELECT a, t.b FROM …`, provided that the list has nothing but names.
fn without_output_columns(template: &str) -> &str {
    let mut tokens = scan(template);
    let is_part_of_list = |token: &Token<'_>| {
        token.is_any(&[",", ".", "*"]) || (token.name().is_some() && !token.is("from"))
    };
    let is_query = tokens.eat("select");
    match tokens.find(|token| !is_part_of_list(token)) {
        Some(end) if is_query && end.is("from") => tokens.rest(),
        _ => template,
    }
}

fn has_hint(text: &str) -> bool {
    let lower_case = text.to_ascii_lowercase();
    // A word ends at any other character, and within `userPass`.
    let continues_word = |left: &u8, right: &u8| {
        let is_hump = left.is_ascii_lowercase() && right.is_ascii_uppercase();
        left.is_ascii_alphabetic() && right.is_ascii_alphabetic() && !is_hump
    };
    let is_hint =
        |word: &[u8]| HINT_WORDS.iter().any(|hint| word.eq_ignore_ascii_case(hint.as_bytes()));
    HINT_FRAGMENTS.iter().any(|fragment| lower_case.contains(fragment))
        || text.as_bytes().chunk_by(continues_word).any(is_hint)
}

/// Recognizes `scheme://user:password@host`.
fn has_url_password(text: &str) -> bool {
    let after_scheme = text.split_once("://").map(|(_, rest)| rest);
    let before_host = after_scheme.and_then(|rest| rest.rsplit_once('@'));
    before_host.is_some_and(|(user_info, _)| user_info.contains(':'))
}

/// Recognizes `id`, `tenant_id`, `tenantId` and the `NATURAL_KEYS`.
fn is_id_column(token: Token<'_>) -> bool {
    let Some(name) = token.name() else { return false };
    name == "id" || name.ends_with("_id") || name.ends_with("Id") || NATURAL_KEYS.contains(&&*name)
}

/// The parameters, such as `$3`, that are compared with or inserted into an ID column.
fn id_parameters(template: &str) -> BTreeSet<&str> {
    let mut parameters = BTreeSet::new();
    let mut tokens = scan(template);
    while let Some(token) = tokens.next() {
        if token.is("insert") {
            parameters.extend(inserted_ids(tokens.clone()).unwrap_or_default());
        } else if is_id_column(token) {
            parameters.extend(compared_values(tokens.clone()));
        }
    }
    parameters
}

/// Reads `= $1`, `= ANY ($1)` or `IN ($1, $2)`.
fn compared_values(mut tokens: Scanner<'_>) -> Vec<&str> {
    if tokens.eat("in") || (tokens.at(&["=", "any"]) && tokens.nth(1).is_some()) {
        tokens.list().unwrap_or_default().into_iter().filter_map(plain_parameter).collect()
    } else if tokens.eat("=") {
        let parameter = tokens.next().filter(|token| token.class == Class::Parameter);
        parameter.map(|token| token.text).into_iter().collect()
    } else {
        Vec::new()
    }
}

/// Reads `INTO table (columns) VALUES (row), (row)`.
fn inserted_ids(mut tokens: Scanner<'_>) -> Option<Vec<&str>> {
    while !tokens.at(&["("]) {
        tokens.next()?;
    }
    let columns = tokens.list()?;
    let mut parameters = Vec::new();
    while tokens.eat("values") || tokens.eat(",") {
        for (column, value) in columns.iter().zip(tokens.list()?) {
            if scan(column).next().is_some_and(is_id_column) {
                parameters.extend(plain_parameter(value));
            }
        }
    }
    Some(parameters)
}

/// The parameter of an expression such as `$1` or `$1::uuid`.
fn plain_parameter(expression: &str) -> Option<&str> {
    let mut tokens = scan(expression);
    let parameter = tokens.next().filter(|token| token.class == Class::Parameter)?;
    tokens.next().is_none_or(|next| next.is("::")).then_some(parameter.text)
}
