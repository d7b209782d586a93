//! Per-key state of the replica ledger.

use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key, Keyed, Version};
use smallvec::SmallVec;

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) key: Key,
    pub(super) acknowledged: Version,
    pub(super) gone: bool,
    /// The latest start time among the key's acknowledged writes.
    pub(super) began: Time,
    /// One-based epoch of the last rebalance that moved the key; zero if none has.
    pub(super) moved: u32,
    pub(super) copies: SmallVec<[Held; 3]>,
}

/// The newest version of a key on one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Held {
    pub(super) version: Version,
    pub(super) node: NodeId,
    pub(super) bytes: u32,
}

impl Held {
    pub(super) fn new(node: NodeId, item: &Item) -> Self {
        let bytes = item.bytes().min(u64::from(u32::MAX)) as u32;
        Self { version: item.version, node, bytes }
    }
}

impl Entry {
    /// Whether the key has an acknowledged version that is not a tombstone.
    pub(super) fn counts(&self) -> bool {
        self.acknowledged > Version(0) && !self.gone
    }
}

impl Keyed for Entry {
    fn key(&self) -> &Key {
        &self.key
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Stand {
    pub(super) counts: bool,
    pub(super) lost: bool,
    pub(super) unavailable: bool,
}
