//! Finds the parts of a statement among its tokens, and edits the text around them.
//!
//! `rewrite` must add columns and values to a statement and leave the rest as the user wrote it. An
//! `Editor` therefore works on tokens instead of a syntax tree, and follows only the brackets. It
//! collects the edits and applies them at the end, so the positions of tokens never change.
//!
//! For example, `INSERT INTO t (a) VALUES (1), (2)` has a row at each parenthesis after VALUES.
//! Appending `7, ` to both gives `VALUES (7, 1), (7, 2)`.

use alloc::{string::String, vec::Vec};
use core::ops::Range;
use shardlab_sql::Dialect;
use shardlab_sql::parse::{find_identifier, lexemes};

const SET_OPERATORS: &[&str] = &["union", "intersect", "except"];
/// The keywords that can end a list of VALUES rows, of grouping keys or of sort keys.
const LIST_TERMINATORS: &[&str] = &[
    "having",
    "window",
    "order",
    "limit",
    "offset",
    "fetch",
    "for",
    "union",
    "intersect",
    "except",
];

/// The positions of two tokens in `INSERT INTO [schema.]name [AS alias] rest`.
pub(super) struct InsertTarget {
    pub(super) name: usize,
    pub(super) rest: usize,
}

/// An integer that refers to an output column, as in `ORDER BY 2`.
pub(super) struct Ordinal {
    pub(super) token: usize,
    pub(super) value: u16,
}

/// Text that replaces some bytes of the original statement. An insertion has an empty range.
struct Edit {
    bytes: Range<usize>,
    text: String,
}

/// Edits a statement token by token. A token is identified by its position.
pub(super) struct Editor<'s> {
    sql: &'s str,
    pub(super) tokens: Vec<&'s str>,
    edits: Vec<Edit>,
}

impl<'s> Editor<'s> {
    pub(super) fn new(sql: &'s str) -> Self {
        Self { sql, tokens: lexemes(sql, Dialect::Postgres).unwrap_or_default(), edits: Vec::new() }
    }

    /// Whether a token is the keyword or symbol `text`.
    pub(super) fn is(&self, token: usize, text: &str) -> bool {
        self.tokens.get(token).is_some_and(|found| found.eq_ignore_ascii_case(text))
            && !self.is_label(token)
    }

    /// Whether a word stands where even a reserved one is a name, as in `t.table` or `a AS order`.
    fn is_label(&self, token: usize) -> bool {
        let text = self.tokens[token];
        token > 0
            && text.starts_with(char::is_alphabetic)
            // In a CTE, this keyword follows AS.
            && !text.eq_ignore_ascii_case("materialized")
            && self.is_any(token - 1, &[".", "as"])
    }

