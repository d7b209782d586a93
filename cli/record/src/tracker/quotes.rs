//! Detects the texts in which the scanner may disagree with the server about where strings end.
//!
//! Values are replaced with pseudonyms, but names are stored as they are. If the scanner ended a
//! string too early, it would take the rest of the value for names, and the recording would reveal
//! it.
//!
//! The disagreement arises from backslashes. With `standard_conforming_strings` off, a backslash
//! escapes a quote, and the server reports a change of that setting only at the end of a pipeline.
//! The proxy therefore cannot always know which rule applies. In Shift JIS, the byte of a backslash
//! can also be a part of another character.
//!
//! The server has accepted the text, so its own reading has no open quote and no backslash outside
//! a string. A text is trusted if the scanner's reading is like that, and the reading with escapes
//! is either the same or impossible. For example, `a LIKE $1 ESCAPE '\'` is trusted, because with
//! escapes its string would not end. `a = 'my\' secret -- x'` is not, because it may be one string,
//! or a string, a name and a comment.

use shardlab_sql::parse::scanner::{Class, Syntax, Token, scan};

/// Whether the text must be left unanalyzed, because the server may have read its strings
/// differently.
pub(super) fn may_be_misread(sql: &str) -> bool {
    if !sql.contains(['\\', '`']) {
        return false;
    }
    let depends_on_escapes =
        || scan(sql).any(|token| plain_string(&token).is_some_and(has_escaped_quote));
    scan(sql).any(|token| is_impossible(&token))
        || (depends_on_escapes() && is_possible_with_escapes(sql))
}

/// Whether the server cannot have read this token in a text that it accepted: an open quote, a
/// backslash outside a string, or a name in backticks. A backtick quotes a name for the scanner,
/// but is an operator for the server.
fn is_impossible(token: &Token<'_>) -> bool {
    token.class == Class::Unterminated || token.text.starts_with(['\\', '`'])
}

/// The text of `'…'` or `N'…'` from its opening quote. Only these forms depend on the setting.
fn plain_string<'t>(token: &Token<'t>) -> Option<&'t str> {
    let text = token.text.trim_prefix(['n', 'N']);
    text.starts_with('\'').then_some(text)
}

/// Whether an odd number of backslashes precedes a quote.
fn has_escaped_quote(string: &str) -> bool {
    string.split('\'').any(|part| (part.len() - part.trim_end_matches('\\').len()) % 2 == 1)
}

/// Whether the server could have accepted the text while treating backslashes as escapes.
fn is_possible_with_escapes(sql: &str) -> bool {
    let mut tokens = scan(sql);
    while let Some(mut token) = tokens.next() {
        if let Some(string) = plain_string(&token) {
            // MySQL's strings end where PostgreSQL's do if backslashes are escapes.
            let mut with_escapes = Syntax::MySql.scan(sql);
            with_escapes.seek(token.end() - string.len());
            token = with_escapes.next().unwrap_or(token);
            tokens.seek(token.end());
        }
        if is_impossible(&token) {
            return false;
        }
    }
    true
}
