//! Compares two spellings of one statement, token by token.
//!
//! Each tool prints a statement in its own way. A log may have `id IN (7, 8)` where
//! `pg_stat_statements` has `ID in ($1, $2, $3)`. `fingerprint` gives both the same key, so that
//! `merge` can match them. `bindings_of_example` aligns a statement with one of its calls, to
//! recover the values of that call.

use super::scanner::{Class, Token, scan};
use super::template::Bindings;
use alloc::string::String;

/// Finds the values that `example` has in the place of each `$n` of `query`. For `id = $1` and
/// `id = 7`, it binds `$1` to `7`. Returns `None` if another token of `query` differs from its
/// counterpart. The example may continue beyond the end of `query`, in which case a final
/// parameter takes the rest of the statement.
pub(super) fn bindings_of_example(query: &str, example: &str) -> Option<Bindings> {
    let (mut expected, mut actual) = (scan(query), scan(example));
    let mut bindings = Bindings::new();
    while let Some(token) = expected.next() {
        let first = actual.next()?;
        if token.class != Class::Parameter {
            if !first.is(token.text) {
                return None;
            }
            continue;
        }
        // A value may have several tokens. It ends, outside any brackets, before the token that
        // follows the parameter in `query`, or else with the statement.
        let follower = expected.peek().map_or(";", |token| token.text);
        let (mut depth, mut end) = (first.nesting(), first.end());
        while let Some(next) = actual.peek() {
            if depth <= 0 && next.is(follower) {
                break;
            }
            actual.next();
            depth += next.nesting();
            end = next.end();
        }
        bindings.insert(token.text.into(), example[first.start..end].into());
    }
    Some(bindings)
}

/// A key for matching templates across files. It is equal for templates that differ only in
/// spelling, values and the lengths of lists. For example, `ID in ($1, $2)` gives `id in `.
///
/// The key keeps names, keywords and the operators with one of the characters `=<>+-*/%^&|~`. It
/// drops NULL, TRUE and FALSE, which a tool may print as parameters, and AS, which is optional. It
/// also drops other symbols, such as the commas and parentheses of lists.
pub(super) fn fingerprint(sql: &str) -> String {
    let is_significant = |token: &Token<'_>| match token.class {
        Class::Word => !token.is_any(&["null", "true", "false", "as"]),
        Class::Symbol => {
            token.text.contains(['=', '<', '>', '+', '-', '*', '/', '%', '^', '&', '|', '~'])
        }
        class => class == Class::QuotedName,
    };
    scan(sql)
        .filter(is_significant)
        .map(|token| token.name().unwrap_or_else(|| token.text.into()) + " ")
        .collect()
}
