//! Finds the parts of an INSERT among its tokens, and inserts text between them.
//!
//! `rewrite` must add columns and values to a statement and leave the rest as the user wrote it. An
//! `Editor` therefore works on tokens instead of a syntax tree, and follows only the brackets. It
//! collects the insertions and applies them at the end, so the positions of tokens never change.
//!
//! For example, `INSERT INTO t (a) VALUES (1), (2)` has a row at each parenthesis after VALUES.
//! Appending `7, ` to both gives `VALUES (7, 1), (7, 2)`.

use alloc::{string::String, vec::Vec};
use shardlab_sql::Dialect;
use shardlab_sql::parse::{find_identifier, lexemes};

/// The positions of two tokens in `INSERT INTO [schema.]name [AS alias] rest`.
pub(super) struct InsertTarget {
    pub(super) name: usize,
    pub(super) rest: usize,
}

/// Text to insert at a byte offset of the original statement.
struct Insertion {
    offset: usize,
    text: String,
}

/// Inserts text between the tokens of a statement. A token is identified by its position.
pub(super) struct Editor<'s> {
    sql: &'s str,
    pub(super) tokens: Vec<&'s str>,
    insertions: Vec<Insertion>,
}

impl<'s> Editor<'s> {
    pub(super) fn new(sql: &'s str) -> Self {
        Self {
            sql,
            tokens: lexemes(sql, Dialect::Postgres).unwrap_or_default(),
            insertions: Vec::new(),
        }
    }

    pub(super) fn is(&self, token: usize, text: &str) -> bool {
        self.tokens.get(token).is_some_and(|found| found.eq_ignore_ascii_case(text))
    }

    /// Whether a token is the identifier `name`, with or without quotes.
    pub(super) fn names(&self, token: usize, name: &str) -> bool {
        self.tokens.get(token).is_some_and(|found| !find_identifier(found, name).is_empty())
    }

    /// Whether the list that opens at `parenthesis` contains the identifier `name`.
    pub(super) fn lists(&self, parenthesis: usize, name: &str) -> bool {
        self.level(parenthesis + 1).any(|token| self.names(token, name))
    }

    /// The number of items in the list that opens at `parenthesis`.
    pub(super) fn list_length(&self, parenthesis: usize) -> usize {
        self.level(parenthesis + 1).filter(|token| self.is(*token, ",")).count() + 1
    }

    /// Whether an ON CONFLICT clause begins at a token. The word `conflict` is not reserved, so it
    /// may also name a column, even in a join's ON.
    pub(super) fn starts_conflict_clause(&self, token: usize) -> bool {
        self.is(token, "on")
            && self.is(token + 1, "conflict")
            && ["(", "on", "do"].iter().any(|next| self.is(token + 2, next))
    }

    /// The target of the INSERT that begins at `start`, if one does.
    pub(super) fn insert_target(&self, start: usize) -> Option<InsertTarget> {
        if !self.is(start, "insert") || !self.is(start + 1, "into") {
            return None;
        }
        let has_schema = self.is(start + 3, ".");
        let name = if has_schema { start + 4 } else { start + 2 };
        let has_alias = self.is(name + 1, "as");
        Some(InsertTarget { name, rest: if has_alias { name + 3 } else { name + 1 } })
    }

    /// The tokens from `start` to the end of the enclosing brackets, without those inside nested
    /// ones. From the `a` in `(a, f(b)) c`, these are `a`, `,`, `f`, `(` and `)`.
    pub(super) fn level(&self, start: usize) -> impl Iterator<Item = usize> {
        let mut tokens = Vec::new();
        let mut depth = 0_usize;
        for token in start..self.tokens.len() {
            if matches!(self.tokens[token], ")" | "]") {
                let closes_enclosing_bracket = depth == 0;
                if closes_enclosing_bracket {
                    break;
                }
                depth -= 1;
            }
            if depth == 0 {
                tokens.push(token);
            }
            if matches!(self.tokens[token], "(" | "[") {
                depth += 1;
            }
        }
        tokens.into_iter()
    }

    /// The token before the first value of each VALUES row or select list.
    pub(super) fn row_starts(&self, start: usize) -> Vec<usize> {
        let is_source =
            |token: &usize| !self.starts_conflict_clause(*token) && !self.is(*token, "returning");
        let source = || self.level(start).take_while(is_source);
        if let Some(values) = source().find(|token| self.is(*token, "values")) {
            return source().filter(|token| *token > values && self.is(*token, "(")).collect();
        }
        let selects = source().filter(|token| self.is(*token, "select"));
        selects.filter_map(|select| self.select_list_start(select)).collect()
    }

    /// The last token of `SELECT [ALL | DISTINCT [ON (…)]]`.
    fn select_list_start(&self, select: usize) -> Option<usize> {
        if self.is(select + 1, "all") {
            Some(select + 1)
        } else if !self.is(select + 1, "distinct") {
            Some(select)
        } else if self.is(select + 2, "on") {
            // At this level, the closing parenthesis directly follows the opening one.
            self.level(select + 3).nth(1)
        } else {
            Some(select + 1)
        }
    }

    /// Inserts `text` after a token.
    pub(super) fn append(&mut self, token: usize, text: String) {
        // Tokens are slices of `sql`, so their addresses give their offsets.
        let token = self.tokens[token];
        let token_start = token.as_ptr().addr() - self.sql.as_ptr().addr();
        self.insertions.push(Insertion { offset: token_start + token.len(), text });
    }

    /// The statement with all insertions. Those at one offset stay in the order of `append`.
    pub(super) fn finish(mut self) -> String {
        self.insertions.sort_by_key(|insertion| insertion.offset);
        let mut output = String::new();
        let mut copied = 0;
        for Insertion { offset, text } in &self.insertions {
            output.extend([&self.sql[copied..*offset], text]);
            copied = *offset;
        }
        output + &self.sql[copied..]
    }
}
