//! Rewrites a statement to run on another table.
//!
//! A column, a function or an alias may have the same name as either table. Only the references to
//! the table are therefore replaced, and they keep the old name as an alias, so that every other
//! name resolves as before. For example, a failover from `likes` to `u` turns
//! `select likes.likes from likes` into `select likes.likes from u as likes`.
//!
//! A CTE that shadows the table is renamed along with it, and so still shadows it afterwards.

use crate::Sql;
use crate::shape::identifier;
use crate::usage::Relations;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql::parse::ast::TableRefKind;
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{Node, find_identifier, walk};

/// A word that names the table, or a CTE that shadows it.
pub(super) struct Mention {
    range: Range<usize>,
    /// Whether the word is a FROM item or the target of a write, and has no alias.
    lacks_alias: bool,
}

/// The statement without any EXPLAIN, which a walk enters only under ANALYZE.
fn inner_statement(sql: &Sql) -> Option<&Statement> {
    match sql.statement()? {
        Statement::Explain(_, inner) => Some(inner.as_ref()),
        statement => Some(statement),
    }
}

/// The mentions of `table`, in the order of the text.
pub(super) fn table_mentions(sql: &Sql, table: &str) -> Vec<Mention> {
    use Statement::{Delete, Insert, Query, Update};
    let words = find_identifier(sql, table);
    if words.is_empty() {
        return Vec::new();
    }
    // The walk skips the names in commands such as SHOW COLUMNS, so every word of those counts.
    let Some(statement @ (Query(_) | Insert(_) | Update(_) | Delete(_))) = inner_statement(sql)
    else {
        return words.into_iter().map(|range| Mention { range, lacks_alias: false }).collect();
    };
    let mut lacks_alias_by_end = BTreeMap::new();
    walk(Node::Statement(statement), &mut |node| {
        let (name, lacks_alias) = match node {
            Node::Statement(Insert(insert)) => (&insert.table, insert.alias.is_none()),
            Node::Statement(Update(update)) => (&update.table, update.alias.is_none()),
            Node::Statement(Delete(delete)) => (&delete.table, delete.alias.is_none()),
            Node::Cte(cte) => (&cte.name, false),
            Node::Source(source) => {
                let TableRefKind::Named(name) = &source.kind else { return };
                (name, source.alias.is_none())
            }
            _ => return,
        };
        lacks_alias_by_end.insert(name.span.end as usize, lacks_alias);
    });
    let to_mention = |range: Range<usize>| {
        let lacks_alias = *lacks_alias_by_end.get(&range.end)?;
        Some(Mention { range, lacks_alias })
    };
    words.into_iter().filter_map(to_mention).collect()
}

/// Replaces the `mentions` of `source` with `copy`. Returns `None` if a CTE would then capture a
/// reference that is meant for the table `copy`.
pub(super) fn redirect(
    sql: &Sql,
    mentions: &[Mention],
    source: &str,
    copy: &str,
) -> Option<String> {
    let Relations { ctes, used, .. } = inner_statement(sql).map_or_default(Relations::of);
    if ctes.contains(copy) || (ctes.contains(source) && used.contains(copy)) {
        return None;
    }
    // An alias matters only if some other word could refer to either name.
    let needs_alias = find_identifier(sql, source).len() > mentions.len()
        || !find_identifier(sql, copy).is_empty();
    let text: &str = sql;
    let mut rewritten = String::new();
    let mut copied = 0;
    for Mention { range, lacks_alias } in mentions {
        let before = &text[copied..range.start];
        rewritten.push_str(before);
        rewritten.push_str(&identifier(copy));
        if needs_alias && *lacks_alias && allows_alias(before) {
            rewritten.extend([" as ", &text[range.clone()]]);
        }
        copied = range.end;
    }
    Some(rewritten + &text[copied..])
}

/// Whether a table name that follows the text `before` can take an alias. The names in `TABLE t`
/// and `COPY t` cannot.
fn allows_alias(before: &str) -> bool {
    let keywords =
        scan(before).filter(|token| token.text != "." && !token.is_any(&["public", "only"]));
    !keywords.last().is_some_and(|keyword| keyword.is_any(&["table", "copy"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn redirected(text: &str) -> Option<String> {
        let sql = Sql::from(text);
        redirect(&sql, &table_mentions(&sql, "t"), "t", "u")
    }

    #[test]
    fn other_names_resolve_as_before() {
        for (template, replacement) in [
            ("select id from @", "u"),
            ("select count(to_json(t)) as t from @", "u as t"),
            ("select 1 from @ join (select 1 as x) u on u.x = id", "u as t"),
            ("explain update @ set t = t.t + 1", "u as t"),
            ("select t from @ x union table public.@", "u"),
            ("with @ as (select id from @) select id from @", "u"),
        ] {
            let expected = template.replace('@', replacement);
            assert_eq!(redirected(&template.replace('@', "t")), Some(expected));
        }
    }

    #[test]
    fn cte_cannot_capture_the_copy() {
        assert_eq!(redirected("with u as (select 1) select * from t"), None);
        assert_eq!(redirected("with t as (select 1) select * from u"), None);
    }
}
