//! Rewrites SQL so that it can be embedded in a double-quoted string.

use super::lexer::{Kind, tokens};
use crate::dialect::Dialect;
use alloc::format;
use alloc::string::String;

/// Replaces double quotes with backticks around identifiers and with `\x22` in strings. Input that
/// does not tokenize is returned unchanged.
#[must_use]
pub fn without_quotes(text: &str) -> String {
    let Ok(tokens) = tokens(text, Dialect::Postgres) else { return text.into() };
    let mut plain = String::with_capacity(text.len());
    let mut at = 0;
    for token in tokens {
        let (from, to) = (token.span.from as usize, token.span.to as usize);
        // Only whitespace and comments separate tokens.
        plain += &text[at..from].replace('"', "");
        let said = &text[from..to];
        plain += &match &token.kind {
            Kind::Quoted(name) if said.contains('"') => format!("`{}`", name.replace('`', "``")),
            Kind::Text(value) if said.contains('"') => {
                let value = value.replace('\\', "\\\\").replace('\'', "''");
                format!("e'{}'", value.replace('"', "\\x22"))
            }
            _ => said.into(),
        };
        at = to;
    }
    plain + &text[at..].replace('"', "")
}

#[cfg(test)]
mod tests {
    use super::without_quotes;
    use crate::Cluster;

    #[test]
    fn it_means_the_same() {
        let text = "create table \"a `b\" (\"Id\" int, t text); -- \"so\"\n\
            insert into \"a `b\" values (1, 'say \"it''s\" \\'); select \"Id\", t, $$\"$$ from \"a `b\"";
        let plain = without_quotes(text);
        assert!(!plain.contains('"'), "{plain}");
        let rows = |text: &str| {
            let mut cluster = Cluster::new(crate::Settings::default());
            let replies = cluster.run(text).unwrap_or_else(|it| panic!("{}", it.shown(text)));
            replies.last().map(|it| it.rows.clone())
        };
        assert_eq!(rows(text), rows(&plain));
    }
}
