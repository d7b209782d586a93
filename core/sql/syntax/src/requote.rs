//! Searches and rewrites SQL text by its tokens, for code that must keep the user's own spelling.
//! A plain search or replacement would also hit strings and comments.

use crate::scanner::{Class, Syntax, Token, scan};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql_value::Dialect;

/// The byte ranges at which `name` occurs as an identifier, and not in a string or comment.
#[must_use]
pub fn find_identifier(text: &str, name: &str) -> Vec<Range<usize>> {
    let is_match = |token: &Token<'_>| match token.class {
        Class::Word => token.is(name),
        Class::QuotedName => token.value(Syntax::Postgres) == name,
        _ => false,
    };
    scan(text).filter(is_match).map(|token| token.start..token.end()).collect()
}

/// Replaces each token or comment for which `replace` returns a text, and copies everything else.
pub fn replace_tokens<'t>(
    text: &'t str,
    mut replace: impl FnMut(Token<'t>) -> Option<String>,
) -> String {
    let mut rewritten = String::with_capacity(text.len());
    let mut copied = 0;
    for token in scan(text).with_comments() {
        if let Some(replacement) = replace(token) {
            rewritten.extend([&text[copied..token.start], &replacement]);
            copied = token.end();
        }
    }
    rewritten + &text[copied..]
}

/// Adds common table expressions, such as `a as (select 1)`, to the front of a statement's WITH.
#[must_use]
pub fn prepend_ctes(ctes: &str, sql: &str) -> String {
    let mut tokens = scan(sql);
    if !tokens.eat("with") {
        return format!("with {ctes} {sql}");
    }
    let keywords = if tokens.eat("recursive") { "with recursive" } else { "with" };
    format!("{keywords} {ctes}, {}", tokens.rest().trim_start())
}

/// Rewrites SQL so that a scenario can embed it as one double-quoted string for each trimmed,
/// non-empty line. Identifiers get backticks, and strings that would be damaged get escapes.
#[must_use]
pub fn without_double_quotes(text: &str) -> String {
    // A scenario would lose the empty lines and trailing spaces of a string that has several lines.
    let would_be_trimmed = |lexeme: &str| {
        let mut lines = lexeme.split('\n');
        lines.any(|line| line.is_empty() || line.ends_with(char::is_whitespace))
    };
    replace_tokens(text, |token| {
        let has_double_quote = token.text.contains('"');
        match token.class {
            Class::Comment if has_double_quote => Some(token.text.replace('"', " ")),
            Class::QuotedName if has_double_quote => {
                Some(format!("`{}`", token.decode(Syntax::Postgres).ok()?.replace('`', "``")))
            }
            Class::Text if has_double_quote || would_be_trimmed(token.text) => {
                let literal = crate::quote_literal(&token.decode(Syntax::Postgres).ok()?);
                let escaped = literal.trim_start_matches('E').replace('"', "\\x22");
                // The new prefix must not merge with a word before it, as in `date'…'`.
                let is_after_word = text[..token.start].ends_with(char::is_alphanumeric);
                Some(format!("{}e{escaped}", if is_after_word { " " } else { "" }))
            }
            _ => None,
        }
    })
}

/// The name of the relation that a string denotes, such as `Orders` for `public."Orders"`. If more
/// text follows the first name, as in `my orders`, the whole string is returned as the name.
pub fn relation_name(text: &str) -> shardlab_sql_value::SqlResult<String> {
    let parsed = crate::Parser::new(text, Dialect::Postgres)
        .and_then(|mut parser| parser.parse_table_name());
    // The span of an error is dropped, because it points into `text` and not into the statement.
    let name = parsed
        .map_err(|error| shardlab_sql_value::SqlError::new(error.state, error.message.clone()))?;
    Ok(if name.span.end as usize == text.trim_end().len() { name.text } else { text.into() })
}
