//! A numbered configuration: which group owns which shard, and on which machines the groups are.

use super::estate::Estate;
use super::region::apart::Ground;
use super::region::balance::Spread;
use super::region::plan::Cause;
use super::region::table::Table;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_placement::rebalance::{Member, rebalance};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::Verb;
use shardlab_storage::Key;

/// The group of the controller. Groups that hold shards have the numbers behind it.
pub const CONTROLLER: GroupId = GroupId(0);

/// So many configurations are told at once.
pub const CONFIGURATIONS: usize = 50;

/// A store has at most so many shards.
pub const SHARDS_MAX: u64 = 1_000;

/// The number of a shard.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ShardId(pub u16);

impl ShardId {
    /// The shard of a key, of so many: even stretches of all places.
    #[must_use]
    pub fn of(key: &Key, count: usize) -> Self {
        Self(((u128::from(key.position()) * count as u128) >> 64) as u16)
    }

    /// Its place in a list of all shards.
    #[must_use]
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

/// A group that may own shards.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Group {
    /// Its number.
    pub id: GroupId,
    /// How much it can bear, in hundredths; nothing before it is ready.
    pub capacity: u32,
    /// The machines that have its replicas.
    pub machines: Rc<[NodeId]>,
    /// The machine with which it came, if one did.
    pub home: Option<NodeId>,
}

/// Why there is a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// It is the first.
    Founded,
    /// A group joined, and is not ready.
    Join(GroupId),
    /// A group that joined is ready, and takes its share.
    Ready(GroupId),
    /// A group left.
    Leave(GroupId),
    /// Somebody laid a shard on a group.
    Move(ShardId, GroupId),
    /// A machine came back with an empty disk, which it has named so. Nothing moves.
    NewDisk(NodeId, u64),
    /// A move was cancelled: the shard belongs to that group again.
    Cancel(ShardId, GroupId),
    /// The copy of a shard is to stand still.
    Pause(ShardId),
    /// It is to go on.
    Resume(ShardId),
    /// Copies may take so many bytes a second.
    Throttle(Option<u64>),
    /// A region was cut: the new one has the keys behind the cut.
    Split(ShardId, ShardId, Cause),
    /// The second region was joined to the first one, and is no more.
    Merge(ShardId, ShardId),
    /// A shard goes to a group that bears less than others.
    Relieve(ShardId, GroupId, Spread),
    /// A region goes from a group that has so many bytes to one that has so many.
    Level(ShardId, GroupId, [u64; 2]),
    /// A region goes to the group of its neighbour, to be joined with it.
    Gather(ShardId, GroupId),
    /// A replica of a group goes from one machine to another.
    Replace(GroupId, [NodeId; 2], Ground),
    /// A machine is to have no replicas, or may have some again.
    Drain(NodeId, bool),
}

tagged!(Reason {
    0 Founded,
    1 Join(a),
    2 Leave(a),
    3 Move(a, b),
    4 Ready(a),
    5 NewDisk(a, b),
    6 Cancel(a, b),
    7 Pause(a),
    8 Resume(a),
    9 Throttle(a),
    10 Split(a, b, c),
    11 Merge(a, b),
    12 Relieve(a, b, c),
    13 Gather(a, b),
    14 Level(a, b, c),
    15 Replace(a, b, c),
    16 Drain(a, b),
});

/// A configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// Its number: the next one has the next number.
    pub number: u32,
    /// Why it came.
    pub reason: Reason,
    /// The owner of each shard.
    pub owners: Rc<[Option<GroupId>]>,
    /// The groups that take part.
    pub groups: Rc<[Group]>,
    /// Where regions begin, if shards are stretches of keys. Otherwise the hash of a key says where it lies.
    pub regions: Option<Rc<Table>>,
    /// Where replicas may lie.
    pub estate: Estate,
}

/// What is not stated counts nothing, so that a trace without regions is what it was before there were any.
impl Hash for Configuration {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.number, self.reason, &self.owners, &self.groups).hash(state);
        if let Some(regions) = &self.regions {
            regions.hash(state);
        }
        self.estate.hash(state);
    }
}

impl Configuration {
    /// True if an operation of that kind has to ask all groups, and these are several.
    #[must_use]
    pub fn scatters(&self, verb: Verb) -> bool {
        matches!(verb, Verb::Scan(_)) && self.regions.is_none() && self.groups.len() > 1
    }

    /// The owner of a shard.
    #[must_use]
    pub fn owner(&self, shard: ShardId) -> Option<GroupId> {
        self.owners.get(shard.index()).copied().flatten()
    }

    /// A group that takes part.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&Group> {
        // As long as none has left, its number is its place.
        let guess = self.groups.get((id.0 as usize).wrapping_sub(1));
        guess.into_iter().chain(&*self.groups).find(|group| group.id == id)
    }

    /// The shard of a key.
    #[must_use]
    pub fn shard(&self, key: &Key) -> ShardId {
        match &self.regions {
            Some(regions) => regions.region(key.text()),
            None => ShardId::of(key, self.owners.len()),
        }
    }

    /// All shards. A region that was joined to another one is none any more.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> + '_ {
        let by_hash = self.regions.is_none();
        let all = (0..self.owners.len() as u16).map(ShardId);
        all.filter(move |shard| by_hash || self.owner(*shard).is_some())
    }

    /// All shards, regions in the order of their keys.
    #[must_use]
    pub fn in_order(&self) -> Vec<ShardId> {
        match &self.regions {
            Some(regions) => regions.regions().collect(),
            None => self.shards().collect(),
        }
    }

    /// The owners of all shards once these groups take part.
    #[must_use]
    pub fn rebalanced(&self, groups: &[Group]) -> Rc<[Option<GroupId>]> {
        let shards: Vec<ShardId> = self.shards().collect();
        let owners: Vec<Option<GroupId>> = shards.iter().map(|it| self.owner(*it)).collect();
        let mut all = self.owners.to_vec();
        for (shard, owner) in shards.iter().zip(rebalance(&owners, &Self::members(groups))) {
            all[shard.index()] = owner;
        }
        all.into()
    }

    /// The shards that change hands with the next configuration, with their new owners.
    pub fn moves(&self, next: &Self) -> Vec<(ShardId, Option<GroupId>, Option<GroupId>)> {
        let change = |shard| (shard, self.owner(shard), next.owner(shard));
        let stays = |shard: &ShardId| next.regions.is_none() || next.owner(*shard).is_some();
        self.shards().filter(stays).map(change).filter(|(_, from, to)| from != to).collect()
    }

    /// What a balance is made for.
    #[must_use]
    pub fn members(groups: &[Group]) -> Vec<Member<GroupId>> {
        groups.iter().map(|it| Member { group: it.id, capacity: it.capacity }).collect()
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let groups: u64 = self.groups.iter().map(|it| 8 + 4 * it.machines.len() as u64).sum();
        let regions = self.regions.as_ref().map_or(0, |it| it.bytes());
        8 + 4 * self.owners.len() as u64 + groups + regions + self.estate.bytes()
    }
}
