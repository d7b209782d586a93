//! Configurations: the assignment of shards to groups and of groups to nodes.
//!
//! The controller publishes a new [`Configuration`] for every change, and servers and clients route
//! by the latest one that they know. The [crate documentation](crate) defines epochs, regions and
//! capacities.

use super::cause::{LoadStats, MoveCause, SplitCause};
use super::region_table::RegionTable;
use super::topology::{FailureDomains, Topology};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_placement::rebalance::{Member, rebalance};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;
use shardlab_storage::Key;

/// The controller's group ID. Data groups start at 1.
pub const CONTROLLER: GroupId = GroupId(0);

/// Maximum number of configurations in one reply from the controller.
pub const CONFIG_BATCH_SIZE: usize = 50;

/// Includes regions that were merged away, because their IDs are never reused.
pub const MAX_SHARDS: u64 = 1_000;

/// The capacity of a group of ordinary size, in percent.
pub const DEFAULT_CAPACITY: u32 = 100;

/// A shard's index in [`Configuration::owners`].
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ShardId(pub u16);

impl ShardId {
    /// The shard of `key` if the 64-bit hash space is divided into `count` equal ranges.
    #[must_use]
    pub fn for_key(key: &Key, count: usize) -> Self {
        Self(((u128::from(key.position()) * count as u128) >> 64) as u16)
    }

    #[must_use]
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// Identifies a migration. A shard can move many times, but at most once per configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MigrationId {
    pub shard: ShardId,
    /// The epoch of the configuration that assigns the shard to the target.
    pub epoch: u32,
}

/// A shard whose owner differs between two configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardMove {
    pub shard: ShardId,
    /// `None` if the shard had no owner, and likewise for `to`.
    pub from: Option<GroupId>,
    pub to: Option<GroupId>,
}

/// A Raft group that can own shards, and the nodes on which it runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ReplicaGroup {
    pub id: GroupId,
    /// Relative weight in percent; 0 until the group is ready.
    pub capacity: u32,
    /// The nodes that host the group's replicas.
    pub machines: Rc<[NodeId]>,
    /// The node whose join created this group.
    pub founding_node: Option<NodeId>,
}

impl ReplicaGroup {
    /// Whether the group has yet to report that it has a leader. Until then it gets no shards.
    #[must_use]
    pub fn is_joining(&self) -> bool {
        self.capacity == 0
    }
}

/// The change that produced a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigChange {
    Initial,
    /// A group joined. Its capacity is zero, so that it gets no shards until it is `Ready`.
    Join(GroupId),
    /// A joined group has elected a leader and is now assigned its share of the shards.
    Ready(GroupId),
    Leave(GroupId),
    Move(ShardId, GroupId),
    /// A node lost its data and restarted with an empty disk, `disk_id`. No shard moves.
    NewDisk {
        node: NodeId,
        disk_id: u64,
    },
    /// A migration was cancelled; the shard belongs to this group again.
    Cancel(ShardId, GroupId),
    /// The shard's migration is paused.
    Pause(ShardId),
    /// The shard's migration is resumed.
    Resume(ShardId),
    /// Sets the migration rate limit in bytes per second, or removes it.
    Throttle(Option<u64>),
    /// `left` keeps the original region's ID; `right` is new.
    Split {
        left: ShardId,
        right: ShardId,
        cause: SplitCause,
    },
    /// A region is merged into its left neighbour.
    Merge {
        left: ShardId,
        absorbed: ShardId,
    },
    /// A region moves to this group to even out the load.
    BalanceLoad(ShardId, GroupId, LoadStats),
    /// A region moves to even out data size. `group_bytes` holds the sizes of the source and the
    /// target group.
    BalanceSize {
        shard: ShardId,
        to: GroupId,
        group_bytes: [u64; 2],
    },
    /// A region moves to its neighbour's group in preparation for a merge.
    Colocate(ShardId, GroupId),
    /// One of the group's replicas moves from the first node to the second.
    MoveReplica(GroupId, [NodeId; 2], MoveCause),
    /// A node is marked to have its replicas moved away, or unmarked if `drained` is false.
    Drain {
        node: NodeId,
        drained: bool,
    },
    /// A new, empty shard is created in this group.
    AddShard(ShardId, GroupId),
}

tagged!(ConfigChange {
    0 Initial,
    1 Join(payload),
    2 Leave(payload),
    3 Move(a, b),
    4 Ready(payload),
    5 NewDisk { node, disk_id },
    6 Cancel(a, b),
    7 Pause(payload),
    8 Resume(payload),
    9 Throttle(payload),
    10 Split { left, right, cause },
    11 Merge { left, absorbed },
    12 BalanceLoad(a, b, c),
    13 Colocate(a, b),
    14 BalanceSize { shard, to, group_bytes },
    15 MoveReplica(a, b, c),
    16 Drain { node, drained },
    17 AddShard(a, b),
});

