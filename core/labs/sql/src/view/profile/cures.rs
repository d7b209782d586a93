//! The changes to a design that a diagnosis can propose.
//!
//! A cure is only a proposal. Whether it helps is found out by running the scenario with it, because
//! most cures make one statement cheaper at the expense of another.

use crate::language::design::{Change, Placement};
use crate::parts::shape::literal;
use crate::system::event::StatementOutcome;
use crate::view::inspect::closeup::MergeStep;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_sql::catalog::Table;
use shardlab_sql::parse::scanner::{Token, scan};
use shardlab_sql::quote_identifier;
use shardlab_sql::shard::ShardingRule;

/// A change to the scenario that may make a statement cheaper.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cure {
    /// An imperative, such as "Shard orders by customer_id".
    pub title: String,
    /// A sentence about the price that a short run cannot measure.
    pub trade_off: String,
    pub changes: Vec<Change>,
    /// The cluster option that the changes need, such as `1 cache`, or an empty string.
    pub requires: String,
}

impl Cure {
    pub(crate) fn new(title: String, trade_off: &str, change: Change) -> Self {
        Self { title, trade_off: trade_off.into(), changes: [change].into(), ..Self::default() }
    }

    /// The scenario with the changes. `None` if it lacks what they change, as it does the tables of a
    /// built-in workload.
    #[must_use]
    pub fn apply(&self, scenario: &str) -> Option<String> {
        self.changes.iter().try_fold(scenario.into(), |text: String, change| change.apply(&text))
    }

    /// Shards each table by the column at the given position, with the hash function of `model`.
    pub(super) fn shard_by<'t>(
        keys: impl IntoIterator<Item = (&'t Table, usize)>,
        model: &Table,
    ) -> Self {
        let (mut phrases, mut changes) = (Vec::new(), Vec::new());
        for (table, column) in keys {
            let column = table.columns[column].name.clone();
            let vendor = match model.sharding.rule.declared() {
                ShardingRule::Vendor(vendor, _) => Some(vendor.keyword().into()),
                _ => None,
            };
            phrases.push(format!("{} by {column}", table.name));
            let placement = Placement::Hash { column, vendor };
            changes.push(Change::Place { table: table.name.clone(), placement });
        }
        Self {
            title: format!("Shard {}", phrases.join(" and ")),
            trade_off: "A very large or busy key cannot be spread over shards.".into(),
            changes,
            ..Self::default()
        }
    }

    pub(super) fn copy(table: &Table) -> Self {
        Self::new(
            format!("Copy {} to every shard", table.name),
            "Every shard must store the table, and take each write to it.",
            Change::Place { table: table.name.clone(), placement: Placement::Copied },
        )
    }

    pub(super) fn local_index(table: &Table, column: usize) -> Self {
        Self::index(table, column, "an index", "", "Each write must update the index too.")
    }

    pub(super) fn global_index(table: &Table, column: usize) -> Self {
        let trade_off = "Each write must update the index, usually on another shard.";
        Self::index(table, column, "a global index", " global", trade_off)
    }

    fn index(table: &Table, column: usize, noun: &str, scope: &str, trade_off: &str) -> Self {
        let column = &table.columns[column].name;
        let [quoted_table, quoted_column] =
            [&table.name, column].map(|name| quote_identifier(name));
        let sql = format!("create index on {quoted_table} ({quoted_column}){scope}");
        let title = format!("Add {noun} on {}.{column}", table.name);
        Self::new(title, trade_off, Change::AddSql { table: table.name.clone(), sql })
    }

    /// Replaces the OFFSET of a query by the key at which its page begins (keyset pagination). That
    /// gives the same page only if the query is ordered by a unique column that has no NULLs.
    pub(super) fn page_by_key(table: &Table, outcome: &StatementOutcome) -> Option<Self> {
        let (sql, reply) = (&one_line(&outcome.text), outcome.result.reply()?);
        let MergeStep { sort_column, is_descending, .. } = MergeStep::of(sql)?;
        let name = sort_column?;
        let column = table.column_position(&name)?;
        table.indexes.iter().find(|index| index.primary && index.columns == [column])?;
        let first_key =
            reply.rows.first()?.get(reply.columns.iter().position(|own| *own == name)?)?;

        // Brackets might hold a subquery, whose clauses would be mistaken for the query's own.
        let tokens = Vec::from_iter(scan(sql));
        let position = |word: &str| tokens.iter().position(|token| token.is(word));
        if tokens.iter().any(|token: &Token<'_>| token.is_any(&["(", "group", "distinct"])) {
            return None;
        }
        let [order, _] =
            tokens.array_windows().find(|[order, by]| order.is("order") && by.is("by"))?;
        let offset = tokens.iter().rposition(|token| token.is("offset"))?;
        let operator = if is_descending { "<=" } else { ">=" };
        let bound = format!("{} {operator} {}", quote_identifier(&name), literal(first_key));
        let head = match position("where").map(|index| tokens[index].end()) {
            Some(end) => {
                format!("{} {bound} and ({})", &sql[..end], sql.get(end..order.start)?.trim())
            }
            None => format!("{}where {bound}", &sql[..order.start]),
        };
        let before_offset = sql.get(order.start..tokens[offset].start)?.trim_end();
        let new = format!("{head} {before_offset}{}", &sql[tokens.get(offset + 1)?.end()..]);
        // A line break within a literal would end the scenario's string.
        (!new.contains('\n')).then(|| {
            Self::new(
                format!("Continue from the last {name}"),
                "Readers can go to the next page, but cannot jump to a page by its number.",
                Change::Rewrite { old: String::from(&*outcome.text), new },
            )
        })
    }
}

/// The SQL with a single space in place of each line break or comment.
fn one_line(sql: &str) -> String {
    let (mut line, mut end) = (String::new(), None);
    for token in scan(sql) {
        if end.replace(token.end()).is_some_and(|end| end < token.start) {
            line.push(' ');
        }
        line += token.text;
    }
    line
}
