//! Tells a MySQL script from a PostgreSQL script.
//!
//! The two disagree about where strings end: `'C:\'` is complete in PostgreSQL, whereas in MySQL
//! the backslash escapes the quote. The choice must therefore be made before the first token is
//! read, and then be kept for the whole file.
//!
//! The header of a dump, or a statement that only one database has, settles the question. Otherwise
//! the first type or operator that belongs to one of them decides, and failing that, a backtick
//! suggests MySQL. A guess from those weaker signs is checked if the script has an escaped quote or
//! a nested comment. The script is then scanned in both ways, and the other syntax wins if it
//! leaves fewer broken tokens. For example, `select 'it\'s'` ends in an open quote in PostgreSQL's
//! syntax, and so is taken for MySQL.

use super::{Class, Scanner, Syntax, Token, scan};

const DUMP_HEADERS: [(&str, Syntax); 3] = [
    ("-- PostgreSQL database", Syntax::Postgres),
    ("-- MySQL dump", Syntax::MySql),
    ("-- MariaDB dump", Syntax::MySql),
];
const POSTGRES_TYPES: [&str; 5] = ["jsonb", "bytea", "timestamptz", "bigserial", "smallserial"];
const MYSQL_WORDS: [&str; 6] =
    ["auto_increment", "innodb", "tinyint", "mediumint", "mediumtext", "longtext"];
const POSTGRES_STATEMENTS: [&[&str]; 4] =
    [&["comment", "on"], &["alter", "table", "only"], &["create", "type"], &["create", "domain"]];

/// What one token says about the syntax of its script.
enum Evidence {
    /// The token settles the question.
    Decisive(Syntax),
    /// The token is unlikely in the other syntax.
    Hint(Syntax),
    /// The token is typical of MySQL, but also appears in scripts for this engine.
    MySqlHabit,
}

/// The evidence that `token` gives, if any. `from_token` is positioned just before it.
fn evidence(
    token: Token<'_>,
    from_token: &Scanner<'_>,
    starts_statement: bool,
) -> Option<Evidence> {
    use Evidence::{Decisive, Hint, MySqlHabit};
    use Syntax::{MySql, Postgres};
    let starts = |phrase: &[&str]| starts_statement && from_token.at(phrase);
    Some(match (token.class, token.text.as_bytes()) {
        // Only MySQL has version comments, such as `/*!40101 … */`.
        (Class::Comment | Class::Unterminated, [b'/', b'*', b'!', b'0'..=b'9', ..]) => {
            Decisive(MySql)
        }
        (Class::Comment, _) => {
            let (_, syntax) =
                DUMP_HEADERS.iter().find(|(header, _)| token.text.starts_with(header))?;
            Decisive(*syntax)
        }
        (Class::Word, _) if starts(&["delimiter"]) => Decisive(MySql),
        (Class::Word, _) if token.is("pg_catalog") || starts(&["create", "extension"]) => {
            Decisive(Postgres)
        }
        (Class::Word, _) if token.is("from") && from_token.at(&["from", "stdin"]) => {
            Decisive(Postgres)
        }
        (Class::Word, _) if token.is_any(&MYSQL_WORDS) => Hint(MySql),
        (Class::Word, _)
            if token.is_any(&POSTGRES_TYPES) || POSTGRES_STATEMENTS.into_iter().any(starts) =>
        {
            Hint(Postgres)
        }
        (Class::Symbol, b")") if from_token.at(&[")", "engine", "="]) => Hint(MySql),
        (Class::Symbol, b"::") | (Class::Text, [b'$' | b'e' | b'E' | b'u' | b'U', ..]) => {
            Hint(Postgres)
        }
        (Class::QuotedName, [b'`', ..]) => MySqlHabit,
        (Class::Symbol, [b'#', ..]) if starts_statement => MySqlHabit,
        _ => return None,
    })
}

impl Syntax {
    /// The syntax in which a script or a single statement is most probably written.
    #[must_use]
    pub fn guess(mut sql: &str) -> Self {
        // The first hint outweighs any habit, which only changes the default.
        let mut hint = None;
        let mut default = Self::Postgres;
        let mut tokens = scan(sql);
        let mut starts_statement = true;
        let mut has_nested_comment = false;
        loop {
            let from_token = tokens.clone();
            let Some(token) = tokens.next_with_comments() else { break };
            if starts_statement && token.text == "{" {
                // A Vitess VSchema follows, which is JSON.
                sql = &sql[..token.start];
                break;
            }
            match evidence(token, &from_token, starts_statement) {
                Some(Evidence::Decisive(syntax)) => return syntax,
                Some(Evidence::Hint(syntax)) => hint = hint.or(Some(syntax)),
                Some(Evidence::MySqlHabit) => default = Self::MySql,
                None => {}
            }
            has_nested_comment |=
                token.text.strip_prefix("/*").is_some_and(|body| body.contains("/*"));
            if token.class != Class::Comment {
                starts_statement = token.text == ";";
            }
        }
        // Escaped quotes and nested comments occur in both syntaxes, which read them differently.
        let likely = hint.unwrap_or(default);
        let other = if likely == Self::MySql { Self::Postgres } else { Self::MySql };
        let is_ambiguous = has_nested_comment || sql.contains("\\'") || sql.contains("\\\"");
        if is_ambiguous && other.count_defects(sql) < likely.count_defects(sql) {
            other
        } else {
            likely
        }
    }

    /// Counts the signs that the scanner has confused the inside of strings or comments with the
    /// outside: an open quote at the end, a stray backslash or `*/`, or a word directly after a
    /// string.
    fn count_defects(self, sql: &str) -> usize {
        let is_defect = |token: &Token<'_>| match token.class {
            Class::Unterminated => true,
            Class::Symbol => {
                // In `select */* all */`, the `*/` is a star and the start of a comment.
                let closes_no_comment =
                    sql[token.start..].starts_with("*/") && !sql[token.end()..].starts_with("/*");
                token.text == "\\" || closes_no_comment
            }
            Class::Text => sql[token.end()..].starts_with(char::is_alphanumeric),
            _ => false,
        };
        self.scan(sql).filter(is_defect).count()
    }
}
