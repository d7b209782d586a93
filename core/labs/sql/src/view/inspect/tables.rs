//! The distribution of each table over the shards, for the page's list and chart of tables.
//!
//! A *partition* is the part of one table that one shard stores. A global index is stored as a
//! table of its own, so it is listed as one, after the real tables.

use super::schema::{ColumnView, column_views, describe_indexes};
use super::state::{ClusterState, running_servers};
use crate::Process;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::LabView;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::{ShardStore, ShardingRule, TablePartition};

/// A table or global index: its definition, and its size on each shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TableView {
    pub name: String,
    /// Empty for a global index.
    pub columns: Vec<ColumnView>,
    /// Describes each secondary index or, for a global index, the table that it belongs to.
    pub indexes: Vec<String>,
    /// The columns by which the table could be sharded: all of them, or none for a global index.
    pub shard_key_candidates: Vec<String>,
    /// Every shard has all rows.
    pub is_copied: bool,
    /// The declared sharding rule, such as `by hash of customer`.
    pub sharding: String,
    /// The sharding rule assigns ranges or lists of keys to the shards, and not their hashes.
    pub has_key_ranges: bool,
    /// The database system whose hash function is emulated, if any.
    pub vendor: Option<&'static str>,
    /// Indexed by shard ID; `None` if no running node has the shard.
    pub partitions: Vec<Option<PartitionSize>>,
    /// Rows in the known partitions, counting one copy of a reference table.
    pub total_rows: u64,
}

/// The rows of one table on one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PartitionSize {
    pub rows: u64,
    pub bytes: u64,
}

impl ClusterState<'_> {
    pub(super) fn table_views(&self) -> Vec<TableView> {
        let Some(catalog) = self.catalog() else { return Vec::new() };
        let shards: Vec<_> = self.shard_ids().map(|shard| self.shard(shard)).collect();
        let mut views: Vec<_> =
            catalog.tables.values().map(|table| table_view(table, &shards)).collect();
        for table in catalog.tables.values() {
            let indexes = table.indexes.iter().filter_map(|index| index.backing_table.as_ref());
            views.extend(indexes.map(|index| TableView {
                columns: Vec::new(),
                indexes: [format!("Global index of {}", table.name)].into(),
                shard_key_candidates: Vec::new(),
                ..table_view(index, &shards)
            }));
        }
        views
    }
}

/// The partitions of every running replica. They share their rows and indexes with the run, so a
/// caller can drop the run and measure the memory that the tables alone hold.
#[must_use]
pub fn stored_partitions(view: LabView<'_, Process>) -> Vec<TablePartition> {
    let mut partitions = Vec::new();
    for (_, replica) in running_servers(view.cluster).flat_map(|running| running.server.replicas())
    {
        for (_, shard) in replica.state().store.shards() {
            partitions.extend(shard.data.partitions().map(|(_, partition)| partition.clone()));
        }
    }
    partitions
}

/// `shards` is indexed by shard ID, and has `None` where no running node has the shard.
fn table_view(table: &Table, shards: &[Option<&ShardStore>]) -> TableView {
    let size = |shard: &ShardStore| {
        let partition = shard.partition(&table.name);
        partition.map_or_default(|partition| PartitionSize {
            rows: partition.len() as u64,
            bytes: partition.bytes,
        })
    };
    let partitions: Vec<_> = shards.iter().map(|shard| shard.map(size)).collect();
    let rows = partitions.iter().flatten().map(|size| size.rows);
    let columns: Vec<String> = table.columns.iter().map(|column| column.name.clone()).collect();
    TableView {
        name: table.name.clone(),
        columns: column_views(table),
        indexes: describe_indexes(table),
        is_copied: table.is_reference(),
        shard_key_candidates: columns,
        sharding: describe_sharding(table),
        has_key_ranges: table.sharding.rule.is_ordered(),
        vendor: match table.sharding.rule.declared() {
            ShardingRule::Vendor(vendor, _) => Some(vendor.keyword()),
            _ => None,
        },
        total_rows: if table.is_reference() { rows.max().unwrap_or(0) } else { rows.sum() },
        partitions,
    }
}

fn describe_sharding(table: &Table) -> String {
    let key = table.format_column_names(&table.sharding.columns);
    match table.sharding.rule.declared() {
        ShardingRule::Reference { emptied } if emptied.is_empty() => {
            "replicated to every shard".into()
        }
        ShardingRule::Reference { .. } => {
            "replicated to every shard that no merge has emptied".into()
        }
        ShardingRule::Vendor(vendor, _) => format!("by hash of {key}, using {}", vendor.keyword()),
        ShardingRule::Unsharded => "whole on the first shard".into(),
        ShardingRule::Subpartitioned(_) => {
            format!("by {}", table.describe_sharding().to_lowercase())
        }
        rule => format!("by {} of {key}", rule.keyword().to_lowercase()),
    }
}
