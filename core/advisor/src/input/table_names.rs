//! Lists the tables that a statement names, from its tokens alone.
//!
//! Drivers send long catalog queries, which must be distinguished from the application's queries
//! even though the parser lacks their syntax. A name denotes a table if it starts an item of a FROM
//! clause or is the target of a write, unless it is a function or the statement declares it as a
//! CTE.
//!
//! A small state machine finds these names. Each token sets the `Place` of the next one, so that
//! after FROM or JOIN a table is expected. An opening bracket pushes the place on a stack, and the
//! closing bracket restores it, so a subquery does not disturb the clause around it.
//!
//! For example, `WITH c AS (SELECT * FROM pg_class) SELECT extract(year FROM created) FROM c,
//! orders` names `pg_class` and `orders`. `c` is a CTE, and the FROM of `extract` starts no clause.

use super::scanner::{Scanner, Token, scan};
use super::statement::table_name;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_import::reader::QualifiedName;

/// The keywords that end a FROM clause, or that show that parentheses within it hold a query.
const CLAUSE_KEYWORDS: [&str; 14] = [
    "delete",
    "except",
    "for",
    "group",
    "having",
    "intersect",
    "limit",
    "order",
    "returning",
    "select",
    "set",
    "union",
    "where",
    "window",
];

/// The place of a token within its innermost brackets.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Place {
    /// No clause has begun, as in the arguments of a function.
    #[default]
    Expression,
    /// A table, a function or a subquery comes next.
    BeforeTable,
    /// The rest of an item of a FROM clause, such as an alias or a join's condition.
    AfterTable,
    /// Any clause that lists no tables, such as the select list or WHERE.
    OtherClause,
}

pub(super) fn named_tables(sql: &str) -> Vec<QualifiedName> {
    let mut tables = Vec::new();
    let mut place = Place::Expression;
    let mut outer_places = Vec::new();
    let mut previous = "";
    let mut tokens = scan(sql);
    loop {
        // A qualified name has several tokens, so it is read again from its first one.
        let mut from_token = tokens.clone();
        let Some(token) = tokens.next() else { break };
        let follows = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(previous));
        let is_table_expected = place == Place::BeforeTable;
        place = if token.nesting() > 0 {
            // Parentheses in the place of a table hold a subquery or a join.
            outer_places.push(if is_table_expected { Place::AfterTable } else { place });
            if is_table_expected { place } else { Place::Expression }
        } else if token.nesting() < 0 {
            outer_places.pop().unwrap_or_default()
        } else if follows(&[".", "as"]) {
            // Even a keyword is only a name here, as in `t.from` and `x AS table`.
            place
        } else if token.is_any(&CLAUSE_KEYWORDS)
            || (is_table_expected && token.is_any(&["values", "with"]))
        {
            Place::OtherClause
        } else if token.is("into") {
            tables.extend(table_name(&mut tokens));
            Place::OtherClause
        } else if token.is_any(&["join", "table"])
            || (token.is("from") && place != Place::Expression && !follows(&["distinct", "rows"]))
            || (token.is("update") && !follows(&["for", "key", "do"]))
            || (token.is(",") && place == Place::AfterTable)
            || (token.is("using") && place == Place::AfterTable && !tokens.at(&["("]))
        {
            // The conditions above exclude `IS DISTINCT FROM`, `ROWS FROM`, `FOR UPDATE`,
            // `FOR NO KEY UPDATE`, `DO UPDATE` and `JOIN … USING (column)`, which name no table.
            Place::BeforeTable
        } else if is_table_expected && !token.is_any(&["lateral", "only"]) {
            let is_function = |rest: &Scanner<'_>| rest.at(&["("]) || rest.at(&["from", "("]);
            tables.extend(table_name(&mut from_token).filter(|_| !is_function(&from_token)));
            Place::AfterTable
        } else {
            place
        };
        previous = token.text;
    }
    let ctes = cte_names(sql);
    tables.retain(|table| table.schema.is_some() || !ctes.contains(&table.name));
    tables
}

/// The names that are followed by `AS (`, or by a list of columns and `AS (`.
fn cte_names(sql: &str) -> BTreeSet<String> {
    let tokens: Vec<Token<'_>> = scan(sql).collect();
    let is_at = |position: usize, words: &[&str]| {
        tokens.get(position).is_some_and(|token| token.is_any(words))
    };
    let mut names = BTreeSet::new();
    // Searching for the end of each list of columns would take quadratic time on nested calls. The
    // scan instead looks back from each AS, to the name before the brackets that have just closed.
    let mut open_brackets = Vec::new();
    // The position of the latest token, or of its opening bracket if it is a closing one.
    let mut item_start: usize = 0;
    for (position, token) in tokens.iter().enumerate() {
        if token.is("as") && is_at(position + 1, &["(", "not", "materialized"]) {
            let name = item_start.saturating_sub(usize::from(is_at(item_start, &["("])));
            if name > 0 && is_at(name - 1, &["with", "recursive", ","]) {
                names.extend(tokens[name].name());
            }
        }
        item_start = position;
        if token.nesting() > 0 {
            open_brackets.push(position);
        } else if token.nesting() < 0 {
            item_start = open_brackets.pop().unwrap_or(position);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_told_from_ctes_functions_and_columns() {
        for (sql, expected) in [
            ("with c (x) as (table a) select extract(year from x), y from c, only s.b", "a b"),
            (
                "select * from (a join b using (x, y)), lateral f(x), (values (x), (y)) v, c",
                "a b c",
            ),
            ("select x is distinct from y from a order by x, y for update of a nowait", "a"),
            ("select * from rows from (f(x), g(y)) with ordinality, a", "a"),
            ("update a set x = 1, y = 2 from b, c returning x, y", "a b c"),
            ("delete from a using b where x in (select x from c)", "a b c"),
            ("insert into a (x) select x from b on conflict (x) do update set x = 1, y = 2", "a b"),
            ("select x as table, t.from y from a t", "a"),
        ] {
            let names: Vec<_> = named_tables(sql).into_iter().map(|table| table.name).collect();
            assert_eq!(names.join(" "), expected, "{sql}");
        }
    }

    /// A quadratic scan would take many minutes.
    #[test]
    fn nested_calls_take_linear_time() {
        const DEPTH: usize = 200_000;
        let sql = ["select 1 from pg_class", &", a(".repeat(DEPTH), &")".repeat(DEPTH)].concat();
        let names: Vec<_> = named_tables(&sql).into_iter().map(|table| table.name).collect();
        assert_eq!(names, ["pg_class"]);
    }
}
