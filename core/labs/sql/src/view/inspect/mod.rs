//! View models of a SQL cluster, read from the memory of its running nodes.
//!
//! No single node knows the whole cluster, so `state` first collects the newest copy of each part.
//! The other modules turn that into one section of the page each, and [`cluster_view`] assembles
//! them. Reading sends no messages and cannot change a run.

mod activity;
mod calls;
pub mod closeup;
mod job_waits;
mod jobs;
pub mod journal;
mod key_ranges;
pub mod load;
mod parts;
mod progress;
mod regions;
mod schema;
mod state;
mod tables;
mod topology;
mod workload;

pub use activity::{ActivityView, FlowView, ImportTarget, RowCopyView, activity_view};
pub use jobs::{GatewayLeaseView, JobStatus, JobView, ScanView, VersionView};
pub use parts::PartView;
pub use progress::MoveView;
pub use regions::{RegionMapView, RegionView, RouteView, region_latency, region_map_view};
pub use schema::ColumnView;
pub(crate) use state::{ClusterState, running_gateways, served_metadata};
pub use tables::{PartitionSize, TableView, stored_partitions};
pub use topology::{FinishedMove, GroupView, NodeView, ShardView};
pub use workload::{WorkloadError, WorkloadView, workload_view};

use crate::Process;
use crate::system::config::ClusterConfig;
use crate::system::gateway::{Gateway, OpenTransaction, TaskCounts};
use crate::system::machine::Durable;
use crate::system::server::SqlServer;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use serde::Serialize;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::{Field, LabView};
use shardlab_sharding::configuration::CONTROLLER;
use shardlab_sharding::display::group_name;

/// The nodes, shards, tables and ongoing operations of a cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct SqlClusterView {
    pub name: String,
    /// Replicas per group.
    pub replicas: u32,
    pub gateways: Vec<NodeView>,
    pub controllers: Vec<NodeView>,
    pub caches: Vec<NodeView>,
    pub workers: Vec<NodeView>,
    pub parts: Vec<PartView>,
    /// Problems with the configuration of parts.
    pub part_errors: Vec<String>,
    pub groups: Vec<GroupView>,
    /// Storage nodes that belong to no group.
    pub spare_machines: Vec<NodeView>,
    /// Indexed by shard ID. A shard that resharding is filling appears at the cut-over.
    pub shards: Vec<ShardView>,
    /// Includes global indexes.
    pub tables: Vec<TableView>,
    pub moves: Vec<MoveView>,
    pub jobs: Vec<JobView>,
    /// One line per open transaction of a scripted client, naming the clients that block it.
    pub open_transaction_descriptions: Vec<String>,
}

impl SqlClusterView {
    /// The storage nodes. One that hosts several replicas is repeated.
    pub fn machines(&self) -> impl Iterator<Item = &NodeView> {
        self.groups.iter().flat_map(|group| &group.replicas).chain(&self.spare_machines)
    }

    #[must_use]
    pub fn node(&self, name: &str) -> Option<&NodeView> {
        self.machines()
            .chain(&self.gateways)
            .chain(&self.controllers)
            .find(|node| node.name == name)
    }

    pub fn unfinished_jobs(&self) -> impl Iterator<Item = &JobView> {
        self.jobs.iter().filter(|job| job.status != JobStatus::Ended)
    }

    #[must_use]
    pub fn is_resharding(&self) -> bool {
        self.unfinished_jobs().any(|job| job.is_resharding)
    }

    /// Restricts a scenario command to this cluster.
    #[must_use]
    pub fn scoped_command(&self, command: &str) -> String {
        if self.name.is_empty() { command.into() } else { format!("{}: {command}", self.name) }
    }

    /// The name of a client that connects only to this cluster.
    #[must_use]
    pub fn scoped_client(&self, client: &str) -> String {
        if self.name.is_empty() { client.into() } else { format!("{}.{client}", self.name) }
    }
}

/// The cluster's current state; `None` until it has been built.
#[must_use]
pub fn cluster_view(view: LabView<'_, Process>) -> Option<SqlClusterView> {
    let state = ClusterState::new(view)?;
    let shards = state.shard_views();
    Some(SqlClusterView {
        name: view.spec.name.clone(),
        replicas: state.config.spec.replicas,
        gateways: state.config.gateways.iter().map(|node| state.node_view(*node)).collect(),
        controllers: state.replica_views(CONTROLLER, &state.config.layout.controllers),
        caches: state.config.caches.iter().map(|node| state.node_view(*node)).collect(),
        workers: state.config.workers.iter().map(|node| state.node_view(*node)).collect(),
        parts: parts::part_views(view, state.config.spec.memory),
        part_errors: view.lab_metrics()?.parts.errors().map(String::from).collect(),
        groups: state.group_views(&shards),
        spare_machines: state.spare_machines(),
        shards,
        tables: state.table_views(),
        moves: state.move_views(),
        jobs: state.job_views(),
        open_transaction_descriptions: running_gateways(view)
            .flat_map(Gateway::open_transactions)
            .map(|transaction| describe_open_transaction(&transaction))
            .collect(),
    })
}

fn describe_open_transaction(OpenTransaction { client, blockers }: &OpenTransaction) -> String {
    match &blockers[..] {
        [] => format!("{client} is in a transaction"),
        _ => format!("{client} waits for {}", blockers.join(" and ")),
    }
}

/// A node's state as label-value pairs.
#[must_use]
pub fn describe_state(process: &Process, _: &NodeTable) -> Vec<Field> {
    match process {
        Process::Gateway(gateway) => {
            let TaskCounts { statements, background } = gateway.task_counts();
            vec![
                Field::new("In flight", pluralize(statements, "statement")),
                Field::new("Background", pluralize(background, "task")),
            ]
        }
        Process::Clients(clients) => {
            vec![Field::new("Queued", pluralize(clients.queued_statements(), "statement"))]
        }
        Process::Server(server) => describe_server(server),
    }
}

/// The pending requests, followed by a label and a line for each hosted replica.
fn describe_server(server: &SqlServer) -> Vec<Field> {
    let mut lines =
        vec![Field::new("Pending", pluralize(server.handler.pending_requests(), "request"))];
    for (group, replica) in server.replicas() {
        let (raft, store) = (replica.node(), &replica.state().store);
        let role = format!("{} in term {}", raft.role().name(), raft.term().0);
        let rows: u64 = store.shards().map(|(_, shard)| shard.data.row_count()).sum();
        let text = match store.shards.len() {
            0 => role,
            count => format!("{role}; {} in {}", pluralize(rows, "row"), pluralize(count, "shard")),
        };
        lines.push(Field::new(group_name(group), text));
    }
    lines
}

/// A summary of a node's disk; `None` if it is empty.
#[must_use]
pub fn describe_disk(_: &Rc<ClusterConfig>, durable: &Durable) -> Option<String> {
    (!durable.groups.is_empty()).then(|| pluralize(durable.groups.len(), "Raft log"))
}
