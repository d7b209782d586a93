//! Finds the statement that EXPLAIN ANALYZE or CREATE TABLE AS runs.
//!
//! These commands read and write the application's tables just as the embedded statement would on
//! its own, so they count as a call of that statement. For example, `CREATE TEMP TABLE due AS
//! SELECT * FROM orders` counts as `SELECT * FROM orders`.

use shardlab_sql::parse::scanner::{Scanner, Token, scan};

/// The words that may stand between CREATE and TABLE.
const TABLE_MODIFIERS: [&str; 5] = ["global", "local", "temp", "temporary", "unlogged"];

/// The statement that `sql` runs, or else `sql` itself.
pub(super) fn executed_statement(sql: &str) -> &str {
    let sql = analyzed_statement(sql).unwrap_or(sql);
    populating_query(sql).unwrap_or(sql)
}

/// Reads `EXPLAIN ANALYZE [VERBOSE] statement` and `EXPLAIN (options) statement`. Returns `None` if
/// the statement is only planned.
fn analyzed_statement(sql: &str) -> Option<&str> {
    let is_analyze =
        |token: Token<'_>| token.name().is_some_and(|name| matches!(&*name, "analyze" | "analyse"));
    let mut tokens = scan(sql);
    tokens.next().filter(|command| command.is("explain"))?;
    let Some(options) = tokens.list() else {
        tokens.next().filter(|option| is_analyze(*option))?;
        tokens.eat("verbose");
        return Some(tokens.rest());
    };
    // If the option is repeated, the last one counts.
    let option = options.iter().rfind(|option| scan(option).next().is_some_and(is_analyze))?;
    let is_off = scan(option).nth(1).is_some_and(|value| {
        let word = value.text.trim_matches(['\'', '"']).to_ascii_lowercase();
        matches!(&*word, "false" | "off" | "0")
    });
    (!is_off).then(|| tokens.rest())
}

/// Reads `CREATE TABLE … AS query` and `CREATE MATERIALIZED VIEW … AS query`. Returns `None` if the
/// query is not run, because of WITH NO DATA.
fn populating_query(sql: &str) -> Option<&str> {
    let mut tokens = scan(sql);
    tokens.next().filter(|command| command.is("create"))?;
    let object = tokens.find(|token| !token.is_any(&TABLE_MODIFIERS))?;
    if !object.is_any(&["table", "materialized"]) {
        return None;
    }
    // The AS of a generated column is within parentheses.
    let start = find_outside_brackets(&mut tokens, |token, _| token.is("as"))?.end();
    let starts_data_clause = |token: Token<'_>, rest: &Scanner<'_>| {
        // A CTE may be called `data`, but is then followed by more.
        let ends_text = || rest.clone().nth(1).is_none();
        token.is("with") && (rest.at(&["no", "data"]) || (rest.at(&["data"]) && ends_text()))
    };
    match find_outside_brackets(&mut tokens, starts_data_clause) {
        Some(_) if tokens.at(&["no"]) => None,
        Some(clause) => Some(&sql[start..clause.start]),
        None => Some(&sql[start..]),
    }
}

/// Advances past the first wanted token. `is_wanted` also gets the tokens that follow.
fn find_outside_brackets<'t>(
    tokens: &mut Scanner<'t>,
    is_wanted: impl Fn(Token<'t>, &Scanner<'t>) -> bool,
) -> Option<Token<'t>> {
    let mut depth = 0;
    loop {
        let token = tokens.next()?;
        depth += token.nesting();
        if depth == 0 && is_wanted(token, tokens) {
            return Some(token);
        }
    }
}
