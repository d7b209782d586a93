//! Reports the leader and the shards of each Raft group, so that the runtime can measure outages.
//!
//! The latest configuration says where shards should be, which during a migration is not where they
//! are. A group's shards are therefore read from its most advanced replica. The configuration is
//! used only for a group whose replicas have all crashed.

use crate::configuration::{CONTROLLER, Configuration, ShardId};
use crate::{Handler, Server, Service};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::Role;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::{ClusterView, GroupName, GroupStatus, Lab, ReplicaClaim};

/// The servers that have a replica of one group.
type Hosts<'s, S, H> = BTreeMap<NodeId, &'s Server<S, H>>;

/// The status of every group. `server_of` finds the server in a process of the lab.
pub fn group_statuses<L: Lab, S: Service, H: Handler<Service = S>>(
    cluster: &ClusterView<'_, L>,
    server_of: fn(&L) -> Option<&Server<S, H>>,
) -> Vec<GroupStatus> {
    let servers =
        || cluster.nodes().filter_map(|node| Some((node, server_of(cluster.machine(node)?)?)));
    let configs = servers().map(|(_, server)| server.latest_config());
    let Some(config) = configs.max_by_key(|config| config.epoch) else { return Vec::new() };
    let configured = config.groups.iter().map(|group| group.id).chain([CONTROLLER]);
    let mut hosts_by_group: BTreeMap<GroupId, Hosts<'_, S, H>> =
        configured.map(|group| (group, BTreeMap::new())).collect();
    for (node, server) in servers() {
        for (group, _) in server.replicas() {
            hosts_by_group.entry(group).or_default().insert(node, server);
        }
    }
    let statuses = hosts_by_group.iter().map(|(&group, hosts)| {
        let name =
            if group == CONTROLLER { GroupName::Controller } else { GroupName::Numbered(group.0) };
        let status = GroupStatus::new(name, &claims(group, hosts), cluster);
        GroupStatus { shards: served_shards(group, hosts, config), ..status }
    });
    statuses.collect()
}

fn claims<'s, S: Service, H: Handler<Service = S>>(
    group: GroupId,
    hosts: &Hosts<'s, S, H>,
) -> Vec<ReplicaClaim<'s>> {
    let claims = hosts.iter().filter_map(|(&node, &server)| {
        let raft = server.replica(group)?.node();
        Some(ReplicaClaim {
            node,
            term: raft.term().0,
            is_leader: raft.role() == Role::Leader,
            voters: &raft.members().voters,
            outgoing: &raft.members().outgoing,
        })
    });
    claims.collect()
}

fn served_shards<S: Service, H: Handler<Service = S>>(
    group: GroupId,
    hosts: &Hosts<'_, S, H>,
    config: &Configuration,
) -> Vec<u16> {
    // A store is empty until its group's first leader has bootstrapped it.
    let most_advanced = hosts
        .values()
        .filter(|server| server.store(group).is_some_and(|store| store.configuration().is_some()))
        .max_by_key(|server| server.replica(group).map(|replica| replica.node().applied_index()));
    let is_served = |shard: &ShardId| match most_advanced {
        Some(server) => server.served_shard(group, *shard).is_some(),
        None => config.owner(*shard) == Some(group),
    };
    config.shards().filter(is_served).map(|shard| shard.0).collect()
}
