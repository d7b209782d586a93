//! The replica ledger's record of one key: what was acknowledged, and what each node stores.
//!
//! The parent module explains how the two are compared, and defines *live*, *lost* and
//! *unavailable*.

use super::SiblingStatus;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key, Keyed, Value, Version};
use smallvec::SmallVec;

/// The acknowledged state of one key, with its copies.
#[derive(Clone, Debug)]
pub(super) struct LedgerEntry {
    pub(super) key: Key,
    /// Zero if no write of the key has been acknowledged.
    pub(super) highest_acked_version: Version,
    /// Whether the highest acknowledged version is a deletion.
    pub(super) is_tombstone: bool,
    /// The hash of the highest acknowledged value, if it was preloaded or `record_acked_value` has
    /// noted it.
    pub(super) acked_value_digest: Option<u64>,
    /// The version of the latest tombstone that a replica has stored and that must not vanish while
    /// an older value remains. Zero if there is none, or once the store has purged it.
    pub(super) required_tombstone: Version,
    /// The highest version that a delete has removed from a replica without leaving a tombstone.
    pub(super) highest_removed_version: Version,
    /// The latest start time among the key's acknowledged writes.
    pub(super) last_write_start: Time,
    /// One more than the `rebalance_epoch` in which the key last moved; zero if it never has. This
    /// lets a key count once per rebalance, however many of its replicas move.
    pub(super) moved_in_epoch: u32,
    pub(super) siblings: SiblingStatus,
    /// At most one copy per node. The usual three need no allocation.
    pub(super) replicas: SmallVec<KeyReplica, 3>,
}

/// The newest version of a key on one node.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyReplica {
    pub(super) version: Version,
    pub(super) node: NodeId,
    pub(super) bytes: u32,
    pub(super) is_tombstone: bool,
}

impl KeyReplica {
    pub(super) fn new(node: NodeId, item: &Item) -> Self {
        let bytes = item.bytes().min(u64::from(u32::MAX)) as u32;
        Self { version: item.version, node, bytes, is_tombstone: item.value == Value::Tombstone }
    }

    /// This copy's contribution to [`super::NodeUsage::keys`].
    pub(super) fn key_count(self, counts_tombstones: bool) -> u64 {
        u64::from(counts_tombstones || !self.is_tombstone)
    }
}

impl LedgerEntry {
    /// The entry of a key that has no copy and no acknowledged write.
    pub(super) fn new(key: &Key) -> Self {
        Self {
            key: key.clone(),
            highest_acked_version: Version(0),
            is_tombstone: false,
            acked_value_digest: None,
            required_tombstone: Version(0),
            highest_removed_version: Version(0),
            last_write_start: Time::ZERO,
            moved_in_epoch: 0,
            siblings: SiblingStatus::default(),
            replicas: SmallVec::new(),
        }
    }

    /// Whether the key has an acknowledged version that is not a tombstone.
    pub(super) fn is_live(&self) -> bool {
        self.highest_acked_version > Version(0) && !self.is_tombstone
    }

    /// Whether a delete that is not acknowledged yet has removed the key's newest value from a
    /// replica, and no older value is left that could take its place.
    pub(super) fn is_being_deleted(&self) -> bool {
        let newest = self.highest_acked_version;
        self.is_live()
            && self.highest_removed_version >= newest
            && self.replicas.iter().all(|copy| copy.version >= newest)
    }

    /// Whether the key's acknowledged delete is all that keeps a stored value from coming back.
    pub(super) fn depends_on_tombstone(&self) -> bool {
        self.is_tombstone
            && self.required_tombstone >= self.highest_acked_version
            && self.replicas.iter().any(|copy| !copy.is_tombstone)
    }
}

impl Keyed for LedgerEntry {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// The ledger's counts to which a key contributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyStatus {
    pub(super) is_live: bool,
    /// Neither a replica nor a hinted-handoff copy has the acknowledged version or a newer one.
    pub(super) lost: bool,
    /// No running replica has the acknowledged version or a newer one.
    pub(super) unavailable: bool,
}
