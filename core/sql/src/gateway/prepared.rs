//! Prepared point lookups. Like Citus's fast path, they skip the planner: the parameter selects the
//! shard and probes an index there.

use super::Cluster;
use crate::catalog::Table;
use crate::parse::ast::{ExprKind, Item};
use crate::parse::parse;
use crate::parse::statement::Statement;
use crate::problem::{Outcome, Problem};
use crate::shard::Rule;
use crate::value::{Row, Value};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// A query with one integer parameter, `$1`.
#[derive(Clone, Debug)]
pub struct Prepared {
    text: String,
    path: Option<Path>,
}

#[derive(Clone, Debug)]
struct Path {
    /// Compared by pointer to detect schema changes.
    table: Rc<Table>,
    index: usize,
    /// Whether the parameter is the shard key.
    is_routed: bool,
    places: Vec<usize>,
}

impl Cluster {
    /// Prepares a query for session 0.
    pub fn prepare(&mut self, text: &str) -> Outcome<Prepared> {
        let mut statements = parse(&text.replace("$1", "0"), self.gateway.settings.dialect)?;
        let (Some((Statement::Query(query), _)), true) = (statements.pop(), statements.is_empty())
        else {
            return Err(Problem::new("one query can be prepared"));
        };
        let is_last =
            text.trim_end().strip_suffix("$1").is_some_and(|it| it.trim_end().ends_with('='));
        let path = super::known::Lookup::of(&query).filter(|_| is_last).and_then(|lookup| {
            let table = self.gateway.catalog.tables.get(&lookup.table.text)?;
            let column = table.column(&lookup.column.text)?;
            let index = table.indexes.iter().position(|it| {
                it.columns.first() == Some(&column) && it.entries.is_none() && it.partial.is_none()
            })?;
            let mut places = Vec::new();
            for item in &lookup.select.items {
                match item {
                    Item::Star(None, ..) => places.extend(0..table.columns.len()),
                    Item::Expr(expr, _) => match &expr.kind {
                        ExprKind::Column(None, name) => places.push(table.column(&name.text)?),
                        _ => return None,
                    },
                    Item::Star(..) => return None,
                }
            }
            let is_routed = table.sharding.columns == [column];
            let is_plain = table.columns[column].kind.is_whole()
                && lookup.select.from[0].first.columns.is_empty();
            is_plain.then(|| Path { table: Rc::clone(table), index, is_routed, places })
        });
        Ok(Prepared { text: text.into(), path })
    }

    /// Runs a prepared query. Falls back to the planner if a transaction is open, a session option
    /// is set or the schema has changed.
    pub fn execute(&mut self, prepared: &Prepared, number: i64) -> Outcome<Vec<Row>> {
        let (gateway, value) = (&self.gateway, Value::Integer(number));
        let path = prepared.path.as_ref().filter(|path| {
            let table = gateway.catalog.tables.get(&path.table.name);
            table.is_some_and(|it| Rc::ptr_eq(it, &path.table))
                && gateway.transactions.is_idle()
                && gateway.options.is_empty()
        });
        let Some(Path { table, index, is_routed, places }) = path else {
            let replies = self.run(&prepared.text.replace("$1", &number.to_string()))?;
            return Ok(replies.into_iter().flat_map(|it| it.rows).collect());
        };
        let stores = match &table.sharding.rule {
            Rule::Reference => &self.shards[..1],
            rule if *is_routed => core::slice::from_ref(
                &self.shards[rule.shard(core::slice::from_ref(&value), self.shards.len())],
            ),
            _ => &self.shards[..],
        };
        let mut rows = Vec::new();
        for store in stores {
            store.look_up(&table.name, *index, &value, &mut |row| {
                rows.push(places.iter().map(|at| row[*at].clone()).collect());
            })?;
        }
        Ok(rows)
    }
}
