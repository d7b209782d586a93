//! A view model of where each group runs, and how large and busy each shard is. The page combines
//! it with the `inspect` module's view to draw the cluster.

use crate::Process;
use crate::configuration::{Configuration, ShardId};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_raft::Role;
use shardlab_runtime::session::Session;
use shardlab_sharding::display::group_name;

/// The placement and load of one cluster. The maps are keyed by group or shard name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct UsageView {
    /// The last configured machines of each group, including those that are down.
    pub members: BTreeMap<String, Vec<String>>,
    /// The leader with the highest term; a deposed one may not know of its successor yet.
    pub leaders: BTreeMap<String, String>,
    /// The committed log entries that each running replica lacks, by group and then by machine.
    /// Groups without a leader are absent.
    pub entries_behind: BTreeMap<String, BTreeMap<String, u64>>,
    /// The keys of each shard of a range-sharded store, even while the shard moves or is down.
    pub key_ranges: BTreeMap<String, KeyRangeView>,
    /// Lacks the shards that no running machine stores.
    pub key_counts: BTreeMap<String, u64>,
    pub ops_per_second: BTreeMap<String, u64>,
    pub is_range_sharded: bool,
}

/// The keys from `start` up to, but excluding, `end`. An empty key means unbounded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct KeyRangeView {
    pub start: String,
    pub end: String,
}

fn key_ranges(config: &Configuration) -> BTreeMap<String, KeyRangeView> {
    let named_range = |shard: ShardId| {
        let range = config.regions.as_ref()?.bounds(shard)?;
        let start = String::from(&**range.start);
        let end = String::from(range.end.map_or("", |key| &**key));
        Some((format!("s{}", shard.0), KeyRangeView { start, end }))
    };
    config.shards().filter_map(named_range).collect()
}

/// Returns `None` unless the cluster with this index is a sharded store.
#[must_use]
pub fn usage_view(session: &Session, cluster: usize) -> Option<UsageView> {
    let view = session.lab_view::<Process>(cluster)?;
    let metrics = view.lab_metrics()?;
    let mut groups = metrics.retired.group_nodes.clone();
    for published in &metrics.configurations {
        groups
            .extend(published.config.groups.iter().map(|group| (group.id, group.machines.clone())));
    }
    let mut replicas = Vec::new();
    for node in view.cluster.nodes() {
        if let Some(Process::Server(server)) = view.cluster.machine(node) {
            replicas.extend(server.replicas().map(|(group, replica)| (node, group, replica)));
        }
    }
    // Newer replicas overwrite the entries of older ones.
    replicas.sort_by_key(|(.., replica)| (replica.node().term(), replica.node().applied_index()));
    let mut leaders = BTreeMap::new();
    let mut leading_replicas = BTreeMap::new();
    let mut key_counts = BTreeMap::new();
    for &(node, group, replica) in &replicas {
        if replica.node().role() == Role::Leader {
            leaders.insert(group_name(group), session.node_name(node));
            leading_replicas.insert(group, replica.node());
        }
        key_counts
            .extend(replica.state().store.shards().map(|(id, local)| (id, local.data.key_count())));
    }
    let mut entries_behind = BTreeMap::<String, BTreeMap<String, u64>>::new();
    for (node, group, replica) in replicas {
        if let Some(leader) = leading_replicas.get(&group) {
            let by_machine = entries_behind.entry(group_name(group)).or_default();
            by_machine.insert(session.node_name(node), replica.node().entries_behind(leader));
        }
    }
    let members = groups.into_iter().map(|(id, machines)| {
        (group_name(id), machines.iter().map(|node| session.node_name(*node)).collect())
    });
    let named = |(shard, count): (ShardId, u64)| (format!("s{}", shard.0), count);
    let rates = metrics.ops_per_second(session.now()).into_iter();
    Some(UsageView {
        members: members.collect(),
        leaders,
        entries_behind,
        key_ranges: metrics.latest_config().map_or_default(key_ranges),
        key_counts: key_counts.into_iter().map(named).collect(),
        ops_per_second: rates.map(named).collect(),
        is_range_sharded: metrics.is_range_sharded(),
    })
}
