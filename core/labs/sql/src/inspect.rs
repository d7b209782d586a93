//! View models of an SQL cluster: the gateway, which plans statements and holds the catalog, and
//! the shards. A *partition* is the part of one table that one shard stores.

use super::Process;
use super::machine::{Config, SqlDurableState};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable, Role};
use shardlab_runtime::lab::LabView;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::{ShardStore, ShardingRule};

fn describe_tables(shard_store: &ShardStore) -> String {
    let tables = shard_store
        .partitions()
        .map(|(name, partition)| format!("{name}: {}", pluralize(partition.len(), "row")));
    let tables: Vec<String> = tables.collect();
    if tables.is_empty() { String::from("no tables") } else { tables.join(", ") }
}

/// A node's state as label-value pairs.
#[must_use]
pub fn describe_state(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    match process {
        Process::Gateway(gateway) => {
            let (in_flight, waiting) = gateway.statement_counts();
            Vec::from([
                (String::from("In flight"), pluralize(in_flight, "statement")),
                (String::from("Queued"), pluralize(waiting, "statement")),
            ])
        }
        Process::Shard(shard) => Vec::from([
            (String::from("Tables"), describe_tables(shard.store())),
            (String::from("In progress"), pluralize(shard.pending_reads(), "read")),
        ]),
    }
}

