//! Finds the names from which a statement computes new text.
//!
//! The checker recognizes a personal value by its text, so it cannot follow one through
//! `upper(email)` or `'Dear ' || name`. It must at least notice such an expression, or it would
//! miss a value that leaves its region in another form.
//!
//! For example, the only operand in `select region, upper(email) from people` is `email`. The
//! search makes one pass over the tokens, and cuts them into expressions at commas and at keywords
//! such as FROM. The names in an expression are operands if it is an argument of a text function,
//! or if it has `||` or `::`. That includes the names in any nested brackets, and CASE .. END
//! counts as a pair of brackets. Precedence is ignored, so `a + b::text` yields `a` as well as `b`.
//! A needless operand only makes the checker more cautious.
//!
//! The search reads tokens because a walk of the syntax tree omits definitions, such as the key of
//! an expression index, the query of a view and the text of PREPARE. The parent module explains the
//! checker.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::functions::can_return_text;
use shardlab_sql::parse::scanner::Token;

/// Functions that compute text, but that the parser or the binder treats specially.
const SPECIAL_FUNCTIONS: [&str; 6] =
    ["cast", "concat", "overlay", "string_agg", "substring", "trim"];

/// Reserved words that can occur within an operand, and that must not be mistaken for aliases.
const KEYWORDS: [&str; 13] = [
    "asc", "desc", "distinct", "else", "false", "for", "is", "not", "null", "order", "then",
    "true", "when",
];

/// The tokens beyond which the operands of `||` and `::` cannot extend.
const SEPARATORS: [&str; 27] = [
    ",",
    "=",
    "<>",
    "and",
    "as",
    "by",
    "default",
    "except",
    "fetch",
    "from",
    "group",
    "having",
    "ilike",
    "in",
    "intersect",
    "join",
    "like",
    "limit",
    "offset",
    "on",
    "or",
    "returning",
    "select",
    "set",
    "union",
    "values",
    "where",
];

/// The expression that is being read at one level of brackets.
#[derive(Clone, Copy, Debug, Default)]
struct Expression {
    /// The position in `Search::names` at which the expression's names begin.
    first_name: usize,
    /// The brackets hold the arguments of a function that computes text.
    is_argument: bool,
    /// Whether the expression has `||` or `::` at this level.
    has_text_operator: bool,
}

/// The state of one pass over a statement.
#[derive(Debug, Default)]
struct Search {
    /// All names so far, other than keywords, qualifiers and those of functions and types.
    names: Vec<String>,
    current: Expression,
    /// The expressions whose brackets enclose `current`, outermost first.
    enclosing: Vec<Expression>,
    /// The result so far.
    operands: BTreeSet<String>,
}

impl Search {
    fn open_bracket(&mut self, is_argument: bool) {
        let first_name = self.names.len();
        self.enclosing.push(self.current);
        self.current = Expression { first_name, is_argument, has_text_operator: false };
    }

    fn close_bracket(&mut self) {
        self.end_expression();
        self.current = self.enclosing.pop().unwrap_or(self.current);
    }

    /// Keeps the names of the current expression if it computes text, and begins the next one at
    /// the same level.
    fn end_expression(&mut self) {
        if self.current.is_argument || self.current.has_text_operator {
            self.operands.extend(self.names[self.current.first_name..].iter().cloned());
        }
        self.current.first_name = self.names.len();
        self.current.has_text_operator = false;
    }
}

fn is_text_function(token: &Token<'_>) -> bool {
    token.is_any(&SPECIAL_FUNCTIONS) || token.name().is_some_and(|name| can_return_text(&name))
}

/// The names in the arguments of text functions, and in the operands of `||` and of casts.
pub(super) fn text_operands(tokens: &[Token<'_>]) -> BTreeSet<String> {
    let mut search = Search::default();
    for (position, token) in tokens.iter().enumerate() {
        let previous = tokens[..position].last();
        if token.is_any(&["(", "[", "case"]) {
            search.open_bracket(token.is("(") && previous.is_some_and(is_text_function));
        } else if token.is_any(&[")", "]", "end"]) {
            search.close_bracket();
        } else if token.is_any(&SEPARATORS) {
            search.end_expression();
        } else if token.is_any(&["||", "::"]) {
            search.current.has_text_operator = true;
        } else {
            let is_function = tokens.get(position + 1).is_some_and(|next| next.is("("));
            let is_type = previous.is_some_and(|previous| previous.is_any(&["::", "as"]));
            // The `p` of `p.region` only qualifies a column, whereas `p.*` is the whole row.
            let is_qualifier = match &tokens[position + 1..] {
                [dot, column, ..] => dot.is(".") && !column.is("*"),
                _ => false,
            };
            let is_value = !(is_function || is_type || is_qualifier || token.is_any(&KEYWORDS));
            if is_value {
                search.names.extend(token.name());
            }
        }
    }
    search.end_expression();
    search.operands
}

#[cfg(test)]
mod tests {
    use super::{Vec, text_operands};
    use shardlab_sql::parse::scanner::scan;

    #[test]
    fn clause_keywords_are_not_operands() {
        for clause in
            ["limit 5", "offset 5", "group by id", "union select 1", "order by id::text desc"]
        {
            let sql = alloc::format!("select id from people where '1' = id::text {clause}");
            let tokens: Vec<_> = scan(&sql).collect();
            assert_eq!(Vec::from_iter(text_operands(&tokens)), ["id"], "{sql}");
        }
    }
}
