//! The keys that each group holds, read from its most advanced running replica.
//!
//! During a migration, two groups have a copy of the same shard, and the target's is compared with
//! the source's. For example, if the source has `a = 2` and `b = 1`, and the target has so far
//! received only an earlier `a = 1`, the target shows `a` as outdated and `b` as missing.

use super::log::{LogEntryView, recent_entries};
use super::{MAX_GROUPS, MAX_SHARDS, Scene, short_value};
use crate::Process;
use crate::check::metrics::ShardMetrics;
use crate::configuration::{Configuration, ReplicaGroup, ShardId};
use crate::system::bugs::Bug;
use crate::system::data::ShardData;
use crate::system::store::{GroupStore, ShardPhase};
use crate::view::inspect::group_leaders;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::LabView;
use shardlab_storage::{Item, Key};

/// A store with more keys than this is sampled.
const MAX_KEYS: u64 = 16;
/// The size of that sample, which the shards share equally.
const SAMPLED_KEYS: usize = 10;
const MAX_OLD_VALUES: usize = 2;

/// A group and its copies of shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupCard {
    /// The name under which shard maps list the group.
    pub label: String,
    /// Full node names.
    pub machines: Vec<String>,
    /// The running replica that leads the latest term.
    pub leader: Option<String>,
    /// The adopted configuration; `None` while no replica is running.
    pub map_version: Option<u32>,
    /// The shards of the most advanced replica.
    pub shards: Vec<ShardCopy>,
    /// The running replicas.
    pub replicas: Vec<ReplicaView>,
}

/// One machine's own state of a group, which may lag behind the leader's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaView {
    /// The full node name.
    pub machine: String,
    pub shards: Vec<ShardCopy>,
    pub log: Vec<LogEntryView>,
}

/// One group's copy of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardCopy {
    pub shard: u16,
    pub role: CopyRole,
    pub rows: Vec<KeyRow>,
    /// The keys that this copy stores beyond those in `rows`.
    pub omitted_keys: u64,
    /// The requests in the deduplication table. The table would distract from most runs, so it is
    /// listed only under the planted bug that loses it, and only if a single client has an entry.
    pub recorded_requests: Option<Vec<String>>,
}

/// The use that a group makes of its copy of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum CopyRole {
    /// The group answers requests for the shard.
    Serving,
    /// Served although it was handed off, which only a planted bug allows.
    StillServing,
    /// The source has stopped serving the shard, and keeps its data for the handoff.
    Frozen,
    /// The target is receiving the shard, and does not serve it yet.
    Incoming,
    /// Served while keys are still arriving.
    Fetching,
}

/// A key in one copy of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyRow {
    pub key: String,
    pub is_stored: bool,
    /// Empty if this copy lacks the key.
    pub value: String,
    /// Superseded MVCC versions.
    pub old_values: Vec<String>,
    pub state: KeyState,
}

/// How a stored value relates to the one that clients expect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum KeyState {
    /// The value is not behind the source's, or the copy is not the target of a migration.
    Current,
    /// The source has the key, and this copy does not.
    Missing,
    /// The source has a newer version.
    Outdated,
    /// The key's acknowledged write is lost.
    Lost,
}

impl KeyState {
    fn compared(stored: Option<&Item>, at_source: Option<&Item>) -> Self {
        match (stored, at_source) {
            (None, _) => Self::Missing,
            (Some(stored), Some(source)) if stored.version < source.version => Self::Outdated,
            _ => Self::Current,
        }
    }
}

/// A present or former group of the store.
pub(super) struct Group<'s> {
    pub id: GroupId,
    pub label: String,
    pub machines: &'s [NodeId],
    /// `None` while no replica of the group is running.
    pub store: Option<&'s GroupStore>,
}

