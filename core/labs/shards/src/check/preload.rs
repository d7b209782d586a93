//! Tells the checkers where the preloaded keys are before their groups have started.
//!
//! Every initial member of a group is set up with the group's preloaded keys. They reach its Raft
//! log only with the group's first command, `Bootstrap`, which must wait for an election. Until a
//! member has that entry, its initial copy stands in for its log, unless its disk has been wiped.
//!
//! The [crate documentation](crate) defines preloaded keys and the ledger.

use super::metrics::ledger_id;
use super::replication::acknowledged_disk;
use crate::system::server::ShardingConfig;
use crate::{Config, Process, ReplicaState, ShardCommand, ShardsApp};
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_raft::EntryData;
use shardlab_raft::host::{self, GroupId};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ledger::ReplicaLedger;
use shardlab_sharding::store::{GroupBootstrap, InitialShard};
use shardlab_storage::Item;

/// Whether the disk has never held the group's `Bootstrap` command.
fn awaits_bootstrap(disk: &host::Durable<ShardsApp>, group: GroupId) -> bool {
    let is_bootstrapped = disk.groups.get(&group).is_some_and(|storage| {
        let (snapshot, log) = (&storage.disk.snapshot, &storage.disk.log);
        snapshot.as_ref().is_some_and(|snapshot| snapshot.state.store.configuration().is_some())
            || log.iter_from(log.base().index.next()).any(|indexed| {
                matches!(indexed.entry.data, EntryData::Command(ShardCommand::Bootstrap(_)))
            })
    });
    !is_bootstrapped && !disk.wiped && !disk.tombstones.contains_key(&group)
}

/// The state with which `node` would start `group`, if that is still its only copy of the group's
/// preloaded keys.
pub(crate) fn initial_copy(
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    group: GroupId,
) -> Option<Rc<ReplicaState>> {
    let Config::Server(config) = cluster.config(node)? else { return None };
    let ShardingConfig { layout, preloaded_shards, initial_state, bugs, .. } = &*config.sharding;
    let initial_config = &layout.initial_config;
    if !initial_config.group(group)?.machines.contains(&node)
        || !awaits_bootstrap(acknowledged_disk(cluster, node)?.as_ref(), group)
    {
        return None;
    }
    let owned =
        preloaded_shards.iter().filter(|(shard, _)| initial_config.owner(**shard) == Some(group));
    let mut state = ReplicaState::default();
    state.store.init(&GroupBootstrap {
        group,
        initial_config: initial_config.clone(),
        shards: owned
            .map(|(shard, data)| InitialShard { shard: *shard, data: data.clone() })
            .collect(),
        bugs: *bugs,
        state: *initial_state,
    });
    Some(Rc::new(state))
}

/// Records each of the preloaded `items` as held by its initial group.
pub(crate) fn record_holders(
    cluster: &ClusterView<'_, Process>,
    config: &ShardingConfig,
    items: &[Item],
    ledger: &mut ReplicaLedger,
) {
    let initial_config = &config.layout.initial_config;
    for item in items {
        if let Some(group) = initial_config.owner(initial_config.shard(&item.key)) {
            ledger.record_replica(ledger_id(group), item, cluster.now());
        }
    }
}
