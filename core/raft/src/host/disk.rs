//! Persistent state shared by all groups of a host.

use super::GroupId;
use crate::entry::Payload;
use crate::{Durable as RaftDurable, Membership, ReplicaId, Write as RaftWrite};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;

/// Records a destroyed replica, so that its id is not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Tombstone {
    pub replica: ReplicaId,
}

#[derive(Clone, Debug)]
pub struct Kept<P: Payload> {
    /// Initial membership of a group created at run time.
    pub members: Option<Rc<Membership>>,
    pub disk: RaftDurable<P>,
}

#[derive(Clone, Debug)]
pub struct Durable<P: Payload> {
    /// The disk was erased, so an absent group may have existed before.
    pub emptied: bool,
    /// Assigned by the host's owner.
    pub name: Option<u64>,
    pub groups: BTreeMap<GroupId, Kept<P>>,
    pub tombstones: BTreeMap<GroupId, Tombstone>,
}

impl<P: Payload> Default for Durable<P> {
    fn default() -> Self {
        Self { emptied: false, name: None, groups: BTreeMap::new(), tombstones: BTreeMap::new() }
    }
}

impl<P: Payload> Durable<P> {
    /// A wiped disk.
    #[must_use]
    pub fn blank() -> Self {
        Self { emptied: true, ..Self::default() }
    }

    #[must_use]
    pub fn fresh(&self) -> RaftDurable<P> {
        if self.emptied { RaftDurable::blank() } else { RaftDurable::default() }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let groups: u64 = self.groups.values().map(|kept| kept.disk.bytes()).sum();
        groups + 8 * self.tombstones.len() as u64
    }

    /// Corrupts a record of one group. Returns false if there is none.
    pub(super) fn damage(&mut self, rng: &mut Rng) -> bool {
        let at = rng.below(self.groups.len() as u64) as usize;
        // Try each group, starting from a random one.
        let count = self.groups.len();
        let order: Vec<GroupId> = self.groups.keys().copied().collect();
        (0..count).any(|step| {
            let group = order[(at + step) % count];
            self.groups.get_mut(&group).is_some_and(|kept| kept.disk.damage(rng))
        })
    }
}

#[derive(Clone, Debug)]
pub enum Change<P: Payload> {
    Raft(RaftWrite<P>),
    Create(Rc<Membership>, ReplicaId),
    Destroy(Tombstone),
    /// The accompanying group id is ignored.
    Name(u64),
}

/// An ordered batch of the groups' writes.
#[derive(Clone, Debug)]
pub struct Write<P: Payload> {
    pub parts: Vec<(GroupId, Change<P>)>,
}

const OVERHEAD: u64 = 4;

impl<P: Payload> Write<P> {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let part = |(_, change): &(GroupId, Change<P>)| {
            OVERHEAD
                + match change {
                    Change::Raft(write) => write.bytes(),
                    Change::Create(members, _) => 8 + 4 * members.everybody().count() as u64,
                    Change::Destroy(_) | Change::Name(_) => 8,
                }
        };
        self.parts.iter().map(part).sum()
    }

    pub fn settle(self, durable: &mut Durable<P>) {
        for (group, change) in self.parts {
            match change {
                Change::Raft(write) => {
                    // A crash may keep this write and lose the one that created the replica.
                    if durable.tombstones.contains_key(&group) {
                        continue;
                    }
                    if let Some(kept) = durable.groups.get_mut(&group) {
                        write.settle(&mut kept.disk);
                    } else {
                        let mut disk = durable.fresh();
                        write.settle(&mut disk);
                        durable.groups.insert(group, Kept { members: None, disk });
                    }
                }
                Change::Create(members, replica) => {
                    durable.tombstones.remove(&group);
                    let disk = RaftDurable { replica: Some(replica), ..RaftDurable::default() };
                    durable.groups.insert(group, Kept { members: Some(members), disk });
                }
                Change::Destroy(tombstone) => {
                    durable.groups.remove(&group);
                    durable.tombstones.insert(group, tombstone);
                }
                Change::Name(name) => durable.name = Some(name),
            }
        }
    }

    /// The part that survives a power failure mid-write: a prefix of the parts, the last possibly
    /// torn.
    pub(super) fn torn(self, rng: &mut Rng) -> Option<Self> {
        let kept = rng.below(self.parts.len() as u64) as usize;
        let mut parts = self.parts;
        let mut rest = parts.split_off(kept.min(parts.len())).into_iter();
        if let Some((group, Change::Raft(write))) = rest.next()
            && let Some(write) = write.torn(rng)
        {
            parts.push((group, Change::Raft(write)));
        }
        (!parts.is_empty()).then_some(Self { parts })
    }
}