impl<'s> Group<'s> {
    /// The group's copy of the shard, whether it is served, frozen for a handoff or still arriving.
    fn data(&self, shard: ShardId) -> Option<&'s ShardData> {
        let store = self.store?;
        let frozen = store.outgoing_shards().find(|outgoing| outgoing.shard == shard);
        let incoming = store.incoming.iter().find(|(migration, _)| migration.shard == shard);
        store
            .served_shard(shard)
            .or(frozen.map(|outgoing| &*outgoing.data))
            .or(incoming.map(|(_, copy)| &copy.data))
    }

    fn role(&self, shard: ShardId) -> Option<CopyRole> {
        let store = self.store?;
        let is_frozen = store.outgoing_shards().any(|outgoing| outgoing.shard == shard);
        match store.shard(shard).map(|local| local.phase) {
            Some(ShardPhase::ServingAfterHandoff) => Some(CopyRole::StillServing),
            Some(ShardPhase::Fetching(_)) => Some(CopyRole::Fetching),
            _ if store.serves(shard) => Some(CopyRole::Serving),
            _ if is_frozen => Some(CopyRole::Frozen),
            Some(_) => Some(CopyRole::Incoming),
            None => self.data(shard).map(|_| CopyRole::Incoming),
        }
    }
}

/// Lists the groups. In a store with too many to draw, those that have left come last.
pub(super) fn find<'s>(
    view: &LabView<'s, Process>,
    metrics: &'s ShardMetrics,
    latest: &'s Configuration,
) -> Vec<Group<'s>> {
    let earlier = metrics.configurations.iter().flat_map(|published| &*published.config.groups);
    let by_id: BTreeMap<GroupId, &ReplicaGroup> =
        earlier.chain(&*latest.groups).map(|group| (group.id, group)).collect();
    let mut groups: Vec<Group<'s>> = Vec::new();
    for (id, group) in by_id {
        let names = group.machines.iter().map(|node| view.cluster.node_table().name(*node));
        let short_names: Vec<String> =
            names.map(|name| name.rsplit('.').next().unwrap_or_default().into()).collect();
        let mut label = short_names.join(" ");
        // Several groups may run on the same machines, and their labels must still differ.
        let namesakes = groups.iter().filter(|other| *other.machines == *group.machines).count();
        if namesakes > 0 {
            label += &format!(" ({})", namesakes + 1);
        }
        groups.push(Group {
            id,
            label,
            machines: &group.machines,
            store: newest_store(view, group),
        });
    }
    if groups.len() > MAX_GROUPS {
        groups.sort_by_key(|group| latest.group(group.id).is_none());
    }
    groups
}

/// The state of the running replica that has applied the most of the group's log.
fn newest_store<'s>(view: &LabView<'s, Process>, group: &ReplicaGroup) -> Option<&'s GroupStore> {
    let replicas = group.machines.iter().filter_map(|node| match view.cluster.machine(*node)? {
        Process::Server(server) => server.replicas().find(|(id, _)| *id == group.id),
        Process::Client(_) => None,
    });
    let (_, newest) = replicas.max_by_key(|(_, replica)| replica.node().applied_index())?;
    Some(&newest.state().store)
}

