//! Token-level rewriting of SQL text.

use super::lexer::{TokenKind, tokenize};
use crate::dialect::Dialect;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

/// The byte ranges at which `name` occurs as an identifier, and not in a string or comment.
#[must_use]
pub fn find_identifier(text: &str, name: &str) -> Vec<Range<usize>> {
    let tokens = tokenize(text, Dialect::Postgres).unwrap_or_default();
    let matches = tokens.iter().filter_map(|token| {
        let range = token.span.start as usize..token.span.end as usize;
        let is_match = match &token.kind {
            TokenKind::Word => text[range.clone()].eq_ignore_ascii_case(name),
            TokenKind::QuotedIdent(quoted) => quoted == name,
            _ => false,
        };
        is_match.then_some(range)
    });
    matches.collect()
}

/// Replaces double quotes with backticks around identifiers and with `\x22` in strings. Input that
/// does not tokenize is returned unchanged.
#[must_use]
pub fn without_double_quotes(text: &str) -> String {
    let Ok(tokens) = tokenize(text, Dialect::Postgres) else { return text.into() };
    let mut rewritten = String::with_capacity(text.len());
    let mut pos = 0;
    for token in tokens {
        let (from, to) = (token.span.start as usize, token.span.end as usize);
        // Only whitespace and comments separate tokens.
        rewritten += &text[pos..from].replace('"', "");
        let lexeme = &text[from..to];
        rewritten += &match &token.kind {
            TokenKind::QuotedIdent(name) if lexeme.contains('"') => {
                format!("`{}`", name.replace('`', "``"))
            }
            TokenKind::StringLiteral(value) if lexeme.contains('"') => {
                let value = value.replace('\\', "\\\\").replace('\'', "''");
                format!("e'{}'", value.replace('"', "\\x22"))
            }
            _ => lexeme.into(),
        };
        pos = to;
    }
    rewritten + &text[pos..].replace('"', "")
}

/// The identifier as a string literal, as `nextval` takes it.
pub(crate) fn quote_regclass(name: &str) -> String {
    format!("'{}'", quote_ident(name).replace('\'', "''"))
}

pub(crate) fn quote_ident(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The relation that a string such as `public."Orders"` names.
pub(crate) fn relation_name(text: &str) -> crate::SqlResult<String> {
    let name = super::Parser::new(text, Dialect::Postgres)?.parse_table_name()?;
    Ok(if name.span.end as usize == text.trim_end().len() { name.text } else { text.into() })
}

#[cfg(test)]
mod tests {
    use super::without_double_quotes;
    use crate::Cluster;

    #[test]
    fn requoting_preserves_results() {
        let text = "create table \"a `b\" (\"Id\" int, t text); -- \"comment\"\n\
            insert into \"a `b\" values (1, 'say \"it''s\" \\'); select \"Id\", t, $$\"$$ from \"a `b\"";
        let rewritten = without_double_quotes(text);
        assert!(!rewritten.contains('"'), "{rewritten}");
        let rows = |text: &str| {
            let mut cluster = Cluster::new(crate::Settings::default());
            let replies = cluster.run(text).unwrap_or_else(|it| panic!("{}", it.render(text)));
            replies.last().map(|it| it.rows.clone())
        };
        assert_eq!(rows(text), rows(&rewritten));
    }
}
