//! View models of a SQL cluster. A *partition* is the part of one table that one shard stores.

use super::Process;
use crate::config::ClusterConfig;
use crate::gateway::Gateway;
use crate::machine::Durable;
use crate::server::SqlServer;
use shardlab_sharding::configuration::{CONTROLLER, ShardId};
use shardlab_sharding::display::group_name;
use shardlab_sql::metadata::Metadata;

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
            let (in_flight, waiting) = gateway.task_counts();
            Vec::from([
                (String::from("In flight"), pluralize(in_flight, "statement")),
                (String::from("Background"), pluralize(waiting, "task")),
            ])
        }
        Process::Clients(clients) => Vec::from([(
            String::from("Queued"),
            pluralize(clients.queued_statements(), "statement"),
        )]),
        Process::Server(server) => {
            server
                .replicas()
                .flat_map(|(group, replica)| {
                    let role = (
                        group_name(group),
                        format!("{:?} in term {}", replica.node().role(), replica.node().term().0),
                    );
                    [role].into_iter().chain(
                        replica.state().store.shards().map(|(id, shard)| {
                            (format!("s{}", id.0), describe_tables(&shard.data))
                        }),
                    )
                })
                .collect()
        }
    }
}

#[must_use]
pub fn describe_disk(_: &Rc<ClusterConfig>, durable: &Durable) -> Option<String> {
    (!durable.groups.is_empty()).then(|| pluralize(durable.groups.len(), "Raft log"))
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

fn server(view: LabView<'_, Process>, node: NodeId) -> Option<&SqlServer> {
    if let Process::Server(server) = view.cluster.machine(node)? { Some(server) } else { None }
}

pub(crate) fn running_gateways(view: LabView<'_, Process>) -> impl Iterator<Item = &Gateway> {
    view.cluster.nodes().filter_map(move |node| {
        if let Process::Gateway(gateway) = view.cluster.machine(node)? {
            Some(&**gateway)
        } else {
            None
        }
    })
}

/// The most advanced copy of a shard on a running node.
#[must_use]
pub fn shard_store(view: LabView<'_, Process>, shard: ShardId) -> Option<&ShardStore> {
    let replicas = view
        .cluster
        .nodes()
        .filter_map(|node| server(view, node))
        .flat_map(SqlServer::replicas)
        .map(|(_, replica)| replica);
    let latest = replicas
        .filter(|it| it.state().store.serves(shard))
        .max_by_key(|it| (it.state().store.epoch(), it.node().applied_index()))?;
    latest.state().store.served_shard(shard)
}

/// The latest metadata on a running controller; `None` before the first schema change.
#[must_use]
pub fn metadata(view: LabView<'_, Process>) -> Option<&Rc<Metadata>> {
    view.cluster
        .nodes()
        .filter_map(|node| server(view, node)?.store(CONTROLLER)?.state.metadata.as_ref())
        .max_by_key(|it| it.revision)
}

/// Rows and bytes of a table on one node.
fn table_size(view: LabView<'_, Process>, node: NodeId, table: &str) -> (u64, u64) {
    let shards = server(view, node)
        .into_iter()
        .flat_map(SqlServer::replicas)
        .flat_map(|(_, it)| it.state().store.shards());
    shards
        .filter_map(|(_, it)| it.data.partition(table))
        .fold((0, 0), |(rows, bytes), it| (rows + it.len() as u64, bytes + it.bytes))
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
            Some(Process::Server(server)) => server.handler.pending_requests(),
            _ => 0,
        };
        SqlShardView { name: name(*node), is_up: machine.is_some(), pending_reads }
    };
    Some(SqlClusterView {
        name: view.spec.name.clone(),
        gateway: (name(gateway), running_gateway.is_some()),
        shards: storage_nodes.iter().map(shard).collect(),
        replicas,
        tables,
        statement_counts: running_gateway.map_or((0, 0), |it| it.task_counts()),
        open_transaction_descriptions: running_gateway.map_or_else(Vec::new, |it| {
            it.clients_with_blockers().iter().map(describe_open_transaction).collect()
        }),
    })
}
