//! Explains why the gateway has asked the shards that it has, as in `hash(7) = 40 → shard 2`.
//!
//! The trace records where each request went, but not why. The shard key is therefore recovered from
//! the statement's conditions, from a written row or from an index entry, and is then put through
//! the table's sharding rule.
//!
//! Invariant: a key is shown only if it leads to the shard that was really asked.

use super::grid::format_cell;
use super::lineage::{scanned_table, stored_columns};
use super::stored::HASH_SCALE;
use super::traffic::{DescribedCall, first_reply_rows, stage_inputs};
use super::{MAX_SHARDS, Scene};
use crate::view::inspect::key_ranges::ranges_around;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_sql::Value;
use shardlab_sql::catalog::Table;
use shardlab_sql::parse::scanner::{Class, Syntax, has_phrase, scan, starts_with_keyword};
use shardlab_sql::shard::{ShardRequest, ShardingRule};

/// A statement with more keys gets no explanation, because a part of one would mislead.
const MAX_ROUTES: usize = 3;
const MAX_ROUTED_ROWS: usize = 16;
const MAX_SCANNED_TOKENS: usize = 200;

/// The keywords that can follow a complete condition.
const AFTER_CONDITION: [&str; 8] =
    ["and", "order", "group", "having", "limit", "offset", "for", "returning"];

/// One decision of the gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Route {
    /// For example `hash(7) = 40`, `I ≤ Pip < Q` or `no id to hash`.
    pub reason: String,
    /// `None` if every shard had to be asked.
    pub shard: Option<usize>,
    /// The palette index of the rows that have this key.
    pub color: Option<usize>,
}

/// The values that the gateway knows, by column name.
type KnownValues = BTreeMap<String, Value>;

