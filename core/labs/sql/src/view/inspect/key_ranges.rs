//! The keys that each shard holds, in a few words for its row of the cluster picture.
//!
//! Every table has its own sharding rule, but a row has room for one. A table that is sharded by
//! range or list says the most, so the first such table stands for the cluster. Hash ranges are
//! given only if they hold for all tables.
//!
//! Splits and merges change where a range lives. The key space is therefore cut at every point at
//! which it has ever been split, and the table's present rule is asked for the shard of each piece.
//! For example, the split points 10 and 20 give `id < 10`, `10 ≤ id < 20` and `id ≥ 20`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::{Layout, ShardingRule, Split};
use shardlab_sql::{Dialect, Value};

/// Some of the keys of one shard.
pub(super) struct KeyRange {
    pub(super) shard: usize,
    pub(super) text: String,
}

/// The ranges of all shards, or none if no short description would be true.
pub(super) fn key_ranges(catalog: &Catalog) -> Vec<KeyRange> {
    let layout = &catalog.layout;
    if has_isolated_tenant(layout) {
        return Vec::new();
    }
    let sharded: Vec<_> =
        catalog.tables.values().filter(|table| table.sharding.rule.has_key()).collect();
    let Some(table) = sharded.iter().find(|table| table.sharding.rule.is_ordered()) else {
        let is_hashed = !sharded.is_empty()
            && sharded.iter().all(|table| table.sharding.rule == ShardingRule::Hash);
        return if is_hashed { hash_ranges(layout.shard_count()) } else { Vec::new() };
    };
    let rules_differ = sharded.iter().any(|other| other.sharding.rule != table.sharding.rule);
    let key_prefix = if rules_differ { format!("{}.", table.name) } else { String::new() };
    table_ranges(table, &key_prefix, layout)
}

/// An isolated tenant is a hole in another shard's range, which then has no short description.
fn has_isolated_tenant(layout: &Layout) -> bool {
    layout.splits.iter().any(|split| matches!(split, Split::Tenant { .. }))
}

/// The ranges of one table; none unless it is sharded by range or list.
pub(super) fn table_ranges(table: &Table, key_prefix: &str, layout: &Layout) -> Vec<KeyRange> {
    let columns = table.format_column_names(&table.sharding.columns);
    ranges_around(table, key_prefix, &columns, layout)
}

/// Like `table_ranges`, with `key` in the place of the columns' names, as in `I ≤ Pip < Q`.
pub(super) fn ranges_around(
    table: &Table,
    key_prefix: &str,
    key: &str,
    layout: &Layout,
) -> Vec<KeyRange> {
    if has_isolated_tenant(layout) {
        return Vec::new();
    }
    let is_compound = table.sharding.columns.len() > 1;
    let key =
        if is_compound { format!("{key_prefix}({key})") } else { format!("{key_prefix}{key}") };
    match &table.sharding.rule {
        ShardingRule::List(lists) => listed_values(&key, lists, layout.shard_count()),
        rule => ordered_ranges(&key, rule, layout),
    }
}

/// Equal parts of the hash space, unless they are too small for whole percentages.
fn hash_ranges(shard_count: usize) -> Vec<KeyRange> {
    let percent = |shard: usize| (shard * 100 + shard_count / 2) / shard_count;
    let range = |shard: usize| KeyRange {
        shard,
        text: format!("hashes {}–{} %", percent(shard), percent(shard + 1)),
    };
    if shard_count > 100 { Vec::new() } else { (0..shard_count).map(range).collect() }
}

fn listed_values(key: &str, lists: &[Vec<Value>], shard_count: usize) -> Vec<KeyRange> {
    let listed = lists.iter().map(|values| format!("{key} {}", format_values(values)));
    let texts = listed.chain([format!("any other {key}")]).enumerate();
    texts.map(|(index, text)| KeyRange { shard: index % shard_count.max(1), text }).collect()
}

fn ordered_ranges(key: &str, rule: &ShardingRule, layout: &Layout) -> Vec<KeyRange> {
    let ShardingRule::Range(declared_starts) = rule.declared() else { return Vec::new() };
    let later_splits = layout.splits.iter().flat_map(|split| match split {
        Split::Rebalance(ranges) | Split::Half(_, ranges) => ranges.as_slice(),
        Split::At(range) => core::slice::from_ref(range),
        Split::Tenant { .. } => &[],
    });
    // The empty key sorts before all others.
    let mut starts: Vec<&[Value]> = alloc::vec![&[]];
    starts.extend(declared_starts.iter().map(Vec::as_slice));
    let own_splits = later_splits.filter(|split| split.rule == *rule.declared());
    starts.extend(own_splits.map(|split| split.start.as_slice()));
    starts.sort_unstable();
    let shard_of = |start: &[Value]| rule.shard(start, layout.shard_count());
    starts.dedup_by_key(|start| shard_of(start));

    let bound = |index: usize| starts.get(index).map(|start| format_values(start));
    let range = |index: usize| {
        let text = match (bound(index).filter(|_| index > 0), bound(index + 1)) {
            (Some(start), Some(end)) => format!("{start} ≤ {key} < {end}"),
            (Some(start), None) => format!("{key} ≥ {start}"),
            (None, Some(end)) => format!("{key} < {end}"),
            (None, None) => format!("any {key}"),
        };
        KeyRange { shard: shard_of(starts[index]), text }
    };
    (0..starts.len()).map(range).collect()
}

fn format_values(values: &[Value]) -> String {
    let texts: Vec<String> = values.iter().map(|value| value.to_text(Dialect::default())).collect();
    if let [only] = &texts[..] { only.clone() } else { format!("({})", texts.join(", ")) }
}