    fn is_any(&self, token: usize, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.is(token, text))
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
            && self.is_any(token + 2, &["(", "on", "do"])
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
        for (token, &text) in self.tokens.iter().enumerate().skip(start) {
            if matches!(text, ")" | "]") {
                let closes_enclosing_bracket = depth == 0;
                if closes_enclosing_bracket {
                    break;
                }
                depth -= 1;
            }
            if depth == 0 {
                tokens.push(token);
            }
            if matches!(text, "(" | "[") {
                depth += 1;
            }
        }
        tokens.into_iter()
    }

    /// Whether a token is the parenthesis before a query, as opposed to a list of columns.
    pub(super) fn opens_query(&self, token: usize) -> bool {
        self.is(token, "(")
            && (self.is_any(token + 1, &["select", "with", "table", "("])
                || self.starts_values(token + 1))
    }

    /// Whether a VALUES list begins at a token. The word alone may also name a column.
    fn starts_values(&self, token: usize) -> bool {
        self.is(token, "values") && self.is(token + 1, "(")
    }

    /// Whether a token is the parenthesis in `name AS [[NOT] MATERIALIZED] (query)`.
    fn opens_cte_body(&self, token: usize) -> bool {
        self.is(token, "(") && self.is_any(token - 1, &["as", "materialized"])
    }

    /// The top-level tokens of the query that supplies an INSERT's rows. Unlike `level`, this
    /// enters both operands of `(SELECT 1) UNION (SELECT 2)`. It skips subqueries and CTEs.
    fn source_tokens(&self, start: usize) -> Vec<usize> {
        let mut tokens = Vec::new();
        let mut expects_operand = true;
        for token in self.level(start) {
            if self.starts_conflict_clause(token) || self.is_any(token, &["returning", ";"]) {
                break;
            }
            tokens.push(token);
            if self.is_any(token, SET_OPERATORS) {
                expects_operand = true;
            } else if self.is_any(token, &["select", "values", "table"]) {
                expects_operand = false;
            } else if expects_operand && self.opens_query(token) && !self.opens_cte_body(token) {
                tokens.extend(self.source_tokens(token + 1));
                expects_operand = false;
            }
        }
        tokens
    }

    /// The token before the first value of each VALUES row or select list, and the keyword of each
    /// `TABLE name`.
    pub(super) fn row_starts(&self, start: usize) -> Vec<usize> {
        let mut starts = Vec::new();
        let mut is_in_values = false;
        for token in self.source_tokens(start) {
            if self.is(token, "select") {
                starts.extend(self.select_list_start(token));
            } else if self.starts_values(token) {
                is_in_values = true;
            } else if self.is_any(token, LIST_TERMINATORS) {
                is_in_values = false;
            } else if self.is(token, "table") || (is_in_values && self.is(token, "(")) {
                starts.push(token);
            }
        }
        starts
    }

    /// The ordinals in the GROUP BY, ORDER BY and DISTINCT ON of an INSERT's query.
    pub(super) fn ordinals(&self, start: usize) -> Vec<Ordinal> {
        let mut ordinals = Vec::new();
        for token in self.source_tokens(start) {
            if self.is_any(token, &["group", "order"]) && self.is(token + 1, "by") {
                let has_quantifier = self.is_any(token + 2, &["all", "distinct"]);
                ordinals.extend(self.ordinals_in_list(token + 2 + usize::from(has_quantifier)));
            } else if self.is(token, "distinct") && self.is(token + 1, "on") {
                ordinals.extend(self.ordinals_in_list(token + 3));
            }
        }
        ordinals
    }

    /// The keys that are a lone integer, in the list that begins at `start`. The 1 in `1 + a` is an
    /// ordinary constant.
    fn ordinals_in_list(&self, start: usize) -> Vec<Ordinal> {
        let is_in_list = |token: &usize| {
            !self.is_any(*token, LIST_TERMINATORS)
                && !self.is_any(*token, &["on", "returning", ";"])
        };
        let is_in_key = |token: &usize| !self.is_any(*token, &["asc", "desc", "nulls", "using"]);
        let list: Vec<usize> = self.level(start).take_while(is_in_list).collect();
        let mut ordinals = Vec::new();
        for item in list.split(|token| self.is(*token, ",")) {
            let key: Vec<usize> = item.iter().copied().take_while(is_in_key).collect();
            match key[..] {
                [token] => {
                    if let Ok(value) = self.tokens[token].parse() {
                        ordinals.push(Ordinal { token, value });
                    }
                }
                [.., parenthesis, _] if self.opens_nested_keys(key[0], parenthesis) => {
                    ordinals.extend(self.ordinals_in_list(parenthesis + 1));
                }
                _ => {}
            }
        }
        ordinals
    }

    /// Whether the key that begins at `start` lists further keys after `parenthesis`, as `(1, 2)`,
    /// `ROLLUP (1)` and `GROUPING SETS (1)` do. A function call or a subquery does not.
    fn opens_nested_keys(&self, start: usize, parenthesis: usize) -> bool {
        let is_list = match parenthesis - start {
            0 => {
                !self.is_any(parenthesis + 1, &["select", "with"])
                    && !self.starts_values(parenthesis + 1)
            }
            1 => self.is_any(start, &["rollup", "cube"]),
            2 => self.is(start, "grouping") && self.is(start + 1, "sets"),
            _ => false,
        };
        is_list && self.is(parenthesis, "(")
    }

    /// The UNION before the recursive term of each CTE, if WITH RECURSIVE begins at `start`.
    pub(super) fn recursive_unions(&self, start: usize) -> Vec<usize> {
        let mut unions = Vec::new();
        if !self.is(start, "with") || !self.is(start + 1, "recursive") {
            return unions;
        }
        let mut name = start + 2;
        for token in self.level(start) {
            if self.is(token, ",") {
                name = token + 1;
            } else if self.opens_cte_body(token) {
                unions.extend(self.recursive_union(name, token));
            }
        }
        unions
    }

    /// The last UNION in the CTE that opens at `parenthesis`, if the CTE's name occurs after it.
    /// WITH RECURSIVE may also list CTEs that do not refer to themselves.
    fn recursive_union(&self, name: usize, parenthesis: usize) -> Option<usize> {
        let last_union =
            self.level(parenthesis + 1).filter(|token| self.is(*token, "union")).last()?;
        let closing = self.level(parenthesis).nth(1)?;
        let unquoted = |token: usize| self.tokens[token].trim_matches('"');
        let is_name = |token: usize| unquoted(token).eq_ignore_ascii_case(unquoted(name));
        (last_union..closing).any(is_name).then_some(last_union)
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

    fn byte_range(&self, token: usize) -> Range<usize> {
        self.sql.substr_range(self.tokens[token]).expect("tokens are slices of the SQL").into()
    }

    /// Inserts `text` after a token.
    pub(super) fn append(&mut self, token: usize, text: String) {
        let end = self.byte_range(token).end;
        self.edits.push(Edit { bytes: end..end, text });
    }

    /// Replaces a token, which must not have been replaced before.
    pub(super) fn replace(&mut self, token: usize, text: String) {
        let bytes = self.byte_range(token);
        self.edits.push(Edit { bytes, text });
    }

    /// The edited statement. Insertions at one offset stay in the order of `append`.
    pub(super) fn finish(mut self) -> String {
        self.edits.sort_by_key(|edit| (edit.bytes.start, edit.bytes.end));
        let mut output = String::new();
        let mut copied = 0;
        for Edit { bytes, text } in &self.edits {
            output.extend([&self.sql[copied..bytes.start], text]);
            copied = bytes.end;
        }
        output + &self.sql[copied..]
    }
}
