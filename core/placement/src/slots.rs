//! Fixed hash slots, also known as logical shards.
//!
//! Modulo hashing moves most keys when the node count changes. This strategy hashes keys to a
//! number of slots that never changes, and keeps a [`PartitionTable`] of each slot's owner. A
//! membership change hands over whole slots, and only as many as necessary. For example, when a
//! fourth node joins, each of three nodes gives it a quarter of its slots.
//!
//! Redis Cluster has 16,384 slots and hashes with CRC16. If a key contains a `{tag}`, only the tag
//! is hashed, so `{user1}.posts` and `{user1}.likes` are always on the same node.

use super::table::PartitionTable;
use super::{HashedKey, NodeSpec, Owners, Placement, scale_hash, valkey};
use shardlab_base::NodeId;
use shardlab_base::hash::crc16;

/// How a key is mapped to its slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum SlotHash {
    /// CRC16 of the key, or of its `{tag}`.
    Redis = 0,
    /// Equal ranges of the hash space.
    Even = 1,
}

/// Redis Cluster's hash tag: the bytes between the first `{` and the next `}` if non-empty, else
/// the whole key.
#[must_use]
pub fn hash_tag(key: &[u8]) -> &[u8] {
    let Some(open) = key.iter().position(|byte| *byte == b'{') else { return key };
    match key[open + 1..].iter().position(|byte| *byte == b'}') {
        Some(length) if length > 0 => &key[open + 1..open + 1 + length],
        _ => key,
    }
}

/// The slot of a key in Redis Cluster.
#[must_use]
pub fn redis_slot(key: &[u8]) -> u16 {
    crc16(hash_tag(key)) % valkey::SLOT_COUNT as u16
}

/// A fixed number of hash slots and their owners.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slots {
    slot_hash: SlotHash,
    table: PartitionTable,
}

impl Slots {
    /// With Redis Cluster's hash and slot count, slots are also assigned as its own tool does.
    #[must_use]
    pub fn new(count: u32, slot_hash: SlotHash) -> Self {
        let table = match (slot_hash, count) {
            (SlotHash::Redis, valkey::SLOT_COUNT) => PartitionTable::valkey(),
            _ => PartitionTable::new(count),
        };
        Self { slot_hash, table }
    }

    pub(crate) fn prefers_batch_join(&self) -> bool {
        self.table.prefers_batch_join()
    }

    pub(crate) fn join_all(&mut self, specs: &[NodeSpec<'_>]) {
        self.table.join_all(specs);
    }

    pub(crate) fn set_weights(&mut self, specs: &[NodeSpec<'_>]) {
        self.table.set_weights(specs);
    }

    /// The bytes of `key` that determine its slot. Only Redis Cluster's hash has tags.
    pub(crate) fn hashed_part<'k>(&self, key: &'k [u8]) -> &'k [u8] {
        match self.slot_hash {
            SlotHash::Redis => hash_tag(key),
            SlotHash::Even => key,
        }
    }

    #[must_use]
    pub fn slot(&self, key: HashedKey<'_>) -> usize {
        let count = self.table.partition_owners().len();
        match self.slot_hash {
            SlotHash::Redis => usize::from(crc16(hash_tag(key.key))) % count,
            SlotHash::Even => scale_hash(key.position, count),
        }
    }

    #[must_use]
    pub fn slot_owners(&self) -> &[NodeId] {
        self.table.partition_owners()
    }

    pub fn assign(&mut self, slot: usize, node: NodeId) {
        self.table.assign(slot, node);
    }
}

impl Placement for Slots {
    fn owners(&self, key: HashedKey<'_>, count: usize) -> Owners {
        self.table.owners(self.slot(key), count)
    }

    fn owner(&self, key: HashedKey<'_>) -> Option<NodeId> {
        self.table.owner_of(self.slot(key))
    }

    fn needs_key_bytes(&self) -> bool {
        self.slot_hash == SlotHash::Redis
    }

    fn share_ppm(&self, node: NodeId) -> u32 {
        self.table.share_ppm(node)
    }

    fn memory_bytes(&self) -> u64 {
        self.table.memory_bytes()
    }

    fn join(&mut self, spec: &NodeSpec<'_>) {
        self.table.join(spec.node, spec.weight);
    }

    fn leave(&mut self, node: NodeId) {
        self.table.leave(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_redis_hashes_the_tag_alone() {
        assert_eq!(Slots::new(8, SlotHash::Redis).hashed_part(b"{a}b"), b"a");
        assert_eq!(Slots::new(8, SlotHash::Even).hashed_part(b"{a}b"), b"{a}b");
    }

    #[test]
    fn non_empty_hash_tag_determines_slot() {
        for (key, slot) in [
            ("foo{}{bar}", 8_363),
            ("foo{{bar}}zap", 4_015),
            ("foo{bar}{zap}", 5_061),
            ("somekey", 11_058),
            ("foo{hash_tag}", 2_515),
            ("{user1000}.following", 3_443),
        ] {
            assert_eq!(redis_slot(key.as_bytes()), slot, "{key}");
        }
        assert_eq!(redis_slot(b"{user1000}.followers"), redis_slot(b"user1000"));
        assert_eq!(
            (hash_tag(b"{"), hash_tag(b"}{"), hash_tag(b"")),
            (&b"{"[..], &b"}{"[..], &b""[..])
        );
    }
}
