//! Tells the numbers that belong to a statement's syntax from those that are data.
//!
//! `parameterize` keeps the numbers that look like a position or a type modifier, as in
//! `ORDER BY 1` and `char(10)`. Some of them are data after all. A large number or an operand is no
//! position. Only the ORDER BY of a query has positions, unlike that of a window or an aggregate,
//! and a number in parentheses may be a field of a row, as in `ORDER BY (a, 42)`. Finally,
//! `char(74, 97)` is a call of MySQL's function, unless it follows `::` or AS.
//!
//! All of this depends on the tokens before the number. Searching backwards from each number would
//! take quadratic time on `ORDER BY 1, 1, 1, ...`, so one forward pass keeps a `Level` for each
//! open bracket instead.

use super::scanner::{Class, Token};
use alloc::vec::Vec;
use core::mem::replace;

/// Enough for any position and for `varchar(65535)`.
const MAX_SYNTAX_DIGITS: usize = 5;
/// The words that can follow the left operand of an expression.
const OPERATOR_KEYWORDS: &str = "and between in is isnull like not notnull operator or";

/// The state of the scan within one pair of brackets, or outside all of them.
#[derive(Clone, Copy)]
struct Level {
    /// Whether the level is the statement itself or a subquery.
    is_query: bool,
    /// Whether the level's latest BY is that of an ORDER BY. Before its first BY, a level that
    /// starts an item of a list has the value of that list.
    is_in_sort_keys: bool,
    /// Whether the level has a BY of its own.
    has_by: bool,
    /// Whether the level has so far only listed numbers, as the arguments of a function that is
    /// named like a type.
    is_function_call: bool,
}

impl Level {
    const STATEMENT: Self =
        Self { is_query: true, is_in_sort_keys: false, has_by: false, is_function_call: false };

    /// The level within a `bracket` that follows the tokens `preceding`.
    fn open(self, preceding: &[Token<'_>], bracket: &Token<'_>) -> Self {
        // Any other parenthesis belongs to a type, to DISTINCT ON or to a grouping set.
        let starts_item = ends_with(preceding, &["by", ",", "("]);
        let names_function = preceding.split_last().is_some_and(|(name, earlier)| {
            name.is_any(&["char", "time", "timestamp"]) && !ends_with(earlier, &["::", "as"])
        });
        Self {
            is_query: false,
            is_in_sort_keys: self.is_in_sort_keys && starts_item,
            has_by: false,
            is_function_call: names_function && bracket.is("("),
        }
    }

    fn advance(&mut self, preceding: &[Token<'_>], token: &Token<'_>) {
        self.is_function_call &= token.class == Class::Number || token.is(",");
        self.is_query |= token.is_any(&["select", "union", "intersect", "except"]);
        if token.is("by") {
            self.has_by = true;
            self.is_in_sort_keys = ends_with(preceding, &["order"]);
        }
    }

    /// Whether a number here is data, whatever it looks like.
    fn expects_value(self) -> bool {
        let has_positions = self.has_by && self.is_query;
        self.is_function_call || (self.is_in_sort_keys && !has_positions)
    }
}

/// For each token, whether it is a number that can be a position or a type modifier.
pub(super) fn find(tokens: &[Token<'_>]) -> Vec<bool> {
    let mut level = Level::STATEMENT;
    let mut outer_levels = Vec::new();
    let mut is_syntax = Vec::with_capacity(tokens.len());
    for (position, token) in tokens.iter().enumerate() {
        let is_operand = || tokens.get(position + 1).is_some_and(is_operator);
        is_syntax.push(is_short_integer(token) && !is_operand() && !level.expects_value());

        let preceding = &tokens[..position];
        level.advance(preceding, token);
        if token.nesting() > 0 {
            let inner = level.open(preceding, token);
            outer_levels.push(replace(&mut level, inner));
        } else if token.nesting() < 0 {
            level = outer_levels.pop().unwrap_or(Level::STATEMENT);
        }
    }
    is_syntax
}

fn ends_with(tokens: &[Token<'_>], words: &[&str]) -> bool {
    tokens.last().is_some_and(|last| last.is_any(words))
}

fn is_short_integer(token: &Token<'_>) -> bool {
    token.class == Class::Number
        && token.text.len() <= MAX_SYNTAX_DIGITS
        && token.text.bytes().all(|digit| digit.is_ascii_digit())
}

/// Whether a token after a number continues an expression, as `=` does in `ORDER BY 4711 = id`.
fn is_operator(token: &Token<'_>) -> bool {
    match token.class {
        Class::Symbol => !token.is_any(&[",", ")"]),
        _ => OPERATOR_KEYWORDS.split(' ').any(|keyword| token.is(keyword)),
    }
}

#[cfg(test)]
mod tests {
    use super::find;
    use crate::input::scanner::scan;
    use alloc::{format, vec::Vec};

    fn syntax_numbers(sql: &str) -> Vec<&str> {
        let tokens: Vec<_> = scan(sql).collect();
        let judged = tokens.iter().zip(find(&tokens));
        judged.filter(|(_, is_syntax)| *is_syntax).map(|(token, _)| token.text).collect()
    }

    #[test]
    fn only_positions_and_type_modifiers_are_syntax() {
        for (sql, expected) in [
            ("select a from t order by 1, (a, 2), 3 = a, 123456, 4", "1 4"),
            ("select f() over (order by 1), (select a from t order by 2) group by (3)", "2 3"),
            ("select char(1, 2), a::char(3), cast(a as time(4))", "3 4"),
            ("select a from t order by a::numeric(1, 2), ((3))", "1 2"),
        ] {
            assert_eq!(syntax_numbers(sql).join(" "), expected, "{sql}");
        }
    }

    /// A quadratic scan would take many minutes.
    #[test]
    fn long_and_deep_lists_take_linear_time() {
        const ITEMS: usize = 200_000;
        let long = format!("select * from users order by {}1", "1, ".repeat(ITEMS - 1));
        assert_eq!(syntax_numbers(&long).len(), ITEMS);
        let deep = format!("select * from users order by {}1", "(1, ".repeat(ITEMS));
        assert!(syntax_numbers(&deep).is_empty());
    }
}
