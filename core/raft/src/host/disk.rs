//! The persistent state of a host, and the batched writes that change it. See the [module's
//! terms](super#terms).
//!
//! A host is a server with replicas of many Raft groups, which share its disk. To save syncs, it
//! combines their updates into one [`Write`], with one *part* per update. A crash may keep only a
//! prefix of the parts, or lose a whole write while keeping a later one.
//!
//! A group that is absent from the disk may be new, or may have had a replica here that voted and
//! acknowledged entries. Reusing that replica's id with an empty log would break those promises, so
//! the disk tells the cases apart. A destroyed replica leaves a [`Tombstone`], and an erased disk
//! is marked as `wiped`. For example, if group 7 is destroyed and later created again, the
//! tombstone makes the host choose a new replica id for it.

use super::GroupId;
use crate::entry::{NODE_ID_BYTES, Payload};
use crate::{Durable as RaftDurable, Membership, ReplicaId, Write as RaftWrite};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use smallvec::SmallVec;

/// Records a destroyed replica, so that its id is not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Tombstone {
    pub replica: ReplicaId,
}

/// One replica's part of the disk.
#[derive(Clone, Debug)]
pub struct GroupStorage<P: Payload> {
    /// The initial membership of a group that was created at run time. `None` for one that is
    /// listed in the host's configuration.
    pub members: Option<Rc<Membership>>,
    pub disk: RaftDurable<P>,
}

/// Everything on a host's disk.
#[derive(Clone, Debug)]
pub struct Durable<P: Payload> {
    /// The disk was erased, so an absent group may have existed before.
    pub wiped: bool,
    /// Identifies this disk; assigned through `Request::SetDiskId`.
    pub disk_id: Option<u64>,
    pub groups: BTreeMap<GroupId, GroupStorage<P>>,
    pub tombstones: BTreeMap<GroupId, Tombstone>,
}

impl<P: Payload> Default for Durable<P> {
    fn default() -> Self {
        Self { wiped: false, disk_id: None, groups: BTreeMap::new(), tombstones: BTreeMap::new() }
    }
}

impl<P: Payload> Durable<P> {
    /// A wiped disk.
    #[must_use]
    pub fn blank() -> Self {
        Self { wiped: true, ..Self::default() }
    }

    /// The state of a group that is absent from `groups`. After a wipe it has no replica id, so
    /// that it is not mistaken for the replica whose log and votes were lost.
    #[must_use]
    pub fn initial_group_state(&self) -> RaftDurable<P> {
        if self.wiped { RaftDurable::blank() } else { RaftDurable::default() }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let groups: u64 = self.groups.values().map(|storage| storage.disk.bytes()).sum();
        groups + ID_RECORD_BYTES * self.tombstones.len() as u64
    }

    /// Corrupts a record of one group. Returns false if there is none.
    pub(super) fn corrupt(&mut self, rng: &mut Rng) -> bool {
        let start = rng.below(self.groups.len() as u64) as usize;
        // Try each group, starting from a random one.
        let count = self.groups.len();
        let group_ids: Vec<GroupId> = self.groups.keys().copied().collect();
        for step in 0..count {
            let group = group_ids[(start + step) % count];
            if let Some(storage) = self.groups.get_mut(&group)
                && storage.disk.corrupt(rng)
            {
                return true;
            }
        }
        false
    }
}

/// One group's part of a batched write.
#[derive(Clone, Debug)]
pub enum GroupWrite<P: Payload> {
    Raft(RaftWrite<P>),
    /// Stores an empty replica with its initial membership and id, and removes any tombstone.
    Create(Rc<Membership>, ReplicaId),
    /// Replaces the replica by a tombstone.
    Destroy(Tombstone),
    /// Applies to the whole disk, so its group id in `Write::parts` is ignored.
    SetDiskId(u64),
}

impl<P: Payload> GroupWrite<P> {
    fn bytes(&self) -> u64 {
        match self {
            Self::Raft(write) => write.bytes(),
            Self::Create(members, _) => {
                ID_RECORD_BYTES + NODE_ID_BYTES * members.all_nodes().count() as u64
            }
            Self::Destroy(_) | Self::SetDiskId(_) => ID_RECORD_BYTES,
        }
    }
}

/// An ordered batch of the groups' writes.
#[derive(Clone, Debug)]
pub struct Write<P: Payload> {
    pub parts: SmallVec<WritePart<P>, 1>,
}

/// One group's change within a [`Write`].
#[derive(Clone, Debug)]
pub struct WritePart<P: Payload> {
    pub group: GroupId,
    pub change: GroupWrite<P>,
}

/// Simulated size of the group id that labels each part of a write.
const PART_HEADER_BYTES: u64 = 4;
/// Simulated size of a record that holds a replica id or a disk id.
const ID_RECORD_BYTES: u64 = 8;

impl<P: Payload> Write<P> {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.parts.iter().map(|part| PART_HEADER_BYTES + part.change.bytes()).sum()
    }

    pub fn apply(self, durable: &mut Durable<P>) {
        for WritePart { group, change } in self.parts {
            match change {
                GroupWrite::Raft(write) => {
                    // A crash may keep this write and lose the `Create` that would have removed
                    // the tombstone.
                    if durable.tombstones.contains_key(&group) {
                        continue;
                    }
                    if let Some(storage) = durable.groups.get_mut(&group) {
                        write.apply(&mut storage.disk);
                    } else {
                        // This is the first write of a configured group, which has no `Create`.
                        let mut disk = durable.initial_group_state();
                        write.apply(&mut disk);
                        durable.groups.insert(group, GroupStorage { members: None, disk });
                    }
                }
                GroupWrite::Create(members, replica) => {
                    durable.tombstones.remove(&group);
                    let disk = RaftDurable { replica: Some(replica), ..RaftDurable::default() };
                    durable.groups.insert(group, GroupStorage { members: Some(members), disk });
                }
                GroupWrite::Destroy(tombstone) => {
                    durable.groups.remove(&group);
                    durable.tombstones.insert(group, tombstone);
                }
                GroupWrite::SetDiskId(disk_id) => durable.disk_id = Some(disk_id),
            }
        }
    }

    /// The part that survives a power failure mid-write: a prefix of the parts, the last possibly
    /// torn.
    pub(super) fn tear(self, rng: &mut Rng) -> Option<Self> {
        let surviving = rng.below(self.parts.len() as u64) as usize;
        let mut parts = self.parts;
        let mut rest = parts.split_off(surviving.min(parts.len())).into_iter();
        if let Some(WritePart { group, change: GroupWrite::Raft(write) }) = rest.next()
            && let Some(write) = write.tear(rng)
        {
            parts.push(WritePart { group, change: GroupWrite::Raft(write) });
        }
        (!parts.is_empty()).then_some(Self { parts })
    }
}