impl Scene<'_> {
    /// The decisions that the gateway has made so far for the statement `text`.
    pub(super) fn routes(&self, text: &str, calls: &[DescribedCall<'_>]) -> Vec<Route> {
        let is_query = starts_with_keyword(text, &["select", "insert", "update", "delete"]);
        if !is_query || !(2..=MAX_SHARDS).contains(&self.catalog.layout.shard_count()) {
            return Vec::new();
        }
        let calls: Vec<_> = calls.iter().filter(|described| described.is_current).collect();
        let candidates = if has_phrase(text, &["join"]) {
            self.shuffle_routes(&calls)
        } else {
            let mut routes = self.read_routes(text, &calls);
            routes.extend(calls.iter().flat_map(|described| self.write_routes(described)));
            routes
        };
        let mut routes = Vec::new();
        for route in candidates {
            if !routes.contains(&route) {
                routes.push(route);
            }
            if routes.len() > MAX_ROUTES {
                return Vec::new();
            }
        }
        routes
    }

    /// One route for each table that is read, in the order of the first requests.
    fn read_routes(&self, text: &str, calls: &[&DescribedCall<'_>]) -> Vec<Route> {
        let Some(mut known) = equalities(text) else { return Vec::new() };
        let mut routes = Vec::new();
        let mut explained = BTreeSet::new();
        for described in calls {
            let Some(name) = read_table(described) else { continue };
            if explained.insert(name) {
                let readers = calls.iter().filter(|other| read_table(other) == Some(name));
                let asked = readers.map(|other| other.call.request.shard.index()).collect();
                routes.extend(self.read_route(name, &known, &asked));
            }
            // The entry of a global index supplies the shard key of its row.
            if let [entry] = first_reply_rows(described.call)[..] {
                for (column, value) in described.reply_columns.iter().zip(entry) {
                    known.entry(column.name.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        routes
    }

    fn read_route(
        &self,
        name: &str,
        known: &KnownValues,
        asked: &BTreeSet<usize>,
    ) -> Option<Route> {
        let table = self.keyed_table(name)?;
        let columns = stored_columns(self.catalog, name);
        let positions = table.sharding.columns.iter();
        let key_names: Vec<_> =
            positions.filter_map(|position| Some(columns.get(*position)?.name.as_str())).collect();
        if let Some(missing) = key_names.iter().find(|name| !known.contains_key(**name)) {
            let reason = if table.sharding.rule.is_ordered() {
                format!("cannot narrow by {missing}")
            } else {
                format!("no single {missing} to hash")
            };
            let asks_all = asked.len() == self.catalog.layout.shard_count();
            return asks_all.then_some(Route { reason, shard: None, color: None });
        }
        let key: Vec<_> = key_names.iter().map(|name| known[*name].clone()).collect();
        self.keyed_route(table, &key, *asked.first().filter(|_| asked.len() == 1)?)
    }

    fn write_routes(&self, described: &DescribedCall<'_>) -> Vec<Route> {
        let request = described.call.request;
        let ShardRequest::Write { writes, .. } = &request.request else { return Vec::new() };
        let mut routes = Vec::new();
        for write in writes.iter().filter(|write| !self.options.hides(&write.table)) {
            let Some(table) = self.keyed_table(&write.table) else { continue };
            let entries = write.rows.iter().take(MAX_ROUTED_ROWS);
            for row in entries.filter_map(|entry| entry.write.row()) {
                let positions = table.sharding.columns.iter();
                let key: Vec<_> =
                    positions.filter_map(|column| row.get(*column).cloned()).collect();
                routes.extend(self.keyed_route(table, &key, request.shard.index()));
            }
        }
        routes
    }

    /// The join key of a shuffle is the one column by which every relayed row reaches its shard.
    fn shuffle_routes(&self, calls: &[&DescribedCall<'_>]) -> Vec<Route> {
        let routes_by = |column: usize| {
            let mut routes = Vec::new();
            for described in calls {
                let Some(input) = stage_inputs(described.call).first() else { continue };
                let table = self.keyed_table(read_table(described)?)?;
                for row in input.output.rows().iter().take(MAX_ROUTED_ROWS) {
                    let key = row.get(column..=column)?;
                    routes.push(self.keyed_route(
                        table,
                        key,
                        described.call.request.shard.index(),
                    )?);
                }
            }
            Some(routes)
        };
        let inputs = calls.iter().filter_map(|described| described.input_columns.first());
        let width = inputs.map(Vec::len).max().unwrap_or(0);
        let mut candidates: Vec<_> = (0..width).filter_map(routes_by).collect();
        if candidates.len() == 1 { candidates.remove(0) } else { Vec::new() }
    }

    /// `None` unless `key` belongs on the shard that was asked.
    fn keyed_route(&self, table: &Table, key: &[Value], asked: usize) -> Option<Route> {
        let (rule, layout) = (&table.sharding.rule, &self.catalog.layout);
        if rule.shard(key, layout.shard_count()) != asked {
            return None;
        }
        let text = key.iter().map(format_cell).collect::<Vec<_>>().join(", ");
        let reason = if self.shows_hashes(table) {
            format!("hash({text}) = {}", ShardingRule::Hash.shard(key, HASH_SCALE))
        } else if rule.is_ordered() {
            self.describe_range(table, &text, asked).unwrap_or(text)
        } else {
            format!("hash({text})")
        };
        let columns = stored_columns(self.catalog, &table.name);
        let positions = table.sharding.columns.iter();
        let labels: Vec<_> = positions.filter_map(|column| columns.get(*column).cloned()).collect();
        Some(Route { reason, shard: Some(asked), color: self.palette.identify(&labels, key).color })
    }

    /// The shard's only range, with `key` in the place of the column's name.
    fn describe_range(&self, table: &Table, key: &str, shard: usize) -> Option<String> {
        let mut ranges = ranges_around(table, /* key_prefix */ "", key, &self.catalog.layout);
        ranges.retain(|range| range.shard == shard);
        let [range] = &ranges[..] else { return None };
        let is_range = matches!(table.sharding.rule.declared(), ShardingRule::Range(_));
        is_range.then(|| range.text.clone())
    }

    /// The table or global index with this name, if it has a shard key.
    fn keyed_table(&self, name: &str) -> Option<&Table> {
        let tables = &self.catalog.tables;
        let indexes = tables.values().flat_map(|table| &table.indexes);
        let mut global_indexes = indexes.filter_map(|index| index.backing_table.as_ref());
        let table = tables.get(name).or_else(|| global_indexes.find(|table| table.name == name))?;
        table.sharding.rule.has_key().then_some(&**table)
    }
}

fn read_table<'s>(described: &DescribedCall<'s>) -> Option<&'s str> {
    match &described.call.request.request {
        ShardRequest::Run { fragment, .. } => scanned_table(fragment),
        ShardRequest::Modify(modification) => Some(&modification.table.name),
        _ => None,
    }
}

/// The conditions `column = literal` after `where`. `None` if the statement allows alternatives.
fn equalities(text: &str) -> Option<KnownValues> {
    let tokens = scan(text).take(MAX_SCANNED_TOKENS);
    let conditions: Vec<_> = tokens.skip_while(|token| !token.is_any(&["where"])).collect();
    if conditions.iter().any(|token| token.is_any(&["or", "in", "not"])) {
        return None;
    }
    let mut known = KnownValues::new();
    for (start, window) in conditions.windows(4).enumerate() {
        let [before, column, operator, literal] = *window else { continue };
        // In `id = 4 + 3` and in `3 + id = 4`, the key is not 4.
        let begins_here = before.is_any(&["where", "and"]) || matches!(before.text, "(" | ".");
        let ends_here = conditions
            .get(start + window.len())
            .is_none_or(|after| after.is_any(&AFTER_CONDITION) || matches!(after.text, ")" | ";"));
        if operator.text != "=" || !begins_here || !ends_here {
            continue;
        }
        let value = match literal.class {
            Class::Text => Value::Text(literal.value(Syntax::Postgres).into()),
            Class::Number => Value::Integer(literal.text.parse().ok()?),
            _ => continue,
        };
        known.insert(column.text.to_lowercase(), value);
    }
    Some(known)
}
