//! Divides a region's contents at a key, and combines those of two regions.
//!
//! Only the keys can be divided. Both halves inherit the whole deduplication table, because its
//! entries do not record their keys. They also inherit the version counter, so that each key's
//! versions keep increasing, and the read window, so that snapshot reads stay repeatable. A merge
//! takes the later value of each of the three.
//!
//! For example, a client writes `b`, the region splits at `m`, and the client retries. The left
//! half still has the entry, so the write is not executed twice.

use super::ShardData;
use crate::system::region::size_split::KeySize;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_storage::{Item, Value};

/// The contents of the two regions that a split produces.
#[derive(Clone, Debug)]
pub struct SplitHalves {
    /// The keys before the split key.
    pub left: ShardData,
    /// The split key and all later ones.
    pub right: ShardData,
}

impl ShardData {
    #[must_use]
    pub fn split_at(&self, key: &str) -> SplitHalves {
        let half = |is_right: bool| {
            let mut data =
                Self { version: self.version, read_window: self.read_window, ..Self::default() };
            data.copy_keys(self, |item| (item.key.text() >= key) == is_right);
            data.dedup_table = self.dedup_table.clone();
            data.digest = StableHasher::of(&(self.digest, key, is_right));
            data
        };
        SplitHalves { left: half(/* is_right */ false), right: half(/* is_right */ true) }
    }

    fn copy_keys(&mut self, other: &Self, in_range: impl Fn(&&Item) -> bool) {
        for item in other.items().filter(in_range) {
            self.put(item.clone());
            for older in other.old_versions(&item.key) {
                self.retain_version(Rc::new(older.clone()));
            }
        }
    }

    /// Merges another shard into this one, keeping each client's latest deduplication entry.
    pub fn absorb(&mut self, other: &Self) {
        self.copy_keys(other, |_| true);
        self.advance_read_window(other.read_window);
        for (client, entry) in other.dedup_table.to_map().iter() {
            if self.dedup_table.get(client).is_none_or(|known| known.op < entry.op) {
                self.record_request(*client, entry.clone());
            }
        }
        self.version = self.version.max(other.version);
        self.digest = StableHasher::of(&(self.digest, other.digest));
    }

    /// Each key with the total bytes of its versions, in key order.
    #[must_use]
    pub fn key_sizes(&self) -> Vec<KeySize<Rc<str>>> {
        let mut items: Vec<&Item> = self.items().collect();
        items.sort_by_key(|item| item.key.text());
        let bytes = |item| self.versions(item).map(Item::bytes).sum();
        items
            .iter()
            .map(|item| KeySize { key: item.key.text().into(), bytes: bytes(item) })
            .collect()
    }

    /// Size of non-deleted keys plus retained old versions.
    #[must_use]
    pub fn live_and_history_bytes(&self) -> u64 {
        let live = self.items().filter(|item| item.value != Value::Tombstone);
        live.map(Item::bytes).sum::<u64>() + self.history_size().bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::data::{ClientRequest, ExecResult};
    use shardlab_runtime::client::{Incarnation, Op, OpKind};
    use shardlab_storage::Key;

    /// `op` is the client's request sequence number.
    fn append_request(client: u64, op: u32, key: &str) -> ClientRequest {
        let value = Some(Value::Text("a".into()));
        let operation = Op { kind: OpKind::Append, key: Key::new(key), value, expected: None };
        ClientRequest {
            client,
            incarnation: Incarnation::default(),
            op,
            operation,
            region: None,
            timestamp: None,
        }
    }

    #[test]
    fn dedup_table_survives_split_and_merge() {
        let mut data = ShardData::default();
        let ExecResult::Executed(first) = data.apply(&append_request(1, 1, "b")) else { panic!() };
        data.apply(&append_request(2, 1, "x"));
        let SplitHalves { mut left, mut right } = data.split_at("m");
        assert_eq!((left.key_count(), right.key_count(), left.version()), (1, 1, 2));
        assert_eq!(left.apply(&append_request(1, 1, "b")), ExecResult::Duplicate(first.clone()));
        // The client continues in the right half; then the halves merge.
        right.apply(&append_request(1, 2, "y"));
        left.absorb(&right);
        assert_eq!((left.key_count(), left.version()), (3, 3));
        assert_eq!(left.apply(&append_request(1, 1, "b")), ExecResult::Stale);
        assert!(matches!(left.apply(&append_request(1, 2, "y")), ExecResult::Duplicate(_)));
    }
}