/// One version of the cluster's layout. It never changes once the controller has published it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// Consecutive configuration number, starting at 1.
    pub epoch: u32,
    pub reason: ConfigChange,
    /// Indexed by shard ID; `None` for merged-away regions.
    pub owners: Rc<[Option<GroupId>]>,
    pub groups: Rc<[ReplicaGroup]>,
    /// Range boundaries; `None` under hash sharding.
    pub regions: Option<Rc<RegionTable>>,
    /// Failure domains and drained nodes.
    pub topology: Topology,
}

/// Tests compare the hash of each run's trace with a recorded value. An absent `regions` is skipped
/// so that the values recorded for hash-sharded runs stay valid.
impl Hash for Configuration {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.epoch, self.reason, &self.owners, &self.groups).hash(state);
        if let Some(regions) = &self.regions {
            regions.hash(state);
        }
        self.topology.hash(state);
    }
}

impl Configuration {
    /// Epoch 1, with `shards` hash shards spread evenly over `groups`.
    #[must_use]
    pub fn initial(
        groups: Vec<ReplicaGroup>,
        shards: usize,
        failure_domains: FailureDomains,
    ) -> Self {
        Self {
            epoch: 1,
            reason: ConfigChange::Initial,
            owners: rebalance(&alloc::vec![None; shards], &Self::group_capacities(&groups)).into(),
            groups: groups.into(),
            regions: None,
            topology: Topology { failure_domains, ..Topology::default() },
        }
    }

    /// True if the operation must be sent to every group (scatter-gather).
    #[must_use]
    pub fn needs_scatter(&self, kind: OpKind) -> bool {
        matches!(kind, OpKind::Scan(_)) && self.regions.is_none() && self.groups.len() > 1
    }

    #[must_use]
    pub fn owner(&self, shard: ShardId) -> Option<GroupId> {
        self.owners.get(shard.index()).copied().flatten()
    }

    pub(crate) fn assigns_shards_to(&self, group: GroupId) -> bool {
        self.owners.contains(&Some(group))
    }

    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&ReplicaGroup> {
        // Fast path: IDs match positions until a group leaves.
        let guess = self.groups.get((id.0 as usize).wrapping_sub(1));
        guess.into_iter().chain(&*self.groups).find(|group| group.id == id)
    }

    #[must_use]
    pub fn shard(&self, key: &Key) -> ShardId {
        match &self.regions {
            Some(regions) => regions.region(key.text()),
            None => ShardId::for_key(key, self.owners.len()),
        }
    }

    /// All shards except merged-away regions.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> + '_ {
        let by_hash = self.regions.is_none();
        let ids = (0..self.owners.len() as u16).map(ShardId);
        ids.filter(move |shard| by_hash || self.owner(*shard).is_some())
    }

    #[must_use]
    pub fn shards_in_key_order(&self) -> Vec<ShardId> {
        match &self.regions {
            Some(regions) => regions.regions().collect(),
            None => self.shards().collect(),
        }
    }

    /// The owners after moving shards so that each of `groups` has a share that matches its
    /// capacity.
    #[must_use]
    pub fn rebalanced_owners(&self, groups: &[ReplicaGroup]) -> Rc<[Option<GroupId>]> {
        let shards: Vec<ShardId> = self.shards().collect();
        let owners: Vec<Option<GroupId>> = shards.iter().map(|shard| self.owner(*shard)).collect();
        let mut new_owners = self.owners.to_vec();
        let rebalanced = rebalance(&owners, &Self::group_capacities(groups));
        for (shard, owner) in shards.iter().zip(rebalanced) {
            new_owners[shard.index()] = owner;
        }
        new_owners.into()
    }

    /// The shards whose owner changes in `next`. A region that `next` merges away does not move.
    pub fn moves(&self, next: &Self) -> Vec<ShardMove> {
        let survives = |shard: &ShardId| next.regions.is_none() || next.owner(*shard).is_some();
        let owners = |shard| ShardMove { shard, from: self.owner(shard), to: next.owner(shard) };
        let surviving = self.shards().filter(survives);
        surviving.map(owners).filter(|change| change.from != change.to).collect()
    }

    #[must_use]
    pub fn group_capacities(groups: &[ReplicaGroup]) -> Vec<Member<GroupId>> {
        groups.iter().map(|group| Member { group: group.id, capacity: group.capacity }).collect()
    }

    /// Simulated size in a message: 8 bytes for the header and for each group, and 4 per listed ID.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let groups: u64 = self.groups.iter().map(|group| 8 + 4 * group.machines.len() as u64).sum();
        let regions = self.regions.as_ref().map_or(0, |table| table.bytes());
        8 + 4 * self.owners.len() as u64 + groups + regions + self.topology.bytes()
    }
}
