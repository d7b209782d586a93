//! Splitting and merging shard contents.
//!
//! Both halves inherit the deduplication table, because its entries do not record their keys, and
//! the version counter, so that each key's versions keep increasing.
//!
//! They also inherit the `read_window`: the GC horizon and the maximum read timestamp. `digest` is
//! a running hash of the applied changes, by which replicas are compared.

use super::ShardData;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_storage::{Item, Value};

impl ShardData {
    /// `key` belongs to the right half.
    #[must_use]
    pub fn split_at(&self, key: &str) -> (Self, Self) {
        let half = |is_right: bool| {
            let mut data =
                Self { version: self.version, read_window: self.read_window, ..Self::default() };
            data.copy_keys(self, |item| (item.key.text() >= key) == is_right);
            data.dedup_table = self.dedup_table.clone();
            data.digest = StableHasher::of(&(self.digest, key, is_right));
            data
        };
        (half(false), half(true))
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
        for (client, (op, outcome)) in other.dedup_table.to_map().iter() {
            if self.dedup_table.get(client).is_none_or(|(known_op, _)| known_op < op) {
                self.dedup_table.insert(*client, (*op, outcome.clone()));
            }
        }
        self.version = self.version.max(other.version);
        self.digest = StableHasher::of(&(self.digest, other.digest));
    }

    /// Each key with the total bytes of its versions, in key order.
    #[must_use]
    pub fn key_sizes(&self) -> Vec<(Rc<str>, u64)> {
        let mut items: Vec<&Item> = self.items().collect();
        items.sort_by_key(|item| item.key.text());
        let bytes = |item| self.versions(item).map(Item::bytes).sum();
        items.iter().map(|item| (item.key.text().into(), bytes(item))).collect()
    }

    /// Size of non-deleted keys plus retained old versions.
    #[must_use]
    pub fn live_and_history_bytes(&self) -> u64 {
        let live = self.items().filter(|item| item.value != Value::Tombstone);
        let (_, old_version_bytes) = self.history_size();
        live.map(Item::bytes).sum::<u64>() + old_version_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{ClientRequest, ExecResult};
    use shardlab_runtime::client::{Op, OpKind};
    use shardlab_storage::Key;

    /// `op` is the client's request sequence number.
    fn append_request(client: u64, op: u32, key: &str) -> ClientRequest {
        let value = Some(Value::Text("a".into()));
        let operation = Op { kind: OpKind::Append, key: Key::new(key), value, expected: None };
        ClientRequest { client, op, operation, region: None, timestamp: None }
    }

    #[test]
    fn dedup_table_survives_split_and_merge() {
        let mut data = ShardData::default();
        let ExecResult::Executed(first) = data.apply(&append_request(1, 1, "b")) else { panic!() };
        data.apply(&append_request(2, 1, "x"));
        let (mut left, mut right) = data.split_at("m");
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
