//! Assembles the state of a cluster from the memory of its running nodes.
//!
//! Replicas lag, and some are down. For each group, the replica that has applied the most of its
//! log therefore stands for all. Likewise, the longest history of shard maps and the newest catalog
//! win, whichever node has them. The result may be ahead of what any single node knows.

use crate::Process;
use crate::system::config::ClusterConfig;
use crate::system::gateway::Gateway;
use crate::system::server::SqlServer;
use crate::system::service::SqlService;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::{ClusterView, LabView};
use shardlab_sharding::configuration::{CONTROLLER, Configuration, ShardId};
use shardlab_sharding::store::GroupStore;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::shard::ShardStore;

type Stores<'w> = BTreeMap<GroupId, &'w GroupStore<SqlService>>;

/// The newest state that any running node has of each part of the cluster.
pub(crate) struct ClusterState<'w> {
    pub(super) view: LabView<'w, Process>,
    pub(super) config: &'w ClusterConfig,
    /// The shard maps that compaction has left, oldest first.
    pub(super) configurations: &'w [Rc<Configuration>],
    /// The replicated state of each group, except for those whose replicas are all down.
    pub(super) stores: Stores<'w>,
    /// Lacks the shards that no running node has.
    pub(super) holders: BTreeMap<ShardId, Holder<'w>>,
}

/// A shard's data, and the group that serves it or is handing it off.
pub(super) struct Holder<'w> {
    pub(super) group: GroupId,
    data: &'w ShardStore,
}

impl<'w> ClusterState<'w> {
    /// `None` until the cluster has been built.
    pub(crate) fn new(view: LabView<'w, Process>) -> Option<Self> {
        let config = view.cluster.nodes().find_map(|node| view.cluster.config(node))?;
        // Every server polls the controllers for shard maps, which helps while those are down.
        let polled = running_servers(view.cluster).map(|running| running.server.configurations());
        let controllers =
            running_servers(view.cluster).filter_map(|running| running.server.replica(CONTROLLER));
        let histories =
            polled.chain(controllers.map(|replica| replica.state().controller.configs_after(0)));
        let configurations = histories
            .max_by_key(|history| history.last().map(|latest| latest.epoch))
            .unwrap_or_default();
        let stores = latest_stores(view.cluster);
        Some(Self { view, config, configurations, holders: holders(&stores), stores })
    }

    pub(super) fn configuration(&self) -> &'w Configuration {
        self.configurations.last().unwrap_or(&self.config.layout.initial_config)
    }

    /// `None` before the first schema change, and while all controllers are down.
    pub(crate) fn metadata(&self) -> Option<&'w Rc<Metadata>> {
        self.stores.get(&CONTROLLER)?.state.metadata.as_ref()
    }

    /// The newest catalog of the controllers and the gateways, which cache it.
    pub(crate) fn catalog(&self) -> Option<&'w Rc<Catalog>> {
        let cached = running_gateways(self.view).map(|gateway| gateway.engine().catalog());
        cached
            .chain(self.metadata().map(|metadata| &metadata.catalog))
            .max_by_key(|catalog| catalog.version)
    }

    /// The shards that hold rows. The shard map may also list one that resharding is still filling.
    pub(crate) fn shard_ids(&self) -> impl Iterator<Item = ShardId> + use<> {
        let assigned = self.configuration().owners.len();
        (0..self.catalog().map_or(assigned, |catalog| catalog.layout.shard_count()) as u16)
            .map(ShardId)
    }

    pub(crate) fn shard(&self, shard: ShardId) -> Option<&'w ShardStore> {
        self.holders.get(&shard).map(|holder| holder.data)
    }
}

/// Like [`ClusterState::metadata`], but `None` unless a controller runs the metadata service. A
/// restarted controller that has yet to replay its log would omit the latest jobs.
pub(crate) fn served_metadata(cluster: ClusterView<'_, Process>) -> Option<&Metadata> {
    running_servers(cluster).find_map(|running| running.server.handler.metadata_service())?;
    latest_stores(cluster).get(&CONTROLLER)?.state.metadata.as_deref()
}

fn latest_stores(cluster: ClusterView<'_, Process>) -> Stores<'_> {
    let mut replicas: Vec<_> =
        running_servers(cluster).flat_map(|running| running.server.replicas()).collect();
    replicas.sort_by_key(|(_, replica)| replica.node().applied_index());
    // A later entry replaces an earlier one of the same group.
    let mut stores = Stores::new();
    stores.extend(replicas.into_iter().map(|(group, replica)| (group, &replica.state().store)));
    stores
}

/// Finds each shard. A group that serves it takes precedence over one that keeps a frozen copy from
/// handing it off. Among frozen copies, the latest wins.
fn holders<'w>(stores: &Stores<'w>) -> BTreeMap<ShardId, Holder<'w>> {
    let mut frozen: Vec<_> = stores.values().flat_map(|store| store.outgoing_shards()).collect();
    frozen.sort_by_key(|outgoing| outgoing.epoch);
    let mut holders: BTreeMap<_, _> = frozen
        .into_iter()
        .map(|outgoing| (outgoing.shard, Holder { group: outgoing.from, data: &outgoing.data }))
        .collect();
    for (group, store) in stores {
        let served = store.shards().filter(|(shard, _)| store.serves(*shard));
        holders.extend(
            served.map(|(shard, local)| (shard, Holder { group: *group, data: &local.data })),
        );
    }
    holders
}

/// A storage node or controller that is up.
pub(super) struct RunningServer<'w> {
    pub(super) node: NodeId,
    pub(super) server: &'w SqlServer,
}

pub(super) fn running_servers(
    cluster: ClusterView<'_, Process>,
) -> impl Iterator<Item = RunningServer<'_>> {
    cluster.nodes().filter_map(move |node| match cluster.machine(node)? {
        Process::Server(server) => Some(RunningServer { node, server }),
        _ => None,
    })
}

pub(crate) fn running_gateways(view: LabView<'_, Process>) -> impl Iterator<Item = &Gateway> {
    view.cluster.nodes().filter_map(move |node| match view.cluster.machine(node)? {
        Process::Gateway(gateway) => Some(&**gateway),
        _ => None,
    })
}