impl Scene<'_> {
    /// The size of the shard's largest copy.
    pub(super) fn key_count(&self, shard: ShardId) -> u64 {
        let copies = self.groups.iter().filter_map(|group| group.data(shard));
        copies.map(ShardData::key_count).max().unwrap_or(0)
    }

    pub(super) fn group_cards(&self) -> Vec<GroupCard> {
        let total_keys: u64 = self.shards.iter().map(|shard| self.key_count(*shard)).sum();
        let max_rows = if total_keys <= MAX_KEYS {
            MAX_KEYS as usize
        } else {
            SAMPLED_KEYS / self.shards.len().max(1)
        };
        let leaders = group_leaders(&self.view);
        let card = |group: &Group<'_>| {
            let replicas =
                group.machines.iter().filter_map(|node| self.replica(group, *node, max_rows));
            GroupCard {
                label: group.label.clone(),
                machines: group.machines.iter().map(|node| self.session.node_name(*node)).collect(),
                leader: leaders.get(&group.id).map(|leader| leader.node_name.clone()),
                map_version: group.store.map(GroupStore::epoch),
                shards: self.copies(group, max_rows),
                replicas: replicas.collect(),
            }
        };
        self.groups.iter().take(MAX_GROUPS).map(card).collect()
    }

    /// The group's copies of shards, in key order.
    fn copies(&self, group: &Group<'_>, max_rows: usize) -> Vec<ShardCopy> {
        // A group that has yet to adopt a merge serves a range that the latest map lacks.
        let served = group.store.into_iter().flat_map(GroupStore::served);
        let unlisted = served.filter(|shard| self.latest.owner(*shard).is_none());
        let shards = self.shards.iter().copied().chain(unlisted).take(MAX_SHARDS);
        shards.filter_map(|shard| self.copy(group, shard, max_rows)).collect()
    }

    /// Returns `None` unless `node` is running a replica of the group.
    fn replica(&self, group: &Group<'_>, node: NodeId, max_rows: usize) -> Option<ReplicaView> {
        let Process::Server(server) = self.view.cluster.machine(node)? else { return None };
        let (_, replica) = server.replicas().find(|(id, _)| *id == group.id)?;
        let as_seen_by_node = Group {
            id: group.id,
            label: group.label.clone(),
            machines: group.machines,
            store: Some(&replica.state().store),
        };
        Some(ReplicaView {
            machine: self.session.node_name(node),
            shards: self.copies(&as_seen_by_node, max_rows),
            log: recent_entries(replica.node(), group.id),
        })
    }

    /// The source's copy of a shard that is moving to `target`.
    fn source_data(&self, target: GroupId, shard: ShardId) -> Option<&ShardData> {
        let mut unfinished =
            self.metrics.migrations.iter().filter(|record| record.ended_at.is_none());
        let record = unfinished.find(|record| record.shard == shard && record.to == target)?;
        self.groups.iter().find(|group| group.id == record.from)?.data(shard)
    }

    /// Lists the first keys of the group's copy. A migration's target also lists the source's keys,
    /// so that those that have yet to arrive show as gaps. `None` if the group has no copy.
    fn copy(&self, group: &Group<'_>, shard: ShardId, max_rows: usize) -> Option<ShardCopy> {
        let role = group.role(shard)?;
        let (data, source) = (group.data(shard), self.source_data(group.id, shard));
        // Both ends of a migration sample in the order of the copy, and so show the same keys.
        let sampled = source.into_iter().chain(data).flat_map(|data| data.items().take(max_rows));
        let lost = self.lost_keys.iter().copied().filter(|key| self.latest.shard(key) == shard);
        let keys: BTreeSet<&Key> = sampled.map(|item| &item.key).chain(lost).collect();
        let stored_and_shown = keys.iter().filter_map(|key| data?.item(key)).count() as u64;
        let mut rows: Vec<KeyRow> = keys.iter().map(|key| self.row(key, data, source)).collect();
        rows.sort_by(|first, second| first.key.cmp(&second.key));
        let omitted_keys = data.map_or(0, ShardData::key_count) - stored_and_shown;
        let recorded_requests = data.and_then(|data| self.recorded_requests(shard, data));
        Some(ShardCopy { shard: shard.0, role, rows, omitted_keys, recorded_requests })
    }

    fn recorded_requests(&self, shard: ShardId, data: &ShardData) -> Option<Vec<String>> {
        let is_shown = self.settings.bugs.contains(Bug::LoseDedup) && data.client_count() <= 1;
        let describe = |op| self.describe_recorded_request(shard, op);
        is_shown.then(|| data.recorded_ops().map(describe).collect())
    }

    fn row(&self, key: &Key, data: Option<&ShardData>, source: Option<&ShardData>) -> KeyRow {
        let stored = data.and_then(|data| data.item(key));
        let versions = data.zip(stored).into_iter().flat_map(|(data, item)| data.versions(item));
        let superseded = versions.filter(|item| Some(*item) != stored).take(MAX_OLD_VALUES);
        let state = if self.view.metrics.common.ledger.is_lost(key) {
            KeyState::Lost
        } else {
            KeyState::compared(stored, source.and_then(|source| source.item(key)))
        };
        KeyRow {
            key: key.text().into(),
            is_stored: stored.is_some(),
            value: stored.map_or_default(|item| short_value(&item.value)),
            old_values: superseded.map(|item| short_value(&item.value)).collect(),
            state,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_storage::{Value, Version};

    #[test]
    fn copy_is_outdated_only_if_the_source_is_ahead() {
        let old = Item::preloaded("x", Value::Text("1".into()));
        let new = Item { version: Version(2), ..old.clone() };
        assert_eq!(KeyState::compared(Some(&old), Some(&new)), KeyState::Outdated);
        assert_eq!(KeyState::compared(Some(&new), Some(&old)), KeyState::Current);
        assert_eq!(KeyState::compared(None, Some(&old)), KeyState::Missing);
    }
}