/// Describes the durable state of a node that is down.
#[must_use]
pub fn describe_disk(config: &Config, durable: &SqlDurableState) -> Option<String> {
    match config {
        Config::Gateway(_) => Some(String::from("catalog")),
        Config::Shard { .. } => Some(
            durable
                .shard
                .as_ref()
                .map_or_else(|| String::from("empty"), |it| describe_tables(&it.store)),
        ),
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SqlClusterView {
    pub name: String,
    /// The gateway's node name, and whether it is up.
    pub gateway: (String, bool),
    /// Storage nodes: the first replica of every shard, then the second, and so on.
    pub shards: Vec<SqlShardView>,
    /// Replicas per shard.
    pub replicas: u32,
    /// Includes global indexes. Empty while the gateway, which holds the catalog, is down.
    pub tables: Vec<TableView>,
    /// Numbers of in-flight and queued statements.
    pub statement_counts: (usize, usize),
    /// One line per open transaction, naming the clients that block it.
    pub open_transaction_descriptions: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SqlShardView {
    pub name: String,
    pub is_up: bool,
    pub pending_reads: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TableView {
    pub name: String,
    /// The comma-separated column names, or "a global index of …".
    pub caption: String,
    /// The columns by which the table could be sharded: all of them, or none for a global index.
    pub shard_key_candidates: Vec<String>,
    /// The sharding rule, such as `by hash of customer`.
    pub sharding: String,
    /// The database system whose hash function is emulated, if any.
    pub vendor: Option<&'static str>,
    /// Row count per storage node, in the order of `SqlClusterView::shards`.
    pub rows_per_node: Vec<u64>,
    /// Size per storage node, in the same order.
    pub bytes_per_node: Vec<u64>,
    /// Row count excluding copies.
    pub total_rows: u64,
}

/// A shard's store, read from its disk if the node is down.
pub(super) fn shard_store(view: LabView<'_, Process>, node: NodeId) -> Option<&ShardStore> {
    match view.cluster.machine(node) {
        Some(Process::Shard(shard)) => Some(shard.store()),
        Some(Process::Gateway(_)) => None,
        None => view
            .cluster
            .durable(node)
            .and_then(|durable| durable.shard.as_ref())
            .map(|state| &state.store),
    }
}

/// Rows and bytes of a table on one node.
fn table_size(view: LabView<'_, Process>, node: NodeId, table: &str) -> (u64, u64) {
    shard_store(view, node)
        .and_then(|shard_store| shard_store.partition(table))
        .map_or((0, 0), |partition| (partition.len() as u64, partition.bytes))
}

fn describe_open_transaction((client, blockers): &(Rc<str>, Vec<Rc<str>>)) -> String {
    match blockers.as_slice() {
        [] => format!("{client} is in a transaction"),
        blockers => format!("{client} waits for {}", blockers.join(" and ")),
    }
}

#[must_use]
pub fn cluster_view(view: LabView<'_, Process>) -> Option<SqlClusterView> {
    let replicas = view.spec.lab_spec.get::<Process>()?.replicas;
    let nodes: Vec<NodeId> = view.cluster.nodes().collect();
    let has_role = |node: &NodeId, role| {
        view.cluster.node_table().get(*node).is_some_and(|it| it.role == role)
    };
    // In the roles that all labs share, the gateway is registered as the controller.
    let gateway = *nodes.iter().find(|node| has_role(node, Role::Controller))?;
    let storage_nodes: Vec<NodeId> =
        nodes.into_iter().filter(|node| has_role(node, Role::Storage)).collect();
    let running_gateway = match view.cluster.machine(gateway) {
        Some(Process::Gateway(gateway)) => Some(gateway),
        _ => None,
    };
    let catalog = running_gateway.map(|it| it.engine().catalog());
    let table_view = |table: &Rc<Table>| {
        let shard_key = table.format_column_names(&table.sharding.columns);
        let sharding = match &table.sharding.rule {
            ShardingRule::Reference => String::from("replicated to every shard"),
            ShardingRule::Vendor(vendor, _) => {
                format!("by hash of {shard_key}, using {}", vendor.keyword())
            }
            ShardingRule::Subpartitioned(_) => {
                format!("by {}", table.describe_sharding().to_lowercase())
            }
            rule => format!("by {} of {shard_key}", rule.keyword().to_lowercase()),
        };
        let sizes = || storage_nodes.iter().map(|shard| table_size(view, *shard, &table.name));
        let (rows_per_node, bytes_per_node): (Vec<u64>, Vec<u64>) = sizes().unzip();
        let vendor = if let ShardingRule::Vendor(vendor, _) = &table.sharding.rule {
            Some(vendor.keyword())
        } else {
            None
        };
        let first_replicas =
            rows_per_node.iter().take(rows_per_node.len() / replicas.max(1) as usize);
        let is_reference = table.sharding.rule == ShardingRule::Reference;
        // Every shard has a full copy of a reference table, so count only one.
        let total_rows = if is_reference {
            first_replicas.max().copied().unwrap_or(0)
        } else {
            first_replicas.sum()
        };
        let shard_key_candidates: Vec<String> =
            table.columns.iter().map(|it| it.name.clone()).collect();
        TableView {
            name: table.name.clone(),
            caption: shard_key_candidates.join(", "),
            shard_key_candidates,
            sharding,
            vendor,
            rows_per_node,
            bytes_per_node,
            total_rows,
        }
    };
    let tables = catalog.into_iter().flat_map(|catalog| catalog.tables.values()).map(table_view);
    let mut tables: Vec<TableView> = tables.collect();
    for table in catalog.into_iter().flat_map(|catalog| catalog.tables.values()) {
        for index_table in table.indexes.iter().filter_map(|it| it.backing_table.as_ref()) {
            tables.push(TableView {
                caption: format!("a global index of {}", table.name),
                shard_key_candidates: Vec::new(),
                ..table_view(index_table)
            });
        }
    }
    let name = |node| view.cluster.node_table().name(node);
    let shard = |node: &NodeId| {
        let machine = view.cluster.machine(*node);
        let pending_reads = match machine {
            Some(Process::Shard(shard)) => shard.pending_reads(),
            Some(Process::Gateway(_)) | None => 0,
        };
        SqlShardView { name: name(*node), is_up: machine.is_some(), pending_reads }
    };
    Some(SqlClusterView {
        name: view.spec.name.clone(),
        gateway: (name(gateway), running_gateway.is_some()),
        shards: storage_nodes.iter().map(shard).collect(),
        replicas,
        tables,
        statement_counts: running_gateway.map_or((0, 0), |it| it.statement_counts()),
        open_transaction_descriptions: running_gateway.map_or_else(Vec::new, |it| {
            it.clients_with_blockers().iter().map(describe_open_transaction).collect()
        }),
    })
}
