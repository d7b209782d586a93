//! Fixed hash slots (logical shards): a key's slot never changes, only the slot's owner.
//!
//! Redis Cluster uses 16,384 slots and CRC16, with `{tag}` to co-locate keys. The memory cost of
//! the routing table is modelled as two bytes per slot, for the owner's ID.

use super::table::PartitionTable;
use super::{HashedKey, NodeSpec, Owners, Placement, valkey};
use shardlab_base::NodeId;
use shardlab_base::hash::crc16;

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
    crc16(hash_tag(key)) % 16_384
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Slots {
    slot_hash: SlotHash,
    table: PartitionTable,
}

impl Slots {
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

    #[must_use]
    pub fn slot(&self, key: HashedKey<'_>) -> usize {
        let count = self.table.partition_owners().len();
        match self.slot_hash {
            SlotHash::Redis => usize::from(crc16(hash_tag(key.key))) % count,
            // Scales the key's 64-bit hash (`position`) to `0..count`.
            SlotHash::Even => ((u128::from(key.position) * count as u128) >> 64) as usize,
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
